#include "cluster/leader_proxy.h"

#include "base/message.h"
#include "log/section_effects.h"
#include "os/free_memory.h"
#include "os/inbox.h"
#include "os/progress.h"
#include "os/task_pool.h"
#include "os/thread.h"

#include <algorithm>
#include <future>
#include <map>
#include <thread>
#include <utility>
#include <variant>
#include <vector>

namespace weir::cluster {
namespace {

constexpr std::chrono::milliseconds try_again{10};
constexpr std::chrono::milliseconds look_every{250};
constexpr std::chrono::milliseconds confirm_max{500};
constexpr std::chrono::milliseconds catch_up_max{3000};
constexpr std::int64_t patience_us = 25'000'000;      // below what doors wait for
constexpr std::int64_t refuse_after_us = 500'000;     // without a majority: a link that breaks is usually back by then
constexpr std::int64_t give_up_after_us = 3'000'000;  // without a majority: writes that were sent are "unknown" then
constexpr std::int64_t stale_after_us = 1'000'000;    // without a majority: reads stop waiting for one
constexpr std::int64_t unready_after_ms = 3'000;      // without a leader: longer than an election takes
constexpr std::int64_t last_try_us = 1'000'000;       // before a request's time is over
constexpr std::size_t catch_ups_max = 64;
constexpr std::size_t waiting_bytes_max = 96 * limits::mib;
constexpr std::size_t large_call_bytes = 4 * limits::mib;
constexpr std::size_t resent_bytes_per_us = 32;  // a leader without room is not flooded with what it has refused

enum class CallFlag : std::uint8_t { none, gives_id, fence };

// What a client asked for, until its outcome is known.
struct Open {
    std::string bytes;                                       // encoded: to send it, and send it again
    std::function<void(replica::IngestOutcome&&)> answered;  // of events; else:
    log::ControlDone applied;
    bool gives_id = false;
    std::int64_t hold_until_us = 0;  // one deadline for all leaders that get the request; 0: it may not be held
    LogIndex seen;                   // committed here when it came: the stream that it names is defined by then
    std::int64_t until_us = 0, not_before_us = 0;
    Term sent_in;              // 0: nobody has it
    bool is_in_doubt = false;  // the connection that it was sent over broke

    bool is_events() const { return answered != nullptr; }
};
using OpenPtr = std::shared_ptr<Open>;

struct Begin {  // nothing of it is stored
    OpenPtr open;
    bool was_refused = false;  // just now, so it waits a moment
};
struct Answered {  // the leader's answer to a call
    std::uint64_t number = 0;
    Result<std::string> answer;
};
struct Applied {
    log::Relayed relayed;
    LogIndex index;
    Status status;
};
using RelayMessage = std::variant<Begin, Answered, Applied, Term>;  // a term that has begun

struct Fence {
    std::uint64_t number = 0;  // of its call; 0: there is none
    std::vector<std::uint64_t> doubted = {};
};

// A peer's calls, by connection. Each call holds the token of its connection until it is answered.
struct Callers {
    std::uint64_t session = 0;
    std::shared_ptr<int> token;
    std::vector<std::weak_ptr<int>> earlier;
};

// Nothing was stored, and the next leader may take it.
bool is_for_next_leader(const Status& status) {
    if (status) return false;
    const Errc code = status.error().code;
    return code == Errc::not_leader || code == Errc::disk_full || code == Errc::shutting_down;
}

class Relaying final : public LeaderProxy {
  public:
    Relaying(LeaderProxyOptions options, Peers& peers, const Controller& controller)
        : options_(std::move(options)),
          peers_(peers),
          controller_(controller),
          clock_(peers.agreed_clock()),
          inbox_(waiting_bytes_max),
          free_memory_(options_.memory_bytes, clock_) {}
    ~Relaying() override { Relaying::stop(); }

    void attach(shard::LocalShard& shard) override {
        shard_ = &shard;
        thread_ = os::start_thread("weir-relay", [this] { run(); });
    }
    void stop() override {
        inbox_.close();
        catch_ups_.stop();
        if (thread_.joinable()) thread_.join();
    }

    ShardId id() const override { return shard_->id(); }
    bool take(replica::IngestRequest&& request) override;
    void wake() override { shard_->wake(); }
    bool propose(shard::Control&& control) override;
    std::int64_t append_clock_ms() const override {
        return shard_->ready() ? shard_->append_clock_ms() : clock_.wall_ms();  // only a leader's runs
    }
    record::FingerprintKey fingerprint_key() const override { return shard_->fingerprint_key(); }
    std::size_t backlog_bytes() const override { return shard_->backlog_bytes(); }
    bool ready() const override { return shard_->can_read() && controller_.write_health()->has_joined; }
    bool disk_full() const override { return controller_.write_health()->fails_with(Errc::disk_full); }
    Error not_ready() const override;
    Status serves_writes() const override;
    shard::DiskHealth disk_health() const override { return shard_->disk_health(); }
    LogIndex committed() const override { return shard_->committed(); }
    log::EventCost event_cost(ObjectId stream) const override { return shard_->event_cost(stream); }
    void expect_reads() override { shard_->expect_reads(); }
    Logs logs() const override { return shard_->logs(); }
    LogIndex known_end() const override { return std::max(controller_.write_health()->known_end, committed()); }
    Result<LogIndex> read_index(std::chrono::milliseconds timeout) override;
    bool knows_read_index() const override { return false; }
    std::int64_t stale_ms() const override;
    void let_others_catch_up() override;
    void ask_for_copy(std::string_view request, const std::function<void(Result<std::string>)>& answer) override {
        shard_->ask_for_copy(request, answer);
    }
    LogIndex visible() const override { return shard_->visible(); }
    bool wait_visible(LogIndex index, std::chrono::milliseconds timeout) override {
        return shard_->wait_visible(index, timeout);
    }
    // With any index, it also waits for the changes that another node has announced.
    bool wait_defined(LogIndex index, std::chrono::milliseconds timeout) override {
        return shard_->wait_defined(std::max(index, LogIndex(announced_.value())), timeout);
    }
    void watch(log::Watch&& watch) override { shard_->watch(std::move(watch)); }
    std::string data_dir() const override { return shard_->data_dir(); }

    void on_relayed(const log::Relayed& relayed, LogIndex index, const Status& status) override {
        (void)inbox_.post(Applied{relayed, index, status});
    }
    void on_term(Term term) override { (void)inbox_.post(term); }
    void called(IncomingCall call) override;

  private:
    OpenPtr make_open(std::string bytes) const;
    std::function<void(replica::IngestOutcome&&)> answer_or_retry(const OpenPtr& open);
    Result<replica::IngestRequest> request_of(std::string_view bytes, LogIndex seen) const;
    Result<LogIndex> ask_read_index(std::chrono::milliseconds timeout);
    void answer_after_catching_up(const IncomingCall& call);
    void run();
    void on_message(RelayMessage&& message, std::vector<OpenPtr>& due);
    void give_up_sent(const WriteHealth& health);
    void begin(const OpenPtr& open, const WriteHealth& health);
    void submit_here(const OpenPtr& open);
    void send_to(std::string_view leader, const OpenPtr& open);
    Status call(std::string_view leader, LinkKind kind, CallFlag flag, const Open& open);
    void ask_for_fence();
    void on_answer(Answered&& answer);
    void answer_events(const OpenPtr& open, std::string_view outcome);
    void finish(const OpenPtr& open, LogIndex index, Status status) const;

    LeaderProxyOptions options_;
    Peers& peers_;
    const Controller& controller_;
    Clock& clock_;
    shard::LocalShard* shard_ = nullptr;
    os::Inbox<RelayMessage> inbox_;
    std::vector<OpenPtr> waiting_;           // for a leader
    std::map<std::uint64_t, OpenPtr> sent_;  // by number
    std::uint64_t last_number_ = 0;
    Fence fence_;
    std::int64_t next_fence_us_ = 0;
    std::map<std::string, Callers> callers_;  // the thread weir-links', as are the next two
    os::FreeMemory free_memory_;
    std::weak_ptr<int> large_call_;  // lives until all large calls are answered
    os::Progress announced_;         // a change of a stream up to this index may have been acknowledged
    os::TaskPool catch_ups_{"weir-catch-up", {.cost_max = catch_ups_max}};
    std::jthread thread_;
};

std::int64_t Relaying::stale_ms() const {
    const auto health = controller_.write_health();
    const std::int64_t unled_ms = (clock_.monotonic_us() - health->led_at_us) / 1000;
    if (health->was_led || shard_->last_append_ms() == 0) return unled_ms;
    return std::max(unled_ms, clock_.wall_ms() - shard_->last_append_ms());  // the node may have been down for days
}

Error Relaying::not_ready() const {
    if (!shard_->can_read()) return shard_->not_ready();
    return {Errc::recovering, "this node is still joining the cluster: try again in a moment"};
}

Status Relaying::serves_writes() const {
    if (!ready()) return not_ready();
    const auto health = controller_.write_health();
    TRY(health->may_write);
    if (const std::string trouble = shard_->trouble(); !trouble.empty())
        return make_error(shard_->disk_full() ? Errc::disk_full : Errc::recovering, "use another node, because ",
                          trouble);
    if (!health->has_caught_up) return Error{Errc::recovering, "this node is catching up with the leader"};
    if (stale_ms() < unready_after_ms) return {};
    return Error{Errc::not_leader, "this node cannot reach a leader: use another node, and see `weir status`"};
}

OpenPtr Relaying::make_open(std::string bytes) const {
    auto open = std::make_shared<Open>();
    open->bytes = std::move(bytes);
    open->seen = shard_->committed();
    open->until_us = clock_.monotonic_us() + patience_us;
    return open;
}

std::function<void(replica::IngestOutcome&&)> Relaying::answer_or_retry(const OpenPtr& open) {
    return [this, open](replica::IngestOutcome&& outcome) {
        if (!is_for_next_leader(outcome.status) || !inbox_.post(Begin{open, true})) open->answered(std::move(outcome));
    };
}

// The leader encodes its own requests as well: admission takes their bytes apart, and the entry may yet be lost.
bool Relaying::take(replica::IngestRequest&& request) {
    if (request.batch) {  // a Kafka client finds the leader, and retries, by itself
        if (shard_->raft().leads() && controller_.write_health()->may_write) return shard_->take(std::move(request));
        request.done(
            replica::outcome_of({}, Error{Errc::not_leader, "this node is not the leader; nothing was stored"}));
        return true;
    }
    OpenPtr open = make_open(replica::encode_request(request));
    open->answered = request.done;
    if (request.hold_ms > 0) open->hold_until_us = clock_.monotonic_us() + std::int64_t{request.hold_ms} * 1000;
    if (!shard_->raft().leads() || !controller_.write_health()->may_write) {
        const std::size_t bytes = open->bytes.size();
        return inbox_.post(Begin{std::move(open)}, bytes);
    }
    request.done = answer_or_retry(open);
    if (shard_->take(std::move(request))) return true;
    request.done = std::move(open->answered);  // NOLINT(bugprone-use-after-move): untouched where it is not taken
    return false;
}

bool Relaying::propose(shard::Control&& control) {
    OpenPtr open = make_open(std::move(control.section));
    open->applied = std::move(control.applied);
    open->gives_id = control.gives_id;
    return inbox_.post(Begin{std::move(open)});
}

void Relaying::run() {
    std::vector<RelayMessage> messages;
    for (bool is_last = false; !is_last;) {
        inbox_.wait_for(waiting_.empty() && fence_.doubted.empty() ? look_every : try_again);
        is_last = inbox_.closed();
        messages.clear();
        inbox_.drain(messages);
        std::vector<OpenPtr> due = std::exchange(waiting_, {});
        for (RelayMessage& message : messages)
            on_message(std::move(message), due);
        const auto health = controller_.write_health();
        for (const OpenPtr& open : due) {
            if (is_last)
                waiting_.push_back(open);
            else
                begin(open, *health);
        }
        give_up_sent(*health);
        if (fence_.number == 0) ask_for_fence();
    }
    for (const OpenPtr& open : waiting_)
        finish(open, {}, Error{Errc::shutting_down, "this node is stopping; nothing was stored"});
    for (const auto& [number, open] : sent_)
        finish(open, {}, Error{Errc::timed_out, "this node stopped before the leader answered"});
}

void Relaying::on_message(RelayMessage&& message, std::vector<OpenPtr>& due) {
    if (auto* begun = std::get_if<Begin>(&message))
        return (begun->was_refused ? waiting_ : due).push_back(std::move(begun->open));
    if (auto* answer = std::get_if<Answered>(&message)) return on_answer(std::move(*answer));
    if (auto* applied = std::get_if<Applied>(&message)) {
        if (applied->relayed.number == fence_.number) {
            for (const std::uint64_t number : std::exchange(fence_, {}).doubted)
                if (const auto lost = sent_.extract(number)) due.push_back(lost.mapped());
            return;
        }
        const auto sent = sent_.extract(applied->relayed.number);
        if (sent.empty()) return;  // the leader's answer was quicker
        if (sent.mapped()->is_events()) return answer_events(sent.mapped(), applied->relayed.outcome);
        return finish(sent.mapped(), applied->index, std::move(applied->status));
    }
    fence_ = {};
    // What was meant for an earlier term and is not in the log by now will never be.
    std::erase_if(sent_, [&due, term = std::get<Term>(message)](const auto& item) {
        if (item.second->sent_in >= term) return false;
        due.push_back(item.second);
        return true;
    });
}

void Relaying::give_up_sent(const WriteHealth& health) {
    const std::int64_t now_us = clock_.monotonic_us();
    const bool is_alone = health.fails_with(Errc::not_leader) && now_us - health.failing_since_us >= give_up_after_us;
    if (is_alone) shard_->tell(replica::message::GiveUp{});
    std::erase_if(sent_, [&](const auto& item) {
        if (!is_alone && now_us < item.second->until_us) return false;
        finish(item.second, {}, Error{Errc::timed_out, "the leader did not answer in time"});
        return true;
    });
}

void Relaying::begin(const OpenPtr& open, const WriteHealth& health) {
    const std::int64_t now_us = clock_.monotonic_us();
    open->sent_in = Term(0);
    open->is_in_doubt = false;
    // Statements go on when disks are full, because a DROP makes room.
    if (!health.may_write && (open->is_events() || health.may_write.error().code != Errc::disk_full)) {
        if (now_us - health.failing_since_us >= refuse_after_us) return finish(open, {}, health.may_write);
        return waiting_.push_back(open);
    }
    if (now_us >= open->until_us) {
        const std::string why = open->not_before_us > 0 ? "the leader is overloaded" : "the nodes have no leader";
        return finish(open, {}, make_error(Errc::not_leader, why, "; nothing was stored: send it again"));
    }
    if (now_us < open->not_before_us) return waiting_.push_back(open);
    if (open->hold_until_us > 0)
        replica::set_hold_ms(
            open->bytes, static_cast<std::uint16_t>(std::max<std::int64_t>(open->hold_until_us - now_us, 0) / 1000));
    if (shard_->raft().leads()) return submit_here(open);
    const consensus::NodeId leader = shard_->raft().leader();
    if (leader == 0 || leader == shard_->raft().self()) return waiting_.push_back(open);
    send_to(peers_.name_of(leader), open);
}

Result<replica::IngestRequest> Relaying::request_of(std::string_view bytes, LogIndex seen) const {
    const bool knows_stream = shard_->visible() >= seen;  // before the look-up
    auto decoded = replica::decode_request(bytes, options_.stream);
    if (!decoded && decoded.error().code == Errc::not_found && !knows_stream)
        return Error{Errc::not_leader, "the leader has not applied the stream's definition yet"};
    replica::IngestRequest request = TRY(std::move(decoded));
    if (request.key) {
        request.key->answer = [this, name = request.stream->name, body = request.key->body](const auto& outcome) {
            return options_.answer(name, body, outcome);
        };
    }
    return request;
}

void Relaying::submit_here(const OpenPtr& open) {
    if (!open->is_events()) {
        const auto applied = [this, open](LogIndex index, Status status) {
            const bool is_refused = !status && status.error().code == Errc::not_leader;
            if (!is_refused || !inbox_.post(Begin{open, true})) open->applied(index, std::move(status));
        };
        if (!shard_->propose({open->bytes, applied, open->gives_id})) waiting_.push_back(open);
        return;
    }
    auto request = request_of(open->bytes, open->seen);
    if (!request && request.error().code == Errc::not_leader) return waiting_.push_back(open);
    if (!request) return finish(open, {}, request.error());
    request.value().done = answer_or_retry(open);
    if (!shard_->submit(std::move(request).value())) waiting_.push_back(open);
}

// Call: start u64 | number u64 | term u64 | seen u64 | CallFlag u8 | the request. Its number is last_number_
// afterwards.
Status Relaying::call(std::string_view leader, LinkKind kind, CallFlag flag, const Open& open) {
    const std::uint64_t number = ++last_number_;
    Message message = link_message(kind, {});
    message.shard = id();
    message.bytes.reserve(open.bytes.size() + 40);
    MessageWriter out(message.bytes);
    out(options_.start, number, open.sent_in, open.seen, flag);
    out.raw(open.bytes);
    const std::int64_t left_ms = std::max<std::int64_t>((open.until_us - clock_.monotonic_us()) / 1000, 1);
    return peers_.links().call(leader, std::move(message), left_ms, [this, number](Result<std::string> answer) {
        (void)inbox_.post(Answered{number, std::move(answer)});
    });
}

void Relaying::send_to(std::string_view leader, const OpenPtr& open) {
    open->sent_in = shard_->raft().term();
    const Status sent = call(leader, open->is_events() ? LinkKind::ingest : LinkKind::control,
                             open->gives_id ? CallFlag::gives_id : CallFlag::none, *open);
    if (sent)
        sent_.emplace(last_number_, open);
    else if (sent.error().code == Errc::too_large)
        finish(open, {}, sent);
    else
        waiting_.push_back(open);
}

void Relaying::ask_for_fence() {
    const Term term = shard_->raft().term();
    fence_.doubted.clear();
    for (const auto& [number, open] : sent_)
        if (open->is_in_doubt && open->sent_in == term) fence_.doubted.push_back(number);
    const std::int64_t now_us = clock_.monotonic_us();
    if (fence_.doubted.empty() || now_us < next_fence_us_) return;
    next_fence_us_ = now_us + try_again.count() * 1000;
    const OpenPtr fence = make_open(log::encode_section(log::CatalogDrop{}));  // drops nothing
    fence->sent_in = term;
    if (call(peers_.name_of(shard_->raft().leader()), LinkKind::control, CallFlag::fence, *fence))
        fence_.number = last_number_;
}

void Relaying::on_answer(Answered&& answer) {
    if (answer.number == fence_.number && !answer.answer) fence_.number = 0;
    const auto at = sent_.find(answer.number);
    if (at == sent_.end()) return;  // the log was quicker
    const OpenPtr open = at->second;
    // The log will tell: whether the leader got it, or what a statement did once that is visible here.
    if (answer.answer && !open->is_events() && answer.answer.value().empty()) return;
    if (!answer.answer && answer.answer.error().code == Errc::timed_out) {
        // A call that has merely run out of time may still be on its way, and no fence would wait for it.
        open->is_in_doubt = clock_.monotonic_us() < open->until_us - last_try_us;
        return;
    }
    sent_.erase(at);
    if (answer.answer && !open->is_events()) return finish(open, LogIndex(WireReader(answer.answer.value()).u64()), {});
    if (answer.answer) return answer_events(open, answer.answer.value());
    const Error& error = answer.answer.error();
    if (error.code == Errc::overloaded)
        open->not_before_us =
            clock_.monotonic_us() + static_cast<std::int64_t>(open->bytes.size() / resent_bytes_per_us);
    if (error.code == Errc::overloaded || error.code == Errc::not_leader) return waiting_.push_back(open);
    finish(open, {}, error);
}

void Relaying::answer_events(const OpenPtr& open, std::string_view bytes) {
    auto outcome = replica::decode_outcome(bytes, id());
    if (!outcome) return finish(open, {}, Error{Errc::timed_out, outcome.error().detail});
    if (is_for_next_leader(outcome.value().status)) return waiting_.push_back(open);
    open->answered(std::move(outcome).value());
}

void Relaying::finish(const OpenPtr& open, LogIndex index, Status status) const {
    if (!open->is_events()) return open->applied(index, std::move(status));
    open->answered(replica::outcome_of(id(), std::move(status)));
}

// During an election it waits for the new leader, because a stale answer would hide the client's own writes. It also
// gives links a moment to come back: a node that wakes up from a suspension has heard of nobody for a while.
Result<LogIndex> Relaying::read_index(std::chrono::milliseconds timeout) {
    const std::int64_t until_us = clock_.monotonic_us() + timeout.count() * 1000;
    for (os::Progress never;; (void)never.wait_for(1, try_again)) {
        const auto health = controller_.write_health();
        const std::int64_t now_us = clock_.monotonic_us();
        if (health->fails_with(Errc::not_leader) && now_us - health->failing_since_us >= stale_after_us)
            return health->may_write.error();
        const std::chrono::milliseconds left((until_us - now_us) / 1000);
        auto index = ask_read_index(std::min(left, confirm_max));
        if (index || left <= try_again || inbox_.closed()) return index;
    }
}

// The leader's commit index, once a majority has confirmed that it leads: one that was suspended would answer from the
// past.
Result<LogIndex> Relaying::ask_read_index(std::chrono::milliseconds timeout) {
    if (!shard_->raft().leads()) {
        const std::string leader = peers_.name_of(shard_->raft().leader());
        const std::string answer = TRY(peers_.ask(leader, link_message(LinkKind::read, {}), timeout));
        return LogIndex(WireReader(answer).u64());
    }
    const auto told = std::make_shared<std::promise<Result<LogIndex>>>();
    auto future = told->get_future();
    shard_->tell(replica::message::Confirm{[told](Result<LogIndex> index) { told->set_value(std::move(index)); },
                                           clock_.monotonic_us() + timeout.count() * 1000});
    if (future.wait_for(timeout) == std::future_status::ready) return future.get();
    return Error{Errc::deadline, "no majority confirmed in time that this node leads"};
}

void Relaying::let_others_catch_up() {
    std::vector<std::future<void>> asked;
    for (const SeenNode& node : peers_.seen()) {
        if (!node.is_reachable) continue;
        const auto answered = std::make_shared<std::promise<void>>();
        std::future<void> answer = answered->get_future();
        if (peers_.links().call(node.name, link_message(LinkKind::catch_up, {}), catch_up_max.count(),
                                [answered](const Result<std::string>&) { answered->set_value(); }))
            asked.push_back(std::move(answer));
    }
    for (const std::future<void>& answer : asked)
        answer.wait();
}

// A node that takes no writes may be far behind, and must not hold up every statement.
void Relaying::answer_after_catching_up(const IncomingCall& call) {
    const auto answer = [this, call] { peers_.links().answer(call, std::string()); };
    const bool is_posted = catch_ups_.post([this, answer] {
        const Status serves = serves_writes();
        if (const Result<LogIndex> index = serves ? read_index(catch_up_max) : serves.error()) {
            announced_.advance(index.value().value);
            (void)wait_visible(index.value(), catch_up_max);
        }
        answer();
    });
    if (!is_posted) answer();
}

void Relaying::called(IncomingCall call) {
    const std::string bytes = std::exchange(call.request.bytes, {});
    const auto kind = static_cast<LinkKind>(call.request.kind);
    if (kind == LinkKind::catch_up) return answer_after_catching_up(call);
    Callers& callers = callers_[call.link.peer];
    if (std::exchange(callers.session, call.link.session) != call.link.session)
        callers.earlier.push_back(std::exchange(callers.token, std::make_shared<int>()));
    std::erase_if(callers.earlier, [](const std::weak_ptr<int>& token) { return token.expired(); });
    const auto answer = [this, call, token = callers.token](Result<std::string> result) {
        peers_.links().answer(call, std::move(result));
    };
    if (kind == LinkKind::read) {
        const auto confirmed = [answer](Result<LogIndex> index) {
            if (!index) return answer(index.error());
            answer(std::string(bytes_of(le64(index.value().value))));
        };
        return shard_->tell(replica::message::Confirm{confirmed, clock_.monotonic_us() + confirm_max.count() * 1000});
    }
    WireReader in(bytes);
    const replica::Relay relay{in.u64(), in.u64(), Term(in.u64())};
    const LogIndex seen(in.u64());
    const auto flag = static_cast<CallFlag>(in.u8());
    const Error not_leader{Errc::not_leader, "this node does not lead"};
    if (!in.ok() || !shard_->raft().leads() || shard_->raft().term() != relay.term) return answer(not_leader);
    if (flag == CallFlag::fence && !callers.earlier.empty())
        return answer(Error{Errc::overloaded, "requests of an earlier connection are not answered yet"});
    if (kind == LinkKind::control) {
        const std::string_view section = in.take(in.left());
        const auto applied = [answer, is_final = log::is_done_at_commit(section)](LogIndex index,
                                                                                  const Status& status) {
            if (status && is_final) return answer(std::string(bytes_of(le64(index.value))));
            const bool is_refused = !status && status.error().code == Errc::not_leader;
            answer(is_refused ? Result<std::string>(status.error()) : std::string());
        };
        if (!shard_->propose({std::string(section), applied, flag == CallFlag::gives_id, relay})) answer(not_leader);
        return;
    }
    std::shared_ptr<int> large;
    if (bytes.size() >= large_call_bytes) {
        // It will be here decoded, as an entry, and on its way to each follower. One alone is always taken.
        large = large_call_.lock();
        const bool is_alone = !large && shard_->backlog_bytes() < large_call_bytes;
        if (!is_alone && !free_memory_.fits(4 * bytes.size()))
            return answer(Error{Errc::overloaded, "the leader is short of memory; nothing was stored"});
        if (!large) large_call_ = large = std::make_shared<int>();
    }
    auto request = request_of(in.take(in.left()), seen);
    if (!request) return answer(request.error());
    request.value().relay = relay;
    request.value().done = [answer, large](replica::IngestOutcome&& outcome) {
        answer(replica::encode_outcome(outcome));
    };
    if (!shard_->submit(std::move(request).value()))
        answer(Error{Errc::overloaded, "the leader's queue is full; nothing was stored"});
}

}  // namespace

std::unique_ptr<LeaderProxy> LeaderProxy::make(LeaderProxyOptions options, Peers& peers, const Controller& controller) {
    return std::make_unique<Relaying>(std::move(options), peers, controller);
}

}  // namespace weir::cluster
