// Marks a body as the lines of a log, whose order matters.
#pragma once

#include <string_view>

namespace weir::intake {

// A stream that a body of this type creates has one partition. With more, the lines' ids would scatter them, and
// those of one millisecond, such as a stack trace, would lose their order.
inline constexpr std::string_view log_lines_content_type = "application/x-loki-push";

}  // namespace weir::intake
