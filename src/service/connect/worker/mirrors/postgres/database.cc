#include "connect/worker/mirrors/postgres/database.h"

#include "base/crc32c.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "connect/worker/mirrors/source_tables.h"

#include <algorithm>
#include <optional>
#include <span>
#include <utility>

namespace weir::connect {
namespace {

using adapters::DatabaseColumn;
using adapters::ListedTable;

// Its value does not depend on the order of `parts`.
std::uint32_t checksum_of_parts(const std::vector<std::string>& parts) {
    std::uint32_t sum = 0;
    for (const std::string& part : parts)
        sum += crc32c(0, part);
    return sum;
}

// Returns how many of the first `parts` were added since they had `checksum`, or nothing if they changed otherwise.
std::optional<std::size_t> count_added_parts(const std::vector<std::string>& parts, std::uint32_t checksum) {
    std::size_t added = 0;
    for (std::uint32_t sum = checksum_of_parts(parts); sum != checksum; sum -= crc32c(0, parts[added++]))
        if (added == parts.size()) return std::nullopt;
    return added;
}

// From version 18 on, changes may also have the generated columns.
std::vector<const DatabaseColumn*> without_generated(const Database::Table& table, const Database::Columns& logged) {
    std::vector<const DatabaseColumn*> columns;
    for (const DatabaseColumn& column : logged)
        if (std::ranges::count(table.generated, column.name) == 0) columns.push_back(&column);
    return columns;
}

// Returns why a source with PUBLICATION gets no changes of a table.
std::string unpublished_text(const sql::ChangeConnector& source, const adapters::PostgresPublication& publication,
                             const std::string& target) {
    if (!publication.exists) return "PostgreSQL has no publication " + source.publication;
    if (!publication.has_all_operations)
        return concat("publication ", source.publication, " must publish insert, update, delete and truncate");
    return concat("publication ", source.publication, " lacks ", target);
}

}  // namespace

Result<std::shared_ptr<const Database::Table>> PostgresDatabase::describe(const ListedTable& listed) {
    adapters::PostgresTable table = TRY(reader_.describe(listed));
    if (!table.may_read)
        table.denial =
            concat("the user may not read all rows of ", table.name,
                   ". It needs SELECT on the table, USAGE on its schema, and BYPASSRLS if it has row security");
    else if (source_.said.publication.empty() && !table.may_publish)
        table.denial = concat("only the owner of ", table.name,
                              " may publish it. Let the owner create a publication, and name that with PUBLICATION");
    if (!table.compared_as_text.empty())
        table.caveat = concat(
            "the columns of ", listed.target(),
            " that are citext or enums compare and sort as plain text here: ", join_with(table.compared_as_text, ", "));
    if (!table.children.empty())
        table.warning = "the rows of the tables that inherit from it are left out: " + join_with(table.children, ", ");
    return std::shared_ptr<const Table>(std::make_shared<adapters::PostgresTable>(std::move(table)));
}

// A mirror is also copied again after the options of somebody else's publication have changed, because it may have
// lacked an operation for a while.
std::string PostgresDatabase::published_for_mirror(const std::string& entry) const {
    return entry.empty() || source_.said.publication.empty() ? entry : entry + ' ' + publication.version;
}

Result<std::string> PostgresDatabase::publish(const FollowedTable& table, const ListedTable& listed) {
    const sql::ChangeConnector& said = table.job.definition.said;
    const adapters::PostgresTable& now = postgres_table(*table.source);
    if (!said.publication.empty())
        return make_error(Errc::unsupported, unpublished_text(said, publication, listed.target()),
                          ". Change it, then RESUME SOURCE ", sql::quoted_if_needed(said.name));
    if (!publication.has_all_operations)
        return Error{Errc::overloaded, "a table without a key is locked, so the source's publication is switched off"};
    // Another source of the slot may just have published it.
    std::optional<ListedTable> again = TRY(list_again(listed.target()));
    if (again && again->published.empty()) {
        TRY(reader_.publish(now));
        again = TRY(list_again(listed.target()));
    }
    if (!again || again->id != now.id || again->published.empty())
        return Error{Errc::overloaded, listed.target() + " is being altered"};
    return again->published;
}

Result<std::optional<ListedTable>> PostgresDatabase::list_again(const std::string& target) {
    const adapters::TablePattern pattern = adapters::table_pattern(target);
    for (ListedTable& listed : TRY(reader_.list({pattern})))
        if (listed.matches(pattern)) return std::optional(std::move(listed));
    return std::optional<ListedTable>();
}

Result<bool> PostgresDatabase::has_unsent_values(FollowedTable& table, const Table& described, bool is_published) {
    const adapters::PostgresTable& now = postgres_table(described);
    SourceTable& state = table.state;
    if (!is_published && now.has_column_list) state.dropped_lsn = TRY(reader_.wal_mark());
    return !is_published || now.file != state.file || now.dropped_columns != state.dropped_columns ||
           std::ssize(now.generated) < state.generated_columns;
}

Result<SilentChanges> PostgresDatabase::notice_silent_changes(FollowedTable& table,
                                                              const MirrorInspection& inspection) {
    const adapters::PostgresTable& now = postgres_table(*table.source);
    SourceTable& state = table.state;
    std::uint32_t altered = 0;
    for (const DatabaseColumn& column : now.columns)
        altered = crc32c(altered, concat(column.number, ' ', column.altered_by, ' '));
    const auto labels = count_added_parts(now.enum_labels, state.enum_labels);
    const auto partitions = count_added_parts(now.partitions, state.partitions);
    // After DROP EXPRESSION, a generated column looks like a new one. But it has values, and may be between others.
    const auto generated = static_cast<std::int32_t>(now.generated.size());
    const bool has_lost_columns = now.dropped_columns != state.dropped_columns || generated < state.generated_columns;
    if (has_lost_columns) state.dropped_lsn = TRY(reader_.wal_mark());
    // ALTER COLUMN ... USING can keep the type, but it rewrites the table. SET DEFAULT and GRANT do not, and TRUNCATE
    // and VACUUM FULL alter no column. Neither does SET UNLOGGED, which hides changes. PostgreSQL refuses that only for
    // a table that a publication names, as the source's own does.
    const bool may_have_been_unlogged = !table.job.definition.said.publication.empty();
    const bool is_rewritten = now.file != state.file && (altered != state.altered || may_have_been_unlogged);
    // While nobody inspected, a new label may have been used and then renamed.
    const bool has_renamed_labels = !labels || (*labels > 0 && inspection.is_first_of_run);
    // A change may have the dropped column in the place of the new one, with the same name and type.
    const bool may_confuse_columns = inspection.has_new_columns && table.job.progress.slot.lsn < state.dropped_lsn;
    const bool has_replaced_columns = inspection.has_new_columns && has_lost_columns;
    SilentChanges changes{is_rewritten || has_renamed_labels || may_confuse_columns || has_replaced_columns ||
                          !partitions};
    changes.rewrites_values = !labels || (altered != state.altered && (now.file != state.file || !partitions));
    if (!changes.needs_copy && inspection.has_old_partitions)
        for (const std::string& partition : std::span(now.partitions).first(*partitions))
            if (!TRY(reader_.was_attached_empty(now, partition))) changes.filled_partitions.push_back(partition);
    state.dropped_columns = now.dropped_columns;
    state.generated_columns = generated;
    state.file = now.file;
    state.altered = altered;
    state.partitions = checksum_of_parts(now.partitions);
    state.enum_labels = checksum_of_parts(now.enum_labels);
    return changes;
}

bool PostgresDatabase::has_columns(const Table& table, const Columns& logged) const {
    return std::ranges::equal(without_generated(table, logged), table.columns,
                              [](const DatabaseColumn* one, const DatabaseColumn& other) {
                                  return one->name == other.name && one->type_id == other.type_id;
                              });
}

// A relation message has no numbers, but its columns are in their order. So they are the first ones of the table,
// whatever their names were, unless one was dropped since.
Cells PostgresDatabase::find_cells(const FollowedTable& table, const Columns& logged) const {
    const std::vector<const DatabaseColumn*> columns = without_generated(*table.source, logged);
    const std::vector<DatabaseColumn>& known = table.source->columns;
    bool fits = columns.size() <= known.size() &&
                (has_columns(*table.source, logged) || table.job.progress.slot.commit >= table.state.dropped_lsn);
    Cells cells(known.size(), -1);
    for (std::size_t c = 0; fits && c < known.size(); c++) {
        // The table may have had another REPLICA IDENTITY. A partitioned table's own one says nothing.
        const bool has_key = c < columns.size() && (columns[c]->is_key || table.source->is_partitioned);
        // A change that is older than a column needs the value of older rows, and partitions may differ in that.
        const bool has_older_value = !known[c].has_missing || known[c].missing || table.state.columns[c].path.empty();
        fits = (has_key || !known[c].is_key) &&
               (c < columns.size() ? columns[c]->type_id == known[c].type_id : has_older_value);
        if (c < columns.size()) cells[c] = static_cast<int>(columns[c] - logged.data());
    }
    return fits ? cells : Cells();
}

Result<adapters::MirrorForm> PostgresDatabase::form_of(const DatabaseColumn& logged) {
    DatabaseColumn column = logged;
    column.type_name = TRY(reader_.type_name(logged.type_id));
    return adapters::mirror_form_of(column);
}

Result<std::string> describe_postgres_source(const connection::Connection& connection, const std::string& definition,
                                             bool needs_key) {
    const Definition source = decode_definition(definition);
    const sql::ChangeConnector& said = source.said;
    TRY(adapters::check_postgres_for_sources(connection));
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
    PostgresDatabase database(*reader, source);
    std::vector<FoundTable> tables;
    for (const adapters::ListedTable* one : matching) {
        FoundTable& found =
            tables.emplace_back(found_table(said, *one, *TRY(database.describe(*one)), needs_key, source.created_in));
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
