#include "definitions/erased_keys.h"

#include "base/limits.h"
#include "base/number_text.h"
#include "base/wire.h"
#include "definitions/claims.h"
#include "definitions/stored_stream.h"
#include "definitions/table_key.h"
#include "record/json.h"

#include <algorithm>
#include <unordered_map>
#include <utility>

namespace weir::apply {
namespace {

constexpr const char* round_name = "round";

// The keys that were erased under one version of a table's definition, each with the ends of the partitions.
struct KeysOfVersion {
    record::Stream table;
    std::unordered_map<std::string, std::vector<std::int64_t>> ends = {};
};
using ErasedKeys = std::map<std::int64_t, KeysOfVersion>;

// Decodes only the key's columns of a change, and `_deleted`.
class KeyReader {
  public:
    explicit KeyReader(const record::Stream& table) : table_(table), wanted_(table.schema.columns.size()) {
        for (const int column : table.primary_key)
            wanted_[static_cast<std::size_t>(column)] = true;
        wanted_.back() = true;
        decoder_.select(table.schema, wanted_);
    }

    // Returns its `_k`, which is valid until the next call. Null: it has none.
    const std::string* read(const record::Record& change, PartitionNo partition) {
        record::StoredEvent event = record::stored_event(change, partition);
        padded_.assign(change.value).append(record::JsonDecoder::padding_bytes, '\0');
        event.bytes = std::string_view(padded_).substr(0, change.value.size());
        columns_.reset(table_.schema);
        decoder_.decode_selected(table_.schema, event, columns_);
        if (!read_table_key(table_, columns_, 0, key_, scratch_)) return nullptr;
        append_key_integer(key_.bytes, key_.moment.time_ms);
        return &key_.bytes;
    }

    bool has_read_tombstone() const {
        const record::ColumnData& deleted = columns_.columns.back();
        return deleted.present[0] != 0 && deleted.number[0] != 0;
    }

  private:
    const record::Stream& table_;
    std::vector<bool> wanted_;
    record::JsonDecoder decoder_;
    record::ColumnBatch columns_;
    TableKey key_;
    std::string padded_, scratch_;
};

log::HiddenRecords::Test make_key_test(const std::shared_ptr<const ErasedKeys>& erased, PartitionNo partition) {
    std::vector<std::pair<const KeysOfVersion*, std::shared_ptr<KeyReader>>> readers;
    for (const auto& [version, keys] : *erased)
        readers.emplace_back(&keys, std::make_shared<KeyReader>(keys.table));
    return [erased, readers, partition](const record::Record& change) {
        return std::ranges::any_of(readers, [&](const auto& reader) {
            const std::string* const key = reader.second->read(change, partition);
            const auto& ends = reader.first->ends;
            const auto found = key == nullptr ? ends.end() : ends.find(*key);
            const auto p = static_cast<std::size_t>(partition);
            return found != ends.end() && p < found->second.size() && change.offset < found->second[p];
        });
    };
}

}  // namespace

ErasureRound ErasureRound::of(const ObjectMap& objects) {
    const ObjectBody* const body = body_in(objects, erasure_round_kind_name, round_name);
    if (body == nullptr) return {};
    const auto number = [body](std::size_t member) { return leading_number<std::uint64_t>(body->at(member)); };
    ErasureRound round{
        LogIndex(number(0)), LogIndex(number(1)), {}, number(3), leading_number<std::int64_t>(body->at(4)),
        LogIndex(number(5))};
    for (std::string_view ids = body->at(2); !ids.empty();
         ids.remove_prefix(std::min(ids.find(' '), ids.size() - 1) + 1))
        round.tables.insert(ObjectId::from_packed(leading_number<std::uint64_t>(ids)));
    return round;
}

log::ObjectPut ErasureRound::put() const {
    std::string ids;
    for (const ObjectId table : tables)
        append_all(ids, table.packed(), ' ');
    return {erasure_round_kind_name,
            round_name,
            {std::to_string(last_deletion.value), std::to_string(closed_at.value), std::move(ids), std::to_string(keys),
             std::to_string(since_ms), std::to_string(erased_before.value)}};
}

Result<HiddenChanges> read_hidden_changes(const SelectRows& select, ObjectId table, LogIndex through) {
    std::map<std::int64_t, std::string> statements;
    TRY(select(concat("SELECT version, statement FROM main._erased_from WHERE stream = ", table.packed()),
               [&statements](const std::vector<store::Value>& row) { statements[row[0].integer] = row[1].text; }));
    if (statements.empty()) return HiddenChanges();
    const auto erased = std::make_shared<ErasedKeys>();
    for (const auto& [version, statement] : statements)
        erased->emplace(version, KeysOfVersion{sql::stream_of(TRY(stored_stream("a table", statement)), statement)});
    std::vector<std::int64_t> last_ends;
    const auto add = [&](const std::vector<store::Value>& row) {
        std::vector<std::int64_t> ends(row[2].text.size() / sizeof(le64));
        WireReader in(row[2].text);
        for (std::int64_t& end : ends)
            end = in.i64();
        last_ends = std::max(last_ends, ends);
        if (const auto keys = erased->find(row[1].integer); keys != erased->end()) {
            std::vector<std::int64_t>& known = keys->second.ends[std::string(row[0].text)];
            known = std::max(known, ends);
        }
    };
    TRY(select(concat("SELECT key, version, ends FROM main._erased_keys WHERE stream = ", table.packed(),
                      " AND idx <= ", through.value),
               add));
    HiddenChanges hidden;
    for (PartitionNo p = 0; p < std::ssize(last_ends); ++p)
        hidden[p] = std::make_shared<const log::HiddenRecords>(log::HiddenRecords{
            last_ends[static_cast<std::size_t>(p)], [erased, p] { return make_key_test(erased, p); }});
    return hidden;
}

Status find_tombstones(const record::Stream& table, std::string_view batch, log::OffsetRange offsets,
                       const std::function<Status(std::string_view key, std::int64_t offset)>& on_tombstone) {
    auto records = TRY(record::RecordIterator::open(TRY(record::read_batch(batch)), limits::batch_bytes_max));
    KeyReader reader(table);
    for (record::Record change; TRY(records.next(change)) && change.offset < offsets.to;) {
        const std::string* const key = change.offset < offsets.from ? nullptr : reader.read(change, 0);
        if (key != nullptr && reader.has_read_tombstone()) TRY(on_tombstone(*key, change.offset));
    }
    return {};
}

}  // namespace weir::apply
