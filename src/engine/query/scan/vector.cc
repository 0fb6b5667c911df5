#include "query/scan/vector.h"

#include "store/functions.h"

#include <algorithm>
#include <array>

namespace weir::query {

bool Vector::holds_numbers() const {
    const auto is_number = [](store::ValueType of) { return of < store::ValueType::text; };
    return is_number(type) && std::ranges::all_of(types, is_number);
}

Code Vector::append(const store::Value& value) {
    using store::ValueType;
    if (value.type == ValueType::null) return 0;
    if (type == ValueType::null) type = value.type;
    if (value.type != type && types.empty()) types.assign(entries.size(), type);
    if (!types.empty()) types.push_back(value.type);
    if (value.type == ValueType::integer) return append_number(value.integer);
    return value.type == ValueType::real ? append_number(std::bit_cast<std::int64_t>(value.real))
                                         : append_text(value.text);
}

// Copies runs of doubling length. That is faster than assign(), for which g++ writes one code at a time.
std::vector<Code> repeated_code(std::size_t rows, Code code) {
    std::vector<Code> codes(rows);
    if (rows > 0) codes[0] = code;
    for (std::size_t filled = 1; filled < rows; filled *= 2)
        std::copy_n(codes.data(), std::min(filled, rows - filled), codes.data() + filled);
    return codes;
}

Vector buckets_of(const Vector& times, const Selection& rows, std::int64_t size_ms, std::int64_t first,
                  std::int64_t last) {
    Vector out;
    out.type = store::ValueType::integer;
    out.codes.resize(times.codes.size());
    // Times are nearly in order: most are in the bucket of the row before, and the others in a recent one.
    std::array<Code, 256> recent{};
    std::uint64_t start = 0, size = 0;
    Code code = 0;
    for (const Code row : rows) {
        if (times.codes[row] == 0) continue;
        const std::int64_t ms = times.entries[times.codes[row]];
        if (static_cast<std::uint64_t>(ms) - start >= size || ms < static_cast<std::int64_t>(start)) {
            const std::int64_t length = ms < first || ms > last ? 1 : size_ms;
            const auto found = store::bucket_start(ms, length);
            if (!found) continue;
            Code& known = recent[static_cast<std::uint64_t>(*found / length) % recent.size()];
            if (known == 0 || out.entries[known] != *found) known = out.append_number(*found);
            code = known;
            start = static_cast<std::uint64_t>(*found);
            size = static_cast<std::uint64_t>(length);
        }
        out.codes[row] = code;
    }
    return out;
}

Combination::Combination(std::size_t block_rows, const Selection& rows) : ids(block_rows) {
    if (!rows.empty()) firsts.push_back(rows.front());
}

void Combination::refine(const Vector& by, const Selection& rows, std::uint64_t seed) {
    constexpr std::size_t direct_slots_max = 1 << 19;
    const std::size_t width = by.entries.size(), pairs = firsts.size() * width;
    firsts.resize(rows.size());
    const Code* const codes = by.codes.data();
    Code* const id_of = ids.data();
    Code* const first_of = firsts.data();
    Code count = 0;
    if (pairs <= direct_slots_max) {
        std::vector<Code> slots(pairs);  // an id + 1
        for (const Code row : rows) {
            Code& slot = slots[id_of[row] * width + codes[row]];
            if (slot == 0) {
                first_of[count] = row;
                slot = ++count;
            }
            id_of[row] = static_cast<Code>(slot - 1);
        }
    } else {
        std::vector<Code> slots(std::bit_ceil(rows.size() * 4 + 2));
        std::vector<std::uint32_t> pair_of(rows.size() + 1);
        const std::size_t mask = slots.size() - 1;
        const int shift = 64 - std::countr_zero(slots.size());
        const std::uint64_t odd = 0x9e3779b97f4a7c15 + (seed >> 20 << 1);
        for (const Code row : rows) {
            const std::uint32_t pair = std::uint32_t{id_of[row]} << 16 | codes[row];
            std::size_t place = pair * odd >> shift;
            while (slots[place] != 0 && pair_of[slots[place]] != pair)
                place = (place + 1) & mask;
            if (slots[place] == 0) {
                first_of[count] = row;
                slots[place] = ++count;
                pair_of[count] = pair;
            }
            id_of[row] = static_cast<Code>(slots[place] - 1);
        }
    }
    firsts.resize(count);
}

}  // namespace weir::query
