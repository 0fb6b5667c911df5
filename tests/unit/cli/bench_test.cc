#include "cli/bench/bench.h"

#include "capture.h"
#include "cli/bench/bench_parts.h"
#include "cli/detail/json.h"
#include "fake_server.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <set>
#include <sstream>

namespace weir::cli {
namespace {

constexpr LoadOptions small{.events = 2'000, .batch = 100, .duplicates_percent = 5, .seed = 3};

std::string view_rows(const GroupSums& groups) {
    std::string rows;
    for (const auto& [key, sum] : groups) {
        rows += (rows.empty() ? "[" : ",[") + std::to_string(key.first) + "," + std::to_string(key.second) + "," +
                std::to_string(sum.count) + "," + std::to_string(sum.bytes) + "]";
    }
    return "{\"columns\":[{\"name\":\"a\"},{\"name\":\"b\"},{\"name\":\"c\"},{\"name\":\"d\"}],\"rows\":[" + rows +
           "]}";
}

// A server that deduplicates by event_id and knows the view's rows beforehand; `forget`: it takes that many duplicates
// for new; `reversed`: it says that events are stored the other way round.
test::FakeServer::Handler model(const GroupSums& groups, int forget, bool reversed = false) {
    return [groups, forget, reversed, ids = std::set<std::string>(), stored = std::vector<std::string>(),
            index = 0](const test::FakeRequest& request) mutable {
        test::FakeReply reply;
        if (request.target == "/v1/sql" && request.body.find("SELECT user_id, event_id FROM") != std::string::npos) {
            if (reversed) std::ranges::reverse(stored);
            std::string rows;
            for (const std::string& row : stored)
                rows += (rows.empty() ? "" : ",") + row;
            reply.body = "{\"columns\":[{\"name\":\"user_id\"},{\"name\":\"event_id\"}],\"rows\":[" + rows + "]}";
            return reply;
        }
        if (request.target == "/v1/sql") {
            const bool is_rows = request.body.find("window_start, status, n, bytes FROM") != std::string::npos &&
                                 request.body.find("CREATE") == std::string::npos;
            reply.body = is_rows ? view_rows(groups) : R"({"columns":[{"name":"n"}],"rows":[[1]]})";
            return reply;
        }
        int accepted = 0, duplicates = 0;
        for (std::size_t at = 0; at < request.body.size(); at = request.body.find('\n', at) + 1) {
            const std::string id = request.body.substr(at + 13, 24);
            const bool is_new = ids.insert(id).second;
            const std::size_t user = request.body.find("\"user_id\":\"", at) + 11;
            if (is_new)
                stored.push_back("[\"" + request.body.substr(user, request.body.find('"', user) - user) + "\",\"" + id +
                                 "\"]");
            if (is_new || forget-- > 0) {
                ++accepted;
            } else {
                ++duplicates;
            }
        }
        reply.body = "{\"accepted\":" + std::to_string(accepted) + ",\"duplicates\":" + std::to_string(duplicates) +
                     ",\"rejected\":0,\"applied_index\":\"0:" + std::to_string(++index) + "\"}";
        return reply;
    };
}

struct RanLoad {
    Exit exit;
    std::string out;
    std::string err;
};

RanLoad ran_load(const test::FakeServer::Handler& handler, BenchKind kind, bool json, const LoadOptions& load = small,
                 std::int64_t runs = 1) {
    test::FakeServer server(handler);
    test::Capture capture;
    BenchOptions options;
    options.kind = kind;
    options.load = load;
    options.connections = 4;
    options.server = server.choice();
    options.json = json;
    options.runs = runs;
    const Exit exit = run_bench(capture.console, options);
    return {exit, capture.out(), capture.err()};
}

TEST_CASE("a correct server passes, and the figures are there") {
    const Load load = make_load(small);
    const RanLoad json = ran_load(model(load.groups, 0), BenchKind::e2e, true);
    INFO(json.err);
    CHECK(json.exit == Exit::ok);
    for (const char* key :
         {"\"bench\":\"e2e\"", "\"ok\":true", "\"events_per_s\":", "\"mb_per_s\":", "\"p50_ms\":", "\"p95_ms\":",
          "\"p99_ms\":", "\"view_lag_p50_ms\":", "\"view_lag_p95_ms\":", "\"view_lag_p999_ms\":", "\"out_of_order\":0",
          "\"conditions\":{", "\"events\":2000,", "\"bound_by\":"}) {
        INFO(key);
        CHECK(json.out.find(key) != std::string::npos);
    }
    const RanLoad table = ran_load(model(load.groups, 0), BenchKind::e2e, false);
    CHECK(table.exit == Exit::ok);
    CHECK(table.out.find("counts agree: ") != std::string::npos);
    CHECK(table.out.find("p50 ms  p95 ms  p99 ms  p99.9 ms  max ms") != std::string::npos);
    CHECK(table.out.find("\n0 out of order, of ") != std::string::npos);
    std::istringstream visible(table.out.substr(std::min(table.out.find("durable to visible"), table.out.size())));
    std::string word;
    visible >> word >> word >> word;
    for (int i = 0; i < 5; ++i) {
        double ms = -1;
        CHECK(visible >> ms);
        CHECK(ms >= 0);
    }
}

TEST_CASE("of two runs the slower is shown, not the better one as the median") {
    const test::FakeServer::Handler fresh = model(make_load(small).groups, 0);
    const RanLoad r = ran_load(
        [&fresh, handler = fresh](const test::FakeRequest& request) mutable {
            if (request.body.find("CREATE STREAM") != std::string::npos) handler = fresh;  // a run's own
            return handler(request);
        },
        BenchKind::ingest, true, small, 2);
    INFO(r.err);
    REQUIRE(r.exit == Exit::ok);
    const Result<Json> document = parse_json(r.out);
    REQUIRE(document);
    const Json& rates = document.value()["conditions"]["runs_events_per_s"];
    REQUIRE(rates.size() == 2);
    CHECK(document.value()["events_per_s"].get<double>() == std::min(rates[0].get<double>(), rates[1].get<double>()));
}

TEST_CASE("events of a key that are stored the other way round are found") {
    constexpr LoadOptions larger{.events = 40'000, .batch = 1000, .duplicates_percent = 5, .seed = 3};
    const RanLoad r = ran_load(model(make_load(larger).groups, 0, true), BenchKind::ingest, true, larger);
    CHECK(r.exit == Exit::failed);
    CHECK(r.out.find("\"ok\":false") != std::string::npos);
    CHECK(r.err.find("out of order, of ") != std::string::npos);
}

TEST_CASE("a duplicate that was taken for new is found") {
    const Load load = make_load(small);
    const RanLoad r = ran_load(model(load.groups, 1), BenchKind::ingest, true);
    CHECK(r.exit == Exit::failed);
    CHECK(r.out.find("\"ok\":false") != std::string::npos);
    CHECK(r.err.find("error: accepted: ") != std::string::npos);
    CHECK(r.err.find("error: duplicates: ") != std::string::npos);
}

TEST_CASE("a view that is wrong is found, also where its totals agree") {
    const Load load = make_load(small);
    GroupSums lost = load.groups;
    lost.begin()->second.count -= 1;
    RanLoad r = ran_load(model(lost, 0), BenchKind::ingest, true);
    CHECK(r.exit == Exit::failed);
    CHECK(r.err.find("the view's events") != std::string::npos);
    GroupSums shifted = load.groups;
    shifted.begin()->second.count -= 1;
    shifted.rbegin()->second.count += 1;
    r = ran_load(model(shifted, 0), BenchKind::ingest, true);
    CHECK(r.exit == Exit::failed);
    CHECK(r.err.find("its sums per window and status are not") != std::string::npos);
}

TEST_CASE("a key that may not create the stream is told by the exit code") {
    const auto refuse = [](const test::FakeRequest&) {
        test::FakeReply reply;
        reply.status = 403;
        reply.headers = "Content-Type: application/problem+json\r\n";
        reply.body = R"({"code":"forbidden","detail":"CREATE needs the role admin"})";
        return reply;
    };
    const RanLoad ran = ran_load(refuse, BenchKind::ingest, false);
    CHECK(ran.exit == Exit::unauthorised);
    CHECK(ran.err.find("error: CREATE needs the role admin\n") != std::string::npos);
}

TEST_CASE("rows of the view") {
    const auto groups = parse_groups(
        R"({"columns":[{"name":"a"},{"name":"b"},{"name":"c"},{"name":"d"}],"rows":[["1970-01-01T01:00:00.000Z",200,3,9]]})");
    REQUIRE(groups);
    CHECK(groups.value() == GroupSums{{{3'600'000, 200}, {3, 9}}});
    CHECK_FALSE(parse_groups(R"({"columns":[{"name":"a"}],"rows":[[1]]})"));
    CHECK_FALSE(
        parse_groups(R"({"columns":[{"name":"a"},{"name":"b"},{"name":"c"},{"name":"d"}],"rows":[["x",1,2,3]]})"));
}

TEST_CASE("the disk's floor") {
    test::Capture capture;
    const auto floor = fdatasync_ms("/tmp", 4096, 20, *capture.console.clock);
    REQUIRE(floor);
    REQUIRE(floor.value().size() == 20);
    CHECK(std::ranges::is_sorted(floor.value()));
    CHECK(floor.value().front() >= 0);
    CHECK_FALSE(fdatasync_ms("/nonexistent", 4096, 20, *capture.console.clock));
}

TEST_CASE("a folder that cannot be written in is told before any event is made") {
    for (const BenchKind kind : {BenchKind::ingest, BenchKind::sql, BenchKind::dedup, BenchKind::nexmark}) {
        test::Capture capture;
        BenchOptions options;
        options.kind = kind;
        options.dir = "/nonexistent";
        CHECK(run_bench(capture.console, options) == Exit::disk);
        CHECK(capture.err() ==
              "error: cannot write in /nonexistent: No such file or directory; choose another folder with --dir\n");
    }
}

}  // namespace
}  // namespace weir::cli
