// Any bytes as a message of PostgreSQL's logical replication and as a line of COPY. Each value stays on its line of
// JSON.
#include "adapters/postgres_rows.h"
#include "require.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

using namespace weir;
using namespace weir::fuzz;

namespace {

void convert(const adapters::DatabaseRow& row) {
    for (const adapters::DatabaseCell& cell : row)
        for (const char* type : {"text", "bool", "timestamptz", "jsonb", "bytea", "numeric", "_int4", "_text"}) {
            std::string json;
            adapters::append_postgres_json(json, adapters::PostgresType::named(type), cell.text);
            require(json.find('\n') == std::string::npos);
        }
    for (const adapters::DatabaseCell& cell : row)
        for (const char* type : {"money", "interval"})
            require(adapters::mirror_form_of({"c", 0, -1, type})
                        .to_number(cell.text)
                        .json.find_first_not_of("-.0123456789") == std::string::npos);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const std::string_view input(reinterpret_cast<const char*>(data), size);
    if (adapters::LogMessage message; adapters::parse_wal_message(input, message)) {
        convert(message.before);
        convert(message.after);
        for (adapters::DatabaseColumn& column : message.columns) {
            column.type_name = column.name;
            require(!adapters::mirrored_type(column).empty());
        }
    }
    adapters::DatabaseRow row;
    std::string scratch;
    adapters::parse_copy_line(input, row, scratch);
    convert(row);
    return 0;
}
