#include "store/native_functions.h"

#include "base/ascii.h"
#include "store/detail/pattern.h"
#include "store/native_calls.h"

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

Value json_of_piece(const record::JsonPiece& piece, std::string& scratch) {
    if (piece.kind == record::JsonPiece::Kind::absent) return Value::null();
    return Value::of(std::string_view(scratch = record::compact_json(piece.raw)));
}

std::optional<std::vector<record::JsonLookUp>> json_ways(std::string_view operand, bool is_integer) {
    std::vector<record::JsonLookUp> ways;
    const auto add = [&ways](std::string_view path) {
        const auto steps = record::parse_sql_path(path);
        if (steps) ways.emplace_back(*steps);
        return steps.has_value();
    };
    if (operand.starts_with('$')) return add(operand) ? std::optional(std::move(ways)) : std::nullopt;
    const std::string text(operand);
    if (!is_integer) ways.emplace_back(std::vector<record::JsonStep>{{record::JsonStep::Kind::member, text, 0}});
    if (is_digits(text))
        add("$[" + text + "]");
    else if (text.find_first_of(".[") != std::string::npos)
        add((text.starts_with('[') ? "$" : "$.") + text);
    return ways;
}

std::function<bool(std::string_view text)> like_matcher(std::string_view pattern) {
    if (pattern.size() > detail::Pattern::short_bytes_max) return nullptr;
    return [compiled = detail::Pattern(detail::PatternKind::unicode_like, pattern)](std::string_view text) {
        return compiled.matches(text).value_or(false);
    };
}

NativeCall native_call(std::string_view name, std::span<const Value> fixed) {
    if (name == "date_part")
        return fixed.size() == 1 && fixed[0].type == ValueType::text ? detail::native_time_part(fixed[0].text)
                                                                     : NativeCall();
    const auto is_small_integer = [](const Value& value) {
        return value.type == ValueType::integer && value.integer >= INT16_MIN && value.integer <= INT16_MAX;
    };
    if (!std::ranges::all_of(fixed, is_small_integer)) return {};
    if (name == "lower" || name == "upper") return detail::native_change_of_case(name == "upper");
    return name == "round" ? detail::native_round(fixed) : detail::native_exact_call(name, fixed);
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
