// first() and last() break ties between partitions by a stream's hidden columns, which a subquery does not show. So the
// subqueries between such a call and its stream *carry* them, as two more columns at their end.
//
// A subquery is bound before its readers. So one pass of the binder finds the subqueries, and a second one changes
// them.
#pragma once

#include "binder/typing/scope.h"
#include "syntax/tree.h"

#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql::binder {

constexpr std::string_view carried_columns = "_weir_carried_rank, _weir_carried_offset";

class CarriedOrder {
  public:
    // Returns the Source::carriers of a query's only SELECT, which has no aggregate. `first` is its first table.
    static Carriers carriers_of(const syntax::Select& select, const Source& first);

    // For the first pass.
    void note_call(const Source& first);
    void note_star(const Scope& scope, const syntax::Item& star, const Source& shown);
    // Ends it. False: no subquery needs to carry the columns, or a * would show them in a result.
    bool settle();

    // For the second pass.
    bool carries(const Carriers& carriers) const;
    // Returns ", rank, offset" as a reader of `first` names them, or nothing.
    std::string keys_of(const Source& first) const;
    // Returns what a SELECT that carries the columns adds to its items.
    std::string items_of(const syntax::Select& select, const Source& first) const;

  private:
    struct Star {
        const syntax::Select *reader = nullptr, *read = nullptr;
        bool is_at_end = false;  // it shows the columns where its own SELECT would carry them
    };
    std::set<const syntax::Select*> asked_;
    std::vector<Star> stars_;
    bool is_settled_ = false;
};

}  // namespace weir::sql::binder
