#include "store/detail/guards.h"

#include "base/ascii.h"
#include "base/number_text.h"
#include "syntax/parser.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <tuple>
#include <utility>

namespace weir::store::detail {

namespace {

using syntax::Expr;
using syntax::Op;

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
    const Expr* literal = nullptr;  // where it is nothing but one: a string or a number
    std::vector<Operand> parts;     // of (a, b)
};

class Walk {
  public:
    Walk(const std::vector<record::Column>& columns, std::string_view sql, const syntax::Tree& tree, Use use)
        : columns_(columns), sql_(sql), tree_(tree), use_(use) {}

    Result<std::string> run(const Expr& root) {
        TRY(visit(root));
        // Of those that begin at one place the longest opens first.
        std::ranges::sort(guarded_, [](const Guarded& a, const Guarded& b) {
            return std::tuple(a.begin, b.end, a.guard) < std::tuple(b.begin, a.end, b.guard);
        });
        guarded_.erase(std::unique(guarded_.begin(), guarded_.end()), guarded_.end());
        std::multimap<std::size_t, std::string> inserted;  // by position. No operand ends where another begins
        for (const Guarded& one : guarded_) {
            inserted.emplace(one.begin, concat(guard_name(one.guard), "("));
            inserted.emplace(one.end, ")");
        }
        std::string out;
        std::size_t at = 0;
        for (const auto& [position, text] : inserted) {
            append_all(out, sql_.substr(at, position - at), text);
            at = position;
        }
        return concat(out, sql_.substr(at));
    }

  private:
    Error unknown(const Expr& expr) const {
        const syntax::Token& token = tree_.tokens[expr.token];
        return Error{Errc::forbidden,
                     concat("this construct is not allowed in an expression, at ", token.text.substr(0, 40)), 0,
                     static_cast<std::int64_t>(token.position)};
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

    static bool is_literal(const Operand& operand) { return operand.literal != nullptr; }
    static bool is_literal(const Operand& operand, syntax::Kind kind) {
        return is_literal(operand) && operand.literal->kind == kind;
    }

    // `one` stands in the text once and is compared with each of `others`. As text it would be above all numbers, so it
    // is read as text only where all of them want that; else SQLite writes it for the one that does.
    // SQLite has seen to it that rows are compared with rows of their size.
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

    Result<Operand> visit(const Expr& expr) {
        Operand result;
        result.begin = tree_.begin(expr.span);
        result.end = tree_.end(expr.span);
        // SQLite, which refuses these too, does not look at what `OR 1` makes needless.
        if (expr.query != nullptr) {
            result.begin = tree_.begin(expr.kind == syntax::Kind::exists ? expr.span : expr.query->span);
            return refused(std::string(no_subquery), result);
        }
        if (expr.kind == syntax::Kind::clock ||
            (expr.kind == syntax::Kind::call && known_function(expr.text) == nullptr))
            return refused(why_refused(expr.text, use_), result);
        std::vector<Operand> parts;
        parts.reserve(expr.args.size());
        for (const Expr* argument : expr.args)
            parts.push_back(TRY(visit(*argument)));
        TRY(apply(expr, parts, result));
        return result;
    }

    // Guards the operands of a node, and says what it gives. What an operator makes has no affinity.
    Status apply(const Expr& expr, std::vector<Operand>& parts, Operand& result) {
        using syntax::Kind;
        switch (expr.kind) {
            case Kind::null:
            case Kind::blob:
            case Kind::all_of:
            case Kind::any_of:
            case Kind::is_null:
                return {};
            case Kind::number:
                result.may_be_real = !lower_ascii(expr.text).starts_with("0x") && !number_from<std::int64_t>(expr.text);
                [[fallthrough]];
            case Kind::string:
                result.literal = &expr;
                return {};
            case Kind::column:
                return column(expr, result);
            case Kind::parentheses:
            case Kind::collate:
                parts[0].begin = result.begin;
                parts[0].end = result.end;
                result = std::move(parts[0]);
                return {};
            case Kind::row:
                result.parts = std::move(parts);
                return {};
            case Kind::unary:
                // The least integer has no counterpart, and a text may be '1.5'.
                result.may_be_real = expr.is(Op::negate) || (expr.is(Op::unary_plus) && parts[0].may_be_real);
                return {};
            case Kind::binary:
                return binary(expr, parts, result);
            case Kind::between:
                compare_with_each(parts[0], {parts[1], parts[2]});
                return {};
            case Kind::in_list:
                // Only the affinity of the left side counts here.
                for (std::size_t i = 1; parts[0].pulls_text && i < parts.size(); ++i)
                    read_as_text(parts[i]);
                return {};
            case Kind::choice:
                choice(expr, parts, result);
                return {};
            case Kind::cast:
                return cast(expr, parts[0], result);
            case Kind::call:
                return call(expr, parts, result);
            default:
                return unknown(expr);
        }
    }

    Status binary(const Expr& expr, const std::vector<Operand>& parts, Operand& result) {
        using syntax::Binding;
        if (expr.is(Op::match)) return unknown(expr);
        const Binding binding = binding_of(expr);
        if (binding == Binding::concat || expr.is(Op::like) || expr.is(Op::glob) || expr.is(Op::regexp)) {
            for (const Operand& part : parts)
                read_as_text(part);
        } else if (binding == Binding::equality || binding == Binding::order) {
            compare_with_each(parts[0], {parts[1]});
        }
        // Arithmetic of integers may overflow into a REAL.
        result.may_be_real = binding == Binding::sum || binding == Binding::product || expr.is(Op::member_value);
        return {};
    }

    Status column(const Expr& expr, Operand& result) const {
        const std::string& name = expr.path.back().text;
        for (const record::Column& c : columns_) {
            if (!syntax::same_word(c.name, name)) continue;
            result.is_settled = true;
            result.pulls_text = c.type == record::ColumnType::text || c.type == record::ColumnType::json;
            result.may_be_real = c.type == record::ColumnType::real;
            return {};
        }
        for (const std::string_view whole : {"true", "false", "rowid", "_rowid_", "oid"})
            if (syntax::same_word(name, whole)) return {};
        return unknown(expr);
    }

    void choice(const Expr& expr, const std::vector<Operand>& parts, Operand& result) {
        std::vector<Operand> cases;
        for (std::size_t i = expr.has_subject ? 1 : 0; i + 1 < parts.size(); i += 2) {
            cases.push_back(parts[i]);
            result.may_be_real |= parts[i + 1].may_be_real;
        }
        result.may_be_real |= parts.back().may_be_real;
        if (expr.has_subject) compare_with_each(parts[0], cases);
    }

    Status cast(const Expr& expr, const Operand& operand, Operand& result) {
        if (expr.type->span.empty()) return unknown(expr);
        const std::string type = lower_ascii(tree_.text(expr.type->span));
        if (type.find_first_of("'\"`[") != std::string::npos) return unknown(expr);
        // SQLite looks for these anywhere in the name, in this order.
        const auto has = [&](std::string_view part) { return type.find(part) != std::string::npos; };
        result.is_settled = true;
        if (has("int")) return {};
        result.pulls_text = has("char") || has("clob") || has("text");
        if (result.pulls_text || has("blob"))
            read_as_text(operand);
        else
            result.may_be_real = true;
        return {};
    }

    Status call(const Expr& expr, const std::vector<Operand>& arguments, Operand& result) {
        if (expr.filter != nullptr || expr.over != nullptr || expr.is_distinct || expr.has_star) return unknown(expr);
        const KnownFunction& function = *known_function(expr.text);
        result.may_be_real =
            function.gives == GivesReal::maybe ||
            (function.gives == GivesReal::passes && std::ranges::any_of(arguments, &Operand::may_be_real));
        return take(function, arguments, result);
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
                if (arguments.size() == 1 && is_literal(arguments[0], syntax::Kind::number)) {
                    if (is_small(arguments[0].literal->text)) return {};
                    return refused(concat(function.name, "() of more than ", made_bytes_max,
                                          " bytes is not allowed here, because it runs for every event"),
                                   arguments[0]);
                }
                return refused(
                    concat(function.name, "() needs a constant size here, or an event could request megabytes"),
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
        if (is_literal(argument, syntax::Kind::number)) return {};
        if (!is_literal(argument, syntax::Kind::string)) {
            guard(kind, argument);
            return {};
        }
        std::string why = guard_fault(kind, argument.literal->text);
        if (!why.empty()) return refused(std::move(why), argument);
        return {};
    }

    Status take_time(const KnownFunction& function, const std::vector<Operand>& arguments, std::size_t first,
                     const Operand& call) {
        if (arguments.size() <= first)
            return refused(
                concat(function.name,
                       "() without a time depends on the machine's clock; pass a time as text or from a column"),
                call);
        for (std::size_t i = first; i < arguments.size(); ++i)
            TRY(check(i == first ? Guard::moment : Guard::modifier, arguments[i]));
        return {};
    }

    // What printf writes as text, and what it must not be told by an event.
    Status take_format(const KnownFunction& function, const std::vector<Operand>& arguments) {
        if (arguments.empty() || columns_.empty()) return {};
        const std::string name = concat(function.name, "()");
        const std::string megabytes = ", or an event could request megabytes";
        if (!is_literal(arguments[0], syntax::Kind::string))
            return refused(name + " needs a constant format here" + megabytes, arguments[0]);
        const std::string& format = arguments[0].literal->text;
        std::size_t next = 1;
        for (std::size_t at = format.find('%'); at != std::string::npos; at = format.find('%', at + 1)) {
            const std::size_t flags = at + 1;
            at = format.find_first_not_of("-+ #!0123456789.,l", flags);
            if (at == std::string::npos) break;
            if (!is_small(std::string_view(format).substr(flags, at - flags)))
                return refused(concat(name, " with a width above ", made_bytes_max,
                                      " is not allowed here, because it runs for every event"),
                               arguments[0]);
            const std::string_view conversion = std::string_view(format).substr(at, 1);
            if (conversion == "*") return refused(name + " cannot use '*' here" + megabytes, arguments[0]);
            if (conversion == "%" || conversion == "n") continue;
            if (std::string_view("feEgG").find(conversion) != std::string_view::npos && use_ == Use::again) {
                return refused(concat("%", conversion, " of ", name,
                                      " writes a REAL, whose digits depend on the version of SQLite, so replicas could "
                                      "differ; round(x, 2) || '' does not"),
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
    const syntax::Tree& tree_;
    const Use use_;
    std::vector<Guarded> guarded_;
};

}  // namespace

Result<std::string> with_guards(const std::vector<record::Column>& columns, std::string_view sql, Use use) {
    const auto parsed = TRY(syntax::read_expression(sql, syntax::Grammar::sqlite));
    return Walk(columns, sql, parsed.tree, use).run(*parsed.root);
}

}  // namespace weir::store::detail
