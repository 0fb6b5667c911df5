// How other systems' functions and types are written here. Names are in lower case. In a form, $1 to $9 stand for the
// arguments. Private to sql/.
#pragma once

#include <cstddef>
#include <string_view>

namespace weir::sql {

// Each is empty if it does not know the name.
std::string_view call_form(std::string_view name, std::size_t arguments);
std::string_view cast_form(std::string_view type);
// What to write instead of a function that we do not have.
std::string_view instead_of(std::string_view name);

}  // namespace weir::sql
