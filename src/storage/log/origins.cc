#include "log/origins.h"

#include "base/check.h"
#include "base/varint.h"
#include "base/wire.h"

#include <utility>

namespace weir::log {
namespace {

// Reads a distance and adds it to `offset`. False: the sum is no offset.
bool move_origin_offset(WireReader& in, std::int64_t& offset) {
    return !__builtin_add_overflow(offset, read_zigzag(in), &offset) && offset >= 0;
}

}  // namespace

void OriginWriter::Runs::end_run() {
    if (open.count == 0) return;
    append_zigzag(bytes, open.offset - written.offset - written.count);
    append_zigzag(bytes, open.source_offset - written.source_offset - written.count);
    append_varint(bytes, static_cast<std::uint64_t>(open.count));
    written = std::exchange(open, {});
}

void OriginWriter::add(const OriginLane& lane, std::int64_t offset, std::int64_t source_offset) {
    CHECK(offset >= 0);
    CHECK(source_offset >= 0);
    Runs& runs = lanes_[lane];
    OriginRun& open = runs.open;
    if (offset != open.offset + open.count || source_offset != open.source_offset + open.count) {
        runs.end_run();
        open = {offset, source_offset, 0};
    }
    ++open.count;
}

std::string OriginWriter::take() {
    std::string bytes;
    for (auto& [lane, runs] : lanes_) {
        runs.end_run();
        append_varint(bytes, lane.source.packed());
        append_zigzag(bytes, lane.source_partition);
        append_zigzag(bytes, lane.partition);
        append_varint(bytes, runs.bytes.size());
        bytes += runs.bytes;
    }
    lanes_.clear();
    return bytes;
}

Status read_origins(std::string_view bytes, const std::function<Status(const OriginLane&, const OriginRun&)>& on_run) {
    const auto malformed = [] { return Error{Errc::corrupt, "the trace of derived events in a journal is malformed"}; };
    for (WireReader lanes(bytes); !lanes.at_end();) {
        OriginLane lane{ObjectId::from_packed(read_varint(lanes))};
        lane.source_partition = static_cast<PartitionNo>(read_zigzag(lanes));
        lane.partition = static_cast<PartitionNo>(read_zigzag(lanes));
        WireReader runs(lanes.take(read_varint(lanes)));
        if (!lanes.ok()) return malformed();
        for (OriginRun run; !runs.at_end(); run.offset += run.count, run.source_offset += run.count) {
            if (!move_origin_offset(runs, run.offset) || !move_origin_offset(runs, run.source_offset))
                return malformed();
            run.count = static_cast<std::int64_t>(read_varint(runs));
            if (!runs.ok() || run.count <= 0 || run.count > INT64_MAX - run.offset ||
                run.count > INT64_MAX - run.source_offset)
                return malformed();
            TRY(on_run(lane, run));
        }
    }
    return {};
}

}  // namespace weir::log
