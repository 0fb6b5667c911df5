#include "record/detail/json_plan.h"

#include "base/ascii.h"
#include "base/concat.h"
#include "base/encodings.h"
#include "base/name_map.h"
#include "record/columns.h"
#include "record/detail/json_value.h"
#include "record/exact_number.h"
#include "record/json_syntax.h"
#include "record/subtypes.h"
#include "record/time.h"
#include "record/time_math.h"

#include <bit>
#include <utility>

namespace weir::record::detail {
namespace {

std::string_view trim(std::string_view sql) {
    for (;;) {
        while (!sql.empty() && is_space(sql.front()))
            sql.remove_prefix(1);
        while (!sql.empty() && is_space(sql.back()))
            sql.remove_suffix(1);
        if (sql.size() < 2 || sql.front() != '(' || sql.back() != ')') return sql;
        sql = sql.substr(1, sql.size() - 2);
    }
}

// 'it''s' to it's; false: not one string literal.
bool read_sql_text(std::string_view sql, std::string& out) {
    if (sql.size() < 2 || sql.front() != '\'' || sql.back() != '\'') return false;
    sql = sql.substr(1, sql.size() - 2);
    for (std::size_t i = 0; i < sql.size(); ++i) {
        if (sql[i] == '\'' && (++i == sql.size() || sql[i] != '\'')) return false;
        out.push_back(sql[i]);
    }
    return true;
}

bool read_sql_blob(std::string_view sql, std::string& out) {
    if (sql.size() < 3 || (sql[0] != 'x' && sql[0] != 'X') || sql[1] != '\'' || sql.back() != '\'') return false;
    const std::optional<std::string> bytes = from_hex(sql.substr(2, sql.size() - 3));
    if (bytes) out = *bytes;
    return bytes.has_value();
}

ColumnSource planned_source(const Column& column) {
    return column.needs_value() ? ColumnSource::value : column.source;
}

}  // namespace

DefaultValue literal_default(ColumnType type, std::string_view sql) {
    DefaultValue value;
    sql = trim(sql);
    if (sql.size() > 1 && sql[0] == '+') sql.remove_prefix(1);
    std::string quoted;
    const bool text = read_sql_text(sql, quoted);
    // As JSON writes it: SQL's `.5`, `5.` and `0x1f` are not taken.
    const bool number = is_json(sql) && (sql[0] == '-' || is_digit(sql[0])) && is_digit(sql.back());
    const bool integer = sql.find_first_of(".eE") == std::string_view::npos;
    const bool yes = compare_names(sql, "TRUE") == 0, no = compare_names(sql, "FALSE") == 0;
    switch (type) {
        case ColumnType::text:
        case ColumnType::json:
            value.text = text ? quoted : std::string(sql);
            value.present = text || number;
            break;
        case ColumnType::integer:
            value.present = number && integer && read_integer(sql, value.number);
            break;
        case ColumnType::real: {
            double real = 0;
            value.present = number && read_real(sql, real);
            value.number = std::bit_cast<std::int64_t>(real);
            break;
        }
        case ColumnType::boolean:
            value.present = yes || no || sql == "1" || sql == "0";
            value.number = yes || sql == "1" ? 1 : 0;
            break;
        case ColumnType::timestamp:
            if (text) {
                const std::optional<std::int64_t> ms = parse_time(quoted);
                value.present = ms.has_value();
                value.number = ms.value_or(0);
            } else {
                value.present = number && integer && read_integer(sql, value.number);
            }
            break;
        case ColumnType::blob:
            value.present = read_sql_blob(sql, value.text);
            break;
    }
    return value;
}

DefaultValue literal_default(const Column& column) {
    if (column.has_microseconds()) {
        const DefaultValue time = literal_default(ColumnType::timestamp, column.default_sql);
        if (!time.present || !is_calendar_time(time.number)) return {};
        return {true, microseconds_of(column.default_sql, time.number), {}};
    }
    if (!column.is_exact()) return literal_default(column.type, column.default_sql);
    const std::optional<ExactNumber> number =
        ExactNumber::parse(trim(column.default_sql), column.rounds() ? std::optional<int>(column.scale) : std::nullopt);
    return number ? DefaultValue{true, 0, number->held()} : DefaultValue();
}

std::uint32_t Plan::place(const std::vector<PathStep>& path) {
    std::uint32_t node = 1;
    for (const PathStep& step : path) {
        std::uint32_t next = 2;
        while (next < edges_.size() && (edges_[next].parent != node || edges_[next].step != step))
            ++next;
        if (next == edges_.size()) edges_.push_back({node, step});
        node = next;
    }
    return node;
}

void Plan::build(const Schema& schema, const std::vector<bool>& want) {
    edges_.assign(2, Edge{});
    columns_.assign(schema.columns.size(), PlannedColumn{});
    sources_.clear();
    for (std::size_t c = 0; c < schema.columns.size(); ++c) {
        const Column& column = schema.columns[c];
        PlannedColumn& planned = columns_[c];
        sources_.push_back(
            {column.path, column.default_sql, column.earlier_defaults, column.further_paths, column.earlier_paths});
        planned.type = column.type;
        planned.subtype = column.subtype;
        planned.time_rule = column.time_rule;
        planned.number_format = column.number_format;
        planned.source = planned_source(column);
        if (column.source == ColumnSource::match) planned.match = column.match;
        planned.precision = column.precision;
        planned.scale = column.scale;
        planned.rounds = column.rounds();
        if (!want.empty() && !want[c]) continue;
        if (!column.default_sql.empty()) planned.fallback = literal_default(column);
        for (const EarlierDefault& earlier : column.earlier_defaults) {
            Column then = column;
            then.default_sql = earlier.sql;
            planned.earlier_fallbacks.push_back(earlier.sql.empty() ? DefaultValue() : literal_default(then));
        }
        if (planned.match != nullptr) planned.node = place(planned.match->member.steps);
        if (column.source != ColumnSource::value) continue;
        planned.node = place(column.path);
        for (const ColumnPath& path : column.further_paths)
            planned.further_nodes.push_back(place(path.steps));
        for (const EarlierPaths& earlier : column.earlier_paths) {
            std::vector<std::uint32_t>& nodes = planned.earlier_nodes.emplace_back();
            for (const ColumnPath& path : earlier.paths)
                nodes.push_back(place(path.steps));
        }
        if (column.is_exact() || !column.earlier_paths.empty()) continue;  // another scale gives another text
        for (std::size_t earlier = 0; earlier < c && is_sliced(column.type) && planned.same_as < 0; ++earlier) {
            const PlannedColumn& other = columns_[earlier];
            if (other.node == planned.node && other.further_nodes == planned.further_nodes &&
                other.type == planned.type && other.subtype == planned.subtype && other.match == nullptr &&
                other.time_rule == planned.time_rule && other.earlier_nodes.empty())
                planned.same_as = static_cast<int>(earlier);
        }
    }
    lay_out();
}

void Plan::lay_out() {
    nodes_.assign(edges_.size(), Node{});
    places_ = 0;
    for (const PlannedColumn& column : columns_) {
        if (column.node != 0 && !std::exchange(nodes_[column.node].place, true)) ++places_;
        for (const std::uint32_t node : column.further_nodes)
            if (!std::exchange(nodes_[node].place, true)) ++places_;
        for (const std::vector<std::uint32_t>& earlier : column.earlier_nodes)
            for (const std::uint32_t node : earlier)
                if (!std::exchange(nodes_[node].place, true)) ++places_;
    }

    elements_.clear();
    members_.assign(1, Member{});  // the empty table of every node without members
    for (std::uint32_t parent = 1; parent < nodes_.size(); ++parent) {
        Node& node = nodes_[parent];
        node.elements = static_cast<std::uint32_t>(elements_.size());
        std::size_t count = 0;
        for (std::uint32_t i = 2; i < edges_.size(); ++i) {
            if (edges_[i].parent != parent) continue;
            if (edges_[i].step.index >= 0)
                elements_.push_back({edges_[i].step.index, i});
            else
                ++count;
        }
        node.element_count = static_cast<std::uint32_t>(elements_.size()) - node.elements;
        if (count == 0) continue;
        node.table = static_cast<std::uint32_t>(members_.size());
        node.mask = static_cast<std::uint32_t>(std::bit_ceil(4 * count)) - 1;
        members_.resize(members_.size() + node.mask + 1);
        for (std::uint32_t i = 2; i < edges_.size(); ++i) {
            if (edges_[i].parent != parent || edges_[i].step.index >= 0) continue;
            const std::string& key = edges_[i].step.name;
            const std::size_t size = key.size();
            const std::string padded = concat(key, std::string(8, '\0'));
            const std::uint64_t head = key_head(padded.data(), size);
            std::uint32_t at = hash(head, size);
            while (members_[node.table + (at & node.mask)].node != 0)
                ++at;
            members_[node.table + (at & node.mask)] = Member{head, key.data(), static_cast<std::uint32_t>(size), i};
        }
    }
}

bool Plan::fits(const Schema& schema) const {
    if (nodes_.empty() || schema.columns.size() != sources_.size()) return false;
    for (std::size_t c = 0; c < sources_.size(); ++c) {
        const Column& column = schema.columns[c];
        const PlannedColumn& planned = columns_[c];
        if (column.type != planned.type || column.subtype != planned.subtype ||
            planned_source(column) != planned.source ||
            (column.source == ColumnSource::match ? column.match : nullptr) != planned.match ||
            column.time_rule != planned.time_rule || column.number_format != planned.number_format ||
            column.precision != planned.precision || column.scale != planned.scale ||
            column.rounds() != planned.rounds || column.path != sources_[c].path ||
            column.further_paths != sources_[c].further_paths || column.default_sql != sources_[c].default_sql ||
            column.earlier_defaults != sources_[c].earlier_defaults ||
            column.earlier_paths != sources_[c].earlier_paths)
            return false;
    }
    return true;
}

}  // namespace weir::record::detail
