#include "stream/detail/page_cache.h"

#include "os/thread.h"
#include "stream/detail/page.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace weir::stream::detail {

namespace {

constexpr std::size_t cached_page_bytes = 160;         // the page and its slots, and the allocator's headers
constexpr std::uint64_t spilled_bytes_max = 8u << 20;  // at once
constexpr unsigned pages_a_turn = 128;

}  // namespace

PageCache::PageCache(Timeline::Options options, StateReader& state) : options_(std::move(options)), state_(state) {
    if (options_.shared_cache) {
        ++options_.shared_cache->holders;
    } else {
        allowed_bytes_ = options_.cache_bytes;
    }
}

PageCache::~PageCache() {
    if (!options_.shared_cache) return;
    --options_.shared_cache->holders;
    options_.shared_cache->bytes -= allowed_bytes_;
}

std::size_t PageCache::slot_of(std::string_view name, std::uint64_t hash) const {
    std::size_t at = home_of(hash);
    while (slots_[at].page && (slots_[at].hash != hash || slots_[at].page->name != name))
        at = home_of(at + 1);
    return at;
}

void PageCache::expect(std::string_view name) {
    __builtin_prefetch(&slots_[home_of(expected_.emplace_back(hash_key(name)))]);
}

// Each round needs what the one before has fetched: the slots, the pages, their bytes.
void PageCache::prefetch() {
    for (const bool has_pages : {false, true}) {
        for (const std::uint64_t hash : expected_) {
            std::size_t at = home_of(hash);
            while (slots_[at].page && slots_[at].hash != hash)
                at = home_of(at + 1);
            const CachedPage* page = slots_[at].page.get();
            if (page == nullptr) continue;
            __builtin_prefetch(has_pages ? static_cast<const void*>(page->bytes.data()) : page);
            __builtin_prefetch(has_pages ? static_cast<const void*>(page->bytes.data() + page->bytes.size())
                                         : &page->is_touched);
        }
    }
    expected_.clear();
}

Result<CachedPage*> PageCache::find(const std::string& name) {
    if (CachedPage* found = slots_[slot_of(name, hash_key(name))].page.get()) {
        found->is_touched = true;
        return found->exists ? found : nullptr;
    }
    if (count_in_memory_ == count_) return nullptr;
    std::optional<std::string> stored = TRY(state_.get(options_.prefix + name));
    if (stored && !Page(*stored).is_sound()) return Error{Errc::corrupt, "a page in the state of a flow is malformed"};
    // An absent page is remembered too: it is mostly created next.
    CachedPage& page = create(name);
    if (stored) {
        page.bytes = std::move(*stored);
        page.exists = page.is_stored = true;
        ++count_in_memory_;
    }
    move_to(page, CachedPage::List::clean);
    return page.exists ? &page : nullptr;
}

Status PageCache::list(char letter, const std::function<void(std::string_view)>& on_name) {
    for (const auto& [hash, page] : slots_)
        if (page && page->exists && page->name[0] == letter) on_name(std::string_view(page->name).substr(1));
    if (count_in_memory_ == count_) return {};
    return state_.scan(options_.prefix + letter, [&](std::string_view key, std::string_view) {
        on_name(key.substr(options_.prefix.size() + 1));
        return true;
    });
}

CachedPage& PageCache::create(const std::string& name) {
    if (2 * used_slots_ >= slots_.size()) {
        for (Slot& old : std::exchange(slots_, std::vector<Slot>(2 * slots_.size())))
            if (old.page) std::swap(slots_[slot_of({}, old.hash)], old);  // no page has an empty name
    }
    const std::uint64_t hash = hash_key(name);
    Slot& slot = slots_[slot_of(name, hash)];
    if (!slot.page) {
        slot = {hash, std::make_unique<CachedPage>()};
        slot.page->name = name;
        ++used_slots_;
    }
    return *slot.page;
}

void PageCache::on_changed(CachedPage& page) {
    if (page.exists == page.bytes.empty()) {
        page.exists = !page.exists;
        count_ = page.exists ? count_ + 1 : count_ - 1;
        count_in_memory_ = page.exists ? count_in_memory_ + 1 : count_in_memory_ - 1;
    }
    if (!page.exists && !page.is_stored) return forget(page);
    if (page.bytes.capacity() > 3 * page.bytes.size() + 16) page.bytes.shrink_to_fit();
    move_to(page, CachedPage::List::dirty);
}

// Also weighs it again.
void PageCache::move_to(CachedPage& page, CachedPage::List list) {
    PageList& from = page.list == CachedPage::List::clean ? clean_ : dirty_;
    PageList& to = list == CachedPage::List::clean ? clean_ : dirty_;
    if (page.list != CachedPage::List::none) {
        from.bytes -= page.weight;
        if (list != page.list) {
            from.pages[page.list_index] = from.pages.back();
            from.pages[page.list_index]->list_index = page.list_index;
            from.pages.pop_back();
        }
    }
    page.weight = cached_page_bytes + page.name.size() + page.bytes.capacity();
    if (list != CachedPage::List::none) {
        to.bytes += page.weight;
        if (list != page.list) {
            page.list_index = static_cast<std::uint32_t>(to.pages.size());
            to.pages.push_back(&page);
        }
    }
    page.list = list;
}

void PageCache::forget(CachedPage& page) {
    move_to(page, CachedPage::List::none);
    if (page.exists) --count_in_memory_;
    std::size_t gap = slot_of(page.name, hash_key(page.name));
    slots_[gap] = {};
    --used_slots_;
    // A search must not end at the gap before it reaches a later page.
    for (std::size_t at = home_of(gap + 1); slots_[at].page; at = home_of(at + 1))
        if (home_of(at - slots_[at].hash) >= home_of(at - gap)) std::swap(slots_[std::exchange(gap, at)], slots_[at]);
}

void PageCache::evict() {
    if (options_.shared_cache)
        allowed_bytes_ = options_.shared_cache->grow(allowed_bytes_, std::min(clean_.bytes, options_.cache_bytes));
    while (clean_.bytes > allowed_bytes_) {
        hand_ = hand_ + 1 < clean_.pages.size() ? hand_ + 1 : 0;
        CachedPage& page = *clean_.pages[hand_];
        if (!std::exchange(page.is_touched, false)) forget(page);
    }
}

StateChange PageCache::change_of(const CachedPage& page) const {
    return {options_.prefix + page.name, page.exists ? std::optional(page.bytes) : std::nullopt};
}

Status PageCache::collect(StateChanges& changes) {
    // What was collected before and never declared stored goes along again.
    for (CachedPage* page : in_flight_)
        move_to(*page, CachedPage::List::dirty);
    os::Pauses pauses(pages_a_turn);
    while (!dirty_.pages.empty()) {
        pauses.step();
        CachedPage& page = *dirty_.pages.back();
        page.is_stored = true;
        TRY(changes.add(change_of(page)));
        if (!std::exchange(page.is_in_flight, true)) in_flight_.push_back(&page);
        move_to(page, CachedPage::List::none);
    }
    return {};
}

void PageCache::checkpoint_done() {
    for (CachedPage* page : std::exchange(in_flight_, {})) {
        page->is_in_flight = false;
        if (page->list == CachedPage::List::dirty) continue;
        if (page->exists) {
            move_to(*page, CachedPage::List::clean);
        } else {
            forget(*page);
        }
    }
    trim();
}

Status PageCache::spill(StateDrafts& drafts) {
    os::Pauses pauses(pages_a_turn);
    while (!dirty_.pages.empty()) {
        std::vector<StateChange> changes;
        std::size_t left = dirty_.pages.size();
        for (std::uint64_t bytes = 0; left > 0 && bytes < spilled_bytes_max;) {
            pauses.step();
            CachedPage& page = *dirty_.pages[--left];
            page.is_stored = true;  // an error may leave it there, too
            changes.push_back(change_of(page));
            bytes += page.weight;
        }
        TRY(drafts.add(std::move(changes)));
        while (dirty_.pages.size() > left) {
            CachedPage& page = *dirty_.pages.back();
            if (page.is_in_flight) {
                move_to(page, CachedPage::List::none);
            } else {
                forget(page);
            }
        }
    }
    return {};
}

}  // namespace weir::stream::detail
