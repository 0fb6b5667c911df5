// The record of a DELETE, which is its last entry. Apply names it by that entry's index (purge.h).
#include "apply/kinds/kinds.h"
#include "apply/tables.h"
#include "base/limits.h"

namespace weir::apply {

CatalogKind deletion_kind() {
    return {.name = deletion_kind_name,
            .plural = "",
            .noun = "deletion",
            .nouns = "deletions",
            .since = Format::v4,
            .members = {{.name = "key", .bytes_max = limits::kib},
                        {.name = "relation", .bytes_max = limits::kib},
                        {.name = "statement", .bytes_max = 4 * limits::kib},
                        {.name = "deleted", .bytes_max = 20},
                        {.name = "stream", .bytes_max = 20}},  // the id under which sys.changes lists it
            .count_max = 100,
            .bytes_max = 16 * limits::mib};
}

}  // namespace weir::apply
