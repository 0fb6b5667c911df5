// PostgreSQL's md5(), sha256() and encode(), and inet() (SEMANTICS 4), and the scalar functions of sketches (hll.h).
// Text counts as its UTF-8. The hashes are libmd's, because OpenSSL reads files when it is first used, and a query's
// process may not.
#include "base/ascii.h"
#include "base/encodings.h"
#include "base/reason.h"
#include "base/wire.h"
#include "record/exact_number.h"
#include "store/detail/function_table.h"
#include "store/functions.h"
#include "store/hll.h"

#include <arpa/inet.h>
#include <cstdint>
#include <md5.h>
#include <sha2.h>
#include <string>

namespace weir::store::detail {
namespace {

template <class State, std::size_t size, auto begin, auto add, auto finish>
std::string hash_of(std::string_view bytes) {
    State state;
    std::string hash(size, '\0');
    begin(&state);
    add(&state, reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size());
    finish(reinterpret_cast<std::uint8_t*>(hash.data()), &state);
    return hash;
}

// RFC 2104, in hex.
std::string hmac_of(std::uint64_t secret, char purpose, std::string_view text, std::size_t bytes) {
    std::string key(1, purpose);
    WireWriter(key).u64(secret);
    key.resize(SHA256_BLOCK_LENGTH);
    const auto pass = [&key](char pad, std::string_view rest) {
        std::string block = key;
        for (char& c : block)
            c = static_cast<char>(c ^ pad);
        return hash_of<SHA2_CTX, SHA256_DIGEST_LENGTH, SHA256Init, SHA256Update, SHA256Final>(block.append(rest));
    };
    return to_hex(pass('\x5c', pass('\x36', text)).substr(0, bytes));
}

void md5_in_hex(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    const std::string_view bytes = argument_text(arguments[0]);
    give_string(context, to_hex(hash_of<MD5_CTX, MD5_DIGEST_LENGTH, MD5Init, MD5Update, MD5Final>(bytes)));
}

void sha256_bytes(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    const std::string hash =
        hash_of<SHA2_CTX, SHA256_DIGEST_LENGTH, SHA256Init, SHA256Update, SHA256Final>(argument_text(arguments[0]));
    set_result(context, Value::of_blob(hash));
}

void encode_bytes(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    std::string_view bytes = argument_text(arguments[0]);
    const std::string_view format = argument_text(arguments[1]);
    if (same_text(format, "hex")) return give_string(context, to_hex(bytes));
    if (!same_text(format, "base64")) return fail_with(context, "encode() knows the formats 'hex' and 'base64'");
    constexpr std::size_t line_bytes = 57;  // PostgreSQL ends a line after 76 characters
    std::string out;
    for (; bytes.size() >= line_bytes; bytes.remove_prefix(line_bytes))
        out += to_base64(bytes.substr(0, line_bytes)) + '\n';
    give_string(context, out + to_base64(bytes));
}

// 16 bytes that sort as the addresses do. An IPv4 address becomes ::ffff:a.b.c.d.
void address_bytes(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    const std::string text(argument_text(arguments[0]));
    if (text.find('\0') != std::string::npos) return;
    std::string bytes(16, '\0');
    bytes[10] = bytes[11] = '\xff';
    if (inet_pton(AF_INET, text.c_str(), &bytes[12]) == 1 || inet_pton(AF_INET6, text.c_str(), bytes.data()) == 1)
        set_result(context, Value::of_blob(bytes));
}

// Whether the argument is NULL or a sketch. If not, the function's result is an error.
bool check_sketch(sqlite3_context* context, const Value& value) {
    if (value.type == ValueType::null || (value.type == ValueType::blob && !value.text.empty() && is_hll(value.text)))
        return true;
    fail_with(context,
              concat("hll_merge() and hll_count() take a sketch that hll() has made, and got ",
                     value.type == ValueType::blob   ? "a BLOB that is not one"
                     : value.type == ValueType::text ? "a text"
                                                     : "a number",
                     ". To count values, write hll_count(hll(x))"),
              Reason::invalid_value);
    return false;
}

// weir_sketch(x) is x. It stands before each hll_merge(), so that all ways to compute that fail alike.
void checked_sketch(sqlite3_context* context, int, sqlite3_value** arguments) {
    if (const Value value = value_of(arguments[0]); check_sketch(context, value)) set_result(context, value);
}

// These two give hll() the INTEGER, REAL or TIMESTAMP that equals their argument. Any other value stays distinct.
void decimal_to_hash(sqlite3_context* context, int, sqlite3_value** arguments) {
    const Value held = value_of(arguments[0]);
    const std::optional<record::ExactNumber> number = record::ExactNumber::of_held(held.text);
    if (const auto whole = number ? number->integer() : std::nullopt) return set_result(context, Value::of(*whole));
    set_result(context, number && number->survives_as_real() ? Value::of(number->real()) : held);
}

void microseconds_to_hash(sqlite3_context* context, int count, sqlite3_value** arguments) {
    if (has_null(count, arguments)) return;
    const std::int64_t us = sqlite3_value_int64(arguments[0]);
    set_result(context, us % 1000 == 0 ? Value::of(us / 1000) : Value::of_blob(bytes_of(lei64(us))));
}

void count_sketch(sqlite3_context* context, int, sqlite3_value** arguments) {
    if (const Value value = value_of(arguments[0]); check_sketch(context, value))
        sqlite3_result_int64(context, count_of_hll(value.text));
}

}  // namespace

Status register_hll_functions(sqlite3* db) {
    constexpr ScalarFunction functions[] = {{"hll_count", 1, count_sketch},
                                            {"weir_sketch", 1, checked_sketch},
                                            {"weir_hll_decimal", 1, decimal_to_hash},
                                            {"weir_hll_us", 1, microseconds_to_hash}};
    return register_scalars(db, functions);
}

Status register_byte_functions(sqlite3* db) {
    constexpr ScalarFunction functions[] = {
        {"encode", 2, encode_bytes}, {"inet", 1, address_bytes}, {"md5", 1, md5_in_hex}, {"sha256", 1, sha256_bytes}};
    return register_scalars(db, functions);
}

}  // namespace weir::store::detail

std::string weir::store::mask_hash(std::uint64_t secret, std::string_view text) {
    const auto sealed = [secret](const std::string& hash) { return hash + detail::hmac_of(secret, 's', hash, 4); };
    if (text.empty() || (text.size() == 40 && sealed(std::string(text.substr(0, 32))) == text))
        return std::string(text);
    return sealed(detail::hmac_of(secret, 'h', text, 16));
}
