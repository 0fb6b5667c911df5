#include "store/detail/pattern.h"

#include "store/detail/characters.h"

#include <algorithm>

namespace weir::store::detail {
namespace {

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

Pattern::Pattern(PatternKind kind, std::string_view text, char32_t escape) {
    const bool is_like = kind != PatternKind::glob;
    folds_ = kind == PatternKind::unicode_like;
    const char32_t all = is_like ? '%' : '*', one = is_like ? '_' : '?';
    const char* at = text.data();
    const char* const end = at + std::min(text.find('\0'), text.size());
    while (at < end && is_whole_) {
        char32_t c = read_character(at, end);
        if (is_like && escape != 0 && c == escape) {
            if (at == end) {
                is_whole_ = false;
                return;
            }
            c = read_character(at, end);
        } else if (c == all) {
            runs_ |= next_;
            continue;
        } else if (c == one) {
            any_ |= next_;
            next_ <<= 1;
            continue;
        } else if (!is_like && c == '[') {
            at = read_set(at, end);
            next_ <<= 1;
            continue;
        }
        if (folds_) c = lower_case(upper_case(c));
        add(c, c);
        if (is_like && c < 0x80) add(other_case(c), other_case(c));
        next_ <<= 1;
    }
    for (Parts& parts : ascii_)
        parts = (parts ^ inverted_) | any_;
}

void Pattern::add(char32_t first, char32_t last) {
    for (char32_t c = first; c <= last && c < ascii_.size(); ++c)
        ascii_[c] |= next_;
    if (last >= ascii_.size() && first <= last) beyond_.push_back({first, last, next_});
}

// [abc], [a-z], [^a], []a]: what follows the [, up to behind the ].
const char* Pattern::read_set(const char* at, const char* end) {
    const auto next = [&] { return at < end ? read_character(at, end) : U'\0'; };
    char32_t before = 0;  // that a range may begin with
    char32_t c = next();
    if (c == '^') {
        inverted_ |= next_;
        c = next();
    }
    if (c == ']') {
        add(c, c);
        c = next();
    }
    for (; c != 0 && c != ']'; c = next()) {
        if (c == '-' && at < end && *at != ']' && before > 0) {
            add(before, next());
            before = 0;
        } else {
            add(c, c);
            before = c;
        }
    }
    is_whole_ = c != 0;
    return at;
}

Pattern::Parts Pattern::taking(char32_t c) const {
    if (folds_ && c >= ascii_.size()) c = lower_case(upper_case(c));
    if (c < ascii_.size()) return ascii_[c];
    Parts named = 0;
    for (const Range& range : beyond_)
        if (c >= range.first && c <= range.last) named |= range.part;
    return (named ^ inverted_) | any_;
}

bool Pattern::matches(std::string_view text) const {
    return next_ >> 64 == 0 ? find_end<std::uint64_t>(text) : find_end<Parts>(text);
}

template <typename Word>
bool Pattern::find_end(std::string_view text) const {
    if (!is_whole_) return false;
    const auto whole = static_cast<Word>(next_), runs = static_cast<Word>(runs_);
    const char* at = text.data();
    const char* const end = at + text.size();
    Word behind = 1;
    while (at < end) {
        if ((behind & runs & whole) != 0) return true;  // whatever follows
        // Behind runs alone, what no part takes changes nothing. That is most of a text.
        const char* const from = at;
        while ((behind & ~runs) == 0 && at<end&& * at> 0 &&
               (static_cast<Word>(ascii_[static_cast<unsigned char>(*at)]) & behind) == 0)
            ++at;
        if (at != from) continue;
        behind =
            static_cast<Word>((behind & static_cast<Word>(taking(read_character(at, end)))) << 1) | (behind & runs);
        if (behind == 0) return false;
    }
    return (behind & whole) != 0;
}

}  // namespace weir::store::detail
