#include "auth/token.h"

#include "base/ascii.h"
#include "base/check.h"
#include "base/encodings.h"
#include "base/wire.h"
#include "os/hmac.h"

#include <algorithm>
#include <utility>

namespace weir::auth {
namespace {

constexpr std::uint8_t grant_version = 1, grant_version_with_customers = 2, grant_version_with_tails = 3;
constexpr std::size_t digest_bytes = sizeof(os::Digest), customer_bytes_max = 256;

Error invalid_token() {
    return {Errc::unauthorised, "this token is not valid, or the key that made it is gone; get a new one"};
}

// The oldest version that has room for it, so that every node of an upgrade takes the tokens that it can.
std::uint8_t version_of_grant(const Grant& grant) {
    if (grant.customers.empty()) return grant_version;
    return grant.tails.empty() ? grant_version_with_customers : grant_version_with_tails;
}

std::string digest_as_bytes(const os::Digest& digest) {
    return {digest.begin(), digest.end()};
}

// `bytes` is empty if its reader has failed.
os::Digest digest_from_bytes(std::string_view bytes) {
    os::Digest digest{};
    std::ranges::transform(bytes.substr(0, digest_bytes), digest.begin(),
                           [](char byte) { return static_cast<std::uint8_t>(byte); });
    return digest;
}

os::Digest token_signature(std::string_view secret, const os::Digest& key, std::string_view grant) {
    return os::hmac_sha256(secret, concat(digest_as_bytes(key), grant));
}

}  // namespace

const Grant::Target* Grant::target(bool is_dashboard, std::string_view name) const {
    const auto found = std::ranges::find_if(
        targets, [&](const Target& one) { return one.is_dashboard == is_dashboard && one.name == name; });
    return found == targets.end() ? nullptr : &*found;
}

const std::string* Grant::fixed_value(std::string_view name) const {
    const auto found = std::ranges::find(fixed, name, &Fixed::name);
    return found == fixed.end() ? nullptr : &found->value;
}

bool Grant::follows(std::string_view relation) const {
    return std::ranges::any_of(tails, [relation](const std::string& one) { return same_text(one, relation); });
}

std::string Grant::customer() const {
    std::string name = concat("token:", key, ':', requests_per_second);
    for (const Fixed& one : fixed)
        append_all(name, ':', one.name, '=', one.value.size(), ':', one.value);
    for (const std::string& one : customers)
        append_all(name, ":@", one.size(), ':', one);
    // Names are kept and compared for each customer, and a list would make them long.
    return name.size() <= customer_bytes_max ? name : "token:" + os::hex_of(os::Sha256().of(name));
}

std::string Grant::encode() const {
    CHECK(tails.empty() || !customers.empty());
    std::string bytes;
    WireWriter out(bytes);
    out.u8(version_of_grant(*this));
    out.bytes(key);
    out.i64(expires_at_ms);
    out.u32(requests_per_second);
    out.u16(static_cast<std::uint16_t>(targets.size()));
    for (const Target& one : targets) {
        out.u8(one.is_dashboard ? 1 : 0);
        out.bytes(one.name);
        out.raw(digest_as_bytes(one.digest));
    }
    out.u16(static_cast<std::uint16_t>(fixed.size()));
    for (const Fixed& one : fixed) {
        out.bytes(one.name);
        out.bytes(one.value);
    }
    const auto write_list = [&out](const std::vector<std::string>& list) {
        out.u16(static_cast<std::uint16_t>(list.size()));
        for (const std::string& one : list)
            out.bytes(one);
    };
    write_list(origins);
    if (!customers.empty()) write_list(customers);
    if (!tails.empty()) write_list(tails);
    return bytes;
}

Result<Grant> Grant::decode(std::string_view bytes) {
    WireReader in(bytes);
    const std::uint8_t version = in.u8();
    Grant grant{std::string(in.bytes()), in.i64(), in.u32()};
    for (std::uint16_t left = in.u16(); left > 0 && in.ok(); --left)
        grant.targets.push_back({in.u8() != 0, std::string(in.bytes()), digest_from_bytes(in.take(digest_bytes))});
    for (std::uint16_t left = in.u16(); left > 0 && in.ok(); --left)
        grant.fixed.push_back({std::string(in.bytes()), std::string(in.bytes())});
    const auto read_list = [&in](std::vector<std::string>& list) {
        for (std::uint16_t left = in.u16(); left > 0 && in.ok(); --left)
            list.emplace_back(in.bytes());
    };
    read_list(grant.origins);
    if (version >= grant_version_with_customers) read_list(grant.customers);
    if (version >= grant_version_with_tails) read_list(grant.tails);
    if (!in.ok() || !in.at_end() || version != version_of_grant(grant)) return invalid_token();
    return grant;
}

Result<std::string> sign_token(const Grant& grant, const ApiKey& key, std::string_view secret) {
    const std::string bytes = grant.encode();
    std::string text = to_base64(bytes + digest_as_bytes(token_signature(secret, key.sha256, bytes)));
    std::ranges::replace(text, '+', '-');
    std::ranges::replace(text, '/', '_');
    std::erase(text, '=');
    if (token_prefix.size() + text.size() > token_bytes_max)
        return make_error(Errc::too_large, "a token is limited to ", token_bytes_max,
                          " bytes: name fewer queries, customers, origins or values");
    return concat(token_prefix, text);
}

Result<Grant> verify_token(std::string_view token, const std::function<const ApiKey*(std::string_view)>& key_named,
                           std::string_view secret, std::int64_t now_ms) {
    if (secret.empty() || token.size() > token_bytes_max || !token.starts_with(token_prefix)) return invalid_token();
    const std::string bytes = bytes_of_base64(token.substr(token_prefix.size())).value_or("");
    if (bytes.size() <= digest_bytes) return invalid_token();
    const std::string_view signed_part = std::string_view(bytes).substr(0, bytes.size() - digest_bytes);
    Grant grant = TRY(Grant::decode(signed_part));
    // An unknown key takes as long as a wrong signature.
    const ApiKey* key = key_named(grant.key);
    const bool is_signed =
        os::same_digest(token_signature(secret, key != nullptr ? key->sha256 : os::Digest{}, signed_part),
                        digest_from_bytes(std::string_view(bytes).substr(signed_part.size())));
    if (!is_signed || key == nullptr || key->role == Role::sender) return invalid_token();
    if (now_ms >= grant.expires_at_ms) return Error{Errc::unauthorised, "this token has expired; get a new one"};
    return grant;
}

}  // namespace weir::auth
