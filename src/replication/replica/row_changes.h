// Which rows of tables recent entries have changed, also entries that are not applied yet. Admission checks
// IngestRequest::rows_read against it.
//
// It may report a change that did not happen, and never misses one. The sender then reads its rows again. So it keeps
// only hashes of keys, only a bounded number of them, and only for tables that recently had such a request.
//
// Owner: the admission thread.
#pragma once

#include "base/ids.h"
#include "record/json.h"
#include "record/stream.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <unordered_map>

namespace weir::replica {

// Returns a hash of the table and of the row's PRIMARY KEY. Events from another node have no columns, and carry the
// hash in the place of a dedup id, which a table never has. 0: the key is not known.
std::uint64_t row_key_hash(const record::Stream& table, const record::DecodedEvents& events, std::size_t row);

class RowChanges {
  public:
    static constexpr std::size_t generation_keys = 65'536;  // it keeps two generations
    static constexpr std::int64_t watch_us = 60'000'000;

    // Notes the events of a request that go into entry `index`. Null `events`: their keys are not known.
    void note(const record::Stream& table, const record::DecodedEvents* events, LogIndex index, std::int64_t now_us);
    void note_all(LogIndex index) { unlisted_ = index; }  // the entry may change any row
    void forget(ObjectId table) { tables_.erase(table); }
    // Returns the last entry that may have changed a row with the key of one of the events, and watches the table.
    LogIndex last_change(const record::Stream& table, const record::DecodedEvents& events, std::int64_t now_us);
    LogIndex last_change_of_any_row(ObjectId table) { return std::max(unlisted_, tables_[table].changed); }

  private:
    struct Table {
        LogIndex changed;   // its last change
        LogIndex unlisted;  // its last change whose keys were not noted
        std::int64_t watched_until_us = INT64_MIN;
    };
    using Keys = std::unordered_map<std::uint64_t, LogIndex>;

    std::unordered_map<ObjectId, Table> tables_;
    Keys newer_, older_;
    LogIndex older_end_;  // the last entry in `older_`
    LogIndex unlisted_;   // up to this entry, any row of any table may have changed
};

}  // namespace weir::replica
