// The headers of syslog messages, in their dialects.
#include "base/ascii.h"
#include "base/concat.h"
#include "record/time.h"
#include "tcp/detail/syslog.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <optional>
#include <utility>

namespace weir::tcp {
namespace {

constexpr std::array<std::string_view, 12> months{"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                                  "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
constexpr std::string_view digit_characters = "0123456789";
constexpr std::string_view capitals = "ABCDEFGHIJKLMNOPQRSTUVWXYZ";
constexpr std::size_t name_bytes_max = 255;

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

std::string_view take_all_of(std::string_view& text, std::string_view characters) {
    const std::string_view taken = text.substr(0, text.find_first_not_of(characters));
    text.remove_prefix(taken.size());
    return taken;
}

bool is_letter(char c) {
    return is_ascii_letter(c) || static_cast<unsigned char>(c) >= 0x80;
}

// In `shape`, 0 stands for any digit.
bool skip_shape(std::string_view& text, std::string_view shape) {
    const auto fits = [](char wanted, char c) { return wanted == '0' ? is_digit(c) : c == wanted; };
    if (text.size() < shape.size() || !std::equal(shape.begin(), shape.end(), text.begin(), fits)) return false;
    text.remove_prefix(shape.size());
    return true;
}

// ---- names ----------------------------------------------------------------------------------------------------------

bool is_name(std::string_view text, std::string_view punctuation) {
    return !text.empty() && text.size() <= name_bytes_max && std::ranges::all_of(text, [punctuation](char c) {
        return is_letter(c) || is_digit(c) || punctuation.find(c) != std::string_view::npos;
    });
}

// A name or an IP address. Relays write "source@host" and "host/relay".
bool is_host(std::string_view text) {
    if (text == "(none)") return true;  // what Linux calls a machine without a name
    if (std::ranges::count(text, ':') > 1) return text.find_first_not_of("0123456789abcdefABCDEF:.") >= text.find('%');
    return is_name(text, "-_.@/") && (is_letter(text.front()) || is_digit(text.front()));
}

// A number is an app only with a procid: Docker's tag is the id of a container, which may have no letter.
bool is_app(std::string_view text, std::string_view procid) {
    return is_name(text, "-_./@()+$#") && (!procid.empty() || std::ranges::any_of(text, is_letter));
}

// "app: " or "app[procid]: "; also "app[procid] ", which rsyslog makes of an RFC 5424 header.
bool take_tag(std::string_view& text, Fields& fields) {
    std::string_view rest = text, procid;
    const std::string_view app = take_until(rest, " [:");
    if (skip(rest, "[")) {
        procid = take_until(rest, " ]");
        if (!skip(rest, "]") || !(procid.empty() || is_name(procid, "-_./:"))) return false;
    }
    if (!is_app(app, procid) || (!skip(rest, ":") && procid.empty()) || !(rest.empty() || skip(rest, " ")))
        return false;
    fields.app = app;
    fields.procid = procid;
    text = rest;
    return true;
}

// ---- times ----------------------------------------------------------------------------------------------------------

// RFC 3339; also with a space for the T, a comma for the point, and a zone such as +0100, +01 or none.
bool take_iso_time(std::string_view& text, Fields& fields) {
    std::string_view rest = text;
    if (!skip_shape(rest, "0000-00-00") || take_all_of(rest, "Tt ").size() != 1 || !skip_shape(rest, "00:00:00"))
        return false;
    if (skip_shape(rest, ".0") || skip_shape(rest, ",0")) take_all_of(rest, digit_characters);
    const std::string_view local = text.substr(0, text.size() - rest.size());
    std::string time(local);
    std::ranges::replace(time, ' ', 'T');
    std::ranges::replace(time, ',', '.');
    std::string zone(take_all_of(rest, "Zz"));
    const std::string_view offset = rest;
    if (zone.empty() && (skip_shape(rest, "+00") || skip_shape(rest, "-00"))) {
        const bool has_minutes = skip_shape(rest, ":00") || skip_shape(rest, "00");
        zone = concat(offset.substr(0, 3), ':');
        zone += has_minutes ? offset.substr(offset.size() - rest.size() - 2, 2) : "00";
    }
    if (!record::parse_rfc3339(time + (zone.empty() ? "Z" : zone))) return false;
    if (zone.empty())
        fields.local_time = local;
    else
        fields.timestamp = time + zone;
    text = rest;
    return true;
}

bool skip_month(std::string_view& text) {
    const auto is_same_letter = [](char a, char b) { return (a | 0x20) == (b | 0x20); };
    const auto begins_text = [&](std::string_view month) {
        return std::ranges::equal(month, text.substr(0, 3), is_same_letter);
    };
    if (std::ranges::none_of(months, begins_text)) return false;
    text.remove_prefix(3);
    return true;
}

// "Oct  1 22:14:15", with or without padding. Devices add a year at any of three places, and a fraction. Cisco adds the
// name of a zone before its colon, and marks a clock that is not synchronised with * or a point.
bool take_local_time(std::string_view& text, Fields& fields) {
    std::string_view rest = text;
    take_all_of(rest, "*.");
    bool has_year = skip_shape(rest, "0000 ");
    if (!skip_month(rest) || take_all_of(rest, " ").empty() || !(skip_shape(rest, "00 ") || skip_shape(rest, "0 ")))
        return false;
    has_year = has_year || skip_shape(rest, "0000 ");
    skip(rest, " ");
    if (!skip_shape(rest, "00:00:00") && !skip_shape(rest, "0:00:00")) return false;
    if (skip_shape(rest, ".0")) take_all_of(rest, digit_characters);
    std::string_view more = rest;
    const bool may_be_year = !has_year && more.starts_with(" 20") && skip_shape(more, " 0000");
    if (may_be_year && (more.starts_with(' ') || more.starts_with(": "))) rest = more;  // not the host 2001:db8::1
    more = rest;
    const std::string_view zone = skip(more, " ") ? take_all_of(more, capitals) : std::string_view();
    const bool is_zone =
        zone == "UTC" || zone == "GMT" || (zone.size() >= 3 && zone.size() <= 4 && zone.ends_with('T'));
    if (is_zone && more.starts_with(": %")) rest = more;
    if ((zone == "UTC" || zone == "GMT") && more.find_first_of(" :") == 0) rest = more;
    fields.local_time = text.substr(0, text.size() - rest.size());
    text = rest;
    return true;
}

// A time, and the space or colon behind it.
bool take_time(std::string_view& text, Fields& fields) {
    std::string_view rest = text;
    Fields time;
    if (!take_iso_time(rest, time) && !take_local_time(rest, time)) return false;
    if (!rest.empty() && !skip(rest, ": ") && !skip(rest, " ")) return false;
    fields.timestamp = std::move(time.timestamp);
    fields.local_time = std::move(time.local_time);
    text = rest;
    return true;
}

// ---- RFC 5424 -------------------------------------------------------------------------------------------------------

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
        while (!take_all_of(text, " ").empty() && (parameters.empty() || !text.starts_with(']'))) {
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
    Fields fields;
    if (text.starts_with("0 - ")) return std::nullopt;
    // rsyslog's %protocol-version% is 0 for a message that it got in the older format. It always writes a time.
    if (!skip(text, "1 ") && !skip(text, "0 ")) return std::nullopt;
    if (!skip(text, "- ") && !take_time(text, fields)) return std::nullopt;
    for (std::string_view* field : {&fields.host, &fields.app, &fields.procid, &fields.msgid}) {
        std::string_view after = text;
        const std::string_view word = take_word(after);
        if (word.empty()) return std::nullopt;
        // The RFC allows any printable name, but these begin the data of a sender that has left fields out.
        if (word.starts_with('[') || word.starts_with('{') || word.find('"') != std::string_view::npos) break;
        if (word != "-") *field = word;
        text = after;
    }
    std::string_view rest = text;
    if (take_structured_data(rest, fields.structured_data) && (rest.empty() || skip(rest, " ")))
        text = rest;
    else
        fields.structured_data.clear();
    skip(text, "\xEF\xBB\xBF");
    fields.message = text;
    return fields;
}

// ---- RFC 3164 and its dialects --------------------------------------------------------------------------------------

// "SYS-5-CONFIG_I" of "%SYS-5-CONFIG_I: ...", or "".
std::string_view cisco_mnemonic(std::string_view text) {
    if (!skip(text, "%")) return {};
    const std::string_view mnemonic = take_until(text, ": ");
    const bool is_one = is_name(mnemonic, "-_") && std::ranges::count(mnemonic, '-') >= 2;
    return is_one && (text.starts_with(':') || text.starts_with(" :")) ? mnemonic : std::string_view();
}

// "00:01:02", "1d02h" or "3w4d": what a device writes in place of a time.
bool is_uptime(std::string_view word) {
    std::string_view rest = word;
    const bool has_units = is_digit(word.front()) && word.find_first_not_of("0123456789ywdh") == std::string_view::npos;
    return has_units || skip_shape(rest, "00:00:00");
}

// Counters, an origin-id and a time, each optional and most ended by a colon, up to a mnemonic. Debug output has no
// mnemonic, and is known by its counter and time.
std::optional<Fields> parse_cisco(std::string_view text) {
    constexpr int parts_max = 6;
    Fields fields;
    const auto has_time = [&fields] { return !fields.timestamp.empty() || !fields.local_time.empty(); };
    for (int part = 0; part < parts_max; ++part) {
        skip(text, ": ");
        fields.message = text;
        fields.msgid = cisco_mnemonic(text);
        if (!fields.msgid.empty()) return fields;
        if (has_time() && !fields.sequence.empty()) return fields;
        if (!has_time() && take_time(text, fields)) continue;
        std::string_view word = take_word(text);
        const bool has_colon = word.ends_with(':');
        word.remove_suffix(has_colon ? 1 : 0);
        if (word.empty()) break;
        if (has_colon && !has_time() && word.find_first_not_of(digit_characters) == std::string_view::npos)
            fields.sequence = word;
        else if (has_colon && !has_time() && is_uptime(word))
            fields.local_time = word;
        else if (fields.host.empty() && is_host(word))
            fields.host = word;
        else
            break;
    }
    return std::nullopt;
}

Fields parse_3164(std::string_view text) {
    Fields fields;
    fields.message = text;
    take_all_of(text, " ");
    if (!take_time(text, fields)) return fields;  // without a time there is no header (RFC 3164, 4.3.2)
    // The C library leaves out the host.
    if (std::string_view rest = text; !take_tag(text, fields) && is_host(take_word(rest)) && !rest.empty()) {
        fields.host = take_word(text);
        take_tag(text, fields);
    }
    fields.message = text;
    return fields;
}

// FortiGate sends only name=value pairs, divided by spaces or commas. They all stay in the message.
void read_fortigate(Fields& fields) {
    std::string_view text = fields.message, device, date, time, zone;
    while (!text.empty()) {
        const std::string_view name = take_until(text, "= ");
        if (!is_name(name, "_") || !skip(text, "=")) break;
        const bool is_quoted = skip(text, "\"");
        const std::string_view value = take_until(text, is_quoted ? "\"" : " ,");
        take_all_of(text, "\" ,");
        if (name == "devname" && device.empty()) device = value;
        if (name == "date" && date.empty()) date = value;
        if (name == "time" && time.empty()) time = value;
        if (name == "tz" && zone.empty()) zone = value;
    }
    if (!is_name(device, "-_. ")) return;
    if (fields.host.empty()) fields.host = device;
    if (!fields.timestamp.empty() || !fields.local_time.empty()) return;
    const std::string joined = std::string(date).append(" ").append(time).append(zone);
    std::string_view whole = joined;
    take_time(whole, fields);
}

}  // namespace

Fields parse_header(std::string_view text) {
    std::optional<Fields> known = parse_5424(text);
    if (!known) known = parse_cisco(text);
    Fields fields = known ? std::move(*known) : parse_3164(text);
    read_fortigate(fields);
    return fields;
}

}  // namespace weir::tcp
