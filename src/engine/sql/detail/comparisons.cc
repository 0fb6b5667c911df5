#include "sql/detail/comparisons.h"

#include "base/ascii.h"
#include "record/json_look_up.h"
#include "record/time.h"
#include "record/time_math.h"
#include "sql/detail/operands.h"
#include "sql/tokens.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <map>
#include <set>
#include <utility>

namespace weir::sql {
namespace {

constexpr std::array<std::string_view, 4> order_comparisons = {"<", "<=", ">", ">="};
constexpr std::array<std::string_view, 4> equalities = {"=", "==", "<>", "!="};
constexpr std::array<std::string_view, 6> date_functions = {"date",      "time",      "datetime",
                                                            "julianday", "unixepoch", "strftime"};
constexpr std::array<std::string_view, 9> text_functions = {"substr", "substring", "instr", "replace", "trim",
                                                            "ltrim",  "rtrim",     "lower", "upper"};
constexpr std::array<std::string_view, 3> path_functions = {"json_type", "json_array_length", "json_each"};
constexpr std::array<std::string_view, 4> pattern_words = {"like", "glob", "regexp", "match"};

class Converter {
  public:
    Converter(const Cursor& cursor, const Scopes& scopes, int semantics, std::vector<Edit>& edits,
              std::vector<std::string>& warnings)
        : cursor_(cursor),
          scopes_(scopes),
          operands_(cursor, scopes),
          reads_json_(semantics >= 2),
          is_third_(semantics >= 3),
          edits_(edits),
          warnings_(warnings) {}

    Status run() {
        for (std::size_t i = 0; i < operands_.count(); ++i) {
            if (token(i).is_word("case")) TRY(case_of(i));
            if (is_word(token(i), date_functions) && token(i + 1).is("(")) date_call(i);
            if (is_word(token(i), text_functions) && token(i + 1).is("(")) text_call(i);
            if (reads_json_ && is_word(token(i), path_functions) && token(i + 1).is("(")) path_call(i);
            if (!operands_.begins_operand(i)) continue;
            const TokenSpan left{i, operands_.operand_end(i)};
            if (left.empty()) continue;
            TRY(sums(left));
            TRY(comparison(left));
        }
        if (names_parameters_) number_parameters();
        return {};
    }

  private:
    const Token& token(std::size_t i) const { return operands_.token(i); }

    void wrap(TokenSpan span, std::string_view function, const std::string& argument = "", bool closes = true) {
        if (!wrapped_.insert({span.first, span.last}).second) return;
        const std::size_t begin = token(span.first).position, end = token(span.last - 1).end();
        edits_.push_back({Edit::Order::opens, begin, begin, std::string(function) + "(", end});
        edits_.push_back({Edit::Order::closes, end, end, argument + (closes ? ")" : "")});
    }

    bool is_text(TokenSpan span) const {
        return span.last == span.first + 1 && token(span.first).kind == TokenKind::string;
    }

    Status convert(TokenSpan whole) {
        const TokenSpan span = operands_.bare(whole);
        if (span.first >= span.last || operands_.is_converted(span)) return {};
        const Token& first = token(span.first);
        if (is_text(span) && !record::parse_time(token_value(first))) {
            return cursor_.error(
                first,
                place_of(first) +
                    ": a TIMESTAMP can only be compared with a time, such as '2015-05-18T00:00:00Z' or '2015-05-18'");
        }
        const TimeKind kind = operands_.kind_of(span);
        if (kind == TimeKind::mixed || (kind == TimeKind::no && operands_.may_be_text(span))) wrap(span, "weir_time");
        // '2015-05-18' + 3600000 is an hour later, and not 3602015.
        std::vector<TokenSpan> texts;
        for (const Operands::Term& term : operands_.terms(span)) {
            if (const TokenSpan value = operands_.bare(term.span); is_text(value)) texts.push_back(value);
        }
        const auto says_time = [this](TokenSpan text) {
            return record::parse_time(token_value(token(text.first))).has_value();
        };
        if (std::ranges::none_of(texts, says_time)) return {};
        for (const TokenSpan text : texts)
            wrap(text, "weir_time");
        return {};
    }

    // The values of a subquery whose columns `times` are to be times: read once more, converted.
    void convert_query(TokenSpan query, const std::vector<bool>& times) {
        if (!wrapped_.insert({query.first, query.last}).second) return;
        std::string names, values;
        for (std::size_t c = 0; c < times.size(); ++c) {
            const std::string name = "weir_" + std::to_string(c);
            names += (c > 0 ? ", " : "") + name;
            values += (c > 0 ? ", " : "") + (times[c] ? "weir_time(" + name + ")" : name);
        }
        const std::size_t begin = token(query.first).end(), end = token(query.last - 1).position;
        edits_.push_back({Edit::Order::opens, begin, begin, "WITH weir_values(" + names + ") AS ("});
        edits_.push_back({Edit::Order::closes_query, end, end, ") SELECT " + values + " FROM weir_values"});
    }

    // What is compared, column by column: a row value has its parts, anything else is one, though a query may give
    // more.
    struct Row {
        std::vector<TokenSpan> parts;
        std::vector<Operands::Column> columns;
    };
    Row row_of(TokenSpan span) const {
        Row row;
        if (operands_.is_parenthesised(span) && !operands_.is_query(span))
            row.parts = operands_.split({span.first + 1, span.last - 1});
        if (row.parts.size() < 2) return {{span}, operands_.columns_of(span)};
        for (const TokenSpan part : row.parts)
            row.columns.push_back({operands_.kind_of(part), operands_.may_be_text(part)});
        return row;
    }

    // The numbers by which SQLite knows the parameters, by token.
    const std::map<std::size_t, std::size_t>& parameters() {
        if (!parameters_.empty()) return parameters_;
        std::map<std::string_view, std::size_t> named;
        std::size_t greatest = 0;
        for (std::size_t i = 0; i < operands_.count(); ++i) {
            if (token(i).kind != TokenKind::parameter) continue;
            const std::string_view text = token(i).text;
            std::size_t number = greatest + 1;
            if (text.size() > 1 && text[0] == '?')
                std::from_chars(text.data() + 1, text.data() + text.size(), number);
            else if (text.size() > 1)
                number = named.emplace(text, number).first->second;
            greatest = std::max(greatest, number);
            parameters_.emplace(i, number);
        }
        return parameters_;
    }
    // One that is named a second time, before it stood itself, would change the numbers of those behind it.
    void number_parameters() {
        for (const auto& [at, number] : parameters())
            edits_.push_back({Edit::Order::opens, token(at).position, token(at).end(), "?" + std::to_string(number)});
    }

    // An integer that SQLite would round to a REAL.
    bool is_beyond_64_bits(TokenSpan value) const {
        const Token& literal = token(value.first);
        if (value.last != value.first + 1 || literal.kind != TokenKind::number) return false;
        std::int64_t number = 0;
        const char* const end = literal.text.data() + literal.text.size();
        const auto [stop, fault] = std::from_chars(literal.text.data(), end, number);
        return stop == end && fault == std::errc::result_out_of_range;
    }

    // Ids beyond 64 bits are equal if their digits are. False: no such id is compared with JSON here.
    bool long_ids(const std::vector<TokenSpan>& parts) {
        const auto is_long = [this](TokenSpan part) { return is_beyond_64_bits(operands_.bare(part)); };
        const auto is_json = [this](TokenSpan part) { return operands_.is_json(part); };
        if (std::ranges::none_of(parts, is_long) || std::ranges::none_of(parts, is_json)) return false;
        for (const TokenSpan part : parts) {
            if (is_json(part)) wrap(part, "CAST", " AS TEXT");
            if (!is_long(part)) continue;
            const Token& literal = token(operands_.bare(part).first);
            edits_.push_back(
                {Edit::Order::opens, literal.position, literal.end(), "'" + std::string(literal.text) + "'"});
        }
        return true;
    }

    // What stands in one place of the rows that are compared, none of them a time. `set`: the last is a query behind
    // IN, whose values SQLite converts as the left side asks.
    void numbers(const std::vector<TokenSpan>& parts, bool set) {
        bool has_number = false, has_text = false;
        std::size_t parameter = SIZE_MAX;
        for (const TokenSpan part : parts) {
            const TokenSpan value = operands_.bare(part);
            has_number = has_number || operands_.is_number(part);
            has_text = has_text || is_text(value);
            if (value.last == value.first + 1 && token(value.first).kind == TokenKind::parameter)
                parameter = value.first;
        }
        if (has_text || (!has_number && parameter == SIZE_MAX)) return;
        for (std::size_t i = 0; i < parts.size() - (set ? 1 : 0); ++i) {
            const TokenSpan part = parts[i];
            if (!operands_.is_json(part)) continue;
            if (has_number) {
                wrap(part, "weir_json_number");
            } else {
                names_parameters_ = true;
                wrap(part, "weir_json_like", ", ?" + std::to_string(parameters().at(parameter)));
            }
        }
    }

    enum class Asks : std::uint8_t { order, equality, set };  // set: the last operand is a query behind IN

    // A number beside a TIMESTAMP is seconds or milliseconds by its size, as at ingest.
    void time_by_size(TokenSpan whole, const std::vector<Row>& rows, std::size_t c) {
        const TokenSpan span = operands_.bare(whole);
        const auto is_timestamp = [&](const Row& row) {
            return c < row.parts.size() && operands_.type_of(operands_.bare(row.parts[c])) == "TIMESTAMP";
        };
        if (span.empty() || operands_.kind_of(span) != TimeKind::no || std::ranges::none_of(rows, is_timestamp)) return;
        const Token& first = token(span.first);
        if (span.last == span.first + 1 && first.kind == TokenKind::number) {
            double number = 0;
            std::from_chars(first.text.data(), first.text.data() + first.text.size(), number);
            if ((number > 2000 && number < 2100) || (number > 19000101 && number < 21000101))
                warn("a TIMESTAMP is compared with " + std::string(first.text) +
                     ", which is milliseconds since 1970; write a date as '2026-03-01'");
            // Larger numbers than today's microseconds and nanoseconds stand for "no limit".
            const auto is_near = [number](double unit) { return number >= 1.1e12 * unit && number < 4.2e12 * unit; };
            if ((number >= 1e8 && number < 1e11) || is_near(1e3) || is_near(1e6)) wrap(span, "weir_timestamp");
            return;
        }
        for (const Operands::Term& term : operands_.terms(span))
            if (is_text(operands_.bare(term.span))) return;
        for (std::size_t i = span.first; i < span.last; ++i)
            if (token(i).is_word("epoch_ms") || token(i).is_word("weir_time")) return;
        const bool is_parameter = span.last == span.first + 1 && first.kind == TokenKind::parameter;
        if (is_parameter || operands_.is_json(span) ||
            (!first.is("-") && operands_.measure_of(span) == Measure::number))
            wrap(span, "weir_timestamp");
    }

    void warn(std::string text) {
        if (warnings_.size() < warnings_max) warnings_.push_back(std::move(text));
    }

    // Values of different kinds, none of them a time. SQLite puts all text above all numbers.
    void by_what_they_say(const std::vector<TokenSpan>& parts, Asks asks) {
        std::vector<TokenSpan> literals, json, texts;
        bool has_number = false, has_truth = false, has_date = false, has_clock = false;
        for (const TokenSpan part : parts) {
            const TokenSpan value = operands_.bare(part);
            if (value.empty() || (asks == Asks::set && part.first == parts.back().first && operands_.is_query(part)))
                continue;
            const Token& first = token(value.first);
            if (is_text(value)) literals.push_back(value);
            if (operands_.is_json(value)) json.push_back(value);
            // An equality with a TEXT column converts by itself, and may use an index.
            if (operands_.is_text(value) &&
                (asks == Asks::order || scopes_.reference_at(value.first).last != value.last ||
                 scopes_.type_of(value) == some_text))
                texts.push_back(value);
            has_number = has_number || (operands_.is_number(value) && !operands_.is_json(value));
            has_truth = has_truth || scopes_.type_of(value) == "BOOLEAN" ||
                        (value.last == value.first + 1 && (first.is_word("true") || first.is_word("false")));
            has_clock = has_clock || (first.is_word("time") && token(value.first + 1).is("("));
            has_date = has_date || operands_.measure_of(value) == Measure::date ||
                       (first.is_word("datetime") && operands_.is_text(value));
        }
        const auto says = [this](TokenSpan literal) { return token_value(token(literal.first)); };
        const auto says_time = [&](TokenSpan literal) {
            return record::parse_time(says(literal)) && !record::number_of_text(says(literal));
        };
        const bool are_times = !literals.empty() && std::ranges::all_of(literals, says_time);
        const bool orders_json = !json.empty() && asks == Asks::order;
        const bool are_truths = !literals.empty() && std::ranges::all_of(literals, [this](TokenSpan literal) {
            return says_truth(token(literal.first));
        });
        for (const TokenSpan literal : literals) {
            const std::string text = says(literal);
            // '2026' and '2026-03' sort correctly among dates, and '09' among times of day.
            if (has_date && text.size() > 4 && text[4] != '-' && !says_time(literal))
                warn("a date is compared as text, " + place_of(token(literal.first)) +
                     "; write a date as '2026-03-01'");
            if (has_clock && text.find_first_not_of("0123456789:.") != std::string::npos)
                warn("a time of day is compared as text, " + place_of(token(literal.first)) + "; write it as '17:00'");
        }
        if ((are_times && (has_date || orders_json)) || (has_date && orders_json && literals.empty())) {
            for (const TokenSpan part : parts)
                wrap(operands_.bare(part), "weir_try_timestamp");
        } else if (has_clock && !literals.empty()) {
            for (const TokenSpan literal : literals) {
                const Token& text = token(literal.first);
                if (auto clock = padded_clock(text))
                    edits_.push_back({Edit::Order::opens, text.position, text.end(), std::move(*clock)});
            }
        } else if (are_truths && asks == Asks::equality && texts.size() == 1 && may_spell_boolean(texts[0])) {
            std::string words;
            for (const TokenSpan literal : literals)
                words += (words.empty() ? "" : " ") + says(literal);
            wrap(texts[0], "weir_json_like(weir_json_order", "), " + quote_string(words));
        } else if (has_date && has_number) {
            warn("a date is compared with a number; write a date as '2026-03-01'");
        } else if (!json.empty()) {
            std::string words;
            for (const TokenSpan literal : literals) {
                const std::string text = says(literal);
                const bool is_plain_number = record::number_of_text(text) && (asks == Asks::order || text.size() < 2 ||
                                                                              text[0] != '0' || text[1] == '.');
                if (is_plain_number || (asks != Asks::order && (same_word(text, "true") || same_word(text, "false"))))
                    words += (words.empty() ? "" : " ") + text;
            }
            for (const TokenSpan value : json) {
                if (has_truth)
                    wrap(value, "weir_boolean");
                else if (asks == Asks::order && !has_number && (!words.empty() || json.size() > 1))
                    wrap(value, "CAST", " AS TEXT) COLLATE weir_numbers", false);
                else if (!words.empty())
                    wrap(value, "weir_json_like", ", " + quote_string(words));
                if (value.last >= value.first + 3 && token(value.last - 2).is("->") && words.empty() &&
                    !literals.empty() && says(literals[0]).find_first_of("\"[{") != 0 && says(literals[0]) != "null")
                    warn("-> gives JSON, in which text has quotes; use ->> to compare with text");
            }
        } else if (has_number && literals.empty()) {
            // Text that is no number is unequal to it, but neither less nor greater.
            for (const TokenSpan text : texts)
                wrap(text, asks != Asks::order ? "weir_json_order" : "weir_json_number");
        } else if (has_number && literals.size() + 1 <= parts.size() &&
                   operands_.is_number(parts[is_text(operands_.bare(parts[0])) ? 1 : 0])) {
            for (const TokenSpan literal : literals)
                say_number(token(literal.first));
        }
    }

    static bool says_truth(const Token& literal) {
        return literal.kind == TokenKind::string &&
               (same_word(token_value(literal), "true") || same_word(token_value(literal), "false"));
    }
    // In lower(payload->>'paid') and paid::text, true has become '1'.
    bool may_spell_boolean(TokenSpan text) const {
        for (std::size_t i = text.first; i < text.last; ++i)
            if (token(i).is("->>") || scopes_.type_of({i, i + 1}) == "BOOLEAN") return true;
        return false;
    }

    // count(*) > '5', paid = 'true', b - a > '5 minutes'
    void say_number(const Token& literal) {
        std::string text = token_value(literal);
        if (same_word(text, "true") || text == "t") text = "1";
        if (same_word(text, "false") || text == "f") text = "0";
        if (const auto interval = record::parse_interval(text); interval && interval->months == 0)
            text = std::to_string(interval->ms);
        if (!record::number_of_text(text))
            return warn("a number is compared with text that is not a number, " + place_of(literal));
        edits_.push_back({Edit::Order::opens, literal.position, literal.end(), text});
    }

    // Operands that are compared with each other.
    Status compared(const std::vector<TokenSpan>& operands, Asks asks) {
        const bool set = asks == Asks::set;
        std::vector<Row> rows;
        std::vector<bool> times;
        for (const TokenSpan operand : operands) {
            rows.push_back(row_of(operand));
            const std::vector<Operands::Column>& columns = rows.back().columns;
            times.resize(std::max(times.size(), columns.size()));
            for (std::size_t c = 0; c < columns.size(); ++c)
                times[c] = times[c] || columns[c].kind != TimeKind::no;
        }
        for (std::size_t r = 0; r < rows.size(); ++r) {
            const Row& row = rows[r];
            // In a row of several, a query is one value as any other part is.
            const bool is_query = row.parts.size() == 1 && operands_.is_query(row.parts.front());
            if (is_query && (times.size() > 1 || (set && r + 1 == rows.size()))) {
                std::vector<bool> texts = times;
                for (std::size_t c = 0; c < row.columns.size(); ++c)
                    texts[c] = texts[c] && row.columns[c].may_be_text;
                if (std::ranges::find(texts, true) != texts.end()) convert_query(row.parts.front(), texts);
                continue;
            }
            for (std::size_t c = 0; c < row.parts.size(); ++c) {
                if (times[c] && is_third_) time_by_size(row.parts[c], rows, c);
                if (times[c]) TRY(convert(row.parts[c]));
            }
        }
        for (std::size_t c = 0; reads_json_ && c < times.size(); ++c) {
            std::vector<TokenSpan> parts;
            for (const Row& row : rows)
                if (c < row.parts.size()) parts.push_back(row.parts[c]);
            if (times[c] || (asks == Asks::equality && long_ids(parts))) continue;
            if (is_third_) by_what_they_say(parts, asks);
            numbers(parts, set && c < rows.back().parts.size());
        }
        return {};
    }

    Status comparison(TokenSpan left) {
        std::size_t at = left.last;
        const bool behind_order = left.first > 0 && is_op(token(left.first - 1), order_comparisons);
        const bool behind_equality = left.first > 0 && is_op(token(left.first - 1), equalities);
        if (is_op(token(at), order_comparisons)) return behind_order ? Status() : with(left, at + 1, false);
        // Behind an operator that binds as tight or tighter it is that one's answer which is compared.
        if (is_comparison(token(at))) return behind_order || behind_equality ? Status() : with(left, at + 1, true);
        if (token(at).is_word("is")) {
            if (token(at + 1).is_word("not")) ++at;
            if (token(at + 1).is_word("distinct") && token(at + 2).is_word("from")) at += 2;
            return with(left, at + 1, true);
        }
        if (token(at).is_word("not")) ++at;
        if (is_word(token(at), pattern_words)) {
            show(left);
            if (is_third_ && says_truth(token(at + 1)) && operands_.is_json(left))
                wrap(left, "weir_json_like", ", " + std::string(token(at + 1).text));
            return {};
        }
        if (token(at).is_word("between")) {
            const std::size_t low = operands_.operand_end(at + 1);
            if (low == at + 1 || !token(low).is_word("and")) return {};
            const std::size_t high = operands_.operand_end(low + 1);
            if (high == low + 1) return {};
            return compared({left, {at + 1, low}, {low + 1, high}}, Asks::order);
        }
        return token(at).is_word("in") ? in(left, at + 1) : Status();
    }

    Status with(TokenSpan left, std::size_t at, bool equality) {
        const std::size_t end = operands_.operand_end(at);
        if (end == at || (equality && is_op(token(end), order_comparisons))) return {};
        return compared({left, {at, end}}, equality ? Asks::equality : Asks::order);
    }

    Status in(TokenSpan left, std::size_t at) {
        if (!token(at).is("(")) {
            const Row row = row_of(left);
            const bool time = std::ranges::any_of(
                row.columns, [](const Operands::Column& column) { return column.kind != TimeKind::no; });
            if (!time || !token(at).is_name()) return {};
            return cursor_.unsupported(token(at), place_of(token(at)) +
                                                      ": IN with a TIMESTAMP needs a list or a query: "
                                                      "IN (SELECT column FROM ...)");
        }
        const TokenSpan list{at, scopes_.closing(at) + 1};
        if (operands_.is_query(list)) return compared({left, list}, Asks::set);
        std::vector<TokenSpan> operands = {left};
        for (const TokenSpan item : operands_.split({list.first + 1, list.last - 1})) {
            if (operands_.is_operand(item)) operands.push_back(item);
        }
        return compared(operands, Asks::equality);
    }

    // CASE base WHEN value: the base is compared with each.
    Status case_of(std::size_t at) {
        if (token(at + 1).is_word("when") || operands_.case_end(at) == at) return {};
        const std::size_t base = operands_.operand_end(at + 1);
        if (base == at + 1 || !token(base).is_word("when")) return {};
        std::vector<TokenSpan> operands = {{at + 1, base}};
        for (std::size_t i = base; i < operands_.case_end(at); ++i) {
            if (token(i).is("(")) i = scopes_.closing(i);
            if (token(i).is_word("case")) i = std::max(i, operands_.case_end(i));
            if (!token(i).is_word("when")) continue;
            const std::size_t end = operands_.operand_end(i + 1);
            if (end > i + 1 && token(end).is_word("then")) operands.push_back({i + 1, end});
        }
        return compared(operands, Asks::equality);
    }

    // ts - '2015-05-18': a span between two times, not the number that the text begins with. ts || 'x' is a text.
    Status sums(TokenSpan span) {
        const auto between = operands_.operators(span);
        if (between.empty()) return {};
        const std::vector<TokenSpan> pieces = operands_.pieces(span, between);
        for (std::size_t i = 0; i < pieces.size(); ++i) {
            if ((i > 0 && token(between[i - 1]).is("||")) || (i < between.size() && token(between[i]).is("||")))
                show(pieces[i]);
        }
        const std::vector<Operands::Term> terms = operands_.terms(span);
        if (!has_time(terms)) return {};
        for (const Operands::Term& term : terms) {
            const TokenSpan value = operands_.bare(term.span);
            if (is_text(value) || operands_.kind_of(value) == TimeKind::mixed) TRY(convert(value));
        }
        return {};
    }

    // As text a TIMESTAMP is what it shows: `substr(ts, 1, 10)` is its day.
    void show(TokenSpan span) {
        const TimeKind kind = operands_.kind_of(span);
        if (kind != TimeKind::no) wrap(span, kind == TimeKind::mixed && is_third_ ? "weir_shown_time" : "rfc3339");
    }
    void text_call(std::size_t at) {
        for (const TokenSpan argument : operands_.split({at + 2, scopes_.closing(at + 1)}))
            show(argument);
    }

    // SQLite's own functions miss a member whose name the sender escaped, as Python does with non-ASCII letters and PHP
    // with slashes. `->` finds it: json_each(x, '$.a/b') becomes json_each((x) -> '$.a/b').
    void path_call(std::size_t at) {
        const auto arguments = operands_.split({at + 2, scopes_.closing(at + 1)});
        if (arguments.size() != 2 || arguments[0].empty() || !is_text(arguments[1])) return;
        const auto may_be_escaped = [](char c) { return c == '/' || static_cast<unsigned char>(c) >= 0x80; };
        if (std::ranges::none_of(token(arguments[1].first).text, may_be_escaped)) return;
        const Token& comma = token(arguments[0].last);
        edits_.push_back({Edit::Order::opens, token(at + 1).position, token(at + 1).end(), "(("});
        edits_.push_back({Edit::Order::names, comma.position, comma.end(), ") ->"});
    }

    bool has_time(const std::vector<Operands::Term>& terms) const {
        return std::ranges::any_of(
            terms, [&](const Operands::Term& term) { return operands_.kind_of(term.span) != TimeKind::no; });
    }

    // SQLite's own functions of time read the text that a TIMESTAMP shows, and its number as something else.
    void date_call(std::size_t at) {
        const auto arguments = operands_.split({at + 2, scopes_.closing(at + 1)});
        const std::size_t which = token(at).is_word("strftime") ? 1 : 0;
        if (which >= arguments.size()) return;
        const TokenSpan time = operands_.bare(arguments[which]);  // or a span between two: both are milliseconds
        if (operands_.kind_of(time) == TimeKind::no && !has_time(operands_.terms(time))) return;
        for (const TokenSpan argument : arguments) {
            if (token(argument.first).kind != TokenKind::string) continue;
            const std::string modifier = lower_ascii(token_value(token(argument.first)));
            if (modifier == "unixepoch" || modifier == "julianday" || modifier == "auto") return;  // a number is meant
        }
        wrap(arguments[which], "rfc3339");
    }

    const Cursor& cursor_;
    const Scopes& scopes_;
    const Operands operands_;
    const bool reads_json_;
    const bool is_third_;
    bool names_parameters_ = false;  // an edit names one
    std::map<std::size_t, std::size_t> parameters_;
    std::vector<Edit>& edits_;
    std::vector<std::string>& warnings_;
    std::set<std::pair<std::size_t, std::size_t>> wrapped_;  // spans that are done
};

}  // namespace

bool is_comparison(const Token& token) {
    return is_op(token, order_comparisons) || is_op(token, equalities);
}

std::optional<std::string> padded_clock(const Token& literal) {
    std::string text = token_value(literal);
    if (text.find(':') == 1) text.insert(0, "0");
    if (text.size() == 5) text += ":00";
    if (text.size() != 8 || text[2] != ':' || text[5] != ':') return std::nullopt;
    return quote_string(text);
}

Status convert_compared(const Cursor& cursor, const Scopes& scopes, int semantics, std::vector<Edit>& edits,
                        std::vector<std::string>& warnings) {
    return Converter(cursor, scopes, semantics, edits, warnings).run();
}

}  // namespace weir::sql
