#include "sql/detail/translate.h"

#include "base/ascii.h"
#include "record/time.h"
#include "record/time_math.h"
#include "sql/detail/operands.h"
#include "sql/detail/spellings.h"
#include "sql/tokens.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <optional>
#include <span>
#include <utility>
#include <vector>

namespace weir::sql {
namespace {

constexpr int translated_depth_max = 150;  // SQLite's parser gives up at 100
constexpr auto other_keywords =
    std::to_array<std::string_view>({"as", "in", "exists", "values", "using", "over", "filter", "join", "collate"});
constexpr auto behind_items = std::to_array<std::string_view>(
    {"from", "where", "group", "having", "order", "limit", "union", "except", "intersect"});
constexpr auto literal_types = std::to_array<std::string_view>({"date", "timestamp", "timestamptz"});
constexpr auto later_type_words =
    std::to_array<std::string_view>({"precision", "varying", "character", "big", "int", "integer"});
constexpr auto date_calls = std::to_array<std::string_view>({"date", "time", "datetime", "julianday", "unixepoch"});
constexpr auto argument_words = std::to_array<std::string_view>({"as", "from", "for", "order", "asc", "desc"});
constexpr auto trim_sides = std::to_array<std::string_view>({"both", "leading", "trailing"});

constexpr std::array<std::array<std::string_view, 3>, 6> missing_clauses = {{
    {"distinct", "on", "GROUP BY with arg_max(x, ts), or row_number() OVER (...) in a subquery"},
    {"fetch", "first", "LIMIT n"},
    {"by", "all", "the columns, or their numbers: GROUP BY 1, 2"},
    {"similar", "to", "x ~ 'pattern', or LIKE"},
    {"grouping", "sets", "one query for each set, joined by UNION ALL"},
    {"qualify", "row_number", "the window function in a subquery, and the condition in WHERE"},
}};

std::optional<record::Interval> unit_word(const Token& token) {
    if (token.kind != TokenKind::word || token.text.size() < 3) return std::nullopt;
    return record::interval_of_unit(token.text);
}

// Translated tokens.
struct Phrase {
    struct Bit {
        std::size_t token = 0;  // which an error in it points to
        std::string text;       // empty: that of the token
    };
    std::vector<Bit> bits;
    // Of an interval, `bits` are the count of its unit. Mixed literals have milliseconds there.
    enum class Counts : unsigned char { nothing, ms, months } counts = Counts::nothing;
    std::optional<record::Interval> constant;
    std::optional<bool> has_zone;  // of a cast to a timestamp, and of AT TIME ZONE 'UTC'

    void add(Phrase other) { std::ranges::move(other.bits, std::back_inserter(bits)); }
};

class Translator {
  public:
    Translator(std::string_view text, const Cursor& cursor) : text_(text), cursor_(cursor) {}

    Result<Translated> run() {
        Phrase all = plain(sequence(Stop::none));
        while (peek().kind != TokenKind::end) {  // behind a ')' too many
            all.add(take());
            all.add(plain(sequence(Stop::none)));
        }
        if (fault_) return std::move(*fault_);
        if (!is_changed(all)) return Translated{std::string(text_), {{0, 0}}};
        return written(all);
    }

  private:
    enum class Stop : unsigned char { none, argument, position, case_end };
    using Counts = Phrase::Counts;
    using Phrases = std::vector<Phrase>;

    const Token& token(std::size_t i) const { return cursor_.peek(i); }
    const Token& peek(std::size_t ahead = 0) const { return token(at_ + ahead); }
    Phrase take(std::size_t count = 1) {
        Phrase taken;
        for (; count > 0 && peek().kind != TokenKind::end; --count)
            taken.bits.push_back({at_++, {}});
        return taken;
    }
    static bool is_changed(const Phrase& phrase) {
        return std::ranges::any_of(phrase.bits, [](const Phrase::Bit& bit) { return !bit.text.empty(); });
    }
    // The first fault is reported. It ends the walk, so no caller has to look at it.
    Phrase fail(std::size_t where, const std::string& why) {
        if (!fault_) fault_ = cursor_.error(token(where), place_of(token(where)) + ": " + why);
        while (peek().kind != TokenKind::end)
            ++at_;
        return {};
    }
    std::optional<std::string> literal(const Phrase& phrase) const {
        if (phrase.bits.size() != 1 || is_changed(phrase)) return std::nullopt;
        const Token& only = token(phrase.bits[0].token);
        return only.kind == TokenKind::string ? std::optional(token_value(only)) : std::nullopt;
    }

    // Tokens keep the white space before them. Bare parameters get numbers, because a form may reorder them.
    Translated written(const Phrase& all) const {
        std::vector<std::string> numbers(at_ + 1);
        std::size_t bare = 0, others = 0;
        for (std::size_t i = 0; i < at_; ++i) {
            if (token(i).kind != TokenKind::parameter) continue;
            if (token(i).text == "?") numbers[i] = std::to_string(++bare);
            others += token(i).text == "?" ? 0 : 1;
        }
        Translated out;
        std::vector<bool> is_spaced(at_ + 1);
        for (const Phrase::Bit& bit : all.bits) {
            const Token& origin = token(bit.token);
            const std::string_view piece = bit.text.empty() ? origin.text : bit.text;
            const bool has_gap = bit.token > 0 && token(bit.token - 1).end() < origin.position;
            if (!out.text.empty() && ((has_gap && !is_spaced[bit.token]) || run_together(out.text.back(), piece[0]) ||
                                      (out.text.back() == '-' && piece[0] == '-')))
                out.text += ' ';
            is_spaced[bit.token] = true;
            out.places.emplace_back(out.text.size(), origin.position);
            out.text += piece;
            if (bit.text.empty() && others == 0) out.text += numbers[bit.token];
        }
        return out;
    }

    // `form` with its arguments, which are taken as they are.
    static Phrase formed(std::string_view form, std::size_t origin, Phrases arguments = {}) {
        Phrase out;
        while (!form.empty()) {
            const std::size_t mark = arguments.empty() ? form.size() : std::min(form.find('$'), form.size());
            if (mark > 0) out.bits.push_back({origin, std::string(form.substr(0, mark))});
            if (mark == form.size()) break;
            out.add(std::move(arguments[static_cast<std::size_t>(form[mark + 1] - '1')]));
            form.remove_prefix(mark + 2);
        }
        return out;
    }

    // An interval as a number of milliseconds.
    Phrase plain(Phrase phrase) {
        if (phrase.counts == Counts::nothing || phrase.bits.empty()) return phrase;
        const std::size_t origin = phrase.bits[0].token;
        if (phrase.counts == Counts::months || (phrase.constant && phrase.constant->months != 0))
            return fail(origin, "months have no fixed length: write ts + INTERVAL '1 month', or use days");
        return formed("weir_interval($1)", origin, {std::move(phrase)});
    }

    static Phrase constant_interval(record::Interval interval, std::size_t origin) {
        const bool is_months = interval.ms == 0 && interval.months != 0;
        Phrase out = formed(std::to_string(is_months ? interval.months : interval.ms), origin);
        out.counts = is_months ? Counts::months : Counts::ms;
        out.constant = interval;
        return out;
    }
    Phrase interval_of(const std::string& text, std::size_t origin) {
        if (const auto interval = record::parse_interval(text)) return constant_interval(*interval, origin);
        return fail(origin, "expected an interval, such as '15 minutes', '1 day' or '3 months'");
    }

    bool ends(Stop stop) const {
        const Token& next = peek();
        if (next.kind == TokenKind::end || next.is(")")) return true;
        if (stop == Stop::case_end) return next.is_word("end") && !is_word(token(at_ - 1), before_operand);
        if (stop == Stop::none) return false;
        return next.is(",") || (is_word(next, argument_words) && !token(at_ - 1).is_word("distinct")) ||
               (stop == Stop::position && next.is_word("in"));
    }

    // Any tokens: expressions are translated, and what stands between them is copied. Recursion ends at
    // translated_depth_max.
    Phrase sequence(Stop stop) {
        if (depth_ >= translated_depth_max) return fail(at_, "the expression is nested too deeply");
        ++depth_;
        Phrase out;
        enum class Part : unsigned char { items, tables, rows, other } part = Part::other;
        std::size_t item = 0;        // the first token of the present item of SELECT
        std::size_t item_bits = 0;   // its first bit
        bool after_operand = false;  // else one is due
        const auto name_item = [&] {
            const auto bits = std::span(out.bits).subspan(item_bits);
            if (part != Part::items ||
                std::ranges::all_of(bits, [](const Phrase::Bit& bit) { return bit.text.empty(); }))
                return;
            const std::size_t from = token(item).position;
            out.add(formed(" AS " + quoted_name(text_.substr(from, token(at_ - 1).end() - from)), at_ - 1));
        };
        bool has_alias = false;
        while (!ends(stop)) {
            const Token& next = peek();
            const bool is_clause = is_word(next, behind_items) && !(at_ > 0 && token(at_ - 1).is_word("distinct"));
            if ((is_clause || next.is(",") || next.is(";")) && !has_alias) name_item();
            refuse_missing();
            if (is_clause || next.is(";")) part = next.is_word("from") ? Part::tables : Part::other;
            if (next.is_word("select")) part = Part::items;
            if (next.is_word("values")) part = Part::rows;
            if (next.is_word("select") || next.is(",") || is_clause || next.is_word("join")) {
                out.add(take(next.is_word("select") && peek(1).is_word("distinct") && !peek(2).is_word("on") ? 2 : 1));
                if (part == Part::tables) out.add(table_name());
                item = at_;
                item_bits = out.bits.size();
                has_alias = after_operand = false;
            } else if (part == Part::rows && next.is("(")) {  // an interval stays within its row's parentheses
                out.add(take());
                out.add(plain(sequence(Stop::none)));
                out.add(take());
            } else if (next.is_word("as") && peek(1).is_name()) {
                out.add(take(2));
                has_alias = true;
            } else if (after_operand && (is_match(next) || next.is_word("ilike"))) {
                out.add(match());
                after_operand = next.kind == TokenKind::op;
            } else if (begins_operand()) {
                has_alias = after_operand && !next.is_word("isnull") && !next.is_word("notnull") && !next.is("(");
                Phrase operand = sum();
                if (out.bits.empty() && ends(stop))
                    out = std::move(operand);
                else
                    out.add(plain(std::move(operand)));
                after_operand = true;
            } else {
                after_operand = after_operand && next.is_word("not");
                out.add(take());
            }
        }
        if (!has_alias) name_item();
        --depth_;
        return out;
    }

    void refuse_missing() {
        for (const auto& [first, second, instead] : missing_clauses)
            if (peek().is_word(first) && peek(1).is_word(second))
                fail(at_, "this clause is not supported: write " + std::string(instead));
    }

    // my-stream-1h is a name.
    Phrase table_name() {
        if (!peek().is_name() || peek(1).is("(")) return {};
        Phrase name = take();
        while (peek().position == token(at_ - 1).end() && peek().kind != TokenKind::end &&
               (peek().kind != TokenKind::op || peek().is("-") || peek().is(".")) && !is_word(peek(), behind_items))
            name.add(take());
        return name;
    }

    static bool is_match(const Token& op) { return op.is("~") || op.is("~*") || op.is("!~") || op.is("!~*"); }
    Phrase match() {
        const std::size_t op = at_++;
        if (token(op).kind == TokenKind::word) return formed(" LIKE ", op);
        Phrase out = formed(token(op).text.starts_with('!') ? " NOT REGEXP " : " REGEXP ", op);
        out.add(formed(token(op).text.ends_with('*') ? "('(?i)' || $1)" : "$1", op, {plain(sum())}));
        return out;
    }

    bool begins_operand() const {
        const Token& next = peek();
        if (next.kind == TokenKind::op) return next.is("(") || next.is("-") || next.is("+") || next.is("~");
        if (next.is_word("case") ||
            (next.is_word("match") && peek(1).is("(") && is_word(token(at_ - 1), before_operand)))
            return true;
        return next.kind != TokenKind::end && !is_word(next, before_operand) && !is_word(next, other_keywords);
    }

    Phrase sum() {
        const std::size_t first = at_;
        Phrase left = product();
        for (int wraps = 0; peek().is("+") || peek().is("-");) {
            const std::size_t op = at_++;
            Phrase right = product();
            if (const auto text = literal(right); text && record::parse_interval(*text))
                right = interval_of(*text, op + 1);
            if (left.counts != Counts::nothing && right.counts == Counts::nothing && token(op).is("+"))
                std::swap(left, right);
            left = plain(std::move(left));
            std::optional<Phrase> months;
            if (right.counts == Counts::months) {
                months = std::exchange(right, {});
            } else if (right.constant && right.constant->months != 0) {
                months = formed(std::to_string(std::exchange(right.constant->months, 0)), op);
            }
            if (months) {
                if (++wraps > translated_depth_max) return fail(op, "the expression is nested too deeply");
                left = formed(token(op).is("+") ? "weir_add_months($1, $2)" : "weir_add_months($1, -($2))", first,
                              {std::move(left), std::move(*months)});
                if (right.bits.empty()) continue;
            }
            left.bits.push_back({op, {}});
            left.add(plain(std::move(right)));
        }
        return left;
    }

    Phrase product() {
        Phrase left = power();
        while (peek().is("*") || peek().is("/") || peek().is("%")) {
            const std::size_t op = at_++;
            Phrase right = power();
            for (const Phrase* side : {&left, &right})
                if (side->constant && side->constant->months != 0 && side->constant->ms != 0) return plain(*side);
            const bool scales = (left.counts == Counts::nothing) != (right.counts == Counts::nothing) &&
                                (token(op).is("*") || right.counts == Counts::nothing);
            const Counts counts = scales ? std::max(left.counts, right.counts) : Counts::nothing;
            if (!scales) left = plain(std::move(left));
            left.bits.push_back({op, {}});
            left.add(scales ? std::move(right) : plain(std::move(right)));
            left.counts = counts;
            left.constant.reset();
        }
        return left;
    }

    Phrase power() {
        const std::size_t first = at_;
        Phrase left = chain();
        if (!peek().is("^")) return left;
        ++at_;
        return formed("pow($1, $2)", first, {plain(std::move(left)), plain(chain())});
    }

    // Operands joined by ||. In 'id-' || x->>'a' the member is x's, which SQLite would look for in the joined text.
    Phrase chain() {
        const std::size_t start = at_;
        Phrase left = members(start, signed_operand(true));
        while (peek().is("||")) {
            left = plain(std::move(left));
            left.add(take());
            const std::size_t first = at_;
            Phrase right = signed_operand(true);
            const bool needs_parentheses = is_arrow(peek()) && token(first).is_name();
            right = plain(members(first, std::move(right)));
            left.add(needs_parentheses ? formed("($1)", first, {std::move(right)}) : std::move(right));
        }
        return left;
    }

    static bool is_arrow(const Token& op) { return op.is("->") || op.is("->>"); }
    // The -> and ->> behind an operand, with what follows them. x->>'a'::int casts the member.
    Phrase members(std::size_t first, Phrase left) {
        while (is_arrow(peek())) {
            const bool is_member = peek(1).kind == TokenKind::string;
            left = plain(std::move(left));
            left.add(take());
            if (peek().is("-") && peek(1).kind == TokenKind::number) {  // counts from the end of an array
                left.add(formed("'$[#-" + std::string(peek(1).text) + "]'", at_));
                at_ += 2;
            } else {
                left.add(plain(signed_operand(!is_member)));
            }
            if (is_member) left = suffixed(std::move(left), first);
        }
        return left;
    }

    Phrase signed_operand(bool with_suffixes) {
        Phrase signs;
        bool is_negative = false;
        while (peek().is("-") || peek().is("+") || peek().is("~")) {
            is_negative = is_negative != peek().is("-");
            signs.add(take());
        }
        if (!begins_operand()) return signs;
        const std::size_t first = at_;
        Phrase operand = with_suffixes ? suffixed(primary(), first) : primary();
        if (operand.constant && is_negative)
            return constant_interval({-operand.constant->months, -operand.constant->ms}, first);
        operand.bits.insert(operand.bits.begin(), signs.bits.begin(), signs.bits.end());
        return operand;
    }

    Phrase suffixed(Phrase operand, std::size_t first) {
        for (int wraps = 0; wraps < translated_depth_max; ++wraps) {
            if (peek().is("::")) {
                const std::size_t type = at_ + 1;
                at_ = type_end(cursor_, type);
                operand = cast(std::move(operand), first, type, true);
            } else if (peek().is_word("at") && peek(1).is_word("time") && peek(2).is_word("zone")) {
                at_ += 3;
                // As in PostgreSQL, what a local clock shows is converted back.
                const bool is_local = !operand.has_zone.value_or(std::ranges::none_of(
                    operand.bits, [](const Phrase::Bit& bit) { return bit.text == "weir_local("; }));
                if (peek().kind == TokenKind::string && same_word(token_value(peek()), "utc")) {
                    ++at_;
                    operand = formed("weir_timestamp($1)", first, {plain(std::move(operand))});
                    operand.has_zone = true;
                    continue;
                }
                operand = formed(is_local ? "weir_utc($1, $2)" : "weir_local($1, $2)", first,
                                 {plain(std::move(operand)), take()});
            } else if (peek().text.starts_with('[') && peek().position == token(at_ - 1).end() &&
                       peek().text.find_first_of("0123456789'") == 1) {
                return fail(at_, "there are no arrays or subscripts: write x IN (1, 2), or x->>0 for JSON");
            } else {
                break;
            }
        }
        return operand;
    }

    // `rounds`: '::' rounds to an integer as PostgreSQL does; CAST keeps SQLite's rule and truncates.
    Phrase cast(Phrase operand, std::size_t first, std::size_t type, bool rounds) {
        const std::string name = lower_ascii(token(type).text);
        const std::string_view form = cast_form(name);
        if (form.empty())
            return fail(type, "unknown type: write INTEGER, REAL, TEXT, BOOLEAN, DATE, TIMESTAMP, INTERVAL or BLOB");
        if (const auto text = literal(operand); text && name == "interval") return interval_of(*text, first);
        operand = plain(std::move(operand));
        if (rounds && form == cast_form("integer")) return formed("weir_integer($1)", first, {std::move(operand)});
        if ((name != "numeric" && name != "decimal") || !token(type + 1).is("(")) {
            Phrase out = formed(form, first, {std::move(operand)});
            if (name == "timestamp" && !token(type + 1).is_word("with")) out.has_zone = false;
            return out;
        }
        const std::string digits(
            token(type + 3).is(",") && token(type + 4).kind == TokenKind::number ? token(type + 4).text : "0");
        return formed("weir_decimal($1, " + digits + ")", first, {std::move(operand)});
    }

    bool is_unquoted_date() const {
        const std::size_t year = peek().text.size() == 4 ? 0 : 4;
        for (std::size_t i = 0; i < 5; ++i) {
            const bool fits = i % 2 == 0 ? peek(i).kind == TokenKind::number &&
                                               (i == year ? peek(i).text.size() == 4 : peek(i).text.size() <= 2)
                                         : (peek(i).is("-") || peek(i).is("/")) && peek(i).text == peek(1).text;
            if (!fits || (i > 0 && peek(i - 1).end() != peek(i).position)) return false;
        }
        return peek(year).text.starts_with("19") || peek(year).text.starts_with("20");
    }

    Phrase primary() {
        const std::size_t first = at_;
        const Token& next = peek();
        if (next.is("(")) return parenthesised();
        if (is_unquoted_date())
            return fail(first, "a date needs quotes, such as '2027-01-01'; without them it is arithmetic");
        if (next.kind == TokenKind::duration) return interval_of(std::string(token(at_++).text), first);
        if (next.is_word("case")) {
            Phrase out = take();
            out.add(plain(sequence(Stop::case_end)));
            if (peek().is_word("end")) out.add(take());
            return out;
        }
        if (next.is_word("interval")) {  // may be a column: SELECT interval, day
            const bool is_count =
                peek(1).kind != TokenKind::op && !is_word(peek(1), before_operand) && !is_word(peek(1), other_keywords);
            if (peek(1).kind == TokenKind::string || peek(1).is("(") || (is_count && unit_word(peek(2))))
                return interval();
        }
        if (is_word(next, literal_types) && peek(1).kind == TokenKind::string) {
            ++at_;
            return cast(take(), first, first, false);
        }
        if (next.is_word("current_date")) return formed("weir_date(now())", at_++);
        if (next.is_word("current_timestamp")) return formed("now()", at_++);
        if (next.kind == TokenKind::word && peek(1).is("(")) return with_window(call());
        Phrase name = take();
        while (next.is_name() && peek().is(".") && (peek(1).is_name() || peek(1).is("*")))
            name.add(take(2));
        return name;
    }

    Phrase parenthesised() {
        Phrase out = take();
        Phrase inner = sequence(Stop::none);
        out.counts = inner.counts;
        out.constant = inner.constant;
        out.has_zone = inner.has_zone;
        out.add(std::move(inner));
        out.add(take());
        return out;
    }

    // INTERVAL '1 day', INTERVAL '1' DAY, INTERVAL 1 DAY, INTERVAL (n) DAY
    Phrase interval() {
        const std::size_t first = at_++;
        const bool is_literal = peek().kind == TokenKind::string || peek().kind == TokenKind::number;
        const std::string text = token_value(peek());
        Phrase count = peek().is("(") ? plain(parenthesised()) : take();
        const std::optional<record::Interval> unit = unit_word(peek());
        if (is_literal && (!unit || record::parse_interval(text))) return interval_of(text, first + 1);
        if (!unit) return fail(at_, "expected the interval's unit, such as DAY");
        const std::string word(token(at_++).text);
        if (is_literal) return interval_of(text + " " + word, first + 1);
        Phrase out = formed("($1 * " + std::to_string(unit->months + unit->ms) + ")", first, {std::move(count)});
        out.counts = unit->months != 0 ? Counts::months : Counts::ms;
        return out;
    }

    Phrase with_window(Phrase out) {
        while ((peek().is_word("filter") && peek(1).is("(")) ||
               (peek().is_word("over") && (peek(1).is("(") || peek(1).is_name()))) {
            out.add(take());
            out.add(peek().is("(") ? parenthesised() : take());
        }
        return out;
    }

    // What stands between the parentheses of a call, cut at commas and at words such as FROM and ORDER BY.
    struct Arguments {
        Phrases values;
        std::vector<std::size_t> cuts;  // the token before each value
        std::size_t close = 0;
    };
    Arguments arguments(Stop stop = Stop::argument) {
        Arguments out;
        if (peek(1).is(")")) ++at_;
        while (!peek().is(")") && peek().kind != TokenKind::end) {
            out.cuts.push_back(at_);
            at_ += peek().is_word("order") && peek(1).is_word("by") ? 2 : 1;
            out.values.push_back(sequence(stop));
        }
        out.close = at_;
        take();
        return out;
    }
    bool is_cut_by(const Arguments& given, std::size_t i, std::string_view word) const {
        return i < given.cuts.size() && token(given.cuts[i]).is_word(word);
    }
    Phrase as_written(std::size_t first, Arguments given) {
        Phrase out;
        out.bits.push_back({first, {}});
        if (given.values.empty()) out.bits.push_back({first + 1, {}});
        for (std::size_t i = 0; i < given.values.size(); ++i) {
            out.bits.push_back({given.cuts[i], {}});
            if (is_cut_by(given, i, "order") && token(given.cuts[i] + 1).is_word("by"))
                out.bits.push_back({given.cuts[i] + 1, {}});
            out.add(plain(std::move(given.values[i])));
        }
        if (token(given.close).is(")")) out.bits.push_back({given.close, {}});
        return out;
    }

    Phrase call() {
        const std::size_t first = at_++;
        const std::string name = lower_ascii(token(first).text);
        if (const std::string_view instead = instead_of(name); !instead.empty())
            return fail(first, "there is no function " + name + "(): write " + std::string(instead));
        if (peek(1).is_word("select") || peek(1).is_word("with") || peek(1).is_word("values")) {
            at_ = first;
            Phrase out = take();
            out.add(parenthesised());
            return out;
        }
        Arguments given = arguments(name == "position" ? Stop::position : Stop::argument);
        Phrases& values = given.values;
        const bool names_columns =
            peek().is_word("as") && (peek(1).is("(") || peek(1).is_word("materialized"));  // of WITH
        if (fault_ || names_columns ||
            std::ranges::any_of(values, [](const Phrase& v) { return v.bits.empty(); }) != has_direction(given))
            return as_written(first, std::move(given));
        if ((name == "cast" || name == "try_cast") && values.size() == 2 && is_cut_by(given, 1, "as")) {
            const Token& type = token(given.cuts[1] + 1);
            if (type.is_word("weir_numeric")) return as_written(first, std::move(given));
            if (name == "try_cast" && type.is_word("timestamp"))
                return formed("weir_try_timestamp($1)", first, {plain(values[0])});
            return cast(std::move(values[0]), first, given.cuts[1] + 1, false);
        }
        if (peek().is_word("within") && peek(1).is_word("group") && peek(2).is("("))
            return within_group(name, first, std::move(given));
        if (name.starts_with("quantile") && values.size() == 1 && peek().is("(")) {  // quantile(0.9)(x)
            const char* form = name == "quantile" ? "percentile_cont($2, $1)" : "percentile_disc($2, $1)";
            return formed(form, first, {plain(values[0]), plain(parenthesised())});
        }
        if (is_cut_by(given, 1, "order") || is_cut_by(given, 2, "order")) return ordered(name, first, std::move(given));
        if (name == "strftime" || is_word(token(first), date_calls)) return date_call(first, std::move(given));
        if (name == "extract" && is_cut_by(given, 1, "from") && values[0].bits.size() == 1) {
            if (!record::time_field(token_value(token(first + 2))))
                return fail(
                    first + 2,
                    "expected year, quarter, month, week, day, dow, isodow, doy, hour, minute, second or epoch");
            values[0] = formed(quote_string(token_value(token(first + 2))), first + 2);
        }
        if (name == "trim" && values.size() == 2 && is_cut_by(given, 1, "from")) return trim(first, std::move(given));
        if (name == "position" && values.size() == 2 && is_cut_by(given, 1, "in")) std::swap(values[0], values[1]);
        std::string_view form = call_form(name, values.size());
        if (name == "substring" && is_cut_by(given, 1, "from"))
            form = values.size() == 3   ? "substr($1, $2, $3)"
                   : literal(values[1]) ? "weir_regexp_substring($1, $2)"
                                        : "substr($1, $2)";
        if (name == "substring" && values.size() == 2 &&
            literal(values[1]).value_or("").find_first_not_of("-0123456789") != std::string::npos)
            form = "weir_regexp_substring($1, $2)";
        if (!values.empty() && (name == "ago" || name == "time_bucket" || name.ends_with("trunc")) && name != "trunc")
            values[0] = size(std::move(values[0]), name);
        if (values.size() > 1 && (name == "bucket" || name == "tostartofinterval"))
            values[1] = size(std::move(values[1]), name);
        if (form.empty()) return as_written(first, std::move(given));
        for (Phrase& value : values)
            value = plain(std::move(value));
        return formed(form, first, std::move(values));
    }

    // ASC and DESC leave an empty value behind them.
    bool has_direction(const Arguments& given) const {
        return std::ranges::any_of(
            given.cuts, [this](std::size_t cut) { return token(cut).is_word("asc") || token(cut).is_word("desc"); });
    }

    // The size of bucket() and its relatives, or the argument of ago(), as '15m' or '3mo'.
    Phrase size(Phrase given, const std::string& function) {
        if (given.bits.empty()) return given;
        const std::size_t origin = given.bits[0].token;
        const bool is_unit = function.ends_with("trunc");
        const auto text = literal(given);
        const bool is_number = given.bits.size() == 1 && token(origin).kind == TokenKind::number && !given.constant;
        if (!text && !given.constant && !is_number && !is_unit) return given;
        const std::int64_t least = function == "ago" ? 0 : 1;
        if (text && !is_unit && record::parse_duration_ms(*text).value_or(-1) >= least) return given;
        const auto length = !text     ? given.constant
                            : is_unit ? record::interval_of_unit(*text)
                                      : record::parse_interval(*text);
        if (length && length->months == 0 && length->ms >= least)
            return formed(quote_string(record::format_duration(length->ms)), origin);
        if (length && length->ms == 0 && length->months > 0 && least > 0)
            return formed("'" + std::to_string(length->months) + "mo'", origin);
        return fail(origin, is_unit ? "expected 'second', 'minute', 'hour', 'day', 'week', 'month', 'quarter' or 'year'"
                                    : "expected a duration as text, such as '15m', '1h' or '7d'");
    }

    Phrase trim(std::size_t first, Arguments given) {
        const Token& side = token(first + 2);
        std::vector<Phrase::Bit>& characters = given.values[0].bits;
        if (is_word(side, trim_sides)) characters.erase(characters.begin());
        const std::string function = side.is_word("leading") ? "ltrim" : side.is_word("trailing") ? "rtrim" : "trim";
        const std::string form = function + (characters.empty() ? "($2)" : "($2, $1)");
        return formed(form, first, std::move(given.values));
    }

    Phrase within_group(const std::string& name, std::size_t first, Arguments given) {
        at_ += 2;
        Arguments order = arguments();  // nothing | ORDER BY x [| DESC]
        const bool is_percentile = name.starts_with("percentile_") && given.values.size() == 1;
        if (!is_cut_by(order, 1, "order") || (!is_percentile && name != "mode"))
            return fail(first,
                        "WITHIN GROUP (ORDER BY x) can follow percentile_cont(q), percentile_disc(q) and mode()");
        if (!is_percentile) return formed("mode($1)", first, {plain(order.values[1])});
        return formed(name + (is_cut_by(order, 2, "desc") ? "($1, $2, 1)" : "($1, $2)"), first,
                      {plain(order.values[1]), plain(given.values[0])});
    }

    // An aggregate with ORDER BY among its arguments.
    Phrase ordered(const std::string& name, std::size_t first, Arguments given) {
        const std::size_t fixed = is_cut_by(given, 1, "order") ? 1 : 2;
        Phrase keys;
        std::string flags;
        for (std::size_t i = fixed; i < given.values.size(); ++i) {
            if (is_cut_by(given, i, "desc")) flags.back() = 'd';
            if (is_cut_by(given, i, "desc") || is_cut_by(given, i, "asc")) continue;
            keys.add(formed(", $1", first, {plain(std::move(given.values[i]))}));
            flags += 'a';
        }
        Phrase value = plain(std::move(given.values[0]));
        if ((name == "first" || name == "last") && fixed == 1 && flags.size() == 1)
            return formed((name == "first") == (flags == "a") ? "first($1$2)" : "last($1$2)", first,
                          {std::move(value), std::move(keys)});
        if (name != "string_agg" && name != "group_concat")
            return fail(
                given.cuts[fixed],
                "only string_agg(), first() and last() take ORDER BY: sort in a subquery, or use arg_max(x, ts)");
        if (token(first + 2).is_word("distinct")) {
            value.bits.erase(value.bits.begin());
            flags.insert(0, "u");
        }
        return formed("weir_join($1, $2, '" + flags + "'$3)", first,
                      {std::move(value), fixed == 2 ? plain(given.values[1]) : formed("','", first), std::move(keys)});
    }

    // SQLite answers an unknown modifier or letter with NULL.
    Phrase date_call(std::size_t first, Arguments given) {
        Phrases& values = given.values;
        const bool has_format = token(first).is_word("strftime") && !values.empty();
        // DuckDB has the format last.
        const bool is_swapped =
            has_format && values.size() == 2 && literal(values[1]).value_or("").find('%') != std::string::npos;
        if (is_swapped) std::swap(values[0], values[1]);
        for (std::size_t i = has_format ? 2 : 1; i < values.size(); ++i) {
            const auto text = literal(values[i]);
            if (!text) {
                values[i] = formed("weir_date_modifier($1)", given.cuts[i], {plain(std::move(values[i]))});
                continue;
            }
            const auto modifier = record::date_modifier(*text);
            if (!modifier) return fail(given.cuts[i] + 1, modifier.error().detail);
            if (modifier.value().back() == 's') values[i].bits[0].text = quote_string(modifier.value());
            if (record::parse_interval(*text) && (text->ends_with(" day") || text->ends_with(" days")) &&
                text->find(' ') == text->rfind(' '))
                values[i].bits[0].text.clear();
        }
        const std::string format = has_format ? literal(values[0]).value_or("") : "";
        bool is_known = true;
        for (std::size_t i = format.find('%'); i != std::string::npos; i = format.find('%', i + 2))
            is_known = is_known && i + 1 < format.size() &&
                       std::string_view("dfHjJmMsSwWY%").find(format[i + 1]) != std::string_view::npos;
        if (is_known && is_swapped) return formed("strftime($1, $2)", first, std::move(values));
        if (is_known) return as_written(first, std::move(given));
        if (const auto tried = record::format_time(format, 0); !tried)
            return fail(values[0].bits[0].token, tried.error().detail);
        Phrase letters = std::exchange(values[0], formed("'%Y-%m-%dT%H:%M:%fZ'", first));
        return formed("weir_strftime($1, $2)", first, {std::move(letters), as_written(first, std::move(given))});
    }

    std::string_view text_;
    const Cursor& cursor_;  // at its first token
    std::size_t at_ = 0;
    int depth_ = 0;
    std::optional<Error> fault_;
};

}  // namespace

Result<Translated> translate(std::string_view text) {
    const Cursor cursor(TRY(tokenize(text)));
    return Translator(text, cursor).run();
}

std::size_t type_end(const Cursor& cursor, std::size_t at) {
    if (!cursor.token(at).is_name()) return at;
    ++at;
    while (is_word(cursor.token(at), later_type_words))
        ++at;
    if (cursor.token(at).is("(")) {
        while (cursor.token(at).kind != TokenKind::end && !cursor.token(at++).is(")")) {
        }
    }
    const bool has_zone = (cursor.token(at).is_word("with") || cursor.token(at).is_word("without")) &&
                          cursor.token(at + 1).is_word("time") && cursor.token(at + 2).is_word("zone");
    return at + (has_zone ? 3 : 0);
}

std::size_t behind_syntax(const Cursor& cursor, std::size_t at) {
    const Token& word = cursor.token(at);
    if (word.kind != TokenKind::word || at == 0) return at;
    const Token& next = cursor.token(at + 1);
    if (cursor.token(at - 1).is("::")) return type_end(cursor, at);
    if (word.is_word("interval") && (next.kind == TokenKind::string || next.kind == TokenKind::number))
        return at + (unit_word(cursor.token(at + 2)) ? 3 : 2);
    if (is_word(word, literal_types) && next.kind == TokenKind::string) return at + 2;
    if (word.is_word("at") && next.is_word("time") && cursor.token(at + 2).is_word("zone") &&
        cursor.token(at + 3).kind == TokenKind::string)
        return at + 4;
    const bool is_field = at > 1 && cursor.token(at - 2).is_word("extract") && next.is_word("from");
    return is_field || (word.is_word("ilike") && next.kind == TokenKind::string) ? at + 1 : at;
}

}  // namespace weir::sql
