#include "adapters/files/table_metadata.h"

#include "adapters/files/data_file.h"
#include "adapters/files/field_values.h"
#include "adapters/sinks/sinks.h"
#include "base/ascii.h"
#include "base/encodings.h"
#include "base/json.h"
#include "base/number_text.h"
#include "base/wire.h"
#include "os/clock.h"

#include <algorithm>
#include <array>
#include <set>
#include <utility>

namespace weir::adapters {
namespace {

constexpr std::int64_t snapshots_kept_min = 50;
constexpr std::size_t expired_at_once_max = 8;
constexpr int day_field_id = 1000;

using IcebergType = std::pair<parquet::Type, std::string_view>;
constexpr auto iceberg_types = std::to_array<IcebergType>({{parquet::Type::boolean, "boolean"},
                                                           {parquet::Type::int32, "int"},
                                                           {parquet::Type::int64, "long"},
                                                           {parquet::Type::real32, "float"},
                                                           {parquet::Type::real, "double"},
                                                           {parquet::Type::date, "date"},
                                                           {parquet::Type::time_us, "time"},
                                                           {parquet::Type::local_timestamp_us, "timestamp"},
                                                           {parquet::Type::timestamp_us, "timestamptz"},
                                                           {parquet::Type::text, "string"},
                                                           {parquet::Type::uuid, "uuid"},
                                                           {parquet::Type::blob, "binary"}});

std::string type_name_of(const Json& column) {  // "list" for any list
    const Json& type = column.at("type");
    return (type.is_object() ? type.at("type") : type).get<std::string>();
}

// Returns nothing for a type that sinks cannot write.
std::optional<parquet::Field> field_of_column(const Json& column) {
    constexpr std::string_view decimal = "decimal(";
    parquet::Field field{column.at("name").get<std::string>(), parquet::Type::decimal,
                         column.at("id").get<std::int32_t>(), column.value("required", false)};
    std::string type = type_name_of(column);
    std::erase(type, ' ');
    if (type.starts_with(decimal)) {
        field.precision = leading_number<std::uint8_t>(type.substr(decimal.size()));
        field.scale = leading_number<std::uint8_t>(type.substr(type.find(',') + 1));
        return field.precision <= 38 ? std::optional(field) : std::nullopt;
    }
    const auto* const known = std::ranges::find(iceberg_types, std::string_view(type), &IcebergType::second);
    if (known == iceberg_types.end()) return std::nullopt;
    field.type = known->first;
    return field;
}

bool may_round(const parquet::Field& own, const parquet::Field& other) {
    if (own.type == other.type) return other.scale < own.scale;
    return own.type != parquet::Type::int32 && other.type != parquet::Type::text;
}

// Most readers ignore the case of names, and would fail on two columns that differ only in that.
Json* column_for(const parquet::Field& field, const std::vector<parquet::Field>& all, Json& columns) {
    Json* similar = nullptr;
    for (Json& column : columns) {
        const std::string name = column.at("name");
        if (name == field.name) return &column;
        if (same_text(name, field.name) && std::ranges::count(all, name, &parquet::Field::name) == 0) similar = &column;
    }
    return similar;
}

// Writers differ in "decimal(9,2)" and "decimal(9, 2)".
std::string without_spaces(const nlohmann::json& type) {
    std::string text = type.dump();
    std::erase(text, ' ');
    return text;
}

// Iceberg allows a decimal more digits, and its files stay as they are.
bool is_narrower_decimal(const nlohmann::json& type, parquet::Field field) {
    while (field.type == parquet::Type::decimal && field.precision > 1) {
        --field.precision;
        if (without_spaces(type) == without_spaces(iceberg_type(field))) return true;
    }
    return false;
}

std::string random_uuid() {
    std::string uuid = to_hex(bytes_of(le64(os::random_u64()))) + to_hex(bytes_of(le64(os::random_u64())));
    uuid[12] = '4';
    uuid[16] = '8';
    for (const std::size_t at : {20U, 16U, 12U, 8U})
        uuid.insert(at, "-");
    return uuid;
}

}  // namespace

std::string iceberg_type(const parquet::Field& field) {
    if (field.type == parquet::Type::decimal) return concat("decimal(", field.precision, ", ", field.scale, ")");
    const auto* const known = std::ranges::find(iceberg_types, field.type, &IcebergType::first);
    return std::string(known == iceberg_types.end() ? "string" : known->second);
}

std::string plain_uri(const std::string& uri) {
    if (uri.starts_with("s3a://") || uri.starts_with("s3n://")) return "s3" + uri.substr(3);
    if (uri.starts_with('/')) return "file://" + uri;
    return uri.starts_with("file:/") && !uri.starts_with("file://") ? "file://" + uri.substr(5) : uri;
}

// Catalogs leave out what is empty.
TableMetadata::TableMetadata(std::string_view text) : json_(nlohmann::json::parse(text)) {
    for (const char* list : {"snapshots", "snapshot-log"})
        if (json_[list].is_null()) json_[list] = Json::array();
    for (const char* object : {"properties", "refs"})
        if (json_[object].is_null()) json_[object] = Json::object();
}

TableMetadata TableMetadata::of_new_table(const std::string& location) {
    TableMetadata table(R"({"format-version": 2, "last-sequence-number": 0, "last-updated-ms": 0, "last-column-id": 0,
        "current-schema-id": -1, "schemas": [], "default-spec-id": 0, "partition-specs": [], "last-partition-id": 1000,
        "default-sort-order-id": 0, "sort-orders": [{"order-id": 0, "fields": []}], "properties": {},
        "current-snapshot-id": -1, "snapshots": [], "snapshot-log": [], "refs": {}})");
    table.json_["table-uuid"] = random_uuid();
    table.json_["location"] = location;
    return table;
}

std::string TableMetadata::text(std::int64_t now_ms) {
    json_["last-updated-ms"] = std::max(now_ms, updated_ms());
    return json_.dump();
}

Status TableMetadata::check(const std::string& location) const {
    if (plain_uri(json_.at("location")) != plain_uri(location))
        return Error{Errc::unsupported, "was moved here from another place. Move it back, or use another target"};
    if (json_.at("format-version") == 2) return {};
    return make_error(Errc::unsupported, "has format version ", json_.at("format-version").dump(),
                      ", and sinks write only version 2. ",
                      json_.at("format-version") == 1 ? "Set its property format-version to 2, then use RESUME SINK"
                                                      : "Create a sink with another target");
}

std::string TableMetadata::property(const std::string& name) const {
    return json_.contains("properties") ? json_.at("properties").value(name, "") : "";
}

std::map<std::string, std::string> TableMetadata::properties_after(std::string_view prefix) const {
    std::map<std::string, std::string> found;
    for (const auto& one : json_.at("properties").items())
        if (one.key().starts_with(prefix)) found[one.key().substr(prefix.size())] = one.value().get<std::string>();
    return found;
}

const nlohmann::json* TableMetadata::find(const char* list, const char* id_member, const nlohmann::json& id) const {
    if (!json_.contains(list)) return nullptr;
    for (const nlohmann::json& item : json_.at(list))
        if (item.at(id_member) == id) return &item;
    return nullptr;
}

const nlohmann::json& TableMetadata::schema() const {
    static const nlohmann::json none{{"type", "struct"}, {"fields", nlohmann::json::array()}};
    const nlohmann::json* const current = find("schemas", "schema-id", json_.at("current-schema-id"));
    return current != nullptr ? *current : none;
}

bool TableMetadata::has_column(const std::string& name) const {
    const nlohmann::json& columns = schema().at("fields");
    return std::any_of(columns.begin(), columns.end(),
                       [&](const nlohmann::json& one) { return one.at("name") == name; });
}

bool TableMetadata::is_created_by_sink() const {
    const Json* const spec = find("partition-specs", "spec-id", 0);
    return spec == nullptr || (spec->at("fields").size() == 1 && spec->at("fields").at(0).at("name") == "_day");
}

Result<bool> TableMetadata::match_schema(const Sink& sink, std::vector<parquet::Field>& fields) {
    Json next = schema();
    Json& columns = next.at("fields");
    bool has_match = columns.empty();
    for (std::size_t c = 0; c < fields.size(); c++) {
        parquet::Field& field = fields[c];
        if (field.id == left_out_id) continue;
        Json* const column = column_for(field, fields, columns);
        if (column == nullptr) {
            field.id = json_.at("last-column-id").get<std::int32_t>() + 1;
            json_["last-column-id"] = field.id;
            columns.push_back(
                {{"id", field.id}, {"name", field.name}, {"required", false}, {"type", iceberg_type(field)}});
            continue;
        }
        if (is_narrower_decimal(column->at("type"), field) &&
            (is_created_by_sink() || sink.relation.columns.at(c).is_widened))
            (*column)["type"] = iceberg_type(field);
        const std::optional<parquet::Field> found = field_of_column(*column);
        // Nobody has chosen the types of a table that the sink has created, so they must not round a value.
        if (!found || !can_fill(field.type, found->type) || (is_created_by_sink() && may_round(field, *found)))
            return make_error(
                Errc::unsupported, "has the type ", type_name_of(*column), " in the column ", field.name,
                ", where the sink has values of the type ", iceberg_type(field),
                ". Rename that column there and use RESUME SINK, which adds a new one. Or write a derived "
                "stream or view that casts it or leaves it out");
        field = *found;
        has_match = true;
    }
    for (const Json& column : columns) {
        if (column.value("required", false) &&
            std::ranges::count(fields, column.at("id").get<std::int32_t>(), &parquet::Field::id) == 0)
            return lacks_required_column(sink, column.at("name"), "Make it optional");
    }
    if (!has_match && !sink.overwrites)
        return make_error(Errc::unsupported,
                          "has no column of the same name as one of the sink's. Use another target, "
                          "or give it the sink's columns: RESUME SINK ",
                          sink.name, " OVERWRITE");
    if (next == schema()) return false;
    add_schema(std::move(next));
    return true;
}

Result<PartitionSpec> TableMetadata::match_spec(const Sink& sink, const std::vector<parquet::Field>& fields) {
    Json day{{"name", "_day"},
             {"transform", "day"},
             {"source-id", fields.at(time_field_of(sink, fields)).id},
             {"field-id", day_field_id}};
    if (json_.at("partition-specs").empty())
        json_["partition-specs"].push_back({{"spec-id", 0}, {"fields", Json::array({day})}});
    const Json* const first = find("partition-specs", "spec-id", 0);
    if (first != nullptr && !first->at("fields").empty()) day["name"] = first->at("fields").at(0).at("name");
    const bool began_daily = first != nullptr && first->at("fields") == Json::array({day});
    Result<PartitionSpec> spec = read_spec(json_.at("default-spec-id").get<std::int64_t>(), fields);
    if (!spec && began_daily) spec = read_spec(0, fields);  // files may follow any spec of their table
    if (spec) spec.value().is_daily = began_daily && spec.value().id == 0;
    return spec;
}

Result<PartitionSpec> TableMetadata::read_spec(std::int64_t id, const std::vector<parquet::Field>& fields) const {
    const Json* const listed = find("partition-specs", "spec-id", id);
    if (listed == nullptr) return Error{Errc::unsupported, "lacks its default partition spec. Use another target"};
    PartitionSpec spec{id};
    for (const Json& part : listed->at("fields")) {
        const std::string name = part.at("name"), transform = part.at("transform");
        std::optional<parquet::Field> source;
        for (const Json& column : schema().at("fields"))
            if (column.at("id") == part.at("source-id")) source = field_of_column(column);
        std::optional<PartitionField> field = source ? PartitionField::of(transform, source->type) : std::nullopt;
        if (!source || !field)
            return make_error(Errc::unsupported, "has the partition field ", name, " (", transform,
                              "), which the sink cannot compute for that column's type. Drop it from the table's "
                              "partition spec, then use RESUME SINK");
        field->name = name;
        field->id = part.at("field-id");
        if (const auto filled = std::ranges::find(fields, source->id, &parquet::Field::id); filled != fields.end())
            field->source = static_cast<std::size_t>(filled - fields.begin());
        spec.fields.push_back(std::move(*field));
    }
    return spec;
}

bool TableMetadata::replace_schema(std::vector<parquet::Field>& fields) {
    const Json& present = schema().at("fields");
    Json columns = Json::array();
    for (parquet::Field& field : fields) {
        if (field.id == left_out_id) continue;
        const auto same = std::find_if(present.begin(), present.end(), [&](const Json& one) {
            return one.at("name") == field.name &&
                   without_spaces(one.at("type")) == without_spaces(iceberg_type(field));
        });
        if (same != present.end()) {
            columns.push_back(*same);
            columns.back()["required"] = false;
        } else {
            const std::int32_t id = json_.at("last-column-id").get<std::int32_t>() + 1;
            json_["last-column-id"] = id;
            columns.push_back({{"id", id}, {"name", field.name}, {"required", false}, {"type", iceberg_type(field)}});
        }
        field.id = columns.back().at("id");
    }
    if (columns == present) return false;
    add_schema({{"type", "struct"}, {"fields", std::move(columns)}});
    return true;
}

bool TableMetadata::has_partitions() const {
    const Json* const spec = find("partition-specs", "spec-id", json_.at("default-spec-id"));
    return spec != nullptr && !spec->at("fields").empty();
}

TableColumns TableMetadata::columns() const {
    TableColumns table{json_.value("table-uuid", ""), {}};
    for (const Json& column : schema().at("fields"))
        table.columns.push_back({column.at("name"), type_name_of(column), column.at("id")});
    return table;
}

void TableMetadata::rename_columns(const std::vector<std::pair<std::string, std::string>>& renames) {
    if (renames.empty()) return;
    Json next = schema();
    for (Json& column : next.at("fields")) {
        const std::string name = column.at("name");
        const auto renamed = std::ranges::find_if(renames, [&](const auto& one) {
            return one.first == name || (same_text(one.first, name) && !has_column(one.first));
        });
        if (renamed != renames.end()) column["name"] = renamed->second;
    }
    add_schema(std::move(next));
}

void TableMetadata::add_schema(nlohmann::json next) {
    int id = 0;
    for (const Json& one : json_.at("schemas"))
        id = std::max(id, one.at("schema-id").get<int>() + 1);
    json_["current-schema-id"] = next["schema-id"] = id;
    json_["schemas"].push_back(std::move(next));
}

std::int64_t TableMetadata::mixed_spec() {
    std::int64_t id = 0;
    for (const Json& spec : json_.at("partition-specs")) {
        if (spec.at("fields").empty()) return spec.at("spec-id");
        id = std::max(id, spec.at("spec-id").get<std::int64_t>() + 1);
    }
    json_["partition-specs"].push_back({{"spec-id", id}, {"fields", Json::array()}});
    return id;
}

std::map<std::string, std::string> TableMetadata::manifest_metadata(std::int64_t spec_id) const {
    const nlohmann::json* const spec = find("partition-specs", "spec-id", spec_id);
    return {{"schema", schema().dump()},
            {"schema-id", json_.at("current-schema-id").dump()},
            {"partition-spec", spec != nullptr ? spec->at("fields").dump() : "[]"},
            {"partition-spec-id", std::to_string(spec_id)},
            {"format-version", "2"},
            {"content", "data"}};
}

std::string TableMetadata::current_list() const {
    const auto* const current = find("snapshots", "snapshot-id", json_.value("current-snapshot-id", nlohmann::json()));
    return current != nullptr ? current->at("manifest-list").get<std::string>() : "";
}

std::string TableMetadata::newest_summary(const std::string& member) const {
    const auto* const current = find("snapshots", "snapshot-id", json_.value("current-snapshot-id", nlohmann::json()));
    if (current == nullptr || !current->contains("summary")) return {};
    for (const Json& snapshot : json_.at("snapshots"))
        if (snapshot.contains("summary") && snapshot.at("summary").contains(member) &&
            snapshot.at("sequence-number") > current->at("sequence-number"))
            return {};
    return current->at("summary").value(member, "");
}

bool TableMetadata::has_undone(const std::string& member, const std::string& value) const {
    const auto has_it = [&](const Json& snapshot) {
        return snapshot.contains("summary") && snapshot.at("summary").value(member, "") == value;
    };
    const Json& snapshots = json_.at("snapshots");
    std::int64_t first = INT64_MAX;
    for (const Json& snapshot : snapshots)
        if (has_it(snapshot)) first = std::min(first, snapshot.at("sequence-number").get<std::int64_t>());
    if (value.empty() || first == INT64_MAX) return false;
    const Json* at = find("snapshots", "snapshot-id", json_.value("current-snapshot-id", Json()));
    if (at == nullptr) return true;
    for (std::size_t left = snapshots.size(); left > 0 && at != nullptr && !has_it(*at); left--) {
        const Json parent = at->value("parent-snapshot-id", Json());
        if (parent.is_null() || at->value("sequence-number", std::int64_t{0}) < first) return true;
        at = find("snapshots", "snapshot-id", parent);
    }
    return false;
}

std::optional<std::vector<std::string>> TableMetadata::tagged_lists() const {
    std::vector<std::string> lists;
    for (const auto& reference : json_.at("refs").items()) {
        if (reference.key() == "main") continue;
        const Json* const snapshot = find("snapshots", "snapshot-id", reference.value().at("snapshot-id"));
        if (snapshot == nullptr || reference.value().value("type", "") != "tag") return std::nullopt;
        lists.push_back(snapshot->at("manifest-list"));
    }
    return lists;
}

std::vector<TableMetadata::Snapshot> TableMetadata::snapshots() const {
    std::vector<Snapshot> all;
    for (const Json& one : json_.at("snapshots")) {
        const Json parent = one.value("parent-snapshot-id", Json());
        all.push_back({one.at("snapshot-id").get<std::int64_t>(), one.value("sequence-number", std::int64_t{0}),
                       parent.is_null() ? std::nullopt : std::optional(parent.get<std::int64_t>()),
                       one.value("manifest-list", "")});
    }
    return all;
}

void TableMetadata::add_snapshot(std::int64_t id, const std::string& list, nlohmann::json summary,
                                 std::int64_t now_ms) {
    const std::int64_t time_ms = std::max(now_ms, updated_ms()), sequence = next_sequence();
    nlohmann::json snapshot{{"snapshot-id", id},       {"sequence-number", sequence},
                            {"manifest-list", list},   {"schema-id", json_.at("current-schema-id")},
                            {"timestamp-ms", time_ms}, {"summary", std::move(summary)}};
    if (!current_list().empty()) snapshot["parent-snapshot-id"] = json_.at("current-snapshot-id");
    json_["last-updated-ms"] = time_ms;
    json_["last-sequence-number"] = sequence;
    json_["current-snapshot-id"] = json_["refs"]["main"]["snapshot-id"] = id;
    json_["refs"]["main"]["type"] = "branch";
    json_["snapshot-log"].push_back({{"snapshot-id", id}, {"timestamp-ms", time_ms}});
    json_["snapshots"].push_back(std::move(snapshot));
}

nlohmann::json TableMetadata::create_request(const std::string& name) const {
    Json properties = json_.at("properties");
    properties["format-version"] = "2";
    // Otherwise the catalog keeps a metadata file for each commit, for ever.
    properties["write.metadata.delete-after-commit.enabled"] = "true";
    return {{"name", name},
            {"schema", schema()},
            {"partition-spec", json_.at("partition-specs").at(0)},
            {"stage-create", false},
            {"properties", properties}};
}

// A catalog gives a schema the id of an equal one, or else the next free id.
nlohmann::json TableMetadata::request_schema(const TableMetadata& base, nlohmann::json& request) const {
    Json &requirements = request["requirements"], &updates = request["updates"];
    requirements.push_back(
        {{"type", "assert-current-schema-id"}, {"current-schema-id", base.json_.at("current-schema-id")}});
    if (schema().at("fields") == base.schema().at("fields")) return base.json_.at("current-schema-id");
    requirements.push_back(
        {{"type", "assert-last-assigned-field-id"}, {"last-assigned-field-id", base.json_.at("last-column-id")}});
    int id = 0;
    for (const Json& known : base.json_.at("schemas")) {
        id = std::max(id, known.at("schema-id").get<int>() + 1);
        if (known.at("fields") != schema().at("fields")) continue;
        updates.push_back({{"action", "set-current-schema"}, {"schema-id", known.at("schema-id")}});
        return known.at("schema-id");
    }
    Json added = schema();
    added["schema-id"] = id;
    updates.push_back({{"action", "add-schema"}, {"schema", added}, {"last-column-id", json_.at("last-column-id")}});
    updates.push_back({{"action", "set-current-schema"}, {"schema-id", -1}});
    return id;
}

nlohmann::json TableMetadata::commit_request(const TableMetadata& base) const {
    const Json parent = base.current_list().empty() ? Json() : base.json_.at("current-snapshot-id");
    Json request{{"requirements", Json::array()}, {"updates", Json::array()}};
    Json &requirements = request["requirements"], &updates = request["updates"];
    requirements.push_back({{"type", "assert-table-uuid"}, {"uuid", base.json_.at("table-uuid")}});
    requirements.push_back({{"type", "assert-ref-snapshot-id"}, {"ref", "main"}, {"snapshot-id", parent}});
    const Json schema_id = request_schema(base, request);
    for (const Json& spec : json_.at("partition-specs"))
        if (base.find("partition-specs", "spec-id", spec.at("spec-id")) == nullptr)
            updates.push_back({{"action", "add-spec"}, {"spec", spec}});
    if (current_list() != base.current_list()) {
        Json snapshot = json_.at("snapshots").back(), branch = json_.at("refs").at("main");
        snapshot["schema-id"] = schema_id;
        branch.update({{"action", "set-snapshot-ref"}, {"ref-name", "main"}});
        updates.push_back({{"action", "add-snapshot"}, {"snapshot", snapshot}});
        updates.push_back(branch);
    }
    std::set<std::int64_t> kept;
    for (const Json& snapshot : json_.at("snapshots"))
        kept.insert(snapshot.at("snapshot-id").get<std::int64_t>());
    // Older catalogs take only one id in each update.
    for (const Json& snapshot : base.json_.at("snapshots"))
        if (const std::int64_t id = snapshot.at("snapshot-id"); !kept.contains(id))
            updates.push_back({{"action", "remove-snapshots"}, {"snapshot-ids", Json::array({id})}});
    Json changed = Json::object();
    for (const auto& one : json_.at("properties").items())
        if (one.value() != base.property(one.key())) changed[one.key()] = one.value();
    if (!changed.empty()) updates.push_back({{"action", "set-properties"}, {"updates", changed}});
    Json removed = Json::array();
    for (const auto& one : base.json_.at("properties").items())
        if (!json_.at("properties").contains(one.key())) removed.push_back(one.key());
    if (!removed.empty()) updates.push_back({{"action", "remove-properties"}, {"removals", removed}});
    return request;
}

bool TableMetadata::allows_gc() const {
    return !same_text(property("gc.enabled"), "false");
}

// Without an age, a table keeps at least 50 snapshots. With one, the count is as Iceberg has it: 1 unless it is set.
std::set<std::int64_t> TableMetadata::retained_snapshots(std::int64_t now_ms) const {
    const auto age_ms = number_from<std::int64_t>(property("history.expire.max-snapshot-age-ms"));
    const auto count = number_from<std::int64_t>(property("history.expire.min-snapshots-to-keep")).value_or(1);
    const auto is_young = [now_ms](const Json& snapshot, std::int64_t age_ms_max) {
        return now_ms - snapshot.at("timestamp-ms").get<std::int64_t>() < age_ms_max;
    };
    std::set<std::int64_t> retained;
    std::map<std::int64_t, const Json*> by_id;
    std::int64_t from_end = std::ssize(json_.at("snapshots"));
    for (const Json& snapshot : json_.at("snapshots")) {
        const std::int64_t id = snapshot.at("snapshot-id");
        by_id[id] = &snapshot;
        if (age_ms ? is_young(snapshot, *age_ms) : from_end-- <= snapshots_kept_min) retained.insert(id);
    }
    for (const Json& reference : json_.at("refs")) {
        const bool is_branch = reference.value("type", "") == "branch";
        const std::int64_t count_min = is_branch ? reference.value("min-snapshots-to-keep", count) : 1;
        const std::int64_t own_age_ms = reference.value("max-snapshot-age-ms", INT64_MIN);
        auto at = by_id.find(reference.at("snapshot-id").get<std::int64_t>());
        for (std::int64_t kept = 0; at != by_id.end() && kept < std::ssize(by_id); kept++) {
            if (kept > 0 && kept >= count_min && !is_young(*at->second, own_age_ms)) break;
            retained.insert(at->first);
            const Json parent = at->second->value("parent-snapshot-id", Json());
            at = parent.is_null() ? by_id.end() : by_id.find(parent.get<std::int64_t>());
        }
    }
    return retained;
}

TableMetadata::Expired TableMetadata::expire_snapshots(std::int64_t now_ms, const char* only_with) {
    if (!allows_gc()) return {};
    // A catalog may list them in any order.
    if (only_with != nullptr)
        std::ranges::stable_sort(json_.at("snapshots").get_ref<Json::array_t&>(), {},
                                 [](const Json& one) { return one.value("sequence-number", std::int64_t{0}); });
    const std::set<std::int64_t> retained = retained_snapshots(now_ms);
    Json &snapshots = json_.at("snapshots"), &history = json_.at("snapshot-log");
    std::set<std::int64_t> gone, kept;
    Expired expired;
    Json remaining = Json::array();
    std::size_t older_count = 0;  // of those that remain: how many are older than one that is gone
    for (Json& snapshot : snapshots) {
        const std::int64_t id = snapshot.at("snapshot-id");
        const bool may_go =
            only_with == nullptr || (snapshot.contains("summary") && snapshot.at("summary").contains(only_with));
        if (may_go && !retained.contains(id) && gone.size() < expired_at_once_max) {
            gone.insert(id);
            expired.gone.push_back(snapshot.at("manifest-list"));
            expired.newest_ms = std::max(expired.newest_ms, snapshot.at("timestamp-ms").get<std::int64_t>());
            older_count = remaining.size();
        } else {
            kept.insert(id);
            remaining.push_back(std::move(snapshot));
        }
    }
    snapshots = std::move(remaining);
    if (gone.empty()) return expired;
    // A later snapshot has an old manifest only if its parent has it, so the first of each line stands for the rest.
    for (std::size_t at = 0; at < snapshots.size(); at++) {
        const Json parent = snapshots[at].value("parent-snapshot-id", Json());
        if (at < older_count || parent.is_null() || !kept.contains(parent.get<std::int64_t>()))
            expired.heirs.push_back(snapshots[at].at("manifest-list"));
    }
    // The history must have no gaps, or a query as of a time in one would get an older snapshot.
    const auto last_gone = std::find_if(history.rbegin(), history.rend(), [&gone](const Json& entry) {
        return gone.contains(entry.at("snapshot-id").get<std::int64_t>());
    });
    history.erase(history.begin(), last_gone.base());
    return expired;
}

}  // namespace weir::adapters
