// The expressions of one flow. Each is bound by the flow's SEMANTICS, or recalled from what its definition stores.
#pragma once

#include "base/result.h"
#include "binder/aggregates.h"
#include "binder/rewrite.h"
#include "record/schema.h"
#include "sql/flow.h"
#include "sql/joined_row.h"
#include "sql/view_statements.h"

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::sql {

class FlowExpressions {
  public:
    FlowExpressions(int semantics, std::vector<Printed> stored) : semantics_(semantics), stored_(std::move(stored)) {}

    int semantics() const { return semantics_; }
    // The places of the result, and of an error, are in the statement. Errors: as bind_expression().
    Result<BoundExpression> bind(const Placed& text, const TableShape& shape, Role role = Role::value);
    std::string type_of(const std::string& text, const TableShape& shape);  // empty: it has none, or does not bind
    // The SELECT of a UNION ALL, from 0, that the next expressions are of: the same text may differ in each.
    void set_select(std::size_t number) { select_ = number == 0 ? "" : concat(number + 1, ": "); }
    // What has been asked for so far, each once.
    const std::vector<Printed>& used() const { return used_; }

  private:
    int semantics_;
    std::string select_;
    std::vector<Printed> stored_, used_;
};

// A view's keys and then all its aggregates, as the columns weir_slot_0, weir_slot_1 ...
TableShape slot_shape(const CreateView& view, const record::Schema& schema, FlowExpressions& expressions);
// HAVING or a computed column as an expression over those.
Placed slot_text(const std::vector<RowPiece>& pieces, std::size_t keys);
// The type that a flow from SEMANTICS 4 on gives to a column with such values: a condition is stored as a BOOLEAN.
std::string stored_type(std::string_view type);
std::string view_column_type(const std::string& type, int semantics);
// Returns the call of `function` with a bound value, or the value alone if there is no function.
std::string call_with(std::string_view function, const std::string& sql);
// Converts a bound value of this type for a column of another type, if only one of them is a DECIMAL or a
// TIMESTAMP(6).
std::string value_for_column(const record::Column& column, std::string_view type, const std::string& sql);

// How a join finds the row whose key equals a value, or with ASOF is the greatest up to it.
struct KeyLookUp {
    Placed value;             // converted to the key's type, and not bound yet
    bool is_strict = false;   // the key must be less than it
    bool is_checked = false;  // the conversion may change the value, so the join must also test its condition
    std::string warning = {};
};
// `op` is "=", "<=" or "<", with the key on its left. The types are those of a TableShape.
KeyLookUp key_look_up(const Placed& value, std::string_view value_type, std::string_view op, std::string_view key_name,
                      std::string_view key_type);
// Completes the look-up of a key that is JSON. `is_canonical`: it is stored as json_canonical() gives it.
void look_up_json(KeyLookUp& look_up, std::string_view key_name, bool is_canonical);
// Returns the function that gives what values of this type are grouped by. Empty: they are grouped as they are.
std::string_view grouping_function(std::string_view type, int semantics);
// Whether a number of this type is grouped with the text that spells it.
bool groups_as_member(std::string_view type, int semantics);

// Writes `payload ->> '$.name'` for each bare name that reads a member, so a column that a source gains later cannot
// change the flow. It writes `column.name` of a JSON column the same way.
// Errors: invalid_argument (several sources have a payload).
Status write_members(FlowQuery& query, const JoinedRow& row);
Status write_members(CreateView& view, const JoinedRow& row);

}  // namespace weir::sql
