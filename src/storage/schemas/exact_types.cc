#include "schemas/exact_types.h"

#include "schemas/avro/avro.h"

#include <cstddef>
#include <set>
#include <vector>

namespace weir::schemas {
namespace {

std::string exact_type(const AvroSchema& schema, const AvroType& type) {
    constexpr std::size_t column_digits_max = 38, millisecond_digits = 3;
    if (type.logical == AvroLogical::decimal && type.precision <= column_digits_max)
        return "DECIMAL(" + std::to_string(type.precision) + ", " + std::to_string(type.scale) + ")";
    if (type.logical == AvroLogical::timestamp || type.logical == AvroLogical::local_timestamp)
        return type.scale > millisecond_digits ? "TIMESTAMP(6)" : "";
    if (type.kind != AvroKind::one_of) return "";
    std::set<std::string> types;
    for (const std::size_t branch : type.parts)
        if (schema.types[branch].kind != AvroKind::null) types.insert(exact_type(schema, schema.types[branch]));
    return types.size() == 1 ? *types.begin() : "";
}

}  // namespace

std::map<std::string, std::string> exact_types_of(const Source& source) {
    if (source.type != Type::avro) return {};
    const Result<AvroSchema> parsed = parse_avro(source);
    if (!parsed) return {};
    const AvroSchema& schema = parsed.value();
    const AvroType& root = schema.types[schema.root];
    const std::vector<std::size_t> records = root.kind == AvroKind::one_of ? root.parts : std::vector{schema.root};
    std::map<std::string, std::string> types;
    for (const std::size_t index : records) {
        for (const AvroField& field : schema.types[index].fields)
            types.try_emplace(field.name, exact_type(schema, schema.types[field.type]));
    }
    return types;
}

}  // namespace weir::schemas
