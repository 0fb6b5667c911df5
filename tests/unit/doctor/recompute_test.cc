#include "doctor/recompute.h"

#include "support/ok.h"
#include "unit/apply/bench.h"

#include <filesystem>

namespace weir::apply {
namespace {

constexpr std::int64_t origin_ms = 1'700'000'000'000;
constexpr std::int64_t hour_ms = 3'600'000;

// Of the view `view`, as of the last checkpoint.
RecomputedView recomputed(Bench& b, ObjectId view, ObjectId stream) {
    const auto view_bytes = b.state->get(object_key('v', view)).value();
    const auto stream_bytes = b.state->get(object_key('s', stream)).value();
    REQUIRE((view_bytes && stream_bytes));
    const auto view_record = ViewRecord::decode(*view_bytes).value();
    const auto stream_record = StreamRecord::decode(*stream_bytes).value();
    const std::string spill = b.dir.path() + "/spill";
    std::filesystem::create_directory(spill);
    const auto db = b.tables();
    auto found = recompute_view(*b.disk, *db, {b.shard(), spill, view, view_record, stream_record});
    std::filesystem::remove_all(spill);
    INFO((found ? "" : found.error().detail));
    REQUIRE(found.has_value());
    return std::move(found).value();
}

// The stream of stream_sql with further columns and settings of its event time.
std::string altered_sql(const char* columns, const char* times) {
    return "CREATE STREAM s (id TEXT, n INTEGER, ts TIMESTAMP" + std::string(columns) + ", EVENT TIME ts" + times +
           ", DEDUP KEY (id) WITHIN 1h) PARTITIONS 2";
}

TEST_CASE("a view's rows are what its events make, also over restarts; a row that is not is named") {
    Bench b;
    const auto stream = b.make(log::ObjectKind::stream, "s", stream_sql);
    const auto view = b.make(log::ObjectKind::view, "v", view_sql, stream);
    for (int i = 0; i < 20; i++) {
        REQUIRE(b.add({b.batch(stream, i % 2, (i / 2) * 40, 40, origin_ms + i * 20'000)}).has_value());
        if (i == 10) {
            b.checkpoint();
            b.reopen_and_replay();
        }
    }
    b.checkpoint();
    RecomputedView found = recomputed(b, view, stream);
    CHECK(found.why_not.empty());
    CHECK(found.events == 800);
    CHECK(found.rows ==
          static_cast<std::uint64_t>(std::stoi(b.rows("SELECT count(*) FROM \"" + view_table(view) + "\""))));
    CHECK(found.differences == 0);
    CHECK(found.unchecked == 0);
    b.applier.reset();
    const std::string table = "\"" + view_table(view) + "\"";
    REQUIRE(
        b.tables()->exec("UPDATE " + table + " SET c1 = 7 WHERE c0 = (SELECT min(c0) FROM " + table + ")").has_value());
    found = recomputed(b, view, stream);
    CHECK(found.differences == 1);
    REQUIRE(found.told.size() == 1);
    CHECK(found.told[0].starts_with("window_start = 2023-11-14T22:13:00.000Z: c is 7 in the view, "));
    // Keys that no view has do not stop the comparison.
    REQUIRE(b.tables()->exec("INSERT INTO " + table + " VALUES ('x', 1, 2, 3), (x'00', 1, 2, 3)").has_value());
    CHECK(recomputed(b, view, stream).differences == 3);
}

TEST_CASE("of what retention has cut only the windows behind it are compared") {
    Bench b;
    const auto stream = b.make(log::ObjectKind::stream, "s", stream_sql);
    const auto view = b.make(log::ObjectKind::view, "v", view_sql, stream);
    for (int i = 0; i < 4; i++)
        REQUIRE(b.add({b.batch(stream, 0, i * 40, 40, origin_ms + i * 60'000)}).has_value());
    const std::int64_t cut_ms = b.next_append_ms();
    for (int i = 4; i < 8; i++)
        REQUIRE(b.add({b.batch(stream, 0, i * 40, 40, origin_ms + 3 * hour_ms + i * 60'000)}).has_value());
    b.settle();
    REQUIRE(b.add({log::Retain{stream, cut_ms, -1, INT64_MIN}}).has_value());
    b.checkpoint();
    const auto record = StreamRecord::decode(*b.state->get(object_key('s', stream)).value()).value();
    REQUIRE(record.partitions[0].start_offset > 0);
    RecomputedView found = recomputed(b, view, stream);
    CHECK(found.differences == 0);
    CHECK(found.unchecked > 0);
    CHECK(found.rows > 0);
    b.applier.reset();
    const std::string table = "\"" + view_table(view) + "\"";
    const auto spoil = [&](const char* which) {
        REQUIRE(b.tables()
                    ->exec("UPDATE " + table + " SET c1 = 7 WHERE c0 = (SELECT " + which + "(c0) FROM " + table + ")")
                    .has_value());
    };
    spoil("min");
    CHECK(recomputed(b, view, stream).differences == 0);
    spoil("max");
    CHECK(recomputed(b, view, stream).differences == 1);
}

TEST_CASE("a removed event may have been as far ahead as an earlier MAX FUTURE let it be") {
    Bench b;
    const auto stream = b.make(log::ObjectKind::stream, "s", altered_sql("", " MAX FUTURE 1d").c_str());
    const auto view = b.make(log::ObjectKind::view, "v", view_sql, stream);
    REQUIRE(b.add({b.batch(stream, 0, 0, 80, origin_ms)}).has_value());
    const std::int64_t cut_ms = b.next_append_ms();
    REQUIRE(b.add({b.batch(stream, 0, 80, 80, origin_ms + 3 * hour_ms)}).has_value());
    REQUIRE(b.add({b.batch(stream, 0, 160, 80, origin_ms + 3 * hour_ms)}).has_value());
    b.settle();
    REQUIRE(b.add({log::Retain{stream, cut_ms, -1, INT64_MIN}}).has_value());
    REQUIRE(b.add({log::DefineStream{stream, 2, "s", altered_sql("", " MAX FUTURE 1h")}}).has_value());
    b.checkpoint();
    REQUIRE(StreamRecord::decode(*b.state->get(object_key('s', stream)).value()).value().partitions[0].start_offset >
            0);
    const RecomputedView found = recomputed(b, view, stream);
    CHECK(found.rows == 0);
    CHECK(found.unchecked > 0);
}

TEST_CASE("a view of an altered stream is compared, but where DELAY changed under it") {
    Bench b;
    const auto stream = b.make(log::ObjectKind::stream, "s", stream_sql);
    const auto view = b.make(log::ObjectKind::view, "v", view_sql, stream);
    std::uint32_t version = 1;
    const auto alter = [&](const char* columns, const char* times) {
        REQUIRE(b.add({log::DefineStream{stream, ++version, "s", altered_sql(columns, times)}}).has_value());
    };
    REQUIRE(b.add({b.batch(stream, 0, 0, 40, origin_ms + hour_ms)}).has_value());
    alter(", m TEXT", "");
    REQUIRE(b.add({b.batch(stream, 0, 40, 40, origin_ms)}).has_value());  // late
    b.checkpoint();
    b.reopen_and_replay();
    alter(", m TEXT", " MAX FUTURE 2h");
    b.checkpoint();
    RecomputedView found = recomputed(b, view, stream);
    CHECK(found.why_not.empty());
    CHECK(found.events == 80);
    CHECK(found.differences == 0);
    CHECK(found.beside.empty());
    alter(", m TEXT", " DELAY 2h");
    const auto later = b.make(log::ObjectKind::view, "w", view_sql, stream);
    b.make_live();
    alter(", m TEXT, o TEXT", " DELAY 2h");
    b.checkpoint();
    CHECK(recomputed(b, view, stream).why_not ==
          "its stream was altered: the DELAY that applied to each event, a type or a path is unknown");
    found = recomputed(b, later, stream);
    CHECK(found.why_not.empty());
    CHECK(found.rows > 0);
    CHECK(found.differences == 0);
}

TEST_CASE("what cannot be made again is said") {
    Bench b;
    const auto stream = b.make(log::ObjectKind::stream, "s", stream_sql);
    REQUIRE(b.add({b.batch(stream, 0, 0, 40, origin_ms)}).has_value());
    const std::string from_now = std::string(view_sql) + " FROM NOW";
    const auto view = b.make(log::ObjectKind::view, "v", from_now.c_str(), stream);
    b.checkpoint();
    CHECK(recomputed(b, view, stream).why_not == "it was created FROM NOW, in the middle of the log");
}

}  // namespace
}  // namespace weir::apply
