#include "connect/worker/mirrors/mysql/database.h"

#include "base/ascii.h"
#include "base/check.h"
#include "base/crc32c.h"
#include "base/text.h"
#include "connect/worker/mirrors/mysql/columns.h"
#include "connect/worker/mirrors/source_tables.h"

#include <algorithm>
#include <utility>

namespace weir::connect {
namespace {

using adapters::ListedTable;
namespace mysql = adapters::mysql;

constexpr std::size_t ancestors_max = 4 * slot_tables_max, named_times_max = 20;
constexpr std::int64_t missing_table_grace_us = 5'000'000;

// The id is derived from the name, so another run gives a new table the same id unless the source has gained more
// tables.
std::uint32_t take_table_id(const std::string& target, std::set<std::uint32_t>& taken) {
    std::uint32_t id = crc32c(0, target) | 1;
    while (!taken.insert(id).second)
        id += 2;
    return id;
}

// Whether the mirror has the rows of this version of its table.
bool needs_no_copy(const mysql::Table& table, const SourceTable& state) {
    return table.version == concat(state.file) || table.extended_version == concat(state.file);
}

Result<std::vector<ListedTable>> list_schemas(mysql::Reader& reader,
                                              const std::vector<adapters::TablePattern>& patterns) {
    std::set<std::string> schemas;
    for (const adapters::TablePattern& pattern : patterns)
        schemas.insert(pattern.schema.empty() ? reader.default_schema() : pattern.schema);
    std::vector<ListedTable> tables;
    for (const std::string& schema : schemas)
        std::ranges::move(TRY(reader.list(schema)), std::back_inserter(tables));
    return tables;
}

// "a, b, c and 4 more"
std::string first_few(std::vector<std::string> names, std::size_t shown_max = 3) {
    const std::size_t more = names.size() - std::min(names.size(), shown_max);
    names.resize(names.size() - more);
    return join_with(names, ", ") + (more > 0 ? concat(" and ", more, " more") : "");
}

}  // namespace

std::string MysqlDatabase::label_of(std::string_view schema, std::string_view name) const {
    const std::string target = adapters::table_target(schema, name);
    return reader_.ignores_case() ? lower_ascii(target) : target;
}

std::string MysqlDatabase::label_of_target(const std::string& target) const {
    return reader_.ignores_case() ? lower_ascii(target) : target;
}

std::string MysqlDatabase::label_of(const FollowedTable& table) const {
    return label_of_target(table.state.logged_target.empty() ? table.state.current_target()
                                                             : table.state.logged_target);
}

void MysqlDatabase::set_tables(std::vector<FollowedTable*> tables) {
    tables_ = std::move(tables);
    by_label_.clear();
    for (FollowedTable* table : tables_)
        if (FollowedTable*& owner = by_label_[label_of(*table)]; owner == nullptr || table->state.logged_target.empty())
            owner = table;
}

FollowedTable* MysqlDatabase::table_with(const std::string& label) const {
    const auto found = by_label_.find(label);
    return found == by_label_.end() ? nullptr : found->second;
}

const std::vector<CascadeLink>& MysqlDatabase::links_to(const std::string& parent) const {
    static const std::vector<CascadeLink> none;
    const auto found = links_.find(parent);
    return found == links_.end() ? none : found->second;
}

std::set<std::string> MysqlDatabase::descendants_of(const std::string& parent) const {
    std::set<std::string> found;
    for (std::vector<std::string> open{parent}; !open.empty();) {
        const std::vector<CascadeLink>& links = links_to(open.back());
        open.pop_back();
        for (const CascadeLink& link : links)
            if (found.insert(link.child).second) open.push_back(link.child);
    }
    return found;
}

void MysqlDatabase::outdate(const std::string& label) {
    if (listed_.contains(label) || described_.contains(label) || by_label_.contains(label)) outdated_.insert(label);
    is_stale_ |=
        outdated_.contains(label) || links_.contains(label) || schemas_.contains(adapters::table_pattern(label).schema);
}

// A table that is renamed to the name of another mirrored table replaces that table. For its own mirror, it counts as
// dropped.
void MysqlDatabase::rename(const std::string& from, std::string to) {
    FollowedTable* const table = table_with(from);
    if (table == nullptr) return;
    const auto is_taken = [&](const std::string& target) { return label_of_target(target) == to; };
    for (const FollowedTable* other : tables_)
        if (other != table &&
            (is_taken(other->state.target) || std::ranges::any_of(other->state.later_targets, is_taken)))
            to = dropped_name;
    table->state.logged_target = to;
    table->must_save = true;
    if (to == dropped_name)
        for (MirroredColumn& column : table->state.columns)
            column.logged_name.clear();
    by_label_.erase(from);
    by_label_[to] = table;
    outdate(to);
}

std::set<std::string> MysqlDatabase::follow(const mysql::LoggedStatement& statement) {
    using Kind = mysql::LoggedStatement::Kind;
    is_stale_ |= statement.kind == Kind::listing || statement.kind == Kind::unknown;
    if (statement.kind == Kind::listing) return {};
    const auto labels_of = [this](const mysql::TableName& table) {
        if (!table.name.empty()) return std::set{label_of(table.schema, table.name)};
        std::set<std::string> labels;
        const std::string start = table.schema.empty() ? "" : label_of(table.schema, "");
        for (const auto& [label, one] : described_)
            if (label.starts_with(start)) labels.insert(label);
        for (const auto& [label, one] : by_label_)
            if (label.starts_with(start)) labels.insert(label);
        return labels;
    };
    std::set<std::string> changed = statement.kind == Kind::unknown ? labels_of({}) : std::set<std::string>();
    for (const mysql::TableName& table : statement.tables) {
        for (const std::string& label : labels_of(table)) {
            changed.insert(label);
            // Cascades through that table may have followed other rules than those that were described.
            if (statement.may_change_foreign_keys) changed.merge(descendants_of(label));
        }
    }
    for (const std::string& label : changed)
        outdate(label);
    if (!statement.renamed_columns.empty()) {
        if (FollowedTable* const table = table_with(label_of(statement.tables[0].schema, statement.tables[0].name))) {
            rename_mirrored_columns(table->state, statement.renamed_columns);
            table->must_save = true;
        }
    }
    for (const auto& [from, to] : statement.renames)
        for (const std::string& label : labels_of(from))
            rename(label, to.name.empty() ? dropped_name : label_of(to.schema, to.name));
    return changed;
}

// The server may be several migrations ahead, so only the known and the added columns are described. Each later
// migration is still to come in the binlog, and causes a copy unless it is of this kind too.
Result<bool> MysqlDatabase::extend(const std::string& label, const std::vector<std::string>& added) {
    const FollowedTable* const table = table_with(label);
    CHECK(table != nullptr);
    const auto old = described_.find(label);
    if (outdated_.contains(label) || !listed_.contains(label) || old->second.version != concat(table->state.file))
        return false;
    std::vector<std::string> names = old->second.generated;
    names.insert(names.end(), added.begin(), added.end());
    for (const adapters::DatabaseColumn& column : old->second.columns)
        names.push_back(column.name);
    Result<mysql::Table> now = reader_.describe(listed_.at(label), names);
    if (!now && now.error().code == Errc::io) return now.error();
    if (!now || !only_adds_columns(old->second, now.value(), added)) return false;
    now.value().extended_version = old->second.version;
    now.value().foreign_keys = old->second.foreign_keys;
    listed_.at(label).version = now.value().version;
    old->second = std::move(now.value());
    return true;
}

Status MysqlDatabase::describe_with_ancestors(std::vector<ListedTable> wanted,
                                              std::map<std::string, mysql::Table>& described) {
    while (!wanted.empty()) {
        const ListedTable listed = std::move(wanted.back());
        wanted.pop_back();
        const std::string label = label_of(listed.schema, listed.name);
        if (described.contains(label)) continue;
        if (described.size() == ancestors_max)
            return make_error(Errc::unsupported, "cascades reach its tables from over ", ancestors_max, " others");
        // A foreign key follows the renamed columns of its parent.
        const auto has_new_parent = [this](const mysql::ForeignKey& key) {
            return outdated_.contains(label_of(key.parent.schema, key.parent.name));
        };
        const auto known = described_.find(label);
        const bool is_known = known != described_.end() && !outdated_.contains(label) && !unreadable_.contains(label) &&
                              known->second.fault.empty() &&
                              std::ranges::none_of(known->second.foreign_keys, has_new_parent);
        const mysql::Table& table = described[label] = is_known ? known->second : TRY(reader_.describe(listed));
        for (const mysql::ForeignKey& key : table.foreign_keys) {
            ListedTable parent;
            parent.schema = key.parent.schema;
            parent.name = key.parent.name;
            parent.publication_fault = "it is only read for its foreign keys";
            wanted.insert(wanted.begin(), std::move(parent));  // described after the tables that the source reads
        }
    }
    return {};
}

Status MysqlDatabase::refresh(const SoughtTables& sought) {
    if (!is_stale_ || !is_settled() || !has_listed_settled_ || (described_lsn_ != 0 && !TRY(is_visible()))) return {};
    std::vector<adapters::TablePattern> patterns = sought.patterns;
    for (const auto& [label, table] : by_label_)
        if (label != dropped_name) patterns.push_back(adapters::table_pattern(label));
    for (const FollowedTable* table : tables_)
        patterns.push_back(adapters::table_pattern(table->state.target));
    std::vector<ListedTable> tables = TRY(list_schemas(reader_, patterns));
    std::vector<adapters::TablePattern> excepted;
    for (const std::string& target : job_.definition.said.excepted)
        excepted.push_back(adapters::table_pattern(target));
    std::erase_if(tables, [&](const ListedTable& table) {
        const auto matches = [&table](const adapters::TablePattern& pattern) { return table.matches(pattern); };
        return !by_label_.contains(label_of(table.schema, table.name)) &&
               (std::ranges::none_of(patterns, matches) || std::ranges::any_of(excepted, matches));
    });
    std::map<std::string, mysql::Table> described;
    TRY(describe_with_ancestors(tables, described));
    described_lsn_ = TRY(reader_.log_end());
    described_ = std::move(described);
    listed_.clear();
    for (ListedTable& table : tables) {
        const std::string label = label_of(table.schema, table.name);
        table.version = described_.at(label).version;
        listed_[label] = std::move(table);
    }
    schemas_.clear();
    for (const adapters::TablePattern& pattern : patterns)
        schemas_.insert(label_of_target(pattern.schema.empty() ? reader_.default_schema() : pattern.schema));
    links_.clear();
    for (const auto& [label, table] : described_)
        for (const mysql::ForeignKey& key : table.foreign_keys)
            links_[label_of(key.parent.schema, key.parent.name)].push_back({key, label});
    missed_cascades_.clear();
    for (const auto& [label, table] : described_)
        for (const std::string& child : table.hides_cascades.empty() ? std::set<std::string>() : descendants_of(label))
            missed_cascades_[child] = concat("it may miss cascades from ", label, ". ", table.hides_cascades);
    // The suffix disappears once the cause is fixed, and that change makes the mirror copy the table.
    for (const auto& [label, warning] : missed_cascades_)
        if (listed_.contains(label)) listed_[label].published += " without cascades";
    outdated_.clear();
    unreadable_.clear();
    is_stale_ = has_listed_settled_ = false;
    return {};
}

// DROP and CREATE cannot share a transaction, so a table that is being replaced is missing for a moment.
bool MysqlDatabase::may_come_back(const FollowedTable& table) {
    const SourceTable& state = table.state;
    const auto is_listed = [this](const std::string& target) { return listed_.contains(label_of_target(target)); };
    if ((state.state != MirrorState::running && state.state != MirrorState::copying) ||
        listed_.contains(label_of(table)) || is_listed(state.target) ||
        std::ranges::any_of(state.later_targets, is_listed)) {
        missing_since_us_.erase(table.index);
        return false;
    }
    const std::int64_t now_us = job_.clock.monotonic_us();
    return now_us - missing_since_us_.try_emplace(table.index, now_us).first->second < missing_table_grace_us;
}

Result<std::vector<ListedTable>> MysqlDatabase::list(const std::vector<adapters::TablePattern>& /*patterns*/,
                                                     const std::vector<std::uint32_t>& ids) {
    has_listed_settled_ = is_settled();
    std::vector<ListedTable> tables;
    std::set<std::string> hidden = outdated_;
    for (const FollowedTable* table : tables_) {
        const SourceTable& state = table->state;
        const std::string label = label_of(*table), name = label_of_target(state.current_target());
        const auto listed = listed_.find(label);
        const bool is_same = label == name && listed != listed_.end() && needs_no_copy(described_.at(label), state);
        const bool is_known = !outdated_.contains(label) && !outdated_.contains(name) && (is_settled() || is_same);
        if (is_known && !may_come_back(*table)) continue;
        const adapters::TablePattern pattern = adapters::table_pattern(state.current_target());
        ListedTable& ahead = tables.emplace_back();
        ahead.id = state.id;
        ahead.schema = pattern.schema;
        ahead.name = pattern.name;
        ahead.is_visible = pattern.schema == reader_.default_schema();
        ahead.is_whole = ahead.is_ahead = true;
        hidden.insert({label, name, label_of_target(state.target)});
    }
    std::set<std::uint32_t> taken(ids.begin(), ids.end());
    for (const auto& [label, listed] : listed_) {
        const FollowedTable* const table = table_with(label);
        if (hidden.contains(label) || (table == nullptr && !is_settled())) continue;
        tables.push_back(listed);
        tables.back().id =
            table != nullptr && table->state.id != 0 ? table->state.id : take_table_id(listed.target(), taken);
    }
    return tables;
}

Result<std::shared_ptr<const Database::Table>> MysqlDatabase::describe(const ListedTable& listed) {
    const std::string label = label_of(listed.schema, listed.name);
    auto table = std::make_shared<mysql::Table>(described_.at(label));
    table->id = listed.id;
    table->database = identity_;
    if (missed_cascades_.contains(label)) table->warning = missed_cascades_.at(label);
    if (const FollowedTable* const known = table_with(label)) {
        number_columns(known->state, *table);
        // Altering the mirror does not restart a copy, and the copy's next piece needs `label_numbers`.
        if (known->source && known->source->version == table->version)
            table->label_numbers = mysql_table(*known->source).label_numbers;
    }
    return std::shared_ptr<const Table>(std::move(table));
}

// The binlog has only committed transactions, but a commit that waits for a replica arrives before SELECT sees it.
Result<std::string> MysqlDatabase::writers_of(const Table& /*table*/) {
    if (TRY(is_visible())) return std::string();
    return reader_.is_mariadb() ? concat(commit_lsn) : gtids.text();
}

Result<bool> MysqlDatabase::have_ended(const std::string& writers) {
    if (writers.empty()) return true;
    if (reader_.is_mariadb()) return reader_.is_visible({}, leading_number<std::uint64_t>(writers));
    return reader_.is_visible(mysql::GtidSet::parse(writers).value(), 0);
}

Result<adapters::TablePiece> MysqlDatabase::read_piece(const Table& table, const adapters::PieceRequest& request) {
    Result<adapters::TablePiece> piece = reader_.read_piece(mysql_table(table), request);
    // If the read failed, the table may have been altered with sql_log_bin = 0.
    for (const FollowedTable* own : tables_)
        if (!piece && own->source.get() == &table) unreadable_.insert(label_of(*own));
    is_stale_ |= !piece;
    return piece;
}

Result<std::string> MysqlDatabase::read_row(const Table& table, const std::vector<std::size_t>& /*columns*/,
                                            const std::vector<std::string>& /*key*/, std::uint32_t /*transaction*/) {
    return Error{Errc::overloaded, "a change of " + table.name + " lacks a value"};  // only whole rows are taken
}

// The statement that has changed the table has already asked for a copy, unless it was not logged.
Result<SilentChanges> MysqlDatabase::notice_silent_changes(FollowedTable& table, const MirrorInspection& inspection) {
    const bool needs_copy = !needs_no_copy(mysql_table(*table.source), table.state);
    table.state.file = leading_number<std::uint32_t>(table.source->version);
    // Rows that were copied earlier may be of a table that was created again while no run was watching.
    if (needs_copy || !inspection.has_old_partitions || table.state.created_s == 0)
        table.state.created_s = mysql_table(*table.source).created_s;
    return SilentChanges{needs_copy};
}

// MariaDB adds a hidden column for a long UNIQUE key.
bool MysqlDatabase::has_columns(const Table& table, const Columns& logged) const {
    std::size_t next = 0;
    for (const adapters::DatabaseColumn& column : logged) {
        if (next < table.columns.size() && column.name == table.columns[next].name) {
            if (column.type_id != table.columns[next++].type_id) return false;
        } else if (!column.name.starts_with("DB_ROW_HASH_") && std::ranges::count(table.generated, column.name) == 0) {
            return false;
        }
    }
    return next == table.columns.size();
}

Cells MysqlDatabase::find_cells(const FollowedTable& table, const Columns& logged) const {
    Cells cells;
    if (!has_columns(*table.source, logged)) return cells;
    for (std::size_t c = 0; c < logged.size() && cells.size() < table.source->columns.size(); c++)
        if (logged[c].name == table.source->columns[cells.size()].name) cells.push_back(static_cast<int>(c));
    return cells;
}

Result<std::string> describe_mysql_source(const connection::Connection& connection, const std::string& definition) {
    const Definition source = decode_definition(definition);
    const sql::ChangeConnector& said = source.said;
    const auto reader = TRY(mysql::Reader::open(connection));
    const mysql::ServerSettings settings = TRY(reader->check_all());
    TRY(settings.check());
    const std::vector<adapters::TablePattern> patterns = patterns_of(said);
    const std::vector<ListedTable> listed = TRY(list_schemas(*reader, patterns));
    for (std::size_t p = 0; p < patterns.size(); p++)
        if (!patterns[p].has_all &&
            std::ranges::none_of(listed, [&](const auto& one) { return one.matches(patterns[p]); }))
            return make_error(Errc::not_found, "MySQL has no table ", source.has_into() ? said.target : said.tables[p],
                              patterns[p].schema.empty() && reader->default_schema().empty()
                                  ? ". Put its database in front, as in 'shop.orders'"
                                  : " that the user may read");
    const std::vector<const ListedTable*> matching = matching_tables(said, listed);
    if (matching.size() > slot_tables_max)
        return make_error(Errc::unsupported, "it matches ", matching.size(), " tables, and a source takes ",
                          slot_tables_max, ". Leave some out with EXCEPT");
    std::vector<FoundTable> tables;
    std::vector<std::string> children, without_case, local_times;
    std::set<std::uint32_t> ids;
    for (const ListedTable* one : matching) {
        mysql::Table table = TRY(reader->describe(*one));
        table.id = take_table_id(one->target(), ids);
        table.database = binlog_database;
        FoundTable& found = tables.emplace_back(found_table(said, *one, table, true, source.created_in));
        found.is_named = is_named_in(patterns, *one);
        found.first_numbers.clear();  // until the first inspection, only their names identify the columns
        if (!found.error.empty()) continue;
        if (!table.foreign_keys.empty()) children.push_back(one->name);
        for (const std::string& column : table.without_case)
            without_case.push_back(concat(one->name, '.', column));
        for (const adapters::DatabaseColumn& column : table.columns)
            if (column.type_id == static_cast<std::uint32_t>(mysql::ColumnType::datetime))
                local_times.push_back(concat(one->name, '.', column.name));
    }
    const auto first = std::ranges::find(tables, "", &FoundTable::error);
    const auto warn = [&](const std::string& text) {
        if (first != tables.end() && !text.empty())
            append_all(first->warning, first->warning.empty() ? "" : "; ", text);
    };
    warn(settings.warning);
    if (!children.empty())
        warn(concat("foreign keys cascade to ", first_few(children),
                    ", which the binlog may leave out. The source reads those rows again, or copies the table if a "
                    "cascade passes through one without a mirror"));
    if (!without_case.empty())
        warn(concat("MySQL ignores case when it compares ", first_few(without_case),
                    ", and queries here do not. Use lower() in joins and filters"));
    if (const std::string zone = TRY(reader->local_zone()); !zone.empty() && !local_times.empty())
        warn(concat("MySQL's time zone is ", zone,
                    ", and the mirrors read DATETIME columns as UTC: ", first_few(local_times, named_times_max),
                    ". Many applications already store UTC there. If a column has local times, convert it in a view "
                    "with the name of its zone, as in created::timestamp AT TIME ZONE 'America/Los_Angeles'"));
    return encode_found_tables(tables);
}

}  // namespace weir::connect
