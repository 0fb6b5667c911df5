#include "stream/detail/sketch.h"

#include "base/limits.h"
#include "base/wire.h"
#include "stream/detail/group_key.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <span>
#include <string_view>

namespace weir::stream::detail {

namespace {

constexpr int count_bits = 46;
constexpr std::uint64_t count_max = (std::uint64_t{1} << count_bits) - 1;

std::span<const le64> entries(std::string_view buckets) {
    return {reinterpret_cast<const le64*>(buckets.data()), buckets.size() / sizeof(le64)};
}

std::uint64_t bucket_of(double value) {
    if (std::abs(value) < sketch_least) value = 0;
    return ordered_bits(std::clamp(value, -sketch_greatest, sketch_greatest)) >> count_bits;
}

double middle_of(std::uint64_t bucket) {
    if (bucket == bucket_of(0)) return 0;
    return from_ordered_bits(bucket << count_bits | std::uint64_t{1} << (count_bits - 1));
}

// Of one bucket.
std::uint64_t sum_of(std::uint64_t a, std::uint64_t b) {
    return (a & ~count_max) | std::min(count_max, (a & count_max) + (b & count_max));
}

void widen(std::uint64_t n, double least, double greatest, std::uint64_t* words) {
    if (words[0] == 0 || least < std::bit_cast<double>(words[1])) words[1] = std::bit_cast<std::uint64_t>(least);
    if (words[0] == 0 || greatest > std::bit_cast<double>(words[2])) words[2] = std::bit_cast<std::uint64_t>(greatest);
    words[0] += n;
}

constexpr double exact_integer_max = 0x1p53;

struct CountedNumber {
    le64 bits, count;
};

std::span<const CountedNumber> counted_numbers(std::string_view list) {
    return {reinterpret_cast<const CountedNumber*>(list.data()), list.size() / sizeof(CountedNumber)};
}

// Gives the list up if it would become too long.
void count_number(std::uint64_t bits, std::uint64_t count, std::string& list) {
    const std::span<const CountedNumber> all = counted_numbers(list);
    const auto found =
        std::ranges::partition_point(all, [bits](const CountedNumber& one) { return std::uint64_t{one.bits} < bits; });
    const auto at = static_cast<std::size_t>(found - all.begin()) * sizeof(CountedNumber);
    if (found != all.end() && std::uint64_t{found->bits} == bits) {
        list.replace(at + sizeof(le64), sizeof(le64), bytes_of(le64(found->count + count)));
    } else if (all.size() < limits::percentile_values_max) {
        list.insert(at, bytes_of(CountedNumber{le64(bits), le64(count)}));
    } else {
        std::string().swap(list);
    }
}

}  // namespace

void add_to_sketch(double value, std::uint64_t* words, std::string& buckets) {
    if (value == 0) value = 0;  // -0.0 and 0.0 are one number
    widen(1, value, value, words);
    words[3] |= value != std::trunc(value) ? 1 : 0;
    const std::uint64_t one = bucket_of(value) << count_bits | 1;
    const std::span<const le64> all = entries(buckets);
    const auto found = std::lower_bound(all.begin(), all.end(), one);
    const auto at = static_cast<std::size_t>(found - all.begin()) * sizeof(le64);
    if (found != all.end() && *found >> count_bits == one >> count_bits) {
        buckets.replace(at, sizeof(le64), bytes_of(le64(sum_of(*found, one))));
    } else {
        buckets.insert(at, bytes_of(le64(one)));
    }
}

void merge_sketches(const std::uint64_t* from, std::string_view from_buckets, std::uint64_t* words,
                    std::string& buckets) {
    if (from[0] == 0) return;
    widen(from[0], std::bit_cast<double>(from[1]), std::bit_cast<double>(from[2]), words);
    words[3] |= from[3];
    const std::span<const le64> a = entries(buckets), b = entries(from_buckets);
    std::string merged;
    merged.reserve(buckets.size() + from_buckets.size());
    for (std::size_t i = 0, k = 0; i < a.size() || k < b.size();) {
        const std::uint64_t next_a = i < a.size() ? std::uint64_t{a[i]} : UINT64_MAX;
        const std::uint64_t next_b = k < b.size() ? std::uint64_t{b[k]} : UINT64_MAX;
        const bool is_both = next_a >> count_bits == next_b >> count_bits;
        const std::uint64_t next = is_both ? sum_of(next_a, next_b) : std::min(next_a, next_b);
        merged.append(bytes_of(le64(next)));
        i += is_both || next_a < next_b ? 1 : 0;
        k += is_both || next_b < next_a ? 1 : 0;
    }
    buckets = std::move(merged);
}

double quantile_of(const std::uint64_t* words, std::string_view buckets, double quantile) {
    const double least = std::bit_cast<double>(words[1]), greatest = std::bit_cast<double>(words[2]);
    const auto n = static_cast<double>(words[0]);
    // 0.07 * 100 is a little more than 7.
    const double rank = std::ceil(quantile * n * (1 - 1e-12));
    if (rank <= 1) return least;
    if (rank >= n) return greatest;
    double below = 0;
    for (const std::uint64_t entry : entries(buckets)) {
        below += static_cast<double>(entry & count_max);
        if (below < rank) continue;
        const double middle = middle_of(entry >> count_bits);
        // Below 128 a bucket has one whole number, its end towards zero.
        return std::max(least, std::min(greatest, words[3] != 0 ? middle : std::trunc(middle)));
    }
    return greatest;
}

void add_to_percentiles(const store::Value& number, std::uint64_t* words, std::string* texts) {
    const bool is_integer = number.type == store::ValueType::integer;
    const double value = is_integer ? static_cast<double>(number.integer) : number.real;
    if (words[0] == 0 || !texts[1].empty()) count_number(ordered_bits(value), 1, texts[1]);
    add_to_sketch(value, words, texts[0]);
    words[sketch_words] |= is_integer && std::abs(value) < exact_integer_max ? 0 : 1;
}

void merge_percentiles(const std::uint64_t* from, const std::string* from_texts, std::uint64_t* words,
                       std::string* texts) {
    if (from[0] == 0) return;
    if (words[0] == 0 || from_texts[1].empty()) {
        texts[1] = from_texts[1];
    } else {
        for (const CountedNumber& one : counted_numbers(from_texts[1]))
            if (!texts[1].empty()) count_number(one.bits, one.count, texts[1]);
    }
    merge_sketches(from, from_texts[0], words, texts[0]);
    words[sketch_words] |= from[sketch_words];
}

store::Value read_percentile(const std::uint64_t* words, const std::string* texts, store::Rank rank, double share) {
    if (words[0] == 0) return store::Value::null();
    const auto at = [words, texts](std::uint64_t place) -> long double {
        std::uint64_t below = 0;
        for (const CountedNumber& one : counted_numbers(texts[1])) {
            below += one.count;
            if (place < below) return from_ordered_bits(one.bits);
        }
        return quantile_of(words, texts[0], (static_cast<double>(place) + 0.5) / static_cast<double>(words[0]));
    };
    return store::percentile_of(rank, share, words[0], words[sketch_words] == 0, at);
}

}  // namespace weir::stream::detail
