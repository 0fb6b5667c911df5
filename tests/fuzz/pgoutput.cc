// Any bytes as a message of PostgreSQL's logical replication and as a line of COPY. Each value stays on its line of
// JSON.
#include "require.h"
#include "target/postgres_rows.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

using namespace weir;
using namespace weir::fuzz;

namespace {

void convert(const target::PostgresRow& row) {
    for (const target::PostgresCell& cell : row)
        for (const char* type : {"text", "bool", "timestamptz", "jsonb", "bytea", "numeric", "_int4", "_text"}) {
            std::string json;
            target::append_postgres_json(json, target::PostgresType::named(type), cell.text);
            require(json.find('\n') == std::string::npos);
        }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const std::string_view input(reinterpret_cast<const char*>(data), size);
    if (target::WalMessage message; target::parse_wal_message(input, message)) {
        convert(message.before);
        convert(message.after);
        for (target::PostgresColumn& column : message.columns) {
            column.type_name = column.name;
            require(!target::mirrored_type(column).empty());
        }
    }
    target::PostgresRow row;
    std::string scratch;
    target::parse_copy_line(input, row, scratch);
    convert(row);
    return 0;
}
