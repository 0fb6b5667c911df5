// Evaluates a simple condition over a batch of events without SQLite. This covers the common CHECKs and WHERE clauses
// of views. The result must equal SQLite's under every SEMANTICS, because a replay must give the same rows. So only
// these comparisons, which need no conversion, are supported, joined by AND, OR and NOT:
//
//   an INTEGER, BOOLEAN or TIMESTAMP column   =, <>, <, <=, >, >=, BETWEEN or IN, with integers; the column alone
//   a TEXT column                             =, <> or IN, with strings
//   either                                    IS NULL
//
// Private to store/.
#pragma once

#include "record/columns.h"
#include "record/schema.h"
#include "syntax/tree.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace weir::store::detail {

class NativeCondition {
  public:
    // Returns a NativeCondition that picks the rows for which `condition` equals `wanted`. Rows for which it is NULL
    // are never picked. Returns nullopt if a part of `condition` is not supported.
    static std::optional<NativeCondition> of(const record::Schema& schema, const syntax::Expr& condition, bool wanted);
    static NativeCondition outside_of(std::size_t column, std::int64_t low, std::int64_t high);

    // Sets `picked` to 1 or 0 for each of `rows`. If `rows` is empty, all rows of the batch are evaluated.
    void evaluate(const record::ColumnBatch& batch, std::span<const std::uint32_t> rows,
                  std::vector<std::uint8_t>& picked) const;

  private:
    enum class Kind : std::uint8_t { all_of, any_of, is_null, in_range, in_numbers, in_texts };
    static std::optional<NativeCondition> of_comparison(const record::Schema& schema, const syntax::Expr& test,
                                                        bool wanted);
    bool take_numbers(const record::Schema& schema, const syntax::Expr& test);
    bool take_texts(const syntax::Expr& test);

    Kind kind_ = Kind::all_of;
    std::vector<NativeCondition> parts_;
    std::size_t column_ = 0;
    bool wanted_ = true;  // a row is picked if the test has this result; only is_null can pick a NULL
    std::int64_t low_ = INT64_MIN, high_ = INT64_MAX;
    std::vector<std::int64_t> numbers_;  // sorted, as is texts_
    std::vector<std::string> texts_;
};

}  // namespace weir::store::detail
