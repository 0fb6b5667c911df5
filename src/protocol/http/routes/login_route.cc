// /login trades an API key for a cookie, and /sso a sign-in at the provider (login/oidc.h).
#include "base/encodings.h"
#include "base/json_text.h"
#include "base/text.h"
#include "http/detail/browser.h"
#include "http/detail/call.h"
#include "login/keyring.h"
#include "login/oidc.h"

#include <algorithm>
#include <string>

namespace weir::http {
namespace {

constexpr std::int64_t attempt_s = 600;
constexpr std::size_t return_path_bytes_max = 2000;  // a cookie has 4 KiB

std::string set_cookie(const Call& call, std::string_view name, const std::string& value, std::int64_t seconds,
                       bool is_https) {
    const std::string port = call.host.substr(call.host.find_last_not_of("0123456789") + 1);
    const bool is_login = name == login_cookie;
    return concat("Set-Cookie: ", name, call.host.ends_with(':' + port) ? '_' + port : "", '=', value,
                  "; Max-Age=", seconds, "; HttpOnly; SameSite=", is_login ? "Strict" : "Lax",
                  is_https || call.rules->tls || call.origin.starts_with("https://") ? "; Secure\r\n" : "\r\n");
}

bool offers_sso(const RouteContext& context, const Call& call) {
    return context.options.keyring != nullptr && !call.rules->oidc.issuer.empty() && !call.rules->keys.empty();
}

Error not_own_page() {
    return {Errc::forbidden, "only this server's own page may log in and out"};
}

bool is_return_path(std::string_view path) {
    return path.starts_with('/') && path.size() <= return_path_bytes_max &&
           std::ranges::all_of(path, [](char c) { return c > ' ' && c <= '~'; });
}

// The attempt's cookie is three parts with `|` between them: its secret, the redirect URI, and the path to return to.
Result<Answer> finish_sso(const RouteContext& context, const Call& call, const Parameters& parameters) {
    if (!offers_sso(context, call)) return Error{Errc::not_found, "single sign-on is off; see [auth.oidc]"};
    login::Attempt attempt;
    std::string to;
    for (const std::string_view value : cookies_named(call.cookies, attempt_cookie)) {
        const std::size_t first = value.find('|'), second = value.rfind('|');
        if (first == second) continue;
        const login::Attempt one{std::string(value.substr(0, first)),
                                 percent_decoded(value.substr(first + 1, second - first - 1))};
        if (parameter(parameters, "state") != one.state()) continue;
        attempt = one;
        to = bytes_of_base64(value.substr(second + 1)).value_or("");
    }
    if (attempt.secret.empty() || !is_return_path(to))
        return Error{Errc::unauthorised,
                     "its state is not that of a login that began in this browser in the last 10 minutes"};
    const auth::Provider& provider = call.rules->oidc;
    if (parameter(parameters, "iss").value_or(provider.issuer) != provider.issuer)
        return Error{Errc::unauthorised, "the answer is from another issuer"};
    if (const auto error = parameter(parameters, "error"))
        return make_error(Errc::unauthorised, "the provider says ", printable(error->substr(0, 100)));
    const login::SignedIn user = TRY(
        login::redeem(provider, attempt, parameter(parameters, "code").value_or(""), context.parts.clock.wall_ms()));
    const std::string token = TRY(context.options.keyring->log_in(user.login));
    auth::Activity& activity = context.statements.auth.activity();
    activity.note_change(
        {call.caller.peer, user.login.caller, user.group.role}, "login", user.login.user,
        concat("single sign-on as ", auth::role_name(user.group.role), ", by the group ", user.group.name));
    activity.store();
    const bool is_https = attempt.redirect_uri.starts_with("https://");
    return Answer{.status = 303,
                  .content_type = "text/plain",
                  .headers = concat("Location: .", to, "\r\n",
                                    set_cookie(call, login_cookie, token, login::login_ms / 1000, is_https),
                                    set_cookie(call, attempt_cookie, "", 0, is_https))};
}

}  // namespace

Result<Answer> handle_login_ways(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    return json_answer({{"single_sign_on", offers_sso(context, call)}});
}

Result<Answer> handle_log_in(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    const auto key = std::ranges::find(call.rules->keys, call.caller.name, &auth::ApiKey::name);
    // A login that could make another would never end.
    if (context.options.keyring == nullptr || key == call.rules->keys.end() || call.caller.login)
        return bad_input("a login needs an API key in the header Authorization, on a server with keys");
    const std::string token = TRY(context.options.keyring->log_in({login::basis_of(*key), key->name, ""}));
    return Answer{.headers = set_cookie(call, login_cookie, token, login::login_ms / 1000, false), .body = "{}\n"};
}

Result<Answer> handle_log_out(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    if (!call.is_own_page) return not_own_page();
    auth::Activity& activity = context.statements.auth.activity();
    for (const auth::Login* login : logins_in(call.cookies, *call.rules)) {
        TRY(context.options.keyring->log_out(login->token));
        activity.note_change({call.caller.peer, login->key.name, login->key.role}, "logout", login->user, "");
        activity.store();
    }
    return Answer{.headers = set_cookie(call, login_cookie, "", 0, false), .body = "{}\n"};
}

// Only the page knows the address that the browser uses: `base` is the path that a proxy puts in front.
Result<Answer> handle_begin_sso(const RouteContext& context, const Call& call, const Parameters& parameters, Reply&) {
    if (!offers_sso(context, call)) return Error{Errc::not_found, "single sign-on is off; see [auth.oidc]"};
    if (!call.is_own_page || !call.origin.starts_with("http")) return not_own_page();
    const std::string base(parameter(parameters, "base").value_or(""));
    if (!base.empty() && !is_plain_path(base)) return bad_input("base must be a path such as /weir");
    const std::string_view to = parameter(parameters, "to").value_or("");
    const login::Attempt attempt{os::random_secret(), call.origin + base + "/sso"};
    const auto url = login::authorization_url(call.rules->oidc, attempt);
    if (!url) return Error{url.error().code, "single sign-on is not available: " + url.error().detail};
    const std::string value =
        attempt.secret + '|' + percent_encoded(attempt.redirect_uri) + '|' + to_base64(is_return_path(to) ? to : "/");
    return Answer{.headers = set_cookie(call, attempt_cookie, value, attempt_s, false),
                  .body = json_object({{"url", url.value()}}) + '\n'};
}

// A person reads its errors, so they are plain text.
Result<Answer> handle_finish_sso(const RouteContext& context, const Call& call, const Parameters& parameters, Reply&) {
    Result<Answer> answer = finish_sso(context, call, parameters);
    if (answer) return answer;
    const Error& error = answer.error();
    context.statements.auth.note(error.code == Errc::forbidden ? auth::Failure::role : auth::Failure::wrong_key,
                                 call.caller, "single sign-on");
    return Answer{.status = problem_of(error).status,
                  .content_type = "text/plain; charset=utf-8",
                  .body = "The login failed: " + error.detail + ".\n\nGo back to try again.\n"};
}

}  // namespace weir::http
