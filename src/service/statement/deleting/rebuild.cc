#include "statement/deleting/rebuild.h"

#include "base/check.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "statement/deleting/reach.h"

#include <algorithm>
#include <set>
#include <utility>

namespace weir::statement {
namespace {

constexpr std::size_t retracted_ranges_max = 2'000'000;  // of one entry

class RebuildPlanner {
  public:
    RebuildPlanner(const apply::Definitions& all, EventTrace trace, std::span<const ObjectId> spared)
        : all_(all), trace_(std::move(trace)), spared_(spared) {}

    Result<RebuildPlan> plan(const Doomed& target) {
        plan_.entry.stream = target.id;
        add_removes(target.id, target.offsets, plan_.entry.removed);
        if (!target.offsets.empty()) changed_.insert(target.id);
        for (const apply::ViewPtr& flow : flows_behind(all_, target.id)) {
            RebuildPlan::Flow& one = plan_.flows.emplace_back(RebuildPlan::Flow{flow});
            one.fate = TRY(decide(*flow, one.events));
            const bool is_corrected = one.fate == Fate::traced || one.fate == Fate::rebuilt;
            (is_corrected && !follows_events(all_, *flow) ? plan_.entry.rebuilt : plan_.entry.kept).push_back(flow->id);
        }
        if (!fits_in_entry(plan_.entry))
            return make_error(Errc::too_large, "these events have become too many in the flows behind ", target.name,
                              "; nothing was deleted: split the DELETE, for example by time");
        return std::move(plan_);
    }

  private:
    using Fate = RebuildPlan::Fate;

    Fate refuse(const apply::ViewDefinition& flow, std::string why) {
        plan_.obstacles.push_back({flow.id, std::move(why)});
        return Fate::kept;
    }

    // Returns why the flow's sources do not show what it would be without the events, or else "".
    std::string obstacle_in_sources(const apply::ViewDefinition& flow) const {
        for (const RebuildPlan::Flow& earlier : plan_.flows) {
            const apply::ViewDefinition& source = *earlier.definition;
            if (source.id == flow.id || std::ranges::count(flow.sources, source.id) == 0) continue;
            if (earlier.fate == Fate::traced && earlier.events.may_have_expired)
                return concat("the oldest events of ", source.name, " have expired");
            if (source.kind != apply::FlowKind::stream && !flow.traits().follows_rows && changed_.contains(source.id))
                return concat("it has joined its events with rows of ", source.name, " that would change");
        }
        return {};
    }

    Result<Fate> decide(const apply::ViewDefinition& flow, query::TracedEvents& events) {
        const bool reads_changes =
            std::ranges::any_of(flow.sources, [this](ObjectId id) { return changed_.contains(id); });
        const bool is_spared = std::ranges::count(spared_, flow.id) > 0;
        if (!reads_changes) return Fate::unchanged;
        // It writes the differences as new records, so the flows behind it lose nothing.
        if (flow.type == apply::FlowType::change_stream) return Fate::unchanged;
        if (flow.traits().follows_rows) {
            const auto has_changed_rows = [&](const RebuildPlan::Flow& source) {
                return source.definition->kind != apply::FlowKind::stream && changed_.contains(source.definition->id) &&
                       std::ranges::count(flow.sources, source.definition->id) > 0;
            };
            const bool follows = flow.traits().is_recomputed || follows_events(all_, flow) ||
                                 std::ranges::any_of(plan_.flows, has_changed_rows);
            if (follows) changed_.insert(flow.id);
            if (flow.traits().is_recomputed) return Fate::refreshed;
            if (follows_events(all_, flow)) return Fate::rebuilt;
            if (is_spared && event_sources(all_, flow).empty())
                return make_error(Errc::invalid_argument, flow.name,
                                  " follows the rows of what it reads, so it cannot keep its results by itself; "
                                  "nothing was deleted: name its sources after KEEP RESULTS OF");
        }
        if (is_spared) return Fate::kept;
        if (std::string why = obstacle_in_sources(flow); !why.empty()) return refuse(flow, std::move(why));
        if (flow.type == apply::FlowType::waiting_stream)
            return refuse(flow, "its events depend on one another, through OVER or a join of two streams");
        if (flow.kind == apply::FlowKind::view) {
            changed_.insert(flow.id);
            return Fate::rebuilt;
        }
        events = TRY(trace_.follow(flow));
        if (!events.is_whole || (events.may_have_expired && flow.kind == apply::FlowKind::table)) {
            trace_.forget(flow.id);
            return refuse(flow, events.is_whole ? "its oldest changes have expired"
                                                : "an earlier version has derived these events, and left no trace");
        }
        add_removes(flow.id, events.dead_letters, plan_.entry.removed);
        add_removes(flow.id, events.events, plan_.entry.removed);
        if (!events.events.empty() || events.may_have_expired) changed_.insert(flow.id);
        return Fate::traced;
    }

    const apply::Definitions& all_;
    EventTrace trace_;
    std::span<const ObjectId> spared_;
    std::set<ObjectId> changed_;  // the streams, tables and views that may lose something
    RebuildPlan plan_;
};

}  // namespace

Result<EventTrace> EventTrace::open(const Context& context, const Doomed& target) {
    if (context.disk == nullptr) return Error{Errc::unsupported, "this server cannot read its journals"};
    EventTrace trace(TRY(query::JournalLookUp::open(*context.disk, context.catalog.home().data_dir())));
    const query::LogSnapshot stored = TRY(trace.journals_.snapshot(target.id));
    for (const auto& [partition, bound] : stored.bounds)
        trace.has_all_events_ &= bound.start_offset == 0 && stored.gaps_of(partition).below == 0;
    if (target.offsets.empty()) return trace;
    trace.entries_ = TRY(trace.journals_.entries_of(target.id, target.offsets));
    trace.deleted_[target.id] = target.offsets;
    return trace;
}

Result<query::TracedEvents> EventTrace::follow(const apply::ViewDefinition& flow) {
    CHECK(flow.kind != apply::FlowKind::view);
    if (deleted_.empty()) return query::TracedEvents();
    query::TracedEvents traced = TRY(journals_.trace(flow.id, deleted_, entries_, deleted_rows_max * 4));
    if (!traced.events.empty()) deleted_[flow.id] = traced.events;
    return traced;
}

void add_removes(ObjectId stream, const query::EventPlaces& places, std::vector<log::Remove>& removes) {
    const std::size_t before = removes.size();
    for (const auto& [partition, offset] : places) {
        if (removes.size() == before || removes.back().partition != partition)
            removes.push_back({stream, partition, {}});
        std::vector<log::OffsetRange>& ranges = removes.back().offsets;
        if (ranges.empty() || ranges.back().to != offset) ranges.push_back({offset, offset});
        ++ranges.back().to;
    }
}

bool fits_in_entry(const log::Retract& retract) {
    std::size_t ranges = 0;
    for (const log::Remove& remove : retract.removed)
        ranges += remove.offsets.size();
    return ranges <= retracted_ranges_max;
}

Result<std::vector<std::int64_t>> letters_with_rows(const Run& run, const record::Stream& view,
                                                    const ConnectorCopies& sink) {
    query::TableRows letters{"sys.letters", query::typed_columns("number INTEGER, raw TEXT"), {}};
    for (const ConnectorCopies::Letter& letter : sink.letters)
        letters.rows.push_back({query::number_or_null(letter.number), query::text_or_null(letter.json)});
    std::string of_letter = "0", of_row = "0";
    for (const record::Column& column : view.schema.columns) {
        if (column.is_held() || (column.type != record::ColumnType::text &&
                                 column.type != record::ColumnType::integer && !column.is_untyped))
            continue;
        append_all(of_letter, ", CAST(raw ->> ", sql::quote_string("$." + sql::quoted_name(column.name)), " AS TEXT)");
        append_all(of_row, ", CAST(", sql::quoted_name(column.name), " AS TEXT)");
    }
    const std::string text =
        concat("SELECT number FROM sys.letters WHERE json_valid(raw) AND json_array(", of_letter,
               ") IN (SELECT json_array(", of_row, ") FROM ", sql::quoted_name(view.name), ") ORDER BY 1");
    std::vector<std::int64_t> numbers;
    EachRow rows([&numbers](const auto& row) { numbers.push_back(row[0].integer); });
    const shard::Handle& home = run.context.catalog.home();
    const Request request{.text = text, .arrived_us = run.context.clock.monotonic_us(), .committed = home.committed()};
    TRY(read_rows({run.context, run.caller, request, rows, false, &letters}, run.context.queries, text, rows));
    return numbers;
}

Result<RebuildPlan> plan_rebuild(const Context& context, const apply::Definitions& all, const Doomed& target,
                                 std::span<const ObjectId> spared) {
    return RebuildPlanner(all, TRY(EventTrace::open(context, target)), spared).plan(target);
}

}  // namespace weir::statement
