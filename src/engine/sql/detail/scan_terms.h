// What the expressions of one SELECT mean for the scan of one of its tables, and the terms and conditions that they
// become. Private to sql/.
#pragma once

#include "sql/detail/cursor.h"
#include "sql/detail/edits.h"
#include "sql/detail/select_tree.h"
#include "sql/pushdown.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

struct ScannedTable {
    const std::string& sql;
    const Cursor& cursor;
    const SelectTree& tree;
    const TableShape& shape;
    std::string alias;
};

class ScanTerms {
  public:
    static constexpr std::size_t none = SIZE_MAX;
    struct Facts {
        std::size_t column = none;  // it names this column of the table
        std::size_t item = none;    // it names this item of the SELECT
        std::size_t root = none;    // it reads `path` out of this JSON column
        std::vector<std::string> path;
        bool is_member = false;  // with ->>
        bool is_own = true;      // it follows from a row of the table alone
        bool has_input = false, has_collation = false;
        bool is_aggregate = false;
    };

    // Members, terms and conditions are added to `scan`, which has its name.
    ScanTerms(ScannedTable table, const PushdownCatalog& catalog, PushedScan& scan);

    const Facts& operator[](std::size_t node) const { return facts_[node]; }
    bool has_other_names() const { return has_other_names_; }      // of other tables, of an outer SELECT, rowid
    bool has_unknown_calls() const { return has_unknown_calls_; }  // aggregates, or not deterministic
    // Whether a column with its value can stand for it.
    bool is_term(std::size_t node) const;
    bool is_constant(std::size_t node) const { return is_term(node) && !facts_[node].has_input; }

    std::string text(std::size_t node);  // over the table of all inputs
    std::size_t term(std::size_t node);
    std::size_t number_term(std::size_t node);  // what sum() makes of it
    std::size_t truth_term(std::size_t node);   // NULL where it does not hold
    void add_condition(std::size_t node);

    Edit replace(std::size_t node, std::string text) const;
    // An expression that reads `column` and compares as `node` does: with its affinity and collation.
    std::string stand_in(std::size_t node, const std::string& column) const;
    const std::string& member_name(std::size_t node);

  private:
    using Node = SelectTree::Node;
    const Node& at(std::size_t node) const { return table_.tree.nodes[node]; }
    std::optional<std::string> string_at(std::size_t node) const;
    void resolve(std::size_t node);
    void find_member(std::size_t node);
    std::size_t input_of(std::size_t node);
    void collect_inputs(std::size_t node, std::vector<std::size_t>& nodes) const;
    std::size_t add_term(std::size_t node, const std::string& sql, PushedScan::Term::Kind kind);
    bool is_time_column(std::size_t node) const;
    std::int64_t bucket_size(std::size_t node) const;
    std::int64_t grain(std::size_t node) const;
    bool add_comparison(std::size_t node, std::size_t operand, unsigned orders, std::size_t constant);

    ScannedTable table_;
    PushedScan& scan_;
    std::vector<Facts> facts_;
    bool has_other_names_ = false, has_unknown_calls_ = false;
};

}  // namespace weir::sql
