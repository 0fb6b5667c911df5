#include "pushdown/detail/query_names.h"

#include "base/ascii.h"
#include "binder/tokens.h"
#include "types/words.h"

#include <algorithm>
#include <utility>

namespace weir::sql {

QueryNames::QueryNames(const syntax::Tree& tree, const syntax::Query& root, const FindShape& find)
    : tree_(tree), find_(find) {
    if (visit(root, {})) return;
    scopes_.clear();
    sources_.clear();
    references_.clear();
    ranks_.clear();
}

// These three recurse, at most nesting_max deep. False: the statement is too involved.
bool QueryNames::visit(const syntax::Query& query, Around around) {
    if (++around.depth > syntax::nesting_max) return false;
    for (const syntax::Select* select : query.selects) {
        auto from = FromColumns::of(tree_, *select, find_);
        if (!from) return false;
        Scope& scope =
            scopes_.emplace_back(Scope{query, *select, std::move(from).value(), around.outer, around.reader});
        scope.may_have_other_columns =
            !scope.from.is_complete ||
            std::ranges::count(select->from, syntax::Table::Form::group, &syntax::Table::form) > 0 ||
            // SQLite has other names for some expressions, such as x for `x COLLATE NOCASE`.
            std::ranges::any_of(scope.from.columns, [](const Column& column) {
                return same_word(column.name.substr(0, 6), "likely") ||
                       same_word(column.name.substr(0, 8), "unlikely") ||
                       lower_ascii(column.name).find("collate") != std::string::npos;
            });
        for (const syntax::Table* table : scope.from.tables)
            if (!visit_table(*table, scope, around)) return false;
        std::vector<const syntax::Expr*> values = parts_of(*select);
        if (select == query.selects.back()) {
            for (const syntax::Sort& sort : query.order_by)
                if (query.selects.size() == 1) values.push_back(sort.value);  // or else it names a result
            values.insert(values.end(), {query.limit, query.offset});
        }
        for (const syntax::Expr* value : values)
            if (value != nullptr && !visit_value(*value, scope, around)) return false;
    }
    ranks_.emplace(&query, ranks_.size());
    return true;
}

bool QueryNames::visit_table(const syntax::Table& table, Scope& scope, Around around) {
    Source& source = sources_[&table] = {&scope, std::nullopt, table.query};
    around.reader = &scope;
    if (table.query != nullptr) return visit(*table.query, around);
    if (table.form != syntax::Table::Form::name) return true;
    if (table.span.last > table.span.first + 1) return scope.may_have_other_columns = true;
    source.common = common_table_of(tree_, table);
    if (source.common == nullptr) {
        if (const TableShape* shape = find_(table.name)) source.shape = *shape;
        return true;
    }
    source.query = source.common->query;
    // It can read the columns around each place that names it. Such names stay unknown.
    if (++uses_[source.common] == 1) return visit(*source.query, {nullptr, &scope, true, around.depth});
    if (!ranks_.contains(source.query)) recursive_.insert(source.common);
    return true;
}

bool QueryNames::visit_value(const syntax::Expr& value, const Scope& scope, Around around) {
    bool is_known = true;
    walk(value, [&](const syntax::Expr& part) {
        if (part.query != nullptr)
            is_known = is_known && visit(*part.query, {&scope, nullptr, around.is_in_with, around.depth});
        if (part.kind != syntax::Kind::column) return true;
        Reference reference = resolve(part, scope);
        reference.is_in_with = around.is_in_with;
        if (reference.scope != nullptr || !tree_.tokens[part.span.first].is_one_of({"true", "false"}))
            references_[&part] = std::move(reference);
        return true;
    });
    return is_known;
}

QueryNames::Reference QueryNames::resolve(const syntax::Expr& name, const Scope& innermost) const {
    const std::string& word = name.path.back().text;
    const auto may_mean = [&name](const syntax::Table* table) {
        return name.path.size() == 1 || same_word(table->qualifier(), name.path[0].text);
    };
    for (const Scope* scope = &innermost; scope != nullptr && name.path.size() <= 2; scope = scope->outer) {
        const bool may_be_item = scope->select.aliased(name) != nullptr && name.span.first >= scope->select.items_end;
        const auto is_sorted = [&name](const syntax::Sort& sort) { return &sort.value->bare() == &name; };
        if (may_be_item && std::ranges::any_of(scope->query.order_by, is_sorted)) return {scope};
        Reference found{scope};
        for (const syntax::Table* table : scope->from.tables) {
            if (!may_mean(table)) continue;
            if (const Column* column = scope->from.find(word, table))
                found.columns.push_back(column);
            else if (table->form == syntax::Table::Form::function && same_word(word, "value"))
                return {scope};
            else if (table->form == syntax::Table::Form::function &&
                     types::has_word("json root start stop step", lower_ascii(word)))
                return {};
        }
        if (!found.columns.empty()) return found;
        if (scope->may_have_other_columns) break;
        if (may_be_item) return found;
    }
    return {};
}

const QueryNames::Scope* QueryNames::scope_of(const syntax::Select& select) const {
    const auto found =
        std::ranges::find_if(scopes_, [&select](const Scope& scope) { return &scope.select == &select; });
    return found == scopes_.end() ? nullptr : &*found;
}

const QueryNames::Column* QueryNames::column_of(const syntax::Expr& value) const {
    const auto found = references_.find(&value.bare());
    return found == references_.end() || found->second.columns.size() != 1 ? nullptr : found->second.columns[0];
}

std::size_t QueryNames::place_of(const Column& column) const {
    const std::vector<Column>& all = source_of(*column.table).scope->from.columns;
    return static_cast<std::size_t>(&column - &*std::ranges::find(all, column.table, &Column::table));
}

const syntax::Table* QueryNames::table_of(const syntax::Expr& value) const {
    const syntax::Table* table = nullptr;
    const bool reads_more = contains(value, [&](const syntax::Expr& part) {
        if (part.kind != syntax::Kind::column)
            return part.query != nullptr || part.kind == syntax::Kind::collate || part.kind == syntax::Kind::row;
        const Column* column = column_of(part);
        if (column != nullptr && table == nullptr) table = column->table;
        return column == nullptr || column->table != table;
    });
    return reads_more ? nullptr : table;
}

std::optional<QueryNames::Output> QueryNames::output_of(const syntax::Select& select, std::size_t place) const {
    const Scope* scope = scope_of(select);
    if (scope == nullptr) return std::nullopt;
    const FromColumns& from = scope->from;
    for (const syntax::Item& item : select.items) {
        if (item.value != nullptr) {
            if (place-- == 0) return Output{&item.value->bare(), column_of(*item.value)};
            continue;
        }
        const std::vector<Column> starred = from.starred(item);
        const auto is_function = [](const syntax::Table* table) {
            return table->form == syntax::Table::Form::function;
        };
        if (scope->may_have_other_columns || std::ranges::any_of(from.tables, is_function)) break;
        if (place >= starred.size()) {
            place -= starred.size();
            continue;
        }
        // A name that tables share may stand for the column of either.
        const Column& wanted = starred[place];
        const auto is_alike = [&wanted](const Column& other) {
            return same_word(other.name, wanted.name) && (other.table == wanted.table || other.is_merged);
        };
        if (wanted.is_merged || std::ranges::count_if(from.columns, is_alike) != 1) break;
        return Output{nullptr, from.find(wanted.name, wanted.table)};
    }
    return std::nullopt;
}

bool QueryNames::is_closed(const syntax::Query& query) const {
    return ranks_.contains(&query) && std::ranges::none_of(references_, [&query](const auto& entry) {
               const bool is_inside = is_within(entry.first->span.first, query.span);
               const Scope* scope = entry.second.scope;
               return scope == nullptr ? is_inside || entry.second.is_in_with
                                       : is_inside && !is_within(scope->select.span.first, query.span);
           });
}

std::vector<const syntax::CommonTable*> QueryNames::commons_around(const syntax::Query& query) const {
    std::vector<const syntax::CommonTable*> commons;
    for (const auto& [table, source] : sources_)
        if (source.common != nullptr && is_within(table->span.first, query.span) &&
            !is_within(source.common->token, query.span))
            commons.push_back(source.common);
    return commons;
}

}  // namespace weir::sql
