// The simple case mappings of Unicode 14, one character to one. The table is part of the program, so that a view gives
// the same rows on every machine. Private to store/.
#pragma once

namespace weir::store::detail {

char32_t lower_case(char32_t c);
char32_t upper_case(char32_t c);

}  // namespace weir::store::detail
