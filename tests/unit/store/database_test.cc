#include "store/database.h"

#include "support/sync_vfs.h"
#include "support/temp_dir.h"
#include "unit/store/batch_builder.h"

#include <catch2/catch_test_macros.hpp>

#include <chrono>
#include <filesystem>
#include <fstream>
#include <iterator>

namespace weir::store {
namespace {

std::unique_ptr<Database> open_ok(const std::string& path) {
    auto db = Database::open(path, {});
    REQUIRE(db);
    return std::move(db).value();
}

std::string one(Database& db, const std::string& sql) {
    auto statement = db.prepare(sql);
    REQUIRE(statement);
    auto row = statement.value()->step();
    REQUIRE(row);
    return row.value() ? show(statement.value()->column(0)) : "no row";
}

TEST_CASE("with checksums a changed byte is an error, in the database, in its log and in a copy") {
    const test::TempDir dir;
    const auto change = [&dir](const std::string& name) {
        std::fstream file(dir.file(name), std::ios::in | std::ios::out | std::ios::binary);
        const std::string bytes(std::istreambuf_iterator<char>(file), {});
        file.seekp(static_cast<std::streamoff>(bytes.rfind("1234567")));
        file.put('7');
    };
    const auto is_corrupt = [&dir](const std::string& name) {
        const Status read = open_ok(dir.file(name))->exec("SELECT max(a) FROM t");
        return !read && read.error().code == Errc::corrupt;
    };
    auto db = open_ok(dir.file("a.db"));
    REQUIRE(db->exec("CREATE TABLE t(a TEXT); INSERT INTO t VALUES ('1234567')"));
    CHECK_FALSE(db->has_checksums());
    REQUIRE(db->rewrite(1 << 30));
    // More than the cache holds, so that frames are written again within the transaction.
    REQUIRE(
        db->exec("PRAGMA cache_size=10; BEGIN; CREATE TABLE u AS SELECT zeroblob(200000) AS b; "
                 "UPDATE u SET b = randomblob(200000); UPDATE u SET b = b || 'x'; COMMIT"));
    REQUIRE(db->pin_copy(dir.file("copy.db")).value()());
    CHECK((open_ok(dir.file("copy.db"))->has_checksums() && !is_corrupt("copy.db")));
    CHECK(one(*open_ok(dir.file("copy.db")), "PRAGMA integrity_check") == one(*db, "SELECT 'ok'"));
    change("copy.db");
    CHECK(is_corrupt("copy.db"));
    change("a.db-wal");
    CHECK(is_corrupt("a.db"));
}

TEST_CASE("erasure in place leaves no deleted value and changes no other, also in a copy") {
    const test::TempDir dir;
    auto db = open_ok(dir.file("a.db"));
    // The blobs look like the heads of B-tree pages, and need overflow pages and a second pointer map.
    const std::string churn =
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 9000) REPLACE INTO t SELECT "
        "(i * 7919 % 4001) || iif(i * 7919 % 4001 % 2, 'secret', 'public'), "
        "replace(hex(zeroblob(iif(i % 5, i % 37, i % 1900))), '0', char(13, 2)) FROM n";
    REQUIRE(db->exec("CREATE TABLE t(k TEXT PRIMARY KEY, v) WITHOUT ROWID; " + churn));
    CHECK_FALSE(db->rewrite_for_erasure(0));
    REQUIRE(db->rewrite(1 << 30));
    CHECK_FALSE(db->erases_in_place());
    REQUIRE(db->rewrite_for_erasure(1 << 30));
    REQUIRE(db->exec(churn));
    const std::string kept = "SELECT group_concat(k || v) FROM t WHERE k GLOB '*public'", before = one(*db, kept);
    REQUIRE(db->pin_copy(dir.file("copy.db")).value()());
    for (const char* name : {"a.db", "copy.db"}) {
        db.reset();
        db = open_ok(dir.file(name));
        REQUIRE(db->erases_in_place());
        REQUIRE(db->exec("DELETE FROM t WHERE k GLOB '*secret'"));
        db.reset();
        std::ifstream file(dir.file(name), std::ios::binary);
        CHECK(std::string(std::istreambuf_iterator<char>(file), {}).find("secret") == std::string::npos);
        db = open_ok(dir.file(name));
        CHECK(db->integer("PRAGMA page_count").value() > 820);
        CHECK(one(*db, "PRAGMA integrity_check") == one(*db, "SELECT 'ok'"));
        CHECK((one(*db, kept) == before));
    }
}

TEST_CASE("a new table can take the place of a page that was never written") {
    const test::TempDir dir;
    const auto db = open_ok(dir.file("a.db"));
    REQUIRE(db->exec("CREATE TABLE t(a)"));
    REQUIRE(db->rewrite_for_erasure(1 << 30));
    REQUIRE(db->checkpoint_truncate());
    REQUIRE(db->begin());
    REQUIRE(db->exec("INSERT INTO t VALUES (zeroblob(20000)); CREATE TABLE u(a)"));
    REQUIRE(db->commit(false));
    CHECK(one(*db, "PRAGMA integrity_check") == one(*db, "SELECT 'ok'"));
}

TEST_CASE("a transaction is whole or not there") {
    const test::TempDir dir;
    auto db = open_ok(dir.file("a.db"));
    REQUIRE(db->exec("CREATE TABLE t(a INTEGER, b TEXT, c REAL, d BLOB); CREATE TABLE u(x)"));
    auto insert = db->prepare("INSERT INTO t VALUES (?1, ?2, ?3, ?4)");
    REQUIRE(insert);
    CHECK(insert.value()->columns() == 0);
    REQUIRE(db->begin());
    for (std::int64_t i = 0; i < 3; ++i) {
        insert.value()->bind(1, Value::of(i));
        insert.value()->bind(2, Value::of(std::string_view("text")));
        insert.value()->bind(3, Value::of(0.5));
        insert.value()->bind(4, Value::of_blob(std::string_view("\0x", 2)));
        auto step = insert.value()->step();
        REQUIRE(step);
        CHECK_FALSE(step.value());
    }
    REQUIRE(db->commit(true));
    CHECK(one(*db, "SELECT count(*) FROM t WHERE b = 'text' AND c = 0.5 AND d = x'0078'") == "3");

    REQUIRE(db->begin());
    REQUIRE(db->exec("DELETE FROM t"));
    db->rollback();
    db->rollback();  // without a transaction: nothing
    CHECK(one(*db, "SELECT count(*) FROM t") == "3");

    auto query = db->prepare("SELECT b, NULL, d FROM t LIMIT 1");
    REQUIRE(query);
    REQUIRE(query.value()->step());
    CHECK(show(query.value()->column(0)) == "'text'");
    CHECK(query.value()->column(1).type == ValueType::null);
    CHECK(query.value()->column(2).text.size() == 2);
    query.value()->reset();
}

TEST_CASE("settings of the file") {
    const test::TempDir dir;
    auto db = open_ok(dir.file("a.db"));
    CHECK(one(*db, "PRAGMA journal_mode") == "'wal'");
    CHECK(one(*db, "PRAGMA synchronous") == "1");
    CHECK(one(*db, "PRAGMA secure_delete") == "0");
    CHECK(one(*db, "PRAGMA wal_autocheckpoint") == "0");
    CHECK(one(*db, "SELECT bucket(61000, '1m')") == "60000");
    CHECK(one(*db, "SELECT sqlite_version()") == "'" + Database::engine_version() + "'");
}

TEST_CASE("the log grows until a checkpoint and is used again after it") {
    const test::TempDir dir;
    auto db = open_ok(dir.file("a.db"));
    REQUIRE(db->exec("CREATE TABLE t(a INTEGER PRIMARY KEY, b TEXT)"));
    REQUIRE(db->begin());
    REQUIRE(
        db->exec("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 2000) "
                 "INSERT INTO t SELECT i, printf('%0100d', i) FROM n"));
    REQUIRE(db->commit(false));
    auto first = db->checkpoint_passive();
    REQUIRE(first);
    CHECK(first.value() > 200'000);
    CHECK(first.value() == std::filesystem::file_size(dir.file("a.db-wal")));
    REQUIRE(db->exec("UPDATE t SET b = '' WHERE a = 1"));
    auto second = db->checkpoint_passive();
    REQUIRE(second);
    CHECK(second.value() < 20'000);
}

TEST_CASE("the log is emptied when nobody reads it, and nobody is waited for") {
    const test::TempDir dir;
    auto db = open_ok(dir.file("a.db"));
    const auto log_bytes = [&] { return std::filesystem::file_size(dir.file("a.db-wal")); };
    const auto emptied = [&] {
        auto result = db->checkpoint_truncate();
        REQUIRE(result);
        return result.value();
    };
    REQUIRE(db->exec("CREATE TABLE t(a); INSERT INTO t VALUES (1)"));
    CHECK(emptied());
    CHECK(log_bytes() == 0);
    CHECK(emptied());  // an empty log: nothing to do

    // A reader of what is in the log, and one of the database alone: neither lets the log start anew.
    for (const bool behind : {true, false}) {
        CAPTURE(behind);
        auto reader = open_ok(dir.file("a.db"));
        if (behind) {
            REQUIRE(reader->exec("BEGIN"));
            const std::string before = one(*reader, "SELECT count(*) FROM t");
            REQUIRE(db->exec("INSERT INTO t VALUES (2)"));
            const auto start = std::chrono::steady_clock::now();
            CHECK_FALSE(emptied());
            CHECK(std::chrono::steady_clock::now() - start < std::chrono::seconds(4));  // the busy timeout is 5 s
            CHECK(one(*reader, "SELECT count(*) FROM t") == before);
        } else {
            REQUIRE(db->exec("INSERT INTO t VALUES (3)"));
            REQUIRE(reader->exec("BEGIN"));
            CHECK(one(*reader, "SELECT count(*) FROM t") == "3");
            CHECK_FALSE(emptied());
        }
        CHECK(log_bytes() > 0);
        REQUIRE(reader->exec("COMMIT"));
        CHECK(emptied());  // the connection may stay open
        CHECK(log_bytes() == 0);
    }
    CHECK(one(*db, "SELECT count(*) FROM t") == "3");

    // Waiting for other writers is back.
    CHECK(one(*db, "PRAGMA busy_timeout") == "5000");
    REQUIRE(db->begin());
    CHECK(db->checkpoint_truncate().error().code == Errc::conflict);
    db->rollback();
}

TEST_CASE(
    "rule: replay is silent: a durable commit syncs SQLite's log whatever readers do, and a checkpoint's OK proves "
    "nothing",
    "[rule]") {
    const test::TempDir dir;
    int syncs = 0;
    const test::SyncVfs vfs([&](const std::string&) { syncs++; });
    auto opened = Database::open(dir.file("a.db"), {.vfs = test::SyncVfs::name()});
    REQUIRE(opened);
    auto& db = *opened.value();
    auto insert = [&](bool durable) {
        REQUIRE(db.begin());
        REQUIRE(db.exec("INSERT INTO t VALUES (1)"));
        const int before = syncs;
        REQUIRE(db.commit(durable));
        return syncs - before;
    };
    REQUIRE(db.exec("CREATE TABLE t(a)"));
    insert(false);
    CHECK(insert(false) == 0);
    CHECK(insert(true) > 0);
    // A reader that stands at the log's end; up to there all is copied.
    auto reader = open_ok(dir.file("a.db"));
    REQUIRE(reader->exec("BEGIN"));
    CHECK(one(*reader, "SELECT count(*) FROM t") == "3");
    REQUIRE(db.checkpoint_passive());
    CHECK(insert(false) == 0);
    const int before = syncs;
    REQUIRE(db.checkpoint_passive());  // OK, and what was committed is on no disk
    CHECK(syncs == before);
    CHECK(insert(true) > 0);
    CHECK(one(*reader, "SELECT count(*) FROM t") == "3");
}

TEST_CASE("errors say what the caller can do") {
    const test::TempDir dir;
    std::ofstream(dir.file("text.db")) << std::string(4096, 'x');
    auto text = Database::open(dir.file("text.db"), {});
    REQUIRE_FALSE(text);
    CHECK(text.error().code == Errc::corrupt);
    CHECK(text.error().detail == dir.file("text.db") + ": file is not a database");
    auto nowhere = Database::open(dir.file("no/such/folder.db"), {});
    REQUIRE_FALSE(nowhere);
    CHECK((nowhere.error().code == Errc::not_found || nowhere.error().code == Errc::io));

    auto db = open_ok(dir.file("a.db"));
    CHECK(db->exec("CREATE TABEL t(a)").error().code == Errc::invalid_argument);
    CHECK(db->prepare("").error().code == Errc::invalid_argument);
    REQUIRE(db->exec("CREATE TABLE t(a UNIQUE); INSERT INTO t VALUES (1)"));
    auto again = db->prepare("INSERT INTO t VALUES (1)");
    REQUIRE(again);
    CHECK(again.value()->step().error().code == Errc::invalid_argument);
    CHECK(db->exec("SELECT \"not a column\"").error().code == Errc::invalid_argument);

    // A full database stands for a full disk.
    REQUIRE(db->exec("PRAGMA max_page_count = 10"));
    REQUIRE(db->begin());
    const Status full = db->exec("CREATE TABLE big(x); INSERT INTO big VALUES (zeroblob(1000000))");
    CHECK(full.error().code == Errc::disk_full);
    db->rollback();
    CHECK(one(*db, "SELECT count(*) FROM t") == "1");
}

TEST_CASE("a path is never taken for a URI") {
    const test::TempDir dir;
    const auto here = std::filesystem::current_path();
    std::filesystem::current_path(dir.file(""));
    { auto db = open_ok("file:x?mode=memory"); }
    const bool exists = std::filesystem::exists("file:x?mode=memory");
    std::filesystem::current_path(here);
    CHECK(exists);
}

TEST_CASE("names and texts are quoted") {
    CHECK(quote_name("a\"b") == "\"a\"\"b\"");
    CHECK(quote_name("") == "\"\"");
    CHECK(quote_text("it's") == "'it''s'");
}

}  // namespace
}  // namespace weir::store
