// The names of the columns that the FROM of one SELECT has, without their expressions' types.
#pragma once

#include "base/result.h"
#include "binder/rewrite.h"
#include "syntax/tree.h"

#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

// Returns the table of a WITH that this entry of FROM names. nullptr: none.
const syntax::CommonTable* common_table_of(const syntax::Tree& tree, const syntax::Table& table);

struct FromColumns {
    struct Column {
        std::string name;
        const syntax::Table* table = nullptr;
        bool is_time = false;    // a TIMESTAMP of the catalog
        bool is_hidden = false;  // * leaves it out
        bool is_merged = false;  // * has the column of an earlier table in its place, but t.* has it
    };

    // Errors: invalid_argument (too many tables and columns).
    static Result<FromColumns> of(const syntax::Tree& tree, const syntax::Select& select, const FindShape& find);

    // nullptr: no table has it.
    const Column* find(std::string_view name, const syntax::Table* table = nullptr) const;
    // The table that a column reference begins with. nullptr: none.
    const syntax::Table* qualifying(const syntax::Expr& reference) const;
    // What * or t.* stands for.
    std::vector<Column> starred(const syntax::Item& item) const;
    // Of the columns of the result.
    std::vector<std::string> names_of(const syntax::Tree& tree, const syntax::Item& item) const;

    std::vector<const syntax::Table*> tables;
    std::vector<Column> columns;
    bool is_complete = true;  // false: the catalog does not know a table, so the query will not run
};

}  // namespace weir::sql
