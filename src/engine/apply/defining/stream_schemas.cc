// How the versions of a subject reach the streams that read by it. The entry that changes the subject, or defines the
// stream, also gives the stream its new versions, so no crash or change of leader can come in between. A version
// applies from the stream's end offsets at that entry, and raises the version of the stream's definition as ALTER does.
#include "apply/applier.h"
#include "apply/detail/state.h"
#include "apply/flows/flows.h"
#include "base/format_rules.h"
#include "base/utf8.h"
#include "binder/tokens.h"
#include "definitions/registry.h"
#include "definitions/tables.h"
#include "planner/early_misfits.h"
#include "planner/schema_changes.h"
#include "planner/schema_columns.h"
#include "sql/stream_statements.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>
#include <variant>

namespace weir::apply {
namespace {

// An id is unused between the two entries that register it, so a full registry may have dropped it.
Status check_ids(const log::ObjectPut& put, const std::shared_ptr<const ObjectMap>& objects) {
    if (put.kind != subject_kind_name) return {};
    CatalogObject subject{put.body};
    subject.body.resize(CatalogKind::members_max);
    for (const SubjectVersion& version : Subject::of(&subject).versions)
        if (!objects->contains({schema_kind_name, std::to_string(version.id)}))
            return Error{Errc::conflict, "the schema was dropped concurrently; send the request again"};
    return {};
}

// Returns the subjects of the stream's record types. They decode its records, but add no columns, because the types
// have different fields.
std::vector<std::string> record_subjects(const ObjectMap& objects, const record::Stream& stream, Format in_force) {
    std::vector<std::string> subjects;
    if (in_force < since::record_subjects || !stream.schema.subject.empty()) return subjects;
    const std::string prefix = stream.name + '-';
    for (auto at = objects.lower_bound({subject_kind_name, prefix});
         at != objects.end() && at->first.first == subject_kind_name && at->first.second.starts_with(prefix); ++at)
        if (topic_of_record_subject(at->first.second) == stream.name) subjects.push_back(at->first.second);
    return subjects;
}

// With a field's default as their key or their time, all further events would be duplicates, or late.
bool drops_key_or_time(const record::Schema& schema, const schemas::Resolution& unfilled) {
    std::vector<SchemaChange> drops;
    for (const schemas::PathChange& change : unfilled.changes)
        if (change.kind == schemas::PathChange::Kind::dropped) drops.push_back({change, "", 0, 0});
    const auto is_dropped = [&](int index) {
        if (index < 0) return false;
        const ValueRead read{.column = &schema.columns[static_cast<std::size_t>(index)]};
        return missed_change(drops, {read}, false).change != nullptr;
    };
    return is_dropped(schema.event_time) || is_dropped(schema.event_clock) ||
           std::ranges::any_of(schema.dedup_key, is_dropped);
}

// Brings a stream's binding and its columns up to date with the registry.
struct Rebinding {
    const Definitions& present;
    const record::Stream& stream;
    FindObject find;
    StreamBinding binding;
    sql::CreateStream next;
    ColumnMisfit blank;
    std::vector<std::int64_t> ends = {};
    bool is_upgrade = false;  // to format 7: the versions that it has are resolved, and decode as they did
    std::string clauses = {};
    std::set<std::int32_t> listed = {};

    schemas::Mapping mapping_of(std::int32_t id) const {
        if (const StreamBinding::Version* known = binding.find(id)) return known->mapping;
        return present.format >= since::json_form_mapping ? schemas::Mapping::json_form : schemas::Mapping::first;
    }

    // Returns whether the stream lacked it.
    bool add_version(std::int32_t id) {
        if (!listed.insert(id).second || binding.find(id) != nullptr) return false;
        binding.versions.push_back({id, ends, false, mapping_of(id)});
        return true;
    }

    Result<schemas::TypeGraph> graph_of(const StreamBinding::Version& version) const {
        schemas::Source source = TRY(TRY(StoredSchema::load(find, version.id)).source(find));
        source.mapping = version.mapping;
        source.filled = version.filled;
        const auto schema = schemas::Schema::compile(source);
        return schema ? schema.value()->graph() : schemas::TypeGraph();
    }

    Status resolve(const std::string& subject, const SubjectVersion& version, std::int32_t previous_id) {
        const StreamBinding::Version* const previous = binding.find(previous_id);
        if (previous == nullptr || present.format < since::schema_resolution) return {};
        StreamBinding::Version& bound = *std::ranges::find(binding.versions, version.id, &StreamBinding::Version::id);
        const schemas::TypeGraph before = TRY(graph_of(*previous)), after = TRY(graph_of(bound));
        schemas::Resolution resolution = schemas::resolve(before, after, false);
        if (!is_upgrade && !drops_key_or_time(next.schema, resolution))
            resolution = schemas::resolve(before, after, true);
        const std::int64_t since_ms = is_upgrade ? version.created_at_ms : blank.since_ms;
        std::vector<SchemaChange> changes;
        changes.reserve(resolution.changes.size());
        for (schemas::PathChange& change : resolution.changes)
            changes.push_back({std::move(change), subject, version.version, since_ms});
        if (!is_upgrade) {
            bound.filled = std::move(resolution.filled);
            bound.null_columns = null_columns_of(next.schema, changes, previous->null_columns);
            blank.version = version.version;
            // In another record type, the new name may be that of an unrelated field.
            if (subject == binding.subject) add_followed_changes(next.schema, changes, blank, binding.misfits);
        }
        std::size_t bytes = 0;
        for (SchemaChange& change : changes)
            if (!change.what.empty()) binding.changes.push_back(std::move(change));
        for (const SchemaChange& change : binding.changes)
            bytes += schemas::pattern_text(change.old_path).size() + schemas::pattern_text(change.new_path).size();
        if (binding.changes.size() > schemas::path_changes_max || bytes > schemas::text_bytes_max)
            binding.changes = {{schemas::change_of_everything(), subject, version.version, since_ms}};
        return {};
    }

    Status add_columns(const SubjectVersion& version, const SubjectVersion* previous) {
        const bool follows = present.format >= since::columns_follow_schemas && previous != nullptr;
        if (version.is_deleted || (!stream.schema.keeps_all() && !follows)) return {};
        const auto fields_of = [this](std::int32_t id) {
            return fields_of_version(find, id, mapping_of(id), present.format);
        };
        VersionChange change{version.version, TRY(fields_of(version.id)),
                             follows ? TRY(fields_of(previous->id)) : VersionFields(),
                             present.format >= since::schema_resolution};
        if (is_upgrade)
            std::erase_if(change.fields,
                          [this](const auto& one) { return !is_hidden_field(next.schema, one.field.name); });
        if (stream.schema.keeps_all()) add_field_columns(next, change, clauses);
        if (present.format >= since::schema_resolution) return {};
        add_misfits(next.schema, change, blank, binding.misfits);
        add_member_misfits(present, stream, change, blank.since_ms, binding.misfits);
        return {};
    }

    Status add_own_subject() {
        const Subject subject = Subject::of(TRY(find({subject_kind_name, binding.subject})).get());
        std::set<std::int32_t> known;
        for (const StreamBinding::Version& version : binding.versions)
            known.insert(version.id);
        // The first version of a subject that was deleted or exchanged continues the last one that the stream got.
        const std::int32_t last = is_upgrade || known.empty() ? 0 : binding.versions.back().id;
        const SubjectVersion* previous = nullptr;
        for (const SubjectVersion& version : subject.versions) {
            const bool is_added = add_version(version.id);
            // A schema that is registered again has its old id, and got no columns if it was deleted at the time.
            const bool is_back = &version == subject.latest() && version.id != binding.latest;
            if (!known.contains(version.id) || is_back || is_upgrade) TRY(add_columns(version, previous));
            if (is_added || is_upgrade)
                TRY(resolve(binding.subject, version, previous != nullptr ? previous->id : last));
            previous = &version;
        }
        binding.latest = subject.latest() != nullptr ? subject.latest()->id : 0;
        return {};
    }

    Status add_other_subjects(const std::vector<std::string>& names) {
        const auto known = std::ssize(binding.versions);
        for (const std::string& name : names) {
            std::int32_t previous = 0;
            const Subject subject = Subject::of(TRY(find({subject_kind_name, name})).get());
            for (const SubjectVersion& version : subject.versions) {
                if (add_version(version.id) || is_upgrade) TRY(resolve(name, version, previous));
                previous = version.id;
            }
        }
        std::ranges::sort(binding.versions.begin() + known, binding.versions.end(), {}, &StreamBinding::Version::id);
        return {};
    }

    void retire_unlisted() {
        for (StreamBinding::Version& version : binding.versions)
            version.is_retired = !listed.contains(version.id);
        // No stored event can need a version that came and went while the stream got none.
        if (present.format >= since::unused_versions_dropped)
            std::erase_if(binding.versions, [this](const auto& one) { return one.is_retired && one.from == ends; });
    }
};

}  // namespace

Status Applier::put_in_registry(const log::ObjectPut& put, std::int64_t append_ms) {
    const ObjectName name{put.kind, put.name};
    const auto present = TRY(find_in(objects_.snapshot())(name));
    if (put.body.empty() || put.body[0] != (present ? present->body[0] : ""))
        return make_error(Errc::conflict, "the ", put.kind, " was changed concurrently; send the request again");
    log::ObjectPut next = put;
    next.body[0] = std::to_string(applied().value);
    const bool is_empty =
        std::all_of(put.body.begin() + 1, put.body.end(), [](const auto& text) { return text.empty(); });
    if (is_empty && present == nullptr) return {};
    TRY(check_ids(put, objects_.snapshot()));
    auto changed = is_empty ? objects_.drop({put.kind, put.name}) : objects_.put(next, append_ms);
    if (!changed && changed.error().code == Errc::too_large && put.kind == schema_kind_name) {
        for (const std::int32_t id : unused_schemas(*objects_.snapshot()))
            TRY(change_objects(objects_.drop({put.kind, std::to_string(id)})));
        changed = objects_.put(next, append_ms);
    }
    TRY(change_objects(std::move(changed)));
    if (put.kind != subject_kind_name) return {};
    const std::string_view topic = format() >= since::record_subjects ? topic_of_record_subject(put.name) : "";
    for (auto& [id, stream] : streams_) {
        const record::Stream& def = *stream->def;
        if (subject_of(def.name, def.schema) == put.name || def.name == topic) TRY(bind_schemas(*stream, append_ms));
    }
    return {};
}

Status Applier::bind_schemas(Stream& stream, std::int64_t append_ms, std::vector<std::string> other_subjects,
                             bool is_upgrade) {
    const record::StreamPtr def = stream.def;
    if (def->id.is_null() || def->is_derived || def->is_table() || is_restoring(def->name)) return {};
    const StreamBinding before = StreamBinding::of(objects_.all(), def->id);
    std::ranges::move(record_subjects(objects_.all(), *def, format()), std::back_inserter(other_subjects));
    const std::string subject = subject_of(def->name, def->schema);
    const bool is_unbound = before.subject.empty() && def->schema.subject.empty();
    if (is_unbound && other_subjects.empty() && !objects_.all().contains({subject_kind_name, subject})) return {};
    auto parsed = sql::parse_as<sql::CreateStream>(def->statement);
    if (!parsed) return {};

    Rebinding change{present_,
                     *def,
                     find_in(objects_.snapshot()),
                     before,
                     std::move(parsed).value(),
                     {.since_ms = append_ms, .events = stream.events_ever()}};
    StreamBinding& binding = change.binding;
    binding.subject = subject;
    change.is_upgrade = is_upgrade;
    for (const auto& partition : stream.partitions)
        change.ends.push_back(partition->end_offset());
    while (!change.ends.empty() && change.ends.back() == 0)
        change.ends.pop_back();
    if (is_upgrade)
        std::erase_if(binding.misfits, [](const auto& one) { return one.kind == ColumnMisfit::Kind::member; });
    TRY(change.add_own_subject());
    TRY(change.add_other_subjects(other_subjects));
    if (is_unbound && change.listed.empty()) return {};
    change.retire_unlisted();
    const std::string& clauses = change.clauses;
    if (before.body() == binding.body() && clauses.empty()) return flows_->follow_schema(stream, append_ms);
    TRY(change_objects(objects_.put(binding.put(def->id), append_ms)));

    log::DefineStream define{def->id, def->version + 1, def->name, def->statement};
    if (!clauses.empty()) {
        log::DefineStream wider = define;
        wider.statement = sql::definition(std::move(change.next));
        wider.author.text = cut_utf8(concat("ALTER STREAM ", sql::quoted_if_needed(def->name), clauses,
                                            " -- fields of subject ", binding.subject),
                                     log::Author::text_bytes_max);
        // A new column can make a name in a join ambiguous. The stream must get its versions all the same.
        Status widened = alter_stream(stream, wider);
        if (widened) return flows_->follow_schema(stream, append_ms);
        if (stream.def != def) return widened;
        define.author.text = cut_utf8(
            concat("-- the new fields of subject ", binding.subject, " got no columns: ", widened.error().detail),
            log::Author::text_bytes_max);
    }
    TRY(alter_stream(stream, define));
    return flows_->follow_schema(stream, append_ms);
}

}  // namespace weir::apply
