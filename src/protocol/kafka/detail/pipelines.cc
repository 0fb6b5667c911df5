#include "kafka/detail/pipelines.h"

#include "base/wire.h"
#include "record/batch.h"

#include <cstring>
#include <functional>
#include <string>

namespace weir::kafka {
namespace {

// Sequence numbers wrap around to 0.
bool is_later_sequence(std::int32_t sequence, std::int32_t than) {
    const std::int64_t ahead = (std::int64_t{sequence} - than) & INT32_MAX;
    return ahead > 0 && ahead <= INT32_MAX / 2;
}

}  // namespace

Pipelines::Sent Pipelines::on_sent(std::string_view connection, std::string_view topic, std::int32_t partition,
                                   std::string_view batch) {
    record::BatchHeader header{};
    if (batch.size() < sizeof header) return {};
    std::memcpy(&header, batch.data(), sizeof header);
    if (header.producer_id < 0) return {};
    std::string name;
    WireWriter out(name);
    out.bytes(connection);
    out.bytes(topic);
    out.i32(partition);
    out.i64(header.producer_id);
    out.i32(header.producer_epoch);
    if (last_.size() >= 2 * kept_)
        std::erase_if(last_, [this](const auto& one) { return one.second.number + kept_ <= last_number_; });
    Sent sent{std::hash<std::string>()(name), ++last_number_};
    const auto [last, is_first] = last_.try_emplace(sent.pipeline);
    sent.follows_unstored = !is_first && is_later_sequence(header.base_sequence, last->second.sequence);
    last->second = {header.base_sequence, sent.number};
    return sent;
}

void Pipelines::on_stored(const Sent& sent) {
    const auto last = last_.find(sent.pipeline);
    if (last != last_.end() && last->second.number == sent.number) last_.erase(last);
}

}  // namespace weir::kafka
