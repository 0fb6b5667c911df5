#include "alert/detail/disk_trend.h"

#include "alert/detail/built_in.h"
#include "base/limits.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <cmath>
#include <functional>
#include <memory>

namespace weir::alert {
namespace {

// A disk of 1,000 GiB with one stream, which is measured every hour.
struct FillingDisk {
    static constexpr double gib = 1 << 30;
    static constexpr std::int64_t hour_ms = 3'600'000, day_ms = 24 * hour_ms, start_ms = 1'800'000'000'000;

    record::Stream stream;
    DiskTrend trend;
    std::int64_t hours = 0, oldest_ms = start_ms;
    double stream_gib = 0, other_gib = 0;

    FillingDisk() {
        stream.name = "clicks";
        stream.retain_ms = record::retain_forever_ms;
    }
    double free_bytes() const { return (1000 - stream_gib - other_gib) * gib + limits::disk_reserve_bytes; }
    void pass(std::int64_t days, const std::function<void()>& each_hour) {
        for (const std::int64_t end = hours + 24 * days; hours < end;) {
            ++hours;
            each_hour();
            const auto bytes = static_cast<std::int64_t>(stream_gib * gib);
            trend.add({start_ms + hours * hour_ms,
                       static_cast<std::int64_t>(free_bytes()),
                       {{7, bytes, oldest_ms, bytes, "stream", "clicks"}}});
        }
    }
    void grow(std::int64_t days, double gib_a_day) {
        pass(days, [this, gib_a_day] { stream_gib += gib_a_day / 24; });
    }
    DiskForecast forecast() const {
        return trend.forecast(free_bytes(), std::uint64_t{1000} << 30,
                              [this](std::int64_t) { return std::make_shared<const record::Stream>(stream); });
    }
    long days_left() const { return std::lround(forecast().days_left.value_or(-1)); }
    // Returns the text of sys.disk_space, or "".
    std::string alert(bool is_firing = false) const {
        Health health;
        health.free_bytes.emplace_back(0, free_bytes());
        health.disk_forecast = forecast();
        State state;
        if (is_firing) state.instances["n1"] = {};
        const Findings found = find_built_in("sys.disk_space")->check(health, state);
        return found && !found->empty() ? found->front().text : "";
    }
};

TEST_CASE("a disk that fills steadily alerts two weeks ahead, with a RETAIN that ends the alert") {
    FillingDisk disk;
    disk.grow(1, 10);
    CHECK_FALSE(disk.forecast().bytes_per_day);
    disk.grow(83, 10);
    CHECK(disk.days_left() == 16);
    CHECK(disk.alert().empty());
    CHECK_FALSE(disk.alert(true).empty());
    disk.grow(2, 10);
    CHECK(disk.days_left() == 14);
    CHECK(
        disk.alert().ends_with("Growing: stream clicks (10.0 GiB a day). To keep only what fits, run: ALTER STREAM "
                               "clicks SET RETAIN 90d"));
    CHECK(disk.trend.size() < 100);
    disk.stream.retain_ms = 90 * FillingDisk::day_ms;
    CHECK(disk.days_left() == -1);
    CHECK(disk.alert(true).empty());
}

TEST_CASE("the advice for a disk is a statement that the stream accepts") {
    FillingDisk disk;
    disk.grow(31, 31);
    CHECK(disk.forecast().advice == "ALTER STREAM clicks SET RETAIN 30d");
    disk.stream.schema.dedup_within_ms = 60 * FillingDisk::day_ms;
    CHECK(disk.forecast().advice == "ALTER STREAM clicks SET MIN 30d");
    disk.stream.schema.dedup_within_ms = 0;
    disk.stream.retain_min_ms = 100 * FillingDisk::day_ms;
    CHECK(disk.forecast().advice == "ALTER STREAM clicks SET MIN 30d");
    disk.stream.is_protected = true;
    CHECK(disk.forecast().advice.empty());
    CHECK(disk.days_left() == 1);
}

TEST_CASE("a stream fills a disk only as far as its RETAIN, MAX and MIN let it") {
    FillingDisk disk;
    disk.grow(4, 100);
    CHECK(disk.days_left() == 6);
    disk.stream.retain_ms = 11 * FillingDisk::day_ms;
    CHECK(disk.days_left() == 6);
    disk.stream.retain_ms = 7 * FillingDisk::day_ms;
    CHECK(disk.days_left() == -1);
    disk.stream.retain_ms = record::retain_forever_ms;
    disk.stream.retain_bytes = std::int64_t{900} << 30;
    CHECK(disk.days_left() == -1);
    disk.stream.retain_bytes = -1;
    disk.stream.retain_min_ms = 7 * FillingDisk::day_ms;
    CHECK(disk.days_left() == -1);
}

TEST_CASE("rising traffic fills a disk in spite of RETAIN") {
    FillingDisk disk;
    disk.stream.retain_ms = 7 * FillingDisk::day_ms;
    disk.stream_gib = 700;
    disk.pass(20, [&disk] {
        disk.stream_gib += 10.0 / 24;
        disk.oldest_ms = FillingDisk::start_ms + disk.hours * FillingDisk::hour_ms - disk.stream.retain_ms;
    });
    CHECK(disk.days_left() == 10);
}

TEST_CASE("one import is no trend for a disk, but a weekly one is, and so are other files") {
    FillingDisk once, weekly, others;
    once.pass(5, [&once] { once.stream_gib += once.hours == 100 ? 900 : 0; });
    CHECK(once.days_left() == -1);
    weekly.pass(80, [&weekly] { weekly.stream_gib += weekly.hours % (7 * 24) == 0 ? 70 : 0; });
    CHECK(std::abs(weekly.days_left() - 23) <= 1);
    others.pass(9, [&others] { others.other_gib += 100.0 / 24; });
    CHECK(others.days_left() == 1);
    CHECK(others.forecast().growing.at(0).name == "other files");
    CHECK(others.forecast().advice.empty());
}

TEST_CASE("a disk's trend survives a restart, damage and a clock that goes back") {
    FillingDisk disk;
    disk.grow(50, 10);
    std::string stored = disk.trend.encode();
    disk.trend = DiskTrend::decode(stored);
    CHECK(disk.days_left() == 50);
    CHECK(disk.trend.encode() == stored);
    CHECK_FALSE(disk.trend.wants_sample(FillingDisk::start_ms + disk.hours * FillingDisk::hour_ms + 1));
    stored[40] ^= 1;
    CHECK(DiskTrend::decode(stored).size() == 0);
    CHECK(DiskTrend::decode("").size() == 0);
    disk.hours = -100;
    disk.grow(2, 10);
    CHECK(disk.days_left() == 48);
}

}  // namespace
}  // namespace weir::alert
