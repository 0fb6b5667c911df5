// The columns of a waiting event as bytes, and the rows that a join makes of those. Private to stream/.
//
//   event    envelope (length u32, bytes) | for each column that the joined row reads: present u8, and if so a number
//            i64 or a text (length u32, bytes)
#pragma once

#include "base/result.h"
#include "base/wire.h"
#include "record/columns.h"
#include "stream/event_operator.h"

#include <array>
#include <cstddef>
#include <cstdint>
#include <numeric>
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
        batch_.reset(joined_);
    }

    // Appends the columns of an event, behind its envelope.
    void encode(std::size_t side, const record::ColumnBatch& batch, std::uint32_t row, std::string& out) const {
        WireWriter writer(out);
        for (std::size_t c = 0; c < sources_.size(); ++c) {
            if (sources_[c].side != side || sources_[c].column < 0) continue;
            const auto from = static_cast<std::size_t>(sources_[c].column);
            writer.u8(batch.columns[from].present[row]);
            if (batch.columns[from].present[row] == 0) continue;
            if (record::is_sliced(joined_.columns[c].type)) {
                writer.bytes(batch.text(from, row));
            } else {
                writer.i64(batch.columns[from].number[row]);
            }
        }
    }

    // `right` nullopt: no partner. Errors: corrupt.
    Status add(PartitionNo partition, std::int64_t time_ms, std::string_view left,
               std::optional<std::string_view> right) {
        std::array<WireReader, 2> readers{WireReader(left), WireReader(right.value_or(""))};
        if (left_.size() == batch_.rows) left_.emplace_back();
        left_[batch_.rows].partition = partition;
        left_[batch_.rows].envelope.assign(readers[left_side].bytes());
        if (right) readers[right_side].bytes();
        for (std::size_t c = 0; c < sources_.size(); ++c) {
            const JoinedColumn& from = sources_[c];
            WireReader& reader = readers[from.side];
            const bool is_present = from.column >= 0 && (from.side == left_side || right) && reader.u8() != 0;
            record::ColumnData& column = batch_.columns[c];
            column.present.push_back(is_present ? 1 : 0);
            if (record::is_sliced(joined_.columns[c].type)) {
                column.slice.push_back(record::append_slice(batch_.bytes, is_present ? reader.bytes() : ""));
            } else {
                column.number.push_back(is_present ? reader.i64() : 0);
            }
        }
        batch_.event_time_ms.push_back(time_ms);
        ++batch_.rows;
        bytes_ += left.size() + right.value_or("").size();
        for (const WireReader& reader : readers) {
            if (!reader.ok() || !reader.at_end())
                return Error{Errc::corrupt, "an event in the state of a join does not match the join's definition"};
        }
        return {};
    }

    // Gives its rows on, and begins anew. To give only some, select all and erase the others.
    std::vector<std::uint32_t>& select_all() {
        selected_.resize(batch_.rows);
        std::iota(selected_.begin(), selected_.end(), 0);
        return selected_;
    }

    Status write_selected(const OnJoined& on_joined) {
        if (!selected_.empty()) TRY(on_joined({&batch_, selected_, std::span(left_).first(batch_.rows)}));
        if (bytes_ >= bytes_max) left_.clear();
        batch_.reset(joined_);
        bytes_ = 0;
        return {};
    }

    Status write_all(const OnJoined& on_joined) {
        select_all();
        return write_selected(on_joined);
    }
    bool is_full() const { return batch_.rows >= rows_max || bytes_ >= bytes_max; }

    const record::ColumnBatch& columns() const { return batch_; }

  private:
    static constexpr std::size_t rows_max = 1024;
    static constexpr std::size_t bytes_max = 4u << 20;

    const record::Schema& joined_;
    const std::vector<JoinedColumn>& sources_;
    record::ColumnBatch batch_;
    std::vector<JoinedRows::Left> left_;  // may be longer than the batch, so that envelopes keep their memory
    std::vector<std::uint32_t> selected_;
    std::size_t bytes_ = 0;
};

}  // namespace weir::stream::detail
