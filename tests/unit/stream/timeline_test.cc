// A timeline against a map, through spills, checkpoints and restarts.
#include "stream/timeline.h"

#include "base/prng.h"
#include "support/memory_store.h"

#include <catch2/catch_test_macros.hpp>

#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace weir::stream {
namespace {

using Lines = std::map<std::string, std::map<Moment, std::string>>;

struct TimelineRun {
    explicit TimelineRun(std::uint64_t cache) : cache_bytes(cache) { open(); }

    void open() {
        timeline.reset();
        drafts = std::make_unique<StateDrafts>(*state);
        timeline = Timeline::open({"t/", cache_bytes}, *drafts).value();
    }
    void collect() {
        StateChanges changes(drafts.get());
        REQUIRE(timeline->collect_checkpoint(changes));
        pending = changes.take_rest();
        sealed = drafts->seal();
    }
    void commit() {
        REQUIRE(state->commit_after(sealed, pending));
        drafts->forget_sealed();
        timeline->checkpoint_done();
    }
    std::map<Moment, std::string> items_of(const std::string& key) const {
        std::map<Moment, std::string> items;
        REQUIRE(timeline->for_each(key, first_moment, [&](const Timeline::Item& item) -> Result<bool> {
            if (!items.empty() && items.rbegin()->first >= item.moment) return Error{Errc::corrupt, "out of order"};
            items.emplace(item.moment, item.value);
            return true;
        }));
        return items;
    }
    std::size_t records() const {
        std::size_t count = 0;
        REQUIRE(state->scan("", [&count](std::string_view, std::string_view) { return ++count > 0; }));
        return count;
    }

    std::uint64_t cache_bytes;
    std::unique_ptr<StateStore> state = make_memory_store();
    std::unique_ptr<StateDrafts> drafts;
    std::unique_ptr<Timeline> timeline;
    std::vector<StateChange> pending;
    StateSource sealed;
};

bool is_item(const std::optional<Timeline::Item>& item, const std::pair<const Moment, std::string>* wanted) {
    if (!item) return wanted == nullptr;
    return wanted != nullptr && item->moment == wanted->first && item->value == wanted->second;
}

// One change and two seeks, of the timeline and of the map. False: they differ.
bool step_both(Prng& prng, Timeline& timeline, Lines& lines) {
    const std::string key(prng.chance(0.8) ? 0 : 1 + prng.below(20), 'k');
    const Moment moment{static_cast<std::int64_t>(prng.below(600)) - 300, prng.below(2)};
    auto& line = lines[key];
    if (prng.chance(0.7)) {
        // Few fit a page, so that the tree gets three levels.
        const std::string value(prng.below(prng.chance(0.5) ? 3000 : 20), static_cast<char>(prng.below(256)));
        if (timeline.put(key, moment, value).value() != line.insert_or_assign(moment, value).second) return false;
    } else if (!key.empty() && prng.chance(0.1)) {
        line.clear();
        if (!timeline.erase_all(key)) return false;
    } else if (timeline.erase(key, moment).value() != (line.erase(moment) == 1)) {
        return false;
    }
    const Moment sought{static_cast<std::int64_t>(prng.below(620)) - 310, prng.below(2)};
    const auto after = line.lower_bound(sought);
    const auto behind = line.upper_bound(sought);
    return is_item(timeline.at_or_after(key, sought).value(), after == line.end() ? nullptr : &*after) &&
           is_item(timeline.at_or_before(key, sought).value(), behind == line.begin() ? nullptr : &*std::prev(behind));
}

TEST_CASE("timeline: it equals a map, whatever is in memory, in drafts or stored") {
    for (const std::uint64_t cache_bytes : {std::uint64_t{0}, std::uint64_t{50'000}, std::uint64_t{UINT64_MAX}}) {
        INFO(cache_bytes);
        Prng prng(cache_bytes);
        TimelineRun run(cache_bytes);
        Lines lines, collected, stored;
        bool is_in_flight = false;
        for (int round = 0; round < 100; ++round) {
            for (int i = 0; i < 60; ++i)
                REQUIRE(step_both(prng, *run.timeline, lines));
            if (prng.chance(0.3)) REQUIRE(run.timeline->spill(*run.drafts));
            if (is_in_flight && prng.chance(0.6)) {
                run.commit();
                stored = collected;
                is_in_flight = false;
            } else if (!is_in_flight) {
                run.collect();
                collected = lines;
                is_in_flight = true;
            } else if (prng.chance(0.2)) {
                run.open();
                lines = stored;
                is_in_flight = false;
            }
        }
        std::uint64_t items = 0;
        for (const auto& [key, line] : lines) {
            CHECK((run.items_of(key) == line));
            items += line.size();
        }
        CHECK(run.timeline->items() == items);

        if (is_in_flight) run.commit();
        for (const auto& line : lines)
            REQUIRE(run.timeline->erase_all(line.first));
        run.collect();
        run.commit();
        CHECK(run.timeline->items() == 0);
        CHECK(run.timeline->bytes() == 0);
        CHECK(run.records() == 1);
    }
}

TEST_CASE("timeline: erase_first() takes the earliest items, over several pages") {
    TimelineRun run(UINT64_MAX);
    for (std::int64_t time_ms = 0; time_ms < 1000; ++time_ms)
        REQUIRE(run.timeline->put("k", {time_ms, 0}, "value"));
    const std::uint64_t item_bytes = run.timeline->bytes() / 1000;
    std::uint64_t erased = 0;
    for (const std::uint64_t count : {0U, 1U, 31U, 400U, 567U}) {
        run.timeline->expect("k");
        run.timeline->expect("absent");
        run.timeline->prefetch();
        REQUIRE(run.timeline->erase_first("k", count));
        erased += count;
        CHECK(run.items_of("k").begin()->first.time_ms == static_cast<std::int64_t>(erased));
        CHECK(run.items_of("k").size() == 1000 - erased);
        CHECK(run.timeline->bytes() == (1000 - erased) * item_bytes);
    }
}

TEST_CASE("timeline: one key with more items than memory holds stays within the cache") {
    constexpr std::uint64_t cache_bytes = 64'000;
    TimelineRun run(cache_bytes);
    for (std::int64_t i = 0; i < 10'000; ++i)
        (void)run.timeline->put("hot", {i, 0}, std::string(100, 'x')).value();
    run.collect();
    run.commit();
    CHECK(run.records() < 320);  // pages that were filled in order are full
    CHECK(run.items_of("hot").size() == 10'000);
    CHECK(run.timeline->memory_bytes() < cache_bytes + 5 * 4200);
}

TEST_CASE("timeline: items that come and go between two checkpoints leave nothing to write") {
    TimelineRun run(UINT64_MAX);
    for (std::int64_t i = 0; i < 1000; ++i)
        (void)run.timeline->put(std::to_string(i % 7), {i, 0}, std::string(50, 'x')).value();
    for (std::int64_t i = 0; i < 1000; ++i)
        (void)run.timeline->erase(std::to_string(i % 7), {i, 0}).value();
    CHECK(run.timeline->memory_bytes() == 0);
}

TEST_CASE("timeline: a damaged or missing page is corrupt") {
    TimelineRun run(0);
    for (std::int64_t i = 0; i < 4; ++i)
        (void)run.timeline->put("a", {i, 0}, std::string(3000, 'x')).value();
    (void)run.timeline->put("b", {}, "value").value();
    run.collect();
    run.commit();
    REQUIRE(run.state->commit({{"t/p", std::nullopt, true}, {"t/kb", std::string("\0\2\0\0\0value", 10)}}));
    run.open();
    CHECK(run.timeline->at_or_after("a", {}).error().code == Errc::corrupt);
    CHECK(run.timeline->at_or_after("b", {}).error().code == Errc::corrupt);
}

TEST_CASE("a timeline of names equals a map, also with long names that begin alike") {
    TimelineRun run(20'000);
    std::map<std::string, std::string> wanted;
    Prng prng(7);
    for (int i = 0; i < 4000; ++i) {
        const std::uint64_t n = prng.below(600);
        const std::string name = std::string(n % 50 == 0 ? 5000 : n % 12, n % 2 == 0 ? '\0' : '\xff') +
                                 (n % 7 == 0 ? "" : std::to_string(n));
        if (prng.below(3) == 0) {
            REQUIRE(run.timeline->erase_name("k", name).value() == (wanted.erase(name) == 1));
        } else if (prng.below(2) == 0) {
            const std::string value(prng.below(90), 'v');
            REQUIRE(run.timeline->put_name("k", name, value).value() == wanted.insert_or_assign(name, value).second);
        }
        const auto after = wanted.upper_bound(name);
        const auto found = run.timeline->at_or_before_name("k", name).value();
        REQUIRE((found ? found->name : "none") == (after == wanted.begin() ? "none" : std::prev(after)->first));
        if (i % 500 != 499) continue;
        run.collect();
        run.commit();
        run.open();
    }
    std::vector<std::pair<const std::string, std::string>> all;
    REQUIRE(run.timeline->for_each_name("k", "", [&](const Timeline::Item& item) -> Result<bool> {
        all.emplace_back(item.name, item.value);
        return true;
    }));
    CHECK(all == decltype(all)(wanted.begin(), wanted.end()));
    REQUIRE(run.timeline->erase_all("k"));
    CHECK(run.timeline->bytes() == 0);
}

TEST_CASE("no page of a timeline keeps an erased name as a boundary") {
    TimelineRun run(1 << 20);
    const auto name_of = [](std::uint64_t n) { return "<" + std::to_string(1000 + n) + ">" + std::string(600, 'x'); };
    std::vector<std::uint64_t> left;
    for (std::uint64_t n = 0; n < 300; ++n) {
        REQUIRE(run.timeline->put_name("k", name_of(n), "v"));
        left.push_back(n);
    }
    for (Prng prng(3); !left.empty();) {
        const auto gone = left.begin() + static_cast<std::ptrdiff_t>(prng.below(left.size()));
        const std::string name = name_of(*gone);
        left.erase(gone);
        REQUIRE(run.timeline->erase_name("k", name).value());
        run.collect();
        run.commit();
        bool is_kept = false;
        REQUIRE(run.state->scan("", [&](std::string_view, std::string_view page) {
            return !(is_kept = page.find(name.substr(0, 6)) != page.npos);
        }));
        REQUIRE_FALSE(is_kept);
        if (left.size() % 20 != 0) continue;
        for (const std::uint64_t n : left) {
            const auto found = run.timeline->at_or_before_name("k", name_of(n)).value();
            REQUIRE((found && found->name == name_of(n)));
        }
    }
}

}  // namespace
}  // namespace weir::stream
