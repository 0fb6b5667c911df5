#include "kafka/detail/participant.h"

#include "kafka/detail/broker.h"
#include "log/staging.h"
#include "obs/log.h"
#include "query/transactions.h"
#include "record/batch.h"

#include <algorithm>
#include <chrono>
#include <optional>

namespace weir::kafka {
namespace {

using StepKind = log::StagingStep::Kind;

constexpr std::size_t chunk_bytes_max = 2 * limits::mib;       // read at once, or one batch that is larger
constexpr std::size_t released_bytes_max = 12 * limits::mib;   // of all commits: other producers wait behind so much
constexpr std::size_t released_batch_bytes = 4 * limits::kib;  // what a batch counts beside its own
constexpr std::chrono::seconds shard_patience{10};
constexpr std::int64_t orphans_every_us = 30'000'000;
constexpr std::int64_t orphan_age_ms_min = 60'000;

// How far a commit has read.
struct LaneCursor {
    log::StagingStep step;             // `from` is where the step of the next batch begins
    std::int64_t next = -1;            // in the lane; -1: nothing was read yet
    std::int64_t dropped_records = 0;  // whose stream is gone
};

struct ReleasedBatch {
    log::StagingStep step;
    std::string topic, bytes;
};

// "": it was dropped.
Result<std::string> name_of_stream(store::Reader& reader, ObjectId stream) {
    std::string name;
    TRY(reader.query_internal("SELECT name FROM main._objects WHERE id = ?1",
                              [&name](const std::vector<store::Value>& row) { name = row[0].text; },
                              {store::Value::of(static_cast<std::int64_t>(stream.packed()))}));
    return name;
}

Status begin_reading(store::Reader& reader, LaneCursor& at) {
    for (const log::StagedTransaction& staged : TRY(query::read_staged(reader, "producer = ?1", at.step.producer))) {
        if (staged.started_ms != at.step.started_ms) continue;
        at.step.lane = staged.lane;
        at.step.from = staged.next;
        at.step.end = staged.end;
    }
    at.next = at.step.from;
    return {};
}

// Only an operator who gives up damaged files causes this.
void report_lost_batches(const LaneCursor& at) {
    obs::log(obs::Level::error, "transaction_records_lost", {{"producer", std::to_string(at.step.producer)}});
}

// `names`: of the streams that were looked up already.
Status take_staged(store::Reader& reader, const record::Record& staged, std::map<ObjectId, std::string>& names,
                   LaneCursor& at, std::vector<ReleasedBatch>& batches) {
    const log::StagedKey key = TRY(log::StagedKey::decode(staged.key));
    if (key.producer != at.step.producer) return {};
    if (!names.contains(key.at.stream)) names[key.at.stream] = TRY(name_of_stream(reader, key.at.stream));
    const std::string& topic = names[key.at.stream];
    if (topic.empty()) {
        at.dropped_records += TRY(record::read_batch(staged.value)).header.count;
        return {};
    }
    log::StagingStep step = at.step;
    step.kind = StepKind::released;
    step.partitions = {key.at};
    at.step.from = step.to = staged.offset + 1;
    batches.push_back({std::move(step), topic, std::string(staged.value)});
    return {};
}

Status read_staged_batches(Tables& tables, LaneCursor& at, std::vector<ReleasedBatch>& batches) {
    store::Reader* reader = TRY(tables.snapshot());
    if (at.next < 0) TRY(begin_reading(*reader, at));
    if (at.next >= at.step.end) return {};
    const query::StoredPartition* lane = TRY(tables.partition(log::staging_stream, at.step.lane));
    if (at.next < lane->bound.start_offset) report_lost_batches(at);
    at.next = std::max(at.next, lane->bound.start_offset);
    const auto stored =
        TRY(log::PartitionReader::open(tables.disk, lane->dir, lane->bound, {at.next, at.step.end}, true));
    std::map<ObjectId, std::string> names;
    for (std::size_t bytes = 0; bytes < chunk_bytes_max && at.next < at.step.end;) {
        const std::optional<std::string_view> wrapper = TRY(stored->next());
        if (!wrapper) return make_error(Errc::corrupt, lane->dir, " lacks the staged batch ", at.next);
        auto records = TRY(record::RecordIterator::open(TRY(record::read_batch(*wrapper)), limits::batch_bytes_max));
        for (record::Record one; TRY(records.next(one));) {
            if (one.offset < at.next || one.offset >= at.step.end) continue;
            at.next = one.offset + 1;
            bytes += one.value.size() + released_batch_bytes;
            if (one.has_value)
                TRY(take_staged(*reader, one, names, at, batches));
            else
                report_lost_batches(at);
        }
    }
    return {};
}

}  // namespace

struct Participant::Commit {
    LaneCursor at;
    std::vector<Done> waiting = {};
    std::size_t open_batches = 0;
    bool will_read = true;
    bool has_released_last = false;
    Status status = {};
};

struct Participant::Chunk {
    LaneCursor at;
    std::vector<ReleasedBatch> batches = {};
    Status status = {};
};

Participant::Participant(Broker& broker, obs::Metrics& metrics)
    : broker_(broker),
      refused_(metrics.counter("weir_transactions_refused_records_total",
                               "Records of committed Kafka transactions whose stream had been dropped.")) {}

void Participant::start() {
    if (broker_.options.shards == nullptr) return;
    broker_.options.shards->handle(
        cluster::ShardCall::transactions, [this](const std::string&, const std::string& call, const Done& reply) {
            const bool is_known = !call.empty() && static_cast<Request>(call[0]) <= Request::owner;
            const auto step = log::StagingStep::decode(is_known ? std::string_view(call).substr(1) : "");
            if (!step) return reply(step.error());
            broker_.post(
                [this, request = static_cast<Request>(call[0]), step, reply] { serve(request, step.value(), reply); });
        });
}

void Participant::stop() {
    if (broker_.options.shards != nullptr) broker_.options.shards->handle(cluster::ShardCall::transactions, nullptr);
}

void Participant::ask(ShardId shard, Request request, const log::StagingStep& step, Done done) {
    if (shard == broker_.home().id()) return serve(request, step, std::move(done));
    cluster::Shards* shards = broker_.options.shards;
    if (shards == nullptr) return done(Error{Errc::not_leader, "this node is not in a cluster"});
    const auto directory = shards->directory();
    const auto record = std::ranges::find(directory->shards, shard, &cluster::ShardRecord::id);
    if (record != directory->shards.end() && record->phase == cluster::ShardRecord::Phase::removed)
        return done(std::string());  // so are its streams
    shards->call(shard, cluster::ShardCall::transactions, static_cast<char>(request) + step.encode(), shard_patience,
                 [this, told = std::move(done)](const Result<std::string>& answer) {
                     broker_.post([told, answer] { told(answer); });
                 });
}

void Participant::serve(Request request, const log::StagingStep& step, Done done) {
    if (!broker_.leadership().is_here || broker_.is_stopping())
        return done(Error{Errc::not_leader, "this node is not the leader"});
    if (request == Request::fate) return broker_.transactions.tell_fate(step, std::move(done));
    if (request == Request::owner) return broker_.transactions.tell_owner(step, std::move(done));
    if (request == Request::commit) return commit(step, std::move(done));
    if (step.comes_with_batch()) return done(Error{Errc::invalid_argument, "only admission makes this step"});
    broker_.propose(step, [this, told = std::move(done)](LogIndex, const Status& status) {
        told(status ? Result<std::string>(std::string()) : status.error());
        wake();
    });
}

void Participant::commit(const log::StagingStep& step, Done done) {
    CommitPtr& running = commits_[{step.producer, step.started_ms}];
    if (running) {
        // The coordinator asks again only if it has stopped waiting.
        for (const Done& earlier : std::exchange(running->waiting, {std::move(done)}))
            earlier(Error{Errc::timed_out, "the commit is still running"});
        return;
    }
    running = std::make_shared<Commit>(Commit{{{StepKind::passed, step.producer, step.started_ms}}, {std::move(done)}});
    const auto begin = [this, commit = running](Freshness) {
        line_.push_back(commit);
        read_next();
    };
    // In shard 0, the decision was visible after the last batch.
    broker_.home().id() == cluster::first_shard ? begin(Freshness::current) : broker_.catch_up(begin);
}

void Participant::read_next() {
    if (is_reading_ || line_.empty() || released_bytes_ >= released_bytes_max) return;
    is_reading_ = true;
    const CommitPtr commit = line_.front();
    line_.pop_front();
    broker_.read([this, commit, chunk = std::make_shared<Chunk>(Chunk{commit->at})](Tables& tables) {
        chunk->status = read_staged_batches(tables, chunk->at, chunk->batches);
        if (!chunk->status) tables.report(chunk->status.error());
        broker_.post([this, commit, chunk] {
            release(commit, *chunk);
            is_reading_ = false;
            read_next();
        });
    });
}

void Participant::release(const CommitPtr& commit, Chunk& chunk) {
    if (commit->status) commit->status = chunk.status;
    commit->at = chunk.at;
    for (ReleasedBatch& batch : chunk.batches) {
        if (!commit->status) break;
        const std::size_t bytes = batch.bytes.size() + released_batch_bytes;
        released_bytes_ += bytes;
        ++commit->open_batches;
        commit->has_released_last = batch.step.to == batch.step.end;
        const PartitionNo partition = batch.step.partitions[0].partition;
        broker_.batches.store(
            batch.topic, partition, batch.bytes, false,
            [this, commit, bytes](replica::IngestOutcome&& outcome) {
                released_bytes_ -= bytes;
                --commit->open_batches;
                if (commit->status) commit->status = std::move(outcome.status);
                try_ending(commit);
                read_next();
            },
            std::make_shared<log::TransactionPart>(log::TransactionPart{std::move(batch.step)}));
    }
    commit->will_read = commit->status && commit->at.next < commit->at.step.end;
    if (commit->will_read) line_.push_back(commit);
    try_ending(commit);
}

void Participant::try_ending(const CommitPtr& commit) {
    if (commit->will_read || commit->open_batches > 0) return;
    if (!commit->status || commit->has_released_last) return end(*commit, commit->status);
    // Also if the tables show no such transaction: only the log can tell that it has ended.
    commit->at.step.to = commit->at.step.end;
    broker_.propose(commit->at.step, [this, commit](LogIndex, const Status& status) { end(*commit, status); });
}

// After a failure the coordinator asks again, and the commit continues where the log says.
void Participant::end(const Commit& commit, const Status& status) {
    const auto ended = commits_.extract({commit.at.step.producer, commit.at.step.started_ms});
    if (status) refused_.add(static_cast<double>(commit.at.dropped_records));
    if (!status && broker_.may_warn()) {
        obs::log(obs::Level::warning, "transaction_commit_delayed",
                 {{"producer", std::to_string(commit.at.step.producer)}, {"error", status.error().detail}});
    }
    for (const Done& done : commit.waiting)
        done(status ? Result<std::string>(std::string()) : status.error());
    wake();
}

void Participant::wake() {
    for (const auto& task : std::exchange(after_end_, {}))
        task();
}

void Participant::on_tick() {
    wake();
    const std::int64_t now_us = broker_.parts.clock.monotonic_us();
    if (now_us < next_orphans_us_ || !cluster::is_sharded(broker_.options.shards)) return;
    next_orphans_us_ = now_us + orphans_every_us;
    if (broker_.leadership().is_here && !broker_.is_stopping()) end_orphans();
}

// A call that came late, or a restore of one shard, can leave a transaction that the coordinator has finished with.
void Participant::end_orphans() {
    broker_.read([this, before_ms = broker_.home().append_clock_ms() - orphan_age_ms_min](Tables& tables) {
        const auto old = tables.staged("started_at < ?1", before_ms);
        if (!old) return static_cast<void>(tables.report(old.error()));
        for (const log::StagedTransaction& one : old.value()) {
            const log::StagingStep step{StepKind::aborted, one.producer, one.started_ms, one.name};
            const auto follow = [this, step](const Result<std::string>& fate) {
                if (fate && !fate.value().empty())
                    serve(fate.value() == was_committed ? Request::commit : Request::step, step,
                          [](const Result<std::string>&) {});
            };
            broker_.post([this, step, follow] { ask(cluster::first_shard, Request::fate, step, follow); });
        }
    });
}

}  // namespace weir::kafka
