#include "pushdown/detail/any_order.h"

#include "base/number_text.h"
#include "pushdown/detail/grouped_subqueries.h"
#include "types/functions.h"
#include "types/words.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <vector>

namespace weir::sql {
namespace {

// Sums are exact, so their order does not matter. Of equal values, the others show the first.
constexpr std::string_view adding_aggregates = "sum total avg weir_exact_sum weir_exact_avg";
constexpr std::string_view picking_aggregates = "min max median percentile_cont percentile_disc";

// Returns the expressions of GROUP BY, also where a term is an item's position or alias.
std::vector<ScanNode> group_keys_of(const QueryNames& names, const ScannedSelect& select) {
    std::vector<ScanNode> keys = select.group_by;
    for (ScanNode& key : keys) {
        const std::size_t place = key->kind == syntax::Kind::number ? leading_number<std::size_t>(key->text) : 0;
        const syntax::Item* item = names.column_of(*key) == nullptr ? select.select.aliased(*key) : nullptr;
        if (place > 0 && place <= select.items.size()) key = select.items[place - 1];
        if (item != nullptr) key = scan_node(item->value);
    }
    return keys;
}

// `can_be_shown` says whether a key, or a value that an aggregate picks, may stand for the values that equal it.
bool aggregates_in_any_order(const syntax::Tree& tree, const QueryNames& names, const ScannedSelect& reader,
                             const std::function<bool(ScanNode)>& can_be_shown) {
    if (std::ranges::count(reader.items, nullptr) > 0) return false;
    const std::vector<ScanNode> keys = group_keys_of(names, reader);
    if (!std::ranges::all_of(keys, can_be_shown)) return false;
    bool aggregates = !keys.empty(), sees_order = false;
    const auto visit = [&](const syntax::Expr& node) {
        const types::Function* function =
            node.kind == syntax::Kind::call ? types::find_function(node.text, node.args.size()) : nullptr;
        if (function != nullptr && function->kind == types::Kind::aggregate && node.over == nullptr) {
            const bool adds = types::has_word(adding_aggregates, node.text);
            const bool picks = adds ? node.is_distinct : types::has_word(picking_aggregates, node.text);
            aggregates = true;
            sees_order = sees_order || (picks ? node.args.empty() || !can_be_shown(node.args[0])
                                              : !adds && !types::has_word("count hll hll_merge", node.text));
            return false;
        }
        const QueryNames::Column* column = names.column_of(node);
        const auto is_it = [&](ScanNode key) {
            return column != nullptr ? column == names.column_of(*key) : tree.text(key->span) == tree.text(node.span);
        };
        if (std::ranges::any_of(keys, is_it)) return false;
        // A name without a column is an item's alias, and that item is visited too.
        const auto name = names.references().find(&node);
        const bool reads_row =
            name != names.references().end() && (name->second.scope == nullptr || !name->second.columns.empty());
        sees_order = sees_order || reads_row || (node.query != nullptr && !names.is_closed(*node.query));
        return true;
    };
    for (const std::vector<ScanNode>* nodes : {&reader.items, &reader.order_by, &reader.arguments})
        for (const ScanNode node : *nodes)
            walk(*node, visit);
    if (reader.having != nullptr) walk(*reader.having, visit);
    return aggregates && !sees_order;
}

}  // namespace

bool ignores_order(const syntax::Tree& tree, const QueryNames& names, const ScannedSelect& reader) {
    return aggregates_in_any_order(tree, names, reader, [](ScanNode value) {
        return value != nullptr &&
               !contains(*value, [](const syntax::Expr& part) { return part.kind == syntax::Kind::collate; });
    });
}

bool is_read_in_any_order(const syntax::Tree& tree, const QueryNames& names, const QueryNames::Scope& subquery,
                          bool is_canonical) {
    if (subquery.reader == nullptr) {
        const auto node = std::ranges::find(tree.exprs, &subquery.query, &syntax::Expr::query);
        return node != tree.exprs.end() && node->kind == syntax::Kind::in_query;
    }
    const auto reads_it = [&](const syntax::Table* table) { return names.source_of(*table).query == &subquery.query; };
    return std::ranges::all_of(names.scopes(), [&](const QueryNames::Scope& scope) {
        if (std::ranges::none_of(scope.from.tables, reads_it) || reads_groups(scope.query)) return true;
        const std::optional<ScannedSelect> reader = ScannedSelect::of(scope.query, scope.select);
        return reader && scope.select.from.size() == 1 &&
               aggregates_in_any_order(tree, names, *reader, [&](ScanNode value) {
                   return is_canonical && value != nullptr && names.column_of(*value) != nullptr;
               });
    });
}

}  // namespace weir::sql
