#include "durable/object_store.h"

#include "base/limits.h"
#include "bench.h"
#include "definitions/undo_step.h"

#include <catch2/generators/catch_generators.hpp>

namespace weir::apply {
namespace {

std::string saved_queries(Bench& b, const std::string& columns = "name, sql, description, created_at, updated_at") {
    return b.rows("SELECT " + columns + " FROM (" + select_objects(*find_catalog_kind("query")) + ") ORDER BY name");
}

std::size_t keys_with(Bench& b, std::string_view prefix) {
    std::size_t count = 0;
    REQUIRE(b.state->scan(prefix, [&count](std::string_view, std::string_view) { return ++count > 0; }));
    return count;
}

Errc last_code(const Bench& b) {
    return b.answers.back() ? Errc{} : b.answers.back().error().code;
}

}  // namespace

TEST_CASE("a saved query is one of its name, keeps when it was made, and goes when it is dropped") {
    Bench b;
    if (GENERATE(false, true)) REQUIRE(b.add({log::RaiseFormat{Format::v3}}));
    b.append_ms = 0;
    REQUIRE(b.add({log::ObjectPut{"query", "top", {"SELECT 1", "one"}}}, true).has_value());
    REQUIRE(b.add({log::ObjectPut{"query", "Top", {"SELECT 2", ""}}}, true).has_value());
    REQUIRE(b.add({log::ObjectPut{"query", "top", {"SELECT 3", ""}}}, true).has_value());
    b.settle();
    CHECK(b.answers.back().has_value());
    CHECK(saved_queries(b) == "Top|SELECT 2||2000|2000 top|SELECT 3||1000|3000");
    REQUIRE(b.add({log::ObjectDrop{"query", "Top"}, log::ObjectDrop{"query", "none"}}).has_value());
    REQUIRE(b.add({log::ObjectDrop{"query", "none"}}, true).has_value());
    b.settle();
    CHECK(last_code(b) == Errc::not_found);
    CHECK(saved_queries(b) == "top|SELECT 3||1000|3000");
}

TEST_CASE("rule: replay is silent: saved queries are the same after a crash, with a checkpoint or without", "[rule]") {
    Bench b;
    if (GENERATE(false, true)) REQUIRE(b.add({log::RaiseFormat{Format::v3}}));
    REQUIRE(b.add({log::ObjectPut{"query", "a", {"1", ""}}}).has_value());
    REQUIRE(b.add({log::ObjectPut{"query", "b", {"2", "two"}}}).has_value());
    b.checkpoint();
    REQUIRE(b.add({log::ObjectDrop{"query", "a"}}).has_value());
    REQUIRE(b.add({log::ObjectPut{"query", "a", {"3", ""}}}).has_value());
    REQUIRE(b.add({log::ObjectDrop{"query", "b"}}).has_value());
    REQUIRE(b.add({log::ObjectPut{"query", "c", {"4", ""}}}).has_value());
    b.settle();
    const std::string want = b.digest();
    CHECK(want.find("SELECT * FROM _queries") != std::string::npos);
    b.reopen_and_replay();
    CHECK(b.digest() == want);
    b.checkpoint();  // dropped and made again in between: it is there
    b.reopen_and_replay();
    CHECK(b.digest() == want);
    CHECK(saved_queries(b, "name, sql") == "a|3 c|4");
    REQUIRE(b.add({log::ObjectDrop{"query", "c"}}).has_value());
    b.checkpoint();
    b.reopen_and_replay();
    CHECK(saved_queries(b, "name, sql") == "a|3");
}

TEST_CASE("saved queries are stored as in format 2 until the format is raised, and are moved then") {
    Bench b;
    b.append_ms = 0;
    REQUIRE(b.add({log::ObjectPut{"query", "a", {"s", "d"}}, log::ObjectPut{"query", "gone", {"s", ""}}}));
    b.checkpoint();
    using namespace std::string_literals;
    CHECK(b.state->get("qa").value() == "\1\0\0\0s\1\0\0\0d\xe8\3\0\0\0\0\0\0\xe8\3\0\0\0\0\0\0"s);
    CHECK(b.rows("SELECT * FROM _queries WHERE name = 'a'") == "a|s|d|1000|1000");
    CHECK(keys_with(b, "k") == 0);

    REQUIRE(b.add({log::ObjectDrop{"query", "gone"}, log::ObjectPut{"query", "b", {"t", ""}}}));
    REQUIRE(b.add({log::RaiseFormat{Format::v3}}));
    b.settle();
    const std::string want = b.digest();
    if (GENERATE(false, true)) b.reopen_and_replay();
    b.checkpoint();
    b.reopen_and_replay();
    CHECK(b.digest() == want);
    CHECK(saved_queries(b) == "a|s|d|1000|1000 b|t||2000|2000");
    CHECK(b.rows("SELECT count(*) FROM _queries") == "0");
    CHECK(keys_with(b, "q") == 0);
    CHECK(read_objects(*b.state).value().size() == 2);
}

TEST_CASE("an object that a newer version wrote ends apply, instead of being skipped") {
    const log::ObjectPut unknown_kind{"future", "a", {"x"}};
    const log::ObjectPut more_members{"query", "a", ObjectBody(CatalogKind::members_max + 1, "x")};
    for (const log::ObjectPut& put : {unknown_kind, more_members}) {
        Bench b;
        const Status applied = b.add({put});
        REQUIRE_FALSE(applied);
        CHECK(applied.error().code == Errc::corrupt);
    }
}

TEST_CASE("every kind fits the table, and a kind or member of a newer format waits for it") {
    for (const CatalogKind& kind : catalog_kinds()) {
        CHECK(kind.members.size() <= CatalogKind::members_max);
        CHECK(find_catalog_kind(kind.name) == &kind);
    }
    CatalogKind kind = *find_catalog_kind("query");
    kind.members.resize(2);
    kind.members.push_back({.name = "chart", .bytes_max = 4, .since = Format::v11});
    kind.check = [](const ObjectBody& /*body*/) -> Status { return {}; };
    const auto refusal = [&kind](const ObjectBody& body, Format format) {
        const Status checked = check_object(kind, "q", body, format);
        return checked ? "" : checked.error().detail;
    };
    CHECK(refusal({"SELECT 1", "", ""}, Format::v10).empty());
    CHECK(refusal({"SELECT 1", "", "bar"}, Format::v11).empty());
    CHECK(refusal({"SELECT 1", "", "bar"}, Format::v10).starts_with("a saved query with chart needs data format 11"));
    CHECK(refusal({"SELECT 1", "", "lines"}, Format::v11).ends_with("is limited to 4 bytes"));
    CHECK(refusal({" ", "", ""}, Format::v11) == "a saved query needs sql");
    kind.since = Format::v11;
    CHECK(refusal({"SELECT 1", "", ""}, Format::v10).starts_with("a saved query needs data format 11"));
}

// limit: Definitions: saved queries
// limit: Definitions: SQL of all saved queries
TEST_CASE("saved queries are bounded in number and in bytes, before and after a restart") {
    Bench b;
    for (std::size_t i = 0; i < limits::saved_queries_max; ++i)
        REQUIRE(b.add({log::ObjectPut{"query", "q" + std::to_string(i), {"SELECT 1", ""}}}).has_value());
    b.checkpoint();
    b.reopen_and_replay();
    REQUIRE(b.add({log::ObjectPut{"query", "more", {"SELECT 1", ""}}}, true).has_value());
    b.settle();
    CHECK(last_code(b) == Errc::too_large);
    // In the place of one there is room, until there are 8 MiB of them.
    const std::string large(limits::saved_query_sql_bytes_max, 'x');
    const std::size_t fit = limits::saved_queries_bytes_max / (large.size() + 8) - 1;
    for (std::size_t i = 0; i < fit; ++i)
        REQUIRE(b.add({log::ObjectPut{"query", "q" + std::to_string(i), {large, ""}}}, true).has_value());
    b.settle();
    CHECK(b.answers.back().has_value());
    for (std::size_t i = fit; i < fit + 2; ++i)
        REQUIRE(b.add({log::ObjectPut{"query", "q" + std::to_string(i), {large, ""}}}, true).has_value());
    b.settle();
    CHECK(last_code(b) == Errc::too_large);
    REQUIRE(b.add({log::ObjectPut{"query", "q0", {"small", ""}}}).has_value());
    REQUIRE(b.add({log::ObjectPut{"query", "q999", {large, ""}}}, true).has_value());
    b.settle();
    CHECK(b.answers.back().has_value());
}

// limit: Definitions: streams
TEST_CASE("the number of streams is limited, and one key can create a quarter of them", "[large]") {
    Bench b;
    REQUIRE(b.add({log::RaiseFormat{format_newest}}));
    std::size_t made = 0;
    const auto create_until = [&](std::size_t count, const std::string& owner) {
        for (; made < count; ++made)
            REQUIRE(b.add({log::CatalogPut{log::ObjectKind::stream, concat("s", made), "", 0, owner}}, true));
        b.settle();
        CHECK(b.answers.back().has_value());
        REQUIRE(b.add({log::CatalogPut{log::ObjectKind::stream, "more", "", 0, owner}}, true));
        b.settle();
        return b.answers.back() ? std::string() : b.answers.back().error().detail;
    };
    CHECK(create_until(limits::streams_max / 4, "app").find("a key's share is 5000") != std::string::npos);
    for (std::size_t n = 0; n < limits::streams_max; ++n)
        REQUIRE(b.add({log::CatalogPut{log::ObjectKind::stream, concat("own", n), "", 0, "app"}}, true));
    b.settle();
    REQUIRE(!b.answers.back());
    CHECK(b.answers.back().error().detail.find("a key's share is 5000") != std::string::npos);
    CHECK(create_until(limits::streams_max, "").starts_with("there are 20000 streams, which is the limit"));
    for (std::size_t n = 0; n < limits::streams_max; ++n)
        REQUIRE(b.add({log::CatalogPut{log::ObjectKind::stream, concat("far", n), "", 0, ""}}, true));
    b.settle();
    REQUIRE(!b.answers.back());
    CHECK(b.answers.back().error().detail.starts_with("there are 20000 streams, which is the limit"));
}

// limit: The archive: rows of `sys.undos`
TEST_CASE("a new undo makes the oldest of 2,000 finished ones go", "[large]") {
    Bench b;
    REQUIRE(b.add({log::RaiseFormat{format_newest}}));
    for (int n = 0; n < 1999; ++n)
        REQUIRE(b.add({log::ObjectPut{undo_kind_name, concat("old", n),
                                      UndoRecord{.state = UndoRecord::State::restored}.body()}}));
    const auto begin = [&b](int n) {
        const UndoStep step{.name = concat("new", n), .moment = LogIndex(1), .run = 1, .body = UndoBegin{}};
        REQUIRE(b.add({log::Undo{.step = step.encode()}}, true));
        b.settle();
        CHECK(b.answers.back().has_value());
        return b.rows(
            "SELECT count(*), sum(name IN ('old0', 'old99', 'old100')) FROM _catalog_objects "
            "WHERE kind = 'undo'");
    };
    CHECK(begin(0) == "2000|3");
    for (int n = 1; n < 100; ++n)
        (void)begin(n);
    CHECK(begin(100) == "2000|1");
}

}  // namespace weir::apply
