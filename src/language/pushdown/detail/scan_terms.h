// What the expressions of one SELECT mean for the scan of one of its tables, and the terms and conditions that they
// become. Private to pushdown/.
#pragma once

#include "binder/edits.h"
#include "pushdown/pushdown.h"
#include "syntax/tree.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

namespace weir::sql {

// An expression without the parentheses around it. nullptr: there is none.
using ScanNode = const syntax::Expr*;
ScanNode scan_node(const syntax::Expr* expr);
// The nodes right below it, except for its FILTER.
std::vector<ScanNode> operands_of(ScanNode node);
// Returns the bits of PushedScan::Condition::Order for which a comparison holds. 0: it is another operator.
unsigned orders_of(syntax::Op op);
inline unsigned mirrored(unsigned orders) {
    return (orders & PushedScan::Condition::equal) | (orders & PushedScan::Condition::less) << 2 | orders >> 2;
}

using ScanConstants = std::map<ScanNode, std::string>;  // subqueries that have one value, and the SQL that reads it

// A subquery whose result a scan looks up for each of its rows.
struct ScanSubquery {
    PushedScan::Lookup::Kind kind = PushedScan::Lookup::Kind::value;
    const syntax::Query* rows = nullptr;  // its keys, and then the value if it has one
    std::vector<ScanNode> keys = {};      // of the scan's row
    std::int64_t pays_from = 0;           // see PushedScan::lookups_pay_from
    std::string name = {};                // of its lookup
};
using ScanSubqueries = std::map<ScanNode, ScanSubquery>;

// A SELECT with the clauses of its query. One side of a UNION or the like has no ORDER BY or LIMIT of its own.
struct ScannedSelect {
    // nullopt: it has no FROM, or has joins in parentheses or MATCH.
    static std::optional<ScannedSelect> of(const syntax::Query& query, const syntax::Select& select);

    const syntax::Query& query;
    const syntax::Select& select;
    bool is_compound = false;
    bool has_right_join = false;           // or FULL
    bool shares_names = false;             // by USING or NATURAL
    std::vector<ScanNode> items = {};      // nullptr: *
    std::vector<ScanNode> arguments = {};  // of table functions, and the terms of named windows
    std::vector<ScanNode> group_by = {}, order_by = {};
    ScanNode having = nullptr, limit = nullptr, offset = nullptr;
    std::vector<ScanNode> nodes = {};  // all outside of subqueries, each after its operands
};

// What SQLite converts the other side of a comparison to. A table of ours can only have that of a stored column.
struct Affinity {
    enum class Kind : std::uint8_t { stored, none, cast } kind = Kind::none;
    std::string type = {};
    bool operator==(const Affinity&) const = default;
    std::string given_to(const std::string& column) const;
};

struct JoinedColumn {
    std::size_t lookup = PushedScan::none;  // none: it is the scanned table's
    std::size_t place = 0;                  // in its table
    std::string name;
    Affinity affinity;
};
// What the names of a SELECT mean if its other tables are lookups of the scan.
struct JoinedColumns {
    std::map<ScanNode, JoinedColumn> columns;
    std::vector<std::vector<Edit>> edits;  // by lookup: those of the scan that reads its table
};

struct ScannedTable {
    const std::string& sql;
    const syntax::Tree& tree;
    const ScannedSelect& select;
    const TableShape& shape;
    std::string alias;
    const syntax::Table& written;
    const ScanConstants& constants;
    const ScanSubqueries& looked_up;
    const JoinedColumns* joined = nullptr;
};

class ScanTerms {
  public:
    static constexpr std::size_t none = SIZE_MAX;
    struct Facts {
        std::size_t column = none;  // it names this column of the table
        std::size_t item = none;    // it names this item of the SELECT
        std::size_t root = none;    // it reads `path` out of this JSON column
        std::vector<std::string> path;
        bool is_member = false;  // with ->>, as the next three say, or of a lookup
        bool is_truth = false;   // see PushedScan::Member
        bool is_json = false, is_series = false;
        bool is_own = true;  // it follows from a row of the table alone
        bool has_input = false, has_collation = false;
        bool is_aggregate = false;
        std::size_t lookup = none;             // it is a member of this lookup
        const JoinedColumn* joined = nullptr;  // it names this column, of a lookup or of the table
    };

    // Members, terms and conditions are added to `scan`, which has its name.
    ScanTerms(ScannedTable table, const PushdownCatalog& catalog, PushedScan& scan);

    void learn(ScanNode value);  // an expression of a subquery that reads only this table
    const Facts& operator[](ScanNode node) const { return facts_.at(node); }
    bool has_other_names() const { return has_other_names_; }      // of other tables, of an outer SELECT, rowid
    bool has_unknown_calls() const { return has_unknown_calls_; }  // aggregates, or not deterministic
    // Whether a column with its value can stand for it.
    bool is_term(ScanNode node) const;
    bool is_constant(ScanNode node) const { return is_term(node) && !facts_.at(node).has_input; }

    std::string text(ScanNode node);  // over the table of all inputs
    std::size_t term(ScanNode node);
    std::size_t column_term(std::size_t column);
    std::size_t joined_term(const JoinedColumn& column);
    void require_partner(std::size_t lookup);  // adds the condition of an inner join
    std::size_t number_term(ScanNode node);    // what sum() makes of it
    std::size_t truth_term(ScanNode node);     // NULL where it does not hold
    void add_condition(ScanNode node);
    // Of an OR, returns the conjuncts of each branch that follow from the table alone. Empty: some branch has none.
    std::vector<std::vector<ScanNode>> own_branches(ScanNode node) const;
    void add_implied_condition(ScanNode node);  // the OR of those
    // What the scan computes for an aggregate. nullopt: it cannot. `is_partial`: it must be able to add up parts.
    std::optional<PushedScan::Output> aggregate(ScanNode call, bool is_partial);

    Edit replace(ScanNode node, std::string text) const { return replacing(table_.tree, node->span, std::move(text)); }
    // An expression that reads `column` and compares as `node` does: with its affinity and collation.
    std::string stand_in(ScanNode node, const std::string& column) const;
    const std::string& member_name(ScanNode node);

  private:
    void add_facts(ScanNode node);
    void resolve(ScanNode node);
    void find_member(ScanNode node);
    void find_truth(ScanNode type);
    std::size_t input_of(ScanNode node);
    std::size_t member_input(PushedScan::Member wanted);
    std::size_t lookup_of(const ScanSubquery& subquery);
    std::size_t call_term(ScanNode node);
    std::size_t list_term(ScanNode node, const std::string& sql);
    bool converts_text(ScanNode side) const;
    std::vector<ScanNode> inputs_in(ScanNode node) const;
    std::size_t add_term(ScanNode node, const std::string& sql, PushedScan::Term::Kind kind,
                         std::vector<std::size_t> operands = {});
    std::size_t computed_term(ScanNode node);
    std::size_t text_term(ScanNode node);
    std::size_t combined_term(PushedScan::Term added);
    std::size_t comparison_term(ScanNode left, syntax::Op op, ScanNode right);
    std::vector<std::size_t> function_arguments(ScanNode call);
    bool is_time_column(ScanNode node) const;
    std::int64_t bucket_size(ScanNode node) const;
    void find_grain(ScanNode node, PushedScan::Term& term) const;  // `term` must have exactly one input
    bool add_comparison(ScanNode node, ScanNode operand, unsigned orders, ScanNode constant);

    ScannedTable table_;
    const PushdownCatalog& catalog_;
    PushedScan& scan_;
    std::unordered_map<ScanNode, Facts> facts_;
    bool has_other_names_ = false, has_unknown_calls_ = false;
};

// text_search.cc. `node` is a condition that follows from a row of the table alone.
TextSearch text_search_of(ScanTerms& terms, ScanNode node);

// first_rows.cc. `select` reads only the table `shape`, and has no aggregates.
std::optional<PushedScan::Top> first_rows_of(const syntax::Tree& tree, const ScannedSelect& select,
                                             const TableShape& shape, ScanTerms& terms);

}  // namespace weir::sql
