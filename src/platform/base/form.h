// Bodies of the type application/x-www-form-urlencoded. Pure functions; any thread.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace weir {

std::string form_decoded(std::string_view text);  // of one name or value

using FormFields = std::map<std::string, std::vector<std::string>>;  // a name can be repeated
// Returns no fields if the body is not a form, or has more than 1,000 fields.
FormFields form_fields(std::string_view body);

}  // namespace weir
