// The second step of steps.h: operands get the types that their operators and functions take.
#include "base/ascii.h"
#include "base/number_text.h"
#include "base/semantics_rules.h"
#include "binder/aggregates.h"
#include "binder/tokens.h"
#include "binder/typing/corrections.h"
#include "binder/typing/decimals.h"
#include "binder/typing/early_rules.h"
#include "binder/typing/equality.h"
#include "binder/typing/inference.h"
#include "binder/typing/microseconds.h"
#include "binder/typing/operand_types.h"
#include "binder/typing/steps.h"
#include "record/exact_number.h"
#include "record/json_look_up.h"
#include "record/time.h"
#include "syntax/advice.h"
#include "types/functions.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <set>
#include <string>

namespace weir::sql::binder {
namespace {

constexpr TypeSet shown_text = of::text | of::computed;
constexpr TypeSet read_number = of::number | of::computed | of::fractional;

void days_to_interval(TypedTree& typed, Node& value) {
    if (typed.semantics() >= since::lasting_days && value.type.has(of::days) && value.type.is(of::number))
        typed.apply(value, "86400000 * $1", of::interval | of::computed | (value.type & of::real));
}

class Conversions {
  public:
    Conversions(TypedTree& typed, std::string_view event_order) : typed_(typed), event_order_(event_order) {}

    void before(Node& node) {
        if (typed_.is_early()) {
            early::overlook_operands(typed_, node);
            for (const Term& term : terms_of(node))
                for (Node* at = term.value; at->parentheses == 0 && is_product(*at); at = at->args[0])
                    summed_products_.insert(at);
        }
        if (node.calls({"weir_timestamp"}) && !node.args.empty() && node.args[0]->calls({"avg"}))
            typed_.keep_unconverted(*node.args[0]);  // it is a time by every SEMANTICS
    }

    void step(Node& node) {
        read_compact_dates(typed_, node);
        check_operands(typed_, node);
        convert_microseconds(typed_, node);
        convert_decimals(typed_, node);
        if (node.kind == Kind::call && !node.args.empty()) call(node);
        if (node.kind == Kind::cast) cast(node);
        if (node.kind == Kind::choice) choice(node);
        if (is_sum(node)) sum(node);
        if (is_product(node) || node.is(Op::negate)) arithmetic(node, node.args);
        if (binding_of(node) <= Binding::negation)
            for (Node* operand : node.args)
                convert_condition(typed_, *operand);
        correct_operation(typed_, node);
        if (!typed_.is_early()) node.type = infer(typed_, node);
    }

  private:
    bool is_string(const Node& node) const {
        return node.kind == Kind::string && (node.parentheses == 0 || !typed_.is_early());
    }

    void to_text(Node& node) {
        microseconds_to_text(typed_, node);
        if (node.type.is_time())
            typed_.convert(node, node.type.may_be_text() ? "weir_time_text($1)" : "rfc3339($1)", shown_text);
    }
    // In a sum, the comparisons' step converts what may be a time.
    void to_number(Node& node, bool is_in_sum = false) {
        if (node.type.is_json() || node.type.is_text()) typed_.convert(node, "weir_number($1)", read_number);
        if (!is_in_sum && node.type.is_mixed_time()) typed_.convert(node, "epoch_ms($1)", of::integer);
    }
    void note_number(const Node& node) {
        if (node.type.is_json() || node.type.is_text()) typed_.note_sampled(SampledUse::As::number, node);
    }
    void check_time(const Node& node) {
        if (is_string(node) && is_refused_time(typed_, node))
            typed_.fail_near(node, "expected a time, such as '2015-05-18T00:00:00Z' or '2015-05-18'");
    }
    void to_time(Node& node, bool is_tried = false) {
        if (!is_tried) check_time(node);
        uncount_days(node);
        if (node.type.measure() <= Measure::number) typed_.convert(node, "weir_try_timestamp($1)", of::timestamp);
    }
    void to_json(Node& node) {
        const bool is_marked = node.is(Op::member) || (node.kind == Kind::call && node.text.starts_with("json"));
        if (node.type.is(of::boolean))
            typed_.convert(node, "json(CASE $1 WHEN 1 THEN 'true' WHEN 0 THEN 'false' END)", of::json);
        else if (node.type.is(of::json) && !is_marked)
            typed_.convert(node, "json($1)", of::json);
        else
            to_text(node);
    }

    // Warns of text that is not a number. SQLite's arithmetic uses only its leading digits, so '1,200.50' is 1.
    void check_number(const Node& node) {
        if (node.kind != Kind::string || typed_.is_early() || record::ExactNumber::parse(trimmed(node.text))) return;
        typed_.warn(WarningCode::mixed_types, concat("arithmetic gets text that is not a number, ", typed_.near(node),
                                                     "; write a number as 1200.50, and a length as INTERVAL '1 day'"));
    }

    void cast(Node& node) {
        Node& value = *node.args[0];
        if (node.text == "text") to_text(value);
        if (node.text != "integer" && node.text != "real") return;
        if (bare(value).kind == Kind::string) typed_.convert(value, "weir_number($1)", read_number);
        to_number(value);
    }

    void choice(Node& node) {
        for (std::size_t i = 0; !node.has_subject && i + 1 < node.args.size(); i += 2)
            convert_condition(typed_, *node.args[i]);
        branches(results_of(node), true);
    }

    void call(Node& node) {
        const types::Function* function = types::find_function(node.text, node.args.size());
        if (function == nullptr || special_call(node)) return;
        if (node.text == "weir_interval") days_to_interval(typed_, *node.args[0]);
        if (node.text == "nullif" && node.args.size() == 2) equate_members(node.args);
        const Nodes args = node.args;
        const TypeSet first = args[0]->type;
        if (node.calls({"hll", "hll_merge"})) return sketch(node);
        if (node.written != nullptr ? node.written->is_distinct : node.source.starts_with("count(DISTINCT")) {
            group_by_value(typed_, *args[0]);
            if (node.text == "count") group_members(typed_, *args[0]);
        }
        for (std::size_t i = 0; i < args.size(); ++i) {
            const types::Takes today = function->parameters.at(i);
            argument(node, i, typed_.is_early() ? early::takes(node, today) : today, function->kind);
        }
        if (function->parameters.at(0) == types::Takes::format && is_string(*args[0])) formatted(args);
        for (Node* given : function->parameters.at(0) == types::Takes::format ? args : Nodes())
            microseconds_to_timestamp(typed_, *given);
        if (function->kind != types::Kind::table)
            branches(branches_of(node), function->gives.rule == types::Rule::common);
        if (node.calls({"first", "last", "arg_max", "arg_min"})) add_event_order(node);
        warn_of_times(node, first);
        if (function->parameters.at(0) == types::Takes::ordered) extreme(node);
        if (function->gives.rule == types::Rule::mean && node.type.is(of::stamp))
            typed_.apply(node, "bucket($1, '1ms')", of::timestamp);  // whole milliseconds
    }

    // hll() hashes what count(DISTINCT) compares.
    void sketch(Node& node) {
        Node& value = *node.args[0];
        if (node.text == "hll") {
            if (value.kind == Kind::collate)
                typed_.fail_near(node,
                                 "a sketch counts values exactly as they are, so COLLATE cannot apply: use lower(x)");
            group_by_value(typed_, value);
            group_members(typed_, value);
        }
        const AggregateKind kind = node.text == "hll" ? AggregateKind::hll : AggregateKind::hll_merge;
        const std::string_view convert = aggregate_arguments(kind, name_of(value.type), {}, typed_.semantics()).convert;
        if (!convert.empty() && !value.calls({convert}))
            typed_.apply(value, concat(convert, "($1)"), kind == AggregateKind::hll ? of::number : of::blob);
        if (node.written == nullptr || node.written->over == nullptr || node.written->is_distinct) return;
        Node* moving = typed_.call("weir_moving_" + node.text, node, node.args);
        moving->tail = node.tail;
        TypedTree::respell(node, *moving);
    }

    // True: its arguments need nothing more.
    bool special_call(Node& node) {
        Node& first = *node.args[0];
        if (node.calls({"weir_timestamp", "weir_try_timestamp"}) && node.args.size() == 1) {
            if (node.text == "weir_timestamp") check_time(first);
            if (!first.type.is(of::stamp)) return true;
            TypedTree::respell(node, *typed_.detach(first));  // scans can prune by it again
            ++node.parentheses;
            node.converted_in = 0;
            node.has_given_type = node.has_given_type || !typed_.is_early();
            return true;
        }
        if (Node& length = node.text == "date_part" ? *node.args.back() : first;
            node.calls({"date_part", "to_char"}) && length.type.has(of::days) && length.type.is(of::number) &&
            (node.text == "date_part" || node.args.back()->text.find("DD") != std::string::npos) &&
            typed_.corrects("a difference of DATEs is read as a time in 1970"))
            days_to_interval(typed_, length);
        if (node.text == "to_char" && node.args.size() == 2 && first.type.is(of::interval | of::real) &&
            first.type.has(of::interval)) {
            TypedTree::replace(node, *typed_.call("weir_interval_to_char", node, node.args));
            node.give_type(shown_text);
            return true;
        }
        if (node.calls({"rfc3339", "epoch_ms"}) && first.type.is_json())
            to_time(first);
        else if (node.text == "rfc3339" && !first.type.is_pure_time())
            typed_.convert(first, "weir_milliseconds($1)", first.type);
        if (node.text != "date_part" || node.args.size() != 2 || !is_scaled_duration(*node.args[1])) return false;
        TypedTree::respell(node, *typed_.call("weir_duration_part", node, node.args));
        return true;
    }

    void argument(Node& call, std::size_t index, types::Takes takes, types::Kind kind) {
        using enum types::Takes;
        Node& node = *call.args[index];
        if ((takes == timestamp || takes == moment) && node.type.has(of::days) && node.type.is(of::number))
            typed_.warn(
                WarningCode::mixed_types,
                "a difference of DATEs is a number of days, and would be read as a time in 1970 here; use it as "
                "a number, or CAST it to INTERVAL");
        if (takes == text) to_text(node);
        if (takes == json_value) to_json(node);
        if (takes == timestamp) to_time(node, typed_.is_query() && typed_.is_tried(call));
        if (takes == condition) convert_condition(typed_, node);
        if (takes == key) convert_sort_key(typed_, node);
        if (takes == moment) date_argument(call, index);
        if (call.written != nullptr && (takes == number || takes == quantity)) note_number(node);
        // An aggregate reads numbers from text by itself.
        if ((takes != number && takes != integer) || kind != types::Kind::scalar) return;
        to_number(node);
        if (takes == number && is_string(node)) typed_.convert(node, "weir_number($1)", read_number);
    }

    void warn_of_times(Node& node, TypeSet first) {
        if (node.text == "avg" && first.is(of::stamp) && !node.type.is(of::stamp) && node.converted_in == 0)
            typed_.corrects("avg() of times is a number");
        if (node.text == "bucket" && first.measure() == Measure::duration)
            typed_.warn(
                WarningCode::mixed_types,
                "date_trunc() and bucket() take a length of time for a time in 1970; for whole hours, write (b - a) / "
                "3600000");
        if (node.text == "weir_local" && first.has(of::local)) {
            const std::string name(node.args[0]->kind == Kind::column ? node.args[0]->source : "x");
            typed_.warn(
                WarningCode::mixed_types,
                concat(name, " is already a local time, and AT TIME ZONE takes it for UTC; to convert it back, write ",
                       name,
                       "::timestamp AT TIME ZONE ... On the PostgreSQL port, where the session's zone shifts such a "
                       "column of a view, write x AT TIME ZONE 'UTC' to keep its clock"));
        }
        if (node.calls({"strftime", "weir_strftime"}) &&
            literal_of(*node.args[0]).value_or("").find("%S.%f") != std::string::npos)
            typed_.warn(WarningCode::misleading_syntax,
                        "in strftime(), %f is the seconds with their fraction; write %f instead of %S.%f");
    }

    // A time is text for %s and milliseconds for %d.
    void formatted(const Nodes& args) {
        const std::string format = args[0]->text;
        std::size_t next = 1;
        for (std::size_t i = format.find('%'); i < format.size(); i = format.find('%', i + 1)) {
            i = format.find_first_not_of("-+ #!,.0123456789l", i + 1);
            if (i == std::string::npos || format[i] == '*') return;
            if (format[i] == '%') continue;
            if (std::string_view("cdeEfgGiopqQrsuwxXz").find(format[i]) == std::string_view::npos) {
                next = 1;  // SQLite stops here
                break;
            }
            if (next < args.size() && std::string_view("sqQwz").find(format[i]) != std::string_view::npos)
                to_text(*args[next]);
            ++next;
        }
        if (next == 1 && args.size() > 1)
            typed_.warn(WarningCode::misleading_syntax,
                        "format() and printf() take %s, %d, %.2f and %Q; they do not know {}, %L, %I or %1$s");
    }

    // nullif() gives its first argument back, so text that is no number stays as it is.
    void equate_members(const Nodes& sides) {
        if (typed_.semantics() < since::choices_convert_members || sides[0]->type.is_json() == sides[1]->type.is_json())
            return;
        Node &member = *sides[sides[0]->type.is_json() ? 0 : 1], &other = *sides[sides[0]->type.is_json() ? 1 : 0];
        const bool may_say_number =
            is_string(other) ? record::number_of_text(other.text) || other.text == "true" || other.text == "false"
                             : other.type.is_text();
        if (other.type.is(of::boolean)) {
            typed_.apply(member, "weir_boolean($1)", of::boolean);
        } else if (other.type.is_number()) {
            typed_.apply(member, "weir_json_order($1)", of::any);
        } else if (may_say_number) {
            typed_.number_parameters();
            typed_.apply(member, "weir_json_as($1, $2)", of::any, {&other});
        }
    }

    // Beside a time, a member is a time. With text among the branches, the time becomes text instead.
    void members_to_time(const Nodes& values) {
        const auto is_time = [](const Node* value) { return value->type.is_pure_time(); };
        const auto is_text = [this](const Node* value) {
            return value->type.is_text() || (is_string(*value) && !record::parse_time(value->text));
        };
        if (typed_.semantics() < since::choices_convert_members || std::ranges::none_of(values, is_time) ||
            std::ranges::any_of(values, is_text))
            return;
        for (Node* value : values)
            if (value->type.is(of::json | of::any)) typed_.apply(*value, "weir_try_timestamp($1)", of::timestamp);
    }

    // `is_chosen`: the result is any of them, and not only the first.
    void branches(const Nodes& values, bool is_chosen) {
        members_to_time(values);
        if (!typed_.is_early() && is_chosen) {
            const TypeSet all = common_type(values);
            for (Node* value : values)
                convert_branch(typed_, *value, all);
        }
        if (std::ranges::none_of(values, [](const Node* value) { return value->type.is_pure_time(); })) return;
        bool has_text = false;
        for (Node* value : values) {
            if ((is_string(*value) && record::parse_time(value->text)) || value->type.measure() == Measure::date)
                typed_.apply(*value, "weir_timestamp($1)", of::timestamp);
            else
                has_text = has_text || is_string(*value) || value->type.is_text();
        }
        for (Node* value : values)
            if (has_text && value->type.is_pure_time())
                typed_.apply(*value, "weir_shown_time($1)", of::instant | of::timely | of::unsure);
    }

    // Only extract() takes (b - a) / 1000 for a length of time.
    bool is_scaled_duration(Node& whole) const {
        Node& node = bare(whole);
        if (node.type.measure() == Measure::duration || node.type.has(of::scaled)) return true;
        if (!typed_.is_early() || node.kind != Kind::binary || is_sum(node) || is_condition(node)) return false;
        return std::ranges::any_of(node.args, [this](Node* part) {
            return part->type.measure() == Measure::duration || (part->parentheses == 0 && is_scaled_duration(*part));
        });
    }

    // It chooses among keys, and the chosen key gives its value back. SQLite's own min() and max() stay, because the
    // other columns of a group come from the row that they choose.
    void extreme(Node& node) {
        if (std::ranges::none_of(node.args, [](const Node* value) { return value->type.is_json(); })) return;
        const TypeSet type = infer(typed_, node) | of::computed;
        const AggregateArguments taken = aggregate_arguments(AggregateKind::max, some_json, {}, typed_.semantics());
        for (Node* value : node.args)
            typed_.apply(*value, concat(taken.order, "($1)"), shown_text);
        typed_.apply(node, "weir_json_value($1)", type.is(of::json) ? of::any : type);
    }

    // SQLite reads a number as a Julian day, or with 'unixepoch' as seconds.
    void date_argument(const Node& call, std::size_t index) {
        Node& time = *call.args[index];
        if (const auto clock = call.text == "time" && is_string(time) ? padded_clock(time.text) : std::nullopt) {
            TypedTree::replace(time, *typed_.leaf(Kind::string, time, *clock));
            time.type = of::literal;
        }
        Node* next = index + 1 < call.args.size() ? call.args[index + 1] : nullptr;
        if (next != nullptr && is_string(*next) && same_word(next->text, "unixepoch")) {
            if (time.type.is(of::stamp)) return TypedTree::replace(*next, *typed_.leaf(Kind::string, *next, "+0 days"));
            return typed_.apply(time, "weir_seconds($1)", read_number);
        }
        // A computed modifier may be 'unixepoch', unless it ends as n || ' days' does.
        if (next != nullptr && next->calls({"weir_date_modifier"}) && !next->args.empty()) {
            const Node& modifier = *next->args[0];
            if (!modifier.is(Op::concat) || !literal_of(*modifier.args[1]).value_or("").starts_with(' ')) return;
        }
        uncount_days(time);
        if (time.type.is_json() || time.type.measure() == Measure::number)
            typed_.convert(time, "weir_time_text($1)", of::unknown);
    }

    void add_event_order(Node& node) {
        const bool has_measure = node.text.starts_with("arg");
        const bool has_key = has_measure || node.written == nullptr;  // first(x ORDER BY y) has become first(x, y)
        if (node.args.size() != (has_key ? 2U : 1U)) return;
        if (!event_order_.empty())
            typed_.add_argument(node, typed_.verbatim(event_order_, node));
        else if (!has_key && typed_.is_query())
            typed_.warn(
                WarningCode::undefined_order,
                "first() and last() found no time to go by, so they take the rows as they come; write first(x ORDER BY "
                "ts)");
    }

    void arithmetic(const Node& node, const Nodes& operands) {
        for (Node* operand : operands) {
            if (node.is(Op::divide)) promote(typed_, *operand);
            if (is_sum(node)) continue;
            check_number(*operand);
            note_number(*operand);
            to_number(*operand, summed_products_.contains(&node));
        }
    }

    void sum(Node& node) {
        const std::vector<Term> terms = terms_of(node);
        const Sum all = sum_of(typed_, terms);
        Nodes values;
        for (const Term& term : terms)
            values.push_back(term.value);
        arithmetic(node, values);
        const bool reads_document = !typed_.is_early() && node.is(Op::subtract) && values[0]->type.is(of::json);
        if (node.has_given_type) {
            for (Node* term : values)
                to_number(*term);
            return;
        }
        for (Node* term : values) {
            if (!all.counts_days && all.measure >= Measure::duration) days_to_interval(typed_, *term);
            const Measure measure = measure_in_sum(typed_, *term);
            const bool is_time =
                measure == Measure::other && (all.has_bare_time || (all.counts_days && is_string(*term)));
            if (measure == Measure::date || is_time) {
                typed_.convert(*term, "weir_timestamp($1)", of::timestamp);
            } else if (all.counts_days) {
                days_to_milliseconds(*term);
            } else if (all.measure == Measure::time) {
                if (!typed_.is_early() && measure == Measure::duration && term->type.has(of::real))
                    typed_.convert(*term, "weir_interval($1)", of::interval);
            }
            // Text that is compared with a time is converted or refused later, in comparisons.cc.
            const auto is_stamp = [](const Node* value) { return value->type.is_time(); };
            if (term->kind == Kind::string && reads_document && !record::parse_time(term->text) &&
                !record::ExactNumber::parse(trimmed(term->text)))
                typed_.warn(WarningCode::mixed_types,
                            "a key cannot be subtracted from JSON: " + advice_on("jsonb-key", syntax::Dialect::weir));
            else if (term->kind == Kind::string && !record::parse_time(term->text) &&
                     std::ranges::none_of(values, is_stamp))
                check_number(*term);
            note_number(*term);
            to_number(*term, true);
        }
        // The early rules read +x as a number, even after they had read x as a time.
        for (Node* at = &node; typed_.is_early() && is_sum(*at) && (at == &node || at->parentheses == 0);
             at = at->args[0])
            for (Node* sign : at->args)
                if (sign->is(Op::unary_plus) && sign->parentheses == 0 && sign->args[0]->calls({"weir_timestamp"}) &&
                    (sign->args[0]->type.is_json() || sign->args[0]->type.is_text()))
                    typed_.apply(*sign, "weir_number($1)", read_number);
        if (!all.counts_days) return;
        if (all.measure == Measure::date)
            typed_.apply(node, "weir_date($1)", of::date | of::computed);
        else
            typed_.apply(*counts_of_days_.emplace_back(&node), "weir_duration_part('day', $1)",
                         of::integer | of::computed | of::days);
    }

    // In the early rules, a count of days that was read as a time stayed milliseconds.
    void uncount_days(Node& node) const {
        if (typed_.is_early() && node.parentheses == 0 && std::ranges::count(counts_of_days_, &node) > 0)
            TypedTree::replace(node, *typed_.detach(*node.args[1]));
    }

    void days_to_milliseconds(Node& term) {
        if (!typed_.is_early()) {
            to_number(term, true);
            return typed_.apply(term, "86400000 * $1", read_number);
        }
        // The factor came first, so n / 2 days were 43200000 * n.
        Node* first = &term;
        while (first->parentheses == 0 && is_product(*first))
            first = first->args[0];
        if (first == &term) return typed_.convert(term, "86400000 * $1", read_number);
        typed_.apply(*first, "86400000 * $1", read_number);
    }

    TypedTree& typed_;
    const std::string_view event_order_;
    Nodes counts_of_days_;
    std::set<const Node*> summed_products_;  // the early rules took their factors for terms
};

}  // namespace

void convert_operands(TypedTree& typed, Node& root, std::string_view event_order) {
    Conversions conversions(typed, event_order);
    typed.begin_step();
    walk_typed(
        typed, root, [&](Node& node) { conversions.step(node); }, [&](Node& node) { conversions.before(node); });
}

// NOLINTNEXTLINE(misc-no-recursion): as deep as the expression, which the parser limits
void silence_tried_casts(TypedTree& typed, Node& root) {
    for (Node* operand : root.args)
        silence_tried_casts(typed, *operand);
    if (!typed.is_tried(root) || root.type.is(of::text)) return;
    // A cast may have become several calls, each of which converts its first argument.
    for (Node* at = &root;
         at->written == nullptr && !at->args.empty() && (at->kind == Kind::call || at->kind == Kind::cast);
         at = at->args[0]) {
        if (at->kind != Kind::call || at->args[0]->type.is_pure_time()) continue;
        const std::string quiet = concat(at->text, "_quietly");
        if (types::find_function(quiet, at->args.size()) == nullptr) continue;
        const Node& call = *typed.call(quiet, *at, at->args);
        at->source = call.source;
        at->holes = call.holes;
    }
}

void convert_condition(TypedTree& typed, Node& condition) {
    check_condition(typed, condition);
    if (condition.type.has(of::decimal)) typed.apply(condition, "weir_exact_sign($1)", of::integer | of::computed);
    if (condition.type.is_json()) typed.convert(condition, "weir_boolean($1)", of::boolean);
}

void convert_sort_key(TypedTree& typed, Node& key) {
    if (key.type.is_json()) typed.apply(key, concat(sort_function(some_json, typed.semantics()), "($1)"), of::any);
}

void promote(TypedTree& typed, Node& number) {
    if (!number.type.has(of::promoted) || !number.type.is(of::number | of::boolean)) return;
    const TypeSet kept{(number.type & (of::wide | of::old_decimal)).bits, 0, number.type.scale};
    typed.apply(number, "weir_decimal($1)", of::real | of::computed | kept);
}

void convert_branch(TypedTree& typed, Node& branch, TypeSet all) {
    if (all.has(of::interval)) days_to_interval(typed, branch);
    const TypeSet type = branch.type;
    if (all.is_time() && (type.is(of::date) || (branch.kind == Kind::string && record::parse_time(branch.text))))
        typed.apply(branch, "weir_timestamp($1)", of::timestamp);
    if (const auto clock = all.is(of::clock) && branch.kind == Kind::string ? padded_clock(branch.text) : std::nullopt)
        TypedTree::replace(branch, *typed.leaf(Kind::string, branch, *clock));
}

}  // namespace weir::sql::binder
