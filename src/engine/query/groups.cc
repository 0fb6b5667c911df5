#include "query/groups.h"

#include "apply/tables.h"
#include "query/append_times.h"
#include "query/log_snapshot.h"

#include <algorithm>
#include <map>
#include <utility>

namespace weir::query {
namespace {

std::vector<store::Value> group_parameter(std::optional<std::string_view> name) {
    return name ? std::vector{store::Value::of(*name)} : std::vector<store::Value>();
}

std::string where_group(std::optional<std::string_view> name) {
    return name ? " WHERE name = ?1" : "";
}

}  // namespace

Result<std::vector<log::GroupGeneration>> read_groups(store::Reader& reader, std::optional<std::string_view> name,
                                                      bool with_bytes) {
    std::vector<log::GroupGeneration> groups;
    const auto text = [](const store::Value& value) { return std::string(value.text); };
    const auto number = [](const store::Value& value) { return static_cast<std::int32_t>(value.integer); };
    TRY(reader.query_internal(
        "SELECT name, generation, protocol_type, protocol, leader FROM main._groups" + where_group(name) +
            " ORDER BY name",
        [&](const std::vector<store::Value>& row) {
            groups.push_back({text(row[0]), Term(), number(row[1]), text(row[2]), text(row[3]), text(row[4])});
        },
        group_parameter(name)));
    TRY(reader.query_internal(
        std::string("SELECT name, member, instance_id, client_id, host, session_timeout, rebalance_timeout, ") +
            (with_bytes ? "metadata, assignment" : "NULL, NULL") + " FROM main._group_members" + where_group(name) +
            " ORDER BY name, member",
        [&](const std::vector<store::Value>& row) {
            const auto group = std::ranges::lower_bound(groups, text(row[0]), {}, &log::GroupGeneration::group);
            if (group == groups.end()) return;
            group->members.push_back({text(row[1]), text(row[2]), text(row[3]), text(row[4]), number(row[5]),
                                      number(row[6]), text(row[7]), text(row[8])});
        },
        group_parameter(name)));
    return groups;
}

Result<std::vector<GroupPosition>> read_positions(store::Reader& reader, std::optional<std::string_view> name,
                                                  const sql::StreamScope& scope) {
    std::vector<GroupPosition> positions;
    TRY(reader.query_internal(
        "SELECT p.name, o.name, p.stream, p.partition, p.committed, e.start_offset, e.end_offset, p.member FROM ("
        "SELECT name, stream, partition, max(committed) AS committed, max(member) AS member FROM ("
        "SELECT name, stream, partition, committed, NULL AS member FROM main._group_offsets" +
            where_group(name) + " UNION ALL SELECT name, stream, partition, NULL, member FROM main._group_owners" +
            where_group(name) +
            ") GROUP BY 1, 2, 3) p JOIN main._objects o ON o.id = p.stream "
            "JOIN main._ends e ON e.stream = p.stream AND e.partition = p.partition ORDER BY 1, 2, 4",
        [&](const std::vector<store::Value>& row) {
            if (!scope.has(row[1].text)) return;
            GroupPosition& position = positions.emplace_back();
            position.group = row[0].text;
            position.stream = row[1].text;
            position.at = {ObjectId::from_packed(static_cast<std::uint64_t>(row[2].integer)),
                           static_cast<PartitionNo>(row[3].integer)};
            position.end_offset = row[6].integer;
            position.member = row[7].text;
            if (row[4].type == store::ValueType::null || row[4].integer < 0) return;  // clients commit -1 for none
            position.committed = row[4].integer;
            position.lag = row[6].integer - std::clamp(row[4].integer, row[5].integer, row[6].integer);
        },
        group_parameter(name)));
    return positions;
}

Status add_lag_times(store::Reader& reader, os::Disk& disk, const std::string& shard_dir, const LagClock& clock,
                     std::vector<GroupPosition>& positions) {
    std::map<std::pair<log::GroupPartition, std::int64_t>, std::vector<GroupPosition*>> lagging;  // by next offset
    for (GroupPosition& position : positions) {
        if (position.lag == 0) position.lag_ms = 0;
        if (position.lag > 0) lagging[{position.at, position.end_offset - *position.lag}].push_back(&position);
    }
    for (const auto& [next, same] : lagging) {
        if (clock.has_time && !clock.has_time()) break;
        const auto& [at, offset] = next;
        const log::JournalState journal = TRY(read_log_snapshot(reader, at.stream)).journal;
        const std::string dir = apply::stream_dir(shard_dir, at.stream) + "/journal";
        Result<AppendTimes> times = AppendTimes::open(disk, dir, journal, at.partition, offset);
        const Result<std::optional<std::int64_t>> arrived = times ? times.value().at(offset) : times.error();
        if (!arrived && arrived.error().code != Errc::not_found) return arrived.error();
        if (!arrived || !arrived.value()) continue;
        for (GroupPosition* position : same)
            position->lag_ms = std::max<std::int64_t>(clock.now_ms - *arrived.value(), 0);
    }
    return {};
}

Result<std::vector<std::vector<OwnedValue>>> group_offset_rows(store::Reader& reader, os::Disk& disk,
                                                               const std::string& shard_dir,
                                                               const sql::StreamScope& scope, std::int64_t now_ms) {
    std::vector<GroupPosition> positions = TRY(read_positions(reader, std::nullopt, scope));
    TRY(add_lag_times(reader, disk, shard_dir, {now_ms}, positions));
    const auto text = [](std::string& value) {
        return value.empty() ? OwnedValue() : OwnedValue{store::ValueType::text, 0, 0, std::move(value)};
    };
    const auto number = [](std::optional<std::int64_t> value) {
        return value ? OwnedValue{store::ValueType::integer, *value, 0, {}} : OwnedValue();
    };
    std::vector<std::vector<OwnedValue>> rows;
    rows.reserve(positions.size());
    for (GroupPosition& one : positions) {
        rows.push_back({text(one.group), text(one.stream), number(one.at.partition), number(one.committed),
                        number(one.end_offset), number(one.lag), number(one.lag_ms), text(one.member)});
    }
    return rows;
}

}  // namespace weir::query
