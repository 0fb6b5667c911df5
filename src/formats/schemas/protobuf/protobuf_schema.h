// A Protobuf file as a table of messages. libprotobuf parses the file; values are read by our own bounded walk.
//
// In Confluent's framing, a value begins with the place of its message in the file: a count and so many indexes, all
// zigzag varints. A count of zero means the first message.
#pragma once

#include "base/result.h"
#include "schemas/detail/findings.h"
#include "schemas/detail/json_output.h"
#include "schemas/schema.h"
#include "schemas/type_graph.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace weir::schemas {

// With the numbers of FieldDescriptorProto.Type. Groups (10) are refused.
enum class ProtobufKind : std::uint8_t {
    float64 = 1,
    float32 = 2,
    int64 = 3,
    uint64 = 4,
    int32 = 5,
    fixed64 = 6,
    fixed32 = 7,
    boolean = 8,
    string = 9,
    message = 11,
    bytes = 12,
    uint32 = 13,
    enumeration = 14,
    sfixed32 = 15,
    sfixed64 = 16,
    sint32 = 17,
    sint64 = 18,
};

struct ProtobufField {
    std::string name;
    std::string key;        // "name":
    std::string type_name;  // "int32", "shop.Order"
    std::uint32_t number = 0;
    ProtobufKind kind = ProtobufKind::int32;
    std::size_t type = 0;  // into `messages` or `enums`
    std::string oneof;     // its name; empty: none
    bool is_repeated = false, is_map = false, is_required = false;
    bool is_unknown = false;    // its type is in a file that nobody has registered: bytes, or the number of an enum
    bool is_null = false;       // google.protobuf.NullValue
    bool has_presence = false;  // if it is absent, it is left out; otherwise it has its default
};

struct ProtobufMessage {
    // The well-known types that become one JSON value.
    enum class Shape : std::uint8_t {
        object,
        timestamp,
        duration,
        wrapper,  // its one field: also Struct and ListValue
        value,    // the field of its oneof that is set
        field_mask,
        any,
    };

    std::string name;  // in full
    Shape shape = Shape::object;
    bool is_map_entry = false;
    std::vector<ProtobufField> fields;  // by number
    std::vector<std::size_t> nested;    // as declared
};

struct ProtobufSchema {
    std::vector<ProtobufMessage> messages;  // also those of imports that it uses
    std::vector<std::map<std::int32_t, std::string>> enums;
    std::vector<std::size_t> top;  // the file's messages, as declared
    Mapping mapping = Mapping::first;
    std::string package;
    std::string normalised;
};

Result<ProtobufSchema> parse_protobuf(const Source& source);
std::vector<Field> fields_of(const ProtobufSchema& schema);
TypeGraph graph_of(const ProtobufSchema& schema);
// Of the file's messages other than map entries, by message index.
std::map<std::vector<std::size_t>, std::string_view> indexed_names(const ProtobufSchema& schema);
Status read_protobuf(const ProtobufSchema& schema, std::string_view body, JsonOutput& out);
void compare(const ProtobufSchema& reader, const ProtobufSchema& writer, Findings& findings);

}  // namespace weir::schemas
