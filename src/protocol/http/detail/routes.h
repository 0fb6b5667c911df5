// The one table of routes: what there is, who may use it, where it runs and what handles it. A new route is a RouteId,
// a Handler and a row; the loop, the pool, keys, metrics and `Allow` all read the row. It also needs an operation in
// web-ui/api/, the OpenAPI description.
#pragma once

#include "base/limits.h"
#include "base/result.h"
#include "http/detail/problem.h"

#include <algorithm>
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
    hook,
    public_events,
    otlp,
    elastic,
    influx,
    influx_ping,
    prometheus,
    loki,
    sql,
    get_sql,
    definitions,
    plan,
    streams,
    stream,
    events,
    event,
    histogram,
    fields,
    search,
    resend,
    proposal,
    identity,
    unpack,
    views,
    queries,
    query,
    save_query,
    drop_query,
    query_rows,
    make_token,
    dashboards,
    dashboard,
    save_dashboard,
    drop_dashboard,
    share_dashboard,
    unshare_dashboard,
    shared_dashboard,
    embedded_dashboard,
    groups,
    group,
    reset_group,
    drop_group,
    registry,
    iceberg,
    cluster,
    replace_node,
    add_node,
    remove_node,
    add_shard,
    remove_shard,
    lead,
    scrub,
    backup,
    resume,
    undo,
    reload,
    test_connection,
    set_connection,
    remove_connection,
    add_key,
    remove_key,
    first_key_offer,
    first_key,
    login,
    logout,
    sso,
    metrics,
    tail,
    view_tail,
    socket,
    history,
    livez,
    readyz,
    openapi,
    home,
    shell,
    embed,
    asset,
    none,  // no route: for metrics only
};

enum class Place : std::uint8_t {
    ingest,  // on the loop, handed to a shard
    probe,   // on the loop, answered at once: works while the pool is full
    pool,    // on a pool thread
    live,    // on the live thread, for as long as the client stays
};

// What a route wants of its caller. A statement may want more (statement/execute.h).
enum class Permission : std::uint8_t {
    undecided,  // does not compile
    open,       // nothing: what an orchestrator asks
    any_key,    // a key of any role: the handler checks the role
    read,       // a reader
    write,      // a writer
    admin,      // an admin
};

// What a key that is limited to some streams gets.
enum class Scope : std::uint8_t {
    refused,   // 403
    stream,    // 404 unless the path's {stream} is one of its own
    filtered,  // an answer: the handler applies Caller::streams itself, or says nothing about streams
};

// Decoded query parameters in the order of the URL.
using Parameters = std::vector<std::pair<std::string, std::string>>;

// These are in call.h.
struct Call;
class Reply;
struct RouteContext;

// Runs on a pool thread. An Error becomes its problem document. The answer is ignored if the handler streamed through
// the Reply. The handlers are in routes/.
using Handler = Result<Answer>(const RouteContext&, const Call&, const Parameters&, Reply&);
Handler handle_sql, handle_definitions, handle_plan;
Handler handle_streams, handle_stream, handle_views;
Handler handle_events, handle_event, handle_histogram, handle_fields, handle_search, handle_resend;
Handler handle_proposal, handle_identity, handle_unpack;
Handler handle_objects, handle_object, handle_put_object, handle_drop_object;
Handler handle_dashboard, handle_drop_dashboard, handle_share_dashboard, handle_unshare_dashboard,
    handle_shared_dashboard;
Handler handle_query_rows, handle_embedded_dashboard, handle_make_token, handle_own_description;  // in serving/
Handler handle_cluster, handle_add_node, handle_remove_node, handle_replace_node, handle_lead, handle_scrub,
    handle_backup;
Handler handle_add_shard, handle_remove_shard;
Handler handle_groups, handle_group, handle_reset_group, handle_drop_group;
Handler handle_reload, handle_test_connection, handle_resume, handle_undo;
Handler handle_set_connection, handle_remove_connection;
Handler handle_add_key, handle_remove_key, handle_first_key_offer, handle_first_key;
Handler handle_login_ways, handle_log_in, handle_log_out, handle_begin_sso, handle_finish_sso, handle_leave_sso;
Handler handle_registry, handle_iceberg;
Handler handle_metrics, handle_history;

struct Route {
    RouteId id;
    std::string_view name;     // in metrics
    std::string_view method;   // GET serves HEAD too
    std::string_view pattern;  // `{stream}` is one segment, `*` at the end any rest
    Permission needs = Permission::undecided;
    Scope scope = Scope::refused;
    Place place = Place::pool;
    Handler* handler = nullptr;  // of Place::pool
    std::size_t body_bytes_max = 0;
    bool reads_data = false;  // a node of a cluster first catches up with the leader
};

inline constexpr std::size_t sql_body_bytes_max = limits::query_bytes_max;  // a statement in JSON, with its parameters
inline constexpr std::size_t resend_body_bytes_max = 1 * limits::mib;

inline constexpr std::size_t sample_body_bytes_max = 5 * limits::mib;  // the beginning of a file

inline constexpr std::size_t object_body_bytes_max = 512 * limits::kib;  // escaped as JSON may

constexpr Route data_route(RouteId id, std::string_view name, std::string_view pattern, Scope scope, Handler* handler) {
    return {id, name, "GET", pattern, Permission::read, scope, Place::pool, handler, 0, true};
}

constexpr Route admin_route(RouteId id, std::string_view name, std::string_view method, std::string_view pattern,
                            Handler* handler) {
    return {id, name, method, pattern, Permission::admin, Scope::refused, Place::pool, handler};
}

constexpr Route open_route(RouteId id, std::string_view name, std::string_view pattern) {
    return {id, name, "GET", pattern, Permission::open, Scope::filtered, Place::probe};
}

// The request names its streams in its own way, so foreign/ checks the key's scope.
constexpr Route foreign_route(RouteId id, std::string_view name, std::string_view method, std::string_view pattern) {
    return {
        id, name, method, pattern, Permission::write, Scope::filtered, Place::ingest, nullptr, limits::body_bytes_max};
}

// A subject can contain any character, so the handler divides the path itself.
constexpr Route registry_route(std::string_view method) {
    return {RouteId::registry, "registry",  method,          "/registry/*",   Permission::any_key,
            Scope::filtered,   Place::pool, handle_registry, 1 * limits::mib, true};
}

// A table's settings can have keys for its whole bucket, so keys that are limited to some streams are refused.
constexpr Route iceberg_route(std::string_view method) {
    return {RouteId::iceberg, "iceberg",   method,         "/iceberg/*",   Permission::read,
            Scope::refused,   Place::pool, handle_iceberg, 1 * limits::mib};
}

inline constexpr auto routes = std::to_array<Route>({
    {RouteId::ingest, "ingest", "POST", "/v1/streams/{stream}/events", Permission::write, Scope::stream, Place::ingest,
     nullptr, limits::body_bytes_max},
    // open_ingest.cc checks the signature or the public key. Browsers limit a beacon to 64 KiB.
    {RouteId::hook, "hook", "POST", "/v1/hooks/{hook}", Permission::open, Scope::stream, Place::ingest, nullptr,
     4 * limits::mib},
    {RouteId::public_events, "public_events", "POST", "/v1/public/{stream}", Permission::open, Scope::stream,
     Place::ingest, nullptr, 64 * limits::kib},
    {RouteId::public_events, "public_events", "OPTIONS", "/v1/public/{stream}", Permission::open, Scope::stream,
     Place::ingest},
    {RouteId::sql, "sql", "POST", "/v1/sql", Permission::read, Scope::filtered, Place::pool, handle_sql,
     sql_body_bytes_max},
    {RouteId::get_sql, "get_sql", "GET", "/v1/sql", Permission::read, Scope::filtered, Place::pool, handle_sql},
    data_route(RouteId::definitions, "definitions", "/v1/definitions", Scope::refused, handle_definitions),
    {RouteId::plan, "plan", "POST", "/v1/plan", Permission::admin, Scope::refused, Place::pool, handle_plan,
     limits::definitions_bytes_max},
    data_route(RouteId::streams, "streams", "/v1/streams", Scope::filtered, handle_streams),
    data_route(RouteId::stream, "stream", "/v1/streams/{stream}", Scope::stream, handle_stream),
    data_route(RouteId::events, "events", "/v1/streams/{stream}/events", Scope::stream, handle_events),
    data_route(RouteId::event, "event", "/v1/streams/{stream}/event", Scope::stream, handle_event),
    data_route(RouteId::histogram, "histogram", "/v1/streams/{stream}/histogram", Scope::stream, handle_histogram),
    data_route(RouteId::fields, "fields", "/v1/streams/{stream}/fields", Scope::stream, handle_fields),
    data_route(RouteId::search, "search", "/v1/streams/{stream}/search", Scope::stream, handle_search),
    {RouteId::resend, "resend", "POST", "/v1/streams/{stream}/dead-letters/resend", Permission::write, Scope::stream,
     Place::pool, handle_resend, resend_body_bytes_max, true},
    {RouteId::proposal, "proposal", "POST", "/v1/streams/{stream}/proposal", Permission::write, Scope::stream,
     Place::pool, handle_proposal, sample_body_bytes_max, true},
    {RouteId::identity, "identity", "GET", "/v1/streams/{stream}/identity", Permission::any_key, Scope::stream,
     Place::pool, handle_identity},
    {RouteId::unpack, "unpack", "POST", "/v1/unpack", Permission::write, Scope::filtered, Place::pool, handle_unpack,
     limits::body_bytes_max},
    data_route(RouteId::views, "views", "/v1/views", Scope::filtered, handle_views),
    data_route(RouteId::queries, "queries", "/v1/queries", Scope::filtered, handle_objects),
    data_route(RouteId::query, "query", "/v1/queries/{query}", Scope::filtered, handle_object),
    {RouteId::save_query, "save_query", "PUT", "/v1/queries/{query}", Permission::write, Scope::refused, Place::pool,
     handle_put_object, object_body_bytes_max},
    {RouteId::drop_query, "drop_query", "DELETE", "/v1/queries/{query}", Permission::write, Scope::refused, Place::pool,
     handle_drop_object},
    {RouteId::query_rows, "query_rows", "GET", "/v1/queries/{query}/rows", Permission::read, Scope::filtered,
     Place::pool, handle_query_rows},
    {RouteId::make_token, "make_token", "POST", "/v1/tokens", Permission::read, Scope::filtered, Place::pool,
     handle_make_token, 16 * limits::kib, true},
    data_route(RouteId::dashboards, "dashboards", "/v1/dashboards", Scope::filtered, handle_objects),
    data_route(RouteId::dashboard, "dashboard", "/v1/dashboards/{dashboard}", Scope::filtered, handle_dashboard),
    {RouteId::save_dashboard, "save_dashboard", "PUT", "/v1/dashboards/{dashboard}", Permission::write, Scope::refused,
     Place::pool, handle_put_object, object_body_bytes_max},
    {RouteId::drop_dashboard, "drop_dashboard", "DELETE", "/v1/dashboards/{dashboard}", Permission::write,
     Scope::refused, Place::pool, handle_drop_dashboard},
    admin_route(RouteId::share_dashboard, "share_dashboard", "POST", "/v1/dashboards/{dashboard}/link",
                handle_share_dashboard),
    admin_route(RouteId::unshare_dashboard, "unshare_dashboard", "DELETE", "/v1/dashboards/{dashboard}/link",
                handle_unshare_dashboard),
    // The handler checks the link.
    {RouteId::shared_dashboard, "shared_dashboard", "GET", "/v1/dashboards/{dashboard}/shared", Permission::open,
     Scope::filtered, Place::pool, handle_shared_dashboard},
    {RouteId::embedded_dashboard, "embedded_dashboard", "GET", "/v1/dashboards/{dashboard}/embedded", Permission::read,
     Scope::filtered, Place::pool, handle_embedded_dashboard},
    data_route(RouteId::groups, "groups", "/v1/groups", Scope::filtered, handle_groups),
    data_route(RouteId::group, "group", "/v1/groups/{group}", Scope::filtered, handle_group),
    {RouteId::reset_group, "reset_group", "POST", "/v1/groups/{group}/reset", Permission::write, Scope::filtered,
     Place::pool, handle_reset_group, 0, true},
    {RouteId::drop_group, "drop_group", "DELETE", "/v1/groups/{group}", Permission::write, Scope::filtered, Place::pool,
     handle_drop_group, 0, true},
    registry_route("GET"),
    registry_route("POST"),
    registry_route("PUT"),
    registry_route("DELETE"),
    iceberg_route("GET"),
    iceberg_route("POST"),
    iceberg_route("PUT"),
    iceberg_route("DELETE"),
    {RouteId::cluster, "cluster", "GET", "/v1/cluster", Permission::read, Scope::filtered, Place::pool, handle_cluster},
    admin_route(RouteId::replace_node, "replace_node", "POST", "/v1/cluster/nodes/{node}/replace", handle_replace_node),
    admin_route(RouteId::add_node, "add_node", "POST", "/v1/cluster/nodes/{node}/add", handle_add_node),
    admin_route(RouteId::remove_node, "remove_node", "POST", "/v1/cluster/nodes/{node}/remove", handle_remove_node),
    admin_route(RouteId::add_shard, "add_shard", "POST", "/v1/cluster/shards", handle_add_shard),
    admin_route(RouteId::remove_shard, "remove_shard", "POST", "/v1/cluster/shards/{shard}/remove",
                handle_remove_shard),
    admin_route(RouteId::lead, "lead", "POST", "/v1/cluster/nodes/{node}/lead", handle_lead),
    admin_route(RouteId::scrub, "scrub", "POST", "/v1/cluster/scrub", handle_scrub),
    {RouteId::backup, "backup", "POST", "/v1/backup", Permission::admin, Scope::refused, Place::pool, handle_backup,
     limits::kib},
    admin_route(RouteId::resume, "resume", "POST", "/v1/archive/resume", handle_resume),
    {RouteId::undo, "undo", "POST", "/v1/undo", Permission::admin, Scope::refused, Place::pool, handle_undo,
     limits::body_bytes_max},
    admin_route(RouteId::reload, "reload", "POST", "/v1/config/reload", handle_reload),
    admin_route(RouteId::test_connection, "test_connection", "POST", "/v1/connections/{name}/test",
                handle_test_connection),
    {RouteId::set_connection, "set_connection", "PUT", "/v1/connections/{name}", Permission::admin, Scope::refused,
     Place::pool, handle_set_connection, object_body_bytes_max},
    admin_route(RouteId::remove_connection, "remove_connection", "DELETE", "/v1/connections/{name}",
                handle_remove_connection),
    admin_route(RouteId::add_key, "add_key", "POST", "/v1/keys/{key}", handle_add_key),
    admin_route(RouteId::remove_key, "remove_key", "DELETE", "/v1/keys/{key}", handle_remove_key),
    {RouteId::first_key_offer, "first_key_offer", "GET", "/v1/first-key", Permission::read, Scope::filtered,
     Place::pool, handle_first_key_offer},
    // The handler checks the token.
    {RouteId::first_key, "first_key", "POST", "/v1/first-key", Permission::open, Scope::filtered, Place::pool,
     handle_first_key, limits::kib},
    {RouteId::login, "login", "GET", "/login", Permission::open, Scope::filtered, Place::pool, handle_login_ways},
    {RouteId::login, "login", "POST", "/login", Permission::read, Scope::filtered, Place::pool, handle_log_in},
    {RouteId::logout, "logout", "DELETE", "/login", Permission::open, Scope::filtered, Place::pool, handle_log_out},
    {RouteId::sso, "sso", "POST", "/sso", Permission::open, Scope::filtered, Place::pool, handle_begin_sso},
    {RouteId::sso, "sso", "GET", "/sso", Permission::open, Scope::filtered, Place::pool, handle_finish_sso},
    {RouteId::sso, "sso", "DELETE", "/sso", Permission::open, Scope::filtered, Place::pool, handle_leave_sso},
    foreign_route(RouteId::otlp, "otlp", "POST", "/v1/logs"),
    foreign_route(RouteId::otlp, "otlp", "POST", "/v1/traces"),
    foreign_route(RouteId::otlp, "otlp", "POST", "/v1/metrics"),
    foreign_route(RouteId::elastic, "elastic", "GET", "/es"),
    foreign_route(RouteId::elastic, "elastic", "GET", "/es/*"),
    foreign_route(RouteId::elastic, "elastic", "POST", "/es/*"),
    foreign_route(RouteId::elastic, "elastic", "PUT", "/es/*"),
    foreign_route(RouteId::elastic, "elastic", "DELETE", "/es/*"),
    foreign_route(RouteId::influx, "influx", "POST", "/api/v2/write"),
    foreign_route(RouteId::influx, "influx", "POST", "/write"),
    foreign_route(RouteId::influx, "influx", "POST", "/query"),
    foreign_route(RouteId::influx, "influx", "GET", "/query"),
    {RouteId::influx_ping, "influx_ping", "GET", "/ping", Permission::open, Scope::filtered, Place::ingest},
    {RouteId::influx_ping, "influx_ping", "GET", "/health", Permission::open, Scope::filtered, Place::ingest},
    foreign_route(RouteId::prometheus, "prometheus", "POST", "/api/v1/write"),
    foreign_route(RouteId::loki, "loki", "POST", "/loki/api/v1/push"),
    {RouteId::metrics, "metrics", "GET", "/metrics", Permission::read, Scope::refused, Place::pool, handle_metrics},
    {RouteId::history, "history", "GET", "/v1/metrics/history", Permission::read, Scope::refused, Place::pool,
     handle_history},
    {RouteId::tail, "tail", "GET", "/v1/streams/{stream}/tail", Permission::read, Scope::stream, Place::live},
    {RouteId::view_tail, "view_tail", "GET", "/v1/views/{view}/tail", Permission::read, Scope::filtered, Place::live},
    {RouteId::socket, "socket", "GET", "/v1/ws", Permission::read, Scope::filtered, Place::live},
    open_route(RouteId::livez, "livez", "/livez"),
    open_route(RouteId::readyz, "readyz", "/readyz"),
    open_route(RouteId::openapi, "openapi", "/openapi.json"),
    open_route(RouteId::home, "home", "/"),
    // The page: each of its views has an address (web-ui/src/ui/pages.ts).
    open_route(RouteId::asset, "asset", "/assets/*"),
    open_route(RouteId::embed, "embed", "/embed/{dashboard}"),  // Loop::embed_page() checks the token
    open_route(RouteId::shell, "shell", "/streams"),
    open_route(RouteId::shell, "shell", "/s/*"),
    open_route(RouteId::shell, "shell", "/find"),
    open_route(RouteId::shell, "shell", "/traces"),
    open_route(RouteId::shell, "shell", "/traces/*"),
    open_route(RouteId::shell, "shell", "/series"),  // the page's Metrics screen; /metrics is for Prometheus
    open_route(RouteId::shell, "shell", "/views"),
    open_route(RouteId::shell, "shell", "/v/*"),
    open_route(RouteId::shell, "shell", "/dead-letters"),
    open_route(RouteId::shell, "shell", "/schemas"),
    open_route(RouteId::shell, "shell", "/sql"),
    open_route(RouteId::shell, "shell", "/dashboards"),
    open_route(RouteId::shell, "shell", "/dashboards/*"),
    open_route(RouteId::shell, "shell", "/pipeline"),
    open_route(RouteId::shell, "shell", "/consumers"),
    open_route(RouteId::shell, "shell", "/consumers/*"),
    open_route(RouteId::shell, "shell", "/queries"),
    open_route(RouteId::shell, "shell", "/connectors"),
    open_route(RouteId::shell, "shell", "/alerts"),
    open_route(RouteId::shell, "shell", "/alerts/*"),
    open_route(RouteId::shell, "shell", "/query-log"),
    open_route(RouteId::shell, "shell", "/activity"),
    open_route(RouteId::shell, "shell", "/keys"),
    open_route(RouteId::shell, "shell", "/boards"),
    open_route(RouteId::shell, "shell", "/cluster"),
    open_route(RouteId::shell, "shell", "/settings"),
    open_route(RouteId::shell, "shell", "/manual"),
    open_route(RouteId::shell, "shell", "/manual/*"),
});

static_assert(std::ranges::count(routes, Permission::undecided, &Route::needs) == 0);

// Takes the place of the open route for a caller who may run saved queries.
inline constexpr Route own_description_route{RouteId::openapi, "openapi",       "GET",       "/openapi.json",
                                             Permission::read, Scope::filtered, Place::pool, handle_own_description};

constexpr bool is_tail(RouteId id) {
    return id == RouteId::tail || id == RouteId::view_tail;
}

// The routes that a token opens (serving/token_check.cc). On all others it is a wrong key.
constexpr bool takes_tokens(RouteId id) {
    return id == RouteId::query_rows || id == RouteId::embedded_dashboard || id == RouteId::openapi || is_tail(id);
}

// The routes on which a request can name its customers. A per-customer key gets past their check of the role, and
// statement::execute() checks it once the customers are known. Everywhere else, it can do at most what a sender can.
constexpr bool takes_customers(RouteId id) {
    return id == RouteId::sql || id == RouteId::get_sql || id == RouteId::query_rows || id == RouteId::make_token ||
           id == RouteId::openapi;
}

// What a request's line leads to.
struct Match {
    const Route* route = nullptr;  // null: no such path, or not with this method
    std::string parameter;         // the `{...}` segment, percent-decoded
    std::string allow;             // methods of the path when the method is not among them: 405
};
// `path` is the target up to '?'.
Match match_route(std::string_view method, std::string_view path);

// RudderStack's SDK appends a path of its own to /v1/public/STREAM. Returns that end of `path`, such as "/v1/track",
// or "" for any other path.
std::string_view analytics_call_of(std::string_view path);

// "%41+b" -> "A+b". False: a '%' without two hex digits, or a NUL comes out.
bool percent_decode(std::string_view text, std::string& out);

// "/a//b%2Fc" -> "a", "b/c". nullopt: where percent_decode() fails.
std::optional<std::vector<std::string>> path_segments(std::string_view path);

std::optional<std::string_view> parameter(const Parameters& all, std::string_view name);
// "a=1&b=%20x": '+' is a space, the first '=' of a pair divides it. Errors: invalid_argument (a '%' without two hex
// digits, or a NUL comes out).
Result<Parameters> parse_query(std::string_view text);
std::string_view query_of(std::string_view target);  // raw, behind '?'

}  // namespace weir::http
