// The text of a refreshed view: one whose query the leader runs again, so that it can be any query.
//
//   CREATE MATERIALIZED VIEW name [(columns)] AS query
//     REFRESH EVERY 1m [PRIMARY KEY (...)] [TIMEOUT 10m] [[SESSION] ZONE '...']
//
// It is stored as a row view without steps (row_plan.h). The node that gets the statement writes all that apply needs
// into PRINTED, so apply never reads the query.
#pragma once

#include "sql/bound_sql.h"
#include "sql/view_statements.h"

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

// What stands in Printed::written, besides the columns and the key.
constexpr std::string_view printed_input = "(input) ";    // then a stream, table or materialized view that it reads
constexpr std::string_view printed_result = "(result) ";  // then the query's name for a column; with the query's type
// The `type` of these is an encoded binding: that of the query, and that of its text from before any rename.
constexpr std::string_view printed_binding = "(binding)", printed_first_binding = "(first binding)";

// Returns the notes of one kind, with only the name in `written`.
std::vector<Printed> notes_in(const CreateView& view, std::string_view kind);
void set_note(CreateView& view, std::string written, std::string value);

// Returns the statement from the view's name on, without what the server adds. `gap` stands around the query.
std::string refreshed_text(const CreateView& view, std::string_view gap = " ");

// Reads any CREATE MATERIALIZED VIEW as a refreshed one, even if it does not parse. Nothing: it is another statement.
struct AsRefreshed {
    CreateView view;
    bool drops_clauses = false;  // such as LATENESS
};
std::optional<AsRefreshed> as_refreshed(std::string_view statement);

// Queries have no TUMBLE, HOP or SESSION. `advice` says what to write instead. `query` is valid if the rest of the
// original is, and serves only to check that. Nothing: the query has no such window.
struct WithoutWindow {
    std::string query, advice;
};
std::optional<WithoutWindow> without_window(std::string_view query,
                                            const std::function<std::string(const std::string&)>& time_of_stream);

// Gives a result's columns names that a view can have. The second `n` becomes `n_2`.
std::vector<std::string> distinct_column_names(std::vector<std::string> names);

// Returns the places of the terms of GROUP BY in the result. Empty: they do not tell its rows apart.
std::vector<std::size_t> grouped_columns(const BoundSql& query);

// Whether the result can change without its inputs, because the query reads the clock or random numbers.
bool is_volatile_query(std::string_view query);

}  // namespace weir::sql
