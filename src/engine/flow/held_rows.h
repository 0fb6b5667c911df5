// The rows that KEEP has removed from a view, until its sinks have written them. No query and no flow sees them, so no
// result depends on a sink. To a sink they are still rows of the view.
//
// They are in held_table(), each with its window and the entry that removed it. A sink logs the last such entry that it
// has written (definitions/sink_holds.h), and the rows go when all sinks are past it. So all nodes hold the same rows.
//
// All calls need an open transaction of view.db, and none is repeated in a replay. Owner: the apply thread.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "store/database.h"

#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::apply {

class HeldRows {
  public:
    // A row of _held_rows. The times are starts of windows, or of a rollup's buckets.
    struct Account {
        // From the later of these two on, a target must have exactly the view's rows and the held ones.
        std::int64_t first_ms = INT64_MAX;     // of the rows that were held or deleted
        std::int64_t released_ms = INT64_MIN;  // after the rows that have gone
        std::int64_t whole_ms = INT64_MIN;     // earlier windows lacked events when the view was computed again
        std::int64_t rows = 0, bytes = 0, first_entry = 0, last_entry = 0;
        std::int64_t lost_entry = 0;  // a sink that has not written this entry has missed rows
    };
    using WindowOf = std::function<std::int64_t(std::string_view key)>;

    Status load(store::Database& database);
    const std::map<ObjectId, Account>& all() const { return accounts_; }
    Account of(ObjectId view) const;
    Status put(store::Database& database, ObjectId view, const Account& account);
    Status remove(store::Database& database, ObjectId view);  // its account and its rows
    void forget(ObjectId view) { accounts_.erase(view); }     // the caller drops them

    // `select` gives the key and the columns of the rows. It runs once for each of `keys`, which it has as ?1.
    Status hold(store::Database& database, ObjectId view, const std::string& select, std::span<const std::string> keys,
                const WindowOf& window_of, std::int64_t entry);
    // Deletes the rows for which `condition` is true. With `are_final`, targets keep their windows as they are.
    Status drop(store::Database& database, ObjectId view, const std::string& condition, bool are_final);
    // Lets the rows go that all sinks have written, and above a limit those that only the slowest ones need. `written`
    // has the last entry of each sink, in ascending order.
    Status release(store::Database& database, ObjectId view, std::span<const std::int64_t> written,
                   std::uint64_t rows_max);
    // Deletes the rows of these keys, and returns the keys that had one.
    Result<std::vector<std::string>> erase(store::Database& database, ObjectId view,
                                           const std::function<bool(std::string_view key)>& is_erased);

  private:
    std::map<ObjectId, Account> accounts_;
};

}  // namespace weir::apply
