#include "binder/typing/operand_types.h"

#include "base/ascii.h"
#include "base/number_text.h"
#include "binder/doubts.h"
#include "binder/tokens.h"
#include "binder/typing/inference.h"
#include "binder/typing/units.h"
#include "record/exact_number.h"
#include "types/functions.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace weir::sql::binder {
namespace operands {

// A family is a group of types that all operations treat alike. `Families` has one bit for each.
using Families = std::uint16_t;
constexpr Families any_family = 0;  // of a value that fits every operation
constexpr Families number = 1U << 0, boolean = 1U << 1, text = 1U << 2, stamp = 1U << 3, date = 1U << 4,
                   moment = 1U << 5, time_of_day = 1U << 6, interval = 1U << 7, member = 1U << 8, blob = 1U << 9;
constexpr Families numeric = number | boolean | text | member;  // what arithmetic reads as a number
constexpr Families times = stamp | date | moment;
constexpr Families shown = numeric | times | time_of_day | interval;  // what has a text

struct Family {
    Families bit;
    TypeSet types;
    std::string_view name;
};
// A set belongs to the first family that has all of its types.
constexpr auto families = std::to_array<Family>({
    {boolean, of::boolean, "a BOOLEAN"},
    {number, of::number | of::decimal | of::boolean, "a number"},
    {interval, of::interval | of::number, "an INTERVAL"},
    {stamp, of::stamp | of::instant | of::microseconds, "a TIMESTAMP"},
    {date, of::date, "a DATE"},
    {moment, of::moment, "the text of datetime()"},
    {time_of_day, of::clock, "a TIME"},
    {text, of::text | of::moment, "TEXT"},
    {member, of::json | of::any, "JSON"},
    {blob, of::blob, "a BLOB"},
});

enum class Operation : std::uint8_t {
    add,
    subtract,
    multiply,
    divide,  // also the remainder
    bits,
    as_text,  // || and LIKE
    compare,
    rank,    // least(), greatest() and nullif(), which compare and choose
    choose,  // CASE, coalesce() and UNION
    assign,  // the left one is the column
    // These have one operand:
    to_number,
    to_count,
    to_quantity,
    to_time,
    to_condition,
    to_document,
    to_sketch,
    cast_to_number,
    cast_to_boolean,
    cast_to_time,
    cast_to_time_of_day,
    cast_to_interval,
};

struct Signature {
    Operation operation;
    Families left;
    Families right = any_family;
    Families gives = any_family;  // only needed for + and -, where the result is the left operand of the next term
};

using enum Operation;
constexpr auto signatures = std::to_array<Signature>({
    {add, numeric, numeric, number},
    {add, interval, number | interval, interval},
    {add, interval, text | member},  // the text or member is read as a time
    {add, stamp, number | text | member | interval, stamp},
    {add, date, interval, stamp},
    {add, date, number | text | member, date},  // days
    {subtract, numeric, numeric, number},
    {subtract, number | interval, number | interval, interval},
    {subtract, interval, text | member},
    {subtract, text | member, interval, stamp},
    {subtract, stamp, number | text | member | interval, stamp},
    {subtract, number | text | member | stamp | date, stamp, interval},
    {subtract, stamp, date, interval},
    {subtract, date, date, number},
    {subtract, date, interval, stamp},
    {subtract, date, number | text | member, date},
    {multiply, numeric, numeric | interval},
    {divide, numeric | interval, numeric | interval},
    {divide, stamp, number | interval},  // its milliseconds
    {bits, number | boolean | member, number | boolean | member},
    {as_text, shown, shown},
    {as_text, blob, blob | text},

    {compare, member, shown},
    {compare, number, number | boolean | text | interval | stamp},
    {compare, boolean, boolean},
    {compare, text, text | times | time_of_day | interval},
    {compare, times, times},
    {compare, time_of_day | interval, time_of_day | interval},
    {compare, blob, blob},
    {rank, member, shown},
    {rank, number, number | boolean | interval | stamp},
    {rank, boolean, boolean},
    {rank, text, text | date | moment | time_of_day},
    {rank, stamp | date, stamp | date},
    {rank, moment, moment | date},
    {rank, time_of_day, time_of_day},
    {rank, interval, interval},
    {rank, blob, blob},
    {choose, text | moment | member, shown},
    {choose, number, number | boolean | interval | stamp},
    {choose, boolean, boolean},
    {choose, times, times},
    {choose, time_of_day, time_of_day},
    {choose, interval, interval},
    {choose, blob, blob},

    {assign, shown | blob, text | member},  // the column reads it as it reads an event
    {assign, text | member, shown},
    {assign, number, number | boolean | interval | stamp},
    {assign, boolean, boolean | number},
    {assign, stamp, times | number},
    {assign, date, times},
    {assign, time_of_day, time_of_day},
    {assign, interval, interval | number},
    {assign, blob, blob},

    {to_number, numeric | interval},
    {to_count, numeric},
    {to_quantity, numeric | interval | stamp},
    {to_time, times | number | text | member | interval},
    {to_condition, boolean | number | member},
    {to_document, text | member | blob},
    {to_sketch, blob},
    {cast_to_number, numeric | interval | stamp},
    {cast_to_boolean, numeric},
    {cast_to_time, times | number | text | member},
    {cast_to_time_of_day, times | time_of_day | interval | text | member},
    {cast_to_interval, interval | time_of_day | number | text | member},
});

constexpr bool is_symmetric(Operation operation) {
    return operation != subtract && operation != divide && operation != assign;
}

// The functions into which the first step (steps.h) has turned each CAST.
struct Cast {
    std::string_view function;
    Operation operation;
    std::string_view type;
};
constexpr auto casts = std::to_array<Cast>({
    {"weir_integer", cast_to_number, "INTEGER"},
    {"weir_decimal", cast_to_number, "DECIMAL"},
    {"weir_exact", cast_to_number, "DECIMAL"},
    {"weir_exact_cast", cast_to_number, "DECIMAL"},
    {"weir_boolean", cast_to_boolean, "BOOLEAN"},
    {"weir_timestamp", cast_to_time, "TIMESTAMP"},
    {"weir_try_timestamp", cast_to_time, "TIMESTAMP"},
    {"weir_us", cast_to_time, "TIMESTAMP"},
    {"weir_us_try", cast_to_time, "TIMESTAMP"},
    {"weir_date", cast_to_time, "DATE"},
    {"weir_time_of_day", cast_to_time_of_day, "TIME"},
    {"weir_interval", cast_to_interval, "INTERVAL"},
});

Families family_of(TypeSet type) {
    if (type.is_mixed_time()) return any_family;
    const auto found = std::ranges::find_if(families, [type](const Family& one) { return type.is(one.types); });
    return found == families.end() ? any_family : found->bit;
}

std::string_view name(Families family) {
    return std::ranges::find(families, family, &Family::bit)->name;
}

// Returns what the operation gives. Nothing: it does not take these.
std::optional<Families> result(Operation operation, Families left, Families right) {
    if (left == any_family || right == any_family) return any_family;
    for (const Signature& one : signatures) {
        const auto fits = [&one](Families a, Families b) { return (one.left & a) != 0 && (one.right & b) != 0; };
        if (one.operation == operation && (fits(left, right) || (is_symmetric(operation) && fits(right, left))))
            return one.gives;
    }
    return std::nullopt;
}

bool takes(Operation operation, Families operand) {
    return operand == any_family ||
           (std::ranges::find(signatures, operation, &Signature::operation)->left & operand) != 0;
}

std::optional<Operation> operation_for(types::Takes parameter) {
    if (parameter == types::Takes::number) return to_number;
    if (parameter == types::Takes::integer || parameter == types::Takes::size) return to_count;
    if (parameter == types::Takes::quantity) return to_quantity;
    if (parameter == types::Takes::timestamp) return to_time;
    if (parameter == types::Takes::sketch) return to_sketch;
    return std::nullopt;
}

// NOLINTNEXTLINE(misc-no-recursion): as deep as the expression, which the parser limits
bool is_constant(const Node* node) {
    if (node->kind == Kind::column) return is_truth_word(*node);
    if (node->query != nullptr || (node->kind == Kind::call && node->args.empty())) return false;
    return std::ranges::all_of(node->args, is_constant);
}

// A text that is no time or INTERVAL is an error in every flow too, so the conversions refuse it.
bool can_cast(Operation operation, std::string_view written) {
    if (written.size() > 1 && written.front() == '"' && written.back() == '"')
        written = written.substr(1, written.size() - 2);
    if (operation == cast_to_number) return record::ExactNumber::parse(trimmed(written)).has_value();
    constexpr std::array truths{"true", "t", "yes", "y", "on", "1", "false", "f", "no", "n", "off", "0"};
    return operation != cast_to_boolean ||
           std::ranges::any_of(truths, [written](std::string_view word) { return same_word(written, word); });
}

class Check {
  public:
    explicit Check(TypedTree& typed) : typed_(typed) {}

    void operation(const Node& node) {
        if (typed_.is_tried(node)) return;
        if (is_sum(node)) return sum(node);
        if (node.kind == Kind::call) return call(node);
        if (node.kind == Kind::choice) return choice(node);
        if (node.kind == Kind::in_query) return in_query(node);
        if (node.is(Op::is) && is_truth_word(*node.args[1])) return condition(*node.args[0]);
        if (is_comparison(node) || node.is(Op::is) || node.kind == Kind::between || node.kind == Kind::in_list)
            return compared(node.args, node.kind != Kind::between && binding_of(node) == Binding::equality);
        if (node.kind == Kind::cast && (node.text == "integer" || node.text == "real"))
            return cast(cast_to_number, *node.args[0], node.text == "real" ? "REAL" : "INTEGER");
        if (node.is(Op::negate)) return operand(to_number, *node.args[0], "a minus sign");
        if (node.is(Op::bit_not)) return operand(to_count, *node.args[0], "~");
        if (is_member(node)) return operand(to_document, *node.args[0], "a JSON operator");
        if (node.kind == Kind::binary) binary(node);
    }

    void condition(const Node& node) {
        // x = 3 OR 4 holds for every row, and x = 'a' OR 'b' only for the first value.
        const double constant = constant_of(node).value_or(0);
        if (node.kind == Kind::string ? node.text != "0" && node.text != "1" : constant != 0 && constant != 1)
            return doubt("a constant stands where a condition is expected, ", typed_.near(node),
                         "; to compare with several values, write x IN (a, b)");
        if (const Families family = family_of(node.type); !takes(to_condition, family))
            doubt(name(family), " stands where a condition is expected; compare it, or write IS NOT NULL");
    }

    void pair(Operation operation, TypeSet a, TypeSet b, std::string_view chooser = {}) {
        const Families left = family_of(a), right = family_of(b);
        if (result(operation, left, right)) return;
        if (operation != compare)
            return doubt(chooser, " has ", name(left), " and ", name(right),
                         "; these types do not go together, so CAST one of them");
        doubt(name(left), " is compared with ", name(right), "; these types do not compare, so ",
              (left | right) == (date | number)
                  ? "write a date as '2026-03-01', or to_timestamp(n) for seconds since 1970"
              : (left | right) == (stamp | interval)
                  ? "CAST one of them. To subtract a member or a text as a time, write now() - x::timestamp"
                  : "CAST one of them");
    }

    // SQLite's affinities decide, so the answer depends on the form of the equality.
    void joined(TypeSet a, TypeSet b) {
        if ((family_of(a) | family_of(b)) == (text | number) && !(a | b).has(of::given))
            doubt(
                "TEXT is matched with a number, and '007' equals 7 in some forms of a join or IN, but not in others; "
                "CAST one side to the type of the other");
    }

  private:
    void doubt(const auto&... parts) { typed_.warn(WarningCode::mixed_types, concat(parts...)); }

    Families computed(Operation operation, Families left, std::string_view sign, Families right) {
        const std::optional<Families> gives = result(operation, left, right);
        if (!gives)
            doubt(sign, " does not take ", name(left), " and ", name(right), ", so the result may mean nothing; ",
                  ((left | right) & times) != 0 ? "use an INTERVAL, or epoch_ms(x) for the milliseconds of a time"
                                                : "CAST one of them");
        return gives.value_or(any_family);
    }

    void operand(Operation operation, const Node& value, std::string_view taker) {
        if (const Families family = family_of(value.type); !takes(operation, family))
            doubt(taker, " does not take ", name(family), ", so the result may mean nothing",
                  operation == to_sketch  ? "; it takes a sketch, which hll(x) makes of values"
                  : (family & times) != 0 ? "; epoch_ms(x) gives the milliseconds of a time"
                                          : "; convert it first");
    }

    void cast(Operation operation, const Node& value, std::string_view type) {
        operand(operation, value, concat("a CAST to ", type));
        const Node& size = value.is(Op::negate) ? *value.args[0] : value;
        if (type == "INTEGER" && (size.kind == Kind::number || size.kind == Kind::string) &&
            std::abs(number_from<double>(size.text).value_or(0)) > 0x1p63)
            typed_.warn_of_value(
                value, WarningCode::lost_digits,
                concat(typed_.near(value), ": integer overflow: an INTEGER has 64 bits; CAST it to DECIMAL"));
        if (value.kind != Kind::string || value.written == nullptr || typed_.argument_of(value) != nullptr) return;
        if (!can_cast(operation, value.text))
            typed_.warn_of_value(value, WarningCode::mixed_types,
                                 concat(typed_.near(value), ": this text cannot be cast to ", type,
                                        "; correct it, or write TRY_CAST(x AS type) to get NULL"));
    }

    void sum(const Node& node) {
        const std::vector<Term> terms = terms_of(node);
        Families so_far = family_of(terms[0].value->type);
        for (const Term& term : std::span(terms).subspan(1))
            so_far = computed(term.is_taken ? subtract : add, so_far, term.is_taken ? "-" : "+",
                              family_of(term.value->type));
        if (so_far == stamp) check_time_sum(typed_, terms);
    }

    void binary(const Node& node) {
        const auto check = [&](Operation operation, std::string_view sign) {
            computed(operation, family_of(node.args[0]->type), sign, family_of(node.args[1]->type));
        };
        if (node.op == Op::multiply) return check(multiply, "*");
        if (is_product(node) && node.written != nullptr && constant_of(*node.args[1]) == 0 && !typed_.is_guarded(node))
            typed_.warn_in_change(WarningCode::misleading_syntax,
                                  concat(typed_.near(node), ": division by zero; if NULL is meant, write NULL, or ",
                                         "nullif(x, 0) as the divisor"));
        if (is_product(node)) return check(divide, node.op == Op::divide ? "/" : "%");
        if (node.op == Op::concat) return check(as_text, "||");
        if (is_condition(node)) return check(as_text, "a pattern match");
        check(bits, "a bitwise operator");
    }

    void call(const Node& node) {
        if (node.args.empty()) return;
        if (const auto found = std::ranges::find(casts, node.text, &Cast::function); found != casts.end())
            return cast(found->operation, *node.args[0], found->type);
        const types::Function* function = types::find_function(node.text, node.args.size());
        if (function == nullptr || function->kind == types::Kind::table) return;
        const std::string taker = function->help.empty() ? "this operation" : node.text + "()";
        for (std::size_t i = 0; i < node.args.size(); ++i)
            if (const std::optional<Operation> operation = operation_for(function->parameters.at(i)))
                operand(*operation, *node.args[i], taker);
        sketches(node);
        const bool compares = function->parameters.at(0) == types::Takes::ordered || node.text == "nullif";
        all_pairs(compares ? rank : choose, branches_of(node), taker);
    }

    // No type tells a sketch from another BLOB.
    void sketches(const Node& call) {
        const Node& value = *call.args[0];
        if (call.text == "hll" && value.type.is(of::blob) &&
            (value.kind == Kind::column || value.calls({"hll", "hll_merge"})))
            doubt(
                "hll() gets a BLOB, and would count each sketch as one value; to unite sketches, write hll_merge(x). "
                "To count other BLOBs, write hll(encode(x, 'hex'))");
        if (call.text == "hll_count" && value.calls({"min", "max"}))
            doubt(value.text, "() compares the bytes of sketches, and not their counts; write ", value.text,
                  "(hll_count(x)), or hll_count(hll_merge(x)) for all values");
    }

    void choice(const Node& node) {
        all_pairs(choose, results_of(node), "CASE");
        for (std::size_t i = 1; node.has_subject && i + 1 < node.args.size(); i += 2)
            compared({node.args[0], node.args[i]}, true);
    }

    // Takes each family once, because a CASE can have thousands of branches.
    void all_pairs(Operation operation, const Nodes& values, std::string_view chooser) {
        std::vector<TypeSet> seen;
        for (const Node* value : values) {
            if (std::ranges::count(seen, family_of(value->type), family_of) > 0) continue;
            for (const TypeSet earlier : seen)
                pair(operation, earlier, value->type, chooser);
            seen.push_back(value->type);
        }
    }

    static Nodes parts_of(Node* value) { return value->kind == Kind::row ? value->args : Nodes{value}; }
    static std::vector<TypeSet> types_of(Node* value) {
        if (value->kind == Kind::subquery) return value->columns;
        std::vector<TypeSet> all;
        for (const Node* part : parts_of(value))
            all.push_back(part->type);
        return all;
    }

    void columns(const std::vector<TypeSet>& left, const std::vector<TypeSet>& right, bool is_join) {
        for (std::size_t c = 0; c < std::min(left.size(), right.size()); ++c) {
            pair(compare, left[c], right[c]);
            if (is_join) joined(left[c], right[c]);
        }
    }

    void compared(const Nodes& values, bool is_equality) {
        const std::vector<TypeSet> first = types_of(values[0]);
        const bool may_join = is_equality && !is_constant(values[0]);
        for (Node* other : std::span(values).subspan(1))
            columns(first, types_of(other), may_join && !is_constant(other));
    }

    // A list parameter of a saved query is read from a table, and causes no warning in joined(). Parameters in a
    // subquery without FROM do not get that exemption.
    void in_query(const Node& node) {
        const syntax::Query* query = node.written != nullptr ? node.written->query : nullptr;
        std::vector<TypeSet> among = node.columns;
        for (TypeSet& type : among)
            if (query != nullptr && query->selects[0]->from.empty()) type = type.without(of::given);
        columns(types_of(node.args[0]), among, true);
    }

    TypedTree& typed_;
};

}  // namespace operands

void check_operands(TypedTree& typed, const Node& node) {
    if (!typed.is_early()) operands::Check(typed).operation(node);
}

void check_condition(TypedTree& typed, const Node& condition) {
    if (!typed.is_early()) operands::Check(typed).condition(condition);
}

void check_branches(TypedTree& typed, TypeSet a, TypeSet b) {
    operands::Check(typed).pair(operands::choose, a, b, "a column of a UNION or of VALUES");
}

void check_joined(TypedTree& typed, TypeSet a, TypeSet b) {
    operands::Check(typed).pair(operands::compare, a, b);
    operands::Check(typed).joined(a, b);
}

std::optional<Warning> assignment_doubt(std::string_view column, std::string_view column_type,
                                        std::string_view value_type) {
    const operands::Families to = operands::family_of(set_named(column_type));
    const operands::Families from = operands::family_of(set_named(value_type));
    if (operands::result(operands::assign, to, from)) return std::nullopt;
    return Warning(WarningCode::mixed_types,
                   concat("column ", column, " is ", shown_type(column_type), ", and gets ", operands::name(from),
                          ", so the stored value may mean nothing; convert it first"));
}

}  // namespace weir::sql::binder
