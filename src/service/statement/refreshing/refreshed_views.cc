#include "statement/refreshing/refreshed_views.h"

#include "base/crc32c.h"
#include "base/format_rules.h"
#include "base/semantics_rules.h"
#include "binder/exact_types.h"
#include "binder/staging_columns.h"
#include "binder/tokens.h"
#include "definitions/stored_sql.h"
#include "planner/refresh.h"
#include "record/time.h"
#include "sql/flow_expressions.h"
#include "sql/refresh.h"
#include "sql/row_plan.h"
#include "sql/same_sql.h"
#include "statement/defining/replacing.h"
#include "statement/doubts.h"
#include "statement/plans/sql_check.h"
#include "statement/refresher.h"
#include "statement/refreshing/refresh_run.h"
#include "syntax/semantics_clause.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace weir::statement {
namespace {

// Makes the stored definition of a view as it was sent.
class RefreshedDefinition {
  public:
    RefreshedDefinition(const Context& context, auth::Caller caller, sql::CreateView view)
        : view_(std::move(view)),
          caller_(std::move(caller)),
          request_(refresh_request(context, view_)),
          run_{context, caller_, request_, no_rows_},
          check_(context) {
        request_.timeout_ms = limits::sql_timeout_ms_default;
        request_.worst_health.reset();
        view_.printed.clear();
        const bool is_old = keeps_old_rules();
        view_.semantics = is_old ? semantics_of_refreshed_view : since::corrected_results;
        request_.binding = apply::encode_binding({.sql = "-", .has_old_rules = is_old});
    }

    Result<sql::CreateView> make() {
        TRY(describe());
        const RefreshInputs inputs = TRY(refresh_inputs(run_));
        if (!inputs.has_plain_views) view_.refresh.session_zone.clear();
        const sql::BoundSql query = check_.relations.bind({view_.query.sql});
        TRY(note_key(TRY(note_columns(inputs)), query));
        for (const record::StreamPtr& input : inputs.relations) {
            sql::set_note(view_, concat(sql::printed_input, input->name), "");
            warn_of_retention(*input);
        }
        apply::set_binding_of_refreshed(view_, query);
        TRY(check_old_meaning());
        const std::string text = sql::canonical(view_);
        TRY(sql::check_length(text, "with the columns of its tables"));
        sql::CreateView stored = TRY(sql::stored_view(text));
        stored.sent = view_.sent;
        return stored;
    }

    Warnings warnings;

  private:
    // As with other flows, a statement that names no SEMANTICS keeps that of an unchanged query.
    bool keeps_old_rules() const {
        if (view_.semantics != 0) return view_.semantics < since::corrected_results;
        if (check_.definitions().format < since::corrected_queries) return true;
        const auto* old = view_.or_replace ? check_.definitions().views.find(view_.name) : nullptr;
        if (old == nullptr) return false;
        const Result<sql::CreateView> stored = sql::stored_view(old->value->statement);
        return stored && stored.value().semantics < since::corrected_results &&
               sql::is_same_query(stored.value().query.sql, view_.query.sql);
    }

    Status describe() {
        constexpr std::string_view verb = "DESCRIBE ";
        EachRow rows([this](const auto& row) {
            result_names_.emplace_back(row[0].text);
            result_types_.emplace_back(row[1].text);
        });
        auto described = read_rows(run_, run_.context.own_queries, concat(verb, view_.query.sql), rows);
        if (!described) {
            Error error = std::move(described).error();
            if (error.position >= 0)
                error.position = sql::origin_of(view_.query.places, error.position - std::ssize(verb));
            return error;
        }
        warnings = std::move(described.value().warnings);
        TRY(refuse_doubts(SqlUse::query, warnings, nothing_changed));
        if (result_names_.size() > limits::columns_max) return Error{Errc::too_large, "a view has at most 200 columns"};
        for (const std::string& name : result_names_)
            if (sql::is_staging_name(name)) return sql::staging_column_error(name);
        result_names_ = sql::distinct_column_names(std::move(result_names_));
        return {};
    }

    // Notes the name and type of each column in the definition. Returns the names.
    Result<std::vector<std::string>> note_columns(const RefreshInputs& inputs) {
        std::vector<std::string> names = result_names_;
        if (view_.refresh.columns.size() > names.size())
            return make_error(Errc::invalid_argument, "the view lists ", view_.refresh.columns.size(),
                              " columns, but its query has ", names.size());
        std::ranges::copy(view_.refresh.columns, names.begin());
        names = sql::distinct_column_names(std::move(names));
        // A result shows a day as TEXT and a condition as INTEGER. The view's readers get the binder's types.
        const auto exact = sql::exact_column_types(
            syntax::with_semantics(inputs.expanded, std::max(view_.semantics, semantics_of_old_query)),
            [this](std::string_view name) { return check_.relations.find(name); });
        for (std::size_t c = 0; c < names.size(); ++c) {
            const bool is_exact =
                exact && c < exact.value().size() && sql::shown_type(exact.value()[c]) == result_types_[c];
            sql::set_note(view_, concat(sql::printed_column, names[c]),
                          is_exact ? sql::view_column_type(exact.value()[c], view_.semantics) : result_types_[c]);
            sql::set_note(view_, concat(sql::printed_result, result_names_[c]), result_types_[c]);
        }
        return names;
    }

    Status note_key(std::vector<std::string> names, const sql::BoundSql& query) {
        std::vector<std::size_t> key;
        for (const std::string& column : view_.refresh.primary_key) {
            const std::string* name = sql::find_named(names, column);
            if (name == nullptr)
                return make_error(Errc::invalid_argument, "PRIMARY KEY names ", column,
                                  ", which is not a column of the view");
            key.push_back(static_cast<std::size_t>(name - names.data()));
        }
        if (key.empty()) key = sql::grouped_columns(query);
        for (const std::size_t c : key)
            sql::set_note(view_, concat(sql::printed_key, names.at(c)), std::to_string(c));
        names.emplace_back("_row");
        if (key.empty())
            sql::set_note(view_, concat(sql::printed_key, sql::distinct_column_names(std::move(names)).back()), "");
        return {};
    }

    void warn_of_retention(const record::Stream& input) {
        const bool has_age = input.retain_ms != record::retain_forever_ms;
        if (input.is_table() || (!has_age && input.retain_bytes < 0 && input.retain_min_ms < 0)) return;
        warnings.emplace_back(WarningCode::flow_behavior,
                              concat(input.name, " has ",
                                     has_age                  ? "RETAIN " + record::format_duration(input.retain_ms)
                                     : input.retain_bytes < 0 ? "a MIN"
                                                              : "a MAX size",
                                     ", and each refresh reads only the events that are left. Unlike other views, ",
                                     view_.name, " loses the results of expired events"));
    }

    // A file or a script may still have the text from before a column was renamed or dropped.
    Status check_old_meaning() {
        const auto* old = view_.or_replace ? check_.definitions().views.find(view_.name) : nullptr;
        if (old == nullptr || old->value->type != apply::FlowType::refreshed_view) return {};
        const sql::CreateView stored = TRY(sql::stored_view(old->value->statement));
        std::vector<sql::BoundSql> texts{apply::binding_of_refreshed(stored)};
        for (const sql::Printed& first : sql::notes_in(stored, sql::printed_first_binding)) {
            texts.push_back(TRY(apply::decode_binding(first.type)));
            if (stored.query.sql == view_.query.sql)
                sql::set_note(view_, std::string(sql::printed_first_binding), first.type);
        }
        const auto same = std::ranges::find_if(
            texts, [this](const sql::BoundSql& text) { return sql::is_same_query(text.sql, view_.query.sql); });
        const std::optional<sql::Drift> drift = same != texts.end() ? check_.relations.drift(*same) : std::nullopt;
        if (drift && !drift->is_within_table) return Error{Errc::conflict, drift->error.detail};
        if (drift)
            warnings.emplace_back(WarningCode::changed_meaning,
                                  concat(view_.name, " now reads another column: ", drift->error.detail));
        return {};
    }

    sql::CreateView view_;
    const auth::Caller caller_;
    Request request_;
    EachRow no_rows_;
    const Run run_;
    SqlCheck check_;
    std::vector<std::string> result_names_, result_types_;
};

std::function<bool()> wanted_until(const Context& context, std::int64_t deadline_us, std::function<bool()> is_wanted) {
    return [&context, deadline_us, also = std::move(is_wanted)] {
        return !context.stopping && context.clock.monotonic_us() < deadline_us && (!also || also());
    };
}

// Waits for a run that began at `asked` or later. Errors: as refresh_now().
Status wait_for_run(const Context& context, ObjectId view, LogIndex asked, const std::function<bool()>& is_wanted) {
    if (context.wake_refresher) context.wake_refresher();
    for (;; pause_statement()) {
        const auto objects = context.catalog.snapshot()->objects;
        if (!objects->contains(apply::RefreshState::name_of(view)))
            return Error{Errc::not_found, "the view was dropped or replaced"};
        const auto state = apply::RefreshState::of(*objects, view);
        if (state.began >= asked) return state.failure.empty() ? Status() : Error{Errc::conflict, state.failure};
        if (!is_wanted())
            return Error{Errc::deadline,
                         "the refresh has not ended within this statement's time limit, and goes on: sys.views shows "
                         "its refreshed_at"};
    }
}

// Waits for the first run, and drops the view if that fails. After the error `deadline`, the view stays.
Status finish_creation(const Run& run, const std::string& name, const catalog::Changed& made) {
    const Context& context = run.context;
    const auto is_wanted = wanted_until(context, run.request.deadline_us(), [&run] { return run.sink.wanted(); });
    const auto find = [&] {
        const auto present = context.catalog.snapshot();
        return present->flow(present->declared_name(name));
    };
    // A plan's trial has no refresher, so it gets an empty result. All its entries have term 1.
    if (const catalog::ViewPtr tried = context.wake_refresher ? nullptr : find()) {
        const std::string& text = tried->id == made.id ? tried->statement : tried->replacement_statement;
        TRY(log_refresh(
            context,
            {made.id, log::Refresh::Step::result, Term(1), context.catalog.home().visible(), crc32c(0, text), 1},
            is_wanted));
    }
    Status ran = wait_for_run(context, made.id, made.id.index, is_wanted);
    const catalog::ViewPtr view = find();
    if (ran || view == nullptr || ran.error().code == Errc::deadline) return ran;
    if (view->id != made.id)
        return view->replacement_failure.empty() ? Status() : Error{Errc::conflict, view->replacement_failure};
    if (apply::RefreshState::of(*context.catalog.snapshot()->objects, made.id).ran_at_ms != 0) return {};
    if (view->as_table->is_protected) TRY(context.catalog.alter(sql::AlterView{.name = view->name, .protects = false}));
    TRY(context.catalog.drop({.is_view = true, .name = view->name, .if_exists = true}));
    return prefixed(std::move(ran), name, " was not created, because its first refresh failed: ");
}

}  // namespace

Status refresh_now(const Context& context, ObjectId view, std::int64_t deadline_us,
                   const std::function<bool()>& is_wanted) {
    const auto goes_on = wanted_until(context, deadline_us, is_wanted);
    const LogIndex asked = TRY(log_refresh(context, {view, log::Refresh::Step::ask}, goes_on));
    return wait_for_run(context, view, asked, goes_on);
}

Outcome create_refreshed_view(const Run& run, const sql::CreateView& create) {
    catalog::Catalog& catalog = run.context.catalog;
    (void)catch_up_with_leader(run.context);
    const auto before = catalog.snapshot();
    if (create.if_not_exists && before->views.find(create.name) != nullptr &&
        before->streams.find(create.name) == nullptr)
        return changed(run, catalog::Changed{});
    TRY(check_disk_space(run.context));
    RefreshedDefinition definition(run.context, run.caller, create);
    const sql::CreateView stored = TRY(definition.make());
    if (create.or_replace)
        std::ranges::move(replaced_view_warnings(run, create.name), std::back_inserter(definition.warnings));
    Result<catalog::Changed> made = catalog.create(stored);
    if (!made || !made.value().did) return changed(run, made);
    const Status ran = finish_creation(run, create.name, made.value());
    if (!ran && ran.error().code != Errc::deadline) return ran.error();
    if (!ran) definition.warnings.emplace_back(WarningCode::not_current, ran.error().detail);
    return changed(run, catalog::Changed{true, made.value().id, {}, std::move(definition.warnings)});
}

Outcome rebuild_refreshed_view(const Run& run, const catalog::ViewDefinition& view, const sql::Sent& sent) {
    sql::CreateView again = TRY(sql::stored_view(view.statement));
    again.or_replace = true;
    again.query.places.clear();
    again.sent = sent;
    Outcome outcome = create_refreshed_view(run, again);
    if (outcome.summary && !outcome.has_changed) return refresh_view(run, view.name);
    return outcome;
}

Outcome refresh_view(const Run& run, const std::string& name) {
    const auto present = run.context.catalog.snapshot();
    const catalog::ViewPtr view = present->flow(name);
    if (view == nullptr || view->kind != apply::FlowKind::view)
        return make_error(Errc::not_found, "there is no materialized view named ", name);
    if (view->type != apply::FlowType::refreshed_view)
        return make_error(Errc::unsupported, "REFRESH is not needed, because ", name,
                          " is updated as events arrive. To compute its rows again, use ALTER MATERIALIZED VIEW ",
                          sql::quoted_if_needed(name), " REBUILD");
    TRY(check_disk_space(run.context));
    TRY(refresh_now(run.context, view->id, run.request.deadline_us(), [&run] { return run.sink.wanted(); }));
    return changed(run, catalog::Changed{true, view->id, {}});
}

Error with_refresh_advice(const Context& context, const auth::Caller& caller, std::string_view statement,
                          Error refusal) {
    const Errc code = refusal.code;
    const bool is_about_query = code == Errc::invalid_argument || code == Errc::unsupported ||
                                code == Errc::forbidden || code == Errc::not_found;
    if (!is_about_query || caller.role != auth::Role::admin) return refusal;
    std::optional<sql::AsRefreshed> other = sql::as_refreshed(statement);
    if (!other || !caller.streams.has(other->view.name)) return refusal;
    const auto time_of_stream = [&context](const std::string& name) {
        const auto present = context.catalog.snapshot();
        const record::StreamPtr stream = present->stream(present->declared_name(name));
        const int column = stream == nullptr ? -1 : stream->schema.event_time;
        return column < 0 ? std::string("_append_time") : stream->schema.columns[static_cast<std::size_t>(column)].name;
    };
    const std::optional<sql::WithoutWindow> plain = sql::without_window(other->view.query.sql, time_of_stream);
    if (plain) other->view.query = {plain->query};
    if (!RefreshedDefinition(context, caller, other->view).make()) return refusal;
    append_all(refusal.detail, refusal.detail.ends_with('?') ? " " : ". ", "To run this query on a schedule instead, ",
               plain ? concat(plain->advice, ". Then ") : "",
               other->drops_clauses ? "replace the clauses after it with" : "end the statement with",
               " REFRESH EVERY 1m");
    return refusal;
}

}  // namespace weir::statement
