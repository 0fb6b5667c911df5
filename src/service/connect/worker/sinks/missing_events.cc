#include "connect/worker/sinks/missing_events.h"

#include "base/number_text.h"
#include "binder/tokens.h"

#include <algorithm>
#include <optional>
#include <vector>

namespace weir::connect {
namespace {

constexpr std::size_t batch_ends_max = 32;
constexpr std::int64_t rest_per_look = 10;  // times as long as it took
constexpr std::int64_t look_every_us_min = 2'000'000, failed_look_rest_us = 120'000'000;

}  // namespace

LossWatch::LossWatch(Job& job, adapters::Target& target) : job_(job), progress_(job.progress), target_(target) {
    // The table may already have a batch that the position does not count yet.
    needs_look_ = !look(progress_.other_rows == INT64_MIN && progress_.until <= progress_.position.passed);
}

void LossWatch::note_batch(const adapters::Row& last) {
    std::vector<adapters::EventPlace>& ends = progress_.batch_ends;
    const adapters::EventPlace place(last.partition, last.offset);
    if (!target_.has_places() || std::ranges::count(ends, place) > 0) return;
    if (ends.size() >= batch_ends_max) ends.erase(ends.begin());
    ends.push_back(place);
}

// A failed check is only repeated later, because it must not stop a sink that can still write.
void LossWatch::look_if_due() {
    const std::int64_t began_us = job_.clock.monotonic_us();
    if (!needs_look_ || progress_.has_missing || began_us < next_look_us_) return;
    needs_look_ = !look(progress_.until <= progress_.position.passed);
    const std::int64_t now_us = job_.clock.monotonic_us();
    next_look_us_ =
        now_us + (needs_look_ ? failed_look_rest_us : std::max(rest_per_look * (now_us - began_us), look_every_us_min));
}

Status LossWatch::look(bool is_settled) {
    if (target_.has_places()) {
        progress_.has_missing |= TRY(target_.lacks_any(progress_.batch_ends));
        if (!progress_.batch_ends.empty()) progress_.batch_ends = {progress_.batch_ends.back()};
    } else if (const std::optional<std::int64_t> rows = TRY(target_.count_rows())) {
        const std::int64_t others = *rows - progress_.position.written;
        progress_.has_missing |= others < progress_.other_rows;
        if (is_settled) progress_.other_rows = others;
    }
    return {};
}

void LossWatch::forget() {
    progress_.has_missing = false;
    progress_.other_rows = INT64_MIN;
    needs_look_ = true;
}

std::string LossWatch::warning() const {
    if (!progress_.has_missing) return {};
    const std::string name = sql::quoted_if_needed(job_.definition.said.name);
    return concat("the table has lost rows since the sink wrote to it, for example to a restore, a TTL or a trigger. ",
                  target_.has_places()
                      ? concat("To write only the events that it lacks: ALTER SINK ", name, " RESEND MISSING EVENTS")
                      : concat("It has no columns _partition and _offset that show which. To write all stored events "
                               "again, remove their rows, then use RESUME SINK ",
                               name, " FROM BEGINNING"),
                  ". If the loss is intended: ALTER SINK ", name, " DISCARD MISSING EVENTS");
}

Result<PresentEvents> PresentEvents::read(adapters::Target& target) {
    if (!target.has_places()) return Error{Errc::unsupported, "the table has no columns _partition and _offset"};
    PresentEvents present;
    TRY(target.scan_places([&present](std::string_view key, std::string_view /*content*/) -> Status {
        const auto offset = number_from<std::int64_t>(key.substr(key.find(':') + 1));
        if (!offset || *offset < 0) return {};  // another program's row
        const adapters::EventPlace block(leading_number<std::int32_t>(key), *offset / block_offsets);
        present.blocks_[block].set(static_cast<std::size_t>(*offset % block_offsets));
        if (present.blocks_.size() <= blocks_max) return {};
        return Error{Errc::unsupported, "the table's rows span over two billion offsets"};
    }));
    return present;
}

bool PresentEvents::has(const adapters::Row& row) const {
    const auto block = blocks_.find({row.partition, row.offset / block_offsets});
    return block != blocks_.end() && block->second.test(static_cast<std::size_t>(row.offset % block_offsets));
}

}  // namespace weir::connect
