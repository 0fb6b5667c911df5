// What the names in an archive say, and how single objects are read. Names that the archive does not use are ignored.
#pragma once

#include "adapters/file_store.h"
#include "archive/objects.h"
#include "base/ids.h"
#include "base/result.h"

#include <string>
#include <string_view>
#include <vector>

namespace weir::archive {

struct LogName {
    LogIndex first, last;
    std::string path;
};

// The objects of one history. Each list is sorted by index.
struct Listing {
    std::string id;
    std::vector<LogName> log = {};
    std::vector<LogIndex> bases = {}, marks = {};
    std::vector<Piece> pieces = {};
    std::vector<LogName> row_marks = {};

    LogIndex end() const;  // the last entry that it has, in its log or in a base
};

// Lists the objects whose paths begin with `prefix`, for each history in the order of the ids. Errors: io.
Result<std::vector<Listing>> list_histories(adapters::FileStore& store, const std::string& prefix);
// Lists the objects of one history whose paths go on with `part`, such as "bases/". Errors: io.
Result<Listing> list_history(adapters::FileStore& store, const std::string& id, std::string_view part);

// Returns the content of an object. Errors: corrupt (also if it is missing), unsupported, io.
Result<std::string> read_object(adapters::FileStore& store, const std::string& path);
// These check that the content is what its name says. Errors: corrupt, unsupported.
Result<LogObject> log_object_of(const LogName& name, std::string content);
Result<Base> read_base(adapters::FileStore& store, const std::string& history, LogIndex index);

}  // namespace weir::archive
