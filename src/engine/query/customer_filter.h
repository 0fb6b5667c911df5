// Which rows of a relation a query gets if its scope has customers.
//
// Each source applies the filter itself, before SQLite or a pushed expression sees a row. A WHERE clause would not be
// safe: SQLite may test other conditions first, and an error on another customer's row would reveal that row's
// contents.
#pragma once

#include "query/tables.h"
#include "sql/customer_clause.h"
#include "store/value.h"

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

namespace weir::query {

struct CustomerFilter {
    // A customer must equal the shown value byte for byte, so "007" finds nothing in an INTEGER. Only a UUID column
    // also takes the other spellings of a UUID.
    static CustomerFilter of(std::size_t column, sql::CustomerType type, const std::vector<std::string>& customers);
    // For a column of this definition. Returns nullopt if it cannot name a customer.
    static std::optional<CustomerFilter> of(std::size_t column, const record::Column& definition,
                                            const std::vector<std::string>& customers);
    bool keeps(const store::Value& value) const;

    std::size_t column = 0;
    std::vector<OwnedValue> values = {};  // sorted, distinct and of one type. There may be none
};

}  // namespace weir::query
