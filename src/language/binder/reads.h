// What a query or an expression reads: tables, their columns, and members of those, with their places in the
// text. The binder finds them, so a keyword, a type or an alias that is spelled like a column is not among them.
#pragma once

#include "base/result.h"
#include "binder/rewrite.h"
#include "record/stream.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

// Bytes [from, to) of a text.
struct TextSpan {
    std::size_t from = 0, to = 0;
    bool operator==(const TextSpan&) const = default;
};

struct ColumnRead {
    enum class By : std::uint8_t {
        name,
        member,  // the bare name of a member, which reads `payload`
        star,
        join,  // USING or NATURAL
    };
    std::string table;      // as its TableShape has it; empty: a column of a subquery, of WITH or of a function
    std::string qualifier;  // what the text calls that table
    std::string column;
    By by = By::name;
    TextSpan name = {};       // the column's name without its qualifier, or else the member, the star or the JOIN
    std::string member = {};  // "user.id", if only that member of the column is read
    TextSpan value = {};      // the expression that is the column or the member; empty: the member stays JSON
    // False: a table whose columns are not known stands between the name and this column, or is under the same star.
    bool is_sure = true;
};

struct Reads {
    std::vector<std::string> tables;  // as they are written, each once, without the names that WITH defines
    std::vector<ColumnRead> columns;
};

// Tables that `find` does not know are listed without columns. Errors: those of the parser.
Result<Reads> query_reads(std::string_view text, const FindShape& find);

// Of a query that begins with SELECT *: the name of its first source, if the star is its only item, and else "".
// Nothing: it begins in another way.
std::optional<std::string> starred_source(std::string_view query);

// An entry of FROM, for an expression that stands alone.
struct NamedShape {
    std::string qualifier;
    TableShape shape;
};
Result<Reads> expression_reads(std::string_view text, std::span<const NamedShape> sources);
// Returns the column or member whose value the whole expression is. Nothing: it computes something.
std::optional<ColumnRead> copied_column(std::string_view text, std::span<const NamedShape> sources);

// Returns the columns of a stream, or those of the rows of a table or a view.
TableShape source_shape(const record::Stream& source);
// Gives each of these columns of a table another name, all at once.
struct Renaming {
    struct Column {
        std::string from, to;
    };
    std::string table;
    std::vector<Column> columns;
    std::string changes_table = {};  // another table with the same columns; empty: none

    const std::string* new_name(const ColumnRead& read) const;  // null: that column keeps its name
};
// These return the text with the new names, and are given the tables with the old ones. The columns of a result keep
// their names, so a star may be written out. Errors: those of the parser; conflict (the new text would mean something
// else).
Result<std::string> renamed_in_expression(std::string_view text, std::span<const NamedShape> sources,
                                          const Renaming& renaming);
// `is_view`: the query is that of a materialized view.
Result<std::string> renamed_in_query(std::string_view text, const FindShape& find, const Renaming& renaming,
                                     bool is_view = false);
// Returns the expression with the new names in the places of `reads`, and checks nothing.
std::string with_names(std::string_view text, const std::vector<ColumnRead>& reads, const Renaming& renaming);
Error name_is_taken();  // the error for a new name that already means something else

}  // namespace weir::sql
