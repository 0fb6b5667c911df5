// LMDB and its twin behave alike; LMDB keeps what was committed.
#include "stream/state_store.h"

#include "base/prng.h"
#include "stream/detail/lmdb_free_pages.h"
#include "support/memory_store.h"
#include "support/temp_dir.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <map>
#include <set>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <thread>
#include <unistd.h>

// LMDB ends a commit by writing to one of the file's first two pages. Where they are not written in place, that may
// find no room, too. This stands before the C library's function.
static int meta_write_errno = 0;
extern "C" ssize_t pwrite(int file, const void* bytes, std::size_t size, off_t offset) {
    if (meta_write_errno != 0 && offset < 2 * 4096) {
        errno = meta_write_errno;
        return -1;
    }
    return ::syscall(SYS_pwrite64, file, bytes, size, offset);
}

namespace weir::stream {
namespace {

constexpr std::uint64_t map_bytes = 64u << 20;
constexpr std::size_t page_bytes = 4096;  // of this machine's, which LMDB takes

std::string get(StateStore& store, const std::string& key) {
    auto value = store.get(key);
    REQUIRE(value);
    return value.value().value_or("(none)");
}

std::string keys(StateStore& store, const std::string& prefix, std::size_t most = SIZE_MAX) {
    std::string out;
    std::size_t count = 0;
    REQUIRE(store.scan(prefix, [&](std::string_view key, std::string_view value) {
        out += std::string(key) + "=" + std::string(value) + " ";
        return ++count < most;
    }));
    return out;
}

// How large this process's files may become, in place of a disk that is full.
class FileSizeLimit {
  public:
    explicit FileSizeLimit(std::uint64_t bytes) {
        ::signal(SIGXFSZ, SIG_IGN);
        ::getrlimit(RLIMIT_FSIZE, &before_);
        set(bytes);
    }
    FileSizeLimit(const FileSizeLimit&) = delete;
    FileSizeLimit& operator=(const FileSizeLimit&) = delete;
    ~FileSizeLimit() { ::setrlimit(RLIMIT_FSIZE, &before_); }
    void raise(std::uint64_t bytes) const {
        rlimit now{};
        ::getrlimit(RLIMIT_FSIZE, &now);
        set(now.rlim_cur + bytes);
    }

  private:
    void set(std::uint64_t bytes) const {
        const rlimit limit{bytes, before_.rlim_max};
        REQUIRE(::setrlimit(RLIMIT_FSIZE, &limit) == 0);
    }
    rlimit before_{};
};

void behaves(StateStore& store) {
    CHECK(get(store, "a") == "(none)");
    CHECK(keys(store, "") == "");
    REQUIRE(store.commit({{"a2", "y"}, {"a1", "x"}, {"b", ""}, {"a", "0"}}));
    CHECK(get(store, "a1") == "x");
    CHECK(get(store, "b") == "");
    CHECK(keys(store, "a") == "a=0 a1=x a2=y ");
    CHECK(keys(store, "a", 2) == "a=0 a1=x ");
    CHECK(keys(store, "c") == "");
    CHECK(keys(store, "") == "a=0 a1=x a2=y b= ");
    REQUIRE(store.commit({{"a1", std::nullopt}, {"nothing", std::nullopt}, {"a2", "z"}}));
    CHECK(keys(store, "a") == "a=0 a2=z ");
    // The last change of a key wins.
    REQUIRE(store.commit({{"k", "1"}, {"k", std::nullopt}, {"k", "2"}}));
    CHECK(get(store, "k") == "2");
    REQUIRE(store.commit({}));
    // A prefix goes first, wherever it stands: what is put beside it stays.
    REQUIRE(store.commit({{"p1", "1"}, {"p2", "2"}, {"p22", "3"}, {"q", "4"}}));
    REQUIRE(store.commit({{"p23", "5"}, {"p2", std::nullopt, true}, {"none", std::nullopt, true}}));
    CHECK(keys(store, "p") == "p1=1 p23=5 ");
    CHECK(get(store, "q") == "4");
    REQUIRE(store.commit({{"p", std::nullopt, true}, {"q", std::nullopt}}));
    // What comes before goes before, prefixes included.
    REQUIRE(store.commit({{"r0", "0"}, {"r1", "0"}}));
    const StateSource before = [](const OnStateChange& on_change) -> Status {
        TRY(on_change("r0", std::nullopt));
        TRY(on_change("r1", "1"));
        TRY(on_change("r2", "1"));
        return on_change("r33", "1");
    };
    REQUIRE(store.commit_after(before, {{"r2", "2"}, {"r3", std::nullopt, true}}));
    CHECK(keys(store, "r") == "r1=1 r2=2 ");
    REQUIRE(store.commit({{"r", std::nullopt, true}}));

    // Around the length where keys are hashed.
    std::string all;
    for (const std::size_t size : {479u, 480u, 481u, 500u, 5000u}) {
        const std::string key = "L" + std::string(size - 1, 'x');
        REQUIRE(store.commit({{key, std::to_string(size)}}));
        CHECK(get(store, key) == std::to_string(size));
        CHECK(get(store, key + "y") == "(none)");
    }
    const std::string twin = "L" + std::string(4998, 'x') + "y";  // shares 480 bytes with the longest
    REQUIRE(store.commit({{twin, "twin"}}));
    CHECK(get(store, twin) == "twin");
    std::map<std::string, std::string> found;
    REQUIRE(store.scan("Lxxx", [&](std::string_view key, std::string_view value) {
        found.emplace(key, value);
        return true;
    }));
    CHECK(found.size() == 6);
    CHECK(found[twin] == "twin");
    found.clear();
    REQUIRE(store.scan("L" + std::string(4000, 'x'), [&](std::string_view key, std::string_view value) {
        found.emplace(key, value);
        return true;
    }));
    CHECK(found.size() == 2);
    REQUIRE(store.commit({{twin, std::nullopt}}));
    CHECK(get(store, twin) == "(none)");
}

TEST_CASE("the memory store") {
    behaves(*make_memory_store());
}

TEST_CASE("the LMDB store, and again after a restart") {
    const test::TempDir dir;
    std::string before;
    {
        auto store = open_lmdb(dir.file("deep/state"), map_bytes);
        REQUIRE(store);
        behaves(*store.value());
        before = keys(*store.value(), "");
    }
    auto store = open_lmdb(dir.file("deep/state"), map_bytes);
    REQUIRE(store);
    CHECK(keys(*store.value(), "") == before);
    CHECK(before.size() > 5000);
}

TEST_CASE("a map that is larger than the process may have is made smaller") {
    const test::TempDir dir;
    const auto store = open_lmdb(dir.file("state"), 1ull << 57);
    REQUIRE(store);
    behaves(*store.value());
}

TEST_CASE("a commit that is larger than a transaction's memory ends as one that is not") {
    const test::TempDir dir;
    const auto small = open_lmdb(dir.file("small"), map_bytes, 16 << 10);
    const auto whole = open_lmdb(dir.file("whole"), map_bytes);
    REQUIRE(small);
    REQUIRE(whole);
    behaves(*small.value());
    behaves(*whole.value());
    Prng random(7);
    for (int round = 0; round < 30; ++round) {
        std::vector<StateChange> changes;
        for (int i = 0; i < 500; ++i) {
            const std::string key = "k" + std::to_string(random.below(2000));
            if (random.below(4) == 0)
                changes.push_back({key, std::nullopt, random.below(50) == 0});
            else
                changes.push_back({key, std::string(random.below(round == 9 ? 20'000 : 200), 'v')});
        }
        REQUIRE(small.value()->commit(changes));
        REQUIRE(whole.value()->commit(changes));
    }
    CHECK(keys(*small.value(), "") == keys(*whole.value(), ""));
    CHECK(keys(*small.value(), "k").size() > 10'000);
}

TEST_CASE("a large commit that ends anywhere is all there after the next start, or nothing of it") {
    const test::TempDir dir;
    constexpr int count = 1000;
    constexpr std::uint64_t commit_bytes = 64 << 10;
    const auto changes_to = [](const std::string& value) {
        std::vector<StateChange> changes{{"k1", std::nullopt, true}};
        for (int i = 0; i < count; ++i)
            changes.push_back({"k" + std::to_string(i), value});
        return changes;
    };
    std::string last = "0";
    REQUIRE(open_lmdb(dir.file("state"), map_bytes).value()->commit(changes_to(last)));
    std::set<std::pair<bool, bool>> seen;
    for (unsigned round = 1; round < 60; ++round) {
        const std::string next = std::to_string(round);
        bool is_committed = false;
        {
            const auto ends = open_lmdb(dir.file("state"), map_bytes, commit_bytes);
            REQUIRE(ends);
            // Where the file may grow no more: a little later each time.
            const FileSizeLimit limit(std::filesystem::file_size(dir.file("state/data.mdb")) + round * (16u << 10));
            is_committed = ends.value()->commit(changes_to(next)).has_value();
        }
        auto store = open_lmdb(dir.file("state"), map_bytes, commit_bytes);
        REQUIRE(store);
        const std::string now = get(*store.value(), "k0");
        REQUIRE((now == next || (now == last && !is_committed)));
        seen.emplace(is_committed, now == next);
        last = now;
        int items = 0;
        REQUIRE(store.value()->scan(
            "", [&](std::string_view, std::string_view value) { return value == now && ++items > 0; }));
        REQUIRE(items == count);
    }
    CHECK(seen.size() == 3);  // nothing of it, carried out by the next start, and as ever
}

TEST_CASE("a commit that found the disk full is made again, wherever it ended") {
    const test::TempDir dir;
    constexpr int count = 1000;
    constexpr std::uint64_t commit_bytes = 64 << 10;
    const std::string value(200, 'v');
    std::vector<StateChange> changes{{"k1", std::nullopt, true}};
    for (int i = 0; i < count; ++i)
        changes.push_back({"k" + std::to_string(i), value});
    const auto drafts = [](const OnStateChange& on_change) -> Status {
        TRY(on_change("k7", "before"));
        return on_change("other", "before");
    };
    int failures = 0;
    for (unsigned round = 0; round < 40; ++round) {
        const std::string path = dir.file("state" + std::to_string(round));
        auto store = open_lmdb(path, map_bytes, commit_bytes);
        REQUIRE(store);
        REQUIRE(store.value()->commit({{"k1", "old"}, {"k11x", "old"}}));
        // It ends where the file may grow no more: a little later each time.
        const FileSizeLimit limit(std::filesystem::file_size(path + "/data.mdb") + round * (16u << 10));
        Status done = store.value()->commit_after(drafts, changes);
        if (!done) {
            // LMDB calls a write that was cut short EIO, and this limit leaves the disk its free space.
            REQUIRE((done.error().code == Errc::disk_full || done.error().os_errno == EIO));
            failures++;
            limit.raise(4u << 20);
            REQUIRE(store.value()->commit_after(drafts, changes));
        }
        int items = 0;
        REQUIRE(
            store.value()->scan("k", [&](std::string_view, std::string_view now) { return now == value && ++items; }));
        REQUIRE(items == count);
        REQUIRE(get(*store.value(), "other") == "before");
    }
    CHECK(failures > 20);
    CHECK(failures < 40);
}

TEST_CASE("values larger than a commit may take are stored one by one") {
    const test::TempDir dir;
    const std::string large(300'000, 'v');
    std::vector<StateChange> changes{{"l", std::nullopt, true}};
    for (int i = 0; i < 40; ++i) {
        changes.push_back({"l" + std::to_string(i), large + std::to_string(i)});
        changes.push_back({"s" + std::to_string(i), "small"});
    }
    auto store = open_lmdb(dir.file("state"), map_bytes, 64 << 10);
    const auto drafts = [&](const OnStateChange& on_change) { return on_change("draft", large); };
    for (int round = 0; round < 2; ++round)
        REQUIRE(store.value()->commit_after(drafts, changes));
    for (int i = 0; i < 40; ++i)
        CHECK((get(*store.value(), "l" + std::to_string(i)) == large + std::to_string(i)));
    CHECK(keys(*store.value(), "s").size() > 40);
    CHECK((get(*store.value(), "draft") == large));
}

TEST_CASE("an error of what comes before a commit is the commit's, and nothing is committed") {
    const test::TempDir dir;
    const auto stops = [](const OnStateChange& on_change) -> Status {
        TRY(on_change("a", "2"));
        return Error{Errc::io, "cannot go on"};
    };
    {
        auto store = open_lmdb(dir.file("state"), map_bytes);
        REQUIRE(store.value()->commit({{"a", "1"}}));
        CHECK(store.value()->commit_after(stops, {{"b", "2"}}).error().detail == "cannot go on");
    }
    auto store = open_lmdb(dir.file("state"), map_bytes);
    REQUIRE(store);
    CHECK(keys(*store.value(), "") == "a=1 ");
}

TEST_CASE("a commit on another thread, reads on this one, also while the map grows") {
    const test::TempDir dir;
    auto store = open_lmdb(dir.file("state"), 64 << 10);
    REQUIRE(store);
    REQUIRE(store.value()->commit({{"a", "0"}}));
    constexpr int last = 60;
    std::thread writer([&] {
        for (int i = 1; i <= last; ++i) {
            const std::string value = std::to_string(i);
            if (!store.value()->commit({{"a", value}, {"b" + value, std::string(100'000, 'v')}})) std::abort();
        }
    });
    for (int seen = 0; seen < last;) {
        const int now = std::stoi(get(*store.value(), "a"));
        REQUIRE(now >= seen - 1);  // a read that begins amid two commits may see the second before the first
        seen = std::max(seen, now);
    }
    writer.join();
    CHECK(keys(*store.value(), "b").size() > last * 100'000);
}

TEST_CASE("a commit that is larger than the map is made in a larger one") {
    const test::TempDir dir;
    const std::string large(1 << 20, 'x');
    for (const std::uint64_t commit_bytes : {64u << 10, 16u << 20}) {  // in parts, and in one
        const std::string path = dir.file(std::to_string(commit_bytes));
        {
            auto store = open_lmdb(path, 256 << 10, commit_bytes);
            REQUIRE(store);
            REQUIRE(store.value()->commit({{"a", "1"}}));
            REQUIRE(store.value()->commit({{"a", "2"}, {"big", large}}));
            CHECK(get(*store.value(), "a") == "2");
        }
        auto store = open_lmdb(path, 256 << 10, commit_bytes);
        REQUIRE(store);
        CHECK((get(*store.value(), "big") == large));
        REQUIRE(store.value()->commit({{"big2", large}}));
        CHECK((get(*store.value(), "big2") == large));
    }
}

TEST_CASE("after a commit whose last write found no room, the same commit can be made again") {
    const test::TempDir dir;
    auto store = open_lmdb(dir.file("state"), map_bytes);
    REQUIRE(store);
    REQUIRE(store.value()->commit({{"a", "1"}}));
    for (const int code : {ENOSPC, EDQUOT}) {
        const std::string next = std::to_string(code);
        const std::string before = get(*store.value(), "a");
        meta_write_errno = code;
        const Status refused = store.value()->commit({{"a", next}});
        meta_write_errno = 0;
        REQUIRE_FALSE(refused);
        CHECK(refused.error().code == Errc::disk_full);
        CHECK(refused.error().os_errno == code);
        CHECK(get(*store.value(), "a") == before);
        REQUIRE(store.value()->commit({{"a", next}}));
        CHECK(get(*store.value(), "a") == next);
    }
}

// LMDB writes no page that came and went within one transaction: the file may end before the last of them.
TEST_CASE("a file whose last pages nobody uses is whole, one that was cut is not") {
    const test::TempDir dir;
    const std::string path = dir.file("state/data.mdb");
    Prng random(3);
    const auto free_behind_its_end = [&path] {
        return detail::lmdb_free_pages_from(std::filesystem::file_size(path) / page_bytes, path, page_bytes).value();
    };
    int ended_early = 0;
    for (int round = 0; round < 300; ++round) {
        auto store = open_lmdb(dir.file("state"), map_bytes);
        INFO(round << ": " << (store ? "" : store.error().detail));
        REQUIRE(store);
        std::vector<StateChange> changes;
        for (std::uint64_t i = random.below(random.below(4) == 0 ? 3000 : 30); i > 0; --i)
            changes.push_back({std::to_string(round) + "-" + std::to_string(i), std::string(40, 'v')});
        if (random.below(2) == 0) changes.push_back({std::to_string(round - 1) + "-", std::nullopt, true});
        REQUIRE(store.value()->commit(changes));
        store.value().reset();
        ended_early += free_behind_its_end() > 0 ? 1 : 0;
    }
    CHECK(ended_early > 0);
    const std::string before = keys(*open_lmdb(dir.file("state"), map_bytes).value(), "");
    CHECK(before.size() > 10'000);
    std::filesystem::resize_file(path, std::filesystem::file_size(path) / 2);
    const std::uintmax_t cut = std::filesystem::file_size(path);
    const auto store = open_lmdb(dir.file("state"), map_bytes);
    REQUIRE_FALSE(store);
    CHECK(store.error().code == Errc::corrupt);
    CHECK(store.error().detail.find("it was cut short") != std::string::npos);
    CHECK(std::filesystem::file_size(path) == cut);
}

TEST_CASE("a list of free pages that is none, or no longer whole, is told from an empty one") {
    const test::TempDir dir;
    const std::string path = dir.file("state/data.mdb");
    {
        auto store = open_lmdb(dir.file("state"), map_bytes);
        REQUIRE(store);
        for (const char* prefix : {"a", "b", "c"}) {
            std::vector<StateChange> changes{{std::string(1, static_cast<char>(*prefix - 1)), std::nullopt, true}};
            for (int i = 0; i < 3000; ++i)
                changes.push_back({prefix + std::to_string(i), std::string(40, 'v')});
            REQUIRE(store.value()->commit(changes));
        }
    }
    const auto free_pages = [&path] { return detail::lmdb_free_pages_from(0, path, page_bytes); };
    REQUIRE(free_pages().value_or(0) > 10);
    CHECK(detail::lmdb_free_pages_from(1'000'000, path, page_bytes) == 0);
    std::string whole(std::filesystem::file_size(path), '\0');
    std::ifstream(path, std::ios::binary).read(whole.data(), static_cast<std::streamsize>(whole.size()));
    const auto write = [&path](std::string_view bytes) {
        std::ofstream(path, std::ios::binary).write(bytes.data(), static_cast<std::streamsize>(bytes.size()));
    };
    Prng random(5);
    for (int round = 0; round < 2000; ++round) {  // whatever it holds: an answer, in bounded time
        std::string damaged = whole;
        for (int i = 0; i < 20; ++i)
            damaged[random.below(round % 2 == 0 ? 256 : damaged.size())] = static_cast<char>(random.below(256));
        write(damaged);
        free_pages();
    }
    write(std::string_view(whole).substr(0, 2 * page_bytes));
    CHECK_FALSE(free_pages());
    write(std::string(4 * page_bytes, 'x'));
    CHECK_FALSE(free_pages());
}

TEST_CASE("flipped bits are corrupt, not values") {
    const test::TempDir dir;
    {
        auto store = open_lmdb(dir.file("state"), map_bytes);
        REQUIRE(store);
        REQUIRE(store.value()->commit({{"key", std::string(100, 'v')}}));
    }
    const std::string path = dir.file("state/data.mdb");
    std::string bytes(std::filesystem::file_size(path), '\0');
    std::ifstream(path, std::ios::binary).read(bytes.data(), static_cast<std::streamsize>(bytes.size()));
    const std::size_t at = bytes.find(std::string(100, 'v'));
    REQUIRE(at != std::string::npos);
    bytes[at + 50] = 'w';
    std::ofstream(path, std::ios::binary).write(bytes.data(), static_cast<std::streamsize>(bytes.size()));
    auto store = open_lmdb(dir.file("state"), map_bytes);
    REQUIRE(store);
    CHECK(store.value()->get("key").error().code == Errc::corrupt);
    CHECK(store.value()->scan("", [](std::string_view, std::string_view) { return true; }).error().code ==
          Errc::corrupt);
    std::ofstream(path, std::ios::binary) << std::string(8192, 'x');
    store.value().reset();
    CHECK(open_lmdb(dir.file("state"), map_bytes).error().code == Errc::corrupt);
}

TEST_CASE("a page that lost a key, or shows its keys in another order, is corrupt to who reads all") {
    for (const bool is_lost : {true, false}) {
        const test::TempDir dir;
        {
            auto store = open_lmdb(dir.file("state"), map_bytes);
            REQUIRE(store);
            REQUIRE(store.value()->commit({{"a", "1"}, {"b", "2"}, {"c", "3"}}));
        }
        const std::string path = dir.file("state/data.mdb");
        std::string bytes(std::filesystem::file_size(path), '\0');
        std::ifstream(path, std::ios::binary).read(bytes.data(), static_cast<std::streamsize>(bytes.size()));
        // LMDB's pages of keys: the end of their places at byte 12, the places from byte 16 on.
        for (std::size_t page = 2 * page_bytes; page < bytes.size(); page += page_bytes) {
            if (is_lost) {
                bytes[page + 12] = static_cast<char>(bytes[page + 12] - 2);
            } else {
                std::swap_ranges(&bytes[page + 16], &bytes[page + 18], &bytes[page + 18]);
            }
        }
        std::ofstream(path, std::ios::binary).write(bytes.data(), static_cast<std::streamsize>(bytes.size()));
        auto store = open_lmdb(dir.file("state"), map_bytes);
        REQUIRE(store);
        const Status read = store.value()->scan("", [](std::string_view, std::string_view) { return true; });
        REQUIRE_FALSE(read);
        CHECK(read.error().code == Errc::corrupt);
        CHECK(read.error().detail.find(is_lost ? "3 values are found, and there were 4" : "out of order") !=
              std::string::npos);
    }
}

TEST_CASE("the size of an owner follows its items, through large commits, a rewrite and a restart") {
    const test::TempDir dir;
    auto store = open_lmdb(dir.file("state"), map_bytes, 16 * page_bytes).value();
    const std::string small = "o00000001", large = "o00000002";
    const auto write = [&](const std::string& owner, int count, std::optional<std::string> value) {
        std::vector<StateChange> changes;
        for (int i = 0; i < count; ++i)
            changes.push_back({owner + std::to_string(1000 + i), value});
        REQUIRE(store->commit(changes));
    };
    const auto percent_of = [&](const std::string& owner) {
        return (store->live_bytes(owner).value() * 20 + store->live_bytes("").value() / 2) /
               store->live_bytes("").value() * 5;
    };
    write(small, 1000, std::string(200, 's'));
    write(large, 4000, std::string(20, 'l'));
    write(large, 4000, std::string(200, 'l'));
    CHECK((percent_of(small) == 20 && percent_of(large) == 80));
    write(large, 3000, std::nullopt);
    REQUIRE(store->rewrite());
    store.reset();
    store = open_lmdb(dir.file("state"), map_bytes).value();
    CHECK((percent_of(small) == 50 && percent_of(large) == 50));
    REQUIRE(store->commit({{large, std::nullopt, true}}));
    CHECK(store->live_bytes(large).value() == 0);
    CHECK(percent_of(small) >= 95);
}

TEST_CASE("a rewritten store has its items, and no byte of deleted ones") {
    const test::TempDir dir;
    auto store = open_lmdb(dir.file("state"), map_bytes).value();
    const auto has_secret = [&dir] {
        const std::string path = dir.file("state/data.mdb");
        std::string bytes(std::filesystem::file_size(path), '\0');
        std::ifstream(path, std::ios::binary).read(bytes.data(), static_cast<std::streamsize>(bytes.size()));
        return bytes.find("secret") != std::string::npos;
    };
    const std::string long_key(900, 'l');
    REQUIRE(store->commit({{"a", "1"}, {"secret", "2"}, {long_key, "3"}}));
    REQUIRE(store->commit({{"secret"}}));
    CHECK(has_secret());
    REQUIRE(store->rewrite());
    CHECK_FALSE(has_secret());
    REQUIRE(store->commit({{"z", "4"}}));
    store.reset();
    store = open_lmdb(dir.file("state"), map_bytes).value();
    CHECK(keys(*store, "") == "a=1 " + long_key + "=3 z=4 ");
}

}  // namespace
}  // namespace weir::stream
