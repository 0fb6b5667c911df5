#include "cli/client/status.h"

#include "capture.h"
#include "fake_server.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <unistd.h>

namespace weir::cli {
namespace {

test::FakeReply answer(const test::FakeRequest& request) {
    test::FakeReply reply;
    if (request.target == "/readyz") {
        reply.body = "ok";
    } else if (request.target.starts_with("/v1/streams?")) {
        reply.body =
            R"({"streams":[{"name":"a","partitions":4,"counters":{"stored":10,"duplicate":1}},{"name":"b","partitions":1,"counters":{"stored":5}}]})";
    } else if (request.target == "/v1/streams/a") {
        reply.body = R"({"name":"a","partitions":[{"partition":0,"end_offset":7}],"settings":{"retain":"7d"}})";
    } else if (request.body == "SHOW HEALTH" || request.body == "SHOW CONDITIONS") {
        reply.body = R"({"columns":[{"name":"name"}],"rows":[]})";
    } else if (request.target == "/v1/sql") {
        reply.body = R"({"columns":[{"name":"name"},{"name":"state"}],"rows":[["v","live"]]})";
    } else {
        reply.status = 404;
        reply.body = R"({"code":"not_found","detail":"no stream"})";
    }
    return reply;
}

TEST_CASE("streams as a table") {
    test::FakeServer server(answer);
    test::Capture capture;
    Client client(server.choice());
    CHECK(run_stream_list(capture.console, client, "", OutputFormat::table) == Exit::ok);
    CHECK(capture.out() ==
          "name  partitions  stored  duplicate\n"
          "----  ----------  ------  ---------\n"
          "a              4      10          1\n"
          "b              1       5       NULL\n");
    test::Capture narrow;
    narrow.console.out_is_terminal = true;
    narrow.console.width = 30;
    CHECK(run_stream_list(narrow.console, client, "", OutputFormat::table) == Exit::ok);
    CHECK(narrow.out().starts_with("name  partitions  stored\n    duplicate\n"));
}

TEST_CASE("no stream with that prefix is not the same as no stream") {
    test::FakeServer server([](const test::FakeRequest&) {
        test::FakeReply reply;
        reply.body = R"({"streams":[]})";
        return reply;
    });
    test::Capture capture;
    Client client(server.choice());
    CHECK(run_stream_list(capture.console, client, "zzz", OutputFormat::table) == Exit::ok);
    CHECK(capture.err() == "no stream name starts with \"zzz\"\n");
    test::Capture none;
    CHECK(run_stream_list(none.console, client, "", OutputFormat::table) == Exit::ok);
    CHECK(none.err().starts_with("there are no streams yet"));
}

TEST_CASE("one stream, and none of that name") {
    test::FakeServer server(answer);
    test::Capture capture;
    Client client(server.choice());
    CHECK(run_stream_info(capture.console, client, "a", OutputFormat::table) == Exit::ok);
    CHECK(capture.out() ==
          "name             a\nsettings.retain  7d\n\npartitions\npartition  end_offset\n---------  ----------\n       "
          " 0           7\n");
    CHECK(run_stream_info(capture.console, client, "zz", OutputFormat::table) == Exit::not_found);
    test::Capture narrow;
    narrow.console.out_is_terminal = true;
    narrow.console.width = 20;
    CHECK(run_stream_info(narrow.console, client, "a", OutputFormat::table) == Exit::ok);
    CHECK(
        narrow.out().ends_with("\npartition\n    end_offset\n---------\n    ----------\n        0\n             7\n"));
    test::Capture csv;
    CHECK(run_stream_info(csv.console, client, "a", OutputFormat::csv) == Exit::ok);
    CHECK(csv.out() ==
          "member,value\nname,a\npartitions.0.partition,0\npartitions.0.end_offset,7\nsettings.retain,7d\n");
}

TEST_CASE("one event: its bytes and nothing else") {
    std::string target;
    test::FakeServer server([&](const test::FakeRequest& request) {
        target = request.target;
        test::FakeReply reply;
        reply.body = R"({"z": 1.0,"a":1712238412889623552,"a":2})";
        return reply;
    });
    test::Capture capture;
    Client client(server.choice());
    CHECK(run_stream_event(capture.console, client, "a.b", "3:41") == Exit::ok);
    CHECK(target == "/v1/streams/a.b/event?partition=3&offset=41");
    CHECK(capture.out() == R"({"z": 1.0,"a":1712238412889623552,"a":2})");
    capture.console.out_is_terminal = true;
    CHECK(run_stream_event(capture.console, client, "a", "7") == Exit::ok);
    CHECK(target == "/v1/streams/a/event?partition=7&offset=");
    CHECK(capture.out().ends_with("}\n"));
}

TEST_CASE("status is healthy, for people and programs") {
    test::FakeServer server(answer);
    test::Capture capture;
    Client client(server.choice());
    int stop[2];
    REQUIRE(pipe(stop) == 0);
    REQUIRE(write(stop[1], "x", 1) == 1);  // do not wait for the second over which rates are measured
    CHECK(run_status(capture.console, client, OutputFormat::table, stop[0]) == Exit::ok);
    CHECK(capture.out().find("ready   2 streams   1 view\ningest 0 ev/s") != std::string::npos);
    test::Capture json;
    CHECK(run_status(json.console, client, OutputFormat::json, stop[0]) == Exit::ok);
    CHECK(json.out().find("\"ready\":true") != std::string::npos);
    CHECK(json.out().ends_with("\"views\":[{\"name\":\"v\",\"state\":\"live\"}]}\n"));
    test::Capture lines;
    CHECK(run_status(lines.console, client, OutputFormat::ndjson, stop[0]) == Exit::ok);
    CHECK(std::ranges::count(lines.out(), '\n') == 1);
    test::Capture csv;
    CHECK(run_status(csv.console, client, OutputFormat::csv, stop[0]) == Exit::ok);
    CHECK(csv.out() == "server,ready,reason,stored_per_s,duplicate_per_s,dead_lettered_per_s,streams,views\n" +
                           server.url() + ",true,,0.0,0.0,,2,1\n");
    close(stop[0]);
    close(stop[1]);
}

TEST_CASE("status names failing connectors and firing alerts, if the server tells them") {
    for (const int status : {200, 403}) {
        test::FakeServer server([status](const test::FakeRequest& request) {
            test::FakeReply reply = answer(request);
            const std::string connectors = R"({"columns":[{"name":"name"},{"name":"state"},{"name":"error"}],"rows":)";
            if (request.body == "SHOW SOURCES") {
                reply.body = connectors + R"([["in","retrying","no folder"],["idle","paused",null]]})";
            } else if (request.body == "SHOW SINKS") {
                reply.body = connectors + R"([["fine","running",null],["out","stopped",null]]})";
            } else if (request.body == "SHOW CONDITIONS") {
                reply.body = R"({"columns":[{"name":"name"},{"name":"object"},{"name":"message"}],
                    "rows":[["rows",null,"n=1\nn=2"],["long",null,")" +
                             std::string(161, 'x') + R"("],
                    ["sys.connector_failing","in","again"],["sys.dead_letters","a","\u001b"],
                    ["sys.dead_letters","b","many"]]})";
            } else {
                return reply;
            }
            reply.status = status;
            return reply;
        });
        Client client(server.choice());
        int stop[2];
        REQUIRE(pipe(stop) == 0);
        REQUIRE(write(stop[1], "x", 1) == 1);
        test::Capture table, json;
        CHECK(run_status(table.console, client, OutputFormat::table, stop[0]) == Exit::ok);
        CHECK(run_status(json.console, client, OutputFormat::json, stop[0]) == Exit::ok);
        const std::string lines =
            "source in is retrying: no folder\nsink out has stopped\n"
            "alert rows is firing: n=1 ...\nalert long is firing: " +
            std::string(160, 'x') + " ...\nalert sys.dead_letters for a is firing: " + printable("\x1b") +
            "\nand 1 more: see SHOW CONDITIONS in weir sql\n";
        INFO(table.out() << json.out());
        CHECK(table.out().find(" ev/s\n" + (status == 200 ? lines : "") + "\nname ") != std::string::npos);
        CHECK(table.err().empty());
        const char* const last =
            R"({"kind":"alert","name":"sys.dead_letters","object":"b","state":"firing","message":"many"}],)";
        CHECK(json.out().find(status == 200 ? last : R"("faults":null,)") != std::string::npos);
        close(stop[0]);
        close(stop[1]);
    }
}

TEST_CASE("status counts the streams that the list has no place for") {
    for (const bool is_told : {true, false}) {
        test::FakeServer server([&](const test::FakeRequest& request) {
            test::FakeReply reply = answer(request);
            if (request.target.starts_with("/v1/streams?"))
                reply.body = R"({"streams":[{"name":"a","counters":{"stored":10}}],"next":"a"})";
            if (request.body == "SELECT count(*) FROM sys.streams") {
                reply.status = is_told ? 200 : 503;
                reply.body = R"({"columns":[{"name":"n"}],"rows":[[10234]]})";
            }
            return reply;
        });
        Client client(server.choice());
        int stop[2];
        REQUIRE(pipe(stop) == 0);
        REQUIRE(write(stop[1], "x", 1) == 1);
        test::Capture table, csv;
        CHECK(run_status(table.console, client, OutputFormat::table, stop[0]) == Exit::ok);
        CHECK(table.out().find(is_told ? "   10,234 streams   " : "   1 or more streams   ") != std::string::npos);
        CHECK(run_status(csv.console, client, OutputFormat::csv, stop[0]) == Exit::ok);
        CHECK(csv.out().ends_with(is_told ? ",10234,1\n" : ",,1\n"));
        close(stop[0]);
        close(stop[1]);
    }
}

TEST_CASE("status of a server that is not ready is 1, of none 3") {
    ServerChoice choice;
    test::Capture capture;
    int stop[2];
    REQUIRE(pipe(stop) == 0);
    REQUIRE(write(stop[1], "x", 1) == 1);
    {
        test::FakeServer server([](const test::FakeRequest&) {
            test::FakeReply reply;
            reply.status = 503;
            reply.body = R"({"code":"recovering","detail":"replaying"})";
            return reply;
        });
        choice = server.choice();
        Client client(choice);
        CHECK(run_status(capture.console, client, OutputFormat::table, stop[0]) == Exit::failed);
        CHECK(capture.out().find("not ready: replaying") != std::string::npos);
    }
    Client client(choice);
    CHECK(run_status(capture.console, client, OutputFormat::table, stop[0]) == Exit::unreachable);
    close(stop[0]);
    close(stop[1]);
}

TEST_CASE("status at an address with a wrong path is no node that is not ready") {
    test::FakeServer server([](const test::FakeRequest& request) {
        test::FakeReply reply;
        reply.status = 404;
        reply.body = R"({"code":"not_found","detail":"there is nothing at )" + request.target + "\"}";
        return reply;
    });
    ServerChoice choice = server.choice();
    choice.address.prefix = "/zzz";
    Client client(choice);
    test::Capture capture;
    CHECK(run_status(capture.console, client, OutputFormat::table, -1) == Exit::not_found);
    CHECK(capture.out().empty());
    CHECK(capture.err() == "error: there is nothing at /zzz/v1/streams?limit=1\n");
}

TEST_CASE("lists of streams in the shapes that there may be") {
    CHECK(parse_stream_list(R"([{"name":"a"}])"));
    CHECK(parse_stream_list(R"({"streams":[]})").value().rows.empty());
    for (const char* body : {"", "1", "{}", "[1]"})
        CHECK_FALSE(parse_stream_list(body));
}

}  // namespace
}  // namespace weir::cli
