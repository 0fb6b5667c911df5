// Opening a shard at its checkpoint, before the log after it is replayed.
#include "apply/applier.h"
#include "apply/detail/state.h"
#include "apply/disk_space.h"
#include "apply/erasing/purge.h"
#include "apply/flows/build.h"
#include "apply/ids/dedup_ids.h"
#include "dedup/run.h"
#include "definitions/registry.h"
#include "definitions/tables.h"
#include "obs/log.h"
#include "sql/stream_statements.h"

#include <algorithm>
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

}  // namespace

Status Applier::recover() {
    TRY(disk_.make_dirs(options_.dir + "/streams"));
    std::string engine = store::Database::engine_version();
    AppliedRecord record;
    if (const auto applied = TRY(state_.get(applied_key))) {
        record = TRY(AppliedRecord::decode(*applied));
        position_.restore(record);
        checkpoints_.restore(record.index);
        counters_.checkpoint_index = checkpoints_.durable().value;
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
    TRY(database_->open());
    visible_ = applied().value;
    TRY(flows_->find_seeds());
    // Before any file is removed: what looks unlisted may be listed in the part that is missing.
    TRY(may_start({.dir = options_.dir,
                   .wal_dir = options_.wal_dir,
                   .log_end = options_.last_at_start,
                   .log_checkpoint = options_.wal_checkpoint,
                   .checkpoint = checkpoints_.durable(),
                   .rows = database_->index_at_start(),
                   .engine = engine,
                   .has_views = std::ranges::any_of(views_, [](const auto& view) { return !view.second->stopped(); }),
                   .is_restored = is_restored_at(disk_, options_.dir, checkpoints_.durable())}));
    if (const std::string now = store::Database::engine_version(); engine != now) {
        obs::log(obs::Level::warning, "sqlite_version_changed",
                 {{"checkpoint", engine},
                  {"now", now},
                  {"what", "views keep their rows; to recompute them, DROP and CREATE the views"}});
        // This version evaluates all that follows, so it may replay that after a crash before the next checkpoint.
        record.engine = now;
        TRY(state_.commit({{std::string(applied_key), record.encode()}}));
    }
    // The replay writes rows again, and SQLite's log cannot be emptied until it ends.
    if (database_->log_bytes() > 0) (void)has_disk_space();
    if (disk_space_->is_short()) TRY(database_->truncate_log_at_start());
    TRY(prefixed(database_->undo().roll_back(state_), options_.dir, ": "));
    TRY(flows_->overlong_texts.load(database_->connection()));
    TRY(flows_->load_unknown_zones());
    TRY(flows_->held_rows.load(database_->connection()));
    TRY(flows_->omissions.load(database_->connection()));
    for (const auto& [id, view] : views_)
        if (flows_->overlong_texts.since_ms(id) || flows_->unknown_zones.contains(id.packed()) ||
            flows_->omissions.has_any(id))
            tell_view(*view);
    TRY(ids_->recover_known_ids());
    return remove_unlisted_files();
}

Status Applier::recover_streams() {
    auto records = TRY(read_records<StreamRecord>(state_, 's'));
    // Most of many streams have few of their folders: each that is looked for in vain takes its time at every start.
    const auto folders = TRY(disk_.list(options_.dir + "/streams"));
    const log::Leaps leaps = log::followed(position_.leaps(), last_append_ms());
    for (auto& [id, record] : records) {
        const auto create = TRY(prefixed(sql::parse_as<sql::CreateStream>(record.statement),
                                         "the definition of stream ", record.name, " in the checkpoint: "));
        if (static_cast<std::size_t>(create.schema.partitions) != record.partitions.size()) {
            return make_error(Errc::corrupt, "the checkpoint's record of stream ", record.name,
                              " contradicts its definition");
        }
        const auto def = stream_of({id, record.version, record.name, record.statement}, create, record.created_at_ms);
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
        names_.count_definition_bytes(stream->def->statement.size(), 0);
        streams_[id] = std::move(stream);
    }
    return ids_->recover(records);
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
    flows_->count_builds();
    return {};
}

Status Applier::recover_catalog() {
    for (auto& [id, record] : TRY(read_records<CatalogRecord>(state_, 'c'))) {
        const bool is_stream = record.kind == log::ObjectKind::stream;
        names_.restore(id, std::move(record));
        names_.set_loose(id, is_stream ? !streams_.contains(id) : !views_.contains(id));
    }
    std::vector<NameMap<record::StreamPtr>::Entry> streams;
    for (const auto& [id, stream] : streams_)
        if (!id.is_null() && !is_restoring(stream->def->name)) streams.push_back({stream->def->name, stream->def});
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

}  // namespace weir::apply
