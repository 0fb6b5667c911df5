// Faults of flows that are found outside of apply. They are logged as catalog objects, so all nodes report them alike.
//
//   "wait ID"      the leader has seen that the flow withholds a result for one partition
//   "deleted ID"   the view still counts events whose ids a DELETE has freed
//   "joined ID"    the flow has joined events with a table that lacked its rows (definitions/partial_joins.h)
//
// ID is the flow's. So a fault survives a rename, and ends with a rebuild.
#pragma once

#include "catalog/catalog.h"
#include "catalog/health.h"
#include "log/entry.h"
#include "planner/flow_plan.h"

#include <map>
#include <string>
#include <vector>

namespace weir::catalog {

struct AwaitedPartition {
    ObjectId stream;
    PartitionNo partition = 0;
};

void add_flow_faults(const CatalogSnapshot& present, std::vector<Fault>& faults);

// Follows the name of a flow: "withholds results until ...".
std::string wait_text(const CatalogSnapshot& present, const AwaitedPartition& awaited);
// Returns the entries that make `waits`, by flow, the logged ones, and remove the faults of flows that are gone.
std::vector<log::Section> flow_fault_changes(const CatalogSnapshot& present,
                                             const std::map<ObjectId, AwaitedPartition>& waits);
// Returns a warning if a quiet partition would make this flow wait forever, or else nothing.
std::string endless_wait_warning(const apply::FlowPlan& plan);

log::ObjectPut deleted_events_fault(ObjectId view, ObjectId stream);
// For a view that takes over the state of another. Errors: as Catalog::put_object().
Status inherit_deleted_events(Catalog& catalog, const CatalogSnapshot& before, ObjectId from, ObjectId to);
Result<Changed> accept_deleted_events(Catalog& catalog, ObjectId view);  // errors: as Catalog::drop_object()
Result<Changed> accept_partial_joins(Catalog& catalog, ObjectId flow);   // errors: the same

}  // namespace weir::catalog
