#include "store/detail/pattern.h"

#include "store/detail/characters.h"
#include "store/flow_format.h"

#include <algorithm>

namespace weir::store::detail {
namespace {

constexpr std::size_t long_pattern_bytes_max = 50'000;

char32_t other_case(char32_t c) {
    const char32_t lower = c | 0x20;
    return lower >= 'a' && lower <= 'z' ? c ^ 0x20 : c;
}

}  // namespace

char32_t read_character(const char*& at, const char* end) {
    const auto lead = static_cast<unsigned char>(*at++);
    if (lead < 0xc0) return lead;
    char32_t c = lead < 0xe0 ? lead & 0x1f : lead < 0xf0 ? lead & 0x0f : lead < 0xf8 ? lead & 0x07 : lead & 0x03;
    if (lead >= 0xfc) c = lead == 0xfd ? 1 : 0;
    while (at < end && continues(*at))
        c = (c << 6) + (static_cast<unsigned char>(*at++) & 0x3f);
    return c < 0x80 || (c & 0xfffff800) == 0xd800 || (c & 0xfffffffe) == 0xfffe ? 0xfffd : c;
}

std::size_t pattern_bytes_max() {
    return FlowFormatScope::allows_long_patterns() ? long_pattern_bytes_max : Pattern::short_bytes_max;
}

Pattern::Pattern(PatternKind kind, std::string_view text, char32_t escape) {
    const bool is_like = kind != PatternKind::glob;
    folds_ = kind == PatternKind::unicode_like;
    const char32_t all = is_like ? '%' : '*', one = is_like ? '_' : '?';
    const char* at = text.data();
    const char* const end = at + std::min(text.find('\0'), text.size());
    while (at < end && is_whole_) {
        Block& block = blocks_.back();
        char32_t c = read_character(at, end);
        if (is_like && escape != 0 && c == escape) {
            if (at == end) {
                is_whole_ = false;
                return;
            }
            c = read_character(at, end);
        } else if (c == all) {
            block.runs |= block.next;
            continue;
        } else if (c == one) {
            block.any |= block.next;
            end_part();
            continue;
        } else if (!is_like && c == '[') {
            at = read_set(at, end);
            end_part();
            continue;
        }
        if (folds_) c = lower_case(upper_case(c));
        block.add(c, c);
        if (is_like && c < 0x80) block.add(other_case(c), other_case(c));
        end_part();
    }
    for (Block& block : blocks_)
        for (Parts& parts : block.ascii)
            parts = (parts ^ block.inverted) | block.any;
}

void Pattern::end_part() {
    if ((blocks_.back().next <<= 1) == full_block) blocks_.emplace_back();
}

void Pattern::Block::add(char32_t first, char32_t last) {
    for (char32_t c = first; c <= last && c < ascii.size(); ++c)
        ascii[c] |= next;
    if (last >= ascii.size() && first <= last) beyond.push_back({first, last, next});
}

// [abc], [a-z], [^a], []a]: what follows the [, up to behind the ].
const char* Pattern::read_set(const char* at, const char* end) {
    const auto next = [&] { return at < end ? read_character(at, end) : U'\0'; };
    Block& block = blocks_.back();
    char32_t before = 0;  // that a range may begin with
    char32_t c = next();
    if (c == '^') {
        block.inverted |= block.next;
        c = next();
    }
    if (c == ']') {
        block.add(c, c);
        c = next();
    }
    for (; c != 0 && c != ']'; c = next()) {
        if (c == '-' && at < end && *at != ']' && before > 0) {
            block.add(before, next());
            before = 0;
        } else {
            block.add(c, c);
            before = c;
        }
    }
    is_whole_ = c != 0;
    return at;
}

char32_t Pattern::folded(char32_t c) const {
    return folds_ && c >= 0x80 ? lower_case(upper_case(c)) : c;
}

Pattern::Parts Pattern::Block::taking(char32_t c) const {
    if (c < ascii.size()) return ascii[c];
    Parts named = 0;
    for (const Range& range : beyond)
        if (c >= range.first && c <= range.last) named |= range.part;
    return (named ^ inverted) | any;
}

std::optional<bool> Pattern::matches(std::string_view text) const {
    if (!is_whole_) return false;
    if (blocks_.size() > 1 || blocks_[0].beyond.size() > 127) return find_end_in_blocks(text);
    return blocks_[0].next >> 64 == 0 ? find_end<std::uint64_t>(text) : find_end<Parts>(text);
}

// Only the blocks from `first` to `last` have places that matter: a run makes all places before it needless.
std::optional<bool> Pattern::find_end_in_blocks(std::string_view text) const {
    std::vector<Parts> behind(blocks_.size());
    behind[0] = 1;
    std::size_t first = 0, last = 0;
    std::uint64_t steps = 0;
    const char* const end = text.data() + text.size();
    for (const char* at = text.data(); at < end;) {
        const char32_t c = folded(read_character(at, end));
        Parts carried = 0;
        for (std::size_t b = first; b <= last || carried != 0; ++b) {
            const Block& block = blocks_[b];
            steps += c < block.ascii.size() ? 1 : 1 + block.beyond.size() / 8;
            const Parts moved = (behind[b] & block.taking(c)) << 1;
            behind[b] = (moved & ~full_block) | (behind[b] & block.runs) | carried;
            carried = (moved & full_block) != 0 ? 1 : 0;
            if ((behind[b] & block.runs) != 0) first = b;
            last = std::max(last, b);
        }
        while (last > first && behind[last] == 0)
            --last;
        while (first < last && behind[first] == 0)
            ++first;
        if (behind[first] == 0) return false;
        if (steps > steps_max) return std::nullopt;
    }
    return (behind.back() & blocks_.back().next) != 0;
}

template <typename Word>
bool Pattern::find_end(std::string_view text) const {
    const Block& block = blocks_[0];
    const auto whole = static_cast<Word>(block.next), runs = static_cast<Word>(block.runs);
    const char* at = text.data();
    const char* const end = at + text.size();
    Word behind = 1;
    while (at < end) {
        if ((behind & runs & whole) != 0) return true;  // whatever follows
        // Behind runs alone, what no part takes changes nothing. That is most of a text.
        const char* const from = at;
        while ((behind & ~runs) == 0 && at<end&& * at> 0 &&
               (static_cast<Word>(block.ascii[static_cast<unsigned char>(*at)]) & behind) == 0)
            ++at;
        if (at != from) continue;
        behind = static_cast<Word>((behind & static_cast<Word>(block.taking(folded(read_character(at, end))))) << 1) |
                 (behind & runs);
        if (behind == 0) return false;
    }
    return (behind & whole) != 0;
}

}  // namespace weir::store::detail
