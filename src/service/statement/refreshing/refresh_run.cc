#include "statement/refreshing/refresh_run.h"

#include "base/ascii.h"
#include "base/utf8.h"
#include "binder/tokens.h"
#include "cluster/shard_calls.h"
#include "definitions/stored_sql.h"
#include "planner/refresh.h"
#include "query/row_source.h"
#include "query/shown_values.h"
#include "record/time.h"
#include "sql/refresh.h"
#include "statement/outdated_sql.h"
#include "statement/plans/sql_check.h"
#include "statement/reading/placement.h"
#include "statement/reading/plain_views.h"
#include "statement/writing/table_rows.h"

#include <algorithm>
#include <future>
#include <memory>
#include <utility>

namespace weir::statement {
namespace {

constexpr std::size_t refresh_reason_bytes_max = 2'000, refresh_batch_bytes = 256 * limits::kib;

Error needs_rebuild(const sql::CreateView& view, const auto&... why) {
    return make_error(Errc::conflict, why..., ". To accept that, use ALTER MATERIALIZED VIEW ",
                      sql::quoted_if_needed(view.name), " REBUILD");
}

// Whether the definitions can cause this error. Other codes, as that of a shard that is down, pass by themselves.
bool can_come_from_definitions(const Error& error) {
    return error.code == Errc::invalid_argument || error.code == Errc::conflict || error.code == Errc::not_found ||
           error.code == Errc::unsupported;
}

// The fault of a view that no run can refresh, whatever rows its inputs have.
log::Refresh::Fault refused_refresh(const Context& context, const std::string& view, const log::Refresh& run) {
    const catalog::Fault stopped{.health = catalog::Health::stopped};
    return {catalog::packed_health(stopped, context.catalog.snapshot()->format), run.time_ms, view,
            concat("its query was refused: ", run.failure, ". After correcting that, run REFRESH MATERIALIZED VIEW ",
                   sql::quoted_if_needed(view))};
}

// Whether the query fails whatever rows its inputs have.
bool is_always_refused(const Context& context, const sql::CreateView& view, const RefreshInputs& inputs) {
    SqlCheck check(context);
    sql::BoundSql expanded = apply::binding_of_refreshed(view);
    expanded.sql = inputs.expanded;
    return !refreshed_view_works(check, view) || !check_not_refused(expanded, check.relations);
}

// Takes the view's columns out of the query's rows. A star may have gained others.
class RefreshedRows {
  public:
    explicit RefreshedRows(const sql::CreateView& view) : view_(view), result_(view) {}

    Status add(const std::vector<query::QueryColumn>& described, const std::vector<store::Value>& row) {
        if (places_.empty()) {
            const Status found = find_columns(described);
            lacks_columns_ = !found;
            TRY(Status(found));
        }
        std::vector<query::OwnedValue>& own = batch_.emplace_back();
        for (const std::size_t place : places_) {
            own.push_back(query::own(row[place]));
            batch_bytes_ += sizeof(query::OwnedValue) + row[place].text.size();
        }
        return batch_bytes_ < refresh_batch_bytes ? Status() : flush();
    }

    bool lacks_columns() const { return lacks_columns_; }  // with the names and types that the view has stored

    Result<std::string> take_changes(const Context& context, ObjectId id) {
        TRY(flush());
        const auto view_db = TRY(store::Reader::open(context.catalog.home().data_dir() + "/view.db",
                                                     [&context] { return context.clock.monotonic_us(); }));
        TRY(view_db->begin_snapshot());
        Result<std::string> changes = result_.take_changes(*view_db, id);
        view_db->end_snapshot();
        return changes;
    }

  private:
    Status find_columns(const std::vector<query::QueryColumn>& described) {
        std::vector<std::string> names(described.size());
        std::ranges::transform(described, names.begin(), &query::QueryColumn::name);
        names = sql::distinct_column_names(std::move(names));
        for (const sql::Printed& column : sql::notes_in(view_, sql::printed_result)) {
            const std::string* name = sql::find_named(names, column.written);
            if (name == nullptr) return needs_rebuild(view_, "its query no longer has the column ", column.written);
            const std::string& type =
                described[places_.emplace_back(static_cast<std::size_t>(name - names.data()))].type;
            TRY(check_result_type(view_, columns_.size(), column.type, type));
            columns_.emplace_back(*name, type);
        }
        return {};
    }

    Status flush() {
        query::TableColumns columns = columns_;
        query::hold_values(columns, batch_);
        for (const auto& row : std::exchange(batch_, {}))
            TRY(result_.add(borrowed_row(row)));
        batch_bytes_ = 0;
        return {};
    }

    const sql::CreateView& view_;
    apply::RefreshResult result_;
    std::vector<std::size_t> places_;  // in the query's rows
    query::TableColumns columns_;
    query::OwnedRows batch_;
    std::size_t batch_bytes_ = 0;
    bool lacks_columns_ = false;
};

// Fails if the query now reads a relation that it did not read at CREATE. The stored inputs were checked against the
// creator's key, and they decide who sees the view and which DELETE reaches it.
Result<RefreshInputs> unchanged_inputs(const Run& run, const sql::CreateView& view) {
    RefreshInputs inputs = TRY(refresh_inputs(run));
    const std::vector<sql::Printed> stored = sql::notes_in(view, sql::printed_input);
    for (const record::StreamPtr& relation : inputs.relations)
        if (sql::find_named(stored, relation->name, &sql::Printed::written) == nullptr)
            return needs_rebuild(view, "a plain view in its query now reads other tables");
    return inputs;
}

// Appends the run's doubts to the text of the fault that is logged with its result, so that readers of the view get
// them. If no input has a fault, its health is `current`, and its `origin` holds the run's warnings about cuts.
void note_doubts(const Warnings& warnings, log::Refresh::Fault& fault) {
    // A near miss is left out, because any sender's event can cause one, and a doubt can refuse the queries of tokens.
    for (const Warning& warning : warnings) {
        if (warning.code == WarningCode::doubtful_input && fault.health != 0) continue;  // the fault says enough
        const bool is_cut = warning.code == WarningCode::cut_events;
        std::string& text = is_cut && fault.health == 0 ? fault.origin : fault.why;
        if (is_cut || (class_of(warning.code) == WarningClass::doubt && warning.code != WarningCode::near_miss))
            append_all(text, text.empty() ? "" : ". Also, ", warning.text);
        text.resize(cut_utf8(text, refresh_reason_bytes_max).size());
    }
}

// If it fails, `is_refused` says whether it would have failed with any rows.
Result<bool> compute_refresh(const Context& context, query::Pool& worker, const sql::CreateView& view,
                             log::Refresh& entry, const std::function<bool()>& is_wanted, bool& is_refused) {
    const auth::Caller caller{.peer = "view " + view.name, .name = {}, .only_reads = true};
    Request request = refresh_request(context, view);
    request.binding = apply::encode_binding(apply::binding_of_refreshed(view));
    request.on_read = [&](const Freshness& freshness, std::int64_t) {
        if (freshness.faults.empty()) return;
        const catalog::Fault& worst = freshness.faults.front();
        entry.inherited = {catalog::packed_health(worst, context.catalog.snapshot()->format), worst.since_ms,
                           worst.origin.empty() ? worst.relation : worst.origin,
                           std::string(cut_utf8(worst.why, refresh_reason_bytes_max))};
    };
    // When SQLite's WAL is too large, new queries wait until the running ones have ended. A long run then gives way.
    bool holds_up_queries = false;
    const auto may_go_on = [&] {
        holds_up_queries =
            worker.held() && context.clock.monotonic_us() - request.arrived_us > limits::sql_timeout_ms_default * 1000;
        return !holds_up_queries && is_wanted();
    };
    RefreshedRows rows(view);
    RowTaker sink([&](const std::vector<store::Value>& row) { return rows.add(sink.described, row); }, may_go_on);
    const Run run{.context = context, .caller = caller, .request = request, .sink = sink, .refuses_doubts = true};
    const Result<RefreshInputs> found = unchanged_inputs(run, view);
    is_refused = !found;
    if (!found) return found.error();
    const RefreshInputs& inputs = found.value();
    const Result<query::QuerySummary> read = read_rows(run, worker, request.text, sink);
    if (inputs.has_plain_views) TRY(unchanged_inputs(run, view));
    is_refused = rows.lacks_columns();
    TRY(Status(sink.status));
    if (!read && holds_up_queries)
        return Error{Errc::overloaded,
                     "views and tables changed by more than 256 MiB during the run, so other queries had to wait for "
                     "it: make its query faster"};
    if (!read && context.clock.monotonic_us() + 2'000 >= request.deadline_us())
        return make_error(Errc::deadline, "the query took longer than ",
                          record::format_duration(view.refresh.timeout_ms),
                          ": make it faster, or give the view a longer TIMEOUT");
    is_refused = !read && is_always_refused(context, view, inputs);
    if (!read) return read.error();
    entry.changes = TRY(rows.take_changes(context, entry.view));
    note_doubts(read.value().warnings, entry.inherited);
    // Nothing tells the refresher of late events, or of a new plain view in another shard.
    const auto is_late = [](const std::string& table) { return sql::companion_suffix(table) == sql::late_suffix; };
    return sql::is_volatile_query(inputs.expanded) || std::ranges::any_of(table_names(inputs.expanded), is_late) ||
           (inputs.has_plain_views && entry.view.shard != cluster::first_shard);
}

}  // namespace

Status check_result_type(const sql::CreateView& view, std::size_t column, const std::string& stored,
                         const std::string& now) {
    if (now == stored || now.empty()) return {};
    return needs_rebuild(view, "the column ", view.items.at(column).name, " is now ", now, " instead of ",
                         stored.empty() ? "ANY" : stored);
}

Request refresh_request(const Context& context, const sql::CreateView& view) {
    return {.text = view.query.sql,
            .timeout_ms = view.refresh.timeout_ms,
            .rows_max = INT32_MAX,
            .arrived_us = context.clock.monotonic_us(),
            .committed = context.catalog.home().committed(),
            .stays_here = true,
            .time_zone = view.refresh.session_zone,
            .query_zone = view.refresh.zone};
}

Result<RefreshInputs> refresh_inputs(const Run& run) {
    const std::optional<ExpandedQuery> expanded = TRY(ExpandedQuery::make(run, run.request.text));
    RefreshInputs inputs{expanded ? expanded->text() : run.request.text, expanded.has_value()};
    const auto present = catalog::within(run.context.catalog.snapshot(), run.caller.streams);
    for (const std::string& table : table_names(inputs.expanded)) {
        if (lower_ascii(table).starts_with("sys."))
            return make_error(Errc::unsupported, "a materialized view cannot read ", table,
                              ": use CREATE VIEW, or an alert");
        record::StreamPtr relation = present->source(table);
        if (relation == nullptr) relation = present->source(catalog::relation_of_table(table));
        if (relation == nullptr)
            relation = present->source(table.substr(0, table.size() - sql::companion_suffix(table).size()));
        if (relation == nullptr)
            return Error{Errc::not_found, "its query reads a table that does not exist in this shard"};
        if (std::ranges::count(inputs.relations, relation) == 0) inputs.relations.push_back(std::move(relation));
    }
    return inputs;
}

bool run_refresh(const Context& context, query::Pool& worker, const sql::CreateView& stored, log::Refresh& entry,
                 const std::function<bool()>& is_wanted) {
    const std::int64_t began_us = context.clock.monotonic_us();
    entry.time_ms = std::max<std::int64_t>(context.clock.wall_ms(), 1);
    bool is_refused = false;
    const Result<bool> is_volatile = compute_refresh(context, worker, stored, entry, is_wanted, is_refused);
    entry.duration_ms = (context.clock.monotonic_us() - began_us) / 1000;
    if (is_volatile) return is_volatile.value();
    const Error& error = is_volatile.error();
    entry.failure =
        error.detail.empty() ? errc_name(error.code) : std::string(cut_utf8(error.detail, refresh_reason_bytes_max));
    // A failure that rows can cause leaves the view behind, because one sender's event must not stop all readers.
    entry.inherited = {};
    if (is_refused && can_come_from_definitions(error)) entry.inherited = refused_refresh(context, stored.name, entry);
    return true;
}

Result<LogIndex> log_refresh(const Context& context, log::Refresh entry, const std::function<bool()>& is_wanted) {
    const auto promise = std::make_shared<std::promise<Result<LogIndex>>>();
    auto outcome = promise->get_future();
    const auto applied = [promise](LogIndex index, const Status& status) {
        promise->set_value(status ? Result<LogIndex>(index) : status.error());
    };
    if (!context.catalog.home().propose(
            {log::encode_section(log::Section(std::move(entry))), applied, /*gives_id=*/true}))
        return Error{Errc::shutting_down, "the server is stopping"};
    while (outcome.wait_for(std::chrono::milliseconds(100)) != std::future_status::ready)
        if (!is_wanted()) return Error{Errc::timed_out, "the log did not take the refresh in time; it may still run"};
    return outcome.get();
}

}  // namespace weir::statement
