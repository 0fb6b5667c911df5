// Counts the DECIMAL results that became NULL because they have too many digits. They arise deep inside of SQLite's
// functions and of operators, which do not know whose flow they compute, so the count belongs to the thread.
#pragma once

#include <cstdint>

namespace weir::record {

// While it exists, the overflows of this thread are added to `*count`. An inner one takes the place of an outer one.
class OverflowScope {
  public:
    explicit OverflowScope(std::uint64_t* count);  // null: they are not counted
    OverflowScope(const OverflowScope&) = delete;
    OverflowScope& operator=(const OverflowScope&) = delete;
    ~OverflowScope();

  private:
    std::uint64_t* outer_;
};

// Counts one overflow. Without a scope it does nothing.
void count_overflow();

}  // namespace weir::record
