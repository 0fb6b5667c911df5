// How far a node has come with a DELETE.
#pragma once

#include "base/ids.h"

namespace weir::apply {

// The last entry of a DELETE that took events or rows out of a stream, table or view.
struct LastRemoval {
    LogIndex index;                    // 0: there was none since the start
    bool is_waiting = false;           // this node's readers still find them
    bool has_waiting_letters = false;  // they still find deleted dead letters, which `index` does not count
    bool operator==(const LastRemoval&) const = default;
};

}  // namespace weir::apply
