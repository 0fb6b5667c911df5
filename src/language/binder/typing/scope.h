// What the names of one SELECT mean: the columns of its tables, the aliases of its items, the names of the SELECTs
// around it, and last the members of an event. Private to binder/.
#pragma once

#include "binder/rewrite.h"
#include "binder/tokens.h"
#include "binder/typing/typed_tree.h"

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql::binder {

struct Column {
    std::string name;
    TypeSet type = of::unknown;
    bool is_hidden = false;   // found by its name, but neither by * nor by NATURAL JOIN
    bool is_merged = false;   // USING or NATURAL: * has the column of an earlier table in its place
    std::string stream = {};  // of a stream's own `payload`
    TimeBucket bucket = {};
    // Where the column comes from (see Meaning). Only query_meanings() sets these. `entry` is 0 if it is computed.
    std::size_t entry = 0;
    std::string table = {};
    const syntax::Expr* value = nullptr;     // the one item that gives it, if it is the column of a subquery
    const Member* stored_text = nullptr;     // of a subquery: the stored TEXT column that it shows
    const StoredValue* origin = nullptr;     // of a subquery: see Node
    std::optional<Member> bare_column = {};  // the stream's column, if that reads a bare value
    bool is_event_time = false;              // of a stream, or of the stream that a subquery reads first
    bool is_other_time = false;              // it comes from the events of a stream, but not from their time
};

// Each entry lists the positions of some columns whose values decide those of all others, as a table's key does. An
// entry without columns says that there is only one row.
using Determinants = std::vector<std::vector<std::size_t>>;

// The subqueries through which the order of a stream's events could reach a reader, the innermost first
// (carried_order.h).
using Carriers = std::vector<const syntax::Select*>;

// An entry of FROM.
struct Source {
    std::string qualifier;  // the alias, else the name
    std::vector<Column> columns = {};
    bool is_known = true;  // false: it may have more columns than these
    bool is_stream = false;
    std::string event_time = {};
    std::string series_name = {};  // of generate_series() AS g or AS g(i): another name for its column
    std::string table = {};        // its name in the catalog; empty: a subquery, a WITH or a function
    Determinants keys = {};
    std::string event_clock = {};  // as in TableShape
    bool only_filters = false;     // SEMI JOIN or ANTI JOIN
    bool runs_in_exists = false;   // such a table of a query, which bare names outside of its ON do not read
    Carriers carriers = {};

    const Column* find(std::string_view name) const { return find_named(columns, name, &Column::name); }
    // As SQLite calls it.
    std::string series_column() const { return quoted_if_needed(qualifier) + "." + columns[0].name; }
};
Source source_of(const TableShape& shape);
const Column* event_of(const Source& source);  // its JSON `payload`, whose members have bare names. Null: it has none

struct Scope {
    struct Alias {
        std::string name;
        TypeSet type;
        bool is_aggregate = false;
    };
    const Scope* parent = nullptr;
    std::vector<Source> sources = {};
    std::vector<Alias> aliases = {};
    bool sees_aggregates = true;  // not in WHERE, nor in the argument of an aggregate
    const syntax::Select* select = nullptr;
    // The table of the SEMI or ANTI JOIN whose ON is being read. The query runs that ON in an EXISTS, where a bare name
    // reads this table's member.
    const Source* partner = nullptr;

    // "key, key": what orders the rows of the first table in time. Empty: nothing does.
    std::string event_order() const;
    bool orders_by_other_time() const;  // that order is by a subquery's TIMESTAMP that is not the events' time
};

// Returns the names among the items that can only mean the alias of an earlier item.
std::vector<const syntax::Expr*> earlier_aliases(const Scope& scope, const syntax::Select& select);

// What a name turned out to mean.
struct Resolved {
    const Source* source = nullptr;  // with `column`; null: an alias, or nothing that is known
    const Column* column = nullptr;
    std::size_t part = 0;      // of the name, at which the column stands, or else the member begins
    bool names_column = true;  // false: it is the bare name of a member
    std::optional<Member> member = {};
    bool is_alias = false;  // of an item or a series; or a word such as TRUE, which a column would hide too
};

// Gives a column reference its type. One that names a member becomes `payload ->> '$.name'`. Whatever is left, SQLite
// reports.
Resolved resolve(TypedTree& typed, const Scope& scope, Node& reference, bool reads_members);
// Returns the member that `payload.a` or `payload ->> 'a'` reads, where `payload` is the event of a stream.
std::optional<Member> member_below_payload(const Scope& scope, const Node& node);

}  // namespace weir::sql::binder
