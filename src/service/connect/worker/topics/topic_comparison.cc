#include "connect/worker/topics/topic_comparison.h"

#include "base/limits.h"

#include <algorithm>

namespace weir::connect {
namespace {

constexpr std::size_t compared_partitions_max = 32, listed_records_max = 20;
constexpr std::size_t lacking_bytes_max = 64 * limits::mib, bytes_beside_key = 100;  // further records are unchecked
constexpr std::int64_t comparison_patience_us = 30'000'000;

Result<bool> is_same_record(const record::Record& own, const adapters::TopicRecord& theirs) {
    const auto is_same_header = [](const record::Header& a, const record::Header& b) {
        return a.key == b.key && a.value == b.value && (a.value.data() == nullptr) == (b.value.data() == nullptr);
    };
    const std::vector<record::Header> headers = TRY(record::read_headers(own.headers));
    return own.timestamp_ms == theirs.time_ms && (own.has_key ? theirs.key == own.key : !theirs.key) &&
           (own.has_value ? theirs.value == own.value : !theirs.value) &&
           std::ranges::equal(headers, theirs.headers, is_same_header);
}

}  // namespace

Status TopicComparison::start(Range range) {
    const record::StreamPtr stream = TRY(job_.find_stream(range.topic));
    if (stream == nullptr) return {};
    const auto partitions = TRY(query::read_partitions(*job_.tables, job_.shard_dir, stream->id));
    if (range.partition >= std::ssize(partitions)) return {};
    const query::StoredPartition& stored = partitions[static_cast<std::size_t>(range.partition)];
    range.from = std::max(range.from, stored.bound.start_offset);  // check_move() counts those before it
    if (range.from >= range.to) return {};
    auto own = TRY(query::PartitionRecords::open(*job_.disk, stored.dir, stored.bound,
                                                 {.from_offset = range.from, .block_bytes = 64 * limits::kib}));
    if (!reader_) reader_ = TRY(adapters::TopicReader::open(job_.connection, ""));
    TRY(reader_->start(range.topic, range.partition, range.from));
    readings_.emplace(std::pair(range.topic, range.partition),
                      Reading{range, std::move(own), stream->schema.needs_keys(), stored.bound.end_offset});
    return {};
}

void TopicComparison::note(const Reading& reading, std::int64_t offset, const char* what, std::int64_t& count) {
    const bool is_changed = &count == &found.changed;
    if (reading.is_compacted && &count == &found.extra) {
        found.unchecked++;
        return;
    }
    count++;
    const std::string place = concat("partition ", reading.left.partition, ", offset ", offset);
    if (is_changed) changed_topics.try_emplace(reading.left.topic, place);
    if (found.differences.size() < listed_records_max)
        found.differences.push_back(concat(what, ' ', reading.left.topic, ", ", place));
}

Status TopicComparison::compare(Reading& reading, const adapters::TopicRecord& theirs) {
    Range& left = reading.left;
    if (theirs.offset < left.from && !theirs.is_end) return {};
    const std::int64_t until = theirs.is_end ? left.to : std::min(theirs.offset, left.to);
    while (left.from < until) {
        const record::Record* const extra = TRY(reading.own.first_in(left.from, until));
        left.from = extra == nullptr ? until : extra->offset + 1;
        if (extra == nullptr) break;
        found.rows++;
        note_replaced(reading, extra->key);
        note(reading, extra->offset, "extra", found.extra);
    }
    if (left.from == left.to) return {};
    const record::Record* const own = TRY(reading.own.first_in(theirs.offset, theirs.offset + 1));
    left.from++;
    found.target_rows++;
    found.rows += own == nullptr ? 0 : 1;
    note_replaced(reading, theirs.key.value_or(""));
    if (own != nullptr) {
        if (!TRY(is_same_record(*own, theirs))) note(reading, theirs.offset, "changed", found.changed);
    } else if (!reading.is_compacted || !theirs.key) {
        note(reading, theirs.offset, "missing", found.missing);
    } else if (!theirs.value || lacking_bytes_ > lacking_bytes_max) {
        found.unchecked++;  // a tombstone may have expired here, or `lacking` is full
    } else {
        reading.lacking.emplace(*theirs.key, theirs.offset);
        lacking_bytes_ += theirs.key->size() + bytes_beside_key;
    }
    return {};
}

void TopicComparison::note_replaced(Reading& reading, std::string_view key) {
    const auto earlier = reading.lacking.find(key);
    if (earlier == reading.lacking.end()) return;
    reading.lacking.erase(earlier);
    lacking_bytes_ -= key.size() + bytes_beside_key;
    found.unchecked++;
}

// Reports the records that we lack as missing, unless one of the same key after the compared range has replaced them.
Status TopicComparison::finish(Reading& reading) {
    for (std::int64_t from = reading.left.to; !reading.lacking.empty() && from < reading.own_end;) {
        const record::Record* const later = TRY(reading.own.first_in(from, reading.own_end));
        if (later == nullptr) break;
        from = later->offset + 1;
        note_replaced(reading, later->key);
    }
    for (const auto& [key, offset] : reading.lacking) {
        note(reading, offset, "missing", found.missing);
        lacking_bytes_ -= key.size() + bytes_beside_key;
    }
    return {};
}

Result<bool> TopicComparison::step() {
    for (; !waiting_.empty() && readings_.size() < compared_partitions_max; waiting_.pop_back())
        TRY(job_.in_snapshot([this] { return start(waiting_.back()); }));
    if (readings_.empty()) return true;
    const std::vector<adapters::TopicRecord> records = TRY(reader_->read(5, 20'000, 4 * limits::mib));
    if (!records.empty()) heard_us_ = job_.clock.monotonic_us();
    if (job_.clock.monotonic_us() - heard_us_ > comparison_patience_us)
        return make_error(Errc::io, "Kafka: a fetch from ", readings_.begin()->first.first, " timed out");
    for (const adapters::TopicRecord& theirs : records) {
        const auto reading = readings_.find({std::string(theirs.topic), theirs.partition});
        if (reading == readings_.end()) continue;
        TRY(compare(reading->second, theirs));
        if (reading->second.left.from < reading->second.left.to) continue;
        TRY(finish(reading->second));
        reader_->stop(reading->first.first, theirs.partition);
        readings_.erase(reading);
    }
    return false;
}

}  // namespace weir::connect
