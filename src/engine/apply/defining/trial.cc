// Copies the definitions of a running shard into an empty one, so that statements can be tried with the checks that
// apply itself makes (catalog/trial.h).
#include "apply/applier.h"
#include "apply/detail/state.h"
#include "apply/flows/flows.h"
#include "definitions/customer_access.h"
#include "definitions/plain_view.h"
#include "definitions/registry.h"
#include "definitions/tables.h"
#include "planner/view_inputs.h"

#include <algorithm>
#include <utility>

namespace weir::apply {
namespace {

std::map<ObjectId, CatalogRecord> catalog_entries_of(const Definitions& all) {
    std::map<ObjectId, CatalogRecord> entries;
    for (const auto& stream : all.streams)
        entries[stream.value->id] = {log::ObjectKind::stream, stream.name, stream.value->statement};
    for (const auto& view : all.views)
        if (view.value->kind == FlowKind::view)
            entries[view.value->id] = {log::ObjectKind::view, view.name, view.value->statement};
    return entries;
}

}  // namespace

Status Applier::adopt(const Definitions& all, const std::map<ObjectId, Past>& pasts) {
    position_.advance(all.index, Term());
    present_.format = all.format;
    // Queries read these kinds from view.db.
    write_later(objects_.adopt(*all.objects, all.format,
                               {log::saved_query_kind_name, plain_view_kind_name, schema_kind_name, subject_kind_name,
                                stream_schemas_kind_name}));
    const auto define = [&](ObjectId id, const CatalogRecord& entry) -> Status {
        if (entry.kind == log::ObjectKind::view) {
            const record::StreamPtr root = present_.root_stream(TRY(sql::stored_view(entry.statement)).stream);
            return define_view({id, root == nullptr ? ObjectId() : root->id, entry.name, entry.statement},
                               all.flow(entry.name)->created_at_ms);
        }
        const record::StreamPtr def = all.stream(entry.name);
        TRY(define_stream({id, def->version, entry.name, entry.statement}, def->created_at_ms));
        streams_.at(id)->def = def;  // it has the versions of its subject
        tell_stream(def);
        return {};
    };
    std::vector<ObjectId> waiting;
    for (const auto& [id, entry] : catalog_entries_of(all)) {
        names_.restore(id, entry);
        waiting.push_back(id);
    }
    // A flow can be older than a view that it reads, so it may need a later round.
    while (!waiting.empty()) {
        std::vector<ObjectId> later;
        Status failure;
        for (const ObjectId id : waiting) {
            const CatalogRecord entry = names_.at(id);
            Status defined = prefixed(define(id, entry), "copying the definition of ", entry.name, ": ");
            TRY(flows_->end_entry(0));
            if (defined) continue;
            later.push_back(id);
            if (failure) failure = std::move(defined);
        }
        if (later.size() == waiting.size()) return failure;
        waiting = std::move(later);
    }
    // A replacement that is being built ends at once here. If it fails, the old view stays, as it will in the shard.
    for (const ViewPtr& view : all.flows_in_order()) {
        if (view->replacement.is_null()) continue;
        sql::CreateView next = TRY(sql::stored_view(view->replacement_statement));
        next.or_replace = next.allows_partial = true;
        const CatalogRecord entry{log::ObjectKind::view, view->name, sql::canonical(next)};
        names_.restore(view->replacement, entry);
        const Status defined = define(view->replacement, entry);
        if (defined && next.is_refreshed()) TRY(finish_replacement(*views_.at(view->replacement)));
        drop_catalog(defined ? view->id : view->replacement);
        TRY(flows_->end_entry(0));
    }
    for (auto& [id, stream] : streams_) {
        const auto past = pasts.find(id);
        if (past == pasts.end()) continue;
        for (std::size_t p = 0; p < std::min(stream->partitions.size(), past->second.start_offsets.size()); ++p) {
            log::PartitionState state;
            state.start_offset = state.end_offset = past->second.start_offsets[p];
            state.rewrites.compacted_below = past->second.is_compacted ? 1 : 0;
            stream->partitions[p] =
                log::PartitionLog::begin(disk_, partition_dir(options_.dir, id, static_cast<PartitionNo>(p)), state,
                                         partition_options(*stream->def));
        }
        stream->arrivals.first_ms = past->second.first_arrival_ms;
        stream->arrivals.last_ms.at(0) = past->second.last_arrival_ms;
        if (!past->second.has_expired) stream->removed_time_ms = nothing_removed_ms;
        stream->has_only_past = true;
    }
    for (const auto& flow : all.views) {
        const auto copy = views_.find(flow.value->id);
        if (copy == views_.end()) continue;
        if (flow.value->state.is_stopped()) copy->second->state = flow.value->state;
        copy->second->history.kept_before_ms = flow.value->kept_before_ms;
        if (flow.value->has_purged_results) copy->second->history.purged_through_ms = INT64_MIN + 1;
        const std::optional<CustomerAccess> access = CustomerAccess::find(*all.objects, flow.value->id);
        copy->second->history.was_replaced = access && access->has_older_rows;
        tell_view(*copy->second);
    }
    unsettled_ = true;
    return {};
}

}  // namespace weir::apply
