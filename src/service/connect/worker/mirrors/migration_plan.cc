#include "connect/worker/mirrors/migration_plan.h"

#include "base/ascii.h"
#include "base/text.h"
#include "binder/rewrite.h"
#include "binder/staging_columns.h"
#include "binder/tokens.h"
#include "connect/worker/mirrors/mirror_masks.h"
#include "record/json.h"
#include "sql/alter_columns.h"
#include "sql/column_paths.h"
#include "sql/customer_clause.h"
#include "sql/flow.h"
#include "sql/masks.h"
#include "sql/row_plan.h"
#include "sql/statement.h"

#include <algorithm>
#include <cstdint>
#include <map>

namespace weir::connect {
namespace {

using adapters::DatabaseColumn;

constexpr std::size_t former_names_max = 8;

// Whether the column holds each value of an adapters::MirrorForm::type.
bool holds_type(const record::Column& column, const std::string& type) {
    const std::string own = column.declared_type();
    if (own == type || own == "TEXT" || (own == "TIMESTAMP(6)" && type == "TIMESTAMP")) return true;
    if (!column.is_exact()) return false;
    const auto digits = record::DecimalType::named(type);
    return type == "INTEGER" ||
           (digits && (!column.rounds() || (digits->precision != 0 && digits->scale <= column.scale)));
}

// Whether ALTER COLUMN ... TYPE keeps each value of the column.
bool converts_without_loss(const record::Column& column, const std::string& type) {
    if (type == "TEXT") return column.type != record::ColumnType::json && column.type != record::ColumnType::blob;
    const record::Column next = sql::column_of_type(column.name, type);
    if (sql::is_wider(column, next)) return true;
    return !column.loses_digits() && holds_type(next, column.declared_type());
}

// Returns the clause that gives the mirror's rows what the database's older rows have in a new column. Empty: no
// literal is read exactly as a copy of that value would be.
std::string missing_value_clause(const DatabaseColumn& column, const std::string& type) {
    constexpr std::size_t missing_bytes_max = 1024;
    if (!column.missing || column.missing->size() > missing_bytes_max) return {};
    const std::string& text = *column.missing;
    if (type == column.mirrored.number_type) return {};
    if (column.mirrored.is_padded && text.ends_with(' ')) return {};  // some sources trim it
    std::string json;
    column.mirrored.append_json(json, text);
    const std::string inner = json.starts_with('"') ? json.substr(1, json.size() - 2) : json;
    for (const std::string& literal : {sql::quote_string(text), sql::quote_string(inner), json,
                                       text.starts_with("\\x") ? "X" + sql::quote_string(text.substr(2)) : "NULL"}) {
        std::string clause = concat(" DEFAULT (", literal, ") IF ABSENT");
        const auto tried =
            sql::parse_as<sql::CreateStream>(concat("CREATE STREAM s (sent ", type, ", absent ", type, clause, ')'));
        if (!tried) continue;
        const record::Schema& schema = tried.value().schema;
        std::string event = concat("{\"sent\":", json, '}');
        event.reserve(event.size() + record::JsonDecoder::padding_bytes);
        record::ColumnBatch row;
        row.reset(schema);
        record::JsonDecoder decoder;
        decoder.decode_stored(schema, {event}, row);
        if (row.columns[0].present[0] == 0 || row.columns[1].present[0] == 0) continue;
        if (record::is_sliced(schema.columns[0].type) ? row.text(0, 0) == row.text(1, 0)
                                                      : row.columns[0].number[0] == row.columns[1].number[0])
            return clause;
    }
    return {};
}

// A migration may come between the creation of a mirror and its first inspection.
std::vector<MirroredColumn> columns_before(const PlannedMirror& table) {
    std::vector<MirroredColumn> columns = table.state.columns;
    const std::vector<std::int32_t>& numbers = table.state.first_numbers;
    for (const record::Column& own : row_columns(*table.stream))
        if (own.number > 0 && own.number <= numbers.size() && own.path.size() == 1)
            columns.push_back(
                {numbers[own.number - 1], own.path[0].name, 0, own.declared_type(), own.path[0].name, own.number});
    return columns;
}

std::string resume_source_text(const PlannedMirror& table) {
    return "RESUME SOURCE " + sql::quoted_if_needed(table.source);
}

class MirrorPlanner {
  public:
    MirrorPlanner(const PlannedMirror& table, const adapters::DatabaseTable& now, const MigrationOptions& options)
        : table_(table),
          mirror_(*table.stream),
          now_(now),
          options_(options),
          before_(columns_before(table)),
          masks_(mirror_.schema.masks, table.state.masks, table.now_ms) {}

    Result<MigrationPlan> run() {
        for (const record::Column& own : row_columns(mirror_)) {
            if (own.path.size() != 1) return misfit("its column " + own.name + " must read a whole column");
            if (!sql::is_staging_name(own.name)) names_[&own] = own.name;
        }
        if (now_.key.empty()) return misfit(now_.name + " has no primary key. Add one, or read it into a stream");
        for (const DatabaseColumn& column : now_.columns)
            add_pair(column);
        for (const MirroredColumn& old : before_) {
            const record::Column* const own = own_of(old);
            if (own == nullptr || is_paired(own)) continue;
            follow_drop(old);
            if (is_read(own) && (!names_.contains(own) || is_paired(own))) plan_.replaced_column = own->name;
        }
        follow_renames();
        // The paths of a table that the source has altered may be names that other columns have by now.
        for (const bool by_name : {options_.alters, !options_.alters})
            for (Pair& pair : pairs_)
                take_free_column(pair, by_name);
        plan_.lacks_values |= masks_.compare(before_, now_.columns, options_.alters);
        for (Pair& pair : pairs_)
            if (pair.own != nullptr) TRY(follow_masks(pair));
        const Status has_key = check_key();
        if (!has_key && (!options_.retypes || before_.empty())) return has_key.error();
        changes_key_ = !has_key;
        for (Pair& pair : pairs_)
            TRY(pair.own != nullptr ? follow_type(pair) : follow_addition(pair));
        if (!undecided_.empty()) return undecided_columns();
        MigrationPlan plan = TRY(finish());
        TRY(check_masks_apply());
        return plan;
    }

  private:
    // A column of the database, and the column of the mirror that it fills.
    struct Pair {
        const DatabaseColumn& source;
        std::string name = mirrored_name(source.name);
        const MirroredColumn* old = nullptr;  // as it was last seen
        std::string type = {}, default_clause = {};
        const record::Column* own = nullptr;
        bool has_new_type = false;
        bool is_replaced = false;  // `own` has the values of another column
        enum class Change : std::uint8_t { none, convert, convert_for_mask, add, stage } change = Change::none;

        // Whether `own` still has the name that the source has given it.
        bool has_old_name() const { return own != nullptr && old != nullptr && own->name == mirrored_name(old->name); }
    };

    Error misfit(const std::string& why) const {
        return make_error(Errc::unsupported, "table ", mirror_.name, " cannot be a mirror: ", why);
    }
    const record::Column* own_of(const MirroredColumn& column) const {
        const record::Column* const own = column_at(mirror_, column.path);
        return names_.contains(own) && (column.own_number == 0 || own->number == column.own_number) ? own : nullptr;
    }
    bool is_key(const record::Column* own) const {
        return own != nullptr && std::ranges::count(mirror_.primary_key, own - mirror_.schema.columns.data()) > 0;
    }
    bool is_paired(const record::Column* own) const { return std::ranges::count(pairs_, own, &Pair::own) > 0; }
    bool is_read(const record::Column* own) const { return sql::find_named(options_.read_columns, own->name); }
    bool is_taken(const std::string& name, const record::Column* except = nullptr) const {
        return std::ranges::any_of(names_,
                                   [&](const auto& one) { return one.first != except && same_text(one.second, name); });
    }

    void add_pair(const DatabaseColumn& column) {
        Pair pair{column};
        pair.type = column.mirrored.type_in(options_.created_in);
        if (const auto old = std::ranges::find(before_, column.number, &MirroredColumn::number); old != before_.end()) {
            pair.old = &*old;
            pair.own = own_of(*old);
            pair.has_new_type = old->type != pair.type;
            pair.is_replaced = old->is_staged();
            plan_.lacks_values |= pair.own != nullptr && (old->type_id != column.type_id || pair.is_replaced);
        }
        pairs_.push_back(std::move(pair));
    }

    void drop_or_keep(MirroredColumn column) {
        const record::Column* const own = own_of(column);
        if (options_.alters && !column.is_dropped && !is_read(own)) {
            names_.erase(own);
            return;
        }
        // Later rows never had the column, so they must not get the DEFAULT of missing_value_clause().
        if (options_.adds_defaults && !column.is_dropped && own->default_keeps_null && !own->not_null)
            plan_.clauses.push_back(concat("ALTER COLUMN ", sql::quoted_name(own->name), " DROP DEFAULT"));
        if (!std::exchange(column.is_dropped, true)) column.dropped_ms = table_.now_ms;
        kept_.push_back(std::move(column));
    }

    // A migration may add a column, fill it, drop the old one and give the new one its name.
    void follow_drop(const MirroredColumn& old) {
        const record::Column* const own = own_of(old);
        const auto heir = std::ranges::find(pairs_, old.name, [](const Pair& pair) { return pair.source.name; });
        if (heir == pairs_.end() || (heir->own != nullptr && heir->old != nullptr && heir->old->name == old.name))
            return drop_or_keep(old);
        // A MASK belongs to a path, so another column would have the values unmasked.
        if (heir->has_old_name() && options_.retypes && own->name == mirrored_name(old.name) &&
            !is_masked_column(mirror_, *own)) {
            names_.erase(own);
            return;
        }
        if (is_key(heir->own)) return drop_or_keep(old);
        if (heir->own != nullptr && heir->old != nullptr) {
            MirroredColumn spare = *heir->old;
            spare.number = 0;
            drop_or_keep(std::move(spare));
        }
        heir->own = own;
        heir->old = nullptr;
        heir->has_new_type = old.type != heir->type;
        heir->is_replaced = plan_.lacks_values = true;
    }

    // A name that was chosen here stays, and so does one whose successor is taken.
    void follow_renames() {
        for (const Pair& pair : pairs_)
            if (options_.alters && pair.has_old_name()) names_[pair.own] = pair.name;
        // Ends: each turn but the last takes one more rename back.
        for (bool has_undone = true; std::exchange(has_undone, false);) {
            for (auto& [own, name] : names_) {
                if (name == own->name || !is_taken(name, own)) continue;
                name = own->name;
                has_undone = true;
            }
        }
    }

    void take_free_column(Pair& pair, bool by_name) {
        for (const auto& [own, name] : names_) {
            if (pair.own != nullptr || mirrored_name(by_name ? name : own->path[0].name) != pair.name || is_paired(own))
                continue;
            pair.own = own;
            // A table of an earlier source may have missed a migration.
            pair.has_new_type = options_.alters && before_.empty() && !holds_type(*own, pair.type);
            pair.is_replaced = false;
            plan_.lacks_values = true;
        }
    }

    Error unmaskable(const Pair& pair, const std::string& why) const {
        std::vector<std::string> paths = masks_.paths_of(pair.source.name);
        for (std::string& path : paths)
            path = sql::quote_string(sql::member_path(path).text);
        return make_error(Errc::conflict, "column ", pair.source.name, " of ", now_.name,
                          " has the name of a masked column, and the MASK cannot apply because ", why,
                          ". Change that, rename the column in the database, or remove the masks of ",
                          join_with(paths, ", "), " with DROP MASK. Then ", resume_source_text(table_),
                          options_.obstacle.empty() ? "" : ". ", options_.obstacle);
    }

    // Gives `path` the masks of the column's name, and returns the type that it needs for them.
    Result<std::string> mask_path(const Pair& pair, const std::string& path, const std::string& type) {
        const bool is_own = pair.own != nullptr && pair.own->path[0].name == path;
        const bool lacked_masks = masks_.protect(pair.source.name, path, is_own);
        if (is_own && !lacked_masks) return type;
        if (lacked_masks && pair.source.is_key) return unmaskable(pair, "it is part of the key");
        if (is_own && is_customer_column(*pair.own)) return unmaskable(pair, "it is the column of PER CUSTOMER");
        std::string needed = masks_.type_for(path, type);
        if (needed.empty()) return unmaskable(pair, "it is not JSON");
        plan_.lacks_values |= is_own;
        return needed;
    }

    Status follow_masks(Pair& pair) {
        const std::string type = pair.own->declared_type();
        if (TRY(mask_path(pair, pair.own->path[0].name, type)) == type) return {};
        if (!options_.alters) return unmaskable(pair, concat(mirror_.name, '.', pair.own->name, " is not TEXT"));
        pair.change = Pair::Change::convert_for_mask;
        return {};
    }

    Status check_key() const {
        std::vector<std::string> names;
        std::string unfit;
        bool is_same = mirror_.primary_key.size() == now_.key.size();
        for (const std::size_t c : now_.key) {
            const Pair& key = pairs_[c];
            names.push_back(before_.empty() ? key.name : key.source.name);
            is_same = is_same && is_key(key.own);
            if (!is_key(key.own)) continue;
            // The key of an exact DECIMAL keeps all digits, whatever its type says.
            const bool is_whole = key.own->is_exact() && (key.source.mirrored.is_decimal || key.type == "INTEGER");
            const bool is_text = key.own->written_type() == record::ColumnType::text;
            const bool wants_type =
                options_.retypes && key.has_new_type && !before_.empty() && !is_masked_column(mirror_, *key.own);
            if (!is_whole && (!is_text || wants_type) &&
                (key.own->declared_type() != key.type || key.own->loses_digits()))
                unfit = concat("its key column ", key.own->name, " must be ", key.type,
                               ", or different keys could become one");
        }
        if (is_same && unfit.empty()) return {};
        if (before_.empty()) return misfit(unfit.empty() ? "its key must be (" + join_with(names, ", ") + ")" : unfit);
        const std::string need =
            is_same ? misfit(unfit).detail
                    : concat("the key of ", now_.name, " has changed to (", join_with(names, ", "), ')');
        if (!options_.obstacle.empty()) return blocked_migration(table_, need, options_.obstacle);
        return make_error(Errc::unsupported, need, ". For a mirror with that key, DROP TABLE ",
                          sql::quoted_if_needed(mirror_.name),
                          mirror_.schema.masks.empty() ? "" : ", create it again with its MASK,", " and ",
                          resume_source_text(table_), " FROM BEGINNING");
    }

    std::string declared_type(const Pair& pair) const {
        return pair.source.mirrored.declared_type(options_.created_in);
    }

    // Such a change converts no value. A column whose type has stayed may be older than BITS and LOCAL.
    bool has_other_range_or_zone(const Pair& pair) const {
        const record::Column& own = *pair.own;
        const adapters::MirrorForm& form = pair.source.mirrored;
        if (own.declared_type() != pair.type) return false;
        if (own.integer_bits != 0 && (form.integer_bits == 0 || form.integer_bits > own.integer_bits)) return true;
        return has_other_zone(pair);
    }

    bool has_other_zone(const Pair& pair) const {
        return pair.old != nullptr && pair.old->type_id != 0 && pair.old->type_id != pair.source.type_id &&
               pair.own->is_local != pair.source.mirrored.is_local && options_.created_in >= since::local_timestamps;
    }

    // Whether the column would compare or compute its new values unlike the database, as TEXT does with numbers and
    // DECIMAL with a division of integers. A MASK decides the type of its column, and an exact key stays in any plan.
    bool has_other_meaning(const Pair& pair) const {
        const record::Column& own = *pair.own;
        if (!pair.has_new_type || own.declared_type() == pair.type || masks_.covers(own.path[0].name)) return false;
        return own.declared_type() == "TEXT" || (own.is_exact() && pair.type == "INTEGER" && !is_key(&own));
    }

    Status follow_type(Pair& pair) {
        if (pair.change == Pair::Change::convert_for_mask) return {};
        const record::Column& own = *pair.own;
        const bool retypes = (pair.has_new_type && own.declared_type() != pair.type) ||
                             (changes_key_ && pair.source.is_key && own.loses_digits());
        if (!options_.retypes && !options_.obstacle.empty() && (has_other_zone(pair) || has_other_meaning(pair)))
            return blocked_migration(
                table_,
                concat("column ", pair.source.name, " of ", now_.name, " now needs the type ", declared_type(pair)),
                options_.obstacle);
        if (!retypes && !pair.is_replaced && options_.retypes && has_other_range_or_zone(pair))
            pair.change = Pair::Change::convert;
        if ((!retypes && !pair.is_replaced) || (is_key(&own) && !changes_key_)) return {};
        if (options_.retypes && !masks_.covers(own.path[0].name)) {
            const bool has_no_rows = changes_key_ || !table_.state.is_filled;
            // TRUE and FALSE, as missing_value_clause() writes them, are no DEFAULT for another type.
            const bool has_unfit_default = own.default_keeps_null && own.type == record::ColumnType::boolean;
            if (!has_no_rows && (pair.is_replaced || has_unfit_default || !converts_without_loss(own, pair.type)))
                pair.change = Pair::Change::stage;
            else if (retypes)
                pair.change = Pair::Change::convert;
            plan_.lacks_values |= has_no_rows;
            return {};
        }
        if (!retypes || holds_type(own, pair.type)) return {};
        const std::string need =
            concat("column ", pair.source.name, " of ", now_.name, " now needs the type ", pair.type);
        if (!options_.obstacle.empty()) return blocked_migration(table_, need, options_.obstacle);
        return make_error(Errc::unsupported, need, ", and its values may not fit ", own.name, ' ', own.declared_type(),
                          " of table ", mirror_.name, ". Change or drop that column, then ",
                          resume_source_text(table_));
    }

    // A column that was dropped here stays away, unless the key needs it.
    Status follow_addition(Pair& pair) {
        const bool is_needed = changes_key_ && pair.source.is_key;
        const bool is_new = pair.old == nullptr || pair.old->is_staged();
        if (is_needed && (!options_.adds || is_taken(pair.name))) return misfit("it lacks the key column " + pair.name);
        if (!options_.adds || !(is_new || is_needed) || is_taken(pair.name)) return {};
        const bool was_planned = pair.old != nullptr && pair.old->is_staged();
        if (!mirror_.schema.masks.empty() && !was_planned && masks_.paths_of(pair.source.name).empty())
            undecided_.push_back(&pair);
        // A DEFAULT passes no MASK.
        if (options_.adds_defaults && table_.state.is_filled && !changes_key_ && !options_.stages_new_columns &&
            !pair.is_replaced && mirror_.schema.masks.empty())
            pair.default_clause = missing_value_clause(pair.source, pair.type);
        const bool has_values =
            (pair.source.has_missing && pair.default_clause.empty()) || options_.stages_new_columns || pair.is_replaced;
        pair.change = has_values && table_.state.is_filled && !changes_key_ ? Pair::Change::stage : Pair::Change::add;
        plan_.lacks_values |= has_values;
        return {};
    }

    // Nothing shows whether a new column gets the values of a masked one, as the first step of a rename often does.
    Error undecided_columns() {
        std::vector<std::string> names, additions;
        for (const Pair* pair : undecided_) {
            const std::string path = new_path(*pair);
            names.push_back(pair->source.name);
            additions.push_back(
                concat("ADD COLUMN ", sql::quoted_if_needed(pair->name), ' ', declared_type(*pair),
                       path == pair->name ? "" : " FROM " + sql::quote_string(sql::member_path(path).text)));
        }
        const std::string alter = concat("ALTER TABLE ", sql::quoted_if_needed(mirror_.name), ' ');
        return make_error(Errc::conflict, now_.name, " has the new ", names.size() == 1 ? "column " : "columns ",
                          join_with(names, ", "), ", which may get masked values. To mask one, run ", alter,
                          "ADD MASK (", sql::quote_string(sql::member_path(undecided_[0]->name).text),
                          " AS HASH). For clear text, run ", alter, join_with(additions, ", "), ". Then ",
                          resume_source_text(table_));
    }

    // Only a new source is sure that a mask without a column is a mistake. Later, one may wait for a migration.
    Status check_masks_apply() const {
        const std::string alter = concat("ALTER TABLE ", sql::quoted_if_needed(mirror_.name), ' ');
        for (const record::Mask& mask : mirror_.schema.masks) {
            const std::string& path = mask.path[0].name;
            const auto pair = std::ranges::find_if(pairs_, [&path](const Pair& one) {
                return one.own != nullptr && same_text(one.own->path[0].name, path);
            });
            const auto has_name = [&path](const Pair& one) { return same_text(one.name, path); };
            if (pair == pairs_.end() && before_.empty() && std::ranges::none_of(pairs_, has_name))
                return maskless_column_error(mirror_, mask, now_.name, table_.source);
            if (pair == pairs_.end()) continue;
            if (masks_.type_for(path, pair->type).empty())
                return opaque_column_error(mirror_, mask, now_.name, sql::member_path(path), table_.source);
            if (masks_.type_for(path, pair->own->declared_type()).empty())
                return make_error(Errc::conflict, "MASK ", sql::quote_string(mask.path_text),
                                  " cannot reach into column ", pair->own->name, ", which is not JSON in ",
                                  mirror_.name, ". Run ", alter, "DROP COLUMN ", sql::quoted_if_needed(pair->own->name),
                                  ", add it again as JSON, and then ", resume_source_text(table_));
        }
        return {};
    }

    // Returns a path that no other column has, and that has no mask of another name.
    std::string new_path(const Pair& pair) {
        const auto is_used = [&](const std::string& path) {
            const std::vector<record::PathStep> steps{{path}};
            return std::ranges::count(new_paths_, path) > 0 ||
                   (masks_.covers(path) && std::ranges::count(masks_.paths_of(pair.source.name), path) == 0) ||
                   std::ranges::any_of(names_, [&steps](const auto& one) { return one.first->has_path(steps); });
        };
        std::string path = pair.name;
        for (std::int32_t number = pair.source.number; is_used(path); number++)
            path = concat("column_", number);
        return new_paths_.emplace_back(std::move(path));
    }

    // Columns may have swapped their names, so several go through names of their own.
    void write_drops_and_renames() {
        std::vector<std::pair<std::string, std::string>> renames;
        for (const record::Column& own : row_columns(mirror_)) {
            if (!names_.contains(&own))
                plan_.clauses.push_back("DROP COLUMN " + sql::quoted_name(own.name));
            else if (names_.at(&own) != own.name)
                renames.emplace_back(sql::quoted_name(own.name), sql::quoted_name(names_.at(&own)));
        }
        for (std::size_t r = 0; renames.size() > 1 && r < renames.size(); r++) {
            const std::string between = concat("renamed_column_", r);
            plan_.clauses.push_back(
                concat("RENAME COLUMN ", std::exchange(renames[r].first, between), " TO ", between));
        }
        for (const auto& [from, to] : renames)
            plan_.clauses.push_back(concat("RENAME COLUMN ", from, " TO ", to));
    }

    Status write_change(const Pair& pair, std::size_t index) {
        const std::string name = pair.own != nullptr ? names_.at(pair.own) : pair.name;
        if (pair.source.is_key && changes_key_) plan_.key.push_back(name);
        if (pair.change == Pair::Change::none) return {};
        if (pair.change == Pair::Change::convert || pair.change == Pair::Change::convert_for_mask) {
            plan_.clauses.push_back(concat("ALTER COLUMN ", sql::quoted_name(name), " TYPE ",
                                           pair.change == Pair::Change::convert ? declared_type(pair) : "TEXT"));
            plan_.final_clauses.push_back(plan_.clauses.back());
            return {};
        }
        const std::string path = new_path(pair), type = TRY(mask_path(pair, path, pair.type));
        const auto addition = [&](const std::string& as) {
            const std::string from = sql::quote_string(sql::member_column(path, std::nullopt).path_text);
            return concat("ADD COLUMN ", sql::quoted_name(as), ' ', type == pair.type ? declared_type(pair) : type,
                          pair.default_clause, as == path ? "" : " FROM " + from);
        };
        if (pair.own != nullptr) plan_.final_clauses.push_back("DROP COLUMN " + sql::quoted_name(name));
        plan_.final_clauses.push_back(addition(name));
        if (pair.change == Pair::Change::add) {
            plan_.clauses.push_back(addition(name));
            plan_.added.emplace_back(index, name);
            plan_.columns[index].path = path;
            return {};
        }
        staging_clauses_.push_back(addition(concat(sql::staging_prefix, pair.source.number)));
        plan_.staged.push_back({index, path});
        plan_.lacks_values = true;
        return {};
    }

    // Readers follow a renamed column, so they must be told if another one takes a name that they knew it by.
    MirroredColumn::FormerNames former_names(const Pair& pair) const {
        if (pair.old == nullptr) return {};
        MirroredColumn::FormerNames names = pair.old->former_names;
        if (pair.old->name != pair.source.name) names.emplace_back(pair.old->name, table_.now_ms);
        if (names.size() > former_names_max) names.erase(names.begin() + 1);  // most readers know the first
        return names;
    }

    // Whether this migration gives another column a name that the column of `pair` once had.
    bool loses_former_name(const Pair& pair) const {
        const MirroredColumn::FormerNames former = former_names(pair);
        return std::ranges::any_of(pairs_, [&](const Pair& taker) {
            const auto is_its_name = [&taker](const auto& one) { return one.first == taker.source.name; };
            return &taker != &pair && (taker.old == nullptr || taker.old->name != taker.source.name) &&
                   std::ranges::any_of(former, is_its_name);
        });
    }

    bool is_customer_column(const record::Column& own) const {
        if (!sql::may_have_customer_clause(mirror_.statement)) return false;
        const auto create = sql::parse_as<sql::CreateStream>(mirror_.statement);
        return create && create.value().customers.kind == sql::CustomerClause::Kind::per_customer &&
               same_text(own.name, create.value().customers.column);
    }

    // PER CUSTOMER follows its column through a rename. Once another column takes the former name, the renamed column
    // may hold stale owners, so the clause is suspended.
    void write_suspension() {
        for (const Pair& pair : pairs_)
            if (pair.own != nullptr && loses_former_name(pair) && is_customer_column(*pair.own))
                plan_.clauses.push_back(
                    sql::set_customers_text({sql::CustomerClause::Kind::suspended, names_.at(pair.own)}));
    }

    Result<MigrationPlan> finish() {
        write_drops_and_renames();
        write_suspension();
        plan_.final_clauses = plan_.clauses;
        for (const Pair& pair : pairs_) {
            plan_.columns.push_back({pair.source.number, pair.source.name, pair.source.type_id,
                                     pair.change == Pair::Change::stage ? "" : pair.type,
                                     pair.own != nullptr ? pair.own->path[0].name : "",
                                     pair.own != nullptr ? pair.own->number : 0});
            plan_.columns.back().former_names = former_names(pair);
            TRY(write_change(pair, plan_.columns.size() - 1));
        }
        if (const auto added = sql::missing_masks(masks_.masks(), mirror_.schema.masks); !added.empty())
            plan_.final_clauses.push_back(plan_.clauses.emplace_back("ADD" + sql::masks_text(added)));
        plan_.masks = masks_.history();
        // Sinks leave out the staging columns at a table's end.
        plan_.clauses.insert(plan_.clauses.end(), staging_clauses_.begin(), staging_clauses_.end());
        if (changes_key_ && plan_.clauses.empty()) plan_.clauses = plan_.final_clauses = {"SET FOLLOW MIGRATIONS ON"};
        if (plan_.staged.empty() && !changes_key_) plan_.final_clauses.clear();
        for (const MirroredColumn& dropped : kept_)
            if (!is_paired(own_of(dropped))) plan_.columns.push_back(dropped);
        plan_.lacks_values |= changes_key_;
        return std::move(plan_);
    }

    const PlannedMirror& table_;
    const record::Stream& mirror_;
    const adapters::DatabaseTable& now_;
    const MigrationOptions& options_;
    const std::vector<MirroredColumn> before_;
    MirrorMasks masks_;
    std::vector<Pair> pairs_;                             // one for each column of now_
    std::map<const record::Column*, std::string> names_;  // the mirror's columns that stay, with their next names
    std::vector<MirroredColumn> kept_;                    // dropped there, but not here
    std::vector<const Pair*> undecided_;                  // new columns of a masked mirror that no statement has named
    std::vector<std::string> new_paths_, staging_clauses_;
    bool changes_key_ = false;
    MigrationPlan plan_;
};

}  // namespace

std::span<const record::Column> row_columns(const record::Stream& mirror) {
    return std::span(mirror.schema.columns).first(mirror.schema.columns.size() - 1);
}

const record::Column* column_at(const record::Stream& mirror, const std::string& path) {
    for (const record::Column& column : row_columns(mirror))
        if (column.path.size() == 1 && column.path[0].name == path && !path.empty()) return &column;
    return nullptr;
}

bool is_masked_column(const record::Stream& mirror, const record::Column& column) {
    return sql::is_masked(mirror.schema.masks, column);
}

std::string mirrored_name(const std::string& column) {
    return sql::is_hidden_column(column) || same_text(column, sql::deleted_column) ? "_own" + column : column;
}

Result<MigrationPlan> plan_migration(const PlannedMirror& table, const adapters::DatabaseTable& now,
                                     const MigrationOptions& options) {
    return MirrorPlanner(table, now, options).run();
}

Error protected_mirror_error(const PlannedMirror& table, std::string_view refusal) {
    return make_error(Errc::unsupported, refusal, ", and then ", resume_source_text(table));
}

Error blocked_migration(const PlannedMirror& table, const std::string& need, const std::string& obstacle) {
    return make_error(Errc::unsupported, need, ". Remove what is in the way, then ", resume_source_text(table), ". ",
                      obstacle);
}

}  // namespace weir::connect
