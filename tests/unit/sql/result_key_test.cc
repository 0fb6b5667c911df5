#include "sql/result_key.h"

#include "base/text.h"

#include <catch2/catch_test_macros.hpp>

#include <memory>
#include <string>

namespace weir::sql {
namespace {

TEST_CASE("the key of a result is what it groups by, or the key of what it reads") {
    const auto hosts = std::make_shared<record::Stream>();
    hosts->schema.columns.resize(2);
    hosts->schema.columns[1].name = "host";
    hosts->primary_key = {1, -1};
    const auto f = [&hosts](const std::string& query, const std::string& want) {
        const ResultKey key =
            result_key(query, [&hosts](const std::string& name) { return name == "hosts" ? hosts : nullptr; });
        INFO(query);
        CHECK(join_with(key.columns, ",") + "|" + join_with(key.unselected, ",") == want);
    };
    f("SELECT count(*) FROM h", "|");
    f("SELECT h.host, count(*) FROM h GROUP BY HOST", "host|");
    f("SELECT a AS x, lower(b) AS y, lower(c), d FROM h GROUP BY a, y, lower(c), 4", "x,y,lower(c),d|");
    f("SELECT count(*) FROM h GROUP BY host, window_start", "|host");
    f("SELECT date(ts) AS day, ts::date, host, window_start FROM h GROUP BY day, 2, 3, 4", "host|");
    f("SELECT * FROM h GROUP BY host", "host|");
    f("SELECT host, max(n) FROM h GROUP BY ALL", "host|");
    f("SELECT DISTINCT host FROM h", "host|");
    f("SELECT k AS host, n FROM (SELECT k, count(*) AS n FROM h GROUP BY k) WHERE n > 1", "host|");
    f("WITH t AS (SELECT k, count(*) AS n FROM h GROUP BY k) SELECT * FROM t", "k|");
    f("SELECT host, n FROM hosts WHERE n > 1", "host|");
    f("SELECT max(host) FROM hosts", "|");
    f("SELECT FROM", "|");
}

}  // namespace
}  // namespace weir::sql
