// The one place that reads SQLite's error messages. SQLite reports most faults of a statement with the same code.
#include "base/reason.h"
#include "base/text.h"
#include "store/detail/pattern.h"
#include "store/detail/sqlite.h"

#include <string_view>

namespace weir::store::detail {
namespace {

// Our functions put their reason into bits of the result code that SQLite does not use.
constexpr int reason_shift = 16;

struct SqliteMessage {
    std::string_view start;  // the rest of the message is the subject. It may quote the user, so it is not searched
    Reason reason;
};

// Our functions that replace one of SQLite's also use its messages.
constexpr SqliteMessage sqlite_messages[] = {
    {"no such table: ", Reason::no_such_table},
    {"no such column: ", Reason::no_such_column},
    {"no such function: ", Reason::no_such_function},
    {"incomplete input", Reason::incomplete_input},
    {"wrong number of arguments to function ", Reason::wrong_argument_count},
    {"misuse of ", Reason::misplaced_aggregate},
    {"aggregate functions are not allowed in ", Reason::misplaced_aggregate},
    {"too many ", Reason::too_many_terms},
    {"parser stack overflow", Reason::too_complex},
    {"Expression tree is too large", Reason::too_complex},
    {"integer overflow", Reason::numeric_overflow},
    {"malformed JSON", Reason::malformed_json},
    {"JSON path error near ", Reason::bad_json_path},
    {"bad JSON path: ", Reason::bad_json_path},
    {"ESCAPE expression ", Reason::bad_escape},
    {"LIKE or GLOB pattern too complex", Reason::pattern_too_long},
};

struct LimitMessage {
    std::string_view start;
    int limit;
    const char* rest;  // follows the number
};

constexpr LimitMessage limit_messages[] = {
    {"too many SQL variables", SQLITE_LIMIT_VARIABLE_NUMBER,
     " parameters. Pass a long list as one JSON array, as in IN (SELECT value FROM json_each(?))"},
    {"too many terms in compound SELECT", SQLITE_LIMIT_COMPOUND_SELECT,
     " queries joined by UNION, INTERSECT or EXCEPT. Group them in subqueries, or use VALUES"},
    {"too many terms in ", SQLITE_LIMIT_COLUMN, " terms"},
    {"too many columns in result set", SQLITE_LIMIT_COLUMN, " columns"},
    {"too many arguments on function ", SQLITE_LIMIT_FUNCTION_ARG, " arguments"},
};

}  // namespace

int result_code_of(Reason reason) {
    return SQLITE_ERROR | static_cast<int>(reason) << reason_shift;
}

void classify(int code, std::string_view message, Error& error) {
    if ((code & 0xff) == SQLITE_NOMEM) error.reason = Reason::out_of_memory;
    if ((code & 0xff) != SQLITE_ERROR) return;
    error.reason = static_cast<Reason>(code >> reason_shift);
    if (error.reason != Reason::none) return;
    for (const SqliteMessage& known : sqlite_messages) {
        if (!message.starts_with(known.start)) continue;
        error.reason = known.reason;
        error.subject = message.substr(known.start.size());
        return;
    }
}

std::string limit_advice(sqlite3* db) {
    const std::string_view message = sqlite3_errmsg(db);
    if (message == "LIKE or GLOB pattern too complex")  // from our own function, which has its own limit
        return concat("; the limit is ", pattern_bytes_max(), " bytes. instr(x, 'text') > 0 finds a longer text");
    if (message == "parser stack overflow")
        return ": the statement is nested too deeply. The limit is about 15 subqueries, 18 CASEs in THEN or 30 "
               "function "
               "calls inside each other. Give the inner parts names with WITH";
    if (message == "string or blob too big")
        return concat("; the limit is ", sqlite3_limit(db, SQLITE_LIMIT_LENGTH, -1), " bytes");
    if (message == "DISTINCT is not supported for window functions")
        return ". Count with GROUP BY in a subquery, and join that. For a running count, sum a flag such as "
               "row_number() OVER (PARTITION BY x ORDER BY ts) = 1 in an outer query";
    for (const LimitMessage& known : limit_messages)
        if (message.starts_with(known.start))
            return concat("; the limit is ", sqlite3_limit(db, known.limit, -1), known.rest);
    return {};
}

std::string keyword_advice(std::string_view message) {
    constexpr std::string_view start = "near \"", end = "\": syntax error";
    if (!message.starts_with(start) || !message.ends_with(end)) return {};
    const std::string_view word = message.substr(start.size(), message.size() - start.size() - end.size());
    if (sqlite3_keyword_check(word.data(), static_cast<int>(word.size())) == 0) return {};
    return concat(". This word is a keyword; if you mean a name, write it in double quotes: \"", word, '"');
}

}  // namespace weir::store::detail
