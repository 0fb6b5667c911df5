// The catalog kind for connections that were created by a request. The log never contains their secrets, only the id of
// a file on each node (server/requested_connections.h).
#include "base/limits.h"
#include "definitions/kinds/kinds.h"

namespace weir::apply {

CatalogKinds connection_kinds() {
    return {{.name = std::string(connection_kind),
             .noun = "connection from a request",
             .nouns = "connections from requests",
             .members = {{.name = "kind", .bytes_max = 32, .is_required = true},
                         {.name = "address", .bytes_max = 4 * limits::kib, .is_required = true},
                         {.name = "hosts", .bytes_max = 4 * limits::kib, .is_required = true},
                         {.name = "version", .bytes_max = 64, .is_required = true},
                         {.name = "author", .bytes_max = 260}},
             .count_max = 100,
             .bytes_max = limits::mib}};
}

}  // namespace weir::apply
