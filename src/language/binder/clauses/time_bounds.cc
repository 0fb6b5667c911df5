#include "binder/clauses/time_bounds.h"

#include "base/concat.h"

namespace weir::sql {

void TimeBounds::limit(const syntax::Tree& tree, const syntax::Expr& value, bool is_start, bool is_included) {
    const std::string time =
        concat("CAST(", tree.text(value.span), " AS TIMESTAMP)", !is_start && is_included ? " + INTERVAL '1 ms'" : "");
    std::string& bound = is_start ? start : finish;
    bound = bound.empty() ? time : concat(is_start ? "greatest(" : "least(", bound, ", ", time, ")");
}

TimeBounds time_bounds_in(const syntax::Tree& tree, const syntax::Expr* where,
                          const std::function<bool(const syntax::Expr&)>& is_time) {
    using syntax::Op;
    TimeBounds range;
    const auto limit = [&](const syntax::Expr& value, bool is_start, bool is_included) {
        if (contains(value, [](const syntax::Expr& part) { return part.kind == syntax::Kind::column; })) return false;
        range.limit(tree, value, is_start, is_included);
        return true;
    };
    for (const syntax::Expr* test : conjuncts(where)) {
        if (test->kind == syntax::Kind::between && !test->is_negated && is_time(test->args[0]->bare())) {
            const bool has_start = limit(*test->args[1], true, true);
            if (limit(*test->args[2], false, true) && has_start) range.tests.push_back(test);
        }
        const bool is_less = test->is(Op::less) || test->is(Op::less_equal);
        if (!is_less && !test->is(Op::greater) && !test->is(Op::greater_equal)) continue;
        for (const std::size_t side : {0U, 1U})
            if (is_time(test->args[side]->bare()) && limit(*test->args[1 - side], is_less == (side == 1),
                                                           test->is(Op::less_equal) || test->is(Op::greater_equal)))
                range.tests.push_back(test);
    }
    return range;
}

}  // namespace weir::sql
