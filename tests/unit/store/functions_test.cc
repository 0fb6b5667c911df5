#include "store/functions.h"

#include "store/detail/sqlite.h"
#include "unit/store/batch_builder.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::store {
namespace {

// One expression's value on a bare connection, or "error: ...".
std::string result_of(const std::string& sql, const QueryClock* clock = nullptr) {
    auto db = detail::open_connection(":memory:", SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, "");
    REQUIRE(db);
    REQUIRE(register_functions(db.value().get(), clock));
    auto statement = detail::prepare_own(db.value().get(), "SELECT " + sql);
    if (!statement) return "error: " + statement.error().detail;
    const int code = sqlite3_step(statement.value().get());
    if (code != SQLITE_ROW) return std::string("error: ") + sqlite3_errmsg(db.value().get());
    return show(detail::value_of(sqlite3_column_value(statement.value().get(), 0)));
}

TEST_CASE("epoch_ms") {
    CHECK(result_of("epoch_ms('1970-01-01T00:00:01Z')") == "1000");
    CHECK(result_of("epoch_ms('2015-05-18')") == "1431907200000");
    CHECK(result_of("epoch_ms(-5)") == "-5");
    CHECK(result_of("epoch_ms(1500.9)") == "1500");
    CHECK(result_of("epoch_ms(-0.5)") == "-1");
    CHECK(result_of("epoch_ms(1e300)") == "null");
    CHECK(result_of("epoch_ms('soon')") == "null");
    CHECK(result_of("epoch_ms(NULL)") == "null");
    CHECK(result_of("epoch_ms(x'00')") == "null");
}

TEST_CASE("rfc3339") {
    CHECK(result_of("rfc3339(0)") == "'1970-01-01T00:00:00.000Z'");
    CHECK(result_of("rfc3339('2015-05-17T10:05:04.5+02:00')") == "'2015-05-17T08:05:04.500Z'");
    CHECK(result_of("rfc3339(NULL)") == "null");
}

TEST_CASE("bucket floors, before 1970 too") {
    CHECK(result_of("bucket(119999, '1m')") == "60000");
    CHECK(result_of("bucket(120000, '1m')") == "120000");
    CHECK(result_of("bucket(-1, '1m')") == "-60000");
    CHECK(result_of("bucket(-60000, '1m')") == "-60000");
    CHECK(result_of("bucket('1970-01-01T01:30:00Z', '1h')") == "3600000");
    CHECK(result_of("bucket(NULL, '1m')") == "null");
    CHECK(result_of("bucket(1, NULL)") == "null");
    CHECK(result_of("bucket('x', '1m')") == "null");
    CHECK(result_of("bucket(-9223372036854775807 - 1, '1m')") == "null");
    CHECK(result_of("bucket(1, '0m')").rfind("error: not a duration", 0) == 0);
    CHECK(result_of("bucket(1, 'often')").rfind("error: not a duration", 0) == 0);
    CHECK(result_of("bucket(1, 60)").rfind("error: not a duration", 0) == 0);
}

TEST_CASE("quote gives a literal, of a REAL with digits that no version changes") {
    CHECK(result_of("quote(1.5)") == "'1.5'");
    CHECK(result_of("quote(-5.0 / 7)") == "'-7.14285714285714301575e-01'");  // SQLite 3.40: ...74e-01
    CHECK(result_of("quote(NULL) || quote(-5) || quote('it''s') || quote(x'0aff')") == "'NULL-5'it''s'X'0AFF''");
}

TEST_CASE("json_valid is the same with every version of SQLite") {
    CHECK(result_of("json_valid(NULL)") == "0");
    CHECK(result_of("json_valid('{a:1}')") == "0");
    CHECK(result_of("json_valid('[1] x')") == "0");
    CHECK(result_of("json_valid(' [1, {}] ')") == "1");
    CHECK(result_of("json_valid(1.5)") == "1");
}

TEST_CASE("weir_number is what SQLite's sum() adds") {
    for (const char* value : {"7", "-1.5", "'7'", "' 7 '", "'1e3'", "'1a'", "'a'", "''", "x'31'", "NULL",
                              "9223372036854775807", "'9223372036854775808'"}) {
        INFO(value);
        const std::string call = "weir_number(" + std::string(value) + ")";
        const std::string sum = "(SELECT sum(x) FROM (SELECT " + std::string(value) + " AS x))";
        CHECK(result_of(call) == result_of(sum));
        CHECK(result_of("typeof(" + call + ")") == result_of("typeof(" + sum + ")"));
    }
    CHECK(result_of("typeof(weir_number('7'))") == "'integer'");
    CHECK(result_of("typeof(weir_number('7a'))") == "'real'");
}

TEST_CASE("weir_time changes text alone, and fails on what is no time") {
    CHECK(result_of("weir_time('2015-05-18T00:00:00Z')") == "1431907200000");
    CHECK(result_of("weir_time('hello')") ==
          "error: a TIMESTAMP is compared with 'hello', which is not a time (such as '2015-05-18T00:00:00Z')");
    CHECK(result_of("weir_time('')").rfind("error: a TIMESTAMP is compared with ''", 0) == 0);
    CHECK(result_of("weir_time(substr('éééééééééééééééééééééééééééééééééééééé', 1, 30) || 'x')").find("é'") !=
          std::string::npos);
    CHECK(result_of("weir_time(7)") == "7");
    CHECK(result_of("weir_time(NULL)") == "null");
}

TEST_CASE("now and ago follow the query's clock, and are absent without one") {
    QueryClock clock{1'000'000};
    CHECK(result_of("now()", &clock) == "1000000");
    CHECK(result_of("ago('15m')", &clock) == "100000");
    CHECK(result_of("ago('0s')", &clock) == "1000000");
    CHECK(result_of("ago(NULL)", &clock) == "null");
    CHECK(result_of("ago('x')", &clock).rfind("error: not a duration", 0) == 0);
    clock.now_ms = INT64_MIN;
    CHECK(result_of("ago('1m') < 0", &clock) == "1");
    CHECK(result_of("now()") == "error: prepare: no such function: now");
}

}  // namespace
}  // namespace weir::store
