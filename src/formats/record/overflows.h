// Counts the values that became NULL because they are too large, or their time zone is unknown. They arise deep inside
// of SQLite's functions and of operators, which do not know whose flow they compute, so the count belongs to the
// thread.
#pragma once

#include <cstdint>

namespace weir::record {

struct Overflows {
    std::uint64_t decimals = 0, texts = 0, zones = 0;
};

// While it exists, the overflows of this thread are added to `*count`. An inner one takes the place of an outer one.
class OverflowScope {
  public:
    explicit OverflowScope(Overflows* count);  // null: they are not counted
    OverflowScope(const OverflowScope&) = delete;
    OverflowScope& operator=(const OverflowScope&) = delete;
    ~OverflowScope();

  private:
    Overflows* outer_;
};

// Without a scope these do nothing.
void count_overflow();  // of a DECIMAL
void count_overlong_text();
void count_unknown_zone();

}  // namespace weir::record
