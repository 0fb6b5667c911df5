// Conditions of a row view, written over the ids of columns. An id stays the same from step to step, so such a
// condition can be tested wherever its columns are. Private to sql/.
#pragma once

#include "base/result.h"
#include "binder/places.h"
#include "sql/rows/row_scope.h"
#include "syntax/tree.h"

#include <array>
#include <cstddef>
#include <optional>
#include <string>
#include <vector>

namespace weir::sql {

// An expression that is not bound yet, and the columns that it reads.
struct RowText {
    explicit RowText(Placed written);
    bool is_over(const RowRelation& rows) const;  // whether the rows have all its columns
    bool reads(const RowRelation& rows) const;    // whether they have any
    bool reads(const RowColumn& column) const;

    Placed text;
    std::vector<std::string> ids;
};

struct RowCondition {
    RowText whole;
    std::vector<RowText> sides = {};     // of an equality that can be a join key; else none
    const syntax::Expr* expr = nullptr;  // null: the statement does not say it in these words
    bool is_applied = false;             // an earlier step has tested it, so it can only give a part of a key
    // For each side: the comparison converts it, so several of its values can equal one of the other side.
    std::array<bool, 2> is_converted = {};

    // Returns the side that reads only these rows, if the other side reads none of them.
    std::optional<std::size_t> side_of(const RowRelation& rows) const;
};
using RowConditions = std::vector<RowCondition>;

RowCondition equality_of(const Placed& left, const Placed& right);
// Errors: as RowScope::write().
Result<RowCondition> write_condition(RowScope& scope, const syntax::Expr& expr);
// Appends the conditions that stand in every branch of `expr`, if that is an OR. It implies them.
Status add_common_conditions(RowScope& scope, const syntax::Expr& expr, RowConditions& conditions);
bool has_subquery(const syntax::Expr& expr);

// One equality for each part of a key: its place among the conditions, and its side that is the key's column.
struct KeyEquality {
    std::size_t condition = 0, side = 0;
};
// Finds the equalities that give the whole key of `keyed` by constants and columns of `known`. Nothing: some are
// missing.
std::optional<std::vector<KeyEquality>> find_whole_key(const RowRelation& keyed, const RowRelation& known,
                                                       const RowConditions& conditions);

// Returns the order in which inner joins take these inputs. It is the written one if each join then gives the whole key
// of its right side. Otherwise it starts at the input from which whole keys reach the most others.
std::vector<std::size_t> choose_join_order(const std::vector<RowRelation>& inputs, const RowConditions& conditions);

}  // namespace weir::sql
