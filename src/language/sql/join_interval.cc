#include "sql/join_interval.h"

#include "base/semantics_rules.h"
#include "binder/edits.h"
#include "binder/tokens.h"
#include "record/time.h"
#include "syntax/parser.h"

#include <algorithm>

namespace weir::sql {
namespace {

using syntax::Op;

constexpr std::string_view left_time_placeholder = "(left event time)", right_time_placeholder = "(right event time)";

// So many times each of the two event times, plus a constant.
struct TimeSum {
    int left = 0, right = 0;
    std::int64_t ms = 0;

    TimeSum plus(const TimeSum& other, int sign) const {
        return {left + sign * other.left, right + sign * other.right, ms + sign * other.ms};
    }
};

bool adds_or_subtracts(const syntax::Expr& expr) {
    return expr.is(Op::add) || expr.is(Op::subtract);
}

class IntervalReader {
  public:
    IntervalReader(const syntax::Tree& tree, const JoinTimes& times) : tree_(tree), times_(times) {}

    std::optional<JoinInterval> of(const syntax::Expr& test) {
        bool is_interval = false;
        if (test.kind == syntax::Kind::between && !test.is_negated)
            is_interval = at_most(*test.args[1], *test.args[0], false) && at_most(*test.args[0], *test.args[2], false);
        if (test.is(Op::less) || test.is(Op::less_equal))
            is_interval = at_most(*test.args[0], *test.args[1], test.is(Op::less));
        if (test.is(Op::greater) || test.is(Op::greater_equal))
            is_interval = at_most(*test.args[1], *test.args[0], test.is(Op::greater));
        return is_interval ? std::optional(interval_) : std::nullopt;
    }

  private:
    // Narrows the interval by `a <= b`, or by `a < b`. False: that is no bound of it.
    bool at_most(const syntax::Expr& a, const syntax::Expr& b, bool is_strict) {
        if (times_.semantics < since::summed_join_bounds && (!is_early_form(a) || !is_early_form(b))) return false;
        const bool is_distance = a.bare().is_call("abs") && a.bare().args.size() == 1;
        const std::optional<TimeSum> less = sum_of(is_distance ? *a.bare().args[0] : a), more = sum_of(b);
        if (!less || !more) return false;
        return not_negative(more->plus(*less, -1), is_strict) &&
               (!is_distance || not_negative(more->plus(*less, 1), is_strict));
    }

    bool not_negative(const TimeSum& sum, bool is_strict) {
        if (sum.left != -sum.right || (sum.right != 1 && sum.right != -1)) return false;
        const std::int64_t ms = sum.ms - (is_strict ? 1 : 0);
        interval_.narrow(sum.right == 1 ? JoinInterval{.lower_ms = -ms} : JoinInterval{.upper_ms = ms});
        return true;
    }

    // NOLINTNEXTLINE(misc-no-recursion): at most syntax::height_max deep
    std::optional<TimeSum> sum_of(const syntax::Expr& written) const {
        const syntax::Expr& expr = written.bare();
        if (expr.path.size() == 1 && same_word(expr.path[0].text, times_.left)) return TimeSum{.left = 1};
        if (expr.path.size() == 1 && same_word(expr.path[0].text, times_.right)) return TimeSum{.right = 1};
        if (!contains(expr, [](const syntax::Expr& part) { return part.kind == syntax::Kind::column; })) {
            const std::optional<std::int64_t> ms = times_.constant_ms(std::string(tree_.text(expr.span)));
            return ms ? std::optional(TimeSum{.ms = *ms}) : std::nullopt;
        }
        if (!adds_or_subtracts(expr)) return std::nullopt;
        const std::optional<TimeSum> first = sum_of(*expr.args[0]), second = sum_of(*expr.args[1]);
        return first && second ? std::optional(first->plus(*second, expr.is(Op::add) ? 1 : -1)) : std::nullopt;
    }

    // Whether it is `time`, `time + 5s`, or a time and a sum that begins with INTERVAL.
    bool is_early_form(const syntax::Expr& side) const {
        const syntax::Expr* time = &side;
        while (adds_or_subtracts(*time))
            time = time->args[0];
        const std::size_t tokens = side.span.last - side.span.first;
        const auto is_other_column = [time](const syntax::Expr& part) { return !part.path.empty() && &part != time; };
        return time->path.size() == 1 && !contains(side, is_other_column) &&
               (tokens <= 3 || tree_.tokens[side.span.first + 2].is_word("INTERVAL"));
    }

    const syntax::Tree& tree_;
    const JoinTimes& times_;
    JoinInterval interval_;
};

}  // namespace

void JoinInterval::narrow(const JoinInterval& other) {
    if (other.lower_ms) lower_ms = std::max(lower_ms.value_or(*other.lower_ms), *other.lower_ms);
    if (other.upper_ms) upper_ms = std::min(upper_ms.value_or(*other.upper_ms), *other.upper_ms);
}

std::optional<JoinInterval> join_interval(std::string_view condition, const JoinTimes& times) {
    const auto parsed = syntax::read_expression(condition, syntax::Grammar::weir);
    return parsed ? IntervalReader(parsed.value().tree, times).of(*parsed.value().root) : std::nullopt;
}

std::string within_condition(std::int64_t before_ms, std::int64_t after_ms) {
    const auto bound = [](std::string_view sign, std::int64_t ms) {
        return concat(quoted_name(left_time_placeholder), ms == 0 ? "" : concat(sign, record::format_duration(ms)));
    };
    return concat(quoted_name(right_time_placeholder), " BETWEEN ", bound(" - ", before_ms), " AND ",
                  bound(" + ", after_ms));
}

Status name_event_times(FlowQuery& query, const FindStream& find) {
    for (Join& join : query.joins) {
        const auto parsed = syntax::read_expression(join.on.sql, syntax::Grammar::weir);
        if (!parsed) continue;
        const syntax::Tree& tree = parsed.value().tree;
        std::vector<Edit> edits;
        for (const syntax::Expr& expr : tree.exprs) {
            if (expr.path.size() != 1) continue;
            const bool is_left = expr.path[0].text == left_time_placeholder;
            if (!is_left && expr.path[0].text != right_time_placeholder) continue;
            const std::string& name = is_left ? query.stream : join.name;
            const std::string& alias = is_left ? query.alias : join.alias;
            const record::StreamPtr source = find(name);
            if (source == nullptr) return {};  // the planner reports that
            const int time = source->is_table() ? -1 : source->schema.time_column();
            if (time < 0)
                return error_at(is_left ? query.stream_position : join.position,
                                concat("WITHIN compares the event times of two streams, and ", name,
                                       source->is_table() ? " is not a stream: leave WITHIN out"
                                                          : " has no TIMESTAMP column as its EVENT TIME"));
            edits.push_back(
                replacing(tree, expr.span,
                          concat(quoted_if_needed(alias.empty() ? name : alias), ".",
                                 quoted_if_needed(source->schema.columns[static_cast<std::size_t>(time)].name))));
        }
        if (!edits.empty()) join.on = apply_edits(join.on, edits);
    }
    return {};
}

}  // namespace weir::sql
