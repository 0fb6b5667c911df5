#include "kafka/detail/transactions.h"

#include "base/text.h"
#include "kafka/detail/broker.h"
#include "obs/log.h"
#include "query/transactions.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace weir::kafka {
namespace {

using TransactionState = log::Transaction::State;

constexpr std::int64_t turn_patience_us = 5'000'000;
// KafkaJS does not repeat an EndTxn, and most clients give up a request after 30 s.
constexpr std::int64_t commit_patience_us = 25'000'000;
constexpr std::int64_t sweep_every_us = 1'000'000;
constexpr std::size_t transaction_record_bytes_max = limits::mib;
// Leaves room for the epoch that fences the producer.
constexpr std::int16_t producer_epoch_max = INT16_MAX - 1;

obs::Counter ended_transactions(obs::Metrics& metrics, const char* outcome) {
    return metrics.counter("weir_transactions_total",
                           "Kafka transactions that this node has ended as their coordinator.", {{"outcome", outcome}});
}

void raise_epoch(log::Transaction& now, std::int16_t asked_by) {
    now.epoch = static_cast<std::int16_t>(std::min(now.epoch + 1, INT16_MAX));
    now.last_epoch = asked_by;
}

// One for each shard of `partitions`.
std::map<ShardId, log::StagingStep> steps_for(const log::Transaction& now, log::StagingStep::Kind kind,
                                              const std::vector<log::GroupPartition>& partitions) {
    const log::StagingStep step{kind, now.producer, now.started_ms, now.name, now.epoch, !now.commits.empty()};
    std::map<ShardId, log::StagingStep> steps;
    for (const log::GroupPartition& at : partitions)
        steps.try_emplace(at.stream.shard, step);
    return steps;
}

// The last offset of a partition counts.
void merge_offsets(std::vector<log::GroupOffset>& staged, const std::vector<log::GroupOffset>& more) {
    staged.insert(staged.begin(), more.rbegin(), more.rend());
    std::ranges::stable_sort(staged, {}, &log::GroupOffset::at);
    const auto is_same = [](const log::GroupOffset& a, const log::GroupOffset& b) { return a.at == b.at; };
    staged.erase(std::unique(staged.begin(), staged.end(), is_same), staged.end());
}

// Old versions of TxnOffsetCommit name no member, and neither does a consumer that assigns its partitions itself.
bool names_member(const MemberClaim& sender) {
    return sender.generation >= 0 || !sender.id.empty();
}

}  // namespace

struct Transactions::Turn {
    log::Transaction now;
    Then work;
    Done done;  // null: the client has its answer
    std::int64_t deadline_us = 0;
    bool is_commit = false;                        // it asks a shard that has failed again, until the deadline
    Code if_late = Code::concurrent_transactions;  // also if a shard fails
    Term term = {};
    std::int64_t unfinished = 0;  // transactions of all ids

    void answer(Code code) {
        if (done) std::exchange(done, nullptr)(code, now);
    }
};

Transactions::Transactions(Broker& broker, obs::Metrics& metrics)
    : broker_(broker),
      committed_(ended_transactions(metrics, "committed")),
      aborted_(ended_transactions(metrics, "aborted")),
      timed_out_(metrics.counter("weir_transactions_timed_out_total",
                                 "Kafka transactions that this node has aborted because of their timeout.")) {}

void Transactions::take_turn(const std::string& name, Then work, Done done, bool is_commit) {
    const std::int64_t deadline_us =
        broker_.parts.clock.monotonic_us() + (is_commit ? commit_patience_us : turn_patience_us);
    std::deque<TurnPtr>& line = lines_[name];
    const TurnPtr turn = line.emplace_back(
        std::make_shared<Turn>(Turn{{name}, std::move(work), std::move(done), deadline_us, is_commit}));
    if (line.size() == 1) begin(turn);
}

Transactions::Then Transactions::for_claim(const ProducerClaim& claim, Code if_last_epoch, Then work) {
    return [this, claim, if_last_epoch, then = std::move(work)](const TurnPtr& turn) {
        if (turn->now.producer < 0 || turn->now.producer != claim.producer)
            return finish(turn, Code::invalid_producer_id_mapping);
        if (claim.epoch == turn->now.epoch) return then(turn);
        finish(turn, claim.epoch >= 0 && claim.epoch == turn->now.last_epoch ? if_last_epoch : Code::producer_fenced);
    };
}

// A request for a new epoch leaves the state `empty`, and another producer leaves no last epoch.
bool Transactions::has_timed_out(const ProducerClaim& claim, const log::Transaction& now) {
    return now.state == TransactionState::aborted && claim.producer == now.producer && claim.epoch >= 0 &&
           claim.epoch == now.last_epoch;
}

// The coordinator of groups exists once this node shows all that earlier leaders have decided.
void Transactions::begin(const TurnPtr& turn) {
    broker_.groups.coordinate([this, turn](Code code, Coordinator*) {
        if (code != Code::none) return finish(turn, code);
        turn->term = broker_.groups.term();
        if (std::exchange(senders_term_, turn->term) != turn->term) senders_.clear();
        broker_.read([this, turn, name = turn->now.name](Tables& tables) {
            std::int64_t count = 0;
            const auto read = [&]() -> Result<log::Transaction> {
                store::Reader* reader = TRY(tables.snapshot());
                TRY(reader->query_internal("SELECT count(*) FROM main._transactions WHERE is_unfinished = 1",
                                           [&count](const std::vector<store::Value>& row) { count = row[0].integer; }));
                return query::read_transaction(*reader, name);
            };
            Result<log::Transaction> stored = read();
            if (!stored) tables.report(stored.error());
            broker_.post([this, turn, count, found = std::move(stored)] {
                if (!found) return finish(turn, Code::coordinator_not_available);
                turn->now = found.value();
                turn->unfinished = count;
                settle(turn);
            });
        });
    });
}

void Transactions::settle(const TurnPtr& turn) {
    log::Transaction& now = turn->now;
    // A client that was told to try again may have gone on, and its old request must not follow it.
    const Then work = [this](const TurnPtr& own) { own->done ? own->work(own) : finish(own, Code::none); };
    if (now.is_decided()) return complete(turn, work);
    if (now.state != TransactionState::open || broker_.home().append_clock_ms() <= now.started_ms + now.timeout_ms)
        return work(turn);
    timed_out_.add();
    if (broker_.may_warn())
        obs::log(obs::Level::warning, "transaction_timed_out", {{"transactional_id", printable(now.name)}});
    raise_epoch(now, now.epoch);  // its producer can go on with the next epoch (KIP-588)
    decide(turn, false, work);
}

void Transactions::finish(const TurnPtr& turn, Code code) {
    turn->answer(code);
    const auto line = lines_.find(turn->now.name);
    line->second.pop_front();
    if (line->second.empty())
        lines_.erase(line);
    else
        broker_.post([this, next = line->second.front()] { begin(next); });
}

void Transactions::put(const TurnPtr& turn, Then then) {
    turn->now.term = turn->term;
    broker_.propose(turn->now, [this, turn, next = std::move(then)](LogIndex, const Status& status) {
        if (status) return next ? next(turn) : finish(turn, Code::none);
        if (turn->if_late == Code::none) return finish(turn, Code::none);
        finish(turn, status.error().code == Errc::too_large ? Code::invalid_commit_offset_size : Code::not_coordinator);
    });
}

void Transactions::decide(const TurnPtr& turn, bool commits, const Then& then) {
    turn->now.state = commits ? TransactionState::committing : TransactionState::aborting;
    put(turn, [this, commits, then](const TurnPtr& decided) {
        senders_.erase(decided->now.name);
        if (!then && !commits) decided->if_late = Code::none;  // no later write can depend on an abort
        complete(decided, then);
    });
}

// Offsets are committed last: a consumer that gets them finds all records.
void Transactions::complete(const TurnPtr& turn, const Then& then) {
    const bool commits = turn->now.state == TransactionState::committing;
    tell_shards(turn, commits ? Participant::Request::commit : Participant::Request::step,
                steps_for(turn->now, log::StagingStep::Kind::aborted, turn->now.partitions),
                [this, commits, then](const TurnPtr& told) {
                    told->now.state = commits ? TransactionState::committed : TransactionState::aborted;
                    put(told, [this, commits, then](const TurnPtr& ended) {
                        (commits ? committed_ : aborted_).add();
                        ended->now.partitions.clear();
                        ended->now.commits.clear();
                        then ? then(ended) : finish(ended, Code::none);
                    });
                });
}

void Transactions::tell_shards(const TurnPtr& turn, Participant::Request request,
                               const std::map<ShardId, log::StagingStep>& steps, const Then& then) {
    struct Asked {
        std::size_t open = 0;
        bool has_failed = false;
    };
    const auto asked = std::make_shared<Asked>(Asked{steps.size() + 1});
    const auto on_answer = [this, turn, then, asked](const Result<std::string>& answer) {
        asked->has_failed = asked->has_failed || !answer;
        if (!answer && broker_.may_warn()) {
            obs::log(obs::Level::warning, "transaction_waits_for_shard",
                     {{"transactional_id", printable(turn->now.name)}, {"error", answer.error().detail}});
        }
        if (--asked->open > 0) return;
        if (asked->has_failed && turn->is_commit && turn->done) return stalled_.push_back(turn);
        if (asked->has_failed) return finish(turn, turn->if_late);
        then ? then(turn) : finish(turn, Code::none);
    };
    for (const auto& [shard, step] : steps)
        broker_.participant.ask(shard, request, step, on_answer);
    on_answer(std::string());
}

void Transactions::init(const ProducerClaim& claim, std::int32_t timeout_ms, Done done) {
    const auto work = [this, claim, timeout_ms](const TurnPtr& turn) {
        log::Transaction& now = turn->now;
        if (now.producer < 0) return give_epoch(turn, timeout_ms);
        if (claim.producer >= 0) {
            const bool is_repeated = claim.epoch >= 0 && claim.epoch == now.last_epoch;
            if (claim.producer != now.producer || (claim.epoch != now.epoch && !is_repeated))
                return finish(turn, Code::producer_fenced);
            if (is_repeated) return now.is_unfinished() ? finish(turn, Code::none) : give_epoch(turn, timeout_ms);
        }
        raise_epoch(now, claim.producer >= 0 ? claim.epoch : std::int16_t{-1});
        if (now.state != TransactionState::open) return give_epoch(turn, timeout_ms);
        decide(turn, false, [this, timeout_ms](const TurnPtr& aborted) { give_epoch(aborted, timeout_ms); });
    };
    take_turn(claim.name, work, std::move(done));
}

void Transactions::give_epoch(const TurnPtr& turn, std::int32_t timeout_ms) {
    senders_.erase(turn->now.name);
    turn->now.state = TransactionState::empty;
    turn->now.timeout_ms = timeout_ms;
    if (turn->now.producer >= 0 && turn->now.epoch <= producer_epoch_max) return put(turn, nullptr);
    broker_.new_producer([this, turn](std::int64_t producer) {
        if (producer < 0) return finish(turn, Code::not_coordinator);
        turn->now.producer = producer;
        turn->now.epoch = 0;
        turn->now.last_epoch = -1;
        put(turn, nullptr);
    });
}

void Transactions::add(const ProducerClaim& claim, std::vector<log::GroupPartition> partitions, std::string group,
                       Done done) {
    const auto work = [this, connection = claim.connection, added = std::move(partitions),
                       name = std::move(group)](const TurnPtr& turn) {
        log::Transaction& now = turn->now;
        if (now.state != TransactionState::open) {
            if (turn->unfinished >= std::int64_t{log::open_transactions_max})
                return finish(turn, Code::concurrent_transactions);
            now.state = TransactionState::open;
            now.started_ms = std::max(now.started_ms + 1, broker_.home().append_clock_ms());
        }
        now.partitions.insert(now.partitions.end(), added.begin(), added.end());
        std::ranges::sort(now.partitions);
        now.partitions.erase(std::unique(now.partitions.begin(), now.partitions.end()), now.partitions.end());
        if (!name.empty() && std::ranges::count(now.commits, name, &log::GroupCommit::group) == 0)
            now.commits.push_back({name});
        if (now.encode().size() > transaction_record_bytes_max) return finish(turn, Code::policy_violation);
        // All its shards must know of a group, for ListOffsets.
        auto steps = steps_for(now, log::StagingStep::Kind::opened, name.empty() ? added : now.partitions);
        for (const log::GroupPartition& at : added)
            steps[at.stream.shard].partitions.push_back(at);
        // The coordinator's entry comes first, or nobody might end what a shard has opened.
        put(turn, [this, connection, all = std::move(steps)](const TurnPtr& stored) {
            std::uint64_t& newest = senders_[stored->now.name].newest_connection;
            newest = std::max(newest, connection);
            tell_shards(stored, Participant::Request::step, all, nullptr);
        });
    };
    // This code makes clients abort, and ask for the current epoch.
    const Then checked = for_claim(claim, Code::unknown_producer_id, work);
    const auto unless_timed_out = [this, claim, checked](const TurnPtr& turn) {
        // Only once, because a producer that knows of no open transaction aborts without telling the coordinator.
        const bool must_abort = claim.keeps_epoch && has_timed_out(claim, turn->now) &&
                                !std::exchange(senders_[claim.name].was_told_to_abort, true);
        must_abort ? finish(turn, Code::transaction_abortable) : checked(turn);
    };
    take_turn(claim.name, unless_timed_out, std::move(done));
}

void Transactions::stage_offsets(const ProducerClaim& claim, MemberClaim member, std::vector<log::GroupOffset> offsets,
                                 Done done) {
    const auto work = [this, sender = std::move(member), more = std::move(offsets)](const TurnPtr& turn) {
        const auto commit = std::ranges::find(turn->now.commits, sender.group, &log::GroupCommit::group);
        if (commit == turn->now.commits.end()) return finish(turn, Code::invalid_txn_state);
        const bool is_first = commit->offsets.empty();
        merge_offsets(commit->offsets, more);
        if (turn->now.encode().size() > transaction_record_bytes_max)
            return finish(turn, Code::invalid_commit_offset_size);
        // The check and the entry are one act, so the group's next generation finds the offsets staged.
        broker_.groups.coordinate([this, turn, sender, more, is_first](Code code, Coordinator* coordinator) {
            if (coordinator != nullptr && names_member(sender)) code = coordinator->check_commit(sender, more);
            if (coordinator != nullptr && !coordinator->replacing_streams(sender, more).empty())
                code = Code::illegal_generation;  // which makes clients abort
            if (code != Code::none && code != Code::rebalance_in_progress) return finish(turn, code);
            std::map<std::string, MemberClaim>& members = senders_[turn->now.name].members;
            if (is_first) members[sender.group] = sender;
            const auto first = members.find(sender.group);
            if (first != members.end() &&
                (first->second.id != sender.id || first->second.generation != sender.generation))
                members.erase(first);
            put(turn, nullptr);
        });
    };
    take_turn(claim.name, for_claim(claim, Code::producer_fenced, work), std::move(done));
}

void Transactions::end(const ProducerClaim& claim, bool commits, Done done) {
    const auto work = [this, commits, connection = claim.connection](const TurnPtr& turn) {
        if (turn->now.state == TransactionState::open) {
            const auto senders = senders_.find(turn->now.name);
            const bool is_late = senders != senders_.end() && connection < senders->second.newest_connection;
            return is_late ? finish(turn, Code::network_exception) : decide(turn, commits, nullptr);
        }
        const bool is_repeated = turn->now.state == (commits ? TransactionState::committed : TransactionState::aborted);
        finish(turn, is_repeated ? Code::none : Code::invalid_txn_state);
    };
    // The last epoch's transaction was aborted when the epoch rose.
    const Then checked = for_claim(claim, commits ? Code::producer_fenced : Code::none, work);
    const auto unless_timed_out = [this, claim, commits, checked](const TurnPtr& turn) {
        if (commits || !claim.keeps_epoch || !has_timed_out(claim, turn->now)) return checked(turn);
        senders_.erase(claim.name);
        turn->now.epoch = std::exchange(turn->now.last_epoch, std::int16_t{-1});
        put(turn, nullptr);
    };
    take_turn(claim.name, unless_timed_out, std::move(done), commits);
}

void Transactions::tell_fate(const log::StagingStep& step, Participant::Done done) {
    take_turn(
        step.name, [this](const TurnPtr& turn) { finish(turn, Code::none); },
        [step, told = std::move(done)](Code code, const log::Transaction& now) {
            if (code != Code::none) return told(Error{Errc::not_leader, "the coordinator is not available"});
            const bool is_last = now.producer == step.producer && now.started_ms == step.started_ms;
            if (is_last && now.is_unfinished()) return told(std::string());
            const bool has_committed = is_last && now.state == TransactionState::committed;
            told(std::string(has_committed ? Participant::was_committed : Participant::was_aborted));
        });
}

void Transactions::tell_owner(const log::StagingStep& step, Participant::Done done) {
    const auto work = [this, step](const TurnPtr& turn) {
        broker_.groups.coordinate([this, step, turn](Code code, const Coordinator* groups) {
            const log::Transaction& now = turn->now;
            const bool is_open = now.state == TransactionState::open && now.producer == step.producer &&
                                 now.started_ms == step.started_ms;
            if (code == Code::none && !(is_open && has_same_owners(now, *groups))) code = Code::invalid_txn_state;
            finish(turn, code);
        });
    };
    take_turn(step.name, work, [told = std::move(done)](Code code, const log::Transaction&) {
        told(std::string(code == Code::none ? Participant::has_same_owner : ""));
    });
}

// Offsets that come later are checked against the group's generation when they arrive.
bool Transactions::has_same_owners(const log::Transaction& now, const Coordinator& groups) const {
    const auto senders = senders_.find(now.name);
    return std::ranges::all_of(now.commits, [&](const log::GroupCommit& commit) {
        if (commit.offsets.empty()) return true;
        if (senders == senders_.end() || !senders->second.members.contains(commit.group)) return false;
        const MemberClaim& sender = senders->second.members.at(commit.group);
        return !names_member(sender) || groups.is_current(sender);
    });
}

void Transactions::on_tick() {
    const std::int64_t now_us = broker_.parts.clock.monotonic_us();
    std::vector<TurnPtr> late;
    for (auto& [name, line] : lines_) {
        const auto is_late = [&](const TurnPtr& turn) { return now_us >= turn->deadline_us || broker_.is_stopping(); };
        std::ranges::copy_if(line, std::back_inserter(late), is_late);
        line.erase(std::remove_if(line.begin() + 1, line.end(), is_late), line.end());
    }
    for (const TurnPtr& turn : late)
        turn->answer(turn->if_late);
    for (const TurnPtr& turn : std::exchange(stalled_, {}))
        turn->done ? begin(turn) : finish(turn, Code::none);
    if (now_us < next_sweep_us_ || broker_.home().id() != cluster::first_shard) return;
    next_sweep_us_ = now_us + sweep_every_us;
    if (broker_.leadership().is_here && !broker_.is_stopping()) sweep();
}

// Gives a turn to the transactions that no client may ask about again.
void Transactions::sweep() {
    broker_.read([this, now_ms = broker_.home().append_clock_ms()](Tables& tables) {
        const auto take = [this](const std::vector<store::Value>& row) {
            broker_.post([this, name = std::string(row[0].text)] {
                if (!lines_.contains(name)) take_turn(name, nullptr, nullptr);
            });
        };
        const Status read = tables.select(
            "SELECT name FROM main._transactions WHERE is_unfinished = 1 "
            "AND (state <> ?1 OR started_at + timeout < ?2)",
            take, {store::Value::of(static_cast<std::int64_t>(TransactionState::open)), store::Value::of(now_ms)});
        if (!read) tables.report(read.error());
    });
}

}  // namespace weir::kafka
