#include "base/prng.h"
#include "store/detail/real_text.h"
#include "store/detail/sqlite.h"

#include <catch2/catch_test_macros.hpp>

#include <bit>
#include <cmath>
#include <string_view>

namespace weir::store::detail {
namespace {

TEST_CASE("round is SQLite 3.40's, whichever version is linked") {
    CHECK(real_round(2.675, 2) == 2.68);  // SQLite 3.46: 2.67
    CHECK(real_round(1.005, 2) == 1.01);
    CHECK(real_round(-2.5, 0) == -3);
    CHECK(real_round(0.4999, 0) == 0);
    CHECK(real_round(7.25, 1) == 7.3);
    CHECK(real_round(123456.789, 40) == 123456.789);
    CHECK(real_round(123456.789, -3) == 123457);
    CHECK(real_round(1e300, 2) == 1e300);
    CHECK(real_round(4503599627370497.5, 0) == 4503599627370497.5);
}

TEST_CASE("the SQLite 3.40 that is linked rounds the same numbers to the same bits") {
    if (std::string_view(sqlite3_libversion()).substr(0, 5) != "3.40.") SKIP("this is SQLite " << sqlite3_libversion());
    auto db = open_connection(":memory:", SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, "");
    REQUIRE(db);
    auto statement = prepare_own(db.value().get(), "SELECT round(?1, ?2)");
    REQUIRE(statement);
    sqlite3_stmt* const ask = statement.value().get();
    Prng chance(7);
    for (int i = 0; i < 60'000; ++i) {
        // Decimal fractions that end in 5 are the hard ones; the others are ordinary, or have any bits.
        const std::uint64_t bits = chance.next();
        const bool is_decimal = i % 3 == 0, is_ordinary = i % 3 == 1;
        const double ordinary = static_cast<double>(static_cast<std::int64_t>(bits) >> (bits % 40 + 8)) / 1e7;
        const double value = is_decimal    ? static_cast<double>(bits % 1'000'000'000 * 10 + 5) / 1e5
                             : is_ordinary ? ordinary
                                           : std::bit_cast<double>(bits);
        const int digits = static_cast<int>(chance.next() % (is_decimal ? 6 : is_ordinary ? 10 : 32));
        if (std::isnan(value)) continue;  // SQLite has no NaN
        sqlite3_bind_double(ask, 1, value);
        sqlite3_bind_int(ask, 2, digits);
        REQUIRE(sqlite3_step(ask) == SQLITE_ROW);
        const double wanted = sqlite3_column_double(ask, 0);
        sqlite3_reset(ask);
        if (std::bit_cast<std::uint64_t>(real_round(value, digits)) == std::bit_cast<std::uint64_t>(wanted)) continue;
        FAIL("round(" << value << ", " << digits << ")");
    }
}

}  // namespace
}  // namespace weir::store::detail
