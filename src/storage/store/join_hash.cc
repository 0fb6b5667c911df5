#include "store/join_hash.h"

#include "record/fingerprint.h"
#include "store/detail/value_ranges.h"

#include <algorithm>
#include <bit>
#include <charconv>
#include <cmath>
#include <string_view>

namespace weir::store {
namespace {

constexpr double wild_reals_from = 1e18;  // text with more digits than an integer has may round to such a REAL

// What a text is when SQLite compares it with a number.
enum class Reading : unsigned char { text, integer, other_number };

Reading reading_of(std::string_view text, bool& is_negative, std::string_view& digits) {
    const auto is_blank = [](char c) { return c == ' ' || (c >= '\t' && c <= '\r'); };
    while (!text.empty() && is_blank(text.front()))
        text.remove_prefix(1);
    while (!text.empty() && is_blank(text.back()))
        text.remove_suffix(1);
    is_negative = !text.empty() && text.front() == '-';
    if (!text.empty() && (text.front() == '-' || text.front() == '+')) text.remove_prefix(1);
    std::size_t at = 0;
    const auto skip_digits = [&] {
        const std::size_t begin = at;
        while (at < text.size() && text[at] >= '0' && text[at] <= '9')
            ++at;
        return at - begin;
    };
    std::size_t count = skip_digits();
    if (count > 0 && at == text.size()) {
        digits = text.substr(std::min(text.find_first_not_of('0'), text.size() - 1));
        return Reading::integer;
    }
    if (at < text.size() && text[at] == '.') {
        ++at;
        count += skip_digits();
    }
    if (count == 0) return Reading::text;
    if (at < text.size() && (text[at] == 'e' || text[at] == 'E')) {
        ++at;
        if (at < text.size() && (text[at] == '-' || text[at] == '+')) ++at;
        if (skip_digits() == 0) return Reading::text;
    }
    return at == text.size() ? Reading::other_number : Reading::text;
}

std::uint32_t hash_of_bytes(std::string_view bytes, std::uint64_t seed) {
    return static_cast<std::uint32_t>(record::fingerprint({seed}, bytes).hi) | 1U;
}

}  // namespace

std::uint32_t join_hash(const Value& value, std::uint64_t seed) {
    if (value.type == ValueType::integer) return join_hash(value.integer, seed);
    if (value.type == ValueType::real) {
        if (!(std::fabs(value.real) < wild_reals_from)) return wild_hash;
        const bool is_whole = std::floor(value.real) == value.real;
        return join_hash(is_whole ? static_cast<std::int64_t>(value.real) : std::bit_cast<std::int64_t>(value.real),
                         seed);
    }
    bool is_negative = false;
    std::string_view digits;
    const Reading reading = reading_of(value.text, is_negative, digits);
    if (reading != Reading::integer) return reading == Reading::text ? hash_of_bytes(value.text, seed) : wild_hash;
    std::uint64_t size = 0;
    if (std::from_chars(digits.data(), digits.data() + digits.size(), size).ec != std::errc())
        return hash_of_bytes(digits, seed);
    return join_hash(static_cast<std::int64_t>(is_negative ? 0 - size : size), seed);
}

bool detail::looks_like_number(std::string_view text) {
    bool is_negative = false;
    std::string_view digits;
    return reading_of(text, is_negative, digits) != Reading::text;
}

}  // namespace weir::store
