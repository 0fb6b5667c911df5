#include "log/producers.h"

#include "base/message.h"

#include <algorithm>
#include <cstring>

namespace weir::log {
namespace {

struct ProducerKeyBytes {
    beu64 stream;
    be32 partition;
    be64 producer;
};
static_assert(sizeof(ProducerKeyBytes) == 20);

void producer_batch_fields(auto& wire, auto& batch) {
    wire(batch.first_sequence, batch.last_sequence, batch.base_offset, batch.index);
}

std::uint64_t index_of_producer(std::int64_t id) {
    return static_cast<std::uint64_t>(id) & ((std::uint64_t{1} << producer_index_bits) - 1);
}

}  // namespace

Producers::Verdict Producers::check(const Produced& batch) const {
    using Kind = Verdict::Kind;
    const auto pair = pairs_.find({batch.stream, batch.partition, batch.producer});
    if (pair == pairs_.end()) return {batch.first_sequence == 0 ? Kind::next : Kind::unknown};
    const Recent& recent = pair->second;
    if (batch.epoch < recent.epoch) return {Kind::old_epoch};
    if (batch.epoch > recent.epoch) return {batch.first_sequence == 0 ? Kind::next : Kind::out_of_order};
    for (std::size_t i = 0; i < recent.count; i++) {
        const Batch& first = recent.batches[i];
        if (first.first_sequence == batch.first_sequence && first.last_sequence == batch.last_sequence)
            return {Kind::repeated, first};
    }
    const std::int32_t expected = sequence_after(recent.last().last_sequence, 1);
    return {batch.first_sequence == expected ? Kind::next : Kind::out_of_order, {}, expected};
}

bool Producers::follows_lost(const Produced& batch, LogIndex restored_through) const {
    const auto pair = pairs_.find({batch.stream, batch.partition, batch.producer});
    if (pair == pairs_.end() || pair->second.last().index > restored_through) return false;
    if (batch.epoch != pair->second.epoch) return batch.epoch > pair->second.epoch;
    const std::int32_t ahead = sequence_after(batch.first_sequence, -pair->second.last().last_sequence);
    return ahead > 1 && ahead < INT32_MAX / 2;
}

void Producers::note(const Produced& batch, LogIndex index) {
    const Key key{batch.stream, batch.partition, batch.producer};
    Recent& recent = pairs_[key];
    if (recent.count > 0) by_use_.erase({recent.last().index, key});
    if (recent.epoch != batch.epoch) recent = {batch.epoch};
    if (recent.count == recent.batches.size()) {
        std::shift_left(recent.batches.begin(), recent.batches.end(), 1);
        recent.count--;
    }
    recent.batches[recent.count++] = {batch.first_sequence, batch.last_sequence, batch.base_offset, index};
    by_use_.emplace(index, key);
    if (is_tracked_) changed_.insert(key);
    if (pairs_.size() > pairs_max_) erase(pairs_.find(by_use_.begin()->second), evicted_);
}

void Producers::forget(ObjectId stream) {
    auto pair = pairs_.lower_bound({stream, INT32_MIN, INT64_MIN});
    while (pair != pairs_.end() && pair->first.stream == stream)
        pair = erase(pair, dropped_);
}

Producers::Pairs::iterator Producers::erase(Pairs::iterator pair, std::uint64_t& highest) {
    highest = std::max(highest, index_of_producer(pair->first.producer));
    by_use_.erase({pair->second.last().index, pair->first});
    if (is_tracked_) changed_.insert(pair->first);
    return pairs_.erase(pair);
}

Status Producers::take_changes(const OnChange& on_change) {
    if (changed_.empty()) return {};
    for (const Key& key : std::exchange(changed_, {})) {
        std::string name =
            concat(producers_key, bytes_of(ProducerKeyBytes{key.stream.packed(), key.partition, key.producer}));
        std::optional<std::string> value;
        if (const auto pair = pairs_.find(key); pair != pairs_.end()) {
            MessageWriter out(value.emplace());
            out(pair->second.epoch);
            for (std::size_t i = 0; i < pair->second.count; i++)
                producer_batch_fields(out, pair->second.batches[i]);
        }
        TRY(on_change(std::move(name), std::move(value)));
    }
    std::string gone;
    MessageWriter out(gone);
    out(evicted_, dropped_);
    return on_change(std::string(producers_key), std::move(gone));
}

Status Producers::restore(std::string_view key, std::string_view value) {
    Error malformed{Errc::corrupt, "a Kafka producer's record in the checkpoint is malformed"};
    MessageReader in(value);
    if (key == producers_key) {
        in(evicted_, dropped_);
        return in.is_whole() ? Status() : malformed;
    }
    ProducerKeyBytes bytes;
    if (key.size() != producers_key.size() + sizeof bytes) return malformed;
    std::memcpy(&bytes, key.data() + producers_key.size(), sizeof bytes);
    Recent recent{static_cast<std::int16_t>(in.u16())};
    while (in.goes_on() && recent.count < recent.batches.size())
        producer_batch_fields(in, recent.batches[recent.count++]);
    const Key pair{ObjectId::from_packed(bytes.stream), bytes.partition, bytes.producer};
    if (!in.is_whole() || recent.count == 0 || !pairs_.emplace(pair, recent).second) return malformed;
    by_use_.emplace(recent.last().index, pair);
    return {};
}

Producers Producers::untracked() const {
    Producers copy = *this;
    copy.is_tracked_ = false;
    copy.changed_.clear();
    return copy;
}

}  // namespace weir::log
