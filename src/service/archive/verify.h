// Reads every object of a history, and checks that its bases are whole and that its log is continuous.
#pragma once

#include "archive/listing.h"
#include "archive/reader.h"
#include "base/result.h"

#include <cstdint>
#include <string>
#include <vector>

namespace weir::archive {

struct Verified {
    std::uint64_t objects = 0;
    std::vector<std::string> damage = {};
    std::vector<std::string> gaps = {};  // that the leader has left, and that a later base has ended
};

// Errors: io, unsupported (a later version wrote an object).
Result<Verified> verify(Reader& reader, const Listing& history);

}  // namespace weir::archive
