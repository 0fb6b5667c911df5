// The scalar functions that Weirhouse adds to SQLite, on every connection of this room.
//
//   epoch_ms(x)        a TIMESTAMP (integer ms, or text that is a time literal) as integer ms; NULL for anything else
//   rfc3339(x)         the same as text, "2015-05-17T10:05:04.000Z"
//   bucket(x, '1m')    the start of the duration that x falls in, counted from the epoch, as integer ms; floor, so that
//                      times before 1970 fall in the bucket that begins before them. Not a duration, or 0: an error
//   weir_number(x)     what sum(x) adds: a number as it is, of text the number that it begins with, as REAL unless the
//                      whole text is an integer
//   weir_time(x)       text that is a time literal as integer ms, other text an error or NULL, all else unchanged
//   quote(x)           SQLite's, but for the last digits of a REAL: these do not change with SQLite's version, and are
//                      the same in views and in queries
//   now(), ago('15m')  queries only: the query's time as integer ms, and that much before it
//   weir_append_time() likewise: what the next event would have as _append_time
//
// NULL gives NULL everywhere but in quote(). All but the last three depend on nothing but their arguments.
#pragma once

#include "base/result.h"
#include "base/semantics_rules.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

struct sqlite3;

namespace weir::store {

// What now() and ago() answer. The owner of the connection sets it between statements.
struct QueryClock {
    std::int64_t now_ms = 0;
    std::int64_t append_ms = 0;     // the append clock's: weir_append_time()
    std::uint64_t mask_secret = 0;  // for mask_hash()
};

// What MASK ... AS HASH stores, and mask_hash() answers: 40 hex digits. The first 32 are an HMAC-SHA-256 of the text,
// and the others an HMAC of those. So a hash is recognised, and is returned as it is. So is empty text.
std::string mask_hash(std::uint64_t secret, std::string_view text);

// What bucket() answers, for `size_ms` above 0; nullopt: it begins before the least time that there is.
std::optional<std::int64_t> bucket_start(std::int64_t ms, std::int64_t size_ms);

// `clock` null: no now() and no ago(). It must outlive the connection. `bad_time_is_null`: weir_time() gives NULL for
// text that is no time: to nobody could an error be told. `semantics` chooses the rules of time and JSON.
Status register_functions(sqlite3* db, const QueryClock* clock, bool bad_time_is_null = false,
                          int semantics = since::common_functions);

}  // namespace weir::store
