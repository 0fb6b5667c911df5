#include "pushdown/detail/merged_subqueries.h"

#include "base/check.h"
#include "base/text.h"
#include "binder/draws.h"
#include "binder/tokens.h"
#include "pushdown/detail/any_order.h"
#include "pushdown/detail/grouped_subqueries.h"
#include "pushdown/detail/pushed_statement.h"
#include "pushdown/detail/value_risks.h"
#include "syntax/parser.h"
#include "types/functions.h"

#include <algorithm>
#include <set>
#include <utility>

namespace weir::sql {
namespace {

constexpr std::size_t merge_steps_max = 32;  // each parses the statement again
constexpr std::size_t merged_uses_max = 4;   // uses of one WITH table; each use scans the stream

using MergedScope = QueryNames::Scope;
using MergedColumn = QueryNames::Column;

bool has_node(const syntax::Select& select, const std::function<bool(const syntax::Expr&)>& test) {
    return std::ranges::any_of(parts_of(select), [&test](ScanNode part) { return contains(*part, test); });
}

bool aggregates_rows(const syntax::Expr& part) {
    const types::Function* function =
        part.kind == syntax::Kind::call ? types::find_function(part.text, part.args.size()) : nullptr;
    return function != nullptr && function->kind == types::Kind::aggregate && part.over == nullptr;
}

bool makes_groups(const syntax::Select& select) {
    return !select.group_by.empty() || select.having != nullptr || has_node(select, aggregates_rows);
}

// Whether the SELECT passes on the rows of its FROM one by one, without groups or window functions.
bool passes_rows_on(const syntax::Select& select) {
    return !select.from.empty() && !makes_groups(select) && !has_node(select, &syntax::Expr::over);
}

// Returns the FROM entries that refer to `common`, including those in queries that are never read.
std::vector<const syntax::Table*> tables_naming(const syntax::Tree& tree, const syntax::CommonTable& common) {
    std::vector<const syntax::Table*> found;
    for (const syntax::Select& select : tree.selects)
        for (const syntax::Table* table : tables_of(select.from))
            if (table->form == syntax::Table::Form::name && common_table_of(tree, *table) == &common)
                found.push_back(table);
    return found;
}

Edit without_definition(const syntax::Tree& tree, const syntax::CommonTable& common) {
    const auto owner = std::ranges::find_if(tree.queries, [&common](const syntax::Query& query) {
        return std::ranges::count(query.with, common.query, &syntax::CommonTable::query) > 0;
    });
    CHECK(owner != tree.queries.end());
    const std::size_t end = common.query->span.last + 1;
    if (owner->with.size() == 1) return replacing(tree, {owner->span.first, end}, "");
    return replacing(
        tree, &common == owner->with.data() ? TokenSpan{common.token, end + 1} : TokenSpan{common.token - 1, end}, "");
}

// Whether each table name in `query` would still mean the same table if `query` were moved to `place`.
bool can_move(const syntax::Tree& tree, const syntax::Query& query, const syntax::Table& place) {
    for (const syntax::Select& select : tree.selects) {
        for (const syntax::Table* table : tables_of(select.from)) {
            if (table->form != syntax::Table::Form::name || !is_within(table->span.first, query.span)) continue;
            const syntax::CommonTable* common = common_table_of(tree, *table);
            if (common != nullptr && is_within(common->token, query.span)) continue;
            if (common_table_of(tree, {.span = place.span, .name = table->name}) != common) return false;
        }
    }
    return true;
}

// Recurses through subqueries.
bool leads_to_stream(const PushedStatement& statement, const syntax::Table& table,
                     std::set<const syntax::Query*>& met) {
    const QueryNames::Source& source = statement.names.source_of(table);
    if (source.shape) {
        const std::optional<PushdownCatalog::Stream> stream = statement.catalog.stream(source.shape->name);
        return stream && !stream->is_small;
    }
    if (source.query == nullptr || !met.insert(source.query).second) return false;
    for (const syntax::Select* select : source.query->selects)
        for (const syntax::Table* inner : tables_of(select->from))
            if (passes_rows_on(*select) && leads_to_stream(statement, *inner, met)) return true;
    return false;
}

// Merges one subquery of a FROM into the SELECT that reads it (the reader). plan() and the check functions return the
// reason why that is not possible, or an empty string if it is.
class SubqueryMerger {
  public:
    SubqueryMerger(const PushedStatement& statement, const ScannedSelect& reader, const syntax::Table& table)
        : statement_(statement),
          tree_(statement.tree),
          names_(statement.names),
          reader_(reader),
          table_(table),
          source_(names_.source_of(table)),
          query_(*source_.query),
          select_(*query_.selects[0]),
          outer_(*source_.scope),
          inner_(*names_.scope_of(select_)) {}

    std::string_view plan() {
        if (const std::string_view why = check_clauses(); !why.empty()) return why;
        if (!query_.with.empty())
            return take_last_common() ? "" : "its own WITH has a table that must be computed once";
        if (!has_plain_names(reader_, outer_) || !has_plain_names(*ScannedSelect::of(query_, select_), inner_))
            return "a name is ambiguous, or a subquery reads the columns around it";
        if (reads_ungrouped_column()) return "a column is outside of the aggregates, and there is no GROUP BY";
        if (const std::string_view why = check_risks(); !why.empty()) return why;
        choose_aliases();
        if (!replace_inner_names() || !replace_outer_names()) {
            return is_optional() ? "LEFT JOIN reads a column that it computes, or a name is ambiguous"
                                 : "a name is ambiguous, or one of its columns is a subquery";
        }
        move_clauses();
        return {};
    }

    bool merges() const { return query_.with.empty(); }  // false: this step only inlines or drops a WITH table
    std::string sql() {
        keep_names(tree_, edits_);
        return apply_edits(statement_.sql, 0, statement_.sql.size(), edits_).sql;
    }

  private:
    bool is_optional() const { return table_.join == syntax::Join::left; }
    bool is_join() const { return reader_.select.from.size() > 1 || select_.from.size() > 1; }
    bool is_shared() const { return source_.common != nullptr && names_.uses_of(*source_.common) > 1; }
    std::string text_of(TokenSpan span, std::vector<Edit> edits) const {
        return apply_edits(statement_.sql, tree_.begin(span), tree_.end(span), edits).sql;
    }

    std::string_view check_clauses() const {
        if (query_.selects.size() > 1) return "it has UNION, INTERSECT or EXCEPT";
        if (select_.is_distinct || query_.limit != nullptr) return "it has DISTINCT or LIMIT";
        if (!query_.order_by.empty() && !ignores_order(tree_, names_, reader_))
            return "it has ORDER BY, and the result may depend on that order";
        if (source_.common != nullptr && source_.common->is_materialized.value_or(false)) return "it is MATERIALIZED";
        if (is_shared() && (select_.from.size() > 1 || names_.uses_of(*source_.common) > merged_uses_max))
            return "it is read several times";
        const std::optional<ScannedSelect> scanned = ScannedSelect::of(query_, select_);
        if (!scanned) return select_.from.empty() ? "it has no FROM" : "of a join in parentheses";
        if (scanned->has_right_join || reader_.has_right_join) return "of a RIGHT or FULL JOIN";
        if (reader_.shares_names || (scanned->shares_names && reader_.select.from.size() > 1))
            return "of a join with USING or NATURAL";
        if (is_optional() && select_.from.size() > 1) return "it has a join, and is on the right of a LEFT JOIN";
        for (const MergedScope* scope : {&outer_, &inner_}) {
            for (const syntax::Table* table : scope->from.tables) {
                const syntax::CommonTable* common = names_.source_of(*table).common;
                if (table->is_natural) return "of a NATURAL JOIN";
                if (table->form == syntax::Table::Form::function) return "of a function in FROM";
                if (common != nullptr && names_.is_recursive(*common)) return "of a recursive WITH";
            }
        }
        // The ORDER BY of a compound finds its items by their text.
        const auto is_number = [](const syntax::Sort& sort) { return sort.value->kind == syntax::Kind::number; };
        if (reader_.is_compound && !std::ranges::all_of(reader_.query.order_by, is_number))
            return "a UNION is sorted by names, and not by positions";
        if (!names_.is_closed(query_) || !can_move(tree_, query_, table_))
            return "one of its names would mean something else";
        return {};
    }

    // Inlines the last table of the subquery's own WITH where it is read, or drops it if it is unused. Returns false if
    // neither is possible. dbt models are chains of such tables.
    bool take_last_common() {
        const syntax::CommonTable& common = query_.with.back();
        const std::vector<const syntax::Table*> uses = tables_naming(tree_, common);
        edits_.push_back(without_definition(tree_, common));
        if (uses.empty()) return true;
        const syntax::Table& use = *uses[0];
        const bool is_behind_in = tree_.tokens[use.span.first - 1].is_word("in");
        if (uses.size() > 1 || is_behind_in || !common.columns.empty() || common.is_materialized.value_or(false) ||
            is_within(use.span.first, common.query->span) || !can_move(tree_, *common.query, use))
            return false;
        edits_.push_back(replacing(
            tree_, use.span,
            concat("(", tree_.text(common.query->span), ")", use.alias ? "" : " AS " + quoted_name(use.name))));
        return true;
    }

    // Whether each name in the SELECT means exactly one of its columns or items, and no subquery in it is correlated.
    // One that reads groups may be, because it has no table that could capture a name.
    bool has_plain_names(const ScannedSelect& select, const MergedScope& scope) const {
        if (scope.may_have_other_columns) return false;
        // SQLite renames a subquery's column if its name is repeated, or is true or false.
        for (const MergedColumn& column : scope.from.columns)
            if (scope.from.find(column.name, column.table) != &column || same_word(column.name, "true") ||
                same_word(column.name, "false"))
                return false;
        return std::ranges::all_of(select.nodes, [&](ScanNode node) {
            if (node->query != nullptr && reads_groups(*node->query)) return reads_only_its_scope(*node->query, scope);
            if (node->query != nullptr) return names_.is_closed(*node->query);
            const auto found = names_.references().find(node);
            if (found == names_.references().end()) return true;
            const std::vector<const MergedColumn*>& columns = found->second.columns;
            // A name that tables share by USING means the column of the first.
            for (std::size_t i = 1; i < columns.size(); ++i)
                if (!find_named(columns[i]->table->using_columns, columns[i]->name)) return false;
            return found->second.scope == &scope;
        });
    }

    bool reads_only_its_scope(const syntax::Query& query, const MergedScope& scope) const {
        return std::ranges::all_of(names_.references(), [&](const auto& entry) {
            const MergedScope* meant = entry.second.scope;
            return !is_within(entry.first->span.first, query.span) || meant == &scope ||
                   (meant != nullptr && is_within(meant->select.span.first, query.span));
        });
    }

    // Whether the reader aggregates without GROUP BY and also reads a column outside its aggregates. It returns a row
    // even for empty input, and whether an expression is NULL in that row depends on the plan.
    bool reads_ungrouped_column() const {
        const syntax::Select& reader = reader_.select;
        if (!reader.group_by.empty() || !makes_groups(reader)) return false;
        bool reads = false;
        const auto look = [&](const syntax::Expr& part) {
            reads = reads || (part.kind == syntax::Kind::column && names_.column_of(part) != nullptr);
            return !aggregates_rows(part);
        };
        for (const syntax::Item& item : reader.items) {
            if (item.value == nullptr) return true;
            walk(*item.value, look);
        }
        if (reader.having != nullptr) walk(*reader.having, look);
        return reads;
    }

    // ---- Errors

    // Whether `test` reads no column except the event time. A scan skips files by such a condition, whether the
    // subquery is merged or not.
    bool reads_only_event_time(ScanNode test) const {
        return !contains(*test, [this](const syntax::Expr& part) {
            if (part.kind != syntax::Kind::column) return part.query != nullptr;
            const MergedColumn* column = names_.column_of(part);
            for (std::size_t depth = 0; column != nullptr && names_.source_of(*column->table).query != nullptr;
                 ++depth) {
                if (depth == syntax::nesting_max) return true;  // a WITH that reads itself
                const syntax::Query& query = *names_.source_of(*column->table).query;
                const auto output = names_.output_of(*query.selects[0], names_.place_of(*column));
                column = output && query.selects.size() == 1 ? output->column : nullptr;
            }
            if (column == nullptr) return true;
            const std::optional<TableShape>& shape = names_.source_of(*column->table).shape;
            return !shape || shape->event_time != column->name;
        });
    }

    std::string_view check_risks() const {
        ValueRisks risks(names_);
        const auto is_risky = [&risks](ScanNode value) { return value != nullptr && risks.is_risky(*value); };
        const auto has_risky_condition = [&](const syntax::Select& select) {
            return is_risky(select.where) || std::ranges::any_of(select.from, is_risky, &syntax::Table::on);
        };
        const bool groups = makes_groups(reader_.select);
        const bool is_result = &reader_.query == &statement_.root;
        // If this is false, a scan may skip rows that cannot be within a LIMIT, or that have no join partner.
        const bool reads_all_rows = groups || (is_result && reader_.limit == nullptr);
        constexpr std::string_view of_condition = "a condition can fail, and the scan would skip some of its rows";
        if ((is_join() || !reads_all_rows || is_shared()) &&
            (has_risky_condition(select_) || has_risky_condition(reader_.select)))
            return of_condition;
        bool is_behind_risk = is_risky(select_.where);
        for (const ScanNode test : conjuncts(reader_.select.where)) {
            if (is_behind_risk && !is_risky(test) && !reads_only_event_time(test)) return of_condition;
            is_behind_risk = is_behind_risk || is_risky(test);
        }
        // A merged join that fails after it has returned a row cannot be retried without the merge.
        const bool can_repeat = !is_join() || (groups && runs_before_first_row(statement_, outer_));
        // SQLite computes all columns of a subquery that it materializes, including unused ones.
        const bool is_kept = is_shared() || is_optional();
        // SQLite too computes the items only for the rows that may be within the statement's LIMIT.
        if ((is_kept && std::ranges::any_of(select_.items, is_risky, &syntax::Item::value)) ||
            (((!groups && !is_result) || !can_repeat) && std::ranges::any_of(reader_.nodes, is_risky)))
            return "a column can fail, and the scan would compute it for other rows";
        return {};
    }

    // ---- Names

    void choose_aliases() {
        std::vector<std::string> taken;
        for (const syntax::Table& other : reader_.select.from)
            if (&other != &table_) taken.push_back(other.qualifier());
        for (const syntax::Table& table : select_.from) {
            const std::string wanted = table.qualifier().empty() ? "subquery" : table.qualifier();
            std::string alias = wanted;
            for (int number = 2; find_named(taken, alias); ++number)
                alias = concat(wanted, "_", number);
            if (alias != table.qualifier())
                inner_edits_.push_back({Edit::Order::closes, tree_.end(table.span),
                                        tree_.end({table.span.first, table.end}), " AS " + quoted_name(alias)});
            taken.push_back(aliases_[&table] = alias);
        }
    }

    std::string qualified(const MergedColumn& column) const {
        const auto alias = aliases_.find(column.table);
        return concat(quoted_name(alias != aliases_.end() ? alias->second : column.table->qualifier()), ".",
                      quoted_name(column.name));
    }

    // Returns the SQL that replaces a reference to `item`. A constant is wrapped in coalesce(), because GROUP BY would
    // read a number as a position, and IS would read TRUE as the test IS TRUE.
    std::string in_place_of_name(const syntax::Expr& item, const std::vector<Edit>& edits) const {
        const syntax::Expr& value = item.bare();
        std::string text = text_of(value.span, edits);
        if (names_.references().contains(&value)) return text;
        const bool reads_row =
            contains(value, [this](const syntax::Expr& part) { return names_.references().contains(&part); });
        const bool is_plain = reads_row || value.kind == syntax::Kind::string || value.kind == syntax::Kind::cast;
        return is_plain ? concat("(", text, ")") : concat("coalesce(", text, ", NULL)");
    }

    // The references to columns and items in a SELECT's own clauses.
    std::vector<std::pair<ScanNode, const MergedColumn*>> references_in(const MergedScope& scope) const {
        std::vector<std::pair<ScanNode, const MergedColumn*>> found;
        for (const auto& [name, reference] : names_.references())
            if (reference.scope == &scope)
                found.emplace_back(name, reference.columns.empty() ? nullptr : reference.columns[0]);
        return found;
    }

    bool replace_inner_names() {
        for (const auto& [name, column] : references_in(inner_))
            if (column != nullptr) inner_edits_.push_back(replacing(tree_, name->span, qualified(*column)));
        for (const auto& [name, column] : references_in(inner_)) {
            if (column != nullptr) continue;
            const syntax::Expr& item = *select_.aliased(*name)->value;
            if (contains(item, &syntax::Expr::query)) return false;
            inner_edits_.push_back(replacing(tree_, name->span, in_place_of_name(item, inner_edits_)));
        }
        return true;
    }

    // Returns the SQL by which the reader reads `column` after the merge, or nullopt if the column's expression cannot
    // be moved or its table has no unique name.
    std::optional<std::string> reading_of(const MergedColumn& column) const {
        if (column.table != &table_) {
            const auto namesakes = std::ranges::count_if(reader_.select.from, [&column](const syntax::Table& table) {
                return same_word(table.qualifier(), column.table->qualifier());
            });
            return column.table->qualifier().empty() || namesakes > 1 ? std::nullopt : std::optional(qualified(column));
        }
        const std::optional<QueryNames::Output> output = names_.output_of(select_, names_.place_of(column));
        if (!output) return std::nullopt;
        if (output->column != nullptr) return qualified(*output->column);
        // In a LEFT JOIN, a computed column must be NULL for an unmatched row. Its inlined expression might not be.
        if (is_optional() || contains(*output->value, &syntax::Expr::query)) return std::nullopt;
        return in_place_of_name(*output->value, inner_edits_);
    }

    // SQLite names a subquery's column as its item spells it. Recurses once for each * on the way.
    std::string spelling_of(const MergedColumn& column) const {
        const QueryNames::Source& source = names_.source_of(*column.table);
        if (source.query == nullptr || (source.common != nullptr && !source.common->columns.empty()))
            return column.name;
        const syntax::Select& select = *source.query->selects[0];
        const std::optional<QueryNames::Output> output = names_.output_of(select, names_.place_of(column));
        if (output && output->value == nullptr) return spelling_of(*output->column);
        for (const syntax::Item& item : select.items)
            if (output && scan_node(item.value) == output->value && !item.alias && !output->value->path.empty())
                return output->value->path.back().text;
        return column.name;
    }

    // Whether the reader refers to one of its items by this alias. A new item with the same name could capture that
    // reference, as in ORDER BY.
    bool is_alias(const std::string& name) const {
        return std::ranges::any_of(references_in(outer_), [&name](const auto& reference) {
            return reference.second == nullptr && same_word(reference.first->path.back().text, name);
        });
    }

    bool replace_star(const syntax::Item& item) {
        const std::vector<MergedColumn> starred = outer_.from.starred(item);
        if (std::ranges::count(starred, &table_, &MergedColumn::table) == 0) return true;
        std::vector<std::string> list;
        for (const MergedColumn& each : starred) {
            const MergedColumn& column = *outer_.from.find(each.name, each.table);
            const std::optional<std::string> text = reading_of(column);
            if (!text || is_alias(column.name)) return false;
            list.push_back(concat(*text, " AS ", quoted_name(spelling_of(column))));
        }
        edits_.push_back(replacing(tree_, item.span, join_with(list, ", ")));
        return true;
    }

    bool replace_outer_names() {
        for (const auto& [name, column] : references_in(outer_)) {
            const bool may_be_captured = name->path.size() == 1 && inner_.from.find(name->path[0].text) != nullptr;
            if (column == nullptr || (column->table != &table_ && !may_be_captured)) continue;
            const std::optional<std::string> text = reading_of(*column);
            if (!text) return false;
            edits_.push_back(replacing(tree_, name->span, *text));
            for (const syntax::Item& item : reader_.select.items) {
                if (scan_node(item.value) != name || item.alias) continue;
                if (is_alias(column->name)) return false;
                const bool is_result = &reader_.query == &statement_.root;
                const std::size_t end = tree_.end(item.span);
                edits_.push_back({Edit::Order::names, end, end,
                                  " AS " + quoted_name(is_result ? spelling_of(*column) : name->path.back().text)});
            }
        }
        // A column takes precedence over an alias, unless the name is a whole ORDER BY term. So an alias that a column
        // of the subquery's tables would hide is replaced by its expression.
        for (const auto& [name, column] : references_in(outer_)) {
            if (column != nullptr || inner_.from.find(name->path.back().text) == nullptr ||
                std::ranges::count(reader_.order_by, name) > 0)
                continue;
            const syntax::Expr& item = *reader_.select.aliased(*name)->value;
            if (contains(item, &syntax::Expr::query)) return false;
            edits_.push_back(replacing(tree_, name->span, in_place_of_name(item, edits_)));
        }
        return std::ranges::all_of(reader_.select.items, [this](const syntax::Item& item) {
            return item.value != nullptr || replace_star(item);
        });
    }

    // ---- FROM and WHERE

    void move_clauses() {
        const syntax::Select& reader = reader_.select;
        std::vector<std::string> on, where;
        if (select_.where != nullptr)
            (is_optional() ? on : where).push_back(text_of(select_.where->span, inner_edits_));
        // The reader's ON may read any of the subquery's tables, so it moves to WHERE if there are several.
        if (table_.on != nullptr) (select_.from.size() == 1 ? on : where).push_back(text_of(table_.on->span, edits_));
        if (reader.where != nullptr) where.push_back(text_of(reader.where->span, edits_));
        const auto clause = [](std::string_view word, const std::vector<std::string>& conditions) {
            return conditions.empty() ? std::string() : concat(" ", word, " (", join_with(conditions, ") AND ("), ")");
        };
        const std::string tables = text_of({select_.from[0].span.first, select_.from_end}, inner_edits_);
        edits_.push_back(replacing(tree_, {table_.span.first, table_.on != nullptr ? table_.on->span.last : table_.end},
                                   tables + clause("ON", on)));
        edits_.push_back({Edit::Order::closes_query, tree_.end({reader.span.first, reader.from_end}),
                          tree_.end({reader.span.first, reader.where_end}), clause("WHERE", where)});
        if (source_.common != nullptr && tables_naming(tree_, *source_.common).size() == 1)
            edits_.push_back(without_definition(tree_, *source_.common));
    }

    const PushedStatement& statement_;
    const syntax::Tree& tree_;
    const QueryNames& names_;
    const ScannedSelect& reader_;
    const syntax::Table& table_;
    const QueryNames::Source& source_;
    const syntax::Query& query_;
    const syntax::Select& select_;
    const MergedScope &outer_, &inner_;
    std::map<const syntax::Table*, std::string> aliases_;  // of the subquery's tables
    std::vector<Edit> inner_edits_, edits_;                // of the subquery's text, and of the statement
};

// Returns why no subquery of the statement can be merged, or an empty string if merging may be tried.
std::string_view why_none_merges(const syntax::Tree& tree) {
    if (std::ranges::any_of(tree.exprs, is_chance_call)) return "the query has random values";
    // Merging could change which collation wins: that of a subquery's column ranks below an explicit COLLATE, but above
    // an expression without one.
    const auto is_collate = [](const syntax::Expr& part) { return part.kind == syntax::Kind::collate; };
    for (const syntax::Select& select : tree.selects)
        for (const syntax::Item& item : select.items)
            if (item.value != nullptr && &select != &tree.selects.back() && contains(*item.value, is_collate))
                return "a column of a subquery has a collation";
    return {};
}

struct MergeStep {
    std::string sql;
    bool merges = false;
};

// Takes the outermost subquery first, because its reader decides whether a merge is worth it. nullopt: none is left.
std::optional<MergeStep> next_merge_step(const PushedStatement& statement) {
    const std::string_view of_all = why_none_merges(statement.tree);
    std::vector<std::string> notes;
    for (const MergedScope& scope : statement.names.scopes()) {
        const std::optional<ScannedSelect> reader = ScannedSelect::of(scope.query, scope.select);
        if (!reader) continue;
        const bool groups = makes_groups(scope.select);
        // Scans for window functions handle the subqueries below them (window_scans.h).
        if (!groups && std::ranges::any_of(reader->nodes, &syntax::Expr::over)) continue;
        const bool sorts = groups || scope.select.is_distinct || !reader->order_by.empty();
        if (!works_on_rows(scope) && !reader->is_compound) continue;
        for (const syntax::Table& table : scope.select.from) {
            if (statement.names.source_of(table).query == nullptr || !has_stream_rows(statement, table)) continue;
            SubqueryMerger merger(statement, *reader, table);
            const std::string_view why = of_all.empty() ? merger.plan() : of_all;
            if (why.empty()) return MergeStep{merger.sql(), merger.merges()};
            const std::string name = table.name.empty() ? table.alias.value_or("a subquery") : table.name;
            if (sorts) notes.push_back(concat(name, " is not merged into the query that reads it, because ", why));
        }
    }
    for (const std::string& note : notes)
        statement.catalog.note_slower(note);
    return std::nullopt;
}

}  // namespace

bool has_stream_rows(const PushedStatement& statement, const syntax::Table& table) {
    std::set<const syntax::Query*> met;
    return leads_to_stream(statement, table, met);
}

bool works_on_rows(const QueryNames::Scope& scope) {
    const syntax::Select& select = scope.select;
    return makes_groups(select) || select.is_distinct || select.where != nullptr || select.from.size() > 1 ||
           (!scope.query.order_by.empty() && scope.query.selects.size() == 1);
}

std::optional<std::string> merge_subqueries(const std::string& sql, const PushdownCatalog& catalog) {
    std::optional<std::string> merged;
    MergeStep last{sql};
    for (std::size_t steps = 0; steps <= merge_steps_max; ++steps) {
        const std::string text = std::move(last.sql);
        const auto parsed = syntax::read_query(text, syntax::Grammar::sqlite);
        if (!parsed || is_too_long(parsed.value().tree)) break;
        if (last.merges) merged = text;
        const syntax::Tree& tree = parsed.value().tree;
        if (tree.selects.size() == 1) return merged;
        const QueryNames names(tree, *parsed.value().root, catalog.find);
        std::optional<MergeStep> step = next_merge_step({text, tree, *parsed.value().root, catalog, names});
        if (!step) return merged;
        last = std::move(*step);
    }
    catalog.note_slower("not all subqueries are merged, because the query would become too long");
    return merged;
}

}  // namespace weir::sql
