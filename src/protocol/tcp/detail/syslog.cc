#include "tcp/detail/syslog.h"

#include "record/json.h"
#include "record/json_string.h"
#include "record/time.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <map>
#include <optional>
#include <vector>

namespace weir::tcp {
namespace {

constexpr std::array<std::string_view, 24> facilities{"kern",   "user",   "mail",   "daemon", "auth",     "syslog",
                                                      "lpr",    "news",   "uucp",   "cron",   "authpriv", "ftp",
                                                      "ntp",    "audit",  "alert",  "clock",  "local0",   "local1",
                                                      "local2", "local3", "local4", "local5", "local6",   "local7"};
constexpr std::array<std::string_view, 8> severities{"emerg",   "alert",  "crit", "err",
                                                     "warning", "notice", "info", "debug"};
constexpr std::array<std::string_view, 12> months{"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                                  "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};

// By element, then by parameter. A parameter may be repeated.
using StructuredData = std::map<std::string_view, std::map<std::string_view, std::vector<std::string>>>;

struct Fields {  // empty: absent
    std::string_view timestamp, local_time, host, app, procid, msgid, message;
    StructuredData structured_data;
};

bool skip(std::string_view& text, std::string_view prefix) {
    if (!text.starts_with(prefix)) return false;
    text.remove_prefix(prefix.size());
    return true;
}

std::string_view take_until(std::string_view& text, std::string_view ends) {
    const std::string_view taken = text.substr(0, text.find_first_of(ends));
    text.remove_prefix(taken.size());
    return taken;
}

std::string_view take_word(std::string_view& text) {
    const std::string_view word = take_until(text, " ");
    skip(text, " ");
    return word;
}

std::optional<std::size_t> take_priority(std::string_view& text) {
    const std::size_t end = text.substr(0, 5).find('>');
    if (!text.starts_with('<') || end == std::string_view::npos) return std::nullopt;
    std::size_t priority = 0;
    const auto parsed = std::from_chars(text.data() + 1, text.data() + end, priority);
    if (parsed.ec != std::errc() || parsed.ptr != text.data() + end || priority / 8 >= facilities.size())
        return std::nullopt;
    text.remove_prefix(end + 1);
    return priority;
}

// After the opening quote. A backslash before any other character stands for itself (RFC 5424, 6.3.3).
std::optional<std::string> take_value(std::string_view& text) {
    std::string value;
    while (true) {
        value += take_until(text, "\"\\");
        if (skip(text, "\"")) return value;
        if (!skip(text, "\\")) return std::nullopt;
        const bool is_escape = text.starts_with('"') || text.starts_with('\\') || text.starts_with(']');
        value += is_escape ? text.front() : '\\';
        text.remove_prefix(is_escape ? 1 : 0);
    }
}

bool take_structured_data(std::string_view& text, StructuredData& out) {
    if (skip(text, "-")) return true;
    while (skip(text, "[")) {
        const std::string_view id = take_until(text, " ]=\"");
        if (id.empty()) return false;
        auto& parameters = out[id];
        while (skip(text, " ")) {
            const std::string_view name = take_until(text, " ]=\"");
            if (name.empty() || !skip(text, "=\"")) return false;
            std::optional<std::string> value = take_value(text);
            if (!value) return false;
            parameters[name].push_back(std::move(*value));
        }
        if (!skip(text, "]")) return false;
    }
    return !out.empty();
}

std::optional<Fields> parse_5424(std::string_view text) {
    if (!skip(text, "1 ")) return std::nullopt;
    Fields fields;
    for (std::string_view* field : {&fields.timestamp, &fields.host, &fields.app, &fields.procid, &fields.msgid}) {
        const std::string_view word = take_word(text);
        if (word.empty()) return std::nullopt;
        if (word != "-") *field = word;
    }
    if (!fields.timestamp.empty() && !record::parse_rfc3339(fields.timestamp)) return std::nullopt;
    std::string_view rest = text;
    if (take_structured_data(rest, fields.structured_data) && (rest.empty() || skip(rest, " ")))
        text = rest;
    else
        fields.structured_data.clear();
    skip(text, "\xEF\xBB\xBF");
    fields.message = text;
    return fields;
}

// "Oct 11 22:14:15" or "Oct  1 22:14:15", and a space after it.
bool begins_with_local_time(std::string_view text) {
    constexpr std::string_view shape = " _0 00:00:00 ";
    if (text.size() < 3 + shape.size() || std::ranges::find(months, text.substr(0, 3)) == months.end()) return false;
    return std::equal(shape.begin(), shape.end(), text.begin() + 3, [](char wanted, char c) {
        const bool is_digit = c >= '0' && c <= '9';
        return wanted == '0' ? is_digit : wanted == '_' ? is_digit || c == ' ' : c == wanted;
    });
}

// "app: " or "app[procid]: "; also "app[procid] ", which rsyslog makes of an RFC 5424 header.
bool take_tag(std::string_view& text, Fields& fields) {
    std::string_view rest = text, procid;
    const std::string_view app = take_until(rest, " [:");
    if (skip(rest, "[")) {
        procid = take_until(rest, " ]");
        if (!skip(rest, "]")) return false;
    }
    if (app.empty() || (!skip(rest, ":") && procid.empty()) || !(rest.empty() || skip(rest, " "))) return false;
    fields.app = app;
    fields.procid = procid;
    text = rest;
    return true;
}

Fields parse_3164(std::string_view text) {
    Fields fields;
    if (begins_with_local_time(text)) {
        fields.local_time = text.substr(0, 15);
        text.remove_prefix(16);
    } else if (record::parse_rfc3339(text.substr(0, text.find(' ')))) {  // rsyslog's forwarding format
        fields.timestamp = take_word(text);
    } else {  // without a time there is no header (RFC 3164, 4.3.2)
        fields.message = text;
        return fields;
    }
    // The C library leaves out the host.
    if (!take_tag(text, fields)) {
        fields.host = take_word(text);
        take_tag(text, fields);
    }
    fields.message = text;
    return fields;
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

// Every byte becomes the character with its number, so the bytes can be recovered.
std::string from_latin1(std::string_view bytes) {
    std::string text;
    for (const char c : bytes) {
        const auto byte = static_cast<unsigned char>(c);
        if (byte >= 0x80) text += static_cast<char>(0xc0 | byte >> 6);
        text += byte >= 0x80 ? static_cast<char>(0x80 | (byte & 0x3f)) : c;
    }
    return text;
}

// Leaves out a last character that truncation has cut in two.
std::string_view whole_characters(std::string_view text) {
    for (std::size_t cut = 0; cut <= std::min<std::size_t>(3, text.size()); ++cut)
        if (record::is_utf8(text.substr(0, text.size() - cut))) return text.substr(0, text.size() - cut);
    return text;
}

// Senders cut long messages after a number of bytes. Latin-1 can end the same way, but has no UTF-8 before that.
bool is_cut_utf8(std::string_view text) {
    const std::string_view whole = whole_characters(text), rest = text.substr(whole.size());
    const auto is_high = [](char c) { return static_cast<unsigned char>(c) >= 0x80; };
    return !rest.empty() && static_cast<unsigned char>(rest.front()) >= 0xc2 && std::ranges::all_of(rest, is_high) &&
           std::ranges::any_of(whole, is_high);
}

}  // namespace

void append_syslog_event(std::string_view message, const Arrival& arrival, bool is_truncated, std::string& out) {
    while (message.ends_with('\n') || message.ends_with('\r') || message.ends_with('\0'))
        message.remove_suffix(1);
    if (message.empty()) return;
    is_truncated = is_truncated || is_cut_utf8(message);
    if (is_truncated) message = whole_characters(message);
    const std::string converted = record::is_utf8(message) ? std::string() : from_latin1(message);
    if (!converted.empty()) message = converted;

    const std::optional<std::size_t> priority = take_priority(message);
    Fields fields;
    if (!priority)
        fields.message = message;
    else if (std::optional<Fields> parsed = parse_5424(message))
        fields = std::move(*parsed);
    else
        fields = parse_3164(message);

    out += '{';
    append_text("timestamp", fields.timestamp.empty() ? arrival.time : fields.timestamp, out);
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
    if (!fields.structured_data.empty()) append_structured_data(fields.structured_data, out);
    append_name("message", out);
    record::append_json_string(fields.message, out);
    if (!converted.empty()) append_text("encoding", "latin1", out);
    if (is_truncated) out += ",\"truncated\":true";
    out += "}\n";
}

}  // namespace weir::tcp
