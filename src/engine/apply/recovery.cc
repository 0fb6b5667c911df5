// Opening a shard at its checkpoint, before the log after it is replayed.
#include "apply/activity_tables.h"
#include "apply/applier.h"
#include "apply/detail/state.h"
#include "apply/field_sampler.h"
#include "apply/flows/build.h"
#include "apply/purge.h"
#include "apply/registry.h"
#include "apply/resent.h"
#include "apply/tables.h"
#include "base/wire.h"
#include "dedup/run.h"
#include "obs/log.h"
#include "sql/statement.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <functional>
#include <set>
#include <utility>

namespace weir::apply {
namespace {

// Every record of one kind, by id.
template <class Record>
Result<std::vector<std::pair<ObjectId, Record>>> read_records(stream::StateStore& state, char kind) {
    std::vector<std::pair<ObjectId, Record>> records;
    TRY(scan_state(state, std::string(1, kind), [&](std::string_view key, std::string_view value) -> Status {
        const ObjectId id = TRY(id_of_key(key));
        records.emplace_back(id, TRY(Record::decode(value)));
        return {};
    }));
    return records;
}

// SQLite reads a page that the end of its file cuts in two as if zeros stood behind the cut, and answers with them. A
// page that is not there at all it takes from its log, or says that it is gone.
Status cut_to_whole_pages(os::Disk& disk, const std::string& path) {
    constexpr std::uint64_t page_bytes_at = 16;
    auto file = disk.open(path, os::OpenMode::write);
    if (!file) return file.error().code == Errc::not_found ? Status() : Status(file.error());
    be16 stored;
    std::array<char, sizeof stored> bytes{};
    if (TRY(file.value()->read_at(page_bytes_at, bytes)) < bytes.size()) return {};
    std::memcpy(&stored, bytes.data(), sizeof stored);
    const std::uint64_t page_bytes = stored == 1 ? 65'536 : static_cast<std::uint16_t>(std::int16_t{stored});
    const std::uint64_t size = TRY(file.value()->size());
    if (page_bytes == 0 || size % page_bytes == 0) return {};
    obs::log(obs::Level::error, "database_cut_short", {{"file", path}, {"bytes", std::to_string(size)}});
    return file.value()->truncate(size - size % page_bytes);
}

}  // namespace

Status Applier::recover() {
    TRY(disk_.make_dirs(options_.dir + "/streams"));
    std::string engine = store::Database::engine_version();
    const auto applied = TRY(state_.get(applied_key));
    if (applied) {
        const auto record = TRY(AppliedRecord::decode(*applied));
        applied_ = checkpointed_ = record.index;
        counters_.checkpoint_index = checkpointed_.value;
        applied_term_ = record.term;
        last_append_ms_ = record.append_time_ms;
        after_gap_ms_ = record.after_gap_ms;
        leaps_ = record.leaps;
        history_ = record.history;
        shown_history_.set(std::make_shared<log::History>(history_));
        history_end_ = history_.end.value;
        present_.format = record.format;
        engine = record.engine;
    }
    TRY(objects_.recover(state_, present_.format));
    purge_->recover();
    TRY(recover_streams());
    TRY(recover_views(engine));
    TRY(recover_catalog());
    producers_.track_changes();
    TRY(scan_state(state_, log::producers_key, std::bind_front(&log::Producers::restore, &producers_)));
    TRY(consumer_groups_.recover(state_));
    TRY(staging_.recover(state_));
    TRY(open_database());
    TRY(flows_->find_seeds());
    // Before any file is removed: what looks unlisted may be listed in the part that is missing.
    TRY(may_start({.dir = options_.dir,
                   .wal_dir = options_.wal_dir,
                   .log_end = options_.last_at_start,
                   .log_checkpoint = options_.wal_checkpoint,
                   .checkpoint = checkpointed_,
                   .rows = rows_index_,
                   .engine = engine,
                   .has_views = std::ranges::any_of(views_, [](const auto& view) { return !view.second->stopped(); }),
                   .is_restored = is_restored_at(disk_, options_.dir, checkpointed_)}));
    if (const std::string now = store::Database::engine_version(); engine != now) {
        obs::log(obs::Level::warning, "sqlite_version_changed",
                 {{"checkpoint", engine},
                  {"now", now},
                  {"what", "views keep their rows; to recompute them, DROP and CREATE the views"}});
    }
    TRY(recover_known_ids());
    return remove_unlisted_files();
}

Status Applier::recover_streams() {
    auto records = TRY(read_records<StreamRecord>(state_, 's'));
    // Most of many streams have few of their folders: each that is looked for in vain takes its time at every start.
    const auto folders = TRY(disk_.list(options_.dir + "/streams"));
    const log::Leaps leaps = log::followed(leaps_, last_append_ms_);
    for (auto& [id, record] : records) {
        const sql::Statement parsed = TRY(
            prefixed(sql::parse(record.statement), "the definition of stream ", record.name, " in the checkpoint: "));
        const auto* create = std::get_if<sql::CreateStream>(&parsed);
        if (create == nullptr || static_cast<std::size_t>(create->schema.partitions) != record.partitions.size()) {
            return make_error(Errc::corrupt, "the checkpoint's record of stream ", record.name,
                              " contradicts its definition");
        }
        const auto def = stream_of({id, record.version, record.name, record.statement}, *create, record.created_at_ms);
        def->schema.registered = TRY(schemas_of_stream(find_in(objects_.snapshot()), id));

        auto stream = std::make_unique<Stream>();
        stream->def = def;
        stream->dir = stream_dir(options_.dir, id);
        static_cast<StreamProgress&>(*stream) = static_cast<const StreamProgress&>(record);
        stream->changed = false;
        std::vector<std::string> inside;
        if (std::ranges::binary_search(folders, id.file_text())) inside = TRY(disk_.list(stream->dir));
        const auto is_there = [&](const std::string& dir) {
            return std::ranges::binary_search(inside, dir.substr(stream->dir.size() + 1));
        };
        const auto open_log = [&](PartitionNo p,
                                  const log::PartitionState& state) -> Result<std::unique_ptr<log::PartitionLog>> {
            const std::string dir = partition_dir(options_.dir, def->id, p);
            if (state.segments.empty() && !is_there(dir))
                return log::PartitionLog::begin(disk_, dir, state, partition_options(*def));
            return log::PartitionLog::open(disk_, dir, state, partition_options(*def), options_.can_get_copy);
        };
        for (std::size_t p = 0; p < record.partitions.size(); p++) {
            stream->partitions.push_back(TRY(prefixed(open_log(static_cast<PartitionNo>(p), record.partitions[p]),
                                                      "partition ", p, " of stream ", record.name, ": ")));
            stream->known.push_back({record.ids_from[p], record.partitions[p].end_offset});
        }
        stream->dead =
            TRY(prefixed(open_log(dead_letter_partition, record.dead), "dead letters of stream ", record.name, ": "));
        const std::string journal_dir = stream->dir + "/journal";
        if (record.journal.files.empty() && !is_there(journal_dir)) {
            stream->journal = log::Journal::begin(disk_, journal_dir, record.journal, journal_options(*def));
        } else {
            stream->journal =
                TRY(prefixed(log::Journal::open(disk_, journal_dir, record.journal, journal_options(*def)),
                             "journal of stream ", record.name, ": "));
        }
        stream->had_runs = is_there(stream->dir + "/dedup");

        stream->arrivals = {record.first_arrival_ms, record.last_arrival_ms, leaps};
        for (auto& ids : record.waiting_ids) {
            recent_ids_ += ids.entries.size();
            for (const auto& entry : ids.entries) {
                auto& known = stream->known[static_cast<std::size_t>(entry.place.partition())];
                known.to = std::max(known.from, std::min(known.to, entry.place.offset()));
            }
            stream->recent[ids.bucket] = std::move(ids.entries);
        }
        definition_bytes_ += stream->def->statement.size();
        streams_[id] = std::move(stream);
    }
    // Newest runs get their filters first; what does not fit costs a page read a look-up.
    std::vector<std::size_t> wants;
    for (const auto& [id, record] : records) {
        std::size_t bytes = 0;
        for (const auto& run : record.runs)
            bytes += dedup::fences_bytes(run.count) + dedup::filter_bytes(run.count);
        wants.push_back(bytes);
    }
    const std::size_t kept_bytes =
        dedup::run_memory_level(dedup::run_memory(options_.dedup_memory).kept_bytes, std::move(wants));
    for (const auto& [id, record] : records) {
        auto& stream = *streams_.at(id);
        stream.runs = TRY(prefixed(dedup::open_runs(disk_, stream.dir + "/dedup", record.runs, kept_bytes),
                                   "dedup index of stream ", record.name, ": "));
        for (const auto& run : stream.runs)
            repair_wanted_ = repair_wanted_ || run->is_damaged();
        repair_wanted_ = repair_wanted_ || stream.id_change.is_pending();
        counters_.id_changes_waiting += stream.id_change.is_pending() ? 1 : 0;
        TRY(forget_missing_past_runs(stream));
    }
    return {};
}

Status Applier::recover_views(const std::string& engine) {
    std::map<ObjectId, ViewRecord> records;
    std::map<ObjectId, const std::vector<ObjectId>*> sources;
    for (auto& [id, record] : TRY(read_records<ViewRecord>(state_, 'v')))
        sources.emplace(id, &records.emplace(id, std::move(record)).first->second.sources);
    for (const ObjectId id : sources_first(sources)) {
        const ViewRecord& record = records.at(id);
        TRY(prefixed(flows_->recover(id, record), flow_kind_name(record.kind), " ", record.name, ": "));
        View& view = *views_.at(id);
        const std::string now = view.engines;
        view.engines = record.engines.empty() ? engine : record.engines;
        view.changed = !view.engines.ends_with(now);
        if (view.changed) view.engines += ", " + now;
    }
    for (const auto& [id, record] : records) {
        if (!record.is_replacement) continue;
        View& view = *views_.at(id);
        const auto old = std::ranges::find_if(views_, [&view](const auto& other) {
            return other.first != view.id && compare_names(other.second->name, view.name) == 0;
        });
        if (old == views_.end())
            return make_error(Errc::corrupt, "the checkpoint has a replacement for view ", view.name,
                              ", but not the view");
        view.replaces = old->second.get();
        view.replaces->replacement = &view;
    }
    count_builds();
    return {};
}

Status Applier::recover_catalog() {
    for (auto& [id, record] : TRY(read_records<CatalogRecord>(state_, 'c'))) {
        const bool is_stream = record.kind == log::ObjectKind::stream;
        ++catalog_counts_[is_stream ? 0 : 1];
        names_[record.name].push_back(id);
        if (is_stream ? !streams_.contains(id) : !views_.contains(id)) loose_.insert(id);
        catalog_[id] = std::move(record);
    }
    std::vector<NameMap<record::StreamPtr>::Entry> streams;
    for (const auto& [id, stream] : streams_)
        if (!id.is_null()) streams.push_back({stream->def->name, stream->def});
    present_.streams = NameMap<record::StreamPtr>(std::move(streams));
    for (const auto& [id, view] : views_)
        tell_view(*view);
    return {};
}

// Files in the shard's own folders that no checkpoint lists: what a crash left. Names that are not ours stay.
Status Applier::remove_unlisted_files() {
    const auto folders = TRY(disk_.list(options_.dir + "/streams"));
    std::set<std::string> known;
    for (const auto& [id, stream] : streams_)
        known.insert(id.file_text());
    for (const auto& name : folders) {
        const auto split = name.find('_');
        const bool ours = split != std::string::npos && split > 0 && split + 1 < name.size() &&
                          name.find_first_not_of("0123456789_") == std::string::npos;
        if (ours && !known.contains(name)) TRY(disk_.remove_tree(options_.dir + "/streams/" + name));
    }
    for (const auto& [id, stream] : streams_)
        if (stream->had_runs) TRY(dedup::remove_unlisted_runs(disk_, stream->dir + "/dedup", stream->all_runs()));
    return {};
}

Status Applier::open_database() {
    const std::string path = options_.dir + "/view.db";
    TRY(cut_to_whole_pages(disk_, path));
    store::DatabaseOptions database = options_.database;
    if (database.wait_for_disk_space) {
        database.wait_for_disk_space = [this, wait = options_.database.wait_for_disk_space] {
            hold_readers(false);  // the log cannot be emptied before there is room
            return wait();
        };
    }
    database_ = TRY(store::Database::open(path, database));
    for (const char* ddl : {tables_ddl, group_tables_ddl, transaction_tables_ddl, resent_ddl, activity_ddl, fields_ddl})
        TRY(database_->exec(ddl));
    auto read = TRY(database_->prepare("PRAGMA user_version"));
    const bool is_told = TRY(read->step()) && read->column(0).integer == tables_version;
    read.reset();
    // It would write each time, also on a full disk.
    if (!is_told) TRY(database_->exec(concat("PRAGMA user_version = ", tables_version)));
    read = TRY(database_->prepare("SELECT idx FROM _applied"));
    if (TRY(read->step())) rows_index_ = LogIndex(static_cast<std::uint64_t>(read->column(0).integer));
    read.reset();
    put_applied_ =
        TRY(database_->prepare("INSERT INTO _applied VALUES (1, ?1, ?2) ON CONFLICT DO UPDATE SET idx = excluded.idx, "
                               "append_time = excluded.append_time"));
    put_ends_ = TRY(database_->prepare("INSERT OR REPLACE INTO _ends VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7)"));
    put_rewrites_ = TRY(database_->prepare("INSERT OR REPLACE INTO _rewrites VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8)"));
    put_journal_ = TRY(database_->prepare("INSERT OR REPLACE INTO _journals VALUES (?1, ?2)"));
    put_known_ids_ = TRY(database_->prepare("INSERT OR REPLACE INTO _known_ids VALUES (?1, ?2)"));
    put_last_event_ = TRY(database_->prepare("INSERT OR REPLACE INTO _last_events VALUES (?1, ?2)"));
    put_bad_times_ = TRY(database_->prepare("INSERT OR REPLACE INTO _bad_times VALUES (?1, ?2)"));
    put_counters_ = TRY(database_->prepare("INSERT OR REPLACE INTO _counters VALUES (?1, ?2, ?3, ?4, ?5)"));
    // No number of rows: triggers of the view's table count them (tables.h).
    put_view_ = TRY(database_->prepare(
        "INSERT INTO _views VALUES (?1, coalesce(?2, 0), ?3, ?4, ?5, ?6, ?7) ON CONFLICT DO UPDATE SET "
        "row_count = coalesce(?2 - coalesce((SELECT rows FROM _erased_rows WHERE view = ?1), 0), row_count), "
        "seen = excluded.seen, filtered = excluded.filtered, "
        "windowed = excluded.windowed, late = excluded.late, open_groups = excluded.open_groups"));
    put_unmatched_ = TRY(database_->prepare("UPDATE _flows SET unmatched = ?2 WHERE id = ?1"));
    put_watermark_ = TRY(database_->prepare("INSERT OR REPLACE INTO _watermarks VALUES (?1, ?2, ?3, ?4, ?5)"));
    put_window_ = TRY(database_->prepare("INSERT OR REPLACE INTO _windows VALUES (?1, ?2, ?3, ?4)"));
    delete_window_ = TRY(database_->prepare("DELETE FROM _windows WHERE view = ?1 AND window_start = ?2"));
    visible_ = applied_.value;
    return {};
}

}  // namespace weir::apply
