// SQL values one after the other in a string, for rows that wait or go to another shard.
//
//   value   type:1 | nothing, or number:8, or size:4 and bytes
#pragma once

#include "base/wire.h"
#include "store/value.h"

#include <bit>
#include <cstdint>
#include <string>

namespace weir::statement {

inline void pack_value(std::string& bytes, const store::Value& value) {
    WireWriter out(bytes);
    out.u8(static_cast<std::uint8_t>(value.type));
    if (value.type == store::ValueType::integer)
        out.i64(value.integer);
    else if (value.type == store::ValueType::real)
        out.i64(std::bit_cast<std::int64_t>(value.real));
    else if (value.type != store::ValueType::null)
        out.bytes(value.text);
}

// The result borrows the reader's bytes.
inline store::Value unpack_value(WireReader& in) {
    const auto type = static_cast<store::ValueType>(in.u8());
    if (type == store::ValueType::null) return {};
    if (type == store::ValueType::integer) return store::Value::of(in.i64());
    if (type == store::ValueType::real) return store::Value::of(std::bit_cast<double>(in.i64()));
    return type == store::ValueType::blob ? store::Value::of_blob(in.bytes()) : store::Value::of(in.bytes());
}

}  // namespace weir::statement
