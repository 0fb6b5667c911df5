// count(DISTINCT x): exact sets, their bounds, and where they are kept.
#include "stream/detail/distinct.h"

#include "base/prng.h"
#include "stream/detail/group_cache.h"
#include "stream/row_key.h"
#include "support/memory_store.h"
#include "unit/stream/tumble_fixture.h"

#include <catch2/catch_test_macros.hpp>

#include <functional>
#include <memory>
#include <optional>

namespace weir::stream {
namespace {

AggregationPlan distinct_plan(const Input& input) {
    AggregationPlan plan = simple_plan();
    plan.aggregates = {{Aggregate::count_distinct, input}};
    return plan;
}

std::string rows_of(const AggregationPlan& plan, const std::vector<Event>& log) {
    auto state = make_memory_store();
    ViewRun run(plan, *state);
    REQUIRE(run.feed(log, 0, log.size()));
    return run.finish().rows();
}

Event with_bytes(std::int64_t bytes, std::int64_t status = 200, std::int64_t time_ms = 0) {
    return {0, time_ms, {n(status), n(bytes)}};
}

TEST_CASE("count(DISTINCT): by column, NULLs left out, one set a group") {
    const AggregationPlan bytes = distinct_plan({1, ""});
    CHECK(rows_of(bytes, {with_bytes(1),
                          with_bytes(2),
                          with_bytes(1),
                          {0, 0, {n(200), Value::null()}},
                          with_bytes(1, 404),
                          with_bytes(-1, 404),
                          with_bytes(1, 200, 1000)}) == "0,200,2 | 0,404,2 | 1000,200,1");
    CHECK(rows_of(bytes, {{0, 0, {n(200), Value::null()}}}) == "0,200,0");
    const auto path = [](std::string_view text) { return Event{0, 0, {n(200), n(1), Value::of(0.5), t(text)}}; };
    CHECK(rows_of(distinct_plan({3, ""}),
                  {path("a"), path("A"), path(""), path("a"), path(std::string_view("a\0", 2))}) == "0,200,4");
    const auto price = [](double real) { return Event{0, 0, {n(200), n(1), Value::of(real)}}; };
    CHECK(rows_of(distinct_plan({2, ""}), {price(0.0), price(-0.0), price(1.5), price(1.5)}) == "0,200,2");
}

TEST_CASE("count(DISTINCT): of an expression 1 and 1.0 are one value, text and blob are two") {
    const auto of = [](const std::string& sql, int events) {
        std::vector<Event> log;
        for (int i = 0; i < events; ++i)
            log.push_back(with_bytes(i));
        return rows_of(distinct_plan({-1, sql}), log);
    };
    CHECK(of("CASE bytes WHEN 0 THEN 1 WHEN 1 THEN 1.0 ELSE '1' END", 3) == "0,200,2");
    CHECK(of("CASE bytes WHEN 0 THEN '1' ELSE CAST('1' AS BLOB) END", 2) == "0,200,2");
    CHECK(of("CASE bytes WHEN 0 THEN 9007199254740993 WHEN 1 THEN 9007199254740992.0 ELSE 9007199254740992 END", 3) ==
          "0,200,2");
    CHECK(of("CASE bytes WHEN 0 THEN 9223372036854775807 ELSE 9223372036854775808.0 END", 2) == "0,200,2");
    CHECK(of("nullif(bytes % 3, 1)", 9) == "0,200,2");
}

TEST_CASE("count(DISTINCT): several of them beside other aggregates") {
    AggregationPlan plan = simple_plan();
    plan.aggregates = {{Aggregate::count_distinct, {1, ""}},
                       {Aggregate::count_star, {}},
                       {Aggregate::count_distinct, {-1, "bytes % 2"}},
                       {Aggregate::count_distinct, {3, ""}}};
    std::vector<Event> log;
    for (int i = 0; i < 10; ++i)
        log.push_back({0, i, {n(200), n(i % 5), Value::null(), i == 7 ? t("x") : Value::null()}});
    CHECK(rows_of(plan, log) == "0,200,5,10,2,1");
}

TEST_CASE("count(DISTINCT): a checkpoint writes the values that are new, and sets go with their window") {
    auto state = make_memory_store();
    ViewRun run(distinct_plan({1, ""}), *state);
    std::vector<Event> log;
    for (int i = 0; i < 100; ++i)
        log.push_back(with_bytes(i));
    log.push_back(with_bytes(5));
    log.push_back(with_bytes(1000));
    log.push_back(with_bytes(1, 200, 5000));
    const auto items = [&](const std::string& prefix) {
        int count = 0;
        REQUIRE(state->scan(prefix, [&](std::string_view, std::string_view) { return ++count > 0; }));
        return count;
    };
    REQUIRE(run.feed(log, 0, 100));
    CHECK(run.view->distinct_values() == 100);
    CHECK(run.view->dirty_bytes() > 100 * 27);
    run.take_rows();
    run.collect();
    run.commit();
    CHECK(items("v1/d") == 100);
    CHECK(run.view->dirty_bytes() == 0);
    run.open();
    CHECK(run.view->distinct_values() == 100);
    REQUIRE(run.feed(log, 100, 101));  // known: read back from the store
    run.take_rows();
    run.collect();
    CHECK(run.pending.size() == 2);  // the group, meta
    run.commit();
    REQUIRE(run.feed(log, 101, 102));
    run.take_rows();
    CHECK(run.seen.rows() == "0,200,101");
    run.collect();
    CHECK(run.pending.size() == 4);  // a value, its window's record, the group, meta
    run.commit();
    REQUIRE(run.feed(log, 102, 103));
    CHECK(run.view->distinct_values() == 1);
    run.take_rows();
    run.collect();
    run.commit();
    CHECK(items("v1/d") == 1);
    CHECK(items("v1/e") == 1);
    CHECK(run.finish().rows() == "0,200,101 | 5000,200,1");
}

TEST_CASE("count(DISTINCT): memory holds as much as its bound, the store the rest") {
    AggregationPlan plan = distinct_plan({1, ""});
    plan.cache_bytes = 100'000;
    auto state = make_memory_store();
    ViewRun run(plan, *state);
    Prng prng(3);
    std::vector<bool> seen(20'000);
    std::size_t distinct = 0;
    for (int round = 0; round < 60; ++round) {
        std::vector<Event> log;
        for (int i = 0; i < 500; ++i) {
            const auto value = prng.below(seen.size());
            distinct += seen[value] ? 0 : 1;
            seen[value] = true;
            log.push_back(with_bytes(static_cast<std::int64_t>(value)));
        }
        REQUIRE(run.feed(log, 0, log.size()));
        run.take_rows();
        if (round % 3 != 0) continue;
        run.collect();
        run.commit();
    }
    CHECK(run.finish().rows() == "0,200," + std::to_string(distinct));
    CHECK(run.view->distinct_values() == distinct);
}

TEST_CASE("count(DISTINCT): values that have left memory are known by their fingerprints") {
    struct CountingStore final : StateReader {
        Result<std::optional<std::string>> get(std::string_view key) override {
            ++reads;
            return store->get(key);
        }
        Status scan(std::string_view prefix,
                    const std::function<bool(std::string_view, std::string_view)>& on_item) override {
            return store->scan(prefix, on_item);
        }
        std::unique_ptr<StateStore> store = make_memory_store();
        std::size_t reads = 0;
    } state;
    std::uint64_t state_bytes = 0;
    detail::GroupCache cache({.prefix = "v/", .cache_bytes = 300'000, .fingerprint_key = record::FingerprintKey{7}},
                             state, state_bytes);
    const auto key_of = [](int n) { return row_key_from(0) + std::to_string(n); };
    const auto known = [&] {
        int count = 0;
        for (int n = 0; n < 10'000; ++n) {
            const bool is_there = cache.table().find(detail::hash_key(key_of(n)), key_of(n)) != detail::no_group ||
                                  cache.is_known(key_of(n), cache.window_at(0));
            REQUIRE((n < 5000 || !is_there));
            count += is_there ? 1 : 0;
        }
        return count;
    };
    const auto fill = [&] {
        for (int n = 0; n < 5000; ++n)
            cache.mark_changed(
                cache.load_or_create(detail::hash_key(key_of(n)), key_of(n), cache.window_at(0)).value());
        cache.keep_created();
        StateChanges changes(nullptr);
        REQUIRE(cache.collect(changes));
        REQUIRE(state.store->commit(changes.take_rest()));
        cache.checkpoint_done();
    };
    fill();
    CHECK(cache.table().size() < 1500);
    CHECK((known() == 5000 && state.reads == 0));

    SECTION("an erased value is not") {
        StateDrafts drafts(*state.store);
        REQUIRE(cache.erase(
            cache.window_at(0), [](std::string_view, const std::uint64_t*) { return true; }, drafts));
        CHECK(known() == 0);
    }
    SECTION("nor is one of a window that was dropped") {
        cache.drop(cache.windows().begin(), false);
        CHECK(known() == 0);
    }
}

TEST_CASE("known keys: they stay within their memory, and never have a key that was not added") {
    detail::KnownKeys keys;
    const auto key_of = [](int n) { return record::fingerprint({1}, std::to_string(n)); };
    for (int n = 0; n < 50'000; n += 2) {
        keys.add(key_of(n), 100'000);
        REQUIRE((keys.has(key_of(n)) && !keys.has(key_of(n + 1))));
    }
    CHECK((keys.bytes() > 90'000 && keys.bytes() <= 100'000));
}

}  // namespace
}  // namespace weir::stream
