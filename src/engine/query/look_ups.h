// Reads the rows of a table or view that have given values in some columns, in the server's own process. It runs no
// user's SQL. SQLite takes the key or an index if there is one, and a look-up that needs many steps is given up.
//
// Any error means that a worker must answer, which also says what is wrong.
//
// Owner: one thread at a time.
#pragma once

#include "base/clock.h"
#include "os/disk.h"
#include "query/pool.h"
#include "record/stream.h"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

namespace weir::query {

// Columns are places in the relation.
struct LookUp {
    struct Sort {
        std::size_t column = 0;
        bool is_descending = false, has_nulls_first = false;
    };
    std::vector<std::size_t> compared = {};
    std::vector<Sort> order = {};
};

class LookUps {
  public:
    static constexpr int steps_max = 10;  // thousands, of SQLite's machine; 100 rows by an index take about two
    static constexpr std::size_t bytes_max = 256 << 10;

    // Opens the shard's view.db at the first begin(). `disk` and `clock` outlive this object.
    static std::unique_ptr<LookUps> make(std::string shard_dir, os::Disk& disk, Clock& clock);
    virtual ~LookUps() = default;

    // Takes a snapshot that lasts until end(), which only follows a success. It fails if the scope may not read the
    // relation, or if the snapshot has another definition of it. `catalog` stands for definitions that view.db already
    // has. While it is the same, what the scope may read is not checked again.
    virtual Status begin(const record::Stream& relation, const sql::StreamScope& scope,
                         const std::weak_ptr<const void>& catalog) = 0;
    // `values` are held as the compared columns hold them. Returns whole rows of the scope's customers, as the result
    // of a query has them. A negative `limit` is none.
    virtual Result<OwnedRows> find(const LookUp& look_up, std::span<const OwnedValue> values, std::int64_t limit) = 0;
    virtual void end() = 0;
};

}  // namespace weir::query
