// Blocking HTTP requests to one server, over one connection that is kept open. libcurl sends them. Redirects are not
// followed, and certificates are verified.
//
// This is the one place that repeats requests. If a connection that was kept open turns out to be closed, the request
// goes out again on a new one at once. With `on_retry`, it is also repeated after a passing error: no response, 408,
// 429, 500, 502, 503, 504, or any failure with Retry-After. So a request must do no harm if it arrives twice, unless
// it is the first one of a client without `on_retry`.
//
// Owner: one thread, but for cancel().
#pragma once

#include "base/result.h"
#include "connection/outbound.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace weir::connection {

using HttpHeaders = std::map<std::string, std::string>;

struct HttpResponse {
    static constexpr std::size_t body_bytes_max = 4096;  // the rest is not read
    int status = 0;
    std::string body;
    HttpHeaders headers = {};         // with names in lower case
    std::int64_t retry_after_ms = 0;  // the pause that it asks for; at most an hour
    bool is_malformed = false;        // at one of its header lines, so the later ones and the body are missing
    bool is_success() const { return status >= 200 && status < 300; }
};

struct HttpRequest {
    std::string method;
    std::string target;  // path and query, encoded
    HttpHeaders headers = {};
    std::string body = {};
    // Gets the body of a 2xx response, which HttpResponse then does not have. An error ends the request.
    std::function<Status(std::string_view)> on_body = {};
    // Runs before each attempt, to sign a copy of the headers and to forget what on_body got. Without it, a request
    // is not repeated once on_body was called. An error ends the request.
    std::function<Status(HttpHeaders&)> on_attempt = {};
    // Says for people what a response that is no success means. The code `overloaded` marks an error as passing,
    // and `already_exists` as final.
    std::function<Error(const HttpResponse&)> explain = {};
    // A body of more than 1 MiB waits for the server's 100 Continue, so a refusal comes before the upload.
    bool expects_continue = false;
    // A response with a malformed header line is returned for its status, and is no error.
    bool takes_malformed = false;
};

// A pause after a passing error.
struct Retry {
    std::string why;
    std::int64_t pause_ms = 0;
    std::int64_t spent_ms = 0;  // on this request so far
    bool is_asked = false;      // by Retry-After
};
// Waits for that long, and returns true. False gives the request up.
using OnRetry = std::function<bool(const Retry&)>;

struct HttpOptions {
    bool uses_proxy = false;  // the one that the environment names (environment.h)
    OnRetry on_retry = {};
    int connect_s = 10, transfer_s = 30;              // how long it waits for a connection, and for each read or write
    std::optional<Outbound> outbound = std::nullopt;  // set if a request created the connection; not with a proxy
};

// Reads Retry-After, which has seconds or a date (RFC 9110, 10.2.3).
std::int64_t retry_after_ms(std::string_view header, std::int64_t now_ms);

class HttpClient {
  public:
    // `origin`: "https://host:port". `ca_file` "": the system's certificates. Connects with the first request.
    HttpClient(const std::string& origin, const std::string& ca_file, HttpOptions options = {});
    ~HttpClient();

    // Returns the outcome of the last attempt. Attempts end after about 15 s, so that a caller reads its rows again
    // and sends none that were deleted long ago; a longer Retry-After is waited out first. Errors: io, which says
    // whether the name, the network, the proxy or TLS is at fault; those of on_body and on_attempt.
    Result<HttpResponse> send(HttpRequest request);
    bool has_connected() const;  // false: the server cannot have seen the last attempt
    void cancel();               // ends a request that waits for its response, and all later ones; any thread

  private:
    class State;
    std::unique_ptr<State> state_;
};

}  // namespace weir::connection
