#include "catalog/wrong_results.h"

#include <algorithm>
#include <set>
#include <utility>

namespace weir::catalog {

bool has_wrong_results(const apply::Definitions& present) {
    return std::any_of(present.views.begin(), present.views.end(), [](const auto& flow) {
        return flow.value->traits().is_recomputed && !flow.value->wrong_results.empty();
    });
}

std::vector<std::string> wrong_results(const apply::Definitions& present, std::string_view relation) {
    std::vector<std::string> found;
    const auto* const read = present.views.find(relation);
    if (read == nullptr) return found;
    std::set<ObjectId> upstream{read->value->id};
    // The search stops at a refreshed view, because its last run has copied the warnings of its inputs.
    for (std::size_t known = 0; std::exchange(known, upstream.size()) != upstream.size();)  // until none is added
        for (const auto& [name, flow] : present.views)
            if (upstream.contains(flow->id) && !flow->traits().is_recomputed)
                upstream.insert(flow->sources.begin(), flow->sources.end());
    for (const auto& [name, flow] : present.views)
        for (const std::string& why : flow->wrong_results)
            if (upstream.contains(flow->id) && flow->traits().is_recomputed)
                found.push_back(concat(name, " may have wrong values: ", why));
    return found;
}

}  // namespace weir::catalog
