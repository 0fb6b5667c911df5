// What the sources of one process have read, on its way into the log. The lines of all their tables go into
// one entry, with the positions of their sources and the states of the tables.
//
// Nothing else may save a source's progress, because its position is past the lines that wait here.
// Errors: those of Job. Owner: the process's main thread.
#pragma once

#include "adapters/database_rows.h"
#include "connect/worker/job.h"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace weir::connect {

// A column of the database whose values go into a staging column until a copy has ended (migration_plan.h).
struct StagedColumn {
    std::size_t column = 0;  // of the database's table
    std::string path;        // of the staging column
};

// One table of one source.
struct FollowedTable {
    Job& job;
    std::size_t index = 0;  // for table_part()
    SourceTable state = {};
    bool must_save = false;                                      // no later position may be stored without this state
    record::StreamPtr stream = {};                               // the mirror, or the stream that gets the changes
    std::shared_ptr<const adapters::DatabaseTable> source = {};  // as of the last inspection; null before it
    std::vector<StagedColumn> staged = {};
    std::set<std::string> json_nulls = {};  // paths of the columns in which this run has read a JSON null
    std::set<std::string> zero_dates = {};  // paths of the columns in which this run has read a date like 0000-00-00

    const char* database_name() const { return job.definition.database_name(); }
    // Notes that the next lines mix old and new values in the mirror's column with this number (SourceTable::mixed_ms).
    void note_mixed(std::uint32_t column) {
        if (!state.mixed_ms.contains(column)) state.mixed_ms[column] = job.clock.wall_ms();
        must_save = true;
    }
    Error misshapen_row() const {
        return make_error(Errc::io, database_name(), " has sent a row that does not match its columns");
    }

    // Only ChangeStore and save_planned_columns() use these.
    SourceTable saved = {};
    std::string lines = {}, keys = {};
    std::int64_t line_count = 0;
};

// Adds SourceTable::planned_columns and `masks` to the table's stored state, until the next flush. It stores no lines
// and no position, so it does not split a transaction.
Status save_planned_columns(FollowedTable& table, std::vector<MirroredColumn> columns, MaskHistory masks);

class ChangeStore {
  public:
    void add_source(Job& job) { saved_[&job] = job.progress; }  // which outlives the store
    // The result does not move.
    FollowedTable& add_table(Job& job, std::size_t index, const SourceTable& state);

    // `key`: of a change event, as encode_change_key() gives it.
    void write(FollowedTable& table, std::string_view line, std::string_view key = {});
    // A transaction is stored in parts only if it is large.
    void begin_transaction() { bytes_before_transaction_ = bytes_; }
    bool is_full(bool is_in_transaction) const;
    bool has_lines() const { return bytes_ > 0; }
    static bool has_lines(const FollowedTable& table) { return !table.lines.empty(); }

    // Stores the lines. With `saves_all`, it also stores each position and state that has changed without them.
    // `while_waiting` is as for Job::ask(), and is not called if there is nothing to store.
    Status flush(bool saves_all = false, const std::function<void()>& while_waiting = {});
    // Forgets the lines of a source's only table, and puts its progress back to what is stored.
    void discard(FollowedTable& table);
    // Waits until view.db has all lines that were stored. It does not flush.
    Status settle();

    std::uint64_t flushes() const { return flushes_; }  // that had lines
    const SlotPosition& stored_position(Job& job) const { return saved_.at(&job).slot; }

  private:
    std::map<Job*, Progress> saved_;
    std::deque<FollowedTable> tables_;
    std::size_t bytes_ = 0, bytes_before_transaction_ = 0, line_count_ = 0;
    std::uint64_t flushes_ = 0;
    bool is_settled_ = false;
};

}  // namespace weir::connect
