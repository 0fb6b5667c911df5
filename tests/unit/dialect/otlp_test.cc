#include "dialect/otlp.h"

#include "base/prng.h"
#include "base/protobuf.h"
#include "record/json_syntax.h"
#include "shown.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>

using namespace weir;
using dialect::OtlpEncoding;
using dialect::Signal;

namespace {

std::string otlp_field(std::uint32_t number, std::string_view bytes) {
    std::string out;
    protobuf::Writer(out).bytes(number, bytes);
    return out;
}

std::string otlp_events(std::string_view body, Signal signal, OtlpEncoding encoding = OtlpEncoding::json) {
    return dialect::test::shown(dialect::read_otlp(body, signal, encoding, 10'000));
}

std::string json_logs(const std::string& records) {
    return R"({"resourceLogs":[{"scopeLogs":[{"logRecords":[)" + records + "]}]}]}";
}

// With its fields in descending order, as the Collector writes them.
std::string protobuf_logs(const std::string& records) {
    const std::string service = otlp_field(2, otlp_field(1, "shop")) + otlp_field(1, "service.name");
    return otlp_field(
        1, otlp_field(2, records + otlp_field(1, otlp_field(1, "lib"))) + otlp_field(1, otlp_field(1, service)));
}

}  // namespace

TEST_CASE("otlp: a log record gets its resource, in whatever order the fields come") {
    std::string log;
    protobuf::Writer out(log);
    out.fixed64(11, 1'700'000'000'000'000'001);
    out.bytes(10, "");
    out.bytes(9, "\x01\xAB");
    out.bytes(99, "from a later version");
    out.bytes(5, otlp_field(1, "a \"b\"\n"));
    out.varint(2, 17);
    CHECK(
        otlp_events(protobuf_logs(otlp_field(2, log) + otlp_field(2, "\x0A\x05")), Signal::logs,
                    OtlpEncoding::protobuf) ==
        R"({"observed_time":"2023-11-14T22:13:20.000000001Z","severity_number":17,"body":"a \"b\"\u000a",)"
        R"("trace_id":"01ab","timestamp":"2023-11-14T22:13:20.000000001Z","level":"ERROR","event_type":"ERROR","scope":"lib",)"
        R"("key":"shop","resource":{"service.name":"shop"}})"
        "\n\ndead 1: \x0A\x05\n");
}

TEST_CASE("otlp: values of every type") {
    const auto f = [](const std::string& value, const std::string& want) {
        CHECK(otlp_events(json_logs("{\"body\":" + value + '}'), Signal::logs) ==
              "{\"body\":" + want + ",\"resource\":{}}\n");
    };
    f("{}", "null");
    f(R"({"stringValue":""})", R"("")");
    f(R"({"string_value":"x","unknown":[{}]})", R"("x")");
    f(R"({"intValue":"-9223372036854775808"})", "-9223372036854775808");
    f(R"({"intValue":0})", "0");
    f(R"({"doubleValue":2})", "2.0");
    f(R"({"doubleValue":"-Infinity"})", R"("-Infinity")");
    f(R"({"bytesValue":"AP8="})", R"("AP8=")");
    f(R"({"arrayValue":{"values":[{"boolValue":false},{"arrayValue":{}},{}]}})", "[false,[],null]");
    f(R"({"kvlistValue":{"values":[{"value":{"intValue":1},"key":"a"},{"key":"b"}]}})", R"({"a":1,"b":null})");
}

TEST_CASE("otlp: keys and values whose sizes take one byte or two, in both orders") {
    for (const std::size_t size : {0U, 125U, 126U, 127U, 128U}) {
        const std::string text(size, 'x');
        const std::string key = otlp_field(1, text), value = otlp_field(2, otlp_field(1, text));
        const std::string want = R"({"attributes":{")" + text + R"(":")" + text + R"("},"scope")";
        for (const std::string& pair : {key + value, value + key}) {
            const std::string body = protobuf_logs(otlp_field(2, otlp_field(6, pair)));
            CHECK(otlp_events(body, Signal::logs, OtlpEncoding::protobuf).starts_with(want));
        }
    }
}

TEST_CASE("otlp: a span") {
    CHECK(otlp_events(R"({"resourceSpans":[{"scopeSpans":[{"spans":[{"traceId":"AB01","spanId":"02","parentSpanId":"",
        "name":"GET /","kind":2,"startTimeUnixNano":"1000000000","endTimeUnixNano":1002500000,"flags":null,
        "status":{"code":2,"message":"no"},"events":[{"name":"e"},{}],"links":[{"spanId":"03"}]}]}]}]})",
                      Signal::traces) ==
          R"({"timestamp":"1970-01-01T00:00:01.000000000Z","end_time":"1970-01-01T00:00:01.002500000Z",)"
          R"("event_type":"GET /","trace_id":"ab01","span_id":"02","kind":"server","status":"error",)"
          R"("status_message":"no","events":[{"name":"e"},{}],"links":[{"span_id":"03"}],"duration_ms":2.5,)"
          R"("event_id":"ab01-02","resource":{}})"
          "\n");
}

TEST_CASE("otlp: each type of metric") {
    const auto f = [](const std::string& metric, const std::string& want) {
        CHECK(otlp_events(R"({"resourceMetrics":[{"scopeMetrics":[{"metrics":[{"name":"m",)" + metric + "}]}]}]}",
                          Signal::metrics) == want + ",\"resource\":{}}\n");
    };
    f(R"("gauge":{"dataPoints":[{"asInt":"0"}]})", R"({"value":0,"event_type":"m","type":"gauge")");
    f(R"("gauge":{"dataPoints":[{}]})", R"({"event_type":"m","type":"gauge")");
    f(R"("unit":"s","sum":{"aggregationTemporality":1,"dataPoints":[{"asDouble":1.5}]})",
      R"({"value":1.5,"event_type":"m","unit":"s","type":"sum","temporality":"delta","monotonic":false)");
    f(R"("histogram":{"dataPoints":[{"count":"3","min":0,"bucketCounts":["1",2],"explicitBounds":[5]}]})",
      R"({"count":3,"min":0.0,"bucket_counts":[1,2],"explicit_bounds":[5.0],"event_type":"m","type":"histogram")");
    f(R"("exponentialHistogram":{"dataPoints":[{"scale":-1,"positive":{"bucketCounts":[4]}}]})",
      R"({"count":0,"scale":-1,"zero_count":0,"positive":{"offset":0,"bucket_counts":[4]},"event_type":"m",)"
      R"("type":"exponentialHistogram")");
    f(R"("summary":{"dataPoints":[{"quantileValues":[{"value":2}]}]})",
      R"({"count":0,"sum":0.0,"quantiles":[{"quantile":0.0,"value":2.0}],"event_type":"m","type":"summary")");
}

TEST_CASE("otlp: what cannot be read is a dead letter") {
    for (const std::string bad : {R"({"traceId":"xy"})", R"({"timeUnixNano":-1})", R"({"attributes":{}})", "{,}"})
        CHECK(otlp_events(json_logs(bad + ",{}"), Signal::logs) == "\n{\"resource\":{}}\ndead 0: " + bad + '\n');
    for (const std::string body : {"[]", "{", "{} x", R"({"resourceSpans":[]})", R"({"resourceLogs":[7]})"})
        CHECK(otlp_events(body, Signal::logs) == "\ndead 0: " + body + '\n');
    CHECK(otlp_events("\x0A\x05", Signal::logs, OtlpEncoding::protobuf) == "\ndead 0: \x0A\x05\n");
    CHECK(otlp_events("{}", Signal::logs).empty());
    CHECK(otlp_events("", Signal::logs, OtlpEncoding::protobuf).empty());

    std::string deep;
    for (int i = 0; i < 100; ++i)
        deep = otlp_field(5, otlp_field(1, deep));
    CHECK(otlp_events(protobuf_logs(otlp_field(2, otlp_field(5, deep))), Signal::logs, OtlpEncoding::protobuf)
              .starts_with("\ndead 0"));
}

TEST_CASE("otlp: a resource that is repeated in many events meets the limit") {
    std::string records;
    for (int i = 0; i < 500; ++i)
        records += otlp_field(2, "");
    CHECK(otlp_events(protobuf_logs(records), Signal::logs, OtlpEncoding::protobuf) == "too_large");
}

TEST_CASE("otlp: damaged bodies give valid JSON or dead letters") {
    const std::string attribute = otlp_field(1, "k") + otlp_field(2, otlp_field(5, otlp_field(1, otlp_field(1, "v"))));
    const std::string json = json_logs(R"({"body":{"arrayValue":{"values":[{"stringValue":"\u00e4"}]}},"flags":1})");
    const std::string binary = protobuf_logs(otlp_field(2, otlp_field(6, attribute) + otlp_field(5, attribute)));
    Prng prng(1);
    for (int round = 0; round < 3000; ++round) {
        const bool is_json = round % 2 == 0;
        std::string body = is_json ? json : binary;
        body[prng.below(body.size())] = body[prng.below(body.size())];
        const auto made = dialect::read_otlp(body, static_cast<Signal>(is_json ? 0 : round % 3),
                                             is_json ? OtlpEncoding::json : OtlpEncoding::protobuf, 10'000);
        REQUIRE(made);
        std::string_view lines = std::string_view(made.value().text).substr(0, made.value().lines_bytes);
        for (std::size_t end = 0; !lines.empty(); lines.remove_prefix(std::min(end + 1, lines.size()))) {
            end = lines.find('\n');
            REQUIRE((end == 0 || record::is_json(lines.substr(0, end))));
        }
    }
}
