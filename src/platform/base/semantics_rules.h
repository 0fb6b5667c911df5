// What each SEMANTICS has brought, by name. A flow or a CHECK stores the SEMANTICS that it was created with, and keeps
// those rules in every later program. A query has the newest, unless it states another. Code compares a SEMANTICS with
// these names, and never with a number:
//
//     if (view.semantics >= since::some_rule) ...
//
// In a statement as it was sent, 0 means that it names no SEMANTICS.
#pragma once

#include "base/format.h"
#include "base/result.h"

#include <array>
#include <string>
#include <string_view>

namespace weir {
namespace since {

// Of two events with the same time, the one from the later request is the later one. Before, the higher partition's is.
constexpr int ties_by_arrival = 12;
// An event without a readable time does not move the watermark.
constexpr int watermarks_by_own_times = 12;
// A table AS SELECT without DELETE WHEN filters out a null value, unless that is a tombstone.
constexpr int tables_skip_null_values = 12;
// A bare JOIN in a view follows its table, so a definition prints PROCTIME for a join on arrival. What would mean
// something else than in a query is refused (planner/new_flows.h).
constexpr int flows_equal_queries = 12;
// A stream can be AS CHANGES OF a view or a table.
constexpr int change_streams = 12;
// An event for which an expression of a derived stream or table fails is a dead letter. Before, the value is NULL.
constexpr int failures_are_dead_letters = 12;
// An inner join on arrival keeps an event without a partner, and can try it again. Before, it only lists the event.
constexpr int unmatched_events_kept = 12;
// A rollup that adds up events also counts those whose window its source has removed.
constexpr int rollups_count_late_events = 12;
// TRY_CAST converts without counting a failure.
constexpr int quiet_try_casts = 12;
// A row with too many elements for json_each is left out, and does not stop its view.
constexpr int oversized_elements_left_out = 12;
// Division, %, ||, random() and a few more give the results that people mean (binder/typing/corrections.h).
constexpr int corrected_results = 12;
// A member's 9 and "9" are one group and one partition (stream/row_key.h).
constexpr int members_group_by_value = 12;
// An expression can have long chains of OR, AND and CASE, and constant patterns as long as those of a query.
constexpr int long_expressions = 12;
// Flows have hll(), hll_merge() and hll_count(), and views know uniq() and its like as count(DISTINCT).
constexpr int unique_counts = 12;
// An expression is refused if a part of it reads no column and fails.
constexpr int failing_constants_refused = 12;

// A flow can read _value without a search (sql/flow_searches.h).
constexpr int value_without_search = 11;

// A year or a month in a search means its whole period.
constexpr int whole_periods = 10;
// coalesce(x, '1 day') in a sum with a time is an interval.
constexpr int texts_beside_times = 10;
// IS DISTINCT FROM true compares as = does.
constexpr int distinct_from_truth = 10;
// TRY_CAST checks a UUID and JSON.
constexpr int checked_try_casts = 10;

// least(), coalesce(), nullif() and CASE convert a member as a comparison does.
constexpr int choices_convert_members = 9;
// A member may be JSON inside text.
constexpr int json_inside_text = 9;
// date - date stays a number of days behind aggregates, subqueries and views.
constexpr int lasting_days = 9;
// A search matches whole words.
constexpr int searches_match_words = 9;

// search() and its functions, which also read the key, the headers and the value of a record.
constexpr int searches = 8;
// A join or a subquery compares its keys as a query does, so a key that the comparison converts is not unique.
constexpr int joins_compare_as_queries = 8;
// A row view finds the members of several streams, of subqueries and of the outer query.
constexpr int members_as_in_queries = 8;
// A REAL compares correctly with a value that has no declared type.
constexpr int untyped_operands = 8;
// A time zone can come from a column.
constexpr int zones_from_columns = 8;
// date - date compares with an INTERVAL as days.
constexpr int days_compare_with_intervals = 8;
// array_agg() has the other names that it has in a query.
constexpr int array_agg_aliases = 8;

// Numbers from JSON equal text in every comparison: also between two columns, in a list and in a join.
constexpr int numbers_equal_text = 7;
// TIME has PostgreSQL's arithmetic, sums and averages.
constexpr int time_of_day = 7;
// The functions for URLs and user agents.
constexpr int web_functions = 7;
// substring(s FOR n) starts at 1, convert_from() exists, and replace() and trim() take a zero byte.
constexpr int postgres_text_forms = 7;
// A bucket can have an origin or an offset.
constexpr int shifted_buckets = 7;
// A number that is compared with now() is seconds or milliseconds by its size.
constexpr int epochs_by_size = 7;
// A view that groups a stream can read the clock, also in HAVING and as current_date or date_trunc().
constexpr int clock_in_groups = 7;
// A row view groups events before a join or the clock.
constexpr int events_grouped_first = 7;
// A view of a stream becomes a row view if only that can compute it.
constexpr int row_views_by_need = 7;
// A join counts the partners that pass its other conditions, and may be ASOF.
constexpr int range_joins = 7;
// A table tells a row view the old row of each change.
constexpr int tables_give_old_rows = 7;
// An item can read the alias of an earlier one, and an alias does not hide the member that its own item reads.
constexpr int item_aliases = 7;
// TUMBLE and HOP can read a table, a view or a query of WITH.
constexpr int windows_over_rows = 7;
// A rollup can group by a date, and can read another rollup.
constexpr int chained_rollups = 7;
// first(), last(), max_by() and their like take the value to order by as a second argument.
constexpr int aggregates_by_argument = 7;
// lag(), lead() and row_number() ignore their frame, and RANGE can have a distance.
constexpr int all_frames = 7;
// DISTINCT ON, UNION without ALL, GROUP BY (a, b), and the numbers of columns behind SELECT *.
constexpr int full_select = 7;
// A view can have REFRESH.
constexpr int refreshed_views = 7;

// Only row views can have SEMANTICS 6.
// The planner orders the joins, applies conditions early, and takes any join, json_each and subqueries.
constexpr int planned_joins = 6;
// A row view can compare a value with now().
constexpr int clock_in_views = 6;
// A view without a window can have KEEP.
constexpr int rollups = 6;
// A row view can have any window function, and named windows.
constexpr int window_functions = 6;
// A row view can have UNION ALL, ORDER BY without LIMIT, and other systems' spellings of TUMBLE and HOP.
constexpr int wider_select = 6;

// DECIMAL and TIMESTAMP(6) are exact.
constexpr int exact_types = 5;
// A UUID is compared in one spelling.
constexpr int uuids_by_value = 5;
// JSON is compared, sorted and grouped by value, and computed JSON in a view is JSON.
constexpr int json_by_value = 5;
// A join converts a value to the type of the key that it looks up.
constexpr int joins_convert_keys = 5;
// SEMI JOIN and ANTI JOIN.
constexpr int filtering_joins = 5;
// The bounds of an interval join can be any sums of times and lengths.
constexpr int summed_join_bounds = 5;
// A view without keys always has its row.
constexpr int keyless_views_have_row = 5;
// An aggregate can have ORDER BY or DISTINCT, and first() and last() over a table go by time.
constexpr int ordered_aggregates = 5;
// An aggregate with OVER sums and orders text and JSON as a query does.
constexpr int over_as_in_queries = 5;
// FLUSH ends the wait of all events in OVER.
constexpr int flush_ends_over = 5;

// A definition stores what the binder made of its expressions (sql::Printed), so the binder's rules may change.
constexpr int printed_expressions = 4;
// Expressions and columns have the types that they have in a query. Before, binder/typing/early_rules.h applies.
constexpr int typed_expressions = 4;
// All of a query's expressions, subqueries in a view, and UNION ALL and OVER in a derived stream.
constexpr int query_syntax = 4;
// The functions of queries. Logarithms, powers and angles are correctly rounded.
constexpr int query_functions = 4;
// A view can read tables and views.
constexpr int row_views = 4;
// A stream can join a view, and ASOF can go by a key that is no TIMESTAMP.
constexpr int joins_with_views = 4;
// A derived stream checks that a computed INTEGER is one.
constexpr int checked_integers = 4;
// A table can be FROM TOPIC.
constexpr int topic_tables = 4;

// Expressions have PostgreSQL's syntax. Before, they have SQLite's.
constexpr int postgres_syntax = 3;
// PostgreSQL's functions of text and time, regular expressions, and Unicode's letter case.
constexpr int common_functions = 3;
// Values from JSON are sorted by their kind and value, and not as text.
constexpr int json_order = 3;
// A window of weeks starts on Monday. Before, it starts on Thursday.
constexpr int monday_weeks = 3;
// A view can have joins, other windows than TUMBLE, FILTER and computed columns (sql::general_view_feature()).
constexpr int general_views = 3;
// A stream or a table can be defined by a SELECT.
constexpr int derived_streams = 3;
// A definition has its CHECK as it was written, and names its SEMANTICS.
constexpr int checks_as_written = 3;

// A view's definition names its SEMANTICS.
constexpr int stated_semantics = 2;
// No event is late by default, except with EMIT FINAL. Before, LATENESS is 0 by default.
constexpr int never_late_by_default = 2;
// Sums of REALs are rounded once.
constexpr int exact_sums = 2;
// ->>, -> and json_extract() are ours, and text is a time in every form of record::parse_time().
constexpr int own_json_functions = 2;
// A comparison converts a member, and a member is found even if its name is escaped.
constexpr int converted_members = 2;
// length(), substr(), LIKE and GLOB go on behind a zero byte.
constexpr int whole_texts = 2;

}  // namespace since

// The SEMANTICS that new flows and CHECKs get from each data format on. A new SEMANTICS is one more row.
struct SemanticsOfFormat {
    Format format;
    int semantics;
};
constexpr auto semantics_of_formats = std::to_array<SemanticsOfFormat>({
    {Format::v2, 2},
    {Format::v3, 3},
    {Format::v4, 4},
    {Format::v5, 5},
    {Format::v6, 7},
    {Format::v7, 8},
    {Format::v8, 9},
    {Format::v9, 10},
    {Format::v10, 11},
    {Format::v11, 12},
});

// A later SEMANTICS never changes a function from since::exact_types on. So an expression that was checked by its own
// SEMANTICS can run with the functions of this one.
constexpr int semantics_newest = semantics_of_formats.back().semantics;
constexpr int semantics_of_unstated_view = 1;   // of a stored view that names none
constexpr int semantics_of_unstated_check = 2;  // the same for a CHECK
constexpr int semantics_only_of_row_views = 6;
// Of a query that was stored before since::corrected_results, and the lowest that a query can state.
constexpr int semantics_of_old_query = 11;
// What a refreshed view stores if its query has those rules. A higher number would keep older versions from reading it.
constexpr int semantics_of_refreshed_view = 8;

constexpr int newest_semantics(Format in_force) {
    int newest = semantics_of_formats.front().semantics;
    for (const SemanticsOfFormat& row : semantics_of_formats)
        if (row.format <= in_force) newest = row.semantics;
    return newest;
}

// Errors: as require_format().
inline Status require_semantics(Format in_force, int semantics) {
    for (const SemanticsOfFormat& row : semantics_of_formats)
        if (row.semantics >= semantics) return require_format(in_force, row.format, concat("SEMANTICS ", semantics));
    return {};
}

// The refusal of something that a statement's own SEMANTICS lacks. `rule` is one of the names above.
inline std::string needs_semantics(std::string_view what, int rule) {
    return concat(what, " needs SEMANTICS ", rule);
}

}  // namespace weir
