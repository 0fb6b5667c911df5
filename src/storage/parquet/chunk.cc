#include "parquet/chunk.h"

#include "base/check.h"
#include "record/fingerprint.h"

#include <algorithm>
#include <utility>

namespace weir::parquet {
namespace {

constexpr std::size_t sampled_values = 16'384;  // if three quarters of them differ, a dictionary is of no use

}  // namespace

template <class IsSame, class Append>
void ChunkBuilder::add(std::size_t row, std::uint64_t hash, const IsSame& is_same, const Append& append) {
    CHECK(row >= chunk_.codes.size() && row < group_rows_max);
    if (row > chunk_.codes.size()) chunk_.codes.resize(row);
    if (++values_ == sampled_values && chunk_.entries.size() > sampled_values / 4 * 3) {
        looks_up_ = false;
        slots_ = {};
    }
    if (!looks_up_) return chunk_.codes.push_back(append());
    if (chunk_.entries.size() * 2 > slots_.size()) grow();
    const auto short_hash = static_cast<std::uint32_t>(hash >> 32);
    const std::size_t mask = slots_.size() - 1;
    std::size_t at = short_hash & mask;
    while (slots_[at].code != 0 && (slots_[at].hash != short_hash || !is_same(slots_[at].code)))
        at = (at + 1) & mask;
    if (slots_[at].code == 0) slots_[at] = {short_hash, append()};
    chunk_.codes.push_back(slots_[at].code);
}

void ChunkBuilder::grow() {
    const std::vector<Slot> old =
        std::exchange(slots_, std::vector<Slot>(std::max<std::size_t>(slots_.size() * 2, 16)));
    const std::size_t mask = slots_.size() - 1;
    for (const Slot& slot : old) {
        if (slot.code == 0) continue;
        std::size_t at = slot.hash & mask;
        while (slots_[at].code != 0)
            at = (at + 1) & mask;
        slots_[at] = slot;
    }
}

void ChunkBuilder::add_number(std::size_t row, std::int64_t number) {
    constexpr std::uint64_t odd = 0x9e3779b97f4a7c15;
    const std::uint64_t mixed = (static_cast<std::uint64_t>(number) ^ seed_) * odd;
    add(
        row, (mixed ^ mixed >> 32) * odd, [&](Code code) { return chunk_.entries[code] == number; },
        [&] { return chunk_.append_number(number); });
}

void ChunkBuilder::add_text(std::size_t row, std::string_view text) {
    add(
        row, looks_up_ ? record::fingerprint({seed_}, text).hi : 0,
        [&](Code code) { return chunk_.text(code) == text; }, [&] { return chunk_.append_text(text); });
}

Chunk ChunkBuilder::take(std::size_t rows) {
    CHECK(rows >= chunk_.codes.size());
    chunk_.codes.resize(rows);
    slots_ = {};
    values_ = 0;
    looks_up_ = true;
    return std::exchange(chunk_, {});
}

}  // namespace weir::parquet
