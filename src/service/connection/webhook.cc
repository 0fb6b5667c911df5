#include "connection/webhook.h"

#include "base/check.h"
#include "base/encodings.h"
#include "base/number_text.h"
#include "base/text.h"
#include "os/hmac.h"
#include "record/time.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace weir::connection {
namespace {

// Unlike bytes_of_base64(), it takes only the standard alphabet, and ignores bits that are left over.
std::optional<std::string> decoded_secret(std::string_view text) {
    constexpr std::string_view alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    std::string out;
    std::size_t bits = 0, count = 0;
    for (const char c : text.substr(0, text.find_last_not_of('=') + 1)) {
        const std::size_t digit = alphabet.find(c);
        if (digit == std::string_view::npos) return std::nullopt;
        bits = bits << 6 | digit;
        count += 6;
        if (count < 8) continue;
        count -= 8;
        out += static_cast<char>(bits >> count & 255);
    }
    return out;
}

// Retry-After has seconds or a date (RFC 9110, 10.2.3).
std::int64_t retry_pause_ms(std::string_view header, std::int64_t now_ms) {
    constexpr std::int64_t pause_s_max = 3600;
    if (const auto seconds = number_from<std::int64_t>(header))
        return std::clamp<std::int64_t>(*seconds, 0, pause_s_max) * 1000;
    return std::clamp<std::int64_t>(record::parse_time(header).value_or(now_ms) - now_ms, 0, pause_s_max * 1000);
}

}  // namespace

std::string webhook_signature(std::string_view secret, const WebhookMessage& message, std::int64_t timestamp_s) {
    constexpr std::string_view prefix = "whsec_";
    const auto decoded = secret.starts_with(prefix) ? decoded_secret(secret.substr(prefix.size())) : std::nullopt;
    const os::Digest digest = os::hmac_sha256(decoded.value_or(std::string(secret)),
                                              message.id + '.' + std::to_string(timestamp_s) + '.' + message.body);
    return "v1," + to_base64(std::string(digest.begin(), digest.end()));
}

WebhookSender::WebhookSender(const Connection& connection)
    : connection_(connection), client_(connection.address(), connection.ca_file) {
    CHECK(connection.kind == Kind::webhook);
}

Status WebhookSender::send(WebhookMessage message, std::int64_t now_ms) {
    const Url& url = connection_.parts;
    HttpRequest request{"POST", (url.path.empty() ? "/" : url.path) + (url.query.empty() ? "" : "?" + url.query),
                        message.headers};
    request.headers["Content-Type"] = "application/json";
    request.headers["webhook-id"] = message.id;
    request.headers["webhook-timestamp"] = std::to_string(now_ms / 1000);
    if (!connection_.secret.empty())
        request.headers["webhook-signature"] = webhook_signature(connection_.secret, message, now_ms / 1000);
    request.body = std::move(message.body);
    retry_after_ms_ = 0;
    const HttpResponse response = TRY(client_.send(std::move(request)));
    if (response.is_success()) return {};
    retry_after_ms_ = retry_pause_ms(response.retry_after, now_ms);
    const int status = response.status;
    std::string detail = connection_.address() + " answered " + std::to_string(status);
    if (status >= 300 && status < 400)
        detail += ", and redirects are not followed";
    else if (!response.body.empty())
        detail += ": " + printable(connection_.without_secrets(response.body).substr(0, 200));
    const Errc code = status == 400 || status == 422   ? Errc::invalid_argument
                      : status == 413                  ? Errc::too_large
                      : status == 401 || status == 403 ? Errc::unauthorised
                                                       : Errc::io;
    return Error{code, std::move(detail)};
}

}  // namespace weir::connection
