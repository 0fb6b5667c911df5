#include "log/transactions.h"

#include "base/message.h"
#include "log/staging.h"

namespace weir::log {
namespace {

void transaction_fields(auto& wire, auto& t) {
    wire(t.name, t.term, t.state, t.producer, t.epoch, t.last_epoch, t.timeout_ms, t.started_ms);
    group_partition_fields(wire, t.partitions);
    wire.list(t.commits, [&](auto& commit) {
        wire(commit.group);
        group_offset_fields(wire, commit.offsets);
    });
}

void step_fields(auto& wire, auto& s) {
    wire(s.kind, s.producer, s.started_ms, s.name, s.epoch, s.has_offsets);
    group_partition_fields(wire, s.partitions);
    wire(s.lane, s.from, s.to, s.end, s.records, s.bytes, s.last_sequence, s.base_offset);
}

}  // namespace

std::string Transaction::encode() const {
    std::string encoded;
    MessageWriter out(encoded);
    transaction_fields(out, *this);
    return encoded;
}

Result<Transaction> Transaction::decode(std::string_view bytes) {
    MessageReader in(bytes);
    Transaction read;
    transaction_fields(in, read);
    if (!in.is_whole() || read.state > State::aborted) return Error{Errc::corrupt, "a Kafka transaction is malformed"};
    return read;
}

std::string StagingStep::encode() const {
    std::string encoded;
    MessageWriter out(encoded);
    step_fields(out, *this);
    return encoded;
}

Result<StagingStep> StagingStep::decode(std::string_view encoded) {
    MessageReader in(encoded);
    StagingStep read;
    step_fields(in, read);
    in.require(read.kind <= Kind::aborted && read.lane >= 0 && read.lane < staging_lanes);
    in.require(!read.comes_with_batch() || read.partitions.size() == 1);
    if (!in.is_whole()) return Error{Errc::corrupt, "a step of a Kafka transaction is malformed"};
    return read;
}

}  // namespace weir::log
