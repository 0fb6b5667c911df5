// Values of a batch's rows: columns as they are, and expressions by SQLite.
#pragma once

#include "base/limits.h"
#include "base/result.h"
#include "base/semantics_rules.h"
#include "record/columns.h"
#include "store/expression.h"
#include "stream/aggregation.h"
#include "stream/row_values.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::apply {

using stream::cell_value;
using stream::key_number;

class Terms {
  public:
    // `schema` outlives this object. Errors: as store::Expression::compile().
    Status compile(const record::Schema& schema, const std::vector<stream::Input>& inputs) {
        schema_ = &schema;
        std::vector<std::string> expressions;
        for (const stream::Input& input : inputs) {
            terms_.push_back({input.column, expressions.size()});
            if (input.column < 0) expressions.push_back(input.sql);
        }
        if (expressions.empty()) return {};
        expression_ = TRY(store::Expression::compile(schema, expressions, store::Use::again,
                                                     {.batch_bytes = 16 * limits::mib}, semantics_newest));
        return {};
    }
    // One term, which is 1 where the condition holds and else 0. An empty condition makes none.
    Status compile_condition(const record::Schema& schema, const std::string& sql) {
        return sql.empty() ? Status() : compile(schema, {{-1, "(" + sql + "\n) IS TRUE"}});
    }
    bool empty() const { return terms_.empty(); }

    // `batch` and `rows` must stay as they are while at() is called. Errors: overloaded (ask for fewer rows).
    Status evaluate(const record::ColumnBatch& batch, std::span<const std::uint32_t> rows) {
        batch_ = &batch;
        rows_ = rows;
        evaluated_.failures.clear();
        return expression_ == nullptr || rows.empty() ? Status() : expression_->evaluate(batch, rows, evaluated_);
    }
    const std::vector<store::Evaluated::Failure>& failures() const { return evaluated_.failures; }  // of that call
    std::size_t term_of(const store::Evaluated::Failure& failure) const {
        const auto is_it = [&failure](const Term& term) {
            return term.column < 0 && term.expression == failure.expression;
        };
        return static_cast<std::size_t>(std::ranges::find_if(terms_, is_it) - terms_.begin());
    }
    // Of rows[i]; valid until the next call.
    store::Value at(std::size_t i, std::size_t term) {
        const Term& wanted = terms_[term];
        if (wanted.column < 0) return evaluated_.values[i * evaluated_.expressions + wanted.expression];
        const auto c = static_cast<std::size_t>(wanted.column);
        return cell_value(schema_->columns[c], *batch_, c, rows_[i], scratch_);
    }

  private:
    struct Term {
        int column = -1;
        std::size_t expression = 0;
    };
    const record::Schema* schema_ = nullptr;
    std::vector<Term> terms_;
    std::unique_ptr<store::Expression> expression_;
    const record::ColumnBatch* batch_ = nullptr;
    std::span<const std::uint32_t> rows_;
    store::Evaluated evaluated_;
    std::string scratch_;
};

}  // namespace weir::apply
