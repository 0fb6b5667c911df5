// A copy of one result of a refreshed view, so that a sink can read it in many batches while later results arrive.
// The limits of a result bound it. A read transaction would block checkpoints for as long as a target hangs.
#pragma once

#include "query/view_rows.h"

#include <bit>
#include <cstdint>
#include <cstring>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::connect {

class HeldResult final : public query::ViewRows {
  public:
    explicit HeldResult(query::ViewRows& live) : live_(live) {}  // `live` outlives it

    // Copies the newest result, and returns the keys whose rows differ from the last copy.
    Result<std::vector<std::string>> advance(const query::ViewShape& view) {
        std::vector<std::string> changed;
        auto before = std::exchange(rows_, {});
        index_ = TRY(live_.page(view, true, "", [&](std::string_view key, const Values* values) {
            const auto row = rows_.emplace_hint(rows_.end(), key, packed(*values));
            const auto old = before.extract(row->first);
            if (!old || old.mapped() != row->second) changed.push_back(row->first);
            return true;
        }));
        for (const auto& gone : before)
            changed.push_back(gone.first);
        return changed;
    }

    Result<query::ViewShape> shape(const std::string& name) override { return live_.shape(name); }

    Result<LogIndex> page(const query::ViewShape& /*view*/, bool begins, std::string_view after,
                          const OnRow& on_row) override {
        auto row = begins ? rows_.begin() : rows_.upper_bound(after);
        while (row != rows_.end() && on_row(row->first, unpacked(row->second)))
            ++row;
        return index_;
    }

    Result<LogIndex> rows(const query::ViewShape& /*view*/, const std::vector<std::string_view>& keys,
                          const OnRow& on_row) override {
        for (auto key = keys.rbegin(); key != keys.rend(); ++key) {  // a sink takes its keys from the back
            const auto row = rows_.find(*key);
            if (!on_row(*key, row == rows_.end() ? nullptr : unpacked(row->second))) break;
        }
        return index_;
    }

  private:
    using Values = std::vector<store::Value>;

    // For each value: its type, eight bytes with its number or the length of its text, and that text.
    static std::string packed(const Values& values) {
        std::string bytes;
        for (const store::Value& value : values) {
            const std::int64_t word = !value.text.empty()                    ? std::ssize(value.text)
                                      : value.type == store::ValueType::real ? std::bit_cast<std::int64_t>(value.real)
                                      : value.type == store::ValueType::integer ? value.integer
                                                                                : 0;
            bytes.append(1, static_cast<char>(value.type)).append(sizeof word, '\0');
            std::memcpy(&bytes[bytes.size() - sizeof word], &word, sizeof word);
            bytes += value.text;
        }
        return bytes;
    }

    const Values* unpacked(std::string_view bytes) {
        values_.clear();
        while (!bytes.empty()) {
            store::Value& value = values_.emplace_back();
            value.type = static_cast<store::ValueType>(bytes.front());
            std::int64_t word = 0;
            std::memcpy(&word, &bytes[1], sizeof word);
            bytes.remove_prefix(1 + sizeof word);
            if (value.type == store::ValueType::integer)
                value.integer = word;
            else if (value.type == store::ValueType::real)
                value.real = std::bit_cast<double>(word);
            else
                value.text = bytes.substr(0, static_cast<std::size_t>(word));
            bytes.remove_prefix(value.text.size());
        }
        return &values_;
    }

    query::ViewRows& live_;
    std::map<std::string, std::string, std::less<>> rows_;  // by key
    LogIndex index_;
    Values values_;
};

}  // namespace weir::connect
