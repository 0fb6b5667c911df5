#include "kafka/detail/moving_groups.h"

#include "catalog/mirrored_topics.h"
#include "kafka/detail/broker.h"

#include <algorithm>
#include <cstdint>

namespace weir::kafka {
namespace {

constexpr std::int64_t copied_position_wait_us = 3'000'000;  // the member's heartbeats wait behind its request

struct PositionRequest {
    Broker& broker;
    std::string name;
    std::int64_t until_us = 0;
    std::function<void(bool)> done;

    void operator()() const {
        const bool is_answered =
            catalog::find_object(*broker.parts.catalog.snapshot()->objects, catalog::connector_state_kind, name)
                .revision > 1;
        if (!is_answered && broker.parts.clock.monotonic_us() < until_us && !broker.is_stopping())
            return broker.soon(*this);
        broker.propose(log::ObjectDrop{catalog::connector_state_kind, name}, [](LogIndex, const Status&) {});
        done(is_answered);
    }
};

}  // namespace

void drop_sources_left(const catalog::CatalogSnapshot& present, const ShownOffsets& offsets,
                       std::set<std::string>& sources) {
    const auto is_copied = [](const auto& one) { return one.second.leader_epoch == log::copied_offset_epoch; };
    for (const auto& [topic, partitions] : offsets.by_topic)
        if (const auto mark = catalog::find_topic_mark(present, topic);
            mark && !std::ranges::all_of(partitions, is_copied))
            sources.erase(mark->source_id);
}

void await_copied_position(Broker& broker, const std::string& source_id, const std::string& group,
                           const std::function<void(bool)>& done) {
    const auto objects = broker.parts.catalog.snapshot()->objects;
    if (catalog::states_with_prefix(*objects, catalog::group_request_prefix).size() >= catalog::group_requests_max)
        return done(false);
    const PositionRequest request{broker, concat(catalog::group_request_prefix, source_id, '.', catalog::random_id()),
                                  broker.parts.clock.monotonic_us() + copied_position_wait_us, done};
    broker.propose(
        log::ObjectPut{catalog::connector_state_kind, request.name, catalog::Revised{1, source_id, group}.body()},
        [request](LogIndex, const Status& stored) { stored ? request() : request.done(false); });
}

}  // namespace weir::kafka
