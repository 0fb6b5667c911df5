// Keys may pass from one table to another if a row of the second cannot change the answer unless it has a partner in
// the first. That must hold whatever the tables contain, so that any sequence of passes keeps the answer.
//
//   inner join                    both ways
//   LEFT JOIN                     into the optional side
//   correlated subquery           into it; out of it only below an EXISTS that must hold
//   x IN (subquery)               both ways. If only its result tells its keys, it runs first
//   subquery in FROM, or WITH     to and from the table that its column comes from
//
// Nothing passes in a SELECT with a RIGHT or FULL JOIN, or where a COLLATE may make more values equal.
#include "binder/tokens.h"
#include "pushdown/detail/pushed_statement.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace weir::sql {
namespace {

constexpr std::size_t key_passes_max = 256;

// One side of an equality. It has a value, a column, or both.
struct JoinSide {
    const syntax::Table* table = nullptr;
    ScanNode value = nullptr;
    const QueryNames::Column* column = nullptr;
    bool may_lack_row = false;  // it is also evaluated with NULLs in the place of the table's row
};

class JoinKeyPlanner {
  public:
    JoinKeyPlanner(const PushedStatement& statement, const std::map<const syntax::Table*, std::size_t>& scans,
                   SubqueryPlanner& subqueries, Pushdown& out)
        : statement_(statement), names_(statement.names), scans_(scans), subqueries_(subqueries), out_(out) {}

    void plan() {
        for (const Scope& scope : names_.scopes()) {
            const ScannedSelect* select = select_of(scope);
            if (select == nullptr) continue;
            for (const syntax::Table& table : scope.select.from) {
                for (const ScanNode test : implied(PushedStatement::restricting(*select, table)))
                    add_test(test, scope, table);
                if (!stops_early(scope)) add_shared_names(scope, table);
            }
        }
        for (const auto& [table, keyed] : keyed_)
            out_.keyed[keyed.index].subquery = subqueries_.name_around(table->span.first);
        for (const auto& [index, token] : sets_)
            out_.keyed[index].subquery = subqueries_.name_around(token);
    }

  private:
    using Scope = QueryNames::Scope;
    struct Keyed {
        std::size_t index = 0;
        std::unique_ptr<PushedScan> unused;  // for the terms of a table without a scan
        std::unique_ptr<ScanTerms> terms;
    };

    // Null: no keys pass here.
    const ScannedSelect* select_of(const Scope& scope) {
        auto known = selects_.find(&scope);
        if (known == selects_.end())
            known = selects_.emplace(&scope, ScannedSelect::of(scope.query, scope.select)).first;
        const std::optional<ScannedSelect>& select = known->second;
        return select && !select->has_right_join ? &*select : nullptr;
    }

    // An aggregate in a subquery of an item may be this SELECT's.
    bool may_aggregate(const syntax::Select& select) const {
        const auto may_be_aggregate = [this](const syntax::Expr& part) {
            return part.query != nullptr || (part.over == nullptr && statement_.is_unstable_call(part));
        };
        return !select.group_by.empty() || select.having != nullptr ||
               std::ranges::any_of(select.items, [&](const syntax::Item& item) {
                   return item.value != nullptr && contains(*item.value, may_be_aggregate);
               });
    }

    // Says whether a LIMIT may end the SELECT after a few rows, sooner than keys could be collected.
    bool stops_early(const Scope& innermost) const {
        for (const Scope* scope = &innermost; scope != nullptr; scope = scope->reader) {
            if (may_aggregate(scope->select) || !scope->query.order_by.empty()) return false;
            if (scope->query.limit != nullptr) return true;
        }
        return false;
    }

    // Adds the equalities that all branches of an OR have.
    std::vector<ScanNode> implied(std::vector<ScanNode> tests) const {
        const auto sides = [this](ScanNode test) {
            return std::set{statement_.tree.text(test->args[0]->span), statement_.tree.text(test->args[1]->span)};
        };
        for (const ScanNode test : std::vector(tests)) {
            if (test->kind != syntax::Kind::any_of) continue;
            for (const ScanNode first : conjuncts(test->args[0])) {
                const auto is_same = [&](ScanNode other) {
                    return other->is(syntax::Op::equal) && sides(other) == sides(first);
                };
                const auto has_it = [&](ScanNode branch) { return std::ranges::any_of(conjuncts(branch), is_same); };
                if (first->is(syntax::Op::equal) && std::ranges::all_of(test->args, has_it)) tests.push_back(first);
            }
        }
        return tests;
    }

    // `from` is where the value is evaluated.
    std::optional<JoinSide> side_of(ScanNode value, const Scope& from) const {
        const syntax::Table* table = names_.table_of(*value);
        if (table == nullptr) return std::nullopt;
        return JoinSide{table, &value->bare(), names_.column_of(*value),
                        table->join == syntax::Join::left || names_.source_of(*table).scope != &from};
    }
    const Scope& scope_of(const JoinSide& side) const { return *names_.source_of(*side.table).scope; }

    // `test` must hold for each row of `table` that matters.
    void add_test(ScanNode test, const Scope& scope, const syntax::Table& table) {
        if (test->is(syntax::Op::equal)) {
            for (const std::size_t s : {0U, 1U}) {
                const auto to = side_of(test->args[s], scope), from = side_of(test->args[1 - s], scope);
                if (to && from && to->table == &table && from->table != &table && !stops_early(scope_of(*from)))
                    pass(from, to);
            }
        }
        if (test->query == nullptr || test->is_negated || stops_early(scope)) return;
        if (test->kind == syntax::Kind::exists) add_exists(*test->query, table);
        const auto own = test->kind == syntax::Kind::in_query ? side_of(test->args[0], scope) : std::nullopt;
        if (!own || own->table != &table) return;
        const std::optional<JoinSide> inner = result_side(*test->query, 0, true);
        // Keys cannot be collected from a function such as json_each().
        const bool tells_all =
            inner && test->query->selects[0]->having == nullptr && inner->table->form != syntax::Table::Form::function;
        if (!tells_all && add_set(*test, *own)) return;
        pass(result_side(*test->query, 0, false), own);
        pass(own, inner);
    }

    void add_exists(const syntax::Query& query, const syntax::Table& table) {
        const Scope* scope = names_.scope_of(*query.selects[0]);
        if (query.selects.size() > 1 || select_of(*scope) == nullptr || may_aggregate(scope->select)) return;
        for (const ScanNode test : implied(conjuncts(scope->select.where))) {
            for (std::size_t s = 0; s < 2 && test->is(syntax::Op::equal); ++s) {
                const auto to = side_of(test->args[s], *scope), from = side_of(test->args[1 - s], *scope);
                if (to && from && to->table == &table && &scope_of(*from) == scope) pass(from, to);
            }
        }
    }

    bool add_set(const syntax::Expr& test, const JoinSide& own) {
        const std::optional<JoinKey> to = key_of(own, true);
        const std::optional<std::string> name = to ? subqueries_.take_set(*test.query) : std::nullopt;
        if (!to || !name) return false;
        sets_.emplace_back(out_.keyed.size(), test.span.first);
        out_.passes.push_back({{out_.keyed.size(), 0}, *to});
        out_.keyed.push_back(
            {.name = "a subquery", .values = {"value"}, .from = quoted_name(*name), .has_conditions = true});
        return true;
    }

    void add_shared_names(const Scope& scope, const syntax::Table& table) {
        for (const std::string& name : table.using_columns) {
            const QueryNames::Column *left = scope.from.find(name), *right = scope.from.find(name, &table);
            if (left == nullptr || right == nullptr || left == right || scope.may_have_other_columns) continue;
            const JoinSide first{left->table, nullptr, left}, second{&table, nullptr, right};
            pass(first, second);
            if (table.join != syntax::Join::left && left->table->join != syntax::Join::left) pass(second, first);
        }
    }

    // Says whether `term`, of GROUP BY or PARTITION BY, is that side.
    bool is_same_value(ScanNode term, const JoinSide& side) const {
        if (side.column != nullptr) return names_.column_of(*term) == side.column;
        return names_.table_of(*term) == side.table &&
               statement_.tree.text(term->bare().span) == statement_.tree.text(side.value->span);
    }

    // Says whether leaving out the rows with some values of this side only leaves out the results with those values.
    bool separates_results(const ScannedSelect& select, std::size_t place, const JoinSide& side) const {
        const auto is_side = [&](ScanNode term) { return is_same_value(term, side); };
        const auto names_side = [&](ScanNode term) {
            const syntax::Item* item = select.select.aliased(*term);
            const auto reference = names_.references().find(term);
            if (item != nullptr && reference != names_.references().end() && reference->second.scope != nullptr &&
                reference->second.columns.empty())
                return is_side(item->value);
            return (term->kind == syntax::Kind::number && term->text == std::to_string(place + 1)) || is_side(term);
        };
        const auto is = [this](ScanNode node, std::string_view text) {
            return node == nullptr || statement_.tree.text(node->span) == text;
        };
        if (!is(select.limit, "-1") || !is(select.offset, "0") || side.table->join == syntax::Join::left) return false;
        for (const ScanNode node : select.nodes)
            if (node->over != nullptr && !std::ranges::any_of(node->over->partition_by, is_side)) return false;
        return !may_aggregate(select.select) || std::ranges::any_of(select.group_by, names_side);
    }

    // Returns where a column of a query comes from.
    std::optional<JoinSide> result_side(const syntax::Query& query, std::size_t place, bool is_target) {
        const Scope* scope = names_.scope_of(*query.selects[0]);
        const ScannedSelect* select = query.selects.size() == 1 ? select_of(*scope) : nullptr;
        const auto output = select != nullptr ? names_.output_of(scope->select, place) : std::nullopt;
        if (!output) return std::nullopt;
        std::optional<JoinSide> side = output->value != nullptr
                                           ? side_of(output->value, *scope)
                                           : JoinSide{output->column->table, nullptr, output->column};
        if (!side || &scope_of(*side) != scope || (is_target && !separates_results(*select, place, *side)))
            return std::nullopt;
        side->may_lack_row = side->may_lack_row || (select->group_by.empty() && may_aggregate(scope->select));
        return side;
    }

    // Follows the side through subqueries to a table of the catalog. Each round goes one deeper.
    std::optional<JoinKey> key_of(std::optional<JoinSide> side, bool is_target) {
        while (side && !names_.source_of(*side->table).shape) {
            const QueryNames::Source& source = names_.source_of(*side->table);
            if (source.query == nullptr || side->column == nullptr ||
                (source.common != nullptr &&
                 (names_.is_recursive(*source.common) || (is_target && names_.uses_of(*source.common) > 1))))
                return std::nullopt;
            side = result_side(*source.query, names_.place_of(*side->column), is_target);
        }
        const Keyed* keyed = side ? keyed_of(*side->table) : nullptr;
        if (!side || keyed == nullptr) return std::nullopt;
        ScanTerms& terms = *keyed->terms;
        if (side->column == nullptr) {
            terms.learn(side->value);
            // Without a row, a column or a member is NULL, which has no partner.
            if (!terms.is_term(side->value) || (side->may_lack_row && !is_target && !terms[side->value].is_member))
                return std::nullopt;
        }
        KeyedTable& table = out_.keyed[keyed->index];
        if (table.scan != PushedScan::none) {
            const std::size_t term =
                side->column != nullptr ? terms.column_term(names_.place_of(*side->column)) : terms.term(side->value);
            return JoinKey{keyed->index, place_in(table.terms, term)};
        }
        const std::string value = side->column != nullptr ? quoted_name(side->column->name)
                                                          : std::string(statement_.tree.text(side->value->span));
        return JoinKey{keyed->index, place_in(table.values, value)};
    }

    template <class T>
    static std::size_t place_in(std::vector<T>& list, const T& wanted) {
        const auto place = static_cast<std::size_t>(std::ranges::find(list, wanted) - list.begin());
        if (place == list.size()) list.push_back(wanted);
        return place;
    }

    // Null: its size is unknown.
    const Keyed* keyed_of(const syntax::Table& table) {
        if (const auto known = keyed_.find(&table); known != keyed_.end()) return &known->second;
        const QueryNames::Source& source = names_.source_of(table);
        const ScannedSelect* select = select_of(*source.scope);
        const auto rows = source.shape ? statement_.catalog.stored_rows(source.shape->name) : std::nullopt;
        if (select == nullptr || !source.shape || !rows) return nullptr;
        const auto scan = scans_.find(&table);
        // The rows of a table cannot be listed by their numbers.
        const bool reads_table = scan != scans_.end() && out_.scans[scan->second].reads_table;
        if (reads_table && is_source(*source.shape)) return nullptr;
        Keyed& keyed = keyed_[&table] = {out_.keyed.size(), std::make_unique<PushedScan>(), nullptr};
        KeyedTable& added = out_.keyed.emplace_back(KeyedTable{.name = table.qualifier(), .rows = *rows});
        if (scan != scans_.end() && !out_.scans[scan->second].finds_by_key && !reads_table) added.scan = scan->second;
        const bool is_scanned = added.scan != PushedScan::none;
        keyed.terms = std::make_unique<ScanTerms>(statement_.scanned(*select, table, *source.shape), statement_.catalog,
                                                  is_scanned ? out_.scans[added.scan] : *keyed.unused);
        added.has_conditions = is_scanned && !out_.scans[added.scan].conditions.empty();
        if (is_scanned) return &keyed;
        added.from = concat(quoted_name(source.shape->name), " AS ", quoted_name(table.qualifier()));
        for (const ScanNode test : PushedStatement::restricting(*select, table)) {
            const std::string text = own_condition(*keyed.terms, test);
            if (!text.empty())
                append_all(added.from, std::exchange(added.has_conditions, true) ? " AND " : " WHERE ", text);
        }
        return &keyed;
    }

    // Returns what the test says about the table alone, as SQL. Empty: nothing.
    std::string own_condition(const ScanTerms& terms, ScanNode test) const {
        if (contains(*test, &syntax::Expr::query)) return {};
        if (terms[test].is_own) return concat("(", statement_.tree.text(test->span), ")");
        std::string any;
        for (const std::vector<ScanNode>& branch : terms.own_branches(test))
            for (const ScanNode part : branch)
                append_all(any,
                           any.empty()         ? "(("
                           : part == branch[0] ? " OR ("
                                               : " AND (",
                           statement_.tree.text(part->span), ")");
        return any.empty() ? any : any + ")";
    }

    void pass(const std::optional<JoinSide>& from, const std::optional<JoinSide>& to) {
        const std::optional<JoinKey> source = key_of(from, false), target = source ? key_of(to, true) : std::nullopt;
        if (source && target && source->table != target->table && out_.passes.size() < key_passes_max)
            (void)place_in(out_.passes, KeyPass{*source, *target});
    }

    const PushedStatement& statement_;
    const QueryNames& names_;
    const std::map<const syntax::Table*, std::size_t>& scans_;
    SubqueryPlanner& subqueries_;
    Pushdown& out_;
    std::map<const Scope*, std::optional<ScannedSelect>> selects_;
    std::map<const syntax::Table*, Keyed> keyed_;
    std::vector<std::pair<std::size_t, std::size_t>> sets_;  // the keyed table, and a token beside its subquery
};

}  // namespace

void plan_join_keys(const PushedStatement& statement, const std::map<const syntax::Table*, std::size_t>& scans,
                    SubqueryPlanner& subqueries, Pushdown& out) {
    JoinKeyPlanner(statement, scans, subqueries, out).plan();
}

}  // namespace weir::sql
