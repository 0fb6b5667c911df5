#include "kafka/wire.h"

#include "kafka/requests.h"

#include <catch2/catch_test_macros.hpp>

#include <string>
#include <vector>

namespace weir::kafka {
namespace {

using namespace std::string_literals;

std::string written_sample(bool is_flexible) {
    Writer out(0, is_flexible);
    out.string("ab");
    out.string_or_null("");
    out.bytes("c");
    out.topics(std::vector<Topic<std::int32_t>>{{"t", {258}}}, [&out](std::int32_t partition) { out.i32(partition); });
    return out.take();
}

std::string frame_of(Key key, std::int16_t version, const std::string& body) {
    Writer out(0, false);
    out.i16(static_cast<std::int16_t>(key));
    out.i16(version);
    out.i32(7);
    out.string("me");
    return out.take() + body;
}

}  // namespace

TEST_CASE("wire: both encodings have Kafka's bytes, and are read back") {
    CHECK(written_sample(false) == "\0\2ab\xff\xff\0\0\0\1c\0\0\0\1\0\1t\0\0\0\1\0\0\1\2"s);
    CHECK(written_sample(true) == "\3ab\0\2c\2\2t\2\0\0\1\2\0\0"s);
    for (const bool is_flexible : {false, true}) {
        const std::string bytes = written_sample(is_flexible);
        for (std::size_t size = 0; size <= bytes.size(); ++size) {
            Reader in(std::string_view(bytes).substr(0, size), 0, is_flexible);
            const bool has_texts = in.string() == "ab" && !in.nullable_string() && in.bytes() == "c";
            const auto topics = in.topics([&in] { return in.i32(); });
            CHECK(in.ok() == (size == bytes.size()));
            if (in.ok()) CHECK((has_texts && topics.at(0).name == "t" && topics.at(0).partitions.at(0) == 258));
        }
    }
}

TEST_CASE("wire: unknown tagged fields are skipped, and a varint has 32 bits") {
    const std::string tagged = "\2\1\2xy\x80\1\0\5"s;
    Reader in(tagged, 0, true);
    in.tags();
    CHECK((in.i8() == 5 && in.ok() && in.at_end()));
    Reader wide("\xff\xff\xff\xff\x10", 0, true);
    wide.bytes();
    CHECK(!wide.ok());
}

// limit: Kafka: elements in a request
TEST_CASE("wire: counts are bounded before anything is allocated") {
    const auto reads = [](std::size_t count, std::size_t bytes) {
        Writer out(0, false);
        out.count(count);
        const std::string text = out.take() + std::string(bytes, 'x');
        Reader in(text, 0, false);
        in.array([&in] { return in.i8(); });
        return in.ok();
    };
    CHECK(reads(elements_max, elements_max));
    CHECK(!reads(elements_max + 1, elements_max + 1));
    CHECK(!reads(INT32_MAX, 10));
}

// limit: Kafka: a response
TEST_CASE("wire: a response stops growing at its limit") {
    Writer out(0, false);
    const std::string piece(limits::mib, 'x');
    std::size_t calls = 0;
    out.structs(std::vector<int>(1000), [&](int) {
        calls++;
        out.raw(piece);
    });
    CHECK(!out.ok());
    CHECK(calls == response_bytes_max / limits::mib);
}

TEST_CASE("requests: only offered versions are read, except of ApiVersions") {
    const std::string heartbeat = "\0\1g\0\0\0\1\0\1m"s;
    constexpr Key heartbeat_key{12};
    const std::string frame = frame_of(heartbeat_key, 0, heartbeat + "trailing");
    const Request request = parse_request(frame).value();
    CHECK((request.header.correlation_id == 7 && request.header.client_id == "me"));
    CHECK(parse_request(frame_of(heartbeat_key, 0, "\0\1g"s)).error().code == Errc::invalid_argument);
    CHECK(parse_request(frame_of(heartbeat_key, 5, heartbeat)).error().code == Errc::unsupported);
    CHECK(parse_request(frame_of(static_cast<Key>(71), 0, "")).error().code == Errc::unsupported);
    CHECK(parse_request("\0\22"s).error().code == Errc::invalid_argument);
    const std::string future = frame_of(Key::api_versions, 99, "");
    CHECK(!parse_request(future).value().header.is_offered());
}

}  // namespace weir::kafka
