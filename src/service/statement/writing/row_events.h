// Turns rows of values for some columns of a stream into the JSON events that those columns read.
#pragma once

#include "base/result.h"
#include "query/pool.h"
#include "record/schema.h"
#include "record/session_zone.h"
#include "record/stream.h"
#include "statement/context.h"
#include "store/value.h"

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace weir::statement {

// Where the columns that get values are in an event.
struct EventMember {
    std::string name;
    std::vector<EventMember> members = {};
    const record::Column* column = nullptr;  // null: it is an object of `members`
    std::size_t value = 0;                   // the column's place in a row
};

class RowEvents {
  public:
    // Without `names`, a row has all columns. `stream` outlives the result. `time_zone`: see Request.
    // Errors: invalid_argument (a column is unknown, or cannot be written).
    static Result<RowEvents> make(const record::Stream& stream, const std::vector<std::string>& names,
                                  const std::string& time_zone);

    const std::vector<const record::Column*>& columns() const { return columns_; }
    // Finds the INTERVAL columns that get a difference of DATEs, which a result shows as a plain number. `places` has
    // each column's place in the query's result, or is empty if that is its own. `brought` may be null.
    void find_days(const Context& context, const std::string& query, std::span<const std::size_t> places = {},
                   const query::TableRows* brought = nullptr);
    // Returns the doubts about values of these types. `places`: as above.
    Warnings doubts(const std::vector<query::QueryColumn>& types, std::span<const std::size_t> places = {}) const;
    // Refuses a NULL that its column's DEFAULT would replace, because PostgreSQL would store it or fail. `omitted`: as
    // below, and in ascending order. Errors: invalid_argument, with Reason::null_violation.
    Status check_nulls(const std::vector<store::Value>& row, const std::vector<std::size_t>& omitted = {}) const;
    // Refuses an empty text that its column would read as NULL. Errors: invalid_argument, with Reason::invalid_value.
    Status check_empty_texts(const std::vector<store::Value>& row) const;
    // Appends a line of NDJSON. `types` and `row` have an entry for each column. The line has no members for the
    // places in `omitted`.
    void append(std::string& lines, const std::vector<query::QueryColumn>& types, const std::vector<store::Value>& row,
                const std::vector<std::size_t>& omitted = {}) const;

  private:
    EventMember event_;
    std::vector<const record::Column*> columns_;
    std::optional<record::SessionZone> zone_;
    std::string alter_;              // ALTER STREAM name, for advice
    std::vector<std::size_t> days_;  // places in a row
};

}  // namespace weir::statement
