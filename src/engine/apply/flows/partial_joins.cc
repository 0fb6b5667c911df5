// Flows that join each event once, with the rows of that moment: the part of Applier::Flows that finds them, and that
// notes when they have met a table between a TRUNCATE and its load (definitions/partial_joins.h).
#include "definitions/partial_joins.h"

#include "apply/flows/flows.h"

#include <algorithm>

namespace weir::apply {

std::vector<Applier::View*> Applier::Flows::joiners_of(const View& source) {
    std::vector<View*> joiners;
    std::set<const View*> seen;
    for (std::vector<const View*> left{&source}; !left.empty();) {
        const View& rows = *left.back();
        left.pop_back();
        std::vector<View*> readers = rows.readers;
        if (rows.table) readers.insert(readers.end(), rows.output->joined_by.begin(), rows.output->joined_by.end());
        for (View* reader : readers) {
            // How far a build is differs between replicas, and so does the moment at which it stops.
            if (reader->build || reader->stopped() || reader->changes != nullptr || !seen.insert(reader).second)
                continue;
            reader->rows ? left.push_back(reader) : joiners.push_back(reader);
        }
    }
    std::ranges::sort(joiners, {}, &View::id);
    return joiners;
}

Status Applier::Flows::note_load(const View& table) {
    if (table.deriver || (table.readers.empty() && table.output->joined_by.empty())) return {};
    const auto emptied = self_.objects_.all().find({flow_fault_kind_name, emptied_table_name(table.id)});
    if (emptied == self_.objects_.all().end()) return {};
    const std::int64_t since_ms = emptied->second->updated_at_ms;
    TRY(self_.change_objects(self_.objects_.drop({flow_fault_kind_name, emptied_table_name(table.id)})));
    const auto has_new_events = [since_ms](const Stream* input) {
        return std::ranges::max(input->arrivals.last_ms) > since_ms;
    };
    for (const View* flow : joiners_of(table))
        if (std::ranges::any_of(flow->inputs, has_new_events))
            TRY(self_.change_objects(self_.objects_.put(partial_join(flow->id, table.id), since_ms)));
    return {};
}

}  // namespace weir::apply
