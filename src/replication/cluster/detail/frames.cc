#include "cluster/detail/frames.h"

#include "base/check.h"
#include "base/crc32c.h"
#include "base/reason.h"
#include "base/utf8.h"

#include <algorithm>
#include <cstring>
#include <iterator>
#include <utility>

namespace weir::cluster {
namespace {

constexpr std::size_t receive_bytes = 256 * limits::kib;
static_assert(receive_bytes > sizeof(SegmentHead) + segment_bytes_max);

std::uint32_t crc_of(const SegmentHead& head, std::string_view first, std::string_view second) {
    const std::uint32_t crc = crc32c(0, bytes_of(head).substr(sizeof head.crc));
    return crc32c(crc32c(crc, first), second);
}

Error damaged(const char* what) {
    return make_error(Errc::corrupt, "damaged bytes from the peer: ", what);
}

}  // namespace

Frame failure_frame(const Error& error, ShardId shard, std::uint64_t call) {
    constexpr std::size_t subject_bytes_max = 4 * limits::kib;
    Frame frame{FrameType::failure, static_cast<std::uint8_t>(error.code), shard, call, {}};
    if (error.reason != Reason::none) {
        frame.type = FrameType::failure_with_reason;
        WireWriter out(frame.bytes);
        out.u8(static_cast<std::uint8_t>(error.reason));
        out.bytes(cut_utf8(error.subject, subject_bytes_max));
    }
    frame.bytes += cut_utf8(error.detail, short_frame_bytes_max - frame.bytes.size());
    return frame;
}

Error failure_in(const Frame& frame) {
    Error error;
    error.code =
        frame.kind <= static_cast<std::uint8_t>(Errc::shutting_down) ? static_cast<Errc>(frame.kind) : Errc::corrupt;
    WireReader in(frame.bytes);
    if (frame.type == FrameType::failure_with_reason) {
        error.reason = static_cast<Reason>(in.u8());
        error.subject = in.bytes();
    }
    if (!in.ok()) return {Errc::corrupt, "an error from another node cannot be read"};
    error.detail = in.take(in.left());
    return error;
}

std::size_t lane_of(const Frame& frame) {
    if (frame.type == FrameType::keepalive || frame.type == FrameType::hello || frame.type == FrameType::message)
        return 0;
    return frame.bytes.size() <= short_frame_bytes_max ? 1 : 2;
}

void FrameWriter::add(Frame frame, std::size_t weight) {
    std::list<Waiting>& lane = lanes_[lane_of(frame)];
    lane.push_back({std::move(frame), weight});
    if (lane.back().frame.type == FrameType::call) unsent_[lane.back().frame.call] = std::prev(lane.end());
    ++waiting_;
}

std::span<const iovec> FrameWriter::next() {
    if (at_ == pieces_used_) fill();
    return {pieces_.data() + at_, pieces_used_ - at_};
}

void FrameWriter::fill() {
    CHECK(leaving_.empty());
    at_ = pieces_used_ = 0;
    for (std::size_t i = 0; i < segments_at_once && waiting_ > 0; ++i) {
        while (lanes_[turn_].empty())
            turn_ = (turn_ + 1) % lanes;
        std::list<Waiting>& lane = lanes_[turn_];
        Waiting& first = lane.front();
        Heads& heads = heads_[i];
        std::string_view head;
        if (!first.has_begun) {
            const Frame& frame = first.frame;
            heads.frame = {static_cast<std::uint8_t>(frame.type), frame.kind, frame.shard.value,
                           static_cast<std::uint32_t>(frame.bytes.size()), frame.call};
            head = bytes_of(heads.frame);
            first.has_begun = true;
            if (frame.type == FrameType::call) unsent_.erase(frame.call);
        }
        const std::string_view slice =
            std::string_view(first.frame.bytes).substr(first.taken, segment_bytes_max - head.size());
        first.taken += slice.size();
        heads.segment.length = static_cast<std::uint32_t>(head.size() + slice.size());
        heads.segment.lane = static_cast<std::uint8_t>(turn_);
        heads.segment.crc = crc_of(heads.segment, head, slice);
        // The two heads are adjacent in memory, so one piece covers both.
        pieces_[pieces_used_++] = {&heads.segment, sizeof heads.segment + head.size()};
        if (!slice.empty()) pieces_[pieces_used_++] = {const_cast<char*>(slice.data()), slice.size()};
        if (first.taken == first.frame.bytes.size()) {
            leaving_.splice(leaving_.end(), lane, lane.begin());
            --waiting_;
        }
        turn_ = (turn_ + 1) % lanes;
    }
}

FrameWriter::Weight FrameWriter::sent(std::size_t bytes) {
    while (bytes > 0) {
        CHECK(at_ < pieces_used_);
        iovec& piece = pieces_[at_];
        const std::size_t now = std::min(bytes, piece.iov_len);
        piece.iov_base = static_cast<char*>(piece.iov_base) + now;
        piece.iov_len -= now;
        bytes -= now;
        if (piece.iov_len == 0) ++at_;
    }
    if (at_ < pieces_used_) return {};
    Weight weight;
    for (const Waiting& gone : leaving_)
        (gone.frame.type == FrameType::message ? weight.messages : weight.answers) += gone.weight;
    leaving_.clear();
    return weight;
}

bool FrameWriter::cancel(std::uint64_t call) {
    const auto found = unsent_.find(call);
    if (found == unsent_.end()) return false;
    lanes_[lane_of(found->second->frame)].erase(found->second);
    unsent_.erase(found);
    --waiting_;
    return true;
}

std::span<char> FrameReader::room() {
    if (buffer_.empty()) buffer_.resize(receive_bytes);
    if (taken_ > 0) {
        std::memmove(buffer_.data(), buffer_.data() + taken_, filled_ - taken_);
        filled_ -= taken_;
        taken_ = 0;
    }
    return std::span(buffer_).subspan(filled_);
}

Result<std::optional<Frame>> FrameReader::next() {
    for (;;) {
        const std::string_view rest = std::string_view(buffer_).substr(taken_, filled_ - taken_);
        SegmentHead head;
        if (rest.size() < sizeof head) return std::optional<Frame>();
        std::memcpy(&head, rest.data(), sizeof head);
        if (head.length == 0 || head.length > segment_bytes_max || head.lane >= lanes) return damaged("a segment");
        if (rest.size() < sizeof head + head.length) return std::optional<Frame>();
        const std::string_view segment = rest.substr(sizeof head, head.length);
        if (head.crc != crc_of(head, segment, {})) return damaged("a checksum");
        Partial& partial = partial_[head.lane];
        const bool is_whole = TRY(take(partial, segment));
        taken_ += sizeof head + segment.size();
        if (!is_whole) continue;
        partial.is_open = false;
        if (lane_of(partial.frame) != head.lane) return damaged("a frame's lane");
        return std::optional<Frame>(std::exchange(partial.frame, {}));
    }
}

Result<bool> FrameReader::take(Partial& partial, std::string_view segment) {
    if (!partial.is_open) {
        FrameHead head;
        if (segment.size() < sizeof head) return damaged("a frame's head");
        std::memcpy(&head, segment.data(), sizeof head);
        segment.remove_prefix(sizeof head);
        const auto type = static_cast<FrameType>(head.type);
        if (type < FrameType::keepalive || type > FrameType::failure_with_reason) return damaged("a frame's type");
        if (head.bytes > frame_bytes_max_) return damaged("a frame's length");
        partial = {{type, head.kind, ShardId(head.shard), head.call, {}}, head.bytes, /*is_open=*/true};
        partial.frame.bytes.reserve(partial.bytes);  // the kernel provides large blocks only as they fill
    }
    if (segment.size() > partial.bytes - partial.frame.bytes.size()) return damaged("a frame's end");
    partial.frame.bytes += segment;
    return partial.frame.bytes.size() == partial.bytes;
}

}  // namespace weir::cluster
