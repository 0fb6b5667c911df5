// What keeps a web page that a user visits from reading or changing anything here: the name it came by (DNS
// rebinding) and where it came from (cross-site requests). Programs that are not browsers send neither field and
// pass. Immutable after construction; any thread.
#pragma once

#include "http/detail/parser.h"
#include "http/detail/problem.h"

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::http {

// What a page of a configured origin is told with each answer: that it may read it, and which of its fields.
std::string cors_fields(std::string_view origin);
// The fields that such a page may send, for its preflight, which asked for `requested`: a CloudEvent has an attribute
// of any name in a field, and browsers know no "ce-*".
std::string fields_allowed(std::string_view requested);

// Whether a browser sent it: programs have no reason to send these fields.
inline bool is_browser(const RequestHead& head) {
    return !head.origin.empty() || !head.sec_fetch_site.empty();
}

class BrowserRules {
  public:
    BrowserRules(std::vector<std::string> hosts, std::vector<std::string> origins);
    // `is_page`: the request is for the page itself, to which other sites may link.
    std::optional<Problem> check(const RequestHead& head, bool is_page) const;
    bool allows_origin(std::string_view origin) const;  // configured: it gets CORS fields
    bool allows_host(std::string_view host) const;      // host[:port]

  private:
    std::vector<std::string> hosts_, origins_;
};

}  // namespace weir::http
