#include "tls/handshake_thread.h"

#include "os/inbox.h"
#include "support/ok.h"

#include <catch2/catch_test_macros.hpp>

#include <chrono>
#include <vector>

namespace weir::tls {
namespace {

TEST_CASE("the thread runs each step of a server's handshake") {
    const ContextPtr context = Context::shared_secret("secret");
    const std::shared_ptr<Session> server = Session::accept(context);
    const auto client = Session::connect(context, "");
    os::Inbox<Result<bool>> results(SIZE_MAX);
    HandshakeThread thread;
    const auto step = [&] {
        thread.submit(server, client->take_output(), [&](Result<bool> done) { results.post(std::move(done)); });
        std::vector<Result<bool>> came;
        results.wait_for(std::chrono::seconds(20));
        results.drain(came);
        REQUIRE(came.size() == 1);
        return test::ok(came[0]);
    };
    CHECK_FALSE(test::ok(client->handshake()));
    CHECK_FALSE(step());
    const std::string reply = server->take_output();
    client->feed(reply);
    CHECK(test::ok(client->handshake()));
    CHECK(step());
}

}  // namespace
}  // namespace weir::tls
