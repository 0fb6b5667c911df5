#include "alert/detail/result_rows.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir::alert {
namespace {

using store::Value;

// Each row has the columns host and ts.
Result<std::vector<Finding>> findings_of(const Grouping& grouping, const std::vector<Value>& hosts,
                                         bool is_truncated = false) {
    const std::atomic<bool> is_stopping{false};
    ResultRows rows(grouping, is_stopping);
    rows.columns({{"host", "TEXT"}, {"ts", "TIMESTAMP"}});
    std::int64_t ms = 0;
    for (const Value& host : hosts)
        rows.row({host, Value::of(ms++)});
    return rows.findings(is_truncated);
}

Value host_named(std::string_view name) {
    return Value::of(name);
}

TEST_CASE("different groups get different names that a silence can have") {
    const std::string long_a = std::string(300, 'x') + "a", long_b = std::string(300, 'x') + "b";
    const auto found =
        findings_of({{"HOST"}, true}, {host_named("a"), Value::null(), host_named("NULL"), host_named(""),
                                       host_named("a, b"), host_named("x\ny"), host_named("many groups"),
                                       host_named(long_a), host_named(long_b), host_named("a")});
    std::vector<std::string> names;
    for (const Finding& group : found.value())
        names.push_back(group.object);
    REQUIRE(names.size() == 9);
    CHECK((names[7] != names[8] && names[7].size() <= 128));
    names.resize(7);
    CHECK(names ==
          std::vector<std::string>{"a", "NULL", R"("NULL")", R"("")", R"("a, b")", R"("x\ny")", R"("many groups")"});
    CHECK(found.value()[0].text == "host=a, ts=1970-01-01T00:00:00.000Z\nhost=a, ts=1970-01-01T00:00:00.009Z");
}

TEST_CASE("without EACH a result is one finding, and times make no groups") {
    const auto found = findings_of({{"host", "ts", "absent"}}, std::vector(11, host_named("a")));
    REQUIRE(found.value().size() == 1);
    CHECK((found.value()[0].object.empty() && found.value()[0].groups.size() == 1));
    CHECK(found.value()[0].text.ends_with("00.009Z\n(and more rows)"));
    CHECK(findings_of({{"host"}}, {}).value().empty());
}

TEST_CASE("EACH reports a missing column and a result that was cut") {
    CHECK(findings_of({{"hots"}, true}, {})
              .error()
              .detail.starts_with("EACH names hots, but the query's columns are host, ts"));
    const auto found = findings_of({{"host"}, true}, {host_named("a")}, true);
    CHECK((found.value().size() == 2 && found.value()[1].object.empty()));
}

// limit: Alerts: rows in a message
// limit: Alerts: a text in such a row
TEST_CASE("a message has ten rows at most, and 200 bytes of each text") {
    const auto rows_of = [](std::size_t count, const std::string& host) {
        return findings_of({}, std::vector(count, host_named(host))).value().at(0).rows;
    };
    const auto count_of = [](const std::string& rows) { return std::ranges::count(rows, '{'); };
    CHECK(count_of(rows_of(10, "a")) == 10);
    CHECK(count_of(rows_of(1000, "a")) == 10);
    const std::string longest(200, 'x');
    CHECK(rows_of(1, longest).find(longest + '"') != std::string::npos);
    CHECK(rows_of(1, std::string(100'000, 'x')).size() < 260);
    CHECK((count_of(rows_of(10, longest)) == 8 && rows_of(10, longest).size() <= 2048));
}

}  // namespace
}  // namespace weir::alert
