// What the members of an event show about a mistake of its sender. Pure functions.
#pragma once

#include "record/json.h"
#include "record/schema.h"

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace weir::record {

// Returns the step of a path that reads this member: `.total` or `."Order ID"`.
std::string path_step_text(std::string_view name);

// A column that finds nothing in an event, although a member differs from its path only in letter case, spaces,
// underscores and hyphens, has dots in its name where the path has steps, or has the column's name. No other column
// reads that member.
struct NearMember {
    std::size_t column = 0;
    std::string path;             // "$.userId"
    bool is_column_name = false;  // as in the output of SELECT *, so other events may well have the column's path
};
std::vector<NearMember> near_members(const Schema& schema, std::string_view event);
// Looks at a few of the events that lack a column, so its cost does not grow with the request. `body` is what they
// were decoded from.
std::vector<NearMember> near_members(const Schema& schema, const DecodedEvents& events, std::string_view body);

// Returns the path of an array of objects that makes up most of this object, as in {"Records":[...]}, or "". The text
// may be cut off.
std::string envelope_path(std::string_view event);

// Returns the whole elements of the array at `path`, which has only names. The text may be cut off. `is_found` says
// whether there is such an array.
struct Elements {
    bool is_found = false;
    std::vector<std::string_view> all;
};
Elements elements_at(std::string_view json, const std::vector<PathStep>& path);

// Whether the event has something other than null at a path of members. A path into an array leads nowhere.
bool has_value_at(std::string_view json, const std::vector<PathStep>& path);

}  // namespace weir::record
