#include "cli/client/rows.h"

#include "base/ascii.h"
#include "base/encodings.h"
#include "cli/client/raw_json.h"
#include "cli/console.h"
#include "cli/detail/json.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace weir::cli {

Cell cell_of(const Json& value) {
    if (value.is_null()) return {};
    if (value.is_string()) return {Cell::Kind::text, value.get<std::string>()};
    if (value.is_number()) return {Cell::Kind::number, to_text(value)};
    return {Cell::Kind::json, to_text(value)};
}

namespace {

Error not_an_answer(const char* what) {
    return make_error(Errc::corrupt, "the server's answer is not a SQL result: ", what);
}

// A value of an answer's row as a cell; nullopt: no JSON value. What stands in JSON columns is an event's own and stays
// as it was sent: its numbers may fit no double, its names may be there twice, it may be as deep as an event may be.
std::optional<Cell> cell_of_token(std::string_view token, bool is_json_column) {
    if (token == "null") return Cell{};
    if (token == "true" || token == "false" || token.front() == '{' || token.front() == '[')
        return Cell{Cell::Kind::json, std::string(token)};
    if (token.front() == '"') {
        if (token.find('\\') == std::string_view::npos)
            return Cell{Cell::Kind::text, std::string(token.substr(1, token.size() - 2))};
        const Result<Json> text = parse_json(token);
        if (!text) return std::nullopt;
        return Cell{Cell::Kind::text, text.value().get<std::string>()};
    }
    if (token.find_first_not_of("+-.0123456789Ee") != std::string_view::npos) return std::nullopt;
    // The server's own REAL 100000.0 comes as 1e+05, which people read less easily.
    if (!is_json_column && token.find('e') != std::string_view::npos) {
        if (const Result<Json> number = parse_json(token)) return cell_of(number.value());
    }
    return Cell{Cell::Kind::number, std::string(token)};
}

std::string shown(const Cell& cell, int width_max) {
    if (cell.kind == Cell::Kind::null) return "NULL";
    std::string text = printable(cell.text);
    if (width_max <= 0 || display_width(text) <= width_max) return text;
    return concat(beginning_within(text, width_max - 1), "…");
}

// A row that is longer than a line goes on below, so far to the right: each column still stands under its name, and
// nothing is left out. A terminal would break it within a number.
constexpr int fold_indent = 4;
constexpr int cell_width_min = 40;  // a narrow terminal cuts no cell shorter: numbers, times and ids stay whole

void fold(TableLayout& layout) {
    layout.begins_line.resize(layout.width.size());
    int taken = 0;
    for (std::size_t c = 0; c < layout.width.size(); ++c) {
        layout.begins_line[c] = c > 0 && layout.line_width_max > 0 && taken + layout.width[c] > layout.line_width_max;
        if (layout.begins_line[c]) taken = fold_indent;
        taken += layout.width[c] + 2;
    }
}

// The line below a name is as long as its column, by which scripts cut. On a terminal it does not wrap, and behind the
// last column, where texts run on, it need not.
constexpr int last_line_width_max = 80;

int dashes_below(const TableLayout& layout, std::size_t column) {
    const int width = layout.width[column];
    if (layout.line_width_max <= 0) return width;
    const int room = std::max(0, layout.line_width_max - (layout.begins_line[column] ? fold_indent : 0));
    const bool is_last = column + 1 == layout.width.size();
    return std::min({width, room, is_last ? last_line_width_max : width});
}

void append_cell(std::string& out, const TableLayout& layout, std::size_t column, const std::string& text) {
    const auto gap = static_cast<std::size_t>(std::max(0, layout.width[column] - display_width(text)));
    const bool ends_line = column + 1 == layout.width.size() || layout.begins_line[column + 1];
    if (layout.begins_line[column]) out.append(fold_indent, ' ');
    if (layout.to_the_right[column]) out.append(gap, ' ');
    out += text;
    if (!layout.to_the_right[column] && !ends_line) out.append(gap, ' ');
    out += ends_line ? "\n" : "  ";
}

std::string csv_field(const Cell& cell) {
    if (cell.kind == Cell::Kind::null) return {};
    const bool needs_quotes =
        cell.text.find_first_of(",\"\r\n") != std::string::npos || (cell.kind == Cell::Kind::text && cell.text.empty());
    return needs_quotes ? in_sql_quotes(cell.text, '"') : cell.text;
}

}  // namespace

std::size_t RowSet::column(std::string_view name) const {
    return static_cast<std::size_t>(std::ranges::find(names, name) - names.begin());
}

Result<OutputFormat> parse_result_format(std::string_view text) {
    if (text == "excel") return OutputFormat::excel;
    if (text == "parquet") return OutputFormat::parquet;
    Result<OutputFormat> format = parse_output_format(text);
    if (format) return format;
    return make_error(Errc::invalid_argument, format.error().detail, "; for a file there are also excel and parquet");
}

Result<OutputFormat> parse_output_format(std::string_view text) {
    if (text == "table") return OutputFormat::table;
    if (text == "json") return OutputFormat::json;
    if (text == "ndjson") return OutputFormat::ndjson;
    if (text == "csv") return OutputFormat::csv;
    return make_error(Errc::invalid_argument, "-o takes table, json, ndjson or csv, not \"", printable(text), "\"");
}

Result<RowSet> parse_sql_answer(std::string_view body) {
    const auto answer = raw_members(body);
    if (!answer) return not_an_answer(answer.error().detail.c_str());
    const auto value_of = [&](std::string_view name) { return parse_or_null(raw_member(answer.value(), name)); };
    const Json columns = value_of("columns");
    const auto rows = raw_items(raw_member(answer.value(), "rows"));
    if (!columns.is_array() || !rows) return not_an_answer("no columns or no rows");
    RowSet out;
    for (const Json& column : columns) {
        out.names.push_back(string_of(member(column, "name")));
        out.types.push_back(string_of(member(column, "type")));
    }
    out.rows.reserve(rows.value().size());
    for (const std::string_view row : rows.value()) {
        const auto values = raw_items(row);
        if (!values || values.value().size() != out.names.size()) return not_an_answer("a row has the wrong length");
        std::vector<Cell>& cells = out.rows.emplace_back();
        cells.reserve(out.names.size());
        for (const std::string_view value : values.value()) {
            std::optional<Cell> cell = cell_of_token(value, out.types[cells.size()] == "JSON");
            if (!cell) return not_an_answer("a value is not valid JSON");
            cells.push_back(*std::move(cell));
        }
    }
    out.truncated = raw_member(answer.value(), "truncated") == "true";
    out.applied_index = string_of(value_of("applied_index"));
    const Json elapsed = value_of("elapsed_ms");
    if (elapsed.is_number()) out.elapsed_ms = elapsed.get<double>();
    return out;
}

bool AnswerSections::feed(std::string_view piece, const Take& take) {
    for (const char c : piece) {
        if (std::exchange(is_behind_section_, false) && c == ',') continue;
        text_ += c;
        if (in_string_) {
            if (c == '"' && !is_escaped_) in_string_ = false;
            is_escaped_ = c == '\\' && !is_escaped_;
        } else if (c == '"') {
            in_string_ = true;
        } else if (c == '[' || c == '{') {
            if (++depth_ == 2 && c == '[' && ++arrays_ == 2) head_bytes_ = text_.size();
        } else if (c == ']' || c == '}') {
            const bool ends_row = --depth_ == 2 && arrays_ == 2;
            if (!ends_row || (++rows_ < rows_max_ && text_.size() < bytes_max_)) continue;
            if (!take(text_ + "]}")) return false;
            text_.resize(head_bytes_);
            rows_ = 0;
            is_behind_section_ = true;
        }
    }
    return true;
}

Result<RowSet> parse_object(std::string_view text) {
    const Json object = parse_or_null(text);
    if (!object.is_object()) return Error{Errc::corrupt, "not a JSON object"};
    RowSet out;
    out.rows.emplace_back();
    for (const auto& [name, value] : object.items()) {
        out.names.push_back(name);
        out.rows[0].push_back(cell_of(value));
    }
    return out;
}

std::string format_table(const RowSet& rows, int cell_width_max, int line_width_max) {
    TableLayout layout;
    layout.line_width_max = line_width_max;
    return format_table(rows, cell_width_max, layout);
}

std::string format_table(const RowSet& rows, int cell_width_max, TableLayout& layout) {
    const std::size_t columns = rows.names.size();
    if (columns == 0) return {};
    const bool is_first = layout.width.empty();
    // A cell that is cut anyhow fits on a line of its own.
    if (layout.line_width_max > 0 && cell_width_max > cell_width_min)
        cell_width_max = std::clamp(layout.line_width_max - fold_indent, cell_width_min, cell_width_max);
    std::vector<int>& width = layout.width;
    std::vector<bool>& to_the_right = layout.to_the_right;
    width.resize(columns);
    to_the_right.resize(columns, !rows.rows.empty());
    std::vector<std::vector<std::string>> cells(rows.rows.size(), std::vector<std::string>(columns));
    for (std::size_t c = 0; c < columns; ++c) {
        width[c] = std::max(width[c], display_width(printable(rows.names[c])));
        bool has_number = false;
        for (std::size_t r = 0; r < rows.rows.size(); ++r) {
            const Cell& cell = rows.rows[r][c];
            cells[r][c] = shown(cell, cell_width_max);
            width[c] = std::max(width[c], display_width(cells[r][c]));
            has_number = has_number || cell.kind == Cell::Kind::number;
            const bool is_text = cell.kind != Cell::Kind::number && cell.kind != Cell::Kind::null;
            if (is_first && is_text) to_the_right[c] = false;
        }
        if (is_first && !has_number) to_the_right[c] = false;
    }
    if (is_first) fold(layout);
    std::string out;
    for (std::size_t c = 0; is_first && c < columns; ++c)
        append_cell(out, layout, c, printable(rows.names[c]));
    for (std::size_t c = 0; is_first && c < columns; ++c)
        append_cell(out, layout, c, std::string(static_cast<std::size_t>(dashes_below(layout, c)), '-'));
    for (const std::vector<std::string>& row : cells) {
        for (std::size_t c = 0; c < columns; ++c)
            append_cell(out, layout, c, row[c]);
    }
    return out;
}

std::string format_csv(const RowSet& rows) {
    if (rows.names.empty()) return {};
    std::string out;
    const std::size_t columns = rows.names.size();
    for (std::size_t c = 0; c < columns; ++c) {
        out += csv_field({Cell::Kind::text, rows.names[c]});
        out += c + 1 == columns ? '\n' : ',';
    }
    for (const std::vector<Cell>& row : rows.rows) {
        for (std::size_t c = 0; c < columns; ++c) {
            out += csv_field(row[c]);
            out += c + 1 == columns ? '\n' : ',';
        }
    }
    return out;
}

std::string format_ndjson(const RowSet& rows) {
    std::vector<std::string> keys;
    for (const std::string& name : rows.names)
        keys.push_back(to_text(Json(name)) + ":");
    std::string out;
    for (const std::vector<Cell>& row : rows.rows) {
        out += '{';
        for (std::size_t c = 0; c < row.size(); ++c) {
            if (c > 0) out += ',';
            out += keys[c];
            if (row[c].kind == Cell::Kind::null)
                out += "null";
            else
                out += row[c].kind == Cell::Kind::text ? to_text(Json(row[c].text)) : row[c].text;
        }
        out += "}\n";
    }
    return out;
}

std::string format_array(const RowSet& rows, std::string_view line_end) {
    const std::string lines = format_ndjson(rows);
    std::string out = concat("[", line_end);
    for (std::size_t at = 0; at < lines.size();) {
        const std::size_t end = lines.find('\n', at);
        out.append(lines, at, end - at);
        at = end + 1;
        out.append(at < lines.size() ? "," : "").append(line_end);
    }
    return out + "]";
}

std::string format_rows(const RowSet& rows, OutputFormat format, int line_width_max) {
    if (format == OutputFormat::table) return format_table(rows, 0, line_width_max);
    if (format == OutputFormat::json) return format_array(rows, "\n") + "\n";
    return format == OutputFormat::ndjson ? format_ndjson(rows) : format_csv(rows);
}

Exit print_rows(const Console& console, const RowSet& rows, OutputFormat format) {
    return print_text(console, format_rows(rows, format, console.line_width_max()));
}

Exit print_object(const Console& console, const std::string& object, OutputFormat format) {
    if (format == OutputFormat::json) return print_lines(console, object);
    return print_text(console, format_rows(parse_object(object).value(), format));
}

std::string_view TerminalText::shown(std::string_view piece) {
    constexpr char lead = '\xc2';
    std::string joined;
    if (has_lead_ && !piece.empty()) {
        joined = concat(lead, piece);
        piece = joined;
    }
    if (!piece.empty()) has_lead_ = piece.ends_with(lead);
    if (piece.ends_with(lead)) piece.remove_suffix(1);
    text_.clear();
    while (!piece.empty()) {
        const std::size_t end = std::min(piece.find_first_of("\n\t"), piece.size());
        text_ += printable(piece.substr(0, end));
        text_ += piece.substr(end, 1);
        piece.remove_prefix(std::min(end + 1, piece.size()));
    }
    return text_;
}

std::string point_at(std::string_view text, std::int64_t position, std::int64_t first_line) {
    if (position < 0 || static_cast<std::size_t>(position) > text.size()) return {};
    const auto at = static_cast<std::size_t>(position);
    const std::size_t line_start = at == 0 ? 0 : text.rfind('\n', at - 1) + 1;  // npos + 1 == 0
    const std::size_t line_end = std::min(text.find('\n', at), text.size());
    const auto newlines_before = std::ranges::count(text.substr(0, line_start), '\n');
    // A window of the line, so that the caret stays in sight.
    constexpr std::size_t before_max = 60;
    constexpr std::size_t after_max = 40;
    const auto is_inside = [&](std::size_t i) {
        return i < text.size() && (static_cast<unsigned char>(text[i]) & 0xc0) == 0x80;
    };
    std::size_t from = at - line_start > before_max ? at - before_max : line_start;
    std::size_t to = std::min(line_end, at + after_max);
    while (is_inside(from))
        ++from;
    while (to < line_end && is_inside(to))
        ++to;
    from = std::min(from, at);
    const std::string left = (from > line_start ? "…" : "") + printable(text.substr(from, at - from));
    const std::string right = printable(text.substr(at, to - at)) + (to < line_end ? "…" : "");
    const std::string number = std::to_string(first_line + newlines_before);
    return concat("  ", number, " | ", left, right, "\n  ", std::string(number.size(), ' '), " | ",
                  std::string(static_cast<std::size_t>(display_width(left)), ' '), "^\n");
}

std::string sql_name(std::string_view name) {
    return is_word_with(name, "_") ? std::string(name) : in_sql_quotes(name, '"');
}

}  // namespace weir::cli
