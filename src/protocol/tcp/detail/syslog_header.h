// What follows the priority of a syslog message.
//
//   RFC 5424    1 TIMESTAMP HOST APP PROCID MSGID [ID name="value"] message
//   RFC 3164    Oct 11 22:14:15 HOST APP[PROCID]: message
//   Cisco       123: HOST: *Oct 11 22:14:15.003 UTC: %SYS-5-CONFIG_I: message
//   FortiGate   date=2026-10-11 time=22:14:15 devname="HOST" tz="+0200" ...
//
// Only a plausible name is taken for a host or an app. Whatever is not understood stays in the message.
// A pure function; any thread.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace weir::tcp {

// By element, then by parameter. A parameter may be repeated.
using StructuredData = std::map<std::string_view, std::map<std::string_view, std::vector<std::string>>>;

// Empty: absent. The views are into the parsed text.
struct Fields {
    std::string timestamp = {};   // RFC 3339
    std::string local_time = {};  // any other time, as it was written
    std::string_view host = {}, app = {}, procid = {}, msgid = {}, sequence = {}, message = {};
    StructuredData structured_data = {};
};

Fields parse_header(std::string_view text);

}  // namespace weir::tcp
