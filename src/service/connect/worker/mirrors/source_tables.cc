#include "connect/worker/mirrors/source_tables.h"

#include "base/limits.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "connect/worker/job.h"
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

bool is_named_in(const std::vector<adapters::TablePattern>& patterns, const adapters::ListedTable& table) {
    return std::ranges::any_of(patterns, [&](const auto& one) { return !one.has_all && table.matches(one); });
}

}  // namespace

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
                       const adapters::PostgresTable& table, bool needs_key) {
    FoundTable found{listed.target(), source.tables.empty() ? source.relation : source.prefix + listed.name};
    found.id = table.id;
    found.database = table.database;
    std::vector<std::string> columns, key;
    for (const adapters::PostgresColumn& column : table.columns) {
        const std::string name = sql::quoted_name(mirrored_name(column.name));
        columns.push_back(name + ' ' + adapters::mirrored_type(column));
        found.first_numbers.push_back(column.number);
        if (column.is_key) key.push_back(name);
    }
    found.columns = concat('(', join_with(columns, ", "), ", PRIMARY KEY (", join_with(key, ", "), "))");
    if (!table.fault.empty())
        found.error = table.fault;
    else if (key.empty() && needs_key)
        found.error = table.name + " has no primary key. Add one, or read it into a stream";
    else if (!table.may_read)
        found.error =
            concat("the user may not read all rows of ", table.name,
                   ". It needs SELECT on the table, USAGE on its schema, and BYPASSRLS if it has row security");
    else if (source.publication.empty() && !table.may_publish)
        found.error = concat("only the owner of ", table.name,
                             " may publish it. Let the owner create a publication, and name that with PUBLICATION");
    if (needs_key && (std::cmp_greater(listed.rows, limits::table_keys_max) ||
                      std::cmp_greater(listed.bytes, limits::table_bytes_max)))
        found.warning = concat(found.target, " has about ", people_count_of(listed.rows, "row"), " in ",
                               people_bytes(static_cast<double>(listed.bytes)),
                               ", and a mirror stops at 50 million rows or 32 GiB");
    if (needs_key && !table.compared_as_text.empty())
        append_all(
            found.warning, found.warning.empty() ? "" : "; ", "the columns of ", found.target,
            " that are citext or enums compare and sort as plain text here: ", join_with(table.compared_as_text, ", "));
    return found;
}

std::string unpublished_text(const sql::ChangeConnector& source, const adapters::PostgresPublication& publication,
                             const std::string& target) {
    if (!publication.exists) return "PostgreSQL has no publication " + source.publication;
    if (!publication.has_all_operations)
        return concat("publication ", source.publication, " must publish insert, update, delete and truncate");
    return concat("publication ", source.publication, " lacks ", target);
}

Result<std::string> describe_postgres_source(const connection::Connection& connection, const std::string& definition,
                                             bool needs_key) {
    const Definition source = decode_definition(definition);
    const sql::ChangeConnector& said = source.said;
    const auto reader = TRY(adapters::PostgresReader::open(connection, "test", said.publication, 0));
    TRY(reader->connect_replication());
    const adapters::PostgresPublication publication = TRY(reader->publication());
    if (!said.publication.empty() && !publication.has_all_operations)
        return Error{Errc::unsupported, unpublished_text(said, publication, "")};
    if (said.publication.empty() && source.slot.empty() && !TRY(reader->may_create_publication()))
        return Error{Errc::unsupported,
                     "the user may not create a publication. GRANT CREATE ON DATABASE, or name one with PUBLICATION"};
    const std::vector<adapters::TablePattern> patterns = patterns_of(said);
    const std::vector<adapters::ListedTable> listed = TRY(reader->list(patterns));
    for (std::size_t p = 0; p < patterns.size(); p++)
        if (!patterns[p].has_all &&
            std::ranges::none_of(listed, [&](const auto& one) { return one.matches(patterns[p]); }))
            return Error{Errc::not_found,
                         "PostgreSQL has no table " + (source.has_into() ? said.target : said.tables[p])};
    const std::vector<const adapters::ListedTable*> matching = matching_tables(said, listed);
    if (matching.size() > slot_tables_max)
        return make_error(Errc::unsupported, "it matches ", matching.size(), " tables, and a replication slot takes ",
                          slot_tables_max, ". Leave some out with EXCEPT");
    std::vector<FoundTable> tables;
    for (const adapters::ListedTable* one : matching) {
        FoundTable& found = tables.emplace_back(found_table(said, *one, TRY(reader->describe(*one)), needs_key));
        found.is_named = is_named_in(patterns, *one);
        if (found.error.empty() && !said.publication.empty() && one->published.empty())
            found.error = unpublished_text(said, publication, found.target);
    }
    return encode_found_tables(tables);
}

Result<std::string> drop_postgres_slot(const connection::Connection& connection, const std::string& slot,
                                       std::uint32_t log) {
    const auto reader =
        TRY(adapters::PostgresReader::open(connection, slot, "", adapters::slot_run(log, adapters::last_slot_run)));
    TRY(reader->end_earlier_runs());
    TRY(reader->drop_slot());
    // A user who only reads has none, and may not even try to drop one.
    const Status dropped = TRY(reader->publication()).exists ? reader->drop_publication() : Status();
    return dropped ? std::string() : dropped.error().detail;
}

}  // namespace weir::connect
