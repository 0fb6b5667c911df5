// The decoder: cuts a body into events, walks each once (detail/json_scan.h), then turns what was found into columns.
//
// A column batch grows by blocks of rows that are written by index and cut at the end, so that a row costs no test of
// twenty vectors' capacity, and one that turns out bad half-way is simply written over by the next.
#include "record/json.h"

#include "base/check.h"
#include "base/json_cursor.h"
#include "base/limits.h"
#include "base/utf8.h"
#include "record/detail/json_message.h"
#include "record/detail/json_plan.h"
#include "record/detail/json_scan.h"
#include "record/detail/json_value.h"
#include "record/event_fields.h"
#include "record/exact_number.h"
#include "record/identity.h"
#include "record/json_string.h"
#include "record/path.h"
#include "record/registered_schemas.h"
#include "record/subtypes.h"
#include "record/text_pattern.h"
#include "record/time.h"
#include "record/time_rule.h"

#include <simdjson.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cstring>
#include <map>

namespace weir::record {
namespace {

using detail::Cell;
using detail::Fault;
using detail::Kind;
using detail::PlannedColumn;
using detail::Read;
using detail::Token;

// UTF-8 is checked for this many bytes of lines at a time: few calls, and the bytes are still in the cache for the
// walk.
constexpr std::size_t utf8_chunk_bytes = 32 * limits::kib;
// Above this many bytes of column values a request is refused whole, so that a slice's 32 bits always suffice. Only a
// schema that copies the event into dozens of JSON columns gets there.
constexpr std::size_t large_rows_min = 65'536;
constexpr std::size_t events_a_turn = 128;
constexpr std::size_t column_bytes_max = 2 * limits::body_bytes_max;

std::uint32_t size32(std::size_t size) {
    return static_cast<std::uint32_t>(size);
}

// Returns a record's own time as a column of times holds it.
std::int64_t time_in_column(const Column& column, std::int64_t ms) {
    constexpr std::int64_t ms_max = INT64_MAX / 1000;
    return column.has_microseconds() ? std::clamp(ms, -ms_max, ms_max) * 1000 : ms;
}

bool lacks_year(const Column& column) {
    return column.time_rule != nullptr && column.time_rule->lacks_year();
}

// Returns the time in the year that the event names. If the event names no year, returns the record's timestamp if it
// matches the text, as in a record that is loaded back. Otherwise returns the latest matching time before the event's
// arrival.
std::optional<std::int64_t> time_with_year(const TimeRule& rule, std::string_view text, std::string_view event,
                                           std::int64_t record_ms, std::int64_t now_ms, ReaderVersion reader) {
    JsonCursor in(event);
    for (bool has_more = event.find(year_member) != event.npos && in.take('{'); has_more; has_more = in.take(',')) {
        if (in.name() == year_member) return rule.read(text, reader, TwelveMonths::parse(in.scalar().value_or("")));
        (void)in.skip();
    }
    if (record_ms > 0 && record_ms < now_ms && rule.read_before(text, record_ms, reader) == record_ms) return record_ms;
    return rule.read_before(text, now_ms, reader);
}

// The text of a column's value that keys and partitions are made of; fixed-width types are written into `buffer`.
std::string_view value_text(const ColumnBatch& batch, std::size_t c, const Column& column, std::size_t row,
                            std::string& buffer) {
    const ColumnType type = column.type;
    if (column.is_exact()) return buffer = shown_decimal(batch.text(c, row), {column.precision, column.scale});
    if (is_sliced(type)) return batch.text(c, row);
    const std::int64_t number = batch.columns[c].number[row];
    if (column.has_microseconds()) return buffer = format_microseconds(number);
    if (type == ColumnType::boolean) return number != 0 ? "true" : "false";
    if (type == ColumnType::timestamp) return buffer = format_rfc3339(number);
    char digits[32];
    const std::to_chars_result written = type == ColumnType::real
                                             ? std::to_chars(digits, std::end(digits), batch.real(c, row))
                                             : std::to_chars(digits, std::end(digits), number);
    return buffer.assign(digits, written.ptr);
}

// Those with an entry for each row, beside the columns.
void each_row_vector(auto& events, const auto& visit) {
    visit(events.columns.event_time_ms);
    visit(events.raw);
    visit(events.index);
    visit(events.fingerprint);
    visit(events.partition);
    visit(events.key);
}

// The same with the columns.
void each_row_vector(DecodedEvents& events, const Schema& schema, const auto& visit) {
    for (std::size_t c = 0; c < schema.columns.size(); ++c) {
        ColumnData& column = events.columns.columns[c];
        visit(column.present);
        if (is_sliced(schema.columns[c].type))
            visit(column.slice);
        else
            visit(column.number);
    }
    each_row_vector(events, visit);
}

void resize_rows(DecodedEvents& out, const Schema& schema, std::size_t rows) {
    each_row_vector(out, schema, [rows](auto& vector) { vector.resize(rows); });
}

// What doubling made too much, of a request whose columns are megabytes: it lives until apply has them.
void drop_slack(DecodedEvents& out) {
    for (ColumnData& column : out.columns.columns) {
        column.present.shrink_to_fit();
        column.number.shrink_to_fit();
        column.slice.shrink_to_fit();
    }
    out.columns.bytes.shrink_to_fit();
    each_row_vector(out, [](auto& vector) { vector.shrink_to_fit(); });
    out.rejected.shrink_to_fit();
}

// A column that is not in the event, or cannot be read there.
void put_absent(ColumnBatch& batch, std::size_t c, std::size_t row, const PlannedColumn& planned,
                const detail::DefaultValue& fallback, bool takes_default) {
    ColumnData& column = batch.columns[c];
    column.present[row] = takes_default && fallback.present ? 1 : 0;
    if (!is_sliced(planned.type)) {
        column.number[row] = takes_default ? fallback.number : 0;
        return;
    }
    // Thousands of rows may have it: those from before an ALTER that added the column.
    const bool is_other =
        !planned.earlier_fallbacks.empty() &&
        std::string_view(batch.bytes).substr(column.fallback.offset, column.fallback.size) != fallback.text;
    if (takes_default && (column.fallback.size == 0 || is_other))
        column.fallback = append_slice(batch.bytes, fallback.text);
    column.slice[row] = takes_default ? column.fallback : Slice{};
}

// Only a new column gets a forced DEFAULT, so only the first of its earlier DEFAULTs can be forced.
bool has_forced_default(const Column& column, const StoredEvent& event) {
    const EarlierDefault& first = column.earlier_defaults.front();
    const auto partition = static_cast<std::size_t>(event.partition);
    return first.is_forced && partition < first.end_offsets.size() && event.offset < first.end_offsets[partition];
}

// Returns the place of the EarlierDefault or EarlierPaths that the event was stored under, or the number of all.
std::size_t place_in_history(const auto& history, const StoredEvent& event) {
    const auto partition = static_cast<std::size_t>(event.partition);
    const auto has_event = [&](const auto& earlier) {
        return partition < earlier.end_offsets.size() && event.offset < earlier.end_offsets[partition];
    };
    return static_cast<std::size_t>(std::ranges::find_if(history, has_event) - history.begin());
}

// A DEFAULT stands for what is absent. What cannot be read is null, which a NOT NULL column has no room for.
bool takes_default(const Column& column, Read read, const Token& token) {
    return column.not_null || (read == Read::null && !(column.default_keeps_null && token.kind == Kind::null));
}

// A MASK may have made the value longer than it was sent.
bool has_mask(const Schema& schema, const Column& column) {
    return std::ranges::any_of(schema.masks, [&column](const Mask& mask) { return column.has_path(mask.path); });
}

void put_value(ColumnData& column, bool sliced, std::size_t row, const Cell& cell) {
    column.present[row] = 1;
    if (sliced)
        column.slice[row] = cell.slice;
    else
        column.number[row] = cell.number;
}

void count_extra_digits(DecodedEvents& out, std::size_t c, const Cell& cell) {
    out.extra_digits.resize(out.columns.columns.size());
    out.extra_digits[c].behind_point += cell.has_more_places ? 1 : 0;
    out.extra_digits[c].before_point += cell.has_more_digits ? 1 : 0;
}

// Takes the text that an earlier column has read at the same place: it may have megabytes, and there may be two hundred
// such columns. False: it has read none, and each has its own DEFAULT.
bool put_shared(ColumnBatch& batch, std::size_t c, const PlannedColumn& planned, std::size_t row) {
    if (planned.same_as < 0) return false;
    const ColumnData& from = batch.columns[static_cast<std::size_t>(planned.same_as)];
    const Slice text = from.slice[row];
    if (text.size == 0 || (text.offset == from.fallback.offset && text.size == from.fallback.size)) return false;
    put_value(batch.columns[c], true, row, Cell{0, text});
    return true;
}

// Of all columns of the DEDUP KEY together, each of which may be the same text of the event. One alone has no more than
// the event.
std::size_t key_text_bytes(const Schema& schema, const ColumnBatch& batch, std::size_t row) {
    if (schema.dedup_key.size() < 2) return 0;
    std::size_t bytes = 0;
    for (const int column : schema.dedup_key) {
        const auto c = static_cast<std::size_t>(column);
        if (is_sliced(schema.columns[c].type)) bytes += batch.columns[c].slice[row].size;
    }
    return bytes;
}

// The end of the object, array or string at `at`, by its brackets and quotes alone. Null: it has none.
const char* end_of_element(const char* at, const char* end) {
    std::size_t depth = 0;
    for (bool is_text = false; at < end; ++at) {
        if (*at == '"')
            is_text = !is_text;
        else if (is_text)
            at += *at == '\\' && at + 1 < end ? 1 : 0;
        else if (*at == '{' || *at == '[')
            ++depth;
        else if (*at == '}' || *at == ']')
            --depth;
        if (!is_text && depth == 0) return at + 1;
    }
    return nullptr;
}

// Reads the columns of a record's key, of one of its headers or of its timestamp.
class RecordParts {
  public:
    // The key or header as a JSON string would have it, for times and messages. Valid until the next call.
    const Token& token(const Column& column, const StoredEvent& event) {
        std::string_view part = part_of(column, event);
        token_ = {};
        if (part.data() == nullptr) return token_;
        if (reads_key_member(column)) return key_member(column.header, part);
        is_text_ = is_utf8(part);
        if (!is_text_) part = "bytes that are not UTF-8";
        quoted_.assign(1, '"').append(part).append(1, '"').append(JsonDecoder::padding_bytes, '\0');
        token_ = {.begin = quoted_.data() + 1, .size = size32(part.size()), .kind = Kind::text};
        return token_;
    }

    // As read_value().
    Read read(const Column& column, const PlannedColumn& planned, const StoredEvent& event, std::string& bytes,
              Cell& cell) {
        if (column.source == ColumnSource::timestamp) {
            cell.number = time_in_column(column, event.time_ms);
            return Read::value;
        }
        const std::string_view part = part_of(column, event);
        if (part.data() == nullptr) return Read::null;
        if (reads_key_member(column)) {
            const Token& member = key_member(column.header, part);
            return is_text_ ? read_value(planned, member, event.reader, bytes, scratch_, cell) : Read::wrong_type;
        }
        if (column.type != ColumnType::blob) {
            const Token& text = token(column, event);
            if (!is_text_) return Read::wrong_type;
            if (column.type != ColumnType::json) return read_value(planned, text, event.reader, bytes, scratch_, cell);
            if (!scanner_.walk_whole({text.begin, text.size}, true)) return Read::wrong_type;
        }
        cell.slice = append_slice(bytes, part);
        return Read::value;
    }

  private:
    static std::string_view part_of(const Column& column, const StoredEvent& event) {
        return column.source == ColumnSource::key ? event.key : find_header(event.headers, column.header);
    }

    static bool reads_key_member(const Column& column) {
        return column.source == ColumnSource::key && !column.header.empty();
    }

    const Token& key_member(const std::string& path, std::string_view key) {
        if (key_scanners_.size() > limits::columns_max) key_scanners_.clear();
        const auto [at, is_new] = key_scanners_.try_emplace(path);
        detail::Scanner& scanner = at->second;
        if (is_new) {
            Schema alone;
            alone.columns.emplace_back().path = parse_path(path).value();  // the parser of definitions has checked it
            scanner.use(alone);
        }
        quoted_.assign(key).append(JsonDecoder::padding_bytes, '\0');
        is_text_ = scanner.walk_whole({quoted_.data(), key.size()}, is_utf8(key));
        constexpr std::string_view other = "\"a key that is not JSON\"";
        token_ = is_text_ ? scanner.token(scanner.plan().column(0))
                          : Token{.begin = other.data() + 1, .size = size32(other.size() - 2), .kind = Kind::text};
        return token_;
    }

    Token token_;
    bool is_text_ = false;                                 // of token_: it is UTF-8, and a key with a path is JSON
    std::map<std::string, detail::Scanner> key_scanners_;  // by path
    std::string quoted_, scratch_;
    detail::Scanner scanner_{Schema{}};
};

// Finds what a column of the value reads: a member, or the part of its text that a MATCH captures.
class ValueTokens {
  public:
    // Valid until the next call.
    const Token& of(const detail::Scanner& scanner, const PlannedColumn& planned) {
        const Token& member = scanner.token(planned);
        return planned.match == nullptr ? member : captured(member, *planned.match);
    }

  private:
    const Token& captured(const Token& member, const MemberMatch& match) {
        token_ = {};
        if (member.kind != Kind::text) return token_;
        const std::string_view text = detail::text_of(member, scratch_);
        const std::optional<std::string> pair = match.pattern ? std::nullopt : pair_value(text, match.pair);
        const auto part = match.pattern ? match.pattern->find(text) : std::optional<std::string_view>(pair);
        if (!part || !is_utf8(*part)) return token_;
        quoted_.clear();
        append_json_string(*part, quoted_);
        const std::size_t size = quoted_.size() - 2;
        quoted_.append(JsonDecoder::padding_bytes, '\0');
        token_ = {
            .begin = quoted_.data() + 1, .size = size32(size), .kind = Kind::text, .escaped = size > part->size()};
        return token_;
    }

    Token token_;
    std::string quoted_, scratch_;
};

// Gives the last row its value in one of record_column_names. A TEXT column holds only UTF-8. A flow that searches
// has all of these columns, and gets the nearest text. A flow that has only _value gets the event's own bytes, or NULL.
void put_record_column(const Schema& schema, const StoredEvent& event, std::size_t column, ColumnBatch& out) {
    const std::string_view name = schema.columns[column].name;
    const bool searches = schema.columns.size() - schema.first_record_column > 1;
    if (name == "_key" ? event.key.data() == nullptr : name == "_value" && event.is_null) return;
    if (!searches && !is_utf8(event.bytes)) return;
    std::string text;
    if (name == "_key")
        text = event.key;
    else if (name == "_headers")
        text = headers_json(event.headers);
    else if (!searches || !schema.registered || !has_schema_id(event.bytes) ||
             !schema.registered->to_json(event.bytes, event.partition, event.offset, text))
        text = event.bytes;
    if (!is_utf8(text))
        std::ranges::replace_if(
            text, [](char c) { return (c & 0x80) != 0; }, '?');
    out.columns[column].present.back() = 1;
    out.columns[column].slice.back() = append_slice(out.bytes, text);
}

Reject reason_of(Fault fault) {
    return fault == Fault::too_deep ? Reject::too_deep : Reject::malformed_json;
}

}  // namespace

std::string_view reject_name(Reject reason) {
    static constexpr std::string_view names[] = {
        "none",           "too_large",         "malformed_json",  "too_deep",          "not_an_object",
        "bad_cloudevent", "missing_dedup_key", "bad_event_time",  "future_event_time", "wrong_type",
        "not_null",       "check_failed",      "schema_violation"};
    static_assert(std::size(names) == static_cast<std::size_t>(Reject::schema_violation) + 1);
    return names[reason <= Reject::schema_violation ? static_cast<std::size_t>(reason) : 0];
}

bool is_utf8(std::string_view text) {
    return simdjson::validate_utf8(text.data(), text.size());
}

bool is_shallow_json(std::string_view text) {
    std::size_t depth = 0;
    bool in_string = false;
    for (std::size_t i = 0; i < text.size(); ++i) {
        const char c = text[i];
        if (c == '"') {
            in_string = !in_string;
        } else if (in_string) {
            if (c == '\\') ++i;
        } else if (c == '{' || c == '[') {
            if (++depth > limits::json_depth_max) return false;
        } else if ((c == '}' || c == ']') && depth > 0) {
            --depth;
        }
    }
    return true;
}

std::optional<JsonFault> json_fault(std::string_view text) {
    thread_local detail::Scanner scanner{Schema{}};  // building one costs as much as walking an event
    if (scanner.walk_whole(text, is_utf8(text))) return std::nullopt;
    return JsonFault{reason_of(scanner.fault()), detail::fault_message(scanner.fault(), text, scanner.fault_at())};
}

ReaderVersion reader_of(const Schema& schema) {
    ReaderVersion reader = reader_version;
    for (const Column& column : schema.columns)
        if (column.time_rule != nullptr) reader = std::min(reader, column.time_rule->reader());
    return reader;
}

std::string default_fault(ColumnType type, std::string_view literal) {
    const detail::DefaultValue value = detail::literal_default(type, literal);
    const std::string what = std::string(literal.substr(0, 60));
    if (!value.present) {
        std::string fault = concat(what, " is not a valid ", type_name(type));
        if (type == ColumnType::timestamp) fault += ": write '2026-01-31T12:00:00Z', or epoch milliseconds";
        if (type == ColumnType::blob) fault += ": write x'00ff'";
        return fault;
    }
    constexpr std::int64_t epoch_ms_min = 100'000'000'000;  // March 1973
    if (type == ColumnType::timestamp && literal.find('\'') == std::string_view::npos && value.number < epoch_ms_min &&
        value.number > -epoch_ms_min)
        return what + " is too small for a TIMESTAMP: write epoch milliseconds, not seconds";
    if (type == ColumnType::json) {
        const std::string padded = concat(value.text, std::string(JsonDecoder::padding_bytes, '\0'));
        if (const auto fault = json_fault(std::string_view(padded).substr(0, value.text.size())))
            return concat(what, " is not valid JSON: ", fault->message, " (a JSON string is '\"text\"')");
    }
    return {};
}

void DecodedEvents::reset(const Schema& schema) {
    columns.reset(schema);
    each_row_vector(*this, [](auto& vector) { vector.clear(); });
    rejected.clear();
    extra_digits.clear();
    lines = 0;
    too_many = unchecked = false;
}

void DecodedEvents::drop_columns() {
    std::size_t bytes = 0;
    for (const Slice& slice : key)
        bytes += slice.size;
    std::string keys;
    keys.reserve(bytes);
    for (Slice& slice : key)
        slice = append_slice(keys, std::string_view(columns.bytes).substr(slice.offset, slice.size));
    columns.bytes = std::move(keys);
    columns.columns = {};
}

std::size_t DecodedEvents::memory_bytes() const {
    std::size_t bytes = columns.bytes.capacity() + rejected.capacity() * sizeof(Rejection);
    each_row_vector(*this, [&bytes](const auto& vector) { bytes += vector.capacity() * sizeof(vector[0]); });
    for (const ColumnData& column : columns.columns)
        bytes += column.present.capacity() + column.number.capacity() * sizeof(std::int64_t) +
                 column.slice.capacity() * sizeof(Slice);
    for (const Rejection& rejection : rejected)
        bytes += rejection.message.capacity();
    return bytes;
}

struct JsonDecoder::State {
    // What decode() works on, for the length of the call.
    struct Call {
        const Schema* schema = nullptr;
        std::string_view body;
        std::int64_t now_ms = 0;
        FingerprintKey hash_key;
        bool cloudevents = false;
        DecodedEvents* out = nullptr;
        StoredEvent record = {{}, event_time_is_append_time};  // of the present event; over HTTP it has no parts
        std::string_view encoded = {};                         // the present value, while its JSON is read in its place
        std::span<const Record> records = {};                  // of a client's batch

        // What cannot be read is null or absent, and is no reason to reject the event.
        bool forgives() const { return schema->lenient || schema->keeps_all(); }
        // The door has checked the records of a topic against its max.message.bytes.
        bool is_too_large(std::size_t bytes) const {
            return bytes > limits::event_bytes_max && (records.empty() || !schema->keeps_all());
        }
    };

    void begin_call(const Call& next);
    void end_call(ColumnCheck* check);
    void take_record(const Record& record, std::uint32_t index);
    void take_encoded(std::string_view value, std::uint32_t index);
    bool satisfies_subject(const char* begin, const char* end, std::uint32_t index);
    void walk_stored(const Schema& schema, const StoredEvent& event);
    void decode_lines();
    void decode_json();
    void decode_array(const char* at, const char* end, bool utf8_checked);
    void take_line(const char* begin, const char* end, std::uint32_t index, bool utf8_checked);
    void take_event(const char* begin, const char* end, std::uint32_t index);
    // These read the event time from the column `at`. The second moves it on to the column of the time of day.
    Read read_timestamp(int at, std::int64_t& ms);
    Read read_day_and_clock(int& at, std::int64_t& ms);
    bool take_time(const char* begin, const char* end, std::uint32_t index, std::int64_t& time_ms);
    bool take_columns(const char* begin, const char* end, std::uint32_t index, std::size_t row, std::int64_t time_ms);
    void take_key(std::size_t row);
    void count_unread(std::size_t c);
    bool skips_check(std::size_t row, std::size_t c) const;
    void run_checks(ColumnCheck& check);
    void reject(const char* begin, const char* end, std::uint32_t index, Reject reason, std::int32_t column,
                std::string message);
    void take_stored(const Schema& schema, const StoredEvent& event, ColumnBatch& out);
    // Only one rejection, of the whole body.
    void reject_body(Reject reason, std::string message);
    // True: this request has more than can be taken, and has been rejected whole.
    bool is_full();

    // Where the event whose JSON this is stands in the body.
    Slice raw_of(const char* begin, const char* end) const {
        const std::string_view raw = call.encoded.empty() ? std::string_view(begin, end) : call.encoded;
        return {size32(static_cast<std::size_t>(raw.data() - call.body.data())), size32(raw.size())};
    }
    const Token& token(std::size_t c) {
        const PlannedColumn& planned = scanner.plan().column(c);
        return planned.source == ColumnSource::value ? values.of(scanner, planned)
                                                     : parts.token(call.schema->columns[c], call.record);
    }

    Call call;
    void (*pause)() = nullptr;
    detail::Scanner scanner;
    ValueTokens values;
    RecordParts parts;
    ReaderVersion plan_reader = reader_version;  // the latest that the schema's time zones allow
    std::size_t rows_made = 0;                   // the length of the vectors, at least columns.rows
    std::string scratch;
    std::string decoded;    // the JSON of a value that has a schema id
    std::string key_bytes;  // the typed key, the text of a key
    std::string key_part;
    std::vector<std::int32_t> failed;
    std::vector<UnreadValues> unread;

    // What reads stored events has its own: it may be asked for other columns than the door.
    detail::Scanner stored_scanner;
    std::uint64_t stored_identity = 0;
    std::vector<bool> stored_want;
    std::vector<std::size_t> stored_columns;
};

JsonDecoder::JsonDecoder(void (*pause)()) : state_(std::make_unique<State>()) {
    state_->pause = pause;
}
JsonDecoder::~JsonDecoder() = default;

std::span<const UnreadValues> JsonDecoder::unread_values() const {
    return state_->unread;
}

void JsonDecoder::decode(const Schema& schema, BodyShape shape, std::string_view body, std::int64_t now_ms,
                         const FingerprintKey& hash_key, ColumnCheck* check, DecodedEvents& out) {
    State& s = *state_;
    s.begin_call({&schema, body, now_ms, hash_key, shape == BodyShape::cloudevents, &out});
    if (shape == BodyShape::ndjson)
        s.decode_lines();
    else
        s.decode_json();
    s.end_call(check);
}

void JsonDecoder::decode_records(const Schema& schema, std::span<const Record> records, std::string_view body,
                                 std::int64_t now_ms, const FingerprintKey& hash_key, ColumnCheck* check,
                                 DecodedEvents& out, bool takes_tombstones) {
    State& s = *state_;
    s.begin_call({&schema, body, now_ms, hash_key, false, &out});
    s.call.records = records;
    if (takes_tombstones)
        out.reader =
            reads_zones_2025b(out.reader) ? ReaderVersion::tombstones_with_zones_2025b : ReaderVersion::tombstones;
    for (std::size_t i = 0; i < records.size() && !s.is_full(); ++i)
        s.take_record(records[i], size32(i));
    s.end_call(check);
}

void JsonDecoder::State::begin_call(const Call& next) {
    CHECK(next.body.size() <= limits::entry_bytes_max);
    if (!scanner.plan().fits(*next.schema)) {
        scanner.use(*next.schema);
        plan_reader = reader_of(*next.schema);
    }
    call = next;
    unread.clear();
    call.out->reset(*call.schema);
    call.out->reader = call.record.reader = plan_reader;
    rows_made = 0;
}

void JsonDecoder::State::end_call(ColumnCheck* check) {
    DecodedEvents& out = *call.out;
    resize_rows(out, *call.schema, out.columns.rows);
    if (rows_made >= large_rows_min) drop_slack(out);
    if (check != nullptr && out.columns.rows > 0) run_checks(*check);
    out.lines = size32(out.columns.rows + out.rejected.size());
    call = {};
}

void JsonDecoder::State::take_record(const Record& record, std::uint32_t index) {
    call.record = stored_event(record);
    call.record.reader = call.out->reader;
    const Schema& schema = *call.schema;
    if (record.has_value && schema.registered && !schema.keeps_all() &&
        (has_schema_id(record.value) || !schema.subject.empty()))
        return take_encoded(record.value, index);
    if (record.has_value)
        return take_line(record.value.data(), record.value.data() + record.value.size(), index, is_utf8(record.value));
    static constexpr std::array<char, 2 + padding_bytes> no_members = {'{', '}'};
    (void)scanner.walk<false>(no_members.data(), no_members.data() + 2);
    take_event(record.headers.data(), record.headers.data(), index);  // an empty slice at the record's place
}

// A value that begins with a schema id, or should.
void JsonDecoder::State::take_encoded(std::string_view value, std::uint32_t index) {
    const Schema& schema = *call.schema;
    const char *const begin = value.data(), *const end = begin + value.size();
    if (call.is_too_large(value.size()))
        return reject(begin, end, index, Reject::too_large, -1, detail::too_large_message(value.size()));
    if (const Status read = schema.registered->to_json(value, -1, 0, decoded); read) {
        call.encoded = value;
        take_line(decoded.data(), decoded.data() + decoded.size(), index, is_utf8(decoded));
        call.encoded = {};
    } else if (schema.keeps_all()) {
        scanner.forget();
        take_event(begin, end, index);
    } else {
        reject(begin, end, index, schema.subject.empty() ? Reject::malformed_json : Reject::schema_violation, -1,
               detail::within_limit(read.error().detail));
    }
}

// Of a stream with SCHEMA. A null value, which has no text, passes.
bool JsonDecoder::State::satisfies_subject(const char* begin, const char* end, std::uint32_t index) {
    if (begin == end || call.schema->registered == nullptr || call.schema->keeps_all()) return true;
    const Status valid = call.schema->registered->validate(call.encoded, {begin, end});
    if (valid) return true;
    reject(begin, end, index, Reject::schema_violation, -1, detail::within_limit(valid.error().detail));
    return false;
}

void JsonDecoder::refuse(const Schema& schema, std::string_view body, Reject reason, std::string message,
                         DecodedEvents& out) {
    out.reset(schema);
    out.reader = ReaderVersion::converting;  // nothing was read
    out.rejected.push_back(
        Rejection{0, reason, -1, detail::within_limit(std::move(message)), Slice{0, size32(body.size())}});
    out.lines = 1;
}

void JsonDecoder::State::decode_lines() {
    const char* at = call.body.data();
    const char* const end = at + call.body.size();
    if (call.body.starts_with(byte_order_mark)) at += byte_order_mark.size();
    const char* chunk_end = at;
    bool utf8_checked = true;
    for (std::uint32_t index = 0; at < end; ++index) {
        const void* feed = std::memchr(at, '\n', static_cast<std::size_t>(end - at));
        const char* line_end = feed != nullptr ? static_cast<const char*>(feed) : end;
        const char* const next = feed != nullptr ? line_end + 1 : end;
        if (at >= chunk_end) {
            chunk_end = next;
            if (static_cast<std::size_t>(end - at) <= utf8_chunk_bytes) {
                chunk_end = end;
            } else if (const void* last = memrchr(at, '\n', utf8_chunk_bytes)) {
                chunk_end = static_cast<const char*>(last) + 1;
            }
            utf8_checked = simdjson::validate_utf8(at, static_cast<std::size_t>(chunk_end - at));
        }
        if (line_end > at && line_end[-1] == '\r') --line_end;
        if (detail::skip_space(at, line_end) != line_end) {
            if (is_full()) return;
            take_line(at, line_end, index, utf8_checked);
        }
        at = next;
    }
}

void JsonDecoder::State::take_line(const char* begin, const char* end, std::uint32_t index, bool utf8_checked) {
    const std::size_t size = static_cast<std::size_t>(end - begin);
    if (call.is_too_large(size))
        return reject(begin, end, index, Reject::too_large, -1, detail::too_large_message(size));
    // A stream that keeps all must read here what it reads later from the stored bytes, whichever port they came by.
    if (call.schema->registered && call.schema->keeps_all() && call.encoded.empty() && has_schema_id({begin, size}))
        return take_encoded({begin, size}, index);
    if (!scanner.walk_whole({begin, size}, utf8_checked)) {
        if (!call.schema->keeps_all())
            return reject(begin, end, index, reason_of(scanner.fault()), -1,
                          detail::fault_message(scanner.fault(), {begin, size}, scanner.fault_at()));
        scanner.forget();
    }
    take_event(begin, end, index);
}

void JsonDecoder::State::decode_json() {
    const char* at = call.body.data();
    const char* const end = at + call.body.size();
    if (call.body.starts_with(byte_order_mark)) at += byte_order_mark.size();
    at = detail::skip_space(at, end);
    if (at == end) return;
    const char* trimmed = end;
    while (detail::is_space(trimmed[-1]))
        --trimmed;
    const bool utf8_checked = simdjson::validate_utf8(at, static_cast<std::size_t>(end - at));
    if (*at == '[') return decode_array(at, end, utf8_checked);
    take_line(at, trimmed, 0, utf8_checked);
    for (Rejection& rejection : call.out->rejected)  // one at most
        if (rejection.reason == Reject::malformed_json || rejection.reason == Reject::too_deep)
            rejection.raw = Slice{0, size32(call.body.size())};
}

void JsonDecoder::State::decode_array(const char* at, const char* end, bool utf8_checked) {
    const auto broken = [this](Fault fault, const char* where) {
        reject_body(reason_of(fault), detail::fault_message(fault, call.body, where));
    };
    at = detail::skip_space(at + 1, end);
    bool more = at == end || *at != ']';
    for (std::uint32_t index = 0; more; ++index) {
        at = detail::skip_space(at, end);
        if (is_full()) return;
        const char* behind = scanner.walk<false>(at, end);
        const bool is_sound = behind != nullptr;
        if (!is_sound) {
            // These two are valid JSON, so the elements around this one can be trusted.
            const Fault fault = scanner.fault();
            if (fault == Fault::lone_surrogate || fault == Fault::too_deep) behind = end_of_element(at, end);
            if (behind == nullptr) return broken(fault, scanner.fault_at());
        }
        const std::size_t size = static_cast<std::size_t>(behind - at);
        if (is_sound && size <= limits::event_bytes_max && (utf8_checked || is_utf8({at, size})))
            take_event(at, behind, index);
        else
            take_line(at, behind, index, utf8_checked);  // which finds the reason
        at = detail::skip_space(behind, end);
        if (at == end || (*at != ',' && *at != ']')) return broken(Fault::comma_or_bracket_expected, at);
        more = *at == ',';
        if (more) ++at;
    }
    at = detail::skip_space(at + 1, end);
    if (at != end) broken(Fault::text_behind, at);
}

// An event whose walk found nothing wrong.
void JsonDecoder::State::take_event(const char* begin, const char* end, std::uint32_t index) {
    DecodedEvents& out = *call.out;
    const Schema& schema = *call.schema;
    const Token& root = scanner.token(1);
    if (root.kind != Kind::object && !schema.keeps_all())
        return reject(begin, end, index, Reject::not_an_object, -1, detail::not_an_object_message(root));
    if (call.cloudevents) [[unlikely]] {
        if (std::string why = detail::cloud_event_fault(begin, end); !why.empty())
            return reject(begin, end, index, Reject::bad_cloudevent, -1, std::move(why));
    }
    if (!schema.subject.empty() && !satisfies_subject(begin, end, index)) return;
    if (!call.forgives() && !schema.dedup_if_identical && !call.record.is_tombstone()) {
        for (const int c : schema.dedup_key) {
            const Token& t = token(static_cast<std::size_t>(c));
            if (t.kind == Kind::absent || t.kind == Kind::null)
                return reject(begin, end, index, Reject::missing_dedup_key, c,
                              detail::absent_message(schema.columns[static_cast<std::size_t>(c)],
                                                     "a column of the DEDUP KEY is", t));
        }
        const auto is_empty = [this](int c) {
            const Token& t = token(static_cast<std::size_t>(c));
            return t.kind == Kind::text && t.size == 0;
        };
        if (!schema.dedup_key.empty() && std::ranges::all_of(schema.dedup_key, is_empty)) {
            const int c = schema.dedup_key.front();
            return reject(begin, end, index, Reject::missing_dedup_key, c,
                          detail::empty_key_message(schema.columns[static_cast<std::size_t>(c)]));
        }
    }
    std::int64_t time_ms = event_time_is_append_time;
    if (!take_time(begin, end, index, time_ms)) return;

    const std::size_t row = out.columns.rows;
    if (row == rows_made) {
        // As many as there will be if the rest of the body is like what came: twice too many are megabytes.
        const std::size_t seen = std::size_t{raw_of(begin, end).offset} + 1;
        const double guess =
            static_cast<double>(row) * static_cast<double>(call.body.size()) / static_cast<double>(seen);
        rows_made = row == 0 ? call.body.size() / 256 + 4
                             : std::clamp(static_cast<std::size_t>(guess * 1.03), row + row / 4 + 1, 2 * row);
        resize_rows(out, schema, rows_made);
    }
    const std::size_t bytes_before = out.columns.bytes.size();
    if (!take_columns(begin, end, index, row, time_ms)) {
        out.columns.bytes.resize(bytes_before);
        for (ColumnData& column : out.columns.columns)
            if (column.fallback.offset >= bytes_before) column.fallback = {};
        return;
    }
    out.columns.event_time_ms[row] = time_ms;
    out.raw[row] = raw_of(begin, end);
    out.index[row] = index;
    take_key(row);
    ++out.columns.rows;
    if (pause != nullptr && out.columns.rows % events_a_turn == 0) pause();
}

Read JsonDecoder::State::read_timestamp(int at, std::int64_t& ms) {
    const Column& column = call.schema->columns[static_cast<std::size_t>(at)];
    const auto read_time = column.has_microseconds() ? detail::read_microseconds : detail::read_time;
    const Read read =
        read_time(column.time_rule.get(), token(static_cast<std::size_t>(at)), call.out->reader, scratch, ms);
    if (column.has_microseconds()) ms = floor_milliseconds(ms);
    return read;
}

Read JsonDecoder::State::read_day_and_clock(int& at, std::int64_t& ms) {
    const Schema& schema = *call.schema;
    std::string text;
    const auto append = [&] {
        const auto c = static_cast<std::size_t>(at);
        Cell cell;
        return detail::read_value(scanner.plan().column(c), token(c), call.out->reader, text, scratch, cell);
    };
    const bool is_date = schema.columns[static_cast<std::size_t>(at)].subtype == Subtype::date;
    if (const Read read = is_date ? append() : read_timestamp(at, ms); read != Read::value) return read;
    if (!is_date) text = date_of_text(format_rfc3339(ms)).value_or("");
    if (text.empty()) return Read::wrong_type;
    if (schema.event_clock >= 0) {
        at = schema.event_clock;
        text += ' ';
        if (const Read read = append(); read != Read::value) return read;
    }
    const std::optional<std::int64_t> time = schema.event_zone ? schema.event_zone->read(text) : parse_time(text);
    ms = time.value_or(0);
    return time ? Read::value : Read::wrong_type;
}

bool JsonDecoder::State::take_time(const char* begin, const char* end, std::uint32_t index, std::int64_t& time_ms) {
    const Schema& schema = *call.schema;
    if (schema.event_time < 0) return true;
    const Column& column = schema.columns[static_cast<std::size_t>(schema.event_time)];
    std::int64_t ms = call.record.time_ms;
    // A tombstone whose time is too far ahead still has to remove its key, so it gets the append time.
    const bool borrows_time = call.record.is_tombstone() && column.source != ColumnSource::timestamp;
    // A line of a log is worth keeping even without its time.
    const bool is_matched = column.source == ColumnSource::match;
    if (column.source != ColumnSource::timestamp && !borrows_time) {
        int at = schema.event_time;  // the column that was read last
        Read read = schema.time_column() >= 0 ? read_timestamp(at, ms) : read_day_and_clock(at, ms);
        if (read == Read::wrong_type && lacks_year(column)) {
            const std::string_view text = detail::text_of(token(static_cast<std::size_t>(at)), scratch);
            const auto dated = time_with_year(*column.time_rule, text, {begin, end}, call.record.time_ms, call.now_ms,
                                              call.out->reader);
            ms = dated.value_or(0);
            if (dated) read = Read::value;
        }
        if (read != Read::value && (call.forgives() || is_matched)) {
            if (read != Read::null || is_matched) time_ms = event_time_unreadable;
            return true;
        }
        if (read != Read::value) {
            const auto c = static_cast<std::size_t>(at);
            reject(begin, end, index, Reject::bad_event_time, at,
                   read == Read::null ? detail::absent_message(schema.columns[c], "the EVENT TIME is", token(c))
                                      : detail::wrong_type_message(schema.columns[c], token(c)));
            return false;
        }
    }
    if (ms > call.now_ms && static_cast<std::uint64_t>(ms) - static_cast<std::uint64_t>(call.now_ms) >
                                static_cast<std::uint64_t>(schema.future_allowed_ms())) {
        if (call.forgives() || borrows_time || is_matched) {  // mostly a local time without its offset
            time_ms = event_time_ahead;
            return true;
        }
        reject(begin, end, index, Reject::future_event_time, schema.event_time,
               detail::future_message(column, ms, call.now_ms, schema.max_future_ms));
        return false;
    }
    time_ms = ms;
    return true;
}

void JsonDecoder::State::count_unread(std::size_t c) {
    const auto known = std::ranges::find(unread, c, &UnreadValues::column);
    if (known != unread.end())
        ++known->count;
    else
        unread.push_back({c, 1, detail::fitting_type(call.schema->columns[c], token(c))});
}

bool JsonDecoder::State::take_columns(const char* begin, const char* end, std::uint32_t index, std::size_t row,
                                      std::int64_t time_ms) {
    const Schema& schema = *call.schema;
    ColumnBatch& batch = call.out->columns;
    const bool is_tombstone = call.record.is_tombstone();
    const int time_column = schema.time_column();
    for (std::size_t c = 0; c < schema.columns.size(); ++c) {
        const PlannedColumn& planned_column = scanner.plan().column(c);
        const bool is_event_time = static_cast<int>(c) == time_column;
        if (is_event_time && !is_stamped(time_ms)) {
            Cell cell{time_in_column(schema.columns[c], time_ms), {}};  // take_time() has read the milliseconds
            if (schema.columns[c].has_microseconds() && planned_column.source != ColumnSource::timestamp &&
                !is_tombstone)
                cell.number = microseconds_of(detail::text_of(token(c), scratch), time_ms);
            put_value(batch.columns[c], false, row, cell);
            continue;
        }
        // For CHECKs; the append time is not known yet.
        if (planned_column.source == ColumnSource::timestamp ||
            (is_event_time && (is_tombstone || planned_column.match || lacks_year(schema.columns[c])))) {
            const std::int64_t ms = is_stamped(time_ms) ? call.now_ms : time_ms;
            put_value(batch.columns[c], false, row, Cell{time_in_column(schema.columns[c], ms), {}});
            continue;
        }
        if (is_tombstone && planned_column.source == ColumnSource::value) {
            put_absent(batch, c, row, planned_column, planned_column.fallback, false);
            continue;
        }
        if (schema.columns[c].length_max != 0 || !put_shared(batch, c, planned_column, row)) {
            Cell cell;
            Read read = time_ms == event_time_is_append_time ? Read::null : Read::wrong_type;
            if (!is_event_time) {
                read = planned_column.source == ColumnSource::value
                           ? detail::read_value(planned_column, values.of(scanner, planned_column), call.out->reader,
                                                batch.bytes, scratch, cell)
                           : parts.read(schema.columns[c], planned_column, call.record, batch.bytes, cell);
            }
            if (!call.encoded.empty() && schema.registered->would_misread(call.encoded, schema.columns[c].number))
                read = read == Read::value ? Read::wrong_type : read;
            if (read == Read::value) {
                put_value(batch.columns[c], is_sliced(planned_column.type), row, cell);
                const Column& column = schema.columns[c];
                const bool exceeds_limit = (cell.has_more_digits && column.limits_digits) ||
                                           (column.length_max != 0 && column.is_too_long(batch.text(c, row)));
                if (exceeds_limit && !call.forgives() && !has_mask(schema, column)) [[unlikely]] {
                    reject(begin, end, index, Reject::check_failed, static_cast<std::int32_t>(c),
                           detail::limit_message(column));
                    return false;
                }
                if (cell.has_more_places || cell.has_more_digits) count_extra_digits(*call.out, c, cell);
                continue;
            }
            // Any line of a log may use a key in its own way, and is still worth keeping.
            const bool is_pair = planned_column.match != nullptr && !planned_column.match->pair.empty();
            if (read != Read::null && !call.forgives() && !is_pair) {
                reject(begin, end, index, Reject::wrong_type, static_cast<std::int32_t>(c),
                       detail::wrong_type_message(schema.columns[c], token(c)));
                call.out->rejected.back().fitting_type = detail::fitting_type(schema.columns[c], token(c));
                return false;
            }
            if (read != Read::null && !is_event_time && planned_column.source == ColumnSource::value) count_unread(c);
            put_absent(batch, c, row, planned_column, planned_column.fallback,
                       takes_default(schema.columns[c], read, scanner.token(planned_column)));
        }
        if (schema.columns[c].not_null && batch.columns[c].present[row] == 0) {
            reject(begin, end, index, Reject::not_null, static_cast<std::int32_t>(c),
                   detail::absent_message(schema.columns[c], "NOT NULL, but it is", token(c)));
            return false;
        }
    }
    if (const std::size_t bytes = key_text_bytes(schema, batch, row); bytes > limits::event_bytes_max) {
        reject(begin, end, index, Reject::too_large, -1, detail::too_large_message(bytes, "the DEDUP KEY"));
        return false;
    }
    return true;
}

void JsonDecoder::State::take_key(std::size_t row) {
    DecodedEvents& out = *call.out;
    const Schema& schema = *call.schema;
    ColumnBatch& batch = out.columns;
    // Apart from tombstones, only a stream that forgives has events without a key.
    const bool has_key = !call.record.is_tombstone() && typed_key(schema, batch, row, key_bytes);
    const std::string_view event = call.body.substr(out.raw[row].offset, out.raw[row].size);
    out.fingerprint[row] = has_key ? event_fingerprint(call.hash_key, schema, key_bytes, event) : Fingerprint{};

    const auto set_key = [&](Slice slice) {
        const std::string_view text = std::string_view(batch.bytes).substr(slice.offset, slice.size);
        const std::uint32_t partitions = static_cast<std::uint32_t>(std::max(schema.partitions, 1));
        out.key[row] = slice;
        out.partition[row] = static_cast<std::int32_t>((murmur2(text) & 0x7fffffff) % partitions);
    };
    const std::size_t by = static_cast<std::size_t>(schema.partition_by);
    const bool has_by = schema.partition_by >= 0 && batch.columns[by].present[row] != 0;
    if (has_by || (has_key && schema.dedup_key.size() == 1)) {
        const std::size_t c = has_by ? by : static_cast<std::size_t>(schema.dedup_key[0]);
        if (is_sliced(schema.columns[c].written_type())) return set_key(batch.columns[c].slice[row]);
        return set_key(append_slice(batch.bytes, value_text(batch, c, schema.columns[c], row, key_part)));
    }
    if (!has_key) {
        out.key[row] = Slice{};
        out.partition[row] = -1;
        return;
    }
    key_bytes.clear();
    for (const int key_column : schema.dedup_key) {
        const std::size_t c = static_cast<std::size_t>(key_column);
        if (key_column != schema.dedup_key.front()) key_bytes.push_back('|');
        key_bytes.append(value_text(batch, c, schema.columns[c], row, key_part));
    }
    set_key(append_slice(batch.bytes, key_bytes));
}

// Whether the row is a tombstone, and the column is one of the value.
bool JsonDecoder::State::skips_check(std::size_t row, std::size_t c) const {
    return reads_tombstones(call.out->reader) && !call.records[call.out->index[row]].has_value &&
           c < call.schema->columns.size() && call.schema->columns[c].needs_value();
}

void JsonDecoder::State::run_checks(ColumnCheck& check) {
    DecodedEvents& out = *call.out;
    const Schema& schema = *call.schema;
    const std::size_t rows = out.columns.rows;
    failed.assign(rows, -1);
    const Status status = check.evaluate(out.columns, failed);
    out.unchecked = !status && status.error().code == Errc::overloaded;
    if (out.unchecked) return;
    failed.resize(rows, -1);
    const std::size_t rejected_before = out.rejected.size();
    std::size_t kept = 0;
    const char* const body = call.body.data();
    for (std::size_t row = 0; row < rows; ++row) {
        if (status && (failed[row] < 0 || skips_check(row, static_cast<std::size_t>(failed[row])))) {
            if (kept != row) each_row_vector(out, schema, [kept, row](auto& vector) { vector[kept] = vector[row]; });
            ++kept;
            continue;
        }
        const char* const begin = body + out.raw[row].offset;
        std::string message;
        std::int32_t column = -1;
        if (!status) {
            // What cannot be decided cannot be called good; the bytes are kept, so nothing is lost.
            message = detail::within_limit("CHECK cannot be evaluated: " + status.error().detail);
        } else if (const std::size_t c = static_cast<std::size_t>(failed[row]); c < schema.columns.size()) {
            column = failed[row];
            std::optional<std::string_view> value;
            if (out.columns.columns[c].present[row] != 0)
                value = value_text(out.columns, c, schema.columns[c], row, key_part);
            message = detail::check_message(schema.columns[c], value);
        }
        reject(begin, begin + out.raw[row].size, out.index[row], Reject::check_failed, column, std::move(message));
    }
    if (kept == rows) return;
    out.columns.rows = kept;
    resize_rows(out, schema, kept);
    std::inplace_merge(out.rejected.begin(), out.rejected.begin() + static_cast<std::ptrdiff_t>(rejected_before),
                       out.rejected.end(), [](const Rejection& a, const Rejection& b) { return a.index < b.index; });
}

void JsonDecoder::State::reject(const char* begin, const char* end, std::uint32_t index, Reject reason,
                                std::int32_t column, std::string message) {
    call.out->rejected.push_back(Rejection{index, reason, column, std::move(message), raw_of(begin, end)});
}

void JsonDecoder::State::reject_body(Reject reason, std::string message) {
    call.out->reset(*call.schema);
    rows_made = 0;
    reject(call.body.data(), call.body.data() + call.body.size(), 0, reason, -1, std::move(message));
}

bool JsonDecoder::State::is_full() {
    const DecodedEvents& out = *call.out;
    const bool many = out.columns.rows + out.rejected.size() >= events_max;
    const bool many_rejected = out.rejected.size() >= rejected_max;
    if (!many && !many_rejected && out.columns.bytes.size() <= column_bytes_max) return false;
    std::string why = "the columns of this request are too large together: send it in parts";
    if (many)
        why = concat("more than ", events_max, " events in one request: send it in parts");
    else if (many_rejected)
        why = concat("more than ", rejected_max,
                     " rejected events in one request, the last of them: ", out.rejected.back().message,
                     "; send it in parts");
    reject_body(Reject::too_large, std::move(why));
    call.out->too_many = true;
    return true;
}

void JsonDecoder::State::walk_stored(const Schema& schema, const StoredEvent& event) {
    if (event.is_null) return stored_scanner.forget();
    const bool is_decoded = schema.registered && has_schema_id(event.bytes) &&
                            schema.registered->to_json(event.bytes, event.partition, event.offset, decoded);
    const std::string_view text = is_decoded ? decoded : event.bytes;
    // Nobody has checked the value of a stream that keeps all.
    if (schema.keeps_all()) {
        if (!stored_scanner.walk_whole(text, true) || !is_utf8(text)) stored_scanner.forget();
        return;
    }
    // A fault ends the walk; what was found before it is read, so that no column depends on which others are wanted.
    (void)stored_scanner.walk<true>(text.data(), text.data() + text.size());
}

void JsonDecoder::select(const Schema& schema, const std::vector<bool>& want) {
    CHECK(want.empty() || want.size() == schema.columns.size());
    State& s = *state_;
    if (s.stored_identity == schema.identity.value() && s.stored_want == want) return;
    s.stored_scanner.use(schema, want);
    s.stored_identity = schema.identity.value();
    s.stored_want = want;
    s.stored_columns.clear();
    for (std::size_t c = 0; c < schema.columns.size(); ++c)
        if (want.empty() || want[c]) s.stored_columns.push_back(c);
}

void JsonDecoder::State::take_stored(const Schema& schema, const StoredEvent& event, ColumnBatch& out) {
    CHECK(stored_identity == schema.identity.value());
    CHECK(out.columns.size() == schema.columns.size());
    if (stored_scanner.plan().places() > 0) walk_stored(schema, event);
    const bool converts = converts_values(event.reader);
    const auto read_value = converts ? detail::read_value : detail::first_read_value;
    const std::size_t row = out.rows++;
    for (const std::size_t c : stored_columns) {
        ColumnData& column = out.columns[c];
        const PlannedColumn& planned_column = stored_scanner.plan().column(c);
        const bool sliced = is_sliced(planned_column.type);
        column.present.push_back(0);
        if (sliced)
            column.slice.emplace_back();
        else
            column.number.push_back(0);
        if (c >= schema.first_record_column) [[unlikely]] {
            put_record_column(schema, event, c, out);
            continue;
        }
        const bool is_of_value = planned_column.source == ColumnSource::value;
        if (static_cast<int>(c) == schema.time_column() &&
            (event.is_tombstone() || planned_column.match || lacks_year(schema.columns[c]))) {
            // The record has the time that the door found, or else the time of arrival, but only in milliseconds.
            Cell time{time_in_column(schema.columns[c], event.time_ms), {}}, exact;
            if (schema.columns[c].has_microseconds() && planned_column.match &&
                read_value(planned_column, values.of(stored_scanner, planned_column), event.reader, out.bytes, scratch,
                           exact) == Read::value &&
                floor_milliseconds(exact.number) == event.time_ms)
                time = exact;
            put_value(column, sliced, row, time);
            continue;
        }
        if (!planned_column.earlier_fallbacks.empty() && has_forced_default(schema.columns[c], event)) {
            put_absent(out, c, row, planned_column, planned_column.earlier_fallbacks.front(), !event.is_null);
            continue;
        }
        if ((is_of_value && event.is_null) || put_shared(out, c, planned_column, row)) continue;
        Cell cell;
        const Token* earlier = nullptr;
        if (!planned_column.earlier_nodes.empty()) [[unlikely]] {
            const std::size_t then = place_in_history(schema.columns[c].earlier_paths, event);
            if (then < planned_column.earlier_nodes.size())
                earlier = &stored_scanner.first_value(planned_column.earlier_nodes[then]);
        }
        Read read = is_of_value ? read_value(planned_column,
                                             earlier != nullptr ? *earlier : values.of(stored_scanner, planned_column),
                                             event.reader, out.bytes, scratch, cell)
                                : parts.read(schema.columns[c], planned_column, event, out.bytes, cell);
        if (read == Read::value && detail::is_refused_time(schema, c, cell, event.time_ms)) read = Read::wrong_type;
        if (read == Read::value && schema.registered &&
            schema.registered->would_misread(event.bytes, schema.columns[c].number))
            read = Read::wrong_type;
        if (read == Read::value) {
            put_value(column, sliced, row, cell);
            continue;
        }
        const std::vector<EarlierDefault>& defaults = schema.columns[c].earlier_defaults;
        const std::size_t then = place_in_history(defaults, event);
        const bool is_earlier = then < planned_column.earlier_fallbacks.size();
        put_absent(out, c, row, planned_column,
                   is_earlier ? planned_column.earlier_fallbacks[then] : planned_column.fallback,
                   takes_default(schema.columns[c], read,
                                 earlier != nullptr ? *earlier : stored_scanner.token(planned_column)) ||
                       !converts || (is_earlier && defaults[then].replaces_null && read == Read::null));
    }
}

void JsonDecoder::decode_stored(const Schema& schema, const StoredEvent& event, ColumnBatch& out) {
    select(schema, {});
    decode_selected(schema, event, out);
}

void JsonDecoder::decode_selected(const Schema& schema, const StoredEvent& event, ColumnBatch& out) {
    state_->take_stored(schema, event, out);
    out.event_time_ms.push_back(event.time_ms);
}

void JsonDecoder::decode_wanted(const Schema& schema, const StoredEvent& event, const std::vector<bool>& want,
                                ColumnBatch& out) {
    CHECK(want.size() == schema.columns.size());
    select(schema, want);
    state_->take_stored(schema, event, out);
}

}  // namespace weir::record
