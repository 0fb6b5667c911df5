// What the caller of a request may see of a consumer group: nothing that names a stream outside of its key's scope.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "kafka/detail/call.h"
#include "kafka/detail/tables.h"
#include "log/groups.h"

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>

namespace weir::kafka {

struct Committed {
    std::int64_t offset = -1;
    std::int32_t leader_epoch = -1;
    std::string metadata = {};
    ObjectId stream = {};
    std::int64_t at_ms = 0;
};

struct ShownOffsets {
    std::map<std::string, std::map<PartitionNo, Committed>, std::less<>> by_topic;
    bool has_hidden = false;
    std::set<ShardId> unnamed;  // shards that do not answer, in which the group has offsets that cannot be told
};

// Reads the offsets of one group after another. On a thread that reads; `call` and `tables` outlive it.
class OffsetReader {
  public:
    OffsetReader(const Call& call, Tables& tables);
    Result<ShownOffsets> read(std::string_view group) const;  // errors: as Tables::snapshot()

  private:
    const Call& call_;
    Tables& tables_;
    std::map<ObjectId, std::string> names_;  // "": it is hidden
};

// For a limited key, takes other topics out of the members' subscriptions and assignments. Bytes that only clients
// understand are left out, because they can name any topic.
void hide_other_topics(const Call& call, log::GroupGeneration& group);

}  // namespace weir::kafka
