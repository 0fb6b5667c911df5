#include "pushdown/detail/any_order.h"

#include "base/number_text.h"
#include "pushdown/detail/scan_terms.h"
#include "types/words.h"

#include <algorithm>
#include <optional>
#include <vector>

namespace weir::sql {
namespace {

// Sums are exact, so their order does not matter. Of equal values, min() and max() show the first.
bool aggregates_in_any_order(const QueryNames& names, const syntax::Expr& call, bool is_canonical) {
    if (call.kind != syntax::Kind::call || call.over != nullptr) return false;
    if (call.text == "min" || call.text == "max")
        return is_canonical && call.args.size() == 1 && names.column_of(*call.args[0]) != nullptr;
    return call.text == "count" ||
           (!call.is_distinct && types::has_word("sum total avg weir_exact_sum weir_exact_avg", call.text));
}

// Has a null for each term of GROUP BY that is more than a column.
std::vector<const QueryNames::Column*> grouped_columns(const QueryNames& names, const ScannedSelect& select) {
    std::vector<const QueryNames::Column*> columns;
    for (ScanNode key : select.group_by) {
        const std::size_t place = key->kind == syntax::Kind::number ? leading_number<std::size_t>(key->text) : 0;
        if (place > 0 && place <= select.items.size()) key = select.items[place - 1];
        columns.push_back(key == nullptr ? nullptr : names.column_of(*key));
    }
    return columns;
}

}  // namespace

bool is_read_in_any_order(const QueryNames& names, const QueryNames::Scope& subquery, bool is_canonical) {
    const QueryNames::Scope* const scope = subquery.reader;
    const auto reader = scope == nullptr ? std::nullopt : ScannedSelect::of(scope->query, scope->select);
    if (!reader || scope->select.from.size() > 1 || std::ranges::count(reader->items, nullptr) > 0) return false;
    const QueryNames::Source& source = names.source_of(scope->select.from[0]);
    if (source.query != &subquery.query || (source.common != nullptr && names.uses_of(*source.common) > 1))
        return false;
    const std::vector<const QueryNames::Column*> keys = grouped_columns(names, *reader);
    if (!keys.empty() && (!is_canonical || std::ranges::count(keys, nullptr) > 0)) return false;
    bool aggregates = !keys.empty(), sees_order = false;
    // A result can only depend on the order if it reads a column that is no key, outside of the known aggregates.
    const auto visit = [&](const syntax::Expr& node) {
        if (aggregates_in_any_order(names, node, is_canonical)) {
            aggregates = true;
            return false;
        }
        const bool reads_row =
            node.kind == syntax::Kind::column && std::ranges::count(keys, names.column_of(node)) == 0;
        sees_order = sees_order || reads_row || node.query != nullptr;
        return true;
    };
    for (const std::vector<ScanNode>* nodes : {&reader->items, &reader->order_by, &reader->arguments})
        for (const ScanNode node : *nodes)
            if (node != nullptr) walk(*node, visit);
    if (reader->having != nullptr) walk(*reader->having, visit);
    return aggregates && !sees_order;
}

}  // namespace weir::sql
