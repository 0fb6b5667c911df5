#include "http/detail/workers.h"

#include "base/limits.h"
#include "os/heap.h"
#include "os/thread.h"
#include "query/answers.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <tuple>
#include <utility>

namespace weir::http {
namespace {

constexpr std::size_t read_here_bytes_max = 4 * limits::kib;  // takes the loop less than to hear of it from a thread
constexpr std::size_t waiting_write_bytes_max = 32 * limits::mib;  // of one target
constexpr std::int64_t slow_query_us = 250'000;
constexpr std::int64_t overtaking_factor = 4;  // so that equally heavy customers do not overtake each other

void inflate_body(Call& call) {
    const Coding coding = std::exchange(call.coding, Coding::identity);
    if (coding == Coding::identity || call.body.empty()) return;
    auto plain = intake::inflated(call.body, coding, call.route->body_bytes_max);
    if (plain)
        call.body = std::move(plain).value();
    else
        call.unreadable = std::move(plain).error();
}

}  // namespace

Workers::Workers(const RouteContext& context, std::shared_ptr<Mailbox> mailbox, std::size_t threads,
                 std::size_t waiting_max)
    : context_(context), mailbox_(std::move(mailbox)), waiting_max_(waiting_max) {
    spools_.budget = context.parts.queries.spill_budget();
    const std::size_t n = std::max<std::size_t>(threads, 1) * 2;
    for (std::size_t i = 0; i < n; ++i)
        workers_.push_back(std::make_unique<Worker>());
    for (std::size_t i = 0; i < n; ++i) {
        (is_for_queries(i) ? free_queries_ : free_control_).push_back(i);
        workers_[i]->thread = os::start_thread(concat("weir-http-", i), [this, i] { run(i); });
    }
}

bool Workers::submit(Job&& job) {
    if (auto* call = std::get_if<std::shared_ptr<Call>>(&job)) {
        Call& c = **call;
        const bool is_short = c.coding == Coding::identity && c.body.size() + c.query.size() <= read_here_bytes_max;
        if (!c.is_query() && !c.write && is_short) classify(c);
        if (c.write) return submit_write(std::move(*call));
        if (c.is_query()) return submit_query(std::move(*call));
    }
    if (free_control_.empty() && control_.size() >= waiting_max_) return false;
    control(std::move(job));
    return true;
}

void Workers::control(Job&& job) {
    if (free_control_.empty()) return control_.push_back(std::move(job));
    workers_[free_control_.back()]->inbox.post(std::move(job));
    free_control_.pop_back();
}

// One target's writes take half of the line at most, and leave memory for the bodies of other requests.
bool Workers::submit_write(std::shared_ptr<Call>&& call) {
    std::size_t own = 0, own_bytes = 0;
    for (const std::shared_ptr<Call>& waiting : writes_) {
        if (waiting->write->target != call->write->target) continue;
        own++;
        own_bytes += waiting->body.capacity();
    }
    const bool has_place = own + writes_.size() < 2 * waiting_max_ && own_bytes < waiting_write_bytes_max;
    if (!has_place && !write_turns_.may_begin(*call->write)) return false;
    writes_.push_back(std::move(call));
    start_writes();
    return true;
}

void Workers::start_writes() {
    std::erase_if(writes_, [this](const std::shared_ptr<Call>& call) {
        if (!write_turns_.may_begin(*call->write)) return false;
        write_turns_.begin(*call->write);
        writers_.post([this, call] {
            handle(call);
            mailbox_->post(WriteEnded{call});
        });
        return true;
    });
}

void Workers::on_written(const Call& call) {
    write_turns_.end(*call.write);
    start_writes();
}

bool Workers::submit_query(std::shared_ptr<Call>&& call) {
    if (may_start(*call, free_queries_.size())) {
        start_query(free_queries_.back(), std::move(call));
        free_queries_.pop_back();
        return true;
    }
    if (!has_place_in_line(*call)) return false;
    queries_.push_back(std::move(call));
    return true;
}

bool Workers::has_place_in_line(const Call& call) const {
    const auto own = static_cast<std::size_t>(std::ranges::count(queries_, call.who, &Call::who));
    if (own >= waiting_max_ - queries_.size()) return false;
    if (call.grant == nullptr) return true;
    const auto tokens = std::ranges::count_if(queries_, [](const auto& one) { return one->grant != nullptr; });
    return own + static_cast<std::size_t>(tokens) < waiting_max_ / 2;
}

std::size_t Workers::running_of(const std::string& who) const {
    return static_cast<std::size_t>(std::ranges::count_if(
        workers_, [&](const auto& worker) { return worker->query != nullptr && worker->query->who == who; }));
}

bool Workers::may_start(const Call& call, std::size_t free) const {
    const std::size_t running = running_of(call.who);
    if (call.grant == nullptr) return running == 0 ? free > 0 : free > 1 && running < each_max();
    const auto tokens = static_cast<std::size_t>(std::ranges::count_if(
        workers_, [](const auto& worker) { return worker->query != nullptr && worker->query->grant != nullptr; }));
    const std::size_t share = std::max<std::size_t>(workers_.size() / 5, 1);
    if (tokens == share) return free > 1 && running == 0 && may_overtake(call);
    return tokens == 0 ? free > 0 : free > 1 && tokens + (running == 0 ? 0 : 1) < share;
}

bool Workers::may_overtake(const Call& call) const {
    const std::int64_t now_us = context_.parts.clock.monotonic_us();
    return std::ranges::all_of(workers_, [&](const auto& worker) {
        if (worker->query == nullptr || worker->query->grant == nullptr) return true;
        const std::int64_t running_us = now_us - worker->began_us;
        const std::int64_t used_us = taken_.of(worker->query->who, now_us) + running_us;
        return running_us >= slow_query_us && taken_.of(call.who, now_us) * overtaking_factor < used_us;
    });
}

void Workers::start_query(std::size_t worker, std::shared_ptr<Call>&& call) {
    workers_[worker]->query = call;
    workers_[worker]->began_us = context_.parts.clock.monotonic_us();
    workers_[worker]->inbox.post(std::move(call));
}

void Workers::on_free(std::size_t worker) {
    if (is_for_queries(worker)) {
        const std::shared_ptr<Call> done = std::exchange(workers_[worker]->query, nullptr);
        const std::int64_t now_us = context_.parts.clock.monotonic_us();
        taken_.add(done->who, now_us - workers_[worker]->began_us, now_us);
        return start_next_query(worker);
    }
    free_control_.push_back(worker);
    if (control_.empty()) return;
    Job next = std::move(control_.front());
    control_.pop_front();
    control(std::move(next));
}

void Workers::start_next_query(std::size_t worker) {
    const std::int64_t now_us = context_.parts.clock.monotonic_us();
    const auto claim = [&](const std::shared_ptr<Call>& call) {
        return std::tuple(!may_start(*call, free_queries_.size() + 1), running_of(call->who),
                          taken_.of(call->who, now_us));
    };
    const auto next = std::ranges::min_element(queries_, {}, claim);
    if (next == queries_.end() || !may_start(**next, free_queries_.size() + 1)) return free_queries_.push_back(worker);
    std::shared_ptr<Call> call = std::move(*next);
    queries_.erase(next);
    start_query(worker, std::move(call));
}

void Workers::expire(std::int64_t now_us) {
    const auto late = std::stable_partition(queries_.begin(), queries_.end(), [&](const std::shared_ptr<Call>& call) {
        return call->query_deadline_us > now_us;
    });
    // To say so takes no time: the handler sees the clock first of all.
    for (auto call = late; call != queries_.end(); ++call)
        control(std::move(*call));
    queries_.erase(late, queries_.end());
    // The running queries may have become slow enough to be overtaken.
    if (free_queries_.empty()) return;
    const std::size_t worker = free_queries_.back();
    free_queries_.pop_back();
    start_next_query(worker);
}

std::vector<std::shared_ptr<Call>> Workers::take_waiting(const std::string& who, RouteId route) {
    std::vector<std::shared_ptr<Call>> out;
    std::erase_if(control_, [&](Job& job) {
        auto* call = std::get_if<std::shared_ptr<Call>>(&job);
        if (call == nullptr || (*call)->who != who || (*call)->route->id != route) return false;
        out.push_back(std::move(*call));
        return true;
    });
    return out;
}

Workers::~Workers() {
    for (auto& worker : workers_)
        worker->inbox.close();
    for (auto& worker : workers_)
        if (worker->thread.joinable()) worker->thread.join();
}

void Workers::handle(const std::shared_ptr<Call>& call) {
    const auto reply = std::make_shared<Reply>(*mailbox_, *call, context_.parts.clock, spools_);
    handle_call(context_, *call, *reply);
    if (reply->has_rest()) senders_.post([call, reply] { reply->send_rest(); });  // the reply refers to the call
}

void Workers::run(std::size_t index) {
    std::vector<Job> jobs;
    os::Inbox<Job>& inbox = workers_[index]->inbox;
    while (true) {
        inbox.wait_for(std::chrono::seconds(60));
        jobs.clear();
        inbox.drain(jobs);
        if (jobs.empty() && inbox.closed()) return;
        for (Job& job : jobs) {
            if (auto* read = std::get_if<ReadAnswer>(&job)) {
                const shard::Handle& shard = *read->shard;
                mailbox_->post(AnswerRead{read->connection, query::read_answer(context_.parts.disk, shard.data_dir(),
                                                                               shard.id(), read->offset)});
            } else if (std::holds_alternative<ReturnMemory>(job)) {
                os::return_freed_memory();
            } else {
                auto& call = std::get<std::shared_ptr<Call>>(job);
                inflate_body(*call);
                const bool is_unclassified = !call->is_query() && !call->unreadable;
                if (is_unclassified) classify(*call);
                if (is_unclassified && (call->is_query() || call->write)) {
                    mailbox_->post(QueryFound{std::move(call)});
                } else {
                    handle(call);
                }
            }
            mailbox_->post(WorkerFree{index});
        }
    }
}

}  // namespace weir::http
