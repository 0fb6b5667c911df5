#include "http/detail/media_type.h"

#include "base/ascii.h"

#include <algorithm>
#include <array>
#include <utility>

namespace weir::http {
namespace {

bool ends_with_text(std::string_view text, std::string_view suffix) {
    return text.size() >= suffix.size() && same_text(text.substr(text.size() - suffix.size()), suffix);
}

// Takes a parameter's value off the front of `rest`: a token, or a quoted string without its quotes and backslashes.
std::string take_value(std::string_view& rest) {
    std::string value;
    if (!rest.starts_with('"')) {
        const std::string_view token = rest.substr(0, rest.find(';'));
        rest.remove_prefix(token.size());
        return std::string(trimmed(token));
    }
    rest.remove_prefix(1);
    while (!rest.empty() && rest[0] != '"') {
        if (rest[0] == '\\' && rest.size() > 1) rest.remove_prefix(1);
        value += rest[0];
        rest.remove_prefix(1);
    }
    rest.remove_prefix(std::min(rest.find(';'), rest.size()));
    return value;
}

}  // namespace

bool starts_with_text(std::string_view text, std::string_view prefix) {
    return same_text(text.substr(0, prefix.size()), prefix);
}

std::string_view take_item(std::string_view& list, char separator) {
    const std::string_view item = list.substr(0, list.find(separator));
    list.remove_prefix(std::min(item.size() + 1, list.size()));
    return item;
}

bool is_accepted(std::string_view list, std::string_view name) {
    while (!list.empty()) {
        const std::string_view element = take_item(list, ',');
        const std::size_t q = element.find("q=");
        const bool refused =
            q != std::string_view::npos && element.find_first_not_of("0. \t", q + 2) == std::string_view::npos;
        if (!refused && same_text(trimmed(element.substr(0, element.find(';'))), name)) return true;
    }
    return false;
}

MediaType media_type_of(std::string_view field) {
    MediaType type;
    std::string_view rest = field;
    const std::string_view name = rest.substr(0, rest.find(';'));
    type.name = trimmed(name);
    rest.remove_prefix(name.size());
    while (rest.starts_with(';')) {
        rest.remove_prefix(1);
        const std::size_t end = rest.find_first_of("=;");
        if (end == std::string_view::npos || rest[end] == ';') {  // a parameter without a value
            rest.remove_prefix(std::min(end, rest.size()));
            continue;
        }
        const std::string_view parameter = trimmed(rest.substr(0, end));
        rest = trimmed(rest.substr(end + 1));
        std::string value = take_value(rest);
        if (type.charset.empty() && same_text(parameter, "charset")) type.charset = value;
        type.parameters.emplace_back(lower_ascii(parameter), std::move(value));
    }
    return type;
}

bool is_utf8_charset(std::string_view charset) {
    return charset.empty() || same_text(charset, "utf-8") || same_text(charset, "utf8") ||
           same_text(charset, "us-ascii");
}

bool is_json_type(std::string_view name) {
    const std::size_t slash = name.find('/');
    if (slash == std::string_view::npos) return false;
    return same_text(name.substr(slash + 1), "json") || ends_with_text(name, "+json");
}

bool is_text_type(std::string_view name) {
    constexpr std::array<std::string_view, 9> others{
        "application/xml",   "application/x-www-form-urlencoded", "application/x-ndjson", "application/ndjson",
        "application/jsonl", "application/stream+json",           "application/yaml",     "application/javascript",
        "application/sql",
    };
    return starts_with_text(name, "text/") || ends_with_text(name, "+xml") ||
           std::ranges::any_of(others, [name](std::string_view other) { return same_text(name, other); });
}

std::optional<Coding> coding_of(std::string_view field) {
    Coding coding = Coding::identity;
    while (!field.empty()) {
        const std::string_view element = trimmed(take_item(field, ','));
        if (element.empty() || same_text(element, "identity")) continue;
        if (coding != Coding::identity) return std::nullopt;
        if (same_text(element, "gzip") || same_text(element, "x-gzip"))
            coding = Coding::gzip;
        else if (same_text(element, "zstd"))
            coding = Coding::zstd;
        else
            return std::nullopt;
    }
    return coding;
}

}  // namespace weir::http
