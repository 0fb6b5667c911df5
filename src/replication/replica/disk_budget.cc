#include "replica/disk_budget.h"

#include "base/limits.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace weir::replica {
namespace {

constexpr std::uint64_t stored_bytes_beside = 32;  // the overhead of each record or row
// SQLite moves the end of a longer row to a page of its own.
constexpr std::uint64_t narrow_row_bytes_max = 900, row_page_bytes = 4096;
// Flows are expected to write at most `multiple_max` times the estimate. The budget assumes that worst case until it
// has measured entries with an estimate of about `assumed_bytes`.
constexpr double multiple_max = 32, assumed_bytes = limits::mib;
constexpr double measured_half_life_us = 1'000'000;
// A measurement also counts what other programs wrote at that time, so it must not cause refusals for ever.
constexpr std::int64_t largest_lasts_us = 600'000'000;

}  // namespace

// The write-ahead log, the stream and each derived stream get a copy. Rows go to SQLite's log and to view.db, either
// with their earlier versions or in pages that are half empty. The state of a view goes to drafts and the state store.
void DiskCost::add(std::uint64_t event_bytes, std::uint64_t events, Readers readers,
                   std::span<const std::uint64_t> view_bytes) {
    const auto copy_of = [events](std::uint64_t size) { return size + events * stored_bytes_beside; };
    const auto rows_of = [&](std::uint64_t size) {
        const bool is_wide = size > events * narrow_row_bytes_max;
        return copy_of(size) + std::max(copy_of(size), is_wide ? events * row_page_bytes : 0);
    };
    const auto view_of = [&](std::uint64_t size) { return 2 * rows_of(size) + 4 * copy_of(size); };
    const std::uint64_t copy = copy_of(event_bytes);
    bytes += (2 + readers.streams) * copy + readers.tables * 2 * rows_of(event_bytes);
    bytes += (readers.views - std::min(readers.views, view_bytes.size())) * view_of(event_bytes);
    for (const std::uint64_t size : view_bytes)
        bytes += view_of(std::min(size, event_bytes));
    logged_bytes += copy;
    has_readers = has_readers || readers.streams + readers.tables + readers.views > 0;
}

void DiskBudget::look(const DiskRoom& room, bool has_backlog) {
    if (has_backlog && room_.bytes != UINT64_MAX) taken_bytes_ += room_.bytes - std::min(room_.bytes, room.bytes);
    room_ = room;
}

void DiskBudget::on_applied(std::uint64_t estimated_bytes, std::int64_t now_us) {
    const auto estimated = static_cast<double>(estimated_bytes);
    const auto taken = static_cast<double>(std::exchange(taken_bytes_, 0));
    const double kept = std::exp2(static_cast<double>(recent_.at_us - now_us) / measured_half_life_us);
    recent_ = {kept * recent_.estimated_bytes + estimated, kept * recent_.taken_bytes + taken, now_us};
    const Measured last{estimated, std::min(taken, multiple_max * estimated), now_us};
    if (2 * estimated >= largest_.estimated_bytes || last.taken_bytes >= largest_.taken_bytes ||
        now_us - largest_.at_us >= largest_lasts_us)
        largest_ = last;
}

// A measurement is never scaled up to a larger request. It overstates the cost of a small entry, which writes whole
// pages and may begin a new file of the log.
std::uint64_t DiskBudget::needed_bytes(const DiskCost& cost, std::int64_t now_us) const {
    const std::uint64_t estimated =
        cost.bytes + room_.log_file_bytes - std::min(room_.log_file_bytes, cost.logged_bytes);
    if (!cost.has_readers || largest_.taken_bytes == 0 || now_us - largest_.at_us >= largest_lasts_us) return estimated;
    const double share = std::min(1.0, static_cast<double>(cost.bytes) / largest_.estimated_bytes);
    return std::max(estimated, static_cast<std::uint64_t>(share * largest_.taken_bytes));
}

bool DiskBudget::fits(const DiskCost& cost, std::uint64_t backlog_bytes, std::int64_t now_us) const {
    const std::uint64_t needed = needed_bytes(cost, now_us);
    if (needed > room_.bytes) return false;
    const double measured =
        (recent_.taken_bytes + multiple_max * assumed_bytes) / (recent_.estimated_bytes + assumed_bytes);
    const double multiple = cost.has_readers ? std::max(1.0, measured) : 1.0;
    return multiple * static_cast<double>(backlog_bytes) <= static_cast<double>(room_.bytes - needed);
}

bool DiskBudget::needs_reclaim(const DiskCost& cost, std::int64_t now_us) const {
    const std::uint64_t needed = needed_bytes(cost, now_us);
    return needed > room_.bytes && needed - room_.bytes <= room_.reclaimable_bytes;
}

}  // namespace weir::replica
