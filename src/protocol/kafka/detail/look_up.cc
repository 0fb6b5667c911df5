#include "kafka/detail/look_up.h"

#include "kafka/detail/broker.h"

#include <memory>
#include <utility>

namespace weir::kafka {

void look_up_offsets(const CallPtr& call, OffsetLookUps topics, FindOffset* find, WriteLookUps* answer) {
    const auto all = std::make_shared<OffsetLookUps>(std::move(topics));
    call->broker.catch_up([=](Freshness freshness) {
        call->broker.read([=](Tables& tables) {
            const Leadership now = call->broker.leadership();
            for (Topic<OffsetLookUp>& topic : *all) {
                const FoundTopic found = call->find_topic(topic.name, Need::read);
                for (OffsetLookUp& one : topic.partitions) {
                    if (const Code code = found.code_at(one.partition); code != Code::none) one.code = code;
                    if (one.code == Code::none) one.code = Broker::check_leader(now, one.current_epoch);
                    const bool gives_up = freshness != Freshness::current || call->broker.is_stopping();
                    if (one.code == Code::none && gives_up) one.code = Code::not_leader_or_follower;
                    if (one.code != Code::none) continue;
                    const auto stored = tables.partition(found.stream->id, one.partition);
                    const Result<query::FoundRecord> record =
                        stored ? find(*call, tables.disk, *stored.value(), one.wanted, now.epoch()) : stored.error();
                    if (record)
                        one.found = record.value();
                    else
                        one.code = tables.report(record.error());
                }
            }
            answer(*call, *all);
        });
    });
}

}  // namespace weir::kafka
