// The rows of a session's INSERTs, UPDATEs and DELETEs that wait for COMMIT or Sync, by stream, in the order of the
// streams' first rows.
#pragma once

#include "postgres/budget.h"
#include "statement/execute.h"

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

namespace weir::postgres {

// Adds `more`, which is for the same stream.
void append_rows(statement::HeldRows& rows, const statement::HeldRows& more);

class HeldInserts {
  public:
    struct Size {
        std::size_t lines = 0, seen = 0;  // bytes
        std::int64_t count = 0;
        bool erases = false, keeps_history = false;
    };
    using Mark = std::vector<Size>;  // of each stream

    explicit HeldInserts(Budget& memory) : share_(memory) {}

    std::int64_t count() const;
    const statement::HeldRows* find(std::string_view stream) const;  // null: it holds none for that name
    std::span<const statement::HeldRows> all() const { return streams_; }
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
