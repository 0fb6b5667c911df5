// The rewriters that the binder replaces, for the test that compares the two.
#pragma once

#include "sql/rewrite.h"

#include <string>
#include <string_view>

namespace weir::sql::old {

std::string expression_type(const std::string& text, const TableShape& shape, int semantics);
Result<std::string> rewrite_expression(std::string_view text, const TableShape& shape, Places* places, int semantics);

}  // namespace weir::sql::old
