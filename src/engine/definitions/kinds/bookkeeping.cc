// The objects in which apply records its own work: the last deletions, and the state of each refreshed view.
#include "base/format_rules.h"
#include "base/limits.h"
#include "definitions/erased_keys.h"
#include "definitions/kinds/kinds.h"
#include "definitions/tables.h"

namespace weir::apply {

// The record of a DELETE, which is its last entry. Purge::add() names it by that entry's index.
CatalogKinds deletion_kinds() {
    return {{.name = deletion_kind_name,
             .noun = "deletion",
             .nouns = "deletions",
             .members = {{.name = "key", .bytes_max = limits::kib},
                         {.name = "relation", .bytes_max = limits::kib},
                         {.name = "statement", .bytes_max = 4 * limits::kib},
                         {.name = "deleted", .bytes_max = 20},
                         {.name = "stream", .bytes_max = 20},  // the id under which sys.changes lists it
                         // Only if it had to wait for a build: the entry that closed its round, or open_round_idx.
                         {.name = "round", .bytes_max = 20, .is_appended = true, .since = since::erasure_rounds}},
             .count_max = 100,
             .bytes_max = 16 * limits::mib,
             .is_bookkeeping = true},
            {.name = erasure_round_kind_name,
             .noun = "round of erasure",
             .nouns = "rounds of erasure",
             .members = {{.name = "last_deletion", .bytes_max = 20},
                         {.name = "closed_at", .bytes_max = 20},
                         {.name = "tables", .bytes_max = limits::mib},
                         {.name = "keys", .bytes_max = 20},
                         {.name = "since", .bytes_max = 20},
                         {.name = "erased_before", .bytes_max = 20}},
             .count_max = 1,
             .bytes_max = 2 * limits::mib,
             .is_bookkeeping = true}};
}

// Each view can also have a replacement. The limits are out of reach, because apply cannot refuse a state.
CatalogKinds refresh_kinds() {
    return {{.name = refresh_kind_name,
             .noun = "state of a refreshed view",
             .nouns = "states of refreshed views",
             .members = {{.name = "state", .bytes_max = 64 * limits::kib}},
             .count_max = 3 * limits::views_max,
             .bytes_max = limits::gib,
             .is_bookkeeping = true}};
}

}  // namespace weir::apply
