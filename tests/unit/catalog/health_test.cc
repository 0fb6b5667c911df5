#include "catalog/health.h"

#include "sql/statement.h"

#include <catch2/catch_test_macros.hpp>

#include <memory>
#include <string>
#include <variant>
#include <vector>

namespace weir::catalog {
namespace {

// a --> only_x --> last
// a --> only_y
// b --------------^
struct SmallPipeline {
    SmallPipeline() {
        add("CREATE STREAM a (x INTEGER, y INTEGER)", {});
        add("CREATE STREAM b (x INTEGER)", {});
        // Younger than its reader, as a replacement is.
        add("CREATE STREAM last (x INTEGER) AS SELECT x FROM only_x UNION ALL SELECT x FROM b", {4, 2});
        add("CREATE STREAM only_x (x INTEGER) AS SELECT x FROM a", {1});
        add("CREATE STREAM only_y (x INTEGER) AS SELECT x FROM a WHERE Y > 0", {1});
    }
    void add(const std::string& text, const std::vector<std::uint64_t>& sources) {
        const auto create = std::get<sql::CreateStream>(sql::parse(text).value());
        auto stream = std::make_shared<record::Stream>(sql::stream_of(create, text));
        stream->id = {ShardId(0), LogIndex(all.streams.size() + 1)};
        stream->name = create.name;
        all.streams.put(create.name, stream);
        if (sources.empty()) return;
        apply::ViewDefinition flow{stream->id, create.name, {}, text, {}};
        flow.kind = apply::FlowKind::stream;
        flow.type = apply::FlowType::derived_stream;
        for (const std::uint64_t index : sources)
            flow.sources.push_back({ShardId(0), LogIndex(index)});
        all.views.put(create.name, std::make_shared<apply::ViewDefinition>(flow));
    }
    void stop(const std::string& name, std::int64_t at_ms) {
        apply::ViewDefinition flow = *all.flow(name);
        flow.state = apply::FlowState::stopped("too large");
        flow.state.stopped_ms = at_ms;
        all.views.put(name, std::make_shared<apply::ViewDefinition>(flow));
    }
    HealthReport::Ptr report(std::vector<Fault> faults = {}, const HealthReport* last = nullptr) const {
        return HealthReport::of(std::make_shared<const apply::Definitions>(all), {std::move(faults)}, last);
    }

    apply::Definitions all;
};

TEST_CASE("health: a relation has the worst of what it reads, and of two alike the older") {
    const SmallPipeline pipeline;
    CHECK(pipeline.report()->is_all_current());
    const auto f = [&](Health of_a, Health of_b, const std::string& origin) {
        const auto report = pipeline.report({{"a", of_a, 2000, "of a"}, {"b", of_b, 1000, "of b"}});
        CHECK(report->worst_of("LAST").origin == origin);
        CHECK(report->worst_of("last").why == "of " + origin);
        CHECK(report->worst_of("only_y").health == of_a);
    };
    f(Health::stopped, Health::behind, "a");
    f(Health::behind, Health::stopped, "b");
    f(Health::behind, Health::behind, "b");
    CHECK(pipeline.report({{"b", Health::behind, 1000, "of b"}})->count(Health::behind) == 2);
    CHECK(pipeline.report({{"gone", Health::stopped, 1000, "of it"}})->count(Health::stopped) == 0);
}

TEST_CASE("health: a fault that only warns is passed on as that, and hides no other") {
    const SmallPipeline pipeline;
    const Fault skipped = lost_column("a", "", 1000, "skipped", Fails::none);
    const auto lagging = pipeline.report({skipped, {"a", Health::behind, 2000, "paused"}});
    REQUIRE(lagging->faults_of("last").size() == 2);
    CHECK(lagging->faults_of("last")[0].fails == Fails::none);
    CHECK(lagging->faults_of("last")[1].why == "paused");
    CHECK(pipeline.report({skipped, lost_column("b", "", 2000, "dropped")})->worst_of("last").why == "dropped");
}

TEST_CASE("health: an older format packs only what its nodes can read") {
    const auto f = [](Fails fails, Format format, Health want_health, Fails want_fails) {
        Fault read;
        unpack_health(packed_health(lost_column("a", "", 0, "", fails), format), read);
        CHECK(read.health == want_health);
        CHECK(read.fails == want_fails);
    };
    for (const Fails fails : {Fails::all, Fails::deletes, Fails::none})
        f(fails, Format::v11, Health::incomplete, fails);
    f(Fails::deletes, Format::v10, Health::incomplete, Fails::all);
    f(Fails::none, Format::v10, Health::behind, Fails::all);
}

TEST_CASE("health: a lost column concerns only the flows that read it") {
    const SmallPipeline pipeline;
    const auto report =
        pipeline.report({lost_column("a", "y", 1000, "y is gone"), {"a", Health::behind, 2000, "slow"}});
    CHECK(report->faults_of("a").size() == 2);
    CHECK(report->worst_of("only_y").message() ==
          "only_y has been incomplete since 1970-01-01T00:00:01.000Z, because y is gone");
    CHECK(report->worst_of("only_y").column.empty());
    CHECK(report->worst_of("only_x").health == Health::behind);
    CHECK(report->worst_of("b").health == Health::current);
}

TEST_CASE("health: a reader that stops with its input names that input, and a report follows a change") {
    SmallPipeline pipeline;
    pipeline.stop("last", 0);
    const auto first = pipeline.report();
    CHECK(first->worst_of("last").message() == "last is out of date, because the stream last has stopped: too large");
    CHECK(first->worst_of("last").anonymous_message().find("last") == std::string::npos);
    CHECK(pipeline.report({}, first.get())->faults_of("last").data() == first->faults_of("last").data());
    pipeline.stop("only_x", 0);
    const auto second = pipeline.report({}, first.get());
    CHECK(second->worst_of("last").origin == "only_x");
    pipeline.add("CREATE STREAM later (x INTEGER) AS SELECT x FROM last", {3});
    CHECK(pipeline.report({}, second.get())->worst_of("later").origin == "only_x");
}

}  // namespace
}  // namespace weir::catalog
