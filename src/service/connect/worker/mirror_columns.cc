#include "connect/worker/mirror_columns.h"

#include "base/text.h"
#include "sql/tokens.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace weir::connect {
namespace {

using target::PostgresColumn;

bool is_key_column(const record::Stream& mirror, const record::Column* column) {
    return column != nullptr && std::ranges::count(mirror.primary_key, column - mirror.schema.columns.data()) > 0;
}

// Whether the column holds each value of a type that target::mirrored_type() has named.
bool holds_type(const record::Column& column, const std::string& type) {
    const std::string own = column.declared_type();
    if (own == type || own == "TEXT" || (own == "TIMESTAMP(6)" && type == "TIMESTAMP")) return true;
    if (!column.is_exact()) return false;
    const auto digits = record::DecimalType::named(type);
    return type == "INTEGER" ||
           (digits && (!column.rounds() || (digits->precision != 0 && digits->scale <= column.scale)));
}

// Returns the name of the column that is added to replace `own`. It exists only until the readers have moved.
std::string staging_name(const record::Column& own) {
    return concat("replaces_column_", own.number);
}

// A migration may come between the creation of a mirror and its first inspection.
std::vector<MirroredColumn> columns_before(const SlotTable& table) {
    std::vector<MirroredColumn> columns = table.state.columns;
    const std::vector<std::int32_t>& numbers = table.state.first_numbers;
    for (const record::Column& own : row_columns(*table.stream))
        if (table.job.format >= Format::v5 && own.number > 0 && own.number <= numbers.size() && own.path.size() == 1)
            columns.push_back(
                {numbers[own.number - 1], own.path[0].name, 0, own.declared_type(), own.path[0].name, own.number});
    return columns;
}

class ColumnFollower {
  public:
    ColumnFollower(SlotTable& table, const target::PostgresTable& now)
        : table_(table),
          now_(now),
          before_(columns_before(table)),
          alters_(table.state.is_created && table.job.format >= Format::v5) {}

    Result<bool> run() {
        for (const record::Column& column : row_columns(mirror()))
            if (column.path.size() != 1) return misfit("its column " + column.name + " must read a whole column");
        if (now_.key.empty()) return misfit(now_.name + " has no primary key. Add one, or read it into a stream");
        for (const PostgresColumn& column : now_.columns) {
            const MirroredColumn* const old = earlier(column.number);
            const bool is_bound = old != nullptr && own_of(*old) != nullptr;
            next_.push_back({column.number, column.name, column.type_id, target::mirrored_type(column),
                             is_bound ? old->path : "", is_bound ? old->own_number : 0});
        }
        if (!before_.empty()) TRY(check_key());
        TRY(follow_drops());
        for (MirroredColumn& column : next_)
            TRY(follow_reused_name(column));
        TRY(follow_renames());
        for (MirroredColumn& column : next_)
            TRY(follow_type(column));
        // The paths of a table that the source has altered may be names that other columns have by now.
        for (const bool by_name : {alters_, !alters_})
            for (MirroredColumn& column : next_)
                bind_free_column(column, by_name);
        if (before_.empty()) TRY(check_key());
        for (std::size_t c = 0; c < next_.size(); c++)
            TRY(follow_addition(next_[c], now_.columns[c]));
        for (const MirroredColumn& dropped : kept_)
            if (own_of(dropped) != nullptr && !is_bound(dropped.path)) next_.push_back(dropped);
        table_.state.columns = std::move(next_);
        table_.state.first_numbers.clear();
        return lacks_values_;
    }

  private:
    const record::Stream& mirror() const { return *table_.stream; }
    Error misfit(const std::string& why) const {
        return make_error(Errc::unsupported, "table ", mirror().name, " cannot be a mirror: ", why);
    }
    const MirroredColumn* earlier(std::int32_t number) const {
        const auto found = std::ranges::find(before_, number, &MirroredColumn::number);
        return found == before_.end() ? nullptr : &*found;
    }
    const record::Column* own_of(const MirroredColumn& column) const {
        const record::Column* const own = column_at(mirror(), column.path);
        return own != nullptr && (column.own_number == 0 || own->number == column.own_number) ? own : nullptr;
    }
    const record::Column* column_named(const std::string& name) const {
        const std::span<const record::Column> columns = row_columns(mirror());
        const auto found = std::ranges::find(columns, name, &record::Column::name);
        return found == columns.end() ? nullptr : &*found;
    }
    bool is_bound(const std::string& path) const { return std::ranges::count(next_, path, &MirroredColumn::path) > 0; }
    void bind(MirroredColumn& column, const record::Column& own) const {
        column.path = own.path[0].name;
        column.own_number = table_.job.format >= Format::v5 ? own.number : 0;
    }

    // Asks the server for a change, and returns why it is refused. Empty: it was made.
    Result<std::string> refusal(const Message& change) const {
        const Message answer = TRY(table_.job.ask(change));
        if (!answer.text(1).empty()) return Error{Errc::overloaded, answer.text(0)};
        return answer.text(0);
    }

    // Returns false if the statement is refused.
    Result<bool> alter(const std::string& changes) {
        const std::string statement = concat("ALTER TABLE ", sql::quoted_name(mirror().name), ' ', changes);
        if (!TRY(refusal({Message::Kind::alter_mirror, {statement}})).empty()) return false;
        record::StreamPtr altered = TRY(table_.job.in_snapshot([&] { return table_.job.find_stream(mirror().name); }));
        if (altered == nullptr || altered->id != mirror().id) return Error{Errc::recovering, "the mirror was dropped"};
        table_.stream = std::move(altered);
        return true;
    }

    Status check_key() const {
        std::vector<std::string> names;
        std::size_t found = 0;
        for (const std::size_t c : now_.key) {
            const PostgresColumn& key = now_.columns[c];
            const record::Column* const own = own_of(next_[c]);
            names.push_back(key.name);
            if (!is_key_column(mirror(), own)) continue;
            found++;
            const std::string& type = next_[c].type;
            // The key of an exact DECIMAL keeps all digits, whatever its type says.
            const bool is_whole = own->is_exact() && (key.type_name == "numeric" || type == "INTEGER");
            if (own->written_type() != record::ColumnType::text && !is_whole &&
                (own->declared_type() != type || own->loses_digits()))
                return misfit(
                    concat("its key column ", own->name, " must be ", type, ", or different keys could become one"));
        }
        if (found == names.size() && mirror().primary_key.size() == found) return {};
        if (before_.empty()) return misfit("its key must be (" + join_with(names, ", ") + ")");
        return make_error(Errc::unsupported, "the key of ", now_.name, " has changed to (", join_with(names, ", "),
                          "). For a mirror with that key, DROP TABLE ", sql::quoted_if_needed(mirror().name),
                          " and RESUME SOURCE ", sql::quoted_if_needed(table_.job.definition.said.name),
                          " FROM BEGINNING");
    }

    Status follow_drops() {
        for (const MirroredColumn& old : before_) {
            const record::Column* const own = own_of(old);
            if (own == nullptr || std::ranges::count(next_, old.number, &MirroredColumn::number) > 0) continue;
            const bool may_drop = alters_ && !old.is_dropped && column_named(staging_name(*own)) == nullptr;
            if (may_drop && TRY(alter("DROP COLUMN " + sql::quoted_name(own->name)))) continue;
            kept_.push_back(old);
            kept_.back().is_dropped = true;
            if (!old.is_dropped) kept_.back().dropped_ms = table_.job.clock.wall_ms();
        }
        return {};
    }

    // Columns may have swapped their names, so several go through names of their own. A name that was chosen here
    // stays.
    Status follow_renames() {
        std::vector<std::pair<std::string, std::string>> renames;
        for (const MirroredColumn& column : next_) {
            const record::Column* const own = own_of(column);
            const MirroredColumn* const old = earlier(column.number);
            if (alters_ && own != nullptr && old != nullptr && own->name != column.name && own->name == old->name)
                renames.emplace_back(sql::quoted_name(own->name), sql::quoted_name(column.name));
        }
        std::vector<std::string> first, second;
        for (const auto& [from, to] : renames) {
            const std::string between = renames.size() == 1 ? from : concat("renamed_column_", first.size());
            if (renames.size() > 1) first.push_back(concat("RENAME COLUMN ", from, " TO ", between));
            second.push_back(concat("RENAME COLUMN ", between, " TO ", to));
        }
        first.insert(first.end(), second.begin(), second.end());
        if (!first.empty()) TRY(alter(join_with(first, ", ")));
        return {};
    }

    // A migration may add a column, fill it, drop the old one and give the new one its name. Readers keep the old
    // column here, so it must get the new one's values.
    Status follow_reused_name(MirroredColumn& column) {
        const record::Column* const filled = own_of(column);
        const auto dropped = std::ranges::find(kept_, column.name, &MirroredColumn::name);
        const record::Column* const read = dropped != kept_.end() ? own_of(*dropped) : column_named(column.name);
        const bool was_renamed = filled != nullptr && earlier(column.number)->name != column.name;
        if (read == nullptr || is_bound(read->path[0].name) || is_key_column(mirror(), filled)) return {};
        // Without a dropped column, an earlier attempt has got as far as replacing it.
        if (dropped == kept_.end() && !(alters_ && was_renamed)) return {};
        MirroredColumn spare = column;
        const std::string spare_name = filled == nullptr ? "" : filled->name;
        const bool has_new_type = dropped == kept_.end() || dropped->type != column.type;
        bind(column, *read);
        lacks_values_ = true;
        if (has_new_type) TRY(change_type(column, spare_name));
        if (own_of(spare) == nullptr || spare.path == column.path) return {};
        if (alters_ && TRY(merge_column(spare_name, own_of(column)->name))) return {};
        spare.number = 0;
        spare.name = spare_name;
        spare.is_dropped = true;
        spare.dropped_ms = table_.job.clock.wall_ms();
        kept_.push_back(std::move(spare));
        return {};
    }

    Status follow_type(MirroredColumn& column) {
        const MirroredColumn* const old = earlier(column.number);
        if (own_of(column) == nullptr || old == nullptr || old->path != column.path) return {};
        lacks_values_ |= old->type_id != column.type_id;
        return old->type == column.type ? Status() : change_type(column, "");
    }

    // `successor`: a column of the mirror that has the new values already. Empty: there is none.
    Status change_type(MirroredColumn& column, std::string successor) {
        const record::Column* const found = own_of(column);
        if (found->declared_type() == column.type || is_key_column(mirror(), found)) return {};
        const record::Column own = *found;  // each ALTER replaces the mirror's definition
        const std::string name = sql::quoted_name(own.name), had = own.declared_type();
        const bool holds = holds_type(own, column.type);
        if (alters_ && TRY(alter(concat("ALTER COLUMN ", name, " TYPE ", column.type)))) return {};
        const bool needs_other = alters_ && (!holds || had == "TEXT");
        const std::string from = column.path == own.name ? "" : concat(" FROM '$.column_", column.number, '\'');
        if (column_named(staging_name(own)) != nullptr) successor = staging_name(own);
        if (needs_other && successor.empty() &&
            TRY(alter(concat("DROP COLUMN ", name, ", ADD COLUMN ", name, ' ', column.type, from)))) {
            bind(column, row_columns(mirror()).back());
            lacks_values_ = true;
            return {};
        }
        // A MASK belongs to a path, so another column would store the values unmasked.
        const bool is_masked = std::ranges::count(mirror().schema.masks, own.path, &record::Mask::path) > 0;
        std::string obstacle;
        if (needs_other && !is_masked && TRY(replace_column(column, own, successor, obstacle))) return {};
        if (holds) return {};
        const std::string resume = "RESUME SOURCE " + sql::quoted_if_needed(table_.job.definition.said.name);
        const std::string need = concat("column ", column.name, " of ", now_.name, " now needs the type ", column.type);
        if (!obstacle.empty())
            return make_error(Errc::unsupported, need, ". Remove what is in the way, then ", resume, ". ", obstacle);
        return make_error(Errc::unsupported, need, ", and its values may not fit ", own.name, ' ', had, " of table ",
                          mirror().name, ". Change or drop that column, then ", resume);
    }

    // Moves the readers of `own` to a column of the new type, which then takes its name. Returns false if that is
    // refused, and `obstacle` says why if a reader is the cause.
    Result<bool> replace_column(MirroredColumn& column, const record::Column& own, std::string successor,
                                std::string& obstacle) {
        if (successor.empty()) {
            successor = staging_name(own);
            if (!TRY(alter(concat("ADD COLUMN ", successor, ' ', column.type)))) return false;
        }
        obstacle = TRY(refusal({Message::Kind::move_readers, {mirror().name, own.name, successor}}));
        const std::string name = sql::quoted_name(own.name);
        if (obstacle.empty() &&
            TRY(alter(concat("DROP COLUMN ", name, ", RENAME COLUMN ", sql::quoted_name(successor), " TO ", name)))) {
            bind(column, *column_named(own.name));
            lacks_values_ = true;
            return true;
        }
        // Nothing would fill the staging column, so no view may stay on it.
        if (successor == staging_name(own) && !TRY(merge_column(successor, own.name)))
            return misfit(concat("nothing fills its column ", successor, ". Drop that column and what reads it"));
        return false;
    }

    // Moves the readers of `from` to `to`, and drops `from`. Returns false if that is refused.
    Result<bool> merge_column(const std::string& from, std::string to) {
        if (!TRY(refusal({Message::Kind::move_readers, {mirror().name, from, std::move(to)}})).empty()) return false;
        return alter("DROP COLUMN " + sql::quoted_name(from));
    }

    void bind_free_column(MirroredColumn& column, bool by_name) {
        for (const record::Column& own : row_columns(mirror())) {
            if (!column.path.empty() || (by_name ? own.name : own.path[0].name) != column.name) continue;
            if (is_bound(own.path[0].name)) continue;
            bind(column, own);
            lacks_values_ = true;
        }
    }

    // A column that was dropped here stays away.
    Status follow_addition(MirroredColumn& column, const PostgresColumn& source) {
        if (!column.path.empty() || !alters_ || earlier(column.number) != nullptr) return {};
        const std::string from =
            column_at(mirror(), column.name) == nullptr ? "" : concat(" FROM '$.column_", column.number, '\'');
        if (!TRY(alter(concat("ADD COLUMN ", sql::quoted_name(column.name), ' ', column.type, from)))) return {};
        bind(column, row_columns(mirror()).back());
        lacks_values_ |= source.has_missing;
        return {};
    }

    SlotTable& table_;
    const target::PostgresTable& now_;
    const std::vector<MirroredColumn> before_;
    const bool alters_;
    std::vector<MirroredColumn> next_;  // one for each column of now_
    std::vector<MirroredColumn> kept_;  // dropped there, but not here
    bool lacks_values_ = false;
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

Result<bool> follow_columns(SlotTable& table, const target::PostgresTable& now) {
    return ColumnFollower(table, now).run();
}

void match_columns_by_name(SourceTable& state, const target::PostgresTable& now) {
    for (MirroredColumn& column : state.columns) {
        const auto found = std::ranges::find(now.columns, column.name, &PostgresColumn::name);
        column.number = column.is_dropped || found == now.columns.end() ? 0 : found->number;
    }
    state.first_numbers.clear();
}

std::vector<std::string> misnamed_columns(const SlotTable& table) {
    std::vector<std::string> names;
    for (const MirroredColumn& column : table.state.columns) {
        // If its path is its name, the column was renamed here and not in PostgreSQL.
        if (column.is_dropped || column.path == column.name) continue;
        for (const record::Column& own : row_columns(*table.stream))
            if (own.name == column.name && own.path[0].name != column.path) names.push_back(column.name);
    }
    return names;
}

std::string warning_of_columns(const SlotTable& table) {
    const record::Stream& mirror = *table.stream;
    const std::vector<MirroredColumn>& columns = table.state.columns;
    std::vector<std::string> warnings;
    for (const MirroredColumn& column : columns) {
        const record::Column* const own = column_at(mirror, column.path);
        if (own == nullptr)
            warnings.push_back(concat("column ", column.name, " is left out, because ", mirror.name, " lacks it"));
        else if (column.is_dropped)
            warnings.push_back("column " + own->name + " was dropped in PostgreSQL, and keeps its values");
        else if (own->name != column.name && column.path != column.name)
            warnings.push_back(concat("column ", own->name, " is called ", column.name, " in PostgreSQL"));
    }
    for (const record::Column& own : row_columns(mirror))
        if (std::ranges::count(columns, own.path[0].name, &MirroredColumn::path) == 0)
            warnings.push_back("column " + own.name + " gets no values from PostgreSQL");
    for (std::size_t c = 0; c < table.source.columns.size(); c++) {
        const PostgresColumn& column = table.source.columns[c];
        const bool is_number = column.type_name == "numeric";
        const record::Column* const own = column_at(mirror, columns[c].path);
        if (own == nullptr || (!is_number && columns[c].type != "TIMESTAMP(6)")) continue;
        if (own->loses_digits())
            warnings.push_back(concat("column ", own->name, " keeps ", is_number ? "about 15 digits" : "milliseconds",
                                      ", until the table is created again"));
        // A masked column has to be TEXT.
        const bool is_masked = std::ranges::count(mirror.schema.masks, own->path, &record::Mask::path) > 0;
        if (column.is_key && !is_masked && own->declared_type() == "TEXT")
            warnings.push_back("column " + own->name + " compares as text, until the table is created again");
    }
    return join_with(warnings, "; ");
}

}  // namespace weir::connect
