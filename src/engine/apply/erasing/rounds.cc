// The part of Applier::Rewrites that collects the DELETEs of a table's keys in rounds (definitions/erased_keys.h).
#include "apply/erasing/purge.h"
#include "apply/erasing/rewrites.h"
#include "apply/flows/flows.h"
#include "base/number_text.h"
#include "base/wire.h"
#include "definitions/erased_keys.h"
#include "definitions/tables.h"
#include "durable/field_sampler.h"

#include <algorithm>
#include <utility>

namespace weir::apply {

namespace {

constexpr const char* list_key_sql = "REPLACE INTO _erased_keys VALUES (?1, ?2, ?3, ?4, ?5)";

std::string ends_at(std::int64_t offset) {
    std::string ends;
    WireWriter(ends).i64(offset);
    return ends;
}

// Returns the records of the DELETEs that the open round is to erase.
std::vector<log::ObjectPut> deletions_in(const ErasureRound& round, const ObjectMap& objects) {
    std::vector<log::ObjectPut> found;
    if (!round.is_open()) return found;
    for (const auto& [name, deletion] : objects_of(objects, *find_catalog_kind(deletion_kind_name))) {
        const bool is_pending = leading_number<std::uint64_t>(name) > round.erased_before.value ||
                                leading_number<std::int64_t>(deletion->body[5]) == open_round_idx;
        if (is_pending &&
            round.tables.contains(ObjectId::from_packed(leading_number<std::uint64_t>(deletion->body[4]))))
            found.push_back({deletion_kind_name, std::string(name), deletion->body});
    }
    return found;
}

}  // namespace

// Returns the open round, which then has the table and so many more keys.
Result<ErasureRound> Applier::Rewrites::join_round(Stream& table, std::size_t keys, std::int64_t append_ms) {
    const record::Stream& def = *table.def;
    ErasureRound round = ErasureRound::of(self_.objects_.all());
    if (!round.is_open()) {
        round.since_ms = append_ms;
        round.erased_before = self_.purge_->last_deletion();
    }
    // From here on, the checkpoint says that the table's changes no longer give its rows.
    if (round.tables.insert(def.id).second) {
        TRY(self_.flush_logs());
        for (PartitionNo p = 0; p < std::ssize(table.partitions); p++) {
            if (table.partition(p).state().segments.empty()) continue;
            TRY(table.partition(p).seal());
            table.partition(p).rewrites().removals++;
            show({def.id, p});
        }
    }
    table.cut_by_max_ms = std::max(table.cut_by_max_ms, append_ms);
    self_.touch(table);
    round.keys += keys;
    round.last_deletion = self_.applied();
    TRY(self_.change_objects(self_.objects_.put(round.put(), append_ms)));
    if (!self_.writes_rows()) return round;
    TRY(self_.database_->begin());
    TRY(self_.database_->run("INSERT OR IGNORE INTO _erased_from VALUES (?1, ?2, ?3)", def.id.packed(), def.version,
                             def.statement));
    return round;
}

Status Applier::Rewrites::hide_keys(const log::Erase& erase, std::int64_t append_ms) {
    Stream& table = *self_.streams_.at(erase.flow);
    const ErasureRound round = TRY(join_round(table, erase.row_keys.size(), append_ms));
    if (self_.writes_rows()) {
        const std::string ends = ends_at(table.partition(0).end_offset());  // a table has one partition
        const auto insert = TRY(self_.database_->prepare(list_key_sql));
        for (const std::string& key : erase.row_keys)
            TRY(insert->run(erase.flow.packed(), self_.applied().value, store::Value::of_blob(key), erase.version,
                            store::Value::of_blob(ends)));
    }
    return round.keys < round_keys_max ? Status() : close_round(append_ms);
}

// The leader closes the round, also if it is full, so that readers have a moment to get the tombstones.
Status Applier::Rewrites::hide_history(const log::Erase& tombstones, std::span<const log::BatchSection* const> batches,
                                       std::int64_t append_ms) {
    const ObjectId id = tombstones.flow;
    if (!self_.streams_.contains(id)) return {};  // it was dropped, and its changes with it
    Stream& table = *self_.streams_.at(id);
    std::vector<std::pair<std::string, std::int64_t>> found;
    for (const log::BatchSection* batch : batches) {
        if (batch->stream != id || batch->partition != 0 || batch->base_offset >= tombstones.changes.to ||
            batch->base_offset + batch->count <= tombstones.changes.from)
            continue;
        TRY(find_tombstones(*table.def, batch->batch, tombstones.changes, [&](std::string_view key, std::int64_t at) {
            found.emplace_back(key, at);
            return Status();
        }));
    }
    self_.purge_->note_removed(id);
    TRY(join_round(table, found.size(), append_ms));
    if (self_.writes_rows()) {
        const auto insert = TRY(self_.database_->prepare(list_key_sql));
        for (const auto& [key, offset] : found)
            TRY(insert->run(id.packed(), open_round_idx, store::Value::of_blob(key), table.def->version,
                            store::Value::of_blob(ends_at(offset))));
    }
    return self_.purge_->list({deletion_kind_name,
                               "",
                               {tombstones.author.key, table.def->name, tombstones.author.text,
                                std::to_string(found.size()), std::to_string(id.packed())}},
                              append_ms, /*is_change=*/false);
}

// A build reads the table's changes, and how far it is differs between replicas.
bool Applier::Rewrites::waits_for_build(ObjectId table) const {
    const auto found = self_.views_.find(table);
    return found != self_.views_.end() && self_.flows_->is_needed_by_build(*found->second);
}

bool Applier::Rewrites::can_close(const ErasureRound& round) const {
    return !std::ranges::all_of(round.tables, [this](ObjectId table) { return waits_for_build(table); });
}

// A consumer group that is behind would never learn of the deletions without their tombstones.
Status Applier::Rewrites::give_tombstones_to_round(ObjectId table) {
    if (!self_.writes_rows()) return {};
    const std::int64_t taken = self_.consumer_groups_.has_offsets_in(table) ? 0 : 1;
    ViewDatabase& database = *self_.database_;
    TRY(database.begin());
    const std::string waiting =
        concat(" FROM _erased_keys WHERE stream = ", table.packed(), " AND idx = ", open_round_idx);
    const auto rows = TRY(database.prepare("SELECT key, version, ends" + waiting));
    const auto insert = TRY(database.prepare(list_key_sql));
    while (TRY(rows->step())) {
        const std::string key(rows->column(0).text), ends = ends_at(WireReader(rows->column(2).text).i64() + taken);
        TRY(insert->run(table.packed(), self_.applied().value, store::Value::of_blob(key), rows->column(1).integer,
                        store::Value::of_blob(ends)));
    }
    return database.exec("DELETE" + waiting);
}

// Its removals have no offsets. The rewrite finds those by the keys.
Status Applier::Rewrites::close_round(std::int64_t append_ms) {
    const ErasureRound round = ErasureRound::of(self_.objects_.all());
    // Later deletions overtake those that wait for a build, so their own index no longer says when they are done.
    for (log::ObjectPut& deletion : deletions_in(round, self_.objects_.all())) {
        const ObjectId table = ObjectId::from_packed(leading_number<std::uint64_t>(deletion.body[4]));
        const bool waits = waits_for_build(table);
        if (waits != deletion.body[5].empty()) continue;
        deletion.body[5] = waits ? std::to_string(open_round_idx) : std::to_string(self_.applied().value);
        TRY(self_.change_objects(self_.objects_.put(deletion, append_ms)));
    }
    if (!can_close(round)) return {};
    TRY(self_.flush_logs());
    ErasureRound next{round.last_deletion, self_.applied()};
    for (const ObjectId table : round.tables) {
        if (waits_for_build(table)) {
            next.tables.insert(table);
            next.keys = round.keys;
            next.since_ms = append_ms;
            next.erased_before = self_.applied();
            continue;
        }
        TRY(give_tombstones_to_round(table));
        if (!self_.streams_.contains(table)) continue;
        Stream& stream = *self_.streams_.at(table);
        for (PartitionNo p = 0; p < std::ssize(stream.partitions); p++) {
            if (stream.partition(p).state().segments.empty()) continue;
            TRY(stream.partition(p).seal());
            add(stream, p, {0, self_.applied(), {}}, append_ms);
        }
        self_.purge_->note_removed(table);
        // The name of a member may be personal data, and the sample does not know which changes had it.
        self_.fields_->forget(table);
        self_.fields_->emptied().insert(table);
        self_.exec_later(concat("DELETE FROM _fields WHERE stream = ", table.packed()));
    }
    self_.purge_->want_deletion_round();
    return self_.change_objects(self_.objects_.put(next.put(), append_ms));
}

// view.db may be ahead after a crash, and so have the keys of later rounds.
Result<std::shared_ptr<const log::HiddenRecords>> Applier::Rewrites::hidden_in(const Place& place) const {
    const std::vector<log::Removal>& waiting = find(place)->rewrites().waiting;
    const auto last = std::find_if(waiting.rbegin(), waiting.rend(),
                                   [](const log::Removal& one) { return !one.is_compaction() && one.offsets.empty(); });
    if (last == waiting.rend()) return std::shared_ptr<const log::HiddenRecords>();
    const SelectRows select = [this](const std::string& sql, const auto& on_row) -> Status {
        const auto rows = TRY(self_.database_->prepare(sql));
        for (std::vector<store::Value> row(static_cast<std::size_t>(rows->columns())); TRY(rows->step()); on_row(row))
            for (std::size_t c = 0; c < row.size(); ++c)
                row[c] = rows->column(static_cast<int>(c));
        return {};
    };
    HiddenChanges hidden = TRY(read_hidden_changes(select, place.first, last->index));
    return hidden[place.second];
}

std::optional<std::int64_t> Applier::open_round_ms() const {
    const ErasureRound round = ErasureRound::of(objects_.all());
    if (!recovered_ || paused_ || !rewrites_->can_close(round)) return std::nullopt;
    return round.keys < round_keys_max ? round.since_ms : round.since_ms - erasure_round_ms;
}

}  // namespace weir::apply
