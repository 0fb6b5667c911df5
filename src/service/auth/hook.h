// A hook takes another service's webhooks, which have a signature of their body instead of an API key.
//
// Each scheme is a SignatureFormat: hook.cc has those of the named schemes, and the settings give that of `hmac`.
// `standard` is Standard Webhooks 1.0. Its headers may also begin with svix-. `sendgrid` is ECDSA, and its secret
// is a public key. The others are HMACs. Pure functions; any thread.
#pragma once

#include "auth/meter.h"
#include "base/result.h"
#include "os/hash.h"

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::auth {

inline constexpr std::size_t hooks_max = 100;
inline constexpr std::int64_t hook_tolerance_s = 300;  // between a signed timestamp and the node's clock

enum class HookScheme : std::uint8_t { standard, stripe, github, shopify, sendgrid, slack, twilio, hmac };
constexpr auto enum_names(HookScheme /*unused*/) {
    return std::array{"standard", "stripe", "github", "shopify", "sendgrid", "slack", "twilio", "hmac"};
}

// What a provider signs, and where it sends the signature, the time and the id.
struct SignatureFormat {
    std::string header = {}, prefix = {};
    std::string separator = {};  // one character between the items of a header; "": it has one item
    // A template with {body}, {timestamp}, {id} and {url}. For twilio, {body} is the form's sorted names and values.
    std::string signed_text = "{body}";
    std::string timestamp_header = {}, timestamp_prefix = {};  // with only a prefix, it is an item of `header`
    std::string id_header = {};
    os::Hash hash = os::Hash::sha256;
    bool is_base64 = false;  // otherwise hex

    bool has_timestamp() const { return !timestamp_header.empty() || !timestamp_prefix.empty(); }
    bool operator==(const SignatureFormat&) const = default;
};
// Errors: invalid_argument, in the words of the settings.
Status check_signature_format(const SignatureFormat& format);

struct Hook {
    std::string name, stream = {};
    HookScheme scheme = HookScheme::standard;
    SignatureFormat format = {};              // of the scheme hmac
    std::array<std::string, 2> secrets = {};  // the second one is "" except while a secret is replaced
    RateLimit limit = {};
    bool operator==(const Hook&) const = default;
};

// Errors: invalid_argument, which does not repeat the secret.
Status check_hook_secret(HookScheme scheme, std::string_view secret);

using HeaderFields = std::vector<std::pair<std::string_view, std::string_view>>;

// What the headers of a delivery say.
struct HookSignature {
    std::string header;                     // the name of the one that has the signatures
    std::string id = {};                    // of the delivery, if it is signed
    std::string timestamp = {};             // as it was sent
    std::string host = {}, target = {};     // if the URL is signed
    std::vector<std::string> digests = {};  // one of them must be right
    std::int64_t timestamp_s = -1;          // -1: the scheme has none that must be recent
};
// Errors: unauthorised (a header is missing, malformed or repeated).
Result<HookSignature> read_signature(const Hook& hook, const HeaderFields& fields, std::string_view target);

enum class HookVerdict : std::uint8_t { first_secret, second_secret, wrong, expired };
// The comparison takes constant time. Only a right signature can be `expired`.
HookVerdict verify_signature(const Hook& hook, const HookSignature& signature, std::string_view body,
                             std::int64_t now_ms);

}  // namespace weir::auth
