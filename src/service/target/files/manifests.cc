#include "target/files/manifests.h"

#include "base/varint.h"
#include "base/wire.h"

#include <algorithm>
#include <utility>

namespace weir::target {
namespace {

constexpr std::string_view avro_magic = "Obj\x01";
constexpr std::string_view avro_sync = "\x8f\x1b\xe2weirhouse\xc4\x5d\x97\x31";
static_assert(avro_sync.size() == 16);

enum EntryStatus : std::uint8_t { entry_existing = 0, entry_added = 1 };

std::string avro_field(const char* name, const std::string& type, int id) {
    return R"({"name":")" + std::string(name) + R"(","type":)" + type + R"(,"field-id":)" + std::to_string(id) + '}';
}
std::string avro_record(const std::string& name, const std::vector<std::string>& fields) {
    std::string out = R"({"type":"record","name":")" + name + R"(","fields":[)";
    for (const std::string& field : fields)
        out += field + ',';
    out.back() = ']';
    return out + '}';
}
std::string avro_optional(const std::string& type) {
    return "[\"null\"," + type + ']';
}
constexpr const char *avro_int = "\"int\"", *avro_long = "\"long\"", *avro_string = "\"string\"",
                     *avro_bytes = "\"bytes\"";

// By field id. The id of the values follows that of the keys.
std::string avro_map(const char* name, int id, int key_id, const char* value_type) {
    const std::string item =
        avro_record("k" + std::to_string(key_id) + "_v" + std::to_string(key_id + 1),
                    {avro_field("key", avro_int, key_id), avro_field("value", value_type, key_id + 1)});
    return avro_field(name, avro_optional(R"({"type":"array","logicalType":"map","items":)" + item + '}'), id);
}

std::string manifest_schema() {
    const std::string day = avro_field("_day", avro_optional(R"({"type":"int","logicalType":"date"})"), 1000);
    const std::string file = avro_record(
        "r2", {avro_field("content", avro_int, 134), avro_field("file_path", avro_string, 100),
               avro_field("file_format", avro_string, 101), avro_field("partition", avro_record("r102", {day}), 102),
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

struct AvroOut {
    AvroOut& number(std::int64_t value) {
        append_zigzag(out, value);
        return *this;
    }
    AvroOut& bytes(std::string_view value) {
        number(static_cast<std::int64_t>(value.size())).out += value;
        return *this;
    }
    AvroOut& present(bool is_present = true) { return number(is_present ? 1 : 0); }  // the branch of ["null", T]

    std::string out;
};

struct AvroIn {
    std::int64_t number() { return read_zigzag(in); }
    std::string_view bytes() { return in.take(static_cast<std::size_t>(number())); }

    WireReader in;
};

std::string avro_file(const std::string& schema, std::map<std::string, std::string> metadata,
                      const std::vector<std::string>& records) {
    metadata.insert({{"avro.schema", schema}, {"avro.codec", "null"}, {"format-version", "2"}});
    AvroOut file{std::string(avro_magic)};
    file.number(static_cast<std::int64_t>(metadata.size()));
    for (const auto& [key, value] : metadata)
        file.bytes(key).bytes(value);
    file.number(0).out += avro_sync;
    for (const std::string& record : records)
        file.number(1).bytes(record).out += avro_sync;
    return std::move(file.out);
}

Error foreign_manifest() {
    return {Errc::corrupt, "it is damaged, or another program wrote it"};
}

Result<std::vector<std::string_view>> avro_records(std::string_view bytes) {
    AvroIn file{WireReader(bytes)};
    if (file.in.take(avro_magic.size()) != avro_magic) return foreign_manifest();
    for (std::int64_t left = file.number(); left > 0 && file.in.ok(); left--) {
        file.bytes();
        file.bytes();
    }
    if (file.number() != 0 || file.in.take(avro_sync.size()) != avro_sync) return foreign_manifest();
    std::vector<std::string_view> records;
    while (!file.in.at_end()) {
        if (file.number() != 1) return foreign_manifest();
        records.push_back(file.bytes());
        if (records.back().empty() || file.in.take(avro_sync.size()) != avro_sync) return foreign_manifest();
    }
    return records;
}

}  // namespace

ManifestWriter::ManifestWriter(std::int64_t snapshot, std::int64_t sequence) {
    listed_.snapshot = snapshot;
    listed_.sequence = listed_.min_sequence = sequence;
}

void ManifestWriter::add(const DataFile& file, const std::string& uri, const std::vector<parquet::Field>& fields) {
    // The numbers are written out, not inherited, so that the entry stays right in a later manifest.
    AvroOut entry;
    entry.number(entry_added).present().number(listed_.snapshot);
    entry.present().number(listed_.sequence).present().number(listed_.sequence);
    entry.number(0).bytes(uri).bytes("PARQUET").present(file.day.has_value());
    if (file.day) entry.number(*file.day);
    entry.number(file.rows).number(static_cast<std::int64_t>(file.bytes.size()));
    using Statistics = parquet::ColumnStatistics;
    for (const auto count : {&Statistics::values, &Statistics::nulls}) {
        entry.present();
        for (std::size_t c = 0; c < fields.size(); c++)
            entry.number(1).number(fields[c].id).number(file.statistics[c].*count);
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
    listed_.has_null_day |= !file.day;
    listed_.first_day = std::min(listed_.first_day, file.day.value_or(INT32_MAX));
    listed_.last_day = std::max(listed_.last_day, file.day.value_or(INT32_MIN));
}

Status ManifestWriter::merge(const Manifest& earlier, std::string_view bytes) {
    const std::vector<std::string_view> records = TRY(avro_records(bytes));
    if (std::ssize(records) != earlier.added_files + earlier.existing_files) return foreign_manifest();
    for (const std::string_view record : records)
        entries_.emplace_back(record).front() = entry_existing;
    listed_.min_sequence = std::min(listed_.min_sequence, earlier.min_sequence);
    listed_.existing_files += std::ssize(records);
    listed_.existing_rows += earlier.added_rows + earlier.existing_rows;
    listed_.has_null_day |= earlier.has_null_day;
    listed_.first_day = std::min(listed_.first_day, earlier.first_day);
    listed_.last_day = std::max(listed_.last_day, earlier.last_day);
    return {};
}

std::string ManifestWriter::finish(const std::string& uri, const std::map<std::string, std::string>& metadata) {
    std::string file = avro_file(manifest_schema(), metadata, entries_);
    listed_.uri = uri;
    listed_.bytes = std::ssize(file);
    return file;
}

std::string encode_manifest_list(const std::vector<Manifest>& manifests) {
    std::vector<std::string> records;
    records.reserve(manifests.size());
    for (const Manifest& one : manifests) {
        AvroOut record;
        record.bytes(one.uri).number(one.bytes).number(0).number(0);
        record.number(one.sequence).number(one.min_sequence).number(one.snapshot);
        record.number(one.added_files).number(one.existing_files).number(0);
        record.number(one.added_rows).number(one.existing_rows).number(0);
        record.present().number(1).out += static_cast<char>(one.has_null_day);
        const bool has_days = one.first_day <= one.last_day;
        for (const std::int32_t day : {one.first_day, one.last_day}) {
            record.present(has_days);
            if (has_days) record.bytes(bytes_of(lei32(day)));
        }
        records.push_back(std::move(record.number(0).out));
    }
    return avro_file(manifest_list_schema(), {}, records);
}

Result<std::vector<Manifest>> decode_manifest_list(std::string_view bytes) {
    std::vector<Manifest> manifests;
    for (const std::string_view text : TRY(avro_records(bytes))) {
        AvroIn record{WireReader(text)};
        Manifest& one = manifests.emplace_back();
        one.uri = record.bytes();
        std::int64_t fixed = 0;  // what encode_manifest_list() always writes alike
        for (std::int64_t* number :
             {&one.bytes, &fixed, &fixed, &one.sequence, &one.min_sequence, &one.snapshot, &one.added_files,
              &one.existing_files, &fixed, &one.added_rows, &one.existing_rows, &fixed, &fixed, &fixed})
            *number = record.number();
        one.has_null_day = record.in.u8() != 0;
        for (std::int32_t* day : {&one.first_day, &one.last_day})
            if (record.number() == 1) *day = WireReader(record.bytes()).i32();
        if (record.number() != 0 || !record.in.ok() || !record.in.at_end()) return foreign_manifest();
    }
    return manifests;
}

}  // namespace weir::target
