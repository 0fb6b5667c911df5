// Views over events that are there already, built beside the entries that go on coming in.
#include "apply/queued_drops.h"
#include "log/wal.h"
#include "support/sim_disk.h"
#include "unit/apply/bench.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::apply {
namespace {

constexpr const char* idle_stream_sql =
    "CREATE STREAM s (id TEXT, n INTEGER, ts TIMESTAMP, EVENT TIME ts IDLE AFTER 10s, DEDUP KEY (id) WITHIN 1h) "
    "PARTITIONS 2";

std::string state_of(Bench& b, const char* view) {
    const auto named = b.definitions->view(view);
    return named ? named->state.text() : "none";
}

// The rows of the view and of its late table without ids, and the watermarks.
std::string rows_of(Bench& b) {
    const auto text = b.digest();
    std::string out;
    for (std::size_t at = text.find("SELECT * FROM \"v"); at != std::string::npos;
         at = text.find("SELECT * FROM", at)) {
        at = text.find('\n', at);
        out += text.substr(at, text.find("SELECT * FROM", at) - at);
    }
    return out;
}

// Batches of both partitions, ticks and late events between them.
std::vector<std::vector<log::Section>> history(Bench& b, ObjectId stream, std::vector<std::string>& keep) {
    std::vector<std::vector<log::Section>> entries;
    std::int64_t next[2] = {0, 0};
    auto batch = [&](PartitionNo p, int count, std::int64_t first_ms) {
        auto section = b.batch(stream, p, next[p], count, first_ms);
        next[p] += count;
        keep.push_back(b.batch_bytes);
        return section;
    };
    keep.reserve(1000);
    for (int i = 0; i < 30; i++) {
        std::vector<log::Section> entry;
        if (i % 7 == 3) entry.push_back(log::Tick{stream});
        if (i < 10 || i % 3 != 0) entry.push_back(batch(0, 5, t0 + i * 20'000 - (i % 4) * 90'000));
        if (i > 12) entry.push_back(batch(1, 3, t0 + i * 5'000));
        if (i % 5 == 4) entry.push_back(log::CountsSection{stream, 1, 0});
        entries.push_back(std::move(entry));
    }
    // b.batch() keeps its bytes in one place: each section gets its own.
    std::size_t at = 0;
    for (auto& entry : entries) {
        for (auto& section : entry) {
            if (auto* s = std::get_if<log::BatchSection>(&section)) s->batch = keep[at++];
        }
    }
    return entries;
}

// `entries` of a thousand events each, one after the other, the first event of each `step_ms` later. The next offset.
std::int64_t add_thousands(Bench& b, ObjectId stream, int entries, std::int64_t step_ms) {
    for (int i = 0; i < entries; i++) {
        REQUIRE(b.add({b.batch(stream, 0, i * 1000, 1000, t0 + i * step_ms)}).has_value());
        b.settle();
    }
    return entries * 1000;
}

// Makes `view_sql` over `entries` of ten events each, and more until its build is behind. The next offset. Of one entry
// the first slice comes to the end: the entry "view live" is due from there on.
std::int64_t fall_behind(Bench& b, ObjectId stream, int entries, ObjectId& view) {
    std::int64_t next = 0;
    for (; next < 10 * entries; next += 10)
        REQUIRE(b.add({b.batch(stream, 0, next, 10, t0)}).has_value());
    b.settle();
    b.clock.look_us = 10'000;  // a slice is over at its first look
    view = b.make(log::ObjectKind::view, "v", view_sql, stream);
    while (!b.applier->must_wait()) {
        REQUIRE(next < 100'000);
        for (int i = 0; i < 10; i++, next += 10)
            REQUIRE(b.add({b.batch(stream, 0, next, 10, t0)}).has_value());
        b.settle();
    }
    return next;
}

}  // namespace

TEST_CASE("build: ticks and flushes count where they stand in the log") {
    // The view's own entries move the append times of what follows as a whole; only differences count.
    auto run = [](bool view_first, bool ticks) {
        Bench b;
        b.step_ms = 20'000;
        b.settle();
        const auto id = b.make(log::ObjectKind::stream, "s", idle_stream_sql);
        if (view_first) b.make(log::ObjectKind::view, "v", view_sql, id);
        std::vector<std::string> keep;
        for (auto& entry : history(b, id, keep)) {
            if (!ticks) std::erase_if(entry, [](const auto& s) { return std::holds_alternative<log::Tick>(s); });
            REQUIRE(b.add(entry).has_value());
            b.settle();
        }
        if (!view_first) {
            b.make(log::ObjectKind::view, "v", view_sql, id);
            b.make_live();
        }
        return rows_of(b);
    };
    CHECK(run(true, true) == run(false, true));
    CHECK(run(true, true) != run(true, false));
}

TEST_CASE("build: a view is building with progress until its entry, and is read from there on") {
    Bench b;
    b.settle();
    const auto id = b.make(log::ObjectKind::stream, "s", stream_sql);
    const std::int64_t next = add_thousands(b, id, 60, 1000);
    const auto view = b.make(log::ObjectKind::view, "v", view_sql, id);
    CHECK(state_of(b, "v") == "building");
    CHECK(b.needs.at(id).second);
    // More comes in while it is built, and is in it once.
    REQUIRE(b.add({b.batch(id, 0, next, 500, t0)}).has_value());
    b.make_live();
    CHECK(state_of(b, "v") == "live");
    CHECK_FALSE(b.needs.at(id).second);
    CHECK(b.digest().find("1:60500:") != std::string::npos);  // _views: seen
    // A second entry, as after a crash between the proposal and its answer, changes nothing.
    REQUIRE(b.add({log::ViewLive{view}}).has_value());
    b.settle();
    CHECK(state_of(b, "v") == "live");
}

TEST_CASE("build: damaged events stop the view that needs them, and nothing else") {
    Bench b;
    b.settle();
    const auto id = b.make(log::ObjectKind::stream, "s", stream_sql);
    const std::int64_t next = add_thousands(b, id, 3, 1000);
    const std::string first = b.partition(id, 0) + "/" + std::string(20, '0') + ".log";
    const auto file = b.disk->open(first, os::OpenMode::write);
    REQUIRE(file);
    std::string_view damage = "?";
    REQUIRE(file.value()->write_at(1000, std::span(&damage, 1)));
    b.make(log::ObjectKind::view, "v", view_sql, id);
    b.make_live();
    CHECK(state_of(b, "v").starts_with("stopped: " + first));
    REQUIRE(b.add({b.batch(id, 0, next, 500, t0)}).has_value());
    b.checkpoint();
    b.reopen_and_replay();
    CHECK(state_of(b, "v").starts_with("stopped: " + first));
    CHECK(b.rows("SELECT stored FROM _counters WHERE stream = " + std::to_string(id.packed())) == "3500");
}

TEST_CASE("build: a crash anywhere goes on from the cursor, and replay comes to the same rows") {
    for (int crash_after : {1, 2, 3, 5}) {
        for (const bool live_before : {false, true}) {
            INFO(crash_after << " " << live_before);
            Bench b;
            b.settle();
            const auto id = b.make(log::ObjectKind::stream, "s", stream_sql);
            std::int64_t next = 0;
            std::vector<int> counts;
            auto feed = [&](int count) {
                counts.push_back(count);
                REQUIRE(b.add({b.batch(id, static_cast<PartitionNo>(0), next, count, t0 + next * 10)}).has_value());
                next += count;
                b.settle();
            };
            for (int i = 0; i < 20; i++)
                feed(2000);
            b.checkpoint();
            b.make(log::ObjectKind::view, "v", view_sql, id);
            for (int i = 0; i < crash_after; i++) {
                feed(300);
                if (i % 2 == 1) b.checkpoint();
            }
            if (live_before) {
                b.make_live();
                feed(100);
            }
            const std::string before = live_before ? b.digest() : "";
            b.open(LogIndex(b.entries.size()));
            b.caught_up.clear();
            for (std::uint64_t index = 1; index <= b.entries.size(); index++)
                REQUIRE(b.apply_bytes(index, b.entries[index - 1], false).has_value());
            b.settle();
            if (live_before)
                CHECK(b.digest() == before);
            else
                b.make_live();
            feed(50);
            Bench fresh;
            fresh.settle();
            const auto same = fresh.make(log::ObjectKind::stream, "s", stream_sql);
            fresh.make(log::ObjectKind::view, "v", view_sql, same);
            std::int64_t at = 0;
            for (const int count : counts) {
                REQUIRE(fresh.add({fresh.batch(same, 0, at, count, t0 + at * 10)}).has_value());
                at += count;
            }
            const bool equal = rows_of(b) == rows_of(fresh);  // the texts are too long to print
            CHECK(equal);
        }
    }
}

TEST_CASE("build: a slice is over when its time is, however few events that were") {
    Bench b;
    b.settle();
    const auto id = b.make(log::ObjectKind::stream, "s", stream_sql);
    constexpr int entries = 40;
    for (int i = 0; i < entries; i++) {
        REQUIRE(b.add({b.batch(id, 0, i * 10, 10, t0)}).has_value());
        b.settle();
    }
    b.clock.look_us = 1'000;  // there is one look for each entry that was fed
    b.make(log::ObjectKind::view, "v", view_sql, id);
    int slices = 0;
    for (; b.caught_up.empty(); slices++)
        b.settle();
    CHECK(slices > 5);
    b.make_live();
    const auto view = b.definitions->view("v");
    CHECK(b.rows("SELECT sum(c1) FROM v0_" + std::to_string(view->id.index.value)) == "400");
}

TEST_CASE("build: it ends however much comes in meanwhile, and holds up nobody for long at once") {
    Bench b;
    b.settle();
    const auto id = b.make(log::ObjectKind::stream, "s", stream_sql);
    constexpr int events_at_first = 400;
    int events = 0;
    const auto add_entry = [&] {
        REQUIRE(b.add({b.batch(id, 0, events, 10, t0)}).has_value());
        events += 10;
    };
    while (events < events_at_first)
        add_entry();
    b.settle();
    b.clock.look_us = 1'000;  // there is one look for each entry that was fed
    b.make(log::ObjectKind::view, "v", view_sql, id);
    std::int64_t longest_us = 0;
    const auto timed = [&](const auto& act) {
        const std::int64_t before_us = b.clock.mono_us;
        act();
        longest_us = std::max(longest_us, b.clock.mono_us - before_us);
    };
    // As many entries as are taken, five between two looks at what is due.
    const auto let_come = [&] {
        for (int i = 0; i < 5 && !b.applier->must_wait(); i++)
            add_entry();
        timed([&] { b.settle(); });
    };
    while (b.caught_up.empty()) {
        let_come();
        REQUIRE(events <= 2 * events_at_first + 50);
    }
    // The entry "view live" stands behind others.
    while (events < 10 * events_at_first)
        let_come();
    timed([&] { b.make_live(); });
    CHECK(longest_us <= 30'000);
    CHECK(state_of(b, "v") == "live");
    const auto view = b.definitions->view("v");
    CHECK(b.rows("SELECT sum(c1) FROM v0_" + std::to_string(view->id.index.value)) == std::to_string(events));
}

TEST_CASE("build: entries wait for none that is gone, though it was behind") {
    Bench b;
    b.settle();
    const auto id = b.make(log::ObjectKind::stream, "s", stream_sql);
    ObjectId view;
    fall_behind(b, id, 1, view);
    REQUIRE(b.add({log::DropView{view}}).has_value());  // on a full disk, or while the node stops
    CHECK_FALSE(b.applier->must_wait());
}

TEST_CASE("build: entries wait for none that an entry behind them drops, alone or with its stream") {
    for (const bool with_stream : {false, true}) {
        for (const int entries : {1, 100}) {
            INFO(with_stream << " " << entries);
            Bench b;
            b.settle();
            const auto id = b.make(log::ObjectKind::stream, "s", stream_sql);
            ObjectId view;
            const std::int64_t next = fall_behind(b, id, entries, view);
            const log::Section drop = with_stream ? log::Section(log::DropStream{id, true}) : log::DropView{view};
            const std::string bytes = log::encode_entry_head(b.next_append_ms(), 1) + log::encode_section(drop);
            log::Committed entry;
            entry.done.emplace_back([](LogIndex, const Status&) {});
            if (entries == 1) {
                entry.buffer = test::buffer_of(bytes);
            } else {  // queue 2 was full
                auto wal = log::Wal::open(*b.disk, b.dir.path() + "/wal", {.file_bytes = 64 << 10});
                REQUIRE(wal);
                REQUIRE(wal.value()->append_start(ShardId(0), {}));
                std::vector<log::WalPlace> places;
                REQUIRE(wal.value()->append({{ShardId(0), LogIndex(1), Term(1), 0, {bytes}}}, places));
                entry.place = places.at(0);
            }
            REQUIRE(b.applier->look_ahead(entry).has_value());
            b.settle();
            CHECK_FALSE(b.applier->must_wait());
            CHECK(state_of(b, "v") == "stopped: it is being dropped");
            // What stands before the drop, "view live" too, feeds it no more.
            const std::string seen = b.rows("SELECT seen FROM _views");
            REQUIRE(b.add({b.batch(id, 0, next, 1000, t0)}).has_value());
            REQUIRE(b.add({log::ViewLive{view}}).has_value());
            b.settle();
            CHECK_FALSE(b.applier->must_wait());
            CHECK(b.rows("SELECT seen FROM _views") == seen);
            // A start applies the drop before anybody reads, whatever the checkpoint knows.
            b.checkpoint();
            REQUIRE(b.add({drop}).has_value());
            b.reopen_and_replay();
            CHECK(b.definitions->views.empty());
        }
    }
}

TEST_CASE("build: a DROP that PROTECTED will refuse stops none") {
    Bench b;
    b.settle();
    REQUIRE(b.add({log::RaiseFormat{Format::v7}}));
    const std::string guarded = std::string(stream_sql) + " PROTECTED";
    const auto id = b.make(log::ObjectKind::stream, "s", guarded.c_str());
    ObjectId view;
    fall_behind(b, id, 100, view);
    const auto entry_of = [](const log::Section& section) {
        log::Committed entry;
        entry.buffer = test::buffer_of(log::encode_entry_head(0, 1) + log::encode_section(section));
        entry.done.emplace_back([](LogIndex, const Status&) {});
        return entry;
    };
    const log::Committed drop = entry_of(log::DropStream{id, true});
    const std::string before = state_of(b, "v");
    REQUIRE(b.applier->look_ahead(drop));
    b.settle();
    CHECK(state_of(b, "v") == before);
    // The guard may also be in an entry that is not applied yet.
    CHECK(may_drop_early(*b.disk, "", {entry_of(log::DefineStream{id, 2, "s", stream_sql}), drop}).value());
    CHECK_FALSE(may_drop_early(*b.disk, "", {entry_of(log::DefineStream{id, 2, "s", guarded}), drop}).value());
}

TEST_CASE("build: while the node stops, only one whose own entry may still come is gone on with") {
    for (const int entries : {1, 100}) {
        INFO(entries);
        Bench b;
        b.settle();
        const auto id = b.make(log::ObjectKind::stream, "s", stream_sql);
        ObjectId view;
        fall_behind(b, id, entries, view);
        const bool is_entry_due = !b.caught_up.empty();
        CHECK(is_entry_due == (entries == 1));
        const std::string seen = b.rows("SELECT seen FROM _views");
        b.applier->pause();
        b.settle();
        CHECK((b.rows("SELECT seen FROM _views") != seen) == is_entry_due);
        CHECK_FALSE(b.applier->must_wait());
    }
}

TEST_CASE("build: retention waits for the view, then goes on") {
    Bench b;
    b.settle();
    const auto id = b.make(log::ObjectKind::stream, "s", stream_sql);
    add_thousands(b, id, 40, 1000);
    b.make(log::ObjectKind::view, "v", view_sql, id);
    REQUIRE(b.add({log::Retain{id, INT64_MAX, -1, INT64_MIN}}).has_value());
    b.settle();
    REQUIRE(state_of(b, "v") == "building");
    b.make_live();
    CHECK(b.digest().find("1:40000:") != std::string::npos);
    REQUIRE(b.add({log::Retain{id, INT64_MAX, -1, INT64_MIN}}).has_value());
    b.settle();
    // _ends: start = end; the view's rows stay.
    CHECK(b.digest().find("|1:40000:0.000000:|1:40000:0.000000:|") != std::string::npos);
    CHECK(b.digest().find("1:40000:") != std::string::npos);
}

TEST_CASE("build: FROM NOW takes nothing from before, and is live at once") {
    Bench b;
    b.settle();
    const auto id = b.make(log::ObjectKind::stream, "s", stream_sql);
    REQUIRE(b.add({b.batch(id, 0, 0, 100, t0)}).has_value());
    const std::string sql = std::string(view_sql) + " FROM NOW";
    b.make(log::ObjectKind::view, "v", sql.c_str(), id);
    CHECK(state_of(b, "v") == "live");
    REQUIRE(b.add({b.batch(id, 0, 100, 7, t0)}).has_value());
    b.settle();
    CHECK(rows_of(b).find("1:7:") != std::string::npos);
    CHECK(rows_of(b).find("1:107:") == std::string::npos);
}

TEST_CASE("build: FROM NOW waits for partitions without a record since its own first one, not the stream's") {
    Bench b;
    b.step_ms = 60'000;
    b.settle();
    const auto id = b.make(log::ObjectKind::stream, "s", stream_sql);
    REQUIRE(b.add({b.batch(id, 0, 0, 1, t0)}).has_value());
    const std::string sql = std::string(view_sql) + " FROM NOW";
    b.make(log::ObjectKind::view, "v", sql.c_str(), id);
    b.step_ms = 1'000;
    REQUIRE(b.add({b.batch(id, 0, 1, 1, t0 + 600'000)}).has_value());
    b.settle();
    const std::int64_t first_ms = b.append_ms;
    CHECK(b.needs.at(id).first == first_ms + 30'000);
    REQUIRE(b.add({log::Tick{id}}).has_value());
    b.checkpoint();
    b.reopen_and_replay();
    REQUIRE(b.add({log::Tick{id}}).has_value());
    REQUIRE(b.add({b.batch(id, 1, 0, 1, t0)}).has_value());  // in time: its partition has no watermark yet
    b.settle();
    CHECK(b.rows("SELECT windowed, late FROM _views") == "2|0");
}

TEST_CASE("build: a view that is dropped while it is built is gone, and retention goes on") {
    Bench b;
    b.settle();
    const auto id = b.make(log::ObjectKind::stream, "s", stream_sql);
    add_thousands(b, id, 40, 0);
    const auto view = b.make(log::ObjectKind::view, "v", view_sql, id);
    REQUIRE(b.add({log::DropView{view}, log::ViewLive{view}}).has_value());
    b.settle();
    CHECK(b.definitions->views.empty());
    CHECK_FALSE(b.needs.at(id).second);
}

TEST_CASE("FLUSH: through an entry; a view that is being built refuses") {
    Bench b;
    b.settle();
    const auto id = b.make(log::ObjectKind::stream, "s", stream_sql);
    REQUIRE(b.add({b.batch(id, 0, 0, 100, t0)}).has_value());
    const auto view = b.make(log::ObjectKind::view, "v", view_sql, id);
    b.answers.clear();
    REQUIRE(b.add({log::Flush{view}}, true).has_value());
    b.settle();
    REQUIRE(b.answers.size() == 1);
    CHECK(b.answers[0].error().code == Errc::building);
    b.make_live();
    CHECK(b.rows("SELECT count(watermark) FROM _watermarks") == "1");  // of the partition with events: nor later
    REQUIRE(b.add({log::Flush{view}}, true).has_value());
    b.settle();
    REQUIRE(b.answers.size() == 2);
    CHECK(b.answers[1].has_value());
    // Both partitions, the one without a record too.
    const auto text = b.digest();
    const auto watermark = "1:" + std::to_string(t0 + 99'000) + ":";
    const auto at = text.find("SELECT * FROM _watermarks");
    const auto first = text.find(watermark, at);
    CHECK(text.find(watermark, first + 1) != std::string::npos);
    REQUIRE(b.add({log::Flush{ObjectId{ShardId(0), LogIndex(999)}}}, true).has_value());
    b.settle();
    CHECK(b.answers.back().error().code == Errc::not_found);
}

TEST_CASE("FLUSH: a view FROM NOW goes to its stream's highest event time without having seen it, after a replay too") {
    Bench b;
    b.settle();
    const auto id = b.make(log::ObjectKind::stream, "s", stream_sql);
    REQUIRE(b.add({b.batch(id, 0, 0, 100, t0)}).has_value());
    b.checkpoint();
    const std::string sql = std::string(view_sql) + " FROM NOW";
    const auto view = b.make(log::ObjectKind::view, "v", sql.c_str(), id);
    REQUIRE(b.add({log::Flush{view}}).has_value());
    b.settle();
    const std::string highest = std::to_string(t0 + 99'000);
    CHECK(b.rows("SELECT watermark, max_event_time FROM _watermarks") == highest + "|NULL " + highest + "|NULL");
    REQUIRE(b.add({b.batch(id, 1, 0, 1, t0)}).has_value());
    b.settle();
    CHECK(b.rows("SELECT windowed, late FROM _views") == "0|1");
    const std::string before = b.digest();
    b.reopen_and_replay();
    CHECK(b.digest() == before);
}

TEST_CASE("the tables tell from when on a partition is idle") {
    Bench b;
    b.settle();
    const auto id = b.make(log::ObjectKind::stream, "s", idle_stream_sql);
    b.make(log::ObjectKind::view, "v", view_sql, id);
    REQUIRE(b.add({b.batch(id, 0, 0, 1, t0)}).has_value());
    b.checkpoint();
    const auto idle = [&b] { return b.rows("SELECT partition, idle FROM _watermarks"); };
    const std::string want = "0|" + std::to_string(b.append_ms + 10'000) + " 1|0";
    CHECK(idle() == want);
    b.reopen_and_replay();
    CHECK(idle() == want);
}

TEST_CASE("tick: apply tells when one is due, and again after it") {
    Bench b;
    b.settle();
    const auto id = b.make(log::ObjectKind::stream, "s", idle_stream_sql);
    b.make(log::ObjectKind::view, "v", view_sql, id);
    REQUIRE(b.add({b.batch(id, 0, 0, 1, t0)}).has_value());
    b.settle();
    const std::int64_t append_ms = b.append_ms;
    // Partition 1 has no record: 30 s; partition 0 needs a minute of event time beyond 10 s of quiet.
    CHECK(b.needs.at(id) == std::pair<std::int64_t, bool>(append_ms + 30'000, false));
    REQUIRE(b.add({log::Tick{id}}).has_value());
    b.settle();
    CHECK(b.needs.at(id).first >= append_ms + 30'000);
}

TEST_CASE("a FLUSH before the DROP that was seen ahead stands in the journal, as a replay has it") {
    std::string seen[2];
    for (const bool ahead : {false, true}) {
        Bench b;
        b.settle();
        const auto id = b.make(log::ObjectKind::stream, "s", stream_sql);
        REQUIRE(b.add({b.batch(id, 0, 0, 5, t0)}));
        REQUIRE(b.add({log::CatalogPut{log::ObjectKind::view, "v", view_sql}}));
        const ObjectId view{ShardId(0), LogIndex(b.entries.size())};
        REQUIRE(b.add({log::DefineView{view, id, "v", view_sql}}));
        if (ahead) {
            log::Committed drop;
            drop.buffer = test::buffer_of(log::encode_entry_head(0, 1) + log::encode_section(log::DropView{view}));
            drop.done.push_back([](LogIndex, const Status&) {});
            REQUIRE(b.applier->look_ahead(drop));
        }
        REQUIRE(b.add({log::ViewLive{view}}));
        REQUIRE(b.add({log::Flush{view}}));
        REQUIRE(b.add({log::DropView{view}}));
        b.settle();
        seen[ahead ? 1 : 0] = b.digest();
    }
    CHECK(seen[0] == seen[1]);
}

}  // namespace weir::apply
