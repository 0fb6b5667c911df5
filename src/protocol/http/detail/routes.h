// The one table of routes: what there is, what each takes, and where it runs. Everything that must know routes (the
// loop, the threads of the control plane, the metrics, `Allow`) reads this table.
#pragma once

#include "base/limits.h"
#include "base/result.h"
#include "http/auth.h"

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::http {

enum class RouteId : std::uint8_t {
    ingest,
    sql,
    streams,
    stream,
    events,
    event,
    histogram,
    views,
    queries,
    query,
    save_query,
    drop_query,
    cluster,
    replace_node,
    lead,
    backup,
    reload,
    metrics,
    tail,
    view_tail,
    socket,
    history,
    livez,
    readyz,
    home,
    shell,
    asset,
    none,  // no route: for metrics only
};

enum class Place : std::uint8_t {
    ingest,  // on the loop, handed to a shard
    probe,   // on the loop, answered at once: works while the pool is full
    pool,    // on a pool thread
    live,    // on the live thread, for as long as the client stays
};

struct Route {
    RouteId id;
    std::string_view method;   // GET serves HEAD too
    std::string_view pattern;  // `{stream}` is one segment, `*` at the end any rest
    Place place;
    Permission needs;  // of the caller; what a statement does may want more (sql_route.cc)
    std::size_t body_bytes_max;
};

inline constexpr std::size_t sql_body_bytes_max = 1 * limits::mib;  // a statement in JSON, with its parameters

inline constexpr std::size_t saved_query_body_bytes_max = 512 * limits::kib;  // escaped as JSON may

inline constexpr std::array<Route, 39> routes{{
    {RouteId::ingest, "POST", "/v1/streams/{stream}/events", Place::ingest, Permission::write, limits::body_bytes_max},
    {RouteId::sql, "POST", "/v1/sql", Place::pool, Permission::read, sql_body_bytes_max},
    {RouteId::streams, "GET", "/v1/streams", Place::pool, Permission::read, 0},
    {RouteId::stream, "GET", "/v1/streams/{stream}", Place::pool, Permission::read, 0},
    {RouteId::events, "GET", "/v1/streams/{stream}/events", Place::pool, Permission::read, 0},
    {RouteId::event, "GET", "/v1/streams/{stream}/event", Place::pool, Permission::read, 0},
    {RouteId::histogram, "GET", "/v1/streams/{stream}/histogram", Place::pool, Permission::read, 0},
    {RouteId::views, "GET", "/v1/views", Place::pool, Permission::read, 0},
    {RouteId::queries, "GET", "/v1/queries", Place::pool, Permission::read, 0},
    {RouteId::query, "GET", "/v1/queries/{query}", Place::pool, Permission::read, 0},
    {RouteId::save_query, "PUT", "/v1/queries/{query}", Place::pool, Permission::write, saved_query_body_bytes_max},
    {RouteId::drop_query, "DELETE", "/v1/queries/{query}", Place::pool, Permission::write, 0},
    {RouteId::cluster, "GET", "/v1/cluster", Place::pool, Permission::read, 0},
    {RouteId::replace_node, "POST", "/v1/cluster/nodes/{node}/replace", Place::pool, Permission::admin, 0},
    {RouteId::lead, "POST", "/v1/cluster/nodes/{node}/lead", Place::pool, Permission::admin, 0},
    {RouteId::backup, "POST", "/v1/backup", Place::pool, Permission::admin, limits::kib},
    {RouteId::reload, "POST", "/v1/config/reload", Place::pool, Permission::admin, 0},
    {RouteId::metrics, "GET", "/metrics", Place::pool, Permission::read, 0},
    {RouteId::tail, "GET", "/v1/streams/{stream}/tail", Place::live, Permission::read, 0},
    {RouteId::view_tail, "GET", "/v1/views/{view}/tail", Place::live, Permission::read, 0},
    {RouteId::socket, "GET", "/v1/ws", Place::live, Permission::read, 0},
    {RouteId::history, "GET", "/v1/metrics/history", Place::pool, Permission::read, 0},
    {RouteId::livez, "GET", "/livez", Place::probe, Permission::open, 0},
    {RouteId::readyz, "GET", "/readyz", Place::probe, Permission::open, 0},
    {RouteId::home, "GET", "/", Place::probe, Permission::open, 0},
    // The page: each of its views has an address (web-ui/src/pages.ts).
    {RouteId::asset, "GET", "/assets/*", Place::probe, Permission::open, 0},
    {RouteId::shell, "GET", "/streams", Place::probe, Permission::open, 0},
    {RouteId::shell, "GET", "/s/*", Place::probe, Permission::open, 0},
    {RouteId::shell, "GET", "/views", Place::probe, Permission::open, 0},
    {RouteId::shell, "GET", "/v/*", Place::probe, Permission::open, 0},
    {RouteId::shell, "GET", "/dead-letters", Place::probe, Permission::open, 0},
    {RouteId::shell, "GET", "/sql", Place::probe, Permission::open, 0},
    {RouteId::shell, "GET", "/queries", Place::probe, Permission::open, 0},
    {RouteId::shell, "GET", "/query-log", Place::probe, Permission::open, 0},
    {RouteId::shell, "GET", "/boards", Place::probe, Permission::open, 0},
    {RouteId::shell, "GET", "/cluster", Place::probe, Permission::open, 0},
    {RouteId::shell, "GET", "/settings", Place::probe, Permission::open, 0},
    {RouteId::shell, "GET", "/manual", Place::probe, Permission::open, 0},
    {RouteId::shell, "GET", "/manual/*", Place::probe, Permission::open, 0},
}};

constexpr bool every_route_says_what_it_needs() {
    for (const Route& route : routes)
        if (route.needs == Permission::undecided) return false;
    return true;
}
static_assert(every_route_says_what_it_needs());

// What a request's line leads to.
struct Match {
    const Route* route = nullptr;  // null: no such path, or not with this method
    std::string parameter;         // the `{...}` segment, percent-decoded
    std::string allow;             // methods of the path when the method is not among them: 405
};
// `path` is the target up to '?'.
Match match_route(std::string_view method, std::string_view path);

int hex_value(char c);  // of one digit, -1: it is none

// Decoded query parameters in the order of the URL.
using Parameters = std::vector<std::pair<std::string, std::string>>;
std::optional<std::string_view> parameter(const Parameters& all, std::string_view name);
// "a=1&b=%20x": '+' is a space, the first '=' of a pair divides it. Errors: invalid_argument (a '%' without two hex
// digits, or a NUL comes out).
Result<Parameters> parse_query(std::string_view text);

}  // namespace weir::http
