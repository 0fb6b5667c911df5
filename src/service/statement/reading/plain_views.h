// Queries that read plain views. Each view becomes a WITH in front of the query, so it is bound, placed and run as a
// part of the query, with the reader's key. With several shards these may ask shard 0, so they block.
#pragma once

#include "base/result.h"
#include "definitions/plain_view.h"
#include "statement/detail/run.h"

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

namespace weir::statement {

class ExpandedQuery {
  public:
    // `candidate`: a view that is being created, which stands in the place of the one of its name. Nothing: the text
    // names no plain view. Errors: invalid_argument (views in a circle, or a WITH that hides what one reads),
    // too_large; those of asking shard 0.
    static Result<std::optional<ExpandedQuery>> make(const Run& run, const std::string& text,
                                                     const apply::PlainView* candidate = nullptr);
    // The same for a statement whose query begins at byte `query_at` and reads `names`. Its views get no time zone.
    static Result<std::optional<ExpandedQuery>> in_statement(const Run& run, const std::string& text,
                                                             std::size_t query_at,
                                                             const std::vector<std::string>& names);

    std::vector<std::string> names() const;  // of its views
    const std::string& text() const { return text_; }
    std::vector<query::QueryRequest::Binding> bindings() const;  // of its views
    // An error of text(), for whoever wrote the query. A position within the candidate counts from its SQL.
    Error in_own_text(Error error) const;

  private:
    struct Part {
        apply::PlainView view;
        std::string reached_by;          // the view that the query itself names
        std::vector<std::string> reads;  // tables and views
        std::size_t begin = 0;           // of view.sql in text_
    };

    ExpandedQuery(const Run& run, const apply::PlainView* candidate) : run_(&run), candidate_(candidate) {}
    Status add_views(const std::vector<std::string>& names, std::vector<std::string>& path);
    Status write(const std::string& text, std::size_t query_at, const std::string& zone);

    const Run* run_;
    const apply::PlainView* candidate_;
    std::vector<Part> parts_;  // each after those that it reads
    std::string text_;
    std::size_t added_at_ = 0, added_bytes_ = 0;
};

Result<std::optional<apply::PlainView>> look_up_view(const Run& run, const std::string& name);  // with its binding
// A limited key sees a view only if it sees all that the view reads.
Result<bool> sees_view(const Run& run, const std::string& name);

// DROP VIEW of a plain view. Nothing: there is none of this name that the caller may drop.
std::optional<Outcome> drop_plain_view(const Run& run, const sql::DropObject& drop);

}  // namespace weir::statement
