// A hook takes another service's webhooks, which have a signature of their body instead of an API key.
//
//   scheme     signature                                           signed bytes
//   standard   webhook-signature: v1,BASE64 v1,BASE64 ...          webhook-id "." webhook-timestamp "." body
//   stripe     Stripe-Signature: t=SECONDS,v1=HEX,v1=HEX ...       SECONDS "." body
//   github     X-Hub-Signature-256: sha256=HEX                     body
//   shopify    X-Shopify-Hmac-Sha256: BASE64                       body
//   sendgrid   X-Twilio-Email-Event-Webhook-Signature: BASE64      X-Twilio-Email-Event-Webhook-Timestamp body
//   slack      X-Slack-Signature: v0=HEX                           "v0:" X-Slack-Request-Timestamp ":" body
//   twilio     X-Twilio-Signature: BASE64                          URL, the form's sorted names and values
//   hmac       as the settings say                                 body
//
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

// How a signature of the body alone is sent.
struct HmacFormat {
    std::string header = {}, prefix = {};
    os::Hash hash = os::Hash::sha256;
    bool is_base64 = false;  // otherwise hex
    bool operator==(const HmacFormat&) const = default;
};

struct Hook {
    std::string name, stream = {};
    HookScheme scheme = HookScheme::standard;
    HmacFormat format = {};                   // of the scheme hmac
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
    std::string signed_front = {};          // the signed bytes before the body. The caller adds twilio's target
    std::vector<std::string> digests = {};  // one of them must be right
    std::int64_t timestamp_s = -1;          // -1: the scheme has none that must be recent
};
// Errors: unauthorised (a header is missing, malformed or repeated).
Result<HookSignature> read_signature(const Hook& hook, const HeaderFields& fields);

enum class HookVerdict : std::uint8_t { first_secret, second_secret, wrong, expired };
// The comparison takes constant time. Only a right signature can be `expired`.
HookVerdict verify_signature(const Hook& hook, const HookSignature& signature, std::string_view body,
                             std::int64_t now_ms);

}  // namespace weir::auth
