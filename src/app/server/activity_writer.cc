#include "server/activity_writer.h"

#include "log/entry.h"
#include "os/clock.h"
#include "os/thread.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <future>
#include <memory>
#include <utility>

namespace weir::server {
namespace {

constexpr std::int64_t sums_every_us = 10'000'000;
constexpr std::chrono::milliseconds store_wait_max{5'000}, end_look_every{50};

Usage usage_since(const Usage& before, const Usage& now) {
    return {now.events - before.events, now.bytes - before.bytes, now.queries - before.queries,
            now.query_us - before.query_us, now.throttled - before.throttled};
}

}  // namespace

ActivityWriter::ActivityWriter(auth::Activity& activity, catalog::Catalog& catalog, Clock& clock, std::string node)
    : activity_(activity), catalog_(catalog), clock_(clock), node_(std::move(node)), run_(os::random_u64()) {
    activity_.set_store([this] { store(); });
    thread_ = os::start_thread("weir-activity", [this] { run(); });
}

void ActivityWriter::stop() {
    if (is_ending_.exchange(true)) return;
    store();
    has_ended_ = true;
    asked_.advance(UINT64_MAX);
    served_.advance(UINT64_MAX);
    thread_.join();
}

void ActivityWriter::store() {
    const std::uint64_t number = ++requests_;
    asked_.advance(number);
    served_.wait_for(number, store_wait_max);
}

void ActivityWriter::run() {
    std::int64_t sums_at_us = clock_.monotonic_us() + sums_every_us;
    for (std::uint64_t number = 0; number != UINT64_MAX;) {
        const std::int64_t left_ms = std::max<std::int64_t>(sums_at_us - clock_.monotonic_us(), 0) / 1000;
        asked_.wait_for(number + 1, std::chrono::milliseconds(left_ms + 1));
        number = asked_.value();
        const bool is_due = clock_.monotonic_us() >= sums_at_us;
        if (is_due) sums_at_us = clock_.monotonic_us() + sums_every_us;
        if (!has_ended_) write(is_due || is_ending_);
        served_.advance(number);
    }
}

void ActivityWriter::write(bool with_sums) {
    if (!catalog_.home().serves_writes() || !send_unsent()) return;
    log::ActivityRows section{node_, run_, last_number_ + 1, activity_.take_audit(with_sums), {}};
    if (with_sums) {
        for (const UsageRow& total : activity_.totals())
            if (const Usage before = std::exchange(written_[total.key], total.usage); before != total.usage)
                section.usage.push_back({total.key, usage_since(before, total.usage)});
        for (const std::string& name : activity_.forget_removed())
            written_.erase(name);
    }
    if (section.audit.empty() && section.usage.empty()) return;
    ++last_number_;
    unsent_ = log::encode_section(section);
    send_unsent();
}

// False: it has to be sent again. Apply takes each number once.
bool ActivityWriter::send_unsent() {
    if (unsent_.empty()) return true;
    const auto applied = std::make_shared<std::promise<bool>>();
    std::future<bool> is_stored = applied->get_future();
    const auto tell = [applied](LogIndex, const Status& status) { applied->set_value(status.has_value()); };
    if (!catalog_.home().propose({unsent_, tell})) return false;
    while (is_stored.wait_for(end_look_every) != std::future_status::ready)
        if (has_ended_) return false;
    if (!is_stored.get()) return false;
    std::string().swap(unsent_);
    return true;
}

}  // namespace weir::server
