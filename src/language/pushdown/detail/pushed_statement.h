// What the parts of push_down() share. Private to pushdown/.
#pragma once

#include "binder/edits.h"
#include "pushdown/detail/query_names.h"
#include "pushdown/detail/scan_terms.h"
#include "pushdown/pushdown.h"
#include "syntax/tree.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

inline constexpr std::string_view pushed_prefix = "weir ";  // of the names that are made up
inline constexpr std::string_view union_prefix = "weir union ";

// Some planning steps take quadratic time, but not for the literals of an IN list.
bool is_too_long(const syntax::Tree& tree);

// Whether the table stands for the rows of other scans (window_scans.h, union_scans.h). SQLite cannot read those by
// itself.
inline bool is_source(const TableShape& table) {
    return table.name.starts_with(pushed_prefix);
}
inline bool is_window_source(const TableShape& table) {
    return is_source(table) && !table.name.starts_with(union_prefix);
}

struct PushedStatement {
    const std::string& sql;
    const syntax::Tree& tree;
    const syntax::Query& root;
    const PushdownCatalog& catalog;
    const QueryNames& names;
    ScanConstants constants = {};
    ScanSubqueries looked_up = {};

    ScannedTable scanned(const ScannedSelect& select, const syntax::Table& table, const TableShape& shape,
                         const JoinedColumns* joined = nullptr) const {
        return {sql, tree, select, shape, table.alias.value_or(shape.name), table, constants, looked_up, joined};
    }
    // Says whether it is a call whose result may depend on more than its arguments in one row.
    bool is_unstable_call(const syntax::Expr& part) const {
        const bool is_extreme = (part.text == "min" || part.text == "max") && part.args.size() == 1;
        return part.kind == syntax::Kind::call && (is_extreme || !catalog.is_deterministic_scalar(part.text));
    }
    // Returns the conjuncts of WHERE and ON that a row of `table` must pass to matter. There are none beside a RIGHT or
    // FULL JOIN.
    static std::vector<ScanNode> restricting(const ScannedSelect& select, const syntax::Table& table) {
        if (select.has_right_join) return {};
        if (table.join == syntax::Join::left) return conjuncts(table.on);
        std::vector<ScanNode> all = conjuncts(select.select.where);
        for (const syntax::Table& other : select.select.from)
            for (const ScanNode test : other.join == syntax::Join::left ? std::vector<ScanNode>() : conjuncts(other.on))
                all.push_back(test);
        return all;
    }
};

// lookups.cc. Returns whether the SELECT `innermost` runs before the statement returns its first row.
bool runs_before_first_row(const PushedStatement& statement, const QueryNames::Scope& innermost);

// subqueries.cc. Chooses the subqueries that run as statements of their own, and reads their tables in their place.
class SubqueryPlanner {
  public:
    explicit SubqueryPlanner(const PushedStatement& statement);

    // Takes those that are values in the conditions of scans. Returns what stands for them.
    ScanConstants take_constants();
    // Takes the groups of grouped_subqueries.h. False: some cannot be, so SQLite would compute them for each row.
    bool take_groups();
    // Returns those whose results a scan can look up for its rows.
    ScanSubqueries find_looked_up() const;
    // Takes those that SQLite would read again for each row of a join.
    void take_joined();
    // Takes the subquery of an IN. Returns the name of its table, which has the column `value`. nullopt: it stays.
    std::optional<std::string> take_set(const syntax::Query& query);
    // Returns the name of the innermost value or set that has this token. Empty: there is none.
    std::string name_around(std::size_t token) const;

    // Says whether a statement of its own, with the WITH of the whole statement, reads the same rows from the table.
    bool can_run_apart(const syntax::Table& table) const;
    // The same for a query, apart from the columns that it reads from around it.
    bool can_read_apart(const syntax::Query& query) const;
    bool may_take() const { return may_take_; }
    std::optional<Affinity> affinity_of(const QueryNames::Column& column, std::size_t depth = 0) const;
    std::optional<Affinity> affinity_of(const QueryNames::Output& output, std::size_t depth = 0) const;

    // Adds its edits to those of the scans, and gives the items that change their old names.
    std::vector<PushedSubquery> finish(std::vector<Edit>& edits);
    // After that, returns a statement with the rows of a query of find_looked_up().
    std::string statement_of(const syntax::Query& query, std::vector<Edit>& edits) const;

  private:
    struct Hint {
        ScanNode test, own, other;
        unsigned orders = 0;
        bool lets_nulls_pass = false;
    };
    struct Taken {
        enum class Kind : std::uint8_t { value, set, joined } kind;
        const syntax::Query* query;  // null: `table` is a stored one
        std::string name;
        std::string reading = {};  // of a value or a set: the SQL in its place
        const syntax::Table* table = nullptr;
        std::vector<Hint> hints = {};
        std::vector<ScanNode> conditions = {};
    };
    using Affinities = std::map<const QueryNames::Column*, Affinity>;

    std::optional<Affinity> affinity_of(const syntax::Query& query, std::size_t place, std::size_t depth = 0) const;
    bool can_take(const syntax::Query& query) const;
    bool is_of_root(const syntax::CommonTable* common) const;
    std::optional<ScanSubquery> looked_up(const syntax::Expr& node) const;
    const Taken* take_operand(Taken::Kind kind, const syntax::Query& query);
    bool is_own(ScanNode value, const syntax::Table& table) const;
    std::vector<Hint> hints_of(const syntax::Table& table, const std::vector<ScanNode>& tests) const;
    bool is_large_stream(const syntax::Table& table) const;
    bool is_worth_hashing(const syntax::Table& table) const;
    bool seems_tiny(const syntax::Table& table, bool is_read_apart = false, std::size_t depth = 0) const;
    bool can_index(ScanNode key, ScanNode sought) const;
    std::optional<std::vector<Hint>> unindexed_keys(const ScannedSelect& select, const syntax::Table& table) const;
    bool can_join(const ScannedSelect& select, const syntax::Table& table, Affinities& computed) const;
    bool can_share(const ScannedSelect& select, const QueryNames::Column& column) const;
    void give_affinities(const ScannedSelect& select, const Affinities& computed);
    std::string read_columns(const syntax::Table& table) const;
    std::string text_of(TokenSpan span, std::vector<Edit>& edits) const;
    PushedSubquery joined_subquery(const Taken& taken, std::vector<Edit>& edits) const;

    const PushedStatement& statement_;
    const QueryNames& names_;
    bool may_take_ = true;
    std::vector<Taken> taken_;
    std::vector<Edit> edits_, item_edits_;  // the second have names already
};

// join_keys.cc. Lists the equalities along which keys may pass, and adds their terms to the scans in `out`.
void plan_join_keys(const PushedStatement& statement, const std::map<const syntax::Table*, std::size_t>& scans,
                    SubqueryPlanner& subqueries, Pushdown& out);

}  // namespace weir::sql
