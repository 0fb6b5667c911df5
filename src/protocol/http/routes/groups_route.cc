// /v1/groups: the consumer groups of the Kafka port with their lag; resetting and dropping one. Any node answers from
// its own tables, so a rebalance shows once it is complete.
#include "base/json_text.h"
#include "cluster/shard_calls.h"
#include "http/detail/call.h"
#include "http/detail/read_wait.h"
#include "log/entry.h"
#include "query/groups.h"
#include "statement/groups.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace weir::http {
namespace {

constexpr std::int64_t lag_times_us_max = 2'000'000;
constexpr std::chrono::seconds group_change_wait{30};

using GroupPositions = std::span<const query::GroupPosition>;

struct GroupsRead {
    std::unique_ptr<store::Reader> reader;  // in its snapshot
    std::vector<log::GroupGeneration> groups;
    std::map<std::string, query::MemberEpochs> epochs;  // of the groups of the consumer protocol
    std::vector<query::GroupPosition> positions;
};

// `name` nullopt: all that the caller may see. `only_commits`: the positions need no names and lags, so shard 0 is
// enough; they may include hidden streams then.
Result<GroupsRead> read_visible_groups(const RouteContext& context, const Call& call,
                                       std::optional<std::string_view> name, bool only_commits = false) {
    TRY(statement::check_ready(context.statements));
    if (name) TRY(context.statements.auth.check_group(call.caller, *name, call.route->name));
    shard::Handle& shard = context.parts.catalog.home();
    wait_for_own_writes(context, call, shard);
    GroupsRead read;
    read.reader = TRY(open_tables(context, shard));
    TRY(read.reader->begin_snapshot());
    read.groups = TRY(query::read_groups(*read.reader, name, false));
    read.epochs = TRY(query::read_member_epochs(*read.reader, name));
    read.positions = TRY(!cluster::is_sharded(context.options.shards)
                             ? query::read_positions(*read.reader, name, call.caller.streams)
                         : only_commits ? statement::group_commits(context.statements, name)
                                        : statement::group_positions(context.statements, name, call.caller.streams));
    std::erase_if(read.groups, [&call](const auto& group) { return !call.caller.groups.has(group.group); });
    std::erase_if(read.positions, [&call](const auto& position) { return !call.caller.groups.has(position.group); });
    return read;
}

JsonMember number_or_null(std::string_view name, std::optional<std::int64_t> number) {
    return number ? JsonMember(name, *number) : JsonMember(name, RawJson{"null"});
}

JsonMember text_or_null(std::string_view name, std::string_view text) {
    return text.empty() ? JsonMember(name, RawJson{"null"}) : JsonMember(name, text);
}

// Here and below, `epochs` is null for a classic group.
const char* group_state(const log::GroupGeneration& group, const query::MemberEpochs* epochs) {
    const auto is_behind = [&group](const auto& member) { return member.second < group.generation; };
    if (group.members.empty()) return "Empty";
    return epochs != nullptr && std::ranges::any_of(*epochs, is_behind) ? "Reconciling" : "Stable";
}

void append_group_summary(std::string& out, const log::GroupGeneration& group, const query::MemberEpochs* epochs,
                          GroupPositions positions) {
    append_members(out, {{"name", group.group}, {"state", group_state(group, epochs)}});
    append_members(out, {{"type", epochs == nullptr ? "classic" : "consumer"}});
    append_members(out, {{"generation", group.generation}, {"members", group.members.size()}});
    append_members(out, {text_or_null("protocol_type", group.protocol_type), text_or_null("protocol", group.protocol)});
    std::set<std::string_view> streams;
    std::optional<std::int64_t> lag, lag_ms;
    std::int64_t missed = 0, skipped = 0;
    bool knows_times = true;
    for (const query::GroupPosition& position : positions) {
        streams.insert(position.stream);
        if (position.lag) lag = lag.value_or(0) + *position.lag;
        lag_ms = std::max(lag_ms, position.lag_ms);
        missed += position.missed;
        skipped += position.skipped;
        knows_times = knows_times && position.lag.has_value() == position.lag_ms.has_value();
    }
    out += ",\"streams\":" + json_strings(streams);
    append_members(out, {number_or_null("lag", lag), number_or_null("lag_ms", knows_times ? lag_ms : std::nullopt)});
    append_members(out, {{"missed", missed}, {"skipped", skipped}});
}

void append_group_details(std::string& out, const log::GroupGeneration& group, const query::MemberEpochs* epochs,
                          GroupPositions positions) {
    const auto epoch_of = [epochs](const std::string& id) -> std::optional<std::int64_t> {
        if (epochs == nullptr || !epochs->contains(id)) return std::nullopt;
        return epochs->at(id);
    };
    out += ",\"consumers\":[";
    for (const log::GroupMember& member : group.members)
        append_object(out, {{"member", member.id},
                            text_or_null("instance_id", member.instance_id),
                            {"client_id", member.client_id},
                            {"host", member.host},
                            number_or_null("epoch", epoch_of(member.id))});
    out += "],\"offsets\":[";
    for (const query::GroupPosition& position : positions)
        append_object(out, {{"stream", position.stream},
                            {"partition", position.at.partition},
                            number_or_null("committed", position.committed),
                            {"end_offset", position.end_offset},
                            number_or_null("lag", position.lag),
                            number_or_null("lag_ms", position.lag_ms),
                            text_or_null("member", position.member),
                            {"missed", position.missed},
                            {"skipped", position.skipped}});
    out += ']';
}

Result<Answer> groups_answer(const RouteContext& context, const Call& call, std::optional<std::string_view> name) {
    GroupsRead read = TRY(read_visible_groups(context, call, name));
    if (name && read.groups.empty())
        return make_error(Errc::not_found, "there is no group named ", call.parameter.substr(0, 300));
    Clock& clock = context.parts.clock;
    const auto has_time = [&clock, until_us = clock.monotonic_us() + lag_times_us_max] {
        return clock.monotonic_us() < until_us;
    };
    if (!cluster::is_sharded(context.options.shards))
        TRY(query::add_lag_times(*read.reader, context.parts.disk, context.parts.catalog.home().data_dir(),
                                 {clock.wall_ms(), has_time}, read.positions));
    std::string out = name ? "" : "{\"groups\":[";
    for (const log::GroupGeneration& group : read.groups) {
        const GroupPositions own(
            std::ranges::lower_bound(read.positions, group.group, {}, &query::GroupPosition::group),
            std::ranges::upper_bound(read.positions, group.group, {}, &query::GroupPosition::group));
        if (!name) append_comma(out);
        out += '{';
        const query::MemberEpochs* epochs = read.epochs.contains(group.group) ? &read.epochs.at(group.group) : nullptr;
        append_group_summary(out, group, epochs, own);
        if (name) append_group_details(out, group, epochs, own);
        out += '}';
    }
    return Answer{.body = std::move(out) + (name ? "\n" : "]}\n")};
}

// Apply refuses it if the group has members.
Status change_group(const RouteContext& context, const log::Section& section) {
    const auto told = std::make_shared<std::promise<Status>>();
    auto outcome = told->get_future();
    const auto applied = [told](LogIndex, Status status) { told->set_value(std::move(status)); };
    if (!context.parts.catalog.home().propose({log::encode_section(section), applied}))
        return Error{Errc::shutting_down, "the server is stopping"};
    if (outcome.wait_for(group_change_wait) == std::future_status::ready) return outcome.get();
    return Error{Errc::timed_out, "the change has not been applied within 30 s; look at the group before you continue"};
}

struct ResetWanted {
    std::optional<std::string_view> stream;
    std::optional<std::int64_t> partition, offset, time_ms;  // one of the last two
    bool is_dry_run = false;
    bool only_skipped = false;  // only the partitions in which the group has skipped records
};

Result<ResetWanted> parse_reset(const Parameters& parameters, std::int64_t now_ms) {
    const auto to = parameter(parameters, "to"), offset = parameter(parameters, "offset");
    const auto partition = parameter(parameters, "partition");
    const std::string_view dry_run = parameter(parameters, "dry_run").value_or("false");
    ResetWanted wanted{parameter(parameters, "stream"),
                       parse_unsigned(partition.value_or(""), limits::partitions_max),
                       parse_unsigned(offset.value_or(""), INT64_MAX),
                       std::nullopt,
                       dry_run == "true",
                       to == "skipped"};
    if (to.has_value() == offset.has_value()) return bad_input("give either `to` or `offset`");
    if (to == "beginning" || to == "end" || wanted.only_skipped)
        wanted.offset = to == "end" ? INT64_MAX : 0;
    else if (to)
        wanted.time_ms = parse_time(*to, now_ms);
    if (!wanted.offset && !wanted.time_ms)
        return bad_input(to ? "`to` must be beginning, end, skipped, a time, or an age such as 15m"
                            : "`offset` must be a whole number");
    if (partition && !wanted.partition) return bad_input("`partition` must be the number of a partition");
    if (!wanted.is_dry_run && dry_run != "false") return bad_input("`dry_run` must be true or false");
    return wanted;
}

// Leaves the positions with skipped records. Errors: not_found, if there are none.
Status keep_skipped(const RouteContext& context, const Call& call, GroupsRead& read) {
    if (!cluster::is_sharded(context.options.shards))
        TRY(query::add_lag_times(*read.reader, context.parts.disk, context.parts.catalog.home().data_dir(),
                                 {context.parts.clock.wall_ms(), [] { return false; }}, read.positions));
    std::erase_if(read.positions, [](const query::GroupPosition& one) { return one.skipped == 0; });
    if (!read.positions.empty()) return {};
    return make_error(Errc::not_found, "group ", call.parameter, " has skipped no records that are still stored");
}

// A limited key must not delete offsets in streams that it does not see.
Status check_sees_all_offsets(const RouteContext& context, const Call& call) {
    if (!call.caller.streams.is_limited()) return {};
    const GroupsRead read = TRY(read_visible_groups(context, call, call.parameter));
    const std::vector<query::GroupPosition> all = TRY(
        cluster::is_sharded(context.options.shards) ? statement::group_positions(context.statements, call.parameter, {})
                                                    : query::read_positions(*read.reader, call.parameter, {}));
    if (all.size() <= read.positions.size()) return {};
    return context.statements.auth.check_unlimited(call.caller, "deleting a group that has offsets in other streams");
}

}  // namespace

Result<Answer> handle_groups(const RouteContext& context, const Call& call, const Parameters& parameters, Reply&) {
    TRY(check_known(parameters, {}));
    return groups_answer(context, call, std::nullopt);
}

Result<Answer> handle_group(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    return groups_answer(context, call, call.parameter);
}

Result<Answer> handle_reset_group(const RouteContext& context, const Call& call, const Parameters& parameters, Reply&) {
    TRY(check_known(parameters, {"to", "offset", "stream", "partition", "dry_run"}));
    const ResetWanted wanted = TRY(parse_reset(parameters, context.parts.clock.wall_ms()));
    TRY(log::check_group_name(call.parameter));
    GroupsRead read = TRY(read_visible_groups(context, call, call.parameter, wanted.stream && !wanted.only_skipped));
    if (wanted.only_skipped) TRY(keep_skipped(context, call, read));
    std::set<std::string_view> streams;
    std::map<log::GroupPartition, std::optional<std::int64_t>> before;
    for (const query::GroupPosition& position : read.positions) {
        before[position.at] = position.committed;
        streams.insert(position.stream);
    }
    if (wanted.stream) streams = {*wanted.stream};
    if (streams.empty())
        return make_error(Errc::not_found, "group ", call.parameter, " has no offsets: name a stream to give it some");
    log::GroupCommit commit{call.parameter};
    std::string out = "{\"offsets\":[";
    for (const std::string_view name : streams) {
        const statement::StreamOffsets found = TRY(statement::find_offsets(
            context.statements, name, call.caller.streams, {wanted.offset.value_or(-1), wanted.time_ms}));
        log::GroupPartition at{found.stream, -1};
        for (const auto [offset, end_offset] : found.partitions) {
            at.partition++;
            if (wanted.partition && at.partition != wanted.partition) continue;
            if (wanted.only_skipped && !before.contains(at)) continue;
            commit.offsets.push_back({at, offset});
            append_object(out, {{"stream", name},
                                {"partition", at.partition},
                                number_or_null("before", before[at]),
                                {"committed", offset},
                                {"lag", end_offset - offset}});
        }
    }
    read.reader->end_snapshot();
    if (commit.offsets.empty())
        return Error{Errc::not_found,
                     wanted.only_skipped ? "the group has skipped no records there" : "there is no such partition"};
    if (!wanted.is_dry_run) {
        TRY(statement::check_disk_space(context.statements));
        TRY(change_group(context, commit));
    }
    return Answer{.body = std::move(out) + "]}\n"};
}

Result<Answer> handle_drop_group(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    TRY(statement::check_ready(context.statements));
    TRY(context.statements.auth.check_group(call.caller, call.parameter, call.route->name));
    TRY(log::check_group_name(call.parameter));
    TRY(check_sees_all_offsets(context, call));
    TRY(change_group(context, log::GroupDrop{call.parameter}));
    return json_answer({{"name", call.parameter}});
}

}  // namespace weir::http
