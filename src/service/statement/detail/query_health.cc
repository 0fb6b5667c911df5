#include "statement/detail/query_health.h"

#include "apply/restate.h"
#include "base/ascii.h"
#include "base/reason.h"
#include "sql/reads.h"
#include "statement/other_shards.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace weir::statement {
namespace {

using catalog::Fault;
using catalog::Health;

// They can be response headers, and proxies allow those only a few KiB.
constexpr std::size_t health_warnings_max = 3;

// Removes the faults of columns that the query does not read.
void keep_columns_read(const catalog::CatalogSnapshot& present, const query::QueryRequest& query,
                       std::vector<Fault>& faults) {
    if (std::ranges::all_of(faults, &std::string::empty, &Fault::column)) return;
    sql::TableShape shape;
    const sql::FindShape find_here = apply::query_shapes(present, shape);
    const auto reads = sql::query_reads(query.sql, [&](std::string_view name) {
        for (const query::TableRows& brought : query.tables)
            if (same_text(brought.name, name)) return &std::as_const(shape = {brought.name, brought.columns});
        return find_here(name);
    });
    if (!reads) return;
    std::erase_if(faults, [&reads](const Fault& fault) {
        return !fault.column.empty() && std::ranges::none_of(reads.value().columns, [&](const sql::ColumnRead& read) {
            return same_text(catalog::relation_of_table(read.table), fault.relation) &&
                   same_text(read.column, fault.column);
        });
    });
}

std::string message_for(const Run& run, const Fault& fault) {
    return run.request.hides_causes ? fault.anonymous_message() : fault.message_for(run.caller.streams);
}

}  // namespace

std::vector<Fault> faults_of_query(const Context& context, const query::QueryRequest& query) {
    const catalog::HealthReport::Ptr report = context.catalog.health();
    if (report->is_all_current()) return {};
    // EXPLAIN and DESCRIBE read no rows, and the worker says what is wrong with any other text that does not parse.
    const auto reads = sql::query_reads(query.sql, [](std::string_view) { return nullptr; });
    if (!reads) return {};
    std::vector<Fault> faults;
    for (const std::string& table : reads.value().tables)
        std::ranges::copy(report->faults_of(catalog::relation_of_table(table)), std::back_inserter(faults));
    if (faults.empty()) return faults;
    const auto visible = catalog::within(report->definitions(), query.scope);
    std::erase_if(faults, [&visible](const Fault& fault) { return !has_name(*visible, fault.relation); });
    keep_columns_read(*report->definitions(), query, faults);
    return faults;
}

Status check_health(const Run& run, const query::QueryRequest& query, Freshness& freshness) {
    if (!run.checks_health || !run.request.worst_health) return {};
    const Health accepted = *run.request.worst_health;
    std::vector<Fault>& faults = freshness.faults;
    if (!faults.empty()) keep_columns_read(*run.context.catalog.snapshot(), query, faults);
    std::ranges::move(faults_of_query(run.context, query), std::back_inserter(faults));
    std::ranges::stable_sort(faults, catalog::is_worse);
    if (!faults.empty() && (faults.front().has_no_rows || faults.front().health > accepted))
        return with_reason(Reason::not_current, {Errc::conflict, message_for(run, faults.front())});
    if (accepted == Health::current && !freshness.is_current())
        return with_reason(
            Reason::not_current,
            {Errc::conflict,
             "this node is behind, so the result may lack the newest events; send the query again, or to "
             "another node"});
    for (const Fault& fault : faults) {
        std::string message = message_for(run, fault);
        if (freshness.warnings.size() < health_warnings_max && std::ranges::count(freshness.warnings, message) == 0)
            freshness.warnings.push_back(std::move(message));
    }
    return {};
}

void warn_if_stopped(const Run& run, const std::string& name, Outcome& outcome) {
    if (!outcome.summary || !outcome.has_changed) return;
    if (const Fault fault = run.context.catalog.health()->worst_of(name); fault.health == Health::stopped)
        outcome.summary.value().warnings.push_back(message_for(run, fault));
}

}  // namespace weir::statement
