// The running cluster, as `weir archive undo` uses it. Requests are repeated through a change of leader or a restart.
// Owner: one thread.
#pragma once

#include "catalog/undo.h"
#include "cli/client/client.h"
#include "cli/client/rows.h"
#include "cli/console.h"
#include "definitions/undo_step.h"

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace weir::cli {

class UndoServer {
  public:
    // `stop_fd` is readable once the command is to end. `console` outlives this object.
    UndoServer(const Console& console, ServerChoice choice, int stop_fd)
        : console_(console), client_(std::move(choice)), stop_fd_(stop_fd) {}

    Result<catalog::LiveShard> look(ShardId shard);
    Result<std::vector<catalog::LiveShard>> look_at_all(ShardId first);  // without the other shards that are down
    Status send(ShardId shard, const apply::UndoStep& step);
    // `on_row` may get a row again if the query is repeated.
    Status select(const std::string& query, const std::function<Status(const std::vector<Cell>&)>& on_row);
    Result<std::int64_t> select_number(const std::string& query);  // 0 if there is no row
    Status pause(std::int64_t ms = 0) const;                       // errors: cancelled

    // Whether the last error was the server's refusal of that request, so that others may still work.
    bool was_refused() const;
    // Reports an error of these calls with its own exit code, and any other as problem_of() does.
    Exit report_error(const Error& error) const;

  private:
    Status repeat(const std::function<Client::Outcome()>& attempt);

    const Console& console_;
    Client client_;
    const int stop_fd_;
    bool has_answered_ = false;
    std::optional<Problem> problem_;  // of the last call
};

}  // namespace weir::cli
