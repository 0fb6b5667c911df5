// Moves work from SQLite into the scan of a stream. Each stream in each SELECT of a statement is replaced by a table
// that has done part of the work, in one of three modes:
//
//   rows    SELECT ts, payload->>'$.a' FROM s WHERE n > 5 ORDER BY ts DESC LIMIT 9
//           The table has the rows that pass the conditions, in their order, with JSON members as columns. With ORDER
//           BY and LIMIT it leaves out rows that cannot be among the first, and so it does for the first
//           rows of each group (detail/first_rows.cc).
//   groups  SELECT path, count(*) FROM s GROUP BY 1 HAVING sum(n) > 5
//           The table has the finished groups. GROUP BY goes, and HAVING becomes WHERE. With ORDER BY an aggregate
//           and LIMIT it leaves out groups that cannot be among the first.
//   parts   SELECT c.name, sum(s.n) FROM s JOIN c ON c.id = s.id GROUP BY 1
//           The table has partial sums of rows that agree in everything else that the query reads. SQLite joins,
//           filters and adds up those. A group may come in any number of parts. The other streams of a join
//           come as rows.
//
// A join also gets the mode `groups` if the scan of its largest stream can look the other tables up by their keys
// (detail/lookups.cc). Their columns are then inputs of that scan.
//
// Before any other step, subqueries that only select, filter and join are merged into the queries that read them
// (detail/merged_subqueries.h).
// Correlated aggregates become groups that are looked up by their keys (detail/grouped_subqueries.h), and the SELECTs
// of a UNION, INTERSECT or EXCEPT become the branches of one scan (detail/union_scans.h).
//
// The tables of a join pass their keys to each other before SQLite starts, and scans leave out the rows that have no
// partner (detail/join_keys.cc). Some subqueries run as statements of their own (detail/subqueries.cc).
//
// A scan may read the rows of another scan, its source, in the place of the stream. That is how window functions are
// computed, and how their results are filtered and grouped (detail/window_scans.h).
//
// A source may also have a row for each element of an array, in the place of json_each (detail/array_scans.cc).
//
// A large table or view is scanned for groups, windows and elements. SQLite reads its rows and applies its conditions,
// so its indexes and the customer filter work as in any other query.
//
// Only what is known to keep the answer is moved. `NOT INDEXED` after any table's name turns all of it off.
#pragma once

#include "binder/rewrite.h"

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

// The searches for text that a row must pass for a condition to hold. A scan can rule events out by their literals.
struct TextSearch {
    enum class Kind : std::uint8_t {
        all_of,  // all_of and any_of combine `parts`
        any_of,
        pattern,  // `constant` is a regular expression that matches in one of `columns`, in some letter case
        value,    // it is a plain text
    };
    Kind kind = Kind::all_of;
    bool decodes = false;       // the columns are read as JSON
    bool is_in_field = false;   // it is sought in a field that is taken out of them
    std::string constant = {};  // SQL
    std::vector<std::size_t> columns = {};
    std::vector<TextSearch> parts = {};

    bool is_empty() const { return columns.empty() && parts.empty(); }
};

// A scan's inputs are numbered: the stream's columns, hidden ones included, and then its members.
struct PushedScan {
    static constexpr std::size_t none = SIZE_MAX;

    struct Member {  // column ->> path
        std::string name;
        std::size_t column = 0;
        std::vector<std::string> path;
        bool is_truth = false;      // json_type(column -> path) instead, but only where that is 'true' or 'false'
        bool is_json = false;       // column -> path instead
        std::size_t lookup = none;  // it is not the stream's, but the value `sql` of this lookup's row
        std::string sql = {};
        bool is_series = false;  // weir_series(column) instead, and it has no path
        bool reads_like(const Member& other) const {
            return column == other.column && path == other.path && is_truth == other.is_truth &&
                   is_json == other.is_json && lookup == other.lookup && is_series == other.is_series;
        }
    };
    // A joined table, which must have at most one row for each key. Without a partner its members are NULL.
    // Or else a subquery, whose only member is its result. Its keys need no conversion, and may repeat.
    struct Lookup {
        enum class Kind : std::uint8_t { join, value, exists, in, not_in };
        std::string name;                    // for people
        std::vector<std::size_t> keys = {};  // terms, which read only earlier lookups
        std::string sql = {};                // gives its keys, and then its members
        std::string types_sql = {};          // has the declared types of those, and reads no table of the Pushdown
        Kind kind = Kind::join;
    };
    // A deterministic expression over inputs. SQLite can evaluate every one; the kind says where that is not needed.
    struct Term {
        enum class Kind : std::uint8_t {
            input,
            bucket,  // bucket(input, grain_ms)
            other,
            // The rest follow from their `operands`, wherever those have types that need no conversion.
            number,  // its operand, if that is a number
            text,    // its operand, if that is text
            add,
            subtract,
            multiply,
            divide,
            remainder,
            exact_add,  // of DECIMALs, as the next two
            exact_subtract,
            exact_multiply,
            compare,  // by `orders`
            length,
            absolute,
            floor,
            ceiling,
            to_integer,
            to_real,
            is_null,
            logical_not,
            all_of,
            any_of,
            choice,  // WHEN, THEN, WHEN, THEN ... [ELSE]
            coalesce,
            greatest,
            least,
            rounded,  // to an INTEGER
            square_root,
            logarithm,
            group_key,
            json_value,  // ->>, with a constant as its second operand
            json_part,   // ->, in the same way
            json_document,
            json_length,
            json_text,  // json()
            call,       // of `function` (store/native_calls.h). The operands after the first are its constant arguments
            in_list,    // its operand is among the rows of `list`
        };
        Kind kind = Kind::other;
        std::string sql;  // over a table of all inputs
        std::vector<std::size_t> inputs = {};
        // Above 1: its only input is a time, and it has one value in each such bucket. Of a TIMESTAMP(6) it counts
        // microseconds.
        std::int64_t grain_ms = 1;
        std::vector<std::size_t> operands = {};  // terms
        unsigned orders = 0;                     // as in Condition
        // grain_ms is valid only for the inputs from the first to the last.
        std::int64_t grain_first = INT64_MIN, grain_last = INT64_MAX;
        std::string function = {};
        std::string list = {};  // SQL
    };
    struct Condition {
        enum class Kind : std::uint8_t { is_present, compares, is_like };
        enum Order : std::uint8_t { less = 1, equal = 2, greater = 4 };
        Kind kind = Kind::is_present;
        std::size_t term = 0;
        bool is_negated = false;    // of is_present and is_like
        unsigned orders = 0;        // of compares: how the term may stand to the constant
        std::string constant = {};  // SQL
        // A term that is not NULL where the condition holds, for values that need a conversion first.
        std::size_t general = none;
        TextSearch search = {};
    };
    struct Output {
        enum class Kind : std::uint8_t {
            key,
            count,
            sum,  // in parts as weir_sum() takes it, and total as weir_total() and weir_avg() do
            total,
            avg,
            min,
            max,
            count_distinct,
            function,  // one of store::GroupStates
            percentile_cont,
            percentile_disc,
            approx_quantile,
        };
        Kind kind = Kind::key;
        std::size_t term = none;    // none: count(*)
        std::size_t filter = none;  // a term; only rows where it is not NULL count
        std::string share = {};     // SQL, of a percentile
        bool is_descending = false;
        std::string name = {};
        std::string function = {};
        std::vector<std::size_t> arguments = {};  // terms, of a function
        std::size_t distinct = none;              // a term; only the first row with each of its values counts
        bool is_exact = false;                    // a sum, total or average of DECIMALs
        bool is_member_key = false;               // in the mode `groups`, values with one weir_group_key() are one key
        // All that it reads. Some may be `none`.
        std::vector<std::size_t> terms() const {
            std::vector<std::size_t> all = {term, filter, distinct};
            for (const std::size_t argument : arguments)
                all.push_back(argument);
            return all;
        }
        bool operator==(const Output&) const = default;
    };
    struct Top {               // ORDER BY term ... LIMIT limit OFFSET offset
        std::size_t term = 0;  // in the mode `groups`, an output
        bool is_descending = false, has_nulls_first = true;
        std::string limit, offset;                // SQL
        std::vector<std::size_t> partition = {};  // terms. The limit is for each group of rows that agree in them
    };
    struct SortKey {
        std::size_t term = 0;
        bool is_descending = false, has_nulls_first = true;
        bool operator==(const SortKey&) const = default;
    };
    struct WindowCall {
        enum class Kind : std::uint8_t {
            row_number,
            rank,  // it and the next three depend on a row's peers
            dense_rank,
            percent_rank,
            cume_dist,
            ntile,
            lag,
            lead,
            first_value,
            last_value,
            count,  // the first of the aggregates
            min,
            max,
            sum,
            total,
            avg,
            exact_sum,  // of DECIMALs, as the next one
            exact_avg,
        };
        // Its ends are distances from the current row. PRECEDING is negative, and UNBOUNDED is infinite.
        struct Frame {
            enum class Unit : std::uint8_t { rows, range, groups };
            static constexpr double unbounded = std::numeric_limits<double>::infinity();
            Unit unit = Unit::rows;
            double start = -unbounded, end = 0;
            bool operator==(const Frame&) const = default;
        };
        Kind kind = Kind::row_number;
        Frame frame = {};
        std::size_t value = none, fallback = none, filter = none;  // terms
        std::string count = "1";  // SQL: the distance of lag and lead, or the number of tiles
        std::size_t output = 0;   // which has no term
        bool operator==(const WindowCall&) const = default;
    };
    struct Window {
        std::vector<SortKey> keys = {};
        std::size_t partition_keys = 0;  // the first of them
        std::vector<WindowCall> calls = {};
        bool sorts_like(const Window& other) const {
            return keys == other.keys && partition_keys == other.partition_keys;
        }
    };
    enum class Mode : std::uint8_t { rows, groups, parts };

    std::string stream;
    std::string name;  // of the table that the statement reads in its place
    Mode mode = Mode::rows;
    bool is_joined = false;          // its rows may be asked for again and again
    bool finds_by_key = false;       // it has no conditions and members, and leaves look-ups by the key to the stream
    bool keeps_first_order = false;  // its groups come in the order of their first rows, if they fit into memory
    std::vector<std::size_t> join_keys;  // outputs that are hidden NUMERIC columns, for a join's hash table
    std::vector<Member> members;
    std::vector<Term> terms;
    std::vector<Condition> conditions;
    std::vector<Output> outputs;  // the table's columns, in the mode `rows` behind the inputs
    std::optional<Top> top;
    std::vector<Lookup> lookups;
    std::vector<Condition> joined_conditions;  // those that read lookups
    std::int64_t lookups_pay_from = 0;         // if fewer rows pass `conditions`, SQLite joins them sooner

    // `stream` is a table or a view. No such scan has JSON members, and its rows have no lasting numbers.
    bool reads_table = false;
    std::string where;  // SQL, which takes the place of `conditions` in the scan that reads the table itself

    std::vector<PushedScan> source;  // at most one. Its outputs are the inputs of this scan, members included
    // It reads the rows of these one after the other, in the place of a stream. Their outputs are its inputs too.
    std::vector<PushedScan> branches;
    // Only of a source or a branch:
    std::vector<Window> windows;    // in the order in which they sort
    std::size_t columns = 0;        // the inputs before its members
    std::size_t shown_outputs = 0;  // the others are hidden columns
    // A term. The source has a row for each of its elements, and the first outputs behind `columns` are
    // element_columns.
    std::size_t array = none;
    bool keeps_empty_arrays = false;  // as LEFT JOIN does
    static constexpr std::array<std::string_view, 4> element_columns = {"key", "value", "type", "atom"};

    bool reads_stream() const { return source.empty() && branches.empty(); }
    std::vector<const PushedScan*> with_those_below() const;  // itself, and its source and branches at any depth
    // Returns the source's term with the same values, if a condition on it keeps or drops whole partitions of all its
    // windows. Otherwise none.
    std::size_t term_in_source(std::size_t term) const;
};

// A table of the statement that gives the keys of its rows to others, or takes theirs.
struct KeyedTable {
    std::string name;                     // for people
    std::size_t scan = PushedScan::none;  // that reads it
    std::vector<std::size_t> terms = {};  // its keys in that scan, or in the source of it that reads the stream
    // Without a scan, its keys come from SELECT `values` FROM `from`, and SQLite still reads all of its rows.
    std::vector<std::string> values = {};
    std::string from = {};
    bool has_conditions = false;
    std::int64_t rows = 0;      // before those; 0 for a subquery
    std::string subquery = {};  // that passes its keys when it runs. Empty: the statement itself
};
struct JoinKey {
    std::size_t table = 0, key = 0;
    bool operator==(const JoinKey&) const = default;
};
struct KeyPass {  // a row whose key `to` equals no key `from` can be left out
    JoinKey from, to;
    bool operator==(const KeyPass&) const = default;
};

// The table `name` has the rows of `sql`.
struct PushedSubquery {
    std::string name;
    std::string sql = {};
    // Its last columns are hidden ones for `column MATCH value`. These are their orders, as in PushedScan::Condition.
    std::vector<unsigned> hints = {};
};

struct Pushdown {
    std::string sql;  // its parameters, and those in terms and constants, are numbered: ?1
    std::vector<PushedScan> scans;
    std::vector<PushedSubquery> subqueries;  // each reads only earlier ones
    std::vector<KeyedTable> keyed;
    std::vector<KeyPass> passes;
    bool keeps_order = true;       // its rows come in the order in which the original's do
    bool misses_join_key = false;  // it joins a stream on an expression for which the stream has no column
    bool has_lookups = false;      // if it fails, the plan without lookups is the next to try
    // Subqueries were merged, grouped or made branches. If this plan fails or warns about a value, the unmerged plan is
    // run to find the statement's real errors and warnings.
    bool is_merged = false;
};

struct PushdownCatalog {
    struct Stream {
        std::int64_t rows = 0;
        std::vector<int> key;   // columns by which events are looked up without a scan
        bool is_small = false;  // not worth a scan, except for the key of a join
        bool is_table = false;  // or a view. Then `key` has the first column of each index, and any of them finds rows
    };
    std::function<const TableShape*(std::string_view name)> find;
    std::function<std::optional<Stream>(const std::string& name)> stream;  // nullopt: no stream
    std::function<bool(const std::string& name)> is_deterministic_scalar;
    // Of a stream, a table or a view. nullopt: it is something else.
    std::function<std::optional<std::int64_t>(const std::string& name)> stored_rows;
    bool allows_lookups = true;
    bool allows_merging = true;
    std::vector<std::string>* notes = nullptr;  // for EXPLAIN: where the statement leaves the fast scan, and why
    // May be empty. nullopt: it is no table or view that is worth a scan.
    std::function<std::optional<Stream>(const std::string& name)> table = {};

    std::optional<Stream> stream_or_table(const std::string& name) const;
    void note_slower(std::string_view what) const;
};

// `sql` came from rewrite_query(). nullopt: there is nothing to move. The result means the same only if SQLite accepts
// `sql` itself. It may fail where `sql` would not, because expressions are evaluated in another order.
std::optional<Pushdown> push_down(const std::string& sql, const PushdownCatalog& catalog);

// The highest ?N in a text of a Pushdown.
std::size_t parameter_count(std::string_view sql);

}  // namespace weir::sql
