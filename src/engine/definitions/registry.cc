// Lists are members of the objects, as JSON arrays of arrays:
//   versions                [[version, id, created_at, deleted, owner if it has one], ...]
//   references, imports     [[name, subject, version, id], ...]
//   ids                     [[id, retired, offset of partition 0, ...], ...]
//   changes                 [[subject, version, since, kind, old type, new type, what, old step, new step, ...], ...]
//   undecoded               [[end of partition 0, ...], [id, invalid, records, since], ...]
//   adjustments             [[id, record, name, default] for a filled field, or [id, number] for a NULL column, ...]
#include "definitions/registry.h"

#include "base/limits.h"
#include "base/number_text.h"
#include "definitions/kinds/kinds.h"
#include "record/json_string.h"
#include "schemas/json_tree.h"
#include "schemas/stream_schemas.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

namespace weir::apply {
namespace {

// Of a stream's binding.
constexpr std::size_t misfits_member = 3, changes_member = 4, undecoded_member = 5, adjustments_member = 6;

using ListRow = std::vector<std::string>;

std::vector<ListRow> read_list(const std::string& json, std::size_t columns_min) {
    std::vector<ListRow> rows;
    if (json.empty()) return rows;
    schemas::JsonTree tree;
    const auto list = tree.parse(json);
    if (!list) return rows;
    for (const schemas::JsonNode& item : *list.value()) {
        ListRow& row = rows.emplace_back();
        for (const schemas::JsonNode& cell : item)
            row.emplace_back(cell.text);
        row.resize(std::max(row.size(), columns_min));
    }
    return rows;
}

void append_list_row(std::string& list, const std::string& cells) {
    if (!list.empty()) list.pop_back();
    list += (list.empty() ? "[[" : ",[") + cells + "]]";
}

std::vector<SchemaReference> read_references(const std::string& json) {
    std::vector<SchemaReference> references;
    for (const ListRow& row : read_list(json, 4))
        references.push_back(
            {row[0], row[1], leading_number<std::int32_t>(row[2]), leading_number<std::int32_t>(row[3])});
    return references;
}

std::string references_text(const std::vector<SchemaReference>& references) {
    std::string list;
    for (const SchemaReference& reference : references) {
        std::string cells;
        record::append_json_string(reference.name, cells);
        record::append_json_string(reference.subject, cells += ',');
        append_list_row(list, concat(cells, ",", reference.version, ",", reference.id));
    }
    return list;
}

std::vector<ListRow> rows_of_member(const CatalogObject& object, std::size_t member, std::size_t columns_min) {
    return member < object.body.size() ? read_list(object.body[member], columns_min) : std::vector<ListRow>();
}

void read_resolved_members(const CatalogObject& object, StreamBinding& binding) {
    constexpr std::size_t change_cells = 7;
    for (const ListRow& row : rows_of_member(object, changes_member, change_cells)) {
        const auto kind = static_cast<schemas::PathChange::Kind>(leading_number<int>(row[3]));
        SchemaChange change{{kind, {}, {}, row[4], row[5], row[6]},
                            row[0],
                            leading_number<std::int32_t>(row[1]),
                            leading_number<std::int64_t>(row[2])};
        for (std::size_t i = change_cells; i + 1 < row.size(); i += 2) {
            change.old_path.push_back(row[i]);
            change.new_path.push_back(row[i + 1]);
        }
        binding.changes.push_back(std::move(change));
    }
    const std::vector<ListRow> undecoded = rows_of_member(object, undecoded_member, 0);
    for (const ListRow& row : undecoded) {
        if (&row == undecoded.data())
            for (const std::string& end : row)
                binding.undecoded_ends.push_back(leading_number<std::int64_t>(end));
        else if (row.size() == 4)
            binding.undecoded.push_back({leading_number<std::int32_t>(row[0]), row[1] == "1",
                                         leading_number<std::int64_t>(row[2]), leading_number<std::int64_t>(row[3])});
    }
    auto version = binding.versions.begin();
    for (const ListRow& row : rows_of_member(object, adjustments_member, 4)) {
        version = std::ranges::find(version, binding.versions.end(), leading_number<std::int32_t>(row[0]),
                                    &StreamBinding::Version::id);
        if (version == binding.versions.end()) break;
        if (row[2].empty())
            version->null_columns.push_back(leading_number<std::uint32_t>(row[1]));
        else
            version->filled.push_back({leading_number<std::size_t>(row[1]), row[2], row[3]});
    }
}

void write_resolved_members(const StreamBinding& binding, ObjectBody& members) {
    const auto cell = [](std::string_view text) {
        std::string json;
        record::append_json_string(text, json);
        return json;
    };
    for (const SchemaChange& change : binding.changes) {
        std::string cells =
            concat(cell(change.subject), ",", change.version, ",", change.since_ms, ",", static_cast<int>(change.kind),
                   ",", cell(change.old_type), ",", cell(change.new_type), ",", cell(change.what));
        for (std::size_t s = 0; s < change.old_path.size(); ++s)
            append_all(cells, ",", cell(change.old_path[s]), ",", cell(change.new_path[s]));
        append_list_row(members[changes_member], cells);
    }
    std::string ends;
    for (const std::int64_t end : binding.undecoded_ends)
        append_all(ends, ends.empty() ? "" : ",", end);
    if (!binding.undecoded.empty()) append_list_row(members[undecoded_member], ends);
    for (const Undecoded& one : binding.undecoded)
        append_list_row(members[undecoded_member],
                        concat(one.id, one.is_invalid ? ",1," : ",0,", one.records, ",", one.since_ms));
    for (const StreamBinding::Version& version : binding.versions) {
        for (const schemas::FilledField& field : version.filled)
            append_list_row(members[adjustments_member],
                            concat(version.id, ",", field.record, ",", cell(field.name), ",", cell(field.json)));
        for (const std::uint32_t column : version.null_columns)
            append_list_row(members[adjustments_member], concat(version.id, ",", column));
    }
}

CatalogKind::Member registry_member(const char* name, std::size_t bytes_max = 256 * limits::kib) {
    return {.name = name, .bytes_max = bytes_max};
}

}  // namespace

CatalogKinds registry_kinds() {
    return {{.name = schema_kind_name,
             .noun = "schema",
             .nouns = "schemas",
             .members = {registry_member("revision"), registry_member("type"),
                         registry_member("schema", schemas::text_bytes_max), registry_member("references"),
                         registry_member("imports"), registry_member("digest")},
             .count_max = registry_versions_max,
             .bytes_max = 16 * limits::mib},
            {.name = subject_kind_name,
             .noun = "subject",
             .nouns = "subjects",
             .members = {registry_member("revision"), registry_member("versions"), registry_member("compatibility"),
                         registry_member("mode")},
             .count_max = registry_versions_max,
             .bytes_max = 16 * limits::mib},
            // Bounded by the ids and the partitions that there are.
            {.name = stream_schemas_kind_name,
             .noun = "stream with schemas",
             .nouns = "streams with schemas",
             .members = {registry_member("subject"),
                         registry_member("latest"),
                         registry_member("ids"),
                         {.name = "misfits", .bytes_max = SIZE_MAX, .is_appended = true},
                         {.name = "changes", .bytes_max = SIZE_MAX, .is_appended = true},
                         {.name = "undecoded", .bytes_max = SIZE_MAX, .is_appended = true},
                         {.name = "adjustments", .bytes_max = SIZE_MAX, .is_appended = true}},
             .count_max = limits::streams_max,
             .bytes_max = SIZE_MAX}};
}

FindObject find_in(std::shared_ptr<const ObjectMap> objects) {
    return [all = std::move(objects)](const ObjectName& name) {
        const auto at = all->find(name);
        return at == all->end() ? nullptr : at->second;
    };
}

FindObject find_in(store::Database& view_db) {
    return [&view_db](const ObjectName& name) -> Result<std::shared_ptr<const CatalogObject>> {
        const auto select = view_db.prepare(select_object_members);
        if (!select && select.error().code != Errc::invalid_argument) return select.error();
        if (!select) return std::shared_ptr<const CatalogObject>();  // the file is older than the table
        store::Statement& rows = *select.value();
        rows.bind(1, store::Value::of(std::string_view(name.first)));
        rows.bind(2, store::Value::of(std::string_view(name.second)));
        if (!TRY(rows.step())) return std::shared_ptr<const CatalogObject>();
        std::vector<store::Value> row(CatalogKind::members_max);
        for (std::size_t i = 0; i < row.size(); ++i)
            row[i] = rows.column(static_cast<int>(i));
        return object_of_members(row);
    };
}

std::shared_ptr<const CatalogObject> object_of_members(const std::vector<store::Value>& row) {
    auto object = std::make_shared<CatalogObject>();
    for (const store::Value& value : row)
        object->body.emplace_back(value.text);
    return object;
}

Subject Subject::of(const CatalogObject* object) {
    if (object == nullptr) return {};
    Subject subject{object->body[0], {}, object->body[2], object->body[3]};
    for (const ListRow& row : read_list(object->body[1], 5)) {
        subject.versions.push_back({leading_number<std::int32_t>(row[0]), leading_number<std::int32_t>(row[1]),
                                    leading_number<std::int64_t>(row[2]), row[3] == "1", row[4]});
    }
    return subject;
}

// A record's name has no hyphen. Its package or its capital letter tells it from `value`, `key` and `eu`.
std::string_view topic_of_record_subject(std::string_view subject) {
    const std::size_t hyphen = subject.rfind('-');
    if (hyphen == std::string_view::npos) return {};
    const auto is_mark = [](char c) { return c == '.' || (c >= 'A' && c <= 'Z'); };
    return std::ranges::any_of(subject.substr(hyphen), is_mark) ? subject.substr(0, hyphen) : std::string_view();
}

bool has_subject(const sql::StreamScope& scope, std::string_view subject) {
    const std::string_view topic = topic_of_record_subject(subject);
    return scope.has(stream_of_subject(subject)) || (!topic.empty() && scope.has(topic));
}

ObjectBody Subject::body() const {
    std::string list;
    for (const SubjectVersion& one : versions) {
        std::string cells = concat(one.version, ",", one.id, ",", one.created_at_ms, one.is_deleted ? ",1" : ",0");
        if (!one.owner.empty()) record::append_json_string(one.owner, cells += ',');
        append_list_row(list, cells);
    }
    return {revision, list, compatibility, mode};
}

// Each row begins with a bracket, and so does the list. Only an owner, which is in quotes, could have another.
std::size_t Subject::count_versions(const CatalogObject& object) {
    const std::string& list = object.body[1];
    const auto brackets = static_cast<std::size_t>(std::ranges::count(list, '['));
    if (brackets <= 2) return brackets / 2;
    return list.find('"') == std::string::npos ? brackets - 1 : of(&object).versions.size();
}

const SubjectVersion* Subject::latest() const {
    const auto at = std::find_if(versions.rbegin(), versions.rend(), [](const auto& one) { return !one.is_deleted; });
    return at == versions.rend() ? nullptr : &*at;
}

Result<StoredSchema> StoredSchema::load(const FindObject& find, std::int32_t id) {
    const auto object = TRY(find({schema_kind_name, std::to_string(id)}));
    if (object == nullptr) return make_error(Errc::not_found, "there is no schema with id ", id);
    const ObjectBody& members = object->body;
    return StoredSchema{schemas::parse_type(members[1]).value_or(schemas::Type::avro),
                        std::shared_ptr<const std::string>(object, &members[2]), read_references(members[3]),
                        read_references(members[4]), members[digest_member]};
}

Result<schemas::Source> StoredSchema::source(const FindObject& find) const {
    schemas::Source made{type, text};
    for (const SchemaReference& import : imports)
        made.imports.push_back({import.name, TRY(load(find, import.id)).text});
    return made;
}

ObjectBody StoredSchema::body() const {
    return {"",    std::string(schemas::name_of(type)), *text, references_text(references), references_text(imports),
            digest};
}

ObjectName StreamBinding::name_of(ObjectId stream) {
    return {stream_schemas_kind_name, std::to_string(stream.packed())};
}

bool has_findings(const CatalogObject& binding) {
    for (const std::size_t member : {misfits_member, changes_member, undecoded_member})
        if (member < binding.body.size() && !binding.body[member].empty()) return true;
    return false;
}

StreamBinding StreamBinding::of(const ObjectMap& objects, ObjectId stream) {
    const auto found = objects.find(name_of(stream));
    return of(found == objects.end() ? nullptr : found->second.get());
}

log::ObjectPut StreamBinding::put(ObjectId stream) const {
    return {stream_schemas_kind_name, name_of(stream).second, body()};
}

const StreamBinding::Version* StreamBinding::find(std::int32_t id) const {
    const auto found = std::ranges::find(versions, id, &Version::id);
    return found == versions.end() ? nullptr : &*found;
}

StreamBinding StreamBinding::of(const CatalogObject* object) {
    if (object == nullptr) return {};
    StreamBinding binding{object->body[0], leading_number<std::int32_t>(object->body[1]), {}};
    for (const ListRow& row : read_list(object->body[2], 2)) {
        Version& version = binding.versions.emplace_back(Version{leading_number<std::int32_t>(row[0]), {}});
        const int flags = leading_number<int>(row[1]);
        version.is_retired = flags % 2 == 1;
        version.mapping = static_cast<schemas::Mapping>(flags / 2);
        for (std::size_t i = 2; i < row.size(); ++i)
            version.from.push_back(leading_number<std::int64_t>(row[i]));
    }
    constexpr std::size_t misfit_cells = 8;
    read_resolved_members(*object, binding);
    for (const ListRow& row : rows_of_member(*object, misfits_member, misfit_cells)) {
        ColumnMisfit& misfit = binding.misfits.emplace_back(
            ColumnMisfit{leading_number<std::uint32_t>(row[0]), leading_number<std::int32_t>(row[1]),
                         static_cast<ColumnMisfit::Kind>(leading_number<int>(row[2])),
                         static_cast<ColumnMisfit::State>(leading_number<int>(row[3])),
                         leading_number<std::int64_t>(row[4]), leading_number<std::int64_t>(row[5]), row[6], row[7]});
        for (std::size_t i = misfit_cells; i < row.size(); ++i)
            misfit.flows.push_back(ObjectId::from_packed(leading_number<std::uint64_t>(row[i])));
    }
    return binding;
}

ObjectBody StreamBinding::body() const {
    std::string list;
    for (const Version& version : versions) {
        const int flags = 2 * static_cast<int>(version.mapping) + (version.is_retired ? 1 : 0);
        std::string cells = concat(version.id, ",", flags);
        for (const std::int64_t offset : version.from)
            cells += concat(",", offset);
        append_list_row(list, cells);
    }
    ObjectBody members{subject, std::to_string(latest), list};
    members.resize(adjustments_member + 1);
    for (const ColumnMisfit& misfit : misfits) {
        std::string cells = concat(misfit.column, ",", misfit.version, ",", static_cast<int>(misfit.kind), ",",
                                   static_cast<int>(misfit.state), ",", misfit.since_ms, ",", misfit.events);
        for (const std::string* text : {&misfit.wanted, &misfit.obstacle})
            record::append_json_string(*text, cells += ',');
        for (const ObjectId flow : misfit.flows)
            append_all(cells, ",", flow.packed());
        append_list_row(members[misfits_member], cells);
    }
    write_resolved_members(*this, members);
    while (members.size() > misfits_member && members.back().empty())
        members.pop_back();
    return members;
}

std::vector<std::int32_t> unused_schemas(const ObjectMap& objects) {
    std::map<std::int32_t, const CatalogObject*> all;
    std::set<std::int32_t> used;
    for (const auto& [name, object] : objects) {
        if (name.first == schema_kind_name) all[leading_number<std::int32_t>(name.second)] = object.get();
        if (name.first == subject_kind_name)
            for (const SubjectVersion& version : Subject::of(object.get()).versions)
                used.insert(version.id);
        if (name.first == stream_schemas_kind_name)
            for (const StreamBinding::Version& version : StreamBinding::of(object.get()).versions)
                used.insert(version.id);
    }
    if (!all.empty()) used.insert(all.rbegin()->first);
    for (const auto& [id, object] : all) {
        if (!used.contains(id)) continue;
        for (const SchemaReference& import : read_references(object->body[4]))  // also the indirect ones
            used.insert(import.id);
    }
    std::vector<std::int32_t> unused;
    for (const auto& [id, object] : all)
        if (!used.contains(id)) unused.push_back(id);
    return unused;
}

Result<std::shared_ptr<const record::RegisteredSchemas>> schemas_of_stream(const FindObject& find, ObjectId stream) {
    StreamBinding binding = StreamBinding::of(TRY(find(StreamBinding::name_of(stream))).get());
    if (binding.subject.empty()) return std::shared_ptr<const record::RegisteredSchemas>();
    // Versions share their imports, and a FindObject may copy each text that it finds.
    std::map<ObjectName, std::shared_ptr<const CatalogObject>> found;
    const FindObject find_once = [&](const ObjectName& name) -> Result<std::shared_ptr<const CatalogObject>> {
        std::shared_ptr<const CatalogObject>& object = found[name];
        if (object == nullptr) object = TRY(find(name));
        return object;
    };
    std::vector<schemas::StreamVersion> versions;
    for (StreamBinding::Version& version : binding.versions) {
        const StoredSchema stored = TRY(StoredSchema::load(find_once, version.id));
        schemas::Source source = TRY(stored.source(find_once));
        source.mapping = version.mapping;
        source.filled = std::move(version.filled);
        versions.push_back({version.id, std::move(source), std::move(version.from), version.is_retired,
                            std::move(version.null_columns)});
    }
    return schemas::make_stream_schemas(std::move(binding.subject), binding.latest, std::move(versions));
}

std::string subject_of(std::string_view stream, const record::Schema& schema) {
    return schema.subject.empty() ? concat(stream, "-value") : schema.subject;
}

std::string_view stream_of_subject(std::string_view subject) {
    for (const std::string_view suffix : {"-value", "-key"})
        if (subject.ends_with(suffix)) return subject.substr(0, subject.size() - suffix.size());
    return subject;
}

}  // namespace weir::apply
