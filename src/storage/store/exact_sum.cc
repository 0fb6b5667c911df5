#include "store/exact_sum.h"

#include "base/check.h"
#include "base/wire.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <span>

namespace weir::store {

namespace {

constexpr std::size_t far_limbs = 34;
constexpr std::size_t near_in_far = 15;  // the limb of far that near's first one is
constexpr int far_exponent = -1088;
constexpr std::size_t quotient_limbs = 2;  // below the lowest one: a quotient has bits there
static_assert(far_bytes == (far_limbs + 2) * sizeof(std::uint64_t));
static_assert(far_exponent + 64 * static_cast<int>(near_in_far) == detail::near_exponent);

struct Far {
    std::array<std::uint64_t, far_limbs> limbs{};
    std::uint64_t infinities = 0, negative_infinities = 0;

    static Far decode(std::string_view bytes) {
        Far far;
        if (bytes.empty()) return far;
        CHECK(bytes.size() == far_bytes);
        WireReader reader(bytes);
        for (std::uint64_t& limb : far.limbs)
            limb = reader.u64();
        far.infinities = reader.u64();
        far.negative_infinities = reader.u64();
        return far;
    }
    std::string encode() const {
        std::string bytes;
        bytes.reserve(far_bytes);
        WireWriter writer(bytes);
        for (const std::uint64_t limb : limbs)
            writer.u64(limb);
        writer.u64(infinities);
        writer.u64(negative_infinities);
        return bytes;
    }
};

void add_limbs(std::uint64_t* to, const std::uint64_t* from, std::size_t count, std::size_t to_count) {
    const std::uint64_t sign = from[count - 1] >> 63 != 0 ? ~std::uint64_t{0} : 0;
    uint128 sum = 0;
    for (std::size_t i = 0; i < to_count; ++i) {
        sum = (sum >> 64) + to[i] + (i < count ? from[i] : sign);
        to[i] = static_cast<std::uint64_t>(sum);
    }
}

// The nearest double to |number| * 2^exponent / divisor, with number's sign. Changes `number`.
double round_once(std::span<std::uint64_t> number, int exponent, std::uint64_t divisor) {
    const bool is_negative = number.back() >> 63 != 0;
    if (is_negative) {
        std::uint64_t carry = 1;
        for (std::uint64_t& limb : number) {
            limb = ~limb + carry;
            carry = carry != 0 && limb == 0 ? 1 : 0;
        }
    }
    uint128 rest = 0;
    if (divisor > 1) {
        for (std::size_t i = number.size(); i-- > 0;) {
            rest = rest << 64 | number[i];
            number[i] = static_cast<std::uint64_t>(rest / divisor);
            rest %= divisor;
        }
    }
    std::size_t top = number.size();
    while (top > 0 && number[top - 1] == 0)
        --top;
    if (top == 0) return 0;
    // The 64 bits from the highest one on, and whether anything is below them.
    const int shift = std::countl_zero(number[top - 1]);
    std::uint64_t bits = number[top - 1] << shift;
    bool has_more = rest != 0;
    if (top > 1) {
        if (shift > 0) bits |= number[top - 2] >> (64 - shift);
        has_more = has_more || number[top - 2] << shift != 0 ||
                   std::any_of(number.begin(), number.begin() + static_cast<std::ptrdiff_t>(top) - 2,
                               [](std::uint64_t limb) { return limb != 0; });
    }
    const int highest = exponent + 64 * static_cast<int>(top) - shift - 1;  // bit of the whole number
    const int kept = std::min(53, highest + 1075);                          // fewer below 2^-1022
    if (kept < 0) return 0;
    std::uint64_t mantissa = kept == 0 ? 0 : bits >> (64 - kept);
    const std::uint64_t dropped = bits << kept;
    const std::uint64_t half = std::uint64_t{1} << 63;
    if (dropped > half || (dropped == half && (has_more || (mantissa & 1) != 0))) ++mantissa;
    const double magnitude = std::ldexp(static_cast<double>(mantissa), highest + 1 - kept);
    return is_negative ? -magnitude : magnitude;
}

}  // namespace

void add_far(std::string& far, double x, int times) {
    Far sum = Far::decode(far);
    const auto bits = std::bit_cast<std::uint64_t>(x);
    const bool is_negative = bits >> 63 != 0;
    std::uint64_t exponent = bits >> 52 & 0x7ff;
    std::uint64_t mantissa = bits & ((std::uint64_t{1} << 52) - 1);
    if (exponent == 0x7ff) {
        (is_negative ? sum.negative_infinities : sum.infinities) += static_cast<std::uint64_t>(times);
    } else {
        if (exponent == 0)
            exponent = 1;  // below 2^-1022 the first bit is not implied
        else
            mantissa |= std::uint64_t{1} << 52;
        const std::uint64_t place = exponent - (detail::exponent_bias + static_cast<std::uint64_t>(far_exponent));
        const int128 value = static_cast<int128>(mantissa) << (place & 63);
        detail::add_at(sum.limbs.data(), far_limbs, place >> 6, is_negative == (times < 0) ? value : -value);
    }
    far = sum.encode();
}

void add_sum(const std::uint64_t* near, std::string_view far, std::uint64_t* to_near, std::string& to_far) {
    add_limbs(to_near, near, near_limbs, near_limbs);
    if (far.empty()) return;
    Far sum = Far::decode(to_far);
    const Far more = Far::decode(far);
    add_limbs(sum.limbs.data(), more.limbs.data(), far_limbs, far_limbs);
    sum.infinities += more.infinities;
    sum.negative_infinities += more.negative_infinities;
    to_far = sum.encode();
}

double read_sum(const std::uint64_t* near, std::string_view far, int128 whole, std::uint64_t divisor) {
    const std::array<std::uint64_t, 2> whole_limbs = {static_cast<std::uint64_t>(whole),
                                                      static_cast<std::uint64_t>(whole >> 64)};
    if (far.empty()) {
        std::array<std::uint64_t, quotient_limbs + near_limbs + 1> all{};
        add_limbs(all.data() + quotient_limbs, near, near_limbs, near_limbs + 1);
        add_limbs(all.data() + quotient_limbs + 2, whole_limbs.data(), 2, near_limbs - 1);
        return round_once(all, detail::near_exponent - 64 * static_cast<int>(quotient_limbs), divisor);
    }
    const Far sum = Far::decode(far);
    constexpr double infinity = std::numeric_limits<double>::infinity();
    if (sum.infinities > 0 && sum.negative_infinities > 0) return std::numeric_limits<double>::quiet_NaN();
    if (sum.infinities > 0) return infinity;
    if (sum.negative_infinities > 0) return -infinity;
    std::array<std::uint64_t, quotient_limbs + far_limbs> all{};
    std::copy(sum.limbs.begin(), sum.limbs.end(), all.begin() + quotient_limbs);
    constexpr std::size_t first = quotient_limbs + near_in_far;
    add_limbs(all.data() + first, near, near_limbs, all.size() - first);
    add_limbs(all.data() + first + 2, whole_limbs.data(), 2, all.size() - first - 2);
    return round_once(all, far_exponent - 64 * static_cast<int>(quotient_limbs), divisor);
}

std::string ExactSum::encode() const {
    std::string bytes;
    bytes.reserve(near_limbs * 8 + far_.size());
    WireWriter writer(bytes);
    for (const std::uint64_t limb : near_)
        writer.u64(limb);
    return bytes + far_;
}

bool ExactSum::add_encoded(std::string_view bytes) {
    constexpr std::size_t near_bytes = near_limbs * 8;
    if (bytes.size() < near_bytes || !is_far_part(bytes.substr(near_bytes))) return false;
    std::array<std::uint64_t, near_limbs> near{};
    WireReader reader(bytes.substr(0, near_bytes));
    for (std::uint64_t& limb : near)
        limb = reader.u64();
    add_sum(near.data(), bytes.substr(near_bytes), near_.data(), far_);
    return true;
}

}  // namespace weir::store
