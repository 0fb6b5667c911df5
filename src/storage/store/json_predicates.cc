// What SEMANTICS 4 asks of JSON. sql/ writes the calls.
//
//   weir_json_has(j, name)     j ? name: an object has that member, or an array that string
//   weir_json_contains(a, b)   a @> b, by PostgreSQL's rules
//   weir_one_spelling(x, n)    9 and "9" both as a number or both as text, as the statement's first with this n is
//   weir_json_as(x, text)      `text` if it says the number x, where 'true' and 'false' say 1 and 0; else x
//   weir_spelling(x)           a number as its shortest text without an exponent, so 7.0 is '7'; else x
#include "base/reason.h"
#include "schemas/json_tree.h"
#include "store/detail/function_table.h"
#include "store/native_functions.h"

#include <array>
#include <charconv>
#include <cstddef>
#include <string_view>

namespace weir::store::detail {
namespace {

using schemas::JsonNode;

// Null: it is no JSON, and that is the function's result.
const JsonNode* document_argument(sqlite3_context* context, schemas::JsonTree& tree, sqlite3_value* argument) {
    const Result<const JsonNode*> root = tree.parse(argument_text(argument));
    if (!root) fail_with(context, "malformed JSON");
    return root ? root.value() : nullptr;
}

void has_json_member(sqlite3_context* context, int count, sqlite3_value** arguments) {
    schemas::JsonTree tree;
    const JsonNode* root = has_null(count, arguments) ? nullptr : document_argument(context, tree, arguments[0]);
    if (root == nullptr) return;
    const std::string_view name = argument_text(arguments[1]);
    const auto says_it = [name](const JsonNode& node) { return node.is(JsonNode::Kind::string) && node.text == name; };
    bool is_found = says_it(*root);
    for (const JsonNode& part : *root)
        is_found = is_found || (root->is(JsonNode::Kind::object) ? part.name == name : says_it(part));
    sqlite3_result_int(context, is_found ? 1 : 0);
}

// Two arrays take the product of their sizes, so the comparisons are counted. Recursion ends with the tree's depth.
class Containment {
  public:
    bool is_over() const { return steps_ > steps_max; }

    bool holds(const JsonNode& whole, const JsonNode& part) {
        if (++steps_ > steps_max || whole.kind != part.kind) return false;
        if (whole.is(JsonNode::Kind::number)) return whole.number() == part.number();
        if (!whole.is(JsonNode::Kind::array) && !whole.is(JsonNode::Kind::object)) return whole.text == part.text;
        for (const JsonNode& wanted : part)
            if (!has(whole, wanted)) return false;
        return true;
    }

    bool has(const JsonNode& whole, const JsonNode& wanted) {
        for (const JsonNode& given : whole) {
            if (++steps_ > steps_max) return false;
            if ((whole.is(JsonNode::Kind::array) || given.name == wanted.name) && holds(given, wanted)) return true;
        }
        return false;
    }

  private:
    static constexpr std::size_t steps_max = 4'000'000;
    std::size_t steps_ = 0;
};

void contains_json(sqlite3_context* context, int count, sqlite3_value** arguments) {
    schemas::JsonTree whole_tree, part_tree;
    const JsonNode* whole = has_null(count, arguments) ? nullptr : document_argument(context, whole_tree, arguments[0]);
    const JsonNode* part = whole == nullptr ? nullptr : document_argument(context, part_tree, arguments[1]);
    if (part == nullptr) return;
    const bool is_scalar = !part->is(JsonNode::Kind::array) && !part->is(JsonNode::Kind::object);
    Containment containment;
    const bool holds = whole->is(JsonNode::Kind::array) && is_scalar ? containment.has(*whole, *part)
                                                                     : containment.holds(*whole, *part);
    if (containment.is_over())
        return fail_with(context, "both sides of @> are too large: look for fewer elements", Reason::too_complex);
    sqlite3_result_int(context, holds ? 1 : 0);
}

void json_as_text(sqlite3_context* context, int, sqlite3_value** arguments) {
    const Value value = value_of(arguments[0]), other = value_of(arguments[1]);
    bool says_it = false;
    if (value.is_number() && other.type == ValueType::text) {
        const std::string_view text = other.text == "true" ? "1" : other.text == "false" ? "0" : other.text;
        const bool is_padded = text.size() > 1 && text[0] == '0' && text[1] != '.';
        says_it = !is_padded && order_of(said_number(text), value) == 0;
    }
    sqlite3_result_value(context, arguments[says_it ? 1 : 0]);
}

void spell_number(sqlite3_context* context, int, sqlite3_value** arguments) {
    const Value value = value_of(arguments[0]);
    if (!value.is_number()) return sqlite3_result_value(context, arguments[0]);
    std::array<char, 400> digits{};  // a REAL has at most 324 places
    char *const begin = digits.data(), *const end = begin + digits.size();
    const std::to_chars_result written = value.type == ValueType::integer
                                             ? std::to_chars(begin, end, value.integer)
                                             : std::to_chars(begin, end, value.real + 0.0, std::chars_format::fixed);
    give_string(context, std::string_view(begin, written.ptr));
}

void give_one_spelling(sqlite3_context* context, int count, sqlite3_value** arguments) {
    const Value value = value_of(arguments[0]), number = group_key_of(value);
    if (!number.is_number()) return sqlite3_result_value(context, arguments[0]);
    auto& as_text = static_cast<AggregateContext*>(sqlite3_user_data(context))->spells_as_text;
    if (as_text.try_emplace(sqlite3_value_int64(arguments[1]), !value.is_number()).first->second)
        return spell_number(context, count, arguments);
    set_result(context, number);
}

}  // namespace

Status register_one_spelling(sqlite3* db, AggregateContext* shared) {
    constexpr ScalarFunction functions[] = {{"weir_one_spelling", 2, give_one_spelling}};
    return register_scalars(db, functions, shared);
}

Status register_json_predicates(sqlite3* db) {
    constexpr ScalarFunction functions[] = {{"weir_json_as", 2, json_as_text},
                                            {"weir_json_contains", 2, contains_json},
                                            {"weir_json_has", 2, has_json_member},
                                            {"weir_spelling", 1, spell_number}};
    return register_scalars(db, functions);
}

}  // namespace weir::store::detail
