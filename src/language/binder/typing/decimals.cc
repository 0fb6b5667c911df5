#include "binder/typing/decimals.h"

#include "base/ascii.h"
#include "base/number_text.h"
#include "base/semantics_rules.h"
#include "binder/typing/inference.h"
#include "types/functions.h"
#include "types/words.h"

#include <algorithm>
#include <cmath>
#include <span>

namespace weir::sql::binder {
namespace {

using record::DecimalType;
using record::ExactNumber;

TypeSet decimal_with(int places) {
    const auto scale = static_cast<std::uint8_t>(std::clamp(places, 0, int{DecimalType::no_scale}));
    return {(of::decimal | of::computed).bits, 0, scale};
}

bool is_decimal(const Node* node) {
    return node->type.has(of::decimal);
}

bool computes_exactly(const Node* node) {
    return is_decimal(node) || node->type.is_old_decimal();
}

// A time or a length of time makes its neighbours numbers of milliseconds or days.
bool is_of_time(const Node* node) {
    return node->type.measure() >= Measure::duration || node->type.is_time();
}

Nodes operands_in(const Node& arithmetic) {
    Nodes operands = is_sum(arithmetic) ? Nodes() : arithmetic.args;
    for (const Term& term : terms_of(arithmetic))
        operands.push_back(term.value);
    return operands;
}

bool is_arithmetic(const Node& node) {
    return is_sum(node) || is_product(node) || node.is(Op::negate);
}

// Returns the places that a number is written with: two for 1.50 and for 15e-2.
int written_places(std::string_view text) {
    const std::size_t end = std::min(text.find_first_of("eE"), text.size());
    const std::size_t point = text.find('.');
    const std::int64_t exponent =
        end < text.size() ? leading_number<std::int32_t>(text.substr(end + 1 + (text[end + 1] == '+' ? 1 : 0))) : 0;
    const auto places = static_cast<std::int64_t>(point < end ? end - point - 1 : 0) - exponent;
    return static_cast<int>(std::clamp<std::int64_t>(places, 0, DecimalType::no_scale));
}

class Decimals {
  public:
    explicit Decimals(TypedTree& typed) : typed_(typed) {}

    void step(Node& node) {
        if (is_arithmetic(node)) return arithmetic(node);
        if (node.kind == Kind::call) return call(node);
        if (node.kind == Kind::choice) return choice(node);
        if (node.kind == Kind::in_query) return compared({node.args[0], &node}, true);
        if (node.is(Op::is) && is_truth_word(*node.args[1])) return to_truth(*node.args[0]);
        if (is_comparison(node) || node.is(Op::is) || node.kind == Kind::between || node.kind == Kind::in_list) {
            warn_of_words(node.args, node.kind != Kind::between && binding_of(node) == Binding::equality);
            return compared(node.args, false);
        }
        if (node.kind == Kind::is_null || node.kind == Kind::row || node.is(Op::unary_plus)) return;
        if (node.kind == Kind::collate) {  // it would take some digits for letters
            if (is_decimal(node.args[0])) become(node, *typed_.detach(*node.args[0]), node.args[0]->type);
            return;
        }
        for (Node* operand : node.args)
            other_operand(node, *operand);
    }

    // NOLINTNEXTLINE(misc-no-recursion): as deep as the expression, which the parser limits
    void to_exact(Node& node) {
        if (is_decimal(&node) || node.kind == Kind::null) return;
        if (const std::string digits = constant_digits(node); ExactNumber::parse(digits))
            return constant(node, digits, written_places(digits));
        const bool is_read_number = node.calls({"weir_number", "weir_decimal"}) && node.args.size() == 1;
        if (node.is(Op::unary_plus) || (is_read_number && node.written == nullptr)) {
            Node& inner = *typed_.detach(*node.args[0]);
            to_exact(inner);
            return become(node, inner, inner.type);
        }
        // Integers keep their own division.
        if (is_arithmetic(node) && !node.type.is(of::integer) && std::ranges::none_of(operands_in(node), is_of_time))
            return compute(node);
        if (node.is(Op::member_value))
            return become(node, *typed_.formed("weir_exact_member($1 -> $2)", node, node.args), as_decimal(of::any));
        typed_.apply(node, "weir_exact($1)", as_decimal(node.type));
    }

    void to_real(Node& node) { leave(node, "weir_exact_real($1)", of::real); }
    void to_any(Node& node) { leave(node, "weir_exact_any($1)", of::any); }

    void keep_digits(Node& node) {
        Node& size = node.is(Op::negate) ? *node.args[0] : node;
        const std::string digits = size.kind == Kind::string ? "" : constant_digits(size);
        const std::optional<ExactNumber> number = ExactNumber::parse(digits);
        if (!number || number->survives_as_real() || !std::isfinite(number->real()) ||
            number_from<std::int64_t>(&size == &node ? digits : "-" + digits))
            return;
        constant(size, digits, DecimalType::no_scale);
        if (&size != &node) compute(node);
    }

  private:
    void become(Node& node, const Node& other, TypeSet type) {
        const std::size_t token = node.token;
        const bool is_tried = typed_.is_tried(node);
        TypedTree::replace(node, other);
        if (is_tried && node.written == nullptr) node.token = token;  // see silence_tried_casts()
        node.give_type(type);
    }
    void leave(Node& node, std::string_view form, TypeSet type) {
        if (is_decimal(&node)) typed_.apply(node, form, type | of::computed);
    }
    static std::string digits_form(const Node& node) {
        return concat("weir_exact_text($1, ", DecimalType{0, node.type.scale}.shown_places(), ")");
    }
    void to_digits(Node& node) { leave(node, digits_form(node), of::text); }
    void to_truth(Node& node) { leave(node, "weir_exact_sign($1)", of::integer); }
    void to_integer(Node& node) { leave(node, "weir_exact_integer($1)", of::integer); }

    static std::string constant_digits(const Node& node) {
        return node.kind == Kind::number || node.kind == Kind::string ? node.text : "";
    }

    void constant(Node& node, const std::string& digits, int places) {
        become(node, *typed_.call("weir_exact", node, {typed_.leaf(Kind::string, node, digits)}), decimal_with(places));
    }

    void other_operand(const Node& node, Node& operand) {
        const bool is_cast = node.kind == Kind::cast;
        if (binding_of(node) <= Binding::negation)
            to_truth(operand);
        else if (is_cast && (node.text == "real" || node.text == "weir_numeric"))
            to_real(operand);
        else if (is_cast ? node.text == "integer" : node.type.is(of::integer))  // the operators of bits
            to_integer(operand);
        else
            to_digits(operand);
    }

    void arithmetic(Node& node) {
        const Nodes operands = operands_in(node);
        if (std::ranges::none_of(operands, computes_exactly)) return;
        if (std::ranges::none_of(operands, is_of_time)) return compute(node);
        for (Node* operand : operands)
            to_real(*operand);
        node.type = infer(typed_, node);
    }

    // NOLINTNEXTLINE(misc-no-recursion): see to_exact()
    void compute(Node& node) {
        Nodes added, taken;
        for (const Term& term : terms_of(node))
            (term.is_taken ? taken : added).push_back(term.value);
        int largest = 0, together = 0;
        const Nodes operands = operands_in(node);
        for (Node* operand : operands) {
            to_exact(*operand);
            largest = std::max(largest, int{operand->type.scale});
            together += operand->type.scale;
        }
        const auto give = [&](std::string_view function, const Nodes& args, int places) {
            become(node, *exact_call(function, node, args), decimal_with(places));
        };
        if (node.is(Op::negate)) return give("negate", operands, largest);
        if (node.is(Op::multiply)) return give("multiply", operands, together);
        if (node.is(Op::divide)) return give("divide", operands, DecimalType::no_scale);
        if (node.is(Op::remainder)) return give("mod", operands, largest);
        if (taken.empty()) return become(node, *sum_of_all(added), decimal_with(largest));
        if (added.empty()) return give("negate", {sum_of_all(taken)}, largest);
        give("subtract", {sum_of_all(added), sum_of_all(taken)}, largest);
    }

    Node* exact_call(std::string_view function, const Node& cause, const Nodes& args) {
        Node* made = typed_.call(concat("weir_exact_", function), cause, args);
        made->give_type(as_decimal(of::any));
        return made;
    }

    // Adds the halves, because SQLite's parser has no room for a call in a call for each term.
    // NOLINTNEXTLINE(misc-no-recursion): the logarithm of the number of terms
    Node* sum_of_all(std::span<Node* const> terms) {
        if (terms.size() == 1) return terms[0];
        const std::size_t half = terms.size() / 2;
        return exact_call("add", *terms[0], {sum_of_all(terms.first(half)), sum_of_all(terms.subspan(half))});
    }

    void choice(Node& node) {
        Nodes tests;
        if (node.has_subject) tests.push_back(node.args[0]);
        for (std::size_t i = tests.size(); i + 1 < node.args.size(); i += 2)
            tests.push_back(node.args[i]);
        if (node.has_subject) warn_of_words(tests, true);
        if (node.has_subject) compared(tests, false);
        for (Node* test : node.has_subject ? Nodes() : tests)
            to_truth(*test);
        branches(results_of(node));
    }

    void branches(const Nodes& values) {
        if (std::ranges::none_of(values, is_decimal)) return;
        TypeSet all;
        for (const Node* value : values)
            if (value->kind != Kind::parameter) all = all | value->type;
        for (Node* value : values) {
            if (are_decimal_branches(all))
                to_exact(*value);
            else
                to_any(*value);
        }
    }

    // Warns of a literal that is not a number. comparisons.cc does that for other numeric types, but beside a DECIMAL
    // the literal is already converted by then.
    void warn_of_words(const Nodes& operands, bool is_equality) {
        const ComparedColumns columns = compared_columns(operands, false);
        for (std::size_t c = 0; c < columns.types.size(); ++c) {
            if (!columns.types[c].has(of::decimal) || columns.types[c].measure() >= Measure::duration) continue;
            for (const Node* part : columns.parts[c])
                if (part->kind == Kind::string && part->written != nullptr && !part->text.empty() &&
                    !ExactNumber::parse(trimmed(part->text)))
                    typed_.warn_of_word(*part, is_equality,
                                        "a number is compared with text that is not a number, " + typed_.near(*part));
        }
    }

    // `is_set`: the last operand is a query behind IN.
    void compared(const Nodes& operands, bool is_set) {
        ComparedColumns columns = compared_columns(operands, is_set);
        const std::vector<Nodes>& parts = columns.parts;
        std::vector<TypeSet>& all = columns.types;
        const auto has_time = [&all](std::size_t c) { return all[c].measure() >= Measure::duration; };
        const auto is_real_arithmetic = [](const Node* part) {
            return (is_sum(*part) || is_product(*part)) && !part->type.is(of::integer);
        };
        for (std::size_t c = 0; c < all.size(); ++c) {
            // An old column compares as a REAL, so that scans prune by it. Only arithmetic would make that inexact.
            if (all[c].has(of::old_decimal) && std::ranges::any_of(parts[c], is_real_arithmetic))
                all[c] = all[c] | of::decimal;
            for (Node* part : all[c].has(of::decimal) ? parts[c] : Nodes()) {
                if (has_time(c))
                    to_real(*part);
                else
                    to_exact(*part);
            }
        }
        for (Node* query : columns.queries) {
            std::vector<std::string_view> forms(query->columns.size());
            for (std::size_t c = 0; c < forms.size(); ++c) {
                TypeSet& type = query->columns[c];
                if (!all[c].has(of::decimal) || type.has(of::decimal) != has_time(c)) continue;
                forms[c] = has_time(c) ? "weir_exact_real($1)" : "weir_exact($1)";
                type = has_time(c) ? of::real : as_decimal(type);
            }
            typed_.convert_columns(*query, forms);
        }
    }

    void call(Node& node) {
        if (node.args.empty() || exact_function(node) || node.text.starts_with("weir_exact_")) return;
        const types::Function* function = types::find_function(node.text, node.args.size());
        const bool is_known = function != nullptr && function->parameters.accepts(node.args.size());
        if (is_known && function->kind != types::Kind::table) {
            const bool compares = function->parameters.at(0) == types::Takes::ordered || node.text == "nullif";
            if (compares)
                compared(node.args, false);
            else
                branches(branches_of(node));
        }
        for (std::size_t i = 0; i < node.args.size(); ++i) {
            if (!is_decimal(node.args[i])) continue;
            if (is_known)
                argument(*function, i, *node.args[i]);
            else
                to_any(*node.args[i]);
        }
    }

    void argument(const types::Function& function, std::size_t index, Node& given) {
        using enum types::Takes;
        const bool passes_it_on =
            index == 0 && function.gives.rule == types::Rule::first && !function.name.starts_with("weir_");
        constexpr int real_digits = 15;
        if (function.name == "percentile_disc" && index == 0 &&
            (given.type.precision == 0 || given.type.precision > real_digits))
            typed_.warn(WarningCode::may_round,
                        "percentile_disc() gives a DECIMAL as a REAL, so a value of more than 15 digits is rounded");
        switch (function.parameters.at(index)) {
            case common:
            case ordered:
                if (function.kind == types::Kind::table) to_real(given);
                return;
            case key:
            case sketch:
                return;
            case value:
                if (types::has_word("epoch_ms rfc3339", function.name)) return to_real(given);
                if (!passes_it_on && !only_counts(function)) to_any(given);
                return;
            case condition:
                return to_truth(given);
            case integer:
            case size:
                return to_integer(given);
            case number:
            case quantity:
            case timestamp:
            case interval:
            case moment:
                return to_real(given);
            case json_value:
                return leave(given, "json(" + digits_form(given) + ")", of::json);
            case text:
            case document:
            case path:
            case patch:
            case modifier:
            case time_format:
            case format:
            case formatted:
                return to_digits(given);
        }
    }

    // Returns true if the call has become that of an exact function.
    bool exact_function(Node& node) {
        const Nodes args = node.args;
        Node& first = *args[0];
        if (node.calls({"weir_exact", "weir_exact_cast"})) return cast(node);
        const auto is = [&](std::string_view names, std::size_t count) {
            return args.size() == count && types::has_word(names, node.text);
        };
        if (is("mod", 2) && std::ranges::any_of(args, computes_exactly)) {
            to_exact(first);
            to_exact(*args[1]);
            return rename(node, "mod", args, decimal_with(std::max(first.type.scale, args[1]->type.scale)));
        }
        if (is_decimal(&first) && is("sign", 1)) return rename(node, "sign", args, of::integer | of::computed);
        if (is_decimal(&first) && is("weir_boolean", 1)) to_truth(first);
        if (is_decimal(&first) && is("weir_integer", 1)) typed_.apply(first, "weir_exact_round($1, 0)", first.type);
        if (is_decimal(&first) && is("to_char", 2)) {
            to_digits(first);
            to_digits(*args[1]);
            return rename(node, "to_char", args, of::text | of::computed);
        }
        if (!computes_exactly(&first)) return false;
        if (!is("sum avg abs floor ceil ceiling round trunc", 1) && !is("round trunc", 2)) return false;
        to_exact(first);
        if (node.calls({"round", "trunc"})) {
            Node* places = args.size() == 2 ? args[1] : typed_.leaf(Kind::number, node, "0");
            const double scale = places->is(Op::negate) && constant_of(*places->args[0])
                                     ? 0
                                     : constant_of(*places).value_or(DecimalType::no_scale);
            to_integer(*places);
            return rename(node, node.text, {&first, places},
                          decimal_with(static_cast<int>(std::min<double>(scale, DecimalType::no_scale))));
        }
        const int scale = node.text == "avg"           ? DecimalType::no_scale
                          : node.calls({"sum", "abs"}) ? first.type.scale
                                                       : 0;
        return rename(node, node.text == "ceiling" ? "ceil" : node.text, args, decimal_with(scale));
    }

    // Keeps DISTINCT, FILTER and OVER.
    bool rename(Node& node, const std::string& function, const Nodes& args, TypeSet type) {
        const std::string opening = lower_ascii({node.source.data(), node.holes.at(0).place.data()});
        const bool is_distinct =
            node.written != nullptr ? node.written->is_distinct : opening.find("distinct") != std::string::npos;
        Node* made = is_distinct && args.size() == 1
                         ? typed_.formed(concat("weir_exact_", function, "(DISTINCT $1)"), node, args)
                         : exact_call(function, node, args);
        made->tail = node.tail;
        become(node, *made, type);
        return true;
    }

    // What CAST(x AS DECIMAL) and CAST(x AS DECIMAL(p, s)) have become.
    bool cast(Node& node) {
        Node& value = *node.args[0];
        to_exact(value);
        if (node.args.size() == 1) {
            become(node, *typed_.detach(value), value.type.is_null() ? as_decimal(of::any) : value.type);
            ++node.parentheses;
            return true;
        }
        for (Node* digits : std::span(node.args).subspan(1))
            to_integer(*digits);
        const double precision = constant_of(*node.args[1]).value_or(0);
        const double scale = constant_of(*node.args.back()).value_or(DecimalType::no_scale);
        TypeSet type = decimal_with(static_cast<int>(std::min<double>(scale, DecimalType::no_scale)));
        if (precision <= DecimalType::precision_max && scale <= precision)
            type.precision = static_cast<std::uint8_t>(precision);
        node.give_type(type);
        return true;
    }

    TypedTree& typed_;
};

}  // namespace

void convert_decimals(TypedTree& typed, Node& node) {
    if (typed.semantics() >= since::exact_types) Decimals(typed).step(node);
}

void to_decimal(TypedTree& typed, Node& value) {
    Decimals(typed).to_exact(value);
}

void decimal_to_real(TypedTree& typed, Node& value) {
    Decimals(typed).to_real(value);
}

void decimal_to_any(TypedTree& typed, Node& value) {
    Decimals(typed).to_any(value);
}

void keep_digits(TypedTree& typed, Node& value) {
    Decimals(typed).keep_digits(value);
}

TypeSet as_decimal(TypeSet type) {
    if (type.has(of::decimal)) return type;
    if (type.is_old_decimal()) return decimal_with(type.scale);
    return decimal_with(type.is(of::integer | of::boolean) ? 0 : DecimalType::no_scale);
}

bool are_decimal_branches(TypeSet all) {
    return all.has(of::decimal) && all.is(of::decimal | of::number | of::boolean);
}

}  // namespace weir::sql::binder
