#include "tcp/detail/syslog.h"

#include "base/number_text.h"
#include "record/json.h"
#include "record/json_string.h"

#include <algorithm>
#include <array>
#include <optional>

namespace weir::tcp {
namespace {

constexpr std::array<std::string_view, 24> facilities{"kern",   "user",   "mail",   "daemon", "auth",     "syslog",
                                                      "lpr",    "news",   "uucp",   "cron",   "authpriv", "ftp",
                                                      "ntp",    "audit",  "alert",  "clock",  "local0",   "local1",
                                                      "local2", "local3", "local4", "local5", "local6",   "local7"};
constexpr std::array<std::string_view, 8> severities{"emerg",   "alert",  "crit", "err",
                                                     "warning", "notice", "info", "debug"};

std::optional<std::size_t> take_priority(std::string_view& text) {
    const std::size_t end = text.substr(0, 5).find('>');
    if (!text.starts_with('<') || end == std::string_view::npos) return std::nullopt;
    const auto priority = number_from<std::size_t>(text.substr(1, end - 1));
    if (!priority || *priority / 8 >= facilities.size()) return std::nullopt;
    text.remove_prefix(end + 1);
    return priority;
}

void append_name(std::string_view name, std::string& out) {
    if (out.back() != '{') out += ',';
    record::append_json_string(name, out);
    out += ':';
}

void append_text(std::string_view name, std::string_view text, std::string& out) {
    if (text.empty()) return;
    append_name(name, out);
    record::append_json_string(text, out);
}

void append_structured_data(const StructuredData& elements, std::string& out) {
    append_name("structured_data", out);
    out += '{';
    for (const auto& [id, parameters] : elements) {
        append_name(id, out);
        out += '{';
        for (const auto& [name, values] : parameters) {
            append_name(name, out);
            if (values.size() > 1) out += '[';
            for (const std::string& value : values) {
                if (&value != values.data()) out += ',';
                record::append_json_string(value, out);
            }
            if (values.size() > 1) out += ']';
        }
        out += '}';
    }
    out += '}';
}

// Leaves out a last character that truncation has cut in two.
std::string_view whole_characters(std::string_view text) {
    for (std::size_t cut = 0; cut <= std::min<std::size_t>(3, text.size()); ++cut)
        if (record::is_utf8(text.substr(0, text.size() - cut))) return text.substr(0, text.size() - cut);
    return text;
}

// Senders cut long messages after a number of bytes. A code page can end the same way, but has no UTF-8 before that.
bool is_cut_utf8(std::string_view text) {
    const std::string_view whole = whole_characters(text), rest = text.substr(whole.size());
    const auto is_high = [](char c) { return static_cast<unsigned char>(c) >= 0x80; };
    return !rest.empty() && static_cast<unsigned char>(rest.front()) >= 0xc2 && std::ranges::all_of(rest, is_high) &&
           std::ranges::any_of(whole, is_high);
}

// In RFC 5424, a byte order mark after the header says that the text is UTF-8.
bool is_marked_as_utf8(std::string_view bytes) {
    return bytes.find(" \xEF\xBB\xBF") != std::string_view::npos;
}

}  // namespace

bool begins_with_priority(std::string_view message) {
    return take_priority(message).has_value();
}

void append_syslog_event(std::string_view message, const Arrival& arrival, bool is_truncated, std::string& out) {
    while (message.ends_with('\n') || message.ends_with('\r') || message.ends_with('\0'))
        message.remove_suffix(1);
    if (message.empty()) return;
    std::string converted;
    if (arrival.encoding != record::TextEncoding::utf8 && !is_marked_as_utf8(message)) {
        message = converted = record::decoded_lines(arrival.encoding, message);
    } else {
        is_truncated = is_truncated || is_cut_utf8(message);
        if (is_truncated) message = whole_characters(message);
    }

    const std::optional<std::size_t> priority = take_priority(message);
    const Fields fields = priority ? parse_header(message) : Fields{.message = message};

    out += '{';
    append_text("timestamp", fields.timestamp.empty() ? arrival.time : std::string_view(fields.timestamp), out);
    append_text("local_time", fields.local_time, out);
    append_text("source", arrival.source, out);
    if (priority) {
        append_text("facility", facilities[*priority / 8], out);
        append_text("severity", severities[*priority % 8], out);
    }
    append_text("host", fields.host, out);
    append_text("app", fields.app, out);
    append_text("procid", fields.procid, out);
    append_text("msgid", fields.msgid, out);
    append_text("sequence", fields.sequence, out);
    if (!fields.structured_data.empty()) append_structured_data(fields.structured_data, out);
    append_name("message", out);
    record::append_json_string(fields.message, out);
    if (is_truncated) out += ",\"truncated\":true";
    out += "}\n";
}

}  // namespace weir::tcp
