// Limits that sessions share across threads.
#pragma once

#include <atomic>
#include <cstdint>
#include <utility>

namespace weir::postgres {

struct Budget {
    const std::uint64_t max = 0;
    Budget* const parent = nullptr;  // what is taken here is also taken there
    std::atomic<std::uint64_t> used{0};

    bool take(std::uint64_t amount) {
        if (used.fetch_add(amount) + amount <= max && (parent == nullptr || parent->take(amount))) return true;
        used -= amount;
        return false;
    }
    bool is_half_used() const { return used > max / 2 || (parent != nullptr && parent->is_half_used()); }
    void give_back(std::uint64_t amount) {
        used -= amount;
        if (parent != nullptr) parent->give_back(amount);
    }
};

// A part of a budget, which outlives it.
class Share {
  public:
    explicit Share(Budget& budget) : budget_(budget) {}
    Share(Share&& other) noexcept : budget_(other.budget_), size_(std::exchange(other.size_, 0)) {}
    ~Share() { budget_.give_back(size_); }

    std::uint64_t size() const { return size_; }
    // False: the budget is used up, and the size stays.
    [[nodiscard]] bool resize(std::uint64_t size) {
        if (size > size_ && !budget_.take(size - size_)) return false;
        if (size < size_) budget_.give_back(size_ - size);
        size_ = size;
        return true;
    }

  private:
    Budget& budget_;
    std::uint64_t size_ = 0;
};

}  // namespace weir::postgres
