#include "http/live/filter_thread.h"

#include "os/thread.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace weir::http {
namespace {

constexpr std::chrono::seconds rest_after{30};
constexpr std::int64_t step_us_max = 1'000'000;  // what tails give a step
constexpr std::int64_t start_ms_max = 10'000;    // for a worker, on a machine that is busy

class NoSink final : public query::ResultSink {
  public:
    bool columns(const std::vector<query::QueryColumn>&) override { return true; }
    bool row(const std::vector<store::Value>&) override { return true; }
};

}  // namespace

FilterThread::FilterThread(ServerParts parts, std::function<void(FilterDone&&)> done)
    : parts_(parts),
      pool_(parts.tail_queries != nullptr ? *parts.tail_queries : parts.queries),
      done_(std::move(done)) {
    thread_ = os::start_thread("weir-filter", [this] { run(); });
}

FilterThread::~FilterThread() {
    inbox_.close();
    if (thread_.joinable()) thread_.join();
}

void FilterThread::run() {
    bool resting = true;
    while (true) {
        if (waiting_.empty()) inbox_.wait_for(rest_after);
        inbox_.drain(waiting_);
        if (inbox_.closed()) return;
        if (waiting_.empty()) {
            if (!std::exchange(resting, true)) {
                pool_.rest();
                has_worker_ = false;
                readers_.clear();
            }
            continue;
        }
        resting = false;
        // The place of an unwanted one is free from here on.
        const auto unwanted = std::stable_partition(waiting_.begin(), waiting_.end(),
                                                    [](const FilterJob& job) { return !job.unwanted->load(); });
        for (auto job = unwanted; job != waiting_.end(); ++job)
            done_({.tail = job->tail});
        waiting_.erase(unwanted, waiting_.end());
        if (waiting_.empty()) continue;
        FilterJob job = take_next();
        done_(step(job));
    }
}

FilterJob FilterThread::take_next() {
    const std::int64_t now_us = parts_.clock.monotonic_us();
    const auto taken = [&](const FilterJob& job) {
        // A new tail may take as long as any: those that are known to be quick go first.
        return std::pair(of_callers_.of(job.who, now_us), of_tails_.of(job.tail, now_us, step_us_max));
    };
    const auto next = std::ranges::min_element(waiting_, {}, taken);
    FilterJob job = std::move(*next);
    waiting_.erase(next);
    return job;
}

void FilterThread::start_worker() {
    query::QueryRequest request;
    request.sql = "SELECT 1";
    request.timeout_ms = start_ms_max;
    NoSink sink;
    has_worker_ = pool_.run(request, sink).has_value();
}

Result<query::EventPage> FilterThread::evaluate(const FilterJob& job) {
    if (job.only_check) {
        TRY(query::check_where(pool_, job.query));
        return query::EventPage();
    }
    auto& reader = readers_[job.query.events.shard_dir];
    if (!reader) reader = TRY(query::EventReader::open(parts_.disk, job.query.events.shard_dir));
    return query::read_where(*reader, pool_, job.query);
}

FilterDone FilterThread::step(FilterJob& job) {
    if (!has_worker_) start_worker();
    FilterDone done{.tail = job.tail};
    job.query.now_ms = parts_.clock.wall_ms();
    const bool held_before = pool_.held();
    const std::int64_t began_us = parts_.clock.monotonic_us();
    done.page = evaluate(job);
    has_worker_ = done.page.has_value();  // an error may have cost it
    if (!job.only_check && !done.page && done.page.error().code != Errc::deadline)
        readers_.erase(job.query.events.shard_dir);
    const std::int64_t now_us = parts_.clock.monotonic_us();
    done.took_us = now_us - began_us;
    of_callers_.add(job.who, done.took_us, now_us);
    of_tails_.add(job.tail, done.took_us, now_us);
    done.held = held_before || pool_.held();
    return done;
}

}  // namespace weir::http
