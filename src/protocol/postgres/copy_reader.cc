#include "postgres/copy_reader.h"

#include "base/ascii.h"
#include "base/encodings.h"
#include "base/limits.h"
#include "base/text.h"
#include "postgres/wire.h"
#include "record/json.h"
#include "record/time_math.h"
#include "statement/packed_values.h"

#include <algorithm>
#include <array>

namespace weir::postgres {
namespace {

constexpr std::string_view stray_return = "a carriage return inside a line; escape it, or in CSV put it in quotes";
constexpr std::string_view bad_encoding = "invalid byte sequence for encoding \"UTF8\"";

bool is_valid_text(std::string_view text) {
    return text.find('\0') == std::string_view::npos && record::is_utf8(text);
}

// A file whose lines end with only a carriage return is one line, and all its rows would be skipped as the header.
bool has_stray_return(std::string_view header, const CopyOptions& options) {
    bool is_quoted = false;
    for (std::size_t at = 0; at + 1 < header.size(); ++at) {
        if (options.format == CopyOptions::Format::csv && header[at] == options.quote) is_quoted = !is_quoted;
        if (header[at] == '\r' && header[at + 1] != '\r' && !is_quoted) return true;
    }
    return false;
}

// What is no value of the type stays text, and fails its batch.
void pack_field(std::string& values, pgsql::Type type, std::string_view text) {
    using statement::pack_value;
    if (type == pgsql::Type::boolean) {
        constexpr std::array<std::string_view, 12> words = {"f",  "t",   "false", "true", "0",   "1",
                                                            "no", "yes", "n",     "y",    "off", "on"};
        const auto* word = std::ranges::find_if(words, [text](auto one) { return same_text(one, trimmed(text)); });
        if (word != words.end()) return pack_value(values, store::Value::of(std::int64_t{(word - words.begin()) % 2}));
    } else if (type == pgsql::Type::bytea && text.starts_with("\\x")) {
        if (const auto bytes = from_hex(text.substr(2))) return pack_value(values, store::Value::of_blob(*bytes));
    } else if (type == pgsql::Type::bytea && text.find('\\') == std::string_view::npos) {
        return pack_value(values, store::Value::of_blob(text));
    } else if (type == pgsql::Type::timestamp) {
        if (const auto time = pgsql::local_time_in_utc(text)) return pack_value(values, store::Value::of(*time));
    } else if (type == pgsql::Type::interval) {
        if (const auto span = record::parse_interval(pgsql::interval_in_words(text)); span && span->months == 0)
            return pack_value(values, store::Value::of(span->ms));
    }
    pack_value(values, store::Value::of(text));
}

// Reads what follows a backslash in the text format. `at` is before the end.
char unescaped(std::string_view line, std::size_t& at) {
    const auto is_digit_of = [line](int base, std::size_t place) {
        return place < line.size() && hex_value(line[place]) >= 0 && hex_value(line[place]) < base;
    };
    const int base = line[at] == 'x' && is_digit_of(16, at + 1) ? 16 : 8;
    at += base == 16 ? 1 : 0;
    if (!is_digit_of(base, at)) {
        const std::size_t known = std::string_view("btnvfr").find(line[at++]);
        return known == std::string_view::npos ? line[at - 1] : "\b\t\n\v\f\r"[known];
    }
    int value = 0;
    for (int left = base == 16 ? 2 : 3; left > 0 && is_digit_of(base, at); --left)
        value = value * base + hex_value(line[at++]);
    return static_cast<char>(value);
}

}  // namespace

Checked<> CopyReader::read(std::string_view bytes, std::string& values) {
    const bool has_lines = options_.format != CopyOptions::Format::binary;
    if (!has_lines)
        unread_ += bytes;
    else if (const Status decoded = decoder_.decode(bytes, unread_); !decoded)
        return fault("22021", decoded.error().detail);
    const std::size_t used = TRY(has_lines ? read_lines(values) : read_binary_rows(values));
    unread_.erase(0, used);
    if (used > limits::mib) unread_.shrink_to_fit();
    if (unread_.size() <= limits::event_bytes_max) return {};
    return fault("54000", concat("the row has more than 10 MB", is_quoted_ ? "; a closing quote may be missing" : ""));
}

Checked<> CopyReader::finish(std::string& values) {
    if (options_.format != CopyOptions::Format::binary) {
        const Status decoded = decoder_.finish(unread_);
        if (decoded) unread_.erase(0, TRY(read_lines(values)));
        // psql cuts each line at its first zero byte, so only a scrap of such a file arrives.
        if (record::is_utf16(decoder_.encoding()) && !is_past_header_ &&
            (!decoded || options_.has_header || unread_.empty()))
            return fault("22021",
                         "the UTF-16 text has no whole line. psql cannot send UTF-16, so convert the file to UTF-8, or "
                         "use weir produce");
        if (!decoded) return fault("22021", decoded.error().detail);
        return unread_.empty() ? Checked<>() : read_line(unread_, values);
    }
    return unread_.empty() && is_past_header_ ? Checked<>() : fault("22P04", "unexpected end of the binary data");
}

Checked<std::size_t> CopyReader::read_lines(std::string& values) {
    const bool is_csv = options_.format == CopyOptions::Format::csv;
    const char quote = options_.quote, escape = options_.escape;
    const std::string_view text = unread_;
    std::size_t begin = 0;
    for (std::size_t at = scanned_; at < text.size(); ++at) {
        const char c = text[at];
        if (is_escaped_) {
            is_escaped_ = false;
        } else if (is_csv && c == quote) {
            is_quoted_ = !is_quoted_;
        } else if (is_csv ? is_quoted_ && c == escape : c == '\\') {
            is_escaped_ = true;
        } else if (c == '\n' && !is_quoted_) {
            TRY(read_line(text.substr(begin, at - begin), values));
            begin = at + 1;
        }
    }
    scanned_ = text.size() - begin;
    return begin;
}

Checked<> CopyReader::read_line(std::string_view line, std::string& values) {
    if (has_ended_) return trimmed(line).empty() ? Checked<>() : fault("22P04", "data after the end marker \\.");
    has_ended_ = line == "\\." || line == "\\.\r";
    if (has_ended_) return {};
    const bool is_header = options_.has_header && !is_past_header_;
    if (is_header && has_stray_return(line, options_))
        return fault("22P04",
                     "a carriage return inside a line. If lines end that way, convert the file, or use weir produce");
    if (is_header && !options_.matches_header) {
        is_past_header_ = true;
        return {};
    }
    if (line.find('\0') != std::string_view::npos) return fault("22021", bad_encoding);
    if (!record::is_utf8(line))
        return fault("22021",
                     concat("invalid byte sequence for encoding \"", record::encoding_name(decoder_.encoding()), "\". ",
                            record::encoding_advice(encoding_example)));
    std::size_t at = 0;
    for (const pgsql::Column& column : columns_) {
        if (at > line.size()) return fault("22P04", "missing data for column \"" + column.name + '"');
        const Field field =
            TRY(options_.format == CopyOptions::Format::csv ? csv_field(line, at) : text_field(line, at));
        ++at;
        if (is_header && !same_text(field.value_or(""), column.name))
            return fault("22P04", "the header has another name in the place of column \"" + column.name + '"');
        if (is_header) continue;
        if (column.type == pgsql::Type::bytea && field && pgsql::may_be_base64(*field))
            return fault("22P02",
                         concat("the text for column \"", column.name,
                                "\" could mean its own bytes or base64: write the bytes in hex, as COPY TO does, "
                                "or send a CSV file with base64 by weir produce"));
        if (field)
            pack_field(values, column.type, *field);
        else
            statement::pack_value(values, {});
    }
    if (at <= line.size()) return fault("22P04", "extra data after the last expected column");
    is_past_header_ = true;
    rows_ += is_header ? 0 : 1;
    return {};
}

Checked<CopyReader::Field> CopyReader::text_field(std::string_view line, std::size_t& at) {
    const std::size_t begin = at;
    bool has_escapes = false, has_return = false;
    for (; at < line.size() && line[at] != options_.delimiter; ++at) {
        if (line[at] == '\r' && at + 1 < line.size()) return fault("22P04", stray_return);
        has_return = line[at] == '\r';
        if (line[at] != '\\' || at + 1 == line.size()) continue;
        has_escapes = true;
        ++at;
    }
    const std::string_view raw = line.substr(begin, at - begin - (has_return ? 1 : 0));
    if (raw == options_.null) return Field();
    if (!has_escapes) return Field(raw);
    field_.clear();
    for (std::size_t i = 0; i < raw.size();) {
        const char c = raw[i++];
        field_ += c == '\\' && i < raw.size() ? unescaped(raw, i) : c;
    }
    if (!is_valid_text(field_)) return fault("22021", bad_encoding);
    return Field(field_);
}

Checked<CopyReader::Field> CopyReader::csv_field(std::string_view line, std::size_t& at) {
    const char quote = options_.quote, escape = options_.escape;
    const std::size_t begin = at;
    while (at < line.size() && line[at] != options_.delimiter && line[at] != quote && line[at] != '\r')
        ++at;
    std::string_view text = line.substr(begin, at - begin);
    bool is_inside = false, has_quotes = false;
    if (at < line.size() && line[at] != options_.delimiter) {
        for (field_ = text; at < line.size() && (is_inside || line[at] != options_.delimiter); ++at) {
            const char c = line[at];
            if (is_inside && c == escape && at + 1 < line.size() && (line[at + 1] == quote || line[at + 1] == escape)) {
                field_ += line[++at];
            } else if (c == quote) {
                is_inside = !is_inside;
                has_quotes = true;
            } else if (is_inside || c != '\r') {
                field_ += c;
            } else if (at + 1 < line.size()) {
                return fault("22P04", stray_return);
            }
        }
        text = field_;
    }
    if (is_inside) return fault("22P04", "unterminated CSV quoted field");
    return !has_quotes && text == options_.null ? Field() : Field(text);
}

Checked<std::size_t> CopyReader::read_binary_rows(std::string& values) {
    constexpr std::string_view signature("PGCOPY\n\377\r\n\0", 11);
    Reader in(unread_);
    if (!is_past_header_) {
        const std::string_view first = in.take(signature.size());
        const std::int64_t flags = in.integer(4);
        if (in.ok() && (first != signature || flags >> 16 != 0))
            return fault("22P04", "the data does not begin as the binary format does");
        (void)in.value();
        if (!in.ok()) return std::size_t{0};
        is_past_header_ = true;
    }
    std::vector<Field> fields(columns_.size());
    // Ends where the bytes do.
    for (std::size_t used = unread_.size() - in.left();; used = unread_.size() - in.left()) {
        if (has_ended_ && !in.at_end()) return fault("22P04", "data after the end marker");
        const std::int64_t count = in.integer(2);
        if (!in.ok()) return used;
        has_ended_ = count == -1;
        if (has_ended_) continue;
        if (count != std::ssize(columns_))
            return fault("22P04", concat("the row has ", count, " fields, and COPY expects ", columns_.size()));
        for (Field& field : fields)
            field = in.value();
        if (!in.ok()) return used;
        for (std::size_t i = 0; i < fields.size(); ++i) {
            const Field& field = fields[i];
            if (!field) {
                statement::pack_value(values, {});
                continue;
            }
            // No UUID has 16 bytes as text, so a client may send either type.
            const bool is_uuid = columns_[i].is_uuid && field->size() == 16;
            const pgsql::Type type = is_uuid               ? pgsql::Type::uuid
                                     : columns_[i].is_uuid ? pgsql::Type::text
                                                           : columns_[i].type;
            Checked<std::string> text = parameter_text(type, *field, true);
            if (!text)
                return fault(text.error().state.c_str(),
                             concat(text.error().message, " for column \"", columns_[i].name, '"'));
            pack_field(values, columns_[i].type, text.value());
        }
        ++rows_;
    }
}

Problem CopyReader::fault(const char* state, std::string_view what) const {
    const bool is_header = options_.has_header && !is_past_header_;
    return {state, concat(is_header ? "the header" : concat("row ", rows_ + 1), " of COPY: ", what)};
}

}  // namespace weir::postgres
