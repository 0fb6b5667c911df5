// One syslog message as one JSON event.
//
// No message is refused: whatever cannot be parsed stays in `message`. The members are listed in web-ui/manual/tcp.md.
// Pure functions; any thread.
#pragma once

#include <string>
#include <string_view>

namespace weir::tcp {

struct Arrival {
    std::string_view source;  // the sender's IP address
    std::string_view time;    // RFC 3339
};

bool begins_with_priority(std::string_view message);  // "<0>" to "<191>"

// Appends the event and a line feed; nothing for an empty message.
void append_syslog_event(std::string_view message, const Arrival& arrival, bool is_truncated, std::string& out);

}  // namespace weir::tcp
