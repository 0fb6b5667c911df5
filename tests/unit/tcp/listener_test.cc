#include "tcp/listener.h"

#include "support/ok.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::tcp {
namespace {

os::SocketAddress address_of(const char* host) {
    os::SocketAddress address;
    REQUIRE(os::parse_literal({host, 1}, address));
    return address;
}

TEST_CASE("A network contains the addresses that share its prefix") {
    const auto f = [](const char* network, const char* host, bool want) {
        INFO(network << " " << host);
        CHECK(test::ok(Network::parse(network)).contains(address_of(host)) == want);
    };
    f("10.0.0.0/8", "10.255.255.255", true);
    f("10.0.0.0/8", "11.0.0.0", false);
    f("10.0.0.0/8", "::ffff:10.1.2.3", true);
    f("10.0.0.0/8", "::a01:203", false);
    f("172.16.0.0/12", "172.31.0.1", true);
    f("172.16.0.0/12", "172.32.0.1", false);
    f("10.0.0.1", "10.0.0.1", true);
    f("10.0.0.1", "10.0.0.2", false);
    f("0.0.0.0/0", "192.0.2.1", true);
    f("0.0.0.0/0", "fd00::1", false);
    f("::/0", "192.0.2.1", true);
    f("fd00::/8", "fd12::1", true);
    f("fd00::/8", "fe00::1", false);
    for (const char* wrong : {"", "/8", "10.0.0.0/", "10.0.0.0/33", "10.0.0.0/-1", "10.0.0.0/8x", "10/8", "10.0.0.1/8",
                              "::/129", "localhost"})
        CHECK_FALSE(Network::parse(wrong));
}

TEST_CASE("An IPv4 sender has the same text on an IPv6 socket") {
    CHECK(source_text(address_of("::ffff:10.1.2.3")) == "10.1.2.3");
    CHECK(source_text(address_of("fd00::1")) == "fd00::1");
}

}  // namespace
}  // namespace weir::tcp
