// Each step rewrites one clause of one SELECT, and the text is parsed again. So a step can leave other clauses in what
// it writes, and copy what it does not understand. The names that steps make up contain a space.
#include "binder/restructure.h"

#include "base/limits.h"
#include "base/number_text.h"
#include "binder/clauses/gap_filling.h"
#include "binder/clauses/metric_rates.h"
#include "binder/clauses/spellings.h"
#include "binder/draws.h"
#include "binder/edits.h"
#include "binder/from_columns.h"
#include "binder/tokens.h"
#include "binder/unnest.h"
#include "syntax/parser.h"

#include <algorithm>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace weir::sql {
namespace {

constexpr std::size_t restructure_steps_max = 64;
constexpr std::size_t grouping_sets_max = 20;  // each reads the tables again

bool is_rollup_call(const syntax::Expr* term) {
    return term->is_call("rollup") || term->is_call("cube");
}

bool only_filters(const syntax::Table* table) {
    return table->keeps != syntax::Keeps::pairs;
}

bool fills_gaps(const syntax::Select& select) {
    return std::ranges::any_of(parts_of(select),
                               [](const syntax::Expr* part) { return contains(*part, is_gapfill_call); });
}

bool reads_metrics(const syntax::Query& query, const syntax::Select& select) {
    std::vector<const syntax::Expr*> parts = parts_of(select);
    for (const syntax::Sort& sort : query.order_by)
        if (query.selects.size() == 1) parts.push_back(sort.value);
    return std::ranges::any_of(parts, [](const syntax::Expr* part) { return contains(*part, is_metric_call); });
}

std::string made_up_column(std::size_t index) {
    return concat("\"column ", index + 1, "\"");
}

// One SELECT, and the text that a step writes in its place.
class Step {
  public:
    Step(std::string_view text, const syntax::Tree& tree, const syntax::Query& query, const syntax::Select& select,
         FromColumns from)
        : text_(text),
          tree_(tree),
          select_(select),
          from_(std::move(from)),
          span_(select.span),
          reads_metrics_(reads_metrics(query, select)) {
        if (query.selects.size() > 1) return;
        order_by_ = query.order_by;
        span_.last = query.order_end;
    }

    // The whole statement.
    Result<Placed> run(const FindShape& find) {
        origin_ = span_.first;
        const auto asof = std::ranges::find_if(from_.tables, &syntax::Table::is_asof);
        if (const auto filter = std::ranges::find_if(from_.tables, only_filters); filter != from_.tables.end())
            TRY(filtering_join(**filter));
        else if (asof != from_.tables.end())
            TRY(asof_join(**asof));
        else if (select_.groups_by_all)
            TRY(group_by_all());
        else if (fills_gaps(select_))
            TRY(fill_gaps());
        else if (select_.has_rollup || std::ranges::any_of(select_.group_by, is_rollup_call))
            TRY(rollup());
        else if (reads_metrics_ && select_.qualify == nullptr && select_.distinct_on.empty())
            TRY(measure_metrics(find));
        else
            filter_rows();
        // The items around a subquery keep their names.
        std::vector<Edit> before, after{{Edit::Order::opens, tree_.begin(span_), tree_.begin(span_), ""}};
        keep_names(tree_, after);
        after.erase(after.begin());
        Placed middle = std::exchange(out_, {});
        append(apply_edits(text_, 0, tree_.begin(span_), before));
        append(middle);
        append(apply_edits(text_, tree_.end(span_), text_.size(), after));
        return std::move(out_);
    }

  private:
    using Expr = syntax::Expr;

    // Writing.

    void append(const Placed& piece) {
        if (out_.sql.size() > limits::query_bytes_max) return;  // too large already, which the next parse reports
        if (!out_.sql.empty() && !piece.sql.empty() && run_together(out_.sql.back(), piece.sql.front()))
            out_.sql += ' ';
        for (const auto& [at, origin] : piece.places)
            out_.places.emplace_back(out_.sql.size() + at, origin);
        out_.sql += piece.sql;
    }
    void write(const std::string& words) {
        const std::size_t position = tree_.tokens[origin_].position;
        append({words, {{0, position}, {words.size(), position}}});  // the second keeps all of it at that place
    }
    void copy(TokenSpan span, std::vector<Edit> edits = {}) {
        if (span.empty()) return;
        write(" ");
        append(apply_edits(text_, tree_.begin(span), tree_.end(span), edits));
    }
    // Whether `name` means the item's alias. As in the binder, an alias such as `ms / 1000 AS ms`, or that of an
    // aggregate, does not hide the member in the items, in WHERE, or inside an aggregate.
    bool is_hidden_by(const syntax::Item& item, const Expr& name) const {
        const auto is_own_name = [&](const Expr& part) { return select_.aliased(part) == &item; };
        const auto aggregates_it = [&name](const Expr* call) {
            return is_aggregate_call(*call) && call->span.first <= name.token && name.token < call->span.last;
        };
        const bool reads_rows = (name.token >= select_.items[0].span.first && name.token < select_.where_end) ||
                                std::ranges::any_of(grouped_, aggregates_it);
        return !reads_rows || (!contains(*item.value, is_own_name) && !contains(*item.value, is_aggregate_call));
    }
    // For a place where SQLite would not see the aliases of the items.
    std::vector<Edit> aliases_expanded(const Expr& expr) const {
        std::vector<Edit> edits;
        walk(expr, [&](const Expr& part) {
            if (const syntax::Item* item = select_.aliased(part);
                item != nullptr && from_.find(*item->alias) == nullptr && is_hidden_by(*item, part))
                edits.push_back(replacing(tree_, part.span, concat("(", tree_.text(item->span), ")")));
            return true;
        });
        return edits;
    }
    void copy_without_aliases(const Expr& expr) { copy(expr.span, aliases_expanded(expr)); }
    // QUALIFY reads results, so there the alias of an aggregate or a window function hides a column, wherever such a
    // call can stand.
    void expand_results(const Expr& expr, bool is_in_window, bool is_in_aggregate, std::vector<Edit>& edits) const {
        if (const syntax::Item* item = select_.aliased(expr)) {
            const bool has_window = contains(*item->value, &Expr::over);
            const bool hides =
                !is_in_aggregate && (has_window ? !is_in_window : contains(*item->value, is_aggregate_call));
            if (hides || from_.find(*item->alias) == nullptr)
                edits.push_back(replacing(tree_, expr.span, concat("(", tree_.text(item->span), ")")));
        }
        for (const Expr* part : parts_of(expr))
            expand_results(*part, is_in_window || expr.over != nullptr, is_in_aggregate || is_aggregate_call(expr),
                           edits);
    }
    // WITH names the columns of a subquery by their places, so its items can stay as they are.
    void open_rows(std::size_t columns) {
        write(" FROM (WITH \"all rows\"(");
        for (std::size_t i = 0; i < columns; ++i)
            write((i == 0 ? "" : ", ") + made_up_column(i));
        write(") AS (");
    }

    // Names.

    static std::size_t ordinal_of(const Expr& term) {
        return term.kind == syntax::Kind::number ? number_from<std::size_t>(term.text).value_or(0) : 0;
    }
    bool is_same(const Expr& a, const Expr& b) const {
        if (a.kind != b.kind) return false;
        if (a.kind == syntax::Kind::column && a.path.size() < b.path.size()) return is_same(b, a);
        const bool drops_table =
            a.kind == syntax::Kind::column && a.path.size() == b.path.size() + 1 && from_.qualifying(a) != nullptr;
        const auto tokens = [this](TokenSpan span) { return tree_.tokens.subspan(span.first, span.last - span.first); };
        return std::ranges::equal(
            tokens(a.span).subspan(drops_table ? 2 : 0), tokens(b.span), [](const Token& x, const Token& y) {
                return x.is_name() && y.is_name() ? same_word(token_value(x), token_value(y)) : x.text == y.text;
            });
    }

    // ASOF JOIN: each row of the table learns the time of the next row with its keys, and matches only until then.

    struct Sides {
        const Expr* test = nullptr;
        const Expr* own = nullptr;  // reads the joined table and no other
        const Expr* other = nullptr;
        bool looks_back = false;
    };

    std::optional<Sides> sides_of(const Expr& test, const syntax::Table& table) const {
        if (test.kind != syntax::Kind::binary ||
            (!test.is(syntax::Op::equal) && binding_of(test) != syntax::Binding::order))
            return std::nullopt;
        const auto reads = [&](const Expr& side, bool this_table) {
            return contains(side, [&](const Expr& part) {
                if (part.kind != syntax::Kind::column) return false;
                const syntax::Table* named = from_.qualifying(part);
                return (named != nullptr ? named == &table : from_.find(part.path[0].text, &table) != nullptr) ==
                       this_table;
            });
        };
        const bool is_less = test.is(syntax::Op::less) || test.is(syntax::Op::less_equal);
        for (const std::size_t s : {0U, 1U}) {
            const Expr &own = *test.args[s], &other = *test.args[1 - s];
            if (!from_.is_complete || (reads(own, true) && !reads(own, false) && !reads(other, true)))
                return Sides{&test, &own, &other, is_less == (s == 0)};
        }
        return std::nullopt;
    }

    // Of several inequalities, the time is one with the earlier tables, on a TIMESTAMP, that looks back.
    int rank_as_time(const Sides& sides, const syntax::Table& table) const {
        const Expr& own = sides.own->bare();
        const FromColumns::Column* column = own.path.empty() ? nullptr : from_.find(own.path.back().text, &table);
        const bool varies = contains(*sides.other, [](const Expr& part) { return part.kind == syntax::Kind::column; });
        return (varies ? 4 : 0) + (column != nullptr && column->is_time ? 2 : 0) + (sides.looks_back ? 1 : 0);
    }

    std::vector<Edit> stars_written_out() const {
        std::vector<Edit> edits;
        for (const syntax::Item& item : select_.items) {
            if (item.value != nullptr) continue;
            std::string list;
            for (const FromColumns::Column& column : from_.starred(item)) {
                const std::string qualifier = column.table->qualifier();
                list += (list.empty() ? "" : ", ") + (qualifier.empty() ? "" : quoted_name(qualifier) + ".") +
                        quoted_name(column.name);
            }
            if (!list.empty()) edits.push_back(replacing(tree_, item.span, list));
        }
        return edits;
    }

    Status asof_join(const syntax::Table& table) {
        origin_ = table.join_span.first;
        if ((table.join != syntax::Join::inner && table.join != syntax::Join::left) ||
            table.form == syntax::Table::Form::function)
            return tree_.error(origin_, "ASOF can only be a JOIN or a LEFT JOIN with a table or a subquery");
        std::vector<const Expr*> keys;
        std::optional<Sides> time;
        for (const Expr* test : conjuncts(table.on)) {
            const std::optional<Sides> sides = sides_of(*test, table);
            if (sides && test->is(syntax::Op::equal))
                keys.push_back(sides->own);
            else if (sides && (!time || rank_as_time(*sides, table) > rank_as_time(*time, table)))
                time = sides;
        }
        if (!time)
            return tree_.error(
                origin_,
                "ASOF JOIN needs ON with a comparison of times, joined by AND: ON p.sku = o.sku AND p.since <= o.ts");
        const std::string next = concat("\"next ", table.span.first, "\"");
        copy({span_.first, table.join_span.first}, stars_written_out());
        write(table.join == syntax::Join::left ? " LEFT JOIN (SELECT *" : " JOIN (SELECT *");
        for (const FromColumns::Column& column : from_.columns)
            if (column.table == &table && column.is_hidden && is_mentioned(column.name))
                write(", " + quoted_name(column.name));
        write(", lead(");
        copy(time->own->span);
        write(") OVER (");
        for (std::size_t i = 0; i < keys.size(); ++i) {
            write(i == 0 ? "PARTITION BY" : ",");
            copy(keys[i]->span);
        }
        write(" ORDER BY");
        copy(time->own->span);
        write(time->looks_back ? "" : " DESC");
        // Of events with the same time, the last one counts.
        if (from_.find("_offset", &table) != nullptr && from_.find("_append_time", &table) != nullptr)
            write(", _append_time, _offset");
        write(") AS " + next + " FROM");
        copy({table.span.first, table.end});
        write(table.qualifier().empty() ? ")" : ") AS " + quoted_name(table.qualifier()));
        write(" ON (" + next + " IS NULL OR NOT");
        copy(time->test->span, {replacing(tree_, time->own->span, next)});
        write(") AND");
        copy({table.on->span.first, span_.last});
        return {};
    }

    bool is_mentioned(const std::string& name) const {
        return std::ranges::any_of(tree_.tokens, [&name](const Token& token) {
            return token.is_name() && same_word(token_value(token), name);
        });
    }

    // SEMI JOIN and ANTI JOIN: the table moves into an EXISTS in WHERE.

    // Returns the first of the tables before `table` that has a column of this name. Null: none has.
    const syntax::Table* earlier_with(const std::string& name, const syntax::Table& table) const {
        const FromColumns::Column* column = from_.find(name);
        return column != nullptr && column->table->span.first < table.span.first ? column->table : nullptr;
    }

    Status write_partner_test(const syntax::Table& table) {
        const std::string alias = table.qualifier().empty() ? "the partner" : table.qualifier();
        write(table.keeps == syntax::Keeps::matched ? " EXISTS (SELECT 1 FROM" : " NOT EXISTS (SELECT 1 FROM");
        copy({table.span.first, table.end});
        write(table.qualifier().empty() ? concat(" AS ", quoted_name(alias), " WHERE") : " WHERE");
        for (const std::string& name : table.using_columns) {
            const syntax::Table* left = earlier_with(name, table);
            if (left == nullptr || left->qualifier().empty())
                return tree_.error(table.end, concat("no earlier table with a name has a column ", name, ": write ON"));
            write(concat(&name == table.using_columns.data() ? " " : " AND ", quoted_name(alias), ".",
                         quoted_name(name), " = ", quoted_name(left->qualifier()), ".", quoted_name(name)));
        }
        if (table.on != nullptr) {
            // In the subquery, the table's own column would win in silence.
            const Expr* ambiguous = nullptr;
            walk(*table.on, [&](const Expr& part) {
                if (part.path.size() == 1 && from_.find(part.path[0].text, &table) != nullptr &&
                    earlier_with(part.path[0].text, table) != nullptr)
                    ambiguous = &part;
                return true;
            });
            if (ambiguous != nullptr)
                return tree_.error(ambiguous->token, "ambiguous column name: " + ambiguous->path[0].text);
            copy(table.on->span);
        }
        write(")");
        return {};
    }

    Status filtering_join(const syntax::Table& table) {
        origin_ = table.join_span.first;
        if (table.on == nullptr && table.using_columns.empty())
            return tree_.error(origin_, "SEMI JOIN and ANTI JOIN need ON or USING");
        const auto own =
            std::ranges::find(select_.from, table.span.first, [](const auto& one) { return one.span.first; });
        const auto keeps_right = [](const syntax::Table& later) {
            return later.join == syntax::Join::right || later.join == syntax::Join::full;
        };
        if (own == select_.from.end() || std::any_of(own, select_.from.end(), keeps_right))
            return tree_.error(origin_,
                               "SEMI JOIN and ANTI JOIN cannot stand in parentheses, or before a RIGHT or FULL JOIN: "
                               "put them into a subquery");
        copy({span_.first, table.join_span.first});
        if (own + 1 != select_.from.end()) copy({(own + 1)->join_span.first, select_.from_end});
        write(" WHERE");
        if (select_.where != nullptr) {
            write(" (");
            copy(select_.where->span);
            write(") AND");
        }
        TRY(write_partner_test(table));
        copy({select_.where_end, span_.last});
        return {};
    }

    // GROUP BY ALL: the numbers of the items that read a row and no group.

    // nullptr: all columns outside of aggregates are in `keys`.
    const Expr* ungrouped_column(const Expr& expr, const std::vector<const Expr*>& keys) const {
        const Expr* found = nullptr;
        walk(expr, [&](const Expr& part) {
            if (is_aggregate_call(part) || part.is_call("grouping") ||
                std::ranges::any_of(keys, [&](const Expr* key) { return is_same(*key, part); }))
                return false;
            const bool is_truth = tree_.tokens[part.token].is_one_of({"true", "false"});
            if (found == nullptr && part.kind == syntax::Kind::column && !is_truth) found = &part;
            return true;
        });
        return found;
    }

    Status group_by_all() {
        std::vector<const Expr*> keys, others;
        origin_ = select_.where_end;
        std::string numbers;
        std::size_t place = 0;
        for (const syntax::Item& item : select_.items) {
            const auto reads_row = [](const Expr& part) {
                return part.kind == syntax::Kind::column || part.query != nullptr || is_chance_call(part);
            };
            const auto reads_group = [](const Expr& part) {
                return is_aggregate_call(part) || part.over != nullptr || part.is_call("grouping");
            };
            const bool is_key =
                item.value == nullptr || (contains(*item.value, reads_row) && !contains(*item.value, reads_group));
            if (item.value != nullptr) (is_key ? keys : others).push_back(&item.value->bare());
            for (std::size_t left = from_.names_of(tree_, item).size(); left > 0; --left) {
                ++place;
                if (is_key) numbers += concat(numbers.empty() ? " GROUP BY " : ", ", place);
            }
        }
        const bool has_star = keys.size() + others.size() < select_.items.size();
        for (const Expr* other : others)
            if (const Expr* column = has_star ? nullptr : ungrouped_column(*other, keys))
                return tree_.error(
                    column->token,
                    concat("'", tree_.text(column->span),
                           "' is in no aggregate, and GROUP BY ALL does not group by it: select it by itself too"));
        copy({span_.first, select_.where_end});
        write(numbers);
        copy({numbers.empty() ? select_.group_end : select_.where_end + 3, span_.last});
        return {};
    }

    // ROLLUP and CUBE: one SELECT for each set of keys gives the keys, the aggregates and grouping(). The rest reads
    // their union.

    using KeySet = std::vector<std::size_t>;  // places in `grouped_`

    // The place in `grouped_`, where it is added if it is new.
    std::size_t grouped_place(const Expr& expr) {
        const auto found = std::ranges::find_if(grouped_, [&](const Expr* known) { return is_same(*known, expr); });
        if (found != grouped_.end()) return static_cast<std::size_t>(found - grouped_.begin());
        grouped_.push_back(&expr);
        return grouped_.size() - 1;
    }

    const Expr& meant_by(const Expr& written) const {
        const Expr& term = written.bare();
        const std::size_t ordinal = ordinal_of(term);
        const syntax::Item* item =
            ordinal > 0 && ordinal <= select_.items.size() ? &select_.items[ordinal - 1] : select_.aliased(term);
        const bool is_column = ordinal == 0 && item != nullptr && from_.find(*item->alias) != nullptr;
        return item == nullptr || is_column ? term : item->value->bare();
    }

    void add_keys(const Expr& term, KeySet& set) {
        for (const Expr* key : term.kind == syntax::Kind::row ? term.args : std::vector{&term})
            set.push_back(grouped_place(meant_by(*key)));
    }

    // Each unit doubles the sets: they come with it, and then without it.
    Status add_cube(const Expr& cube, std::vector<KeySet>& sets) {
        for (const Expr* unit : cube.args) {
            std::vector<KeySet> doubled;
            for (const KeySet& set : sets) {
                add_keys(*unit, doubled.emplace_back(set));
                doubled.push_back(set);
            }
            sets = std::move(doubled);
            if (sets.size() > grouping_sets_max)
                return tree_.error(origin_, concat("CUBE can make at most ", grouping_sets_max,
                                                   " sets of keys, so it takes at most 4 terms"));
        }
        return {};
    }

    Result<std::vector<KeySet>> grouping_sets() {
        std::vector<KeySet> sets(1);
        for (const Expr* term : select_.has_rollup ? std::vector<const Expr*>{nullptr} : select_.group_by) {
            if (term != nullptr && term->is_call("cube")) {
                TRY(add_cube(*term, sets));
                continue;
            }
            const bool rolls_up = term == nullptr || is_rollup_call(term);
            std::vector<KeySet> longer;
            for (KeySet set : sets) {
                const auto end = static_cast<std::ptrdiff_t>(longer.size());
                if (rolls_up) longer.push_back(set);
                for (const Expr* unit : term == nullptr ? select_.group_by
                                        : rolls_up      ? term->args
                                                        : std::vector{term}) {
                    add_keys(*unit, set);
                    longer.insert(longer.begin() + end, set);
                    if (longer.size() > grouping_sets_max)
                        return tree_.error(origin_, concat("ROLLUP can make at most ", grouping_sets_max, " levels"));
                }
            }
            sets = std::move(longer);
        }
        return sets;
    }

    // Makes an expression read the columns of the union.
    Status regroup(const Expr& expr, std::size_t key_count, std::vector<Edit>& edits) {
        const auto is_key = [&](const Expr& value) {
            return std::ranges::any_of(std::span(grouped_).first(key_count),
                                       [&](const Expr* key) { return is_same(*key, value); });
        };
        if (gapfill_ != nullptr && is_fill_call(expr)) {
            fills_.push_back(&expr);
            edits.push_back(replacing(tree_, expr.span, concat("\"fill ", fills_.size(), "\"")));
            return {};
        }
        if (is_gapfill_call(expr) && !is_key(expr)) return misplaced_gapfill(expr.token);
        if (expr.is_call("grouping")) {
            if (expr.args.empty() || expr.args.size() > 31 ||
                !std::ranges::all_of(expr.args, [&](const Expr* key) { return is_key(meant_by(*key)); }))
                return tree_.error(expr.token, "grouping() takes terms of GROUP BY");
        } else if (!is_key(expr) && !is_aggregate_call(expr)) {
            if (expr.kind == syntax::Kind::column && select_.aliased(expr) == nullptr &&
                (from_.qualifying(expr) != nullptr || from_.find(expr.path[0].text) != nullptr))
                return tree_.error(expr.token,
                                   concat("'", tree_.text(expr.span), "' is neither in an aggregate nor in GROUP BY"));
            for (const Expr* part : parts_of(expr))
                TRY(regroup(*part, key_count, edits));
            return {};
        }
        edits.push_back(replacing(tree_, expr.span, made_up_column(grouped_place(expr))));
        return {};
    }

    Result<std::vector<Edit>> regrouped_clauses(std::size_t key_count) {
        std::vector<Edit> edits;
        for (const Expr* part : parts_of(select_)) {
            const bool is_below = part->span.first >= select_.items_end && part->span.first < select_.group_end;
            const bool is_term = std::ranges::count(select_.distinct_on, part) > 0;
            if (!is_below && !(is_term && select_.aliased(*part) != nullptr)) TRY(regroup(*part, key_count, edits));
        }
        for (const syntax::Sort& sort : order_by_)
            if (select_.aliased(*sort.value) == nullptr) TRY(regroup(*sort.value, key_count, edits));
        for (const syntax::Item& item : select_.items)
            if (!item.alias)
                edits.push_back({Edit::Order::names, tree_.end(item.span), tree_.end(item.span),
                                 " AS " + quoted_name(from_.names_of(tree_, item)[0])});
        if (select_.having != nullptr)
            edits.push_back(replacing(tree_, {select_.group_end, select_.group_end + 1}, "WHERE"));
        return edits;
    }

    void write_level(const KeySet& set, std::size_t key_count) {
        const auto has = [&set](std::size_t key) { return std::ranges::count(set, key) > 0; };
        write("SELECT");
        for (std::size_t i = 0; i < grouped_.size(); ++i) {
            if (grouped_[i]->is_call("grouping")) {
                std::size_t bits = 0;
                for (const Expr* key : grouped_[i]->args)
                    bits = bits * 2 + (has(grouped_place(meant_by(*key))) ? 0 : 1);
                write(concat(" ", bits));
            } else if (i < key_count && !has(i)) {
                write(" NULL");
            } else if (grouped_[i] == gapfill_) {
                write(" " + buckets_.of_row);
            } else {
                copy_without_aliases(*grouped_[i]);
            }
            write(",");
        }
        write(reads_metrics_ ? " 1" : " count(*)");  // the total is one row also without another aggregate
        copy({select_.items_end, select_.from_end});
        if (select_.where != nullptr) {
            write(" WHERE");
            copy_without_aliases(*select_.where);
        }
        for (std::size_t i = 0; i < set.size(); ++i)
            write(concat(i == 0 ? " GROUP BY " : ", ", set[i] + 1));
    }

    Status rollup() {
        origin_ = select_.where_end;
        for (const syntax::Item& item : select_.items)
            if (item.value == nullptr)
                return tree_.error(item.span.first, "with ROLLUP or CUBE, name the columns in place of *");
        const std::vector<KeySet> sets = TRY(grouping_sets());
        const std::size_t key_count = grouped_.size();
        const std::vector<Edit> edits = TRY(regrouped_clauses(key_count));
        copy({span_.first, select_.items_end}, edits);
        open_rows(grouped_.size() + 1);
        for (const KeySet& set : sets) {
            if (&set != sets.data()) write(" UNION ALL ");
            write_level(set, key_count);
        }
        write(") SELECT * FROM \"all rows\")");
        copy({select_.group_end, span_.last}, edits);
        return {};
    }

    // time_bucket_gapfill(): as for ROLLUP, the rest reads the groups, together with a row for each gap.

    Error misplaced_gapfill(std::size_t token) const {
        return tree_.error(token,
                           "time_bucket_gapfill() must be one whole term of GROUP BY: select it first, and write GROUP "
                           "BY 1. It does not work with *, ROLLUP or HAVING, so put those into an outer query");
    }

    // Returns the SQL of locf() or interpolate() over the columns of the groups.
    Result<std::string> filled(const Expr& call, std::size_t key_count, const FilledRows& rows) {
        const bool carries = call.text == "locf";
        const Expr* flag = call.args.size() == 3 ? &call.args[2]->bare() : nullptr;
        const auto flag_is = [&](std::string_view word) { return same_word(tree_.text(flag->span), word); };
        if (call.args.empty() || call.args.size() > (carries ? 3 : 1) || contains(*call.args[0], is_fill_call) ||
            (flag != nullptr && !flag_is("true") && !flag_is("false")))
            return tree_.error(call.token, carries
                                               ? "write locf(x [, value before the first row [, true to skip NULLs]])"
                                               : "write interpolate(x), with one argument");
        std::vector<Edit> edits;
        TRY(regroup(*call.args[0], key_count, edits));
        const TokenSpan span = call.args[0]->span;
        const std::string value = apply_edits(text_, tree_.begin(span), tree_.end(span), edits).sql;
        if (!carries) return interpolated_value(rows, value);
        std::string before = call.args.size() > 1 ? std::string(tree_.text(call.args[1]->span)) : "NULL";
        // It may read the keys, which have their names only in the SELECT of the groups.
        if (!rows.keys.empty() && call.args.size() > 1 && call.args[1]->kind != syntax::Kind::null)
            before =
                concat("max(", made_up_column(grouped_place(*call.args[1])), ") OVER (PARTITION BY ", rows.keys, ")");
        return carried_value(rows, value, before, flag != nullptr && flag_is("true"));
    }

    // Writes the groups and the gaps, which follow a WITH of the groups.
    void write_gaps(std::size_t key_count, const FilledRows& rows) {
        std::string keys, wanted, values;
        for (std::size_t i = 0; i < grouped_.size(); ++i) {
            append_all(values, i < key_count ? made_up_column(i) : "NULL", ", ");
            if (i >= key_count) continue;
            append_all(keys, i == 0 ? "" : ", ", made_up_column(i));
            append_all(wanted, i == 0 ? "" : ", ", grouped_[i] == gapfill_ ? "\"gap bucket\" AS " : "",
                       made_up_column(i));
        }
        write(concat("SELECT *, 1 AS ", rows.marker, " FROM \"all rows\" UNION ALL SELECT ", values,
                     "NULL, NULL FROM (SELECT ", wanted, " FROM (", buckets_.series, ")"));
        if (!rows.keys.empty()) write(concat(", (SELECT DISTINCT ", rows.keys, " FROM \"all rows\")"));
        write(concat(" EXCEPT SELECT ", keys, " FROM \"all rows\")"));
    }

    Status fill_gaps() {
        origin_ = select_.span.first;
        if (select_.has_rollup || select_.having != nullptr || std::ranges::any_of(select_.group_by, is_rollup_call) ||
            std::ranges::count(select_.items, nullptr, &syntax::Item::value) > 0)
            return misplaced_gapfill(origin_);
        const KeySet keys = TRY(grouping_sets())[0];
        const std::size_t key_count = grouped_.size();
        FilledRows rows{.marker = "\"is group\""};
        for (std::size_t i = 0; i < key_count; ++i) {
            if (gapfill_ == nullptr && is_gapfill_call(*grouped_[i])) {
                gapfill_ = grouped_[i];
                rows.bucket = made_up_column(i);
            } else if (contains(*grouped_[i], is_gapfill_call)) {
                return misplaced_gapfill(grouped_[i]->token);
            } else {
                append_all(rows.keys, rows.keys.empty() ? "" : ", ", made_up_column(i));
            }
        }
        if (gapfill_ == nullptr) return misplaced_gapfill(origin_);
        origin_ = gapfill_->token;
        buckets_ = TRY(gap_buckets(tree_, *gapfill_, select_.where,
                                   [this](const Expr& term) { return is_same(term, gapfill_->args[1]->bare()); }));
        const std::vector<Edit> edits = TRY(regrouped_clauses(key_count));
        std::string fills;
        for (std::size_t i = 0; i < fills_.size(); ++i)
            append_all(fills, ", ", TRY(filled(*fills_[i], key_count, rows)), " AS \"fill ", i + 1, "\"");
        copy({span_.first, select_.items_end}, edits);
        open_rows(grouped_.size() + 1);
        write_level(keys, key_count);
        write(concat(") SELECT *", fills, " FROM ("));
        write_gaps(key_count, rows);
        write(concat(") ORDER BY ", rows.keys, rows.keys.empty() ? "" : ", ", rows.bucket, ")"));
        copy({select_.group_end, span_.last}, edits);
        return {};
    }

    // counter_rate() and its relatives: as for ROLLUP, the rest reads the groups.

    Status measure_metrics(const FindShape& find) {
        origin_ = select_.span.first;
        if (std::ranges::count(select_.items, nullptr, &syntax::Item::value) > 0)
            return tree_.error(origin_, "beside a rate or a histogram's percentile, name the columns in place of *");
        (void)TRY(grouping_sets());
        const std::size_t key_count = grouped_.size();
        const std::vector<Edit> edits = TRY(regrouped_clauses(key_count));
        const std::span<const Expr* const> all = grouped_;
        const Placed groups =
            TRY(metric_groups({text_, tree_, select_, from_, find, all.first(key_count), all.subspan(key_count),
                               [this](const Expr& expr) { return aliases_expanded(expr); }}));
        copy({span_.first, select_.items_end}, edits);
        open_rows(grouped_.size());
        append(groups);
        write(") SELECT * FROM \"all rows\")");
        copy({select_.group_end, span_.last}, edits);
        return {};
    }

    // QUALIFY and DISTINCT ON: a subquery gives the items and what these clauses and ORDER BY read.

    // The subquery's column for a term of DISTINCT ON or ORDER BY. `added` are the columns behind the items.
    std::string column_for(const Expr& written, const std::vector<std::string>& names,
                           std::vector<const Expr*>& added) const {
        const Expr& term = written.bare();
        if (term.kind == syntax::Kind::collate)
            return column_for(*term.args[0], names, added) + " COLLATE " + quoted_name(term.text);
        if (const std::size_t ordinal = ordinal_of(term); ordinal > 0 && ordinal <= names.size())
            return made_up_column(ordinal - 1);
        std::size_t place = 0;
        for (const syntax::Item& item : select_.items) {
            const syntax::Item* named = select_.aliased(term);
            if (named != nullptr ? named == &item : item.value != nullptr && is_same(item.value->bare(), term))
                return made_up_column(place);
            place += from_.names_of(tree_, item).size();
        }
        added.push_back(&term);
        return made_up_column(names.size() + added.size() - 1);
    }

    void filter_rows() {
        std::vector<std::string> names;
        for (const syntax::Item& item : select_.items)
            for (std::string& name : from_.names_of(tree_, item))
                if (names.size() < limits::sql_bytes_max) names.push_back(std::move(name));
        std::vector<const Expr*> added;
        std::string keys, order;
        for (const Expr* term : select_.distinct_on)
            keys += (keys.empty() ? "PARTITION BY " : ", ") + column_for(*term, names, added);
        for (const syntax::Sort& sort : order_by_) {
            order += (order.empty() ? " ORDER BY " : ", ") + column_for(*sort.value, names, added) +
                     (sort.is_descending ? " DESC" : "");
            if (sort.has_nulls_first) order += *sort.has_nulls_first ? " NULLS FIRST" : " NULLS LAST";
        }
        write(select_.is_distinct ? "SELECT DISTINCT " : "SELECT ");
        for (std::size_t i = 0; i < names.size(); ++i)
            write(concat(i == 0 ? "" : ", ", made_up_column(i), " AS ", quoted_name(names[i])));
        if (names.empty()) write("*");  // of a table that does not exist
        const std::size_t verdict = names.size() + added.size();
        open_rows(verdict + 1);
        write("SELECT");
        copy({select_.items.front().span.first, select_.items_end});
        for (const Expr* term : added) {
            write(",");
            copy_without_aliases(*term);
        }
        write(select_.qualify == nullptr ? ", 1" : ", CASE WHEN");
        if (select_.qualify != nullptr) {
            std::vector<Edit> edits;
            expand_results(*select_.qualify, false, false, edits);
            copy(select_.qualify->span, std::move(edits));
            write(" THEN 1 END");
        }
        copy({select_.items_end, select_.qualify == nullptr ? select_.span.last : select_.qualify->span.first - 1});
        write(keys.empty() ? ") SELECT *"
                           : concat(") SELECT *, row_number() OVER (", keys, order, ") AS \"row number\""));
        write(concat(" FROM \"all rows\" WHERE ", made_up_column(verdict),
                     keys.empty() ? ")" : ") WHERE \"row number\" = 1", order));
    }

    std::string_view text_;
    const syntax::Tree& tree_;
    const syntax::Select& select_;
    const FromColumns from_;
    TokenSpan span_;  // that is replaced: with ORDER BY, unless that belongs to a UNION or the like
    const bool reads_metrics_;
    std::vector<syntax::Sort> order_by_;
    std::vector<const Expr*> grouped_;  // the columns of a ROLLUP: keys first
    std::size_t origin_ = 0;            // the token that errors in written text point to
    const Expr* gapfill_ = nullptr;     // the key that is a time_bucket_gapfill()
    GapBuckets buckets_;                // of that call
    std::vector<const Expr*> fills_;    // the calls of locf() and interpolate()
    Placed out_;
};

bool needs_a_step(const syntax::Select& select) {
    return !select.distinct_on.empty() || select.qualify != nullptr || select.groups_by_all || select.has_rollup ||
           std::ranges::any_of(select.group_by, is_rollup_call) || fills_gaps(select) ||
           std::ranges::any_of(tables_of(select.from), &syntax::Table::is_asof) ||
           std::ranges::any_of(tables_of(select.from), only_filters);
}

// nullopt: there is none left.
Result<std::optional<Placed>> next_step(std::string_view text, const syntax::Tree& tree, const FindShape& find) {
    std::vector<Edit> respelled = TRY(respell_forms(tree, find));
    if (respelled.empty()) respelled = TRY(respell_unnest(tree, &find));
    if (!respelled.empty()) {
        keep_names(tree, respelled);
        return std::optional(apply_edits(text, 0, text.size(), respelled));
    }
    for (const syntax::Query& query : tree.queries) {
        for (const syntax::Select* select : query.selects) {
            if (!needs_a_step(*select) && !reads_metrics(query, *select)) continue;
            std::vector<Edit> edits = number_parameters(tree);  // first, because steps copy and move parameters
            if (edits.empty())
                return std::optional(
                    TRY(Step(text, tree, query, *select, TRY(FromColumns::of(tree, *select, find))).run(find)));
            keep_names(tree, edits);
            return std::optional(apply_edits(text, 0, text.size(), edits));
        }
    }
    return std::optional<Placed>();
}

}  // namespace

Result<std::optional<Placed>> restructure(std::string_view text, const syntax::Tree& tree, const FindShape& find) {
    std::optional<Placed> done = TRY(next_step(text, tree, find));
    for (std::size_t steps = 1; done; ++steps) {
        if (steps > restructure_steps_max || done->sql.size() > limits::sql_bytes_max + 2 * text.size())
            return Error{Errc::too_large,
                         "the query has too many ASOF JOIN, ROLLUP, QUALIFY and DISTINCT ON clauses, or too long ones"};
        const auto parsed = TRY(with_known_origin(read_query(done->sql, syntax::Grammar::weir), done->places));
        const std::optional<Placed> next =
            TRY(with_known_origin(next_step(done->sql, parsed.tree, find), done->places));
        if (!next) break;
        done = next->within(done->places);
    }
    return done;
}

}  // namespace weir::sql
