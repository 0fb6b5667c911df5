// The versions of a stream's subject in the schema registry, as a decoder uses them (schemas/stream_schemas.h has the
// implementation). Immutable, so any thread may use it.
//
//   value = 0x00 | schema id, 4 bytes big-endian | Avro, Protobuf or JSON      (Confluent's wire format)
#pragma once

#include "base/result.h"
#include "base/wire.h"

#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

namespace weir::record {

// JSON never begins like this.
constexpr bool has_schema_id(std::string_view value) {
    return value.size() >= 5 && value[0] == '\0';
}

inline std::int32_t schema_id_of(std::string_view value) {
    be32 id;
    std::memcpy(&id, value.data() + 1, sizeof id);
    return id;
}

enum class Decoding : std::uint8_t { fine, no_schema, invalid };

class RegisteredSchemas {
  public:
    virtual ~RegisteredSchemas() = default;

    // Replaces `json` with the JSON of `value`, and leaves room for JsonDecoder::padding_bytes after it. A version
    // applies only to records from the offsets at which the stream got it, so the result for a stored record changes
    // only with DECODE AGAIN. `partition` -1: the record arrives now.
    // Errors: not_found (no id, or none of this subject), invalid_argument, too_large.
    virtual Status to_json(std::string_view value, std::int32_t partition, std::int64_t offset,
                           std::string& json) const = 0;

    // Says whether to_json() would decode a value that has an id and arrives now, at a lower cost.
    virtual Decoding check(std::string_view value, std::string& scratch) const = 0;

    // Whether the id that `value` begins with is a version of the subject now.
    virtual bool has_version(std::string_view value) const = 0;

    // Whether the column of this number is a time, and the version of `value` has another kind of number in its place.
    virtual bool would_misread(std::string_view value, std::uint32_t column) const = 0;

    // Whether `json`, which is valid JSON, satisfies the version that `value` names, or else the latest one.
    // Errors: invalid_argument, with the path of the fault.
    virtual Status validate(std::string_view value, std::string_view json) const = 0;

    // Whether events without an id can be validated. Errors: unsupported (the latest version is Avro or Protobuf).
    virtual Status takes_plain_json() const = 0;
};

// `fine`: also a value that names no schema, such as a small big-endian integer. `schemas` may be null.
inline Decoding try_decoding(const RegisteredSchemas* schemas, std::string_view value, std::string& scratch) {
    if (!has_schema_id(value) || schema_id_of(value) <= 0) return Decoding::fine;
    return schemas == nullptr ? Decoding::no_schema : schemas->check(value, scratch);
}

}  // namespace weir::record
