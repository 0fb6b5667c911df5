#include "apply/past_shard.h"

#include "apply/detail/state.h"
#include "apply/erasing/rewrites.h"
#include "apply/flows/build.h"
#include "apply/flows/flows.h"
#include "definitions/tables.h"
#include "flow/terms.h"
#include "os/bell.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace weir::apply {
namespace {

// live: the keys of add_live_key(). absent: the rows of a table that the running shard lacks.
// live_ids: those of add_live_id(), and with `is_own` those of note_sent_ids().
// missing: the events that are to be sent again.
constexpr const char* past_notes_ddl = R"sql(
CREATE TABLE live(key BLOB PRIMARY KEY) WITHOUT ROWID;
CREATE TABLE live_ids(id BLOB PRIMARY KEY, is_own INTEGER NOT NULL) WITHOUT ROWID;
CREATE TABLE absent(key BLOB PRIMARY KEY, row BLOB NOT NULL);
CREATE TABLE missing(key BLOB PRIMARY KEY, partition INTEGER NOT NULL, "offset" INTEGER NOT NULL,
  reader INTEGER NOT NULL, time INTEGER NOT NULL, record_key BLOB, value BLOB, headers BLOB);
CREATE INDEX missing_by_place ON missing(partition, "offset");
)sql";

}  // namespace

Result<std::unique_ptr<PastShard>> PastShard::open(os::Disk& disk, Clock& clock, Options options) {
    std::unique_ptr<PastShard> past(new PastShard(disk, std::move(options)));
    const Options& given = past->options_;
    ApplyOptions apply;
    apply.shard = given.shard;
    apply.dir = apply.wal_dir = given.dir;
    apply.fingerprint_key = given.fingerprint_key;
    apply.last_at_start = given.index;
    apply.rows_every_us = 1'000'000;
    apply.checkpoint_every_us = INT64_MAX / 2;  // only memory asks for one
    apply.unlink_after_us = 0;
    // Without this file, the stores would be written anew for the last DELETE (purge.h).
    TRY(os::replace_file(disk, given.dir + "/erased", std::to_string(given.index.value)));
    const auto ignore = [](auto&&...) {};
    PastShard* const self = past.get();
    Applier::Outputs outputs{ignore, ignore, ignore, ignore, ignore, ignore, ignore, ignore, ignore, ignore};
    outputs.run_checkpoint = [self](CheckpointJob&& job) { self->checkpoint_ = std::move(job); };
    outputs.repair_run = [self](RepairJob&& job) { self->repair_ = std::move(job); };
    past->state_ = TRY(stream::open_lmdb(given.dir + "/state", given.state_map_bytes));
    past->applier_ = TRY(Applier::open(std::move(apply), disk, clock, *past->state_, std::move(outputs)));
    past->notes_ = TRY(store::Database::open(given.dir + "/notes.db", {}));
    TRY(past->notes_->exec(past_notes_ddl));
    TRY(past->notes_->begin());
    TRY(past->step());
    return past;
}

PastShard::~PastShard() = default;

Result<store::Statement*> PastShard::note(const char* sql) {
    std::unique_ptr<store::Statement>& statement = statements_[sql];
    if (!statement) statement = TRY(notes_->prepare(sql));
    return statement.get();
}

// Does what the threads of a shard do between two entries.
Status PastShard::step() {
    TRY(options_.go_on());
    TRY(applier_->settle(false));
    if (checkpoint_) {
        CheckpointJob job = std::move(*checkpoint_);
        checkpoint_.reset();
        applier_->checkpoint_done(TRY(run_checkpoint(disk_, *state_, std::move(job))));
    }
    if (!repair_) return {};
    RepairDone done = repair_run(disk_, *repair_, [this] { return options_.go_on().has_value(); });
    repair_.reset();
    TRY(Status(done.status));
    applier_->run_repaired(std::move(done));
    return {};
}

Status PastShard::apply(const log::Entry* entry, Term term, const log::ControlDone& done) {
    log::Committed committed{LogIndex(applier_->applied().value + 1), term, entry != nullptr, nullptr, {}, {}};
    if (entry != nullptr) {
        auto buffer = std::make_shared<log::EntryBuffer>();
        buffer->append_time_ms = entry->append_time_ms;
        for (const log::Section& section : entry->sections) {
            buffer->parts.emplace_back().head = static_cast<std::uint32_t>(buffer->owned.size());
            std::string& bytes = buffer->owned.emplace_back(log::encode_section(section));
            bytes.reserve(bytes.size() + record::JsonDecoder::padding_bytes);
            buffer->bytes += bytes.size();
        }
        committed.buffer = std::move(buffer);
    }
    if (done) committed.done.push_back(done);
    TRY(applier_->apply(std::move(committed)));
    return step();
}

Status PastShard::replay(Term term, std::optional<std::string_view> command) {
    if (!command) return apply(nullptr, term, nullptr);
    const log::Entry entry = TRY(log::decode_entry(*command));
    return apply(&entry, term, nullptr);
}

// An entry that has an answer is committed at once, so the answer is there when apply() returns.
Status PastShard::propose(const log::Section& section) {
    const auto answer = std::make_shared<Status>(Error{Errc::io, "the temporary copy gave no answer"});
    const log::Entry entry{moment_ms_, {section}};
    TRY(apply(&entry, applier_->applied_term(), [answer](LogIndex, Status status) { *answer = std::move(status); }));
    return *answer;
}

// Ends the builds, the rewrites of segments and the changes of ids.
Status PastShard::finish_work() {
    // Ends: each of them makes progress, or the wait for room is interrupted.
    for (;; TRY(step())) {
        std::vector<ObjectId> built;
        for (const auto& [id, view] : applier_->views_)
            if (view->build && view->build->has_caught_up()) built.push_back(id);
        for (const ObjectId id : built)
            TRY(propose(log::ViewLive{id}));
        if (applier_->rewrites_->room_wanted() > 0)
            return make_error(Errc::disk_full, options_.dir, " has no room for the temporary copy: set TMPDIR");
        const ApplyCounters& counters = applier_->counters();
        if (!applier_->flows_->has_builds() && counters.rewrites_waiting == 0 && counters.id_changes_waiting == 0 &&
            !applier_->rewrites_->is_busy() && !applier_->ids_are_damaged())
            return applier_->flush_logs();
        if (!applier_->flows_->has_builds()) os::Bell().wait_for(std::chrono::milliseconds(1));
    }
}

Status PastShard::end_replay() {
    moment_ = applier_->applied();
    moment_ms_ = std::max<std::int64_t>(applier_->last_append_ms(), 0);
    if (applier_->format() < format_newest) TRY(propose(log::RaiseFormat{}));
    TRY(finish_work());
    moment_definitions_ = applier_->present_;
    moment_definitions_.objects = applier_->objects_.snapshot();
    return {};
}

PastShard::Expiry PastShard::expiry(ObjectId stream, std::int64_t before_ms) const {
    Expiry found;
    for (const auto& partition : applier_->streams_.at(stream)->partitions) {
        log::PartitionState state = partition->state();
        const std::int64_t events = state.end_offset - state.start_offset - state.removed();
        state.start_offset = std::max(state.start_offset, partition->offset_before(before_ms));
        found.starts.push_back(state.start_offset);
        found.events += events;
        found.expired += events - (state.end_offset - state.start_offset - state.removed());
    }
    return found;
}

bool PastShard::cut(ObjectId stream, const std::vector<std::int64_t>& starts) {
    Applier::Stream& own = *applier_->streams_.at(stream);
    bool lacks_later = false;
    for (std::size_t p = 0; p < std::min(starts.size(), own.partitions.size()); p++) {
        log::PartitionLog& partition = *own.partitions[p];
        lacks_later = lacks_later || starts[p] > partition.end_offset();
        const std::int64_t start = std::min(starts[p], partition.end_offset());
        if (start <= partition.start_offset()) continue;
        own.note_removal(partition, start);
        (void)partition.advance_start(start);  // its files go with the folder
    }
    return lacks_later;
}

std::vector<std::int64_t> PastShard::end_offsets(ObjectId stream) const {
    std::vector<std::int64_t> ends;
    for (const auto& partition : applier_->streams_.at(stream)->partitions)
        ends.push_back(partition->end_offset());
    return ends;
}

Status PastShard::for_each_record(ObjectId stream, PartitionNo partition, log::OffsetRange range,
                                  const OnRecord& on_record) {
    const log::PartitionState& state = applier_->streams_.at(stream)->partition(partition).state();
    range = {std::max(range.from, state.start_offset), std::min(range.to, state.end_offset)};
    if (range.from >= range.to) return {};
    const auto batches = TRY(log::PartitionReader::open(disk_, partition_dir(options_.dir, stream, partition),
                                                        log::read_bound(state), {range.from, range.to}, true));
    while (const auto bytes = TRY(batches->next())) {
        TRY(options_.go_on());
        auto records = TRY(record::RecordIterator::open(TRY(record::read_batch(*bytes)), limits::batch_bytes_max));
        for (record::Record one; TRY(records.next(one));)
            if (range.from <= one.offset && one.offset < range.to) TRY(on_record(one));
    }
    return {};
}

// It is empty if no row can have these values.
std::string PastShard::key_of_row(ObjectId table, const std::vector<store::Value>& row) const {
    const std::optional<TableKey> key = table_key_of(*applier_->views_.at(table)->table, row);
    return key ? concat(key->bytes, key->moment.time_ms) : "";
}

// A declared table's changes are read as if they arrived now, because that is how they may be sent again.
Status PastShard::for_each_change(ObjectId table, const OnChange& on_change) {
    Applier::Stream& stream = *applier_->streams_.at(table);
    const record::Schema& schema = stream.def->schema;
    record::ColumnBatch columns;
    std::vector<store::Value> values(schema.columns.size());
    std::vector<std::string> scratch(values.size());
    std::string padded;
    for (PartitionNo p = 0; p < schema.partitions; p++) {
        TRY(for_each_record(table, p, {0, INT64_MAX}, [&](const record::Record& one) {
            padded.assign(one.value).append(record::JsonDecoder::padding_bytes, '\0');
            record::StoredEvent event = record::stored_event(one, stream.def->is_derived ? p : -1);
            event.bytes = std::string_view(padded).substr(0, one.value.size());
            columns.reset(schema);
            stream.decoder.decode_stored(schema, event, columns);
            for (std::size_t c = 0; c < values.size(); c++)
                values[c] = cell_value(schema.columns[c], columns, c, 0, scratch[c]);
            const std::string key = key_of_row(table, values);
            return key.empty() ? Status() : on_change(p, one, key, values);
        }));
    }
    return {};
}

Status PastShard::for_each_row(ObjectId id, const stream::OnRow& on_row) {
    TRY(propose(log::NewProducer{}));  // a seed is named after its entry
    std::size_t count = 0;
    return applier_->flows_->for_each_row(*applier_->views_.at(id),
                                          [&](std::string_view key, const std::vector<store::Value>& row) -> Status {
                                              if (++count % 4096 == 0) TRY(options_.go_on());
                                              return on_row(key, row);
                                          });
}

}  // namespace weir::apply
