// The query of a user's alert.
#include "alert/detail/job.h"
#include "alert/detail/result_rows.h"
#include "base/reason.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "sql/result_key.h"
#include "statement/execute.h"
#include "syntax/stale_clause.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

namespace weir::alert {
namespace {

using OnRead = std::function<void(const statement::Freshness&, std::int64_t)>;

Result<query::QuerySummary> run_as_author(const Parts& parts, const Definition& definition, std::string text,
                                          query::Pool& pool, ResultRows& sink, OnRead on_read = {}) {
    auth::Caller author;
    author.peer = "alert " + definition.said.name;
    author.name = definition.key;
    author.role = auth::Role::reader;  // every reader can see the rows in sys.alerts
    author.streams = definition.scope;
    author.only_reads = true;
    statement::Request request{std::move(text)};
    request.rows_max = sink.rows_max();
    request.arrived_us = parts.statements.clock.monotonic_us();
    request.pool = &pool;
    request.binding = definition.binding;
    request.on_read = std::move(on_read);
    request.worst_health = catalog::Health::behind;  // on incomplete or stopped rows, it could stay quiet for good
    return statement::execute(parts.statements, author, request, sink).summary;
}

sql::ResultKey key_of_result(const Parts& parts, const Definition& definition) {
    const auto present = parts.statements.catalog.snapshot();
    return sql::result_key(definition.said.query,
                           [&present](const std::string& name) { return present->source(name); });
}

Grouping grouping_of(const Parts& parts, const Definition& definition) {
    if (!definition.said.each.empty()) return {definition.said.each, true};
    return {key_of_result(parts, definition).columns};
}

// Returns the warnings of a run without rows. The others quote values of events, which an alert must not keep.
Warnings warnings_about_text(const Parts& parts, Definition definition, query::Pool& pool) {
    definition.binding.clear();
    syntax::remove_allow_stale(definition.said.query);
    ResultRows sink({}, parts.statements.stopping);
    const auto summary =
        run_as_author(parts, definition, concat("SELECT 1 FROM (", definition.said.query, "\n) LIMIT 0"), pool, sink);
    return summary ? summary.value().warnings : Warnings();
}

}  // namespace

QueryOutcome check_query(const Parts& parts, const Definition& definition, const std::atomic<bool>& is_stopping) {
    ResultRows sink(grouping_of(parts, definition), is_stopping, !definition.wording().no_data.empty());
    bool is_current = true;
    const auto on_read = [&is_current](const statement::Freshness& freshness, std::int64_t) {
        // One bad event must not keep an alert from ending.
        is_current = std::ranges::all_of(
            freshness.faults, [](const catalog::Fault& fault) { return fault.fails == catalog::Fails::omission; });
    };
    const auto summary = run_as_author(parts, definition, definition.said.query, parts.slot, sink, on_read);
    Result<std::vector<Finding>> found = summary ? sink.findings(summary.value().truncated) : summary.error();
    if (found) {
        const bool has_warnings = is_current && !summary.value().warnings.empty();
        return {std::move(found).value(), is_current,
                has_warnings ? join_with(texts_of(warnings_about_text(parts, definition, parts.slot)), "\n") : ""};
    }
    const Error& error = found.error();
    if (is_stopping || error.code == Errc::building || error.code == Errc::shutting_down) return {};
    const bool is_about_health = error.reason == Reason::not_current;
    const std::string text = (is_about_health ? "" : "The query failed: ") + shortened(error.detail, text_bytes_max);
    return {std::vector{Finding{"", text, "", "[]", true}}, is_current && !is_about_health};
}

Status compile_query(const Parts& parts, const Definition& definition) {
    const std::string explain = "EXPLAIN QUERY PLAN ";
    ResultRows sink({}, parts.statements.stopping);
    const auto summary =
        run_as_author(parts, definition, explain + definition.said.query, parts.statements.own_queries, sink);
    if (summary || summary.error().code == Errc::building) return {};
    Error error = summary.error();
    if (error.position >= 0)
        error.position += definition.said.query_position - static_cast<std::int64_t>(explain.size());
    return error;
}

Result<Warnings> validate_groups(const Parts& parts, const Definition& definition) {
    const Grouping grouping = grouping_of(parts, definition);
    const std::vector<std::string> unselected = key_of_result(parts, definition).unselected;
    std::vector<std::string> names;
    Warnings warnings = warnings_about_text(parts, definition, parts.statements.own_queries);
    ResultRows sink({}, parts.statements.stopping);
    // A view that is being built has no columns to show yet. Each check validates EACH too.
    if (!grouping.columns.empty() &&
        run_as_author(parts, definition, "SELECT * FROM (" + definition.said.query + ") LIMIT 0",
                      parts.statements.own_queries, sink)) {
        for (const std::size_t position : TRY(grouping.positions_in(sink.result_columns())))
            names.push_back(sql::quoted_if_needed(sink.result_columns()[position].name));
    }
    if (grouping.is_each || (names.empty() && unselected.empty())) return warnings;
    const std::string advice =
        unselected.empty() ? concat("write EACH (", join_with(names, ", "), ") after the query")
                           : concat("select ", join_with(unselected, ", "), " and name the columns in EACH (...)");
    warnings.emplace_back(
        WarningCode::one_incident,
        concat("alert ", definition.said.name,
               " is one incident for all its groups, and resolves only when none is left. To hear when "
               "each group fires and resolves, ",
               advice));
    return warnings;
}

}  // namespace weir::alert
