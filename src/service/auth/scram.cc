#include "auth/scram.h"

#include "base/encodings.h"

#include <algorithm>
#include <utility>

namespace weir::auth {
namespace {

constexpr int scram_iterations = 4096;
constexpr std::size_t scram_message_bytes_max = 4096;
constexpr std::size_t scram_salt_bytes = 18, verifier_prefix_bytes = 9;
constexpr std::size_t sha256_bytes = 32, sha512_bytes = 64;
constexpr std::size_t verifier_bytes = scram_salt_bytes + 2 * sha256_bytes + 2 * sha512_bytes;

struct ScramKeys {
    std::string salt, stored_key, server_key;
};

std::string verifier_prefix(const os::Digest& key_sha256) {
    return os::hex_of(key_sha256).substr(0, verifier_prefix_bytes - 1) + '.';
}

// nullopt: it is no verifier.
std::optional<ScramKeys> keys_in_verifier(std::string_view verifier, os::Hash hash) {
    const auto bytes = bytes_of_base64(verifier.substr(std::min(verifier.size(), verifier_prefix_bytes)));
    if (!bytes || bytes->size() != verifier_bytes) return std::nullopt;
    const bool is_first = hash == os::Hash::sha256;
    const std::size_t at = scram_salt_bytes + (is_first ? 0 : 2 * sha256_bytes);
    const std::size_t size = is_first ? sha256_bytes : sha512_bytes;
    return ScramKeys{bytes->substr(0, scram_salt_bytes), bytes->substr(at, size), bytes->substr(at + size, size)};
}

std::string random_salt() {
    const os::Digest random = os::random_digest();
    return {random.begin(), random.begin() + scram_salt_bytes};
}

// Removes the text up to the next comma from `rest`, and returns it.
std::string_view take_scram_field(std::string_view& rest) {
    const std::string_view field = rest.substr(0, rest.find(','));
    rest.remove_prefix(std::min(rest.size(), field.size() + 1));
    return field;
}

Error malformed_scram(std::string_view why) {
    return make_error(Errc::invalid_argument, "the SCRAM message is malformed: ", why);
}

// Removes the next field from `rest`, which must be `name`=VALUE, and returns its value.
Result<std::string_view> take_scram_value(std::string_view& rest, char name) {
    const std::string_view field = take_scram_field(rest);
    if (field.size() < 2 || field[0] != name || field[1] != '=') return malformed_scram(concat("expected ", name, '='));
    return field.substr(2);
}

}  // namespace

Result<std::string> make_scram_verifier(std::string_view secret) {
    if (secret.empty() || secret.size() > key_bytes_max ||
        !std::ranges::all_of(secret, [](char c) { return c >= ' ' && c <= '~'; }))
        return Error{Errc::invalid_argument, "SCRAM needs a key of 1 to 1,024 printable ASCII characters, in one line"};
    const std::string salt = random_salt();
    std::string bytes = salt;
    for (const os::Hash hash : {os::Hash::sha256, os::Hash::sha512}) {
        std::string salted = os::pbkdf2_of(hash, secret, salt, scram_iterations);
        bytes += os::hash_of(hash, os::hmac_of(hash, salted, "Client Key"));
        bytes += os::hmac_of(hash, salted, "Server Key");
        os::wipe(salted);
    }
    return verifier_prefix(os::Sha256().of(secret)) + to_base64(bytes);
}

Status check_scram_verifier(std::string_view verifier, const os::Digest& key_sha256) {
    if (!keys_in_verifier(verifier, os::Hash::sha256))
        return Error{Errc::invalid_argument, "it is not what `weir key scram` prints"};
    if (verifier.starts_with(verifier_prefix(key_sha256))) return {};
    return Error{Errc::invalid_argument, "it was made from another key than sha256; run `weir key scram` again"};
}

ScramExchange::ScramExchange(os::Hash hash, std::string_view what, std::uint64_t seed, std::optional<std::string> user)
    : hash_(hash), what_(what), seed_(seed), user_(std::move(user)) {}

Result<std::string> ScramExchange::answer(Authenticator& keys, std::string_view message, Caller& caller) {
    Result<std::string> next = message.size() > scram_message_bytes_max ? malformed_scram("it is too long")
                               : has_begun()                            ? answer_final(keys, message, caller)
                                                                        : answer_first(keys, message);
    if (!next && next.error().code == Errc::invalid_argument)
        keys.note(Failure::malformed, caller, what_, next.error().detail);
    return next;
}

Result<std::string> ScramExchange::answer_first(Authenticator& keys, std::string_view message) {
    std::string_view rest = message;
    const std::string_view binding = take_scram_field(rest), acts_as = take_scram_field(rest);
    if (binding != "n" && binding != "y") return malformed_scram("it must begin with n or y, without channel binding");
    const std::string_view bare = rest;
    const std::string_view named =
        TRY(take_scram_value(rest, 'n'));  // no key's name has a character that needs escaping
    const std::string_view nonce = TRY(take_scram_value(rest, 'r'));
    if (nonce.empty()) return malformed_scram("the nonce is empty");
    const std::string user = user_.value_or(std::string(named));
    if (!acts_as.empty() && acts_as != "a=" + user) return malformed_scram("a user cannot act as another");

    const ApiKey* key = keys.key_named(user);
    if (key == nullptr) TRY(keys.check_loaded());
    const std::string made_up =
        os::hmac_of(os::Hash::sha256, concat(seed_), "SCRAM salt of " + user).substr(0, scram_salt_bytes);
    const auto known = key == nullptr ? std::nullopt : keys_in_verifier(key->scram, hash_);
    user_ = user;
    header_ = message.substr(0, message.size() - bare.size());
    nonce_ = concat(nonce, to_base64(random_salt()));
    std::string first = concat("r=", nonce_, ",s=", to_base64(known ? known->salt : made_up), ",i=", scram_iterations);
    said_ = concat(bare, ',', first);
    return first;
}

Result<std::string> ScramExchange::answer_final(Authenticator& keys, std::string_view message, Caller& caller) {
    const std::size_t proof_at = message.rfind(",p=");
    if (proof_at == std::string_view::npos) return malformed_scram("it has no proof");
    const std::string_view unproved = message.substr(0, proof_at);
    std::string_view rest = unproved;
    if (bytes_of_base64(TRY(take_scram_value(rest, 'c'))) != header_)
        return malformed_scram("c= does not repeat the first message's header");
    // Older versions of librdkafka put their own nonce in front once more.
    if (!TRY(take_scram_value(rest, 'r')).ends_with(nonce_))
        return malformed_scram("it has the nonce of another login");

    // The key is looked up again, because it may have been removed or replaced since the first message.
    const ApiKey* key = keys.key_named(user_.value_or(""));
    const auto known = key == nullptr ? std::nullopt : keys_in_verifier(key->scram, hash_);
    const ScramKeys used = known.value_or(ScramKeys{"", "none", "none"});  // so that every failure takes as long
    const std::string signed_text = concat(said_, ',', unproved);
    const std::string signature = os::hmac_of(hash_, used.stored_key, signed_text);
    std::string client_key = bytes_of_base64(message.substr(proof_at + 3)).value_or("");
    if (client_key.size() != signature.size()) return malformed_scram("the proof has a wrong length");
    for (std::size_t i = 0; i < client_key.size(); ++i)
        client_key[i] = static_cast<char>(client_key[i] ^ signature[i]);
    const bool is_proved = os::same_secret(os::hash_of(hash_, client_key), used.stored_key);
    if (key == nullptr || !known || !is_proved) {
        keys.note(Failure::wrong_key, {caller.peer, key == nullptr ? "" : key->name}, what_,
                  key == nullptr ? "no key has the user's name, or that key has expired"
                  : known        ? "the password is wrong"
                                 : "the key has no SCRAM verifier; add a new key, or see `weir key scram`");
        return Error{Errc::unauthorised, "wrong user or password"};
    }
    keys.admit(*key, caller);
    is_done_ = true;
    return "v=" + to_base64(os::hmac_of(hash_, used.server_key, signed_text));
}

}  // namespace weir::auth
