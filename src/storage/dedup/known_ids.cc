#include "dedup/known_ids.h"

#include "base/message.h"
#include "dedup/index.h"

#include <algorithm>
#include <bit>
#include <map>
#include <utility>

namespace weir::dedup {
namespace {

// WITHIN has 16 buckets: of this one they are a millisecond.
constexpr std::int64_t past_within_ms = 16;
// Merging is for the number of files and of look-ups in them. A run of so many ids is worth its own, and to write it
// once more would hold up the checkpoint.
constexpr std::uint64_t merged_ids_max = 4'000'000;
// In the newest bucket, to which more runs come, so many of about one size become one.
constexpr std::size_t runs_of_a_size_max = 16;

void known_ids_fields(auto& wire, auto& known) {
    wire.coded(known.runs, encode_runs, decode_runs);
    wire.list(known.partitions, [&](auto& offsets) { wire(offsets.from, offsets.to); });
}

}  // namespace

RunState past_run(const RunState& run, std::int64_t within_ms) {
    return {rebucketed(run.bucket, within_ms, past_within_ms), run.number, run.count};
}

std::vector<RunState> plan_past_merge(const std::vector<RunState>& past, std::int64_t retain_ms) {
    const auto bucket_of = [&](const RunState& run) { return rebucketed(run.bucket, past_within_ms, retain_ms); };
    std::int64_t newest = INT64_MIN;
    for (const RunState& run : past)
        newest = std::max(newest, bucket_of(run));
    std::map<std::pair<std::int64_t, int>, std::vector<RunState>>
        groups;  // by bucket, and size where that is the newest
    for (const RunState& run : past) {
        if (run.count > merged_ids_max) continue;
        const bool is_newest = bucket_of(run) == newest;
        const int size = is_newest ? static_cast<int>(std::bit_width(run.count)) / 4 : 0;
        groups[{bucket_of(run), size}].push_back(run);
    }
    for (const auto& [key, group] : groups)
        if (group.size() >= (key.first == newest ? runs_of_a_size_max : 2)) return group;
    return {};
}

RunState merged_past_run(const std::vector<RunState>& group, std::uint64_t number) {
    RunState merged{INT64_MIN, number, 0};
    for (const RunState& run : group) {
        merged.bucket = std::max(merged.bucket, run.bucket);
        merged.count += run.count;
    }
    return merged;
}

std::string KnownIds::encode() const {
    std::string out;
    MessageWriter w(out);
    known_ids_fields(w, *this);
    return out;
}

Result<KnownIds> KnownIds::decode(std::string_view bytes) {
    MessageReader in(bytes);
    KnownIds known;
    known_ids_fields(in, known);
    TRY(in.status());
    for (const Offsets& offsets : known.partitions)
        in.require(offsets.from >= 0 && offsets.to >= offsets.from);
    if (!in.is_whole()) return Error{Errc::corrupt, "cannot decode a list of known ids"};
    return known;
}

std::uint64_t IdFinder::pages_for(std::size_t ids) const {
    std::uint64_t pages = 0;
    for (const RunState& run : states_)
        pages += std::min<std::uint64_t>(ids, fences_bytes(run.count) / sizeof(std::uint64_t));
    return pages;
}

Result<std::vector<Place>> IdFinder::find(std::vector<record::Fingerprint> ids) {
    while (runs_.size() < states_.size()) {
        const RunState& state = states_[runs_.size()];
        runs_.push_back(TRY(Run::open(disk_, run_path(dir_, state.number), state, false)));
    }
    std::ranges::sort(ids);
    ids.erase(std::unique(ids.begin(), ids.end()), ids.end());
    std::vector<Place> places;
    for (const auto& run : runs_)
        TRY(run->find_all(ids, places));
    std::ranges::sort(places, {}, &Place::packed);
    return places;
}

}  // namespace weir::dedup
