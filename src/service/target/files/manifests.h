// Iceberg's manifests and manifest lists (table spec, version 2), which are Avro container files.
//
// A manifest list can be read whoever wrote it. Manifests are only merged, and only our own.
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

// Builds the manifest of one snapshot.
class ManifestWriter {
  public:
    ManifestWriter(std::int64_t snapshot, std::int64_t sequence);
    void add(const DataFile& file, const std::string& uri, const std::vector<parquet::Field>& fields);
    // Takes over the entries of an earlier manifest that this class wrote. Errors: corrupt.
    Status merge(const Manifest& earlier, std::string_view bytes);
    // Returns the file. `metadata` has the table's schema and partition spec.
    std::string finish(const std::string& uri, const std::map<std::string, std::string>& metadata);
    const Manifest& listed() const { return listed_; }  // after finish()

  private:
    void note_day(std::optional<std::int32_t> day);

    Manifest listed_;
    bool has_null_day_ = false;
    std::int32_t first_day_ = INT32_MAX, last_day_ = INT32_MIN;
    std::vector<std::string> entries_;
};

std::string encode_manifest_list(const std::vector<Manifest>& manifests);
Result<std::vector<Manifest>> decode_manifest_list(std::string_view bytes);  // Errors: corrupt

}  // namespace weir::target
