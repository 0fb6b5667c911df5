#include "kafka/detail/fetches.h"

#include "kafka/detail/broker.h"

#include <algorithm>

namespace weir::kafka {
namespace {

constexpr std::int32_t fetch_wait_ms_max = 30'000;
constexpr std::size_t fetch_budget_bytes_min = 64 * limits::kib;
constexpr std::int64_t buffers_kept_us = 1'000'000;
constexpr std::size_t reads_max = 2 * fetch_threads;  // each has reserved memory, and no thread waits for the loop

}  // namespace

void Fetches::start() {
    subscriber_ = broker_.parts.feed.new_subscriber();
    log::Watch watch;
    watch.told = [this](log::Changes&& changes) {
        std::ranges::sort(changes.streams);
        broker_.post([this, streams = std::move(changes.streams)] { on_changes(streams); });
    };
    broker_.parts.feed.watch(subscriber_, broker_.home(), std::move(watch));
}

void Fetches::stop() {
    broker_.parts.feed.watch(subscriber_, broker_.home(), {});
}

void Fetches::add(std::shared_ptr<Fetch> fetch) {
    const std::int64_t wait_us = std::int64_t{std::clamp(fetch->wait_ms, 0, fetch_wait_ms_max)} * 1000;
    const Due due{broker_.parts.clock.monotonic_us() + wait_us, ++last_number_};
    open_.emplace(due, Open{std::move(fetch)});
    queued_.push_back(due);
}

void Fetches::begin_reads() {
    for (; reading_ < reads_max && !queued_.empty(); queued_.pop_front()) {
        const Due due = queued_.front();
        Open& open = open_.at(due);
        Fetch& fetch = *open.fetch;
        const Leadership now = broker_.leadership();
        for (Topic<Fetch::Partition>& topic : fetch.topics) {
            for (Fetch::Partition& partition : topic.partitions)
                if (partition.code == Code::none) partition.code = Broker::check_leader(now, partition.epoch);
        }
        std::size_t bytes = fetch_bytes_max;
        while (bytes > 0 && !broker_.has_room_to_fetch(bytes))
            bytes = bytes > fetch_budget_bytes_min ? bytes / 2 : 0;
        open.memory = broker_.budget.lease(intake::Account::answers, bytes);
        open.is_starved = bytes == 0;
        open.is_outdated = false;
        const bool is_last = due.first <= broker_.parts.clock.monotonic_us() || fetch.call->is_abandoned;
        reading_++;
        broker_.read([this, due, bytes, is_last, running = open.fetch](Tables& tables) {
            const Fetch::Found found = running->read(tables, bytes);
            const bool ends = found == Fetch::Found::enough || (is_last && found == Fetch::Found::too_little);
            if (ends) running->answer();
            running->drop_records();
            broker_.post([this, due, ends, found] { on_read(due, ends, found); });
        });
    }
}

void Fetches::on_read(Due due, bool is_answered, Fetch::Found found) {
    reading_--;
    if (is_answered) return static_cast<void>(open_.erase(due));
    Open& open = open_.at(due);
    open.memory.resize(0);
    if (found == Fetch::Found::beyond_end) {
        return broker_.catch_up([this, due](Freshness freshness) {
            open_.at(due).fetch->beyond_end =
                freshness == Freshness::current ? Code::offset_out_of_range : Code::not_leader_or_follower;
            queued_.push_back(due);
        });
    }
    open.is_waiting = true;
    if (open.is_outdated) wake(due, open);
}

void Fetches::wake(Due due, Open& open) {
    open.is_outdated = true;
    if (std::exchange(open.is_waiting, false)) queued_.push_back(due);
}

void Fetches::on_changes(const std::vector<ObjectId>& streams) {
    const bool is_first = !std::exchange(is_watching_, true);  // nobody has told of the commits before it
    const auto has_changed = [&streams](ObjectId stream) { return std::ranges::binary_search(streams, stream); };
    for (auto& [due, open] : open_)
        if (is_first || std::ranges::any_of(open.fetch->streams, has_changed)) wake(due, open);
}

void Fetches::on_tick() {
    if (const std::int64_t now_us = broker_.parts.clock.monotonic_us(); now_us >= next_trim_us_) {
        next_trim_us_ = now_us + buffers_kept_us;
        buffers.trim();
    }
    const Leadership now = broker_.leadership();
    const bool has_moved = std::exchange(leadership_, {now.term, now.is_here}) != std::pair(now.term, now.is_here);
    for (auto& [due, open] : open_)
        if (has_moved || open.is_starved || open.fetch->call->is_abandoned) wake(due, open);
}

std::optional<std::uint64_t> Fetches::before_sleep() {
    const std::int64_t now_us = broker_.parts.clock.monotonic_us();
    auto next = open_.begin();
    for (; next != open_.end() && next->first.first <= now_us; ++next)
        wake(next->first, next->second);
    begin_reads();
    if (std::ranges::any_of(open_, [](const auto& open) { return open.second.is_waiting; })) broker_.home().hurry();
    if (next == open_.end()) return std::nullopt;
    return (next->first.first - now_us) / 1000 + 1;
}

}  // namespace weir::kafka
