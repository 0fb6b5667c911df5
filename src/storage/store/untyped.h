// Columns without a type (record::Column::is_untyped). A batch holds their JSON tokens; SQL sees what ->> would give.
#pragma once

#include "record/json_look_up.h"
#include "store/value.h"

#include <cstdint>
#include <string>
#include <string_view>

namespace weir::store {

// `token` is well-formed JSON. Text points into it, or into `scratch`.
inline Value untyped_value(std::string_view token, std::string& scratch) {
    if (token.empty() || token[0] == 'n') return Value::null();
    if (token[0] == 't' || token[0] == 'f') return Value::of(std::int64_t{token[0] == 't'});
    if (token[0] == '{' || token[0] == '[') return Value::of(token);
    if (token[0] == '"') {
        if (token.find('\\') == std::string_view::npos) return Value::of(token.substr(1, token.size() - 2));
        scratch = record::json_text_of({record::JsonPiece::Kind::text, token});
        return Value::of(scratch);
    }
    const auto number = record::number_of_text(token);
    if (!number) return Value::null();
    return number->is_integer ? Value::of(number->integer) : Value::of(number->real);
}

}  // namespace weir::store
