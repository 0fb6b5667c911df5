#include "auth/hook.h"

#include "base/ascii.h"
#include "base/encodings.h"
#include "base/form.h"
#include "base/number_text.h"
#include "os/signature.h"

#include <algorithm>
#include <cstdlib>
#include <optional>
#include <set>

namespace weir::auth {
namespace {

constexpr std::size_t hook_secret_bytes_min = 16, hook_secret_bytes_max = 1024;
constexpr std::size_t hook_digests_max = 16, hook_id_bytes_max = 256;
constexpr std::string_view standard_secret_prefix = "whsec_";

Error bad_hook_header(std::string_view name, std::string_view fault) {
    return make_error(Errc::unauthorised, "the header ", name, ' ', fault, "; nothing was stored");
}

std::size_t count_fields(const HeaderFields& fields, std::string_view name) {
    return static_cast<std::size_t>(
        std::ranges::count_if(fields, [name](const auto& field) { return same_text(field.first, name); }));
}

Result<std::string_view> only_field(const HeaderFields& fields, std::string_view name) {
    if (count_fields(fields, name) > 1) return bad_hook_header(name, "appears twice");
    for (const auto& field : fields)
        if (same_text(field.first, name) && !field.second.empty()) return field.second;
    return bad_hook_header(name, "is missing");
}

// The rest of each item of `list` that begins with `label`.
std::vector<std::string_view> labelled_items(std::string_view list, char separator, std::string_view label) {
    std::vector<std::string_view> found;
    while (!list.empty() && found.size() < hook_digests_max) {
        const std::string_view item = list.substr(0, list.find(separator));
        list.remove_prefix(std::min(item.size() + 1, list.size()));
        if (trimmed(item).starts_with(label)) found.push_back(trimmed(item).substr(label.size()));
    }
    return found;
}

Status add_digests(const std::vector<std::string_view>& texts, bool is_base64, HookSignature& signature) {
    for (const std::string_view text : texts)
        if (auto digest = is_base64 ? bytes_of_base64(text) : from_hex(text))
            signature.digests.push_back(std::move(*digest));
    if (!signature.digests.empty()) return {};
    return bad_hook_header(signature.header, "has no signature in the format of this hook's scheme");
}

Result<std::int64_t> signed_seconds(std::string_view text, std::string_view header) {
    constexpr std::size_t digits_max = 12;
    if (!is_digits(text) || text.size() > digits_max) return bad_hook_header(header, "needs one timestamp in seconds");
    return leading_number<std::int64_t>(text);
}

Result<HookSignature> read_standard(const HeaderFields& fields) {
    const bool is_svix = count_fields(fields, "webhook-signature") == 0 && count_fields(fields, "svix-signature") > 0;
    const std::string family = is_svix ? "svix-" : "webhook-";
    HookSignature signature{family + "signature"};
    const std::string_view list = TRY(only_field(fields, signature.header));
    const std::string_view seconds = TRY(only_field(fields, family + "timestamp"));
    signature.id = TRY(only_field(fields, family + "id"));
    if (signature.id.size() > hook_id_bytes_max) return bad_hook_header(family + "id", "is longer than 256 bytes");
    signature.timestamp_s = TRY(signed_seconds(seconds, family + "timestamp"));
    signature.signed_front = concat(signature.id, '.', seconds, '.');
    TRY(add_digests(labelled_items(list, ' ', "v1,"), true, signature));
    return signature;
}

Result<HookSignature> read_stripe(const HeaderFields& fields) {
    HookSignature signature{"Stripe-Signature"};
    const std::string_view list = TRY(only_field(fields, signature.header));
    const std::vector<std::string_view> times = labelled_items(list, ',', "t=");
    signature.timestamp_s = TRY(signed_seconds(times.size() == 1 ? times[0] : "", signature.header));
    signature.signed_front = concat(times[0], '.');
    TRY(add_digests(labelled_items(list, ',', "v1="), false, signature));
    return signature;
}

Result<HookSignature> read_hmac(const HmacFormat& format, const HeaderFields& fields) {
    HookSignature signature{format.header};
    const std::string_view text = TRY(only_field(fields, format.header));
    if (!text.starts_with(format.prefix)) return bad_hook_header(format.header, "must begin with " + format.prefix);
    TRY(add_digests({text.substr(format.prefix.size())}, format.is_base64, signature));
    return signature;
}

// The age of the timestamp is not checked, because SendGrid retries a delivery for a day.
Result<HookSignature> read_sendgrid(const HeaderFields& fields) {
    constexpr std::string_view time_header = "X-Twilio-Email-Event-Webhook-Timestamp";
    HookSignature signature =
        TRY(read_hmac({.header = "X-Twilio-Email-Event-Webhook-Signature", .is_base64 = true}, fields));
    signature.signed_front = TRY(only_field(fields, time_header));
    TRY(signed_seconds(signature.signed_front, time_header));
    return signature;
}

Result<HookSignature> read_slack(const HeaderFields& fields) {
    constexpr std::string_view time_header = "X-Slack-Request-Timestamp";
    HookSignature signature = TRY(read_hmac({.header = "X-Slack-Signature", .prefix = "v0="}, fields));
    const std::string_view seconds = TRY(only_field(fields, time_header));
    signature.timestamp_s = TRY(signed_seconds(seconds, time_header));
    signature.signed_front = concat("v0:", seconds, ':');
    return signature;
}

// A proxy may have ended TLS, so the connection does not show the URL's scheme.
Result<HookSignature> read_twilio(const HeaderFields& fields) {
    HookSignature signature = TRY(read_hmac({.header = "X-Twilio-Signature", .is_base64 = true}, fields));
    const std::string_view host = TRY(only_field(fields, "Host"));
    if (host.find_first_of("/?") != std::string_view::npos) return bad_hook_header("Host", "is not a host");
    signature.signed_front = concat("https://", host);
    return signature;
}

// Returns "" for a body that is not a form.
std::string twilio_signed_fields(std::string_view body) {
    std::string text;
    if (body.empty() || !is_ascii_letter(body.front())) return text;  // the intake might read it as JSON
    for (const auto& [name, values] : form_fields(body))
        for (const std::string& value : std::set<std::string>(values.begin(), values.end()))
            text.append(name).append(value);
    return text;
}

bool is_signed_with(const Hook& hook, std::string_view key, std::string_view bytes, const HookSignature& signature) {
    if (hook.scheme == HookScheme::sendgrid)
        return std::ranges::any_of(signature.digests,
                                   [&](const std::string& der) { return os::is_signed_by_der_p256(key, bytes, der); });
    const std::string right =
        os::hmac_of(hook.scheme == HookScheme::twilio ? os::Hash::sha1 : hook.format.hash, key, bytes);
    return std::ranges::any_of(signature.digests,
                               [&right](const std::string& digest) { return os::same_secret(digest, right); });
}

// Stripe's secrets have the prefix of Standard Webhooks, but are used as they are.
std::optional<std::string> key_of_secret(HookScheme scheme, std::string_view secret) {
    if (scheme == HookScheme::sendgrid) return bytes_of_base64(secret);
    if (scheme != HookScheme::standard || !secret.starts_with(standard_secret_prefix)) return std::string(secret);
    return bytes_of_base64(secret.substr(standard_secret_prefix.size()));
}

}  // namespace

Status check_hook_secret(HookScheme scheme, std::string_view secret) {
    const std::optional<std::string> key = key_of_secret(scheme, secret);
    if (scheme == HookScheme::sendgrid && !(key && os::is_der_p256_key(*key)))
        return Error{Errc::invalid_argument,
                     "the scheme sendgrid needs the webhook's verification key, which is one line of base64"};
    if (!key) return Error{Errc::invalid_argument, "the secret begins with whsec_, but the rest is not base64"};
    if (key->size() >= hook_secret_bytes_min && key->size() <= hook_secret_bytes_max) return {};
    return Error{Errc::invalid_argument, "the secret must have 16 to 1,024 bytes, so that nobody can guess it"};
}

Result<HookSignature> read_signature(const Hook& hook, const HeaderFields& fields) {
    switch (hook.scheme) {
        case HookScheme::standard:
            return read_standard(fields);
        case HookScheme::stripe:
            return read_stripe(fields);
        case HookScheme::github:
            return read_hmac({.header = "X-Hub-Signature-256", .prefix = "sha256="}, fields);
        case HookScheme::shopify:
            return read_hmac({.header = "X-Shopify-Hmac-Sha256", .is_base64 = true}, fields);
        case HookScheme::sendgrid:
            return read_sendgrid(fields);
        case HookScheme::slack:
            return read_slack(fields);
        case HookScheme::twilio:
            return read_twilio(fields);
        case HookScheme::hmac:
            break;
    }
    return read_hmac(hook.format, fields);
}

HookVerdict verify_signature(const Hook& hook, const HookSignature& signature, std::string_view body,
                             std::int64_t now_ms) {
    std::string form;
    if (hook.scheme == HookScheme::twilio) {
        form = twilio_signed_fields(body);
        if (form.empty()) return HookVerdict::wrong;  // the signature would not cover the body
        body = form;
    }
    const std::string joined = signature.signed_front.empty() ? std::string() : concat(signature.signed_front, body);
    const std::string_view signed_bytes = joined.empty() ? body : std::string_view(joined);
    for (std::size_t i = 0; i < hook.secrets.size(); ++i) {
        const std::string key = key_of_secret(hook.scheme, hook.secrets[i]).value_or("");
        if (key.empty() || !is_signed_with(hook, key, signed_bytes, signature)) continue;
        if (signature.timestamp_s >= 0 && std::abs(now_ms / 1000 - signature.timestamp_s) > hook_tolerance_s)
            return HookVerdict::expired;
        return i == 0 ? HookVerdict::first_secret : HookVerdict::second_secret;
    }
    return HookVerdict::wrong;
}

}  // namespace weir::auth
