// Turns the other tables of a join into lookups of its largest stream's scan. Private to pushdown/.
#pragma once

#include "pushdown/detail/pushed_statement.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace weir::sql {

// Its methods are called in the order in which they are declared.
class LookupPlanner {
  public:
    LookupPlanner(const PushedStatement& statement, const SubqueryPlanner& subqueries, const ScannedSelect& select,
                  const syntax::Table& scanned);

    // Finds the keys and the conditions of each table. Returns false if the join cannot run inside the scan.
    bool plan(std::int64_t scanned_rows);
    bool has_conditions() const;  // other than the equalities of the keys
    std::int64_t largest_rows() const;
    // Notes that a scan reads the table, with the edits that this takes.
    void read_by_scan(const syntax::Table& table, std::vector<Edit> edits, bool has_index);
    const JoinedColumns& joined() const { return joined_; }
    // Adds the lookups and all conditions to the scan. False: it cannot evaluate them, or SQLite would be faster.
    bool add_to(PushedScan& scan, ScanTerms& terms, std::int64_t scanned_rows) const;
    // Says whether the scan, with its outputs, should give parts instead, because SQLite would join only a few.
    bool prefers_parts(const PushedScan& scan, std::int64_t scanned_rows) const;
    // Writes the statements of the lookups, once all `edits` of the subqueries that they read are known.
    void finish(PushedScan& scan, const std::vector<Edit>& edits) const;

  private:
    struct Side {  // of an equality. It has a value, a column, or both
        ScanNode value = nullptr;
        const QueryNames::Column* column = nullptr;
    };
    struct Test {
        ScanNode node = nullptr;                  // null: a name in USING
        const syntax::Table* optional = nullptr;  // the table of the LEFT JOIN that it belongs to
        std::vector<Side> sides = {};             // two if it is an equality
    };
    struct Key {
        Side own, other;
    };
    struct Lookup {
        const syntax::Table* table = nullptr;
        std::vector<Key> keys = {};
        std::vector<ScanNode> conditions = {};
        std::int64_t rows = 0;    // before those. 0 for groups, which SQLite would compute as well
        bool is_reduced = false;  // by passed keys, as it would be without the lookup
    };

    void add_test(ScanNode node, const syntax::Table* optional);
    bool add_tests(const syntax::Table& table);
    std::size_t lookup_of(const syntax::Table& table) const;
    bool reads_only(const Side& side, const syntax::Table& table) const;
    bool is_known(const Side& side, std::size_t known) const;
    void try_table(const syntax::Table& table, std::size_t known);
    bool estimate_rows(Lookup& lookup) const;
    std::optional<JoinedColumn> describe(const QueryNames::Column& column) const;
    bool name_columns();
    std::string text_of(TokenSpan span, std::vector<Edit> edits) const;
    std::string select_from(const Lookup& lookup, const std::string& items, const std::vector<Edit>& of_statement,
                            const std::vector<Edit>& of_scan) const;

    const PushedStatement& statement_;
    const QueryNames& names_;
    const SubqueryPlanner& subqueries_;
    const ScannedSelect select_;
    const syntax::Table& scanned_;
    std::vector<Test> tests_;  // that no lookup has taken
    std::vector<Lookup> lookups_;
    std::vector<ScanNode> conditions_;  // that the scan evaluates
    JoinedColumns joined_;
};

}  // namespace weir::sql
