// Which members of JSON columns a flow reads by constant paths, as in address ->> 'zip'. See flow_reads.cc.
#pragma once

#include "record/schema.h"
#include "sql/flow_reads.h"

#include <string>
#include <vector>

namespace weir::sql {

struct MemberRead {
    std::string table, column;
    std::vector<record::PathStep> steps;  // inside the column's value
    bool operator==(const MemberRead&) const = default;
};

// An expression that does not parse has none.
std::vector<MemberRead> member_reads(FlowQuery query, const FindStream& find);
std::vector<MemberRead> member_reads(CreateView view, const FindStream& find);

// These return each read of a column once, with the longest constant path. No steps: it takes the whole value.
std::vector<MemberRead> path_reads(FlowQuery query, const FindStream& find);
std::vector<MemberRead> path_reads(CreateView view, const FindStream& find);
std::vector<MemberRead> path_reads(std::string_view query, const FindShape& find);

}  // namespace weir::sql
