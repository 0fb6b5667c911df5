#include "record/text_encoding.h"

#include "base/ascii.h"
#include "base/limits.h"
#include "base/utf8.h"
#include "record/detail/code_page.h"
#include "record/detail/western_text.h"
#include "record/json.h"

#include <algorithm>
#include <array>
#include <utility>

namespace weir::record {
namespace {

constexpr std::size_t looked_at_max = 64 * limits::kib;
constexpr std::size_t sign_bytes = 4;  // that tell UTF-16: two characters

constexpr auto first_code_page = static_cast<std::size_t>(TextEncoding::windows_1252);

const CodePage& code_page_of(TextEncoding encoding) {
    return CodePage::all().at(static_cast<std::size_t>(encoding) - first_code_page);
}

// Shift_JIS, shift-jis and "Shift JIS" are one name.
std::string folded_encoding_name(std::string_view name) {
    std::string out;
    for (const char c : name)
        if (c != '-' && c != '_' && c != ' ') out += lower_letter(c);
    return out;
}

bool is_ascii(char c) {
    return static_cast<unsigned char>(c) < 0x80;
}

// How many more of the characters beyond ASCII are valid UTF-8 than not.
std::ptrdiff_t utf8_majority(std::string_view text) {
    std::ptrdiff_t good = 0, bad = 0;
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
    return good - bad;
}

WesternFit fit_of(std::string_view bytes, TextEncoding encoding) {
    const CodePage& page = code_page_of(encoding);
    std::u16string text;
    for (const char& c : bytes)
        text += is_ascii(c) ? static_cast<char16_t>(c) : static_cast<char16_t>(page.read({&c, 1}).code);
    return western_fit(text);
}

// Windows has Š and Ž where Mac Roman has ä and é. If they only begin words, as in Škoda, either may be meant.
bool has_only_caron_initials(std::string_view text) {
    for (std::size_t at = 0; at < text.size(); ++at) {
        if (is_ascii(text[at])) continue;
        if ((text[at] != '\x8A' && text[at] != '\x8E') || (at > 0 && is_ascii_letter(text[at - 1]))) return false;
    }
    return true;
}

// Up to and with its line end.
std::string_view first_line_of(std::string_view text) {
    return text.substr(0, std::min(text.find_first_of("\r\n"), text.size() - 1) + 1);
}

// `bytes` begins with one that is not ASCII, and `before` is the start of its word. nullopt: it is not clear.
std::optional<TextEncoding> guessed_encoding(const std::string& before, std::string_view bytes) {
    if (utf8_majority(bytes) >= 0) return TextEncoding::utf8;  // one broken line makes no other encoding of a file
    std::string text = before;
    while (!bytes.empty()) {
        const std::string_view line = first_line_of(bytes);
        text += is_utf8(line) ? "\n" : line;
        bytes.remove_prefix(line.size());
    }
    if (fit_of(text, TextEncoding::windows_1252).is_good()) return TextEncoding::windows_1252;
    if (fit_of(text, TextEncoding::mac_roman).is_good() && !has_only_caron_initials(text))
        return TextEncoding::mac_roman;
    return std::nullopt;
}

// Whether a line is in the code page that was guessed for its file, and not UTF-8.
bool is_line_in(TextEncoding guessed, std::string_view line) {
    if (std::ranges::all_of(line, is_ascii)) return false;
    if (!is_utf8(line)) {
        const auto is_defined = [guessed](const char& c) {
            return is_ascii(c) || code_page_of(guessed).read({&c, 1}).code >= 0xA0;  // not a control character
        };
        return utf8_majority(std::string(line) + "   ") <= 0 && std::ranges::all_of(line, is_defined);
    }
    // "Spaß…" in Windows-1252 is valid UTF-8 by chance. Latin letters and punctuation in UTF-8 begin with these bytes.
    return line.find_first_of("\xC2\xC3\xC4\xC5\xE2") == line.npos && fit_of(line, guessed).is_good();
}

}  // namespace

std::optional<TextEncoding> parse_text_encoding(std::string_view name) {
    using Known = std::pair<std::string_view, TextEncoding>;
    constexpr std::array<Known, 10> unicode{{
        {"utf8", TextEncoding::utf8},
        {"utf8sig", TextEncoding::utf8},
        {"utf8mb4", TextEncoding::utf8},
        {"cp65001", TextEncoding::utf8},
        {"usascii", TextEncoding::utf8},
        {"ascii", TextEncoding::utf8},
        {"utf16", TextEncoding::utf16_le},  // a mark in front may say otherwise
        {"ucs2", TextEncoding::utf16_le},
        {"utf16le", TextEncoding::utf16_le},
        {"utf16be", TextEncoding::utf16_be},
    }};
    const std::string folded = folded_encoding_name(name);
    for (const auto& [known, encoding] : unicode)
        if (known == folded) return encoding;
    const std::vector<CodePage>& pages = CodePage::all();
    for (std::size_t i = 0; i < pages.size(); ++i) {
        for (const std::string& known : pages[i].names())
            if (folded_encoding_name(known) == folded) return static_cast<TextEncoding>(first_code_page + i);
    }
    return std::nullopt;
}

std::string_view encoding_name(TextEncoding encoding) {
    if (encoding >= TextEncoding::windows_1252) return code_page_of(encoding).names().front();
    return encoding == TextEncoding::utf8 ? "UTF-8" : "UTF-16";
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
    if (pending_.empty() || !encoding_) return {};
    return Error{Errc::corrupt, "the " + std::string(encoding_name(*encoding_)) + " text ends within a character"};
}

// By the first bytes. A mark in front of the text decides, and is no part of it.
Status TextDecoder::begin() {
    has_begun_ = true;
    using namespace std::string_view_literals;
    if (pending_.starts_with("\xff\xfe\0\0"sv) || pending_.starts_with("\0\0\xfe\xff"sv))
        return Error{Errc::corrupt, "the text is UTF-32, which is not supported; convert it to UTF-8"};
    if (const auto marked = marked_encoding(pending_)) {
        const bool is_utf16 = encoding_ == TextEncoding::utf16_le || encoding_ == TextEncoding::utf16_be;
        if (!encoding_ || (is_utf16 && marked != TextEncoding::utf8)) encoding_ = marked;
        if (encoding_ == marked) pending_.erase(0, marked == TextEncoding::utf8 ? 3 : 2);
        return {};
    }
    if (encoding_ || pending_.size() < sign_bytes) return {};
    // Text begins with ASCII, as far as events are concerned.
    const auto is_zero = [&](std::size_t i) { return pending_[i] == '\0'; };
    if (!is_zero(0) && is_zero(1) && !is_zero(2) && is_zero(3)) encoding_ = TextEncoding::utf16_le;
    if (is_zero(0) && !is_zero(1) && is_zero(2) && !is_zero(3)) encoding_ = TextEncoding::utf16_be;
    return {};
}

// Also takes the ASCII in front of what is to be looked at. False: more is needed first.
Result<bool> TextDecoder::find_encoding(More more, std::string& text) {
    constexpr std::size_t word_bytes = 4;
    const auto other = std::find_if_not(pending_.begin(), pending_.end(), is_ascii);
    text.append(pending_.begin(), other);
    before_.append(other - std::min<std::ptrdiff_t>(other - pending_.begin(), word_bytes), other);
    before_.erase(0, before_.size() - std::min(before_.size(), word_bytes));
    pending_.erase(pending_.begin(), other);
    if (pending_.empty() || (more == More::soon && pending_.size() < looked_at_max)) return false;
    encoding_ = guessed_encoding(before_, std::string_view(pending_).substr(0, looked_at_max));
    has_stray_bytes_ = !encoding_;
    if (has_stray_bytes_ && stray_ == StrayBytes::pass) encoding_ = TextEncoding::utf8;
    if (encoding_) return true;
    return Error{Errc::corrupt,
                 "the text is not UTF-8, and its encoding is not clear; name it with weir produce --encoding or with "
                 "charset in Content-Type, such as windows-1252, windows-1251, gbk or shift_jis"};
}

Status TextDecoder::step(More more, std::string& text) {
    if (!has_begun_) {
        if (pending_.size() < sign_bytes && more == More::soon) return {};
        TRY(begin());
    }
    if (!encoding_ && !TRY(find_encoding(more, text))) return {};
    if (encoding_ == TextEncoding::utf16_le || encoding_ == TextEncoding::utf16_be) return take_utf16(text);
    if (encoding_ == TextEncoding::utf8)
        text += std::exchange(pending_, {});
    else if (is_guessed_)
        take_lines(more, text);
    else
        return take_code_page(text);
    return {};
}

// Guessed code pages have one byte a character. A line that fits neither it nor UTF-8 stays as it is.
void TextDecoder::take_lines(More more, std::string& text) {
    const TextEncoding guessed = encoding_.value_or(TextEncoding::windows_1252);
    std::string_view rest = pending_;
    if (more != More::never) {
        // A line that has not ended waits. If it cannot, it is cut after an ASCII byte, which is between characters.
        const std::size_t lines = rest.find_last_of("\r\n") + 1;
        const bool may_wait = more == More::soon && rest.size() - lines < looked_at_max;
        const auto others =
            static_cast<std::size_t>(std::find_if(rest.rbegin(), rest.rend(), is_ascii) - rest.rbegin());
        if (may_wait)
            rest = rest.substr(0, lines);
        else if (others < looked_at_max)
            rest.remove_suffix(others);
    }
    const std::size_t taken = rest.size();
    while (!rest.empty()) {
        const std::string_view line = first_line_of(rest);
        rest.remove_prefix(line.size());
        if (!is_line_in(guessed, line)) {
            text += line;
            continue;
        }
        for (const char& c : line)
            append_code_point(text, is_ascii(c) ? static_cast<char32_t>(c) : code_page_of(guessed).read({&c, 1}).code);
    }
    pending_.erase(0, taken);
}

Status TextDecoder::take_code_page(std::string& text) {
    const CodePage& page = code_page_of(encoding_.value_or(TextEncoding::windows_1252));
    std::string_view rest = pending_;
    while (!rest.empty()) {
        const CodePage::Character c =
            is_ascii(rest[0]) ? CodePage::Character{static_cast<char32_t>(rest[0]), 1} : page.read(rest);
        if (c.bytes == 0) break;
        if (c.code == 0 && rest[0] != '\0')
            return Error{Errc::corrupt, "the text is not valid " + page.names().front() + "; is that its encoding?"};
        append_code_point(text, c.code);
        rest.remove_prefix(c.bytes);
    }
    pending_.erase(0, pending_.size() - rest.size());
    return {};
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
        append_code_point(text, c);
    }
    pending_.erase(0, at);
    return {};
}

}  // namespace weir::record
