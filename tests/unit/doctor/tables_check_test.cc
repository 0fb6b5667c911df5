#include "doctor/tables_check.h"

#include "base/wire.h"
#include "unit/apply/bench.h"

#include <cstring>

namespace weir::apply {
namespace {

// Of the last checkpoint, as doctor reads it.
CheckpointRecords records_of(Bench& b) {
    CheckpointRecords records;
    records.applied = AppliedRecord::decode(*b.state->get(applied_key).value()).value();
    REQUIRE(b.state->scan("", [&](std::string_view key, std::string_view value) {
        if (key.size() != 9) return true;
        beu64 packed;
        std::memcpy(&packed, key.data() + 1, sizeof packed);
        const ObjectId id = ObjectId::from_packed(packed);
        if (key[0] == 's') records.streams.emplace(id, StreamRecord::decode(value).value());
        if (key[0] == 'v') records.views.emplace(id, ViewRecord::decode(value).value());
        return true;
    }));
    return records;
}

// What differs, a line each; "" where nothing does.
std::string differences(Bench& b, bool in_peace = true) {
    const auto found = compare_tables(*b.tables(), *b.state, records_of(b), in_peace);
    INFO((found ? "" : found.error().detail));
    REQUIRE(found.has_value());
    std::string lines;
    for (const auto& one : found.value().told)
        lines += one + "\n";
    return lines;
}

// What the last checkpoint made known is told with the next row commit.
void stop(Bench& b) {
    b.checkpoint();
    b.settle();
}

TEST_CASE("tables: they are what the checkpoint says, whatever happened before") {
    Bench b;
    const auto stream = b.make(log::ObjectKind::stream, "s", stream_sql);
    const auto view = b.make(log::ObjectKind::view, "v", view_sql, stream);
    const auto gone = b.make(log::ObjectKind::view, "w",
                             "CREATE MATERIALIZED VIEW w AS SELECT window_start, count(*) AS c "
                             "FROM TUMBLE(s, 1m) GROUP BY window_start HAVING count(*) > 2",
                             stream);
    stop(b);
    CHECK(differences(b) == "");
    for (int i = 0; i < 12; i++) {
        REQUIRE(
            b.add({b.batch(stream, i % 2, (i / 2) * 40, 40, t0 + (i % 5 == 4 ? -600'000 : i * 20'000))}).has_value());
        if (i == 3) REQUIRE(b.add({log::Tick{stream}}).has_value());
        if (i == 5) REQUIRE(b.add({log::Flush{view}}).has_value());
        if (i == 6) REQUIRE(b.add({log::ObjectPut{"query", "q", {"SELECT 1", "one"}}}).has_value());
        if (i == 7) REQUIRE(b.add({log::DropView{gone}}).has_value());
        if (i == 8) REQUIRE(b.add({log::Retain{stream, b.append_ms - 4000, -1, INT64_MIN}}).has_value());
        if (i % 3 != 2) continue;
        b.settle();
        stop(b);
        CHECK(differences(b) == "");
        b.reopen_and_replay();
        b.settle();
        CHECK(differences(b) == "");
    }
    const char* altered =
        "CREATE STREAM s (id TEXT, n INTEGER, ts TIMESTAMP, EVENT TIME ts DELAY 10s IDLE AFTER 10s, "
        "DEDUP KEY (id) WITHIN 1h) PARTITIONS 2";
    REQUIRE(b.add({log::DefineStream{stream, 2, "s", altered}}, true).has_value());
    b.settle();
    stop(b);
    CHECK(b.rows("SELECT min(idle) > 0 FROM _watermarks") == "1");
    CHECK(differences(b) == "");
}

TEST_CASE("tables: a row that is another, one too many and one that is missing are named") {
    Bench b;
    const auto stream = b.make(log::ObjectKind::stream, "s", stream_sql);
    b.make(log::ObjectKind::view, "v", view_sql, stream);
    REQUIRE(b.add({b.batch(stream, 0, 0, 40, t0)}).has_value());
    stop(b);
    REQUIRE(differences(b) == "");
    b.applier.reset();
    const auto after = [&b](const std::string& change) {
        const auto db = b.tables();
        REQUIRE(db->begin());
        REQUIRE(db->exec(change).has_value());
        const auto found = compare_tables(*db, *b.state, records_of(b), true).value();
        db->rollback();
        return std::to_string(found.count) + " " + (found.told.empty() ? "" : found.told[0]);
    };
    CHECK(after("UPDATE _objects SET name = 'z' WHERE name = 's'") ==
          "1 _objects of s: name is 'z', the checkpoint says 's'");
    CHECK(after("INSERT INTO _counters VALUES (99, 1, 1, 1, 1)") ==
          "1 _counters of stream 99: the checkpoint has no such row");
    CHECK(after("DELETE FROM _ends WHERE partition = 1") ==
          "1 _ends of s, partition 1: the row is missing, but the checkpoint has it");
    CHECK(after("UPDATE _applied SET append_time = 0").starts_with("1 _applied of one 1: append_time is 0, "));
    CHECK(after("UPDATE _known_ids SET state = x'00'") == "1 _known_ids, s: they do not match the checkpoint's runs");
    CHECK(after("INSERT INTO _known_ids VALUES (7, x'00')") ==
          "1 _known_ids, stream 7: the checkpoint has no such stream");
    CHECK(after("UPDATE _ends SET bytes = bytes + 1; UPDATE _watermarks SET max_event_time = 'x'").starts_with("5 "));
    // Behind a kill they may be those of the checkpoint before.
    REQUIRE(b.tables()->exec("DELETE FROM _known_ids").has_value());
    CHECK(differences(b, false) == "");
}

}  // namespace
}  // namespace weir::apply
