// Admission of a Kafka transaction's batches: each is staged when it comes, and released after the commit
// (log/transactions.h).
#include "base/check.h"
#include "base/text.h"
#include "replica/admission.h"
#include "replica/detail/admission_state.h"

namespace weir::replica {

// False: `outcome` says why the batch is refused.
bool Admission::is_in_transaction(const IngestRequest& request, IngestOutcome& outcome) const {
    const ClientBatch& batch = *request.batch;
    const log::StagingStep& step = batch.transaction->step;
    if (batch.transaction->is_released()) {
        // Another stream may have taken the name. After a refused batch, the later ones do not overtake it.
        if (staging_.is_next(step) && step.partitions.at(0).stream == request.stream->id) return true;
        outcome.status = Error{Errc::conflict, "the batch is not the next one of its transaction"};
        return false;
    }
    const log::StagedTransaction* open = staging_.find(batch.producer);
    // A producer that keeps the rules finds none only if the coordinator has aborted it, which raises the epoch.
    if (open == nullptr || batch.epoch < open->epoch) {
        outcome.fault = BatchFault::old_epoch;
        outcome.status = Error{Errc::conflict,
                               "the transaction is not open: it has timed out, or another producer "
                               "has taken over its transactional id"};
    } else if (batch.epoch > open->epoch || open->is_committing || open->name != step.name ||
               !open->partitions.contains({request.stream->id, batch.partition})) {
        outcome.fault = BatchFault::outside_transaction;
        outcome.status = Error{Errc::conflict, "the partition was not added to an open transaction of this producer"};
    }
    return outcome.status.has_value();
}

// Dedup, offsets and dead letters are decided at its release.
Status Admission::stage_batch(const StreamState& state, const IngestRequest& request, IngestOutcome& outcome) {
    const ClientBatch& batch = *request.batch;
    const log::TransactionPart& part = *batch.transaction;
    const log::StagedTransaction& open = *staging_.find(batch.producer);
    const std::int64_t bytes = std::ssize(request.body);
    const auto too_much = [](const char* who, std::int64_t limit, const char* setting) {
        return make_error(Errc::conflict, who, " at most " + people_bytes(static_cast<double>(limit)), " (", setting,
                          "): abort the transaction, and commit more often or raise the limit");
    };
    if (open.bytes + bytes > part.bytes_max)
        return too_much("a transaction holds", part.bytes_max, "kafka.transaction_bytes");
    if (staging_.bytes() + bytes > part.all_bytes_max)
        return too_much("all open transactions hold", part.all_bytes_max, "kafka.staged_bytes");
    open_pending();
    const log::GroupPartition at{state.stream->id, batch.partition};
    StreamState& lanes = *find(log::staging_stream);
    log::StagingStep step{log::StagingStep::Kind::staged, batch.producer, open.started_ms};
    step.partitions = {at};
    step.lane = open.records > 0 ? open.lane : staging_.free_lane(pending_->append_ms);
    PartitionTail& tail = lanes.partitions[static_cast<std::size_t>(step.lane)];
    step.from = tail.next_offset++;
    step.records = batch.count;
    step.bytes = bytes;
    step.last_sequence = log::sequence_after(batch.first_sequence, batch.count - 1);
    // Provisional. It is exact if this producer is the only writer, which Kafka Streams relies on for its changelogs.
    outcome.base_offset = step.base_offset =
        state.partitions[static_cast<std::size_t>(batch.partition)].next_offset + open.partitions.at(at).records;
    tail.builder.reserve(1, request.body.size() + batch_bytes_beside);
    tail.builder.add(pending_->append_ms, log::StagedKey{batch.producer, at}.encode(), request.body);
    close_batch(lanes, tail);
    touch(lanes);
    pending_->bytes += request.body.size() + batch_bytes_beside;
    add_step(step);
    return {};
}

// Among the control sections, so that apply takes all steps in the order in which admission did.
void Admission::add_step(const log::StagingStep& step) {
    const Status taken = staging_.take(step);
    CHECK(taken.has_value());
    open_pending();
    pending_->add_section(log::encode_section(step));
}

}  // namespace weir::replica
