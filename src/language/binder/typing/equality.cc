#include "binder/typing/equality.h"

#include "base/ascii.h"
#include "base/semantics_rules.h"
#include "binder/typing/inference.h"
#include "record/exact_number.h"
#include "record/subtypes.h"

#include <algorithm>
#include <utility>

namespace weir::sql::binder {
namespace {

// Whether the text begins like a JSON object, array or string. Literals such as '42' and 'true' are left out: they have
// their own rules, by which they also match a JSON string.
bool spells_document(const Node& side) {
    return trimmed(side.text).find_first_of("{[\"") == 0;
}

// Whether the JSON among these types is that of members, whose texts have no quotes.
bool has_only_members(TypeSet all) {
    return all.has(of::any) && !all.has(of::json | of::uuid);
}

// 'true', a UUID and a document keep their own rules.
bool is_plain_argument(const TypedTree& typed, const Node& side, TypeSet all) {
    const Argument* given = typed.argument_of(side);
    if (given == nullptr || !given->is_exact) return false;
    if (same_text(given->text, "true") || same_text(given->text, "false")) return false;
    return !given->is_text || (has_only_members(all) && !spells_document(side));
}

// Whether the type is that of a number computed from an exact parameter, such as :id + 1 or coalesce(:id, 0).
bool is_given_number(TypeSet type) {
    const TypeSet numbers = of::number | of::decimal | of::other;
    return type.has(of::given) && type.has(numbers) && type.is(numbers | of::text | of::literal | of::any);
}

// Returns the SQL template that turns such a value into text, or an empty one if it is text already.
std::string spelling_form(TypeSet type) {
    if (type.is(of::text | of::literal)) return {};
    return type.is(of::json) ? "weir_spelling($1 ->> '$')" : "weir_spelling($1)";
}

void compare_spellings(TypedTree& typed, const Nodes& operands, bool is_set) {
    const ComparedColumns columns = compared_columns(operands, is_set);
    const TypeSet spelled = of::text | of::computed;
    for (std::size_t c = 0; c < columns.types.size(); ++c) {
        const TypeSet all = columns.types[c];
        if (!all.has(of::text | of::json | of::any) || all.is_time() || all.has(of::microseconds)) continue;
        const auto is_exact_type = [all](TypeSet type) {
            const bool is_text = type.is_text() || type.is(of::literal);
            return (type.has(of::given) && is_text && has_only_members(all)) || is_given_number(type);
        };
        const auto is_exact = [&](Node* side) {
            const bool is_parameter = typed.argument_of(bare(*side)) != nullptr;
            return is_parameter ? is_plain_argument(typed, bare(*side), all) : is_exact_type(side->type);
        };
        const auto is_exact_query = [&](const Node* query) {
            return c < query->columns.size() && is_exact_type(query->columns[c]);
        };
        if (std::ranges::none_of(columns.parts[c], is_exact) && std::ranges::none_of(columns.queries, is_exact_query))
            continue;
        for (Node* side : columns.parts[c])
            if (const std::string form = spelling_form(side->type); !form.empty())
                typed.apply(bare(*side), form, spelled);
        for (Node* query : columns.queries) {
            if (c >= query->columns.size()) continue;
            const TypeSet type = std::exchange(query->columns[c], spelled);
            const std::string form =
                type.has(of::decimal)
                    ? concat("weir_exact_text($1, ", record::DecimalType{0, type.scale}.shown_places(), ")")
                    : spelling_form(type);
            std::vector<std::string_view> forms(query->columns.size());
            forms[c] = form;
            typed.convert_columns(*query, forms);
        }
    }
}

}  // namespace

void compare_exact_parameters(TypedTree& typed, Node& root) {
    if (!typed.has_exact_parameters()) return;
    walk_typed(typed, root, [&typed](Node& node) {
        if (node.kind == Kind::in_query) return compare_spellings(typed, {node.args[0], &node}, true);
        if (node.kind == Kind::in_list || node.is(Op::is) ||
            (is_comparison(node) && binding_of(node) == Binding::equality))
            return compare_spellings(typed, node.args, false);
        if (node.kind != Kind::choice || !node.has_subject) return;
        Nodes tests{node.args[0]};
        for (std::size_t i = 1; i + 1 < node.args.size(); i += 2)
            tests.push_back(node.args[i]);
        compare_spellings(typed, tests, false);
    });
}

void group_by_value(TypedTree& typed, Node& value) {
    if (typed.semantics() >= since::json_by_value && value.type.is(of::json) && !value.calls({"json_canonical"}))
        typed.apply(value, "json_canonical($1)", value.type);
}

bool groups_members(TypedTree& typed, TypeSet type) {
    return type.has(of::any) && typed.corrects("a member that is 9 in some events and \"9\" in others has two groups");
}

void group_members(TypedTree& typed, Node& value) {
    if (!value.calls({"weir_group_key"}) && groups_members(typed, value.type))
        typed.apply(value, "weir_group_key($1)", value.type);
}

std::string one_spelling_form(std::size_t column) {
    return concat("weir_one_spelling($1, ", column, ")");
}

bool compare_members(TypedTree& typed, const Nodes& sides) {
    const auto is_member_value = [](const Node* side) { return side->type.has(of::any); };
    if (sides.size() < 2 || !std::ranges::all_of(sides, is_member_value) || !groups_members(typed, of::any))
        return false;
    // SQLite can index the column of a subquery or view, but no function of it. Such a join would take quadratic time.
    const Node &a = *sides[0], &b = *sides[1];
    if (typed.is_query() && sides.size() == 2 && a.from != b.from &&
        (a.kind == Kind::column || b.kind == Kind::column) && a.from != nullptr && b.from != nullptr) {
        if (a.origin != nullptr && b.origin != nullptr) typed.note_sampled({SampledUse::As::key, *a.origin, *b.origin});
        return true;
    }
    for (Node* side : sides)
        group_members(typed, *side);
    return true;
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
        has_document = has_document || (is_constant && spells_document(*side));
        values.push_back(side);
    }
    if (typed.semantics() < since::json_by_value || !has_json || values.size() < 2 || has_constant != has_document)
        return false;
    for (Node* value : values)
        if (!value->calls({"json_canonical"})) typed.convert(*value, "json_canonical($1)", value->type);
    return true;
}

void compare_uuids(TypedTree& typed, const Nodes& sides) {
    const auto is_uuid = [](const Node* side) { return side->type.has(of::uuid); };
    if (typed.semantics() < since::uuids_by_value || std::ranges::none_of(sides, is_uuid)) return;
    for (Node* side : sides) {
        if (side->kind == Kind::string) {
            if (const auto uuid = record::uuid_of_text(side->text))
                TypedTree::respell(*side, *typed.leaf(Kind::string, *side, *uuid));
        } else if (!is_uuid(side) && side->type.may_be_text()) {
            typed.convert(*side, "weir_uuid($1)", of::text | of::uuid | of::computed);
        }
    }
}

}  // namespace weir::sql::binder
