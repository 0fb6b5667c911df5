#include "adapters/clickhouse/table.h"

#include "adapters/clickhouse/retries.h"
#include "adapters/column_names.h"
#include "adapters/known_columns.h"
#include "base/ascii.h"
#include "base/encodings.h"
#include "base/format_rules.h"
#include "base/number_text.h"
#include "base/text.h"

#include <algorithm>
#include <array>
#include <span>
#include <string_view>
#include <utility>

namespace weir::adapters {
namespace {

using FieldSource = ClickHouseField::Source;

struct AddedColumn {
    FieldSource source;
    const char *name, *type;
};
constexpr std::array<AddedColumn, 3> columns_of_events{{{FieldSource::time, "_time", "DateTime64(3, 'UTC')"},
                                                        {FieldSource::partition, "_partition", "Int32"},
                                                        {FieldSource::offset, "_offset", "Int64"}}};
constexpr std::array<AddedColumn, 3> columns_of_keyed{{{FieldSource::key, "_key", "String"},
                                                       {FieldSource::version, "_version", "UInt256"},
                                                       {FieldSource::deleted, "_deleted", "UInt8"}}};
constexpr auto names_of_merge_tree = std::to_array<std::string_view>({"_row_exists", "_block_number", "_block_offset"});
constexpr const char* dedup_setting = "non_replicated_deduplication_window = 1000";

// A row of system.columns.
struct PresentColumn {
    std::string name, type, default_kind, default_expression;
    bool is_in_key = false;
};

class TableOpener {
  public:
    TableOpener(const Sink& sink, ClickHouseClient& client)
        : sink_(sink),
          client_(client),
          columns_(sink.relation.columns),
          is_keyed_(sink.relation.kind == Relation::Kind::keyed),
          added_(is_keyed_ ? columns_of_keyed : columns_of_events),
          mark_("Written by the Weirhouse sink " + sink.id),
          choices_(name_choices(sink.relation)) {
        const std::size_t dot = sink.target.find('.');
        database_ = dot == std::string::npos ? client.database() : sink.target.substr(0, dot);
        bare_name_ = sink.target.substr(dot + 1);
        table_.name = concat(clickhouse_name(database_), '.', clickhouse_name(bare_name_));
        place_ = concat(" WHERE database = ", clickhouse_text(database_), " AND table = ", clickhouse_text(bare_name_));
        table_.definition_query = concat(
            "SELECT name, type, toString(default_kind), default_expression, toString(is_in_sorting_key OR "
            "is_in_partition_key), ifNull((SELECT toString(any(uuid)) FROM system.tables",
            place_, "), '') FROM system.columns", place_, " ORDER BY position");
        for (NameChoice& choice : choices_)
            choice = {unreserved(choice.first), unreserved(choice.wanted)};
    }

    Result<ClickHouseTable> open() {
        TRY(check_version());
        TRY(read_columns());
        std::vector<std::string> added_names;
        for (const AddedColumn& column : added_)
            added_names.emplace_back(column.name);
        KnownColumns known(sink_, choices_, added_names);
        if (present_.empty()) known.forget();
        if (present_.empty()) TRY(create());
        const std::vector<std::string> facts =
            TRY(client_.texts("SELECT toString(uuid), engine, engine_full, comment FROM system.tables" + place_));
        if (facts.size() != 4)
            return make_error(Errc::io, "the table ", table_.name, " was dropped; it is created again");
        table_.uuid = facts[0];
        table_.is_own = facts[3].starts_with(mark_);
        table_.keeps_rows =
            facts[1] == "MergeTree" || facts[1] == "ReplicatedMergeTree" || facts[1] == "SharedMergeTree";
        table_.has_ttl = facts[2].find(" TTL ") != std::string::npos;
        Result<std::vector<FoundColumn>> found = known.find_by_name(table_columns());
        if (!found) return of_table(found.error());
        found_ = std::move(found).value();
        TRY(follow_renames(table_.is_own ? facts[3].substr(mark_.size()) : ""));
        for (std::size_t c = 0; c < columns_.size(); c++)
            if (!found_[c].is_removed) TRY(follow_column(c));
        TRY(find_fields());
        TRY(check_pairs());
        if (is_keyed_) TRY(check_replacing(facts[1], facts[2]));
        if (!is_keyed_) TRY(check_clickhouse_retries(client_, database_, bare_name_, table_));
        if (!is_keyed_) TRY(check_deduplication(facts[1], facts[2]));
        TRY(ask_for_ranges_and_blanks());
        TRY(ask_for_defaults());
        known.remember(table_columns(), names_.names);
        return std::move(table_);
    }

  private:
    std::string unreserved(const std::string& name) const {
        const auto is_it = [&name](std::string_view other) { return same_text(name, other); };
        if (std::ranges::none_of(added_, is_it, &AddedColumn::name) && std::ranges::none_of(names_of_merge_tree, is_it))
            return name;
        std::string own = "_own" + name;
        while (std::ranges::count(columns_, own, &Column::name) > 0)
            own.insert(0, "_own");
        return own;
    }

    Error of_table(const Error& why) const { return make_error(why.code, "the table ", table_.name, ' ', why.detail); }

    Error unusable(const std::string& why) const {
        return make_error(Errc::unsupported, "the table ", table_.name, ' ', why, "; change it, then use RESUME SINK");
    }

    // Version 22.2 has brought insert_deduplication_token, and 23.2 the deleted rows of a ReplacingMergeTree.
    Status check_version() {
        const std::string version = join_with(TRY(client_.texts("SELECT version()")), "");
        const std::pair oldest(is_keyed_ ? 23 : 22, 2);
        if (std::pair(leading_number<int>(version), leading_number<int>(version.substr(version.find('.') + 1))) >=
            oldest)
            return {};
        return make_error(Errc::unsupported, "ClickHouse has version ", version, ", and this sink needs ", oldest.first,
                          '.', oldest.second, " or later. Upgrade it, then use RESUME SINK");
    }

    Status read_columns() {
        const std::vector<std::string>& cells = table_.definition = TRY(client_.texts(table_.definition_query));
        present_.clear();
        for (std::size_t at = 0; at + 5 < cells.size(); at += 6)
            present_.push_back({cells[at], cells[at + 1], cells[at + 2], cells[at + 3], cells[at + 4] == "1"});
        return {};
    }

    TableColumns table_columns() const {
        TableColumns table{table_.uuid, {}};
        for (const PresentColumn& column : present_)
            table.columns.push_back({column.name, column.type});
        return table;
    }

    const PresentColumn* find(const std::string& name) const {
        auto at = std::ranges::find(present_, name, &PresentColumn::name);
        if (at == present_.end())
            at =
                std::ranges::find_if(present_, [&name](const PresentColumn& one) { return same_text(one.name, name); });
        return at == present_.end() ? nullptr : &*at;
    }

    // A Nested is one Array for each of its columns, named NESTED.COLUMN. The relation may also fill one by that name.
    std::vector<std::string> nested_columns(std::size_t c) const {
        const std::string prefix = names_.names[c] + '.';
        std::vector<std::string> names;
        for (const PresentColumn& column : present_)
            if (same_text(column.name.substr(0, prefix.size()), prefix) && column.type.starts_with("Array(") &&
                std::ranges::count(names_.names, column.name) == 0)
                names.push_back(column.name);
        return names;
    }

    // The table has no partitions, so that each INSERT is atomic.
    Status create() {
        std::vector<std::string> definitions;
        definitions.reserve(columns_.size() + added_.size());
        for (std::size_t c = 0; c < columns_.size(); c++)
            definitions.push_back(concat(clickhouse_name(choices_[c].first), ' ', clickhouse_type_of(columns_[c])));
        for (const AddedColumn& column : added_)
            definitions.push_back(concat(column.name, ' ', column.type));
        const std::string engine =
            is_keyed_ ? "ReplacingMergeTree(_version, _deleted) ORDER BY _key"
                      : concat("MergeTree ORDER BY (_time, _partition, _offset) SETTINGS ", dedup_setting);
        TRY(client_.texts(concat("CREATE TABLE IF NOT EXISTS ", table_.name, " (", join_with(definitions, ", "),
                                 ") ENGINE = ", engine, " COMMENT ", clickhouse_text(mark_))));
        return read_columns();
    }

    Status alter(const std::string& changes) {
        TRY(client_.run_long(concat("ALTER TABLE ", table_.name, ' ', changes)));
        return read_columns();
    }

    FollowedNames names_for(const std::string& note, bool may_rename) const {
        return follow_names(sink_, choices_, table_columns().names(), note, may_rename, found_);
    }

    Status follow_renames(const std::string& note) {
        names_ = names_for(note, table_.is_own);
        // A column that takes the name of a dropped one replaces it. The relation has all rows, so nothing is lost.
        for (std::size_t c = 0; table_.is_own && is_keyed_ && c < choices_.size(); c++) {
            const std::string& wanted = choices_[c].wanted;
            if (std::ranges::count(names_.names, wanted) > 0 ||
                std::ranges::count(present_, wanted, &PresentColumn::name) == 0)
                continue;
            TRY(alter("DROP COLUMN IF EXISTS " + clickhouse_name(wanted)));
            names_ = names_for(note, true);
        }
        // One ALTER cannot give a column the name that another one gives up.
        if (std::ranges::any_of(names_.renames, [this](const auto& one) { return find(one.second) != nullptr; }))
            names_ = names_for(note, false);
        if (std::string warning = old_names_warning(choices_, names_.names); !warning.empty())
            table_.warnings.push_back(std::move(warning));
        if (!table_.is_own || names_.note == note) return {};
        std::string changes;
        for (const auto& [from, to] : names_.renames)
            append_all(changes, "RENAME COLUMN IF EXISTS ", clickhouse_name(from), " TO ", clickhouse_name(to), ", ");
        return alter(concat(changes, "MODIFY COMMENT ", clickhouse_text(mark_ + names_.note)));
    }

    Status follow_column(std::size_t c) {
        const Column& column = columns_[c];
        const std::string name = clickhouse_name(names_.names[c]), type = clickhouse_type_of(column);
        const bool is_added = table_.is_own && is_keyed_ && std::ranges::count(names_.added, c) > 0;
        const PresentColumn* const present = find(names_.names[c]);
        if (present == nullptr && !nested_columns(c).empty()) return {};
        if (present == nullptr)
            return column.is_new || is_added ? alter(concat("ADD COLUMN IF NOT EXISTS ", name, ' ', type)) : Status();
        const bool is_retyped = table_.is_own && is_keyed_ && (is_added || !column.new_type.empty());
        if (present->type == type || (!column.is_widened && !is_retyped)) return {};
        if (!table_.is_own)
            return unusable(
                concat("was not created by this sink, and its column ", name, " may not hold a new or wider type"));
        // A String that cannot be converted becomes NULL, until the next pass. Other conversions can fail, and a failed
        // mutation blocks the table.
        if (is_retyped) TRY(alter(concat("MODIFY COLUMN ", name, " Nullable(String)")));
        return alter(concat("MODIFY COLUMN ", name, ' ', type));
    }

    bool add_field(const std::string& name, FieldSource source, std::size_t column = 0) {
        const PresentColumn* const found = find(name);
        if (found == nullptr || found->default_kind == "MATERIALIZED" || found->default_kind == "ALIAS") return false;
        if (found->default_kind == "EPHEMERAL") return false;  // it could not be read back
        ClickHouseType type = ClickHouseType::named(found->type);
        // A TEXT has a tuple or a shape as ClickHouse writes it, such as (1, 2).
        if (type.is_collection() && !found->type.starts_with("Array(") && !found->type.starts_with("Map(") &&
            columns_.at(column).type != Type::json)
            (type = {}).declared_name = found->type;
        table_.fields.push_back(
            {found->name, std::move(type), source, column, !found->default_kind.empty(), found->is_in_key});
        return true;
    }

    Status find_fields() {
        std::vector<std::string> left_out;
        std::vector<std::size_t> lacked;
        for (std::size_t c = 0; c < columns_.size(); c++) {
            if (!found_[c].is_removed && add_field(names_.names[c], FieldSource::column, c)) continue;
            for (const std::string& name : nested_columns(c))
                if (add_field(name, FieldSource::column, c))
                    table_.fields.back().type.member = name.substr(names_.names[c].size() + 1);
            if (table_.field_of(FieldSource::column, c) != nullptr) continue;
            left_out.push_back(names_.names[c]);
            if (find(names_.names[c]) == nullptr) lacked.push_back(c);  // otherwise the table computes it
        }
        if (table_.fields.empty()) return unusable("has no column of the same name as one of the sink's");
        for (const AddedColumn& column : added_)
            add_field(column.name, column.source);
        std::vector<std::string> unfilled;
        for (const PresentColumn& column : present_)
            if (column.default_kind.empty() &&
                std::ranges::count(table_.fields, column.name, &ClickHouseField::name) == 0)
                unfilled.push_back(column.name);
        if (const Status met = check_columns_meet(sink_, lacked, unfilled); !met) return of_table(met.error());
        if (!left_out.empty())
            table_.warnings.push_back(concat("the table ", table_.name, " has no column for ",
                                             join_with(left_out, ", "),
                                             ", so these values are left out. Add the columns and use RESUME SINK"));
        for (const ClickHouseField& field : table_.fields)
            if (field.type.hides_bad_values())
                table_.warnings.push_back(concat("ClickHouse converts the values of ", field.name,
                                                 ", and may store NULL if one does not fit. To have such rows "
                                                 "refused, remove Nullable from its type"));
        return {};
    }

    Status check_pairs() {
        for (const ClickHouseField& field : table_.fields) {
            if (field.source != FieldSource::column) continue;
            Result<std::string> doubt = check_pair(sink_, columns_[field.column], field.name, field.type.meaning());
            if (!doubt) return of_table(doubt.error());
            if (!doubt.value().empty()) table_.warnings.push_back(std::move(doubt).value());
        }
        return {};
    }

    // Versions of one row meet only if they agree in all that sorts and partitions the table.
    Status check_replacing(const std::string& engine, const std::string& definition) const {
        const ClickHouseField* const version = table_.field_of(FieldSource::version);
        if (!engine.ends_with("ReplacingMergeTree") || definition.find("_version, _deleted)") == std::string::npos ||
            version == nullptr || version->type.sent_name != "UInt256" ||
            table_.field_of(FieldSource::deleted) == nullptr)
            return unusable(
                "needs the columns _version UInt256 and _deleted UInt8, and the engine "
                "ReplacingMergeTree(_version, _deleted)");
        std::vector<std::string> allowed;
        const auto sorts_by = [&](FieldSource source, std::size_t column) {
            const ClickHouseField* const field = table_.field_of(source, column);
            if (field != nullptr) allowed.push_back(field->name);
            return field != nullptr && field->is_in_key;
        };
        bool has_key = !sink_.relation.key.empty();
        for (const std::size_t c : sink_.relation.key)
            has_key = sorts_by(FieldSource::column, c) && has_key;
        if (!sorts_by(FieldSource::key, 0) && !has_key)
            return unusable("must be ordered by all columns of the key, or by a column _key String");
        for (const PresentColumn& column : present_)
            if (column.is_in_key && std::ranges::count(allowed, column.name) == 0) return wider_key(column.name);
        return {};
    }

    // A view whose key has all those columns deletes the old row when one of them changes.
    Error wider_key(const std::string& column) const {
        const std::string why = concat("is ordered or partitioned by ", column, ", which is not part of the key");
        std::vector<std::string> items, groups;
        bool has_column = false;
        for (std::size_t c = 0; c < columns_.size(); c++) {
            const ClickHouseField* const field = table_.field_of(FieldSource::column, c);
            const std::string name =
                in_sql_quotes(columns_[c].new_name.empty() ? columns_[c].name : columns_[c].new_name, '"');
            const bool is_grouped =
                (field != nullptr && field->is_in_key) || std::ranges::count(sink_.relation.key, c) > 0;
            has_column = has_column || (field != nullptr && field->name == column);
            if (is_grouped) groups.push_back(name);
            if (is_grouped || field != nullptr)
                items.push_back(is_grouped ? name : concat("max(", name, ") AS ", name));
        }
        if (!has_column) return unusable(why);
        return make_error(Errc::unsupported, "the table ", table_.name, ' ', why,
                          ", so a change of it would leave the old row. Create the sink from this view instead: CREATE "
                          "MATERIALIZED VIEW ",
                          in_sql_quotes(concat(sink_.relation_name, "_by_", column), '"'), " AS SELECT ",
                          join_with(items, ", "), " FROM ", in_sql_quotes(sink_.relation_name, '"'), " GROUP BY ",
                          join_with(groups, ", "));
    }

    // A sink that has begun goes on, and a window of 0 is the choice of the table's owner.
    Status check_deduplication(const std::string& engine, const std::string& definition) {
        if (deduplicates_in_clickhouse(engine, definition)) return {};
        if (engine.ends_with("MergeTree") && definition.find("deduplication_window = 0") == std::string::npos &&
            sink_.created_in >= since::sinks_refuse_losses && sink_.known_columns->empty())
            return make_error(Errc::unsupported, "the table ", table_.name,
                              " does not deduplicate, so a batch could arrive twice after a failure. Run ALTER TABLE ",
                              table_.name, " MODIFY SETTING ", dedup_setting, " in ClickHouse, then use RESUME SINK");
        table_.warnings.push_back(
            engine.ends_with("MergeTree")
                ? concat("a batch can arrive twice after a failure. To prevent that: ALTER TABLE ", table_.name,
                         " MODIFY SETTING ", dedup_setting)
                : concat("a batch can arrive twice after a failure, because the engine is ", engine));
        return {};
    }

    // The text that stands for NULL in a converted column must be a value of its type.
    Status ask_for_ranges_and_blanks() {
        std::string query =
            "SELECT ifNull(toString(toDate32OrNull('9999-12-31')), ''), "
            "ifNull(toString(toDateTime64OrNull('9999-12-31 00:00:00', 0, 'UTC')), '')";
        std::vector<ClickHouseType*> types;  // with their parts
        types.reserve(table_.fields.size());
        for (ClickHouseField& field : table_.fields)
            types.push_back(&field.type);
        for (std::size_t t = 0; t < types.size(); t++) {
            for (ClickHouseType& part : types[t]->parts)
                types.push_back(&part);
            append_all(query, ", ",
                       types[t]->is_converted() ? "toString(assumeNotNull(defaultValueOfTypeName(" +
                                                      clickhouse_text(types[t]->declared_name) + ")))"
                                                : "''");
        }
        const std::vector<std::string> cells = TRY(client_.texts(query));
        if (cells.size() != 2 + types.size()) return Error{Errc::io, "ClickHouse's answer is incomplete"};
        for (std::size_t t = 0; t < types.size(); t++) {
            types[t]->has_all_years = cells[types[t]->kind == ClickHouseType::Kind::date ? 0 : 1].starts_with("9999");
            types[t]->default_text = cells[2 + t];
        }
        for (ClickHouseField& field : table_.fields) {
            field.blank.assign(field.type.bytes, '\0');
            if (field.type.is_collection())
                field.blank = "null";
            else if (field.type.bytes == 0)
                append_clickhouse_string(field.blank, field.type.default_text);
        }
        return {};
    }

    // These columns cannot be sent as Nullable, so the sink sends the value of their DEFAULT in place of a NULL.
    Status ask_for_defaults() {
        for (ClickHouseField& field : table_.fields) {
            const bool is_collection = field.type.is_collection();
            if (!field.has_default || field.type.is_nullable || !(is_collection || field.type.is_converted())) continue;
            if (!field.type.member.empty()) continue;  // the arrays of a Nested must have one length
            const PresentColumn& column = *find(field.name);
            const std::string value =
                concat("CAST((", column.default_expression, "), ", clickhouse_text(column.type), ')');
            // The query fails if the expression reads another column.
            const auto cells = client_.texts(concat("SELECT CAST(", is_collection ? "toJSONString(" : "toString(",
                                                    value, ") AS String) WHERE isConstant(", value, ')'));
            if (!cells) TRY(client_.texts("SELECT ''"));  // an outage says nothing about the expression
            if (!cells || cells.value().size() != 1) {
                table_.warnings.push_back(concat("the DEFAULT of ", field.name,
                                                 " is not a constant, so NULL becomes the default of its type. To "
                                                 "always use that expression, make the column MATERIALIZED"));
            } else if (is_collection) {
                field.blank = cells.value().front();
            } else {
                field.blank.clear();
                append_clickhouse_string(field.blank, cells.value().front());
            }
        }
        return {};
    }

    const Sink& sink_;
    ClickHouseClient& client_;
    const std::vector<Column>& columns_;
    const bool is_keyed_;
    const std::span<const AddedColumn> added_;
    const std::string mark_;
    std::string database_, bare_name_;
    std::string place_;  // a WHERE clause for ClickHouse's system tables
    std::vector<NameChoice> choices_;
    std::vector<FoundColumn> found_;
    FollowedNames names_;
    std::vector<PresentColumn> present_;
    ClickHouseTable table_;
};

}  // namespace

Result<ClickHouseTable> ClickHouseTable::open(const Sink& sink, ClickHouseClient& client) {
    return TableOpener(sink, client).open();
}

Status ClickHouseTable::check_unaltered(ClickHouseClient& client) const {
    if (TRY(client.texts(definition_query)) == definition &&
        (dependents_query.empty() || TRY(client.texts(dependents_query)) == dependents))
        return {};
    return Error{Errc::recovering, "the table was altered"};
}

const ClickHouseField* ClickHouseTable::field_of(ClickHouseField::Source source, std::size_t column) const {
    const auto at = std::ranges::find_if(
        fields, [&](const ClickHouseField& field) { return field.source == source && field.column == column; });
    return at == fields.end() ? nullptr : &*at;
}

}  // namespace weir::adapters
