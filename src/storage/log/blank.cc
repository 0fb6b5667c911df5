#include "log/blank.h"

#include "log/detail/folder.h"
#include "log/segment_file.h"
#include "record/batch.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <span>
#include <string_view>

namespace weir::log {
namespace {

constexpr std::uint64_t blank_overhead_bytes = record::batch_header_bytes + 2;  // and an empty header
constexpr std::string_view blank_mark = "weir-lost";
constexpr std::int32_t unknown_epoch = -1;

// Lengths are varints, so one padding cannot reach every size. Then, and where room is short, the header's name is cut.
Result<std::string> blank_batch(const OpenIndexRange& at, std::int64_t count, std::uint64_t bytes) {
    const std::string padding(bytes, ' ');
    record::BatchBuilder builder;
    const auto build = [&](std::size_t name_bytes, std::size_t padding_bytes) {
        builder.reset();
        for (std::int64_t i = 1; i < count; i++)
            builder.add(at.min_time_ms, std::nullopt, {});
        const record::Header headers[] = {{blank_mark.substr(0, name_bytes), {padding.data(), padding_bytes}}};
        builder.add(at.min_time_ms, std::nullopt, {}, headers);
        return builder.finish(at.base_offset, unknown_epoch).size();
    };
    const std::size_t least = build(0, 0);
    for (std::size_t name = blank_mark.size() + 1; name-- > 0;)
        for (std::size_t less = name; less <= name + 8 && least + less <= bytes; less++)
            if (build(name, bytes - least - less) == bytes) return builder.take();
    return make_error(Errc::too_large, "empty events do not fit in the place of offset ", at.base_offset);
}

Status write_blanks(os::File& out, OpenIndexRange at, const OpenIndexRange& to, std::span<const std::int64_t> starts) {
    const auto last = std::ranges::lower_bound(starts, to.base_offset);
    for (auto next = std::ranges::upper_bound(starts, at.base_offset); at.base_offset < to.base_offset;) {
        const std::uint64_t left = to.position - at.position;
        const std::uint64_t overheads = static_cast<std::uint64_t>(last - next + 1) * blank_overhead_bytes;
        const std::int64_t count = (next < last ? *next++ : to.base_offset) - at.base_offset;
        const std::uint64_t share = (left - std::min(left, overheads)) * static_cast<std::uint64_t>(count) /
                                    static_cast<std::uint64_t>(to.base_offset - at.base_offset);
        const std::string batch = TRY(blank_batch(at, count, std::min(left, blank_overhead_bytes + share)));
        TRY(detail::write_bytes(out, at.position, batch));
        at.position += batch.size();
        at.base_offset += count;
    }
    return {};
}

// The batch at the front of `bytes`, if it is intact and its first offset is in the range.
std::optional<record::BatchView> intact_batch(std::string_view bytes, std::int64_t from, std::int64_t to) {
    if (bytes.size() < record::batch_header_bytes || bytes[offsetof(record::BatchHeader, magic)] != 2) return {};
    const auto batch = record::read_batch(bytes);
    if (!batch || batch.value().header.base_offset < from || batch.value().header.base_offset >= to) return {};
    return record::check_crc(batch.value()) ? std::optional(batch.value()) : std::nullopt;
}

// Of one range of the index, whose `bytes` are in `out` already.
Result<std::int64_t> blank_range(os::File& out, std::string_view bytes, OpenIndexRange at, const OpenIndexRange& end,
                                 std::span<const std::int64_t> starts) {
    const auto from = [&](std::uint64_t position) { return bytes.substr(bytes.size() - (end.position - position)); };
    std::int64_t lost = 0;
    while (at.position < end.position) {
        if (const auto batch = intact_batch(from(at.position), at.base_offset, at.base_offset + 1)) {
            at.position += batch->bytes.size();
            at.base_offset = batch->next_offset();
            continue;
        }
        OpenIndexRange next = end;
        for (std::uint64_t position = at.position + 1; position < next.position; position++) {
            const auto batch = intact_batch(from(position), at.base_offset + 1, end.base_offset);
            if (batch) next = {batch->header.base_offset, position};
        }
        TRY(write_blanks(out, at, next, starts));
        lost += next.base_offset - at.base_offset;
        at.position = next.position;
        at.base_offset = next.base_offset;
    }
    return lost;
}

}  // namespace

Result<std::int64_t> blank_damage(os::Disk& disk, const DamagedSegment& segment, os::File& out, bool is_in_place) {
    const ReadBound& bound = segment.bound;
    std::vector<OpenIndexRange> ranges = TRY(indexed_ranges(disk, segment.dir, bound));
    if (ranges.empty() && segment.tail.position > 0)
        ranges.push_back({bound.last_segment, 0, segment.tail.min_time_ms});
    if (segment.tail.position < bound.last_bytes && (ranges.empty() || ranges.back().position < segment.tail.position))
        ranges.push_back(segment.tail);
    ranges.push_back({bound.end_offset, bound.last_bytes});
    const auto file = open_segment(disk, segment_path(segment.dir, bound.last_name()));
    if (!file && file.error().code == Errc::io) return file.error();
    std::int64_t lost = 0;
    for (std::size_t i = 0; i + 1 < ranges.size(); i++) {
        std::string bytes(ranges[i + 1].position - ranges[i].position, '\0');
        if (file) (void)file.value()->read_at(ranges[i].position, bytes);  // what cannot be read stays zero
        if (!is_in_place) TRY(detail::write_bytes(out, ranges[i].position, bytes));
        lost += TRY(blank_range(out, bytes, ranges[i], ranges[i + 1], segment.batch_starts));
    }
    return lost;
}

}  // namespace weir::log
