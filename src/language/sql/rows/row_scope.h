// What the names in one SELECT of a row view stand for. Private to sql/.
#pragma once

#include "base/result.h"
#include "binder/edits.h"
#include "sql/parse/cursor.h"
#include "sql/row_plan.h"

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace weir::sql {

struct RowColumn {
    std::string table, name;  // as the statement can write them; no name: it cannot
    std::string type;         // as in a TableShape
    std::string id;           // its name in expressions for SQLite. No other column of the view has it
    int part = -1;            // of the row's key, which it shows
    int source = -1;          // the step that reads it, where nothing was computed since
    std::size_t source_column = 0;
    bool needs_table = false;  // USING has given its bare name to another column
    bool is_lost = false;      // its events were grouped without it, so it is NULL
    bool is_hidden = false;    // SELECT * leaves it out
};

// The table of a column that has no name, and that later clauses still need.
constexpr std::string_view helper_table = "#";

// What a step gives.
struct RowRelation {
    std::size_t step = 0;
    std::vector<RowColumn> columns = {};
    std::vector<std::string> key = {};  // the names of its parts
    bool is_events = false;
    std::string count = {};  // set if a row stands for several events: the id of the column that says how many
    bool is_sorted = false;  // in a query, an ORDER BY would give these rows an order

    record::Schema schema() const;
    TableShape shape() const;
    int column_of(const std::string& sql) const;  // -1: the text is more than one column
    std::optional<std::size_t> place_of(const std::string& id) const;
};

// An aggregate that each group of events has for its own events. The texts are SQL over those groups.
struct PartialAggregate {
    RowAggregate aggregate;
    std::string type, value, count;
    std::vector<std::string> order;
};

// How a SELECT reads the events that were grouped before its joins (rows/event_groups.cc).
struct GroupedEvents {
    std::vector<std::string> counts;                      // RowRelation::count of the entries of FROM
    std::map<const syntax::Expr*, std::string> replaced;  // what stands for an expression, until GROUP BY
    std::map<const syntax::Expr*, PartialAggregate> partials;
    std::set<std::pair<const syntax::Expr*, std::string>> included;  // the calls whose inputs cover a count already
};

// SQLite compares such a number with a TEXT column as text, but a column of numbers with it as a number.
inline bool lacks_affinity(const syntax::Expr& expr) {
    const syntax::Kind kind = expr.bare().kind;
    return kind != syntax::Kind::column && kind != syntax::Kind::cast && kind != syntax::Kind::subquery;
}

class RowScope {
  public:
    // All outlive it. `text` is what the cursor's tokens are slices of.
    RowScope(const Cursor& cursor, std::string_view text, const syntax::Select& select, std::vector<RowStep>& steps)
        : cursor_(cursor), text_(text), select_(select), steps_(steps) {}

    const syntax::Select& select() const { return select_; }
    // The expression over RowColumn::id. Its subqueries add steps, and columns at the end of `rows`.
    // Errors: invalid_argument, unsupported.
    Result<Placed> write(const syntax::Expr& expr, bool sees_aliases = true);
    // The item that a term of GROUP BY or ORDER BY names by its number or alias; else the term.
    Result<const syntax::Expr*> item_or(const syntax::Expr& term, bool prefers_columns);
    void use(const RowColumn& column);

    RowRelation rows;
    GroupedEvents grouped;
    bool has_item_aliases = false;  // an item can read the alias of an earlier one
    // It also finds the members of several streams, of subqueries and of the outer query.
    bool finds_all_members = false;
    // After GROUP BY: the columns before it. Expressions can then only read `computed`.
    std::optional<RowRelation> ungrouped;
    std::vector<std::pair<std::string, std::string>> computed;  // by key_of(): the id of the column that holds it
    std::string key_of(const syntax::Expr& expr) const;

    // Plans a subquery of an expression, and returns the column that has its value. Empty: none can stand here.
    std::function<Result<RowColumn>(RowScope& scope, const syntax::Expr& expr)> on_subquery;
    // In such a subquery: the scope of that expression, and the ids of the columns that the join with it reads.
    RowScope* outer = nullptr;
    bool may_read_outer = false;
    std::vector<std::string> carried;

  private:
    // The column that a name begins with, and how many parts of the name it takes. Null: there is none.
    Result<std::pair<const RowColumn*, std::size_t>> find(const syntax::Expr& name) const;
    // Returns the `payload` columns of which a name that is no column may be a member.
    std::vector<const RowColumn*> payloads_for(const syntax::Expr& name) const;
    bool is_text_column(const syntax::Expr& expr) const;
    bool has_table_of(const syntax::Expr& name) const;  // whether the name begins with that of a table in this FROM
    Status visit(const syntax::Expr& expr, bool sees_aliases, std::vector<Edit>& edits);
    Status visit_name(const syntax::Expr& name, bool sees_aliases, std::vector<Edit>& edits);
    const syntax::Item* visible_item(const syntax::Expr& name, bool sees_aliases, bool may_be_member) const;
    Status check_is_kept(const RowColumn& column, const syntax::Expr& name) const;
    Status visit_subquery(const syntax::Expr& expr, std::vector<Edit>& edits);
    Result<bool> visit_outer_name(const syntax::Expr& name, std::vector<Edit>& edits);  // false: it is none
    Edit instead_of(TokenSpan span, std::string text) const;

    const Cursor& cursor_;
    std::string_view text_;
    const syntax::Select& select_;
    std::vector<RowStep>& steps_;
    std::map<const syntax::Expr*, std::string> subqueries_;  // the ids of their columns
};

}  // namespace weir::sql
