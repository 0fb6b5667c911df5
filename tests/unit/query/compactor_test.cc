#include "query/compactor.h"

#include "both_paths.h"
#include "catalog_session.h"

#include <catch2/catch_test_macros.hpp>

#include <string>
#include <vector>

using namespace weir;
using namespace weir::query;
using namespace weir::query::test;

namespace {

struct CompactedStream {
    SmallShard shard{{.segment_bytes = 4'000}};
    record::StreamPtr stream = shard.add_stream(5, "CREATE STREAM s (n INTEGER, payload JSON FROM '$') PARTITIONS 1");
    SteppedCompactor files{shard};
    const std::string dir = shard.dir() + "/columns/0_5/p0";
    int sent = 0;

    void send(int count, const std::string& more = "") {
        std::vector<TestEvent> events;
        for (; count > 0; --count)
            events.push_back({1, "{\"n\":" + std::to_string(sent++) + more + "}"});
        shard.entry(*stream, 1, {{0, events}});
        shard.commit();
    }
    std::string names(const std::string& folder, std::string_view suffix) {
        std::string all;
        const auto listed = shard.disk().list(folder);
        for (const std::string& name : listed ? listed.value() : std::vector<std::string>())
            if (name.ends_with(suffix)) all += (all.empty() ? "" : " ") + name.substr(0, name.size() - suffix.size());
        return all;
    }
    // How many records of the log a query reads.
    std::uint64_t log_records(const std::string& text) {
        const BothPaths::Answers answers = BothPaths(shard).run(text);
        CHECK(answers.pushed == answers.plain);
        return answers.log_records;
    }
};

}  // namespace

TEST_CASE("compactor: tails are written as events come, and merged at a boundary", "[large]") {
    CompactedStream s;
    s.send(19);
    s.files.catch_up();
    CHECK(s.names(s.dir, ".parquet").empty());
    s.send(11);
    s.files.catch_up();
    s.send(20);
    s.files.catch_up();
    s.send(5);
    s.files.catch_up();
    CHECK(s.names(s.dir, ".parquet") == "0-30-2.tail 30-50-2.tail");
    CHECK(s.log_records("SELECT sum(n), max(payload->>'n') FROM s") == 5);
    s.send(64'000);
    s.files.catch_up();
    CHECK(s.names(s.dir, ".parquet") == "0-64000-2 64000-64055-2.tail");
    CHECK(s.log_records("SELECT payload FROM s WHERE n = 40000 OR n = 50000") == 2);
    CHECK(s.log_records("SELECT payload FROM s ORDER BY n DESC LIMIT 3") == 3);
}

TEST_CASE("compactor: the files of one partition are shared among the threads", "[large]") {
    CompactedStream s;
    s.send(30);
    s.files.catch_up();
    s.send(128'000);
    s.files.catch_up();
    CHECK(s.names(s.dir, ".parquet") == "0-64000-2 128000-128030-2.tail 64000-128000-2");
    CHECK(s.files.compactor->counters().column_files == 4);
    CHECK(s.log_records("SELECT sum(n) FROM s") == 0);
}

TEST_CASE("compactor: a busy stream gets tails only if it is scanned, or once it slows down", "[large]") {
    CompactedStream s;
    const auto files_after = [&s](std::int64_t seconds, int events) {
        if (events > 0) s.send(events);
        s.files.clock.advance_ms(seconds * 1'000);
        s.files.catch_up();
        return s.names(s.dir, ".parquet");
    };
    CHECK(files_after(2, 2'000) == "0-2000-2.tail");  // its rate is not known yet
    CHECK(files_after(2, 2'000) == "0-2000-2.tail");
    CHECK(files_after(0, 0) == "0-2000-2.tail");  // too soon to call it quiet
    CHECK(s.log_records("SELECT sum(n) FROM s") == 2'000);
    CHECK(files_after(2, 62'000) == "0-64000-2");
    CHECK(files_after(2, 0) == "0-64000-2 64000-66000-2.tail");
    CHECK(files_after(2, 1'000).ends_with(" 66000-67000-2.tail"));  // it would take over two minutes to fill a file
    CHECK(files_after(2, 1'100).ends_with(" 66000-67000-2.tail"));
    s.files.compactor->want_column_files(s.stream->id, false);
    CHECK(files_after(0, 0).ends_with(" 67000-68100-2.tail"));
    CHECK(files_after(24 * 3'600, 0).ends_with(" 67000-68100-2.tail"));
    CHECK(files_after(2, 1'900).ends_with(" 68100-70000-2.tail"));
    CHECK(files_after(3'600, 20).ends_with(" 70000-70020-2.tail"));
    CHECK(files_after(2, 2'000).ends_with(" 70000-70020-2.tail"));
}

TEST_CASE("compactor: it waits for the end of a burst of ingest, but not for ever") {
    CompactedStream s;
    const auto files_after = [&s](std::int64_t seconds, std::uint64_t bytes_per_s) {
        s.send(20);
        s.files.clock.advance_ms(seconds * 1'000);
        s.files.state.logged_bytes += static_cast<std::uint64_t>(seconds) * bytes_per_s;
        s.files.catch_up();
        return s.names(s.dir, "-2.tail.parquet");
    };
    CHECK(files_after(2, 100'000'000).empty());
    CHECK(files_after(2, 1'000'000) == "0-40");
    CHECK(files_after(29, 100'000'000) == "0-40");
    CHECK(files_after(2, 100'000'000) == "0-40 40-80");
}

TEST_CASE("compactor: a short pause in a long burst does not begin the wait again") {
    CompactedStream s;
    const auto has_more_after = [&s](std::int64_t seconds, std::uint64_t bytes_per_s) {
        s.files.clock.advance_ms(seconds * 1'000);
        s.files.state.logged_bytes += static_cast<std::uint64_t>(seconds) * bytes_per_s;
        return s.files.compactor->step().value();
    };
    for (int entry = 0; entry < 10; ++entry)
        s.send(400);
    s.files.catch_up();
    s.files.state.checkpointed = LogIndex(1'000);  // each step now compresses one of the segments
    CHECK_FALSE(has_more_after(20, 100'000'000));
    CHECK(has_more_after(1, 0));
    CHECK_FALSE(has_more_after(5, 100'000'000));
    CHECK(has_more_after(5, 100'000'000));
}

TEST_CASE("compactor: what a file lacks is read from the log") {
    CompactedStream s;
    std::string many =
        R"(,"short":[1],"list":[")" + std::string(5'000, 'x') + R"("],"long":")" + std::string(5'000, 'x') + "\"";
    s.send(25, many);
    s.files.catch_up();
    CHECK(s.log_records("SELECT count(payload->>'absent'), sum(_value->>'$.n') FROM s") == 0);
    CHECK(s.log_records("SELECT max(payload->>'short') FROM s") == 0);
    CHECK(s.log_records("SELECT max(payload->>'list') FROM s") == 25);
    CHECK(s.log_records("SELECT max(length(payload->>'long')) FROM s") == 25);
    for (int i = 0; i < 300; ++i)
        many += ",\"m" + std::to_string(i) + "\":1";
    s.send(20, many);
    s.files.catch_up();
    CHECK(s.log_records("SELECT sum(payload->>'m0') FROM s") == 0);
    CHECK(s.log_records("SELECT sum(payload->>'m200') FROM s") == 20);
    CHECK(s.log_records("SELECT sum(payload->>'m299') FROM s") == 20);
}

TEST_CASE("compactor: of a column with some long texts, only those are read from the log") {
    SmallShard shard;
    const auto stream = shard.add_stream(5, "CREATE STREAM s (n INTEGER, message TEXT) PARTITIONS 1");
    std::vector<TestEvent> events;
    for (int n = 0; n < 30; ++n) {
        const std::string text = n % 10 == 0 ? std::string(5'000, 'z') : "short";
        events.push_back({1, concat(R"({"n":)", n, R"(,"message":")", text, R"(","mixed":)",
                                    n % 2 == 0 ? concat('"', text, n, '"') : "true", "}")});
    }
    shard.entry(*stream, 1, {{0, events}});
    shard.commit();
    SteppedCompactor{shard}.catch_up();
    const auto reads = [&shard](const std::string& text, std::uint64_t records) {
        INFO(text);
        const BothPaths::Answers answers = BothPaths(shard).run(text);
        CHECK(answers.pushed == answers.plain);
        CHECK(answers.log_records == records);
    };
    reads("SELECT message, count(*) FROM s GROUP BY 1", 3);
    reads("SELECT _value->>'message', count(*) FROM s GROUP BY 1", 3);
    reads("SELECT _value->>'mixed', count(*) FROM s GROUP BY 1", 3);
    reads("SELECT n FROM s WHERE message > 'x'", 3);
    reads("SELECT n FROM s WHERE message IS NULL", 3);
    reads("SELECT message FROM s WHERE n > 20", 0);
    shard.retain(*stream, 0, 5);
    shard.commit();
    reads("SELECT n, message FROM s WHERE n < 15", 1);
}

TEST_CASE("compactor: a member keeps its own values once they differ from its column's") {
    for (const std::string other :
         {R"({"n":"7"})", R"({"n":7.0})", R"({"n":[7]})", R"({"n":{"in":7}})", R"({"n":"x"})", "{}", R"({"m":7})"}) {
        CompactedStream s;
        s.shard.entry(*s.stream, 1, {{0, {{1, R"({"m":1,"n":1})"}, {1, R"({"n":2})"}, {1, other}}}});
        s.send(20);
        s.files.catch_up();
        CHECK(s.log_records("SELECT n, count(*) FROM s GROUP BY 1 ORDER BY 1") == 0);
        CHECK(s.log_records("SELECT count(payload->>'m'), sum(payload->>'m') FROM s") == 0);
        CHECK(
            s.log_records("SELECT typeof(payload->>'n'), count(*), max(payload->>'n') FROM s GROUP BY 1 ORDER BY 1") ==
            (other.find("in") == std::string::npos ? 0 : 23));
    }
}

TEST_CASE("compactor: a plain topic gets column files for all partitions once a query scans it") {
    SmallShard shard;
    const record::StreamPtr topic =
        shard.add_stream(5, "CREATE STREAM t (key TEXT FROM KEY, payload JSON FROM '$') PARTITIONS 3 ON ERROR KEEP");
    const auto send = [&] {
        const std::vector<TestEvent> events(20, {1, R"({"n":2})"});
        shard.entry(*topic, 1, {{0, events}, {1, events}, {2, events}});
        shard.commit();
    };
    const auto log_records = [&] { return BothPaths(shard).run("SELECT sum(payload->>'n') FROM t").log_records; };
    SteppedCompactor files{shard};
    send();
    files.catch_up();
    CHECK(log_records() == 60);
    files.compactor->want_column_files(topic->id, false);
    files.catch_up();
    CHECK(log_records() == 0);
    send();
    SteppedCompactor{shard}.catch_up();  // as after a restart
    CHECK(log_records() == 0);
}

TEST_CASE("compactor: a damaged or missing column file costs only time, and is written again") {
    CompactedStream s;
    s.send(30);
    s.files.catch_up();
    const std::string path = s.dir + "/0-30-2.tail.parquet", whole = must(os::read_file(s.shard.disk(), path, 1 << 20));
    BothPaths both(s.shard);
    int noticed = 0;
    for (std::size_t at = 0; at < whole.size(); at += 7) {
        std::string damaged = whole;
        damaged[at] ^= 1;
        const std::string_view bytes = damaged;
        must(must(s.shard.disk().open(path, os::OpenMode::write))->write_at(0, {&bytes, 1}));
        const BothPaths::Answers answers = both.run("SELECT sum(n) FROM s WHERE n > 3");
        CHECK(answers.pushed == answers.plain);
        noticed += answers.met_damage ? 1 : 0;
    }
    CHECK(noticed > 0);
    s.files.compactor->check_column_files();
    s.files.catch_up();
    CHECK(s.files.compactor->counters().damaged_column_files == 1);
    CHECK(must(os::read_file(s.shard.disk(), path, 1 << 20)) == whole);
    must(s.shard.disk().remove_tree(s.shard.dir() + "/columns"));
    CHECK(s.log_records("SELECT sum(n) FROM s") == 30);
    s.send(1);
    s.files.catch_up();
    CHECK(s.log_records("SELECT sum(n) FROM s") == 0);
}

TEST_CASE("compactor: files follow retention and DROP, and a query keeps to its snapshot") {
    CompactedStream s;
    s.send(60);
    s.files.catch_up();
    s.shard.exec("UPDATE _ends SET start_offset = 10, end_offset = 50 WHERE partition = 0");
    CHECK(BothPaths(s.shard).run("SELECT min(n) AS a, max(n) AS b FROM s").pushed == "a: b: 10|49|\n");
    s.shard.retain(*s.stream, 0, 10);
    s.shard.commit();
    s.files.catch_up();
    CHECK(s.names(s.dir, ".parquet") == "10-60-2.tail");
    s.shard.exec("DELETE FROM _objects");
    s.files.catch_up();
    CHECK(s.names(s.shard.dir() + "/columns", "").empty());
}

TEST_CASE("compactor: a segment is compressed once a checkpoint has it sealed") {
    CompactedStream s;
    s.files.catch_up();  // measures the overhead of files now, because it depends on the file system
    const std::string segments = apply::partition_dir(s.shard.dir(), s.stream->id, 0);
    for (int i = 0; i < 3; ++i)
        s.send(3, R"(,"text":")" + std::string(1'000, 'x') + "\"");
    s.files.catch_up();
    s.files.state.checkpointed = LogIndex(s.shard.applied() - 1);
    s.files.catch_up();
    CHECK(s.names(segments, ".log.zst").empty());
    s.files.state.checkpointed = LogIndex(s.shard.applied());
    s.send(3, R"(,"text":")" + std::string(1'000, 'x') + "\"");
    s.files.catch_up();
    CHECK(s.names(segments, ".log.zst") == "00000000000000000000 00000000000000000003");
    CHECK(s.names(segments, ".log") == "00000000000000000006 00000000000000000009");
    Session session(s.shard);
    CHECK(session.run("SELECT sum(n) FROM s") == "66");
    CHECK(session.run("SELECT bytes > 12000, stored_bytes BETWEEN 6000 AND 7000 FROM sys.streams") == "1|1");
}

TEST_CASE("compactor: a damaged batch keeps no segment from being compressed") {
    CompactedStream s;
    const std::string segments = apply::partition_dir(s.shard.dir(), s.stream->id, 0);
    for (int i = 0; i < 3; ++i)
        s.send(10, R"(,"text":")" + std::string(300, 'x') + "\"");
    const std::string_view damage = "damage";
    must(must(s.shard.disk().open(segments + "/00000000000000000000.log", os::OpenMode::write))
             ->write_at(200, {&damage, 1}));
    s.files.state.checkpointed = LogIndex(s.shard.applied());
    s.files.catch_up();
    s.files.catch_up();
    CHECK(s.names(s.dir, ".parquet").empty());
    CHECK(s.names(segments, ".log.zst") == "00000000000000000000 00000000000000000010");
}
