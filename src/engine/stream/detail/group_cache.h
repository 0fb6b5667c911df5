// Keyed state of a view by window: as much of it in memory as the bound allows, all of it in the state store as of the
// last checkpoint. Private to stream/. Owner: the apply thread.
//
// State store keys: the view's prefix, then
//   <window letter> + window (8 bytes)    groups u64 | bytes u64 | last epoch u64
//   <group letter> + encoded key          the group's state, GroupTable::encode
//
// A batch makes its groups first and counts them when nothing can fail any more: keep_created() or forget_created().
// What is dirty, or is about to be stored, is pinned in memory; what is clean leaves when memory is over its bound.
// While many new groups come, a filter of the keys that have left memory saves their look-ups in the state store.
// A group without state, such as a distinct value, leaves its fingerprint behind, which saves that look-up too.
#pragma once

#include "base/result.h"
#include "stream/aggregation.h"
#include "stream/detail/aggregate.h"
#include "stream/detail/group_key.h"
#include "stream/detail/group_table.h"
#include "stream/detail/key_filter.h"
#include "stream/detail/known_keys.h"
#include "stream/state_drafts.h"

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::stream::detail {

// What the state store has under a window letter.
struct WindowRecord {
    std::uint64_t groups = 0, bytes = 0, last_epoch = 0;
    std::string encode() const;
};
// Returns what a group with so many texts adds to the bytes of its window.
std::uint64_t stored_group_bytes(std::string_view key, std::string_view encoded, std::uint32_t texts);

class GroupCache {
  public:
    struct Options {
        std::string prefix;  // of the view
        char window_letter = 'w';
        char group_letter = 'g';
        std::uint32_t words = 0;  // of a group
        std::uint32_t texts = 0;
        std::uint64_t cache_bytes = UINT64_MAX;
        std::shared_ptr<SharedCache> shared_cache = {};              // null: none
        std::optional<record::FingerprintKey> fingerprint_key = {};  // for is_known(); nullopt: it knows none
        // Whether a batch wants to know which groups came back from the state store.
        bool tells_loaded = false;
        // Of what was read from the state store; null: anything is.
        std::function<bool(const std::uint64_t* words, const std::string* texts)> is_sound = {};
    };
    using Windows = std::map<std::int64_t, Window>;  // by start; groups point into it

    // `state_bytes`: what all state of the view weighs, in memory or not; caches add theirs. It and `state` must
    // outlive this.
    GroupCache(Options options, StateReader& state, std::uint64_t& state_bytes);
    ~GroupCache();
    GroupCache(const GroupCache&) = delete;
    GroupCache& operator=(const GroupCache&) = delete;

    // What the state store has of windows. Errors: corrupt.
    Status load();

    GroupTable& table() { return table_; }
    Windows& windows() { return windows_; }
    const Windows& windows() const { return windows_; }
    Window& window_at(std::int64_t start_ms) {
        Window& window = windows_[start_ms];
        window.start_ms = start_ms;
        if (window.serial == 0) window.serial = ++last_serial_;
        return window;
    }
    std::uint64_t count() const { return count_; }  // groups that exist

    // A group that memory does not have. The state store is asked only while it holds groups of this window that memory
    // does not. Errors: corrupt, io.
    Result<std::uint32_t> load_or_create(std::uint64_t hash, std::string_view key, Window& window);
    // Whether a group that memory does not have is known to exist, without asking the state store. False: unknown.
    bool is_known(std::string_view key, const Window& window) const {
        return known_.bytes() > 0 && known_.has(fingerprint_of(key, window));
    }
    // Whether the group exists, in memory or not. Errors: corrupt, io.
    Result<bool> has(std::string_view key, const Window& window);
    const std::vector<std::uint32_t>& created() const { return created_; }
    const std::vector<std::uint32_t>& loaded() const { return loaded_; }
    void keep_created();
    void forget_created();
    // After updates that may have changed texts.
    void account_texts() {
        state_bytes_ += static_cast<std::uint64_t>(table_.take_text_growth());
        dirty_bytes_ += static_cast<std::uint64_t>(table_.take_dirty_text_growth());
    }

    void set_flag(std::uint32_t index, std::uint8_t flag) {
        Group& group = table_.group(index);
        if ((group.flags & pinning_flags) == 0 && (flag & pinning_flags) != 0) ++pinned_;
        group.flags |= flag;
    }
    void clear_flag(std::uint32_t index, std::uint8_t flag) {
        Group& group = table_.group(index);
        const bool was_pinned = (group.flags & pinning_flags) != 0;
        group.flags = static_cast<std::uint8_t>(group.flags & ~flag);
        if (was_pinned && (group.flags & pinning_flags) == 0) --pinned_;
    }
    // Its state changed.
    void mark_changed(std::uint32_t index) {
        if ((table_.group(index).flags & checkpoint_dirty) == 0) mark_first_change(index);
        table_.group(index).flags |= touched;
    }
    // `found` and the indices of `list` that still have the flag, sorted and once each; an index may have been given to
    // another group since.
    std::vector<std::uint32_t> flagged(const std::vector<std::uint32_t>& list, std::uint8_t flag,
                                       std::vector<std::uint32_t> found = {}) const;

    // Groups of the window that only the state store has, in its order. They are valid inside the call.
    // Errors: corrupt, io, what on_group answers.
    Status for_each_stored(const Window& window, const std::function<Status(const GroupState& state)>& on_group);

    using OnGroup = std::function<Status(std::string_view key, const std::uint64_t* words, std::uint64_t bytes)>;
    // All groups of the window, in memory or not. on_group must not change the cache. Errors: as for_each_stored().
    Status for_each(const Window& window, const OnGroup& on_group);
    // Removes the groups for which `is_erased` holds, also from what the next checkpoint stores. Their window stays,
    // even without groups. Returns whether there were any. Errors: corrupt, io, disk_full.
    Result<bool> erase(Window& window,
                       const std::function<bool(std::string_view key, const std::uint64_t* words)>& is_erased,
                       StateDrafts& drafts);

    // The window is over: it counts no more and its state is not stored any more. With `keep`, its groups can still be
    // read (find, Window::first, for_each_stored) until free_closing().
    void drop(Windows::iterator window, bool keep);
    const std::vector<Windows::node_type>& closing() const { return closing_; }
    void free_closing();

    // Clean groups leave memory when it is over its bound: the hand goes round, and what was used since it last came by
    // gets another round. `new_groups`: that came, or may go, since the last call; what one call looks at hangs on it.
    void evict(std::size_t new_groups);

    // See Operator::collect_checkpoint.
    Status collect(StateChanges& changes);
    void checkpoint_done();
    // See Operator::spill. Whoever keeps indices of groups has to renumber() them by `moved`.
    Status spill(StateDrafts& drafts, std::vector<std::uint32_t>& moved);
    std::uint64_t dirty_bytes() const { return dirty_bytes_; }

  private:
    Result<std::optional<std::string>> read_stored(std::uint64_t hash, std::string_view key);
    Status build_filter();
    record::Fingerprint fingerprint_of(std::string_view key, const Window& window) const;
    std::uint64_t memory_allowed();
    std::uint64_t bytes_of(const GroupState& state) const;
    std::uint64_t bytes_of(std::uint32_t index) { return bytes_of(group_state(table_, index)); }
    void mark_first_change(std::uint32_t index);
    void release(std::uint32_t index);
    void release_clean(std::uint32_t index);
    StateChange change_of(std::uint32_t index) const;
    Status collect_windows(StateChanges& changes);
    Status collect_dropped(StateChanges& changes);
    std::string key_of(char letter, std::int64_t start_ms) const {
        return concat(options_.prefix, letter, row_key_from(start_ms));
    }

    Options options_;
    StateReader& state_;
    std::uint64_t& state_bytes_;
    GroupTable table_;
    Windows windows_;
    std::vector<Windows::node_type> closing_;
    std::uint64_t count_ = 0;
    std::vector<std::uint32_t> created_;
    std::vector<std::uint32_t> loaded_;
    std::optional<KeyFilter> stored_keys_;  // has every group that only the state store has
    std::uint64_t missed_reads_ = 0;        // without a filter
    KnownKeys known_;                       // some of the groups that have left memory
    std::uint64_t known_bytes_max_ = 0;
    std::uint64_t last_serial_ = 0;  // of a window

    std::vector<std::uint32_t> checkpoint_dirty_;  // indices with checkpoint_dirty, and stale ones
    std::vector<std::uint32_t> in_flight_;         // indices of the last collect, and stale ones
    std::vector<std::int64_t> changed_windows_;    // starts of those with is_listed, and of dropped ones
    std::vector<std::int64_t> windows_in_flight_;  // that the last collect wrote, likewise
    std::vector<std::int64_t> dropped_;            // windows to delete from the state store
    std::vector<std::int64_t> dropped_in_flight_;
    std::uint64_t dirty_bytes_ = 0;
    std::uint64_t taken_bytes_ = 0;  // of the shared cache. Groups that leave make room for others of this view only
    std::uint32_t pinned_ = 0;       // groups that may not leave memory
    std::uint32_t hand_ = 0;
};

}  // namespace weir::stream::detail
