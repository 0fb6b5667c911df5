#include "planner/view_inputs.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

namespace weir::apply {
namespace {

// The streams, tables and views of a shard by their ids.
class Upstream {
  public:
    explicit Upstream(const Definitions& present) {
        for (const auto& stream : present.streams)
            streams_.emplace(stream.value->id, stream.value.get());
        for (const auto& flow : present.views)
            flows_.emplace(flow.value->id, flow.value.get());
    }

    const ViewDefinition* flow(ObjectId id) const { return flows_.contains(id) ? flows_.at(id) : nullptr; }
    // Null for a table and a view, whose rows do not expire with events.
    const record::Stream* events(ObjectId id) const {
        return streams_.contains(id) && !streams_.at(id)->is_table() ? streams_.at(id) : nullptr;
    }

    // Returns these sources with all that they read.
    std::set<ObjectId> closure(std::vector<ObjectId> sources) const {
        std::set<ObjectId> all;
        for (std::size_t i = 0; i < sources.size(); ++i) {
            const ViewDefinition* const reader = all.insert(sources[i]).second ? flow(sources[i]) : nullptr;
            if (reader != nullptr) sources.insert(sources.end(), reader->sources.begin(), reader->sources.end());
        }
        return all;
    }

    // Returns the append time after which the rows of a table or a view cannot have changed.
    std::int64_t last_change_ms(ObjectId id, const FindPast& past_of) const {
        if (streams_.contains(id)) return past_of(id).last_arrival_ms;
        std::int64_t last_ms = INT64_MIN;
        for (const ObjectId source : closure({id}))
            last_ms = std::max(last_ms, streams_.contains(source) ? past_of(source).last_arrival_ms
                                                                  : flows_.at(source)->created_at_ms);
        return last_ms;
    }

  private:
    std::map<ObjectId, const record::Stream*> streams_;
    std::map<ObjectId, const ViewDefinition*> flows_;
};

void add_removals(const record::Stream& stream, const FindPast& past_of, std::vector<InputChange>& changes) {
    const Past past = past_of(stream.id);
    if (past.has_expired) changes.push_back({InputChange::Kind::expired, stream.name});
    if (past.is_compacted) changes.push_back({InputChange::Kind::compacted, stream.name});
}

}  // namespace

std::string InputChange::text() const {
    switch (kind) {
        case Kind::expired:
            return concat("the oldest events of ", name, " have expired");
        case Kind::compacted:
            return concat(name, " has been compacted");
        case Kind::kept_rows:
            return concat(name, " has rows that KEEP HISTORY has kept");
        case Kind::purged:
            return concat(name, " counts events that DELETE ... KEEP RESULTS has removed");
        case Kind::from_now:
            return concat(name, " was created FROM NOW");
        case Kind::joined:
            break;
    }
    return concat(name, " has changed since events were joined with it");
}

std::vector<InputChange> input_changes(const Definitions& present, const ViewDefinition& view,
                                       const FindPast& past_of) {
    if (view.traits().is_recomputed) return {};
    const Upstream upstream(present);
    std::vector<InputChange> changes;
    for (const ObjectId source : view.sources)
        if (const record::Stream* stream = upstream.events(source)) add_removals(*stream, past_of, changes);
    if (view.kept_before_ms != INT64_MIN) changes.push_back({InputChange::Kind::kept_rows, view.name});
    if (view.has_purged_results) changes.push_back({InputChange::Kind::purged, view.name});
    const Result<sql::CreateView> stored = sql::stored_view(view.statement);
    const Past input = past_of(view.stream);
    // A row view follows the changes of what it joins.
    if (!stored || stored.value().is_row_view || input.last_arrival_ms == INT64_MIN) return changes;
    if (stored.value().from_now && input.first_arrival_ms <= view.created_at_ms)
        changes.push_back({InputChange::Kind::from_now, view.name, view.created_at_ms});
    const std::int64_t first_join_ms = std::max(view.created_at_ms, input.first_arrival_ms);
    for (const ObjectId source : view.sources) {
        if (upstream.events(source) != nullptr) continue;
        if (const std::int64_t changed_ms = upstream.last_change_ms(source, past_of); changed_ms >= first_join_ms)
            changes.push_back({InputChange::Kind::joined, upstream.flow(source)->name, changed_ms});
    }
    return changes;
}

ViewPtr changed_partner(const Definitions& present, const ViewDefinition& flow, const FindPast& past_of) {
    const Past input = past_of(flow.stream);
    if (flow.traits().follows_rows || input.last_arrival_ms == INT64_MIN) return nullptr;
    const Upstream upstream(present);
    const std::int64_t first_join_ms = std::max(flow.created_at_ms, input.first_arrival_ms);
    for (const ObjectId source : flow.sources) {
        // A DELETE that erases rows is no arrival, and its time is not kept.
        if (upstream.events(source) == nullptr && upstream.flow(source) != nullptr &&
            (upstream.last_change_ms(source, past_of) >= first_join_ms || past_of(source).has_deletions))
            return present.flow(upstream.flow(source)->name);
    }
    return nullptr;
}

std::vector<InputChange> missed_events(const Definitions& present, const ViewDefinition& old,
                                       const sql::CreateView& next, const FindPast& past_of) {
    if (old.traits().is_recomputed) return {};
    const Upstream upstream(present);
    std::vector<ObjectId> sources;
    const auto add_source = [&](const std::string& name) {
        if (const record::StreamPtr source = present.source(name)) sources.push_back(source->id);
    };
    add_source(next.stream);
    for (const sql::Join& join : next.joins)
        if (join.kind != sql::Join::Kind::each) add_source(join.name);
    const std::set<ObjectId> before = upstream.closure(old.sources), after = upstream.closure(sources);
    std::set<ObjectId> read_again(sources.begin(), sources.end());
    for (const ObjectId source : old.sources)
        if (!after.contains(source)) read_again.insert(source);
    // A flow between the new view and a stream may have been built after events were gone. One that is older than the
    // old view has seen all that this has.
    for (const ObjectId id : after) {
        const ViewDefinition* const flow = upstream.flow(id);
        if (flow == nullptr || before.contains(id) || flow->created_at_ms < old.created_at_ms) continue;
        for (const ObjectId source : flow->sources)
            if (before.contains(source)) read_again.insert(source);
    }
    std::vector<InputChange> changes;
    for (const ObjectId source : read_again)
        if (const record::Stream* stream = upstream.events(source)) add_removals(*stream, past_of, changes);
    if (old.kept_before_ms != INT64_MIN) changes.push_back({InputChange::Kind::kept_rows, old.name});
    if (old.has_purged_results) changes.push_back({InputChange::Kind::purged, old.name});
    return changes;
}

}  // namespace weir::apply
