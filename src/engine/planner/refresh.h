// What the leader and apply share of a refreshed view (sql/refresh.h): the state of its runs, and the difference
// between two results, which is log::Refresh::changes.
//
//   changes   for each row: key | row, both with their length as u32 (stream/row_values.h). An empty row is deleted
#pragma once

#include "base/ids.h"
#include "base/limits.h"
#include "base/result.h"
#include "definitions/catalog_kind.h"
#include "definitions/definitions.h"
#include "definitions/tables.h"
#include "log/entry.h"
#include "sql/bound_sql.h"
#include "sql/view_statements.h"
#include "store/reader.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <vector>

namespace weir::apply {

// A catalog object that only apply writes. Its name is the view's packed id, and its one member is JSON.
struct RefreshState {
    LogIndex barrier = {};  // a run that began before this entry is refused
    LogIndex asked = {};    // a run is due at once, until one has ended that began at this entry or later
    LogIndex began = {};    // of the last run that has ended
    std::int64_t ran_at_ms = 0, duration_ms = 0;  // of the run whose rows the view has. 0: it has none
    std::int64_t emptied_at_ms = 0;               // when it was created, or erased
    bool was_erased = false;                      // and has had no result since
    std::int64_t behind_since_ms = 0;             // 0: no run is late or has failed
    std::string failure = {};                     // of the last run
    log::Refresh::Fault inherited = {};           // if its health is `current`, `why` has the doubts of the run
    // Its rows may have data of the DELETEs from this entry on, so the next run erases them. 0: no DELETE waits.
    LogIndex erases_from = {};
    bool has_erased_inputs = false;  // a DELETE has changed an input since the result; needs format 8

    bool is_asked() const { return began < asked; }
    bool is_erasing() const { return erases_from != LogIndex(); }
    bool has_result() const { return ran_at_ms != 0; }
    std::string why_empty(const std::string& view) const;  // the end of a message, after "because"

    static ObjectName name_of(ObjectId view);
    static RefreshState of(const ObjectMap& objects, ObjectId view);
    ObjectBody body() const;
};

// The rows of one run.
class RefreshResult {
  public:
    static constexpr std::size_t rows_max = 100'000, bytes_max = 16 * limits::mib;

    explicit RefreshResult(const sql::CreateView& stored);

    // Takes the view's columns, as SQLite holds them. Errors: too_large, conflict (its key repeats).
    Status add(std::span<const store::Value> row);
    // Returns what turns the stored rows into these, and forgets them. `view_db` is in a snapshot.
    Result<std::string> take_changes(store::Reader& view_db, ObjectId view);

  private:
    std::vector<std::string> affinities_, key_names_;
    std::vector<std::size_t> key_;                // empty: the key is a hash of the row
    std::map<std::string, std::string> rows_;     // by key
    std::map<std::string, std::size_t> repeats_;  // by hash, of the rows that came more than once
    std::size_t bytes_ = 0;
};

// The binding of a stored view's query.
sql::BoundSql binding_of_refreshed(const sql::CreateView& stored);
void set_binding_of_refreshed(sql::CreateView& view, sql::BoundSql query);

}  // namespace weir::apply
