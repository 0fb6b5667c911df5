// Which columns of a query's result tell its groups apart. The text alone decides, with the keys of what it reads.
#pragma once

#include "record/stream.h"

#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

// Terms that the text shows to be times, such as window_start or date(ts), are left out.
struct ResultKey {
    std::vector<std::string> columns;     // names in the result
    std::vector<std::string> unselected;  // terms of GROUP BY that the result lacks, as they are written
};

// Those of GROUP BY or DISTINCT. A query without either passes on the keys of its subqueries, views and tables, as far
// as it selects them. `find` returns null for a name that it does not know. Empty if the text does not parse.
ResultKey result_key(std::string_view query, const std::function<record::StreamPtr(const std::string&)>& find);

}  // namespace weir::sql
