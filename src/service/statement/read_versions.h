// What a transaction has read, for the isolation levels above READ COMMITTED. There are no snapshots, so it can only
// find out that a stream or table has changed since. A flow counts as changed when one of its sources has.
//
// Owner: the session. Everything here blocks.
#pragma once

#include "statement/execute.h"

#include <map>
#include <span>
#include <string>

namespace weir::statement {

// Returns a text that changes with each event and each DELETE that this node shows of a relation of its shard.
Result<std::string> present_version(const Context& context, ObjectId relation);

class ReadVersions {
  public:
    // Call it before a statement reads these relations.
    Status note(const Context& context, std::span<const std::string> relations, std::int64_t timeout_ms);
    void forget(const Context& context, const std::string& stream);  // the transaction has changed it itself
    bool empty() const { return reads_.empty() && elsewhere_.empty(); }

    // Call it after a query of these relations. It fails unless the results so far could have come from one snapshot.
    // Errors: conflict with Reason::row_changed.
    Status check_repeatable(const Context& context, std::span<const std::string> relations) const;
    // Call it before `held` is stored, in which it sets HeldRows::read_version. Without `is_serializable`, only tables
    // must be unchanged. Errors: conflict with Reason::row_changed; unsupported (another shard); recovering.
    Status check_commit(const Context& context, const auth::Caller& caller, bool is_serializable,
                        std::span<HeldRows> held) const;

  private:
    struct Read {
        std::string relation;  // that the statement has named. Its key may not see the sources
        bool is_table = false;
        std::string version;
        std::size_t statement = 0;  // the first that has read it
    };
    std::size_t statements_ = 0;
    std::map<std::uint64_t, std::string> first_versions_;  // at the first statement, by packed id
    std::map<ObjectId, Read> reads_;                       // at most one for each relation of the shard
    std::string elsewhere_;                                // a relation of another shard that it has read
};

}  // namespace weir::statement
