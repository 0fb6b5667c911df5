#include "binder/typing/early_rules.h"

#include "base/semantics_rules.h"
#include "binder/tokens.h"
#include "binder/typing/inference.h"
#include "types/words.h"

#include <algorithm>

namespace weir::sql::binder::early {
namespace {

constexpr TypeSet any_number = of::number | of::unsure;
constexpr TypeSet duration = of::interval | of::computed;

bool is_open_condition(const Node& node) {
    return node.parentheses == 0 && is_condition(node);
}

// A value lost the name of its type as soon as anything stood around it.
TypeSet unnamed(TypeSet type) {
    if (type.has(of::number | of::boolean)) type = type.without(of::boolean) | of::number;
    if (type.has(of::interval)) type = type.without(of::number);
    return type | of::computed | (type.has(of::json) ? of::any : TypeSet{});
}

TypeSet chosen_type(const Nodes& values) {
    const bool has_time = std::ranges::any_of(values, [](const Node* value) { return value->type.is_time(); });
    TypeSet all;
    for (const Node* value : values) {
        const Node* sum = value->calls({"weir_date"}) && value->written == nullptr ? value->args[0] : nullptr;
        if (has_time && sum != nullptr && is_sum(*sum) && sum->type.has(of::date)) {
            all = all | of::instant;  // a date plus days was not taken for text
            continue;
        }
        const bool is_plain = value->parentheses == 0 || (value->kind != Kind::string && value->kind != Kind::null);
        all = all | (is_plain ? value->type : value->kind == Kind::null ? of::other : of::unknown);
    }
    if (all.has(of::moment)) all = all.without(of::moment) | of::text;
    if (all.has(of::clock | of::blob) || all.is_null() || all.is(of::literal)) all = all | of::unknown;
    return unnamed(all) | (all.is_time() ? TypeSet{} : of::unsure);
}

TypeSet call_type(const Node& call) {
    if (call.calls({"bucket", "now", "ago", "weir_timestamp", "weir_try_timestamp", "to_timestamp", "weir_add_months",
                    "weir_local", "weir_utc"}))
        return of::timestamp;
    if (call.text == "weir_time") return of::stamp;
    if (call.calls({"epoch_ms", "length"})) return of::integer;
    if (call.calls({"date", "weir_date"})) return of::date | of::computed;
    if (call.text == "time") return of::clock | of::other;
    if (call.text == "datetime") return of::moment | of::computed;
    if (call.text == "weir_shown_time") return of::instant | of::timely | of::unsure;
    if (call.text == "weir_boolean") return of::boolean;
    if (call.text == "rfc3339") return of::text;
    if (call.args.empty()) return of::unknown;
    if (call.text == "weir_interval" || (call.text == "abs" && call.args[0]->type.measure() == Measure::duration))
        return duration | of::unsure;
    if (types::has_word(
            "abs ceil ceiling exp floor instr json_array_length julianday ln log log10 log2 mod pow power round sign "
            "sqrt trunc unicode unixepoch weir_number date_part date_diff weir_duration_part weir_integer weir_decimal",
            call.text))
        return any_number;
    if (call.calls({"strftime", "weir_strftime", "substr", "substring", "replace", "trim", "ltrim", "rtrim", "lower",
                    "upper", "split_part", "weir_left", "weir_right", "regexp_extract", "regexp_replace",
                    "weir_regexp_substring", "concat", "printf"}))
        return of::text | of::computed;
    if (call.text == "json_extract" || (call.text == "weir_json_like" && call.args.back()->kind == Kind::null))
        return of::any;
    if (call.calls({"nullif", "likely", "unlikely", "likelihood"})) return chosen_type({call.args[0]});
    if (call.text == "iif") return chosen_type({call.args.begin() + 1, call.args.end()});
    if (call.calls({"weir_json_key", "weir_json_value", "weir_json_order", "greatest", "least", "coalesce", "ifnull",
                    "max", "min"}))
        return chosen_type(call.args);
    return of::unknown;
}

// By the last word of the type.
TypeSet cast_type(const TypedTree& typed, const Node& cast) {
    const std::string_view word =
        cast.written == nullptr ? cast.text : typed.tree().tokens[cast.written->span.last - 2].text;
    for (const std::string_view number : {"integer", "int", "real", "numeric"})
        if (same_word(word, number)) return any_number;
    return same_word(word, "text") ? of::text | of::computed : of::unknown;
}

// One more time must be added than is taken away.
bool adds_up_to_time(const std::vector<Term>& terms) {
    int times = 0;
    bool has_time = false;
    for (const Term& term : terms) {
        const Node& value = bare(*term.value);
        const bool is_converted = value.calls({"weir_time"}) && value.args.size() == 1;
        const bool is_time = (is_converted ? *value.args[0] : value).type.is_time();
        has_time = has_time || is_time;
        if (is_time || value.kind == Kind::string || value.calls({"epoch_ms", "weir_time"}))
            times += term.is_taken ? -1 : 1;
    }
    return has_time && times == 1;
}

TypeSet sum_type(const TypedTree& typed, const Node& node) {
    const std::vector<Term> terms = terms_of(node);
    const Sum sum = sum_of(typed, terms);
    if (sum.measure == Measure::time && sum.has_interval) return of::timestamp;
    const TypeSet type = sum.measure == Measure::time       ? of::instant
                         : sum.measure == Measure::date     ? of::date | of::computed
                         : sum.measure == Measure::duration ? duration
                                                            : of::number;
    if (adds_up_to_time(terms)) return type | of::timely;
    return typed.semantics() < since::postgres_syntax && has_text_operator(node) ? type | of::unknown : type;
}

// Whether all operators outside of parentheses are -> and ->>.
bool reads_member(const Node& node) {
    if (!is_member(node)) return false;
    const Node& left = *node.args[0];
    return left.parentheses > 0 || binding_of(left) != Binding::concat || reads_member(left);
}

Node& first_operand(Node& node) {
    const bool is_open = node.parentheses == 0 && (is_sum(node) || is_product(node));
    return is_open ? first_operand(*node.args[0]) : node;
}

Node& last_operand(Node& node) {
    const bool is_open = node.parentheses == 0 && (is_sum(node) || is_product(node) || node.is(Op::negate));
    return is_open ? last_operand(*node.args.back()) : node;
}

}  // namespace

TypeSet type_of(const TypedTree& typed, Node& node) {
    if (node.kind == Kind::collate || node.is(Op::unary_plus)) {
        const TypeSet inner = node.args[0]->type;
        return inner.is_null() ? of::other : inner.is(of::literal) ? of::unknown : unnamed(inner);
    }
    if (node.kind == Kind::string) return of::literal;
    if (node.kind == Kind::number) return of::number;
    if (node.is(Op::logical_not)) return of::unknown;
    if (node.kind == Kind::blob || is_condition(node) || is_truth_word(node)) return of::other;
    if (node.kind == Kind::call) return call_type(node);
    if (node.kind == Kind::cast) return cast_type(typed, node);
    if (node.kind == Kind::choice) {
        Nodes results = results_of(node);
        std::erase_if(results, [](const Node* result) { return is_open_condition(*result); });
        return chosen_type(results);
    }
    // x IN (1, 2) + 3 and 2 * NOT x were no operands.
    if (node.kind == Kind::binary && is_open_condition(*node.args[1])) return of::other;
    for (const Node* at = &node; at->kind == Kind::binary && at->args[0]->parentheses == 0; at = at->args[0])
        if (is_condition(*at->args[0])) return of::other;
    if (is_sum(node)) return sum_type(typed, node);
    if (node.is(Op::concat)) return of::text | of::computed;
    if (reads_member(node)) return of::any;
    return node.op == Op::none || has_text_operator(node) ? of::unknown : of::number;
}

TypeSet type_of_column(TypeSet type) {
    return type.has(of::blob) || (type.has(of::computed) && type.is_number()) ? type | of::unsure : type;
}

bool lacks_syntax(const Node& node) {
    if (node.kind == Kind::call) {
        const types::Function* function = types::find_function(node.text, node.args.size());
        return function != nullptr && static_cast<int>(function->flows) == since::query_functions;
    }
    if (node.kind == Kind::at_time_zone) return node.written->span.last != node.token + 4;
    if (node.is(Op::power)) return node.args[0]->is(Op::power) && node.args[0]->parentheses == 0;
    return node.kind == Kind::quantified || node.is(Op::has_member) || node.is(Op::contains) ||
           node.is(Op::contained_in);
}

types::Takes takes(const Node& call, types::Takes today) {
    using enum types::Takes;
    if (call.calls({"json_object", "json_array", "json_quote", "json_set", "json_insert", "json_replace", "concat",
                    "concat_ws", "weir_left", "weir_right", "split_part", "starts_with", "ends_with", "lpad", "rpad",
                    "weir_regexp_substring", "regexp_like", "regexp_extract", "regexp_replace"}))
        return text;
    if (call.calls({"abs", "round", "ceil", "ceiling", "floor", "trunc", "sign", "sqrt", "pow", "power", "exp", "ln",
                    "log", "mod"}))
        return number;
    return today == condition || today == timestamp || today == moment ? today : value;
}

bool shows_times(const Node& call) {
    return call.calls({"substr", "substring", "instr", "replace", "trim", "ltrim", "rtrim", "lower", "upper"});
}

void overlook_sums(const Node& node) {
    if (node.kind != Kind::binary || binding_of(node) != Binding::bits) return;
    for (Node* operand : node.args)
        if (is_sum(*operand) && operand->parentheses == 0) operand->give_type(of::number);
}

void overlook_operands(const TypedTree& typed, Node& node) {
    if (node.kind == Kind::binary && binding_of(node) == Binding::bits) {
        typed.keep_unconverted(last_operand(*node.args[0]));
        typed.keep_unconverted(first_operand(*node.args[1]));
    }
    if (node.kind != Kind::choice) return;
    for (Node* result : results_of(node)) {
        Node& first = leftmost(*result);
        for (Node* at = result; at->parentheses == 0 && binding_of(*at) <= Binding::all_of && at != &first;) {
            at = at->args[0];
            if (binding_of(*at) > Binding::all_of) typed.keep_unconverted(*at);
        }
        const bool is_before_when = result != node.args.back() && !(node.has_else && result == node.args.end()[-2]);
        for (Node* at = result; is_before_when && at->parentheses == 0 && binding_of(*at) <= Binding::negation;) {
            at = at->args.back();
            if (binding_of(*at) > Binding::negation) typed.keep_unconverted(*at);
        }
    }
}

Node* left_operand(const Node& node) {
    Node* left = node.args[0];
    if (node.kind == Kind::binary && is_open_condition(*node.args[1])) return nullptr;
    while (is_open_condition(*left)) {
        const bool has_no_last = left->kind == Kind::in_list || left->kind == Kind::is_null;
        if (has_no_last || (is_comparison(node) && is_comparison(*left))) return nullptr;
        left = left->args.back();
    }
    return left;
}

}  // namespace weir::sql::binder::early
