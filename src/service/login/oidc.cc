#include "login/oidc.h"

#include "base/encodings.h"
#include "base/json.h"
#include "base/text.h"
#include "base/utf8.h"
#include "connection/http_client.h"
#include "os/address.h"
#include "os/signature.h"

#include <algorithm>
#include <initializer_list>
#include <utility>
#include <vector>

namespace weir::login {
namespace {

constexpr std::size_t document_bytes_max = 1 << 20;
constexpr double clock_skew_s = 60;
constexpr std::size_t groups_shown_max = 20;

// The provider's documents are never copied or printed, because both recurse.
const Json& member_of(const Json& object, const std::string& name) {
    static const Json absent;
    const auto at = object.find(name);
    return at == object.end() ? absent : *at;
}

std::string text_of(const Json& object, const std::string& name) {
    const Json& value = member_of(object, name);
    return value.is_string() ? value.get<std::string>() : std::string();
}

// `list` may also be a single string.
bool lists(const Json& list, const std::string& wanted) {
    const auto is_it = [&](const Json& one) { return one.is_string() && one.get_ref<const std::string&>() == wanted; };
    return list.is_array() ? std::any_of(list.begin(), list.end(), is_it) : is_it(list);
}

std::string quoted_text(std::string_view text) {
    return '"' + printable(cut_utf8(text, 200)) + '"';
}

std::string form_of(std::initializer_list<std::pair<const char*, std::string_view>> fields) {
    std::string form;
    for (const auto& [name, value] : fields)
        form += concat(form.empty() ? "" : "&", name, '=', percent_encoded(value));
    return form;
}

std::size_t path_begin(std::string_view url) {
    return std::min(url.find_first_of("/?", url.find("://") + 3), url.size());
}

Error unsafe_url(std::string_view url) {
    return {Errc::io, "the provider names the endpoint " + quoted_text(url) + ", which is not an https URL"};
}

Result<Json> fetch(const auth::Provider& provider, const std::string& url,
                   connection::HttpRequest request = {"GET", ""}) {
    if (!is_safe_url(url)) return unsafe_url(url);
    const std::size_t path = path_begin(url);
    request.target = (url[path] == '/' ? "" : "/") + url.substr(path);
    request.headers["Accept"] = "application/json";
    const bool request_is_post = request.method == "POST";
    std::string body;
    request.on_body = [&](std::string_view piece) -> Status {
        if (body.size() + piece.size() > document_bytes_max)
            return make_error(Errc::io, url, " answers more than 1 MiB");
        body += piece;
        return {};
    };
    const auto response = TRY(connection::HttpClient(url.substr(0, path), provider.ca_file).send(std::move(request)));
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

// RFC 7515 and 7518. The algorithm must fit the key, so `none` and HS256 never pass.
bool has_signed(const Json& key, const Json& header, std::string_view message, std::string_view signature) {
    const std::string algorithm = text_of(header, "alg"), type = text_of(key, "kty");
    if (header.contains("kid") && text_of(key, "kid") != text_of(header, "kid")) return false;
    if (key.contains("use") && text_of(key, "use") != "sig") return false;
    if (key.contains("alg") && text_of(key, "alg") != algorithm) return false;
    const auto number = [&key](const char* name) { return bytes_of_base64(text_of(key, name)).value_or(""); };
    if (type == "RSA" && (algorithm.starts_with("RS") || algorithm.starts_with("PS"))) {
        for (const os::Hash hash : {os::Hash::sha256, os::Hash::sha384, os::Hash::sha512})
            if (os::hash_name(hash) == "SHA-" + algorithm.substr(2))
                return os::is_signed_by_rsa(number("n"), number("e"), hash, algorithm[0] == 'P', message, signature);
    }
    return type == "EC" && algorithm == "ES256" && text_of(key, "crv") == "P-256" &&
           os::is_signed_by_p256(number("x"), number("y"), message, signature);
}

Error wrong_token(const std::string& why) {
    return {Errc::unauthorised, "the provider's ID token " + why};
}

Result<Json> signed_claims(std::string_view token, const Json& key_set) {
    if (std::ranges::count(token, '.') != 2) return wrong_token("is missing, or is not a signed JWT");
    const std::size_t first = token.find('.'), second = token.rfind('.');
    const auto part = [token](std::size_t from, std::size_t to) {
        return bytes_of_base64(token.substr(from, to - from)).value_or("");
    };
    const Json header = json_or_null<Json>(part(0, first));
    const std::string signature = part(second + 1, token.size());
    const Json& keys = member_of(key_set, "keys");
    const auto is_signer = [&](const Json& key) { return has_signed(key, header, token.substr(0, second), signature); };
    if (header.contains("crit") || !keys.is_array() || std::none_of(keys.begin(), keys.end(), is_signer))
        return wrong_token(
            "has no valid signature by one of its keys (RS256, RS384, RS512, PS256, PS384, PS512 or ES256)");
    return json_or_null<Json>(part(first + 1, second));
}

// OpenID Connect Core, 3.1.3.7.
Status check_claims(const auth::Provider& provider, const Attempt& attempt, const Json& claims, std::int64_t now_ms) {
    if (text_of(claims, "iss") != provider.issuer) return wrong_token("is from another issuer");
    if (!lists(member_of(claims, "aud"), provider.client_id) ||
        (claims.contains("azp") && text_of(claims, "azp") != provider.client_id))
        return wrong_token("is for another audience");
    const Json &expires = member_of(claims, "exp"), &begins = member_of(claims, "nbf");
    const double now_s = static_cast<double>(now_ms) / 1000;
    if (!expires.is_number() || expires.get<double>() + clock_skew_s <= now_s)
        return wrong_token("has expired; compare the clocks of the provider and this server");
    if (begins.is_number() && begins.get<double>() - clock_skew_s > now_s)
        return wrong_token("is not valid yet; compare the clocks of the provider and this server");
    if (text_of(claims, "nonce") != attempt.nonce()) return wrong_token("has the nonce of another login");
    const std::string subject = text_of(claims, "sub");
    if (subject.empty() || subject.size() > 255 ||
        !std::ranges::all_of(subject, [](char c) { return c >= ' ' && c <= '~'; }))
        return wrong_token("has no subject of 1 to 255 ASCII characters");
    return {};
}

// Returns the claim of this name, or else the value at this path of names with dots between them; null if neither
// exists. A name may have dots itself, so the longest one that exists is taken at each step.
const Json& claim_at(const Json& claims, std::string path) {
    for (const Json* object = &claims;;) {
        if (object->contains(path)) return member_of(*object, path);
        std::size_t dot = path.rfind('.');
        while (dot != std::string::npos && dot > 0 && !member_of(*object, path.substr(0, dot)).is_object())
            dot = path.rfind('.', dot - 1);
        if (dot == std::string::npos || dot == 0) return member_of(*object, path);
        object = &member_of(*object, path.substr(0, dot));
        path.erase(0, dot + 1);
    }
}

// The claim is one name, a list of names, or an object with a member for each.
std::vector<std::string> groups_in(const Json& claim) {
    std::vector<std::string> names;
    for (auto at = claim.begin(); at != claim.end(); ++at) {
        if (claim.is_object() && (at->is_boolean() ? at->get<bool>() : !at->is_null())) names.push_back(at.key());
        if (!claim.is_object() && at->is_string()) names.push_back(at->get<std::string>());
    }
    return names;
}

// Whether the provider says that it has not checked a claim such as `email`. Some send the flag as a string.
bool is_unverified(const Json& claims, const std::string& name) {
    const Json& flag = member_of(claims, name + "_verified");
    return flag.is_boolean() ? !flag.get<bool>() : flag.is_string() && flag.get_ref<const std::string&>() != "true";
}

// Entra ID sends one of these in place of a list that is too long.
bool has_group_overage(const Json& claims, const std::string& name) {
    return member_of(claims, "_claim_names").contains(name) || (name == "groups" && claims.contains("hasgroups"));
}

// `more`: the answer of UserInfo, or null.
Result<auth::ApiKey> group_of(const auth::Provider& provider, const std::string& user, const Json& token,
                              const Json& more) {
    const std::string& name = provider.groups_claim;
    const auto refuse = [&user](const auto&... why) {
        return make_error(Errc::forbidden, user, " is in no group that may use this server: ", why...);
    };
    if (is_unverified(token, name) || is_unverified(more, name))
        return refuse("the provider has not verified the claim ", quoted_text(name), " (", name, "_verified is false)");
    const Json& claim = claim_at(more.is_null() ? token : more, name);
    if (claim.is_null() && has_group_overage(token, name))
        return refuse(
            "the user has too many groups for a token, so the provider sent none (group overage). An admin "
            "can send only the groups that are assigned to the application, or use app roles");
    if (claim.is_null())
        return refuse("the claim ", quoted_text(name),
                      " (auth.oidc.groups_claim) is missing from the ID token and UserInfo. The user has no group, or "
                      "the provider is not set up to send it; see the recipes under Single sign-on in the manual");
    const std::vector<std::string> came = groups_in(claim);
    for (const auth::ApiKey& group : provider.groups)
        if (std::ranges::count(came, group.name) > 0) return group;
    if (came.empty()) return refuse("the claim ", quoted_text(name), " names no group");
    std::string list;
    for (std::size_t i = 0; i < std::min(came.size(), groups_shown_max); ++i)
        list += (i == 0 ? "" : ", ") + quoted_text(came[i]);
    if (came.size() > groups_shown_max) list += concat(" and ", came.size() - groups_shown_max, " more");
    return refuse("the provider sent ", list, ", and auth.oidc.groups must name one of them exactly");
}

}  // namespace

Error provider_refusal(std::string_view error, std::string_view description) {
    const bool is_about_client = error == "invalid_client" || error == "unauthorized_client";
    return make_error(Errc::unauthorised, "the provider refuses with ", quoted_text(error),
                      description.empty() ? "" : ": " + quoted_text(description),
                      is_about_client ? "; check auth.oidc.client_id and auth.oidc.client_secret_file" : "");
}

bool is_safe_url(std::string_view url) {
    if (!std::ranges::all_of(url, [](char c) { return c > ' ' && c <= '~' && c != '#' && c != '\\'; })) return false;
    const bool is_https = url.starts_with("https://");
    if (!is_https && !url.starts_with("http://")) return false;
    const std::string authority(url.substr(0, path_begin(url)).substr(is_https ? 8 : 7));
    auto address = os::parse_host_port(authority);
    if (!address) address = os::parse_host_port(authority + ":443");
    return address && os::is_host_text(address.value().host) && (is_https || os::is_loopback(address.value().host));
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

// OpenID Connect RP-Initiated Logout 1.0. No ID token is kept as a hint, so the provider asks the user to confirm.
Result<std::string> logout_url(const auth::Provider& provider) {
    const std::string url = text_of(TRY(discover(provider)), "end_session_endpoint");
    if (url.empty()) return url;
    return with_query(url, form_of({{"client_id", provider.client_id}}));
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
    return SignedIn{concat(oidc_prefix, subject), user, group_of(provider, user, claims, more)};
}

}  // namespace weir::login
