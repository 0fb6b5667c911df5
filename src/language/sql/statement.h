// Any statement. parse() knows the clauses; expressions stay text that store::Expression and SQLite evaluate.
// Code that handles only some kinds includes their headers instead, so that a new clause rebuilds less.
#pragma once

#include "base/result.h"
#include "sql/change_statements.h"
#include "sql/connector_statements.h"
#include "sql/index_statements.h"
#include "sql/saved_statements.h"
#include "sql/stream_statements.h"
#include "sql/view_statements.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace weir::sql {

struct Show {
    enum class What : std::uint8_t {
        streams,
        views,
        watermarks,
        queries,
        sinks,
        sources,
        alerts,
        tables,
        connections,
        health,
        disk,
        conditions
    };
    What what = What::streams;
};

struct CancelQuery {
    std::int64_t id = 0;
};

struct Select {
    std::string text;  // SELECT, WITH, VALUES; EXPLAIN and EXPLAIN QUERY PLAN before one; EXPLAIN VIEW; DESCRIBE
};

// EXPLAIN EVENTS FROM stream [WHERE condition] [LIMIT n]
struct ExplainEvents {
    static constexpr std::int64_t limit_max = 20;
    std::string stream;
    std::string condition = "true";
    std::int64_t condition_position = 0;  // in the statement
    std::int64_t limit = 5;
};

using Statement =
    std::variant<CreateStream, CreateView, AlterStream, Insert, DropObject, FlushView, Show, Select, CancelQuery,
                 CreatePlainView, DeleteRows, ChangeConnector, ChangeAlert, RebuildView, AlterView, Update, ChangeSaved,
                 RefreshView, ExplainEvents, ChangeOmissions, CreateIndex, DropIndex>;

// One statement, a trailing ';' allowed. Errors: invalid_argument with position and what was expected; unsupported for
// statements that are understood and not built, named.
Result<Statement> parse(std::string_view text);

// Cuts a script at its ';' (outside of quotes and comments). Blank statements are left out.
std::vector<std::string> split_statements(std::string_view script);

// The text as parse() reads it, with -> for #> and without a needless LATERAL. It keeps all positions. Returns nothing
// if that is the same text, or if parse() refuses those spellings.
std::optional<std::string> respelled_statement(std::string_view text);

// For records that outlive the data: the text with `?` for each string, number and blob, and without its comments.
std::string without_literals(std::string_view text);

// Whether a reader may say it.
bool is_read(const Statement& statement);
// Whether all of a script is that. Errors: invalid_argument, says what is not. A statement that this version does not
// know is not: another may know it.
Status check_reads(std::string_view script);

// The query over the system tables that SHOW stands for.
std::string show_sql(const Show& statement);

}  // namespace weir::sql
