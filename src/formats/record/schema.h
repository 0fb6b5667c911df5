// What a stream's events look like: columns, where they are in the JSON, and which of them mean time, identity and
// place. Built by sql/ from CREATE STREAM; read by every room above. Immutable once shared.
#pragma once

#include "base/semantics_rules.h"

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::record {

enum class ColumnType : std::uint8_t { text, integer, real, boolean, timestamp, json, blob };

// "TEXT", "INTEGER" ... as SQL writes them.
std::string_view type_name(ColumnType type);

// FORMAT of a REAL column: which text it reads as a number (detail/number_format.h).
enum class NumberFormat : std::uint8_t { plain, money, percent, spreadsheet };
std::string_view number_format_name(NumberFormat format);  // "money"; empty for plain
NumberFormat number_format_named(std::string_view name);   // in any letter case; plain: there is none of this name

// What a column's type says beyond the ColumnType that holds its values.
enum class Subtype : std::uint8_t {
    none,
    date,                // TEXT: '2026-03-01'
    time,                // TEXT: '23:30:00', or '23:30:00.250'
    interval,            // INTEGER: milliseconds
    decimal,             // REAL, whose sinks write the event's digits: a DECIMAL of version 0.3
    microseconds,        // TIMESTAMP, whose sinks write the event's microseconds: a TIMESTAMP(6) of version 0.3
    exact_decimal,       // TEXT: what exact_number.h holds
    uuid,                // TEXT: a UUID is in lower case and has its hyphens. Other text stays as it is
    exact_microseconds,  // INTEGER: microseconds since 1970
};

// One step of a JSON path: `.name` or `[n]`.
struct PathStep {
    std::string name;         // decoded member name; empty when this is an array step
    std::int32_t index = -1;  // array element, -1 when this is a member step
    bool operator==(const PathStep&) const = default;

    static constexpr std::int32_t any_index = -2;  // [*], only in a MASK
};

// A JSON path with its text. Two spellings of one path are equal.
struct ColumnPath {
    std::vector<PathStep> steps;
    std::string text;
    bool operator==(const ColumnPath& other) const { return steps == other.steps; }
};

// What takes the place of the values at a path, before an event is stored (intake/detail/masker.h).
struct Mask {
    enum class Kind : std::uint8_t { null, hash, last };
    std::vector<PathStep> path;
    std::string path_text;
    Kind kind = Kind::null;
    std::size_t characters = 0;  // of LAST
    bool operator==(const Mask&) const = default;
};

class RegisteredSchemas;
class TextPattern;
class TimeRule;

// The part of a record that a column reads.
enum class ColumnSource : std::uint8_t { value, key, header, timestamp, match };

// FROM '$.message' MATCH '...': the part of a member's text that a pattern captures. With PAIR 'key' it is the value of
// key=value.
struct MemberMatch {
    ColumnPath member;
    std::shared_ptr<const TextPattern> pattern;  // null with PAIR
    std::string pair = {};
};

enum class LogRole : std::uint8_t { none, level, message };  // LOG LEVEL and LOG MESSAGE

inline constexpr std::array<std::string_view, 3> record_column_names{"_key", "_headers", "_value"};

// A DEFAULT that was changed with FROM NOW. Stored events before these offsets still have it.
struct EarlierDefault {
    std::string sql;  // empty: there was none
    // By partition; one that is not listed has no such events. Empty until apply has come to the change.
    std::vector<std::int64_t> end_offsets = {};
    // Those events have it even if they have a value, which may be that of a dropped column. Format 7.
    bool is_forced = false;
    bool replaces_null = false;  // the column has got IF ABSENT only since. Format 11
    bool operator==(const EarlierDefault&) const = default;
};

// The paths that a column had until a name was given to it or taken from it. Stored events before these offsets are
// still read by them. Format 11.
struct EarlierPaths {
    std::vector<ColumnPath> paths;               // none: those events have no value
    std::vector<std::int64_t> end_offsets = {};  // as in EarlierDefault
    bool operator==(const EarlierPaths&) const = default;
};

struct Column {
    std::string name;
    ColumnType type = ColumnType::text;
    std::vector<PathStep> path;  // empty: the whole event ($)
    std::string path_text;       // as written: "$.properties.status", or "HEADER 'trace'"
    bool not_null = false;
    std::string check_sql;                           // expression text of CHECK (...), empty where there is none
    std::string default_sql;                         // expression text of DEFAULT, empty where there is none
    std::shared_ptr<const TimeRule> time_rule = {};  // of FORMAT and ZONE, null where neither stands
    ColumnSource source = ColumnSource::value;       // the others have no `path`
    // Tells two of a source apart: a header's name, the path after FROM KEY, or `path_text` of a MATCH.
    std::string header = {};
    std::shared_ptr<const MemberMatch> match = {};  // if that is the source
    // ANY, in a derived stream or a topic: it is read as JSON is, and SQL sees numbers and text (store/untyped.h).
    bool is_untyped = false;
    // sql/ rewrites a CHECK into `check_sql`, by the rules of its SEMANTICS. This is what it was before.
    std::string check_as_written = {};
    int check_semantics = semantics_of_unstated_check;
    NumberFormat number_format = NumberFormat::plain;
    Subtype subtype = Subtype::none;
    std::uint8_t precision = 0, scale = 0;  // of a decimal, as in DecimalType
    bool names_digits = true;               // false: the statement says only DECIMAL
    bool names_uuid = false;                // the statement says UUID, which only a new column becomes
    bool keeps_places = false;              // a key, or a computed column: its scale rounds nothing
    // From format 5 on, it stays through every ALTER and is never used again. Numbers rise with the position. 0: it is
    // `_deleted`, or no column of a definition.
    std::uint32_t number = 0;
    std::vector<EarlierDefault> earlier_defaults = {};  // the oldest first
    // Where an event has no value at `path`, the first of these that has one counts (sql/column_paths.h).
    std::vector<ColumnPath> further_paths = {};
    bool default_keeps_null = false;  // DEFAULT ... IF ABSENT: an event's own null stays NULL
    std::uint8_t integer_bits = 0;    // INTEGER BITS 16 or 32: new events must be in that range. 0: it is not said
    LogRole log_role = LogRole::none;
    std::string level_scale = {};                  // of LOG LEVEL SCALE
    std::vector<EarlierPaths> earlier_paths = {};  // the oldest first
    // These two limit new events, as `integer_bits` does. Format 11.
    std::uint32_t length_max = 0;  // of VARCHAR(n), in characters. 0: it has no limit
    bool limits_digits = false;    // CHECKED: a DECIMAL(p, s) rejects more digits before the point
    bool is_local = false;         // TIMESTAMP LOCAL: a time without a zone, held as if in UTC. Format 11

    std::vector<ColumnPath> paths() const;  // `path` and the further ones; none if its source is not the value
    bool has_path(const std::vector<PathStep>& steps) const;
    bool is_too_long(std::string_view text) const;  // for its VARCHAR(n)
    // Says whether it reads the record's value, which a tombstone lacks.
    bool needs_value() const { return source == ColumnSource::value || source == ColumnSource::match; }
    bool is_exact() const { return subtype == Subtype::exact_decimal; }
    bool has_microseconds() const { return subtype == Subtype::exact_microseconds; }
    // Says whether its values are held in a form that only the binder may compute with.
    bool is_held() const { return is_exact() || has_microseconds(); }
    // Says whether it is a DECIMAL or a TIMESTAMP(6) of version 0.3.
    bool loses_digits() const { return subtype == Subtype::decimal || subtype == Subtype::microseconds; }
    bool rounds() const { return is_exact() && precision != 0 && !keeps_places; }
    // Returns the type as it is written, which tells more than how its values are held.
    ColumnType written_type() const {
        return is_exact() ? ColumnType::real : has_microseconds() ? ColumnType::timestamp : type;
    }
    void make_exact();  // of a column that loses digits

    std::string declared_type() const;  // "TEXT", "ANY", "DATE", "DECIMAL(12, 2)"
    std::string stored_type() const;    // as a stored definition has it: "DECIMAL(12, 2) EXACT"
    // What a definition says. Only the rewriting of SEMANTICS 2 can be applied to its own result.
    const std::string& stated_check() const {
        return check_semantics >= since::checks_as_written ? check_as_written : check_sql;
    }
};

// keep: every record is stored, whatever its value is, and what a column cannot read is null.
enum class OnError : std::uint8_t { dead_letter, reject, keep };
std::string_view on_error_name(OnError on_error);  // "DEAD LETTER"

// A number that no other Schema object of this process ever has, copies included: what a decoder caches under it cannot
// be confused with another schema that took the same address. Means nothing outside of the process.
class SchemaIdentity {
  public:
    SchemaIdentity() noexcept : value_(next()) {}
    SchemaIdentity(const SchemaIdentity&) noexcept : value_(next()) {}
    SchemaIdentity& operator=(const SchemaIdentity&) noexcept {
        value_ = next();
        return *this;
    }
    ~SchemaIdentity() = default;
    std::uint64_t value() const { return value_; }

  private:
    static std::uint64_t next() noexcept;
    std::uint64_t value_;
};

struct Schema {
    std::vector<Column> columns;
    int event_time = -1;                     // column of EVENT TIME, -1: the append time
    std::int64_t delay_ms = 0;               // watermark = highest event time - this
    std::int64_t idle_after_ms = -1;         // -1: never
    std::int64_t max_future_ms = 3'600'000;  // event time further ahead of the server's clock: future_event_time
    std::vector<int> dedup_key;              // columns of DEDUP KEY, empty: no dedup
    std::int64_t dedup_within_ms = 0;
    bool dedup_if_identical = false;  // the key has one column, and only events with the same bytes are duplicates
    int partition_by = -1;            // column of PARTITIONS n BY, -1: the dedup key, or one partition a batch
    std::int32_t partitions = 4;
    OnError on_error = OnError::dead_letter;
    // An undeclared stream takes what comes: a column of another type reads as null, an absent dedup key means "no
    // dedup for this event", an absent or unreadable event time means the append time.
    bool lenient = false;
    SchemaIdentity identity = {};  // of this object; do not change a schema that a decoder has seen
    std::map<std::string, std::string, std::less<>> topic_configs = {};  // of WITH (...), see sql/topic.h
    std::string subject = {};                                            // of SCHEMA; empty: nothing is validated
    std::shared_ptr<const RegisteredSchemas> registered = {};            // null: its subject has no versions
    std::vector<Mask> masks = {};
    // How often ALTER has changed or dropped columns. What was derived under another revision is outdated.
    std::uint32_t revision = 0;
    std::uint32_t last_number = 0;  // the highest that a column has had
    // EVENT TIME (day, time) ZONE 'x': `event_time` is the day's column, and this is the TIME column. -1: there is
    // none.
    int event_clock = -1;
    std::shared_ptr<const TimeRule> event_zone = {};  // null: UTC
    bool trusts_clocks = true;                        // false: no event moves a watermark beyond its time of arrival
    // Only in the plan of a flow that searches (binder/search.h): where the columns of record_column_names begin.
    std::size_t first_record_column = SIZE_MAX;

    // Returns the TIMESTAMP column whose value is the event time, or -1. A column that has only its day is not one.
    int time_column() const {
        if (event_time < 0 || event_clock >= 0) return -1;
        return columns[static_cast<std::size_t>(event_time)].subtype == Subtype::date ? -1 : event_time;
    }
    // Says whether the events have only a day, which counts as midnight UTC.
    bool has_event_days() const { return event_time >= 0 && event_clock < 0 && time_column() < 0; }
    // Returns `max_future_ms`, and for days also the 14 hours by which a day can begin earlier than in UTC.
    std::int64_t future_allowed_ms() const;

    bool has_record_columns() const { return first_record_column != SIZE_MAX; }
    bool keeps_all() const { return on_error == OnError::keep; }
    bool reads_only_value() const;
    std::string_view topic_config(std::string_view name) const;  // empty: it is not set
    bool needs_keys() const;                                     // its cleanup.policy has `compact`
    // Whether it is compacted, or may have been. A stream whose tombstones can matter keeps naming its policy.
    bool may_have_tombstones() const { return topic_configs.contains("cleanup.policy"); }

    // Index or -1. An exact match first, then one that differs only in the case of ASCII letters, as SQL names do.
    int column(std::string_view name) const;
    int numbered(std::uint32_t number) const;  // the index of the column with this number, or -1
};

}  // namespace weir::record
