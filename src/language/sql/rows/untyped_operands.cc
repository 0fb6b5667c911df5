#include "sql/rows/untyped_operands.h"

#include "base/ascii.h"
#include "binder/edits.h"
#include "sql/row_plan.h"
#include "syntax/parser.h"

#include <algorithm>

namespace weir::sql {

Placed with_untyped_columns_hidden(const Placed& bound, const TableShape& shape) {
    using syntax::Kind;
    const auto parsed = syntax::read_expression(bound.sql, syntax::Grammar::sqlite);
    if (!parsed) return bound;
    const auto may_become_text = [](const syntax::Expr* operand) {
        const syntax::Expr& value = operand->bare();
        if (value.kind == Kind::number) return !is_digits(value.text);
        return value.kind != Kind::column && value.kind != Kind::cast && value.kind != Kind::string &&
               value.kind != Kind::null;
    };
    const syntax::Tree& tree = parsed.value().tree;
    std::vector<Edit> edits;
    for (const syntax::Expr& expr : tree.exprs) {
        const syntax::Binding binding = syntax::binding_of(expr);
        if ((binding != syntax::Binding::equality && binding != syntax::Binding::order && !expr.has_subject) ||
            std::ranges::none_of(expr.args, may_become_text))
            continue;
        for (const syntax::Expr* operand : expr.args) {
            const syntax::Expr& name = operand->bare();
            const auto is_untyped = [&name](const auto& column) {
                return same_word(column.first, name.path.back().text) && column_of_type({}, column.second).is_untyped;
            };
            if (name.kind == Kind::column && std::ranges::any_of(shape.columns, is_untyped))
                edits.push_back(replacing(tree, name.span, concat("+", tree.text(name.span))));
        }
    }
    return edits.empty() ? bound : apply_edits(bound, edits);
}

}  // namespace weir::sql
