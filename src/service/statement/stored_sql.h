// Saves and reviews the objects that hold SQL (definitions/stored_sql.h).
//
// Thread-safe. With several shards these ask for the columns of other shards' tables, so they block.
#pragma once

#include "base/result.h"
#include "definitions/catalog_kind.h"
#include "definitions/stored_sql.h"
#include "log/objects.h"
#include "statement/context.h"

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace weir::statement {

// Binds the object and stores it. A text that it already has keeps its meaning and its tokens, so a script that saves
// everything again repairs nothing by accident. Errors: as Catalog::put_object(); conflict (a text from before a
// rename).
Result<catalog::Changed> save_sql(const Context& context, const apply::CatalogKind& kind, const std::string& name,
                                  apply::ObjectBody body);

// Errors: invalid_argument, for a doubt about types in a text or a CHECK that the stored object does not have yet.
Status check_new_texts(const Context& context, const apply::StoredSql& object);

// Checks that all nodes can read this SQL. Errors: as require_format().
Status check_storable(const Context& context, const std::string& text);

struct SqlReview {
    std::map<std::string, std::string> faults;  // why an object fails, by its title
    std::vector<log::ObjectPut> rebindings;     // for those with names that have only now got a meaning
};
SqlReview review_sql(const Context& context);  // of this shard's objects
// Changes when a review may find something new, except in the columns of other shards. It does not block.
std::uint32_t review_checksum(const Context& context);

}  // namespace weir::statement
