// What a session must know of a change of rows before it translates it. It comes from the tree (syntax/change.h).
#pragma once

#include "pgsql/translate.h"
#include "syntax/change.h"

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::pgsql {

struct Outline {
    using Verb = syntax::Change::Verb;

    std::optional<Problem> error = {};  // if there is one, the rest is empty
    Verb verb = Verb::insert;
    std::string table = {};  // without the schema `public`
    bool is_explained = false;
    bool has_values = false;    // INSERT ... VALUES
    bool reads_others = false;  // it has a query, FROM or USING
    bool has_conflict_clause = false;
    bool replaces = false;     // INSERT OR REPLACE
    bool deletes_all = false;  // TRUNCATE, or DELETE without WHERE
    bool must_erase = false;   // CASCADE or FORGET IDS
    bool returns_rows = false;
};

Outline outline_of(std::string_view text);

// Splits an INSERT ... VALUES into two with half of the rows each. Returns none if it has only one row.
std::vector<std::string> halves_of_insert(std::string_view insert);

}  // namespace weir::pgsql
