#include "statement/tokens/token_conditions.h"

#include "base/ascii.h"
#include "base/limits.h"
#include "base/text.h"
#include "binder/edits.h"
#include "syntax/parser.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <vector>

namespace weir::statement {
namespace {

class TokenConditions {
  public:
    TokenConditions(std::string_view text, const syntax::Tree& tree, std::span<const std::uint32_t> fixed)
        : text_(text), tree_(tree), fixed_(fixed) {}

    // Returns nullopt if the new text would be too long.
    std::optional<std::string> rewritten() {
        // The tree lists a SELECT after those that it reads, so the reverse order passes filters from the outside in.
        for (auto select = tree_.selects.rbegin(); select != tree_.selects.rend(); ++select)
            pass_filters_down(*select);
        for (const syntax::Select& select : tree_.selects) {
            note_risky_names(select);
            guard_conditions(select);
        }
        if (added_bytes_ + text_.size() > limits::sql_bytes_max) return std::nullopt;
        sql::keep_names(tree_, edits_);
        return sql::apply_edits(text_, 0, text_.size(), edits_).sql;
    }

  private:
    using Expr = syntax::Expr;
    using Kind = syntax::Kind;
    using Conditions = std::vector<const Expr*>;
    // `value = ?1` or `value IN (...)`, for a fixed parameter.
    struct Filter {
        const Expr* value = nullptr;  // null: the column `name` of the only table
        std::string name, test;
    };

    static bool is_column(const Expr& expr) { return expr.kind == Kind::column; }

    bool has_fixed(const Expr& expr) const {
        return std::ranges::any_of(tree_.exprs, [&](const Expr& one) {
            return one.kind == Kind::parameter && one.token >= expr.span.first && one.token < expr.span.last &&
                   std::ranges::count(fixed_, one.number) > 0;
        });
    }

    // Whether the expression is a constant that cannot be a time. A comparison with a time converts the other side, and
    // fails on text that is not a time.
    static bool is_plain_constant(const Expr* written) {
        const Expr& value = written->bare();
        if (value.kind == Kind::cast) return value.type->word != "date" && !value.type->word.starts_with("time");
        return value.kind == Kind::null || value.kind == Kind::number || value.kind == Kind::string ||
               value.kind == Kind::parameter;
    }

    // An equality of two columns counts as safe, because a join cannot use an equality that is inside a guard.
    static bool is_safe_comparison(const Expr& part) {
        using Op = syntax::Op;
        constexpr std::array operators{Op::equal,      Op::not_equal, Op::is,           Op::less,
                                       Op::less_equal, Op::greater,   Op::greater_equal};
        if (part.kind != Kind::between && part.kind != Kind::in_list && std::ranges::count(operators, part.op) == 0)
            return false;
        const auto columns = std::ranges::count_if(part.args, [](const Expr* one) { return is_column(one->bare()); });
        if (columns > 1) return part.is(Op::equal);
        return columns + std::ranges::count_if(part.args, is_plain_constant) == std::ssize(part.args);
    }

    // Whether a value in some row can make the condition fail. An expression that reads no column fails for all rows or
    // for none, so it needs no guard.
    static bool can_fail(const Expr& condition) {
        return contains(condition, [](const Expr& part) {
            constexpr std::array kinds{Kind::column, Kind::all_of, Kind::any_of, Kind::is_null, Kind::parentheses};
            const bool is_safe = std::ranges::count(kinds, part.kind) > 0 || part.op == syntax::Op::logical_not ||
                                 is_safe_comparison(part);
            return part.query != nullptr || (!is_safe && contains(part, is_column));
        });
    }

    // SQLite puts the expression of an alias, or of a subquery's column, in the place of its name.
    bool reads_risky_name(const Expr& expr) const {
        return contains(expr, [this](const Expr& part) {
            return is_column(part) && risky_names_.contains(lower_ascii(part.path.back().text));
        });
    }

    void note_risky_names(const syntax::Select& select) {
        const auto is_risky = [this](const syntax::Item& item) {
            return item.value != nullptr && (can_fail(*item.value) || reads_risky_name(*item.value));
        };
        for (const syntax::Table* table : tables_of(select.from)) {
            const std::vector<std::string>* names = nullptr;
            const syntax::Query* const query = own_query_of(*table, names);
            for (std::size_t i = 0; query != nullptr && i < std::min(names->size(), query->selects[0]->items.size());
                 ++i)
                if (is_risky(query->selects[0]->items[i])) risky_names_.insert(lower_ascii((*names)[i]));
        }
        for (const syntax::Item& item : select.items)
            if (item.alias && is_risky(item)) risky_names_.insert(lower_ascii(*item.alias));
    }

    // ---- Filters on the columns of subqueries

    // Whether it only reads a list parameter, which is written as SELECT value FROM json_each(?1).
    static bool is_constant_query(const syntax::Query& query) {
        const syntax::Select& select = *query.selects[0];
        return query.selects.size() == 1 && select.where == nullptr && select.from.size() == 1 &&
               select.from[0].args.size() == 1 && select.from[0].args[0]->kind == Kind::parameter;
    }

    std::optional<Filter> filter_of(const Expr& condition) const {
        const bool is_in = condition.kind == Kind::in_list ||
                           (condition.kind == Kind::in_query && is_constant_query(*condition.query));
        if (condition.is_negated || (!is_in && !condition.is(syntax::Op::equal)) || !has_fixed(condition))
            return std::nullopt;
        const Expr* const column = condition.args[is_in || is_column(*condition.args[0]) ? 0 : 1];
        const auto varies = [column](const Expr* side) {
            return side != column &&
                   contains(*side, [](const Expr& part) { return is_column(part) || part.query != nullptr; });
        };
        if (!is_column(*column) || column->path.size() > 2 || std::ranges::any_of(condition.args, varies))
            return std::nullopt;
        return Filter{column, column->path.back().text,
                      column == condition.args[0] ? std::string(tree_.text({column->span.last, condition.span.last}))
                                                  : concat("= ", tree_.text(condition.args[0]->span))};
    }

    // Returns the query of a subquery, or of a table of WITH that nothing else reads. Null: it is neither.
    const syntax::Query* own_query_of(const syntax::Table& table, const std::vector<std::string>*& names) const {
        names = &table.columns;
        if (table.form != syntax::Table::Form::name) return table.query;
        const auto has_name = [&table](const auto& other) { return sql::same_word(other.name, table.name); };
        std::ptrdiff_t readers = 0, definitions = 0;
        for (const syntax::Select& select : tree_.selects)
            for (const syntax::Table* other : tables_of(select.from))
                readers += has_name(*other) ? 1 : 0;
        const syntax::Query* found = nullptr;
        for (const syntax::Query& query : tree_.queries) {
            for (const syntax::CommonTable& common : query.with) {
                if (!has_name(common) || table.span.first < common.token || table.span.first >= query.span.last)
                    continue;
                ++definitions;
                found = common.query;
                if (table.columns.empty()) names = &common.columns;
            }
        }
        return readers == 1 && definitions == 1 ? found : nullptr;
    }

    // Whether a filter on one of the query's columns can move inside it without changing the rows that pass.
    static bool can_be_filtered(const syntax::Query& query) {
        const syntax::Select& select = *query.selects[0];
        const auto has_window = [](const Expr* part) { return contains(*part, &Expr::over); };
        return query.selects.size() == 1 && query.limit == nullptr && !select.from.empty() &&
               select.distinct_on.empty() && std::ranges::none_of(parts_of(select), has_window);
    }

    bool is_same_value(const Expr& a, const Expr& b) const {
        if (!is_column(a) || !is_column(b)) return tree_.text(a.span) == tree_.text(b.span);
        return sql::same_word(a.path.back().text, b.path.back().text) &&
               (a.path.size() == 1 || b.path.size() == 1 || sql::same_word(a.path[0].text, b.path[0].text));
    }

    // Whether a term of GROUP BY is this value, or else the column `name`. Recurses as deep as the parser allows.
    bool is_key(const syntax::Select& select, const Expr& written, const Expr* value, const std::string& name) const {
        const Expr& key = written.bare();
        if (key.kind == Kind::row || key.is_call("rollup") || key.is_call("cube"))
            return std::ranges::any_of(key.args, [&](const Expr* one) { return is_key(select, *one, value, name); });
        if (value == nullptr) return is_column(key) && sql::same_word(key.path.back().text, name);
        for (std::size_t i = 0; i < select.items.size() && select.items[i].value != nullptr; ++i) {
            const bool is_named =
                key.kind == Kind::number ? key.text == std::to_string(i + 1) : select.aliased(key) == &select.items[i];
            if (is_named && is_same_value(select.items[i].value->bare(), value->bare())) return true;
        }
        return is_same_value(key, value->bare());
    }

    // Whether a filter on this value, or else on the column `name`, keeps or drops each group as a whole. With min() or
    // max(), SQLite takes an ungrouped column from the row that they choose, and a filter could change that choice.
    bool keeps_groups(const syntax::Select& select, const Expr* value, const std::string& name) const {
        const auto chooses_a_row = [](const Expr* part) {
            return contains(*part, [](const Expr& one) {
                return (one.is_call("min") || one.is_call("max")) && one.args.size() == 1;
            });
        };
        if (select.groups_by_all) return value == nullptr || !chooses_a_row(value);
        if (select.group_by.empty())
            return select.having == nullptr && std::ranges::none_of(parts_of(select), chooses_a_row);
        return std::ranges::any_of(select.group_by, [&](const Expr* key) { return is_key(select, *key, value, name); });
    }

    void add_filter(const syntax::Select& select, const Expr* value, const Filter& filter) {
        if (keeps_groups(select, value, filter.name)) passed_[&select].push_back({value, filter.name, filter.test});
    }

    // Whether the name may be an alias that means something else than the column of that name.
    static bool may_be_alias(const syntax::Select& select, const Expr& name) {
        const syntax::Item* const item = select.aliased(name);
        return item != nullptr && !contains(*item->value, [&name](const Expr& part) {
                   return is_column(part) && sql::same_word(part.path.back().text, name.path[0].text);
               });
    }

    void pass_filter_to(const syntax::Table& table, const Filter& filter, bool is_its_column) {
        const std::vector<std::string>* names = nullptr;
        const syntax::Query* const query = own_query_of(table, names);
        if (query == nullptr || !can_be_filtered(*query)) return;
        const syntax::Select& select = *query->selects[0];
        bool has_star = false;
        for (std::size_t i = 0; i < select.items.size(); ++i) {
            const syntax::Item& item = select.items[i];
            has_star = has_star || item.value == nullptr;
            if (has_star && !names->empty()) return;
            if (item.value == nullptr) continue;
            const std::string name = i < names->size()        ? (*names)[i]
                                     : item.alias             ? *item.alias
                                     : is_column(*item.value) ? item.value->path.back().text
                                                              : "";
            if (sql::same_word(name, filter.name)) return add_filter(select, item.value, filter);
        }
        if (has_star && is_its_column && select.from.size() == 1) add_filter(select, nullptr, filter);
    }

    void pass_filters_down(const syntax::Select& select) {
        for (const Expr* condition : conjuncts(select.having)) {
            const std::optional<Filter> filter = filter_of(*condition);
            if (filter && !select.groups_by_all && select.aliased(*filter->value) == nullptr)
                add_filter(select, filter->value, *filter);
        }
        std::vector<Filter> filters = passed_[&select];
        for (const Expr* condition : conjuncts(select.where))
            if (auto filter = filter_of(*condition)) filters.push_back(std::move(*filter));
        for (const Filter& filter : filters) {
            if (filter.value != nullptr && (!is_column(*filter.value) || filter.value->path.size() > 2)) continue;
            const std::span<const syntax::Name> path =
                filter.value == nullptr ? std::span<const syntax::Name>() : filter.value->path;
            const Filter own{nullptr, path.empty() ? filter.name : path.back().text, filter.test};
            const bool is_of_table = filter.value == nullptr || !may_be_alias(select, *filter.value);
            for (const syntax::Table* table : tables_of(select.from)) {
                if (table->is_asof || table->keeps != syntax::Keeps::pairs) continue;
                if (path.size() < 2 || sql::same_word(path[0].text, table->qualifier()))
                    pass_filter_to(*table, own, path.size() == 2 || (select.from.size() == 1 && is_of_table));
            }
        }
    }

    // ---- Guards

    void add_text(sql::Edit::Order order, std::size_t at, std::string text) {
        added_bytes_ += text.size();
        if (added_bytes_ <= limits::sql_bytes_max) edits_.push_back({order, at, at, std::move(text)});
    }

    // Returns the expression's text, including the guards that have been added inside it.
    std::string text_of(const Expr& expr) {
        std::vector<sql::Edit> inside = edits_;
        return concat('(', sql::apply_edits(text_, tree_.begin(expr.span), tree_.end(expr.span), inside).sql, ')');
    }

    // time_bucket_gapfill() takes its range from such conditions, and would not find them inside a guard.
    bool bounds_filled_gaps(const Expr& condition) const {
        const auto is_compared = [&](const Expr* time) {
            return is_column(*time) && std::ranges::any_of(condition.args, [&](const Expr* side) {
                       return is_same_value(side->bare(), *time);
                   });
        };
        return std::ranges::any_of(tree_.exprs, [&](const Expr& call) {
            return call.is_call("time_bucket_gapfill") && std::ranges::any_of(call.args, is_compared);
        });
    }

    // Plans a CASE around each condition of `guarded` that can fail. The CASE first checks `tests`, and those of
    // `known` that select the token's rows. A row that fails one of these is dropped anyway.
    void guard(const Conditions& guarded, const Conditions& known, std::vector<std::string> tests) {
        Conditions own, own_that_can_fail, joining;
        for (const Expr* one : known) {
            if (has_fixed(*one))
                (can_fail(*one) ? own_that_can_fail : own).push_back(one);
            else if (one->is(syntax::Op::equal) && is_column(*one->args[0]) && is_column(*one->args[1]))
                joining.push_back(one);
        }
        // In a correlated subquery, only an equality with an outer column selects the token's rows.
        for (const Conditions* list : {&own, &joining})
            for (const Expr* one : *list)
                tests.push_back(text_of(*one));
        const std::size_t safe_tests = tests.size();
        for (const Expr* one : own_that_can_fail)
            tests.push_back(text_of(*one));
        for (const Expr* one : guarded) {
            const std::size_t count = has_fixed(*one) ? safe_tests : tests.size();
            const bool is_test = has_fixed(*one) || std::ranges::count(joining, one) > 0;
            if (count == 0 || !(can_fail(*one) || (!is_test && reads_risky_name(*one)))) continue;
            if (bounds_filled_gaps(*one)) continue;
            const std::vector<std::string> first(tests.begin(), tests.begin() + static_cast<std::ptrdiff_t>(count));
            pending_.push_back({one, join_with(first, " AND ")});
        }
    }

    void guard_conditions(const syntax::Select& select) {
        using Order = sql::Edit::Order;
        std::vector<std::string> passed;
        for (const Filter& filter : passed_[&select])
            passed.push_back(concat('(',
                                    filter.value != nullptr ? text_of(*filter.value) : sql::quoted_name(filter.name),
                                    ' ', filter.test, ')'));
        const std::vector<const syntax::Table*> tables = tables_of(select.from);
        const auto is_inner = [](const syntax::Table* table) {
            return table->join < syntax::Join::left && !table->is_asof && table->keeps == syntax::Keeps::pairs;
        };
        const bool are_all_inner = tables.size() == select.from.size() && std::ranges::all_of(tables, is_inner);
        Conditions all = conjuncts(select.where);
        for (const syntax::Table* table : tables) {
            const Conditions on = conjuncts(table->on);
            if (are_all_inner) all.insert(all.end(), on.begin(), on.end());
            if (!are_all_inner && !table->is_asof) guard(on, on, {});
        }
        guard(all, all, passed);
        // SQLite would conclude from `shop = ?1` that the guard is always true, and remove it. likely() prevents that,
        // and still lets SQLite use an index.
        Conditions fixing = all;
        std::erase_if(fixing, [this](const Expr* one) {
            return !has_fixed(*one) || can_fail(*one) || (!one->is(syntax::Op::equal) && one->kind != Kind::in_list);
        });
        const std::string filters = concat("likely", join_with(passed, " AND likely"));
        if (!passed.empty() && select.where == nullptr)
            add_text(Order::closes_query, tree_.end({select.from_end - 1, select.from_end}), " WHERE " + filters + ' ');
        const bool wraps_where = !passed.empty() && select.where != nullptr;
        if (wraps_where) add_text(Order::opens, tree_.begin(select.where->span), filters + " AND (");
        for (const auto& [condition, tests] : std::exchange(pending_, {})) {
            add_text(Order::opens, tree_.begin(condition->span), concat("CASE WHEN ", tests, " THEN ("));
            add_text(Order::closes, tree_.end(condition->span), ") END ");
        }
        for (const Expr* one : fixing) {
            add_text(Order::opens, tree_.begin(one->span), "likely(");
            add_text(Order::closes, tree_.end(one->span), ")");
        }
        if (wraps_where) add_text(Order::closes, tree_.end(select.where->span), ")");
    }

    const std::string_view text_;
    const syntax::Tree& tree_;
    const std::span<const std::uint32_t> fixed_;
    std::map<const syntax::Select*, std::vector<Filter>> passed_;  // by the SELECT that reads this one
    std::vector<std::pair<const Expr*, std::string>> pending_;     // conditions of this SELECT, and their guards
    std::set<std::string> risky_names_;  // of expressions that can fail, in the SELECTs so far. In lower case
    std::vector<sql::Edit> edits_;
    std::size_t added_bytes_ = 0;
};

}  // namespace

std::string with_token_conditions_first(const std::string& text, std::span<const std::uint32_t> fixed) {
    const auto parsed = syntax::read_query(text, syntax::Grammar::weir);
    if (!parsed) return text;
    return TokenConditions(text, parsed.value().tree, fixed).rewritten().value_or(text);
}

}  // namespace weir::statement
