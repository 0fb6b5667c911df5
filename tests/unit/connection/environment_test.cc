#include "connection/environment.h"

#include "connection/http_client.h"

#include <catch2/catch_test_macros.hpp>

#include <map>
#include <optional>
#include <string>

namespace weir::connection {
namespace {

// Returns the proxy's address and login, "direct", or the error.
std::string route_to(const char* origin, std::map<std::string, std::string> variables) {
    const auto proxy =
        proxy_for(parse_origin(origin).value_or(HttpUrl()), [&variables](const char* name) { return variables[name]; });
    if (!proxy) return proxy.error().detail;
    const std::optional<Proxy>& chosen = proxy.value();
    return chosen ? concat(chosen->address.text(), chosen->user, chosen->password) : "direct";
}

TEST_CASE("the scheme chooses the proxy's variable, and a wrong one is not repeated") {
    CHECK(route_to("https://a.example", {{"HTTPS_PROXY", "http://p:3128/"}}) == "p:3128");
    CHECK(route_to("https://a.example", {{"HTTPS_PROXY", "p:1"}, {"https_proxy", "[::1]:2"}}) == "[::1]:2");
    CHECK(route_to("https://a.example", {{"HTTP_PROXY", "p:1"}}) == "direct");
    CHECK(route_to("http://a.example", {{"HTTP_PROXY", "u:a%40@p"}}) == "p:80ua@");
    for (const char* url : {"https://u:hunter2@p:1", "socks5://hunter2:1", "p:hunter2", "p:1/hunter2"})
        CHECK(route_to("https://a.example", {{"HTTPS_PROXY", url}}).starts_with("HTTPS_PROXY must have the form"));
}

TEST_CASE("NO_PROXY takes domains, ports, addresses and networks") {
    const auto is_direct = [](const char* origin, const char* list) {
        return route_to(origin, {{"HTTPS_PROXY", "p:1"}, {"NO_PROXY", list}}) == "direct";
    };
    for (const char* list : {"*", "a.example", "x, .A.example", "*.a.example", "s3.a.example:443", ",example,"})
        CHECK(is_direct("https://s3.a.example", list));
    for (const char* list : {"", ".", "3.a.example", "a.example:80", "s3.a", "10.0.0.0/0"})
        CHECK_FALSE(is_direct("https://s3.a.example", list));
    for (const char* list : {"10.1.2.3", "10.0.0.0/8", "10.1.2.2/31", "10.0.0.1/8", "10.1.2.3:9000"})
        CHECK(is_direct("https://10.1.2.3:9000", list));
    for (const char* list : {"2.3", "10.1.2.0/31", "10.0.0.0/33", "::/0"})
        CHECK_FALSE(is_direct("https://10.1.2.3:9000", list));
    for (const char* list : {"fd00::1", "[fd00::1]", "fd00::/8"})
        CHECK(is_direct("https://[fd00::1]", list));
}

TEST_CASE("Retry-After has seconds or a date, and counts for at most an hour") {
    CHECK(retry_after_ms("2", 0) == 2'000);
    CHECK(retry_after_ms("Thu, 01 Jan 1970 00:00:05 GMT", 1'000) == 4'000);
    CHECK(retry_after_ms("2.5", 0) == 2'500);
    CHECK(retry_after_ms("86400", 0) == 3'600'000);
    for (const char* header : {"", "-1", "soon", "nan"})
        CHECK(retry_after_ms(header, 1'000) == 0);
}

}  // namespace
}  // namespace weir::connection
