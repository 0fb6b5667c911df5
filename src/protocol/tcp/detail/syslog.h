// One syslog message as one JSON event.
//
// No message is refused: whatever cannot be parsed stays in `message`. The members are listed in web-ui/manual/tcp.md.
// Pure functions; any thread.
#pragma once

#include "record/text_encoding.h"

#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace weir::tcp {

struct Arrival {
    std::string_view source;                                     // the sender's IP address
    std::string_view time;                                       // RFC 3339
    record::TextEncoding encoding = record::TextEncoding::utf8;  // the listener's
};

// By element, then by parameter. A parameter may be repeated.
using StructuredData = std::map<std::string_view, std::map<std::string_view, std::vector<std::string>>>;

// Empty: absent. The views are into the parsed text.
struct Fields {
    std::string timestamp = {};   // RFC 3339
    std::string local_time = {};  // any other time, as it was written
    std::string_view host = {}, app = {}, procid = {}, msgid = {}, sequence = {}, message = {};
    StructuredData structured_data = {};
};

// What follows the priority of a syslog message.
//
//   RFC 5424    1 TIMESTAMP HOST APP PROCID MSGID [ID name="value"] message
//   RFC 3164    Oct 11 22:14:15 HOST APP[PROCID]: message
//   Cisco       123: HOST: *Oct 11 22:14:15.003 UTC: %SYS-5-CONFIG_I: message
//   FortiGate   date=2026-10-11 time=22:14:15 devname="HOST" tz="+0200" ...
//
// Only a plausible name is taken for a host or an app. Whatever is not understood stays in the message.
Fields parse_header(std::string_view text);

bool begins_with_priority(std::string_view message);  // "<0>" to "<191>"

// Appends the event and a line feed; nothing for an empty message. Bytes that are not valid in the encoding stay as
// they are, so that the event becomes a dead letter.
void append_syslog_event(std::string_view message, const Arrival& arrival, bool is_truncated, std::string& out);

}  // namespace weir::tcp
