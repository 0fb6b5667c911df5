#include "dialect/envelope.h"

#include "shown.h"

#include <catch2/catch_test_macros.hpp>

using namespace weir;

TEST_CASE("envelopes: each element is one line") {
    const auto f = [](std::string body, std::string_view want, std::size_t bytes_max = 1000) {
        body.reserve(body.size() + record::JsonDecoder::padding_bytes);
        const auto path = record::parse_sql_path("$.m");
        REQUIRE(path);
        CHECK(dialect::test::shown(dialect::read_envelopes(body, *path, bytes_max)) == want);
    };
    f("", "");
    f(R"({"m":[]})", "");
    f(R"({"x":1,"m":[ {"a":"]\""} , 7 ]})", "{\"a\":\"]\\\"\"}\n7\n");
    f("{\"m\":[{\n\"a\":1\n}]}\n{\"m\":[{}]}", "{ \"a\":1 }\n{}\n");
    f(R"({"m":{}} {"m":[{}]})", "\n{}\ndead 0: {\"m\":{}}\n");
    f(R"({"m":[{},]})", "\ndead 0: {\"m\":[{},]}\n");
    f(R"({"m":[{}]} {"m":[)", "{}\n\ndead 1: {\"m\":[\n");
    f("]", "\ndead 0: ]\n");
    f(R"({"m":[{},{}]})", "{}\n{}\n", 6);
    f(R"({"m":[{},{}]})", "too_large", 5);
}
