#include "cli/port_holder.h"

#include "fake_server.h"

#include <catch2/catch_test_macros.hpp>

#include <string>
#include <unistd.h>

namespace weir::cli {
namespace {

TEST_CASE("a port's holder is told by name and process, where it stands in the way") {
    std::string port;
    const std::string me = " (pid " + std::to_string(::getpid()) + ")";
    {
        const test::FakeServer server([](const test::FakeRequest&) { return test::FakeReply(); });
        port = server.url().substr(server.url().rfind(':'));
        CHECK(port_holder("127.0.0.1" + port).ends_with(me));
        CHECK(port_holder("localhost" + port).ends_with(me));
        CHECK(port_holder("0.0.0.0" + port).ends_with(me));
        // Another program may have them.
        CHECK_FALSE(port_holder("127.0.0.2" + port).ends_with(me));
        CHECK_FALSE(port_holder("[::1]" + port).ends_with(me));
    }
    CHECK_FALSE(port_holder("127.0.0.1" + port).ends_with(me));
    CHECK(port_holder("nonsense").empty());
}

}  // namespace
}  // namespace weir::cli
