// Estimates how much of a request each view of its stream reads. A view that counts by country cannot keep the long
// texts beside it, so the disk need not have room for that. Owner: the admission thread.
#pragma once

#include "base/ids.h"
#include "definitions/definitions.h"
#include "replica/ingest.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

namespace weir::shard {

// What a view reads of a stream.
struct ReadParts {
    std::set<std::size_t> columns;
    std::set<std::string> members;  // at the top of an event
};

class ViewBytes {
  public:
    // Returns a number for each view that reads only columns and members of the stream, from a sample of the events.
    std::vector<std::uint64_t> of(const std::shared_ptr<const apply::Definitions>& present,
                                  const replica::IngestRequest& request, std::int64_t now_ms);

  private:
    std::shared_ptr<const apply::Definitions> present_;
    std::map<ObjectId, std::vector<ReadParts>> parts_;  // by stream, then by view
};

}  // namespace weir::shard
