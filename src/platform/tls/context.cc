#include "tls/context.h"

#include "base/check.h"
#include "base/reason.h"
#include "os/hmac.h"
#include "tls/detail/openssl.h"
#include "tls/system_bundle.h"

#include <array>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <openssl/pem.h>
#include <sys/stat.h>
#include <unistd.h>

namespace weir::tls {
namespace {

// AES-128 comes first because it is the fastest, and strong enough.
constexpr const char* suites_1_3 = "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256";
constexpr const char* suites_1_2 = "ECDHE+AES128+AESGCM:ECDHE+AESGCM:ECDHE+CHACHA20";
constexpr std::string_view key_identity = "weirhouse";

Error bad_file(const std::string& path, const std::string& why) {
    return with_reason(Reason::bad_file, {Errc::invalid_argument, path + ' ' + why}, path);
}

// OpenSSL would wait for ever on a pipe, and its own errors do not say why a file cannot be opened.
Status check_readable(const std::string& path) {
    struct stat facts {};
    if (::stat(path.c_str(), &facts) != 0 || ::access(path.c_str(), R_OK) != 0)
        return bad_file(path, concat("cannot be read: ", std::strerror(errno)));
    if (!S_ISREG(facts.st_mode)) return bad_file(path, "is not a file");
    return {};
}

void trust_system_certificates(SSL_CTX* openssl) {
    SSL_CTX_set_default_verify_paths(openssl);
    if (const std::string bundle = system_bundle(); !bundle.empty()) SSL_CTX_load_verify_file(openssl, bundle.c_str());
    ERR_clear_error();
}

// Without this callback, OpenSSL asks on the terminal.
int no_passphrase(char* /*out*/, int /*size*/, int /*is_writing*/, void* /*user*/) {
    return -1;
}

std::int64_t epoch_ms_of(const ASN1_TIME* time) {
    std::tm parts{};
    return ASN1_TIME_to_tm(time, &parts) == 1 ? std::int64_t{::timegm(&parts)} * 1000 : 0;
}

Certificate describe(const X509* x509) {
    Certificate out;
    const std::unique_ptr<BIO, decltype(&BIO_free)> text(BIO_new(BIO_s_mem()), BIO_free);
    CHECK(text != nullptr);
    X509_NAME_print_ex(text.get(), X509_get_subject_name(x509), 0, XN_FLAG_RFC2253);
    out.subject.resize(BIO_ctrl_pending(text.get()));
    BIO_read(text.get(), out.subject.data(), static_cast<int>(out.subject.size()));
    os::Digest digest{};
    X509_digest(x509, EVP_sha256(), digest.data(), nullptr);
    out.sha256 = os::hex_of(digest);
    out.valid_from_ms = epoch_ms_of(X509_get0_notBefore(x509));
    out.valid_until_ms = epoch_ms_of(X509_get0_notAfter(x509));
    return out;
}

unsigned copy_shared_key(SSL* ssl, unsigned char* out, unsigned size) {
    const auto* state = static_cast<const Context::State*>(SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl)));
    if (size < state->shared_key.size()) return 0;
    std::memcpy(out, state->shared_key.data(), state->shared_key.size());
    return static_cast<unsigned>(state->shared_key.size());
}

unsigned offer_key(SSL* ssl, const char* /*hint*/, char* identity, unsigned identity_size, unsigned char* key,
                   unsigned key_size) {
    if (identity_size <= key_identity.size()) return 0;
    identity[key_identity.copy(identity, key_identity.size())] = '\0';
    return copy_shared_key(ssl, key, key_size);
}

unsigned find_key(SSL* ssl, const char* identity, unsigned char* key, unsigned key_size) {
    return identity != nullptr && identity == key_identity ? copy_shared_key(ssl, key, key_size) : 0;
}

}  // namespace

std::string system_bundle() {
    constexpr std::array bundles = {
        "/etc/ssl/certs/ca-certificates.crt",                 // Debian, Ubuntu, Arch
        "/etc/pki/tls/certs/ca-bundle.crt",                   // Fedora, RHEL, Amazon Linux
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",  // the same, in newer releases
        "/etc/ssl/ca-bundle.pem",                             // SUSE
        "/etc/ssl/cert.pem",                                  // Alpine
    };
    const bool is_chosen = ::secure_getenv(X509_get_default_cert_file_env()) != nullptr ||
                           ::secure_getenv(X509_get_default_cert_dir_env()) != nullptr;
    if (is_chosen || check_readable(X509_get_default_cert_file())) return {};
    for (const char* bundle : bundles)
        if (check_readable(bundle)) return bundle;
    return {};
}

std::string system_bundle_file() {
    if (const char* const chosen = ::secure_getenv(X509_get_default_cert_file_env())) return chosen;
    const std::string bundle = system_bundle();
    return bundle.empty() ? X509_get_default_cert_file() : bundle;
}

Context::Context() : state_(std::make_unique<State>()) {
    state_->openssl.reset(SSL_CTX_new(TLS_method()));
    SSL_CTX* const openssl = state_->openssl.get();
    CHECK(openssl != nullptr);
    SSL_CTX_set_min_proto_version(openssl, TLS1_2_VERSION);
    SSL_CTX_set_ciphersuites(openssl, suites_1_3);
    SSL_CTX_set_cipher_list(openssl, suites_1_2);
    SSL_CTX_set_options(openssl, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION | SSL_OP_NO_TICKET |
                                     SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA);
    SSL_CTX_set_session_cache_mode(openssl, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_num_tickets(openssl, 0);
    SSL_CTX_set_mode(openssl, SSL_MODE_RELEASE_BUFFERS);  // saves 34 KiB for each idle connection
    SSL_CTX_set_default_passwd_cb(openssl, no_passphrase);
    ERR_clear_error();
}

Context::~Context() {
    OPENSSL_cleanse(state_->shared_key.data(), state_->shared_key.size());
}

Result<ContextPtr> Context::server(const std::string& cert_file, const std::string& key_file) {
    TRY(check_readable(cert_file));
    TRY(check_readable(key_file));
    const std::shared_ptr<Context> context(new Context());
    SSL_CTX* const openssl = context->state_->openssl.get();
    if (SSL_CTX_use_certificate_chain_file(openssl, cert_file.c_str()) != 1)
        return bad_file(cert_file, "does not contain a usable certificate in PEM format: " + take_openssl_error());
    const X509* const x509 = SSL_CTX_get0_certificate(openssl);
    const std::unique_ptr<BIO, decltype(&BIO_free)> file(BIO_new_file(key_file.c_str(), "r"), BIO_free);
    const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key(
        file ? PEM_read_bio_PrivateKey(file.get(), nullptr, no_passphrase, nullptr) : nullptr, EVP_PKEY_free);
    const bool matches =
        key && X509_check_private_key(x509, key.get()) == 1 && SSL_CTX_use_PrivateKey(openssl, key.get()) == 1;
    ERR_clear_error();
    if (!key) return bad_file(key_file, "does not contain a private key in PEM format without a passphrase");
    if (!matches)
        return bad_file(key_file, "is not the key of the first certificate in " + cert_file +
                                      ". Put the server's own certificate first, and its intermediates after it");
    context->certificate_ = describe(x509);
    return ContextPtr(context);
}

Result<ContextPtr> Context::client(const std::string& ca_file) {
    const std::shared_ptr<Context> context(new Context());
    SSL_CTX* const openssl = context->state_->openssl.get();
    if (ca_file.empty()) {
        trust_system_certificates(openssl);
        return ContextPtr(context);
    }
    TRY(check_readable(ca_file));
    if (SSL_CTX_load_verify_file(openssl, ca_file.c_str()) != 1)
        return bad_file(ca_file, "does not contain a certificate in PEM format: " + take_openssl_error());
    // The file may hold an intermediate, or the server's own certificate.
    X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(openssl), X509_V_FLAG_PARTIAL_CHAIN);
    return ContextPtr(context);
}

ContextPtr Context::shared_secret(std::string_view secret) {
    const std::shared_ptr<Context> context(new Context());
    State& state = *context->state_;
    SSL_CTX* const openssl = state.openssl.get();
    state.has_shared_key = true;
    state.shared_key = os::hmac_sha256(secret, "TLS pre-shared key");
    SSL_CTX_set_app_data(openssl, &state);
    SSL_CTX_set_min_proto_version(openssl, TLS1_3_VERSION);
    SSL_CTX_set_ciphersuites(openssl, "TLS_AES_128_GCM_SHA256");
    SSL_CTX_set_psk_client_callback(openssl, offer_key);
    SSL_CTX_set_psk_server_callback(openssl, find_key);
    return context;
}

}  // namespace weir::tls
