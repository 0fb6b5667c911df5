// The parent side: workers are spawned when they are needed, kept while they behave, killed when they do not.
#include "query/pool.h"

#include "base/check.h"
#include "base/reason.h"
#include "obs/log.h"
#include "os/clock.h"
#include "os/process.h"
#include "query/spill_budget.h"
#include "query/tables.h"
#include "query/wire.h"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <csignal>
#include <deque>
#include <mutex>
#include <optional>
#include <poll.h>
#include <sys/socket.h>
#include <utility>

namespace weir::query {
namespace {

constexpr int worker_nice = 5;
constexpr std::int64_t timeout_ms_max = 86'400'000;  // a day: an admin's "without limit"
constexpr int reap_ms = 1'000;                       // a killed process is gone in far less

struct Worker {
    std::unique_ptr<SpillGrant> spill;  // may be null. Before the child, which is gone when its space returns
    os::Child child;
    FrameBuffer frames{answer_bytes_max};
};

constexpr std::int64_t line_every_us = 60'000'000;
constexpr std::int64_t look_us = 50'000;  // how often a caller is asked whether it still wants the result

enum class Wait : std::uint8_t { ready, deadline, gone, unwanted };

// What became of one exchange with a worker.
struct Exchange {
    Result<QuerySummary> result = Error{};
    bool reusable = false;      // at a frame's border, waiting for the next query
    bool only_scanned = false;  // it had a pushed scan, and the caller has got nothing yet
};

class WorkerPool final : public Pool {
  public:
    explicit WorkerPool(PoolOptions options) : options_(std::move(options)) { CHECK(options_.workers_max > 0); }

    ~WorkerPool() override {
        stop();
        std::unique_lock lock(mutex_);
        changed_.wait(lock, [&] { return calls_ == 0; });
    }

    Result<QuerySummary> run(const QueryRequest& request, ResultSink& sink) override {
        std::size_t bytes = request.sql.size();
        for (const OwnedValue& value : request.parameters)
            bytes += value.text.size() + 16;
        if (bytes > request_bytes_max) return Error{Errc::too_large, "statement and parameters have more than 16 MiB"};
        QueryRequest bounded = request;
        const std::size_t brought_bytes = size_of(request.tables);  // the caller limits these
        for (TableRows& table : mentioned_tables(options_.server_tables, request.sql, request.scope, request.is_admin))
            bounded.tables.push_back(std::move(table));
        if (size_of(bounded.tables) - brought_bytes > request_bytes_max)
            return Error{Errc::too_large, "the rows of the system tables have more than 16 MiB"};
        bounded.timeout_ms = std::clamp<std::int64_t>(request.timeout_ms, 1, timeout_ms_max);
        const std::int64_t deadline_us = now_us() + bounded.timeout_ms * 1000;
        const CallGuard guard(*this);
        Exchange exchange = TRY(ask(bounded, true, deadline_us, sink));
        // A scan works on whole blocks and cannot spill them. SQLite alone is slower, but needs less memory.
        if (!exchange.result && exchange.only_scanned && exchange.result.error().reason == Reason::out_of_memory)
            exchange = TRY(ask(bounded, false, deadline_us, sink));
        if (!exchange.result && ends_worker(exchange.result.error().code)) tell_operator(exchange.result.error());
        if (!exchange.result && options_.on_damage) {
            const Error& error = exchange.result.error();
            const bool lacks_file = error.code == Errc::io && error.os_errno == ENOENT;
            if (error.code == Errc::corrupt || lacks_file) options_.on_damage(error);
        }
        return std::move(exchange.result);
    }

    std::span<const ServerTable> server_tables() const override { return options_.server_tables; }
    std::shared_ptr<SpillBudget> spill_budget() const override { return options_.spill; }

    void stop() override {
        {
            const std::lock_guard lock(mutex_);
            stopping_ = true;
            for (const auto& worker : workers_)
                worker->child.kill();
            changed_.notify_all();
        }
        rest();  // those that nobody uses go now; the others when their calls end
    }

    void hold(bool on) override {
        const std::lock_guard lock(mutex_);
        held_ = on;
        changed_.notify_all();
    }

    bool held() const override {
        const std::lock_guard lock(mutex_);
        return held_;
    }

    void rest() override {
        std::vector<std::unique_ptr<Worker>> unused;  // reaped outside of the lock
        const std::lock_guard lock(mutex_);
        while (!idle_.empty())
            unused.push_back(take(idle_.back()));
    }

    std::uint32_t running() const override {
        const std::lock_guard lock(mutex_);
        return running_;
    }

  private:
    // Counts a call in flight, so that the destructor can wait for it.
    class CallGuard {
      public:
        explicit CallGuard(WorkerPool& pool) : pool_(pool) {
            const std::lock_guard lock(pool_.mutex_);
            ++pool_.calls_;
        }
        ~CallGuard() {
            const std::lock_guard lock(pool_.mutex_);
            --pool_.calls_;
            pool_.changed_.notify_all();
        }
        CallGuard(const CallGuard&) = delete;
        CallGuard& operator=(const CallGuard&) = delete;

      private:
        WorkerPool& pool_;
    };

    std::int64_t now_us() { return os::RealClock().monotonic_us(); }
    bool stopping() {
        const std::lock_guard lock(mutex_);
        return stopping_;
    }
    static Error stopped() { return {Errc::shutting_down, "this node is stopping"}; }

    // Out of the pool. Under the lock.
    std::unique_ptr<Worker> take(const Worker* wanted) {
        const auto found = std::ranges::find(workers_, wanted, [](const auto& owned) { return owned.get(); });
        CHECK(found != workers_.end());
        std::unique_ptr<Worker> worker = std::move(*found);
        workers_.erase(found);
        std::erase(idle_, wanted);
        return worker;
    }

    // Alive, and not saying anything unasked.
    static bool waits_quietly(const Worker& worker) {
        char byte = 0;
        const ssize_t got = ::recv(worker.child.socket(), &byte, 1, MSG_PEEK | MSG_DONTWAIT);
        return got < 0 && (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR);
    }

    Result<Worker*> acquire(std::int64_t deadline_us, ResultSink& sink) {
        std::vector<std::unique_ptr<Worker>> dead;  // reaped outside of the lock
        {
            std::unique_lock lock(mutex_);
            const auto has_room = [&] {
                return stopping_ || (!held_ && (!idle_.empty() || workers_.size() + spawning_ < options_.workers_max));
            };
            if (!has_room() || !waiting_.empty()) {
                if (waiting_.size() >= options_.waiting_max)
                    return Error{Errc::overloaded, "too many queries are waiting"};
                // First come, first served: who asks again at once stands behind those that wait.
                const std::uint64_t ticket = next_ticket_++;
                waiting_.push_back(ticket);
                const auto available = [&] { return stopping_ || (waiting_.front() == ticket && has_room()); };
                bool came = false, wanted = true;
                while (!came && wanted) {
                    const std::int64_t left_us = deadline_us - now_us();
                    if (left_us <= 0) break;
                    came = changed_.wait_for(lock, std::chrono::microseconds(std::min(left_us, look_us)), available);
                    lock.unlock();  // the caller's own affairs
                    wanted = sink.wanted();
                    lock.lock();
                    came = came && available();
                }
                std::erase(waiting_, ticket);
                changed_.notify_all();  // the next one is the first now
                if (!wanted) return cancelled();
                if (!came) return Error{Errc::deadline, "the query ran out of time while it waited for its turn"};
            }
            if (stopping_) return stopped();
            ++running_;
            while (!idle_.empty()) {
                // One may have died while nobody looked (an operator's kill, the kernel short of memory).
                if (waits_quietly(*idle_.back())) {
                    Worker* worker = idle_.back();
                    idle_.pop_back();
                    return worker;
                }
                dead.push_back(take(idle_.back()));
            }
            ++spawning_;
        }
        dead.clear();
        auto spawned = spawn();  // outside of the lock: it takes milliseconds
        const std::lock_guard lock(mutex_);
        --spawning_;
        if (!spawned || stopping_) {
            --running_;
            changed_.notify_all();
            if (!spawned) return std::move(spawned).error();
            return stopped();
        }
        workers_.push_back(std::move(spawned).value());
        return workers_.back().get();
    }

    Result<std::unique_ptr<Worker>> spawn() {
        os::SpawnOptions options;
        options.program = options_.program;
        options.arguments = {"weir",  "sql-worker",      "--fd", std::to_string(options.socket_number),
                             "--dir", options_.shard_dir};
        options.nice = worker_nice;
        options.sees_secrets = false;
        std::unique_ptr<SpillGrant> spill;
        // On a full disk there may be no file, and queries that fit into memory must still run.
        if (auto file =
                options_.spill ? os::UnnamedFile::create(options_.spill->dir) : Result<os::UnnamedFile>(Error{})) {
            spill = std::make_unique<SpillGrant>(options_.spill, std::move(file).value());
            options.file = spill->fd();
        }
        auto child = os::Child::spawn(options);
        if (!child)
            return Error{Errc::io, "cannot start a process for the query: " + child.error().detail,
                         child.error().os_errno};
        auto worker = std::make_unique<Worker>(Worker{std::move(spill), std::move(child).value()});
        const std::string hello =
            hello_frame({options_.worker_memory_bytes, options_.fingerprint_key.seed, options_.worker_threads});
        if (!send_all(*worker, hello, now_us() + std::int64_t{reap_ms} * 1000))
            return Error{Errc::io, "the query's process did not start"};
        return worker;
    }

    // Of a disk that cannot be read the caller alone would hear, who can do nothing about it.
    void tell_operator(const Error& error) {
        {
            const std::lock_guard lock(mutex_);
            const std::int64_t now = now_us();
            if (now < next_line_us_) return;
            next_line_us_ = now + line_every_us;
        }
        obs::log(obs::Level::error, "query_failed",
                 {{"error", error.detail}, {"try", "weir doctor, once the server is stopped"}});
    }

    void release(Worker* worker, bool reusable) {
        std::unique_ptr<Worker> dead;  // killed and reaped outside of the lock
        {
            const std::lock_guard lock(mutex_);
            if (reusable && !stopping_)
                idle_.push_back(worker);
            else
                dead = take(worker);
        }
        dead.reset();
        const std::lock_guard lock(mutex_);
        --running_;  // only now: a worker that was killed may have read until it was reaped
        changed_.notify_all();
    }

    // Waits until the socket can be read or written. `sink`, where there is one, is asked meanwhile.
    Wait wait_for(const Worker& worker, short events, std::int64_t until_us, ResultSink* sink) {
        while (true) {
            const std::int64_t left_us = until_us - now_us();
            if (left_us <= 0) return Wait::deadline;
            pollfd watched{worker.child.socket(), events, 0};
            const int ready = ::poll(&watched, 1, static_cast<int>((std::min(left_us, look_us) + 999) / 1000));
            if (ready > 0) return Wait::ready;
            if (ready < 0 && errno != EINTR) return Wait::gone;
            if (sink != nullptr && !sink->wanted()) return Wait::unwanted;
        }
    }

    bool send_all(Worker& worker, std::string_view bytes, std::int64_t until_us) {
        while (!bytes.empty()) {
            const ssize_t sent = ::send(worker.child.socket(), bytes.data(), bytes.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
            if (sent > 0) {
                bytes.remove_prefix(static_cast<std::size_t>(sent));
            } else if (sent < 0 && (errno == EAGAIN || errno == EWOULDBLOCK)) {
                if (wait_for(worker, POLLOUT, until_us, nullptr) != Wait::ready) return false;
            } else if (sent == 0 || errno != EINTR) {
                return false;
            }
        }
        return true;
    }

    Result<Exchange> ask(QueryRequest& request, bool pushes_down, std::int64_t deadline_us, ResultSink& sink) {
        Worker* worker = TRY(acquire(deadline_us, sink));
        request.timeout_ms = std::max<std::int64_t>((deadline_us - now_us()) / 1000, 1);
        const std::int64_t kill_us = deadline_us + options_.grace_ms * 1000;
        if (!pushes_down) (void)send_all(*worker, scan_frame({}), kill_us);  // if it is gone, converse() says why
        Result<Exchange> conversed = converse(*worker, request, kill_us, sink);
        if (!conversed) worker->child.kill();
        Exchange exchange = conversed ? std::move(conversed).value() : Exchange{std::move(conversed).error()};
        worker->frames.clear();
        release(worker, exchange.reusable && (!worker->spill || worker->spill->clear(worker->child)));
        return exchange;
    }

    // After an error the worker is of no more use: it still computes, or cannot be trusted.
    Result<Exchange> converse(Worker& worker, const QueryRequest& request, std::int64_t kill_us, ResultSink& sink) {
        if (!send_all(worker, query_frame(request), kill_us)) return Exchange{why_gone(worker, kill_us)};
        std::vector<QueryColumn> columns;
        std::vector<store::Value> values;
        PartsReader parts;
        std::int64_t rows = 0;
        bool only_scanned = false, may_extend = request.extends_timeout;
        while (true) {
            if (rows > limits::sql_first_rows && std::exchange(may_extend, false))
                kill_us += limits::sql_long_result_ms * 1000;
            const std::optional<Frame> frame = TRY(worker.frames.next());
            if (!frame) {
                const Wait came = receive(worker, kill_us, sink);
                if (came == Wait::unwanted) return cancelled();
                if (came != Wait::ready) return Exchange{why_gone(worker, kill_us), false, only_scanned};
                continue;
            }
            if (parts.is_amid_row() && frame->type != FrameType::part) return unexpected();
            switch (frame->type) {
                case FrameType::columns:
                    if (!std::exchange(columns, TRY(read_columns(frame->body))).empty()) return unexpected();
                    only_scanned = false;
                    if (!sink.columns(columns)) return cancelled();
                    break;
                case FrameType::rows:
                    if (columns.empty()) return unexpected();
                    for (RowsReader reader(frame->body, columns.size()); TRY(reader.next(values));) {
                        if (++rows > request.rows_max) return unexpected();
                        if (!sink.row(values)) return cancelled();
                    }
                    break;
                case FrameType::part:
                    if (!parts.is_amid_row() && ++rows > request.rows_max) return unexpected();
                    if (!sink.part(TRY(parts.next(frame->body, columns.size())))) return cancelled();
                    break;
                case FrameType::scan:
                    if (frame->body.size() != sizeof(std::uint64_t) + 1) return unexpected();
                    only_scanned = columns.empty();
                    if (options_.on_scan)
                        options_.on_scan(ObjectId::from_packed(WireReader(frame->body).u64()), frame->body.back() != 0);
                    break;
                case FrameType::spill:
                    if (!worker.spill) return unexpected();
                    grow_spill_file(worker, kill_us, sink);
                    break;
                case FrameType::done: {
                    const Done done = TRY(read_done(frame->body));
                    if (columns.empty()) return unexpected();
                    if (done.met_damaged_column_file && options_.on_damaged_column_file)
                        options_.on_damaged_column_file();
                    return Exchange{QuerySummary{done.applied, done.truncated, rows, done.warnings, done.identities},
                                    true};
                }
                case FrameType::error: {
                    const Error error = decode_error(frame->body);
                    return Exchange{error, !ends_worker(error.code), only_scanned};
                }
                case FrameType::hello:
                case FrameType::query:
                    return unexpected();
            }
        }
    }

    void grow_spill_file(Worker& worker, std::int64_t kill_us, ResultSink& sink) {
        const Result<std::uint64_t> size = worker.spill->grow(worker.child);
        if (size) sink.spilled(size.value());
        // If it is gone, the next read says why.
        (void)send_all(worker, size ? spill_frame(size.value()) : error_frame(size.error()), kill_us);
    }

    static Error unexpected() { return {Errc::corrupt, "the query's process sent an unexpected message"}; }
    static Error cancelled() { return {Errc::cancelled, "the caller stopped reading the result"}; }

    Wait receive(Worker& worker, std::int64_t until_us, ResultSink& sink) {
        constexpr std::size_t step = 256 * limits::kib;
        while (true) {
            const Wait came = wait_for(worker, POLLIN, until_us, &sink);
            if (came != Wait::ready) return came;
            const ssize_t got = ::recv(worker.child.socket(), worker.frames.room(step), step, MSG_DONTWAIT);
            if (got > 0) {
                worker.frames.received(static_cast<std::size_t>(got));
                return Wait::ready;
            }
            if (got == 0 || (errno != EINTR && errno != EAGAIN && errno != EWOULDBLOCK)) return Wait::gone;
        }
    }

    // The worker does not answer any more: too late, stopped, or dead by itself.
    Error why_gone(Worker& worker, std::int64_t kill_us) {
        const bool late = now_us() >= kill_us;
        if (late) worker.child.kill();
        const auto ended = worker.child.wait(reap_ms);
        if (stopping()) return stopped();
        if (late) return {Errc::deadline, "the query ran out of time and was killed"};
        if (!ended || !ended.value()) return {Errc::io, "the query's process hung up"};
        const os::ExitStatus status = *ended.value();
        const bool memory = !status.signalled && status.code == exit_out_of_memory;
        // A SIGKILL that is not ours is the kernel's, for memory.
        if (memory || (status.signalled && status.code == SIGKILL)) return out_of_query_memory();
        if (status.signalled && status.code == SIGXCPU)
            return {Errc::deadline, "the query exceeded its CPU time limit and was killed"};
        if (status.signalled && status.code == SIGSYS)
            return {Errc::forbidden, "the query's process made a forbidden system call and was killed"};
        return {Errc::io, concat("the query's process ended by ", status.signalled ? "signal " : "itself with code ",
                                 status.code)};
    }

    const PoolOptions options_;
    // A lock, against the house's habit: callers are pool threads that block here anyway. Never held while a worker is
    // spawned, spoken to or reaped.
    mutable std::mutex mutex_;
    std::condition_variable changed_;
    std::vector<std::unique_ptr<Worker>> workers_;  // all, idle or not
    std::vector<Worker*> idle_;                     // the last used is used next
    std::uint32_t spawning_ = 0;
    std::deque<std::uint64_t> waiting_;  // tickets, the longest waiting first
    std::uint64_t next_ticket_ = 0;
    std::uint32_t running_ = 0;
    std::uint32_t calls_ = 0;
    std::int64_t next_line_us_ = INT64_MIN;  // of tell_operator()
    bool held_ = false;
    bool stopping_ = false;
};

}  // namespace

std::unique_ptr<Pool> Pool::make(PoolOptions options) {
    return std::make_unique<WorkerPool>(std::move(options));
}

}  // namespace weir::query
