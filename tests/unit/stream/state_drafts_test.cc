// Changes that wait for their checkpoint outside of memory.
#include "stream/state_drafts.h"

#include "support/memory_store.h"
#include "support/temp_dir.h"

#include <catch2/catch_test_macros.hpp>

#include <filesystem>
#include <map>
#include <string>

namespace weir::stream {
namespace {

// By key, and never one twice.
std::string all_of(StateReader& state, const std::string& prefix = "") {
    std::map<std::string, std::string> items;
    REQUIRE(state.scan(prefix, [&](std::string_view key, std::string_view value) {
        REQUIRE(items.emplace(key, value).second);
        return true;
    }));
    std::string out;
    for (const auto& [key, value] : items) {
        const auto one = state.get(key);
        REQUIRE(one);
        CHECK(one.value() == value);
        out += key + "=" + value + " ";
    }
    return out;
}

void are_seen_at_once_and_committed_later(StateStore& stored) {
    REQUIRE(stored.commit({{"a", "0"}, {"b", "0"}, {"c", "0"}}));
    StateDrafts drafts(stored);
    CHECK(drafts.seal() == nullptr);
    REQUIRE(drafts.add({{"a", "1"}, {"d", ""}}));
    REQUIRE(drafts.add({{"b", std::nullopt}, {"d", "1"}}));
    CHECK(all_of(drafts) == "a=1 c=0 d=1 ");
    CHECK(all_of(drafts, "d") == "d=1 ");
    CHECK(drafts.get("b").value() == std::nullopt);
    CHECK(all_of(stored) == "a=0 b=0 c=0 ");

    // What comes while the checkpoint is written belongs to the next one.
    const StateSource sealed = drafts.seal();
    REQUIRE(drafts.add({{"a", std::nullopt}, {"b", "2"}, {"e", "2"}}));
    CHECK(all_of(drafts) == "b=2 c=0 d=1 e=2 ");
    int items = 0;
    REQUIRE(drafts.scan("", [&](std::string_view, std::string_view) { return ++items < 2; }));
    CHECK(items == 2);
    REQUIRE(stored.commit_after(sealed, {{"c", "1"}}));
    CHECK(all_of(stored) == "a=1 c=1 d=1 ");
    CHECK(all_of(drafts) == "b=2 c=1 d=1 e=2 ");
    drafts.forget_sealed();
    CHECK(all_of(drafts) == "b=2 c=1 d=1 e=2 ");
    REQUIRE(stored.commit_after(drafts.seal(), {}));
    CHECK(all_of(stored) == "b=2 c=1 d=1 e=2 ");
}

TEST_CASE("drafts are read at once and stored by the commit after them") {
    are_seen_at_once_and_committed_later(*make_memory_store());
    const test::TempDir dir;
    const auto lmdb = open_lmdb(dir.file("state"), 64u << 20);
    REQUIRE(lmdb);
    are_seen_at_once_and_committed_later(*lmdb.value());
}

TEST_CASE("drafts in LMDB leave no file, whatever becomes of them, and one that was left does no harm") {
    const test::TempDir dir;
    const auto store = open_lmdb(dir.file("state"), 64u << 20);
    REQUIRE(store);
    const auto files = [&] {
        return std::distance(std::filesystem::directory_iterator(dir.file("state")),
                             std::filesystem::directory_iterator());
    };
    const auto before = files();
    {
        StateDrafts drafts(*store.value());
        REQUIRE(drafts.add({{"a", "1"}}));
        CHECK(files() == before);
    }
    std::filesystem::copy_file(dir.file("state/data.mdb"), dir.file("state/scratch"));
    REQUIRE(store.value()->commit({{"b", "1"}}));
    StateDrafts drafts(*store.value());
    REQUIRE(drafts.add({{"c", "1"}}));
    CHECK(all_of(drafts) == "b=1 c=1 ");
    CHECK(files() == before);
}

TEST_CASE("of many changes most become drafts; those of prefixes never do") {
    const auto store = make_memory_store();
    StateDrafts drafts(*store);
    StateChanges changes(&drafts);
    REQUIRE(changes.add({"p", std::nullopt, true}));
    for (int i = 0; i < 20; ++i)
        REQUIRE(changes.add({"k" + std::to_string(i), std::string(1 << 20, 'v')}));
    const std::vector<StateChange> rest = changes.take_rest();
    REQUIRE(rest.size() == 1 + 20 % 8);
    CHECK(rest[0].is_prefix);
    CHECK(changes.take_rest().empty());
    REQUIRE(store->commit_after(drafts.seal(), rest));
    int items = 0;
    REQUIRE(store->scan("k", [&](std::string_view, std::string_view) { return ++items > 0; }));
    CHECK(items == 20);
}

}  // namespace
}  // namespace weir::stream
