#include "replica/held_requests.h"

#include "base/check.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace weir::replica {

bool HeldRequests::hold(IngestRequest& request, const Throttle::Load& load) {
    if (request.hold_ms == 0 || (!by_stream_.contains(load.stream) && !throttle_.should_hold(load))) return false;
    const std::int64_t until_us = request.arrived_us + std::int64_t{request.hold_ms} * 1000;
    std::deque<Held>& queue = by_stream_[load.stream];
    for (auto earlier = queue.rbegin(); earlier != queue.rend() && earlier->until_us > until_us; ++earlier)
        earlier->until_us = until_us;
    queue.push_back({std::move(request), load, until_us});
    count_++;
    bytes_ += load.bytes;
    next_look_us_ = std::min(next_look_us_, until_us);
    return true;
}

std::optional<IngestRequest> HeldRequests::take_due(LogIndex next_entry, std::int64_t now_us) {
    const bool are_too_many = count_ > Throttle::delayed_max || bytes_ > Throttle::delayed_bytes_max;
    if (count_ == 0 || (now_us < next_look_us_ && !are_too_many)) return std::nullopt;
    std::deque<Held>* oldest = nullptr;
    std::int64_t next_us = INT64_MAX;
    const auto age_of = [](const Held& held) { return std::tie(held.request.arrived_us, held.load.stream); };
    for (auto& [stream, queue] : by_stream_) {
        Held& first = queue.front();
        first.load.index = next_entry;
        next_us = std::min(next_us, first.until_us);
        if (!are_too_many && now_us < first.until_us && throttle_.should_hold(first.load)) continue;
        if (oldest == nullptr || age_of(first) < age_of(oldest->front())) oldest = &queue;
    }
    next_look_us_ = oldest == nullptr ? next_us : INT64_MIN;
    if (oldest == nullptr) return std::nullopt;
    Held due = std::move(oldest->front());
    oldest->pop_front();
    // Many flows have a fixed cost per entry. So when a request reaches its deadline, the stream's requests that are
    // close to their own deadlines are released with it, and share its entry.
    for (auto next = oldest->begin(); now_us >= due.until_us && next != oldest->end() && next->until_us > now_us;
         ++next) {
        if (next->until_us - now_us > (next->until_us - next->request.arrived_us) / 4) break;
        next->until_us = now_us;
    }
    if (oldest->empty()) by_stream_.erase(due.load.stream);
    count_--;
    bytes_ -= due.load.bytes;
    CHECK((count_ == 0) == by_stream_.empty());
    due.request.hold_ms = 0;
    return std::move(due.request);
}

}  // namespace weir::replica
