#include "sim/checks.h"

#include "dedup/known_ids.h"
#include "definitions/tables.h"
#include "record/batch.h"
#include "support/entry_buffer.h"
#include "support/memory_store.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

namespace weir::sim {
namespace {

struct BatchRecords {
    std::int64_t base_offset = 0;
    std::size_t bytes = 0;
    std::vector<std::string> values;
};
// The batch that `bytes` begin with; nullopt: it is none.
std::optional<BatchRecords> records_of(std::string_view bytes) {
    const auto batch = record::read_batch(bytes);
    if (!batch || !record::check_crc(batch.value())) return std::nullopt;
    auto records = record::RecordIterator::open(batch.value(), 64 << 20);
    if (!records) return std::nullopt;
    BatchRecords out{batch.value().header.base_offset, batch.value().bytes.size(), {}};
    record::Record record;
    for (;;) {
        const auto more = records.value().next(record);
        if (!more) return std::nullopt;
        if (!more.value()) return out;
        if (record.offset != out.base_offset + static_cast<std::int64_t>(out.values.size())) return std::nullopt;
        out.values.emplace_back(record.value);
    }
}

std::string check_batch(const log::BatchSection& section, std::int64_t append_ms, Model& model,
                        std::map<std::string, std::int64_t>& last_append) {
    const auto batch = records_of(section.batch);
    if (!batch || batch->values.size() != section.count) return "an entry's batch does not read";
    auto& log = model.partitions[section.partition];
    if (section.base_offset != static_cast<std::int64_t>(log.size()) || batch->base_offset != section.base_offset)
        return "offsets of partition " + std::to_string(section.partition) + " are not dense";
    if (section.partition >= 0 && section.fingerprints.size() != section.count)
        return "an entry without a fingerprint a record";
    for (const auto& value : batch->values) {
        log.push_back({value, append_ms});
        if (section.partition < 0) continue;
        log.back().id = section.fingerprints[log.size() - 1 - static_cast<std::size_t>(section.base_offset)];
        const auto [known, fresh] = last_append.emplace(id_of(value), append_ms);
        if (fresh) continue;
        if (append_ms - known->second <= within_ms) return id_of(value) + " is stored twice within WITHIN";
        known->second = append_ms;
        model.stored_again++;
    }
    return "";
}

// Rows of one statement of Applier::digest(): the integers of their columns.
std::vector<std::vector<std::int64_t>> rows_of(std::string_view digest, std::string_view sql) {
    std::vector<std::vector<std::int64_t>> rows;
    auto at = digest.find(sql);  // how the query begins
    if (at == std::string_view::npos) return rows;
    digest.remove_prefix(digest.find('\n', at) + 1);
    while (!digest.empty() && !digest.starts_with("SELECT ")) {
        const auto line = digest.substr(0, digest.find('\n'));
        digest.remove_prefix(std::min(digest.size(), line.size() + 1));
        std::vector<std::int64_t> row;
        for (std::string_view left = line; !left.empty();) {
            const auto value = left.substr(0, left.find('|'));
            left.remove_prefix(std::min(left.size(), value.size() + 1));
            const auto colon = value.find(':') + 1;
            row.push_back(std::stoll(std::string(value.substr(colon, value.find(':', colon) - colon))));
        }
        rows.push_back(std::move(row));
    }
    return rows;
}

// The partition's files against the entries, as a reader would meet them.
std::string check_partition(World& world, ObjectId stream, PartitionNo p, std::int64_t start, std::int64_t end,
                            const Model& model, std::uint64_t& retained) {
    const std::string name = "partition " + std::to_string(p);
    const auto it = model.partitions.find(p);
    const std::int64_t size = it == model.partitions.end() ? 0 : static_cast<std::int64_t>(it->second.size());
    if (end != size) return name + " ends at " + std::to_string(end) + " of " + std::to_string(size);
    for (std::int64_t offset = 0; offset < start; offset++) {
        if (model.at(p, offset)->append_ms >= model.cut_before_ms) return name + " lost what no entry retired";
    }
    retained += static_cast<std::uint64_t>(start);
    const std::string dir = apply::partition_dir(shard_dir, stream, p);
    const auto names = world.disk.list(dir);
    std::int64_t next = -1;
    for (const auto& file : names ? names.value() : std::vector<std::string>()) {
        if (!file.ends_with(".log")) continue;
        const auto read = os::read_file(world.disk, dir + "/" + file, 64 << 20);
        if (!read) return name + ": " + read.error().detail;
        for (std::string_view left = read.value(); !left.empty();) {
            const auto batch = records_of(left);
            if (!batch) return name + " has a batch that does not read";
            left.remove_prefix(batch->bytes);
            if (next >= 0 && batch->base_offset != next) return name + " has a hole";
            if (next < 0 && batch->base_offset > start) return name + " begins after its start";
            next = batch->base_offset;
            for (const auto& value : batch->values) {
                const auto* record = model.at(p, next++);
                if (record == nullptr || record->value != value) return name + " holds what no entry brought";
            }
        }
    }
    if (next != end && !(next < 0 && start == end)) return name + " has events up to " + std::to_string(next);
    return "";
}

// Every event that the log still has is found by its id, whatever has expired.
std::string check_look_ups(World& world, ObjectId stream, const apply::StreamRecord& record, const Model& model) {
    std::vector<dedup::RunState> runs = record.runs;
    runs.insert(runs.end(), record.past_runs.begin(), record.past_runs.end());
    dedup::IdFinder finder(world.disk, apply::stream_dir(shard_dir, stream) + "/dedup", runs);
    for (std::size_t p = 0; p < record.partitions.size(); p++) {
        if (record.ids_from[p] != 0 && !world.ids_wait) return "ids of a stream are not known from its beginning";
        const auto partition = static_cast<PartitionNo>(p);
        std::int64_t end = record.partitions[p].end_offset;  // what waits for a run is not known yet
        for (const auto& ids : record.waiting_ids)
            for (const auto& entry : ids.entries)
                if (entry.place.partition() == partition) end = std::min(end, entry.place.offset());
        for (std::int64_t offset = std::max(record.partitions[p].start_offset, record.ids_from[p]); offset < end;
             offset++) {
            const auto places = finder.find({model.at(partition, offset)->id});
            if (!places) return "a look-up fails: " + places.error().detail;
            const auto place = dedup::Place::of(partition, offset);
            if (std::ranges::find(places.value(), place.packed, &dedup::Place::packed) == places.value().end())
                return "an event is not found by its id";
        }
    }
    return "";
}

}  // namespace

std::string read_entries(const World& world, bool expiry, Model& model) {
    std::map<std::string, std::int64_t> last_append;
    std::int64_t append_ms = INT64_MIN;
    for (const auto& [index, bytes] : world.log->commands) {
        const auto entry = log::decode_entry(bytes);
        if (!entry) return "entry " + std::to_string(index) + " does not decode";
        if (entry.value().append_time_ms < append_ms) return "append time goes back";
        append_ms = entry.value().append_time_ms;
        for (const auto& section : entry.value().sections) {
            if (const auto* batch = std::get_if<log::BatchSection>(&section)) {
                if (auto wrong = check_batch(*batch, append_ms, model, last_append); !wrong.empty()) return wrong;
            } else if (const auto* retain = std::get_if<log::Retain>(&section)) {
                if (retain->appended_before_ms > append_ms - (expiry ? short_retain_ms : long_retain_ms))
                    return "retention of what is younger than RETAIN";
                model.cut_before_ms = std::max(model.cut_before_ms, retain->appended_before_ms);
                model.runs_expired += retain->dedup_bucket > model.expired_bucket ? 1 : 0;
                model.expired_bucket = std::max(model.expired_bucket, retain->dedup_bucket);
            }
        }
    }
    return "";
}

std::string check_client(const Client& client, const Model& model) {
    std::set<std::string> ids, bad;
    for (const auto& [p, records] : model.partitions) {
        for (const auto& record : records)
            p >= 0 ? (void)ids.insert(id_of(record.value)) : (void)bad.insert(record.value);
    }
    for (const auto& id : client.acked)
        if (!ids.contains(id)) return id + " was acknowledged and is lost";
    for (const auto& id : ids)
        if (client.sent.at(id) == 0) return id + " is stored, although every answer said that it is not";
    for (const auto& line : client.acked_bad)
        if (!bad.contains(line)) return "a dead letter was acknowledged and is lost";
    for (const auto& [id, place] : client.places) {
        const auto* record = model.at(place.first, place.second);
        if (record == nullptr || id_of(record->value) != id)
            return "the answer to a duplicate of " + id + " names another event";
    }
    for (const auto& [range, request] : client.ranges) {
        for (std::int64_t i = 0; i < range.count; i++) {
            const auto* record = model.at(range.partition, range.base_offset + i);
            if (record == nullptr || !request.contains(id_of(record->value)))
                return "an answer's range holds events of another request";
        }
    }
    return "";
}

std::string check_files(Node& node, const std::string& tables, const Model& model, std::uint64_t& retained) {
    const auto ends = rows_of(tables, "SELECT * FROM _ends ");
    if (ends.size() != partitions_count + 1) return "not every partition has its ends";
    for (const auto& row : ends) {
        auto wrong = check_partition(node.world, node.stream()->id, static_cast<PartitionNo>(row.at(1)), row.at(2),
                                     row.at(3), model, retained);
        if (!wrong.empty()) return wrong;
    }
    const auto counters = rows_of(tables, "SELECT * FROM _counters ");
    if (counters.size() != 1 || counters[0].at(1) != static_cast<std::int64_t>(model.stored()) ||
        counters[0].at(3) != static_cast<std::int64_t>(model.dead_letters()))
        return "the counters are not those of the entries";
    return "";
}

std::string check_runs(Node& node, const Model& model) {
    World& world = node.world;
    const ObjectId stream = node.stream()->id;
    const auto stored = node.state->get(apply::object_key('s', stream));
    if (!stored || !stored.value()) return "the checkpoint has no record of the stream";
    const auto record = apply::StreamRecord::decode(*stored.value());
    if (!record) return record.error().detail;
    std::set<std::string> listed;
    std::map<std::int64_t, std::size_t> in_bucket;
    for (const auto& run : record.value().runs) {
        listed.insert(dedup::run_name(run.number));
        if (run.bucket <= model.expired_bucket) return "the checkpoint lists a run of a bucket that has expired";
        if (++in_bucket[run.bucket] > dedup::runs_per_bucket_max) return "a bucket has too many runs";
    }
    for (const auto& run : record.value().past_runs)
        listed.insert(dedup::run_name(run.number));
    const auto names = world.disk.list(apply::stream_dir(shard_dir, stream) + "/dedup");
    if (names && std::set<std::string>(names.value().begin(), names.value().end()) != listed)
        return "the dedup folder holds other files than the checkpoint lists";
    return check_look_ups(world, stream, record.value(), model);
}

std::string check_replica(const Node& node, std::uint64_t seed, const std::string& tables) {
    const World& world = node.world;
    World other(seed + 1'000'000, {});
    test::SimVfs vfs("sim-replica", other.disk);
    const auto state = stream::make_memory_store();
    apply::ApplyOptions options;
    options.dir = shard_dir;
    options.wal_dir = wal_dir;
    options.database = {"sim-replica", true, 1024};
    options.partition.segment_bytes = 32 * 1024;
    options.partition.index_interval = 1024;
    auto replica = apply::Applier::open(
        options, other.disk, other.clock, *state,
        apply::Applier::Outputs{[](auto) {}, [](auto&&) {}, [](auto&&) {}, [](auto) {}, [](auto) {}, [] {},
                                [](auto&&, auto) {}, [](auto, auto) {}, [](bool) {}, [](auto&&) {}});
    if (!replica) return "the replica does not open: " + replica.error().detail;
    for (std::uint64_t index = 1; index <= node.applier->applied().value; index++) {
        log::Committed entry;
        entry.index = LogIndex(index);
        entry.term = Term(1);
        const auto it = world.log->commands.find(index);
        entry.is_command = it != world.log->commands.end();
        if (entry.is_command) entry.buffer = test::buffer_of(it->second);
        if (const auto applied = replica.value()->apply(std::move(entry)); !applied)
            return "the replica does not apply entry " + std::to_string(index) + ": " + applied.error().detail;
    }
    if (!replica.value()->settle(true)) return "the replica does not settle";
    const auto its = replica.value()->digest();
    if (!its) return its.error().detail;
    return its.value() == tables ? "" : "the tables differ from those of a replica that did not crash";
}

}  // namespace weir::sim
