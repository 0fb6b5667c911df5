#include "statement/warnings/outdated_views.h"

#include "base/ascii.h"
#include "binder/reads.h"
#include "binder/tokens.h"
#include "definitions/tables.h"
#include "log/journal.h"
#include "planner/refresh.h"
#include "record/time.h"
#include "store/reader.h"

#include <algorithm>
#include <set>
#include <variant>

namespace weir::statement {
namespace {

constexpr std::int64_t commit_ms_max = 10'000;  // from an event's append time until a run can see it

// Whether the query's result decides what an INSERT, UPDATE or DELETE does. ALLOW STALE exempts each of them.
bool decides_a_change(const Request& request) {
    if (request.deletion != nullptr) return !request.deletion->allows_stale;
    if (sql::same_word(sql::first_word(request.text), "SELECT")) return false;
    const Result<sql::Statement> parsed = sql::parse(request.text);
    if (!parsed) return false;
    const auto* const update = std::get_if<sql::Update>(&parsed.value());
    if (update != nullptr) return !update->selection && !update->allows_stale;
    const auto* const insert = std::get_if<sql::Insert>(&parsed.value());
    return insert != nullptr && !insert->allows_stale;
}

// Adds what these relations are computed from. `flows` has each flow before its sources.
std::set<ObjectId> with_sources(std::set<ObjectId> relations, const std::vector<apply::ViewPtr>& flows,
                                bool only_of_views) {
    for (const apply::ViewPtr& flow : flows)
        if (relations.contains(flow->id) && (!only_of_views || flow->kind == apply::FlowKind::view))
            relations.insert(flow->sources.begin(), flow->sources.end());
    return relations;
}

// Whether a DELETE has erased something of the inputs since the run, or one of them was refreshed.
bool has_later_entries(const catalog::CatalogSnapshot& present, const std::set<ObjectId>& inputs,
                       const apply::RefreshState& state) {
    return state.is_erasing() || state.has_erased_inputs || std::ranges::any_of(inputs, [&](ObjectId input) {
               return apply::RefreshState::of(*present.objects, input).began > state.began;
           });
}

// Whether an input has got events since the run. A journal's last index gives the exact order, but ticks also move it.
// So an input counts only if its last event is also recent enough.
Result<bool> has_later_events(const Context& context, const std::set<ObjectId>& inputs,
                              const apply::RefreshState& state) {
    const auto view_db = TRY(store::Reader::open(context.catalog.home().data_dir() + "/view.db",
                                                 [&context] { return context.clock.monotonic_us(); }));
    bool is_found = false;
    const auto look = [&](const std::vector<store::Value>& row) {
        if (!inputs.contains(ObjectId::from_packed(static_cast<std::uint64_t>(row[0].integer)))) return;
        const auto journal = log::JournalState::decode(row[1].text);
        is_found = is_found || !journal || !state.failure.empty() || journal.value().last_index > state.began;
    };
    TRY(view_db->begin_snapshot());
    const Status read = view_db->query_internal(
        concat("SELECT stream, state FROM main._last_events JOIN main._journals USING (stream) WHERE append_time >= ",
               state.ran_at_ms - commit_ms_max),
        look);
    view_db->end_snapshot();
    TRY(Status(read));
    return is_found;
}

}  // namespace

Result<Warnings> outdated_view_doubts(const Run& run, const std::string& query) {
    Warnings doubts;
    const auto present = run.context.catalog.snapshot();
    if (apply::objects_of(*present->objects, *apply::find_catalog_kind(apply::refresh_kind_name)).empty() ||
        !decides_a_change(run.request))
        return doubts;
    const auto reads = sql::query_reads(query, [](std::string_view) { return nullptr; });
    if (!reads) return doubts;
    const auto visible = catalog::within(present, run.caller.streams);
    std::set<ObjectId> read;
    for (const std::string& table : reads.value().tables) {
        const bool is_target = run.request.deletion != nullptr && same_text(run.request.deletion->name, table);
        if (const record::StreamPtr relation = visible->source(table); relation != nullptr && !is_target)
            read.insert(relation->id);
    }
    const std::vector<apply::ViewPtr> in_order = present->flows_in_order(), flows(in_order.rbegin(), in_order.rend());
    read = with_sources(std::move(read), flows, true);
    for (const apply::ViewPtr& view : in_order) {
        if (view->type != apply::FlowType::refreshed_view || !read.contains(view->id)) continue;
        const auto state = apply::RefreshState::of(*present->objects, view->id);
        const std::set<ObjectId> inputs = with_sources({view->sources.begin(), view->sources.end()}, flows, false);
        if (!state.has_result() ||
            (!has_later_entries(*present, inputs, state) && !TRY(has_later_events(run.context, inputs, state))))
            continue;
        const std::string since = record::format_rfc3339(state.ran_at_ms);
        constexpr std::string_view or_else = ". To use the old rows, add ALLOW STALE";
        add_once(doubts, {WarningCode::outdated_view,
                          visible->source(view->name) == nullptr
                              ? concat("this change reads the rows that a view had at ", since,
                                       ", and its inputs have changed since. An administrator can REFRESH it", or_else)
                              : concat("this change reads the rows that ", view->name, " had at ", since,
                                       ", and its inputs have changed since. For the present rows, first run REFRESH "
                                       "MATERIALIZED VIEW ",
                                       sql::quoted_if_needed(view->name), or_else)});
    }
    return doubts;
}

}  // namespace weir::statement
