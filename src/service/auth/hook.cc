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
std::vector<std::string_view> labelled_items(std::string_view list, std::string_view separator,
                                             std::string_view label) {
    std::vector<std::string_view> found;
    while (!list.empty() && found.size() < hook_digests_max) {
        const std::string_view item = list.substr(0, list.find_first_of(separator));
        list.remove_prefix(std::min(item.size() + 1, list.size()));
        if (trimmed(item).starts_with(label)) found.push_back(trimmed(item).substr(label.size()));
    }
    return found;
}

SignatureFormat signature_format_of(const Hook& hook, const std::string& standard_family = "webhook-") {
    switch (hook.scheme) {
        case HookScheme::standard:
            return {.header = standard_family + "signature",
                    .prefix = "v1,",
                    .separator = " ",
                    .signed_text = "{id}.{timestamp}.{body}",
                    .timestamp_header = standard_family + "timestamp",
                    .id_header = standard_family + "id",
                    .is_base64 = true};
        case HookScheme::stripe:
            return {.header = "Stripe-Signature",
                    .prefix = "v1=",
                    .separator = ",",
                    .signed_text = "{timestamp}.{body}",
                    .timestamp_prefix = "t="};
        case HookScheme::github:
            return {.header = "X-Hub-Signature-256", .prefix = "sha256="};
        case HookScheme::shopify:
            return {.header = "X-Shopify-Hmac-Sha256", .is_base64 = true};
        case HookScheme::sendgrid:
            return {.header = "X-Twilio-Email-Event-Webhook-Signature",
                    .signed_text = "{timestamp}{body}",
                    .timestamp_header = "X-Twilio-Email-Event-Webhook-Timestamp",
                    .is_base64 = true};
        case HookScheme::slack:
            return {.header = "X-Slack-Signature",
                    .prefix = "v0=",
                    .signed_text = "v0:{timestamp}:{body}",
                    .timestamp_header = "X-Slack-Request-Timestamp"};
        case HookScheme::twilio:
            return {.header = "X-Twilio-Signature",
                    .signed_text = "{url}{body}",
                    .hash = os::Hash::sha1,
                    .is_base64 = true};
        case HookScheme::hmac:
            break;
    }
    return hook.format;
}

bool is_signed_in(const SignatureFormat& format, std::string_view placeholder) {
    return format.signed_text.find(placeholder) != std::string::npos;
}

// It goes through the template once, so a placeholder inside a value stays as it is.
std::string filled_template(std::string_view text, const HookSignature& signature, std::string_view url,
                            std::string_view body) {
    const HeaderFields values{
        {"{body}", body}, {"{timestamp}", signature.timestamp}, {"{id}", signature.id}, {"{url}", url}};
    std::string filled;
    while (!text.empty()) {
        const auto value =
            std::ranges::find_if(values, [text](const auto& one) { return text.starts_with(one.first); });
        filled += value == values.end() ? text.substr(0, 1) : value->second;
        text.remove_prefix(value == values.end() ? 1 : value->first.size());
    }
    return filled;
}

Status read_signed_time(const SignatureFormat& format, const HeaderFields& fields, HookSignature& signature) {
    constexpr std::size_t millisecond_digits = 13;
    const std::string& header = format.timestamp_header.empty() ? format.header : format.timestamp_header;
    const std::vector<std::string_view> times =
        labelled_items(TRY(only_field(fields, header)), format.separator, format.timestamp_prefix);
    if (times.size() != 1 || !is_digits(times[0]) || times[0].size() > millisecond_digits)
        return bad_hook_header(header, "needs one timestamp in seconds or milliseconds");
    signature.timestamp = times[0];
    signature.timestamp_s = leading_number<std::int64_t>(times[0]) / (times[0].size() == millisecond_digits ? 1000 : 1);
    return {};
}

// A provider may sign the URL with or without its port. A proxy may have ended TLS, so the connection does not show
// the URL's scheme.
std::vector<std::string> signed_urls(const HookSignature& signature) {
    const std::string& host = signature.host;
    if (host.empty()) return {""};
    const std::size_t colon = host.ends_with(']') ? std::string::npos : host.rfind(':');
    const std::string other = colon == std::string::npos ? host + ":443" : host.substr(0, colon);
    return {concat("https://", host, signature.target), concat("https://", other, signature.target)};
}

// Twilio signs the fields of a form. For JSON it signs only the URL, which has the body's hash. Returns nothing if the
// signature would not cover the body.
std::optional<std::string> twilio_signed_body(std::string_view target, std::string_view body) {
    std::string text;
    const std::vector<std::string_view> hashes = labelled_items(target, "?&", "bodySHA256=");
    if (!hashes.empty())
        return from_hex(hashes[0]) == os::hash_of(os::Hash::sha256, body) ? std::optional(text) : std::nullopt;
    if (body.empty() || !is_ascii_letter(body.front())) return std::nullopt;  // the intake might read it as JSON
    for (const auto& [name, values] : form_fields(body))
        for (const std::string& value : std::set<std::string>(values.begin(), values.end()))
            text.append(name).append(value);
    return text.empty() ? std::nullopt : std::optional(text);
}

// Stripe's secrets have the prefix of Standard Webhooks, but are used as they are.
std::optional<std::string> key_of_secret(HookScheme scheme, std::string_view secret) {
    if (scheme == HookScheme::sendgrid) return bytes_of_base64(secret);
    if (scheme != HookScheme::standard || !secret.starts_with(standard_secret_prefix)) return std::string(secret);
    return bytes_of_base64(secret.substr(standard_secret_prefix.size()));
}

bool is_signed_with(HookScheme scheme, os::Hash hash, std::string_view secret, std::string_view bytes,
                    const HookSignature& signature) {
    const auto is_signed_by = [&](const std::optional<std::string>& key) {
        if (!key || key->empty()) return false;
        if (scheme == HookScheme::sendgrid)
            return std::ranges::any_of(
                signature.digests, [&](const std::string& der) { return os::is_signed_by_der_p256(*key, bytes, der); });
        const std::string right = os::hmac_of(hash, *key, bytes);
        return std::ranges::any_of(signature.digests,
                                   [&right](const std::string& digest) { return os::same_secret(digest, right); });
    };
    // The libraries of Standard Webhooks also decode a secret that lacks the prefix.
    const bool may_be_base64 = scheme == HookScheme::standard && !secret.starts_with(standard_secret_prefix);
    return is_signed_by(key_of_secret(scheme, secret)) || (may_be_base64 && is_signed_by(bytes_of_base64(secret)));
}

}  // namespace

Status check_signature_format(const SignatureFormat& format) {
    const auto bad = [](const char* why) { return Error{Errc::invalid_argument, why}; };
    if (format.header.empty() || !is_word_with(format.header, "-_"))
        return bad("the scheme hmac needs header, the name of the header with the signature");
    for (const std::string& name : {format.timestamp_header, format.id_header})
        if (!name.empty() && !is_word_with(name, "-_"))
            return bad("timestamp_header and id_header must be names of headers");
    if (format.separator.size() > 1) return bad("separator must be one character");
    if (!format.separator.empty() &&
        (format.prefix + format.timestamp_prefix).find(format.separator) != std::string::npos)
        return bad("prefix and timestamp_prefix cannot contain the separator");
    if (filled_template(format.signed_text, {}, {}, {}).find_first_of("{}") != std::string::npos)
        return bad("signed can have only the placeholders {body}, {timestamp}, {id} and {url}");
    if (!is_signed_in(format, "{body}") || format.signed_text.find("{body}") != format.signed_text.rfind("{body}"))
        return bad("signed must have {body} once, so that nobody can change the events");
    if (is_signed_in(format, "{timestamp}") != format.has_timestamp())
        return bad("{timestamp} in signed needs timestamp_header or timestamp_prefix, and those need {timestamp}");
    if (is_signed_in(format, "{id}") == format.id_header.empty())
        return bad("{id} in signed needs id_header, and that needs {id}");
    if (format.has_timestamp() && format.timestamp_header.empty() && format.separator.empty())
        return bad("the timestamp and the signature share a header, so set separator to the character between them");
    return {};
}

Status check_hook_secret(HookScheme scheme, std::string_view secret) {
    const std::optional<std::string> key = key_of_secret(scheme, secret);
    if (scheme == HookScheme::sendgrid && !(key && os::is_der_p256_key(*key)))
        return Error{Errc::invalid_argument,
                     "the scheme sendgrid needs the webhook's verification key, which is one line of base64"};
    if (!key) return Error{Errc::invalid_argument, "the secret begins with whsec_, but the rest is not base64"};
    if (key->size() >= hook_secret_bytes_min && key->size() <= hook_secret_bytes_max) return {};
    return Error{Errc::invalid_argument, "the secret must have 16 to 1,024 bytes, so that nobody can guess it"};
}

Result<HookSignature> read_signature(const Hook& hook, const HeaderFields& fields, std::string_view target) {
    const bool is_svix = count_fields(fields, "webhook-signature") == 0 && count_fields(fields, "svix-signature") > 0;
    const SignatureFormat format = signature_format_of(hook, is_svix ? "svix-" : "webhook-");
    HookSignature signature{format.header};
    const std::string_view list = TRY(only_field(fields, format.header));
    for (const std::string_view text : labelled_items(list, format.separator, format.prefix))
        if (auto digest = format.is_base64 ? bytes_of_base64(text) : from_hex(text))
            signature.digests.push_back(std::move(*digest));
    if (signature.digests.empty())
        return bad_hook_header(
            format.header, concat("has no signature of the form ", format.prefix, format.is_base64 ? "BASE64" : "HEX"));
    if (format.has_timestamp()) TRY(read_signed_time(format, fields, signature));
    if (hook.scheme == HookScheme::sendgrid) signature.timestamp_s = -1;  // it retries a delivery for a day
    if (!format.id_header.empty()) signature.id = TRY(only_field(fields, format.id_header));
    if (signature.id.size() > hook_id_bytes_max) return bad_hook_header(format.id_header, "is longer than 256 bytes");
    if (is_signed_in(format, "{url}")) {
        signature.host = TRY(only_field(fields, "Host"));
        if (signature.host.find_first_of("/?") != std::string::npos) return bad_hook_header("Host", "is not a host");
        signature.target = target;
    }
    return signature;
}

HookVerdict verify_signature(const Hook& hook, const HookSignature& signature, std::string_view body,
                             std::int64_t now_ms) {
    std::optional<std::string> form;
    if (hook.scheme == HookScheme::twilio) {
        form = twilio_signed_body(signature.target, body);
        if (!form) return HookVerdict::wrong;
        body = *form;
    }
    const SignatureFormat format = signature_format_of(hook);
    for (const std::string& url : signed_urls(signature)) {
        const std::string bytes = filled_template(format.signed_text, signature, url, body);
        for (std::size_t i = 0; i < hook.secrets.size(); ++i) {
            if (!is_signed_with(hook.scheme, format.hash, hook.secrets[i], bytes, signature)) continue;
            if (signature.timestamp_s >= 0 && std::abs(now_ms / 1000 - signature.timestamp_s) > hook_tolerance_s)
                return HookVerdict::expired;
            return i == 0 ? HookVerdict::first_secret : HookVerdict::second_secret;
        }
    }
    return HookVerdict::wrong;
}

}  // namespace weir::auth
