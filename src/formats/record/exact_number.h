// Decimal numbers that are never rounded by accident, and the text that a DECIMAL is held as.
//
//   zero       02 | 40 20
//   positive   03 | exponent, 2 bytes | a byte for each two digits, without trailing zeros
//   negative   01 | the same, inverted | 7E
//
// The number is 0.d1 d2 ... times 100 to the exponent. Equal numbers have equal bytes, and the bytes sort as the
// numbers do, so keys, groups, sorts and column files treat a DECIMAL as any other text. All bytes are ASCII, and
// SQLite never takes them for a number. Stored state has these bytes, so they must never change.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace weir::record {

constexpr int decimal_digits_max = 1000;  // before and behind the point together

// What the name of a DECIMAL type says.
struct DecimalType {
    static constexpr std::uint8_t no_scale = 255;
    static constexpr std::uint8_t precision_max = 38;  // Parquet's and Iceberg's

    std::uint8_t precision = 0;     // 0: any number of digits
    std::uint8_t scale = no_scale;  // a value is shown with at least so many places

    // Reads "DECIMAL", "DECIMAL(12, 2)" or "DECIMAL(*, 2)". Returns nothing for the name of another type.
    static std::optional<DecimalType> named(std::string_view name);
    std::string name() const;
    int shown_places() const { return scale == no_scale ? 0 : scale; }
    // Returns the type that files give it. They need both numbers.
    DecimalType in_files() const;
};

class ExactNumber {
  public:
    __extension__ typedef __int128 Small;
    enum class Rounding : std::uint8_t { nearest, toward_zero, down, up };  // nearest: a half goes away from zero

    ExactNumber() = default;
    explicit ExactNumber(std::int64_t whole) : small_(whole) {}
    // `small` has at most 36 digits, and is multiplied by 10 to the exponent.
    ExactNumber(Small small, int exponent) : small_(small), exponent_(exponent) {}
    // Reads "-12.50", ".5" or "+1e3", and rounds it to `places` if it has more. Returns nothing for other text, and
    // for a number that does not fit.
    static std::optional<ExactNumber> parse(std::string_view text, std::optional<int> places = std::nullopt);
    // Takes the shortest digits that read as this double. Returns nothing if it is not finite.
    static std::optional<ExactNumber> of_real(double real);
    // Returns nothing for text that held() cannot have written.
    static std::optional<ExactNumber> of_held(std::string_view held);

    std::string held() const;
    // Writes all digits without an exponent, and pads them with zeros to `places`.
    std::string digits(int places = 0) const;
    double real() const;                          // the nearest one; it may be infinite
    std::optional<std::int64_t> integer() const;  // nothing: it has a fraction, or is beyond 64 bits
    bool survives_as_real() const;                // of_real(real()) is this number
    int sign() const;
    int places() const;        // behind the point, without trailing zeros
    int whole_digits() const;  // before the point, without leading zeros
    // Says whether it has at most decimal_digits_max digits. Arithmetic itself has no limit, so that a sum does not
    // depend on the order of its terms.
    bool fits() const;

    ExactNumber operator-() const;
    ExactNumber operator+(const ExactNumber& other) const;
    ExactNumber operator-(const ExactNumber& other) const { return *this + -other; }
    ExactNumber operator*(const ExactNumber& other) const;
    // Rounds to 20 places, or to 20 significant digits if that keeps more. Both return nothing if `divisor` is zero.
    std::optional<ExactNumber> divided_by(const ExactNumber& divisor) const;
    std::optional<ExactNumber> remainder(const ExactNumber& divisor) const;  // it has this number's sign
    ExactNumber rounded(int places, Rounding rounding = Rounding::nearest) const;

  private:
    class Big;
    class Significand;

    static ExactNumber of_digits(bool is_negative, std::string_view digits, int exponent);

    // The number is its coefficient times 10 to the exponent.
    Small small_ = 0;  // the coefficient, if it has at most 36 digits
    std::string big_;  // otherwise its sign and digits
    int exponent_ = 0;
};

// Reads a held value of at most 18 digits, which is then `units` times 10 to the even `exponent`. Returns false for
// any other text. It takes a few nanoseconds.
bool read_short_held(std::string_view held, std::int64_t& units, int& exponent);
// Returns the digits of a held value as its type shows them. Text that is no held value stays as it is.
std::string shown_decimal(std::string_view held, DecimalType type);

// The sum of held values. It does not depend on their order, and a value that was added can be taken out again.
class DecimalSum {
  public:
    DecimalSum() = default;
    // Continues from what encode() returned. Empty text is the sum of nothing.
    explicit DecimalSum(std::string_view encoded) { add(encoded); }

    // `times` is 1, or -1 to take the value out. Another sum is merged by adding its encode().
    void add(std::string_view held, int times = 1);
    void add(const ExactNumber& number) { sum_ = sum_ + number; }
    std::string encode() const { return sum_.held(); }
    // These return the held result, or nothing if it does not fit.
    std::optional<std::string> total() const;
    std::optional<std::string> mean(std::int64_t count) const;

  private:
    ExactNumber sum_;
};

}  // namespace weir::record
