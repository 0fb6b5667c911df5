#include "sql/binder/equality.h"

#include "base/ascii.h"
#include "record/subtypes.h"

#include <algorithm>

namespace weir::sql::binder {
namespace {

// A literal or a parameter such as '42' or 'true' has rules of its own, by which it also finds a string.
bool spells_document(const TypedTree& typed, const Node& side) {
    const Argument* given = typed.argument_of(side);
    const std::string_view text = trimmed(given != nullptr ? given->text : side.text);
    return text.find_first_of("{[\"") == 0;
}

}  // namespace

void group_by_value(TypedTree& typed, Node& value) {
    if (typed.semantics() >= 5 && value.type.is(of::json) && !value.calls({"json_canonical"}))
        typed.apply(value, "json_canonical($1)", value.type);
}

bool is_stored_json(const Node* value, TypeSet type) {
    return type.is(of::json) && (!type.has(of::computed) || (value != nullptr && value->is(Op::member)));
}

bool compare_documents(TypedTree& typed, const Nodes& sides) {
    Nodes values;
    bool has_json = false, has_constant = false, has_document = false;
    for (Node* side : sides) {
        if (side->type.is_null()) continue;
        const bool is_constant = side->kind == Kind::string || side->kind == Kind::parameter;
        if (!is_constant && !side->type.is(of::json | of::any | of::text)) return false;
        has_json = has_json || side->type.is(of::json);
        has_constant = has_constant || is_constant;
        has_document = has_document || (is_constant && spells_document(typed, *side));
        values.push_back(side);
    }
    if (typed.semantics() < 5 || !has_json || values.size() < 2 || has_constant != has_document) return false;
    for (Node* value : values)
        if (!value->calls({"json_canonical"})) typed.convert(*value, "json_canonical($1)", value->type);
    return true;
}

void compare_uuids(TypedTree& typed, const Nodes& sides) {
    const auto is_uuid = [](const Node* side) { return side->type.has(of::uuid); };
    if (typed.semantics() < 5 || std::ranges::none_of(sides, is_uuid)) return;
    for (Node* side : sides) {
        // As a literal, it can still be looked up, and lets scans skip files.
        if (const Argument* given = typed.argument_of(*side);
            given != nullptr && given->is_text && !given->text.empty())
            typed.spell_parameter(*side);
        if (side->kind == Kind::string) {
            if (const auto uuid = record::uuid_of_text(side->text))
                TypedTree::respell(*side, *typed.leaf(Kind::string, *side, *uuid));
        } else if (!is_uuid(side) && side->type.may_be_text()) {
            typed.convert(*side, "weir_uuid($1)", of::text | of::uuid | of::computed);
        }
    }
}

}  // namespace weir::sql::binder
