#include "statement/defining/copied_views.h"

#include "base/ascii.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "cluster/shard_calls.h"
#include "sql/definition_text.h"
#include "sql/same_sql.h"
#include "statement/freshness.h"
#include "statement/other_shards.h"
#include "statement/plan.h"
#include "statement/plans/pipeline.h"
#include "syntax/parser.h"

#include <algorithm>
#include <map>
#include <utility>
#include <variant>
#include <vector>

namespace weir::statement {
namespace {

// Returns the relations that TUMBLE, HOP or SESSION read in the view.
std::vector<std::string> windowed_sources(const sql::CreateView& view) {
    if (view.window.kind != sql::WindowKind::none) return {view.stream};
    std::vector<std::string> names;
    const auto parsed = syntax::read_query(view.query.sql, syntax::Grammar::weir);
    if (!parsed) return names;
    for (const syntax::Select& select : parsed.value().tree.selects)
        for (const syntax::Table* table : syntax::tables_of(select.from))
            if (!table->args.empty() && table->args[0]->path.size() == 1 && !same_text(table->name, "json_each"))
                names.push_back(table->args[0]->path[0].text);
    return names;
}

// Returns the plain views that the view names and that the caller sees.
Result<std::vector<std::string>> plain_sources(const Run& run, const sql::CreateView& view) {
    std::vector<std::string> names{view.stream}, plain;
    for (const sql::Join& join : view.joins)
        if (join.kind != sql::Join::Kind::each) names.push_back(join.name);
    const auto present = run.context.catalog.snapshot();
    std::erase_if(names, [&present](const std::string& name) { return has_name(*present, name); });
    if (!names.empty()) (void)catch_up_with_leader(run.context);  // another node may just have replaced one
    for (const std::string& name : names)
        if (const auto found = TRY(look_up_view(run, name)); found && TRY(sees_view(run, found->name)))
            plain.push_back(found->name);
    return plain;
}

// Returns the query of each materialized view that the caller sees, by its name.
std::map<std::string, std::string> stored_queries(const Run& run) {
    std::map<std::string, std::string> queries;
    const auto add = [&queries](const std::string& name, std::string_view definition) {
        if (const auto view = sql::stored_view(definition); view && !view.value().is_refreshed())
            queries.emplace(name, view.value().query.sql);
    };
    const auto here = catalog::within(run.context.catalog.snapshot(), run.caller.streams);
    for (const auto& flow : here->views)
        add(flow.value->name, latest_statement(*flow.value));
    if (!cluster::is_sharded(run.context.shards)) return queries;
    // Only EXPLAIN VIEW shows a definition of another shard. It is the second row.
    const auto first_column = [&run](std::string text) {
        std::vector<std::string> values;
        EachRow rows([&values](const auto& row) { values.emplace_back(row[0].text); });
        (void)read_rows(run, run.context.own_queries, std::move(text), rows);
        return values;
    };
    for (const std::string& name : first_column("SELECT name FROM sys.views WHERE kind = 'view'")) {
        if (has_name(*here, name)) continue;
        if (const auto lines = first_column("EXPLAIN VIEW " + sql::quoted_name(name)); lines.size() > 1)
            add(name, lines[1]);
    }
    return queries;
}

// Returns a query that has a copy of the view, for changed_copy().
std::string query_with_copy(const apply::PlainView& view) {
    return concat("WITH ", sql::quoted_name(view.name), view.columns, " AS (",
                  view.sql.empty() ? "SELECT NULL" : view.sql, ") SELECT 1");
}

// Returns the materialized views that have another text of this plain view.
std::vector<std::string> views_with_old_copies(const Run& run, const apply::PlainView& view) {
    const std::string copy = query_with_copy(view);
    std::vector<std::string> readers;
    for (const auto& [name, query] : stored_queries(run))
        if (!changed_copy(query, copy).empty()) readers.push_back(name);
    return readers;
}

// Returns a view's definition as its author wrote it, apart from the copies of plain views that are gone.
Result<std::string> without_copies(const Run& run, const catalog::ViewDefinition& flow) {
    sql::CreateView view = TRY(sql::stored_view(latest_statement(flow)));
    const auto parsed = TRY(syntax::read_query(view.query.sql, syntax::Grammar::weir));
    std::vector<std::string> kept;
    std::size_t end = 0;
    for (const syntax::CommonTable& named : parsed.root->with) {
        const syntax::TokenSpan span{named.token, named.query->span.last + 1};
        end = parsed.tree.end(span);
        if (named.is_materialized != false || !TRY(look_up_view(run, named.name)))
            kept.emplace_back(parsed.tree.text(span));
    }
    std::string query = concat(kept.empty() ? "" : "WITH ", join_with(kept, ", "), view.query.sql.substr(end));
    view.query = {std::move(query)};
    return sql::written_text(std::move(view));
}

}  // namespace

Result<std::optional<ExpandedQuery>> copy_plain_views(const Run& run, const std::string& text,
                                                      sql::Statement& statement) {
    const auto* view = std::get_if<sql::CreateView>(&statement);
    if (view == nullptr || view->is_refreshed()) return std::optional<ExpandedQuery>();
    const std::vector<std::string> names = TRY(plain_sources(run, *view));
    if (names.empty()) return std::optional<ExpandedQuery>();
    for (const std::string& name : names) {
        if (sql::find_named(windowed_sources(*view), name))
            return make_error(Errc::invalid_argument, name, " is a plain view, which a window cannot read. Write FROM ",
                              sql::quoted_if_needed(name), ", and GROUP BY bucket(ts, '1h')");
        EachRow none;
        const auto works = read_rows(run, run.context.own_queries, "DESCRIBE " + sql::quoted_name(name), none);
        if (!works) return Error{works.error().code, works.error().detail};
    }
    const auto query_at = static_cast<std::size_t>(sql::origin_of(view->query.places, 0));
    std::optional<ExpandedQuery> copies = TRY(ExpandedQuery::in_statement(run, text, query_at, names));
    if (!copies) return copies;  // the view has just been dropped
    Result<sql::Statement> expanded = sql::parse(copies->text());
    // The parser stumbles over the WITH itself only if the query reads no relation.
    if (!expanded && expanded.error().position == static_cast<std::int64_t>(query_at) + 1)
        return make_error(Errc::invalid_argument, "view ", names.front(),
                          " reads no stream or table whose changes a materialized view could follow");
    if (!expanded) return copies->in_own_text(std::move(expanded).error());
    statement = std::move(expanded).value();
    return copies;
}

void explain_copies(const ExpandedQuery& copies, Outcome& outcome) {
    if (!outcome.summary)
        outcome.summary = copies.in_own_text(outcome.summary.error());
    else if (outcome.has_changed)
        outcome.summary.value().warnings.emplace_back(
            WarningCode::copied_view,
            concat("this view has its own copy of ", join_with(copies.names(), ", "),
                   ", which computes in UTC. Replacing a plain view then needs REBUILD or KEEP RESULTS"));
}

std::string changed_copy(std::string_view stored, std::string_view wanted) {
    const auto before = syntax::read_query(stored, syntax::Grammar::weir);
    const auto after = syntax::read_query(wanted, syntax::Grammar::weir);
    if (!before || !after) return {};
    for (const syntax::CommonTable& old : before.value().root->with) {
        const auto* next = sql::find_named(after.value().root->with, old.name, &syntax::CommonTable::name);
        if (next == nullptr || old.is_materialized != false) continue;
        if (old.columns != next->columns ||
            !sql::is_same_query(before.value().tree.text(old.query->span), after.value().tree.text(next->query->span)))
            return old.name;
    }
    return {};
}

std::vector<std::string> old_copies(const Run& run, std::string_view definition) {
    std::vector<std::string> names;
    const auto view = sql::stored_view(definition);
    if (!view || view.value().is_refreshed()) return names;
    const auto parsed = syntax::read_query(view.value().query.sql, syntax::Grammar::weir);
    if (!parsed) return names;
    for (const syntax::CommonTable& copy : parsed.value().root->with) {
        if (copy.is_materialized != false) continue;
        const auto plain = look_up_view(run, copy.name);
        if (plain && plain.value() && !changed_copy(view.value().query.sql, query_with_copy(*plain.value())).empty())
            names.push_back(copy.name);
    }
    return names;
}

// A plan tries all replacements first, so that a refusal changes nothing.
Result<std::vector<std::string>> plan_new_copies(const Run& run, const sql::CreatePlainView& create,
                                                 const apply::PlainView& view) {
    using Copies = sql::CreatePlainView::Copies;
    std::vector<std::string> statements;
    if (create.copies == Copies::keep || create.follows_rename) return statements;
    const std::vector<std::string> readers = views_with_old_copies(run, view);
    if (readers.empty()) return statements;
    const auto present = run.context.catalog.snapshot();
    const bool can_rebuild = !run.caller.streams.is_limited() &&
                             std::ranges::all_of(readers, [&](const auto& name) { return has_name(*present, name); });
    const std::string head = concat("CREATE OR REPLACE VIEW ", sql::quoted_if_needed(view.name), view.columns);
    const std::string keep =
        concat("To leave them as they are until you replace them, write ", head, " KEEP RESULTS AS ...");
    if (create.copies == Copies::unsaid || !can_rebuild)
        return make_error(Errc::conflict, "these materialized views are computed with the old text of ", view.name,
                          ": ", join_with(readers, ", "), ". ",
                          can_rebuild ? concat("To compute them again, write ", head, " REBUILD AS ... ") : "", keep);
    std::string script = concat(head, " AS ", view.sql);
    for (const std::string& name : readers)
        append_all(script, "\n;\n", TRY(without_copies(run, *present->flow(name))));
    const std::int64_t deadline_us = run.request.arrived_us + run.request.timeout_ms * 1000;
    for (PlanStep& step : TRY(make_plan(run.context, run.caller, {script, {}, deadline_us}))) {
        if (step.action == "refused")
            return make_error(Errc::conflict, step.name, " cannot be replaced: ", join_with(step.notes, ". "), ". ",
                              keep);
        if (step.kind == "view" && !step.statement.empty()) statements.push_back(std::move(step.statement));
    }
    return statements;
}

Status renew_copies(const Run& run, const std::vector<std::string>& statements) {
    for (const std::string& text : statements) {
        EachRow none;
        const Request request{.text = text, .arrived_us = run.context.clock.monotonic_us(), .was_passed = true};
        if (const Outcome done = execute(run.context, run.caller, request, none); !done.summary)
            return make_error(done.summary.error().code,
                              "the plain view was replaced, but a materialized view still has its old text: ",
                              done.summary.error().detail, ". Send the statement again");
    }
    return {};
}

void warn_of_old_copies(const Run& run, const apply::PlainView& view, Outcome& outcome) {
    if (!outcome.summary || !outcome.has_changed) return;
    const std::vector<std::string> readers = views_with_old_copies(run, view);
    if (!readers.empty())
        outcome.summary.value().warnings.emplace_back(
            WarningCode::copied_view,
            concat("these materialized views have the old text of ", view.name, ": ", join_with(readers, ", "),
                   ". Each keeps it until CREATE OR REPLACE MATERIALIZED VIEW or weir apply replaces that view. If "
                   "your definition has the copy as a WITH, remove that first"));
}

}  // namespace weir::statement
