#include "record/detail/western_text.h"

#include <algorithm>
#include <array>
#include <string>

namespace weir::record {
namespace {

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
    switch (word[at]) {
        case u'ì':
            return next != ' ';
        case u'õ':
            return next != 'e';
        case u'ñ':
            return at > 0 && !is_among(u"aeiouáéíóú", next);
        case u'æ':
            return next == ' ' && at > 0 && word[at - 1] == 'i';
        case u'è':
            return at == 0 && word.size() > 3;
        default:
            return false;
    }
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

}  // namespace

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

}  // namespace weir::record
