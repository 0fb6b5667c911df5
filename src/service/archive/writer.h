// Writes to one history, and deletes in it. It never touches another one.
//
// Two leaders may write at once, and a call may end anywhere. So each object has only one possible meaning, marks go
// before their entries, and a base goes after its pieces and is deleted before them.
//
// Calls block. Errors: io, unless a call says more. Owner: one thread.
#pragma once

#include "adapters/file_store.h"
#include "archive/listing.h"
#include "archive/objects.h"
#include "os/digest.h"

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::archive {

class Writer {
  public:
    // `store` outlives this object.
    Writer(adapters::FileStore& store, std::string history) : store_(store), history_(std::move(history)) {}

    // Finds the end by listing the hours around `now_ms`, an append time, and earlier ones only if those are empty.
    // It also looks for two pieces of the newest base, other ones each minute. If one is missing, the end has no base.
    // Errors: also corrupt, unsupported.
    Result<End> find_end(std::int64_t now_ms);
    Status put_lineage(const std::string& parent, std::int64_t now_ms);  // see lineage.h
    // Uploads the entries and their marks. Errors: also already_exists, if an object begins with the same entry. An
    // earlier leader or another copy of the data directory has written that, and find_end() tells which.
    Status put_log(const LogObject& object);

    // Begins a base, and returns the numbers of the files that put_piece() needs. The others have not changed.
    Result<std::vector<std::uint32_t>> begin_base(Base base);
    // Takes the next piece of a file, and uploads it unless the history has it. Errors: also invalid_argument.
    Status put_piece(std::uint32_t file, std::string_view bytes);
    // Completes the base. Errors: also corrupt (a file has changed), conflict (another leader has deleted a piece).
    Status end_base();

    // Deletes what no restore to `before_ms` or later needs. Errors: also corrupt, unsupported.
    Status expire(std::int64_t before_ms);

    // Returns the bytes that were uploaded since the last call.
    std::uint64_t take_uploaded_bytes() { return std::exchange(uploaded_bytes_, 0); }

  private:
    Status put(const std::string& path, std::string_view content);
    Status check_is_next(const LogHead& head);
    Status put_new(const std::string& path, std::string_view content);
    Status remove(const std::vector<std::string>& paths);
    Status find_log_end(std::int64_t now_ms);
    Result<BaseHead> base_head(LogIndex index);
    Result<std::set<std::string>> present_pieces();

    adapters::FileStore& store_;
    const std::string history_;
    std::uint64_t uploaded_bytes_ = 0;
    bool can_put_if_absent_ = true;
    LogHead last_log_;  // as it was last written or found
    std::map<LogIndex, BaseHead> base_heads_;
    Base base_;                                 // that is being written
    std::vector<std::uint64_t> checksums_;      // of its files, so far
    std::map<std::string, LogIndex> reusable_;  // the folder of each piece, by its digest
    os::Sha256 sha256_;
};

}  // namespace weir::archive
