// Iceberg's manifests and manifest lists (table spec, version 2), which are Avro container files.
//
// Both can be read whoever wrote them. Only the entries of our own manifests are copied to others.
#pragma once

#include "adapters/files/data_file.h"
#include "base/result.h"
#include "parquet/writer.h"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::adapters {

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
    Partition partition;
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
    ManifestWriter(std::int64_t snapshot, std::int64_t sequence, const PartitionSpec& spec);
    void add(const DataFile& file, const std::string& uri, const std::vector<parquet::Field>& fields);
    void keep(const OwnFile& file);
    void remove(const OwnFile& file);
    bool empty() const { return entries_.empty(); }
    // Returns the file. `metadata` has the table's schema and partition spec.
    std::string finish(const std::string& uri, const std::map<std::string, std::string>& metadata);
    const Manifest& listed() const { return listed_; }  // whole after finish()

  private:
    struct Bounds {
        bool has_null = false;
        PartitionValue lower, upper;
    };

    void note_partition(const Partition& partition);

    Manifest listed_;
    PartitionSpec spec_;
    std::vector<Bounds> bounds_;  // for each of its fields
    std::vector<std::string> entries_;
};

std::string encode_manifest_list(const std::vector<Manifest>& manifests,
                                 std::map<std::string, std::string> metadata = {});
Result<std::vector<Manifest>> decode_manifest_list(std::string_view bytes);  // Errors: corrupt

}  // namespace weir::adapters
