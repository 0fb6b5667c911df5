// The topics that groups of the consumer protocol subscribe to: this node's catalog, or with several shards the last
// survey. No heartbeat waits for a survey, so a shard that is down delays none. Owner: the loop.
#pragma once

#include "base/ids.h"
#include "catalog/catalog.h"
#include "kafka/detail/consumer_groups.h"

#include <cstdint>
#include <memory>
#include <set>
#include <vector>

namespace weir::kafka {

class Broker;

class CatalogTopics final : public GroupTopics {
  public:
    explicit CatalogTopics(Broker& broker) : broker_(broker) {}

    std::uint64_t version() override;
    std::vector<log::GroupTopic> match(const log::ConsumerMember& member, const sql::StreamScope& scope) override;
    bool knows_all() override;

    void survey_if_due();

  private:
    void look();

    Broker& broker_;
    std::shared_ptr<const catalog::CatalogSnapshot> names_;
    std::set<ShardId> answering_;  // the shards whose streams in `names_` are current
    bool knows_all_ = false;
    std::uint64_t version_ = 0;
    std::int64_t next_survey_us_ = 0;
};

}  // namespace weir::kafka
