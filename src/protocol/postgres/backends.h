// The sessions of a port as other sessions see them, in pg_stat_activity and with pg_cancel_backend(). The rights are
// those of the query log: an admin of all streams reaches every session, and any other key only its own.
//
// Owner: the loop sets the list, and each session its own activity. Any thread may read them and signal.
#pragma once

#include "auth/authenticator.h"
#include "base/enum_names.h"
#include "os/address.h"
#include "os/snapshot.h"
#include "query/tables.h"

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

namespace weir::postgres {

// The names are those of pg_stat_activity.
enum class BackendState : std::uint8_t { idle, active, in_transaction, in_failed_transaction };
constexpr auto enum_names(BackendState /*unused*/) {
    return std::array{"idle", "active", "idle in transaction", "idle in transaction (aborted)"};
}

struct Backend {
    struct Activity {
        BackendState state = BackendState::idle;
        std::string application = {};
        std::string statement = {};  // the present one, or else the last
        std::int64_t changed_at_ms = 0, statement_at_ms = 0;
    };

    std::int32_t pid = 0;
    std::string key, user, database;
    os::HostPort peer;
    std::int64_t started_at_ms = 0;
    os::Snapshot<Activity> activity{std::make_shared<const Activity>()};
    std::atomic<bool> is_cancelled{false};   // its present statement
    std::atomic<bool> is_terminated{false};  // the loop ends it at its next tick
};

class Backends {
  public:
    using List = std::vector<std::shared_ptr<Backend>>;

    void set(List list) { list_.set(std::make_shared<const List>(std::move(list))); }
    query::TableRows table(const auth::Caller& caller) const;  // pgsql::activity_table
    // Returns false if the caller reaches no session with this pid.
    bool signal(const auth::Caller& caller, std::int64_t pid, bool terminates) const;

  private:
    os::Snapshot<List> list_{std::make_shared<const List>()};
};

}  // namespace weir::postgres
