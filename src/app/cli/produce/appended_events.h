// The events of lines that were appended to a file, for `weir produce --follow` and for sources with FOLLOW.
#pragma once

#include "base/result.h"
#include "cli/produce/event_format.h"
#include "connect/follower.h"

#include <string>

namespace weir::cli {

// JSON has one event on each line. Only the encoding of a table is detected; other text is UTF-8 unless `options` name
// another. A piece that is a table is read as CSV. Errors: corrupt.
Result<connect::AppendedEvents> appended_events(const connect::Appended& piece, InputOptions options);

// As connect::Unpack.
connect::Unpacked unpack_file(int descriptor, const std::string& name);

}  // namespace weir::cli
