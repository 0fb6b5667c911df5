#include "durable/transaction_store.h"

#include "store/database.h"
#include "support/temp_dir.h"

#include <catch2/catch_test_macros.hpp>

#include <cstdint>

namespace weir::apply {
namespace {

// limit: Kafka: transactional ids
TEST_CASE("transaction store: a new id replaces the idlest one, and those idle for a week", "[large]") {
    const test::TempDir dir;
    const auto database = store::Database::open(dir.file("view.db"), {}).value();
    REQUIRE(database->exec(transaction_tables_ddl));
    REQUIRE(database->begin());
    REQUIRE(
        database->run("WITH RECURSIVE r(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r WHERE i < ?) "
                      "INSERT INTO _transactions SELECT i, 0, 0, i, 0, 0, i, '' FROM r",
                      log::transactional_ids_max - 1));
    const auto oldest_after = [&](const char* name, std::int64_t append_ms) {
        REQUIRE(write_transaction(*database, {.name = name}, append_ms));
        CHECK(database->integer("SELECT count(*) FROM _transactions").value() <= log::transactional_ids_max);
        return database->integer("SELECT min(changed_at) FROM _transactions").value();
    };
    CHECK(oldest_after("fits", 1'000'000) == 1);
    CHECK(oldest_after("replaces", 1'000'000) == 2);
    CHECK(oldest_after("later", log::transactional_id_kept_ms + 100) == 100);
    // Each new id counts the rows, so twice the limit is reached in one step. These are newer than all numbered ones.
    REQUIRE(
        database->run("WITH RECURSIVE r(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r WHERE i < ?) "
                      "INSERT INTO _transactions SELECT 'far' || i, 0, 0, i, 0, 0, 2000000 + i, '' FROM r",
                      log::transactional_ids_max));
    CHECK(oldest_after("last", log::transactional_id_kept_ms + 100) == 2'000'003);  // with "later" and "last"
}

}  // namespace
}  // namespace weir::apply
