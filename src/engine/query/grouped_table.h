// The rows of another table, counted and summed while they are read: what sql::group_below() makes of a query reads
// this. SQLite takes some 200 ns for each row that it is handed and sorts, this 30 ns.
//
// A group may come more than once, in parts: whenever the next row would take more memory than a scan has, or an
// integer sum out of its range. Where rows hardly share a group, each comes alone from then on.
#pragma once

#include "base/result.h"
#include "record/fingerprint.h"
#include "sql/grouping.h"
#include "store/table_source.h"

#include <functional>
#include <memory>
#include <vector>

namespace weir::query {

// Both must have the columns that `grouped` names. `go_on` is asked every few thousand rows, and its error ends the
// scan. `key`: groups are told apart by keyed fingerprints, so that no sender of events can make two of them one.
std::shared_ptr<store::TableSource> make_grouped_table(std::shared_ptr<store::TableSource> rows,
                                                       const std::vector<sql::GroupedColumn>& grouped,
                                                       record::FingerprintKey key, std::function<Status()> go_on);

}  // namespace weir::query
