// A key that a scan evaluates once for each bucket of time, or on whole vectors, has the values that SQLite gives it.
#include "base/prng.h"
#include "both_paths.h"
#include "record/subtypes.h"
#include "record/time.h"

#include <catch2/catch_test_macros.hpp>

#include <string>
#include <vector>

using namespace weir;
using namespace weir::query;
using namespace weir::query::test;

namespace {

// The times lie around clock changes, around 1970 and near the ends of the calendar.
struct GrainWorld {
    GrainWorld() {
        const auto stream = shard.add_stream(
            5,
            "CREATE STREAM e (ts TIMESTAMP, us TIMESTAMP(6) EXACT, n INTEGER, r REAL, t TEXT, doc JSON) PARTITIONS 1");
        std::vector<TestEvent> events;
        for (const char* const text :
             {"1970-01-01T00:00:00Z", "1969-12-31T18:30:00Z", "2026-03-29T01:00:00Z", "2026-10-25T01:00:00Z",
              "2026-04-04T15:00:00Z", "2024-02-29T18:15:00Z", "1972-01-07T00:44:30Z", "1893-03-31T23:06:32Z",
              "2006-04-02T03:31:00Z", "1980-01-01T00:00:00Z", "9999-01-01T00:00:00Z", "0001-01-01T00:00:00Z",
              "2400-01-01T00:00:00Z"}) {
            for (const std::int64_t distance_us : {-3'600'000'001LL, -300'000'000LL, -1'000LL, -1LL, 0LL, 1LL,
                                                   999'999LL, 59'999'999LL, 1'800'000'000LL, 3'599'999'999LL}) {
                const std::int64_t us = *record::parse_time(text) * 1000 + distance_us;
                const std::string time = record::format_microseconds(us);
                events.push_back(
                    {1,
                     concat(R"({"ts":")", time, R"(","us":")", time, R"(","n":)",
                            pick({"null", "0", "1", "-3", "7", "9007199254740993", concat(prng.below(1'000))}),
                            ",\"r\":", pick({"null", "0.0", "-0.0", "1.0", "2.5", "-2.5", "0.49999999999999994", "7"}),
                            ",\"t\":", pick({"null", "\"a\"", "\"b\"", "\"10\""}), R"(,"doc":{"x":)",
                            pick({"null", "1", "1.0", "\"2\"", "3.5", "\"no\""}), "}}")});
            }
        }
        events.push_back({1, "{}"});
        shard.entry(*stream, 1, {{0, events}});
        shard.commit();
    }

    std::string pick(const std::vector<std::string>& choices) { return choices[prng.below(choices.size())]; }
    std::string zone() {
        return pick({"'Asia/Kolkata'", "'Asia/Kathmandu'", "'Europe/Berlin'", "'Australia/Lord_Howe'",
                     "'Africa/Monrovia'", "'America/St_Johns'", "'UTC'"});
    }
    std::string length() {
        return pick({"'1 day'", "'2 hours'", "'30 minutes'", "'7 seconds'", "'250 ms'", "'5 minutes'", "'1 week'"});
    }
    std::string clock() {
        std::string time = pick({"ts", "ts", "us"});
        for (std::uint64_t steps = prng.below(3); steps > 0; --steps)
            time = "(" + time +
                   pick({" + INTERVAL " + length(), " - INTERVAL " + length(), " + INTERVAL '1 month'",
                         " AT TIME ZONE " + zone()}) +
                   ")";
        return time;
    }
    std::string key() {
        const std::string time = clock(), seconds = pick({"1", "7", "60", "300", "86400"});
        const std::string unit = pick({"'second'", "'minute'", "'hour'", "'day'", "'week'", "'month'", "'year'"});
        return pick(
            {"date_trunc(" + unit + ", " + time + ")", "date_trunc(" + unit + ", " + time + ", " + zone() + ")",
             "date_bin(" + length() + ", " + time + pick({", '2001-01-01')", ", '1960-01-01 00:00:03')"}),
             "time_bucket(" + length() + ", " + time + ")", time + "::date",
             "floor(extract(" + pick({"epoch", "second"}) + " FROM " + time + ") / " + seconds + ") * " + seconds,
             "extract(epoch FROM " + time + ")::bigint / " + seconds, "epoch_ms(" + time + ") / 60000",
             "extract(" + pick({"isoyear", "dow", "hour", "minute", "second", "epoch"}) + " FROM " + time + ")",
             "to_char(" + time + pick({", 'YYYY-MM-DD')", ", 'HH24:MI')", ", 'Dy SSSS')", ", 'ss.ms')", ", 'FF2')"}),
             "strftime(" + pick({"'%Y-%m'", "'%b %-d %R'", "'%s'", "'%f'", "'%H%%M'", "'%T'"}) + ", " + time + ")",
             pick({"date(", "datetime(", "unixepoch(", "strftime('%H:%M', "}) + time +
                 pick({")", ", 'start of month')", ", '+90 minutes')", ", '-1 month', 'weekday 1')",
                       ", '-1.5 seconds')", ", '+7 seconds', 'start of day')"})});
    }

    SmallShard shard;
    Prng prng{3};
};

BothPaths::Answers grouped_by(BothPaths& both, const std::string& key) {
    INFO(key);
    BothPaths::Answers answers = both.run("SELECT " + key + ", count(*), sum(epoch_ms(us)) FROM e GROUP BY 1");
    if (answers.plain.starts_with("error: "))
        CHECK(answers.pushed.ends_with(answers.plain.substr(7)));
    else
        CHECK(answers.pushed == answers.plain);
    return answers;
}

}  // namespace

TEST_CASE("time grain: each spelling has the longest grain that divides an hour") {
    GrainWorld world;
    BothPaths both(world.shard);
    const auto has_grain = [&both](const std::string& key, std::int64_t want_ms) {
        INFO(key);
        CHECK(grouped_by(both, key).grain_ms == want_ms);
    };
    constexpr std::int64_t hour_ms = 3'600'000;
    has_grain("to_char(ts, 'YYYY-MM-DD')", hour_ms);
    has_grain("to_char(ts, 'HH24:MI')", 60'000);
    has_grain("to_char(ts, 'SS.MS')", 1);
    has_grain("to_char(us, 'YYYY-MM')", hour_ms * 1000);
    has_grain("date_trunc('month', ts)", hour_ms);
    has_grain("floor(extract(epoch FROM ts) / 300) * 300", 300'000);
    has_grain("floor(extract(epoch FROM us) / 300) * 300", 300'000'000);
    has_grain("date_bin('5 minutes', ts, '2001-01-01')", 300'000);
    has_grain("date_bin('5 minutes', ts, '2001-01-01 00:01:00')", 60'000);
    has_grain("date_trunc('hour', ts + INTERVAL '2 hours')", hour_ms);
    has_grain("date_trunc('hour', ts - INTERVAL '90 minutes')", hour_ms / 2);
    has_grain("date_trunc('week', ts + INTERVAL '1 day') - INTERVAL '1 day'", hour_ms);
    has_grain("date_trunc('day', ts AT TIME ZONE 'Asia/Kolkata')", hour_ms / 2);
    has_grain("to_char(us AT TIME ZONE 'America/New_York', 'YYYY-MM-DD')", hour_ms * 1000);
    has_grain("date_trunc('day', ts, 'America/St_Johns')", 60'000);  // its clocks changed at 00:01
    has_grain("date((ts - INTERVAL '20000 days') AT TIME ZONE 'Africa/Monrovia')", 1000);
    has_grain("extract(isoyear FROM ts)", hour_ms);
    has_grain("strftime('%b %Y', ts)", hour_ms);
    has_grain("date(ts, 'start of month')", hour_ms);
    has_grain("floor(extract(second FROM ts) / 30)", 30'000);
    has_grain("floor(extract(second FROM ts) / 45)", 15'000);
    // As the PostgreSQL port writes them.
    has_grain("floor(date_part('epoch', ts) * 1.0 / 300)", 300'000);
    has_grain("floor(CAST(date_part('epoch', ts) AS REAL) / 300)", 300'000);
    has_grain("date_trunc('day', max(ts + INTERVAL '20 minutes', ts AT TIME ZONE 'Europe/Berlin'))", hour_ms / 3);
    has_grain("ts::date", hour_ms);
    has_grain("to_char(ts + INTERVAL '400 days', 'YYYY999999999999999')", hour_ms);  // beyond 9999 it is a number
    // These do not step at the starts of buckets.
    has_grain("epoch_ms(ts) / 60000", 1);
    has_grain("extract(epoch FROM ts)::bigint", 1);
    has_grain("ceil(extract(epoch FROM ts) / 300) + 1", 1);
    has_grain("ts + INTERVAL '1 hour'", 1);
}

TEST_CASE("time grain: generated keys, with zones, clock changes and times before 1970") {
    GrainWorld world;
    BothPaths both(world.shard);
    int coarse = 0;
    for (int i = 0; i < 300; ++i)
        coarse += grouped_by(both, world.key()).grain_ms > 1 ? 1 : 0;
    CHECK(coarse > 150);
}

TEST_CASE("vector forms: greatest, least, rounding to an INTEGER, sqrt and ln") {
    GrainWorld world;
    BothPaths both(world.shard);
    for (const char* const key :
         {"greatest(n, 1)", "least(n, r)", "greatest(r, n, 1)", "least(r, -r)", "greatest(n)", "least(t, 'ab')",
          "greatest(doc->>'x', n)", "least(n, NULL)", "r::bigint", "(n * r)::bigint", "(doc->>'x')::bigint",
          "(r * 1e19)::bigint", "sqrt(n)", "sqrt(r)", "ln(n)", "ln(r)", "ln(doc->>'x')", "sqrt(t)"})
        CHECK_FALSE(grouped_by(both, key).pushed.empty());
}
