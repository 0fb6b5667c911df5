#include "binder/typing/time_of_day.h"

#include "base/semantics_rules.h"
#include "binder/typing/inference.h"
#include "record/subtypes.h"
#include "record/time_math.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace weir::sql::binder {
namespace {

constexpr TypeSet computed_clock = of::clock | of::computed;

bool is_time_of_day(const Node* node) {
    return node->type.is(of::clock);
}

// NOLINTNEXTLINE(misc-no-recursion): as deep as the expression, which the parser limits
bool has_time_of_day(const Node* node) {
    return node->type.has(of::clock) || node->kind == Kind::clock || node->calls({"time", "weir_time_of_day"}) ||
           std::ranges::any_of(node->args, has_time_of_day);
}

class TimesOfDay {
  public:
    explicit TimesOfDay(TypedTree& typed) : typed_(typed) {}

    void step(Node& node) {
        if (is_sum(node)) return sum(node);
        if (is_comparison(node) || node.is(Op::is) || node.kind == Kind::between || node.kind == Kind::in_list)
            return compared(node.args);
        if (node.kind == Kind::call && !node.args.empty()) call(node);
        for (Node* operand : is_product(node) || node.is(Op::negate) ? node.args : Nodes())
            time_of_day_to_interval(typed_, *operand);
        const Nodes branches = branches_of(node);
        for (Node* value : std::ranges::any_of(branches, is_time_of_day) ? branches : Nodes())
            spell(*value);
        node.type = infer(typed_, node);
    }

  private:
    void sum(Node& node) {
        const std::vector<Term> terms = terms_of(node);
        int added = 0;  // less those that are taken away
        Node* first = nullptr;
        bool has_day = false, has_number = false;
        for (const Term& term : terms) {
            const TypeSet type = term.value->type;
            has_day = has_day || type.measure() >= Measure::date || type.has(of::microseconds);
            has_number = has_number || type.measure() == Measure::number;
            if (!is_time_of_day(term.value)) continue;
            added += term.is_taken ? -1 : 1;
            if (first == nullptr && !term.is_taken) first = term.value;
        }
        if (std::ranges::none_of(terms, is_time_of_day, &Term::value)) return;
        if (adds_time_to_date(node)) local_times_.insert(&node);
        if (has_number)
            typed_.warn(WarningCode::assumed_unit,
                        "a number beside a time of day is milliseconds; give it a unit, as in INTERVAL '2 hours'");
        Node* start = nullptr;
        if (added == 1 && !has_day) {  // it stays text, and so keeps its microseconds
            start = typed_.detach(*first);
            TypedTree::replace(*first, *typed_.formed("weir_interval(0)", *start));
            first->type = of::interval | of::stated;
            typed_.number_parameters();
        }
        for (const Term& term : terms)
            time_of_day_to_interval(typed_, *term.value);
        node.type = infer(typed_, node);
        if (start != nullptr) typed_.apply(node, "weir_time_of_day_add($2, $1)", computed_clock, {start});
    }

    void compared(const Nodes& operands) {
        if (std::ranges::none_of(operands, is_time_of_day)) return;
        const bool has_length = std::ranges::any_of(
            operands, [](const Node* operand) { return operand->type.measure() == Measure::duration; });
        for (Node* operand : operands) {
            spell(*operand);
            if (operand->type.is_json()) typed_.apply(*operand, "weir_time_of_day($1)", computed_clock);
            if (has_length) time_of_day_to_interval(typed_, *operand);
        }
    }

    // Rewrites a literal time of day in the form in which a TIME is stored.
    void spell(Node& node) {
        std::optional<std::string> time = record::time_of_day_of_literal(literal_of(node).value_or(""));
        if (!time) return;
        TypedTree::replace(node, *typed_.leaf(Kind::string, node, std::move(*time)));
        node.give_type(computed_clock);
    }

    void call(Node& node) {
        Node& first = *node.args[0];
        if (node.text == "weir_time_of_day") return cast(node);
        if (node.text == "weir_local" && local_times_.contains(&first))
            return TypedTree::replace(node, *typed_.call("weir_utc", node, node.args));
        if (node.text == "date_part" && node.args.size() == 2 && is_time_of_day(node.args[1])) {
            const auto field = record::time_field(literal_of(first).value_or("hour"));
            if (field && *field < record::TimeField::hour)
                typed_.fail_near(first, "a time of day has only hour, minute, second, millisecond and epoch");
            on_first_day(*node.args[1]);
        }
        if (!is_time_of_day(&first)) return;
        if (node.calls({"weir_interval", "avg", "sum"})) time_of_day_to_interval(typed_, first);
        if (node.text == "to_char") on_first_day(first);
        if (node.text != "bucket") return;
        on_first_day(first);
        typed_.apply(node, "weir_time_of_day($1)", computed_clock);
    }

    void cast(Node& node) {
        Node& value = *node.args[0];
        if (value.type.measure() != Measure::duration) return;
        TypedTree::replace(node, *typed_.formed("weir_time_of_day_add('00:00:00', $1)", node, {&value}));
    }

    void on_first_day(Node& time) {
        typed_.apply(time, "weir_us('1970-01-01T' || $1 || 'Z')", of::microseconds | of::computed);
    }

    TypedTree& typed_;
    std::set<const Node*> local_times_;
};

}  // namespace

void convert_times_of_day(TypedTree& typed, Node& root) {
    if (typed.semantics() < since::time_of_day || !has_time_of_day(&root)) return;
    TimesOfDay times(typed);
    walk_typed(typed, root, [&](Node& node) { times.step(node); });
}

bool adds_time_to_date(const Node& sum) {
    const std::vector<Term> terms = terms_of(sum);
    const auto is_date = [](const Node* value) { return value->type.is(of::date); };
    return std::ranges::any_of(terms, is_date, &Term::value) &&
           std::ranges::any_of(terms, is_time_of_day, &Term::value);
}

void time_of_day_to_interval(TypedTree& typed, Node& value) {
    if (typed.semantics() >= since::time_of_day && is_time_of_day(&value))
        typed.apply(value, "weir_since_midnight($1)", of::interval | of::stated | of::computed);
}

}  // namespace weir::sql::binder
