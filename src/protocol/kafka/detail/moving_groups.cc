#include "kafka/detail/moving_groups.h"

#include "catalog/mirrored_topics.h"
#include "kafka/detail/broker.h"

#include <algorithm>
#include <cstdint>

namespace weir::kafka {
namespace {

// Retries end early, because the client's heartbeats are queued behind its request. A single answer may take longer,
// so that a slow source can still succeed.
constexpr std::int64_t position_retries_us = 2'000'000, position_answer_us = 20'000'000;

struct PositionRequest {
    Broker& broker;
    catalog::Revised question;
    std::int64_t began_us = 0;
    bool is_optional = false;
    std::function<void(bool)> done;
    std::string name = {};

    void send() {
        name = concat(catalog::group_request_prefix, question.id, '.', catalog::random_id());
        broker.propose(log::ObjectPut{catalog::connector_state_kind, name, question.body()},
                       [sent = *this](LogIndex, const Status& stored) {
                           stored ? sent.broker.soon(sent) : sent.done(sent.is_optional);
                       });
    }

    void operator()() {
        const catalog::Revised answer =
            catalog::find_object(*broker.parts.catalog.snapshot()->objects, catalog::connector_state_kind, name);
        const std::int64_t waited_us = broker.is_stopping() ? INT64_MAX : broker.parts.clock.monotonic_us() - began_us;
        if (answer.revision == 1 && waited_us < (is_optional ? position_retries_us : position_answer_us))
            return broker.soon(*this);
        broker.propose(log::ObjectDrop{catalog::connector_state_kind, name}, [](LogIndex, const Status&) {});
        const bool is_copied = answer.revision > 1 ? answer.text.empty() : is_optional;
        if (is_copied || waited_us >= position_retries_us) return done(is_copied);
        is_optional = false;  // the source has answered, so its next answer is required
        send();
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

void await_copied_position(Broker& broker, const std::string& source_id, const std::string& group, bool is_optional,
                           const std::function<void(bool)>& done) {
    const auto objects = broker.parts.catalog.snapshot()->objects;
    if (catalog::states_with_prefix(*objects, catalog::group_request_prefix).size() >= catalog::group_requests_max)
        return done(is_optional);
    PositionRequest{broker, {1, source_id, group}, broker.parts.clock.monotonic_us(), is_optional, done}.send();
}

}  // namespace weir::kafka
