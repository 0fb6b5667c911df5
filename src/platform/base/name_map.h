// What has a name, in the order of the names, which are compared without case as SQL compares them. Copies share what
// did not change between them: a copy costs a pointer for some hundred names, a change copies those around it. So a
// catalog of many thousand names can be told anew after each change, and whoever holds an earlier one keeps it.
#pragma once

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir {

// Below, above or 0 as `a` comes before, after or at the same place as `b`.
inline int compare_names(std::string_view a, std::string_view b) {
    const auto lower = [](char c) { return c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : static_cast<unsigned char>(c); };
    const std::size_t common = std::min(a.size(), b.size());
    for (std::size_t i = 0; i < common; ++i)
        if (const int difference = lower(a[i]) - lower(b[i]); difference != 0) return difference;
    return a.size() == b.size() ? 0 : a.size() < b.size() ? -1 : 1;
}

struct NameLess {
    using is_transparent = void;
    bool operator()(std::string_view a, std::string_view b) const { return compare_names(a, b) < 0; }
};

// `Order` has the type Name, name_of(entry), and compare(), which is like compare_names().
template <class EntryType, class Order>
class SharedMap {
  public:
    using Entry = EntryType;
    using Name = typename Order::Name;

    SharedMap() = default;
    // No two with one name. Cheaper than as many put().
    explicit SharedMap(std::vector<Entry> entries) : size_(entries.size()) {
        std::ranges::sort(entries, before);
        for (auto at = entries.begin(); at != entries.end();) {
            const auto end = at + std::min<std::ptrdiff_t>(entries.end() - at, chunk_max / 2);
            chunks_.push_back(std::make_shared<Chunk>(std::move_iterator(at), std::move_iterator(end)));
            at = end;
        }
    }

    std::size_t size() const { return size_; }
    bool empty() const { return size_ == 0; }

    // Null: nothing has this name, however it is written. Valid as long as a map shares the entry.
    const Entry* find(Name name) const {
        if (chunks_.empty()) return nullptr;
        const Chunk& chunk = **chunk_of(name);
        const auto at = place_of(chunk, name);
        return at != chunk.end() && Order::compare(Order::name_of(*at), name) == 0 ? &*at : nullptr;
    }
    // In the place of what has the name.
    void put(Entry entry) {
        if (chunks_.empty()) {
            chunks_.push_back(std::make_shared<Chunk>(1, std::move(entry)));
            size_ = 1;
            return;
        }
        Name name = Order::name_of(entry);
        const auto of = chunks_.begin() + (chunk_of(name) - chunks_.cbegin());
        auto chunk = std::make_shared<Chunk>(**of);
        const auto at = chunk->begin() + (place_of(*chunk, name) - chunk->cbegin());
        if (at != chunk->end() && Order::compare(Order::name_of(*at), name) == 0) {
            *at = std::move(entry);
        } else {
            chunk->insert(at, std::move(entry));
            ++size_;
        }
        if (chunk->size() <= chunk_max) {
            *of = std::move(chunk);
            return;
        }
        const auto middle = chunk->begin() + chunk_max / 2;
        auto upper = std::make_shared<Chunk>(std::move_iterator(middle), std::move_iterator(chunk->end()));
        chunk->erase(middle, chunk->end());
        *of = std::move(chunk);
        chunks_.insert(of + 1, std::move(upper));
    }
    void erase(Name name) {
        const Entry* entry = find(name);
        if (entry == nullptr) return;
        const auto of = chunks_.begin() + (chunk_of(name) - chunks_.cbegin());
        auto chunk = std::make_shared<Chunk>(**of);
        chunk->erase(chunk->begin() + (entry - (*of)->data()));
        --size_;
        if (chunk->empty())
            chunks_.erase(of);
        else
            *of = std::move(chunk);
    }

    class Iterator {
      public:
        using iterator_category = std::forward_iterator_tag;
        using value_type = Entry;
        using difference_type = std::ptrdiff_t;
        using pointer = const Entry*;
        using reference = const Entry&;
        Iterator() = default;
        Iterator(const SharedMap* map, std::size_t chunk, std::size_t at = 0) : map_(map), chunk_(chunk), at_(at) {}
        const Entry& operator*() const { return (*map_->chunks_[chunk_])[at_]; }
        const Entry* operator->() const { return &**this; }
        Iterator& operator++() {
            if (++at_ == map_->chunks_[chunk_]->size()) {
                ++chunk_;
                at_ = 0;
            }
            return *this;
        }
        Iterator operator++(int) {
            Iterator before = *this;
            ++*this;
            return before;
        }
        bool operator==(const Iterator&) const = default;

      private:
        const SharedMap* map_ = nullptr;
        std::size_t chunk_ = 0, at_ = 0;
    };
    Iterator begin() const { return {this, 0}; }
    Iterator end() const { return {this, chunks_.size()}; }
    Iterator lower_bound(Name name) const {
        if (chunks_.empty()) return end();
        const auto of = chunk_of(name);
        const auto chunk = static_cast<std::size_t>(of - chunks_.begin());
        const auto at = static_cast<std::size_t>(place_of(**of, name) - (*of)->begin());
        return at < (*of)->size() ? Iterator(this, chunk, at) : Iterator(this, chunk + 1);
    }

  private:
    using Chunk = std::vector<Entry>;  // ascending; never empty
    static constexpr std::ptrdiff_t chunk_max = 128;

    static bool before(const Entry& a, const Entry& b) {
        return Order::compare(Order::name_of(a), Order::name_of(b)) < 0;
    }
    static auto place_of(const Chunk& chunk, Name name) {
        return std::partition_point(chunk.begin(), chunk.end(), [&](const Entry& entry) {
            return Order::compare(Order::name_of(entry), name) < 0;
        });
    }
    // The one that has the name, or would. There is one.
    auto chunk_of(Name name) const {
        const auto behind = std::partition_point(chunks_.begin(), chunks_.end(), [&](const auto& chunk) {
            return Order::compare(Order::name_of(chunk->front()), name) <= 0;
        });
        return behind == chunks_.begin() ? behind : behind - 1;
    }

    std::vector<std::shared_ptr<const Chunk>> chunks_;  // ascending
    std::size_t size_ = 0;
};

template <class Value>
struct Named {
    std::string name;
    Value value;
};

struct NameOrder {
    using Name = std::string_view;
    template <class Value>
    static Name name_of(const Named<Value>& entry) {
        return entry.name;
    }
    static int compare(Name a, Name b) { return compare_names(a, b); }
};

template <class Value>
class NameMap : public SharedMap<Named<Value>, NameOrder> {
    using Base = SharedMap<Named<Value>, NameOrder>;

  public:
    using Base::Base;
    void put(std::string name, Value value) { Base::put({std::move(name), std::move(value)}); }
};

}  // namespace weir
