// The state store of simulation: a map. Single-threaded; what was committed stays as long as the object lives.
#pragma once

#include "stream/state_store.h"

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::stream {

class MemoryStore final : public StateStore {
  public:
    Result<std::optional<std::string>> get(std::string_view key) override {
        const auto found = items_.find(key);
        if (found == items_.end()) return std::optional<std::string>();
        return std::optional<std::string>(found->second);
    }

    Status scan(std::string_view prefix,
                const std::function<bool(std::string_view key, std::string_view value)>& on_item) override {
        for (auto it = items_.lower_bound(prefix); it != items_.end(); ++it) {
            if (std::string_view(it->first).substr(0, prefix.size()) != prefix) break;
            if (!on_item(it->first, it->second)) break;
        }
        return {};
    }

    Status commit_after(const StateSource& before, const std::vector<StateChange>& changes) override {
        if (before) {
            TRY(before([this](std::string_view key, std::optional<std::string_view> value) -> Status {
                change(key, value);
                return {};
            }));
        }
        for (const StateChange& change : changes) {
            if (!change.is_prefix) continue;
            const auto first = items_.lower_bound(change.key);
            auto end = first;
            while (end != items_.end() && end->first.starts_with(change.key))
                ++end;
            items_.erase(first, end);
        }
        for (const StateChange& item : changes)
            if (!item.is_prefix) change(item.key, item.value);
        return {};
    }

    Result<std::unique_ptr<StateStore>> make_scratch() override {
        return std::unique_ptr<StateStore>(std::make_unique<MemoryStore>());
    }

  private:
    void change(std::string_view key, std::optional<std::string_view> value) {
        if (value) {
            items_.insert_or_assign(std::string(key), std::string(*value));
        } else if (const auto found = items_.find(key); found != items_.end()) {
            items_.erase(found);
        }
    }

    std::map<std::string, std::string, std::less<>> items_;
};

inline std::unique_ptr<StateStore> make_memory_store() {
    return std::make_unique<MemoryStore>();
}

}  // namespace weir::stream
