#include "record/exact_number.h"

#include "base/concat.h"

#include <catch2/catch_test_macros.hpp>

#include <array>
#include <charconv>
#include <cmath>
#include <random>
#include <vector>

namespace weir::record {
namespace {

ExactNumber exact(std::string_view text) {
    const std::optional<ExactNumber> number = ExactNumber::parse(text);
    REQUIRE(number);
    return number.value_or(ExactNumber());
}

std::string digits_or_none(const std::optional<ExactNumber>& number) {
    return number ? number->digits() : "none";
}

// Has up to 60 digits, so that both 128 bits and GMP get their share.
ExactNumber random_exact(std::mt19937& chance) {
    std::string text = chance() % 2 == 0 ? "-" : "";
    for (std::size_t left = 1 + chance() % (chance() % 2 == 0 ? 6 : 60); left > 0; --left)
        text += "0012345678999"[chance() % 13];
    return exact(concat(text, "e", static_cast<int>(chance() % 41) - 30));
}

TEST_CASE("a DECIMAL is held as these bytes for good") {
    CHECK(exact("0").held() == "\x02@ ");
    CHECK(exact("-0.00").held() == "\x02@ ");
    CHECK(exact("19.99").held() == "\x03@!-}");
    CHECK(exact("0.05").held() == "\x03@ \x1f");
    CHECK(exact("100").held() == "\x03@\"\x1b");
    CHECK(exact("-19.99").held() == "\x01?^j\x1a~");
    for (const char* text : {"", "19.99", "\x02", "\x02@!", "\x03@!", "\x01?^", "\x01?^~", "\x01?^j", "\x03@!\x7f"})
        CHECK(!ExactNumber::of_held(text));
}

TEST_CASE("a DECIMAL reads and shows all its digits") {
    const auto f = [](std::string_view text, std::optional<int> places, std::string_view want) {
        CHECK(digits_or_none(ExactNumber::parse(text, places)) == want);
    };
    f("+.50", {}, "0.5");
    f("5.", {}, "5");
    f("-12.50e1", {}, "-125");
    f("1E-3", {}, "0.001");
    f("1.005", 2, "1.01");
    f("-1.005", 2, "-1.01");
    f("1.00499", 2, "1");
    f("0.005", 2, "0.01");
    f("9.995", 2, "10");
    f("1e-999999999", 2, "0");
    f("1e999", {}, "1" + std::string(999, '0'));
    for (const char* text : {"", ".", "-", "1e", "0x10", "1 ", "1,5", "1e1000", "1e-1001", "1e99999999999", "nan"})
        f(text, {}, "none");
    CHECK(exact("25").digits(2) == "25.00");
    CHECK(exact("0").digits(2) == "0.00");
    CHECK(exact("-0.125").digits(2) == "-0.125");
    CHECK(digits_or_none(ExactNumber::of_real(0.1 + 0.2)) == "0.30000000000000004");
    CHECK(exact("0.1").survives_as_real());
    CHECK(!exact("9007199254740993").survives_as_real());
    CHECK(exact("-9223372036854775808").integer() == INT64_MIN);
    CHECK(!exact("9223372036854775808").integer());
    CHECK(!exact("1.5").integer());
}

TEST_CASE("a DECIMAL has the shortest digits of a double, and gives that double back") {
    std::mt19937_64 chance(5);
    for (int i = 0; i < 20'000; ++i) {
        const auto whole = static_cast<double>(static_cast<std::int64_t>(chance()) >> (chance() % 56 + 8));
        const double real = whole / std::pow(10.0, static_cast<double>(chance() % 10));
        std::array<char, 32> text{};
        const ExactNumber shortest =
            exact({text.data(), std::to_chars(text.begin(), text.end(), real, std::chars_format::scientific).ptr});
        const ExactNumber number = ExactNumber::of_real(real).value_or(ExactNumber(1));
        REQUIRE(number.digits() == shortest.digits());
        REQUIRE(number.held() == shortest.held());
        REQUIRE(number.real() == real);
        REQUIRE(shortest.real() == real);
    }
}

TEST_CASE("a quotient has 20 places or 20 significant digits") {
    const auto f = [](std::string_view a, std::string_view b, std::string_view want) {
        CHECK(digits_or_none(exact(a).divided_by(exact(b))) == want);
    };
    f("2", "3", "0.66666666666666666667");
    f("-200", "3", "-66.66666666666666666667");
    f("1", "3000", "0.00033333333333333333333");
    f("1", "8", "0.125");
    f("0", "7", "0");
    f("1", "0", "none");
}

TEST_CASE("a DECIMAL is rounded in the direction that is asked for") {
    using enum ExactNumber::Rounding;
    for (const std::string& front : {std::string(), std::string(40, '1')}) {
        const ExactNumber number = exact("-" + front + "12.5");
        CHECK(number.rounded(0, nearest).digits() == "-" + front + "13");
        CHECK(number.rounded(0, toward_zero).digits() == "-" + front + "12");
        CHECK(number.rounded(0, down).digits() == "-" + front + "13");
        CHECK(number.rounded(0, up).digits() == "-" + front + "12");
        CHECK(number.rounded(-1).digits() == "-" + front + "10");
    }
    CHECK(exact("1e-50").rounded(0, up).digits() == "1");
}

TEST_CASE("held DECIMALs sort as numbers do, and their arithmetic loses nothing") {
    std::mt19937 chance(1);  // NOLINT(cert-msc32-c,cert-msc51-cpp): the same numbers each time
    for (int i = 0; i < 2000; ++i) {
        const ExactNumber a = random_exact(chance), b = random_exact(chance), c = random_exact(chance);
        INFO(a.digits() << " " << b.digits() << " " << c.digits());
        REQUIRE(digits_or_none(ExactNumber::of_held(a.held())) == a.digits());
        REQUIRE((a.held() < b.held()) == ((a - b).sign() < 0));
        REQUIRE((a + b - b).held() == a.held());
        REQUIRE(((a + b) * c).held() == (a * c + b * c).held());
        if (const std::optional<ExactNumber> rest = a.remainder(b))
            REQUIRE(digits_or_none((a - *rest).remainder(b)) == "0");
    }
}

TEST_CASE("a sum of DECIMALs may be too long on its way") {
    DecimalSum sum;
    sum.add(exact("1e999").held());
    sum.add(exact("1e-999").held());
    CHECK(!sum.total());
    DecimalSum later(sum.encode());
    later.add(exact("1e999").held(), -1);
    CHECK(later.total() == exact("1e-999").held());
}

}  // namespace
}  // namespace weir::record
