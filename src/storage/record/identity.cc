#include "record/identity.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

namespace weir::record {

bool guesses_id(const Schema& schema) {
    return schema.lenient && schema.dedup_key.size() == 1;  // two: a CloudEvent's source and id
}

bool is_key(std::string_view typed_key_bytes, std::size_t columns) {
    constexpr std::size_t empty_text_bytes = sizeof(std::uint8_t) + sizeof(std::uint32_t);
    return typed_key_bytes.size() > columns * empty_text_bytes;
}

std::uint64_t content_hash(const FingerprintKey& key, std::string_view event) {
    return XXH3_64bits_withSeed(event.data(), event.size(), key.seed) | 1;
}

Fingerprint event_fingerprint(const FingerprintKey& key, const Schema& schema, std::string_view typed_key_bytes,
                              std::string_view event) {
    Fingerprint id = fingerprint(key, typed_key_bytes);
    if (guesses_id(schema)) id.lo = content_hash(key, event);
    return id;
}

Fingerprint look_up_fingerprint(const FingerprintKey& key, const Schema& schema, std::string_view typed_key_bytes) {
    Fingerprint id = fingerprint(key, typed_key_bytes);
    if (guesses_id(schema)) id.lo = 0;
    return id;
}

}  // namespace weir::record
