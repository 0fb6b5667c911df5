#include "catalog/flow_faults.h"

#include "base/number_text.h"
#include "binder/tokens.h"
#include "definitions/partial_joins.h"

#include <set>

namespace weir::catalog {
namespace {

const apply::CatalogKind& flow_fault_kind() {
    return *apply::find_catalog_kind(apply::flow_fault_kind_name);
}

std::string wait_name(ObjectId flow) {
    return concat("wait ", flow.packed());
}

const apply::CatalogObject* find_flow_fault(const CatalogSnapshot& present, const std::string& name) {
    const auto found = present.objects->find({flow_fault_kind().name, name});
    return found == present.objects->end() ? nullptr : found->second.get();
}

ObjectId stream_of_fault(const apply::CatalogObject& fault) {
    return ObjectId::from_packed(leading_number<std::uint64_t>(fault.body[0]));
}

std::string deleted_events_text(const CatalogSnapshot& present, const std::string& view, ObjectId read) {
    // A rollup is corrected together with the view that it reads.
    std::string rebuilt = view;
    for (const auto& [name, flow] : present.views)
        if (flow->id == read && flow->kind == apply::FlowKind::view) rebuilt = name;
    const record::StreamPtr stream = find_stream(present, {}, read);
    const bool is_derived = stream != nullptr && present.flow(stream->name) != nullptr;
    const std::string alter = "ALTER MATERIALIZED VIEW " + sql::quoted_if_needed(view);
    return concat("the view ", view,
                  " still counts events whose ids a DELETE has freed, and counts them twice once they are sent "
                  "again. ",
                  is_derived ? concat("Make sure that they are also deleted from ", stream->name, ". ") : "",
                  "Run ALTER MATERIALIZED VIEW ", sql::quoted_if_needed(rebuilt), " REBUILD, or keep its rows with ",
                  alter, " ACCEPT DELETED EVENTS");
}

std::string partial_join_text(const CatalogSnapshot& present, const apply::ViewDefinition& flow, ObjectId joined) {
    const record::StreamPtr table = find_stream(present, {}, joined);
    const bool is_view = flow.kind == apply::FlowKind::view;
    const char* const noun = is_view ? "MATERIALIZED VIEW" : flow.kind == apply::FlowKind::table ? "TABLE" : "STREAM";
    const std::string alter = concat("ALTER ", noun, ' ', sql::quoted_if_needed(flow.name));
    return concat("the ", apply::flow_kind_name(flow.kind), ' ', flow.name, " has joined events with ",
                  table != nullptr ? table->name : "a table", " before that had all its rows. When it has them, ",
                  "run ", alter, " REBUILD WITH CURRENT TABLES", ", or keep its results with ", alter,
                  " ACCEPT PARTIAL JOINS");
}

Result<Changed> drop_flow_fault(Catalog& catalog, const std::string& name, ObjectId flow) {
    Result<Changed> dropped = catalog.drop_object(flow_fault_kind(), name);
    if (dropped || dropped.error().code != Errc::not_found) return dropped;
    return Changed{false, flow, catalog.home().visible()};
}

}  // namespace

void add_flow_faults(const CatalogSnapshot& present, std::vector<Fault>& faults) {
    if (apply::objects_of(*present.objects, flow_fault_kind()).empty()) return;
    for (const auto& [name, flow] : present.views) {
        if (const apply::CatalogObject* wait = find_flow_fault(present, wait_name(flow->id))) {
            const AwaitedPartition awaited{stream_of_fault(*wait), leading_number<PartitionNo>(wait->body[1])};
            faults.push_back(
                {name, Health::behind, wait->created_at_ms,
                 concat("the ", apply::flow_kind_name(flow->kind), ' ', name, ' ', wait_text(present, awaited))});
        }
        if (const apply::CatalogObject* deleted = find_flow_fault(present, apply::deleted_events_name(flow->id)))
            faults.push_back({name, Health::incomplete, deleted->created_at_ms,
                              deleted_events_text(present, name, stream_of_fault(*deleted))});
        if (const apply::CatalogObject* joined = find_flow_fault(present, apply::partial_join_name(flow->id)))
            faults.push_back({name, Health::incomplete, joined->created_at_ms,
                              partial_join_text(present, *flow, stream_of_fault(*joined))});
    }
}

std::string wait_text(const CatalogSnapshot& present, const AwaitedPartition& awaited) {
    const record::StreamPtr stream = find_stream(present, {}, awaited.stream);
    const std::string name = stream != nullptr ? stream->name : "its stream";
    const std::string advice = stream != nullptr && stream->schema.idle_after_ms >= 0
                                   ? ". IDLE AFTER advances it only as fast as the clock, so after an import of old "
                                     "events it needs a recent one"
                                   : concat(", or give ", name, " an IDLE AFTER");
    return concat("withholds results until partition ", awaited.partition, " of ", name,
                  " has later events. Check the senders of that partition", advice, ". FLUSH ends the wait once");
}

std::vector<log::Section> flow_fault_changes(const CatalogSnapshot& present,
                                             const std::map<ObjectId, AwaitedPartition>& waits) {
    std::vector<log::Section> changes;
    std::set<std::string, std::less<>> kept;
    for (const auto& [flow, awaited] : waits) {
        const std::string& name = *kept.insert(wait_name(flow)).first;
        const apply::ObjectBody body{std::to_string(awaited.stream.packed()), std::to_string(awaited.partition)};
        if (const apply::CatalogObject* logged = find_flow_fault(present, name);
            logged == nullptr || logged->body != body)
            changes.emplace_back(log::ObjectPut{flow_fault_kind().name, name, body});
    }
    const auto faults = apply::objects_of(*present.objects, flow_fault_kind());
    if (faults.empty()) return changes;
    for (const auto& flow : present.views)
        for (const ObjectId id : {flow.value->id, flow.value->replacement})
            kept.insert({apply::deleted_events_name(id), apply::partial_join_name(id), apply::emptied_table_name(id)});
    for (const auto& [name, fault] : faults)
        if (!kept.contains(name)) changes.emplace_back(log::ObjectDrop{flow_fault_kind().name, std::string(name)});
    return changes;
}

std::string endless_wait_warning(const apply::FlowPlan& plan) {
    if (plan.inputs.empty() || plan.inputs.back()->schema.idle_after_ms >= 0) return {};
    const record::Stream& awaited = *plan.inputs.back();
    const bool withholds = plan.over || plan.view.aggregation.emit == stream::Emit::final_rows;
    if (plan.stream_join ? !plan.stream_join->is_left_join : !withholds || awaited.schema.partitions == 1) return {};
    return concat("results wait for later events in each partition of ", awaited.name,
                  ", so one quiet partition holds them all back. To limit that wait, give ", awaited.name,
                  " an IDLE AFTER");
}

log::ObjectPut deleted_events_fault(ObjectId view, ObjectId stream) {
    return {flow_fault_kind().name, apply::deleted_events_name(view), {std::to_string(stream.packed()), ""}};
}

Status inherit_deleted_events(Catalog& catalog, const CatalogSnapshot& before, ObjectId from, ObjectId to) {
    for (const auto fault_name : {apply::deleted_events_name, apply::partial_join_name})
        if (const apply::CatalogObject* fault = find_flow_fault(before, fault_name(from)))
            TRY(catalog.put_object(flow_fault_kind(), fault_name(to), fault->body));
    return {};
}

Result<Changed> accept_deleted_events(Catalog& catalog, ObjectId view) {
    return drop_flow_fault(catalog, apply::deleted_events_name(view), view);
}

Result<Changed> accept_partial_joins(Catalog& catalog, ObjectId flow) {
    return drop_flow_fault(catalog, apply::partial_join_name(flow), flow);
}

}  // namespace weir::catalog
