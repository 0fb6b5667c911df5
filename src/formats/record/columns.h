// The columns of a run of events, decoded once at the door and carried to the apply thread; a replay decodes them again
// from the log into the same shape.
//
// Column c, row r: `columns[c].state[r]` says null or present; fixed-width types stand in `columns[c].number[r]`
// (INTEGER, TIMESTAMP as epoch ms, BOOLEAN 0/1; REAL as the bits of a double), the others as a slice of `bytes`
// (TEXT unescaped UTF-8, JSON the raw token as sent, BLOB decoded). Rows are appended in order and never changed.
#pragma once

#include "record/schema.h"

#include <bit>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::record {

struct Slice {
    std::uint32_t offset = 0;
    std::uint32_t size = 0;
};

inline Slice append_slice(std::string& bytes, std::string_view text) {
    const Slice slice{static_cast<std::uint32_t>(bytes.size()), static_cast<std::uint32_t>(text.size())};
    bytes.append(text);
    return slice;
}

struct ColumnData {
    std::vector<std::uint8_t> present;  // 0 null, 1 present
    std::vector<std::int64_t> number;   // fixed-width types
    std::vector<Slice> slice;           // TEXT, JSON, BLOB: into ColumnBatch::bytes
    Slice fallback;                     // the DEFAULT of such a column, once a row has it: it stands there once
    bool is_skipped = false;            // it has no rows, because no reader was expected: see ColumnList
};

struct ColumnBatch;
struct MemberValues;

// Reading a skipped column is slow but right: it gives that column of a second batch, which has the same rows whole.
// So what was read before stays valid. Read its texts with ColumnBatch::text(), which looks in that batch too.
class ColumnList {
  public:
    ColumnData& operator[](std::size_t c) { return list_[c]; }
    const ColumnData& operator[](std::size_t c) const { return list_[c].is_skipped ? skipped(c) : list_[c]; }
    const ColumnData& back() const { return (*this)[size() - 1]; }
    std::size_t size() const { return list_.size(); }
    bool empty() const { return list_.empty(); }
    void resize(std::size_t size) { list_.resize(size); }
    auto begin() { return list_.begin(); }
    auto end() { return list_.end(); }
    auto begin() const { return list_.begin(); }
    auto end() const { return list_.end(); }

    std::function<const ColumnBatch&()> whole;  // returns that second batch; null: no column is skipped
    // If set, it may know a member of a skipped JSON column, or with no path the values of an untyped one. It returns
    // null for the others.
    std::function<const MemberValues*(std::size_t column, const std::vector<std::string>& path)> member;

  private:
    friend struct ColumnBatch;
    [[gnu::cold]] const ColumnData& skipped(std::size_t c) const;

    std::vector<ColumnData> list_;
};

struct ColumnBatch {
    ColumnList columns;  // one a column of the schema, all with `rows` entries in the vector of their kind
    std::string bytes;   // what slices point into
    std::vector<std::int64_t> event_time_ms;  // a row's event time; is_stamped(): the append time
    std::size_t rows = 0;

    std::string_view text(std::size_t column, std::size_t row) const {
        const ColumnBatch& from = columns.list_[column].is_skipped ? columns.whole() : *this;
        const Slice s = from.columns.list_[column].slice[row];
        return std::string_view(from.bytes).substr(s.offset, s.size);
    }
    double real(std::size_t column, std::size_t row) const {
        return std::bit_cast<double>(columns[column].number[row]);
    }
    void reset(const Schema& schema);  // empties, keeps capacity, shapes for the schema
};

constexpr bool is_sliced(ColumnType t) {
    return t == ColumnType::text || t == ColumnType::json || t == ColumnType::blob;
}
// In event_time_ms: the event counts as of its append time, because it names no time, or in an undeclared stream
// because its time cannot be read or is too far ahead.
constexpr std::int64_t event_time_is_append_time = INT64_MIN;
constexpr std::int64_t event_time_unreadable = INT64_MIN + 1;
constexpr std::int64_t event_time_ahead = INT64_MIN + 2;
constexpr bool is_stamped(std::int64_t event_time_ms) {
    return event_time_ms <= event_time_ahead;
}

}  // namespace weir::record
