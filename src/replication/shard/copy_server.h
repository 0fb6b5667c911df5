// The sender's side of copies (copy.h): has apply lay the files out in <data>/shards/0.outgoing, checks their
// content, computes their checksums, and hands them out piece by piece. Nothing here is durable: after a restart the
// receiver asks again.
//
// A state machine without threads. Owner: the thread weir-copy.
#pragma once

#include "base/clock.h"
#include "durable/copy.h"
#include "durable/stored_files.h"
#include "shard/copy.h"

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace weir::shard {

class CopyServer {
  public:
    struct Options {
        std::string data_dir;
        ShardId shard;
        std::uint64_t hash_seed = 0;
        std::uint64_t disk_reserve_bytes = 0;  // no copy is begun with less free space than twice this
    };
    struct Shard {
        std::function<LogIndex()> committed;
        std::function<consensus::Membership(LogIndex)> members_at;
        // To apply, with `done` still to be set: its result must come back through laid_out().
        std::function<void(std::uint64_t number, apply::CopyOrder&&)> order;
        // The same for a copy with the rest of the log: laid_out() also gets the entries after the commit index.
        std::function<void(std::uint64_t number, apply::CopyOrder&&)> order_with_log = nullptr;
        // Null: the state store is no file, and the content is not checked.
        std::function<void(const Error&)> damaged = nullptr;
        // Returns the last DELETE by whole keys, and asks for its round (definitions/erased_keys.h). Null: none waits.
        std::function<LogIndex()> hurry_erasure = nullptr;
        std::function<LogIndex()> erased = nullptr;  // the last DELETE whose bytes have left this node
    };
    CopyServer(Options options, os::Disk& disk, Clock& clock, Shard shard)
        : options_(std::move(options)), disk_(disk), clock_(clock), shard_(std::move(shard)) {}

    // Removes what an earlier process left. Call it before the shard's files are opened: they share their bytes.
    Status clear();
    // Errors: building (ask again), overloaded (too many copies), not_found (this one has expired), disk_full, and
    // those of read_piece().
    Result<std::string> answer(const CopyRequest& request);
    void laid_out(std::uint64_t number, Result<apply::CopyPoint> point, std::vector<log::RecoveredEntry> rest = {});
    // Works on checksums for a few milliseconds, and removes copies that nobody asks for. True: there is more to do.
    bool step();

  private:
    struct Copy {
        std::string name;
        std::uint64_t number = 0;
        std::int64_t asked_us = 0;
        std::optional<Result<CopyManifest>> manifest = std::nullopt;  // nullopt: apply is at it
        std::vector<apply::StoredFile> unchecked = {};
        std::uint32_t summed_files = 0;
        std::uint64_t summed_bytes = 0;  // of the file after those

        bool is_summing() const { return manifest && *manifest && summed_files < manifest->value().files.size(); }
    };
    using Copies = std::list<Copy>;

    Result<std::string> open(Copies::iterator copy, const CopyRequest& request);
    bool awaits_erasure(const std::string& name);
    Result<CopyManifest> list_files(Copy& copy, apply::CopyPoint point, std::vector<log::RecoveredEntry> rest);
    Error refuse_damaged(Error error, const Copy& copy) const;
    Status sum_piece(Copy& copy);
    void remove(Copies::iterator copy);
    std::string dir_of(std::uint64_t number) const;

    Options options_;
    os::Disk& disk_;
    Clock& clock_;
    Shard shard_;
    Copies copies_;
    struct Backup {  // it waits for an erasure
        LogIndex deletion;
        std::int64_t since_us = 0;
    };
    std::map<std::string, Backup> backups_;
    std::uint64_t last_number_ = 0;
    // Of the segments in the last copy, by path. A segment only grows, so its size tells whether it has changed.
    std::map<std::string, CopyManifest::File> segments_;
};

}  // namespace weir::shard
