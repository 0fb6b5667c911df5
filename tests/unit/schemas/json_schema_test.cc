#include "unit/schemas/compiled.h"

#include <catch2/catch_test_macros.hpp>
#include <catch2/matchers/catch_matchers_string.hpp>

#include <string>

namespace weir::schemas {
namespace {

using Catch::Matchers::ContainsSubstring;

std::string violation(const std::string& schema, const std::string& json) {
    const Status valid = compiled(Type::json, schema)->validate(json);
    return valid ? "" : valid.error().detail;
}

TEST_CASE("JSON Schema: each keyword accepts one value and refuses its neighbour") {
    const auto f = [](const std::string& schema, const std::string& good, const std::string& bad,
                      const std::string& want) {
        INFO(schema);
        CHECK(violation(schema, good).empty());
        CHECK_THAT(violation(schema, bad), ContainsSubstring(want));
    };
    f(R"({"type":"integer"})", "1.0", "1.5", "$: 1.5 is not of type integer");
    f(R"({"type":["string","null"]})", "null", "{}", "the object is not of type string or null");
    f(R"({"enum":[1,{"a":1,"b":2}]})", R"({"b":2.0,"a":1})", R"("1")", "is not one of the values");
    f(R"({"const":"\u00e9"})", R"("é")", R"("e")", "is not one of the values");
    f(R"({"maximum":9007199254740992})", "9007199254740992", "9007199254740993", "violates maximum");
    f(R"({"exclusiveMinimum":0})", "0.1", "0", "0 violates exclusiveMinimum 0");
    f(R"({"exclusiveMaximum":true,"maximum":3})", "2", "3", "violates exclusiveMaximum 3");
    f(R"({"multipleOf":0.01})", "19.99", "0.075", "violates multipleOf");
    f(R"({"maxLength":2})", R"("éé")", R"("abc")", "violates maxLength 2");
    f(R"({"pattern":"^\\u00e9+$"})", R"("éé")", R"("e")", "violates pattern");
    f(R"({"items":{"properties":{"a b":{"minimum":0}}}})", "[{}]", R"([{},{"a b":-1}])", R"($[1]."a b": -1 violates)");
    f(R"({"items":[{"type":"string"}],"additionalItems":false})", R"(["a"])", R"(["a",1])", "$[1]");
    f(R"({"prefixItems":[true],"items":{"type":"null"}})", "[1,null]", "[1,2]", "$[1]");
    f(R"({"minItems":1})", "[0]", "[]", "violates minItems 1");
    f(R"({"uniqueItems":true})", R"([1,"1"])", "[1,2,1.0]", "violates uniqueItems");
    f(R"({"contains":{"const":2}})", "[1,2]", "[1]", "violates contains");
    f(R"({"required":["a","b"]})", R"({"b":1,"a":null})", R"({"a":1,"a":2})", "$.b: this required member is missing");
    f(R"({"maxProperties":0})", "{}", R"({"a":1})", "violates maxProperties");
    f(R"({"patternProperties":{"^x":true},"additionalProperties":false})", R"({"x1":1})", R"({"y":1})",
      "$.y: the schema does not allow this member");
    f(R"({"propertyNames":{"maxLength":1}})", R"({"a":1})", R"({"ab":1})", "$.ab");
    f(R"({"dependencies":{"a":["b"]}})", R"({"b":1})", R"({"a":1})", "$.b: this required member");
    f(R"({"dependentSchemas":{"a":{"minProperties":2}}})", R"({"b":1})", R"({"a":1})", "minProperties");
    f(R"({"allOf":[{"minimum":1},{"maximum":2}]})", "2", "3", "maximum");
    f(R"({"anyOf":[{"type":"null"},{"minimum":1}]})", "1", "0", "violates anyOf");
    f(R"({"oneOf":[{"minimum":1},{"minimum":2}]})", "1", "2", "violates oneOf");
    f(R"({"not":{"type":"null"}})", "0", "null", "violates not");
    f(R"({"if":{"minimum":0},"then":{"maximum":5},"else":{"const":-1}})", "-1", "6", "maximum");
    f(R"({"$defs":{"a/b":{"type":"null"}},"items":{"$ref":"#/$defs/a~1b"}})", "[null]", "[0]", "$[0]");
    f(R"({"type":"array","items":{"$ref":"#"}})", "[[[]]]", "[[0]]", "$[0][0]");
}

// limit: Schemas: steps to validate an event
TEST_CASE("JSON Schema: endless and exponential schemas end") {
    CHECK_THAT(violation(R"({"not":{"$ref":"#"}})", "1"), ContainsSubstring("too many steps"));
    std::string definitions = R"("d0":false)";
    for (int i = 1; i < 60; ++i) {
        const std::string below = R"({"$ref":"#/$defs/d)" + std::to_string(i - 1) + "\"}";
        definitions += ",\"d" + std::to_string(i) + R"(":{"anyOf":[)" + below + "," + below + "]}";
    }
    const std::string doubling = R"({"$ref":"#/$defs/d59","$defs":{)" + definitions + "}}";
    CHECK_THAT(violation(doubling, "1"), ContainsSubstring("too many steps"));
    CHECK(broken_rule(Type::json, doubling, doubling).empty());
}

TEST_CASE("JSON Schema: what cannot be checked is refused") {
    const auto f = [](const std::string& text, const std::string& want) {
        CHECK_THAT(refusal(Type::json, text), ContainsSubstring(want));
    };
    f(R"({"unevaluatedProperties":false})", "unevaluatedProperties is not supported");
    f(R"({"$ref":"other.json"})", "nor one of its registered references");
    f(R"x({"pattern":"(?=a)"})x", "no lookarounds");
    f(R"({"type":"text"})", "type must be null, boolean");
    f(R"({"properties":{"a":1}})", "a must be of type object");
    f(R"({"minimum":"1"})", "minimum must be of type number");
    f("[]", "the schema must be of type object");
}

TEST_CASE("JSON Schema: references, and the columns of properties") {
    const std::string text = R"({"properties":{"n":{"$ref":"common#/$defs/n"},"x":{"type":["number","null"]},
        "at":{"anyOf":[{"type":"null"},{"type":"string","format":"date-time"}]},"e":{"enum":["a"]},"o":{}}})";
    const auto schema =
        test::ok(Schema::compile(source_of(Type::json, text, {{"common", R"({"$defs":{"n":{"type":"integer"}}})"}})));
    CHECK(columns_text(*schema) == "n INTEGER, x REAL, at TIMESTAMP, e TEXT, o JSON");
    CHECK(!schema->validate(R"({"n":"1"})"));
}

TEST_CASE("JSON Schema: compatibility") {
    const auto f = [](const std::string& reader, const std::string& writer, const std::string& want) {
        INFO(reader << " reads " << writer);
        CHECK(broken_rule(Type::json, reader, writer) == want);
    };
    const std::string closed = R"({"additionalProperties":false})";
    const std::string closed_a = R"({"additionalProperties":false,"properties":{"a":{"type":"integer"}}})";
    f(R"({"type":"number","title":"new"})", R"({"type":"integer"})", "");
    f(R"({"type":"integer"})", R"({"type":"number"})", "$ TYPE_NARROWED");
    f(R"({"enum":[1,2]})", R"({"const":1})", "");
    f(R"({"enum":[1]})", R"({"enum":[1,2]})", "$ ENUM_NARROWED");
    f(R"({"enum":[1]})", "{}", "$ ENUM_ADDED");
    f(R"({"minimum":0})", R"({"exclusiveMinimum":0})", "");
    f(R"({"exclusiveMinimum":0})", R"({"minimum":0})", "$ BOUND_NARROWED");
    f(R"({"items":{"maxLength":2}})", R"({"items":{"maxLength":3}})", "$[*] BOUND_NARROWED");
    f(R"({"required":["a"]})", "{}", "$.a REQUIRED_PROPERTY_ADDED");
    f(closed_a, closed, "");
    f(closed, closed_a, "$.a PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL");
    f(R"({"properties":{"a":{"type":"null"}}})", "{}", "$.a PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL");
    f(closed, "{}", "$ ADDITIONAL_PROPERTIES_NARROWED");
    f(R"({"pattern":"a"})", R"({"pattern":"b"})", "$ KEYWORD_CHANGED");
    const std::string code = R"({"type":"string","pattern":"a"})";
    const auto or_null = [](const std::string& rule) {
        return R"({"anyOf":[)" + rule + R"(,{"type":"null"}],"default":null})";
    };
    f(R"({"type":"string"})", code, "");
    f(code, R"({"type":"string"})", "$ KEYWORD_CHANGED");
    f(or_null(code), code, "");
    f(or_null(R"({"type":"string"})"), or_null(code), "");
    f(or_null(code), or_null(R"({"type":"string"})"), "$ KEYWORD_CHANGED");
    f(R"({"type":["string","null"],"pattern":"a"})", or_null(code), "");
    f(R"({"minimum":0})", R"({"minimum":0,"multipleOf":2,"uniqueItems":true,"not":{"const":4}})", "");
    f(closed, R"({"additionalProperties":false,"patternProperties":{"a":{}}})", "$ KEYWORD_CHANGED");
    f(R"({"items":false})", R"({"items":false,"prefixItems":[{}]})", "$ KEYWORD_CHANGED");
    const std::string any_of = R"({"anyOf":[{"$ref":"#/$defs/a"}],"$defs":{"a":{"type":)";
    f(any_of + R"("null","title":"t"}}})", any_of + R"("null"}}})", "");
    f(any_of + R"("null"}}})", any_of + R"("string"}}})", "$ BRANCH_MISSING");
    const std::string text = R"({"type":"string"})", listed = R"({"type":["string","null"]})";
    for (const std::string name : {"anyOf", "oneOf"}) {
        const std::string optional = "{\"" + name + R"(":[{"type":"string"},{"type":"null"}]})";
        f(optional, text, "");
        f(text, optional, "$ TYPE_NARROWED");
        f(optional, listed, "");
        f(listed, optional, "");
        f(optional, R"({"type":["string","integer"]})", "$ TYPE_NARROWED");
        f(R"({"anyOf":[{"type":"null"},{"type":"integer"},{"type":"string"}]})", optional, "");
        f(optional, R"({"anyOf":[{"type":"null"},{"type":"integer"}]})", "$ BRANCH_MISSING");
    }
    f(R"({"anyOf":[{"type":"string","maxLength":3},{"type":"null"}]})", text, "$ BOUND_NARROWED");
    f(R"({"anyOf":[{"type":"string"},{"type":"null"}],"maxLength":3})", text, "$ BOUND_NARROWED");
    const std::string overlapping = R"({"oneOf":[{"type":"integer"},{"type":"number"}]})";
    f(overlapping, overlapping, "");
    f(overlapping, R"({"type":"integer"})", "$ BRANCH_AMBIGUOUS");
    const std::string chain = R"({"type":"object","properties":{"next":{"anyOf":[{"$ref":"#"},{"type":"null"}]},"n":)";
    f(chain + listed + "}}", chain + text + "}}", "");
    f(chain + text + "}}", chain + listed + "}}", "$.n TYPE_NARROWED");
    CHECK_THAT(compiled(Type::json, "{}")->cannot_read(*compiled(Type::avro, R"("int")")).at(0),
               ContainsSubstring("SCHEMA_TYPE_CHANGED"));
}

}  // namespace
}  // namespace weir::schemas
