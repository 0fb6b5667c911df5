#include "http/live/live_text.h"

#include "base/concat.h"
#include "base/encodings.h"
#include "base/json_text.h"
#include "http/detail/result_writer.h"
#include "record/json.h"
#include "record/json_syntax.h"
#include "record/time.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <cstdint>
#include <cstdio>

namespace weir::http {
namespace {

constexpr std::size_t loose_bytes = 64 * 1024;

// How many bytes JSON has for one: as it is, \n, \u0001.
constexpr std::array<std::uint8_t, 256> escaped_sizes = [] {
    std::array<std::uint8_t, 256> sizes{};
    for (std::size_t c = 0; c < sizes.size(); ++c)
        sizes[c] = c < 0x20 ? 6 : 1;
    for (const char c : std::string_view("\"\\\n\r\t"))
        sizes[static_cast<unsigned char>(c)] = 2;
    return sizes;
}();

std::size_t string_bytes_max(std::string_view text) {
    std::size_t bytes = 0;
    for (const char c : text)
        bytes += escaped_sizes[static_cast<unsigned char>(c)];
    if (record::is_utf8(text)) return bytes;
    // A byte that is no character becomes one of three bytes.
    return bytes + 2 * static_cast<std::size_t>(std::ranges::count_if(text, [](char c) { return (c & 0x80) != 0; }));
}

std::size_t value_bytes_max(std::string_view type, const store::Value& value) {
    if (value.type == store::ValueType::blob) return value.text.size() / 3 * 4 + 4;
    if (type == "JSON" && record::is_json(value.text)) return value.text.size();
    return string_bytes_max(value.text);
}

}  // namespace

void append_event(std::string& out, const query::Event& event, bool shows_offset) {
    out += '{';
    append_member(out, "cursor", event.cursor.text());
    if (shows_offset) {
        append_member(out, "partition", event.partition);
        append_member(out, "offset", event.offset);
    }
    append_member(out, "append_time", record::format_rfc3339(event.append_time_ms));
    append_member(out, "timestamp_ms", event.timestamp_ms);
    append_name(out, "value");
    if (event.is_null) {
        out += "null";
        if (event.deleted_key.starts_with('{') && record::is_utf8(event.deleted_key) &&
            record::is_json(event.deleted_key))
            append_all(out, ",\"key\":", event.deleted_key);
    } else if (!record::is_utf8(event.value)) {  // a stream with ON ERROR KEEP takes any bytes
        out += '"';
        append_base64(out, event.value);
        out += R"(","encoding":"base64")";
    } else if (!record::is_json(event.value)) {
        append_json_string(out, event.value);
        append_member(out, "encoding", "text");
    } else {
        out += event.value;
    }
    out += '}';
}

std::size_t room_for(const std::vector<query::Event>& events) {
    constexpr std::size_t other_bytes = 192;  // its place and times
    std::size_t bytes = 0;
    for (const query::Event& event : events)
        bytes += event.value.size() + event.deleted_key.size() + other_bytes;
    return bytes;
}

void append_view_row(std::string& out, const std::vector<query::QueryColumn>& columns, std::string_view key,
                     const std::vector<store::Value>* values) {
    out += "{\"key\":\"";
    append_hex(out, key);
    out += "\",\"row\":";
    if (values == nullptr) {
        out += "null}";
        return;
    }
    for (std::size_t i = 0; i < columns.size() && i < values->size(); ++i) {
        out += i == 0 ? '{' : ',';
        append_json_string(out, columns[i].name);
        out += ':';
        append_json_value(out, columns[i].type, (*values)[i]);
    }
    out += "}}";
}

std::size_t view_row_bytes_max(const std::vector<query::QueryColumn>& columns, std::string_view key,
                               const std::vector<store::Value>* values) {
    constexpr std::size_t other_bytes = 64;  // a number or a time, quotes, punctuation
    const std::size_t count = values == nullptr ? 0 : std::min(columns.size(), values->size());
    const std::size_t others = other_bytes * (count + 1) + 2 * key.size();
    std::size_t texts = 0;
    for (std::size_t i = 0; i < count; ++i)
        texts += columns[i].name.size() + (*values)[i].text.size();
    // Few are not worth a look: each byte may be a control character.
    if (6 * texts <= loose_bytes) return others + 6 * texts;
    texts = 0;
    for (std::size_t i = 0; i < count; ++i)
        texts += string_bytes_max(columns[i].name) + value_bytes_max(columns[i].type, (*values)[i]);
    return others + texts;
}

void append_sse(std::string& out, std::string_view event, std::string_view id, std::string_view data) {
    if (!event.empty()) out.append("event: ").append(event).push_back('\n');
    if (!id.empty()) out.append("id: ").append(id).push_back('\n');
    while (true) {
        const std::size_t end = data.find_first_of("\r\n");
        out.append("data: ").append(data.substr(0, end)).push_back('\n');
        if (end == std::string_view::npos) break;
        data.remove_prefix(data.substr(end).starts_with("\r\n") ? end + 2 : end + 1);
    }
    out += '\n';
}

void append_sse_beat(std::string& out, std::string_view id) {
    out += id.empty() ? ":\n\n" : concat(":\nid: ", id, "\n\n");
}

void append_point(std::string& out, float value) {
    if (!std::isfinite(value)) {
        out += "null";
        return;
    }
    std::array<char, 32> text{};
    const auto written = std::to_chars(text.data(), text.data() + text.size(), value);
    out.append(text.data(), written.ptr);
}

void append_chunk_head(std::string& out, std::size_t size) {
    std::array<char, 24> text{};
    const int n = std::snprintf(text.data(), text.size(), "%zx\r\n", size);
    out.append(text.data(), static_cast<std::size_t>(n));
}

void append_chunk(std::string& out, std::string_view bytes) {
    append_chunk_head(out, bytes.size());
    out += bytes;
    out += "\r\n";
}

}  // namespace weir::http
