#include "statement/customers.h"

#include "definitions/customer_access.h"
#include "support/planned_flows.h"

#include <catch2/catch_test_macros.hpp>

#include <memory>
#include <string>
#include <utility>

namespace weir::statement {
namespace {

// `events` and `second` are per customer. The sink `call` reads `copied`, and fills `answers`.
class CustomerLineage {
  public:
    CustomerLineage() {
        for (const char* name : {"events", "second", "copied"})
            put(apply::CustomerAccess::name_of(flows_.id(name)),
                apply::CustomerAccess{.kind = apply::CustomerAccess::Kind::per_customer, .column = "org"}.body());
        add_sink("call", "copied");
    }

    void add_sink(const std::string& name, const std::string& input) {
        put({"connector", name}, {"1", "id",
                                  concat(R"({"relation_id":)", flows_.id(input).packed(), R"(,"answers_id":)",
                                         flows_.id("answers").packed(), '}')});
    }

    // Empty: the statement is allowed.
    std::string refusal(const std::string& text, const sql::StreamScope& scope = {}) const {
        const auto present = std::make_shared<apply::Definitions>(flows_.all());
        present->objects = std::make_shared<const apply::ObjectMap>(objects_);
        const Status checked = check_rows_stay_protected(present, scope, sql::parse(text).value());
        return checked ? "" : checked.error().detail;
    }
    bool exposes(const std::string& text, const std::string& relation) const {
        return refusal(text).find("rows that " + relation + " keeps") != std::string::npos;
    }

  private:
    void put(apply::ObjectName name, apply::ObjectBody body) {
        objects_.put(
            {std::move(name), std::make_shared<const apply::CatalogObject>(apply::CatalogObject{std::move(body)})});
    }

    test::PlannedFlows flows_{"CREATE STREAM events (org INTEGER) PER CUSTOMER (org)",
                              "CREATE STREAM second (org INTEGER) PER CUSTOMER (org)",
                              "CREATE STREAM news (org INTEGER)", "CREATE STREAM answers (status INTEGER)",
                              "CREATE STREAM copied AS SELECT org FROM events"};
    apply::ObjectMap objects_;
};

TEST_CASE("customer lineage: a DROP cannot take the last protecting input from a stream of answers") {
    CustomerLineage lineage;
    for (const char* text : {"DROP SINK call", "DROP STREAM copied", "DROP STREAM events CASCADE"})
        CHECK(lineage.exposes(text, "answers"));
    for (const char* text : {"DROP STREAM answers", "DROP STREAM second", "DROP STREAM news", "DROP SINK other"})
        CHECK(lineage.refusal(text).empty());
    lineage.add_sink("of_news", "news");
    CHECK(lineage.exposes("DROP SINK call", "answers"));
    lineage.add_sink("of_second", "second");
    CHECK(lineage.refusal("DROP SINK call").empty());
}

TEST_CASE("customer lineage: a derived stream keeps its rows, so its new SELECT needs such an input or a clause") {
    CustomerLineage lineage;
    lineage.add_sink("of_second", "second");
    const std::string replace = "CREATE OR REPLACE STREAM copied ";
    CHECK(lineage.exposes(replace + "AS SELECT org FROM news", "copied"));
    CHECK(lineage.refusal(replace + "AS SELECT org FROM second").empty());
    CHECK(lineage.refusal(replace + "PER CUSTOMER (org) ALLOW MIXING AS SELECT org FROM news").empty());
}

TEST_CASE("customer lineage: a SWAP needs a clause on both sides") {
    const CustomerLineage lineage;
    CHECK(lineage.refusal("ALTER STREAM events SWAP WITH news").starts_with("events has customers' rows"));
    CHECK(lineage.refusal("ALTER STREAM news SWAP WITH events").starts_with("events has customers' rows"));
    CHECK(lineage.refusal("ALTER STREAM events SWAP WITH second").empty());
}

TEST_CASE("customer lineage: a limited key does not learn which relation it would expose") {
    const std::string refusal =
        CustomerLineage().refusal("DROP STREAM copied", sql::StreamScope::of({"events", "copied"}).value());
    CHECK(refusal.ends_with("Ask an admin whose key is not limited"));
    CHECK(refusal.find("answers") == std::string::npos);
}

}  // namespace
}  // namespace weir::statement
