#include "statement/warnings/customer_clocks.h"

#include "base/text.h"
#include "binder/tokens.h"
#include "definitions/customer_access.h"
#include "sql/view_statements.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace weir::statement {
namespace {

// Returns the streams whose event times come from senders. A derived stream can inherit them.
std::set<ObjectId> streams_with_sent_times(const apply::Definitions& present) {
    std::set<ObjectId> ids;
    for (const auto& stream : present.streams)
        if (!stream.value->is_table() && stream.value->schema.event_time >= 0) ids.insert(stream.value->id);
    const auto has_sent_times = [&ids](ObjectId source) { return ids.contains(source); };
    for (const apply::ViewPtr& flow : present.flows_in_order())
        if (flow->kind == apply::FlowKind::stream && std::ranges::any_of(flow->sources, has_sent_times))
            ids.insert(flow->id);
    return ids;
}

// Whether the stream's watermark decides which events the flow drops. A view is judged by its latest definition.
bool drops_late_events_of(const apply::ViewDefinition& flow, const record::Stream& stream) {
    const bool is_replaced = !flow.replacement_statement.empty();
    if (!is_replaced && std::ranges::count(flow.sources, stream.id) == 0) return false;
    if (flow.kind != apply::FlowKind::view) return flow.type == apply::FlowType::waiting_stream;
    const Result<sql::CreateView> view = sql::stored_view(is_replaced ? flow.replacement_statement : flow.statement);
    return view && sql::same_word(view.value().stream, stream.name) &&
           (view.value().lateness_ms || view.value().keep_ms >= 0);
}

// Returns the names of the endangered flows, by their stream.
std::map<ObjectId, std::set<std::string>> flows_on_trusted_clocks(const apply::Definitions& present) {
    std::vector<record::StreamPtr> trusting;
    for (const auto& stream : present.streams) {
        if (stream.value->is_table() || !stream.value->schema.trusts_clocks) continue;
        const auto access = apply::CustomerAccess::find(*present.objects, stream.value->id);
        if (access && access->kind == apply::CustomerAccess::Kind::per_customer) trusting.push_back(stream.value);
    }
    std::map<ObjectId, std::set<std::string>> found;
    if (trusting.empty()) return found;
    const std::set<ObjectId> with_sent_times = streams_with_sent_times(present);
    for (const record::StreamPtr& stream : trusting) {
        if (!with_sent_times.contains(stream->id)) continue;
        for (const auto& flow : present.views)
            if (drops_late_events_of(*flow.value, *stream)) found[stream->id].insert(flow.name);
    }
    return found;
}

}  // namespace

Warnings customer_clock_warnings(const apply::Definitions& before, const apply::Definitions& after) {
    Warnings warnings;
    auto endangered = flows_on_trusted_clocks(after);
    if (endangered.empty()) return warnings;
    for (const auto& [stream, flows] : flows_on_trusted_clocks(before))
        for (const std::string& flow : flows)
            endangered[stream].erase(flow);
    for (const auto& stream : after.streams) {
        const std::set<std::string>& flows = endangered[stream.value->id];
        if (flows.empty()) continue;
        warnings.emplace_back(
            WarningCode::flow_behavior,
            concat(stream.name, " is per customer and trusts its senders' clocks, so one customer's event that is ",
                   "ahead can make the events of all others late in ",
                   join_with(std::vector(flows.begin(), flows.end()), ", "),
                   ". Add CLOCKS UNTRUSTED to its definition, or run ALTER STREAM ", sql::quoted_if_needed(stream.name),
                   " SET CLOCKS UNTRUSTED"));
    }
    return warnings;
}

}  // namespace weir::statement
