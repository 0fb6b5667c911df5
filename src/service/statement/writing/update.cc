// Runs the edits of a table (table_edit.h): finds the table, and stores or holds the new rows.
#include "auth/meter.h"
#include "base/ascii.h"
#include "base/format_rules.h"
#include "base/reason.h"
#include "base/utf8.h"
#include "binder/tokens.h"
#include "catalog/mirrored_topics.h"
#include "catalog/undo.h"
#include "definitions/archive_objects.h"
#include "log/entry.h"
#include "statement/defining/protection.h"
#include "statement/warnings/doubts.h"
#include "statement/writing/customer_copies.h"
#include "statement/writing/returning.h"
#include "statement/writing/table_edit.h"
#include "statement/writing/table_rows.h"

#include <future>
#include <memory>
#include <utility>

namespace weir::statement {
namespace {

constexpr std::size_t marked_bytes_max = 300;  // of a statement. Applications may delete rows all day

Error not_a_table(const Run& run, const TableEdit& edit, const std::string& name) {
    if (edit.kind != TableEdit::Kind::deletion)
        return make_error(
            Errc::unsupported, "UPDATE needs a table, and ", name,
            " is a stream, whose events cannot be changed: DELETE the old one with REBUILD, and then send the "
            "corrected one. Or use CREATE TABLE with a PRIMARY KEY");
    if (!run.request.holds_edits)
        return Error{Errc::unsupported,
                     "DELETE has RETURNING only for the rows of a declared table, and without CASCADE or FORGET IDS: "
                     "run a SELECT with the same condition first. KEEP HISTORY also needs a declared table"};
    return with_reason(
        Reason::needs_autocommit,
        {Errc::invalid_argument,
         "DELETE cannot run inside a transaction block, because ROLLBACK could not undo it; switch "
         "autocommit on. Only the rows of a table with a PRIMARY KEY can wait for COMMIT. For pandas, pass "
         "create_engine(url, isolation_level=\"AUTOCOMMIT\")"});
}

Result<record::StreamPtr> edited_table(const Run& run, const TableEdit& edit) {
    Result<record::StreamPtr> table = writable_stream(run.context, run.caller, edit.change.name);
    if (table && table.value()->is_table()) return table;
    if (!table && edit.kind != TableEdit::Kind::deletion) return table;
    const auto visible = catalog::within(run.context.catalog.snapshot(), run.caller.streams);
    const std::string name = visible->declared_name(edit.change.name);
    if (visible->source(name) == nullptr && sql::companion_suffix(name).empty()) return table;
    return not_a_table(run, edit, name);
}

Status check_can_edit(const Run& run, const record::Stream& table) {
    TRY(catalog::check_not_mirror(run.context.catalog, table));
    TRY(catalog::check_not_appending(*run.context.catalog.snapshot(), table.name));
    return check_rate_limit(run);
}

// Returns the statement's text for its mark in the archive, or "" if it gets no mark. DELETE and UPDATE are marked, so
// that an undo does not skip them to reach an older removal.
std::string marked_statement(const Run& run, const TableEdit& edit) {
    const bool is_update = !edit.assignments.empty();  // also ON CONFLICT DO UPDATE
    if (!(is_update || edit.kind == TableEdit::Kind::deletion) || edit.change.selection) return {};
    const Request& request = run.request;
    return marked_change(run.context, request.logged_text.empty() ? request.text : request.logged_text,
                         edit.change.name, is_update);
}

// An edit without rows sends no request that could carry its mark. It has succeeded even if the mark fails.
void mark_empty_edit(const Run& run, const record::Stream& table, const std::string& statement) {
    shard::Handle& home = run.context.catalog.home();
    if (statement.empty() || home.disk_full()) return;
    const auto promise = std::make_shared<std::promise<void>>();
    const std::future<void> applied = promise->get_future();
    // Apply calls no completion for an entry that has only a mark, so this adds an empty tick.
    if (home.propose({log::encode_section(log::Mark{log::Mark::Kind::rows, statement, table.id}) +
                          log::encode_section(log::Tick{}),
                      [promise](LogIndex, const Status&) { promise->set_value(); }}))
        (void)applied.wait_for(std::chrono::milliseconds(leader_wait_ms));
}

// Only an edit that assigns values can copy any.
Result<EditedRows> compute_guarded_edit(const Run& run, const TableEdit& edit, const record::StreamPtr& table,
                                        LogIndex read_at, query::QueryLog::Running& listed) {
    if (edit.assignments.empty()) return compute_edit(run, edit, table, read_at, listed);
    const CustomerCopyGuard guard(run, *table);
    Result<EditedRows> edited = compute_edit(guard.run(), edit, table, read_at, listed);
    if (!edited) return guard.explained(edited.error());
    return edited;
}

// Decides what becomes of the history of the rows that an edit deletes.
Status decide_history(const Run& run, const TableEdit& edit, EditedRows& edited) {
    HeldRows& rows = edited.rows;
    if (rows.count == 0 || (edit.kind != TableEdit::Kind::deletion && !edited.has_old_keys)) return {};
    const std::string erasure = erasure_by(run.context, sql::without_literals(run.request.text));
    if (erasure.empty() && !edit.keeps_history && !edited.has_old_keys)
        edited.warnings.emplace_back(WarningCode::kept_rows,
                                     "this DELETE erases no history until the data format is 11. To erase it now, use "
                                     "DELETE ... CASCADE, outside a transaction and without RETURNING");
    rows.keeps_history = edit.keeps_history && !erasure.empty();
    if (!edit.keeps_history) rows.erasure = erasure;
    const HeldRows* const earlier = run.request.earlier;
    if (earlier == nullptr || (edit.keeps_history ? earlier->erasure.empty() : !earlier->keeps_history)) return {};
    return make_error(Errc::unsupported, "one transaction cannot delete from ", rows.stream,
                      " both with and without KEEP HISTORY, so nothing was changed: COMMIT in between");
}

Result<query::QuerySummary> store_edit(const Run& run, const TableEdit& edit, query::QueryLog::Running& listed) {
    if (!run.context.replace_rows) return Error{Errc::unsupported, "this server has no UPDATE"};
    const Request& request = run.request;
    for (int attempt = 0;; ++attempt) {  // wait_to_retry() ends it
        const LogIndex read_at = TRY(begin_reading(run));
        const record::StreamPtr table = TRY(edited_table(run, edit));
        if (attempt == 0) TRY(check_can_edit(run, *table));
        EditedRows edited = TRY(compute_guarded_edit(run, edit, table, read_at, listed));
        HeldRows& rows = edited.rows;
        rows.deletion = marked_statement(run, edit);
        TRY(decide_history(run, edit, edited));
        query::QuerySummary summary{
            .applied_index = read_at, .rows = rows.count, .warnings = std::move(edited.warnings)};
        if (listed.is_cancelled() || !run.sink.wanted()) return Error{Errc::cancelled, "the statement was cancelled"};
        if (is_explained(request)) return summary;
        if (summary.rows == 0) mark_empty_edit(run, *edited.table, rows.deletion);
        if (request.holds_edits) {
            *request.held = std::move(rows);
            return summary;
        }
        if (request.held != nullptr) request.held->returned = std::move(rows.returned);
        if (summary.rows == 0) return summary;
        const std::size_t bytes = rows.lines.size();
        replica::RowsRead read = TRY(rows_read_of(run.context, run.caller, rows));
        replica::IngestOutcome outcome = run.context.replace_rows(edited.table, std::move(rows.lines), std::move(read));
        if (outcome.is_outdated) {
            TRY(wait_to_retry(run, *edited.table, outcome.applied_index, attempt));
            continue;
        }
        TRY(Status(outcome.status));
        if (run.caller.meter != nullptr)
            run.caller.meter->charge(outcome.accepted, bytes, run.context.clock.monotonic_us());
        for (std::uint32_t i = 0; i < outcome.accepted; ++i)
            listed.count_row();
        summary.applied_index = outcome.applied_index;
        add_all(summary.warnings, WarningCode::changed_values, outcome.warnings);
        return summary;
    }
}

Outcome run_edit(const Run& run, const TableEdit& edit, query::QueryLog::Running& listed) {
    Result<query::QuerySummary> summary = store_edit(run, edit, listed);
    const bool is_cancelled = listed.is_cancelled() && !summary && summary.error().code == Errc::cancelled;
    // An error's text may quote values.
    const Status ended = listed.end(summary ? Status() : Error{summary.error().code, errc_name(summary.error().code)});
    if (is_cancelled) return {ended.error(), Cause::cancel_query};
    if (summary && is_explained(run.request)) {
        const char* const verb = edit.kind == TableEdit::Kind::deletion ? "removes" : "changes";
        Outcome outcome{summary};
        outcome.notice = TRY(explained_count(run, verb, summary.value().rows, edit.change.name));
        return outcome;
    }
    const bool has_changed = summary && summary.value().rows > 0 && !run.request.holds_edits;
    return {std::move(summary), Cause::statement, has_changed};
}

Outcome run_listed_edit(const Run& run, const TableEdit& edit) {
    query::QueryLog::Running listed(run.context.queries.log(), run.context.clock, asker_of(run.caller),
                                    sql::without_literals(run.request.text), run.request.arrived_us);
    return run_edit(run, edit, listed);
}

}  // namespace

std::string marked_change(const Context& context, const std::string& text, const std::string& table, bool is_update) {
    if (!apply::archive_history(*context.catalog.snapshot()->objects)) return {};
    std::string mark = sql::without_literals(text);
    if (is_update && !mark.starts_with("UPDATE ")) {  // the archive recognises an update by this prefix
        constexpr std::size_t verb_bytes = 6;
        mark = same_text(mark.substr(0, verb_bytes + 1), "UPDATE ")
                   ? "UPDATE" + mark.substr(verb_bytes)
                   : concat("UPDATE ", sql::quoted_if_needed(table), " -- ", mark);
    }
    return std::string(cut_utf8(mark, marked_bytes_max));
}

std::string erasure_by(const Context& context, std::string_view logged_text) {
    if (context.catalog.snapshot()->format < since::erasure_rounds) return {};
    return std::string(cut_utf8(logged_text, marked_bytes_max));
}

Outcome merge_into_table(const Run& run, const sql::Insert& insert, std::string proposed,
                         query::QueryLog::Running& listed) {
    const sql::OnConflict clause = insert.on_conflict.value_or(sql::OnConflict());
    return run_edit(run, {TableEdit::Kind::merge, insert, clause.assignments, clause.condition, std::move(proposed)},
                    listed);
}

Outcome perform(const Run& run, const sql::Update& update) {
    if (!update.returning.empty()) TRY(begin_reading(run));  // another node may just have created the table
    const TableEdit edit{TableEdit::Kind::update, update, update.assignments};
    return with_result(run, update, "updated", [&edit](const Run& writing) { return run_listed_edit(writing, edit); });
}

Outcome delete_table_rows(const Run& run, const sql::DeleteRows& deletion) {
    TRY(begin_reading(run));
    const TableEdit edit{
        .kind = TableEdit::Kind::deletion, .change = deletion, .keeps_history = deletion.keeps_history};
    if (deletion.cascade || deletion.forgets_ids || deletion.rebuilds) return not_a_table(run, edit, deletion.name);
    TRY(edited_table(run, edit));
    Warnings refusals;
    TRY(explain_refusal(run.request, check_protection(run, deletion), refusals));
    Outcome outcome =
        with_result(run, deletion, "deleted", [&edit](const Run& writing) { return run_listed_edit(writing, edit); });
    if (outcome.summary) add_all(outcome.summary.value().warnings, refusals);
    return outcome;
}

}  // namespace weir::statement
