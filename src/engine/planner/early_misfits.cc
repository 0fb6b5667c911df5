#include "planner/early_misfits.h"

#include "base/format_rules.h"
#include "definitions/stored_stream.h"
#include "planner/schema_changes.h"
#include "sql/column_paths.h"
#include "sql/member_reads.h"
#include "sql/row_plan.h"

#include <algorithm>
#include <set>
#include <utility>

namespace weir::apply {
namespace {

using schemas::TypeGraph;

// What the next name of a path can mean.
struct NameChoices {
    std::vector<const TypeGraph::Member*> members;
    const TypeGraph::Node* map = nullptr;
    bool has_numbers = true;  // each of several messages at the top of a record numbers its own fields

    const TypeGraph::Member* named(const std::string& name) const {
        const auto found = std::ranges::find(members, name, &TypeGraph::Member::name);
        return found == members.end() ? nullptr : *found;
    }
};

NameChoices name_choices(const TypeGraph& names, std::size_t type) {
    NameChoices choices;
    choices.has_numbers = type != names.root || names.nodes[type].parts.size() < 2;
    std::vector<std::size_t> open{type};
    std::set<std::size_t> seen{type};
    for (std::size_t at = 0; at < open.size(); ++at) {
        const TypeGraph::Node& shape = names.nodes[open[at]];
        for (const TypeGraph::Member& member : shape.members)
            choices.members.push_back(&member);
        if (shape.kind == TypeGraph::Kind::map) choices.map = &shape;
        for (const std::size_t part : shape.parts)
            if (shape.kind != TypeGraph::Kind::map && seen.insert(part).second) open.push_back(part);
    }
    return choices;
}

const TypeGraph::Member* successor_of(const TypeGraph::Member& old, const NameChoices& before,
                                      const NameChoices& after) {
    if (const TypeGraph::Member* same = after.named(old.name)) return same;
    for (const TypeGraph::Member* now : after.members) {
        const bool continues =
            std::ranges::count(now->aliases, old.name) > 0 ||
            (before.has_numbers && after.has_numbers && old.number != 0 && old.number == now->number);
        if (continues && before.named(now->name) == nullptr) return now;
    }
    return nullptr;
}

// Returns the path in `after` of the value that has the path `steps` in `before`.
std::vector<record::PathStep> renamed_path(const TypeGraph& before, const TypeGraph& after,
                                           std::vector<record::PathStep> steps) {
    std::size_t old_type = before.root, new_type = after.root;
    for (record::PathStep& step : steps) {
        if (step.index != -1) continue;
        const NameChoices earlier = name_choices(before, old_type), later = name_choices(after, new_type);
        const TypeGraph::Member* old = earlier.named(step.name);
        const TypeGraph::Member* now = old == nullptr ? nullptr : successor_of(*old, earlier, later);
        if (now != nullptr) {
            step.name = now->name;
            old_type = old->type;
            new_type = now->type;
        } else if (old == nullptr && earlier.map != nullptr && later.map != nullptr) {
            old_type = earlier.map->parts.front();
            new_type = later.map->parts.front();
        } else {
            break;
        }
    }
    return steps;
}

// Returns the new paths that a column needs because it reads a nested value, and a field on the way was renamed.
std::vector<std::string> renamed_nested_paths(const record::Column& column, const VersionChange& change,
                                              const std::vector<ColumnMisfit>& misfits) {
    if (change.previous.empty() || change.fields.empty() || column.source != record::ColumnSource::value) return {};
    std::vector<std::string> paths;
    for (const std::vector<record::PathStep>& steps : present_and_wanted_paths(column, misfits)) {
        if (steps.size() < 2) continue;
        const auto renamed = renamed_path(*change.previous.front().graph, *change.fields.front().graph, steps);
        if (renamed != steps) paths.push_back(path_of_steps(renamed));
    }
    return paths;
}

std::vector<sql::MemberRead> member_reads_of(const Definitions& present, const ViewDefinition& flow) {
    const sql::FindStream find = [&present](std::string_view name) { return present.source(name); };
    if (flow.kind == FlowKind::view) {
        Result<sql::CreateView> view = sql::stored_view(flow.statement);
        return view ? sql::member_reads(std::move(view).value(), find) : std::vector<sql::MemberRead>();
    }
    const Result<sql::CreateStream> create = stored_stream(flow.name, flow.statement);
    if (!create || !create.value().query) return {};
    return sql::member_reads(*create.value().query, find);
}

// Returns the read that gets the same member of `column` in the new version.
sql::MemberRead renamed_read(const record::Column& column, const VersionChange& change, sql::MemberRead read) {
    for (const record::ColumnPath& path : column.paths()) {
        std::vector<record::PathStep> steps = path.steps;
        steps.insert(steps.end(), read.steps.begin(), read.steps.end());
        steps = renamed_path(*change.previous.front().graph, *change.fields.front().graph, std::move(steps));
        steps.erase(steps.begin(), steps.begin() + std::ssize(path.steps));
        if (steps == read.steps) continue;
        read.steps = std::move(steps);
        break;
    }
    return read;
}

}  // namespace

void add_misfits(const record::Schema& schema, const VersionChange& change, const ColumnMisfit& blank,
                 std::vector<ColumnMisfit>& misfits) {
    const auto add = [&](const record::Column& column, ColumnMisfit::Kind kind, const std::string& wanted) {
        ColumnMisfit of_version = blank;
        of_version.version = change.version;
        add_misfit(column, kind, wanted, of_version, misfits);
    };
    // A stream that gets several versions at once has not yet followed the earlier ones.
    const auto has_or_wants = [&misfits](const record::Column& column, const std::string& name) {
        return column.has_path(steps_of_field(name)) || std::ranges::any_of(misfits, [&](const ColumnMisfit& one) {
                   return one.column == column.number && one.state != ColumnMisfit::State::mended &&
                          one.wanted == path_of_field(name);
               });
    };
    for (const record::Column& column : schema.columns)
        for (const std::string& path : renamed_nested_paths(column, change, misfits))
            add(column, ColumnMisfit::Kind::path, path);
    for (const TypedField& now : change.previous.empty() ? VersionFields() : change.fields) {
        const TypedField* const renamed = renamed_from(now, change);
        const TypedField* const old = renamed != nullptr ? renamed : find_field(change.previous, now.field.name);
        for (const record::Column& column : schema.columns) {
            const bool follows_name = renamed != nullptr && has_or_wants(column, renamed->field.name);
            if (column.path == steps_of_field(now.field.name) && column.paths().size() == sql::column_paths_max)
                for (const record::ColumnPath& path : earlier_paths(schema, now, change))
                    add(column, ColumnMisfit::Kind::path, path.text);
            if (follows_name) add(column, ColumnMisfit::Kind::path, path_of_field(now.field.name));
            if (schema.keeps_all() && (follows_name || column.has_path(steps_of_field(now.field.name))) &&
                (old == nullptr || old->type != now.type))
                add(column, ColumnMisfit::Kind::type, now.type);
        }
    }
}

void add_member_misfits(const Definitions& present, const record::Stream& stream, const VersionChange& change,
                        std::int64_t since_ms, std::vector<ColumnMisfit>& misfits) {
    if (change.previous.empty() || change.fields.empty()) return;
    for (const auto& named : present.views) {
        const ViewDefinition& flow = *named.value;
        const auto is_known = [&flow](const ColumnMisfit& one) {
            return one.kind == ColumnMisfit::Kind::member && std::ranges::count(one.flows, flow.id) > 0;
        };
        if (std::ranges::count(flow.sources, stream.id) == 0 || std::ranges::any_of(misfits, is_known)) continue;
        const std::vector<sql::MemberRead> reads = member_reads_of(present, flow);
        for (const sql::MemberRead& read : reads) {
            const int index = read.table == stream.name ? stream.schema.column(read.column) : -1;
            if (index < 0) continue;
            const record::Column& column = stream.schema.columns[static_cast<std::size_t>(index)];
            if (column.source != record::ColumnSource::value) continue;
            const sql::MemberRead renamed = renamed_read(column, change, read);
            if (std::ranges::count(reads, renamed) > 0) continue;
            misfits.push_back({.column = column.number,
                               .version = change.version,
                               .kind = ColumnMisfit::Kind::member,
                               .state = ColumnMisfit::State::mended,
                               .since_ms = since_ms,
                               .wanted = path_of_steps(renamed.steps),
                               .obstacle = path_of_steps(read.steps),
                               .flows = {flow.id}});
            break;
        }
    }
}

Status note_earlier_misfits(const Definitions& present, const std::shared_ptr<const ObjectMap>& objects,
                            const std::function<Status(const log::ObjectPut&)>& put) {
    const FindObject find = find_in(objects);
    for (const auto& named : present.streams) {
        const record::Stream& stream = *named.value;
        const ObjectName name = StreamBinding::name_of(stream.id);
        const auto object = TRY(find(name));
        StreamBinding binding = StreamBinding::of(object.get());
        if (binding.versions.size() < 2) continue;
        const ColumnMisfit blank{.state = ColumnMisfit::State::blocked,
                                 .since_ms = object->updated_at_ms,
                                 .obstacle = "the schema was registered before the upgrade"};
        VersionChange change;
        for (const SubjectVersion& version :
             Subject::of(TRY(find({subject_kind_name, binding.subject})).get()).versions) {
            const auto bound = std::ranges::find(binding.versions, version.id, &StreamBinding::Version::id);
            if (bound == binding.versions.end()) continue;
            change = {version.version,
                      TRY(fields_of_version(find, version.id, bound->mapping, since::columns_follow_schemas)),
                      std::move(change.fields)};
            add_misfits(stream.schema, change, blank, binding.misfits);
        }
        if (!binding.misfits.empty()) TRY(put({name.first, name.second, binding.body()}));
    }
    return {};
}

}  // namespace weir::apply
