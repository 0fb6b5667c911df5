#include "sql/detail/operands.h"

#include "sql/tokens.h"

namespace weir::sql {
namespace {

constexpr std::array<std::string_view, 4> gives_text = {"||", "->", "->>", "~"};
// Words that are no operand themselves.
constexpr std::array<std::string_view, 18> no_operand = {
    "end",  "as",    "in",   "collate", "union",  "except", "intersect", "group",  "order",
    "join", "using", "with", "values",  "window", "over",   "filter",    "isnull", "notnull"};
// Functions that answer with one of their arguments; of `first_passes` with the first.
constexpr std::array<std::string_view, 9> any_passes = {
    "weir_json_key", "weir_json_value", "greatest", "least", "weir_json_order", "coalesce", "ifnull", "max", "min"};
constexpr std::array<std::string_view, 15> first_passes = {
    "first", "last",        "arg_max",    "arg_min",   "mode",   "percentile_disc", "nullif",    "lag",
    "lead",  "first_value", "last_value", "nth_value", "likely", "unlikely",        "likelihood"};
// Functions whose answer is a time that is written as a number: what they give is one where times are added up.
constexpr std::array<std::string_view, 2> time_numbers = {"epoch_ms", "weir_time"};
constexpr std::array<std::string_view, 4> bit_operators = {"&", "|", "<<", ">>"};
constexpr std::array<std::string_view, 2> from_json = {"->", "->>"};
constexpr auto number_functions = std::to_array<std::string_view>({"abs",
                                                                   "avg",
                                                                   "ceil",
                                                                   "ceiling",
                                                                   "count",
                                                                   "exp",
                                                                   "floor",
                                                                   "instr",
                                                                   "json_array_length",
                                                                   "julianday",
                                                                   "ln",
                                                                   "log",
                                                                   "log10",
                                                                   "log2",
                                                                   "mod",
                                                                   "pow",
                                                                   "power",
                                                                   "round",
                                                                   "sign",
                                                                   "sqrt",
                                                                   "sum",
                                                                   "total",
                                                                   "trunc",
                                                                   "unicode",
                                                                   "unixepoch",
                                                                   "weir_number",
                                                                   "date_part",
                                                                   "date_diff",
                                                                   "weir_duration_part",
                                                                   "weir_integer",
                                                                   "weir_decimal",
                                                                   "median",
                                                                   "percentile_cont",
                                                                   "approx_quantile",
                                                                   "stddev_samp",
                                                                   "stddev_pop",
                                                                   "var_samp",
                                                                   "var_pop"});
constexpr auto keep_durations = std::to_array<std::string_view>({"avg", "sum", "abs", "median", "percentile_cont"});
constexpr auto interpolating = std::to_array<std::string_view>({"median", "percentile_cont", "approx_quantile"});
constexpr auto text_results =
    std::to_array<std::string_view>({"strftime", "weir_strftime", "datetime", "substr", "substring", "replace", "trim",
                                     "ltrim", "rtrim", "lower", "upper", "split_part", "weir_left", "weir_right",
                                     "regexp_extract", "regexp_replace", "weir_regexp_substring", "concat", "printf"});
constexpr std::array<std::string_view, 4> number_types = {"integer", "int", "real", "numeric"};
constexpr std::array<std::string_view, 3> behind_value = {"when", "else", "end"};  // of a CASE
constexpr int layers_max = 32;  // functions and parentheses around a TIMESTAMP that are looked through

TimeKind kind_of_type(std::string_view type) {
    if (type == "TIMESTAMP") return TimeKind::time;
    return type == some_time ? TimeKind::mixed : TimeKind::no;
}

bool type_may_be_text(std::string_view type) {
    return type != "TIMESTAMP" && type != "INTEGER" && type != "REAL" && type != "BOOLEAN";
}

}  // namespace

bool is_op(const Token& token, Words ops) {
    return token.kind == TokenKind::op && std::ranges::find(ops, token.text) != ops.end();
}

bool is_number_type(std::string_view type) {
    return type == "INTEGER" || type == "REAL" || type == "BOOLEAN" || type == some_number || type == some_duration ||
           type == real_duration;
}

bool is_word(const Token& token, Words words) {
    return std::ranges::any_of(words, [&](std::string_view word) { return token.is_word(word); });
}

Operands::Operands(const Cursor& cursor, const Scopes& scopes) : cursor_(cursor), scopes_(scopes) {
    std::vector<std::size_t> open;
    for (; cursor_.token(count_).kind != TokenKind::end; ++count_) {
        case_end_.push_back(count_);
        if (count_ > 0 && cursor_.token(count_ - 1).is(".")) continue;  // t.end
        if (cursor_.token(count_).is_word("case")) open.push_back(count_);
        if (!cursor_.token(count_).is_word("end") || open.empty()) continue;
        case_end_[open.back()] = count_;
        open.pop_back();
    }
}

std::size_t Operands::operand_end(std::size_t i, std::size_t limit) const {
    std::size_t at = i;
    while (true) {
        while (token(at).is("+") || token(at).is("-") || token(at).is("~"))
            ++at;
        at = primary_end(at);
        if (at == 0) return i;
        while (at < limit && token(at).is_word("collate") && token(at + 1).is_name())
            at += 2;
        if (at >= limit || !is_op(token(at), tighter)) return at;
        ++at;
    }
}

bool Operands::is_operand(TokenSpan span) const {
    return !span.empty() && operand_end(span.first, span.last) == span.last;
}

std::size_t Operands::primary_end(std::size_t at) const {
    const Token& first = token(at);
    if (first.is("(")) return scopes_.closing(at) + 1;
    if (first.is_word("case")) return case_end_[at] == at ? 0 : case_end_[at] + 1;
    if (first.kind == TokenKind::op || first.kind == TokenKind::end) return 0;
    if (!first.is_name()) return at + 1;
    if (is_word(first, before_operand) || is_word(first, no_operand)) return 0;
    if (const TokenSpan reference = scopes_.reference_at(at); !reference.empty()) return reference.last;
    if (!token(at + 1).is("(")) return 0;
    at = scopes_.closing(at + 1) + 1;
    while (token(at).is_word("filter") || token(at).is_word("over"))
        at = (token(at + 1).is("(") ? scopes_.closing(at + 1) : std::min(at + 1, count_ - 1)) + 1;
    return at;
}

bool Operands::is_parenthesised(TokenSpan span) const {
    return token(span.first).is("(") && scopes_.closing(span.first) + 1 == span.last;
}

bool Operands::is_query(TokenSpan span) const {
    const Token& inner = token(span.first + 1);
    return is_parenthesised(span) && (inner.is_word("select") || inner.is_word("with") || inner.is_word("values"));
}

bool Operands::is_converted(TokenSpan span) const {
    return token(span.first).is_word("weir_time") && is_call(span);
}

bool Operands::is_null(TokenSpan span) const {
    return span.last == span.first + 1 && token(span.first).is_word("null");
}

bool Operands::is_call(TokenSpan span) const {
    return token(span.first).is_name() && token(span.first + 1).is("(") &&
           scopes_.closing(span.first + 1) + 1 == span.last;
}

std::vector<TokenSpan> Operands::split(TokenSpan inner) const {
    std::vector<TokenSpan> out;
    std::size_t from = inner.first;
    for (std::size_t at = inner.first; at < inner.last; ++at) {
        if (token(at).is("(")) at = scopes_.closing(at);
        if (!token(at).is(",")) continue;
        out.push_back({from, at});
        from = at + 1;
    }
    if (from < inner.last) out.push_back({from, inner.last});
    return out;
}

TokenSpan Operands::bare(TokenSpan span) const {
    // In `+a || b` the sign is a's alone, and in `a = b COLLATE nocase` the collation b's.
    const auto is_one = [&] { return is_operand(span) && operators(span).empty(); };
    for (int layer = 0; layer < layers_max && is_one(); ++layer) {
        if (token(span.first).is("+")) {
            ++span.first;
        } else if (span.last > span.first + 2 && token(span.last - 2).is_word("collate")) {
            span.last -= 2;
        } else if (is_parenthesised(span) && !is_query(span)) {
            span = {span.first + 1, span.last - 1};
        } else {
            break;
        }
    }
    return span;
}

std::vector<std::size_t> Operands::operators(TokenSpan span) const {
    std::vector<std::size_t> out;
    std::size_t at = span.first;
    while (at < span.last) {
        while (token(at).is("+") || token(at).is("-") || token(at).is("~"))
            ++at;
        at = primary_end(at);
        if (at == 0) return {};
        while (token(at).is_word("collate"))
            at += 2;
        if (at < span.last && is_op(token(at), tighter)) out.push_back(at);
        ++at;
    }
    return out;
}

std::vector<TokenSpan> Operands::pieces(TokenSpan span, const std::vector<std::size_t>& between) {
    std::vector<TokenSpan> out;
    std::size_t from = span.first;
    for (const std::size_t at : between) {
        out.push_back({from, at});
        from = at + 1;
    }
    out.push_back({from, span.last});
    return out;
}

std::vector<Operands::Term> Operands::terms(TokenSpan span) const {
    std::vector<std::size_t> between;
    for (const std::size_t at : operators(span)) {
        if (is_op(token(at), bit_operators)) return {};  // these bind looser than a sum does
        if (token(at).is("+") || token(at).is("-")) between.push_back(at);
    }
    if (between.empty()) return {};
    std::vector<Term> out;
    for (TokenSpan piece : pieces(span, between)) {
        bool is_taken = piece.first > span.first && token(piece.first - 1).is("-");
        for (; token(piece.first).is("+") || token(piece.first).is("-"); ++piece.first)
            is_taken = is_taken != token(piece.first).is("-");
        out.push_back({piece, is_taken});
    }
    return out;
}

bool Operands::adds_up_to_time(TokenSpan sum, int layer) const {
    int times = 0;
    bool any = false;
    for (const Term& term : terms(sum)) {
        const TokenSpan value = bare(term.span);
        // weir_time(coalesce(a, ts)) is what a rewritten text has for coalesce(a, ts), and counts as that does.
        const TokenSpan inner = is_converted(value) ? TokenSpan{value.first + 2, value.last - 1} : value;
        const bool is_time = kind_of(inner, layer + 1) != TimeKind::no;
        const Token& first = token(value.first);
        const bool stands_for_time = (first.kind == TokenKind::string && value.last == value.first + 1) ||
                                     (is_word(first, time_numbers) && is_call(value));
        any = any || is_time;
        if (is_time || stands_for_time) times += term.is_taken ? -1 : 1;
    }
    return any && times == 1;
}

Operands::Sum Operands::sum_of(const std::vector<Term>& terms, int layer) const {
    Sum sum;
    int times = 0, unknown = 0, literals = 0;  // `times` and `literals`: added less taken away
    bool has_time = false, has_date = false, has_duration = false;
    for (const Term& term : terms) {
        const Measure measure = measure_of(term.span, layer + 1);
        const Token& first = token(bare(term.span).first);
        has_time = has_time || measure == Measure::time;
        has_date = has_date || measure == Measure::date;
        has_duration = has_duration || measure == Measure::duration;
        sum.has_interval = sum.has_interval || first.is_word("weir_interval");
        if (measure >= Measure::date) times += term.is_taken ? -1 : 1;
        if (first.kind == TokenKind::string || is_word(first, time_numbers)) literals += term.is_taken ? -1 : 1;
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

bool Operands::is_shifted_time(TokenSpan sum, int layer) const {
    const Sum all = sum_of(terms(sum), layer);
    return all.has_interval && all.measure == Measure::time;
}

Measure Operands::measure_of(TokenSpan span, int layer) const {
    span = bare(span);
    if (layer > layers_max || !is_operand(span)) return Measure::other;
    if (const std::vector<Term> added = terms(span); !added.empty()) return sum_of(added, layer).measure;
    if (operators(span).empty()) {
        if (is_middle_time(span, layer)) return Measure::time;
        if (is_word(token(span.first), keep_durations) && token(span.first + 1).is("(")) {
            const std::vector<TokenSpan> values = split({span.first + 2, scopes_.closing(span.first + 1)});
            return !values.empty() && measure_of(values[0], layer + 1) == Measure::duration ? Measure::duration
                                                                                            : Measure::number;
        }
        const std::string type = scopes_.type_of(span);
        if (kind_of_type(type) != TimeKind::no) return Measure::time;
        if (type == some_date) return Measure::date;
        if (type == some_duration || type == real_duration) return Measure::duration;
        Measure chosen = Measure::other;
        for (const TokenSpan value : choices(span))
            chosen = std::max(chosen, measure_of(value, layer + 1));
        if (chosen > Measure::number) return chosen;
    }
    return is_number(span, layer) ? Measure::number : Measure::other;
}

bool Operands::is_text(TokenSpan span, int layer) const {
    span = bare(span);
    if (layer > layers_max || !is_operand(span)) return false;
    const std::vector<std::size_t> between = operators(span);
    if (!between.empty())
        return token(between.back()).is("||") &&
               std::ranges::all_of(between, [&](std::size_t at) { return is_op(token(at), gives_text); });
    if (const std::string type = scopes_.type_of(span); type == "TEXT" || type == some_text) return true;
    if (is_word(token(span.first), text_results) && is_call(span)) return true;
    if (token(span.first).is_word("cast") && is_call(span)) return token(span.last - 2).is_word("text");
    std::vector<TokenSpan> values = choices(span);
    std::erase_if(values, [this](TokenSpan value) {
        return is_null(value) || (value.last == value.first + 1 && token(value.first).kind == TokenKind::string);
    });
    return !values.empty() && std::ranges::all_of(values, [&](TokenSpan value) { return is_text(value, layer + 1); });
}

bool Operands::begins_operand(std::size_t i) const {
    if (i == 0) return true;
    const Token& before = token(i - 1);
    if (before.is(".") || is_op(before, tighter) || before.is_word("collate")) return false;
    const bool opens = is_word(before, before_operand);
    if (token(i).is("(")) return opens || !before.is_name();
    if (!is_op(token(i), tighter)) return true;
    return opens || (before.kind == TokenKind::op && !before.is(")"));  // a sign, not what stands between two
}

bool Operands::is_middle_time(TokenSpan call, int layer) const {
    if (!is_word(token(call.first), interpolating) || !token(call.first + 1).is("(")) return false;
    const std::size_t first = call.first + (token(call.first + 2).is_word("distinct") ? 3 : 2);
    const std::vector<TokenSpan> values = split({first, scopes_.closing(call.first + 1)});
    return !values.empty() && chooses_time(values[0], layer + 1);
}

TimeKind Operands::kind_of(TokenSpan span, int layer) const {
    span = bare(span);
    if (layer > layers_max || !is_operand(span) || is_converted(span)) return TimeKind::no;
    if (const TimeKind kind = kind_of_type(scopes_.type_of(span)); kind != TimeKind::no) return kind;
    if (!operators(span).empty())
        return adds_up_to_time(span, layer) || is_shifted_time(span, layer) ? TimeKind::time : TimeKind::no;
    if (is_middle_time(span, layer)) return TimeKind::time;
    const std::vector<TokenSpan> values = choices(span);
    bool time = false, other = false;
    for (const TokenSpan value : values) {
        const TimeKind kind = kind_of(value, layer + 1);
        time = time || kind != TimeKind::no;
        other = other || kind == TimeKind::mixed || (kind == TimeKind::no && may_be_text(value));
    }
    if (!time) return TimeKind::no;
    return other ? TimeKind::mixed : TimeKind::time;
}

std::vector<TokenSpan> Operands::choices(TokenSpan span) const {
    const Token& first = token(span.first);
    if (first.is_word("case")) return case_values(span.first);
    if (!first.is_name() || !token(span.first + 1).is("(")) return {};
    std::vector<TokenSpan> values = split({span.first + 2, scopes_.closing(span.first + 1)});
    if (is_word(first, first_passes)) {
        if (values.size() > 1) values.resize(1);
    } else if (first.is_word("iif")) {
        if (!values.empty()) values.erase(values.begin());
    } else if (!is_word(first, any_passes)) {
        return {};
    }
    return values;
}

bool Operands::chooses_time(TokenSpan span, int layer) const {
    span = bare(span);
    if (layer > layers_max || !is_operand(span)) return false;
    if (!operators(span).empty()) return is_shifted_time(span, layer);
    if (scopes_.type_of(span) == "TIMESTAMP" || is_middle_time(span, layer)) return true;
    const std::vector<TokenSpan> values = choices(span);
    return std::ranges::any_of(values, [&](TokenSpan value) { return !is_null(value); }) &&
           std::ranges::all_of(values,
                               [&](TokenSpan value) { return is_null(value) || chooses_time(value, layer + 1); });
}

bool Operands::is_json(TokenSpan span, int layer) const {
    span = bare(span);
    if (layer > layers_max || !is_operand(span)) return false;
    const std::vector<std::size_t> between = operators(span);
    if (!between.empty())
        return std::ranges::all_of(between, [&](std::size_t at) { return is_op(token(at), from_json); });
    if (const std::string type = scopes_.type_of(span); type == some_json || type == "JSON") return true;
    if (token(span.first).is_word("json_extract") && is_call(span)) return true;
    if (token(span.first).is_word("weir_json_like") && is_call(span)) return token(span.last - 2).is_word("null");
    return std::ranges::any_of(choices(span), [&](TokenSpan value) { return is_json(value, layer + 1); });
}

bool Operands::is_number(TokenSpan span, int layer) const {
    span = bare(span);
    if (layer > layers_max || !is_operand(span)) return false;
    const std::vector<std::size_t> between = operators(span);
    if (!between.empty())
        return std::ranges::none_of(between, [&](std::size_t at) { return is_op(token(at), gives_text); });
    const Token& first = token(span.first);
    if (first.kind == TokenKind::number || first.is("-") || first.is("~")) return true;
    const std::string type = scopes_.type_of(span);
    if (is_number_type(type)) return true;
    if (first.is_word("cast") && is_call(span)) return is_word(token(span.last - 2), number_types);
    if (is_word(first, number_functions) && token(span.first + 1).is("(")) return true;  // also with OVER or FILTER
    std::vector<TokenSpan> values = choices(span);
    std::erase_if(values, [this](TokenSpan value) { return is_null(value); });
    return !values.empty() && std::ranges::all_of(values, [&](TokenSpan value) { return is_number(value, layer + 1); });
}

std::string Operands::type_of(TokenSpan span) const {
    std::string type = scopes_.type_of(span);
    if (type == "REAL" && measure_of(span) == Measure::duration) return std::string(real_duration);  // avg()
    if (!type.empty()) return type;
    if (kind_of(span) != TimeKind::no) return chooses_time(span, 0) ? "TIMESTAMP" : std::string(some_time);
    if (const Measure measure = measure_of(span); measure == Measure::date || measure == Measure::duration)
        return std::string(measure == Measure::date ? some_date : some_duration);
    return std::string(is_json(span) ? some_json : is_number(span) ? some_number : is_text(span) ? some_text : "");
}

std::vector<TokenSpan> Operands::case_values(std::size_t at) const {
    std::vector<TokenSpan> out;
    for (std::size_t i = at + 1; i < case_end_[at]; ++i) {
        if (token(i).is("(")) i = scopes_.closing(i);
        if (token(i).is_word("case")) i = std::max(i, case_end_[i]);
        if (!token(i).is_word("then") && !token(i).is_word("else")) continue;
        const std::size_t end = operand_end(i + 1);
        // THEN ts > 5 gives no time, nor a text.
        if (end > i + 1 && is_word(token(end), behind_value)) out.push_back({i + 1, end});
        i = std::max(i, end - 1);
    }
    return out;
}

bool Operands::may_be_text(TokenSpan span) const {
    span = bare(span);
    if (span.first >= span.last) return false;
    const std::size_t end = operand_end(span.first, span.last);
    if (end > span.first && end < span.last) return false;  // `a = b` is 1 or 0
    const Token& first = token(span.first);
    const auto between = operators(span);
    if (!between.empty())
        return std::ranges::any_of(between, [&](std::size_t at) { return is_op(token(at), gives_text); });
    if (first.is("-") || first.is("~")) return false;
    if (first.kind == TokenKind::number || first.kind == TokenKind::blob) return false;
    if (first.is_word("null") || first.is_word("true") || first.is_word("false")) return false;
    return type_may_be_text(scopes_.type_of(span));
}

std::vector<Operands::Column> Operands::columns_of(TokenSpan operand) const {
    std::vector<Column> out;
    const bool is_compound = is_query(operand) && scopes_.is_compound(operand.first);
    if (is_query(operand)) {
        for (const auto& [name, type] : scopes_.subquery_columns(operand.first))
            out.push_back({kind_of_type(type), is_compound || type_may_be_text(type)});
    }
    if (out.size() < 2) out = {{kind_of(operand), is_compound || may_be_text(operand)}};
    return out;
}

}  // namespace weir::sql
