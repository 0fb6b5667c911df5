#include "connection/webhook.h"

#include "base/ascii.h"
#include "base/check.h"
#include "base/encodings.h"
#include "base/text.h"
#include "os/clock.h"
#include "os/hmac.h"
#include "record/json_string.h"
#include "record/json_syntax.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

namespace weir::connection {
namespace {

// Unlike bytes_of_base64(), it takes only the standard alphabet, and ignores bits that are left over.
std::optional<std::string> decoded_secret(std::string_view text) {
    std::string key;
    if (!append_from_base64(key, text.substr(0, text.find_last_not_of('=') + 1))) return std::nullopt;
    return key;
}

// Returns the key of the second signature, which only a secret in base64 has.
std::optional<std::string> second_key(std::string_view secret) {
    constexpr std::size_t unpadded_size_min = 32;  // the standard's shortest key; a shorter word is only a password
    if (secret.empty() || (secret.size() % 4 != 0 && secret.size() < unpadded_size_min)) return std::nullopt;
    return decoded_secret(secret);  // whsec_ is not base64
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

Status check_oauth_client(const Connection& webhook) {
    const OAuthClient& client = webhook.oauth;
    if (client == OAuthClient() && webhook.client_secret_file.empty()) return {};
    if (client.token_url.empty() || client.id.empty() || webhook.client_secret_file.empty())
        return Error{Errc::invalid_argument, "OAuth2 needs all of token_url, client_id and client_secret_file"};
    if (const auto server = make_connection("", client.token_url); !server || server.value().kind != Kind::webhook)
        return Error{Errc::invalid_argument, "token_url must be an address such as https://login.example/oauth/token"};
    for (const std::string& header : webhook.headers)
        if (lower_ascii(header).starts_with("authorization:"))
            return Error{Errc::invalid_argument, "OAuth2 sets the header Authorization; remove it from headers"};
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

std::string path_with_segments(std::string_view own, std::string_view segments) {
    std::string path;
    for (const std::string_view name : placeholders_in(own)) {
        if (segments.empty()) break;
        const std::string_view segment = segments.substr(0, segments.find('/', 1));
        const auto before = static_cast<std::size_t>(name.data() - own.data()) - 1;
        append_all(path, own.substr(0, before), segment.substr(1));
        own.remove_prefix(before + name.size() + 2);
        segments.remove_prefix(segment.size());
    }
    path += own;
    if (!segments.empty() && path.ends_with('/')) path.pop_back();
    return path.append(segments);
}

}  // namespace

std::vector<std::string_view> placeholders_in(std::string_view part) {
    constexpr std::string_view letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-";
    std::vector<std::string_view> names;
    for (std::size_t at = part.find('{'); at != std::string_view::npos; at = part.find('{', at + 1)) {
        const std::size_t end = part.find_first_not_of(letters, at + 1);
        if (end != std::string_view::npos && end > at + 1 && part[end] == '}')
            names.push_back(part.substr(at + 1, end - at - 1));
    }
    return names;
}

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
                             "alert_body has an unknown placeholder; there are text, short_text, id, alert, object, "
                             "state, action, since, at, node, message and rows, and with token_file also token"};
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

void add_own_headers(HttpRequest& request, const Connection& connection) {
    for (const std::string& header : connection.headers)
        add_header(request, header, connection.token);
}

Status check_webhook_settings(const Connection& webhook) {
    for (const std::string& header : webhook.headers)
        TRY(check_header(header, webhook));
    TRY(check_oauth_client(webhook));
    if (webhook.alert_body.empty()) return {};
    std::map<std::string, std::string> samples{{"object", "null"}, {"rows", "[]"}};
    for (const char* name :
         {"text", "short_text", "id", "alert", "state", "action", "since", "at", "node", "message", "url"})
        samples[name] = "\"x\"";
    if (record::is_json(TRY(fill_alert_body(webhook, std::move(samples))))) return {};
    return Error{Errc::invalid_argument, "alert_body must be JSON once its placeholders are filled in"};
}

std::string webhook_signature(std::string_view secret, const WebhookMessage& message, std::int64_t timestamp_s) {
    constexpr std::string_view prefix = "whsec_";
    const auto signed_with = [text = concat(message.id, '.', timestamp_s, '.', message.body)](const std::string& key) {
        const os::Digest digest = os::hmac_sha256(key, text);
        return "v1," + to_base64(std::string(digest.begin(), digest.end()));
    };
    const std::string plain(secret);
    if (secret.starts_with(prefix)) return signed_with(decoded_secret(secret.substr(prefix.size())).value_or(plain));
    const std::optional<std::string> decoded = second_key(secret);
    return decoded ? concat(signed_with(plain), ' ', signed_with(*decoded)) : signed_with(plain);
}

WebhookSender::WebhookSender(const Connection& connection, OnRetry on_retry, int timeout_s)
    : connection_(connection),
      tokens_(connection.oauth, connection),
      client_(connection.address(), connection.ca_file,
              {.uses_proxy = connection.uses_environment,
               .on_retry = std::move(on_retry),
               .transfer_s = timeout_s,
               .outbound = connection.outbound}) {
    CHECK(connection.kind == Kind::webhook);
}

Result<HttpResponse> WebhookSender::exchange(const WebhookMessage& message,
                                             std::function<Status(std::string_view)> on_body) {
    const Url& url = connection_.parts;
    const std::string path = path_with_segments(url.path.empty() ? "/" : url.path, message.path);
    const std::string query = concat(url.query, url.query.empty() || message.query.empty() ? "" : "&", message.query);
    HttpRequest request{message.method, concat(path, query.empty() ? "" : "?", query), message.headers, message.body};
    request.takes_malformed = true;  // the receiver has handled the message, and would get it again and again
    bool has_passed_on = false;
    if (on_body) {
        request.on_body = [&](std::string_view piece) {
            has_passed_on = true;
            return on_body(piece);
        };
    }
    if (!message.body.empty()) request.headers["Content-Type"] = "application/json";
    add_own_headers(request, connection_);
    request.headers["webhook-id"] = message.id;
    request.on_attempt = [&](HttpHeaders& headers) -> Status {
        if (has_passed_on) return make_error(Errc::io, connection_.address(), " did not finish its answer");
        sent_token_ = shared_token_.empty() ? TRY(tokens_.token()) : shared_token_;
        if (!sent_token_.empty()) headers["Authorization"] = "Bearer " + sent_token_;
        const std::int64_t now_s = os::RealClock().wall_ms() / 1000;
        headers["webhook-timestamp"] = std::to_string(now_s);
        if (connection_.secret.empty()) return Status();
        const std::string all = webhook_signature(connection_.secret, message, now_s);
        headers["webhook-signature"] = connection_.signs_twice ? all : all.substr(0, all.find(' '));
        return Status();
    };
    request.explain = [this](const HttpResponse& response) { return explain(response); };
    return client_.send(std::move(request));
}

Status WebhookSender::send(const WebhookMessage& message) {
    status_ = 0;
    retry_after_ms_ = 0;
    const HttpResponse response = TRY(exchange(message));
    status_ = response.status;
    if (status_ == 401) tokens_.forget(sent_token_);
    if (response.is_success()) return {};
    Error failure = explain(response);
    if (failure.code == Errc::already_exists) return {};
    retry_after_ms_ = response.retry_after_ms;
    return failure;
}

Status WebhookSender::send_rows(const WebhookMessage& message) {
    Status sent = send(message);
    if (sent || sent.error().code != Errc::invalid_argument || !connection_.batches) return sent;
    const Status probed = send({message.id + "-probe", "[]", {{"weir-sink", message.headers.at("weir-sink")}}});
    if (probed) return sent;
    if (probed.error().code == Errc::overloaded) return probed.error();
    if (probed.error().code != Errc::invalid_argument) return Error{Errc::io, probed.error().detail};
    return make_error(Errc::forbidden, sent.error().detail, "; it also refuses an empty batch");
}

Error WebhookSender::explain(const HttpResponse& response) const {
    const int status = response.status;
    std::string detail = concat(connection_.address(), " answered ", status);
    if (status >= 300 && status < 400)
        detail += ", and redirects are not followed";
    else if (!response.body.empty())
        detail +=
            ": " + printable(connection_.without_secrets(without_texts(response.body, {sent_token_})).substr(0, 200));
    if ((status == 401 || status == 403) && connection_.signs_twice && second_key(connection_.secret))
        detail += ". If the receiver expects only one signature, set second_signature = false in the connection";
    if (status == 409)
        detail += ". If that means that the receiver has the message already, set delivered = [409] in the connection";
    if (status == 410)
        detail +=
            ". The receiver says that this address is gone for good. Nothing is skipped, so it is still tried: "
            "change the connection's url, or drop what sends to it";
    const Errc code = std::ranges::count(connection_.delivered, status) > 0 ? Errc::already_exists
                      : status == 429 || response.retry_after_ms > 0        ? Errc::overloaded
                      : status == 400 || status == 422                      ? Errc::invalid_argument
                      : status == 413                                       ? Errc::too_large
                      : status == 401 || status == 403                      ? Errc::unauthorised
                                                                            : Errc::io;
    return {code, std::move(detail)};
}

}  // namespace weir::connection
