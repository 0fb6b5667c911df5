// From a Kafka client's record batch to the request that a shard takes. A topic that keeps every record with its own
// time needs no look at the values. Any other stream checks them as it does events that come over HTTP.
#include "catalog/undo.h"
#include "intake/detail/decoder.h"
#include "intake/detail/masker.h"
#include "log/transactions.h"
#include "obs/log.h"
#include "record/batch.h"
#include "record/now_default.h"
#include "record/registered_schemas.h"
#include "record/time.h"
#include "sql/topic.h"

#include <algorithm>
#include <chrono>
#include <span>
#include <utility>

namespace weir::intake {
namespace {

using replica::BatchFault;

constexpr std::size_t inflated_bytes_max = 16 * limits::mib;
constexpr std::size_t usual_compression = 8;
// If its values need no look, the loop checks an uncompressed batch up to this size, while that is in the CPU's cache.
constexpr std::size_t walked_on_loop_bytes_max = limits::mib;
constexpr std::chrono::seconds schemas_wait{2};

Step refuse_records(Work& work, std::string why, BatchFault fault = BatchFault::invalid_record) {
    return end_with(work, {Errc::invalid_argument, std::move(why)}, fault);
}

Step refuse_size(Work& work, const char* what, std::size_t limit, const char* unit) {
    return end_with(work, make_error(Errc::too_large, what, " more than ", limit, unit));
}

// What the header says that Kafka would not accept from a producer; null: nothing.
const char* header_fault(const record::BatchView& view, std::size_t bytes) {
    if (view.bytes.size() != bytes) return "a request has exactly one record batch for each partition";
    if ((view.header.attributes & record::log_append_time_bit) != 0) return "only a broker may set LogAppendTime";
    if (view.header.producer_id >= 0 && (view.header.producer_epoch < 0 || view.header.base_sequence < 0))
        return "a batch with a producer id needs an epoch and a sequence number";
    return nullptr;
}

bool has_record_time(const record::Schema& schema) {
    return schema.event_time >= 0 &&
           schema.columns[static_cast<std::size_t>(schema.event_time)].source == record::ColumnSource::timestamp;
}

// Whether the values need no look, as long as the records' times are plausible.
bool takes_records_unread(const record::Schema& schema) {
    return schema.keeps_all() && has_record_time(schema) && !sql::uses_append_time(schema) && schema.dedup_key.empty();
}

bool has_unknown_id(const record::Schema& schema, std::span<const record::Record> records) {
    return std::ranges::any_of(records, [&schema](const record::Record& sent) {
        return record::has_schema_id(sent.value) && !(schema.registered && schema.registered->has_version(sent.value));
    });
}

bool has_undecoded(const record::Schema& schema, record::RecordIterator& records) {
    std::string json;
    records.rewind();
    for (record::Record one; schema.keeps_all() && records.next(one).value();)  // they are valid
        if (record::try_decoding(schema.registered.get(), one.value, json) != record::Decoding::fine) return true;
    return false;
}

// Whether it is a table whose key a record has even without a value.
bool null_deletes_row(const record::Stream& stream) {
    return !stream.primary_key.empty() && std::ranges::none_of(stream.primary_key, [&stream](int c) {
        return stream.schema.columns[static_cast<std::size_t>(c)].needs_value();
    });
}

// A null value is stored as the change that deletes a row, so everything that reads a table sees one kind of deletion.
Result<std::string> with_deletions(const record::BatchHeader& sent, record::RecordIterator& records) {
    record::BatchBuilder builder;
    records.rewind();
    for (record::Record one; TRY(records.next(one));) {
        if (!one.has_value) one.value = R"({"_deleted":true})";
        one.has_value = true;
        builder.add_record(one, one.timestamp_ms);
    }
    if (builder.bytes() > inflated_bytes_max)
        return make_error(Errc::too_large, "the records and their deletions have more than ", inflated_bytes_max,
                          " bytes: send smaller batches");
    return finish_rewritten_batch(builder, sent);
}

Result<std::string> batch_with_now_defaults(const record::Schema& schema, const record::BatchHeader& sent,
                                            record::RecordIterator& records, std::int64_t now_ms) {
    constexpr std::size_t id_bytes = 5;  // of a registered schema
    record::BatchBuilder builder;
    std::string value;
    records.rewind();
    for (record::Record one; TRY(records.next(one));) {
        if (one.has_value) {
            value = one.value.substr(0, schema.registered && record::has_schema_id(one.value) ? id_bytes : 0);
            const std::size_t room = inflated_bytes_max - std::min(inflated_bytes_max, builder.bytes());
            value += TRY(record::with_now_defaults(schema, record::BodyShape::json, one.value.substr(value.size()),
                                                   now_ms, room));
            one.value = value;
        }
        builder.add_record(one, one.timestamp_ms);
    }
    return finish_rewritten_batch(builder, sent);
}

}  // namespace

void Decoder::log_once(const Work& work, std::string_view event, const std::string& message) {
    if (logged_warnings_.size() >= limits::streams_max) logged_warnings_.clear();
    if (logged_warnings_.insert(concat(work.stream->id.packed(), ' ', message)).second)
        obs::log(obs::Level::warning, event, {{"stream", work.stream->name}, {"what", message}});
}

// Kafka's protocol cannot warn a producer, so the server's log says it.
void Decoder::log_extra_digits(Work& work, const record::DecodedEvents& events) {
    warn_of_extra_digits(work, events);
    for (const Warning& warning : std::exchange(work.warnings, {}))
        log_once(work, "decimal_digits", warning.message);
}

// A follower can apply a registration, and give out its id, before the leader has applied it. The wait is on the thread
// that takes batches in order, so that no later one overtakes this one.
Step Decoder::wait_for_schemas(Work& work, shard::Handle& shard) {
    if (bytes_max_ < inflated_bytes_max) return Step::wants_thread;
    work.has_waited_for_schemas = true;
    if (shard.wait_visible(shard.committed(), schemas_wait)) return find_topic(work);
    return end_with(work, {Errc::overloaded, "this node has not applied the latest schemas yet; send it again"});
}

Step Decoder::find_topic(Work& work) {
    shard::Handle& home = parts_.catalog.home();
    if (!home.ready()) return end_with(work, home.not_ready());
    const auto snapshot = parts_.catalog.snapshot();
    if (const Status open = catalog::check_not_appending(*snapshot, work.plan.stream); !open)
        return end_with(work, open.error());
    record::StreamPtr stream = snapshot->stream(work.plan.stream);
    const std::int32_t partition = work.plan.partition.value_or(0);
    if (stream == nullptr || partition < 0 || partition >= stream->schema.partitions)
        return end_with(work, {Errc::not_found, "there is no such topic or partition"});
    return with_named_stream(work, std::move(stream));
}

Step Decoder::decode_batch(Work& work) {
    const record::Schema& schema = work.stream->schema;
    if (work.body.size() > bytes_max_ &&
        (work.body.size() > walked_on_loop_bytes_max || !takes_records_unread(schema) || !schema.masks.empty() ||
         work.stream->is_table()))
        return Step::wants_thread;
    // A commit cannot be refused, even if the topic's limits have changed since the batch was staged.
    const bool is_released = work.plan.transaction && work.plan.transaction->is_released();
    work.is_copied = work.is_copied || is_released;
    if (const std::size_t limit = sql::max_message_bytes(schema);
        work.body.size() > limit && !work.is_copied && !work.is_masked && !work.has_deletions && !work.has_now_defaults)
        return refuse_size(work, "the batch has", limit, " bytes (max.message.bytes)");
    const auto read = record::read_batch(work.body);
    if (!read) return refuse_records(work, read.error().detail);
    record::BatchView view = read.value();
    const bool is_staged =
        work.was_staged || (work.plan.transaction && (view.header.attributes & record::transactional_bit) != 0);
    // The records are checked as they will be read, after adopt_batch() has cleared these bits.
    const int cleared_bits = record::server_compressed_bit | (is_staged ? record::transactional_bit : 0);
    view.header.attributes = static_cast<std::int16_t>(view.header.attributes & ~cleared_bits);
    if (const char* fault = header_fault(view, work.body.size())) return refuse_records(work, fault);
    if (static_cast<std::size_t>(view.header.count) > limits::events_per_request_max)
        return refuse_size(work, "the batch has", limits::events_per_request_max, " records");
    if (view.codec() != record::Codec::none && work.body.size() > bytes_max_ / usual_compression)
        return Step::wants_thread;

    auto batch = std::make_unique<replica::ClientBatch>();
    batch->partition = work.plan.partition.value_or(0);
    batch->count = view.header.count;
    batch->producer = std::max<std::int64_t>(view.header.producer_id, -1);
    batch->epoch = view.header.producer_epoch;
    batch->first_sequence = view.header.base_sequence;
    batch->follows_unstored = work.plan.follows_unstored;
    if (is_staged || is_released) batch->transaction = work.plan.transaction;
    bool has_null = false, has_keyless = false;
    std::size_t value_bytes = 0;
    const std::size_t records_bytes_max = std::min(std::max(bytes_max_, work.body.size()), inflated_bytes_max);
    auto valid = record::validate(view, records_bytes_max, [&](const record::Record& record) {
        batch->min_time_ms = std::min(batch->min_time_ms, record.timestamp_ms);
        batch->max_time_ms = std::max(batch->max_time_ms, record.timestamp_ms);
        has_null |= !record.has_value;
        batch->has_schema_ids |= record::has_schema_id(record.value);
        has_keyless |= !record.has_key;
        value_bytes = std::max(value_bytes, record.value.size());
    });
    if (!valid && valid.error().code == Errc::too_large) {
        if (bytes_max_ < inflated_bytes_max) return Step::wants_thread;
        return refuse_size(work, "the uncompressed records have", inflated_bytes_max, " bytes");
    }
    if (!valid)
        return refuse_records(work, valid.error().detail,
                              record::check_crc(view) ? BatchFault::invalid_record : BatchFault::bad_crc);
    if (has_keyless && schema.needs_keys() && !is_released)
        return refuse_records(work, "each record of a compacted topic needs a key");
    if (schema.keeps_all() && value_bytes > limits::event_bytes_max) {
        const std::size_t limit = std::clamp(work.is_copied ? SIZE_MAX : sql::max_message_bytes(schema),
                                             limits::event_bytes_max, limits::message_bytes_max);
        if (value_bytes > limit) return refuse_size(work, "a value has", limit, " bytes");
    }
    batch->reader = std::move(valid).value();
    if (has_null && null_deletes_row(*work.stream)) {
        auto rewritten = with_deletions(view.header, batch->reader);
        if (!rewritten) return end_with(work, rewritten.error());
        work.body = std::move(rewritten).value();
        work.has_deletions = true;
        work.was_staged = is_staged;
        return decode_batch(work);
    }
    if (record::has_now_defaults(schema) && !work.has_now_defaults && !is_released) {
        if (bytes_max_ < inflated_bytes_max) return Step::wants_thread;
        if (schema.registered && !schema.registered->takes_plain_json())
            return refuse_records(work, "a column has DEFAULT now(), which cannot be written into Avro or Protobuf");
        auto timed =
            batch_with_now_defaults(schema, view.header, batch->reader, now_ms(parts_.catalog.shard_of(*work.stream)));
        if (!timed) return end_with(work, timed.error());
        work.body = std::move(timed).value();
        work.has_now_defaults = true;
        work.was_staged = is_staged;
        return decode_batch(work);
    }
    if (schema.masks.empty() || work.is_masked) return check_records(work, std::move(batch), has_null);
    if (bytes_max_ < inflated_bytes_max &&
        value_bytes * static_cast<std::size_t>(batch->count) > masked_on_loop_bytes_max)
        return Step::wants_thread;
    if (schema.registered && !schema.registered->takes_plain_json() && !is_released)
        return refuse_records(work, "the stream has a MASK, which cannot be applied to Avro or Protobuf");
    auto masked =
        Masker(schema, parts_.catalog.home().fingerprint_key().seed, is_released).batch(view.header, batch->reader);
    if (!masked && masked.error().code == Errc::too_large) return end_with(work, masked.error());
    if (!masked) return refuse_records(work, masked.error().detail);
    work.body = std::move(masked).value();
    work.is_masked = true;
    work.was_staged = is_staged;
    return decode_batch(work);
}

Step Decoder::check_records(Work& work, std::unique_ptr<replica::ClientBatch> batch, bool has_null) {
    const record::Schema& schema = work.stream->schema;
    shard::Handle& shard = parts_.catalog.shard_of(*work.stream);
    const std::int64_t now = now_ms(shard);
    const bool keeps_times = has_record_time(schema) && !sql::uses_append_time(schema);
    const bool is_ahead = batch->max_time_ms > now + schema.max_future_ms;
    if (schema.keeps_all() && keeps_times && is_ahead && !work.is_copied) {
        return refuse_records(work,
                              "a timestamp is more than " + record::format_duration(schema.max_future_ms) +
                                  " ahead of the server's clock (message.timestamp.after.max.ms)",
                              BatchFault::invalid_timestamp);
    }
    const bool is_unread = takes_records_unread(schema) && batch->min_time_ms >= 0 && !is_ahead;
    if (work.body.size() > bytes_max_ && (!is_unread || batch->has_schema_ids)) return Step::wants_thread;
    const bool is_undecoded = batch->has_schema_ids && has_undecoded(schema, batch->reader);
    record::EventsPtr events = events_.take();
    std::string mark;
    if (is_unread) {
        (void)std::exchange(batch->reader, {});  // frees what was inflated
        events->reset(schema);
        events->reader = record::reader_of(schema);
    } else {
        const auto check = checks_of(work.stream);
        if (!check) return end_with(work, {Errc::corrupt, "a CHECK does not compile: " + check.error().detail});
        batch->records.resize(static_cast<std::size_t>(batch->count));
        batch->reader.rewind();
        for (record::Record& sent : batch->records) {
            (void)batch->reader.next(sent);  // it is valid
            // Kafka's -1 means that the record has no time.
            if (sent.timestamp_ms < 0 ||
                ((has_record_time(schema) || !sent.has_value) && sql::uses_append_time(schema)))
                sent.timestamp_ms = record::event_time_is_append_time;
        }
        // A null value that is left in a table has no key, and must become a dead letter.
        const bool takes_tombstones = schema.needs_keys() && !work.stream->is_table();
        decoder_.decode_records(schema, batch->records, batch->reader.bytes(), now, shard.fingerprint_key(),
                                check.value(), *events, takes_tombstones);
        if (events->unchecked) return Step::wants_thread;
        if (events->too_many) return end_with(work, {Errc::too_large, events->rejected[0].message});
        if (!events->rejected.empty() && !work.has_waited_for_schemas && has_unknown_id(schema, batch->records))
            return wait_for_schemas(work, shard);
        add_advice(work, *events);
        log_extra_digits(work, *events);
        warn_of_unread_values(work);
        for (record::Rejection& rejection : events->rejected) {
            std::string_view& value = batch->records[rejection.index].value;
            if (!work.is_masked || value != Masker::unmaskable) continue;
            value = "";
            Masker::forget_bytes(rejection);
        }
        mark = mark_of(*work.stream, *events);
        // Views must see what a replay would read from the stored batch.
        if (has_null || !schema.reads_only_value() || events->memory_bytes() > replica::carried_bytes_max)
            events->drop_columns();
    }
    record::adopt_batch(work.body, batch->max_time_ms, events->reader, is_undecoded);
    work.held_bytes = work.body.capacity() + batch->memory_bytes();
    replica::IngestRequest& request = work.request.emplace();
    request.stream = work.stream;
    request.body = std::move(work.body);
    request.events = std::move(events);
    request.batch = std::move(batch);
    request.mark = std::move(mark);
    return Step::decoded;
}

}  // namespace weir::intake
