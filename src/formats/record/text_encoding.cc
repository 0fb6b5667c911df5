#include "record/text_encoding.h"

#include "base/ascii.h"
#include "base/check.h"
#include "base/limits.h"
#include "base/utf8.h"
#include "base/wire.h"
#include "record/inflate.h"
#include "record/json.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <utility>
#include <vector>

extern "C" {
extern const char weir_encodings[];
extern const char weir_encodings_end[];
}

namespace weir::record {
namespace {

// ---- Code pages

constexpr std::size_t single_units = 128, second_bytes = 192;
constexpr std::size_t double_units_end = single_units + 128 * second_bytes;
constexpr std::size_t gb18030_planes_begin = 189'000;  // the number of the sequence that stands for U+10000

// Encodings of one or two bytes a character. Their tables are part of the program (encodings/make.py writes them),
// because a statically linked program cannot load the modules of iconv. Immutable; any thread.
struct CodePage {
    struct Character {
        char32_t code = 0;      // 0: the bytes are no character
        std::size_t bytes = 0;  // 0: more bytes are needed
    };

    std::vector<std::string> names;  // the first one is for people
    std::u16string units;

    // The character at the front of `text`, whose first byte is not ASCII.
    Character read(std::string_view text) const {
        const auto byte = [text](std::size_t i) -> std::size_t { return static_cast<unsigned char>(text[i]); };
        const char16_t single = units[byte(0) - 0x80];
        if (single != 0 || units.size() == single_units) return {single, 1};
        if (text.size() < 2) return {};
        if (byte(1) >= 0x40) return {units[single_units + (byte(0) - 0x80) * second_bytes + byte(1) - 0x40], 2};
        if (units.size() == double_units_end) return {0, 2};
        // GB18030 counts with a byte from 0x81 to 0xFE and a digit, twice.
        if (text.size() < 4) return {};
        std::size_t number = 0;
        for (const std::size_t i : {std::size_t{0}, std::size_t{2}}) {
            if (byte(i) < 0x81 || byte(i) > 0xFE || byte(i + 1) < '0' || byte(i + 1) > '9') return {0, 4};
            number = (number * 126 + byte(i) - 0x81) * 10 + byte(i + 1) - '0';
        }
        if (double_units_end + number < units.size()) return {units[double_units_end + number], 4};
        const bool is_in_planes = number >= gb18030_planes_begin && number - gb18030_planes_begin < 0x100000;
        return {is_in_planes ? static_cast<char32_t>(0x10000 + number - gb18030_planes_begin) : U'\0', 4};
    }
};

// In the order of make.py. The first call unpacks them: 350 KB.
// The layout of the tables is described in encodings/make.py.
const std::vector<CodePage>& code_pages() {
    static const std::vector<CodePage> pages = [] {
        const auto size = static_cast<std::size_t>(&weir_encodings_end[0] - &weir_encodings[0]);
        const Result<std::string> tables = gunzip({weir_encodings, size}, limits::mib);
        CHECK(tables.has_value());
        std::vector<CodePage> made;
        for (std::string_view rest = tables.value(); !rest.empty();) {
            CodePage& page = made.emplace_back();
            const std::size_t line_end = rest.find('\n');
            for (std::size_t at = 0; at < line_end; at += page.names.back().size() + 1)
                page.names.emplace_back(rest.substr(at, std::min(rest.find(',', at), line_end) - at));
            WireReader in(rest.substr(line_end + 1));
            page.units.resize(in.u32());
            char16_t before = 0;
            for (char16_t& unit : page.units)
                unit = before = static_cast<char16_t>(before + in.u16());
            rest = in.take(in.left());
        }
        return made;
    }();
    return pages;
}

// ---- Whether text that was decoded by a guess reads like a language of western Europe

using Text16 = std::u16string_view;

// The letters of one word belong to one of these: German, Nordic, French and Dutch, Iberian, Italian.
constexpr std::array<Text16, 5> western_alphabets{u"äöüßé", u"åäöæøéü", u"àâçéèêëîïôöùûüœ", u"áàâãçéêíñóôõúü",
                                                  u"àèéìòù"};
// These may stand anywhere, and those only where no letter follows or precedes them: other code pages have letters
// there.
constexpr Text16 punctuation = u"€‚„…‘’“”•–—™\u00A0§©«®°´·»";
constexpr Text16 before_words = u"¡¿µ£¥±", behind_words = u"²³ºª", between_words = u"¢¼½¾×÷‰";

bool is_among(Text16 set, char16_t c) {
    return set.find(c) != Text16::npos;
}

bool is_capital16(char16_t c) {
    return (c >= 'A' && c <= 'Z') || (c >= 0xC0 && c <= 0xDE && c != 0xD7) || c == u'Œ';
}

bool is_letter16(char16_t c) {
    return is_capital16(c) || (c >= 'a' && c <= 'z') || (c >= 0xDF && c <= 0xFF && c != 0xF7) || c == u'œ';
}

// Where the letters that Czech, Polish, Hungarian and Croatian have in these places do not stand in a western word.
bool is_misplaced(Text16 word, std::size_t at) {
    const char16_t next = at + 1 < word.size() ? word[at + 1] : u' ';
    const char16_t c = word[at];
    if (c == u'ì') return next != ' ';
    if (c == u'õ') return next != 'e';
    if (c == u'ñ') return at > 0 && !is_among(u"aeiouáéíóú", next);
    if (c == u'æ') return next == ' ' && at > 0 && word[at - 1] == 'i';
    return c == u'è' && at == 0 && word.size() > 3;
}

bool is_western_word(Text16 word) {
    std::u16string small, accented;
    std::size_t run = 0;
    for (std::size_t i = 0; i < word.size(); ++i) {
        const char16_t c = word[i];
        small += !is_capital16(c) ? c : c == u'Œ' ? u'œ' : static_cast<char16_t>(c + 32);
        run = c < 0x80 ? 0 : run + 1;
        if (run == 0) continue;
        accented += small.back();
        const auto is_small = [word](std::size_t at) { return at < word.size() && word[at] >= 'a' && word[at] <= 'z'; };
        if (run > 2 || (is_capital16(c) && i > 0 && (is_small(i - 1) || is_small(i + 1)))) return false;
    }
    if (accented.size() == word.size() && word.size() > 1) return false;
    for (std::size_t i = 0; i < small.size(); ++i)
        if (is_misplaced(small, i)) return false;
    return std::ranges::any_of(western_alphabets, [&](Text16 alphabet) {
        return accented.find_first_not_of(alphabet) == std::u16string::npos;
    });
}

bool is_western_sign(Text16 text, std::size_t at) {
    const char16_t c = text[at], before = at > 0 ? text[at - 1] : u' ',
                   next = at + 1 < text.size() ? text[at + 1] : u' ';
    if (before >= 0x80 && next >= 0x80 && c != 0xA0 && next != 0xA0 && before != 0xA0) return false;
    const bool is_inside = is_letter16(before) && is_letter16(next);
    if (is_among(u"•§®™", c) && is_letter16(next)) return false;
    if (is_among(punctuation, c)) return !is_inside || is_among(u"‘’–—…\u00A0´·", c);
    if (is_among(before_words, c)) return !is_letter16(before) && (!is_letter16(next) || is_among(u"¡¿µ", c));
    if (is_among(behind_words, c)) return !is_letter16(next) && (!is_letter16(before) || is_among(u"mnN", before));
    return is_among(between_words, c) && !is_letter16(before) && !is_letter16(next);
}

// Of the words and signs that are not plain ASCII.
struct WesternFit {
    std::size_t likely = 0;
    std::size_t odd = 0;  // what other alphabets and code pages turn into: "Ïðèâåò", "Wa³êsa", "Dvoøák"
    bool is_good() const { return odd * 20 <= likely; }
};

WesternFit western_fit(Text16 text) {
    WesternFit fit;
    for (std::size_t at = 0; at < text.size();) {
        std::size_t end = at;
        while (end < text.size() && is_letter16(text[end]))
            ++end;
        const Text16 part = text.substr(at, std::max<std::size_t>(end - at, 1));
        if (std::ranges::any_of(part, [](char16_t c) { return c >= 0x80; }))
            ++((end > at ? is_western_word(part) : is_western_sign(text, at)) ? fit.likely : fit.odd);
        at += part.size();
    }
    return fit;
}

// ---- Guessing the encoding

constexpr std::size_t looked_at_max = 64 * limits::kib;
constexpr std::size_t sign_bytes = 4;  // that tell UTF-16: two characters

constexpr auto first_code_page = static_cast<std::size_t>(TextEncoding::windows_1252);

const CodePage& code_page_of(TextEncoding encoding) {
    return code_pages().at(static_cast<std::size_t>(encoding) - first_code_page);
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
        return utf8_majority(concat(line, "   ")) <= 0 && std::ranges::all_of(line, is_defined);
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
    const std::vector<CodePage>& pages = code_pages();
    for (std::size_t i = 0; i < pages.size(); ++i) {
        for (const std::string& known : pages[i].names)
            if (folded_encoding_name(known) == folded) return static_cast<TextEncoding>(first_code_page + i);
    }
    return std::nullopt;
}

std::string_view encoding_name(TextEncoding encoding) {
    if (encoding >= TextEncoding::windows_1252) return code_page_of(encoding).names.front();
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
    return make_error(Errc::corrupt, "the ", encoding_name(*encoding_), " text ends within a character");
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
            return make_error(Errc::corrupt, "the text is not valid ", page.names.front(), "; is that its encoding?");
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
        if (is_within(c, 0xD800) && at + 4 > pending_.size()) break;
        if (is_within(c, 0xD800) && is_within(unit(at + 2), 0xDC00)) {
            at += 2;
            c = 0x10000 + ((c - 0xD800) << 10) + (unit(at) - 0xDC00);
        } else if (is_within(c, 0xD800) || is_within(c, 0xDC00)) {
            return Error{Errc::corrupt, "the text is not valid UTF-16"};
        }
        append_code_point(text, c);
    }
    pending_.erase(0, at);
    return {};
}

}  // namespace weir::record
