#include "http/live/stream_feed.h"

#include "http/live/live_text.h"

#include <utility>

namespace weir::http {
namespace {

std::size_t cost_of(const EncodedPage& page) {
    return sizeof page + page.text.capacity() + page.events.capacity() * sizeof(EncodedPage::Event);
}

}  // namespace

EncodedPage encode(query::EventPage&& page, query::Cursor from, bool shows_offsets) {
    EncodedPage out{from, page.next, page.scanned, page.skipped, page.at_end, page.at};
    out.events.reserve(page.events.size());
    out.text.reserve(room_for(page.events));
    for (query::Event& event : page.events) {
        EncodedPage::Event e;
        e.cursor = e.next = event.cursor;
        ++e.next.ordinal;
        e.begin = out.text.size();
        append_event(out.text, event, shows_offsets);
        e.end = out.text.size();
        out.events.push_back(e);
        std::string().swap(event.value);  // it may have 10 MB
    }
    return out;
}

Result<std::shared_ptr<const EncodedPage>> StreamFeed::page(const query::EventQuery& query) {
    const ObjectId stream = query.stream;
    if (query.from == query::EventQuery::From::append_time)
        return std::make_shared<const EncodedPage>(encode(TRY(read(query)), {stream.shard, LogIndex(0), 0}));
    const query::Cursor cursor = query.cursor;
    const Place place{stream, cursor};
    auto found = kept_.upper_bound(place);
    if (found != kept_.begin()) {
        --found;
        const EncodedPage& page = *found->second;
        // How much of it retention took is known from where the page begins, not from within.
        const bool tells_gone = !page.skipped.any() || !is_before(page.from, cursor);
        if (found->first.first == stream && is_before(cursor, page.next) && tells_gone) return found->second;
    }
    auto page = std::make_shared<const EncodedPage>(encode(TRY(read(query)), cursor));
    if (!page->events.empty()) keep(place, page);
    return page;
}

// A file that retention unlinked under the read is no error: the next snapshot does not name it any more.
Result<query::EventPage> StreamFeed::read(const query::EventQuery& query) {
    auto& reader = readers_[query.shard_dir];
    if (!reader) reader = TRY(query::EventReader::open(disk_, query.shard_dir));
    auto page = reader->read(query);
    if (!page && page.error().code == Errc::not_found) page = reader->read(query);
    // A fresh connection for the next one: view.db may have been replaced.
    if (!page && (page.error().code == Errc::io || page.error().code == Errc::corrupt)) readers_.erase(query.shard_dir);
    return page;
}

void StreamFeed::keep(const Place& place, std::shared_ptr<const EncodedPage> page) {
    kept_bytes_ += cost_of(*page);
    if (const auto old = kept_.find(place); old != kept_.end()) {
        kept_bytes_ -= cost_of(*old->second);
        old->second = std::move(page);
    } else {
        kept_.emplace(place, std::move(page));
        order_.push_back({place, age_});
    }
    while (kept_bytes_ > feed_cache_bytes_max && order_.size() > 1)
        drop_oldest();
}

void StreamFeed::drop(const Place& place) {
    if (const auto gone = kept_.extract(place)) kept_bytes_ -= cost_of(*gone.mapped());
}

void StreamFeed::drop_oldest() {
    drop(order_.front().place);
    order_.pop_front();
}

void StreamFeed::age() {
    while (!order_.empty() && order_.front().age < age_)
        drop_oldest();
    ++age_;
}

void StreamFeed::forget(ObjectId stream) {
    for (const Kept& kept : order_)
        if (kept.place.first == stream) drop(kept.place);
    std::erase_if(order_, [&](const Kept& kept) { return kept.place.first == stream; });
}

}  // namespace weir::http
