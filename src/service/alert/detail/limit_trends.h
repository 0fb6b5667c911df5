// The alert sys.view_limit: how near each flow is to a limit of its state, and how fast it gets nearer.
#pragma once

#include "alert/detail/model.h"
#include "base/result.h"
#include "store/reader.h"

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace weir::alert {

struct FlowLimit {
    std::int64_t id = 0;
    std::string name;
    double share = 0;
    std::string limit;      // such as "10,000,000 keys"
    bool stops = true;      // at the limit
    bool has_trend = true;  // false: time bounds its state, or a build or a copy fills it
    std::int64_t created_ms = 0;
};

// Of the flows that have not stopped. `copying`: the names of the mirrors that copy their tables.
// Errors: those of reading view.db.
Result<std::vector<FlowLimit>> read_flow_limits(store::Reader& reader, const catalog::CatalogSnapshot& present,
                                                const std::set<std::string>& copying);

// Keeps an hourly sample of each flow for a week, in memory.
class LimitTrends {
  public:
    void add(std::int64_t now_ms, std::vector<FlowLimit> flows);
    std::vector<Finding> findings(const State& state) const;

  private:
    struct Trend {
        FlowLimit flow;
        std::deque<std::pair<std::int64_t, double>> samples;  // times and shares, oldest first
    };
    double share_at(const Trend& trend, std::int64_t at_ms) const;
    std::optional<double> days_left(const Trend& trend, bool is_known) const;

    std::int64_t now_ms_ = 0;
    std::map<std::int64_t, Trend> trends_;  // by id
};

}  // namespace weir::alert
