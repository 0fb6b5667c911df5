// The fields of one event, as a search reads them: members by name, key=value pairs, and a log's message and level.
// Pure functions, safe on any bytes. Flows call them, so a change of their results needs a new SEMANTICS.
#pragma once

#include <array>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::record {

// Returns the JSON of each value that a name such as `items.sku` or `items[0].sku` reaches, without nulls. A name goes
// into all elements of a list, and a dot may also be a part of a member's name. If nothing has exactly this name, it
// may differ in case, or lack OpenTelemetry's `resource.` or `attributes.`.
std::vector<std::string_view> members_named(std::string_view json, std::string_view name);

struct TextPair {
    std::string_view key;
    std::string_view written;  // the value, with its quotes
    std::string value() const;
};
// Returns the first key=value pair of `line`, and removes it and all before it.
std::optional<TextPair> take_pair(std::string_view& line);
std::optional<std::string> pair_value(std::string_view line, std::string_view key);
bool is_pair_key(std::string_view key);

// A member that holds a log's message or level.
struct LogMember {
    std::string_view name;
    std::string_view scale = {};  // of a level's numbers; empty: their size decides
    bool is_vague = false;        // events that are not logs also use this name
};
// These return null for an unknown name. Each list is in order of preference, so the lower of two pointers wins.
const LogMember* message_member(std::string_view name);
const LogMember* level_member(std::string_view name);

inline constexpr auto level_names =
    std::to_array<std::string_view>({"trace", "debug", "info", "warn", "error", "fatal"});
inline constexpr std::string_view level_scales_text = "'pino', 'python', 'monolog', 'syslog' or 'otlp'";
bool is_level_scale(std::string_view scale);
std::string_view scale_by_size(int level);

// These return one of level_names, or "".
std::string_view level_name(std::string_view written, std::string_view scale = {});
std::string_view log_level(std::string_view event);
// An event that is not JSON is its own message.
std::optional<std::string> log_message(std::string_view event);

// Returns a record's headers as `_headers` shows them: [["name", "value"], ["name", "AAE=", "base64"]]. A name may
// occur twice, so an object would lose some.
std::string headers_json(std::string_view raw);
// Returns the JSON of the values in such a text, without nulls. An empty name means all headers.
std::vector<std::string_view> header_values(std::string_view json, std::string_view name);
inline constexpr std::string_view header_prefix = "header.";  // of a header's name as a field

}  // namespace weir::record
