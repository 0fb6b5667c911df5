// A subquery that runs as a statement of its own fills a table, which the outer statement reads in its place. So a scan
// can have its value or its keys before SQLite asks, and a join can keep its rows in a hash table where SQLite would
// make no index: behind RIGHT, FULL and ASOF, on an expression, and where it takes a side for tiny. A stored table can
// take the subquery's part.
//
// Its rows are computed once and kept. An ASOF JOIN finds its partner in them through store/detail/value_ranges.h.
#include "base/text.h"
#include "binder/draws.h"
#include "binder/tokens.h"
#include "pushdown/detail/comparands.h"
#include "pushdown/detail/grouped_subqueries.h"
#include "pushdown/detail/pushed_statement.h"
#include "pushdown/detail/value_risks.h"
#include "types/words.h"

#include <algorithm>
#include <utility>

namespace weir::sql {
namespace {

constexpr std::size_t taken_subqueries_max = 16;
constexpr std::size_t affinity_depth_max = 24;
constexpr std::size_t join_hints_max = 12;    // SQLite leaves out the checks of only 16 arguments
constexpr std::int64_t hashed_rows_min = 64;  // a smaller table is read again sooner

bool keeps_right_rows(const syntax::Table& table) {
    return table.join == syntax::Join::right || table.join == syntax::Join::full;
}

// Returns the comparison in `x IS NULL OR NOT x <= y`, which is what an ASOF JOIN becomes. Null: it is something else.
ScanNode negated_unless_null(const syntax::Tree& tree, ScanNode test) {
    if (test->kind != syntax::Kind::any_of || test->args.size() != 2) return nullptr;
    const ScanNode first = scan_node(test->args[0]), second = scan_node(test->args[1]);
    if (!first->is(syntax::Op::is) || first->is_negated || first->args[1]->kind != syntax::Kind::null ||
        !second->is(syntax::Op::logical_not))
        return nullptr;
    const auto is_tested = [&](const syntax::Expr& part) {
        return tree.text(part.span) == tree.text(first->args[0]->span);
    };
    return contains(*second, is_tested) ? scan_node(second->args[0]) : nullptr;
}

}  // namespace

std::string Affinity::given_to(const std::string& column) const {
    if (kind == Kind::stored) return column;
    return kind == Kind::none ? concat("(+", column, ")") : concat("CAST(", column, " AS ", type, ")");
}

SubqueryPlanner::SubqueryPlanner(const PushedStatement& statement) : statement_(statement), names_(statement.names) {
    // A table of ours has no collations, and a WITH that two statements read is computed twice.
    may_take_ = std::ranges::none_of(statement.tree.exprs, [](const syntax::Expr& part) {
        return part.kind == syntax::Kind::collate || is_chance_call(part);
    });
}

// These three recurse through subqueries. nullopt: it is not known.
std::optional<Affinity> SubqueryPlanner::affinity_of(const syntax::Query& query, std::size_t place,
                                                     std::size_t depth) const {
    // The SELECTs of a UNION multiply the work, so they count as depth.
    depth += query.selects.size() > 1 ? 2 * query.selects.size() : 1;
    if (depth > affinity_depth_max) return std::nullopt;
    std::optional<Affinity> common;
    for (const syntax::Select* select : query.selects) {
        const std::optional<QueryNames::Output> output = names_.output_of(*select, place);
        const std::optional<Affinity> own = output ? affinity_of(*output, depth) : std::nullopt;
        if (!own || (common && common != own)) return std::nullopt;
        common = own;
    }
    return common;
}

std::optional<Affinity> SubqueryPlanner::affinity_of(const QueryNames::Output& output, std::size_t depth) const {
    if (output.column != nullptr) return affinity_of(*output.column, depth);
    const syntax::Expr& value = *output.value;
    if (value.kind == syntax::Kind::subquery) return affinity_of(*value.query, 0, depth);
    if (value.kind == syntax::Kind::cast && !value.type->span.empty())
        return Affinity{Affinity::Kind::cast, std::string(statement_.tree.text(value.type->span))};
    if (value.kind == syntax::Kind::cast || value.kind == syntax::Kind::column) return std::nullopt;
    return Affinity();
}

std::optional<Affinity> SubqueryPlanner::affinity_of(const QueryNames::Column& column, std::size_t depth) const {
    const QueryNames::Source& source = names_.source_of(*column.table);
    if (source.query != nullptr) return affinity_of(*source.query, names_.place_of(column), depth);
    // System tables may compute their columns.
    if (!source.shape || !statement_.catalog.stored_rows(source.shape->name)) return std::nullopt;
    return Affinity{Affinity::Kind::stored, source.shape->columns[names_.place_of(column)].second};
}

bool SubqueryPlanner::can_take(const syntax::Query& query) const {
    return may_take_ && taken_.size() < taken_subqueries_max && names_.is_closed(query);
}

const SubqueryPlanner::Taken* SubqueryPlanner::take_operand(Taken::Kind kind, const syntax::Query& query) {
    const auto known = std::ranges::find(taken_, &query, &Taken::query);
    if (known != taken_.end()) return &*known;
    const std::span<const Token> tokens = statement_.tree.tokens;
    const std::vector<syntax::Item>& items = query.selects[0]->items;
    if (items.size() != 1 || items[0].value == nullptr || !tokens[query.span.first - 1].is("(") ||
        !tokens[query.span.last].is(")") || !can_take(query) || !names_.commons_around(query).empty())
        return nullptr;
    const std::optional<Affinity> affinity = affinity_of(query, 0);
    // A constant of a scan converts nothing.
    if (!affinity || (kind == Taken::Kind::value && affinity != Affinity())) return nullptr;
    const std::string name = concat(pushed_prefix, "subquery ", taken_.size());
    return &taken_.emplace_back(
        Taken{kind, &query, name,
              concat("(SELECT ", affinity->given_to("value"), " FROM ", quoted_name(name), " AS subquery)")});
}

ScanConstants SubqueryPlanner::take_constants() {
    ScanConstants constants;
    for (const QueryNames::Scope& scope : names_.scopes()) {
        const bool has_scan =
            std::ranges::any_of(scope.from.tables, [this](const auto* table) { return is_large_stream(*table); });
        if (!has_scan || scope.select.where == nullptr) continue;
        walk(*scope.select.where, [&](const syntax::Expr& part) {
            // SQLite reads x IN ((SELECT ...)) as x IN (SELECT ...).
            if (part.kind != syntax::Kind::subquery) return part.kind != syntax::Kind::in_list;
            if (const Taken* taken = take_operand(Taken::Kind::value, *part.query)) constants[&part] = taken->reading;
            return true;
        });
    }
    return constants;
}

bool SubqueryPlanner::take_groups() {
    for (const QueryNames::Scope& scope : names_.scopes()) {
        if (!reads_groups(scope.query)) continue;
        const syntax::Table& groups = scope.select.from[0];
        if (!can_run_apart(groups)) return false;
        taken_.push_back(
            {Taken::Kind::joined, groups.query, concat(pushed_prefix, "subquery ", taken_.size()), "", &groups});
    }
    return true;
}

// nullopt: SQLite would convert a key, or the subquery needs the statement around it.
std::optional<ScanSubquery> SubqueryPlanner::looked_up(const syntax::Expr& node) const {
    using Kind = PushedScan::Lookup::Kind;
    const syntax::Select& select = *node.query->selects[0];
    if (reads_groups(*node.query)) {
        ScanSubquery out{node.kind == syntax::Kind::exists ? Kind::exists : Kind::value, select.from[0].query};
        const syntax::Select& groups = *out.rows->selects[0];
        for (const ScanNode test : conjuncts(select.where)) {
            const ScanNode own = scan_node(groups.items[out.keys.size()].value);
            out.pays_from = std::max(out.pays_from, groups_pay_from(statement_, node, own));
            out.keys.push_back(scan_node(test->args[1]));
        }
        return out;
    }
    if (node.kind != syntax::Kind::in_query || select.items.empty() || select.items[0].span.empty() ||
        node.query->selects.size() > 1 || !names_.is_closed(*node.query) || !can_read_apart(*node.query))
        return std::nullopt;
    const ScanNode key = scan_node(node.args[0]);
    const std::optional<QueryNames::Output> item = names_.output_of(select, 0);
    const auto sought = Comparand::of(*this, names_, {key, names_.column_of(*key)});
    const auto listed = item ? Comparand::of(*this, names_, *item) : std::nullopt;
    if (!sought || !listed || sought->conversion_beside(*listed) != "" || listed->conversion_beside(*sought) != "")
        return std::nullopt;
    // SQLite gives the affinity of a REAL column to the subquery's integers, which may lose digits.
    if ((sought->holds == Comparand::Holds::reals) != (listed->holds == Comparand::Holds::reals)) return std::nullopt;
    return ScanSubquery{node.is_negated ? Kind::not_in : Kind::in, node.query, {key}};
}

// Beside GROUP BY, an item is only looked at within its aggregates, because a lookup would be one more key.
ScanSubqueries SubqueryPlanner::find_looked_up() const {
    ScanSubqueries all;
    for (const QueryNames::Scope& scope : names_.scopes()) {
        if (!statement_.catalog.allows_lookups || !may_take_ || scope.select.from.size() != 1) continue;
        const syntax::Table& table = scope.select.from[0];
        const std::optional<TableShape>& shape = names_.source_of(table).shape;
        const auto stored = shape ? statement_.catalog.stream_or_table(shape->name) : std::nullopt;
        if (!shape || !stored || stored->is_small || is_window_source(*shape)) continue;
        const auto take = [&](const syntax::Expr& part) {
            std::optional<ScanSubquery> found = part.query != nullptr ? looked_up(part) : std::nullopt;
            if (!found || !std::ranges::all_of(found->keys, [&](ScanNode key) { return is_own(key, table); }))
                return true;
            found->name = concat("subquery ", all.size() + 1);
            all.emplace(&part, std::move(*found));
            return false;
        };
        const auto take_in_item = [&](const syntax::Expr& part) {
            if (!scope.select.group_by.empty() && !statement_.is_unstable_call(part)) return true;
            walk(part, take);
            return false;
        };
        if (scope.select.where != nullptr) walk(*scope.select.where, take);
        for (const syntax::Item& item : scope.select.items)
            if (item.value != nullptr) walk(*item.value, take_in_item);
    }
    return all;
}

std::string SubqueryPlanner::statement_of(const syntax::Query& query, std::vector<Edit>& edits) const {
    const auto taken = std::ranges::find(taken_, &query, &Taken::query);
    if (taken != taken_.end() && taken->kind == Taken::Kind::set)
        return concat("SELECT value FROM ", quoted_name(taken->name));
    const std::string with = names_.commons_around(query).empty()
                                 ? ""
                                 : text_of({statement_.root.span.first, statement_.root.selects[0]->span.first}, edits);
    return concat(with, " SELECT * FROM (", text_of(query.span, edits), ")");
}

std::optional<std::string> SubqueryPlanner::take_set(const syntax::Query& query) {
    const Taken* taken = take_operand(Taken::Kind::set, query);
    return taken == nullptr ? std::nullopt : std::optional(taken->name);
}

std::string SubqueryPlanner::name_around(std::size_t token) const {
    const Taken* innermost = nullptr;
    for (const Taken& taken : taken_)
        if (taken.kind != Taken::Kind::joined && is_within(token, taken.query->span) &&
            (innermost == nullptr || taken.query->span.first > innermost->query->span.first))
            innermost = &taken;
    return innermost == nullptr ? "" : innermost->name;
}

bool SubqueryPlanner::is_own(ScanNode value, const syntax::Table& table) const {
    return names_.table_of(*value) == &table &&
           !contains(*value, [this](const syntax::Expr& part) { return statement_.is_unstable_call(part); });
}

// Returns what the conditions say about the partners of a row.
std::vector<SubqueryPlanner::Hint> SubqueryPlanner::hints_of(const syntax::Table& table,
                                                             const std::vector<ScanNode>& tests) const {
    const auto is_known_before = [&](ScanNode value) {
        return contains(*value, [](const syntax::Expr& part) { return part.kind == syntax::Kind::column; }) &&
               !contains(*value, [&](const syntax::Expr& part) {
                   if (part.kind != syntax::Kind::column)
                       return part.query != nullptr || part.kind == syntax::Kind::row ||
                              statement_.is_unstable_call(part);
                   const QueryNames::Column* column = names_.column_of(part);
                   return column == nullptr || column->table->span.first >= table.span.first;
               });
    };
    constexpr unsigned all_orders = 7, unequal = all_orders ^ PushedScan::Condition::equal;
    std::vector<Hint> hints;
    const auto add = [&](Hint hint) {
        if (!is_own(hint.own, table)) {
            std::swap(hint.own, hint.other);
            hint.orders = mirrored(hint.orders);
        }
        if (hint.orders != unequal && hints.size() < join_hints_max && is_own(hint.own, table) &&
            is_known_before(hint.other))
            hints.push_back(hint);
    };
    for (const ScanNode test : tests) {
        const ScanNode negated = negated_unless_null(statement_.tree, test);
        const ScanNode comparison = negated != nullptr ? negated : test;
        const std::vector<ScanNode> sides = operands_of(comparison);
        const unsigned orders = comparison->kind == syntax::Kind::binary ? orders_of(comparison->op) : 0;
        if (orders != 0 && negated == nullptr) add({test, sides[0], sides[1], orders});
        if (orders != 0 && orders != unequal && negated != nullptr)
            add({test, sides[0], sides[1], all_orders ^ orders, true});
        if (test->kind != syntax::Kind::between || test->is_negated) continue;
        add({test, sides[0], sides[1], orders_of(syntax::Op::greater_equal)});
        add({test, sides[0], sides[2], orders_of(syntax::Op::less_equal)});
    }
    // The subquery evaluates the first branch too.
    std::erase_if(hints, [&](const Hint& hint) {
        return hint.lets_nulls_pass && !is_own(scan_node(scan_node(hint.test->args[0])->args[0]), table);
    });
    return hints;
}

bool SubqueryPlanner::is_large_stream(const syntax::Table& table) const {
    const std::optional<TableShape>& shape = names_.source_of(table).shape;
    const auto stream = shape ? statement_.catalog.stream(shape->name) : std::nullopt;
    return stream && !stream->is_small;
}

// Of a stored table. A stream has a hash table of its own.
bool SubqueryPlanner::is_worth_hashing(const syntax::Table& table) const {
    const std::optional<TableShape>& shape = names_.source_of(table).shape;
    return shape && !statement_.catalog.stream(shape->name) &&
           statement_.catalog.stored_rows(shape->name).value_or(0) >= hashed_rows_min;
}

// SQLite 3.40 expects only a few rows of a SELECT that reads groups and stays apart, as one with window functions does.
// It then indexes neither side of a join. Recurses through subqueries.
bool SubqueryPlanner::seems_tiny(const syntax::Table& table, bool is_read_apart, std::size_t depth) const {
    const QueryNames::Source& source = names_.source_of(table);
    if (source.query == nullptr || source.query->selects.size() > 1 || depth > affinity_depth_max) return false;
    const syntax::Select& select = *source.query->selects[0];
    const auto has_window = [](ScanNode part) { return contains(*part, &syntax::Expr::over); };
    is_read_apart = is_read_apart || std::ranges::any_of(parts_of(select), has_window);
    if (!select.group_by.empty()) return is_read_apart;
    is_read_apart = is_read_apart || select.is_distinct || source.query->limit != nullptr ||
                    (source.common != nullptr && names_.uses_of(*source.common) > 1);
    return std::ranges::any_of(tables_of(select.from), [&](const syntax::Table* inner) {
        return seems_tiny(*inner, is_read_apart, depth + 2 * select.from.size());
    });
}

// Whether SQLite can make an index of `key` to find the rows in which it equals `sought`.
bool SubqueryPlanner::can_index(ScanNode key, ScanNode sought) const {
    const QueryNames::Column *column = names_.column_of(*key), *other = names_.column_of(*sought);
    if (column == nullptr || affinity_of(*column) != Affinity()) return column != nullptr;
    // A computed column must stay one, and the comparison must not convert it.
    const syntax::Query& query = *names_.source_of(*column->table).query;
    const QueryNames::Scope& scope = *names_.scope_of(*query.selects[0]);
    const auto output = names_.output_of(scope.select, names_.place_of(*column));
    const bool is_flattened = scope.select.group_by.empty() && !scope.select.is_distinct && query.limit == nullptr &&
                              output && output->column == nullptr;
    return !is_flattened && (other == nullptr || affinity_of(*other) == Affinity());
}

// Returns the equalities that join the table to earlier ones, if SQLite would compare all pairs of rows for them. USING
// needs no hints.
std::optional<std::vector<SubqueryPlanner::Hint>> SubqueryPlanner::unindexed_keys(const ScannedSelect& select,
                                                                                  const syntax::Table& table) const {
    const std::vector<syntax::Table>& tables = select.select.from;
    const PushdownCatalog& catalog = statement_.catalog;
    // The scan of a stream may look the table up, which is faster still (lookups.h).
    if (catalog.allows_lookups &&
        std::ranges::any_of(tables, [this](const auto& one) { return is_large_stream(one); }) &&
        std::ranges::any_of(select.nodes, [this](ScanNode node) {
            return node->over == nullptr && statement_.is_unstable_call(*node);
        }))
        return std::nullopt;
    const bool is_left = table.join == syntax::Join::left;
    const bool has_tiny = std::ranges::any_of(tables, [this](const auto& one) { return seems_tiny(one); });
    const auto is_subquery = [this](const syntax::Table& one) { return names_.source_of(one).query != nullptr; };
    if (!table.using_columns.empty() || table.is_natural)
        return has_tiny && is_subquery(table) && (is_left || is_subquery(tables[0]))
                   ? std::optional(std::vector<Hint>())
                   : std::nullopt;
    const std::vector<ScanNode> tests = PushedStatement::restricting(select, table);
    std::vector<Hint> keys = hints_of(table, tests);
    std::erase_if(keys,
                  [](const Hint& key) { return key.orders != PushedScan::Condition::equal || key.lets_nulls_pass; });
    const auto finds_rows = [&](ScanNode key, ScanNode sought) {
        const syntax::Table* owner = names_.table_of(*key);
        return owner != nullptr &&
               (is_large_stream(*owner) || (can_index(key, sought) && !(has_tiny && is_subquery(*owner))));
    };
    for (const Hint& key : keys)
        if (finds_rows(key.own, key.other) || (!is_left && finds_rows(key.other, key.own))) return std::nullopt;
    // A hint is computed before the other conditions of a LEFT JOIN, which may guard a cast against its warning.
    const bool may_be_guarded = is_left && std::ranges::any_of(tests, [&](ScanNode test) {
                                    const syntax::Table* read = names_.table_of(*test);
                                    return read != nullptr && read != &table;
                                });
    ValueRisks risks(names_);
    std::erase_if(keys, [&](const Hint& key) {
        return risks.is_risky(*key.own) || risks.is_risky(*key.other) ||
               (may_be_guarded && names_.column_of(*key.other) == nullptr);
    });
    return keys.empty() ? std::nullopt : std::optional(std::move(keys));
}

// Says whether USING treats a computed column as it does a stored one without a type. Only text would convert one.
bool SubqueryPlanner::can_share(const ScannedSelect& select, const QueryNames::Column& column) const {
    const std::vector<syntax::Table>& tables = select.select.from;
    const auto shares = [&](const syntax::Table& table) { return find_named(table.using_columns, column.name); };
    if (std::ranges::any_of(tables, &syntax::Table::is_natural)) return false;
    if (std::ranges::none_of(tables, shares)) return true;
    for (const syntax::Table& table : tables) {
        if (shares(table) && table.join != syntax::Join::full && tables.size() > 2) return false;
        const QueryNames::Column* same = names_.source_of(table).scope->from.find(column.name, &table);
        const std::optional<Affinity> affinity = same != nullptr ? affinity_of(*same) : Affinity();
        if (!affinity || affinity->kind == Affinity::Kind::cast ||
            (affinity != Affinity() && !types::has_word("INTEGER REAL TIMESTAMP BOOLEAN", affinity->type)))
            return false;
    }
    return true;
}

bool SubqueryPlanner::is_of_root(const syntax::CommonTable* common) const {
    return !names_.is_recursive(*common) &&
           find_named(statement_.root.with, common->name, &syntax::CommonTable::name) == common;
}

bool SubqueryPlanner::can_read_apart(const syntax::Query& query) const {
    return may_take_ && std::ranges::all_of(names_.commons_around(query),
                                            [this](const syntax::CommonTable* common) { return is_of_root(common); });
}

bool SubqueryPlanner::can_run_apart(const syntax::Table& table) const {
    const QueryNames::Source& source = names_.source_of(table);
    if (std::ranges::count(taken_, &table, &Taken::table) > 0) return false;
    if (source.query == nullptr) return may_take_ && source.shape;
    if (!can_take(*source.query)) return false;
    return source.common != nullptr ? is_of_root(source.common) : can_read_apart(*source.query);
}

// Adds the columns of the table that are not stored ones to `computed`, unless it returns false.
bool SubqueryPlanner::can_join(const ScannedSelect& select, const syntax::Table& table, Affinities& computed) const {
    const QueryNames::Source& source = names_.source_of(table);
    const FromColumns& from = source.scope->from;
    if (source.scope->may_have_other_columns || !can_run_apart(table)) return false;
    Affinities own;
    for (const QueryNames::Column& column : from.columns) {
        if (column.table != &table) continue;
        const std::optional<Affinity> affinity = affinity_of(column);
        if (!affinity || column.is_hidden || from.find(column.name, &table) != &column) return false;
        if (affinity->kind == Affinity::Kind::stored) continue;
        const bool may_be_meant = std::ranges::any_of(names_.references(), [&column](const auto& entry) {
            return entry.second.scope == nullptr && same_word(entry.first->path.back().text, column.name);
        });
        if (may_be_meant || !can_share(select, column)) return false;
        own.emplace(&column, *affinity);
    }
    // The stars of a subquery will be written out.
    const auto cannot_be_named = [](const syntax::Table* other) {
        return other->qualifier().empty() || other->form == syntax::Table::Form::function;
    };
    const auto has_twin = [&from](const QueryNames::Column& column) {
        return from.find(column.name, column.table) != &column;
    };
    for (const syntax::Item& item : select.select.items)
        if (item.value == nullptr && !own.empty() && &select.query != &statement_.root &&
            (std::ranges::any_of(from.tables, cannot_be_named) || std::ranges::any_of(from.columns, has_twin) ||
             (select.shares_names && !item.table.empty())))
            return false;
    computed.merge(own);
    return true;
}

// Makes each use of these columns compare as it did in the subquery.
void SubqueryPlanner::give_affinities(const ScannedSelect& select, const Affinities& computed) {
    const syntax::Tree& tree = statement_.tree;
    const FromColumns& from = names_.scope_of(select.select)->from;
    const auto is_shared = [&select](const std::string& name) {
        return std::ranges::any_of(
            select.select.from, [&name](const syntax::Table& table) { return find_named(table.using_columns, name); });
    };
    for (const auto& entry : names_.references()) {
        const std::vector<const QueryNames::Column*>& columns = entry.second.columns;
        const auto found = std::ranges::find_if(columns, [&](const auto* column) { return computed.contains(column); });
        // Without USING, only ORDER BY can have a name of several tables. It means the first result with that name.
        if (found == columns.end() || (columns.size() > 1 && !is_shared(columns[0]->name))) continue;
        const std::string text = computed.at(*found).given_to(std::string(tree.text(entry.first->span)));
        const syntax::Item* whole = nullptr;
        for (const syntax::Select& each : tree.selects)
            for (const syntax::Item& item : each.items)
                if (scan_node(item.value) == entry.first && !item.alias) whole = &item;
        if (whole != nullptr)
            item_edits_.push_back(replacing(tree, whole->span, concat(text, " AS ", quoted_name(columns[0]->name))));
        else
            edits_.push_back(replacing(tree, entry.first->span, text));
    }
    for (const syntax::Item& item : select.select.items) {
        if (item.value != nullptr || computed.empty() || &select.query == &statement_.root) continue;
        std::string list;
        for (const QueryNames::Column& column : from.starred(item)) {
            const bool is_bare = is_shared(column.name);
            const std::string name =
                (is_bare ? "" : quoted_name(column.table->qualifier()) + ".") + quoted_name(column.name);
            const auto found = std::ranges::find_if(computed, [&](const auto& entry) {
                return same_word(entry.first->name, column.name) && (is_bare || entry.first->table == column.table);
            });
            append_all(list, list.empty() ? "" : ", ", found == computed.end() ? name : found->second.given_to(name),
                       " AS ", quoted_name(column.name));
        }
        item_edits_.push_back(replacing(tree, item.span, list));
    }
}

void SubqueryPlanner::take_joined() {
    for (const QueryNames::Scope& scope : names_.scopes()) {
        const std::optional<ScannedSelect> select = ScannedSelect::of(scope.query, scope.select);
        if (!select) continue;
        Affinities computed;
        for (const syntax::Table& table : scope.select.from) {
            if (names_.source_of(table).query == nullptr && !is_worth_hashing(table)) continue;
            std::optional<std::vector<Hint>> hints = hints_of(table, conjuncts(table.on));
            const bool is_slow = std::ranges::any_of(*hints, &Hint::lets_nulls_pass) ||
                                 (keeps_right_rows(table) && (!hints->empty() || select->shares_names));
            if (!is_slow) hints = unindexed_keys(*select, table);
            if (!hints || !can_join(*select, table, computed)) continue;
            // SQLite moves these into the subquery where it can.
            std::vector<ScanNode> conditions = PushedStatement::restricting(*select, table);
            std::erase_if(conditions, [&](ScanNode test) { return !is_own(test, table); });
            taken_.push_back({Taken::Kind::joined, names_.source_of(table).query,
                              concat(pushed_prefix, "subquery ", taken_.size()), "", &table, std::move(*hints),
                              std::move(conditions)});
        }
        if (!computed.empty()) give_affinities(*select, computed);
    }
}

std::string SubqueryPlanner::text_of(TokenSpan span, std::vector<Edit>& edits) const {
    return apply_edits(statement_.sql, statement_.tree.begin(span), statement_.tree.end(span), edits).sql;
}

// Returns the items that give the table's columns. One that nothing reads is NULL, so that it cannot fail or warn.
std::string SubqueryPlanner::read_columns(const syntax::Table& table) const {
    const QueryNames::Scope& scope = *names_.source_of(table).scope;
    const auto is_star_of_it = [&](const syntax::Item& item) {
        return item.value == nullptr && (item.table.empty() || same_word(item.table.back().text, table.qualifier()));
    };
    if (std::ranges::any_of(scope.select.items, is_star_of_it) ||
        std::ranges::any_of(scope.select.from, &syntax::Table::is_natural))
        return "*";
    std::vector<std::string> items;
    for (const QueryNames::Column& column : scope.from.columns) {
        if (column.table != &table) continue;
        const auto may_read = [&column](const auto& entry) {
            return entry.second.scope == nullptr ? same_word(entry.first->path.back().text, column.name)
                                                 : std::ranges::count(entry.second.columns, &column) > 0;
        };
        const auto shares = [&column](const syntax::Table& one) { return find_named(one.using_columns, column.name); };
        const bool is_read =
            std::ranges::any_of(names_.references(), may_read) || std::ranges::any_of(scope.select.from, shares);
        items.push_back(concat(is_read ? "" : "NULL AS ", quoted_name(column.name)));
    }
    return join_with(items, ", ");
}

PushedSubquery SubqueryPlanner::joined_subquery(const Taken& taken, std::vector<Edit>& edits) const {
    const syntax::Tree& tree = statement_.tree;
    const syntax::Table& table = *taken.table;
    PushedSubquery out{taken.name};
    if (taken.query != nullptr && (table.query == nullptr || !names_.commons_around(*taken.query).empty()))
        out.sql = text_of({statement_.root.span.first, statement_.root.selects[0]->span.first}, edits) + " ";
    out.sql += "SELECT " + read_columns(table);
    for (const Hint& hint : taken.hints) {
        const std::string_view own = tree.text(hint.own->span);
        if (hint.lets_nulls_pass)
            append_all(out.sql, ", iif(", tree.text(hint.test->args[0]->span), ", x'', ", own, ")");
        else
            append_all(out.sql, ", ", own);
        append_all(out.sql, " AS ", quoted_name(concat(taken.name, " hint ", out.hints.size())));
        out.hints.push_back(hint.orders);
    }
    append_all(out.sql, " FROM ",
               table.query == nullptr ? quoted_name(table.name) : concat("(", text_of(table.query->span, edits), ")"),
               table.alias ? " AS " + quoted_name(*table.alias) : "");
    for (const ScanNode test : taken.conditions)
        append_all(out.sql, test == taken.conditions[0] ? " WHERE (" : " AND (", tree.text(test->span), ")");
    return out;
}

std::vector<PushedSubquery> SubqueryPlanner::finish(std::vector<Edit>& edits) {
    const syntax::Tree& tree = statement_.tree;
    edits.insert(edits.end(), edits_.begin(), edits_.end());
    // What a scan adds behind a comparison is no part of its last operand.
    std::vector<Edit> hinted, replaced = edits;
    std::erase_if(replaced, [](const Edit& edit) { return edit.order != Edit::Order::opens; });
    for (const Taken& taken : taken_) {
        if (taken.table == nullptr) {
            edits.push_back(replacing(tree, {taken.query->span.first - 1, taken.query->span.last + 1}, taken.reading));
            continue;
        }
        const bool needs_alias = !taken.table->alias && taken.table->query == nullptr;
        edits.push_back(
            replacing(tree, taken.table->span,
                      quoted_name(taken.name) + (needs_alias ? " AS " + quoted_name(taken.table->name) : "")));
        for (std::size_t i = 0; i < taken.hints.size(); ++i) {
            const Hint& hint = taken.hints[i];
            const std::size_t begin = tree.begin(hint.test->span), end = tree.end(hint.test->span);
            const std::string match = concat(") AND ", quoted_name(concat(taken.name, " hint ", i)), " MATCH (",
                                             text_of(hint.other->span, replaced), ")");
            hinted.insert(hinted.end(),
                          {{Edit::Order::closes, begin, begin, "("}, {Edit::Order::closes, end, end, match}});
        }
    }
    edits.insert(edits.end(), hinted.begin(), hinted.end());
    edits.insert(edits.end(), item_edits_.begin(), item_edits_.end());
    keep_names(tree, edits);
    std::erase_if(edits, [this](const Edit& edit) {
        return edit.order == Edit::Order::names && std::ranges::count(item_edits_, edit.from, &Edit::to) > 0;
    });
    std::ranges::stable_sort(taken_, {}, [this](const Taken& taken) {
        return taken.query == nullptr ? 0 : names_.rank_of(*taken.query) + 1;
    });
    std::vector<PushedSubquery> all;
    for (const Taken& taken : taken_) {
        if (taken.kind == Taken::Kind::joined) {
            all.push_back(joined_subquery(taken, edits));
            continue;
        }
        const std::string text = text_of(taken.query->span, edits), rows = quoted_name(taken.name + " rows");
        all.push_back({taken.name, taken.kind == Taken::Kind::value
                                       ? concat("SELECT (", text, ") AS value")
                                       : concat("WITH ", rows, "(value) AS (", text, ") SELECT * FROM ", rows)});
    }
    return all;
}

}  // namespace weir::sql
