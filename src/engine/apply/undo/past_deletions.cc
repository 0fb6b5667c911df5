// The events and rows of an earlier moment that a running shard lacks, and the batches that bring them back.
#include "apply/detail/state.h"
#include "apply/past_shard.h"
#include "flow/event_json.h"
#include "flow/row_changes.h"
#include "flow/terms.h"
#include "record/identity.h"
#include "record/json_string.h"

#include <algorithm>
#include <map>
#include <span>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::int64_t compared_offsets = 100'000;  // with the running shard, at once

store::Value blob_unless_null(bool is_present, std::string_view bytes) {
    return is_present ? store::Value::of_blob(bytes.empty() ? "" : bytes) : store::Value();
}

constexpr const char* missing_event_columns = "partition, \"offset\", reader, time, record_key, value, headers";

// `row` begins with those columns. The result is valid until its next step.
record::Record missing_event_of(store::Statement& row) {
    const auto bytes_of_blob = [](const store::Value& blob) {
        return blob.type == store::ValueType::null || !blob.text.empty() ? blob.text : std::string_view("");
    };
    const store::Value key = row.column(4), value = row.column(5);
    return {row.column(1).integer,
            row.column(3).integer,
            key.type != store::ValueType::null,
            bytes_of_blob(key),
            value.type != store::ValueType::null,
            bytes_of_blob(value),
            row.column(6).text,
            static_cast<record::ReaderVersion>(row.column(2).integer)};
}

// Returns a table's row as view.db would hold it, from the values of a change.
std::string row_of_change(const std::vector<store::Value>& values, const std::vector<ViewColumn>& columns) {
    std::string row;
    for (std::size_t c = 0; c < columns.size(); c++)
        append_row_value(row, as_stored(values[c], columns[c].type));
    return row;
}

struct PlacedValue {
    std::span<const record::PathStep> path;
    std::string json;
};

// Returns JSON that has each value at its path. Recurses as deep as the longest path of a definition is long.
std::string json_with(const std::vector<PlacedValue>& values) {
    std::map<std::pair<std::int32_t, std::string>, std::vector<PlacedValue>> members;
    for (const PlacedValue& one : values) {
        if (one.path.empty()) return one.json;  // it has the others inside
        members[{one.path[0].index, one.path[0].name}].push_back({one.path.subspan(1), one.json});
    }
    const bool is_array = !members.empty() && members.begin()->first.first >= 0;
    std::string json = is_array ? "[" : "{";
    std::int32_t count = 0;
    for (const auto& [step, inside] : members) {
        if (is_array != (step.first >= 0)) continue;
        for (; count < step.first; count++)
            json += count > 0 ? ",null" : "null";
        if (count++ > 0) json += ',';
        if (!is_array) record::append_json_string(step.second, json);
        append_all(json, is_array ? "" : ":", json_with(inside));
    }
    return json + (is_array ? ']' : '}');
}

}  // namespace

record::ColumnBatch PastShard::decode_key(const record::Stream& stream, const std::vector<int>& key_columns,
                                          const std::vector<std::string>& parts) {
    if (key_schema_.columns.empty()) {
        for (const int c : key_columns) {
            const record::Column& of = stream.schema.columns[static_cast<std::size_t>(c)];
            key_schema_.dedup_key.push_back(static_cast<int>(key_schema_.columns.size()));
            record::Column& column = key_schema_.columns.emplace_back();
            column.name = concat('c', c);
            column.path = {{column.name}};
            column.type = of.type;
            column.subtype = of.subtype;
            column.precision = of.precision;
            column.scale = of.scale;
            column.keeps_places = of.keeps_places;
        }
    }
    std::string event;
    for (std::size_t part = 0; part < parts.size(); part++)
        append_all(event, part == 0 ? "{\"" : ",\"", key_schema_.columns.at(part).name, "\":", parts[part]);
    event += '}';
    event.reserve(event.size() + record::JsonDecoder::padding_bytes);
    record::ColumnBatch columns;
    columns.reset(key_schema_);
    applier_->streams_.at(stream.id)->decoder.decode_stored(key_schema_, {event}, columns);
    return columns;
}

Status PastShard::add_live_key(const record::Stream& stream, const std::vector<std::string>& parts) {
    std::string key = stream.is_table() ? "" : parts.at(0);
    if (stream.is_table()) {
        const record::ColumnBatch columns = decode_key(stream, stream.primary_key, parts);
        std::vector<store::Value> row(stream.schema.columns.size());
        std::vector<std::string> scratch(parts.size());
        for (std::size_t part = 0; part < parts.size(); part++)
            row[static_cast<std::size_t>(stream.primary_key[part])] =
                cell_value(key_schema_.columns[part], columns, part, 0, scratch[part]);
        key = key_of_row(stream.id, row);
    }
    return TRY(note("INSERT OR IGNORE INTO live VALUES (?1)"))->run(blob_unless_null(true, key));
}

Result<bool> PastShard::has_row(const record::Stream& table, const std::vector<std::string>& parts) {
    const record::ColumnBatch columns = decode_key(table, table.primary_key, parts);
    Table& rows = *applier_->views_.at(table.id)->table;
    TableKey key;
    std::string scratch;
    for (std::size_t part = 0; part < parts.size(); part++)
        if (!rows.add_to_key(key, part, cell_value(key_schema_.columns[part], columns, part, 0, scratch))) return false;
    return !TRY(rows.find(key, false, nullptr)).empty();
}

Status PastShard::add_live_id(const record::Stream& stream, const std::vector<std::string>& parts,
                              std::string_view event) {
    const record::ColumnBatch columns = decode_key(stream, stream.schema.dedup_key, parts);
    std::string id;
    if (!record::typed_key(key_schema_, columns, 0, id)) return {};
    id += record::distinct_part(stream.schema, event);
    return TRY(note("INSERT OR IGNORE INTO live_ids VALUES (?1, 0)"))->run(store::Value::of_blob(id));
}

std::string PastShard::id_of(ObjectId stream, PartitionNo partition, const record::Record& event) {
    Applier::Stream& copy = *applier_->streams_.at(stream);
    const record::Schema& schema = copy.def->schema;
    std::string padded(event.value), id;
    padded.append(record::JsonDecoder::padding_bytes, '\0');
    record::StoredEvent stored = record::stored_event(event, partition);
    stored.bytes = std::string_view(padded).substr(0, event.value.size());
    record::ColumnBatch columns;
    columns.reset(schema);
    copy.decoder.decode_stored(schema, stored, columns);
    if (stored.is_tombstone() || !record::typed_key(schema, columns, 0, id)) return {};
    id += record::distinct_part(schema, event.value);
    return id;
}

Result<bool> PastShard::is_live_id(std::string_view id) {
    if (id.empty()) return false;
    store::Statement& find = *TRY(note("SELECT 1 FROM live_ids WHERE id = ?1 AND NOT is_own"));
    find.bind(1, store::Value::of_blob(id));
    const bool is_found = TRY(find.step());
    find.reset();
    return is_found;
}

Result<std::int64_t> PastShard::forget_missing_with_live_ids(ObjectId stream) {
    const std::int64_t before = TRY(count_missing());
    store::Statement& forget = *TRY(note("DELETE FROM missing WHERE key = ?1"));
    const auto rows = TRY(notes_->prepare(concat("SELECT ", missing_event_columns, ", key FROM missing")));
    while (TRY(rows->step())) {
        const std::string id =
            id_of(stream, static_cast<PartitionNo>(rows->column(0).integer), missing_event_of(*rows));
        const std::string key(rows->column(7).text);
        if (TRY(is_live_id(id))) TRY(forget.run(blob_unless_null(true, key)));
    }
    return before - TRY(count_missing());
}

Result<std::int64_t> PastShard::drop_live_ids(UndoResend& step, ObjectId stream) {
    const record::BatchView batch = TRY(record::read_batch(step.batch));
    auto records = TRY(record::RecordIterator::open(batch, limits::batch_bytes_max));
    record::BatchBuilder builder;
    std::int64_t dropped = 0;
    for (record::Record one; TRY(records.next(one));) {
        const std::string id = id_of(stream, step.partition, one);
        if (TRY(is_live_id(id)))
            dropped++;
        else
            builder.add_record(one, one.timestamp_ms);
    }
    const bool is_empty = builder.empty();
    if (!is_empty) builder.finish(0, 0, record::Codec::none, batch.reader());
    step.batch = is_empty ? std::string() : builder.take();
    return dropped;
}

Status PastShard::note_sent_ids(const UndoResend& step, ObjectId stream) {
    store::Statement& put = *TRY(note("INSERT OR REPLACE INTO live_ids VALUES (?1, 1)"));
    auto records = TRY(record::RecordIterator::open(TRY(record::read_batch(step.batch)), limits::batch_bytes_max));
    for (record::Record one; TRY(records.next(one));)
        if (const std::string id = id_of(stream, step.partition, one); !id.empty())
            TRY(put.run(store::Value::of_blob(id)));
    return {};
}

Result<bool> PastShard::is_live_key(std::string_view key) {
    store::Statement& find = *TRY(note("SELECT 1 FROM live WHERE key = ?1"));
    find.bind(1, blob_unless_null(true, key));
    const bool is_found = TRY(find.step());
    find.reset();
    return is_found;
}

Status PastShard::keep_missing(std::string_view key, PartitionNo partition, const record::Record& event) {
    return TRY(note("INSERT OR REPLACE INTO missing VALUES (?, ?, ?, ?, ?, ?, ?, ?)"))
        ->run(blob_unless_null(true, key), partition, event.offset, static_cast<int>(event.reader), event.timestamp_ms,
              blob_unless_null(event.has_key, event.key), blob_unless_null(event.has_value, event.value),
              blob_unless_null(true, event.headers));
}

Result<std::int64_t> PastShard::count_missing() {
    const auto count = TRY(notes_->prepare("SELECT count(*) FROM missing"));
    TRY(count->step());
    return count->column(0).integer;
}

// A compacted stream gets only the last event of a key, and only if that one is missing.
Result<PastShard::Missing> PastShard::find_missing_events(ObjectId stream, const std::vector<std::int64_t>& from,
                                                          const FindOffsets& find) {
    const bool goes_by_keys = applier_->streams_.at(stream)->def->schema.needs_keys();
    const std::vector<std::int64_t> ends = end_offsets(stream);
    bool has_keys = false;
    const auto compare = [&](PartitionNo p, log::OffsetRange range) -> Status {
        std::int64_t count = 0;
        TRY(for_each_record(stream, p, range, [&count](const record::Record&) {
            count++;
            return Status();
        }));
        const auto live = count == 0 ? std::nullopt : TRY(find(p, range, count));
        if (!live && !has_keys) return {};
        return for_each_record(stream, p, range, [&](const record::Record& one) -> Status {
            const bool is_missing = live && !std::ranges::binary_search(*live, one.offset);
            if (!goes_by_keys) return is_missing ? keep_missing(concat(p, ' ', one.offset), p, one) : Status();
            has_keys = has_keys || is_missing;
            if (is_missing && one.has_value) return keep_missing(one.key, p, one);
            return TRY(note("DELETE FROM missing WHERE key = ?1"))->run(blob_unless_null(true, one.key));
        });
    };
    for (std::size_t p = 0; p < ends.size(); p++)
        for (std::int64_t at = from.at(p); at < ends[p]; at += compared_offsets)
            TRY(compare(static_cast<PartitionNo>(p), {at, std::min(at + compared_offsets, ends[p])}));
    const std::int64_t all = TRY(count_missing());
    if (goes_by_keys) TRY(notes_->exec("DELETE FROM missing WHERE key IN (SELECT key FROM live)"));
    const std::int64_t left = TRY(count_missing());
    return Missing{left, all - left};
}

// A row comes back as the event that made it, which also has the members that no column reads. If that has expired,
// an event is made from the row.
Result<PastShard::Missing> PastShard::find_missing_rows(ObjectId table) {
    const std::vector<ViewColumn>& columns = applier_->views_.at(table)->plan.columns;
    bool has_any = false;
    TRY(for_each_row(table, [&](std::string_view, const std::vector<store::Value>& row) -> Status {
        const std::string key = key_of_row(table, row), values = row_of_change(row, columns);
        if (TRY(is_live_key(key))) return {};
        has_any = true;
        return TRY(note("INSERT INTO absent VALUES (?1, ?2)"))
            ->run(store::Value::of_blob(key), store::Value::of_blob(values));
    }));
    if (!has_any) return Missing();
    store::Statement& same = *TRY(note("SELECT 1 FROM absent WHERE key = ?1 AND row = ?2"));
    TRY(for_each_change(
        table, [&](PartitionNo p, const record::Record& change, const std::string& key, const auto& values) -> Status {
            const std::string row = row_of_change(values, columns);
            same.bind(1, store::Value::of_blob(key));
            same.bind(2, store::Value::of_blob(row));
            const bool is_same = TRY(same.step()) && values.back().integer == 0;
            same.reset();
            return is_same ? keep_missing(key, p, change) : Status();
        }));
    TRY(notes_->exec("DELETE FROM absent WHERE key IN (SELECT key FROM missing)"));
    Missing missing;
    const auto rest = TRY(notes_->prepare("SELECT key, row FROM absent"));
    while (TRY(rest->step()))
        missing.altered += TRY(keep_row_as_event(table, rest->column(0).text, rest->column(1).text)) ? 0 : 1;
    missing.count = TRY(count_missing());
    return missing;
}

// Returns whether the event gives exactly that row.
Result<bool> PastShard::keep_row_as_event(ObjectId table, std::string_view key, std::string_view row) {
    Applier::Stream& stream = *applier_->streams_.at(table);
    const record::Schema& schema = stream.def->schema;
    std::vector<store::Value> values;
    TRY(read_row(row, values));
    std::vector<PlacedValue> placed;
    for (std::size_t c = 0; c < values.size(); c++) {
        if (schema.columns[c].source != record::ColumnSource::value) continue;
        placed.push_back({schema.columns[c].path, {}});
        append_json_value(placed.back().json, schema.columns[c], values[c]);
    }
    std::string event = json_with(placed);
    event.reserve(event.size() + record::JsonDecoder::padding_bytes);
    record::DecodedEvents decoded;
    stream.decoder.decode(schema, record::BodyShape::json, event, moment_ms_, {}, nullptr, decoded);
    if (decoded.raw.size() != 1) return false;
    std::vector<std::string> scratch(values.size());
    for (std::size_t c = 0; c < values.size(); c++)
        values[c] = cell_value(schema.columns[c], decoded.columns, c, 0, scratch[c]);
    if (key_of_row(table, values) != key) return false;
    const std::int64_t time_ms = decoded.columns.event_time_ms[0];
    const record::Slice record_key = decoded.key[0];
    const record::Record made{0,
                              record::is_stamped(time_ms) ? moment_ms_ : time_ms,
                              record_key.size > 0,
                              std::string_view(decoded.columns.bytes).substr(record_key.offset, record_key.size),
                              true,
                              event,
                              std::string_view("\0", 1),
                              decoded.reader};
    TRY(keep_missing(key, std::max(decoded.partition[0], 0), made));
    return row_of_change(values, stream.flow->plan.columns) == row;
}

Result<std::int64_t> PastShard::forget_missing(PartitionNo partition, log::OffsetRange offsets) {
    if (offsets.from >= offsets.to) return 0;
    const std::int64_t before = TRY(count_missing());
    TRY(notes_->run("DELETE FROM missing WHERE partition = ?1 AND \"offset\" >= ?2 AND \"offset\" < ?3", partition,
                    offsets.from, offsets.to));
    return before - TRY(count_missing());
}

bool PastShard::has_dead_letters(ObjectId stream) const {
    const log::PartitionLog& letters = *applier_->streams_.at(stream)->dead;
    return letters.start_offset() < letters.end_offset();
}

bool PastShard::loses_deleted_events(ObjectId flow) const {
    const auto view = applier_->views_.find(flow);
    return view != applier_->views_.end() && view->second->rows && view->second->rows->reads_clock();
}

Status PastShard::send_missing(const std::function<Status(UndoResend&&)>& send) {
    const auto rows = TRY(notes_->prepare(concat("SELECT ", missing_event_columns, " FROM missing ORDER BY 1, 2")));
    record::BatchBuilder builder;
    UndoResend step;
    record::Record event;
    const auto flush = [&]() -> Status {
        if (builder.empty()) return {};
        builder.finish(0, 0, record::Codec::none, event.reader);
        step.batch = builder.take();
        return send(std::exchange(step, {}));
    };
    while (TRY(rows->step())) {
        const auto partition = static_cast<PartitionNo>(rows->column(0).integer);
        const record::Record next = missing_event_of(*rows);
        if (partition != step.partition || next.reader != event.reader ||
            builder.bytes() + next.value.size() > record::batch_bytes_target)
            TRY(flush());
        event = next;
        if (builder.empty()) step.former.from = event.offset;
        step.former.to = event.offset + 1;
        step.partition = partition;
        builder.add_record(event, event.timestamp_ms);
    }
    return flush();
}

}  // namespace weir::apply
