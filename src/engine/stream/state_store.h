// Operator state and checkpoint facts as of the last checkpoint: LMDB behind an interface, so that tests can simulate
// it. Default LMDB flags only (NOSYNC reopened empty after a power cut). A commit error must end the process. Reads:
// any time, one thread (the apply thread). Writes: one write transaction, on the thread that runs the checkpoint.
#pragma once

#include "base/result.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::stream {

struct StateChange {
    std::string key;
    std::optional<std::string> value = {};  // nullopt: delete
    bool is_prefix = false;  // delete all keys that begin with `key`, of at most 480 bytes; without a value
};

// Says changes one after the other, which may be more than memory holds; of no prefixes. The views are valid inside the
// call. An error of on_change is passed on.
using OnStateChange = std::function<Status(std::string_view key, std::optional<std::string_view> value)>;
using StateSource = std::function<Status(const OnStateChange& on_change)>;

// A key that begins with this letter belongs to a flow, its owner. Its first `state_owner_bytes` identify that flow.
constexpr char state_owner_letter = 'o';
constexpr std::size_t state_owner_bytes = 9;

class StateReader {
  public:
    virtual ~StateReader() = default;
    virtual Result<std::optional<std::string>> get(std::string_view key) = 0;
    // Keys with this prefix, of the store in byte order; stop by returning false.
    virtual Status scan(std::string_view prefix,
                        const std::function<bool(std::string_view key, std::string_view value)>& on_item) = 0;
};

class StateStore : public StateReader {
  public:
    // All changes or none, durable on return: first what `before` says (null: nothing), then those of prefixes, then
    // the others in their order. May run on another thread than get and scan, which see some of the changes before
    // others. Errors: disk_full (the same call may be made again, and no other), io: without it the process must end.
    virtual Status commit_after(const StateSource& before, const std::vector<StateChange>& changes) = 0;
    Status commit(const std::vector<StateChange>& changes) { return commit_after(nullptr, changes); }
    // An empty store beside this one for what need not outlive the process: what a commit there changes may be seen in
    // parts, is never synced, and after an error may be there in parts.
    virtual Result<std::unique_ptr<StateStore>> make_scratch() = 0;
    // Writes its file anew, so that nothing is left of what was deleted. That takes room for live_bytes(). On the
    // thread that commits. Errors: disk_full (no item has changed), corrupt, io.
    virtual Status rewrite() { return {}; }
    // What the items of an owner take on the disk, or all items for an empty one. Cost: two reads.
    virtual Result<std::uint64_t> live_bytes(std::string_view /*owner*/) { return std::uint64_t{0}; }
};

// LMDB at `dir` (made when absent), map of `map_bytes` (reserved, sparse), which grows when it is full. Values carry a
// CRC-32C. Keys are at most 500 bytes: longer ones are stored under their 128-bit hash with the key in the value; none
// begins with the byte 255. A commit takes some `commit_bytes` of memory at most, or one value that is larger, however
// much it changes. Errors: corrupt, io.
Result<std::unique_ptr<StateStore>> open_lmdb(const std::string& dir, std::uint64_t map_bytes,
                                              std::uint64_t commit_bytes = 16u << 20);

}  // namespace weir::stream
