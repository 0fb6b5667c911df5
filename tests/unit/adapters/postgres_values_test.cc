#include "adapters/postgres_values.h"

#include <catch2/catch_test_macros.hpp>

#include <cstdint>
#include <string>
#include <string_view>

namespace weir::adapters {
namespace {

TEST_CASE("values are written for the type of PostgreSQL's column") {
    const auto f = [](Type from, auto value, const char* to, const char* want) {
        std::string out;
        if (!append_postgres_value(out, from, store::Value::of(value), PostgresType::named(to))) out = "(null)";
        CHECK(out == want);
    };
    using Text = std::string_view;
    f(Type::json, Text(R"( ["a", null, "b\"]\\", {"c":"}"}])"), "_text", R"({"a",NULL,"b\"]\\","{\"c\":\"}\"}"})");
    f(Type::json, Text("[[1,2.0],[true,4]]"), "_int4", R"({{"1","2"},{"1","4"}})");
    f(Type::json, Text("[0.12345678901234567890123]"), "_numeric", R"({"0.12345678901234567890123"})");
    f(Type::json, Text(R"([[1],"a"])"), "_jsonb", R"({"[1]","\"a\""})");
    f(Type::json, Text("[]"), "_text", "{}");
    f(Type::text, Text("{a,b}"), "_text", "{a,b}");
    f(Type::json, Text(R"("7")"), "int8", "7");
    f(Type::json, Text("null"), "uuid", "(null)");
    f(Type::json, Text(R"("a")"), "text", R"("a")");
    f(Type::text, Text("a"), "jsonb", R"("a")");
    f(Type::text, Text("[1]"), "jsonb", "[1]");
    f(Type::text, Text("a\\b"), "bytea", "\\x615c62");
    f(Type::json, Text(R"(["Af8=", "", "abc"])"), "_bytea", R"({"\\x01ff","\\x","\\x616263"})");
    f(Type::real, 5.0, "int4", "5");
    f(Type::real, 1e15, "int8", "1000000000000000");
    f(Type::real, 5.5, "int4", "5.5");
    f(Type::real, 5.0, "text", "5.0");
    f(Type::boolean, std::int64_t{1}, "int2", "1");
    f(Type::timestamp, std::int64_t{1500}, "int8", "1500");
    f(Type::timestamp, std::int64_t{1500}, "jsonb", R"("1970-01-01T00:00:01.500Z")");
    f(Type::integer, std::int64_t{1'700'000'000}, "timestamptz", "2023-11-14T22:13:20.000Z");
}

}  // namespace
}  // namespace weir::adapters
