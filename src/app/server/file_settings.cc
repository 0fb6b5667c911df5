// From the entries of a configuration file to the inputs of settings.
#include "base/ascii.h"
#include "base/text.h"
#include "server/setting_values.h"
#include "server/settings_parts.h"

#include <algorithm>
#include <utility>

namespace weir::server {
namespace {

Error mistake(const ConfigFile& file, std::size_t line, std::string text) {
    return Error{Errc::invalid_argument, place_in(file, line) + ": " + std::move(text), 0,
                 static_cast<std::int64_t>(line)};
}

FileKind kind_in_file(SettingType type) {
    using enum SettingType;
    if (type == integer) return FileKind::integer;
    if (type == boolean) return FileKind::boolean;
    if (type == list || type == keys || type == listeners) return FileKind::list;
    return type == connections ? FileKind::table : FileKind::text;
}

const char* expected_in_file(SettingType type) {
    using enum SettingType;
    if (type == size) return "a size in quotes, with its unit";
    if (type == list) return "a list of strings";
    if (type == keys || type == listeners) return "a list of tables";
    return type == connections ? "tables" : file_kind_name(kind_in_file(type));
}

Result<std::vector<std::string>> streams_of(const ConfigFile& file, const FileField& field) {
    const auto is_text = [](const FileScalar& item) { return item.kind == FileKind::text; };
    if (field.value.kind != FileKind::list || !std::ranges::all_of(field.items, is_text))
        return mistake(file, field.value.line,
                       "auth.keys." + field.key + ": expected a list of strings, such as [\"shop_*\"]");
    std::vector<std::string> patterns;
    patterns.reserve(field.items.size());
    for (const FileScalar& item : field.items)
        patterns.push_back(item.text);
    return patterns;
}

Result<KeyInput> key_of(const ConfigFile& file, const FileItem& item) {
    if (item.value.kind != FileKind::table)
        return mistake(file, item.value.line,
                       concat("auth.keys: expected { name = \"...\", role = \"...\", sha256 = \"...\" }, not ",
                              file_kind_name(item.value.kind)));
    KeyInput key;
    for (const FileField& field : item.fields) {
        if (field.key == "streams" || field.key == "groups") {
            (field.key == "streams" ? key.streams : key.groups) = TRY(streams_of(file, field));
            continue;
        }
        if (is_rate_name(field.key)) {
            key.rates.emplace_back(field.key, field.value.text);
            continue;
        }
        if (field.key != "name" && field.key != "role" && field.key != "sha256" && field.key != "scram") {
            const std::vector<std::string> names{
                "streams", "groups", "events_per_second", "bytes_per_second", "name", "role", "sha256", "scram"};
            return mistake(
                file, field.value.line,
                concat("unknown key auth.keys.", printable(field.key), did_you_mean(nearest(field.key, names)),
                       " (an API key has name, role, sha256 and optionally scram, streams, groups, events_per_second "
                       "and bytes_per_second)"));
        }
        if (field.value.kind != FileKind::text)
            return mistake(
                file, field.value.line,
                concat("auth.keys.", field.key, ": expected a string, not ", file_kind_name(field.value.kind)));
        if (field.key == "name") key.name = field.value.text;
        if (field.key == "role") key.role = field.value.text;
        if (field.key == "sha256") key.sha256 = field.value.text;
        if (field.key == "scram") key.scram = field.value.text;
    }
    return key;
}

std::vector<std::string> section_names() {
    std::vector<std::string> names;
    for (const SettingRecord& record : setting_records()) {
        if (record.section[0] != '\0' && std::ranges::find(names, record.section) == names.end())
            names.emplace_back(record.section);
    }
    return names;
}

std::string unknown_key(const FileEntry& entry) {
    const std::string name = entry.section.empty() ? entry.key : entry.section + '.' + entry.key;
    const std::string says = "unknown key " + printable(name);
    const std::vector<std::string> sections = section_names();
    if (entry.section.empty() && std::ranges::find(sections, entry.key) != sections.end())
        return concat(printable(entry.key), " is a section: write [", entry.key, "], once");
    // A section that resembles none is not one of these, misspelt.
    if (!entry.section.empty() && std::ranges::find(sections, entry.section) == sections.end() &&
        nearest(entry.section, sections).empty())
        return says + "; this version has the sections " + list_text(sections);
    std::vector<std::string> names;
    for (const SettingRecord& record : setting_records()) {
        names.push_back(setting_name(record));
        if (record.key != entry.key) continue;  // else: the right word in the wrong place
        return says + did_you_mean(names.back() + (record.section[0] == '\0' ? ", above all sections" : ""));
    }
    return says + did_you_mean(nearest(name, names));
}

}  // namespace

std::string place_in(const ConfigFile& file, std::size_t line) {
    return concat(printable(file.path), ':', line);
}

const FileEntry* entry_of(const ConfigFile& file, const SettingRecord& record) {
    const auto found = std::ranges::find_if(file.entries, [&](const FileEntry& entry) {
        return entry.section == record.section && entry.key == record.key;
    });
    return found == file.entries.end() ? nullptr : &*found;
}

FileInput input_of(const ConfigFile& file, const FileEntry& entry, const SettingRecord& record) {
    const FileKind kind = entry.value.kind;
    const std::string name = setting_name(record);
    FileInput found;
    if (kind != kind_in_file(record.type)) {
        const bool is_long = kind == FileKind::list || kind == FileKind::table || record.type == SettingType::keys ||
                             record.type == SettingType::connections;
        const std::string text =
            concat(name, is_long ? "" : " = " + printable(entry.value.text), ": expected ",
                   expected_in_file(record.type), " (", record.allowed, "), not ", file_kind_name(kind));
        found.mistakes.push_back(mistake(file, entry.value.line, text));
        return found;
    }
    SettingInput& input = found.input;
    if (kind != FileKind::list) input.text = trimmed(entry.value.text);
    for (std::size_t i = 0; i < entry.items.size(); ++i) {
        const FileItem& item = entry.items[i];
        if (record.type == SettingType::keys) {
            Result<KeyInput> key = key_of(file, item);
            if (!key) {
                found.mistakes.push_back(key.error());
                continue;
            }
            input.keys.push_back(std::move(key).value());
            input.keys.back().number = i + 1;
        } else if (record.type == SettingType::listeners || record.type == SettingType::connections) {
            input.tables.push_back(item);
        } else if (item.value.kind == FileKind::text) {
            input.items.emplace_back(trimmed(item.value.text));
        } else {
            found.mistakes.push_back(mistake(
                file, item.value.line,
                concat(name, ": expected strings (", record.allowed, "), not ", file_kind_name(item.value.kind))));
            continue;
        }
        found.lines.push_back(item.value.line);
    }
    return found;
}

std::vector<Error> unknown_names(const ConfigFile& file) {
    std::vector<Error> mistakes;
    for (const FileEntry& entry : file.entries) {
        const auto is_entry = [&](const SettingRecord& record) {
            return entry.section == record.section && entry.key == record.key;
        };
        if (std::ranges::none_of(setting_records(), is_entry))
            mistakes.push_back(mistake(file, entry.value.line, unknown_key(entry)));
    }
    const std::vector<std::string> sections = section_names();
    for (const FileSection& section : file.sections) {
        // One with keys in it is told by its keys.
        const auto is_in = [&](const FileEntry& entry) { return entry.section == section.name; };
        if (std::ranges::find(sections, section.name) != sections.end() || std::ranges::any_of(file.entries, is_in))
            continue;
        const std::string meant = nearest(section.name, sections);
        mistakes.push_back(
            mistake(file, section.line,
                    concat("unknown section [", printable(section.name), "]",
                           meant.empty() ? "; there are " + list_text(sections) : did_you_mean('[' + meant + ']'))));
    }
    return mistakes;
}

}  // namespace weir::server
