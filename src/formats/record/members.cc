#include "record/members.h"

#include "base/ascii.h"
#include "base/json_cursor.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace weir::record {
namespace {

constexpr std::size_t events_looked_at_max = 4, looked_at_bytes_max = 64 * limits::kib;

// Compares without letter case, spaces, underscores and hyphens. In UTF-8, the capitals of Latin-1 are C3 80 to C3 9E.
bool are_near_names(std::string_view a, std::string_view b) {
    const auto next = [](std::string_view name, std::size_t& at) -> int {
        while (at < name.size() && (name[at] == '_' || name[at] == ' ' || name[at] == '-'))
            ++at;
        if (at == name.size()) return -1;
        const bool is_latin = at > 0 && name[at - 1] == '\xC3';
        return static_cast<unsigned char>(lower_letter(name[at++])) | (is_latin ? 0x20 : 0);
    };
    for (std::size_t in_a = 0, in_b = 0;;) {
        const int c = next(a, in_a);
        if (c != next(b, in_b)) return false;
        if (c < 0) return true;
    }
}

using MemberList = std::vector<std::pair<std::string, std::string_view>>;

MemberList list_members(std::string_view object) {
    MemberList members;
    JsonCursor in(object);
    for (bool has_more = in.take('{'); has_more; has_more = in.take(',')) {
        const std::optional<std::string_view> name = in.name();
        if (!name) break;
        members.emplace_back(*name, std::string_view());
        members.back().second = in.skip();
    }
    return members;
}

// Finds a member such as "http.route", whose name is several steps from `first` on, and makes one step of those.
MemberList::const_iterator join_dotted_steps(const MemberList& members, std::vector<PathStep>& path,
                                             std::size_t first) {
    std::string name = path[first].name;
    for (std::size_t last = first + 1; last < path.size() && path[last].index < 0; ++last) {
        append_all(name, ".", path[last].name);
        const auto found = std::ranges::find(members, name, &MemberList::value_type::first);
        if (found == members.end()) continue;
        path.erase(path.begin() + static_cast<std::ptrdiff_t>(first), path.begin() + static_cast<std::ptrdiff_t>(last));
        return found;
    }
    return members.end();
}

// Follows a path, and takes a near member where the named one is absent. Returns nothing if it leads nowhere.
std::optional<std::vector<PathStep>> nearest_path(const MemberList& top, std::vector<PathStep> path) {
    MemberList inner;
    for (std::size_t i = 0; i < path.size() && path[i].index < 0; ++i) {
        const MemberList& members = i == 0 ? top : inner;
        const std::string& wanted = path[i].name;
        auto found = std::ranges::find(members, wanted, &MemberList::value_type::first);
        if (found == members.end())
            found = std::ranges::find_if(members, [&](const auto& one) { return are_near_names(one.first, wanted); });
        if (found == members.end()) found = join_dotted_steps(members, path, i);
        if (found == members.end()) return std::nullopt;
        path[i].name = found->first;
        if (i + 1 < path.size()) inner = list_members(found->second);
    }
    return path;
}

// Whether the event has a value under this name, and no column reads that member or a part of it.
bool has_unread_member(const Schema& schema, const MemberList& top, const std::string& name) {
    const auto member = std::ranges::find(top, name, &MemberList::value_type::first);
    if (member == top.end() || member->second == "null") return false;
    const auto enters_it = [&name](const ColumnPath& path) {
        return !path.steps.empty() && path.steps[0].name == name;
    };
    return std::ranges::none_of(schema.columns,
                                [&](const Column& column) { return std::ranges::any_of(column.paths(), enters_it); });
}

void add_near_members(const Schema& schema, std::string_view event, const std::vector<std::size_t>& columns,
                      std::vector<NearMember>& found) {
    const MemberList top = list_members(event.substr(0, looked_at_bytes_max));
    for (const std::size_t c : columns) {
        if (std::ranges::count(found, c, &NearMember::column) > 0) continue;
        std::optional<std::vector<PathStep>> path;
        for (const ColumnPath& own : schema.columns[c].paths())
            if (auto near = nearest_path(top, own.steps); near && (!path || *near == own.steps)) path = std::move(near);
        if (const std::string& name = schema.columns[c].name; !path && has_unread_member(schema, top, name))
            found.push_back({c, "$" + path_step_text(name), true});
        const auto reads_it = [&path](const Column& column) { return column.has_path(*path); };
        if (!path || std::ranges::any_of(schema.columns, reads_it)) continue;
        std::string text = "$";
        for (const PathStep& step : *path)
            text += step.index < 0 ? path_step_text(step.name) : concat("[", step.index, "]");
        found.push_back({c, std::move(text)});
    }
}

// Moves the cursor from before an object to before the value of its member.
bool enter_member(JsonCursor& in, std::string_view wanted) {
    for (bool has_more = in.take('{'); has_more; has_more = in.take(',')) {
        const std::optional<std::string_view> name = in.name();
        if (!name || *name == wanted) return name.has_value();
        if (in.skip().empty()) break;
    }
    return false;
}

}  // namespace

std::string path_step_text(std::string_view name) {
    if (!name.empty() && is_word_with(name, "_")) return concat(".", name);
    std::string text = ".\"";
    for (const char c : name)
        text.append(c == '"' || c == '\\' ? 1 : 0, '\\').push_back(c);
    return text + '"';
}

std::vector<NearMember> near_members(const Schema& schema, std::string_view event) {
    std::vector<std::size_t> columns;
    for (std::size_t c = 0; c < schema.columns.size(); ++c)
        if (!schema.columns[c].path.empty()) columns.push_back(c);
    std::vector<NearMember> found;
    add_near_members(schema, event, columns, found);
    return found;
}

std::vector<NearMember> near_members(const Schema& schema, const DecodedEvents& events, std::string_view body) {
    const auto text_at = [body](Slice slice) {
        return body.substr(std::min<std::size_t>(slice.offset, body.size()), slice.size);
    };
    std::vector<NearMember> found;
    if (!events.rejected.empty()) found = near_members(schema, text_at(events.rejected[0].raw));
    if (events.raw.empty() || !events.has_columns()) return found;
    // For each event that is looked at, the columns that it is the first to lack. A DEFAULT hides that one is lacking.
    std::vector<std::pair<std::size_t, std::vector<std::size_t>>> rows;
    for (std::size_t c = 0; c < schema.columns.size(); ++c) {
        const std::vector<std::uint8_t>& present = events.columns.columns[c].present;
        const auto row = static_cast<std::size_t>(
            schema.columns[c].default_sql.empty() ? std::ranges::find(present, 0) - present.begin() : 0);
        if (row >= present.size() || schema.columns[c].path.empty()) continue;
        const auto known = std::ranges::find_if(rows, [row](const auto& one) { return one.first == row; });
        if (known != rows.end())
            known->second.push_back(c);
        else if (rows.size() < events_looked_at_max)
            rows.push_back({row, {c}});
    }
    for (const auto& [row, columns] : rows)
        add_near_members(schema, text_at(events.raw[row]), columns, found);
    return found;
}

std::string envelope_path(std::string_view event) {
    constexpr int depth_max = 3;
    std::string path = "$";
    JsonCursor in(event);
    for (int depth = 0; depth < depth_max && in.take('{'); ++depth) {
        // Finds the member that has more than half of the text. One that is cut off has all the rest.
        for (;;) {
            const std::optional<std::string_view> name = in.name();
            if (!name) return {};
            const std::string step = path_step_text(*name);
            const std::size_t begin = in.position(), size = in.skip().size();
            if (2 * (size > 0 ? size : event.size() - begin) > event.size()) {
                path += step;
                in.seek(begin);
                break;
            }
            if (!in.take(',')) return {};
        }
        if (in.take('[')) return in.peek() == '{' ? path : std::string();
    }
    return {};
}

bool has_value_at(std::string_view json, const std::vector<PathStep>& path) {
    JsonCursor in(json);
    for (const PathStep& step : path)
        if (step.index >= 0 || !enter_member(in, step.name)) return false;
    return in.peek() != 'n';
}

Elements elements_at(std::string_view json, const std::vector<PathStep>& path) {
    JsonCursor in(json);
    for (const PathStep& step : path)
        if (!enter_member(in, step.name)) return {};
    Elements elements{in.take('['), {}};
    for (bool has_more = elements.is_found; has_more; has_more = in.take(',')) {
        const std::string_view element = in.skip();
        if (element.empty()) break;
        elements.all.push_back(element);
    }
    return elements;
}

}  // namespace weir::record
