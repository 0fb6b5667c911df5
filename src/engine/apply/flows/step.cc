#include "apply/disk_space.h"
#include "apply/erasing/rewrites.h"
#include "apply/flows/build.h"
#include "apply/flows/flows.h"
#include "base/check.h"
#include "base/format_rules.h"
#include "base/limits.h"
#include "obs/log.h"
#include "planner/event_rules.h"
#include "record/overflows.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::size_t entry_kept_bytes_max = 8 * limits::mib;  // beyond it batches are read and decoded again
constexpr std::size_t changes_a_step = 1024;                   // of a table, between two looks at memory

// For tests. A leader then decodes its batches as a follower does, and an unplanned decode ends the process.
bool tests_decoding() {
    // NOLINTNEXTLINE(concurrency-mt-unsafe): the server never changes its environment
    static const bool is_set = std::getenv("WEIR_TEST_DECODING") != nullptr;
    return is_set;
}

// Otherwise each flow that reads the records of a compressed batch would inflate them.
Status inflate_once(auto& batch, std::size_t& kept_bytes) {
    if (batch.bytes.empty() || !batch.inflated.empty()) return {};
    const record::BatchView view = TRY(record::read_batch(batch.bytes));
    if (!record::is_server_compressed(view) || kept_bytes + record::plain_size(view) > entry_kept_bytes_max) return {};
    kept_bytes += record::plain_size(view);
    return record::append_plain_batch(view, batch.inflated);
}

}  // namespace

void Applier::Flows::add_batch(const Stream& stream, const log::BatchSection& section,
                               const log::EntryBuffer::Part* part) {
    if (stream.views.empty() && stream.flow == nullptr) return self_.costs_.forget(section.stream);
    self_.costs_.note_events(section.stream, self_.applied(), section.count);
    Batch batch{.place = {section.partition, section.count, section.base_offset}, .bytes = section.batch};
    // What was validated under an earlier definition has other columns: replay reads them from the bytes, and so it is
    // done here.
    if (part != nullptr && !part->carried.empty() && section.version == stream.def->version && !tests_decoding())
        batch.carried = &part->carried;
    std::vector<Batch>& batches = live_.batches[section.stream];
    batches.push_back(std::move(batch));
    if (batches.size() > 1) return;
    if (stream.flow != nullptr) make_due(*stream.flow);
    for (const View* view : stream.views)
        make_due(*view);
}

Status Applier::Flows::end_entry(std::int64_t append_ms) {
    widened_in_entry_.clear();
    if (due_.empty()) return {};
    StoredBatches stored(self_.disk_, self_.options_.dir, limits::partitions_max);
    Entry entry = std::exchange(live_, {});
    entry.index = self_.applied();
    entry.append_ms = append_ms;
    entry.stored = &stored;
    // Ends: a step makes only later flows due.
    for (std::map<std::pair<std::size_t, ObjectId>, View*> turns;;) {
        for (const ObjectId id : std::exchange(due_, {})) {
            const auto found = self_.views_.find(id);
            if (found == self_.views_.end() || found->second->build) continue;  // a build reads it from the log
            View& view = *found->second;
            if (view.turn == 0) view.turn = view.chain_length();
            turns.emplace(std::pair(view.turn, id), &view);
        }
        if (turns.empty()) return {};
        TRY(step(*turns.extract(turns.begin()).mapped(), entry));
    }
}

Status Applier::Flows::step(View& view, Entry& entry) {
    const FlowCosts::Scope timing(self_.costs_, view.account());
    const record::OverflowScope counting(view.overflow_count(self_.writes_rows()));
    if (view.build) begin_growth(0);
    if (!view.stopped()) TRY(run(view, entry));
    TRY(hold_expired_windows(view));
    return publish(view);
}

void Applier::Flows::note_overlong_texts(View& view) {
    if (!view.op || std::exchange(view.overflows.texts, 0) == 0) return;
    const record::Schema& schema = view.inputs.at(0)->def->schema;
    const std::int64_t append_ms = self_.last_append_ms();
    // An event from an untrusted clock may be ahead of the times that the operator keeps.
    std::int64_t until_ms = schema.trusts_clocks ? INT64_MIN : append_ms + schema.future_allowed_ms();
    for (const auto& partition : view.op->partitions())
        if (partition.any) until_ms = std::max(until_ms, partition.max_event_time_ms);
    overlong_texts.add(view.id, append_ms, until_ms);
}

Status Applier::Flows::load_unknown_zones() {
    const auto rows = TRY(self_.database_->connection().prepare("SELECT view, hour FROM _unknown_zones"));
    while (TRY(rows->step()))
        unknown_zones[static_cast<std::uint64_t>(rows->column(0).integer)] = rows->column(1).integer;
    return {};
}

// Records when the flow last met an unknown time zone. The time is rounded to the hour, because each change publishes
// the definitions again. The zone's name is not stored, because it comes from an event and DELETE could not erase it.
Status Applier::Flows::write_unknown_zones(View& view) {
    constexpr std::int64_t zone_hour_ms = 3'600'000;
    if (std::exchange(view.overflows.zones, 0) == 0) return {};
    const std::int64_t from_ms = self_.last_append_ms() / zone_hour_ms * zone_hour_ms;
    if (std::exchange(unknown_zones[view.id.packed()], from_ms) == from_ms) return {};
    self_.tell_view(view);
    return self_.database_->run("REPLACE INTO _unknown_zones VALUES (?1, ?2)", view.id.packed(), from_ms);
}

Status Applier::Flows::run(View& view, Entry& entry) {
    view.changed = view.touched = true;
    for (const View* source : view.followed) {
        if (!source->stopped() || view.build) continue;  // how far a build is differs between replicas
        view.history.stopped = entry.index;
        self_.stop_view(view, stopped_source_reason(*source));
        return {};
    }
    if (view.rows) return step_rows(view, entry);
    if (view.changes != nullptr && view.followed.at(0)->build) return {};  // its rows are not whole yet
    if (view.joined_views && view.build) TRY(view.joined_views->catch_up(entry.index));
    for (Stream* table : view.tables) {
        const LogIndex stopped_at = table->flow->history.stopped;
        if (stopped_at.value != 0 && stopped_at <= entry.index) {
            view.history.stopped = entry.index;
            self_.stop_view(view, "table " + table->def->name + ", which it joins, has stopped");
            return {};
        }
        if (!view.build) continue;
        stream::Timeline& overlay = *view.overlays.at(table->def->id);
        TRY(read(*table, entry, view, false, [&](const stream::PartitionRows& rows, auto) -> Status {
            TRY(table->flow->table->apply_to_overlay(rows, overlay));
            return count_fed(rows.columns->bytes.size() + 256 * rows.rows.size());
        }));
    }
    if (view.op) {
        const OnRows feed = [&](const stream::PartitionRows& rows, auto) { return aggregate(view, rows); };
        TRY(retry_unmatched(view, entry, feed));
        TRY(read(*view.inputs[0], entry, view, false, feed));
        return fit(view);
    }
    if (view.deriver) TRY(derive(view, entry));
    return view.table ? change_table(view, entry) : Status();
}

// The entry's events of this stream, in order.
Status Applier::Flows::read(Stream& stream, Entry& entry, View& reader, bool wants_records, const OnRows& on_rows) {
    const auto found = entry.batches.find(stream.def->id);
    if (found == entry.batches.end()) return {};
    reader.cause = stream.def->is_derived && stream.flow != nullptr ? stream.flow->cause : stream.def->id;
    self_.costs_.switch_to(reader.account());
    reader.overflows.stream = stream.def->id;
    for (Batch& batch : found->second) {
        const log::PartitionLog& log = stream.partition(batch.place.partition);
        if (batch.place.base_offset + batch.place.count <= log.start_offset()) continue;
        std::string_view bytes = batch.bytes;
        std::int64_t from = log.start_offset();
        if (bytes.empty()) {
            if (!wants_records) from = TRY(read_column_files(stream, entry, reader, batch.place, on_rows));
            if (from == batch.place.base_offset + batch.place.count) {
                if (!reader.late.empty()) TRY(keep_late(reader, TRY(stored_batch(stream, entry, batch.place))));
                continue;
            }
            bytes = TRY(stored_batch(stream, entry, batch.place));
        }
        if (bytes.empty()) continue;  // all of its events were removed
        if (reader.is_skipped) return keep_late(reader, bytes);
        if (reader.build) turn_event_bytes_ += record::plain_size(TRY(record::read_batch(bytes)));
        if (wants_records || (batch.carried == nullptr && !batch.decoded)) TRY(inflate_once(batch, entry.kept_bytes));
        if (!batch.inflated.empty()) bytes = batch.inflated;
        const auto planned = reader.planned_columns.find(stream.def->id);
        stream::PartitionRows place =
            place_of_batch(reader.semantics, *stream.def, batch.place, entry.index, entry.append_ms);
        if (planned != reader.planned_columns.end())
            place.missing_times = missing_times_of(reader.semantics, *stream.def, planned->second);
        BatchParts parts(place, from, bytes, wants_records, on_rows);
        if (planned != reader.planned_columns.end()) {
            TRY(parts.decode(stream.decoder, planned->second, columns_,
                             wanted_by(std::array{&reader}, stream, planned->second)));
        } else if (batch.carried != nullptr) {
            for (const log::CarriedRows& carried : *batch.carried)
                TRY(parts.add(carried.events->columns, carried.rows));
        } else if (batch.decoded) {
            TRY(parts.add(*batch.decoded));
        } else {
            TRY(decode(stream, entry, reader, batch, parts));
        }
        TRY(keep_late(reader, bytes));
    }
    return {};
}

// `schema` is the stream's, or the planned columns of a single reader. A table reads all columns of its changes.
WantedColumns Applier::Flows::wanted_by(std::span<View* const> readers, const Stream& stream,
                                        const record::Schema& schema) const {
    if (stream.def->is_table()) return {};
    WantedColumns wanted{std::vector<bool>(schema.columns.size()), [this](std::size_t events) {
                             CHECK(!tests_decoding());
                             self_.counters_.unplanned_decodes.fetch_add(events, std::memory_order_relaxed);
                         }};
    for (const View* reader : readers) {
        if (&schema == &stream.def->schema && reader->planned_columns.contains(stream.def->id)) continue;
        const auto read = reader->read_columns.find(stream.def->id);
        if (read == reader->read_columns.end()) continue;
        for (const std::size_t c : read->second)
            if (c < wanted.columns.size()) wanted.columns[c] = true;
    }
    return wanted;
}

// A batch in memory is decoded once for all flows of its stream. The others are decoded for one reader.
Status Applier::Flows::decode(Stream& stream, Entry& entry, View& reader, Batch& batch, BatchParts& parts) {
    if (!batch.bytes.empty() && !batch.owned)
        self_.counters_.decoded_again.fetch_add(batch.place.count, std::memory_order_relaxed);
    const bool is_shared = !batch.bytes.empty() && stream.views.size() > 1;
    const record::Schema& schema = stream.def->schema;
    const WantedColumns wanted =
        is_shared ? wanted_by(stream.views, stream, schema) : wanted_by(std::array{&reader}, stream, schema);
    return parts.decode(stream.decoder, schema, columns_, wanted, [&] {
        const std::size_t size = columns_.bytes.size() + 9 * columns_.rows * (columns_.columns.size() + 1);
        if (!is_shared || columns_.rows != batch.place.count || entry.kept_bytes + size > entry_kept_bytes_max) return;
        entry.kept_bytes += size;
        batch.decoded = std::make_shared<const record::ColumnBatch>(std::exchange(columns_, {}));
    });
}

Status Applier::Flows::aggregate(View& view, const stream::PartitionRows& rows) {
    if (view.first_ms == INT64_MAX) view.first_ms = rows.append_time_ms;
    if (!view.joins) return feed_operator(view, rows);
    for (std::size_t from = 0; from < rows.rows.size();) {
        const std::size_t count = TRY(view.joins->join(*rows.columns, rows.rows.subspan(from)));
        view.history.counts.unmatched += view.joins->unmatched();
        TRY(view.joins->keep_unmatched(view.inputs[0]->def->id, rows, from));
        stream::PartitionRows joined = rows;
        joined.base_offset += static_cast<std::int64_t>(from);
        for (const auto& [event, why] : view.joins->omitted())
            record::count_omission({why, {}, rows.partition, joined.base_offset + event});
        joined.columns = &view.joins->batch();
        joined.rows = view.joins->rows();
        TRY(feed_operator(view, joined));
        from += count;
    }
    return {};
}

Status Applier::Flows::feed_operator(View& view, const stream::PartitionRows& rows) {
    // A new group has its keys and aggregates, each about as long as the event; expressions may make more of it.
    const std::size_t texts = view.plan.aggregation.keys.size() + view.plan.aggregation.aggregates.size();
    const std::size_t event_bytes = rows.columns->bytes.size() / std::max<std::size_t>(rows.columns->rows, 1);
    const std::size_t group_bytes = (256 + view.op->group_bytes() + texts * event_bytes) *
                                    static_cast<std::size_t>(view.plan.aggregation.windows.per_event_max());
    std::size_t rows_a_step = std::max<std::size_t>(fed_bytes_max / group_bytes, 1);
    for (std::size_t from = 0; from < rows.rows.size() && !view.is_skipped;) {
        // What one step adds must fit into the room that is left when the view begins to wait.
        if (self_.disk_space_->is_short() || self_.disk_space_->free_bytes() < 4 * self_.options_.disk_reserve_bytes)
            rows_a_step = std::min(rows_a_step, fed_bytes_max / 8 / group_bytes + 1);
        const std::uint64_t dirty_before = view.op->dirty_bytes();
        stream::PartitionRows input = rows;
        input.base_offset += static_cast<std::int64_t>(from);
        input.rows = rows.rows.subspan(from, std::min(rows_a_step, rows.rows.size() - from));
        const std::size_t late_before = view.late.size();
        const auto done = view.op->process(input, view.late);
        if (!done && done.error().code == Errc::overloaded) {
            rows_a_step = (input.rows.size() + 1) / 2;
            continue;
        }
        view.changed = view.touched = true;
        TRY(done);
        TRY(pass_late_events(view, input, std::span(view.late).subspan(late_before)));
        const std::uint64_t dirty = view.op->dirty_bytes();
        TRY(count_fed(std::max<std::uint64_t>(input.rows.size() * group_bytes, dirty - std::min(dirty, dirty_before))));
        TRY(grow(view, dirty - std::min(dirty, dirty_before)));
        from += input.rows.size();
    }
    return {};
}

// `bytes`: what the state may have grown by.
Status Applier::Flows::count_fed(std::uint64_t bytes) {
    self_.fed_bytes_ += bytes;
    return self_.fed_bytes_ >= fed_bytes_max ? self_.spill_views() : Status();
}

// After an index was fed whole, so that a view closes windows at the same place live, in a replay and in a build.
Status Applier::Flows::fit(View& view) {
    if (view.stopped()) return {};
    view.touched = true;
    const auto had = view.op->fit();
    if (!had && had.error().code != Errc::too_large) return had.error();
    if (!had) self_.stop_view(view, had.error().detail + "; DROP it and CREATE it with fewer groups");
    if (!had || had.value().empty() || std::exchange(view.is_at_limit, true)) return {};
    obs::log(obs::Level::warning, "view_at_limit",
             {{"view", view.name},
              {"has", "more than " + had.value()},
              {"what", "its oldest windows close, and later events for them are late"},
              {"try", "CREATE OR REPLACE it with LATENESS, KEEP or fewer groups"}});
    return {};
}

// Late rows are rare: once the view has been fed a batch, their bytes are looked up there.
Status Applier::Flows::keep_late(View& view, std::string_view bytes) {
    const std::vector<stream::LateRow> late = std::exchange(view.late, {});
    if (late.empty() || !self_.writes_rows()) return {};
    self_.counters_.late.fetch_add(late.size(), std::memory_order_relaxed);
    const auto batch = TRY(record::read_batch(bytes));
    auto records = TRY(record::RecordIterator::open(batch, limits::batch_bytes_max));
    record::Record record;
    std::size_t next = 0;
    while (next < late.size() && TRY(records.next(record))) {
        if (late[next].offset != record.offset) continue;
        const stream::LateRow& missed = late[next++];
        std::int64_t start_ms = missed.window_start_ms;
        for (std::uint32_t i = 0; i < missed.windows && !view.is_skipped; i++) {
            if (i > 0) start_ms = view.plan.aggregation.windows.next_start_ms(start_ms);
            self_.late_.push_back(
                {&view, missed.partition, record.offset, start_ms, missed.event_time_ms, std::string(record.value)});
            self_.late_bytes_ += record.value.size() + sizeof(PendingLate);
            // There may be any number of them: they go to SQLite's open transaction, not to memory.
            if (self_.late_bytes_ >= late_bytes_max) TRY(self_.spill_late());
            TRY(grow(view, record.value.size() + sizeof(PendingLate)));
        }
    }
    if (next != late.size()) return Error{Errc::corrupt, "a late record is not in its batch"};
    return {};
}

// Derived events have the index and append time of the entry that caused them, also in a build.
Status Applier::Flows::derive(View& view, Entry& entry) {
    Stream& output = *view.output;
    log::JournalRecord written{entry.index, entry.append_ms, output.def->version, log::JournalKind::data, {}};
    DerivedLog log(
        entry.append_ms, [&output](PartitionNo partition) { return output.partition(partition).end_offset(); },
        [&](DerivedBatch&& derived) -> Status {
            TRY(grow(view, derived.bytes.size()));
            if (!view.is_skipped) return append_derived(output, entry, std::move(derived), written);
            // The error ends work whose results nobody takes. A flow with state must keep that whole.
            return view.waiting ? Status() : Error{Errc::cancelled, "the flow is skipped"};
        });
    const auto unless_skipped = [&view](const Status& status) {
        return !status && view.is_skipped && status.error().code == Errc::cancelled ? Status() : status;
    };
    const bool is_traced = !view.waiting && self_.format() >= since::retractions;
    for (std::size_t i = 0; i < view.inputs.size(); i++) {
        const OnRows feed = [&](const stream::PartitionRows& rows, std::span<const record::Record> records) {
            if (view.is_skipped) return Status();
            if (is_traced) log.read_from(view.inputs[i]->def->id, rows.partition);
            return unless_skipped(view.deriver->process({i, rows, records}, log, view.history.counts));
        };
        if (i == 0) TRY(retry_unmatched(view, entry, feed));
        TRY(read(*view.inputs[i], entry, view, true, feed));
    }
    if (Status ended = unless_skipped(view.deriver->end_entry(log, view.history.counts)); !ended) {
        if (ended.error().code != Errc::too_large) return ended;
        view.history.stopped = entry.index;
        self_.stop_view(view, ended.error().detail);
    }
    if (!view.is_skipped) TRY(unless_skipped(log.end_batches()));
    if (view.waiting && view.first_ms == INT64_MAX) view.first_ms = entry.append_ms;
    if (!view.deriver->excess().empty() && !std::exchange(view.is_at_limit, true)) {
        obs::log(obs::Level::warning, "view_at_limit",
                 {{"view", view.name},
                  {"has", concat("more than ", view.deriver->excess())},
                  {"what", "its oldest events wait no longer, and the events that they waited for are late"},
                  {"try", "a shorter interval or LATENESS, or IDLE AFTER on a quiet stream"}});
    }
    view.touched = true;
    // What waits on one side decides when the other needs a tick.
    for (Stream* input : view.inputs)
        if (view.waiting) self_.touch(*input);
    if (written.batches.empty()) return {};
    for (const View* reader : output.views)
        make_due(*reader);
    self_.touch(output);
    written.origins = log.take_origins();
    return output.journal->append(written);
}

Status Applier::Flows::append_derived(Stream& stream, Entry& entry, DerivedBatch&& derived,
                                      log::JournalRecord& record) {
    const auto bytes = std::make_shared<std::string>(std::move(derived.bytes));
    const log::JournalBatch place{derived.partition, static_cast<std::uint32_t>(derived.count), derived.base_offset};
    TRY(stream.partition(place.partition)
            .append(*bytes, place.base_offset, derived.count, derived.min_time_ms, derived.max_time_ms,
                    entry.append_ms));
    self_.held_.push_back(bytes);
    self_.held_bytes_ += bytes->size();
    self_.checkpoints_.add_log_bytes(bytes->size());
    self_.touch(stream);
    stream.touched_partitions.insert(place.partition);
    record.batches.push_back(place);
    if (place.partition == dead_letter_partition) {
        stream.counters.dead_lettered += place.count;
    } else {
        stream.counters.stored += place.count;
        stream.arrivals.on_records(place.partition, entry.append_ms);
        Batch& batch = entry.batches[stream.def->id].emplace_back(Batch{.place = place});
        if ((!stream.views.empty() || stream.def->is_table()) && entry.kept_bytes < entry_kept_bytes_max) {
            entry.kept_bytes += bytes->size();
            batch.bytes = *bytes;
            batch.owned = bytes;
        }
    }
    return self_.held_bytes_ >= flush_bytes ? self_.flush_logs() : Status();
}

Status Applier::Flows::change_table(View& view, Entry& entry) {
    Stream& changes = *view.output;
    if (!entry.batches.contains(changes.def->id)) return {};
    TRY(note_load(view));
    view.table->set_followed(!view.readers.empty());
    std::vector<stream::Timeline*> overlays;
    for (View* reader : changes.joined_by) {
        if (!reader->build && reader->unmatched && reader->unmatched->has_waiting_events()) make_due(*reader);
        if (!reader->build) continue;
        overlays.push_back(reader->overlays.at(changes.def->id).get());
        reader->changed = true;
    }
    TRY(read(changes, entry, view, false, [&](const stream::PartitionRows& rows, auto) -> Status {
        if (!view.deriver) view.history.counts.seen += rows.rows.size();
        const std::size_t change_bytes = 512 + rows.columns->bytes.size() / rows.columns->rows;
        const std::size_t step = std::clamp<std::size_t>(fed_bytes_max / change_bytes, 1, changes_a_step);
        for (std::size_t from = 0; from < rows.rows.size() && !view.is_skipped; from += step) {
            stream::PartitionRows some = rows;
            some.base_offset += static_cast<std::int64_t>(from);
            some.rows = rows.rows.subspan(from, std::min(step, rows.rows.size() - from));
            TRY(view.table->apply(some, overlays));
            view.touched = true;
            TRY(count_fed(some.rows.size() * change_bytes * (1 + overlays.size())));
            if (view.deriver) TRY(grow(view, some.rows.size() * (rows.columns->bytes.size() / rows.columns->rows)));
        }
        return {};
    }));
    view.touched = true;
    Status ended = view.table->end_entry(entry.append_ms, self_.options_.groups_max);
    if (ended || ended.error().code != Errc::too_large) return ended;
    view.history.stopped = entry.index;
    self_.stop_view(view, ended.error().detail);
    for (const View* reader : changes.joined_by)
        make_due(*reader);
    return {};
}

// A slice of the builds. Beside ingest they get a quarter of the thread's time, alone all of it. Where more comes in
// than that is enough for, a build would never end, and RETAIN and MAX, which wait for it, would let the disk fill. So
// one that is behind (Build::is_behind) has a slice at once, and entries wait until it is not: apply lags then, and
// admission holds the intake back. Returns when the next slice is due; INT64_MAX: nothing is left to feed.
Result<std::int64_t> Applier::Flows::run_builds() {
    if (!self_.disk_space_->has_room_to_spare()) {
        build_is_behind_ = false;  // the entry that frees space must not wait for it
        return INT64_MAX;
    }
    constexpr std::int64_t slice_us = 3'000;
    const std::int64_t begin_us = self_.clock_.monotonic_us();
    if (self_.is_full()) return begin_us + slice_us;
    const bool is_paused = self_.paused_;
    const bool is_turn = !is_paused && begin_us >= next_build_us_;
    bool others_wait = false;
    const auto is_behind = [is_paused](const View& view) {
        return !view.stopped() && (!is_paused || view.build->has_caught_up()) && view.build->is_behind();
    };
    std::vector<View*> due;
    for (auto& [id, view] : self_.views_) {
        if (!view->build || (!view->stopped() && Rewrites::hold_up(*view))) continue;
        if (is_behind(*view) || (is_turn && !view->build->has_caught_up()))
            due.push_back(view.get());
        else if (!is_paused && !view->build->has_caught_up())
            others_wait = true;
    }
    build_is_behind_ = false;
    if (due.empty()) return others_wait ? next_build_us_ : INT64_MAX;
    TRY(self_.flush_logs());
    for (View* view : due) {
        Build& build = *view->build;
        const std::int64_t share_us = slice_us / static_cast<std::int64_t>(due.size());
        const bool all = TRY(feed_build(*view, self_.clock_.monotonic_us() + share_us));
        view->changed = view->touched = view->state_changed = true;
        self_.unsettled_ = true;
        self_.checkpoints_.note_change();
        // What is left is fed when the entry comes, in one go: some slices' worth, however long an event takes.
        const std::uint64_t left_max = std::min<std::uint64_t>(16'000, 8 * build.just_fed());
        if (!build.has_caught_up() && (view->stopped() || all || build.left() <= left_max)) {
            build.caught_up(left_max);
            if (self_.outputs_.view_caught_up) self_.outputs_.view_caught_up(view->id);
        }
        build_is_behind_ = build_is_behind_ || is_behind(*view);
        if (self_.late_bytes_ >= late_bytes_max) TRY(self_.spill_late());
    }
    const std::int64_t end_us = self_.clock_.monotonic_us();
    if (is_turn) {
        next_build_us_ = busy_ ? end_us + (end_us - begin_us) * 3 : end_us;
        busy_ = false;
    }
    return build_is_behind_ ? end_us : next_build_us_;
}

// Build::feed(). Damage in old events ends the flow that needs them, and not the node: it would end each start, too.
Result<bool> Applier::Flows::feed_build(View& view, std::int64_t until_us) {
    const Status rewritten = view.stopped() ? Status() : self_.rewrites_->finish_for(view);
    auto all = rewritten ? view.build->feed(until_us) : rewritten.error();
    if (all || (all.error().code != Errc::corrupt && all.error().os_errno != EIO)) return all;
    if (self_.options_.can_get_copy) return Error{Errc::corrupt, all.error().detail};
    self_.stop_view(view,
                    all.error().detail + "; DROP it, and CREATE it again with FROM NOW or after the file is restored");
    return true;
}

// Replicas are at different places in a build, but each event must meet the same limits on all of them, and leave
// the same trace.
Status Applier::Flows::catch_up_builds(Format next) {
    const bool changes_patterns = self_.format() < since::long_patterns && next >= since::long_patterns;
    for (const auto& [id, view] : self_.views_) {
        if (!view->rows && !changes_patterns && (!view->deriver || next < since::retractions)) continue;
        if (view->build) TRY(self_.flush_logs());
        while (view->build && !TRY(feed_build(*view, INT64_MAX))) {
        }
        // HAVING and computed columns are evaluated when the rows are taken.
        if (changes_patterns && view->op && self_.writes_rows() && view->op->has_dirty_rows())
            TRY(self_.write_dirty_rows(*view));
    }
    return {};
}

// Up to the entry before this one from the log; from this one on as the entries come.
Status Applier::Flows::make_live(View& view) {
    if (!view.build) return {};
    TRY(self_.flush_logs());
    while (!TRY(feed_build(view, INT64_MAX))) {
    }
    if (view.op) view.op->release_rows();  // what it was made from is shown at once
    if (view.deferred && !view.stopped()) TRY(after_telling(view, tell_deferred(view)));
    if (view.rows && !view.stopped()) TRY(after_telling(view, view.rows->release()));
    if (view.joined_views) TRY(view.joined_views->catch_up(self_.applied()));
    if (view.rows || !view.followed.empty()) make_due(view);
    view.changed = view.touched = view.state_changed = true;
    end_build(view);
    measure_again(view);
    if (view.rows) view.rows->end_changes();
    if (self_.format() >= since::stored_table_rows) TRY(migrate_table(view));
    if (!view.state.is_stopped()) view.state = FlowState::live();
    if (view.replaces != nullptr) return self_.finish_replacement(view);
    if (view.history.has_kept_rows()) TRY(keep_saved_rows(view));
    self_.tell_view(view);
    return {};
}

}  // namespace weir::apply
