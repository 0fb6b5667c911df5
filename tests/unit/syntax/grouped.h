// A tree as text that shows its structure.
#pragma once

#include "syntax/parser.h"

#include <string>

namespace weir::syntax {

// The text of `expr` with each operator and its operands between the two marks.
inline std::string grouped(const Tree& tree, const Expr& expr, const std::string& marks) {
    const std::string_view text = tree.text(expr.span);
    const std::size_t begin = tree.begin(expr.span);
    std::string out;
    std::size_t at = 0;
    for (const Expr* part : parts_of(expr)) {
        out += text.substr(at, tree.begin(part->span) - begin - at);
        out += grouped(tree, *part, marks);
        at = tree.end(part->span) - begin;
    }
    out += text.substr(at);
    const bool is_suffix = expr.cast_form == CastForm::colons || expr.kind == Kind::at_time_zone;
    return is_suffix || binding_of(expr) != Binding::operand ? marks[0] + out + marks[1] : out;
}

}  // namespace weir::syntax
