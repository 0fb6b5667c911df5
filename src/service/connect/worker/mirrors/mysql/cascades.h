// Updates the mirrored rows that foreign key cascades change without an event in the binlog.
//
// When a parent row is deleted or its key changes, this class finds the child rows in their mirror and reads them again
// from the database by key. It repeats this for their children, down all levels. If a mirror cannot identify the
// affected rows, its table and the tables below it are copied. If the run ends before the rows are read,
// SourceTable::has_unread_rows makes the next run copy those tables.
//
// A row read from the database may be newer than the binlog position. Its children are then searched again once the
// reader has caught up with that read. Errors: those that end the run. Owner: the process's main thread.
#pragma once

#include "connect/worker/mirrors/mysql/database.h"

#include <map>
#include <optional>
#include <set>
#include <string>
#include <unordered_set>
#include <vector>

namespace weir::connect {

class Cascades {
  public:
    // All outlive it.
    Cascades(adapters::mysql::Reader& reader, MysqlDatabase& database, SlotSource& source, SlotStore& store)
        : reader_(reader), database_(database), source_(source), store_(store) {}

    // Whether rows of that table may have changed without an event, and have not been read yet.
    bool doubts(const std::string& label) const { return doubted_.contains(label); }
    // Call this for each changed row of a parent table, and then call check(). The before or after image may be empty.
    void take(const std::string& label, const Database::Columns& logged, const adapters::LogMessage& change);
    void check();
    // Call this between transactions. Returns true if it may have given the mirrors rows whose columns differ from the
    // binlog's. The caller must then discard its cached table maps.
    Result<bool> read_children();
    // Whether a current mirror still lacks changes that a cascade has made.
    bool is_waiting() const { return waiting_since_us_ != 0; }
    std::int64_t waiting_ms() const;

    void copy_with_descendants(const std::string& label);
    void copy_descendants(const std::string& label);

  private:
    struct Search {
        CascadeLink link;
        std::unordered_set<std::string> values = {};  // of the foreign key
        bool needs_copy = false;
        bool is_checked = false;
    };
    using Searches = std::map<std::string, Search>;
    struct Child;
    struct Round;

    static void add(Searches& searches, const CascadeLink& link, const std::optional<std::string>& value);
    Mirror* mirror_of(const std::string& label) const;
    void copy(const std::string& label);
    bool moves_keys(const CascadeLink& link) const;
    void check_path(const CascadeLink& first);
    Result<bool> find_children(const Search& search, Round& round, std::vector<Child>& children);
    Result<bool> read_again(const Search& search, std::span<const Child> children, Round& round);

    adapters::mysql::Reader& reader_;
    MysqlDatabase& database_;
    SlotSource& source_;
    SlotStore& store_;
    Searches searches_;  // a search in a mirror that is being copied waits until the mirror is current
    std::set<std::string> doubted_;
    std::uint64_t due_lsn_ = 0;
    std::int64_t due_us_ = 0, waiting_since_us_ = 0;
};

}  // namespace weir::connect
