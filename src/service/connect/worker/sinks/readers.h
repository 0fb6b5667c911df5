// What a sink reads: the events of a stream in the order of the log, or the rows of a view in the order of their keys.
#pragma once

#include "adapters/target.h"
#include "connect/worker/job.h"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace weir::connect {

inline constexpr std::string_view tombstones_warning =
    "the sink was behind for longer than delete.retention.ms, so the target may still have keys that were deleted";

// Rows, and the memory that they point into.
struct Rows {
    std::vector<adapters::Row> rows;
    std::vector<store::Value> cells;
    std::size_t bytes = 0;
    bool is_last = false;         // there are no more for now
    std::int64_t arrived_ms = 0;  // of the first one
    std::string index;            // of the log, at which rows of a view were read
    // Of a stream, whose positions count gaps too.
    std::vector<std::int64_t> passed;               // Position::passed after each row
    adapters::Position end;                         // its cursor and `passed` after the gaps behind the last row
    std::map<std::int32_t, std::int64_t> gap_ends;  // by partition: the offset after its last gap
    bool may_lack_tombstones = false;               // of keys that the sink has written

    std::string_view keep(std::string_view text);  // a copy that lasts until clear()
    void point_rows_at_cells();
    void clear();

  private:
    std::deque<std::string> blocks_;
};

class RowReader {
  public:
    virtual ~RowReader() = default;
    virtual const adapters::Relation& relation() const = 0;
    virtual Result<adapters::Position> start() = 0;  // the first row from the definition's FROM on that is still there
    // Returns where to go on, given the position that the target has stored and the one that the log has. They can
    // belong to different logs after a restore.
    virtual Result<adapters::Position> continuation(const adapters::Position& stored,
                                                    const adapters::Position& /*logged*/) {
        return stored;
    }
    virtual Status seek(const adapters::Position& position) = 0;
    // Goes on where the last call ended. Takes fewer than `rows_max` only at the end, or once it has `bytes_max`.
    // Errors: unsupported (rows were missed, or the relation is gone), recovering (its columns have changed), io.
    virtual Status read(std::size_t rows_max, std::size_t bytes_max, Rows& out) = 0;
    virtual void stop_at(std::int64_t /*passed*/) {}  // a read of a stream that begins before this ends there
    // Of a stream: for each partition, the first offset at or after this position that retention has left.
    virtual Result<std::vector<std::int64_t>> offsets_at(const adapters::Position& /*position*/) {
        return std::vector<std::int64_t>();
    }
    // For a stream, returns the position after the events of a log entry, or `position` if that is already past them.
    virtual Result<adapters::Position> past_entry(const adapters::Position& position, LogIndex /*entry*/) {
        return position;
    }
    // For a view, returns the last entry whose KEEP has removed rows that are held for sinks, or 0.
    // Errors: unsupported (some were too many to hold).
    virtual Result<std::int64_t> last_held_entry() { return 0; }
    virtual std::string cursor_after(std::size_t row) const = 0;  // of the last read
};

class ViewReader : public RowReader {
  public:
    // The rows of these keys as they are now; a missing one as a deletion. Takes keys off `keys` until `out` is full.
    // Leaves out the rows before the sink's start, and those that KEEP has removed and that are no longer held.
    virtual Status read_changed(std::vector<std::string>& keys, std::size_t rows_max, std::size_t bytes_max,
                                Rows& out) = 0;
    virtual void skip_to(const std::string& cursor) = 0;  // after seek(): read() goes on behind this row
    virtual void end_at(const std::string& cursor) = 0;   // read() ends with this row, or adapters::after_all_keys
    // Rows of earlier windows stay in the target although the view lacks them.
    virtual Result<std::int64_t> kept_before_ms() = 0;
    virtual bool is_refreshed() const = 0;
    // Until the next call, all reads of a refreshed view see the result that is the newest now. Returns the keys that
    // differ from the result before; none for other relations.
    virtual Result<std::vector<std::string>> hold_result() = 0;
};

// `job` outlives them.
Result<std::unique_ptr<RowReader>> open_stream_reader(Job& job, const adapters::Traits& traits);
Result<std::unique_ptr<ViewReader>> open_view_reader(Job& job, const adapters::Traits& traits);

// A column of the sink's relation. `sql_type` as SQL writes it; any other is text.
adapters::Column column_of(const Job& job, const std::string& name, std::string_view sql_type);

}  // namespace weir::connect
