// JSON events to columns: one strict walk an event, no DOM, the payload's bytes untouched. Owner of a decoder: one
// thread.
//
// The first failure is the reason, in this order: too_large, then of malformed_json and too_deep whichever comes first
// in the bytes, not_an_object, bad_cloudevent (asked of BodyShape::cloudevents alone), missing_dedup_key,
// bad_event_time, future_event_time, then column by column as declared wrong_type or not_null, then too_large for the
// text of the DEDUP KEY, and last check_failed. The first of duplicate keys is read. null is the same as absent.
//
//   TEXT       a string; the token of a number or boolean as sent
//   INTEGER    a number without a fraction that is in int64: 200, 7001.0, "200"; not "0200" or "5E10"
//   REAL       a number that is finite as a double, also as text
//   BOOLEAN    true, false, t, f, 1 or 0, also as text and in any letter case
//   TIMESTAMP  a time in any way that has one meaning, numbers by their size (parse_time(), detail/time_forms.h)
//   JSON       anything, the token as sent
//   BLOB       a string in standard base64 with padding
//
// Empty text is absent for INTEGER, REAL, BOOLEAN and TIMESTAMP. A DEFAULT stands in for what is absent (before NOT
// NULL is tested), not for what cannot be read, unless the column is NOT NULL. It is a literal here: catalogs evaluate
// the others once and for all (default_fault()); what is none counts as none. DEDUP KEY and EVENT TIME are asked of the
// event itself, whatever their DEFAULT. The door has written a DEFAULT now() into it (now_default.h).
//
// A record's key and headers are read as text is, except that BLOB takes their bytes and JSON parses them. A null value
// is checked as {}, and once it is stored all columns of the value are null. With ON ERROR KEEP any bytes are an event:
// a value that is not JSON as a whole has no members.
//
// A column with MATCH reads a part of a member's text as if that were a string, and is absent if nothing matches. As
// the EVENT TIME it rejects no event: admission replaces a time that is missing, unreadable or too far ahead.
//
// A tombstone is a null value that arrives in a compacted stream. It passes all checks of the value's columns, has no
// dedup key, and its event time is its record's timestamp, which the EVENT TIME column shows.
#pragma once

#include "base/limits.h"
#include "base/result.h"
#include "record/batch.h"
#include "record/columns.h"
#include "record/fingerprint.h"
#include "record/reader_version.h"
#include "record/schema.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::record {

// Why an event is not stored, in the order in which the checks run.
enum class Reject : std::uint8_t {
    none,
    too_large,
    malformed_json,
    too_deep,
    not_an_object,
    bad_cloudevent,
    missing_dedup_key,
    bad_event_time,
    future_event_time,
    wrong_type,
    not_null,
    check_failed,
    schema_violation,
};
std::string_view reject_name(Reject reason);  // "malformed_json"

struct Rejection {
    std::uint32_t index = 0;  // position in the request, blank lines counted
    Reject reason = Reject::none;
    std::int32_t column = -1;       // which column, -1: none
    std::string message;            // for people, at most limits::dead_letter_message_bytes_max
    Slice raw;                      // the event's bytes in the body
    std::string fitting_type = {};  // of wrong_type: a type that would read the value
};

// The values that a column could not read, in a stream that stores such events instead of rejecting them.
struct UnreadValues {
    std::size_t column = 0;
    std::uint32_t count = 0;
    std::string fitting_type;  // a type that would read the first of them
};

// How many values of a column had more digits than its DECIMAL(p, s) says.
struct ExtraDigits {
    std::uint32_t behind_point = 0, before_point = 0;
};

// The good events of one request. Row i of everything is the i-th good event.
struct DecodedEvents {
    ColumnBatch columns;
    std::vector<Slice> raw;                // the event's bytes in the body (JSON text; NDJSON: the line without CR)
    std::vector<std::uint32_t> index;      // position in the request
    std::vector<Fingerprint> fingerprint;  // of the dedup key; has_key() false: no dedup for this event
    // From the key's text below; an event without a key has -1: admission picks one partition for the whole batch.
    std::vector<std::int32_t> partition;
    // The record key, into columns.bytes: the text of the BY column, where that is null or not declared the text of the
    // dedup key (several columns joined by '|'); size 0: none. TEXT, JSON and BLOB are their own text, INTEGER and REAL
    // the shortest decimal, BOOLEAN true or false, TIMESTAMP RFC 3339 as shown.
    std::vector<Slice> key;
    std::vector<Rejection> rejected;
    std::vector<ExtraDigits> extra_digits;  // by column; empty: there were none
    std::uint32_t lines = 0;                // events and rejected together
    // The body holds more than JsonDecoder::events_max events, or its columns are out of all proportion: nothing is
    // taken of it, and the one rejection (too_large) is the whole body. A door that can refuse it should answer 413.
    bool too_many = false;
    // The CHECKs would take too long on this thread (ColumnCheck): nothing is decided, decode again elsewhere.
    bool unchecked = false;
    ReaderVersion reader = ReaderVersion::converting;  // by which they were read; their batch has to name it
    void reset(const Schema& schema);
    // For events whose columns nobody will read: of `columns`, event times and what `key` points to are left.
    void drop_columns();
    bool has_columns() const { return !columns.columns.empty(); }
    std::size_t memory_bytes() const;  // of the vectors and what they point to, by capacity
};

// json: one object, or an array of events; cloudevents: the same, and each must be a CloudEvent 1.0.
enum class BodyShape : std::uint8_t { json, ndjson, cloudevents };

// Row-wise test of CHECK expressions over columns; store::Expression implements it (record/ knows no SQL).
class ColumnCheck {
  public:
    virtual ~ColumnCheck() = default;
    // For each row in [0, batch.rows): failed[row] = index of the first column whose CHECK is false, else -1. `failed`
    // comes with that size, all -1. An error makes all rows check_failed, but for `overloaded`: unchecked.
    virtual Status evaluate(const ColumnBatch& batch, std::vector<std::int32_t>& failed) = 0;
};

// Whether `text` is UTF-8 (RFC 3629).
bool is_utf8(std::string_view text);

// Whether `text`, whatever else it is, nests no deeper than limits::json_depth_max: to ask before a parser that
// recurses.
bool is_shallow_json(std::string_view text);

// Why the literal (42, -1.5, 'text', x'00ff', TRUE) is no DEFAULT of a column of this type, for people; empty: it is
// one.
std::string default_fault(ColumnType type, std::string_view literal);

// Why `text` is not one JSON value as an event's members are read; nullopt: it is one. White space around it is taken.
// `text` needs 16 readable bytes behind it.
struct JsonFault {
    Reject reason = Reject::malformed_json;  // or too_deep
    std::string message;
};
std::optional<JsonFault> json_fault(std::string_view text);

// An event as a batch has it.
struct StoredEvent {
    std::string_view bytes;    // with JsonDecoder::padding_bytes readable bytes behind them
    std::int64_t time_ms = 0;  // the record's timestamp: the event time that was decided at the door
    ReaderVersion reader = reader_version;
    bool is_null = false;
    std::string_view key = {};      // data() == nullptr: it has none
    std::string_view headers = {};  // as Record has them
    std::int32_t partition = -1;    // with `offset`: where it is stored; by default it arrives now
    std::int64_t offset = INT64_MAX;

    bool is_tombstone() const { return is_null && reads_tombstones(reader); }
};
inline StoredEvent stored_event(const Record& record, std::int32_t partition = -1) {
    return {record.value, record.timestamp_ms, record.reader, !record.has_value,
            record.key,   record.headers,      partition,     partition < 0 ? INT64_MAX : record.offset};
}

// The latest reader version that the schema's time zones allow.
ReaderVersion reader_of(const Schema& schema);

class JsonDecoder {
  public:
    // `pause` is called after every 128 events of a decode(), some 30 us apart: there the thread may let others run.
    explicit JsonDecoder(void (*pause)() = nullptr);
    ~JsonDecoder();

    // Of the last decode() or decode_records(), and valid until the next one.
    std::span<const UnreadValues> unread_values() const;

    // Decodes `body` (size bytes of a buffer that has at least size + padding_bytes readable bytes) into `out`, which
    // it resets first. `now_ms` is the server's clock, for future_event_time. `check` may be null (no CHECK in the
    // schema). `hash_key` keys the fingerprints. Never fails: what is wrong with an event is a Rejection. `json`: an
    // object is one event, an array a batch (`index` is the element's); a body that is not JSON as a whole is one
    // rejection with the whole body, but broken text or too much depth rejects only its element.
    // `ndjson`: cut at LF first; blank lines, a CR before the LF and a byte order mark
    // in front are skipped, blank lines counted in `index`.
    // Cost: about 260 ns for an event of 260 bytes and 8 columns; a request costs 150 ns beside its events.
    void decode(const Schema& schema, BodyShape shape, std::string_view body, std::int64_t now_ms,
                const FingerprintKey& hash_key, ColumnCheck* check, DecodedEvents& out);

    // The same for the records of a client's batch, which point into `body`. One value is one event, and `index` is its
    // position. A record whose timestamp_ms is event_time_is_append_time has no time of its own.
    // `takes_tombstones`: null values are tombstones.
    void decode_records(const Schema& schema, std::span<const Record> records, std::string_view body,
                        std::int64_t now_ms, const FingerprintKey& hash_key, ColumnCheck* check, DecodedEvents& out,
                        bool takes_tombstones = false);

    // A body that never becomes an event: one rejection of all of it. `message` is cut to its limit.
    static void refuse(const Schema& schema, std::string_view body, Reject reason, std::string message,
                       DecodedEvents& out);

    // One stored event to one row appended to `out`, which was reset for the schema (replay): no checks, what cannot be
    // read is null. The schema object must not change between calls.
    void decode_stored(const Schema& schema, const StoredEvent& event, ColumnBatch& out);
    // The same for scans: only the columns with `want[c]` get a row, the others and event_time_ms stay as they are. The
    // walk ends where the last of them was found.
    void decode_wanted(const Schema& schema, const StoredEvent& event, const std::vector<bool>& want, ColumnBatch& out);
    // The same for a run of events, with their times: decode_selected() reads the columns of the last select(), which
    // has the same schema. No other stored event may be decoded in between. `want` empty: all columns.
    void select(const Schema& schema, const std::vector<bool>& want);
    void decode_selected(const Schema& schema, const StoredEvent& event, ColumnBatch& out);

    static constexpr std::size_t padding_bytes = 64;
    // In one request: what a body of one-byte lines would make of memory is 100 times the body.
    static constexpr std::size_t events_max = limits::events_per_request_max;
    static constexpr std::size_t rejected_max = events_max / 5;  // each has a message, and becomes a dead letter

  private:
    struct State;
    std::unique_ptr<State> state_;
};

}  // namespace weir::record
