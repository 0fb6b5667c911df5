#include "query/scan/word_index.h"

#include "base/prng.h"
#include "both_paths.h"
#include "record/json_string.h"

#include <catch2/catch_test_macros.hpp>

#include <numeric>
#include <string>
#include <vector>

using namespace weir;
using namespace weir::query;
using namespace weir::query::test;

namespace {

// A character as a search may write it, and the forms in a JSON string that match it.
struct Spelling {
    std::string typed;
    std::vector<std::string> stored;
};

class SearchedLines {
  public:
    TestEvent event() {
        const std::string message = text(), other = text();
        TestEvent made{1, concat(R"({"message":")", message, R"(","in":{"list":[")", other, R"(",1.5e3]}})")};
        if (chance_.chance(0.1)) made.value = concat(message, chance_.chance(0.5) ? " \xff " : " \"", other);
        if (chance_.chance(0.1)) made.value = concat(R"({"message":"at=)", message, R"( to=\")", other, R"(\""})");
        if (chance_.chance(0.1)) {
            made.value = R"({"message":)";
            record::append_json_string(concat("\" to=\"", other, "\""), made.value);
            made.value += '}';
        }
        if (chance_.chance(0.2)) made.key = text();
        if (chance_.chance(0.2)) made.headers = {{"trace", text()}};
        return made;
    }

    std::string condition() {
        std::string first = term();
        if (chance_.chance(0.7)) return first;
        const std::string sign = one_of<std::string>({" OR ", " OR ", " AND ", " AND NOT ", " OR NOT "});
        return concat(first, sign, term());
    }

  private:
    template <class Item>
    Item one_of(const std::vector<Item>& items) {
        return items[chance_.below(items.size())];
    }

    std::string text() {
        static const std::vector<Spelling> odd = {{"k", {"K", "\u212A", "\\u212a"}},
                                                  {"S", {"s", "\u017F", "\\u0073"}},
                                                  {"σ", {"Σ", "ς", "\\u03c3"}},
                                                  {"É", {"é", "\\u00C9"}},
                                                  {"ß", {"ẞ"}},
                                                  {"İ", {"İ"}},
                                                  {"語", {"語", "\\u8a9e"}},
                                                  {"𐐀", {"𐐨", "\\ud801\\udc28"}},
                                                  {"\uFFFD", {"\\udc00"}},
                                                  {" ", {" ", "\\n", "\\t "}},
                                                  {"/", {"/", "\\/"}},
                                                  {"\\\"", {"\\\""}},
                                                  {"\\\\", {"\\\\"}},
                                                  {"7", {"\\u0037"}}};
        const auto plain = one_of<std::string>({"abcdefnortuxyzEN", "0123456789abcdefAB-", "0123456789.", "adeg1 _:"});
        const double odd_share = one_of<double>({0, 0.05, 0.4});
        std::vector<std::string>& typed = typed_.emplace_back();
        std::string stored;
        for (std::uint64_t left = 1 + chance_.below(chance_.chance(0.1) ? 150 : 30); left > 0; --left) {
            const std::string letter(1, plain[chance_.below(plain.size())]);
            const Spelling spelling = chance_.chance(odd_share) ? one_of(odd) : Spelling{letter, {letter}};
            typed.push_back(spelling.typed);
            stored += one_of(spelling.stored);
        }
        return stored;
    }

    std::string piece(bool is_whole) {
        const std::vector<std::string> typed = one_of(typed_);
        const std::size_t from = is_whole ? 0 : chance_.below(typed.size() / 2 + 1);
        const std::size_t to = is_whole ? typed.size() : std::min(from + 2 + chance_.below(16), typed.size());
        return std::accumulate(typed.data() + from, typed.data() + to, std::string());
    }

    // In a form, @ stands for a piece of a stored text, and # for a whole one.
    std::string term() {
        std::string sql;
        for (const char c : one_of<std::string>(
                 {R"(search('"@"'))", R"(search('"@"'))", R"(search('"#"'))", R"(search('message:"@"'))",
                  R"(search('in.list:"#"'))", R"(search('at:"#" OR to:"#" OR trace:"#"'))",
                  R"(search('in.list:1500 "@"'))", "json_regexp_like(_value, '@|@', 'i')",
                  "json_regexp_like(_value, '(@)?@', 'i')", "json_regexp_like(_headers, '@', 'i')",
                  "regexp_like(_value, '@')", "coalesce(regexp_like(message, '^#$', 'i'), FALSE)",
                  "coalesce(regexp_like(_key, '@', 'i'), TRUE)", "regexp_like(log_message(_value), '@', 'i')"}))
            sql += c == '@' || c == '#' ? piece(c == '#') : std::string(1, c);
        return sql;
    }

    Prng chance_{1};
    std::vector<std::vector<std::string>> typed_;  // the characters of each text
};

struct IndexedStream {
    explicit IndexedStream(const std::string& rest = "(message TEXT) PARTITIONS 2 ON ERROR KEEP")
        : stream(shard.add_stream(5, "CREATE STREAM s " + rest)) {}

    void send(const std::vector<TestEvent>& events, PartitionNo partition = 0) {
        shard.entry(*stream, ++append_ms, {{partition, events}});
        shard.commit();
        files.catch_up();
    }
    void search() {
        files.compactor->want_column_files(stream->id, true);
        files.catch_up();
    }
    ColumnFile last_file() {
        const std::string dir = columns_dir(shard.dir(), stream->id, 0);
        return must(ColumnFile::open(shard.disk(), dir, list_column_files(shard.disk(), dir).back()));
    }
    std::size_t rows_left(const std::string& literal, std::size_t count, std::size_t first_row = 0) {
        Selection rows(count);
        std::iota(rows.begin(), rows.end(), Code{0});
        must(WordIndexSearch(Literals{literal}).narrow(last_file(), first_row, rows));
        return rows.size();
    }

    SmallShard shard;
    record::StreamPtr stream;
    SteppedCompactor files{shard};
    std::int64_t append_ms = 0;
};

}  // namespace

TEST_CASE("word index: generated searches find the same events with and without it") {
    SearchedLines lines;
    IndexedStream indexed, plain;
    for (int file = 0; file < 8; ++file) {
        std::vector<TestEvent> events(file == 7 ? 5 : 20);
        std::ranges::generate(events, [&lines] { return lines.event(); });
        indexed.send(events, static_cast<PartitionNo>(file % 2));
        indexed.search();
        plain.send(events, static_cast<PartitionNo>(file % 2));
    }
    REQUIRE(indexed.last_file().has_word_index());
    REQUIRE_FALSE(plain.last_file().has_word_index());
    BothPaths with(indexed.shard), without(plain.shard);
    without.runs_plain = false;
    constexpr int searches = 800;
    int found = 0, narrowed = 0;
    for (int i = 0; i < searches; ++i) {
        const std::string text = concat("SELECT _partition, _offset FROM s WHERE ", lines.condition(),
                                        i % 3 == 0 ? " ORDER BY _append_time DESC, _offset LIMIT 2" : "");
        INFO(text);
        const BothPaths::Answers answers = with.run(text);
        REQUIRE(answers.pushed == answers.plain);
        REQUIRE(without.run(text).pushed == answers.plain);
        found += answers.plain.ends_with('\n') ? 1 : 0;
        narrowed += answers.log_records < 20 ? 1 : 0;
    }
    CHECK(found > searches / 3);
    CHECK(narrowed > searches / 3);
}

TEST_CASE("word index: it skips the sections without a word or an id, and only those") {
    const std::string id = "4bf92f3577b34da6a3ce929d0e0e4736";
    std::vector<TestEvent> events(8'020, {1, R"({"message":"fine"})"});
    events[8'000].value = concat(R"({"message":"\u005aeppelin dead 404 x)", id, R"("})");
    IndexedStream s;
    s.send(events);
    s.search();
    CHECK(s.rows_left("fine", 8'020) == 8'020);
    CHECK(s.rows_left("zeppelin", 8'020) == 20);
    CHECK(s.rows_left("ppel", 15, 7'990) == 5);
    CHECK(s.rows_left("airship", 8'020) == 0);
    CHECK(s.rows_left("dead 404", 8'020) == 8'020);
    CHECK(s.rows_left(std::string(id.rbegin(), id.rend()), 8'020) == 0);
    for (std::size_t from = 0; from + 12 <= id.size(); ++from)
        CHECK(s.rows_left(id.substr(from, 12), 8'020) == 20);

    events.resize(20);
    events[7].value = std::string(2 << 20, 'x');
    s.send(events);
    CHECK(s.rows_left("airship", 20) == 1);  // that event is too large to index
}

TEST_CASE("word index: it is still written after a restart, and forgets erased events") {
    const std::string id = "550e8400-e29b-41d4-a716-446655440000";
    std::vector<TestEvent> events(25, {1, "{}"});
    IndexedStream s;
    s.send(events);
    s.search();
    events[3] = {1, concat(R"({"message":"Zeppelin )", id, R"("})"), "airship", {{"via", "balloon"}}};
    events[4].value = R"({"message":"kept"})";
    s.shard.entry(*s.stream, 2, {{0, events}});
    s.shard.commit();
    SteppedCompactor{s.shard}.catch_up();
    CHECK(must(s.last_file().read_marked(words_mark)).text(1) == " message zeppelin airship via balloon kept ");
    CHECK(s.rows_left(id, 25) == 25);
    s.shard.remove(*s.stream, 0, {{28, 29}});
    s.shard.commit();
    s.files.catch_up();
    CHECK(must(s.last_file().read_marked(words_mark)).text(1) == " message kept ");
    CHECK(s.rows_left(id, 25) == 0);
}

TEST_CASE("word index: a search finds a value that the event does not spell") {
    IndexedStream s("(region TEXT DEFAULT 'europe', inner_json TEXT, n REAL) PARTITIONS 1");
    s.send(std::vector<TestEvent>(20, {1, R"({"inner_json":"[\"\\u007aeppelin\"]","n":1e5})"}));
    s.search();
    for (const char* condition :
         {"regexp_like(region, 'europe')", "json_regexp_like(inner_json, 'zeppelin')", "regexp_like(n, '100000')"}) {
        INFO(condition);
        CHECK(BothPaths(s.shard).run(concat("SELECT count(*) FROM s WHERE ", condition)).pushed.ends_with("20|\n"));
    }
}
