// The schema registry, as three kinds of catalog objects.
//
//   kind             name         members after `revision`
//   schema           its id       type, text, references, imports, digest     never changes; see unused_schemas()
//   subject          the subject  versions, compatibility, mode               "" has the settings of all subjects
//   stream_schemas   stream id    subject, latest id, ids with their offsets  written by apply alone
//
// Whoever proposes a change has checked it against a snapshot, so a put carries the `revision` that it saw ("": the
// object did not exist). Apply refuses it if the object has another one by then, and stores the entry's index as the
// new revision. A put of a subject without versions and settings drops it.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "definitions/catalog_kind.h"
#include "log/objects.h"
#include "record/registered_schemas.h"
#include "schemas/resolution.h"
#include "schemas/schema.h"
#include "sql/stream_scope.h"
#include "store/database.h"
#include "store/value.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace weir::apply {

constexpr const char* schema_kind_name = "schema";
constexpr const char* subject_kind_name = "subject";
constexpr const char* stream_schemas_kind_name = "stream_schemas";

constexpr std::size_t registry_versions_max = 10'000;  // of all subjects; also the most subjects, and the most ids
constexpr std::size_t subject_versions_max = 1'000;
constexpr std::size_t subject_bytes_max = 255;
// An API key that is not an admin's gets one of so many shares of the registry, and of the streams.
constexpr std::size_t shares = 4;

// Returns null if there is no such object.
using FindObject = std::function<Result<std::shared_ptr<const CatalogObject>>(const ObjectName&)>;
FindObject find_in(std::shared_ptr<const ObjectMap> objects);
FindObject find_in(store::Database& view_db);  // which outlives it
// For a FindObject over a reader of view.db: the statement takes a kind and a name.
constexpr const char* select_object_members =
    "SELECT m0, m1, m2, m3, m4, m5, m6, m7 FROM main._catalog_objects WHERE kind = ?1 AND name = ?2";
std::shared_ptr<const CatalogObject> object_of_members(const std::vector<store::Value>& row);

struct SubjectVersion {
    std::int32_t version = 0;
    std::int32_t id = 0;
    std::int64_t created_at_ms = 0;
    bool is_deleted = false;  // softly: it keeps its number, and is listed on request
    std::string owner = {};   // the API key whose share it counts against; "": none
};

struct Subject {
    std::string revision;
    std::vector<SubjectVersion> versions;  // ascending
    std::string compatibility, mode;       // "": not set

    static std::size_t count_versions(const CatalogObject& object);  // cheaper than of()
    static Subject of(const CatalogObject* object);                  // null: an empty one
    ObjectBody body() const;
    const SubjectVersion* latest() const;  // that is not deleted; null: there is none
};

struct SchemaReference {
    std::string name;  // as the schema refers to it
    std::string subject;
    std::int32_t version = 0;
    std::int32_t id = 0;
};

struct StoredSchema {
    schemas::Type type = schemas::Type::avro;
    std::shared_ptr<const std::string> text;
    std::vector<SchemaReference> references;
    std::vector<SchemaReference> imports;  // all direct and indirect references, each after its own
    std::string digest;                    // the same for schemas that count as one

    static constexpr std::size_t digest_member = 5;
    // Errors: not_found, and those of `find`.
    static Result<StoredSchema> load(const FindObject& find, std::int32_t id);
    Result<schemas::Source> source(const FindObject& find) const;
    ObjectBody body() const;
};

// A column that cannot read its field in a later version of the subject (schema_columns.h).
struct ColumnMisfit {
    // The last four are always `mended`. `member` is of format 6 (early_misfits.h). The flows of `undecoded` have read
    // records before DECODE AGAIN, and those of `expired` have read undecoded records that are gone. `unplaced` has no
    // flows, and lasts until it is accepted: undecoded records were stored without their event time or dedup key.
    enum class Kind : std::uint8_t { type, path, member, undecoded, expired, unplaced };
    // `waiting` is tried again after a build. `mended` fits by now, but `flows` may have missed values until then.
    enum class State : std::uint8_t { waiting, blocked, mended };
    std::uint32_t column = 0;  // its number
    std::int32_t version = 0;
    Kind kind = Kind::type;
    State state = State::waiting;
    std::int64_t since_ms = 0;
    std::int64_t events = 0;    // that the stream had ever had by then
    std::string wanted = {};    // the field's type, or its new path
    std::string obstacle = {};  // why the column has not followed
    std::vector<ObjectId> flows = {};
    bool operator==(const ColumnMisfit&) const = default;
};

// A change that no admin has accepted yet (schema_changes.h).
struct SchemaChange : schemas::PathChange {
    std::string subject = {};
    std::int32_t version = 0;
    std::int64_t since_ms = 0;
};

// The records of a stream that have one schema id, and are not decoded (undecoded.h).
struct Undecoded {
    std::int32_t id = 0;      // 0: all ids beyond undecoded_ids_max
    bool is_invalid = false;  // the stream had their schema, and their bytes do not fit it
    std::int64_t records = 0;
    std::int64_t since_ms = 0;
};

// The versions that a stream has got.
struct StreamBinding {
    struct Version {
        std::int32_t id = 0;
        std::vector<std::int64_t> from;  // schemas::StreamVersion::from
        bool is_retired = false;         // schemas::StreamVersion::is_retired
        schemas::Mapping mapping = schemas::Mapping::first;
        std::vector<schemas::FilledField> filled = {};  // from format 7 on
        std::vector<std::uint32_t> null_columns = {};   // schemas::StreamVersion::null_columns
    };
    std::string subject;
    std::int32_t latest = 0;
    std::vector<Version> versions;
    std::vector<ColumnMisfit> misfits = {};  // from format 6 on
    // From format 7 on:
    std::vector<SchemaChange> changes = {};
    std::vector<Undecoded> undecoded = {};
    std::vector<std::int64_t> undecoded_ends = {};  // by partition: no undecoded record is at or after this offset

    static ObjectName name_of(ObjectId stream);
    static StreamBinding of(const CatalogObject* object);
    static StreamBinding of(const ObjectMap& objects, ObjectId stream);
    ObjectBody body() const;
    log::ObjectPut put(ObjectId stream) const;
    const Version* find(std::int32_t id) const;  // null: the stream does not have it
};
bool has_findings(const CatalogObject& binding);  // misfits, changes or undecoded records, without decoding it

// The ids that no subject, stream or other such schema needs. They are dropped when the registry is full. The highest
// id is never among them, so that none is given out twice.
std::vector<std::int32_t> unused_schemas(const ObjectMap& objects);

// What record::Schema::registered is for this stream; null: it has no versions. Errors: those of `find`, not_found.
Result<std::shared_ptr<const record::RegisteredSchemas>> schemas_of_stream(const FindObject& find, ObjectId stream);

// The subject that a stream reads its values by: that of its SCHEMA clause, or NAME-value.
std::string subject_of(std::string_view stream, const record::Schema& schema);
// The name that a key's scope must have for it to see the subject.
std::string_view stream_of_subject(std::string_view subject);
// Returns the topic of a subject such as `shop-com.acme.Order` (TopicRecordNameStrategy), or "" if it is none.
std::string_view topic_of_record_subject(std::string_view subject);
// Returns whether a key with this scope may use the subject.
bool has_subject(const sql::StreamScope& scope, std::string_view subject);

}  // namespace weir::apply
