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
    std::string search;                // the reading as a complete search
    std::string replacement;           // what to write instead of the part. Inside `field:(...)`, it omits the field
    std::string evidence = {};         // a second search that must also match before the reading is suggested
    bool needs_unknown_field = false;  // it is only suggested if no sampled event has the term's field
};

// A term without its NOT, or a whole search.
struct SearchPart {
    std::size_t from = 0, to = 0;
    std::string search = {};                   // the part as a complete search
    std::string member = {};                   // see SearchTerm
    std::vector<LooserReading> readings = {};  // the closest first
    bool widens_time = false;                  // the first reading adds the rest of a day, a minute or a second
    std::string rest_of_day = {};              // if that is a day: a search for what the reading adds
};

// Returns a part for each term in order, and then one for the whole search. Empty: the search is not valid.
std::vector<SearchPart> looser_readings(std::string_view text, const TableShape& shape);

}  // namespace weir::sql
