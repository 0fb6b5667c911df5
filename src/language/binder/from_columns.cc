#include "binder/from_columns.h"

#include "base/reason.h"
#include "binder/tokens.h"

#include <algorithm>
#include <span>
#include <utility>

namespace weir::sql {
namespace {

constexpr std::size_t listed_columns_max = 50'000;  // in all subqueries together; each WITH can double their number

class ColumnLister {
  public:
    ColumnLister(const syntax::Tree& tree, const FindShape& find) : tree_(tree), find_(find) {}

    Result<FromColumns> of(const syntax::Select& select) {
        FromColumns out;
        out.tables = tables_of(select.from);
        for (const syntax::Table* table : out.tables) {
            std::vector<FromColumns::Column> own = TRY(of(*table));
            listed_ += own.size() + 1;
            if (listed_ > listed_columns_max) return too_many(*table);
            for (FromColumns::Column& column : own) {
                const FromColumns::Column* earlier = table->is_natural ? out.find(column.name) : nullptr;
                column.is_merged =
                    (earlier != nullptr && !earlier->is_hidden) || find_named(table->using_columns, column.name);
                column.table = table;
            }
            out.columns.insert(out.columns.end(), own.begin(), own.end());
        }
        out.is_complete = is_complete_;
        return out;
    }

  private:
    using Columns = std::vector<FromColumns::Column>;

    Error too_many(const syntax::Table& table) const {
        return with_reason(Reason::too_many_terms,
                           tree_.error(table.span.first, "this table is made of too many others, or of itself"));
    }

    static Columns named(const std::vector<std::string>& names) {
        Columns out;
        for (const std::string& name : names)
            out.push_back({name});
        return out;
    }

    Result<Columns> of(const syntax::Table& table) {
        if (!table.columns.empty()) return named(table.columns);
        if (table.form == syntax::Table::Form::function) {
            if (same_word(table.name, "generate_series")) return named({table.qualifier()});
            return named({"key", "value", "type", "atom", "id", "parent", "fullkey", "path"});  // json_each, json_tree
        }
        const syntax::CommonTable* common = table.query == nullptr ? common_table_of(tree_, table) : nullptr;
        if (common != nullptr && !common->columns.empty()) return named(common->columns);
        if (const syntax::Query* query = common != nullptr ? common->query : table.query) {
            if (depth_ == syntax::nesting_max) return too_many(table);
            ++depth_;
            const std::vector<std::string> names = TRY(of_result(*query->selects[0]));
            --depth_;
            return named(names);
        }
        Columns out;
        const TableShape* shape = find_(table.name);
        for (std::size_t i = 0; shape != nullptr && i < shape->columns.size(); ++i) {
            const auto& [name, type] = shape->columns[i];
            out.push_back({name, nullptr, type.starts_with("TIMESTAMP"), i + shape->hidden >= shape->columns.size()});
        }
        is_complete_ = is_complete_ && !out.empty();
        return out;
    }

    Result<std::vector<std::string>> of_result(const syntax::Select& select) {
        std::vector<std::string> names;
        while (!select.rows.empty() && names.size() < select.rows[0].size())
            names.push_back(concat("column", names.size() + 1));
        const FromColumns from = TRY(of(select));
        for (const syntax::Item& item : select.items) {
            for (std::string& name : from.names_of(tree_, item))
                names.push_back(std::move(name));
            if (names.size() > listed_columns_max) break;
        }
        return names;
    }

    const syntax::Tree& tree_;
    const FindShape& find_;
    std::size_t listed_ = 0, depth_ = 0;
    bool is_complete_ = true;
};

}  // namespace

// Inner queries come first in the tree.
const syntax::CommonTable* common_table_of(const syntax::Tree& tree, const syntax::Table& table) {
    for (const syntax::Query& query : tree.queries) {
        if (table.span.first < query.span.first || table.span.first >= query.span.last) continue;
        if (const auto* common = find_named(query.with, table.name, &syntax::CommonTable::name)) return common;
    }
    return nullptr;
}

Result<FromColumns> FromColumns::of(const syntax::Tree& tree, const syntax::Select& select, const FindShape& find) {
    return ColumnLister(tree, find).of(select);
}

const FromColumns::Column* FromColumns::find(std::string_view name, const syntax::Table* table) const {
    const auto found = std::ranges::find_if(columns, [&](const Column& column) {
        return same_word(column.name, name) && (table == nullptr || column.table == table);
    });
    return found == columns.end() ? nullptr : &*found;
}

const syntax::Table* FromColumns::qualifying(const syntax::Expr& reference) const {
    for (std::size_t parts = 1; parts < std::min<std::size_t>(reference.path.size(), 4); ++parts)
        for (const syntax::Table* table : tables)
            if (same_word(table->qualifier(), dotted_name(std::span(reference.path).first(parts)))) return table;
    return nullptr;
}

std::vector<FromColumns::Column> FromColumns::starred(const syntax::Item& item) const {
    const std::string qualifier = dotted_name(item.table);
    std::vector<Column> out;
    for (const Column& column : columns)
        if (!column.is_hidden && column.table->keeps == syntax::Keeps::pairs &&
            (item.table.empty() ? !column.is_merged : same_word(column.table->qualifier(), qualifier)))
            out.push_back(column);
    return out;
}

std::vector<std::string> FromColumns::names_of(const syntax::Tree& tree, const syntax::Item& item) const {
    if (item.alias) return {*item.alias};
    if (item.value == nullptr) {
        std::vector<std::string> names;
        for (Column& column : starred(item))
            names.push_back(std::move(column.name));
        return names;
    }
    const syntax::Expr& value = item.value->bare();
    if (value.kind != syntax::Kind::column) return {std::string(tree.text(item.span))};
    const Column* column = find(value.path.back().text, qualifying(value));
    return {column != nullptr ? column->name : value.path.back().text};
}

}  // namespace weir::sql
