#include "query/scan/searched_text.h"

#include "base/ascii.h"
#include "base/json_cursor.h"
#include "query/stream_table.h"
#include "record/event_fields.h"
#include "store/regex_literals.h"

#include <utility>

namespace weir::query {
namespace {

constexpr std::size_t field_piece_bytes_min = 3;

// Whether each value of the column is a piece of its event, so that no default or conversion can have made it.
bool is_piece_of_event(const record::Column& column) {
    return column.type == record::ColumnType::text && column.subtype == record::Subtype::none && !column.is_untyped &&
           column.needs_value() && column.default_sql.empty() && column.earlier_defaults.empty();
}

// A field's value can differ from the event in its quotes, blanks and escapes, in the form of a number, and where a
// broken character was replaced. Returns the pieces of a literal that have none of these.
Literals unchanged_pieces(std::string_view literal) {
    const auto stays = [](unsigned char c) {
        return c >= 0x80 || (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '.' || c == '-' || c == '_';
    };
    Literals all;
    while (!literal.empty()) {
        const std::string_view piece(literal.begin(), std::ranges::find_if_not(literal, stays));
        literal.remove_prefix(std::min(piece.size() + 1, literal.size()));
        const bool is_number =
            piece.find_first_not_of("0123456789.e-") == piece.npos && std::ranges::count(piece, '.') < 2;
        if (piece.size() >= field_piece_bytes_min && !is_number && piece.find("\uFFFD") == piece.npos)
            all.require({std::string(piece)});
    }
    return all;
}

// Decodes the escape that begins `text`, and returns its length. A backslash that begins none stays.
std::size_t append_escaped_character(std::string_view text, std::string& out) {
    const bool has_low_half = text.size() >= 12 && same_text(text.substr(6, 3), "\\ud") && (text[9] | 0x20) >= 'c';
    for (std::size_t length = !text.starts_with("\\u") ? 2 : has_low_half ? 12 : 6;; length = 6) {  // at most twice
        std::string quoted(1, '"');
        quoted.append(text.substr(0, length)) += '"';
        JsonCursor in(quoted);
        if (const auto decoded = in.text()) {
            out += *decoded;
            return length;
        }
        if (length < 12) break;
    }
    out += '\\';
    return 1;
}

// Decodes everything from the quote before the first backslash to the quote after the last one. No escape reaches past
// a quote, so each string comes out right, whichever quote a reader takes for its beginning.
std::string escaped_strings_of(std::string_view text) {
    text = text.substr(0, text.find('"', text.rfind('\\') + 2));
    text.remove_prefix(text.rfind('"', text.find('\\')) + 1);
    std::string out;
    out.reserve(text.size());
    for (std::size_t at = text.find('\\'); at != text.npos; at = text.find('\\')) {
        out += text.substr(0, at);
        text.remove_prefix(at + append_escaped_character(text.substr(at), out));
    }
    out += text;
    return out;
}

Literals any_literals_of(std::vector<Literals> parts) {
    if (parts.empty() || std::ranges::any_of(parts, &Literals::is_empty)) return {};
    return parts.size() == 1 ? std::move(parts[0]) : Literals{"", false, std::move(parts)};
}

}  // namespace

bool has_literal(std::string_view text, std::string_view literal) {
    const std::size_t last = literal.size() - 1, middle = last / 2;
    const auto equals = [&](std::size_t from, std::size_t i) {
        return bytes_at(text.data() + from + i) == static_cast<unsigned char>(literal[i]);
    };
    std::size_t at = 0;
    for (; at + last + sizeof(Bytes16) <= text.size(); at += sizeof(Bytes16)) {
        if (bits_where(equals(at, 0) & equals(at, middle) & equals(at, last)) == 0) continue;
        if (text.substr(at, last + sizeof(Bytes16)).find(literal) != text.npos) return true;
    }
    return text.find(literal, at) != text.npos;
}

std::string_view SearchedText::of(const record::Record& record) {
    size_ = 0;
    add_with_strings(record.value);
    if (!record.key.empty()) add_with_strings(record.key);
    if (record.headers.size() > 1) add_with_strings(record::headers_json(record.headers));  // one byte is their count
    return {buffer_.data(), size_};
}

void SearchedText::add_with_strings(std::string_view bytes) {
    add(bytes);
    if (bytes.find('\\') == bytes.npos) return;
    const std::string decoded = escaped_strings_of(bytes);
    add(decoded);
    if (decoded.find('\\') != decoded.npos) add(escaped_strings_of(decoded));
}

// Folding makes no text longer. A zero byte separates it from the next one.
void SearchedText::add(std::string_view bytes) {
    if (const std::size_t needed = size_ + bytes.size() + 1 + padding_bytes; buffer_.size() < needed)
        buffer_.resize(needed);
    char* const out = buffer_.data() + size_;
    std::size_t size = bytes.copy(out, bytes.size());
    std::memset(out + size, 0, 1 + padding_bytes);
    Bytes16 seen = {};
    for (std::size_t at = 0; at < size; at += sizeof seen) {
        Bytes16 some = bytes_at(out + at);
        some |= reinterpret_cast<Bytes16>(some - 'A' < 26) & 0x20;
        seen |= some;
        std::memcpy(out + at, &some, sizeof some);
    }
    if (bits_where(seen > 0x7f) != 0) {
        folded_.clear();
        store::append_case_folded(bytes, folded_);
        size = folded_.copy(out, size);
        std::memset(out + size, 0, 1 + padding_bytes);
    }
    size_ += size + 1;
}

void Literals::require(Literals more) {
    if (is_empty()) {
        *this = std::move(more);
    } else if (!more.is_empty()) {
        if (!text.empty() || !needs_all) *this = Literals{"", true, {*this}};
        parts.push_back(std::move(more));
    }
}

// Recurses as deep as the condition is, which the parser limits.
Result<Literals> literals_of(const sql::TextSearch& search, const record::Schema& schema,
                             const std::vector<store::SourceColumn>& columns,
                             const std::function<Result<OwnedValue>(const std::string&)>& constant) {
    using Kind = sql::TextSearch::Kind;
    Literals all;
    if (search.kind == Kind::all_of || search.kind == Kind::any_of) {
        std::vector<Literals> parts;
        parts.reserve(search.parts.size());
        for (const sql::TextSearch& part : search.parts)
            parts.push_back(TRY(literals_of(part, schema, columns, constant)));
        if (search.kind == Kind::any_of) return any_literals_of(std::move(parts));
        for (Literals& part : parts)
            all.require(std::move(part));
        return all;
    }
    bool is_in_field = search.is_in_field;
    for (const std::size_t column : search.columns) {
        const std::string& name = columns[column].name;
        if (column >= schema.columns.size()) {
            if (name != "_value" && name != "_key" && name != "_headers") return all;
        } else if (search.decodes || schema.registered || !is_piece_of_event(schema.columns[column])) {
            return all;
        } else {
            is_in_field = true;
        }
    }
    const OwnedValue sought = TRY(constant(search.constant));
    if (sought.type != store::ValueType::text) return all;
    if (search.kind == Kind::value) {
        std::string folded;
        store::append_case_folded(sought.text, folded);
        return unchanged_pieces(folded);
    }
    for (const std::vector<std::string>& list : store::required_literals(sought.text)) {
        std::vector<Literals> parts;
        parts.reserve(list.size());
        for (const std::string& literal : list)
            parts.push_back(is_in_field ? unchanged_pieces(literal) : Literals{literal});
        all.require(any_literals_of(std::move(parts)));
    }
    return all;
}

}  // namespace weir::query
