// How ReaderVersion::first reads a value: numbers, booleans and times only as JSON writes them. Events that were stored
// then keep the values that they had.
#pragma once

#include "record/detail/json_value.h"

namespace weir::record::detail {

// As read_value(), which reads all later events.
Read first_read_value(const PlannedColumn& column, const Token& token, ReaderVersion reader, std::string& bytes,
                      std::string& scratch, Cell& cell);

}  // namespace weir::record::detail
