// The statements about sinks and sources, as plain values.
#pragma once

#include "record/folder_level.h"

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace weir::sql {

// RETURNING INTO of a sink, which calls a service for each event.
struct CallClauses {
    using Named = std::vector<std::pair<std::string, std::string>>;  // columns, each with its name in the request
    std::string stream;                                              // of the answers; empty: the sink makes no calls
    bool uses_get = false;
    std::vector<std::string> path = {};
    Named query = {}, members = {};  // QUERY (...), BODY (...)
    std::string body = {};           // BODY column. Without any BODY, a POST has the event
    // These defaults are a webhook's. ATTEMPTS 0: no limit.
    std::int64_t concurrency = 1, attempts = 0, timeout_ms = 30'000;
    std::int64_t rate = 0, rate_per_ms = 1000, cache_ms = 0;  // 0: no limit, no cache

    static constexpr std::int64_t returning_concurrency = 8, returning_attempts = 8;  // the defaults with `stream`
    int timeout_s() const { return static_cast<int>((timeout_ms + 999) / 1000); }
};
// What ALTER SINK ... SET can change. That statement has -1 for those that it does not name.
inline constexpr std::array call_limits{&CallClauses::concurrency, &CallClauses::attempts,    &CallClauses::timeout_ms,
                                        &CallClauses::rate,        &CallClauses::rate_per_ms, &CallClauses::cache_ms};

// CREATE, DROP, PAUSE or RESUME of a sink or a source; ALTER, to verify it or for a sink's dead letters.
struct ChangeConnector {
    enum class Verb : std::uint8_t {
        create,
        drop,
        pause,
        resume,
        resend,
        discard,
        verify,
        alter,
        promote,
        accept
    } verb = Verb::create;
    bool is_source = false;
    bool is_optional = false;  // IF EXISTS, IF NOT EXISTS
    std::string name;
    std::string relation;  // what a sink reads, or the stream that a source fills
    std::string connection;
    std::string target;         // within the connection: a table, key, path or topic
    std::string format;         // in lower case; empty: not said
    std::int64_t every_ms = 0;  // 0: not said
    enum class From : std::uint8_t { unsaid, beginning, now, time } from = From::unsaid;
    std::int64_t from_ms = 0;
    std::string encoding = {}, each = {};  // of a source's files: ENCODING and the path of EACH; empty: not said
    bool follows = false;                  // a source reads what is appended to its files
    bool overwrites = false, stops_on_error = false, skips = false;  // OVERWRITE, ON ERROR STOP, SKIP or ACCEPT LOSS
    std::vector<std::string> key;                                    // KEY: an event replaces the row of these columns
    bool deletes_on_tombstone = false;                               // with KEY: a null value deletes that row
    bool writes_in_parts = false;                                    // IN PARTS: a refreshed view needs no transactions
    bool is_of_missing = false;                                      // RESEND or DISCARD: MISSING EVENTS
    // MAXLEN, and a sink's TTL or a source's REMEMBER. 0: not said. In an ALTER, -1 is REMEMBER FOREVER.
    std::int64_t max_length = 0, ttl_ms = 0;
    // A source without INTO has these in the place of `target` and `relation`: names, or "schema.*".
    std::vector<std::string> tables, excepted;
    std::string prefix;
    std::int32_t shard = -1;  // as in CreateStream
    std::string shard_of;
    std::string publication;                                             // empty: the source has its own
    bool continues_on_error = false;                                     // ON ERROR CONTINUE
    std::optional<bool> copies_replaced = {};                            // ON REPLACE COPY or STOP
    std::optional<bool> copies_migrated = {};                            // ON MIGRATION COPY or CONTINUE
    std::vector<std::pair<std::string, std::string>> kept_columns = {};  // KEEP COLUMN mirror.column
    // ALTER SOURCE removes these from its two lists, and then adds `tables` and `excepted`.
    std::vector<std::string> dropped_tables = {}, dropped_exceptions = {};
    CallClauses call = {};
    bool with_groups = false;  // a source that mirrors Kafka topics also copies the positions of their groups
    std::vector<std::string> promoted = {};         // names or patterns of topics
    bool is_lossless = false;                       // a sink writes whole records, and retention waits for it
    std::int64_t held_bytes_max = 0;                // its MAX HELD; 0: not said, -1: NONE
    std::vector<record::FolderLevel> folders = {};  // PARTITION BY; empty: not said
};

}  // namespace weir::sql
