// Records that a DELETE has taken from all readers, although their files still have them.
#pragma once

#include "record/batch.h"

#include <cstdint>
#include <functional>

namespace weir::log {

// Of one partition. Any thread.
struct HiddenRecords {
    using Test = std::function<bool(const record::Record&)>;  // for one thread
    std::int64_t below = 0;                                   // none is at this offset or later
    std::function<Test()> make_test;
};

}  // namespace weir::log
