#include "store/detail/guards.h"

#include "base/ascii.h"
#include "base/number_text.h"
#include "store/detail/known_functions.h"
#include "store/detail/lexer.h"

#include <algorithm>
#include <cstdint>
#include <tuple>
#include <utility>

namespace weir::store::detail {

namespace {

// SQLite's operators, those that bind loosest first.
enum Binding : int {
    binds_or = 1,
    binds_and,
    binds_not,
    binds_equality,  // = <> IS IN LIKE BETWEEN ISNULL
    binds_order,     // < <= > >=
    binds_bits,
    binds_sum,
    binds_product,
    binds_concat,  // || -> ->>
    binds_collate,
    binds_sign,
};

struct Operator {
    std::string_view text;
    Binding binding;
};

constexpr Operator symbols[] = {
    {"=", binds_equality}, {"==", binds_equality}, {"<>", binds_equality}, {"!=", binds_equality},
    {"<", binds_order},    {"<=", binds_order},    {">", binds_order},     {">=", binds_order},
    {"&", binds_bits},     {"|", binds_bits},      {"<<", binds_bits},     {">>", binds_bits},
    {"+", binds_sum},      {"-", binds_sum},       {"*", binds_product},   {"/", binds_product},
    {"%", binds_product},  {"||", binds_concat},   {"->", binds_concat},   {"->>", binds_concat},
};
constexpr Operator words[] = {
    {"or", binds_or},         {"and", binds_and},         {"is", binds_equality},      {"isnull", binds_equality},
    {"in", binds_equality},   {"not", binds_equality},    {"notnull", binds_equality}, {"like", binds_equality},
    {"glob", binds_equality}, {"collate", binds_collate}, {"between", binds_equality}, {"regexp", binds_equality},
};

// SQLite's parser gives up far below this; here it bounds the recursion.
constexpr int depth_max = 400;
constexpr int made_bytes_max = 4'096;  // by one call, out of a number in the statement

// Whether no number in the text is above that.
bool is_small(std::string_view text) {
    int number = 0;
    for (const char c : text) {
        number = c >= '0' && c <= '9' ? number * 10 + (c - '0') : 0;
        if (number > made_bytes_max) return false;
    }
    return true;
}

struct Operand {
    std::size_t begin = 0;  // its bytes
    std::size_t end = 0;
    bool may_be_real = false;
    bool pulls_text = false;  // has TEXT affinity: what it is compared with becomes text
    bool is_settled = false;  // has an affinity of its own, so a comparison with TEXT makes the text a number instead
    Token literal;            // where it is nothing but one: a string or a number
    std::vector<Operand> parts;  // of (a, b)
};

struct Inserted {
    std::size_t position = 0;
    std::string text;
};

class Walk {
  public:
    Walk(const std::vector<record::Column>& columns, std::string_view sql, Use use)
        : columns_(columns), sql_(sql), use_(use), lexer_(sql) {
        advance();
    }

    Result<std::string> run() {
        TRY(expression(binds_or));
        if (token_.kind != TokenKind::end) return unknown();
        // Of those that begin at one place the longest opens first.
        std::ranges::sort(guarded_, [](const Guarded& a, const Guarded& b) {
            return std::tuple(a.begin, b.end, a.guard) < std::tuple(b.begin, a.end, b.guard);
        });
        guarded_.erase(std::unique(guarded_.begin(), guarded_.end()), guarded_.end());
        std::vector<Inserted> inserted;
        for (const Guarded& operand : guarded_) {
            inserted.push_back({operand.begin, std::string(guard_name(operand.guard)) + "("});
            inserted.push_back({operand.end, ")"});
        }
        // No operand ends where another begins.
        std::ranges::stable_sort(inserted, {}, &Inserted::position);
        std::string out;
        std::size_t at = 0;
        for (const Inserted& piece : inserted) {
            out += sql_.substr(at, piece.position - at);
            out += piece.text;
            at = piece.position;
        }
        out += sql_.substr(at);
        return out;
    }

  private:
    void advance() {
        end_ = token_.position + token_.text.size();
        token_ = lexer_.next();
    }
    bool is_symbol(std::string_view symbol) const { return token_.kind == TokenKind::symbol && token_.text == symbol; }
    bool is_word(std::string_view word) const { return token_.kind == TokenKind::name && same_name(token_.text, word); }
    bool take_symbol(std::string_view symbol) {
        if (!is_symbol(symbol)) return false;
        advance();
        return true;
    }
    bool take_word(std::string_view word) {
        if (!is_word(word)) return false;
        advance();
        return true;
    }
    Status expect_symbol(std::string_view symbol) {
        if (!take_symbol(symbol)) return unknown();
        return {};
    }
    Status expect_word(std::string_view word) {
        if (!take_word(word)) return unknown();
        return {};
    }

    Error unknown() const {
        std::string detail = "this construct is not allowed in an expression";
        if (token_.kind != TokenKind::end) detail += ", at " + std::string(token_.text.substr(0, 40));
        return Error{Errc::forbidden, detail, 0, static_cast<std::int64_t>(token_.position)};
    }

    static Error refused(std::string detail, const Operand& at) {
        return Error{Errc::forbidden, std::move(detail), 0, static_cast<std::int64_t>(at.begin)};
    }

    void guard(Guard guard, const Operand& operand) { guarded_.push_back({operand.begin, operand.end, guard}); }

    void read_as_text(const Operand& operand) {
        if (operand.may_be_real) guard(Guard::text, operand);
    }

    void read_as_json(const Operand& operand) {
        if (operand.may_be_real) guard(Guard::json, operand);
    }

    static bool is_literal(const Operand& operand) { return operand.literal.kind != TokenKind::end; }

    // SQLite has seen to it that rows are compared with rows of their size.
    void compare(const Operand& a, const Operand& b) {
        for (std::size_t i = 0; i < std::min(a.parts.size(), b.parts.size()); ++i)
            compare(a.parts[i], b.parts[i]);
        if (!a.parts.empty() || !b.parts.empty()) return;
        if (a.pulls_text && !b.is_settled) read_as_text(b);
        if (b.pulls_text && !a.is_settled) read_as_text(a);
    }

    // `one` stands in the text once and is compared with each of `others`. As text it would be above all numbers, so it
    // is read as text only where all of them want that; else SQLite writes it for the one that does.
    void compare_with_each(const Operand& one, const std::vector<Operand>& others) {
        for (std::size_t i = 0; i < one.parts.size(); ++i) {
            std::vector<Operand> at_i;
            for (const Operand& other : others)
                if (i < other.parts.size()) at_i.push_back(other.parts[i]);
            compare_with_each(one.parts[i], at_i);
        }
        if (!one.parts.empty()) return;
        const auto pulls_text = [](const Operand& other) { return other.pulls_text; };
        if (!one.is_settled && !others.empty() && std::ranges::all_of(others, pulls_text)) read_as_text(one);
        for (const Operand& other : others)
            if (one.pulls_text && !other.is_settled) read_as_text(other);
    }

    // The operand that an operator makes of others: it has no affinity.
    Operand made(std::size_t begin) const {
        Operand operand;
        operand.begin = begin;
        operand.end = end_;
        return operand;
    }

    // Everything from here whose operators bind at least as tightly as `least`. Recursion ends at depth_max.
    Result<Operand> expression(int least) {
        if (depth_ == depth_max) return unknown();
        ++depth_;
        auto result = expression_at_depth(least);
        --depth_;
        return result;
    }

    Result<Operand> expression_at_depth(int least) {
        Operand left = TRY(prefixed());
        while (true) {
            const Operator* found = nullptr;
            if (token_.kind == TokenKind::symbol) {
                for (const Operator& o : symbols)
                    if (o.text == token_.text) found = &o;
            } else if (token_.kind == TokenKind::name) {
                for (const Operator& o : words)
                    if (same_name(o.text, token_.text)) found = &o;
            }
            if (found == nullptr || found->binding < least) return left;
            advance();
            left = TRY(applied(std::move(left), *found));
        }
    }

    // `left` with the operator that has just been read and what stands to its right.
    Result<Operand> applied(Operand left, const Operator& op) {
        const std::size_t begin = left.begin;
        switch (op.binding) {
            case binds_collate: {
                if (token_.kind != TokenKind::name && token_.kind != TokenKind::quoted_name &&
                    token_.kind != TokenKind::string) {
                    return unknown();
                }
                advance();
                left.end = end_;
                return left;
            }
            case binds_concat: {
                const Operand right = TRY(expression(binds_concat + 1));
                read_as_text(left);
                read_as_text(right);
                Operand result = made(begin);
                result.may_be_real = op.text == "->>";
                return result;
            }
            case binds_sum:
            case binds_product: {
                TRY(expression(op.binding + 1));
                Operand result = made(begin);
                result.may_be_real = true;  // of integers too: an overflow
                return result;
            }
            case binds_order: {
                const Operand right = TRY(expression(binds_order + 1));
                compare(left, right);
                return made(begin);
            }
            case binds_bits:
            case binds_and:
            case binds_or:
                TRY(expression(op.binding + 1));
                return made(begin);
            case binds_equality:
                return equality(left, op.text);
            case binds_not:
            case binds_sign:
                break;
        }
        return unknown();
    }

    Result<Operand> equality(const Operand& left, std::string_view op) {
        const std::size_t begin = left.begin;
        if (op == "isnull" || op == "notnull") return made(begin);
        if (op == "not") {
            if (take_word("null")) return made(begin);
            for (const std::string_view word : {"like", "glob", "regexp", "between", "in"})
                if (take_word(word)) return equality(left, word);
            return unknown();
        }
        if (op == "is") {
            take_word("not");
            if (take_word("distinct")) TRY(expect_word("from"));
        }
        if (op == "between") {
            // The grammar takes anything up to AND as the lower bound.
            const Operand low = TRY(expression(binds_and + 1));
            TRY(expect_word("and"));
            const Operand high = TRY(expression(binds_equality + 1));
            compare_with_each(left, {low, high});
            return made(begin);
        }
        if (op == "in") {
            TRY(expect_symbol("("));
            while (!is_symbol(")")) {
                const Operand element = TRY(expression(binds_or));
                // Only the affinity of the left side counts here.
                if (left.pulls_text) read_as_text(element);
                if (!take_symbol(",")) break;
            }
            TRY(expect_symbol(")"));
            return made(begin);
        }
        const Operand right = TRY(expression(binds_equality + 1));
        if (op == "like" || op == "glob" || op == "regexp") {
            read_as_text(left);
            read_as_text(right);
            if (take_word("escape")) read_as_text(TRY(expression(binds_equality + 1)));
            return made(begin);
        }
        compare(left, right);
        return made(begin);
    }

    Result<Operand> prefixed() {
        const std::size_t begin = token_.position;
        if (take_word("not")) {
            TRY(expression(binds_not));
            return made(begin);
        }
        if (is_symbol("+") || is_symbol("-") || is_symbol("~")) {
            const char sign = token_.text.front();
            advance();
            const Operand operand = TRY(expression(binds_sign));
            Operand result = made(begin);
            // The least integer has no counterpart, and a text may be '1.5'.
            result.may_be_real = sign == '-' || (sign == '+' && operand.may_be_real);
            return result;
        }
        if (take_symbol("(")) return parenthesised(begin);
        const Token first = token_;
        advance();
        switch (first.kind) {
            case TokenKind::number:
                return number(first);
            case TokenKind::string:
                if (is_symbol(".")) return column(first);
                return literal(first);
            case TokenKind::quoted_name:
                if (take_symbol("(")) return call(begin, lower_ascii(unquote(first)));
                return column(first);
            case TokenKind::name:
                if (same_name(first.text, "case")) return case_of(begin);
                for (const std::string_view word : {"select", "values", "with"})
                    if (same_name(first.text, word)) return refused(std::string(no_subquery), made(begin));
                for (const std::string_view clock : {"current_date", "current_time", "current_timestamp"})
                    if (same_name(first.text, clock)) return refused(why_refused(clock, use_), made(begin));
                if (same_name(first.text, "null")) return made(begin);
                if (same_name(first.text, "x") && token_.kind == TokenKind::string && token_.position == end_) {
                    advance();  // a blob
                    return made(begin);
                }
                if (!take_symbol("(")) return column(first);
                if (same_name(first.text, "cast")) return cast(begin);
                return call(begin, lower_ascii(first.text));
            case TokenKind::symbol:
            case TokenKind::end:
            case TokenKind::broken:
                break;
        }
        return unknown();
    }

    Result<Operand> parenthesised(std::size_t begin) {
        Operand result = TRY(expression(binds_or));
        while (take_symbol(",")) {
            if (result.parts.empty()) result.parts.push_back(result);
            result.parts.push_back(TRY(expression(binds_or)));
        }
        TRY(expect_symbol(")"));
        result.begin = begin;
        result.end = end_;
        return result;
    }

    Operand literal(const Token& token) const {
        Operand result = made(token.position);
        result.literal = token;
        return result;
    }

    Result<Operand> number(const Token& token) {
        Operand result = literal(token);
        const std::string_view text = token.text;
        if (text.size() > 1 && text[0] == '0' && (text[1] == 'x' || text[1] == 'X')) {
            // `0xe+1` is one token to the lexer and three to SQLite.
            if (text.find_first_of("+-.") != std::string_view::npos) return unknown();
            return result;
        }
        result.may_be_real = !number_from<std::int64_t>(text);
        return result;
    }

    // `first` has been read: a column, perhaps behind the names of its table and database.
    Result<Operand> column(const Token& first) {
        Token last = first;
        while (take_symbol(".")) {
            last = token_;
            if (last.kind != TokenKind::name && last.kind != TokenKind::quoted_name && last.kind != TokenKind::string)
                return unknown();
            advance();
        }
        Operand result = made(first.position);
        const std::string name = unquote(last);
        for (const record::Column& c : columns_) {
            if (!same_name(c.name, name)) continue;
            result.is_settled = true;
            result.pulls_text = c.type == record::ColumnType::text || c.type == record::ColumnType::json;
            result.may_be_real = c.type == record::ColumnType::real;
            return result;
        }
        for (const std::string_view whole : {"true", "false", "rowid", "_rowid_", "oid"})
            if (same_name(name, whole)) return result;
        return unknown();
    }

    // CASE has been read.
    Result<Operand> case_of(std::size_t begin) {
        Operand base;
        const bool has_base = !is_word("when");
        if (has_base) base = TRY(expression(binds_or));
        bool may_be_real = false;
        std::vector<Operand> cases;
        while (take_word("when")) {
            cases.push_back(TRY(expression(binds_or)));
            TRY(expect_word("then"));
            may_be_real |= TRY(expression(binds_or)).may_be_real;
        }
        if (take_word("else")) may_be_real |= TRY(expression(binds_or)).may_be_real;
        TRY(expect_word("end"));
        if (has_base) compare_with_each(base, cases);
        Operand result = made(begin);
        result.may_be_real = may_be_real;
        return result;
    }

    // CAST and "(" have been read.
    Result<Operand> cast(std::size_t begin) {
        const Operand operand = TRY(expression(binds_or));
        TRY(expect_word("as"));
        const std::size_t type_begin = token_.position;
        std::size_t type_end = type_begin;
        bool is_plain = false;
        int open = 0;
        while (open > 0 || !is_symbol(")")) {
            if (token_.kind == TokenKind::end || token_.kind == TokenKind::broken) return unknown();
            if (token_.kind == TokenKind::quoted_name || token_.kind == TokenKind::string) return unknown();
            if (is_symbol("(")) ++open;
            if (is_symbol(")")) --open;
            is_plain = true;
            advance();
            type_end = end_;
        }
        TRY(expect_symbol(")"));
        if (!is_plain) return unknown();  // `CAST(x AS)`, which SQLite takes
        // SQLite looks for these anywhere in the name, in this order.
        const std::string type = lower_ascii(sql_.substr(type_begin, type_end - type_begin));
        const auto has = [&](std::string_view part) { return type.find(part) != std::string::npos; };
        Operand result = made(begin);
        result.is_settled = true;
        if (has("int")) return result;
        if (has("char") || has("clob") || has("text")) {
            read_as_text(operand);
            result.pulls_text = true;
        } else if (has("blob")) {
            read_as_text(operand);
        } else {
            result.may_be_real = true;
        }
        return result;
    }

    // The name and "(" have been read.
    Result<Operand> call(std::size_t begin, const std::string& name) {
        const KnownFunction* function = known_function(name);
        Operand result = made(begin);
        // SQLite, which says so too, does not look at what `OR 1` makes needless.
        if (name == "exists") return refused(std::string(no_subquery), result);
        if (function == nullptr) return refused(why_refused(name, use_), result);
        std::vector<Operand> arguments;
        while (!is_symbol(")")) {
            arguments.push_back(TRY(expression(binds_or)));
            if (!take_symbol(",")) break;
        }
        TRY(expect_symbol(")"));
        if (is_word("filter") || is_word("over")) return unknown();
        result.end = end_;
        const auto is_real = [](const Operand& argument) { return argument.may_be_real; };
        result.may_be_real = function->gives == GivesReal::maybe ||
                             (function->gives == GivesReal::passes && std::ranges::any_of(arguments, is_real));
        TRY(take(*function, arguments, result));
        return result;
    }

    Status take(const KnownFunction& function, const std::vector<Operand>& arguments, const Operand& call) {
        switch (function.takes) {
            case Takes::values:
                return {};
            case Takes::text:
                for (const Operand& argument : arguments)
                    read_as_text(argument);
                return {};
            case Takes::first_text:
                if (!arguments.empty()) read_as_text(arguments[0]);
                return {};
            case Takes::json:
                for (const Operand& argument : arguments)
                    read_as_json(argument);
                return {};
            case Takes::json_pairs:
                // A REAL is no member's name: that stays SQLite's error.
                for (std::size_t i = 1; i < arguments.size(); i += 2)
                    read_as_json(arguments[i]);
                return {};
            case Takes::json_edits:
                return take_edits(arguments);
            case Takes::json_patch:
                for (const Operand& argument : arguments)
                    read_as_text(argument);
                if (arguments.size() == 2 && !is_literal(arguments[0]) && !is_literal(arguments[1]))
                    guard(Guard::patch, arguments[1]);
                return {};
            case Takes::time:
                return take_time(function, arguments, 0, call);
            case Takes::time_format:
                if (!arguments.empty() && use_ == Use::again) TRY(check(Guard::time_format, arguments[0]));
                return take_time(function, arguments, 1, call);
            case Takes::format:
                return take_format(function, arguments);
            case Takes::size:
                if (columns_.empty()) return {};
                if (arguments.size() == 1 && arguments[0].literal.kind == TokenKind::number) {
                    if (is_small(arguments[0].literal.text)) return {};
                    return refused(std::string(function.name) + "() of more than " + std::to_string(made_bytes_max) +
                                       " bytes is not allowed here, because it runs for every event",
                                   arguments[0]);
                }
                return refused(
                    std::string(function.name) + "() needs a constant size here, or an event could request megabytes",
                    arguments.empty() ? call : arguments[0]);
        }
        return {};
    }

    Status take_edits(const std::vector<Operand>& arguments) {
        for (std::size_t i = 0; i < arguments.size(); ++i) {
            const bool is_path = i % 2 == 1;
            if (i == 0 || is_path) read_as_text(arguments[i]);
            if (is_path) TRY(check(Guard::path, arguments[i]));
            if (i > 0 && !is_path) read_as_json(arguments[i]);
        }
        return {};
    }

    // A text that stands there itself is looked at now, any other when it comes.
    Status check(Guard kind, const Operand& argument) {
        if (argument.literal.kind == TokenKind::number) return {};
        if (argument.literal.kind != TokenKind::string) {
            guard(kind, argument);
            return {};
        }
        std::string why = guard_fault(kind, unquote(argument.literal));
        if (!why.empty()) return refused(std::move(why), argument);
        return {};
    }

    Status take_time(const KnownFunction& function, const std::vector<Operand>& arguments, std::size_t first,
                     const Operand& call) {
        if (arguments.size() <= first)
            return refused(std::string(function.name) +
                               "() without a time depends on the machine's clock; pass a time as text or from a column",
                           call);
        for (std::size_t i = first; i < arguments.size(); ++i)
            TRY(check(i == first ? Guard::moment : Guard::modifier, arguments[i]));
        return {};
    }

    // What printf writes as text, and what it must not be told by an event.
    Status take_format(const KnownFunction& function, const std::vector<Operand>& arguments) {
        if (arguments.empty() || columns_.empty()) return {};
        const std::string name = std::string(function.name) + "()";
        const std::string megabytes = ", or an event could request megabytes";
        if (arguments[0].literal.kind != TokenKind::string)
            return refused(name + " needs a constant format here" + megabytes, arguments[0]);
        const std::string format = unquote(arguments[0].literal);
        std::size_t next = 1;
        for (std::size_t at = format.find('%'); at != std::string::npos; at = format.find('%', at + 1)) {
            const std::size_t flags = at + 1;
            at = format.find_first_not_of("-+ #!0123456789.,l", flags);
            if (at == std::string::npos) break;
            if (!is_small(std::string_view(format).substr(flags, at - flags)))
                return refused(name + " with a width above " + std::to_string(made_bytes_max) +
                                   " is not allowed here, because it runs for every event",
                               arguments[0]);
            const std::string_view conversion = std::string_view(format).substr(at, 1);
            if (conversion == "*") return refused(name + " cannot use '*' here" + megabytes, arguments[0]);
            if (conversion == "%" || conversion == "n") continue;
            if (std::string_view("feEgG").find(conversion) != std::string_view::npos && use_ == Use::again) {
                return refused("%" + std::string(conversion) + " of " + name +
                                   " writes a REAL, whose digits depend on the version of SQLite, so replicas could "
                                   "differ; round(x, 2) || '' does not",
                               arguments[0]);
            }
            if (std::string_view("szqQwc").find(conversion) != std::string_view::npos && next < arguments.size())
                read_as_text(arguments[next]);
            ++next;
        }
        return {};
    }

    struct Guarded {
        std::size_t begin = 0;
        std::size_t end = 0;
        Guard guard = Guard::text;
        bool operator==(const Guarded&) const = default;
    };

    const std::vector<record::Column>& columns_;
    std::string_view sql_;
    const Use use_;
    Lexer lexer_;
    Token token_;
    std::size_t end_ = 0;  // where the token before token_ ends
    int depth_ = 0;
    std::vector<Guarded> guarded_;
};

}  // namespace

Result<std::string> with_guards(const std::vector<record::Column>& columns, std::string_view sql, Use use) {
    return Walk(columns, sql, use).run();
}

}  // namespace weir::store::detail
