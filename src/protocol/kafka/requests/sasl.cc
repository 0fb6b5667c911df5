// SaslHandshake and SaslAuthenticate.
#include "kafka/detail/broker.h"
#include "kafka/requests/readers.h"

#include <memory>
#include <utility>

namespace weir::kafka {

Status log_in(auth::Authenticator& authenticator, Login& login, std::string_view token) {
    constexpr std::string_view what = "Kafka";
    login.next = Login::Step::none;
    Client client = *login.client;
    const std::size_t first = token.find('\0');
    const std::size_t second = first == std::string_view::npos ? first : token.find('\0', first + 1);
    if (second == std::string_view::npos) {
        authenticator.note(auth::Failure::malformed, client.caller, what);
        return Error{Errc::unauthorised, "this is not a token of SASL PLAIN"};
    }
    const std::string_view acts_as = token.substr(0, first), user = token.substr(first + 1, second - first - 1);
    // The same text in both cases, so that it tells nobody that a password is some other user's key.
    const Error wrong{Errc::unauthorised,
                      "wrong user or password: the user is an API key's name, the password the key"};
    if (const Status known = authenticator.identify(token.substr(second + 1), what, client.caller); !known)
        return known.error().code == Errc::recovering ? known.error() : wrong;
    if (authenticator.has_keys() && (user != client.caller.name || (!acts_as.empty() && acts_as != user))) {
        authenticator.note(auth::Failure::wrong_key, client.caller, what);
        return wrong;
    }
    login.client = std::make_shared<const Client>(std::move(client));
    login.is_done = true;
    return {};
}

Action read_sasl_handshake(Reader& in) {
    return [mechanism = in.string()](const CallPtr& call) {
        const bool is_plain = mechanism == "PLAIN";
        if (is_plain) call->login->next = call->header.version == 0 ? Login::Step::bare_token : Login::Step::request;
        Writer out = call->response(no_throttle);
        out.code(is_plain ? Code::none : Code::unsupported_sasl_mechanism);
        out.count(1);
        out.string("PLAIN");
        call->answer(std::move(out));
    };
}

Action read_sasl_authenticate(Reader& in) {
    return [token = in.bytes()](const CallPtr& call) {
        const bool is_due = call->login->next == Login::Step::request;
        const Status done = is_due ? log_in(call->broker.auth, *call->login, token)
                                   : Error{Errc::unauthorised, "SaslHandshake must come first"};
        // Clients give up after a failed login, and come back after a closed connection.
        if (!done && done.error().code == Errc::recovering) return call->hang_up(done.error().detail);
        Writer out = call->response(no_throttle);
        out.code(done ? Code::none : is_due ? Code::sasl_authentication_failed : Code::illegal_sasl_state);
        out.string_or_null(done ? "" : done.error().detail);
        out.bytes({});
        if (out.since(1)) out.i64(0);  // the session does not expire: revoking its key ends it
        call->answer(std::move(out), done ? Response::Then::go_on : Response::Then::close);
    };
}

}  // namespace weir::kafka
