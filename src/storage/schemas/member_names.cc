#include "schemas/member_names.h"

#include <algorithm>
#include <set>

namespace weir::schemas {
namespace {

// What the next name of a path can mean.
struct NameChoices {
    std::vector<const MemberNames::Member*> members;
    const MemberNames::Shape* map = nullptr;

    const MemberNames::Member* named(const std::string& name) const {
        const auto found = std::ranges::find(members, name, &MemberNames::Member::name);
        return found == members.end() ? nullptr : *found;
    }
};

NameChoices name_choices(const MemberNames& names, std::size_t type) {
    NameChoices choices;
    std::vector<std::size_t> open{type};
    std::set<std::size_t> seen{type};
    for (std::size_t at = 0; at < open.size(); ++at) {
        const MemberNames::Shape& shape = names.types[open[at]];
        for (const MemberNames::Member& member : shape.members)
            choices.members.push_back(&member);
        if (shape.is_map) choices.map = &shape;
        for (const std::size_t part : shape.parts)
            if (!shape.is_map && seen.insert(part).second) open.push_back(part);
    }
    return choices;
}

const MemberNames::Member* successor_of(const MemberNames::Member& old, const NameChoices& before,
                                        const NameChoices& after) {
    if (const MemberNames::Member* same = after.named(old.name)) return same;
    for (const MemberNames::Member* now : after.members) {
        const bool continues =
            std::ranges::count(now->aliases, old.name) > 0 || (old.number != 0 && old.number == now->number);
        if (continues && before.named(now->name) == nullptr) return now;
    }
    return nullptr;
}

}  // namespace

std::vector<record::PathStep> renamed_path(const MemberNames& before, const MemberNames& after,
                                           std::vector<record::PathStep> steps) {
    if (before.types.empty() || after.types.empty()) return steps;
    std::size_t old_type = before.root, new_type = after.root;
    for (record::PathStep& step : steps) {
        if (step.index != -1) continue;
        const NameChoices earlier = name_choices(before, old_type), later = name_choices(after, new_type);
        const MemberNames::Member* old = earlier.named(step.name);
        const MemberNames::Member* now = old == nullptr ? nullptr : successor_of(*old, earlier, later);
        if (now != nullptr) {
            step.name = now->name;
            old_type = old->type;
            new_type = now->type;
        } else if (old == nullptr && earlier.map != nullptr && later.map != nullptr) {
            old_type = earlier.map->parts.front();
            new_type = later.map->parts.front();
        } else {
            break;
        }
    }
    return steps;
}

}  // namespace weir::schemas
