// The readers of query/ over a stream with gaps, compared with a list of the events that are left.
#include "both_paths.h"
#include "query/events.h"
#include "query/histogram.h"
#include "query/partition_reads.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <span>
#include <string>
#include <vector>

using namespace weir;
using namespace weir::query;
using namespace weir::query::test;

namespace {

struct GappedStream {
    struct Left {
        std::int64_t n = 0, offset = 0, entry = 0;
        PartitionNo partition = 0;
    };
    using Goes = std::function<bool(const Left&)>;

    SmallShard shard{{.segment_bytes = 1'000, .index_interval = 300}};
    record::StreamPtr stream =
        shard.add_stream(5, "CREATE STREAM s (n INTEGER, t TEXT, ts TIMESTAMP, EVENT TIME ts) PARTITIONS 2");
    SteppedCompactor files{shard};
    std::vector<Left> left;  // in the order of cursors
    std::int64_t entries = 0;

    // Ten events for each partition. A segment has two such batches.
    void send(int count) {
        for (; count > 0; --count, ++entries) {
            std::vector<TestBatch> batches{{0, {}}, {1, {}, record::Codec::lz4}};
            for (std::int64_t i = 0; i < 20; ++i) {
                const Left one{entries * 20 + i, entries * 10 + i % 10, entries, static_cast<PartitionNo>(i / 10)};
                const std::string n = std::to_string(one.n);
                batches[i < 10 ? 0 : 1].events.push_back({one.n, "{\"n\":" + n + ",\"t\":\"<" + n + ">\",\"ts\":\"" +
                                                                     record::format_rfc3339(one.n) + "\"}"});
                left.push_back(one);
            }
            shard.entry(*stream, entries * 10, batches);
        }
        shard.commit();
    }
    void remove_unseen(const Goes& goes) {
        for (const PartitionNo partition : {0, 1}) {
            std::vector<log::OffsetRange> offsets;
            for (const Left& one : left)
                if (one.partition == partition && goes(one)) offsets.push_back({one.offset, one.offset + 1});
            if (!offsets.empty()) shard.remove(*stream, partition, offsets);
        }
        std::erase_if(left, goes);
    }
    void remove(const Goes& goes) {
        remove_unseen(goes);
        shard.commit();
    }

    // Returns how many records of the log the fast scan read.
    std::uint64_t check_query(const std::string& sql, const std::string& want) {
        INFO(sql);
        const BothPaths::Answers answers = BothPaths(shard).run(sql);
        CHECK(answers.plain.substr(answers.plain.find(' ') + 1) == want);
        const bool is_look_up = sql.find("BETWEEN") != std::string::npos;
        if (std::ssize(left) > entries && !is_look_up) CHECK(answers.pushed == answers.plain);
        return answers.log_records;
    }
    std::uint64_t check_sum(const std::string& term, const std::string& where,
                            const std::function<std::int64_t(const Left&)>& value) {
        std::int64_t sum = 0;
        for (const Left& one : left)
            sum += value(one);
        return check_query("SELECT coalesce(" + term + ", 0) AS a FROM s " + where, std::to_string(sum) + "|\n");
    }
    std::uint64_t check_values() {
        std::string last;
        for (auto one = left.rbegin(); one != left.rend() && one - left.rbegin() < 7; ++one)
            last += std::to_string(one->n) + "|\n";
        return check_sum("sum(n)", "", [](const Left& one) { return one.n; }) +
               check_sum("count(*)", "WHERE t IS NULL", [](const Left&) { return 0; }) +
               check_sum("count(*)", "WHERE ts >= '1970-01-01T00:00:00.1Z'",
                         [](const Left& one) { return one.n >= 100; }) +
               check_query("SELECT n FROM s ORDER BY n DESC NULLS FIRST LIMIT 7", last);
    }
    void check_positions() {
        check_sum("count(*)", "", [](const Left&) { return 1; });
        check_sum("sum(_offset)", "WHERE _partition = 1", [](const Left& one) { return one.offset * one.partition; });
        check_sum("count(*)", "WHERE _offset BETWEEN 15 AND 124",
                  [](const Left& one) { return one.offset >= 15 && one.offset <= 124; });
        check_sum("count(_append_time)", "", [](const Left&) { return 1; });
    }

    static std::vector<std::string> places(std::span<const Left> events) {
        std::vector<std::string> all;
        for (const Left& one : events)
            all.push_back("0:" + std::to_string(one.entry + 1) + ":" + std::to_string(one.n % 20) + " " +
                          std::to_string(one.offset));
        return all;
    }
    void check_pages(std::uint32_t limit, std::int64_t last) {
        INFO("limit " << limit << ", last " << last);
        EventQuery query;
        query.shard_dir = shard.dir();
        query.stream = stream->id;
        query.limit = limit;
        query.last = last;
        std::vector<std::string> read;
        for (EventPage page; !page.at_end;) {
            page = must(read_events(shard.disk(), query));
            REQUIRE((page.at_end || page.events.size() == limit));
            CHECK(!page.skipped.any());
            for (const Event& event : page.events)
                read.push_back(event.cursor.text() + " " + std::to_string(event.offset));
            query.from = EventQuery::From::cursor;
            query.cursor = page.next;
            query.last = -1;
        }
        CHECK(read == places(std::span(left).last(std::min(left.size(), static_cast<std::size_t>(last)))));
    }
    void check_readers() {
        for (const std::int64_t last : {-1, 1, 13, 1'000})
            for (const std::uint32_t limit : {13U, 1'000U})
                check_pages(limit, last);
        std::vector<std::uint64_t> by_entry(static_cast<std::size_t>(entries));
        std::int64_t latest = -1;
        for (const Left& one : left) {
            ++by_entry[static_cast<std::size_t>(one.entry)];
            if (one.partition == 0) latest = one.offset;
        }
        const HistogramQuery query{shard.dir(), stream->id, 0, entries * 10, static_cast<std::uint32_t>(entries)};
        CHECK(must(read_histogram(shard.disk(), query)).events == by_entry);
        const auto reader = must(store::Reader::open(shard.dir() + "/view.db", [] { return std::int64_t{0}; }));
        must(reader->begin_snapshot());
        const StoredPartition first = must(read_partitions(*reader, shard.dir(), stream->id))[0];
        CHECK(must(latest_record(shard.disk(), first)).offset == latest);
    }
    bool has_in_column_files(const std::string& text) {
        if (!std::filesystem::exists(shard.dir() + "/columns")) return false;
        for (const auto& file : std::filesystem::recursive_directory_iterator(shard.dir() + "/columns"))
            if (file.is_regular_file() &&
                must(os::read_file(shard.disk(), file.path(), limits::mib)).find(text) != std::string::npos)
                return true;
        return false;
    }
};

using GapEvent = GappedStream::Left;

}  // namespace

TEST_CASE("gaps: queries, column files, cursors and histograms have exactly the events that are left") {
    const std::vector<GappedStream::Goes> cases = {
        [](const GapEvent& one) { return one.offset < 13; },
        [](const GapEvent& one) { return one.offset >= 87; },
        [](const GapEvent& one) { return one.entry % 2 == 1 || one.n % 7 == 0; },
        [](const GapEvent& one) { return one.offset >= 20 && one.offset < 100; },
        [](const GapEvent& one) { return one.partition == 0; },
        [](const GapEvent& one) { return one.n != 47; },
        [](const GapEvent&) { return true; },
    };
    for (std::size_t number = 0; number < cases.size(); ++number) {
        INFO("case " << number);
        GappedStream s;
        s.send(12);
        s.files.catch_up();
        s.remove(cases[number]);
        s.check_values();  // beside stale column files
        s.check_positions();
        s.check_readers();
        s.files.catch_up();
        CHECK(s.check_values() == 0);
        s.send(1);
        s.remove([](const GapEvent& one) { return one.n == 55; });
        s.send(2);
        s.files.catch_up();
        s.check_values();
        s.check_positions();
        s.check_readers();
    }
}

TEST_CASE("gaps: a scan whose snapshot is older than a rewrite makes up no rows") {
    GappedStream s;
    s.send(12);
    s.remove_unseen([](const GapEvent& one) { return one.partition == 0 || one.n % 3 == 0; });
    s.check_values();
}

TEST_CASE("gaps: a column file that outlived a rewrite is removed") {
    GappedStream s;
    s.send(3);
    s.files.catch_up();
    REQUIRE(s.has_in_column_files("<0>"));
    s.remove([](const GapEvent& one) { return one.n == 0; });
    s.files.catch_up();
    CHECK(!s.has_in_column_files("<0>"));
    CHECK(s.has_in_column_files("<1>"));
    const auto removed = read_event(s.shard.disk(), {s.shard.dir(), s.stream->id, 0, 0}, 100);
    REQUIRE(!removed);
    CHECK(removed.error().code == Errc::not_found);
}
