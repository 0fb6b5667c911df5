// What follows AS SELECT in a derived stream or a table, and the joins that views have too, as plain values.
#pragma once

#include "base/chain_rebuild.h"
#include "binder/places.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

// What the binder made of one of a flow's expressions when the flow was defined. From SEMANTICS 4 on, a definition
// stores these, so no later rule of the binder can change the flow.
struct Printed {
    std::string written;
    std::string type;  // as in a TableShape
    std::string sql;   // for SQLite
    // The columns that were INTEGER where it was planned. A definition does not store them.
    std::vector<std::string> integers = {};
};

constexpr std::size_t joins_max = 8;
constexpr std::size_t selects_max = 16;  // of a UNION ALL

// The last column of a table's stream of changes. It is no column of the table's rows.
constexpr std::string_view deleted_column = "_deleted";
// The first and the last column of a table FROM TOPIC, which have the bytes of its records.
constexpr std::string_view key_bytes_column = "key_bytes", value_bytes_column = "value_bytes";

// The first column of a stream of changes whose source does not show its whole key: a keyed hash of that key.
constexpr std::string_view hidden_key_column = "_row";

struct Join {
    enum class Kind : std::uint8_t { inner, left, each } kind = Kind::inner;
    bool is_asof = false;
    std::string name;   // of the table or stream; "json_each"
    std::string alias;  // the name, where none is given
    Placed on;          // of json_each: its argument
    std::int64_t position = -1;
    // It adds no columns. SEMI JOIN is such an inner join, and ANTI JOIN a left one that keeps the rows without a
    // partner.
    bool only_filters = false;
    bool says_arrival = false;  // FOR SYSTEM_TIME AS OF PROCTIME(), which only the definition of a view prints
    // Of an inner join on arrival, behind its ON. Each implies `says_arrival`.
    std::int64_t wait_ms = 0;         // WAIT; 0: it has none
    bool discards_unmatched = false;  // DISCARD UNMATCHED
};

struct FlowItem {
    std::string name;  // of a star: the alias before it, or empty
    bool is_star = false;
    Placed value = {};
    std::int64_t position = -1;
};

struct FlowQuery {
    std::vector<FlowItem> items;
    std::string stream;
    std::string alias;  // empty: none
    std::int64_t stream_position = -1;
    std::vector<Join> joins;
    Placed where;                   // empty: all
    std::vector<FlowQuery> unions;  // the SELECTs after UNION ALL, which have only the members above
    Placed delete_when;             // of a table; empty: never
    std::optional<std::int64_t> lateness_ms;
    std::int64_t lateness_position = -1;
    bool from_now = false;
    int semantics = 0;                  // SEMANTICS: see base/semantics_rules.h; 0: not said
    bool is_semantics_implied = false;  // it is not said, and the syntax needs at least this one
    std::vector<Printed> printed;
    // As they were sent behind the SELECT. A stored definition has them with its columns.
    std::vector<Placed> primary_key;
    std::optional<std::int64_t> retain_ms, retain_bytes, retain_min_ms;
    // FROM TOPIC. The items key_bytes and value_bytes are NULL, and only hold their places.
    bool is_from_topic = false;
    Placed event_time;                     // the column of its own EVENT TIME; empty: events keep their source's time
    std::optional<std::int64_t> delay_ms;  // behind that, as it was sent
    // REBUILD or KEEP RESULTS: what OR REPLACE does with the events that another SELECT has made. Never stored.
    std::optional<ChainRebuild> rebuild;
    bool keeps_results = false;
    bool is_changes = false;  // AS CHANGES OF `stream`, which is a view or a table. The items name its columns

    // SELECT * of the first stream, and nothing else: events keep their bytes.
    bool is_whole_event() const;
    // This one, then `unions`.
    std::vector<FlowQuery*> selects();
    std::vector<const FlowQuery*> selects() const;
};

// " o LEFT JOIN products p ON ...": what follows the first source, as a query has it.
std::string joins_text(const std::string& alias, const std::vector<Join>& joins);
// " AS SELECT ...", " AS CHANGES OF ..." or " FROM TOPIC ...", canonical.
std::string query_text(const FlowQuery& query);

}  // namespace weir::sql
