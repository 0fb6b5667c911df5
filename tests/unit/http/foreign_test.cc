#include "fakes.h"

#include <catch2/catch_test_macros.hpp>

using namespace weir;
using namespace weir::http;
using namespace weir::http::test;

TEST_CASE("foreign senders get a failure in the form that makes them retry") {
    Door door;
    const std::string as_json = "Content-Type: application/json\r\n";
    const std::string actions = "{\"index\":{}}\n{}\n{\"index\":{\"_index\":\"other\"}}\n{}\n";
    const auto f = [&](const std::string& bytes, std::string_view want) {
        const Response r = door.ask(bytes);
        INFO(r.head << r.body);
        CHECK(r.status == 503);
        CHECK_FALSE(r.field("Retry-After").empty());
        CHECK(r.field("Content-Type") == "application/json");
        CHECK(r.body.starts_with(want));
    };
    for (const Errc code : {Errc::overloaded, Errc::disk_full, Errc::timed_out, Errc::io}) {
        door.catalog.shard.reply = [code](const replica::IngestRequest&) {
            replica::IngestOutcome outcome;
            outcome.status = Error{code, "not now"};
            return outcome;
        };
        f(request("POST", "/v1/logs", as_json, R"({"resourceLogs":[{"scopeLogs":[{"logRecords":[{}]}]}]})"),
          R"({"code":14,"message":"not now")");
        f(request("POST", "/write?db=clicks", "", "m v=1"), R"({"code":"unavailable")");
        f(request("POST", "/es/clicks/_bulk", as_json, actions), R"({"error":{"root_cause")");
    }
    const std::string rsyslog = "Content-Type: application/json; charset=utf-8\r\n";
    CHECK(door.ask(request("POST", "/es/clicks/_bulk", rsyslog, actions)).head.empty());
    f(request("POST", "/es/clicks/_bulk", rsyslog + "User-Agent: x\r\n", actions), R"({"error")");
}
