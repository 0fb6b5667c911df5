#include "connect/detail/mirrors.h"

#include "base/ascii.h"
#include "base/text.h"
#include "binder/reads.h"
#include "binder/tokens.h"
#include "connect/detail/source_lists.h"
#include "connect/detail/source_readers.h"
#include "definitions/masked_names.h"
#include "planner/protection.h"
#include "query/view_rows.h"
#include "sql/column_paths.h"
#include "sql/settle_stream.h"
#include "sql/statement.h"

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <variant>

namespace weir::connect {
namespace {

constexpr std::size_t slot_name_bytes_max = 40;  // of the source's name: PostgreSQL allows 63 in all

// The names of the other sources' mirrors, by their ids.
std::map<std::uint64_t, std::string> mirrors_of_others(const apply::ObjectMap& objects, const Definition& source) {
    std::map<std::uint64_t, std::string> owners;
    for (const Definition& other : definitions_in(objects))
        for (const SourceTable& table : other.id == source.id ? std::vector<SourceTable>() : tables_of(objects, other))
            owners[table.relation_id] = other.said.name;
    return owners;
}

Result<bool> has_rows(const Parts& parts, const std::string& table) {
    const auto rows = TRY(query::ViewRows::open(parts.disk, parts.catalog.home().data_dir()));
    bool has_any = false;
    TRY(rows->page(TRY(rows->shape(table)), true, "", [&has_any](std::string_view, const std::vector<store::Value>*) {
        has_any = true;
        return false;
    }));
    return has_any;
}

Result<sql::CreateStream> mirror_statement(const Parts& parts, const sql::ChangeConnector& said,
                                           const FoundTable& table) {
    const std::string text =
        concat("CREATE TABLE IF NOT EXISTS ", sql::quoted_name(table.relation), ' ', table.columns);
    const Format format = parts.catalog.snapshot()->format;
    if (const Status named = sql::check_name(table.relation); !named && !said.tables.empty())
        return make_error(Errc::invalid_argument, named.error().detail,
                          ". Give it a source of its own: ", "CREATE SOURCE name FROM ",
                          sql::quoted_if_needed(said.connection), '(', sql::quote_string(table.target), ") INTO name");
    TRY(sql::check_name(table.relation));
    Result<sql::Statement> parsed = sql::parse(text);
    auto* const create = parsed ? std::get_if<sql::CreateStream>(&parsed.value()) : nullptr;
    if (create == nullptr)
        return make_error(Errc::invalid_argument, "table ", table.relation, " cannot get the columns of ", table.target,
                          parsed ? "" : ": " + parsed.error().detail, ". Create it first, with those that you need");
    create->sent.text = text;
    create->shard = said.shard;
    create->shard_of = said.shard_of;
    TRY(sql::settle_stream(*create, nullptr, format));
    return std::move(*create);
}

// Takes the existing relation for `table`, or returns the statement that creates its mirror.
// Errors: already_exists (it has rows), invalid_argument, conflict.
Result<std::optional<sql::CreateStream>> plan_mirror(const Parts& parts, const Definition& source, FoundTable& table,
                                                     const std::map<std::uint64_t, std::string>& owners,
                                                     bool may_have_rows) {
    const auto present = parts.catalog.snapshot();
    const auto* const found = present->streams.find(table.relation);
    if (found == nullptr && present->views.find(table.relation) == nullptr)
        return std::optional(TRY(mirror_statement(parts, source.said, table)));
    if (found != nullptr && found->value->is_derived) return apply::takes_no_events(*found->value);
    if (found == nullptr || (!found->value->is_table() && !source.has_into()))
        return make_error(Errc::conflict, "the name ", table.relation, " belongs to a stream or a view. Use a PREFIX");
    const auto owner = owners.find(found->value->id.packed());
    if (found->value->is_table() && owner != owners.end())
        return make_error(Errc::conflict, "table ", found->name, " is already the mirror of source ", owner->second);
    const Status may_lose = apply::check_may_lose(*present, found->name, "a mirror would replace its rows");
    if (!may_lose && found->value->is_table() && TRY(has_rows(parts, found->name))) return may_lose.error();
    if (!may_have_rows && TRY(has_rows(parts, found->name)))
        return make_error(Errc::already_exists, "table ", found->name, " has rows, which a mirror would replace");
    table.relation = found->name;
    table.relation_id = found->value->id.packed();
    return std::optional<sql::CreateStream>();
}

Status create_mirror(const Parts& parts, sql::CreateStream create, FoundTable& table, bool may_be_passed_on) {
    create.if_not_exists = may_be_passed_on;  // if another shard has just taken the name, the statement goes there
    const catalog::Changed created = TRY(parts.catalog.create(create));
    table.relation_id = created.id.packed();
    table.is_created = created.did;
    return {};
}

// Whether a source fills `mirror` from something else than `table` of `source`.
bool mirrors_another_table(const apply::ObjectMap& objects, ObjectId mirror, const Definition& source,
                           const FoundTable& table) {
    for (const Definition& owner : definitions_in(objects)) {
        for (const SourceTable& filled : tables_of(objects, owner)) {
            if (filled.relation_id != mirror.packed()) continue;
            // The target of INTO may lack its schema.
            const std::string& target = filled.current_target();
            return owner.said.connection != source.said.connection ||
                   (table.target != target && !table.target.ends_with('.' + target));
        }
    }
    return false;
}

// A masked table that mirrors no other table may be meant for this one, under a name that lacks the PREFIX or that the
// database's table has had. `planned`: the tables that the same statement has found.
Status check_no_masked_table(const catalog::CatalogSnapshot& present, const Definition& source,
                             const sql::CreateStream& mirror, const FoundTable& table,
                             const std::vector<FoundTable>& planned = {}) {
    const auto is_in_mirror = [&mirror](const record::Column& column) {
        return mirror.schema.column(column.name) >= 0 ||
               (column.path.size() == 1 && mirror.schema.column(column.path[0].name) >= 0);
    };
    for (const auto& other : present.streams) {
        const record::Schema& schema = other.value->schema;
        if (schema.masks.empty() || !other.value->is_table() || !std::ranges::all_of(schema.columns, is_in_mirror))
            continue;
        const auto is_masked = [&schema](const record::Column& column) { return sql::is_masked(schema.masks, column); };
        const ObjectId id = other.value->id;
        if (std::ranges::none_of(schema.columns, is_masked) ||
            std::ranges::count(planned, id.packed(), &FoundTable::relation_id) > 0 ||
            mirrors_another_table(*present.objects, id, source, table))
            continue;
        return make_error(Errc::conflict, "the masked table ", other.name, " has columns of ", table.target,
                          ", but its mirror would be ", table.relation,
                          ", without a MASK. To fill only that table, use a source of its own with INTO ",
                          sql::quoted_if_needed(other.name),
                          ". Or create the mirror yourself, with a MASK if it needs one: CREATE TABLE ",
                          sql::quoted_if_needed(table.relation), ' ', table.columns, " FOLLOW MIGRATIONS ON");
    }
    return {};
}

Error new_beside_mask(const Definition& source, const FoundTable& table, const std::string& masked) {
    return make_error(Errc::conflict, "it may have the masked values of ", masked,
                      ". Create its mirror yourself, with a MASK if it needs one, and then RESUME SOURCE ",
                      sql::quoted_if_needed(source.said.name), ": CREATE TABLE ", sql::quoted_if_needed(table.relation),
                      ' ', table.columns, " FOLLOW MIGRATIONS ON");
}

// Whether `table` has the first columns of `original`, among them one that is masked, as a backup of it would.
bool looks_like_copy(const FoundTable& table, const record::Schema& schema, const FoundTable& original,
                     const record::Schema& masked) {
    const auto is_shared_and_masked = [&](const record::Column& column) {
        return sql::is_masked(masked.masks, column) && schema.column(column.name) >= 0;
    };
    return original.columns.starts_with(table.columns.substr(0, table.columns.rfind("PRIMARY KEY ("))) &&
           std::ranges::any_of(masked.columns, is_shared_and_masked);
}

// It checks all tables before it creates the first mirror. One that is not named is skipped if it cannot have any.
Status open_first_mirrors(const Parts& parts, const Definition& source, std::vector<FoundTable>& tables) {
    const auto owners = mirrors_of_others(*parts.catalog.snapshot()->objects, source);
    const auto skip = [](FoundTable& table, const Error& why) -> Status {
        if (table.is_named || (why.code != Errc::invalid_argument && why.code != Errc::conflict)) return why;
        table.error = why.detail;
        return {};
    };
    std::map<std::string, std::string> targets;  // by the mirror's name in lower case
    std::vector<std::pair<FoundTable*, sql::CreateStream>> missing;
    std::string masked;  // a masked mirror of an earlier source, which may have skipped the tables that have none
    std::vector<std::pair<const FoundTable*, record::StreamPtr>> masked_mirrors;
    for (FoundTable& table : tables) {
        if (!table.error.empty()) continue;
        if (const auto [other, is_new] = targets.emplace(lower_ascii(table.relation), table.target); !is_new)
            return make_error(Errc::conflict, other->second, " and ", table.target, " would both have the mirror ",
                              table.relation, ". Leave one out with EXCEPT, and give it a source with a PREFIX");
        auto plan = plan_mirror(parts, source, table, owners, source.has_into() || source.said.overwrites);
        if (!plan && plan.error().code == Errc::already_exists)
            return make_error(Errc::conflict, plan.error().detail, ". Add OVERWRITE, a PREFIX or EXCEPT");
        if (!plan) TRY(skip(table, plan.error()));
        if (plan && plan.value()) missing.emplace_back(&table, std::move(*plan.value()));
        const record::StreamPtr taken = plan ? parts.catalog.snapshot()->stream(table.relation) : nullptr;
        if (taken == nullptr || !taken->is_table() || taken->schema.masks.empty() || source.has_into()) continue;
        if (masked.empty() && TRY(has_rows(parts, taken->name))) masked = taken->name;
        masked_mirrors.emplace_back(&table, taken);
    }
    for (const auto& [table, create] : missing) {
        std::string original = masked;
        for (const auto& [found, mirror] : masked_mirrors)
            if (looks_like_copy(*table, create.schema, *found, mirror->schema)) original = mirror->name;
        if (!original.empty() && !table->is_named) table->error = new_beside_mask(source, *table, original).detail;
    }
    for (const auto& [table, create] : missing)
        if (const Status clear = check_no_masked_table(*parts.catalog.snapshot(), source, create, *table, tables);
            !clear)
            TRY(skip(*table, clear.error()));
    for (auto& [table, create] : missing) {
        if (!table->error.empty()) continue;
        const Status created = create_mirror(parts, std::move(create), *table, source.has_into());
        if (!created)
            TRY(skip(*table, created.error().code == Errc::already_exists
                                 ? Error{Errc::conflict, created.error().detail}
                                 : created.error()));
    }
    return {};
}

// A new table may be a copy of a masked one, such as a backup or the next table of an online migration.
Status check_no_masked_mirror(const catalog::CatalogSnapshot& present, const Definition& source,
                              const FoundTable& table) {
    for (const SourceTable& other : tables_of(*present.objects, source)) {
        const record::StreamPtr mirror = present.stream(other.relation);
        // A dropped mirror has left its name reserved.
        const std::string former = apply::former_masks_in(*present.objects, other.relation);
        const bool is_masked =
            mirror != nullptr ? !mirror->schema.masks.empty() : !former.empty() && former != apply::former_customers;
        if (!is_masked || other.target.empty() || other.target == table.target) continue;
        return new_beside_mask(source, table, other.relation);
    }
    return {};
}

Error cannot_read(const Definition& source, Errc code, const std::string& target, const std::string& why) {
    return make_error(code, "source ", source.said.name, " cannot read ", target, ": ", why);
}

Result<std::vector<FoundTable>> describe_tables(const AskWorker& ask, const Definition& source, bool mirrors) {
    const sql::ChangeConnector& said = source.said;
    const Result<std::string> described =
        ask(said.connection, message::DescribeTables{encode_definition(source), mirrors});
    if (described) return decode_found_tables(described.value());
    return cannot_read(source, described.error().code == Errc::unsupported ? Errc::invalid_argument : Errc::conflict,
                       source.has_into() ? said.target : join_with(said.tables, ", "), described.error().detail);
}

// Returns warnings.
Result<std::vector<std::string>> open_tables(const Parts& parts, const Definition& source,
                                             std::vector<FoundTable>& tables) {
    for (const FoundTable& table : tables)
        if (table.is_named && !table.error.empty())
            return cannot_read(source, Errc::invalid_argument, table.target, table.error);
    TRY(open_first_mirrors(parts, source, tables));
    std::vector<std::string> warnings;
    for (FoundTable& table : tables) {
        if (!table.error.empty()) warnings.push_back(concat(table.target, " is skipped: ", table.error));
        if (table.error.empty() && !table.warning.empty()) warnings.push_back(table.warning);
        if (!table.is_created) table.first_numbers.clear();
    }
    return warnings;
}

bool can_share_slot(const Definition& a, const Definition& b) {
    return a.shares_slot && b.shares_slot && a.said.connection == b.said.connection &&
           a.said.publication == b.said.publication;
}

// Returns the slot that a new source would share, or "", and adds the number of its tables to `tables`.
std::string slot_to_share(const apply::ObjectMap& objects, const Definition& source, std::size_t& tables) {
    std::string slot;
    for (const Definition& other : definitions_in(objects)) {
        if (!can_share_slot(source, other) || (!slot.empty() && other.slot != slot)) continue;
        slot = other.slot;
        tables += tables_of(objects, other).size();
    }
    return slot;
}

void name_slot(const Parts& parts, Definition& source) {
    const auto present = parts.catalog.snapshot();
    std::size_t tables = source.tables.size();
    source.shares_slot = true;
    source.slot = slot_to_share(*present->objects, source, tables);
    if (!source.slot.empty() && tables <= slot_tables_max) return;
    std::string name = lower_ascii(source.said.name.substr(0, slot_name_bytes_max));
    std::ranges::replace_if(name, std::not_fn(is_letter_or_digit), '_');
    source.slot = concat("weir_", name, '_', source.id);
}

}  // namespace

Result<std::vector<std::string>> prepare_table_source(const Parts& parts, const AskWorker& ask, Definition& source) {
    using From = sql::ChangeConnector::From;
    const sql::ChangeConnector& said = source.said;
    const auto present = parts.catalog.snapshot();
    const auto* const stream = present->streams.find(said.relation);
    const bool mirrors = stream == nullptr || stream->value->is_table();
    if (source.mirrors_mysql && !mirrors)
        return make_error(Errc::invalid_argument, "a MySQL source only keeps mirrors, and ", stream->name,
                          " is a stream. Name a table, or send the changes with Debezium");
    if (source.mirrors_mysql && (said.from == From::time || said.from == From::now))
        return Error{Errc::invalid_argument, "a MySQL source starts FROM BEGINNING, which copies all rows"};
    if (said.from == From::time || (said.from == From::now && mirrors))
        return Error{Errc::invalid_argument,
                     "a PostgreSQL source starts FROM BEGINNING, which copies all rows; into a stream also FROM NOW"};
    std::vector<std::string> warnings;
    if (!source.epoch.empty() && !source.has_into()) return warnings;  // its run finds the tables
    Definition probe = source;
    for (const SourceTable& table : tables_of(*present->objects, source))
        if (!table.later_targets.empty() && stream != nullptr && stream->value->id.packed() == table.relation_id)
            probe.said.target = table.current_target();
    std::vector<FoundTable> tables = TRY(describe_tables(ask, probe, mirrors));
    warnings = TRY(open_tables(parts, source, tables));
    for (FoundTable& table : tables)
        if (!source.tables.empty() && source.tables[0].relation_id == table.relation_id) table = source.tables[0];
    if (tables.empty()) warnings.push_back("no table matches " + join_with(said.tables, ", ") + " yet");
    source.tables = std::move(tables);
    if (source.slot.empty() && !source.mirrors_mysql) name_slot(parts, source);
    return warnings;
}

Result<std::vector<std::string>> prepare_added_tables(const Parts& parts, const AskWorker& ask, const Definition& probe,
                                                      Definition& source) {
    const std::vector<SourceTable> known = tables_of(*parts.catalog.snapshot()->objects, source);
    const auto is_in = [](const auto& tables) {
        return [&tables](const FoundTable& table) {
            return std::ranges::any_of(tables, [&table](const auto& one) { return one.target == table.target; });
        };
    };
    std::erase_if(source.added_tables, is_in(known));
    std::vector<FoundTable> tables = TRY(describe_tables(ask, probe, true));
    std::erase_if(tables, is_in(known));
    std::erase_if(tables, [&known](const FoundTable& table) {
        return std::ranges::count(known, table.target, &SourceTable::current_target) > 0;
    });
    std::erase_if(tables, is_in(source.added_tables));
    for (const FoundTable& table : tables)
        for (const SourceTable& other : known)
            if (table.is_named && other.relation_id != 0 && same_text(other.relation, table.relation))
                return make_error(Errc::conflict, other.target, " has the mirror ", other.relation, " already. Give ",
                                  table.target, " a source with another PREFIX");
    std::erase_if(tables, [&known](const FoundTable& table) {  // the run skips it, and says why
        return std::ranges::any_of(known,
                                   [&table](const auto& one) { return same_text(one.relation, table.relation); });
    });
    std::vector<std::string> warnings = TRY(open_tables(parts, probe, tables));
    for (FoundTable& table : tables)
        if (table.error.empty()) source.added_tables.push_back(std::move(table));
    return warnings;
}

std::string slot_of_earlier_source(const apply::ObjectMap& objects, const Definition& source) {
    const auto rank = [&objects](const Definition& one) {
        return std::pair(objects.find({definition_kind, one.said.name})->second->created_at_ms, one.id);
    };
    std::vector<Definition> others = definitions_in(objects);
    std::erase_if(others, [&source](const Definition& other) { return !can_share_slot(source, other); });
    if (std::ranges::count(others, source.slot, &Definition::slot) != 1) return {};
    const std::string slot = std::ranges::min(others, {}, rank).slot;
    std::size_t tables = source.tables.size();
    for (const Definition& other : others)
        tables += other.slot == slot ? tables_of(objects, other).size() : 0;
    return slot == source.slot || tables > slot_tables_max ? "" : slot;
}

Status release_slot(const Parts& parts, const AskWorker& ask, const Definition& source) {
    const std::string& slot = source.slot;
    if (std::ranges::count(definitions_in(*parts.catalog.snapshot()->objects), slot, &Definition::slot) > 0) return {};
    const Result<std::string> dropped =
        ask(source.said.connection, message::DropSlot{slot, current_log(parts.catalog.home().logs())});
    if (dropped && dropped.value().empty()) return {};
    if (dropped)
        return make_error(Errc::conflict, "source ", source.said.name,
                          " and its replication slot were dropped, but its publication was not: ", dropped.value(),
                          ". Run there: DROP PUBLICATION ", slot);
    return make_error(Errc::conflict, "source ", source.said.name,
                      " was dropped, but its replication slot was not: ", dropped.error().detail,
                      ". PostgreSQL keeps its WAL until you run there: ", "SELECT pg_drop_replication_slot('", slot,
                      "')", source.said.publication.empty() ? "; DROP PUBLICATION " + slot : "");
}

Result<ObjectId> open_later_mirror(const Parts& parts, const Definition& source, const FoundTable& table) {
    FoundTable opened = table;
    const auto owners = mirrors_of_others(*parts.catalog.snapshot()->objects, source);
    if (auto create = TRY(plan_mirror(parts, source, opened, owners, false))) {
        TRY(check_no_masked_mirror(*parts.catalog.snapshot(), source, table));
        TRY(check_no_masked_table(*parts.catalog.snapshot(), source, *create, table));
        create->shard = -1;  // it is created where the source runs
        create->shard_of.clear();
        TRY(create_mirror(parts, std::move(*create), opened, false));
    }
    return ObjectId::from_packed(opened.relation_id);
}

Status alter_mirror(const Parts& parts, const std::string& statement, sql::AlterStream::Migration migration) {
    sql::Statement parsed = TRY(sql::parse(statement));
    auto* const alter = std::get_if<sql::AlterStream>(&parsed);
    if (alter == nullptr) return Error{Errc::invalid_argument, "a source can only alter a table"};
    if (parts.catalog.home().disk_full())
        return Error{Errc::disk_full, "the disk is full, so a mirror cannot be altered"};
    alter->sent.text = statement;
    TRY(sql::settle_stream(*alter, parts.catalog.snapshot()->format));
    // An ordinary ALTER comes first, because all kinds of flows keep their state through a wider type.
    if (migration.key.empty() && !migration.is_dry_run) {
        const Result<catalog::Changed> altered = parts.catalog.alter(*alter);
        if (altered || altered.error().code != Errc::conflict) return altered ? Status() : altered.error();
    }
    alter->migration = std::move(migration);
    const Result<catalog::Changed> migrated = parts.catalog.alter(*alter);
    return migrated ? Status() : migrated.error();
}

std::vector<std::string> columns_read_by_flows(const catalog::CatalogSnapshot& present, const std::string& mirror) {
    std::vector<std::string> names;
    const record::StreamPtr table = present.stream(mirror);
    if (table == nullptr) return names;
    if (apply::guard_of(present, table) != nullptr)
        for (const record::Column& column : table->schema.columns)
            names.push_back(column.name);
    for (const RelationReader& flow : flows_reading(present, *table))
        for (const sql::ColumnRead& read : flow.columns)
            if (std::ranges::count(names, read.column) == 0) names.push_back(read.column);
    return names;
}

void mark_created_mirrors(const Parts& parts, const Definition& source, const sql::ChangeConnector* altered) {
    const auto present = parts.catalog.snapshot();
    for (const SourceTable& table : tables_of(*present->objects, source)) {
        if (altered != nullptr && covers_table(altered->tables, table.target) &&
            !covers_table(altered->excepted, table.target))
            continue;
        const record::StreamPtr mirror = present->stream(table.relation);
        if (!table.is_created || mirror == nullptr || mirror->id.packed() != table.relation_id ||
            !follows_migrations(*mirror, true))
            continue;
        // A full disk must not keep DROP from releasing the slot.
        (void)alter_mirror(parts, concat("ALTER TABLE ", sql::quoted_name(mirror->name), " SET FOLLOW MIGRATIONS ON"),
                           {});
    }
}

bool fills_relation(const apply::ObjectMap& objects, const Definition& source, ObjectId relation) {
    return std::ranges::count(tables_of(objects, source), relation.packed(), &SourceTable::relation_id) > 0 ||
           std::ranges::count(topics_of(objects, source), relation.packed(), &MirroredTopic::stream_id) > 0;
}

}  // namespace weir::connect
