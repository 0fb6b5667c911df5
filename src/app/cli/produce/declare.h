// `weir produce --declare`: asks the server for the columns that fit the beginning of the input, and creates the
// stream.
#pragma once

#include "cli/client/client.h"
#include "cli/produce/event_input.h"

#include <optional>
#include <string>
#include <vector>

namespace weir::cli {

struct Console;

struct Declaration {
    std::string stream;
    std::string date_order;  // "dmy", "mdy" or ""
    bool has_more = false;   // other files or lines follow the input
    bool follows = false;
    bool dry_run = false;  // the statement is only printed
    bool wants_dates = false;
    std::string time_zone = {};  // of times without an offset; "": UTC
    std::vector<std::string> later_files = {};
};

// Returns an exit code if the command ends here, and has then said why. A stream that exists stays as it is. `options`
// are those of `input`, and learn whether a table has a header.
std::optional<Exit> declare_stream_for(const Console& console, Client& client, const Declaration& wanted,
                                       EventInput& input, InputOptions& options);

// After a load into a stream whose DEDUP KEY has IF IDENTICAL, says how many ids have several stored rows.
void tell_repeated_ids(const Console& console, Client& client, const std::string& stream);

// Says what it means that these events have created an undeclared stream. `created` is the header Weir-Created.
void tell_created(const Console& console, const std::string& stream, const std::string& created);

}  // namespace weir::cli
