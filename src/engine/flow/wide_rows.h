// Notices that a table or view has wide rows, and then gives its SQL table row ids. Format 7.
//
// SQLite keeps at most 1,000 bytes of a row in a page of a table WITHOUT ROWID, and gives the rest a whole page. Row
// ids raise that to 4,000 bytes, and cost one more index.
//
// The rows are copied in slices, and temporary triggers repeat each change in the copy. A restart loses those triggers,
// so it drops the copy (upkeep.cc).
//
// Owner: the apply thread.
#pragma once

#include "base/result.h"
#include "store/value.h"

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace weir::apply {

class ViewDatabase;

// `table` is always the same SQL table. Errors: corrupt, io, disk_full.
class WideRows {
  public:
    void count(std::string_view key, std::span<const store::Value> fields);  // for each row that is written
    // Says whether to call copy_slice(). A copy begins only if the disk has more than `needed_bytes` to spare, and is
    // cancelled when it has none.
    Result<bool> is_due(ViewDatabase& database, const std::string& table, std::uint64_t needed_bytes,
                        std::uint64_t spare_bytes);
    bool is_copying() const { return left_.has_value(); }
    // Works in the open transaction. True: the copy has replaced the table.
    Result<bool> copy_slice(ViewDatabase& database, const std::string& table, std::size_t rows_max);
    // Call it before the table is dropped or gets other columns. The next begin() of the database drops the copy.
    void reset(ViewDatabase& database, const std::string& table);

  private:
    Status sample(ViewDatabase& database, const std::string& table);

    // The keys that are left to copy.
    struct Range {
        std::string after, last;
    };
    std::optional<Range> left_;
    // Of recently written rows: their bytes, and what their overflow pages leave unused.
    std::uint64_t written_bytes_ = 0, wasted_bytes_ = 0;
    bool has_sampled_ = false, has_row_ids_ = false;
};

}  // namespace weir::apply
