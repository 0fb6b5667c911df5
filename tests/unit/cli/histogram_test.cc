#include "capture.h"
#include "cli/client/status.h"
#include "fake_server.h"

#include <catch2/catch_test_macros.hpp>

#include <string>

namespace weir::cli {
namespace {

constexpr const char* three =
    R"({"stream":"a.b","time":"append","from_ms":1000,"to_ms":4000,"bucket_ms":1000,"buckets":[{"from_ms":1000,"events":2000},{"from_ms":2000,"events":0},{"from_ms":3000,"events":1}],"events":2001,"exact":true,"granularity_ms":0,"untimed":0})";

struct Run {
    Exit exit = Exit::ok;
    std::string out, err, target;
};
Run run(HistogramOptions options, std::string body, int status = 200) {
    Run r;
    test::FakeServer server([&](const test::FakeRequest& request) {
        r.target = request.target;
        test::FakeReply reply;
        reply.status = status;
        reply.body = body;
        return reply;
    });
    test::Capture capture;
    capture.console.width = 55;
    Client client(server.choice());
    options.stream = "a.b";
    r.exit = run_histogram(capture.console, client, options);
    r.out = capture.out();
    r.err = capture.err();
    return r;
}

TEST_CASE("a histogram is bars: what is not nothing is seen") {
    const Run r = run({}, three);
    CHECK(r.exit == Exit::ok);
    CHECK(r.target == "/v1/streams/a.b/histogram?buckets=20");
    CHECK(r.out ==
          "1970-01-01T00:00:01.000Z  2,000  #####################\n"
          "1970-01-01T00:00:02.000Z      0\n"
          "1970-01-01T00:00:03.000Z      1  #\n");
    CHECK(r.err == "2,001 events by arrival time, 1.0 s per line\n");
    const Run odd = run({}, R"({"buckets":[{"from_ms":1,"events":1}],"events":1,"bucket_ms":179990,"untimed":0})");
    CHECK(odd.err == "1 events by arrival time, 2 m 59 s per line\n");
}

TEST_CASE("a histogram for programs, and what it was asked for") {
    HistogramOptions options;
    options.from = "15m";
    options.to = "2025-01-01T00:00:00+01:00";
    options.buckets = 3;
    options.format = OutputFormat::json;
    const Run json = run(options, three);
    CHECK(json.out == std::string(three) + "\n");
    CHECK(json.err.empty());
    CHECK(json.target == "/v1/streams/a.b/histogram?buckets=3&from=15m&to=2025-01-01T00%3A00%3A00%2B01%3A00");
    options.format = OutputFormat::csv;
    CHECK(run(options, three).out.starts_with("from,events\n1970-01-01T00:00:01.000Z,2000\n"));
    options.format = OutputFormat::ndjson;
    CHECK(run(options, three).out.starts_with("{\"from\":\"1970-01-01T00:00:01.000Z\",\"events\":2000}\n"));
}

TEST_CASE("a histogram says where it is not exact, and where there is nothing") {
    const Run rough = run(
        {}, R"({"buckets":[{"from_ms":1,"events":1}],"events":1,"bucket_ms":5,"granularity_ms":60000,"untimed":7})");
    CHECK(rough.err.find("approximate: interpolated between index points up to 1 m 00 s apart") != std::string::npos);
    CHECK(rough.err.find("7 older events are not shown") != std::string::npos);
    CHECK(run({}, R"({"buckets":[]})").err == "no event there\n");
    CHECK(run({}, R"({"buckets":3})").exit == Exit::failed);
    CHECK(run({}, R"({"buckets":[{"from_ms":"x"}]})").exit == Exit::failed);
    CHECK(run({}, R"({"code":"not_found","detail":"there is no stream"})", 404).exit == Exit::not_found);
}

}  // namespace
}  // namespace weir::cli
