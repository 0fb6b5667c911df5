#include "stream/detail/joined_batch.h"

#include "base/wire.h"

#include <array>

namespace weir::stream::detail {

void JoinedBatch::encode(std::size_t side, const record::ColumnBatch& batch, std::uint32_t row,
                         std::string& out) const {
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

Status JoinedBatch::add(PartitionNo partition, std::int64_t time_ms, std::string_view left,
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
            const std::string_view text = is_present ? reader.bytes() : std::string_view();
            column.slice.push_back(
                {static_cast<std::uint32_t>(batch_.bytes.size()), static_cast<std::uint32_t>(text.size())});
            batch_.bytes.append(text);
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

void JoinedBatch::clear() {
    if (bytes_ >= bytes_max) left_.clear();
    batch_.reset(joined_);
    bytes_ = 0;
}

}  // namespace weir::stream::detail
