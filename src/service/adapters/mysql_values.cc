#include "adapters/mysql_values.h"

#include "adapters/mysql_gtids.h"
#include "base/encodings.h"
#include "base/number_text.h"
#include "record/json_string.h"
#include "record/json_syntax.h"
#include "record/time.h"

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <cmath>

namespace weir::adapters::mysql {
namespace {

constexpr std::uint32_t decimal_digits_max = 81, time_scale_max = 6;
constexpr std::size_t json_depth_max = 200;  // the server's limit is 100

Error bad_value(std::string_view what) {
    return make_error(Errc::invalid_argument, "the binlog has ", what, " that cannot be read");
}

void append_digits(std::string& out, std::uint64_t number, std::size_t width) {
    std::array<char, 20> text;
    const std::string_view digits(text.data(), std::to_chars(text.data(), text.data() + text.size(), number).ptr);
    out.append(width - std::min(width, digits.size()), '0') += digits;
}

void append_whole(std::string& out, ByteReader& in, std::size_t bytes, bool is_unsigned) {
    const std::uint64_t raw = in.little(bytes);
    const std::size_t unused = 64 - 8 * bytes;
    if (is_unsigned) return append_digits(out, raw, 1);
    append_integer(out, static_cast<std::int64_t>(raw << unused) >> unused);
}

// The shortest digits, with an exponent where the server writes one.
Status append_double(std::string& out, double value) {
    constexpr int plain_places_max = 15;
    if (!std::isfinite(value)) return bad_value("a number");
    std::array<char, 64> buffer;
    const auto written = [&](std::chars_format format) {
        return std::string_view(buffer.data(),
                                std::to_chars(buffer.data(), buffer.data() + buffer.size(), value, format).ptr);
    };
    const std::string_view text = written(std::chars_format::scientific);
    const std::size_t e = text.find('e');
    const int exponent = leading_number<int>(text.substr(e + (text[e + 1] == '+' ? 2 : 1)));
    const auto digits = std::ranges::count_if(text.substr(0, e), [](char c) { return c >= '0'; });
    if (exponent >= -plain_places_max && (exponent < plain_places_max || digits > exponent + 1))
        out += written(std::chars_format::fixed);
    else
        append_all(out, text.substr(0, e), 'e', exponent);
    return {};
}

// Groups of nine digits in four bytes, and shorter groups at both ends. A negative number has all bits inverted.
Status append_decimal(std::string& out, ByteReader& in, std::uint32_t precision, std::uint32_t scale) {
    constexpr std::array<std::size_t, 10> group_bytes{0, 1, 1, 2, 2, 3, 3, 4, 4, 4};
    if (precision == 0 || precision > decimal_digits_max || scale > precision) return bad_value("a DECIMAL");
    const std::size_t whole = precision - scale;
    std::string bytes(in.take((whole / 9 + scale / 9) * 4 + group_bytes[whole % 9] + group_bytes[scale % 9]));
    if (bytes.empty()) return bad_value("a DECIMAL");
    const bool is_negative = (bytes[0] & 0x80) == 0;
    bytes[0] = static_cast<char>(bytes[0] ^ 0x80);
    for (char& byte : bytes)
        byte = is_negative ? static_cast<char>(~byte) : byte;
    ByteReader groups(bytes);
    std::string digits;
    const auto add = [&](std::size_t count) {
        if (count > 0) append_digits(digits, groups.big(group_bytes[count]), count);
    };
    add(whole % 9);
    for (std::size_t group = 0; group < whole / 9 + scale / 9; group++)
        add(9);
    add(scale % 9);
    if (digits.size() != precision) return bad_value("a DECIMAL");
    const std::size_t first = std::min(digits.find_first_not_of('0'), whole);
    const std::string_view all = digits;
    append_all(out, is_negative ? "-" : "", first == whole ? "0" : all.substr(first, whole - first),
               scale > 0 ? "." : "", all.substr(whole));
    return {};
}

void append_day(std::string& out, std::uint64_t year, std::uint64_t month, std::uint64_t day) {
    append_digits(out, year, 4);
    append_digits(out += '-', month, 2);
    append_digits(out += '-', day, 2);
}

// `clock`: hours, then six bits each for minutes and seconds.
void append_clock(std::string& out, std::uint64_t clock) {
    append_digits(out, clock >> 12, 2);
    append_digits(out += ':', clock >> 6 & 63, 2);
    append_digits(out += ':', clock & 63, 2);
}

void append_fraction(std::string& out, std::uint64_t us, std::uint32_t scale) {
    if (scale == 0) return;
    append_digits(out += '.', us % 1'000'000, time_scale_max);
    out.resize(out.size() - (time_scale_max - scale));
}

// `packed`: year * 13 + month, then five bits for the day and seventeen for the clock.
void append_datetime(std::string& out, std::uint64_t packed, bool has_clock) {
    append_day(out, (packed >> 22) / 13, (packed >> 22) % 13, packed >> 17 & 31);
    if (has_clock) append_clock(out += ' ', packed & 0x1ffff);
}

Status append_temporal(std::string& out, ByteReader& in, ColumnType type, std::uint32_t scale) {
    constexpr std::array<std::uint64_t, 4> us_per_unit{0, 10'000, 100, 1};
    if (scale > time_scale_max) return bad_value("a time");
    const std::size_t bytes = (scale + 1) / 2;
    std::uint64_t fraction = 0;
    if (type == ColumnType::time) {
        const auto time = static_cast<std::int64_t>(in.big(3 + bytes)) - (std::int64_t{0x800000} << (8 * bytes));
        const auto length = static_cast<std::uint64_t>(std::abs(time));
        append_clock(out += time < 0 ? "-" : "", length >> (8 * bytes));
        fraction = length & ((std::uint64_t{1} << (8 * bytes)) - 1);
    } else if (type == ColumnType::datetime) {
        append_datetime(out, in.big(5) & ((std::uint64_t{1} << 39) - 1), true);
        fraction = in.big(bytes);
    } else {
        const auto seconds = static_cast<std::int64_t>(in.big(4));
        fraction = in.big(bytes);
        const std::string text =
            seconds == 0 && fraction == 0 ? "0000-00-00T00:00:00" : record::format_rfc3339(seconds * 1000);
        out.append(text, 0, 10).append(" ").append(text, 11, 8);
    }
    append_fraction(out, fraction * us_per_unit[bytes], scale);
    return {};
}

void append_inet4(std::string& out, std::string_view bytes) {
    for (std::size_t at = 0; at < bytes.size(); at++)
        append_digits(out += at > 0 ? "." : "", static_cast<std::uint8_t>(bytes[at]), 1);
}

// Unlike inet_ntop(), MariaDB also shortens a single zero group to "::".
void append_inet6(std::string& out, std::string_view bytes) {
    std::array<std::uint64_t, 8> words{};
    ByteReader in(bytes);
    std::size_t gap = words.size(), gap_size = 0;
    for (std::size_t w = 0, zeros = 0; w < words.size(); w++) {
        words[w] = in.big(2);
        zeros = words[w] == 0 ? zeros + 1 : 0;
        if (zeros > gap_size) gap = w + 1 - zeros, gap_size = zeros;
    }
    for (std::size_t w = 0; w < words.size(); w++) {
        if (w == gap) {
            out += w == 0 ? "::" : ":";
            w += gap_size - 1;
        } else if (w == 6 && gap == 0 && (gap_size == 6 || (gap_size == 5 && words[5] == 0xffff))) {
            return append_inet4(out, bytes.substr(12));
        } else {
            std::array<char, 4> text;
            out.append(text.data(), std::to_chars(text.data(), text.data() + text.size(), words[w], 16).ptr);
            out += w + 1 < words.size() ? ":" : "";
        }
    }
}

Status append_string(std::string& out, std::string_view bytes, const LoggedColumn& column, const ToUtf8& to_utf8) {
    if (!column.is_wanted) return {};
    const bool has_bytes = column.type == ColumnType::geometry || column.type == ColumnType::vector;
    if (column.collation != binary_collation && !has_bytes && column.form < Form::bytes)
        return to_utf8(column.collation, bytes, out);
    std::string padded;  // the binlog leaves out the zeros at the end of a BINARY
    if (column.type == ColumnType::fixed && bytes.size() < column.size) {
        (padded = bytes).resize(column.size);
        bytes = padded;
    }
    if (column.form == Form::uuid && bytes.size() == 16)
        out += uuid_text(bytes);
    else if (column.form == Form::inet6 && bytes.size() == 16)
        append_inet6(out, bytes);
    else if (column.form == Form::inet4)
        append_inet4(out, bytes);
    else
        append_hex(out += "\\x", bytes);
    return {};
}

Status append_labels(std::string& out, std::uint64_t value, const LoggedColumn& column, const ToUtf8& to_utf8) {
    if (!column.is_wanted) return {};
    if (column.type == ColumnType::label) {
        if (value > column.labels.size()) return bad_value("an ENUM");
        return value == 0 ? Status() : to_utf8(column.collation, column.labels[value - 1], out);
    }
    const std::size_t start = out.size();
    for (; value != 0; value &= value - 1) {
        const auto at = static_cast<std::size_t>(std::countr_zero(value));
        if (at >= column.labels.size()) return bad_value("a SET");
        TRY(to_utf8(column.collation, column.labels[at], out += out.size() > start ? "," : ""));
    }
    return {};
}

std::string_view json_text_of(ByteReader& in) {
    std::uint64_t size = 0;
    for (unsigned shift = 0; shift < 35; shift += 7) {
        const std::uint8_t byte = in.u8();
        size |= std::uint64_t{byte & 0x7fU} << shift;
        if (byte < 0x80) break;
    }
    return in.take(size);
}

void append_quoted(std::string& out, std::string_view text) {
    constexpr std::string_view special = "\"\\\b\f\n\r\t", letters = "\"\\bfnrt";
    out += '"';
    for (const char& c : text) {
        const bool is_plain = static_cast<std::uint8_t>(c) >= ' ' && c != '"' && c != '\\';
        if (is_plain)
            out += c;
        else if (const std::size_t at = special.find(c); at != std::string_view::npos)
            (out += '\\') += letters[at];
        else
            append_hex(out += "\\u00", {&c, 1});
    }
    out += '"';
}

// A value of an SQL type that JSON lacks.
Status append_opaque_json(std::string& out, ByteReader& outer) {
    constexpr std::uint8_t old_timestamp = 7, date = 10, old_time = 11, old_datetime = 12;
    constexpr std::size_t base64_line_bytes = 57;
    const std::uint8_t type = outer.u8();
    ByteReader in(json_text_of(outer));
    if (type == static_cast<std::uint8_t>(ColumnType::decimal)) {
        const std::uint8_t precision = in.u8();
        return append_decimal(out, in, precision, in.u8());
    }
    if (type != old_timestamp && (type < date || type > old_datetime)) {
        std::string text = concat("base64:type", type, ':');
        while (!in.at_end()) {
            append_base64(text, in.take(std::min(in.left(), base64_line_bytes)));
            text += in.at_end() ? "" : "\n";
        }
        append_quoted(out, text);
        return {};
    }
    const std::uint64_t raw = in.u64(), packed = raw >> 63 != 0 ? 0 - raw : raw;
    out += raw >> 63 != 0 ? "\"-" : "\"";
    type == old_time ? append_clock(out, packed >> 24) : append_datetime(out, packed >> 24, type != date);
    append_fraction(out, packed & 0xffffff, type == date ? 0 : time_scale_max);
    out += '"';
    return in.ok() ? Status() : bad_value("a JSON time");
}

enum class JsonType : std::uint8_t {
    small_object,
    large_object,
    small_array,
    large_array,
    literal,
    int16,
    uint16,
    int32,
    uint32,
    int64,
    uint64,
    real,
    text,
    opaque = 15,
};

Status append_scalar(std::string& out, JsonType type, std::string_view bytes) {
    ByteReader in(bytes);
    const auto number = static_cast<unsigned>(type);
    if (type == JsonType::literal) {
        const std::uint8_t literal = in.u8();
        out += literal == 0 ? "null" : literal == 1 ? "true" : "false";
    } else if (type >= JsonType::int16 && type <= JsonType::uint64) {
        append_whole(out, in, std::size_t{2} << ((number - 5) / 2), number % 2 == 0);
    } else if (type == JsonType::real) {
        const std::size_t start = out.size();
        TRY(append_double(out, std::bit_cast<double>(in.u64())));
        if (out.find_first_of(".e", start) == std::string::npos) out += ".0";
    } else if (type == JsonType::text) {
        append_quoted(out, json_text_of(in));
    } else {
        TRY(type == JsonType::opaque ? append_opaque_json(out, in) : bad_value("a JSON value"));
    }
    return in.ok() ? Status() : bad_value("a JSON value");
}

// count | size | {key's offset, key's length u16}... | {type u8, offset or small value}... | keys | values
struct JsonContainer {
    std::string_view bytes;
    bool is_object = false;
    std::size_t width = 0;  // of its counts and offsets
    ByteReader keys{""}, values{""};
    bool has_begun = false;

    std::string_view from(std::uint64_t offset) const { return bytes.substr(std::min(offset, bytes.size())); }
};

Result<JsonContainer> open_container(JsonType type, std::string_view bytes) {
    JsonContainer container{bytes, type <= JsonType::large_object, static_cast<unsigned>(type) % 2 == 1 ? 4U : 2U};
    ByteReader in(bytes);
    const std::uint64_t count = in.little(container.width);
    in.take(container.width);
    container.keys = ByteReader(in.take(container.is_object ? count * (container.width + 2) : 0));
    container.values = ByteReader(in.take(count * (container.width + 1)));
    if (!in.ok()) return bad_value("a JSON value");
    return container;
}

void append_number_json(std::string& out, std::string_view cell) {
    if (cell.empty() || cell.find_first_not_of("0123456789+-.e") != std::string_view::npos)
        return record::append_json_string(cell, out);
    out += cell;
}

void append_time_json(std::string& out, std::string_view cell) {
    constexpr std::size_t day_bytes = 10;
    if (cell.size() <= day_bytes || !record::parse_time_literal(cell.substr(0, day_bytes)))
        return record::append_json_string(cell, out);
    record::append_json_string(concat(cell.substr(0, day_bytes), 'T', cell.substr(day_bytes + 1), 'Z'), out);
}

void append_bytes_json(std::string& out, std::string_view cell) {
    append_base64(out += '"', from_hex(cell.substr(std::min<std::size_t>(2, cell.size()))).value_or(""));
    out += '"';
}

// MariaDB keeps JSON as text, and checks it less strictly.
void append_document_json(std::string& out, std::string_view cell) {
    if (!record::is_json(cell)) return record::append_json_string(cell, out);
    for (const char c : cell)
        out += c == '\n' || c == '\r' ? ' ' : c;
}

struct TypeName {
    std::string_view name;
    ColumnType logged;
    Form form;
};
constexpr auto type_names = std::to_array<TypeName>({
    {"tinyint", ColumnType::tiny, Form::number},
    {"smallint", ColumnType::small, Form::number},
    {"mediumint", ColumnType::medium, Form::number},
    {"int", ColumnType::integer, Form::number},
    {"bigint", ColumnType::big, Form::number},
    {"decimal", ColumnType::decimal, Form::number},
    {"float", ColumnType::single, Form::real},
    {"double", ColumnType::real, Form::real},
    {"bit", ColumnType::bit, Form::counted},
    {"year", ColumnType::year, Form::counted},
    {"date", ColumnType::date, Form::time},
    {"datetime", ColumnType::datetime, Form::time},
    {"timestamp", ColumnType::timestamp, Form::time},
    {"time", ColumnType::time, Form::text},
    {"char", ColumnType::fixed, Form::text},
    {"varchar", ColumnType::varchar, Form::text},
    {"tinytext", ColumnType::blob, Form::text},
    {"text", ColumnType::blob, Form::text},
    {"mediumtext", ColumnType::blob, Form::text},
    {"longtext", ColumnType::blob, Form::text},
    {"enum", ColumnType::label, Form::label},
    {"set", ColumnType::set, Form::label},
    {"json", ColumnType::json, Form::json},
    {"binary", ColumnType::fixed, Form::bytes},
    {"varbinary", ColumnType::varchar, Form::bytes},
    {"tinyblob", ColumnType::blob, Form::bytes},
    {"blob", ColumnType::blob, Form::bytes},
    {"mediumblob", ColumnType::blob, Form::bytes},
    {"longblob", ColumnType::blob, Form::bytes},
    {"vector", ColumnType::vector, Form::bytes},
    {"geometry", ColumnType::geometry, Form::bytes},
    {"point", ColumnType::geometry, Form::bytes},
    {"linestring", ColumnType::geometry, Form::bytes},
    {"polygon", ColumnType::geometry, Form::bytes},
    {"multipoint", ColumnType::geometry, Form::bytes},
    {"multilinestring", ColumnType::geometry, Form::bytes},
    {"multipolygon", ColumnType::geometry, Form::bytes},
    {"geometrycollection", ColumnType::geometry, Form::bytes},
    {"geomcollection", ColumnType::geometry, Form::bytes},
    {"uuid", ColumnType::fixed, Form::uuid},
    {"inet4", ColumnType::fixed, Form::inet4},
    {"inet6", ColumnType::fixed, Form::inet6},
});

}  // namespace

std::uint64_t ByteReader::little(std::size_t bytes) {
    const std::string_view raw = take(bytes);
    std::uint64_t number = 0;
    for (auto byte = raw.rbegin(); byte != raw.rend(); ++byte)
        number = number << 8 | static_cast<std::uint8_t>(*byte);
    return number;
}

std::uint64_t ByteReader::big(std::size_t bytes) {
    std::uint64_t number = 0;
    for (const char byte : take(bytes))
        number = number << 8 | static_cast<std::uint8_t>(byte);
    return number;
}

std::uint64_t ByteReader::packed() {
    const std::uint8_t first = u8();
    return first < 251 ? first : little(first == 252 ? 2 : first == 253 ? 3 : 8);
}

Status append_binary_json(std::string_view bytes, std::string& out) {
    if (bytes.empty()) return append_scalar(out, JsonType::literal, {"\0", 1});
    // Offsets may point at one value many times, so the size of the input alone would not limit the output.
    const std::size_t end_max = out.size() + 16 * bytes.size() + 1024;
    std::vector<JsonContainer> open;
    auto type = static_cast<JsonType>(bytes[0]);
    bytes.remove_prefix(1);
    while (out.size() <= end_max && open.size() <= json_depth_max) {
        if (type <= JsonType::large_array)
            out += open.emplace_back(TRY(open_container(type, bytes))).is_object ? '{' : '[';
        else
            TRY(append_scalar(out, type, bytes));
        for (; !open.empty() && open.back().values.at_end(); open.pop_back())
            out += open.back().is_object ? '}' : ']';
        if (open.empty()) return {};
        JsonContainer& inner = open.back();
        out += std::exchange(inner.has_begun, true) ? ", " : "";
        if (inner.is_object) {
            ByteReader key(inner.from(inner.keys.little(inner.width)));
            append_quoted(out, key.take(inner.keys.u16()));
            out += ": ";
            if (!key.ok()) break;
        }
        type = static_cast<JsonType>(inner.values.u8());
        const bool is_inline =
            type >= JsonType::literal && type <= (inner.width == 4 ? JsonType::uint32 : JsonType::uint16);
        bytes = is_inline ? inner.values.take(inner.width) : inner.from(inner.values.little(inner.width));
    }
    return bad_value("a JSON value");
}

Status append_cell(ByteReader& in, const LoggedColumn& column, const ToUtf8& to_utf8, std::string& out) {
    using enum ColumnType;
    switch (column.type) {
        case tiny:
        case small:
            append_whole(out, in, column.type == tiny ? 1 : 2, column.is_unsigned);
            return {};
        case medium:
        case integer:
        case big:
            append_whole(out, in, column.type == medium ? 3 : column.type == integer ? 4 : 8, column.is_unsigned);
            return {};
        case single:
            return append_double(out, std::bit_cast<float>(in.u32()));
        case real:
            return append_double(out, std::bit_cast<double>(in.u64()));
        case decimal:
            return append_decimal(out, in, column.size, column.scale);
        case bit:
            append_digits(out, in.big(column.size), 1);
            return {};
        case year: {
            const std::uint64_t since_1900 = in.u8();
            append_digits(out, since_1900 == 0 ? 0 : 1900 + since_1900, 1);
            return {};
        }
        case date: {
            const std::uint64_t day = in.little(3);
            append_day(out, day >> 9, day >> 5 & 15, day & 31);
            return {};
        }
        case timestamp:
        case datetime:
        case time:
            return append_temporal(out, in, column.type, column.scale);
        case varchar:
        case fixed:
            return append_string(out, in.take(in.little(column.size > 255 ? 2 : 1)), column, to_utf8);
        case blob:
        case geometry:
        case vector:
            return append_string(out, in.take(in.little(column.size)), column, to_utf8);
        case label:
        case set:
            return append_labels(out, in.little(column.size), column, to_utf8);
        case json: {
            const std::string_view bytes = in.take(in.little(column.size));
            return column.is_wanted ? append_binary_json(bytes, out) : Status();
        }
        case compressed_blob:
        case compressed_varchar:
            break;
    }
    return bad_value(concat("a value of type ", static_cast<unsigned>(column.type)));
}

MirrorForm json_form() {
    return {.type = "JSON", .to_json = append_document_json, .is_json = true};
}

std::optional<DeclaredType> declared_type(std::string_view text, bool is_mariadb) {
    constexpr int exact_digits_max = 38;
    const std::string_view name = text.substr(0, text.find_first_of("( "));
    const std::string_view options = text.substr(text.rfind(')') + 1);
    const auto known = std::ranges::find(type_names, name, &TypeName::name);
    // MariaDB adds an SQL comment to the type of a compressed column, and of a time in the format of version 5.3.
    // Neither can be decoded.
    if (known == type_names.end() || options.find("/*") != std::string_view::npos) return std::nullopt;
    const int size = leading_number<int>(text.substr(std::min(name.size() + 1, text.size())));
    DeclaredType type{known->logged, known->form, {.type = "TEXT"}};
    if (type.logged == ColumnType::vector && is_mariadb) type.logged = ColumnType::varchar;
    if (type.form == Form::json) type.mirrored = json_form();
    if (type.form == Form::bytes) type.mirrored = {.type = "BLOB", .to_json = append_bytes_json};
    if (type.form == Form::real) type.mirrored = {.type = "REAL", .to_json = append_number_json};
    if (type.form == Form::time) {
        const char* const mirrored = type.logged == ColumnType::date ? "DATE" : size > 3 ? "TIMESTAMP(6)" : "TIMESTAMP";
        type.mirrored = {.type = mirrored, .to_json = append_time_json, .is_time = true, .has_zero_dates = true};
        type.mirrored.is_local = type.logged == ColumnType::datetime;
    }
    if (type.form != Form::number && type.form != Form::counted) return type;
    type.mirrored = {.type = "INTEGER", .to_json = append_number_json};
    if (type.logged == ColumnType::decimal) {
        const int scale = leading_number<int>(text.substr(text.find(',') + 1));
        type.mirrored.type = size > exact_digits_max ? "DECIMAL" : concat("DECIMAL(", size, ", ", scale, ')');
    } else if (type.logged == ColumnType::bit
                   ? size == 64
                   : type.logged == ColumnType::big && options.find("unsigned") != std::string_view::npos) {
        type.mirrored.type = "DECIMAL(20, 0)";
    }
    type.mirrored.is_decimal = type.mirrored.type != "INTEGER";
    return type;
}

}  // namespace weir::adapters::mysql
