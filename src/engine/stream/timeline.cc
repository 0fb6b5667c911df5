#include "stream/timeline.h"

#include "base/wire.h"
#include "stream/detail/group_key.h"
#include "stream/detail/page.h"
#include "stream/detail/page_cache.h"

#include <algorithm>
#include <set>
#include <utility>

namespace weir::stream {

namespace {

using detail::CachedPage;
using detail::Page;

constexpr char root_letter = 'k';
constexpr char page_letter = 'p';
constexpr char totals_letter = 'n';
constexpr std::size_t page_bytes_max = 4000;          // fits a page of LMDB's; a page of one item may have more
constexpr std::size_t stored_item_bytes = 32;         // beside its key and its value
constexpr std::uint64_t walked_bytes_max = 64 << 20;  // of items whose keys walk_keys() holds at once

}  // namespace

Timeline::Timeline(Options options, StateReader& state)
    : prefix_(options.prefix), pages_(std::make_unique<detail::PageCache>(std::move(options), state)) {}

Timeline::~Timeline() = default;

Result<std::unique_ptr<Timeline>> Timeline::open(Options options, StateReader& state) {
    std::unique_ptr<Timeline> timeline(new Timeline(std::move(options), state));
    const std::optional<std::string> totals = TRY(state.get(timeline->prefix_ + totals_letter));
    if (!totals) return timeline;
    WireReader reader(*totals);
    timeline->items_ = reader.u64();
    timeline->bytes_ = reader.u64();
    timeline->pages_->restore_count(reader.u64());
    timeline->last_page_ = reader.u64();
    if (!reader.ok() || !reader.at_end())
        return Error{Errc::corrupt, "the totals in the state of a flow are malformed"};
    return timeline;
}

Status Timeline::for_each_key(const std::function<void(std::string_view key)>& on_key) {
    return pages_->list(root_letter, on_key);
}

// The state cannot change while its keys are listed, so each pass takes a share of them that fits in memory.
Status Timeline::walk_keys(std::string_view prefix, const std::function<Status(const std::string& key)>& on_key) {
    const std::uint64_t passes = bytes_ / walked_bytes_max + 1;
    for (std::uint64_t pass = 0; pass < passes; ++pass) {
        std::set<std::string> keys;
        TRY(for_each_key([&](std::string_view key) {
            if (key.starts_with(prefix) && detail::hash_key(key) % passes == pass) keys.emplace(key);
        }));
        for (const std::string& key : keys)
            TRY(on_key(key));
    }
    return {};
}

Result<Timeline::Taken> Timeline::take_if(std::string_view key, const std::function<bool(const Item& item)>& is_taken) {
    Taken taken;
    TRY(for_each(key, first_moment, [&](const Item& item) -> Result<bool> {
        if (is_taken(item)) taken.emplace_back(item.moment, item.value);
        return true;
    }));
    for (const auto& one : taken)
        TRY(erase(key, one.first));
    return taken;
}

// ---- Seeking

void Timeline::expect(std::string_view key) {
    pages_->expect(name_.assign(1, root_letter).append(key));
}

void Timeline::prefetch() {
    pages_->prefetch();
}

// To the leaf whose range holds the moment. False: the key has no items.
Result<bool> Timeline::descend(std::string_view key, Moment moment) {
    pages_->trim();
    path_.clear();
    name_.assign(1, root_letter).append(key);
    CachedPage* cached = TRY(pages_->find(name_));
    if (cached == nullptr) return false;
    for (;;) {
        path_.push_back({cached, Page(cached->bytes).place_of(moment, item_name_)});
        if (Page(cached->bytes).level() == 0) return true;
        cached = TRY(child(path_.back()));
    }
}

Result<CachedPage*> Timeline::child(const Step& parent) {
    const Page page(parent.page->bytes);
    const std::string_view value = page.value(parent.index);
    name_.assign(1, page_letter).append(value.substr(value.size() - sizeof(beu64)));
    CachedPage* cached = TRY(pages_->find(name_));
    if (cached == nullptr || Page(cached->bytes).level() + 1 != page.level())
        return Error{Errc::corrupt, "a page is missing in the state of a flow"};
    return cached;
}

// To the first item of the next leaf, or the last item of the one before. False: there is none.
Result<bool> Timeline::move_to_neighbour(bool forward) {
    const auto is_at_edge = [forward](const Step& step) {
        return forward ? step.index + 1 == Page(step.page->bytes).count() : step.index == 0;
    };
    std::size_t depth = path_.size() - 1;
    while (depth > 0 && is_at_edge(path_[depth - 1]))
        --depth;
    if (depth == 0) return false;
    path_[depth - 1].index = forward ? path_[depth - 1].index + 1 : path_[depth - 1].index - 1;
    for (; depth < path_.size(); ++depth) {
        CachedPage* cached = TRY(child(path_[depth - 1]));
        path_[depth] = {cached, forward ? 0 : Page(cached->bytes).count() - 1};
    }
    return true;
}

// To the first item that is not before the moment. False: there is none.
Result<bool> Timeline::seek(std::string_view key, Moment moment) {
    if (!TRY(descend(key, moment))) return false;
    if (path_.back().index < Page(path_.back().page->bytes).count()) return true;
    return move_to_neighbour(true);
}

Timeline::Item Timeline::current() const {
    const Page leaf(path_.back().page->bytes);
    const std::string_view name = item_name_ ? leaf.name(path_.back().index) : std::string_view();
    return {leaf.moment(path_.back().index), leaf.value(path_.back().index).substr(name.size()), name};
}

bool Timeline::is_at(Moment moment) const {
    const Page leaf(path_.back().page->bytes);
    return path_.back().index < leaf.count() && std::is_eq(leaf.compare(path_.back().index, moment, item_name_));
}

Result<std::optional<Timeline::Item>> Timeline::at_or_before(std::string_view key, Moment moment, bool is_strict) {
    if (!TRY(descend(key, moment))) return std::optional<Item>();
    if (!is_strict && is_at(moment)) return std::optional(current());
    if (path_.back().index > 0) {
        --path_.back().index;
        return std::optional(current());
    }
    return TRY(move_to_neighbour(false)) ? std::optional(current()) : std::nullopt;
}

Result<std::optional<Timeline::Item>> Timeline::at_or_after(std::string_view key, Moment moment) {
    return TRY(seek(key, moment)) ? std::optional(current()) : std::nullopt;
}

Result<std::int64_t> Timeline::first_time_ms() {
    return TRY(seek({}, first_moment)) ? current().moment.time_ms : INT64_MAX;
}

Status Timeline::for_each(std::string_view key, Moment from, const OnItem& on_item) {
    // A seek for each leaf: those that were read may leave memory in between.
    while (TRY(seek(key, from))) {
        const Page leaf(path_.back().page->bytes);
        for (; path_.back().index < leaf.count(); ++path_.back().index)
            if (!TRY(on_item(current()))) return {};
        if (!TRY(move_to_neighbour(true))) break;
        from = item_name_ ? aim_at(current().name) : current().moment;
    }
    return {};
}

// ---- Changing

Result<bool> Timeline::put(std::string_view key, Moment moment, std::string_view value) {
    if (!TRY(descend(key, moment))) {
        path_.push_back({&pages_->create(name_), 0});
        path_.back().page->bytes = Page::without_items(0);
    }
    Page leaf(path_.back().page->bytes);
    const bool is_new = !is_at(moment);
    if (is_new) {
        ++items_;
        bytes_ += stored_item_bytes + key.size() + value.size();
        leaf.insert(path_.back().index, moment, value);
    } else {
        bytes_ = bytes_ - leaf.value(path_.back().index).size() + value.size();
        leaf.replace(path_.back().index, value);
    }
    is_changed_ = true;
    split_full_pages();
    return is_new;
}

// Answers its number, as its parent holds it.
std::string Timeline::add_page(std::string bytes) {
    std::string number(bytes_of(beu64(++last_page_)));
    CachedPage& page = pages_->create(page_letter + number);
    page.bytes = std::move(bytes);
    pages_->on_changed(page);
    return number;
}

// The path's leaf has changed at its index.
void Timeline::split_full_pages() {
    for (;; path_.pop_back()) {
        CachedPage& cached = *path_.back().page;
        Page page(cached.bytes);
        // With long names, pages of two children would make the tree as high as it has items.
        const std::uint32_t count_min = page.level() > 0 ? 4 : 2;
        if (cached.bytes.size() <= page_bytes_max || page.count() < count_min) return pages_->on_changed(cached);
        // Items mostly come in order: then the page stays full.
        const std::uint32_t cut = path_.back().index + 1 == page.count() ? page.count() - 1 : page.count() / 2;
        const Moment boundary = page.moment(cut);
        std::string right(item_name_ ? page.name(cut) : std::string_view());
        right += add_page(page.split(cut));
        cached.bytes.shrink_to_fit();
        if (path_.size() == 1) {
            // The root keeps its name, so what is left of it moves down.
            const auto level = static_cast<std::uint8_t>(page.level() + 1);
            const std::string left = add_page(std::exchange(cached.bytes, Page::without_items(level)));
            page.insert(0, first_moment, left);
            page.insert(1, boundary, right);
            return pages_->on_changed(cached);
        }
        pages_->on_changed(cached);
        Step& parent = path_[path_.size() - 2];
        Page(parent.page->bytes).insert(++parent.index, boundary, right);
    }
}

Result<bool> Timeline::erase(std::string_view key, Moment moment) {
    if (!TRY(descend(key, moment)) || !is_at(moment)) return false;
    if (item_name_ && path_.size() > 1 && path_.back().index == 0) TRY(replace_boundaries(moment));
    --items_;
    bytes_ -= stored_item_bytes + key.size() + current().name.size() + current().value.size();
    Page(path_.back().page->bytes).erase(path_.back().index);
    remove_empty_pages();
    return true;
}

// The first item of the path's leaf is about to go. Pages above it may have its name as a boundary, where it would
// outlive a DELETE. They get the name of the next item, or none for their first child, whose boundary is not looked at.
Status Timeline::replace_boundaries(Moment moment) {
    const std::vector<Step> path = path_;
    const bool is_alone = Page(path_.back().page->bytes).count() == 1;
    path_.back().index = is_alone ? 0 : 1;
    const bool has_next = !is_alone || TRY(move_to_neighbour(true));
    const Moment next_moment = has_next ? current().moment : first_moment;
    const std::string next_name(has_next ? current().name : "");
    path_ = path;
    bool goes = is_alone;  // the child that the path follows
    for (std::size_t depth = path_.size() - 1; depth-- > 0;) {
        Page page(path_[depth].page->bytes);
        const auto set_boundary = [&](std::uint32_t index, Moment at, std::string name) {
            name += page.value(index).substr(page.value(index).size() - sizeof(beu64));
            page.insert(index, at, name);
            page.erase(index + 1);
            pages_->on_changed(*path_[depth].page);
        };
        const std::uint32_t index = path_[depth].index;
        if (goes && index == 0 && page.count() > 1) set_boundary(1, first_moment, "");
        if (!goes && std::is_eq(page.compare(index, moment, item_name_)))
            set_boundary(index, index == 0 ? first_moment : next_moment, index == 0 ? "" : next_name);
        goes = goes && page.count() == 1;
    }
    return {};
}

Status Timeline::erase_first(std::string_view key, std::uint64_t count) {
    if (item_name_) item_name_->clear();
    while (count > 0 && TRY(descend(key, first_moment))) {
        std::string& bytes = path_.back().page->bytes;
        Page leaf(bytes);
        const auto erased = static_cast<std::uint32_t>(std::min<std::uint64_t>(count, leaf.count()));
        count -= erased;
        items_ -= erased;
        for (std::uint32_t i = 0; i < erased; ++i)
            bytes_ -= stored_item_bytes + key.size() + leaf.value(i).size();
        bytes = erased == leaf.count() ? std::string() : leaf.split(erased);
        remove_empty_pages();
    }
    return {};
}

// The path's leaf has lost items.
void Timeline::remove_empty_pages() {
    is_changed_ = true;
    for (;;) {
        const bool is_empty = path_.back().page->bytes.empty();
        pages_->on_changed(*path_.back().page);
        path_.pop_back();
        if (!is_empty || path_.empty()) return;
        Page(path_.back().page->bytes).erase(path_.back().index);
    }
}

// ---- By names

Moment Timeline::aim_at(std::string_view name) {
    item_name_ = name;
    std::uint64_t first = 0;
    for (std::size_t i = 0; i < sizeof first; ++i)
        first = first << 8 | (i < name.size() ? static_cast<std::uint8_t>(name[i]) : 0u);
    return {static_cast<std::int64_t>(first ^ std::uint64_t{1} << 63), name.size()};
}

Result<std::optional<Timeline::Item>> Timeline::at_or_before_name(std::string_view key, std::string_view name,
                                                                  bool is_strict) {
    return at_or_before(key, aim_at(name), is_strict);
}

Result<std::optional<Timeline::Item>> Timeline::at_or_after_name(std::string_view key, std::string_view name) {
    return at_or_after(key, aim_at(name));
}

Result<bool> Timeline::put_name(std::string_view key, std::string_view name, std::string_view value) {
    return put(key, aim_at(name), std::string(name).append(value));
}

Result<bool> Timeline::erase_name(std::string_view key, std::string_view name) {
    return erase(key, aim_at(name));
}

Status Timeline::for_each_name(std::string_view key, std::string_view from, const OnItem& on_item) {
    return for_each(key, aim_at(from), on_item);
}

Result<std::optional<std::string_view>> Timeline::get_name(std::string_view key, std::string_view name) {
    const Moment moment = aim_at(name);
    return TRY(descend(key, moment)) && is_at(moment) ? std::optional(current().value) : std::nullopt;
}

// ---- Checkpoints

Status Timeline::collect_checkpoint(StateChanges& changes) {
    TRY(pages_->collect(changes));
    if (!is_changed_ && !is_in_flight_) return {};
    std::string totals;
    WireWriter writer(totals);
    writer.u64(items_);
    writer.u64(bytes_);
    writer.u64(pages_->count());
    writer.u64(last_page_);
    TRY(changes.add({prefix_ + totals_letter, std::move(totals)}));
    is_changed_ = false;
    is_in_flight_ = true;
    return {};
}

void Timeline::checkpoint_done() {
    pages_->checkpoint_done();
    is_in_flight_ = false;
}

Status Timeline::spill(StateDrafts& drafts) {
    return pages_->spill(drafts);
}

std::uint64_t Timeline::dirty_bytes() const {
    return pages_->dirty_bytes();
}

std::uint64_t Timeline::memory_bytes() const {
    return pages_->memory_bytes();
}

}  // namespace weir::stream
