#include "base/protobuf.h"

#include "unit/schemas/compiled.h"

#include <catch2/catch_test_macros.hpp>
#include <catch2/matchers/catch_matchers_string.hpp>

#include <string>

namespace weir::schemas {
namespace {

using Catch::Matchers::ContainsSubstring;
using namespace std::string_literals;

std::string proto3(const std::string& fields, const std::string& more = "") {
    return "syntax = \"proto3\"; package p; import \"google/protobuf/timestamp.proto\"; "
           "import \"google/protobuf/wrappers.proto\"; message M { " +
           fields + " } " + more;
}

TEST_CASE("Protobuf: values become JSON") {
    const auto f = [](const std::string& fields, const std::string& body, const std::string& want) {
        INFO(fields);
        CHECK(decoded(*compiled(Type::protobuf, proto3(fields, "enum E { X = 0; Y = 1; }")), "\0"s + body) == want);
    };
    const std::string minus_one = "\x08\xFF\xFF\xFF\xFF\xFF\xFF\xFF\xFF\xFF\x01";
    f("int32 a_b = 1; string s = 2; bool t = 3; E e = 4; repeated int32 r = 5; M m = 6; optional int32 o = 7;", "",
      R"({"a_b":0,"s":"","t":false,"e":"X","r":[]})");
    f("int32 a = 1;", minus_one, R"({"a":-1})");
    f("uint64 a = 1;", minus_one, R"({"a":"18446744073709551615"})");
    f("uint64 a = 1;", "\x08\x05", R"({"a":5})");
    f("sint64 a = 1;", "\x08\x05", R"({"a":-3})");
    f("sfixed32 a = 1; float b = 2;", "\x0D\xFF\xFF\xFF\xFF\x15\xCD\xCC\x8C\x3F", R"({"a":-1,"b":1.1})");
    f("bytes a = 1;", "\x0A\x01\xFF", R"({"a":"/w=="})");
    f("repeated E a = 1;", "\x08\x01\x0A\x02\0\x07"s, R"({"a":["Y","X",7]})");
    f("int32 a = 1; int32 b = 2;", "\x10\x01\x08\x02\x18\x09\x10\x03", R"({"a":2,"b":3})");
    f("oneof o { int32 a = 1; int32 b = 2; }", "\x10\x01\x08\0"s, R"({"a":0})");
    f("optional int32 a = 1; optional int32 b = 2; M m = 3;", "\x1A\x02\x08\x01\x1A\x02\x10\x02",
      R"({"m":{"a":1,"b":2}})");
    f("map<int32, string> a = 1;", "\x0A\x05\x08\x07\x12\x01x\x0A\0"s, R"({"a":{"7":"x","0":""}})");
    f("google.protobuf.Timestamp a = 1;", "\x0A\x04\x08\x01\x10\x05", R"({"a":"1970-01-01T00:00:01.000000005Z"})");
    f("google.protobuf.Int64Value a = 1;", "\x0A\0"s, R"({"a":0})");
    f("int32 a = 1;", "\x0A\x01x", "$.a: the value is not encoded as int32");
    f("repeated M a = 1; string s = 2;", "\x0A\x03\x12\x01\xFF", "$.a[0].s: the string is not UTF-8");
    f("string a = 1;", "\x0A\x05x", "$: the message is cut off, or is not Protobuf");
}

std::string length_field(std::uint32_t number, const std::string& bytes) {
    std::string field;
    protobuf::Writer(field).bytes(number, bytes);
    return field;
}

TEST_CASE("Protobuf: Google's types have their JSON form, except by the first mapping") {
    const auto f = [](const std::string& field, const std::string& body, const std::string& want,
                      const std::string& column, const std::string& first) {
        INFO(field);
        std::string imports;
        for (const char* file :
             {"protobuf/struct", "protobuf/duration", "protobuf/field_mask", "protobuf/any", "rpc/code"})
            imports += "import \"google/" + std::string(file) + ".proto\";";
        Source source = source_of(Type::protobuf, proto3("google." + field + " a = 1;", imports));
        const auto schema = test::ok(Schema::compile(source));
        CHECK(decoded(*schema, "\0"s + body) == "{\"a\":" + want + "}");
        CHECK(columns_text(*schema) == "a " + column);
        source.mapping = Mapping::first;
        CHECK_THAT(decoded(*test::ok(Schema::compile(source)), "\0"s + body), ContainsSubstring(first));
    };
    const auto in = length_field;
    const std::string list = in(6, in(1, "\x08\0"s) + in(1, "\x20\x01") + in(1, in(3, "x")));
    f("protobuf.Struct", in(1, in(1, in(1, "k") + in(2, list))), R"({"k":[null,true,"x"]})", "JSON",
      R"({"fields":{"k")");
    f("protobuf.Value", in(1, "\x20\x01" + in(3, "x")), R"("x")", "JSON", "string_value");
    f("protobuf.Duration", in(1, "\x08\x03\x10\xC0\x84\x3D"), R"("3.001s")", "TEXT", R"({"seconds":3,)");
    f("protobuf.FieldMask", in(1, in(1, "a.b") + in(1, "c")), R"("a.b,c")", "TEXT", "paths");
    f("protobuf.Any", in(1, in(1, "x/p.M") + in(2, in(1, ""))), R"({"@type":"x/p.M","a":{}})", "JSON", "type_url");
    f("protobuf.Any", in(1, in(1, "x/q") + in(2, "\xFF")), R"({"@type":"x/q","value":"/w=="})", "JSON", "type_url");
    f("protobuf.UInt64Value", in(1, "\x08\x80\x80\x80\x80\x80\x80\x80\x80\x80\x01"), R"("9223372036854775808")", "ANY",
      ":9223372036854775808}");
    f("rpc.Code", "\x08\x05", R"("NOT_FOUND")", "TEXT", "is not encoded as");
    f("rpc.Code", "", R"("OK")", "TEXT", "{}");
    f("type.DayOfWeek", "\x08\x02", R"("TUESDAY")", "TEXT", R"({"a":2})");
    f("type.Date", in(1, "\x10\x03"), R"({"year":0,"month":3,"day":0})", "JSON", R"("EAM=")");
    f("other.Kind", "\x08\x02", "2", "ANY", "is not encoded as");
    f("other.Kind", in(1, "\xFF"), R"("/w==")", "ANY", R"("/w==")");
}

TEST_CASE("Protobuf: a map before nested messages leaves their indexes as the sender has them") {
    const std::string map = "map<string, int32> tags = 1;";
    const std::string nested = "message Paid { int32 paid = 1; } message Refund { int32 refund = 1; }";
    const std::string descriptor = test::ok(protobuf_descriptor(source_of(Type::protobuf, proto3(map + nested))));
    const auto stored = compiled(Type::protobuf, test::ok(protobuf_text(source_of(Type::protobuf, descriptor))));
    CHECK(decoded(*stored, "\x04\0\x02\x08\x07"s) == R"({"paid":7})");
    CHECK(decoded(*stored, "\0"s + length_field(1, length_field(1, "k"))) == R"({"tags":{"k":0}})");
    const auto map_last = compiled(Type::protobuf, proto3(nested + map));
    CHECK(stored->normalised() == map_last->normalised());
    CHECK_FALSE(stored->has_indexes_of(*map_last));
    CHECK(stored->has_indexes_of(*compiled(Type::protobuf, proto3(map + nested))));
}

TEST_CASE("Protobuf: the message index selects the type") {
    const auto schema =
        compiled(Type::protobuf, proto3("", "message N { message Inner { int32 i = 1; } bool n = 1; }"));
    CHECK(decoded(*schema, "\x02\x02\x08\x01") == R"({"n":true})");
    CHECK(decoded(*schema, "\x04\x02\0\x08\x01"s) == R"({"i":1})");
    for (const char* index : {"", "\x02\x04", "\x02\x01", "\x7E\x02"})
        CHECK_THAT(decoded(*schema, index), ContainsSubstring("names no message"));
}

TEST_CASE("Protobuf: deep values and deep schemas are refused") {
    std::string value;
    for (int i = 0; i < 100; ++i) {
        std::string outer;
        protobuf::Writer(outer).bytes(1, value);
        value = outer;
    }
    CHECK_THAT(decoded(*compiled(Type::protobuf, proto3("M m = 1;")), "\0"s + value),
               ContainsSubstring("nested deeper"));
    std::string deep;
    for (int i = 0; i < 10'000; ++i)
        deep += "message M {";
    CHECK_THAT(refusal(Type::protobuf, deep), ContainsSubstring("nested deeper"));
    CHECK_THAT(refusal(Type::protobuf, proto3("int32 a;")), ContainsSubstring("line 1, column"));
    CHECK_THAT(refusal(Type::protobuf, proto3("Nothing a = 1;")),
               ContainsSubstring("p.M.a: \"Nothing\" is not defined"));
    CHECK_THAT(refusal(Type::protobuf, "message M { optional group G = 1 {} }"), ContainsSubstring("groups"));
}

TEST_CASE("Protobuf: text and descriptor are one schema") {
    const std::string text =
        proto3("// a note\n map<string, Part> parts = 2; google.protobuf.Timestamp at = 1; q.Q q = 3;",
               "import \"q.proto\"; message Part { optional int32 n = 1; }");
    const auto with_import = [](const std::string& own) {
        return source_of(Type::protobuf, own, {{"q.proto", "syntax = \"proto3\"; package q; message Q {}"}});
    };
    const std::string again = test::ok(protobuf_text(with_import(test::ok(protobuf_descriptor(with_import(text))))));
    const auto schema = test::ok(Schema::compile(with_import(text)));
    CHECK(test::ok(Schema::compile(with_import(again)))->normalised() == schema->normalised());
    CHECK(columns_text(*schema) == "at TIMESTAMP, parts JSON, q JSON");
}

TEST_CASE("Protobuf: compatibility") {
    const auto f = [](const std::string& reader, const std::string& writer, const std::string& want) {
        INFO(reader << " reads " << writer);
        CHECK(broken_rule(Type::protobuf, proto3(reader), proto3(writer)) == want);
    };
    f("int64 renamed = 1; string b = 2;", "int32 a = 1; bool c = 3;", "");
    f("string a = 1;", "int32 a = 1;", "p.M.a = 1 FIELD_TYPE_CHANGED");
    f("sint32 a = 1;", "int32 a = 1;", "p.M.a = 1 FIELD_TYPE_CHANGED");
    f("M a = 1;", "google.protobuf.Timestamp a = 1;", "p.M.a = 1 FIELD_TYPE_CHANGED");
    f("map<string, int32> b = 1;", "map<string, int64> a = 1;", "");
    f("map<string, int32> a = 1;", "map<string, string> a = 1;", "p.M.a = 1 FIELD_TYPE_CHANGED");
    f("int32 a = 1;", "repeated int32 a = 1;", "p.M.a = 1 FIELD_LABEL_CHANGED");
    f("oneof o { int32 a = 1; int32 b = 2; }", "int32 a = 1;", "");
    f("oneof o { int32 a = 1; int32 b = 2; }", "int32 a = 1; int32 b = 2;", "p.M.b = 2 MULTIPLE_FIELDS_MOVED_TO_ONEOF");
    f("oneof o { int32 a = 1; }", "oneof o { int32 a = 1; int32 b = 2; }", "p.M.b = 2 ONEOF_FIELD_REMOVED");
    CHECK(broken_rule(Type::protobuf, proto3(""), proto3("", "message N {}")) == "p.N MESSAGE_REMOVED");
    CHECK(broken_rule(Type::protobuf, "message M { required int32 a = 1; }", "message M {}") ==
          "M.a = 1 REQUIRED_FIELD_ADDED");
}

// limit: Schemas: values in a Protobuf message
TEST_CASE("Protobuf: a message has at most a million values", "[large]") {
    const auto schema = compiled(Type::protobuf, proto3("repeated int32 a = 1 [packed = false];"));
    const auto of_values = [&schema](int count) {
        std::string value = "\0"s;
        for (int i = 0; i < count; ++i)
            value += "\x08\x01";
        return decoded(*schema, value);
    };
    CHECK(of_values(999'990).size() == 1'999'987);
    CHECK_THAT(of_values(4'000'000), ContainsSubstring("more than a million values"));
}

}  // namespace
}  // namespace weir::schemas
