#include "stream/detail/key_filter.h"

#include "base/prng.h"
#include "stream/detail/group_key.h"
#include "support/memory_store.h"
#include "unit/stream/tumble_fixture.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <map>
#include <string>
#include <vector>

namespace weir::stream {
namespace {

TEST_CASE("key filter: it has every key that was added, and few others") {
    constexpr std::uint64_t capacity = 10'000;
    detail::KeyFilter filter(capacity);
    const auto hash = [](std::uint64_t n) { return detail::hash_key(concat("user ", n)); };
    std::uint64_t added = 0, known = 0, mistaken = 0;
    for (; !filter.is_full(); ++added)
        filter.add(hash(added));
    for (std::uint64_t n = 0; n < added; ++n) {
        known += filter.may_have(hash(n)) ? 1U : 0U;
        mistaken += filter.may_have(hash(added + n)) ? 1U : 0U;
    }
    CHECK(added >= capacity);
    CHECK(known == added);
    CHECK(mistaken < added / 15);
}

class ReadCountingStore final : public StateStore {
  public:
    Result<std::optional<std::string>> get(std::string_view key) override {
        ++gets;
        return items_.get(key);
    }
    Status scan(std::string_view prefix,
                const std::function<bool(std::string_view, std::string_view)>& on_item) override {
        return items_.scan(prefix, on_item);
    }
    Status commit_after(const StateSource& before, const std::vector<StateChange>& changes) override {
        return items_.commit_after(before, changes);
    }
    Result<std::unique_ptr<StateStore>> make_scratch() override { return items_.make_scratch(); }

    std::size_t gets = 0;

  private:
    MemoryStore items_;
};

TEST_CASE("key filter: new groups of a large view are not looked up, and old ones are found") {
    AggregationPlan plan = simple_plan();
    plan.cache_bytes = 40'000;
    ReadCountingStore state;
    ViewRun run(plan, state);
    Prng prng(1);
    std::map<std::int64_t, std::int64_t> counts;
    for (int entry = 0; entry < 40; ++entry) {
        std::vector<Event> events;
        for (int i = 0; i < 200; ++i) {
            const bool is_old = i % 20 == 19;
            const auto key = is_old ? static_cast<std::int64_t>(prng.below(counts.size())) : std::ssize(counts);
            ++counts[key];
            events.push_back(at(0, key));
        }
        REQUIRE(run.feed(events, 0, events.size()));
        run.take_rows();
        if (entry % 7 == 3) run.spill();
        run.collect();
        run.commit();
        if (entry == 25) run.open();
    }
    std::string wanted;
    for (const auto& [key, count] : counts)
        append_all(wanted, wanted.empty() ? "" : " | ", "0,", key, ",", count, ",", count);
    CHECK(run.finish().rows() == wanted);
    CHECK(state.gets < counts.size() / 4);
}

}  // namespace
}  // namespace weir::stream
