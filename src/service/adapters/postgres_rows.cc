#include "adapters/postgres_rows.h"

#include "base/encodings.h"
#include "base/number_text.h"
#include "base/wire.h"
#include "record/json_string.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdio>
#include <cstring>
#include <iterator>
#include <optional>
#include <utility>

namespace weir::adapters {
namespace {

constexpr std::int64_t postgres_epoch_ms = 946'684'800'000;  // the year 2000

void append_scalar_json(std::string& out, PostgresType::Kind kind, std::string_view text) {
    using Is = PostgresType::Kind;
    // Not NaN, infinity or BC, and nothing that needs an escape.
    const auto is_plain = [text] {
        return !text.empty() && text.back() >= '0' && text.back() <= '9' &&
               std::ranges::none_of(text, [](char c) { return c < ' ' || c == '"' || c == '\\'; });
    };
    if ((kind == Is::integer || kind == Is::number) && is_plain()) {
        out += text;
    } else if (kind == Is::boolean) {
        out += text == "t" ? "true" : "false";
    } else if (kind == Is::json) {
        for (const char c : text)
            out += c == '\n' || c == '\r' ? ' ' : c;
    } else if (kind == Is::bytes && text.starts_with("\\x")) {
        append_base64(out += '"', from_hex(text.substr(2)).value_or(""));
        out += '"';
    } else if (kind == Is::time && is_plain() && text.find(' ') == 10) {
        const std::string_view time = text.substr(11);
        out.append("\"").append(text.substr(0, 10)).append("T").append(time.substr(0, time.find('+'))).append("Z\"");
    } else {
        record::append_json_string(text, out);
    }
}

// {1,NULL,"a b"} becomes [1,null,"a b"].
void append_array_json(std::string& out, PostgresType::Kind kind, std::string_view text) {
    std::string element;
    for (std::size_t at = 0; at < text.size();) {
        const char c = text[at];
        if (c == '{' || c == '}' || c == ',') {
            out += c == '{' ? '[' : c == '}' ? ']' : ',';
            at++;
        } else if (c == '"') {
            element.clear();
            for (at++; at + 1 < text.size() && text[at] != '"'; at++)
                element += text[text[at] == '\\' ? ++at : at];
            at++;
            append_scalar_json(out, kind, element);
        } else {
            const std::string_view word = text.substr(at, text.find_first_of(",}", at) - at);
            at += word.size();
            if (word == "NULL")
                out += "null";
            else
                append_scalar_json(out, kind, word);
        }
    }
}

// Every locale writes all places of an amount, and marks a negative one with a minus sign or parentheses.
CellNumber number_of_money(std::string_view text, std::size_t places) {
    std::string digits;
    std::ranges::copy_if(text, std::back_inserter(digits), [](char c) { return c >= '0' && c <= '9'; });
    if (digits.size() <= places) return {};
    if (places > 0) digits.insert(digits.size() - places, ".");
    return {concat(text.find_first_of("-(") == std::string_view::npos ? "" : "-", digits)};
}

// The milliseconds of "P1Y-2M3DT4H5M-6.5S". A month has 30 days, as it has when PostgreSQL compares intervals.
CellNumber number_of_interval(std::string_view text) {
    constexpr std::int64_t day_ms = 86'400'000, rounded_ms_min = 10;  // as for the doubt lost_digits
    constexpr std::array<std::int64_t, 6> unit_ms{360 * day_ms, 30 * day_ms, day_ms, 3'600'000, 60'000, 1000};
    constexpr std::string_view units = "YMDHMS";
    if (!text.starts_with('P')) return {};  // infinity
    text.remove_prefix(1);
    std::int64_t ms = 0, rest_us = 0;
    bool has_months = false;
    for (std::size_t unit = 0; !text.empty(); unit++) {
        if (text.starts_with('T')) unit = units.find('H'), text.remove_prefix(1);
        const std::size_t end = text.find_first_of(units);
        if (end == std::string_view::npos) return {};
        unit = units.find(text[end], unit);
        const std::string_view number = text.substr(0, end), whole = number.substr(0, number.find('.'));
        const std::optional<std::int64_t> count = number_from<std::int64_t>(whole);
        std::int64_t part_ms = 0;
        if (unit == std::string_view::npos || !count || __builtin_mul_overflow(*count, unit_ms.at(unit), &part_ms) ||
            __builtin_add_overflow(ms, part_ms, &ms))
            return {};
        has_months |= unit < units.find('D');
        if (whole.size() < number.size()) {
            const std::string places = concat(number.substr(whole.size() + 1), "000000").substr(0, 6);
            rest_us = leading_number<std::int64_t>(places) * (whole.starts_with('-') ? -1 : 1);
        }
        text.remove_prefix(end + 1);
    }
    if (__builtin_add_overflow(ms, (rest_us + (rest_us < 0 ? -500 : 500)) / 1000, &ms)) return {};
    const bool loses_digits = rest_us % 1000 != 0 && ms > -rounded_ms_min && ms < rounded_ms_min;
    return {std::to_string(ms), !has_months && !loses_digits};
}

// As WireReader, in network byte order.
class WalReader : public WireReader {
  public:
    using WireReader::WireReader;

    template <class Wire>
    Wire next() {
        Wire value;
        const std::string_view raw = take(sizeof value);
        if (!raw.empty()) std::memcpy(&value, raw.data(), sizeof value);
        return value;
    }
    std::int64_t time_ms() { return next<be64>() / 1000 + postgres_epoch_ms; }
    std::string name() {
        std::string text;
        for (std::uint8_t c = u8(); c != 0; c = u8())
            text += static_cast<char>(c);
        return text;
    }
    bool row(DatabaseRow& cells) {
        using enum DatabaseCell::State;
        for (int count = next<be16>(); count > 0; count--) {
            const std::uint8_t form = u8();
            if (form != 't' && form != 'n' && form != 'u') return false;
            cells.push_back(form == 't' ? DatabaseCell{text, take(next<beu32>())}
                                        : DatabaseCell{form == 'n' ? null : unchanged});
        }
        return true;
    }
};

bool read_wal_change(WalReader& in, LogMessage& message) {
    message.tables.push_back(in.next<beu32>());
    std::uint8_t part = in.u8();
    message.has_only_key = part == 'K';
    if (message.kind != LogMessage::Kind::insert && (part == 'K' || part == 'O')) {
        if (!in.row(message.before)) return false;
        if (message.kind == LogMessage::Kind::remove) return true;
        part = in.u8();
    }
    return message.kind != LogMessage::Kind::remove && part == 'N' && in.row(message.after);
}

bool read_wal_output(WalReader& in, LogMessage& message) {
    using Is = LogMessage::Kind;
    const std::uint8_t type = in.u8();
    if (type == 'B') {
        message.kind = Is::begin;
        message.lsn = in.next<beu64>();
        message.commit_ms = in.time_ms();
        message.transaction = in.next<beu32>();
    } else if (type == 'C') {
        message.kind = Is::commit;
        in.take(9);  // flags; where its record starts
        message.lsn = in.next<beu64>();
    } else if (type == 'R') {
        message.kind = Is::relation;
        message.tables.push_back(in.next<beu32>());
        in.name(), in.name(), in.u8();  // schema, name, replica identity
        for (int count = in.next<be16>(); count > 0 && in.ok(); count--) {
            const bool is_key = (in.u8() & 1) != 0;
            message.columns.push_back({in.name(), in.next<beu32>(), in.next<be32>(), "", is_key});
        }
    } else if (type == 'T') {
        message.kind = Is::truncate;
        std::uint32_t count = in.next<beu32>();
        for (in.u8(); count > 0 && in.ok(); count--)
            message.tables.push_back(in.next<beu32>());
    } else if (type == 'I' || type == 'U' || type == 'D') {
        message.kind = type == 'I' ? Is::insert : type == 'U' ? Is::update : Is::remove;
        return read_wal_change(in, message);
    } else {
        return type == 'Y' || type == 'O';  // the name of a type, or of an origin
    }
    return true;
}

}  // namespace

std::string mirrored_type(const DatabaseColumn& column) {
    const std::string& name = column.type_name;
    if (name.starts_with('_')) return column.is_key ? "TEXT" : "JSON";
    if (name == "numeric") {
        const std::int32_t digits = column.modifier - 4, precision = digits >> 16, scale = digits & 0xffff;
        const bool is_declared = digits > 0 && precision <= 38 && scale <= precision;
        if (column.is_key && is_declared && scale == 0 && precision <= 18) return "INTEGER";
        return is_declared ? concat("DECIMAL(", precision, ", ", scale, ')') : "DECIMAL";
    }
    if (name == "timestamp" || name == "timestamptz")
        return column.modifier >= 0 && column.modifier <= 3 ? "TIMESTAMP" : "TIMESTAMP(6)";
    if (name == "date" || name == "time") return name == "date" ? "DATE" : "TIME";
    constexpr std::array of_kinds{"TEXT", "INTEGER", "REAL", "BOOLEAN", "TIMESTAMP", "JSON", "BLOB", "TEXT"};
    const PostgresType::Kind kind = PostgresType::named(name).kind;
    return column.is_key && kind == PostgresType::Kind::json ? "TEXT" : of_kinds.at(static_cast<std::size_t>(kind));
}

void append_postgres_json(std::string& out, PostgresType type, std::string_view text) {
    if (!type.is_array) return append_scalar_json(out, type.kind, text);
    if (text.starts_with('[')) text.remove_prefix(text.find('=') + 1);  // its bounds
    if (text.starts_with('{')) return append_array_json(out, type.kind, text);
    record::append_json_string(text, out);
}

MirrorForm mirror_form_of(const DatabaseColumn& column, int money_places) {
    const PostgresType type = PostgresType::named(column.type_name);
    MirrorForm form{
        .type = mirrored_type(column),
        .to_json = [type](std::string& out, std::string_view cell) { append_postgres_json(out, type, cell); },
        .is_array = type.is_array,
        .is_json = type.kind == PostgresType::Kind::json,
        .is_time = type.kind == PostgresType::Kind::time && !type.is_array,
        .is_decimal = column.type_name == "numeric",
        .is_padded = column.type_name == "bpchar",
        .integer_bits = static_cast<std::uint8_t>(column.type_name == "int2"   ? 16
                                                  : column.type_name == "int4" ? 32
                                                                               : 0),
        .is_local = column.type_name == "timestamp"};
    if (column.type_name == "money") {
        form.number_type = concat("DECIMAL(19, ", money_places, ')');
        form.to_number = [money_places](std::string_view cell) {
            return number_of_money(cell, static_cast<std::size_t>(money_places));
        };
    } else if (column.type_name == "interval" && !column.is_key) {  // rounding could make two keys one
        form.number_type = "INTERVAL";
        form.to_number = number_of_interval;
    }
    return form;
}

Status parse_wal_message(std::string_view bytes, LogMessage& message) {
    message.kind = LogMessage::Kind::other;
    message.tables.clear(), message.columns.clear(), message.before.clear(), message.after.clear();
    WalReader in(bytes);
    const std::uint8_t type = in.u8();
    message.lsn = in.next<beu64>();
    if (type == 'w') in.take(8);  // the end of the WAL
    message.sent_ms = in.time_ms();
    message.wants_reply = type == 'k' && in.u8() != 0;
    if (type == 'k') message.kind = LogMessage::Kind::keep_alive;
    if ((type == 'k' || (type == 'w' && read_wal_output(in, message))) && in.ok()) return {};
    return Error{Errc::invalid_argument, "PostgreSQL has sent a replication message that cannot be read"};
}

std::string wal_confirmation(std::uint64_t lsn, bool wants_reply) {
    std::string message = "r";
    for (const std::uint64_t field : {lsn, lsn, lsn, std::uint64_t{0}})  // written, flushed, applied; no clock
        message += bytes_of(beu64(field));
    return message + static_cast<char>(wants_reply);
}

std::string lsn_text(std::uint64_t lsn) {
    std::array<char, 20> text{};
    std::snprintf(text.data(), text.size(), "%X/%X", static_cast<unsigned>(lsn >> 32), static_cast<unsigned>(lsn));
    return text.data();
}

std::uint64_t lsn_of_text(std::string_view text) {
    const std::size_t slash = text.find('/');
    if (slash == std::string_view::npos) return 0;
    std::uint32_t high = 0, low = 0;
    std::from_chars(text.data(), text.data() + slash, high, 16);
    std::from_chars(text.data() + slash + 1, text.data() + text.size(), low, 16);
    return std::uint64_t{high} << 32 | low;
}

// Each line has a timeline, its end and a reason, with tabs between them.
std::uint64_t timeline_end(std::string_view history, std::uint32_t timeline) {
    const std::string lines = concat('\n', history), start = concat('\n', timeline, '\t');
    const std::size_t at = lines.find(start);
    return at == std::string::npos ? 0 : lsn_of_text(std::string_view(lines).substr(at + start.size()));
}

}  // namespace weir::adapters
