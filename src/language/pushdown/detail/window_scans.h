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

#include "pushdown/detail/scan_terms.h"
#include "pushdown/pushdown.h"
#include "syntax/tree.h"

#include <optional>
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

// array_scans.cc. Makes a source of each stream or table that json_each follows in a FROM. `sql` is as above.
WindowScans plan_array_scans(const std::string& sql, const PushdownCatalog& catalog);
// Splits each path at its first index, because column files have the array before it. nullopt: there is none.
std::optional<std::string> split_array_paths(const std::string& sql, const syntax::Tree& tree);

// Returns the columns by which a stream finds events without a scan, and says whether a condition looks them up.
std::vector<std::string> finders_of(const TableShape& read, const PushdownCatalog::Stream& stream);
bool finds_events(const ScanTerms& terms, ScanNode test, const TableShape& read,
                  const std::vector<std::string>& finders);

// Makes a planned scan read `source`. Its JSON members are then taken from the stream, which has them as columns.
void attach_source(PushedScan& scan, PushedScan source);
// The part of that which a branch also needs: it gets an output for each member of `scan`.
void pass_members_on(const PushedScan& scan, PushedScan& source);
// After attach_source(), lets the keys of joins act before the windows. Keys that would change a window are not passed.
void move_keys_to_streams(Pushdown& plan);

}  // namespace weir::sql
