// What else the author of a search may have meant. A reading is only another spelling in the same language: it never
// changes what a search finds. query/near_misses.cc tries the readings on a sample.
#pragma once

#include "binder/rewrite.h"

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

struct LooserReading {
    std::string search;         // that stands alone
    std::string replacement;    // for the part's bytes. In the parentheses of a field, it lacks that field
    std::string evidence = {};  // a further search that must find something, or the reading would be far-fetched
    bool needs_unknown_field = false;
};

// A term without its NOT, or a whole search.
struct SearchPart {
    std::size_t from = 0, to = 0;
    std::string search = {};                   // that stands alone
    std::string member = {};                   // see SearchTerm
    std::vector<LooserReading> readings = {};  // the closest first
    bool widens_time = false;                  // the first reading adds the rest of a day, a minute or a second
    std::string rest_of_day = {};              // if that is a day: a search for what the reading adds
};

// The terms in their order, and at last the whole search. Empty: the search is not valid.
std::vector<SearchPart> looser_readings(std::string_view text, const TableShape& shape);

}  // namespace weir::sql
