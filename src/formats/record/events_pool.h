// Decoded events whose memory is used again. Those of one event are some twenty small vectors, made at the door and let
// go of by apply: to allocate on one thread what another frees is what allocators do worst.
#pragma once

#include "record/json.h"

#include <atomic>
#include <memory>

namespace weir::record {

class EventsPool;

// What DecodedEvents end with: back to the pool that they are from, else deleted. On any thread, also after the pool.
class EventsReturn {
  public:
    EventsReturn() = default;
    EventsReturn(std::default_delete<DecodedEvents>) {}  // NOLINT(google-explicit-constructor): made without a pool
    void operator()(DecodedEvents* events) const;

  private:
    friend class EventsPool;
    struct Shelf;
    explicit EventsReturn(std::shared_ptr<Shelf> shelf) : shelf_(std::move(shelf)) {}

    std::shared_ptr<Shelf> shelf_;
};
using EventsPtr = std::unique_ptr<DecodedEvents, EventsReturn>;

// Owner: one thread. Keeps at most 1,024 of up to 8 KiB.
class EventsPool {
  public:
    EventsPool();
    ~EventsPool();
    EventsPool(const EventsPool&) = delete;
    EventsPool& operator=(const EventsPool&) = delete;

    // As they were left: reset() them.
    EventsPtr take();

  private:
    struct Kept;
    friend class EventsReturn;

    std::shared_ptr<EventsReturn::Shelf> shelf_;
    Kept* taken_ = nullptr;  // a list, the pool's own
};

}  // namespace weir::record
