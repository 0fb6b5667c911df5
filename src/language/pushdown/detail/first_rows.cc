// Finds out whether a statement wants only the first rows of each group of a SELECT.
//
//   SELECT * FROM (SELECT *, row_number() OVER (PARTITION BY k ORDER BY ts DESC) AS n FROM s) WHERE n <= 3
//
// The same holds for rank(), for a WITH, and for what QUALIFY and DISTINCT ON have become (restructure.h). The rows are
// still numbered, so the scan may give it any others besides those: they get higher numbers, and are dropped.
#include "binder/tokens.h"
#include "pushdown/detail/scan_terms.h"

#include <algorithm>
#include <functional>
#include <span>

namespace weir::sql {
namespace {

// Its nodes are those of the SELECT.
struct FirstRows {
    std::vector<ScanNode> partition;
    syntax::Sort sort;  // the first that differs within a group
    std::string limit;  // SQL
};

// The one place where the rows of a subquery or of a WITH are read.
struct RowsUse {
    const ScannedSelect& rows;
    ScannedSelect reader;
    const syntax::Table& table;
    std::span<const std::string> columns;  // that the WITH names

    // The item that a name of the reader stands for. `starred`: the names that a * may have. nullptr: unknown.
    ScanNode item_of(ScanNode node, const std::vector<std::string>& starred) const {
        const std::vector<syntax::Name>& path = node->path;
        if (node->kind != syntax::Kind::column || path.size() > 2 ||
            (path.size() == 1 ? reader.shares_names : !same_word(path[0].text, table.qualifier())))
            return nullptr;
        const auto is_it = [&path](const std::string& name) { return same_word(name, path.back().text); };
        const std::span<const ScanNode> items = rows.items;
        if (!columns.empty()) {
            const auto place = static_cast<std::size_t>(std::ranges::find_if(columns, is_it) - columns.begin());
            const auto have_no_star = [](std::span<const ScanNode> some) {
                return std::ranges::count(some, nullptr) == 0;
            };
            const std::size_t rest = columns.size() - place;
            if (place < items.size() && have_no_star(items.first(place + 1))) return items[place];
            return rest > 0 && rest <= items.size() && have_no_star(items.last(rest)) ? items.last(rest)[0] : nullptr;
        }
        for (std::size_t i = 0; i < items.size(); ++i) {
            const std::optional<std::string>& alias = rows.select.items[i].alias;
            if (items[i] == nullptr && std::ranges::any_of(starred, is_it)) return nullptr;
            if (items[i] == nullptr) continue;
            ScanNode named = items[i];
            while (named->kind == syntax::Kind::collate)
                named = scan_node(named->args[0]);
            if (alias ? is_it(*alias) : !named->path.empty() && is_it(named->path.back().text)) return items[i];
        }
        return nullptr;
    }
};

// Whether the name stands only in its definition and in one other place, except as the qualifier of a column.
bool is_named_once(const syntax::Tree& tree, const syntax::Query& owner, const std::string& name) {
    std::size_t count = 0;
    for (std::size_t i = owner.span.first; i < owner.span.last; ++i)
        if (!tree.tokens[i + 1].is(".") && same_word(token_value(tree.tokens[i]), name)) ++count;
    return count == 2;
}

std::optional<RowsUse> only_use_of(const syntax::Tree& tree, const ScannedSelect& rows) {
    if (rows.is_compound || rows.limit != nullptr || rows.select.is_distinct || !rows.group_by.empty())
        return std::nullopt;
    const syntax::CommonTable* common = nullptr;
    TokenSpan scope;
    for (const syntax::Query& owner : tree.queries) {
        for (const syntax::CommonTable& each : owner.with) {
            if (each.query != &rows.query || !is_named_once(tree, owner, each.name)) continue;
            common = &each;
            scope = owner.span;
        }
    }
    const auto reads_rows = [&](const syntax::Table& table) {
        return common == nullptr ? table.query == &rows.query
                                 : table.form == syntax::Table::Form::name && same_word(table.name, common->name) &&
                                       table.span.first >= scope.first && table.span.first < scope.last;
    };
    for (const syntax::Query& query : tree.queries) {
        for (const syntax::Select* select : query.selects) {
            const auto table = std::ranges::find_if(select->from, reads_rows);
            if (table == select->from.end()) continue;
            const std::optional<ScannedSelect> reader = ScannedSelect::of(query, *select);
            if (!reader || reader->has_right_join) return std::nullopt;
            return RowsUse{rows, *reader, *table, common == nullptr ? std::span<const std::string>() : common->columns};
        }
    }
    return std::nullopt;
}

// The largest row number that `test` accepts. Empty if `test` sets no such limit.
std::string highest_number(ScanNode test, const std::function<bool(ScanNode)>& is_number) {
    using syntax::Op;
    const std::vector<ScanNode> sides = operands_of(test);
    const auto bound = [&](std::size_t number, std::size_t most) -> std::string {
        if (!is_number(sides[number])) return {};
        const bool is_given = sides[most]->kind == syntax::Kind::number || sides[most]->kind == syntax::Kind::parameter;
        return is_given ? sides[most]->text : "";
    };
    if (test->kind == syntax::Kind::between && !test->is_negated) return bound(0, 2);
    if (test->is(Op::equal)) return bound(0, 1) + bound(1, 0);
    if (test->is(Op::less) || test->is(Op::less_equal)) return bound(0, 1);
    return test->is(Op::greater) || test->is(Op::greater_equal) ? bound(1, 0) : "";
}

// Of a SELECT whose only window function numbers the rows.
std::string highest_wanted(const syntax::Tree& tree, const ScannedSelect& numbered,
                           const std::vector<std::string>& starred) {
    const std::optional<RowsUse> use = only_use_of(tree, numbered);
    if (!use) return {};
    std::vector<ScanNode> tests = conjuncts(use->reader.select.where);
    for (const ScanNode test : conjuncts(use->table.on))
        tests.push_back(test);
    const auto is_call = [](ScanNode node) { return node != nullptr && node->over != nullptr; };
    for (const ScanNode test : tests) {
        std::string most = highest_number(test, [&](ScanNode node) { return is_call(use->item_of(node, starred)); });
        const ScanNode verdict = use->item_of(test, starred);  // of QUALIFY: CASE WHEN condition THEN 1 END
        if (verdict != nullptr && verdict->kind == syntax::Kind::choice && verdict->args.size() == 2)
            for (const ScanNode part : conjuncts(verdict->args[0]))
                if (most.empty()) most = highest_number(part, is_call);
        if (!most.empty()) return most;
    }
    return {};
}

// `meant`: the node of the scanned SELECT that a term of the window stands for, or nullptr.
std::optional<FirstRows> first_rows_by(const syntax::Tree& tree, const ScannedSelect& numbered,
                                       const std::vector<std::string>& starred,
                                       const std::function<ScanNode(ScanNode)>& meant) {
    ScanNode call = nullptr;
    for (const ScanNode node : numbered.nodes) {
        if (node->over == nullptr) continue;
        if (call != nullptr && tree.text(call->span) != tree.text(node->span)) return std::nullopt;
        call = node;
    }
    if (call == nullptr || (call->text != "row_number" && call->text != "rank")) return std::nullopt;
    syntax::Window window = *call->over;
    for (const syntax::Window* named : numbered.select.windows) {
        if (!same_word(named->name, window.base)) continue;
        if (!named->base.empty() || !window.partition_by.empty()) return std::nullopt;
        window.partition_by = named->partition_by;
        if (window.order_by.empty()) window.order_by = named->order_by;
    }
    FirstRows first{{}, {}, highest_wanted(tree, numbered, starred)};
    for (const syntax::Expr* term : window.partition_by)
        first.partition.push_back(meant(scan_node(term)));
    if (first.limit.empty() || std::ranges::count(first.partition, nullptr) > 0) return std::nullopt;
    for (const syntax::Sort& sort : window.order_by) {
        first.sort = {meant(scan_node(sort.value)), sort.is_descending, sort.has_nulls_first};
        if (first.sort.value == nullptr) break;
        const auto is_sorted = [&](ScanNode key) { return tree.text(key->span) == tree.text(first.sort.value->span); };
        if (std::ranges::none_of(first.partition, is_sorted)) return first;
    }
    return std::nullopt;
}

std::optional<FirstRows> first_rows_wanted(const syntax::Tree& tree, const ScannedSelect& select,
                                           const TableShape& shape) {
    std::vector<std::string> starred;
    starred.reserve(shape.columns.size());
    for (const auto& [name, type] : shape.columns)
        starred.push_back(name);
    if (std::ranges::any_of(select.nodes, &syntax::Expr::over))
        return first_rows_by(tree, select, starred, [](ScanNode node) { return node; });
    // Another SELECT may number these rows, if it does nothing else to them.
    const std::optional<RowsUse> use = only_use_of(tree, select);
    if (!use || use->reader.select.from.size() > 1) return std::nullopt;
    const auto meant = [&](ScanNode node) { return use->item_of(node, starred); };
    for (const ScanNode node : use->reader.nodes)
        if (node->query != nullptr || (node->kind == syntax::Kind::call && node->over == nullptr)) return std::nullopt;
    for (const ScanNode test : conjuncts(use->reader.select.where))
        if (const ScanNode item = meant(test); item == nullptr || item->kind != syntax::Kind::number)
            return std::nullopt;
    std::vector<std::string> passed_on = starred;
    passed_on.insert(passed_on.end(), use->columns.begin(), use->columns.end());
    for (const syntax::Item& item : select.select.items)
        passed_on.push_back(item.alias.value_or(""));
    return first_rows_by(tree, use->reader, passed_on, meant);
}

}  // namespace

std::optional<PushedScan::Top> first_rows_of(const syntax::Tree& tree, const ScannedSelect& select,
                                             const TableShape& shape, ScanTerms& terms) {
    const std::optional<FirstRows> first = first_rows_wanted(tree, select, shape);
    const auto is_key = [&terms](ScanNode node) { return terms.is_term(node) && terms[node].has_input; };
    if (!first || !is_key(first->sort.value) || !std::ranges::all_of(first->partition, is_key)) return std::nullopt;
    const syntax::Sort& sort = first->sort;
    PushedScan::Top top{terms.term(sort.value), sort.is_descending, sort.has_nulls_first.value_or(!sort.is_descending),
                        first->limit, "0"};
    for (const ScanNode node : first->partition)
        top.partition.push_back(terms.term(node));
    return top;
}

}  // namespace weir::sql
