// Decides what customers can read of each relation (definitions/customer_access.h). Pure functions.
//
// A stream or table without a SELECT has the access that its clause states. A flow is open if its inputs are open and
// its steps keep customers apart (customer_steps.h). A flow may have rows from an earlier definition of itself or of an
// input. Such a flow stays open while every change passes the check, but once it is closed it does not open again.
//
// Apply makes the final decision and refuses no statement: it closes any relation that fails the check.
// check_customers() only gives the sender of a statement an error beforehand.
#pragma once

#include "base/result.h"
#include "definitions/customer_access.h"
#include "definitions/definitions.h"
#include "sql/stream_statements.h"
#include "sql/view_statements.h"

#include <functional>
#include <map>

namespace weir::apply {

// Returns, by name, the access objects that must exist after a change of definitions. `objects` has the catalog objects
// from before the change. `was_replaced` says whether a derived stream may have events of an earlier SELECT. Only flows
// whose text or inputs have changed are planned again.
std::map<ObjectName, CustomerAccess> decide_customer_access(const Definitions& present, const ObjectMap& objects,
                                                            const std::function<bool(ObjectId)>& was_replaced);

// Checks a settled definition that is new, or that replaces the definition of the same name. Errors: invalid_argument,
// if its own clause does not hold; conflict, if it would close a flow that is open.
Status check_customers(const Definitions& present, const sql::CreateStream& next);
Status check_customers(const Definitions& present, const sql::CreateView& next);

}  // namespace weir::apply
