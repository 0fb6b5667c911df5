#include "pushdown/detail/comparands.h"

#include "base/ascii.h"
#include "base/number_text.h"
#include "types/functions.h"
#include "types/type.h"
#include "types/words.h"

#include <algorithm>

namespace weir::sql {
namespace {

using Held = Comparand::Holds;

Held held_by_type(std::optional<types::Type> type) {
    using enum types::Type;
    if (type == integer || type == boolean || type == timestamp || type == microseconds) return Held::integers;
    if (type == date || type == time || type == decimal) return Held::words;
    return type == real ? Held::reals : type == text ? Held::texts : Held::anything;
}

// The type is that of a CAST, or of a stored column.
Held held_by_affinity(const Affinity& affinity) {
    const std::string name = lower_ascii(affinity.type);
    if (name == "integer" || name == "real" || name == "text") return held_by_type(types::type_named(name));
    if (affinity.kind == Affinity::Kind::cast) return Held::anything;
    if (affinity.type == some_uuid || is_decimal_type(affinity.type) || name == "date" || name == "time")
        return Held::words;
    return types::has_word("boolean timestamp timestamp(6) interval", name) ? Held::integers : Held::anything;
}

bool are_numbers(Held held) {
    return held == Held::integers || held == Held::reals || held == Held::numbers;
}

// Of an expression without an affinity. Recurses as deep as it is, which the parser limits.
Held held_by_value(const SubqueryPlanner& subqueries, const QueryNames& names, const syntax::Expr& value) {
    using syntax::Op;
    if (value.kind == syntax::Kind::null) return Held::null;
    if (value.kind == syntax::Kind::string) return Held::texts;
    if (value.kind == syntax::Kind::number)
        return number_from<std::int64_t>(value.text) ? Held::integers
               : number_from<double>(value.text)     ? Held::reals
                                                     : Held::numbers;
    if (value.kind == syntax::Kind::call) {
        const types::Function* function = types::find_function(value.text, value.args.size());
        const bool is_fixed = function != nullptr && function->gives.rule == types::Rule::fixed;
        return is_fixed ? held_by_type(function->gives.type) : Held::anything;
    }
    if (value.is(Op::concat)) return Held::texts;
    if (!value.is(Op::negate) && !value.is(Op::add) && !value.is(Op::subtract) && !value.is(Op::multiply) &&
        !value.is(Op::divide))
        return Held::anything;
    Held all = Held::integers;
    for (const syntax::Expr* operand : value.args) {
        const auto side = Comparand::of(subqueries, names, {&operand->bare(), names.column_of(*operand)});
        if (!side || (side->holds != Held::integers && side->holds != Held::reals)) return Held::numbers;
        if (side->holds == Held::reals) all = Held::reals;
    }
    return all;
}

}  // namespace

std::optional<Comparand> Comparand::of(const SubqueryPlanner& subqueries, const QueryNames& names,
                                       const QueryNames::Output& value) {
    const std::optional<Affinity> affinity = subqueries.affinity_of(value);
    if (!affinity) return std::nullopt;
    if (affinity->kind != Affinity::Kind::none) return Comparand{*affinity, held_by_affinity(*affinity)};
    return Comparand{*affinity,
                     value.column != nullptr ? Holds::anything : held_by_value(subqueries, names, *value.value)};
}

// A numeric affinity converts the other side. TEXT converts only a side without any affinity.
std::optional<std::string_view> Comparand::conversion_beside(const Comparand& other) const {
    // A stored column without a type converts nothing. Whether TEXT converts it depends on its table.
    const auto converts = [](const Comparand& side) {
        return side.affinity != Affinity() && side.affinity.type != some_json;
    };
    if ((converts(*this) && holds == Holds::anything) || (converts(other) && other.holds == Holds::anything))
        return std::nullopt;
    if (!converts(other) || holds == Holds::null || holds == Holds::words) return "";
    if (other.holds == Holds::texts && affinity.type == some_json) return std::nullopt;
    if (are_numbers(other.holds)) return are_numbers(holds) ? "" : "NUMERIC";
    return other.holds == Holds::texts && affinity == Affinity() && holds != Holds::texts ? "TEXT" : "";
}

}  // namespace weir::sql
