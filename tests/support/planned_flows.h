// Definitions that are made from statements by the planner alone, for tests of code that reads a snapshot.
#pragma once

#include "definitions/definitions.h"
#include "planner/flow_plan.h"
#include "sql/statement.h"

#include <catch2/catch_test_macros.hpp>

#include <initializer_list>
#include <map>
#include <memory>
#include <string>
#include <utility>

namespace weir::test {

class PlannedFlows {
  public:
    PlannedFlows(std::initializer_list<const char*> statements) {
        all_.format = format_newest;
        for (const char* text : statements)
            add(text);
    }

    void add(const std::string& text) {
        INFO(text);
        const sql::Statement parsed = need(sql::parse(text));
        const ObjectId id{ShardId(0), LogIndex(++count_)};
        if (const auto* view = std::get_if<sql::CreateView>(&parsed))
            add_view(id, *view);
        else
            add_stream(id, std::get<sql::CreateStream>(parsed));
    }

    const apply::Definitions& all() const { return all_; }
    const apply::ViewDefinition& flow(const std::string& name) const { return *all_.flow(name); }
    ObjectId id(const std::string& name) const { return all_.source(name)->id; }
    const apply::FlowPlan& plan(const std::string& name) const { return plans_.at(name); }

  private:
    template <class T>
    static T need(Result<T> result) {
        if (!result) FAIL(result.error().detail);
        return std::move(result).value();
    }

    sql::FindStream find() const {
        return [this](std::string_view name) { return all_.source(name); };
    }

    void add_stream(ObjectId id, sql::CreateStream create) {
        if (create.query) create = need(apply::settle_flow(create, nullptr, find(), all_.format));
        const std::string text = sql::definition(create);
        const auto stream = std::make_shared<record::Stream>(sql::stream_of(create, text));
        stream->id = id;
        stream->name = create.name;
        all_.streams.put(create.name, stream);
        if (!create.query && !create.is_table) return;
        apply::ViewDefinition flow{id, create.name, id, text, apply::FlowState::live()};
        flow.kind = create.is_table ? apply::FlowKind::table : apply::FlowKind::stream;
        add_flow(std::move(flow), need(apply::plan_flow(create, find())));
    }

    void add_view(ObjectId id, sql::CreateView create) {
        const record::StreamPtr source = all_.source(create.stream);
        create.is_row_view = create.is_row_view || source->is_table();
        sql::settle(create, semantics_newest);
        const record::Stream root = source != nullptr ? *source : record::Stream();
        create.printed = need(apply::plan_flow(root, create, find())).printed;
        apply::ViewDefinition flow{id, create.name, id, sql::definition(create), apply::FlowState::live()};
        // Only the stored text names the columns of a row view.
        const apply::FlowPlan plan = need(apply::plan_flow(root, need(sql::stored_view(flow.statement)), find()));
        const auto table = std::make_shared<record::Stream>(plan.as_table);
        table->id = id;
        flow.as_table = table;
        add_flow(std::move(flow), plan);
    }

    void add_flow(apply::ViewDefinition flow, const apply::FlowPlan& plan) {
        flow.type = apply::flow_type(flow.kind, plan);
        if (!plan.inputs.empty()) flow.stream = plan.inputs[0]->id;
        for (const auto* sources : {&plan.inputs, &plan.tables, &plan.followed})
            for (const record::StreamPtr& source : *sources)
                flow.sources.push_back(source->id);
        const std::string name = flow.name;
        plans_[name] = plan;
        all_.views.put(name, std::make_shared<const apply::ViewDefinition>(std::move(flow)));
    }

    apply::Definitions all_;
    std::map<std::string, apply::FlowPlan> plans_;
    std::uint64_t count_ = 0;
};

// One flow of each type, and row views that keep different data.
inline PlannedFlows every_type_of_flow() {
    return PlannedFlows({
        "CREATE STREAM orders (id INTEGER, buyer INTEGER, total REAL, at TIMESTAMP, EVENT TIME at)",
        "CREATE STREAM payments (id INTEGER, at TIMESTAMP, EVENT TIME at)",
        "CREATE TABLE buyers (id INTEGER PRIMARY KEY, name TEXT, city TEXT)",
        "CREATE STREAM named AS SELECT o.id, o.buyer AS person, b.name, o.total * 2 AS total "
        "FROM orders o JOIN buyers b ON b.id = o.buyer",
        "CREATE STREAM paid AS SELECT o.id, o.buyer FROM orders o JOIN payments p "
        "ON p.id = o.id AND p.at BETWEEN o.at AND o.at + INTERVAL '1 hour' LATENESS 10m",
        "CREATE TABLE last_order AS SELECT buyer, id FROM orders PRIMARY KEY (buyer)",
        "CREATE MATERIALIZED VIEW hourly AS SELECT window_start, buyer, sum(total) AS total "
        "FROM TUMBLE(orders, 1h) GROUP BY window_start, buyer KEEP 7d",
        "CREATE MATERIALIZED VIEW daily AS SELECT bucket(window_start, '1d') AS day, buyer, sum(total) AS total "
        "FROM hourly GROUP BY 1, 2 KEEP 90d",
        "CREATE MATERIALIZED VIEW cities AS SELECT city, count(*) AS n FROM buyers GROUP BY city",
        "CREATE MATERIALIZED VIEW largest AS SELECT id, buyer, total FROM orders ORDER BY total DESC LIMIT 10",
        "CREATE MATERIALIZED VIEW recent AS SELECT id, buyer FROM orders WHERE at > now() - INTERVAL '1 hour'",
        "CREATE MATERIALIZED VIEW nightly AS SELECT 1 AS one REFRESH EVERY 1d",
    });
}

}  // namespace weir::test
