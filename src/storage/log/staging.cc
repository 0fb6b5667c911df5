#include "log/staging.h"

#include "base/message.h"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

namespace weir::log {
namespace {

// A transaction that is open for longer may have been abandoned, so others avoid its lane.
constexpr std::int64_t lane_shared_for_ms = 60'000;

void staged_fields(auto& wire, auto& t, auto& partitions) {
    wire(t.name, t.producer, t.started_ms, t.epoch, t.has_offsets, t.is_committing, t.lane, t.next, t.end, t.records,
         t.bytes);
    wire.list(partitions, [&](auto& one) {
        wire(one.first.stream, one.first.partition, one.second.records, one.second.base_offset,
             one.second.last_sequence);
    });
}

Error step_out_of_date() {
    return {Errc::conflict, "the transaction has moved on"};
}

}  // namespace

std::string StagedKey::encode() const {
    std::string encoded;
    MessageWriter out(encoded);
    out(producer, at.stream, at.partition);
    return encoded;
}

Result<StagedKey> StagedKey::decode(std::string_view bytes) {
    MessageReader in(bytes);
    StagedKey key;
    in(key.producer, key.at.stream, key.at.partition);
    if (!in.is_whole()) return Error{Errc::corrupt, "the key of a staged batch is malformed"};
    return key;
}

std::string StagedTransaction::encode() const {
    std::string encoded;
    MessageWriter out(encoded);
    staged_fields(out, *this, partitions);
    return encoded;
}

Result<StagedTransaction> StagedTransaction::decode(std::string_view encoded) {
    MessageReader in(encoded);
    StagedTransaction read;
    std::vector<std::pair<GroupPartition, Partition>> listed;
    staged_fields(in, read, listed);
    if (!in.is_whole() || read.lane < 0 || read.lane >= staging_lanes)
        return Error{Errc::corrupt, "a staged Kafka transaction is malformed"};
    read.partitions.insert(listed.begin(), listed.end());
    return read;
}

const StagedTransaction* Staging::find(std::int64_t producer) const {
    const auto found = open_.find(producer);
    return found == open_.end() ? nullptr : &found->second;
}

bool Staging::is_next(const StagingStep& step) const {
    const StagedTransaction* now = find(step.producer);
    return now != nullptr && now->started_ms == step.started_ms && now->next == step.from && now->end == step.end;
}

Status Staging::take(const StagingStep& step) {
    using Kind = StagingStep::Kind;
    if (step.kind == Kind::opened) return open(step);
    const auto found = open_.find(step.producer);
    if (found == open_.end() || found->second.started_ms != step.started_ms)
        return step.comes_with_batch() ? step_out_of_date() : Status();
    StagedTransaction& now = found->second;
    if (step.kind == Kind::staged) {
        const auto partition = now.partitions.find(step.partitions.at(0));
        if (partition == now.partitions.end()) return step_out_of_date();
        if (partition->second.records == 0) partition->second.base_offset = step.base_offset;
        partition->second.records += step.records;
        partition->second.last_sequence = step.last_sequence;
        if (now.records == 0) now.next = step.from;
        now.lane = step.lane;
        now.end = step.from + 1;
        now.records += step.records;
        now.bytes += step.bytes;
        bytes_ += step.bytes;
        return {};
    }
    if (step.kind != Kind::aborted && !is_next(step)) return step_out_of_date();
    now.is_committing = true;
    now.next = step.to;
    if (step.kind == Kind::aborted || now.next >= now.end) erase(step.producer);
    return {};
}

Status Staging::open(const StagingStep& step) {
    const StagedTransaction* before = find(step.producer);
    if (before != nullptr && before->started_ms > step.started_ms) return step_out_of_date();
    if ((before == nullptr && open_.size() >= open_transactions_max) ||
        partitions_ + step.partitions.size() > staged_partitions_max)
        return Error{Errc::too_large, "too many transactions are open, or they have too many partitions"};
    // The coordinator begins a transaction only after the last has ended everywhere. So a late call opened that again.
    if (before != nullptr && before->started_ms < step.started_ms) erase(step.producer);
    StagedTransaction& now =
        open_.try_emplace(step.producer, StagedTransaction{step.name, step.producer, step.started_ms, step.epoch})
            .first->second;
    now.has_offsets = now.has_offsets || step.has_offsets;
    for (const GroupPartition& at : step.partitions)
        partitions_ += now.partitions.try_emplace(at).second ? 1U : 0U;
    return {};
}

void Staging::erase(std::int64_t producer) {
    const auto gone = open_.extract(producer);
    bytes_ -= gone.mapped().bytes;
    partitions_ -= gone.mapped().partitions.size();
}

void Staging::restore(StagedTransaction transaction) {
    bytes_ += transaction.bytes;
    partitions_ += transaction.partitions.size();
    open_[transaction.producer] = std::move(transaction);
}

PartitionNo Staging::free_lane(std::int64_t now_ms) const {
    std::array<std::size_t, staging_lanes> load{};
    for (const auto& [producer, one] : open_) {
        const std::size_t weight = now_ms - one.started_ms > lane_shared_for_ms ? open_transactions_max : 1;
        if (one.records > 0) load[static_cast<std::size_t>(one.lane)] += weight;
    }
    return static_cast<PartitionNo>(std::ranges::min_element(load) - load.begin());
}

std::optional<std::int64_t> Staging::first_needed(PartitionNo lane) const {
    std::optional<std::int64_t> first;
    for (const auto& [producer, one] : open_)
        if (one.records > 0 && one.lane == lane) first = std::min(first.value_or(one.next), one.next);
    return first;
}

}  // namespace weir::log
