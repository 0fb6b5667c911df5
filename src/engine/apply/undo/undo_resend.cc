// The step of an undo that stores deleted events again. Apply gives them their offsets, because it alone can decide in
// one entry whether they are back already. Admission takes none of the stream's events until it knows the new ends.
#include "apply/detail/state.h"
#include "apply/undo/undo.h"
#include "definitions/tables.h"
#include "flow/terms.h"
#include "record/batch.h"
#include "record/identity.h"
#include "record/json.h"

#include <algorithm>
#include <utility>

namespace weir::apply {
namespace {

Result<bool> has_row_of(Table& table, const record::ColumnBatch& change) {
    const record::Stream& def = table.definition();
    TableKey key;
    std::string scratch;
    for (std::size_t part = 0; part < def.primary_key.size(); ++part) {
        const auto c = static_cast<std::size_t>(def.primary_key[part]);
        if (!table.add_to_key(key, part, cell_value(def.schema.columns[c], change, c, 0, scratch))) return false;
    }
    return !TRY(as_failure_of_node(table.find(key, false, nullptr), "reading a table: ")).empty();
}

// Decodes a stored event into the only row of `columns`. Returns its dedup id, which may have no key.
record::Fingerprint decode_for_resend(record::JsonDecoder& decoder, const record::Schema& schema,
                                      const record::FingerprintKey& key, const record::Record& one,
                                      record::ColumnBatch& columns) {
    std::string padded(one.value), typed;
    padded.append(record::JsonDecoder::padding_bytes, '\0');
    record::StoredEvent event = record::stored_event(one);
    event.bytes = std::string_view(padded).substr(0, one.value.size());
    columns.reset(schema);
    decoder.decode_stored(schema, event, columns);
    if (schema.dedup_key.empty() || event.is_tombstone() || !record::typed_key(schema, columns, 0, typed)) return {};
    return record::event_fingerprint(key, schema, typed, one.value);
}

}  // namespace

// False: these events are back already.
Result<bool> Applier::Undo::note_resend(const UndoStep& step, const UndoResend& resend, Stream& stream) {
    // The stream may have been renamed since its last undo.
    std::string name = stream.def->name;
    std::optional<UndoRecord> record;
    for (const auto& named : objects_of(self_.objects_.all(), *find_catalog_kind(undo_kind_name))) {
        if (UndoRecord::of(named.second->body).id != resend.stream) continue;
        name = named.first;
        record = UndoRecord::of(named.second->body);
    }
    if (!record) {
        TRY(discard(name));
        record = UndoRecord{.former = resend.stream, .id = resend.stream};
    }
    const bool goes_by_keys = stream.def->is_table() || stream.def->schema.needs_keys();
    if (!goes_by_keys) TRY(check_resend(*record, stream.def->name, step.moment, self_.options_.shard));
    if (record->state != UndoRecord::State::resent || record->moment != step.moment) record->progress.clear();
    record->progress.resize(stream.partitions.size());
    std::int64_t& done = record->progress[static_cast<std::size_t>(resend.partition)];
    if (!goes_by_keys && done >= resend.former.to) return false;
    if (!goes_by_keys && done > resend.former.from)
        return make_error(Errc::conflict, "another undo of ", stream.def->name, " is running");
    TRY(check_ids_since(stream, resend));
    done = resend.former.to;
    record->state = UndoRecord::State::resent;
    record->moment = step.moment;
    record->resent_at = self_.applied();
    record->steps++;
    TRY(save(name, *record));
    return true;
}

// Below `sealed_below`, nodes may have different records.
Status Applier::Undo::for_each_since(Stream& stream, PartitionNo partition, std::int64_t from,
                                     const std::function<void(const record::Record&)>& on_record) {
    TRY(self_.flush_logs());
    const log::PartitionState& state = stream.partition(partition).state();
    if (from < std::max(state.start_offset, state.rewrites.sealed_below))
        return make_error(Errc::conflict, "events of ", stream.def->name,
                          " were compacted or removed during the undo: run it again");
    const auto read = [&]() -> Status {
        const auto batches =
            TRY(log::PartitionReader::open(self_.disk_, partition_dir(self_.options_.dir, stream.def->id, partition),
                                           log::read_bound(state), {.from_offset = from}, true));
        while (const auto bytes = TRY(batches->next())) {
            auto records = TRY(record::RecordIterator::open(TRY(record::read_batch(*bytes)), limits::batch_bytes_max));
            for (record::Record one; TRY(records.next(one));)
                if (one.offset >= from) on_record(one);
        }
        return {};
    };
    return from < state.end_offset ? as_failure_of_node(read(), "reading the latest events of a stream: ") : Status();
}

// Returns the keys that have come since the sender looked.
Result<std::set<std::string>> Applier::Undo::keys_since(Stream& stream, const UndoResend& resend) {
    std::set<std::string> keys;
    TRY(for_each_since(stream, resend.partition, resend.checked_end,
                       [&keys](const record::Record& one) { keys.emplace(one.key); }));
    return keys;
}

// Reads the events, because each node rewrites and repairs its runs of ids at its own pace.
Status Applier::Undo::check_ids_since(Stream& stream, const UndoResend& resend) {
    const std::vector<std::int64_t>& ends = resend.id_checked_ends;
    if (ends.empty()) return {};
    record::ColumnBatch columns;
    const auto id_of = [&](const record::Record& one) {
        return decode_for_resend(stream.decoder, stream.def->schema, self_.options_.fingerprint_key, one, columns);
    };
    std::set<record::Fingerprint> ids;
    auto records = TRY(record::RecordIterator::open(TRY(record::read_batch(resend.batch)), limits::batch_bytes_max));
    for (record::Record one; TRY(records.next(one));)
        ids.insert(id_of(one));
    ids.erase(record::Fingerprint());
    bool is_stored = false;
    for (std::size_t p = 0; p < stream.partitions.size() && !is_stored; p++)
        TRY(for_each_since(stream, static_cast<PartitionNo>(p), p < ends.size() ? ends[p] : 0,
                           [&](const record::Record& one) { is_stored = is_stored || ids.contains(id_of(one)); }));
    if (!is_stored) return {};
    return make_error(Errc::conflict, "a deleted event of ", stream.def->name,
                      " was sent again during the undo: run it again");
}

Result<Applier::Undo::Resent> Applier::Undo::resend(const UndoStep& step, const UndoResend& resend) {
    const auto found = self_.streams_.find(resend.stream);
    if (found == self_.streams_.end() || !self_.names_.contains(resend.stream))
        return make_error(Errc::not_found, step.name, " was dropped");
    Stream& stream = *found->second;
    const record::Schema& schema = stream.def->schema;
    if (stream.def->is_derived) return takes_no_events(*stream.def);
    if (resend.partition < 0 || resend.partition >= schema.partitions)
        return make_error(Errc::invalid_argument, step.name, " has no partition ", resend.partition);
    const record::BatchView batch = TRY(record::read_batch(resend.batch));
    TRY(record::validate(batch, limits::batch_bytes_max));
    const std::set<std::string> written =
        schema.needs_keys() ? TRY(keys_since(stream, resend)) : std::set<std::string>();
    if (!TRY(note_resend(step, resend, stream))) return Resent();

    Resent resent;
    log::BatchSection& section = resent.section;
    record::BatchBuilder builder;
    record::ColumnBatch columns;
    auto records = TRY(record::RecordIterator::open(batch, limits::batch_bytes_max));
    for (record::Record one; TRY(records.next(one));) {
        const record::Fingerprint id =
            decode_for_resend(stream.decoder, schema, self_.options_.fingerprint_key, one, columns);
        if (written.contains(std::string(one.key))) continue;
        if (stream.def->is_table() && TRY(has_row_of(*stream.flow->table, columns))) continue;
        builder.add_record(one, schema.event_time < 0 ? append_ms_ : one.timestamp_ms);
        if (!schema.dedup_key.empty()) section.fingerprints.push_back(id);
    }
    if (builder.empty()) return Resent();
    section.stream = resend.stream;
    section.version = stream.def->version;
    section.partition = resend.partition;
    section.count = static_cast<std::uint32_t>(builder.count());
    section.base_offset = stream.partition(resend.partition).end_offset();
    section.min_time_ms = builder.min_timestamp_ms();
    section.max_time_ms = builder.max_timestamp_ms();
    builder.finish(section.base_offset, static_cast<std::int32_t>(self_.applied_term().value & INT32_MAX),
                   record::Codec::none, batch.reader());
    std::string bytes = builder.take();
    if (schema.event_time < 0) record::mark_append_time(bytes);
    resent.bytes = std::make_shared<const std::string>(std::move(bytes));
    section.batch = *resent.bytes;
    return resent;
}

}  // namespace weir::apply
