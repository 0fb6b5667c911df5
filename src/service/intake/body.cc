#include "intake/body.h"

#include "base/ascii.h"
#include "base/form.h"
#include "base/json_text.h"
#include "base/limits.h"
#include "record/inflate.h"
#include "record/json_syntax.h"

#include <algorithm>
#include <utility>

namespace weir::intake {
namespace {

constexpr std::string_view white_space = " \t\r\n";

// Without a BOM and the white space around it.
std::string_view text_of_body(std::string_view body) {
    if (body.starts_with("\xEF\xBB\xBF")) body.remove_prefix(3);
    body.remove_prefix(std::min(body.find_first_not_of(white_space), body.size()));
    return body.substr(0, body.find_last_not_of(white_space) + 1);
}

// With brackets around `text`, and a comma between its outermost objects.
std::string as_array(std::string_view text) {
    std::string array = "[";
    std::ptrdiff_t depth = 0;
    bool is_quoted = false, is_escaped = false;
    for (const char c : text) {
        if (!is_quoted && c == '{' && depth++ == 0 && array.size() > 1) array += ',';
        if (!is_quoted && c == '}') --depth;
        if (c == '"' && !is_escaped) is_quoted = !is_quoted;
        is_escaped = c == '\\' && !is_escaped;
        array += c;
    }
    return array + ']';
}

// Returns an object of strings, with an array for a repeated name. Returns "" if the body is not a form in UTF-8.
std::string form_as_json(std::string_view body) {
    std::string json;
    for (const auto& [name, values] : form_fields(body)) {
        if (!record::is_utf8(name) || !std::ranges::all_of(values, record::is_utf8)) return {};
        json += json.empty() ? '{' : ',';
        append_json_string(json, name);
        json += values.size() == 1 ? ":" : ":[";
        for (const std::string& value : values) {
            if (&value != values.data()) json += ',';
            append_json_string(json, value);
        }
        if (values.size() > 1) json += ']';
    }
    return json.empty() ? json : json + '}';
}

}  // namespace

Result<std::string> inflated(std::string_view body, Coding coding, std::size_t bytes_max) {
    const bool is_gzip = coding == Coding::gzip, is_zstd = coding == Coding::zstd;
    auto plain = (is_gzip ? record::gunzip : is_zstd ? record::unzstd : record::undeflate_body)(body, bytes_max);
    if (plain) return plain;
    Error error = std::move(plain).error();
    const bool in_mib = bytes_max % limits::mib == 0;
    if (error.code == Errc::too_large)
        error.detail = concat("Content-Encoding: ", error.detail, "; a body may have ",
                              bytes_max / (in_mib ? limits::mib : limits::kib), in_mib ? " MiB" : " KiB",
                              " inflated here (split it), and a zstd window 8 MiB (compress it at a lower level)");
    else
        error.detail = concat("Content-Encoding is ",
                              is_gzip   ? "gzip"
                              : is_zstd ? "zstd"
                                        : "deflate",
                              ", and the body is not: ", error.detail);
    return error;
}

bool looks_like_json(std::string_view body) {
    const std::string_view text = text_of_body(body);
    return text.starts_with('{') || text.starts_with('[');
}

record::BodyShape settle_shape(std::string& body) {
    const std::string_view text = text_of_body(body);
    if (!text.starts_with('{')) return record::BodyShape::json;
    const std::size_t line_end = text.find('\n');
    if (line_end != text.npos && record::is_json(text.substr(0, line_end))) return record::BodyShape::ndjson;
    if (json_hint(text).empty() || record::is_json(text)) return record::BodyShape::json;
    if (std::string array = as_array(text); record::is_json(array)) {
        body = std::move(array);
        body.reserve(body.size() + record::JsonDecoder::padding_bytes);
        return record::BodyShape::json;
    }
    // The first line may be the one that is broken. A member of an object over several lines would end in a comma,
    // or have a line after it.
    const bool ends_with_event = line_end != text.npos && record::is_json(text.substr(text.rfind('\n')));
    return ends_with_event ? record::BodyShape::ndjson : record::BodyShape::json;
}

bool is_empty_body(record::BodyShape shape, std::string_view body) {
    const std::string_view text = text_of_body(body);
    if (text.empty()) return true;
    if (shape == record::BodyShape::ndjson) return false;  // a line that is an array is a dead letter
    return text.starts_with('[') && text.ends_with(']') && text.find_first_not_of(white_space, 1) == text.size() - 1;
}

std::string_view json_hint(std::string_view body) {
    // "}" and then, behind nothing but spaces, "{": several objects. Where a line end is between, it is NDJSON;
    // where not, curl -d has eaten it. Only the front is searched: a hint is not worth more.
    body = body.substr(0, 64 * limits::kib);
    for (std::size_t close = body.find('}'); close != std::string_view::npos; close = body.find('}', close + 1)) {
        const std::size_t next = body.find_first_not_of(" \t\r\n", close + 1);
        if (next == std::string_view::npos) return {};
        if (body[next] != '{') continue;
        return body.substr(close, next - close).find('\n') != std::string_view::npos
                   ? "; this looks like one object a line: send it with Content-Type: application/x-ndjson"
                   : "; this looks like several objects without line ends (curl -d removes them): use "
                     "--data-binary and Content-Type: application/x-ndjson";
    }
    return {};
}

void unwrap_form(std::string_view content_type, std::string& body) {
    constexpr std::string_view field = "payload=", form_type = "application/x-www-form-urlencoded";
    std::string json;
    if (body.starts_with(field) && body.find('&') == std::string::npos)
        json = form_decoded(std::string_view(body).substr(field.size()));
    else if (same_text(content_type.substr(0, form_type.size()), form_type) && !looks_like_json(body))
        json = form_as_json(body);
    if (!looks_like_json(json)) return;
    body = std::move(json);
    body.reserve(body.size() + record::JsonDecoder::padding_bytes);
}

}  // namespace weir::intake
