#include "kafka/detail/tables.h"

#include "os/real_disk.h"
#include "store/database.h"
#include "support/sim_clock.h"
#include "support/temp_dir.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::kafka {
namespace {

// limit: Kafka: reading for one request
TEST_CASE("tables: one request reads for ten seconds at most") {
    os::SimClock clock;
    const test::TempDir dir;
    const auto database = store::Database::open(dir.file("view.db"), {}).value();
    REQUIRE(database->exec("CREATE TABLE t (a)"));
    const auto disk = os::make_real_disk();
    Tables tables(*disk, clock, dir.path());
    REQUIRE(tables.snapshot());
    clock.advance_ms(10'000);
    CHECK(tables.snapshot());
    clock.advance_ms(90'000);
    CHECK(tables.report(tables.snapshot().error()) == Code::request_timed_out);
    tables.end_snapshot();
    CHECK(tables.snapshot());
}

}  // namespace
}  // namespace weir::kafka
