#include "record/detail/csv_profile.h"

#include "base/ascii.h"
#include "base/name_map.h"
#include "record/detail/csv_number.h"
#include "record/detail/decimal.h"
#include "record/detail/number_format.h"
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

// Whether both are e-mail addresses, URLs, paths or UUIDs, which nobody uses as names.
bool is_same_kind_of_text(std::string_view a, std::string_view b) {
    const auto both = [a, b](auto test) { return test(a) && test(b); };
    return both([](std::string_view text) { return text.find('.', text.find('@', 1)) != text.npos; }) ||
           both([](std::string_view text) { return text.starts_with('/') || text.find("://") != text.npos; }) ||
           both([](std::string_view text) { return text.size() == 36 && std::ranges::count(text, '-') == 4; });
}

bool looks_like_value(const std::string& name, const FieldProfile& below) {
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
    if (!is_digit(text[0]) || !is_digit(text.back())) add_mark(decimal_mark_of(digits_of_formatted(text)));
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
    add_mark(decimal_mark_of(text));
    lookalikes += is_whole && (text.find(' ') != std::string_view::npos || std::ranges::count(text, '.') == 3) ? 1 : 0;
}

void FieldProfile::add_mark(char shown) {
    points += shown == '.' ? 1 : 0;
    commas += shown == ',' ? 1 : 0;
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

bool has_name_above_values(const std::vector<std::string>& header, const std::vector<FieldProfile>& profiles) {
    for (std::size_t i = 0; i < header.size(); ++i) {
        const FieldProfile& below = profiles[i];
        const bool has_types = below.numbers + below.exponents + below.booleans > 0 || parse_time(below.first) ||
                               is_same_kind_of_text(below.first, below.first);
        if (has_types && !is_missing_word(header[i])) return true;
    }
    return false;
}

}  // namespace weir::record
