// Applies the sections of one entry, in their order. One std::visit does it, so a section that has no operator here
// does not compile.
#include "apply/applier.h"
#include "apply/detail/state.h"
#include "apply/erasing/purge.h"
#include "apply/erasing/rewrites.h"
#include "apply/erasing/upkeep.h"
#include "apply/flows/flows.h"
#include "apply/ids/dedup_ids.h"
#include "apply/undo/undo.h"
#include "base/format_rules.h"
#include "base/limits.h"
#include "definitions/indexes.h"
#include "definitions/registry.h"
#include "definitions/resent.h"
#include "definitions/tables.h"
#include "durable/activity_tables.h"
#include "planner/customers.h"
#include "planner/early_misfits.h"
#include "planner/protection.h"

#include <algorithm>
#include <utility>
#include <variant>
#include <vector>

namespace weir::apply {

// Each operator returns only errors that end the process. What the log decides is an answer: every control section
// gives exactly one, because callbacks are matched to sections by their order.
class Applier::Sections {
  public:
    Sections(Applier& applier, std::int64_t append_ms, std::vector<log::ControlDone>& done)
        : self_(applier), append_ms_(append_ms), done_(done) {}

    // `part`: what travels beside a section in memory; null if the entry was read from disk.
    Status apply(const log::Section& section, const log::EntryBuffer::Part* part) {
        part_ = part;
        const bool may_redefine = may_change_definitions(section);
        // A build may begin, which must find the same changes of a table on every node.
        if (may_redefine || std::holds_alternative<log::Retract>(section))
            TRY(self_.rewrites_->close_round(append_ms_));
        TRY(std::visit(*this, section));
        if (may_redefine) TRY(follow_indexes());
        return may_redefine && self_.present_.format >= since::customer_access ? follow_customer_access() : Status();
    }

    Status finish() {
        // Flows see an entry's events after its ticks and flushes, and so must a build.
        std::stable_partition(journal_.begin(), journal_.end(),
                              [](const auto& item) { return item.second.kind != log::JournalKind::data; });
        for (const auto& [id, record] : journal_)
            if (Stream* stream = find_stream(id)) TRY(stream->journal->append(record));  // else this entry dropped it
        TRY(self_.flows_->end_entry(append_ms_));
        TRY(self_.flows_->release_held_rows());
        for (const log::Erase* tombstones : tombstones_)
            TRY(self_.rewrites_->hide_history(*tombstones, batches_, append_ms_));
        if (!answers_.empty()) self_.answers_.emplace_back(self_.applied(), std::move(answers_));
        return {};
    }

    Status operator()(const log::BatchSection& batch) {
        if (batch.stream.is_null() && !self_.streams_.contains(batch.stream))
            TRY(self_.define_stream(hidden_definition(batch.stream), append_ms_));
        Stream* stream = find_stream(batch.stream);
        if (stream == nullptr) return {};  // an earlier entry dropped it, and its events go with it
        TRY(self_.apply_batch(batch, part_, append_ms_));
        if (batch.count == 0) return {};
        if (!tombstones_.empty()) batches_.push_back(&batch);
        TRY(self_.count_undecoded(*stream, batch, append_ms_));
        if (batch.stream.is_null()) mark_resent(batch);
        auto at = std::ranges::find_if(journal_, [stream](const auto& item) {
            return item.first == stream->def->id && item.second.kind == log::JournalKind::data;
        });
        if (at == journal_.end()) {
            add_record(stream, log::JournalKind::data).definition_version = batch.version;
            at = journal_.end() - 1;
        }
        at->second.batches.push_back({batch.partition, batch.count, batch.base_offset});
        return {};
    }

    void mark_resent(const log::BatchSection& answers) {
        for (const record::Fingerprint& key : answers.fingerprints) {
            const DeadLetterId letter = letter_of(key);
            const Stream* stream = find_stream(letter.stream);
            if (stream == nullptr) continue;
            if (letter.id < stream->dead->start_offset() || letter.id >= stream->dead->end_offset()) continue;
            self_.exec_later(concat("INSERT OR IGNORE INTO _resent VALUES (", letter.stream.packed(), ", ", letter.id,
                                    ", ", append_ms_, ")"));
        }
    }

    Status operator()(const log::CountsSection& counts) {
        Stream* stream = find_stream(counts.stream);
        if (stream == nullptr) return {};
        stream->counters.duplicate += counts.duplicate;
        stream->counters.refused += counts.refused;
        stream->counters.bad_times += counts.bad_times;
        if (self_.recovered_ && !counts.stream.is_null()) {
            self_.counters_.duplicate.fetch_add(counts.duplicate, std::memory_order_relaxed);
            self_.counters_.refused.fetch_add(counts.refused, std::memory_order_relaxed);
        }
        self_.touch(*stream);
        return {};
    }

    Status operator()(const log::CatalogPut& put) {
        return answer(self_.put_catalog(put, {self_.options_.shard, self_.applied()}));
    }

    Status operator()(const log::CatalogDrop& drop) {
        self_.drop_catalog(drop.id);
        self_.write_later(self_.consumer_groups_.forget_stream(drop.id));
        return answer({});
    }

    Status operator()(const log::DefineStream& define) {
        if (Stream* rebuilt = define.rebuild ? find_stream(define.id) : nullptr)
            return answer(self_.flows_->rebuild_chain(*rebuilt, define));
        Status defined = self_.define_stream(define, append_ms_);
        Stream* stream = find_stream(define.id);
        return answer(defined && stream != nullptr ? self_.bind_schemas(*stream, append_ms_) : std::move(defined));
    }

    Status operator()(const log::RenameStream& rename) { return answer(self_.rename_stream(rename, append_ms_)); }

    Status operator()(const log::DefineView& define) { return answer(self_.define_view(define, append_ms_)); }

    Status operator()(const log::RenameView& rename) { return answer(self_.flows_->rename(rename)); }

    Status operator()(const log::Refresh& refresh) { return answer(self_.flows_->refresh(refresh)); }

    Status operator()(const log::DropStream& drop) {
        if (Status may = check_may_drop(self_.present_, drop.id, drop.with_views); !may) return answer(std::move(may));
        return answer(self_.drop_stream(drop.id, drop.with_views));
    }

    Status operator()(const log::DropView& drop) {
        if (Status may = check_may_drop(self_.present_, drop.id, false); !may) return answer(std::move(may));
        const View* view = find_view(drop.id);
        if (view != nullptr && view->output != nullptr)
            return answer(make_error(Errc::conflict, view->name, " is not a view"));
        if (Status unread = view != nullptr ? self_.check_unread(*view) : Status(); !unread)
            return answer(std::move(unread));
        if (view != nullptr) self_.record_change(view->stream, view->name, drop.author);
        return answer(self_.drop_view(drop.id));
    }

    Status operator()(const log::Retain& retain) {
        TRY(self_.apply_retain(retain));
        TRY(self_.expire_undecoded(retain.stream, append_ms_));
        return answer({});
    }

    Status operator()(const log::Produced& produced) {
        if (find_stream(produced.stream) != nullptr) self_.producers_.note(produced, self_.applied());
        return {};
    }

    Status operator()(const log::Mark&) { return {}; }

    Status operator()(const log::Undo& undo) {
        Result<Undo::Resent> resent = Undo(self_, append_ms_).apply(undo);
        if (!resent || !resent.value().bytes) return answer(resent ? Status() : resent.error());
        TRY((*this)(resent.value().section));
        self_.held_.push_back(resent_ = resent.value().bytes);
        Stream& stream = *find_stream(undo.appends_to);
        if (!stream.def->schema.dedup_key.empty())
            self_.ids_->reload_in_admission(stream);
        else if (self_.recovered_ && self_.outputs_.stream_altered)
            self_.outputs_.stream_altered(self_.facts_of(stream, false));
        return answer({});
    }

    Status operator()(const log::NewProducer&) { return answer({}); }

    Status operator()(const log::Trim& trim) {
        TRY(answer(self_.trim(trim, append_ms_)));
        return self_.expire_undecoded(trim.stream, append_ms_);
    }

    Status operator()(const log::Remove& remove) {
        Status removed = self_.rewrites_->remove(remove, append_ms_);
        if (removed) TRY(follow_removal(remove, remove.forgets_ids));
        return answer(std::move(removed));
    }

    Status operator()(const log::Retract& retract) {
        return answer(self_.flows_->retract(retract, [&](const log::Remove& remove) -> Status {
            TRY(self_.rewrites_->remove(remove, append_ms_));
            return follow_removal(remove, retract.forgets_ids && remove.stream == retract.stream);
        }));
    }

    Status operator()(const log::Compact& compact) { return answer(self_.rewrites_->compact(compact, append_ms_)); }

    Status operator()(const log::Tick& tick) {
        // A build writes its own stream's journal, at earlier indexes.
        if (Stream* stream = find_stream(tick.stream); stream != nullptr && !(stream->flow && stream->flow->build)) {
            add_record(stream, log::JournalKind::tick);
            self_.apply_tick(*stream, append_ms_);
        }
        return answer({});
    }

    Status operator()(const log::Flush& flush) {
        View* view = find_view(flush.view);
        if (view == nullptr) return answer(Error{Errc::not_found, "the view was dropped"});
        TRY(self_.flush_logs());  // their segments tell the highest event time
        if (flush.closes_all) return close_all(*view);
        // Else it is refused, and the build must not find it.
        const bool is_built = !view->build && view->stateful();
        Status flushed = self_.apply_flush(*view);
        if (is_built) {  // stopped or not: look_ahead() may have stopped it, and a replay does not
            add_record(find_stream(view->stream), log::JournalKind::flush)
                .batches.push_back({log::journal_view_mark, 0, static_cast<std::int64_t>(flush.view.packed())});
        }
        return answer(std::move(flushed));
    }

    Status operator()(const log::Erase& erase) {
        if (erase.step == log::Erase::Step::tombstones) {
            tombstones_.push_back(&erase);
            return {};
        }
        if (erase.step == log::Erase::Step::round) TRY(self_.rewrites_->close_round(append_ms_));
        if (erase.step == log::Erase::Step::hidden_events || erase.step == log::Erase::Step::round) {
            TRY(self_.flush_logs());
            if (erase.flow == log::staging_stream) TRY(self_.trim_staging(append_ms_, true));
            return answer(self_.rewrites_->remove_hidden(erase.flow, append_ms_));
        }
        if (!erase.row_keys.empty()) self_.purge_->note_removed_rows();  // the log has them even if this is refused
        View* view = find_view(erase.flow);
        if (view == nullptr)
            return answer(Error{erase.step == log::Erase::Step::whole_keys ? Errc::conflict : Errc::not_found,
                                "the flow was dropped or replaced"});
        // A build reads tables and views as they were earlier, and how far it is differs between replicas.
        if (self_.format() >= since::retractions ? self_.flows_->is_needed_by_build(*view) : self_.flows_->has_builds())
            return answer(Error{Errc::building, "a flow is being built"});
        if (erase.step == log::Erase::Step::whole_keys) return erase_whole_keys(*view, erase);
        TRY(self_.flows_->erase(*view, erase));
        if (erase.step != log::Erase::Step::list_keys) TRY(self_.flows_->refuse_earlier_runs(erase.flow));
        return answer({});
    }

    Status operator()(const log::ViewLive& live) {
        if (View* view = find_view(live.view)) TRY(self_.flows_->make_live(*view));
        if (live.view.is_null()) TRY(self_.flows_->follow_after_build(append_ms_));
        return answer({});
    }

    Status operator()(const log::ChangeOmissions& alter) {
        View* view = find_view(alter.flow);
        if (view == nullptr) return answer(Error{Errc::not_found, "the flow was dropped or replaced"});
        return answer_or_stop(self_.flows_->change_omissions(*view, alter.change));
    }

    Status operator()(const log::StopFlow& stop) {
        if (View* view = find_view(stop.flow)) TRY(self_.flows_->stop_for_disk(*view, stop.node));
        return answer({});
    }

    Status operator()(const log::ObjectPut& put) {
        if (put.kind == deletion_kind_name) {
            TRY(self_.purge_->add(put, append_ms_));
            return answer({});
        }
        if (put.kind == index_kind_name) return answer_or_stop(put_index(put));
        if (put.kind == stream_schemas_kind_name) return answer(self_.run_schema_command(put, append_ms_));
        if (put.kind == schema_kind_name || put.kind == subject_kind_name)
            return answer_or_stop(self_.put_in_registry(put, append_ms_));
        return answer_or_stop(self_.put_object(put, append_ms_));
    }

    Status operator()(const log::ObjectDrop& drop) {
        if (drop.kind == "sink_dead_letter") self_.purge_->note_removed();  // it has the bytes of a row
        if (drop.kind == index_kind_name) self_.upkeep_->note_indexes();
        return change_objects(self_.objects_.drop(drop));
    }

    Status operator()(const log::GroupGeneration& generation) {
        return change_groups(generation.term, [&] { return self_.consumer_groups_.put(generation, append_ms_); });
    }

    Status operator()(const log::GroupEpoch& epoch) {
        return change_groups(epoch.term, [&] { return self_.consumer_groups_.put_epoch(epoch, append_ms_); });
    }

    Status operator()(const log::GroupCommit& commit) {
        return change_groups(commit.term, [&] {
            return self_.consumer_groups_.commit(without_dropped(commit), append_ms_, spans_of());
        });
    }

    Status operator()(const log::Transaction& transaction) {
        using State = log::Transaction::State;
        return change_groups(transaction.term, [&]() -> Result<RowWrite> {
            GroupStore& groups = self_.consumer_groups_;
            // A commit cannot be refused, so the limits of groups are checked while the transaction is open.
            for (const log::GroupCommit& commit : transaction.commits) {
                if (transaction.state == State::open) TRY(groups.check_room_for(commit));
                if (transaction.state == State::committed && !commit.offsets.empty())
                    self_.write_later(groups.put_offsets(without_dropped(commit), append_ms_, spans_of()));
            }
            return RowWrite([transaction, at_ms = append_ms_](store::Database& database) {
                return write_transaction(database, transaction, at_ms);
            });
        });
    }

    Status operator()(const log::StagingStep& step) {
        Status taken = self_.staging_.take(step, self_.writes_rows());
        if (self_.staging().find(step.producer) == nullptr) TRY(self_.trim_staging(append_ms_));
        return step.comes_with_batch() ? Status() : answer(std::move(taken));
    }

    Status operator()(const log::GroupDrop& drop) {
        return change_groups(drop.term, [&] { return self_.consumer_groups_.drop(drop, append_ms_, self_.leaps()); });
    }

    Status operator()(const log::ActivityRows& rows) {
        self_.write_later(
            [rows, at_ms = append_ms_](store::Database& database) { return write_activity(database, rows, at_ms); });
        return answer({});
    }

    Status operator()(const log::Leap& leap) {
        self_.position_.remember(leap);
        if (leap.by_ms > 0 && leap.to_ms <= append_ms_) self_.pass_leap(append_ms_);
        return answer({});
    }

    Status operator()(const log::Relayed& relayed) {
        const bool is_ours = self_.options_.start != 0 && relayed.start == self_.options_.start;
        if (is_ours && !relayed.outcome.empty()) {
            self_.outputs_.relayed(relayed, self_.applied(), {});
        } else if (is_ours) {
            answers_.emplace_back([&outputs = self_.outputs_, relayed](
                                      LogIndex at, const Status& status) { outputs.relayed(relayed, at, status); },
                                  last_answer_);
        }
        return answer({});
    }

    Status operator()(const log::RaiseFormat& raise) {
        if (raise.to <= self_.present_.format) return answer({});  // two leaders may both have proposed it
        if (self_.present_.format < since::columns_follow_schemas && raise.to >= since::columns_follow_schemas)
            TRY(note_earlier_misfits(self_.present_, self_.objects_.snapshot(), [this](const log::ObjectPut& put) {
                return self_.change_objects(self_.objects_.put(put, append_ms_));
            }));
        if (self_.present_.format < since::stored_table_rows && raise.to >= since::stored_table_rows)
            TRY(self_.flows_->migrate_tables());
        // Formats 7 and 8 change what a row view does at a limit, and each replica builds at its own pace. So all
        // builds must have read the earlier events before the format changes.
        if (raise.to >= since::oversized_rows) TRY(self_.flows_->catch_up_builds(raise.to));
        if (self_.present_.format < since::retractions && raise.to >= since::retractions)
            TRY(self_.flows_->note_earlier_deletions());
        const bool resolves_schemas =
            self_.present_.format < since::schema_resolution && raise.to >= since::schema_resolution;
        self_.present_.format = raise.to;
        for (const auto& [id, stream] : self_.streams_) {
            Status bound = resolves_schemas ? self_.bind_schemas(*stream, append_ms_, {}, true) : Status();
            if (!bound && (bound.error().code == Errc::io || bound.error().code == Errc::disk_full)) return bound;
        }
        return change_objects(self_.objects_.raise_format(raise.to));
    }

  private:
    Status follow_removal(const log::Remove& remove, bool forgets_ids) {
        TRY(self_.flows_->forget_events(remove));
        TRY(self_.flows_->refuse_earlier_runs(remove.stream));
        if (forgets_ids) self_.ids_->forget(remove);
        return {};
    }

    // Answers with `conflict` if the keys were made for another definition. That no row was there is an answer too,
    // because the statement counts by it.
    Status erase_whole_keys(View& view, const log::Erase& erase) {
        if (view.type != FlowType::declared_table || view.table->stored_rows() == nullptr ||
            view.output->def->version != erase.version)
            return answer(make_error(Errc::conflict, view.name, " was altered meanwhile"));
        const std::int64_t rows = TRY(self_.flows_->erase_whole_keys(view, erase));
        TRY(self_.flows_->refuse_earlier_runs(erase.flow));
        TRY(self_.rewrites_->hide_keys(erase, append_ms_));
        TRY(self_.purge_->list({deletion_kind_name,
                                "",
                                {erase.author.key, view.name, erase.author.text, std::to_string(rows),
                                 std::to_string(erase.flow.packed())}},
                               append_ms_));
        return answer(rows > 0 ? Status() : Error{Errc::not_found, "no row has such a key"});
    }

    bool may_change_definitions(const log::Section& section) {
        if (const auto* refresh = std::get_if<log::Refresh>(&section)) {
            const View* view = find_view(refresh->view);
            return view != nullptr && view->replaces != nullptr;
        }
        if (const auto* put = std::get_if<log::ObjectPut>(&section))
            return put->kind == stream_schemas_kind_name || put->kind == schema_kind_name ||
                   put->kind == subject_kind_name;
        return std::holds_alternative<log::DefineStream>(section) || std::holds_alternative<log::DefineView>(section) ||
               std::holds_alternative<log::RenameStream>(section) || std::holds_alternative<log::RenameView>(section) ||
               std::holds_alternative<log::DropStream>(section) || std::holds_alternative<log::DropView>(section) ||
               std::holds_alternative<log::ViewLive>(section) || std::holds_alternative<log::Undo>(section);
    }

    // The relation may have changed since the statement looked at it.
    Status put_index(log::ObjectPut put) {
        put.body.resize(std::max(put.body.size(), CatalogKind::members_max));
        const auto index = followed_index(self_.present_, IndexDefinition::of(put.name, put.body));
        if (!index) return Error{Errc::not_found, "the table or view, or one of these columns, was dropped"};
        TRY(check_new_index(self_.objects_.all(), *index));
        put.body = index->body();
        self_.upkeep_->note_indexes();
        return self_.put_object(put, append_ms_);
    }

    Status follow_indexes() {
        for (const IndexDefinition& index : indexes_in(self_.objects_.all())) {
            self_.upkeep_->note_indexes();
            const std::optional<IndexDefinition> next = followed_index(self_.present_, index);
            if (next == index) continue;
            TRY(self_.change_objects(next ? self_.objects_.put({index_kind_name, index.name, next->body()}, append_ms_)
                                          : self_.objects_.drop({index_kind_name, index.name})));
        }
        return {};
    }

    // Updates the CustomerAccess objects in the same transaction as the definitions, so that a query always sees both
    // changes or neither.
    Status follow_customer_access() {
        const ObjectMap before = self_.objects_.all();
        const std::map<ObjectName, CustomerAccess> wanted = decide_customer_access(
            self_.present_, before, [this](ObjectId id) { return self_.views_.at(id)->history.was_replaced; });
        for (const auto& named : objects_of(before, *find_catalog_kind(customer_access_kind_name)))
            if (const ObjectName name{customer_access_kind_name, named.first}; !wanted.contains(name))
                TRY(self_.change_objects(self_.objects_.drop({name.first, name.second})));
        for (const auto& [name, access] : wanted)
            if (const auto old = before.find(name); old == before.end() || old->second->body != access.body())
                TRY(self_.change_objects(self_.objects_.put({name.first, name.second, access.body()}, append_ms_)));
        return {};
    }

    // Closes all windows for `weir test`. The journal does not record it, so a flow built later has open windows.
    Status close_all(View& view) {
        if (view.build || view.stopped() || !view.stateful()) return answer({});
        if (view.op) close_view(*view.op, view.plan.aggregation, view.inputs[0]->highest_time_until_ms(INT64_MAX));
        if (view.waiting) close_inputs(*view.waiting, view.inputs.size());
        return answer(self_.apply_flush(view));
    }

    static log::DefineStream hidden_definition(ObjectId id) {
        if (id == log::staging_stream) return {id, 1, "staged_transactions", staging_statement};
        return {id, 1, "answers", answers_statement};
    }

    // An earlier entry may have dropped a stream, and its offsets go with it. Other shards' are unknown here.
    log::GroupCommit without_dropped(log::GroupCommit commit) const {
        std::erase_if(commit.offsets, [this](const auto& one) {
            return one.at.stream.shard == self_.options_.shard && !self_.names_.contains(one.at.stream);
        });
        return commit;
    }

    SpansOf spans_of() const {
        return [this](ObjectId id) {
            std::vector<PartitionSpan> spans;
            Stream* const stream = find_stream(id);
            if (stream == nullptr) return spans;
            for (const auto& partition : stream->partitions) {
                const log::PartitionState& state = partition->state();
                spans.push_back({has_lost_start(*stream, state) ? state.start_offset : 0, state.end_offset,
                                 self_.present_.format >= since::skipped_offsets});
            }
            return spans;
        };
    }

    // A disk error is no answer, because a replay would give another one.
    Status answer(Status status) {
        if (!status && (status.error().code == Errc::io || status.error().code == Errc::disk_full)) return status;
        last_answer_ = status;
        if (next_done_ < done_.size()) answers_.emplace_back(std::move(done_[next_done_++]), std::move(status));
        return {};
    }

    // `corrupt` means that a newer version wrote the entry.
    Status answer_or_stop(Status status) {
        return !status && status.error().code == Errc::corrupt ? std::move(status) : answer(std::move(status));
    }
    Status change_objects(Result<RowWrite> change) { return answer_or_stop(self_.change_objects(std::move(change))); }

    Status change_groups(Term decided_in, const std::function<Result<RowWrite>()>& make) {
        if (decided_in != Term() && decided_in != self_.applied_term())
            return answer(Error{Errc::cancelled, "another node coordinates the group now"});
        Result<RowWrite> change = make();
        if (!change) return answer(change.error());
        self_.write_later(std::move(change).value());
        return answer({});
    }

    log::JournalRecord& add_record(Stream* stream, log::JournalKind kind) {
        return journal_.emplace_back(stream->def->id, log::JournalRecord{self_.applied(), append_ms_, 0, kind, {}})
            .second;
    }

    Stream* find_stream(ObjectId id) const {
        const auto at = self_.streams_.find(id);
        return at == self_.streams_.end() ? nullptr : at->second.get();
    }

    View* find_view(ObjectId id) const {
        const auto at = self_.views_.find(id);
        return at == self_.views_.end() ? nullptr : at->second.get();
    }

    Applier& self_;
    const std::int64_t append_ms_;
    std::vector<log::ControlDone>& done_;
    std::size_t next_done_ = 0;
    const log::EntryBuffer::Part* part_ = nullptr;
    Status last_answer_;
    std::vector<const log::Erase*> tombstones_;      // both point into the entry
    std::vector<const log::BatchSection*> batches_;  // those after the first of them
    std::shared_ptr<const std::string> resent_;      // flows read it at the end of the entry
    std::vector<std::pair<log::ControlDone, Status>> answers_;
    // One record for each stream that the entry has events of, in order of first touch; one for each tick and flush.
    std::vector<std::pair<ObjectId, log::JournalRecord>> journal_;
};

Status Applier::apply_entry(const log::Entry& entry, const log::EntryBuffer* buffer,
                            std::vector<log::ControlDone>& done) {
    position_.advance_time(entry.append_time_ms);
    Sections sections(*this, entry.append_time_ms, done);
    for (std::size_t i = 0; i < entry.sections.size(); i++)
        TRY(sections.apply(entry.sections[i],
                           buffer != nullptr && !buffer->parts.empty() ? &buffer->parts[i] : nullptr));
    return sections.finish();
}

}  // namespace weir::apply
