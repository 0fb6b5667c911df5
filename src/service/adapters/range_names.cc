#include "adapters/range_names.h"

#include "base/ascii.h"
#include "base/concat.h"
#include "base/encodings.h"
#include "base/number_text.h"
#include "base/wire.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <tuple>
#include <utility>

namespace weir::adapters {
namespace {

constexpr char first_token_mark = 's', later_token_mark = 't';

using CoveredRanges = std::vector<std::pair<std::int64_t, std::int64_t>>;  // in order, and none touches the next
using CoverageByEpoch = std::map<std::string, CoveredRanges>;

bool is_written_again(const CoverageByEpoch& epochs, const std::string& own_epoch, const RangeGap& gap) {
    const auto covers = [&gap](const auto& range) { return range.first <= gap.from && gap.until <= range.second; };
    return std::ranges::any_of(
        epochs, [&](const auto& one) { return one.first != own_epoch && std::ranges::any_of(one.second, covers); });
}

}  // namespace

std::optional<RangeName> RangeName::of_path(std::string_view path) {
    constexpr std::size_t parts_max = 7;
    std::string_view rest = path.substr(path.rfind('/') + 1);
    rest = rest.substr(0, rest.find('.'));
    std::vector<std::string_view> parts;
    for (; !rest.empty() && parts.size() <= parts_max;
         rest.remove_prefix(std::min(parts.back().size() + 1, rest.size())))
        parts.push_back(rest.substr(0, rest.find('-')));
    if (!parts.empty() && is_digits(parts[0])) parts.erase(parts.begin());
    if (parts.size() == 5) parts.emplace_back();
    if (parts.size() != 6 || parts[0].find('_') == std::string_view::npos || !is_digits(parts[1])) return std::nullopt;
    const auto first = number_from<std::int64_t>(parts[3]), end = number_from<std::int64_t>(parts[4]);
    const bool has_token = parts[5].starts_with(first_token_mark) || parts[5].starts_with(later_token_mark);
    if (!first || !end || *end <= *first || (!parts[5].empty() && !has_token)) return std::nullopt;
    return RangeName{concat(parts[0], '-', parts[1]), std::string(parts[2]), *first, *end, std::string(parts[5])};
}

std::string RangeName::new_token(bool is_first, std::uint64_t random) {
    return concat(is_first ? first_token_mark : later_token_mark, to_hex(bytes_of(le64(random))));
}

std::string RangeName::id() const {
    return concat(origin, '-', epoch, '-', from, '-', until, token.empty() ? "" : "-", token);
}

bool RangeName::follows_a_file() const {
    return token.starts_with(later_token_mark);
}

std::string RangeGap::offsets_text() const {
    return concat("offsets ", from, " to ", until - 1);
}

std::vector<RangeGap> find_gaps(std::vector<RangeFile> files) {
    std::ranges::sort(files, {},
                      [](const RangeFile& one) { return std::tie(one.range.from, one.range.epoch, one.path); });
    std::map<std::string, std::map<std::int64_t, bool>> ends;  // by epoch and UNTIL: whether the name has a token
    std::map<std::string, CoverageByEpoch> coverage;           // by origin
    std::set<std::int64_t> all_ends;
    for (const auto& [path, range] : files) {
        ends[range.epoch][range.until] = !range.token.empty();
        all_ends.insert(range.until);
        CoveredRanges& covered = coverage[range.origin][range.epoch];
        if (covered.empty() || covered.back().second < range.from) covered.emplace_back(range.from, range.until);
        covered.back().second = std::max(covered.back().second, range.until);
    }
    std::vector<RangeGap> gaps;
    std::int64_t reach = 0;  // the highest UNTIL of the files before this one
    for (std::size_t at = 0; at < files.size(); reach = std::max(reach, files[at++].range.until)) {
        const RangeName& range = files[at].range;
        const std::map<std::int64_t, bool>& own = ends[range.epoch];
        if (range.from == files[0].range.from || own.contains(range.from)) continue;
        if (files[at - 1].range.from == range.from && files[at - 1].range.epoch == range.epoch) continue;
        RangeGap gap{RangeGap::Kind::between_epochs, reach, range.from, files[at].path};
        if (const auto later = own.lower_bound(range.from); later != own.begin()) {
            const auto [end, has_token] = *std::prev(later);
            gap.kind = has_token && !range.token.empty() ? RangeGap::Kind::lost : RangeGap::Kind::maybe_deleted;
            gap.from = end;
        } else if (range.follows_a_file()) {  // nothing says where its epoch began
            const auto other = all_ends.lower_bound(range.from);
            gap.kind = RangeGap::Kind::lost;
            gap.from = other == all_ends.begin() ? files[0].range.from : *std::prev(other);
        }
        if (gap.from < gap.until && !is_written_again(coverage[range.origin], range.epoch, gap))
            gaps.push_back(std::move(gap));
    }
    return gaps;
}

}  // namespace weir::adapters
