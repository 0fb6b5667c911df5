#include "connect/worker/mirrors/source_tables.h"

#include "base/limits.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "connect/worker/mirrors/migration_plan.h"

#include <algorithm>
#include <cstdint>
#include <utility>

namespace weir::connect {
namespace {

std::vector<adapters::TablePattern> parsed_patterns(const std::vector<std::string>& targets) {
    std::vector<adapters::TablePattern> patterns(targets.size());
    std::ranges::transform(targets, patterns.begin(), adapters::table_pattern);
    return patterns;
}

}  // namespace

bool is_named_in(const std::vector<adapters::TablePattern>& patterns, const adapters::ListedTable& table) {
    return std::ranges::any_of(patterns, [&](const auto& one) { return !one.has_all && table.matches(one); });
}

std::vector<adapters::TablePattern> patterns_of(const sql::ChangeConnector& source) {
    if (!source.tables.empty()) return parsed_patterns(source.tables);
    adapters::TablePattern only = adapters::table_pattern(source.target);
    only.has_all = false;
    return {std::move(only)};
}

std::vector<const adapters::ListedTable*> matching_tables(const sql::ChangeConnector& source,
                                                          const std::vector<adapters::ListedTable>& listed) {
    const std::vector<adapters::TablePattern> patterns = patterns_of(source),
                                              excepted = parsed_patterns(source.excepted);
    std::vector<const adapters::ListedTable*> tables;
    for (const adapters::ListedTable& table : listed) {
        const auto matches = [&table](const adapters::TablePattern& pattern) { return table.matches(pattern); };
        const bool is_offered = source.publication.empty() || !table.published.empty();
        if (std::ranges::none_of(excepted, matches) &&
            (is_offered ? std::ranges::any_of(patterns, matches) : is_named_in(patterns, table)))
            tables.push_back(&table);
    }
    return tables;
}

FoundTable found_table(const sql::ChangeConnector& source, const adapters::ListedTable& listed,
                       const adapters::DatabaseTable& table, bool needs_key, Format created_in) {
    FoundTable found{listed.target(), source.tables.empty() ? source.relation : source.prefix + listed.name};
    found.id = table.id;
    found.database = table.database;
    std::vector<std::string> columns, key;
    for (const adapters::DatabaseColumn& column : table.columns) {
        const std::string name = sql::quoted_name(mirrored_name(column.name));
        columns.push_back(name + ' ' + column.mirrored.declared_type(created_in));
        found.first_numbers.push_back(column.number);
        if (column.is_key) key.push_back(name);
    }
    found.columns = concat('(', join_with(columns, ", "), ", PRIMARY KEY (", join_with(key, ", "), "))");
    if (!table.fault.empty())
        found.error = table.fault;
    else if (key.empty() && needs_key)
        found.error = table.name + " has no primary key. Add one, or read it into a stream";
    else
        found.error = table.denial;
    if (needs_key && (std::cmp_greater(listed.rows, limits::table_keys_max) ||
                      std::cmp_greater(listed.bytes, limits::table_bytes_max)))
        found.warning = concat(found.target, " has about ", people_count_of(listed.rows, "row"), " in ",
                               people_bytes(static_cast<double>(listed.bytes)),
                               ", and a mirror stops at 50 million rows or 32 GiB");
    if (needs_key && !table.caveat.empty()) append_all(found.warning, found.warning.empty() ? "" : "; ", table.caveat);
    return found;
}

}  // namespace weir::connect
