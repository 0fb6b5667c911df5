// The columns of a waiting event as bytes, and the rows that a join makes of those. Private to stream/.
//
//   event    envelope (length u32, bytes) | for each column that the joined row reads: present u8, and if so a number
//            i64 or a text (length u32, bytes)
#pragma once

#include "base/result.h"
#include "record/columns.h"
#include "stream/event_operator.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::stream::detail {

class JoinedBatch {
  public:
    // Both must outlive it.
    JoinedBatch(const record::Schema& joined, const std::vector<JoinedColumn>& sources)
        : joined_(joined), sources_(sources) {
        clear();
    }

    // Appends the columns of an event, behind its envelope.
    void encode(std::size_t side, const record::ColumnBatch& batch, std::uint32_t row, std::string& out) const;

    // `right` nullopt: no partner. Errors: corrupt.
    Status add(PartitionNo partition, std::int64_t time_ms, std::string_view left,
               std::optional<std::string_view> right);
    void clear();
    bool is_full() const { return batch_.rows >= rows_max || bytes_ >= bytes_max; }

    const record::ColumnBatch& columns() const { return batch_; }
    const std::vector<JoinedRows::Left>& left() const { return left_; }

  private:
    static constexpr std::size_t rows_max = 1024;
    static constexpr std::size_t bytes_max = 4u << 20;

    const record::Schema& joined_;
    const std::vector<JoinedColumn>& sources_;
    record::ColumnBatch batch_;
    std::vector<JoinedRows::Left> left_;  // may be longer than the batch, so that envelopes keep their memory
    std::size_t bytes_ = 0;
};

}  // namespace weir::stream::detail
