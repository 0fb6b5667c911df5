#include "intake/intake.h"

#include "base/check.h"
#include "cluster/shard_calls.h"
#include "intake/detail/decoder.h"
#include "intake/detail/group.h"
#include "intake/detail/passed_events.h"
#include "os/heap.h"
#include "os/inbox.h"
#include "os/poll_bell.h"
#include "os/task_pool.h"
#include "os/thread.h"
#include "replica/line_times.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <iterator>
#include <map>
#include <optional>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <variant>

namespace weir::intake {
namespace {

constexpr std::int64_t patience_us = 30'000'000;
constexpr std::size_t large_bytes_max = limits::body_bytes_max;  // Account::large; one body alone may have more
constexpr std::size_t backlog_bytes_max = 32 * limits::mib;      // of apply; above: the next large body waits
constexpr std::size_t asleep_bytes_max = 16 * limits::kib;       // enough work to wake the shard before the loop sleeps
constexpr std::int64_t return_every_us = 2'000'000;
constexpr std::size_t stream_threads = 4;  // creations that can share one disk sync
constexpr std::size_t streams_waiting_max = 256;
constexpr std::size_t decoding_batches_max = 4;  // each may grow to 16 MiB before the loop counts it
constexpr std::chrono::seconds pass_patience{28};
constexpr int passes_max = 4;

struct Decoded {
    Step step = Step::ended;
    bool was_large = false;
    bool was_batch = false;
};
struct Refreshed {  // the directory of shards
    Status status;
};
struct Passed {
    ShardId shard;
    Result<std::string> answer;
};
struct Brought {  // by a node of another shard; it has no ticket yet
    std::string call;
    cluster::Shards::Done reply;
};
struct Report {
    Ticket ticket;
    std::variant<Decoded, Result<record::StreamPtr>, replica::IngestOutcome, Refreshed, Passed, Brought> what;
};

// How other threads reach the loop. Shared, because a shard may report after the intake has gone. Each body has at most
// one report on its way.
struct Reports {
    Reports() {
        inbox.set_wake([this] { bell.ring(); });
    }
    os::PollBell bell;
    os::Inbox<Report> inbox{SIZE_MAX};
};

enum class Place : std::uint8_t { loop, line, thread, shard, other_shard };

struct Job {
    std::uint64_t owner = 0;
    std::shared_ptr<Work> work;  // threads refer to it weakly, so a job that ends frees a body that waits for them
    Lease body, large;
    Place place = Place::loop;
    std::int64_t since_us = 0;
    int passes = 0;
    cluster::Shards::Done reply;  // set if another node has brought it, and gets the receipt
};

struct DecodeThreads {
    DecodeThreads(const Options& options, const Parts& parts, std::string name, std::size_t count,
                  std::size_t bytes_max)
        : pool(std::move(name), {.threads = count}) {
        while (decoders.size() < count)
            decoders.emplace_back(options, parts, bytes_max, os::let_others_run);
    }

    std::deque<Decoder> decoders;  // one for each thread
    os::TaskPool pool;
};

Error too_late(Place place) {
    if (place == Place::shard || place == Place::other_shard)
        return {Errc::timed_out, "the events were not committed within 30 s"};
    return {Errc::overloaded,
            concat("the server could not start on these events within 30 s; nothing was stored, ",
                   place == Place::line ? "send fewer at once or raise [limits] memory: large bodies wait for memory"
                                        : "send them again later")};
}

}  // namespace

class Intake::State {
  public:
    State(const Options& options, const Parts& parts, Budget& budget)
        : parts_(parts),
          serves_shards_(options.serves_shards && parts.shards != nullptr),
          budget_(budget),
          received_(
              parts.metrics.counter("weir_ingest_bytes_total", "Bytes of events received, before decompression.")),
          overloaded_(parts.metrics.counter("weir_ingest_overloaded_total",
                                            "Times that events were refused because a queue was full or too slow.")),
          loop_decoder_(options, parts, loop_body_bytes_max),
          batch_threads_(options, parts, "weir-decode", options.decode_threads, batch_bytes_max),
          large_thread_(options, parts, "weir-large", 1, SIZE_MAX) {
        for (std::size_t i = 0; i < stream_threads; ++i)
            stream_threads_.emplace_back("weir-streams", os::TaskPool::Options{.cost_max = streams_waiting_max});
        if (!serves_shards_) return;
        parts.shards->handle(cluster::ShardCall::events,
                             [reports = reports_](const std::string&, std::string call, cluster::Shards::Done reply) {
                                 reports->inbox.post({Ticket(), Brought{std::move(call), std::move(reply)}});
                             });
    }
    ~State() {
        if (serves_shards_) parts_.shards->handle(cluster::ShardCall::events, nullptr);
    }

    Ticket submit(std::uint64_t owner, Plan&& plan, std::string&& body, Lease&& memory) {
        if (!plan.dry_run) received_.add(static_cast<double>(body.size()));
        const bool may_join = Group::may_join(plan, body);
        if (!may_join || !open_group_.is_for(plan)) close_group();  // so that nothing overtakes it
        const Ticket ticket(++last_ticket_);
        if (!may_join)
            begin({ticket, owner, std::move(plan), std::move(body), std::move(memory)});
        else if (open_group_.add(ticket, owner, std::move(plan), body, std::move(memory)))
            close_group();
        return ticket;
    }

    void cancel(Ticket ticket) {
        if (jobs_.erase(ticket.value) > 0) return;
        const auto group = groups_.upper_bound(ticket);
        (group == groups_.end() ? open_group_ : group->second).cancel(ticket);
    }

    int descriptor() const { return reports_->bell.descriptor(); }
    void collect(std::vector<Receipt>& out) {
        reports_->bell.hear();
        reports_->inbox.drain(reported_);
        is_collecting_ = true;
        for (Report& report : reported_)
            take(std::move(report));
        is_collecting_ = false;
        reported_.clear();
        if (out.empty()) return out.swap(receipts_);
        std::ranges::move(receipts_, std::back_inserter(out));
        receipts_.clear();
    }

    bool before_sleep() {
        close_group();
        advance_batches();
        wake_shard();
        start_large();
        return (!line_.empty() && !is_decoding_large_) || !decoded_batches_.empty();
    }

    void expire() {
        const std::int64_t now_us = parts_.clock.monotonic_us();
        std::vector<Ticket> late;
        for (const auto& [number, job] : jobs_)
            if (now_us - job.since_us >= patience_us) late.emplace_back(number);
        for (const Ticket ticket : late) {
            Job& job = jobs_.at(ticket.value);
            fail(ticket, job, too_late(job.place));
        }
    }

  private:
    enum class Turn : std::uint8_t { begun, waits_for_turn, waits_for_memory };

    Job& add_job(Ticket ticket, std::shared_ptr<Work> work, Lease memory) {
        Job& job = jobs_[ticket.value];
        job.work = std::move(work);
        job.body = std::move(memory);
        job.large = budget_.lease(Account::large);
        job.since_us = parts_.clock.monotonic_us();
        return job;
    }

    void begin(Submitted&& body) {
        Job& job = add_job(body.ticket, std::make_shared<Work>(), std::move(body.memory));
        job.owner = body.owner;
        job.work->is_table = body.plan.table.has_value();
        job.work->plan = std::move(body.plan);
        job.work->body = std::move(body.body);
        if (job.work->plan.partition) {
            waiting_batches_.push_back(body.ticket);
            advance_batches();
        } else {
            follow(body.ticket, job, loop_decoder_.advance(*job.work));
        }
    }

    // Admission control cannot delay only a part of a group, so events that are expensive to apply are not grouped.
    bool is_cheap(const record::Stream& stream, std::size_t events) const {
        constexpr double group_ns_max = 100e6;
        const log::EventCost cost = parts_.catalog.shard_of(stream).event_cost(stream.id);
        return cost.is_sure() && cost.event_ns * static_cast<double>(events) <= group_ns_max;
    }

    void close_group() {
        if (open_group_.size() == 0) return;
        Group group = std::exchange(open_group_, {});
        if (group.size() > 1) {
            const auto work = std::make_shared<Work>();
            work->plan = group.plan();
            work->body = group.lines();
            // A warning about one event's members belongs to its own sender. So does the time of a log's line.
            if (loop_decoder_.advance(*work) == Step::decoded && !work->has_member_warnings &&
                is_cheap(*work->stream, group.size()) &&
                replica::filled_line_times(work->stream->schema, work->request.value().events->columns.event_time_ms)
                    .empty() &&
                group.take_decoded(*work->request.value().events)) {
                const Ticket ticket(++last_ticket_);
                groups_.emplace(ticket, std::move(group));
                return follow(ticket, add_job(ticket, work, budget_.lease(Account::bodies)), Step::decoded);
            }
        }
        for (std::size_t row = 0; row < group.size(); ++row) {
            Submitted member = group.take_alone(row);
            const Ticket ticket = member.ticket;
            const std::size_t receipts = receipts_.size();
            const bool is_cancelled = member.is_cancelled;
            begin(std::move(member));
            if (!is_cancelled) continue;
            // A client that closes right after its request has its event stored, as without a group.
            jobs_.erase(ticket.value);
            receipts_.resize(receipts);
        }
    }

    void take(Report&& report) {
        if (auto* brought = std::get_if<Brought>(&report.what)) return take_brought(std::move(*brought));
        const Decoded* decoded = std::get_if<Decoded>(&report.what);
        if (decoded != nullptr && decoded->was_large) is_decoding_large_ = false;
        if (decoded != nullptr && decoded->was_batch) --decoding_batches_;
        Job* job = find(report.ticket);
        if (job == nullptr) return;
        if (decoded != nullptr) return follow(report.ticket, *job, decoded->step);
        if (auto* refreshed = std::get_if<Refreshed>(&report.what))
            return on_refreshed(report.ticket, *job, refreshed->status);
        if (auto* passed = std::get_if<Passed>(&report.what)) return on_passed(report.ticket, *job, *passed);
        if (auto* stream = std::get_if<Result<record::StreamPtr>>(&report.what)) {
            // Another shard may have created it first.
            if (!*stream && stream->error().code == Errc::not_leader && job->work->is_placed) {
                const auto directory = parts_.shards->directory();
                const auto* owner = directory->owner(job->work->plan.stream);
                if (owner != nullptr && owner->shard != parts_.shards->own()) return find_shard(report.ticket, *job);
            }
            return follow(report.ticket, *job, loop_decoder_.with_stream(*job->work, std::move(*stream)));
        }
        end(report.ticket, *job, std::get<replica::IngestOutcome>(std::move(report.what)));
    }

    void follow(Ticket ticket, Job& job, Step step) {
        Work& work = *job.work;
        job.place = Place::loop;
        // Even if decompression has taken it over the budget: the next body is refused then, not this one.
        job.body.resize(work.held_bytes);
        switch (step) {
            case Step::ended:
                return end(ticket, job, std::move(work.outcome));
            case Step::decoded:
                if (job.large.bytes() > 0) job.large.resize(work.decoded_bytes);
                return hand_over(ticket, job);
            case Step::wants_stream:
                return make_stream(ticket, job);
            case Step::wants_shard:
                return find_shard(ticket, job);
            case Step::wants_thread:
                if (!work.is_large && work.body.size() <= batch_bytes_max)
                    return decode_on(batch_threads_, ticket, job);
                // A body that has had a turn goes first: it holds memory that the others wait for.
                job.place = Place::line;
                line_.insert(job.large.bytes() > 0 ? line_.begin() : line_.end(), ticket);
                return;
        }
    }

    void decode_on(DecodeThreads& threads, Ticket ticket, Job& job) {
        job.place = Place::thread;
        const bool is_batch = job.work->plan.partition.has_value();
        threads.pool.post(
            [this, &threads, ticket, weak = std::weak_ptr(job.work), is_large = job.work->is_large, is_batch] {
                Step step = Step::ended;
                if (const std::shared_ptr<Work> work = weak.lock()) {
                    const bool had_slow_checks = std::exchange(work->has_slow_checks, false);
                    step = threads.decoders[os::TaskPool::thread_index()].advance(*work);
                    // Small blocks, such as the messages about rejected events.
                    if (is_large && !had_slow_checks) os::return_freed_memory();
                    if (step == Step::wants_thread) work->is_large = true;
                }
                reports_->inbox.post({ticket, Decoded{step, is_large, is_batch}});
            });
    }

    void make_stream(Ticket ticket, Job& job) {
        const std::string& name = job.work->plan.stream;
        os::TaskPool& thread = stream_threads_[std::hash<std::string>()(name) % stream_threads];
        const bool is_taken = thread.post([this, ticket, name, first = job.work->first] {
            Result<record::StreamPtr> stream = ensure_stream(parts_.catalog, name, first);
            // If another shard has claimed the name first, the directory must know it for the events to go there.
            if (!stream && stream.error().code == Errc::not_leader && cluster::is_sharded(parts_.shards))
                (void)parts_.shards->refresh();
            // The fate of the stream is unknown, but that of the events is not.
            if (!stream && stream.error().code == Errc::timed_out)
                stream =
                    make_error(Errc::overloaded, "stream ", name, " could not be created in time; nothing was stored");
            reports_->inbox.post({ticket, std::move(stream)});
        });
        if (is_taken) return;
        fail(ticket, job,
             {Errc::overloaded, "too many requests wait for new streams; nothing was stored, send it again later"});
    }

    // The first attempt trusts this node's copy of the directory.
    void find_shard(Ticket ticket, Job& job) {
        if (job.reply) {
            job.reply(std::string());
            return cancel(ticket);
        }
        const auto directory = parts_.shards->directory();
        const auto* owner = directory->owner(job.work->plan.stream);
        if (job.passes++ == 0 && owner != nullptr && owner->shard != parts_.shards->own())
            return pass(ticket, job, owner->shard);
        if (job.passes > passes_max)
            return fail(ticket, job, {Errc::not_leader, "the stream's shard keeps changing; nothing was stored"});
        job.place = Place::loop;
        parts_.shards->refresh([reports = reports_, ticket](Status status) {
            reports->inbox.post({ticket, Refreshed{std::move(status)}});
        });
    }

    void on_refreshed(Ticket ticket, Job& job, const Status& status) {
        const std::string& name = job.work->plan.stream;
        if (!status && parts_.shards->directory()->owner(name) == nullptr) return fail(ticket, job, status.error());
        const Result<ShardId> shard = parts_.shards->place(name, {});
        if (!shard) return fail(ticket, job, shard.error());
        job.work->is_placed = true;
        if (shard.value() != parts_.shards->own()) return pass(ticket, job, shard.value());
        follow(ticket, job, loop_decoder_.advance(*job.work));
    }

    void pass(Ticket ticket, Job& job, ShardId shard) {
        // Two nodes that pass large bodies to each other would otherwise each wait for the other's turn to end.
        job.large.resize(0);
        job.place = Place::other_shard;
        job.since_us = parts_.clock.monotonic_us();
        parts_.shards->call(shard, cluster::ShardCall::events, encode_events(*job.work), pass_patience,
                            [reports = reports_, ticket, shard](Result<std::string> answer) {
                                reports->inbox.post({ticket, Passed{shard, std::move(answer)}});
                            });
    }

    void on_passed(Ticket ticket, Job& job, const Passed& passed) {
        if (!passed.answer) {
            const Error& error = passed.answer.error();
            return fail(ticket, job, error.code == Errc::timed_out ? error : cluster::failed_in(passed.shard, error));
        }
        if (passed.answer.value().empty()) return find_shard(ticket, job);
        if (const Status read = decode_receipt(passed.answer.value(), passed.shard, *job.work); !read)
            return fail(ticket, job, {Errc::timed_out, read.error().detail});
        end(ticket, job, std::move(job.work->outcome));
    }

    void take_brought(Brought&& brought) {
        const auto work = std::make_shared<Work>();
        if (const Status read = decode_events(brought.call, *work); !read) return brought.reply(read.error());
        Lease memory = budget_.lease(Account::bodies);
        if (!budget_.hold_body(memory, work->body.capacity()))
            return brought.reply(
                Error{Errc::overloaded, "too many bytes of requests are in flight; nothing was stored"});
        const Ticket ticket(++last_ticket_);
        Job& job = add_job(ticket, work, std::move(memory));
        job.reply = std::move(brought.reply);
        follow(ticket, job, loop_decoder_.advance(*work));
    }

    void hand_over(Ticket ticket, Job& job) {
        if (job.work->plan.partition) {
            if (!decoded_batches_.empty() || !offer(ticket, job)) decoded_batches_.push_back(ticket);
            return;
        }
        warn_of_topic(*job.work);
        if (!offer(ticket, job))
            fail(ticket, job, {Errc::overloaded, "the ingest queue is full; nothing was stored, send it again later"});
    }

    // False: the shard is full.
    bool offer(Ticket ticket, Job& job) {
        std::optional<replica::IngestRequest>& request = job.work->request;
        CHECK(request.has_value());
        shard::Handle& shard = parts_.catalog.shard_of(*request->stream);
        request->done = [reports = reports_, ticket](replica::IngestOutcome&& outcome) {
            reports->inbox.post({ticket, std::move(outcome)});
        };
        request->hold_ms = request->dry_run ? 0 : job.work->plan.hold_ms;
        const std::size_t bytes = request->body.size();
        if (asleep_ != &shard) wake_shard();
        if (!shard.take(std::move(*request))) return false;
        job.place = Place::shard;
        job.since_us = parts_.clock.monotonic_us();
        asleep_ = &shard;
        asleep_bytes_ += bytes;
        if (asleep_bytes_ >= asleep_bytes_max) wake_shard();
        return true;
    }

    void advance_batches() {
        for (; !decoded_batches_.empty(); decoded_batches_.pop_front()) {
            Job* job = find(decoded_batches_.front());
            if (job != nullptr && !offer(decoded_batches_.front(), *job)) return;
        }
        while (!waiting_batches_.empty() && decoded_batches_.empty() && decoding_batches_ < decoding_batches_max) {
            const Ticket ticket = waiting_batches_.front();
            waiting_batches_.pop_front();
            Job* job = find(ticket);
            if (job == nullptr) continue;
            // On the loop it would overtake those that the thread has.
            const Step step = decoding_batches_ > 0 ? Step::wants_thread : loop_decoder_.advance(*job->work);
            if (step != Step::wants_thread) {
                follow(ticket, *job, step);
                continue;
            }
            ++decoding_batches_;
            decode_on(large_thread_, ticket, *job);
        }
    }

    // A Kafka consumer may have created the stream that the sender expects to be an undeclared one, with dedup.
    void warn_of_topic(Work& work) {
        const record::Stream& stream = *work.stream;
        if (!stream.schema.keeps_all() || !stream.schema.dedup_key.empty()) return;
        if (warned_topics_.size() >= limits::streams_max) warned_topics_.clear();
        if (!work.plan.dry_run && !warned_topics_.insert(stream.id).second) return;
        work.warnings.push_back(
            {"no_dedup", "stream " + stream.name +
                             " is a Kafka topic that keeps every record, so an event that is sent "
                             "twice is stored twice; to deduplicate, create a stream with DEDUP KEY"});
    }

    void start_large() {
        for (auto at = line_.begin(); at != line_.end() && !is_decoding_large_;) {
            Job* job = find(*at);
            const Turn turn = job == nullptr ? Turn::begun : begin_large(*at, *job);
            // Apply stays behind for as long as the disk is full, so there is no point in waiting.
            const bool is_hopeless = turn != Turn::begun && parts_.catalog.home().disk_full();
            if (is_hopeless) fail(*at, *job, {Errc::disk_full, replica::disk_full_detail});
            if (turn == Turn::waits_for_turn && !is_hopeless) return;
            at = turn == Turn::begun || is_hopeless ? line_.erase(at) : at + 1;
        }
    }

    Turn begin_large(Ticket ticket, Job& job) {
        Work& work = *job.work;
        // The size of a compressed body or of a table as JSON is not known yet. Few grow more than 16 times.
        const bool is_plain = work.plan.coding == Coding::identity && !work.plan.table && !work.plan.translate;
        const std::size_t size = work.body.size();
        const std::size_t bytes = is_plain ? size : limits::body_bytes_max;
        const std::size_t needed = is_plain ? 2 * size : std::min(16 * size, limits::body_bytes_max);
        const std::size_t others = budget_.bytes(Account::large) - job.large.bytes();
        if (others > 0 && others + bytes > large_bytes_max) return Turn::waits_for_turn;
        // Earlier bodies stay in memory until apply has them, which can be after their receipt.
        const std::size_t backlog = parts_.catalog.home().backlog_bytes();
        if (backlog > backlog_bytes_max) return Turn::waits_for_turn;
        // One uncompressed event of the largest size is taken however little memory there is.
        const bool is_alone = others == 0 && backlog <= batch_bytes_max && bytes <= one_event_bytes_max;
        const std::int64_t now_us = parts_.clock.monotonic_us();
        if (!is_alone && !budget_.free_memory().fits(needed)) {
            if (now_us >= next_return_us_) {
                next_return_us_ = now_us + return_every_us;
                large_thread_.pool.post(os::return_freed_memory);
            }
            return Turn::waits_for_memory;
        }
        job.large.resize(bytes);
        work.is_large = is_decoding_large_ = true;
        decode_on(large_thread_, ticket, job);
        return Turn::begun;
    }

    void wake_shard() {
        if (asleep_ != nullptr) asleep_->wake();
        asleep_ = nullptr;
        asleep_bytes_ = 0;
    }

    void fail(Ticket ticket, Job& job, Error error) {
        replica::IngestOutcome outcome;
        outcome.status = std::move(error);
        end(ticket, job, std::move(outcome));
    }

    void end(Ticket ticket, Job& job, replica::IngestOutcome outcome) {
        if (!outcome.status && outcome.status.error().code == Errc::overloaded) overloaded_.add();
        Receipt& receipt = receipts_.emplace_back();
        receipt.owner = job.owner;
        receipt.outcome = std::move(outcome);
        if (job.place != Place::thread) {
            Work& work = *job.work;
            receipt.plan = std::move(work.plan);
            receipt.warnings = std::move(work.warnings);
            receipt.has_created = work.creates_stream && work.stream && work.stream->schema.lenient;
            receipt.lists_columns = work.is_table && receipt.plan.dry_run && work.stream;
            if (receipt.has_created || receipt.lists_columns || !receipt.plan.key.empty() ||
                !receipt.plan.request_fields.empty())
                receipt.stream = work.stream;
            if (work.translated) receipt.rejected = std::move(work.rejected);
            receipt.body_print = work.body_print;
            if (job.place == Place::shard) receipt.decoded_us = job.since_us;
            if (job.place == Place::shard) receipt.shard = &parts_.catalog.shard_of(*work.stream);
        }
        if (job.reply) {
            job.reply(encode_receipt(receipt));
            receipts_.pop_back();
        } else if (auto group = groups_.extract(ticket)) {
            Receipt whole = std::move(receipt);
            receipts_.pop_back();
            group.mapped().split(std::move(whole), receipts_);
        }
        jobs_.erase(ticket.value);
        if (!is_collecting_) reports_->bell.ring();
    }

    Job* find(Ticket ticket) {
        const auto found = jobs_.find(ticket.value);
        return found == jobs_.end() ? nullptr : &found->second;
    }

    const Parts parts_;
    const bool serves_shards_;
    Budget& budget_;
    const obs::Counter received_, overloaded_;
    const std::shared_ptr<Reports> reports_ = std::make_shared<Reports>();
    std::vector<Report> reported_;
    std::unordered_map<std::uint64_t, Job> jobs_;
    std::uint64_t last_ticket_ = 0;
    Group open_group_;
    std::map<Ticket, Group> groups_;  // by the ticket of their job, which follows those of the members
    std::vector<Receipt> receipts_;
    bool is_collecting_ = false;
    std::deque<Ticket> line_;         // large bodies; also some that have ended
    bool is_decoding_large_ = false;  // how much memory that takes is known only afterwards
    // Kafka's batches, in order: those that the shard had no room for, those on their thread, those not begun.
    std::deque<Ticket> decoded_batches_;
    std::size_t decoding_batches_ = 0;
    std::deque<Ticket> waiting_batches_;
    std::unordered_set<ObjectId> warned_topics_;
    std::int64_t next_return_us_ = 0;
    shard::Handle* asleep_ = nullptr;  // has requests that it was not woken for
    std::size_t asleep_bytes_ = 0;
    Decoder loop_decoder_;
    // Last, because their tasks use what is above.
    DecodeThreads batch_threads_, large_thread_;
    std::deque<os::TaskPool> stream_threads_;
};

Intake::Intake(const Options& options, const Parts& parts, Budget& budget)
    : state_(std::make_unique<State>(options, parts, budget)) {}
Intake::~Intake() = default;

Ticket Intake::submit(std::uint64_t owner, Plan plan, std::string body, Lease memory) {
    return state_->submit(owner, std::move(plan), std::move(body), std::move(memory));
}

void Intake::cancel(Ticket ticket) {
    state_->cancel(ticket);
}

int Intake::descriptor() const {
    return state_->descriptor();
}

void Intake::collect(std::vector<Receipt>& out) {
    state_->collect(out);
}

bool Intake::before_sleep() {
    return state_->before_sleep();
}

void Intake::expire() {
    state_->expire();
}

}  // namespace weir::intake
