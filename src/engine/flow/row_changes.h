// The changes that the steps of a row view pass on, and their state. stream/row_values.h has the bytes of a row.
#pragma once

#include "base/limits.h"
#include "base/result.h"
#include "record/schema.h"
#include "sql/row_plan.h"
#include "store/value.h"
#include "stream/row_values.h"
#include "stream/timeline.h"

#include <cstddef>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::apply {

using stream::affinity_in_row_view;
using stream::append_row_value;
using stream::as_stored;
using stream::key_of_columns;
using stream::read_row;
using stream::RowValues;
using stream::whole_if_possible;

// What becomes of the row with this key. An empty row: there is none.
struct RowChange {
    std::string key, before, after;
};

struct KeyedRow {
    std::string key, row;
};

// A row and its key as one value of the state.
std::string with_key(std::string_view key, std::string_view row);
std::pair<std::string_view, std::string_view> key_and_row(std::string_view both);

// Steps pass on changes, and read their state, in slices of at most this size.
constexpr std::size_t slice_rows_max = 2048;
constexpr std::size_t slice_bytes_max = limits::mib;

using StateItems = std::vector<std::pair<std::string, std::string>>;  // names and values
Result<StateItems> read_items(stream::Timeline& state, const std::string& key, std::string_view from,
                              std::size_t count_max, std::size_t bytes_max);
// Reads the items of the key from a name on, in slices, so on_item may use the state. It answers whether to go on.
Status for_each_item(stream::Timeline& state, stream::StateDrafts& drafts, const std::string& key,
                     const std::function<Result<bool>(StateItems::value_type&)>& on_item, std::string from = {});

void append_order(std::string& key, RowValues row, const std::vector<sql::RowSort>& order);
void reverse_order(std::string& key, std::size_t from);  // of its bytes from there on

// The key of a view's row (`_k`) as values, with the start of the window if the view has one. Errors: corrupt.
Status view_key_values(const record::Stream& view, std::string_view stored, std::vector<store::Value>& values,
                       std::vector<std::string>& scratch);

}  // namespace weir::apply
