#include "login/detail/id_token.h"

#include "base/encodings.h"
#include "base/text.h"
#include "base/utf8.h"
#include "os/signature.h"

#include <algorithm>
#include <vector>

namespace weir::login {
namespace {

constexpr double clock_skew_s = 60;
constexpr std::size_t groups_shown_max = 20;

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

// The claim is one name, a list of names, or an object with a member for each.
std::vector<std::string> groups_in(const Json& claim) {
    std::vector<std::string> names;
    for (auto at = claim.begin(); at != claim.end(); ++at) {
        if (claim.is_object() && (at->is_boolean() ? at->get<bool>() : !at->is_null())) names.push_back(at.key());
        if (!claim.is_object() && at->is_string()) names.push_back(at->get<std::string>());
    }
    return names;
}

}  // namespace

const Json& member_of(const Json& object, const std::string& name) {
    static const Json absent;
    const auto at = object.find(name);
    return at == object.end() ? absent : *at;
}

std::string text_of(const Json& object, const std::string& name) {
    const Json& value = member_of(object, name);
    return value.is_string() ? value.get<std::string>() : std::string();
}

bool lists(const Json& list, const std::string& wanted) {
    const auto is_it = [&](const Json& one) { return one.is_string() && one.get_ref<const std::string&>() == wanted; };
    return list.is_array() ? std::any_of(list.begin(), list.end(), is_it) : is_it(list);
}

std::string quoted_text(std::string_view text) {
    return '"' + printable(cut_utf8(text, 200)) + '"';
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

bool is_unverified(const Json& claims, const std::string& name) {
    const Json& flag = member_of(claims, name + "_verified");
    return flag.is_boolean() ? !flag.get<bool>() : flag.is_string() && flag.get_ref<const std::string&>() != "true";
}

// Entra ID sends one of these in place of a list that is too long.
bool has_group_overage(const Json& claims, const std::string& name) {
    return member_of(claims, "_claim_names").contains(name) || (name == "groups" && claims.contains("hasgroups"));
}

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

}  // namespace weir::login
