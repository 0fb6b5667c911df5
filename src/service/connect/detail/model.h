// What the log keeps of a sink or source, as JSON in catalog objects (definitions/kinds/revised.cc):
//
//   kind connector         NAME            its Definition; statements write it
//   kind connector_state   cID.progress    its Progress; only its runs write these
//                          cID.errors      the last refusals
//                          cID.accepted    the last accepted refusal's number, or mask warning's time (ACCEPT ERRORS)
//                          cID.files.N     the files that a source has read (worker/sources/file_source.cc)
//                          cID.table.N     a SourceTable of a source with tables
//                          cID.topic.NAME  a MirroredTopic; see also catalog/mirrored_topics.h
//                          cID.groups      the MovingGroups of such a source
//                          cID.verified    the last Verification
//                          cID.verify      the number of the last ALTER ... VERIFY, which writes it
//                          cID.fixed_types  the types that a sink cannot widen (definitions/fixed_sinks.h)
//                          cID.columns     what a sink remembers of its table (adapters/known_columns.h)
//                          cID.flawed      the files with errors of a source of RECORDS (worker/sources/record_files.h)
//                          cID.unwritten   what the DROP of its stream took from a sink (catalog/unwritten_events.h)
//                          copied.STREAM   where the mirrored records of a topic end (circles.h)
//   kind sink_dead_letter  cID.NUMBER      a row that the target refused (dead_letter.h)
#pragma once

#include "adapters/target.h"
#include "base/format_rules.h"
#include "catalog/catalog.h"
#include "connect/detail/kinds.h"
#include "definitions/catalog_kind.h"
#include "definitions/connector_state.h"
#include "sql/connector_statements.h"

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::connect {

inline constexpr const char* definition_kind = "connector";
inline constexpr const char* state_kind = "connector_state";
inline constexpr const char* progress_part = "progress";
inline constexpr const char* errors_part = "errors";
inline constexpr const char* accepted_part = "accepted";
inline constexpr const char* table_part_prefix = "table.";
inline constexpr const char* request_part = "verify";
inline constexpr const char* known_columns_part = "columns";
inline constexpr const char* verification_part = "verified";
inline constexpr const char* groups_part = "groups";
inline constexpr std::size_t mirrored_topics_max = 2000;  // of one source
inline constexpr std::size_t refusals_kept = 100;
inline constexpr std::size_t slot_tables_max = 1000;      // of all sources of a replication slot
inline constexpr std::int64_t every_ms_default = 60'000;  // of a sink that writes files
inline constexpr std::int64_t lossless_every_ms_default = 600'000;
inline constexpr std::int64_t clickhouse_every_ms_max = 30'000;  // a verification waits for that long

using apply::ConnectorState, apply::MirrorState, apply::VerificationState;
using catalog::find_object, catalog::put_revised, catalog::Revised;
std::string state_name(const std::string& id, std::string_view part);
Revised find_state(const apply::ObjectMap& objects, const std::string& id, std::string_view part);

// Whether the catalog would refuse the same change again.
constexpr bool is_lasting(Errc code) {
    return code == Errc::invalid_argument || code == Errc::conflict || code == Errc::too_large ||
           code == Errc::already_exists || code == Errc::unsupported;
}

// A table of the database as CREATE SOURCE has found it.
struct FoundTable {
    std::string target, relation;
    std::uint64_t relation_id = 0;
    bool is_created = false;                       // the source has created its mirror
    std::string error = {};                        // why it is skipped
    std::uint32_t id = 0;                          // in the database
    std::vector<std::int32_t> first_numbers = {};  // as in SourceTable
    std::string database = {};                     // as in SourceTable
    // The definition does not keep these.
    bool is_named = false;
    std::string columns = {};  // with the key, as CREATE TABLE takes them
    std::string warning = {};
};
std::string encode_found_tables(const std::vector<FoundTable>& tables);
std::vector<FoundTable> decode_found_tables(std::string_view text);

struct Definition {
    sql::ChangeConnector said;  // its CREATE, with the FROM of the last RESUME that had one
    std::string id;
    std::int64_t revision = 0;
    bool is_paused = false;
    bool is_keyed = false;               // it reads a view or table
    bool replaces_files = false;         // and keeps an Iceberg table equal to it
    std::vector<std::string> columns;    // of the relation, at CREATE
    std::vector<std::uint32_t> numbers;  // of those, from format 5 on; 0: the sink now reads another relation
    Format created_in = since::sinks;    // the data format that was in force then
    std::string slot;                    // of a PostgreSQL source: the name of its replication slot and publication
    bool shares_slot = false;            // later sources may use that slot too
    bool mirrors_topics = false;         // it is a source of Kafka without INTO
    std::string client_id;               // of an MQTT source: the name of its session at the broker
    bool mirrors_mysql = false;          // it is a source of MySQL or MariaDB
    std::vector<FoundTable> tables;
    std::vector<FoundTable> added_tables;  // by ALTER SOURCE, for the run that gives them their places
    // The time of the last rename that KEEP COLUMN has accepted, by the id of a mirror and the path of its column.
    std::map<std::pair<std::uint64_t, std::string>, std::int64_t> kept_columns;
    std::uint64_t answers_id = 0;  // of the stream of RETURNING INTO; packed
    // As of the last FROM. It begins an epoch, in which earlier positions do not count.
    std::string epoch;
    std::uint64_t relation_id = 0;  // packed
    std::uint32_t log = 0;          // its number
    std::uint64_t index = 0;        // the last entry that was committed then
    // Of a sink that has kept its epoch through a restore: the last entry that `log` shares with each earlier log.
    std::map<std::uint32_t, std::uint64_t> log_ends;
    // For a sink that was resumed after an undo: the Position at which this epoch begins, and its stream's earlier ids.
    std::string resumed_at;
    std::vector<std::uint64_t> former_ids;
    // A sink's runs have this plus their index as their number. So after a restore, its passes and dead letters still
    // have higher numbers than those that were lost.
    std::uint64_t run_base = 0;
    bool checks_target = false;  // for rows of others. Sinks that version 0.2 created do not, nor those with OVERWRITE
    std::int64_t skip_revision = 0;                    // of the last RESUME ... SKIP
    std::int64_t resend_until = 0, discard_until = 0;  // the number of the last dead letter at these statements
    // Of the last RESEND or DISCARD MISSING EVENTS, and which of them it was.
    std::int64_t missing_revision = 0;
    bool resends_missing = false;
    bool is_detached = false;  // from `weir archive resume --detach` until its next RESUME

    SourceKind source_kind(connection::Kind from) const;
    SinkKind sink_kind(connection::Kind to) const;
    // These pass a dummy connection kind, because the real one only distinguishes files from Kafka records, which agree
    // in these three traits. They return false for a sink.
    bool has_tables() const { return traits_of(source_kind(connection::Kind::folder)).has_tables; }
    bool has_topics() const { return traits_of(source_kind(connection::Kind::folder)).has_topics; }
    bool has_slot() const { return traits_of(source_kind(connection::Kind::folder)).has_slot; }
    const char* database_name() const { return traits_of(source_kind(connection::Kind::folder)).system; }  // of tables

    // Whether this is an MQTT source. The broker keeps the backlog, so the source has no position and cannot know its
    // lag (mqtt_statements.h).
    bool has_session() const { return !client_id.empty(); }
    // Whether this is a PostgreSQL source that version 0.3 can run. Such a source stores no state for its table.
    bool has_only_slot_state() const { return has_slot() && !shares_slot; }
    // Whether a null value deletes the row of its key.
    bool follows_tombstones() const {
        return said.deletes_on_tombstone || (!said.key.empty() && created_in >= since::sinks_follow_tombstones);
    }
    bool holds_events() const { return said.is_lossless && !is_detached; }               // against every cut
    bool holds_backlog() const { return !said.is_source && !is_keyed && !is_detached; }  // at least against RETAIN
    bool has_lossless_parquet() const { return said.is_lossless && file_format() == adapters::FileFormat::parquet; }
    std::string noun() const { return said.is_source ? "source" : "sink"; }
    bool makes_calls() const { return !said.call.stream.empty(); }
    bool has_into() const { return said.tables.empty(); }
    bool stops_at_bad_row() const { return said.stops_on_error || (has_into() && !said.continues_on_error); }
    std::string statement() const;
    std::string origin() const;  // for adapters::Sink
    adapters::FileFormat file_format() const;
    adapters::Traits traits(connection::Kind kind) const;
    // For a sink of a refreshed view. Errors: unsupported, if the target could show a mix of two results unasked.
    Status check_whole_results(connection::Kind kind) const;
};
std::string encode_definition(const Definition& definition);
Definition decode_definition(std::string_view text);
std::vector<Definition> definitions_in(const apply::ObjectMap& objects);  // by name

// How far a source has read a binlog. The sets of GTIDs are in the server's notation.
struct BinlogPosition {
    std::string gtids;                // of the transactions that are stored
    std::string earlier_gtids;        // `gtids` without the last transaction
    std::uint32_t last_checksum = 0;  // of that transaction's events; 0: none was read
    // The tables that each prepared XA transaction has written, as "schema.table", by the transaction's id.
    std::map<std::string, std::vector<std::string>> prepared;
    std::int64_t read_until_ms = 0;  // wall time of the position, roughly
    std::int64_t retention_ms = 0;   // of the server's binlog; 0: it has no limit
    bool operator==(const BinlogPosition&) const = default;
};

// The position of a source with tables.
struct SlotPosition {
    std::string system;          // the server's identifier
    std::uint32_t timeline = 0;  // that `lsn` is on; 0: it is not known
    std::uint64_t lsn = 0;       // the commits before it are stored; 0: the source needs a new slot
    std::uint64_t commit = 0;    // the LSN of the last commit that was begun
    std::int64_t changes = 0;    // of that commit that are stored
    std::uint32_t copied = 0;    // of a stream, or of a source that version 0.3 can run: see copied_version(); 0: none
    std::int64_t bytes = 0, bytes_limit = 0;  // as in adapters::PostgresSlot
    std::int64_t lag_ms = 0;
    std::string gap = {};        // why changes are missing. The source then holds no WAL, and waits for FROM BEGINNING
    BinlogPosition binlog = {};  // of a MySQL source, whose `lsn` only counts within one run
    std::uint32_t log = 0;       // the last log (base/logs.h) whose restore the runner has noted here
    bool is_restored = false;    // the source has not caught up with the database since that restore
    bool operator==(const SlotPosition&) const = default;
};

// Whether the source's position is from before the restore that began `log`, and the runner has not noted that yet.
inline bool has_unnoted_restore(const Definition& source, const SlotPosition& at, std::uint32_t log) {
    return source.has_tables() && source.log != log && at.log != log;
}

// A column of the database as a mirror has last seen it.
struct MirroredColumn {
    std::int32_t number = 0;  // 0: the database's table has no such column
    std::string name;
    std::uint32_t type_id = 0;
    std::string type;              // as adapters::MirrorForm has it; empty: the mirror does not have it yet
    std::string path;              // of the mirror's column that it fills; empty: it is left out
    std::uint32_t own_number = 0;  // of that column, from format 5 on
    bool is_dropped = false;       // and the mirror's column keeps its values
    std::int64_t dropped_ms = 0;   // when the source noticed that; 0: unknown
    // The column's earlier names in the database, oldest first, each with the time when the source noticed the rename.
    using FormerNames = std::vector<std::pair<std::string, std::int64_t>>;
    FormerNames former_names = {};
    std::string logged_name = {};  // as SourceTable::logged_target
    bool is_staged() const { return type.empty(); }
    bool operator==(const MirroredColumn&) const = default;
};

// What migrations have done to the masked columns of a mirror (worker/mirrors/mirror_masks.h). Names are the
// database's.
struct MaskHistory {
    std::vector<std::pair<std::string, std::string>> names = {};  // that masked columns have had, with their paths
    std::vector<std::string> added = {};                          // columns, since the mirror has had a MASK
    // Version 0.8 did not note those. Any column that the mirror got after a masked one then counts as added.
    bool knows_added = false;
    // Masked columns that were dropped, and columns that got a mask after they had values, each with its time.
    using Times = std::vector<std::pair<std::string, std::int64_t>>;
    Times dropped = {}, masked_late = {};
    bool operator==(const MaskHistory&) const = default;
};

// One table of a source.
struct SourceTable {
    std::string target;  // empty: the place is free
    std::string relation;
    std::uint64_t relation_id = 0;  // 0: it has no mirror
    bool is_created = false;        // by the source, which then also alters it
    bool is_dropped = false;        // its mirror, in this epoch
    std::string epoch = {};
    std::int64_t revision = 0;  // of the definition under which it was last inspected
    MirrorState state = MirrorState::copying;
    std::string error = {}, warning = {};
    std::string waits_for = {};  // the database's transactions that its copy is waiting for
    // The table's version when a problem in the database stopped it. The table resumes when its version changes.
    std::string stopped_version = {};
    std::int64_t fault_ms = 0;  // as in Progress
    bool is_filled = false;     // a copy has ended, in any epoch
    std::int64_t copies = 0, copied_rows = 0, estimated_rows = 0;
    std::int64_t refused = 0;  // since the last whole copy began
    // The time of the last of those, by the number of the mirror's column. 0 stands for rows that were left out.
    std::map<std::uint32_t, std::int64_t> refused_ms = {};
    // Both last until a copy ends. A migration may have given the rows other values, which only the copy can tell.
    bool is_rewritten = false;
    // Since when a column has values from both before and after that, by its number. 0 stands for the set of rows.
    std::map<std::uint32_t, std::int64_t> mixed_ms = {};
    // The database's table at the last inspection.
    std::string database = {};  // as in adapters::DatabaseTable; empty: it is not known
    std::uint32_t id = 0;
    std::string published = {};  // changes when changes of it may have gone unpublished
    std::vector<MirroredColumn> columns = {};
    std::vector<std::int32_t> first_numbers = {};  // until it has `columns`: of those that its mirror was created with
    std::int32_t dropped_columns = 0, generated_columns = 0;
    std::uint64_t dropped_lsn = 0;  // earlier commits may still have one of those
    std::uint32_t file = 0;
    std::uint32_t altered = 0, partitions = 0, enum_labels = 0;  // checksums
    std::vector<std::string> later_targets = {};  // the names that the database has given it since `target`
    // For a database without ids: the name that its log has given the table since the last inspection, if any.
    std::string logged_target = {};
    // Rows have changed without an event in the database's log, and the source has not read them yet. If the run ends
    // now, the next run copies the table.
    bool has_unread_rows = false;
    // The table's creation time, and the end of the last logged statement that may have changed the creation time
    // without changing a row. Both are by MySQL's clock. 0: unknown.
    std::int64_t created_s = 0, rebuilt_s = 0;
    // A run stores these before it alters the mirror, because it may end before it can store the new `columns`. They
    // are the columns after that ALTER, and the mirror's version before it.
    std::vector<MirroredColumn> planned_columns = {};
    std::uint64_t planned_version = 0;
    MaskHistory masks = {};
    // Of a masked stream of changes: the names that it may store, each with its column's number (change_masks.h).
    using KnownNames = std::vector<std::pair<std::string, std::int64_t>>;
    KnownNames known_names = {};

    const std::string& current_target() const { return later_targets.empty() ? target : later_targets.back(); }
    bool operator==(const SourceTable&) const = default;
};
SourceTable first_state_of(const FoundTable& table);
bool follows_migrations(const record::Stream& mirror, bool is_created);
// Takes the planned columns if their ALTER was made, and forgets them otherwise. `mirror_version`: the present one.
void resolve_planned_columns(SourceTable& table, std::uint64_t mirror_version);
std::string encode_source_table(const SourceTable& table);
SourceTable decode_source_table(std::string_view text);
std::string table_part(std::size_t index);
// Returns a source's tables by their index, in the state that the last RESUME has left them in. Those of an earlier
// epoch keep it until a run has inspected them.
std::vector<SourceTable> tables_of(const apply::ObjectMap& objects, const Definition& source);
// Returns one of them, or nothing if the source has fewer.
std::optional<SourceTable> table_at(const apply::ObjectMap& objects, const Definition& source, std::size_t index);

enum class TopicState : std::uint8_t { copying, running, promoted, stopped, skipped };
constexpr auto enum_names(TopicState /*unused*/) {
    return std::array{"copying", "running", "promoted", "stopped", "skipped"};
}

// One topic of a source that mirrors a Kafka cluster. Its stream has the same name.
struct MirroredTopic {
    std::string name;
    std::int32_t partitions = 0;
    std::map<std::string, std::string> configs = {};  // that its stream has got from Kafka
    std::uint64_t stream_id = 0;                      // packed; 0: it is skipped
    bool is_created = false;                          // by the source
    TopicState state = TopicState::copying;
    std::int64_t since_ms = 0;  // in that state
    std::string error = {}, warning = {};
    std::int64_t diverged_revision = 0;          // of the definition under which Kafka had other records than the copy
    std::int64_t copied = 0, lag = 0, lost = 0;  // offsets, of all partitions
    std::vector<std::int64_t> promoted_at = {};  // the end of each partition
    std::vector<std::int64_t> firsts = {};       // the first offset that Kafka has of each partition
    std::vector<std::string> gone_groups = {};   // at the promotion: see MoveFindings

    void warn(std::string_view text) { append_all(warning, warning.empty() ? "" : "; ", text); }
    bool operator==(const MirroredTopic&) const = default;
};
std::string encode_topic(const MirroredTopic& topic);
MirroredTopic decode_topic(std::string_view text);
std::string encode_topics(const std::vector<MirroredTopic>& topics);
std::vector<MirroredTopic> decode_topics(std::string_view text);
std::string topic_part(std::string_view topic);
std::vector<MirroredTopic> topics_of(const apply::ObjectMap& objects, const Definition& source);  // by name

// A group is active while it has members in Kafka, and has moved once it has committed here.
enum class GroupState : std::uint8_t { ready, active, waiting, moved };
constexpr auto enum_names(GroupState /*unused*/) {
    return std::array{"ready", "active", "waiting", "moved"};
}

struct MovingGroup {
    std::string name;
    GroupState state = GroupState::ready;
    std::string reason = {};                    // why it is waiting, or why a moved group will repeat records
    std::int64_t partitions = 0;                // in which it has a position
    std::vector<std::uint32_t> checksums = {};  // of its positions in Kafka, one for each topic; empty: unknown
};
std::string encode_groups(const std::vector<MovingGroup>& groups);
std::vector<MovingGroup> decode_groups(std::string_view text);

struct Progress {
    ConnectorState state = ConnectorState::running;
    std::string error;          // why it is retrying or has stopped
    std::int64_t fault_ms = 0;  // since when it has not been running, as with_fault_time() notes it; 0: unknown
    std::string node;
    std::int64_t revision = 0;  // of the definition that it ran under
    std::string epoch;
    std::optional<adapters::Position> start;  // of a sink's epoch
    adapters::Position position;              // where a target stores the position itself, this may be a second older
    bool has_begun = false;                   // a target that stores the position has had one of this epoch
    std::int64_t until = 0;                   // above position.passed: the end of the range that is being sent
    std::vector<std::int64_t> later_bounds;   // of the further batches that a webhook has under way
    std::int64_t held_entry = 0;              // it has written the rows that KEEP has removed up to this entry
    std::int64_t lag = 0;                     // of views and sources
    std::int64_t stalled_since_ms = 0;        // wall time of its last progress, while it fails or is silent; else 0
    std::int64_t waiting_since_ms = 0;        // wall time since which it has had `lag` and has finished no work; else 0
    std::int64_t unreadable = 0;              // the files in `lag` that cannot be opened
    std::int64_t forgotten_before_ms = 0;     // a source with REMEMBER takes all files older than this as read
    std::string file, version;                // that a source is reading; position.passed counts its events
    std::string followed;                     // the position of a source with FOLLOW (connect/follower.h)
    std::vector<std::int64_t> offsets;        // the next of each partition, of a Kafka source or a lossless sink
    SlotPosition slot;
    std::map<std::string, bool> are_numbers;  // a view's columns without a type, once they were sampled
    std::string warning;                      // of a sink's target, or of a source's columns
    std::int64_t retries = 0;                 // of HTTP requests
    // A stream's columns that were added later, by name: position.passed when the sink first had each.
    std::map<std::string, std::int64_t> added_columns;
    std::int64_t refused_in_a_row = 0;
    std::int64_t skip_revision = 0;  // of the last SKIP that was used, or was not needed
    // The types of a stream's columns, by name, as the sink has written them since the definition's `types_revision`.
    std::map<std::string, std::string> types;
    std::int64_t types_revision = 0;
    // The names that the sink has for a stream's or table's columns, by their numbers (worker/sinks/sink_columns.h),
    // and the format that was in force when it noted them.
    std::map<std::uint32_t, std::string> column_names;
    Format named_in = format_oldest;
    // Of a stream's sink (worker/sinks/missing_events.h).
    std::vector<adapters::EventPlace> batch_ends;  // the events that it looks for next
    std::int64_t other_rows = INT64_MIN;           // the table's rows less position.written, if they were counted
    bool has_missing = false;
    std::int64_t missing_revision = 0;  // of the last such statement that it has carried out
    // For a lossless sink (adapters/range_names.h): the token of the range up to `until`, the number of offsets that
    // the sink has passed since its last file, and the counts of values that became NULL.
    std::string range_token;
    std::int64_t unfiled = 0;
    adapters::CountsByColumn misfits;
    std::int64_t repeated = 0;  // records that a source had loaded before, or that a sink's target had sent
    // For circles.h.
    std::vector<std::string> brokers;  // as adapters::identify_brokers() gives them
    // For a source of files: the sum of its stream's end offsets when the source started. -1: not noted yet.
    std::int64_t began_at = -1;
    std::map<std::string, std::string> own_sinks;  // the sinks that write that stream to files, by epoch

    std::int64_t filed_until() const { return position.passed - unfiled; }
    // The wall time since which it has been failing or silent, or has had work and has finished none; 0: it has not.
    std::int64_t stuck_since_ms() const;
    bool operator==(const Progress&) const = default;
};
std::string encode_progress(const Progress& progress);
Progress decode_progress(std::string_view text);
// A source of version 0.3 has only its progress, until a run of this version has inspected its table.
bool was_copied_before_tables(const Definition& source, const Progress& progress, const SourceTable& table);

struct Refusal {
    std::int64_t time_ms = 0;
    std::int32_t partition = -1;  // -1: it is no event of a stream or topic
    std::int64_t offset = 0;
    std::string key, error;
    std::int64_t number = 0;  // numbers the files and records that a source has skipped; 0 for other entries
};
std::int64_t last_error_number(const std::vector<Refusal>& refusals);
std::string encode_refusals(const std::vector<Refusal>& refusals);
std::vector<Refusal> decode_refusals(std::string_view text);

// How a sink's target compared with its relation, or a source's mirrors with their tables.
struct Verification {
    std::int64_t number = 0;  // of the request
    VerificationState state = VerificationState::running;
    std::string error;
    std::int64_t time_ms = 0;
    std::int64_t rows = 0, target_rows = 0;
    std::int64_t missing = 0, extra = 0, changed = 0;
    std::int64_t unchecked = 0;            // rows that may differ for a good reason
    std::vector<std::string> differences;  // the first ones, such as "missing KEY"
    std::vector<std::string> notes = {};   // what was not checked, and why. They quote no row
};
std::string encode_verification(const Verification& verification);
Verification decode_verification(std::string_view text);

}  // namespace weir::connect
