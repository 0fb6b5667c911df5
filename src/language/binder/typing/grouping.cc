#include "binder/typing/grouping.h"

#include "base/ascii.h"
#include "base/number_text.h"
#include "binder/typing/calendar_parts.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace weir::sql::binder {
namespace {

class GroupedColumns {
  public:
    using Expr = syntax::Expr;

    // `given`: more paths that have one value in each group. `are_items_keys`: so have the items of a DISTINCT without
    // a star. Their inputs count too, because `DISTINCT date(ts) ... ORDER BY ts` sorts rightly.
    GroupedColumns(const syntax::Tree& tree, const Scope& scope, const syntax::Select& select, IsAggregate is_aggregate,
                   std::set<std::string> given = {}, bool are_items_keys = false)
        : tree_(tree), scope_(scope), select_(select), is_aggregate_(is_aggregate), fixed_(std::move(given)) {
        for (std::size_t i = 0; are_items_keys && i < select.items.size(); ++i)
            walk(*select.items[i].value, [this](const Expr& part) {
                fixed_.insert(text_of(part));
                return path_of(part).empty() && part.over == nullptr && !is_aggregate_(part);
            });
        for (const Expr* term : select.group_by) {
            const Expr& key = meant_by(term->bare());
            fixed_.insert(text_of(key));
            if (const std::optional<CalendarPart> part = calendar_part(key)) {
                Grain& known = grains_[text_of(*part->time)];
                known = std::max(known, part->fixes);
            }
        }
        std::vector<const Expr*> tests = conjuncts(select.where);
        for (const syntax::Table* table : tables_of(select.from))
            std::ranges::copy(conjuncts(table->on), std::back_inserter(tests));
        // A chain of joins needs a round for each table.
        for (std::size_t round = 0; round < std::min(scope.sources.size(), rounds_max); ++round) {
            for (const Expr* test : tests)
                for (std::size_t side = 0; test->is(Op::equal) && side < 2; ++side)
                    if (first_loose(*test->args[side], false) == nullptr) fixed_.insert(text_of(*test->args[1 - side]));
            for (std::size_t s = 0; s < scope.sources.size(); ++s) {
                const std::vector<Column>& columns = scope.sources[s].columns;
                const auto has = [&](std::size_t c) {
                    return c < columns.size() && is_fixed(column_path(s, columns[c].name));
                };
                for (const std::vector<std::size_t>& key : scope.sources[s].keys)
                    if (std::ranges::all_of(key, has)) fixed_.insert(concat("#", s));
            }
        }
    }

    // Returns the first column in `expr` that can differ within a group, or null.
    const Expr* first_loose(const Expr& expr, bool sees_aliases) const {
        if (is_aggregate_(expr) || (sees_aliases && select_.aliased(expr) != nullptr)) return nullptr;
        const std::string path = path_of(expr);
        if (path.empty() ? fixed_.contains(text_of(expr)) : is_fixed(path)) return nullptr;
        if (!path.empty()) return &expr;
        if (const std::optional<CalendarPart> part = grains_.empty() ? std::nullopt : calendar_part(expr))
            if (const auto known = grains_.find(text_of(*part->time));
                known != grains_.end() && known->second >= part->needs)
                return nullptr;
        for (const Expr* part : parts_of(expr))
            if (const Expr* loose = first_loose(*part, sees_aliases)) return loose;
        return nullptr;
    }

    void find_hidden_aliases(const Expr& expr, std::vector<const Expr*>& found) const {
        if (first_loose(expr, false) == nullptr) return;
        if (select_.aliased(expr) != nullptr && !is_alias(expr)) found.push_back(&expr);
        for (const Expr* part : parts_of(expr))
            find_hidden_aliases(*part, found);
    }

    // Returns the first such column among those of a star, or null.
    const Column* first_loose(const syntax::Item& star) const {
        for (std::size_t s = 0; s < scope_.sources.size(); ++s) {
            if (!star.table.empty() && !same_word(dotted_name(star.table), scope_.sources[s].qualifier)) continue;
            for (const Column& column : scope_.sources[s].columns)
                if (!column.is_hidden && !is_fixed(column_path(s, column.name))) return &column;
        }
        return nullptr;
    }

    Determinants keys_of_result(bool has_groups) const {
        std::vector<std::string> shown;  // by column of the result
        for (const syntax::Item& item : select_.items) {
            if (item.value != nullptr) shown.push_back(text_of(*item.value));
            for (std::size_t s = 0; item.value == nullptr && s < scope_.sources.size(); ++s) {
                if (!item.table.empty() && !same_word(dotted_name(item.table), scope_.sources[s].qualifier)) continue;
                for (const Column& column : scope_.sources[s].columns)
                    if (!column.is_hidden && (!column.is_merged || !item.table.empty()))
                        shown.push_back(column_path(s, column.name));
            }
        }
        Determinants keys;
        const auto add_if_shown = [&](const std::set<std::string>& parts) {
            std::vector<std::size_t> key;
            for (const std::string& part : parts)
                if (const auto place = std::ranges::find(shown, part); place != shown.end())
                    key.push_back(static_cast<std::size_t>(place - shown.begin()));
            if (key.size() == parts.size()) keys.push_back(std::move(key));
        };
        std::set<std::string> terms;
        for (const Expr* term : select_.group_by)
            terms.insert(text_of(meant_by(term->bare())));
        if (has_groups) add_if_shown(terms);
        for (std::size_t s = 0; !has_groups && s < std::min(scope_.sources.size(), rounds_max); ++s) {
            const Source& source = scope_.sources[s];
            for (const std::vector<std::size_t>& key : source.keys) {
                std::set<std::string> paths;
                for (const std::size_t c : key)
                    if (c < source.columns.size()) paths.insert(column_path(s, source.columns[c].name));
                const GroupedColumns by_key(tree_, scope_, select_, is_aggregate_, paths);
                const auto is_decided = [&by_key](const syntax::Item& item) {
                    return item.value != nullptr ? by_key.first_loose(*item.value, false) == nullptr
                                                 : by_key.first_loose(item) == nullptr;
                };
                if (keys.size() < rounds_max && std::ranges::all_of(select_.items, is_decided)) add_if_shown(paths);
            }
        }
        return keys;
    }

  private:
    static constexpr std::size_t rounds_max = 8;

    static bool has_column(const Scope& scope, const std::string& name) {
        return std::ranges::any_of(scope.sources, [&name](const Source& one) { return one.find(name) != nullptr; });
    }
    bool is_alias(const Expr& name) const {
        return select_.aliased(name) != nullptr && !has_column(scope_, name.path[0].text);
    }

    const Expr& meant_by(const Expr& term) const {
        if (term.kind == Kind::collate) return meant_by(term.args[0]->bare());
        const std::size_t number = term.kind == Kind::number ? number_from<std::size_t>(term.text).value_or(0) : 0;
        const syntax::Item* item = number >= 1 && number <= select_.items.size() ? &select_.items[number - 1]
                                   : is_alias(term)                              ? select_.aliased(term)
                                                                                 : nullptr;
        return item != nullptr && item->value != nullptr ? *item->value : term;
    }

    // A column that USING has merged is that of the first table.
    std::string column_path(std::size_t source, const std::string& name) const {
        const Column* column = scope_.sources[source].find(name);
        for (std::size_t s = 0; column != nullptr && column->is_merged && s < source; ++s)
            if (scope_.sources[s].find(name) != nullptr) return column_path(s, name);
        return concat("#", source, column == nullptr ? ".payload." + name : "." + lower_ascii(name));
    }

    // Returns "#0.payload.user.id" for a column of this SELECT or a member of one, and nothing for any other
    // expression.
    std::string path_of(const Expr& expr) const {
        if ((expr.is(Op::member) || expr.is(Op::member_value)) && expr.args[1]->kind == Kind::string) {
            const std::string document = path_of(expr.args[0]->bare()), &name = expr.args[1]->text;
            return document.empty() ? "" : concat(document, ".", name.substr(name.starts_with("$.") ? 2 : 0));
        }
        if (expr.kind != Kind::column || tree_.tokens[expr.token].is_one_of({"true", "false"})) return {};
        const std::span<const syntax::Name> names = expr.path;
        const auto in_source = [&](std::size_t s, std::size_t first) {
            const std::string rest = dotted_name(names.subspan(first + 1));
            return concat(column_path(s, names[first].text), rest.empty() ? "" : ".", rest);
        };
        for (std::size_t s = 0; s < scope_.sources.size(); ++s)
            for (std::size_t parts = 1; parts < std::min<std::size_t>(names.size(), 4); ++parts)
                if (same_word(scope_.sources[s].qualifier, dotted_name(names.first(parts)))) return in_source(s, parts);
        for (std::size_t s = 0; s < scope_.sources.size(); ++s)
            if (scope_.sources[s].find(names[0].text) != nullptr) return in_source(s, 0);
        for (const Scope* outer = scope_.parent; outer != nullptr; outer = outer->parent)
            if (has_column(*outer, names[0].text) || find_named(outer->sources, names[0].text, &Source::qualifier))
                return {};
        for (std::size_t s = 0; s < scope_.sources.size(); ++s)
            if (scope_.sources[s].find("payload") != nullptr) return in_source(s, 0);
        return {};
    }

    // Returns a text that is equal for expressions that say the same.
    std::string text_of(const Expr& written) const {
        const Expr& expr = written.bare();
        if (std::string path = path_of(expr); !path.empty()) return path;
        if (expr.query != nullptr || expr.kind == Kind::column) return lower_ascii(tree_.text(expr.span));
        std::string text = concat(static_cast<int>(expr.kind), " ", static_cast<int>(expr.op), " ",
                                  expr.kind == Kind::parameter ? "" : expr.text, "(");
        for (const Expr* part : expr.args)
            append_all(text, text_of(*part), ",");
        return text + ")";
    }

    // A member is fixed with its document, and a column with its table.
    bool is_fixed(std::string path) const {
        while (!fixed_.contains(path) && path.find('.') != std::string::npos)
            path.resize(path.rfind('.'));
        return fixed_.contains(path);
    }

    const syntax::Tree& tree_;
    const Scope& scope_;
    const syntax::Select& select_;
    const IsAggregate is_aggregate_;
    std::set<std::string> fixed_;          // text_of() what has one value in each group
    std::map<std::string, Grain> grains_;  // by text_of() a time: the finest unit that is the same in each group
};

void warn_of_loose_column(TypedTree& typed, std::string_view name) {
    typed.warn(
        WarningCode::ungrouped_column,
        concat(name,
               " is neither in GROUP BY nor in an aggregate, so its value would come from any row of each group; ",
               "add it to GROUP BY, or write any_value(", name, ")"));
}

void warn_of_distinct_order(TypedTree& typed, const Scope& scope, const syntax::Select& select,
                            std::span<const syntax::Sort> order_by, IsAggregate is_aggregate) {
    const auto hides_inputs = [](const syntax::Item& item) {
        return item.value == nullptr || contains(*item.value, &syntax::Expr::query);
    };
    if (!select.is_distinct || !select.distinct_on.empty() || order_by.empty() ||
        std::ranges::any_of(select.items, hides_inputs))
        return;
    const GroupedColumns distinct(typed.tree(), scope, select, is_aggregate, {}, true);
    for (const syntax::Sort& sort : order_by)
        if (const syntax::Expr* loose = distinct.first_loose(*sort.value, true)) {
            const std::string_view name = typed.tree().text(loose->span);
            return typed.warn(WarningCode::ungrouped_column,
                              concat("SELECT DISTINCT does not select ", name,
                                     ", so ORDER BY would take it from any of the equal rows; write GROUP BY in the "
                                     "place of DISTINCT, and ORDER BY max(",
                                     name, ") or min(", name, ")"));
        }
}

std::set<std::string> aggregates_in(const syntax::Tree& tree, const Scope& scope,
                                    const std::vector<const syntax::Expr*>& results, IsAggregate is_aggregate) {
    std::set<std::string> aggregates;
    for (const syntax::Expr* result : results) {
        walk(*result, [&](const syntax::Expr& part) {
            // max(n) and MAX (s.n) are the same.
            const bool is_plain = scope.sources.size() == 1 && part.args.size() == 1 &&
                                  part.args[0]->kind == Kind::column && part.filter == nullptr &&
                                  scope.sources[0].find(part.args[0]->path.back().text) != nullptr;
            if (is_aggregate(part))
                aggregates.insert(concat(
                    part.text, "(",
                    lower_ascii(is_plain ? std::string_view(part.args[0]->path.back().text) : tree.text(part.span))));
            return !is_aggregate(part);
        });
    }
    return aggregates;
}

bool is_one_extreme(const std::set<std::string>& aggregates) {
    return aggregates.size() == 1 &&
           (aggregates.begin()->starts_with("min(") || aggregates.begin()->starts_with("max("));
}

}  // namespace

std::vector<const syntax::Expr*> hidden_aliases(const syntax::Tree& tree, const Scope& scope,
                                                const syntax::Select& select, const syntax::Expr& clause,
                                                IsAggregate is_aggregate) {
    std::vector<const syntax::Expr*> results{&clause}, found;
    if (!contains(clause, [&select](const syntax::Expr& part) { return select.aliased(part) != nullptr; }))
        return found;
    for (const syntax::Item& item : select.items)
        if (item.value != nullptr) results.push_back(item.value);
    if (select.having != nullptr) results.push_back(select.having);
    const std::set<std::string> aggregates = aggregates_in(tree, scope, results, is_aggregate);
    if ((!aggregates.empty() || !select.group_by.empty()) && !is_one_extreme(aggregates))
        GroupedColumns(tree, scope, select, is_aggregate).find_hidden_aliases(clause, found);
    return found;
}

Determinants result_keys(const syntax::Tree& tree, const Scope& scope, const syntax::Query& query,
                         IsAggregate is_aggregate) {
    const syntax::Select& select = *query.selects[0];
    if (select.from.empty() || (query.limit != nullptr && query.limit->text == "1")) return {{}};
    const auto aggregates = [&](const syntax::Item& item) {
        return item.value != nullptr && contains(*item.value, is_aggregate);
    };
    return GroupedColumns(tree, scope, select, is_aggregate)
        .keys_of_result(!select.group_by.empty() || std::ranges::any_of(select.items, aggregates));
}

void warn_of_ungrouped(TypedTree& typed, const Scope& scope, const syntax::Select& select,
                       std::span<const syntax::Sort> order_by, bool shows_stars, IsAggregate is_aggregate) {
    warn_of_distinct_order(typed, scope, select, order_by, is_aggregate);
    std::vector<const syntax::Expr*> results;
    for (const syntax::Item& item : select.items)
        if (item.value != nullptr) results.push_back(item.value);
    const std::size_t items = results.size();
    if (select.having != nullptr) results.push_back(select.having);
    for (const syntax::Sort& sort : order_by)
        if (select.aliased(sort.value->bare()) == nullptr) results.push_back(sort.value);
    const std::set<std::string> aggregates = aggregates_in(typed.tree(), scope, results, is_aggregate);
    if (aggregates.empty() && select.group_by.empty()) return;
    const bool picks_a_row = is_one_extreme(aggregates);
    const GroupedColumns grouped(typed.tree(), scope, select, is_aggregate);
    for (const syntax::Expr* term : select.group_by) {
        const syntax::Item* item = select.aliased(*term);
        if (item == nullptr || picks_a_row || grouped.first_loose(*item->value, false) == nullptr) continue;
        return typed.warn(
            WarningCode::ungrouped_column,
            concat("GROUP BY ", *item->alias, " groups by the table's column, not by the expression that is named ",
                   *item->alias, "; for that, write its number, such as GROUP BY ", item - select.items.data() + 1));
    }
    for (std::size_t r = 0; r < results.size() && !picks_a_row; ++r)
        if (const syntax::Expr* loose = grouped.first_loose(*results[r], r >= items))
            return warn_of_loose_column(typed, typed.tree().text(loose->span));
    const auto is_number = [](const syntax::Expr* term) { return term->kind == Kind::number; };
    if (picks_a_row || !shows_stars || std::ranges::any_of(select.group_by, is_number)) return;
    for (const syntax::Item& item : select.items)
        if (const Column* loose = item.value == nullptr ? grouped.first_loose(item) : nullptr)
            return warn_of_loose_column(typed, loose->name);
}

}  // namespace weir::sql::binder
