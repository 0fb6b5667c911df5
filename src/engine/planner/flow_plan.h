// From the statement of a flow (a view, a derived stream or a table) to what apply needs to run it.
#pragma once

#include "base/format.h"
#include "base/result.h"
#include "base/warning.h"
#include "binder/reads.h"
#include "definitions/flow_type.h"
#include "planner/view_plan.h"
#include "record/stream.h"
#include "sql/joined_row.h"
#include "sql/row_plan.h"
#include "sql/stream_statements.h"
#include "sql/view_statements.h"
#include "stream/aggregation.h"
#include "stream/interval_join.h"
#include "stream/over.h"

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

namespace weir::apply {

// Expressions here are over JoinsPlan::schema, and ready for SQLite.
struct JoinPlan {
    sql::Join::Kind kind = sql::Join::Kind::inner;
    sql::JoinedRow::Source source;
    std::vector<stream::Input> probes;  // a value for each column of the table's key; of json_each: its argument
    bool is_asof = false;
    bool is_strict = false;     // ASOF with <
    std::string rest_sql = {};  // the other conditions of ON; empty: none
    // The conditions of ON and WHERE that read only the event. One that fails them needs no partner. Empty: none.
    std::string own_sql = {};
    bool needs_partner = false;  // it is an inner join, and neither SEMI JOIN nor DISCARD UNMATCHED
    std::int64_t wait_ms = 0;    // as in sql::Join
};

struct JoinsPlan {
    record::Schema schema;
    std::size_t own_columns = 0;  // the first ones, which are the stream's
    std::vector<bool> used;       // by column: some expression reads it
    std::vector<JoinPlan> joins;
};

struct ProjectionPlan {
    std::string where_sql;                                        // empty: all
    bool keeps_bytes = false;                                     // SELECT *
    std::shared_ptr<const record::RegisteredSchemas> registered;  // with it, an encoded event is kept as its JSON
    std::vector<stream::Input> values;                            // else one for each of `columns`
    std::vector<record::Column> columns;
    std::vector<bool> is_token;    // by column: its type is ANY, and its value is JSON that the event takes as it is
    bool checks_integers = false;  // a value beyond an INTEGER column makes a dead letter
    // FROM TOPIC: key_bytes, value_bytes and _deleted come from the record, and their `values` are not read.
    bool is_from_topic = false;
    bool skips_null_values = false;      // since::tables_skip_null_values
    bool rejects_failures = false;       // since::failures_are_dead_letters
    PartitionNo first_partition = 0;     // of the output, for the input's partition 0
    int time_column = -1;                // of its own EVENT TIME, in `columns`; -1: events keep their source's time
    std::int64_t future_allowed_ms = 0;  // how far that may be ahead of the append time
};

struct FlowPlan {
    std::vector<record::StreamPtr> inputs;  // the streams whose events it reads; a declared table has none
    std::vector<record::StreamPtr> tables;  // that it joins, each once
    JoinsPlan joins;
    std::optional<stream::IntervalJoinPlan> stream_join;  // of its two inputs; then `joins` has only the schema
    ProjectionPlan projection;                            // of a derived stream, and of a table that a stream feeds
    std::optional<stream::OverPlan> over;                 // then `joins` has only the schema
    std::vector<ProjectionPlan> unions;                   // of the inputs after the first, over their schemas
    ViewPlan view;                                        // of a view; a table has its columns here
    std::vector<sql::Printed> printed;                    // its expressions
    std::optional<sql::RowPlan> rows;                     // of a row view; then `view` has only the columns
    // The tables and views that a row view reads, or the views that a stream joins; each once.
    std::vector<record::StreamPtr> followed;
    std::optional<std::vector<record::StreamPtr>> queried;  // the inputs of a refreshed view
    record::Stream as_table;                                // of a view: sql::view_as_table()
    Warnings warnings;                                      // for whoever creates it
    int semantics = 0;                                      // by which it reads events (event_rules.h)

    bool events_wait() const { return stream_join || over; }  // in a stream::EventOperator
};

// `statement` is settled. Errors: not_found, invalid_argument, forbidden, unsupported; with a position in the text that
// it was parsed from.
Result<FlowPlan> plan_flow(const sql::CreateStream& statement, const sql::FindStream& find);
Result<FlowPlan> plan_flow(const record::Stream& source, const sql::CreateView& statement, const sql::FindStream& find);

// Returns how a flow is computed. `plan` must be the plan of a flow of kind `kind`.
FlowType flow_type(FlowKind kind, const FlowPlan& plan);

// Refuses a new flow that asks for a SEMANTICS before 5, if it reads a held value. 0: it asks for none.
// Errors: invalid_argument.
Status check_decimal_sources(int semantics, const std::vector<sql::ColumnRead>& reads, const sql::FindStream& find);

// CREATE ... AS SELECT as it was sent, to the definition that is stored: with its columns, and with what it takes over
// from its source. `present`: the definition that it replaces, or null. Errors: as plan_flow(); recovering (it
// needs a newer format).
Result<sql::CreateStream> settle_flow(const sql::CreateStream& statement, const sql::CreateStream* present,
                                      const sql::FindStream& find, Format in_force);

// The columns of a table's rows, from those of its stream of changes.
std::vector<ViewColumn> table_columns(const record::Schema& changes);

// Whether only a row view can do what this view of a stream says: it joins by other columns than a key, or a term of
// its GROUP BY reads an alias.
bool needs_steps(const record::Stream& stream, sql::CreateView view, const sql::FindStream& find);

}  // namespace weir::apply
