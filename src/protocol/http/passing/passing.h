// Requests for another shard. The node that has the client checks its key and passes the request on, with its caller.
// A node of that shard serves it as a guest: a connection without a socket. The first node fetches the response's bytes
// as fast as its client takes them.
//
//   client --> pass --open, next, next...--> guest --> the same routes, pool and tails as for any connection
//
// Each subscription of a WebSocket is a pass of its own. Events in other systems' formats can name several streams, so
// the intake passes those on.
//
//   call:    PassStep u8 | number u64 | of open: is placed u8 | name | caller | CORS lines | message | the request
//                                     | of credit: i64
//   answer:  PassEnd u8 | status u16 | shard i32 | events u32 | bytes of the response
//
// Owner: the loop.
#pragma once

#include "base/ids.h"
#include "cluster/shards.h"
#include "http/detail/mailbox.h"
#include "intake/ledger.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

namespace weir::http {

enum class PassStep : std::uint8_t { open, next, credit, hang_up, close };

enum class PassEnd : std::uint8_t {
    more,
    done,
    done_and_close,  // the client's connection ends with the response
    cut,             // the response cannot be finished
    moved,           // nothing was done: the request belongs to `shard`, or with -1 to one that shard 0 knows
};

struct Pass {
    ConnectionId connection;
    std::shared_ptr<Flow> flow;  // the connection's, for as long as it waits for this response
    std::optional<std::uint64_t> subscription = std::nullopt;
    std::string name = {};     // that decides the shard; empty: something else does
    bool is_read = false;      // it may be sent again after a lost call
    bool is_placed = false;    // shard 0 was asked, so the guest does not doubt it
    std::string request = {};  // the call `open` from the name on, until the response begins
    std::optional<ShardId> shard = std::nullopt;
    std::string node = {};  // of the guest; empty: there is none now
    int attempts = 0;
    bool is_open = false;     // the guest has answered
    bool has_output = false;  // the client has got some of the response
    std::int64_t credit = 0;  // of a subscription, not sent yet
    std::int64_t due_us = 0;  // of the next attempt
};

using GuestId = std::pair<std::string, std::uint64_t>;  // the node that passed it, and its number there

struct Guest {
    GuestId id;
    ConnectionId connection;
    std::string name = {};
    std::uint64_t subscription = 0;
    std::string output = {};
    intake::Lease memory = {};    // of `output`
    std::int64_t uncredited = 0;  // bytes of it that the connection's Flow counts
    PassEnd end = PassEnd::more;
    int status = 0;
    std::int32_t moved_to = -1;
    std::uint32_t events = 0;          // for the rate limit of the caller's key
    cluster::Shards::Done reply = {};  // of the call that waits for output
    bool is_first_reply = true;
    std::int64_t called_us = 0;
};

}  // namespace weir::http
