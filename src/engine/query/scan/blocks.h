// A stream in blocks of consecutive rows, whose inputs are read as vectors: from a column file where there is one that
// has them, else from the log. Private to query/.
#pragma once

#include "base/limits.h"
#include "base/result.h"
#include "os/task_pool.h"
#include "pushdown/pushdown.h"
#include "query/append_times.h"
#include "query/scan/column_file.h"
#include "query/scan/source_rows.h"
#include "query/scan/vector.h"
#include "query/scan/word_index.h"
#include "query/scan_range.h"
#include "query/stream_table.h"

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace weir::query {

constexpr std::size_t block_text_bytes_max = 32 * limits::mib;  // above: Errc::overloaded, and the block is split

// Rows that come from a Feed. They have all inputs that the pass may read, except those of lookups.
struct FedRows {
    std::size_t rows = 0;
    std::vector<std::optional<Vector>> inputs = {};
};
// Gives the next rows of a pass that reads no stream, or none at its end. Owner: the worker's main thread.
using Feed = std::function<Result<FedRows>()>;

// Rows of one partition that are all in one column file, or in none.
struct Stretch {
    PartitionNo partition = 0;
    std::int64_t from = 0, to = 0;
    std::optional<ColumnFileName> file = std::nullopt;
    std::int64_t append_ms_min = INT64_MIN, append_ms_max = INT64_MAX;  // bounds of its rows, if they are known
    std::shared_ptr<const FedRows> fed = {};                            // they are among these,
    std::int64_t fed_from = 0;                                          // whose first has this number
    std::size_t rows() const { return static_cast<std::size_t>(to - from); }
    std::int64_t row_id(Code row) const { return std::int64_t{partition} << 48 | (from + row); }
};

// The groups of one block with their partial aggregates (partial_groups.h).
struct PartialGroups {
    std::string bytes;
    std::size_t partitions = 1;
    std::vector<std::size_t> starts = {0};  // in `bytes`: by section, and within each by partition
};

struct Block {
    Stretch stretch;
    std::optional<ColumnFile> file = std::nullopt;
    Selection rows = {};                             // that may still pass
    std::vector<std::optional<Vector>> inputs = {};  // a vector is valid in the rows that were left when it was read
    std::vector<std::optional<Vector>> terms = {};   // likewise
    std::size_t text_bytes = 0;                      // from the log, and of terms
    bool met_damage = false, has_asked_index = false;
    std::vector<std::vector<std::uint32_t>> partners = {};  // by lookup, as LookupTable::find() gave them
    std::map<std::size_t, std::pair<Vector, Selection>> from_sqlite = {};  // by term, with the rows that it is valid in
    std::size_t filters_passed = 0;
    std::vector<const Vector*> values = {};  // by term, of those that the pass asked for
    PartialGroups groups = {};
    std::vector<PackedBlock> packed = {};  // of a source
    std::vector<Block> above = {};         // of a branch: the same rows, as the scan of all branches has them
    bool is_complete = false;              // it is filtered, and has its values or its groups
    std::size_t peak_bytes = 0;            // of its memory, once it is complete

    // Who works on it. Ahead of the query, work may stop with Errc::cancelled, and the query's thread does the rest.
    static constexpr std::size_t in_turn = SIZE_MAX;
    std::size_t thread = in_turn;  // or a number up to the count of scan threads, which stands for the query's thread
    std::function<Status()> go_on = {};
    std::size_t text_bytes_max = block_text_bytes_max;

    Status count_text(std::size_t bytes);  // Errors: overloaded
    std::size_t memory_bytes() const;
};

// How a value must stand to a constant, in bits of sql::PushedScan::Condition::Order.
struct Bound {
    std::size_t input = 0;
    unsigned orders = 0;
    store::Value constant;
    bool lets_nulls_pass = false;
};
inline unsigned order_bit(int order) {
    return order < 0 ? 1 : order == 0 ? 2 : 4;
}

// What one pass over a stream reads. Immutable, and shared with the scan threads.
class BlockReader {
  public:
    // `needed`: all inputs that the pass may read. Rows outside of `bounds` may be left out, or read as NULLs. The
    // bounds' texts outlive this object. Events without the `literals` may be left out.
    BlockReader(StreamTableParts parts, std::vector<store::SourceColumn> columns,
                std::vector<sql::PushedScan::Member> members, std::vector<std::size_t> needed,
                std::vector<Bound> bounds, Literals literals);
    // Reads the rows of a source instead. Row numbers then take the place of offsets.
    BlockReader(std::shared_ptr<const SourceRows> source, std::vector<std::size_t> needed);
    // Reads the rows of its queue's Feed instead, in the same way.
    BlockReader(std::size_t inputs, std::vector<std::size_t> needed);

    const StreamTableParts& parts() const { return parts_; }
    const std::vector<std::size_t>& needed() const { return needed_; }
    std::size_t append_time() const { return append_time_; }
    std::size_t rank() const { return rank_; }  // base/arrival_order.h
    bool is_from_journal(std::size_t input) const { return input == append_time_ || input == rank_; }
    bool searches_text() const { return !literals_.is_empty(); }
    bool can_use_word_index() const { return index_search_.can_skip(); }
    bool has_bound(std::size_t input) const;
    Result<ColumnFile> open_file(PartitionNo partition, const ColumnFileName& name) const;
    std::deque<Stretch> stretches() const;            // all rows of the snapshot, in order
    bool may_read_log(const Stretch& stretch) const;  // false: its file has all inputs

    // Opens the file, and selects the rows that are no gaps, or none if its statistics rule them out. Errors: as
    // load().
    Status open(Block& block) const;
    bool may_pass(const Block& block, const Bound& bound) const;
    void ask_word_index(Block& block) const;  // leaves the rows that may have the literals
    // Reads those of `inputs` that it lacks, except lookups and those from the journal. Errors: overloaded; unsupported
    // (JSON is malformed); those of the log and of its `go_on`. Rows that the log lacks leave the selection.
    Status load(Block& block, std::span<const std::size_t> inputs) const;

  private:
    bool is_position(std::size_t input) const {
        return input == partition_ || input == offset_ || is_from_journal(input);
    }
    bool is_looked_up(std::size_t input) const {
        return !source_ && input >= columns_.size() &&
               members_[input - columns_.size()].lookup != sql::PushedScan::none;
    }
    Vector positions(const Block& block, std::size_t input) const;
    Status load_from_source(Block& block, std::size_t input) const;
    Result<bool> load_from_file(Block& block, std::size_t input) const;
    Status add_long_texts(Block& block, std::size_t input, std::span<const Code> marks, Vector& values) const;
    Status read_log(Block& block, std::span<const std::size_t> inputs) const;
    Status load_from_log(Block& block) const;

    StreamTableParts parts_;
    std::vector<store::SourceColumn> columns_;
    std::vector<sql::PushedScan::Member> members_;
    std::vector<std::size_t> needed_;
    std::vector<Bound> bounds_;
    Literals literals_;
    WordIndexSearch index_search_;
    std::vector<InputKey> keys_;  // by input
    std::size_t partition_ = SIZE_MAX, offset_ = SIZE_MAX, append_time_ = SIZE_MAX, rank_ = SIZE_MAX;
    IntegerRange times_;
    std::vector<std::vector<log::SegmentName>> rewritten_;  // by partition
    std::shared_ptr<const SourceRows> source_;
    std::size_t fed_inputs_ = 0;
};

// Hands out a reader's blocks in order, while scan threads work on the next ones. Owner: the worker's main thread.
class BlockQueue {
  public:
    struct Options {
        os::TaskPool* threads = nullptr;  // may be null
        std::size_t bytes_max = 0;        // of the blocks that are ahead
        // The first blocks of the log are small, because they may be all that is asked for. A file is decoded whole
        // anyway.
        bool is_streamed = false;
        bool is_reversed = false;
        Feed feed = {};  // if the reader has no stretches of its own
    };
    // `work` runs on any thread, for each block that was opened ahead. It gets the queue, because it may still be
    // running while the queue's owner destroys it.
    BlockQueue(std::shared_ptr<const BlockReader> reader, Options options, std::function<Status()> go_on,
               std::function<Status(Block&, BlockQueue&)> work);
    ~BlockQueue() { cancel(); }

    // Moves the next block to `block`, opened. False: there is none. Errors: as BlockReader::load() and `work`.
    Result<bool> next(Block& block);
    Status load(Block& block, std::span<const std::size_t> inputs);  // also for `work`
    // Takes back the last block, which was too large: it comes again in pieces.
    void split(const Block& block);

  private:
    struct Ahead {
        Block block;
        Status status;
        std::atomic<bool> is_taken{false}, is_cancelled{false};
        std::promise<void> done;
        std::future<void> when_done = done.get_future();
    };
    Stretch cut();
    Result<bool> has_stretch();
    Status post_blocks();
    void work_ahead(Ahead& ahead, std::size_t thread, std::function<Status()> go_on);
    Status wait_for_first();
    void cancel();
    Status seek_append_times(const Stretch& stretch);
    Status bound_append_times();
    Status load_from_journal(Block& block);

    std::shared_ptr<const BlockReader> reader_;
    os::TaskPool* threads_;
    const std::size_t bytes_max_;
    const std::function<Status()> go_on_;
    const std::function<Status(Block&, BlockQueue&)> work_;
    Feed feed_;  // empty at its end
    std::int64_t fed_rows_ = 0;
    std::deque<Stretch> stretches_;
    std::deque<std::shared_ptr<Ahead>> ahead_;
    std::size_t rows_max_;
    std::size_t ahead_max_ = 2, largest_bytes_ = 0;
    bool cuts_files_ = false;  // after a block was too large
    const bool is_reversed_;
    bool has_begun_ = false;
    std::optional<AppendTimes> append_times_;
    Stretch appended_;  // what append_times_ was last asked for
};

}  // namespace weir::query
