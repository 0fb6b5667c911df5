// The key of a table's row in view.db (`_k`), as values: for those who are told of a deleted row only by that key.
#pragma once

#include "record/stream.h"
#include "store/value.h"

#include <deque>
#include <string>
#include <string_view>
#include <vector>

namespace weir::apply {

// In the order of the PRIMARY KEY; a column without a type gives text. Texts point into `scratch`. False: it is no key
// of this table.
bool table_key_values(const record::Stream& table, std::string_view key, std::vector<store::Value>& values,
                      std::deque<std::string>& scratch);

}  // namespace weir::apply
