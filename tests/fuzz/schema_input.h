// What the fuzz targets of the three schema types share. An input is a schema, a NUL, and a value. Whatever is decoded
// must be JSON that the reader of events accepts.
#pragma once

#include "require.h"
#include "schemas/json_tree.h"
#include "schemas/resolution.h"
#include "schemas/schema.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

namespace weir::fuzz {

inline int feed_schema(schemas::Type type, const std::uint8_t* data, std::size_t size) {
    const std::string_view input(reinterpret_cast<const char*>(data), size);
    const std::string_view text = input.substr(0, input.find('\0')),
                           value = input.substr(std::min(text.size() + 1, size));
    const auto compiled = schemas::Schema::compile({type, std::make_shared<const std::string>(text)});
    if (!compiled) return 0;
    const schemas::Schema& schema = *compiled.value();
    (void)schema.fields();
    (void)schema.cannot_read(schema);
    (void)schemas::resolve(schema.graph(), schema.graph(), true);
    std::string json;
    const bool is_valid = schema.check(value, json).has_value();
    require(schema.to_json(value, json).has_value() == is_valid);
    if (!is_valid) return 0;
    const bool is_json = schemas::JsonTree().parse(json).has_value();
    require(is_json || type == schemas::Type::json);
    if (is_json) (void)schema.validate(json);
    return 0;
}

}  // namespace weir::fuzz
