// Self-signed certificates for tests, made on the spot. Link libcrypto.
#pragma once

#include <cstdint>
#include <cstdlib>
#include <memory>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <string>

namespace weir::test {

struct CertificateFiles {
    std::string cert, key;
};

inline constexpr std::int64_t certificate_from_s = 1'000'000'000;   // 2001
inline constexpr std::int64_t certificate_until_s = 8'000'000'000;  // 2223

// Writes `stem`.crt and `stem`.key, valid for the name `host` and for 127.0.0.1.
inline CertificateFiles make_certificate(const std::string& stem, const std::string& host,
                                         std::int64_t until_s = certificate_until_s) {
    const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"),
                                                                  EVP_PKEY_free);
    const std::unique_ptr<X509, decltype(&X509_free)> x509(X509_new(), X509_free);
    X509_set_version(x509.get(), X509_VERSION_3);
    ASN1_INTEGER_set(X509_get_serialNumber(x509.get()), 1);
    ASN1_TIME_set(X509_getm_notBefore(x509.get()), certificate_from_s);
    ASN1_TIME_set(X509_getm_notAfter(x509.get()), until_s);
    X509_NAME* name = X509_get_subject_name(x509.get());
    X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, reinterpret_cast<const unsigned char*>(host.c_str()), -1, -1,
                               0);
    X509_set_issuer_name(x509.get(), name);
    X509_set_pubkey(x509.get(), key.get());
    const std::string names = "DNS:" + host + ",IP:127.0.0.1";
    X509_EXTENSION* extension = X509V3_EXT_conf_nid(nullptr, nullptr, NID_subject_alt_name, names.c_str());
    X509_add_ext(x509.get(), extension, -1);
    X509_EXTENSION_free(extension);
    CertificateFiles files{stem + ".crt", stem + ".key"};
    const std::unique_ptr<BIO, decltype(&BIO_free)> cert_file(BIO_new_file(files.cert.c_str(), "w"), BIO_free);
    const std::unique_ptr<BIO, decltype(&BIO_free)> key_file(BIO_new_file(files.key.c_str(), "w"), BIO_free);
    if (X509_sign(x509.get(), key.get(), EVP_sha256()) <= 0 || PEM_write_bio_X509(cert_file.get(), x509.get()) != 1 ||
        PEM_write_bio_PrivateKey(key_file.get(), key.get(), nullptr, nullptr, 0, nullptr, nullptr) != 1)
        std::abort();
    return files;
}

}  // namespace weir::test
