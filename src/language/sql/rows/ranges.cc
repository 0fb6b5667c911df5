// What a join of a row view takes from comparisons between its sides: the ranges by which it finds partners, and the
// times of ASOF.
//
// Both come from the bound condition, so they have the conversions that the condition itself has.
#include "sql/rows/planner.h"
#include "syntax/parser.h"
#include "types/type.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <utility>

namespace weir::sql {
namespace {

// A comparison of a value of the left side with one of the right side.
struct SideOrder {
    std::array<TypedTerm, 2> values;
    std::size_t lower = 0;  // the side whose value must not be above the other
    bool is_strict = false;
    bool is_open = false;     // it may also hold if a value is NULL
    bool reads_left = true;   // otherwise the left value is a constant
    bool is_by_time = false;  // the right value is a column with times
};

// Finds such comparisons in one condition.
class SideOrders {
  public:
    // Both arguments outlive it.
    SideOrders(const std::array<RowRelation, 2>& sides, const syntax::Tree& tree) : sides_(sides), tree_(tree) {}

    std::vector<SideOrder> of(const syntax::Expr& condition) const {
        std::vector<SideOrder> all;
        const auto add = [&all](std::optional<SideOrder> order) {
            if (order) all.push_back(std::move(*order));
        };
        for (const syntax::Expr* test : syntax::conjuncts(&condition)) {
            if (test->kind == syntax::Kind::between && !test->is_negated) {
                add(ordered(*test->args[1], *test->args[0], false));
                add(ordered(*test->args[0], *test->args[2], false));
            } else if (test->kind == syntax::Kind::any_of && test->args.size() == 2) {
                add(open_comparison(test->args[0]->bare(), test->args[1]->bare()));
                add(open_comparison(test->args[1]->bare(), test->args[0]->bare()));
            } else {
                add(comparison(*test));
            }
        }
        return all;
    }

    std::optional<SideOrder> comparison(const syntax::Expr& test) const {
        using syntax::Op;
        if (test.is(Op::less) || test.is(Op::less_equal))
            return ordered(*test.args[0], *test.args[1], test.is(Op::less));
        if (!test.is(Op::greater) && !test.is(Op::greater_equal)) return std::nullopt;
        return ordered(*test.args[1], *test.args[0], test.is(Op::greater));
    }

  private:
    bool reads(const syntax::Expr& value, std::size_t side) const {
        return contains(value, [&](const syntax::Expr& part) {
            return !part.path.empty() && sides_[side].place_of(part.path[0].text).has_value();
        });
    }

    TypedTerm term_of(const syntax::Expr& value, std::size_t side) const {
        const std::string sql(tree_.text(value.bare().span));
        const auto column = value.bare().path.empty() ? std::nullopt : sides_[side].place_of(value.bare().path[0].text);
        if (!column) return {{-1, sql}, {}, sql};
        return {{static_cast<int>(*column)}, sides_[side].columns[*column].type, sql};
    }

    std::optional<SideOrder> ordered(const syntax::Expr& low, const syntax::Expr& high, bool is_strict) const {
        const std::size_t lower = reads(low, 1) ? 1 : 0;
        const syntax::Expr &left = lower == 0 ? low : high, &right = lower == 0 ? high : low;
        const auto is_collated = [](const syntax::Expr& part) {
            return part.kind == syntax::Kind::collate || part.kind == syntax::Kind::row;
        };
        if (reads(left, 1) || reads(right, 0) || !reads(right, 1) || contains(low, is_collated) ||
            contains(high, is_collated))
            return std::nullopt;
        SideOrder order{{term_of(left, 0), term_of(right, 1)}, lower, is_strict, false, reads(left, 0)};
        for (std::size_t side = 0; side < 2; ++side) {
            if (order.values[side].term.column < 0) continue;
            const record::Column column = column_of_type({}, order.values[side].type);
            order.is_by_time =
                side == 1 && (column.has_microseconds() || types::type_of(column) == types::Type::timestamp);
            // SQLite converts an expression to text if it compares that with a text column.
            TypedTerm& other = order.values[1 - side];
            if (column.type == record::ColumnType::text && other.term.column < 0)
                other.term.sql = other.sql = concat("CAST(", other.sql, "\n AS TEXT)");
        }
        return order;
    }

    // `x IS NULL OR a < b`, which is how a range without an end is usually written.
    std::optional<SideOrder> open_comparison(const syntax::Expr& is_null, const syntax::Expr& test) const {
        const bool asks_for_null = is_null.kind == syntax::Kind::is_null ||
                                   (is_null.is(syntax::Op::is) && is_null.args[1]->kind == syntax::Kind::null);
        std::optional<SideOrder> order = asks_for_null && !is_null.is_negated ? comparison(test) : std::nullopt;
        if (!order || reads(*is_null.args[0], 0) == reads(*is_null.args[0], 1)) return std::nullopt;
        const std::size_t side = reads(*is_null.args[0], 0) ? 0 : 1;
        TypedTerm& value = order->values[side];
        if (const std::string tested = term_of(*is_null.args[0], side).sql; tested != value.sql) {
            value.sql = concat("CASE WHEN (", tested, "\n) IS NOT NULL THEN ", value.sql, "\nEND");
            value.term = {-1, value.sql};
        }
        order->is_open = true;
        return order;
    }

    const std::array<RowRelation, 2>& sides_;
    const syntax::Tree& tree_;
};

// Returns, for each side, a comparison in which it is the lower one, or null. Two that have a value in common come
// first, because that value then lies in a range of the other side.
std::array<const SideOrder*, 2> choose_range_ends(const std::vector<SideOrder>& orders) {
    std::array<const SideOrder*, 2> chosen = {};
    for (const SideOrder& one : orders) {
        if (chosen[one.lower] == nullptr) chosen[one.lower] = &one;
        for (const SideOrder& other : orders)
            if (one.lower == 0 && other.lower == 1 &&
                (one.values[0].term == other.values[0].term || one.values[1].term == other.values[1].term))
                return {&one, &other};
    }
    return chosen;
}

// Returns the comparison that the whole text is. Nothing: it is none between the two sides.
std::optional<SideOrder> side_order_in(const std::array<RowRelation, 2>& sides, const std::string& sql,
                                       syntax::Grammar grammar) {
    const auto read = syntax::read_expression(sql, grammar);
    return read ? SideOrders(sides, read.value().tree).comparison(read.value().root->bare()) : std::nullopt;
}

RowRelation both_sides_of(const std::array<RowRelation, 2>& sides) {
    RowRelation both = sides[0];
    std::ranges::copy(sides[1].columns, std::back_inserter(both.columns));
    return both;
}

}  // namespace

Status RowViewPlanner::add_ranges(JoinSides& sides, const RowConditions& conditions, RowJoin& join) {
    const std::string test = TRY(test_of(both_sides_of(sides.rows), conditions));
    const auto read = syntax::read_expression(test, syntax::Grammar::sqlite);
    if (!read) return {};
    std::vector<SideOrder> orders = SideOrders(sides.rows, read.value().tree).of(*read.value().root);
    std::erase_if(orders, [](const SideOrder& one) { return !one.reads_left; });
    if (orders.empty()) return {};
    std::array<RowRange, 2> ranges = {};
    for (const SideOrder* order : choose_range_ends(orders)) {
        for (std::size_t side = 0; order != nullptr && side < 2; ++side)
            ranges[side][side == order->lower ? 0 : 1] = {
                static_cast<int>(place(sides.maps[side], order->values[side])), order->is_open};
    }
    // Rows are stored by their low ends. With one comparison, the other side has no high end for this to exceed.
    for (RowRange& range : ranges)
        if (range[0].column < 0) range[0] = range[1];
    join.ranges = ranges;
    return {};
}

// As in a query, the time is the first comparison that reads the left side, is of a TIMESTAMP, and looks back.
Result<RowAsOf> RowViewPlanner::take_as_of(JoinSides& sides, RowConditions& conditions, std::size_t token) {
    auto best = conditions.end();
    int best_rank = -1;
    for (auto one = conditions.begin(); one != conditions.end(); ++one) {
        const std::optional<SideOrder> order = side_order_in(sides.rows, one->whole.text.sql, syntax::Grammar::weir);
        const int rank =
            !order ? -1 : (order->reads_left ? 4 : 0) + (order->is_by_time ? 2 : 0) + (order->lower == 1 ? 1 : 0);
        if (rank <= best_rank) continue;
        best = one;
        best_rank = rank;
    }
    if (best == conditions.end())
        return cursor_.error(
            token,
            "ASOF JOIN needs ON with a comparison of times, joined by AND: ON p.sku = o.sku AND p.since <= o.ts");
    const std::optional<SideOrder> order =
        side_order_in(sides.rows, TRY(test_of(both_sides_of(sides.rows), {*best})), syntax::Grammar::sqlite);
    if (!order)
        return refuse(token, "ASOF JOIN cannot sort by these two values: CAST both to one type, such as TIMESTAMP");
    conditions.erase(best);
    return RowAsOf{{place(sides.maps[0], order->values[0]), place(sides.maps[1], order->values[1])},
                   order->lower == 1,
                   order->is_strict};
}

}  // namespace weir::sql
