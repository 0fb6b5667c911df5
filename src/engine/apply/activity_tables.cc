#include "apply/activity_tables.h"

#include <cstddef>
#include <initializer_list>
#include <string>
#include <string_view>

namespace weir::apply {
namespace {

// Whether the statement returned a row.
Result<bool> step_with(store::Statement& statement, std::initializer_list<store::Value> values) {
    int parameter = 0;
    for (const store::Value& value : values)
        statement.bind(++parameter, value);
    const bool has_row = TRY(statement.step());
    statement.reset();
    return has_row;
}

store::Value text_or_null(std::string_view text) {
    return text.empty() ? store::Value() : store::Value::of(text);
}

store::Value count_value(std::uint64_t count) {
    return store::Value::of(static_cast<std::int64_t>(count));
}

Status write_audit(store::Database& database, const log::ActivityRows& section) {
    using store::Value;
    const auto insert =
        TRY(database.prepare("INSERT INTO _audit VALUES (?1, (SELECT coalesce(max(number), 0) + 1 FROM _audit WHERE "
                             "kind = ?1), ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9)"));
    for (const AuditRow& row : section.audit) {
        TRY(step_with(*insert, {Value::of(static_cast<std::int64_t>(row.kind)), Value::of(row.time_ms),
                                Value::of(std::string_view(section.node)), Value::of(std::string_view(row.action)),
                                text_or_null(row.key), text_or_null(row.address), text_or_null(row.object),
                                text_or_null(row.detail), Value::of(row.count)}));
    }
    const auto trim = TRY(database.prepare(
        "DELETE FROM _audit WHERE kind = ?1 AND number <= (SELECT max(number) FROM _audit WHERE kind = ?1) - ?2"));
    for (std::size_t kind = 0; kind < audit_kinds; ++kind)
        TRY(step_with(*trim, {count_value(kind), Value::of(audit_rows_kept[kind])}));
    return {};
}

Status write_usage(store::Database& database, const log::ActivityRows& section, std::int64_t append_ms) {
    constexpr std::int64_t ms_a_day = 86'400'000;
    const auto add = TRY(database.prepare(
        "INSERT INTO _usage VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7) ON CONFLICT DO UPDATE SET events = events + ?3, "
        "bytes = bytes + ?4, queries = queries + ?5, query_us = query_us + ?6, throttled = throttled + ?7"));
    for (const auto& [key, usage] : section.usage) {
        TRY(step_with(*add, {store::Value::of(append_ms / ms_a_day * ms_a_day), store::Value::of(std::string_view(key)),
                             count_value(usage.events), count_value(usage.bytes), count_value(usage.queries),
                             count_value(usage.query_us), count_value(usage.throttled)}));
    }
    return database.exec("DELETE FROM _usage WHERE rowid <= (SELECT max(rowid) FROM _usage) - " +
                         std::to_string(usage_rows_kept));
}

}  // namespace

Status write_activity(store::Database& database, const log::ActivityRows& section, std::int64_t append_ms) {
    const auto is_new =
        TRY(database.prepare("INSERT INTO _activity_writers VALUES (?1, ?2, ?3) ON CONFLICT DO UPDATE SET run = ?2, "
                             "number = ?3 WHERE run <> ?2 OR number < ?3 RETURNING 1"));
    if (!TRY(step_with(*is_new, {store::Value::of(std::string_view(section.node)), count_value(section.run),
                                 count_value(section.number)})))
        return {};
    if (!section.audit.empty()) TRY(write_audit(database, section));
    return section.usage.empty() ? Status() : write_usage(database, section, append_ms);
}

}  // namespace weir::apply
