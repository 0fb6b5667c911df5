#include "cli/produce/json_events.h"

#include <catch2/catch_test_macros.hpp>

#include <string>

namespace weir::cli {
namespace {

// "line: event" each, fed `step` bytes at a time; "!why" behind what came before an error.
std::string events_of(const std::string& text, std::size_t step) {
    EventLines lines;
    JsonEvents events(lines);
    Status done;
    for (std::size_t at = 0; at < text.size() && done; at += step)
        done = events.feed(std::string_view(text).substr(at, step));
    if (done) done = events.finish();
    const LineBatch all = lines.take(1'000'000, SIZE_MAX, true);
    std::string out, body = all.body;
    for (const std::int64_t line : all.lines) {
        out += std::to_string(line) + ": " + body.substr(0, body.find('\n') + 1);
        body.erase(0, body.find('\n') + 1);
    }
    return done ? out : out + "!" + done.error().detail;
}

std::string events_of(const std::string& text) {
    const std::string whole = events_of(text, text.size() + 1);
    for (const std::size_t step : {1u, 2u, 3u, 7u}) {
        INFO(text << " in steps of " << step);
        CHECK(events_of(text, step) == whole);
    }
    return whole;
}

TEST_CASE("events are found whatever the layout of the JSON") {
    CHECK(events_of("{\"a\":1}\r\n\n  {\"a\":2} \n{\"a\":3}") == "1: {\"a\":1}\n3: {\"a\":2}\n4: {\"a\":3}\n");
    CHECK(events_of("{\n  \"a\": 1,\n  \"b\": [\n    {\"c\": \"x y\"}\n  ]\n}\n{\n  \"a\": 2\n}\n") ==
          "1: {\"a\": 1,\"b\": [{\"c\": \"x y\"}]}\n7: {\"a\": 2}\n");
    CHECK(events_of("[\n {\"a\":1},\n {\"a\":2}\n]\n") == "2: {\"a\":1}\n3: {\"a\":2}\n");
    CHECK(events_of("[{\"a\":[1,{}]},{\"a\":2},]") == "1: {\"a\":[1,{}]}\n1: {\"a\":2}\n");
    CHECK(events_of("[]").empty());
    CHECK(events_of("[{}]\n[{\"a\":1}]{\"a\":2}\n") == "1: {}\n2: {\"a\":1}\n2: {\"a\":2}\n");
    CHECK(events_of("{\"a\":\"}{\"}{\"a\":2} {\"a\":3}\n{\"a\":4}\n") ==
          "1: {\"a\":\"}{\"}\n1: {\"a\":2}\n1: {\"a\":3}\n2: {\"a\":4}\n");
    CHECK(events_of("{\"a\":1}\r{\"a\":2}\r") == "1: {\"a\":1}\n1: {\"a\":2}\n");
    CHECK(events_of("{\"a\":{\"b\":1}\n}\n{\n}\n") == "1: {\"a\":{\"b\":1}}\n3: {}\n");
}

TEST_CASE("a line that is no event stays one, and harms no other") {
    CHECK(events_of("nope\n[]\n1\n{\"a\":1}\n") == "1: nope\n2: []\n3: 1\n4: {\"a\":1}\n");
    for (const std::string broken : {"{\"a\":1,", "{\"a\":[1,", "{\"a\":\"x", "{\"a\"", "{\"a\":{\"b\":1}",
                                     "{\"a\":1,}", "{\"a\":1}}", "{\"a\":1} x", "{a:1}", "[1,2]", "{\"a\":tru"})
        CHECK(events_of(broken + "\n{\"a\":2}\n{\"a\":3}\n") == "1: " + broken + "\n2: {\"a\":2}\n3: {\"a\":3}\n");
    CHECK(events_of("{\"a\":1}\n{\"a\":") == "1: {\"a\":1}\n2: {\"a\":\n");
}

TEST_CASE("no part of a broken event is taken for an event") {
    CHECK(events_of("{\n  \"a\": 1,,\n  \"b\": [\n    {\"c\": 1}\n  ]\n}\n{\"a\":2}\n") ==
          "1: {\r  \"a\": 1,,\r  \"b\": [\r    {\"c\": 1}\r  ]\r}\n7: {\"a\":2}\n");
    // Joined by a space it would be valid, and say something else.
    CHECK(events_of("{\"a\":\"x\n  y\"}\n{\"a\":2}\n") == "1: {\"a\":\"x\r  y\"}\n3: {\"a\":2}\n");
}

TEST_CASE("an array that is broken or cut off is an error that names the line") {
    CHECK(events_of("[\n{\"a\":1},\n{\"a\":2,}\n]") == "2: {\"a\":1}\n!line 3: the JSON array is broken here");
    CHECK(events_of("[{\"a\":1},\n5]") == "1: {\"a\":1}\n!line 2: the JSON array is broken here");
    CHECK(events_of("[{\"a\":1},\n{\"a\":") ==
          "1: {\"a\":1}\n!line 2: the JSON array is never closed; is the file cut off?");
}

TEST_CASE("a quiet input gives the lines that are whole") {
    EventLines lines;
    JsonEvents events(lines);
    REQUIRE(events.feed("{\"a\":1}\nnope\n{\"a\":"));
    REQUIRE(events.settle());
    CHECK(lines.take(10, 1000, true).body == "{\"a\":1}\nnope\n");
    REQUIRE(events.feed("2}\nlast\n"));
    REQUIRE(events.settle());
    CHECK(lines.take(10, 1000, true).body == "{\"a\":2}\nlast\n");
}

}  // namespace
}  // namespace weir::cli
