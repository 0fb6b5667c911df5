// A call among the items first moves to the end of FROM. A call in FROM then becomes json_each(), whose other columns
// must not hide or meet the names that the query uses.
#include "binder/unnest.h"

#include "base/ascii.h"
#include "base/number_text.h"
#include "binder/clauses/spellings.h"
#include "binder/from_columns.h"
#include "types/words.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

namespace weir::sql {
namespace {

bool is_unnest_call(const syntax::Expr& expr) {
    return expr.kind == syntax::Kind::call && expr.args.size() == 1 && is_unnest_name(expr.text);
}

bool is_unnest_table(const syntax::Table* table) {
    return table->form == syntax::Table::Form::function && table->args.size() == 1 && is_unnest_name(table->name);
}

class Unnester {
  public:
    Unnester(const syntax::Tree& tree, const syntax::Query& query, const syntax::Select& select)
        : tree_(tree), select_(select), clauses_(parts_of(select)) {
        if (query.selects.size() > 1) return;
        for (const syntax::Sort& sort : query.order_by) {
            // An alias by itself in ORDER BY comes before any column.
            if (select.aliased(*sort.value) == nullptr) clauses_.push_back(sort.value);
        }
    }

    Result<std::vector<Edit>> run(const FindShape* find) {
        for (const syntax::Item& item : select_.items) {
            const syntax::Expr* call = nullptr;
            if (item.value == nullptr) continue;
            walk(*item.value, [&call](const syntax::Expr& part) {
                if (is_unnest_call(part)) call = &part;
                return true;
            });
            if (call == nullptr) continue;
            edits_ = number_parameters(tree_);
            if (edits_.empty()) TRY(move_to_from(item, *call));
            return std::move(edits_);
        }
        // The last one comes first, so that the earlier ones still have only their own column when names are resolved.
        const std::vector<const syntax::Table*> tables = tables_of(select_.from);
        for (const syntax::Table* other : tables)
            if (has_ordinality(*other) && !is_unnest_table(other))
                return tree_.error(other->span.last - 2,
                                   "WITH ORDINALITY follows only unnest() or jsonb_array_elements() of one array. "
                                   "json_each() has the position in its column key, from 0");
        const auto table = std::find_if(tables.rbegin(), tables.rend(), is_unnest_table);
        if (table != tables.rend()) TRY(respell_table(**table, find));
        return std::move(edits_);
    }

  private:
    bool has_ordinality(const syntax::Table& table) const {
        return table.form == syntax::Table::Form::function && tree_.tokens[table.span.last - 1].is_word("ORDINALITY");
    }

    // Whether the name means this column of the function `table`. `is_taken`: a bare name means something else.
    static bool names_column(const syntax::Expr& used, const syntax::Table& table, const std::string& column,
                             bool is_taken) {
        if (used.path.size() == 1) return !is_taken && same_word(used.path[0].text, column);
        return used.path.size() == 2 && same_word(used.path[0].text, table.qualifier()) &&
               same_word(used.path[1].text, column);
    }

    void name_item(const syntax::Item& item, std::string_view name) {
        if (!item.alias)
            edits_.push_back(
                {Edit::Order::names, tree_.end(item.span), tree_.end(item.span), " AS " + quoted_name(name)});
    }

    bool is_grouped_by(const syntax::Item& item) const {
        return select_.groups_by_all || std::ranges::any_of(select_.group_by, [&](const syntax::Expr* term) {
                   return select_.aliased(*term) == &item || tree_.text(term->span) == tree_.text(item.span) ||
                          (term->kind == syntax::Kind::number &&
                           number_from<std::ptrdiff_t>(term->text) == &item - select_.items.data() + 1);
               });
    }

    // Gives each * the name of its tables. `elements` is the table that has only the columns in `element`.
    Status write_stars(const syntax::Table* elements, const std::string& element) {
        for (const syntax::Item& item : select_.items) {
            if (item.value != nullptr) continue;
            std::string list;
            for (const syntax::Table* table : tables_of(select_.from)) {
                const std::string qualifier = table->qualifier();
                if (table->keeps != syntax::Keeps::pairs ||
                    (!item.table.empty() && (table != elements || !same_word(dotted_name(item.table), qualifier))))
                    continue;
                if (qualifier.empty() || table->is_natural || !table->using_columns.empty())
                    return tree_.error(item.span.first,
                                       "with unnest() beside USING or a subquery without an alias, name the columns "
                                       "in place of *");
                append_all(list, list.empty() ? "" : ", ", table == elements ? element : quoted_name(qualifier) + ".*");
            }
            if (!list.empty()) edits_.push_back(replacing(tree_, item.span, list));
        }
        return {};
    }

    // That multiplies the rows before they are grouped, which PostgreSQL does only for a term of GROUP BY.
    Status move_to_from(const syntax::Item& item, const syntax::Expr& call) {
        bool groups = !select_.group_by.empty(), needs_from = false;
        const std::string name = concat("\"element ", call.token, "\"");
        for (const syntax::Expr* clause : clauses_) {
            walk(*clause, [&](const syntax::Expr& part) {
                groups = groups || is_aggregate_call(part);
                needs_from = needs_from || part.over != nullptr;
                if (!is_unnest_call(part)) return true;
                needs_from = needs_from || tree_.text(part.span) != tree_.text(call.span);
                edits_.push_back(replacing(tree_, part.span, name));
                return true;
            });
        }
        if (needs_from || (groups && !is_grouped_by(item)) || contains(call, is_aggregate_call))
            return tree_.error(call.token, concat("beside an aggregate, OVER or another array, write ", call.text,
                                                  "() in FROM: FROM t, ", call.text,
                                                  "(t.items) AS item. To pair two arrays, give each WITH ORDINALITY AS "
                                                  "a(item, place), and compare the places"));
        for (const syntax::Item& other : select_.items)
            if (other.value != nullptr && tree_.text(other.span) == tree_.text(call.span)) name_item(other, call.text);
        const std::size_t end = tree_.tokens[(select_.from.empty() ? select_.items_end : select_.from_end) - 1].end();
        edits_.push_back({Edit::Order::closes_query, end, end,
                          concat(select_.from.empty() ? " FROM " : ", ", tree_.text(call.span), " AS ", name)});
        return write_stars(nullptr, "");
    }

    Status respell_table(const syntax::Table& table, const FindShape* find) {
        const bool is_numbered = has_ordinality(table);
        if (table.columns.size() > (is_numbered ? 2U : 1U))
            return tree_.error(table.span.first,
                               concat(table.name, "() has one column, and WITH ORDINALITY adds one for the position"));
        const std::string qualifier = table.qualifier(), alias = quoted_name(qualifier);
        const bool is_value = table.columns.empty() && lower_ascii(table.name).starts_with("json");
        const std::string name = !table.columns.empty() ? table.columns[0] : is_value ? "value" : qualifier;
        const std::string element = concat(alias, ".", find != nullptr ? "value" : quoted_name(name));
        const std::string position_name = table.columns.size() > 1 ? table.columns[1] : "ordinality";
        const std::string position = concat(
            "(CAST(", alias, ".", find != nullptr ? "key" : quoted_name(qualifier + " key"), " AS INTEGER) + 1)");
        const std::size_t call_end = tree_.tokens[table.span.last - (is_numbered ? 3 : 1)].end();
        edits_.push_back(replacing(tree_, {table.span.first, table.span.first + 1}, "json_each"));
        edits_.push_back({Edit::Order::closes, call_end, tree_.tokens[table.end - 1].end(),
                          find != nullptr ? " AS " + alias
                                          : concat(" AS ", alias, "(", quoted_name(qualifier + " key"), ", ",
                                                   quoted_name(name), ", ", quoted_name(qualifier + " type"), ")")});
        const FromColumns from = find != nullptr ? TRY(FromColumns::of(tree_, select_, *find)) : FromColumns();
        const std::vector<const syntax::Expr*> names = TRY(used_names(find));
        for (const syntax::Expr* used : names) {
            const std::string& first = used->path[0].text;
            const syntax::Table* owner = owner_of(first, from, table);
            const bool sees_table = used->span.first < table.span.first || used->span.first >= table.span.last;
            // In GROUP BY, an item's alias comes first in a view. In a query, it only does so if the function's columns
            // have no list, because users rarely know that the element is called `value`.
            const bool is_taken =
                owner != nullptr || ((find == nullptr || table.columns.empty()) && grouped_item(*used) != nullptr);
            const bool is_element = names_column(*used, table, name, is_taken) ||
                                    (used->path.size() == 1 && owner == nullptr && same_word(first, qualifier));
            if (is_numbered && sees_table && names_column(*used, table, position_name, is_taken))
                replace_name(*used, position);
            else if (is_element && sees_table)
                replace_name(*used, element);
            else if (find != nullptr && from.qualifying(*used) == nullptr &&
                     types::has_word("key value type atom id parent fullkey path json root", lower_ascii(first)))
                TRY(keep_meaning(*used, owner, from));
            else if (const syntax::Item* item = grouped_item(*used); item != nullptr && find == nullptr && is_value)
                replace_by_number(*used, *item);
        }
        return write_stars(&table,
                           concat(element, " AS ", quoted_name(name),
                                  is_numbered ? concat(", ", position, " AS ", quoted_name(position_name)) : ""));
    }

    // Also those in subqueries that lack such a column. A view's planner finds those by itself.
    Result<std::vector<const syntax::Expr*>> used_names(const FindShape* find) {
        std::vector<const syntax::Expr*> names;
        std::vector<const syntax::Query*> subqueries;
        for (const syntax::Expr* clause : clauses_) {
            walk(*clause, [&](const syntax::Expr& part) {
                if (part.kind == syntax::Kind::column) names.push_back(&part);
                if (part.query != nullptr && find != nullptr) subqueries.push_back(part.query);
                return true;
            });
        }
        const auto is_in = [](TokenSpan inner, TokenSpan outer) {
            return inner.first >= outer.first && inner.last <= outer.last;
        };
        for (const syntax::Query* subquery : subqueries) {
            std::vector<const syntax::Expr*> inner;
            for (const syntax::Expr& expr : tree_.exprs)
                if (expr.kind == syntax::Kind::column && is_in(expr.span, subquery->span)) inner.push_back(&expr);
            for (const syntax::Select& select : tree_.selects) {
                if (!is_in(select.span, subquery->span)) continue;
                const FromColumns from = TRY(FromColumns::of(tree_, select, *find));
                std::erase_if(inner, [&](const syntax::Expr* name) {
                    return from.find(name->path[0].text) != nullptr || from.qualifying(*name) != nullptr ||
                           select.aliased(*name) != nullptr;
                });
            }
            names.insert(names.end(), inner.begin(), inner.end());
            inner_names_.insert(inner_names_.end(), inner.begin(), inner.end());
        }
        return names;
    }

    const syntax::Item* grouped_item(const syntax::Expr& used) const {
        const bool is_term = std::ranges::count(select_.group_by, &used) > 0;
        return is_term && std::ranges::count(select_.items, nullptr, &syntax::Item::value) == 0 ? select_.aliased(used)
                                                                                                : nullptr;
    }

    static const syntax::Table* owner_of(const std::string& name, const FromColumns& from, const syntax::Table& table) {
        for (const syntax::Table* other : from.tables)
            if (other != &table && other->form != syntax::Table::Form::function && from.find(name, other) != nullptr)
                return other;
        return nullptr;
    }

    void replace_name(const syntax::Expr& used, std::string text) {
        edits_.push_back(replacing(tree_, used.span, std::move(text)));
        if (const auto item = std::ranges::find(select_.items, &used, &syntax::Item::value);
            item != select_.items.end())
            name_item(*item, used.path.back().text);
    }

    void replace_by_number(const syntax::Expr& used, const syntax::Item& item) {
        edits_.push_back(replacing(tree_, used.span, concat(&item - select_.items.data() + 1)));
    }

    // The name is also that of a column of json_each(). It means a column of `owner`, an item, or a member of an event.
    Status keep_meaning(const syntax::Expr& used, const syntax::Table* owner, const FromColumns& from) {
        if (const syntax::Item* item = grouped_item(used); item != nullptr && owner == nullptr) {
            replace_by_number(used, *item);
            return {};
        }
        const std::string& name = used.path[0].text;
        const auto may_have_it = [&](const syntax::Table* table) {
            return table->form == syntax::Table::Form::function ? same_word(table->name, "json_each")
                                                                : owner == nullptr || from.find(name, table) != nullptr;
        };
        const syntax::Item* item = select_.aliased(used);
        const bool is_alias = owner == nullptr && item != nullptr && used.span.first >= item->span.last;
        const syntax::Table* meant = owner != nullptr ? owner : from.tables[0];
        if (is_alias || (owner == nullptr && std::ranges::count(inner_names_, &used) > 0) ||
            std::ranges::count_if(from.tables, may_have_it) != 1 || !may_have_it(meant) || meant->qualifier().empty())
            return tree_.error(used.token, concat("ambiguous column name: ", name,
                                                  ". Beside unnest(), write it with the name of its table, or choose "
                                                  "another alias"));
        replace_name(used, concat(quoted_name(meant->qualifier()), ".", tree_.text(used.span)));
        return {};
    }

    const syntax::Tree& tree_;
    const syntax::Select& select_;
    std::vector<const syntax::Expr*> clauses_;
    std::vector<const syntax::Expr*> inner_names_;  // the used names that stand in subqueries
    std::vector<Edit> edits_;
};

}  // namespace

bool is_unnest_name(std::string_view name) {
    return types::has_word(
        "unnest arrayjoin explode json_array_elements jsonb_array_elements json_array_elements_text "
        "jsonb_array_elements_text",
        lower_ascii(name));
}

Result<std::vector<Edit>> respell_unnest(const syntax::Tree& tree, const FindShape* find) {
    for (const syntax::Query& query : tree.queries) {
        for (const syntax::Select* select : query.selects)
            if (std::vector<Edit> edits = TRY(Unnester(tree, query, *select).run(find)); !edits.empty()) return edits;
    }
    return std::vector<Edit>();
}

std::ptrdiff_t count_unnests(const syntax::Tree& tree) {
    std::ptrdiff_t count = std::ranges::count_if(tree.exprs, is_unnest_call);
    for (const syntax::Select& select : tree.selects)
        count += std::ranges::count_if(tables_of(select.from), is_unnest_table);
    return count;
}

}  // namespace weir::sql
