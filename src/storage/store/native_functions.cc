#include "store/native_functions.h"

#include "store/detail/pattern.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstring>

namespace weir::store {

Value value_of_piece(const record::JsonPiece& piece, std::string& scratch) {
    using Kind = record::JsonPiece::Kind;
    switch (piece.kind) {
        case Kind::absent:
        case Kind::null:
        case Kind::malformed:
            return Value::null();
        case Kind::no:
        case Kind::yes:
            return Value::of(std::int64_t{piece.kind == Kind::yes});
        case Kind::integer: {
            std::int64_t integer = 0;
            const std::errc fault = std::from_chars(piece.raw.data(), piece.raw.data() + piece.raw.size(), integer).ec;
            return fault == std::errc() ? Value::of(integer) : Value::of(piece.raw);
        }
        case Kind::real:
            return Value::of(record::number_of_text(piece.raw).value_or(record::SaidNumber{}).real);
        case Kind::text:
            if (piece.raw.find('\\') == std::string_view::npos)
                return Value::of(piece.raw.substr(1, piece.raw.size() - 2));
            scratch = record::json_text_of(piece);
            break;
        case Kind::object:
        case Kind::array:
            scratch = record::compact_json(piece.raw);
            break;
    }
    return Value::of(scratch);
}

std::function<bool(std::string_view text)> like_matcher(std::string_view pattern) {
    if (pattern.size() > detail::Pattern::short_bytes_max) return nullptr;
    return [compiled = detail::Pattern(detail::PatternKind::unicode_like, pattern)](std::string_view text) {
        return compiled.matches(text).value_or(false);
    };
}

// Each byte but those of the form 10xxxxxx begins a character. Eight are looked at together.
std::int64_t length_of(std::string_view text) {
    constexpr std::uint64_t ones = 0x0101010101010101;
    std::size_t length = text.size();
    for (std::uint64_t word = 0; text.size() >= sizeof word; text.remove_prefix(sizeof word)) {
        std::memcpy(&word, text.data(), sizeof word);
        length -= (word >> 7 & ~word >> 6 & ones) * ones >> 56;
    }
    return static_cast<std::int64_t>(length) - std::ranges::count_if(text, [](char c) { return (c & 0xc0) == 0x80; });
}

Value percentile_of(Rank rank, double share, std::uint64_t count, bool are_whole,
                    const std::function<long double(std::uint64_t)>& at) {
    const auto size = static_cast<double>(count);
    const auto number_at = [&at](double place) { return at(static_cast<std::uint64_t>(place)); };
    if (rank == Rank::continuous) {
        const double place = share * (size - 1);
        const long double low = number_at(std::floor(place)), high = number_at(std::ceil(place));
        const auto between = static_cast<double>(low == high ? low : low + (high - low) * (place - std::floor(place)));
        return std::isnan(between) ? Value::null() : Value::of(between);
    }
    // 0.07 * 100 is a little more than 7.
    const long double number = number_at(std::max(std::ceil(share * size * (1 - 1e-12)), 1.0) - 1);
    if (rank == Rank::discrete && are_whole) return Value::of(static_cast<std::int64_t>(number));
    return Value::of(static_cast<double>(number));
}

}  // namespace weir::store
