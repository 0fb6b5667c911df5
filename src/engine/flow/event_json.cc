#include "flow/event_json.h"

#include "base/encodings.h"
#include "base/number_text.h"
#include "record/exact_number.h"
#include "record/json.h"
#include "record/json_string.h"
#include "record/json_syntax.h"
#include "record/subtypes.h"
#include "record/time.h"

#include <cmath>
#include <string_view>

namespace weir::apply {
namespace {

// As a member it is one level deeper, and the whole event must stay readable.
bool is_member_json(std::string_view text) {
    return record::is_json(text) &&
           (text.size() < 2 * limits::json_depth_max - 2 || record::is_shallow_json(concat("[", text, "]")));
}

}  // namespace

void append_json_number(std::string& out, const store::Value& value) {
    if (value.type == store::ValueType::real) return append_real(out, value.real);
    append_integer(out, value.integer);
}

void append_json_token(std::string& out, const store::Value& json) {
    const bool is_whole = json.text.find_first_not_of("-0123456789") == std::string_view::npos;
    record::Column column;
    // An integer beyond 64 bits is text, as ->> gives it, so that it keeps its digits.
    column.type =
        is_whole && !number_from<std::int64_t>(json.text) ? record::ColumnType::text : record::ColumnType::json;
    append_json_value(out, column, json);
}

void append_json_value(std::string& out, const record::Column& column, const store::Value& value) {
    switch (value.type) {
        case store::ValueType::null:
            break;
        case store::ValueType::integer:
            if (column.type == record::ColumnType::boolean)
                out += value.integer != 0 ? "true" : "false";
            else if (column.has_microseconds())
                record::append_json_string(record::format_microseconds(value.integer), out);
            else if (column.type == record::ColumnType::timestamp)
                record::append_json_string(record::format_rfc3339(value.integer), out);
            else
                append_json_number(out, value);
            return;
        case store::ValueType::real:
            if (std::isfinite(value.real)) return append_json_number(out, value);
            break;
        case store::ValueType::text:
            if (column.is_exact()) {
                out += record::shown_decimal(value.text, {column.precision, column.scale});
                return;
            }
            if (!record::is_utf8(value.text)) break;
            if (column.type == record::ColumnType::json && !column.is_untyped && is_member_json(value.text))
                out += value.text;
            else
                record::append_json_string(value.text, out);
            return;
        case store::ValueType::blob:
            out += '"';
            append_base64(out, value.text);
            out += '"';
            return;
    }
    out += "null";
}

}  // namespace weir::apply
