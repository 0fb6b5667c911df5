// How the versions of a subject reach the streams that read by it. The entry that changes the subject, or defines the
// stream, also gives the stream its new versions, so no crash or change of leader can come in between. A version
// applies from the stream's end offsets at that entry, and raises the version of the stream's definition as ALTER does.
#include "apply/applier.h"
#include "apply/detail/state.h"
#include "apply/flows/flows.h"
#include "apply/registry.h"
#include "apply/schema_columns.h"
#include "apply/tables.h"
#include "base/utf8.h"
#include "sql/stream_statements.h"
#include "sql/tokens.h"

#include <algorithm>
#include <map>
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

// Returns the ids in the subjects of the stream's record types. They decode its records, but add no columns, because
// the types have different fields.
std::set<std::int32_t> record_schema_ids(const ObjectMap& objects, const record::Stream& stream, Format in_force) {
    std::set<std::int32_t> ids;
    if (in_force < Format::v6 || !stream.schema.subject.empty()) return ids;
    const std::string prefix = stream.name + '-';
    for (auto at = objects.lower_bound({subject_kind_name, prefix});
         at != objects.end() && at->first.first == subject_kind_name && at->first.second.starts_with(prefix); ++at) {
        if (topic_of_record_subject(at->first.second) != stream.name) continue;
        for (const SubjectVersion& version : Subject::of(at->second.get()).versions)
            ids.insert(version.id);
    }
    return ids;
}

}  // namespace

Status Applier::put_in_registry(const log::ObjectPut& put, std::int64_t append_ms) {
    const ObjectName name{put.kind, put.name};
    const auto present = TRY(find_in(objects_.snapshot())(name));
    if (put.body.empty() || put.body[0] != (present ? present->body[0] : ""))
        return make_error(Errc::conflict, "the ", put.kind, " was changed concurrently; send the request again");
    log::ObjectPut next = put;
    next.body[0] = std::to_string(applied_.value);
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
    const std::string_view topic = format() >= Format::v6 ? topic_of_record_subject(put.name) : "";
    for (auto& [id, stream] : streams_) {
        const record::Stream& def = *stream->def;
        if (subject_of(def.name, def.schema) == put.name || def.name == topic) TRY(bind_schemas(*stream, append_ms));
    }
    return {};
}

Status Applier::bind_schemas(Stream& stream, std::int64_t append_ms) {
    const record::StreamPtr def = stream.def;
    if (def->id.is_null() || def->is_derived || def->is_table() || is_restoring(def->name)) return {};
    const FindObject find = find_in(objects_.snapshot());
    const ObjectName name = StreamBinding::name_of(def->id);
    const auto before = TRY(find(name));
    StreamBinding binding = StreamBinding::of(before.get());
    binding.subject = subject_of(def->name, def->schema);
    const Subject subject = Subject::of(TRY(find({subject_kind_name, binding.subject})).get());
    const std::set<std::int32_t> of_records = record_schema_ids(*objects_.snapshot(), *def, format());
    if (before == nullptr && subject.versions.empty() && of_records.empty() && def->schema.subject.empty()) return {};
    const auto parsed = sql::parse_as<sql::CreateStream>(def->statement);
    if (!parsed) return {};

    sql::CreateStream next = parsed.value();
    std::string clauses;
    std::vector<std::int64_t> ends;
    ends.reserve(stream.partitions.size());
    for (const auto& partition : stream.partitions)
        ends.push_back(partition->end_offset());
    while (!ends.empty() && ends.back() == 0)
        ends.pop_back();
    const auto newest = present_.format >= Format::v4 ? schemas::Mapping::json_form : schemas::Mapping::first;
    std::map<std::int32_t, schemas::Mapping> known;
    std::set<std::int32_t> listed;
    for (const StreamBinding::Version& version : binding.versions)
        known[version.id] = version.mapping;
    for (const SubjectVersion& version : subject.versions) {
        const bool is_new = !known.contains(version.id);
        if (listed.insert(version.id).second && is_new) binding.versions.push_back({version.id, ends, false, newest});
        // A schema that is registered again has its old id, and got no columns if it was deleted at the time.
        const bool is_back = &version == subject.latest() && version.id != binding.latest;
        const SubjectVersion* const previous = &version == subject.versions.data() ? nullptr : &version - 1;
        const bool follows = format() >= Format::v6 && previous != nullptr;
        if (version.is_deleted || (!def->schema.keeps_all() && !follows) || (!is_new && !is_back)) continue;
        const auto fields_of = [&](std::int32_t id) {
            return fields_of_version(find, id, known.contains(id) ? known.at(id) : newest, format());
        };
        const VersionChange change{version.version, TRY(fields_of(version.id)),
                                   follows ? TRY(fields_of(previous->id)) : VersionFields()};
        if (def->schema.keeps_all()) add_field_columns(next, change, clauses);
        add_misfits(next.schema, change, {.since_ms = append_ms, .events = stream.events_ever()}, binding.misfits);
        add_member_misfits(present_, *def, change, append_ms, binding.misfits);
    }
    for (const std::int32_t id : of_records)
        if (listed.insert(id).second && !known.contains(id)) binding.versions.push_back({id, ends, false, newest});
    for (StreamBinding::Version& version : binding.versions)
        version.is_retired = !listed.contains(version.id);
    // No stored event can need a version that came and went while the stream got none.
    if (format() >= Format::v4)
        std::erase_if(binding.versions, [&ends](const auto& one) { return one.is_retired && one.from == ends; });
    binding.latest = subject.latest() != nullptr ? subject.latest()->id : 0;
    if (before != nullptr && StreamBinding::of(before.get()).body() == binding.body())
        return flows_->follow_schema(stream, append_ms);
    TRY(change_objects(objects_.put({name.first, name.second, binding.body()}, append_ms)));

    log::DefineStream define{def->id, def->version + 1, def->name, def->statement};
    if (!clauses.empty()) {
        log::DefineStream wider = define;
        wider.statement = sql::definition(std::move(next));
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
