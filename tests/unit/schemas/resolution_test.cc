// Which paths change between two versions of a schema.
#include "schemas/resolution.h"

#include "unit/schemas/compiled.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <string>

namespace weir::schemas {
namespace {

std::string changes_between(Type type, const std::string& before, const std::string& after) {
    const Resolution found = resolve(compiled(type, before)->graph(), compiled(type, after)->graph(), true);
    std::string text;
    for (const PathChange& change : found.changes)
        if (!change.what.empty()) append_all(text, text.empty() ? "" : "; ", change.what);
    for (const FilledField& field : found.filled)
        append_all(text, "[", field.name, " = ", field.json, "]");
    return text;
}

TEST_CASE("resolution: Avro") {
    const auto f = [](const std::string& before, const std::string& after, const std::string& want) {
        const std::string head = R"({"type":"record","name":"R","fields":[)";
        CHECK(changes_between(Type::avro, head + before + "]}", head + after + "]}") == want);
    };
    const auto a = [](const std::string& type) { return R"({"name":"a","type":)" + type + "}"; };
    f(a(R"("int")"), a(R"(["null","long"])"), "");
    f(a(R"("int")"), a(R"(["int","string"])"), "changed $.a from number to number or string");
    f(a(R"("string")"), a(R"("bytes")"), "changed $.a from string to bytes");
    f(a(R"({"type":"int","logicalType":"time-millis"})"), a(R"({"type":"long","logicalType":"time-micros"})"),
      "changed $.a from time-millis to time-micros");
    f(a(R"({"type":"map","values":"int"})"), a(R"({"type":"map","values":"float"})"),
      "changed $.a[*] from INTEGER to REAL");
    f(a(R"({"type":"int","logicalType":"date"},"default":1)"), "", R"([a = "1970-01-02"])");
    const std::string next = R"(,{"name":"next","type":["null","R"]})";
    f(a(R"("int")") + next, a(R"("long")") + next, "");
    f(a(R"("int")") + next, R"({"name":"b","type":"int","aliases":["a"]})" + next,
      "renamed $.a to $.b; changed the type that repeats at $.next");
}

TEST_CASE("resolution: Protobuf") {
    const auto f = [](const std::string& before, const std::string& after, const std::string& want) {
        const std::string head = R"(syntax = "proto3"; )";
        CHECK(changes_between(Type::protobuf, head + before, head + after) == want);
    };
    const std::string m = "message M { int32 a = 1; }";
    f(m, m + "message Other { string b = 1; }", "");
    f(m, m + "message Batch { repeated M all = 1; }", "");
    f(m, "message M { optional int32 a = 1; }", "changed whether an unset $.a is NULL");
    f(m + "message N { int32 b = 1; }", "message M { int32 b = 1; } message N { int32 b = 1; }",
      "renamed $.a to $.b, and another field has one of these names");
}

TEST_CASE("resolution: JSON Schema, with optional fields as Pydantic writes them") {
    const auto model = [](const std::string& m, const std::string& type) {
        return concat(R"({"properties":{"m":)", m, R"(},"$defs":{"M":{"type":"object","properties":{"v":{"type":")",
                      type, R"("}}}}})");
    };
    const std::string plain = R"({"$ref":"#/$defs/M"})",
                      optional = R"({"anyOf":[)" + plain + R"(,{"type":"null"}],"default":null})";
    CHECK(changes_between(Type::json, model(plain, "integer"), model(optional, "integer")).empty());
    CHECK(changes_between(Type::json, model(optional, "integer"), model(optional, "number")) ==
          "changed $.m.v from INTEGER to REAL");
    CHECK(broken_rule(Type::json, model(optional, "number"), model(R"({"allOf":[)" + plain + "]}", "integer")).empty());
}

TEST_CASE("resolution: a type at a billion paths takes bounded time") {
    const auto doubling = [](const std::string& leaf) {
        std::string text = R"(syntax = "proto3"; message M30 { )" + leaf + " v = 1; }";
        for (int i = 0; i < 30; ++i)
            append_all(text, "message M", i, " { M", i + 1, " a = 1; M", i + 1, " b = 2; }");
        return text;
    };
    CHECK(changes_between(Type::protobuf, doubling("int32"), doubling("int64")).empty());
    CHECK(changes_between(Type::protobuf, doubling("int32"), doubling("bool")) == change_of_everything().what);
}

std::string avro_of_fields(int count, const std::string& rest) {
    std::string text = R"({"type":"record","name":"R","fields":[)";
    for (int i = 0; i < count; ++i)
        append_all(text, i == 0 ? "" : ",", R"({"name":"f)", i, R"(","type":)", rest, "}");
    return text + "]}";
}

// limit: Schemas: a stream's changed paths
TEST_CASE("resolution: more than a thousand changed paths count as a change of everything") {
    const auto changed = [](int count) {
        return changes_between(Type::avro, avro_of_fields(count, R"("string")"), avro_of_fields(count, R"("bytes")"));
    };
    CHECK(changed(1000).ends_with("changed $.f999 from string to bytes"));
    CHECK(changed(5000) == change_of_everything().what);
}

// limit: Schemas: the defaults of a version's dropped fields
TEST_CASE("resolution: dropped fields are filled with their defaults up to 16 KiB") {
    const auto dropped = [](int count) {
        const std::string field = concat(R"("string","default":")", std::string(1000, 'x'), '"');
        return resolve(compiled(Type::avro, avro_of_fields(count, field))->graph(),
                       compiled(Type::avro, avro_of_fields(0, ""))->graph(), true);
    };
    const auto named = [](const Resolution& found) {
        return std::ranges::count_if(found.changes, [](const PathChange& one) { return !one.what.empty(); });
    };
    CHECK((dropped(16).filled.size() == 16 && named(dropped(16)) == 0));
    CHECK((dropped(160).filled.size() == 16 && named(dropped(160)) == 144));
}

}  // namespace
}  // namespace weir::schemas
