// Blocking HTTP requests to one server, over one connection that is kept open. Redirects are not followed, no proxy is
// used, and certificates are verified. Owner: one thread, but for cancel().
#pragma once

#include "base/result.h"

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

namespace weir::connection {

struct HttpRequest {
    std::string method;
    std::string target;  // path and query, encoded
    std::map<std::string, std::string> headers = {};
    std::string body = {};
    // Gets the body of a 2xx response, which HttpResponse then does not have. An error ends the request.
    std::function<Status(std::string_view)> on_body = {};
};

struct HttpResponse {
    static constexpr std::size_t body_bytes_max = 4096;  // the rest is not read
    int status = 0;
    std::string body;
    std::string retry_after = {};  // the header
    bool is_success() const { return status >= 200 && status < 300; }
};

class HttpClient {
  public:
    // `origin`: "https://host:port". `ca_file` "": the system's certificates. Connects with the first request.
    HttpClient(const std::string& origin, const std::string& ca_file);
    ~HttpClient();

    // Waits 10 s for a connection, and 30 s for each read or write. Errors: io, which says whether the name, the
    // network or TLS is at fault; those of on_body.
    Result<HttpResponse> send(HttpRequest request);
    void cancel();  // ends a request that waits for its response; any thread

  private:
    struct State;
    std::unique_ptr<State> state_;
};

}  // namespace weir::connection
