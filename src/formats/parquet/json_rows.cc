// Rows are put together from the levels of their columns, as LogicalTypes.md of parquet-format describes them. The
// functions call each other once for each level of the schema, whose depth is limited.
#include "parquet/json_rows.h"

#include "base/limits.h"
#include "parquet/detail/arrow_durations.h"
#include "parquet/detail/column_values.h"
#include "parquet/detail/flat_members.h"
#include "parquet/detail/json_values.h"
#include "record/json_string.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <utility>

namespace weir::parquet {
namespace {

constexpr std::size_t schema_depth_max = 48, schema_fields_max = 10'000;
constexpr std::size_t rows_piece_bytes = 64 * limits::kib, json_row_bytes_max = 60 * limits::mib;

struct SchemaNode {
    const Footer::Column* field = nullptr;
    std::string member;  // what stands before its value: a brace or a comma, its name, and a colon
    detail::ValueLevels levels;
    std::vector<std::size_t> children;
    std::size_t first_column = 0, end_column = 0;  // of those below it
    std::int64_t nonfinite = 0;                    // values that became null
};

Result<std::vector<SchemaNode>> schema_tree(const Footer& footer) {
    Error unreadable{Errc::corrupt, "the schema of this Parquet file is damaged, too deep, or has too many fields"};
    if (footer.columns.empty() || footer.schema.size() > schema_fields_max) return unreadable;
    std::vector<SchemaNode> nodes(footer.schema.size());
    nodes[0].field = footer.schema.data();
    std::vector<std::size_t> open{0};
    std::size_t columns = 0;
    for (std::size_t i = 1; i < nodes.size(); ++i) {
        if (open.empty() || open.size() > schema_depth_max) return unreadable;
        SchemaNode &node = nodes[i], &parent = nodes[open.back()];
        node.field = &footer.schema[i];
        node.member = parent.children.empty() ? '{' : ',';
        record::append_json_string(node.field->name, node.member);
        node.member += ':';
        node.levels = {parent.levels.definition + (node.field->is_required ? 0U : 1U),
                       parent.levels.repetition + (node.field->is_repeated ? 1U : 0U)};
        node.first_column = columns;
        columns += node.field->children == 0 ? 1 : 0;
        parent.children.push_back(i);
        open.push_back(i);
        while (!open.empty() && std::ssize(nodes[open.back()].children) == nodes[open.back()].field->children) {
            nodes[open.back()].end_column = columns;
            open.pop_back();
        }
    }
    if (!open.empty()) return unreadable;
    return nodes;
}

}  // namespace

struct JsonRows::State {
    Source source;
    Footer footer;
    std::vector<SchemaNode> nodes;
    std::size_t next_group = 0, rows_left = 0;  // the second is of the current group
    double rows = 0, rows_read = 0;
    std::size_t held_bytes = 0;
    std::deque<detail::ColumnValues> columns;
    std::vector<std::optional<detail::FlatMembers>> flat;  // for each child of the root
    std::vector<char> short_members;                       // of the present row, on their way to `out`
    std::string out;
    std::size_t row_begin = 0;

    void begin_group() {
        const Footer::RowGroup& group = footer.row_groups[next_group++];
        rows_left = group.rows;
        flat.clear();
        columns.clear();
        held_bytes = 0;
        for (const SchemaNode& node : nodes)
            if (node.children.empty())
                columns.emplace_back(source, *node.field, group.chunks[node.first_column], node.levels, held_bytes);
        short_members.resize(nodes[0].children.size() * detail::FlatMembers::short_bytes_max);
        for (const std::size_t child : nodes[0].children) {
            SchemaNode& node = nodes[child];
            flat.emplace_back();
            if (node.children.empty() && !node.field->is_repeated)
                flat.back().emplace(columns[node.first_column], *node.field, node.member, node.nonfinite);
        }
    }

    Status write_row() {
        row_begin = out.size();
        char* end = short_members.data();
        for (std::size_t i = 0; i < flat.size(); ++i) {
            std::optional<detail::FlatMembers>& members = flat[i];
            if (char* const next = members ? members->copy_short(end) : nullptr) {
                end = next;
                continue;
            }
            out += std::string_view(short_members.data(), std::exchange(end, short_members.data()));
            TRY(check_row_size());
            TRY(members ? members->append(out) : write_nested(nodes[nodes[0].children[i]]));
        }
        out += std::string_view(short_members.data(), end);
        out += "}\n";
        return {};
    }

    Status write_nested(SchemaNode& node) {
        // The pages of another column may follow, and must not be taken for more values.
        for (std::size_t c = node.first_column; c < node.end_column; ++c)
            if (columns[c].is_at_end() || TRY(columns[c].peek()).repetition != 0) return columns[c].damaged();
        out += node.member;
        return write_field(node);
    }

    Status check_row_size() const {
        if (out.size() - row_begin <= json_row_bytes_max) return {};
        return Error{Errc::corrupt, "a row of this Parquet file is larger than 60 MiB as JSON"};
    }

    // If the field is null, or has no element, this takes the one entry that each of its columns has for that.
    Result<bool> skip_if_absent(const SchemaNode& node) {
        if (TRY(columns[node.first_column].peek()).definition >= node.levels.definition) return false;
        for (std::size_t c = node.first_column; c < node.end_column; ++c)
            TRY(columns[c].next());
        return true;
    }

    template <class Write>
    Status write_repeated(const SchemaNode& node, std::string_view brackets, const Write& write_element) {
        out += brackets[0];
        detail::ColumnValues& column = columns[node.first_column];
        for (bool has_more = !TRY(skip_if_absent(node)); has_more;) {
            TRY(write_element());
            has_more = !column.is_at_end() && TRY(column.peek()).repetition >= node.levels.repetition;
            if (has_more) out += ',';
        }
        out += brackets[1];
        return {};
    }

    Status write_field(SchemaNode& node) {
        TRY(check_row_size());
        if (node.field->is_repeated) return write_repeated(node, "[]", [&] { return write_value(node); });
        if (!TRY(skip_if_absent(node))) return write_value(node);
        out += "null";
        return {};
    }

    Status write_entry(const SchemaNode& entry) {
        const std::size_t begin = out.size();
        TRY(write_field(nodes[entry.children[0]]));
        if (out[begin] != '"') {  // JSON has only text as keys
            const std::string key = out.substr(begin);
            out.resize(begin);
            record::append_json_string(key, out);
        }
        out += ':';
        return write_field(nodes[entry.children[1]]);
    }

    Status write_value(SchemaNode& node) {
        if (node.children.empty()) {
            detail::ColumnValues& column = columns[node.first_column];
            const PlainValue value = TRY(column.next());
            if (!value || out.size() - row_begin > 2 * json_row_bytes_max) return column.damaged();
            if (!detail::append_json_value(*node.field, *value, out)) ++node.nonfinite;
            return {};
        }
        SchemaNode& first = nodes[node.children[0]];
        const bool wraps = node.children.size() == 1 && first.field->is_repeated;
        if (wraps && node.field->meaning == Footer::Meaning::map && first.children.size() == 2)
            return write_repeated(first, "{}", [&] { return write_entry(first); });
        // A map without values is the list of its keys.
        if (wraps && (node.field->meaning == Footer::Meaning::list || node.field->meaning == Footer::Meaning::map)) {
            // Older writers have no group between a list and its elements.
            const std::string& name = first.field->name;
            const bool is_element = first.children.size() != 1 || name == "array" || name.ends_with("_tuple");
            return write_repeated(
                first, "[]", [&] { return is_element ? write_value(first) : write_field(nodes[first.children[0]]); });
        }
        for (const std::size_t child : node.children) {
            out += nodes[child].member;
            TRY(write_field(nodes[child]));
        }
        out += '}';
        return {};
    }
};

JsonRows::JsonRows(std::unique_ptr<State> state) : state_(std::move(state)) {}
JsonRows::JsonRows(JsonRows&&) noexcept = default;
JsonRows::~JsonRows() = default;

Result<JsonRows> JsonRows::open(Source source) {
    auto state = std::make_unique<State>();
    state->source = std::move(source);
    state->source.rows_max = SIZE_MAX;
    state->footer = TRY(read_footer(state->source));
    state->nodes = TRY(schema_tree(state->footer));
    for (const Footer::RowGroup& group : state->footer.row_groups)
        state->rows += static_cast<double>(group.rows);
    return JsonRows(std::move(state));
}

Result<std::string> JsonRows::next() {
    State& s = *state_;
    s.out.reserve(rows_piece_bytes + rows_piece_bytes / 4);
    while (s.out.size() < rows_piece_bytes && (s.rows_left > 0 || s.next_group < s.footer.row_groups.size())) {
        if (s.rows_left == 0) {
            s.begin_group();
            continue;
        }
        TRY(s.write_row());
        --s.rows_left;
        ++s.rows_read;
    }
    return std::exchange(s.out, {});
}

double JsonRows::progress() const {
    return state_->rows == 0 ? 1 : state_->rows_read / state_->rows;
}

std::string JsonRows::types() const {
    std::string json = "{";
    for (const std::size_t child : state_->nodes[0].children) {
        const SchemaNode& node = state_->nodes[child];
        const bool is_nested = node.field->is_repeated || node.field->meaning == Footer::Meaning::list ||
                               node.field->meaning == Footer::Meaning::map;
        const std::string type = is_nested ? "JSON" : node.children.empty() ? detail::sql_type_of(*node.field) : "";
        if (!type.empty()) append_all(json, json.size() > 1 ? "," : "", node.member.substr(1), "\"", type, "\"");
    }
    return json + '}';
}

std::vector<std::string> JsonRows::notes() const {
    std::vector<std::string> notes = detail::notes_of_durations(state_->footer);
    for (const SchemaNode& node : state_->nodes)
        if (node.nonfinite > 0)
            notes.push_back(concat("column ", node.field->name, ": NaN or infinity is stored as null in ",
                                   node.nonfinite, node.nonfinite == 1 ? " place" : " places",
                                   ", because JSON has no such number"));
    return notes;
}

}  // namespace weir::parquet
