#include "intake/lines.h"

#include "base/check.h"
#include "base/reason.h"
#include "intake/detail/decoder.h"
#include "intake/detail/masker.h"
#include "record/rejection_reason.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <vector>

namespace weir::intake {
namespace {

Result<std::optional<replica::IngestRequest>> decode_here(const Parts& parts, const record::StreamPtr& stream,
                                                          Work& work, std::string body, Decoder* kept = nullptr) {
    work.plan.stream = stream->name;
    work.body = std::move(body);
    work.body.reserve(work.body.size() + record::JsonDecoder::padding_bytes);
    if (kept != nullptr)
        kept->with_stream(work, stream);
    else
        Decoder(Options{}, parts, SIZE_MAX).with_stream(work, stream);
    TRY(work.outcome.status);
    return std::move(work.request);
}

Result<std::optional<replica::IngestRequest>> decode_ndjson(const Parts& parts, const record::StreamPtr& stream,
                                                            Work& work, std::string lines, bool is_dry_run,
                                                            Decoder* kept = nullptr) {
    work.plan.content_type = "application/x-ndjson";
    work.plan.dry_run = is_dry_run;
    work.shape = record::BodyShape::ndjson;
    return decode_here(parts, stream, work, std::move(lines), kept);
}

// A stream with BY or DEDUP KEY gives each record its own key and partition. Any other keeps the key, and the
// partition if it can.
Result<std::vector<replica::IngestRequest>> spread(const Parts& parts, const record::StreamPtr& stream,
                                                   std::string batch, std::span<const PartitionNo> from) {
    const record::Schema& schema = stream->schema;
    const shard::Handle& shard = parts.catalog.shard_of(*stream);
    const auto open = [&batch] {
        return record::RecordIterator::open(record::read_batch(batch).value(), batch.size());
    };
    if (!schema.masks.empty()) {  // keys are made of masked values
        record::RecordIterator plain = TRY(open());
        batch =
            TRY(Masker(schema, shard.fingerprint_key().seed).batch(record::read_batch(batch).value().header, plain));
    }
    batch.reserve(batch.size() + record::JsonDecoder::padding_bytes);
    record::RecordIterator reader = TRY(open());
    std::vector<record::Record> records;
    for (record::Record one; TRY(reader.next(one));)
        records.push_back(one);
    std::vector<PartitionNo> partitions;
    partitions.reserve(records.size());
    CHECK(records.size() == from.size());
    for (const record::Record& one : records) {
        const auto hash = static_cast<PartitionNo>(one.has_key ? record::murmur2(one.key) & 0x7fffffff : 0);
        partitions.push_back((one.has_key ? hash : from[partitions.size()]) % schema.partitions);
    }
    record::DecodedEvents events;
    if (schema.partition_by >= 0 || !schema.dedup_key.empty())
        record::JsonDecoder().decode_records(schema, records, batch,
                                             std::max(shard.append_clock_ms(), parts.clock.wall_ms()),
                                             shard.fingerprint_key(), nullptr, events);
    const bool reads_key = std::ranges::count(schema.columns, record::ColumnSource::key, &record::Column::source) > 0;
    for (std::size_t row = 0; row < events.raw.size(); ++row) {
        if (events.partition[row] < 0) continue;
        partitions[events.index[row]] = events.partition[row];
        if (reads_key) continue;
        records[events.index[row]].has_key = true;
        records[events.index[row]].key =
            std::string_view(events.columns.bytes).substr(events.key[row].offset, events.key[row].size);
    }
    std::map<PartitionNo, record::BatchBuilder> builders;
    for (std::size_t i = 0; i < records.size(); ++i)
        builders[partitions[i]].add_record(records[i], records[i].timestamp_ms);
    std::vector<replica::IngestRequest> requests;
    for (auto& [partition, builder] : builders)
        if (auto request = TRY(decode_copied_batch(parts, stream, partition, std::string(builder.finish(0, 0)))))
            requests.push_back(std::move(*request));
    return requests;
}

struct InsertMode {
    bool is_dry_run = false;
    std::optional<replica::RowsRead> rows_read = std::nullopt;
    std::string key = {};  // of append_once()
};

void make_repeatable(replica::IngestRequest& request, const record::FingerprintKey& secret, const std::string& key) {
    request.mark.clear();  // the DROP must stay the last removal, so that a second run finds it
    request.key = std::make_unique<replica::RequestKey>();
    request.key->id = record::fingerprint(secret, concat(key, ' ', request.batch->partition));
    request.key->answer = [](const replica::IngestOutcome&) { return std::string("appended"); };
    const auto count = static_cast<std::uint32_t>(request.batch->count);
    const auto rejected = static_cast<std::uint32_t>(request.events->rejected.size());
    request.done = [done = std::move(request.done), count, rejected](replica::IngestOutcome&& outcome) {
        if (outcome.in_progress) outcome.status = Error{Errc::overloaded, "an earlier try is still being stored"};
        if (outcome.answered_at >= 0) {
            outcome.accepted = count - rejected;
            outcome.rejected = rejected;
        }
        done(std::move(outcome));
    };
}

Status refuse_rejected(const record::Stream& stream, std::span<const replica::IngestRequest> requests,
                       replica::IngestOutcome& outcome) {
    for (const replica::IngestRequest& request : requests) {
        if (request.events->rejected.empty()) continue;
        const record::Rejection& first = request.events->rejected[0];
        outcome.errors.push_back({first.index, first.reason, first.message});
        return with_reason(record::reason_of_rejection(stream.schema, first.reason, first.message),
                           make_error(Errc::invalid_argument, "a row does not fit ", stream.name, ": ", first.message));
    }
    return {};
}

// The hold is short, because other statements wait for this thread. Rows that were computed from stored rows are not
// held, because they would become outdated.
Status insert_into(const Parts& parts, const record::StreamPtr& stream, std::string body,
                   std::span<const PartitionNo> partitions, const InsertMode& mode, replica::IngestOutcome& all) {
    constexpr std::chrono::seconds patience{30};
    std::vector<replica::IngestRequest> requests;
    Work lines;
    if (!partitions.empty())
        requests = TRY(spread(parts, stream, std::move(body), partitions));
    else if (auto request = TRY(decode_ndjson(parts, stream, lines, std::move(body), mode.is_dry_run)))
        requests.push_back(std::move(*request));
    if (!mode.is_dry_run && mode.key.empty()) TRY(refuse_rejected(*stream, requests, all));
    for (Warning& warning : lines.warnings)
        if (warning.count > 0) all.warnings.push_back(std::move(warning.message));
    const bool may_hold = !mode.is_dry_run && !mode.rows_read;
    Status status;
    std::vector<std::future<replica::IngestOutcome>> sent;
    for (replica::IngestRequest& request : requests) {
        const auto promise = std::make_shared<std::promise<replica::IngestOutcome>>();
        std::future<replica::IngestOutcome> future = promise->get_future();
        request.rows_read = mode.rows_read;
        if (may_hold) request.hold_ms = replica::short_hold_ms;
        if (mode.rows_read && !mode.rows_read->deletion.empty()) request.mark = mode.rows_read->deletion;
        request.done = [promise](replica::IngestOutcome&& outcome) { promise->set_value(std::move(outcome)); };
        if (!mode.key.empty()) make_repeatable(request, parts.catalog.home().fingerprint_key(), mode.key);
        if (!parts.catalog.shard_of(*stream).submit(std::move(request))) {
            status = Error{Errc::overloaded, "the ingest queue is full"};
            break;
        }
        sent.push_back(std::move(future));
    }
    for (auto& future : sent) {
        if (future.wait_for(patience) != std::future_status::ready)
            return Error{Errc::timed_out, "some events were not committed within 30 s, and may still be stored"};
        replica::IngestOutcome one = future.get();
        if (!one.status && (status || one.status.error().code == Errc::timed_out)) status = one.status;
        all.is_outdated |= one.is_outdated;
        if (!one.status && !one.is_outdated) continue;
        all.accepted += one.accepted;
        all.duplicates += one.duplicates;
        all.rejected += one.rejected;
        all.applied_index = std::max(all.applied_index, one.applied_index);
        if (all.duplicate_of.empty()) all.duplicate_of = std::move(one.duplicate_of);
        if (all.errors.empty()) all.errors = std::move(one.errors);
    }
    return status;
}

}  // namespace

Result<std::optional<replica::IngestRequest>> decode_lines(const Parts& parts, const record::StreamPtr& stream,
                                                           std::string lines, bool is_dry_run) {
    Work work;
    return decode_ndjson(parts, stream, work, std::move(lines), is_dry_run);
}

std::function<Result<std::optional<replica::IngestRequest>>(const record::StreamPtr&, std::string lines)> keep_decoder(
    const Parts& parts) {
    // A decoder's buffers stay as large as they have been, and it keeps the CHECKs of each stream.
    constexpr std::size_t kept_bytes_max = 16 * limits::kib, kept_streams_max = 32;
    struct Kept {
        std::optional<Decoder> decoder;
        std::set<ObjectId> streams;
    };
    return [parts, kept = std::make_shared<Kept>()](const record::StreamPtr& stream, std::string lines) {
        kept->streams.insert(stream->id);
        if (!kept->decoder || kept->streams.size() > kept_streams_max) {
            kept->decoder.emplace(Options{}, parts, SIZE_MAX);
            kept->streams = {stream->id};
        }
        Work work;
        Decoder* const decoder = lines.size() <= kept_bytes_max ? &*kept->decoder : nullptr;
        return decode_ndjson(parts, stream, work, std::move(lines), true, decoder);
    };
}

Result<std::optional<replica::IngestRequest>> decode_copied_batch(const Parts& parts, const record::StreamPtr& stream,
                                                                  std::int32_t partition, std::string batch) {
    Work work;
    work.plan.partition = partition;
    work.is_copied = true;
    return decode_here(parts, stream, work, std::move(batch));
}

Result<std::string> masked_event(const record::Schema& schema, std::uint64_t secret, std::string_view event) {
    if (schema.masks.empty()) return std::string(event);
    std::string line = TRY(Masker(schema, secret, true).body(record::BodyShape::ndjson, event));
    if (line.ends_with('\n')) line.pop_back();
    return line;
}

replica::IngestOutcome insert(const Parts& parts, const record::StreamPtr& stream, std::string body,
                              std::span<const PartitionNo> partitions, bool is_dry_run) {
    replica::IngestOutcome all;
    all.status = insert_into(parts, stream, std::move(body), partitions, {is_dry_run}, all);
    return all;
}

replica::IngestOutcome replace_rows(const Parts& parts, const record::StreamPtr& table, std::string lines,
                                    replica::RowsRead read) {
    replica::IngestOutcome all;
    all.status = insert_into(parts, table, std::move(lines), {}, {.rows_read = std::move(read)}, all);
    return all;
}

replica::IngestOutcome append_once(const Parts& parts, const record::StreamPtr& stream, std::string batch,
                                   std::span<const PartitionNo> partitions, std::int64_t number) {
    const record::Fingerprint bytes = record::fingerprint(parts.catalog.home().fingerprint_key(), batch);
    const InsertMode mode{.key = concat("undo ", stream->id.packed(), ' ', number, ' ', bytes.hi)};
    replica::IngestOutcome all;
    all.status = insert_into(parts, stream, std::move(batch), partitions, mode, all);
    return all;
}

}  // namespace weir::intake
