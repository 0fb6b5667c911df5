// CHECK expressions as the decoder wants them: the common shapes natively, the rest by SQLite.
#include "store/detail/native_condition.h"
#include "store/expression.h"
#include "syntax/parser.h"

#include <algorithm>
#include <map>
#include <optional>

namespace weir::store {

namespace {

struct NativeCheck {
    detail::NativeCondition failing;
    std::int32_t owner = 0;  // the column whose CHECK this is
};

// Returns a condition that picks the rows for which the CHECK is false (NULL passes), or nullopt if it needs SQLite.
std::optional<detail::NativeCondition> native_failure(const record::Schema& schema, std::string_view sql) {
    const auto parsed = syntax::read_expression(sql, syntax::Grammar::sqlite);
    return parsed ? detail::NativeCondition::of(schema, *parsed.value().root, false) : std::nullopt;
}

class SchemaCheck final : public record::ColumnCheck {
  public:
    // The CHECKs of one SEMANTICS.
    struct BySqlite {
        std::vector<std::int32_t> columns;  // whose CHECK is expression i
        std::unique_ptr<Expression> expression;
    };

    std::vector<NativeCheck> native;
    std::vector<BySqlite> by_sqlite;
    std::size_t text_bytes_max = SIZE_MAX;  // that those may read

    Status evaluate(const record::ColumnBatch& batch, std::vector<std::int32_t>& failed) override {
        failed.assign(batch.rows, -1);
        if (batch.rows == 0) return {};
        if (!by_sqlite.empty() && batch.bytes.size() > text_bytes_max && text_bytes(batch) > text_bytes_max)
            return Error{Errc::overloaded, "the CHECKs would read too much text at once"};
        for (const NativeCheck& check : native) {
            check.failing.evaluate(batch, {}, fails_);
            for (std::size_t row = 0; row < batch.rows; ++row)
                if (fails_[row] != 0) [[unlikely]]
                    fail(failed[row], check.owner);
        }
        for (const BySqlite& checks : by_sqlite)
            TRY(evaluate_by_sqlite(batch, checks, failed));
        return {};
    }

  private:
    Status evaluate_by_sqlite(const record::ColumnBatch& batch, const BySqlite& checks,
                              std::vector<std::int32_t>& failed) {
        TRY(checks.expression->evaluate(batch, {}, evaluated_));
        for (std::size_t row = 0; row < batch.rows; ++row) {
            for (std::size_t e = 0; e < checks.columns.size(); ++e) {
                // `(...) IS NOT FALSE` is 0 or 1; NULL means that the evaluation failed, which no value survives.
                const Value& value = evaluated_.values[row * checks.columns.size() + e];
                const bool passes = value.type == ValueType::integer && value.integer != 0;
                if (!passes) fail(failed[row], checks.columns[e]);
            }
        }
        return {};
    }

    std::size_t text_bytes(const record::ColumnBatch& batch) const {
        std::size_t bytes = 0;
        for (std::size_t c = 0; c < batch.columns.size(); ++c) {
            const auto reads_it = [c](const BySqlite& checks) { return checks.expression->columns_used()[c]; };
            if (std::ranges::none_of(by_sqlite, reads_it)) continue;
            for (const record::Slice& slice : batch.columns[c].slice)
                bytes += slice.size;
        }
        return bytes;
    }

    static void fail(std::int32_t& first, std::int32_t column) {
        if (first < 0 || column < first) first = column;
    }

    std::vector<std::uint8_t> fails_;
    Evaluated evaluated_;
};

}  // namespace

Result<std::unique_ptr<record::ColumnCheck>> compile_checks(const record::Schema& schema, std::size_t text_bytes_max) {
    auto check = std::make_unique<SchemaCheck>();
    check->text_bytes_max = text_bytes_max;
    std::map<int, std::vector<std::int32_t>> owners;
    for (std::size_t i = 0; i < schema.columns.size(); ++i) {
        const record::Column& column = schema.columns[i];
        const auto owner = static_cast<std::int32_t>(i);
        if (column.integer_bits != 0) {
            const std::int64_t half = std::int64_t{1} << (column.integer_bits - 1);
            check->native.push_back({detail::NativeCondition::outside_of(i, -half, half - 1), owner});
        }
        if (column.check_sql.empty()) continue;
        if (auto failing = native_failure(schema, column.check_sql)) {
            check->native.push_back({std::move(*failing), owner});
            continue;
        }
        // Alone first, so that an error's position counts in the text as written.
        const int semantics = column.check_semantics;
        TRY(prefixed(Expression::compile(schema, {column.check_sql}, Use::once, {}, semantics), "CHECK of column ",
                     column.name, ": "));
        owners[semantics].push_back(owner);
    }
    if (check->native.empty() && owners.empty()) return std::unique_ptr<record::ColumnCheck>();
    for (const auto& [semantics, columns] : owners) {
        std::vector<std::string> sql;
        sql.reserve(columns.size());
        for (const std::int32_t owner : columns)
            sql.push_back("(" + schema.columns[static_cast<std::size_t>(owner)].check_sql + "\n) IS NOT FALSE");
        auto all = TRY(Expression::compile(schema, sql, Use::once, {.made_bytes = text_bytes_max}, semantics));
        check->by_sqlite.push_back({columns, std::move(all)});
    }
    return std::unique_ptr<record::ColumnCheck>(std::move(check));
}

}  // namespace weir::store
