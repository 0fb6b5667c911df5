// tests/system/kafka/test_schemas.py also compares the reader with Apache's library, on random schemas.
#include "record/json_string.h"
#include "unit/schemas/compiled.h"

#include <catch2/catch_test_macros.hpp>
#include <catch2/matchers/catch_matchers_string.hpp>

#include <cstddef>
#include <string>

namespace weir::schemas {
namespace {

using Catch::Matchers::ContainsSubstring;
using namespace std::string_literals;

std::string avro_record(const std::string& fields, const std::string& name = "R") {
    return R"({"type":"record","name":")" + name + R"(","fields":[)" + fields + "]}";
}

std::string avro_field(const std::string& type, const std::string& more = "") {
    return avro_record(R"({"name":"a","type":)" + type + more + "}");
}

TEST_CASE("Avro: values become JSON") {
    const auto f = [](const std::string& type, const std::string& body, const std::string& want) {
        INFO(type);
        CHECK(decoded(*compiled(Type::avro, type), body) == want);
    };
    f(R"("long")", "\xFF\xFF\xFF\xFF\xFF\xFF\xFF\xFF\xFF\x01", "-9223372036854775808");
    f(R"("float")", "\xCD\xCC\x8C\x3F", "1.1");
    f(R"("double")", "\0\0\0\0\0\0\xF0\xFF"s, R"("-Infinity")");
    f(R"("string")", "\x06\"\xC3\xA9", R"("\"é")");
    f(R"("bytes")", "\x04\0\xFF"s, R"("AP8=")");
    f(R"(["null","int"])", "\x02\x05", "-3");
    f(R"({"type":"enum","name":"E","symbols":["X","Y"]})", "\x02", R"("Y")");
    f(R"({"type":"array","items":"int"})", "\x03\x04\x02\x04\x02\x06\0"s, "[1,2,3]");
    f(R"({"type":"map","values":"boolean"})", "\x02\x02k\x01\0"s, R"({"k":true})");
    f(R"({"type":"int","logicalType":"date"})", "\x01", R"("1969-12-31")");
    f(R"({"type":"long","logicalType":"timestamp-micros"})", "\x01", R"("1969-12-31T23:59:59.999999Z")");
    f(R"({"type":"long","logicalType":"local-timestamp-millis"})", "\x0A", R"("1970-01-01T00:00:00.005")");
    f(R"({"type":"long","logicalType":"timestamp-millis"})", "\xFE\xFF\xFF\xFF\xFF\xFF\xFF\xFF\xFF\x01",
      "9223372036854775807");
    const std::string decimal = R"({"type":"bytes","logicalType":"decimal","precision":9,"scale":2})";
    f(decimal, "\x04\xFB\x1E", "-12.50");
    f(decimal, "\x02\x05", "0.05");
    f(decimal, "\x02\xFF", "-0.01");
    f(decimal, "\0"s, "0.00");
    f(avro_field(R"(["null","R"])"), "\x02\0"s, R"({"a":{"a":null}})");
}

TEST_CASE("Avro: each byte of a string is escaped or refused at each position") {
    const auto schema = compiled(Type::avro, R"("string")");
    for (std::size_t at = 0; at < 19; ++at) {
        for (int byte = 0; byte < 256; ++byte) {
            std::string text(19, 'a'), want;
            text[at] = static_cast<char>(byte);
            record::append_json_string(text, want);
            const std::string body = static_cast<char>(2 * text.size()) + text;
            CHECK_THAT(decoded(*schema, body), ContainsSubstring(byte < 0x80 ? want : "not UTF-8"));
        }
    }
}

TEST_CASE("Avro: a faulty value is refused with its path") {
    const auto f = [](const std::string& type, const std::string& body, const std::string& want) {
        CHECK_THAT(decoded(*compiled(Type::avro, avro_field(type)), body), ContainsSubstring(want));
    };
    f(R"("int")", "", "$.a: the record ends inside this value");
    f(R"("int")", "\x80\x80\x80\x80\x10", "$.a: 2147483648 does not fit an int");
    f(R"("int")", "\x02\x02", "$: 1 bytes follow the value");
    f(R"("boolean")", "\x02", "$.a: a boolean is neither 0 nor 1");
    f(R"("bytes")", "\x01", "$.a: the record ends inside this value");
    f(R"({"type":"array","items":"string"})", "\x04\0\x02\xFF\0"s, "$.a[1]: the string is not UTF-8");
    f(R"(["null","int"])", "\x04", "$.a: the union has no index 2");
    f(R"({"type":"array","items":"null"})", "\xFE\xFF\xFF\xFF\xFF\xFF\xFF\xFF\x7F",
      "as JSON, the record is larger than");
    f(R"("R")", "", "nested deeper than 64");
}

TEST_CASE("Avro: a schema that doubles with each level cannot make a large value of no bytes") {
    std::string fields = R"({"name":"f0","type":{"type":"record","name":"T0","fields":[]}})";
    for (int i = 1; i < 50; ++i) {
        const std::string below = "\"T" + std::to_string(i - 1) + "\"", own = std::to_string(i);
        fields += R"(,{"name":"f)" + own + R"(","type":)" +
                  avro_record(R"({"name":"a","type":)" + below + R"(},{"name":"b","type":)" + below + "}", "T" + own) +
                  "}";
    }
    CHECK_THAT(decoded(*compiled(Type::avro, avro_record(fields)), ""), ContainsSubstring("is larger than"));
    CHECK(broken_rule(Type::avro, avro_record(fields), avro_record(fields)).empty());
}

TEST_CASE("Avro: invalid schemas") {
    const auto f = [](const std::string& text, const std::string& want) {
        CHECK_THAT(refusal(Type::avro, text), ContainsSubstring(want));
    };
    f(avro_field(R"("nothing")"), "field a: there is no type \"nothing\"");
    f(avro_field(R"(["int","int"])"), "the union has \"int\" twice");
    f(avro_field(R"([["int"]])"), "a union cannot contain a union");
    f(avro_field(avro_record("")), "is defined twice");
    f(avro_field(R"({"type":"fixed","name":"F","size":-1})"), "needs a \"size\"");
    f(avro_field(R"({"type":"enum","name":"E","symbols":["X"],"default":"Y"})"), "is not one of its symbols");
    f(avro_record(R"({"name":"a b","type":"int"})"), "a field needs a name");
    f(avro_record(R"({"name":"a","type":"int"},{"name":"a","type":"int"})"), "this field twice");
    f(std::string(100, '[') + std::string(100, ']'), "64");
    f("\"" + std::string(text_bytes_max, 'a') + "\"", "limited to 256 KiB");
}

TEST_CASE("Avro: layout does not make another schema, and a default does") {
    const std::string normal = compiled(Type::avro, avro_record(R"({"name":"a","type":"int"})", "n.R"))->normalised();
    const std::string other = R"({ "fields": [{"type": {"type": "int"}, "name": "a"}], "namespace": "n", "name": "R",
                                   "type": "record" })";
    CHECK(compiled(Type::avro, other)->normalised() == normal);
    CHECK(compiled(Type::avro, avro_record(R"({"name":"a","type":"int","default":1})", "n.R"))->normalised() != normal);
}

TEST_CASE("Avro: references, and the columns of fields") {
    const std::string text = avro_record(R"({"name":"id","type":["null","long"]},{"name":"at","type":"n.Place"},
        {"name":"any","type":["int","string"]},{"name":"day","type":{"type":"int","logicalType":"date"}},
        {"name":"raw","type":"bytes"})");
    const auto schema =
        test::ok(Schema::compile(source_of(Type::avro, text, {{"n.Place", avro_record("", "n.Place")}})));
    CHECK(columns_text(*schema) == "id INTEGER, at JSON, any JSON, day TIMESTAMP, raw BLOB");
}

TEST_CASE("Avro: schema resolution") {
    const auto f = [](const std::string& reader, const std::string& writer, const std::string& want) {
        INFO(reader << " reads " << writer);
        CHECK(broken_rule(Type::avro, reader, writer) == want);
    };
    const auto types = [&f](const std::string& reader, const std::string& writer, const std::string& want) {
        f(avro_field(reader), avro_field(writer), want);
    };
    types(R"("double")", R"("int")", "");
    types(R"("bytes")", R"("string")", "");
    types(R"("int")", R"("long")", "$.a TYPE_MISMATCH");
    types(R"("int")", R"("boolean")", "$.a TYPE_MISMATCH");
    types(R"(["null","long"])", R"("int")", "");
    types(R"("int")", R"(["null","int"])", "$.a TYPE_MISMATCH");
    types(R"(["null","int"])", R"(["null","string"])", "$.a MISSING_UNION_BRANCH");
    types(R"(["null","R"])", R"(["R","null"])", "");
    types(R"({"type":"array","items":"int"})", R"({"type":"array","items":"long"})", "$.a[*] TYPE_MISMATCH");
    types(R"({"type":"fixed","name":"F","size":2})", R"({"type":"fixed","name":"F","size":3})",
          "$.a FIXED_SIZE_MISMATCH");
    const std::string both = R"({"type":"enum","name":"E","symbols":["X","Y"]})";
    types(R"({"type":"enum","name":"E","symbols":["X"]})", both, "$.a MISSING_ENUM_SYMBOLS");
    types(R"({"type":"enum","name":"E","symbols":["X"],"default":"X"})", both, "");
    const std::string decimal = R"({"type":"bytes","logicalType":"decimal","precision":9,"scale":)";
    types(decimal + "2}", decimal + "3}", "$.a DECIMAL_MISMATCH");
    f(avro_field(R"("int")"), avro_record(""), "$.a READER_FIELD_MISSING_DEFAULT_VALUE");
    f(avro_field(R"("int")", R"(,"default":0)"), avro_record(""), "");
    const auto with_default = [&f](const std::string& type, const std::string& value, bool is_valid) {
        f(avro_field(type, ",\"default\":" + value), avro_record(""),
          is_valid ? "" : "$.a READER_FIELD_MISSING_DEFAULT_VALUE");
    };
    with_default(R"("string")", "null", false);
    with_default(R"(["string","null"])", "null", true);
    with_default(R"("int")", "2147483648", false);
    with_default(R"("long")", R"("1")", false);
    with_default(R"({"type":"array","items":"int"})", "[1.5]", false);
    with_default(R"({"type":"enum","name":"E","symbols":["A"]})", R"("B")", false);
    with_default(avro_record(R"({"name":"n","type":"int"})", "Part"), "{}", false);
    with_default(avro_record(R"({"name":"n","type":"int"})", "Part"), R"({"n":1})", true);
    f(avro_field(R"("string")", R"(,"default":null)"), avro_field(R"("string")"), "");
    f(avro_field(R"("int")", R"(,"aliases":["b"])"), avro_record(R"({"name":"b","type":"int"})"), "");
    f(avro_record("", "Other"), avro_record(""), "$ NAME_MISMATCH");
    f(avro_record("", "moved.R"), avro_record(""), "");
}

// Zigzag, as Avro has it.
std::string avro_count(std::size_t count) {
    std::string bytes;
    for (count *= 2; count >= 128; count /= 128)
        bytes += static_cast<char>(count % 128 + 128);
    return bytes + static_cast<char>(count);
}

// limit: Schemas: an Avro or Protobuf value as JSON
// limit: Schemas: nesting in such a value
// limit: Schemas: growth of such a value
TEST_CASE("Avro: the size, the depth and the growth of a value are limited", "[large]") {
    const auto text = compiled(Type::avro, avro_field(R"("string")"));
    const auto of_size = [&text](std::size_t size) {
        return decoded(*text, avro_count(size) + std::string(size, 'x'));
    };
    CHECK(of_size(9'999'990).size() == 9'999'998);
    CHECK_THAT(of_size(30'000'000), ContainsSubstring("is larger than"));

    const auto chain = compiled(Type::avro, avro_field(R"(["null","R"])"));
    const auto of_depth = [&chain](std::size_t depth) { return decoded(*chain, std::string(depth - 1, '\2') + '\0'); };
    CHECK(of_depth(64).starts_with(R"({"a":{"a":)"));
    CHECK_THAT(of_depth(100'000), ContainsSubstring("deeper"));

    const auto nulls = compiled(Type::avro, avro_field(R"({"type":"array","items":"null"})"));
    CHECK(decoded(*nulls, avro_count(900) + '\0').size() == 4507);
    CHECK_THAT(decoded(*nulls, avro_count(1'000'000) + '\0'), ContainsSubstring("is larger than"));
}

}  // namespace
}  // namespace weir::schemas
