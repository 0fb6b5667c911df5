#include "schemas/stream_schemas.h"

#include "record/json.h"

#include <algorithm>
#include <map>
#include <mutex>
#include <utility>

namespace weir::schemas {
namespace {

class StreamSchemas final : public record::RegisteredSchemas {
  public:
    StreamSchemas(std::string subject, std::int32_t latest, std::vector<StreamVersion> versions)
        : subject_(std::move(subject)), latest_(latest) {
        for (StreamVersion& version : versions) {
            has_null_columns_ = has_null_columns_ || !version.null_columns.empty();
            versions_[version.id].stored = std::move(version);
        }
    }

    Status to_json(std::string_view value, std::int32_t partition, std::int64_t offset,
                   std::string& json) const override {
        if (!record::has_schema_id(value))
            return make_error(Errc::not_found, "the value has no schema id; use a serializer with subject ", subject_);
        const auto at = versions_.find(record::schema_id_of(value));
        const auto p = static_cast<std::size_t>(partition);
        if (at == versions_.end() || (p < at->second.stored.from.size() && offset < at->second.stored.from[p]))
            return Error{Errc::not_found, not_a_version(record::schema_id_of(value))};
        TRY(TRY(at->second.decoder())->to_json(value.substr(1 + sizeof(be32)), json));
        json.reserve(json.size() + record::JsonDecoder::padding_bytes);
        return {};
    }

    record::Decoding check(std::string_view value, std::string& scratch) const override {
        const auto at = versions_.find(record::schema_id_of(value));
        if (at == versions_.end()) return record::Decoding::no_schema;
        const Result<const Schema*> schema = at->second.decoder();
        const bool is_valid = schema && schema.value()->check(value.substr(1 + sizeof(be32)), scratch);
        return is_valid ? record::Decoding::fine : record::Decoding::invalid;
    }

    bool has_version(std::string_view value) const override {
        const auto at = versions_.find(record::schema_id_of(value));
        return at != versions_.end() && !at->second.stored.is_retired;
    }

    bool would_misread(std::string_view value, std::uint32_t column) const override {
        if (!has_null_columns_ || !record::has_schema_id(value)) return false;
        const auto at = versions_.find(record::schema_id_of(value));
        return at != versions_.end() && std::ranges::count(at->second.stored.null_columns, column) > 0;
    }

    Status validate(std::string_view value, std::string_view json) const override {
        const bool has_id = record::has_schema_id(value);
        if (!has_id) TRY(takes_plain_json());
        const auto at = versions_.find(has_id ? record::schema_id_of(value) : latest_);
        if (at == versions_.end())
            return make_error(Errc::invalid_argument, "subject ", subject_, " has no version; register one");
        if (at->second.stored.is_retired) return Error{Errc::invalid_argument, not_a_version(at->first)};
        return TRY(at->second.compiled())->validate(json);
    }

    Status takes_plain_json() const override {
        const auto at = versions_.find(latest_);
        if (at == versions_.end() || at->second.stored.source.type == Type::json) return {};
        return make_error(Errc::unsupported, "subject ", subject_, " is ", name_of(at->second.stored.source.type),
                          ", so this stream takes only Kafka records from a serializer");
    }

  private:
    struct Version {
        StreamVersion stored;
        mutable std::once_flag once;
        mutable Result<std::shared_ptr<const Schema>> schema = std::shared_ptr<const Schema>();

        Result<const Schema*> compiled() const {
            std::call_once(once, [this] { schema = Schema::compile(stored.source); });
            if (!schema) return schema.error();
            return schema.value().get();
        }

        // A JSON value needs its schema only for validation, so it is also read if that schema does not compile.
        Result<const Schema*> decoder() const {
            Result<const Schema*> own = compiled();
            if (own || stored.source.type != Type::json) return own;
            static const auto any_json = Schema::compile({Type::json, std::make_shared<const std::string>("{}")});
            return any_json.value().get();
        }
    };

    std::string not_a_version(std::int32_t id) const {
        return concat("schema id ", id, " is not a version of subject ", subject_);
    }

    std::string subject_;
    std::int32_t latest_;
    bool has_null_columns_ = false;
    std::map<std::int32_t, Version> versions_;
};

}  // namespace

std::shared_ptr<const record::RegisteredSchemas> make_stream_schemas(std::string subject, std::int32_t latest,
                                                                     std::vector<StreamVersion> versions) {
    return std::make_shared<StreamSchemas>(std::move(subject), latest, std::move(versions));
}

}  // namespace weir::schemas
