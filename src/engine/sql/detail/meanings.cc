#include "sql/detail/meanings.h"

#include "record/time.h"
#include "sql/detail/comparisons.h"
#include "sql/detail/operands.h"
#include "sql/tokens.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <set>
#include <utility>

namespace weir::sql {
namespace {

constexpr auto read_as_text = std::to_array<std::string_view>({"json_object",
                                                               "json_array",
                                                               "json_group_array",
                                                               "json_group_object",
                                                               "json_quote",
                                                               "json_set",
                                                               "json_insert",
                                                               "json_replace",
                                                               "group_concat",
                                                               "concat",
                                                               "concat_ws",
                                                               "weir_left",
                                                               "weir_right",
                                                               "split_part",
                                                               "starts_with",
                                                               "ends_with",
                                                               "lpad",
                                                               "rpad",
                                                               "weir_regexp_substring",
                                                               "regexp_like",
                                                               "regexp_extract",
                                                               "regexp_replace",
                                                               "to_char"});
constexpr auto read_as_numbers = std::to_array<std::string_view>(
    {"abs", "round", "ceil", "ceiling", "floor", "trunc", "sign", "sqrt", "pow", "power", "exp", "ln", "log", "mod"});
constexpr auto time_first =
    std::to_array<std::string_view>({"bucket", "weir_date", "weir_add_months", "weir_local", "weir_utc"});
constexpr auto sqlite_dates =
    std::to_array<std::string_view>({"date", "time", "datetime", "julianday", "unixepoch", "strftime"});
constexpr auto extremes = std::to_array<std::string_view>({"min", "max", "greatest", "least"});
constexpr auto row_pickers = std::to_array<std::string_view>({"first", "last", "arg_max", "arg_min"});
constexpr auto arithmetic = std::to_array<std::string_view>({"+", "-", "*", "/", "%"});
constexpr auto before_condition =
    std::to_array<std::string_view>({"where", "having", "on", "when", "and", "or", "not"});
constexpr auto behind_condition = std::to_array<std::string_view>(
    {"and",    "or",    "then",  "else",  "end",    "as",        "from", "where", "group", "having",
     "window", "order", "limit", "union", "except", "intersect", "join", "left",  "inner", "cross"});
constexpr auto behind_sort_term = std::to_array<std::string_view>({"asc", "desc", "nulls", "rows", "range", "groups"});
constexpr auto behind_terms =
    std::to_array<std::string_view>({"having", "order", "limit", "union", "except", "intersect"});

class TypeConverter {
  public:
    TypeConverter(const Cursor& cursor, const Scopes& scopes, std::vector<Edit>& edits,
                  std::vector<std::string>& warnings)
        : cursor_(cursor), scopes_(scopes), operands_(cursor, scopes), edits_(edits), warnings_(warnings) {}

    Status run() {
        for (std::size_t i = 0; i < operands_.count(); ++i) {
            if (token(i).is_word("order") && token(i + 1).is_word("by")) sort_terms(i);
            if (token(i).is_word("group") && token(i + 1).is_word("by")) group_terms(i);
            if (token(i).is_word("case")) choose_among_times(operands_.choices({i, operands_.case_end(i) + 1}));
            if (token(i).is_word("intersect")) check_precedence(i);
            note_comparing_words(i);
            if (operands_.begins_operand(i)) condition({i, operands_.operand_end(i)});
            if (operands_.begins_operand(i)) computed({i, operands_.operand_end(i)});
            if (token(i).kind == TokenKind::word && token(i + 1).is("(")) TRY(call(i));
        }
        return {};
    }

  private:
    const Token& token(std::size_t i) const { return operands_.token(i); }

    // `opening` ends in '(' or in an operator.
    void wrap(TokenSpan span, std::string opening) {
        if (!span.empty() && wrapped_.insert({span.first, span.last}).second) enclose(span, std::move(opening));
    }
    void enclose(TokenSpan span, std::string opening) {
        const std::size_t begin = token(span.first).position, end = token(span.last - 1).end();
        edits_.push_back({Edit::Order::opens, begin, begin, std::move(opening), end});
        edits_.push_back({Edit::Order::closes, end, end, ")"});
    }
    void replace(std::size_t at, std::string text) {
        edits_.push_back({Edit::Order::opens, token(at).position, token(at).end(), std::move(text)});
    }
    void warn(std::string text) {
        if (warnings_.size() < warnings_max && std::ranges::find(warnings_, text) == warnings_.end())
            warnings_.push_back(std::move(text));
    }
    bool is_string(TokenSpan span) const {
        return span.last == span.first + 1 && token(span.first).kind == TokenKind::string;
    }

    void show(TokenSpan span) {
        const TimeKind kind = operands_.kind_of(span);
        if (kind != TimeKind::no) wrap(span, kind == TimeKind::time ? "rfc3339(" : "weir_time_text(");
    }
    // In a sum, the next step converts what may be a time.
    void read_as_number(TokenSpan span, bool is_in_sum = false) {
        if (operands_.is_json(span) || operands_.is_text(span)) wrap(span, "weir_number(");
        if (!is_in_sum && operands_.kind_of(span) == TimeKind::mixed) wrap(span, "epoch_ms(");
    }
    void sort_by_number(TokenSpan span) {
        if (operands_.is_json(span)) wrap(span, "weir_json_order(");
    }
    Status check_time(TokenSpan span) const {
        const Token& literal = token(span.first);
        if (!is_string(span) || record::parse_time(token_value(literal))) return {};
        return cursor_.error(literal,
                             place_of(literal) + ": expected a time, such as '2015-05-18T00:00:00Z' or '2015-05-18'");
    }
    Status read_as_time(TokenSpan span) {
        const Measure measure = operands_.measure_of(span);
        if (measure == Measure::other || measure == Measure::number) wrap(span, "weir_try_timestamp(");
        return check_time(span);
    }

    Status call(std::size_t at) {
        const Token& name = token(at);
        const std::size_t close = scopes_.closing(at + 1);
        const std::vector<TokenSpan> arguments =
            operands_.split({at + (token(at + 2).is_word("distinct") ? 3 : 2), close});
        if (arguments.empty()) return {};
        if (name.is_word("cast") && close >= at + 5 && token(close - 2).is_word("as")) {
            if (token(close - 1).is_word("text")) show({at + 2, close - 2});
            if (token(close - 1).is_word("integer") || token(close - 1).is_word("real")) {
                const TokenSpan value{at + 2, close - 2};
                if (is_string(operands_.bare(value))) wrap(value, "weir_number(");
                read_as_number(value);
            }
        }
        if (name.is_word("weir_timestamp") || name.is_word("weir_try_timestamp")) {
            if (operands_.type_of(arguments[0]) == "TIMESTAMP") replace(at, "");  // scans can prune by it again
            if (name.is_word("weir_timestamp")) TRY(check_time(arguments[0]));
        }
        if (name.is_word("weir_join")) show(arguments[0]);
        if (name.is_word("iif") && operands_.is_json(arguments[0])) wrap(arguments[0], "weir_boolean(");
        if (is_word(name, extremes)) extreme(at, arguments);
        if (is_word(name, time_first)) TRY(read_as_time(arguments[0]));
        if ((name.is_word("rfc3339") || name.is_word("epoch_ms")) && operands_.is_json(arguments[0]))
            TRY(read_as_time(arguments[0]));
        else if (name.is_word("rfc3339") && !arguments[0].empty() && operands_.kind_of(arguments[0]) != TimeKind::time)
            wrap(arguments[0], "weir_milliseconds(");
        if (is_word(name, sqlite_dates)) date_argument(name, arguments);
        if (name.is_word("date_part") && arguments.size() == 2 && is_scaled_duration(arguments[1])) {
            replace(at, "weir_duration_part");
            return {};
        }
        for (std::size_t i = 0; i < arguments.size(); ++i) {
            if (is_word(name, read_as_text)) show(arguments[i]);
            if (is_word(name, read_as_numbers)) read_as_number(arguments[i]);
            if (is_word(name, read_as_numbers) && is_string(arguments[i])) wrap(arguments[i], "weir_number(");
            if ((i > 0 && is_word(name, row_pickers)) || (i > 2 && name.is_word("weir_join")))
                sort_by_number(arguments[i]);
            if (i > 0 && (name.is_word("date_part") || name.is_word("date_diff"))) TRY(read_as_time(arguments[i]));
        }
        if (is_word(name, row_pickers) && arguments.size() == (name.text.size() > 5 ? 2U : 1U))
            add_event_order(at, close);
        choose_among_times(name.is_word("nullif") ? arguments : operands_.choices({at, close + 1}));
        call_with_times(at, arguments);
        return {};
    }

    void call_with_times(std::size_t at, const std::vector<TokenSpan>& arguments) {
        const Token& name = token(at);
        if (name.is_word("avg") && operands_.kind_of(arguments[0]) == TimeKind::time &&
            !(at >= 2 && token(at - 2).is_word("weir_timestamp")))
            warn("avg() of times is a number of milliseconds; for a time, write avg(ts)::timestamp");
        if (name.is_word("bucket") && operands_.measure_of(arguments[0]) == Measure::duration)
            warn(
                "date_trunc() and bucket() take a length of time for a time in 1970; for whole hours, write (b - a) / "
                "3600000");
        if (operands_.is_middle_time({at, at + 1})) {  // its REAL becomes whole milliseconds
            const std::size_t end = token(last_of_call(at)).end();
            replace(at, "bucket(" + std::string(name.text));
            edits_.push_back({Edit::Order::closes, end, end, ", '1ms')", end});  // before outer ones
        }
        if ((name.is_word("lag") || name.is_word("lead")) && arguments.size() == 3)
            choose_among_times({arguments[0], arguments[2]});
        if (name.is_word("weir_local") && !token(at + 2).is_word("weir_timestamp")) {
            for (std::size_t i = arguments[0].first; i < arguments[0].last; ++i)
                if (scopes_.names_local_time(i))
                    warn(std::string(token(i).text) +
                         " is already a local time, and AT TIME ZONE takes it for UTC; "
                         "to convert it back, write " +
                         std::string(token(i).text) + "::timestamp AT TIME ZONE ...");
        }
        if (!is_string(arguments[0])) return;
        const std::string format = token_value(token(arguments[0].first));
        if (name.is_word("printf") || name.is_word("format")) format_values(format, arguments);
        if ((name.is_word("strftime") || name.is_word("weir_strftime")) && format.find("%S.%f") != std::string::npos)
            warn("in strftime(), %f is the seconds with their fraction; write %f instead of %S.%f");
    }

    // A time is text for %s and milliseconds for %d.
    void format_values(const std::string& format, const std::vector<TokenSpan>& arguments) {
        std::size_t next = 1;
        for (std::size_t i = format.find('%'); i < format.size(); i = format.find('%', i + 1)) {
            i = format.find_first_not_of("-+ #!,.0123456789l", i + 1);
            if (i == std::string::npos || format[i] == '*') return;
            if (format[i] == '%') continue;
            if (std::string_view("cdeEfgGiopqQrsuwxXz").find(format[i]) == std::string_view::npos) {
                next = 1;  // SQLite stops here
                break;
            }
            if (next < arguments.size() && std::string_view("sqQwz").find(format[i]) != std::string_view::npos)
                show(arguments[next]);
            ++next;
        }
        if (next == 1 && arguments.size() > 1)
            warn("format() and printf() take %s, %d, %.2f and %Q; they do not know {}, %L, %I or %1$s");
    }

    // coalesce(ts, '2026-03-01') and coalesce(ts, current_date) are times. Beside other text, a time is shown as text.
    void choose_among_times(const std::vector<TokenSpan>& values) {
        if (std::ranges::none_of(values, [this](TokenSpan v) { return operands_.kind_of(v) == TimeKind::time; }))
            return;
        bool has_text = false;
        for (const TokenSpan value : values) {
            if ((is_string(value) && check_time(value)) || operands_.measure_of(value) == Measure::date)
                enclose(value, "weir_timestamp(");
            else
                has_text = has_text || is_string(value) || operands_.is_text(value);
        }
        if (!has_text) return;
        for (const TokenSpan value : values)
            if (operands_.kind_of(value) == TimeKind::time) enclose(value, "weir_shown_time(");
    }

    // Only extract() takes (b - a) / 2 for a length of time. Elsewhere (b - a) / 86400000 is a number of days.
    bool is_scaled_duration(TokenSpan span) const {
        span = operands_.bare(span);
        const auto is_duration = [this](TokenSpan part) { return operands_.measure_of(part) == Measure::duration; };
        return is_duration(span) ||
               (operands_.terms(span).empty() &&
                std::ranges::any_of(Operands::pieces(span, operands_.operators(span)), is_duration));
    }

    // With its FILTER and OVER.
    std::size_t last_of_call(std::size_t at) const {
        std::size_t last = scopes_.closing(at + 1);
        while ((token(last + 1).is_word("filter") && token(last + 2).is("(")) || token(last + 1).is_word("over"))
            last = token(last + 2).is("(") ? scopes_.closing(last + 2) : last + 2;
        return last;
    }

    // It chooses among keys, and the chosen key gives its value back. SQLite's own min() and max() stay, because the
    // other columns of a group come from the row that they choose.
    void extreme(std::size_t at, const std::vector<TokenSpan>& arguments) {
        if (std::ranges::none_of(arguments, [this](TokenSpan a) { return operands_.is_json(a); })) return;
        for (const TokenSpan argument : arguments)
            enclose(argument, "weir_json_key(");
        const std::size_t last = last_of_call(at);
        replace(at, "weir_json_value(" + std::string(token(at).text));
        edits_.push_back({Edit::Order::closes, token(last).end(), token(last).end(), ")"});
    }

    void check_precedence(std::size_t intersect) {
        for (std::size_t i = intersect; i-- > 0 && !token(i).is("(") && !token(i).is_word("intersect");) {
            if (token(i).is(")")) i = scopes_.closing(i);
            if (token(i).is_word("union") || token(i).is_word("except"))
                return warn(
                    "UNION, EXCEPT and INTERSECT are computed from left to right; to intersect first, write "
                    "a UNION SELECT * FROM (b INTERSECT c)");
        }
    }

    // No condition follows the AND of BETWEEN, the NOT of IS NOT, or a WHEN of CASE x.
    void note_comparing_words(std::size_t at) {
        if (token(at).is_word("between")) comparing_.insert(operands_.operand_end(at + 1));
        if (token(at).is_word("is")) comparing_.insert(at + 1);
        if (!token(at).is_word("case") || token(at + 1).is_word("when")) return;
        for (std::size_t i = at + 1; i < operands_.case_end(at); ++i) {
            if (token(i).is("(")) i = scopes_.closing(i);
            if (token(i).is_word("case")) i = operands_.case_end(i);
            if (token(i).is_word("when")) comparing_.insert(i);
        }
    }

    // A value from JSON that is a condition by itself.
    void condition(TokenSpan span) {
        if (span.empty() || (span.first > 0 && comparing_.contains(span.first - 1))) return;
        const Token& before = token(span.first > 0 ? span.first - 1 : operands_.count());
        const Token& next = token(span.last);
        const bool ends = next.kind == TokenKind::end || next.is(")") || next.is(",") || next.is(";") ||
                          is_word(next, behind_condition);
        const bool opens = span.first == 0 || before.is("(") || before.is(",") || before.is_word("select");
        if (((is_word(before, before_condition) && ends) || (opens && (next.is_word("and") || next.is_word("or")))) &&
            operands_.is_json(span))
            wrap(span, "weir_boolean(");
    }

    // SQLite reads a number as a Julian day, or with 'unixepoch' as seconds.
    void date_argument(const Token& name, const std::vector<TokenSpan>& arguments) {
        const std::size_t which = name.is_word("strftime") ? 1 : 0;
        if (which >= arguments.size()) return;
        const TokenSpan time = arguments[which];
        if (name.is_word("time") && is_string(time)) {
            if (const auto clock = padded_clock(token(time.first))) replace(time.first, *clock);
        }
        const TokenSpan next = which + 1 < arguments.size() ? arguments[which + 1] : TokenSpan{};
        const bool says_seconds = is_string(next) && same_word(token_value(token(next.first)), "unixepoch");
        if (says_seconds && operands_.type_of(time) == "TIMESTAMP")
            replace(next.first, "'+0 days'");
        else if (says_seconds && !time.empty())
            enclose(time, "weir_seconds(");
        // A computed modifier may be 'unixepoch', unless it ends as n || ' days' does.
        const bool may_say_seconds =
            says_seconds || (!next.empty() && token(next.first).is_word("weir_date_modifier") &&
                             !(token(next.last - 3).is("||") && token(next.last - 2).text.starts_with("' ")));
        if (!may_say_seconds && (operands_.is_json(time) || operands_.measure_of(time) == Measure::number))
            wrap(time, "weir_time_text(");
    }

    void add_event_order(std::size_t at, std::size_t close) {
        const std::string keys = scopes_.event_order(at);
        if (!keys.empty())
            edits_.push_back({Edit::Order::closes_query, token(close).position, token(close).position, keys});
        else if (token(at).text.size() <= 5)
            warn(
                "first() and last() found no time to go by, so they take the rows as they come; write first(x ORDER BY "
                "ts)");
    }

    void computed(TokenSpan span) {
        std::vector<std::size_t> between = operands_.operators(span);
        const bool joins_texts = std::ranges::any_of(between, [this](std::size_t at) { return token(at).is("||"); });
        std::erase_if(between, [this](std::size_t at) { return !is_op(token(at), arithmetic); });
        if (between.empty() && !token(span.first).is("-")) return;
        if (joins_texts && !between.empty()) warn("|| is computed before + - * and /; write (a * 100) || '%'");
        const std::vector<Operands::Term> terms = operands_.terms(span);
        const Operands::Sum sum = operands_.sum_of(terms);
        if (sum.counts_days) wrap(span, sum.measure == Measure::date ? "weir_date(" : "weir_duration_part('day', ");
        for (const Operands::Term& term : terms) {
            if (token(term.span.first).is_word("time") && token(term.span.first + 1).is("("))
                warn(
                    "a time of day is text, so only its hour is added or subtracted; compute with TIMESTAMPs and "
                    "INTERVALs, such as ts::date + INTERVAL '10:30:00'");
            const Measure measure = operands_.measure_of(term.span);
            if (measure == Measure::date ||
                (measure == Measure::other && (sum.has_bare_time || (sum.counts_days && is_string(term.span)))))
                wrap(term.span, "weir_timestamp(");
            else if (sum.counts_days)
                wrap(term.span, "(86400000 * ");
            else if (sum.measure == Measure::time)
                check_milliseconds(term.span);
        }
        for (TokenSpan piece : Operands::pieces(span, between)) {
            while (!piece.empty() && token(piece.first).is("-"))
                ++piece.first;
            read_as_number(piece, !terms.empty());
        }
    }

    // now() - 3600 is 3.6 seconds ago. Multiples of five seconds are taken to be meant, except 100 * 86400.
    void check_milliseconds(TokenSpan term) {
        term = operands_.bare(term);
        std::uint64_t ms = 1;
        for (std::size_t i = term.first; i < term.last; i += 2) {
            const std::string_view text = token(i).text;
            std::uint32_t factor = 0;
            const auto [end, problem] = std::from_chars(text.data(), text.data() + text.size(), factor);
            if (problem != std::errc() || end != text.data() + text.size() ||
                (i + 1 < term.last && !token(i + 1).is("*")))
                return;
            ms *= factor;
        }
        const bool looks_like_days = ms % 86'400 == 0 && ms % 3'600'000 != 0;
        if ((ms % 5000 == 0 && !looks_like_days) || ms == 1000) return;
        const std::string number = std::to_string(ms);
        warn("a number added to or subtracted from a time is milliseconds, and so is " + number +
             "; for other units write INTERVAL '" + number + " seconds' or INTERVAL '7 days'");
    }

    // The terms of the GROUP BY or ORDER BY at `clause` that are one operand each.
    std::vector<TokenSpan> clause_terms(std::size_t clause) const {
        std::size_t end = clause + 2;
        for (; end < operands_.count() && !token(end).is(")") && !token(end).is(";"); ++end) {
            if (is_word(token(end), behind_terms)) break;
            if (token(end).is("(")) end = scopes_.closing(end);
        }
        std::vector<TokenSpan> out;
        for (const TokenSpan term : operands_.split({clause + 2, end})) {
            const std::size_t last = operands_.operand_end(term.first);
            if (last > term.first && (last == term.last || is_word(token(last), behind_sort_term)))
                out.push_back({term.first, last});
        }
        return out;
    }

    // ClickHouse and views take the alias here; SQLite and PostgreSQL take the column.
    void group_terms(std::size_t group) {
        for (const TokenSpan term : clause_terms(group)) {
            if (term.last != term.first + 1 || !token(term.first).is_name() || !scopes_.names_table_column(term.first))
                continue;
            const TokenSpan item = scopes_.item_named(term.first);
            const std::string name = token_value(token(term.first));
            const Token& alias = token(token(item.last).is_word("as") ? item.last + 1 : item.last);
            if (!item.empty() && scopes_.reference_at(item.first).last != item.last &&
                same_word(token_value(alias), name))
                warn("GROUP BY " + name + " groups by the table's column, not by the expression that is named " + name +
                     "; for that, write its number, such as GROUP BY 1");
        }
    }

    void sort_terms(std::size_t order) {
        for (const TokenSpan term : clause_terms(order)) {
            sort_term(term);
            if (operands_.measure_of(term) >= Measure::date) frame_of_times(term);
        }
    }

    // RANGE INTERVAL '7 days' PRECEDING. SQLite wants a number there, and numbers to sort by.
    void frame_of_times(TokenSpan term) {
        std::size_t at = term.last;
        while (token(at).kind == TokenKind::word && !token(at).is_word("range"))
            ++at;
        if (!token(at).is_word("range")) return;
        for (; at < operands_.count() && !token(at).is(")"); ++at) {
            if (token(at).is("(")) at = scopes_.closing(at);
            if (token(at).kind == TokenKind::number && operands_.measure_of(term) == Measure::date &&
                (token(at + 1).is_word("preceding") || token(at + 1).is_word("following")))
                warn("a RANGE of dates does not count days; write RANGE INTERVAL '7 days' PRECEDING");
            if (!token(at).is_word("weir_interval") || token(at + 2).kind != TokenKind::number) continue;
            replace(at, "");
            if (operands_.measure_of(term) == Measure::date) enclose(term, "weir_timestamp(");
        }
    }

    void sort_term(TokenSpan term) {
        TokenSpan item = term.last == term.first + 1 ? scopes_.item_named(term.first) : TokenSpan{};
        if (scopes_.is_in_compound(term.first)) {                         // its terms must be columns of the result
            for (std::size_t i = 1; item.empty() && i < term.first; ++i)  // the first SELECT gives the names
                if (token(i).is_name() && same_word(token(i).text, token(term.first).text))
                    item = scopes_.item_named(i);
            if (!item.empty() && operands_.is_json(item))
                warn("ORDER BY after UNION sorts text from JSON as text, so '10' is before '9'; write CAST(x AS REAL)");
            return;
        }
        if (item.empty()) return sort_by_number(term);
        for (std::size_t i = item.first; i < item.last; ++i)
            if (token(i).kind == TokenKind::parameter || is_word(token(i), row_pickers)) return;
        if (operands_.is_json(item) && !token(item.last).is_word("over") && !token(item.last).is_word("filter"))
            replace(term.first, "weir_json_order(" + converted(item) + ")");
    }

    // The text of a span that run() has passed, with its edits.
    std::string converted(TokenSpan span) const {
        const std::size_t begin = token(span.first).position, end = token(span.last - 1).end();
        std::vector<Edit> inside;
        for (const Edit& edit : edits_)
            if (edit.from >= begin && edit.to <= end) inside.push_back(edit);
        return apply_edits({token(span.first).text.data() - begin, end}, begin, end, inside, nullptr);
    }

    const Cursor& cursor_;
    const Scopes& scopes_;
    const Operands operands_;
    std::vector<Edit>& edits_;
    std::vector<std::string>& warnings_;
    std::set<std::pair<std::size_t, std::size_t>> wrapped_;
    std::set<std::size_t> comparing_;  // tokens
};

}  // namespace

Status convert_by_type(const Cursor& cursor, const Scopes& scopes, std::vector<Edit>& edits,
                       std::vector<std::string>& warnings) {
    return TypeConverter(cursor, scopes, edits, warnings).run();
}

}  // namespace weir::sql
