#include "http/live/view_feed.h"

#include <catch2/catch_test_macros.hpp>

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

using namespace weir;
using namespace weir::http;

namespace {

constexpr std::size_t large_row = 1'000'000;

// Rows of one text each, by key.
struct RowsInMemory final : query::ViewRows {
    std::map<std::string, std::string, std::less<>> texts;
    int read = 0;  // rows that were looked at

    Result<query::ViewShape> shape(const std::string&) override { return query::ViewShape{}; }
    Result<LogIndex> page(const query::ViewShape&, bool begins, std::string_view after, const OnRow& on_row) override {
        for (auto at = begins ? texts.begin() : texts.upper_bound(after); at != texts.end(); ++at)
            if (!tell(at->first, on_row)) break;
        return LogIndex(1);
    }
    Result<LogIndex> rows(const query::ViewShape&, const std::vector<std::string_view>& keys,
                          const OnRow& on_row) override {
        for (const std::string_view key : std::set<std::string_view>(keys.begin(), keys.end()))
            if (!tell(key, on_row)) break;
        return LogIndex(1);
    }
    bool tell(std::string_view key, const OnRow& on_row) {
        ++read;
        const std::vector<store::Value> values{store::Value::of(std::string_view(texts.find(key)->second))};
        return on_row(key, &values);
    }
};

struct SmallView {
    SmallView() { feed.begin(LogIndex(1)); }
    void put(const std::string& key, std::size_t bytes) {
        rows.texts[key] = std::string(bytes, 'x');
        feed.add({{}, {key}, false}, LogIndex(2));
    }
    RowsInMemory rows;
    ViewFeed feed{query::ViewShape{{}, {{"c", "TEXT"}}}};
};

// "ab c ": the keys of each batch; "a! " is one that was held back.
std::string keys_of(const EncodedRows& rows) {
    std::string out;
    for (std::size_t i = 0; i < rows.ends.size(); ++i)
        out += static_cast<char>(std::stoi(std::string(rows.row(i).substr(8, 2)), nullptr, 16));
    return out + (rows.held_back > 0 ? "! " : " ");
}

}  // namespace

TEST_CASE("a large row of a view comes alone, and is not made before there is room") {
    SmallView view;
    for (const char key : std::string("abcdef"))
        view.put(std::string(1, key), key == 'c' || key == 'd' ? large_row : 10);
    const auto all = [&view](std::size_t large_bytes) {
        std::string out, after;
        for (int batches = 0; batches < 9; ++batches) {
            const EncodedRows rows = view.feed.page(view.rows, after.empty(), after, {10, large_bytes}).value();
            out += keys_of(rows);
            CHECK(rows.text.capacity() <= large_row + 1'000);
            if (rows.held_back > 0) CHECK(rows.text.capacity() < 100);
            if (rows.at_end || rows.held_back > 0) break;
            after = rows.last_key;
        }
        return out;
    };
    CHECK(all(2 * large_row) == "ab c d ef ");
    CHECK(all(0) == "ab ! ");
    CHECK(all(large_row / 2) == "ab ! ");
    // Where it is the last one, that is known with the next page: behind it another might be as large.
    view.rows.texts.erase("e");
    view.rows.texts.erase("f");
    CHECK(all(2 * large_row) == "ab c d  ");
}

TEST_CASE("changed rows come in batches of those that changed first, and a large one is nobody's but its reader's") {
    const auto f = [](const std::string& changed, const std::string& large, const std::string& want) {
        SmallView view;
        for (const char key : changed)
            view.put(std::string(1, key), large.find(key) == std::string::npos ? 10 : large_row);
        std::string out;
        for (std::uint64_t place = 0; place < view.feed.end();) {
            const bool is_held = view.feed.changes(view.rows, place, {}).value().held_back > 0;
            const int read_before = view.rows.read;
            const EncodedRows rows = view.feed.changes(view.rows, place, {view_batch_rows, 2 * large_row}).value();
            CHECK(is_held == rows.is_large());
            CHECK((view.rows.read > read_before) == rows.is_large());  // others are kept for who comes next
            out += keys_of(rows);
            REQUIRE(rows.next > place);
            place = rows.next;
        }
        INFO(changed << ", large: " << large);
        CHECK(out == want);
    };
    f("abc", "", "abc ");
    f("cba", "", "abc ");
    f("abab", "", "ab ");
    f("abc", "b", "a b c ");
    f("cba", "b", "c b a ");
    f("edcba", "a", "de c b a ");
    f("abc", "abc", "a b c ");
    f("cab", "cab", "c a b ");
}
