// `->>`, `->` and json_extract() with one path, by our own reader. SQLite's finds no member whose name has an escape
// or, behind `->>`, a dot; it rounds integers beyond 64 bits, ends a text at its first zero byte, and parses the whole
// event.
//
//   x ->> 'name'   a member of this name; else a path below $, as in SQLite: 'a.b' is $.a.b where no member is called
//                  a.b
//   x ->> '$.a[0]', x ->> 0
// An integer beyond 64 bits is text, with all its digits; objects and arrays are text without blanks.
//
//   weir_document(x)        the object or array that a JSON string holds, else x
//   weir_json_number(x)     a number as it is, of text the number that it says, else NULL
//   weir_json_like(x, y)    that where y is a number, else x
#include "base/ascii.h"
#include "record/json_look_up.h"
#include "record/json_syntax.h"
#include "store/detail/function_table.h"
#include "store/detail/known_members.h"
#include "store/native_functions.h"

#include <memory>
#include <string>
#include <vector>

namespace weir::store::detail {
namespace {

using record::JsonLookUp;
using record::JsonPiece;
using record::JsonStep;

constexpr unsigned json_subtype = 'J';  // SQLite's own: the text is JSON, not a string

enum class Gives : unsigned char { value, json, extract };

// Where a right operand leads, and room for the text that is read.
struct Access {
    std::vector<JsonLookUp> ways;  // the first that leads to something
    std::string padded;
};

std::string_view text_of_value(sqlite3_value* value) {
    const auto* text = reinterpret_cast<const char*>(sqlite3_value_text(value));
    return text == nullptr ? std::string_view("")
                           : std::string_view(text, static_cast<std::size_t>(sqlite3_value_bytes(value)));
}

// Null: it is no path.
std::unique_ptr<Access> access_by(sqlite3_value* operand, Gives gives) {
    const std::string_view text = text_of_value(operand);
    if (gives == Gives::extract && !text.starts_with('$')) return nullptr;
    auto ways = json_ways(text, sqlite3_value_type(operand) == SQLITE_INTEGER);
    return ways ? std::make_unique<Access>(Access{std::move(*ways), {}}) : nullptr;
}

void give_piece(sqlite3_context* context, const JsonPiece& piece, Gives gives) {
    if (piece.kind == JsonPiece::Kind::malformed) return sqlite3_result_error(context, "malformed JSON", -1);
    if (gives == Gives::json && piece.kind != JsonPiece::Kind::absent) {
        give_string(context, record::compact_json(piece.raw));
        return sqlite3_result_subtype(context, json_subtype);
    }
    std::string scratch;
    set_result(context, value_of_piece(piece, scratch));
    const bool is_nested = piece.kind == JsonPiece::Kind::object || piece.kind == JsonPiece::Kind::array;
    if (is_nested && gives == Gives::extract) sqlite3_result_subtype(context, json_subtype);
}

template <Gives gives>
void read_json(sqlite3_context* context, int, sqlite3_value** arguments) {
    if (const auto* known = static_cast<const KnownMembers*>(sqlite3_value_pointer(arguments[0], known_members_type)))
        return set_result(context, known->value(text_of_value(arguments[1])), true);
    if (sqlite3_value_type(arguments[0]) == SQLITE_NULL || sqlite3_value_type(arguments[1]) == SQLITE_NULL) return;
    auto* access = static_cast<Access*>(sqlite3_get_auxdata(context, 1));
    std::unique_ptr<Access> made;
    if (access == nullptr) {
        made = access_by(arguments[1], gives);
        if (made == nullptr)
            return fail_with(context, concat("JSON path error near '", text_of_value(arguments[1]), "'"));
        access = made.get();
    }
    const std::string_view json = text_of_value(arguments[0]);
    access->padded.assign(json);
    access->padded.append(JsonLookUp::padding_bytes, '\0');
    JsonPiece piece;
    for (JsonLookUp& way : access->ways) {
        piece = way.find(std::string_view(access->padded).substr(0, json.size()));
        if (piece.kind != JsonPiece::Kind::absent) break;
    }
    give_piece(context, piece, gives);
    if (made != nullptr)
        sqlite3_set_auxdata(context, 1, made.release(), [](void* old) { delete static_cast<Access*>(old); });
}

void document_in_string(sqlite3_context* context, int, sqlite3_value** arguments) {
    const std::string_view json = text_of_value(arguments[0]);
    if (!json.starts_with('"')) return sqlite3_result_value(context, arguments[0]);
    const std::string padded = std::string(json).append(JsonLookUp::padding_bytes, '\0');
    std::string scratch;
    JsonLookUp whole{std::vector<JsonStep>()};
    const std::string_view text =
        trimmed(value_of_piece(whole.find(std::string_view(padded).substr(0, json.size())), scratch).text);
    give_string(context, text.find_first_of("{[") == 0 && record::is_json(text) ? text : json);
}

void json_number(sqlite3_context* context, int, sqlite3_value** arguments) {
    const int type = sqlite3_value_type(arguments[0]);
    if (type == SQLITE_INTEGER || type == SQLITE_FLOAT) return sqlite3_result_value(context, arguments[0]);
    if (type == SQLITE_TEXT) set_result(context, said_number(unquoted(text_of_value(arguments[0]))));
}

void json_like(sqlite3_context* context, int count, sqlite3_value** arguments) {
    const int type = sqlite3_value_type(arguments[1]);
    if (type == SQLITE_INTEGER || type == SQLITE_FLOAT) return json_number(context, count, arguments);
    sqlite3_result_value(context, arguments[0]);
}

}  // namespace

Status register_json_functions(sqlite3* db) {
    constexpr ScalarFunction json_functions[] = {{"->>", 2, read_json<Gives::value>},
                                                 {"->", 2, read_json<Gives::json>},
                                                 {"json_extract", 2, read_json<Gives::extract>},
                                                 {"weir_document", 1, document_in_string},
                                                 {"weir_json_number", 1, json_number},
                                                 {"weir_json_like", 2, json_like}};
    return register_scalars(db, json_functions, nullptr, gives_subtype);
}

}  // namespace weir::store::detail
