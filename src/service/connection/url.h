// Splits the URLs of connections, and of the servers that they name. Pure functions.
#pragma once

#include "base/result.h"
#include "os/address.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::connection {

// scheme://user@hosts/path?query
struct Url {
    std::string scheme;
    std::string user;   // decoded
    std::string hosts;  // as written: "db.example:5432", "a:9092,b:9092"
    std::string path;   // as written, with its first slash
    std::string query;  // as written

    std::string option(std::string_view name) const;  // decoded; "": absent
    bool operator==(const Url&) const = default;
};

// Errors: invalid_argument, also for a URL with a password. It does not repeat the URL.
Result<Url> split_url(std::string_view text);
// Removes the password from "scheme://user:password@host", and returns it decoded. "": there is none.
std::string take_password(std::string& url);
// The names and values of a query as they are written, as views into it.
std::vector<std::pair<std::string_view, std::string_view>> query_options(std::string_view query);

// Reads "host", "host:port" or "[::1]:port". Errors: invalid_argument.
Result<os::HostPort> server_in(std::string_view hosts, std::uint16_t default_port);

struct HttpUrl {
    bool is_tls = false;
    os::HostPort server;
    std::string origin;  // as written: "https://host" or "http://host:port"
    std::string target;  // the path and the query; at least "/"
};
// Returns nothing for another scheme than http or https, and for a URL with a user.
std::optional<HttpUrl> parse_http_url(std::string_view text);
// The same, but nothing may follow the host and its port.
std::optional<HttpUrl> parse_origin(std::string_view text);

}  // namespace weir::connection
