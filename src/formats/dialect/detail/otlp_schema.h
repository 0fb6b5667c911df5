// The messages of OTLP (opentelemetry-proto 1.x) as tables: each field's number, its name in OTLP/JSON, and the name
// that it has in an event.
#pragma once

#include "base/protobuf.h"
#include "dialect/otlp.h"

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace weir::dialect::otlp {

inline constexpr std::uint32_t field_number_max = 16;
// otlp_json.cc puts these two into a record instead of its fields if it cannot read them.
inline constexpr std::uint32_t unreadable_json_field = protobuf::field_number_max;
inline constexpr std::uint32_t unreadable_reason_field = protobuf::field_number_max - 1;

enum class Kind : std::uint8_t {
    text,
    id,      // bytes; hex in JSON
    binary,  // bytes; base64 in JSON
    boolean,
    word,  // an enum
    count,
    integer,
    zigzag,
    flags,  // fixed32
    time,   // fixed64, nanoseconds
    fixed_count,
    fixed_integer,
    real,
    object,
    inlined,     // a message whose members go into its parent
    any,         // AnyValue
    attributes,  // repeated KeyValue, which becomes one object
};

constexpr protobuf::Type wire_type(Kind kind) {
    if (kind >= Kind::boolean && kind <= Kind::zigzag) return protobuf::Type::varint;
    if (kind >= Kind::time && kind <= Kind::real) return protobuf::Type::fixed64;
    return kind == Kind::flags ? protobuf::Type::fixed32 : protobuf::Type::bytes;
}

enum class Presence : std::uint8_t {
    unless_zero,  // senders differ in whether they send zero and "", so events have neither
    if_sent,
    always,  // as zero, if it was not sent
    repeated,
};

struct Message;

struct Member {
    std::uint32_t number;
    std::string_view json_name;
    Kind kind;
    std::string_view event_name{};  // empty: otlp.cc reads it by its number
    Presence presence = Presence::unless_zero;
    const Message* message = nullptr;
    std::span<const std::string_view> words{};
};

struct Message {
    std::span<const Member> members;
    bool is_record = false;  // it becomes one event, or one dead letter
};

const Message& request_of(Signal signal);

// Unknown members are ignored, as the specification demands. A record that cannot be read is passed on in
// unreadable_json_field. Errors: invalid_argument (something outside of the records cannot be read), too_large.
Result<std::string> protobuf_of_json(std::string_view json, const Message& request);

}  // namespace weir::dialect::otlp
