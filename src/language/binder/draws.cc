#include "binder/draws.h"

#include "base/number_text.h"
#include "base/text.h"
#include "binder/clauses/spellings.h"
#include "types/functions.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>

namespace weir::sql {
namespace {

using DrawnExprs = std::vector<const syntax::Expr*>;

constexpr std::size_t once_columns = 16;  // of weir_once

bool lies_in(std::size_t token, TokenSpan span) {
    return token >= span.first && token < span.last;
}

// FROM can compute such a call, because it reads nothing.
bool is_movable_chance(const syntax::Expr& call) {
    return is_chance_call(call) && std::ranges::all_of(call.args, [](const syntax::Expr* argument) {
               return argument->kind == syntax::Kind::number;
           });
}

bool is_draw(const syntax::Expr& expr) {
    return expr.is_call("ifnull") && expr.args.size() == 2 && is_movable_chance(*expr.args[0]) &&
           (expr.args[1]->kind == syntax::Kind::number || expr.args[1]->kind == syntax::Kind::blob);
}

bool has_same_tokens(const syntax::Tree& tree, const syntax::Expr& a, const syntax::Expr& b) {
    const auto tokens = [&tree](TokenSpan span) { return tree.tokens.subspan(span.first, span.last - span.first); };
    return std::ranges::equal(tokens(a.span), tokens(b.span), [](const Token& x, const Token& y) {
        return x.is_name() && y.is_name() ? same_word(token_value(x), token_value(y)) : x.text == y.text;
    });
}

DrawnExprs sort_terms(const syntax::Query& query) {
    DrawnExprs terms;
    for (const syntax::Sort& sort : query.order_by)
        terms.push_back(sort.value);
    return terms;
}

// The expressions of the terms of GROUP BY, also where a term is an item's position or alias.
DrawnExprs group_expressions(const syntax::Select& select) {
    DrawnExprs keys;
    for (const syntax::Expr* term : select.group_by) {
        const std::size_t place = term->kind == syntax::Kind::number ? leading_number<std::size_t>(term->text) : 0;
        const syntax::Item* item =
            place > 0 && place <= select.items.size() ? &select.items[place - 1] : select.aliased(*term);
        keys.push_back(item != nullptr && item->value != nullptr ? &item->value->bare() : &term->bare());
    }
    return keys;
}

// Gives the calls of each term that repeats another the numbers of that one's calls.
void number_repeats(const syntax::Tree& tree, const syntax::Query& query, const syntax::Select& select,
                    DrawNumbers& numbers) {
    const auto follow = [&](const syntax::Expr& copy, const syntax::Expr& original) {
        auto call = numbers.lower_bound(copy.span.first);
        if (call == numbers.end() || call->first >= copy.span.last || !has_same_tokens(tree, copy, original))
            return false;
        for (auto first = numbers.lower_bound(original.span.first);
             first != numbers.end() && first->first < original.span.last && call != numbers.end(); ++first, ++call)
            call->second = first->second;
        return true;
    };
    DrawnExprs items, terms = sort_terms(query);
    terms.insert(terms.end(), select.distinct_on.begin(), select.distinct_on.end());
    for (const syntax::Item& item : select.items)
        if (item.value != nullptr) items.push_back(&item.value->bare());
    DrawnExprs results = items;
    results.insert(results.end(), terms.begin(), terms.end());
    if (select.having != nullptr) results.push_back(select.having);
    for (const syntax::Expr* key : group_expressions(select))
        for (const syntax::Expr* result : contains(*key, is_chance_call) ? results : DrawnExprs())
            walk(*result, [&](const syntax::Expr& part) { return !is_aggregate_call(part) && !follow(part, *key); });
    for (const syntax::Expr* term : terms)
        (void)std::ranges::any_of(items, [&](const syntax::Expr* item) { return follow(term->bare(), *item); });
}

// The draws of one SELECT, or of one value of VALUES.
class RowDraws {
  public:
    explicit RowDraws(const syntax::Tree& tree) : tree_(tree) {}

    // `must_move`: SQLite would not compute `value` once for each row.
    void add(const syntax::Expr* value, bool must_move) {
        if (value == nullptr) return;
        walk(*value, [&](const syntax::Expr& part) {
            if (!is_draw(part)) return true;
            Draw& draw = draws_[tree_.text(part.span)];
            draw.must_move = draw.must_move || must_move || !draw.copies.empty();
            draw.copies.push_back(&part);
            return false;
        });
    }

    // Makes the copies read tables, and returns those for FROM. Empty: no draw has to move.
    std::string move(std::vector<Edit>& edits) const {
        std::vector<std::vector<std::string>> tables;
        for (const auto& [text, draw] : draws_) {
            if (!draw.must_move) continue;
            if (tables.empty() || tables.back().size() == once_columns) tables.emplace_back();
            const std::string& call = tables.back().emplace_back(tree_.text(draw.copies[0]->args[0]->span));
            const std::string read =
                concat("ifnull(\"draws ", tables.size(), "\".\"value ", tables.back().size(), "\", ", call, ")");
            for (const syntax::Expr* copy : draw.copies)
                edits.push_back(replacing(tree_, copy->span, read));
        }
        std::string from;
        for (std::size_t i = 0; i < tables.size(); ++i)
            append_all(from, i == 0 ? "" : " CROSS JOIN ", "weir_once(", join_with(tables[i], ", "), ") AS \"draws ",
                       i + 1, "\"");
        return from;
    }

  private:
    struct Draw {
        DrawnExprs copies;
        bool must_move = false;
    };
    const syntax::Tree& tree_;
    std::map<std::string_view, Draw> draws_;  // by their text
};

Edit text_before(const syntax::Tree& tree, TokenSpan span, std::string text) {
    return {Edit::Order::closes, tree.begin(span), tree.begin(span), std::move(text)};
}

Edit clause_behind(const syntax::Tree& tree, TokenSpan span, std::string text) {
    return {Edit::Order::closes_query, tree.end(span), tree.end(span), std::move(text)};
}

void move_draws_of_values(const syntax::Tree& tree, const DrawnExprs& values, std::vector<Edit>& edits) {
    for (const syntax::Expr* value : values) {
        RowDraws draws(tree);
        draws.add(value, false);
        if (const std::string from = draws.move(edits); !from.empty())
            edits.insert(edits.end(), {text_before(tree, value->span, "(SELECT "),
                                       clause_behind(tree, value->span, concat(" FROM ", from, ")"))});
    }
}

// Returns the ON that means the same as a WHERE, so that it can read tables behind its own. Null: there is none.
const syntax::Expr* last_condition(const syntax::Select& select) {
    const auto keeps_right = [](const syntax::Table* table) {
        return table->join == syntax::Join::right || table->join == syntax::Join::full;
    };
    return select.from.empty() || select.from.back().join == syntax::Join::left ||
                   std::ranges::any_of(tables_of(select.from), keeps_right)
               ? nullptr
               : select.from.back().on;
}

void move_draws(const syntax::Tree& tree, const syntax::Query& query, const syntax::Select& select,
                std::vector<Edit>& edits) {
    const bool is_sorted = query.selects.size() == 1;
    const TokenSpan clauses{select.items_end, is_sorted ? query.order_end : select.span.last};
    RowDraws draws(tree);
    for (const syntax::Item& item : select.items) {
        if (item.value == nullptr || !contains(*item.value, is_draw)) continue;
        const auto names_it = [&](const syntax::Expr& name) {
            return lies_in(name.token, clauses) && select.aliased(name) == &item;
        };
        draws.add(item.value, !select.group_by.empty() || std::ranges::any_of(tree.exprs, names_it));
    }
    // SQLite tests a condition that reads no column in the outermost loop of a join.
    draws.add(select.where, tables_of(select.from).size() > 1);
    draws.add(last_condition(select), true);
    for (const syntax::Expr* part : parts_of(select))
        if (part->span.first >= select.where_end) draws.add(part, false);
    for (const syntax::Expr* term : is_sorted ? sort_terms(query) : DrawnExprs())
        draws.add(term, false);
    if (const std::string from = draws.move(edits); !from.empty())
        edits.push_back(clause_behind(tree, {select.span.first, select.from_end},
                                      (select.from.empty() ? " FROM " : " CROSS JOIN ") + from));
}

// SQLite merges no subquery with an OFFSET into its reader, and copies no condition into it. Its rows still stream.
// Without a join, a subquery that only filters by chance can be merged.
void keep_apart(const syntax::Tree& tree, const syntax::Query& query, bool has_join, std::vector<Edit>& edits) {
    const auto shows = [&](const syntax::Expr& call) {
        return is_chance_call(call) && std::ranges::any_of(query.selects, [&](const syntax::Select* select) {
                   const bool is_all = has_join || !select->rows.empty();
                   return lies_in(call.token, {select->span.first, is_all ? select->span.last : select->items_end});
               });
    };
    if (query.offset != nullptr || std::ranges::none_of(tree.exprs, shows)) return;
    const bool ends_in_values = !query.selects.back()->rows.empty();  // which takes no LIMIT
    if (ends_in_values) edits.push_back(text_before(tree, query.span, "SELECT * FROM ("));
    edits.push_back(clause_behind(
        tree, query.span, concat(ends_in_values ? ")" : "", query.limit == nullptr ? " LIMIT -1" : "", " OFFSET 0")));
}

// SQLite would compute a table of WITH again each time that a correlated subquery reads it.
bool must_be_stored(const syntax::Tree& tree, const syntax::CommonTable& common) {
    const auto is_own_chance = [&](const syntax::Expr& call) {
        return is_chance_call(call) && lies_in(call.token, common.query->span);
    };
    const auto is_read_within = [&](const syntax::Expr& value) {
        return value.query != nullptr && !lies_in(common.token, value.query->span);
    };
    return !common.is_materialized && std::ranges::any_of(tree.exprs, is_own_chance) &&
           std::ranges::any_of(tree.exprs, is_read_within);
}

}  // namespace

bool is_chance_call(const syntax::Expr& expr) {
    const types::Function* function =
        expr.kind == syntax::Kind::call ? types::find_function(expr.text, expr.args.size()) : nullptr;
    return function != nullptr && function->flows == types::Flows::chance;
}

DrawNumbers draw_numbers(const syntax::Tree& tree) {
    DrawNumbers numbers;
    for (const syntax::Expr& call : tree.exprs)
        if (is_chance_call(call)) numbers.emplace(call.token, call.token);
    if (numbers.size() < 2) return numbers;
    for (const syntax::Query& query : tree.queries)
        for (const syntax::Select* select : query.selects)
            number_repeats(tree, query, *select, numbers);
    return numbers;
}

std::vector<Edit> number_draws(const syntax::Tree& tree) {
    const DrawNumbers numbers = draw_numbers(tree);
    std::set<const syntax::Expr*> numbered;
    for (const syntax::Expr& expr : tree.exprs)
        if (is_draw(expr)) numbered.insert(expr.args[0]);
    std::vector<Edit> edits;
    for (const syntax::Expr& call : tree.exprs) {
        if (!is_movable_chance(call) || numbered.contains(&call)) continue;
        const std::size_t number = numbers.at(call.token), begin = tree.begin(call.span), end = tree.end(call.span);
        // The number has the call's type. A BLOB needs an even count of digits.
        const std::string literal = call.args.empty() ? concat(number) : concat("x'", number, number, "'");
        edits.insert(edits.end(), {{Edit::Order::opens, begin, begin, "ifnull("},
                                   {Edit::Order::closes, end, end, concat(", ", literal, ")")}});
    }
    if (!edits.empty()) keep_names(tree, edits);
    return edits;
}

bool draws_twice_in_join(const syntax::Tree& tree) {
    std::vector<Edit> edits;
    for (const syntax::Select& select : tree.selects) {
        RowDraws draws(tree);
        for (const syntax::Table* table : tables_of(select.from))
            if (table->on != last_condition(select)) draws.add(table->on, false);
        if (!draws.move(edits).empty()) return true;
    }
    return false;
}

std::vector<Edit> draw_once(const syntax::Tree& tree) {
    std::vector<Edit> edits;
    bool has_join = false;
    for (const syntax::Query& query : tree.queries) {
        for (const syntax::Select* select : query.selects) {
            has_join = has_join || tables_of(select->from).size() > 1;
            if (select->rows.empty()) move_draws(tree, query, *select, edits);
            if (!select->rows.empty()) move_draws_of_values(tree, parts_of(*select), edits);
            for (const syntax::Table* table : tables_of(select->from))
                move_draws_of_values(tree, table->args, edits);
        }
    }
    for (const syntax::Select& select : tree.selects)
        for (const syntax::Table* table : tables_of(select.from))
            if (table->query != nullptr) keep_apart(tree, *table->query, has_join, edits);
    for (const syntax::Query& query : tree.queries) {
        for (const syntax::CommonTable& common : query.with) {
            const std::size_t open = common.query->span.first - 1;
            if (must_be_stored(tree, common)) edits.push_back(text_before(tree, {open, open + 1}, " MATERIALIZED "));
            keep_apart(tree, *common.query, has_join, edits);
        }
    }
    return edits;
}

}  // namespace weir::sql
