// The hash table of a join: the rows of a source by the values of some of its columns. SQLite makes an index itself for
// tables of its own, and reads a virtual one from the beginning each time.
//
//   row: hash u32 | size u32 (of all of it) | row id i64 | for each used column: type u8, then i64, double or size u32
//        and bytes
//
// Rows lie one after the other, bucket by bucket, and within a bucket in the order in which they came. If they do not
// fit into memory, they are arranged in runs, which are merged into a spill file. A look-up is then one read.
// A Bloom filter in memory saves most of the look-ups that find nothing.
//
// What is found may hold rows that are not equal, never lacks one that is: SQLite compares each again, by rules of
// types that make '07' equal to 7 in one place and not in the next.
#pragma once

#include "base/result.h"
#include "record/fingerprint.h"
#include "store/detail/value_ranges.h"
#include "store/spill.h"
#include "store/table_source.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace weir::store::detail {

class KeptRows {
    // Reads the rows in a range of bytes of `file`, or of `memory` if it is null.
    class Cursor {
      public:
        Cursor(const SpillFile* file, std::string_view memory) : file_(file), memory_(memory) {}
        void seek(std::uint64_t from, std::uint64_t to);
        Result<std::string_view> next();  // empty at the end; valid until the next call

      private:
        const SpillFile* file_;
        std::string_view memory_, ready_;
        std::string buffer_;
        std::uint64_t from_ = 0, to_ = 0;  // of what is not ready yet
    };

  public:
    // `by`: the columns that rows are found by; `used`: those that a row has. Both by the source's numbers. `space`
    // outlives this object. The columns of `tests` are among the used ones.
    KeptRows(std::vector<int> by, const std::vector<bool>& used, record::FingerprintKey key, SpillSpace& space,
             std::vector<ValueRanges::Test> tests = {});

    // Reads `rows` to their end, once, in about `bytes_max` of memory. `go_on` is asked every few thousand rows.
    // Errors: its own, the scan's and the spill file's.
    Status fill(Scan& rows, std::size_t bytes_max, const std::function<Status()>& go_on);
    // In memory.
    std::size_t bytes() const {
        return bytes_.capacity() + (starts_.capacity() + filter_.size()) * sizeof(std::uint64_t) + ranges_.bytes();
    }

    class Found final : public Scan {
      public:
        explicit Found(std::shared_ptr<const KeptRows> rows);
        const KeptRows* rows() const { return rows_.get(); }
        // Moves before the rows whose columns `by` may equal `values`, of which none is NULL, and that may pass the
        // tests with the values in `compared`.
        void find(const std::vector<Value>& values, const std::vector<Value>& compared = {});
        Result<bool> next() override;
        Value column(int index) override { return values_[static_cast<std::size_t>(index)]; }
        std::int64_t row_id() override { return row_id_; }

      private:
        void seek(std::uint64_t from, std::uint64_t to);

        std::shared_ptr<const KeptRows> rows_;
        Cursor cursor_;
        std::uint32_t hash_ = 0;  // 0: all rows of the cursor
        std::vector<Value> compared_;
        std::vector<std::string> compared_texts_;
        std::vector<ValueRanges::Bytes> later_;  // what the cursor reads next is last
        std::vector<Value> values_;
        std::int64_t row_id_ = 0;
    };

  private:
    std::uint32_t hash(const std::vector<Value>& values) const;                   // as join_hash()
    std::int64_t decode(std::string_view row, std::vector<Value>& values) const;  // returns its row id
    // Bucket 0 has the hash 0.
    std::size_t bucket_of(std::uint32_t hash) const { return hash == 0 ? 0 : 1 + (hash * buckets_ >> 32); }
    // A hash sets two bits of one word of the filter.
    std::size_t word_of(std::uint32_t hash) const { return std::uint64_t{hash} * filter_.size() >> 32; }
    static std::uint64_t bits_of(std::uint32_t hash) { return 1ULL << (hash >> 1 & 63) | 1ULL << (hash >> 7 & 63); }
    void append(Scan& row, std::uint32_t hash);
    void arrange();
    Status find_ranges(std::size_t zone_rows, const std::function<Status()>& go_on);
    Status merge(const SpillFile& runs, const std::vector<std::uint64_t>& ends, const std::function<Status()>& go_on);

    std::vector<int> by_, used_;
    std::size_t columns_;
    record::FingerprintKey key_;
    SpillSpace& space_;
    ValueRanges ranges_;
    std::uint64_t buckets_ = 1;
    std::vector<std::uint64_t> starts_;  // by bucket, and the end
    std::vector<std::uint64_t> filter_;
    std::string bytes_;
    SpillFile file_;  // has the rows unless it is empty
};

}  // namespace weir::store::detail
