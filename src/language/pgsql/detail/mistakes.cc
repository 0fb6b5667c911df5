// What a DELETE most likely does not mean: conditions that would delete too much.
#include "pgsql/detail/translator.h"
#include "pgsql/reasons.h"
#include "syntax/parser.h"

#include <vector>

namespace weir::pgsql::detail {
namespace {

using syntax::Kind;
using syntax::Op;

bool gives_number(const Expr& expr) {
    return expr.kind == Kind::number || expr.kind == Kind::duration || expr.kind == Kind::interval ||
           (expr.kind == Kind::unary && expr.op != Op::logical_not) ||
           (expr.kind == Kind::binary && binding_of(expr.op) >= syntax::Binding::sum &&
            binding_of(expr.op) <= syntax::Binding::power);
}

bool is_connective(const Expr& expr) {
    return expr.kind == Kind::all_of || expr.kind == Kind::any_of || expr.is(Op::logical_not);
}

}  // namespace

// Each operand is translated by itself, so that a name which only we know does not hide what follows it.
std::optional<Problem> Translator::mistake_in(const syntax::Table& target, const Expr& whole) {
    const Relation* relation = find_relation(target.name);
    Scope scope = relation == nullptr ? Scope() : scope_of(target, *relation);
    std::vector<const Expr*> conditions = {&whole};
    for (const Expr& expr : tree_.exprs)
        if (is_connective(expr)) conditions.insert(conditions.end(), expr.args.begin(), expr.args.end());
    for (const syntax::Select& select : tree_.selects)
        if (select.where != nullptr) conditions.push_back(select.where);
    for (const Expr* written : conditions) {
        if (is_connective(written->bare())) continue;
        error_ = lack_ = std::nullopt;
        if (gives_number(written->bare()))
            coerce({.type = Type::numeric, .token = written->span.first}, Type::boolean);
        else
            condition(*written, scope);
        if (lack_ && fallback_of(lack_->reason) == Fallback::not_for_delete) return lack_;
    }
    return std::nullopt;
}

std::optional<Problem> mistake_in_deletion(std::string_view text, const Session& session,
                                           std::span<const Parameter> parameters) {
    Result<std::vector<syntax::Token>> read = syntax::tokenize(text);
    if (!read) return std::nullopt;
    syntax::Tree tree(read.value());
    const Result<Change> change = syntax::parse_change(tree, syntax::Grammar::weir, syntax::InsertedRows::skipped);
    if (!change || change.value().verb != Change::Verb::deletion || change.value().where == nullptr)
        return std::nullopt;
    return Translator(tree, session, parameters).mistake_in(change.value().target, *change.value().where);
}

}  // namespace weir::pgsql::detail
