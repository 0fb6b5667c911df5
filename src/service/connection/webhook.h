// POSTs of JSON to a webhook connection, signed as Standard Webhooks 1.0 (standardwebhooks.com) describes:
//
//   webhook-id          the same for each attempt at one message
//   webhook-timestamp   of this attempt, in seconds
//   webhook-signature   "v1," base64(HMAC-SHA-256(secret, id "." timestamp "." body)); only if there is a secret
//
// Owner: one thread, but for cancel().
#pragma once

#include "base/result.h"
#include "connection/connection.h"
#include "connection/http_client.h"

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

namespace weir::connection {

struct WebhookMessage {
    std::string id;  // letters, digits, _ and -
    std::string body;
    std::map<std::string, std::string> headers = {};
};

// A secret of the form whsec_BASE64 is decoded. Any other is used as it is.
std::string webhook_signature(std::string_view secret, const WebhookMessage& message, std::int64_t timestamp_s);

// The body of an alert's message: `alert_body`, with each {{name}} replaced. `values` are JSON. Inside a string a value
// becomes escaped text, so no value can change the structure. Errors: invalid_argument (an unknown name).
Result<std::string> fill_alert_body(const Connection& webhook, std::map<std::string, std::string> values);

// Checks `headers` and `alert_body`. Errors: invalid_argument, which quotes no value.
Status check_webhook_settings(const Connection& webhook);

class WebhookSender {
  public:
    explicit WebhookSender(const Connection& connection);  // of Kind::webhook

    // One attempt; blocks as HttpClient::send() does. No error has the path or the secret.
    // Errors: invalid_argument (status 400, 422), too_large (413), unauthorised (401, 403), io (any other status but
    // 2xx, or no response).
    Status send(WebhookMessage message, std::int64_t now_ms);
    std::int64_t retry_after_ms() const { return retry_after_ms_; }  // of the last response; at most an hour
    void cancel() { client_.cancel(); }

  private:
    const Connection connection_;
    HttpClient client_;
    std::int64_t retry_after_ms_ = 0;
};

}  // namespace weir::connection
