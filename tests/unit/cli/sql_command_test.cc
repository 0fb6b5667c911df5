#include "cli/shell/sql_command.h"

#include "capture.h"
#include "fake_server.h"
#include "support/temp_dir.h"

#include <catch2/catch_test_macros.hpp>

#include <cstdio>
#include <fstream>

namespace weir::cli {
namespace {

test::FakeReply reply_to(const test::FakeRequest& request) {
    test::FakeReply reply;
    if (request.body.find("bad") != std::string::npos) {
        reply.status = 400;
        reply.body = R"({"code":"sql_error","detail":"no such column: bad","position":9})";
    } else if (request.target.find("?format=") != std::string::npos) {
        const bool is_csv = request.target == "/v1/sql?format=csv";
        reply.headers = is_csv ? "Content-Type: text/csv; charset=utf-8; header=present\r\n"
                               : "Content-Type: application/x-ndjson\r\n";
        if (request.body.find("many") != std::string::npos) reply.headers += "x-truncated: true\r\n";
        if (request.body.find("CREATE") == std::string::npos) reply.body = is_csv ? "n\n42\n" : "{\"n\":42}\n";
    } else if (request.body.find("CREATE") != std::string::npos) {
        reply.body = R"({"columns":[],"rows":[],"truncated":false,"applied_index":"0:3","elapsed_ms":4.2})";
    } else {
        const bool is_cut = request.body.find("many") != std::string::npos;
        reply.body = R"({"columns":[{"name":"n","type":"INTEGER"}],"rows":[[42]],"truncated":)" +
                     std::string(is_cut ? "true" : "false") +
                     R"(,"applied_index":"0:9","elapsed_ms":1})"
                     "\n";
    }
    return reply;
}

struct RanSql {
    Exit exit;
    std::string out;
    std::string err;
    std::vector<test::FakeRequest> seen;
};

RanSql ran_sql(SqlOptions options) {
    test::FakeServer server(reply_to);
    test::Capture capture;
    Client client(server.choice());
    const Exit exit = run_sql(capture.console, client, options);
    return {exit, capture.out(), capture.err(), server.seen()};
}

TEST_CASE("one statement as a table, JSON, NDJSON and CSV") {
    RanSql table = ran_sql({.statement = "SELECT n FROM x;"});
    CHECK(table.exit == Exit::ok);
    CHECK(table.out == " n\n--\n42\n");
    CHECK(table.err == "1 row in 1.0 ms\n");
    CHECK(table.seen[0].target == "/v1/sql");
    RanSql json = ran_sql({.statement = "SELECT n FROM x", .format = OutputFormat::json});
    CHECK(json.out == reply_to({}).body);  // the server's own bytes
    CHECK(json.err.empty());
    CHECK(ran_sql({.statement = "SELECT n", .format = OutputFormat::ndjson}).out == "{\"n\":42}\n");
    CHECK(ran_sql({.statement = "SELECT n", .format = OutputFormat::csv}).out == "n\n42\n");
}

TEST_CASE("a result with more rows than were returned is a partial success and says so") {
    for (const OutputFormat format :
         {OutputFormat::table, OutputFormat::json, OutputFormat::ndjson, OutputFormat::csv}) {
        const RanSql cut = ran_sql({.statement = "SELECT many", .format = format});
        CHECK(cut.exit == Exit::partial);
        CHECK(cut.err.find("--max-rows N raises the limit") != std::string::npos);
        CHECK(ran_sql({.statement = "SELECT n", .format = format}).err.find("--max-rows") == std::string::npos);
        // The statements behind it run, and the script as a whole is not complete.
        CHECK(ran_sql({.statement = "SELECT many; SELECT n", .format = format}).exit == Exit::partial);
    }
}

TEST_CASE("a result that lacks acknowledged events is a partial success and says so") {
    test::FakeServer server([&](const test::FakeRequest& request) {
        test::FakeReply reply = reply_to(request);
        reply.headers += "X-Behind: true\r\nX-Warning: the result misses the most recent events\r\n";
        return reply;
    });
    test::Capture capture;
    Client client(server.choice());
    CHECK(run_sql(capture.console, client, {.statement = "SELECT n", .format = OutputFormat::csv}) == Exit::partial);
    CHECK(capture.err().find("misses the most recent events") != std::string::npos);
}

TEST_CASE("a script runs statement by statement and stops at the first error") {
    const RanSql good = ran_sql(
        {.statement = "CREATE STREAM x (a TEXT); SELECT n FROM x; SELECT n FROM x", .format = OutputFormat::json});
    CHECK(good.exit == Exit::ok);
    CHECK(good.seen.size() == 3);
    CHECK(good.out.front() == '[');
    CHECK(good.out.ends_with("]\n"));

    const RanSql broken = ran_sql({.statement = "SELECT n;\n\nSELECT n,\n  bad FROM x;\nSELECT n"});
    CHECK(broken.exit == Exit::failed);
    CHECK(broken.seen.size() == 2);
    CHECK(broken.err.find("error: no such column: bad\n  3 | SELECT n,\n") != std::string::npos);
    const RanSql json = ran_sql({.statement = "SELECT bad", .format = OutputFormat::json});
    CHECK(json.out ==
          "{\"error\":{\"code\":\"sql_error\",\"status\":400,\"detail\":\"no such column: bad\",\"position\":9}}\n");
    const std::string first = reply_to({}).body;
    CHECK(ran_sql({.statement = "SELECT n; SELECT bad; SELECT n", .format = OutputFormat::json}).out ==
          "[" + first.substr(0, first.size() - 1) + ",\n" + json.out.substr(0, json.out.size() - 1) + "]\n");
}

TEST_CASE("a script in another encoding than UTF-8 or UTF-16 is refused, for it would ask for other texts") {
    const weir::test::TempDir dir;
    const std::string path = dir.path() + "/latin1.sql";
    std::ofstream(path, std::ios::binary) << "SELECT 'Z\xfcrich'";
    const Result<std::string> read = read_script(path);
    REQUIRE_FALSE(read);
    CHECK(read.error().detail == path + ": the script is not UTF-8; save it as UTF-8");
}

// An answer to a streamed question, its rows in one chunk, and what follows.
RanSql ran_streamed(const std::string& rows, const std::string& rest, bool on_terminal = false,
                    const std::string& type = "application/x-ndjson", OutputFormat format = OutputFormat::ndjson) {
    char size[20];
    std::snprintf(size, sizeof size, "%zx", rows.size());
    test::FakeServer server([&](const test::FakeRequest&) {
        test::FakeReply reply;
        reply.bytes = "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nContent-Type: " + type +
                      "\r\nTransfer-Encoding: chunked\r\n\r\n" + size + "\r\n" + rows + "\r\n" + rest;
        reply.hang_up_after = true;
        reply.pieces = 7;
        return reply;
    });
    test::Capture capture;
    capture.console.out_is_terminal = on_terminal;
    capture.console.width = 100;
    Client client(server.choice());
    const Exit exit = run_sql(capture.console, client, {.statement = "SELECT n", .format = format});
    return {exit, capture.out(), capture.err(), server.seen()};
}

TEST_CASE("on a terminal a column that is alone runs on, and others are cut") {
    const std::string text = "x: nothing is final yet; " + std::string(100, '.') + " send an event";
    const auto on_terminal = [&](const std::string& names, const std::string& row) {
        const std::string body = "{\"columns\":[" + names + "],\"rows\":[[" + row + "]],\"truncated\":false}";
        return ran_streamed(body, "0\r\n\r\n", true, "application/json", OutputFormat::table).out;
    };
    CHECK(on_terminal(R"({"name":"plan"})", '"' + text + '"') == "plan\n" + std::string(80, '-') + "\n" + text + "\n");
    CHECK(on_terminal(R"({"name":"plan"},{"name":"n"})", '"' + text + "\",7") ==
          "plan" + std::string(78, ' ') + "n\n" + std::string(80, '-') + "  -\n" + text.substr(0, 79) + "…  7\n");
    CHECK(on_terminal(R"({"name":"plan"},{"name":"since"})", '"' + text + "\",\"2026-12-21T22:52:31.037Z\"")
              .ends_with("…\n    2026-12-21T22:52:31.037Z\n"));
}

TEST_CASE("NDJSON is passed on as it comes, and what is said behind it is heard") {
    const std::string rows = "{\"n\":1}\n{\"n\":\"\x7f\"}\n";
    const RanSql whole = ran_streamed(rows, "2\r\n{}\r\n0\r\nX-Applied-Index: 0:3\r\nX-Truncated: false\r\n\r\n");
    CHECK(whole.exit == Exit::ok);
    CHECK(whole.out == rows + "{}");
    CHECK(whole.err.empty());
    const RanSql cut = ran_streamed(rows, "0\r\nX-Truncated: true\r\n\r\n");
    CHECK(cut.exit == Exit::partial);
    CHECK(cut.err == "the result has more rows than were returned; --max-rows N raises the limit\n");
    CHECK(ran_streamed(rows, "0\r\n\r\n", true).out == "{\"n\":1}\n{\"n\":\"\\x7f\"}\n");
}

TEST_CASE("a streamed result that breaks off is told and no success") {
    for (const char* rest : {"", "0\r\n", "0\r\nX-Truncated: false\r\n", "5\r\n{\"n", "nonsense\r\n"}) {
        INFO(rest);
        const RanSql broken = ran_streamed("{\"n\":1}\n", rest);
        CHECK(broken.exit == Exit::timeout);
        CHECK(broken.out.starts_with("{\"n\":1}\n"));
        CHECK(broken.err.find("the result is incomplete") != std::string::npos);
    }
    const RanSql other = ran_streamed("<html>", "0\r\n\r\n", false, "text/html");
    CHECK(other.exit == Exit::failed);
    CHECK(other.out.empty());
    CHECK(other.err.find("is not weir") != std::string::npos);
}

TEST_CASE("a JSON document that breaks off is not closed, wherever that is") {
    const std::string whole = reply_to({}).body;
    auto ran = [](const std::string& came, const std::string& rest) {
        return ran_streamed(came, rest, false, "application/json", OutputFormat::json);
    };
    CHECK(ran(whole, "0\r\n\r\n").out == whole);
    const std::size_t head_end = whole.find(']');  // of the columns
    for (std::size_t size = 1; size <= whole.size(); ++size) {
        const RanSql broken = ran(whole.substr(0, size), "");
        INFO(broken.out);
        CHECK(broken.exit == Exit::timeout);
        CHECK(broken.err.find("the result is incomplete") != std::string::npos);
        if (size <= head_end) CHECK(broken.out.starts_with("{\"error\":"));
        if (size > head_end) CHECK(whole.substr(0, whole.rfind(']')).starts_with(broken.out));
        if (size > whole.rfind(']')) CHECK(broken.out.ends_with("[[42]"));
    }
}

TEST_CASE("scripts and errors with rows for programs") {
    const RanSql broken = ran_sql(
        {.statement = "CREATE STREAM x (a TEXT); SELECT n;\nSELECT bad; SELECT n", .format = OutputFormat::ndjson});
    CHECK(broken.exit == Exit::failed);
    CHECK(broken.out == "{\"n\":42}\n");
    CHECK(broken.seen.size() == 3);
    CHECK(broken.err.starts_with("error: no such column: bad\n  2 | SELECT bad\n"));
}

TEST_CASE("options travel in the body") {
    SqlOptions options{.statement = "x"};
    CHECK(sql_request("SELECT '\"'", options) == R"({"query":"SELECT '\"'"})");
    options.min_index = "0:17";
    options.timeout_ms = 30'000;
    options.rows_max = 5;
    CHECK(sql_request("SELECT 1", options) ==
          R"({"query":"SELECT 1","min_index":"0:17","timeout_ms":30000,"max_rows":5})");
}

TEST_CASE("nothing to run, and no such file") {
    CHECK(ran_sql({.statement = " ; -- nothing\n"}).exit == Exit::usage);
    CHECK(ran_sql({.file = "/nonexistent.sql"}).exit == Exit::usage);
}

}  // namespace
}  // namespace weir::cli
