#include "statement/defining/view_renames.h"

#include "base/ascii.h"
#include "binder/tokens.h"
#include "cluster/shard_calls.h"
#include "statement/defining/protection.h"
#include "statement/other_shards.h"
#include "statement/plans/sql_check.h"
#include "statement/reading/placement.h"
#include "statement/reading/plain_views.h"
#include "syntax/parser.h"

#include <algorithm>
#include <map>
#include <utility>
#include <variant>
#include <vector>

namespace weir::statement {
namespace {

// Returns what a table is called after the rename. Empty: it keeps its name.
std::string table_after_rename(std::string_view table, const std::string& name, const std::string& new_name) {
    for (const std::string_view suffix : {std::string_view(), sql::dead_letters_suffix, sql::late_suffix})
        if (same_text(table, concat(name, suffix))) return concat(new_name, suffix);
    return {};
}

// The old name becomes an alias, so qualified columns stay valid. Nothing: the query does not read the name, or a WITH
// has one of the two names.
std::optional<std::string> query_after_rename(const std::string& query, const std::string& name,
                                              const std::string& new_name) {
    const auto parsed = syntax::read_query(query, syntax::Grammar::weir);
    if (!parsed) return std::nullopt;
    const syntax::Tree& tree = parsed.value().tree;
    for (const syntax::Query& part : tree.queries)
        for (const syntax::CommonTable& own : part.with)
            if (!table_after_rename(own.name, name, new_name).empty() ||
                !table_after_rename(own.name, new_name, name).empty())
                return std::nullopt;
    std::map<std::size_t, const syntax::Table*, std::greater<>> renamed;  // by position, the last one first
    for (const syntax::Select& select : tree.selects)
        for (const syntax::Table* table : syntax::tables_of(select.from))
            if (table->form == syntax::Table::Form::name && !table_after_rename(table->name, name, new_name).empty())
                renamed[tree.begin(table->span)] = table;
    if (renamed.empty()) return std::nullopt;
    std::string text = query;
    for (const auto& [begin, table] : renamed)
        text.replace(begin, tree.end(table->span) - begin,
                     concat(sql::quoted_if_needed(table_after_rename(table->name, name, new_name)),
                            table->alias ? "" : " AS " + sql::quoted_if_needed(table->name)));
    return text;
}

// Returns the plain views that the caller sees.
Result<std::vector<sql::CreatePlainView>> visible_plain_views(const Run& run) {
    std::vector<sql::CreatePlainView> views;
    EachRow rows([&views](const auto& row) {
        sql::CreatePlainView& view = views.emplace_back();
        view.name = row[0].text;
        view.columns = row[1].text;
        view.query = row[2].text;
    });
    const Request request{.text = "SELECT name, columns, sql FROM sys.plain_views ORDER BY 1",
                          .rows_max = INT32_MAX,
                          .arrived_us = run.context.clock.monotonic_us(),
                          .committed = run.context.catalog.home().committed()};
    TRY(read_rows({run.context, run.caller, request, rows}, run.context.own_queries, request.text, rows));
    return views;
}

// A view's new text is bound afresh, which would give a view that fails another meaning.
bool may_follow_rename(SqlCheck& check, const std::string& view, const std::string& name, const std::string& new_name) {
    const sql::BoundSql* bound = check.relations.view(view);
    if (bound == nullptr) return false;
    const auto renamed = [&](std::string_view table) { return same_text(table, name) ? new_name : std::string(table); };
    apply::Relations before([&](std::string_view table) { return check.relations.find(renamed(table)); },
                            [&](std::string_view table) { return check.definitions().source(renamed(table)); },
                            [&](const std::string& table) {
                                const sql::BoundSql* other = check.relations.view(table);
                                return other != nullptr ? std::optional(*other) : std::nullopt;
                            });
    return !before.drift(*bound);
}

bool replace_plain_view(const Run& run, sql::CreatePlainView view) {
    view.or_replace = view.follows_rename = true;
    cluster::Shards* shards = run.context.shards;
    if (!cluster::is_sharded(shards) || shards->own() == cluster::first_shard)
        return perform(run, view).summary.has_value();
    return change_in_shard(
               *shards, cluster::first_shard, run.caller,
               concat("CREATE OR REPLACE VIEW ", sql::quoted_name(view.name), view.columns, " AS ", view.query))
        .has_value();
}

}  // namespace

void follow_rename(const Run& run, const std::string& name, const std::string& new_name, Outcome& outcome) {
    if (!outcome.summary || !outcome.has_changed || same_text(name, new_name)) return;
    std::vector<sql::CreatePlainView> waiting;
    SqlCheck check(run.context);
    if (auto views = visible_plain_views(run)) {
        for (sql::CreatePlainView& view : views.value()) {
            std::optional<std::string> query = query_after_rename(view.query, name, new_name);
            if (!query || !may_follow_rename(check, view.name, name, new_name)) continue;
            view.query = std::move(*query);
            waiting.push_back(std::move(view));
        }
    }
    std::string followed;
    const auto follows = [&](const sql::CreatePlainView& view) {
        if (!replace_plain_view(run, view)) return false;
        append_all(followed, followed.empty() ? "" : ", ", view.name);
        return true;
    };
    while (std::erase_if(waiting, follows) > 0) {  // a view is valid only after the views that it reads
    }
    query::QuerySummary& summary = outcome.summary.value();
    if (!followed.empty()) {
        summary.warnings.emplace_back(WarningCode::outcome,
                                      concat("these plain views now read ", new_name, ": ", followed));
        summary.applied_index = std::max(summary.applied_index, run.context.catalog.home().visible());
    }
}

// The old view is dropped last, so its readers work at every step.
std::optional<Outcome> rename_plain_view(const Run& run, const sql::AlterView& alter) {
    if (alter.new_name.empty() || !run.caller.streams.has(alter.name) ||
        !apply::find_plain_view(*run.context.catalog.snapshot()->objects, alter.name))
        return std::nullopt;
    const std::vector<sql::CreatePlainView> views = TRY(visible_plain_views(run));
    const sql::CreatePlainView* old = sql::find_named(views, alter.name, &sql::CreatePlainView::name);
    if (old == nullptr) return std::nullopt;
    TRY(prefixed(plain_view_works(run.context, old->name), "in view ", old->name, ": "));
    TRY(check_protection(run, old->name, PlainViewChange::rename));
    sql::CreatePlainView next = *old;
    next.name = alter.new_name;
    Outcome outcome = perform(run, next);
    if (!outcome.summary) {  // a position would count in the view's query
        Error error = outcome.summary.error();
        error.position = -1;
        return Outcome{std::move(error), outcome.cause};
    }
    follow_rename(run, old->name, next.name, outcome);
    std::optional<Outcome> dropped = drop_plain_view(run, {.is_view = true, .name = old->name, .if_exists = true});
    if (!dropped) return outcome;
    if (!dropped->summary) {
        Error error = dropped->summary.error();
        append_all(error.detail, ". View ", next.name, " was created: drop ", old->name, " to complete the rename");
        return Outcome{std::move(error), Cause::statement, true};
    }
    add_all(outcome.summary.value().warnings, dropped->summary.value().warnings);
    dropped->summary.value().warnings = std::move(outcome.summary.value().warnings);
    return dropped;
}

}  // namespace weir::statement
