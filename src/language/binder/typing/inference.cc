#include "binder/typing/inference.h"

#include "base/number_text.h"
#include "binder/rewrite.h"
#include "binder/typing/early_rules.h"
#include "record/json_look_up.h"
#include "record/json_syntax.h"
#include "record/time.h"
#include "record/time_math.h"
#include "types/functions.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <utility>

namespace weir::sql::binder {
namespace {

constexpr auto named_sets = std::to_array<std::pair<std::string_view, TypeSet>>({
    {"INTEGER", of::integer},
    {"REAL", of::real},
    {"TEXT", of::text},
    {"BOOLEAN", of::boolean | of::spelled},
    {"TIMESTAMP", of::timestamp},
    {"TIMESTAMP(6)", of::microseconds},
    {"DATE", of::date},
    {"TIME", of::clock},
    {"INTERVAL", of::interval},
    {"JSON", of::json},
    {"BLOB", of::blob},
    {"ANY", of::any},
    {some_json, of::any},
    {some_time, of::instant | of::timely | of::unsure},
    {some_number, of::number | of::computed | of::fractional},
    {some_total, of::integer | of::computed | of::fractional},
    {some_text, of::text | of::computed},
    {some_uuid, of::text | of::uuid},
    {some_date, of::date | of::computed},
    {some_duration, of::interval | of::computed},
    {real_duration, of::interval | of::real | of::computed},
    {some_condition, of::condition},
    {some_days, of::integer | of::days | of::computed},
    {real_days, of::real | of::days | of::computed},
    {some_document, of::json | of::computed},
});

constexpr TypeSet whole_numbers = of::integer | of::boolean | of::stamp | of::interval;

// Of what arithmetic gives.
TypeSet numeric(const Nodes& operands) {
    const auto is_whole = [](const Node* operand) { return operand->type.is(whole_numbers); };
    const auto is_real = [](const Node* operand) { return operand->type.is(of::real); };
    TypeSet mark;
    for (const Node* operand : operands)
        mark = mark | (operand->type & of::fractional);
    if (std::ranges::all_of(operands, is_whole)) return of::integer | mark;
    if (std::ranges::any_of(operands, [](const Node* operand) { return operand->type.is_surely_real(); }))
        return of::real;
    return (std::ranges::any_of(operands, is_real) ? of::real : of::number) | mark;
}

TypeSet number_type(const Node& literal) {
    const bool is_hex = literal.text.find_first_of("xX") != std::string::npos;
    return is_hex || number_from<std::int64_t>(literal.text) ? of::integer : of::real;
}

TypeSet sum_type(const TypedTree& typed, const Node& node) {
    const std::vector<Term> terms = terms_of(node);
    const Sum sum = sum_of(typed, terms);
    Nodes values;
    TypeSet all;
    for (const Term& term : terms)
        all = all | values.emplace_back(term.value)->type;
    if (sum.measure == Measure::time) return all.has(of::interval) ? of::timestamp : of::instant | of::timely;
    if (sum.measure == Measure::date) return of::date;
    if (sum.measure == Measure::duration) return of::interval | (all & (of::real | of::stated | of::fractional));
    return numeric(values) | (all & (of::scaled | of::days));
}

// An interval stays one, except that (b - a) / 1000 is a number of seconds.
TypeSet product_type(const Node& node) {
    const TypeSet left = node.args[0]->type, right = node.args[1]->type;
    const TypeSet number = numeric(node.args);
    const bool is_left = left.measure() == Measure::duration, is_right = right.measure() == Measure::duration;
    if (node.op == Op::divide && is_left && !is_right) {
        const double divisor = constant_of(*node.args[1]).value_or(1);
        if (std::fmod(divisor, 1000) == 0) return number | of::scaled;
    }
    if (node.op == Op::multiply ? is_left != is_right : is_left && (node.op == Op::remainder || !is_right))
        return of::interval | (number & of::real) | ((left | right) & of::stated);
    // payload->>'t' * 1000 may be a time. That is no longer seen once the member has been converted.
    const bool is_read = has_text_operator(node) || (node.type.is(of::number) && node.type.has(of::unsure));
    return number | ((left | right) & of::scaled) | (is_read ? of::unsure : TypeSet{});
}

TypeSet signed_type(TypeSet type) {
    if (type.measure() == Measure::duration) return type;
    return (type.is(whole_numbers) ? of::integer
            : type.is(of::real)    ? of::real
                                   : of::number) |
           (type & (of::days | of::fractional));
}

TypeSet cast_type(const Node& node) {
    const std::optional<types::Type> type = types::type_named(node.text);
    return type ? set_of(*type) : of::number;  // weir_numeric
}

// Its step says whether a series is one of times.
TypeSet series_type(const Node& node) {
    const auto is_time = [](const Node* argument) {
        return argument->type.measure() >= Measure::duration ||
               (argument->kind == Kind::string && !record::number_of_text(argument->text));
    };
    if (std::ranges::none_of(node.args, is_time)) return numeric(node.args);
    return node.args[0]->type.measure() == Measure::duration ? of::interval : of::timestamp;
}

TypeSet call_type(const TypedTree& typed, const Node& node) {
    if (node.text == "generate_series") return series_type(node);
    if (node.text == "datetime") return of::moment;
    if (node.text == "weir_interval") return of::interval | of::stated;
    if (node.text == "weir_shown_time") return of::instant | of::timely | of::unsure;
    if (node.text == "weir_decimal" && node.args.size() == 1 && !node.args[0]->type.is(of::real))
        return of::real | of::wide;
    if (node.calls({"date_part", "weir_duration_part"}) && !node.args.empty() && node.args[0]->kind == Kind::string) {
        const std::optional<record::TimeField> field = record::time_field(node.args[0]->text);
        return field == record::TimeField::epoch || field == record::TimeField::second ? of::real : of::integer;
    }
    if (node.text == "random") return of::integer;  // SQLite's own, which only an old SEMANTICS calls
    if (node.text == "unixepoch" && (typed.is_query() || typed.semantics() >= since::corrected_results))
        return of::integer;
    if (node.text == "weir_time") return of::stamp;
    if (node.text == "weir_uuid") return of::text | of::uuid;
    if (node.text == "weir_local") return of::timestamp | of::local;
    const types::Function* function = types::find_function(node.text, node.args.size());
    if (function == nullptr || !function->parameters.accepts(node.args.size())) return of::unknown;
    const TypeSet first = node.args.empty() ? of::unknown : node.args[0]->type;
    switch (function->gives.rule) {
        case types::Rule::fixed:
            return set_of(function->gives.type).without(of::spelled);
        case types::Rule::common:
            return common_type(branches_of(node));
        case types::Rule::first:
            return common_type({node.args[0]});
        case types::Rule::number:
            return signed_type(first.is_time() ? of::number : first) |
                   (node.text == "sum" && !first.is_surely_real() ? of::fractional : TypeSet{});
        case types::Rule::numeric:
            return of::number;
        case types::Rule::mean:
            // A query's zone is applied before the argument is converted, and must know that the result is a time.
            if (first.is(of::microseconds) && typed.semantics() >= since::corrected_results) return of::timestamp;
            if (first.is(of::stamp) &&
                (node.text != "avg" || !typed.is_query() || typed.semantics() >= since::corrected_results))
                return of::timestamp;
            return first.measure() == Measure::duration ? of::interval | of::real : of::real | (first & of::days);
    }
    return of::unknown;
}

TypeSet operation_type(const TypedTree& typed, const Node& node) {
    if (is_sum(node)) return sum_type(typed, node);
    if (is_product(node)) return product_type(node);
    if (node.op == Op::negate) return signed_type(node.args[0]->type);
    if (node.op == Op::concat) return of::text;
    if (is_member(node)) return node.op == Op::member ? of::json : of::any;
    return of::integer;  // of bits
}

// Results show a stored BOOLEAN or JSON as such also behind these.
bool keeps_stored_form(const Node& node) {
    if (node.calls({"min", "max"})) return node.args.size() == 1;
    return node.calls({"lag", "lead", "first_value", "last_value", "nth_value", "weir_boolean", "weir_first_present",
                       "weir_last_present"});
}

TypeSet present_type(const TypedTree& typed, const Node& node) {
    if (node.kind == Kind::string) return of::literal;
    if (node.kind == Kind::number) return number_type(node);
    if (node.kind == Kind::blob) return of::blob;
    if (node.kind == Kind::clock) return of::clock;
    if (is_condition(node) || node.kind == Kind::exists || is_truth_word(node)) return of::boolean;
    if (node.kind == Kind::choice) return common_type(branches_of(node));
    if (node.kind == Kind::cast) return cast_type(node);
    if (node.kind == Kind::call) return call_type(typed, node);
    return node.op == Op::none ? of::unknown : operation_type(typed, node);
}

// The operand that its text began with, before it was converted for a comparison.
const Node& first_written(Node& node) {
    Node& first = leftmost(node);
    return first.calls({"weir_time"}) && first.written == nullptr ? leftmost(*first.args[0]) : first;
}

bool is_date_text(const std::string& text) {
    return text.size() == 10 && text[4] == '-' && record::parse_time(text);
}

std::string_view fixed_name_of(TypeSet set) {
    const auto either = [set](std::string_view stored, std::string_view computed) {
        return set.has(of::computed) ? computed : stored;
    };
    if (set.is(of::stamp)) return "TIMESTAMP";
    if (set.is(of::microseconds)) return "TIMESTAMP(6)";
    if (set.is_time()) return some_time;
    const bool is_loose = set.has(of::unsure);  // the early rules named such a set after one of its types
    if (set.has(of::date) && (is_loose || set.is(of::date))) return either("DATE", some_date);
    if (set.has(of::interval) && (is_loose || set.is_number()))
        return set.has(of::real) ? real_duration : either("INTERVAL", some_duration);
    if (set.is(of::json)) return either("JSON", some_document);
    if (set.is_json()) return some_json;
    if (set.is(of::boolean)) return either("BOOLEAN", some_condition);
    if (set.has(of::days) && (set.is(of::integer) || set.is(of::real))) return set.is(of::real) ? real_days : some_days;
    if (set.is(of::integer | of::boolean)) return set.has(of::fractional) ? some_total : "INTEGER";
    if (set.is(of::real) && !set.has(of::wide)) return "REAL";
    if (set.is_number() || set.is(of::instant)) return some_number;
    if (set.is_text() && set.has(of::uuid)) return some_uuid;
    if (set.is_text()) return either("TEXT", some_text);
    if (set.is(of::clock)) return "TIME";
    if (set.is(of::date | of::clock | of::text | of::moment | of::literal) && !set.is(of::literal)) return some_text;
    return set.is(of::blob) ? "BLOB" : "";
}

}  // namespace

Measure TypeSet::measure() const {
    if (has(of::stamp | of::instant)) return Measure::time;
    if (has(of::date)) return Measure::date;
    if (has(of::interval)) return Measure::duration;
    return is_number() ? Measure::number : Measure::other;
}

TypeSet set_of(types::Type type) {
    return set_named(types::name_of(type));
}

TypeSet set_named(std::string_view name) {
    if (const auto digits = record::DecimalType::named(name))
        return {of::decimal.bits, digits->precision, digits->scale};
    if (const auto digits = old_decimal_named(name)) return {(of::real | of::old_decimal).bits, 0, digits->scale};
    for (const auto& [known, set] : named_sets)
        if (known == name) return set;
    return of::unknown;
}

std::string name_of(TypeSet set) {
    return set.is(of::decimal) ? record::DecimalType{set.precision, set.scale}.name() : std::string(fixed_name_of(set));
}

TypeSet infer(const TypedTree& typed, Node& node) {
    if (node.has_given_type) return node.type;
    const Argument* given = typed.argument_of(node);
    const TypeSet exact = given != nullptr && given->is_exact ? of::given : TypeSet{};
    if (node.kind == Kind::null) return exact;
    TypeSet below;
    for (const Node* operand : node.args)
        below = below | operand->type;
    for (const Term& term : terms_of(node))
        below = below | term.value->type;
    TypeSet marks = below & (node.calls({"weir_utc", "weir_timestamp"}) ? of::spelled : of::spelled | of::local);
    if (node.is(Op::member_value) || (!typed.is_early() && below.has(of::any | of::boolean)))
        marks = marks | of::spelled;
    marks = marks | (below & of::given) | exact;
    if (typed.is_early()) return early::type_of(typed, node) | marks;
    if (node.kind == Kind::collate || node.is(Op::unary_plus)) return node.args[0]->type;
    TypeSet type = present_type(typed, node);
    // An instant that a local time has only chosen or moved stays an instant.
    const TypeSet first = node.args.empty() ? TypeSet{} : node.args[0]->type;
    const bool gives_first_instant = node.kind == Kind::call && first.is(of::stamp | of::microseconds) &&
                                     !first.has(of::local) && branches_of(node).empty();
    if (type.is(of::boolean | of::interval) || gives_first_instant) marks = marks.without(of::local);
    if (type.has(of::integer) && type.has(of::real)) type = type | (below & (of::promoted | of::wide));
    return type | marks | (keeps_stored_form(node) && !type.has(of::text) ? TypeSet{} : of::computed);
}

void walk_typed(TypedTree& typed, Node& node, const std::function<void(Node&)>& step,
                const std::function<void(Node&)>& before) {
    if (typed.is_early()) early::overlook_sums(node);
    if (before) before(node);
    const std::vector<Term> terms = terms_of(node);
    for (const Term& term : terms)
        walk_typed(typed, *term.value, step, before);
    for (std::size_t i = 0; terms.empty() && i < node.args.size(); ++i)
        walk_typed(typed, *node.args[i], step, before);
    node.type = infer(typed, node);
    step(node);
}

TypeSet common_type(TypeSet all) {
    if (all.has(of::literal)) all = all.without(of::literal | of::uuid) | of::text | of::computed;
    const bool is_mixed = all.has(of::text | of::moment) && all.has(of::number | of::boolean) && !all.is_time();
    return is_mixed ? all | of::any : all;
}

TypeSet common_type(const Nodes& values) {
    TypeSet all;
    for (const Node* value : values)
        if (value->kind != Kind::string) all = all | value->type;
    const bool has_real = std::ranges::any_of(values, [](const Node* value) { return value->type.is(of::real); });
    for (const Node* value : values)
        if (has_real && value->type.has(of::integer | of::boolean))
            all = all | of::promoted | (constant_of(*value).value_or(0x1p53) < 0x1p53 ? TypeSet{} : of::wide);
    const TypeSet others = all;
    for (const Node* value : values) {
        if (value->kind != Kind::string) continue;
        const std::string& text = value->text;
        const bool fits = (others.is(of::date) && is_date_text(text)) || (others.is(of::clock) && padded_clock(text)) ||
                          (others.is(of::json) && record::is_json(text));
        all = all | (fits ? of::computed : of::literal);
    }
    return common_type(all);
}

Nodes branches_of(const Node& node) {
    if (node.kind == Kind::choice) return results_of(node);
    const types::Function* function =
        node.kind == Kind::call ? types::find_function(node.text, node.args.size()) : nullptr;
    Nodes branches;
    for (std::size_t i = 0; function != nullptr && i < node.args.size(); ++i) {
        const types::Takes takes = function->parameters.at(i);
        if (takes == types::Takes::common || takes == types::Takes::ordered) branches.push_back(node.args[i]);
    }
    return branches;
}

ComparedColumns compared_columns(const Nodes& operands, bool is_set) {
    ComparedColumns columns;
    std::vector<TypeSet>& all = columns.types;
    for (Node* operand : operands) {
        const bool is_query =
            (is_set && operand == operands.back()) || (operand->kind == Kind::subquery && operand->columns.size() > 1);
        const Nodes row = is_query ? Nodes() : operand->kind == Kind::row ? operand->args : Nodes{operand};
        if (is_query) columns.queries.push_back(operand);
        all.resize(std::max({all.size(), row.size(), is_query ? operand->columns.size() : 0}));
        columns.parts.resize(all.size());
        for (std::size_t c = 0; c < row.size(); ++c)
            all[c] = all[c] | columns.parts[c].emplace_back(row[c])->type;
        for (std::size_t c = 0; is_query && c < operand->columns.size(); ++c)
            all[c] = all[c] | operand->columns[c];
    }
    return columns;
}

Measure measure_in_sum(const TypedTree& typed, const Node& term) {
    const bool may_be_time =
        !typed.is_early() && is_product(term) && term.parentheses == 0 && term.type.has(of::unsure);
    return may_be_time ? Measure::other : term.type.measure();
}

Sum sum_of(const TypedTree& typed, const std::vector<Term>& terms) {
    Sum sum;
    int times = 0, unknown = 0, literals = 0;  // `times` and `literals`: added less taken away
    bool has_time = false, has_date = false, has_duration = false;
    for (const Term& term : terms) {
        const Measure measure = measure_in_sum(typed, *term.value);
        const Node& first = first_written(bare(*term.value));
        has_time = has_time || measure == Measure::time;
        has_date = has_date || measure == Measure::date;
        has_duration = has_duration || measure == Measure::duration;
        sum.has_interval =
            sum.has_interval || (typed.is_early() ? first.calls({"weir_interval"}) : term.value->type.has(of::stated));
        if (measure >= Measure::date) times += term.is_taken ? -1 : 1;
        const bool stands_for_time = first.kind == Kind::string || first.calls({"epoch_ms", "weir_time"});
        if (stands_for_time && (typed.is_early() || measure < Measure::duration)) literals += term.is_taken ? -1 : 1;
        unknown += measure == Measure::other ? 1 : 0;
    }
    sum.counts_days = has_date && !has_time && !has_duration;
    sum.has_bare_time = sum.has_interval && !has_time && !has_date && unknown == 1;
    if (has_time || has_date) times += literals;
    if (times == 1 || sum.has_bare_time)
        sum.measure = sum.counts_days ? Measure::date : Measure::time;
    else if (times == 0 && !sum.counts_days && (has_time || has_duration))
        sum.measure = Measure::duration;
    return sum;
}

std::optional<std::string> padded_clock(std::string text) {
    if (text.find(':') == 1) text.insert(0, "0");
    if (text.size() == 5) text += ":00";
    if (text.size() != 8 || text[2] != ':' || text[5] != ':') return std::nullopt;
    return text;
}

}  // namespace weir::sql::binder
