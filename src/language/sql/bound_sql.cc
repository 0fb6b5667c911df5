#include "sql/bound_sql.h"

#include "base/arrival_order.h"
#include "base/ascii.h"
#include "base/reason.h"
#include "binder/binder.h"
#include "binder/edits.h"
#include "binder/restructure.h"
#include "binder/search_calls.h"
#include "binder/staging_columns.h"
#include "binder/tokens.h"
#include "binder/type_set.h"
#include "sql/script.h"
#include "syntax/parser.h"

#include <algorithm>
#include <utility>

namespace weir::sql {
namespace {

using binder::Meaning;

constexpr std::string_view dropped_mark = " (now dropped)";

BoundSql::Table bound_table(const std::string& name, const TableShape& shape) {
    BoundSql::Table table{same_word(name, shape.name) ? shape.name : name, {}, shape.hidden};
    for (const auto& [column, type] : shape.columns) {
        // It comes and goes with the number of partitions, and no stored text names it.
        if (column == arrival_rank_column && table.hidden > 0) {
            --table.hidden;
            continue;
        }
        table.columns.push_back(column);
        if (same_word(column, "payload")) table.has_members = binder::set_named(type).is(binder::of::json);
    }
    table.identities = shape.identities;
    table.identities.resize(std::min(shape.identities.size(), table.columns.size()));
    return table;
}

// `bound` outlives the result.
FindShape finder_in(const BoundSql& bound) {
    return [&bound, shape = TableShape()](std::string_view name) mutable -> const TableShape* {
        const BoundSql::Table* table = find_named(bound.tables, name, &BoundSql::Table::name);
        if (table == nullptr || table->columns.empty()) return nullptr;
        shape = {table->name, {}, table->hidden};
        for (const std::string& column : table->columns)
            shape.columns.emplace_back(column, table->has_members && same_word(column, "payload") ? "JSON" : "");
        return &shape;
    };
}

std::string as_it_runs(std::string_view statement) {
    return respelled_statement(statement).value_or(std::string(statement));
}

std::vector<std::string> queries_in(const BoundSql& bound) {
    if (!bound.columns.empty())
        return {concat("WITH \"plain view\"", bound.columns, " AS (", bound.sql, "\n) SELECT * FROM \"plain view\"")};
    std::vector<std::string> queries;
    for (const ScriptStatement& statement : statements_of(bound.sql))
        queries.push_back(as_it_runs(statement.text));
    return queries;
}

binder::Meanings meanings_in(std::string_view query, const BoundSql& bound) {
    const auto parsed = syntax::read_query(query, syntax::Grammar::weir);
    if (!parsed) return {};
    return binder::query_meanings(parsed.value().tree, *parsed.value().root, finder_in(bound));
}

// Returns the identity of the column with this name, or empty text if it is unknown.
std::string_view identity_in(const BoundSql::Table& table, std::string_view name) {
    const std::string* column = find_named(table.columns, name);
    const std::size_t place = column == nullptr ? SIZE_MAX : static_cast<std::size_t>(column - table.columns.data());
    return place < table.identities.size() ? std::string_view(table.identities[place]) : std::string_view();
}

// Whether the column that has this name now was in the table when it was saved, under any name. A staging column
// counts as newer, so it makes no difference whether the text was bound before a mirror's copy or during it.
bool is_saved_column(const BoundSql::Table& saved, const BoundSql::Table& present, std::string_view name) {
    const auto same = std::ranges::find(saved.identities, identity_in(present, name));
    return same != saved.identities.end() &&
           !is_staging_name(saved.columns[static_cast<std::size_t>(same - saved.identities.begin())]);
}

// Returns what the saved columns are called now. Only a newer column can take the place of one that is gone.
std::vector<std::string> present_names(const BoundSql::Table& saved, const BoundSql::Table& present) {
    std::vector<std::string> names = saved.renamed.empty() ? saved.columns : saved.renamed;
    for (std::size_t c = 0; c < saved.identities.size() && saved != present; ++c) {
        const auto same = std::ranges::find(present.identities, saved.identities[c]);
        if (same != present.identities.end())
            names[c] = present.columns[static_cast<std::size_t>(same - present.identities.begin())];
        else if (is_saved_column(saved, present, names[c]))
            names[c] += dropped_mark;
    }
    return names;
}

// USING and NATURAL join by name. Their meaning changes if such a name now belongs to another column in any table.
Meaning with_present_join(Meaning join, const BoundSql& saved, const BoundSql& present) {
    const std::string list = lower_ascii(concat(", ", join.column, ", "));
    for (std::size_t t = 0; t < saved.tables.size(); ++t) {
        const BoundSql::Table& table = saved.tables[t];
        for (std::size_t c = 0; c < table.columns.size(); ++c) {
            const std::string& name = table.columns[c];
            if (!same_word(name, table.renamed[c]) && find_named(present.tables[t].columns, name) &&
                list.find(lower_ascii(concat(", ", name, ", "))) != list.npos)
                join.column = concat(table.name, '.', table.renamed[c]);
        }
    }
    return join;
}

Meaning with_present_name(Meaning meaning, const BoundSql& bound) {
    const BoundSql::Table* table = find_named(bound.tables, meaning.table, &BoundSql::Table::name);
    if (table == nullptr || table->renamed.empty()) return meaning;
    const std::string* column = find_named(table->columns, meaning.column);
    if (column == nullptr) return meaning;
    meaning.column = table->renamed[static_cast<std::size_t>(column - table->columns.data())];
    return meaning;
}

bool is_of_same_table(const Meaning& a, const Meaning& b) {
    return a.entry == b.entry && same_word(a.table, b.table);
}

bool keeps_meaning(const Meaning& before, const Meaning& now, const HasOtherPath& has_other_path) {
    if (before.kind == Meaning::Kind::nothing) return true;
    if (!is_of_same_table(before, now) || (now.is_ambiguous && !before.is_ambiguous)) return false;
    if (before.kind == Meaning::Kind::member && now.kind == Meaning::Kind::column)
        return !has_other_path(now.table, now.column);
    return before.kind == now.kind && same_word(before.column, now.column);
}

// Whether a name whose column was dropped still reads the same data: the member that the column declared, or a newer
// column of that name.
bool follows_undeclared(const std::string& written, const Meaning& before, const Meaning& now, const BoundSql& saved,
                        const BoundSql& present) {
    const BoundSql::Table* table = find_named(saved.tables, before.table, &BoundSql::Table::name);
    if (table == nullptr || !is_of_same_table(before, now) || now.is_ambiguous) return false;
    const std::string& column = now.kind == Meaning::Kind::member ? before.column : now.column;
    if (std::ranges::count(table->undeclared, column) == 0) return false;
    // Unlike a column's name, that of a member must have the right letter case.
    if (now.kind == Meaning::Kind::member)
        return concat('.', written, '.').find(concat('.', column, '.')) != column.npos;
    return before.kind == Meaning::Kind::member &&
           !is_saved_column(*table, *find_named(present.tables, table->name, &BoundSql::Table::name), column);
}

std::string meaning_words(const Meaning& meaning) {
    const std::string column =
        meaning.table.empty() ? meaning.column + " of a subquery" : concat(meaning.table, '.', meaning.column);
    if (meaning.is_ambiguous) return "a column of several tables";
    if (meaning.kind == Meaning::Kind::member) return "a member of " + column;
    if (meaning.kind == Meaning::Kind::join) return concat("a join on (", meaning.column, ')');
    return meaning.kind == Meaning::Kind::alias ? "an alias" : "the column " + column;
}

Error drift_error(const std::string& name, const Meaning& before, const Meaning& now) {
    const std::string meant = concat(" meant ", meaning_words(before), " when the SQL was saved");
    const std::string what = now.kind == Meaning::Kind::nothing
                                 ? concat("no such column: ", name, "; it", meant)
                                 : concat(name, meant, ", and would now mean ", meaning_words(now));
    return with_reason(Reason::no_such_column,
                       {Errc::invalid_argument, what + ". Edit the SQL so that it names what it should read"}, name);
}

// The fields of a search are names too. A field that is no column may become a column that reads it.
std::optional<Drift> search_drift(std::string_view query, const BoundSql& saved, const BoundSql& present,
                                  const FindShape& find) {
    const auto parsed = syntax::read_query(query, syntax::Grammar::weir);
    if (!parsed) return std::nullopt;
    const auto fields_in = [&parsed](const BoundSql& bound) {
        return searched_fields(parsed.value().tree, *parsed.value().root, finder_in(bound));
    };
    const std::vector<SearchedField> all_now = fields_in(present);
    for (const SearchedField& field : fields_in(saved)) {
        Meaning before = with_present_name({Meaning::Kind::column, 0, field.table, field.column}, saved), now;
        for (const SearchedField& other : all_now)
            if (other.search == field.search && other.place == field.place && !other.column.empty())
                now = {Meaning::Kind::column, 0, other.table, other.column};
        if (same_word(before.column, now.column)) continue;
        const TableShape* shape = field.table.empty() ? nullptr : find(field.table);
        const bool is_level = same_word(field.name, "level"), is_role = is_level || same_word(field.name, "message");
        if (field.column.empty()) {
            const FieldColumn* added =
                shape == nullptr ? nullptr : find_named(shape->fields, field.name, &FieldColumn::column);
            if (is_role || added == nullptr || added->names.empty()) continue;
            const BoundSql::Table* table = find_named(saved.tables, field.table, &BoundSql::Table::name);
            const bool is_renamed =
                table != nullptr &&
                is_saved_column(*table, *find_named(present.tables, field.table, &BoundSql::Table::name), field.name);
            // A rename adds the new name as a further path.
            if (same_word(added->names[0], field.name) || (!is_renamed && find_named(added->names, field.name)))
                continue;
            before = {Meaning::Kind::member, 0, field.table, "_value"};
        } else if (is_role && shape != nullptr) {
            const LogSql log = log_sql(*shape);
            if (before.column == (is_level ? log.level_column : log.message_column)) continue;
        }
        return Drift{drift_error(field.name, before, now), true};
    }
    return std::nullopt;
}

std::size_t ambiguous_names(std::string_view query, const BoundSql& bound) {
    const auto is_ambiguous = [](const auto& name) { return name.second.is_ambiguous; };
    return static_cast<std::size_t>(std::ranges::count_if(meanings_in(query, bound), is_ambiguous));
}

// Whether an alias of the renamed table, as in `sites s(a, b)`, lists one of the old or new names.
bool alias_lists_renamed(const syntax::Tree& tree, const Renaming& renaming) {
    for (const syntax::Select& select : tree.selects) {
        for (const syntax::Table* table : syntax::tables_of(select.from)) {
            if (!same_word(table->name, renaming.table)) continue;
            for (const Renaming::Column& column : renaming.columns)
                if (find_named(table->columns, column.from) || find_named(table->columns, column.to)) return true;
        }
    }
    return false;
}

// Qualifies the renamed columns, and the names that they could capture.
Result<std::string> qualified_for(const std::string& query, const BoundSql& bound, const Renaming& renaming) {
    const auto parsed = TRY(syntax::read_query(query, syntax::Grammar::weir));
    const Reads reads = binder::query_reads(parsed.tree, *parsed.root, finder_in(bound), false);
    std::vector<Edit> edits;
    for (const syntax::Expr& name : parsed.tree.exprs) {
        if (name.kind != syntax::Kind::column) continue;
        const std::size_t at = parsed.tree.begin(name.span);
        const auto read = std::ranges::find(reads.columns, at, [](const ColumnRead& one) { return one.name.from; });
        if (read == reads.columns.end() || !read->is_sure || read->qualifier.empty()) continue;
        if (renaming.new_name(*read) == nullptr &&
            !find_named(renaming.columns, name.path[0].text, &Renaming::Column::to))
            continue;
        const std::string event = read->by == ColumnRead::By::member ? read->column + '.' : "";
        edits.push_back({Edit::Order::opens, at, at, concat(quoted_if_needed(read->qualifier), '.', event)});
    }
    keep_item_names(parsed.tree, edits, false);
    std::string qualified = apply_edits(query, 0, query.size(), edits).sql;
    // An inner table may have the same qualifier.
    const auto is_same = [](const ColumnRead& a, const ColumnRead& b) {
        return a.table == b.table && a.column == b.column;
    };
    const Reads after = TRY(query_reads(qualified, finder_in(bound)));
    return std::ranges::equal(reads.columns, after.columns, is_same) ? qualified : query;
}

}  // namespace

std::vector<std::string> column_identities(const record::Stream& source) {
    if (source.view) return source.view->first_names;  // they outlast a replacement, which has another id
    std::vector<std::string> identities;
    for (const record::Column& column : source.schema.columns)
        if (column.number != 0) identities.push_back(concat(source.id.packed(), '.', column.number));
    return identities;
}

BoundSql BoundSql::bound_to(const FindShape& find) const {
    BoundSql next = *this;
    for (const std::string& query : tables.empty() ? queries_in(*this) : std::vector<std::string>()) {
        const Result<Reads> reads = query_reads(query, [](std::string_view) { return nullptr; });
        for (const std::string& name : reads ? reads.value().tables : std::vector<std::string>())
            if (!find_named(next.tables, name, &Table::name)) next.tables.push_back({name});
    }
    for (Table& table : next.tables)
        if (const TableShape* shape = find(table.name)) {
            Table old = std::exchange(table, bound_table(table.name, *shape));
            table.replaced = std::move(old.replaced);
            table.undeclared = std::move(old.undeclared);
        }
    return next;
}

std::optional<Drift> BoundSql::drift(const FindShape& find, const HasOtherPath& has_other_path) const {
    if (tables.empty()) return std::nullopt;
    const BoundSql present = bound_to(find);
    if (present.tables == tables) return std::nullopt;
    BoundSql saved = *this;
    for (std::size_t t = 0; t < tables.size(); ++t) {
        if (tables[t].columns.empty()) saved.tables[t] = present.tables[t];
        saved.tables[t].renamed = present_names(saved.tables[t], present.tables[t]);
    }
    const HasOtherPath is_no_member = [&](const std::string& name, const std::string& column) {
        const Table* table = find_named(tables, name, &Table::name);
        return has_other_path(name, column) ||
               (table != nullptr && is_saved_column(*table, *find_named(present.tables, name, &Table::name), column));
    };
    std::optional<Drift> found;
    for (const std::string& query : queries_in(*this)) {
        const binder::Meanings all_now = meanings_in(query, present);
        for (const auto& [place, meant] : meanings_in(query, saved)) {
            const auto at = all_now.find(place);
            if (at == all_now.end()) continue;  // a star may lose columns
            const Meaning before = meant.kind == Meaning::Kind::join ? with_present_join(meant, saved, present)
                                                                     : with_present_name(meant, saved);
            const Meaning& now = at->second;
            if (keeps_meaning(before, now, is_no_member) ||
                follows_undeclared(place.second, before, now, saved, present))
                continue;
            found = {drift_error(place.second, before, now),
                     now.kind == Meaning::Kind::column && !now.is_ambiguous && is_of_same_table(before, now)};
            if (!found->is_within_table) return found;
        }
        if (!found) found = search_drift(query, saved, present, find);
    }
    return found;
}

void BoundSql::note(const Renaming& renaming) {
    for (Table& table : tables) {
        if (table.renamed.empty()) table.renamed = table.columns;
        for (std::string& column : table.renamed)
            if (const std::string* name = renaming.new_name({table.name, {}, column})) column = *name;
        if (table.renamed == table.columns) table.renamed.clear();
    }
}

void BoundSql::note_undeclared(std::string_view table_name, const std::string& column) {
    const auto is_it = [&](const ColumnRead& read) {
        return read.by == ColumnRead::By::name && same_word(read.table, table_name) && read.column == column;
    };
    for (const std::string& query : queries_in(*this)) {
        const Result<Reads> reads = query_reads(query, finder_in(*this));
        if (!reads || std::ranges::none_of(reads.value().columns, is_it)) continue;
        for (Table& table : tables)
            if (same_word(table.name, table_name) && std::ranges::count(table.undeclared, column) == 0)
                table.undeclared.push_back(column);
    }
}

Result<BoundSql> BoundSql::restated(const Renaming& renaming) const {
    BoundSql next = *this;
    next.note(renaming);
    if (next.tables == tables) return next;
    for (Table& table : next.tables) {
        // A column can only lose its name to another if the same statement drops it.
        for (std::size_t c = 0; c < table.renamed.size(); ++c)
            if (table.renamed[c] == table.columns[c] &&
                find_named(renaming.columns, table.columns[c], &Renaming::Column::to))
                table.renamed[c] += dropped_mark;
        if (!table.renamed.empty()) table.columns = std::exchange(table.renamed, {});
    }
    const auto rename = [&](const std::string& query) -> Result<std::string> {
        const std::string searched = TRY(renamed_in_searches(query, finder_in(*this), renaming));
        std::string text = TRY(renamed_in_query(searched, finder_in(*this), renaming));
        if (ambiguous_names(text, next) <= ambiguous_names(query, *this)) return text;
        return Error{Errc::conflict, "the new name already means something else there"};
    };
    std::vector<Edit> edits;
    for (const ScriptStatement& statement : statements_of(sql)) {
        const std::string query = as_it_runs(statement.text);
        const auto parsed = syntax::read_query(query, syntax::Grammar::weir);
        if (!parsed) continue;
        Result<std::string> text = rename(query);
        if (!text) text = TRY(rename(TRY(qualified_for(query, *this, renaming))));
        if (text.value() == query) continue;
        if (alias_lists_renamed(parsed.value().tree, renaming))
            return Error{Errc::conflict, "an alias of the table lists that name: remove the list"};
        edits.push_back(
            {Edit::Order::opens, statement.position, statement.position + statement.text.size(), text.value()});
    }
    next.sql = apply_edits(sql, 0, sql.size(), edits).sql;
    return next;
}

bool BoundSql::has_replaced_column(const BoundSql& present) const {
    for (std::size_t t = 0; t < tables.size(); ++t) {
        for (const std::string& name : tables[t].columns) {
            const std::string_view now = identity_in(present.tables[t], name);
            if (!now.empty() && now != identity_in(tables[t], name)) return true;
        }
    }
    return false;
}

void BoundSql::note_replaced_columns(const BoundSql& before) {
    if (!before.has_replaced_column(*this)) return;
    for (const std::string& query : queries_in(*this)) {
        const Result<Reads> reads = query_reads(query, finder_in(*this));
        for (const ColumnRead& read : reads ? reads.value().columns : std::vector<ColumnRead>()) {
            const Table* old = find_named(before.tables, read.table, &Table::name);
            if (old == nullptr || is_staging_name(read.column)) continue;
            Table& table = tables[static_cast<std::size_t>(old - before.tables.data())];
            const std::string_view was = identity_in(*old, read.column), is = identity_in(table, read.column);
            if (!was.empty() && !is.empty() && was != is && table.replaced.empty()) table.replaced = read.column;
        }
    }
}

std::string BoundSql::replacement_doubt() const {
    for (const Table& one : tables)
        if (!one.undeclared.empty())
            return concat(" reads column ", one.undeclared[0], " of ", one.name,
                          ", which was dropped after the SQL was saved, so it now reads the member or a newer column "
                          "of that name. If it still means the same, save the SQL again");
    const auto table = std::ranges::find_if_not(tables, &std::string::empty, &Table::replaced);
    if (table == tables.end()) return {};
    return concat(" reads column ", table->replaced, " of ", table->name,
                  ", and that column or its table was created again after the SQL was saved. If it still means the "
                  "same, save the SQL again");
}

std::string BoundSql::meanings() const {
    std::string text;
    for (const Table& table : tables)
        text += table.columns.empty() ? '-' : '+';
    for (const std::string& query : queries_in(*this))
        for (const auto& [place, meaning] : meanings_in(query, *this))
            append_all(text, meaning.entry, ' ', meaning_words(meaning), '\n');
    return text;
}

std::optional<TableShape> BoundSql::result_shape(const FindShape& find) const {
    const std::vector<std::string> queries = queries_in(*this);
    if (queries.size() != 1) return std::nullopt;
    bool knows_all = true;
    const FindShape look_up = [&](std::string_view name) {
        const TableShape* shape = find(name);
        knows_all = knows_all && shape != nullptr;
        return shape;
    };
    for (std::string query = queries[0];;) {  // twice at most: then nothing is left to restructure
        const auto parsed = syntax::read_query(query, syntax::Grammar::weir);
        if (!parsed) return std::nullopt;
        if (const auto plain = restructure(query, parsed.value().tree, find); plain && plain.value()) {
            query = plain.value()->sql;
            continue;
        }
        TableShape shape = binder::query_shape(parsed.value().tree, *parsed.value().root, look_up);
        return knows_all ? std::optional(std::move(shape)) : std::nullopt;
    }
}

}  // namespace weir::sql
