#include "record/text_encoding.h"

#include "base/limits.h"
#include "record/json.h"

#include <algorithm>
#include <array>
#include <utility>

namespace weir::record {
namespace {

constexpr std::size_t looked_at_max = 64 * limits::kib;
constexpr std::size_t sign_bytes = 4;  // that tell UTF-16: two characters

// Unicode's mapping tables (Public/MAPPINGS/VENDORS): what the bytes from 0x80 on mean. The five that Windows-1252
// leaves open are control characters, as the WHATWG Encoding Standard has it.
using UpperHalf = std::array<char16_t, 128>;
constexpr UpperHalf windows_1252_upper = [] {
    UpperHalf table{};
    constexpr std::array<char16_t, 32> first{0x20AC, 0x0081, 0x201A, 0x0192, 0x201E, 0x2026, 0x2020, 0x2021,
                                             0x02C6, 0x2030, 0x0160, 0x2039, 0x0152, 0x008D, 0x017D, 0x008F,
                                             0x0090, 0x2018, 0x2019, 0x201C, 0x201D, 0x2022, 0x2013, 0x2014,
                                             0x02DC, 0x2122, 0x0161, 0x203A, 0x0153, 0x009D, 0x017E, 0x0178};
    for (std::size_t i = 0; i < table.size(); ++i)
        table[i] = i < first.size() ? first[i] : static_cast<char16_t>(0x80 + i);
    return table;
}();
constexpr UpperHalf mac_roman_upper{
    0x00C4, 0x00C5, 0x00C7, 0x00C9, 0x00D1, 0x00D6, 0x00DC, 0x00E1, 0x00E0, 0x00E2, 0x00E4, 0x00E3, 0x00E5,
    0x00E7, 0x00E9, 0x00E8, 0x00EA, 0x00EB, 0x00ED, 0x00EC, 0x00EE, 0x00EF, 0x00F1, 0x00F3, 0x00F2, 0x00F4,
    0x00F6, 0x00F5, 0x00FA, 0x00F9, 0x00FB, 0x00FC, 0x2020, 0x00B0, 0x00A2, 0x00A3, 0x00A7, 0x2022, 0x00B6,
    0x00DF, 0x00AE, 0x00A9, 0x2122, 0x00B4, 0x00A8, 0x2260, 0x00C6, 0x00D8, 0x221E, 0x00B1, 0x2264, 0x2265,
    0x00A5, 0x00B5, 0x2202, 0x2211, 0x220F, 0x03C0, 0x222B, 0x00AA, 0x00BA, 0x03A9, 0x00E6, 0x00F8, 0x00BF,
    0x00A1, 0x00AC, 0x221A, 0x0192, 0x2248, 0x2206, 0x00AB, 0x00BB, 0x2026, 0x00A0, 0x00C0, 0x00C3, 0x00D5,
    0x0152, 0x0153, 0x2013, 0x2014, 0x201C, 0x201D, 0x2018, 0x2019, 0x00F7, 0x25CA, 0x00FF, 0x0178, 0x2044,
    0x20AC, 0x2039, 0x203A, 0xFB01, 0xFB02, 0x2021, 0x00B7, 0x201A, 0x201E, 0x2030, 0x00C2, 0x00CA, 0x00C1,
    0x00CB, 0x00C8, 0x00CD, 0x00CE, 0x00CF, 0x00CC, 0x00D3, 0x00D4, 0xF8FF, 0x00D2, 0x00DA, 0x00DB, 0x00D9,
    0x0131, 0x02C6, 0x02DC, 0x00AF, 0x02D8, 0x02D9, 0x02DA, 0x00B8, 0x02DD, 0x02DB, 0x02C7};

void append_utf8(char32_t c, std::string& out) {
    const auto add = [&](char32_t byte) { out += static_cast<char>(static_cast<unsigned char>(byte)); };
    if (c < 0x80) return add(c);
    if (c < 0x800) {
        add(0xC0 | c >> 6);
    } else if (c < 0x10000) {
        add(0xE0 | c >> 12);
        add(0x80 | (c >> 6 & 0x3F));
    } else {
        add(0xF0 | c >> 18);
        add(0x80 | (c >> 12 & 0x3F));
        add(0x80 | (c >> 6 & 0x3F));
    }
    add(0x80 | (c & 0x3F));
}

void append_decoded(std::string_view bytes, const UpperHalf& upper, std::string& out) {
    for (const char c : bytes) {
        const auto byte = static_cast<unsigned char>(c);
        if (byte < 0x80)
            out += c;
        else
            append_utf8(upper[byte - 0x80], out);
    }
}

bool is_ascii(char c) {
    return static_cast<unsigned char>(c) < 0x80;
}

// Whether more of what is not ASCII is valid UTF-8 than not: one broken line makes no other encoding of a file.
bool is_mostly_utf8(std::string_view text) {
    std::size_t good = 0, bad = 0;
    for (std::size_t at = 0; at < text.size();) {
        if (is_ascii(text[at])) {
            ++at;
            continue;
        }
        const auto lead = static_cast<unsigned char>(text[at]);
        const std::size_t size = lead >= 0xF0 ? 4 : lead >= 0xE0 ? 3 : 2;
        if (at + size > text.size() && at > 0) break;  // cut off here
        const bool is_good = is_utf8(text.substr(at, size));
        (is_good ? good : bad) += 1;
        at += is_good ? size : 1;
    }
    return good >= bad;
}

// How well a byte fits where it stands, if `c` is what it means: 2 for letters of western Europe and the signs that
// word processors put, 0 for what hardly ever stands in a text.
int fit_of(char16_t c, char before) {
    constexpr std::u16string_view signs =
        u"\u20AC\u201A\u201E\u2026\u2018\u2019\u201C\u201D\u2022\u2013\u2014\u2122"
        u"\u00A0\u00A1\u00A3\u00A7\u00A9\u00AB\u00AE\u00B0\u00B2\u00B3\u00B4\u00B5"
        u"\u00B7\u00BB\u00BD\u00BF\u0153\u0152";
    const bool is_small = c >= 0xDF && c <= 0xFC && c != 0xF0 && c != 0xF7;
    const bool is_capital = c >= 0xC0 && c <= 0xDC && c != 0xD0 && c != 0xD7;
    const bool is_behind_small = before >= 'a' && before <= 'z';
    return is_small || (is_capital && !is_behind_small) || signs.find(c) != std::u16string_view::npos ? 2 : 0;
}

std::size_t fit_of(std::string_view text, const UpperHalf& upper) {
    std::size_t fit = 0;
    for (std::size_t i = 0; i < text.size(); ++i) {
        if (is_ascii(text[i])) continue;
        fit += static_cast<std::size_t>(
            fit_of(upper[static_cast<unsigned char>(text[i]) - 0x80u], i == 0 ? ' ' : text[i - 1]));
    }
    return fit;
}

// `text` begins with a byte that is not ASCII.
TextEncoding guessed_encoding(std::string_view text) {
    if (is_mostly_utf8(text)) return TextEncoding::utf8;
    const auto others = static_cast<std::size_t>(std::count_if(text.begin(), text.end(), [](char c) {
        return !is_ascii(c) || (c < ' ' && c != '\t' && c != '\r' && c != '\n' && c != '\x1b');
    }));
    const std::size_t windows = fit_of(text, windows_1252_upper), mac = fit_of(text, mac_roman_upper);
    if (std::max(windows, mac) <= others) return TextEncoding::utf8;  // no text at all
    return mac > windows ? TextEncoding::mac_roman : TextEncoding::windows_1252;
}

}  // namespace

std::optional<TextEncoding> parse_text_encoding(std::string_view name) {
    using Known = std::pair<std::string_view, TextEncoding>;
    constexpr std::array<Known, 18> known{{
        {"utf-8", TextEncoding::utf8},
        {"utf8", TextEncoding::utf8},
        {"us-ascii", TextEncoding::utf8},
        {"ascii", TextEncoding::utf8},
        {"utf-16", TextEncoding::utf16_le},  // a mark in front may say otherwise
        {"utf16", TextEncoding::utf16_le},
        {"utf-16le", TextEncoding::utf16_le},
        {"utf-16be", TextEncoding::utf16_be},
        {"windows-1252", TextEncoding::windows_1252},
        {"cp1252", TextEncoding::windows_1252},
        {"iso-8859-1", TextEncoding::windows_1252},  // as browsers read it: what differs are control characters
        {"latin1", TextEncoding::windows_1252},
        {"latin-1", TextEncoding::windows_1252},
        {"macintosh", TextEncoding::mac_roman},
        {"mac", TextEncoding::mac_roman},
        {"macroman", TextEncoding::mac_roman},
        {"mac-roman", TextEncoding::mac_roman},
        {"x-mac-roman", TextEncoding::mac_roman},
    }};
    std::string lower(name);
    for (char& c : lower)
        c = c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c == '_' ? '-' : c;
    const auto* const found =
        std::find_if(known.begin(), known.end(), [&](const Known& k) { return k.first == lower; });
    if (found == known.end()) return std::nullopt;
    return found->second;
}

std::string_view encoding_name(TextEncoding encoding) {
    switch (encoding) {
        case TextEncoding::utf8:
            return "UTF-8";
        case TextEncoding::utf16_le:
        case TextEncoding::utf16_be:
            return "UTF-16";
        case TextEncoding::windows_1252:
            return "Windows-1252";
        case TextEncoding::mac_roman:
            return "Mac Roman";
    }
    return {};
}

std::optional<TextEncoding> marked_encoding(std::string_view text) {
    if (text.starts_with("\xef\xbb\xbf")) return TextEncoding::utf8;
    if (text.starts_with("\xff\xfe")) return TextEncoding::utf16_le;
    if (text.starts_with("\xfe\xff")) return TextEncoding::utf16_be;
    return std::nullopt;
}

Status TextDecoder::decode(std::string_view bytes, std::string& text) {
    if (has_begun_ && encoding_ == TextEncoding::utf8) {
        text += bytes;
        return {};
    }
    pending_ += bytes;
    return step(More::soon, text);
}

Status TextDecoder::settle(std::string& text) {
    return pending_.empty() ? Status() : step(More::later, text);
}

Status TextDecoder::finish(std::string& text) {
    TRY(step(More::never, text));
    if (!pending_.empty()) return Error{Errc::corrupt, "the UTF-16 text ends within a character"};
    return {};
}

// By the first bytes. A mark in front of the text decides, and is no part of it.
void TextDecoder::begin() {
    has_begun_ = true;
    if (const auto marked = marked_encoding(pending_)) {
        const bool is_utf16 = encoding_ == TextEncoding::utf16_le || encoding_ == TextEncoding::utf16_be;
        if (!encoding_ || (is_utf16 && marked != TextEncoding::utf8)) encoding_ = marked;
        if (encoding_ == marked) pending_.erase(0, marked == TextEncoding::utf8 ? 3 : 2);
        return;
    }
    if (encoding_ || pending_.size() < sign_bytes) return;
    // Text begins with ASCII, as far as events are concerned.
    const auto is_zero = [&](std::size_t i) { return pending_[i] == '\0'; };
    if (!is_zero(0) && is_zero(1) && !is_zero(2) && is_zero(3)) encoding_ = TextEncoding::utf16_le;
    if (is_zero(0) && !is_zero(1) && is_zero(2) && !is_zero(3)) encoding_ = TextEncoding::utf16_be;
}

// Also takes the ASCII in front of what is to be looked at. False: more is needed first.
bool TextDecoder::find_encoding(More more, std::string& text) {
    const auto other = std::find_if_not(pending_.begin(), pending_.end(), is_ascii);
    text.append(pending_.begin(), other);
    pending_.erase(pending_.begin(), other);
    if (pending_.empty() || (more == More::soon && pending_.size() < looked_at_max)) return false;
    encoding_ = guessed_encoding(std::string_view(pending_).substr(0, looked_at_max));
    return true;
}

Status TextDecoder::step(More more, std::string& text) {
    if (!has_begun_) {
        if (pending_.size() < sign_bytes && more == More::soon) return {};
        begin();
    }
    if (!encoding_ && !find_encoding(more, text)) return {};
    switch (*encoding_) {
        case TextEncoding::utf8:
            text += std::exchange(pending_, {});
            return {};
        case TextEncoding::windows_1252:
            append_decoded(std::exchange(pending_, {}), windows_1252_upper, text);
            return {};
        case TextEncoding::mac_roman:
            append_decoded(std::exchange(pending_, {}), mac_roman_upper, text);
            return {};
        case TextEncoding::utf16_le:
        case TextEncoding::utf16_be:
            break;
    }
    return take_utf16(text);
}

Status TextDecoder::take_utf16(std::string& text) {
    std::size_t at = 0;
    const bool is_big = encoding_ == TextEncoding::utf16_be;
    const auto unit = [&](std::size_t i) {
        const auto first = static_cast<unsigned char>(pending_[i]),
                   second = static_cast<unsigned char>(pending_[i + 1]);
        return static_cast<char32_t>(is_big ? first << 8 | second : second << 8 | first);
    };
    const auto is_within = [](char32_t c, char32_t first) { return c >= first && c < first + 0x400; };
    for (; at + 2 <= pending_.size(); at += 2) {
        char32_t c = unit(at);
        if (is_within(c, 0xD800)) {
            if (at + 4 > pending_.size()) break;
            const char32_t low = unit(at + 2);
            if (!is_within(low, 0xDC00)) return Error{Errc::corrupt, "the text is not valid UTF-16"};
            c = 0x10000 + ((c - 0xD800) << 10) + (low - 0xDC00);
            at += 2;
        } else if (is_within(c, 0xDC00)) {
            return Error{Errc::corrupt, "the text is not valid UTF-16"};
        }
        append_utf8(c, text);
    }
    pending_.erase(0, at);
    return {};
}

}  // namespace weir::record
