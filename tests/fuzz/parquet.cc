// Any bytes as a Parquet file without checksums. Every chunk that is read has its rows, and each row has an entry.
#include "parquet/reader.h"
#include "parquet/values.h"
#include "require.h"

#include <cstdint>
#include <string_view>

using namespace weir;
using namespace weir::parquet;
using weir::fuzz::require;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const std::string_view file(reinterpret_cast<const char*>(data), size);
    const Source source{size, [file](std::uint64_t offset, std::span<char> out) -> Result<std::size_t> {
                            return file.copy(out.data(), out.size(), offset);
                        }};
    const auto footer = read_footer(source);
    if (!footer || footer.value().row_groups.empty()) return 0;
    int rows = 0;
    (void)read_rows(source, footer.value(), [&](std::span<const PlainValue> values) -> Status {
        require(values.size() == footer.value().columns.size());
        return ++rows < 1000 ? Status() : Error{Errc::cancelled, "enough"};
    });
    for (std::size_t column = 0; column < footer.value().columns.size() && column < 8; ++column) {
        const auto read = read_chunk(source, footer.value(), 0, column);
        if (!read) continue;
        const Chunk& chunk = read.value();
        require(chunk.codes.size() == footer.value().row_groups[0].rows);
        for (const Code code : chunk.codes) {
            require(code < chunk.entries.size());
            if (footer.value().columns[column].type != Physical::bytes) continue;
            require(chunk.text(code).data() + chunk.text(code).size() <= chunk.bytes.data() + chunk.bytes.size());
        }
    }
    return 0;
}
