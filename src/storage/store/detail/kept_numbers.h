// The numbers of an exact percentile. The newest are in memory, and the others in sorted runs in a spill file.
#pragma once

#include "base/result.h"
#include "store/spill.h"

#include <cstddef>
#include <cstdint>
#include <vector>

namespace weir::store::detail {

// Errors of all functions: those of the spill file.
class KeptNumbers {
  public:
    static constexpr std::size_t usual_run_count = 262'144;  // 4 MiB

    // `space` outlives this object.
    explicit KeptNumbers(SpillSpace& space, std::size_t run_count = usual_run_count)
        : file_(space), run_count_(run_count) {}

    std::uint64_t size() const { return spilled() + newest_.size(); }
    Status add(long double number);
    Status remove(long double number);            // from then on, all numbers are in memory
    Result<long double> at(std::uint64_t place);  // in their order

  private:
    std::uint64_t spilled() const { return file_.size() / sizeof(long double); }
    void sort_newest();
    // An index counts through the runs, and then through the newest numbers.
    Result<long double> read(std::uint64_t index) const;
    // The first index of a sorted range whose number is above `number`, or also equal to it.
    Result<std::uint64_t> search(std::uint64_t from, std::uint64_t to, long double number, bool or_equal) const;

    SpillFile file_;
    std::size_t run_count_;
    std::vector<long double> newest_;
    std::size_t sorted_ = 0;  // so many of the first of them
};

}  // namespace weir::store::detail
