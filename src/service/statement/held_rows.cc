// Between shards:
//
//   call:    the caller | step u8 | text | zone | timeout ms i64 | 0 u32 | the held rows | the edit |
//            requires current u8 | refuses failed casts u8 | allows stale u8 | the history
//   answer:  rows i64 | index u64 | warnings | the held rows | the edit | the history
//   history: erasure | keeps history u8     only from format 11 on
//   edit:    holds edits u8 | the rows that were seen | read at u64 | version u32
//
// With the step `hold`, the rows of the call are Request::earlier. Version 0.9 ends a message before the edit or a
// later field if the rest has only defaults.
#include "statement/held_rows.h"

#include "base/message.h"
#include "base/reason.h"
#include "statement/detail/run.h"
#include "statement/other_shards.h"
#include "statement/writing/held_keys.h"
#include "statement/writing/table_rows.h"

#include <cstdint>
#include <utility>

namespace weir::statement {
namespace {

struct InsertCall {
    InsertStep step = InsertStep::run;
    std::string text = {}, time_zone = {};
    std::int64_t timeout_ms = limits::sql_timeout_ms_default;
    HeldRows rows = {};
    bool holds_edits = false;
    bool requires_current = false;
    bool refuses_failed_casts = true;  // only version 0.9 has a choice
    bool allows_stale = false;
};

void held_fields(auto& wire, auto& rows, auto& holds_edits) {
    wire(rows.stream, rows.id, rows.lines, rows.count, rows.returned);
    if (wire.goes_on()) wire(holds_edits, rows.seen, rows.read_at, rows.version);
}

bool decides_history(const HeldRows& rows) {
    return !rows.erasure.empty() || rows.keeps_history;
}

void insert_call_fields(auto& wire, auto& call) {
    std::uint32_t unused = 0;
    wire(call.text, call.time_zone, call.timeout_ms, unused);
    held_fields(wire, call.rows, call.holds_edits);
    if (wire.goes_on()) wire(call.requires_current);
    if (wire.goes_on()) wire(call.refuses_failed_casts);
}

void insert_answer_fields(auto& wire, auto& summary, auto& rows) {
    wire(summary.rows, summary.applied_index);
    warning_list(wire, summary.warnings);
    bool holds_edits = false;
    held_fields(wire, rows, holds_edits);
}

// `held` gets the rows of the answer.
Result<query::QuerySummary> send_insert(cluster::Shards& shards, ShardId shard, const auth::Caller& caller,
                                        const InsertCall& call, HeldRows& held) {
    std::string bytes;
    MessageWriter out(bytes);
    write_caller(out, caller);
    out(call.step);
    insert_call_fields(out, call);
    if (call.allows_stale || decides_history(call.rows)) out(call.allows_stale);  // version 0.9 refuses a longer call
    if (decides_history(call.rows)) out(call.rows.erasure, call.rows.keeps_history);
    const std::string answer = TRY(ask_to_insert(shards, shard, bytes));
    MessageReader in(answer);
    query::QuerySummary summary;
    insert_answer_fields(in, summary, held);
    if (in.goes_on()) in(held.erasure, held.keeps_history);
    if (!in.ok()) return malformed_call();
    return summary;
}

Result<query::QuerySummary> store_here(const Context& context, const auth::Caller& caller, HeldRows rows) {
    const Request request{
        .text = {}, .arrived_us = context.clock.monotonic_us(), .committed = context.catalog.home().committed()};
    EachRow none;
    return store_rows({context, caller, request, none}, std::move(rows)).summary;
}

}  // namespace

Result<std::string> ask_to_insert(cluster::Shards& shards, ShardId shard, const std::string& call) {
    const Result<std::string> node = shards.node_of(shard);
    Result<std::string> answer =
        node ? shards.ask(node.value(), cluster::ShardCall::insert, call, insert_patience) : node.error();
    if (answer || answer.error().code == Errc::timed_out) return answer;
    return cluster::failed_in(shard, answer.error());
}

// The mark must name a DELETE if there is one, or an undo cannot find it.
void note_mark(HeldRows& rows, const std::string& mark) {
    const bool hides_delete = mark.starts_with("UPDATE ") && !rows.deletion.empty();
    if (!mark.empty() && !hides_delete) rows.deletion = mark;
}

Status check_held(const Context& context, const HeldRows& rows) {
    if (rows.id.shard != context.catalog.home().id()) return {};
    const record::StreamPtr now = context.catalog.snapshot()->stream(rows.stream);
    return now != nullptr && now->id == rows.id ? Status() : lost_its_name(rows.stream);
}

Status check_no_conflict(const Context& context, const auth::Caller& caller, const HeldRows& rows) {
    if (rows.seen.empty() || rows.id.shard != context.catalog.home().id()) return {};
    if (const record::StreamPtr stream = context.catalog.snapshot()->stream(rows.stream);
        stream != nullptr && stream->id == rows.id && !stream->is_table())
        return check_seen_ids(context, stream, rows);
    const Request request{
        .text = {}, .arrived_us = context.clock.monotonic_us(), .committed = context.catalog.home().committed()};
    EachRow none;
    const Run run{context, caller, request, none};
    const LogIndex read_at = TRY(begin_reading(run));
    const record::StreamPtr table = context.catalog.snapshot()->stream(rows.stream);
    if (table == nullptr || table->id != rows.id) return lost_its_name(rows.stream);
    if (table->version == rows.version && TRY(has_seen_rows(run, *table, rows.seen, read_at))) return {};
    return with_reason(Reason::row_changed,
                       make_error(Errc::conflict, "could not serialize access: another client has changed a row of ",
                                  rows.stream, ", so nothing was stored. Run the transaction again"));
}

Result<query::QuerySummary> store_held(const Context& context, const auth::Caller& caller, HeldRows rows) {
    const ShardId shard = rows.id.shard;
    if (shard == context.catalog.home().id()) return store_here(context, caller, std::move(rows));
    HeldRows none;
    return send_insert(*context.shards, shard, caller, {.step = InsertStep::store, .rows = std::move(rows)}, none);
}

Result<query::QuerySummary> change_rows_in_shard(const Context& context, ShardId shard, const auth::Caller& caller,
                                                 const Request& request) {
    InsertCall call{.step = request.held != nullptr ? InsertStep::hold : InsertStep::run,
                    .text = request.text,
                    .time_zone = request.time_zone,
                    .timeout_ms = request.timeout_ms,
                    .holds_edits = request.holds_edits,
                    .requires_current = request.worst_health == catalog::Health::current};
    call.allows_stale = request.worst_health == catalog::Health::stopped;
    if (call.holds_edits && request.earlier != nullptr) call.rows = *request.earlier;
    HeldRows none;
    return send_insert(*context.shards, shard, caller, call, request.held != nullptr ? *request.held : none);
}

Result<std::string> answer_insert(const Context& context, std::string_view bytes) {
    MessageReader in(bytes);
    const auth::Caller caller = TRY(read_caller(in));
    InsertCall call;
    in(call.step);
    if (call.step == InsertStep::copy || call.step == InsertStep::copy_new_keys)
        return answer_copy(context, caller, call.step, in);
    insert_call_fields(in, call);
    if (in.goes_on()) in(call.allows_stale);
    if (in.goes_on()) in(call.rows.erasure, call.rows.keeps_history);
    if (!in.is_whole() || call.step > InsertStep::store) return malformed_call();
    HeldRows held;
    const Request request{.text = std::move(call.text),
                          .timeout_ms = call.timeout_ms,
                          .arrived_us = context.clock.monotonic_us(),
                          .committed = context.catalog.home().committed(),
                          .has_own_limits = true,
                          .has_no_rows = true,
                          .time_zone = std::move(call.time_zone),
                          .held = call.step == InsertStep::hold ? &held : nullptr,
                          .holds_edits = call.holds_edits,
                          .earlier = call.step == InsertStep::hold ? &call.rows : nullptr,
                          .worst_health = catalog::worst_accepted(call.requires_current, call.allows_stale)};
    EachRow none;
    const query::QuerySummary summary =
        TRY(call.step == InsertStep::store ? store_here(context, caller, std::move(call.rows))
                                           : execute(context, caller, request, none).summary);
    std::string answer;
    MessageWriter out(answer);
    insert_answer_fields(out, summary, held);
    if (decides_history(held)) out(held.erasure, held.keeps_history);
    return answer;
}

}  // namespace weir::statement
