#include "query/flow_shares.h"

#include "query/view_db.h"

#include <cmath>
#include <utility>

namespace weir::query {
namespace {

// The threshold is low because, on a machine whose cores are all busy, the whole apply thread may get only a few times
// this share.
constexpr double heavy_share_min = 0.1;

}  // namespace

std::string FlowShare::advice() const {
    return concat(name, " takes ", std::lround(share * 100), " % of the time of the thread that applies events. ",
                  is_view ? "Give it REFRESH EVERY, compute its costly part in the query, or drop it"
                          : "Simplify its definition, or send it fewer events");
}

Result<std::vector<FlowShare>> read_flow_shares(store::Reader& reader, std::int64_t now_ms) {
    std::vector<FlowShare> flows;
    TRY(reader.query_internal(
        "SELECT o.name, o.kind <> 'stream', a.share FROM main._shares a JOIN main._objects o ON o.id = a.view WHERE "
        "a.until > ?1 ORDER BY a.share DESC, o.id LIMIT 20",
        [&flows](const Row& row) {
            flows.push_back({std::string(row[0].text), row[1].integer != 0, row[2].real});
        },
        {store::Value::of(now_ms)}));
    return flows;
}

Result<std::optional<FlowShare>> read_heavy_flow(store::Reader& reader, std::int64_t now_ms) {
    std::vector<FlowShare> flows = TRY(read_flow_shares(reader, now_ms));
    if (flows.empty() || flows[0].share < heavy_share_min) return std::optional<FlowShare>();
    return std::optional(std::move(flows[0]));
}

}  // namespace weir::query
