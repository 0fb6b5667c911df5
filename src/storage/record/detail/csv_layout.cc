#include "record/detail/csv_layout.h"

#include "base/ascii.h"
#include "record/detail/csv_number.h"
#include "record/detail/decimal.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <tuple>
#include <vector>

namespace weir::record {
namespace {

constexpr std::size_t rows_looked_at_max = 200;
constexpr std::size_t title_rows_max = 50;
constexpr std::array<char, 4> separators{',', ';', '\t', '|'};

struct SampleRow {
    std::vector<std::string> fields;
    std::int64_t line = 1;
    bool is_blank = false;
};

std::vector<SampleRow> split(std::string_view sample, bool is_whole, CsvDialect dialect) {
    std::vector<SampleRow> rows;
    CsvSplitter splitter(dialect, 1);
    while (rows.size() < rows_looked_at_max) {
        Result<bool> row = splitter.next(sample);
        // A row that is cut off here tells something only where it is the one row.
        if (row && !row.value() && (is_whole || rows.empty())) row = splitter.finish();
        if (!row || !row.value()) break;
        SampleRow& made = rows.emplace_back();
        made.line = splitter.line();
        made.is_blank = splitter.is_blank();
        for (std::size_t i = 0; i < splitter.size(); ++i)
            made.fields.emplace_back(splitter.field(i).text);
    }
    return rows;
}

// Whether the first line end outside quotes is a CR without an LF.
bool has_cr_ends(std::string_view sample) {
    bool is_quoted = false;
    for (std::size_t i = 0; i < sample.size(); ++i) {
        if (sample[i] == '"') is_quoted = !is_quoted;
        if (is_quoted || (sample[i] != '\r' && sample[i] != '\n')) continue;
        return sample[i] == '\r' && (i + 1 == sample.size() || sample[i + 1] != '\n');
    }
    return false;
}

std::size_t matches_of(const SampleRow& row, const std::vector<std::string>& names) {
    return static_cast<std::size_t>(std::count_if(row.fields.begin(), row.fields.end(), [&](const std::string& field) {
        return !field.empty() && std::find(names.begin(), names.end(), folded_name(field)) != names.end();
    }));
}

// Fields that hold something. The first does not count: a title stands there, and numbers of rows without a name.
std::size_t width_of(const SampleRow& row) {
    return static_cast<std::size_t>(std::count_if(row.fields.begin() + 1, row.fields.end(),
                                                  [](const std::string& field) { return !field.empty(); }));
}

std::size_t first_row(const std::vector<SampleRow>& rows, std::size_t from = 0) {
    const auto found = std::find_if(rows.begin() + static_cast<std::ptrdiff_t>(std::min(from, rows.size())), rows.end(),
                                    [](const SampleRow& row) { return !row.is_blank; });
    return static_cast<std::size_t>(found - rows.begin());
}

// Whether the rows above this one can be titles: they are narrower, or a blank row sets them apart. Rows above the
// header are not sent, so a row of data must never be taken for it.
bool is_below_titles(const std::vector<SampleRow>& rows, std::size_t at) {
    if (at == 0 || rows[at - 1].is_blank) return true;
    return std::all_of(rows.begin(), rows.begin() + static_cast<std::ptrdiff_t>(at),
                       [&](const SampleRow& row) { return row.is_blank || width_of(row) < width_of(rows[at]); });
}

// Whether the row has several names and nothing else, unlike "from,2026-03-01", "Author:,Ann" and a comment.
bool has_only_names(const SampleRow& row) {
    const auto is_other = [](const std::string& field) {
        return !field.empty() && (is_digit(field[0]) || field[0] == '#' || field.back() == ':');
    };
    return width_of(row) > 0 && std::ranges::none_of(row.fields, is_other);
}

// Whether the row has only names, and one of them stands above nothing but numbers.
bool heads_numbers(const std::vector<SampleRow>& rows, std::size_t at) {
    for (std::size_t field = 0; has_only_names(rows[at]) && field < rows[at].fields.size(); ++field) {
        std::size_t values = 0, numbers = 0;
        for (std::size_t i = at + 1; i < rows.size(); ++i) {
            if (field >= rows[i].fields.size() || rows[i].fields[field].empty()) continue;
            ++values;
            numbers += number_of(rows[i].fields[field], 0, true) ? 1 : 0;
        }
        if (values > 0 && numbers == values && !rows[at].fields[field].empty()) return true;
    }
    return false;
}

// `wide` is the first row that is as wide as the table. Names above it are more likely a short header than a title.
std::size_t header_up_to(const std::vector<SampleRow>& rows, std::size_t wide) {
    std::size_t header = wide;
    for (std::size_t i = wide; i > 0 && !rows[i - 1].is_blank; --i)
        if (has_only_names(rows[i - 1])) header = i - 1;
    return header == wide || heads_numbers(rows, wide) ? wide : header;
}

// The row that names the most columns of the stream. Where none does: the first one that is about as wide as the table.
std::size_t header_of(const std::vector<SampleRow>& rows, const std::vector<std::string>& names) {
    std::size_t best = rows.size(), most = 0;
    std::vector<std::size_t> widths;
    for (std::size_t i = 0; i < rows.size(); ++i) {
        if (rows[i].is_blank) continue;
        widths.push_back(width_of(rows[i]));
        const std::size_t matches = i < title_rows_max ? matches_of(rows[i], names) : 0;
        // One value that equals a column's name can be chance.
        const bool is_sure = matches > 1 || matches == rows[i].fields.size();
        if (matches <= most || !(is_sure || is_below_titles(rows, i))) continue;
        best = i;
        most = matches;
    }
    if (most > 0 || widths.empty()) return best;
    // The median: some rows may have separators too many, and some hardly any field.
    std::sort(widths.begin(), widths.end());
    const std::size_t width = widths[widths.size() / 2];
    const std::size_t first = first_row(rows);
    for (const bool may_have_numbers : {false, true}) {
        for (std::size_t i = first; i < std::min(rows.size(), title_rows_max); ++i) {
            const auto& fields = rows[i].fields;
            if (rows[i].is_blank || width_of(rows[i]) * 2 <= width) continue;
            if (may_have_numbers) return header_up_to(rows, i);
            if (std::none_of(fields.begin(), fields.end(), is_plain_number) && is_below_titles(rows, i))
                return header_up_to(rows, i);
        }
    }
    return first;
}

}  // namespace

std::string folded_name(std::string_view name) {
    std::string out;
    for (const char c : name) {
        // In UTF-8, the capitals of Latin-1 are C3 80 to C3 9E.
        const bool is_capital =
            (c >= 'A' && c <= 'Z') || (out.ends_with('\xC3') && static_cast<unsigned char>(c) < 0x9F);
        if (c != ' ' && c != '_') out += is_capital ? static_cast<char>(c + 32) : c;
    }
    return out;
}

std::string_view separator_line(std::string_view text) {
    constexpr std::string_view told = "sep=";
    const std::size_t end = text.find_first_of("\r\n");
    if (!text.starts_with(told) || end != told.size() + 1) return {};
    return text.substr(0, end + (text.substr(end).starts_with("\r\n") ? 2 : 1));
}

CsvLayout layout_of(std::string_view sample, bool is_whole, const CsvOptions& options, const CsvColumns& columns) {
    std::vector<std::string> names;
    for (const CsvColumn& column : columns) {
        names.push_back(folded_name(column.name));
        if (column.path.size() == 1) names.push_back(folded_name(column.path[0].name));
    }
    CsvLayout best;
    best.has_header = options.has_header.value_or(true);
    best.has_cr_ends = has_cr_ends(sample);
    std::tuple<std::size_t, std::size_t, std::size_t> best_fit{0, 0, 0};  // columns named, rows alike, fields
    bool is_first = true;
    for (const char separator : separators) {
        const char tried = options.separator.value_or(separator);
        if (!is_first && (options.separator || sample.find(tried) == std::string_view::npos)) continue;
        const std::vector<SampleRow> rows = split(sample, is_whole, {tried, best.has_cr_ends});
        const std::size_t header = options.title_rows ? first_row(rows, static_cast<std::size_t>(*options.title_rows))
                                   : best.has_header  ? header_of(rows, names)
                                                      : first_row(rows);
        const bool is_there = header < rows.size();
        // How many rows have as many fields as the header. One field is what every wrong separator gives.
        const std::size_t fields = is_there ? rows[header].fields.size() : 0;
        const auto alike = static_cast<std::size_t>(std::count_if(rows.begin(), rows.end(), [&](const SampleRow& row) {
            return fields > 1 && !row.is_blank && row.fields.size() == fields;
        }));
        const std::tuple fit{is_there ? matches_of(rows[header], names) : 0, alike, fields};
        if (!is_first && fit <= best_fit) continue;
        is_first = false;
        best_fit = fit;
        best.separator = tried;
        best.header_row = static_cast<std::int32_t>(header);
        best.header_line = is_there ? rows[header].line : 1;
    }
    return best;
}

}  // namespace weir::record
