#include "stream/detail/group_cache.h"

#include "base/wire.h"
#include "os/thread.h"

#include <algorithm>
#include <utility>

namespace weir::stream::detail {

namespace {

constexpr std::size_t overhead_bytes = 64;  // of a group's change beside its words: keys, page headers
constexpr std::size_t eviction_steps_per_call = 4096;
// For each group that may have come: it is looked at twice before it goes, and most of those around it may be pinned.
constexpr std::size_t eviction_steps_per_group = 8;
constexpr unsigned groups_a_turn = 128;              // some 50 us: each of them is a cache miss or two
constexpr std::uint64_t scanned_keys_per_read = 32;  // a scan reads so many in the time of one look-up
constexpr std::uint64_t table_share_divisor = 3;     // with fingerprints, the groups get a third of the memory

Error malformed_group() {
    return {Errc::corrupt, "a group's state does not match the view's definition"};
}

}  // namespace

std::string WindowRecord::encode() const {
    std::string record;
    WireWriter writer(record);
    writer.u64(groups);
    writer.u64(bytes);
    writer.u64(last_epoch);
    return record;
}

std::uint64_t stored_group_bytes(std::string_view key, std::string_view encoded, std::uint32_t texts) {
    return overhead_bytes + key.size() + encoded.size() - 1 - std::size_t{4} * texts;  // without version and lengths
}

GroupCache::GroupCache(Options options, StateReader& state, std::uint64_t& state_bytes)
    : options_(std::move(options)), state_(state), state_bytes_(state_bytes), table_(options_.words, options_.texts) {
    if (options_.shared_cache) ++options_.shared_cache->holders;
}

GroupCache::~GroupCache() {
    if (!options_.shared_cache) return;
    --options_.shared_cache->holders;
    options_.shared_cache->bytes -= taken_bytes_;
}

Status GroupCache::load() {
    const std::string prefix = options_.prefix + options_.window_letter;
    bool is_sound = true;
    TRY(state_.scan(prefix, [&](std::string_view key, std::string_view value) {
        WireReader reader(value);
        key.remove_prefix(prefix.size());
        is_sound = key.size() == window_bytes;
        if (!is_sound) return false;
        Window& window = window_at(key_window_start(key));
        window.groups = reader.u64();
        window.is_stored = true;
        window.bytes = reader.u64();
        window.last_epoch = reader.u64();
        count_ += window.groups;
        state_bytes_ += window.bytes;
        is_sound = reader.ok() && reader.at_end();
        return is_sound;
    }));
    if (!is_sound) return Error{Errc::corrupt, "a window's record in the state of a view is malformed"};
    return {};
}

std::uint64_t GroupCache::bytes_of(const GroupState& state) const {
    std::uint64_t bytes = overhead_bytes + state.key.size() + std::uint64_t{options_.words} * 8;
    for (std::uint32_t t = 0; t < options_.texts; ++t)
        bytes += state.texts[t].size();
    return bytes;
}

// ---- A batch's groups

Result<std::uint32_t> GroupCache::load_or_create(std::uint64_t hash, std::string_view key, Window& window) {
    std::optional<std::string> stored;
    if (window.groups > window.in_memory - window.uncounted) stored = TRY(read_stored(hash, key));
    const std::uint32_t index = table_.insert(hash, key, window);
    if (stored) {
        if (!table_.decode(*stored, index) ||
            (options_.is_sound && !options_.is_sound(table_.words(index), table_.group(index).texts.get()))) {
            release(index);
            return malformed_group();
        }
        if (options_.tells_loaded) loaded_.push_back(index);
    } else {
        created_.push_back(index);
        ++window.uncounted;
        state_bytes_ += bytes_of(index);
    }
    return index;
}

Result<bool> GroupCache::has(std::string_view key, const Window& window) {
    const std::uint64_t hash = hash_key(key);
    if (table_.find(hash, key) != no_group) return true;
    return window.groups > window.in_memory - window.uncounted && TRY(read_stored(hash, key)).has_value();
}

Result<std::optional<std::string>> GroupCache::read_stored(std::uint64_t hash, std::string_view key) {
    if (stored_keys_ && !stored_keys_->may_have(hash)) return std::optional<std::string>();
    std::optional<std::string> stored = TRY(state_.get(concat(options_.prefix, options_.group_letter, key)));
    if (!stored && !stored_keys_ && ++missed_reads_ > count_ / scanned_keys_per_read) TRY(build_filter());
    return stored;
}

// With the window's serial, so that nothing matches once the window has been dropped, or groups erased from it.
record::Fingerprint GroupCache::fingerprint_of(std::string_view key, const Window& window) const {
    const std::uint64_t seed = options_.fingerprint_key.value_or(record::FingerprintKey()).seed;
    return record::fingerprint({seed ^ (window.serial * 0x9E37'79B9'7F4A'7C15)}, key);
}

// It has room for the groups to double, if that takes at most half of the cache. Otherwise there is none.
Status GroupCache::build_filter() {
    missed_reads_ = 0;
    const std::uint64_t capacity = 2 * count_;
    if (KeyFilter::bytes_for(capacity) > memory_allowed() / 2) return {};
    KeyFilter filter(capacity);
    const std::string prefix = options_.prefix + options_.group_letter;
    TRY(state_.scan(prefix, [&](std::string_view key, std::string_view) {
        filter.add(hash_key(key.substr(prefix.size())));
        return true;
    }));
    stored_keys_ = std::move(filter);
    return {};
}

void GroupCache::keep_created() {
    for (const std::uint32_t index : created_) {
        Window& window = *table_.group(index).window;
        ++window.groups;
        window.bytes += bytes_of(index);
        window.is_changed = true;
        --window.uncounted;
    }
    count_ += created_.size();
    created_.clear();
    loaded_.clear();
}

void GroupCache::forget_created() {
    for (const std::uint32_t index : created_) {
        Window* window = table_.group(index).window;
        --window->uncounted;
        state_bytes_ -= bytes_of(index);
        release(index);
        if (window->groups == 0 && window->in_memory == 0 && !window->is_stored) windows_.erase(window->start_ms);
    }
    created_.clear();
    loaded_.clear();
}

void GroupCache::mark_first_change(std::uint32_t index) {
    set_flag(index, checkpoint_dirty);
    checkpoint_dirty_.push_back(index);
    dirty_bytes_ += bytes_of(index);
    // Whatever changes in a window changes one of its groups.
    Window& window = *table_.group(index).window;
    if (window.is_listed) return;
    window.is_listed = true;
    changed_windows_.push_back(window.start_ms);
}

std::vector<std::uint32_t> GroupCache::flagged(const std::vector<std::uint32_t>& list, std::uint8_t flag,
                                               std::vector<std::uint32_t> found) const {
    os::Pauses looking(groups_a_turn * 8), sorting(4096);
    for (const std::uint32_t index : list) {
        looking.step();
        if ((table_.group(index).flags & flag) != 0) found.push_back(index);
    }
    std::sort(found.begin(), found.end(), [&sorting](std::uint32_t a, std::uint32_t b) {
        sorting.step();
        return a < b;
    });
    found.erase(std::unique(found.begin(), found.end()), found.end());
    return found;
}

void GroupCache::release(std::uint32_t index) {
    clear_flag(index, pinning_flags);
    table_.unlink(index);
    table_.release(index);
}

// ---- Reading back, dropping and evicting

Status GroupCache::for_each_stored(const Window& window, const std::function<Status(const GroupState&)>& on_group) {
    if (!window.is_stored || window.groups <= window.in_memory) return {};
    std::vector<std::uint64_t> words(options_.words);
    std::vector<std::string> texts(options_.texts);
    Status status;
    const std::size_t prefix_size = options_.prefix.size() + 1;
    TRY(state_.scan(key_of(options_.group_letter, window.start_ms), [&](std::string_view key, std::string_view value) {
        key.remove_prefix(prefix_size);
        if (table_.find(hash_key(key), key) != no_group) return true;
        const bool is_sound = table_.decode(value, words.data(), texts.data()) &&
                              (!options_.is_sound || options_.is_sound(words.data(), texts.data()));
        status = is_sound ? on_group({key, words.data(), texts.data()}) : malformed_group();
        return status.has_value();
    }));
    return status;
}

Status GroupCache::for_each(const Window& window, const OnGroup& on_group) {
    for (std::uint32_t index = window.first; index != no_group; index = table_.group(index).next)
        TRY(on_group(table_.group(index).key(), table_.words(index), bytes_of(index)));
    return for_each_stored(window,
                           [&](const GroupState& state) { return on_group(state.key, state.words, bytes_of(state)); });
}

Result<bool> GroupCache::erase(Window& window,
                               const std::function<bool(std::string_view key, const std::uint64_t* words)>& is_erased,
                               StateDrafts& drafts) {
    const std::string prefix = options_.prefix + options_.group_letter;
    std::vector<StateChange> gone;
    std::uint64_t gone_bytes = 0;
    TRY(for_each(window, [&](std::string_view key, const std::uint64_t* words, std::uint64_t bytes) {
        if (!is_erased(key, words)) return Status();
        gone.push_back({concat(prefix, key)});
        gone_bytes += bytes;
        return Status();
    }));
    if (gone.empty()) return false;
    for (const StateChange& change : gone) {
        const std::string_view key = std::string_view(change.key).substr(prefix.size());
        if (const std::uint32_t index = table_.find(hash_key(key), key); index != no_group) release(index);
    }
    window.serial = ++last_serial_;
    window.groups -= gone.size();
    count_ -= gone.size();
    window.bytes -= std::min(window.bytes, gone_bytes);
    state_bytes_ -= std::min(state_bytes_, gone_bytes);
    window.is_changed = window.is_stored = true;
    changed_windows_.push_back(window.start_ms);
    TRY(drafts.add(std::move(gone)));
    return true;
}

void GroupCache::drop(Windows::iterator it, bool keep) {
    Window& window = it->second;
    os::Pauses pauses(groups_a_turn);
    for (std::uint32_t index = window.first; index != no_group;) {
        pauses.step();
        const std::uint32_t next = table_.group(index).next;
        const std::uint8_t flags = table_.group(index).flags;
        if ((flags & checkpoint_dirty) != 0) dirty_bytes_ -= std::min(dirty_bytes_, bytes_of(index));
        if (!keep) {
            release(index);
        } else if ((flags & (checkpoint_dirty | in_flight)) != 0) {
            // Its state is not stored any more, and its row is not written yet.
            set_flag(index, detail::closing);
            clear_flag(index, checkpoint_dirty | in_flight);
        }
        index = next;
    }
    count_ -= window.groups;
    state_bytes_ -= std::min(state_bytes_, window.bytes);
    if (window.is_stored) dropped_.push_back(window.start_ms);
    if (keep) {
        window.is_closing = true;
        closing_.push_back(windows_.extract(it));
    } else {
        windows_.erase(it);
    }
}

void GroupCache::free_closing() {
    os::Pauses pauses(groups_a_turn);
    for (auto& node : closing_) {
        Window& window = node.mapped();
        while (window.first != no_group) {
            pauses.step();
            release(window.first);
        }
    }
    closing_.clear();
}

std::uint64_t GroupCache::memory_allowed() {
    if (options_.shared_cache == nullptr) return options_.cache_bytes;
    // Fingerprints need their room before the groups have taken it, because the table gives no memory back.
    const std::uint64_t used = options_.fingerprint_key ? table_.bytes() * table_share_divisor : table_.bytes();
    const std::uint64_t wanted = std::min(used, options_.cache_bytes);
    if (wanted > taken_bytes_) taken_bytes_ = options_.shared_cache->grow(taken_bytes_, wanted);
    return taken_bytes_;
}

void GroupCache::evict(std::size_t new_groups) {
    std::uint64_t allowed = memory_allowed();
    if (options_.fingerprint_key) known_bytes_max_ = allowed - allowed / table_share_divisor;
    allowed -= known_bytes_max_;
    if (stored_keys_) allowed -= std::min(allowed, stored_keys_->bytes());
    if (table_.bytes() <= allowed) return;
    std::size_t steps = eviction_steps_per_call + eviction_steps_per_group * new_groups;
    while (table_.bytes() > allowed && table_.size() > pinned_ && steps-- > 0) {
        hand_ = hand_ + 1 < table_.index_end() ? hand_ + 1 : 0;
        Group& group = table_.group(hand_);
        if ((group.flags & in_use) == 0 || (group.flags & pinning_flags) != 0) continue;
        if ((group.flags & touched) != 0) {
            group.flags = static_cast<std::uint8_t>(group.flags & ~touched);
            continue;
        }
        release_clean(hand_);
    }
}

// Its state is stored.
void GroupCache::release_clean(std::uint32_t index) {
    const Group& group = table_.group(index);
    if ((group.flags & row_held) != 0) group.window->has_evicted_rows = true;
    if (known_bytes_max_ > 0) known_.add(fingerprint_of(group.key(), *group.window), known_bytes_max_);
    if (stored_keys_) stored_keys_->add(group.hash);
    if (stored_keys_ && stored_keys_->is_full()) stored_keys_.reset();
    release(index);
}

// ---- Checkpoints

void GroupCache::checkpoint_done() {
    for (const std::uint32_t index : in_flight_)
        clear_flag(index, in_flight);
    const std::size_t stored = in_flight_.size();
    in_flight_.clear();
    windows_in_flight_.clear();
    dropped_in_flight_.clear();
    evict(stored);
}

Status GroupCache::spill(StateDrafts& drafts, std::vector<std::uint32_t>& moved) {
    constexpr std::uint64_t drafts_bytes = 8u << 20;  // at once
    const std::vector<std::uint32_t> order = flagged(checkpoint_dirty_, checkpoint_dirty);
    os::Pauses pauses(groups_a_turn);
    for (std::size_t begin = 0, end = 0; begin < order.size(); begin = end) {
        std::vector<StateChange> changes;
        for (std::uint64_t bytes = 0; end < order.size() && bytes < drafts_bytes; ++end) {
            pauses.step();
            changes.push_back(change_of(order[end]));
            bytes += bytes_of(order[end]);
            table_.group(order[end]).window->is_stored = true;  // an error may leave it there, too
        }
        TRY(drafts.add(std::move(changes)));
        for (std::size_t i = begin; i < end; ++i)
            clear_flag(order[i], checkpoint_dirty);
    }
    checkpoint_dirty_.clear();
    dirty_bytes_ = 0;
    for (std::uint32_t index = 0; index < table_.index_end(); ++index) {
        const std::uint8_t flags = table_.group(index).flags;
        if ((flags & in_use) != 0 && (flags & pinning_flags) == 0) release_clean(index);
    }
    moved = table_.compact();
    renumber(in_flight_, moved);
    hand_ = 0;
    return {};
}

StateChange GroupCache::change_of(std::uint32_t index) const {
    StateChange change{options_.prefix + options_.group_letter, std::string()};
    change.key.append(table_.group(index).key());
    table_.encode(index, *change.value);
    return change;
}

Status GroupCache::collect(StateChanges& changes) {
    // What was collected before and never declared stored goes along again.
    std::vector<std::uint32_t> order = in_flight_;
    std::erase_if(order, [this](std::uint32_t index) { return (table_.group(index).flags & in_flight) == 0; });
    order = flagged(checkpoint_dirty_, checkpoint_dirty, std::move(order));
    os::Pauses pauses(groups_a_turn);
    for (const std::uint32_t index : order) {
        pauses.step();
        TRY(changes.add(change_of(index)));
        Group& group = table_.group(index);
        group.window->is_stored = true;
        group.flags |= in_flight;  // pinned before and after: the count stays
        clear_flag(index, checkpoint_dirty);
    }
    in_flight_ = std::move(order);
    checkpoint_dirty_.clear();
    dirty_bytes_ = 0;
    TRY(collect_windows(changes));
    return collect_dropped(changes);
}

// Looks at those alone whose groups changed: there may be a million windows.
Status GroupCache::collect_windows(StateChanges& changes) {
    std::vector<std::int64_t> starts = std::exchange(changed_windows_, {});
    // What was collected before and never declared stored goes along again.
    for (const std::int64_t start : std::exchange(windows_in_flight_, {})) {
        const auto found = windows_.find(start);
        if (found == windows_.end()) continue;
        found->second.is_changed = true;
        starts.push_back(start);
    }
    std::sort(starts.begin(), starts.end());
    starts.erase(std::unique(starts.begin(), starts.end()), starts.end());
    for (const std::int64_t start : starts) {
        const auto found = windows_.find(start);
        if (found == windows_.end()) continue;
        Window& window = found->second;
        window.is_listed = false;
        if (!std::exchange(window.is_changed, false)) continue;
        const WindowRecord record{window.groups, window.bytes, window.last_epoch};
        TRY(changes.add({key_of(options_.window_letter, start), record.encode()}));
        windows_in_flight_.push_back(start);
        window.is_stored = true;
    }
    return {};
}

// Everything that the state store has of the dropped windows.
Status GroupCache::collect_dropped(StateChanges& changes) {
    dropped_.insert(dropped_.end(), dropped_in_flight_.begin(), dropped_in_flight_.end());
    dropped_in_flight_.clear();
    std::vector<std::int64_t> left;
    for (const std::int64_t start : dropped_) {
        if (std::ranges::any_of(closing_, [start](const Windows::node_type& node) { return node.key() == start; })) {
            left.push_back(start);  // its rows are still to be read
            continue;
        }
        TRY(changes.add({key_of(options_.group_letter, start), std::nullopt, true}));
        TRY(changes.add({key_of(options_.window_letter, start), std::nullopt}));
        dropped_in_flight_.push_back(start);
    }
    dropped_ = std::move(left);
    return {};
}

}  // namespace weir::stream::detail
