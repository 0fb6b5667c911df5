#include "cli/produce/binary_format.h"

#include <algorithm>
#include <array>
#include <string>

namespace weir::cli {
namespace {

using namespace std::string_view_literals;

struct BinaryFormat {
    std::string_view begins, contains;
    const char* name;
    const char* advice;
};

constexpr const char* convert_it = "Convert it to NDJSON or CSV";
constexpr const char* save_it = "Save the sheet as CSV";
constexpr const char* unpack_it = "Unpack it, or compress it with gzip or zstd";

// The first that fits counts. Text can begin with PAR1 or ORC too, so each has a byte that text lacks.
constexpr auto binary_formats = std::to_array<BinaryFormat>({
    {"PAR1\x15", "", "a Parquet file", convert_it},
    {"PAR1", "\0"sv, "a Parquet file", convert_it},
    {"Obj\x01", "", "an Avro file", convert_it},
    {"ORC", "\0"sv, "an ORC file", convert_it},
    {"ARROW1\0"sv, "", "an Arrow file", convert_it},
    {"SQLite format 3\0"sv, "", "an SQLite database", convert_it},
    {"PK\x03\x04", "opendocument.spreadsheet", "an OpenDocument spreadsheet (.ods)", save_it},
    {"PK\x03\x04", "xl/", "an Excel workbook (.xlsx)", save_it},
    {"PK\x03\x04", "", "a ZIP archive", unpack_it},
    {"\xd0\xcf\x11\xe0", "", "an Excel workbook (.xls) or another Office file", save_it},
    {"\xfd\x37zXZ", "", "an xz file", unpack_it},
    {"BZh", "1AY&SY", "a bzip2 file", unpack_it},
    {"\x04\x22\x4d\x18", "", "an LZ4 file", unpack_it},
    {"7z\xbc\xaf", "", "a 7z archive", unpack_it},
});

}  // namespace

Status refuse_binary_format(std::string_view first) {
    const auto* const found = std::ranges::find_if(binary_formats, [first](const BinaryFormat& format) {
        return first.starts_with(format.begins) && first.find(format.contains) != std::string_view::npos;
    });
    if (found == binary_formats.end()) return {};
    return Error{Errc::corrupt,
                 std::string("this is ") + found->name + ", which Weirhouse does not read. " + found->advice};
}

}  // namespace weir::cli
