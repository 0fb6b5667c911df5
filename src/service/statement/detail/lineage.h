// Which columns of flows repeat those of one relation. A name alone does not say so: sum(total) AS total is no event's
// total, and the id of a join may be that of the other side.
#pragma once

#include "apply/definitions.h"

#include <map>
#include <string>
#include <string_view>

namespace weir::statement {

// Where the columns of a relation come from. All names are in lower case.
struct ColumnOrigins {
    std::map<std::string, std::string> columns = {};  // the root's column that each repeats; "" or missing: none
    bool has_root_events = false;                     // its events have the keys, headers and times of the root's

    std::string of(std::string_view column) const;
};

class Lineage {
  public:
    // `all` outlives it.
    Lineage(const apply::Definitions& all, const record::Stream& root);

    // Call it for each flow below the root, after those that the flow reads.
    const ColumnOrigins& add(const apply::ViewDefinition& flow);

  private:
    const apply::Definitions& all_;
    std::map<ObjectId, ColumnOrigins> known_;
};

}  // namespace weir::statement
