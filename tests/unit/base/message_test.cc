#include "base/message.h"

#include "base/encodings.h"

#include <catch2/catch_test_macros.hpp>

#include <cstdint>
#include <string>
#include <vector>

namespace weir {
namespace {

struct SampleMessage {
    std::int32_t number = 0;
    Errc code = Errc::invalid_argument;
    ShardId shard = {};
    bool first = false, second = false;
    std::vector<std::string> names = {};
    std::uint8_t even = 0, later = 7;
    bool operator==(const SampleMessage&) const = default;
};

void sample_fields(auto& wire, auto& sample) {
    const auto halved = [](std::uint8_t even) { return static_cast<std::uint8_t>(even / 2); };
    const auto doubled = [](std::uint8_t half) -> Result<std::uint8_t> {
        if (half > 127) return Error{Errc::too_large, "half"};
        return static_cast<std::uint8_t>(half * 2);
    };
    wire(sample.number, sample.code, sample.shard);
    wire.flags(sample.first, sample.second);
    wire(sample.names);
    wire.coded(sample.even, halved, doubled);
    if (wire.goes_on()) wire(sample.later);
}

TEST_CASE("message: one list of fields writes and reads; only later fields may be missing") {
    const SampleMessage sent{-2, Errc::conflict, ShardId(5), false, true, {"a"}, 8, 9};
    std::string bytes;
    MessageWriter out(bytes);
    sample_fields(out, sent);
    CHECK(to_hex(bytes) == "feffffff030500020100000001000000610409");
    for (std::size_t size = 0; size <= bytes.size(); ++size) {
        MessageReader in(std::string_view(bytes).substr(0, size));
        SampleMessage read;
        sample_fields(in, read);
        CHECK(in.is_whole() == (size + 1 >= bytes.size()));
        CHECK((read == sent) == (size == bytes.size()));
    }
    bytes[bytes.size() - 2] = '\x80';
    MessageReader in(bytes);
    SampleMessage read;
    sample_fields(in, read);
    CHECK(!in.ok());
    CHECK(in.status().error().code == Errc::too_large);
}

TEST_CASE("message: a count that the bytes do not bear out takes no memory") {
    MessageReader in("\xff\xff\xff\xff");
    std::vector<std::string> names;
    in(names);
    CHECK(!in.ok());
    CHECK(names.size() <= 1);
}

}  // namespace
}  // namespace weir
