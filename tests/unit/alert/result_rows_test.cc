#include "alert/detail/result_rows.h"

#include <catch2/catch_test_macros.hpp>

#include <atomic>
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

}  // namespace
}  // namespace weir::alert
