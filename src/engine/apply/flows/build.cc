#include "apply/flows/build.h"

#include "apply/undo/undo.h"

#include <algorithm>
#include <utility>

namespace weir::apply {

Applier::Build::Build(Applier& applier, View& view, LogIndex cursor)
    : applier_(applier),
      view_(view),
      cursor_(cursor),
      batches_(applier.disk_, applier.options_.dir, view.partitions_read()),
      files_(applier.flows_->open_column_batches()) {
    const auto add = [this](Stream* stream, LogIndex after) {
        const std::size_t partitions = stream->partitions.size();
        inputs_.push_back({stream, JournalWalk(applier_.disk_, stream->dir, stream->journal->state(), after),
                           Arrivals{INT64_MIN, std::vector<std::int64_t>(partitions, INT64_MIN)},
                           std::vector<std::int64_t>(partitions, 0)});
    };
    for (Stream* stream : view.inputs)
        add(stream, cursor);
    // An overlay begins with the table as it was when the flow was created.
    for (Stream* table : view.tables)
        add(table, std::max(cursor, LogIndex(view.history.created.value - 1)));
}

std::uint64_t Applier::Build::left() const {
    std::uint64_t left = 0;
    for (std::size_t i = 0; i < view_.inputs.size(); i++) {
        for (std::size_t p = 0; p < inputs_[i].fed_to.size(); p++) {
            const auto& log = *inputs_[i].stream->partitions[p];
            left += static_cast<std::uint64_t>(log.end_offset() - std::max(log.start_offset(), inputs_[i].fed_to[p]));
        }
    }
    return left;
}

bool Applier::Build::is_behind() const {
    const std::uint64_t now = left();
    if (left_max_) return now > *left_max_;
    return now > 0 && now + (fed_ - fed_at_first_) / 2 > left_at_first_;
}

double Applier::Build::progress() const {
    const auto to_come = static_cast<double>(left());
    const auto done = static_cast<double>(fed_);
    return to_come == 0 ? 1 : done / (done + to_come);
}

// What a record of events says of times and offsets.
Status Applier::Build::count(Input& input, const log::JournalRecord& record) {
    for (const log::JournalBatch& batch : record.batches) {
        if (batch.partition < 0) continue;
        const auto p = static_cast<std::size_t>(batch.partition);
        if (p >= input.fed_to.size()) {
            return make_error(Errc::corrupt, "the journal of ", input.stream->def->name, " names partition ",
                              batch.partition);
        }
        const std::int64_t from = std::max(batch.base_offset, input.stream->partitions[p]->start_offset());
        input.fed_to[p] = batch.base_offset + batch.count;
        // Thinned files end elsewhere on each node, so retention leaves each some other records of expired events.
        if (input.fed_to[p] > from || record.index > input.stream->journal->state().sealed_through)
            input.arrivals.on_records(batch.partition, record.append_time_ms);
        if (input.fed_to[p] > from && !input.stream->def->is_table())
            fed_ += static_cast<std::uint64_t>(input.fed_to[p] - from);
    }
    return {};
}

Result<bool> Applier::Build::feed(std::int64_t until_us, LogIndex before) {
    if (view_.stopped()) return true;
    if (!std::exchange(looked_back_, true)) {
        // After a restart: the records up to the cursor, without reading their batches.
        for (std::size_t i = 0; cursor_.value > 0 && i < view_.inputs.size(); i++) {
            JournalWalk journal(applier_.disk_, view_.inputs[i]->dir, view_.inputs[i]->journal->state());
            TRY(journal.for_each(cursor_, [&](const log::JournalRecord& record) { return count(inputs_[i], record); }));
        }
        fed_at_first_ = fed_;
        left_at_first_ = left();
    }
    fed_before_ = fed_;
    for (;;) {
        LogIndex index = no_more_records;
        for (Input& input : inputs_)
            index = std::min(index, TRY(input.journal.next_index()));
        if (index >= before) return true;
        TRY(feed_index(index));
        cursor_ = index;
        if (view_.stopped()) return true;
        if (applier_.clock_.monotonic_us() >= until_us) return false;
    }
}

Status Applier::Build::feed_index(LogIndex index) {
    Flows::Entry entry{.index = index, .stored = &batches_, .files = files_.get()};
    for (std::size_t i = 0; i < inputs_.size(); i++) {
        Input& input = inputs_[i];
        const Stream& stream = *input.stream;
        const bool is_repeated = &*std::ranges::find(inputs_, input.stream, &Input::stream) != &input;  // read twice
        for (const log::JournalRecord& record : TRY(input.journal.take(index))) {
            entry.append_ms = record.append_time_ms;
            if (record.kind == log::JournalKind::data) {
                TRY(count(input, record));
                for (const log::JournalBatch& batch : record.batches)
                    if (batch.partition >= 0 && !is_repeated) entry.batches[stream.def->id].push_back({.place = batch});
            } else if (record.kind == log::JournalKind::tick && i < view_.inputs.size()) {
                input.arrivals.first_ms = stream.arrivals.first_ms;  // retention may have taken the record that it was
                input.arrivals.leaps = stream.arrivals.leaps;
                view_.tick(i, input.arrivals, record.append_time_ms);
            } else if (record.kind == log::JournalKind::flush && !record.batches.empty()) {
                const ObjectId of = ObjectId::from_packed(static_cast<std::uint64_t>(record.batches[0].base_offset));
                if (of != view_.id && of != Undo::former_id(applier_.objects_.all(), view_.id)) continue;
                view_.flush();
                view_.history.has_inherited_flush = view_.history.has_inherited_flush || of != view_.id;
            }
        }
    }
    return applier_.flows_->step(view_, entry);
}

}  // namespace weir::apply
