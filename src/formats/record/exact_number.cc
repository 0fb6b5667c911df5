#include "record/exact_number.h"

#include "base/check.h"
#include "base/concat.h"
#include "base/number_text.h"
#include "record/detail/decimal.h"
#include "record/held_units.h"
#include "record/overflows.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <gmp.h>

namespace weir::record {
namespace {

__extension__ typedef __int128 Coefficient;

constexpr int small_digits_max = 36;  // two such numbers add up within 128 bits
constexpr int quotient_digits = 20;

constexpr char held_negative = 1, held_zero = 2, held_positive = 3, held_negative_end = '~';
constexpr int held_exponent_bias = 2048, held_exponent_zero = ' ', held_pair_zero = 26;
constexpr int held_pairs_max = 1100;  // also of the exponent; a sum on its way may have twice the digits that fit

constexpr std::array<Coefficient, small_digits_max + 1> powers_of_ten = [] {
    std::array<Coefficient, small_digits_max + 1> powers{1};
    for (std::size_t i = 1; i < powers.size(); ++i)
        powers[i] = powers[i - 1] * 10;
    return powers;
}();

Coefficient ten_to(int power) {
    return powers_of_ten[static_cast<std::size_t>(power)];
}

bool has_at_most(int digits, Coefficient number) {
    return digits >= 0 && number < ten_to(digits) && -number < ten_to(digits);
}

// A held value, taken apart.
struct HeldParts {
    explicit HeldParts(std::string_view held) {
        if (held.size() < 3 || held[0] < held_negative || held[0] > held_positive) return;
        is_negative = held[0] == held_negative;
        if (is_negative && (held.size() == 3 || held.back() != held_negative_end)) return;
        pairs = {held.data() + 3, held.size() - (is_negative ? 4 : 3)};
        const int biased = (held[1] - held_exponent_zero) * 64 + (held[2] - held_exponent_zero);
        const int point = (is_negative ? 2 * held_exponent_bias - 1 - biased : biased) - held_exponent_bias;
        is_sound = held[0] == held_zero
                       ? pairs.empty() && point == 0
                       : !pairs.empty() && pairs.size() <= held_pairs_max && std::abs(point) <= held_pairs_max;
        if (is_sound) exponent = 2 * (point - static_cast<int>(pairs.size()));
    }
    // Above 99: the byte is no pair.
    unsigned value_of(char byte) const {
        return static_cast<unsigned>(is_negative ? 99 - (byte - held_pair_zero) : byte - held_pair_zero);
    }

    bool is_sound = false, is_negative = false;
    std::string_view pairs;
    int exponent = 0;  // of ten, at the last digit
};

bool is_short_held(Coefficient units, int exponent) {
    return units != 0 && exponent % 2 == 0 && has_at_most(18, units);
}

char* write_short_held(char* out, std::int64_t units, int exponent) {
    const bool is_negative = units < 0;
    auto size = static_cast<std::uint64_t>(std::abs(units));
    int biased = exponent / 2 + held_exponent_bias, pairs = 1;
    for (; size % 100 == 0; size /= 100)
        ++biased;
    for (std::uint64_t bound = 100; bound <= size; bound *= 100)
        ++pairs;
    biased += pairs;
    if (is_negative) biased = 2 * held_exponent_bias - 1 - biased;
    *out++ = is_negative ? held_negative : held_positive;
    *out++ = static_cast<char>(held_exponent_zero + biased / 64);
    *out++ = static_cast<char>(held_exponent_zero + biased % 64);
    for (int place = pairs; place-- > 0; size /= 100)
        out[place] = static_cast<char>(held_pair_zero + (is_negative ? 99 - size % 100 : size % 100));
    out += pairs;
    if (is_negative) *out++ = held_negative_end;
    return out;
}

std::string zeros(int count) {
    return std::string(static_cast<std::size_t>(std::max(count, 0)), '0');
}

}  // namespace

// The digits of a number without leading and trailing zeros. Zero has none.
class ExactNumber::Significand {
  public:
    explicit Significand(const ExactNumber& number) {
        if (!number.big_.empty()) {
            digits = std::string_view(number.big_).substr(number.big_[0] == '-' ? 1 : 0);
        } else {
            constexpr int chunk_digits = 18;  // a division of 128 bits is slow
            const Small size = number.small_ < 0 ? -number.small_ : number.small_;
            const bool is_long = size >= ten_to(chunk_digits);
            char* at = buffer_.end();
            for (auto low = static_cast<std::uint64_t>(is_long ? size % ten_to(chunk_digits) : size);
                 low != 0 || (is_long && buffer_.end() - at < chunk_digits); low /= 10)
                *--at = static_cast<char>('0' + low % 10);
            for (auto high = static_cast<std::uint64_t>(is_long ? size / ten_to(chunk_digits) : 0); high != 0;
                 high /= 10)
                *--at = static_cast<char>('0' + high % 10);
            digits = {at, buffer_.end()};
        }
        point = digits.empty() ? 0 : size() + number.exponent_;
        digits = digits.substr(0, digits.find_last_not_of('0') + 1);
    }
    Significand(const Significand&) = delete;
    Significand& operator=(const Significand&) = delete;
    ~Significand() = default;

    int size() const { return static_cast<int>(digits.size()); }
    int at(int place) const { return place < 0 || place >= size() ? 0 : digits[static_cast<std::size_t>(place)] - '0'; }

    std::string_view digits;
    int point = 0;  // the number is 0.digits times 10 to this

  private:
    std::array<char, small_digits_max> buffer_;
};

// An integer of GMP.
class ExactNumber::Big {
  public:
    Big() { mpz_init(value); }
    // The coefficient of `number`, times 10 to `shift`.
    Big(const ExactNumber& number, int shift) : Big() {
        if (!number.big_.empty()) {
            mpz_set_str(value, number.big_.c_str(), 10);
        } else {
            const Small size = number.small_ < 0 ? -number.small_ : number.small_;
            mpz_import(value, 1, 1, sizeof size, 0, 0, &size);
            if (number.small_ < 0) mpz_neg(value, value);
        }
        if (shift == 0) return;
        Big power;
        mpz_ui_pow_ui(power.value, 10, static_cast<unsigned long>(shift));
        mpz_mul(value, value, power.value);
    }
    Big(const Big&) = delete;
    Big& operator=(const Big&) = delete;
    ~Big() { mpz_clear(value); }

    void divide(const Big& divisor, Rounding rounding) {
        Big rest;
        const int sign = mpz_sgn(value) * mpz_sgn(divisor.value);
        mpz_tdiv_qr(value, rest.value, value, divisor.value);
        mpz_mul_2exp(rest.value, rest.value, 1);
        if (!rounds_away(rounding, mpz_sgn(rest.value) == 0 ? 0 : sign, mpz_cmpabs(rest.value, divisor.value) >= 0))
            return;
        if (sign < 0) mpz_sub_ui(value, value, 1);
        if (sign > 0) mpz_add_ui(value, value, 1);
    }

    ExactNumber times_ten_to(int exponent) const {
        std::string text(mpz_sizeinbase(value, 10) + 2, '\0');
        const std::string_view written = mpz_get_str(text.data(), 10, value);
        return of_digits(written[0] == '-', written.substr(written[0] == '-' ? 1 : 0), exponent);
    }

    mpz_t value;
};

std::optional<DecimalType> DecimalType::named(std::string_view name) {
    constexpr std::string_view word = "DECIMAL";
    if (name == word) return DecimalType();
    const std::size_t comma = name.find(", ");
    if (!name.starts_with("DECIMAL(") || !name.ends_with(')') || comma == std::string_view::npos) return std::nullopt;
    return DecimalType{leading_number<std::uint8_t>(name.substr(word.size() + 1)),
                       leading_number<std::uint8_t>(name.substr(comma + 2))};
}

std::string DecimalType::name() const {
    if (scale == no_scale) return "DECIMAL";
    return concat("DECIMAL(", precision == 0 ? "*" : std::to_string(precision), ", ", int{scale}, ")");
}

DecimalType DecimalType::in_files() const {
    constexpr std::uint8_t usual_scale = 9;
    return {precision == 0 ? precision_max : precision, scale > precision_max ? usual_scale : scale};
}

ExactNumber ExactNumber::of_digits(bool is_negative, std::string_view digits, int exponent) {
    digits.remove_prefix(std::min(digits.find_first_not_of('0'), digits.size()));
    const std::size_t kept = digits.find_last_not_of('0') + 1;
    ExactNumber number(Small{0}, kept == 0 ? 0 : exponent + static_cast<int>(digits.size() - kept));
    if (kept > small_digits_max) {
        number.big_ = concat(is_negative ? "-" : "", digits.substr(0, kept));
        return number;
    }
    for (const char digit : digits.substr(0, kept))
        number.small_ = number.small_ * 10 + (digit - '0');
    if (is_negative) number.small_ = -number.small_;
    return number;
}

std::optional<ExactNumber> ExactNumber::parse(std::string_view text, std::optional<int> places) {
    const auto take_sign = [&text] { return !detail::take_char(text, '+') && detail::take_char(text, '-'); };
    const auto take_digits = [&text] {
        const std::string_view taken = text.substr(0, detail::digits_at(text));
        text.remove_prefix(taken.size());
        return taken;
    };
    const bool is_negative = take_sign();
    std::string all(take_digits());
    std::int64_t point = std::ssize(all);
    if (detail::take_char(text, '.')) all += take_digits();
    if (all.empty()) return std::nullopt;
    if (detail::take_char(text, 'e') || detail::take_char(text, 'E')) {
        const bool is_down = take_sign();
        const std::optional<std::int32_t> exponent = number_from<std::int32_t>(take_digits());
        if (!exponent) return std::nullopt;
        point += is_down ? -*exponent : *exponent;
    }
    if (!text.empty()) return std::nullopt;

    std::string_view digits = all;
    const std::size_t first = std::min(digits.find_first_not_of('0'), digits.size());
    digits.remove_prefix(first);
    point -= static_cast<std::int64_t>(first);
    // Only the first digit that is lost decides how the rest is rounded.
    if (places) digits = digits.substr(0, static_cast<std::size_t>(std::max<std::int64_t>(point + *places + 1, 0)));
    digits = digits.substr(0, digits.find_last_not_of('0') + 1);
    if (digits.empty()) return ExactNumber();
    if (digits.size() > decimal_digits_max + 1 || std::abs(point) > decimal_digits_max) return std::nullopt;
    ExactNumber number = of_digits(is_negative, digits, static_cast<int>(point - std::ssize(digits)));
    if (places) number = number.rounded(*places);
    return number.fits() ? std::optional(std::move(number)) : std::nullopt;
}

std::optional<ExactNumber> ExactNumber::of_real(double real) {
    if (const std::optional<std::int64_t> millionths = millionths_of(real)) return ExactNumber(*millionths, -6);
    std::array<char, 32> text;
    return parse({text.data(), std::to_chars(text.begin(), text.end(), real, std::chars_format::scientific).ptr});
}

std::optional<ExactNumber> ExactNumber::of_held(std::string_view held) {
    std::int64_t units = 0;
    if (int exponent = 0; read_short_held(held, units, exponent)) return ExactNumber(units, exponent);
    const HeldParts parts(held);
    if (!parts.is_sound) return std::nullopt;
    std::string digits;
    for (const char byte : parts.pairs) {
        const unsigned pair = parts.value_of(byte);
        if (pair > 99) return std::nullopt;
        digits += {static_cast<char>('0' + pair / 10), static_cast<char>('0' + pair % 10)};
    }
    return of_digits(parts.is_negative, digits, parts.exponent);
}

bool read_short_held(std::string_view held, std::int64_t& units, int& exponent) {
    const HeldParts parts(held);
    if (!parts.is_sound || parts.pairs.size() > 9) return false;
    std::int64_t size = 0;
    for (const char byte : parts.pairs) {
        const unsigned pair = parts.value_of(byte);
        if (pair > 99) return false;
        size = size * 100 + pair;
    }
    units = parts.is_negative ? -size : size;
    exponent = parts.exponent;
    return true;
}

char* write_held(char* out, std::int64_t units, int exponent) {
    if (is_short_held(units, exponent)) return write_short_held(out, units, exponent);
    const std::string held = ExactNumber(units, exponent).held();
    CHECK(held.size() <= held_units_bytes_max);
    return std::ranges::copy(held, out).out;
}

std::string ExactNumber::held() const {
    const int odd = exponent_ & 1;
    if (const Small units = odd != 0 ? small_ * 10 : small_; big_.empty() && is_short_held(units, exponent_ - odd)) {
        std::array<char, held_units_bytes_max> bytes{};
        return {bytes.data(), write_short_held(bytes.data(), static_cast<std::int64_t>(units), exponent_ - odd)};
    }
    const Significand number(*this);
    const bool is_negative = sign() < 0;
    const int lead = number.point & 1;  // a zero in front makes the pairs end at the point
    const int biased = (number.point + lead) / 2 + held_exponent_bias;
    const int exponent = is_negative ? 2 * held_exponent_bias - 1 - biased : biased;
    std::string text{static_cast<char>(held_zero + sign()), static_cast<char>(held_exponent_zero + exponent / 64),
                     static_cast<char>(held_exponent_zero + exponent % 64)};
    for (int place = -lead; place < number.size(); place += 2) {
        const int pair = number.at(place) * 10 + number.at(place + 1);
        text += static_cast<char>(held_pair_zero + (is_negative ? 99 - pair : pair));
    }
    if (is_negative) text += held_negative_end;
    return text;
}

std::string ExactNumber::digits(int places) const {
    const Significand number(*this);
    const auto whole = static_cast<std::size_t>(std::clamp(number.point, 0, number.size()));
    std::string fraction = concat(zeros(-number.point), number.digits.substr(whole));
    fraction += zeros(places - static_cast<int>(fraction.size()));
    return concat(sign() < 0 ? "-" : "", whole == 0 ? "0" : "", number.digits.substr(0, whole),
                  zeros(number.point - number.size()), fraction.empty() ? "" : ".", fraction);
}

double ExactNumber::real() const {
    if (big_.empty() && has_at_most(18, small_) && exponent_ <= 0 && exponent_ >= -18)
        if (const std::optional<double> nearest =
                real_of_units(static_cast<std::int64_t>(small_), static_cast<std::int64_t>(ten_to(-exponent_))))
            return *nearest;
    const Significand number(*this);
    const std::string text = concat("0.", number.digits, "0e", number.point);
    double size = 0;
    if (std::from_chars(text.data(), text.data() + text.size(), size).ec != std::errc())
        size = number.point > 0 ? HUGE_VAL : 0;
    return sign() < 0 ? -size : size;
}

std::optional<std::int64_t> ExactNumber::integer() const {
    return number_from<std::int64_t>(digits());
}

bool ExactNumber::survives_as_real() const {
    const std::optional<ExactNumber> back = of_real(real());
    return back && back->held() == held();
}

int ExactNumber::sign() const {
    if (!big_.empty()) return big_[0] == '-' ? -1 : 1;
    return (small_ > 0) - (small_ < 0);
}

int ExactNumber::places() const {
    const Significand number(*this);
    return std::max(number.size() - number.point, 0);
}

int ExactNumber::whole_digits() const {
    return std::max(Significand(*this).point, 0);
}

bool ExactNumber::fits() const {
    if (big_.empty() && std::abs(exponent_) <= decimal_digits_max - small_digits_max) return true;
    return whole_digits() + places() <= decimal_digits_max;
}

ExactNumber ExactNumber::operator-() const {
    ExactNumber negated(-small_, exponent_);
    if (!big_.empty()) negated.big_ = big_[0] == '-' ? big_.substr(1) : '-' + big_;
    return negated;
}

ExactNumber ExactNumber::operator+(const ExactNumber& other) const {
    const ExactNumber& fine = exponent_ <= other.exponent_ ? *this : other;
    const ExactNumber& coarse = &fine == this ? other : *this;
    const int shift = coarse.exponent_ - fine.exponent_;
    if (big_.empty() && other.big_.empty() && has_at_most(small_digits_max - shift, coarse.small_)) {
        const Small sum = fine.small_ + coarse.small_ * ten_to(shift);
        if (has_at_most(small_digits_max, sum)) return {sum, fine.exponent_};
    }
    Big sum(fine, 0);
    mpz_add(sum.value, sum.value, Big(coarse, shift).value);
    return sum.times_ten_to(fine.exponent_);
}

ExactNumber ExactNumber::operator*(const ExactNumber& other) const {
    if (big_.empty() && other.big_.empty() && has_at_most(small_digits_max / 2, small_) &&
        has_at_most(small_digits_max / 2, other.small_))
        return {small_ * other.small_, exponent_ + other.exponent_};
    Big product(*this, 0);
    mpz_mul(product.value, product.value, Big(other, 0).value);
    return product.times_ten_to(exponent_ + other.exponent_);
}

std::optional<ExactNumber> ExactNumber::divided_by(const ExactNumber& divisor) const {
    if (divisor.sign() == 0) return std::nullopt;
    const Significand above(*this), below(divisor);
    const int point = above.point - below.point + (above.digits >= below.digits ? 1 : 0);
    const int kept = quotient_digits + std::max(-point, 0);
    const int shift = exponent_ - divisor.exponent_ + kept;
    Big quotient(*this, std::max(shift, 0));
    quotient.divide(Big(divisor, std::max(-shift, 0)), Rounding::nearest);
    return quotient.times_ten_to(-kept);
}

std::optional<ExactNumber> ExactNumber::remainder(const ExactNumber& divisor) const {
    if (divisor.sign() == 0) return std::nullopt;
    const int exponent = std::min(exponent_, divisor.exponent_);
    Big rest(*this, exponent_ - exponent);
    mpz_tdiv_r(rest.value, rest.value, Big(divisor, divisor.exponent_ - exponent).value);
    return rest.times_ten_to(exponent);
}

ExactNumber ExactNumber::rounded(int places, Rounding rounding) const {
    const int kept = std::clamp(places, -2 * decimal_digits_max, 2 * decimal_digits_max);
    const int lost = -kept - exponent_;
    if (lost <= 0) return *this;
    if (big_.empty() && lost <= 18 && has_at_most(18, small_))  // a division of 128 bits is slow
        return {rounded_quotient(static_cast<std::int64_t>(small_), static_cast<std::int64_t>(ten_to(lost)), rounding),
                -kept};
    if (big_.empty() && lost <= small_digits_max) return {rounded_quotient(small_, ten_to(lost), rounding), -kept};
    Big number(*this, 0);
    number.divide(Big(ExactNumber(1), lost), rounding);
    return number.times_ten_to(-kept);
}

std::string shown_decimal(std::string_view held, DecimalType type) {
    const std::optional<ExactNumber> number = ExactNumber::of_held(held);
    return number ? number->digits(type.shown_places()) : std::string(held);
}

void DecimalSum::add(std::string_view held, int times) {
    if (const std::optional<ExactNumber> number = ExactNumber::of_held(held)) add(times < 0 ? -*number : *number);
}

std::optional<std::string> DecimalSum::total() const {
    if (sum_.fits()) return sum_.held();
    count_overflow();
    return std::nullopt;
}

std::optional<std::string> DecimalSum::mean(std::int64_t count) const {
    const std::optional<ExactNumber> quotient = sum_.fits() ? sum_.divided_by(ExactNumber(count)) : std::nullopt;
    if (quotient && quotient->fits()) return quotient->held();
    if (count != 0) count_overflow();
    return std::nullopt;
}

}  // namespace weir::record
