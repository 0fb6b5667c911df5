#include "catalog/registry.h"

#include "base/number_text.h"
#include "base/text.h"
#include "base/utf8.h"
#include "base/wire.h"
#include "os/digest.h"
#include "record/json.h"
#include "record/json_look_up.h"
#include "record/json_syntax.h"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <set>

namespace weir::catalog {
namespace {

using apply::Subject;
using apply::SubjectVersion;

constexpr std::array<std::string_view, 7> compatibility_levels = {
    "BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE", "NONE"};
constexpr std::array<std::string_view, 3> registry_modes = {"READWRITE", "READONLY", "IMPORT"};

std::string subject_text(std::string_view name) {
    return concat("subject '", cut_utf8(name, apply::subject_bytes_max), "'");
}

std::size_t schema_bytes(const apply::ObjectBody& body) {
    std::size_t bytes = 0;
    for (const std::string& member : body)
        bytes += member.size();
    return bytes;
}

// The number of which keys get shares. A test can divide it, because to fill the registry takes minutes.
std::size_t shared_ids() {
    static const bool is_lowered = std::getenv("WEIR_TEST_REGISTRY_SHARES") != nullptr;
    return apply::registry_versions_max / (is_lowered ? 100 : 1);
}

// The whole registry, with `versions` and the new schema, is within one key's share: nobody has to count who owns what.
bool fits_any_share(const apply::ObjectMap& objects, std::size_t versions, const apply::StoredSchema& added) {
    const apply::CatalogKind& kind = *apply::find_catalog_kind(apply::schema_kind_name);
    const auto all = apply::objects_of(objects, kind);
    std::size_t bytes = schema_bytes(added.body());
    for (const auto& one : all)
        bytes += schema_bytes(one.second->body);
    return std::max(versions, all.size()) < shared_ids() / apply::shares && bytes <= kind.bytes_max / apply::shares;
}

std::string Subject::*member_of(RegistrySetting which) {
    return which == RegistrySetting::compatibility ? &Subject::compatibility : &Subject::mode;
}

}  // namespace

Registry::Registry(Catalog& catalog, const sql::StreamScope& scope)
    : catalog_(catalog), scope_(scope), objects_(catalog.snapshot()->objects), find_(apply::find_in(objects_)) {}

Error Registry::refuse(RegistryCode code, std::string message) {
    code_ = code;
    return {Errc::invalid_argument, std::move(message)};
}

bool Registry::sees(std::string_view name) const {
    return !scope_.is_limited() || apply::has_subject(scope_, name);
}

Subject Registry::stored_subject(const std::string& name) const {
    return Subject::of(find_({apply::subject_kind_name, name}).value().get());
}

Registry::Subjects Registry::all_subjects() const {
    Subjects all;
    for (const auto& [name, object] : apply::objects_of(*objects_, *apply::find_catalog_kind(apply::subject_kind_name)))
        all.emplace_back(name, Subject::of(object));
    return all;
}

Registry::Subjects Registry::subjects(bool with_deleted) const {
    Subjects found = all_subjects();
    for (auto& [name, own] : found)
        if (!with_deleted) std::erase_if(own.versions, [](const SubjectVersion& one) { return one.is_deleted; });
    std::erase_if(found, [this](const auto& one) { return one.second.versions.empty() || !sees(one.first); });
    return found;
}

Result<Subject> Registry::subject(const std::string& name, bool with_deleted) {
    Subject own = sees(name) ? stored_subject(name) : Subject();
    if (!with_deleted) std::erase_if(own.versions, [](const SubjectVersion& one) { return one.is_deleted; });
    if (own.versions.empty()) return refuse(RegistryCode::no_subject, "there is no " + subject_text(name));
    return own;
}

Result<SubjectVersion> Registry::version(const std::string& name, std::string_view which, bool with_deleted) {
    const bool is_latest = which == "latest" || which == "-1";
    const std::int64_t number = std::max(number_from<std::int32_t>(which).value_or(0), 0);
    if (!is_latest && number == 0)
        return refuse(RegistryCode::invalid_version, "a version is a number from 1, or latest");
    const Subject own = TRY(subject(name, with_deleted));
    if (is_latest) return own.latest() != nullptr ? *own.latest() : own.versions.back();
    const auto at = std::ranges::find(own.versions, number, &SubjectVersion::version);
    if (at != own.versions.end()) return *at;
    return refuse(RegistryCode::no_version, concat(subject_text(name), " has no version ", number));
}

Result<apply::StoredSchema> Registry::schema(std::int32_t id) {
    const auto has_id = [id](const auto& one) {
        return std::ranges::count(one.second.versions, id, &SubjectVersion::id) > 0;
    };
    auto stored = apply::StoredSchema::load(find_, id);
    if (stored && (!scope_.is_limited() || std::ranges::any_of(subjects(true), has_id))) return stored;
    return refuse(RegistryCode::no_schema, concat("there is no schema with id ", id));
}

Result<std::string> Registry::text_of(const apply::StoredSchema& stored, bool is_serialized) const {
    if (!is_serialized || stored.type != schemas::Type::protobuf) return *stored.text;
    return schemas::protobuf_descriptor(TRY(stored.source(find_)));
}

std::vector<std::int32_t> Registry::ids_referring_to(const std::string& name, std::int32_t number) const {
    std::set<std::int32_t> ids;
    for (const auto& [other, own] : subjects(false)) {
        for (const SubjectVersion& one : own.versions) {
            const auto stored = apply::StoredSchema::load(find_, one.id);
            if (!stored) continue;
            for (const apply::SchemaReference& reference : stored.value().references)
                if (reference.subject == name && (number == 0 || reference.version == number)) ids.insert(one.id);
        }
    }
    return {ids.begin(), ids.end()};
}

// Fills the references and the imports of `stored`.
Status Registry::resolve(const SentSchema& sent, apply::StoredSchema& stored) {
    for (apply::SchemaReference reference : sent.references) {
        const SubjectVersion target =
            TRY(prefixed(version(reference.subject, std::to_string(reference.version), sent.is_mirrored), "reference ",
                         reference.name, ": "));
        reference.version = target.version;
        reference.id = target.id;
        apply::StoredSchema referred = TRY(apply::StoredSchema::load(find_, reference.id));
        if (referred.type != stored.type)
            return make_error(Errc::invalid_argument, "reference ", reference.name, " is a schema of another type");
        referred.imports.push_back(reference);
        for (const apply::SchemaReference& import : referred.imports) {
            const auto same = std::ranges::find(stored.imports, import.name, &apply::SchemaReference::name);
            if (same == stored.imports.end())
                stored.imports.push_back(import);
            else if (same->id != import.id)
                return make_error(Errc::invalid_argument, "two different schemas are referred to as ", import.name);
        }
        stored.references.push_back(std::move(reference));
        if (std::max(stored.imports.size(), stored.references.size()) > schemas::imports_max)
            return make_error(Errc::too_large, "a schema is limited to ", schemas::imports_max, " references");
    }
    return {};
}

Result<Registry::Candidate> Registry::prepare(const SentSchema& sent) {
    const auto make = [&]() -> Result<Candidate> {
        const std::optional<schemas::Type> type = schemas::parse_type(sent.type.empty() ? "AVRO" : sent.type);
        if (!type) return Error{Errc::invalid_argument, "schemaType must be AVRO, JSON or PROTOBUF"};
        if (sent.text.size() > schemas::text_bytes_max) return Error{Errc::too_large, "a schema is limited to 256 KiB"};
        if (sent.text.empty() || sent.text.find('\0') != std::string::npos)
            return Error{Errc::invalid_argument, "the member schema is empty, or contains a NUL"};
        Candidate made;
        made.stored.type = *type;
        made.stored.text = std::make_shared<const std::string>(sent.text);
        TRY(resolve(sent, made.stored));
        schemas::Source source = TRY(made.stored.source(find_));
        const auto compile = [&]() -> Status {
            if (*type == schemas::Type::protobuf)
                source.text = std::make_shared<const std::string>(TRY(schemas::protobuf_text(source)));
            made.compiled = TRY(schemas::Schema::compile(source));
            return {};
        };
        made.usable = compile();
        made.stored.text = *type == schemas::Type::protobuf || !record::is_json(sent.text)
                               ? source.text
                               : std::make_shared<const std::string>(record::compact_json(sent.text));

        std::string identity =
            concat(schemas::name_of(*type), made.compiled ? made.compiled->normalised() : *made.stored.text);
        std::set<std::string> references;
        for (const apply::SchemaReference& one : made.stored.references)
            references.insert(concat(one.name, '\0', one.subject, '\0', one.version, ':', one.id));
        for (const std::string& reference : references)
            WireWriter(identity).bytes(reference);
        made.stored.digest = os::hex_of(os::Sha256().of(identity));
        return made;
    };
    auto candidate = make();
    if (candidate) return candidate;
    return refuse_schema(candidate.error());
}

Error Registry::refuse_schema(const Error& why) {
    return refuse(why.code == Errc::too_large ? RegistryCode::too_large : RegistryCode::invalid_schema,
                  "invalid schema: " + why.detail);
}

bool Registry::is_stored_as(const Candidate& candidate, std::int32_t id) const {
    const auto stored = apply::StoredSchema::load(find_, id);
    if (!stored || stored.value().digest != candidate.stored.digest) return false;
    if (candidate.stored.type != schemas::Type::protobuf || *stored.value().text == *candidate.stored.text) return true;
    const auto source = stored.value().source(find_);
    if (!source) return false;
    const auto compiled = schemas::Schema::compile(source.value());
    return compiled && candidate.compiled && compiled.value()->has_indexes_of(*candidate.compiled);
}

const SubjectVersion* Registry::holding(const Subject& own, const Candidate& candidate, bool with_deleted) const {
    const auto at = std::find_if(own.versions.rbegin(), own.versions.rend(), [&](const SubjectVersion& one) {
        return (with_deleted || !one.is_deleted) && is_stored_as(candidate, one.id);
    });
    return at == own.versions.rend() ? nullptr : &*at;
}

Result<SubjectVersion> Registry::look_up(const std::string& name, const SentSchema& sent, bool with_deleted) {
    const Subject own = TRY(subject(name, with_deleted));
    const Candidate candidate = TRY(prepare(sent));
    if (const SubjectVersion* found = holding(own, candidate, with_deleted)) return *found;
    if (!candidate.usable) return refuse_schema(candidate.usable.error());
    return refuse(RegistryCode::no_schema, "this schema is not a version of " + subject_text(name));
}

std::string Registry::in_force(const Subject& own, RegistrySetting which) const {
    if (!(own.*member_of(which)).empty()) return own.*member_of(which);
    std::string of_all = stored_subject("").*member_of(which);
    if (!of_all.empty()) return of_all;
    return std::string(which == RegistrySetting::compatibility ? compatibility_levels[0] : registry_modes[0]);
}

// Newest version first, up to the first one that the candidate breaks.
Result<std::vector<std::string>> Registry::conflicts(const Subject& own, const Candidate& candidate,
                                                     const SubjectVersion* only) const {
    const std::string level = in_force(own, RegistrySetting::compatibility);
    std::vector<std::string> found;
    for (auto one = own.versions.rbegin(); one != own.versions.rend() && level != "NONE" && found.empty(); ++one) {
        if (only != nullptr ? one->version != only->version : one->is_deleted) continue;
        const apply::StoredSchema stored = TRY(apply::StoredSchema::load(find_, one->id));
        const auto compiled = schemas::Schema::compile(TRY(stored.source(find_)));
        const std::string old_name = concat("version ", one->version);
        if (!compiled)
            return std::vector{concat(level, ": ", old_name, " was imported, and cannot be compared: ",
                                      compiled.error().detail, ". Set the subject's compatibility to NONE")};
        const auto& earlier = compiled.value();
        if (!level.starts_with("FORWARD")) {
            for (const std::string& why : candidate.compiled->cannot_read(*earlier))
                found.push_back(concat(level, ": the new schema (reader) cannot read ", old_name, " (writer): ", why));
        }
        if (!level.starts_with("BACKWARD")) {
            for (const std::string& why : earlier->cannot_read(*candidate.compiled))
                found.push_back(concat(level, ": ", old_name, " (reader) cannot read the new schema (writer): ", why));
        }
        if (!level.ends_with("TRANSITIVE")) break;
    }
    return found;
}

Result<std::vector<std::string>> Registry::test(const std::string& name, const SentSchema& sent,
                                                std::string_view which) {
    TRY(check_name(name));
    const Subject own = stored_subject(name);
    const Candidate candidate = TRY(prepare(sent));
    if (which.empty() && holding(own, candidate, false) != nullptr) return std::vector<std::string>();
    if (!candidate.usable) return refuse_schema(candidate.usable.error());
    if (which.empty() || (which == "latest" && own.latest() == nullptr)) return conflicts(own, candidate, nullptr);
    const SubjectVersion only = TRY(version(name, which, false));
    return conflicts(own, candidate, &only);
}

Status Registry::check_name(const std::string& name) {
    if (!sees(name))
        return make_error(Errc::forbidden, "this key is limited to the streams ", scope_.text(", "), ", and ",
                          subject_text(name), " belongs to none of them");
    const auto is_control = [](char c) { return static_cast<unsigned char>(c) < ' ' || c == '\x7F'; };
    if (!name.empty() && name.size() <= apply::subject_bytes_max && record::is_utf8(name) &&
        std::ranges::none_of(name, is_control))
        return {};
    return refuse(RegistryCode::invalid_subject, "a subject is 1 to 255 bytes of UTF-8 without control characters");
}

Status Registry::check_writable(const std::string& name, const Subject& own) {
    if (in_force(own, RegistrySetting::mode) != "READONLY") return {};
    return refuse(RegistryCode::not_permitted, subject_text(name) + " is in mode READONLY");
}

Status Registry::put(const char* kind, const std::string& name, apply::ObjectBody body) {
    const auto changed = catalog_.put_object(*apply::find_catalog_kind(kind), name, std::move(body));
    if (changed) return {};
    if (changed.error().code != Errc::too_large) return changed.error();
    if (std::string_view(kind) != apply::schema_kind_name)
        return refuse(RegistryCode::too_large, changed.error().detail);
    return refuse(RegistryCode::too_large,
                  "the registry is limited to 10,000 distinct schemas with 16 MiB together; delete some permanently, "
                  "and drop the streams that had them");
}

// A version counts against the key that registered it, until it is deleted permanently.
Status Registry::check_share(const Candidate& candidate, const std::string& owner, const Subjects& all) {
    const std::size_t count_max = shared_ids() / apply::shares;
    const std::size_t bytes_max = apply::find_catalog_kind(apply::schema_kind_name)->bytes_max / apply::shares;
    std::size_t count = 0, bytes = schema_bytes(candidate.stored.body());
    std::set<std::int32_t> ids;
    for (const auto& [name, own] : all) {
        for (const SubjectVersion& one : own.versions) {
            if (one.owner != owner) continue;
            ++count;
            if (!ids.insert(one.id).second) continue;
            const auto object = TRY(find_({apply::schema_kind_name, std::to_string(one.id)}));
            if (object != nullptr && object->body[apply::StoredSchema::digest_member] != candidate.stored.digest)
                bytes += schema_bytes(object->body);
        }
    }
    if (count < count_max && bytes <= bytes_max) return {};
    return refuse(RegistryCode::too_large,
                  concat("API key ", owner, " has registered ", count, " versions, and a key's share is ", count_max,
                         " with ", bytes_max / limits::mib,
                         " MiB; ask an admin to register this schema, or to delete others "
                         "permanently"));
}

// A stream keeps the schemas that its events may have, so what a sender has filled may not be possible to free.
Status Registry::check_reserve(const Candidate& candidate) {
    const apply::CatalogKind& kind = *apply::find_catalog_kind(apply::schema_kind_name);
    const std::vector<std::int32_t> unused = apply::unused_schemas(*objects_);
    std::size_t count = 1, bytes = schema_bytes(candidate.stored.body());
    for (const auto& [name, object] : apply::objects_of(*objects_, kind)) {
        if (std::ranges::binary_search(unused, leading_number<std::int32_t>(name))) continue;
        if (object->body[apply::StoredSchema::digest_member] == candidate.stored.digest) return {};
        ++count;
        bytes += schema_bytes(object->body);
    }
    if (count <= shared_ids() / 4 * 3 && bytes <= kind.bytes_max / 4 * 3) return {};
    return refuse(RegistryCode::too_large,
                  "the registry is three quarters full, and only an admin key can use the rest; ask an admin to "
                  "register this schema, or to delete others permanently");
}

// The id that the schema has, or a new one. An id that no subject gets after a crash does no harm.
Result<std::int32_t> Registry::id_for(const Candidate& candidate, std::int32_t wanted) {
    std::int64_t highest = 0;
    for (const auto& [name, object] :
         apply::objects_of(*objects_, *apply::find_catalog_kind(apply::schema_kind_name))) {
        const auto id = leading_number<std::int32_t>(name);
        const bool is_same = object->body[apply::StoredSchema::digest_member] == candidate.stored.digest;
        if (is_same && (wanted == 0 || wanted == id) && is_stored_as(candidate, id)) return id;
        if (id == wanted) return refuse(RegistryCode::id_mismatch, concat("id ", name, " belongs to another schema"));
        highest = std::max<std::int64_t>(highest, id);
    }
    if (wanted == 0 && highest == INT32_MAX) return refuse(RegistryCode::too_large, "the highest id is taken");
    const auto id = wanted != 0 ? wanted : static_cast<std::int32_t>(highest + 1);
    TRY(put(apply::schema_kind_name, std::to_string(id), candidate.stored.body()));
    return id;
}

Result<SubjectVersion> Registry::add(const std::string& name, const SentSchema& sent, const std::string& owner) {
    TRY(check_name(name));
    Subject own = stored_subject(name);
    const Candidate candidate = TRY(prepare(sent));
    const SubjectVersion* same = holding(own, candidate, false);
    if (sent.is_mirrored) {
        TRY(id_for(candidate, sent.id));
        for (SubjectVersion& one : own.versions) {
            if (one.version != sent.version || one.id != sent.id) continue;
            if (one.is_deleted || !sent.is_deleted) return one;
            one.is_deleted = true;
            TRY(put(apply::subject_kind_name, name, own.body()));
            return one;
        }
        objects_ = catalog_.snapshot()->objects;  // they have the id now
        find_ = apply::find_in(objects_);
    } else {
        if (same != nullptr && (sent.id == 0 || sent.id == same->id)) return *same;
        TRY(check_writable(name, own));
    }
    const bool imports = sent.is_mirrored || in_force(own, RegistrySetting::mode) == "IMPORT";
    if (!imports && !candidate.usable) return refuse_schema(candidate.usable.error());
    if (imports != (sent.id != 0))
        return refuse(RegistryCode::not_permitted,
                      imports ? subject_text(name) + " is in mode IMPORT, so a schema needs an id"
                              : "only mode IMPORT keeps a given id");
    const auto found = imports ? std::vector<std::string>() : TRY(conflicts(own, candidate, nullptr));
    if (!found.empty())
        return refuse(RegistryCode::incompatible,
                      concat("the schema is incompatible with ", subject_text(name), ". ", join_with(found, "; ")));
    std::size_t versions = 0;
    for (const auto& other : apply::objects_of(*objects_, *apply::find_catalog_kind(apply::subject_kind_name)))
        versions += Subject::count_versions(*other.second);
    const std::int32_t last = own.versions.empty() ? 0 : own.versions.back().version;
    if (versions >= apply::registry_versions_max || own.versions.size() >= apply::subject_versions_max ||
        last == INT32_MAX)
        return refuse(RegistryCode::too_large,
                      "a subject is limited to 1,000 versions, and all subjects to 10,000; "
                      "delete some permanently");
    SubjectVersion added{imports && sent.version != 0 ? sent.version : last + 1, 0, catalog_.home().append_clock_ms(),
                         sent.is_deleted};
    const auto place = std::ranges::lower_bound(own.versions, added.version, {}, &SubjectVersion::version);
    if (place != own.versions.end() && place->version == added.version)
        return refuse(RegistryCode::not_permitted, concat(subject_text(name), " has a version ", added.version));
    if (!owner.empty()) {
        if (!fits_any_share(*objects_, versions, candidate.stored)) {
            TRY(check_share(candidate, owner, all_subjects()));
            TRY(check_reserve(candidate));
        }
        added.owner = owner;
    }
    added.id = TRY(id_for(candidate, sent.id));
    own.versions.insert(place, added);
    TRY(put(apply::subject_kind_name, name, own.body()));
    return added;
}

// As in Confluent's registry, only what has been deleted softly can be deleted permanently.
Result<std::vector<std::int32_t>> Registry::remove(const std::string& name, std::string_view which, bool is_permanent) {
    Subject own = TRY(subject(name, true));
    const std::int32_t number = which.empty() ? 0 : TRY(version(name, which, true)).version;
    const std::string what = (number == 0 ? "" : concat("version ", number, " of ")) + subject_text(name);
    TRY(check_writable(name, own));
    const auto is_meant = [number](const SubjectVersion& one) { return number == 0 || one.version == number; };
    std::vector<std::int32_t> removed;
    for (SubjectVersion& one : own.versions) {
        if (!is_meant(one)) continue;
        if (is_permanent && !one.is_deleted)
            return refuse(number == 0 ? RegistryCode::subject_is_not_deleted : RegistryCode::version_is_not_deleted,
                          "delete " + what + " without permanent=true first");
        if (is_permanent || !one.is_deleted) removed.push_back(one.version);
        one.is_deleted = true;
    }
    if (removed.empty())
        return refuse(number == 0 ? RegistryCode::subject_is_deleted : RegistryCode::version_is_deleted,
                      what + " is already deleted; add permanent=true to remove it");
    const sql::StreamScope everything;
    if (!Registry(catalog_, everything).ids_referring_to(name, number).empty())
        return refuse(RegistryCode::is_referenced, "other schemas refer to " + what + "; delete them first");
    if (is_permanent) std::erase_if(own.versions, is_meant);
    if (number == 0) own.compatibility = own.mode = "";
    TRY(put(apply::subject_kind_name, name, own.body()));
    return removed;
}

Result<std::string> Registry::setting(const std::string& name, RegistrySetting which, bool falls_back) {
    const Subject own = sees(name) ? stored_subject(name) : Subject();
    if (name.empty() || falls_back || !(own.*member_of(which)).empty()) return in_force(own, which);
    return refuse(which == RegistrySetting::compatibility ? RegistryCode::no_own_level : RegistryCode::no_own_mode,
                  subject_text(name) + " has no setting of its own; add defaultToGlobal=true");
}

Status Registry::set(const std::string& name, RegistrySetting which, const std::optional<std::string>& value) {
    if (!name.empty()) TRY(check_name(name));
    if (value && which == RegistrySetting::compatibility && std::ranges::count(compatibility_levels, *value) == 0)
        return refuse(RegistryCode::invalid_level,
                      "compatibility must be BACKWARD, FORWARD or FULL, one of these with "
                      "_TRANSITIVE, or NONE");
    if (value && which == RegistrySetting::mode && std::ranges::count(registry_modes, *value) == 0)
        return refuse(RegistryCode::invalid_mode, "mode must be READWRITE, READONLY or IMPORT");
    Subject own = stored_subject(name);
    own.*member_of(which) = value.value_or("");
    return put(apply::subject_kind_name, name, own.body());
}

}  // namespace weir::catalog
