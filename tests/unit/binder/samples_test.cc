#include "binder/samples.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::sql {
namespace {

// Returns the code of the doubt that the query gets if each value that it samples is like this.
std::string sampled_doubt(const std::string& query, const ValueSample& values,
                          Arithmetic arithmetic = Arithmetic::missed_some) {
    const TableShape shape{"s", {{"ts", "TIMESTAMP"}, {"k", "TEXT"}, {"payload", "JSON"}}};
    const auto bound = rewrite_query(query, [&shape](auto) { return &shape; });
    REQUIRE(bound.has_value());
    const Warnings doubts = sample_doubts(bound.value().sampled, arithmetic,
                                          [&values](const std::string&, ValueSample& sample) { sample = values; });
    return doubts.empty() ? "" : std::string(name_of(doubts[0].code));
}

TEST_CASE("arithmetic is refused only for a member without any number") {
    const std::string query = "SELECT fin - at FROM s";
    CHECK(sampled_doubt(query, {{}, {"2026-03-01T10:00:00Z"}}) == "not_a_number");
    CHECK(sampled_doubt(query, {{}, {"2026-03-01T10:00:00Z"}}, Arithmetic::not_run) == "not_a_number");
    CHECK(sampled_doubt(query, {{}, {"word"}}) == "not_a_number");
    CHECK(sampled_doubt(query, {{}, {"word"}}, Arithmetic::not_run).empty());
    CHECK(sampled_doubt(query, {{}, {"word"}}, Arithmetic::read_all).empty());
    CHECK(sampled_doubt(query, {{5}, {"2026-03-01T10:00:00Z"}}).empty());
    CHECK(sampled_doubt(query, {{}, {"5", "word"}}).empty());
    CHECK(sampled_doubt(query, {}).empty());
    CHECK(sampled_doubt("SELECT CAST(at AS REAL) FROM s", {{}, {"word"}}).empty());
    CHECK(sampled_doubt("SELECT ts - sec FROM s", {{1.77e9}, {}}) == "assumed_unit");
    CHECK(sampled_doubt("SELECT ts - ms FROM s", {{250, 1.77e9}, {}}).empty());
}

TEST_CASE("an equality of TEXT with a number is refused if the column pads numbers of that size") {
    const auto f = [](const std::string& number, std::vector<std::string> texts) {
        return sampled_doubt("SELECT 1 FROM s WHERE k = " + number, {{}, std::move(texts)});
    };
    CHECK(f("7", {"007"}) == "mixed_types");
    CHECK(f("7", {"8.0"}) == "mixed_types");
    CHECK(f("3", {"01", "10", "11", "12"}) == "mixed_types");
    CHECK(f("7", {"007", "7", "8"}) == "unmatched_key");
    CHECK(f("10115", {"04109", "10115"}).empty());
    CHECK(f("7", {"7", "0.5", "word"}).empty());
}

}  // namespace
}  // namespace weir::sql
