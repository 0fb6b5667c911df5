#include "cluster/detail/frames.h"

#include "base/prng.h"
#include "base/reason.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <cstring>

namespace weir::cluster {
namespace {

Frame frame_of(FrameType type, std::uint64_t call, std::size_t bytes) {
    return {type, static_cast<std::uint8_t>(call), ShardId(7), call, std::string(bytes, static_cast<char>('a' + call))};
}

// Sends up to `bytes` from `writer` to `reader`; false: there was nothing.
bool carry(FrameWriter& writer, FrameReader& reader, std::size_t bytes) {
    const auto pieces = writer.next();
    std::size_t carried = 0;
    for (const iovec& piece : pieces) {
        const std::span<char> room = reader.room();
        const std::size_t now = std::min({bytes - carried, piece.iov_len, room.size()});
        std::memcpy(room.data(), piece.iov_base, now);
        reader.received(now);
        carried += now;
        if (now < piece.iov_len) break;
    }
    writer.sent(carried);
    return carried > 0;
}

void take_all(FrameReader& reader, std::vector<Frame>& out) {
    for (;;) {
        auto frame = reader.next();
        REQUIRE(frame);
        if (!frame.value()) return;
        out.push_back(std::move(*frame.value()));
    }
}

TEST_CASE("a failure arrives with its reason") {
    const Error error = with_reason(Reason::no_such_column, {Errc::not_found, "no such column: m"}, "m");
    const Frame plain = failure_frame({error.code, error.detail}, ShardId(1), 5);
    CHECK(plain.type == FrameType::failure);
    CHECK(plain.bytes == error.detail);
    CHECK(failure_in(plain).reason == Reason::none);

    Frame frame = failure_frame(error, ShardId(1), 5);
    CHECK(frame.bytes == std::string("\2\1\0\0\0m", 6) + error.detail);
    const Error read = failure_in(frame);
    CHECK(read.code == Errc::not_found);
    CHECK(read.detail == error.detail);
    CHECK(read.reason == Reason::no_such_column);
    CHECK(read.subject == "m");
    frame.bytes.resize(5);
    CHECK(failure_in(frame).code == Errc::corrupt);

    const std::string long_text(2 * short_frame_bytes_max, 'x');
    const Error long_error = with_reason(Reason::bad_file, {Errc::io, long_text}, long_text);
    CHECK(failure_frame(long_error, ShardId(1), 5).bytes.size() == short_frame_bytes_max);
}

TEST_CASE("frames of any length arrive whole, however the socket cuts them") {
    Prng prng(1);
    for (const std::size_t cut : {std::size_t{1}, std::size_t{9}, std::size_t{1000}, std::size_t{1} << 20}) {
        FrameWriter writer;
        FrameReader reader(1 << 20);
        std::vector<Frame> sent, got;
        for (std::uint64_t i = 0; i < 20; ++i) {
            const std::size_t around = i % 3 == 0 ? 0 : i % 3 == 1 ? 40 : segment_bytes_max - 20;
            sent.push_back(frame_of(FrameType::message, i, around + (cut == 1 ? 0 : prng.below(40))));
            writer.add(sent.back());
        }
        while (carry(writer, reader, cut))
            take_all(reader, got);
        CHECK(writer.is_empty());
        REQUIRE(got.size() == sent.size());
        for (std::size_t i = 0; i < sent.size(); ++i) {
            CHECK(got[i].bytes == sent[i].bytes);
            CHECK(got[i].kind == sent[i].kind);
            CHECK(got[i].shard == sent[i].shard);
            CHECK(got[i].type == sent[i].type);
        }
    }
}

TEST_CASE("a short call and a message pass a long call that is on its way") {
    FrameWriter writer;
    FrameReader reader(8 << 20);
    std::vector<Frame> got;
    writer.add(frame_of(FrameType::call, 1, 4 << 20));
    REQUIRE(carry(writer, reader, 100'000));
    writer.add(frame_of(FrameType::call, 2, 10));
    writer.add(frame_of(FrameType::message, 3, 10));
    writer.add(frame_of(FrameType::answer, 4, 10));
    while (carry(writer, reader, 1 << 20))
        take_all(reader, got);
    REQUIRE(got.size() == 4);
    const auto place = [&got](std::uint64_t call) { return std::ranges::find(got, call, &Frame::call) - got.begin(); };
    CHECK(place(1) == 3);
    CHECK(place(2) < place(4));  // of one lane
    CHECK(got.back().bytes.size() == 4 << 20);
}

TEST_CASE("what frames weigh is free again once they have left whole, each kind for itself") {
    FrameWriter writer;
    FrameReader reader(1 << 20);
    writer.add(frame_of(FrameType::message, 1, 1000), 5);
    writer.add(frame_of(FrameType::answer, 2, 1000), 7);
    writer.add(frame_of(FrameType::message, 3, 1000), 11);
    std::size_t all = 0;
    for (const iovec& piece : writer.next())
        all += piece.iov_len;
    CHECK(writer.sent(all - 1).messages == 0);
    const auto weight = writer.sent(1);
    CHECK(weight.messages == 16);
    CHECK(weight.answers == 7);
    CHECK(writer.is_empty());
}

TEST_CASE("a call is taken back only before any of it has left") {
    FrameWriter writer;
    FrameReader reader(1 << 20);
    writer.add(frame_of(FrameType::call, 1, 100));
    writer.add(frame_of(FrameType::call, 2, 100'000));
    CHECK(writer.cancel(1));
    CHECK_FALSE(writer.cancel(1));
    REQUIRE(carry(writer, reader, 1));
    CHECK_FALSE(writer.cancel(2));
    std::vector<Frame> got;
    while (carry(writer, reader, 1 << 20))
        take_all(reader, got);
    REQUIRE(got.size() == 1);
    CHECK(got.front().call == 2);
}

TEST_CASE("golden bytes of a frame") {
    FrameWriter writer;
    writer.add({FrameType::call, 2, ShardId(0x0304), 5, "hi"});
    std::string bytes;
    for (const iovec& piece : writer.next())
        bytes.append(static_cast<const char*>(piece.iov_base), piece.iov_len);
    const std::string behind_crc("\x12\0\0\0\x01\x04\x02\x04\x03\x02\0\0\0\x05\0\0\0\0\0\0\0hi", 23);
    CHECK(bytes.substr(4) == behind_crc);
    CHECK(bytes.substr(0, 4) == "\x61\x47\x16\xf9");
}

TEST_CASE("a changed byte, and bytes that no node sends, end the reading") {
    FrameWriter writer;
    writer.add(frame_of(FrameType::message, 1, 50));
    std::string whole;
    for (const iovec& piece : writer.next())
        whole.append(static_cast<const char*>(piece.iov_base), piece.iov_len);
    const auto read = [](const std::string& bytes, std::size_t frame_bytes_max) {
        FrameReader reader(frame_bytes_max);
        std::memcpy(reader.room().data(), bytes.data(), bytes.size());
        reader.received(bytes.size());
        return reader.next();
    };
    REQUIRE(read(whole, 50));
    CHECK(read(whole, 50).value()->bytes.size() == 50);
    CHECK_FALSE(read(whole, 49));
    for (std::size_t i = 0; i < whole.size(); ++i) {
        INFO(i);
        std::string changed = whole;
        changed[i] = static_cast<char>(changed[i] ^ 0x10);
        const auto frame = read(changed, 1 << 20);
        CHECK((!frame || !frame.value()));  // a changed length may ask for more
    }
}

}  // namespace
}  // namespace weir::cluster
