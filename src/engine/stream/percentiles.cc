#include "stream/detail/percentiles.h"

#include "base/limits.h"
#include "base/wire.h"
#include "stream/detail/group_key.h"

#include <algorithm>
#include <cmath>
#include <span>
#include <string_view>

namespace weir::stream::detail {
namespace {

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
