#include "record/member_scanner.h"

#include "record/detail/json_scan.h"
#include "record/json.h"
#include "record/schema.h"

#include <algorithm>
#include <utility>

namespace weir::record {

// The plan numbers its nodes in the order of the paths, and each path here has one step more than an earlier one. So
// member i is node i + 2.
struct MemberScanner::State {
    static constexpr std::uint32_t first_node = 2;

    Schema members;  // a column for each
    detail::Scanner scanner{members};
    std::vector<detail::UnknownMember> unknown;
};

MemberScanner::MemberScanner() : state_(std::make_unique<State>()) {
    state_->scanner.list_unknown_members(state_->unknown);
}

MemberScanner::~MemberScanner() = default;

bool MemberScanner::walk(std::string_view json, std::size_t room) {
    found_.clear();
    const std::size_t members_max = members() + room;
    const bool is_checked = is_utf8(json);
    do {
        state_->unknown.clear();
        if (!state_->scanner.walk_whole(json, is_checked)) return false;
    } while (learn(members_max));
    for (std::uint32_t member = 0, count = static_cast<std::uint32_t>(members()); member < count; ++member) {
        const detail::Token& token = state_->scanner.token(State::first_node + member);
        if (token.kind == detail::Kind::absent) continue;
        Found& found = found_.emplace_back();
        found.member = member;
        found.value = detail::piece_of(token);
    }
    return true;
}

// Returns whether there are new members.
bool MemberScanner::learn(std::size_t members_max) {
    std::vector<Column>& columns = state_->members.columns;
    const std::size_t known = columns.size();
    for (const detail::UnknownMember& member : state_->unknown) {
        if (columns.size() == members_max && has_left_out_) break;
        std::vector<PathStep> steps;
        if (member.parent >= State::first_node) steps = columns[member.parent - State::first_node].path;
        detail::unescape(member.key, steps.emplace_back().name);
        const auto added = columns.begin() + static_cast<std::ptrdiff_t>(known);
        if (std::ranges::find(added, columns.end(), steps, &Column::path) != columns.end()) continue;
        if (columns.size() == members_max || steps.back().name.size() > name_bytes_max)
            has_left_out_ = true;
        else
            columns.emplace_back().path = std::move(steps);
    }
    if (columns.size() == known) return false;
    state_->scanner.use(state_->members);
    return true;
}

std::size_t MemberScanner::members() const {
    return state_->members.columns.size();
}

std::vector<std::string> MemberScanner::path(std::size_t member) const {
    std::vector<std::string> names;
    for (const PathStep& step : state_->members.columns[member].path)
        names.push_back(step.name);
    return names;
}

}  // namespace weir::record
