// Whether the steps of a flow keep customers apart. Pure functions.
//
// The steps keep customers apart if each row of the result is computed from the rows of one customer and from common
// rows, and a column of the result names that customer. A copied column proves nothing by itself, so each kind of step
// has a rule, and a step without a rule fails the check. Apply uses these rules, so changing them needs a new data
// format.
#pragma once

#include "definitions/customer_access.h"
#include "sql/joined_row.h"
#include "sql/stream_statements.h"
#include "sql/view_statements.h"

#include <functional>
#include <string>
#include <vector>

namespace weir::apply {

using FindAccess = std::function<CustomerAccess(const record::Stream& input)>;

struct CustomerSteps {
    std::string fault = {};  // which step mixes customers, or which input is closed; empty: none
    // Each of these columns of the result names the customer. If both this list and `fault` are empty, all inputs are
    // common.
    std::vector<std::string> columns = {};
};

// The statement must be settled, and `flow` must have a SELECT.
CustomerSteps check_customer_steps(const sql::CreateStream& flow, const sql::FindStream& find,
                                   const FindAccess& access);
CustomerSteps check_customer_steps(const sql::CreateView& view, const sql::FindStream& find, const FindAccess& access);

}  // namespace weir::apply
