// Any bytes as what comes from another node: a handshake, frames, a hello, a list of nodes, a identity. What is taken
// is within its bounds, and reads the same once it is written again.
#include "base/limits.h"
#include "cluster/detail/frames.h"
#include "cluster/detail/handshake.h"
#include "cluster/directory.h"
#include "cluster/founding.h"
#include "cluster/hello.h"
#include "cluster/members.h"
#include "cluster/report.h"
#include "cluster/shard_status.h"
#include "require.h"
#include "shard/copy.h"

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

using namespace weir;
using namespace weir::cluster;
using namespace weir::fuzz;

namespace {

constexpr std::size_t fuzzed_frame_bytes_max = 100'000;

void read_frames(std::string_view bytes) {
    FrameReader reader(fuzzed_frame_bytes_max);
    while (!bytes.empty()) {
        const std::span<char> room = reader.room();
        require(!room.empty());
        const std::size_t now = std::min(room.size(), bytes.size());
        std::memcpy(room.data(), bytes.data(), now);
        reader.received(now);
        bytes.remove_prefix(now);
        for (;;) {
            const auto frame = reader.next();
            if (!frame) return;
            if (!frame.value()) break;
            require(frame.value()->bytes.size() <= fuzzed_frame_bytes_max);
        }
    }
}

void greet(std::string bytes) {
    Hello own;
    own.node = "n1";
    Handshake handshake(Handshake::Role::acceptor, own, {}, "secret", {});
    const Result<bool> is_over = handshake.feed(bytes);
    // The corpus has a greeting with a good proof, for these nonces.
    if (is_over && is_over.value()) require(is_node_name(handshake.peer().node));
    require(handshake.output().size() < hello_bytes_max);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const std::string_view bytes(reinterpret_cast<const char*>(data), size);
    read_frames(bytes);
    greet(std::string(bytes));
    if (const auto members = Members::parse(bytes)) {
        require(members.value().size() >= 1 && members.value().size() <= nodes_max);
        require(Members::parse(members.value().text()).value() == members.value());
    }
    if (const auto hello = Hello::decode(bytes)) {
        const std::string written = hello.value().encode();
        require(written.size() <= hello_bytes_max && Hello::decode(written).value() == hello.value());
        require(!conflict(hello.value(), hello.value()).empty());  // of one name
    }
    if (const auto report = Report::decode(bytes))
        require(Report::decode(report.value().encode()).value() == report.value());
    if (const auto request = weir::shard::CopyRequest::decode(bytes)) require(request.value().encode() == bytes);
    if (const auto shards = decode_shards(bytes))
        require(decode_shards(encode_shards(shards.value())).value() == shards.value());
    if (const auto status = ShardStatus::decode(bytes))
        require(ShardStatus::decode(status.value().encode()).has_value());
    (void)Directory::decode(bytes);
    (void)weir::shard::CopyManifest::decode(bytes);
    return 0;
}
