// The syntax tree of a query or an expression. parser.h makes it.
//
// A Tree owns its nodes, which point to each other, never change, and stay where they are when the tree grows or
// moves. It has everything as it was written, and knows no catalog, no types and no functions.
#pragma once

#include "syntax/tokens.h"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::syntax {

// Functions over a tree may recurse. Only a chain such as a + b + ... is higher than nesting_max, along args[0].
constexpr std::size_t nesting_max = 250;  // SQLite's parser gives up at 100
constexpr std::size_t height_max = 600;   // with subqueries. SQLite gives up at 1,000

struct Expr;
struct Query;

// What is marked "not SQLite's" is only in trees of Grammar::weir.
enum class Kind : std::uint8_t {
    null,
    number,       // `text` as written, without a sign
    string,       // `text` without quotes
    blob,         // `text` as written
    parameter,    // `text` as written; `number` is the one that SQLite would give it
    clock,        // `text`: current_date, current_time or current_timestamp
    column,       // `path`. TRUE and FALSE are columns too, because a real column hides them
    unary,        // `op` args[0]
    binary,       // args[0] `op` args[1]; LIKE and its relatives may have ESCAPE args[2]
    all_of,       // args[0] AND args[1] AND ...
    any_of,       // args[0] OR args[1] OR ...
    is_null,      // args[0] ISNULL; negated: NOTNULL and NOT NULL. IS NULL is Op::is
    between,      // args[0] BETWEEN args[1] AND args[2]
    in_list,      // args[0] IN (args[1], ...); the list may be empty
    in_query,     // args[0] IN (`query`). `IN name` has a query that has only its FROM and an empty *
    collate,      // args[0] COLLATE `text`
    choice,       // CASE [args[0] if has_subject] WHEN, THEN, WHEN, THEN ... [ELSE args.back() if has_else] END
    cast,         // args[0] as `type`, written as `cast_form`
    call,         // `text`(args), with the name in lower case, written as `call_form`
    parentheses,  // (args[0])
    row,          // (args[0], args[1], ...)
    subquery,     // (`query`)
    exists,       // EXISTS (`query`)
    // Not SQLite's:
    duration,      // `text`: 7d
    interval,      // INTERVAL args[0] [`text`, the unit]
    field,         // `text`: the year of extract(year FROM ts), with or without quotes
    at_time_zone,  // args[0] AT TIME ZONE args[1]
    quantified,    // args[0] `op` `text` (any or all) of `query`, or else of args[1]. SOME is any
    array,         // ARRAY[args], only as args[1] of `quantified`. In Grammar::postgres anywhere, also ARRAY(`query`)
    // Only in Grammar::postgres:
    subscript,  // args[0][args[1]]
    attribute,  // (args[0]).`text`
};

enum class Op : std::uint8_t {
    none,
    logical_not,
    negate,
    unary_plus,
    bit_not,
    equal,
    not_equal,
    is,  // also IS NOT DISTINCT FROM; negated: IS NOT and IS DISTINCT FROM
    like,
    glob,
    regexp,  // also ~; negated: !~
    match,
    less,
    less_equal,
    greater,
    greater_equal,
    bit_and,
    bit_or,
    shift_left,
    shift_right,
    add,
    subtract,
    multiply,
    divide,
    remainder,
    concat,
    member,        // ->
    member_value,  // ->>
    // Not SQLite's:
    ilike,
    iregexp,       // ~*; negated: !~*
    power,         // ^
    has_member,    // ?
    contains,      // @>
    contained_in,  // <@
    // Only in Grammar::postgres:
    path,        // #>
    path_value,  // #>>
};

enum class CastForm : std::uint8_t { cast, try_cast, colons, literal };  // x::date; DATE '2026-03-01'

// The arguments are always in the order of the text.
enum class CallForm : std::uint8_t {
    plain,
    from,  // extract(year FROM ts), substring(s FROM 2 FOR 3), trim('x' FROM s)
    in,    // position(a IN b)
    both,  // trim(BOTH ['x'] FROM s)
    leading,
    trailing,
    two_lists,  // quantile(0.9)(x)
};

// The function that trim() of this form means: ltrim, rtrim or trim.
inline std::string trim_function(CallForm form) {
    if (form == CallForm::leading) return "ltrim";
    return form == CallForm::trailing ? "rtrim" : "trim";
}

struct Name {
    std::string text = {};  // without quotes
    char quote = 0;         // the opening one. SQLite reads "x" as a string if there is no such column
};
std::string dotted_name(std::span<const Name> path);  // "sys.streams"

struct TypeName {
    TokenSpan span = {};                    // all of it; empty in CAST(x AS), which SQLite accepts
    std::string word = {};                  // the first, in lower case: "double" of DOUBLE PRECISION
    std::vector<std::string> numbers = {};  // of NUMERIC(10, 2)
    bool has_zone = false;                  // WITH TIME ZONE
};

struct Sort {
    const Expr* value = nullptr;
    bool is_descending = false;
    std::optional<bool> has_nulls_first = {};  // if the text says so
};

struct Window {
    struct Bound {
        const Expr* distance = nullptr;
        std::string words = {};  // PRECEDING or FOLLOWING after a distance; UNBOUNDED PRECEDING, CURRENT ROW, ...
    };
    std::string name = {};  // that a WINDOW clause gives it
    std::string base = {};  // OVER w, OVER (w ORDER BY x)
    bool is_bare = false;   // OVER w, which also takes the frame of w
    std::vector<const Expr*> partition_by = {};
    std::vector<Sort> order_by = {};
    std::string unit = {};           // ROWS, RANGE or GROUPS; empty: no frame
    std::vector<Bound> bounds = {};  // one, or two for BETWEEN
    std::string exclude = {};        // NO OTHERS, CURRENT ROW, GROUP or TIES
};

struct Expr {
    Kind kind = Kind::null;
    Op op = Op::none;
    bool is_negated = false;  // NOT LIKE, NOT IN, NOT BETWEEN, IS NOT
    bool has_subject = false, has_else = false;
    bool is_distinct = false;      // count(DISTINCT x)
    bool has_star = false;         // count(*)
    bool is_within_group = false;  // `order_by` was written as WITHIN GROUP (ORDER BY ...)
    bool ignores_nulls = false;    // IGNORE NULLS. Its words are at `nulls_token`
    CastForm cast_form = CastForm::cast;
    CallForm call_form = CallForm::plain;
    std::uint32_t height = 1;
    std::uint32_t number = 0;
    TokenSpan span = {};
    std::size_t token = 0;        // where errors point: the operator, or else the first token
    std::size_t nulls_token = 0;  // of a call with OVER: IGNORE or RESPECT before NULLS; 0: neither. Not SQLite's
    std::string text = {};
    std::vector<const Expr*> args = {};
    std::vector<Name> path = {};  // x, t.x, sys.streams.name, user.address.city
    const Query* query = nullptr;
    const TypeName* type = nullptr;
    std::vector<Sort> order_by = {};  // of a call: string_agg(x, ',' ORDER BY y)
    const Expr* filter = nullptr;     // of a call
    const Window* over = nullptr;     // of a call

    const Expr& bare() const;  // without the parentheses around it
    bool is(Op wanted) const { return op == wanted && kind != Kind::quantified; }
    bool is_call(std::string_view name) const { return kind == Kind::call && text == name; }
};

struct Item {
    const Expr* value = nullptr;   // nullptr: * or t.*
    std::vector<Name> table = {};  // of t.*
    std::optional<std::string> alias = {};
    TokenSpan span = {};  // without the alias
};

enum class Join : std::uint8_t { comma, inner, cross, left, right, full };
// SEMI JOIN keeps the rows that have a partner, and ANTI JOIN the others. Neither adds columns.
enum class Keeps : std::uint8_t { pairs, matched, unmatched };

struct Table {
    enum class Form : std::uint8_t { name, function, query, group };
    Form form = Form::name;
    TokenSpan span = {};                 // the name, the call or the parentheses
    std::string name = {};               // without quotes, parts joined: sys.streams, my-stream-1h, json_each
    std::vector<const Expr*> args = {};  // of a function
    const Query* query = nullptr;        // of a query
    std::vector<Table> tables = {};      // of a group: (a JOIN b)
    std::optional<std::string> alias = {};
    std::vector<std::string> columns = {};  // AS t(a, b); not SQLite's
    bool is_not_indexed = false;
    // How it joins the tables before it; `comma` for the first.
    Join join = Join::comma;
    bool is_natural = false;
    bool is_asof = false;        // not SQLite's
    Keeps keeps = Keeps::pairs;  // the others are not SQLite's
    TokenSpan join_span = {};    // the comma, or the words up to JOIN
    std::size_t end = 0;         // the token behind the alias and INDEXED, where ON or USING would begin
    const Expr* on = nullptr;
    std::vector<std::string> using_columns = {};

    std::string qualifier() const { return alias.value_or(name); }  // empty for a subquery without an alias
};

enum class Compound : std::uint8_t { none, union_distinct, union_all, intersect, except };

// SELECT ... or VALUES ...
struct Select {
    Compound compound = Compound::none;  // how it joins the SELECTs before it, from left to right
    TokenSpan span = {};
    std::vector<std::vector<const Expr*>> rows = {};  // of VALUES, which has nothing else
    bool is_distinct = false;
    std::vector<Item> items = {};
    std::vector<Table> from = {};
    const Expr* where = nullptr;
    std::vector<const Expr*> group_by = {};  // ROLLUP (a, b) is a call
    const Expr* having = nullptr;
    std::vector<const Window*> windows = {};
    // The tokens at which these clauses end, or would.
    std::size_t items_end = 0, from_end = 0, where_end = 0, group_end = 0;
    // Not SQLite's:
    std::vector<const Expr*> distinct_on = {};
    bool groups_by_all = false;
    bool has_rollup = false;  // GROUP BY a, b WITH ROLLUP
    const Expr* qualify = nullptr;

    const Item* aliased(const Expr& name) const;  // the item whose alias that is. Null: there is none
};

struct CommonTable {
    std::string name = {};
    std::size_t token = 0;
    std::vector<std::string> columns = {};
    std::optional<bool> is_materialized = {};  // if the text says so
    const Query* query = nullptr;
};

struct Query {
    TokenSpan span = {};  // without parentheses
    std::uint32_t height = 1;
    bool is_recursive = false;
    std::vector<CommonTable> with = {};
    std::vector<const Select*> selects = {};  // at least one
    std::vector<Sort> order_by = {};
    std::size_t order_end = 0;  // the token at which ORDER BY ends, or would
    const Expr* limit = nullptr;
    const Expr* offset = nullptr;
};

struct Tree {
    // The tokens, an `end` token last, and the text that they are slices of must outlive the tree.
    explicit Tree(std::span<const Token> all) : tokens(all) {}
    Tree(Tree&&) = default;
    Tree& operator=(Tree&&) = default;

    // The bytes of a span that is not empty, and its text with comments and white space.
    std::size_t begin(TokenSpan span) const { return tokens[span.first].position; }
    std::size_t end(TokenSpan span) const { return tokens[span.last - 1].end(); }
    std::string_view text(TokenSpan span) const { return {tokens[span.first].text.data(), end(span) - begin(span)}; }
    // invalid_argument at the token.
    Error error(std::size_t token, std::string why) const { return error_at(tokens[token].position, std::move(why)); }

    std::span<const Token> tokens;
    // A node comes after those below it.
    std::deque<Expr> exprs;
    std::deque<Select> selects;
    std::deque<Query> queries;
    std::deque<Window> windows;
    std::deque<TypeName> types;
};

// The expressions right below a node, in the order of the text. Queries are left out.
std::vector<const Expr*> parts_of(const Expr& expr);  // arguments, ORDER BY, FILTER and OVER
std::vector<const Expr*> parts_of(const Window& window);
std::vector<const Expr*> parts_of(const Select& select);  // all clauses, with ON and the arguments of table functions
// Calls `visit` for `expr` and all below it, parents first, except below a node for which it returns false, and
// except in queries.
void walk(const Expr& expr, const std::function<bool(const Expr&)>& visit);
// Whether `expr` or a node below it, outside of queries, passes the test.
bool contains(const Expr& expr, const std::function<bool(const Expr&)>& test);
// The operands of AND at any depth, or the expression itself, without their parentheses. None for nullptr.
std::vector<const Expr*> conjuncts(const Expr* condition);
// The entries of a FROM clause, with those in parentheses in the place of their group.
std::vector<const Table*> tables_of(const std::vector<Table>& from);
// Returns the time column of a TUMBLE or HOP, or null if the table is not such a window or names no column.
const Expr* window_time_column(const Table& table);

}  // namespace weir::syntax
