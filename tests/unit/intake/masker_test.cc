#include "intake/detail/masker.h"

#include "sql/statement.h"
#include "store/functions.h"

#include <catch2/catch_test_macros.hpp>

#include <string>
#include <variant>

namespace weir::intake {
namespace {

// Also checks that masking again changes nothing.
std::string masked_by(const std::string& masks, const std::string& body,
                      record::BodyShape shape = record::BodyShape::json) {
    const auto create =
        std::get<sql::CreateStream>(sql::parse("CREATE STREAM s (x TEXT) MASK (" + masks + ")").value());
    std::string once = Masker(create.schema, 7).body(shape, body).value();
    CHECK(Masker(create.schema, 7).body(shape, once).value() == once);
    return once;
}

}  // namespace

TEST_CASE("masker: only the values at the paths change") {
    const auto f = [](const std::string& masks, const std::string& body, const std::string& want) {
        CHECK(masked_by(masks, body) == want);
    };
    f("'$.a' AS NULL", R"({ "a" : [1, "]"] , "b":1.10,"\u0061":2})", R"({ "a" : null , "b":1.10,"\u0061":null})");
    f("'$.a.b' AS NULL", R"({"b":1,"a":{"a":{"b":1},"b":{}}})", R"({"b":1,"a":{"a":{"b":1},"b":null}})");
    f("'$.a.b' AS NULL", R"({"a":"b"})", R"({"a":"b"})");
    f("'$.a[*].b' AS NULL", R"({"a":[{"b":1},7,{},{"b":2}]})", R"({"a":[{"b":null},7,{},{"b":null}]})");
    f("'$.a[1]' AS NULL", R"({"a":[1,2,3]})", R"({"a":[1,null,3]})");
    f("'$.a[*]' AS LAST 2", R"({"a":["abc","ab",12345,"xäö",null,[1],""]})",
      R"({"a":["****bc","****","****45","****äö",null,null,"****"]})");
    const std::string hash = '"' + store::mask_hash(7, "12") + '"';
    f("'$.a[*]' AS HASH", R"({"a":["12",12,"\u00312",null,""]})",
      R"({"a":[)" + hash + "," + hash + "," + hash + R"(,null,""]})");
    CHECK(store::mask_hash(7, "12") != store::mask_hash(8, "12"));
    CHECK(store::mask_hash(8, store::mask_hash(7, "12")) != store::mask_hash(7, "12"));
}

TEST_CASE("masker: a path passes through arrays") {
    const auto f = [](const std::string& masks, const std::string& body, const std::string& want) {
        CHECK(masked_by(masks, body) == want);
    };
    f("'$.a.b' AS NULL", R"({"a":[{"b":1},[{"b":2,"c":3}],4]})", R"({"a":[{"b":null},[{"b":null,"c":3}],4]})");
    f("'$.a.b.c' AS NULL", R"({"a":[{"b":[{"c":1}],"c":2}]})", R"({"a":[{"b":[{"c":null}],"c":2}]})");
    f("'$.a[*].b' AS NULL", R"({"a":{"b":1,"c":2}})", R"({"a":{"b":null,"c":2}})");
    f("'$.a[*]' AS LAST 1", R"({"a":"xy"})", R"({"a":"****y"})");
    f("'$.a[1].b' AS NULL, '$.a.c' AS NULL", R"({"a":[{"b":1,"c":1},{"b":2,"c":2}]})",
      R"({"a":[{"b":1,"c":null},{"b":null,"c":null}]})");
    f("'$.a[0]' AS NULL", R"({"a":{"b":1}})", R"({"a":{"b":1}})");
    const std::string open(500, '['), close(500, ']');
    f("'$.a.b' AS NULL", R"({"a":)" + open + R"({"b":1})" + close + "}",
      R"({"a":)" + open + R"({"b":null})" + close + "}");
}

TEST_CASE("masker: nothing is left of what is not a JSON object") {
    const std::string masks = "'$.a' AS NULL";
    CHECK(masked_by(masks, R"([{"a":1},"a",{"a":tru}])") == R"([{"a":null},0,0])");
    CHECK(masked_by(masks, R"([{"a":1},{"a":2)") == "0");
    CHECK(masked_by(masks, R"({"b":1} {"a":2})") == "0");
    CHECK(masked_by(masks, "{\"a\":1}\n\n{\"a\":\n[{\"a\":1}]", record::BodyShape::ndjson) == "{\"a\":null}\n\n0\n0\n");
}

}  // namespace weir::intake
