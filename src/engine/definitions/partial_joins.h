// The catalog objects that tell which flows have joined events with a table that lacked its rows. They need format 8.
//
//   "emptied ID"   a DELETE has emptied this table, and nothing was written to it since
//   "joined ID"    this flow took events in that time. Its first member is the table's id
//
// The DELETE logs the first. At the next write, apply replaces it with the second (apply/flows/partial_joins.cc).
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "log/entry.h"

#include <string>

namespace weir::apply {

constexpr const char* flow_fault_kind_name = "flow_fault";

inline std::string emptied_table_name(ObjectId table) {
    return concat("emptied ", table.packed());
}

inline std::string partial_join_name(ObjectId flow) {
    return concat("joined ", flow.packed());
}

// See catalog/flow_faults.h.
inline std::string deleted_events_name(ObjectId view) {
    return concat("deleted ", view.packed());
}

inline log::ObjectPut emptied_table(ObjectId table) {
    return {flow_fault_kind_name, emptied_table_name(table), {"", ""}};
}

inline log::ObjectPut partial_join(ObjectId flow, ObjectId table) {
    return {flow_fault_kind_name, partial_join_name(flow), {std::to_string(table.packed()), ""}};
}

}  // namespace weir::apply
