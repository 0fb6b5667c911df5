// Tells the SQL functions which data format is in force, because some of their limits rise with it.
#pragma once

#include "base/format_rules.h"

#include <utility>

namespace weir::store {

// While one lives, the expressions that its thread evaluates have the limits of `in_force`, which may rise meanwhile.
// Without one, they have the newest limits.
class FlowFormatScope {
  public:
    explicit FlowFormatScope(const Format& in_force) : outer_(std::exchange(current(), &in_force)) {}
    explicit FlowFormatScope(const Format&&) = delete;
    FlowFormatScope(const FlowFormatScope&) = delete;
    FlowFormatScope& operator=(const FlowFormatScope&) = delete;
    ~FlowFormatScope() { current() = outer_; }

    static bool allows_long_patterns() { return current() == nullptr || *current() >= since::long_patterns; }

  private:
    static const Format*& current() {
        thread_local const Format* in_force = nullptr;
        return in_force;
    }

    const Format* const outer_;
};

}  // namespace weir::store
