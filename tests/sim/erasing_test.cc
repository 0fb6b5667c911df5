// DELETE, compaction and damaged segments together, on three nodes that also meet the faults of sim/faults.cc.
#include "definitions/tables.h"
#include "durable/stored_files.h"
#include "obs/log.h"
#include "record/batch.h"
#include "sim/three_nodes.h"

#include <catch2/catch_test_macros.hpp>

#include <cstdlib>
#include <map>
#include <numeric>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace weir::sim {
namespace {

constexpr PartitionNo topic_partitions = 3;
constexpr const char* topic_sql =
    "CREATE STREAM t (k TEXT, n INTEGER) PARTITIONS 3 BY k RETAIN FOREVER WITH ('cleanup.policy' = 'compact')";

using TopicRecords = std::map<std::int64_t, std::pair<std::string, std::string>>;  // keys and values, by offset

void add_topic_records(std::string_view bytes, TopicRecords& all) {
    auto records = record::RecordIterator::open(record::read_batch(bytes).value(), limits::batch_bytes_max).value();
    for (record::Record one; records.next(one).value();)
        all[one.offset] = {std::string(one.key), std::string(one.value)};
}

class ErasingHistory {
  public:
    explicit ErasingHistory(std::uint64_t seed)
        : compresses_(seed % 4 == 3), prng_(seed), three_(seed, seed % 2 == 0 ? limits::mib : 2'000) {
        for (std::size_t number = 0; number < cluster::voters_min; number++) {
            three_.machine(number).heals_segments = true;
            three_.machine(number).world.tune = [before = three_.machine(number).world.tune](
                                                    auto& admission, auto& wal, apply::ApplyOptions& apply) {
                before(admission, wal, apply);
                apply.partition.segment_bytes = 2'000;
                apply.erases_leftovers = true;
            };
        }
        three_.on_leader = [this](Node& node) { use(node); };
        // A node that finish() has restarted has applied every entry, but may still be rewriting its segments.
        three_.own_check = [this] { return settle() ? check() : std::string(); };
    }

    ThreeNodes& run() {
        three_.found(false);
        three_.run_until("there are three voters", [this] { return three_.has_three_voters(); });
        for (int round = 0; round < 4; round++) {
            removes_ = false;
            three_.run(2'500);
            if (!settle()) break;
            flip_bits(round % 2 == 0);
            removes_ = true;
            three_.fault_chance = 0.0005;
            three_.run(3'000);
            three_.fault_chance = 0;
        }
        removes_ = false;
        three_.run(500);
        if (settle()) three_.finish();
        return three_;
    }

  private:
    void use(Node& node) {
        if (node.applier->format() < Format::v4) {
            if (prng_.chance(0.02)) node.control(log::RaiseFormat{compresses_ ? Format::v6 : Format::v4}, true);
            return;
        }
        const record::StreamPtr topic = node.definitions->stream("t");
        if (topic == nullptr) {
            if (node.stream() != nullptr && node.definitions->loose.empty() && prng_.chance(0.02))
                node.control(log::CatalogPut{log::ObjectKind::stream, "t", topic_sql}, true);
            return;
        }
        topic_ = topic->id;
        if (prng_.chance(0.1)) {
            std::string body;
            for (int line = 0; line < 3; line++)
                body += concat(R"({"k":"k)", prng_.below(200), R"(","n":)", next_number_++,
                               std::string(compresses_ && prng_.chance(0.05) ? 8'500 : 0, ' '), "}\n");
            node.send(
                body, [](replica::IngestOutcome&&) {}, "t");
        }
        if (removes_ && prng_.chance(0.003)) node.control(log::Compact{topic_, log::Compact::all_partitions});
        if (!removes_ || !prng_.chance(0.005)) return;
        for (PartitionNo p = 0; p < topic_partitions; p++) {
            const auto state = node.applier->partition_state(topic_, p);
            if (!state || state.value().end_offset < 2) return;
            const auto offset =
                static_cast<std::int64_t>(prng_.below(static_cast<std::uint64_t>(state.value().end_offset - 1)));
            node.control(log::Remove{topic_, p, {{offset, offset + 2}}});
        }
        node.control(log::ObjectPut{apply::deletion_kind_name, "", {"", "t", "DELETE", "6", "0"}}, true);
    }

    // Each node gets one: in a partition of its own, or all in one segment, far enough apart to be in other batches.
    void flip_bits(bool in_one_segment) {
        const std::uint64_t choice = prng_.next() / 2;
        for (std::size_t number = 0; number < cluster::voters_min; number++) {
            Machine& machine = three_.machine(number);
            const auto p = static_cast<PartitionNo>((choice + (in_one_segment ? 0 : number)) % topic_partitions);
            std::vector<log::SegmentState> segments =
                machine.node()->applier->partition_state(topic_, p).value().segments;
            std::erase_if(segments, [](const log::SegmentState& one) { return one.log_bytes < 900; });
            if (segments.empty()) continue;
            const log::SegmentState& segment = segments[choice / topic_partitions % segments.size()];
            const std::string path = log::segment_path(apply::partition_dir(shard_dir, topic_, p), segment.name());
            machine.world.cut_at = 0;
            REQUIRE(machine.world.real_disk.open(path, os::OpenMode::write).value()->sync());
            // In a batch's content, which its checksum covers.
            std::uint64_t position = 0;
            const std::string bytes = os::read_file(machine.world.real_disk, path, SIZE_MAX).value();
            while (position < 300 * number)
                position += record::read_batch(std::string_view(bytes).substr(position)).value().bytes.size();
            if (position == bytes.size()) continue;  // no batch begins that late
            machine.world.real_disk.flip_bit(path, (position + 21) * 8 + prng_.below(40 * 8));
        }
    }

    // The entries say what each partition must hold, and which DELETE was the last.
    std::vector<TopicRecords> expected(std::uint64_t& last_deletion) {
        std::vector<TopicRecords> all(topic_partitions);
        for (const auto& [index, bytes] : three_.machine(0).world.log->commands) {
            const log::Entry entry = log::decode_entry(bytes).value();
            for (const log::Section& section : entry.sections) {
                if (const auto* batch = std::get_if<log::BatchSection>(&section); batch && batch->stream == topic_)
                    add_topic_records(batch->batch, all.at(static_cast<std::size_t>(batch->partition)));
                if (const auto* remove = std::get_if<log::Remove>(&section)) {
                    TopicRecords& records = all.at(static_cast<std::size_t>(remove->partition));
                    records.erase(records.lower_bound(remove->offsets[0].from),
                                  records.lower_bound(remove->offsets[0].to));
                }
                if (std::holds_alternative<log::ObjectPut>(section)) last_deletion = index;
                if (!std::holds_alternative<log::Compact>(section)) continue;
                for (TopicRecords& records : all) {
                    std::map<std::string, std::int64_t> last;
                    for (const auto& [offset, one] : records)
                        last[one.first] = offset;
                    std::erase_if(records, [&last](const auto& one) { return last.at(one.second.first) != one.first; });
                }
            }
        }
        return all;
    }

    bool settle() {
        return three_.run_until("all nodes are intact and have erased", [this] { return is_settled(); });
    }

    // A sender keeps the copy of a receiver that has crashed for ten minutes, and its DELETE waits for that. No copy
    // is under way between two steps, so the clocks skip that time.
    void wait_for_abandoned_copies() {
        bool waits = false;
        for (std::size_t number = 0; number < cluster::voters_min; number++)
            if (const Node* node = three_.machine(number).node())
                waits = waits ||
                        std::string_view(node->applier->counters().purge_step.load()).starts_with("wait for a backup");
        for (std::size_t number = 0; waits && number < cluster::voters_min; number++)
            three_.machine(number).world.clock.advance_ms(601'000);
    }

    bool is_settled() {
        if (++looks_ % 200 != 0 || !three_.has_three_voters() || topic_.is_null()) return false;
        wait_for_abandoned_copies();
        std::uint64_t last_deletion = 0;
        (void)expected(last_deletion);
        for (std::size_t number = 0; number < cluster::voters_min; number++) {
            Machine& machine = three_.machine(number);
            const Node* node = machine.node();
            if (node == nullptr || !node->applier->recovered() || has_rewrites_left(*node) ||
                node->applier->counters().erased_index < last_deletion || !has_intact_files(machine))
                return false;
        }
        return true;
    }

    bool has_rewrites_left(const Node& node) const {
        for (PartitionNo p = 0; p < topic_partitions; p++)
            if (const auto state = node.applier->partition_state(topic_, p);
                !state || !state.value().rewrites.waiting.empty())
                return true;
        return false;
    }

    bool has_intact_files(Machine& machine) {
        TopicRecords records;
        for (PartitionNo p = 0; p < topic_partitions; p++)
            if (!read(machine, p, records)) return false;
        return machine.scrub().has_value();
    }

    Status read(Machine& machine, PartitionNo p, TopicRecords& records) {
        const log::ReadBound bound = log::read_bound(TRY(machine.node()->applier->partition_state(topic_, p)));
        const std::string dir = apply::partition_dir(shard_dir, topic_, p);
        const auto reader = TRY(log::PartitionReader::open(machine.world.disk, dir, bound, {}, true));
        while (const auto bytes = TRY(reader->next()))
            add_topic_records(*bytes, records);
        return {};
    }

    std::string check() {
        std::uint64_t last_deletion = 0;
        const std::vector<TopicRecords> wanted = expected(last_deletion);
        for (std::size_t number = 0; number < cluster::voters_min; number++) {
            for (PartitionNo p = 0; p < topic_partitions; p++) {
                TopicRecords records;
                if (const Status done = read(three_.machine(number), p, records); !done) return done.error().detail;
                if (records.empty() || records != wanted[static_cast<std::size_t>(p)])
                    return concat("node ", number, " has other records in partition ", p, " than the entries say");
            }
        }
        return {};
    }

    const bool compresses_;  // some events are large enough for that
    Prng prng_;
    ThreeNodes three_;
    ObjectId topic_;
    bool removes_ = false;
    std::uint64_t next_number_ = 0, looks_ = 0;
};

}  // namespace

TEST_CASE("three nodes: with damage on each, DELETE and compaction finish, and all end with the same records") {
    obs::set_log_level(obs::Level::error);
    const char* const seeds = std::getenv("WEIR_SEEDS");
    const char* const first = std::getenv("WEIR_FIRST_SEED");
    std::vector<std::uint64_t> chosen{1, 2, 3, 4, 7, 9, 35};
    if (seeds != nullptr) {
        chosen.resize(std::stoull(seeds));
        std::iota(chosen.begin(), chosen.end(), first == nullptr ? 1 : std::stoull(first));
    }
    Tally sum;
    for (const std::uint64_t seed : chosen) {
        ErasingHistory history(seed);
        const ThreeNodes& three = history.run();
        INFO("seed " << seed);
        CHECK(three.violation() == "");
        for (const auto& [name, count] : three.tally())
            sum[name] += count;
    }
    for (const char* name : {"restored segments", "rewritten segments taken from others", "crashes"}) {
        INFO(name);
        CHECK(sum[name] >= 2);
    }
}

}  // namespace weir::sim
