#include "cli/client/raw_json.h"

#include "base/json_cursor.h"

namespace weir::cli {
namespace {

Error broken() {
    return Error{Errc::invalid_argument, "broken JSON"};
}

}  // namespace

Result<std::vector<RawMember>> raw_members(std::string_view text) {
    JsonCursor json(text);
    std::vector<RawMember> members;
    if (!json.take('{')) return broken();
    if (json.take('}')) return members;
    do {
        const std::string_view key = json.skip();
        if (!key.starts_with('"') || !json.take(':')) return broken();
        members.push_back({key.substr(1, key.size() - 2), json.skip()});
        if (members.back().value.empty()) return broken();
    } while (json.take(','));
    if (!json.take('}')) return broken();
    return members;
}

Result<std::vector<std::string_view>> raw_items(std::string_view text) {
    JsonCursor json(text);
    std::vector<std::string_view> items;
    if (!json.take('[')) return broken();
    if (json.take(']')) return items;
    do {
        if (items.emplace_back(json.skip()).empty()) return broken();
    } while (json.take(','));
    if (!json.take(']')) return broken();
    return items;
}

std::string_view raw_member(const std::vector<RawMember>& members, std::string_view key) {
    for (const RawMember& member : members) {
        if (member.key == key) return member.value;
    }
    return {};
}

}  // namespace weir::cli
