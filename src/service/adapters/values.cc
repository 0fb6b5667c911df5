#include "adapters/values.h"

#include "base/encodings.h"
#include "base/json_text.h"
#include "base/number_text.h"
#include "record/json_string.h"
#include "record/json_syntax.h"
#include "record/subtypes.h"
#include "record/time.h"

namespace weir::adapters {

void append_plain(std::string& out, Type type, const store::Value& value) {
    if (value.type == store::ValueType::real) {
        append_real(out, value.real);  // 1.0 and 1 are different keys
    } else if (value.type != store::ValueType::integer) {
        out += value.text;
    } else if (type == Type::timestamp) {
        out += record::format_rfc3339(value.integer);
    } else if (type == Type::boolean) {
        out += value.integer != 0 ? "true" : "false";
    } else {
        append_integer(out, value.integer);
    }
}

void append_json(std::string& out, Type type, const store::Value& value) {
    switch (value.type) {
        case store::ValueType::null:
            out += "null";
            return;
        case store::ValueType::integer:
            if (type == Type::timestamp) return record::append_json_string(record::format_rfc3339(value.integer), out);
            return append_plain(out, type, value);
        case store::ValueType::real:
            return append_json_real(out, value.real);
        case store::ValueType::blob:
            return record::append_json_string(to_base64(value.text), out);
        case store::ValueType::text:
            // The text of a REAL is the digits of a DECIMAL.
            if ((type != Type::json && type != Type::real) || !record::is_json(value.text))
                return record::append_json_string(value.text, out);
            for (const char c : value.text)
                out += c == '\n' || c == '\r' ? ' ' : c;
            return;
    }
}

void append_json_object(std::string& out, const Relation& relation, std::span<const std::size_t> columns,
                        const store::Value* values) {
    out += '{';
    for (const std::size_t& c : columns) {
        if (&c != columns.data()) out += ',';
        record::append_json_string(relation.columns[c].name, out);
        append_json(out += ':', relation.columns[c].type, values[c]);
    }
    out += '}';
}

std::optional<std::string> uuid_bytes(std::string_view text) {
    std::optional<std::string> digits = record::uuid_of_text(text);
    if (!digits) return std::nullopt;
    std::erase(*digits, '-');
    return from_hex(*digits);
}

}  // namespace weir::adapters
