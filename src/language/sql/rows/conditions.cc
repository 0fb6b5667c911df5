#include "sql/rows/conditions.h"

#include "binder/tokens.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <utility>

namespace weir::sql {
namespace {

bool is_same_condition(const RowCondition& a, const RowCondition& b) {
    const bool are_mirrored = !a.sides.empty() && !b.sides.empty() && a.sides[0].text.sql == b.sides[1].text.sql &&
                              a.sides[1].text.sql == b.sides[0].text.sql;
    const bool have_same_sides = !a.sides.empty() && !b.sides.empty() && a.sides[0].text.sql == b.sides[0].text.sql &&
                                 a.sides[1].text.sql == b.sides[1].text.sql;
    return are_mirrored || have_same_sides || a.whole.text.sql == b.whole.text.sql;
}

// The inputs that are joined so far.
class JoinOrder {
  public:
    JoinOrder(const std::vector<RowRelation>& inputs, const RowConditions& conditions)
        : inputs_(inputs), conditions_(conditions) {}

    const std::vector<std::size_t>& order() const { return order_; }

    void add(std::size_t input) {
        order_.push_back(input);
        std::ranges::copy(inputs_[input].columns, std::back_inserter(joined_.columns));
    }

    bool has_key_of(std::size_t input) const {
        return find_whole_key(inputs_[input], joined_, conditions_).has_value();
    }

    bool has_equality_with(std::size_t input) const {
        return std::ranges::any_of(conditions_, [&](const RowCondition& one) {
            const std::optional<std::size_t> side = one.side_of(inputs_[input]);
            return side && one.sides[1 - *side].reads(joined_) && one.sides[1 - *side].is_over(joined_);
        });
    }

    // Adds the first remaining input that passes the test. Returns whether there is one.
    bool add_first(const std::function<bool(std::size_t)>& test) {
        for (std::size_t input = 0; input < inputs_.size(); ++input) {
            if (std::ranges::count(order_, input) > 0 || !test(input)) continue;
            add(input);
            return true;
        }
        return false;
    }

    void follow_keys() {
        while (add_first([this](std::size_t input) { return has_key_of(input); })) {
        }
    }

  private:
    const std::vector<RowRelation>& inputs_;
    const RowConditions& conditions_;
    RowRelation joined_;
    std::vector<std::size_t> order_;
};

}  // namespace

RowText::RowText(Placed written) : text(std::move(written)) {
    for (const Token& token : names_in(text.sql))
        if (token.kind == TokenKind::quoted && token.text.find('#') != std::string_view::npos)
            ids.push_back(token_value(token));
}

bool RowText::is_over(const RowRelation& rows) const {
    return std::ranges::all_of(ids, [&rows](const std::string& id) { return rows.place_of(id).has_value(); });
}

bool RowText::reads(const RowRelation& rows) const {
    return std::ranges::any_of(ids, [&rows](const std::string& id) { return rows.place_of(id).has_value(); });
}

bool RowText::reads(const RowColumn& column) const {
    return std::ranges::count(ids, column.id) > 0;
}

std::optional<std::size_t> RowCondition::side_of(const RowRelation& rows) const {
    for (std::size_t side = 0; side < sides.size(); ++side)
        if (sides[side].reads(rows) && sides[side].is_over(rows) && !sides[1 - side].reads(rows)) return side;
    return std::nullopt;
}

RowCondition equality_of(const Placed& left, const Placed& right) {
    Placed whole{concat("(", left.sql, "\n) = (", right.sql, "\n)"), left.places};
    for (auto& [at, origin] : whole.places)
        ++at;
    return {RowText(std::move(whole)), {RowText(left), RowText(right)}};
}

Result<RowCondition> write_condition(RowScope& scope, const syntax::Expr& expr) {
    RowCondition made{RowText(TRY(scope.write(expr))), {}, &expr};
    // Keys are single values, and are compared as bytes.
    const auto is_no_key = [](const syntax::Expr& part) {
        return part.kind == syntax::Kind::collate || part.kind == syntax::Kind::row;
    };
    if (!expr.is(syntax::Op::equal) || contains(expr, is_no_key) || scope.grouped.replaced.contains(&expr)) return made;
    for (const syntax::Expr* side : expr.args)
        made.sides.emplace_back(TRY(scope.write(*side)));
    return made;
}

Status add_common_conditions(RowScope& scope, const syntax::Expr& expr, RowConditions& conditions) {
    if (expr.kind != syntax::Kind::any_of || scope.grouped.replaced.contains(&expr)) return {};
    RowConditions common;
    for (const syntax::Expr* branch : expr.args) {
        RowConditions own;
        for (const syntax::Expr* part : syntax::conjuncts(branch))
            own.push_back(TRY(write_condition(scope, *part)));
        if (branch == expr.args[0]) common = own;
        std::erase_if(common, [&own](const RowCondition& one) {
            return std::ranges::none_of(own,
                                        [&one](const RowCondition& other) { return is_same_condition(one, other); });
        });
    }
    std::ranges::move(common, std::back_inserter(conditions));
    return {};
}

bool has_subquery(const syntax::Expr& expr) {
    return contains(expr, [](const syntax::Expr& part) { return part.query != nullptr; });
}

std::optional<std::vector<KeyEquality>> find_whole_key(const RowRelation& keyed, const RowRelation& known,
                                                       const RowConditions& conditions) {
    std::vector<KeyEquality> found;
    for (std::size_t part = 0; part < keyed.key.size(); ++part) {
        for (std::size_t i = 0; i < conditions.size() && found.size() == part; ++i) {
            const std::optional<std::size_t> side = conditions[i].side_of(keyed);
            if (!side || conditions[i].is_converted[*side] || !conditions[i].sides[1 - *side].is_over(known)) continue;
            const int column = keyed.column_of(conditions[i].sides[*side].text.sql);
            if (column >= 0 && keyed.columns[static_cast<std::size_t>(column)].part == static_cast<int>(part))
                found.push_back({i, *side});
        }
        if (found.size() == part) return std::nullopt;
    }
    return found;
}

std::vector<std::size_t> choose_join_order(const std::vector<RowRelation>& inputs, const RowConditions& conditions) {
    std::size_t best_start = 0, best_reach = 0;
    for (std::size_t start = 0; start < inputs.size() && best_reach < inputs.size(); ++start) {
        JoinOrder trial(inputs, conditions);
        trial.add(start);
        trial.follow_keys();
        if (trial.order().size() <= best_reach) continue;
        best_start = start;
        best_reach = trial.order().size();
    }
    JoinOrder chosen(inputs, conditions);
    chosen.add(best_start);
    do
        chosen.follow_keys();
    while (chosen.add_first([&chosen](std::size_t input) { return chosen.has_equality_with(input); }) ||
           chosen.add_first([](std::size_t) { return true; }));
    return chosen.order();
}

}  // namespace weir::sql
