#include "tls/session.h"

#include "base/check.h"
#include "base/reason.h"
#include "os/address.h"
#include "tls/detail/openssl.h"

#include <openssl/x509v3.h>
#include <optional>
#include <utility>

namespace weir::tls {
namespace {

constexpr std::size_t record_bytes = 16 * limits::kib;
constexpr std::size_t record_overhead_bytes = 32;
// What a client may send before its handshake is complete. Real clients send less than 3 KiB.
constexpr std::size_t client_handshake_bytes_max = 16 * limits::kib;

// The memory behind a session's BIO. OpenSSL's own memory BIO would copy every byte once more, and would keep its
// largest buffer for as long as the connection lives.
struct Buffers {
    std::string_view input;  // borrowed, or the end of `kept`
    std::string kept;
    std::string output;
};

int bio_read(BIO* bio, char* out, std::size_t size, std::size_t* got) {
    Buffers& buffers = *static_cast<Buffers*>(BIO_get_data(bio));
    *got = buffers.input.copy(out, size);
    buffers.input.remove_prefix(*got);
    if (buffers.input.empty() && !buffers.kept.empty()) std::string().swap(buffers.kept);
    BIO_clear_retry_flags(bio);
    if (*got == 0) BIO_set_retry_read(bio);
    return *got > 0 ? 1 : 0;
}

int bio_write(BIO* bio, const char* bytes, std::size_t size, std::size_t* taken) {
    static_cast<Buffers*>(BIO_get_data(bio))->output.append(bytes, size);
    *taken = size;
    return 1;
}

long bio_control(BIO* /*bio*/, int command, long /*number*/, void* /*pointer*/) {
    return command == BIO_CTRL_FLUSH ? 1 : 0;
}

const BIO_METHOD* buffers_method() {
    static const BIO_METHOD* const method = [] {
        BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "weir");
        CHECK(made != nullptr);
        BIO_meth_set_read_ex(made, bio_read);
        BIO_meth_set_write_ex(made, bio_write);
        BIO_meth_set_ctrl(made, bio_control);
        return made;
    }();
    return method;
}

}  // namespace

struct Session::State {
    ContextPtr context;
    Buffers buffers;
    std::unique_ptr<SSL, decltype(&SSL_free)> openssl{nullptr, SSL_free};
    std::optional<Error> failure;  // OpenSSL must not be called after one
    bool has_ended = false;
    bool is_closed = false;

    Error fail(Error error) {
        buffers.input = {};
        failure = std::move(error);
        return *failure;
    }
    Error handshake_error() const;
};

static Reason reason_of_verdict(long verdict) {
    if (verdict == X509_V_ERR_HOSTNAME_MISMATCH || verdict == X509_V_ERR_IP_ADDRESS_MISMATCH)
        return Reason::certificate_of_other_host;
    const bool is_out_of_date = verdict == X509_V_ERR_CERT_HAS_EXPIRED || verdict == X509_V_ERR_CERT_NOT_YET_VALID;
    return is_out_of_date ? Reason::certificate_out_of_date : Reason::none;
}

Error Session::State::handshake_error() const {
    const int reason = ERR_GET_REASON(ERR_peek_error());
    const std::string why = take_openssl_error();
    const long verdict = SSL_get_verify_result(openssl.get());
    if (verdict != X509_V_OK)
        return with_reason(reason_of_verdict(verdict),
                           {Errc::unauthorised, concat("the server's certificate is not trusted: ",
                                                       X509_verify_cert_error_string(verdict))});
    // The alert for a wrong key depends on the version of OpenSSL.
    const bool is_other_key = reason == SSL_R_BINDER_DOES_NOT_VERIFY || reason == SSL_R_TLSV1_ALERT_DECRYPT_ERROR ||
                              reason == SSL_R_SSLV3_ALERT_ILLEGAL_PARAMETER;
    if (context->state().has_shared_key && is_other_key) return {Errc::unauthorised, "the secrets differ"};
    if (reason == SSL_R_WRONG_VERSION_NUMBER || reason == SSL_R_HTTP_REQUEST)
        return with_reason(Reason::peer_without_tls, {Errc::io, "the other end does not use TLS"});
    return {Errc::io, "the TLS handshake failed: " + why};
}

Session::Session(ContextPtr context) : state_(std::make_unique<State>()) {
    state_->openssl.reset(SSL_new(context->state().openssl.get()));
    state_->context = std::move(context);
    BIO* const bio = BIO_new(buffers_method());
    CHECK(state_->openssl != nullptr);
    CHECK(bio != nullptr);
    BIO_set_data(bio, &state_->buffers);
    BIO_set_init(bio, 1);
    SSL_set_bio(state_->openssl.get(), bio, bio);
}

Session::~Session() = default;

std::unique_ptr<Session> Session::accept(ContextPtr context) {
    std::unique_ptr<Session> session(new Session(std::move(context)));
    SSL_set_accept_state(session->state_->openssl.get());
    return session;
}

std::unique_ptr<Session> Session::connect(ContextPtr context, const std::string& host) {
    std::unique_ptr<Session> session(new Session(std::move(context)));
    State& state = *session->state_;
    SSL* const openssl = state.openssl.get();
    SSL_set_connect_state(openssl);
    SSL_set_verify(openssl, SSL_VERIFY_PEER, nullptr);
    // Such a context trusts no certificate, so a server that ignores the key and presents one is refused.
    if (state.context->state().has_shared_key) return session;
    if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(openssl), host.c_str()) == 1) return session;
    SSL_set_hostflags(openssl, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    // An empty name would switch the check off.
    if (!os::is_host_text(host) || SSL_set1_host(openssl, host.c_str()) != 1 ||
        SSL_set_tlsext_host_name(openssl, host.c_str()) != 1)
        state.failure = make_error(Errc::io, "\"", host, "\" is not a host name");
    ERR_clear_error();
    return session;
}

void Session::feed(std::string_view ciphertext) {
    Buffers& buffers = state_->buffers;
    if (state_->failure || state_->has_ended) return;
    if (buffers.input.empty()) {
        buffers.input = ciphertext;
        return;
    }
    buffers.kept = std::string(buffers.input).append(ciphertext);
    buffers.input = buffers.kept;
}

Result<bool> Session::handshake() {
    State& state = *state_;
    SSL* const openssl = state.openssl.get();
    if (state.failure) return *state.failure;
    ERR_clear_error();
    const int done = SSL_do_handshake(openssl);
    if (done == 1) {
        state.buffers.kept = std::string(state.buffers.input);
        state.buffers.input = state.buffers.kept;
        return true;
    }
    if (SSL_get_error(openssl, done) != SSL_ERROR_WANT_READ) return state.fail(state.handshake_error());
    if (SSL_is_server(openssl) == 1 && BIO_number_read(SSL_get_rbio(openssl)) > client_handshake_bytes_max)
        return state.fail({Errc::io, "the TLS handshake is larger than 16 KiB"});
    return false;
}

Result<std::size_t> Session::read(std::span<char> out) {
    CHECK(!out.empty());
    State& state = *state_;
    SSL* const openssl = state.openssl.get();
    std::size_t size = 0;
    while (size < out.size() && !state.failure && !state.has_ended) {
        if (state.buffers.input.empty() && SSL_pending(openssl) == 0) break;
        std::size_t got = 0;
        if (ERR_peek_error() != 0) ERR_clear_error();
        if (SSL_read_ex(openssl, out.data() + size, out.size() - size, &got) == 1) {
            size += got;
            continue;
        }
        const int why = SSL_get_error(openssl, 0);
        if (why == SSL_ERROR_ZERO_RETURN) {
            state.has_ended = true;
            state.buffers.input = {};
        } else if (why != SSL_ERROR_WANT_READ) {
            (void)state.fail({Errc::io, "TLS error: " + take_openssl_error()});
        }
    }
    // What came before a damaged record is authentic. The next call reports the error.
    if (size == 0 && state.failure) return *state.failure;
    return size;
}

bool Session::has_ended() const {
    return state_->has_ended;
}

Status Session::write(std::string_view plaintext) {
    State& state = *state_;
    if (state.failure) return *state.failure;
    if (state.is_closed) return Error{Errc::io, "the TLS session is closed"};
    if (plaintext.empty()) return {};
    std::string& output = state.buffers.output;
    output.reserve(output.size() + plaintext.size() + (plaintext.size() / record_bytes + 1) * record_overhead_bytes);
    std::size_t taken = 0;
    if (SSL_write_ex(state.openssl.get(), plaintext.data(), plaintext.size(), &taken) == 1) return {};
    return state.fail({Errc::io, "TLS error: " + take_openssl_error()});
}

void Session::close() {
    State& state = *state_;
    if (state.failure || std::exchange(state.is_closed, true) || SSL_is_init_finished(state.openssl.get()) != 1) return;
    if (SSL_shutdown(state.openssl.get()) < 0) ERR_clear_error();
}

std::string Session::take_output() {
    return std::exchange(state_->buffers.output, {});
}

}  // namespace weir::tls
