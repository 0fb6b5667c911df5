// Finds the records of a partition that a later record of the same key replaces, from one pass over them.
//
// It knows a key by its keyed 128-bit fingerprint, as dedup does. When those no longer fit in memory, it writes them to
// a scratch file as a sorted run, and it merges the runs at the end. Private to log/.
#pragma once

#include "base/result.h"
#include "log/rewrite.h"
#include "os/disk.h"
#include "record/fingerprint.h"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace weir::log::detail {

class OutdatedRecords {
  public:
    static constexpr std::size_t record_bytes = 24;  // that each record takes at most, in memory or in the file

    // It sets the places of outdated records in `outdated`, which outlives it. At most `records_max` will be added.
    OutdatedRecords(os::Disk& disk, std::string dir, const RewriteOptions& options, std::size_t records_max,
                    std::vector<bool>& outdated);
    ~OutdatedRecords();
    OutdatedRecords(const OutdatedRecords&) = delete;
    OutdatedRecords& operator=(const OutdatedRecords&) = delete;

    // `place` is in `outdated`, and rises with each call. Errors: disk_full, io.
    Status add(std::string_view key, std::size_t place);
    // `outdated` is complete, and can be trusted, only once this has succeeded. Errors: also those of `go_on`.
    Status finish(const Rewrite::GoOn& go_on);

  private:
    struct Version {
        record::Fingerprint key;
        std::uint64_t place = 0;
        auto operator<=>(const Version&) const = default;
    };
    static_assert(sizeof(Version) == record_bytes);
    struct Run {
        std::uint64_t position = 0, end = 0;  // of what is left to read in the file
        std::uint32_t written_crc = 0, read_crc = 0;
        std::vector<Version> ahead = {};  // read and not taken yet; the next one is last
    };

    void keep_last_versions();
    Status write_run();
    Status read_ahead(Run& run);
    Status merge_runs(const Rewrite::GoOn& go_on);

    os::Disk& disk_;
    const std::string dir_, path_;
    const RewriteOptions& options_;
    const std::size_t versions_max_;  // in memory
    std::vector<bool>& outdated_;
    std::vector<Version> versions_;
    std::unique_ptr<os::File> file_;
    std::vector<Run> runs_;
};

}  // namespace weir::log::detail
