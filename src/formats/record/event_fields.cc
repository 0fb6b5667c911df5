#include "record/event_fields.h"

#include "base/ascii.h"
#include "base/concat.h"
#include "base/encodings.h"
#include "base/json_cursor.h"
#include "base/number_text.h"
#include "record/batch.h"
#include "record/colours.h"
#include "record/json.h"
#include "record/json_string.h"
#include "record/json_syntax.h"

#include <algorithm>
#include <span>
#include <utility>

namespace weir::record {
namespace {

constexpr int field_depth_max = 64;  // each level reads its part of the event again
constexpr std::size_t pair_key_bytes_max = 64, level_offset_max = 200;

constexpr auto message_members = std::to_array<LogMember>({{"message"},
                                                           {"msg"},
                                                           {"body"},
                                                           {"log"},
                                                           {"line"},
                                                           {"@m"},
                                                           {"@mt"},
                                                           {"@message"},
                                                           {"short_message"},
                                                           {"RenderedMessage"},
                                                           {"MessageTemplate"},
                                                           {"textPayload"},
                                                           {"fields.message"},
                                                           {"event", "", true},
                                                           {"text", "", true}});
constexpr auto level_members = std::to_array<LogMember>({{"level_name"},
                                                         {"levelname"},
                                                         {"level"},
                                                         {"log.level"},
                                                         {"log_level"},
                                                         {"loglevel"},
                                                         {"lvl"},
                                                         {"@l"},
                                                         {"@level"},
                                                         {"severity_text"},
                                                         {"severityText"},
                                                         {"severity"},
                                                         {"error_severity"},
                                                         {"levelno", "python"},
                                                         {"severity_number", "otlp"},
                                                         {"severityNumber", "otlp"},
                                                         {"PRIORITY", "syslog", true},
                                                         {"s", "", true},
                                                         {"event_type", "", true}});

// By level, with a space around each word.
constexpr auto level_spellings = std::to_array<std::string_view>({
    " trace verbose finer finest trce trc vrb t v ",
    " debug fine dbug debu dbg d ",
    " info information informational notice note inf log i ",
    " warn warning wrn w ",
    " error severe err erro eror fail e ",
    " fatal panic dpanic critical crit emergency emerg alert fata ftl f ",
});

struct LevelScale {
    std::string_view name;
    std::array<int, 7> starts;  // of each level, and the end of the last
    int sign = 1;               // -1: lower numbers are worse, and `starts` has them negated
};
constexpr auto level_scales = std::to_array<LevelScale>({
    {"pino", {10, 20, 30, 40, 50, 60, 100}},
    {"python", {1, 10, 20, 30, 40, 50, 100}},
    {"monolog", {100, 100, 200, 300, 400, 500, 601}},
    {"otlp", {1, 5, 9, 13, 17, 21, 25}},
    {"syslog", {-8, -7, -6, -4, -3, -2, 1}, -1},
});

const LogMember* log_member_among(std::span<const LogMember> members, std::string_view name) {
    const auto found = std::ranges::find_if(members, [name](const LogMember& member) {
        return member.is_vague ? member.name == name : same_text(member.name, name);
    });
    return found == members.end() ? nullptr : &*found;
}

// Calls `on(name, json)` for each member. Returns false if the text does not begin as an object does.
bool visit_members(std::string_view object, const auto& on) {
    JsonCursor in(object);
    if (!in.take('{') || (in.peek() != '"' && in.peek() != '}')) return false;
    for (auto name = in.name(); name; name = in.take(',') ? in.name() : std::nullopt)
        on(*name, in.skip());
    return true;
}

// The same, also for the members of `log` and `fields`, where ECS and Rust's tracing put theirs.
void visit_log_members(std::string_view event, const auto& on) {
    visit_members(event, [&on](std::string_view name, std::string_view json) {
        on(name, json);
        if (name != "log" && name != "fields") return;
        visit_members(json,
                      [&](std::string_view inner, std::string_view value) { on(concat(name, ".", inner), value); });
    });
}

bool is_pair_key_byte(char c) {
    return is_letter_or_digit(c) || c == '_' || c == '.' || c == '-' || c == '@' || (c & 0x80) != 0;
}

std::string_view leading_pair_key(std::string_view text) {
    return {text.begin(), std::ranges::find_if_not(text, is_pair_key_byte)};
}

bool begins_with_pair(std::string_view text) {
    const std::string_view key = leading_pair_key(text);
    return is_pair_key(key) && text.substr(key.size()).starts_with('=');
}

// Returns the value that begins `text`. Without quotes, it ends at a space, at the end of the brackets around its pair,
// or at the next pair of a list such as a=1,b=2. In selector=a=1,b=2, that list is the value.
std::string_view written_pair_value(std::string_view text, bool is_in_url) {
    const auto ends_word = [text](std::size_t at) {
        return at + 1 == text.size() || !is_letter_or_digit(text[at + 1]);
    };
    if (text.starts_with('"') || text.starts_with('\'')) {
        std::size_t at = 1;
        while (at < text.size() && text[at] != text[0])
            at += text[at] == '\\' ? 2U : 1U;
        if (at < text.size() && (text[0] == '"' || ends_word(at))) return text.substr(0, at + 1);
    }
    const std::string_view ends = is_in_url ? " \t\r\n\x1b&\"" : " \t\r\n\x1b";
    const bool is_list = begins_with_pair(text);
    std::size_t end = 0;
    for (int depth = 0; end < text.size() && ends.find(text[end]) == ends.npos; ++end) {
        const char c = text[end];
        const bool closes = c == ')' || c == ']' || c == '}';
        if (depth == 0 && closes && ends_word(end)) break;
        if (depth == 0 && (c == ',' || c == ';') && !is_list && begins_with_pair(text.substr(end + 1))) break;
        if (c == '(' || c == '[' || c == '{') ++depth;
        if (closes && depth > 0) --depth;
    }
    text = text.substr(0, end);
    if (text.ends_with(',') || text.ends_with(';')) text.remove_suffix(1);
    return text;
}

// Says whether a word stands where loggers write the level. `is_first`: no letter is before it.
bool stands_as_level(std::string_view before, std::string_view word, std::string_view after, bool is_first) {
    const bool has_capitals = std::ranges::all_of(word, [](char c) { return c < 'a'; });
    const bool is_enclosed = (before.ends_with('[') || before.ends_with(':')) && trimmed(after).starts_with(']');
    if (word.size() == 1) {  // glog's E0102, and Android's "12:00:00.000 E Tag"
        const bool is_glog = before.empty() && after.size() > 4 && is_digits(after.substr(0, 4));
        const bool follows_time = before.ends_with(' ') && before.find(':') != before.npos && after.starts_with(' ');
        return has_capitals && is_first &&
               (is_glog || is_enclosed || follows_time || (after.starts_with('/') && word != "I"));
    }
    if (before.ends_with(R"("level":")") || before.ends_with(R"("level": ")")) return true;  // JSON within a line
    if (before.ends_with('_') || after.starts_with('_')) return false;
    if (same_text(word, "log")) return has_capitals && after.starts_with(":  ");  // PostgreSQL
    return has_capitals || is_enclosed || (before.ends_with('\t') && after.starts_with('\t')) ||
           (is_first && (after.starts_with(':') || after.starts_with("  ")));
}

std::string_view level_in_line(std::string_view message) {
    const std::string plain = without_colours(message.substr(0, message.find('\n')));
    const std::string_view line = plain;
    bool is_first = true;
    for (std::size_t at = 0; at < std::min(line.size(), level_offset_max); ++at) {
        const std::size_t begin = at;
        while (at < line.size() && is_ascii_letter(line[at]))
            ++at;
        if (at == begin) continue;
        const std::string_view word = line.substr(begin, at - begin);
        if (line.substr(at).starts_with('=') && std::exchange(is_first, false)) {  // a line of pairs names its level
            for (const char* key : {"level", "lvl", "severity"})
                if (const std::optional<std::string> value = pair_value(line, key)) return level_name(*value);
        }
        if (stands_as_level(line.substr(0, begin), word, line.substr(at), is_first))
            if (const std::string_view level = level_name(word); !level.empty()) return level;
        is_first = is_first && (word == "T" || word == "Z");  // of a time
    }
    return level_name(pair_value(line, "level").value_or(""));
}

}  // namespace

std::vector<std::string_view> members_named(std::string_view json, std::string_view name) {
    struct Place {
        std::string_view json, rest;
        bool is_exact = true;
        int depth = 0;
    };
    std::vector<Place> places{{trimmed(json), name}};
    std::vector<std::string_view> exact, others;
    for (std::size_t next = 0; next < places.size(); ++next) {
        const Place at = places[next];
        const auto enter = [&](std::string_view value, std::size_t name_bytes, bool is_exact) {
            const std::string_view rest = at.rest.substr(name_bytes);
            places.push_back(
                {value, rest.substr(rest.starts_with('.') ? 1 : 0), at.is_exact && is_exact, at.depth + 1});
        };
        if (at.json.empty() || at.json == "null" || at.depth > field_depth_max) continue;
        if (at.rest.empty()) {
            (at.is_exact ? exact : others).push_back(at.json);
        } else if (JsonCursor in(at.json); in.take('[')) {
            const std::size_t close = at.rest.starts_with('[') ? at.rest.find(']') : at.rest.npos;
            for (int index = 0; index == 0 || in.take(','); ++index) {
                const std::string_view element = in.skip();
                if (close == at.rest.npos)
                    enter(element, 0, true);
                else if (number_from<int>(at.rest.substr(1, close - 1)) == index)
                    enter(element, close + 1, true);
            }
        } else {
            visit_members(at.json, [&](std::string_view member, std::string_view value) {
                const std::string_view head = at.rest.substr(0, member.size()), tail = at.rest.substr(head.size());
                if (same_text(member, head) && (tail.empty() || tail[0] == '.' || tail[0] == '['))
                    enter(value, head.size(), member == head);
                else if (at.depth == 0 && (member == "resource" || member == "attributes"))
                    enter(value, 0, false);
            });
        }
    }
    return exact.empty() ? others : exact;
}

std::string TextPair::value() const {
    if (written.size() < 2 || written[0] != written.back() || (written[0] != '"' && written[0] != '\''))
        return std::string(written);
    return std::string(JsonCursor(written).text().value_or(written.substr(1, written.size() - 2)));
}

bool is_pair_key(std::string_view key) {
    return !key.empty() && key.size() <= pair_key_bytes_max && !is_digit(key[0]) && key[0] != '-' && key[0] != '.' &&
           std::ranges::all_of(key, is_pair_key_byte);
}

std::optional<TextPair> take_pair(std::string_view& line) {
    for (char before = ' '; !(line = after_colours(line)).empty();) {
        const std::string_view key = leading_pair_key(line);
        if (key.empty()) before = line[0];
        line = after_colours(line.substr(std::max<std::size_t>(key.size(), 1)));
        if (before == '"' && line.starts_with("\":") && is_pair_key(key)) {  // a member of JSON within the line
            JsonCursor in(line.substr(2));
            const char first = in.peek();
            const std::string_view json = in.skip();
            const bool is_enclosed = first == '"' || first == '{' || first == '[';
            if (json.empty() && is_enclosed) break;  // the line was cut within it
            line.remove_prefix(2 + in.position());
            if (is_enclosed || (json != "null" && is_json(json))) return TextPair{key, json};
            continue;
        }
        if (!line.starts_with('=') || line.starts_with("==") || line.starts_with("=>") || !is_pair_key(key)) continue;
        const std::string_view rest = after_colours(line.substr(1));
        const std::string_view written = written_pair_value(rest, before == '?' || before == '&');
        if (written.empty()) continue;
        line = rest.substr(written.size());
        return TextPair{key, written};
    }
    return std::nullopt;
}

std::optional<std::string> pair_value(std::string_view line, std::string_view key) {
    while (const std::optional<TextPair> pair = take_pair(line))
        if (same_text(pair->key, key)) return pair->value();
    return std::nullopt;
}

const LogMember* message_member(std::string_view name) {
    return log_member_among(message_members, name);
}

const LogMember* level_member(std::string_view name) {
    return log_member_among(level_members, name);
}

bool is_level_scale(std::string_view scale) {
    return std::ranges::count(level_scales, scale, &LevelScale::name) > 0;
}

std::string_view scale_by_size(int level) {
    return level < 8 ? "syslog" : level >= 100 ? "monolog" : level < 25 && level % 10 != 0 ? "otlp" : "pino";
}

std::string_view level_name(std::string_view written, std::string_view scale) {
    written = trimmed(written);
    if (const std::optional<int> number = is_digits(written) ? number_from<int>(written) : std::nullopt) {
        const auto known =
            std::ranges::find(level_scales, scale.empty() ? scale_by_size(*number) : scale, &LevelScale::name);
        for (std::size_t level = 0; known != level_scales.end() && level < level_names.size(); ++level)
            if (*number * known->sign >= known->starts[level] && *number * known->sign < known->starts[level + 1])
                return level_names[level];
        return {};
    }
    written = written.substr(0, written.find_last_not_of("+0123456789") + 1);  // DEBUG2, D1 and ERROR+4
    if (written.empty() || !std::ranges::all_of(written, is_ascii_letter)) return {};
    const std::string word = concat(" ", lower_ascii(written), " ");
    for (std::size_t level = 0; level < level_names.size(); ++level)
        if (level_spellings[level].find(word) != std::string_view::npos) return level_names[level];
    return {};
}

std::optional<std::string> log_message(std::string_view event) {
    const LogMember* best = nullptr;
    std::string_view message = event;
    visit_log_members(event, [&](std::string_view name, std::string_view json) {
        const LogMember* member = json.starts_with('"') ? message_member(name) : nullptr;
        if (member == nullptr || (best != nullptr && best <= member)) return;
        best = member;
        message = json;
    });
    if (best == nullptr && !is_json(event)) return std::string(event);
    JsonCursor in(message);
    const std::optional<std::string_view> text = in.text();
    return text ? std::optional(std::string(*text)) : std::nullopt;
}

std::string_view log_level(std::string_view event) {
    const LogMember* best = nullptr;
    std::string_view level;
    bool is_serilog = false;  // which leaves out the level Information
    visit_log_members(event, [&](std::string_view name, std::string_view json) {
        is_serilog = is_serilog || name == "@mt" || name == "@m";
        const LogMember* member = level_member(name);
        if (member == nullptr || (best != nullptr && best <= member)) return;
        JsonCursor in(json);
        const std::string_view written = in.scalar().value_or(""), found = level_name(written, member->scale);
        if (found.empty() || (member->is_vague && member->scale.empty() && is_digits(written))) return;
        best = member;
        level = found;
    });
    if (best != nullptr && !best->is_vague) return level;
    if (is_serilog) return "info";
    const std::optional<std::string> message = log_message(event);
    if (!message) return {};
    return best != nullptr ? level : level_in_line(*message);
}

std::string headers_json(std::string_view raw) {
    const auto headers = read_headers(raw);
    if (!headers) return "[]";
    std::string out = "[";
    for (const Header& header : headers.value()) {
        out += out.size() > 1 ? ",[" : "[";
        append_json_string(is_utf8(header.key) ? header.key : "\uFFFD", out);
        out += ',';
        if (header.value.data() == nullptr) {
            out += "null";
        } else if (header.value.find('\0') == header.value.npos && is_utf8(header.value)) {
            append_json_string(header.value, out);
        } else {
            out += '"';
            append_base64(out, header.value);
            out += R"(","base64")";
        }
        out += ']';
    }
    return out + "]";
}

std::vector<std::string_view> header_values(std::string_view json, std::string_view name) {
    std::vector<std::string_view> values;
    JsonCursor all(json);
    for (bool has_more = all.take('['); has_more; has_more = all.take(',')) {
        JsonCursor in(all.skip());
        if (!in.take('[')) break;
        const bool is_wanted = same_text(in.text().value_or(""), name) || name.empty();
        if (is_wanted && in.take(',') && in.peek() == '"') values.push_back(in.skip());
    }
    return values;
}

}  // namespace weir::record
