// Keeps strangers from filling the disk: a stream that a public key writes needs a RETAIN, a MAX or a MIN. This is
// checked when a key is added and when a definition changes, and never when an event arrives.
#pragma once

#include "base/result.h"
#include "record/stream.h"

#include <string>
#include <string_view>

namespace weir::catalog {

// Whether a public key could write to the stream, and nothing would ever remove those events.
bool grows_without_limit(const record::Stream& stream);
// "name is kept forever ...", with the statement that gives it a limit.
std::string unlimited_growth_text(std::string_view name);
// For a new definition or name. `key` is a public key that names it, or "". Errors: conflict.
Status check_public_stream(const record::Stream& next, std::string_view key);

}  // namespace weir::catalog
