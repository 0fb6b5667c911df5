#include "fakes.h"
#include "http/detail/bearer.h"
#include "http/detail/routes.h"
#include "live_world.h"

#include <catch2/catch_test_macros.hpp>

#include <map>
#include <set>

using namespace weir;
using namespace weir::auth;
using namespace weir::http;
using namespace weir::http::test;

namespace {

ApiKey key(const char* name, Role role, std::string_view secret) {
    return {name, os::Sha256().of(secret), role};
}

std::vector<ApiKey> three_keys() {
    return {key("r", Role::reader, "read-me"), key("w", Role::writer, "write-me"), key("a", Role::admin, "own-me")};
}

std::string bearer(std::string_view secret) {
    return secret.empty() ? std::string() : "Authorization: Bearer " + std::string(secret) + "\r\n";
}

double failures(const obs::Metrics& metrics, const std::string& reason) {
    const std::string text = metrics.text();
    const std::string line = "weir_auth_failures_total{reason=\"" + reason + "\"} ";
    const std::size_t at = text.find(line);
    return at == std::string::npos ? -1 : std::atof(text.c_str() + at + line.size());
}

}  // namespace

TEST_CASE("what a request presents, and what comes of it") {
    FakeClock clock;
    obs::Metrics metrics;
    Authenticator auth(three_keys(), metrics, clock);
    const auto f = [&](std::size_t fields, std::string_view field, Permission needs, int want, const char* challenge,
                       const char* name) {
        RequestHead head;
        head.authorizations = fields;
        head.authorization = field;
        Caller caller;
        const auto problem = check_bearer(auth, head, needs, "/x", caller);
        INFO(field << " " << static_cast<int>(needs));
        CHECK((problem ? problem->status : 200) == want);
        CHECK((problem ? problem->authenticate : "") == challenge);
        CHECK(caller.name == name);
    };
    const char* const none = "Bearer realm=\"weir\"";
    const char* const malformed = "Bearer realm=\"weir\", error=\"invalid_request\"";
    const char* const wrong = "Bearer realm=\"weir\", error=\"invalid_token\"";
    f(0, "", Permission::read, 401, none, "");
    f(0, "", Permission::open, 200, "", "");
    f(1, "Bearer nonsense", Permission::open, 200, "", "");  // an orchestrator's probe needs no good key
    f(1, "Bearer read-me", Permission::read, 200, "", "r");
    f(1, "bearer read-me", Permission::read, 200, "", "r");
    f(1, "BEARER \t read-me \t", Permission::read, 200, "", "r");
    f(1, "Bearer write-me", Permission::read, 200, "", "w");
    f(1, "Bearer write-me", Permission::write, 200, "", "w");
    f(1, "Bearer own-me", Permission::write, 200, "", "a");
    f(1, "Bearer read-me", Permission::write, 403,
      "Bearer realm=\"weir\", error=\"insufficient_scope\", scope=\"writer\"", "r");
    f(2, "Bearer read-me", Permission::read, 401, malformed, "");
    f(1, "Token read-me", Permission::read, 200, "", "r");
    f(1, "Basic cmVhZC1tZTo=", Permission::read, 200, "", "r");  // read-me:
    f(1, "Basic eDpyZWFkLW1l", Permission::read, 200, "", "r");  // x:read-me
    f(1, "ApiKey eDpyZWFkLW1l", Permission::read, 200, "", "r");
    f(1, "ApiKey read-me", Permission::read, 200, "", "r");
    f(1, "Basic read-me", Permission::read, 401, malformed, "");
    f(1, "Bearer", Permission::read, 401, malformed, "");
    f(1, "Bearerread-me", Permission::read, 401, malformed, "");
    f(1, "read-me", Permission::read, 401, malformed, "");
    f(1, "", Permission::read, 401, malformed, "");
    f(1, "Bearer read-me2", Permission::read, 401, wrong, "");
    f(1, "Bearer read-m", Permission::read, 401, wrong, "");
    f(1, "Bearer READ-ME", Permission::read, 401, wrong, "");
    f(1, "Bearer " + os::hex_of(os::Sha256().of("read-me")), Permission::read, 401, wrong, "");
    f(1, "Bearer " + std::string(key_bytes_max + 1, 'x'), Permission::read, 401, wrong, "");
    CHECK(failures(metrics, "missing") == 1);
    CHECK(failures(metrics, "malformed") == 6);
    CHECK(failures(metrics, "wrong_key") == 5);
    CHECK(failures(metrics, "role") == 1);
}

TEST_CASE("a key as long as a key may be") {
    FakeClock clock;
    obs::Metrics metrics;
    const std::string longest(key_bytes_max, 'k');
    Authenticator auth({key("long", Role::reader, longest), key("longer", Role::reader, longest + 'k')}, metrics,
                       clock);
    const auto who = [&](const std::string& secret) {
        const std::string field = "Bearer " + secret;
        RequestHead head;
        head.authorizations = 1;
        head.authorization = field;
        Caller caller;
        (void)check_bearer(auth, head, Permission::read, "/x", caller);
        return std::string(caller.name);
    };
    CHECK(who(longest) == "long");
    CHECK(who(longest + 'k').empty());
}

TEST_CASE("without keys everybody is an admin") {
    FakeClock clock;
    obs::Metrics metrics;
    Authenticator auth({}, metrics, clock);
    RequestHead head;
    head.authorizations = 1;
    head.authorization = "Bearer whatever";
    Caller caller;
    CHECK_FALSE(check_bearer(auth, head, Permission::write, "/x", caller));
    CHECK(caller.role == Role::admin);
    CHECK(auth.check_role(caller, Role::admin, "everything"));
}

TEST_CASE("every route x every role: 401, 403 or an answer") {
    ServerOptions options;
    options.rules.keys = three_keys();
    Door door(options);
    // From whom on each route answers. A route that is not listed here fails the test.
    const std::map<RouteId, std::string> from{{RouteId::resend, "w"},
                                              {RouteId::ingest, "w"},
                                              {RouteId::otlp, "w"},
                                              {RouteId::elastic, "w"},
                                              {RouteId::influx, "w"},
                                              {RouteId::prometheus, "w"},
                                              {RouteId::loki, "w"},
                                              {RouteId::influx_ping, "all"},
                                              {RouteId::get_sql, "r"},
                                              {RouteId::sql, "r"},
                                              {RouteId::definitions, "r"},
                                              {RouteId::plan, "a"},
                                              {RouteId::streams, "r"},
                                              {RouteId::stream, "r"},
                                              {RouteId::events, "r"},
                                              {RouteId::event, "r"},
                                              {RouteId::histogram, "r"},
                                              {RouteId::fields, "r"},
                                              {RouteId::search, "r"},
                                              {RouteId::views, "r"},
                                              {RouteId::queries, "r"},
                                              {RouteId::query, "r"},
                                              {RouteId::save_query, "w"},
                                              {RouteId::drop_query, "w"},
                                              {RouteId::query_rows, "r"},
                                              {RouteId::make_token, "r"},
                                              {RouteId::registry, "r"},
                                              {RouteId::iceberg, "r"},
                                              {RouteId::cluster, "r"},
                                              {RouteId::metrics, "r"},
                                              {RouteId::tail, "r"},
                                              {RouteId::view_tail, "r"},
                                              {RouteId::proposal, "w"},
                                              {RouteId::identity, "r"},
                                              {RouteId::unpack, "w"},
                                              {RouteId::socket, "r"},
                                              {RouteId::history, "r"},
                                              {RouteId::livez, "all"},
                                              {RouteId::readyz, "all"},
                                              {RouteId::home, "all"},
                                              {RouteId::shell, "all"},
                                              {RouteId::asset, "all"},
                                              {RouteId::reload, "a"},
                                              {RouteId::test_connection, "a"},
                                              {RouteId::set_connection, "a"},
                                              {RouteId::remove_connection, "a"},
                                              {RouteId::add_node, "a"},
                                              {RouteId::remove_node, "a"},
                                              {RouteId::add_shard, "a"},
                                              {RouteId::remove_shard, "a"},
                                              {RouteId::replace_node, "a"},
                                              {RouteId::lead, "a"},
                                              {RouteId::scrub, "a"},
                                              {RouteId::backup, "a"},
                                              {RouteId::resume, "a"},
                                              {RouteId::undo, "a"},
                                              {RouteId::add_key, "a"},
                                              {RouteId::remove_key, "a"},
                                              {RouteId::first_key_offer, "r"},
                                              {RouteId::first_key, "all"},
                                              {RouteId::openapi, "all"},
                                              {RouteId::login, "r"},
                                              {RouteId::logout, "cookie"},
                                              {RouteId::sso, "cookie"},
                                              {RouteId::groups, "r"},
                                              {RouteId::group, "r"},
                                              {RouteId::reset_group, "w"},
                                              {RouteId::drop_group, "w"},
                                              {RouteId::dashboards, "r"},
                                              {RouteId::dashboard, "r"},
                                              {RouteId::save_dashboard, "w"},
                                              {RouteId::drop_dashboard, "w"},
                                              {RouteId::share_dashboard, "a"},
                                              {RouteId::unshare_dashboard, "a"},
                                              {RouteId::shared_dashboard, "all"}};
    const std::string order = "rwa";
    for (const Route& route : routes) {
        std::string target(route.pattern);
        if (const std::size_t open = target.find('{'); open != std::string::npos)
            target.replace(open, target.find('}') + 1 - open, "clicks");
        if (target.ends_with("/write")) target += "?precision=none";  // nothing is stored
        const auto ask = [&](const std::string& fields, std::string_view method) {
            std::string all = fields + "Content-Type: text/plain\r\n";
            if (route.id == RouteId::ingest) all = fields + "Content-Type: application/json\r\n";
            const bool posts = method == "POST" || method == "PUT";
            Client client = door.client();
            client.send(request(method, target, all, route.id == RouteId::sql ? "SELECT 1" : posts ? "{}" : ""));
            return client.receive(method == "HEAD" || route.place == Place::live);  // a tail does not end
        };
        if (route.id == RouteId::hook || route.id == RouteId::public_events) {  // no API key opens these
            CHECK(ask(bearer("own-me"), route.method).status == (route.id == RouteId::hook ? 404 : 401));
            continue;
        }
        if (route.id == RouteId::embed || route.id == RouteId::embedded_dashboard) {  // only a token opens these
            CHECK(ask("", route.method).status == 401);
            CHECK(ask(bearer("own-me"), route.method).status == (route.id == RouteId::embed ? 401 : 403));
            continue;
        }
        const auto found = from.find(route.id);
        INFO(route.method << " " << target);
        REQUIRE(found != from.end());
        // No key decides there; tests/system/access/test_logins.py has their rules.
        if (found->second == "cookie" || (route.id == RouteId::login && route.method == "GET")) continue;
        for (const std::string secret : {"", "nonsense", "read-me", "write-me", "own-me"}) {
            const std::size_t role = secret == "read-me" ? 0 : secret == "write-me" ? 1 : secret == "own-me" ? 2 : 9;
            const bool is_open = found->second == "all";
            const int want = is_open ? 200 : role == 9 ? 401 : role < order.find(found->second) ? 403 : 200;
            const Response r = ask(bearer(secret), route.method);
            INFO(secret << " " << r.head << r.body);
            // Behind the key the fakes may say anything else, but never this.
            CHECK((want == 200 ? r.status != 401 && r.status != 403 : r.status == want));
            CHECK(r.field("WWW-Authenticate").empty() == (want == 200));
            CHECK((secret.empty() || (r.head + r.body).find(secret) == std::string::npos));
            const bool is_foreign = route.place == Place::ingest && route.id != RouteId::ingest;
            if (want == 200 || is_foreign || route.id == RouteId::iceberg) continue;
            CHECK(r.field("Content-Type") == "application/problem+json");
            if (route.place == Place::live) continue;  // its body was not read
            CHECK(has(r.body, want == 401 ? "\"code\":\"unauthorised\"" : "\"code\":\"forbidden\""));
            const std::string needed = found->second == "a" ? "admin" : "writer";
            const std::string held = secret == "read-me" ? "(r) is a reader" : "(w) is a writer";
            if (want == 403) CHECK(has(r.body, "needs the role " + needed + "; this key " + held));
            if (route.method == "GET") CHECK(ask(bearer(secret), "HEAD").status == want);
        }
    }
    CHECK(door.catalog.shard.bodies.size() == 2);  // of the writer and the admin
}

TEST_CASE("a sender and a limited admin get only the routes that are listed for them") {
    FakeClock clock;
    obs::Metrics metrics;
    ApiKey limited = key("l", Role::admin, "limited");
    limited.streams = sql::StreamScope::of({"shop_*"}).value();
    Authenticator auth({key("s", Role::sender, "sender"), limited}, metrics, clock);
    const std::set<RouteId> of_a_stream{RouteId::ingest, RouteId::resend,    RouteId::stream, RouteId::events,
                                        RouteId::event,  RouteId::histogram, RouteId::tail,   RouteId::proposal,
                                        RouteId::fields, RouteId::search};
    const std::set<RouteId> filtered{
        RouteId::sql,         RouteId::streams,    RouteId::views,      RouteId::view_tail,
        RouteId::socket,      RouteId::queries,    RouteId::query,      RouteId::cluster,
        RouteId::dashboards,  RouteId::dashboard,  RouteId::get_sql,    RouteId::otlp,
        RouteId::elastic,     RouteId::influx,     RouteId::groups,     RouteId::group,
        RouteId::reset_group, RouteId::drop_group, RouteId::login,      RouteId::first_key_offer,
        RouteId::unpack,      RouteId::query_rows, RouteId::make_token, RouteId::embedded_dashboard,
        RouteId::prometheus,  RouteId::loki};
    for (const Route& route : routes) {
        if (route.needs == Permission::open || route.needs == Permission::any_key) continue;
        const auto status = [&](const std::string& secret, const char* name) {
            std::string target(route.pattern);
            if (const std::size_t open = target.find('{'); open != std::string::npos)
                target.replace(open, target.find('}') + 1 - open, name);
            target += "?shop_a";
            const std::string field = "Bearer " + secret;
            RequestHead head;
            head.method = route.method;
            head.target = target;
            head.authorizations = 1;
            head.authorization = field;
            Caller caller;
            const auto problem = check_bearer(auth, head, route.needs, route.pattern, caller);
            return problem ? problem->status : 200;
        };
        INFO(route.method << " " << route.pattern);
        CHECK(status("sender", "other") == (route.place == Place::ingest ? 200 : 403));
        const int elsewhere = filtered.contains(route.id) ? 200 : 403;
        CHECK(status("limited", "shop%5Fa") == (of_a_stream.contains(route.id) ? 200 : elsewhere));
        CHECK(status("limited", "shop") == (of_a_stream.contains(route.id) ? 404 : elsewhere));
    }
}

TEST_CASE("who has no key learns nothing of what is here") {
    ServerOptions options;
    options.rules.keys = three_keys();
    options.rules.origins = {"https://app.example"};
    Door door(options);
    const auto status = [&](std::string_view method, std::string_view target, const std::string& fields) {
        return door.ask(request(method, target, fields)).status;
    };
    for (const char* target : {"/nothing", "/v1/streams/nowhere", "/v1/sql", "/../etc", "/v1/streams/%zz/events"}) {
        INFO(target);
        CHECK(status("DELETE", target, "") == 401);
        CHECK(status("GET", target, "") == 401);
    }
    CHECK(status("GET", "/nothing", bearer("read-me")) == 404);
    CHECK(status("DELETE", "/v1/sql", bearer("read-me")) == 405);
    // Where the request comes from counts first; a preflight cannot carry a key.
    CHECK(status("GET", "/v1/streams", "Origin: http://evil.example\r\n") == 403);
    CHECK(status("GET", "/v1/streams", "Origin: http://evil.example\r\n" + bearer("own-me")) == 403);
    const Response preflight = door.ask(request("OPTIONS", "/v1/sql", "Origin: https://app.example\r\n"));
    CHECK(preflight.status == 204);
    CHECK(has(preflight.field("Access-Control-Allow-Headers"), "Authorization"));
    const Response refused = door.ask(request("GET", "/v1/streams", "Origin: https://app.example\r\n"));
    CHECK(refused.status == 401);
    CHECK(refused.field("Access-Control-Allow-Origin") == "https://app.example");
}

TEST_CASE("a request without a key costs neither its body nor its connection's order") {
    ServerOptions options;
    options.rules.keys = three_keys();
    Door door(options);
    Client client = door.client();
    // A small body is read past; what is pipelined behind it is answered, each by its own key.
    client.send(post("clicks", "{\"n\":1}") + post("clicks", "{\"n\":2}", "application/json", bearer("write-me")) +
                post("clicks", "{\"n\":3}", "application/json", bearer("read-me")));
    CHECK(client.receive().status == 401);
    CHECK(client.receive().status == 200);
    CHECK(client.receive().status == 403);
    CHECK(door.catalog.shard.bodies == std::vector<std::string>{"{\"n\":2}"});
    // A large one, or one that waits to be asked for, is not.
    for (const char* fields : {"Content-Length: 50000000\r\n", "Content-Length: 5\r\nExpect: 100-continue\r\n"}) {
        Client large = door.client();
        const Response r =
            large.ask("POST /v1/streams/clicks/events HTTP/1.1\r\nHost: localhost\r\n" + std::string(fields) + "\r\n");
        CHECK(r.status == 401);
        CHECK(r.field("Connection") == "close");
    }
}

TEST_CASE("statements want roles: definitions an admin, and limits above the defaults too") {
    ServerOptions options;
    options.rules.keys = three_keys();
    Door door(options);
    const auto f = [&](const char* secret, std::string_view statement, std::string_view query, int want,
                       std::string_view part) {
        const Response r = door.ask(request("POST", "/v1/sql" + std::string(query),
                                            bearer(secret) + "Content-Type: text/plain\r\n", statement));
        INFO(secret << " " << statement << query << r.head << r.body);
        CHECK(r.status == want);
        CHECK(has(r.body, part));
        CHECK(r.field("WWW-Authenticate").empty() == (want != 403));
    };
    for (const char* statement : {"CREATE STREAM s (a TEXT)", "ALTER STREAM clicks SET RETAIN 1d", "DROP STREAM clicks",
                                  "CREATE MATERIALIZED VIEW v AS SELECT window_start, count(*) FROM TUMBLE(clicks, 1h) "
                                  "GROUP BY window_start"}) {
        f("read-me", statement, "", 403, "needs the role admin; this key (r) is a reader");
        f("write-me", statement, "", 403, "needs the role admin; this key (w) is a writer");
        f("own-me", statement, "", 200, "applied_index");
    }
    for (const char* secret : {"read-me", "write-me", "own-me"}) {
        f(secret, "SELECT 1", "", 200, "rows");
        f(secret, "SHOW STREAMS", "", 200, "rows");
        f(secret, "SELECT 1", "?max_rows=10000&timeout_ms=10000", 200, "rows");
        f(secret, "SELEC", "", 400, "sql_error");
    }
    f("read-me", "SELECT 1", "?max_rows=10001", 200, "rows");
    f("write-me", "SHOW VIEWS", "?timeout_ms=10001", 403, "timeout_ms above 10000 needs the role admin");
    f("own-me", "SELECT 1", "?max_rows=1000000&timeout_ms=60000", 200, "rows");
    CHECK(door.pool.last().rows_max == 1'000'000);
    CHECK(failures(door.metrics, "role") == 9);
    // Without keys there are no roles.
    Door open;
    CHECK(open.ask(request("POST", "/v1/sql?max_rows=1000000", "Content-Type: text/plain\r\n", "SELECT 1")).status ==
          200);
}

TEST_CASE("other keys count from the next request on, and end what would last with a key that is gone") {
    ServerOptions options;
    options.rules.keys = {key("stays", Role::reader, "one"), key("goes", Role::admin, "two"),
                          key("turns", Role::reader, "three"), key("shrinks", Role::admin, "four")};
    options.rules.origins = {"https://app.example"};
    LiveWorld w(options);
    std::vector<Client> tails;
    for (const char* secret : {"one", "two", "three", "four"})
        tails.push_back(w.tail("/v1/streams/access/tail", bearer(secret)));
    for (Client& tail : tails)
        REQUIRE(next_event(tail).starts_with("live "));
    SocketClient socket(w.door->client(), bearer("two"));
    REQUIRE(has(socket.head, " 101 "));
    Client app = w.tail("/v1/streams/access/tail", bearer("one") + "Origin: https://app.example\r\n");
    REQUIRE(next_event(app).starts_with("live "));
    Client upload = w.door->client();
    upload.send("POST /v1/streams/access/events HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n" +
                bearer("two") + "Expect: 100-continue\r\nContent-Length: 2\r\n\r\n");
    REQUIRE(has(upload.read_until("\r\n\r\n"), " 100 "));
    w.door->pool.script([](const query::QueryRequest&, query::ResultSink& sink) -> Result<query::QuerySummary> {
        sink.columns({{"s", "TEXT"}});
        const std::string text(100'000, 'x');
        while (sink.row({store::Value::of(std::string_view(text))})) {
        }
        return Error{Errc::cancelled, "gone"};
    });
    Client query = w.door->client();
    query.send(request("POST", "/v1/sql?format=ndjson", bearer("two") + "Content-Type: text/plain\r\n", "SELECT 1"));
    REQUIRE(has(query.read_until("\r\n\r\n"), " 200 "));

    AccessRules rules;
    rules.keys = {key("stays", Role::reader, "one"), key("turns", Role::reader, "other"),
                  key("shrinks", Role::reader, "four"), key("new", Role::admin, "five")};
    w.door->server->change(rules);
    CHECK(socket.hear() == "(close 1008)");
    for (const std::size_t ended : {1u, 2u, 3u})
        CHECK(next_event(tails[ended]).starts_with("(ended)"));
    CHECK(next_event(app).starts_with("(ended)"));
    CHECK(upload.read_until("\r\n\r\n").starts_with("(ended)"));
    CHECK(query.read_until("0\r\n\r\n").starts_with("(ended)"));
    w.append(1, 1);
    CHECK(has(next_event(tails[0]), "\"e1\""));
    const auto status = [&](const char* secret) {
        return w.door->ask(request("POST", "/v1/config/reload", bearer(secret))).status;
    };
    CHECK(status("one") == 403);
    CHECK(status("two") == 401);
    CHECK(status("three") == 401);
    CHECK(status("four") == 403);
    CHECK(status("five") == 400);  // this server has none to read
}

TEST_CASE("a page that only reads changes nothing, whatever its key may; programs do") {
    ServerOptions options;
    options.rules.keys = three_keys();
    options.rules.origins = {"https://app.example"};
    options.rules.page_reads_only = true;
    options.rules.label = "prod \"1\"";
    options.rules.colour = "red";
    for (const bool has_keys : {true, false}) {
        if (!has_keys) options.rules.keys.clear();
        Door door(options);
        const std::string own = has_keys ? bearer("own-me") : "";
        const auto status = [&](const std::string& from, std::string_view statement) {
            return door.ask(request("POST", "/v1/sql", own + from + "Content-Type: text/plain\r\n", statement)).status;
        };
        const std::string event = "{}";
        for (const std::string from : {"Origin: http://localhost\r\n", "Sec-Fetch-Site: same-origin\r\n",
                                       "Origin: https://app.example\r\nSec-Fetch-Site: same-origin\r\n"}) {
            CHECK(status(from, "SELECT 1") == 200);
            const std::string read = own + from + "Content-Type: text/plain\r\n";
            CHECK(door.ask(request("POST", "/v1/sql?max_rows=100000", read, "SELECT 1")).status == 200);
            CHECK(status(from, "DROP STREAM clicks") == 403);
            const Response r = door.ask(post("clicks", event, "application/json", own + from));
            CHECK(r.status == 403);
            CHECK(has(r.body, "is not for this page, which only reads"));
        }
        for (const std::string from : {"", "Origin: https://app.example\r\n"}) {
            CHECK(status(from, "DROP STREAM clicks") == 200);
            CHECK(door.ask(post("clicks", event, "application/json", own + from)).status == 200);
        }
        CHECK(has(door.ask(request("GET", "/v1/cluster", own)).body,
                  R"("label":"prod \"1\"","colour":"red","page_reads_only":true)"));
    }
}
