// Iceberg's manifests and manifest lists (table spec, version 2), which are Avro container files.
//
// Each record is a block of its own and is not compressed. So our files can be read back, and manifests merged, without
// an Avro reader. Files that other programs wrote cannot.
#pragma once

#include "base/result.h"
#include "parquet/writer.h"
#include "target/files/data_file.h"

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace weir::target {

// One record of a manifest list.
struct Manifest {
    std::string uri;
    std::int64_t bytes = 0;
    std::int64_t sequence = 0, min_sequence = 0, snapshot = 0;
    std::int64_t added_files = 0, existing_files = 0, added_rows = 0, existing_rows = 0;
    bool has_null_day = false;
    std::int32_t first_day = INT32_MAX, last_day = INT32_MIN;
    bool operator==(const Manifest&) const = default;
};

// Builds the manifest of one snapshot.
class ManifestWriter {
  public:
    ManifestWriter(std::int64_t snapshot, std::int64_t sequence);
    void add(const DataFile& file, const std::string& uri, const std::vector<parquet::Field>& fields);
    // Takes over the entries of an earlier manifest. Errors: corrupt.
    Status merge(const Manifest& earlier, std::string_view bytes);
    // Returns the file. `metadata` has the table's schema and partition spec.
    std::string finish(const std::string& uri, const std::map<std::string, std::string>& metadata);
    const Manifest& listed() const { return listed_; }  // after finish()

  private:
    Manifest listed_;
    std::vector<std::string> entries_;
};

std::string encode_manifest_list(const std::vector<Manifest>& manifests);
Result<std::vector<Manifest>> decode_manifest_list(std::string_view bytes);  // Errors: corrupt

}  // namespace weir::target
