// Finds other searches that the author of a search may have meant, such as agent:*bot* for agent:bot. Such a "reading"
// is only a suggestion, and never changes a result. query/near_misses.cc tries the readings on a sample.
#pragma once

#include "binder/rewrite.h"

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

struct LooserReading {
    std::string search;                // the reading as a complete search
    std::string replacement;           // the text that replaces the part. Within field:(...), it omits the field
    std::string evidence = {};         // if set, the reading is offered only if this search also has a match
    bool needs_unknown_field = false;  // it is offered only if the sample lacks the term's field
};

// A term without its NOT, or a whole search.
struct SearchPart {
    std::size_t from = 0, to = 0;
    std::string search = {};                   // the part as a complete search
    std::string member = {};                   // see SearchTerm
    std::vector<LooserReading> readings = {};  // the closest first
    bool widens_time = false;                  // the first reading adds the rest of a day, a minute or a second
    std::string rest_of_day = {};              // if it adds the rest of a day: a search for only that time
};

// Returns a part for each term, in order, and a last one for the whole search. An invalid search has no parts.
std::vector<SearchPart> looser_readings(std::string_view text, const TableShape& shape);

}  // namespace weir::sql
