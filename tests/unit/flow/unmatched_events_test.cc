// The events without a partner that a flow keeps, against a map of their offsets.
#include "flow/unmatched_events.h"

#include "base/prng.h"
#include "support/memory_store.h"

#include <catch2/catch_test_macros.hpp>

#include <map>
#include <memory>
#include <vector>

namespace weir::apply {
namespace {

struct UnmatchedRun {
    void keep(std::int64_t offset, std::vector<MissingPartner> missing) const {
        const Status kept = events->keep({input, LogIndex(9), 0, offset, 0, offset, std::move(missing)});
        REQUIRE(kept);
    }
    std::vector<std::int64_t> take_due(std::int64_t append_ms) const {
        const std::vector<UnmatchedEvent> due = events->take_due(append_ms).value();
        std::vector<std::int64_t> offsets;
        offsets.reserve(due.size());
        for (const UnmatchedEvent& event : due)
            offsets.push_back(event.offset);
        return offsets;
    }

    ObjectId input{ShardId(), LogIndex(3)};
    std::unique_ptr<stream::StateStore> state = stream::make_memory_store();
    stream::StateDrafts drafts{*state};
    std::unique_ptr<UnmatchedEvents> events = UnmatchedEvents::open({"u/"}, drafts).value();
};

TEST_CASE("unmatched events: a key makes exactly those due that still wait for it") {
    const UnmatchedRun run;
    Prng chance(1);
    std::map<std::int64_t, MissingPartner> kept;
    for (std::int64_t now = 1; now < 600; ++now) {
        const auto wait_ms = static_cast<std::int64_t>(chance.below(40));
        kept[now] = {0, chance.below(20), wait_ms == 0 ? 0 : now + wait_ms};
        run.keep(now, {kept[now]});
        const std::int64_t removed = now - static_cast<std::int64_t>(chance.below(90));
        REQUIRE(run.events->forget({run.input, 0, {{removed, removed + 1}}}));
        kept.erase(removed);
        const std::uint64_t key = chance.below(20);
        REQUIRE(run.events->note_partner(key));
        std::vector<std::int64_t> due;
        for (const auto& [offset, missing] : kept)
            if (missing.key == key && now <= missing.until_ms) due.push_back(offset);
        REQUIRE(run.take_due(now) == due);
        for (const std::int64_t offset : due)
            kept.erase(offset);
    }
    run.events->make_all_due();
    CHECK(run.take_due(1000).size() == kept.size());
    CHECK_FALSE(run.events->has_waiting_events());
}

TEST_CASE("unmatched events: a replacement lacks what the old view lacked in the results that it takes") {
    const UnmatchedRun old, next;
    for (const std::int64_t offset : {1, 6})
        old.keep(offset, {{}});
    for (const std::int64_t offset : {2, 7})
        next.keep(offset, {{}});
    REQUIRE(old.events->give_up(3));
    REQUIRE(next.events->inherit(*old.events, 5));
    CHECK(next.events->take_news().value().value_or(KeptEvents()).given_up == 3);
    CHECK_FALSE(next.events->take_news().value().has_value());
    CHECK(old.events->take_news().value().value_or(KeptEvents()).count == 2);
    next.events->make_all_due();
    CHECK(next.take_due(0) == std::vector<std::int64_t>{1, 7});
}

}  // namespace
}  // namespace weir::apply
