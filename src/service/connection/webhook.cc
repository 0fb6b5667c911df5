#include "connection/webhook.h"

#include "base/ascii.h"
#include "base/check.h"
#include "base/encodings.h"
#include "base/number_text.h"
#include "base/text.h"
#include "os/hmac.h"
#include "record/json_string.h"
#include "record/json_syntax.h"
#include "record/time.h"

#include <algorithm>
#include <array>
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

constexpr std::string_view token_mark = "{{token}}";

std::string json_string_of(std::string_view text) {
    std::string json;
    record::append_json_string(text, json);
    return json;
}

Status check_header(const std::string& header, const Connection& webhook) {
    constexpr auto own = std::to_array<std::string_view>(
        {"host", "connection", "content-length", "content-encoding", "transfer-encoding", "expect"});
    const std::string name = lower_ascii(header.substr(0, header.find(':')));
    if (name.empty() || name.size() == header.size() ||
        name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.") != std::string::npos ||
        !std::ranges::all_of(header, [](char c) { return c >= ' ' && c <= '~'; }))
        return Error{Errc::invalid_argument, "each of headers must be \"Name: value\", in printable ASCII"};
    if (std::ranges::count(own, name) > 0 || name.starts_with("webhook-") || name.starts_with("weir-"))
        return make_error(Errc::invalid_argument, "headers cannot have ", name, ", which Weirhouse controls");
    for (std::size_t at = header.find("{{"); at != std::string::npos; at = header.find("{{", at + 1)) {
        if (header.compare(at, token_mark.size(), token_mark) != 0 || webhook.token_file.empty())
            return make_error(Errc::invalid_argument, "the header ", name,
                              " can only have the placeholder {{token}}, which needs token_file");
    }
    return {};
}

// It takes the place of a header with the same name.
void add_header(HttpRequest& request, const std::string& header, const std::string& token) {
    const std::string name = header.substr(0, header.find(':'));
    std::string value(trimmed(std::string_view(header).substr(name.size() + 1)));
    for (std::size_t at = value.find(token_mark); at != std::string::npos;
         at = value.find(token_mark, at + token.size()))
        value.replace(at, token_mark.size(), token);
    std::erase_if(request.headers, [&](const auto& one) { return lower_ascii(one.first) == lower_ascii(name); });
    request.headers[name] = std::move(value);
}

}  // namespace

Result<std::string> fill_alert_body(const Connection& webhook, std::map<std::string, std::string> values) {
    if (!webhook.token_file.empty()) values["token"] = json_string_of(webhook.token);
    std::string body;
    bool is_in_string = false;
    for (std::string_view rest = webhook.alert_body; !rest.empty();) {
        std::size_t size = rest.front() == '\\' ? 2 : 1;
        if (rest.starts_with("{{")) {
            size = std::min(rest.find("}}"), rest.size()) + 2;
            const auto found = values.find(std::string(trimmed(rest.substr(2, size - 4))));
            if (found == values.end())
                return Error{Errc::invalid_argument,
                             "alert_body has an unknown placeholder; there are text, id, alert, object, state, action, "
                             "since, at, node, message and rows, and with token_file also token"};
            const std::string& json = found->second;
            const std::string quoted = json.starts_with('"') ? json : json_string_of(json == "null" ? "" : json);
            body += is_in_string ? quoted.substr(1, quoted.size() - 2) : json;
        } else {
            if (rest.front() == '"') is_in_string = !is_in_string;
            body += rest.substr(0, size);
        }
        rest.remove_prefix(std::min(size, rest.size()));
    }
    return body;
}

Status check_webhook_settings(const Connection& webhook) {
    for (const std::string& header : webhook.headers)
        TRY(check_header(header, webhook));
    if (webhook.alert_body.empty()) return {};
    std::map<std::string, std::string> samples{{"object", "null"}, {"rows", "[]"}};
    for (const char* name : {"text", "id", "alert", "state", "action", "since", "at", "node", "message"})
        samples[name] = "\"x\"";
    if (record::is_json(TRY(fill_alert_body(webhook, std::move(samples))))) return {};
    return Error{Errc::invalid_argument, "alert_body must be JSON once its placeholders are filled in"};
}

std::string webhook_signature(std::string_view secret, const WebhookMessage& message, std::int64_t timestamp_s) {
    constexpr std::string_view prefix = "whsec_";
    const auto decoded = secret.starts_with(prefix) ? decoded_secret(secret.substr(prefix.size())) : std::nullopt;
    const os::Digest digest =
        os::hmac_sha256(decoded.value_or(std::string(secret)), concat(message.id, '.', timestamp_s, '.', message.body));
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
    for (const std::string& header : connection_.headers)
        add_header(request, header, connection_.token);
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
    std::string detail = concat(connection_.address(), " answered ", status);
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
