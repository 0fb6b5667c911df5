// The OpenAPI description against the table of routes. tests/interop/openapi.py compares it with real responses.
#include "base/json.h"
#include "http/detail/routes.h"
#include "http/routes/page_route.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <set>
#include <string>

using namespace weir;
using namespace weir::http;

TEST_CASE("the OpenAPI description has every route of the API, and nothing else") {
    const Json description = json_or_null<Json>(api_description("1.2.3").body);
    REQUIRE(description.is_object());
    CHECK(description["info"]["version"] == "1.2.3");
    std::set<const Route*> described;
    std::set<std::string> ids;
    for (const auto& path : description["paths"].items()) {
        for (const auto& operation : path.value().items()) {
            std::string method = operation.key();
            std::ranges::transform(method, method.begin(), [](char c) { return static_cast<char>(c - 'a' + 'A'); });
            INFO(method << " " << path.key());
            const Route* route = match_route(method, path.key()).route;
            REQUIRE(route != nullptr);
            described.insert(route);
            CHECK(ids.insert(operation.value().value("operationId", "")).second);
            CHECK(operation.value().contains("security") == (route->needs == Permission::open));
            if (route->needs == Permission::admin)
                CHECK(operation.value().value("description", "").ends_with("It needs the role admin."));
            if (!route->pattern.ends_with('*'))
                CHECK(operation.value().contains("requestBody") ==
                      (route->body_bytes_max > 0 && method != "GET" && path.key() != "/query"));
        }
    }
    for (const Route& route : routes) {
        if (route.id == RouteId::shell || route.id == RouteId::asset) continue;  // the page's own addresses and files
        INFO(route.method << " " << route.pattern << " is missing in web-ui/api/");
        CHECK(described.contains(&route));
    }
}
