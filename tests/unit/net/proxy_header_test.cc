#include "net/proxy_header.h"

#include <catch2/catch_test_macros.hpp>

#include <string>

namespace weir::net {
namespace {

using namespace std::string_literals;

// The client, "proxy" for a header without one, or the error.
void names(const std::string& header, const std::string& want) {
    const Result<ProxyHeader> parsed = parse_proxy_header(header + "data");
    INFO(header);
    if (!parsed) {
        CHECK(parsed.error().detail.starts_with("the PROXY protocol header " + want));
        return;
    }
    CHECK((parsed.value().client ? parsed.value().client->host_port().text() : "proxy") == want);
    CHECK(parsed.value().size == header.size());
    CHECK(begins_proxy_header(header.substr(0, proxy_opening_bytes)));
    for (std::size_t size = 0; size < header.size(); ++size)
        CHECK(parse_proxy_header(header.substr(0, size)).value().size == 0);
}

TEST_CASE("A PROXY header of version 1") {
    names("PROXY TCP4 192.0.2.7 10.0.0.1 4000 514\r\n", "192.0.2.7:4000");
    names("PROXY TCP6 fd00::7 ::1 65535 514\r\n", "[fd00::7]:65535");
    names("PROXY UNKNOWN\r\n", "proxy");
    names("PROXY UNKNOWN ::1 ::1 1 2\r\n", "proxy");
    for (const char* rest : {"", "TCP4", "TCP5 ::1 ::1 1 2", "TCP4 web1 ::1 1 2", "TCP6 ::1 ::1 65536 2",
                             "TCP6 ::1 ::1 1", "TCP6 ::1 ::1 1 2 3"})
        names("PROXY "s + rest + "\r\n", "is not PROXY TCP4 or TCP6");
    names("PROXY UNKNOWN\n", "does not end with CR LF");
    names("PROXY " + std::string(101, 'x'), "does not end with CR LF");
    names("<13>PROXY", "is missing");
    CHECK_FALSE(begins_proxy_header("PROXY server is down"));
}

TEST_CASE("A PROXY header of version 2") {
    const std::string start = "\r\n\r\n\0\r\nQUIT\n"s, ipv4 = "\xc0\0\x02\x07\x0a\0\0\x01\x0f\xa0\x02\x02"s;
    names(start + "\x21\x11\0\x0c"s + ipv4, "192.0.2.7:4000");
    names(start + "\x21\x11\0\x10"s + ipv4 + "\x04\0\x01\n"s, "192.0.2.7:4000");  // with an option
    names(start + "\x21\x21\0\x24\xfd"s + std::string(14, '\0') + '\7' + std::string(16, '\0') + "\0\x50\0\0"s,
          "[fd00::7]:80");
    names(start + "\x20\0\0\0"s, "proxy");
    names(start + "\x20\x11\0\x0c"s + ipv4, "proxy");
    names(start + "\x21\x31\0\x02xy"s, "proxy");
    names(start + "\x31\x11\0\0"s, "has an unknown version");
    names(start + "\x21\x21\0\x0c"s + ipv4, "is too short");
    names(start + "\x21\x11\xff\xff"s, "is longer than 4 KiB");
}

}  // namespace
}  // namespace weir::net
