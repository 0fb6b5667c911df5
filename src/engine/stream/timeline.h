// Operator state that is ordered by time within each key: sessions, versions of a row, events that wait for a partner.
//
// Or ordered by bytes: then an item has a name in the place of its moment. One timeline has only one of the two kinds.
//
// Each key has a B-tree. Its pages are records of the state store, so a seek needs only point reads, through memory,
// drafts and LMDB alike. Most keys have one page. Pages are never merged: one goes when its last item does.
//
//   prefix 'k' key      the key's root page
//   prefix 'p' number   another page (u64, big-endian)
//   prefix 'n'          items u64 | bytes u64 | pages u64 | last page number u64
//
// Owner: the apply thread.
#pragma once

#include "base/result.h"
#include "stream/operator.h"
#include "stream/state_drafts.h"

#include <compare>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::stream {

namespace detail {
class PageCache;
struct CachedPage;
}  // namespace detail

struct Moment {
    std::int64_t time_ms = 0;
    std::uint64_t tie = 0;  // orders items of one time
    auto operator<=>(const Moment&) const = default;
};
constexpr Moment first_moment{INT64_MIN, 0};

class Timeline {
  public:
    struct Options {
        std::string prefix;                              // of its records; no other prefix may begin with it
        std::uint64_t cache_bytes = UINT64_MAX;          // unchanged pages beyond it leave memory
        std::shared_ptr<SharedCache> shared_cache = {};  // of which it takes them; null: they are its own
    };
    // `value` is valid until the next call of this timeline, and cannot be an argument of that call.
    struct Item {
        Moment moment;
        std::string_view value;
        std::string_view name = {};
    };
    using OnItem = std::function<Result<bool>(const Item& item)>;

    // `state` must outlive it. Errors, here and below: corrupt, io.
    static Result<std::unique_ptr<Timeline>> open(Options options, StateReader& state);
    ~Timeline();

    // Cost of each: O(log items of the key). `is_strict`: only before.
    Result<std::optional<Item>> at_or_before(std::string_view key, Moment moment, bool is_strict = false);
    Result<std::optional<Item>> at_or_after(std::string_view key, Moment moment);
    Result<std::int64_t> first_time_ms();  // of the empty key; INT64_MAX: it has no item

    // True: the item is new. Else its value was replaced.
    Result<bool> put(std::string_view key, Moment moment, std::string_view value);
    // True: there was one.
    Result<bool> erase(std::string_view key, Moment moment);

    // In order, from `from` on, while on_item answers true. on_item must not call this timeline.
    Status for_each(std::string_view key, Moment from, const OnItem& on_item);
    Status erase_first(std::string_view key, std::uint64_t count);  // or as many as there are
    Status erase_all(std::string_view key) { return erase_first(key, UINT64_MAX); }
    // In no order. Some may come twice, or have no items any more. on_key must not read any state. Cost: all keys.
    Status for_each_key(const std::function<void(std::string_view key)>& on_key);
    // Those that begin with `prefix`, each once. Some may have no items. on_key may use and change all state.
    Status walk_keys(std::string_view prefix, const std::function<Status(const std::string& key)>& on_key);
    // Erases the items for which `is_taken` holds, and returns them. Cost: all items of the key.
    using Taken = std::vector<std::pair<Moment, std::string>>;
    Result<Taken> take_if(std::string_view key, const std::function<bool(const Item& item)>& is_taken);

    // The same by names.
    Result<std::optional<Item>> at_or_before_name(std::string_view key, std::string_view name, bool is_strict = false);
    Result<std::optional<Item>> at_or_after_name(std::string_view key, std::string_view name);
    Result<bool> put_name(std::string_view key, std::string_view name, std::string_view value);
    Result<bool> erase_name(std::string_view key, std::string_view name);
    Status for_each_name(std::string_view key, std::string_view from, const OnItem& on_item);
    Result<std::optional<std::string_view>> get_name(std::string_view key, std::string_view name);

    // For speed alone: name some dozens of keys that are used next, then have the CPU fetch their pages side by side.
    void expect(std::string_view key);
    void prefetch();

    // In memory or not. They depend on the items alone, so limits may.
    std::uint64_t items() const { return items_; }
    std::uint64_t bytes() const { return bytes_; }

    // As those of Operator.
    Status collect_checkpoint(StateChanges& changes);
    void checkpoint_done();
    Status spill(StateDrafts& drafts);
    std::uint64_t dirty_bytes() const;

    std::uint64_t memory_bytes() const;  // of its pages, without those that a checkpoint is writing

  private:
    struct Step {
        detail::CachedPage* page = nullptr;
        std::uint32_t index = 0;  // of the child that the path follows; in a leaf, of the first item not before
    };

    Timeline(Options options, StateReader& state);

    Moment aim_at(std::string_view name);

    Result<bool> descend(std::string_view key, Moment moment);
    Result<detail::CachedPage*> child(const Step& parent);
    Result<bool> move_to_neighbour(bool forward);
    Result<bool> seek(std::string_view key, Moment moment);
    Item current() const;
    bool is_at(Moment moment) const;
    std::string add_page(std::string bytes);
    void split_full_pages();
    void remove_empty_pages();
    Status replace_boundaries(Moment moment);

    std::string prefix_;
    std::unique_ptr<detail::PageCache> pages_;
    std::uint64_t items_ = 0, bytes_ = 0, last_page_ = 0;
    bool is_changed_ = false, is_in_flight_ = false;
    std::vector<Step> path_;  // from the root to a leaf
    // Of the item that is looked for, in a timeline that is ordered by bytes.
    std::optional<std::string> item_name_;
    std::string name_;  // of the page that is looked up
};

}  // namespace weir::stream
