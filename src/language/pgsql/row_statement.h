// A statement that is so simple that it can run from its parts, without being translated for each set of parameters:
//
//   SELECT columns FROM relation WHERE tests [ORDER BY columns] [LIMIT constant] [FOR UPDATE]
//   INSERT INTO relation VALUES (terms), ... [ON CONFLICT DO NOTHING | DO UPDATE SET assignments] [RETURNING columns]
//   UPDATE table SET assignments WHERE tests [RETURNING columns]
//   DELETE FROM table WHERE tests [RETURNING columns]
//
// A test is `column = constant`, and a constant is a literal or a parameter, with or without casts. Columns are places
// in Relation::columns.
#pragma once

#include "pgsql/translate.h"
#include "syntax/change.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::pgsql {

// The value that a constant has in the translation.
struct Constant {
    enum class Kind : std::uint8_t { null, integer, boolean, microseconds, real, decimal, text, blob };
    Kind kind = Kind::null;
    std::int64_t integer = 0;
    double real = 0;
    std::string text = {};  // also the digits of a decimal
};

struct RowStatement {
    enum class Verb : std::uint8_t { select, select_for_update, insert, update, deletion };
    struct Term {
        enum class Kind : std::uint8_t { omitted, constant, now, stored, excluded } kind = Kind::omitted;
        std::size_t place = 0;  // among the constants, or the columns
    };
    struct Assignment {
        std::size_t column = 0;
        Term value = {};                   // without `op`, a column here is the assigned one
        syntax::Op op = syntax::Op::none;  // or add or subtract, of numbers of the column's kind
        Term operand = {};
    };
    struct Test {
        std::size_t column = 0, constant = 0;
    };
    struct Sort {
        std::size_t column = 0;
        bool is_descending = false, has_nulls_first = false;
    };

    Verb verb = Verb::select;
    std::vector<std::size_t> inserted = {};    // columns
    std::vector<std::vector<Term>> rows = {};  // with a term for each of those
    std::vector<Assignment> assignments = {};
    std::vector<Test> tests = {};
    std::vector<Sort> order = {};
    std::optional<std::size_t> limit = {};  // a constant
    std::vector<std::size_t> returned = {};
    std::vector<Column> results = {};  // one for each of those
    // Returns nothing if a value needs the translation: it must be computed, is invalid, or causes a notice.
    std::function<std::optional<std::vector<Constant>>(std::span<const Parameter>)> constants = {};
};

// Nothing: the statement has another form. It must have a translation with these parameters, which names only
// `relation`. The constants are read in the time zone that the session has now.
std::optional<RowStatement> row_statement(std::string_view text, bool is_change, const Session& session,
                                          const Relation& relation, std::span<const Parameter> parameters);

}  // namespace weir::pgsql
