// What a statement most likely does not mean: syntax that we lack, and conditions that would delete too much.
#include "pgsql/detail/translator.h"
#include "pgsql/reasons.h"
#include "syntax/parser.h"

#include <algorithm>
#include <utility>

namespace weir::pgsql::detail {
namespace {

using syntax::Kind;
using syntax::Op;

// PostgreSQL's syntax that our parser does not know: its tokens, and what to call it. _ is any token, and `name` any
// name.
constexpr std::pair<std::string_view, std::string_view> missing_forms[] = {
    {"intersect all", "INTERSECT ALL"},
    {"except all", "EXCEPT ALL"},
    {"tablesample", "TABLESAMPLE"},
    {"rows from (", "ROWS FROM"},
    {") overlaps", "OVERLAPS"},
    {"between symmetric", "BETWEEN SYMMETRIC"},
    {"between asymmetric", "BETWEEN ASYMMETRIC"},
    {"using <", "ORDER BY with USING"},
    {"using >", "ORDER BY with USING"},
    {"by ( )", "an empty grouping set"},
    {"by distinct", "GROUP BY DISTINCT"},
    {"similar", "SIMILAR"},
    {"not similar", "SIMILAR"},
    {"placing", "overlay()"},
    {"variadic", "VARIADIC"},
    {"( \"insert\" into", "INSERT within a query"},
    {"( \"delete\" from", "DELETE within a query"},
    {"( \"update\" _ \"set\"", "UPDATE"},
    {") search _ first", "SEARCH"},
    {") cycle", "CYCLE"},
    {"year to", "a range of an interval's fields"},
    {"day to", "a range of an interval's fields"},
    {"hour to", "a range of an interval's fields"},
    {"minute to", "a range of an interval's fields"},
    {"[ :", "a slice of an array"},
    {"] [ ]", "an array of several dimensions"},
    {") . *", "(x).*"},
    {") as _ ( _ name", "an alias with the types of columns"},
    {") _ ( _ name", "an alias with the types of columns"},
};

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

std::optional<Problem> missing_syntax(std::span<const syntax::Token> tokens, std::int64_t position) {
    constexpr std::ptrdiff_t reach = 6;  // the parser may have taken the first words for names
    const auto stop = std::ranges::find_if(tokens, [position](const syntax::Token& token) {
        return static_cast<std::int64_t>(token.position) >= position;
    });
    for (auto first = stop - std::min(stop - tokens.begin(), reach); first <= stop && first != tokens.end(); ++first) {
        for (const auto& [form, name] : missing_forms) {
            std::string_view rest = form;
            bool matches = true;
            for (auto at = first; matches && !rest.empty(); ++at) {
                const std::string_view word = types::take_word(rest);
                matches = at->kind != syntax::TokenKind::end &&
                          (word == "_" || word == at->text || (word == "name" && at->is_name()));
            }
            if (matches)
                return Problem{"0A000", concat(name, " is not supported"), static_cast<std::int64_t>(first->position)};
        }
    }
    return std::nullopt;
}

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
