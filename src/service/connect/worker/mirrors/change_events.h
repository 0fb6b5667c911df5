// Writes the rows and changes of a database's table into a stream, as events with the members that Debezium uses.
//
// A stream must not miss a change, or get one in the wrong order. So its copy reads one snapshot, and the changes
// before that snapshot come first. Errors: unsupported (the source stops), and those that end the run.
// Owner: the process's main thread.
#pragma once

#include "connect/worker/mirrors/mirror_copy.h"
#include "connect/worker/mirrors/mirror_rows.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace weir::connect {

// A view of a table that has the commits before `lsn`, and no others.
struct TableSnapshot {
    std::uint64_t lsn = 0;
    // By the database's clock. It is earlier than every commit that the snapshot does not see.
    std::int64_t time_ms = 0;
    std::function<Status()> begin_copy;
    std::function<Result<bool>(adapters::DatabaseRow& row)> next_row;  // false: the copy has ended
};

class ChangeEvents {
  public:
    // Both outlive it.
    ChangeEvents(FollowedTable& table, const SourceParts& parts) : table_(table), parts_(parts) {}

    Status inspect(std::shared_ptr<const adapters::DatabaseTable> now);
    std::string warning() const;
    bool needs_copy() const;
    Status copy(const TableSnapshot& snapshot);

    void forget_logged_columns() { has_fields_ = false; }
    // `logged`: the columns of the table's last relation message.
    Status take(const adapters::LogMessage& change, const std::vector<adapters::DatabaseColumn>& logged,
                std::int64_t commit_ms);

  private:
    struct Field {
        std::size_t cell = 0;
        std::string label;  // "name":
        adapters::MirrorForm form;
        bool is_key = false;
    };

    Status follow_masks();
    Status add_masks(const std::vector<record::Mask>& masks);
    std::uint32_t version() const;
    Result<bool> is_mere_rename() const;
    bool partitions_by_key() const;
    Status use_columns(const std::vector<adapters::DatabaseColumn>& columns);
    Status read(const adapters::DatabaseRow& row, Members& members, bool has_only_key = false) const;
    std::string key_of(const Members& members) const;
    Status write(char op, const Members* before, const Members* after, std::int64_t time_ms);

    FollowedTable& table_;
    const SourceParts& parts_;
    std::vector<Field> fields_;
    std::vector<std::string> key_columns_;
    std::size_t cell_count_ = 0;
    bool has_fields_ = false;
    Members before_, after_;
    std::string line_;
};

}  // namespace weir::connect
