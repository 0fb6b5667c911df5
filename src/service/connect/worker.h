// The process of one run of a sink or source, of one test of a connection, of one load of an Iceberg table, or of
// uploads to the archive.
#pragma once

#include "base/result.h"
#include "connect/follower.h"
#include "record/csv.h"

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::connect {

// How a source reads its files, as its statement says.
struct FileClauses {
    std::string source;    // its name
    std::string format;    // "": by the file's name
    std::string encoding;  // "": UTF-8
    std::string each;      // the path of the array that has the events; "": there is none
};

// A file that a source reads.
struct FileInput {
    int descriptor = -1;  // the reader closes it
    std::string name;
    FileClauses clauses;
    record::CsvColumns columns;
    // Gets the next events as NDJSON. The same file must give the same events in the same order. Salvaged ones are
    // those that version 0.2 did not give: malformed rows, and the rows that an open quote had joined to one.
    std::function<Status(std::string_view lines, const std::vector<bool>& are_salvaged)> on_events;
    std::function<void(std::int64_t count, const std::string& why)> on_left_out;
    std::function<void(const std::string& note)> on_note;  // what may not have been read as it was meant
};

// The formats are those of `weir produce`, so the command line brings the readers.
struct FileReaders {
    // Errors: corrupt (the rest of the file cannot be read; with Reason::wrong_encoding, a table has given no events),
    // io, and those of on_events.
    Status (*read_file)(const FileInput& input) = nullptr;
    bool (*is_table)(const FileClauses& clauses, const std::string& path) = nullptr;
    // Errors: corrupt.
    Result<AppendedEvents> (*read_appended)(const Appended& piece, const FileClauses& clauses,
                                            const record::CsvColumns& columns) = nullptr;
    Unpack unpack = nullptr;
};

// The process's whole life: talks to the server on `socket`. Returns the exit code.
int worker_main(int socket, const FileReaders& readers);

}  // namespace weir::connect
