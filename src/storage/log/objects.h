// The parts of entries (entry.h) that describe definitions and catalog objects. Many rooms need only these.
#pragma once

#include "base/ids.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace weir::log {

enum class ObjectKind : std::uint8_t { stream = 1, view = 2 };

// Who made a change, and with which statement: a row of the stream's list of changes.
struct Author {
    static constexpr std::size_t text_bytes_max = 4096;
    std::string key;   // its name; "": unknown, or the server has no keys
    std::string text;  // as it was sent, cut to text_bytes_max; "": nothing is recorded
};

// The definition of a flow or of stored SQL, with the new names of the columns that it reads.
struct Restated {
    ObjectId flow;  // null: it is stored SQL (definitions/stored_sql.h), which before format 7 is only a plain view
    std::string name;
    std::uint64_t version = 0;  // that a derived stream or a table, or the revision that a plain view, must still have
    std::string text;           // the flow's statement, or the plain view's query
};

// Catalog objects (definitions/catalog_kind.h).
struct ObjectPut {
    std::string kind;
    std::string name;
    std::vector<std::string> body;
    std::uint64_t claim_epoch = 0;  // as that of CatalogPut
};

struct ObjectDrop {
    std::string kind;
    std::string name;
};

// The only kind that format 2 has, and its members there: sql and description.
constexpr const char* saved_query_kind_name = "query";
constexpr std::size_t saved_query_members = 2;

}  // namespace weir::log
