// Iceberg's manifests and manifest lists (table spec, version 2), which are Avro container files.
//
// Both can be read whoever wrote them. Only the entries of our own manifests are copied to others.
#pragma once

#include "base/result.h"
#include "parquet/writer.h"
#include "target/files/data_file.h"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::target {

// The values that one partition field has in a manifest.
struct PartitionSummary {
    bool has_null = false;
    std::optional<std::string> lower = {}, upper = {};
    bool operator==(const PartitionSummary&) const = default;
};

// One record of a manifest list.
struct Manifest {
    std::string uri;
    std::int64_t bytes = 0;
    std::int64_t spec = 0, content = 0;  // content 1: it lists delete files
    std::int64_t sequence = 0, min_sequence = 0, snapshot = 0;
    std::int64_t added_files = 0, existing_files = 0, deleted_files = 0;
    std::int64_t added_rows = 0, existing_rows = 0, deleted_rows = 0;
    std::optional<std::vector<PartitionSummary>> partitions;
    bool operator==(const Manifest&) const = default;
};

// An entry of a manifest that ManifestWriter wrote.
struct OwnFile {
    std::string uri;
    std::optional<std::int32_t> day;
    std::int64_t snapshot = 0, sequence = 0, rows = 0, size = 0;
    std::vector<std::int64_t> field_ids;
    std::string entry;  // from its sequence number on
};
Result<std::vector<OwnFile>> decode_own_manifest(std::string_view bytes);  // Errors: corrupt
// The files that any manifest has, without the deleted ones; they only have `uri` and `size`. Errors: corrupt.
Result<std::vector<OwnFile>> decode_live_files(std::string_view bytes);

// Builds a manifest of one snapshot.
class ManifestWriter {
  public:
    // `plain_spec`: the id of a spec without partitions. Without it, the files follow spec 0, which is by day.
    ManifestWriter(std::int64_t snapshot, std::int64_t sequence, std::optional<std::int64_t> plain_spec = {});
    void add(const DataFile& file, const std::string& uri, const std::vector<parquet::Field>& fields);
    void keep(const OwnFile& file);
    void remove(const OwnFile& file);
    bool empty() const { return entries_.empty(); }
    // Returns the file. `metadata` has the table's schema and partition spec.
    std::string finish(const std::string& uri, const std::map<std::string, std::string>& metadata);
    const Manifest& listed() const { return listed_; }  // whole after finish()

  private:
    void note_day(std::optional<std::int32_t> day);

    Manifest listed_;
    bool has_days_ = true, has_null_day_ = false;
    std::int32_t first_day_ = INT32_MAX, last_day_ = INT32_MIN;
    std::vector<std::string> entries_;
};

std::string encode_manifest_list(const std::vector<Manifest>& manifests);
Result<std::vector<Manifest>> decode_manifest_list(std::string_view bytes);  // Errors: corrupt

}  // namespace weir::target
