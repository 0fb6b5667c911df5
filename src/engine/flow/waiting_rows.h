// The changed rows of a view that its readers have been told of, and that are not in view.db yet. Writing them together
// and in the order of their keys touches each page of the table once. Owner: the apply thread.
#pragma once

#include "base/result.h"
#include "store/value.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::apply {

class WaitingRows {
  public:
    using OnRow = std::function<Status(std::string_view key, std::span<const store::Value> row)>;

    // An empty row is a deleted one, here and in take().
    void add(std::string_view key, std::span<const store::Value> row);
    // Gives the last row of each key, in the order of the keys, and forgets all. Errors: those of `on_row`.
    Status take(const OnRow& on_row);
    std::size_t bytes() const { return bytes_.size() + places_.size() * sizeof(Place); }

  private:
    struct Place {
        std::size_t begin = 0;
        std::uint32_t key_bytes = 0, row_bytes = 0;
    };

    std::string bytes_;
    std::vector<Place> places_;
};

}  // namespace weir::apply
