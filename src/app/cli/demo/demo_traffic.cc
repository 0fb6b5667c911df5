#include "cli/demo/demo_traffic.h"

#include "base/concat.h"
#include "base/json_text.h"
#include "base/prng.h"
#include "record/time.h"

#include <algorithm>
#include <cstdio>

namespace weir::cli {
namespace {

constexpr std::int64_t minute_ms = 60'000;
constexpr std::int64_t day_ms = 86'400'000;
constexpr std::uint64_t visitors = 5'000;
constexpr std::uint64_t products = 120;
constexpr std::uint64_t disorder_ms = 2'000;  // what is not late is at most so old when it is sent
// Every so many lines the checkout has a bad time, so many lines long.
constexpr std::uint64_t incident_every = 20'000;
constexpr std::uint64_t incident_lines = 2'500;
constexpr std::uint64_t traced_every = 10;  // of the checkouts

struct Route {
    std::uint64_t permille;
    std::string_view method, path;
    std::uint64_t typical_ms, bytes;
};
constexpr std::array<Route, 9> routes{{{220, "GET", "/", 12, 18'000},
                                       {330, "GET", "/products/", 18, 24'000},  // and the product's number
                                       {110, "GET", "/search", 45, 9'000},
                                       {120, "GET", "/assets/app.js", 2, 64'000},
                                       {60, "GET", "/cart", 14, 6'000},
                                       {70, "POST", "/cart", 22, 900},
                                       {30, "POST", "/login", 80, 400},
                                       {40, "POST", "/checkout", 140, 700},
                                       {20, "GET", "/wp-login.php", 3, 200}}};
struct Country {
    std::string_view code, name, region;
};
constexpr std::array<Country, 8> countries{{{"DE", "Germany", "Europe"},
                                            {"US", "United States", "Americas"},
                                            {"FR", "France", "Europe"},
                                            {"BR", "Brazil", "Americas"},
                                            {"JP", "Japan", "Asia"},
                                            {"PL", "Poland", "Europe"},
                                            {"IN", "India", "Asia"},
                                            {"CA", "Canada", "Americas"}}};
constexpr std::array<std::string_view, 5> agents{"Mozilla/5.0 (X11; Linux x86_64)", "Mozilla/5.0 (iPhone)",
                                                 "Mozilla/5.0 (Windows NT 10.0)", "curl/8.5.0", "FeedBot/2.1"};

const Route& route_of(std::uint64_t draw) {
    for (const Route& route : routes) {
        if (draw < route.permille) return route;
        draw -= route.permille;
    }
    return routes.front();
}

// Few come often, most seldom.
std::uint64_t often_low(Prng& chance, std::uint64_t bound) {
    return std::min({chance.below(bound), chance.below(bound), chance.below(bound)});
}

std::int64_t status_of(Prng& chance, const Route& route, bool incident) {
    const std::uint64_t draw = chance.below(1000);
    if (route.path == "/wp-login.php") return 404;
    if (incident && route.method == "POST" && draw < 350) return 503;
    if (draw < 3) return 500;
    if (draw < 15) return 404;
    if (route.path == "/login" && draw < 120) return 401;
    if (route.path == "/assets/app.js" && draw < 600) return 304;
    return route.method == "POST" ? 201 : 200;
}

std::string id_of(std::uint64_t seed, std::uint64_t number) {
    char id[40];
    std::snprintf(id, sizeof id, "%016llx-%llx", static_cast<unsigned long long>(mix64(seed ^ mix64(number))),
                  static_cast<unsigned long long>(number));
    return id;
}

std::string quoted(std::string_view name, std::string_view text) {
    return concat("\"", name, "\":\"", text, "\",");
}

struct Visit {
    std::string id, time, visitor;
    std::string_view country;
    std::int64_t status = 0;
    const Route* route = nullptr;
};

std::string request_line(Prng& chance, const Visit& visit, bool incident) {
    const Route& route = *visit.route;
    std::string path(route.path);
    if (path.ends_with("s/")) path += std::to_string(1 + often_low(chance, products));
    const std::uint64_t bytes = visit.status == 304 ? 0 : route.bytes / 2 + chance.below(route.bytes);
    // In microseconds: most near the typical time, one in thirty far behind it.
    std::uint64_t duration_us = route.typical_ms * (500 + chance.below(1000));
    if (chance.below(30) == 0) duration_us *= 2 + chance.below(12);
    if (incident && route.method == "POST") duration_us *= 4;
    char duration[32];
    std::snprintf(duration, sizeof duration, "%llu.%03llu", static_cast<unsigned long long>(duration_us / 1000),
                  static_cast<unsigned long long>(duration_us % 1000));
    return concat("{", quoted("event_id", visit.id), quoted("timestamp", visit.time), quoted("visitor", visit.visitor),
                  quoted("country", visit.country), quoted("method", route.method), quoted("path", path),
                  "\"status\":", visit.status, ",\"bytes\":", bytes, ",\"duration_ms\":", duration, ",\"agent\":\"",
                  agents[often_low(chance, agents.size())], "\"}");
}

std::string order_line(Prng& chance, const Visit& visit) {
    const std::uint64_t items = 1 + often_low(chance, 6);
    std::uint64_t cents = 0;
    for (std::uint64_t item = 0; item < items; ++item)
        cents += 490 + 10 * chance.below(900);
    return concat("{\"order_id\":\"order-", visit.id, "\",", quoted("request_id", visit.id),
                  quoted("timestamp", visit.time), quoted("visitor", visit.visitor), quoted("country", visit.country),
                  "\"items\":", items, ",\"total_cents\":", cents, "}\n");
}

// A checkout on its way through three services. What is slow or fails is the payment.
void append_trace(Prng& chance, const Visit& visit, std::int64_t start_ms, bool incident, DemoLines& lines) {
    struct Span {
        std::string_view service, name, kind;
        std::size_t parent;  // its place, from 1; 0: none
        std::int64_t after_ms, duration_ms;
        bool failed;
    };
    const auto stock_ms = static_cast<std::int64_t>(10 + chance.below(30));
    const auto pay_ms = static_cast<std::int64_t>((50 + chance.below(100)) * (incident ? 6 : 1));
    const bool failed = visit.status >= 500;
    const std::array<Span, 5> spans{{{"shop", "POST /checkout", "server", 0, 0, stock_ms + pay_ms + 14, failed},
                                     {"stock", "POST /reserve", "server", 1, 3, stock_ms, false},
                                     {"stock", "UPDATE items", "client", 2, 5, stock_ms - 4, false},
                                     {"payment", "POST /charge", "server", 1, stock_ms + 5, pay_ms + 6, failed},
                                     {"payment", "call the bank", "client", 4, stock_ms + 8, pay_ms, failed}}};
    const std::string half = visit.id.substr(0, 16), trace = concat(half, std::string(half.rbegin(), half.rend()));
    const auto span_id = [&](std::size_t place) { return concat(half.substr(1), place); };
    const auto head = [&](std::size_t place, std::int64_t after_ms, std::string_view type) {
        return concat("{", quoted("timestamp", record::format_rfc3339(start_ms + after_ms)), quoted("event_type", type),
                      quoted("key", spans.at(place - 1).service), quoted("trace_id", trace),
                      quoted("span_id", span_id(place)), quoted("event_id", trace + "-" + span_id(place)));
    };
    std::size_t place = 0;
    for (const Span& span : spans) {
        lines.spans +=
            concat(head(++place, span.after_ms, span.name), quoted("kind", span.kind),
                   span.parent == 0 ? "" : quoted("parent_span_id", span_id(span.parent)),
                   span.failed ? quoted("status", "error") : "", "\"duration_ms\":", span.duration_ms, "}\n");
    }
    lines.logs += concat(head(1, 1, "INFO"), R"("body":"checkout of )", visit.visitor, "\"}\n");
    lines.logs += head(5, stock_ms + 8 + pay_ms, failed ? "ERROR" : "INFO");
    lines.logs += failed ? R"x("body":"TimeoutError: no answer\n  at call (bank.js:41)\n  at charge (pay.js:17)"})x"
                         : R"("body":"the bank has answered"})";
    lines.logs += '\n';
}

// What the shop logs about a POST or a failed request.
std::string app_log_line(Prng& chance, const Visit& visit) {
    const Route& route = *visit.route;
    const std::uint64_t number = 1 + often_low(chance, products);
    const auto line = [&](int level, std::string_view service, const std::string& message, std::string_view more = "") {
        return concat("{\"level\":", level, ',', quoted("time", visit.time), quoted("service", service),
                      quoted("request_id", visit.id), quoted("path", route.path), more, "\"msg\":\"", message, "\"}\n");
    };
    const auto error = [](std::string_view type, std::string_view message, std::string_view frames) {
        return concat("\"err\":{", quoted("type", type), quoted("message", message), "\"stack\":\"", type, ": ",
                      message, frames, R"x(\n    at async handle (/srv/shop/router.js:88:5)"},)x");
    };
    if (visit.status == 503)
        return line(50, "payment", concat("payment of ", visit.visitor, " failed after ", 3000 + number, " ms"),
                    error("TimeoutError", "the bank did not answer",
                          R"(\n    at call (/srv/shop/bank.js:41:11)\n    at async charge (/srv/shop/pay.js:17:3))"));
    if (visit.status == 500)
        return line(50, "shop", concat("cannot render the price of product ", number),
                    error("TypeError", "Cannot read properties of undefined (reading 'cents')",
                          R"(\n    at price (/srv/shop/views.js:132:24))"));
    if (visit.status == 404) return line(40, "shop", concat("no page for GET ", route.path, " from ", visit.visitor));
    if (visit.status == 401) return line(40, "login", concat("wrong password for ", visit.visitor));
    if (route.path == "/login") return line(30, "login", concat(visit.visitor, " logged in from ", visit.country));
    if (route.path == "/cart")
        return line(30, "shop", concat(visit.visitor, " added product ", number, " to the cart"));
    return line(30, "payment", concat("charged ", visit.visitor, " in ", 50 + chance.below(100), " ms"));
}

// One of the ways in which senders get it wrong; each ends as a dead letter with another reason.
void break_line(Prng& chance, const Visit& visit, std::int64_t now_ms, std::string& line) {
    const std::uint64_t way = chance.below(6);
    if (way == 0) return line.resize(line.size() / 2);  // a sender died: malformed_json
    const std::string status = concat("\"status\":", visit.status);
    const std::array<std::pair<std::string, std::string>, 5> replacements{{
        {status, "\"status\":\"OK\""},                              // wrong_type
        {status, "\"status\":0"},                                   // check_failed
        {"\"event_id\"", "\"id\""},                                 // missing_dedup_key
        {visit.time, "yesterday"},                                  // bad_event_time
        {visit.time, record::format_rfc3339(now_ms + 2 * day_ms)},  // future_event_time
    }};
    const auto& [what, by] = replacements.at(way - 1);
    line.replace(line.find(what), what.size(), by);
}

}  // namespace

DemoTraffic::DemoTraffic(std::uint64_t seed, std::uint64_t first) : seed_(seed), next_(first) {}

void DemoTraffic::append(std::int64_t now_ms, DemoLines& lines) {
    const std::uint64_t number = next_++;
    Prng chance(mix64(seed_) ^ mix64(number));
    const std::uint64_t fate = chance.below(1000);
    lines.request_count += 1;
    if (fate < demo_duplicates_permille) {
        const std::string& earlier = kept_[chance.below(kept_lines)];
        if (!earlier.empty()) {
            lines.requests += earlier;
            return;
        }
    }
    const bool bad = fate >= 100 && fate < 100 + demo_bad_permille;
    const bool late = fate >= 200 && fate < 200 + demo_late_permille;
    const bool incident = number % incident_every >= incident_every - incident_lines;
    const std::uint64_t who = often_low(chance, visitors);
    Visit visit;
    visit.id = id_of(seed_, number);
    const std::int64_t age_ms = static_cast<std::int64_t>(chance.below(disorder_ms)) +
                                (late ? 10 * minute_ms + static_cast<std::int64_t>(chance.below(600'000)) : 0);
    visit.time = record::format_rfc3339(now_ms - age_ms);
    visit.visitor = concat("v", who);
    visit.country = countries[std::min(mix64(who) % countries.size(), mix64(who + 1) % countries.size())].code;
    visit.route = &route_of(chance.below(1000));
    visit.status = status_of(chance, *visit.route, incident);
    std::string line = request_line(chance, visit, incident);
    if (bad) {
        break_line(chance, visit, now_ms, line);
        lines.requests += line + "\n";
        return;
    }
    line += '\n';
    lines.requests += line;
    kept_[number % kept_lines] = std::move(line);
    if (visit.route->path == "/checkout" && visit.status == 201) {
        lines.orders += order_line(chance, visit);
        lines.order_count += 1;
    }
    if (visit.route->path == "/checkout" && number % traced_every == 0)
        append_trace(chance, visit, now_ms - age_ms, incident, lines);
    const bool is_logged =
        visit.route->method == "POST" || (visit.status >= 400 && visit.route->path != "/wp-login.php");
    if (is_logged && !late) lines.app_log += app_log_line(chance, visit);
}

std::string demo_countries() {
    std::string rows;
    for (const Country& country : countries)
        rows += json_object({{"code", country.code}, {"name", country.name}, {"region", country.region}}) + '\n';
    return rows;
}

std::vector<std::string> demo_statements() {
    return {
        R"(CREATE STREAM IF NOT EXISTS requests (
  event_id TEXT, visitor TEXT, country TEXT, method TEXT, path TEXT,
  status INTEGER NOT NULL CHECK (status BETWEEN 100 AND 599),
  bytes INTEGER CHECK (bytes >= 0), duration_ms REAL,
  ts TIMESTAMP FROM '$.timestamp',
  EVENT TIME ts DELAY 5s IDLE AFTER 30s,
  DEDUP KEY (event_id) WITHIN 1h
) PARTITIONS 4 BY visitor RETAIN 6h ON ERROR DEAD LETTER)",
        R"(CREATE STREAM IF NOT EXISTS orders (
  order_id TEXT, request_id TEXT, visitor TEXT, country TEXT,
  items INTEGER, total_cents INTEGER NOT NULL,
  ts TIMESTAMP FROM '$.timestamp',
  EVENT TIME ts DELAY 5s IDLE AFTER 30s,
  DEDUP KEY (order_id) WITHIN 1h
) PARTITIONS 2 BY visitor RETAIN 6h ON ERROR DEAD LETTER)",
        R"(CREATE STREAM IF NOT EXISTS app_log (
  time TIMESTAMP, level INTEGER, service TEXT, msg TEXT, request_id TEXT,
  EVENT TIME time,
  DEDUP KEY (request_id) WITHIN 1h
) RETAIN 6h)",
        R"(CREATE MATERIALIZED VIEW IF NOT EXISTS requests_1m AS
  SELECT window_start, status, count(*) AS n, sum(bytes) AS bytes, avg(duration_ms) AS avg_ms,
         max(duration_ms) AS max_ms
  FROM TUMBLE(requests, 1m) GROUP BY window_start, status LATENESS 30s)",
        R"(CREATE MATERIALIZED VIEW IF NOT EXISTS paths_10m AS
  SELECT window_start, path, count(*) AS n, count(DISTINCT visitor) AS visitors
  FROM TUMBLE(requests, 10m) GROUP BY window_start, path LATENESS 1h)",
        R"(CREATE MATERIALIZED VIEW IF NOT EXISTS top_paths AS
  SELECT path, sum(n) AS requests FROM paths_10m GROUP BY path ORDER BY requests DESC LIMIT 10)",
        R"(CREATE MATERIALIZED VIEW IF NOT EXISTS revenue_1m AS
  SELECT window_start, country, count(*) AS orders, sum(total_cents) AS cents
  FROM TUMBLE(orders, 1m) GROUP BY window_start, country LATENESS 1h)",
        R"(CREATE MATERIALIZED VIEW IF NOT EXISTS visits AS
  SELECT window_start, window_end, visitor, count(*) AS n, first(path) AS entry_path, last(path) AS exit_path
  FROM SESSION(requests, 1m) GROUP BY window_start, visitor LATENESS 30m KEEP 1h)",
        "CREATE TABLE IF NOT EXISTS countries (code TEXT PRIMARY KEY, name TEXT, region TEXT)",
        R"(CREATE MATERIALIZED VIEW IF NOT EXISTS regions_1m AS
  SELECT window_start, c.region AS region, count(*) AS orders, sum(total_cents) AS cents
  FROM TUMBLE(orders, 1m) o LEFT JOIN countries FOR SYSTEM_TIME AS OF PROCTIME() c ON c.code = o.country
  GROUP BY window_start, c.region LATENESS 1h)",
        R"(CREATE ALERT IF NOT EXISTS checkout_fails AS
  SELECT sum(n) AS errors FROM requests_1m WHERE status = 503 AND window_start > ago('1m') HAVING sum(n) > 20)"};
}

}  // namespace weir::cli
