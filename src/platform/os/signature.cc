#include "os/signature.h"

#include "base/concat.h"

#include <array>
#include <cstddef>
#include <memory>
#include <openssl/bn.h>
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/rsa.h>
#include <openssl/x509.h>
#include <string>

namespace weir::os {
namespace {

template <class T>
using Freed = std::unique_ptr<T, void (*)(T*)>;

const unsigned char* octets_of(std::string_view text) {
    return reinterpret_cast<const unsigned char*>(text.data());
}

Freed<BIGNUM> big_number(std::string_view bytes) {
    return {BN_bin2bn(octets_of(bytes), static_cast<int>(bytes.size()), nullptr), BN_free};
}

// Null: the values are no key.
Freed<EVP_PKEY> public_key(const char* type, OSSL_PARAM_BLD& values) {
    const Freed<OSSL_PARAM> parameters(OSSL_PARAM_BLD_to_param(&values), OSSL_PARAM_free);
    const Freed<EVP_PKEY_CTX> context(EVP_PKEY_CTX_new_from_name(nullptr, type, nullptr), EVP_PKEY_CTX_free);
    EVP_PKEY* key = nullptr;
    if (parameters && context && EVP_PKEY_fromdata_init(context.get()) == 1)
        EVP_PKEY_fromdata(context.get(), &key, EVP_PKEY_PUBLIC_KEY, parameters.get());
    ERR_clear_error();
    return {key, EVP_PKEY_free};
}

// Null: the bytes are no public key on P-256.
Freed<EVP_PKEY> der_p256_key(std::string_view der) {
    const unsigned char* next = octets_of(der);
    Freed<EVP_PKEY> key(d2i_PUBKEY(nullptr, &next, static_cast<long>(der.size())), EVP_PKEY_free);
    std::array<char, 32> curve{};
    if (key && (EVP_PKEY_get_group_name(key.get(), curve.data(), curve.size(), nullptr) != 1 ||
                std::string_view(curve.data()) != "prime256v1"))
        key.reset();
    ERR_clear_error();
    return key;
}

bool verifies(EVP_PKEY& key, Hash hash, bool is_pss, std::string_view message, std::string_view signature) {
    const Freed<EVP_MD_CTX> context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
    EVP_PKEY_CTX* options = nullptr;
    const bool is_good =
        context &&
        EVP_DigestVerifyInit_ex(context.get(), &options, hash_name(hash), nullptr, nullptr, &key, nullptr) == 1 &&
        (!is_pss || EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) == 1) &&
        EVP_DigestVerify(context.get(), octets_of(signature), signature.size(), octets_of(message), message.size()) ==
            1;
    ERR_clear_error();  // or this thread's next TLS call would find it
    return is_good;
}

}  // namespace

bool is_signed_by_rsa(std::string_view modulus, std::string_view exponent, Hash hash, bool is_pss,
                      std::string_view message, std::string_view signature) {
    const Freed<BIGNUM> n = big_number(modulus), e = big_number(exponent);
    const Freed<OSSL_PARAM_BLD> values(OSSL_PARAM_BLD_new(), OSSL_PARAM_BLD_free);
    if (!n || !e || !values || BN_num_bits(n.get()) < 2048 || BN_num_bits(e.get()) < 2) return false;
    OSSL_PARAM_BLD_push_BN(values.get(), OSSL_PKEY_PARAM_RSA_N, n.get());
    OSSL_PARAM_BLD_push_BN(values.get(), OSSL_PKEY_PARAM_RSA_E, e.get());
    const Freed<EVP_PKEY> key = public_key("RSA", *values);
    return key && verifies(*key, hash, is_pss, message, signature);
}

bool is_signed_by_p256(std::string_view x, std::string_view y, std::string_view message, std::string_view signature) {
    constexpr std::size_t size = 32;
    const Freed<OSSL_PARAM_BLD> values(OSSL_PARAM_BLD_new(), OSSL_PARAM_BLD_free);
    const Freed<ECDSA_SIG> pair(ECDSA_SIG_new(), ECDSA_SIG_free);
    if (!values || !pair || x.size() != size || y.size() != size || signature.size() != 2 * size) return false;
    const std::string point = concat('\4', x, y);  // uncompressed
    OSSL_PARAM_BLD_push_utf8_string(values.get(), OSSL_PKEY_PARAM_GROUP_NAME, "P-256", 0);
    OSSL_PARAM_BLD_push_octet_string(values.get(), OSSL_PKEY_PARAM_PUB_KEY, point.data(), point.size());
    const Freed<EVP_PKEY> key = public_key("EC", *values);
    if (!key || ECDSA_SIG_set0(pair.get(), big_number(signature.substr(0, size)).release(),
                               big_number(signature.substr(size)).release()) != 1)
        return false;
    std::array<unsigned char, 2 * size + 8> der{};
    unsigned char* end = der.data();
    const int length = i2d_ECDSA_SIG(pair.get(), &end);
    return length > 0 && verifies(*key, Hash::sha256, false, message,
                                  {reinterpret_cast<const char*>(der.data()), static_cast<std::size_t>(length)});
}

bool is_signed_by_der_p256(std::string_view key, std::string_view message, std::string_view signature) {
    const Freed<EVP_PKEY> parsed = der_p256_key(key);
    return parsed && verifies(*parsed, Hash::sha256, false, message, signature);
}

bool is_der_p256_key(std::string_view key) {
    return der_p256_key(key) != nullptr;
}

}  // namespace weir::os
