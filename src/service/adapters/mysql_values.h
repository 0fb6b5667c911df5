// The values of MySQL's and MariaDB's columns: from the binlog to the text that SELECT gives in UTC, and from that text
// to a mirror's JSON. Bytes are \x and hexadecimal digits, a BIT is a number, and a FLOAT is written as a DOUBLE.
//
// Pure functions. Errors: invalid_argument (the bytes are no such value), and those of ToUtf8.
#pragma once

#include "adapters/database_rows.h"
#include "base/result.h"
#include "base/wire.h"

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::adapters::mysql {

// The values are the binlog's type codes.
enum class ColumnType : std::uint8_t {
    tiny = 1,
    small = 2,
    integer = 3,
    single = 4,
    real = 5,
    big = 8,
    medium = 9,
    date = 10,
    year = 13,
    varchar = 15,
    bit = 16,
    timestamp = 17,
    datetime = 18,
    time = 19,
    compressed_blob = 140,
    compressed_varchar = 141,
    vector = 242,
    json = 245,
    decimal = 246,
    label = 247,  // ENUM
    set = 248,
    blob = 252,  // also TEXT
    fixed = 254,
    geometry = 255,
};

// Determines how a column is selected, and how its values are written as SQL literals. `counted` is for BIT and YEAR,
// and `label` for ENUM and SET. The binlog describes uuid, inet4 and inet6 columns as BINARY.
enum class Form : std::uint8_t { number, counted, real, time, text, label, json, bytes, uuid, inet4, inet6 };

inline constexpr std::uint32_t binary_collation = 63;

// A column as a table map event describes it.
struct LoggedColumn {
    std::string name;
    ColumnType type = ColumnType::tiny;
    // Depends on the type: the maximum bytes of a string or BIT, the bytes of a blob's length prefix, the bytes of an
    // ENUM or SET value, or a DECIMAL's precision.
    std::uint32_t size = 0;
    std::uint32_t scale = 0;  // digits behind the point
    bool is_unsigned = false;
    std::uint32_t collation = binary_collation;
    std::vector<std::string> labels = {};
    // The caller sets these two fields, because the table map does not have them.
    Form form = Form::text;
    bool is_wanted = true;  // otherwise its text may stay empty
};

// As WireReader, with the integers of MySQL's formats.
class ByteReader : public WireReader {
  public:
    using WireReader::WireReader;
    std::uint64_t little(std::size_t bytes);
    std::uint64_t big(std::size_t bytes);
    std::uint64_t packed();  // "length-encoded"
    std::string_view packed_text() { return take(packed()); }
    std::string_view rest() { return take(left()); }
};

using ToUtf8 = std::function<Status(std::uint32_t collation, std::string_view text, std::string& out)>;
Status append_cell(ByteReader& in, const LoggedColumn& column, const ToUtf8& to_utf8, std::string& out);
Status append_binary_json(std::string_view bytes, std::string& out);

struct DeclaredType {
    ColumnType logged = ColumnType::tiny;
    Form form = Form::text;
    MirrorForm mirrored = {};
};
// `text`: as SHOW COLUMNS has it, such as "decimal(12,2) unsigned". nullopt: its values cannot be read.
std::optional<DeclaredType> declared_type(std::string_view text, bool is_mariadb);
MirrorForm json_form();

}  // namespace weir::adapters::mysql
