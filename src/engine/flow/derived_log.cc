#include "base/limits.h"
#include "definitions/tables.h"
#include "flow/deriver.h"
#include "record/json.h"

#include <optional>
#include <vector>

namespace weir::apply {
namespace {

constexpr std::size_t derived_batch_bytes = limits::mib;
constexpr std::int32_t no_leader_epoch = -1;  // as Kafka has it: a build does not know the terms of its entries

}  // namespace

Status DerivedLog::add(PartitionNo partition, const record::Record& origin, std::string_view value,
                       record::ReaderVersion reader, bool is_untimed) {
    Open& open = open_[partition];
    if (open.reader != reader) TRY(end_batch(partition, open));
    open.reader = reader;
    std::vector<record::Header> headers;
    if (origin.headers.size() > 1) headers = TRY(record::read_headers(origin.headers));
    trace(partition, origin);
    const std::size_t before = open.builder.bytes();
    open.builder.add(origin.timestamp_ms, origin.has_key ? std::optional(origin.key) : std::nullopt, value, headers);
    if (is_untimed) open.builder.mark_untimed();
    return count_bytes(open.builder.bytes() - before);
}

Status DerivedLog::add_dead_letter(const record::Record& origin, std::string_view message, std::string_view reason,
                                   std::string_view column) {
    const record::Header headers[] = {{dead_header_reason, reason},
                                      {dead_header_column, column},
                                      {dead_header_message, message},
                                      {dead_header_content_type, "application/json"}};
    record::BatchBuilder& builder = open_[dead_letter_partition].builder;
    trace(dead_letter_partition, origin);
    const std::size_t before = builder.bytes();
    builder.add(append_ms_, std::nullopt, origin.value, headers);
    return count_bytes(builder.bytes() - before);
}

// Of the event that is about to be added.
void DerivedLog::trace(PartitionNo partition, const record::Record& origin) {
    if (!lane_) return;
    lane_->partition = partition;
    origins_.add(*lane_, end_offset_(partition) + open_[partition].builder.count(), origin.offset);
}

Status DerivedLog::count_bytes(std::size_t bytes) {
    open_bytes_ += bytes;
    return open_bytes_ >= derived_batch_bytes ? end_batches() : Status();
}

Status DerivedLog::end_batch(PartitionNo partition, Open& open) {
    record::BatchBuilder& builder = open.builder;
    if (builder.empty()) return {};
    DerivedBatch batch{
        partition, end_offset_(partition), builder.count(), builder.min_timestamp_ms(), builder.max_timestamp_ms(), {}};
    builder.finish(batch.base_offset, no_leader_epoch, record::Codec::none, open.reader);
    batch.bytes = builder.take();
    return on_batch_(std::move(batch));
}

Status DerivedLog::end_batches() {
    open_bytes_ = 0;
    for (auto& [partition, open] : open_)
        TRY(end_batch(partition, open));
    return {};
}

}  // namespace weir::apply
