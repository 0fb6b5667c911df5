// One syslog message as one JSON event.
//
//   RFC 5424   <PRI>1 TIMESTAMP HOST APP PROCID MSGID [ID name="value"] message
//   RFC 3164   <PRI>Oct 11 22:14:15 HOST APP[PROCID]: message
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

// Appends the event and a line feed; nothing for an empty message.
void append_syslog_event(std::string_view message, const Arrival& arrival, bool is_truncated, std::string& out);

}  // namespace weir::tcp
