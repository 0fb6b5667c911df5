#include "record/events_pool.h"

#include "base/limits.h"

#include <cstddef>
#include <utility>

namespace weir::record {
namespace {

constexpr std::size_t kept_max = 1'024;
constexpr std::size_t kept_bytes_max = 8 * limits::kib;

}  // namespace

struct EventsPool::Kept : DecodedEvents {
    Kept* next = nullptr;

    static void drop(Kept* list) {
        while (list != nullptr)
            delete std::exchange(list, list->next);
    }
};

// Many put in front, and one takes the whole list: so that nobody ever looks at a `next` that may be gone.
struct EventsReturn::Shelf {
    std::atomic<EventsPool::Kept*> head = nullptr;
    std::atomic<std::size_t> count = 0;  // with those that the pool has taken to itself

    ~Shelf() { EventsPool::Kept::drop(head.load()); }
};

void EventsReturn::operator()(DecodedEvents* events) const {
    if (!shelf_) {
        delete events;
        return;
    }
    auto* const kept = static_cast<EventsPool::Kept*>(events);
    if (kept->memory_bytes() > kept_bytes_max) {
        delete kept;
        return;
    }
    if (shelf_->count.fetch_add(1, std::memory_order_relaxed) >= kept_max) {
        shelf_->count.fetch_sub(1, std::memory_order_relaxed);
        delete kept;
        return;
    }
    kept->next = shelf_->head.load(std::memory_order_relaxed);
    while (
        !shelf_->head.compare_exchange_weak(kept->next, kept, std::memory_order_release, std::memory_order_relaxed)) {
    }
}

EventsPool::EventsPool() : shelf_(std::make_shared<EventsReturn::Shelf>()) {}

EventsPool::~EventsPool() {
    Kept::drop(taken_);
}

EventsPtr EventsPool::take() {
    if (taken_ == nullptr) taken_ = shelf_->head.exchange(nullptr, std::memory_order_acquire);
    Kept* events = taken_;
    if (events == nullptr) {
        events = new Kept;
    } else {
        taken_ = events->next;
        shelf_->count.fetch_sub(1, std::memory_order_relaxed);
    }
    return EventsPtr(events, EventsReturn(shelf_));
}

}  // namespace weir::record
