// TLS between a connection's socket and its HTTP. The handshake runs on weir-tls; everything after it runs here.
//
// Whatever a read brings is decrypted at once, even if the connection pauses halfway. So no plaintext waits in a
// session while the socket is silent, and the rest of the loop does not need to know about TLS.
#include "http/detail/loop.h"

#include <utility>

namespace weir::http {

void Loop::on_handshake_bytes(Connection& c, std::string_view bytes) {
    if (c.tls == nullptr && !tls::begins_handshake(bytes)) {
        metrics_.refused(Refusal::tls);
        const Problem problem{
            .status = 400, .code = "https_required", .detail = "this port uses TLS: connect with https://"};
        write(c, whole_answer(answer_of(problem), {.keep_alive = false, .date = date_}, false), false);
        if (c.state != ConnectionState::closed) linger(c);
        return;
    }
    if (c.tls == nullptr) c.tls = tls::Session::accept(rules_->tls);
    if (!hold(c)) return turn_away(c);
    pause(c);
    handshakes_->submit(c.tls, std::string(bytes), [mailbox = mailbox_, id = c.id](Result<bool> is_complete) {
        mailbox->post(HandshakeStep{id, std::move(is_complete)});
    });
}

void Loop::on(HandshakeStep&& mail) {
    Connection* c = find(mail.connection);
    if (c == nullptr) return;
    send_tls_output(*c);
    if (c->state == ConnectionState::closed) return;
    if (!mail.is_complete) {
        metrics_.refused(Refusal::tls);
        c->tls.reset();
        return linger(*c);  // so that the client gets the alert
    }
    read_on(*c);
    if (!mail.is_complete.value() || c->state == ConnectionState::closed) return;
    c->state = ConnectionState::idle;
    c->mark_us = parts_.clock.monotonic_us();
    c->session = budget_.lease(intake::Account::sessions, tls::session_bytes);
    hold(*c);
    decrypt(*c);  // the first request may have come with the end of the handshake
}

void Loop::decrypt(Connection& c) {
    while (c.state != ConnectionState::closed && c.state != ConnectionState::lingering) {
        const std::span<char> space = space_for(c, plaintext_);
        const Result<std::size_t> size = c.tls->read(space);
        if (!size) {
            metrics_.refused(Refusal::tls);
            return close(c);
        }
        if (size.value() > 0) on_bytes(c, {space.data(), size.value()});
        if (size.value() > 0) continue;
        if (c.tls->has_ended()) on_end_of_input(c);
        return;
    }
}

void Loop::send_tls_output(Connection& c) {
    std::string bytes = c.tls->take_output();
    const std::size_t size = bytes.size();
    if (size > 0) send(c, std::move(bytes), size, false);
}

}  // namespace weir::http
