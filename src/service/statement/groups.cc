// A call is a Question u8 and its arguments. Numbers that are absent travel as -1.
#include "statement/groups.h"

#include "base/message.h"
#include "query/partition_reads.h"
#include "statement/freshness.h"
#include "statement/other_shards.h"
#include "store/reader.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <map>
#include <memory>
#include <utility>

namespace weir::statement {
namespace {

using Positions = std::vector<query::GroupPosition>;

enum class Question : std::uint8_t {
    commits,      // group, "": all          -> positions without their streams
    offsets = 2,  // as for find_offsets()   -> stream u64, {offset i64 | end offset i64}
    restores,     // {stream u64 | partition i32 | offset i64 | committed at i64} -> {offset i64}
    lags = 5,     // scope, those of a shard -> the same, complete. Each position ends with `missed` and `skipped`
};

constexpr std::chrono::seconds groups_patience{10};
constexpr std::int64_t lag_times_us_max = 2'000'000;

std::string call_of(Question question) {
    return {static_cast<char>(question)};
}

std::string with_positions(std::string bytes, const Positions& positions, bool has_losses = false) {
    MessageWriter out(bytes);
    for (const query::GroupPosition& one : positions) {
        out(one.group, one.stream, one.member, one.at.stream, one.at.partition, one.end_offset);
        for (const auto* number : {&one.committed, &one.lag, &one.lag_ms})
            out.i64(number->value_or(-1));
        if (has_losses) out(one.missed, one.skipped);
    }
    return bytes;
}

Result<Positions> positions_in(std::string_view bytes, bool has_losses = false) {
    Positions positions;
    MessageReader in(bytes);
    while (!in.at_end()) {
        query::GroupPosition& one = positions.emplace_back();
        in(one.group, one.stream, one.member, one.at.stream, one.at.partition, one.end_offset);
        for (auto* number : {&one.committed, &one.lag, &one.lag_ms})
            if (const std::int64_t value = in.i64(); value >= 0) *number = value;
        if (has_losses) in(one.missed, one.skipped);
    }
    if (!in.ok()) return malformed_call();
    return positions;
}

Result<std::unique_ptr<store::Reader>> open_snapshot(const Context& context) {
    auto reader = TRY(store::Reader::open(context.catalog.home().data_dir() + "/view.db",
                                          [&clock = context.clock] { return clock.monotonic_us(); }));
    TRY(reader->begin_snapshot());
    return reader;
}

Result<std::string> ask_shard(const Context& context, ShardId shard, std::string call) {
    if (shard == context.shards->own()) return answer_groups(context, call);
    Result<std::string> answer =
        context.shards->ask(shard, cluster::ShardCall::groups, std::move(call), groups_patience);
    return answer ? std::move(answer) : cluster::failed_in(shard, std::move(answer).error());
}

Result<StreamOffsets> find_own_offsets(const Context& context, std::string_view name, const sql::StreamScope& scope,
                                       const WantedOffset& wanted) {
    const auto visible = catalog::within(context.catalog.snapshot(), scope);
    const record::StreamPtr stream = visible->stream(name);
    if (!stream) return catalog::no_stream(*visible, name);
    StreamOffsets found{stream->id};
    const auto reader = TRY(open_snapshot(context));
    for (const auto& stored : TRY(query::read_partitions(*reader, context.catalog.home().data_dir(), stream->id))) {
        const std::int64_t offset = wanted.time_ms
                                        ? TRY(query::first_record_since(*context.disk, stored, *wanted.time_ms)).offset
                                        : wanted.offset;
        const log::ReadBound& bound = stored.bound;
        found.partitions.push_back(
            {std::clamp(offset < 0 ? INT64_MAX : offset, bound.start_offset, bound.end_offset), bound.end_offset});
    }
    return found;
}

Result<std::string> answer_offsets(const Context& context, WireReader& in) {
    const std::string_view name = in.bytes();
    const sql::StreamScope scope = TRY(read_scope(in));
    const bool is_time = in.u8() != 0;
    const std::int64_t number = in.i64();
    const StreamOffsets found =
        TRY(find_own_offsets(context, name, scope, {number, is_time ? std::optional(number) : std::nullopt}));
    std::string bytes;
    MessageWriter out(bytes);
    out(found.stream);
    for (const StreamOffsets::Partition& partition : found.partitions)
        out(partition.offset, partition.end_offset);
    return bytes;
}

Result<std::string> answer_restores(const Context& context, WireReader& in) {
    const shard::Handle& home = context.catalog.home();
    const auto reader = TRY(open_snapshot(context));
    std::string bytes;
    WireWriter out(bytes);
    while (!in.at_end()) {
        const log::GroupPartition at{ObjectId::from_packed(in.u64()), in.i32()};
        const std::int64_t offset = in.i64(), at_ms = in.i64();
        if (!in.ok()) return malformed_call();
        out.i64(
            TRY(query::offset_after_restores(*reader, *context.disk, home.data_dir(), home.logs(), at, offset, at_ms)));
    }
    return bytes;
}

}  // namespace

Status follow_restores(cluster::Shards& shards, ShardId shard, Positions& commits) {
    std::vector<query::GroupPosition*> asked;
    std::string call = call_of(Question::restores);
    MessageWriter out(call);
    for (query::GroupPosition& one : commits) {
        if (one.at.stream.shard != shard || !one.committed) continue;
        asked.push_back(&one);
        out(one.at.stream, one.at.partition, *one.committed, one.committed_at_ms);
    }
    if (asked.empty()) return {};
    const Result<std::string> answer = shards.ask(shard, cluster::ShardCall::groups, std::move(call), groups_patience);
    if (!answer) return cluster::failed_in(shard, answer.error());
    if (answer.value().size() != asked.size() * sizeof(std::int64_t)) return malformed_call();
    WireReader in(answer.value());
    for (query::GroupPosition* one : asked)
        one->committed = in.i64();
    return {};
}

Result<Positions> group_commits(const Context& context, std::optional<std::string_view> group) {
    const std::string call = call_of(Question::commits).append(group.value_or(""));
    return positions_in(TRY(ask_shard(context, cluster::first_shard, call)));
}

Result<Positions> group_positions(const Context& context, std::optional<std::string_view> group,
                                  const sql::StreamScope& scope) {
    std::map<ShardId, Positions> by_shard;
    for (query::GroupPosition& one : TRY(group_commits(context, group)))
        by_shard[one.at.stream.shard].push_back(std::move(one));
    const std::vector<ShardId> others = cluster::other_shards(*context.shards);
    Positions all;
    for (const auto& [shard, positions] : by_shard) {
        if (shard != context.shards->own() && std::ranges::count(others, shard) == 0) continue;  // it was removed
        std::string call = call_of(Question::lags);
        WireWriter out(call);
        write_scope(out, scope);
        Positions complete =
            TRY(positions_in(TRY(ask_shard(context, shard, with_positions(std::move(call), positions))), true));
        std::ranges::move(complete, std::back_inserter(all));
    }
    query::sort_positions(all);
    return all;
}

Result<StreamOffsets> find_offsets(const Context& context, std::string_view stream, const sql::StreamScope& scope,
                                   const WantedOffset& wanted) {
    if (!cluster::is_sharded(context.shards) || !scope.has(stream) || has_name(*context.catalog.snapshot(), stream))
        return find_own_offsets(context, stream, scope, wanted);
    TRY(context.shards->refresh());
    const auto directory = context.shards->directory();
    const auto* owner = directory->owner(stream);
    std::string call = call_of(Question::offsets);
    WireWriter out(call);
    out.bytes(stream);
    write_scope(out, scope);
    out.u8(wanted.time_ms ? 1 : 0);
    out.i64(wanted.time_ms.value_or(wanted.offset));
    const std::string answer = TRY(ask_shard(context, owner != nullptr ? owner->shard : context.shards->own(), call));
    WireReader in(answer);
    StreamOffsets found{ObjectId::from_packed(in.u64())};
    while (!in.at_end())
        found.partitions.push_back({in.i64(), in.i64()});
    if (!in.ok()) return malformed_call();
    return found;
}

Result<std::string> answer_groups(const Context& context, std::string_view bytes) {
    TRY(check_ready(context));
    (void)catch_up_with_leader(context);
    WireReader in(bytes);
    const auto question = static_cast<Question>(in.u8());
    if (question == Question::offsets) return answer_offsets(context, in);
    if (question == Question::restores) return answer_restores(context, in);
    if (question != Question::commits && question != Question::lags) return malformed_call();
    const sql::StreamScope scope = question != Question::commits ? TRY(read_scope(in)) : sql::StreamScope();
    const std::string_view rest = in.take(in.left());
    const auto reader = TRY(open_snapshot(context));
    if (question == Question::commits) {
        Positions commits = TRY(query::read_commits(*reader, rest.empty() ? std::nullopt : std::optional(rest)));
        // Who needs a shard that is down finds that out with the next question.
        for (const ShardId shard : cluster::other_shards(*context.shards))
            (void)follow_restores(*context.shards, shard, commits);
        return with_positions({}, commits);
    }
    Positions positions = TRY(positions_in(rest));
    TRY(query::add_streams(*reader, scope, positions));
    const auto has_time = [&clock = context.clock, until_us = context.clock.monotonic_us() + lag_times_us_max] {
        return clock.monotonic_us() < until_us;
    };
    TRY(query::add_lag_times(*reader, *context.disk, context.catalog.home().data_dir(),
                             {context.clock.wall_ms(), has_time}, positions));
    return with_positions({}, positions, true);
}

}  // namespace weir::statement
