// The statements about refreshed views (sql/refresh.h). change.cc has checked the view's name against the key's scope.
#pragma once

#include "statement/detail/run.h"

#include <string>
#include <vector>

namespace weir::statement {

// These wait for the run.
Outcome create_refreshed_view(const Run& run, const sql::CreateView& create);
Outcome rebuild_refreshed_view(const Run& run, const catalog::ViewDefinition& view, const sql::Sent& sent);
Outcome refresh_view(const Run& run, const std::string& name);

// Adds the advice to use REFRESH EVERY, if `statement` is a view that would be accepted with it. For a view with a
// window, the advice also says what to write in the window's place.
Error with_refresh_advice(const Context& context, const auth::Caller& caller, std::string_view statement,
                          Error refusal);

}  // namespace weir::statement
