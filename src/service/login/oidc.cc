#include "login/oidc.h"

#include "base/encodings.h"
#include "base/json.h"
#include "base/text.h"
#include "base/utf8.h"
#include "connection/http_client.h"
#include "connection/url.h"
#include "login/detail/id_token.h"
#include "os/address.h"

#include <algorithm>
#include <initializer_list>
#include <optional>
#include <utility>
#include <vector>

namespace weir::login {
namespace {

constexpr std::size_t document_bytes_max = 1 << 20;

std::string form_of(std::initializer_list<std::pair<const char*, std::string_view>> fields) {
    std::string form;
    for (const auto& [name, value] : fields)
        form += concat(form.empty() ? "" : "&", name, '=', percent_encoded(value));
    return form;
}

std::optional<connection::HttpUrl> safe_url(std::string_view text) {
    std::optional<connection::HttpUrl> url = connection::parse_http_url(text);
    const bool is_plain = text.find_first_of("#\\") == std::string_view::npos;
    return url && is_plain && (url->is_tls || os::is_loopback(url->server.host)) ? url : std::nullopt;
}

Error unsafe_url(std::string_view url) {
    return {Errc::io, "the provider names the endpoint " + quoted_text(url) + ", which is not an https URL"};
}

Result<Json> fetch(const auth::Provider& provider, const std::string& url,
                   connection::HttpRequest request = {"GET", ""}) {
    const std::optional<connection::HttpUrl> parsed = safe_url(url);
    if (!parsed) return unsafe_url(url);
    request.target = parsed->target;
    request.headers["Accept"] = "application/json";
    const bool request_is_post = request.method == "POST";
    std::string body;
    request.on_body = [&](std::string_view piece) -> Status {
        if (body.size() + piece.size() > document_bytes_max)
            return make_error(Errc::io, url, " answers more than 1 MiB");
        body += piece;
        return {};
    };
    connection::HttpClient client(parsed->origin, provider.ca_file,
                                  {.uses_proxy = !os::is_loopback(parsed->server.host)});
    const connection::HttpResponse response = TRY(client.send(std::move(request)));
    if (!response.is_success()) {
        const Json refusal = json_or_null<Json>(response.body);
        if (request_is_post && !text_of(refusal, "error").empty())
            return provider_refusal(text_of(refusal, "error"), text_of(refusal, "error_description"));
        return make_error(Errc::io, url, " answers HTTP ", response.status);
    }
    Json json = json_or_null<Json>(body);
    if (!json.is_object()) return make_error(Errc::io, url, " does not answer with a JSON object");
    return json;
}

Result<Json> discover(const auth::Provider& provider) {
    const std::string& issuer = provider.issuer;
    Result<Json> found =
        fetch(provider, issuer + (issuer.ends_with('/') ? "" : "/") + ".well-known/openid-configuration");
    if (!found) {
        const bool has_old_prefix = issuer.find("/auth/realms/") != std::string::npos;
        return make_error(Errc::io, "the provider of auth.oidc.issuer cannot be used: ", found.error().detail,
                          has_old_prefix ? "; since version 17, Keycloak's issuer has no /auth by default" : "");
    }
    if (text_of(found.value(), "issuer") != issuer)
        return make_error(Errc::io, "the provider calls itself ", quoted_text(text_of(found.value(), "issuer")),
                          "; auth.oidc.issuer must be exactly that");
    return found;
}

Result<std::string> with_query(const std::string& url, const std::string& query) {
    if (!is_safe_url(url)) return unsafe_url(url);
    return url + (url.find('?') == std::string::npos ? '?' : '&') + query;
}

Result<Json> fetch_tokens(const auth::Provider& provider, const Json& endpoints, const Attempt& attempt,
                          std::string_view code) {
    connection::HttpRequest request{"POST", "", {{"Content-Type", "application/x-www-form-urlencoded"}}};
    request.body = form_of({{"grant_type", "authorization_code"},
                            {"code", code},
                            {"redirect_uri", attempt.redirect_uri},
                            {"code_verifier", attempt.verifier()}});
    const Json& methods = member_of(endpoints, "token_endpoint_auth_methods_supported");
    if (provider.secret.empty())
        request.body += '&' + form_of({{"client_id", provider.client_id}});
    else if (methods.is_array() && !lists(methods, "client_secret_basic"))
        request.body += '&' + form_of({{"client_id", provider.client_id}, {"client_secret", provider.secret}});
    else
        request.headers["Authorization"] =
            "Basic " + to_base64(percent_encoded(provider.client_id) + ':' + percent_encoded(provider.secret));
    return fetch(provider, text_of(endpoints, "token_endpoint"), std::move(request));
}

}  // namespace

std::string Attempt::redirect_path() const {
    return connection::parse_http_url(redirect_uri).value_or(connection::HttpUrl()).target;
}

Error provider_refusal(std::string_view error, std::string_view description) {
    const bool is_about_client = error == "invalid_client" || error == "unauthorized_client";
    return make_error(Errc::unauthorised, "the provider refuses with ", quoted_text(error),
                      description.empty() ? "" : ": " + quoted_text(description),
                      is_about_client ? "; check auth.oidc.client_id and auth.oidc.client_secret_file" : "");
}

bool is_safe_url(std::string_view url) {
    return safe_url(url).has_value();
}

Result<std::string> authorization_url(const auth::Provider& provider, const Attempt& attempt, bool asks_again) {
    const std::string url = text_of(TRY(discover(provider)), "authorization_endpoint");
    const os::Digest digest = os::Sha256().of(attempt.verifier());
    std::string challenge = to_base64(std::string(digest.begin(), digest.end())), scope = "openid";
    std::erase(challenge, '=');
    std::ranges::replace(challenge, '+', '-');
    std::ranges::replace(challenge, '/', '_');
    for (const std::string& one : provider.scopes)
        if (one != "openid") scope += ' ' + one;
    const std::string query = form_of({{"response_type", "code"},
                                       {"client_id", provider.client_id},
                                       {"redirect_uri", attempt.redirect_uri},
                                       {"scope", scope},
                                       {"state", attempt.state()},
                                       {"nonce", attempt.nonce()},
                                       {"code_challenge", challenge},
                                       {"code_challenge_method", "S256"}});
    // Google does not document `login`. Its account chooser at least lets another user sign in.
    const char* prompt = provider.issuer == "https://accounts.google.com" ? "select_account" : "login";
    return with_query(url, asks_again ? concat(query, "&prompt=", prompt) : query);
}

// OpenID Connect RP-Initiated Logout 1.0. Okta requires the hint. Others ask the user to confirm without it.
Result<std::string> logout_url(const auth::Provider& provider, std::string_view id_token) {
    const std::string url = text_of(TRY(discover(provider)), "end_session_endpoint");
    if (url.empty()) return url;
    const std::string hint = id_token.empty() ? "" : '&' + form_of({{"id_token_hint", id_token}});
    return with_query(url, form_of({{"client_id", provider.client_id}}) + hint);
}

Result<SignedIn> redeem(const auth::Provider& provider, const Attempt& attempt, std::string_view code,
                        std::int64_t now_ms) {
    const Json endpoints = TRY(discover(provider));
    const Json tokens = TRY(fetch_tokens(provider, endpoints, attempt, code));
    const Json key_set = TRY(fetch(provider, text_of(endpoints, "jwks_uri")));
    const Json claims = TRY(signed_claims(text_of(tokens, "id_token"), key_set));
    TRY(check_claims(provider, attempt, claims, now_ms));
    const std::string subject = text_of(claims, "sub");
    // In the code flow, a provider may keep everything but the subject out of the token.
    Json more;
    if (claim_at(claims, provider.groups_claim).is_null() && !has_group_overage(claims, provider.groups_claim) &&
        endpoints.contains("userinfo_endpoint")) {
        const std::string bearer = "Bearer " + printable(text_of(tokens, "access_token"));
        more = TRY(fetch(provider, text_of(endpoints, "userinfo_endpoint"), {"GET", "", {{"Authorization", bearer}}}));
        if (text_of(more, "sub") != subject) return wrong_token("is about another user than its UserInfo");
    }
    std::string user = subject;
    for (const char* name : {"name", "email", "preferred_username"}) {
        const std::string text = text_of(more.contains(name) ? more : claims, name);
        if (!text.empty() && !is_unverified(claims, name) && !is_unverified(more, name))
            user = cut_utf8(printable(text), 256);
    }
    return SignedIn{concat(oidc_prefix, subject), user, group_of(provider, user, claims, more),
                    text_of(tokens, "id_token")};
}

}  // namespace weir::login
