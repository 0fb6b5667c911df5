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
#include "connection/oauth.h"

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::connection {

struct WebhookMessage {
    std::string id;  // letters, digits, _ and -
    std::string body;
    std::map<std::string, std::string> headers = {};
    std::string method = "POST";
    // Encoded, and appended to those of the connection. The first segments of `path` fill its placeholders instead.
    std::string path = {}, query = {};
};

// Returns the name of each {name} in a part of a URL, as a view into that part.
std::vector<std::string_view> placeholders_in(std::string_view part);

// A secret of the form whsec_BASE64 is decoded. Any other is used as it is. If that is base64 too, a second signature
// follows with the decoded secret, because Standard Webhooks' libraries decode every secret. A sender leaves
// that one out unless its connection has `signs_twice`.
std::string webhook_signature(std::string_view secret, const WebhookMessage& message, std::int64_t timestamp_s);

// The body of an alert's message: `alert_body`, with each {{name}} replaced. `values` are JSON. Inside a string a value
// becomes escaped text, so no value can change the structure. Errors: invalid_argument (an unknown name).
Result<std::string> fill_alert_body(const Connection& webhook, std::map<std::string, std::string> values);

// Checks `headers`, `alert_body` and the OAuth2 client. Errors: invalid_argument, which quotes no value.
Status check_webhook_settings(const Connection& webhook);

// Adds the `headers` of the settings.
void add_own_headers(HttpRequest& request, const Connection& connection);

class WebhookSender {
  public:
    explicit WebhookSender(const Connection& connection, OnRetry on_retry = {},
                           int timeout_s = 30);  // of Kind::webhook

    // Blocks and repeats as HttpClient::send() does. No error has the path or the secret.
    // Errors: overloaded (status 429, or any with Retry-After), invalid_argument (400, 422), too_large (413),
    // unauthorised (401, 403), io (any other status that does not count as delivered, or no response).
    Status send(const WebhookMessage& message);
    // The same for rows of a sink. A receiver may answer 400 to everything, for example to a wrong signature. So the
    // error is `forbidden` if it also refuses an empty batch.
    Status send_rows(const WebhookMessage& message);
    // For senders that share their OAuth2 tokens. Without this, a sender gets its own.
    void use_token(std::string token) { shared_token_ = std::move(token); }
    // Returns any response. `on_body` is as in HttpRequest, and a request is not repeated once that was called.
    Result<HttpResponse> exchange(const WebhookMessage& message, std::function<Status(std::string_view)> on_body = {});
    // For a response that is no success. The code already_exists stands for a status that counts as delivered.
    Error explain(const HttpResponse& response) const;
    int status() const { return status_; }                           // of the last response; 0: there was none
    std::int64_t retry_after_ms() const { return retry_after_ms_; }  // of the last response; at most an hour
    bool has_connected() const { return client_.has_connected(); }
    void cancel() {
        tokens_.cancel();
        client_.cancel();
    }

  private:
    const Connection connection_;
    AccessTokens tokens_;
    std::string shared_token_, sent_token_;
    HttpClient client_;
    int status_ = 0;
    std::int64_t retry_after_ms_ = 0;
};

}  // namespace weir::connection
