#include "store/hll.h"

#include "base/check.h"
#include "base/wire.h"
#include "record/identity.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <iterator>
#include <span>
#include <utility>
#include <vector>

namespace weir::store {
namespace hll {

constexpr std::string_view few_head = "HLL\1", many_head = "HLL\2";
constexpr std::size_t head_bytes = 4;
constexpr int register_bits = 14, rank_bits = 6, more_bits = 12;
constexpr std::uint8_t rank_max = 64 - register_bits;  // the lowest bit of a hash is always 1
static_assert(hll_registers == 1U << register_bits);
static_assert(register_bits + rank_bits + more_bits == 32);

std::uint64_t hash_of(const Value& value) {
    const auto of_bytes = [](ValueType type, std::string_view bytes) {
        return record::content_hash({static_cast<std::uint64_t>(type)}, bytes);
    };
    if (!value.is_number()) return of_bytes(value.type, value.text);
    if (value.type == ValueType::integer) return of_bytes(ValueType::integer, bytes_of(lei64(value.integer)));
    if (value.real >= -0x1p63 && value.real < 0x1p63 && value.real == std::trunc(value.real))
        return of_bytes(ValueType::integer, bytes_of(lei64(static_cast<std::int64_t>(value.real))));
    return of_bytes(ValueType::real, bytes_of(le64(std::bit_cast<std::uint64_t>(value.real))));
}

std::uint32_t entry_of(std::uint64_t hash) {
    const auto rank = static_cast<std::uint64_t>(std::countl_zero(hash << register_bits)) + 1;
    const std::uint64_t more = hash >> 1 & ((1U << more_bits) - 1);
    return static_cast<std::uint32_t>((hash >> (64 - register_bits) << rank_bits | rank) << more_bits | more);
}

std::uint8_t rank_of(std::uint32_t entry) {
    return static_cast<std::uint8_t>(entry >> more_bits & ((1U << rank_bits) - 1));
}

bool has_registers(std::string_view sketch) {
    return sketch.starts_with(many_head);
}

// Of a sketch with few values, or none.
std::span<const le32> entries(std::string_view sketch) {
    sketch.remove_prefix(std::min(sketch.size(), head_bytes));
    return {reinterpret_cast<const le32*>(sketch.data()), sketch.size() / sizeof(le32)};
}

std::span<const std::uint8_t, hll_registers> registers(std::string_view sketch) {
    CHECK(sketch.size() == head_bytes + hll_registers);
    return std::span<const std::uint8_t, hll_registers>(
        reinterpret_cast<const std::uint8_t*>(sketch.data() + head_bytes), hll_registers);
}

void raise_register(std::uint32_t entry, std::string& sketch) {
    char& rank = sketch[head_bytes + (entry >> (rank_bits + more_bits))];
    rank = std::max(rank, static_cast<char>(rank_of(entry)));
}

void make_registers(std::string& sketch) {
    const std::string few = std::exchange(sketch, std::string(many_head));
    sketch.resize(head_bytes + hll_registers);
    for (const std::uint32_t entry : entries(few))
        raise_register(entry, sketch);
}

void add_entry(std::uint32_t entry, std::string& sketch) {
    if (has_registers(sketch)) return raise_register(entry, sketch);
    if (sketch.empty()) sketch = few_head;
    const std::span<const le32> all = entries(sketch);
    const auto found = std::ranges::partition_point(all, [entry](std::uint32_t one) { return one < entry; });
    if (found != all.end() && std::uint32_t{*found} == entry) return;
    if (all.size() < hll_hashes_max) {
        sketch.insert(head_bytes + static_cast<std::size_t>(found - all.begin()) * sizeof(le32), bytes_of(le32(entry)));
    } else {
        make_registers(sketch);
        raise_register(entry, sketch);
    }
}

// It works on copies, which the compiler knows not to overlap, and so uses vector instructions.
void raise_registers(std::string_view from, std::string& into) {
    std::array<std::uint8_t, 256> ranks{};
    const std::uint8_t* const others = registers(from).data();
    auto* const own = reinterpret_cast<std::uint8_t*>(into.data() + head_bytes);
    for (std::size_t first = 0; first < hll_registers; first += ranks.size()) {
        for (std::size_t i = 0; i < ranks.size(); ++i)
            ranks[i] = std::max(own[first + i], others[first + i]);
        std::ranges::copy(ranks, own + first);
    }
}

// The function sigma of Ertl's estimator, for a share of empty registers below 1. Its terms vanish within 30 steps.
double weight_of_empty(double share) {
    double sum = share, factor = 1;
    for (double before = -1; sum != before; factor += factor) {
        before = sum;
        share *= share;
        sum += share * factor;
    }
    return sum;
}

}  // namespace hll

bool is_hll(std::string_view bytes) {
    if (bytes.empty()) return true;
    if (bytes.size() > hll::head_bytes + hll_registers) return false;
    if (hll::has_registers(bytes)) {
        if (bytes.size() != hll::head_bytes + hll_registers) return false;
        std::uint8_t highest = 0;
        for (const std::uint8_t rank : hll::registers(bytes))
            highest = std::max(highest, rank);
        return highest > 0 && highest <= hll::rank_max;
    }
    if (!bytes.starts_with(hll::few_head) || bytes.size() % sizeof(le32) != 0) return false;
    std::uint32_t before = 0;
    for (const std::uint32_t entry : hll::entries(bytes))
        if (entry <= std::exchange(before, entry) || hll::rank_of(entry) == 0 || hll::rank_of(entry) > hll::rank_max)
            return false;
    return before != 0;
}

void add_to_hll(const Value& value, std::string& sketch) {
    if (value.type != ValueType::null) hll::add_entry(hll::entry_of(hll::hash_of(value)), sketch);
}

void merge_hlls(std::string_view from, std::string& into) {
    if (from.empty()) return;
    if (hll::has_registers(from)) {
        if (!hll::has_registers(into)) hll::make_registers(into);
        return hll::raise_registers(from, into);
    }
    // A query may merge a million small sketches, which must not each copy a long list.
    constexpr std::size_t size_ratio = 16;
    if (hll::has_registers(into) || from.size() * size_ratio < into.size()) {
        for (const std::uint32_t entry : hll::entries(from))
            hll::add_entry(entry, into);
        return;
    }
    const std::span<const le32> a = hll::entries(into), b = hll::entries(from);
    std::vector<le32> both;
    both.reserve(a.size() + b.size());
    std::set_union(a.begin(), a.end(), b.begin(), b.end(), std::back_inserter(both),
                   [](std::uint32_t x, std::uint32_t y) { return x < y; });
    into.assign(hll::few_head).append(reinterpret_cast<const char*>(both.data()), both.size() * sizeof(le32));
    if (both.size() > hll_hashes_max) hll::make_registers(into);
}

void merge_into_hll(const Value& value, std::string& sketch) {
    if (value.type == ValueType::blob && is_hll(value.text)) merge_hlls(value.text, sketch);
}

// The improved raw estimator of Ertl ("New cardinality estimation algorithms for HyperLogLog sketches", 2017), which
// needs no table of biases. It only adds, multiplies and divides, so every machine gets the same number. Its correction
// for full registers is left out, because it matters only near 2^64 values.
std::int64_t count_of_hll(std::string_view sketch) {
    if (!hll::has_registers(sketch)) return std::ssize(hll::entries(sketch));
    constexpr double all = hll_registers, alpha = 0.721347520444481703680;  // 1 / (2 ln 2)
    std::array<std::uint32_t, hll::rank_max + 1> by_rank{};
    for (const std::uint8_t rank : hll::registers(sketch))
        ++by_rank.at(rank);
    CHECK(by_rank[0] < hll_registers);
    double sum = 0;
    for (std::size_t rank = hll::rank_max; rank > 0; --rank)
        sum = (sum + by_rank[rank]) / 2;
    sum += all * hll::weight_of_empty(by_rank[0] / all);
    return static_cast<std::int64_t>(std::clamp(alpha * all * all / sum + 0.5, double{hll_hashes_max + 1}, 0x1p62));
}

}  // namespace weir::store
