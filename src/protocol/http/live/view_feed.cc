#include "http/live/view_feed.h"

#include "base/check.h"
#include "http/live/live_text.h"

#include <algorithm>
#include <unordered_map>

namespace weir::http {

void ViewFeed::begin(LogIndex visible) {
    if (begun_) return;
    begun_ = true;
    complete_from_ = visible;
}

void ViewFeed::add(const log::Changes::Rows& rows, LogIndex visible) {
    if (!begun_) return;
    if (rows.too_many) return lose(visible);
    for (const std::string& key : rows.keys) {
        ring_bytes_ += key.size() + sizeof(Change);
        ring_.push_back({visible, key});
    }
    trim();
}

// Everybody's place is left behind, also that of those who had read everything.
void ViewFeed::lose(LogIndex visible) {
    if (!begun_) return;
    first_ += ring_.size() + 1;
    ring_.clear();
    ring_bytes_ = 0;
    complete_from_ = visible;
    kept_.reset();
}

void ViewFeed::redefine(query::ViewShape shape, LogIndex visible) {
    shape_ = std::move(shape);
    lose(visible);
}

void ViewFeed::trim() {
    while (ring_.size() > view_ring_keys_max || ring_bytes_ > view_ring_bytes_max) {
        complete_from_ = std::max(complete_from_, ring_.front().index);
        ring_bytes_ -= ring_.front().key.size() + sizeof(Change);
        ring_.pop_front();
        ++first_;
    }
}

bool ViewFeed::place_of(LogIndex index, std::uint64_t& place) const {
    if (!begun_ || index < complete_from_) return false;
    const auto later = std::ranges::upper_bound(ring_, index, {}, &Change::index);
    place = first_ + static_cast<std::uint64_t>(later - ring_.begin());
    return true;
}

// False: the row belongs to another batch, or waits until it may be as large as it is (`held_back`).
bool ViewFeed::put(EncodedRows& out, std::string_view key, const std::vector<store::Value>* values,
                   const BatchRoom& room) const {
    const std::string shown_key = room.customer != nullptr ? room.customer->shown_key(key) : "";
    if (room.customer != nullptr) key = shown_key;
    const std::size_t bytes = view_row_bytes_max(shape_.columns, key, values);
    const bool is_full = out.text.size() >= view_batch_bytes || out.text.size() + bytes > large_page_bytes;
    if (is_full && !out.ends.empty()) return false;
    if (bytes > large_page_bytes) {
        if (bytes > room.large_bytes) {
            out.held_back = bytes;
            return false;
        }
        out.text.reserve(bytes + frame_bytes);
    }
    append_view_row(out.text, shape_.columns, key, values);
    out.ends.push_back(out.text.size());
    return true;
}

query::ViewShape ViewFeed::shape_for(const BatchRoom& room) const {
    query::ViewShape shape = shape_;
    if (room.customer != nullptr) shape.scope = room.customer->scope();
    return shape;
}

Result<EncodedRows> ViewFeed::page(query::ViewRows& rows, bool begins, const std::string& after,
                                   const BatchRoom& room) const {
    CHECK(room.rows > 0);
    EncodedRows out;
    out.at_end = true;
    std::size_t passed = 0;
    TRY(rows.page(shape_for(room), begins, after, [&](std::string_view key, const std::vector<store::Value>* values) {
        out.at_end = false;
        if (out.ends.size() >= room.rows) return false;
        if (values == nullptr ? ++passed > view_passed_rows_max : !put(out, key, values, room)) return false;
        out.last_key = key;
        if (out.is_large()) return false;  // a look at the next one would cost as much again
        out.at_end = true;
        return true;
    }));
    return out;
}

Result<EncodedRows> ViewFeed::changes(query::ViewRows& rows, std::uint64_t place, const BatchRoom& room) {
    CHECK(holds(place) && place < end());
    CHECK(room.rows > 0);
    const bool is_shared = room.customer == nullptr;
    if (is_shared && kept_ && kept_place_ == place && kept_->ends.size() <= room.rows) return *kept_;
    EncodedRows out;
    while (!TRY(read_changes(rows, place, room, out)))
        out = {};
    // Those who may have fewer rows are alone with them; the others take more at once.
    if (!is_shared || room.rows < view_batch_rows || out.is_large() || out.held_back > 0) return out;
    kept_place_ = place;
    kept_ = out;
    return out;
}

// Rows come in any order, and bytes may end the batch anywhere: false if those in it are not the first that changed.
// Then fewer are asked for, until they fit.
Result<bool> ViewFeed::read_changes(query::ViewRows& rows, std::uint64_t place, const BatchRoom& room,
                                    EncodedRows& out) {
    const std::size_t keys_max = std::min(room.rows, keys_at_once_);
    // Keys from the place on, each once; where in the ring each first stands.
    std::vector<std::string_view> keys;
    std::vector<std::size_t> first_at;
    std::unordered_map<std::string_view, std::size_t> numbers;  // in `keys`
    std::size_t at = place - first_;
    for (; at < ring_.size() && keys.size() < keys_max; ++at) {
        if (room.customer != nullptr && !room.customer->owns(ring_[at].key)) continue;
        if (!numbers.emplace(ring_[at].key, keys.size()).second) continue;
        keys.push_back(ring_[at].key);
        first_at.push_back(at);
    }
    if (keys.empty()) {
        out.next = first_ + at;
        return true;
    }
    std::size_t behind_last = 0;
    TRY(rows.rows(shape_for(room), keys, [&](std::string_view key, const std::vector<store::Value>* values) {
        const std::size_t number = numbers.find(key)->second;
        const bool is_first = number == 0;
        if (!put(out, key, values, {room.rows, is_first ? room.large_bytes : 0, room.customer})) {
            if (!is_first) out.held_back = 0;  // those before it do not wait
            return false;
        }
        behind_last = std::max(behind_last, number + 1);
        return !out.is_large();
    }));
    const std::size_t count = out.ends.size();
    if (out.held_back > 0) return true;
    if (count == 0 || count < behind_last) {
        CHECK(keys.size() > 1);
        keys_at_once_ = count == 0 ? keys.size() / 2 : std::min(count, keys.size() / 2);
        return false;
    }
    const bool whole = count == keys.size();
    out.next = first_ + (whole ? at : first_at[count]);
    if (whole) keys_at_once_ = std::min(std::max(keys_at_once_, 2 * count), view_batch_rows);
    return true;
}

}  // namespace weir::http
