// SaslHandshake and SaslAuthenticate.
#include "kafka/detail/broker.h"
#include "kafka/requests/readers.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace weir::kafka {
namespace {

// The same text whatever is wrong, so that it tells nobody that a password is some other user's key.
Error wrong_sasl_login() {
    return {Errc::unauthorised, "wrong user or password: the user is an API key's name, the password the key"};
}

// RFC 4616. `token`: authorisation id, NUL, user, NUL, password. The server's token is empty.
Result<std::string> answer_plain(auth::Authenticator& authenticator, std::string_view token, auth::Caller& caller) {
    constexpr std::string_view what = "Kafka";
    const std::size_t first = token.find('\0');
    const std::size_t second = first == std::string_view::npos ? first : token.find('\0', first + 1);
    if (second == std::string_view::npos) {
        authenticator.note(auth::Failure::malformed, caller, what);
        return Error{Errc::unauthorised, "this is not a token of SASL PLAIN"};
    }
    const std::string_view acts_as = token.substr(0, first), user = token.substr(first + 1, second - first - 1);
    if (const Status known = authenticator.identify(token.substr(second + 1), what, caller); !known)
        return known.error().code == Errc::recovering ? known.error() : wrong_sasl_login();
    if (authenticator.has_keys() && (user != caller.name || (!acts_as.empty() && acts_as != user))) {
        authenticator.note(auth::Failure::wrong_key, caller, what);
        return wrong_sasl_login();
    }
    return std::string();
}

}  // namespace

Result<std::string> log_in(auth::Authenticator& authenticator, Login& login, std::string_view token) {
    Client client = *login.client;
    Result<std::string> answer = login.scram ? login.scram->answer(authenticator, token, client.caller)
                                             : answer_plain(authenticator, token, client.caller);
    if (answer && login.scram && !login.scram->is_done()) return answer;
    login.next = Login::Step::none;
    const bool was_scram = std::exchange(login.scram, std::nullopt).has_value();
    if (!answer) return was_scram && answer.error().code == Errc::unauthorised ? wrong_sasl_login() : answer.error();
    login.client = std::make_shared<const Client>(std::move(client));
    login.is_done = true;
    return answer;
}

Action read_sasl_handshake(Reader& in) {
    return [mechanism = in.string()](const CallPtr& call) {
        Login& login = *call->login;
        login.scram.reset();
        std::vector<std::string> offered{"PLAIN"};
        // With SCRAM the server proves that it knows the password, which it cannot do without keys.
        for (const os::Hash hash : {os::Hash::sha256, os::Hash::sha512}) {
            if (!call->broker.auth.has_keys()) break;
            if (offered.emplace_back(concat("SCRAM-", os::hash_name(hash))) == mechanism)
                login.scram.emplace(hash, "Kafka", call->broker.home().fingerprint_key().seed);
        }
        const bool is_offered = login.scram || mechanism == "PLAIN";
        login.next = !is_offered                 ? Login::Step::none
                     : call->header.version == 0 ? Login::Step::bare_token
                                                 : Login::Step::request;
        Writer out = call->response(no_throttle);
        out.code(is_offered ? Code::none : Code::unsupported_sasl_mechanism);
        out.count(offered.size());
        for (const std::string& name : offered)
            out.string(name);
        call->answer(std::move(out));
    };
}

Action read_sasl_authenticate(Reader& in) {
    return [token = in.bytes()](const CallPtr& call) {
        const bool is_due = call->login->next == Login::Step::request;
        const Result<std::string> done = is_due ? log_in(call->broker.auth, *call->login, token)
                                                : Error{Errc::unauthorised, "SaslHandshake must come first"};
        // Clients give up after a failed login, and come back after a closed connection.
        if (!done && done.error().code == Errc::recovering) return call->hang_up(done.error().detail);
        Writer out = call->response(no_throttle);
        out.code(done ? Code::none : is_due ? Code::sasl_authentication_failed : Code::illegal_sasl_state);
        out.string_or_null(done ? "" : done.error().detail);
        out.bytes(done ? done.value() : "");
        if (out.since(1)) out.i64(0);  // the session does not expire: revoking its key ends it
        call->answer(std::move(out), done ? Response::Then::go_on : Response::Then::close);
    };
}

}  // namespace weir::kafka
