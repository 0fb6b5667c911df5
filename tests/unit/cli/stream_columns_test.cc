#include "cli/produce/stream_columns.h"

#include "capture.h"
#include "fake_server.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::cli {
namespace {

TEST_CASE("the columns of a declared stream are known, and those of others are none") {
    const auto columns = parse_stream_columns(
        R"({"columns":[{"name":"n","type":"INTEGER","path":"$.a.n"}],"settings":{"undeclared":false}})");
    REQUIRE(columns);
    REQUIRE(columns.value().size() == 1);
    CHECK(columns.value()[0].name == "n");
    CHECK(columns.value()[0].type == record::ColumnType::integer);
    CHECK(columns.value()[0].path.size() == 2);
    const auto undeclared = parse_stream_columns(
        R"({"columns":[{"name":"key","type":"TEXT","path":"$.key"}],"settings":{"undeclared":true}})");
    CHECK(undeclared.value().empty());
    CHECK(parse_stream_columns(R"({"columns":[{"name":"n","type":"ANY","path":"$.n"}]})"));
    CHECK_FALSE(parse_stream_columns("{}"));
    CHECK_FALSE(parse_stream_columns(R"({"columns":[{"name":"n","type":"WHAT","path":"$.n"}]})"));
}

TEST_CASE("a server that is not ready is asked again") {
    int asked = 0;
    test::FakeServer server([&](const test::FakeRequest&) {
        test::FakeReply reply;
        reply.status = ++asked == 1 ? 503 : 404;
        reply.body =
            asked == 1 ? R"({"code":"recovering","detail":"wait"})" : R"({"code":"not_found","detail":"none"})";
        return reply;
    });
    test::Capture capture;
    Client client(server.choice());
    Problem problem;
    const auto columns = stream_columns(capture.console, client, "s", 30'000, problem);
    REQUIRE(columns);
    CHECK(columns->empty());
    CHECK(asked == 2);
}

}  // namespace
}  // namespace weir::cli
