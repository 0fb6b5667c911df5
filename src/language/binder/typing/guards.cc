#include "binder/typing/guards.h"

#include "base/number_text.h"
#include "binder/tokens.h"

#include <algorithm>
#include <optional>
#include <string>

namespace weir::sql::binder {
namespace {

class GuardFinder {
  public:
    using Expr = syntax::Expr;
    using Kind = syntax::Kind;

    GuardFinder(std::span<const Argument> arguments, const Expr& part) : arguments_(arguments), part_(part) {}

    Guard guard_in(const Expr& around) const {
        const auto holder = std::ranges::find_if(around.args, [this](const Expr* operand) {
            return operand->span.first <= part_.span.first && part_.span.first < operand->span.last;
        });
        if (holder == around.args.end()) return Guard::none;
        const auto place = static_cast<std::size_t>(holder - around.args.begin());
        Guard guard = Guard::none;
        if (around.kind == Kind::all_of || around.kind == Kind::any_of) {
            for (const Expr* other : around.args)
                if (other != *holder) guard = std::max(guard, closes(nullptr, *other, around.kind == Kind::any_of));
        } else if (around.kind == Kind::choice || around.is_call("iif")) {
            const Expr* const subject = around.has_subject ? around.args[0] : nullptr;
            // A branch is reached only if its own WHEN is true and no earlier WHEN is.
            for (std::size_t when = around.has_subject ? 1 : 0; when < place; when += 2)
                guard = std::max(guard, closes(subject, *around.args[when], when + 1 != place));
        }
        return guard;
    }

  private:
    // Returns the guard that `test` puts on `part_`, which is not needed if `test` has the value `closing`. In CASE x
    // WHEN y, `subject` is x and `test` is y, and the condition is x = y.
    Guard closes(const Expr* subject, const Expr& test, bool closing) const {
        if (const std::optional<bool> truth = subject != nullptr ? are_equal(*subject, test) : truth_of(test))
            return *truth == closing ? Guard::closed : Guard::none;
        const auto has = [&](const auto& wanted) {
            return contains(test, wanted) || (subject != nullptr && contains(*subject, wanted));
        };
        const auto reads_row = [this](const Expr& one) {
            return one.query != nullptr || (one.kind == Kind::column && !constant_of(one));
        };
        const auto is_parameter = [](const Expr& one) { return one.kind == Kind::parameter; };
        return has(is_parameter) && !has(reads_row) ? Guard::undecided : Guard::none;
    }

    static bool is_null(const Argument& value) { return !value.is_text && value.text.empty(); }

    std::optional<Argument> constant_of(const Expr& written) const {
        const Expr& expr = written.bare();
        if (expr.kind == Kind::null) return Argument();
        if (expr.kind == Kind::string || expr.kind == Kind::number)
            return Argument{expr.text, expr.kind == Kind::string};
        const bool is_sent = expr.kind == Kind::parameter && expr.number >= 1 && expr.number <= arguments_.size();
        const bool is_word = expr.kind == Kind::column && expr.path.size() == 1 && expr.path[0].quote == 0;
        if (!is_sent && !is_word) return std::nullopt;
        const Argument value = is_sent ? arguments_[expr.number - 1] : Argument{expr.path[0].text};
        if (!value.is_text && same_word(value.text, "true")) return Argument{"1"};
        if (!value.is_text && same_word(value.text, "false")) return Argument{"0"};
        return is_sent ? std::optional(value) : std::nullopt;
    }

    // Returns nullopt if a side is NULL, or if the result is not known before the query runs.
    std::optional<bool> are_equal(const Expr& left, const Expr& right) const {
        const std::optional<Argument> a = constant_of(left), b = constant_of(right);
        if (!a || !b || is_null(*a) || is_null(*b)) return std::nullopt;
        if (a->text == b->text) return true;
        if (a->is_text && b->is_text) return false;
        const auto one = number_from<std::int64_t>(a->text), other = number_from<std::int64_t>(b->text);
        return one && other ? std::optional(*one == *other) : std::nullopt;
    }

    // Returns nullopt if the condition is NULL, or if its value is not known before the query runs.
    // NOLINTNEXTLINE(misc-no-recursion): as deep as the expression, which the parser limits
    std::optional<bool> truth_of(const Expr& written) const {
        const Expr& test = written.bare();
        std::optional<bool> truth;
        if (const std::optional<Argument> value = constant_of(test); value && !value->is_text) {
            if (const auto number = number_from<std::int64_t>(value->text)) truth = *number != 0;
        } else if (test.is(syntax::Op::logical_not)) {
            truth = truth_of(*test.args[0]);
        } else if (test.kind == Kind::is_null || (test.is(syntax::Op::is) && test.args[1]->kind == Kind::null)) {
            if (const std::optional<Argument> tested = constant_of(*test.args[0])) truth = is_null(*tested);
        } else if (test.is(syntax::Op::equal) || test.is(syntax::Op::not_equal)) {
            truth = are_equal(*test.args[0], *test.args[1]);
        } else if (test.kind == Kind::in_list || test.kind == Kind::any_of || test.kind == Kind::all_of) {
            const bool is_list = test.kind == Kind::in_list, deciding = test.kind != Kind::all_of;
            truth = !deciding;
            for (std::size_t i = is_list ? 1 : 0; i < test.args.size() && truth != deciding; ++i)
                if (const auto one = is_list ? are_equal(*test.args[0], *test.args[i]) : truth_of(*test.args[i]);
                    one != !deciding)
                    truth = one;
        }
        const bool is_negated = test.is_negated || test.is(syntax::Op::logical_not) || test.is(syntax::Op::not_equal);
        return truth ? std::optional(*truth != is_negated) : std::nullopt;
    }

    const std::span<const Argument> arguments_;
    const Expr& part_;
};

}  // namespace

Guard guard_of(const syntax::Tree& tree, std::span<const Argument> arguments, const syntax::Expr& part) {
    const GuardFinder finder(arguments, part);
    Guard guard = Guard::none;
    for (const syntax::Expr& around : tree.exprs)
        guard = std::max(guard, finder.guard_in(around));
    return guard;
}

}  // namespace weir::sql::binder
