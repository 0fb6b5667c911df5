#include "http/detail/result_writer.h"

#include "base/check.h"
#include "base/encodings.h"
#include "base/json_text.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "binder/zones.h"
#include "record/json.h"
#include "record/json_syntax.h"
#include "record/subtypes.h"
#include "record/time.h"

#include <array>
#include <charconv>
#include <cmath>
#include <cstdio>

namespace weir::http {
namespace {

constexpr std::size_t plain_bytes_max = 128 * limits::kib;  // whoever writes slices has not seen the rest

// The body has rows and nothing else.
bool has_only_rows(ResultFormat format) {
    return format != ResultFormat::rows && format != ResultFormat::json_objects;
}

bool is_table(ResultFormat format) {
    return format == ResultFormat::csv || format == ResultFormat::excel;
}

// Whether a spreadsheet would take the text for a formula, or for a number that loses digits: 007, 5E10, a long id.
bool needs_text_mark(std::string_view text) {
    constexpr std::size_t exact_digits_max = 15;
    constexpr std::string_view digits = "0123456789";
    const std::size_t first = text.find_first_not_of(' ');
    if (first == std::string_view::npos) return false;
    if (std::string_view("=+-@\t\r\n").find(text[first]) != std::string_view::npos) return true;
    const std::size_t other = text.find_first_not_of(digits);
    if (other == std::string_view::npos) return text.size() > exact_digits_max || (text.size() > 1 && text[0] == '0');
    return other > 0 && other + 1 < text.size() && (text[other] == 'e' || text[other] == 'E') &&
           text.find_first_not_of(digits, other + 1) == std::string_view::npos;
}

bool is_plain_csv(std::string_view text) {
    return !text.empty() && text.size() <= plain_bytes_max && text.find_first_of(",\"\r\n") == std::string_view::npos &&
           text.front() != ' ' && text.back() != ' ';
}

void append_csv_part(std::string& out, std::string_view text, bool is_plain) {
    std::string repaired;
    if (!record::is_utf8(text)) {
        append_utf8(repaired, text);
        text = repaired;
    }
    if (is_plain) {
        out += text;
        return;
    }
    for (const char c : text) {
        if (c == '"') out += '"';
        out += c;
    }
}

void append_csv_text(std::string& out, std::string_view text, ResultFormat format) {
    const bool is_excel = format == ResultFormat::excel;
    // In many countries a spreadsheet cuts at semicolons, and a formula could begin after one.
    const bool is_plain = is_plain_csv(text) && !(is_excel && text.find_first_of(";\t") != std::string_view::npos);
    if (!is_plain) out += '"';
    if (is_excel && needs_text_mark(text)) out += '\'';
    append_csv_part(out, text, is_plain);
    if (!is_plain) out += '"';
}

// One row must stay one line in NDJSON: whitespace between tokens may hold line ends, strings may not.
void append_in_a_line(std::string& out, std::string_view json) {
    for (const char c : json)
        out += c == '\n' || c == '\r' ? ' ' : c;
}

bool is_decimal(std::string_view type) {
    return type.starts_with("DECIMAL");
}

// What the two notations have alike; `quote` goes around what JSON has only strings for.
void append_scalar(std::string& out, std::string_view type, const store::Value& value, std::string_view quote) {
    switch (value.type) {
        case store::ValueType::integer:
            if (type == "TIMESTAMP")
                out.append(quote).append(record::format_rfc3339(value.integer)).append(quote);
            else if (type == "BOOLEAN" && (value.integer == 0 || value.integer == 1))
                out += value.integer != 0 ? "true" : "false";
            else
                append_integer(out, value.integer);
            return;
        case store::ValueType::real:
            return append_json_real(out, value.real);
        case store::ValueType::blob:
            out += quote;
            append_base64(out, value.text);
            out += quote;
            return;
        case store::ValueType::null:
        case store::ValueType::text:
            CHECK(false);  // each notation has its own
    }
}

// Only a very large or very small number has an exponent, because programs that read amounts do not expect one.
void append_csv_real(std::string& out, double value) {
    if (!(std::abs(value) >= 1e-7 && std::abs(value) < 1e21)) return append_json_real(out, value);
    std::array<char, 48> text;
    const std::string_view digits(
        text.data(), std::to_chars(text.data(), text.data() + text.size(), value, std::chars_format::fixed).ptr);
    append_all(out, digits, digits.find('.') == std::string_view::npos ? ".0" : "");
}

void append_value(std::string& out, std::string_view type, const store::Value& value, ResultFormat format) {
    if (!is_table(format)) return append_json_value(out, type, value);
    if (is_decimal(type)) return append_all(out, value.text);
    if (value.type == store::ValueType::text) return append_csv_text(out, value.text, format);
    if (value.type == store::ValueType::real) return append_csv_real(out, value.real);
    if (value.type != store::ValueType::null) append_scalar(out, type, value, "");
}

void append_ms(std::string& out, double ms) {
    std::array<char, 48> text;
    const int n = std::snprintf(text.data(), text.size(), "%.3f", ms);
    if (n > 0) out.append(text.data(), static_cast<std::size_t>(n));
}

}  // namespace

std::optional<ResultFormat> result_format(std::string_view name) {
    if (name.empty()) return ResultFormat::rows;
    if (name == "ndjson" || name == "JSONEachRow") return ResultFormat::ndjson;
    if (name == "csv" || name == "CSVWithNames") return ResultFormat::csv;
    if (name == "excel") return ResultFormat::excel;
    if (name == "parquet" || name == "Parquet") return ResultFormat::parquet;
    if (name == "JSON") return ResultFormat::json_objects;
    return std::nullopt;
}

std::string_view content_type_of(ResultFormat format) {
    if (!has_only_rows(format)) return "application/json";
    if (is_table(format)) return "text/csv; charset=utf-8; header=present";
    return format == ResultFormat::ndjson ? "application/x-ndjson" : "application/vnd.apache.parquet";
}

void append_json_value(std::string& out, std::string_view type, const store::Value& value) {
    if (value.type == store::ValueType::null) {
        out += "null";
    } else if (value.type != store::ValueType::text) {
        append_scalar(out, type, value, "\"");
    } else if ((type == "JSON" || is_decimal(type)) && record::is_json(value.text)) {
        append_in_a_line(out, value.text);
    } else {
        append_json_string(out, value.text);
    }
}

void append_columns(std::string& out, const std::vector<query::QueryColumn>& columns) {
    out += '[';
    for (const query::QueryColumn& column : columns) {
        // Clients know a DECIMAL as REAL, and a TIMESTAMP(6) as TIMESTAMP.
        if (is_decimal(column.type))
            append_object(out, {{"name", column.name}, {"type", "REAL"}, {"declared", column.type}});
        else if (column.type == record::microseconds_type)
            append_object(out, {{"name", column.name},
                                {"type", "TIMESTAMP"},
                                {"declared", column.type},
                                JsonMember("local", true).only_if(column.bucket.zone == sql::wall_clock_zone)});
        else
            append_object(out, {{"name", column.name},
                                {"type", column.type},
                                JsonMember("bucket", column.bucket.size).only_if(!column.bucket.size.empty()),
                                JsonMember("time_zone", column.bucket.zone)
                                    .only_if(!column.bucket.zone.empty() && column.bucket.zone != sql::wall_clock_zone),
                                JsonMember("local", true).only_if(column.bucket.zone == sql::wall_clock_zone)});
    }
    out += ']';
}

void ResultWriter::columns(const std::vector<query::QueryColumn>& columns, std::string& out) {
    CHECK(!began_);
    began_ = true;
    for (const auto& column : columns) {
        types_.push_back(column.type);
        std::string key;
        append_json_string(key, column.name);
        keys_.push_back(key + ':');
    }
    if (!has_only_rows(format_)) {
        out += format_ == ResultFormat::rows ? "{\"columns\":" : "{\"meta\":";
        append_columns(out, columns);
        out += format_ == ResultFormat::rows ? ",\"rows\":[" : ",\"data\":[";
    } else if (is_table(format_) && !columns.empty()) {
        if (format_ == ResultFormat::excel) out += "\xEF\xBB\xBF";
        for (std::size_t i = 0; i < columns.size(); ++i) {
            if (i > 0) out += ',';
            append_csv_text(out, columns[i].name, format_);
        }
        out += '\n';
    }
}

// What stands before a value: of a row's first one, what begins the row.
void ResultWriter::begin_value(std::size_t column, std::string& out) {
    const bool is_object = format_ == ResultFormat::ndjson || format_ == ResultFormat::json_objects;
    const bool is_listed = format_ == ResultFormat::rows || format_ == ResultFormat::json_objects;
    if (column > 0) {
        out += ',';
    } else {
        if (is_listed && rows_ > 0) out += ',';
        if (!is_table(format_)) out += is_object ? '{' : '[';
    }
    if (is_object) out += keys_[column];
}

void ResultWriter::end_row(std::string& out) {
    if (!is_table(format_)) out += format_ == ResultFormat::rows ? ']' : '}';
    if (format_ == ResultFormat::ndjson || is_table(format_)) out += '\n';
    ++rows_;
}

void ResultWriter::row(const std::vector<store::Value>& values, std::string& out) {
    CHECK(values.size() == types_.size());
    for (std::size_t i = 0; i < values.size(); ++i) {
        begin_value(i, out);
        append_value(out, types_[i], values[i], format_);
    }
    // A row of one NULL would be an empty line, which readers skip.
    if (is_table(format_) && values.size() == 1 && values[0].type == store::ValueType::null) out += "\"\"";
    end_row(out);
}

void ResultWriter::part(const query::RowPart& part, std::string& out) {
    CHECK(part.column < types_.size());
    const bool is_csv = is_table(format_);
    const bool is_blob = part.value.type == store::ValueType::blob;
    if (part.begins) begin_value(part.column, out);
    if (part.begins && part.ends) {
        append_value(out, types_[part.column], part.value, format_);
    } else {
        const bool is_bare = is_csv ? is_blob : part.is_json;
        if (part.begins && !is_bare) out += '"';
        if (part.begins && !is_blob && format_ == ResultFormat::excel && needs_text_mark(part.value.text)) out += '\'';
        if (is_blob)
            append_base64(out, part.value.text);
        else if (is_csv)
            append_csv_part(out, part.value.text, false);
        else if (part.is_json)
            append_in_a_line(out, part.value.text);
        else
            append_json_text(out, part.value.text);
        if (part.ends && !is_bare) out += '"';
    }
    if (part.ends && part.column + 1 == types_.size()) end_row(out);
}

void ResultWriter::end(const ResultEnd& end, std::string& out) {
    if (!began_) columns({}, out);
    if (has_only_rows(format_)) return;
    out += ']';
    if (format_ == ResultFormat::json_objects) append_member(out, "rows", rows_);
    append_warnings(out, end.warnings);
    if (!end.notice.empty()) append_member(out, "notice", end.notice);
    append_flag(out, "truncated", end.truncated);
    if (end.behind) append_flag(out, "behind", true);
    if (!end.health.empty()) append_member(out, "health", end.health);
    append_member(out, "applied_index", end.applied_index);
    if (format_ == ResultFormat::rows) {
        out += ",\"elapsed_ms\":";
        append_ms(out, end.elapsed_ms);
    } else {
        out += ",\"statistics\":{\"elapsed\":";
        append_ms(out, end.elapsed_ms / 1000);
        out += '}';
    }
    out += "}\n";
}

std::string_view end_field_names(ResultFormat format) {
    return has_only_rows(format) ? "X-Applied-Index, X-Truncated" : std::string_view();
}

std::string end_fields(ResultFormat format, const ResultEnd& end) {
    if (end_field_names(format).empty()) return {};
    return concat("X-Applied-Index: ", end.applied_index, "\r\nX-Truncated: ", end.truncated ? "true" : "false", "\r\n",
                  warning_fields(end.warnings));
}

std::string warning_fields(const Warnings& warnings) {
    std::string fields;
    for (const Warning& warning : warnings) {
        fields += "X-Warning: ";
        for (const char c : warning.text)  // it quotes events
            fields += c >= ' ' && c <= '~' ? c : '?';
        append_all(fields, "\r\nX-Warning-Code: ", name_of(warning.code), "; class=", name_of(class_of(warning.code)),
                   "\r\n");
    }
    return fields;
}

std::string json_warning_codes(const Warnings& warnings) {
    std::string codes = "[";
    for (const Warning& warning : warnings)
        append_object(codes, {{"code", name_of(warning.code)},
                              {"class", name_of(class_of(warning.code))},
                              JsonMember("instead", warning.instead).only_if(!warning.instead.empty())});
    return codes + ']';
}

void append_warnings(std::string& out, const Warnings& warnings) {
    if (warnings.empty()) return;
    append_all(out, ",\"warnings\":", json_strings(texts_of(warnings)),
               ",\"warning_codes\":", json_warning_codes(warnings));
}

Answer whole_answer(ResultFormat format, ResultWriter& writer, const ResultEnd& end, std::string text) {
    writer.end(end, text);
    return {.content_type = content_type_of(format), .headers = end_fields(format, end), .body = std::move(text)};
}

}  // namespace weir::http
