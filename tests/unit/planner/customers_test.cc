#include "base/text.h"
#include "planner/customer_steps.h"
#include "planner/flow_plan.h"
#include "sql/customer_clause.h"

#include <catch2/catch_test_macros.hpp>

#include <map>
#include <memory>
#include <string>

namespace weir::apply {
namespace {

class CustomerInputs {
  public:
    CustomerInputs() {
        for (const char* text :
             {("CREATE STREAM e (org INTEGER, uid INTEGER, n INTEGER, tags JSON, ts TIMESTAMP, EVENT TIME ts) "
               "PER CUSTOMER (org)"),
              "CREATE STREAM r (uid INTEGER, org INTEGER, ts TIMESTAMP, EVENT TIME ts) PER CUSTOMER (org)",
              "CREATE STREAM news (uid INTEGER, ts TIMESTAMP, EVENT TIME ts) FOR ALL CUSTOMERS",
              "CREATE TABLE u (id INTEGER PRIMARY KEY, org INTEGER, plan INTEGER) PER CUSTOMER (org)",
              "CREATE TABLE o (id INTEGER PRIMARY KEY, org INTEGER, uid INTEGER, ts TIMESTAMP) PER CUSTOMER (org)",
              "CREATE TABLE t (org TEXT PRIMARY KEY, name TEXT) PER CUSTOMER (org)",
              "CREATE TABLE p (id INTEGER PRIMARY KEY, title TEXT) FOR ALL CUSTOMERS",
              "CREATE TABLE own_rates (org INTEGER, ts TIMESTAMP, v REAL, PRIMARY KEY (org, ts)) PER CUSTOMER (org)",
              "CREATE TABLE rates (org INTEGER, ts TIMESTAMP PRIMARY KEY, v REAL) PER CUSTOMER (org)",
              "CREATE TABLE hidden (id INTEGER PRIMARY KEY)"}) {
            const sql::CreateStream create = sql::parse_as<sql::CreateStream>(text).value();
            streams_[create.name] = std::make_shared<const record::Stream>(sql::stream_of(create, text));
            if (create.customers.opens())
                access_[create.name] = {.kind = create.customers.column.empty() ? CustomerAccess::Kind::common
                                                                                : CustomerAccess::Kind::per_customer,
                                        .column = create.customers.column};
        }
    }

    // These return the customer's columns, "common", or "! " and the fault.
    std::string flow(const std::string& kind, const std::string& select) {
        INFO(select);
        const auto sent = sql::parse_as<sql::CreateStream>(concat("CREATE ", kind, " f AS ", select));
        const auto settled = sent ? settle_flow(sent.value(), nullptr, find(), format_newest) : sent;
        if (!settled) FAIL(settled.error().detail);
        const auto stored = sql::parse_as<sql::CreateStream>(sql::definition(settled.value()));
        return text_of(check_customer_steps(stored.value(), find(), access()));
    }
    std::string view(const std::string& select) {
        INFO(select);
        auto sent = sql::parse_as<sql::CreateView>("CREATE MATERIALIZED VIEW v AS " + select);
        if (!sent) FAIL(sent.error().detail);
        sql::CreateView& view = sent.value();
        const record::Stream& first = *streams_.at(view.stream);
        view.is_row_view = view.is_row_view || first.is_table();
        sql::settle(view, semantics_newest);
        const Result<FlowPlan> plan = plan_flow(first, view, find());
        if (!plan) FAIL(plan.error().detail);
        view.printed = plan.value().printed;
        return text_of(check_customer_steps(sql::stored_view(sql::definition(view)).value(), find(), access()));
    }

  private:
    static std::string text_of(const CustomerSteps& steps) {
        if (!steps.fault.empty()) return "! " + steps.fault;
        return steps.columns.empty() ? "common" : join_with(steps.columns, " ");
    }
    sql::FindStream find() {
        return [this](std::string_view name) { return streams_[std::string(name)]; };
    }
    FindAccess access() {
        return [this](const record::Stream& input) { return access_[input.name]; };
    }

    std::map<std::string, record::StreamPtr> streams_;
    std::map<std::string, CustomerAccess> access_;
};

// A `want` that begins with "! " needs only to be a part of the fault.
void check_verdict(const std::string& select, const std::string& got, const std::string& want) {
    INFO(select << "\ngives: " << got);
    CHECK((want.starts_with("! ") ? got.starts_with("! ") && got.find(want.substr(2)) != got.npos : got == want));
}

TEST_CASE("a derived stream or table keeps customers apart only by the rules of its steps") {
    CustomerInputs inputs;
    const auto f = [&](const std::string& select, const std::string& want, const char* kind = "STREAM") {
        check_verdict(select, inputs.flow(kind, select), want);
    };
    f("SELECT * FROM e WHERE n > 1", "org");
    f("SELECT n, org AS account, org FROM e", "account org");
    f("SELECT uid FROM news", "common");
    f("SELECT n FROM e", "! does not select org");
    f("SELECT uid AS org FROM e", "! does not select org");
    f("SELECT CAST(org AS TEXT) AS org FROM e", "! does not select org");
    f("SELECT org + 0 AS org FROM e", "! does not select org");
    f("SELECT e.org, j.value FROM e, json_each(e.tags) j", "org");
    const std::string joined = "SELECT e.org, u.org AS theirs FROM e JOIN u ON u.id = e.uid";
    f(joined, "! joins u without org");
    f(joined + " AND u.org = e.org", "org theirs");
    f(joined + " AND (e.org = u.org AND n > 0)", "org theirs");
    f(joined + " WHERE u.org = e.org", "org theirs");
    f(joined + " AND (u.org = e.org OR n > 0)", "! without org");
    f(joined + " WHERE u.org = e.org AND n > 0 OR n < 0", "! without org");
    f(joined + " AND NOT u.org = e.org", "! without org");
    f(joined + " AND u.org = e.n", "! without org");
    f(joined + " AND u.org >= e.org", "! without org");
    f("SELECT e.org, u.org AS theirs FROM e LEFT JOIN u ON u.id = e.uid AND u.org = e.org", "org");
    f("SELECT e.org FROM e ANTI JOIN u ON u.id = e.uid", "! without org");
    f("SELECT e.org FROM e ANTI JOIN u ON u.id = e.uid AND u.org = e.org", "org");
    f("SELECT e.org FROM e JOIN t ON t.org = e.org", "! another type");
    f("SELECT e.org FROM e LEFT JOIN p ON p.id = e.n", "org");
    f("SELECT e.org FROM e JOIN hidden h ON h.id = e.n", "! hidden, which is closed");
    f("SELECT u.org FROM news JOIN u ON u.id = news.uid", "org");
    f("SELECT u.org FROM news LEFT JOIN u ON u.id = news.uid", "! common rows");
    f("SELECT e.org, v FROM e ASOF JOIN own_rates x ON x.org = e.org AND x.ts <= e.ts", "org");
    f("SELECT e.org, v FROM e ASOF JOIN rates x ON x.org = e.org AND x.ts <= e.ts", "! in its key");
    const std::string interval = " AND r.ts BETWEEN e.ts AND e.ts + 1m LATENESS 1m";
    f("SELECT e.org FROM e JOIN r ON r.uid = e.uid" + interval, "! without org");
    f("SELECT e.org FROM e LEFT JOIN r ON r.org = e.org" + interval, "org");
    f("SELECT org, lag(n) OVER (PARTITION BY uid, org ORDER BY ts) AS x FROM e LATENESS 1m", "org");
    f("SELECT org, lag(n) OVER (PARTITION BY org ORDER BY ts) AS x, lag(n) OVER (PARTITION BY uid ORDER BY ts) AS y "
      "FROM e LATENESS 1m",
      "! OVER without");
    f("SELECT org, uid FROM e UNION ALL SELECT org, uid FROM r", "org");
    f("SELECT org, uid FROM e UNION ALL SELECT uid, org FROM r", "! UNION");
    f("SELECT org FROM e UNION ALL SELECT uid FROM news", "! UNION");
    f("SELECT org, uid, n FROM e PRIMARY KEY (org, uid)", "org", "TABLE");
    f("SELECT org, uid, n FROM e PRIMARY KEY (uid)", "! PRIMARY KEY lacks org", "TABLE");
}

TEST_CASE("a view keeps customers apart only by the rules of its steps") {
    CustomerInputs inputs;
    const auto f = [&](const std::string& select, const std::string& want) {
        check_verdict(select, inputs.view(select), want);
    };
    f("SELECT window_start, org, count(*) AS c FROM HOP(e, 1h, 1m) GROUP BY 1, 2", "org");
    f("SELECT window_start, max(org) AS org FROM SESSION(e, 1m) GROUP BY window_start, uid", "! without org");
    f("SELECT count(*) AS c FROM e GROUP BY org", "! does not select org");
    f("SELECT e.org, count(*) AS c FROM e JOIN u ON u.id = e.uid GROUP BY 1", "! joins u without org");
    f("SELECT count(*) AS c FROM p", "common");
    f("SELECT DISTINCT org, plan FROM u", "org");
    f("SELECT plan, min(org) AS org FROM u GROUP BY 1", "! groups the rows of u without org");
    f("SELECT org, id FROM u ORDER BY id LIMIT 3", "! first rows");
    f("SELECT DISTINCT ON (org) org, id FROM u ORDER BY org, id", "org");
    f("SELECT DISTINCT ON (plan) org, id FROM u ORDER BY plan, id", "! first rows");
    f("SELECT org, id, sum(id) OVER (PARTITION BY org) AS s FROM u", "org");
    f("SELECT org, id, sum(id) OVER (PARTITION BY plan) AS s FROM u", "! OVER without");
    f("SELECT org, id FROM o WHERE ts > now() - 1h", "org");
    f("SELECT org, (SELECT count(*) FROM o) AS c FROM u", "! without org");
    f("SELECT org, (SELECT count(*) FROM o WHERE o.uid = u.id) AS c FROM u", "! without org");
    f("SELECT org, (SELECT count(*) FROM o WHERE o.org = u.org) AS c FROM u", "org");
    f("SELECT org, (SELECT count(*) FROM p) AS c FROM u", "org");
    f("SELECT org FROM u WHERE id NOT IN (SELECT uid FROM o)", "! without org");
    f("SELECT org FROM u WHERE id NOT IN (SELECT uid FROM o WHERE o.org = u.org)", "org");
    f("SELECT org FROM u WHERE EXISTS (SELECT 1 FROM o WHERE o.org = u.org AND o.uid > u.id)", "org");
    f("SELECT id FROM p WHERE EXISTS (SELECT 1 FROM u WHERE u.plan = p.id)", "! ");
    for (const std::string on : {"u.id = o.uid", "u.plan = o.uid"}) {  // by a whole key, and with several partners
        const auto joined = [&on](const char* join, const char* rest) {
            return concat("SELECT o.org, u.org AS theirs, u.plan FROM o ", join, " u ON ", on, rest);
        };
        f(joined("JOIN", ""), "! without org");
        f(joined("JOIN", " AND u.org = o.org"), "org theirs");
        f(joined("JOIN", " WHERE u.org = o.org"), "org theirs");
        f(joined("JOIN", " AND (u.org = o.org OR u.id = 1)"), "! without org");
        f(joined("LEFT JOIN", ""), "! without org");
        f(joined("LEFT JOIN", " AND u.id > 0"), "! without org");
        f(joined("LEFT JOIN", " AND u.org = o.org"), "org");
        f(joined("LEFT JOIN", " WHERE u.org = o.org OR u.org IS NULL"), "! without org");
        f(joined("RIGHT JOIN", " AND u.org = o.org"), "theirs");
        f(joined("FULL JOIN", " AND u.org = o.org"), "! FULL JOIN");
    }
    f("SELECT u.org, t.name FROM u JOIN t ON t.org = u.org", "! another type");
    f("SELECT u.org, p.title FROM p JOIN u ON u.plan = p.id", "org");
    f("SELECT u.org, p.title FROM p JOIN u ON u.id = p.id", "org");
    f("SELECT u.org, p.title FROM p LEFT JOIN u ON u.plan = p.id", "! common rows");
    f("SELECT u.org, p.title FROM p LEFT JOIN u ON u.id = p.id", "! common rows");
    f("SELECT o.org, v FROM o ASOF JOIN rates x ON x.org = o.org AND x.ts <= o.ts", "org");
    f("SELECT o.org, v FROM o ASOF JOIN rates x ON x.ts <= o.ts WHERE x.org = o.org", "! ");
    f("SELECT org, id FROM u UNION SELECT org, id FROM o", "org");
    f("SELECT org, id FROM u UNION ALL SELECT id, org FROM o", "! UNION");
}

TEST_CASE("a migration that changes the customer's column suspends the clause, and another ALTER is refused") {
    const auto after = [](const std::string& change, bool migrates) -> std::string {
        const auto table = sql::parse_as<sql::CreateStream>(
            "CREATE TABLE t (id INTEGER PRIMARY KEY, org INTEGER, n INTEGER) PER CUSTOMER (org)");
        sql::AlterStream alter = sql::parse_as<sql::AlterStream>("ALTER TABLE t " + change).value();
        if (migrates) alter.migration = sql::AlterStream::Migration{};
        const Result<sql::CreateStream> next = sql::altered(table.value(), alter);
        return next ? sql::customer_text(next.value().customers) : "refused";
    };
    CHECK(after("DROP COLUMN n", true) == " PER CUSTOMER (org)");
    CHECK(after("RENAME COLUMN org TO account", true) == " PER CUSTOMER (account)");
    CHECK(after("RENAME COLUMN org TO old, RENAME COLUMN n TO org", false) == " PER CUSTOMER (old)");
    CHECK(after("RENAME COLUMN org TO old, RENAME COLUMN n TO org, SET PER CUSTOMER (org)", false) ==
          " PER CUSTOMER (org)");
    CHECK(after("DROP COLUMN org", true) == " PER CUSTOMER (org) SUSPENDED");
    CHECK(after("DROP COLUMN org", false) == "refused");
    CHECK(after("DROP COLUMN org, ADD COLUMN org INTEGER, SET PER CUSTOMER (org)", false) == "refused");
    CHECK(after("DROP COLUMN org, SET PER CUSTOMER NONE", false).empty());
}

}  // namespace
}  // namespace weir::apply
