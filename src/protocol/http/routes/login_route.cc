// /login trades an API key for a cookie, and /sso a sign-in at the provider (login/oidc.h).
#include "base/ascii.h"
#include "base/encodings.h"
#include "base/json_text.h"
#include "http/detail/browser.h"
#include "http/detail/call.h"
#include "login/keyring.h"
#include "login/oidc.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace weir::http {
namespace {

constexpr std::int64_t attempt_s = 3600;
constexpr std::size_t return_path_bytes_max = 2000;                 // a cookie has 4 KiB
constexpr std::size_t attempts_max = 8, attempts_bytes_max = 4096;  // of one browser; proxies limit the header Cookie

// How the browser's last single sign-on has ended: `in`, or `out` after a logout or a refusal. It gives no rights.
// Unlike the login's cookie, it also comes with the provider's redirect.
constexpr std::string_view outcome_cookie = "weir_last";
constexpr std::int64_t asks_again_s = 400 * 86'400;  // the longest that browsers keep a cookie

// The ID token of the last single sign-on, for the logout at the provider: its path, `|` and the token. It gives no
// rights here. It is large, so only /sso gets it.
constexpr std::string_view hint_cookie = "weir_hint";
constexpr std::size_t hint_and_path_bytes_max = 3000;  // by default, nginx refuses a response whose head has over 4 KiB
constexpr std::int64_t hint_after_logout_s = 600;

std::string cookie_name(const Call& call, std::string_view name) {
    const std::string port = call.host.substr(call.host.find_last_not_of("0123456789") + 1);
    return concat(name, call.host.ends_with(':' + port) ? '_' + port : "");
}

std::string set_cookie(const Call& call, const std::string& name, const std::string& value, std::int64_t seconds,
                       bool is_https = false, std::string_view path = {}) {
    return concat("Set-Cookie: ", name, '=', value, "; Max-Age=", seconds, path.empty() ? "" : "; Path=", path,
                  "; HttpOnly; SameSite=", name.starts_with(login_cookie) ? "Strict" : "Lax",
                  is_https || call.rules->tls || call.origin.starts_with("https://") ? "; Secure\r\n" : "\r\n");
}

bool has_outcome(const Call& call, std::string_view outcome) {
    const auto values = cookies_named(call.cookies, cookie_name(call, outcome_cookie));
    return std::ranges::find(values, outcome) != values.end();
}

// Makes the next attempt ask for the password, although the browser may still have a session at the provider.
std::string ask_again(const Call& call) {
    return set_cookie(call, cookie_name(call, outcome_cookie), "out", asks_again_s);
}

struct LogoutHint {
    std::string_view path, id_token;

    bool is_valid() const { return is_plain_path(path) && is_word_with(id_token, "-_."); }
};

std::string set_hint(const Call& call, const LogoutHint& hint, std::int64_t seconds, bool is_https = false) {
    if (!hint.is_valid()) return {};
    return set_cookie(call, cookie_name(call, hint_cookie), concat(hint.path, '|', hint.id_token), seconds, is_https,
                      hint.path);
}

// Browsers share cookies between ports, so only the exact name counts. Its parts are empty if there is none.
LogoutHint find_hint(const Call& call) {
    const std::string start = cookie_name(call, hint_cookie) + '=';
    for (std::string_view rest = call.cookies; !rest.empty();) {
        std::string_view pair = trimmed(take_item(rest, ';'));
        if (!pair.starts_with(start)) continue;
        pair.remove_prefix(start.size());
        const std::string_view path = take_item(pair, '|');
        if (const LogoutHint hint{path, pair}; hint.is_valid()) return hint;
    }
    return {};
}

// Each attempt has its own cookie, so that two tabs can log in at once.
std::string attempt_cookie_name(const Call& call, const login::Attempt& attempt) {
    return cookie_name(call, concat(attempt_cookie, '_', attempt.state().substr(0, 12)));
}

// Returns the headers that remove the oldest attempts, to make room for one of `new_bytes`.
std::string drop_old_attempts(const Call& call, std::size_t new_bytes) {
    std::vector<std::string_view> pairs;  // browsers send the oldest first
    for (std::string_view rest = call.cookies; !rest.empty() && pairs.size() < 4 * attempts_max;)
        if (const std::string_view pair = trimmed(take_item(rest, ';')); pair.starts_with(attempt_cookie))
            pairs.push_back(pair);
    std::string headers;
    std::size_t bytes = new_bytes;
    for (std::size_t newer = 1; newer <= pairs.size(); ++newer) {
        const std::string_view pair = pairs[pairs.size() - newer], name = pair.substr(0, pair.find('='));
        bytes += pair.size();
        if ((newer >= attempts_max || bytes > attempts_bytes_max) && is_word_with(name, "_"))
            headers += set_cookie(call, std::string(name), "", 0);
    }
    return headers;
}

bool offers_sso(const RouteContext& context, const Call& call) {
    return context.options.keyring != nullptr && !call.rules->oidc.issuer.empty() && !call.rules->keys.empty();
}

Error sso_is_off() {
    return {Errc::not_found, "single sign-on is off; see [auth.oidc]"};
}

Error not_own_page() {
    return {Errc::forbidden, "only this server's own page may log in and out"};
}

bool is_return_path(std::string_view path) {
    return path.starts_with('/') && path.size() <= return_path_bytes_max &&
           std::ranges::all_of(path, [](char c) { return c > ' ' && c <= '~'; });
}

Status check_page_uses_sso(const RouteContext& context, const Call& call) {
    if (!offers_sso(context, call)) return sso_is_off();
    return call.is_own_page && call.origin.starts_with("http") ? Status() : not_own_page();
}

struct BegunAttempt {
    login::Attempt attempt;
    std::string to;  // the path to return to
};

// The attempt's cookie is three parts with `|` between them: its secret, the redirect URI, and the path to return to.
std::optional<BegunAttempt> find_attempt(const Call& call, std::string_view state) {
    for (const std::string_view value : cookies_named(call.cookies, attempt_cookie)) {
        const std::size_t first = value.find('|'), second = value.rfind('|');
        if (first == second) continue;
        BegunAttempt one{
            {std::string(value.substr(0, first)), percent_decoded(value.substr(first + 1, second - first - 1))},
            bytes_of_base64(value.substr(second + 1)).value_or("")};
        if (!one.attempt.secret.empty() && state == one.attempt.state() && is_return_path(one.to)) return one;
    }
    return std::nullopt;
}

// A token that is too large still replaces the one of an earlier user.
std::string keep_hint(const Call& call, const login::SignedIn& user, const BegunAttempt& begun) {
    const std::string path = begun.attempt.redirect_path();
    const bool fits = user.id_token.size() + 2 * path.size() + begun.to.size() <= hint_and_path_bytes_max;
    return set_hint(call, {path, fits ? std::string_view(user.id_token) : ""}, login::login_ms / 1000,
                    begun.attempt.redirect_uri.starts_with("https://"));
}

Answer redirect_to_page(const std::string& to, const std::string& headers = {}) {
    return {.status = 303, .content_type = "text/plain", .headers = concat("Location: .", to, "\r\n", headers)};
}

std::string html_escaped(std::string_view text) {
    std::string out;
    for (const char c : text)
        out += c == '&' ? "&amp;" : c == '<' ? "&lt;" : c == '>' ? "&gt;" : c == '"' ? "&quot;" : std::string(1, c);
    return out;
}

// The page begins a new attempt when its address ends in #sign-on.
Answer failure_page(const Error& error, const std::string& to) {
    return {
        .status = problem_of(error).status,
        .content_type = "text/html; charset=utf-8",
        .headers =
            "Content-Security-Policy: default-src 'none'; frame-ancestors 'none'\r\n"
            "Referrer-Policy: no-referrer\r\n",
        .body = concat("<!doctype html>\n<html lang=en>\n<meta name=viewport content=\"width=device-width\">\n"
                       "<meta name=color-scheme content=\"light dark\">\n<title>The login failed</title>\n"
                       "<h1>The login failed</h1>\n<p>Reason: ",
                       html_escaped(error.detail), ".</p>\n<p><a href=\".", html_escaped(to.substr(0, to.find('#'))),
                       "#sign-on\">Start again</a>, or <a href=\"./\">go to the login page</a>.</p>\n")};
}

Result<login::SignedIn> confirm_user(const RouteContext& context, const Call& call, const Parameters& parameters,
                                     const login::Attempt& attempt) {
    const auth::Provider& provider = call.rules->oidc;
    if (parameter(parameters, "iss").value_or(provider.issuer) != provider.issuer)
        return Error{Errc::unauthorised, "the answer is from another issuer"};
    if (const auto error = parameter(parameters, "error"))
        return login::provider_refusal(*error, parameter(parameters, "error_description").value_or(""));
    return login::redeem(provider, attempt, parameter(parameters, "code").value_or(""), context.parts.clock.wall_ms());
}

// Gives the user a login. A user without a role loses the older ones, because the provider has taken that role away.
Result<Answer> admit_user(const RouteContext& context, const Call& call, const login::SignedIn& user,
                          const BegunAttempt& begun) {
    login::Keyring& keyring = *context.options.keyring;
    if (!user.group) {
        TRY(keyring.end_logins(user.caller));
        return user.group.error();
    }
    const auth::ApiKey& group = user.group.value();
    const std::string token = TRY(keyring.log_in({login::basis_of(call.rules->oidc, group), user.caller, user.user}));
    auth::Activity& activity = context.statements.auth.activity();
    activity.note_change({call.caller.peer, user.caller, group.role}, "login", user.user,
                         concat("single sign-on as ", auth::role_name(group.role), ", by the group ", group.name));
    activity.store();
    const bool is_https = begun.attempt.redirect_uri.starts_with("https://");
    constexpr std::int64_t login_s = login::login_ms / 1000;
    return redirect_to_page(begun.to, set_cookie(call, cookie_name(call, login_cookie), token, login_s, is_https) +
                                          set_cookie(call, cookie_name(call, outcome_cookie), "in", login_s, is_https) +
                                          set_cookie(call, attempt_cookie_name(call, begun.attempt), "", 0, is_https));
}

}  // namespace

Result<Answer> handle_login_ways(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    return json_answer({{"single_sign_on", offers_sso(context, call)},
                        JsonMember("signed_out", true).only_if(offers_sso(context, call) && has_outcome(call, "out"))});
}

Result<Answer> handle_log_in(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    const auto key = std::ranges::find(call.rules->keys, call.caller.name, &auth::ApiKey::name);
    // A login that could make another would never end.
    if (context.options.keyring == nullptr || key == call.rules->keys.end() || call.caller.login)
        return bad_input("a login needs an API key in the header Authorization, on a server with keys");
    const std::string token = TRY(context.options.keyring->log_in({login::basis_of(*key), key->name, ""}));
    return Answer{.headers = set_cookie(call, cookie_name(call, login_cookie), token, login::login_ms / 1000),
                  .body = "{}\n"};
}

Result<Answer> handle_log_out(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    if (!call.is_own_page) return not_own_page();
    auth::Activity& activity = context.statements.auth.activity();
    bool has_signed_on = has_outcome(call, "in");
    for (const auth::Login* login : logins_in(call.cookies, *call.rules)) {
        has_signed_on = has_signed_on || login->key.name.starts_with(login::oidc_prefix);
        TRY(context.options.keyring->log_out(login->token));
        activity.note_change({call.caller.peer, login->key.name, login->key.role}, "logout", login->user, "");
        activity.store();
    }
    std::string headers = set_cookie(call, cookie_name(call, login_cookie), "", 0);
    // An attempt that is still open in another tab would not ask for the password.
    if (has_signed_on) headers += ask_again(call) + drop_old_attempts(call, attempts_bytes_max);
    return Answer{.headers = std::move(headers), .body = "{}\n"};
}

// Only the page knows the address that the browser uses: `base` is the path that a proxy puts in front.
Result<Answer> handle_begin_sso(const RouteContext& context, const Call& call, const Parameters& parameters, Reply&) {
    TRY(check_page_uses_sso(context, call));
    const std::string base(parameter(parameters, "base").value_or(""));
    if (!base.empty() && !is_plain_path(base)) return bad_input("base must be a path such as /weir");
    const std::string_view to = parameter(parameters, "to").value_or("");
    const login::Attempt attempt{os::random_secret(), call.origin + base + "/sso"};
    const auto url = login::authorization_url(call.rules->oidc, attempt, has_outcome(call, "out"));
    if (!url) {
        context.statements.auth.note_sign_on({call.caller.peer, ""}, "", url.error().detail);
        return Error{url.error().code, "single sign-on is not available: " + url.error().detail};
    }
    const std::string value =
        attempt.secret + '|' + percent_encoded(attempt.redirect_uri) + '|' + to_base64(is_return_path(to) ? to : "/");
    return Answer{.headers = set_cookie(call, attempt_cookie_name(call, attempt), value, attempt_s) +
                             drop_old_attempts(call, value.size()),
                  .body = json_object({{"url", url.value()}}) + '\n'};
}

// A person reads its errors, so they are pages.
Result<Answer> handle_finish_sso(const RouteContext& context, const Call& call, const Parameters& parameters, Reply&) {
    if (!offers_sso(context, call)) return failure_page(sso_is_off(), "/");
    const auto begun = find_attempt(call, parameter(parameters, "state").value_or(""));
    const std::string to = begun ? begun->to : "/";
    const auto error = parameter(parameters, "error");
    // Back, a bookmark and a second tab lead here with an attempt that is over. Keycloak reports that as this error.
    const bool is_over = !begun || error == "temporarily_unavailable";
    if (is_over && (has_outcome(call, "in") || !logins_in(call.cookies, *call.rules).empty()))
        return redirect_to_page(to);

    const Result<login::SignedIn> user =
        begun ? confirm_user(context, call, parameters, begun->attempt)
              : Error{Errc::unauthorised,
                      "it is over, or did not begin in this browser in the last hour (its state is unknown)"};
    Result<Answer> answer = user ? admit_user(context, call, user.value(), *begun) : user.error();
    const std::string hint = user ? keep_hint(call, user.value(), *begun) : "";
    if (answer) {
        answer.value().headers += hint;
        return answer;
    }
    context.statements.auth.note_sign_on({call.caller.peer, user ? user.value().caller : ""},
                                         user ? user.value().user : "", answer.error().detail);
    Answer page = failure_page(answer.error(), to);
    const bool is_refused = user ? !user.value().group : begun && error == "access_denied";
    if (is_refused) page.headers += ask_again(call) + hint;
    return page;
}

// Only the browser can end its session at the provider, so this tells it where to go.
Result<Answer> handle_leave_sso(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    TRY(check_page_uses_sso(context, call));
    const LogoutHint hint = has_outcome(call, "out") ? find_hint(call) : LogoutHint();
    const std::string url = TRY(login::logout_url(call.rules->oidc, hint.id_token));
    Answer answer = json_answer({JsonMember("url", url).only_if(!url.empty())});
    answer.headers += set_hint(call, hint, hint_after_logout_s);
    return answer;
}

}  // namespace weir::http
