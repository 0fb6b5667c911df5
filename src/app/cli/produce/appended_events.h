// The events of lines that were appended to a file, for `weir produce --follow` and for sources with FOLLOW.
#pragma once

#include "base/result.h"
#include "cli/produce/event_format.h"
#include "connect/follower.h"

#include <string>

namespace weir::cli {

// JSON has one event on each line. A piece that is a table is read as CSV. In every format, a line that is not valid in
// its encoding keeps its bytes, and becomes a dead letter. Errors: corrupt.
Result<connect::AppendedEvents> appended_events(const connect::Appended& piece, InputOptions options);

// As connect::Unpack.
connect::Unpacked unpack_file(int descriptor, const std::string& name);

}  // namespace weir::cli
