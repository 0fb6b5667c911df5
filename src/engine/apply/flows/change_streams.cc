// Streams AS CHANGES OF a view or a table (flow/change_writer.h): the part of Applier::Flows that makes them follow
// when their source gets another definition, or when an undo brings them back.
//
// Such a stream is told that all rows are gone, and then of all present ones. It writes only what differs.
#include "apply/flows/flows.h"
#include "base/utf8.h"
#include "definitions/tables.h"
#include "planner/change_stream.h"

#include <algorithm>
#include <set>
#include <vector>

namespace weir::apply {

Status Applier::Flows::send_changes_again(View& view) {
    view.changes->set_columns(view.output->def->schema, view.followed.at(0)->shape());
    if (view.stopped()) return {};
    TRY(view.changes->remove_all());
    return seed(view);
}

// A derived stream passes the versions on, while a table keeps one of each key.
Status Applier::Flows::check_no_versions(const View& view, const FlowPlan& plan) const {
    for (const record::StreamPtr& source : plan.queried.value_or(plan.inputs)) {
        std::set<ObjectId> met{source->id};
        for (std::vector waiting{source->id}; !waiting.empty();) {
            const auto feeder = self_.views_.find(waiting.back());
            waiting.pop_back();
            if (feeder == self_.views_.end() || feeder->second->kind != FlowKind::stream) continue;
            for (const Stream* input : feeder->second->inputs)
                if (met.insert(input->def->id).second) waiting.push_back(input->def->id);
            if (feeder->second->changes == nullptr) continue;
            const std::string& rows = feeder->second->followed.at(0)->name;
            return make_error(Errc::invalid_argument, source->name, " has a record for each version of a row of ", rows,
                              ", so ", view.name, " would count a row many times. Read ", rows, " instead");
        }
    }
    return {};
}

Status Applier::Flows::adopt_changes(View& view) {
    if (view.changes == nullptr || view.output->events_ever() == 0) return {};
    const auto batches = TRY(log::PartitionReader::open(self_.disk_, partition_dir(self_.options_.dir, view.id, 0),
                                                        log::read_bound(view.output->partition(0).state()), {}, true));
    while (const auto bytes = TRY(batches->next())) {
        auto records = TRY(record::RecordIterator::open(TRY(record::read_batch(*bytes)), limits::batch_bytes_max));
        for (record::Record one; TRY(records.next(one));)
            TRY(view.changes->adopt(one));
    }
    return {};
}

Status Applier::Flows::follow_own_columns(Stream& stream, const record::Schema& before) {
    if (stream.flow == nullptr || stream.flow->changes == nullptr) return {};
    const bool is_same = std::ranges::equal(before.columns, stream.def->schema.columns, {},
                                            &record::Column::stored_type, &record::Column::stored_type);
    return is_same ? Status() : send_changes_again(*stream.flow);
}

Status Applier::Flows::extend_change_streams(const View& source, bool has_other_keep) {
    for (View* const reader : std::vector(source.readers)) {
        if (reader->changes == nullptr) continue;
        const record::StreamPtr def = reader->output->def;
        reader->changes->set_columns(def->schema, source.shape());
        Status extended = [&]() -> Status {
            const sql::CreateStream present = TRY(stored_stream(def->name, def->statement));
            sql::CreateStream next = TRY(settle_changes(present, &present, find_by_name()));
            if (has_other_keep) retain_as_kept(next, *source.shape());
            if (sql::definition(next) == sql::definition(present)) return {};
            log::DefineStream define{def->id, def->version + 1, def->name, sql::definition(next)};
            define.author.text = concat("-- ", def->name, " follows the new definition of ", source.name);
            return self_.alter_stream(*reader->output, define);
        }();
        if (extended) continue;
        if (extended.error().code == Errc::io || extended.error().code == Errc::disk_full) return extended;
        log::Author author;
        author.text = cut_utf8(concat("-- ", def->name, " did not follow the new definition of ", source.name, ": ",
                                      extended.error().detail),
                               log::Author::text_bytes_max);
        self_.record_change(def->id, def->name, author);
    }
    return {};
}

// RETAIN counts from a record's arrival, and KEEP by event time. A row that the view still has must keep its record.
Result<std::int64_t> Applier::Flows::first_needed_offset(const Stream& stream) {
    if (stream.flow == nullptr || stream.flow->changes == nullptr) return INT64_MAX;
    return stream.flow->changes->first_needed_offset();
}

}  // namespace weir::apply
