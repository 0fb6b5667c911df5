// The columns that a flow's expressions read: those of its stream under their own names, then "p.kind" for each column
// of what it joins. bind() turns an expression as it was written into one over these names.
#pragma once

#include "base/result.h"
#include "record/stream.h"
#include "sql/flow.h"
#include "sql/view_statements.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

// Null: there is no stream or table of exactly this name.
using FindStream = std::function<record::StreamPtr(std::string_view name)>;

class JoinedRow {
  public:
    struct Source {
        std::string alias;
        record::StreamPtr stream;  // null for the first source and for json_each
        // Its columns in schema(). A joined table or stream has one more behind them, which is NULL without a partner.
        std::size_t first = 0, count = 0;
        bool only_filters = false;  // as in Join: only its own ON sees its columns
        std::size_t partner_column() const { return first + count; }
    };

    // json_each has the columns key, value and type. Errors: not_found, invalid_argument; with a position.
    static Result<JoinedRow> make(const std::string& stream, const record::Schema& schema, const std::string& alias,
                                  const std::vector<Join>& joins, const FindStream& find);

    // A column of no source, which * leaves out. Errors: invalid_argument (its name is taken).
    Status add_column(record::Column column);

    const record::Schema& schema() const { return schema_; }  // time and partitions are those of the first source
    const std::vector<Source>& sources() const { return sources_; }
    std::string_view own_name(std::size_t column) const;  // without the alias

    // Only the first `visible` sources count. Errors: invalid_argument with a position (no such column, ambiguous).
    Result<Placed> bind(const Placed& expression, std::size_t visible = SIZE_MAX) const;
    Result<CreateView> bind(CreateView view) const;

    // Of expressions that bind() made:
    int column_of(std::string_view bound) const;                        // -1: it is more than a column
    std::vector<std::size_t> columns_in(std::string_view bound) const;  // that it reads
    std::uint32_t sources_of(std::string_view bound) const;             // bit i: it reads source i

  private:
    std::size_t source_of(std::size_t column) const;
    int find_in(const Source& source, std::string_view name) const;

    record::Schema schema_;
    std::vector<Source> sources_;
};

// The conditions that AND joins, without parentheses around them.
std::vector<Placed> conjuncts(const Placed& condition);

// Returns where the first COLLATE of an expression stands in the statement. Nothing: it has none.
std::optional<std::int64_t> collate_position(const Placed& expression);

struct Comparison {
    Placed left, right;
    std::string op;  // "=", "<", "<=", ">" or ">="
};
// Nothing: the condition is not one comparison as a whole.
std::optional<Comparison> comparison(const Placed& condition);

// The type that a CAST or a function gives to the whole expression. Nothing: it has none.
std::optional<record::ColumnType> computed_type(const std::string& bound, const record::Schema& schema);

}  // namespace weir::sql
