#include "store/detail/function_table.h"
#include "unit/store/batch_builder.h"

#include <catch2/catch_test_macros.hpp>
#include <sqlite3.h>

namespace weir::store {
namespace {

// `functions`: ours, else SQLite's own.
std::string json_result(const std::string& sql, bool ours = true) {
    auto db = detail::open_connection(":memory:", SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, "");
    REQUIRE(db);
    if (ours) REQUIRE(detail::register_json_functions(db.value().get()));
    auto statement = detail::prepare_own(db.value().get(), "SELECT " + sql);
    if (!statement) return "error: " + statement.error().detail;
    if (sqlite3_step(statement.value().get()) != SQLITE_ROW)
        return std::string("error: ") + sqlite3_errmsg(db.value().get());
    return show(detail::value_of(sqlite3_column_value(statement.value().get(), 0)));
}

TEST_CASE("->>, -> and json_extract find members whatever their names hold") {
    CHECK(json_result(R"('{"gr\u00f6\u00dfe":5}' ->> '$.größe')") == "5");
    CHECK(json_result(R"('{"gr\u00f6\u00dfe":5}' ->> 'größe')") == "5");
    CHECK(json_result(R"(json_extract('{"gr\u00f6\u00dfe":5}', '$.größe'))") == "5");
    CHECK(json_result(R"('{"labels":{"app.kubernetes.io\/name":"weir"}}' -> 'labels' ->> 'app.kubernetes.io/name')") ==
          "'weir'");
    CHECK(json_result(R"('{"a":{"b":3}}' ->> 'a.b')") == "3");
    CHECK(json_result(R"('{"a":{"b":3},"a.b":4}' ->> 'a.b')") == "4");
    CHECK(json_result(R"('{"2026":1}' ->> '2026')") == "1");
    CHECK(json_result(R"('{"say \"hi\"":1}' ->> '$.say \"hi\"')") == "1");
    CHECK(json_result(R"('{"a\\dir":1}' ->> '$.a\dir')") == "1");
}

TEST_CASE("no digit of a JSON value is lost") {
    CHECK(json_result(R"('{"id":16995394648344596114}' ->> 'id')") == "'16995394648344596114'");
    CHECK(json_result(R"('{"id":-9223372036854775808}' ->> 'id')") == "-9223372036854775808");
    CHECK(json_result(R"('{"p":1.10}' ->> 'p')") == "1.100000");
    CHECK(json_result(R"(hex('{"line":"\u0000a"}' ->> 'line'))") == "'0061'");
}

TEST_CASE("elsewhere JSON is read as by SQLite") {
    if (sqlite3_libversion_number() / 1000 != 3040) SKIP("ours follow SQLite 3.40, not " << sqlite3_libversion());
    for (const char* sql : {R"('{"a":null}' -> 'a')",
                            R"('{"a":null}' ->> 'a')",
                            R"('{"a":[1, {"b" : 2}]}' ->> 'a')",
                            R"('{"a":[1, 2]}' -> 'a')",
                            R"(typeof('{"a":1.0}' ->> 'a'))",
                            R"('{"a":true}' ->> 'a')",
                            R"('{"a":false}' -> 'a')",
                            R"('{"a":"x\ty"}' -> 'a')",
                            R"('{"a":"x\ty"}' ->> 'a')",
                            R"('[1,2]' ->> 1)",
                            R"('[1,2]' ->> '1')",
                            R"('[1,2]' ->> -1)",
                            R"('[1,2]' ->> '[1]')",
                            R"('[1,2]' ->> '$[#-1]')",
                            R"('{"a":1}' ->> 'b')",
                            R"(NULL ->> 'a')",
                            R"('{"a":1}' ->> NULL)",
                            R"('5' ->> '$')",
                            R"('{"a":1' ->> 'b')",
                            R"('' ->> 'a')",
                            R"(json_extract('{"a":{"b":[1]}}', '$.a'))",
                            R"(json_extract('{"a":1}', 'a'))",
                            R"(json_array(json_extract('{"a":[1]}', '$.a'), '{"a":[1]}' -> 'a'))",
                            R"(json_extract('{"a":1,"b":2}', '$.a', '$.b'))",
                            R"('{"a":1e400}' ->> 'a')"}) {
        INFO(sql);
        CHECK(json_result(sql) == json_result(sql, false));
    }
}

TEST_CASE("a path that is none is an error that shows it") {
    CHECK(json_result(R"('{"a":1}' ->> '$.')") == "error: JSON path error near '$.'");
    CHECK(json_result(R"('{"a":1}' ->> '$a')") == "error: JSON path error near '$a'");
}

TEST_CASE("text from JSON is a number where it is compared with one") {
    CHECK(json_result("weir_json_number('200')") == "200");
    CHECK(json_result("weir_json_number('2.5')") == "2.500000");
    CHECK(json_result("weir_json_number(7)") == "7");
    CHECK(json_result("weir_json_number('abc')") == "null");
    CHECK(json_result("weir_json_number(NULL)") == "null");
    CHECK(json_result("weir_json_like('200', 500)") == "200");
    CHECK(json_result("weir_json_like('abc', 500)") == "null");
    CHECK(json_result("weir_json_like('200', '500')") == "'200'");
    CHECK(json_result("weir_json_like('200', NULL)") == "'200'");
}

}  // namespace
}  // namespace weir::store
