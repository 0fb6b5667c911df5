#include "feed/feed.h"

#include <utility>
#include <vector>

namespace weir::feed {
namespace {

void tell_all(const std::vector<log::Watch>& watches, log::Changes&& changes) {
    for (const log::Watch& watch : watches) {
        const bool is_last = &watch == &watches.back();  // it can have the keys without a copy
        log::Changes own;
        own.watch = watch.number;
        own.visible = changes.visible;
        own.streams = changes.streams;
        for (log::Changes::Rows& rows : changes.views)
            if (watch.views.contains(rows.view)) own.views.push_back(is_last ? std::move(rows) : rows);
        watch.told(std::move(own));
    }
}

}  // namespace

void Feed::watch(SubscriberId subscriber, shard::Handle& shard, log::Watch&& watch) {
    orders_.post({subscriber, &shard, std::move(watch)});
    turn_.run([this] {
        std::vector<Order> orders;
        orders_.drain(orders);
        for (Order& order : orders)
            install(std::move(order));
    });
}

void Feed::install(Order&& order) {
    std::map<SubscriberId, log::Watch>& watches = watches_[order.shard];
    if (order.watch.told)
        watches[order.subscriber] = std::move(order.watch);
    else
        watches.erase(order.subscriber);
    log::Watch joint;
    std::vector<log::Watch> all;
    for (const auto& [subscriber, one] : watches) {
        joint.views.insert(one.views.begin(), one.views.end());
        all.push_back(one);
    }
    if (!all.empty())
        joint.told = [each = std::move(all)](log::Changes&& changes) { tell_all(each, std::move(changes)); };
    order.shard->watch(std::move(joint));
}

}  // namespace weir::feed
