// Values of rows as text and bytes. Pure functions.
#pragma once

#include "adapters/target.h"
#include "store/value.h"

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace weir::adapters {

// A TIMESTAMP as RFC 3339, a BOOLEAN as true or false, other numbers with all their digits, text and blobs as they
// are. NULL appends nothing.
void append_plain(std::string& out, Type type, const store::Value& value);
// As the HTTP API shows it: blobs in base64, JSON as it is, on one line.
void append_json(std::string& out, Type type, const store::Value& value);
// These columns of a row, as a JSON object.
void append_json_object(std::string& out, const Relation& relation, std::span<const std::size_t> columns,
                        const store::Value* values);

std::optional<std::string> uuid_bytes(std::string_view text);  // big-endian; nothing: it is not a UUID

constexpr std::int64_t floor_divided(std::int64_t number, std::int64_t divisor) {
    return number / divisor - (number % divisor < 0 ? 1 : 0);
}

}  // namespace weir::adapters
