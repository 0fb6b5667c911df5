// Compares two sets of rows of any size and order. Keys and checksums go into temporary files by the key's hash, and
// only a part of one file is in memory at a time. Owner: one thread.
#pragma once

#include "base/result.h"
#include "connect/detail/model.h"

#include <array>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

namespace weir::connect {

inline constexpr std::size_t differences_listed_max = 100;

class Comparison {
  public:
    enum class Side : std::uint8_t {
        relation,
        target,
        changing,  // this key is not compared
        earlier,   // what the target may have instead, because the row was written before it got a column
        deleted,   // the relation no longer has the row that was added for this key
    };

    struct Rules {
        bool has_unique_keys = false;             // a row replaces the one of its key. Otherwise equal rows are counted
        std::int64_t missing_before = INT64_MIN;  // a row of an earlier `time` may be missing
        std::function<bool(std::string_view key)> may_be_extra = {};
    };

    explicit Comparison(std::string scratch_dir, std::size_t part_bytes_max = 2 << 20)
        : scratch_dir_(std::move(scratch_dir)), part_bytes_max_(part_bytes_max) {}

    // Errors of both: io.
    Status add(Side side, std::string_view key, std::string_view content, std::int64_t time = 0);
    Status finish(const Rules& rules, Verification& out);  // adds to its counts, differences and notes

  private:
    struct Close {
        void operator()(std::FILE* file) const { std::fclose(file); }
    };
    Status compare_part(std::FILE* file, std::size_t part, std::size_t parts, const Rules& rules, Verification& out);
    Error failure() const;

    const std::string scratch_dir_;
    const std::size_t part_bytes_max_;
    std::array<std::unique_ptr<std::FILE, Close>, 64> files_;
    std::size_t added_ = 0;
    std::map<std::string_view, std::int64_t> unchecked_;  // rows, by the reason
};

}  // namespace weir::connect
