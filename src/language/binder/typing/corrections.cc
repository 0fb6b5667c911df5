#include "binder/typing/corrections.h"

#include "base/ascii.h"
#include "base/check.h"
#include "binder/typing/inference.h"
#include "record/json_syntax.h"
#include "record/time.h"

#include <algorithm>
#include <utility>

namespace weir::sql::binder {
namespace {

bool is_open_concatenation(const Node* node) {
    return node->is(Op::concat) && node->parentheses == 0;
}

void set_operand(Node& operation, std::size_t side, Node* operand) {
    CHECK(operation.holes.size() == 2);
    operation.args[side] = operation.holes[side].node = operand;
    operation.holes[side].least = static_cast<Binding>(static_cast<std::size_t>(binding_of(operation)) + side);
}

// a * (b || c) becomes (a * b) || c, and (a || b) * c becomes a || (b * c).
// NOLINTNEXTLINE(misc-no-recursion): once for each || of the operands
void lift_concatenation(TypedTree& typed, Node& node) {
    if (!is_sum(node) && !is_product(node) && !node.is(Op::power)) return;
    if (std::ranges::none_of(node.args, is_open_concatenation) || !typed.corrects("|| is computed before arithmetic"))
        return;
    const std::size_t side = is_open_concatenation(node.args[1]) ? 1 : 0, facing = 1 - side;
    Node &joined = *node.args[side], &arithmetic = *typed.detach(node);
    arithmetic.parentheses = 0;
    set_operand(arithmetic, side, joined.args[facing]);
    lift_concatenation(typed, arithmetic);
    set_operand(joined, facing, &arithmetic);
    TypedTree::replace(node, joined);
}

// It looks through the number that a draw has (draws.h).
bool is_random_call(const Node* node) {
    const Node* call = node->calls({"ifnull"}) && node->args.size() == 2 ? node->args[0] : node;
    return call->calls({"weir_random"}) && call->written != nullptr && call->written->is_call("random");
}

void correct_random(TypedTree& typed, Node& node) {
    if (node.calls({"random"}) && node.args.empty() && typed.is_query() &&
        typed.corrects("random() is a 64-bit integer")) {
        const syntax::Expr* written = node.written;
        TypedTree::replace(node, *typed.call("weir_random", node, {}));
        node.written = written;
    }
    if (node.calls({"ifnull"}) && !node.args.empty() && node.args[0]->calls({"weir_random"}))
        node.give_type(of::real | of::computed);
    const bool takes_integer =
        node.calls({"abs", "mod"}) || node.is(Op::remainder) || binding_of(node) == Binding::bits;
    if (takes_integer && !node.args.empty() && is_random_call(node.args[0]))
        typed.fail_near(node,
                        "random() is a fraction from 0 to below 1, and not an integer. For a tenth of the rows, write "
                        "random() < 0.1; for a whole number below n, write CAST(random() * n AS INTEGER)");
}

void correct_division(TypedTree& typed, Node& node) {
    const auto is_fractional = [](const Node* side) { return side->type.has(of::fractional); };
    const auto is_real = [](const Node* side) { return side->type.is_surely_real(); };
    if (node.type.measure() == Measure::number && std::ranges::any_of(node.args, is_fractional) &&
        std::ranges::none_of(node.args, is_real) &&
        typed.corrects("the division of a sum or a member drops its fraction")) {
        typed.apply(*node.args[0], "CAST($1 AS REAL)", of::real | of::computed);
        return node.give_type(of::real | of::computed | (node.type & (of::scaled | of::spelled | of::given)));
    }
    // A CAST that only asks for the division of integers would hide its column from the scans.
    for (Node* side : typed.semantics() >= since::corrected_results ? node.args : Nodes()) {
        if (side->kind != Kind::cast || side->text != "integer" || !side->args[0]->type.is(of::integer)) continue;
        TypedTree::replace(*side, *side->args[0]);
        side->give_type(of::integer | of::computed);
        ++side->parentheses;
    }
}

void correct_remainder(TypedTree& typed, Node& node) {
    const auto may_have_fraction = [](const Node* side) { return side->type.has(of::real | of::other); };
    if (std::ranges::none_of(node.args, may_have_fraction) || !typed.corrects("% drops the fractions of its operands"))
        return;
    const TypeSet type = infer(typed, node);
    TypedTree::replace(node, *typed.call("weir_remainder", node, node.args));
    node.give_type(type);
}

void correct_concatenation(TypedTree& typed, Node& node) {
    const auto is_json = [](const Node* side) { return side->type.is(of::json); };
    const auto is_document = [&](const Node* side) {
        if (side->kind == Kind::string) return side->text.find_first_of("{[") < 2 && record::is_json(side->text);
        return is_json(side) || side->kind == Kind::parameter;
    };
    if (std::ranges::any_of(node.args, is_json) && std::ranges::all_of(node.args, is_document) &&
        typed.corrects("|| joins the texts of two JSON documents"))
        TypedTree::replace(node, *typed.call("weir_json_concat", node, node.args));
}

}  // namespace

// NOLINTNEXTLINE(misc-no-recursion): as deep as the expression, which the parser limits
void regroup_concatenations(TypedTree& typed, Node& root) {
    for (const Nodes* below : {&root.args, &root.keys})
        for (Node* operand : *below)
            regroup_concatenations(typed, *operand);
    if (root.kind == Kind::binary) lift_concatenation(typed, root);
}

void correct_operation(TypedTree& typed, Node& node) {
    correct_random(typed, node);
    if (node.is(Op::divide)) correct_division(typed, node);
    if (node.is(Op::remainder)) correct_remainder(typed, node);
    if (node.is(Op::concat)) correct_concatenation(typed, node);
}

void read_compact_dates(TypedTree& typed, const Node& node) {
    const bool compares = is_comparison(node) || node.is(Op::is) || node.kind == Kind::between ||
                          node.kind == Kind::in_list || node.calls({"least", "greatest", "nullif"});
    const auto is_time = [](const Node* side) {
        return side->type.is(of::date | of::stamp | of::microseconds | of::moment);
    };
    if (!compares || std::ranges::none_of(node.args, is_time)) return;
    for (Node* side : node.args) {
        const std::string& digits = side->text;
        if (side->kind != Kind::string || digits.size() != 8 || !is_digits(digits)) continue;
        const std::string date = concat(digits.substr(0, 4), '-', digits.substr(4, 2), '-', digits.substr(6));
        if (record::parse_time(date) && typed.corrects("a date without dashes is compared as text or as a number"))
            TypedTree::respell(*side, *typed.leaf(Kind::string, *side, date));
    }
}

}  // namespace weir::sql::binder
