#include "connection/oauth.h"

#include "base/encodings.h"
#include "base/json_cursor.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "base/text.h"
#include "base/utf8.h"
#include "os/address.h"
#include "os/clock.h"

#include <algorithm>
#include <utility>

namespace weir::connection {
namespace {

constexpr std::size_t token_answer_bytes_max = 64 * limits::kib, token_error_bytes_max = 300;
constexpr std::int64_t token_s_default = 3'600, token_s_max = 86'400;

// Returns a string or a number of a JSON object, or "".
std::string scalar_member(std::string_view object, std::string_view wanted) {
    JsonCursor json(object);
    for (bool has_more = json.take('{'); has_more; has_more = json.take(',')) {
        if (json.name() == wanted) return json.peek() == 'n' ? "" : std::string(json.scalar().value_or(""));
        json.skip();
    }
    return {};
}

std::string basic_credentials(const OAuthClient& client) {
    return to_base64(concat(percent_encoded(client.id), ':', percent_encoded(client.secret)));
}

}  // namespace

AccessTokens::AccessTokens(OAuthClient client, const Connection& via, OnRetry on_retry, HttpHeaders headers)
    : client_(std::move(client)), headers_(std::move(headers)) {
    if (client_.id.empty()) return;
    // The first request fails if the address is not valid.
    const HttpUrl url = parse_http_url(client_.token_url).value_or(HttpUrl{false, {}, "token_url", "/"});
    path_ = url.target;
    http_.emplace(url.origin, via.ca_file, HttpOptions{via.uses_environment, std::move(on_retry)});
}

Result<HttpResponse> AccessTokens::ask(bool uses_basic) {
    HttpRequest request{"POST", path_, headers_, "grant_type=client_credentials"};
    request.headers["Content-Type"] = "application/x-www-form-urlencoded";
    if (uses_basic)
        request.headers["Authorization"] = "Basic " + basic_credentials(client_);
    else
        append_all(request.body, "&client_id=", percent_encoded(client_.id),
                   "&client_secret=", percent_encoded(client_.secret));
    if (!client_.scope.empty()) append_all(request.body, "&scope=", percent_encoded(client_.scope));
    std::string body;
    request.on_attempt = [&body](HttpHeaders&) {
        body.clear();
        return Status();
    };
    request.on_body = [&body](std::string_view piece) {
        body += piece;
        return body.size() <= token_answer_bytes_max ? Status() : Error{Errc::io, "its answer is larger than 64 KiB"};
    };
    Result<HttpResponse> response = http_->send(std::move(request));
    if (!response) return Error{Errc::io, "the OAuth2 server gave no token: " + response.error().detail};
    if (response.value().is_success()) response.value().body = std::move(body);
    return response;
}

Result<std::string> AccessTokens::token() {
    const std::int64_t now_us = os::RealClock().elapsed_us();
    if (!http_ || (!token_.empty() && now_us < renew_us_)) return token_;
    HttpResponse response = TRY(ask(uses_basic_));
    if (response.status == 400 || response.status == 401) {
        if (Result<HttpResponse> other = ask(!uses_basic_); other && other.value().is_success()) {
            uses_basic_ = !uses_basic_;
            response = std::move(other).value();
        }
    }
    if (!response.is_success()) {
        std::string why = scalar_member(response.body, "error_description");
        if (why.empty()) why = scalar_member(response.body, "error");
        why = without_texts(why.empty() ? response.body : why, {client_.secret});
        return make_error(Errc::io, "the OAuth2 server answered ", response.status, ": ",
                          printable(cut_utf8(why, token_error_bytes_max)));
    }
    std::string given = scalar_member(response.body, "access_token");
    if (given.empty() || !os::is_host_text(given))
        return Error{Errc::io, "the OAuth2 server gave no access_token that is one word of ASCII; check token_url"};
    const auto life_s = number_from<std::int64_t>(scalar_member(response.body, "expires_in"));
    renew_us_ = now_us + std::clamp<std::int64_t>(life_s.value_or(token_s_default), 0, token_s_max) * 1'000'000 / 2;
    return token_ = std::move(given);
}

void AccessTokens::forget(const std::string& refused) {
    if (refused == token_) token_.clear();
}

void AccessTokens::cancel() {
    if (http_) http_->cancel();
}

}  // namespace weir::connection
