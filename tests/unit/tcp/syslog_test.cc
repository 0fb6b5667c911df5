#include "tcp/detail/syslog.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::tcp {
namespace {

void becomes(std::string_view message, const std::string& members, bool is_truncated = false) {
    std::string out;
    append_syslog_event(message, {"", "now"}, is_truncated, out);
    CHECK(out == '{' + members + "}\n");
}

TEST_CASE("RFC 5424: header, structured data and message") {
    const std::string head = R"("timestamp":"now","facility":"kern","severity":"emerg",)";
    becomes("<165>1 2026-03-01T05:14:15.000003-07:00 web1 shop 8710 ORDER - \xEF\xBB\xBFpaid\n",
            R"("timestamp":"2026-03-01T05:14:15.000003-07:00","facility":"local4","severity":"notice",)"
            R"("host":"web1","app":"shop","procid":"8710","msgid":"ORDER","message":"paid")");
    becomes("<0>1 - - - - - -", head + R"("message":"")");
    becomes(R"(<0>1 - - - - - [b@1 ip="1" ip="2" q="\"\]\\\n]"][a] text)",
            head + R"("structured_data":{"a":{},"b@1":{"ip":["1","2"],"q":"\"]\\\\n]"}},"message":"text")");
    becomes(R"(<0>1 - - - - - [a x="open)", head + R"("message":"[a x=\"open")");
    becomes("<0>1 - - - - - -5 degrees", head + R"("message":"-5 degrees")");
    becomes("<0>1 of 5 disks has failed today", head + R"("message":"1 of 5 disks has failed today")");
}

TEST_CASE("RFC 3164: a time without year and zone is kept as text") {
    const std::string head = R"("timestamp":"now","local_time":"Oct  1 22:14:15","facility":"auth","severity":"crit",)";
    becomes("<34>Oct  1 22:14:15 web1 su[12]: failed: twice",
            head + R"("host":"web1","app":"su","procid":"12","message":"failed: twice")");
    becomes("<34>Oct  1 22:14:15 web1 su[12] failed",
            head + R"("host":"web1","app":"su","procid":"12","message":"failed")");
    becomes("<34>Oct  1 22:14:15 su: failed", head + R"("app":"su","message":"failed")");
    becomes("<34>Oct  1 22:14:15 fd00::1 no tag here", head + R"("host":"fd00::1","message":"no tag here")");
    becomes(
        "<191>2026-03-01T05:14:15+01:00 web1 cron: ran",
        R"("timestamp":"2026-03-01T05:14:15+01:00","facility":"local7","severity":"debug","host":"web1","app":"cron","message":"ran")");
    becomes("<14>error: no header",
            R"("timestamp":"now","facility":"user","severity":"info","message":"error: no header")");
}

TEST_CASE("What is not syslog, or not UTF-8, loses nothing") {
    for (const std::string text : {"plain", "<192>x", "<>x", "<1", "<-1>x", "<1234>x"})
        becomes(text, R"("timestamp":"now","message":")" + text + '"');
    becomes("caf\xe9!", "\"timestamp\":\"now\",\"message\":\"caf\xc3\xa9!\",\"encoding\":\"latin1\"");
    becomes("caf\xc3", R"("timestamp":"now","message":"caf","truncated":true)", true);
    becomes("süß\xe2\x82", R"("timestamp":"now","message":"süß","truncated":true)");
    becomes("caf\xe9", R"("timestamp":"now","message":"café","encoding":"latin1")");
    std::string out;
    append_syslog_event("\r\n", {}, false, out);
    CHECK(out.empty());
}

}  // namespace
}  // namespace weir::tcp
