// Values of a batch's rows: columns as they are, and expressions by SQLite. Private to the room.
#pragma once

#include "base/limits.h"
#include "base/result.h"
#include "record/columns.h"
#include "record/json_look_up.h"
#include "record/time.h"
#include "store/expression.h"
#include "store/untyped.h"
#include "stream/aggregation.h"

#include <bit>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::apply {

// Of a cell that is not NULL: `number` or `text`, whichever its column's type uses.
inline store::Value cell_value(const record::Column& column, std::int64_t number, std::string_view text,
                               std::string& scratch) {
    if (column.is_untyped) return store::untyped_value(text, scratch);
    if (column.type == record::ColumnType::blob) return store::Value::of_blob(text);
    if (record::is_sliced(column.type)) return store::Value::of(text);
    return column.type == record::ColumnType::real ? store::Value::of(std::bit_cast<double>(number))
                                                   : store::Value::of(number);
}

inline store::Value cell_value(const record::Column& column, const record::ColumnBatch& batch, std::size_t c,
                               std::size_t row, std::string& scratch) {
    if (batch.columns[c].present[row] == 0) return store::Value::null();
    return record::is_sliced(column.type) ? cell_value(column, 0, batch.text(c, row), scratch)
                                          : cell_value(column, batch.columns[c].number[row], {}, scratch);
}

// As a key in a column of this type, which holds numbers. NULL: it is none.
inline store::Value key_number(const store::Value& value, record::ColumnType type) {
    if (value.type == store::ValueType::integer || value.type == store::ValueType::real) return value;
    if (value.type != store::ValueType::text) return {};
    if (type == record::ColumnType::timestamp) {
        const auto ms = record::parse_time(value.text);
        return ms ? store::Value::of(*ms) : store::Value();
    }
    const auto number = record::number_of_text(value.text);
    if (!number) return {};
    return number->is_integer ? store::Value::of(number->integer) : store::Value::of(number->real);
}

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
                                                     {.batch_bytes = 16 * limits::mib}, store::Semantics::eighth));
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
        return expression_ == nullptr || rows.empty() ? Status() : expression_->evaluate(batch, rows, evaluated_);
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
