// Query results as text, in the formats of `?format=`. Rows are appended as they come; nothing is kept.
// Owner: one thread.
#pragma once

#include "base/ids.h"
#include "base/warning.h"
#include "http/detail/problem.h"
#include "query/pool.h"
#include "store/value.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::http {

enum class ResultFormat : std::uint8_t {
    rows,          // the default: {"columns":[...],"rows":[[...]],...}
    ndjson,        // ndjson, JSONEachRow: an object a row
    csv,           // csv, CSVWithNames: RFC 4180 with a line of names, lines end in LF; NULL is nothing, '' is ""
    json_objects,  // JSON: {"meta":[...],"data":[{...}],"rows":n,...}
    excel,         // csv with a byte order mark, and a ' before text that a spreadsheet would run or change
    parquet,       // written by ParquetResult, and not by ResultWriter
};
std::optional<ResultFormat> result_format(std::string_view name);  // "" is `rows`; nullopt: no such format
std::string_view content_type_of(ResultFormat format);

struct ResultEnd {
    bool truncated = false;
    std::string applied_index;  // "0:17"
    double elapsed_ms = 0;
    bool behind = false;  // the result lacks events that were acknowledged before the query came
    Warnings warnings = {};
    std::string_view health = {};  // of what the query has read, unless that is current. The first warning says why
    std::string notice = {};       // of a statement that changes something; only JSON has it
};

// NDJSON and CSV hold rows and nothing else: what is to be said of the whole is said in fields, in front of the answer
// where it is known by then, else behind it if there were more rows. Other formats say it themselves: "".
std::string_view end_field_names(ResultFormat format);  // "A, B"
std::string end_fields(ResultFormat format, const ResultEnd& end);
std::string warning_fields(const Warnings& warnings);  // an X-Warning and an X-Warning-Code for each
std::string json_warning_codes(const Warnings& warnings);
// Appends a comma and the members `warnings` and `warning_codes`, unless there are no warnings.
void append_warnings(std::string& out, const Warnings& warnings);

// One value as JSON, shown by its column's type: TIMESTAMP as RFC 3339, BOOLEAN as true or false, BLOB as base64,
// JSON as itself where it is valid, else as text.
void append_json_value(std::string& out, std::string_view type, const store::Value& value);

// [{"name":...,"type":...},...]
void append_columns(std::string& out, const std::vector<query::QueryColumn>& columns);

class ResultWriter {
  public:
    explicit ResultWriter(ResultFormat format) : format_(format) {}
    void columns(const std::vector<query::QueryColumn>& columns, std::string& out);
    void row(const std::vector<store::Value>& values, std::string& out);
    // The same bytes as row() would write, were the parts one.
    void part(const query::RowPart& part, std::string& out);
    void end(const ResultEnd& end, std::string& out);

  private:
    void begin_value(std::size_t column, std::string& out);
    void end_row(std::string& out);

    ResultFormat format_;
    std::vector<std::string> types_;
    std::vector<std::string> keys_;  // `"name":`
    std::int64_t rows_ = 0;
    bool began_ = false;
};

// Keeps the whole result as text.
class TextSink final : public query::ResultSink {
  public:
    explicit TextSink(ResultFormat format) : writer(format) {}
    bool columns(const std::vector<query::QueryColumn>& columns) override {
        writer.columns(columns, text);
        rows_begin = text.size();
        return true;
    }
    bool row(const std::vector<store::Value>& values) override {
        writer.row(values, text);
        return true;
    }
    ResultWriter writer;
    std::string text;
    std::size_t rows_begin = 0;  // in `text`
};

// The answer to a query whose rows `writer` wrote into `text`, all of them.
Answer whole_answer(ResultFormat format, ResultWriter& writer, const ResultEnd& end, std::string text);

}  // namespace weir::http
