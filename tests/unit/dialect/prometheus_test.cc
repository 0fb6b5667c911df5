#include "dialect/prometheus.h"

#include "pushed.h"

#include <catch2/catch_test_macros.hpp>

#include <bit>
#include <cmath>

namespace weir::dialect::test {
namespace {

std::string double_at(std::uint32_t number, double value) {
    std::string out;
    protobuf::Writer(out).real(number, value);
    return out;
}

std::string events_of_series(const std::string& series) {
    return shown_without_ids(read_prometheus(bytes_at(1, series), 10'000));
}

std::string event_of_metric(std::string_view members) {
    return concat(R"({"timestamp":"1970-01-01T00:00:00.000000000Z",)", members,
                  R"(,"event_type":"m","scope":"prometheus","attributes":{}})", '\n');
}

TEST_CASE("prometheus: a counter has the same event whatever the order of its labels") {
    const std::string name = label_at(1, "__name__", "m_total"), job = label_at(1, "job", "shop");
    const std::string path = label_at(1, "path", "\""), sample = bytes_at(2, double_at(1, 7) + varint_at(2, 1500));
    CHECK(events_of_series(name + job + path + sample) ==
          R"({"timestamp":"1970-01-01T00:00:01.500000000Z","value":7.0,"type":"sum","temporality":"cumulative",)"
          R"("monotonic":true,"event_type":"m_total","scope":"prometheus","key":"shop",)"
          R"("attributes":{"job":"shop","path":"\""}})"
          "\n");
    CHECK(shown(read_prometheus(bytes_at(1, name + job + path + sample), 1000)) ==
          shown(read_prometheus(bytes_at(1, sample + path + label_at(1, "empty", "") + job + name), 1000)));
    CHECK(shown(read_prometheus(bytes_at(1, name + sample), 100)) == "too_large");
}

TEST_CASE("prometheus: only a finite number is a value") {
    const auto f = [](const std::string& sample) {
        return events_of_series(label_at(1, "__name__", "m") + bytes_at(2, sample));
    };
    CHECK(f("") == event_of_metric(R"("value":0.0,"type":"gauge")"));
    CHECK(f(double_at(1, std::nan(""))) == event_of_metric(R"("non_finite":"NaN","type":"gauge")"));
    CHECK(f(double_at(1, -HUGE_VAL)) == event_of_metric(R"("non_finite":"-Infinity","type":"gauge")"));
    CHECK(f(double_at(1, std::bit_cast<double>(0x7ff0000000000002))) == event_of_metric(R"("flags":1,"type":"gauge")"));
    for (const std::string& bad : {varint_at(1, 7), varint_at(2, 1'700'000'000'000'000), std::string("\x09")})
        CHECK(f(bad) == only_dead(bad));
}

TEST_CASE("prometheus: the spans of a native histogram become one array") {
    const auto f = [](const std::string& histogram) {
        return events_of_series(label_at(1, "__name__", "m") + bytes_at(4, histogram));
    };
    const auto span = [](std::uint32_t number, std::int64_t gap, std::uint64_t length) {
        return bytes_at(number, varint_at(1, to_zigzag(gap)) + varint_at(2, length));
    };
    const std::string deltas = bytes_at(12, "\x04\x01\x04");
    CHECK(f(varint_at(1, 9) + double_at(3, 2.5) + varint_at(4, 6) + varint_at(6, 1) + span(11, -1, 2) + span(11, 2, 1) +
            deltas + span(8, 1, 1) + double_at(10, 2)) ==
          event_of_metric(R"("count":9,"sum":2.5,"scale":3,"zero_count":1,"zero_threshold":0,)"
                          R"("positive":{"offset":-2,"bucket_counts":[2.0,1.0,0,0,3.0]},)"
                          R"("negative":{"offset":0,"bucket_counts":[2.0]},)"
                          R"("type":"exponentialHistogram","temporality":"cumulative")"));
    for (const std::string& bad : {span(11, 0, 2), span(11, 0, 4), span(11, 0, 2) + span(11, -1, 1),
                                   span(11, 0, 2) + span(11, 65'534, 1), span(11, 0, 3) + varint_at(4, to_zigzag(-53))})
        CHECK(f(bad + deltas) == only_dead(bad + deltas));
}

TEST_CASE("prometheus: broken series and requests are dead letters") {
    const std::string name = label_at(1, "__name__", "m"), sample = bytes_at(2, "");
    for (const std::string& bad : {sample, name + name + sample, name + label_at(1, "", "x"), name + "\x12\x05"})
        CHECK(events_of_series(bad) == only_dead(bad));
    for (const std::string& bad : {bytes_at(1, name + sample) + "\x0a\x05", bytes_at(5, ""), varint_at(1, 1)})
        CHECK(shown(read_prometheus(bad, 1000)) == only_dead(bad));
    CHECK(shown(read_prometheus(bytes_at(3, bytes_at(2, "metadata")), 1000)).empty());
}

}  // namespace
}  // namespace weir::dialect::test
