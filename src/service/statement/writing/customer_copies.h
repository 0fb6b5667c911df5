// A stream or table that INSERT or UPDATE fills has no inputs, so nothing but its own PER CUSTOMER protects its rows.
// Without it, the statement reads as a caller who names no customer does (definitions/customer_rows.h). That covers
// every way in which it can reach customers' rows, in any shard.
#pragma once

#include "base/result.h"
#include "record/stream.h"
#include "statement/detail/run.h"

#include <optional>

namespace weir::statement {

class CustomerCopyGuard {
  public:
    // Both must outlive it.
    CustomerCopyGuard(const Run& run, const record::Stream& target);

    Run run() const;  // what the statement must read with; it refers to this object
    // Turns a refusal that only the guard has caused into an error about the target.
    Error explained(Error error) const;

  private:
    const Run& run_;
    const record::Stream& target_;
    std::optional<auth::Caller> narrowed_;
};

}  // namespace weir::statement
