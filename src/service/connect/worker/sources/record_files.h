// Compares the files of a source with FORMAT RECORDS, to find records that are already loaded and files that are
// missing.
//
// A restore, an undo or a new sink can write a record twice, and a restored stream uses offsets again. So two records
// are the same only if their lines are equal. Both then have the same day of arrival, so they are in the same folder.
// The names tell which files of one epoch overlap. Epochs can count differently after MAX has cut partitions unevenly,
// so between epochs the offsets in the files decide. Owner: the process's main thread.
#pragma once

#include "adapters/file_store.h"
#include "adapters/range_names.h"
#include "connect/worker/job.h"
#include "record/fingerprint.h"

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::connect {

class RecordFiles {
  public:
    // `forgotten`: the file is older than REMEMBER, so the source no longer knows whether it has loaded the file.
    enum class State : std::uint8_t { unread, loaded, forgotten };

    // All arguments must outlive this object.
    RecordFiles(Job& job, adapters::FileStore& store, const FileReaders& readers)
        : job_(job), store_(store), readers_(readers) {}
    Status begin();

    void list(const adapters::StoredFile& file, State state);
    Status end_listing();  // warns of missing files and days
    void note_loaded(const std::string& path);
    Status note_error(const std::string& path);  // some of its records may not be loaded

    // Call this before loading `file`. Finds its records that were already loaded from other files, and warns where
    // that cannot be determined.
    Status compare(const adapters::StoredFile& file);
    bool is_repeated(std::string_view line) const;  // for a line of the file last passed to compare()

  private:
    using Extents = std::map<std::int32_t, std::pair<std::int64_t, std::int64_t>>;  // the first and last offsets
    struct Known {
        adapters::StoredFile file;
        adapters::RangeName range;
        State state = State::unread;
        bool is_listed = true;
        std::optional<Extents> extents = {};
    };

    Status read_lines(Known& known, const std::function<void(const record::Fingerprint&)>& on_line);
    Result<std::string> mark_repeated(const Known& own, Known& other, const std::vector<record::Fingerprint>& lines,
                                      std::vector<bool>& are_repeated);
    std::vector<std::pair<std::string, std::string>> find_missing() const;

    Job& job_;
    adapters::FileStore& store_;
    const FileReaders& readers_;
    std::map<std::string, Known> files_;  // by path. A loaded file stays when it leaves the listing
    std::set<std::string> days_;          // the days that have a file, if the pattern has a range of days
    std::string flawed_;                  // the hashes of the paths that had errors
    std::set<std::string> warned_;
    bool has_changed_ = true, is_overfull_ = false;
    std::vector<record::Fingerprint> repeated_;  // sorted
};

// Returns the days from `first` to `last` that are before `today` and not in `present`, as ranges. If `present` is
// empty, returns the whole range.
std::vector<std::pair<std::string, std::string>> days_without_files(const std::string& first, const std::string& last,
                                                                    const std::set<std::string>& present,
                                                                    const std::string& today);

}  // namespace weir::connect
