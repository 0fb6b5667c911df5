#include "http/detail/routes.h"

#include <catch2/catch_test_macros.hpp>

using namespace weir::http;

TEST_CASE("parse_query") {
    auto f = [](std::string_view text, std::string_view want) {
        const auto read = parse_query(text);
        std::string out;
        if (read)
            for (const auto& [name, value] : read.value())
                out += name + "=" + value + ";";
        CHECK((read ? out : read.error().detail) == want);
    };
    f("", "");
    f("a=1&&b=%20x+y&c&d=1=2&%3D=", "a=1;b= x y;c=;d=1=2;==;");
    // A NUL has its two hex digits: it is the NUL that is refused.
    for (const std::string_view text : {"where=a%00b", "a%00", "a=%", "a=%4", "a=%4g"})
        f(text, "a '%' in the query must be followed by two hex digits other than 00");
}

TEST_CASE("match_route") {
    auto f = [](std::string_view method, std::string_view path, int want, std::string_view parameter,
                std::string_view allow) {
        const Match m = match_route(method, path);
        INFO(method << " " << path);
        CHECK((m.route ? static_cast<int>(m.route->id) : -1) == want);
        CHECK(m.parameter == parameter);
        CHECK(m.allow == allow);
    };
    auto id = [](RouteId r) { return static_cast<int>(r); };
    f("POST", "/v1/streams/clicks/events", id(RouteId::ingest), "clicks", "");
    f("GET", "/v1/streams/clicks/events", id(RouteId::events), "clicks", "");
    f("HEAD", "/v1/streams/clicks/events", id(RouteId::events), "clicks", "");
    f("POST", "/v1/streams/a%2Db/events", id(RouteId::ingest), "a-b", "");
    f("GET", "/v1/streams/clicks", id(RouteId::stream), "clicks", "");
    f("GET", "/v1/streams/clicks/event", id(RouteId::event), "clicks", "");
    f("GET", "/v1/streams/clicks/histogram", id(RouteId::histogram), "clicks", "");
    f("GET", "/v1/streams", id(RouteId::streams), "", "");
    f("GET", "/", id(RouteId::home), "", "");
    f("GET", "/streams", id(RouteId::shell), "", "");
    f("HEAD", "/s/orders/p/3/o/10412", id(RouteId::shell), "", "");
    f("GET", "/assets/0123456789abcdef/app.js", id(RouteId::asset), "", "");
    f("POST", "/sql", -1, "", "GET, HEAD");
    f("GET", "/s", -1, "", "");
    f("GET", "/streamsx", -1, "", "");
    f("PUT", "/v1/streams/clicks/events", -1, "", "POST, GET, HEAD");
    f("GET", "/v1/sql", id(RouteId::get_sql), "", "");
    f("PUT", "/v1/sql", -1, "", "POST, GET, HEAD");
    f("POST", "/livez", -1, "", "GET, HEAD");
    f("TRACE", "/", -1, "", "GET, HEAD");
    f("GET", "/v1/streams/", -1, "", "");
    f("GET", "/v1/streams/a/b", -1, "", "");
    f("POST", "/v1/streams//events", -1, "", "");
    f("POST", "/v1/streams/a/b/events", -1, "", "");
    f("POST", "/v1/streams/%zz/events", -1, "", "");
    f("GET", "/v1/streams/%00", -1, "", "");
    f("GET", "//..%2f..%2fetc/passwd", -1, "", "");
    f("GET", "", -1, "", "");
    f("OPTIONS", "*", -1, "", "");
}

TEST_CASE("a route has a handler if it runs on the pool, and one name in metrics") {
    for (const Route& route : routes) {
        INFO(route.pattern);
        CHECK((route.handler != nullptr) == (route.place == Place::pool));
        for (const Route& other : routes)
            CHECK((route.id == other.id) == (route.name == other.name));
    }
}
