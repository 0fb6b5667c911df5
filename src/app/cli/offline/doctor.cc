#include "cli/offline/doctor.h"

#include "base/reason.h"
#include "cli/command.h"
#include "cli/detail/json.h"
#include "cli/offline/offline.h"
#include "dedup/run.h"
#include "definitions/tables.h"
#include "doctor/recompute.h"
#include "doctor/tables_check.h"
#include "durable/checkpoint.h"
#include "durable/group_store.h"
#include "durable/look.h"
#include "durable/object_store.h"
#include "durable/parts.h"
#include "durable/transaction_store.h"
#include "log/journal.h"
#include "log/partition.h"
#include "log/wal.h"
#include "record/batch.h"
#include "server/identity.h"
#include "sql/statement.h"
#include "store/database.h"
#include "stream/state_store.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>
#include <variant>

namespace weir::cli {
namespace {

// Names the key columns of a definition that are held as a REAL or as milliseconds, although their type has more
// digits.
std::vector<std::string> inexact_keys(const std::string& statement) {
    constexpr int real_digits = 15;
    const auto parsed = sql::parse(statement);
    const auto* create = parsed ? std::get_if<sql::CreateStream>(&parsed.value()) : nullptr;
    std::vector<std::string> names;
    if (create == nullptr) return names;
    for (const std::vector<int>* key : {&create->schema.dedup_key, &create->primary_key}) {
        for (const int index : *key) {
            const record::Column& column = create->schema.columns[static_cast<std::size_t>(index)];
            if (column.subtype == record::Subtype::microseconds ||
                (column.subtype == record::Subtype::decimal && column.precision > real_digits))
                names.push_back(column.name);
        }
    }
    return names;
}

constexpr std::uint64_t pages_at_once = 256;

constexpr const char* restore_advice = apply::lost_part_advice;

class Doctor {
  public:
    Doctor(os::Disk& disk, const std::string& data_dir) : disk_(disk), data_dir_(data_dir) {
        parts_.wal_dir = data_dir + "/wal";
    }

    std::vector<DoctorCheck> examine();

  private:
    std::string shard_folder() const { return concat("shards/", shard_.value); }
    // `found` says what a check looked at. A failure is noted, and the next check follows. `when_gone`: the advice
    // where a file is missing, if it is another.
    void note(const std::string& name, const std::string& advice, Result<std::string> found,
              const std::string& when_gone = {}) {
        if (found) {
            checks_.push_back({name, CheckResult::ok, std::move(found).value(), ""});
        } else if (found.error().reason == Reason::nothing_to_check) {
            checks_.push_back({name, CheckResult::skipped, found.error().detail, ""});
        } else {
            const bool is_gone = found.error().code == Errc::not_found && !when_gone.empty();
            std::string to_do = advice_to_look(found.error());
            if (to_do.empty()) to_do = is_gone ? when_gone : advice;
            checks_.push_back({name, CheckResult::failed, named(std::move(found).error()).detail, to_do});
        }
    }
    // Of what cannot be read where it stands without being written to.
    Result<apply::SideCopy*> copies() {
        if (!copies_) {
            copies_.emplace(TRY(apply::SideCopy::make(disk_, data_dir_)));
            temp_cleaner_.watch(copies_->folder());
        }
        return &*copies_;
    }
    Error named(Error error) const { return copies_ ? copies_->named(std::move(error)) : error; }
    Result<std::string> check_identity();
    Result<std::string> check_wal();
    Result<std::string> check_checkpoint();
    Result<std::string> check_segments(ObjectId id, const apply::StreamRecord& stream);
    Result<std::string> check_indexes(ObjectId id, const apply::StreamRecord& stream);
    Result<std::string> check_journal(ObjectId id, const apply::StreamRecord& stream);
    Result<std::string> check_runs(ObjectId id, const apply::StreamRecord& stream);
    Result<std::string> check_database();
    Result<std::string> check_parts();
    Result<std::string> check_engine();
    Result<std::string> check_tables();
    Result<std::string> check_view(ObjectId id, const apply::ViewRecord& view);
    std::string other_time() const;
    Result<std::int64_t> number_of(const std::string& sql);
    bool has_failed(const std::string& check) const;

    os::Disk& disk_;
    const std::string& data_dir_;
    ShardId shard_;
    std::string shard_dir_;
    std::vector<DoctorCheck> checks_;
    apply::Parts parts_;        // what the first checks found
    log::WalContents wal_;      // empty where it could not be read
    TempCleaner temp_cleaner_;  // of the copies
    std::optional<apply::SideCopy> copies_;
    std::unique_ptr<stream::StateStore> state_;  // null without a checkpoint
    apply::CheckpointRecords records_;
    std::unique_ptr<store::Database> database_;
};

Error nothing(const auto&... what) {
    return with_reason(Reason::nothing_to_check, make_error(Errc::not_found, what...));
}

Error corrupt(const auto&... what) {
    return make_error(Errc::corrupt, what...);
}

// What is said of a damaged file names it.
Result<std::string> in_file(const std::string& path, Result<std::string> found) {
    const std::string name = path.substr(path.rfind('/') + 1);
    if (found || found.error().code != Errc::corrupt || found.error().subject.ends_with(name)) return found;
    return corrupt(path + ": " + found.error().detail);
}

Result<std::string> Doctor::check_identity() {
    // It completes a file of an older version, and fails where there is none.
    std::string dir = data_dir_;
    if (TRY(disk_.exists(dir + "/weir.identity"))) dir = os::parent_of(TRY(TRY(copies())->file("weir.identity")));
    const server::Identity identity = TRY(server::load_identity(disk_, dir));
    return concat("node ", identity.id, ", data ", format_text(identity.format),
                  identity.shard == ShardId() ? "" : concat(", shard ", identity.shard.value));
}

// Reading it checks every record's CRC and that the files follow on each other; here each entry is read as apply would.
Result<std::string> Doctor::check_wal() {
    if (!TRY(disk_.exists(parts_.wal_dir))) return nothing("there is no log");
    log::WalContents wal;
    TRY(log::read_wal(disk_, parts_.wal_dir, wal));
    wal_ = std::move(wal);
    const auto shard = wal_.shards.find(shard_);
    if (shard == wal_.shards.end()) return nothing("the log is empty");
    const log::RecoveredShard& recovered = shard->second;
    double bytes = 0;
    for (const log::RecoveredEntry& entry : recovered.entries)
        bytes += static_cast<double>(TRY(log::read_entry(disk_, parts_.wal_dir, entry.place)).size());
    parts_.log_end = recovered.last_index();
    parts_.log_checkpoint = recovered.start.checkpoint_index;
    return concat(people_count(std::ssize(recovered.entries)), recovered.entries.size() == 1 ? " entry" : " entries",
                  " after the checkpoint, ", people_bytes(bytes), "; the last index is ", parts_.log_end.value);
}

Result<std::string> Doctor::check_checkpoint() {
    if (!TRY(disk_.exists(shard_dir_ + "/state/data.mdb"))) return nothing("there is no checkpoint");
    const std::string dir = TRY(TRY(copies())->state(shard_folder() + "/state"));
    TRY(try_state(disk_, dir));
    std::unique_ptr<stream::StateStore> state = TRY(stream::open_lmdb(dir, state_map_bytes));
    const std::optional<std::string> applied = TRY(state->get(apply::applied_key));
    if (!applied) return nothing("there is no checkpoint");
    records_.applied = TRY(apply::AppliedRecord::decode(*applied));
    std::int64_t values = 0;
    Status wrong;
    const auto take = [this](std::string_view key, std::string_view value) -> Status {
        if (key.size() != 9) return {};
        if (key[0] == 's') records_.streams.emplace(id_in_key(key), TRY(apply::StreamRecord::decode(value)));
        if (key[0] == 'v') records_.views.emplace(id_in_key(key), TRY(apply::ViewRecord::decode(value)));
        if (key[0] == 'c') TRY(apply::CatalogRecord::decode(value));
        return {};
    };
    TRY(state->scan("", [&](std::string_view key, std::string_view value) {
        ++values;
        wrong = take(key, value);
        return wrong.has_value();
    }));
    TRY(std::move(wrong));
    TRY(apply::read_objects(*state));
    TRY(apply::GroupStore().recover(*state));
    TRY(apply::StagingStore().recover(*state));
    state_ = std::move(state);
    parts_.checkpoint = records_.applied.index;
    parts_.engine = records_.applied.engine;
    parts_.is_restored = apply::is_restored_at(disk_, parts_.dir, parts_.checkpoint);
    parts_.has_views =
        std::ranges::any_of(records_.views, [](const auto& view) { return !view.second.state.is_stopped(); });
    return concat("index ", records_.applied.index.value, ", ", people_count_of(std::ssize(records_.streams), "stream"),
                  ", ", people_count_of(std::ssize(records_.views), "view"), ", ", people_count(values),
                  " values; SQLite ", records_.applied.engine);
}

const log::PartitionState& partition_of(const apply::StreamRecord& stream, PartitionNo number) {
    return number == dead_letter_partition ? stream.dead : stream.partitions[static_cast<std::size_t>(number)];
}

Result<std::string> Doctor::check_segments(ObjectId id, const apply::StreamRecord& stream) {
    std::int64_t events = 0, dead = 0, files = 0;
    double bytes = 0;
    const auto partition_count = static_cast<PartitionNo>(stream.partitions.size());
    for (PartitionNo number = dead_letter_partition; number < partition_count; ++number) {
        const bool is_dead = number == dead_letter_partition;
        const log::PartitionState& state = partition_of(stream, number);
        const std::string dir = apply::partition_dir(shard_dir_, id, number);
        const auto reader = TRY(log::PartitionReader::open(disk_, dir, log::read_bound(state), {.aside = true}, true));
        std::int64_t next = -1;
        while (const std::optional<std::string_view> bytes_of_batch = TRY(reader->next())) {
            const record::BatchView batch = TRY(record::read_batch(*bytes_of_batch));
            const std::int64_t base = batch.header.base_offset;
            // The first batch is the one that holds the log start.
            if (next < 0 && base <= state.start_offset) next = base;
            if (base != next) return corrupt(dir, ": the batch at offset ", base, " should begin at ", next);
            next = batch.next_offset();
            (is_dead ? dead : events) += batch.header.count;
            bytes += static_cast<double>(bytes_of_batch->size());
        }
        if (state.start_offset < state.end_offset && next < state.end_offset)
            return corrupt(dir, " ends at offset ", std::max<std::int64_t>(next, 0), ", the checkpoint says ",
                           state.end_offset);
        files += std::ssize(state.segments);
    }
    return concat(people_count_of(events, "event"), ", ", people_count_of(dead, "dead letter"), ", ",
                  people_count_of(files, "segment"), ", ", people_bytes(bytes));
}

Result<std::string> Doctor::check_indexes(ObjectId id, const apply::StreamRecord& stream) {
    std::int64_t files = 0, missing = 0;
    const auto partition_count = static_cast<PartitionNo>(stream.partitions.size());
    for (PartitionNo number = dead_letter_partition; number < partition_count; ++number) {
        for (const log::SegmentState& segment : partition_of(stream, number).segments) {
            if (segment.index_bytes == 0) continue;
            const std::string path = log::index_path(apply::partition_dir(shard_dir_, id, number), segment.name());
            const Status index = log::check_index(disk_, path, segment.index_bytes);
            // Only an aid. Who removed one that was damaged, as the advice says, hears that it was right.
            const bool is_missing = !index && index.error().code == Errc::not_found;
            if (!index && !is_missing) return index.error();
            ++(is_missing ? missing : files);
        }
    }
    if (files + missing == 0) return nothing("the segments are too small to have indexes");
    const std::string whole = people_count_of(files, "file");
    return missing == 0 ? whole : concat(whole, ", and ", missing, " missing, which only makes reads slower");
}

Result<std::string> Doctor::check_journal(ObjectId id, const apply::StreamRecord& stream) {
    const std::string dir = apply::stream_dir(shard_dir_, id) + "/journal";
    const auto reader = TRY(log::JournalReader::open(disk_, dir, stream.journal, LogIndex(0)));
    std::int64_t records = 0;
    LogIndex last;
    while (const std::optional<log::JournalRecord> record = TRY(reader->next())) {
        if (record->index < last) return corrupt(dir, ": index ", record->index.value, " is out of order");
        last = record->index;
        ++records;
    }
    if (records > 0 && last != stream.journal.last_index && stream.journal.last_index > stream.journal.sealed_through)
        return corrupt(dir, " ends at index ", last.value, ", the checkpoint says ", stream.journal.last_index.value);
    return people_count_of(records, "record");
}

Result<std::string> Doctor::check_runs(ObjectId id, const apply::StreamRecord& stream) {
    std::vector<dedup::RunState> runs = stream.runs;
    runs.insert(runs.end(), stream.past_runs.begin(), stream.past_runs.end());
    if (runs.empty()) return nothing("no ids on disk");
    std::int64_t ids = 0;
    const std::string dir = apply::stream_dir(shard_dir_, id) + "/dedup";
    for (const dedup::RunState& state : runs) {
        const auto run = TRY(dedup::Run::open(disk_, dedup::run_path(dir, state.number), state, true));
        std::uint64_t count = 0;
        std::vector<dedup::RunEntry> entries;
        for (std::uint64_t page = 0; page < run->page_count(); page += pages_at_once) {
            entries.clear();
            TRY(run->read_pages(page, std::min(pages_at_once, run->page_count() - page), entries));
            for (const dedup::RunEntry& entry : entries) {
                if (!run->may_hold(entry.id))
                    return corrupt(run->path() + ": the filter lacks an id that the run contains");
            }
            count += entries.size();
        }
        if (count != state.count)
            return corrupt(run->path(), " holds ", count, " ids, the checkpoint says ", state.count);
        ids += static_cast<std::int64_t>(count);
    }
    return people_count_of(ids, "id") + " in " + people_count_of(std::ssize(runs), "run");
}

Result<std::int64_t> Doctor::number_of(const std::string& sql) {
    const std::unique_ptr<store::Statement> statement = TRY(database_->prepare(sql));
    if (!TRY(statement->step())) return std::int64_t{0};
    return statement->column(0).integer;
}

Result<std::string> Doctor::check_database() {
    const std::string path = shard_dir_ + "/view.db";
    if (!TRY(disk_.exists(path))) return nothing("there is no database");
    database_ = TRY(store::Database::open(TRY(TRY(copies())->database(shard_folder() + "/view.db")), {}));
    std::string first;
    {
        const std::unique_ptr<store::Statement> statement = TRY(database_->prepare("PRAGMA integrity_check(1)"));
        if (TRY(statement->step())) first = std::string(statement->column(0).text);
    }
    if (first != "ok") return corrupt(path + ": " + first);
    parts_.rows = LogIndex(static_cast<std::uint64_t>(TRY(number_of("SELECT idx FROM _applied"))));
    return concat("index ", parts_.rows.value);
}

bool Doctor::has_failed(const std::string& check) const {
    const auto found = std::ranges::find(checks_, check, &DoctorCheck::name);
    return found != checks_.end() && found->result == CheckResult::failed;
}

// Whether a server would start on them. A part that is not there stands at 0, as it would at a start.
Result<std::string> Doctor::check_parts() {
    for (const char* part : {"write-ahead log", "checkpoint", "database"})
        if (has_failed(part)) return nothing("the ", part, " could not be read");
    TRY(apply::check_parts_agree(parts_));
    if (parts_.log_end == LogIndex(0)) return nothing("nothing was ever written");
    return concat("the log ends at index ", parts_.log_end.value, ", the checkpoint is at ", parts_.checkpoint.value,
                  ", the rows at ", parts_.rows.value);
}

Result<std::string> Doctor::check_engine() {
    if (!state_) return nothing("there is no checkpoint");
    TRY(apply::check_engine(parts_));
    return parts_.engine +
           (parts_.engine == store::Database::engine_version()
                ? " computed the rows and is the current version"
                : " computed the rows; " + store::Database::engine_version() + " can continue from them");
}

// Why view.db is not compared with what stands at the checkpoint.
std::string Doctor::other_time() const {
    const std::uint64_t ahead = parts_.rows.value - std::min(parts_.rows, parts_.checkpoint).value;
    if (ahead == 0) return "view.db is behind the checkpoint";
    return concat(
        "view.db is ", people_count(static_cast<std::int64_t>(ahead)), ahead == 1 ? " entry" : " entries",
        " ahead of the checkpoint, which is normal after a crash: start the server, stop it, and run weir doctor "
        "again");
}

// What view.db says twice must be the same both times: it was written in one transaction. And it says what the
// checkpoint says, where both stand at one index.
Result<std::string> Doctor::check_tables() {
    if (!database_) return nothing("no database");
    const std::int64_t streams = TRY(number_of("SELECT count(*) FROM _counters"));
    // A mirror of a Kafka topic has never had the events before its start, or those in its gaps.
    const std::string_view of_events = "FROM _ends e WHERE e.stream = c.stream AND e.partition >= 0)";
    const std::string_view unsure_below =
        TRY(number_of("SELECT count(*) FROM sqlite_schema WHERE name = '_rewrites'")) == 0
            ? "0"
            : "max(start_offset, coalesce((SELECT gaps_below FROM _rewrites r WHERE r.stream = e.stream AND "
              "r.partition = e.partition), 0))";
    const std::int64_t wrong = TRY(
        number_of(concat("SELECT count(*) FROM _counters c WHERE stored NOT BETWEEN (SELECT coalesce(sum(end_offset - ",
                         unsure_below, "), 0) ", of_events, " AND (SELECT coalesce(sum(end_offset), 0) ", of_events,
                         " OR dead_lettered <> (SELECT coalesce(sum(end_offset), 0) FROM _ends e WHERE e.stream = "
                         "c.stream AND e.partition = -1)")));
    if (wrong > 0) return corrupt(people_count_of(wrong, "stream") + " whose counters do not match the partitions");
    const std::int64_t uneven = TRY(number_of("SELECT count(*) FROM _views WHERE seen <> filtered + windowed + late"));
    if (uneven > 0) return corrupt(people_count_of(uneven, "view") + " whose counters do not add up");
    std::int64_t rows = 0;
    std::vector<std::pair<std::int64_t, std::int64_t>> views;
    {
        // A derived stream has no table. An earlier version's view.db has no _flows.
        std::string select = "SELECT view, row_count FROM _views";
        if (TRY(number_of("SELECT count(*) FROM sqlite_master WHERE name = '_flows'")) > 0)
            select += " WHERE view NOT IN (SELECT id FROM _flows WHERE kind = 'stream')";
        const std::unique_ptr<store::Statement> list = TRY(database_->prepare(select));
        while (TRY(list->step()))
            views.emplace_back(list->column(0).integer, list->column(1).integer);
    }
    for (const auto& [packed, count] : views) {
        const ObjectId id = ObjectId::from_packed(static_cast<std::uint64_t>(packed));
        const std::string table = apply::view_table(id);
        const std::int64_t found = TRY(number_of("SELECT count(*) FROM " + store::quote_name(table)));
        if (found != count) return corrupt("view ", table, " has ", found, " rows, but its counter says ", count);
        rows += found;
    }
    const std::string whole = concat(people_count_of(streams, "stream"), ", ",
                                     people_count_of(std::ssize(views), "view"), ", ", people_count_of(rows, "row"));
    if (!state_) return whole;
    if (parts_.rows != parts_.checkpoint) return whole + "; not compared with the checkpoint: " + other_time();
    const apply::TableDifferences found =
        TRY(apply::compare_tables(*database_, *state_, records_, wal_.closed_in_peace));
    if (found.count > 0) {
        return corrupt(people_count_of(static_cast<std::int64_t>(found.count), "row"), " of view.db's internal tables ",
                       found.count == 1 ? "does" : "do", " not match the checkpoint: ", join_with(found.told, "; "),
                       found.count > found.told.size() ? "; ..." : "");
    }
    return whole + ", matching the checkpoint";
}

// The rows of a view, made again from the log and compared one by one.
Result<std::string> Doctor::check_view(ObjectId id, const apply::ViewRecord& view) {
    if (!database_ || !state_) return nothing("no database");
    const auto stream = records_.streams.find(view.stream);
    if (view.kind == apply::FlowKind::view && view.stream == id) return nothing("it comes from no stream");
    if (stream == records_.streams.end()) return corrupt("its stream is missing from the checkpoint");
    const std::string name = printable(stream->second.name);
    for (const std::string& needed : {std::string("database"), "segments of " + name, "journal of " + name})
        if (has_failed(needed)) return nothing(needed + " failed its check");
    if (parts_.rows != parts_.checkpoint) return nothing(other_time());
    const std::string engines = view.engines.empty() ? parts_.engine : view.engines;
    if (engines != store::Database::engine_version())
        return nothing("its rows were computed by SQLite ", printable(engines), ", and this program has ",
                       store::Database::engine_version(), ", which may give different results");
    TempCleaner temp_cleaner;
    const os::TempFolder spill = TRY(apply::make_temp_folder());
    temp_cleaner.watch(spill);
    TRY(take_lock_disk_space(disk_, spill.path() + "/state"));  // where doctor/recompute.cc opens one
    const apply::RecomputedView found =
        TRY(apply::recompute_view(disk_, *database_,
                                  {shard_dir_, spill.path(), id, view, stream->second,
                                   records_.applied.leaps_followed(), &records_.streams, &records_.views}));
    if (!found.why_not.empty()) return nothing(found.why_not);
    const auto count = [](std::uint64_t number, const char* noun) {
        return people_count_of(static_cast<std::int64_t>(number), noun);
    };
    if (view.kind != apply::FlowKind::view) {
        if (found.differences > 0) return corrupt(join_with(found.told, "; "));
        return concat(
            count(found.rows, view.kind == apply::FlowKind::table ? "row" : "event"), " recomputed from ",
            count(found.events, "event"),
            found.unchecked > 0 ? "; " + count(found.unchecked, "event") + " not compared: they were removed" : "");
    }
    std::string unchecked;
    if (found.unchecked > 0)
        unchecked = "; " + count(found.unchecked, "row") +
                    " not compared: their events were removed, or EMIT CHANGES EVERY has not written them yet";
    std::string wrong;
    if (found.differences > 0) {
        wrong = concat(count(found.differences, "row"), " of ", people_count(static_cast<std::int64_t>(found.rows)),
                       " differ from the events: ", join_with(found.told, "; "),
                       found.differences > found.told.size() ? "; ..." : "");
    }
    if (!found.beside.empty()) wrong += (wrong.empty() ? "" : "; ") + join_with(found.beside, "; ");
    if (!wrong.empty()) return corrupt(wrong + unchecked);
    return concat(count(found.rows, "row"), " recomputed from ",
                  count(found.events, found.reads_rows ? "source row" : "event"), unchecked);
}

std::vector<DoctorCheck> Doctor::examine() {
    const Result<bool> has_copy = disk_.exists(data_dir_ + "/wal/identity");
    const char* const from_copy =
        "restore it by starting the server, which takes it from wal/identity if that is intact";
    note("identity", has_copy && has_copy.value() ? from_copy : restore_advice, check_identity());
    shard_ = server::shard_of_directory(disk_, data_dir_);
    parts_.dir = shard_dir_ = data_dir_ + '/' + shard_folder();
    note("write-ahead log", restore_advice, check_wal());
    // No fault for sure: a first start that ended early leaves the same.
    if (const Result<bool> is_bare = server::has_only_identity(disk_, data_dir_); is_bare && is_bare.value()) {
        checks_.back().advice =
            "there are no shards either; if events were ever stored here, restore the folder from a backup, because a "
            "server would start empty";
    }
    // Nearly always what a kill left, which a start puts right: no fault of its own. An entry that is applied already
    // and cannot be read is one, and "parts" finds it.
    if (!wal_.lost_end.empty()) {
        checks_.push_back(
            {"end of the log", CheckResult::failed, wal_.lost_end,
             "keep a copy of " + parts_.wal_dir +
                 ". A node of a cluster gets the events again when it starts; on a single node, restore a backup"});
    } else if (!wal_.broken_at.empty()) {
        checks_.push_back({"end of the log", CheckResult::ok,
                           wal_.broken_at +
                               ": the last record is incomplete or damaged. This is normal after a crash or a "
                               "power cut, and then it was never acknowledged",
                           "if there was no crash, keep a copy of " + parts_.wal_dir +
                               " before you start a server, because it overwrites that record"});
    }
    for (const std::string& path : wal_.damaged_headers) {
        checks_.push_back(
            {"header of the log", CheckResult::ok,
             path + ": one of the two copies of its header is damaged or incomplete; the intact copy is used",
             "nothing is lost: the next start writes both again"});
    }
    for (const std::string& path : wal_.damaged_spares) {
        checks_.push_back({"header of the log", CheckResult::ok,
                           path + ": both copies of its header are damaged, but the file is no longer needed",
                           "nothing is lost: the next start removes the file"});
    }
    note("checkpoint", restore_advice, in_file(shard_dir_ + "/state/data.mdb", check_checkpoint()));
    for (const auto& [id, stream] : records_.streams) {
        const std::string name = printable(stream.name);
        note("segments of " + name, restore_advice, check_segments(id, stream));
        note("indexes of " + name, "remove that file before the next start: reads work without it, but are slower",
             check_indexes(id, stream));
        note("journal of " + name, restore_advice, check_journal(id, stream));
        // Whether the server can rebuild ids also depends on WITHIN and on when it starts (durable/repair.cc).
        const bool cut_by_max = stream.cut_by_max_ms != INT64_MIN;
        note("dedup runs of " + name,
             cut_by_max ? "leave that file: MAX has removed events, or a DELETE or compaction has. The server keeps "
                          "its intact pages, and rebuilds the other ids from the events that are left"
                        : "leave that file: the server rebuilds its ids from the stream's events when a request needs "
                          "the damaged part",
             check_runs(id, stream),
             cut_by_max ? "restore that file from a backup: MAX has removed events, or a DELETE or compaction has. The "
                          "server cannot rebuild their ids, so it would store such an event again if it is resent"
                        : "start a server: it rebuilds those ids from the stream's events");
        for (const std::string& column : inexact_keys(stream.statement))
            checks_.push_back(
                {"keys of " + name, CheckResult::ok,
                 "column " + printable(column) +
                     " is held with fewer digits than its type has, so two keys can become one",
                 "create a new stream or table with the same columns, which are exact there, and copy the rows "
                 "with INSERT; a stream can then take the old name with SWAP"});
    }
    note("database", restore_advice, check_database());
    note("parts", restore_advice, check_parts());
    note("SQLite", apply::other_engine_advice, check_engine());
    note("tables",
         "if a view is affected, DROP and CREATE it to rebuild it from the log; for a stream, restore the data "
         "directory from a backup",
         check_tables());
    for (const auto& [id, view] : records_.views) {
        note(concat(view.kind == apply::FlowKind::stream ? "derived " : "", apply::flow_kind_name(view.kind), " ",
                    printable(view.name)),
             view.stream == id ? "DROP and CREATE it, and send its rows again"
                               : "DROP and CREATE it: it is rebuilt from the events that are still retained",
             check_view(id, view));
        // An earlier version's view.db has no _overflows.
        const Result<std::int64_t> overflows =
            database_ ? number_of(concat("SELECT coalesce(sum(results), 0) FROM _overflows WHERE view = ", id.packed()))
                      : Result<std::int64_t>(0);
        if (overflows && overflows.value() > 0)
            checks_.push_back(
                {"overflows of " + printable(view.name), CheckResult::ok,
                 people_count_of(overflows.value(), "DECIMAL result") + " had more than 1,000 digits and became NULL",
                 "round the values before you multiply or add them, or leave them out with WHERE"});
    }
    return std::move(checks_);
}

const char* check_result_name(CheckResult result) {
    return std::array{"ok", "failed", "skipped"}.at(static_cast<std::size_t>(result));
}

}  // namespace

Result<std::vector<DoctorCheck>> examine(const std::string& data_dir) {
    const std::unique_ptr<os::Disk> disk = os::make_real_disk();
    const os::DirLock lock = TRY(share_data_dir(*disk, data_dir));
    return Doctor(*disk, data_dir).examine();
}

Exit run_doctor(const Console& console, const std::string& data_dir, OutputFormat format) {
    const Result<std::vector<DoctorCheck>> examined = examine(data_dir);
    if (!examined) return tell_unlocked(console, examined.error());
    const std::vector<DoctorCheck>& checks = examined.value();
    const auto failed = std::ranges::count(checks, CheckResult::failed, &DoctorCheck::result);
    if (format == OutputFormat::json) {
        Json document = {{"data", data_dir}, {"healthy", failed == 0}};
        for (const DoctorCheck& check : checks) {
            Json one = {{"check", check.name}, {"result", check_result_name(check.result)}, {"found", check.found}};
            if (!check.advice.empty()) one["advice"] = check.advice;
            document["checks"].push_back(std::move(one));
        }
        print_lines(console, to_text(document));
    } else {
        RowSet rows{.names = {"check", "result", "found"}};
        const bool for_programs = format != OutputFormat::table;
        if (for_programs) rows.names.emplace_back("advice");
        for (const DoctorCheck& check : checks) {
            rows.rows.push_back(
                {known_text(check.name), text_cell(check_result_name(check.result)), known_text(check.found)});
            if (for_programs) rows.rows.back().push_back(known_text(check.advice));
        }
        print_rows(console, rows, format);
    }
    for (const DoctorCheck& check : checks) {
        if (check.result == CheckResult::failed)
            console.error(check.name + ": " + printable(check.found), check.advice);
        else if (!check.advice.empty())
            console.say("note: ", check.name, ": ", printable(check.found), "; ", printable(check.advice));
    }
    console.say(failed == 0 ? "all is well" : people_count_of(failed, "check") + " failed");
    return failed == 0 ? Exit::ok : Exit::failed;
}

void declare_doctor(Command& weir) {
    Command& doctor = weir.add("doctor", "check a stopped server's data for corruption");
    doctor.help = {
        "",
        "  weir doctor\n"
        "  weir doctor --data /var/lib/weir -o json | jq .healthy\n",
        "Stop the server first. Checks the write-ahead log, the checkpoint, segments and their indexes, journals,\n"
        "dedup runs and the database. It also recomputes each view from its events and compares the rows. It repairs\n"
        "nothing, but says what to do about each problem. Exit code 0: no problems; 1: problems found; 5: no data\n"
        "directory; 6: a server is using the directory.\n"};
    doctor.with_data_dir().with_output().action = [](const Call& call) -> Result<Exit> {
        return run_doctor(call.console, call.data_dir(), TRY(call.format()));
    };
}

}  // namespace weir::cli
