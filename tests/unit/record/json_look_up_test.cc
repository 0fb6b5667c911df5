#include "record/json_look_up.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::record {
namespace {

std::string found_at(std::string_view path, std::string_view json) {
    const auto steps = parse_sql_path(path);
    if (!steps) return "no path";
    JsonLookUp look_up(*steps);
    const std::string padded = std::string(json) + std::string(JsonLookUp::padding_bytes, '"');
    const JsonPiece piece = look_up.find(std::string_view(padded).substr(0, json.size()));
    if (piece.kind == JsonPiece::Kind::absent) return "absent";
    if (piece.kind == JsonPiece::Kind::malformed) return "malformed";
    return std::string(piece.raw);
}

TEST_CASE("a member is found however its name is written") {
    CHECK(found_at("$.gr\xC3\xB6\xC3\x9F"
                   "e",
                   R"({"gr\u00f6\u00dfe":5})") == "5");
    CHECK(found_at("$.a", R"({"\u0061":5})") == "5");
    CHECK(found_at("$.\"app.kubernetes.io/name\"", R"({"app.kubernetes.io/name":"weir"})") == R"("weir")");
    CHECK(found_at("$.a/b", R"({"a\/b":1})") == "1");
    CHECK(found_at("$.a b.c", R"({"a b":{"c":1}})") == "1");
    CHECK(found_at("$.a", R"({"b":1,"a":2,"a":3})") == "2");
    CHECK(found_at("$.a", R"({"b":1})") == "absent");
    CHECK(found_at("$", R"( {"b":1} )") == R"({"b":1})");
    CHECK(found_at("$.a", R"({"b":1)") == "malformed");
    CHECK(found_at("$.a", "") == "malformed");
}

TEST_CASE("half of a surrogate pair is not read beyond its end") {
    CHECK(found_at(R"($.\ud83d\ude00)", R"({"\ud83d\ude00":1})") == "1");
    CHECK(found_at(R"($.\ud800)", R"({"a":1})") == "absent");
    CHECK(json_text_of({JsonPiece::Kind::text, R"("\ud800")"}) == "\xED\xA0\x80");
    CHECK(json_text_of({JsonPiece::Kind::text, R"("\ud800, and more")"}) == "\xED\xA0\x80, and more");
}

TEST_CASE("elements count from either end") {
    const std::string_view json = R"({"a":[1, [2,3] ,{"b":[ 4 , "x" ]}]})";
    CHECK(found_at("$.a[0]", json) == "1");
    CHECK(found_at("$.a[1][1]", json) == "3");
    CHECK(found_at("$.a[3]", json) == "absent");
    CHECK(found_at("$.a[#-1].b[#-2]", json) == "4");
    CHECK(found_at("$.a[#-3]", json) == "1");
    CHECK(found_at("$.a[#-4]", json) == "absent");
    CHECK(found_at("$.a[#]", json) == "absent");
    CHECK(found_at("$[#-1]", "[]") == "absent");
    CHECK(found_at("$[#-1]", json) == "absent");
}

TEST_CASE("what is no path is told") {
    for (const char* path : {"", "a", "$a", "$.", "$..a", "$[", "$[a]", "$[1", "$[-1]", "$.\"a", "$[#-]", "$[#1]"}) {
        INFO(path);
        CHECK(found_at(path, "{}") == "no path");
    }
}

TEST_CASE("JSON is shown without the blanks between its tokens") {
    CHECK(compact_json("{ \"a b\" : [ 1.50 ,\t\"x \\\" y\" ]\n}") == R"({"a b":[1.50,"x \" y"]})");
}

TEST_CASE("text says a number where all of it is one") {
    CHECK(number_of_text("200")->integer == 200);
    CHECK(number_of_text("0042")->integer == 42);
    CHECK(number_of_text("-9223372036854775808")->integer == INT64_MIN);
    CHECK(number_of_text("9223372036854775808")->real == 9223372036854775808.0);
    CHECK(number_of_text("1.5e3")->real == 1500);
    for (const char* text : {"", "abc", "12x", " 12", "0x1f", "1.", ".5", "NaN", "-"}) {
        INFO(text);
        CHECK_FALSE(number_of_text(text).has_value());
    }
}

}  // namespace
}  // namespace weir::record
