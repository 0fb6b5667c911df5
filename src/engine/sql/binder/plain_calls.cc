#include "sql/binder/plain_calls.h"

#include "record/time.h"
#include "types/functions.h"

#include <string>
#include <string_view>
#include <utility>

namespace weir::sql::binder {
namespace {

using syntax::CallForm;

std::optional<std::string> plain_literal(const Node& node) {
    return node.parentheses == 0 ? literal_of(node) : std::nullopt;
}

class PlainCall {
  public:
    PlainCall(TypedTree& typed, Node& call)
        : typed_(typed), call_(call), written_(*call.written), name_(call.text), args_(call.args) {}

    void run() {
        const CallForm form = written_.call_form;
        if (const std::string_view instead = types::instead_of(name_); !instead.empty())
            return typed_.fail_near(call_, "there is no function " + name_ + "(): write " + std::string(instead));
        if (written_.is_within_group) return within_group();
        if (!call_.keys.empty()) return ordered();
        if (form == CallForm::two_lists)
            return become(name_ == "quantile" ? "percentile_cont($2, $1)" : "percentile_disc($2, $1)");
        if (call_.calls({"date", "time", "datetime", "julianday", "unixepoch", "strftime"})) return date_call();
        if (name_ == "trim" && form != CallForm::plain && args_.size() <= 2) return trim();
        if (name_ == "substring" && (args_.size() == 2 || args_.size() == 3)) return substring();
        if (form == CallForm::in) return become("instr($2, $1)");
        if (!args_.empty() && args_[0]->kind == Kind::field) field(*args_[0]);
        if (const types::Alias* alias = types::find_alias(name_, args_.size())) become(alias->form);
        if (call_.calls({"count"}) && call_.args.size() == 1 && call_.args[0]->kind == Kind::row)
            make_one_value(typed_, *call_.args[0]);
    }

  private:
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

    void trim() {
        const CallForm side = written_.call_form;
        const std::string function = side == CallForm::leading    ? "ltrim"
                                     : side == CallForm::trailing ? "rtrim"
                                                                  : "trim";
        become(function + (args_.size() == 1 ? "($1)" : "($2, $1)"));
    }

    // Text in the place of a position is a regular expression.
    void substring() {
        const std::optional<std::string> second = args_.size() == 2 ? plain_literal(*args_[1]) : std::nullopt;
        const bool has_from = written_.call_form == CallForm::from;
        if (second && (has_from || second->find_first_not_of("-0123456789") != std::string::npos))
            become("weir_regexp_substring($1, $2)");
        else if (has_from)
            become(args_.size() == 3 ? "substr($1, $2, $3)" : "substr($1, $2)");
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

}  // namespace

std::optional<std::size_t> size_argument(const Node& call) {
    if (call.calls({"ago", "time_bucket", "date_trunc", "datetrunc"})) return 0;
    return call.calls({"bucket", "tostartofinterval"}) ? std::optional<std::size_t>(1) : std::nullopt;
}

bool write_size(TypedTree& typed, const Node& call, Node& size, std::optional<record::Interval> length) {
    const bool is_unit = call.text.ends_with("trunc");
    const std::optional<std::string> text = plain_literal(size);
    if (!text && !length && !is_unit && (size.kind != Kind::number || size.parentheses > 0)) return false;
    const std::int64_t least = call.text == "ago" ? 0 : 1;
    if (text && !is_unit && record::parse_duration_ms(*text).value_or(-1) >= least) return true;
    if (text) length = is_unit ? record::interval_of_unit(*text) : record::parse_interval(*text);
    if (length && length->months == 0 && length->ms >= least)
        TypedTree::replace(size, *typed.leaf(Kind::string, size, record::format_duration(length->ms)));
    else if (length && length->ms == 0 && length->months > 0 && least > 0)
        TypedTree::replace(size, *typed.leaf(Kind::string, size, std::to_string(length->months) + "mo"));
    else
        typed.fail_near(size, is_unit
                                  ? "expected 'second', 'minute', 'hour', 'day', 'week', 'month', 'quarter' or 'year'"
                                  : "expected a duration as text, such as '15m', '1h' or '7d'");
    return true;
}

void make_one_value(TypedTree& typed, Node& row) {
    Node* whole = typed.formed("quote($1)", row, {row.args[0]});
    for (std::size_t i = 1; i < row.args.size(); ++i)
        whole = typed.formed("$1 || ',' || quote($2)", row, {whole, row.args[i]});
    TypedTree::replace(row, *whole);
}

void make_call_plain(TypedTree& typed, Node& call) {
    PlainCall(typed, call).run();
}

}  // namespace weir::sql::binder
