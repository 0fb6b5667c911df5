// How a tile's query gets its values and runs. Its owner (/v1/sql), a shared link and a token all come through here,
// so that they get the same rows. Any thread.
#pragma once

#include "http/serving/endpoint.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir::http {

struct TileChoices {
    std::vector<apply::DeclaredParameter> declared;  // the range and the variables, with their defaults
    Parameters values = {};                          // that replace those
    std::int64_t now_ms = 0;
};

// Returns :from and :to of a range such as "1h" that ends now. Errors: invalid_argument.
Result<std::vector<apply::DeclaredParameter>> range_parameters(std::string_view range, std::int64_t now_ms);

// Reads `range`, `v.from`, `v.to` and `v.VARIABLE`. What `url` lacks has the dashboard's default. `grant` may be null.
// Errors: invalid_argument, also for any other name.
Result<TileChoices> read_choices(const apply::CatalogObject& dashboard, const Parameters& url, const auth::Grant* grant,
                                 std::int64_t now_ms);

// Errors: invalid_argument, if the query has a parameter that is not declared.
Status check_variables_declared(const Endpoint& endpoint, const std::vector<apply::DeclaredParameter>& declared);

// `binding` is as in a statement::Request. Errors: as bind_values() and check_variables_declared().
Result<BoundQuery> bind_tile(std::string_view text, const TileChoices& choices, const auth::Grant* grant,
                             std::string_view binding);
// The same for one of the dashboard's texts, which also gets its binding and its time zone.
Result<BoundQuery> bind_stored_tile(const apply::CatalogObject& dashboard, const std::string& text,
                                    const TileChoices& choices, const auth::Grant* grant, std::string_view viewer_zone);

// As statement::execute(), but a rate over time ends at its last sample. Blocks.
statement::Outcome execute_tile(const RouteContext& context, const auth::Caller& caller, statement::Request request,
                                query::ResultSink& sink);

}  // namespace weir::http
