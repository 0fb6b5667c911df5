// What each data format has brought, by name. Code compares a format with these names, and never with a number:
//
//     if (in_force >= since::some_rule) ...
//     TRY(require_format(in_force, since::some_feature, "a feature"));
#pragma once

#include "base/format.h"

namespace weir::since {

// Format 11: sources and sinks.
constexpr Format sink_folders = Format::v11;              // a sink's PARTITION BY
constexpr Format source_encoding_and_each = Format::v11;  // these two clauses of a source of files
constexpr Format sinks_follow_tombstones = Format::v11;   // with KEY. Before, only with DELETE ON TOMBSTONE
constexpr Format sinks_refuse_losses = Format::v11;       // of columns and places; before, they only warned

// Format 11: customers.
constexpr Format customer_consents = Format::v11;  // KEY UNIQUE ACROSS CUSTOMERS and IGNORING
constexpr Format suspended_copies = Format::v11;   // the reason of a SUSPENDED clause also names an undo's copy

// Format 11: health.
constexpr Format stored_allow_stale = Format::v11;  // in a saved query, a tile or an alert
constexpr Format faults_that_warn = Format::v11;    // a logged or sent health says which statements it fails
constexpr Format repaired_files = Format::v11;      // RESEND MISSING EVENTS for a lossless sink of Parquet

// Format 11: columns.
constexpr Format column_limits = Format::v11;           // VARCHAR(n) and DECIMAL(p, s) reject what does not fit
constexpr Format earlier_paths = Format::v11;           // stored events keep the paths that a column had
constexpr Format later_if_absent = Format::v11;         // a DEFAULT gains IF ABSENT only for later events
constexpr Format now_default_with_paths = Format::v11;  // a column with DEFAULT now() reads several members
constexpr Format now_default_of_time = Format::v11;     // the EVENT TIME has DEFAULT now()

// Format 11: the PostgreSQL port.
constexpr Format translated_flows = Format::v11;  // the clause TRANSLATED
constexpr Format local_timestamps = Format::v11;  // TIMESTAMP LOCAL

// Format 11: dashboards and alerts.
constexpr Format link_with_choices = Format::v11;       // an older node would show the defaults, and so other rows
constexpr Format variables_beyond_ascii = Format::v11;  // in their names

// Format 11: duplicates.
constexpr Format dedup_if_identical = Format::v11;  // this clause of a DEDUP KEY

// Format 11: doubts.
constexpr Format sent_doubt_rules = Format::v11;  // a query for another shard says which doubts count
// Format 11: DELETE.
// log::Retract; journals trace derived events; views remember which results a DELETE has kept; only the builds behind a
// flow refuse an Erase.
constexpr Format retractions = Format::v11;
// log::DefineStream can rebuild a chain; journals begin again; views remember that DELETE has removed their groups.
constexpr Format chain_rebuilds = Format::v11;
// The rows that KEEP removes are held for the sinks of their view, and DELETE ... REBUILD corrects them.
constexpr Format held_rows = Format::v11;
// A table's DELETE by whole keys is one entry, and a later round erases their history.
constexpr Format erasure_rounds = Format::v11;

// Format 11: indexes.
constexpr Format indexes = Format::v11;  // of CREATE INDEX

// Format 11: limits.
constexpr Format stops_for_disk = Format::v11;  // the entry StopFlow
constexpr Format long_patterns = Format::v11;   // all flows have the limits of queries on patterns and on lpad()

// Format 11: omissions.
constexpr Format changed_omissions = Format::v11;  // the entry ChangeOmissions

// Format 11: masks.
constexpr Format masked_names = Format::v11;  // the name of a masked stream stays reserved after its DROP or RENAME

// Format 11: queries.
constexpr Format corrected_queries = Format::v11;  // queries have SEMANTICS 12, and stored SQL can state its own

// Format 11: retention.
// A dead letter that stays does not keep its stream's journal.
constexpr Format journal_passes_dead_letters = Format::v11;
constexpr Format max_cuts_dead_letters = Format::v11;  // they may have as many bytes as the events

// Format 11: null values.
constexpr Format marked_empty_messages = Format::v11;  // of MQTT, with record::empty_message_header

// Formats up to 10. Only a replay, or something that was stored then, can meet their absence.

// Up to 10: sinks and sources, by the format that they were created in.

constexpr Format sinks = Format::v3;                       // the format of a sink that names none
constexpr Format sink_dead_letters = Format::v4;           // before, a refused row was only counted
constexpr Format sinks_avoid_reserved_names = Format::v4;  // of a file's folder key and of Iceberg's own columns
constexpr Format sinks_write_bson_dates = Format::v4;      // for the TIMESTAMP columns of an event
constexpr Format sinks_write_dates = Format::v5;           // a view's DATE and TIME are no longer text
constexpr Format sinks_own_tables = Format::v5;            // and alter a PostgreSQL table that they have created
constexpr Format sinks_number_columns = Format::v5;        // before, a column's number was only its position
constexpr Format sinks_write_object_ids = Format::v6;      // for MongoDB keys of 24 hex digits
constexpr Format mirrors_trim_padding = Format::v6;        // of CHAR(n)
constexpr Format sinks_refuse_misread_types = Format::v8;  // before, such a column only got a warning

// Up to 10: a node's files.

// view.db erases in place, and can give its free pages back.
constexpr Format shrinking_views = Format::v7;
// The pages of view.db have checksums.
constexpr Format page_checksums = Format::v4;
// A backup has the API keys and the logins that were stored.
constexpr Format stored_keys = Format::v4;
// A new log has one more entry, which raises the format.
constexpr Format raised_logs = Format::v3;

// Up to 10: apply and the planner.

// A new stream compresses its batches with LZ4.
constexpr Format lz4_streams = Format::v10;
// A consumer group counts the removed records that its commits skip.
constexpr Format skipped_offsets = Format::v10;

// Apply records which relations a customer's token may read.
constexpr Format customer_access = Format::v9;

// A join key with too many pairs keeps the rows that fit, and does not stop its view.
constexpr Format oversized_join_keys = Format::v8;
// After a DELETE, a refreshed view keeps its rows until its next run.
constexpr Format erasing_refreshes = Format::v8;

// A group or a partition above a limit gets NULL or fewer rows, and does not stop its view.
constexpr Format oversized_rows = Format::v7;
// Versions of a schema are resolved against each other, without misfits.
constexpr Format schema_resolution = Format::v7;
// Apply counts the records that no schema decodes.
constexpr Format undecoded_counts = Format::v7;
// The entry Trim can remove dead letters.
constexpr Format dead_letter_trims = Format::v7;
// An erasure rewrites the state store only if that may hold the data.
constexpr Format erasure_by_need = Format::v7;
// Stored rows give their disk space back between entries.
constexpr Format storage_upkeep = Format::v7;
// A new column with a DEFAULT does not rewrite a table's rows.
constexpr Format tables_altered_in_place = Format::v7;
// view.db says why a stream lacks offsets.
constexpr Format lost_offsets = Format::v7;
// An undo can begin while another stream has the name.
constexpr Format undo_beside_stream = Format::v7;

// Columns and their flows follow a new version of a schema.
constexpr Format columns_follow_schemas = Format::v6;
// A topic's records are also decoded by the subjects of their types.
constexpr Format record_subjects = Format::v6;
// A table FROM TOPIC gets the new columns of its topic.
constexpr Format topic_tables_gain_columns = Format::v6;
// A DECIMAL can gain decimal places under its flows.
constexpr Format widened_scale = Format::v6;
// A table's rows are only in view.db, and not also in the state store.
constexpr Format stored_table_rows = Format::v6;
// A view can let the changes of its sources wait.
constexpr Format deferred_changes = Format::v6;
// A new view reads its sources in reverse order, each to its end.
constexpr Format right_sides_seeded_first = Format::v6;
// A stopped flow records when it stopped, and whether it has rows.
constexpr Format stop_times = Format::v6;
// OR REPLACE also checks the events that only the old view read.
constexpr Format replace_checks_old_inputs = Format::v6;
// OR REPLACE restarts the stopped readers of the view.
constexpr Format replace_revives_readers = Format::v6;
// Windows that a FLUSH made final stay final in OR REPLACE.
constexpr Format replace_keeps_flushes = Format::v6;
// KEEP HISTORY compares expressions, and allows another source or a REAL.
constexpr Format history_by_meaning = Format::v6;
// KEEP HISTORY also keeps a view that groups by time_bucket().
constexpr Format history_of_buckets = Format::v6;

// ALTER knows a column by its number, and its readers by the binder.
constexpr Format numbered_columns = Format::v5;
// A column can get a wider type under its flows.
constexpr Format widened_columns = Format::v5;
// A flow may spell the name of the altered stream in another case.
constexpr Format alter_ignores_case = Format::v5;
// A DECIMAL or a TIMESTAMP(6) from a schema is exact.
constexpr Format exact_schema_columns = Format::v5;
// A stream records the highest event time that it has removed.
constexpr Format removal_times = Format::v5;
// A view can be replaced while others read it.
constexpr Format replace_under_readers = Format::v5;
// OR REPLACE refuses to recompute rows from a compacted stream.
constexpr Format replace_refuses_compacted = Format::v5;

// A flow may spell the name of its source in another case.
constexpr Format sources_ignore_case = Format::v4;
// A new definition of a stream may change its columns and masks.
constexpr Format altered_columns = Format::v4;
// The leader compacts the streams that ask for it.
constexpr Format compaction = Format::v4;
// Apply keeps the history of its log, which tells one log from another.
constexpr Format log_history = Format::v4;
// A new version of a schema decodes by schemas::Mapping::json_form.
constexpr Format json_form_mapping = Format::v4;
// A column from a schema has its field's exact type, such as TIMESTAMP(6).
constexpr Format typed_schema_columns = Format::v4;
// A stream forgets the versions of a schema that no event can need.
constexpr Format unused_versions_dropped = Format::v4;

// Saved queries are stored as catalog objects, of which there are other kinds.
constexpr Format catalog_objects = Format::v3;
// The old view answers while its replacement is built.
constexpr Format replaced_views_stand_by = Format::v3;

}  // namespace weir::since
