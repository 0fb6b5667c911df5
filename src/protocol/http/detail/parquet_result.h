// A query's result as a Parquet file. A Parquet column has one type, and an SQL value has its own, so the types are
// chosen from the declared ones and the first 8 MiB of rows: INTEGER and REAL together are a DOUBLE, any other mix is
// text. Owner: one thread.
#pragma once

#include "base/result.h"
#include "base/warning.h"
#include "parquet/writer.h"
#include "query/pool.h"
#include "query/tables.h"
#include "store/value.h"

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

namespace weir::http {

class ParquetResult {
  public:
    void columns(const std::vector<query::QueryColumn>& columns) { columns_ = columns; }
    // These append what is ready to `out`. Errors: invalid_argument (a value does not fit its column's type).
    Status row(const std::vector<store::Value>& values, std::string& out);
    Status part(const query::RowPart& part, std::string& out);
    Status end(std::string& out);
    Warnings warnings() const;

  private:
    using Row = std::vector<query::OwnedValue>;
    parquet::Type type_of(std::size_t column) const;
    Status write_first_rows();
    Status write(std::size_t column, const store::Value& value);

    std::vector<query::QueryColumn> columns_;
    std::vector<Row> first_rows_;  // until the types are chosen
    std::size_t first_bytes_ = 0;
    Row parts_;
    std::vector<parquet::Field> fields_;
    std::unique_ptr<parquet::Writer> writer_;
};

}  // namespace weir::http
