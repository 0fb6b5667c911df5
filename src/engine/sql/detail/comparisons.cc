#include "sql/detail/comparisons.h"

#include "record/time.h"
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
    Converter(const Cursor& cursor, const Scopes& scopes, bool reads_json, std::vector<Edit>& edits)
        : cursor_(cursor), scopes_(scopes), operands_(cursor, scopes), reads_json_(reads_json), edits_(edits) {}

    Status run() {
        for (std::size_t i = 0; i < operands_.count(); ++i) {
            if (token(i).is_word("case")) TRY(case_of(i));
            if (is_word(token(i), date_functions) && token(i + 1).is("(")) date_call(i);
            if (is_word(token(i), text_functions) && token(i + 1).is("(")) text_call(i);
            if (reads_json_ && is_word(token(i), path_functions) && token(i + 1).is("(")) path_call(i);
            if (!begins_operand(i)) continue;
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

    // Where an operand may begin. Where one cannot, operand_end() finds nothing that is compared.
    bool begins_operand(std::size_t i) const {
        if (i == 0) return true;
        const Token& before = token(i - 1);
        if (before.is(".") || is_op(before, tighter) || before.is_word("collate")) return false;
        const bool opens = is_word(before, before_operand);
        if (token(i).is("(")) return opens || !before.is_name();
        if (!is_op(token(i), tighter)) return true;
        return opens || (before.kind == TokenKind::op && !before.is(")"));  // a sign, not what stands between two
    }

    void wrap(TokenSpan span, std::string_view function, const std::string& argument = "") {
        if (!wrapped_.insert({span.first, span.last}).second) return;
        const std::size_t begin = token(span.first).position, end = token(span.last - 1).end();
        edits_.push_back({Edit::Order::opens, begin, begin, std::string(function) + "(", end});
        edits_.push_back({Edit::Order::closes, end, end, argument + ")"});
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
                if (times[c]) TRY(convert(row.parts[c]));
            }
        }
        for (std::size_t c = 0; reads_json_ && c < times.size(); ++c) {
            std::vector<TokenSpan> parts;
            for (const Row& row : rows)
                if (c < row.parts.size()) parts.push_back(row.parts[c]);
            if (times[c] || (asks == Asks::equality && long_ids(parts))) continue;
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
            if (operands_.kind_of(left) != TimeKind::no) wrap(left, "rfc3339");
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
        if (operands_.kind_of(span) != TimeKind::no) wrap(span, "rfc3339");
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
    bool names_parameters_ = false;  // an edit names one
    std::map<std::size_t, std::size_t> parameters_;
    std::vector<Edit>& edits_;
    std::set<std::pair<std::size_t, std::size_t>> wrapped_;  // spans that are done
};

}  // namespace

bool is_comparison(const Token& token) {
    return is_op(token, order_comparisons) || is_op(token, equalities);
}

Status convert_compared(const Cursor& cursor, const Scopes& scopes, bool reads_json, std::vector<Edit>& edits) {
    return Converter(cursor, scopes, reads_json, edits).run();
}

}  // namespace weir::sql
