#include "feed/feed.h"

#include "support/fake_catalog.h"

#include <catch2/catch_test_macros.hpp>

#include <array>
#include <cstdint>
#include <string>
#include <thread>
#include <vector>

using namespace weir;
using namespace weir::feed;

namespace {

ObjectId object(std::uint64_t index) {
    return {ShardId(0), LogIndex(index)};
}

// Keeps the last thing that it was told as text: "#watch @visible, streams, keys".
log::Watch watch_into(std::string& heard, std::uint64_t number, std::uint64_t view) {
    return {number, {object(view)}, [&heard](log::Changes&& changes) {
                heard = '#' + std::to_string(changes.watch) + " @" + std::to_string(changes.visible.value) + ' ' +
                        std::to_string(changes.streams.size());
                for (const log::Changes::Rows& rows : changes.views)
                    heard += ' ' + rows.keys.at(0);
            }};
}

log::Changes two_views_changed() {
    log::Changes changes;
    changes.streams = {object(3)};
    changes.views = {{object(10), {"ten"}}, {object(11), {"eleven"}}};
    return changes;
}

}  // namespace

TEST_CASE("each subscriber hears of all streams and of its own views, until it leaves") {
    test::FakeShard shard;
    Feed feed;
    const std::array ids{feed.new_subscriber(), feed.new_subscriber(), feed.new_subscriber()};
    std::array<std::string, 3> heard;
    feed.watch(ids[0], shard, watch_into(heard[0], 5, 10));
    CHECK(heard[0] == "#5 @7 0");
    feed.watch(ids[1], shard, watch_into(heard[1], 1, 11));
    feed.watch(ids[2], shard, watch_into(heard[2], 2, 10));
    shard.commit(8, two_views_changed());
    CHECK(heard == std::array<std::string, 3>{"#5 @8 1 ten", "#1 @8 1 eleven", "#2 @8 1 ten"});

    feed.watch(ids[1], shard, {});
    feed.watch(ids[0], shard, watch_into(heard[0], 6, 12));
    CHECK_FALSE(shard.watches(object(11)));
    shard.commit(9, two_views_changed());
    CHECK(heard == std::array<std::string, 3>{"#6 @9 1", "#1 @8 1 eleven", "#2 @9 1 ten"});

    feed.watch(ids[0], shard, {});
    CHECK(shard.watched());
    feed.watch(ids[2], shard, {});
    CHECK_FALSE(shard.watched());
}

TEST_CASE("subscribers on several threads do not replace each other") {
    test::FakeShard shard;
    Feed feed;
    std::array<std::string, 4> heard;
    std::vector<std::jthread> threads;
    threads.reserve(heard.size());
    for (std::string& own : heard) {
        threads.emplace_back([&feed, &shard, &own] {
            const SubscriberId id = feed.new_subscriber();
            for (std::uint64_t number = 1; number <= 200; ++number)
                feed.watch(id, shard, watch_into(own, number, 11));
        });
    }
    threads.clear();
    shard.commit(8, two_views_changed());
    for (const std::string& own : heard)
        CHECK(own == "#200 @8 1 eleven");
}
