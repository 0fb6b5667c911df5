#include "postgres/rows.h"

#include "postgres/wire.h"

#include <string_view>

namespace weir::postgres {
namespace {

using CopyFormat = CopyOptions::Format;

// The signature, no flags and no extension. ADBC expects it in one message with the first row, as PostgreSQL sends it.
constexpr std::string_view binary_copy_header("PGCOPY\n\377\r\n\0\0\0\0\0\0\0\0\0", 19);

void put_field(std::string& out, std::string_view text, const CopyOptions& copy, bool forces_quotes) {
    if (copy.format == CopyFormat::text) {
        for (const char c : text) {
            const bool is_control = c >= '\b' && c <= '\r';
            if (is_control || c == '\\' || c == copy.delimiter) out += '\\';
            out += is_control ? "btnvfr"[c - '\b'] : c;
        }
        return;
    }
    const bool has_quotes =
        forces_quotes || text == copy.null || text == "\\." ||
        text.find_first_of(std::string{copy.delimiter, copy.quote, '\n', '\r'}) != std::string::npos;
    if (has_quotes) out += copy.quote;
    for (const char c : text) {
        if (has_quotes && (c == copy.quote || c == copy.escape)) out += copy.escape;
        out += c;
    }
    if (has_quotes) out += copy.quote;
}

}  // namespace

void RowWriter::begin_copy(std::string& out) const {
    if (!copy) return;
    const bool is_binary_copy = copy->format == CopyFormat::binary;
    std::string body(1, is_binary_copy ? '\1' : '\0'), header;
    put16(body, static_cast<std::int64_t>(columns.size()));
    for (const pgsql::Column& column : columns) {
        put16(body, is_binary_copy ? 1 : 0);
        if (&column != columns.data()) header += copy->delimiter;
        put_field(header, column.name, *copy, false);
    }
    put_message(out, 'H', body);
    if (copy->has_header && !is_binary_copy) put_message(out, 'd', header + '\n');
}

Checked<> RowWriter::put_row(std::string& out, std::span<const store::Value> values, bool is_first) const {
    const CopyOptions* line = copy && copy->format != CopyFormat::binary ? &*copy : nullptr;
    const std::size_t begin = out.size();
    put_message(out, copy ? 'd' : 'D');
    if (copy && line == nullptr && is_first) out += binary_copy_header;
    if (line == nullptr) put16(out, static_cast<std::int64_t>(columns.size()));
    std::string field;
    for (std::size_t i = 0; i < columns.size(); ++i) {
        const pgsql::Type type = columns[i].type;
        const bool is_null = values[i].type == store::ValueType::null;
        bool fits = true;
        if (line != nullptr) {
            if (i > 0) out += line->delimiter;
            field.clear();
            fits = is_null || put_text_value(field, type, values[i], zone);
            if (is_null)
                out += line->null;
            else
                put_field(out, field, *line, line->quotes_all);
        } else {
            const std::size_t at = out.size();
            put32(out, -1);
            if (is_null) continue;
            fits = copy || is_binary(binary, i) ? put_binary_value(out, type, values[i])
                                                : put_text_value(out, type, values[i], zone);
            set_length(out, at);
        }
        if (fits) continue;
        out.resize(begin);
        const pgsql::TypeRow* row = pgsql::find_type(type);
        return Problem{"22003", "a value of column \"" + columns[i].name + "\" does not fit its type " +
                                    std::string(row != nullptr ? row->sql_name : "") + "; cast the column to text"};
    }
    if (line != nullptr) out += '\n';
    set_length(out, begin + 1, 4);
    return {};
}

void RowWriter::end_copy(std::string& out, bool is_empty) const {
    if (!copy) return;
    if (copy->format == CopyFormat::binary)
        put_message(out, 'd', std::string(is_empty ? binary_copy_header : "") + "\377\377");
    put_message(out, 'c');
}

}  // namespace weir::postgres
