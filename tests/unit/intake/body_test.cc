#include "intake/body.h"

#include "support/packed.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::intake {
namespace {

TEST_CASE("a body without its coding, within a bound") {
    const std::string text(2000, 'a');
    CHECK(inflated(weir::test::gzipped(text), Coding::gzip, 2000).value() == text);
    const auto larger = inflated(weir::test::gzipped(text), Coding::gzip, 1024);
    REQUIRE_FALSE(larger);
    CHECK(larger.error().code == weir::Errc::too_large);
    CHECK(larger.error().detail.find("1 KiB inflated") != std::string::npos);
    CHECK(
        inflated(text, Coding::zstd, 2000).error().detail.starts_with("Content-Encoding is zstd, and the body is not"));
}

TEST_CASE("Bodies without an event") {
    using record::BodyShape;
    for (const char* body : {"", " \r\n", "\xEF\xBB\xBF", "[]", "\xEF\xBB\xBF [\n] \n"}) {
        INFO(body);
        CHECK(is_empty_body(BodyShape::json, body));
        CHECK(is_empty_body(BodyShape::cloudevents, body));
        CHECK(is_empty_body(BodyShape::ndjson, body) == (std::string_view(body).find('[') == std::string_view::npos));
    }
    for (const char* body : {"[", "]", "[}", "[,]", "[[]]", "[]]", "[][]", "{}", "[{}]", "x"}) {
        INFO(body);
        CHECK_FALSE(is_empty_body(BodyShape::json, body));
    }
}

TEST_CASE("Bodies without a type are looked at") {
    CHECK(looks_like_json("{}"));
    CHECK(looks_like_json(" \r\n\t[1]"));
    CHECK(looks_like_json("\xEF\xBB\xBF{}"));
    CHECK_FALSE(looks_like_json(""));
    CHECK_FALSE(looks_like_json("a=b"));
    CHECK_FALSE(looks_like_json("  "));
    CHECK(json_hint("{\"a\":1}\n{\"a\":2}\n").find("x-ndjson") != std::string_view::npos);
    CHECK(json_hint("{\"a\":1}{\"a\":2}").find("--data-binary") != std::string_view::npos);
    CHECK(json_hint("{\"a\":1}").empty());
    CHECK(json_hint("{\"a\":{\"b\":1},").empty());
    CHECK(json_hint(std::string(1'000'000, '}')).empty());
}

TEST_CASE("a body without a type may have several objects") {
    const auto f = [](std::string body, record::BodyShape shape, const std::string& changed = "") {
        INFO(body);
        const std::string want = changed.empty() ? body : changed;
        CHECK(settle_shape(body) == shape);
        CHECK(body == want);
    };
    using enum record::BodyShape;
    f("{}\n", json);
    f("[{},\n{}]", json);
    f("{\"a\":\n{}\n}", json);
    f(R"({"a":"}{"})", json);
    f("{}{", json);
    f("{}\r\n{}", ndjson);
    f("{}\nbroken", ndjson);
    f("{broken\n{}\n{}", ndjson);
    f(R"({"a":"\"}{"}{"b":{}})", json, R"([{"a":"\"}{"},{"b":{}}])");
    f("{\n}\n{\n}\n", json, "[{\n}\n,{\n}]");
}

}  // namespace
}  // namespace weir::intake
