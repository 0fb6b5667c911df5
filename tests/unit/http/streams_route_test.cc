#include "definitions/erased_keys.h"
#include "definitions/indexes.h"
#include "definitions/tables.h"
#include "fakes.h"
#include "store/database.h"
#include "support/temp_dir.h"

#include <catch2/catch_test_macros.hpp>
#include <nlohmann/json.hpp>

using namespace weir;
using namespace weir::http::test;

namespace {

// A view.db with `rows` of the tables that the routes read.
void write_tables(const weir::test::TempDir& dir, const std::string& rows) {
    auto db = store::Database::open(dir.file("view.db"), {});
    REQUIRE(db);
    REQUIRE(db.value()->exec(concat(apply::tables_ddl, apply::erased_keys_ddl, apply::indexes_ddl)));
    REQUIRE(db.value()->exec(rows));
}

}  // namespace

TEST_CASE("A page of streams") {
    const weir::test::TempDir dir;
    const auto id = [](std::uint64_t index) { return std::to_string(ObjectId{ShardId(0), LogIndex(index)}.packed()); };
    write_tables(dir, "INSERT INTO _ends VALUES(" + id(1) + ", 0, 5, 25, 0, 0, 100), (" + id(1) +
                          ", 1, 0, 1, 0, 0, 10), (" + id(1) + ", -1, 0, 3, 0, 0, 7), (" + id(2) +
                          ", 0, 0, 90, 0, 0, 50), (" + id(9) + ", 0, 0, 1, 0, 0, 1);" +  // 9: dropped a moment ago
                          "INSERT INTO _counters VALUES(" + id(1) + ", 20, 3, 2, 1);");
    Door door;
    door.catalog.shard.dir = dir.path();
    std::vector<record::StreamPtr> streams;
    for (const char* name : {"b", "B2", "a", "c'"}) {
        auto stream = std::make_shared<record::Stream>(*make_stream(name, streams.size() + 1));
        stream->created_at_ms = 1'431'857'104'000 - static_cast<std::int64_t>(streams.size());
        if (streams.empty()) stream->retain_bytes = 4096;
        streams.push_back(stream);
    }
    door.catalog.set(streams);
    const auto names = [&](std::string_view query) {
        const Response r = door.ask(request("GET", "/v1/streams" + std::string(query)));
        INFO(query << "\n" << r.body);
        REQUIRE(r.status == 200);
        const auto page = nlohmann::json::parse(r.body);
        std::string out;
        for (const auto& stream : page["streams"])
            out += stream["name"].get<std::string>() + ' ';
        return out + "| " + (page["next"].is_null() ? "" : page["next"].get<std::string>());
    };
    CHECK(
        has(door.ask(request("GET", "/v1/streams?prefix=b")).body,
            "{\"streams\":[{\"name\":\"b\",\"id\":\"0:1\",\"shard\":0,\"leader\":\"n1\",\"partitions\":4,\"events\":21,"
            "\"bytes\":117,\"stored_bytes\":117,\"created_at\":\"2015-05-17T10:05:04.000Z\",\"received\":26,\"stored\":"
            "20,\"duplicate\":3,"
            "\"dead_lettered\":2,\"refused\":1,\"retain\":\"7d\",\"retain_bytes\":4096,\"last_event_at\":null}],"
            "\"next\":null}"));
    CHECK(names("") == "B2 a b c' | ");  // by their bytes
    CHECK(names("?sort=-name") == "c' b a B2 | ");
    CHECK(names("?limit=2") == "B2 a | a");
    CHECK(names("?limit=2&after=a") == "b c' | ");
    CHECK(names("?limit=2&sort=-name&after=b") == "a B2 | ");
    CHECK(names("?limit=3&sort=-events") == "B2 b a | 0:a");
    CHECK(names("?limit=3&sort=-events&after=0:a") == "c' | ");
    CHECK(names("?sort=bytes&after=0:c'") == "B2 b | ");
    CHECK(names("?sort=created_at&limit=1") == "c' | 1431857103997:c'");
    CHECK(names("?prefix=c'") == "c' | ");
    auto f = [&](std::string_view query, int status, std::string_view part) {
        const Response r = door.ask(request("GET", "/v1/streams" + std::string(query)));
        INFO(query << "\n" << r.body);
        CHECK(r.status == status);
        CHECK(has(r.body, part));
    };
    f("?sort=name;drop", 400, "sort is");
    f("?limit=0", 400, "limit");
    f("?limit=10001", 400, "limit");
    f("?sort=events&after=b", 400, "after");
    f("?prefx=a", 400, "unknown parameter");
    f("?fields=events,name&prefix=b", 200, "{\"streams\":[{\"events\":21,\"name\":\"b\"}],");
    f("?fields=name,rows", 400, "fields are");
    f("?fields=name,name", 400, "fields are");
    f("?fields=&prefix=b", 200, "{\"name\":\"b\",\"id\":\"0:1\",");
    door.catalog.shard.is_ready = false;
    f("", 503, "recovering");
}

TEST_CASE("Views and the cluster") {
    Door door;
    door.pool.script([](const query::QueryRequest&, query::ResultSink& sink) -> Result<query::QuerySummary> {
        sink.columns({{"name", "TEXT"}, {"progress", "REAL"}});
        sink.row({store::Value::of(std::string_view("v")), store::Value::of(1.0)});
        return query::QuerySummary{LogIndex(1), false, 1};
    });
    CHECK(door.ask(request("GET", "/v1/views")).body == "{\"views\":[{\"name\":\"v\",\"progress\":1.0}]}\n");
    const Response r = door.ask(request("GET", "/v1/cluster"));
    CHECK(has(r.body, "{\"nodes\":[{\"name\":\"n1\",\"role\":\"leader\",\"address\":\"127.0.0.1:"));
    CHECK(has(r.body,
              "\"shards\":[{\"shard\":0,\"leader\":\"n1\",\"ready\":true,\"committed\":7,\"visible\":7,"
              "\"state\":\"ready\",\"streams\":"));
    CHECK(has(r.body, "}],\"label\":\"\",\"colour\":\"\",\"page_reads_only\":false}"));
}

TEST_CASE("One stream") {
    const weir::test::TempDir dir;
    const std::string id = std::to_string(ObjectId{ShardId(0), LogIndex(3)}.packed());
    write_tables(dir,
                 "INSERT INTO _applied VALUES(1, 12, 0);"
                 "INSERT INTO _ends VALUES(" +
                     id + ", 1, 5, 25, 0, 0, 0), (" + id +
                     ", -1, 0, 3, 0, 0, 0);"
                     "INSERT INTO _counters VALUES(" +
                     id + ", 20, 3, 2, 1);");
    Door door;
    door.catalog.shard.dir = dir.path();
    const Response r = door.ask(request("GET", "/v1/streams/clicks"));
    INFO(r.body);
    CHECK(r.status == 200);
    CHECK(has(r.body, "{\"name\":\"clicks\",\"id\":\"0:3\",\"leader\":\"n1\",\"shard\":0,"));
    CHECK(has(r.body,
              "\"partitions\":[{\"partition\":0,\"leader\":\"n1\",\"start_offset\":0,\"end_offset\":0},"
              "{\"partition\":1,\"leader\":\"n1\",\"start_offset\":5,\"end_offset\":25},"));
    CHECK(has(r.body,
              "\"columns\":[{\"name\":\"event_id\",\"type\":\"TEXT\",\"path\":\"$.event_id\",\"not_null\":false}"));
    CHECK(has(r.body, "\"settings\":{\"partitions\":4,\"retain\":\"7d\""));
    CHECK(
        has(r.body, "\"counters\":{\"received\":26,\"stored\":20,\"duplicate\":3,\"dead_lettered\":2,\"refused\":1}"));
    CHECK(has(r.body, "\"applied_index\":\"0:12\""));
    CHECK(door.ask(request("GET", "/v1/streams/none")).status == 404);
    CHECK(door.ask(request("GET", "/v1/streams/%2e%2e")).status == 404);
}

TEST_CASE("What a request for events may say") {
    Door door;
    auto f = [&](std::string_view target, int status, std::string_view part) {
        const Response r = door.ask(request("GET", "/v1/streams/" + std::string(target)));
        INFO(target << "\n" << r.body);
        CHECK(r.status == status);
        CHECK(has(r.body, part));
    };
    f("none/events", 404, "not_found");
    f("clicks/events?where=a&last=3", 400, "last counts all events");
    f("clicks/events?where=(a", 400, "'(' without ')'");
    f("clicks/events?where=1;2", 400, "\"position\":1");
    f("clicks/events?from=yesterday", 400, "RFC 3339");
    f("clicks/events?from=9:1:0", 400, "another shard");
    door.catalog.shard.visible_index = 3;  // what is committed and not applied yet is no other log
    f("clicks/events?from=0:8:1", 400, "beyond the end of the log, which is at 0:7");
    f("clicks/events?from=0:9:0", 400, "set `from` to beginning, end or a time");
    f("clicks/events?from=0:18446744073709551615:0", 400, "from");
    door.catalog.shard.visible_index = 7;
    f("clicks/events?limit=0", 400, "limit");
    f("clicks/events?limit=10001", 400, "limit");
    f("clicks/events?last=x", 400, "last");
    f("clicks/events?form=end", 400, "unknown parameter");
    door.catalog.shard.is_ready = false;
    f("clicks/events", 503, "recovering");
    // The names of what there is come with the last of the log: until then no name is unknown.
    f("none/events", 503, "recovering");
    f("none", 503, "recovering");
}

TEST_CASE("What a request for one event may say") {
    Door door;
    auto f = [&](std::string_view target, int status, std::string_view part) {
        const Response r = door.ask(request("GET", "/v1/streams/" + std::string(target)));
        INFO(target << "\n" << r.body);
        CHECK(r.status == status);
        CHECK(has(r.body, part));
    };
    f("none/event?partition=0&offset=0", 404, "there is no stream none");
    f("clicks/event", 400, "named by its place");
    f("clicks/event?partition=0", 400, "named by its place");
    f("clicks/event?partition=-1&offset=0", 400, "named by its place");
    f("clicks/event?partition=4294967296&offset=0", 400, "named by its place");
    f("clicks/event?partition=4&offset=0", 404, "there is no partition 4: clicks has 4, counted from 0");
    f("clicks/event?partition=0&offset=0&bytes=some", 400, "bytes is a number");
    f("clicks/event?partition=0&ofset=0", 400, "unknown parameter");
    door.catalog.shard.is_ready = false;
    f("clicks/event?partition=0&offset=0", 503, "recovering");
}

TEST_CASE("What a request for a histogram may say") {
    const weir::test::TempDir dir;
    {
        auto db = store::Database::open(dir.file("view.db"), {});
        REQUIRE(db);
        REQUIRE(db.value()->exec(concat(apply::tables_ddl, apply::erased_keys_ddl, apply::indexes_ddl)));
        const std::string id = std::to_string(ObjectId{ShardId(0), LogIndex(3)}.packed());
        REQUIRE(
            db.value()->exec("INSERT INTO _applied VALUES(1, 12, 0);"
                             "INSERT INTO _objects VALUES(" +
                             id + ", 'stream', 'clicks', NULL, 1, '', 0, 'live', 1);"));
    }
    Door door;
    door.catalog.shard.dir = dir.path();
    auto f = [&](std::string_view target, int status, std::string_view part) {
        const Response r = door.ask(request("GET", "/v1/streams/" + std::string(target)));
        INFO(target << "\n" << r.body);
        CHECK(r.status == status);
        CHECK(has(r.body, part));
    };
    f("clicks/histogram?from=1000&to=1970-01-01T00:00:02Z&buckets=2", 200,
      "{\"stream\":\"clicks\",\"time\":\"append\",\"from_ms\":1000,\"to_ms\":2000,\"bucket_ms\":500,"
      "\"buckets\":[{\"from_ms\":1000,\"events\":0},{\"from_ms\":1500,\"events\":0}],\"events\":0,\"exact\":true,"
      "\"granularity_ms\":0,\"untimed\":0,\"applied_index\":\"0:12\"}");
    f("clicks/histogram", 200, "\"buckets\":[],");
    f("clicks/histogram?from=5m", 200, "\"exact\":true");
    f("clicks/histogram?to=9223372036854775807&buckets=1000", 200, "\"buckets\":[");
    f("none/histogram", 404, "not_found");
    f("clicks/histogram?from=2&to=2", 400, "from must be before to");
    f("clicks/histogram?from=yesterday", 400, "from is an RFC 3339 time");
    f("clicks/histogram?to=-1", 400, "to is an RFC 3339 time");
    f("clicks/histogram?buckets=0", 400, "buckets is a number from 1 to 1000");
    f("clicks/histogram?buckets=1001", 400, "buckets");
    f("clicks/histogram?bucket=1", 400, "unknown parameter");
    door.catalog.shard.is_ready = false;
    f("clicks/histogram", 503, "recovering");
}
