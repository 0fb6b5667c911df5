#include "replica/request_wire.h"

#include "base/crc32c.h"
#include "base/message.h"
#include "record/json.h"
#include "replica/row_changes.h"

#include <algorithm>
#include <utility>

namespace weir::replica {
namespace {

std::uint32_t masks_print(const record::Schema& schema) {
    std::uint32_t print = 0;
    for (const record::Mask& mask : schema.masks)
        print = crc32c(print, concat(mask.path_text, ' ', static_cast<char>(mask.kind), mask.characters));
    return print;
}

record::Fingerprint read_print(WireReader& in) {
    return {in.u64(), in.u64()};
}

// One that does not lie within `bytes` spoils the whole.
record::Slice read_slice(WireReader& in, std::size_t bytes, bool& is_sound) {
    const record::Slice slice{in.u32(), in.u32()};
    is_sound = is_sound && slice.offset <= bytes && slice.size <= bytes - slice.offset;
    return slice;
}

// What follows its status.
void outcome_fields(auto& wire, auto& outcome) {
    const auto duplicate_fields = [&](auto& of) { wire(of.index, of.partition, of.offset); };
    wire(outcome.accepted, outcome.duplicates, outcome.rejected);
    wire.flags(outcome.errors_truncated, outcome.duplicate_of_truncated, outcome.in_progress, outcome.dry_run,
               outcome.is_outdated);
    wire(outcome.unreadable_times, outcome.future_times, outcome.applied_index, outcome.answered_at);
    wire.list(outcome.errors, [&](auto& error) { wire(error.index, error.reason, error.message); });
    wire.list(outcome.duplicate_of, duplicate_fields);
    wire.list(outcome.partitions, [&](auto& range) { wire(range.partition, range.base_offset, range.count); });
    wire.list(outcome.verdicts, [&](auto& verdict) {
        wire(verdict.kind, verdict.index, verdict.reason, verdict.message, verdict.of_log);
        duplicate_fields(verdict.of);
        wire(verdict.of_index);
    });
}

struct WireEvent {
    le32 offset, size, index;
    le64 id_hi, id_lo;
    lei32 partition;
    le32 key_offset, key_size;
    lei64 time_ms;
};
constexpr std::size_t event_bytes = 48;
static_assert(sizeof(WireEvent) == event_bytes);

}  // namespace

std::string encode_request(const IngestRequest& request) {
    const record::DecodedEvents& events = *request.events;
    std::string bytes;
    std::size_t keys_bytes = 0;
    for (const record::Slice key : events.key)
        keys_bytes += key.size;
    bytes.reserve(request.body.size() + keys_bytes + events.raw.size() * event_bytes + 256);
    MessageWriter out(bytes);
    out(request.stream->id, request.stream->name, request.stream->version, request.body, request.content_type);
    const record::Fingerprint id = request.key ? request.key->id : record::Fingerprint();
    const record::Fingerprint body = request.key ? request.key->body : record::Fingerprint();
    out(id.hi, id.lo, body.hi, body.lo);
    out.u32(static_cast<std::uint32_t>(keys_bytes));
    for (const record::Slice key : events.key)
        out.raw(std::string_view(events.columns.bytes).substr(key.offset, key.size));
    out.u32(static_cast<std::uint32_t>(events.raw.size()));
    std::uint32_t key_offset = 0;
    for (std::size_t row = 0; row < events.raw.size(); row++) {
        record::Fingerprint print = events.fingerprint[row];
        if (request.stream->is_table()) print.lo = row_key_hash(*request.stream, events, row);
        out.raw(bytes_of(WireEvent{events.raw[row].offset, events.raw[row].size, events.index[row], print.hi, print.lo,
                                   events.partition[row], key_offset, events.key[row].size,
                                   events.columns.event_time_ms[row]}));
        key_offset += events.key[row].size;
    }
    out(events.lines);
    out.list(events.rejected, [&](const record::Rejection& one) {
        out(one.index, one.reason, one.column, one.message, one.raw.offset, one.raw.size);
    });
    out(request.dry_run != nullptr);
    for (std::size_t row = 0; request.dry_run && row < events.raw.size(); row++)
        out.u32(row < request.dry_run->first_row.size() ? request.dry_run->first_row[row]
                                                        : static_cast<std::uint32_t>(row));
    out.u8(static_cast<std::uint8_t>(events.reader));
    out.u32(masks_print(request.stream->schema));
    out(request.rows_read ? request.rows_read->at : LogIndex());
    const bool erases = request.rows_read && !request.rows_read->erasure.empty();
    out.flags(request.rows_read && request.rows_read->is_whole_table, !request.rows_read, erases);
    if (erases) out(request.rows_read->erasure, request.rows_read->erased_by);
    out(request.is_public, request.mark, request.hold_ms);
    return bytes;
}

void set_hold_ms(std::string& request, std::uint16_t hold_ms) {
    request.resize(request.size() - sizeof hold_ms);
    MessageWriter out(request);
    out(hold_ms);
}

Result<IngestRequest> decode_request(std::string_view bytes, const StreamNamed& stream_named) {
    Error broken{Errc::corrupt, "a request from another node cannot be read"};
    MessageReader in(bytes);
    IngestRequest request;
    const ObjectId id = ObjectId::from_packed(in.u64());
    const std::string name(in.bytes());
    const std::uint32_t version = in.u32();
    const std::string_view body = in.bytes();
    request.body.reserve(body.size() + record::JsonDecoder::padding_bytes);
    request.body = body;
    request.content_type = in.bytes();
    const record::Fingerprint key = read_print(in), print = read_print(in);
    if (key.has_key()) request.key = std::make_unique<RequestKey>(RequestKey{key, print, nullptr});
    auto events = record::EventsPtr(new record::DecodedEvents);
    events->columns.bytes = in.bytes();
    const std::size_t keys = events->columns.bytes.size();
    const std::size_t count = in.u32();
    if (!in.ok() || count > in.left() / event_bytes) return broken;
    bool is_sound = true;
    for (std::size_t row = 0; row < count; row++) {
        events->raw.push_back(read_slice(in, body.size(), is_sound));
        events->index.push_back(in.u32());
        events->fingerprint.push_back(read_print(in));
        events->partition.push_back(in.i32());
        events->key.push_back(read_slice(in, keys, is_sound));
        events->columns.event_time_ms.push_back(in.i64());
    }
    events->columns.rows = count;
    events->lines = in.u32();
    in.list(events->rejected, [&](record::Rejection& one) {
        in(one.index, one.reason, one.column, one.message);
        one.raw = read_slice(in, body.size(), is_sound);
        is_sound = is_sound && one.reason > record::Reject::none && one.reason <= record::Reject::schema_violation;
    });
    if (in.u8() != 0) request.dry_run = std::make_unique<DryRun>();
    for (std::size_t row = 0; request.dry_run && row < count; row++) {
        request.dry_run->first_row.push_back(in.u32());
        is_sound = is_sound && request.dry_run->first_row.back() <= row;
    }
    // Version 0.9 leaves out the last fields if they have their defaults.
    if (!in.at_end()) events->reader = static_cast<record::ReaderVersion>(in.u8());
    const std::uint32_t masks = in.at_end() ? 0 : in.u32();
    if (in.left() > 1) {  // a single byte is `is_public`
        RowsRead read{LogIndex(in.u64())};
        bool is_absent = false, erases = false;
        in.flags(read.is_whole_table, is_absent, erases);
        if (erases) in(read.erasure, read.erased_by);
        if (!is_absent) request.rows_read = std::move(read);
    }
    if (!in.at_end()) request.is_public = in.u8() != 0;
    if (in.goes_on()) in(request.mark);
    if (in.goes_on()) in(request.hold_ms);
    if (!in.is_whole() || !is_sound || events->reader > record::reader_version_max) return broken;

    request.stream = stream_named(name, id);
    if (request.stream == nullptr || request.stream->id != id || request.stream->version < version)
        return make_error(Errc::not_found, "stream ", name, " was dropped; nothing was stored");
    const record::Schema& schema = request.stream->schema;
    const bool is_outdated = request.stream->version != version;
    if (!schema.masks.empty() && masks != masks_print(schema))  // the other node must mask the events again
        return make_error(Errc::recovering, "the MASK of ", name,
                          " has just changed; nothing was stored: send it again");
    if (is_outdated && schema.revision > 0)  // the columns may have moved
        for (record::Rejection& rejection : events->rejected)
            rejection.column = -1;
    is_sound =
        std::ranges::all_of(events->partition, [&](std::int32_t p) { return p >= -1 && p < schema.partitions; }) &&
        std::ranges::all_of(events->rejected, [&](const record::Rejection& rejection) {
            return rejection.column < static_cast<std::int32_t>(schema.columns.size());
        });
    if (!is_sound) return broken;
    if (is_outdated) {  // validated before an ALTER
        auto then = std::make_shared<record::Stream>(*request.stream);
        then->version = version;
        request.stream = std::move(then);
    }
    request.events = std::move(events);
    return request;
}

std::string encode_outcome(const IngestOutcome& outcome) {
    std::string bytes;
    MessageWriter out(bytes);
    out.u8(outcome.status ? std::uint8_t{0}
                          : static_cast<std::uint8_t>(static_cast<int>(outcome.status.error().code) + 1));
    out.bytes(outcome.status ? std::string_view() : std::string_view(outcome.status.error().detail));
    outcome_fields(out, outcome);
    return bytes;
}

Result<IngestOutcome> decode_outcome(std::string_view bytes, ShardId shard) {
    MessageReader in(bytes);
    IngestOutcome outcome = outcome_of(shard);
    const int code = in.u8();
    std::string detail(in.bytes());
    if (code > static_cast<int>(Errc::shutting_down) + 1) return Error{Errc::corrupt, "an outcome of unknown kind"};
    if (code > 0) outcome.status = Error{static_cast<Errc>(code - 1), std::move(detail)};
    outcome_fields(in, outcome);
    if (!in.is_whole()) return Error{Errc::corrupt, "an outcome from another node cannot be read"};
    return outcome;
}

}  // namespace weir::replica
