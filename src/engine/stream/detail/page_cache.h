// The pages of a timeline that are in memory: all that changed since the last checkpoint, and as many others as the
// bound allows. Private to stream/. Owner: the apply thread.
#pragma once

#include "base/result.h"
#include "stream/detail/group_key.h"
#include "stream/state_drafts.h"
#include "stream/timeline.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace weir::stream::detail {

struct CachedPage {
    enum class List : std::uint8_t { none, clean, dirty };

    std::string bytes;  // empty: there is no such page
    std::string name;
    std::size_t weight = 0;  // in memory, as its list counts it
    std::uint32_t list_index = 0;
    List list = List::none;     // none: only the checkpoint under way holds it in memory
    bool exists = false;        // as the counts have it
    bool is_stored = false;     // the state store may have a record of this name
    bool is_in_flight = false;  // collected, not yet known to be stored
    bool is_touched = false;    // used since the eviction hand last came by
};

class PageCache {
  public:
    // `state` must outlive it.
    PageCache(Timeline::Options options, StateReader& state);
    ~PageCache();
    PageCache(const PageCache&) = delete;
    PageCache& operator=(const PageCache&) = delete;

    // Of pages that exist, in memory or not. While memory has all of them the state store is not asked.
    std::uint64_t count() const { return count_; }
    void restore_count(std::uint64_t pages) { count_ = pages; }

    // Null: there is none. A page stays where it is until trim(), spill() or checkpoint_done(). Errors: corrupt, io.
    Result<CachedPage*> find(const std::string& name);
    // A page that does not exist, without bytes. on_changed() must follow.
    CachedPage& create(const std::string& name);
    // A page without bytes is deleted, and must not be used again.
    void on_changed(CachedPage& page);
    void expect(std::string_view name);  // see Timeline
    void prefetch();
    void trim() {
        if (clean_.bytes > allowed_bytes_) evict();
    }

    // The names of pages that begin with the letter, without it. Some may come twice, or be deleted.
    Status list(char letter, const std::function<void(std::string_view)>& on_name);

    Status collect(StateChanges& changes);
    void checkpoint_done();
    Status spill(StateDrafts& drafts);
    std::uint64_t dirty_bytes() const { return dirty_.bytes; }
    std::uint64_t memory_bytes() const { return clean_.bytes + dirty_.bytes; }

  private:
    struct PageList {
        std::vector<CachedPage*> pages;
        std::uint64_t bytes = 0;
    };
    struct Slot {
        std::uint64_t hash = 0;
        std::unique_ptr<CachedPage> page;  // null: the slot is free
    };

    std::size_t home_of(std::uint64_t hash) const { return hash & (slots_.size() - 1); }
    std::size_t slot_of(std::string_view name, std::uint64_t hash) const;  // or the free one where it belongs
    void move_to(CachedPage& page, CachedPage::List list);
    void forget(CachedPage& page);
    void evict();
    StateChange change_of(const CachedPage& page) const;

    Timeline::Options options_;
    StateReader& state_;
    // Linear probing, at most half full. With the hash in the slot, only the page that is wanted is touched.
    std::vector<Slot> slots_ = std::vector<Slot>(16);
    std::size_t used_slots_ = 0;
    std::vector<std::uint64_t> expected_;  // hashes
    PageList clean_, dirty_;
    std::vector<CachedPage*> in_flight_;
    std::uint64_t count_ = 0;
    std::uint64_t count_in_memory_ = 0;
    std::uint64_t allowed_bytes_ = 0;  // of clean pages; taken from the shared cache, where there is one
    std::size_t hand_ = 0;
};

}  // namespace weir::stream::detail
