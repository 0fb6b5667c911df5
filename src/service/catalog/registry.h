// The operations of the schema registry, for one request of one caller. It reads a snapshot of the catalog, and
// proposes changes that apply refuses if the snapshot is outdated (definitions/registry.h); the caller then starts
// again. Blocks, so it is for pool threads.
#pragma once

#include "base/result.h"
#include "catalog/catalog.h"
#include "definitions/registry.h"
#include "sql/stream_scope.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::catalog {

// Confluent's error codes. The first three digits are the HTTP status.
enum class RegistryCode : std::int32_t {
    none = 0,
    no_route = 404,
    incompatible = 409,
    bad_request = 422,
    no_subject = 40401,
    no_version = 40402,
    no_schema = 40403,
    subject_is_deleted = 40404,
    subject_is_not_deleted = 40405,
    version_is_deleted = 40406,
    version_is_not_deleted = 40407,
    no_own_level = 40408,
    no_own_mode = 40409,
    invalid_schema = 42201,
    invalid_version = 42202,
    invalid_level = 42203,
    invalid_mode = 42204,
    not_permitted = 42205,
    is_referenced = 42206,
    id_mismatch = 42207,
    invalid_subject = 42208,
    too_large = 42209,
};

// A schema as a client sends it.
struct SentSchema {
    std::string type;  // "": AVRO
    std::string text;
    std::vector<apply::SchemaReference> references;  // without their ids
    std::int32_t id = 0, version = 0;                // to keep in mode IMPORT; 0: not given
    bool is_mirrored = false;  // a source copies it from another registry, so any mode counts as IMPORT
    bool is_deleted = false;   // softly, in that registry
};

enum class RegistrySetting : std::uint8_t { compatibility, mode };

class Registry {
  public:
    using Subjects = std::vector<std::pair<std::string, apply::Subject>>;

    // Both outlive this object.
    Registry(Catalog& catalog, const sql::StreamScope& scope);

    // Of the last error; none: it came from the catalog.
    RegistryCode code() const { return code_; }
    Error refuse(RegistryCode code, std::string message);

    // These read only what the scope has. `with_deleted`: also softly deleted versions.
    Subjects subjects(bool with_deleted) const;
    Result<apply::Subject> subject(const std::string& name, bool with_deleted);
    // `which`: a number, "latest" or "-1".
    Result<apply::SubjectVersion> version(const std::string& name, std::string_view which, bool with_deleted);
    Result<apply::StoredSchema> schema(std::int32_t id);
    Result<apply::StoredSchema> schema_of(const apply::SubjectVersion& one) const {
        return apply::StoredSchema::load(find_, one.id);
    }
    // `is_serialized`: Protobuf as a descriptor in base64.
    Result<std::string> text_of(const apply::StoredSchema& stored, bool is_serialized) const;
    std::vector<std::int32_t> ids_referring_to(const std::string& name, std::int32_t number) const;
    Result<apply::SubjectVersion> look_up(const std::string& name, const SentSchema& sent, bool with_deleted);
    // Why it could not be registered; empty: it could. `which` not empty: compared with that version alone.
    Result<std::vector<std::string>> test(const std::string& name, const SentSchema& sent, std::string_view which);

    // `owner`: auth::Caller::owner().
    Result<apply::SubjectVersion> add(const std::string& name, const SentSchema& sent, const std::string& owner);
    // `which` empty: all versions. Returns their numbers.
    Result<std::vector<std::int32_t>> remove(const std::string& name, std::string_view which, bool is_permanent);

    // `name` "": of all subjects.
    Result<std::string> setting(const std::string& name, RegistrySetting which, bool falls_back);
    Status set(const std::string& name, RegistrySetting which, const std::optional<std::string>& value);

  private:
    // A schema that this server cannot compile can still be imported, because records from another cluster use its id.
    struct Candidate {
        apply::StoredSchema stored;
        std::shared_ptr<const schemas::Schema> compiled;  // null, unless it is usable
        Status usable;
    };

    bool sees(std::string_view name) const;
    apply::Subject stored_subject(const std::string& name) const;
    Subjects all_subjects() const;
    std::string in_force(const apply::Subject& own, RegistrySetting which) const;
    Status check_name(const std::string& name);
    Status check_writable(const std::string& name, const apply::Subject& own);
    Result<Candidate> prepare(const SentSchema& sent);
    Error refuse_schema(const Error& why);
    Status resolve(const SentSchema& sent, apply::StoredSchema& stored);
    bool is_stored_as(const Candidate& candidate, std::int32_t id) const;
    const apply::SubjectVersion* holding(const apply::Subject& own, const Candidate& candidate,
                                         bool with_deleted) const;
    Result<std::vector<std::string>> conflicts(const apply::Subject& own, const Candidate& candidate,
                                               const apply::SubjectVersion* only) const;
    Status check_share(const Candidate& candidate, const std::string& owner, const Subjects& all);
    Status check_reserve(const Candidate& candidate);
    Result<std::int32_t> id_for(const Candidate& candidate, std::int32_t wanted);
    Status put(const char* kind, const std::string& name, apply::ObjectBody body);

    Catalog& catalog_;
    const sql::StreamScope& scope_;
    std::shared_ptr<const apply::ObjectMap> objects_;
    apply::FindObject find_;
    RegistryCode code_ = RegistryCode::none;
};

}  // namespace weir::catalog
