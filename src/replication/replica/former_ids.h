// Ids of an undeclared stream from before its events' own bytes counted: the first release stored the hash of the id
// alone. An event with such an id is a duplicate if the stored one has the same bytes. Only a stream that may be that
// old needs this, and only until DEDUP WITHIN has passed since the start. Owner: the admission thread.
#pragma once

#include "base/result.h"
#include "dedup/index.h"
#include "record/fingerprint.h"
#include "record/json.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

namespace weir::replica {

// The bytes of an event that was stored before this start; nullopt: they are gone.
using StoredEvent = std::function<Result<std::optional<std::string>>(const dedup::Place&)>;

class FormerIds {
  public:
    FormerIds(record::FingerprintKey key, StoredEvent stored_event)
        : key_(key), stored_event_(std::move(stored_event)) {}

    // `found`: of the events from row `begin` on, as `index` knows them by their present ids. Adds those that it knows
    // by a former one. Errors: as dedup::Index::look_up().
    Status look_up(dedup::Index& index, const record::DecodedEvents& events, std::size_t begin,
                   std::vector<dedup::Index::Found>& found);

  private:
    bool has_content(const dedup::Place& place, std::uint64_t content_hash);

    record::FingerprintKey key_;
    StoredEvent stored_event_;
    std::unordered_map<std::uint64_t, std::uint64_t> hashes_;  // content hash by place: many events may share one id
    std::vector<record::Fingerprint> ids_;
    std::vector<dedup::Index::Found> former_;
    std::string typed_;
};

}  // namespace weir::replica
