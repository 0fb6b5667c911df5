// A SELECT that joins a stream groups its events first, so the view's state grows with the groups and not with the
// events. So does a SELECT that compares whole days or hours with the clock.
//
// The keys of those groups are the largest expressions that read only the events. An aggregate of such an expression
// is computed for each group. Each group also has the number of its events, so that the SELECT's own aggregates can
// count it that often (groups.cc).
//
// The clock erases the groups that leave its range, and DELETE finds groups by their keys (sql/group_keys.h). Only a
// condition on the raw time makes a view keep single events.
#include "base/limits.h"
#include "base/semantics_rules.h"
#include "sql/origin.h"
#include "sql/parse/view_aggregates.h"
#include "sql/rows/planner.h"
#include "sql/statement.h"
#include "types/type.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <span>
#include <utility>

namespace weir::sql {
namespace {

// The binder reads these together with what is around them, so no column can stand for one.
bool needs_its_context(const syntax::Expr& expr) {
    using enum syntax::Kind;
    return expr.kind == parentheses || expr.kind == all_of || expr.kind == row || expr.kind == interval ||
           expr.kind == array || expr.kind == at_time_zone ||
           contains(expr, [](const syntax::Expr& part) { return part.kind == collate; });
}

// Whether an outer join can give a row in which this entry is NULL.
bool can_be_missing(const std::vector<syntax::Table>& from, std::size_t entry) {
    using syntax::Join;
    const auto fills_left = [](const syntax::Table& one) { return one.join == Join::right || one.join == Join::full; };
    return from[entry].join == Join::left || from[entry].join == Join::full ||
           std::ranges::any_of(std::span(from).subspan(entry + 1), fills_left);
}

// Returns the parts of a sum's argument that it is proportional to, so that their own sums can take their places.
Exprs factors_of(const syntax::Expr& written) {
    const syntax::Expr& expr = written.bare();
    Exprs below;
    if (expr.is(syntax::Op::multiply)) below = expr.args;
    for (std::size_t i = expr.has_subject ? 2 : 1; expr.kind == syntax::Kind::choice && i <= expr.args.size(); i += 2) {
        const syntax::Expr& result = expr.args[std::min(i, expr.args.size() - 1)]->bare();  // of THEN, or of ELSE
        if (result.kind != syntax::Kind::null && (result.kind != syntax::Kind::number || result.text != "0"))
            below.push_back(&result);
    }
    if (expr.kind == syntax::Kind::choice && below.size() > 1) below.clear();
    Exprs factors{&expr};
    for (const syntax::Expr* part : below)
        std::ranges::copy(factors_of(*part), std::back_inserter(factors));
    return factors;
}

}  // namespace

// The groups of one entry of FROM.
class RowViewPlanner::EventGroups {
  public:
    // `names` has the columns of all entries.
    EventGroups(RowViewPlanner& planner, RowScope& scope, RowScope& names, const RowRelation& events, std::size_t entry)
        : planner_(planner),
          scope_(scope),
          names_(names),
          own_(names),
          table_(scope.select().from[entry]),
          may_be_missing_(can_be_missing(scope.select().from, entry)) {
        own_.rows = events;
    }

    // Takes the conditions that it applies out of `where`. Nothing: the events stay as they are.
    Result<std::optional<RowRelation>> plan(const RowUses& uses, bool is_joined, Exprs& where) {
        const auto is_timed = [this](const Expr* test) { return reads_clock(test) && reads_events(*test); };
        Exprs timed;
        std::ranges::copy_if(where, std::back_inserter(timed), is_timed);
        if (std::ranges::any_of(syntax::conjuncts(table_.on), is_timed) ||
            (timed.empty() ? !is_joined : !can_precede_clock(uses, timed)))
            return std::optional<RowRelation>();
        for (const Expr* test : timed)
            take_condition(*test, where);
        Exprs filters = may_be_missing_ ? Exprs() : where;
        if (table_.join != syntax::Join::right && table_.join != syntax::Join::full && !table_.is_asof)
            std::ranges::copy(syntax::conjuncts(table_.on), std::back_inserter(filters));
        std::erase_if(filters, [this](const Expr* test) { return !is_own(*test); });
        std::string filter = TRY(planner_.condition_of(own_, filters));
        for (const Expr* test : filters)
            take_condition(*test, where);

        const std::size_t one = planner_.place(map_, raw_term("1"));
        add_partial({AggregateKind::count_star, one, one}, "INTEGER");
        TRY(collect_clauses(uses, where));
        RowStep clock = TRY(planner_.clock_step(own_, timed, map_, filter));
        for (RowClockBound& bound : clock.bounds)
            bound.column = add_key(bound.column, "clock");
        add_steps(filter, std::move(clock));
        return std::optional(std::move(own_.rows));
    }

  private:
    // ---- What an expression reads

    bool is_own(const Expr& expr) {
        const Result<Placed> text = names_.write(expr);
        if (!text || reads_clock(&expr)) return false;
        const RowText read(text.value());
        return read.reads(own_.rows) && read.is_over(own_.rows);
    }

    bool reads_events(const Expr& expr) {
        return contains(expr, [this](const Expr& part) { return !part.path.empty() && is_own(part); });
    }

    bool reads_only_events(const Expr& expr) {
        return !contains(
            expr, [this](const Expr& part) { return part.query != nullptr || (!part.path.empty() && !is_own(part)); });
    }

    // Otherwise the clock takes the events themselves, and the view keeps each until it leaves.
    bool can_precede_clock(const RowUses& uses, const Exprs& timed) {
        const auto is_whole = [this](const Expr* test) {
            return compares_whole_units(*test) && reads_only_events(*test);
        };
        const auto counts = [this](const Expr* call) { return static_cast<bool>(planner_.check_counts_groups(*call)); };
        return planner_.expressions_.semantics() >= since::events_grouped_first && uses.is_grouped &&
               !may_be_missing_ && std::ranges::all_of(timed, is_whole) && std::ranges::all_of(uses.calls, counts);
    }

    void take_condition(const Expr& test, Exprs& where) {
        scope_.grouped.replaced[&test] = "(1 = 1)";
        std::erase(where, &test);
    }

    // ---- Keys

    // Returns the column of the groups that has this column of `map_`.
    std::size_t add_key(std::size_t column, const std::string& name) {
        const auto known = std::ranges::find(group_.keys, column);
        if (known != group_.keys.end()) return static_cast<std::size_t>(known - group_.keys.begin());
        group_.keys.push_back(column);
        key_names_.push_back(name);
        key_columns_.push_back(planner_.new_column({}, map_.columns[column].type));
        return group_.keys.size() - 1;
    }

    // A column that is a key keeps its id.
    void keep_column(std::size_t c) {
        const RowColumn& column = own_.rows.columns[c];
        own_.use(column);
        key_columns_[add_key(planner_.place(map_, {{static_cast<int>(c)}, column.type}), column.name)].id = column.id;
    }

    // In a row without events, the expression reads their columns, which are NULL there.
    std::string or_if_missing(const std::string& sql, const std::string& written) const {
        if (!may_be_missing_) return sql;
        return concat("(CASE WHEN ", quoted_name(partial_columns_[0].id), " IS NULL THEN ", written, "\nELSE ", sql,
                      " END)");
    }

    // `divides`: it is a part of a quotient, where 2.0 and 2 differ. A key of both is shown as 2.
    Status keep_term(const Expr& expr, bool divides) {
        const TypedTerm term = TRY(planner_.term_of(own_, expr));
        const std::string name = planner_.cursor_.text(expr.span), written = TRY(own_.write(expr)).sql;
        std::string sql = written;
        if (term.term.column >= 0) {
            keep_column(static_cast<std::size_t>(term.term.column));
        } else {
            sql = quoted_name(key_columns_[add_key(planner_.place(map_, term), name)].id);
            sql = or_if_missing(sql, written);
        }
        if (divides && types::type_of(column_of_type({}, term.type)) == types::Type::any) {
            const TypedTerm is_real{{-1, concat("typeof(", term.sql, ") = 'real'")}, "INTEGER"};
            const std::size_t flag = add_key(planner_.place(map_, is_real), "typeof(" + name + ")");
            sql = concat("(CASE WHEN ", quoted_name(key_columns_[flag].id), " = 1 THEN CAST(", sql, " AS REAL) ELSE ",
                         sql, " END)");
        }
        if (sql != written) scope_.grouped.replaced[&expr] = std::move(sql);
        return {};
    }

    Status collect(const Expr& expr, bool divides = false) {
        if (scope_.grouped.replaced.contains(&expr)) return {};
        if (!needs_its_context(expr) && is_own(expr)) return keep_term(expr, divides);
        if (expr.query != nullptr) TRY(collect_correlated(*expr.query->selects[0]));
        // A name that reads both sides is the alias of an item.
        const syntax::Item* item = scope_.select().aliased(expr);
        if (const Result<Placed> text = item != nullptr ? names_.write(expr) : Placed();
            text && RowText(text.value()).reads(own_.rows) && followed_.insert(item).second)
            TRY(collect(*item->value, divides));
        for (const Expr* part : parts_of(expr))
            TRY(collect(*part, divides || expr.is(syntax::Op::divide)));
        return {};
    }

    // The subquery's own columns are not known yet, so only qualified names count.
    Status collect_correlated(const syntax::Select& inner) {
        const auto may_be_inner = [&inner](const Expr& part) {
            const auto has_name = [&part](const syntax::Table& one) {
                return same_word(one.qualifier(), part.path[0].text);
            };
            return !part.path.empty() && (part.path.size() == 1 || std::ranges::any_of(inner.from, has_name));
        };
        Status kept;
        if (inner.where == nullptr) return kept;
        walk(*inner.where, [&](const Expr& part) {
            if (needs_its_context(part) || contains(part, may_be_inner) || !is_own(part)) return true;
            if (kept) kept = keep_term(part, false);
            return false;
        });
        return kept;
    }

    void collect_named_columns(const RowUses& uses) {
        const syntax::Select& select = scope_.select();
        for (std::size_t c = 0; c < own_.rows.columns.size(); ++c) {
            const RowColumn& column = own_.rows.columns[c];
            const auto has_its_name = [&](const RowColumn& other) { return same_word(other.name, column.name); };
            const auto joins_by_it = [&](const syntax::Table& table) {
                return find_named(table.using_columns, column.name) != nullptr ||
                       (table.is_natural && std::ranges::count_if(names_.rows.columns, has_its_name) > 1);
            };
            const auto shows_it = [&](const syntax::Item& item) {
                return item.value == nullptr && (item.table.empty() || same_word(item.table.back().text, column.table));
            };
            if (!column.name.empty() && (std::ranges::any_of(select.from, joins_by_it) ||
                                         (uses.shows_items && std::ranges::any_of(select.items, shows_it))))
                keep_column(c);
        }
    }

    Status collect_clauses(const RowUses& uses, const Exprs& where) {
        const syntax::Select& select = scope_.select();
        collect_named_columns(uses);
        Exprs terms = where;
        for (const syntax::Table& table : select.from) {
            if (is_json_each(table) && std::ranges::count(uses.expanded, &table) > 0) continue;
            if (is_json_each(table)) std::ranges::copy(table.args, std::back_inserter(terms));
            std::ranges::copy(syntax::conjuncts(table.on), std::back_inserter(terms));
        }
        for (const Expr* term : planner_.group_terms(select))
            terms.push_back(TRY(names_.item_or(*term, true)));
        for (const syntax::Item& item : select.items)
            if (!uses.is_grouped && item.value != nullptr) terms.push_back(item.value);
        for (const Expr* term : terms)
            TRY(collect(*term));
        std::set<std::string> known;  // plan_groups() also takes only the first of equal calls
        for (const Expr* call : uses.calls)
            if (known.insert(names_.key_of(*call)).second) TRY(collect_call(*call));
        return {};
    }

    // ---- Aggregates

    // Returns the SQL of the column that has it.
    std::string add_partial(RowAggregate aggregate, const std::string& type = {}) {
        group_.aggregates.push_back(std::move(aggregate));
        return quoted_name(partial_columns_.emplace_back(planner_.new_column({}, type)).id);
    }

    std::string sql_of(std::size_t column) const {
        const RowTerm& term = map_.terms[column];
        return term.column < 0 ? concat("(", term.sql, "\n)")
                               : quoted_name(own_.rows.columns[static_cast<std::size_t>(term.column)].id);
    }

    Status split_aggregate(const Expr& call) {
        PartialAggregate partial;
        RowAggregate& made = partial.aggregate;
        const AggregateInputs inputs = TRY(planner_.plan_aggregate(own_, call, map_, made));
        made.value = planner_.place(map_, inputs.value);
        made.needed = planner_.place(map_, inputs.needed);
        const auto of_group = [&](std::size_t column) {
            RowAggregate own = made;
            own.value = column;
            if (own.kind == AggregateKind::avg) own.kind = AggregateKind::sum;
            return or_if_missing(add_partial(std::move(own)), sql_of(column));
        };
        partial.type = inputs.type;
        partial.count = or_if_missing(add_partial({AggregateKind::count, made.needed, made.needed}),
                                      sql_of(made.needed) + " IS NOT NULL");
        partial.value = made.kind == AggregateKind::count ? "1" : of_group(made.value);
        for (const RowSort& sort : made.order)
            partial.order.push_back(sort.column == made.value ? partial.value : of_group(sort.column));
        scope_.grouped.partials[&call] = std::move(partial);
        scope_.grouped.included.emplace(&call, partial_columns_[0].id);
        return {};
    }

    // sum(o.qty * p.cents) becomes the sum of sum(o.qty) * p.cents.
    Status split_factor(const Expr& call) {
        for (const Expr* factor : factors_of(*call.args[0])) {
            if (needs_its_context(*factor) || !is_own(*factor)) continue;
            const TypedTerm term = TRY(planner_.term_of(own_, *factor));
            const bool is_exact = is_decimal_type(term.type);
            if (!is_exact && term.type != "INTEGER" && term.type != "REAL" && !is_days_type(term.type)) continue;
            const std::size_t value = planner_.place(map_, term);
            const std::string sum =
                add_partial({.kind = AggregateKind::sum, .value = value, .needed = value, .is_exact = is_exact},
                            aggregate_type(AggregateKind::sum, term.type, semantics_newest));
            scope_.grouped.replaced[factor] = or_if_missing(sum, TRY(own_.write(*factor)).sql);
            scope_.grouped.included.emplace(&call, partial_columns_[0].id);
            break;
        }
        return {};
    }

    Status collect_call(const Expr& call) {
        TRY(planner_.check_counts_groups(call));
        if (call.filter != nullptr) TRY(collect(*call.filter));
        const std::optional<AggregateCall> known =
            joins_values(call) ? std::nullopt : TRY(aggregate_of(planner_.cursor_, call));
        Exprs inputs = parts_of(call);
        std::erase(inputs, call.filter);
        const bool can_split =
            known && known->kind != AggregateKind::count_distinct && known->kind <= AggregateKind::arg_min;
        if (can_split && std::ranges::any_of(inputs, [this](const Expr* one) { return is_own(*one); }) &&
            std::ranges::all_of(inputs, [this](const Expr* one) { return reads_only_events(*one); }))
            return split_aggregate(call);
        if (known && known->kind == AggregateKind::sum) TRY(split_factor(call));
        for (const Expr* input : inputs)
            TRY(collect(*input));
        return {};
    }

    // ---- Steps

    // The rows keep the columns of the events, so that names are found as before. Those that are no key are NULL.
    void add_steps(const std::string& filter, RowStep clock) {
        RowRelation& rows = own_.rows;
        Mapping shown;
        for (const RowColumn& column : rows.columns) {
            const auto key = std::ranges::find(key_columns_, column.id, &RowColumn::id);
            const int part = key == key_columns_.end() ? -1 : static_cast<int>(key - key_columns_.begin());
            shown.terms.push_back({part, part < 0 ? "NULL" : ""});
            shown.columns.emplace_back(column).part = part;
            shown.columns.back().is_lost = part < 0;
        }
        const std::size_t group = planner_.plan_.steps.size() + 1;
        planner_.event_groups_.push_back(group);
        planner_.add_step({.kind = RowStep::Kind::map, .where_sql = filter, .terms = std::move(map_.terms)}, rows);
        rows.columns = std::move(map_.columns);
        planner_.add_step(std::move(group_), rows);
        rows.columns = key_columns_;
        std::ranges::copy(partial_columns_, std::back_inserter(rows.columns));
        rows.key = key_names_;
        for (std::size_t c = 0; c < rows.columns.size(); ++c) {
            if (std::ranges::count(shown.terms, static_cast<int>(c), &RowTerm::column) > 0) continue;
            shown.terms.push_back({static_cast<int>(c)});
            shown.columns.emplace_back(rows.columns[c]).table = helper_table;
            shown.columns.back().part = c < key_columns_.size() ? static_cast<int>(c) : -1;
        }
        for (RowClockBound& bound : clock.bounds)
            bound.column = static_cast<std::size_t>(
                std::ranges::find(shown.columns, static_cast<int>(bound.column), &RowColumn::part) -
                shown.columns.begin());
        rows.count = partial_columns_[0].id;
        // Without keys there is a group even before the first event.
        planner_.add_map(rows, key_columns_.empty() ? quoted_name(rows.count) + " > 0" : "", std::move(shown));
        clock.ends_group = group;
        if (!clock.bounds.empty()) planner_.add_step(std::move(clock), rows);
    }

    RowViewPlanner& planner_;
    RowScope& scope_;
    RowScope& names_;
    RowScope own_;  // of the events
    const syntax::Table& table_;
    const bool may_be_missing_;
    Mapping map_;  // the input of the step `group`
    RowStep group_{.kind = RowStep::Kind::group};
    std::vector<RowColumn> key_columns_, partial_columns_;  // that step gives these. The first partial one is the count
    std::vector<std::string> key_names_;
    std::set<const syntax::Item*> followed_;
};

Status RowViewPlanner::check_counts_groups(const Expr& call) const {
    const std::optional<AggregateCall> known = joins_values(call) ? std::nullopt : TRY(aggregate_of(cursor_, call));
    const AggregateKind kind = known ? known->kind : AggregateKind::count;
    if (known && (kind == AggregateKind::first || kind == AggregateKind::last) && known->second.empty())
        return refuse(call.token, concat("over a stream that is joined, ", call.text, "() needs an order: write ",
                                         call.text, "(x ORDER BY ts)"));
    if (known ? !is_spread(kind) : call.is_distinct) return {};
    return refuse(call.token, concat("this view groups a stream's events before it joins them, and ", call.text,
                                     "() needs each event"));
}

Status RowViewPlanner::group_events(RowScope& scope, const RowUses& uses, std::span<RowRelation> entries,
                                    Exprs& where) {
    if (expressions_.semantics() < since::events_grouped_first) return {};
    const syntax::Select& select = scope.select();
    RowScope names = scope;
    names.on_subquery = nullptr;
    names.rows = {};
    for (const RowRelation& rows : entries)
        std::ranges::copy(rows.columns, std::back_inserter(names.rows.columns));
    const auto is_subquery = [](const Expr* part) { return has_subquery(*part); };
    const bool is_joined = std::ranges::count_if(select.from, std::not_fn(is_json_each)) > 1 ||
                           std::ranges::any_of(where, is_subquery) || std::ranges::any_of(uses.calls, is_subquery) ||
                           std::ranges::any_of(group_terms(select),
                                               [&](const Expr* term) {
                                                   const Result<const Expr*> meant = names.item_or(*term, true);
                                                   return meant && has_subquery(*meant.value());
                                               }) ||
                           (!uses.is_grouped && std::ranges::any_of(parts_of(select), is_subquery));
    for (std::size_t entry = 0; entry < entries.size(); ++entry) {
        RowRelation& rows = entries[entry];
        if (select.from[entry].keeps != syntax::Keeps::pairs) continue;  // add_exists() groups them
        if (rows.is_events && uses.takes_groups) {
            std::optional<RowRelation> groups =
                TRY(EventGroups(*this, scope, names, rows, entry).plan(uses, is_joined, where));
            if (groups) rows = std::move(*groups);
        }
        if (rows.count.empty()) continue;
        if (!uses.takes_groups) return refuse_joined_events(select.from[entry].span.first);
        rows.columns[rows.place_of(rows.count).value()].table = helper_table;
        scope.grouped.counts.push_back(std::exchange(rows.count, {}));
    }
    return {};
}

std::string RowViewPlanner::repeats_of(const RowScope& scope, const Expr* call) {
    std::string product;
    for (const std::string& count : scope.grouped.counts)
        if (!scope.grouped.included.contains({call, count}))
            append_all(product, product.empty() ? "" : " * ", "coalesce(", quoted_name(count), ", 1)");
    return product;
}

Error RowViewPlanner::refuse_events(const Error& otherwise) const {
    const std::string derived = concat("CREATE STREAM ", quoted_if_needed(view_.name), " AS ", view_.query.sql);
    const Result<Statement> parsed = parse(derived);
    const auto is_stream = [this](const std::string& name) {
        const record::StreamPtr source = find_(name);
        return source != nullptr && !source->is_table();
    };
    if (!parsed || !is_stream(view_.stream) ||
        std::ranges::any_of(std::get<CreateStream>(parsed.value()).query->joins, is_stream, &Join::name))
        return otherwise;
    Error error = otherwise;
    error.detail = concat("a view needs an aggregate or GROUP BY if it reads a stream. To filter, reshape or enrich ",
                          "its events, write: ", derived);
    return error;
}

}  // namespace weir::sql
