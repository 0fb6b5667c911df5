// The record keys and the partitions of change events. The process of a source says which columns are the key, and the
// server takes their values from the event after its MASK. Pure functions.
//
//   for each line:  hash of the key's values u32 | the names of its columns, as bytes: {name, as bytes}...
#pragma once

#include "replica/ingest.h"

#include <string>
#include <string_view>
#include <vector>

namespace weir::connect {

// Events with equal `values` go to the same partition.
std::string encode_change_key(std::string_view values, const std::vector<std::string>& columns);

// Gives each event a JSON object with its key's columns as its key, and with `partitions` also its partition. A stream
// with BY or DEDUP KEY keeps its own keys. `keys` has one for each line.
void set_change_keys(replica::IngestRequest& request, std::string_view keys, bool partitions);

}  // namespace weir::connect
