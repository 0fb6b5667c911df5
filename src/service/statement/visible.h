// Whether a key can read everything that a stored query names, in any shard.
#pragma once

#include "auth/authenticator.h"
#include "base/result.h"
#include "definitions/catalog_kind.h"
#include "statement/context.h"

#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace weir::statement {

// Returns the tables that a query names, and those that the plain views among them read in turn.
std::vector<std::string> tables_behind(const std::string& query, const apply::ObjectMap& objects);

class VisibleTables {
  public:
    // Blocks. The tables of a shard that does not answer are left out. Errors: those of SHOW TABLES.
    static Result<VisibleTables> of(const Context& context, const auth::Caller& caller);
    bool has(std::string_view name) const;
    // False also if the queries name no table at all, or a `sys` table, or one of them cannot be understood.
    bool has_queries(const std::vector<std::string>& queries) const;
    // The same for the JSON arrays of a dashboard.
    bool has_dashboard(std::string_view tiles, std::string_view variables) const;
    bool has_dashboard(const apply::CatalogObject& dashboard) const;

  private:
    std::set<std::string> names_;  // in lower case
};

}  // namespace weir::statement
