// The key of a table's row in view.db (`_k`), for readers that are told of a deleted row or look one up.
#pragma once

#include "record/columns.h"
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
// The other way: the key of the first row of `changes`. Empty: no row can have it.
std::string table_row_key(const record::Stream& table, const record::ColumnBatch& changes);

}  // namespace weir::apply
