#include "cli/client/query_command.h"

#include "capture.h"
#include "fake_server.h"

#include <catch2/catch_test_macros.hpp>

#include <string>

namespace weir::cli {
namespace {

constexpr const char* one =
    R"({"name":"top","sql":"SELECT path,\n  count(*)\nFROM access","description":"what is asked","created_at":"A","updated_at":"B"})";

struct RanQuery {
    Exit exit = Exit::ok;
    std::string out, err;
    std::vector<test::FakeRequest> seen;
};
RanQuery ran_query(const std::function<Exit(const Console&, Client&)>& command, bool is_terminal = false) {
    RanQuery r;
    test::FakeServer server([&](const test::FakeRequest& request) {
        r.seen.push_back(request);
        test::FakeReply reply;
        if (request.target == "/v1/queries") {
            reply.body = std::string("{\"queries\":[") + one + "]}\n";
        } else if (request.target == "/v1/queries/odd") {
            reply.body = R"({"name":"odd","sql":"SELECT '\u001b[2J'"})";
        } else if (request.target.starts_with("/v1/queries/old")) {
            reply.body = R"({"name":"old","sql":"SELECT 1; drop stream m"})";
        } else if (request.target == "/v1/sql") {
            reply.body = R"({"columns":[{"name":"n","type":"INTEGER"}],"rows":[[7]],"truncated":false})";
        } else if (request.target == "/v1/sql?format=csv") {
            reply.headers = "Content-Type: text/csv; charset=utf-8; header=present\r\n";
            reply.body = "n\n7\n";
        } else if (request.target.starts_with("/v1/queries/top")) {
            reply.body = one;
        } else {
            reply.status = 404;
            reply.body = R"({"code":"not_found","detail":"there is no saved query named x"})";
        }
        return reply;
    });
    test::Capture capture;
    capture.console.out_is_terminal = is_terminal;
    Client client(server.choice());
    r.exit = command(capture.console, client);
    r.out = capture.out();
    r.err = capture.err();
    return r;
}

TEST_CASE("saved queries are listed with their SQL on one line") {
    const RanQuery table =
        ran_query([](const Console& c, Client& s) { return run_query_list(c, s, OutputFormat::table); });
    CHECK(table.exit == Exit::ok);
    CHECK(table.out ==
          "name  description    sql\n"
          "----  -------------  ---------------------------------\n"
          "top   what is asked  SELECT path, count(*) FROM access\n");
    const RanQuery lines =
        ran_query([](const Console& c, Client& s) { return run_query_list(c, s, OutputFormat::ndjson); });
    CHECK(lines.out.starts_with("{\"name\":\"top\",\"sql\":\"SELECT path,\\n"));
    const RanQuery json =
        ran_query([](const Console& c, Client& s) { return run_query_list(c, s, OutputFormat::json); });
    CHECK(json.out == std::string("{\"queries\":[") + one + "]}\n");
}

TEST_CASE("a saved query is shown as it was saved, and does nothing to the terminal") {
    const auto show = [](std::string name) {
        return [name](const Console& c, Client& s) { return run_query_show(c, s, name, OutputFormat::table); };
    };
    CHECK(ran_query(show("top")).out == "SELECT path,\n  count(*)\nFROM access\n");
    CHECK(ran_query(show("top"), true).out == "SELECT path,\n  count(*)\nFROM access\n");
    CHECK(ran_query(show("top")).err == "what is asked\n");
    CHECK(ran_query(show("odd")).out == "SELECT '\x1b[2J'\n");
    CHECK(ran_query(show("odd"), true).out == "SELECT '\\x1b[2J'\n");
    CHECK(ran_query(show("none")).exit == Exit::not_found);
}

TEST_CASE("a saved query that an older server kept changes nothing with the key of who runs it") {
    const RanQuery r = ran_query([](const Console& c, Client& s) { return run_query(c, s, "old", {}); });
    CHECK(r.exit == Exit::failed);
    CHECK(r.seen.size() == 1);
    CHECK(r.err ==
          "error: nothing was run, because a saved query must be read-only: drop is not a read-only statement; weir "
          "query show old shows "
          "it\n");
}

TEST_CASE("a query is saved, run and dropped by its name") {
    SqlOptions options;
    options.statement = "SELECT \"1\"";
    const RanQuery saved =
        ran_query([&](const Console& c, Client& s) { return run_query_save(c, s, "top", "why", options); });
    CHECK(saved.exit == Exit::ok);
    REQUIRE(saved.seen.size() == 1);
    CHECK(saved.seen[0].method == "PUT");
    CHECK(saved.seen[0].body == R"({"sql":"SELECT \"1\"","description":"why"})");
    options = {};
    options.format = OutputFormat::csv;
    const RanQuery done = ran_query([&](const Console& c, Client& s) { return run_query(c, s, "top", options); });
    CHECK(done.out == "n\n7\n");
    REQUIRE(done.seen.size() == 2);
    CHECK(done.seen[1].body == R"({"query":"SELECT path,\n  count(*)\nFROM access"})");
    const RanQuery gone = ran_query([](const Console& c, Client& s) { return run_query_remove(c, s, "top"); });
    CHECK(gone.exit == Exit::ok);
    CHECK(gone.seen.at(0).method == "DELETE");
    CHECK(ran_query([&](const Console& c, Client& s) { return run_query(c, s, "none", {}); }).exit == Exit::not_found);
    CHECK(ran_query([](const Console& c, Client& s) { return run_query_remove(c, s, "none"); }).exit ==
          Exit::not_found);
    options.file = "/nowhere/at/all";
    CHECK(ran_query([&](const Console& c, Client& s) { return run_query_save(c, s, "top", "", options); }).exit ==
          Exit::usage);
}

}  // namespace
}  // namespace weir::cli
