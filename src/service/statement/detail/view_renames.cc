#include "statement/detail/view_renames.h"

#include "base/ascii.h"
#include "cluster/shard_calls.h"
#include "sql/tokens.h"
#include "statement/detail/placement.h"
#include "statement/detail/plain_views.h"
#include "statement/detail/replacing.h"
#include "statement/other_shards.h"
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

// `listing` selects names and texts, of queries or of CREATE ALERT. Returns the names of those that read the old name.
// A listing that fails does not hold up the statement.
std::string readers_of_old_name(const Run& run, const std::string& listing, const std::string& name,
                                const std::string& new_name) {
    std::string names;
    EachRow rows([&](const auto& row) {
        const std::string text(row[1].text);
        const Result<sql::Statement> parsed = sql::parse(text);
        const auto* alert = parsed ? std::get_if<sql::ChangeAlert>(&parsed.value()) : nullptr;
        if (query_after_rename(alert != nullptr ? alert->query : text, name, new_name))
            append_all(names, names.empty() ? "" : ", ", row[0].text);
    });
    const Request request{.text = listing,
                          .rows_max = INT32_MAX,
                          .arrived_us = run.context.clock.monotonic_us(),
                          .committed = run.request.committed};
    (void)read_rows({run.context, run.caller, request, rows}, run.context.own_queries, listing, rows);
    return names;
}

bool replace_plain_view(const Run& run, sql::CreatePlainView view) {
    view.or_replace = true;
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
    if (auto views = visible_plain_views(run)) {
        for (sql::CreatePlainView& view : views.value()) {
            std::optional<std::string> query = query_after_rename(view.query, name, new_name);
            if (!query) continue;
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
        summary.warnings.push_back(concat("these plain views now read ", new_name, ": ", followed));
        summary.applied_index = std::max(summary.applied_index, run.context.catalog.home().visible());
    }
}

void warn_of_old_name(const Run& run, const std::string& name, const std::string& new_name, Outcome& outcome) {
    if (!outcome.summary || !outcome.has_changed || same_text(name, new_name)) return;
    query::QuerySummary& summary = outcome.summary.value();
    for (std::string& warning : rename_warnings(run, name, new_name))
        summary.warnings.push_back(std::move(warning));
    const auto warn = [&](const char* kind, const std::string& listing) {
        const std::string names = readers_of_old_name(run, listing, name, new_name);
        if (names.empty()) return;
        summary.warnings.push_back(concat("these ", kind, " still read ", name,
                                          ", and fail while nothing has that name: ", names,
                                          ". Save them again with the new name"));
    };
    warn("alerts", "SELECT DISTINCT name, statement FROM sys.alerts WHERE statement <> '' ORDER BY 1");
    warn("saved queries", "SELECT name, sql FROM sys.queries ORDER BY 1");
}

// The old view is dropped last, so its readers work at every step.
std::optional<Outcome> rename_plain_view(const Run& run, const sql::AlterView& alter) {
    if (alter.new_name.empty() || !run.caller.streams.has(alter.name) ||
        !apply::find_plain_view(*run.context.catalog.snapshot()->objects, alter.name))
        return std::nullopt;
    const std::vector<sql::CreatePlainView> views = TRY(visible_plain_views(run));
    const sql::CreatePlainView* old = sql::find_named(views, alter.name, &sql::CreatePlainView::name);
    if (old == nullptr) return std::nullopt;
    sql::CreatePlainView next = *old;
    next.name = alter.new_name;
    Outcome outcome = perform(run, next);
    if (!outcome.summary) {  // a position would count in the view's query
        Error error = outcome.summary.error();
        error.position = -1;
        return Outcome{std::move(error), outcome.cause};
    }
    follow_rename(run, old->name, next.name, outcome);
    warn_of_old_name(run, old->name, next.name, outcome);
    std::optional<Outcome> dropped = drop_plain_view(run, {.is_view = true, .name = old->name, .if_exists = true});
    if (!dropped) return outcome;
    if (!dropped->summary) {
        Error error = dropped->summary.error();
        append_all(error.detail, ". View ", next.name, " was created: drop ", old->name, " to complete the rename");
        return Outcome{std::move(error), Cause::statement, true};
    }
    dropped->summary.value().warnings = std::move(outcome.summary.value().warnings);
    return dropped;
}

}  // namespace weir::statement
