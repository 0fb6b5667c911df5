// The first step of steps.h: other dialects' syntax and function names become SQLite's.
#include "base/ascii.h"
#include "base/semantics_rules.h"
#include "binder/tokens.h"
#include "binder/typing/early_rules.h"
#include "binder/typing/inference.h"
#include "binder/typing/steps.h"
#include "binder/typing/time_zone.h"
#include "binder/zones.h"
#include "record/json_look_up.h"
#include "record/subtypes.h"
#include "record/time.h"
#include "record/time_math.h"
#include "syntax/advice.h"
#include "types/functions.h"
#include "types/type.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

namespace weir::sql::binder {
namespace {

using syntax::CallForm;

std::optional<std::string> plain_literal(const Node& node) {
    return node.parentheses == 0 ? literal_of(node) : std::nullopt;
}

// Other names of functions, keywords among the arguments, ORDER BY, and the constants that SQLite would misread. The
// arguments are plain already.
class PlainCall {
  public:
    PlainCall(TypedTree& typed, Node& call)
        : typed_(typed), call_(call), written_(*call.written), name_(call.text), args_(call.args) {}

    void run() {
        rewrite();
        if (typed_.semantics() >= since::postgres_text_forms) allow_nul();
        // search() always writes weir_has_text(), so that the text of a flow is the same in every SEMANTICS.
        if (typed_.semantics() >= since::searches_match_words && call_.calls({"weir_has_text"}))
            become(*typed_.call("weir_has_word", call_, args_));
    }

  private:
    // SQLite's replace() and trim() ignore a NUL character in what they look for. A string literal cannot have one.
    void allow_nul() {
        const Nodes args = call_.args;
        if (call_.calls({"chr"}) && args.size() == 1 && args[0]->kind == Kind::number && args[0]->text == "0")
            return become(*typed_.call("char", call_, args));
        const bool searches =
            args.size() == 3 ? call_.calls({"replace"}) : args.size() == 2 && call_.calls({"trim", "ltrim", "rtrim"});
        if (searches && args[1]->kind != Kind::string) become(*typed_.call(concat("weir_", call_.text), call_, args));
    }

    void rewrite() {
        const CallForm form = written_.call_form;
        if (const std::string advice = advice_on(name_, syntax::Dialect::weir); !advice.empty())
            return typed_.fail_near(call_, concat("there is no function ", name_, "(): ", advice));
        if (written_.is_within_group) return within_group();
        // SQLite takes DISTINCT only with one argument.
        if (written_.is_distinct && call_.keys.empty() && args_.size() == 2 &&
            call_.calls({"string_agg", "group_concat"}))
            return become(
                *typed_.call("weir_join", call_, {args_[0], args_[1], string(call_, "ua"), typed_.detach(*args_[0])}));
        if (!call_.keys.empty()) return ordered();
        if (form == CallForm::two_lists)
            return become(name_ == "quantile" ? "percentile_cont($2, $1)" : "percentile_disc($2, $1)");
        if (call_.calls({"date", "time", "datetime", "julianday", "unixepoch", "strftime"})) return date_call();
        if (name_ == "trim" && form != CallForm::plain && args_.size() <= 2)
            return become(trim_function(form) + (args_.size() == 1 ? "($1)" : "($2, $1)"));
        if (name_ == "substring" && (args_.size() == 2 || args_.size() == 3)) return substring();
        if (name_ == "convert_from" && args_.size() == 2 && typed_.semantics() >= since::postgres_text_forms)
            return convert_from();
        if (form == CallForm::in) return become("instr($2, $1)");
        if (!args_.empty() && args_[0]->kind == Kind::field) field(*args_[0]);
        if (const types::Alias* alias = types::find_alias(name_, args_.size())) become(alias->form);
        if (call_.calls({"count", "hll"}) && call_.args.size() == 1 && call_.args[0]->kind == Kind::row)
            make_one_value(typed_, *call_.args[0]);
    }

    void become(std::string_view form) {
        std::string text(form);
        if (written_.is_distinct && text.find("DISTINCT") == std::string::npos && text.find('(') > 0)
            text.insert(text.find('(') + 1, "DISTINCT ");
        become(*typed_.formed(text, call_, args_));
    }
    void become(Node& other) {
        other.tail = call_.tail;
        TypedTree::replace(call_, other);
        if (binding_of(call_) < Binding::operand) ++call_.parentheses;
    }
    Node* string(const Node& cause, std::string text) { return typed_.leaf(Kind::string, cause, std::move(text)); }

    void field(Node& word) {
        if (!record::time_field(word.text))
            typed_.fail_near(
                word, "expected year, quarter, month, week, day, dow, isodow, doy, hour, minute, second or epoch");
        TypedTree::replace(word, *string(word, word.text));
    }

    // Text in the place of a position is a regular expression.
    void substring() {
        const std::optional<std::string> second = args_.size() == 2 ? plain_literal(*args_[1]) : std::nullopt;
        const bool has_from = written_.call_form == CallForm::from;
        const bool has_length_first = has_from && typed_.semantics() >= since::postgres_text_forms &&
                                      typed_.tree().tokens[written_.args[0]->span.last].is_word("FOR");
        if (has_length_first) typed_.number_parameters();
        if (has_length_first)
            become(args_.size() == 2 ? "substr($1, 1, $2)" : "substr($1, $3, $2)");
        else if (second && (has_from || second->find_first_not_of("-0123456789") != std::string::npos))
            become("weir_regexp_substring($1, $2)");
        else if (has_from)
            become(args_.size() == 3 ? "substr($1, $2, $3)" : "substr($1, $2)");
    }

    void convert_from() {
        const std::string encoding = plain_literal(*args_[1]).value_or("");
        if (same_word(encoding, "utf8") || same_word(encoding, "utf-8")) return become("CAST($1 AS TEXT)");
        typed_.fail_near(call_, "convert_from() reads only 'utf8'");
    }

    void within_group() {
        const bool is_percentile = name_.starts_with("percentile_") && args_.size() == 1;
        if (!is_percentile && name_ != "mode")
            return typed_.fail_near(
                call_, "WITHIN GROUP (ORDER BY x) can follow percentile_cont(q), percentile_disc(q) and mode()");
        Nodes all = {call_.keys[0]};
        if (is_percentile) all.push_back(args_[0]);
        if (is_percentile && written_.order_by[0].is_descending) all.push_back(typed_.leaf(Kind::number, call_, "1"));
        become(*typed_.call(name_, call_, all));
    }

    // An aggregate with ORDER BY among its arguments.
    void ordered() {
        const types::Alias* alias = types::find_alias(name_, args_.size());
        const std::string_view function = alias == nullptr ? name_ : alias->form.substr(0, alias->form.find('('));
        if (call_.calls({"first", "last"}) && args_.size() == 1 && call_.keys.size() == 1) {
            const bool is_first = (name_ == "first") != written_.order_by[0].is_descending;
            return become(*typed_.call(is_first ? "first" : "last", call_, {args_[0], call_.keys[0]}));
        }
        const bool is_array = function == "json_group_array" && args_.size() == 1;
        if (!is_array && ((function != "group_concat" && name_ != "string_agg") || args_.size() > 2)) {
            const std::size_t order = written_.order_by[0].value->span.first - 2;
            return typed_.fail(order, place_of(typed_.tree().tokens[order]) +
                                          ": only string_agg(), array_agg(), first() and last() take ORDER BY: sort in "
                                          "a subquery, or use arg_max(x, ts)");
        }
        Nodes all = {is_array ? typed_.call("json_quote", call_, args_) : args_[0],
                     args_.size() > 1 ? args_[1] : string(call_, ","), nullptr};
        std::string flags = written_.is_distinct ? "u" : "";
        for (std::size_t i = 0; i < call_.keys.size(); ++i) {
            const syntax::Sort& sort = written_.order_by[i];
            if (sort.has_nulls_first) {
                all.push_back(typed_.formed("$1 IS NULL", call_, {typed_.detach(*call_.keys[i])}));
                flags += *sort.has_nulls_first ? 'd' : 'a';
            }
            all.push_back(call_.keys[i]);
            flags += sort.is_descending ? 'd' : 'a';
        }
        all[2] = string(call_, flags);
        become(*typed_.call("weir_join", call_, all));
        if (is_array)
            TypedTree::replace(call_,
                               *typed_.formed("json(coalesce('[' || $1 || ']', '[]'))", call_, {typed_.detach(call_)}));
    }

    // SQLite answers an unknown modifier or letter with NULL.
    void date_call() {
        const bool has_format = name_ == "strftime" && !args_.empty();
        // DuckDB has the format last.
        if (has_format && args_.size() == 2 && plain_literal(*args_[1]).value_or("").find('%') != std::string::npos) {
            std::swap(args_[0], args_[1]);
            become(*typed_.call(name_, call_, args_));
        }
        for (std::size_t i = has_format ? 2 : 1; i < args_.size(); ++i)
            modifier(*args_[i]);
        const std::string format = has_format ? plain_literal(*args_[0]).value_or("") : "";
        bool is_known = true;
        for (std::size_t i = format.find('%'); i != std::string::npos; i = format.find('%', i + 2))
            is_known = is_known && i + 1 < format.size() &&
                       std::string_view("dfHjJmMsSwWY%").find(format[i + 1]) != std::string_view::npos;
        if (is_known) return;
        if (const auto tried = record::format_time(format, 0); !tried)
            return typed_.fail_near(*args_[0], tried.error().detail);
        Node* letters = typed_.detach(*args_[0]);
        TypedTree::replace(*args_[0], *string(call_, "%Y-%m-%dT%H:%M:%fZ"));
        become(*typed_.call("weir_strftime", call_, {letters, typed_.detach(call_)}));
    }

    void modifier(Node& given) {
        const std::optional<std::string> text = plain_literal(given);
        if (!text) return TypedTree::replace(given, *typed_.call("weir_date_modifier", given, {typed_.detach(given)}));
        const Result<std::string> plain = record::date_modifier(*text);
        if (!plain) return typed_.fail_near(given, plain.error().detail);
        const bool counts_days = record::parse_interval(*text) &&
                                 (text->ends_with(" day") || text->ends_with(" days")) &&
                                 text->find(' ') == text->rfind(' ');
        if (plain.value().ends_with('s') && !counts_days) TypedTree::replace(given, *string(given, plain.value()));
    }

    TypedTree& typed_;
    Node& call_;
    const syntax::Expr& written_;
    const std::string name_;
    Nodes args_;
};

// Which argument is the size of bucket() and its relatives, or that of ago().
std::optional<std::size_t> size_argument(const Node& call) {
    if (call.calls({"ago", "time_bucket", "date_bin", "date_trunc", "datetrunc"})) return 0;
    return call.calls({"bucket", "tostartofinterval"}) ? std::optional<std::size_t>(1) : std::nullopt;
}

// In Grafana, Elasticsearch and Moment.js, a capital M is a month.
void warn_of_capital_m(TypedTree& typed, const std::string& length) {
    const std::size_t digits = length.find_first_not_of("0123456789");
    if (digits == 0 || digits == std::string::npos || trimmed(std::string_view(length).substr(digits)) != "M") return;
    const std::string count = length.substr(0, digits);
    typed.warn(WarningCode::assumed_unit,
               concat("'", length, "' is minutes; write '", count, "m' for that, or INTERVAL '", count, " months'"));
}

// Writes that argument as '15m' or '3mo'. `length`: its value, if it is a constant interval. False: it is no constant.
bool write_size(TypedTree& typed, const Node& call, Node& size, std::optional<record::Interval> length) {
    const bool is_unit = call.text.ends_with("trunc");
    const std::optional<std::string> text = plain_literal(size);
    if (!text && !length && !is_unit && (size.kind != Kind::number || size.parentheses > 0)) return false;
    if (text) warn_of_capital_m(typed, *text);
    const std::int64_t least = call.text == "ago" ? 0 : 1;
    if (text && !is_unit && record::parse_duration_ms(*text).value_or(-1) >= least) return true;
    if (text) length = is_unit ? record::interval_of_unit(*text) : record::parse_interval(*text);
    if (length && length->months == 0 && length->ms >= least)
        TypedTree::replace(size, *typed.leaf(Kind::string, size, record::format_duration(length->ms)));
    else if (length && length->ms == 0 && length->months > 0 && least > 0)
        TypedTree::replace(size, *typed.leaf(Kind::string, size, concat(length->months, "mo")));
    else if (is_unit)
        typed.fail_near(size, "expected 'second', 'minute', 'hour', 'day', 'week', 'month', 'quarter' or 'year'");
    else
        typed.fail_near(size,
                        concat("expected a duration as text, such as '15m', '1h' or '7d'",
                               call.text == "ago" ? "" : ". To group plain numbers, write floor(x / 500.0) * 500"));
    return true;
}

// Returns the text of a constant time, which may be written as a cast.
std::optional<std::string> constant_time(const Node& node) {
    const bool is_cast =
        node.kind == Kind::cast && types::type_named(node.written->type->word) != types::Type::interval;
    const std::optional<std::string> text = plain_literal(is_cast ? *node.args[0] : node);
    if (!text) return std::nullopt;
    return record::parse_time(*text) || record::parse_time(*text + " 00:00:00") || record::parse_time(*text + ":00")
               ? text
               : std::nullopt;
}

// What is known of a node that has been made plain. An interval is still a count of its unit then, because months are
// added in another way than milliseconds.
struct Plain {
    enum class Counts : std::uint8_t { nothing, ms, months } counts = Counts::nothing;
    std::optional<record::Interval> constant = {};  // if it has months and milliseconds, the node counts the latter
    std::optional<bool> has_zone = {};              // of a cast to a timestamp, and of AT TIME ZONE 'UTC'
    bool is_days = false;                           // see Node::counts_days
};
using Counts = Plain::Counts;

bool is_whole_days(record::Interval length) {
    return length.ms % 86'400'000 == 0;
}

bool has_local_time(const Node& node) {
    return node.calls({"weir_local"}) || std::ranges::any_of(node.args, [](auto* a) { return has_local_time(*a); });
}

bool is_time_or_date(const Node* node) {
    return node->type.measure() >= Measure::date || node->type.has(of::microseconds);
}

// NOLINTNEXTLINE(misc-no-recursion): as deep as the expression, which the parser limits
void unquote_number(TypedTree& typed, Node& value, bool is_number) {
    for (Node* factor : is_product(value) || value.is(Op::negate) ? value.args : Nodes())
        unquote_number(typed, *factor, true);
    if (value.kind != Kind::string || !record::number_of_text(value.text)) return;
    if (is_number || typed.argument_of(value) != nullptr)
        return TypedTree::replace(value, *typed.leaf(Kind::number, value, value.text));
    // Digits in quotes are often a setting whose unit was lost. If they were read as milliseconds, a DELETE could
    // remove everything.
    if (!record::parse_time(value.text))
        return typed.fail_near(value, concat("digits in quotes are neither a time nor a length of time; give them a "
                                             "unit, as in INTERVAL '",
                                             value.text, " days'"));
    typed.warn(WarningCode::mixed_types,
               concat(typed.near(value),
                      ", digits in quotes are a time since 1970; write an INTERVAL, or CAST(x AS "
                      "TIMESTAMP)"));
}

// Adds to `values` the branches of CASE, coalesce() and similar functions, at any depth. greatest() is left out,
// because it would compare its arguments as text.
// NOLINTNEXTLINE(misc-no-recursion): as deep as the expression, which the parser limits
void add_chosen_values(Node& node, Nodes& values) {
    const bool chooses = node.kind == Kind::choice || node.calls({"coalesce", "ifnull", "iif", "nullif"});
    const Nodes branches = chooses ? branches_of(node) : Nodes();
    if (branches.empty()) values.push_back(&node);
    for (Node* branch : branches)
        add_chosen_values(*branch, values);
}

// Converts a term such as coalesce(?, '1 day') to an interval, in a sum that has a time. Returns whether it did. A
// branch whose text is not an interval fails only if a row needs it. `counts_days` says that the sum has a date, so a
// number means days and not milliseconds.
bool read_chosen_length(TypedTree& typed, Node& term, bool counts_days) {
    Nodes values;
    add_chosen_values(term, values);
    const auto is_string = [](const Node* value) { return value->kind == Kind::string; };
    const auto says_length = [&](const Node* value) { return is_string(value) && record::parse_interval(value->text); };
    const auto says_number = [&](const Node* value) { return is_string(value) && record::number_of_text(value->text); };
    const auto fits = [&](const Node* value) {
        if (value->type.is_null() || value->type.is(of::interval)) return true;
        return says_number(value) || value->type.is(of::number) ? !counts_days : is_string(value);
    };
    if (std::ranges::none_of(values, says_length) || !std::ranges::all_of(values, fits)) return false;
    for (Node* value : values)
        if (says_number(value)) TypedTree::replace(*value, *typed.leaf(Kind::number, *value, value->text));
    TypedTree::replace(term, *typed.call("weir_interval", term, {typed.detach(term)}));
    return true;
}

// In ? - INTERVAL '1 day', a large number is a time since 1970: programs send their times that way.
void read_epoch_parameter(TypedTree& typed, Node& sum, const std::vector<Term>& terms) {
    constexpr double epoch_min = 1e8;  // as beside a TIMESTAMP in a comparison
    const auto is_epoch = [&typed](const Term& term) {
        return !term.is_taken && term.value->kind == Kind::number && typed.argument_of(*term.value) != nullptr &&
               constant_of(*term.value).value_or(0) >= epoch_min;
    };
    const auto is_stated = [](const Term& term) { return term.value->type.has(of::stated); };
    const auto epoch = std::ranges::find_if(terms, is_epoch);
    if (epoch == terms.end() || std::ranges::none_of(terms, is_stated)) return;
    typed.apply(*epoch->value, "weir_timestamp($1)", of::timestamp);
    walk_typed(typed, sum, [](Node&) {});
}

// Converts the strings that are added to a time or subtracted from it. Clients and URLs often send numbers as text, so
// a parameter that holds digits is a number. The type of the sum depends on the result, so this runs before all rules
// that read types.
void read_texts_beside_time(TypedTree& typed, Node& sum) {
    const std::vector<Term> terms = terms_of(sum);
    if (std::ranges::none_of(terms, is_time_or_date, &Term::value)) return read_epoch_parameter(typed, sum, terms);
    TypeSet all;
    for (const Term& term : terms)
        all = all | term.value->type;
    for (const Term& term : terms) {
        if (read_chosen_length(typed, *term.value, all.measure() == Measure::date)) continue;
        // In a sum with a TIMESTAMP(6), digits in quotes are a number even in a literal, unless they spell a time.
        const bool is_number = all.measure() < Measure::date && !record::parse_time(term.value->text);
        unquote_number(typed, *term.value, is_number);
    }
    walk_typed(typed, sum, [](Node&) {});
}

class PlainForms {
  public:
    explicit PlainForms(TypedTree& typed) : typed_(typed) {}

    void finish(Node& node) { settle(node, lower(node)); }

  private:
    void become(Node& node, std::string_view form, const Nodes& args = {}) {
        TypedTree::replace(node, *typed_.formed(form, node, args));
    }

    // An interval becomes a number of milliseconds.
    void settle(Node& node, const Plain& plain) {
        if (plain.counts == Counts::nothing) return;
        if (plain.counts == Counts::months || (plain.constant && plain.constant->months != 0))
            typed_.fail_near(leftmost(node), "months have no fixed length: write ts + INTERVAL '1 month', or use days");
        become(node, "weir_interval($1)", {typed_.detach(node)});
        node.counts_days = plain.is_days;
    }

    Plain lower(Node& node) {
        if (typed_.is_early() && early::lacks_syntax(node))
            typed_.fail_near(node, needs_semantics("this", since::query_syntax));
        if (is_sum(node)) return sum(node);
        if (is_product(node)) return product(node);
        if (node.kind == Kind::unary && node.op != Op::logical_not) return sign(node);
        if (node.kind == Kind::duration) return interval_of(node, node.text, node);
        if (node.kind == Kind::interval) return interval(node);
        if (node.kind == Kind::cast) return cast(node);
        if (node.kind == Kind::at_time_zone) return at_time_zone(node);
        if (node.kind == Kind::call) return call(node);
        if (is_member(node) && lift_sign(node)) return lower(node);
        if (node.is(Op::concat) && typed_.is_early() && lift_sign(node)) return lower(node);
        for (Node* argument : node.args)
            finish(*argument);
        if (node.kind == Kind::binary) operation(node);
        if (node.kind == Kind::quantified) quantified(node);
        if (node.kind == Kind::clock && node.text != "current_time")
            become(node, node.text == "current_date" ? "weir_date(now())" : "now()");
        return {};
    }

    Plain constant_interval(Node& node, record::Interval length, const Node& cause, bool is_days) {
        const bool is_months = length.ms == 0 && length.months != 0;
        TypedTree::replace(node, *typed_.formed(std::to_string(is_months ? length.months : length.ms), cause));
        return {is_months ? Counts::months : Counts::ms, length, {}, is_days};
    }

    // A length has whole milliseconds if it stays the same when nearly half of one is added or taken away.
    void warn_if_rounded(const std::string& interval) {
        const auto longer = record::parse_interval("0.4995 ms " + interval);
        const auto shorter = record::parse_interval("-0.4995 ms " + interval);
        if (!longer || !shorter || longer->ms == shorter->ms) return;
        // Drivers send measured lengths with their microseconds, which matter only in a very short one.
        // The PostgreSQL port writes the rest of a long one as a difference, which names days.
        const bool is_short = longer->ms > -10 && longer->ms < 10 && interval.find("day") == std::string::npos;
        typed_.warn(is_short ? WarningCode::lost_digits : WarningCode::may_round,
                    "an INTERVAL has whole milliseconds, so a fraction of one is rounded here");
    }

    Plain interval_of(Node& node, const std::string& text, const Node& cause) {
        warn_if_rounded(text);
        warn_of_capital_m(typed_, text);
        const auto unit = record::interval_of_unit(std::string_view(text).substr(text.find_last_of(" 0123456789") + 1));
        const bool is_days = node.kind != Kind::duration && unit && is_whole_days(*unit);  // 7d is 168 hours
        if (const auto length = record::parse_interval(text))
            return constant_interval(node, *length, cause, is_days && is_whole_days(*length));
        typed_.fail_near(cause, "expected an interval, such as '15 minutes', '1 day' or '3 months'");
        return {};
    }

    Plain interval(Node& node) {
        Node& count = *node.args[0];
        if (count.parentheses == 0 && (count.kind == Kind::string || count.kind == Kind::number))
            return interval_of(node, node.text.empty() ? count.text : count.text + " " + node.text, count);
        const record::Interval unit = record::interval_of_unit(node.text).value_or(record::Interval{});
        finish(count);
        become(node, concat("$1 * ", unit.months + unit.ms), {&count});
        ++node.parentheses;
        return {.counts = unit.months != 0 ? Counts::months : Counts::ms, .is_days = is_whole_days(unit)};
    }

    Plain sign(Node& node) {
        const Plain plain = lower(*node.args[0]);
        if (!plain.constant || node.op != Op::negate) return plain;
        return constant_interval(node, {-plain.constant->months, -plain.constant->ms}, *node.args[0], plain.is_days);
    }

    // In -x->>'a' the sign is the member's. SQLite would look for a member of -x.
    bool lift_sign(Node& node) {
        Node* first = &node;
        while (first->args[0]->parentheses == 0 && first->args[0]->kind == Kind::binary &&
               binding_of(*first->args[0]) == Binding::concat) {
            first = first->args[0];
            if (is_member(node) && !is_member(*first)) return false;
        }
        Node& sign = *first->args[0];
        if (sign.parentheses > 0 || !sign.is(Op::negate)) return false;
        TypedTree::replace(sign, *typed_.detach(*sign.args[0]));
        Node* value = typed_.detach(node);
        value->parentheses = 0;
        become(node, "-$1", {value});
        return true;
    }

    Plain sum(Node& node) {
        Node *left = node.args[0], *right = node.args[1];
        Plain first = lower(*left), second = lower(*right);
        // As in PostgreSQL, t - '9:30' subtracts a time of day.
        if (typed_.semantics() >= since::time_of_day && node.op == Op::subtract && right->kind == Kind::string &&
            (left->type.is(of::clock) || left->calls({"weir_time_of_day"})) &&
            record::time_of_day_of_literal(right->text))
            become(*right, "weir_time_of_day($1)", {typed_.detach(*right)});
        const auto says_length = [](const Node* side) {
            return side->kind == Kind::string && record::parse_interval(side->text);
        };
        if (says_length(right) && (right->parentheses == 0 || (typed_.is_query() && is_time_or_date(left))))
            second = interval_of(*right, right->text, *right);
        if (says_length(left) && node.op == Op::add && typed_.is_query() && is_time_or_date(right))
            first = interval_of(*left, left->text, *left);
        const bool is_swapped =
            first.counts != Counts::nothing && second.counts == Counts::nothing && node.op == Op::add;
        if (is_swapped) {
            std::swap(left, right);
            std::swap(first, second);
        }
        settle(*left, first);
        const std::int64_t constant_months = second.constant ? std::exchange(second.constant->months, 0) : 0;
        const bool has_months = second.counts == Counts::months || constant_months != 0;
        if (has_months && typed_.is_query() && left->type.measure() == Measure::duration)
            typed_.warn(WarningCode::mixed_types,
                        "months have no fixed length, so a length of time with months becomes a time in 1970; add the "
                        "months to a time, or use days");
        if (has_months) {
            Node* months =
                second.counts == Counts::months ? right : typed_.formed(std::to_string(constant_months), node);
            left = typed_.formed(node.op == Op::add ? "weir_add_months($1, $2)" : "weir_add_months($1, -($2))", *left,
                                 {left, months});
        }
        if (is_swapped) typed_.number_parameters();
        if (second.counts == Counts::months) {
            TypedTree::replace(node, *left);
            return {};
        }
        settle(*right, second);
        if (is_swapped || has_months) become(node, node.op == Op::add ? "$1 + $2" : "$1 - $2", {left, right});
        return {};
    }

    Plain product(Node& node) {
        const Plain first = lower(*node.args[0]), second = lower(*node.args[1]);
        const auto is_mixed = [](const Plain& side) {
            return side.constant && side.constant->months != 0 && side.constant->ms != 0;
        };
        const bool scales = (first.counts == Counts::nothing) != (second.counts == Counts::nothing) &&
                            (node.op == Op::multiply || second.counts == Counts::nothing);
        if (scales && !is_mixed(first) && !is_mixed(second))
            return {.counts = std::max(first.counts, second.counts), .is_days = first.is_days || second.is_days};
        settle(*node.args[0], first);
        settle(*node.args[1], second);
        return {};
    }

    void operation(Node& node) {
        const Nodes args = node.args;
        const std::string negation = node.written != nullptr && node.written->is_negated ? "$1 NOT " : "$1 ";
        const std::string escape = args.size() > 2 ? " ESCAPE $3" : "";
        if (node.op == Op::ilike) become(node, negation + "LIKE $2" + escape, args);
        if (node.op == Op::iregexp) become(node, negation + "REGEXP ('(?i)' || $2)", args);
        if (node.op == Op::regexp && node.written != nullptr) become(node, negation + "REGEXP $2" + escape, args);
        if (node.op == Op::power) become(node, "pow($1, $2)", args);
        if (node.op == Op::has_member) become(node, "weir_json_has($1, $2)", args);
        if (node.op == Op::contains) become(node, "weir_json_contains($1, $2)", args);
        if (node.op == Op::contained_in) become(node, "weir_json_contains($2, $1)", args);
        if (node.is(Op::is) && typed_.semantics() >= since::distinct_from_truth) distinct_from_truth(node);
        if (!is_member(node)) return;
        Node& path = *args[1];
        if (path.parentheses == 0 && path.is(Op::negate) && path.args[0]->kind == Kind::number)  // from the end
            TypedTree::replace(path, *typed_.leaf(Kind::string, path, "$[#-" + path.args[0]->text + "]"));
        if (path.kind == Kind::number && path.text.starts_with('-'))  // a parameter
            TypedTree::replace(path, *typed_.leaf(Kind::string, path, "$[#" + path.text + "]"));
    }

    // SQLite would read IS DISTINCT FROM true as IS NOT TRUE, by which 7 is not distinct from true.
    void distinct_from_truth(const Node& node) {
        Node& word = *node.args[1];
        if (node.written == nullptr || !is_truth_word(word) || word.has_given_type) return;
        if (!typed_.tree().tokens[node.written->args[1]->span.first - 1].is_word("FROM")) return;
        TypedTree::replace(word, *typed_.leaf(Kind::number, word, same_word(word.text, "true") ? "1" : "0"));
        word.give_type(of::condition);
    }

    // = ANY is IN, and <> ALL is NOT IN.
    void quantified(Node& node) {
        const bool is_any = node.text == "any";
        if (node.op != (is_any ? Op::equal : Op::not_equal))
            return typed_.fail_near(node, "only = ANY and <> ALL are supported: compare with min() or max()");
        const std::string words = is_any ? "$1 IN " : "$1 NOT IN ";
        Node* among = node.query;
        Nodes values = {node.args[0]};
        std::vector<TypeSet> columns = node.columns;
        if (among == nullptr) {
            const std::optional<Nodes> items = elements_of(*node.args[1]);
            among = items ? typed_.call("", node, *items)
                          : typed_.verbatim("SELECT value FROM json_each($1)", node, {node.args[1]});
            if (items) values.insert(values.end(), items->begin(), items->end());
            if (!items) columns = {of::any};
        }
        const bool is_list = among->kind == Kind::call;
        Node* whole = typed_.verbatim(words + (is_list ? "$2" : "($2)"), node, {values[0], among});
        whole->kind = is_list ? Kind::in_list : Kind::in_query;
        whole->holes[0].least = Binding::equality;
        whole->has_given_type = false;
        whole->args = std::move(values);
        whole->query = is_list ? nullptr : among;
        whole->columns = std::move(columns);
        TypedTree::replace(node, *whole);
    }

    // Of ARRAY[a, b] and of PostgreSQL's '{a,"b c"}'.
    std::optional<Nodes> elements_of(const Node& array) {
        if (array.kind == Kind::array) return array.args;
        if (array.kind != Kind::string || !array.text.starts_with('{') || !array.text.ends_with('}')) return {};
        Nodes elements;
        std::string element;
        bool is_quoted = false, had_quotes = false;
        for (std::size_t i = 1; i < array.text.size(); ++i) {
            const char c = array.text[i];
            if (c == '"') {
                is_quoted = !is_quoted;
                had_quotes = true;
            } else if (c == '\\' && i + 2 < array.text.size()) {
                element += array.text[++i];
            } else if (is_quoted || (c != ',' && c != '}')) {
                if (is_quoted || c != ' ' || (!element.empty() && !had_quotes)) element += c;
            } else if (had_quotes || !element.empty()) {
                if (!had_quotes) element.erase(element.find_last_not_of(' ') + 1);
                const bool is_null = !std::exchange(had_quotes, false) && same_word(element, "null");
                elements.push_back(typed_.leaf(is_null ? Kind::null : Kind::string, array, std::exchange(element, {})));
            }
        }
        return elements;
    }

    Plain at_time_zone(Node& node) {
        const Nodes args = node.args;
        const Plain time = lower(*args[0]);
        settle(*args[0], time);
        finish(*args[1]);
        const bool is_utc = same_word(literal_of(*args[1]).value_or(""), "utc");
        if (is_utc && typed_.zone().empty()) {
            // That makes an instant of a TIMESTAMP LOCAL.
            for (Node* part = args[0]; part != nullptr; part = part->args.empty() ? nullptr : part->args[0])
                if (part->bucket.zone == wall_clock_zone) part->bucket = {};
            become(node, "weir_timestamp($1)", {args[0]});
            node.keeps_microseconds = true;
            return {.has_zone = true};
        }
        // As in PostgreSQL, what a local clock shows is converted back.
        const bool is_stored_local = !time.has_zone && is_wall_clock(*args[0]);
        // A flow does not know which columns are LOCAL, so it would convert them the other way.
        if (is_stored_local && !is_utc)
            typed_.warn(WarningCode::mixed_types,
                        concat(args[0]->source, " has no time zone. If it is a time of that zone, write ",
                               args[0]->source, "::timestamp AT TIME ZONE ... If it is in UTC, write ", args[0]->source,
                               " AT TIME ZONE 'UTC' AT TIME ZONE ..."));
        const bool is_local = time.has_zone ? !*time.has_zone : has_local_time(*args[0]) || (is_stored_local && is_utc);
        become(node, is_local ? "weir_utc($1, $2)" : "weir_local($1, $2)", args);
        return {};
    }

    Plain cast(Node& node) {
        Node& value = *node.args[0];
        const syntax::TypeName& name = *node.written->type;
        const std::optional<types::Type> type = types::type_named(name.word);
        // A parameter, or the operand of a query's TRY_CAST, need not be a valid interval. The cast then fails, or
        // gives NULL, only when a row needs its value.
        const bool may_be_other = typed_.argument_of(value) != nullptr ||
                                  (node.written->cast_form == syntax::CastForm::try_cast && typed_.is_query());
        if (type == types::Type::interval && value.kind == Kind::string && value.parentheses == 0 &&
            (!may_be_other || record::parse_interval(value.text)))
            return interval_of(node, value.text, value);
        if (type == types::Type::interval && value.kind == Kind::number) {
            warn_if_rounded(value.text + " ms");
            typed_.warn_in_change(WarningCode::bare_number,
                                  "a number that is cast to INTERVAL is milliseconds; give it a unit, as in n * "
                                  "INTERVAL '1 day' or n * 1ms");
        }
        finish(value);
        if (name.word == "weir_numeric") return {};
        if (!type) {
            typed_.fail(name.span.first, place_of(typed_.tree().tokens[name.span.first]) +
                                             ": unknown type: write INTEGER, REAL, TEXT, BOOLEAN, DATE, TIMESTAMP, "
                                             "INTERVAL or BLOB");
            return {};
        }
        const syntax::CastForm written = node.written->cast_form;
        if (type == types::Type::time && written == syntax::CastForm::literal &&
            typed_.semantics() < since::time_of_day)
            typed_.fail_near(node, needs_semantics("this", since::time_of_day));
        if (type == types::Type::json) {
            node.source = "($1)";  // SQLite has no such type
            node.holes = {{node.source.substr(1, 2), &value}};
            if (written == syntax::CastForm::try_cast && typed_.semantics() >= since::checked_try_casts) {
                const Node& checked = *typed_.verbatim("(CASE WHEN json_valid($1) THEN $1 END)", node, {&value});
                node.source = checked.source;
                node.holes = checked.holes;
                typed_.number_parameters();
            }
            if (typed_.is_early()) {
                TypedTree::replace(node, *typed_.detach(value));
                ++node.parentheses;
            }
            return {};
        }
        become(node, cast_form(*type, name, written), {&value});
        if (name.word != "timestamp" || name.has_zone || written == syntax::CastForm::try_cast) return {};
        return {.has_zone = false};
    }

    std::string cast_form(types::Type type, const syntax::TypeName& name, syntax::CastForm written) const {
        using types::Type;
        if (name.word == "numeric" || name.word == "decimal") {
            const bool is_exact = typed_.semantics() >= since::exact_types;
            if (name.numbers.empty()) return is_exact ? "weir_exact($1)" : "weir_decimal($1)";
            const std::string scale = name.numbers.size() > 1 ? name.numbers[1] : "0";
            return is_exact ? concat("weir_exact_cast($1, ", name.numbers[0], ", ", scale, ")")
                            : "weir_decimal($1, " + scale + ")";
        }
        // :: rounds as PostgreSQL does. CAST keeps SQLite's rule and truncates.
        if (type == Type::integer && written == syntax::CastForm::colons) return "weir_integer($1)";
        if (type == Type::timestamp) {
            const bool tries =
                written == syntax::CastForm::try_cast && (name.word == "timestamp" || !typed_.is_early());
            if (typed_.semantics() >= since::exact_types && name.numbers.size() == 1 && name.numbers[0] > "3")
                return tries ? "weir_us_try($1)" : "weir_us($1)";
            return tries ? "weir_try_timestamp($1)" : "weir_timestamp($1)";
        }
        if (name.word == "uuid" && written == syntax::CastForm::try_cast &&
            typed_.semantics() >= since::checked_try_casts)
            return "weir_uuid(weir_regexp_substring(weir_uuid(CAST($1 AS TEXT)), "
                   "'^[0-9a-f]{8}-(?:[0-9a-f]{4}-){3}[0-9a-f]{12}$'))";
        if (name.word == "uuid" && typed_.semantics() >= since::uuids_by_value) return "weir_uuid(CAST($1 AS TEXT))";
        if (type == Type::boolean) return "weir_boolean($1)";
        if (type == Type::date) return "weir_date($1)";
        if (type == Type::time) return typed_.semantics() >= since::time_of_day ? "weir_time_of_day($1)" : "time($1)";
        if (type == Type::interval) return "weir_interval($1)";
        return concat("CAST($1 AS ", types::name_of(type), ")");
    }

    Plain call(Node& node) {
        const std::optional<std::size_t> sized = size_argument(node);
        const bool may_shift = node.calls({"time_bucket", "date_bin"}) && node.args.size() == 3;
        const std::optional<std::string> origin = may_shift ? constant_time(*node.args[2]) : std::nullopt;
        for (std::size_t i = 0; i < node.args.size(); ++i) {
            const Plain plain = lower(*node.args[i]);
            if (node.text == "generate_series" && plain.constant && plain.constant->months != 0) {
                const std::string step = concat(plain.constant->months, " months ", plain.constant->ms, " ms");
                TypedTree::replace(*node.args[i], *typed_.leaf(Kind::string, node, step));
                continue;
            }
            if (may_shift && i == 2 && (origin || plain.counts != Counts::nothing)) {
                shifted_bucket(node, origin, plain.constant);
                return {};
            }
            if (sized != i || !write_size(typed_, node, *node.args[i], plain.constant)) settle(*node.args[i], plain);
        }
        for (Node* key : node.keys)
            finish(*key);
        if (node.written != nullptr) PlainCall(typed_, node).run();
        return {};
    }

    // Buckets that start at an origin, or are moved by an offset. The size and the time are plain already.
    void shifted_bucket(Node& node, const std::optional<std::string>& origin, std::optional<record::Interval> offset) {
        if (typed_.semantics() < since::shifted_buckets)
            return typed_.fail_near(node, needs_semantics("this", since::shifted_buckets));
        const Nodes args = node.args;
        if (origin) {
            const std::int64_t size_ms = record::parse_duration_ms(plain_literal(*args[0]).value_or("")).value_or(0);
            if (size_ms <= 0) return typed_.fail_near(node, "with an origin, the size must be constant and not months");
            const std::string start = "weir_timestamp(" + quote_string(*origin) + ")";
            become(node,
                   concat(start, " + weir_interval(CAST(floor((epoch_ms($1) - epoch_ms(", start, ")) / ", size_ms,
                          ".0) AS INTEGER) * ", size_ms, ")"),
                   {args[1]});
        } else {
            if (node.text == "date_bin") return typed_.fail_near(node, "the origin must be a constant time");
            if (!offset || offset->months != 0)
                return typed_.fail_near(node, "the offset must be constant and not months, such as INTERVAL '6 hours'");
            typed_.number_parameters();
            const std::string shift = concat("weir_interval(", offset->ms, ")");
            // Days start at the same local time, also when the clock changes.
            const auto size = record::parse_interval(plain_literal(*args[0]).value_or(""));
            const bool is_local = !typed_.zone().empty() && size && is_whole_days(*size) && !is_wall_clock(*args[1]);
            if (is_local) typed_.note_zone_use(node);
            const std::string zone = ", " + quote_string(typed_.zone()) + ")";
            const std::string time = is_local ? "weir_local(weir_timestamp($2)" + zone : "weir_timestamp($2)";
            const std::string start = concat("bucket(", time, " - ", shift, ", $1) + ", shift);
            become(node, is_local ? concat("weir_utc(", start, zone) : start, {args[0], args[1]});
        }
        ++node.parentheses;
    }

    TypedTree& typed_;
};

}  // namespace

void make_one_value(TypedTree& typed, Node& row) {
    Node* whole = typed.formed("quote($1)", row, {row.args[0]});
    for (std::size_t i = 1; i < row.args.size(); ++i)
        whole = typed.formed("$1 || ',' || quote($2)", row, {whole, row.args[i]});
    TypedTree::replace(row, *whole);
}

void make_plain(TypedTree& typed, Node& root) {
    PlainForms(typed).finish(root);
    if (typed.semantics() >= since::texts_beside_times)
        walk_typed(typed, root, [&typed](Node& node) { read_texts_beside_time(typed, node); });
}

}  // namespace weir::sql::binder
