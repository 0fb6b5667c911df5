#include "flow/row_indexes.h"

#include "base/concat.h"
#include "os/real_disk.h"
#include "support/must.h"
#include "support/temp_dir.h"

#include <catch2/catch_test_macros.hpp>

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace weir::apply {
namespace {

// The table `t` in an open transaction. Each letter of `keys` is the `_k` of a row.
struct IndexedRows {
    explicit IndexedRows(const std::string& keys) {
        REQUIRE(database.open());
        REQUIRE(database.begin());
        REQUIRE(database.exec("CREATE TABLE t(_k BLOB PRIMARY KEY NOT NULL, c0 INTEGER, c1 BLOB) WITHOUT ROWID"));
        for (const char key : keys)
            put(std::string(1, key), 1);
    }

    void put(const std::string& key, std::int64_t number) {
        REQUIRE(database.run("INSERT OR REPLACE INTO t VALUES (?1, ?2, NULL)", store::Value::of_blob(key), number));
    }

    RowIndex stored() { return test::must(read_row_indexes(database, "t")).at(0); }

    // Goes on from what the file has, as after a start. Returns the new bound.
    std::string extend(std::size_t rows_max) {
        RowIndex index = stored();
        REQUIRE(extend_row_index(database, index, rows_max));
        CHECK(index.ddl() == stored().ddl());
        CHECK(texts("PRAGMA integrity_check") == "ok");
        return index.built_through.value_or("complete");
    }

    std::int64_t entries() {
        return test::must(
            database.connection().integer("SELECT sum(ncell) FROM dbstat WHERE name = ?1", stored().name));
    }

    // Joins the last column of all rows.
    std::string texts(const std::string& sql) {
        const auto query = test::must(database.prepare(sql));
        std::string all;
        while (test::must(query->step()))
            all += query->column(query->columns() - 1).text;
        return all;
    }

    bool is_used() {
        return texts("EXPLAIN QUERY PLAN SELECT _k FROM t WHERE c0 = 1").find("SEARCH") != std::string::npos;
    }

    test::TempDir dir;
    std::unique_ptr<os::Disk> disk = os::make_real_disk();
    ViewDatabase database{{.dir = dir.file("."), .database = {}, .hold_readers = [](bool) {}}, *disk};
};

TEST_CASE("row indexes: a build goes in slices, takes the changes between them, and is used only at its end") {
    IndexedRows rows("bdfhjl");
    REQUIRE(begin_row_index(rows.database, {"by_n", "t", {"c0"}}));
    CHECK(rows.stored().name.starts_with("by_n#"));
    CHECK(rows.entries() == 0);
    CHECK(rows.extend(2) == "d");
    CHECK(rows.entries() == 2);

    for (const char* const key : {"a", "e"})
        rows.put(key, 1);
    for (const char* const key : {"d", "h"})
        rows.put(key, 2);
    REQUIRE(rows.database.exec("DELETE FROM t WHERE CAST(_k AS TEXT) IN ('b', 'j')"));
    CHECK(rows.entries() == 2);
    CHECK(rows.extend(4) == "l");
    CHECK(rows.entries() == 6);
    CHECK(!rows.is_used());

    rows.put("m", 1);
    CHECK(rows.extend(4) == "complete");
    CHECK(rows.entries() == 7);
    CHECK(rows.is_used());
    CHECK(rows.texts("SELECT _k FROM t WHERE c0 = 1 ORDER BY _k") == "aeflm");
    CHECK(rows.texts("SELECT _k FROM t WHERE c0 = 2 ORDER BY _k") == "dh");
}

TEST_CASE("row indexes: a slice also ends at 8 MiB of indexed values") {
    IndexedRows rows("abcdefghi");
    REQUIRE(rows.database.exec("UPDATE t SET c1 = zeroblob(1048576)"));
    REQUIRE(begin_row_index(rows.database, {"wide", "t", {"c0", "c1"}}));
    CHECK(rows.extend(100) == "h");
    CHECK(rows.extend(100) == "complete");
}

TEST_CASE("row indexes: the index of a single row is complete at once, also if its key is empty") {
    IndexedRows rows("");
    rows.put("", 1);
    CHECK(!test::must(begin_row_index(rows.database, {"by_n", "t", {"c0"}})).built_through);
    CHECK(rows.entries() == 1);
    CHECK(rows.is_used());
}

TEST_CASE("row indexes: an unfinished index keeps its bound when its fields are renamed, and can be dropped") {
    IndexedRows rows("abc");
    const RowIndex first = test::must(begin_row_index(rows.database, {"both", "t", {"c1", "c0"}}));
    CHECK(rows.extend(1) == "a");
    RowLayout next = test::must(RowLayout::read(rows.database.connection(), "t"));
    next.fields.at(0).name = "d0";
    next.fields.at(1).name = "c0";
    CHECK(test::must(renamed_row_indexes(rows.database, "t", next)).at(0).second ==
          concat("CREATE INDEX \"", first.name, "\" ON \"t\"(c0, d0) WHERE _k <= x'61'"));

    CHECK(test::must(read_row_indexes(rows.database, "other")).empty());
    REQUIRE(drop_row_index(rows.database, first));
    CHECK(test::must(read_row_indexes(rows.database)).empty());
    CHECK(rows.texts("PRAGMA integrity_check") == "ok");
    CHECK(test::must(begin_row_index(rows.database, {"both", "t", {"c0"}})).name != first.name);
}

}  // namespace
}  // namespace weir::apply
