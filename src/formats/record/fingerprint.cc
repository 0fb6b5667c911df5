#include "record/fingerprint.h"

#define XXH_INLINE_ALL
#include "base/ascii.h"
#include "base/concat.h"
#include "base/json_cursor.h"
#include "base/wire.h"
#include "record/identity.h"
#include "record/now_default.h"

#include <algorithm>
#include <bit>
#include <xxhash.h>

namespace weir::record {
namespace {

// Returns the value of a member as it is written, or "".
std::string_view raw_member(std::string_view object, std::string_view name) {
    JsonCursor in(object);
    for (bool has_more = in.take('{'); has_more; has_more = in.take(',')) {
        const bool is_wanted = in.name() == name;
        if (const std::string_view value = in.skip(); is_wanted) return value;
    }
    return {};
}

}  // namespace

Fingerprint fingerprint(const FingerprintKey& key, std::string_view typed_key_bytes) {
    const XXH128_hash_t hash = XXH3_128bits_withSeed(typed_key_bytes.data(), typed_key_bytes.size(), key.seed);
    return {hash.high64, hash.low64 | 1};  // lo = 0 is kept for "no key"
}

void append_key(std::string& typed_key_bytes, ColumnType type, std::string_view text) {
    WireWriter writer(typed_key_bytes);
    writer.u8(static_cast<std::uint8_t>(type));
    writer.bytes(text);
}

void append_key(std::string& typed_key_bytes, ColumnType type, std::int64_t number) {
    // -0.0 equals 0.0, so both are one key.
    const bool is_zero = type == ColumnType::real && std::bit_cast<double>(number) == 0;
    append_key(typed_key_bytes, type, bytes_of(lei64(is_zero ? 0 : number)));
}

bool typed_key(const Schema& schema, const ColumnBatch& batch, std::size_t row, std::string& typed_key_bytes) {
    typed_key_bytes.clear();
    for (const int key_column : schema.dedup_key) {
        const auto c = static_cast<std::size_t>(key_column);
        const ColumnType type = schema.columns[c].type;
        if (batch.columns[c].present[row] == 0) return false;
        if (schema.lenient && is_sliced(type) && batch.text(c, row).empty()) return false;  // an empty id is no id
        if (is_sliced(type))
            append_key(typed_key_bytes, type, batch.text(c, row));
        else
            append_key(typed_key_bytes, type, batch.columns[c].number[row]);
    }
    return is_key(typed_key_bytes, schema.dedup_key.size());
}

std::uint32_t murmur2(std::string_view key) {
    constexpr std::uint32_t multiplier = 0x5bd1e995;
    const char* at = key.data();
    std::size_t left = key.size();
    std::uint32_t hash = 0x9747b28cu ^ static_cast<std::uint32_t>(left);
    for (; left >= 4; at += 4, left -= 4) {
        std::uint32_t word = WireReader({at, 4}).u32();
        word *= multiplier;
        word ^= word >> 24;
        word *= multiplier;
        hash = hash * multiplier ^ word;
    }
    if (left > 0) {
        for (std::size_t i = left; i-- > 0;)
            hash ^= static_cast<std::uint32_t>(static_cast<std::uint8_t>(at[i])) << (8 * i);
        hash *= multiplier;
    }
    hash ^= hash >> 13;
    hash *= multiplier;
    return hash ^ hash >> 15;
}

bool guesses_id(const Schema& schema) {
    return (schema.lenient || schema.dedup_if_identical) &&
           schema.dedup_key.size() == 1;  // two: a CloudEvent's source and id
}

bool has_request_key(const Schema& schema) {
    const auto is_in_request = [](const std::vector<PathStep>& steps) {
        return steps.size() > 1 && same_text(steps[0].name, request_member);
    };
    return !schema.dedup_key.empty() && std::ranges::all_of(schema.dedup_key, [&](int c) {
        const Column& column = schema.columns[static_cast<std::size_t>(c)];
        return is_in_request(column.match ? column.match->member.steps : column.path) &&
               std::ranges::all_of(column.further_paths, is_in_request, &ColumnPath::steps);
    });
}

std::string_view distinct_part(const Schema& schema, std::string_view event) {
    if (guesses_id(schema)) return event;
    if (!has_request_key(schema)) return {};
    const std::string_view request = raw_member(event, request_member);
    if (const std::string_view digest = raw_member(request, digest_member); !digest.empty()) return digest;
    const std::string_view position = raw_member(request, position_member);
    return is_digits(position) && position != "0" ? position : std::string_view();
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
    if (guesses_id(schema))
        id.lo = content_hash(key, event);
    else if (const std::string_view part = distinct_part(schema, event); !part.empty())
        id.lo = content_hash({id.hi}, part);
    return id;
}

std::string batch_digest(const Schema& schema, std::string_view event) {
    const bool has_times = has_now_defaults(schema);
    std::uint64_t digest = 0;
    JsonCursor in(event);
    for (bool has_more = in.take('{'); has_more; has_more = in.take(',')) {
        const std::string_view name = in.name().value_or("");
        const auto gets_time = [name](const Column& column) {
            return has_now_default(column) && !column.path.empty() && column.path[0].name == name;
        };
        const bool is_sent = name != request_member && !(has_times && std::ranges::any_of(schema.columns, gets_time));
        const std::uint64_t named = content_hash({digest}, name);
        if (const std::string_view value = in.skip(); is_sent) digest = content_hash({named}, value);
    }
    return concat('"', digest, '"');
}

Fingerprint other_batch_id(const Schema& schema, Fingerprint id, std::string_view event) {
    if (!id.has_key()) return id;
    const std::string_view request = raw_member(event, request_member);
    id.lo = raw_member(request, digest_member).empty() ? content_hash({id.hi}, batch_digest(schema, event))
                                                       : content_hash({id.hi}, raw_member(request, position_member));
    return id;
}

Fingerprint look_up_fingerprint(const FingerprintKey& key, const Schema& schema, std::string_view typed_key_bytes) {
    Fingerprint id = fingerprint(key, typed_key_bytes);
    if (shares_keys(schema)) id.lo = 0;
    return id;
}

}  // namespace weir::record
