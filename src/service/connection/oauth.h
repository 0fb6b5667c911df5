// Access tokens by OAuth2's client credentials (RFC 6749, 4.4). Owner: one thread, but for cancel().
#pragma once

#include "base/result.h"
#include "connection/connection.h"
#include "connection/http_client.h"

#include <cstdint>
#include <optional>
#include <string>

namespace weir::connection {

class AccessTokens {
  public:
    // `via` has the certificates and the choice of a proxy. `headers` go to the token server.
    AccessTokens(OAuthClient client, const Connection& via, OnRetry on_retry = {}, HttpHeaders headers = {});

    // Returns "" if the client has no id. Blocks for a new token after half of the last one's life. Errors: io.
    Result<std::string> token();
    // After a 401, because a token can end before its time.
    void forget(const std::string& refused);
    void cancel();

  private:
    Result<HttpResponse> ask(bool uses_basic);

    const OAuthClient client_;
    const HttpHeaders headers_;
    std::string path_;
    std::optional<HttpClient> http_;
    std::string token_;
    std::int64_t renew_us_ = 0;
    bool uses_basic_ = false;  // the server wants the secret in a header, and not in the form
};

}  // namespace weir::connection
