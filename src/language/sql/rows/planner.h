// Makes the plan of a row view (sql/row_plan.h) from its syntax tree. Private to sql/.
//
// A view is planned again at each start, and its state is stored by step number. So a rule that changes the steps of a
// statement which was accepted before needs a new SEMANTICS.
#pragma once

#include "base/result.h"
#include "sql/flow_expressions.h"
#include "sql/parse/cursor.h"
#include "sql/row_plan.h"
#include "sql/rows/conditions.h"
#include "sql/rows/row_scope.h"
#include "syntax/tree.h"

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::sql {

using Exprs = std::vector<const syntax::Expr*>;

// What stands before a source's name in a definition: its columns are those from 1 to n, or those that are listed.
constexpr std::string_view printed_width = "(width) ", printed_numbers = "(columns) ";
// What stands before the number of a FROM clause whose tables are not joined in the written order.
constexpr std::string_view printed_order = "(order) ";

struct TypedTerm {
    RowTerm term;
    std::string type = {};
    std::string sql = {};  // also of a column
};

// The names of WITH that a query sees, the innermost last.
using WithNames = std::vector<const syntax::CommonTable*>;

// A subquery in an expression, as its planning finds it.
struct Subquery {
    enum class Use : std::uint8_t { exists, in, scalar };
    Use use = Use::exists;
    RowRelation rows = {};          // its columns, and then those without a name that `conditions` read
    RowConditions conditions = {};  // that join it to the outer rows
    std::vector<Placed> values = {};
    // It has aggregates without GROUP BY, and reads the outer query. So it has a row even where `rows` has no group.
    // Then `rows` has the aggregates, and `values` and `having` are computed from them after the join.
    bool has_one_row = false;
    std::string having = {};
    std::vector<std::pair<std::string, std::string>> empty_values = {};  // of aggregates that are not NULL without rows
};

// `scalar` is a left join that takes only the first partner.
enum class JoinType : std::uint8_t { inner, left, right, full, scalar, exists, asof, left_asof };

// Where a join stands in the statement, and what messages call it.
struct JoinPlace {
    std::size_t token = 0;
    std::string name;
};

// What the query around a subquery asks of its rows. It may bound a row_number().
struct OuterConditions {
    std::string alias = {};
    Exprs conditions = {};
    Subquery* subquery = nullptr;  // set if it stands in an expression
    bool is_in_from = false;
};

// What a SELECT does with the rows of its FROM.
struct RowUses {
    Exprs calls = {};  // its aggregates
    bool is_grouped = false;
    bool shows_items = false;                         // they are computed for each row
    bool takes_groups = false;                        // it needs no single events, only how often equal ones occur
    std::vector<const syntax::Table*> expanded = {};  // the json_each that the first entry has passed already
};

// Whether the condition compares whole days, hours or the like with the clock (clock.cc).
bool compares_whole_units(const syntax::Expr& condition);
bool reads_clock(const syntax::Expr* condition);  // clock.cc; false for null
bool is_json_each(const syntax::Table& table);    // elements.cc
// Returns the milliseconds of a literal that is a length of time. Months have none.
std::optional<std::int64_t> fixed_length_of(const syntax::Expr& written);  // clock.cc

struct ClockLimit;

class RowViewPlanner {
  public:
    // All but the tokens outlive it.
    RowViewPlanner(const CreateView& view, std::vector<Token> tokens, const FindStream& find,
                   const CheckExpression& check);
    Result<RowPlan> plan(const syntax::Query& query);  // which was parsed from `tokens`

  private:
    using Expr = syntax::Expr;

    // ---- planner.cc

    void note(const std::string& what, const std::string& value);
    Error refuse(std::size_t token, const std::string& why) const;
    RowColumn new_column(const std::string& name, std::string type);
    // `rows` is its first input, and then what it gives; the caller sets the columns and the key.
    void add_step(RowStep step, RowRelation& rows);
    Result<TypedTerm> bind(const RowRelation& rows, const Placed& text, Role role = Role::value);
    Result<TypedTerm> term_of(RowScope& scope, const Expr& expr, Role role = Role::value);
    // Keys and orders are compared as bytes.
    Result<TypedTerm> exact_term(RowScope& scope, const Expr& expr);
    TypedTerm in_order(const TypedTerm& term) const;
    TypedTerm by_value(const TypedTerm& term) const;
    void add_key(RowStep& step, std::size_t column, std::string_view type) const;  // of a group or a top
    // Refuses `what` unless the view's SEMANTICS has this rule of base/semantics_rules.h.
    Status require(int rule, std::size_t token, std::string_view what) const;
    Result<std::string> condition_of(RowScope& scope, const Exprs& conditions);
    static TypedTerm raw_term(const std::string& sql);
    static TypedTerm called(std::string_view function, const TypedTerm& term);
    // A step `map` that is being put together.
    struct Mapping {
        std::vector<RowTerm> terms;
        std::vector<RowColumn> columns;
    };
    static Mapping all_of(const RowRelation& rows);
    // The column that has the term, which is added if there is none.
    std::size_t place(Mapping& map, const TypedTerm& term);
    void add_map(RowRelation& rows, const std::string& where, Mapping map);
    Result<std::vector<RowSort>> sorts_of(RowScope& scope, const std::vector<syntax::Sort>& sorts, Mapping& map);

    // ---- query.cc

    Status check_clauses(const syntax::Query& query) const;
    Result<RowRelation> plan_query(const syntax::Query& query, WithNames with, const OuterConditions& outer);

    // ---- select.cc

    // Plans the first SELECT of the query, with the query's ORDER BY and LIMIT.
    Result<RowRelation> plan_select(const syntax::Query& query, const WithNames& with, const OuterConditions& outer);
    // Takes conditions of WHERE that the scope has all columns of. Returns what the next `map` step must test.
    Result<std::string> plan_where(RowScope& scope, const Exprs& conditions);
    Result<std::string> plan_having(RowScope& scope, const Expr* having);
    void add_distinct(RowRelation& rows);
    Result<Mapping> plan_items(RowScope& scope, const syntax::Select& select);
    // Returns what a term of ORDER BY or DISTINCT ON sorts or groups by. `map` begins with `width` items.
    Result<TypedTerm> result_term(RowScope& scope, const Expr& term, const Mapping& map, std::size_t width);
    // The columns, DISTINCT, ORDER BY and LIMIT.
    Status plan_result(RowScope& scope, const syntax::Query& query, const std::string& where);

    // ---- sources.cc

    // Also moves `name` to the stream in TUMBLE(stream, size).
    Result<ViewWindow> window_of(const syntax::Table& table, std::string& name);
    std::vector<std::uint32_t> numbers_of(const record::Stream& source);
    // Adds the bounds of the windows that the rows of a table or view are in.
    Status add_windows(RowRelation& rows, const ViewWindow& window, const std::string& name, std::size_t token);
    Result<RowRelation> plan_source(const syntax::Table& table, std::string& name);
    Result<RowRelation> plan_table(const syntax::Table& table, const WithNames& with, Exprs conditions);

    // ---- from.cc

    // Gives the scope the rows of FROM. Returns the conditions of WHERE that are not applied yet.
    Result<Exprs> plan_from(RowScope& scope, const WithNames& with, RowUses uses);

    class From;

    // ---- event_groups.cc

    // Groups the entries of FROM that are events, if they are joined or compared with the clock in whole units. Takes
    // the conditions that it applies out of `where`.
    Status group_events(RowScope& scope, const RowUses& uses, std::span<RowRelation> entries, Exprs& where);
    Status check_counts_groups(const Expr& call) const;  // whether the aggregate can be computed from such groups
    // Returns the SQL of how often a row counts, for this aggregate or for none. Empty: once.
    static std::string repeats_of(const RowScope& scope, const Expr* call);
    // Returns an error with the derived stream that does the view's job, if there is one.
    Error refuse_events(const Error& otherwise) const;

    class EventGroups;

    // ---- joins.cc

    // A step `join` that is being put together, with the `map` steps that compute its join keys.
    struct JoinSides {
        std::array<RowRelation, 2> rows;
        std::array<Mapping, 2> maps;
        RowStep step;
    };
    // Joins `right` to the rows. They keep all their columns, but only a `left` or `exists` join keeps their order.
    Status add_join(RowRelation& rows, RowRelation right, JoinType type, RowConditions conditions,
                    const JoinPlace& where);
    // The same, but returns a condition that holds for the rows that have a partner.
    Result<std::string> add_exists(RowRelation& rows, RowRelation right, RowConditions conditions,
                                   const JoinPlace& where);
    // Makes the equalities of a whole key, or else all between the sides, the join key. Returns what is left to test.
    Result<RowConditions> add_join_keys(JoinSides& sides, RowConditions conditions,
                                        const std::optional<std::vector<KeyEquality>>& whole_key);
    // Returns whether equal join keys prove that the two values are equal.
    Result<bool> add_join_key(JoinSides& sides, const Placed& left, const Placed& right, bool is_whole_key);
    void mark_conversions(std::span<const RowRelation> inputs, RowConditions& conditions);  // sets `is_converted`
    // Returns the value as an equality with one of type `other` sees it, so that a group has all its spellings.
    Result<TypedTerm> as_compared(const RowRelation& rows, const Placed& value, const std::string& other);
    Result<std::string> test_of(const RowRelation& rows, const RowConditions& conditions);
    Error refuse_joined_events(std::size_t token) const;

    // ---- ranges.cc

    Status add_ranges(JoinSides& sides, const RowConditions& conditions, RowJoin& join);  // if the conditions make any
    // Takes the comparison of times out of the conditions.
    Result<RowAsOf> take_as_of(JoinSides& sides, RowConditions& conditions, std::size_t token);

    // ---- subqueries.cc

    // Returns a scope that plans the subqueries of its expressions. Both arguments outlive it.
    RowScope new_scope(const syntax::Select& select, const WithNames& with);
    std::string start_of(const syntax::Query& query) const;  // for messages
    // Joins the subquery to the first of `sides` that has all it reads. Returns the new column with its value.
    Result<RowColumn> plan_subquery(RowScope& scope, const Expr& expr, const WithNames& with,
                                    const std::vector<RowRelation*>& sides);
    Result<Subquery> plan_inner(RowScope& scope, const Expr& expr, const WithNames& with, Subquery::Use use,
                                std::size_t width);
    // These return the subquery's value. `operands` stand before IN.
    Result<Placed> join_subquery(RowRelation& rows, Subquery subquery, const std::vector<Placed>& operands,
                                 const JoinPlace& where);
    Result<Placed> join_aggregates(RowRelation& rows, const Subquery& subquery, const std::vector<Placed>& operands,
                                   const JoinPlace& where);
    // Returns a condition that holds if IN gives NULL when it finds no equal value.
    Result<std::string> join_unknown(RowRelation& rows, Subquery subquery, const std::vector<Placed>& operands,
                                     const JoinPlace& where);
    // Moves the conditions that read the outer query to the subquery, and has the scope carry the columns they read.
    Status take_correlation(RowScope& scope, const syntax::Query& query, bool is_grouped, Exprs& conditions,
                            Subquery& subquery);
    Status export_aggregates(RowScope& scope, const syntax::Query& query, const Exprs& calls, Subquery& subquery);
    Status end_exists(RowScope& scope, const syntax::Query& query, const std::string& where);  // it needs no columns

    // ---- key_joins.cc

    // Takes `right.column = value` out of the conditions, for one part of the right side's key, or without a part for
    // any column. It moves to `checked` if the key alone does not decide it.
    Status take_key(RowScope& left, RowScope& right, std::optional<int> part, Exprs& conditions, Exprs& checked,
                    Mapping& probes, RowStep& join);
    Status plan_join(RowScope& scope, const syntax::Select& select, const syntax::Table& table, const WithNames& with);

    // ---- groups.cc

    Exprs group_terms(const syntax::Select& select) const;  // GROUP BY (a, b) has two
    static bool makes_array(const Expr& call);
    static bool joins_values(const Expr& call);
    Status find_aggregates(const Expr& expr, Exprs& found) const;
    // What an aggregate reads, before FILTER.
    struct AggregateInputs {
        TypedTerm value = raw_term("1"), needed = raw_term("1");
        std::string type = "INTEGER";  // of its result
    };
    Result<AggregateInputs> plan_joined_values(RowScope& scope, const Expr& call, Mapping& map, RowAggregate& made);
    // As in a query, first() and last() go by their ORDER BY, and then by the first TIMESTAMP of the first table.
    // Events have their time in their key, which decides last.
    Result<std::vector<RowSort>> order_of_rows(RowScope& scope, const Expr& call, Mapping& map);
    Result<AggregateInputs> plan_aggregate(RowScope& scope, const Expr& call, Mapping& map, RowAggregate& made);
    AggregateInputs merge_partial(const PartialAggregate& partial, Mapping& map, RowAggregate& made);
    // Completes `made`, with its FILTER. Returns the type of its result.
    Result<std::string> plan_filtered_aggregate(RowScope& scope, const Expr& call, Mapping& map, RowAggregate& made);
    // Rounds these columns, which are means of times, to milliseconds.
    void round_times(RowRelation& rows, const std::vector<std::size_t>& columns);
    Status plan_groups(RowScope& scope, const syntax::Select& select, const Exprs& calls, const std::string& where);

    // ---- ranks.cc

    Status add_top(RowStep top, std::int64_t count, std::size_t token, RowRelation& rows);
    // What the conditions around a row_number() leave of its rows.
    struct RankBound {
        std::int64_t count = INT64_MAX;  // INT64_MAX: all
        std::string alias = {};
    };
    struct WindowedCall {
        const Expr* call;
        syntax::Window window;  // with what it takes from the WINDOW clause
    };
    RankBound rank_bound(const syntax::Select& select, const Expr& call, const OuterConditions& outer) const;
    Status plan_rank(RowScope& scope, const WindowedCall& rank, const RankBound& bound, const std::string& where);

    // ---- windows.cc

    Result<syntax::Window> whole_window(const syntax::Select& select, const Expr& call) const;
    Status plan_frame(const Expr& call, const syntax::Window& window, RowWindowCall& made) const;
    // RANGE with a distance, after plan_frame().
    Status plan_distances(RowScope& scope, const Expr& call, const syntax::Window& window, Mapping& map,
                          RowWindowCall& made);
    // These two return the type of the result.
    Result<std::string> plan_window_aggregate(RowScope& scope, const Expr& call, bool is_ordered, Mapping& map,
                                              RowWindowCall& made);
    Result<std::string> plan_window_call(RowScope& scope, const Expr& call, const syntax::Window& window, Mapping& map,
                                         RowWindowCall& made);
    // Adds one step for calls that have the same partitions and order.
    Status plan_over(RowScope& scope, const std::vector<WindowedCall>& calls, const std::string& where);
    // Computes all calls with OVER, for the rows for which `where` holds.
    Status plan_windows(RowScope& scope, const syntax::Select& select, const Exprs& calls, const OuterConditions& outer,
                        std::string where);

    // ---- clock.cc

    Result<TypedTerm> time_of(RowScope& scope, const Expr& value);
    // Returns when the clock, rounded down as `limit` does, first passes the value. `is_included`: or reaches it.
    Result<TypedTerm> time_of_passing(RowScope& scope, const Expr& value, const ClockLimit& limit, bool is_included);
    void warn_of_kept_events(const Expr& value, std::int64_t length_ms);
    // Returns the step for conditions that read the clock. What it needs is added to `map` and `where`.
    Result<RowStep> clock_step(RowScope& scope, const Exprs& conditions, Mapping& map, std::string& where);
    // Applies all the conditions, of which some read the clock.
    Status plan_clock(RowScope& scope, const Exprs& conditions);

    // ---- unions.cc

    Result<std::string> union_type(const syntax::Query& query, const std::vector<RowRelation>& all,
                                   std::size_t column) const;
    Result<bool> check_compounds(const syntax::Query& query) const;  // returns whether equal rows become one
    Result<RowRelation> plan_union(const syntax::Query& query, const WithNames& with);

    // ---- elements.cc

    // Joins the scope's rows with the elements that this entry of FROM gives, and applies its ON.
    Status plan_each(RowScope& scope, const syntax::Table& table);

    // ---- rollups.cc

    // Gives the finished plan the view's KEEP. Returns whether it is a rollup, or could be one.
    Result<bool> plan_rollup();
    Status check_sketches();  // of the finished plan

    // ---- expiry.cc

    void follow_expiry();  // of the finished plan

    // ---- costs.cc

    void warn_of_cost(const std::string& why);
    void warn_of_costly_joins();  // of the finished plan

    // ---- growth.cc

    void warn_of_growth();  // of the finished plan

    const CreateView& view_;
    Cursor cursor_;
    const FindStream& find_;
    const CheckExpression& check_;
    FlowExpressions expressions_;
    RowPlan plan_;
    std::size_t columns_made_ = 0, queries_ = 0, blocks_ = 0;
    std::vector<std::size_t> event_groups_;  // the steps that group events although the statement does not say so
    std::vector<record::Expiry> totalled_;   // the views without KEEP of which it adds up several windows
    RowScope* enclosing_ = nullptr;          // of the subquery in an expression that is being planned
};

}  // namespace weir::sql
