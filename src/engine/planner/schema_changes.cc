#include "planner/schema_changes.h"

#include "planner/schema_columns.h"
#include "record/path.h"
#include "schemas/json_tree.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace weir::apply {
namespace {

using PathChangeKind = schemas::PathChange::Kind;

// Whether the two paths are equal, or one is a prefix of the other.
bool shares_way(const schemas::PathPattern& pattern, const PathSteps& steps) {
    for (std::size_t s = 0; s < std::min(pattern.size(), steps.size()); ++s)
        if (pattern[s] != schemas::any_step && (steps[s].index != -1 || steps[s].name != pattern[s])) return false;
    return true;
}

bool is_at_or_below(const schemas::PathPattern& pattern, const PathSteps& steps) {
    return steps.size() >= pattern.size() && shares_way(pattern, steps);
}

bool is_path_of(const SchemaChange& change, const PathSteps& steps) {
    return steps.size() == change.old_path.size() &&
           (shares_way(change.old_path, steps) || shares_way(change.new_path, steps));
}

// Returns the path on the other side of a rename. Nothing: the rename is not on this path, or its version has also
// renamed a field further down, and that change has both names.
std::optional<PathSteps> across_rename(const std::vector<SchemaChange>& all, const SchemaChange& rename,
                                       PathSteps steps) {
    const bool is_old = is_at_or_below(rename.old_path, steps);
    if (!is_old && !is_at_or_below(rename.new_path, steps)) return std::nullopt;
    for (const SchemaChange& other : all) {
        if (other.kind == PathChangeKind::renamed && other.version == rename.version &&
            other.old_path.size() > rename.old_path.size() &&
            is_at_or_below(is_old ? other.old_path : other.new_path, steps))
            return std::nullopt;
    }
    const schemas::PathPattern& names = is_old ? rename.new_path : rename.old_path;
    for (std::size_t s = 0; s < names.size(); ++s)
        if (names[s] != schemas::any_step) steps[s].name = names[s];
    return steps;
}

std::vector<PathSteps> paths_of_read(const ValueRead& read) {
    std::vector<PathSteps> paths;
    for (record::ColumnPath& path : read.column->paths()) {
        path.steps.insert(path.steps.end(), read.within.begin(), read.within.end());
        paths.push_back(std::move(path.steps));
    }
    return paths;
}

// A column that holds JSON shows each record as its own version has it, so it misses only a change of its own path.
// Nobody knows what a flow does with such a value, so a flow misses each change inside.
bool misses(const SchemaChange& change, const ValueRead& read, const PathSteps& steps, bool keeps_all) {
    using enum ValueRead::By;
    if (!shares_way(change.old_path, steps) && !shares_way(change.new_path, steps)) return false;
    if (steps.size() < change.old_path.size()) return read.by == flow && change.kind != PathChangeKind::added;
    // A change at or above the column's own path is reported for the column, whose health reaches its readers.
    if (read.by != column && change.old_path.size() + read.within.size() <= steps.size()) return false;
    switch (change.kind) {
        case PathChangeKind::renamed:
            return false;
        case PathChangeKind::retyped:
            if (read.by != column) return read.by == flow;
            return keeps_all && is_path_of(change, steps) &&
                   !(holds_type(*read.column, change.old_type) && holds_type(*read.column, change.new_type));
        case PathChangeKind::added:
            if (!is_path_of(change, steps) && (change.what.ends_with("[]") || change.what.ends_with("{}")))
                return false;
            return read.by == flow || (read.by == column && read.column->default_sql.empty());
        case PathChangeKind::dropped:
        case PathChangeKind::redefined:
            break;
    }
    return true;
}

}  // namespace

std::string path_of_steps(const PathSteps& steps) {
    std::string text = "$";
    for (const record::PathStep& step : steps)
        text += step.index < 0 ? schemas::member_step(step.name) : concat('[', step.index, ']');
    return text;
}

void add_followed_changes(const record::Schema& schema, const std::vector<SchemaChange>& changes,
                          const ColumnMisfit& blank, std::vector<ColumnMisfit>& misfits) {
    for (const record::Column& column : schema.columns) {
        for (const PathSteps& steps : present_and_wanted_paths(column, misfits)) {
            for (const SchemaChange& change : changes) {
                const bool is_renamed = change.kind == PathChangeKind::renamed;
                if (const auto other = is_renamed ? across_rename(changes, change, steps) : std::nullopt)
                    add_misfit(column, ColumnMisfit::Kind::path, path_of_steps(*other), blank, misfits);
                // Any other stream rejects a value that does not fit.
                if (schema.keeps_all() && !change.new_type.empty() && change.kind != PathChangeKind::redefined &&
                    is_path_of(change, steps))
                    add_misfit(column, ColumnMisfit::Kind::type, change.new_type, blank, misfits);
            }
        }
    }
}

std::vector<std::uint32_t> null_columns_of(const record::Schema& schema, const std::vector<SchemaChange>& changes,
                                           std::vector<std::uint32_t> previous) {
    for (const record::Column& column : schema.columns) {
        const bool is_time =
            column.written_type() == record::ColumnType::timestamp || column.subtype == record::Subtype::date;
        // Windows have used the event time by then, and the column must agree with them.
        if (!is_time || &column - schema.columns.data() == schema.event_time) continue;
        for (const record::ColumnPath& path : column.paths()) {
            for (const SchemaChange& change : changes) {
                if (!is_path_of(change, path.steps)) continue;
                if (change.ends_time || change.new_type.starts_with("TIMESTAMP")) std::erase(previous, column.number);
                if (change.ends_time) previous.push_back(column.number);
            }
        }
    }
    return previous;
}

MissedChange missed_change(const std::vector<SchemaChange>& changes, const std::vector<ValueRead>& reads,
                           bool keeps_all) {
    std::vector<std::vector<PathSteps>> paths;  // by read
    paths.reserve(reads.size());
    for (const ValueRead& read : reads)
        paths.push_back(paths_of_read(read));
    const auto is_read = [&paths](const PathSteps& steps) {
        return std::ranges::any_of(paths, [&steps](const auto& some) { return std::ranges::count(some, steps) > 0; });
    };
    for (const SchemaChange& change : changes) {
        for (std::size_t r = 0; r < reads.size(); ++r) {
            std::vector<PathSteps> others;
            for (const PathSteps& steps : paths[r]) {
                if (misses(change, reads[r], steps, keeps_all)) return {&change, reads[r]};
                if (change.kind != PathChangeKind::renamed) continue;
                if (auto other = across_rename(changes, change, steps)) others.push_back(std::move(*other));
            }
            if (!others.empty() && std::ranges::none_of(others, is_read)) return {&change, reads[r], others.front()};
        }
    }
    return {};
}

}  // namespace weir::apply
