// Deletes the files of the snapshots that a sink has expired in an outside catalog, which would keep them for ever.
//
// The commit that expires snapshots also adds a *note* to the table's properties, so any later run can do the work:
//
//   weir.expired.SEQUENCE = {"confirmed-at-ms": TIME, "snapshots": [ID, ...], "heirs": [ID, ...]}
//
// The next commit fills in the time. An hour after it, the sink deletes the manifest lists of those snapshots, and its
// own manifests and data files that no other snapshot has. The commit after that removes the note.
//
// Not every snapshot has to be read for that. A snapshot of a sink has an old file only if its parent has it, so the
// first of each line stands for the rest. `heirs` are those first ones at the time of the expiry. They protect the
// files of snapshots that have expired since, whose hour is not over.
//
// Calls throw as those of TableMetadata do. Owner: one thread.
#pragma once

#include "adapters/files/catalog_table.h"
#include "adapters/files/manifests.h"
#include "adapters/files/table_metadata.h"
#include "base/result.h"

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace weir::adapters {

class ExpiredFiles {
  public:
    // Paths in the catalog's store, with a slash at their ends. Nothing outside of them is deleted.
    struct Folders {
        std::string metadata, data;
    };

    // Adds the note for `expired`, which expire_snapshots() of `next` has just returned.
    static void add_note(TableMetadata& next, const TableMetadata::Expired& expired);
    // Fills in times, and removes the notes that are done. The catalog must have confirmed all notes of `next`.
    void update_notes(TableMetadata& next, std::int64_t now_ms);

    bool is_due(const TableMetadata& confirmed, std::int64_t now_ms);
    // Works off the oldest note, which must be due. `current` is what the catalog has now. A failure becomes warning(),
    // and puts the next attempt off.
    void delete_next(CatalogTable& catalog, const TableMetadata& current, const Folders& folders, std::int64_t now_ms);
    std::string warning() const;

  private:
    struct Note {
        std::int64_t confirmed_ms = 0;
        std::set<std::int64_t> snapshots = {}, heirs = {};
        bool is_stamped = false;  // the table has that time
    };
    class Deletion;

    std::map<std::int64_t, Note> waiting_notes(const TableMetadata& confirmed, std::int64_t now_ms);

    // Both are by the notes' sequence numbers, and have only notes that the table still has.
    std::map<std::int64_t, std::int64_t> first_seen_ms_;
    std::set<std::int64_t> done_;
    std::int64_t next_attempt_ms_ = 0;
    std::string failure_;
    bool has_given_up_ = false;  // some notes
};

}  // namespace weir::adapters
