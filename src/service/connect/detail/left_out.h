// The parts of a stream's events that a sink does not write, because no column has them.
#pragma once

#include "connect/connectors.h"
#include "connect/detail/model.h"

#include <string>
#include <vector>

namespace weir::connect {

// Returns those fields as a search names them, the most frequent first. They come from this node's sample of the
// stream, so a rare member may be missing. There are none if the sample cannot be read.
std::vector<std::string> left_out_fields(const Parts& parts, const Definition& sink);

// For CREATE SINK.
std::vector<std::string> warnings_of_left_out(const Parts& parts, const Definition& sink);

}  // namespace weir::connect
