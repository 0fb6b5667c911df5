#include "flow/held_rows.h"

#include "base/concat.h"
#include "definitions/tables.h"
#include "support/must.h"
#include "support/temp_dir.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::apply {
namespace {

// limit: Views: rows that KEEP has removed
TEST_CASE("held rows: they go when all sinks have them, and above the limit only the slowest sinks miss some") {
    const test::TempDir dir;
    const auto database = test::must(store::Database::open(dir.file("view.db"), {}));
    REQUIRE(database->exec(tables_ddl));
    const ObjectId view = ObjectId::from_packed(7);
    HeldRows held;
    // The key is the digit of its window and of its entry.
    const auto hold = [&](std::int64_t entry) {
        const std::string key = concat(entry);
        REQUIRE(held.hold(
            *database, view, "SELECT ?1, 'text'", {&key, 1}, [](std::string_view own) { return own[0] - '0'; }, entry));
    };
    const auto f = [&](std::vector<std::int64_t> written, std::uint64_t rows_max, const std::string& want) {
        REQUIRE(held.release(*database, view, written, rows_max));
        HeldRows loaded;
        REQUIRE(loaded.load(*database));
        const HeldRows::Account account = loaded.of(view);
        CHECK(concat(account.rows, " from ", std::max(account.first_ms, account.released_ms), ", lost ",
                     account.lost_entry) == want);
    };
    for (std::int64_t entry = 1; entry <= 9; ++entry)
        hold(entry);
    f({0, 9}, 9, "9 from 1, lost 0");
    f({2, 9}, 7, "7 from 3, lost 0");
    f({2, 5, 8}, 6, "4 from 6, lost 5");
    CHECK(test::must(held.erase(*database, view, [](std::string_view key) { return key == "6"; })).size() == 1);
    f({2, 5}, 3, "3 from 6, lost 5");
    f({2, 5}, 0, "0 from 10, lost 9");
}

}  // namespace
}  // namespace weir::apply
