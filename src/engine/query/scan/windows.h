// The window operator: computes the rows of a scan's source (pushdown/detail/window_scans.h). Private to query/.
//
// It collects the values of the rows that pass. For each window it sorts them, unless they are in its order already,
// and adds a column for each call. Every step goes block by block, so no partition has to fit in memory. The sort is
// stable and total, so ties and the order of the result are SQLite's, whatever the number of threads.
//
// A column's number is that of its term. The results of calls follow, by their outputs.
//
// tests/unit/query/windows_test.cc generates queries, and compares their results with those of SQLite.
#pragma once

#include "base/result.h"
#include "pushdown/pushdown.h"
#include "query/scan/source_rows.h"
#include "query/scan/terms.h"
#include "store/native_functions.h"

#include <cstddef>
#include <memory>
#include <set>
#include <vector>

namespace weir::query {

// Returns a negative number if `a` sorts before `b`, and 0 if they are equal.
inline int order_by_key(const sql::PushedScan::SortKey& key, const store::Value& a, const store::Value& b) {
    const bool is_null = a.type == store::ValueType::null;
    if (is_null != (b.type == store::ValueType::null)) return is_null == key.has_nulls_first ? -1 : 1;
    return key.is_descending ? store::order_of(b, a) : store::order_of(a, b);
}

// ---- windows.cc

// Returns the passes over the sources that `reader` needs. The first reads the stream.
Result<std::vector<ScanPass>> source_passes(const ScanPass& reader);
// Runs those passes. Returns the filter that gives their rows to the reader. Errors: unsupported (only SQLite can give
// the answer); as TermEvaluator::evaluate().
Result<Filter> compute_source(std::vector<ScanPass> passes);

// ---- window_sort.cc

// The result has `columns`, which include the keys. Errors: unsupported (there is no room).
Result<std::unique_ptr<SourceRows>> sort_source_rows(std::unique_ptr<SourceRows> rows,
                                                     const std::vector<sql::PushedScan::SortKey>& keys,
                                                     const std::set<std::size_t>& columns,
                                                     const std::shared_ptr<SourceBudget>& budget);

// ---- window_calls.cc

// The codes of this column say what begins at each row. Peers agree in all keys of the window.
constexpr std::size_t boundary_column = SIZE_MAX - 1;
constexpr Code begins_peers = 1, begins_partition = 2;

// Blocks that one thread computes in order. The first may continue a partition, which starts at the row `lead_in`.
struct WindowLane {
    std::size_t lead_in = 0, first_block = 0, end_block = 0;
};
struct BoundCall {
    const sql::PushedScan::WindowCall* call = nullptr;
    std::size_t count = 1;                                   // the value of its `count`
    std::size_t column = 0;                                  // for its results
    sql::PushedScan::SortKey key = {sql::PushedScan::none};  // the window's last one, in which a RANGE is measured
};
// Errors: unsupported (a sum overflows, or there is no room for results or for the candidates of min and max).
Status add_window_results(SourceRows& rows, const std::vector<BoundCall>& calls, const std::vector<WindowLane>& lanes,
                          const SourceBudget& budget);

}  // namespace weir::query
