// Any bytes as a _bulk request or, if the first byte is odd, as a document. Each item must have exactly one line.
#include "dialect/bulk.h"

#include "translated.h"

#include <cstddef>
#include <cstdint>
#include <string_view>

using namespace weir;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    if (size == 0) return 0;
    const std::size_t bytes_max = fuzz::translation_bytes_max(data[0]);
    const std::string_view body(reinterpret_cast<const char*>(data) + 1, size - 1);
    const bool is_document = data[0] % 2 != 0;
    const Result<dialect::Bulk> read = is_document ? dialect::read_document(body, "logs", "7", bytes_max)
                                                   : dialect::read_bulk(body, "logs", bytes_max);
    if (!read) return 0;
    std::size_t lines = 0;
    for (const record::Translated& part : read.value().parts)
        lines += fuzz::require_lines(part, bytes_max, is_document);
    fuzz::require(lines == read.value().items.size());
    return 0;
}
