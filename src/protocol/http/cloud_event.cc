#include "http/detail/cloud_event.h"

#include "base/ascii.h"
#include "base/encodings.h"
#include "base/json_text.h"
#include "base/limits.h"
#include "base/utf8.h"
#include "http/detail/media_type.h"
#include "http/detail/problem.h"

#include <algorithm>
#include <array>
#include <vector>

namespace weir::http {
namespace {

constexpr std::array<std::string_view, 4> required{"specversion", "id", "source", "type"};
constexpr std::size_t json_padding_bytes = 64;

// RFC 9110, 5.6.4. False: a quote is not closed.
bool unquote(std::string_view value, std::string& out) {
    bool quoted = false;
    for (std::size_t i = 0; i < value.size(); ++i) {
        char c = value[i];
        if (c == '"') {
            quoted = !quoted;
            continue;
        }
        if (quoted && c == '\\') {
            if (++i == value.size()) return false;
            c = value[i];
        }
        out += c;
    }
    return !quoted;
}

// C0, DEL and C1 (the latter as UTF-8): no attribute's value may hold one (CloudEvents, 2).
bool has_control(std::string_view text) {
    for (std::size_t i = 0; i < text.size(); ++i) {
        const auto c = static_cast<unsigned char>(text[i]);
        if (c < 0x20 || c == 0x7f) return true;
        if (c == 0xc2 && i + 1 < text.size() && static_cast<unsigned char>(text[i + 1]) < 0xa0) return true;
    }
    return false;
}

std::string shown(std::string_view name) {
    return concat("ce-", name.substr(0, 100));
}

// An attribute's name in its one spelling. Errors: invalid_argument.
Result<std::string> attribute_name(std::string_view name) {
    std::string out = lower_ascii(name);
    if (out.empty() || !is_word_with(out, ""))
        return bad_input(shown(name) + " is not a valid CloudEvents attribute: names have only letters and digits");
    if (out == "datacontenttype") return bad_input("ce-datacontenttype is not allowed: use Content-Type");
    if (out == "data") return bad_input("ce-data is not allowed: send the data as the body");
    return out;
}

}  // namespace

bool means_cloud_event(std::span<const CloudField> fields) {
    return std::ranges::any_of(fields, [](const CloudField& field) {
        return std::ranges::any_of(required, [&](std::string_view name) { return same_text(name, field.first); });
    });
}

Result<std::string> decode_attribute(std::string_view value) {
    std::string unquoted;
    if (!unquote(value, unquoted)) return bad_input("has a quote that is not closed");
    std::string out = percent_decoded(unquoted);
    if (!record::is_utf8(out)) return bad_input("is not UTF-8");
    if (has_control(out)) return bad_input("contains a control character");
    return out;
}

CloudDataKind cloud_data_of(std::string_view content_type) {
    const MediaType type = media_type_of(content_type);
    if (type.name.empty()) return {std::nullopt, CloudData::binary};
    if (same_text(type.name, "application/x-www-form-urlencoded")) return {std::nullopt, CloudData::text};
    const bool lines = same_text(type.name, "application/stream+json");
    if (is_json_type(type.name) && !lines) return {CloudData::json, CloudData::binary};
    const bool text = is_text_type(type.name) || lines;
    return {text && is_utf8_charset(type.charset) ? CloudData::text : CloudData::binary, CloudData::binary};
}

Result<std::string> cloud_event_front(std::span<const CloudField> fields) {
    std::string out = "{";
    std::vector<std::string> names;
    for (const auto& [field_name, field_value] : fields) {
        std::string name = TRY(attribute_name(field_name));
        if (std::ranges::find(names, name) != names.end()) return bad_input(shown(name) + " appears twice");
        const std::string value = TRY(prefixed(decode_attribute(field_value), shown(name), " "));
        if (value.empty() && std::ranges::count(required, name) > 0) return bad_input(shown(name) + " is empty");
        if (name == "specversion" && value != "1.0")
            return bad_input("ce-specversion is " + value.substr(0, 20) + "; this server reads CloudEvents 1.0");
        append_member(out, name, value);
        names.push_back(std::move(name));
    }
    for (const std::string_view name : required)
        if (std::ranges::find(names, name) == names.end())
            return bad_input(shown(name) +
                             " is missing: a CloudEvent has ce-specversion, ce-id, ce-source and ce-type");
    return out;
}

intake::MadeEvent make_cloud_event(std::string_view front, std::string_view content_type, CloudData kind,
                                   std::string_view body) {
    intake::MadeEvent made;
    const auto refuse = [&](record::Reject reason, const std::string& message) {
        made.reason = reason;
        const std::string_view start = cut_utf8(front, 200);
        made.message =
            concat("data of the CloudEvent ", start, start.size() < front.size() ? "..." : "", ": ", message);
        return made;
    };
    const auto too_large = [&](std::size_t bytes) {
        return refuse(record::Reject::too_large,
                      concat("makes an event of ", bytes, " bytes, at most ", limits::event_bytes_max, " are allowed"));
    };
    if (body.size() > limits::event_bytes_max) return too_large(body.size());
    std::string& out = made.event;
    out.reserve(front.size() + content_type.size() + body.size() + 256);
    out = front;
    if (!content_type.empty()) append_member(out, "datacontenttype", content_type);
    if (kind == CloudData::json) {
        if (body.starts_with("\xEF\xBB\xBF")) body.remove_prefix(3);
        const std::size_t begin = std::min(body.find_first_not_of(" \t\r\n"), body.size());
        body = body.substr(begin, body.find_last_not_of(" \t\r\n") + 1 - begin);
        // By itself: glued between the braces, `1,"id":"other"` would be good JSON, and another event.
        if (!body.empty()) {
            if (auto fault = record::json_fault(body)) return refuse(fault->reason, fault->message);
            append_name(out, "data");
            out += body;
        }
    } else if (!body.empty() && kind == CloudData::text && record::is_utf8(body)) {
        append_member(out, "data", body);
    } else if (!body.empty()) {
        append_name(out, "data_base64");
        out += '"';
        append_base64(out, body);
        out += '"';
    }
    out += '}';
    if (out.size() > limits::event_bytes_max) return too_large(out.size());
    out.append(json_padding_bytes, '\0');
    out.resize(out.size() - json_padding_bytes);
    return made;
}

}  // namespace weir::http
