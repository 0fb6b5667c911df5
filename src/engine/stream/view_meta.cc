#include "stream/detail/view_meta.h"

#include "base/message.h"
#include "base/wire.h"

namespace weir::stream::detail {

namespace {

constexpr std::uint8_t meta_version = 1;

void count_fields(auto& wire, auto& meta) {
    wire(meta.counts.seen, meta.counts.filtered, meta.counts.windowed, meta.counts.late, meta.groups_created);
}

void progress_fields(auto& wire, auto& meta, auto& watermarks, bool has_epochs) {
    for (PartitionNo p = 0; p < std::ssize(watermarks.all()); ++p) {
        wire.flags(watermarks.at(p).any, watermarks.at(p).has_own_times);
        wire(watermarks.at(p).max_event_time_ms, watermarks.at(p).raised_ms);
    }
    if (has_epochs) wire(meta.epochs.boundary_ms, meta.epochs.epoch, meta.epochs.written_epoch);
}

}  // namespace

std::string state_shape(const AggregationPlan& plan, const GroupLayout& layout, std::size_t keys) {
    std::string out;
    MessageWriter writer(out);
    writer(plan.windows.size, plan.windows.offset_ms, static_cast<std::uint32_t>(keys));
    for (const PlannedAggregate& aggregate : layout.aggregates.aggregates)
        writer(aggregate.kind, aggregate.shape);
    if (plan.emit == Emit::changes && plan.emit_every_ms == 0) return out;  // as version 0.1 wrote it
    writer(plan.emit, layout.has_second, plan.emit_every_ms);
    return out;
}

std::string encode_meta(std::string_view shape, const ViewMeta& meta, const Watermarks& watermarks, bool has_epochs) {
    std::string out;
    MessageWriter writer(out);
    writer.u8(meta_version);
    writer.bytes(shape);
    count_fields(writer, meta);
    writer.u32(static_cast<std::uint32_t>(watermarks.all().size()));
    progress_fields(writer, meta, watermarks, has_epochs);
    if (meta.closed_before_ms != INT64_MIN || meta.rows_from_ms != INT64_MAX)
        writer(meta.closed_before_ms, meta.rows_from_ms, meta.rows_to_ms);
    return out;
}

Status decode_meta(std::string_view bytes, std::string_view shape, bool has_epochs, ViewMeta& meta,
                   Watermarks& watermarks) {
    MessageReader reader(bytes);
    reader.require(reader.u8() == meta_version && reader.bytes() == shape);
    count_fields(reader, meta);
    reader.require(reader.u32() == watermarks.all().size());
    progress_fields(reader, meta, watermarks, has_epochs);
    if (!reader.at_end()) reader(meta.closed_before_ms, meta.rows_from_ms, meta.rows_to_ms);
    if (reader.is_whole()) return {};
    return Error{Errc::corrupt, "the state of a view does not match the view's definition"};
}

}  // namespace weir::stream::detail
