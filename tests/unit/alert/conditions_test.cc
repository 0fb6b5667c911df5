#include "alert/detail/conditions.h"

#include "base/text.h"
#include "sql/statement.h"

#include <catch2/catch_test_macros.hpp>

#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

namespace weir::alert {
namespace {

// The stream `orders`, and the stream `large` that is derived from it.
std::shared_ptr<const apply::Definitions> orders_and_large() {
    auto all = std::make_shared<apply::Definitions>();
    for (const std::string text :
         {"CREATE STREAM orders (x INTEGER)", "CREATE STREAM large (x INTEGER) AS SELECT x FROM orders"}) {
        const auto create = std::get<sql::CreateStream>(sql::parse(text).value());
        auto stream = std::make_shared<record::Stream>(sql::stream_of(create, text));
        stream->id = {ShardId(0), LogIndex(all->streams.size() + 1)};
        stream->name = create.name;
        all->streams.put(create.name, stream);
        if (create.name == "orders") continue;
        apply::ViewDefinition flow{stream->id, create.name, {}, text, {}};
        flow.kind = apply::FlowKind::stream;
        flow.type = apply::FlowType::derived_stream;
        flow.sources = {all->stream("orders")->id};
        all->views.put(create.name, std::make_shared<apply::ViewDefinition>(flow));
    }
    return all;
}

Condition alerted_about(const char* name, std::string object, std::string relation = {}) {
    return {name, {std::move(object), "", std::move(relation)}, find_built_in(name)};
}

TEST_CASE("conditions: each cause of rows that are not current is listed once") {
    const auto present = orders_and_large();
    catalog::Fault fault{"orders", catalog::Health::behind, 0, "the source secret is copying"};
    Health health;
    const auto listed = [&](const std::vector<Condition>& alerted = {}, const sql::StreamScope& scope = {}) {
        const auto report = catalog::HealthReport::of(present, {{fault}});
        std::string lines;
        for (const Condition& one : conditions_without_alerts(alerted, health, *report, *present, scope))
            append_all(lines, one.name, ' ', one.finding.kind, ": ", one.finding.text, '\n');
        return lines;
    };
    const std::string behind = "sys.not_current behind: orders is behind, because the source secret is copying.\n";
    CHECK(listed() == behind);
    const std::string limited = listed({}, sql::StreamScope::of({"*"}).value());
    CHECK(limited.starts_with("sys.not_current behind: orders: these rows are not current"));
    CHECK(limited.find("secret") == std::string::npos);

    health.consumers = {{.kind = Consumer::Kind::source, .name = "secret", .relation = "", .fills = {"orders"}}};
    CHECK(listed({alerted_about("sys.source_errors", "secret")}) == behind);
    CHECK(listed({alerted_about("sys.source_lag", "other")}) == behind);
    CHECK(listed({alerted_about("sys.source_lag", "secret")}).empty());
    CHECK(listed({alerted_about("sys.incomplete", "orders")}).empty());
    health.consumers[0].is_paused = true;
    CHECK(
        listed() ==
        "sys.paused source: Source secret is paused, so what it fills is behind. To continue: RESUME SOURCE secret\n");

    health.consumers.clear();
    fault.is_expected = true;  // as of a retired mirror, whose readers still need a new source
    CHECK(listed().starts_with("sys.not_current behind: large is behind"));
}

TEST_CASE("conditions: a link leads to the screen of the object") {
    const auto present = orders_and_large();
    const auto f = [&](const Condition& condition, const std::string& want) {
        const Place place = place_of(condition, *present);
        CHECK(concat(place.link, '|', place.subject_kind, '|', place.subject) == want);
    };
    f({"my alert", {"web1", ""}}, "/alerts/my%20alert|alert|my alert");
    f(alerted_about("sys.clock", "clock"), "/alerts/sys.clock||");
    f(alerted_about("sys.node_down", "n2"), "/cluster||");
    f(alerted_about("sys.incomplete", "orders"), "/s/orders|relation|orders");
    f(alerted_about("sys.incomplete", "large"), "/v/large|relation|large");
    f(alerted_about("sys.field_type", "orders.x", "orders"), "/s/orders|relation|orders");
    f(alerted_about("sys.dead_letters", "orders", "orders"), "/dead-letters?stream=orders|relation|orders");
    f(alerted_about("sys.sink_lag", "out"), "/connectors|connector|out");
    f(alerted_about("sys.group_lag", "a/b/orders", "orders"), "/consumers/a%2Fb|group|a/b");
}

}  // namespace
}  // namespace weir::alert
