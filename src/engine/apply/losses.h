// A flow loses the rows that its source loses, so PROTECTED also guards what the flow reads. A pure function.
#pragma once

#include "apply/protection.h"
#include "sql/protection.h"

#include <string_view>

namespace weir::apply {

// Errors: conflict, if `removal` is not empty, and the relation or one of its readers is protected.
inline Status check_may_lose(const Definitions& present, std::string_view name, std::string_view removal) {
    const record::StreamPtr relation = present.source(name);
    if (relation == nullptr || removal.empty()) return {};
    TRY(sql::check_unprotected(*relation, removal));
    const record::StreamPtr reader = protected_reader(present, relation->id);
    return reader == nullptr ? Status() : sql::protected_error(*reader, concat("it reads ", name, ", where ", removal));
}

}  // namespace weir::apply
