// Makes the SELECTs of a UNION, INTERSECT or EXCEPT the branches of one scan, which then filters, groups and finds the
// first rows as it does for one stream. Private to pushdown/.
//
//   SELECT a FROM s WHERE c UNION ALL SELECT b FROM t   ->   SELECT column0 AS a FROM union1
//   SELECT a FROM s UNION SELECT b FROM t               ->   ... GROUP BY 1
//   SELECT a FROM s EXCEPT SELECT b FROM t              ->   ... GROUP BY 1 HAVING max(is_later) = 0
//
// The new SELECT can be merged into its reader like any other. Each branch must only select and filter one stream.
// SQLite gives a column the affinity of the first branch, so the others must have values that this does not change.
#pragma once

#include "pushdown/pushdown.h"

#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

class UnionScans {
  public:
    struct Union {
        TableShape shape = {};
        std::vector<PushedScan> branches = {};
        PushdownCatalog::Stream stream = {};
        std::size_t streams = 0;  // that its branches read, at any depth
    };

    explicit UnionScans(const PushdownCatalog& stored);  // which outlives this object
    UnionScans(const UnionScans&) = delete;
    UnionScans& operator=(const UnionScans&) = delete;
    ~UnionScans() = default;

    const PushdownCatalog& catalog() const { return catalog_; }  // it also has the unions, as streams
    // Returns the statement with one more union, or nullopt if none fits. The parameters of `sql` are numbered.
    std::optional<std::string> take_next(const std::string& sql);
    void attach_branches(PushedScan& scan) const;  // if it reads a union, directly or through its source

  private:
    const Union* named(std::string_view name) const;  // null: there is none

    PushdownCatalog catalog_;
    std::deque<Union> unions_;
};

}  // namespace weir::sql
