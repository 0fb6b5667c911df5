#include "schemas/stream_schemas.h"

#include "unit/schemas/compiled.h"

#include <catch2/catch_test_macros.hpp>

#include <string>

namespace weir::schemas {
namespace {

using namespace std::string_literals;

TEST_CASE("a stream reads only the ids of its subject, from the offsets at which it got them") {
    const auto registered = make_stream_schemas("s-value", 7, {{7, source_of(Type::avro, R"("int")"), {10, 0}}});
    const std::string value = "\0\0\0\0\x07\x04"s;
    std::string json;
    CHECK(!registered->to_json(value, 0, 9, json));
    CHECK(!registered->to_json("\0\0\0\0\x08\x04"s, 0, 10, json));
    CHECK(!registered->to_json("{}", 0, 10, json));
    CHECK(registered->to_json(value, 0, 10, json));
    CHECK(registered->to_json(value, 1, 0, json));
    CHECK(registered->to_json(value, 2, 0, json));
    CHECK(registered->to_json(value, -1, 0, json));
    CHECK(json == "2");
    CHECK(registered->takes_plain_json().error().code == Errc::unsupported);
}

TEST_CASE("an event is validated by the version that it names, or else by the latest") {
    const auto registered = make_stream_schemas(
        "s-value", 2, {{1, source_of(Type::json, "{}")}, {2, source_of(Type::json, R"({"required":["a"]})")}});
    CHECK(registered->validate("\0\0\0\0\x01{}"s, "{}"));
    CHECK(!registered->validate("\0\0\0\0\x02{}"s, "{}"));
    CHECK(!registered->validate("{}", "{}"));
}

}  // namespace
}  // namespace weir::schemas
