// Reads an archive, for `weir archive`. It writes nothing there.
//
// Calls block. Errors: io, corrupt (an object is damaged or missing), unsupported (a later version wrote it).
// Owner: one thread.
#pragma once

#include "adapters/file_store.h"
#include "archive/listing.h"
#include "archive/objects.h"
#include "connection/connection.h"
#include "connection/http_client.h"
#include "shard/copy.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace weir::archive {

// The last entry that a restore should have. With neither member, it is the end of the history.
struct Point {
    std::optional<LogIndex> index = std::nullopt;
    std::optional<std::int64_t> time_ms = std::nullopt;
};

class Reader {
  public:
    // Gives the content of each of some objects. It downloads eight at a time, so they are best asked for in order.
    class Objects {
      public:
        Objects(Reader& reader, std::vector<std::string> paths) : reader_(reader), paths_(std::move(paths)) {}
        Result<std::string> get(std::size_t number);

      private:
        Reader& reader_;
        const std::vector<std::string> paths_;
        std::size_t first_ = 0;                                    // the number of fetched_[0]
        std::vector<std::optional<Result<std::string>>> fetched_;  // nullopt: it was taken
    };

    // `on_retry` is called from several threads.
    Reader(const connection::Connection& connection, const connection::OnRetry& on_retry);

    adapters::FileStore& store() { return *stores_.front(); }
    Result<ShardId> shard_of(const Listing& history);
    // Returns the marks of the entries after `after`.
    Result<std::vector<Mark>> marks(const Listing& history, LogIndex after);
    // Returns the first or the last `count` marks after `after`, the oldest first. `kind` is `rows` or `update`. It
    // stops reading once it has them. A null `table` stands for all.
    enum class Side : std::uint8_t { first, last };
    Result<std::vector<Mark>> row_marks(const Listing& history, LogIndex after, ObjectId table, Side side,
                                        std::size_t count, Mark::Kind kind);
    Result<LogHead> log_head(const LogName& name);

    // Returns the newest base that does not go beyond `point`. Errors: also not_found.
    Result<Base> base_before(const Listing& history, const Point& point);
    // Returns what answers the requests of shard::download_copy() for a base. `base` and this object outlive it.
    shard::AskSender sender_of(const Listing& history, const Base& base);
    // Calls `take` with each entry from `base` up to `point`, and returns the last entry with its append time.
    // Errors: also not_found (a gap lies before the point), and those of `take`.
    Result<apply::CopyPoint> read_log(const Listing& history, const Base& base, const Point& point,
                                      const std::function<Status(std::string_view stored)>& take);

  private:
    std::vector<std::unique_ptr<adapters::FileStore>> stores_;  // one for each download
};

}  // namespace weir::archive
