// Pages of views, read where they are asked for. A hundred rows by a view's key take a tenth of a millisecond; a worker
// adds four changes of threads, each of which may wait for a core while events come in. So what by its words alone can
// be nothing but such a page is read in the server's own process:
//
//   SELECT columns FROM view [WHERE column op value AND ...] [ORDER BY columns] LIMIT n
//
// A table counts as a view. The LIMIT may be missing if `=` fixes the whole key, or the first column of an index.
//
// It goes through the same names, rewriting and SQLite as in a worker, and calls no function. What takes more steps
// than `steps_max` or has more than `bytes_max` is given up, and belongs to a worker like every other statement.
//
// Owner: the one thread that reads.
#pragma once

#include "base/clock.h"
#include "os/disk.h"
#include "query/pool.h"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::query {

// A statement of this kind, as it is compiled: pages that differ by their literals alone are one text, `?` for each
// literal. Where it has parameters of its own it stays as it is, and `literals` is empty.
struct PageStatement {
    std::string table;  // that it names; there may be none
    std::string text;
    std::vector<OwnedValue> literals;
    std::vector<std::string>
        compared;  // the column that each, or else each parameter, is compared with; empty of the LIMIT
    // Each column that < or > compares with a parameter, and the index of that parameter, or SIZE_MAX if it is unknown.
    std::vector<std::pair<std::string, std::size_t>> bounds;
    std::vector<std::string> fixed;  // the columns that `=` compares
    bool has_limit = false;
};
std::optional<PageStatement> parse_page_statement(std::string_view sql);

class ShortReads {
  public:
    static constexpr int steps_max = 40;  // thousands, of SQLite's machine; a page of 100 rows takes one or two
    static constexpr std::size_t bytes_max = 256 << 10;

    // Opens the shard's view.db with the first read. `disk` and `clock` outlive this object.
    static std::unique_ptr<ShortReads> make(std::string shard_dir, os::Disk& disk, Clock& clock);
    virtual ~ShortReads() = default;
    // Any error: it is for a worker, which also says what is wrong with it; `sink` may have got a part. unsupported: it
    // is no such statement. Others: it was tried in vain.
    virtual Result<QuerySummary> read(const QueryRequest& request, ResultSink& sink) = 0;
};

}  // namespace weir::query
