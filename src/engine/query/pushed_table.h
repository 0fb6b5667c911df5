// The table that a statement from sql::push_down() reads in the place of a stream: a vectorised scan of column files
// and of the log. SQLite evaluates expressions once for each distinct value in a block, so they keep its meaning.
#pragma once

#include "base/result.h"
#include "os/task_pool.h"
#include "pushdown/pushdown.h"
#include "query/stream_table.h"
#include "store/reader.h"
#include "store/table_source.h"

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace weir::query {

class TermEvaluator;

// What the pointers and the parameters refer to outlives the table's scans.
struct PushedContext {
    store::Reader* reader = nullptr;
    std::vector<store::Value> parameters;
    os::TaskPool* threads = nullptr;   // may be null
    std::size_t group_bytes_max = 0;   // above it, groups spill or come in parts
    bool* met_damage = nullptr;        // set if a column file is damaged
    std::size_t lookup_bytes_max = 0;  // for the lookups of one scan
    // These three are as in CatalogReader::ScanOptions.
    std::size_t block_bytes_max = 0;
    store::SpillSpace* spill = nullptr;
    std::function<Result<std::unique_ptr<store::Reader>>()> open_thread_reader = {};
    // For a scan of the plan, and for each of its branches.
    std::function<Result<std::shared_ptr<TermEvaluator>>(const sql::PushedScan&, const PushedContext&)> make_evaluator =
        {};

    // Runs a text of the sql::Pushdown with its parameters.
    Result<std::unique_ptr<store::Scan>> open_rows(const std::string& sql) const;
    // Only compiles it, as the user's own statement, which the authoriser judges.
    Result<std::vector<store::ResultColumn>> compile(const std::string& sql) const;
    std::vector<store::Value> parameters_of(const std::string& sql) const;
    // Calls `task` with each number below `tasks`, on all threads. Returns the first error by number.
    Status in_parallel(std::size_t tasks, const std::function<Status(std::size_t)>& task) const;
};

// Its scans fail with Errc::unsupported where only the original statement can give the answer. `key_sources` are the
// tables whose keys may reduce it, for EXPLAIN.
std::shared_ptr<store::TableSource> make_pushed_table(std::shared_ptr<TermEvaluator> evaluator,
                                                      std::vector<std::string> key_sources);

// `orders` are the bits of sql::PushedScan::Condition::Order, and not those of <>.
store::Comparison comparison_of(unsigned orders);

}  // namespace weir::query
