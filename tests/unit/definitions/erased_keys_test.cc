#include "definitions/erased_keys.h"

#include "base/concat.h"
#include "base/wire.h"
#include "definitions/table_key.h"
#include "store/database.h"
#include "support/must.h"
#include "support/temp_dir.h"

#include <catch2/catch_test_macros.hpp>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

namespace weir::apply {
namespace {

// The list of erased keys, for a table whose key is one text column.
struct ErasedKeyList {
    ErasedKeyList() { REQUIRE(database->exec(erased_keys_ddl)); }

    void define(std::int64_t version, const std::string& statement) const {
        REQUIRE(database->run("INSERT INTO _erased_from VALUES (?1, ?2, ?3)", table.packed(), version, statement));
    }

    void erase(std::int64_t entry, const std::string& id, const std::vector<std::int64_t>& ends,
               std::int64_t version = 1) const {
        std::string packed_ends;
        for (const std::int64_t end : ends)
            WireWriter(packed_ends).i64(end);
        const std::string key = whole_key({id + std::string(2, '\0'), {}});
        REQUIRE(database->run("INSERT INTO _erased_keys VALUES (?1, ?2, ?3, ?4, ?5)", table.packed(), entry,
                              store::Value::of_blob(key), version, store::Value::of_blob(packed_ends)));
    }

    SelectRows select() const {
        return [this](const std::string& sql, const auto& on_row) -> Status {
            const auto query = TRY(database->prepare(sql));
            std::vector<store::Value> row;
            while (TRY(query->step())) {
                row.clear();
                for (int c = 0; c < query->columns(); ++c)
                    row.push_back(query->column(c));
                on_row(row);
            }
            return {};
        };
    }

    // Returns the offsets below 10 at which this change would be hidden.
    std::string hidden_at(const std::string& change, PartitionNo partition = 0, std::uint64_t through = 100) const {
        const HiddenChanges hidden = test::must(read_hidden_changes(select(), table, LogIndex(through)));
        if (!hidden.contains(partition)) return "";
        const log::HiddenRecords::Test is_hidden = hidden.at(partition)->make_test();
        std::string offsets;
        record::Record one;
        one.has_value = true;
        one.value = change;
        for (; one.offset < 10; ++one.offset)
            if (is_hidden(one)) append_all(offsets, one.offset);
        return offsets;
    }

    ObjectId table = ObjectId::from_packed(7);
    test::TempDir dir;
    std::unique_ptr<store::Database> database = test::must(store::Database::open(dir.file("view.db"), {}));
};

TEST_CASE("erased keys: a key's earlier changes are hidden, and a row that is inserted again stays") {
    const ErasedKeyList list;
    const std::string ann = R"({"n":1,"id":"ann"})", bob = R"({"id":"bob"})";
    CHECK(list.hidden_at(ann).empty());
    list.define(1, "CREATE TABLE people (id TEXT PRIMARY KEY, n INTEGER)");
    list.erase(10, "ann", {2, 0});
    list.erase(11, "bob", {4, 1});
    CHECK(list.hidden_at(ann) == "01");
    CHECK(list.hidden_at(R"({"id":"ann","_deleted":true})") == "01");
    CHECK(list.hidden_at(ann, 1).empty());
    CHECK(list.hidden_at(bob) == "0123");
    CHECK(list.hidden_at(bob, 1) == "0");
    CHECK(list.hidden_at(R"({"id":"anna"})").empty());
    CHECK(list.hidden_at(R"({"n":1})").empty());

    list.erase(12, "ann", {6, 3});
    CHECK(list.hidden_at(ann) == "012345");
    CHECK(list.hidden_at(ann, 0, 11) == "01");
    CHECK(list.hidden_at(bob, 0, 10).empty());
    const HiddenChanges hidden = test::must(read_hidden_changes(list.select(), list.table));
    CHECK(hidden.at(0)->below == 6);
    CHECK(hidden.at(1)->below == 3);
    CHECK(test::must(read_hidden_changes(list.select(), ObjectId::from_packed(8))).empty());
}

TEST_CASE("erased keys: a change is read by the definition that the table had at the DELETE") {
    const ErasedKeyList list;
    list.define(1, "CREATE TABLE people (id TEXT PRIMARY KEY, n INTEGER)");
    list.erase(10, "ann", {2});
    list.define(2, "CREATE TABLE people (n INTEGER, name TEXT PRIMARY KEY)");
    list.erase(11, "bob", {4, 1}, 2);
    CHECK(list.hidden_at(R"({"id":"ann"})") == "01");
    CHECK(list.hidden_at(R"({"id":"ann"})", 1).empty());
    CHECK(list.hidden_at(R"({"name":"bob"})") == "0123");
    CHECK(list.hidden_at(R"({"id":"bob","name":"ann"})").empty());
    list.define(3, "no definition");
    CHECK(!read_hidden_changes(list.select(), list.table).has_value());
}

}  // namespace
}  // namespace weir::apply
