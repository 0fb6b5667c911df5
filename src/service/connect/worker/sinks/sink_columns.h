// The columns of a stream or a table, as a sink knows them through every ALTER.
//
// A sink keeps the name under which it first had each column, and finds the column by its number. So its KEY, its dead
// letters and what it has noted of types need to know nothing of RENAME COLUMN. Only a target that renames its own
// columns looks at adapters::Column::new_name.
#pragma once

#include "adapters/target.h"
#include "base/ascii.h"
#include "connect/worker/job.h"
#include "record/stream.h"
#include "sql/alter_columns.h"
#include "sql/origin.h"
#include "sql/row_plan.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace weir::connect {

// Returns the sink's names by the numbers of their columns, as far as it has any.
inline std::map<std::uint32_t, std::string> known_column_names(const Job& job, const record::Stream& stream) {
    const Progress& progress = job.progress;
    const Definition& definition = job.definition;
    if (progress.named_in >= since::sinks_number_columns) return progress.column_names;
    std::map<std::uint32_t, std::string> known;
    for (std::size_t c = 0; c < definition.numbers.size(); c++)
        known[definition.numbers[c]] = definition.columns.at(c);
    if (!known.empty() || stream.schema.revision == 0) return known;
    // Before format 5 a number was only a position, so a name that is still there counts for more.
    std::map<std::uint32_t, std::string> by_position = progress.column_names;
    for (std::size_t c = 0; progress.column_names.empty() && c < definition.columns.size(); c++)
        by_position[static_cast<std::uint32_t>(c + 1)] = definition.columns[c];
    for (const record::Column& column : stream.schema.columns) {
        const auto earlier = by_position.find(column.number);
        const bool is_known =
            std::ranges::any_of(by_position, [&](const auto& one) { return one.second == column.name; });
        if (!is_known && earlier != by_position.end() && stream.schema.column(earlier->second) < 0)
            known.insert(*earlier);
    }
    return known;
}

// Whether the column was added after the sink was created. It may have the name of one that was dropped.
inline bool is_added_column(const Definition& sink, const adapters::Column& column) {
    const auto first = static_cast<std::size_t>(std::ranges::find(sink.columns, column.name) - sink.columns.begin());
    if (first == sink.columns.size()) return true;
    return first < sink.numbers.size() && sink.numbers[first] != 0 && sink.numbers[first] != column.number;
}

// Gives the relation's columns, which are the first ones of `stream`, the sink's names.
inline void use_sink_names(Job& job, const record::Stream& stream, std::span<adapters::Column> columns) {
    const std::map<std::uint32_t, std::string> known = known_column_names(job, stream);
    std::map<std::uint32_t, std::string> names;
    for (std::size_t c = 0; c < columns.size(); c++)
        if (const auto found = known.find(stream.schema.columns[c].number); found != known.end()) names.insert(*found);
    // A table's column that is renamed to the name of a dropped one replaces it.
    for (auto& [number, name] : names) {
        const std::string& now = stream.schema.columns[static_cast<std::size_t>(stream.schema.numbered(number))].name;
        const bool had_name = job.progress.types.contains(now) || std::ranges::count(job.definition.columns, now) > 0;
        if (stream.is_table() && had_name &&
            std::ranges::none_of(names, [&now](const auto& other) { return same_text(other.second, now); }))
            name = now;
    }
    for (std::size_t c = 0; c < columns.size(); c++) {
        const record::Column& own = stream.schema.columns[c];
        std::string name = own.name;
        const auto has_it = [&name](const auto& other) { return same_text(other.second, name); };
        while (!names.contains(own.number) && std::ranges::any_of(names, has_it))
            name += concat('_', own.number);
        adapters::Column& column = columns[c];
        column.name = names.try_emplace(own.number, std::move(name)).first->second;
        column.number = own.number;
        column.is_new = is_added_column(job.definition, column);
        if (column.name != own.name) column.new_name = own.name;
    }
    job.progress.column_names = std::move(names);
    job.progress.named_in = job.format;
}

// Marks the times without a zone. A flow from the PostgreSQL port names them in its origin. The event time is always
// an instant, and so is every time in the targets of older sinks.
inline void mark_local_times(const Job& job, const record::Stream& stream, std::string_view origin_text,
                             std::span<adapters::Column> columns) {
    const sql::Origin origin = sql::Origin::of(origin_text);
    for (std::size_t c = 0; c < std::min(columns.size(), stream.schema.columns.size()); c++) {
        const record::Column& own = stream.schema.columns[c];
        columns[c].is_local = job.definition.created_in >= since::local_timestamps &&
                              columns[c].type == adapters::Type::timestamp &&
                              static_cast<int>(c) != stream.schema.event_time &&
                              (own.is_local || origin.type_of(own.name) == sql::OriginType::timestamp);
    }
}

// The name and the declared type of each of a relation's first columns.
using DeclaredTypes = std::vector<std::pair<std::string, std::string>>;

// A target's column may round the values of another type, so somebody has to look, unless the target can follow
// it. RESUME raises the revision. Of a view only wider types count, because OR REPLACE may give it any.
// Errors: unsupported.
inline Status check_column_types(Job& job, const adapters::Traits& traits, const DeclaredTypes& declared, bool is_view,
                                 std::span<adapters::Column> columns) {
    Progress& progress = job.progress;
    const bool is_resumed = progress.types_revision != job.definition.revision;
    const bool retypes = traits.retypes_keyed && job.definition.is_keyed;
    std::map<std::string, std::string> types = is_resumed ? decltype(types)() : progress.types;
    for (std::size_t c = 0; c < std::min(columns.size(), declared.size()); c++) {
        const std::string &name = declared[c].first, type = declared[c].second + (columns[c].is_local ? " LOCAL" : "");
        std::string& written = types.try_emplace(columns[c].name, type).first->second;
        const auto earlier = progress.types.find(columns[c].name);
        if (retypes && earlier != progress.types.end() && earlier->second != type) columns[c].new_type = type;
        if (written == type && columns[c].new_type.empty()) continue;
        const record::Column now = sql::column_of_type(name, type);
        const bool is_wider = sql::is_wider(sql::column_of_type(name, written), now);
        // A target with typed columns would round the values to its old scale.
        const bool would_round =
            traits.widens_decimals && sql::has_more_places(sql::column_of_type(name, written), now);
        if (!columns[c].new_type.empty()) {
            columns[c].is_widened = !is_resumed && (is_wider || would_round || !is_view);
            written = earlier->second;  // until the target has followed
            continue;
        }
        columns[c].is_widened = is_wider && (now.is_exact() ? traits.widens_decimals : traits.widens_integers);
        if (is_view && !is_wider && !would_round)
            written = type;
        else if (!columns[c].is_widened)
            return make_error(Errc::unsupported, "column ", name, " has changed from ", written, " to ", type,
                              ". Change the target to match, then use RESUME SINK ", job.definition.said.name);
    }
    progress.types = std::move(types);
    progress.types_revision = job.definition.revision;
    return {};  // the sink saves its progress; a verification, which also reads, must not
}

inline Status check_column_types(Job& job, const adapters::Traits& traits, const record::Stream& stream,
                                 std::span<adapters::Column> columns) {
    DeclaredTypes declared;
    for (const record::Column& column : stream.schema.columns)
        declared.emplace_back(column.name, column.declared_type());
    return check_column_types(job, traits, declared, false, columns);
}

}  // namespace weir::connect
