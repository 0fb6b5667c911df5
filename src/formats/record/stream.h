// A stream as every room above knows it: identity, name, version of its definition, schema. Immutable once shared.
#pragma once

#include "base/ids.h"
#include "record/schema.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace weir::record {

// RETAIN FOREVER: longer than any duration that SQL takes, and small enough to subtract from a time.
constexpr std::int64_t retain_forever_ms = std::int64_t{1} << 60;
constexpr std::int64_t week_ms = 7LL * 86'400'000;

// Rows go when the KEEP of a view removes their window.
struct Expiry {
    std::string view;
    std::int64_t keep_ms = 0;       // retain_forever_ms: it has no KEEP yet
    std::vector<int> columns = {};  // that tell a row's window
    auto operator<=>(const Expiry&) const = default;
};

struct ViewColumns {
    std::vector<std::string> types;  // of its columns, as SQL's binder names them
    std::vector<std::string> key_names;
    bool groups_by_value = false;  // JSON in its key is as json_canonical() gives it
    bool has_windows = false;      // the first part of the key is a window's start
    bool has_sessions = false;
    std::int64_t keep_ms = -1;  // KEEP; -1: rows stay
    // Only a planned view has these two.
    std::vector<Expiry> expiries = {};  // by its own KEEP, or by that of a view which it reads
    int bucket_part = -1;               // of a rollup's key

    std::vector<std::string> first_names = {};  // of its columns, before any rename
};

struct Stream {
    ObjectId id;
    std::string name;
    std::uint32_t version = 1;  // of the definition; an entry names the one it was validated with
    Schema schema;
    std::int64_t retain_ms = week_ms;
    std::int64_t retain_bytes = -1;
    std::string statement;              // canonical CREATE STREAM
    std::int64_t created_at_ms = 0;     // append time of its definition
    bool is_derived = false;            // AS SELECT: nobody can send to it
    std::vector<int> primary_key = {};  // of a table, whose changes it holds
    bool is_from_topic = false;         // a derived table in which the later change wins, whatever its event time is

    // Set where this only describes a view to the flows that read it, as if it were a table. A part of its key that no
    // column shows is -1 in `primary_key`.
    std::optional<ViewColumns> view = {};
    bool is_protected = false;        // see sql/protection.h
    std::int64_t retain_min_ms = -1;  // MIN: older events may go when the disk is short of space; -1: none
    int semantics = 0;                // of the flow that derives it

    bool is_table() const { return !primary_key.empty() || view.has_value(); }
    // Whether it lacks events that RETAIN would still keep, if MIN has removed those before `kept_since_ms`.
    bool is_shortened(std::int64_t kept_since_ms, std::int64_t now_ms) const {
        return retain_min_ms >= 0 && now_ms - kept_since_ms < retain_ms;
    }
};

using StreamPtr = std::shared_ptr<const Stream>;

}  // namespace weir::record
