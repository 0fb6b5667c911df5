#include "postgres/wire.h"

#include "base/wire.h"
#include "record/json.h"

namespace weir::postgres {
namespace {

constexpr std::int64_t cancel_code = 80'877'102, tls_code = 80'877'103, gss_code = 80'877'104;

Problem malformed_message() {
    return {"08P01", "invalid message format"};
}

Checked<std::vector<bool>> read_formats(Reader& in) {
    std::vector<bool> binary;
    for (std::size_t left = in.count(); left > 0 && in.ok(); --left) {
        const std::size_t code = in.count();
        if (code > 1) return Problem{"22023", concat("unsupported format code: ", code)};
        binary.push_back(code == 1);
    }
    return binary;
}

using CopyFormat = CopyOptions::Format;

// The signature, no flags and no extension. ADBC expects it in one message with the first row, as PostgreSQL sends it.
constexpr std::string_view binary_copy_header("PGCOPY\n\377\r\n\0\0\0\0\0\0\0\0\0", 19);

void put_field(std::string& out, std::string_view text, const CopyOptions& copy, bool forces_quotes) {
    if (copy.format == CopyFormat::text) {
        for (const char c : text) {
            const bool is_control = c >= '\b' && c <= '\r';
            if (is_control || c == '\\' || c == copy.delimiter) out += '\\';
            out += is_control ? "btnvfr"[c - '\b'] : c;
        }
        return;
    }
    const bool has_quotes =
        forces_quotes || text == copy.null || text == "\\." ||
        text.find_first_of(std::string{copy.delimiter, copy.quote, '\n', '\r'}) != std::string::npos;
    if (has_quotes) out += copy.quote;
    for (const char c : text) {
        if (has_quotes && (c == copy.quote || c == copy.escape)) out += copy.escape;
        out += c;
    }
    if (has_quotes) out += copy.quote;
}

}  // namespace

std::string_view Reader::take(std::size_t size) {
    ok_ = ok_ && size <= rest_.size();
    const std::string_view taken = ok_ ? rest_.substr(0, size) : std::string_view();
    rest_.remove_prefix(ok_ ? size : rest_.size());
    return taken;
}

std::int64_t Reader::integer(std::size_t size) {
    const std::string_view bytes = take(size);
    std::uint64_t value = !bytes.empty() && (bytes[0] & 0x80) != 0 ? UINT64_MAX : 0;
    for (const char byte : bytes)
        value = value << 8 | static_cast<unsigned char>(byte);
    return static_cast<std::int64_t>(value);
}

std::string_view Reader::text() {
    const std::string_view taken = take(rest_.find('\0'));
    take(1);
    return taken;
}

std::optional<std::string_view> Reader::value() {
    const std::int64_t size = integer(4);
    if (size == -1) return std::nullopt;
    return take(static_cast<std::size_t>(size));
}

Checked<std::size_t> message_size(std::string_view bytes, bool has_type, std::size_t bytes_max) {
    Reader in(bytes);
    const std::size_t before = in.take(has_type ? 1 : 0).size();
    const std::int64_t length = in.integer(4);
    if (!in.ok()) return std::size_t{0};
    if (length < 4) return Problem{"08P01", "invalid message length"};
    const std::size_t size = before + static_cast<std::size_t>(length);
    if (size > bytes_max) return Problem{"54000", concat("a message has ", size, " bytes; the limit is ", bytes_max)};
    return size <= bytes.size() ? size : 0;
}

Checked<Startup> parse_startup(std::string_view bytes) {
    Reader in(bytes);
    in.take(4);
    const std::int64_t code = in.integer(4);
    Startup startup;
    if (code == tls_code || code == gss_code) {
        startup.kind = code == tls_code ? Startup::Kind::tls : Startup::Kind::gss;
    } else if (code == cancel_code) {
        startup.kind = Startup::Kind::cancel;
        startup.pid = static_cast<std::int32_t>(in.integer(4));
        startup.secret = static_cast<std::int32_t>(in.integer(4));
    } else if (code >> 16 == 3) {
        startup.minor_version = static_cast<std::uint16_t>(code);
        for (std::string_view name = in.text(); !name.empty(); name = in.text())
            startup.parameters.emplace_back(name, in.text());
    } else {
        return Problem{"0A000", "unsupported frontend protocol: the server speaks version 3.0"};
    }
    if (!in.ok() || !in.at_end()) return malformed_message();
    return startup;
}

Checked<Message> parse_message(std::string_view bytes) {
    Reader in(bytes);
    Message message{.type = static_cast<char>(in.integer(1))};
    in.take(4);
    switch (message.type) {
        case 'Q':
        case 'p':
        case 'f':
            message.text = in.text();
            break;
        case 'P':
            message.statement = in.text();
            message.text = in.text();
            for (std::size_t left = in.count(); left > 0 && in.ok(); --left)
                message.types.push_back(static_cast<pgsql::Type>(static_cast<std::uint32_t>(in.integer(4))));
            break;
        case 'B':
            message.portal = in.text();
            message.statement = in.text();
            message.binary_values = TRY(read_formats(in));
            for (std::size_t left = in.count(); left > 0 && in.ok(); --left)
                message.values.push_back(in.value());
            message.binary_columns = TRY(read_formats(in));
            if (message.binary_values.size() > 1 && message.binary_values.size() != message.values.size())
                return malformed_message();
            break;
        case 'D':
        case 'C':
            message.target = static_cast<char>(in.integer(1));
            if (message.target != 'S' && message.target != 'P') return malformed_message();
            (message.target == 'S' ? message.statement : message.portal) = in.text();
            break;
        case 'E':
            message.portal = in.text();
            message.rows_max = static_cast<std::int32_t>(in.integer(4));
            break;
        case 'S':
        case 'H':
        case 'X':
            break;
        case 'd':  // CopyData, which the session reads in pieces
        case 'c':
        case 'F':  // a function call, which the session refuses
            return message;
        default:
            return Problem{"08P01", concat("invalid frontend message type ", message.type & 0xff)};
    }
    if (!in.ok() || !in.at_end()) return malformed_message();
    return message;
}

void put16(std::string& out, std::int64_t value) {
    out += bytes_of(be16(static_cast<std::int16_t>(value)));
}

void put32(std::string& out, std::int64_t value) {
    out += bytes_of(be32(static_cast<std::int32_t>(value)));
}

void put64(std::string& out, std::int64_t value) {
    out += bytes_of(be64(value));
}

void set_length(std::string& out, std::size_t at, std::size_t more) {
    bytes_of(be32(static_cast<std::int32_t>(out.size() - at - 4 + more))).copy(&out[at], 4);
}

void put_utf8(std::string& out, std::string_view text) {
    if (text.find('\0') == std::string_view::npos && record::is_utf8(text)) {
        out += text;
        return;
    }
    while (!text.empty()) {
        const auto lead = static_cast<unsigned char>(text[0]);
        const std::string_view one = text.substr(0, lead < 0xC0 ? 1 : lead < 0xE0 ? 2 : lead < 0xF0 ? 3 : 4);
        const bool is_valid = lead != 0 && record::is_utf8(one);
        out += is_valid ? one : "\uFFFD";
        text.remove_prefix(is_valid ? one.size() : 1);
    }
}

void put_message(std::string& out, char type, std::string_view body) {
    out += type;
    put32(out, static_cast<std::int64_t>(body.size()) + 4);
    out += body;
}

void put_texts(std::string& out, char type, std::initializer_list<std::string_view> texts) {
    std::string body;
    for (const std::string_view text : texts) {
        put_utf8(body, text);
        body += '\0';
    }
    put_message(out, type, body);
}

void put_problem(std::string& out, std::string_view severity, const Problem& problem) {
    const char type = severity == "FATAL" || severity == "ERROR" ? 'E' : 'N';
    const std::string shown = concat("S", severity), plain = concat("V", severity);
    const std::string state = "C" + problem.state, message = "M" + problem.message;
    if (problem.routine != nullptr)
        return put_texts(out, type, {shown, plain, state, message, concat("R", problem.routine), ""});
    if (problem.position < 0) return put_texts(out, type, {shown, plain, state, message, ""});
    put_texts(out, type, {shown, plain, state, message, concat("P", problem.position + 1), ""});
}

void put_columns(std::string& out, std::span<const pgsql::Column> columns, const std::vector<bool>& binary) {
    std::string body;
    put16(body, static_cast<std::int64_t>(columns.size()));
    for (std::size_t i = 0; i < columns.size(); ++i) {
        put_utf8(body, columns[i].name);
        body.append(7, '\0');  // the end of the name, no table, and no place in one
        put32(body, static_cast<std::uint32_t>(columns[i].type));
        put16(body, pgsql::size_of(columns[i].type));
        put32(body, columns[i].modifier);
        put16(body, is_binary(binary, i) ? 1 : 0);
    }
    put_message(out, 'T', body);
}

void RowWriter::begin_copy(std::string& out) const {
    if (!copy) return;
    const bool is_binary_copy = copy->format == CopyFormat::binary;
    std::string body(1, is_binary_copy ? '\1' : '\0'), header;
    put16(body, static_cast<std::int64_t>(columns.size()));
    for (const pgsql::Column& column : columns) {
        put16(body, is_binary_copy ? 1 : 0);
        if (&column != columns.data()) header += copy->delimiter;
        put_field(header, column.name, *copy, false);
    }
    put_message(out, 'H', body);
    if (copy->has_header && !is_binary_copy) put_message(out, 'd', header + '\n');
}

Checked<> RowWriter::put_row(std::string& out, std::span<const store::Value> values, bool is_first) const {
    const CopyOptions* line = copy && copy->format != CopyFormat::binary ? &*copy : nullptr;
    const std::size_t begin = out.size();
    put_message(out, copy ? 'd' : 'D');
    if (copy && line == nullptr && is_first) out += binary_copy_header;
    if (line == nullptr) put16(out, static_cast<std::int64_t>(columns.size()));
    std::string field;
    for (std::size_t i = 0; i < columns.size(); ++i) {
        const pgsql::Type type = columns[i].type;
        const bool is_null = values[i].type == store::ValueType::null;
        bool fits = true;
        if (line != nullptr) {
            if (i > 0) out += line->delimiter;
            field.clear();
            fits = is_null || put_text_value(field, type, values[i], style);
            if (is_null)
                out += line->null;
            else
                put_field(out, field, *line, line->quotes_all);
        } else {
            const std::size_t at = out.size();
            put32(out, -1);
            if (is_null) continue;
            fits = copy || is_binary(binary, i) ? put_binary_value(out, type, values[i])
                                                : put_text_value(out, type, values[i], style);
            set_length(out, at);
        }
        if (fits) continue;
        out.resize(begin);
        const pgsql::TypeRow* row = pgsql::find_type(type);
        return Problem{"22003", concat("a value of column \"", columns[i].name, "\" does not fit its type ",
                                       row != nullptr ? row->sql_name : "", "; cast the column to text")};
    }
    if (line != nullptr) out += '\n';
    set_length(out, begin + 1, 4);
    return {};
}

void RowWriter::end_copy(std::string& out, bool is_empty) const {
    if (!copy) return;
    if (copy->format == CopyFormat::binary)
        put_message(out, 'd', concat(is_empty ? binary_copy_header : "", "\377\377"));
    put_message(out, 'c');
}

}  // namespace weir::postgres
