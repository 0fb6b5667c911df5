#include "store/regex_literals.h"

#include "base/utf8.h"
#include "store/whole_match.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <re2/filtered_re2.h>
#include <re2/re2.h>

namespace weir::store {
namespace {

constexpr int required_bytes_min = 3;
constexpr std::size_t required_literals_max = 64;  // finding the lists takes cubic time
constexpr char32_t cased_points_end = 0x20000;     // Unicode has no letter case beyond its first two planes

char32_t first_code_point(std::string_view valid) {
    const std::size_t length = utf8_length(valid.data(), valid.size());
    char32_t point = static_cast<unsigned char>(valid[0]) & (0xffU >> length);
    for (std::size_t i = 1; i < length; ++i)
        point = point << 6 | (static_cast<unsigned char>(valid[i]) & 0x3fU);
    return point;
}

// RE2 does not export its table, but it tells the least text that a pattern matches.
char32_t least_case_of(std::string_view character) {
    static constinit std::array<std::atomic<char32_t>, cased_points_end> known{};
    const char32_t point = first_code_point(character);
    if (point >= cased_points_end) return point;
    if (const char32_t found = known[point].load(std::memory_order_relaxed); found != 0) return found;
    std::string least, greatest;
    const bool has_range = RE2(std::string("(?i)").append(character)).PossibleMatchRange(&least, &greatest, 8);
    return known[point] = has_range ? first_code_point(least) : point;
}

}  // namespace

void append_case_folded(std::string_view text, std::string& out) {
    while (!text.empty()) {
        const std::size_t length = std::max<std::size_t>(utf8_length(text.data(), text.size()), 1);
        char32_t point = length == 1 ? static_cast<unsigned char>(text[0]) : least_case_of(text.substr(0, length));
        if (point >= 'A' && point <= 'Z') point |= 0x20;
        if (length == 1)
            out += static_cast<char>(point);
        else
            append_code_point(out, point);
        text.remove_prefix(length);
    }
}

// RE2 only says whether a text with certain literals may match. A list is a minimal set without which none can.
std::vector<std::vector<std::string>> required_literals(std::string_view pattern) {
    if (!compile_whole_match(std::string("(?i)").append(pattern))) return {};
    re2::FilteredRE2 filter(required_bytes_min);
    int id = 0;
    if (filter.Add({pattern.data(), pattern.size()}, RE2::Quiet, &id) != RE2::NoError) return {};
    std::vector<std::string> literals;
    filter.Compile(&literals);
    if (literals.empty() || literals.size() > required_literals_max) return {};
    const auto may_match = [&filter](const std::vector<int>& present) {
        std::vector<int> patterns;
        filter.AllPotentials(present, &patterns);
        return !patterns.empty();
    };
    std::vector<std::vector<std::string>> lists;
    for (std::vector<int> listed; !may_match(listed);) {
        std::vector<std::string>& list = lists.emplace_back();
        std::vector<int> present = listed;
        for (int i = 0; i < std::ssize(literals); ++i) {
            if (std::ranges::count(listed, i) > 0) continue;
            present.push_back(i);
            if (!may_match(present)) continue;
            present.pop_back();
            listed.push_back(i);
            append_case_folded(literals[static_cast<std::size_t>(i)], list.emplace_back());
        }
        if (list.empty()) return {};
    }
    // Folding can shorten a literal.
    std::erase_if(lists, [](const std::vector<std::string>& list) {
        return std::ranges::any_of(list, [](const std::string& one) { return std::ssize(one) < required_bytes_min; });
    });
    return lists;
}

}  // namespace weir::store
