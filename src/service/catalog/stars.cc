#include "catalog/stars.h"

#include "planner/flow_plan.h"
#include "sql/row_plan.h"

#include <algorithm>
#include <vector>

namespace weir::catalog {

bool has_grown_star(const CatalogSnapshot& present, const sql::CreateView& stored) {
    const record::StreamPtr root = present.root_stream(stored.stream);
    if (!stored.is_row_view || root == nullptr) return false;
    sql::CreateView fresh = stored;
    fresh.printed.clear();
    const Result<apply::FlowPlan> plan =
        apply::plan_flow(*root, fresh, [&present](std::string_view name) { return present.source(name); });
    const auto columns_in = [](const std::vector<sql::Printed>& printed) {
        return std::ranges::count_if(
            printed, [](const sql::Printed& one) { return one.written.starts_with(sql::printed_column); });
    };
    return plan && columns_in(plan.value().printed) > columns_in(stored.printed);
}

}  // namespace weir::catalog
