// The steps of an undo that bring back a dropped object.
#include "apply/undo/undo.h"

#include "apply/detail/state.h"
#include "apply/erasing/purge.h"
#include "apply/erasing/rewrites.h"
#include "apply/flows/flows.h"
#include "apply/ids/dedup_ids.h"
#include "base/check.h"
#include "base/format_rules.h"
#include "definitions/registry.h"
#include "definitions/tables.h"
#include "durable/field_sampler.h"
#include "flow/row_changes.h"
#include "record/batch.h"

#include <algorithm>
#include <utility>
#include <variant>

namespace weir::apply {
namespace {

constexpr std::size_t saved_columns_at = 0, last_bucket_at = 1;  // in UndoRecord::progress
constexpr std::uint32_t saved_columns_max = 1'000;

Error bad_undo_step(const auto&... why) {
    return make_error(Errc::invalid_argument, "the undo cannot go on, because ", why...);
}

// Returns the first offset that the batch covers but has no record for, if there is one.
Result<std::optional<std::int64_t>> inspect_batch(const record::BatchView& batch, std::int64_t& min_ms,
                                                  std::int64_t& max_ms) {
    TRY(record::check_crc(batch));
    auto records = TRY(record::RecordIterator::open(batch, limits::batch_bytes_max));
    std::optional<std::int64_t> gap;
    std::int64_t next = batch.header.base_offset;
    for (record::Record one; TRY(records.next(one)); next = one.offset + 1) {
        if (one.offset < next || one.offset >= batch.next_offset()) return bad_undo_step("a batch is out of order");
        if (one.offset > next && !gap) gap = next;
        min_ms = std::min(min_ms, one.timestamp_ms);
        max_ms = std::max(max_ms, one.timestamp_ms);
    }
    if (next < batch.next_offset() && !gap) gap = next;
    return gap;
}

}  // namespace

ObjectId Applier::Undo::former_id(const ObjectMap& objects, ObjectId id) {
    for (const auto& named : objects_of(objects, *find_catalog_kind(undo_kind_name)))
        if (const UndoRecord record = UndoRecord::of(named.second->body); record.id == id) return record.former;
    return {};
}

std::optional<UndoRecord> Applier::Undo::find(const std::string& name) const {
    const auto at = self_.objects_.all().find({undo_kind_name, name});
    return at == self_.objects_.all().end() ? std::nullopt : std::optional(UndoRecord::of(at->second->body));
}

Status Applier::Undo::save(const std::string& name, const UndoRecord& record) {
    if (!find(name)) TRY(make_room_for_record());
    return self_.change_objects(self_.objects_.put({undo_kind_name, name, record.body()}, append_ms_));
}

// Forgets the oldest undo that has ended. A build still needs the record of its flow.
Status Applier::Undo::make_room_for_record() {
    const CatalogKind& kind = *find_catalog_kind(undo_kind_name);
    auto records = objects_of(self_.objects_.all(), kind);
    if (records.size() < kind.count_max) return {};
    std::erase_if(records, [this](const auto& named) {
        const UndoRecord record = UndoRecord::of(named.second->body);
        const auto flow = self_.views_.find(record.id);
        return record.is_unfinished() || (flow != self_.views_.end() && flow->second->build);
    });
    if (records.empty()) return {};  // the put is refused
    const auto oldest = std::ranges::min(records, {}, [](const auto& named) { return named.second->updated_at_ms; });
    return self_.change_objects(self_.objects_.drop({kind.name, std::string(oldest.first)}));
}

Result<Applier::Undo::Resent> Applier::Undo::apply(const log::Undo& section) {
    const UndoStep step = TRY(UndoStep::decode(section.step));
    if (step.moment >= self_.applied())
        return bad_undo_step("the copy has entries up to index ", step.moment.value,
                             ", which this shard has not reached");
    if (const auto* again = std::get_if<UndoResend>(&step.body)) {
        if (again->stream != section.appends_to) return bad_undo_step("its entry names another stream");
        return resend(step, *again);
    }
    if (const auto* first = std::get_if<UndoBegin>(&step.body))
        TRY(begin(step, *first));
    else
        TRY(std::holds_alternative<UndoCancel>(step.body) ? discard(step.name) : advance(step, section));
    return Resent();
}

Status Applier::Undo::begin(const UndoStep& step, const UndoBegin& begin) {
    const std::optional<UndoRecord> earlier = find(step.name);
    if (earlier && earlier->run == step.run) return {};
    // A stream may be set aside before the show, unless it is the one that the earlier record describes.
    if (const CatalogRecord* named = self_.names_.find(step.name);
        named != nullptr && (self_.format() < since::undo_beside_stream || named->kind != log::ObjectKind::stream ||
                             (earlier && self_.names_.contains(earlier->id))))
        return name_taken(named->kind, named->name, step.name);
    if (begin.columns > saved_columns_max) return bad_undo_step("its rows have too many columns");
    const ObjectId id{self_.options_.shard, self_.applied()};
    record::StreamPtr def;
    std::vector<std::int64_t> starts;
    bool allows_lz4 = false;
    if (!begin.stream.empty()) {
        const StreamRecord former = TRY(StreamRecord::decode(begin.stream));
        allows_lz4 = former.allows_lz4;
        const log::DefineStream define{id, former.version, restoring_name(step.name), former.statement};
        def = stream_of(define, TRY(stored_stream(step.name, former.statement)), former.created_at_ms);
        if (std::ssize(former.partitions) != def->schema.partitions || former.version == 0)
            return bad_undo_step("the stream contradicts its definition");
        TRY(self_.names_.check_definition_bytes(def->statement.size(), 0));
        for (PartitionNo p = dead_letter_partition; p < def->schema.partitions; p++) {
            const log::PartitionState& state = former.partition(p);
            starts.push_back(state.segments.empty() ? state.end_offset : state.segments.front().base_offset);
        }
    }
    TRY(discard(step.name));
    TRY(save(step.name, {UndoRecord::State::filling,
                         step.moment,
                         begin.former,
                         id,
                         step.run,
                         1,
                         {begin.columns, 0},
                         earlier ? earlier->resent_at : LogIndex()}));
    if (def != nullptr) TRY(self_.add_stream(def, starts))->allows_lz4 = allows_lz4;
    std::string columns = "_k";
    for (std::uint32_t c = 0; c < begin.columns; c++)
        append_all(columns, ", c", c);
    self_.exec_later(concat("CREATE TABLE IF NOT EXISTS ", saved_rows_table(id), "(", columns, ")"));
    return {};
}

Status Applier::Undo::discard(const std::string& name) {
    const std::optional<UndoRecord> record = find(name);
    if (!record || !record->is_unfinished()) return {};
    if (record->state == UndoRecord::State::filling) {
        TRY(self_.drop_stream(record->id, false));
        self_.exec_later("DROP TABLE IF EXISTS " + saved_rows_table(record->id));
        self_.purge_->note_removed();
    }
    return self_.change_objects(self_.objects_.drop({undo_kind_name, name}));
}

Status Applier::Undo::advance(const UndoStep& step, const log::Undo& section) {
    std::optional<UndoRecord> record = find(step.name);
    if (!record || record->run != step.run)
        return make_error(Errc::conflict, "another undo of ", step.name, " has begun, or this one was cancelled");
    if (step.number < record->steps) return {};
    if (step.number > record->steps || record->state != UndoRecord::State::filling)
        return bad_undo_step("step ", step.number, " is not the next one");
    if (const auto* ids = std::get_if<UndoIds>(&step.body)) TRY(add_ids(*record, *ids));
    if (const auto* events = std::get_if<UndoEvents>(&step.body)) TRY(add_events(*record, *events));
    if (const auto* rows = std::get_if<UndoRows>(&step.body)) TRY(add_rows(*record, *rows));
    if (const auto* show = std::get_if<UndoShow>(&step.body)) {
        TRY(self_.streams_.contains(record->id) ? show_stream(step.name, *record, *show, section)
                                                : show_flow(step.name, *record, *show, section));
        record->state = UndoRecord::State::restored;
        record->progress.clear();
    }
    record->steps++;
    return save(step.name, *record);
}

Result<Applier::Stream*> Applier::Undo::hidden_stream(const UndoRecord& record) const {
    CHECK(record.state == UndoRecord::State::filling);  // once it has its name, only admission appends to it
    const auto found = self_.streams_.find(record.id);
    if (found == self_.streams_.end()) return bad_undo_step("the object has no events");
    return found->second.get();
}

// Admission counts on buckets that ascend.
Status Applier::Undo::add_ids(UndoRecord& record, const UndoIds& step) {
    dedup::NewIds ids{step.bucket, {}};
    for (const UndoIds::Id& one : step.ids)
        ids.entries.push_back({one.id, {one.place}});
    Stream& stream = *TRY(hidden_stream(record));
    const record::Schema& schema = stream.def->schema;
    const auto is_wrong = [&schema](const dedup::RunEntry& one) {
        return !one.id.has_key() || one.place.partition() >= schema.partitions;
    };
    std::int64_t& last_bucket = record.progress.at(last_bucket_at);
    if (schema.dedup_key.empty() || ids.entries.empty() || ids.bucket < last_bucket ||
        ids.bucket > dedup::bucket_of(append_ms_, schema.dedup_within_ms) + 1 ||
        std::ranges::any_of(ids.entries, is_wrong))
        return bad_undo_step("its ids do not fit the stream");
    last_bucket = ids.bucket;
    self_.ids_->add_former(stream, ids);
    self_.touch(stream);
    return {};
}

Status Applier::Undo::add_events(const UndoRecord& record, const UndoEvents& events) {
    Stream& stream = *TRY(hidden_stream(record));
    self_.touch(stream);
    std::vector<log::Remove> gaps;
    for (PartitionNo p = dead_letter_partition; p < stream.def->schema.partitions; p++)
        gaps.push_back({record.id, p, {}});
    Status added;
    for (const UndoEvents::Entry& entry : events.entries)
        if (added) added = add_entry(stream, entry, gaps);
    TRY(self_.flush_logs());  // the queued batches point into the step
    // Only a rewrite tells readers that a segment has gaps, and how many.
    for (const log::Remove& gap : gaps)
        if (added && !gap.offsets.empty()) added = self_.rewrites_->remove(gap, append_ms_);
    return added;
}

Status Applier::Undo::add_entry(Stream& stream, const UndoEvents::Entry& entry, std::vector<log::Remove>& gaps) {
    CHECK(gaps.size() == stream.partitions.size() + 1);  // the dead letters come first
    const log::JournalRecord& journal = entry.record;
    const auto is_partition = [&stream](PartitionNo p) {
        return p >= dead_letter_partition && p < stream.def->schema.partitions;
    };
    if (journal.append_time_ms < 0 || journal.append_time_ms > append_ms_ || journal.index >= stream.def->id.index ||
        journal.kind > log::JournalKind::flush)
        return bad_undo_step("it has events that are later than this shard's log");
    for (const UndoEvents::Batch& one : entry.batches) {
        const record::BatchView batch = TRY(record::read_batch(one.bytes));
        const std::int64_t base = batch.header.base_offset, offsets = std::int64_t{batch.header.last_offset_delta} + 1;
        if (!is_partition(one.partition) || batch.bytes.size() != one.bytes.size() || offsets > INT32_MAX ||
            base != stream.partition(one.partition).end_offset() || base > INT64_MAX / 2)
            return bad_undo_step("a batch does not fit the stream");
        std::int64_t min_ms = INT64_MAX, max_ms = INT64_MIN;
        const std::optional<std::int64_t> gap = TRY(inspect_batch(batch, min_ms, max_ms));
        TRY(stream.partition(one.partition)
                .append(one.bytes, base, static_cast<std::int32_t>(offsets), min_ms, max_ms, journal.append_time_ms));
        stream.touched_partitions.insert(one.partition);
        if (gap) gaps[static_cast<std::size_t>(one.partition) + 1].offsets.push_back({*gap, *gap + 1});
    }
    for (const log::JournalBatch& place : journal.batches) {
        const bool fits = is_partition(place.partition) &&
                          place.base_offset <= stream.partition(place.partition).end_offset() - place.count;
        if (!fits && place.partition != log::journal_view_mark) return bad_undo_step("its journal lacks a batch");
    }
    return journal.index.value == 0 ? Status() : stream.journal->append(journal);
}

Status Applier::Undo::add_rows(const UndoRecord& record, const UndoRows& rows) {
    CHECK(record.state == UndoRecord::State::filling);
    const auto columns = static_cast<std::size_t>(record.progress.at(saved_columns_at));
    std::vector<store::Value> values;
    for (const UndoRows::Row& row : rows.rows) {
        TRY(read_row(row.values, values));
        if (values.size() != columns) return bad_undo_step("a row has other columns than the rest");
        values.clear();
    }
    if (!self_.writes_rows()) return {};
    std::string insert = concat("INSERT INTO ", saved_rows_table(record.id), " VALUES (?");
    for (std::size_t c = 0; c < columns; c++)
        insert += ", ?";
    const auto write = [&]() -> Status {
        TRY(self_.database_->begin());
        const auto put = TRY(self_.database_->prepare(insert + ")"));
        for (const UndoRows::Row& row : rows.rows) {
            values.assign(1, store::Value::of_blob(row.key));
            TRY(read_row(row.values, values));
            for (std::size_t c = 0; c < values.size(); c++)
                put->bind(static_cast<int>(c) + 1, values[c]);
            TRY(put->step());
        }
        return {};
    };
    return as_failure_of_node(write(), "storing the rows of an undo: ");
}

Status Applier::Undo::show_stream(const std::string& name, const UndoRecord& record, const UndoShow& show,
                                  const log::Undo& section) {
    Stream& stream = *self_.streams_.at(record.id);
    const StreamRecord former = TRY(StreamRecord::decode(show.stream));
    const sql::CreateStream create = TRY(stored_stream(name, stream.def->statement));
    const auto def =
        stream_of({record.id, stream.def->version, name, stream.def->statement}, create, stream.def->created_at_ms);
    bool is_whole = former.partitions.size() == stream.partitions.size() && create.name == name &&
                    show.type == (create.is_table ? NameType::table : NameType::stream) &&
                    record.progress.at(saved_columns_at) == (create.is_table ? std::ssize(def->schema.columns) : 0);
    for (PartitionNo p = dead_letter_partition; is_whole && p < def->schema.partitions; p++)
        is_whole = former.partition(p).end_offset == stream.partition(p).end_offset();
    if (!is_whole || show.after >= self_.applied() || show.binding.size() > CatalogKind::members_max)
        return bad_undo_step("the stream is not complete");

    const ObjectName binding_name = StreamBinding::name_of(record.id);
    const auto binding = std::make_shared<CatalogObject>(CatalogObject{show.binding});
    binding->body.resize(CatalogKind::members_max);
    const FindObject find_others = find_in(self_.objects_.snapshot());
    const FindObject find_all = [&](const ObjectName& wanted) -> Result<std::shared_ptr<const CatalogObject>> {
        return wanted == binding_name ? std::shared_ptr<const CatalogObject>(binding) : find_others(wanted);
    };
    def->schema.registered = TRY(prefixed(schemas_of_stream(find_all, record.id), "the schemas of ", name, ": "));
    std::unique_ptr<View> flow = TRY(self_.flows_->prepare(def, create));
    TRY(self_.put_catalog({log::ObjectKind::stream, name, def->statement, section.claim_epoch}, record.id));

    // The stream has its name by now, so a failure cannot be the step's answer.
    const auto announce = [&]() -> Status {
        if (def->schema.registered || has_findings(*binding))
            TRY(self_.change_objects(self_.objects_.put(
                {binding_name.first, binding_name.second, StreamBinding::of(binding.get()).body()}, append_ms_)));
        stream.def = def;
        TRY(take_over(stream, former));
        if (flow) {
            flow->history.counts = {show.seen, show.filtered, show.unmatched};
            flow->history.was_replaced = show.was_replaced;
        }
        // Its flow writes its journal, whose indexes must not go back.
        const FlowStart start{std::max(show.after, stream.journal->state().last_index)};
        TRY(self_.announce_stream(stream, std::move(flow), section.author, &start));
        if (create.is_table) TRY(self_.flows_->fill_table(*stream.flow, append_ms_));
        self_.exec_later("DROP TABLE IF EXISTS " + saved_rows_table(record.id));
        restore_commits(stream, show.commits);
        restore_changes(record.id, show.changes);
        for (const auto& [letter, time_ms] : show.resent)
            self_.exec_later(
                concat("INSERT OR IGNORE INTO _resent VALUES (", record.id.packed(), ", ", letter, ", ", time_ms, ")"));
        return {};
    };
    TRY(as_failure_of_node(announce(), concat("restoring ", name, ": ")));
    // Its subject may have got versions since. A stream that cannot follow them has a misfit, and is restored.
    const Status bound = self_.bind_schemas(stream, append_ms_);
    return !bound && (bound.error().code == Errc::io || bound.error().code == Errc::disk_full) ? bound : Status();
}

// Gives the stream what its events do not say.
Status Applier::Undo::take_over(Stream& stream, const StreamRecord& former) {
    CHECK(former.partitions.size() == stream.partitions.size());
    TRY(self_.flush_logs());
    View reader;
    reader.inputs = {&stream};
    (void)self_.rewrites_->finish_for(reader);  // one that fails is tried again later, as after a DELETE
    for (PartitionNo p = dead_letter_partition; p < stream.def->schema.partitions; p++) {
        log::PartitionLog& partition = stream.partition(p);
        CHECK(partition.end_offset() == former.partition(p).end_offset);  // no offset is given out twice
        const log::PartitionState& state = former.partition(p);
        if (state.rewrites.sealed_below > 0) {
            TRY(partition.seal());
            log::RewriteState& rewrites = partition.rewrites();
            rewrites.removals = std::max(rewrites.removals, state.rewrites.removals);
            rewrites.compacted_below = std::min(state.rewrites.compacted_below, partition.end_offset());
            rewrites.expiring = state.rewrites.expiring;
            rewrites.expired = state.rewrites.expired;
        }
        self_.unlink_later(partition.advance_start(state.start_offset), false);
        stream.touched_partitions.insert(p);
        // The runs of expired ids were not copied, so a look-up by id scans these events.
        if (p >= 0) stream.known[static_cast<std::size_t>(p)] = {partition.end_offset(), partition.end_offset()};
    }
    stream.counters = former.counters;
    stream.last_tick_ms = former.last_tick_ms;
    stream.past_max_future_ms = former.past_max_future_ms;
    stream.buckets_behind = std::max(stream.buckets_behind, former.buckets_behind);
    stream.cut_by_max_ms = std::max(stream.cut_by_max_ms, former.cut_by_max_ms);
    stream.key_version = std::min(former.key_version, stream.def->version);
    stream.removed_time_ms = former.removed_time_ms;
    stream.arrivals = {former.first_arrival_ms, former.last_arrival_ms, log::followed(self_.leaps(), append_ms_)};
    stream.arrivals.last_ms.resize(stream.partitions.size(), INT64_MIN);
    self_.touch(stream);
    if (self_.writes_rows())
        self_.ids_->tell_known_ids(stream);
    else
        stream.ids_told = false;
    if (!stream.def->is_derived) self_.fields_->emptied().insert(stream.def->id);
    return {};
}

// A group may have members by now, but none of them can have read this stream.
void Applier::Undo::restore_commits(const Stream& stream, std::vector<log::GroupCommit> commits) {
    for (log::GroupCommit& commit : commits) {
        std::erase_if(commit.offsets, [&stream](const log::GroupOffset& one) {
            return one.at.partition < 0 || one.at.partition >= stream.def->schema.partitions;
        });
        for (log::GroupOffset& one : commit.offsets)
            one.at.stream = stream.def->id;
        if (log::check_group_name(commit.group) && self_.consumer_groups_.check_room_for(commit))
            self_.write_later(self_.consumer_groups_.put_offsets(std::move(commit), append_ms_));
    }
}

// They are numbered up to 0, so they come before the row of the undo itself, and are the first to be forgotten.
void Applier::Undo::restore_changes(ObjectId stream, const std::vector<UndoShow::Change>& changes) {
    std::int64_t number = 0;
    for (auto one = changes.rbegin(); one != changes.rend() && number > 1 - changes_kept; ++one, --number)
        self_.write_later([id = stream.packed(), number, change = *one](store::Database& database) {
            return database.run("INSERT OR IGNORE INTO _changes VALUES (?1, ?2, ?3, nullif(?4, ''), ?5, ?6)", id,
                                number, change.time_ms, change.key, change.object, change.statement);
        });
}

// The flow gets the id of this entry, as with CREATE.
Status Applier::Undo::show_flow(const std::string& name, UndoRecord& record, const UndoShow& show,
                                const log::Undo& section) {
    CHECK(!self_.streams_.contains(record.id));  // it would stay hidden for ever
    const ObjectId id{self_.options_.shard, self_.applied()};
    const FlowStart start{show.after, show.kept_before_ms,
                          static_cast<std::size_t>(record.progress.at(saved_columns_at))};
    const bool is_view = show.type == NameType::view;
    record::StreamPtr root;
    if (is_view) {
        const sql::CreateView create = TRY(sql::stored_view(show.statement));
        root = self_.present_.root_stream(create.stream);
        if (root == nullptr) return make_error(Errc::not_found, "there is no stream named ", create.stream);
        if (create.or_replace || create.name != name) return bad_undo_step("its statement is that of another view");
    }
    if (show.after >= self_.applied()) return bad_undo_step("its flow begins later than this shard's log");
    TRY(self_.put_catalog(
        {is_view ? log::ObjectKind::view : log::ObjectKind::stream, name, show.statement, section.claim_epoch}, id));
    Status defined = is_view
                         ? self_.define_view({id, root->id, name, show.statement, section.author}, append_ms_, &start)
                         : self_.define_stream({id, 1, name, show.statement, section.author}, append_ms_, &start);
    if (!defined) {
        self_.drop_catalog(id);
        return defined;
    }
    if (!is_view) restore_changes(id, show.changes);
    const std::string rows = saved_rows_table(std::exchange(record.id, id));
    View* const view = is_view ? self_.views_.at(id).get() : nullptr;
    if (view == nullptr || !view->history.has_kept_rows()) {
        self_.exec_later("DROP TABLE IF EXISTS " + rows);
        return {};
    }
    self_.exec_later(concat("ALTER TABLE ", rows, " RENAME TO ", saved_rows_table(id)));
    return view->build ? Status() : self_.flows_->keep_saved_rows(*view);
}

}  // namespace weir::apply
