// Which columns of streams a row view keeps in the keys of its groups. DELETE finds a person's groups by them.
#pragma once

#include "record/stream.h"
#include "sql/row_plan.h"

#include <cstddef>
#include <string>
#include <vector>

namespace weir::sql {

// A step that groups the events of a stream.
struct EventGrouping {
    struct Part {
        std::size_t number = 0;  // in the group's key
        std::size_t column = 0;  // of the stream
        std::string member;      // "user.id"; empty: the whole column
    };
    std::size_t step = 0;
    record::StreamPtr stream;
    std::vector<Part> parts = {};  // those that repeat a column or one of its members
};

std::vector<EventGrouping> event_groupings(const RowPlan& plan);

}  // namespace weir::sql
