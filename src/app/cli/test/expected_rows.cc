#include "cli/test/expected_rows.h"

#include "base/ascii.h"
#include "base/number_text.h"
#include "base/text.h"
#include "cli/detail/json.h"
#include "cli/test/test_file.h"
#include "record/time.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <utility>

namespace weir::cli {
namespace {

constexpr std::size_t differing_rows_shown_max = 20;  // of each side
constexpr int aligned_width_max = 60;
constexpr double real_tolerance = 1e-12;  // a sum of REALs depends on the order of its terms

using Spellings = std::vector<std::string>;

std::string spelling_of(const Cell& cell) {
    if (cell.kind == Cell::Kind::null) return "NULL";
    const std::string& text = cell.text;
    const bool is_plain = !text.empty() && text != "NULL" && text.front() != '"' && trimmed(text) == text &&
                          text.find('|') == std::string::npos && printable(text) == text && reads_as_row(text);
    return is_plain ? text : to_text(Json(text));
}

std::string spelling_of(const ExpectedCell& cell) {
    return cell.is_quoted ? to_text(Json(cell.text)) : cell.text;
}

std::string spelling_of(const std::string& name) {
    return spelling_of(text_cell(name));
}

Spellings spellings_of(const auto& row) {
    Spellings all;
    all.reserve(row.size());
    for (const auto& cell : row)
        all.push_back(spelling_of(cell));
    return all;
}

std::vector<std::string> aligned_lines(const std::vector<Spellings>& rows) {
    std::vector<int> widths;
    for (const Spellings& row : rows) {
        widths.resize(std::max(widths.size(), row.size()));
        for (std::size_t c = 0; c < row.size(); ++c)
            widths[c] = std::clamp(display_width(row[c]), widths[c], aligned_width_max);
    }
    std::vector<std::string> lines;
    for (Spellings row : rows) {
        for (std::size_t c = 0; c + 1 < row.size(); ++c)
            row[c].append(static_cast<std::size_t>(std::max(0, widths[c] - display_width(row[c]))), ' ');
        lines.push_back(join_with(row, " | "));
    }
    return lines;
}

// Returns the digits after the point, without the zeros at their end.
std::string_view fraction_digits(std::string_view text) {
    const std::size_t point = text.find('.');
    text = point == std::string_view::npos ? std::string_view() : text.substr(point + 1);
    text = text.substr(0, text.find_first_not_of("0123456789"));
    return text.substr(0, text.find_last_not_of('0') + 1);
}

bool is_same_number(std::string_view expected, std::string_view actual, std::string_view type) {
    if (expected == "true" || expected == "false") return actual == (expected == "true" ? "1" : "0");  // a comparison
    const auto want = number_from<double>(expected), got = number_from<double>(actual);
    if (!want || !got) return false;
    if (type == "REAL" || (!type.starts_with("DECIMAL") && actual.find_first_of(".eE") != std::string_view::npos))
        return std::abs(*want - *got) <= real_tolerance * std::abs(*got);
    return *want == *got && expected.substr(0, expected.find('.')) == actual.substr(0, actual.find('.')) &&
           fraction_digits(expected) == fraction_digits(actual);
}

bool is_expected_cell(const ExpectedCell& expected, const Cell& actual, std::string_view type) {
    const bool wants_null = !expected.is_quoted && expected.text == "NULL";
    if (wants_null || actual.kind == Cell::Kind::null) return wants_null && actual.kind == Cell::Kind::null;
    if (expected.is_quoted && actual.kind == Cell::Kind::number) return false;
    if (expected.text == actual.text) return true;
    if (actual.kind == Cell::Kind::number || type.starts_with("DECIMAL"))
        return is_same_number(expected.text, actual.text, type);
    if (actual.kind == Cell::Kind::json) {  // the order of members does not count
        return parse_json(expected.text) && parse_json(actual.text) &&
               json_or_null<weir::Json>(expected.text) == json_or_null<weir::Json>(actual.text);
    }
    if (!type.starts_with("TIMESTAMP")) return false;
    const std::optional<std::int64_t> want_ms = record::parse_time(expected.text);
    return want_ms && want_ms == record::parse_time(actual.text) &&
           fraction_digits(expected.text) == fraction_digits(actual.text);
}

bool is_expected_row(const ExpectedRow& expected, const RowSet& actual, std::size_t row) {
    for (std::size_t c = 0; c < expected.size(); ++c)
        if (!is_expected_cell(expected[c], actual.rows[row][c], actual.types[c])) return false;
    return true;
}

std::string difference_table(const std::string& title, const Spellings& names, const std::vector<Spellings>& missing,
                             const std::vector<Spellings>& extra) {
    std::vector<Spellings> shown{names};
    std::string signs = " ";
    for (const auto& [sign, rows] : {std::pair('-', &missing), std::pair('+', &extra)}) {
        for (std::size_t r = 0; r < std::min(rows->size(), differing_rows_shown_max); ++r) {
            shown.push_back((*rows)[r]);
            signs += sign;
        }
    }
    std::string text = title + " (- expected, + actual)";
    const std::vector<std::string> lines = aligned_lines(shown);
    for (std::size_t i = 0; i < lines.size(); ++i)
        append_all(text, '\n', signs[i], ' ', lines[i]);
    if (const std::size_t more = missing.size() + extra.size() + 1 - shown.size(); more > 0)
        append_all(text, "\nand ", more, " more");
    return text;
}

}  // namespace

Result<ExpectedRow> parse_expected_row(std::string_view line) {
    for (ExpectedRow row;;) {  // each round takes a cell
        line = trimmed(line);
        const bool is_quoted = line.starts_with('"');
        std::size_t end = is_quoted ? 1 : 0;
        while (is_quoted && end < line.size() && line[end] != '"')
            end += line[end] == '\\' ? 2U : 1U;
        end = line.find('|', end);
        const std::string_view written = trimmed(line.substr(0, end));
        if (written.empty())
            return Error{Errc::invalid_argument, "a value is missing; write NULL, or \"\" for no text"};
        const Json text = is_quoted ? parse_or_null(written) : Json(std::string(written));
        if (!text.is_string())
            return make_error(Errc::invalid_argument, "a value that begins with \" must be a JSON string: ", written);
        row.push_back({string_of(text), is_quoted});
        if (end == std::string_view::npos) return row;
        line.remove_prefix(end + 1);
    }
}

std::vector<std::string> expected_lines(const RowSet& rows) {
    std::vector<Spellings> all{spellings_of(rows.names)};
    for (const std::vector<Cell>& row : rows.rows)
        all.push_back(spellings_of(row));
    return aligned_lines(all);
}

std::string row_differences(const std::vector<ExpectedRow>& expected, const RowSet& actual, bool is_ordered) {
    const Spellings names = spellings_of(actual.names);
    if (!expected.empty() && !std::ranges::equal(expected[0], actual.names, {}, &ExpectedCell::text))
        return concat("the first line must name the columns (- expected, + actual)\n- ",
                      join_with(spellings_of(expected[0]), " | "), "\n+ ", join_with(names, " | "));
    std::size_t same = 0;
    while (same + 1 < expected.size() && same < actual.rows.size() && is_expected_row(expected[same + 1], actual, same))
        ++same;
    std::multimap<Spellings, std::size_t> unmatched;
    for (std::size_t r = same; r < actual.rows.size(); ++r)
        unmatched.emplace(spellings_of(actual.rows[r]), r);
    std::vector<Spellings> missing, extra;
    for (std::size_t e = same + 1; e < expected.size(); ++e) {
        const auto is_it = [&](const auto& row) { return is_expected_row(expected[e], actual, row.second); };
        auto found = unmatched.find(spellings_of(expected[e]));
        if (found == unmatched.end()) found = std::ranges::find_if(unmatched, is_it);
        if (found == unmatched.end())
            missing.push_back(spellings_of(expected[e]));
        else
            unmatched.erase(found);
    }
    extra.reserve(unmatched.size());
    for (const auto& row : unmatched)
        extra.push_back(row.first);
    if (!missing.empty() || !extra.empty()) return difference_table("the rows differ", names, missing, extra);
    if (!is_ordered || same == actual.rows.size()) return {};
    return difference_table(concat("the order differs at row ", same + 1), names, {spellings_of(expected[same + 1])},
                            {spellings_of(actual.rows[same])});
}

}  // namespace weir::cli
