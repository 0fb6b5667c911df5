#include "dialect/loki.h"

#include "pushed.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::dialect::test {
namespace {

std::string event_of_line(std::string_view members) {
    return concat(R"({"timestamp":"1970-01-01T00:00:01.000000002Z","message":"paid")", members, "}\n");
}

std::string loki_stream_of(std::string_view labels, const std::string& metadata = {}) {
    const std::string time = bytes_at(1, varint_at(1, 1) + varint_at(2, 2));
    return bytes_at(2, time + bytes_at(2, "paid") + metadata) + bytes_at(1, labels);
}

TEST_CASE("loki: labels are read as Go quotes them") {
    const auto f = [](std::string_view labels) {
        return shown_without_ids(read_loki_protobuf(bytes_at(1, loki_stream_of(labels)), 1000));
    };
    CHECK(f("{}") == event_of_line(""));
    CHECK(f(R"( { b = "},", "a.b"="\"\\\n\x41\u00e9", } )") == event_of_line(R"(,"a.b":"\"\\\u000aAé","b":"},")"));
    CHECK(f(R"({message="m"})") == event_of_line(R"(,"label_message":"m")"));
    for (const char* bad : {"", "{", "{}x", "{a=1}", R"({="1"})", R"({a="1" b="2"})", R"({a="1",a="2"})", R"({a="\q"})",
                            R"({a="\u12"})", R"({a="\)"})
        CHECK(f(bad) == only_dead(loki_stream_of(bad)));
}

TEST_CASE("loki: both encodings give the same events, and equal lines get different ids") {
    const std::string stream = bytes_at(1, loki_stream_of(R"({a="1", b="2"})", label_at(3, "a", "3")));
    const std::string json = R"({"values":[["1000000002","paid",{"a":"3"}]],"stream":{"b":2,"a":"1","c":null}})";
    CHECK(shown_without_ids(read_loki_protobuf(stream, 1000)) == event_of_line(R"(,"a":"1","b":"2","metadata_a":"3")"));
    const std::string once = shown(read_loki_protobuf(stream, 1000));
    const std::string twice = shown(read_loki_protobuf(stream + stream, 1000));
    CHECK(twice == shown(read_loki_json(concat(R"({"streams":[)", json, ',', json, "]}"), 1000)));
    CHECK(twice.starts_with(once));
    CHECK(twice.size() == 2 * once.size());
    CHECK(twice != once + once);
    CHECK(shown(read_loki_protobuf(stream + stream, twice.size() - 1)) == "too_large");
}

TEST_CASE("loki: a dead letter is the smallest part that cannot be read") {
    const auto f = [](const std::string& json) { return shown_without_ids(read_loki_json(json, 1000)); };
    const std::string good = R"(["1000000002","paid"])";
    for (const char* bad : {"7", "[]", R"(["1.5","x"])", R"(["1",2])", R"(["1","x",[]])", R"(["1","x",{},4])"})
        CHECK(f(concat(R"({"streams":[{"values":[)", bad, ',', good, "]}]}")) ==
              concat('\n', event_of_line(""), "dead 0: ", bad, '\n'));
    for (const char* bad : {R"({"entries":[]})", R"({"stream":7,"values":[]})", R"({"values":[],"values":[]})"})
        CHECK(f(concat(R"({"streams":[)", bad, "]}")) == only_dead(bad));
    for (const char* bad : {"{}", "[]", R"({"streams":[]}x)", R"({"streams":[{"values":[["1","x"]]})"})
        CHECK(f(bad) == only_dead(bad));
    CHECK(f(R"({"streams":[]})").empty());
    for (const std::string& bad : {bytes_at(2, "no time"), bytes_at(1, varint_at(1, 1'700'000'000'000))})
        CHECK(shown(read_loki_protobuf(bytes_at(1, bytes_at(1, "{}") + bytes_at(2, bad)), 1000)) == only_dead(bad));
}

}  // namespace
}  // namespace weir::dialect::test
