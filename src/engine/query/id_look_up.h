// Cuts a scan of a stream to the events that have certain values of its DEDUP KEY. The runs of the dedup index say
// where those are. What they do not know (what came since the last checkpoint) is scanned, so the answer is that of a
// scan of everything; SQLite compares each row's key again, so a fingerprint need not be unique either.
//
// All in the query's own process, by reading files: no look-up, however hostile, asks anything of the server.
#pragma once

#include "base/result.h"
#include "dedup/known_ids.h"
#include "query/stream_table.h"
#include "record/fingerprint.h"
#include "store/table_source.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace weir::query {

// A part of the log that a scan reads.
struct Piece {
    PartitionBound partition;
    std::int64_t from = 0, to = 0;  // offsets; `to` is exclusive
};

// Owner: the thread of the table.
class IdLookUp {
  public:
    // `parts` outlives this object.
    explicit IdLookUp(const StreamTableParts& parts);

    // The columns that must be bound; empty: this stream's events cannot be looked up.
    const std::vector<int>& key() const { return key_; }
    // The ids that constraints ask for; nothing: they do not bind the key, or ask for more than a look-up is worth.
    std::optional<std::vector<record::Fingerprint>> ids_of(const std::vector<store::Constraint>& constraints) const;
    // Leaves of `pieces` (ascending) what can hold events of the ids. False: they are as they were, and all of them
    // must be read. Errors: corrupt, io, not_found (a part of the log was removed meanwhile).
    Result<bool> cut(std::vector<Piece>& pieces, const std::vector<record::Fingerprint>& ids);
    // In words what cut() would leave for so many ids; empty: everything.
    std::string describe(std::size_t ids, const std::vector<Piece>& pieces) const;

  private:
    dedup::KnownIds::Offsets known_in(PartitionNo partition) const;
    std::int64_t unknown_events(const std::vector<Piece>& pieces) const;
    Status read_unknown();
    Status read_ids(const Piece& piece);

    const StreamTableParts& parts_;
    std::vector<int> key_;
    dedup::IdFinder finder_;
    std::vector<dedup::KnownIds::Offsets> known_;
    // From the second look-up of a query on: the ids of what the runs do not know, in order. A join has thousands.
    std::vector<std::pair<record::Fingerprint, dedup::Place>> unknown_;
    std::uint64_t look_ups_ = 0;
};

}  // namespace weir::query
