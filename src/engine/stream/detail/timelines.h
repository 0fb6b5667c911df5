// The timelines of one operator, which are checkpointed and spilled together. Private to stream/.
#pragma once

#include "base/result.h"
#include "os/thread.h"
#include "stream/timeline.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

namespace weir::stream::detail {

class Timelines {
  public:
    // `drafts`: where step() spills; null: nowhere.
    Timelines(Timeline::Options options, StateDrafts* drafts) : options_(std::move(options)), drafts_(drafts) {}

    // Its records begin with the prefix and the letter. It lives as long as this object. Errors: corrupt, io.
    Result<Timeline*> open(char letter, StateReader& state) {
        Timeline::Options own = options_;
        own.prefix += letter;
        all_.push_back(TRY(Timeline::open(std::move(own), state)));
        return all_.back().get();
    }

    // In a loop whose length the state decides, and not the batch: apply can spill only after it. Errors: corrupt.
    Status step() {
        pauses_.step();
        if (drafts_ == nullptr || ++steps_ % 64 != 0) return {};
        const std::uint64_t shared = options_.shared_cache ? options_.shared_cache->bytes_max : UINT64_MAX;
        if (dirty_bytes() <= std::min(options_.cache_bytes, shared) / 2) return {};
        // What cannot be written stays in memory, and a full disk is tried no more until the next checkpoint.
        if (is_disk_full_) return {};
        Status spilled = spill(*drafts_);
        is_disk_full_ = !spilled;
        return !spilled && spilled.error().code == Errc::corrupt ? spilled : Status();
    }

    Status collect_checkpoint(StateChanges& changes) {
        for (const auto& timeline : all_)
            TRY(timeline->collect_checkpoint(changes));
        return {};
    }
    void checkpoint_done() {
        is_disk_full_ = false;
        for (const auto& timeline : all_)
            timeline->checkpoint_done();
    }
    Status spill(StateDrafts& drafts) {
        for (const auto& timeline : all_)
            TRY(timeline->spill(drafts));
        return {};
    }
    std::uint64_t dirty_bytes() const {
        std::uint64_t bytes = 0;
        for (const auto& timeline : all_)
            bytes += timeline->dirty_bytes();
        return bytes;
    }

  private:
    Timeline::Options options_;
    StateDrafts* drafts_;
    std::vector<std::unique_ptr<Timeline>> all_;
    os::Pauses pauses_{128};
    unsigned steps_ = 0;
    bool is_disk_full_ = false;
};

}  // namespace weir::stream::detail
