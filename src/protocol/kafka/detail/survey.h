// The topics and leaders of all shards. A request that can name a topic of another shard gets a new survey first.
//
//   call:    log u32 | index u64, of the definitions that the asker has
//   answer:  term u64 | leader | log u32 | index u64 | has streams u8 |
//            {id u64 | created at i64 | name | statement | is flow u8; if so: kind u8 | state | count u32, {source
//            u64}}
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "catalog/catalog.h"
#include "kafka/requests.h"
#include "kafka/server.h"

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>

namespace weir::kafka {

class Broker;

struct Survey {
    struct Shard {
        bool has_answered = false;  // if not, it has no leader, and its names are those of an earlier survey
        Leadership leadership = {};
        std::uint32_t log = 0;
        std::shared_ptr<const catalog::CatalogSnapshot> names = std::make_shared<catalog::CatalogSnapshot>();
    };
    std::map<ShardId, Shard> shards;                        // this node's too
    std::shared_ptr<const catalog::CatalogSnapshot> names;  // streams of all of them

    bool is_silent(ShardId shard) const { return shards.contains(shard) && !shards.at(shard).has_answered; }
};
using SurveyPtr = std::shared_ptr<const Survey>;

// Both block. `previous` may be null.
SurveyPtr take_survey(const Broker& broker, const SurveyPtr& previous);
Result<std::string> answer_survey(const Broker& broker, std::string_view call);

}  // namespace weir::kafka
