#include "binder/typing/microseconds.h"

#include "base/semantics_rules.h"
#include "binder/typing/decimals.h"
#include "binder/typing/inference.h"
#include "binder/typing/steps.h"
#include "record/json_look_up.h"
#include "record/subtypes.h"
#include "record/time.h"
#include "record/time_math.h"
#include "types/functions.h"

#include <algorithm>
#include <vector>

namespace weir::sql::binder {
namespace {

constexpr TypeSet computed_microseconds = of::microseconds | of::computed;

bool has_microseconds(const Node* node) {
    return node->type.has(of::microseconds);
}

// These move a time by whole seconds.
bool shifts_time(const Node& node) {
    return node.calls({"weir_add_months", "weir_local", "weir_utc"}) && node.args.size() == 2;
}

bool casts_to_timestamp(const Node& node) {
    return node.calls({"weir_timestamp", "weir_try_timestamp"}) && node.args.size() == 1;
}

// Says whether it asks for the epoch or the second, which are the fields that have a fraction.
bool extracts_seconds(const Node& node) {
    if (!node.calls({"date_part", "weir_duration_part"}) || node.args.size() != 2) return false;
    const std::optional<record::TimeField> field = record::time_field(literal_of(*node.args[0]).value_or(""));
    return field == record::TimeField::epoch || field == record::TimeField::second;
}

bool reads_epoch_seconds(const Node& node) {
    return node.calls({"to_timestamp"}) && node.args.size() == 1 && !node.args[0]->type.is(of::integer);
}

class Microseconds {
  public:
    explicit Microseconds(TypedTree& typed) : typed_(typed) {}

    void step(Node& node) {
        if (is_sum(node)) return sum(node);
        if (node.kind == Kind::call) return call(node);
        if (node.kind == Kind::choice) return choice(node);
        if (node.kind == Kind::in_query) return compared({node.args[0], &node}, true);
        if (node.is(Op::is) && is_truth_word(*node.args[1])) return;
        if (is_comparison(node) || node.is(Op::is) || node.kind == Kind::between || node.kind == Kind::in_list)
            return compared(node.args, false);
        if (node.kind == Kind::is_null || node.kind == Kind::row || node.kind == Kind::collate ||
            node.is(Op::unary_plus))
            return;
        const bool takes_text = node.kind == Kind::cast ? node.text == "text" || node.text == "blob"
                                                        : node.is(Op::concat) || is_member(node) ||
                                                              binding_of(node) == Binding::equality;  // LIKE
        for (Node* operand : node.args) {
            if (takes_text) microseconds_to_text(typed_, *operand);
            microseconds_to_timestamp(typed_, *operand);
        }
    }

    // NOLINTNEXTLINE(misc-no-recursion): as deep as the expression, which the parser limits
    void convert(Node& node, bool tries = false) {
        if (has_microseconds(&node) || node.kind == Kind::null) return;
        if (reads_epoch_seconds(node)) return become(node, *typed_.call("weir_us_of_seconds", node, node.args));
        if (casts_to_timestamp(node) && may_be_finer(node)) {
            Node& inner = *typed_.detach(*node.args[0]);
            convert(inner, node.text == "weir_try_timestamp");
            return become(node, inner);
        }
        if (Node* time = finer_operand(node)) {
            convert(*time);
            if (is_sum(node)) sum(node);
            if (shifts_time(node)) shift(node);
            if (has_microseconds(&node)) return;
            if (const Nodes values = branches_of(node); !values.empty()) {
                for (Node* value : values)
                    convert(*value);
                return node.give_type(computed_microseconds | (node.type & of::local));
            }
        }
        if (!tries && is_refused_time(typed_, node))
            typed_.fail_near(node, "expected a time, such as '2015-05-18T00:00:00.000001Z' or '2015-05-18'");
        decimal_to_any(typed_, node);
        const std::string_view form = microseconds_form(node.type);
        typed_.apply(node, tries && form == "weir_us($1)" ? "weir_us_try($1)" : form, computed_microseconds);
    }

  private:
    void become(Node& node, const Node& other, TypeSet type = computed_microseconds) {
        const std::size_t token = node.token;
        const bool is_tried = typed_.is_tried(node);
        // An outer query must not apply its zone to a local time again.
        if (type.has(of::microseconds)) type = type | (node.type & of::local);
        TypedTree::replace(node, other);
        if (is_tried && node.written == nullptr) node.token = token;  // see silence_tried_casts()
        node.give_type(type);
    }

    static bool spells_time(const Node& node) {
        return node.kind == Kind::string && record::parse_time(node.text) && !record::number_of_text(node.text);
    }

    // Returns whether it is a TIMESTAMP made from something that may have more digits.
    // NOLINTNEXTLINE(misc-no-recursion): see convert()
    bool may_be_finer(const Node& node) const {
        if (!casts_to_timestamp(node)) return reads_epoch_seconds(node) || finer_operand(node) != nullptr;
        const Node& given = *node.args[0];
        if (given.kind == Kind::string) return record::parse_microseconds(given.text).value_or(0) % 1000 != 0;
        return !given.type.has(of::stamp | of::instant | of::date) || may_be_finer(given);
    }

    // Returns the time in a sum, a shift or a choice of times for which may_be_finer() holds, or null.
    // NOLINTNEXTLINE(misc-no-recursion): see convert()
    Node* finer_operand(const Node& node) const {
        if (shifts_time(node)) return may_be_finer(*node.args[0]) ? node.args[0] : nullptr;
        if (!node.type.is_time()) return nullptr;
        for (Node* value : node.type.is(of::stamp) ? branches_of(node) : Nodes())
            if (may_be_finer(*value)) return value;
        for (const Term& term : terms_of(node))
            if (!term.is_taken && (spells_time(*term.value) || may_be_finer(*term.value))) return term.value;
        return nullptr;
    }

    // NOLINTNEXTLINE(misc-no-recursion): see convert()
    void sum(Node& node) {
        const std::vector<Term> terms = terms_of(node);
        if (std::ranges::none_of(terms, has_microseconds, &Term::value)) return;
        const auto is_time = [](const Term& term) {
            const TypeSet type = term.value->type;
            return type.has(of::microseconds) || type.measure() >= Measure::date || spells_time(*term.value);
        };
        int times = 0;
        for (const Term& term : terms)
            if (is_time(term)) times += term.is_taken ? -1 : 1;
        if (times != 0 && times != 1) {
            for (const Term& term : terms)
                microseconds_to_timestamp(typed_, *term.value);
            node.type = infer(typed_, node);
            return;
        }
        Node* total = nullptr;
        for (const Term& term : terms) {
            if (is_time(term)) convert(*term.value);
            if (!has_microseconds(term.value)) scale_length(*term.value);
            if (total == nullptr && !term.is_taken) {
                total = term.value;
                continue;
            }
            total = typed_.call(term.is_taken ? "weir_us_subtract" : "weir_us_add", node,
                                {total != nullptr ? total : typed_.leaf(Kind::number, node, "0"), term.value});
        }
        if (times == 1) return become(node, *total);
        become(node, *typed_.call("weir_us_length", node, {total}), of::interval | of::real | of::computed);
    }

    // A number or a length of time counts milliseconds.
    void scale_length(Node& length) {
        decimal_to_real(typed_, length);
        typed_.apply(length, "weir_us_of_ms($1)", computed_microseconds);
    }

    void shift(Node& node) {
        Node* time = typed_.detach(*node.args[0]);
        const TypeSet local = node.text == "weir_local" ? of::local : TypeSet{};
        // Views from the PostgreSQL port have many of these, and SQLite's parser takes only so many nested calls.
        if (node.text != "weir_add_months" && time->kind == Kind::call && has_microseconds(time) &&
            literal_of(*node.args[1]) == "UTC")
            return become(node, *time, computed_microseconds | local);
        for (Node* argument : node.args) {
            microseconds_to_timestamp(typed_, *argument);
            decimal_to_any(typed_, *argument);
        }
        become(node, *typed_.call("weir_us_restore", node, {typed_.detach(node), time}), computed_microseconds | local);
    }

    void choice(Node& node) {
        Nodes tests;
        if (node.has_subject) tests.push_back(node.args[0]);
        for (std::size_t i = 1; node.has_subject && i + 1 < node.args.size(); i += 2)
            tests.push_back(node.args[i]);
        compared(tests, false);
        branches(results_of(node));
    }

    void branches(const Nodes& values) {
        if (std::ranges::none_of(values, has_microseconds)) return;
        TypeSet all;
        for (const Node* value : values)
            if (value->kind != Kind::parameter && !spells_time(*value)) all = all | value->type;
        for (Node* value : values) {
            if (are_microsecond_branches(all))
                convert(*value);
            else
                microseconds_to_text(typed_, *value, time_among_text);
        }
    }

    // `is_set`: the last operand is a query behind IN.
    void compared(const Nodes& operands, bool is_set) {
        const ComparedColumns columns = compared_columns(operands, is_set);
        for (std::size_t c = 0; c < columns.types.size(); ++c)
            for (Node* part : columns.types[c].has(of::microseconds) ? columns.parts[c] : Nodes())
                convert(*part);
        for (Node* query : columns.queries) {
            std::vector<std::string_view> forms(query->columns.size());
            for (std::size_t c = 0; c < forms.size(); ++c) {
                TypeSet& type = query->columns[c];
                if (!columns.types[c].has(of::microseconds) || type.has(of::microseconds)) continue;
                forms[c] = microseconds_form(type);
                type = computed_microseconds;
            }
            typed_.convert_columns(*query, forms);
        }
    }

    void call(Node& node) {
        const bool is_cast = node.calls({"weir_us", "weir_us_try"}) && node.args.size() == 1;
        if (is_cast || (node.keeps_microseconds && has_microseconds(node.args[0]))) {
            Node& value = *typed_.detach(*node.args[0]);
            convert(value, node.text == "weir_us_try");
            become(node, value);
            ++node.parentheses;
            return;
        }
        if (extracts_seconds(node)) {
            const TypeSet type = node.args[1]->type;
            const bool has_fraction = type.is(of::interval | of::real) && type.has(of::interval) && type.has(of::real);
            const std::string_view function = has_fraction ? "weir_us_duration_part" : "weir_us_part";
            if (has_fraction || type.has(of::microseconds))
                return become(node, *typed_.call(function, node, node.args), of::real | of::computed);
        }
        if (node.text.starts_with("weir_us_") || std::ranges::none_of(node.args, has_microseconds)) return;
        if (shifts_time(node) && has_microseconds(node.args[0])) return shift(node);
        if (node.text == "rfc3339" && node.args.size() == 1)
            return become(node, *typed_.call("weir_us_text", node, node.args), of::text | of::computed);
        if (node.text == "to_char" && node.args.size() == 2 && !has_microseconds(node.args[1])) {
            microseconds_to_text(typed_, *node.args[0]);
            decimal_to_any(typed_, *node.args[1]);
            return become(node, *typed_.call("weir_exact_to_char", node, node.args), of::text | of::computed);
        }
        const types::Function* function = types::find_function(node.text, node.args.size());
        const bool is_known = function != nullptr && function->parameters.accepts(node.args.size());
        if (is_known && function->kind != types::Kind::table) {
            if (function->parameters.at(0) == types::Takes::ordered || node.text == "nullif")
                compared(node.args, false);
            else
                branches(branches_of(node));
        }
        for (std::size_t i = 0; i < node.args.size(); ++i) {
            if (is_known && function->kind != types::Kind::table)
                argument(*function, i, *node.args[i]);
            else
                microseconds_to_timestamp(typed_, *node.args[i]);
        }
        node.type = infer(typed_, node);
    }

    void argument(const types::Function& function, std::size_t index, Node& given) {
        using enum types::Takes;
        const types::Takes takes = function.parameters.at(index);
        if (takes == common || takes == ordered || takes == key || takes == formatted) return;
        if (function.name == "percentile_disc" && index == 0) return;  // it picks one of its values
        const bool reads_number = function.name.starts_with("weir_") || function.name == "epoch_ms";
        const bool passes_it_on = index == 0 && function.gives.rule == types::Rule::first;
        if (only_counts(function) || (takes == value && !reads_number && passes_it_on)) return;
        if ((takes == value && !reads_number) || takes == text || takes == json_value)
            microseconds_to_text(typed_, given);
        microseconds_to_timestamp(typed_, given);
    }

    TypedTree& typed_;
};

}  // namespace

void convert_microseconds(TypedTree& typed, Node& node) {
    if (typed.semantics() >= since::exact_types) Microseconds(typed).step(node);
}

void to_microseconds(TypedTree& typed, Node& value) {
    Microseconds(typed).convert(value);
}

std::string_view microseconds_form(TypeSet type) {
    if (type.has(of::decimal)) return "weir_us(weir_exact_any($1))";
    return type.is(of::stamp | of::instant) && !type.may_be_text() ? "weir_us_of_ms($1)" : "weir_us($1)";
}

void microseconds_to_timestamp(TypedTree& typed, Node& value) {
    if (has_microseconds(&value))
        typed.apply(value, "weir_us_floor($1)", of::timestamp | of::computed | (value.type & of::local));
}

void microseconds_to_text(TypedTree& typed, Node& value, TypeSet type) {
    if (has_microseconds(&value)) typed.apply(value, "weir_us_text($1)", type | of::computed);
}

bool are_microsecond_branches(TypeSet all) {
    return all.has(of::microseconds) && all.is(of::microseconds | of::stamp | of::instant | of::date | of::number) &&
           !(all.has(of::instant) && all.has(of::unsure));
}

}  // namespace weir::sql::binder
