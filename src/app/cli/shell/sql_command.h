// `weir sql`: statements to the server, one after the other, and their results in the wanted shape.
#pragma once

#include "cli/client/client.h"
#include "cli/client/rows.h"
#include "cli/console.h"
#include "os/signals.h"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace weir::cli {

struct SqlOptions {
    std::string statement{};  // the text itself; "-" reads stdin
    std::string file{};       // -f; "" none
    OutputFormat format = OutputFormat::table;
    std::string min_index{};      // "shard:index", "" none
    std::int64_t timeout_ms = 0;  // 0: the server's default
    std::int64_t rows_max = 0;    // 0: all rows, except where rows_to_print() says otherwise
    bool requires_current = false;
    bool allows_stale = false;
    bool is_careful = false;
    std::string time_zone{};  // "": UTC
    std::string binding{};    // of a saved query
};

struct Asking;
struct Command;
// --timeout, --max-rows, --require-current, --allow-stale and --time-zone.
void add_query_limits(Command& command, SqlOptions& options, std::string& timeout);

// A syntax error in a script, if a statement before it would change something. Then none of the script is sent.
struct ScriptTypo {
    std::size_t statement = 0;  // its index
    Client::Outcome outcome;    // as if the server had refused it
};
std::optional<ScriptTypo> find_typo(const std::vector<std::string>& statements);

// Stops at the first statement that fails; its code is the result. Exit::partial: a result had more rows than were
// returned. `-o json` prints one document: the answer, or an
// array of answers where the script has several statements; an error is {"error": {...}} in the place of an answer.
Exit run_sql(const Console& console, Client& client, const SqlOptions& options);

Exit run_select(const Asking& ask, const std::string& statement);  // the same for a command's own statement
// For what a command can do without. Nothing: the server does not say.
std::optional<RowSet> try_select(Client& client, const char* statement);

// On a terminal: statements over several lines until ';', history, completion from the server, Ctrl-C.
// `options`: statement and file are not looked at. Ends with 0 when the user leaves, 3 or 4 when the server cannot be
// asked at the start; a statement that fails is told and does not end it.
Exit run_sql_shell(const Console& console, const ServerChoice& server, const SqlOptions& options,
                   const std::string& history_file, os::StopSignals& signals);

// One statement: its rows are printed as they come, so that a result may be larger than the memory. For people, how
// many rows in what time. json: without its last line end. `is_torn`: a part of a document was printed, and no more
// came.
Client::Outcome print_answer(const Console& console, Client& client, const std::string& statement,
                             const SqlOptions& options, bool& is_torn);
// The same for a saved query's address, which may have parameters.
Client::Outcome print_saved_answer(const Console& console, Client& client, const std::string& path, OutputFormat format,
                                   bool& is_torn);
// The row limit to ask for, or 0 for none. Without --max-rows, only a terminal has one.
std::int64_t rows_to_print(const Console& console, const SqlOptions& options);
// The member `warnings` of a result, one a line. They may quote events, so control characters are replaced.
std::string warnings_of(std::string_view document);
// Says why it failed, and where (`line` is that of its first byte in what the user wrote), or that rows are missing.
// Returns the exit code for it.
Exit say_outcome(const Console& console, const Client::Outcome& outcome, const std::string& statement,
                 std::int64_t line);
// How long the socket may be silent: longer than the statement's deadline.
std::int64_t silence_max_ms(const SqlOptions& options);

// A whole file, or stdin for "-". Errors: not_found, io, too_large (over 16 MiB), invalid_argument (not UTF-8).
Result<std::string> read_script(const std::string& path);
// The statement of `options`, or what its file or stdin holds. Errors: the same.
Result<std::string> script_of(const SqlOptions& options);

// The JSON body of POST /v1/sql.
std::string sql_request(const std::string& statement, const SqlOptions& options);

}  // namespace weir::cli
