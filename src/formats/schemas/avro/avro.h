// Avro (specification 1.12): a schema as a table of types, its binary encoding, and the rules of schema resolution.
#pragma once

#include "base/result.h"
#include "schemas/detail/findings.h"
#include "schemas/detail/json_output.h"
#include "schemas/schema.h"
#include "schemas/type_graph.h"

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir::schemas {

// In the order of avro_kind_names. The primitive types come first.
enum class AvroKind : std::uint8_t {
    null,
    boolean,
    int32,
    int64,
    float32,
    float64,
    bytes,
    string,
    record,
    enumeration,
    array,
    map,
    fixed,
    one_of,
};
constexpr std::array<std::string_view, 14> avro_kind_names = {"null",   "boolean", "int",    "long",   "float",
                                                              "double", "bytes",   "string", "record", "enum",
                                                              "array",  "map",     "fixed",  "union"};

// The logical types that change a value's JSON. All others are read as their underlying type.
enum class AvroLogical : std::uint8_t { none, decimal, date, timestamp, local_timestamp };
constexpr std::size_t avro_decimal_digits_max = 150, avro_decimal_bytes_max = 64;

struct AvroField {
    std::string name;
    std::string key;  // "name":
    std::vector<std::string> aliases;
    std::size_t type = 0;
    // A default that is no value of the type is accepted, as other registries do, but no reader could use it.
    enum class Default : std::uint8_t { none, valid, invalid } default_value = Default::none;
    std::string default_text = {};  // a valid one, as JSON
    std::size_t default_type = 0;   // `type`, or the first branch of that union that it is a value of
};

struct AvroType {
    AvroKind kind = AvroKind::null;
    AvroLogical logical = AvroLogical::none;
    std::size_t precision = 0, scale = 0;  // of a decimal. A timestamp's scale is 3, 6 or 9
    std::string name;                      // of a record, an enum or a fixed, without the namespace
    std::vector<std::string> aliases;      // also without it
    std::vector<AvroField> fields;
    std::vector<std::string> symbols;
    std::string default_symbol;  // of an enum; empty: none
    std::string annotation;  // its logical type or its name in Kafka Connect, also one that is read as the plain type
    std::vector<FilledField> filled;
    std::size_t size = 0;            // of a fixed
    std::vector<std::size_t> parts;  // the items of an array, the values of a map, the branches of a union
};

struct AvroSchema {
    std::vector<AvroType> types;  // they refer to each other by index
    std::size_t root = 0;
    std::string normalised;
};

Result<AvroSchema> parse_avro(const Source& source);
std::vector<Field> fields_of(const AvroSchema& schema);
TypeGraph graph_of(const AvroSchema& schema);
Status read_avro(const AvroSchema& schema, std::string_view body, JsonOutput& out);
bool fits_avro(const AvroSchema& schema, std::string_view body, JsonEstimate out);
void compare(const AvroSchema& reader, const AvroSchema& writer, Findings& findings);

}  // namespace weir::schemas
