#include "adapters/database_rows.h"

#include "base/concat.h"
#include "base/encodings.h"
#include "base/format_rules.h"
#include "record/json_string.h"

#include <utility>

namespace weir::adapters {

// The format that has brought LOCAL has also brought these types.
const std::string& MirrorForm::type_in(Format created_in) const {
    return to_number && created_in >= since::local_timestamps ? number_type : type;
}

std::string MirrorForm::declared_type(Format created_in) const {
    if (created_in < since::local_timestamps || to_number) return type_in(created_in);
    return integer_bits != 0 ? concat(type, " BITS ", int{integer_bits}) : is_local ? type + " LOCAL" : type;
}

void MirrorForm::append_json(std::string& out, std::string_view cell) const {
    if (to_json) return to_json(out, cell);
    record::append_json_string(cell, out);
}

TablePattern table_pattern(std::string_view target) {
    TablePattern pattern;
    bool is_quoted = false, has_schema = false;
    for (std::size_t at = 0; at < target.size(); at++) {
        if (is_quoted && target.substr(at, 2) == "\"\"")
            pattern.name += target[++at];
        else if (target[at] == '"')
            is_quoted = !is_quoted;
        else if (target[at] == '.' && !is_quoted && !std::exchange(has_schema, true))
            pattern.schema = std::exchange(pattern.name, {});
        else
            pattern.name += target[at];
    }
    pattern.has_all = has_schema && pattern.name == "*" && target.ends_with('*');
    return pattern;
}

std::string table_target(std::string_view schema, std::string_view name) {
    const auto part = [](std::string_view text) {
        return text.find_first_of(".\"*") == std::string_view::npos ? std::string(text) : in_sql_quotes(text, '"');
    };
    return part(schema) + '.' + part(name);
}

bool ListedTable::matches(const TablePattern& pattern) const {
    if (pattern.has_all) return is_whole && schema == pattern.schema;
    return name == pattern.name && (pattern.schema.empty() ? is_visible : schema == pattern.schema);
}

void parse_copy_line(std::string_view line, DatabaseRow& row, std::string& scratch) {
    constexpr std::string_view letters = "bfnrtv", controls = "\b\f\n\r\t\v";
    if (line.ends_with('\n')) line.remove_suffix(1);
    row.clear();
    scratch.clear();
    scratch.reserve(line.size());  // so that it does not move
    for (std::size_t from = 0; from <= line.size();) {
        std::string_view cell = line.substr(from, line.find('\t', from) - from);
        from += cell.size() + 1;
        if (cell == "\\N") {
            row.emplace_back();
            continue;
        }
        if (cell.find('\\') != std::string_view::npos) {
            const std::size_t first = scratch.size();
            for (std::size_t at = 0; at < cell.size(); at++) {
                const bool is_escaped = cell[at] == '\\' && at + 1 < cell.size();
                const std::size_t letter = is_escaped ? letters.find(cell[++at]) : std::string_view::npos;
                scratch += letter == std::string_view::npos ? cell[at] : controls[letter];
            }
            cell = std::string_view(scratch).substr(first);
        }
        row.push_back({DatabaseCell::State::text, cell});
    }
}

}  // namespace weir::adapters
