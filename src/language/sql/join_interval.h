// What a condition of a join says about the distance between the event times of its two streams.
#pragma once

#include "base/result.h"
#include "sql/flow.h"
#include "sql/joined_row.h"

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

namespace weir::sql {

// Bounds of the right time minus the left one. Both are included.
struct JoinInterval {
    std::optional<std::int64_t> lower_ms = {}, upper_ms = {};

    void narrow(const JoinInterval& other);
};

struct JoinTimes {
    std::string left, right;  // the columns, as JoinedRow::bind() names them
    int semantics = 0;
    // Returns the milliseconds of an expression. Nothing: it is no constant length of time.
    std::function<std::optional<std::int64_t>(const std::string& text)> constant_ms;
};

// Returns the interval that says all that the condition says. Nothing: there is none. It takes inequalities and BETWEEN
// of sums of the two times and constants, such as `p.ts - o.ts <= 1h`, and a bound of abs(p.ts - o.ts). Before
// SEMANTICS 5 each side must be a time with perhaps one length added, because stored joins must keep their intervals.
std::optional<JoinInterval> join_interval(std::string_view condition, const JoinTimes& times);

// Returns the BETWEEN that JOIN ... WITHIN stands for. The parser does not know the columns of the event times, so it
// has placeholders for them.
std::string within_condition(std::int64_t before_ms, std::int64_t after_ms);
// Writes the columns in their place, so a stored definition has a plain BETWEEN. Errors: invalid_argument.
Status name_event_times(FlowQuery& query, const FindStream& find);

}  // namespace weir::sql
