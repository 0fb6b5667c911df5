#include "record/detail/csv_profile.h"

#include "base/ascii.h"
#include "base/name_map.h"
#include "record/detail/csv_number.h"
#include "record/detail/decimal.h"
#include "record/json_syntax.h"
#include "record/time.h"

#include <algorithm>
#include <array>

namespace weir::record {
namespace {

constexpr std::size_t first_bytes_max = 64;

bool is_year(std::string_view text) {
    return text.size() == 4 && detail::digits_at(text) == 4 && (text.starts_with("19") || text.starts_with("20"));
}

// Words that are common in the names of columns, and rare as values.
constexpr std::string_view column_words =
    " account action address agent alias amount answer app area artist assignee attribute author bar body branch brand"
    " browser campaign caption category channel city class client code col color colour column comment company contact"
    " content count country county created currency customer data date day definition department desc description dest"
    " destination detail device district domain duration email employee entity env environment event field file first"
    " foo format from gender genre group header host hostname id identifier image industry input ip isbn item job key"
    " keyword kind label lang language last letter level line link locale location mail manager member memo message"
    " method metric mode model module month msg name note notes num number option order org organization origin output"
    " owner page parent path payload person phone phrase place platform player position price priority product project"
    " property province query question reason recipient ref reference referrer region remark resource result role"
    " score section segment sender sensor sentence service session setting severity shop site size sku slug source src"
    " state station status store street subject summary supplier surname symbol tag target task team term text time"
    " timestamp title token topic town type uid unit uri url user username uuid val value vendor version word year zip"
    " zone adresse artikel beschreibung bezeichnung datum firma kategorie kommentar kunde land nachname notiz ort"
    " produkt stadt typ vorname wert nom pays prenom produit ville apellido ciudad nombre pais tipo cidade nome naam ";

bool is_small_letter(char c) {
    return c >= 'a' && c <= 'z';
}
bool is_capital_letter(char c) {
    return c >= 'A' && c <= 'Z';
}

// order_id, orderId and "Order ID" have the words order and id.
std::vector<std::string> words_of(std::string_view name) {
    std::vector<std::string> words;
    char before = ' ';
    for (const char c : name) {
        const bool is_letter = is_small_letter(c) || is_capital_letter(c);
        const bool goes_on = is_capital_letter(before) || (is_small_letter(before) && is_small_letter(c));
        if (is_letter && !goes_on) words.emplace_back();
        if (is_letter) words.back() += static_cast<char>(c | ' ');
        before = c;
    }
    return words;
}

bool is_column_word(std::string_view word) {
    const auto is_listed = [](std::string_view text) {
        return column_words.find(' ' + std::string(text) + ' ') != column_words.npos;
    };
    return is_listed(word) || (word.ends_with('s') && is_listed(word.substr(0, word.size() - 1)));
}

// u17 and u3 both give u9.
std::string without_numbers(std::string_view text) {
    std::string out;
    for (const char c : text)
        if (!is_digit(c) || !out.ends_with('9')) out += is_digit(c) ? '9' : c;
    return out;
}

// Whether both are e-mail addresses, URLs, paths, UUIDs, or ids that differ only in their numbers.
bool is_same_kind_of_text(std::string_view a, std::string_view b) {
    const auto both = [a, b](auto test) { return test(a) && test(b); };
    return both([](std::string_view text) { return text.find('.', text.find('@', 1)) != text.npos; }) ||
           both([](std::string_view text) { return text.starts_with('/') || text.find("://") != text.npos; }) ||
           both([](std::string_view text) { return text.size() == 36 && std::ranges::count(text, '-') == 4; }) ||
           (a != b && std::ranges::any_of(a, [](char c) { return is_small_letter(c) || is_capital_letter(c); }) &&
            without_numbers(a) == without_numbers(b));
}

// alice and bob, or Berlin and Paris.
bool is_spelled_alike(std::string_view a, std::string_view b) {
    if (a.empty() || b.empty()) return false;
    const bool begin_alike =
        (is_small_letter(a[0]) && is_small_letter(b[0])) || (is_capital_letter(a[0]) && is_capital_letter(b[0]));
    return begin_alike && std::ranges::any_of(a, is_small_letter) == std::ranges::any_of(b, is_small_letter);
}

bool looks_like_value(const std::string& name, const FieldProfile& below) {
    if (below.like_header > 0 && below.like_header * 10 >= below.values) return true;
    FieldProfile own;
    own.add(name, 0, 0);
    const bool is_alone = below.values == 0;
    if (own.is_boolean()) return is_alone || below.is_boolean();
    if (is_year(name) && !is_year(below.first)) return false;  // a column for each year
    if (own.is_number()) return is_alone || below.numbers * 2 > below.values;
    return (parse_time(name) && (is_alone || parse_time(below.first))) || is_same_kind_of_text(name, below.first);
}

}  // namespace

bool is_missing_word(std::string_view text) {
    constexpr std::array<std::string_view, 7> words{"NULL", "null", "\\N", "NA", "N/A", "n/a", "#N/A"};
    return text.size() <= 4 && std::ranges::find(words, text) != words.end();
}

std::optional<bool> boolean_of(std::string_view text) {
    if (text.size() == 4 && compare_names(text, "true") == 0) return true;
    if (text.size() == 5 && compare_names(text, "false") == 0) return false;
    return std::nullopt;
}

bool has_signed_exponent(std::string_view text) {
    const std::size_t at = text.find_first_of("eE");
    if (at == std::string_view::npos || at + 1 == text.size() || (text[at + 1] != '-' && text[at + 1] != '+'))
        return false;
    return is_plain_number(text.substr(0, at)) ? is_json(text) : column_number_of(text, 0).has_value();
}

void FieldProfile::add(std::string_view text, std::int64_t line, char mark) {
    if (text.empty() || is_missing_word(text)) return;
    if (values++ == 0 && text.size() <= first_bytes_max) first = text;
    if (!is_digit(text[0]) && text[0] != '-') {
        booleans += boolean_of(text) ? 1 : 0;
        return;
    }
    if (mark == 0 && has_unclear_mark(text)) {
        ++numbers;
        if (!unclear.empty()) return;
        unclear = text;
        unclear_line = line;
        return;
    }
    const std::optional<std::string> number = number_of(text, mark, true);
    if (!number) {
        exponents += has_signed_exponent(text) ? 1 : 0;
        return;
    }
    ++numbers;
    const bool is_whole = number->find('.') == std::string::npos;
    if (is_whole && number->size() == text.size()) {
        ++integers;
        return;
    }
    const char shown = decimal_mark_of(text);
    points += shown == '.' ? 1 : 0;
    commas += shown == ',' ? 1 : 0;
    lookalikes += is_whole && (text.find(' ') != std::string_view::npos || std::ranges::count(text, '.') == 3) ? 1 : 0;
}

char FieldProfile::decimal_mark() const {
    if ((points > 0) == (commas > 0)) return 0;
    return points > 0 ? '.' : ',';
}

bool repeats_header(const CsvSplitter& row, const std::vector<std::string>& header) {
    if (header.size() < 2 || row.size() != header.size()) return false;
    constexpr std::string_view byte_order_mark = "\xEF\xBB\xBF";
    for (std::size_t i = 0; i < header.size(); ++i) {
        std::string_view text = row.field(i).text;
        if (i == 0 && text.starts_with(byte_order_mark)) text.remove_prefix(byte_order_mark.size());
        if (text != header[i]) return false;
    }
    return true;
}

std::optional<std::size_t> total_label_of(const CsvSplitter& row) {
    constexpr std::array<std::string_view, 20> labels{"total",  "totals", "grand total", "subtotal",       "sum",
                                                      "summe",  "gesamt", "gesamtsumme", "gesamtergebnis", "totale",
                                                      "totaal", "totalt", "summa",       "suma",           "razem",
                                                      "Итого",  "Всего",  "合计",        "合計",           "합계"};
    std::size_t at = 0;
    while (at < row.size() && row.field(at).text.empty())
        ++at;
    if (at == row.size() || row.size() < 2) return std::nullopt;
    std::string_view text = row.field(at).text;
    if (text.ends_with(':')) text.remove_suffix(1);
    const auto is_it = [text](std::string_view label) {
        return label.size() == text.size() && compare_names(label, text) == 0;
    };
    return std::ranges::any_of(labels, is_it) ? std::optional(at) : std::nullopt;
}

std::vector<FieldProfile> profiles_of(CsvSplitter splitter, std::string_view ahead, bool is_whole,
                                      const std::vector<std::string>& header, char mark) {
    std::vector<FieldProfile> profiles(header.size());
    const auto add_row = [&] {
        if (splitter.has_stray_text() || repeats_header(splitter, header)) return;
        if (header.empty()) profiles.resize(std::max(profiles.size(), splitter.size()));
        if (total_label_of(splitter)) return;
        for (std::size_t i = profiles.size(); i < splitter.size(); ++i)
            if (!splitter.field(i).text.empty()) return;  // too many fields: it is no event
        for (std::size_t i = 0; i < std::min(profiles.size(), splitter.size()); ++i) {
            const std::string_view text = splitter.field(i).text;
            profiles[i].add(text, splitter.line(), mark);
            profiles[i].like_header += !header.empty() && !text.empty() && text == header[i] ? 1 : 0;
        }
    };
    if (header.empty()) add_row();
    for (;;) {
        Result<bool> row = splitter.next(ahead);
        if (row && !row.value() && is_whole) row = splitter.finish();
        if (!row || !row.value()) return profiles;  // the reader reports an error when it gets there
        add_row();
    }
}

std::optional<std::string> value_in_header(const std::vector<std::string>& header,
                                           const std::vector<FieldProfile>& profiles) {
    for (std::size_t i = 0; i < header.size(); ++i)
        if (looks_like_value(header[i], profiles[i])) return header[i];
    return std::nullopt;
}

TextHeader judge_text_header(const std::vector<std::string>& header, const std::vector<FieldProfile>& profiles) {
    bool is_alike = true, has_column_word = false;
    std::optional<std::string> unfamiliar;
    for (std::size_t i = 0; i < header.size(); ++i) {
        const FieldProfile& below = profiles[i];
        const bool has_types = below.numbers + below.exponents + below.booleans > 0 || parse_time(below.first);
        if (has_types && !is_missing_word(header[i])) return {};
        const std::vector<std::string> words = words_of(header[i]);
        const bool is_familiar =
            header[i].size() <= 1 || (!words.empty() && std::ranges::all_of(words, is_column_word));
        if (!is_familiar && !unfamiliar) unfamiliar = header[i];
        has_column_word = has_column_word || std::ranges::any_of(words, is_column_word);
        is_alike = is_alike && is_spelled_alike(header[i], below.first);
    }
    return {unfamiliar, is_alike && !has_column_word};
}

}  // namespace weir::record
