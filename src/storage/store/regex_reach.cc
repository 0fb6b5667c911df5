#include "store/detail/regex_reach.h"

#include <algorithm>
#include <cstddef>
#include <vector>

namespace weir::store::detail {
namespace {

// What is known of an open group, or of the whole pattern.
struct RegexGroup {
    bool has_choice = false;
    bool has_inner_loop = false;  // a repetition with more behind it
    bool ends_with_loop = false;  // so far, in the present alternative
    bool has_last_loop = false;   // an earlier alternative did
    bool can_avoid_last = false;  // the loop of `ends_with_loop`
};

// Returns the position behind the escape, the set or the character at `at`.
std::size_t after_regex_atom(std::string_view pattern, std::size_t at) {
    const auto behind = [pattern](std::string_view mark, std::size_t from) {
        return std::min(pattern.find(mark, from), pattern.size()) + mark.size();
    };
    if (pattern.substr(at).starts_with("\\Q")) return behind("\\E", at + 2);
    if (pattern[at] == '\\') return at + 2;
    if (pattern[at] != '[') return at + 1;
    at += pattern.substr(at).starts_with("[^") ? 2U : 1U;
    for (bool is_first = true; at < pattern.size() && (is_first || pattern[at] != ']'); is_first = false) {
        const bool is_class = pattern.substr(at).starts_with("[:") && pattern.find(":]", at + 2) != pattern.npos;
        at = is_class ? behind(":]", at + 2) : at + (pattern[at] == '\\' ? 2 : 1);
    }
    return at + 1;
}

}  // namespace

bool may_read_ahead(std::string_view pattern) {
    std::vector<RegexGroup> open(1);
    for (std::size_t at = 0; at < pattern.size(); at = after_regex_atom(pattern, at)) {
        const char c = pattern[at];
        RegexGroup& group = open.back();
        if (c == '*' || c == '+' || pattern.substr(at).starts_with(",}")) {
            group.ends_with_loop = true;
            if (c == ',') ++at;
        } else if (c == '|') {
            group.has_last_loop = group.has_last_loop || group.ends_with_loop;
            group.has_choice = true;
            group.ends_with_loop = group.can_avoid_last = false;
        } else if (c == ')' && open.size() > 1) {
            RegexGroup inner = group;
            open.pop_back();
            // A group that repeats can also end before its next turn.
            const bool can_avoid = inner.has_choice || pattern.find_first_of("?*+{", at) == at + 1;
            if (can_avoid && inner.has_inner_loop) return true;
            open.back().has_inner_loop = open.back().has_inner_loop || inner.has_inner_loop;
            open.back().ends_with_loop = inner.ends_with_loop || inner.has_last_loop;
            open.back().can_avoid_last = open.back().ends_with_loop && (can_avoid || inner.can_avoid_last);
        } else if (c != '?') {
            if (group.ends_with_loop && group.can_avoid_last) return true;
            group.has_inner_loop = group.has_inner_loop || group.ends_with_loop;
            group.ends_with_loop = group.can_avoid_last = false;
            if (c == '(') open.emplace_back();
        }
    }
    return open[0].has_choice && open[0].has_inner_loop;
}

}  // namespace weir::store::detail
