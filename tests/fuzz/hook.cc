// Any bytes as a delivery to a hook of each scheme: a template for `hmac`, the target and the headers, each on a line,
// then an empty line and the body. The body is also read as a form, and its events get `_request`.
#include "auth/hook.h"

#include "base/encodings.h"
#include "base/form.h"
#include "intake/body.h"
#include "intake/detail/request_member.h"
#include "record/json_syntax.h"
#include "require.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace {

using namespace weir;

std::string_view take_until(std::string_view& text, char end) {
    const std::string_view taken = text.substr(0, text.find(end));
    text.remove_prefix(std::min(taken.size() + 1, text.size()));
    return taken;
}

// The corpus has right signatures. None of them may hold for another body or another secret.
void check_signature(auth::Hook hook, const auth::HeaderFields& fields, std::string_view target,
                     std::string_view body) {
    constexpr std::int64_t now_ms = 1'790'000'000'000;
    const Result<auth::HookSignature> signature = auth::read_signature(hook, fields, target);
    if (!signature) return fuzz::require(signature.error().code == Errc::unauthorised);
    const auto is_wrong = [&](std::string_view sent) {
        return auth::verify_signature(hook, signature.value(), sent, now_ms) == auth::HookVerdict::wrong;
    };
    if (is_wrong(body)) return;
    fuzz::require(is_wrong(concat(body, "&added=1")));
    hook.secrets[0] = "the secret of somebody else";
    fuzz::require(is_wrong(body));
}

void check_form(std::string_view body) {
    const FormFields fields = form_fields(body);
    std::string encoded;
    for (const auto& [name, values] : fields)
        for (const std::string& value : values)
            append_all(encoded, percent_encoded(name), '=', percent_encoded(value), '&');
    fuzz::require(form_fields(encoded) == fields);

    std::string json(body);
    intake::unwrap_form("application/x-www-form-urlencoded", json);
    fuzz::require(json == body || body.starts_with("payload=") || record::is_json(json));
    for (const record::BodyShape shape : {record::BodyShape::json, record::BodyShape::ndjson}) {
        const auto stamped =
            intake::with_request_member(shape, json, R"({"id":"a"})", intake::Positions::all, SIZE_MAX);
        fuzz::require(stamped && (shape != record::BodyShape::json || !record::is_json(json) ||
                                  record::is_json(stamped.value().bytes)));
    }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    std::string_view rest(reinterpret_cast<const char*>(data), size);
    auth::Hook hook{.name = "fuzz", .secrets = {"a secret of the provider", ""}};
    hook.format = {.header = "Proof",
                   .prefix = "h1=",
                   .separator = ";",
                   .signed_text = std::string(take_until(rest, '\n')),
                   .timestamp_prefix = "ts="};
    const std::string_view target = take_until(rest, '\n');
    auth::HeaderFields fields;
    for (std::string_view line = take_until(rest, '\n'); !line.empty(); line = take_until(rest, '\n')) {
        const std::string_view name = take_until(line, ':');
        fields.emplace_back(name, line);
    }
    for (std::size_t scheme = 0; scheme < enum_names(hook.scheme).size(); ++scheme) {
        hook.scheme = static_cast<auth::HookScheme>(scheme);
        if (hook.scheme == auth::HookScheme::hmac && !auth::check_signature_format(hook.format)) continue;
        auth::Hook one = hook;
        if (one.scheme == auth::HookScheme::sendgrid)
            one.secrets[0] =
                "MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAE6ffa+aC4w9vE/pvLHW6aA6889SCs"
                "oSPjKI6/bp9bffHAKYLEFwKhjB94AOUYbx2MiVS++bckplMGT+EALediOw==";
        check_signature(one, fields, target, rest);
    }
    check_form(rest);
    return 0;
}
