// The variables of this process, and the proxy that HTTPS_PROXY, HTTP_PROXY and NO_PROXY choose.
//
// libcurl could read those three itself. But it ignores HTTP_PROXY in upper case, and entries of NO_PROXY with a port.
#pragma once

#include "base/result.h"
#include "connection/url.h"
#include "os/address.h"

#include <functional>
#include <optional>
#include <string>

namespace weir::connection {

// Gives the value of an environment variable, or "" if it is not set.
using Variables = std::function<std::string(const char* name)>;
std::string process_variable(const char* name);

struct Proxy {
    os::HostPort address;
    std::string user, password;  // "": it has no login
};

// Returns nothing for a direct connection. Errors: io, which does not quote the variable, because that may have a
// password.
Result<std::optional<Proxy>> proxy_for(const HttpUrl& url, const Variables& variables);

}  // namespace weir::connection
