// RFC 3339 section 5.6, which most events have; the other ways to write a time are in detail/time_forms.cc.
#include "record/time.h"

#include "base/number_text.h"
#include "record/detail/civil.h"
#include "record/detail/decimal.h"
#include "record/detail/time_forms.h"
#include "record/stream.h"

namespace weir::record {
namespace {

using detail::day_ms;
using detail::days_since_epoch;

// Exactly `count` digits, or -1.
template <int count>
int digits(const char* at) {
    int value = 0;
    for (int i = 0; i < count; ++i) {
        const unsigned digit = static_cast<unsigned>(at[i]) - '0';
        if (digit > 9) return -1;
        value = value * 10 + static_cast<int>(digit);
    }
    return value;
}

// "YYYY-MM-DD" at the front of at least 10 bytes: milliseconds of its midnight, or nullopt.
std::optional<std::int64_t> parse_date(const char* at) {
    const int year = digits<4>(at), month = digits<2>(at + 5), day = digits<2>(at + 8);
    if (at[4] != '-' || at[7] != '-' || !detail::is_date(year, month, day)) return std::nullopt;
    return days_since_epoch(year, month, day) * day_ms;
}

// "Z" or "+hh:mm" that must be the whole rest: what to subtract, in milliseconds.
std::optional<std::int64_t> parse_zone(std::string_view rest) {
    if (rest == "Z" || rest == "z") return 0;
    if (rest.size() != 6 || (rest[0] != '+' && rest[0] != '-') || rest[3] != ':') return std::nullopt;
    const int hours = digits<2>(rest.data() + 1), minutes = digits<2>(rest.data() + 4);
    if (hours < 0 || hours > 23 || minutes < 0 || minutes > 59) return std::nullopt;
    const std::int64_t ms = (hours * 60 + minutes) * 60'000LL;
    return rest[0] == '-' ? -ms : ms;
}

// `is_literal`: it may also end after the date, the minutes, the seconds or their fraction.
std::optional<std::int64_t> parse_date_and_time(std::string_view text, bool is_literal) {
    if (text.size() < (is_literal ? 10 : 20)) return std::nullopt;
    const char* at = text.data();
    const std::optional<std::int64_t> date = parse_date(at);
    if (!date || text.size() == 10) return date;
    if (text.size() < 16 || (at[10] != 'T' && at[10] != 't' && at[10] != ' ') || at[13] != ':') return std::nullopt;
    const int hour = digits<2>(at + 11), minute = digits<2>(at + 14);
    if (hour < 0 || hour > 23 || minute < 0 || minute > 59) return std::nullopt;
    std::int64_t ms = *date + (hour * 60 + minute) * 60'000LL;
    if (text.size() == 16) return ms;
    const int second = text.size() >= 19 && at[16] == ':' ? digits<2>(at + 17) : -1;
    if (second < 0 || second > 60) return std::nullopt;
    ms += second * 1000LL;
    text.remove_prefix(19);
    if (detail::take_char(text, '.') && !detail::take_fraction_ms(text, ms)) return std::nullopt;
    if (is_literal && text.empty()) return ms;
    const std::optional<std::int64_t> offset = parse_zone(text);
    return offset ? std::optional(ms - *offset) : std::nullopt;
}

void put_digits(char* at, std::int64_t value, int count) {
    for (int i = count; i-- > 0; value /= 10)
        at[i] = static_cast<char>('0' + value % 10);
}

struct Unit {
    std::string_view name;
    std::int64_t ms;
};
constexpr Unit units[] = {{"w", 7 * day_ms}, {"d", day_ms}, {"h", 3'600'000}, {"m", 60'000}, {"s", 1'000}, {"ms", 1}};

}  // namespace

std::optional<std::int64_t> parse_rfc3339(std::string_view text) {
    return parse_date_and_time(text, false);
}

std::optional<std::int64_t> parse_time_literal(std::string_view text) {
    return parse_date_and_time(text, true);
}

std::optional<std::int64_t> parse_time(std::string_view text) {
    if (const std::optional<std::int64_t> ms = parse_rfc3339(text)) return ms;
    if (const std::optional<std::int64_t> ms = detail::read_time_number(text)) return ms;
    const std::optional<detail::LocalTime> time = detail::read_time_form(text);
    if (!time) return std::nullopt;
    return time->ms - time->offset_ms.value_or(0);
}

std::string format_rfc3339(std::int64_t epoch_ms) {
    if (epoch_ms < detail::year_0_ms || epoch_ms >= detail::year_10000_ms) return std::to_string(epoch_ms);
    const std::int64_t days = detail::floor_quotient(epoch_ms, day_ms), ms = epoch_ms - days * day_ms;
    const detail::CivilDate date = detail::civil_date(days);

    std::string out = "YYYY-MM-DDThh:mm:ss.fffZ";
    put_digits(&out[0], date.year, 4);
    put_digits(&out[5], date.month, 2);
    put_digits(&out[8], date.day, 2);
    put_digits(&out[11], ms / 3'600'000, 2);
    put_digits(&out[14], ms / 60'000 % 60, 2);
    put_digits(&out[17], ms / 1000 % 60, 2);
    put_digits(&out[20], ms % 1000, 3);
    return out;
}

std::optional<std::int64_t> parse_duration_ms(std::string_view text) {
    constexpr std::int64_t longest_ms = std::int64_t{1} << 62;
    const std::size_t length = detail::digits_at(text);
    const std::optional<std::int64_t> count = number_from<std::int64_t>(text.substr(0, length));
    for (const Unit& unit : units)
        if (count && text.substr(length) == unit.name && *count <= longest_ms / unit.ms) return *count * unit.ms;
    return std::nullopt;
}

std::string format_duration(std::int64_t ms) {
    if (ms == 0) return "0s";
    if (ms == retain_forever_ms) return "FOREVER";
    for (const Unit& unit : units)
        if (unit.name != "w" && ms % unit.ms == 0) return concat(ms / unit.ms, unit.name);
    return concat(ms, "ms");
}

}  // namespace weir::record
