// Why something failed, for code that must tell errors with the same Errc apart. No code searches an error's text.
//
// Set a reason where the error is made, and only if some code asks for it. To add words to an error, change its
// `detail` or use prefixed(), because a new Error has no reason. pgsql/reasons.cc gives the SQLSTATEs.
// Include this file only in .cc files, so that a new value compiles few of them again.
//
// A reason and its subject come back from query workers, from connectors' processes, and from calls to other nodes.
// The status of a replica::IngestOutcome is stored in the log, and loses them on its way to another node.
#pragma once

#include "base/result.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace weir {

// Nodes send these numbers to each other, so add new values at the end. A newer node may send a value that is not
// listed here, and an older one sends none.
enum class Reason : std::uint8_t {
    none = 0,

    // Names in SQL. The subject is the name, as the statement has it.
    no_such_table,
    no_such_column,
    no_such_function,
    no_such_parameter,

    // The text of a statement.
    syntax_error,
    missing_expression,  // a syntax error where an expression must begin
    incomplete_input,    // SQLite met the end of the text too early
    unsupported_syntax,
    wrong_argument_count,
    misplaced_aggregate,  // also a misplaced window function
    too_many_terms,       // too many columns, tables, arguments or clauses
    too_complex,
    not_a_condition,     // a value that cannot be a boolean is used as a condition
    mismatched_literal,  // a text is used as a boolean or a number, and is neither

    // Values that a statement computes or stores.
    invalid_value,  // it cannot be read as its type
    invalid_utf8,
    numeric_overflow,
    malformed_json,
    bad_json_path,  // subject: the path from its mistake on, in quotes
    bad_regex,
    bad_escape,  // the ESCAPE of a LIKE
    pattern_too_long,
    no_such_time_zone,
    null_violation,
    check_violation,
    repeated_key,  // a key that must be new is not, or two rows of one upsert have the same key
    out_of_memory,

    // Files.
    bad_file,        // damaged, missing or unusable. Subject: its path, or its folder and what is missing there
    no_temp_folder,  // TMPDIR cannot be written to

    // TLS, as a client sees it.
    peer_without_tls,
    certificate_of_other_host,
    certificate_out_of_date,  // expired, or not valid yet

    has_advice,         // the detail says what to do, so a caller adds no advice of its own
    nothing_to_check,   // a check of `weir doctor` is skipped
    log_changed,        // a cursor is from another history of the log. Subject: the cursor to resume from
    position_lost,      // a sink or source can only go on FROM BEGINNING
    keys_on_hold,       // the stored keys cannot be changed yet
    shard_unavailable,  // subject: the number of the shard, which the detail names too
    decimal_overflow,   // the numeric overflow that flows count
    not_current,        // the health of what a query reads is worse than its caller accepts

    // More about names in SQL.
    no_such_type,
    duplicate_column,
    ambiguous_column,  // a name in a DELETE probably does not mean the column that its author meant
    has_dependents,    // a DROP without CASCADE of something that flows read

    // Changes of a table's rows.
    row_changed,       // another client has changed a row that the statement or transaction had read
    needs_autocommit,  // the statement cannot wait for a COMMIT

    is_protected,  // it would remove the data of a PROTECTED relation. Subject: its name

    host_not_allowed,  // outbound.allow does not permit the host. Subject: the entry that would allow it
    wrong_encoding,    // text is not valid in its encoding. Subject: the number of the line

    needs_customer,  // the caller names no customer, and may not read all of them. Subject: the table
    text_too_long,   // for its VARCHAR(n)

    cannot_rebuild,  // DELETE ... REBUILD. The subject is for apply::obstacles_in()

    // Doubts that refuse a statement (doubts.h).
    mismatched_types,  // an operation does not take these types, or a number lacks its unit
    misread_syntax,    // the text is valid, but does not mean what it seems to say
    several_rows,      // a subquery that stands for one value has more
};

// with_reason(Reason::no_such_table, make_error(Errc::not_found, "no such table: ", name), name)
inline Error with_reason(Reason reason, Error error, std::string_view subject = {}) {
    error.reason = reason;
    error.subject = subject;
    return error;
}

// For an error about a copy of a folder: it then names the original.
inline Error with_folder_replaced(Error error, std::string_view copy, std::string_view original) {
    for (std::string* text : {&error.detail, &error.subject})
        for (std::size_t at = 0; (at = text->find(copy, at)) != std::string::npos; at += original.size())
            text->replace(at, copy.size(), original);
    return error;
}

}  // namespace weir
