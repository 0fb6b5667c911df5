// The rows of a source by the values of some of its columns, in memory: what a join looks up for each row of the other
// table. SQLite makes such an index itself for tables of its own, and reads a virtual one from the beginning each time.
//
// What is found may hold rows that are not equal, never lacks one that is: SQLite compares each again, by rules of
// types that make '07' equal to 7 in one place and not in the next.
#pragma once

#include "base/result.h"
#include "record/fingerprint.h"
#include "store/table_source.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace weir::store::detail {

class KeptRows {
  public:
    // `by`: the columns that rows are found by; `used`: those that a row has. Both by the source's numbers.
    KeptRows(std::vector<int> by, std::vector<bool> used, record::FingerprintKey key)
        : by_(std::move(by)), used_(std::move(used)), key_(key) {}

    // Reads `rows` to their end, once. False: they take more than `bytes_max`, and none are kept. `go_on` is asked
    // every few thousand rows. Errors: its own and the scan's.
    Result<bool> fill(Scan& rows, std::size_t bytes_max, const std::function<Status()>& go_on);
    std::size_t bytes() const { return bytes_.capacity() + index_.capacity() * sizeof(Entry); }

    // The rows whose columns `by` may equal `values`, in the order in which they came; null: any may. No value is NULL.
    // The scan refers to this object.
    std::unique_ptr<Scan> find(const std::vector<Value>& values) const;

  private:
    class Found;
    using Entry = std::pair<std::uint64_t, std::size_t>;  // of a row's values, where it begins in bytes_

    // Equal for values that SQLite may call equal; 0: it may equal values of other kinds (a text such as '1e3').
    std::uint64_t hash(const std::vector<Value>& values) const;

    std::vector<int> by_;
    std::vector<bool> used_;
    record::FingerprintKey key_;
    std::string bytes_;         // rows: row id, then a type and a value for each used column
    std::vector<Entry> index_;  // sorted
};

}  // namespace weir::store::detail
