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
    becomes(R"(<0>1 - - - - [a x="1"  y="2" ] text)",
            head + R"("structured_data":{"a":{"x":"1","y":"2"}},"message":"text")");
    becomes("<0>1 - - - - - [main ] text", head + R"("message":"[main ] text")");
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

// "time|host|app|message", where a time with a zone begins with @.
void reads(std::string_view header, std::string_view want) {
    const Fields fields = parse_header(header);
    const std::string time = fields.timestamp.empty() ? fields.local_time : '@' + fields.timestamp;
    CHECK(time + '|' + std::string(fields.host) + '|' + std::string(fields.app) + '|' + std::string(fields.message) ==
          want);
}

TEST_CASE("Only a plausible name is a host or an app") {
    reads(R"(Dec 20 09:20:01 app-1 {"status": 502})", R"(Dec 20 09:20:01|app-1||{"status": 502})");
    reads(R"(Dec 20 09:20:01 {"status": 502})", R"(Dec 20 09:20:01|||{"status": 502})");
    reads("Dec 20 09:20:01 web1 level=error: x", "Dec 20 09:20:01|web1||level=error: x");
    reads("Dec 20 09:20:01 web1 502: bad gateway", "Dec 20 09:20:01|web1||502: bad gateway");
    reads("Dec 20 09:20:01 web1 <b>x</b>: y", "Dec 20 09:20:01|web1||<b>x</b>: y");
    reads("Dec 20 09:20:01 [warn] slow", "Dec 20 09:20:01|||[warn] slow");
    reads("Dec 20 09:20:01 a=1 b=2", "Dec 20 09:20:01|||a=1 b=2");
    reads("Dec 20 09:20:01 12:00:01,5 x", "Dec 20 09:20:01|||12:00:01,5 x");
    reads("Dec 20 09:20:01 started", "Dec 20 09:20:01|||started");
    reads("Dec 20 09:20:01 10.0.0.1 postfix/smtpd[7]: x", "Dec 20 09:20:01|10.0.0.1|postfix/smtpd|x");
    reads("Dec 20 09:20:01 web1 (root): x", "Dec 20 09:20:01|web1|(root)|x");
    reads("Dec 20 09:20:01 2001:db8::1 su: x", "Dec 20 09:20:01|2001:db8::1|su|x");
    reads("Dec 20 09:20:01 web1 482913570264[7]: x", "Dec 20 09:20:01|web1|482913570264|x");
    reads("Dec 20 09:20:01 ROOT: x", "Dec 20 09:20:01||ROOT|x");
    reads(R"(1 2026-01-05T09:20:01Z web1 {"a": 1, "b": 2})", R"(@2026-01-05T09:20:01Z|web1||{"a": 1, "b": 2})");
}

TEST_CASE("The usual variants of a time are read") {
    for (const std::string time : {"Jan 5 09:20:01", "Jan 05 09:20:01", "JAN  5 9:20:01", "Jan 5 09:20:01.123",
                                   "Jan  5 2026 09:20:01", "Jan 5 09:20:01 2026", "2026 Jan 5 09:20:01",
                                   "Jan 5 09:20:01 UTC", "2026-01-05T09:20:01", "2026-01-05 09:20:01,5"}) {
        reads(time + " web1 su: x", time + "|web1|su|x");
        reads(' ' + time + " web1 su: x", time + "|web1|su|x");
    }
    for (const std::string time :
         {"2026-01-05T09:20:01.5+0100", "2026-01-05T09:20:01,5+01", "2026-01-05 09:20:01.5+01:00"}) {
        reads(time + " web1 su: x", "@2026-01-05T09:20:01.5+01:00|web1|su|x");
        reads("1 " + time + " web1 su - - - x", "@2026-01-05T09:20:01.5+01:00|web1|su|x");
    }
    reads("2026-13-05T09:20:01Z web1 su: x", "|||2026-13-05T09:20:01Z web1 su: x");
    reads("0 2026-01-05T09:20:01Z web1 su - - - x", "@2026-01-05T09:20:01Z|web1|su|x");
    reads("0 - 1 at half time today", "|||0 - 1 at half time today");
    reads("May 5 people come", "|||May 5 people come");
}

TEST_CASE("Cisco's origin-id and FortiGate's devname give the host") {
    becomes("<189>41: core-1: *Mar  1 18:46:11.123 CET: %SYS-5-CONFIG_I: Configured",
            R"("timestamp":"now","local_time":"*Mar  1 18:46:11.123 CET","facility":"local7","severity":"notice",)"
            R"("host":"core-1","msgid":"SYS-5-CONFIG_I","sequence":"41","message":"%SYS-5-CONFIG_I: Configured")");
    reads("41: 10.0.0.1: 000123: Mar 1 18:46:11: %A-5-B: x", "Mar 1 18:46:11|10.0.0.1||%A-5-B: x");
    reads("41: Mar 1 18:46:11: %A-5-B: x", "Mar 1 18:46:11|||%A-5-B: x");
    reads("41: core-1: 1d02h: %A-5-B: x", "1d02h|core-1||%A-5-B: x");
    reads("41: core-1: Mar 1 18:46:11: ICMP: echo", "Mar 1 18:46:11|core-1||ICMP: echo");
    reads("core-1: %A-5-B: x", "|core-1||%A-5-B: x");
    reads(": 2026 Jan 5 09:20:01 UTC: %A-5-B: x", "2026 Jan 5 09:20:01 UTC|||%A-5-B: x");
    reads("Jan 05 2026 09:20:01 fw1 : %ASA-6-302013: x", "Jan 05 2026 09:20:01|fw1||%ASA-6-302013: x");
    reads("404: missing: /a", "|||404: missing: /a");

    const auto fortigate = [](const std::string& pairs, const std::string& want) { reads(pairs, want + "||" + pairs); };
    fortigate(R"(date=2026-01-05 time=09:20:01 devname="FG-1" msg="a devname=x" tz="+0100")",
              "@2026-01-05T09:20:01+01:00|FG-1");
    fortigate("date=2026-01-05,time=09:20:01,devname=FG-1,level=notice", "2026-01-05 09:20:01|FG-1");
    fortigate("date=2026-01-05 time=09:20:01 level=notice", "|");
    reads("Jan 5 09:20:01 logver=7 devname=FG-1", "Jan 5 09:20:01|FG-1||logver=7 devname=FG-1");
}

TEST_CASE("What is not syslog, or not UTF-8, loses nothing") {
    for (const std::string text : {"plain", "<192>x", "<>x", "<1", "<-1>x", "<1234>x"})
        becomes(text, R"("timestamp":"now","message":")" + text + '"');
    becomes("caf\xe9!", "\"timestamp\":\"now\",\"message\":\"caf\xe9!\"");
    becomes("caf\xc3", R"("timestamp":"now","message":"caf","truncated":true)", true);
    becomes("süß\xe2\x82", R"("timestamp":"now","message":"süß","truncated":true)");
    becomes("caf\xe9", "\"timestamp\":\"now\",\"message\":\"caf\xe9\"");
    std::string out;
    append_syslog_event("\r\n", {}, false, out);
    CHECK(out.empty());
}

}  // namespace
}  // namespace weir::tcp
