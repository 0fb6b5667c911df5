// CREATE and ALTER of a stream or a table, as plain values.
#pragma once

#include "base/result.h"
#include "binder/places.h"
#include "record/schema.h"
#include "record/stream.h"
#include "sql/flow.h"
#include "sql/relation_statements.h"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace weir::sql {

// schema.lenient has a clause of its own, LENIENT, which canonical() writes for undeclared streams; people need not.
struct CreateStream {
    std::string name;
    bool if_not_exists = false;
    bool or_replace = false;  // not together with if_not_exists
    record::Schema schema;
    std::int64_t retain_ms = record::week_ms;
    std::int64_t retain_bytes = -1;  // MAX, -1: none
    // Of each column: where its CHECK's text stands in the statement that was parsed; empty: it has none.
    std::vector<Places> check_places;
    std::vector<Places> default_places;  // the same of its DEFAULT
    Sent sent = {};
    // A table is a stream of changes, whose last column is deleted_column.
    bool is_table = false;
    std::vector<int> primary_key = {};
    // AS SELECT. As it was sent, such a statement has no columns yet (planner/flow_plan.h).
    std::optional<FlowQuery> query = {};
    std::vector<Places> written_check_places = {};  // as check_places, of Column::check_as_written
    // SHARD n and SHARD OF name. They only choose where it is created, so canonical() leaves them out.
    std::int32_t shard = -1;  // -1: not said
    std::string shard_of = {};
    // The clauses that the text does not have behind its list of columns, also not as topic configs
    // (stream_defaults.h).
    struct Omitted {
        bool retain = false, max = false, min = false, partitions = false, clocks = false;
    };
    Omitted omitted = {};
    bool has_max_per_partition = false;  // `retain_bytes` is 'retention.bytes' times the partitions
    // FOLLOW MIGRATIONS: a source may alter this table. If it is not said, only the source that has created it may.
    std::optional<bool> follows_migrations = {};
    bool is_protected = false;
    std::int64_t retain_min_ms = -1;  // MIN; -1: none
    CustomerClause customers = {};
    std::string origin = {};  // as in CreateView
};

// The stream that a stored definition makes, without its id, version and time.
record::Stream stream_of(const CreateStream& statement, std::string text);
// What follows EVENT TIME, for a schema that has one: `ts`, or `(day, time) ZONE 'Europe/Berlin'`.
std::string event_time_text(const record::Schema& schema);
// A column that reads the member of its name; without a type it is ANY.
record::Column member_column(const std::string& name, std::optional<record::ColumnType> type);

// One of Kafka's topic configs (topic.h).
struct ConfigChange {
    std::string name;
    std::optional<std::string> value;  // nullopt: back to the default
};

// What changes of a stream; the rest stays. Positions are bytes of the statement.
struct AlterStream {
    struct NewColumn {
        record::Column column;
        bool if_not_exists = false;
        std::int64_t position = -1;
        Places check_places, default_places;
        bool names_source = false;  // it has FROM
        bool from_now = false;      // its member is another column's in the stored events, so it does not read those
    };
    struct ColumnChange {
        // A CHECK or DEFAULT is dropped by setting an empty one. `path` is ADD FROM.
        enum class Kind : std::uint8_t {
            type,
            source,
            default_value,
            check,
            nullable,
            name,
            drop,
            path,
            log_role
        } kind = Kind::drop;
        std::string name;
        NewColumn to = {};  // has the part that `kind` names, and the position
        bool if_exists = false;
        bool from_now = false;  // of a DEFAULT or a source: stored events keep the one that they have
    };
    struct Setting {
        std::int64_t value = 0;
        std::int64_t position = -1;
    };
    std::string name;
    bool if_exists = false;
    std::vector<NewColumn> columns;
    std::optional<Setting> retain_ms;
    std::optional<Setting> retain_bytes;  // -1: no MAX
    std::optional<Setting> delay_ms;
    std::optional<Setting> max_future_ms;
    std::optional<Setting> idle_after_ms;       // -1: never
    std::optional<Setting> trusts_clocks = {};  // 0 or 1
    std::optional<Setting> dedup_within_ms;
    std::string zone_table = {};  // of time zones, for new events; empty: it stays
    Sent sent = {};
    std::optional<Setting> partitions = std::nullopt;
    std::vector<ConfigChange> configs = {};
    std::optional<std::string> subject = {};  // of SET SCHEMA; "": NONE
    std::vector<ColumnChange> changes = {};   // in this order, and before `columns` are added
    // DROP MASK, SET MASK and ADD MASK apply in this order. With RENAME TO or SWAP WITH, DROP MASK lists the masks that
    // a name may lose.
    std::vector<record::ColumnPath> dropped_masks = {};
    std::optional<std::vector<record::Mask>> masks = {};
    std::vector<record::Mask> added_masks = {};
    std::string new_name = {};  // of RENAME TO or SWAP WITH, which stand alone
    bool is_swap = false;
    bool compacts = false;  // COMPACT, which stands alone too
    bool is_table = false;  // ALTER TABLE
    struct DedupKey {       // its WITHIN is dedup_within_ms
        std::vector<std::string> columns;
        std::int64_t position = -1;
        bool from_now = false;  // the ids of stored events are not read
        bool if_identical = false;
    };
    std::optional<DedupKey> dedup_key = {};
    std::optional<bool> follows_migrations = {};
    // A source sets this for its mirror, whose columns can then get any type (planner/migration.h).
    struct Migration {
        std::vector<std::string> key = {};  // the new PRIMARY KEY; empty: it stays
        bool is_dry_run = false;
    };
    std::optional<Migration> migration = {};
    bool accepts_loss = false;          // ACCEPT LOSS: stored values need not fit the new types
    std::optional<bool> protects = {};  // SET PROTECTED, which stands alone
    // ACCEPT SCHEMA CHANGES or DECODE AGAIN, which stand alone (planner/undecoded.h).
    struct SchemaStep {
        enum class Kind : std::uint8_t { accept, decode, count } kind = Kind::accept;  // `count` follows `decode`
        struct Count {
            std::int32_t id = 0;
            std::int64_t records = 0;
        };
        std::vector<Count> counted = {};  // the undecoded records that a query has found
        bool is_counted = false;          // the query has found all
        bool uses_any_subject = false;    // the caller may read the whole registry
    };
    std::optional<SchemaStep> schema_step = {};
    std::optional<Setting> retain_min_ms = {};  // -1: no MIN
    std::optional<CustomerClause> customers = {};
    std::optional<ChainRebuild> rebuild = {};  // it stands alone
};

// The statement again, canonical: what the log's entry carries. parse(canonical(x)) == x in meaning.
std::string canonical(const CreateStream& statement);
// The same without IF NOT EXISTS and OR REPLACE: what is defined, not when.
std::string definition(CreateStream statement);
// The same for sending it again: it also names CLOCKS TRUSTED, which is not the default of a new stream.
std::string definition_with_clocks(CreateStream statement);

// The definition that ALTER makes of `present`; columns go behind those that there are. Its check_places and
// default_places are of the ALTER's text. Errors: invalid_argument with position, too_large.
Result<CreateStream> altered(CreateStream present, const AlterStream& statement);

// Whether a stream of the one definition may have the other from an entry on. Its PRIMARY KEY, BY and EVENT TIME stay.
// Without `changes_columns`, so do its columns, its MASK and its DEDUP KEY. Errors: conflict, says which part may not
// change and why.
Status check_change(const CreateStream& from, const CreateStream& to, bool changes_columns = false);
// Why the other definition would lose events that the one keeps (a shorter RETAIN, a lower MAX); empty: it does not.
std::string loss_text(const CreateStream& from, const CreateStream& to);
// Whether a change of MIN lets the server remove younger events than before when the disk is nearly full.
inline bool is_lower_min(std::int64_t from_ms, std::int64_t to_ms) {
    return to_ms >= 0 && (from_ms < 0 || to_ms < from_ms);
}
// Errors: invalid_argument, if it has a MIN that does not go with its other clauses.
Status check_retain_min(const CreateStream& stream);

}  // namespace weir::sql
