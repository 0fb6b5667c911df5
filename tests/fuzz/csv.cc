// Any bytes as a table, in any encoding. What comes of a row must be JSON on one line, and the same however the bytes
// were cut into pieces. The first byte picks what is told of the layout, the second the size of the pieces.
#include "record/csv.h"

#include "record/json.h"
#include "record/json_syntax.h"
#include "record/path.h"
#include "record/text_encoding.h"
#include "require.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

namespace {

using namespace weir;
using namespace weir::fuzz;
using namespace weir::record;

struct Rows : CsvSink {
    std::string text;
    Status take(const CsvRow& row) override {
        require(row.json.empty() || is_json(row.json));
        require(row.json.find('\n') == std::string_view::npos);
        require(row.json.empty() || row.fault.empty() == (row.json[0] == '{'));
        require(row.number >= 0 && row.line > 0);
        text += std::to_string(row.line);
        text += row.json;
        text += row.fault;
        text += '\n';
        return {};
    }
};

std::string rows_of(std::string_view bytes, std::size_t step, const CsvOptions& options, const CsvColumns& columns) {
    Rows rows;
    CsvReader reader(options, columns, rows);
    TextDecoder decoder;
    Status done;
    for (std::size_t at = 0; at < bytes.size() && done; at += step) {
        std::string text;
        const Status decoded = decoder.decode(bytes.substr(at, step), text);
        done = reader.feed(text);
        if (done) done = decoded;
    }
    std::string text;
    if (done) done = decoder.finish(text);
    if (done) done = reader.feed(text);
    if (done) done = reader.finish();
    return rows.text + (done ? "" : done.error().detail);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    static const CsvColumns columns{{"a", ColumnType::text, parse_path("$.a").value()},
                                    {"b", ColumnType::real, parse_path("$.m.b").value()},
                                    {"c_d", ColumnType::json, parse_path("$.m.c").value()},
                                    {"e", ColumnType::timestamp, parse_path("$.e[1]").value()}};
    if (size < 2) return 0;
    CsvOptions options;
    if ((data[0] & 1) != 0) options.has_header = (data[0] & 32) == 0;
    if ((data[0] & 2) != 0) options.separator = ';';
    if ((data[0] & 4) != 0) options.decimal_mark = ',';
    if ((data[0] & 8) != 0) options.title_rows = 1;
    const std::string_view bytes(reinterpret_cast<const char*>(data) + 2, size - 2);
    const CsvColumns known = (data[0] & 16) != 0 ? columns : CsvColumns{};
    require(rows_of(bytes, bytes.size() + 1, options, known) == rows_of(bytes, 1 + data[1] % 16, options, known));
    return 0;
}
