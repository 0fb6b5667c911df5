// What a token may follow. Pure functions.
//
// A stream's tail gets its events from a query, which applies the customer's filter as every query does. A view's tail
// reads rows by key (query/view_rows.h applies the same filter). A deleted row has only its key left, so the key must
// tell whose row it was.
#pragma once

#include "base/result.h"
#include "catalog/catalog.h"
#include "http/live/live_request.h"
#include "query/customer_filter.h"
#include "sql/stream_scope.h"

#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace weir::http {

class FollowedRows {
  public:
    // `scope` has customers. `secret` signs the tokens.
    // Errors, which are for whoever makes the token and can name other relations: not_found, forbidden.
    static Result<FollowedRows> of(const std::shared_ptr<const catalog::CatalogSnapshot>& all, Topic topic,
                                   std::string_view named, const sql::StreamScope& scope, std::string_view secret);

    const sql::StreamScope& scope() const { return scope_; }
    bool has_same_owners(const FollowedRows& other) const { return column_ == other.column_; }
    bool owns(std::string_view key) const;  // a view's `_k`
    // A key can hold values that no column shows. This stands for it, and is the same on every node.
    std::string shown_key(std::string_view key) const;

  private:
    sql::StreamScope scope_;
    std::string column_;                           // "": all customers may see every row
    std::optional<query::CustomerFilter> of_key_;  // its `column` is a place among the key's values
    record::StreamPtr table_;                      // null for a view, whose keys have another form
    std::string secret_;
};

// All that a holder learns of an error of FollowedRows::of().
Error not_followable(std::string_view name);

}  // namespace weir::http
