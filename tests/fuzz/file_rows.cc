// Any bytes as a file that a user loads: a Parquet file, a workbook, or a sample for which columns are proposed.
#include "parquet/json_rows.h"
#include "record/members.h"
#include "record/proposal.h"
#include "require.h"
#include "xlsx/sheet.h"

#include <algorithm>
#include <cstdint>
#include <string_view>

using namespace weir;
using weir::fuzz::require;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const std::string_view file(reinterpret_cast<const char*>(data), size);
    const auto read_at = [file](std::uint64_t offset, std::span<char> out) -> Result<std::size_t> {
        return file.copy(out.data(), out.size(), std::min<std::size_t>(offset, file.size()));
    };
    if (auto rows = parquet::JsonRows::open({size, read_at})) {
        const Result<std::string> text = rows.value().next();
        require(!text || text.value().empty() || text.value().ends_with("}\n"));
    }
    if (auto sheet = xlsx::Sheet::open({size, read_at}, "", 1 << 20)) (void)sheet.value().next();
    (void)record::envelope_path(file);
    const auto proposal = record::propose_columns({.bytes = file, .is_whole = size % 2 == 0, .stream = "s"});
    if (!proposal) return 0;
    for (const record::ProposedColumn& column : proposal.value().columns)
        require(column.chosen < column.choices.size() && !column.name.empty());
    return 0;
}
