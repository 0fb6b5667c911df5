#include "stream/spread.h"

#include <catch2/catch_test_macros.hpp>

#include <array>
#include <initializer_list>
#include <limits>

namespace weir::stream::detail {
namespace {

struct SpreadOf {
    SpreadOf(std::initializer_list<double> values) {
        for (const double value : values)
            add_to_spread(value, words.data(), texts.data());
    }
    // -1: none.
    double sample() const { return variance_of(words.data(), texts.data(), true).value_or(-1); }
    double population() const { return variance_of(words.data(), texts.data(), false).value_or(-1); }

    std::array<std::uint64_t, spread_words> words{};
    std::array<std::string, spread_texts> texts;
};

TEST_CASE("spread: variances of small sets") {
    CHECK(SpreadOf{2, 4, 4, 4, 5, 5, 7, 9}.population() == 4);
    CHECK(SpreadOf{1, 2, 3}.sample() == 1);
    CHECK(SpreadOf{7}.population() == 0);
    CHECK(SpreadOf{7}.sample() == -1);
    CHECK(SpreadOf({}).population() == -1);
}

TEST_CASE("spread: large numbers with small differences lose nothing") {
    CHECK(SpreadOf{1e15 + 1, 1e15 + 2, 1e15 + 3}.sample() == 1);
    CHECK(SpreadOf{0.1, 0.1, 0.1, 0.1, 0.1, 0.1, 0.1}.sample() == 0);
    CHECK(SpreadOf{0x1p-100, 0x2p-100, 0x3p-100}.sample() == 0x1p-200);
}

TEST_CASE("spread: squares beyond a REAL give no result") {
    CHECK(SpreadOf{1e200, 1}.sample() == -1);
    CHECK(SpreadOf{std::numeric_limits<double>::infinity(), 1}.sample() == -1);
}

TEST_CASE("spread: neither the order of numbers nor a merge shows") {
    SpreadOf merged{0.3, 1e12, -7.25};
    const SpreadOf other{1e-9, 0.1};
    merge_spreads(other.words.data(), other.texts.data(), merged.words.data(), merged.texts.data());
    CHECK(merged.sample() == SpreadOf{0.1, -7.25, 1e-9, 0.3, 1e12}.sample());
}

}  // namespace
}  // namespace weir::stream::detail
