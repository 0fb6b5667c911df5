#include "stream/state_drafts.h"

#include "base/check.h"

#include <iterator>

namespace weir::stream {

namespace {

constexpr std::size_t waiting_bytes_max = 8u << 20;  // of StateChanges
constexpr char is_there = '+';
constexpr char is_deleted = '-';

}  // namespace

Result<std::optional<std::string>> StateDrafts::get(std::string_view key) {
    for (const Layer& layer : {open_, sealed_}) {
        if (!layer) continue;
        std::optional<std::string> draft = TRY(layer->get(key));
        if (!draft) continue;
        if (draft->front() == is_deleted) return std::optional<std::string>();
        draft->erase(0, 1);
        return draft;
    }
    return stored_.get(key);
}

Status StateDrafts::scan(std::string_view prefix,
                         const std::function<bool(std::string_view key, std::string_view value)>& on_item) {
    bool goes_on = true;
    Status status;
    std::vector<StateStore*> newer;
    const auto scan_layer = [&](StateStore& layer, bool is_draft) -> Status {
        if (!goes_on) return {};
        TRY(layer.scan(prefix, [&](std::string_view key, std::string_view value) {
            for (StateStore* above : newer) {
                const auto draft = above->get(key);
                if (!draft) {
                    status = draft.error();
                    return goes_on = false;
                }
                if (draft.value()) return true;
            }
            if (is_draft && value.front() == is_deleted) return true;
            return goes_on = on_item(key, is_draft ? value.substr(1) : value);
        }));
        newer.push_back(&layer);
        return status;
    };
    for (const Layer& layer : {open_, sealed_})
        if (layer) TRY(scan_layer(*layer, true));
    return scan_layer(stored_, false);
}

Status StateDrafts::add(std::vector<StateChange> changes) {
    if (!open_) open_ = TRY(stored_.make_scratch());
    for (StateChange& change : changes) {
        CHECK(!change.is_prefix);
        if (change.value) {
            change.value->insert(0, 1, is_there);
        } else {
            change.value.emplace(1, is_deleted);
        }
    }
    return open_->commit(changes);
}

StateSource StateDrafts::seal() {
    CHECK(!sealed_);
    if (!open_) return nullptr;
    sealed_ = std::move(open_);
    return [layer = sealed_](const OnStateChange& on_change) -> Status {
        Status status;
        TRY(layer->scan("", [&](std::string_view key, std::string_view draft) {
            status = on_change(key, draft.front() == is_deleted ? std::nullopt : std::optional(draft.substr(1)));
            return status.has_value();
        }));
        return status;
    };
}

Status StateChanges::add(StateChange&& change) {
    if (change.is_prefix) {
        prefixes_.push_back(std::move(change));
        return {};
    }
    bytes_ += sizeof(StateChange) + change.key.size() + (change.value ? change.value->size() : 0);
    waiting_.push_back(std::move(change));
    if (drafts_ == nullptr || bytes_ < waiting_bytes_max) return {};
    bytes_ = 0;
    return drafts_->add(std::exchange(waiting_, {}));
}

std::vector<StateChange> StateChanges::take_rest() {
    std::vector<StateChange> rest = std::exchange(prefixes_, {});
    std::move(waiting_.begin(), waiting_.end(), std::back_inserter(rest));
    waiting_.clear();
    return rest;
}

}  // namespace weir::stream
