// The groups, partitions and join keys of a row view whose results are above a limit. They get NULL, or only the rows
// that fit, so that one of them cannot stop the view for all others. Owner: the apply thread.
//
//   key     name                                     value
//   ff fd   step u16 | column be16 | group's key     none
//           empty                                    since when the view has had any, i64
#pragma once

#include "base/result.h"
#include "stream/timeline.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::apply {

class OversizedGroups {
  public:
    struct Place {
        std::string_view step;   // its prefix
        std::size_t column = 0;  // of the step's output; the first one, if several are affected
        std::string_view group;
    };
    struct Summary {
        struct Column {
            std::size_t step = 0, column = 0;
            bool operator==(const Column&) const = default;
        };
        std::vector<Column> columns = {};
        std::int64_t since_ms = 0;
        bool operator==(const Summary&) const = default;
    };

    // Call it first. `state` outlives this object. Errors, here and below: corrupt, io.
    Status load(stream::Timeline& state);

    Result<bool> has(const Place& place);
    // Marks the group as oversized. If is_allowed() is false, as before format 7, it returns `why` and the view stops.
    Status add(const Place& place, const Error& why);
    Status remove(const Place& place);

    Status end_entry(std::int64_t append_ms);
    const Summary& summary() const { return summary_; }  // as of the last end_entry()

    std::function<bool()> is_allowed = [] { return true; };
    std::function<bool()> allows_join_keys = [] { return true; };  // from format 8 on

  private:
    Status summarise();

    stream::Timeline* state_ = nullptr;
    Summary summary_;
    bool may_have_any_ = false;  // spares the look-ups
};

}  // namespace weir::apply
