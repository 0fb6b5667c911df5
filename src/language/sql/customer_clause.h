// The clause that opens a relation to customers: its text, and the rules for its column. Pure functions.
//
//   PER CUSTOMER (org) [ALLOW MIXING]    FOR ALL CUSTOMERS [ALLOW MIXING]    PER CUSTOMER NONE
//
// A relation that takes events can give two consents, in place of ALLOW MIXING:
//
//   PER CUSTOMER (org) [KEY UNIQUE ACROSS CUSTOMERS] [IGNORING (a, b)]    FOR ALL CUSTOMERS [IGNORING (a, b)]
//
// ALTER also has PER CUSTOMER DEFAULT, which removes the clause. planner/customers.h decides whether a clause holds.
#pragma once

#include "base/result.h"
#include "record/schema.h"
#include "sql/relation_statements.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace weir::sql {

struct CreateStream;
struct AlterStream;

// Two customer columns can be compared only if they have the same CustomerType.
enum class CustomerType : std::uint8_t { text, integer, uuid };
std::optional<CustomerType> customer_type(const record::Column& column);  // nullopt: not a valid customer column

std::string customer_text(const CustomerClause& clause);       // with a leading space; empty for Kind::unsaid
std::string set_customers_text(const CustomerClause& clause);  // "SET PER CUSTOMER (org)"
// A quick test that avoids parsing. If it returns false, the stored definition has no customer clause.
bool may_have_customer_clause(std::string_view definition);

// Whether both give customers the same rows. It ignores the consents, and the case of the column name.
bool is_same_clause(const CustomerClause& a, const CustomerClause& b);
// Returns why `weir apply` needs --allow-drop to replace `from` by `to`, or an empty string if `from` is no clause.
std::string customer_loss(const CustomerClause& from, const CustomerClause& to);

// Updates the customer clause of `stream` for `alter`. `stream` already has its new columns, and `before` has the old
// ones. Errors: conflict, if the values of the customer column would change; a migration suspends the clause instead.
Status follow_customer_column(CreateStream& stream, const record::Schema& before, const AlterStream& alter);

// Checks that one customer's event cannot replace another's row, or be taken for its duplicate. `present` is the
// definition that `next` replaces, or null. What it already allows stays allowed. Errors: invalid_argument.
Status check_key_of_customers(const CreateStream* present, const CreateStream& next);

}  // namespace weir::sql
