#include "server/config_file.h"

#include "base/text.h"
#include "server/text_file.h"

#include <algorithm>
#include <array>
#include <filesystem>
#include <optional>
#include <sstream>

// toml++ 3.3 asserts of every table header that a key begins in it, and has a proper error behind the assertion: "[@]"
// must not end the process. Under NDEBUG it would hand the same claim to the optimiser.
#undef NDEBUG
#define TOML_ASSERT(claim) static_assert(true)
#include <toml++/toml.h>

namespace weir::server {
namespace {

std::string text_of(const toml::node& node) {
    if (const auto* text = node.as_string()) return text->get();
    std::ostringstream out;
    if (const auto* integer = node.as_integer())
        out << integer->get();
    else if (const auto* real = node.as_floating_point())
        out << *real;
    else if (const auto* boolean = node.as_boolean())
        out << (boolean->get() ? "true" : "false");
    else if (const auto* date = node.as_date())
        out << *date;
    else if (const auto* time = node.as_time())
        out << *time;
    else if (const auto* both = node.as_date_time())
        out << *both;
    return std::move(out).str();
}

FileKind kind_of(const toml::node& node) {
    if (node.is_string()) return FileKind::text;
    if (node.is_integer()) return FileKind::integer;
    if (node.is_floating_point()) return FileKind::real;
    if (node.is_boolean()) return FileKind::boolean;
    if (node.is_date() || node.is_time() || node.is_date_time()) return FileKind::time;
    return node.is_array() ? FileKind::list : FileKind::table;
}

FileScalar scalar_of(const toml::node& node, std::size_t line) {
    return {kind_of(node), text_of(node), line};
}

std::size_t line_of(const toml::key& key) {
    return key.source().begin.line;
}

FileItem item_of(const toml::node& node) {
    FileItem item{scalar_of(node, node.source().begin.line), {}};
    if (const toml::table* table = node.as_table()) {
        for (const auto& [key, value] : *table) {
            item.fields.push_back({std::string(key.str()), scalar_of(value, line_of(key))});
            if (!value.is_array()) continue;
            for (const toml::node& inner : *value.as_array())
                item.fields.back().items.push_back(scalar_of(inner, inner.source().begin.line));
        }
    }
    std::ranges::stable_sort(item.fields, {}, [](const FileField& field) { return field.value.line; });
    return item;
}

FileEntry entry_of(std::string section, const toml::key& key, const toml::node& node) {
    FileEntry entry{std::move(section), std::string(key.str()), scalar_of(node, line_of(key)), {}};
    if (const toml::array* list = node.as_array()) {
        for (const toml::node& item : *list)
            entry.items.push_back(item_of(item));
    }
    return entry;
}

// [connections.a], [connections.b]: one entry, whose items have the tables' names as their text.
FileEntry named_tables(const toml::key& key, const toml::table& tables) {
    FileEntry entry{{}, std::string(key.str()), {FileKind::table, {}, line_of(key)}, {}};
    for (const auto& [name, table] : tables) {
        entry.items.push_back(item_of(table));
        entry.items.back().value.text = name.str();
    }
    std::ranges::stable_sort(entry.items, {}, [](const FileItem& item) { return item.value.line; });
    return entry;
}

constexpr int key_parts_max = 256;  // as deep as lists and tables may nest

struct Stray {
    std::size_t at = 0;
    const char* why = nullptr;
};

// The first byte outside of strings and comments that toml++ 3.3 must not see. One that is not ASCII, which TOML does
// not allow: the library leaves its own code there (is_non_ascii_horizontal_whitespace() reaches
// __builtin_unreachable() for an e with an accent). And the dot of a key with too many parts: the library calls itself
// for each.
std::optional<Stray> stray_byte(std::string_view text) {
    constexpr const char* not_ascii = "only strings and comments may contain non-ASCII characters";
    constexpr std::string_view before_string = " \t\r\n=,[{";
    const auto is_ascii = [](char c) { return static_cast<unsigned char>(c) < 0x80; };
    std::size_t at = 0;
    int dots = 0;
    while (at < text.size()) {
        const char c = text[at];
        if (!is_ascii(c)) return Stray{at, not_ascii};
        if (c == '.' && ++dots == key_parts_max) return Stray{at, "a key has at most 256 parts"};
        if (c == '=' || c == '\n') dots = 0;
        if (c == '#') {
            at = std::min(text.find('\n', at), text.size());
        } else if ((c != '"' && c != '\'') || (at > 0 && before_string.find(text[at - 1]) == std::string_view::npos)) {
            ++at;  // a quote that is glued to something begins no string
        } else {
            const std::string three(3, c);
            const bool is_long = text.substr(at).starts_with(three);
            const std::string_view end = is_long ? std::string_view(three) : std::string_view(three).substr(2);
            at += end.size();
            while (at < text.size() && !text.substr(at).starts_with(end) && (is_long || text[at] != '\n')) {
                const bool escapes = c == '"' && text[at] == '\\' && at + 1 < text.size();
                if (escapes && !is_ascii(text[at + 1])) return Stray{at + 1, not_ascii};
                at += escapes ? 2 : 1;
            }
            at = std::min(at + end.size(), text.size());
            // Up to two more quotes before the end are the string's.
            for (int more = 0; is_long && more < 2 && at < text.size() && text[at] == c; ++more)
                ++at;
        }
    }
    return std::nullopt;
}

Error not_toml(const std::string& path, std::size_t line, std::size_t column, std::string_view why) {
    return make_error(Errc::invalid_argument, printable(path), ":", line, ":", column, ": not TOML: ", printable(why));
}

}  // namespace

const char* file_kind_name(FileKind kind) {
    constexpr std::array names{"a string", "an integer", "a number with a fraction", "a boolean", "a date or time",
                               "a list",   "a table"};
    return names.at(static_cast<std::size_t>(kind));
}

Result<ConfigFile> parse_config(std::string_view text, const std::string& path) {
    if (text.starts_with("\xEF\xBB\xBF")) text.remove_prefix(3);
    if (const std::optional<Stray> stray = stray_byte(text)) {
        const std::string_view before = text.substr(0, stray->at);
        const auto line = static_cast<std::size_t>(std::ranges::count(before, '\n'));
        return not_toml(path, line + 1, stray->at - (line == 0 ? 0 : before.rfind('\n') + 1) + 1, stray->why);
    }
    const toml::parse_result parsed = toml::parse(text, std::string_view(path));
    if (!parsed) {
        const toml::source_position at = parsed.error().source().begin;
        return not_toml(path, at.line, at.column, parsed.error().description());
    }
    ConfigFile file;
    file.path = path;
    for (const auto& [key, node] : parsed.table()) {
        const toml::table* section = node.as_table();
        if (section == nullptr) {
            file.entries.push_back(entry_of({}, key, node));
            continue;
        }
        if (key == "connections" || key == "hooks") {
            file.entries.push_back(named_tables(key, *section));
            continue;
        }
        std::size_t first_line = line_of(key);
        for (const auto& [inner, value] : *section) {
            if (key == "auth" && inner == "oidc" && value.is_table()) {
                for (const auto& [name, setting] : *value.as_table())
                    file.entries.push_back(entry_of("auth.oidc", name, setting));
                continue;
            }
            file.entries.push_back(entry_of(std::string(key.str()), inner, value));
            first_line = std::min(first_line, line_of(inner));
        }
        file.sections.push_back({std::string(key.str()), first_line});
    }
    std::ranges::stable_sort(file.sections, {}, &FileSection::line);
    std::ranges::stable_sort(file.entries, {}, [](const FileEntry& entry) { return entry.value.line; });
    return file;
}

Result<ConfigFile> read_config(const std::string& path) {
    std::error_code ignored;
    if (std::filesystem::is_directory(path, ignored))
        return make_error(Errc::invalid_argument, path, " is a folder, not a configuration file");
    return parse_config(TRY(read_text_file(path, config_bytes_max, "a configuration")), path);
}

}  // namespace weir::server
