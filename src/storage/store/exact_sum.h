// Sums of REALs that are rounded once, when they are read. A sum depends neither on the order of its numbers nor on how
// they were grouped: ten times 0.1 is 1.0.
//
// A sum is a fixed-point number wide enough for every bit of a double, in two's complement, least limb first. Most
// numbers need little of that, so it has two parts, and is what both add up to:
//
//   near   4 limbs, lowest bit 2^-128     numbers from 2^-76 up to 2^64
//   far    34 limbs, lowest bit 2^-1088   all others, as bytes: le64 a limb | le64 +Infinity's count | le64
//   -Infinity's.
//          Empty until there is one
//
// Each part has room for 2^62 numbers.
#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace weir::store {

__extension__ typedef __int128 int128;
__extension__ typedef unsigned __int128 uint128;

constexpr std::size_t near_limbs = 4;
constexpr std::size_t far_bytes = (34 + 2) * 8;

namespace detail {

constexpr int near_exponent = -128;  // of the lowest bit
constexpr std::uint64_t exponent_bias = 1075;

// Adds `value` times 2^(64 * limb) to a number of `limbs` limbs.
inline void add_at(std::uint64_t* number, std::size_t limbs, std::size_t limb, int128 value) {
    const std::uint64_t sign = value < 0 ? ~std::uint64_t{0} : 0;
    uint128 sum = uint128{number[limb]} + static_cast<std::uint64_t>(value);
    number[limb] = static_cast<std::uint64_t>(sum);
    sum = (sum >> 64) + number[limb + 1] + static_cast<std::uint64_t>(value >> 64);
    number[limb + 1] = static_cast<std::uint64_t>(sum);
    for (std::size_t i = limb + 2; i < limbs; ++i) {
        sum = (sum >> 64) + number[i] + sign;
        number[i] = static_cast<std::uint64_t>(sum);
    }
}

}  // namespace detail

// Adds x, which is not NaN, to the near part of a sum. `times`: 1, or -1 to take out what was added. False: x is of the
// far part. About 2 ns.
inline bool add_near(std::uint64_t* near, double x, int times = 1) {
    const auto bits = std::bit_cast<std::uint64_t>(x);
    const std::uint64_t exponent = bits >> 52 & 0x7ff;
    const std::uint64_t place = exponent - (detail::exponent_bias + static_cast<std::uint64_t>(detail::near_exponent));
    if (place > 139) [[unlikely]]
        return x == 0;
    const int128 mantissa = static_cast<int128>((bits & ((std::uint64_t{1} << 52) - 1)) | std::uint64_t{1} << 52);
    const int128 value = mantissa << (place & 63);
    detail::add_at(near, near_limbs, place >> 6, (bits >> 63 != 0) == (times < 0) ? value : -value);
    return true;
}
// The same of the far part.
void add_far(std::string& far, double x, int times = 1);
// Whether these can be the bytes of one.
inline bool is_far_part(std::string_view bytes) {
    return bytes.empty() || bytes.size() == far_bytes;
}

// Adds one sum to another.
void add_sum(const std::uint64_t* near, std::string_view far, std::uint64_t* to_near, std::string& to_far);

// (sum + whole) / divisor, as the nearest REAL; of two the one with an even last bit. NaN where +Infinity meets
// -Infinity. `divisor` is above 0.
double read_sum(const std::uint64_t* near, std::string_view far, int128 whole = 0, std::uint64_t divisor = 1);

// A sum by itself.
class ExactSum {
  public:
    void add(double x, int times = 1) {
        if (!add_near(near_.data(), x, times)) add_far(far_, x, times);
    }
    void add(const ExactSum& other) { add_sum(other.near_.data(), other.far_, near_.data(), far_); }
    double read(int128 whole = 0, std::uint64_t divisor = 1) const {
        return read_sum(near_.data(), far_, whole, divisor);
    }
    // The same sum elsewhere: near's limbs as le64, then far.
    std::string encode() const;
    // False: not such bytes; the sum is as it was.
    bool add_encoded(std::string_view bytes);

  private:
    std::array<std::uint64_t, near_limbs> near_{};
    std::string far_;
};

}  // namespace weir::store
