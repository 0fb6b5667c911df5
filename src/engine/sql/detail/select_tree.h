// One SELECT of a valid statement as a tree, by SQLite's grammar. Private to sql/.
#pragma once

#include "sql/detail/cursor.h"
#include "sql/detail/scopes.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace weir::sql {

struct SelectTree {
    static constexpr std::size_t none = SIZE_MAX;
    static constexpr std::size_t height_max = 64;  // so functions over the tree may recurse

    struct Node {
        enum class Kind : std::uint8_t { literal, reference, call, window, cast, row, query, operation };
        Kind kind = Kind::operation;
        TokenSpan span = {};  // without the parentheses around it
        std::string name =
            {};  // of a function or operator, in lower case: "count", "not like", "unary -"; a CAST's type
        std::vector<std::size_t> children = {};  // they come before it in `nodes`
        bool is_distinct = false;                // of a call
        std::size_t filter = none;               // of a call; not among its children
        std::size_t height = 0;
    };
    struct Item {
        std::size_t node = none;  // none: `*`
        std::string alias = {};
    };
    struct Table {
        TokenSpan name;  // of a subquery or function, all of it
        std::string alias = {};
        bool is_optional = false;  // the right side of a LEFT JOIN
    };
    struct Sort {
        std::size_t node = none;
        bool is_descending = false, has_nulls_first = true;
    };

    std::vector<Node> nodes;
    bool is_distinct = false;
    bool is_compound = false;  // one side of a UNION or the like; it has no ORDER BY or LIMIT of its own
    std::vector<Item> items;
    std::vector<Table> tables;
    std::vector<std::size_t> joins;  // ON conditions and the arguments of table functions
    std::size_t where = none, having = none, limit = none, offset = none;
    std::vector<std::size_t> group_by;
    std::vector<Sort> order_by;
    // The tokens at which these clauses end, or would.
    std::size_t from_end = 0, group_end = 0, order_end = 0;
};

// The SELECT that begins at token `select`; its subqueries are single nodes. nullopt: it has no FROM, is too deep, or
// has NATURAL, USING, RIGHT, FULL, INDEXED, WINDOW or MATCH.
std::optional<SelectTree> parse_select(const Cursor& cursor, const Scopes& scopes, std::size_t select);

}  // namespace weir::sql
