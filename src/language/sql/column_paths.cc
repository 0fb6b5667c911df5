#include "sql/column_paths.h"

#include "base/check.h"
#include "binder/tokens.h"
#include "record/text_pattern.h"
#include "sql/parse/parsers.h"

#include <algorithm>
#include <utility>

namespace weir::sql {
namespace {

// Whether `to` comes from set_later_paths() of `from`.
bool has_later_paths(const record::Column& from, const record::Column& to) {
    return !to.earlier_paths.empty() && to.earlier_paths.back().paths == from.paths() && to.paths() != from.paths();
}

bool reads_in_all_events(const record::Column& column, const record::ColumnPath& path) {
    const auto has_it = [&path](const record::EarlierPaths& one) { return std::ranges::count(one.paths, path) > 0; };
    return column.has_path(path.steps) && std::ranges::all_of(column.earlier_paths, has_it);
}

}  // namespace

std::string source_text(const record::Column& column) {
    if (column.source != record::ColumnSource::value) return column.path_text;
    std::string text = quote_string(column.path_text);
    for (const record::ColumnPath& path : column.further_paths)
        text += " OR " + quote_string(path.text);
    return text;
}

std::string log_role_text(const record::Column& column) {
    if (column.log_role == record::LogRole::none) return {};
    if (column.log_role == record::LogRole::message) return " LOG MESSAGE";
    return column.level_scale.empty() ? " LOG LEVEL" : " LOG LEVEL SCALE " + quote_string(column.level_scale);
}

std::string match_sql(const record::Column& column, const std::string& member) {
    if (column.match->pattern == nullptr)
        return concat("weir_pair(", member, ", ", quote_string(column.match->pair), ")");
    return concat("regexp_extract(CAST(", member, " AS TEXT), ", quote_string(column.match->pattern->expression()),
                  ", 1)");
}

record::ColumnPath member_path(const std::string& name) {
    record::Column column = member_column(name, std::nullopt);
    return {std::move(column.path), std::move(column.path_text)};
}

bool paths_overlap(const std::vector<record::PathStep>& a, const std::vector<record::PathStep>& b) {
    const auto [in_a, in_b] = std::ranges::mismatch(a, b);
    return in_a == a.end() || in_b == b.end();
}

std::string further_path_fault(const record::Column& column, const record::ColumnPath& path,
                               const std::vector<record::Mask>& masks) {
    if (column.source != record::ColumnSource::value) return "it is FROM " + column.path_text;
    for (const record::ColumnPath& own : column.paths()) {
        if (own == path) return "it has that path already";
        if (paths_overlap(own.steps, path.steps) && (!path.steps.empty() || column.type == record::ColumnType::json))
            return concat("it reads ", own.text, ", and one of the two contains the other");
    }
    if (1 + column.further_paths.size() >= column_paths_max)
        return concat("a column has at most ", column_paths_max, " paths");
    if (!path.steps.empty() && has_other_mask(masks, path, column))
        return "that path has a MASK that the column does not have";
    return {};
}

Status add_path(record::Column& column, const record::ColumnPath& path, const std::vector<record::Mask>& masks) {
    const auto extend = [&](record::Column& own) -> Status {
        if (own.has_path(path.steps)) return {};
        if (const std::string fault = further_path_fault(own, path, masks); !fault.empty())
            return make_error(Errc::conflict, "column ", own.name, " cannot also read ", path.text, ", because ",
                              fault);
        own.further_paths.push_back(path);
        return {};
    };
    for (record::EarlierPaths& earlier : column.earlier_paths) {
        record::Column then = column;
        set_later_paths(then, earlier.paths.empty() ? std::vector{path} : earlier.paths);
        TRY(extend(then));
        earlier.paths = then.paths();
    }
    return extend(column);
}

void set_later_paths(record::Column& column, std::vector<record::ColumnPath> paths) {
    CHECK(column.source == record::ColumnSource::value);
    CHECK(!paths.empty());
    column.earlier_paths.push_back({column.paths()});
    column.path = std::move(paths.front().steps);
    column.path_text = std::move(paths.front().text);
    column.further_paths.assign(paths.begin() + 1, paths.end());
}

bool keeps_paths(const record::Column& from, const record::Column& to) {
    if (from.source != to.source || from.header != to.header) return false;
    if (has_later_paths(from, to)) return true;
    if (to.earlier_paths.empty() && !from.earlier_paths.empty()) return false;  // SET FROM
    return from.path == to.path &&
           std::ranges::mismatch(from.further_paths, to.further_paths).in1 == from.further_paths.end();
}

bool gains_paths(const record::Column& from, const record::Column& to) {
    return (to.further_paths.size() > from.further_paths.size() || to.earlier_paths != from.earlier_paths) &&
           keeps_paths(from, to);
}

bool adopt_paths(record::Column& wanted, const record::Column& stored) {
    if (wanted.source != stored.source || wanted.header != stored.header) return false;
    if (wanted.source != record::ColumnSource::value) return true;
    const std::vector<record::ColumnPath> listed = wanted.paths(), had = stored.paths();
    auto next = listed.begin();
    for (const record::ColumnPath& path : had)
        if (next != listed.end() && *next == path) ++next;
    const auto is_stored = [&stored](const record::ColumnPath& path) { return stored.has_path(path.steps); };
    if (next == listed.begin() || std::any_of(next, listed.end(), is_stored)) return false;
    if (wanted.path != stored.path) wanted.path_text = stored.path_text;
    wanted.path = stored.path;
    wanted.further_paths = stored.further_paths;
    wanted.further_paths.insert(wanted.further_paths.end(), next, listed.end());
    return true;
}

// A copy has the first columns of its source in their order, because a column that it copies cannot be dropped.
Result<bool> copy_gained_paths(CreateStream& copy, const record::Schema& before, const record::Schema& after) {
    bool has_gained = false;
    for (std::size_t c = 0; c < std::min(before.columns.size(), copy.schema.columns.size()); ++c) {
        const record::Column& old = before.columns[c];
        record::Column& own = copy.schema.columns[c];
        const int index = after.numbered(old.number);
        if (index < 0 || own.path != old.path) continue;
        const record::Column& now = after.columns[static_cast<std::size_t>(index)];
        if (!gains_paths(old, now)) continue;
        const record::Column had = own;
        if (has_later_paths(old, now)) set_later_paths(own, now.paths());
        for (const record::ColumnPath& path : now.further_paths)
            if (reads_in_all_events(now, path)) TRY(add_path(own, path, {}));
        has_gained = has_gained || gains_paths(had, own);
    }
    if (has_gained) ++copy.schema.revision;
    return has_gained;
}

}  // namespace weir::sql
