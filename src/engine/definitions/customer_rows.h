// The rule that keeps customers' rows from a caller who names no customer (sql::StreamScope::is_for_no_customer()).
//
// A relation has customers' rows if it is per customer, if its clause asks for that in vain, or if it is computed from
// such a relation and is not FOR ALL CUSTOMERS. The answers of a sink count as computed from the sink's stream.
// Query workers follow the lineage in view.db, and everything that reads rows without a worker follows it in the
// definitions. Pure functions.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "definitions/customer_access.h"
#include "definitions/definitions.h"
#include "sql/stream_scope.h"

#include <cstdint>
#include <functional>
#include <string_view>
#include <vector>

namespace weir::apply {

// What is read of a relation. Late rows, dead letters and errors can quote its inputs, even if its rows are common.
enum class Shown : std::uint8_t { rows, inputs };

struct AccessLineage {
    std::function<Result<CustomerAccess>(ObjectId)> access_of;  // closed, if it has none
    std::function<Result<std::vector<ObjectId>>(ObjectId)> inputs_of;
};

// Errors: those of the lineage.
Result<bool> has_customer_rows(const AccessLineage& lineage, ObjectId relation, Shown shown);
// `present` must be whole, and not what a scope sees of it. False if it has no such relation.
bool has_customer_rows(const Definitions& present, std::string_view relation, Shown shown);
bool has_any_customer_rows(const ObjectMap& objects);

// Whether errors about the relation could quote rows that the scope may not read, and the text that replaces them.
bool hides_quotes(const Definitions& present, const sql::StreamScope& scope, std::string_view relation);
inline constexpr const char* hidden_quote = "only a key that may read all customers sees the details";

Error needs_customer(std::string_view table);  // forbidden, with Reason::needs_customer
// Errors: needs_customer().
Status check_customer_rows(const Definitions& present, const sql::StreamScope& scope, std::string_view relation);

}  // namespace weir::apply
