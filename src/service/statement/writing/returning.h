// RETURNING. A change collects its inputs for each row: what the target's columns will read, with their defaults and
// masks, and then the values from the row's match in FROM or USING. One query computes the items from those, before
// anything is stored. A list of the target's columns needs no query.
#pragma once

#include "statement/detail/run.h"
#include "statement/writing/composed_query.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace weir::statement {

class Returning {
  public:
    using Columns = std::vector<query::QueryColumn>;

    // `change` outlives it. `shown`: what SELECT * gives of its target.
    static Result<Returning> of(const Run& run, const sql::RowChange& change, Columns shown);

    const Columns& target_inputs() const { return inputs_; }
    // Adds the other inputs to the items of the query that finds the rows.
    void add_match_inputs(ComposedQuery& query) const;

    // Turns packed inputs into packed results (packed_values.h). `matched` describes what add_match_inputs() has added.
    Result<std::string> compute(const Run& run, std::string inputs, std::span<const query::QueryColumn> matched = {});
    const Columns& results() const { return results_; }  // none before compute()

  private:
    Returning(const sql::RowChange& change, Columns shown)
        : change_(change), shown_count_(shown.size()), inputs_(std::move(shown)) {}
    bool is_star_of_matches(const sql::ReturnedItem& item) const;
    bool list_columns();
    Status find_matched_names(const Run& run);
    void add_items(ComposedQuery& query, std::span<const query::QueryColumn> matched) const;

    const sql::RowChange& change_;
    const std::size_t shown_count_;
    Columns inputs_, results_;
    Columns listed_;                        // the results, if they are the inputs
    std::set<std::int64_t> matched_names_;  // the positions of the names that do not belong to the target
    std::set<std::string> unqualified_;     // columns of the target. The query checks that they are not ambiguous
};

// Runs `write`, and gives the rows of RETURNING to Request::held, or else to the sink. Without that clause, the sink
// gets the number of rows, in a column called `count_name`.
Outcome with_result(const Run& run, const sql::RowChange& change, const char* count_name,
                    const std::function<Outcome(const Run&)>& write);
// Returns the places of Returning::target_inputs() among the stream's columns. None: there is no RETURNING.
Result<std::vector<std::size_t>> returned_places(const Run& run, const record::Stream& stream);
Error too_much_returned();
// Returns HeldRows::returned for these events, of which none is a duplicate.
Result<std::string> returned_values(const Run& run, const record::StreamPtr& stream, const std::string& lines);

}  // namespace weir::statement
