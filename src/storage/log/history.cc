#include "log/history.h"

#include "base/prng.h"

#include <algorithm>
#include <iterator>

namespace weir::log {
namespace {

constexpr std::size_t epochs_max = 64;

}  // namespace

bool History::add(LogIndex index, Term of_entry, std::optional<std::int64_t> append_ms) {
    end = index;
    if (!epochs.empty() && of_entry == term && (has_command || !append_ms)) return false;
    std::uint64_t hash = epochs.empty() ? 0 : epochs.back().hash;
    for (const std::uint64_t word : {index.value, of_entry.value, static_cast<std::uint64_t>(append_ms.value_or(0))})
        hash = mix64(hash ^ word);
    if (epochs.size() >= epochs_max) epochs.erase(epochs.begin());
    epochs.push_back({index, hash});
    has_command = append_ms.has_value();
    term = of_entry;
    return true;
}

bool History::differs_from(const History& other) const {
    const LogIndex common = std::min(end, other.end);
    const auto own = std::ranges::upper_bound(epochs, common, {}, &Epoch::first);
    const auto theirs = std::ranges::upper_bound(other.epochs, common, {}, &Epoch::first);
    return own != epochs.begin() && theirs != other.epochs.begin() && *std::prev(own) != *std::prev(theirs);
}

void History::encode(WireWriter& out) const {
    out.u32(static_cast<std::uint32_t>(epochs.size()));
    for (const Epoch& epoch : epochs) {
        out.u64(epoch.first.value);
        out.u64(epoch.hash);
    }
    out.u8(has_command ? 1 : 0);
    out.u64(term.value);
    out.u64(end.value);
}

History History::decode(WireReader& in) {
    History history;
    if (!in.ok() || in.at_end()) return history;
    for (std::uint32_t left = in.u32(); left > 0 && in.ok(); left--)
        history.epochs.push_back({LogIndex(in.u64()), in.u64()});
    history.has_command = in.u8() != 0;
    history.term = Term(in.u64());
    history.end = LogIndex(in.u64());
    return history;
}

}  // namespace weir::log
