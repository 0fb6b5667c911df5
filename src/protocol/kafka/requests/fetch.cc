// Fetch sends batches as they are stored. It inflates those that the server compressed, except LZ4 for a client that
// certainly reads it. Limits count the inflated size either way. A fetch is never incremental: the session id is 0.
// Batches that need no change are checked here, and then go from the page cache to the socket.
#include "auth/activity.h"
#include "definitions/customer_rows.h"
#include "kafka/detail/broker.h"
#include "kafka/requests/readers.h"
#include "log/partition.h"
#include "record/batch.h"
#include "sql/topic.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace weir::kafka {
namespace {

constexpr std::int16_t first_fetch_with_zstd = 10, first_fetch_with_markers = 11, first_fetch_by_id = 13;
constexpr std::size_t copied_records_bytes_max = 64 * limits::kib;  // more get a write of their own

// Earlier versions stored a whole HTTP request as one batch, which can be more than a client takes.
Result<std::string> slice_of(const record::BatchView& batch, std::int64_t from_offset, std::size_t bytes) {
    auto records = TRY(record::RecordIterator::open(batch, limits::batch_bytes_max));
    record::BatchBuilder slice;  // its offsets are dense, so a gap ends it
    std::string slices;
    std::int64_t next = from_offset;
    const auto end_slice = [&] {
        if (!slice.empty()) slices += slice.finish(next - slice.count(), batch.header.leader_epoch);
        slice.reset();
    };
    for (record::Record one; (slice.empty() || slices.size() + slice.bytes() < bytes) && TRY(records.next(one));) {
        if (one.offset < from_offset) continue;
        if (one.offset != next) end_slice();
        slice.add(one.timestamp_ms, one.has_key ? std::optional(one.key) : std::nullopt,
                  one.has_value ? one.value : std::string_view(), TRY(record::read_headers(one.headers)));
        next = one.offset + 1;
    }
    end_slice();
    return slices;
}

// Whether the batch has a record at or after the offset. A batch that has lost records keeps its range of offsets.
Result<bool> has_record_from(const record::BatchView& batch, std::int64_t offset) {
    if (batch.header.count == 0) return false;
    if (batch.header.base_offset + batch.header.count > offset) return true;
    auto records = TRY(record::RecordIterator::open(batch, limits::batch_bytes_max));
    for (record::Record one; TRY(records.next(one));)
        if (one.offset >= offset) return true;
    return false;
}

struct BatchLimit {
    std::size_t bytes = 0;
    bool takes_one = false;  // however large it is, so that a consumer always advances (KIP-74)
    const RequestHeader& request;
};

// Moves a consumer across a gap at the end of a partition. librdkafka mistakes an empty batch for a record that is too
// large, and fails after about ten. Some clients with older requests would deliver a marker as a record.
std::string batch_across_gap(std::int64_t from, std::int64_t to, std::int32_t epoch, const RequestHeader& request) {
    if (request.version >= first_fetch_with_markers) return record::marker_batch(to - 1, epoch);
    if (request.client_id == "kafka-python-2.0.2") return {};  // it fails on both, so it waits for the next record
    return record::empty_batch(from, std::min<std::int64_t>(to, from + INT32_MAX), epoch);
}

// Reads the batches that have waited in their file, so that other ones can follow.
Status copy_more_records(Fetch::Partition& into) {
    return std::exchange(into.more_records, {}).append_to(into.records);
}

Status append_batch(const record::BatchView& batch, os::FilePart place, Fetch::Partition& into) {
    os::FilePart& more = into.more_records;
    const bool stays = into.takes_files && !record::is_server_compressed(batch) && place.file != nullptr &&
                       place.file->descriptor() >= 0 && into.counted_bytes + place.bytes >= copied_records_bytes_max;
    if (stays && more.file == place.file && more.offset + more.bytes == place.offset) {
        more.bytes += place.bytes;
        return {};
    }
    TRY(copy_more_records(into));
    if (!stays)
        return into.takes_lz4 ? record::append_plain_or_lz4_batch(batch, into.records)
                              : record::append_plain_batch(batch, into.records);
    more = std::move(place);
    return {};
}

// Leaves out batches that have nothing for the consumer: KafkaJS and sarama would ask for the same offset for ever.
Status append_batches(Tables& tables, const query::StoredPartition& stored, const BatchLimit& limit,
                      Fetch::Partition& into) {
    log::ReadRange range;
    range.from_offset = into.offset;
    range.block_bytes = 256 * limits::kib;  // stays in the CPU's cache until it is copied
    range.buffer = &tables.blocks;
    const auto batches = TRY(log::PartitionReader::open(tables.disk, stored.dir, stored.bound, range, true));
    for (std::int32_t epoch = -1; into.is_empty() || into.counted_bytes < limit.bytes;) {
        const auto bytes = TRY(batches->next());
        if (!bytes && into.is_empty())
            into.records = batch_across_gap(into.offset, stored.bound.end_offset, epoch, limit.request);
        if (!bytes) break;
        const record::BatchView batch = TRY(record::read_batch(*bytes));
        epoch = batch.header.leader_epoch;
        if (!TRY(has_record_from(batch, into.offset))) continue;
        const std::size_t size = record::plain_size(batch);
        if (into.counted_bytes + size > limit.bytes && !(limit.takes_one && into.is_empty())) break;
        if (size > fetch_bytes_max && batch.header.count > 1) {
            into.records = TRY(slice_of(batch, into.offset, std::max(limit.bytes, limits::mib)));
            into.counted_bytes = into.records.size();
            break;
        }
        if (batch.codec() == record::Codec::zstd && !record::is_server_compressed(batch) &&
            limit.request.version < first_fetch_with_zstd) {
            if (into.is_empty()) into.code = Code::unsupported_compression_type;
            break;
        }
        TRY(append_batch(batch, batches->place_of(*bytes), into));
        into.counted_bytes += size;
        // The next batch is probably as large. If that does not fit, it would be read and checked in vain.
        if (size >= copied_records_bytes_max && into.counted_bytes + size > limit.bytes) break;
    }
    return {};
}

// The same, in a buffer of the pool. Budgets count a response's size, so records that fill less than half of the buffer
// get a string of their own.
Status read_batches(Tables& tables, os::BufferPool& buffers, const query::StoredPartition& stored,
                    const BatchLimit& limit, Fetch::Partition& into) {
    into.records = buffers.take();
    Status read = append_batches(tables, stored, limit, into);
    if (into.records.size() < fetch_buffer_bytes / 2) {
        std::string exact = into.records;
        buffers.give_back(std::exchange(into.records, std::move(exact)));
    }
    if (tables.blocks.size() > 2 * fetch_buffer_bytes) std::vector<char>().swap(tables.blocks);
    return read;
}

// A consumer cannot name a customer.
bool may_fetch(const Call& call, const record::Stream& stream) {
    const auth::Caller& caller = call.client->caller;
    if (apply::check_customer_rows(*call.broker.parts.catalog.snapshot(), caller.streams, stream.name)) return true;
    call.broker.auth.note(auth::Failure::role, caller, stream.name, "a consumer needs the right to read all customers");
    return false;
}

FoundTopic find_fetched_topic(const Call& call, const Uuid& id) {
    Broker& broker = call.broker;
    const auto present = call.names();
    const ObjectId wanted = broker.stream_of(id);
    for (const auto& stream : present->streams) {
        if (stream.value->id != wanted || broker.topic_id(*stream.value) != id) continue;
        FoundTopic found = call.find_topic(stream.name, Need::read);
        if (found.code == Code::unknown_topic_or_partition) found.code = Code::unknown_topic_id;
        return found;
    }
    if (cluster::is_sharded(broker.options.shards) && wanted.shard != broker.home().id())
        return {Code::not_leader_or_follower};
    return {broker.home().ready() ? Code::unknown_topic_id : Code::leader_not_available};
}

// librdkafka has LZ4 built in. Java's client needs a library that an application may leave out, unless its topic asks
// for that codec. Other clients may lack it.
bool reads_lz4(const Login& login, const record::Stream& stream) {
    return login.is_librdkafka || (login.is_java && sql::asks_for_lz4(stream.schema));
}

}  // namespace

Fetch::Found Fetch::read(Tables& tables, std::size_t budget_bytes) {
    const std::size_t limit = std::min<std::size_t>(budget_bytes, static_cast<std::size_t>(std::max(bytes_max, 0)));
    std::size_t bytes = 0;
    bool has_error = false, is_cut = false;
    for (std::size_t i = 0; i < topics.size(); ++i) {
        for (Partition& partition : topics[i].partitions) {
            has_error = has_error || partition.code != Code::none;
            if (partition.code != Code::none) continue;
            const auto stored = tables.partition(streams[i], partition.number);
            Status status = stored ? Status() : stored.error();
            if (stored) {
                partition.start_offset = stored.value()->bound.start_offset;
                partition.end_offset = stored.value()->bound.end_offset;
            }
            if (stored && partition.offset > partition.end_offset) {
                if (beyond_end == Code::none) return Found::beyond_end;
                partition.code = beyond_end;
            } else if (stored && partition.offset < partition.start_offset) {
                partition.code = Code::offset_out_of_range;
            } else if (stored && partition.offset < partition.end_offset && budget_bytes > 0) {
                const std::size_t own_limit = std::min<std::size_t>(
                    limit - std::min(limit, bytes), static_cast<std::size_t>(std::max(partition.bytes_max, 0)));
                const BatchLimit batch_limit{own_limit, bytes == 0, call->header};
                partition.counted_bytes = 0;
                if (own_limit > 0 || bytes == 0)
                    status =
                        read_batches(tables, call->broker.fetches.buffers, *stored.value(), batch_limit, partition);
                bytes += partition.counted_bytes;
                is_cut = is_cut || 2 * partition.counted_bytes >= own_limit;
            }
            // The batches before a damaged one are still sent.
            if (!status && partition.is_empty()) partition.code = tables.report(status.error());
            has_error = has_error || partition.code != Code::none;
        }
    }
    // Waiting cannot fill a response much further that is near its limits.
    const bool is_enough = has_error || bytes_min <= 0 || is_cut || bytes >= static_cast<std::size_t>(bytes_min);
    return is_enough ? Found::enough : Found::too_little;
}

void Fetch::drop_records() {
    for (Topic<Partition>& topic : topics)
        for (Partition& partition : topic.partitions) {
            call->broker.fetches.buffers.give_back(std::exchange(partition.records, {}));
            partition.more_records = {};
        }
}

void Fetch::answer() {
    Writer out = call->response();
    std::vector<Piece> pieces;
    if (out.since(7)) {
        out.code(Code::none);
        out.i32(0);  // session
    }
    const auto write_partition = [&](Partition& partition) {
        out.i32(partition.number);
        out.code(partition.code);
        out.i64(partition.end_offset);  // the high watermark
        out.i64(partition.end_offset);  // the last stable offset
        if (out.since(5)) out.i64(partition.start_offset);
        out.count(0);                    // aborted transactions
        if (out.since(11)) out.i32(-1);  // preferred replica
        const std::size_t bytes = partition.records.size() + partition.more_records.bytes;
        if (partition.more_records.bytes == 0 && bytes < copied_records_bytes_max) return out.bytes(partition.records);
        out.count(bytes);
        pieces.push_back({out.take()});
        pieces.push_back({std::move(partition.records), std::move(partition.more_records)});
    };
    std::size_t number = 0;
    out.structs(topics, [&](Topic<Partition>& topic) {
        if (out.since(first_fetch_by_id))
            out.uuid(topic_ids[number++]);
        else
            out.string(topic.name);
        out.structs(topic.partitions, write_partition);
    });
    call->answer(std::move(out), Response::Then::go_on, std::move(pieces));
}

Action read_fetch(Reader& in) {
    const auto fetch = std::make_shared<Fetch>();
    in.i32();  // replica
    fetch->wait_ms = in.i32();
    fetch->bytes_min = in.i32();
    fetch->bytes_max = in.i32();
    in.i8();                    // isolation: without transactions both levels see the same
    if (in.since(7)) in.i32();  // session
    const bool is_incremental = in.since(7) && in.i32() > 0;
    const auto read_partition = [&in] {
        Fetch::Partition partition{in.i32(), in.since(9) ? in.i32() : -1, in.i64()};
        if (in.since(12)) in.i32();  // last fetched epoch, and
        if (in.since(5)) in.i64();   // log start offset: of replicas
        partition.bytes_max = in.i32();
        return partition;
    };
    fetch->topics = in.structs([&] {
        const bool is_by_id = in.since(first_fetch_by_id);
        if (is_by_id) fetch->topic_ids.push_back(in.uuid());
        return Topic<Fetch::Partition>{is_by_id ? std::string_view() : in.string(), in.structs(read_partition)};
    });
    return [fetch, is_incremental](const CallPtr& call) {
        if (is_incremental) {
            Writer out = call->response();
            out.code(Code::fetch_session_id_not_found);
            out.i32(0);
            out.count(0);
            return call->answer(std::move(out));
        }
        fetch->call = call;
        for (Topic<Fetch::Partition>& topic : fetch->topics) {
            FoundTopic found = fetch->topic_ids.empty()
                                   ? call->find_topic(topic.name, Need::read)
                                   : find_fetched_topic(*call, fetch->topic_ids[fetch->streams.size()]);
            if (found.stream && !may_fetch(*call, *found.stream)) found = {Code::topic_authorization_failed};
            if (found.stream) call->broker.auth.activity().note_read(call->client->caller, "fetch", found.stream->name);
            fetch->streams.push_back(found.stream ? found.stream->id : ObjectId());
            const bool takes_lz4 = found.stream && reads_lz4(*call->login, *found.stream);
            for (Fetch::Partition& partition : topic.partitions) {
                partition.code = found.code_at(partition.number);
                partition.takes_lz4 = takes_lz4;
                partition.takes_files = !call->broker.options.listener.uses_tls;
            }
        }
        // A consumer that has just started must not take this node's lag for the end of its partitions.
        if (!std::exchange(call->login->fetch_catches_up, false)) return call->broker.fetches.add(fetch);
        call->broker.catch_up([fetch](Freshness) { fetch->call->broker.fetches.add(fetch); });
    };
}

}  // namespace weir::kafka
