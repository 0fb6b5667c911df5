#include "pushdown/detail/grouped_subqueries.h"

#include "base/number_text.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "pushdown/detail/comparands.h"
#include "pushdown/detail/merged_subqueries.h"
#include "pushdown/detail/window_scans.h"
#include "syntax/parser.h"
#include "types/words.h"

#include <algorithm>
#include <utility>

namespace weir::sql {
namespace {

constexpr std::size_t grouped_subqueries_max = 12;  // each scans its table, and parses the statement again
constexpr std::string_view groups_alias = "weir groups";
constexpr std::string_view aggregates_of_null =
    "sum avg min max weir_exact_sum weir_exact_avg median percentile_cont percentile_disc var_samp var_pop stddev_samp "
    "stddev_pop covar_samp covar_pop corr first last arg_min arg_max group_concat weir_join";

// Returns SQL for what the aggregate gives for no rows. Empty: that is not known.
std::string_view result_without_rows(const syntax::Expr& call) {
    if (call.text == "count") return "0";
    return types::has_word(aggregates_of_null, call.text) ? "NULL" : "";
}

// Returns the rows of the table that the column comes from if an index finds them by it, and otherwise 0.
std::int64_t rows_behind_index(const PushedStatement& statement, const QueryNames::Column* column) {
    const QueryNames& names = statement.names;
    for (std::size_t depth = 0; column != nullptr && depth < syntax::nesting_max; ++depth) {
        const QueryNames::Source& source = names.source_of(*column->table);
        if (source.query == nullptr) {
            const auto stored = source.shape ? statement.catalog.stream_or_table(source.shape->name) : std::nullopt;
            return source.shape && stored && find_named(finders_of(*source.shape, *stored), column->name) ? stored->rows
                                                                                                          : 0;
        }
        const auto output = names.output_of(*source.query->selects[0], names.place_of(*column));
        column = output ? output->column : nullptr;
    }
    return 0;
}

// Rewrites one scalar subquery or EXISTS.
class SubqueryGrouper {
  public:
    SubqueryGrouper(const PushedStatement& statement, const SubqueryPlanner& subqueries, const syntax::Expr& node)
        : statement_(statement),
          tree_(statement.tree),
          names_(statement.names),
          subqueries_(subqueries),
          node_(node),
          query_(*node.query),
          select_(*query_.selects[0]) {}

    // Returns what stands in the node's place. nullopt: it stays.
    std::optional<std::string> plan() {
        if (!has_plain_clauses() || !find_aggregates()) return std::nullopt;
        for (const ScanNode test : conjuncts(select_.where))
            if (!add_key(test)) conditions_.push_back(concat("(", tree_.text(test->span), ")"));
        if (keys_.empty() || !is_correlated_only_by_keys()) {
            if (!aggregates_.empty())
                statement_.catalog.note_slower(
                    "a subquery runs once for each row, because it reads the columns around it outside of equalities");
            return std::nullopt;
        }
        if (!is_worth_it()) return std::nullopt;
        if (node_.kind == syntax::Kind::exists) return concat("EXISTS ", reading(nullptr));
        std::vector<Edit> edits;
        edits.reserve(aggregates_.size());
        for (const ScanNode call : aggregates_)
            edits.push_back(replacing(tree_, call->span,
                                      concat("coalesce(", reading(call), ", ", result_without_rows(*call), ")")));
        const TokenSpan item = select_.items[0].span;
        return concat("(", apply_edits(statement_.sql, tree_.begin(item), tree_.end(item), edits).sql, ")");
    }

  private:
    struct Key {
        ScanNode own, other;
        std::string own_sql, other_sql;
    };

    bool has_plain_clauses() const {
        const bool has_idle_limit = query_.limit == nullptr || (query_.limit->kind == syntax::Kind::number &&
                                                                number_from<int>(query_.limit->text).value_or(0) > 0);
        return query_.selects.size() == 1 && query_.with.empty() && query_.order_by.empty() && has_idle_limit &&
               query_.offset == nullptr && select_.group_by.empty() && select_.having == nullptr &&
               select_.windows.empty() && ScannedSelect::of(query_, select_);
    }

    // False: the items need more than aggregates of the rows, or for EXISTS may give a row where there is none.
    bool find_aggregates() {
        bool fits = true;
        const auto visit = [&](const syntax::Expr& part) {
            const bool is_aggregate = statement_.is_unstable_call(part);
            if (is_aggregate) aggregates_.push_back(&part);
            fits = fits && part.query == nullptr && part.over == nullptr &&
                   (is_aggregate ? !result_without_rows(part).empty()
                                 : node_.kind == syntax::Kind::exists || !names_.references().contains(&part));
            return !is_aggregate;
        };
        for (const syntax::Item& item : select_.items)
            if (item.value != nullptr) walk(*item.value, visit);
        if (node_.kind == syntax::Kind::exists) return fits && aggregates_.empty();
        return fits && select_.items.size() == 1 && !aggregates_.empty();
    }

    bool is_inside(const QueryNames::Scope& scope) const { return is_within(scope.select.span.first, query_.span); }

    // Whether the value follows from columns that are all the subquery's own, or all from around it.
    bool reads_only(ScanNode value, bool own) const {
        const auto is_column = [this](const syntax::Expr& part) { return names_.references().contains(&part); };
        return contains(*value, is_column) && !contains(*value, [&](const syntax::Expr& part) {
                   if (!is_column(part))
                       return part.query != nullptr || part.kind == syntax::Kind::row ||
                              statement_.is_unstable_call(part);
                   return names_.column_of(part) == nullptr || is_inside(*names_.references().at(&part).scope) != own;
               });
    }

    // Only a value that equals its CAST is converted by an affinity.
    std::string converted(ScanNode value, std::string_view affinity) const {
        const std::string plain = concat("(", tree_.text(value->span), ")");
        const std::string cast = concat("CAST(", plain, " AS ", affinity, ")");
        return affinity.empty() ? plain : concat("iif(", plain, " = ", cast, ", ", cast, ", ", plain, ")");
    }

    bool add_key(ScanNode test) {
        if (!test->is(syntax::Op::equal)) return false;
        ScanNode own = scan_node(test->args[0]), other = scan_node(test->args[1]);
        if (!reads_only(own, true)) std::swap(own, other);
        if (!reads_only(own, true) || !reads_only(other, false)) return false;
        const auto inner = Comparand::of(subqueries_, names_, {own, names_.column_of(*own)});
        const auto outer = Comparand::of(subqueries_, names_, {other, names_.column_of(*other)});
        if (!inner || !outer) return false;
        const auto of_own = inner->conversion_beside(*outer), of_other = outer->conversion_beside(*inner);
        if (of_own && of_other) keys_.push_back({own, other, converted(own, *of_own), converted(other, *of_other)});
        return of_own && of_other;
    }

    // The alias of an item is no column, and will be gone.
    bool is_correlated_only_by_keys() const {
        return std::ranges::all_of(names_.references(), [this](const auto& entry) {
            const std::size_t token = entry.first->span.first;
            const QueryNames::Scope* scope = entry.second.scope;
            if (!is_within(token, query_.span)) return scope != nullptr || !entry.second.is_in_with;
            if (scope == nullptr) return false;
            if (is_inside(*scope)) return &scope->select != &select_ || !entry.second.columns.empty();
            return std::ranges::any_of(keys_, [token](const Key& key) { return is_within(token, key.other->span); });
        });
    }

    // SQLite answers EXISTS from a hash table, so there only a scan's lookup is faster. An index reads only the groups
    // that are asked for, which is sooner unless there are many outer rows.
    bool is_worth_it() const {
        std::int64_t pays_from = 0;
        for (const Key& key : keys_)
            pays_from = std::max(pays_from, groups_pay_from(statement_, node_, key.own));
        const bool is_exists = node_.kind == syntax::Kind::exists;
        if (!is_exists && pays_from == 0) return true;
        const QueryNames::Scope& around = *names_.scope_of(select_)->outer;
        if (around.select.from.size() != 1) return false;
        const syntax::Table& table = around.select.from[0];
        const bool is_scanned = has_stream_rows(statement_, table);
        if (!std::ranges::all_of(keys_, [&](const Key& key) { return names_.table_of(*key.other) == &table; }) ||
            (is_scanned ? !statement_.catalog.allows_lookups : is_exists))
            return false;
        if (pays_from == 0) return true;
        const std::optional<TableShape>& shape = names_.source_of(table).shape;
        return shape && statement_.catalog.stored_rows(shape->name) >= pays_from && !may_read_few_rows(around, *shape);
    }

    // An index of the subquery's key does not count, unless it is unique, because all its rows ask for one group.
    bool may_read_few_rows(const QueryNames::Scope& scope, const TableShape& shape) const {
        const auto finds_few = [&](ScanNode side) {
            const QueryNames::Column* column = names_.column_of(*side);
            if (column == nullptr || rows_behind_index(statement_, column) == 0) return false;
            const auto is_it = [&](const Key& key) { return names_.column_of(*key.other) == column; };
            return shape.key.empty() || shape.key == std::vector{column->name} || std::ranges::none_of(keys_, is_it);
        };
        const auto compares_index = [&](ScanNode test) {
            const bool is_negated = test->is_negated || test->is(syntax::Op::not_equal);
            return !is_within(node_.token, test->span) && !is_negated &&
                   std::ranges::any_of(operands_of(test), finds_few);
        };
        // A condition or an order may need the subquery for all rows. An item needs it only for those within LIMIT.
        const bool stops_early = scope.query.limit != nullptr && node_.token < scope.select.items_end &&
                                 !std::ranges::any_of(scope.query.order_by, [&](const syntax::Sort& sort) {
                                     return names_.column_of(*sort.value) == nullptr;
                                 });
        return stops_early || std::ranges::any_of(conjuncts(scope.select.where), compares_index);
    }

    // `call` is null for EXISTS.
    std::string reading(ScanNode call) const {
        std::vector<std::string> items, places, tests;
        for (const Key& key : keys_) {
            const std::string name = quoted_name(concat(pushed_prefix, "key ", items.size()));
            items.push_back(concat(key.own_sql, " AS ", name));
            places.push_back(std::to_string(items.size()));
            tests.push_back(concat(name, " = ", key.other_sql));
        }
        const std::string value = quoted_name(concat(pushed_prefix, "value"));
        if (call != nullptr) items.push_back(concat(tree_.text(call->span), " AS ", value));
        return concat("(SELECT ", call != nullptr ? value : "1", " FROM (SELECT ", join_with(items, ", "), " ",
                      tree_.text({select_.items_end, select_.from_end}), conditions_.empty() ? "" : " WHERE ",
                      join_with(conditions_, " AND "), " GROUP BY ", join_with(places, ", "), ") AS ",
                      quoted_name(groups_alias), " WHERE ", join_with(tests, " AND "), ")");
    }

    const PushedStatement& statement_;
    const syntax::Tree& tree_;
    const QueryNames& names_;
    const SubqueryPlanner& subqueries_;
    const syntax::Expr& node_;
    const syntax::Query& query_;
    const syntax::Select& select_;
    std::vector<ScanNode> aggregates_;
    std::vector<Key> keys_;
    std::vector<std::string> conditions_;
};

// The innermost subquery comes first. nullopt: none is left.
std::optional<std::string> group_next_subquery(const PushedStatement& statement) {
    const SubqueryPlanner subqueries(statement);
    for (const syntax::Expr& node : statement.tree.exprs) {
        if ((node.kind != syntax::Kind::subquery && node.kind != syntax::Kind::exists) || reads_groups(*node.query) ||
            statement.names.scope_of(*node.query->selects[0]) == nullptr || statement.names.is_closed(*node.query) ||
            !subqueries.can_read_apart(*node.query))
            continue;
        std::optional<std::string> text = SubqueryGrouper(statement, subqueries, node).plan();
        if (!text) continue;
        std::vector<Edit> edits = {replacing(statement.tree, node.span, std::move(*text))};
        keep_names(statement.tree, edits);
        return apply_edits(statement.sql, 0, statement.sql.size(), edits).sql;
    }
    return std::nullopt;
}

}  // namespace

bool reads_groups(const syntax::Query& query) {
    const std::vector<syntax::Table>& from = query.selects[0]->from;
    return !from.empty() && from[0].alias == groups_alias;
}

// An aggregate reads a whole group for each outer row, and nobody knows how large the groups are.
std::int64_t groups_pay_from(const PushedStatement& statement, const syntax::Expr& subquery, ScanNode key) {
    const std::int64_t rows = rows_behind_index(statement, statement.names.column_of(*key));
    return rows == 0 ? 0 : rows / (subquery.kind == syntax::Kind::exists ? 4 : 64) + 1;
}

std::optional<std::string> group_subqueries(const std::string& sql, const PushdownCatalog& catalog) {
    std::optional<std::string> grouped;
    for (std::size_t steps = 0; steps < grouped_subqueries_max; ++steps) {
        const std::string text = grouped.value_or(sql);
        const auto parsed = syntax::read_query(text, syntax::Grammar::sqlite);
        if (!parsed || is_too_long(parsed.value().tree)) return std::nullopt;
        const syntax::Tree& tree = parsed.value().tree;
        if (std::ranges::none_of(tree.exprs, &syntax::Expr::query)) break;
        const QueryNames names(tree, *parsed.value().root, catalog.find);
        std::optional<std::string> next = group_next_subquery({text, tree, *parsed.value().root, catalog, names});
        if (!next) break;
        grouped = std::move(next);
    }
    return grouped;
}

}  // namespace weir::sql
