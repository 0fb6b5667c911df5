#include "adapters/meaning.h"

#include <catch2/catch_test_macros.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::adapters {
namespace {

TEST_CASE("meaning: a value that an encoder has changed is found, and one that its column rounds is not") {
    const auto f = [](Type type, record::Subtype subtype, auto value, const TargetType& to,
                      std::optional<std::string_view> read, const char* want) {
        MeaningCheck check;
        const bool agrees = check.agrees({"c", type, false, subtype}, store::Value::of(value), to, read);
        const std::vector<std::string> notes = check.take_notes();
        CHECK(std::string(!agrees ? "wrong" : notes.empty() ? "same" : "noted") == want);
    };
    using record::Subtype;
    using Text = std::string_view;
    f(Type::integer, Subtype::interval, std::int64_t{90'000}, {Domain::duration}, "90.000000", "same");
    f(Type::integer, Subtype::interval, std::int64_t{90'000}, {Domain::duration}, "90000", "wrong");
    f(Type::integer, Subtype::interval, std::int64_t{90'000}, {Domain::number}, "90000", "same");
    f(Type::integer, Subtype::none, std::int64_t{70'000}, {Domain::number}, "4464", "wrong");
    f(Type::integer, Subtype::none, std::int64_t{0}, {Domain::number}, std::nullopt, "wrong");
    f(Type::real, Subtype::none, 1.25, {Domain::number, "", 1}, "1.3", "noted");
    f(Type::real, Subtype::none, 1.25, {Domain::number, "", 1}, "1.4", "wrong");
    f(Type::real, Subtype::none, 0.1, {Domain::number, "", std::nullopt, 24}, "0.10000000149011612", "noted");
    f(Type::real, Subtype::none, 0.1, {Domain::number, "", std::nullopt, 53}, "0.10000000149011612", "wrong");
    f(Type::timestamp, Subtype::none, std::int64_t{-1}, {Domain::date}, "-86400", "noted");
    f(Type::timestamp, Subtype::none, std::int64_t{-1}, {Domain::date}, "0", "wrong");
    f(Type::timestamp, Subtype::none, std::int64_t{1'500}, {Domain::instant, "", 6}, "3601.5", "wrong");
    f(Type::text, Subtype::time, Text("01:02:03.5"), {Domain::time_of_day}, "3723.5", "same");
    f(Type::json, Subtype::none, Text(R"({"b":1,"a":2})"), {Domain::json}, R"({"a": 2, "b": 1})", "same");
    f(Type::json, Subtype::none, Text("[1]"), {Domain::json}, R"("[1]")", "wrong");
    f(Type::text, Subtype::none, Text("10.0.0.1"), {Domain::other}, "", "noted");
}

TEST_CASE("meaning: an unsound pair of types stops a sink, and only warns one from before format 8") {
    Sink sink;
    const Column number{"n", Type::integer};
    CHECK(check_pair(sink, number, "n", {Domain::number}).value().empty());
    CHECK(!check_pair(sink, number, "n", {Domain::duration}).value().empty());
    CHECK(check_pair(sink, number, "n", {Domain::time_of_day}).error().code == Errc::unsupported);
    sink.created_in = Format::v7;
    CHECK(!check_pair(sink, number, "n", {Domain::time_of_day}).value().empty());
}

}  // namespace
}  // namespace weir::adapters
