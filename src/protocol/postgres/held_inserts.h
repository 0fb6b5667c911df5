// The rows of a session's INSERTs that wait for COMMIT or Sync, by stream, in the order of the streams' first rows.
#pragma once

#include "postgres/budget.h"
#include "statement/execute.h"

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

namespace weir::postgres {

class HeldInserts {
  public:
    using Mark = std::vector<std::pair<std::size_t, std::int64_t>>;  // the bytes and rows of each stream

    explicit HeldInserts(Budget& memory) : share_(memory) {}

    std::int64_t count() const;
    // False: the rows are now above their limit, or above the session's memory. Store them, or go back to a mark.
    [[nodiscard]] bool add(statement::HeldRows rows);
    Mark mark() const;
    void go_back_to(const Mark& mark);  // an empty one drops all
    std::vector<statement::HeldRows> take();

  private:
    std::size_t bytes() const;

    std::vector<statement::HeldRows> streams_;
    Share share_;
};

}  // namespace weir::postgres
