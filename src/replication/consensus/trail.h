// Which term each entry of the log has: one run per term, so it stays small however long the log is.
#pragma once

#include <cstdint>
#include <vector>

namespace weir::consensus {

class Trail {
  public:
    // The log begins after `base_index`, whose term is `base_term`; both are 0 without a checkpoint.
    Trail(std::uint64_t base_index, std::uint64_t base_term)
        : base_index_(base_index), base_term_(base_term), last_(base_index) {}

    std::uint64_t base_index() const { return base_index_; }
    std::uint64_t last() const { return last_; }
    std::uint64_t last_term() const { return runs_.empty() ? base_term_ : runs_.back().term; }
    // 0 outside of the log, except for base_index().
    std::uint64_t term_at(std::uint64_t index) const;

    void append(std::uint64_t term);
    void truncate_from(std::uint64_t index);
    void cut_up_to(std::uint64_t index);

  private:
    struct Run {
        std::uint64_t first;
        std::uint64_t term;
    };
    std::uint64_t base_index_, base_term_, last_;
    std::vector<Run> runs_;
};

}  // namespace weir::consensus
