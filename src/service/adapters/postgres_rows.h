// PostgreSQL's rows as a source gets them: the messages of logical replication, and their values as
// JSON. It follows "Logical Replication Message Formats" in PostgreSQL's manual, for version 1 of pgoutput. Values are
// text, with DateStyle ISO, IntervalStyle iso_8601, TimeZone UTC and bytea_output hex. Pure functions.
#pragma once

#include "adapters/database_rows.h"
#include "adapters/postgres_values.h"
#include "base/result.h"

#include <cstdint>
#include <string>
#include <string_view>

namespace weir::adapters {

// The type that holds the column's values here, such as "DECIMAL(12, 2)". A key that it would round is TEXT.
std::string mirrored_type(const DatabaseColumn& column);
// `type_name` must be a name for PostgresType::named(). `money_places`: those of the session's lc_monetary.
MirrorForm mirror_form_of(const DatabaseColumn& column, int money_places = 2);
// Appends a value on one line. What JSON has no form for, such as NaN, becomes a string.
void append_postgres_json(std::string& out, PostgresType type, std::string_view text);

// The cells point into `bytes`. Errors: invalid_argument.
Status parse_wal_message(std::string_view bytes, LogMessage& message);
// Tells PostgreSQL that it can forget the commits before `lsn`.
std::string wal_confirmation(std::uint64_t lsn, bool wants_reply);

std::string lsn_text(std::uint64_t lsn);           // "16/B374D848"
std::uint64_t lsn_of_text(std::string_view text);  // 0: it is none
// Returns the LSN at which `timeline` ends according to a history file, or 0 if the file does not list it.
std::uint64_t timeline_end(std::string_view history, std::uint32_t timeline);

}  // namespace weir::adapters
