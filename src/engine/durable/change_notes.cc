#include "durable/change_notes.h"

#include <algorithm>
#include <utility>

namespace weir::apply {
namespace {

// A row may be written many times between two row commits.
void drop_repeated(std::vector<std::string>& keys) {
    if (!std::ranges::is_sorted(keys)) std::ranges::sort(keys);
    keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
}

}  // namespace

void ChangeNotes::watch(log::Watch&& watch, LogIndex visible) {
    watch_ = std::move(watch);
    std::erase_if(views_, [this](const auto& noted) { return !watch_.views.contains(noted.first.first); });
    if (!watch_.told) return streams_.clear();
    watch_.told({watch_.number, visible, {}, {}});
}

void ChangeNotes::stream(ObjectId id) {
    if (watch_.told) streams_.push_back(id);
}

void ChangeNotes::row(ObjectId view, std::string_view key, bool is_held) {
    Noted& noted = views_[{view, is_held}];
    if (noted.rows.too_many) return;
    // At each doubling, so that a row costs O(log rows).
    if (noted.rows.keys.size() >= noted.tidy_at) {
        drop_repeated(noted.rows.keys);
        noted.tidy_at = std::max(noted.tidy_at, 2 * noted.rows.keys.size());
        noted.bytes = 0;
        for (const std::string& one : noted.rows.keys)
            noted.bytes += one.size() + sizeof(std::string);
    }
    noted.bytes += key.size() + sizeof(std::string);
    if (noted.rows.keys.size() >= keys_max || noted.bytes > key_bytes_max) {
        noted.rows.too_many = true;
        noted.rows.keys = {};
        return;
    }
    noted.rows.keys.emplace_back(key);
}

void ChangeNotes::tell(LogIndex visible) {
    if (!watch_.told) return;
    log::Changes changes{watch_.number, visible, std::exchange(streams_, {}), {}};
    for (auto& [view, noted] : views_) {
        noted.rows.view = view.first;
        noted.rows.are_held = view.second;
        drop_repeated(noted.rows.keys);
        changes.views.push_back(std::move(noted.rows));
    }
    views_.clear();
    watch_.told(std::move(changes));
}

}  // namespace weir::apply
