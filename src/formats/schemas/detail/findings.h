// What a comparison of two schemas has found, and its bound: schemas refer to themselves, so a walk counts its steps.
#pragma once

#include "schemas/schema.h"

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::schemas {

class Findings {
  public:
    void add(std::string_view path, std::string_view rule, const std::string& why) {
        ++count_;
        if (muted_ == 0 && told_.size() < told_max) told_.push_back(concat(path, ": ", why, " (", rule, ")"));
    }

    // Whether `walk` finds nothing. What it finds is not reported.
    template <class Walk>
    bool passes(const Walk& walk) {
        const std::size_t before = count_;
        ++muted_;
        walk();
        --muted_;
        return std::exchange(count_, before) == before;
    }

    std::size_t count() const { return count_; }

    // False: the walk must end here.
    bool may_go_on(std::size_t depth, std::size_t steps = 1) {
        steps_ += steps;
        gave_up_ = gave_up_ || depth > 4 * depth_max || steps_ > steps_max;
        return !gave_up_;
    }

    std::vector<std::string> take() {
        if (gave_up_) add("$", "TOO_COMPLEX", "the schemas are too large or too deeply nested to compare");
        return std::move(told_);
    }

  private:
    static constexpr std::size_t told_max = 20, steps_max = 1'000'000;

    std::vector<std::string> told_;
    std::size_t count_ = 0, muted_ = 0, steps_ = 0;
    bool gave_up_ = false;
};

}  // namespace weir::schemas
