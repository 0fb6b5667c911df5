// A schema of the registry: Avro, JSON Schema or Protobuf. It turns values into JSON and is compared with other
// versions. Immutable, so any thread may use it.
//
// Schemas and values are trees, and this room recurses over them. Every walk stops at `depth_max`.
#pragma once

#include "base/limits.h"
#include "base/result.h"
#include "record/schema.h"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::schemas {

constexpr std::size_t text_bytes_max = 256 * limits::kib;  // of one schema
constexpr std::size_t imports_max = 100;                   // direct and indirect references of one schema
constexpr std::size_t depth_max = limits::json_depth_max;

enum class Type : std::uint8_t { avro, json, protobuf };
std::string_view name_of(Type type);  // "AVRO", "JSON", "PROTOBUF"
std::optional<Type> parse_type(std::string_view name);

struct Import {
    std::string name;  // as the schema refers to it
    std::shared_ptr<const std::string> text;
};

// How Protobuf values become JSON. A stream keeps, for each version, the mapping that it got the version with.
enum class Mapping : std::uint8_t {
    first,      // Struct, Duration, Any and FieldMask are ordinary messages; a type of an unregistered file is bytes
    json_form,  // from format 4: those as Protobuf's JSON has them, and an integer above 2^63 - 1 as a string
};

// A field that an Avro version has dropped. Its records get the field's default, as an earlier consumer reads them.
struct FilledField {
    std::size_t record = 0;  // into TypeGraph::nodes
    std::string name, json;
};

struct Source {
    Type type = Type::avro;
    std::shared_ptr<const std::string> text;
    std::vector<Import> imports = {};  // each after those that it refers to
    Mapping mapping = Mapping::json_form;
    std::vector<FilledField> filled = {};
};

// A top-level field, and the type of the column that reads it.
struct Field {
    std::string name;
    record::ColumnType type = record::ColumnType::json;
    bool is_untyped = false;                // ANY: numbers and text
    std::vector<std::string> aliases = {};  // its earlier names, in Avro
    std::string identity = {};              // in Protobuf: its message and its number, which stay when it is renamed
    std::string default_json = {};          // its default as a record's JSON would have it; empty: none
    bool operator==(const Field&) const = default;
};

struct TypeGraph;

class Schema {
  public:
    // Errors: invalid_argument, too_large.
    static Result<std::shared_ptr<const Schema>> compile(const Source& source);
    ~Schema();

    Type type() const;
    // The same text for schemas that differ only in layout.
    const std::string& normalised() const;
    // Whether a message index means the same in both, which have the same normalised text. In Protobuf it counts the
    // entry types of maps, and that text does not show where they stand.
    bool has_indexes_of(const Schema& other) const;
    std::vector<Field> fields() const;
    TypeGraph graph() const;

    // Replaces `json` with the JSON of a value, given the bytes after its schema id. Stored events are read this way
    // again and again, so another mapping needs a new Mapping. A JSON body is copied unchecked.
    // Errors: invalid_argument, with the path of the fault; too_large.
    Status to_json(std::string_view body, std::string& json) const;
    // Returns what to_json() would. A valid Avro value is usually checked without writing its JSON.
    Status check(std::string_view body, std::string& scratch) const;
    // Of a JSON Schema; the others accept everything. `json` is valid JSON. Errors: invalid_argument, with the path.
    Status validate(std::string_view json) const;

    // Why a consumer with this schema could not read all that `writer` allows; empty: it can. Each text names a field
    // and the rule that it breaks.
    std::vector<std::string> cannot_read(const Schema& writer) const;

  private:
    struct Model;
    explicit Schema(std::unique_ptr<const Model> model);
    std::unique_ptr<const Model> model_;
};

// Clients send Protobuf as .proto text or as a FileDescriptorProto in base64, and the registry stores the text.
// Errors: as Schema::compile().
Result<std::string> protobuf_text(const Source& source);
Result<std::string> protobuf_descriptor(const Source& source);

}  // namespace weir::schemas
