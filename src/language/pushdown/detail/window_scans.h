// Moves window functions into scans, before push_down() plans anything else. Private to pushdown/.
//
// Two rules each turn a part of the statement into a source: a scan whose rows another scan reads like a stream.
//
//   SELECT k, n - lag(n) OVER (...) AS d FROM s WHERE c   ->   SELECT k, n - result AS d FROM source1
//   SELECT ... FROM (SELECT k, n - result AS d FROM source1)   ->   SELECT ... FROM source2
//
// They are applied from each stream outwards, as long as one fits. The SELECT that remains is planned like any other,
// so its scan filters and groups. A source has its rows in the order in which SQLite would give them.
#pragma once

#include "pushdown/pushdown.h"

#include <string>
#include <vector>

namespace weir::sql {

struct WindowScans {
    struct Source {
        TableShape shape;
        PushedScan scan;
    };
    std::string sql;
    std::vector<Source> sources = {};  // `sql` names each of them once

    // Also has the sources, as streams. It refers to this object and to `stored`.
    PushdownCatalog catalog(const PushdownCatalog& stored) const;
    const Source* source_named(std::string_view name) const;  // null: there is none
};

// The parameters of `sql` are numbered.
WindowScans plan_window_scans(const std::string& sql, const PushdownCatalog& catalog);

// Makes a planned scan read `source`. Its JSON members are then taken from the stream, which has them as columns.
void attach_source(PushedScan& scan, PushedScan source);
// After that, lets the keys of joins act before the windows. Keys that would change a window are not passed.
void move_keys_to_streams(Pushdown& plan);

}  // namespace weir::sql
