#include "cluster/detail/handshake.h"

#include "base/wire.h"
#include "os/hmac.h"
#include "tls/session.h"

#include <cstring>

namespace weir::cluster {
namespace {

constexpr std::size_t nonce_bytes = 32;
constexpr std::size_t opening_bytes = link_magic.size() + 4 + nonce_bytes;
constexpr std::size_t greeting_bytes_max = hello_bytes_max + 128;  // the hello and the name of the dialed node

enum class Verdict : std::uint8_t { welcome = 0, other_secret = 1 };

struct GreetingHead {
    std::uint8_t verdict = 0;
    le32 length;
};
static_assert(sizeof(GreetingHead) == 5);

}  // namespace

Error different_secrets() {
    return Error{Errc::unauthorised,
                 "the two nodes have different secrets: cluster.secret_file must contain the same text on all nodes"};
}

Error not_a_node(const std::string& what) {
    return make_error(Errc::corrupt, "the program at the other end is not a Weirhouse node (", what, ')');
}

Handshake::Handshake(Role role, const Hello& own, std::string_view wanted, std::string_view secret,
                     const os::Digest& nonce)
    : role_(role), own_(own), wanted_(wanted), secret_(secret), nonce_(bytes_of(nonce)) {
    append_all(output_, link_magic, bytes_of(le32(link_protocol_version)), nonce_);
}

Result<bool> Handshake::feed(std::string& input) {
    if (step_ == Step::opening) TRY(take_opening(input));
    if (step_ == Step::greeting) TRY(take_greeting(input));
    return step_ == Step::over;
}

Status Handshake::take_opening(std::string& input) {
    if (secret_.empty() && tls::begins_handshake(input)) return different_secrets();
    if (std::string_view(input).substr(0, link_magic.size()) != link_magic.substr(0, input.size()))
        return not_a_node("its opening");
    if (input.size() < opening_bytes) return {};
    WireReader opening(std::string_view(input).substr(link_magic.size()));
    const std::uint32_t version = opening.u32();
    if (version != link_protocol_version)
        return make_error(Errc::unsupported, "the other node uses version ", version,
                          " of the protocol between nodes, and this node uses version ", link_protocol_version,
                          ": run the same release of Weirhouse on all nodes");
    their_nonce_ = opening.take(nonce_bytes);
    input.erase(0, opening_bytes);
    step_ = Step::greeting;
    if (role_ == Role::dialer) greet();
    return {};
}

Status Handshake::take_greeting(std::string& input) {
    GreetingHead head;
    if (input.empty()) return {};
    if (static_cast<Verdict>(input.front()) != Verdict::welcome) return different_secrets();
    if (input.size() < sizeof head) return {};
    std::memcpy(&head, input.data(), sizeof head);
    if (head.length > greeting_bytes_max) return not_a_node("its greeting");
    if (input.size() < sizeof head + head.length + sizeof(os::Digest)) return {};
    const std::string_view greeting = std::string_view(input).substr(sizeof head, head.length);
    os::Digest theirs{};
    std::memcpy(theirs.data(), greeting.data() + greeting.size(), theirs.size());
    const Role their_role = role_ == Role::dialer ? Role::acceptor : Role::dialer;
    if (!os::same_digest(theirs, proof(their_role, greeting))) {
        if (role_ == Role::acceptor) output_ += static_cast<char>(Verdict::other_secret);
        return different_secrets();
    }
    WireReader reader(greeting);
    const std::string_view wanted = reader.bytes();
    const std::string_view hello = reader.bytes();
    if (!reader.ok() || !reader.at_end()) return not_a_node("its greeting");
    peer_ = TRY(Hello::decode(hello));
    if (role_ == Role::acceptor) {
        greet();
        if (wanted != own_.node)
            return make_error(Errc::conflict, peer_.node, " expects ", wanted, " at the address of ", own_.node,
                              ": start all nodes with the same list");
    } else if (peer_.node != wanted_) {
        return make_error(Errc::conflict, peer_.node, " answers at the address of ", wanted_,
                          ": check the addresses, and that each node has its own --node-id");
    }
    input.erase(0, sizeof head + head.length + sizeof(os::Digest));
    step_ = Step::over;
    return {};
}

void Handshake::greet() {
    std::string greeting;
    WireWriter wire(greeting);
    wire.bytes(wanted_);
    wire.bytes(own_.encode());
    const GreetingHead head{.length = static_cast<std::uint32_t>(greeting.size())};
    append_all(output_, bytes_of(head), greeting, bytes_of(proof(role_, greeting)));
}

os::Digest Handshake::proof(Role of, std::string_view greeting) const {
    const std::string nonces = role_ == Role::dialer ? nonce_ + their_nonce_ : their_nonce_ + nonce_;
    return os::hmac_sha256(secret_, concat(of == Role::dialer ? "dialer" : "acceptor", nonces, greeting));
}

}  // namespace weir::cluster
