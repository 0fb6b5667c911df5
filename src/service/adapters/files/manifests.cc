#include "adapters/files/manifests.h"

#include "adapters/files/avro_file.h"
#include "adapters/files/field_values.h"
#include "base/encodings.h"
#include "base/text.h"
#include "base/wire.h"

#include <nlohmann/json.hpp>

#include <algorithm>
#include <array>
#include <cctype>
#include <utility>

namespace weir::adapters {
namespace {

enum EntryStatus : std::uint8_t { entry_existing = 0, entry_added = 1, entry_deleted = 2 };

// The only unions are those of avro_optional().
std::string avro_field(std::string_view name, const std::string& type, int id) {
    return concat(R"({"name":")", name, R"(","type":)", type, type.starts_with('[') ? R"(,"default":null)" : "",
                  R"(,"field-id":)", id, '}');
}
std::string avro_record(const std::string& name, const std::vector<std::string>& fields) {
    return concat(R"({"type":"record","name":")", name, R"(","fields":[)", join_with(fields, ","), "]}");
}
std::string avro_optional(const std::string& type) {
    return "[\"null\"," + type + ']';
}
constexpr const char *avro_int = "\"int\"", *avro_long = "\"long\"", *avro_string = "\"string\"",
                     *avro_bytes = "\"bytes\"";

// By field id. The id of the values follows that of the keys.
std::string avro_map(const char* name, int id, int key_id, const char* value_type) {
    const std::string item =
        avro_record(concat("k", key_id, "_v", key_id + 1),
                    {avro_field("key", avro_int, key_id), avro_field("value", value_type, key_id + 1)});
    return avro_field(name, avro_optional(R"({"type":"array","logicalType":"map","items":)" + item + '}'), id);
}

std::string avro_type_of(const PartitionField& field) {
    using enum parquet::Type;
    const parquet::Type type = field.result_type();
    if (type == date) return R"({"type":"int","logicalType":"date"})";
    if (type == time_us) return R"({"type":"long","logicalType":"time-micros"})";
    if (type == uuid) return concat(R"({"type":"fixed","size":16,"logicalType":"uuid","name":"uuid_)", field.id, "\"}");
    if (type == timestamp_us || type == local_timestamp_us)
        return concat(R"({"type":"long","logicalType":"timestamp-micros","adjust-to-utc":)",
                      type == timestamp_us ? "true}" : "false}");
    return type == boolean ? "\"boolean\""
           : type == int32 ? avro_int
           : type == int64 ? avro_long
           : type == text  ? avro_string
                           : avro_bytes;
}

// Readers find a field by its id, so any name can stand for one that Avro does not allow.
std::string avro_name_of(const PartitionField& field) {
    const auto is_allowed = [](unsigned char c) { return std::isalnum(c) != 0 || c == '_'; };
    return std::ranges::all_of(field.name, is_allowed) && field.name >= "A" ? field.name : concat("_field_", field.id);
}

void put_partition_value(AvroOut& out, parquet::Type type, const PartitionValue& value) {
    out.present(value != PartitionValue());
    if (const auto* number = std::get_if<std::int64_t>(&value)) {
        if (type == parquet::Type::boolean)
            out.out += static_cast<char>(*number);
        else
            out.number(*number);
    } else if (const auto* bytes = std::get_if<std::string>(&value)) {
        if (type != parquet::Type::uuid) out.number(std::ssize(*bytes));
        out.out += *bytes;
    }
}

PartitionValue take_partition_value(WireReader& in, std::string_view avro_type) {
    if (read_zigzag(in) == 0) return {};
    if (avro_type == "boolean") return std::int64_t{in.u8()};
    if (avro_type == "int" || avro_type == "long") return read_zigzag(in);
    return std::string(in.take(avro_type == "fixed" ? 16 : static_cast<std::size_t>(read_zigzag(in))));
}

// Returns Avro's type of each partition field in a manifest_schema().
Result<std::vector<std::string>> partition_types_in(std::string_view schema) {
    std::vector<std::string> types;
    try {
        const nlohmann::json file = nlohmann::json::parse(schema).at("fields").at(4).at("type");
        for (const nlohmann::json& field : file.at("fields").at(3).at("type").at("fields")) {
            const nlohmann::json& type = field.at("type").at(1);
            types.push_back((type.is_object() ? type.at("type") : type).get<std::string>());
        }
    } catch (const nlohmann::json::exception& failure) {
        return Error{Errc::corrupt, failure.what()};
    }
    return types;
}

// The table spec's "single-value serialization".
std::optional<std::string> bound_bytes(parquet::Type type, const PartitionValue& value) {
    if (const auto* bytes = std::get_if<std::string>(&value)) return *bytes;
    const auto* const number = std::get_if<std::int64_t>(&value);
    if (number == nullptr) return std::nullopt;
    const bool is_short = parquet::physical_of(type) == parquet::Physical::int32;
    return std::string(bytes_of(lei64(*number)).substr(0, type == parquet::Type::boolean ? 1 : is_short ? 4 : 8));
}

std::string manifest_schema(const PartitionSpec& spec) {
    std::vector<std::string> partition;
    partition.reserve(spec.fields.size());
    for (const PartitionField& field : spec.fields)
        partition.push_back(
            avro_field(spec.is_daily ? "_day" : avro_name_of(field), avro_optional(avro_type_of(field)), field.id));
    const std::string file = avro_record(
        "r2",
        {avro_field("content", avro_int, 134), avro_field("file_path", avro_string, 100),
         avro_field("file_format", avro_string, 101), avro_field("partition", avro_record("r102", partition), 102),
         avro_field("record_count", avro_long, 103), avro_field("file_size_in_bytes", avro_long, 104),
         avro_map("value_counts", 109, 119, avro_long), avro_map("null_value_counts", 110, 121, avro_long),
         avro_map("lower_bounds", 125, 126, avro_bytes), avro_map("upper_bounds", 128, 129, avro_bytes)});
    return avro_record(
        "manifest_entry",
        {avro_field("status", avro_int, 0), avro_field("snapshot_id", avro_optional(avro_long), 1),
         avro_field("sequence_number", avro_optional(avro_long), 3),
         avro_field("file_sequence_number", avro_optional(avro_long), 4), avro_field("data_file", file, 2)});
}

std::string manifest_list_schema() {
    const std::string summary = avro_record("r508", {avro_field("contains_null", "\"boolean\"", 509),
                                                     avro_field("lower_bound", avro_optional(avro_bytes), 510),
                                                     avro_field("upper_bound", avro_optional(avro_bytes), 511)});
    return avro_record(
        "manifest_file",
        {avro_field("manifest_path", avro_string, 500), avro_field("manifest_length", avro_long, 501),
         avro_field("partition_spec_id", avro_int, 502), avro_field("content", avro_int, 517),
         avro_field("sequence_number", avro_long, 515), avro_field("min_sequence_number", avro_long, 516),
         avro_field("added_snapshot_id", avro_long, 503), avro_field("added_files_count", avro_int, 504),
         avro_field("existing_files_count", avro_int, 505), avro_field("deleted_files_count", avro_int, 506),
         avro_field("added_rows_count", avro_long, 512), avro_field("existing_rows_count", avro_long, 513),
         avro_field("deleted_rows_count", avro_long, 514),
         avro_field("partitions", avro_optional(R"({"type":"array","element-id":508,"items":)" + summary + '}'), 507)});
}

// The numbers of a manifest list's record by field id, in the order of manifest_list_schema().
constexpr auto listed_numbers =
    std::to_array<std::pair<int, std::int64_t Manifest::*>>({{501, &Manifest::bytes},
                                                             {502, &Manifest::spec},
                                                             {517, &Manifest::content},
                                                             {515, &Manifest::sequence},
                                                             {516, &Manifest::min_sequence},
                                                             {503, &Manifest::snapshot},
                                                             {504, &Manifest::added_files},
                                                             {505, &Manifest::existing_files},
                                                             {506, &Manifest::deleted_files},
                                                             {512, &Manifest::added_rows},
                                                             {513, &Manifest::existing_rows},
                                                             {514, &Manifest::deleted_rows}});

// `names`: of the fields, by id. Writers differ in them. Throws what the JSON library throws.
Manifest listed_manifest(const nlohmann::json& record, std::map<int, std::string>& names) {
    Manifest one;
    one.uri = record.at(names[500]);
    for (const auto& [id, number] : listed_numbers)
        one.*number = record.at(names[id]);
    const auto partitions = record.find(names[507]);
    if (partitions == record.end() || partitions->is_null()) return one;
    std::vector<PartitionSummary>& summaries = one.partitions.emplace();
    for (const nlohmann::json& field : *partitions) {
        const auto bound = [&field](const char* name) -> std::optional<std::string> {
            const nlohmann::json value = field.value(name, nlohmann::json());
            return value.is_null() ? std::nullopt : bytes_of_base64(value.get<std::string>());
        };
        summaries.push_back({field.at("contains_null"), bound("lower_bound"), bound("upper_bound")});
    }
    return one;
}

}  // namespace

ManifestWriter::ManifestWriter(std::int64_t snapshot, std::int64_t sequence, const PartitionSpec& spec)
    : spec_(spec), bounds_(spec.fields.size()) {
    listed_.spec = spec.id;
    listed_.snapshot = snapshot;
    listed_.sequence = listed_.min_sequence = sequence;
}

void ManifestWriter::add(const DataFile& file, const std::string& uri, const std::vector<parquet::Field>& fields) {
    // The numbers are written out, not inherited, so that the entry stays right in a later manifest.
    AvroOut entry;
    entry.number(entry_added).present().number(listed_.snapshot);
    entry.present().number(listed_.sequence).present().number(listed_.sequence);
    entry.number(0).bytes(uri).bytes("PARQUET");
    for (std::size_t f = 0; f < spec_.fields.size(); f++)
        put_partition_value(entry, spec_.fields[f].result_type(), file.partition.at(f));
    entry.number(file.rows).number(file.size);
    using Statistics = parquet::ColumnStatistics;
    for (const auto count : {&Statistics::values, &Statistics::nulls}) {
        entry.present();
        for (std::size_t c = 0; c < fields.size(); c++)
            if (fields[c].id != left_out_id) entry.number(1).number(fields[c].id).number(file.statistics[c].*count);
        entry.number(0);
    }
    for (const auto bound : {&Statistics::min, &Statistics::max}) {
        entry.present();
        for (std::size_t c = 0; c < fields.size(); c++) {
            if (const auto& value = file.statistics[c].*bound) entry.number(1).number(fields[c].id).bytes(*value);
        }
        entry.number(0);
    }
    entries_.push_back(std::move(entry.out));
    listed_.added_files++;
    listed_.added_rows += file.rows;
    note_partition(file.partition);
}

void ManifestWriter::note_partition(const Partition& partition) {
    const PartitionValue null;
    for (std::size_t f = 0; f < std::min(bounds_.size(), partition.size()); f++) {
        Bounds& bounds = bounds_[f];
        bounds.has_null |= partition[f] == null;
        if (partition[f] != null && (bounds.lower == null || partition[f] < bounds.lower)) bounds.lower = partition[f];
        if (bounds.upper < partition[f]) bounds.upper = partition[f];
    }
}

void ManifestWriter::keep(const OwnFile& file) {
    entries_.push_back(AvroOut().number(entry_existing).present().number(file.snapshot).out + file.entry);
    listed_.min_sequence = std::min(listed_.min_sequence, file.sequence);
    listed_.existing_files++;
    listed_.existing_rows += file.rows;
    note_partition(file.partition);
}

void ManifestWriter::remove(const OwnFile& file) {
    entries_.push_back(AvroOut().number(entry_deleted).present().number(listed_.snapshot).out + file.entry);
    listed_.deleted_files++;
    listed_.deleted_rows += file.rows;
    note_partition(file.partition);
}

std::string ManifestWriter::finish(const std::string& uri, const std::map<std::string, std::string>& metadata) {
    std::string file = encode_avro_file(manifest_schema(spec_), metadata, entries_);
    listed_.uri = uri;
    listed_.bytes = std::ssize(file);
    std::vector<PartitionSummary>& summaries = listed_.partitions.emplace();
    for (std::size_t f = 0; f < bounds_.size(); f++) {
        const parquet::Type type = spec_.fields[f].result_type();
        summaries.push_back(
            {bounds_[f].has_null, bound_bytes(type, bounds_[f].lower), bound_bytes(type, bounds_[f].upper)});
    }
    return file;
}

Result<std::vector<OwnFile>> decode_own_manifest(std::string_view bytes) {
    const AvroFile manifest = TRY(AvroFile::open(bytes));
    Error damaged{Errc::corrupt, "it does not have the entries that a sink writes"};
    if (!manifest.is_own) return damaged;
    const std::vector<std::string> partition_types = TRY(partition_types_in(manifest.schema));
    std::vector<OwnFile> files;
    for (const AvroFile::Block& block : manifest.blocks) {
        WireReader in(block.bytes);
        const auto after = [&in](int skipped) {  // a number that follows so many others
            for (; skipped > 0; skipped--)
                read_zigzag(in);
            return read_zigzag(in);
        };
        OwnFile& file = files.emplace_back();
        file.snapshot = after(2);
        file.entry = block.bytes.substr(block.bytes.size() - in.left());
        file.sequence = after(1);
        file.uri = in.take(static_cast<std::size_t>(after(3)));
        (void)in.take(static_cast<std::size_t>(after(0)));
        for (const std::string& type : partition_types)
            file.partition.push_back(take_partition_value(in, type));
        file.rows = after(0);
        file.size = after(0);
        while (after(1) == 1 && in.ok())
            file.field_ids.push_back(after(0));
        if (block.count != 1 || !in.ok()) return damaged;
    }
    return files;
}

Result<std::vector<OwnFile>> decode_live_files(std::string_view bytes) {
    std::vector<OwnFile> files;
    try {
        TRY(TRY(AvroFile::open(bytes)).read([&files](const nlohmann::json& entry) {
            if (entry.at("status") == static_cast<int>(entry_deleted)) return;
            files.emplace_back().uri = entry.at("data_file").at("file_path");
            files.back().size = entry.at("data_file").at("file_size_in_bytes");
        }));
    } catch (const nlohmann::json::exception& failure) {
        return Error{Errc::corrupt, failure.what()};
    }
    return files;
}

std::string encode_manifest_list(const std::vector<Manifest>& manifests, std::map<std::string, std::string> metadata) {
    std::vector<std::string> records;
    records.reserve(manifests.size());
    for (const Manifest& one : manifests) {
        AvroOut record;
        record.bytes(one.uri);
        for (const auto& [id, number] : listed_numbers)
            record.number(one.*number);
        record.present(one.partitions.has_value());
        if (one.partitions) {
            for (const PartitionSummary& field : *one.partitions) {
                record.number(1).out += static_cast<char>(field.has_null);
                for (const std::optional<std::string>& bound : {field.lower, field.upper}) {
                    record.present(bound.has_value());
                    if (bound) record.bytes(*bound);
                }
            }
            record.number(0);
        }
        records.push_back(std::move(record.out));
    }
    metadata["format-version"] = "2";
    return encode_avro_file(manifest_list_schema(), std::move(metadata), records);
}

Result<std::vector<Manifest>> decode_manifest_list(std::string_view bytes) {
    const AvroFile file = TRY(AvroFile::open(bytes));
    std::vector<Manifest> manifests;
    try {
        const nlohmann::json schema = nlohmann::json::parse(file.schema);
        std::map<int, std::string> names;
        for (const nlohmann::json& field : schema.at("fields"))
            names[field.at("field-id")] = field.at("name");
        TRY(file.read([&](const nlohmann::json& record) { manifests.push_back(listed_manifest(record, names)); }));
    } catch (const nlohmann::json::exception& failure) {
        return Error{Errc::corrupt, failure.what()};
    }
    return manifests;
}

}  // namespace weir::adapters
