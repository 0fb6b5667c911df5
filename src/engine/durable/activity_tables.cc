#include "durable/activity_tables.h"

#include <cstddef>
#include <string_view>

namespace weir::apply {
namespace {

store::Value text_or_null(std::string_view text) {
    return text.empty() ? store::Value() : store::Value::of(text);
}

Status write_audit(store::Database& database, const log::ActivityRows& section) {
    const auto insert =
        TRY(database.prepare("INSERT INTO _audit VALUES (?1, (SELECT coalesce(max(number), 0) + 1 FROM _audit WHERE "
                             "kind = ?1), ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9)"));
    for (const AuditRow& row : section.audit) {
        TRY(insert->run(static_cast<int>(row.kind), row.time_ms, section.node, row.action, text_or_null(row.key),
                        text_or_null(row.address), text_or_null(row.object), text_or_null(row.detail), row.count));
    }
    const auto trim = TRY(database.prepare(
        "DELETE FROM _audit WHERE kind = ?1 AND number <= (SELECT max(number) FROM _audit WHERE kind = ?1) - ?2"));
    for (std::size_t kind = 0; kind < audit_kinds; ++kind)
        TRY(trim->run(kind, audit_rows_kept[kind]));
    return {};
}

Status write_usage(store::Database& database, const log::ActivityRows& section, std::int64_t append_ms) {
    constexpr std::int64_t ms_a_day = 86'400'000;
    const auto add = TRY(database.prepare(
        "INSERT INTO _usage VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7) ON CONFLICT DO UPDATE SET events = events + ?3, "
        "bytes = bytes + ?4, queries = queries + ?5, query_us = query_us + ?6, throttled = throttled + ?7"));
    const std::int64_t day_ms = append_ms / ms_a_day * ms_a_day;
    for (const auto& [key, usage] : section.usage)
        TRY(add->run(day_ms, key, usage.events, usage.bytes, usage.queries, usage.query_us, usage.throttled));
    return database.exec(
        concat("DELETE FROM _usage WHERE rowid <= (SELECT max(rowid) FROM _usage) - ", usage_rows_kept));
}

}  // namespace

Status write_activity(store::Database& database, const log::ActivityRows& section, std::int64_t append_ms) {
    const auto is_new =
        TRY(database.prepare("INSERT INTO _activity_writers VALUES (?1, ?2, ?3) ON CONFLICT DO UPDATE SET run = ?2, "
                             "number = ?3 WHERE run <> ?2 OR number < ?3 RETURNING 1"));
    is_new->bind(1, store::Value::of(section.node));
    is_new->bind(2, store::Value::of(static_cast<std::int64_t>(section.run)));
    is_new->bind(3, store::Value::of(static_cast<std::int64_t>(section.number)));
    if (!TRY(is_new->step())) return {};
    is_new->reset();
    if (!section.audit.empty()) TRY(write_audit(database, section));
    return section.usage.empty() ? Status() : write_usage(database, section, append_ms);
}

}  // namespace weir::apply
