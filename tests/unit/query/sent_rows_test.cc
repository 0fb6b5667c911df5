#include "query/sent_rows.h"

#include <catch2/catch_test_macros.hpp>

#include <string>
#include <string_view>
#include <vector>

using namespace weir;
using namespace weir::query;

namespace {

// Its result is one short row, and then `large_rows` whose text comes in two parts.
class PartsPool final : public Pool {
  public:
    std::string half;
    int large_rows = 1;

    Result<QuerySummary> run(const QueryRequest&, ResultSink& sink) override {
        const store::Value text = store::Value::of(std::string_view(half));
        bool is_wanted = sink.columns({{"n", "INTEGER"}, {"t", "TEXT"}}) &&
                         sink.row({store::Value::of(std::int64_t{7}), store::Value::null()});
        for (int i = 0; i < large_rows && is_wanted; ++i)
            is_wanted = sink.part({0, store::Value::of(std::int64_t{8})}) && sink.part({1, text, true, false}) &&
                        sink.part({1, text, false, true});
        if (!is_wanted) return Error{Errc::cancelled, "stopped"};
        return QuerySummary{LogIndex(17)};
    }
    void stop() override {}
};

}  // namespace

TEST_CASE("sent rows: the results of two shards become one table, and a cut result is refused") {
    PartsPool pool;
    pool.half = "ab";
    const std::string bytes = run_to_bytes(pool, {}).value();
    TableRows table{"t", {}, {}};
    REQUIRE(append_rows(bytes, table));
    REQUIRE(append_rows(bytes, table));
    CHECK(table.columns == TableColumns{{"n", "INTEGER"}, {"t", "TEXT"}});
    REQUIRE(table.rows.size() == 4);
    CHECK(table.rows[2][0].integer == 7);
    CHECK(table.rows[2][1].type == store::ValueType::null);
    CHECK(table.rows[3][1].text == "abab");
    for (std::size_t size = 0; size < bytes.size(); ++size) {
        TableRows cut;
        CHECK_FALSE(append_rows(bytes.substr(0, size), cut));
    }
    TableRows other{"t", {{"n", "INTEGER"}}, {}};
    CHECK(append_rows(bytes, other).error().code == Errc::conflict);
}

// limit: Queries: rows that a query fetches
TEST_CASE("sent rows: a result above the limit is refused, not cut") {
    PartsPool pool;
    pool.half.assign(limits::mib, 'x');
    pool.large_rows = 32;
    CHECK(run_to_bytes(pool, {}).error().code == Errc::too_large);
}
