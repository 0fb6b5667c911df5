// What the loop needs of the Iceberg catalog, to refuse a request before its handler runs.
#pragma once

#include "http/detail/problem.h"

#include <string_view>

namespace weir::http {

// The problem as Iceberg's clients read it. `type` names an exception of its Java library; "": one that fits the
// status.
Answer iceberg_refusal(Problem problem, std::string_view type = {});

}  // namespace weir::http
