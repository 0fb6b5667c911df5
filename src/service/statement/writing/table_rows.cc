#include "statement/writing/table_rows.h"

#include "base/reason.h"
#include "base/text.h"
#include "binder/rewrite.h"
#include "binder/tokens.h"
#include "definitions/erased_keys.h"
#include "query/row_source.h"
#include "record/exact_number.h"
#include "record/fingerprint.h"
#include "record/json_look_up.h"
#include "record/rejection_reason.h"
#include "record/subtypes.h"
#include "statement/packed_values.h"
#include "statement/read_versions.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

namespace weir::statement {
namespace {

constexpr std::int64_t retry_patience_ms = 30'000;
constexpr int retry_pause_ms_max = 32;

record::Fingerprint row_fingerprint(const Context& context, ValueSpan row) {
    std::string packed;
    for (const store::Value& value : row)
        pack_value(packed, value);
    return row.empty() ? record::Fingerprint() : record::fingerprint(context.catalog.home().fingerprint_key(), packed);
}

Error changed_before_commit(const record::Stream& table) {
    return with_reason(
        Reason::row_changed,
        make_error(Errc::conflict, "could not serialize access: another client has changed a row of ", table.name,
                   " that this transaction changes or has selected FOR UPDATE. Run the transaction again"));
}

// Returns the index at which the table still had the rows that were seen.
Result<LogIndex> check_seen(const Run& run, const record::Stream& table, const HeldRows& held) {
    const LogIndex read_at = TRY(begin_reading(run));
    const record::StreamPtr now = run.context.catalog.snapshot()->stream(table.name);
    if (now == nullptr || now->id != table.id) return lost_its_name(table.name);
    if (now->version != held.version) return changed_before_commit(table);
    if (!held.read_version.empty() && held.read_version != TRY(present_version(run.context, table.id)))
        return changed_before_commit(table);
    if (!TRY(has_seen_rows(run, table, held.seen, read_at))) return changed_before_commit(table);
    return read_at;
}

// Whether a row that was seen has no event, as after SELECT ... FOR UPDATE. The leader does not get such a row's key.
Result<bool> has_unchanged_rows(const Run& run, const record::StreamPtr& table, const HeldRows& held) {
    const DecodedRows decoded = TRY(decode_rows(run.context, table, held.lines));
    std::set<std::string> changed;
    for (const std::vector<query::OwnedValue>& row : decoded.rows)
        changed.insert(packed_key(*table, borrowed_row(row)));
    for (WireReader in(held.seen); in.ok() && !in.at_end();) {
        std::string key;
        for (std::size_t c = 0; c < table->primary_key.size(); ++c)
            pack_value(key, unpack_value(in));
        if (!changed.contains(key)) return true;
        (void)in.u64();  // the two halves of the fingerprint
        (void)in.u64();
    }
    return false;
}

Result<replica::IngestOutcome> send_until_checked(const Run& run, const record::StreamPtr& table,
                                                  const HeldRows& rows) {
    if (table->version != rows.version) return changed_before_commit(*table);
    replica::RowsRead read = TRY(rows_read_of(run.context, run.caller, rows));
    read.is_whole_table = !rows.read_version.empty() || TRY(has_unchanged_rows(run, table, rows));
    for (int attempt = 0;; ++attempt) {  // wait_to_retry() ends it
        replica::IngestOutcome outcome = run.context.replace_rows(table, rows.lines, read);
        if (!outcome.is_outdated) return outcome;
        TRY(wait_to_retry(run, *table, outcome.applied_index, attempt));
        read.at = TRY(check_seen(run, *table, rows));
    }
}

}  // namespace

std::string result_type(const record::Column& column) {
    return sql::shown_type(sql::shape_type(column));
}

std::string brought_type(const record::Column& column) {
    return column.subtype == record::Subtype::uuid ? std::string(sql::some_uuid) : result_type(column);
}

query::OwnedValue result_value(const record::Schema& schema, const record::ColumnBatch& batch, std::size_t place,
                               std::size_t row) {
    using store::Value;
    const record::Column& column = schema.columns[place];
    if (batch.columns[place].present[row] == 0) return {};
    if (column.type == record::ColumnType::real) return query::own(Value::of(batch.real(place, row)));
    if (column.has_microseconds())
        return {.type = store::ValueType::text, .text = record::format_microseconds(batch.columns[place].number[row])};
    if (!record::is_sliced(column.type)) return query::own(Value::of(batch.columns[place].number[row]));
    std::string text(batch.text(place, row));
    if (column.is_exact()) text = record::shown_decimal(text, {column.precision, column.scale});
    if (column.is_untyped && text.starts_with('"')) text = record::json_text_of({record::JsonPiece::Kind::text, text});
    return {.type = column.type == record::ColumnType::blob ? store::ValueType::blob : store::ValueType::text,
            .text = std::move(text)};
}

std::vector<store::Value> borrowed_row(const std::vector<query::OwnedValue>& row) {
    std::vector<store::Value> values(row.size());
    std::ranges::transform(row, values.begin(), query::borrow);
    return values;
}

Result<DecodedRows> decode_rows(const DecodeLines& decode, const record::StreamPtr& table, const std::string& lines) {
    DecodedRows decoded;
    if (lines.empty()) return decoded;
    const std::optional<replica::IngestRequest> request = TRY(decode(table, lines));
    if (!request) return decoded;
    const record::DecodedEvents& events = *request->events;
    const record::Schema& schema = table->schema;
    for (std::size_t row = 0; row < events.index.size(); ++row) {
        std::vector<query::OwnedValue>& values = decoded.rows.emplace_back();
        values.reserve(schema.columns.size());
        for (std::size_t column = 0; column < schema.columns.size(); ++column)
            values.push_back(result_value(schema, events.columns, column, row));
    }
    if (events.rejected.empty()) return decoded;
    const record::Rejection& first = events.rejected[0];
    decoded.rejection = with_reason(record::reason_of_rejection(schema, first.reason, first.message),
                                    make_error(Errc::invalid_argument, "a new row does not fit ", table->name,
                                               ", so nothing was changed: ", first.message));
    return decoded;
}

std::string packed_key(const record::Stream& table, ValueSpan row) {
    std::string key;
    for (const int place : table.primary_key)
        pack_value(key, row[static_cast<std::size_t>(place)]);
    return key;
}

std::string listed_columns(const record::Stream& table, std::string_view alias) {
    std::string list;
    for (std::size_t c = 0; c + 1 < table.schema.columns.size(); ++c)
        append_all(list, c == 0 ? "" : ", ", alias, ".", sql::quoted_name(table.schema.columns[c].name));
    return list;
}

std::string same_key(const record::Stream& table, std::string_view left, std::string_view right) {
    std::string condition;
    for (const int place : table.primary_key) {
        const std::string name = sql::quoted_name(table.schema.columns[static_cast<std::size_t>(place)].name);
        append_all(condition, condition.empty() ? "" : " AND ", left, ".", name, " = ", right, ".", name);
    }
    return condition;
}

void add_seen(const Context& context, std::string& seen, std::string_view key, ValueSpan row) {
    const record::Fingerprint print = row_fingerprint(context, row);
    seen += key;
    WireWriter out(seen);
    out.u64(print.hi);
    out.u64(print.lo);
}

Result<LogIndex> begin_reading(const Run& run) {
    TRY(check_ready(run.context));
    if (!catch_up_with_leader(run.context).is_current())
        return Error{
            Errc::recovering,
            "this node has a backlog of events to apply, or has no leader; nothing was changed: send it again"};
    shard::Handle& home = run.context.catalog.home();
    // The other half of its time is for the statement itself.
    const std::int64_t patience_ms = std::clamp((run.request.deadline_us() - run.context.clock.monotonic_us()) / 2000,
                                                leader_wait_ms, retry_patience_ms);
    if (!wait_visible(run.context, home, home.committed(), patience_ms))
        return Error{Errc::recovering,
                     "the tables have not caught up with the events that were stored before this statement; nothing "
                     "was changed: send it again"};
    return home.visible();
}

Result<query::QuerySummary> read_table(const Run& run, LogIndex read_at, std::string text,
                                       const query::TableRows* brought, RowTaker& rows) {
    Request request = run.request;
    request.min_index = {{run.context.catalog.home().id(), read_at}};
    request.rows_max = INT32_MAX;
    request.on_read = nullptr;
    request.may_pass = false;
    request.stays_here = true;
    Run reading{run.context, run.caller, request, rows};
    reading.table = brought;
    auto summary =
        read_rows(reading, request.pool != nullptr ? *request.pool : run.context.queries, std::move(text), rows);
    TRY(Status(rows.status));
    return summary;
}

Result<bool> has_seen_rows(const Run& run, const record::Stream& table, std::string_view seen, LogIndex read_at) {
    query::TableRows keys{brought_table, {}, {}};
    for (const int place : table.primary_key) {
        const record::Column& column = table.schema.columns[static_cast<std::size_t>(place)];
        keys.columns.emplace_back(column.name, result_type(column));
    }
    std::vector<record::Fingerprint> before, present;
    for (WireReader in(seen); in.ok() && !in.at_end();) {
        for (query::OwnedValue& value : keys.rows.emplace_back(keys.columns.size()))
            value = query::own(unpack_value(in));
        if (const record::Fingerprint row{in.u64(), in.u64()}; row.has_key()) before.push_back(row);
    }
    const auto take = [&](const std::vector<store::Value>& row) {
        present.push_back(row_fingerprint(run.context, row));
        return Status();
    };
    RowTaker rows(take, [&run] { return !run.context.stopping; });
    Request request = run.request;
    request.parameters.clear();
    auth::Caller checker = run.caller;  // no value leaves this function, and an INSERT of new keys also gets here
    checker.streams = checker.streams.for_all_customers();
    TRY(read_table({run.context, checker, request, rows}, read_at,
                   concat("SELECT ", listed_columns(table, "t"), " FROM ", brought_table, " AS k CROSS JOIN ",
                          sql::quoted_name(table.name), " AS t WHERE ", same_key(table, "t", "k")),
                   &keys, rows));
    std::ranges::sort(before);
    std::ranges::sort(present);
    return before == present;
}

Status wait_to_retry(const Run& run, const record::Stream& table, LogIndex changed, int attempt) {
    const std::int64_t now_us = run.context.clock.monotonic_us();
    if ((now_us - run.request.arrived_us) / 1000 > std::min(run.request.timeout_ms / 2, retry_patience_ms))
        return with_reason(Reason::row_changed,
                           make_error(Errc::conflict,
                                      "could not serialize access: other clients keep changing these "
                                      "rows of ",
                                      table.name, "; nothing was changed: send it again"));
    (void)wait_visible(run.context, run.context.catalog.home(), changed, own_writes_wait_ms);
    // Statements that have waited for the same change must not all read at the same moment.
    os::Progress never;
    (void)never.wait_for(1, std::chrono::milliseconds(now_us % (1 + std::min(2 * attempt, retry_pause_ms_max))));
    return {};
}

Result<replica::RowsRead> rows_read_of(const Context& context, const auth::Caller& caller, const HeldRows& rows) {
    if (rows.erasure.empty()) return replica::RowsRead{rows.read_at, false, rows.deletion};
    if (apply::ErasureRound::of(*context.catalog.snapshot()->objects).keys >= apply::waiting_keys_max)
        return make_error(Errc::building, "nothing was deleted from ", rows.stream, ", because ",
                          people_count(apply::waiting_keys_max),
                          " deleted rows wait for their erasure until a flow is built: try again when it is live");
    return replica::RowsRead{rows.read_at, false, rows.deletion, rows.erasure, caller.name};
}

replica::IngestOutcome store_if_unchanged(const Run& run, const record::StreamPtr& table, const HeldRows& rows) {
    Result<replica::IngestOutcome> outcome = send_until_checked(run, table, rows);
    return outcome ? std::move(outcome).value() : replica::outcome_of(table->id.shard, outcome.error());
}

}  // namespace weir::statement
