// CREATE INDEX and DROP INDEX, as plain values.
#pragma once

#include <string>
#include <vector>

namespace weir::sql {

struct CreateIndex {
    std::string name;  // empty: it is made from the names of the relation and the columns
    std::string relation;
    std::vector<std::string> columns = {};
    bool is_optional = false;  // IF NOT EXISTS
    bool is_unique = false;
    std::string obstacle = {};  // why this form cannot be built; empty: it can
};

struct DropIndex {
    std::string name;
    std::vector<std::string> further_names = {};
};

}  // namespace weir::sql
