// Frames on a link. They are cut into segments, so that a long frame does not hold up the others.
//
//   segment: crc u32 | length u32 | lane u8 | `length` bytes, 1 to 64 KiB       all little-endian
//            crc = CRC-32C of everything after it
//   frame:   type u8 | kind u8 | shard u16 | bytes u32 | call u64 | `bytes` bytes
//            The segments of a lane, joined, are its frames. A frame's head is never split.
//
// Frames keep their order within a lane. The lanes take turns, one segment each. Messages, short calls and long calls
// have a lane each, so that a request of 64 MiB delays neither Raft nor other requests.
#pragma once

#include "base/ids.h"
#include "base/limits.h"
#include "base/result.h"
#include "base/wire.h"

#include <array>
#include <cstddef>
#include <cstdint>
#include <list>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <sys/uio.h>
#include <unordered_map>

namespace weir::cluster {

constexpr std::size_t segment_bytes_max = 64 * limits::kib;
constexpr std::size_t short_frame_bytes_max = 64 * limits::kib;
constexpr std::size_t lanes = 3;  // messages, short calls and answers, long ones

enum class FrameType : std::uint8_t {
    keepalive = 1,  // bytes: the sender's wall clock, i64 milliseconds
    hello = 2,      // the sender's new hello
    message = 3,
    call = 4,
    answer = 5,
    failure = 6,  // an answer that is an Error: `kind` is its code, `bytes` its detail
    // The same with a reason: `bytes` is reason u8 | length u32 | subject | detail.
    failure_with_reason = 7,
};

struct Frame {
    FrameType type = FrameType::keepalive;
    std::uint8_t kind = 0;
    ShardId shard;
    std::uint64_t call = 0;
    std::string bytes;
};

std::size_t lane_of(const Frame& frame);

// The answer to a call that failed. It is a short frame, so a long detail is cut.
Frame failure_frame(const Error& error, ShardId shard, std::uint64_t call);
Error failure_in(const Frame& frame);  // of either type. A code that this version does not know becomes `corrupt`

struct SegmentHead {
    le32 crc;
    le32 length;
    std::uint8_t lane = 0;
};
struct FrameHead {
    std::uint8_t type = 0;
    std::uint8_t kind = 0;
    le16 shard;
    le32 bytes;
    le64 call;
};
static_assert(sizeof(SegmentHead) == 9 && sizeof(FrameHead) == 16);

// Frames waiting for a socket. Owner: weir-links.
class FrameWriter {
  public:
    // Bytes that frames occupy in the queues of Links, by kind of queue. sent() returns how much to release.
    struct Weight {
        std::size_t messages = 0, answers = 0;
        void operator+=(const Weight& other) { *this = {messages + other.messages, answers + other.answers}; }
    };
    void add(Frame frame, std::size_t weight = 0);
    bool is_empty() const { return waiting_ == 0 && at_ == pieces_used_; }
    // The next bytes to write, valid until the next call.
    std::span<const iovec> next();
    // Call it after writing `bytes` of next(). Returns the weight of the frames that are now completely sent.
    Weight sent(std::size_t bytes);
    // Removes a call. False: some of it was already sent, or it does not exist.
    bool cancel(std::uint64_t call);

  private:
    struct Waiting {
        Frame frame;
        std::size_t weight = 0;
        std::size_t taken = 0;  // bytes already cut into segments
        bool has_begun = false;
    };
    struct Heads {
        SegmentHead segment;
        FrameHead frame;
    };
    static constexpr std::size_t segments_at_once = 32;

    void fill();

    std::array<std::list<Waiting>, lanes> lanes_;  // lists, because pieces_ points into their frames
    std::unordered_map<std::uint64_t, std::list<Waiting>::iterator> unsent_;  // calls of which nothing was sent
    std::size_t waiting_ = 0;                                                 // frames in lanes_
    std::size_t turn_ = 0;                                                    // the next lane to take a segment from
    // Segments that are being written: pieces_[at_] to pieces_[pieces_used_]. They point into heads_ and frames.
    std::array<Heads, segments_at_once> heads_{};
    std::array<iovec, 2 * segments_at_once> pieces_{};
    std::size_t at_ = 0, pieces_used_ = 0;
    std::list<Waiting> leaving_;  // frames whose last segment is in pieces_
};

// Turns received bytes into frames. The bytes may be anything.
class FrameReader {
  public:
    // `frame_bytes_max`: a longer frame is an error.
    explicit FrameReader(std::size_t frame_bytes_max) : frame_bytes_max_(frame_bytes_max) {}
    std::span<char> room();  // where to read into; never empty once next() has returned nullopt
    void received(std::size_t bytes) { filled_ += bytes; }
    // The next complete frame; nullopt: more bytes are needed. Errors: corrupt; the connection is then useless.
    Result<std::optional<Frame>> next();

  private:
    struct Partial {
        Frame frame;
        std::size_t bytes = 0;  // its final size
        bool is_open = false;
    };
    Result<bool> take(Partial& partial, std::string_view segment);

    std::size_t frame_bytes_max_;
    std::string buffer_;
    std::size_t filled_ = 0, taken_ = 0;
    std::array<Partial, lanes> partial_;
};

}  // namespace weir::cluster
