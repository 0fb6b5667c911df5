// `weir schema ls|get|register|check`: the schema registry from the command line.
#pragma once

#include "cli/client/client.h"
#include "cli/client/rows.h"
#include "cli/console.h"

#include <string>
#include <vector>

namespace weir::cli {

struct SchemaWords {
    std::string subject;
    std::string version = "latest";
    std::string file;                     // "-": stdin
    std::string type;                     // "": by the file's name
    std::vector<std::string> references;  // NAME=SUBJECT:VERSION
};

// With a subject, its versions.
Exit run_schema_list(const Console& console, Client& client, const std::string& subject, OutputFormat format);
Exit run_schema_get(const Console& console, Client& client, const SchemaWords& words);
// Both return Exit::conflict if the schema is incompatible. Errors: invalid_argument, and those of reading the file.
Result<Exit> run_schema_register(const Console& console, Client& client, const SchemaWords& words);
Result<Exit> run_schema_check(const Console& console, Client& client, const SchemaWords& words);

}  // namespace weir::cli
