// The rules look only at which columns and parameters an expression reads, so a function call cannot hide a name.
#include "binder/names.h"

#include "base/ascii.h"
#include "binder/binder.h"
#include "binder/clauses/spellings.h"
#include "binder/typing/name_uses.h"
#include "syntax/parser.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <numeric>
#include <set>
#include <span>
#include <utility>

namespace weir::sql {
namespace {

using binder::NameUse;

// Limits on tracing an alias or the column of a subquery back to its item, which may read several more such names.
constexpr std::size_t followed_depth_max = 8, followed_items_max = 10'000;
constexpr std::size_t compared_arguments_max = 8;  // a call's arguments are compared in pairs

// The names and parameters from which an expression's value is computed.
struct Inputs {
    std::vector<const NameUse*> written = {}, names = {};  // before and after aliases are followed
    std::set<std::string> identities = {};                 // one key for each of `names` and for each parameter
    bool has_others = false;  // it also reads something else, such as an unknown name or count(*)
};

// Returns a key that is equal for two names if they read the same column or member of the same entry of FROM.
std::string identity_of(const NameUse& use) {
    return concat(use.owner->span.first, ' ', use.owner->span.last, ' ', use.source.value_or(SIZE_MAX), ' ',
                  lower_ascii(use.column), ' ', use.member);
}

std::string qualified_by(const std::string& qualifier, const std::string& name) {
    return concat(qualifier.empty() ? "" : quoted_if_needed(qualifier) + ".", quoted_if_needed(name));
}

// The AND terms of ON, WHERE and HAVING.
std::vector<const syntax::Expr*> condition_terms(const syntax::Select& select) {
    std::vector<const syntax::Expr*> terms = syntax::conjuncts(select.where);
    std::ranges::copy(syntax::conjuncts(select.having), std::back_inserter(terms));
    for (const syntax::Table* table : syntax::tables_of(select.from))
        std::ranges::copy(syntax::conjuncts(table->on), std::back_inserter(terms));
    return terms;
}

bool needs_condition(const syntax::Table* table) {
    return table->join != syntax::Join::comma && table->join != syntax::Join::cross &&
           table->keeps == syntax::Keeps::pairs;
}

// Says which tables of a FROM clause are connected, by their places.
class ConnectedTables {
  public:
    explicit ConnectedTables(std::size_t count) : first_(count) { std::iota(first_.begin(), first_.end(), 0); }

    std::size_t first_of(std::size_t table) const { return first_[table]; }  // the first that it is connected with
    void connect(const std::set<std::size_t>& tables) {
        for (const std::size_t other : tables) {
            const std::size_t a = first_[*tables.begin()], b = first_[other];
            const std::size_t kept = std::min(a, b), merged = std::max(a, b);
            std::ranges::replace(first_, merged, kept);
        }
    }

  private:
    std::vector<std::size_t> first_;
};

class NameJudge {
  public:
    using Expr = syntax::Expr;
    using Kind = syntax::Kind;
    using Select = syntax::Select;

    // `change`: the SELECT that stands for an UPDATE or DELETE, whose target is its last table. It may be null.
    NameJudge(const syntax::Tree& tree, std::vector<NameUse> uses, const Select* change)
        : tree_(tree), uses_(std::move(uses)), change_(change), is_in_condition_(tree.tokens.size()) {}

    // For RunBy::event_flow, before run(). The binder has bound these names to aliases, as it does in a query. They get
    // a doubt of their own, and the other rules then treat them as unknown.
    void prefer_members_to_aliases() {
        for (NameUse& use : uses_) {
            if (use.owner == nullptr || use.source || use.rivals.empty() || groups_by_alias(use)) continue;
            for (const NameUse::Rival& rival : use.rivals)
                if (hides(use, rival))
                    add(WarningCode::hidden_member, use, &rival,
                        concat(use.name, " is ambiguous: here it reads the member of ", rival.relation,
                               ", but in a query it would name ", meaning_of(use)));
            use = {use.written, use.select};
        }
    }

    // `change` is null unless the constructor got its SELECT.
    DoubtfulNames run(const FindShape& find, const syntax::Change* change = nullptr) {
        for (const Select& select : tree_.selects)
            read_conditions(select);
        if (change_ != nullptr) read_conditions(*change_);
        for (const Expr& expr : tree_.exprs)
            if (expr.query != nullptr && expr.kind != Kind::exists) check_results(expr);
        for (const Expr& expr : tree_.exprs)
            check_operands(expr);
        if (change != nullptr) check_target(change->verb == syntax::Change::Verb::deletion);
        for (const NameUse& use : uses_)
            for (const NameUse::Rival& rival : use.rivals)
                if (hides(use, rival) && !faulty_.contains(&use)) check_hidden_member(use, rival);
        if (change != nullptr) check_joins(*change_, find);
        if (change != nullptr) check_target_is_connected(*change, find);
        for (const Select& select : tree_.selects)
            check_joins(select, find);
        return std::move(found_);
    }

  private:
    // What is read.

    std::span<const NameUse> uses_in(TokenSpan span) const {
        const auto token_of = [](const NameUse& use) { return use.written->span.first; };
        return {std::ranges::lower_bound(uses_, span.first, {}, token_of),
                std::ranges::lower_bound(uses_, span.last, {}, token_of)};
    }

    // The tables of `select` that a term reads, by their places. SIZE_MAX stands for an unknown one.
    std::set<std::size_t> tables_read(const Expr& term, const Select& select) const {
        std::set<std::size_t> tables;
        const auto note = [&](const NameUse& use) {
            if (use.owner == nullptr) tables.insert(SIZE_MAX);
            if (use.owner == &select && use.source) tables.insert(*use.source);
        };
        for (const NameUse& use : uses_in(term.span)) {
            note(use);
            if (use.owner != &select || use.source) continue;
            std::ranges::for_each(uses_in(use.value->span), note);
            if (contains(*use.value, &Expr::has_star)) tables.insert(SIZE_MAX);
        }
        if (contains(term, &Expr::has_star)) tables.insert(SIZE_MAX);
        return tables;
    }

    // With `is_whole`, it traces every alias to its item, and looks into aggregates. Otherwise it traces only items
    // that rename a column or read only parameters, because comparing a computed value with its own input is normal.
    void add_inputs(const Expr& whole, bool is_whole, std::size_t depth, Inputs& inputs) {
        syntax::walk(whole, [&](const Expr& part) {
            if (part.kind == Kind::parameter) inputs.identities.insert(concat('?', part.number));
            if (part.kind == Kind::column && !uses_in(part.span).empty())
                add_name(uses_in(part.span).front(), is_whole, depth, inputs);
            const syntax::Select* inner = part.kind == Kind::subquery ? part.query->selects[0] : nullptr;
            if (inner != nullptr && part.query->selects.size() == 1 && inner->items.size() == 1 &&
                inner->items[0].value != nullptr)
                add_inputs(*inner->items[0].value, is_whole, depth, inputs);
            else if (part.query != nullptr || part.over != nullptr || part.has_star ||
                     (!is_whole && is_aggregate_call(part)))
                inputs.has_others = true;
            return true;
        });
    }

    void add_name(const NameUse& use, bool is_whole, std::size_t depth, Inputs& inputs) {
        inputs.has_others = inputs.has_others || use.owner == nullptr;
        if (use.owner == nullptr) return;
        if (depth == 0) inputs.written.push_back(&use);
        if (use.value != nullptr && depth < followed_depth_max && ++followed_items_ < followed_items_max &&
            (is_whole || (uses_in(use.value->span).empty() && contains(*use.value, is_parameter)) ||
             (!use.source && use.value->bare().kind == Kind::column))) {
            return add_inputs(*use.value, is_whole, depth + 1, inputs);
        }
        inputs.names.push_back(&use);
        inputs.identities.insert(identity_of(use));
    }

    static bool is_parameter(const Expr& expr) { return expr.kind == Kind::parameter; }

    Inputs inputs_of(const Expr& expr, bool is_whole) {
        Inputs inputs;
        add_inputs(expr, is_whole, 0, inputs);
        return inputs;
    }

    // Returns the expression's tokens with each name replaced by what it is bound to, so that spellings compare equal.
    std::string bound_text(const Expr& written, bool follows_aliases = true) const {
        const TokenSpan span = written.bare().span;
        std::string text;
        std::size_t at = span.first;
        const auto copy_to = [&](std::size_t end) {
            for (; at < end; ++at) {
                const Token& token = tree_.tokens[at];
                append_all(text, token.is_name() ? lower_ascii(token.text) : std::string(token.text), ' ');
            }
        };
        for (const NameUse& use : uses_in(span)) {
            if (use.owner == nullptr) continue;
            copy_to(use.written->span.first);
            text += !use.source && follows_aliases ? bound_text(*use.value, false) : identity_of(use) + ' ';
            at = use.written->span.last;
        }
        copy_to(span.last);
        return text;
    }

    // An alias that is computed from the member of the same name replaces it on purpose, and so does not hide it.
    bool hides(const NameUse& use, const NameUse::Rival& rival) const {
        const auto is_that_member = [&](const NameUse& read) {
            return read.owner == rival.select && read.source == rival.source &&
                   same_word(read.member.substr(0, read.member.find('.')), use.name);
        };
        return rival.is_hidden && (use.source || std::ranges::none_of(uses_in(use.value->span), is_that_member));
    }

    // Whether the name stands in a subquery of FROM, and reads an earlier table. Only the subquery of a SEMI or ANTI
    // JOIN can do that, because it runs in an EXISTS.
    static bool leaves_joined_subquery(const NameUse& use) {
        return std::ranges::any_of(syntax::tables_of(use.owner->from), [&use](const syntax::Table* table) {
            return table->query != nullptr && use.written->token >= table->span.first &&
                   use.written->token < table->span.last;
        });
    }

    // In an event flow, a whole term of GROUP BY means the alias, unless another item is that very name.
    static bool groups_by_alias(const NameUse& use) {
        const auto is_that_name = [&use](const syntax::Item& item) {
            return item.value != nullptr && item.value->path.size() == 1 &&
                   same_word(item.value->path[0].text, use.name);
        };
        return std::ranges::count(use.owner->group_by, use.written) > 0 &&
               std::ranges::none_of(use.owner->items, is_that_name);
    }

    // The rules.

    void read_conditions(const Select& select) {
        std::set<std::size_t>& tied = tied_[&select];
        const std::vector<const syntax::Table*> tables = syntax::tables_of(select.from);
        for (std::size_t t = 1; t < tables.size(); ++t)
            if (tables[t]->is_natural || !tables[t]->using_columns.empty() || !tables[t]->args.empty())
                tied.insert({t - 1, t});
        for (const Expr* term : condition_terms(select)) {
            std::fill(is_in_condition_.begin() + static_cast<std::ptrdiff_t>(term->span.first),
                      is_in_condition_.begin() + static_cast<std::ptrdiff_t>(term->span.last), true);
            const std::set<std::size_t> read = tables_read(*term, select);
            if (read.size() > 1) tied.insert(read.begin(), read.end());
            if (!read.empty()) continue;
            for (const NameUse& use : uses_in(term->span))
                for (const NameUse::Rival& rival : use.rivals)
                    if (rival.select == &select && rival.is_in_subquery && hides(use, rival))
                        add(WarningCode::unbound_condition, use, &rival,
                            concat(use.name, " means ", meaning_of(use), " and not the member of ", rival.relation,
                                   ", so its condition reads nothing of the subquery"));
        }
    }

    void check_hidden_member(const NameUse& use, const NameUse::Rival& rival) {
        if (leaves_joined_subquery(use))
            add(WarningCode::unbound_condition, use, &rival,
                concat("in the subquery of this join, ", use.name, " means ", meaning_of(use),
                       " and not the member of ", rival.relation));
        add(WarningCode::hidden_member, use, &rival,
            concat(use.name, " is ambiguous: it names ", meaning_of(use), ", and events of ", rival.relation,
                   " have a member of that name", risk_of(use)));
    }

    // Finds a JOIN of a stored relation that no condition connects with the tables before it. A comma, CROSS JOIN, ON
    // true and an ON that only filters the joined relation all say that every pair is meant.
    void check_joins(const Select& select, const FindShape& find) {
        const std::vector<const syntax::Table*> tables = syntax::tables_of(select.from);
        // A value that is compared with itself has a better message.
        if (!faulty_.empty() || std::ranges::none_of(tables, needs_condition)) return;
        ConnectedTables connected(tables.size());
        for (std::size_t t = 1; t < tables.size(); ++t)
            if (tables[t]->is_natural || !tables[t]->using_columns.empty() || !tables[t]->args.empty())
                for (std::size_t earlier = 0; earlier < t; ++earlier)
                    connected.connect({earlier, t});
        for (const Expr* term : condition_terms(select)) {
            const std::set<std::size_t> read = tables_read(*term, select);
            if (read.contains(SIZE_MAX)) return;
            connected.connect(read);
        }
        const auto is_stored = [&](const syntax::Table* table) {
            const auto defines_it = [table](const syntax::Query& query) {
                return find_named(query.with, table->name, &syntax::CommonTable::name) != nullptr;
            };
            return table->form == syntax::Table::Form::name && std::ranges::none_of(tree_.queries, defines_it) &&
                   find(table->name) != nullptr;
        };
        for (std::size_t t = 1; t < tables.size(); ++t) {
            const syntax::Table& table = *tables[t];
            if (!needs_condition(&table) || connected.first_of(t) < t || means_all_pairs(table, t, select) ||
                !is_stored(&table) || std::ranges::none_of(std::span(tables).first(t), is_stored))
                continue;
            found_.push_back({Warning(WarningCode::misleading_syntax,
                                      concat("no condition connects ", table.qualifier(),
                                             " with the tables before it, so each of its rows is paired with each of "
                                             "theirs; write ON a.x = b.x, or CROSS JOIN if that is meant"))});
            return;
        }
    }

    // Finds a table in FROM or USING that no condition connects with the target, so that its rows choose none of the
    // target's. That is meant if the change takes values from its only row, or if the target's key chooses one row.
    void check_target_is_connected(const syntax::Change& change, const FindShape& find) {
        const std::vector<const syntax::Table*> tables = syntax::tables_of(change_->from);
        const std::size_t target = tables.size() - 1;
        if (!faulty_.empty() || target == 0) return;
        ConnectedTables connected(tables.size());
        std::vector<std::set<std::size_t>> links;
        for (std::size_t t = 1; t < target; ++t) {
            if (tables[t]->join != syntax::Join::comma) links.push_back({t - 1, t});  // check_joins() judges it
            for (const Expr* argument : tables[t]->args)
                links.emplace_back(tables_read(*argument, *change_)).insert(t);
        }
        // `o.buyer = 5 AND u.id = 5` connects two tables if one of the columns is a key.
        std::map<std::string, std::set<std::size_t>> equal_to;  // by the constant
        std::set<std::string> key_values;
        std::vector<std::string> fixed;  // the target's columns that equal a constant
        for (const Expr* term : condition_terms(*change_)) {
            links.push_back(tables_read(*term, *change_));
            for (std::size_t side = 0; term->is(syntax::Op::equal) && side < 2; ++side) {
                const Expr &name = term->args[side]->bare(), &value = term->args[1 - side]->bare();
                if (name.kind != Kind::column || links.back().size() != 1 || !tables_read(value, *change_).empty())
                    continue;
                const std::size_t place = *links.back().begin();
                if (place == SIZE_MAX) return;
                const std::string constant = is_parameter(value) ? concat('?', value.number) : bound_text(value);
                equal_to[constant].insert(place);
                if (const TableShape* shape = tables[place]->name.empty() ? nullptr : find(tables[place]->name);
                    shape != nullptr && shape->key.size() == 1 && same_word(shape->key[0], name.path.back().text))
                    key_values.insert(constant);
                if (place == target) fixed.push_back(name.path.back().text);
            }
        }
        for (const std::string& constant : key_values)
            links.push_back(equal_to[constant]);
        for (const std::set<std::size_t>& link : links) {
            if (link.contains(SIZE_MAX)) return;
            connected.connect(link);
        }
        const TableShape* shape = find(change.target.name);
        const auto is_fixed = [&fixed](const std::string& column) { return find_named(fixed, column) != nullptr; };
        const bool has_one_row = shape != nullptr && !shape->key.empty() && std::ranges::all_of(shape->key, is_fixed);
        std::set<std::size_t> giving;  // by the first table of each group
        for (std::size_t t = 0; t < target; ++t)
            if (gives_values(change, *tables[t], t)) giving.insert(connected.first_of(t));
        for (std::size_t t = 0; t < target; ++t) {
            const bool gives = giving.contains(t);
            if (connected.first_of(t) != t || t == connected.first_of(target) || (has_one_row && !gives)) continue;
            const std::string own = quoted_if_needed(change.target.qualifier());
            const std::string other = tables[t]->qualifier().empty() ? "s" : quoted_if_needed(tables[t]->qualifier());
            const std::string text =
                concat("no condition connects ", tables[t]->qualifier().empty() ? "a subquery" : other, " with ", own,
                       gives ? ", so any of its rows could give the values" : ", so any of its rows matches every row",
                       "; add one to WHERE, such as ", own, ".x = ", other, ".y. ",
                       gives ? "If all rows are to get the same values, choose one row of it"
                             : "To test only whether it has such a row, write EXISTS (SELECT ...) instead");
            found_.push_back(
                {.warning = Warning(WarningCode::misleading_syntax, text), .needs_several_matches = gives});
        }
    }

    // Whether SET or RETURNING reads the table.
    bool gives_values(const syntax::Change& change, const syntax::Table& table, std::size_t place) const {
        const auto is_of_table = [&table](const Expr& part) {
            return part.path.size() > 1 && same_word(part.path[0].text, table.qualifier());
        };
        const auto sets = [&](const syntax::Item& item) { return tables_read(*item.value, *change_).contains(place); };
        const auto returns = [&](const syntax::Item& item) {
            return item.value != nullptr && contains(*item.value, is_of_table);
        };
        return std::ranges::any_of(change_->items, sets) || std::ranges::any_of(change.returning, returns);
    }

    bool means_all_pairs(const syntax::Table& table, std::size_t place, const Select& select) const {
        if (table.on == nullptr) return false;
        const auto is_outer = [&select](const NameUse& use) { return use.owner != &select; };
        const std::set<std::size_t> read = tables_read(*table.on, select);
        if (read.empty() || std::ranges::any_of(uses_in(table.on->span), is_outer)) return true;
        const auto equates_names = [this](const Expr* term) {
            return term->is(syntax::Op::equal) && !uses_in(term->args[0]->span).empty() &&
                   !uses_in(term->args[1]->span).empty();
        };
        return read.contains(place) && std::ranges::none_of(syntax::conjuncts(table.on), equates_names);
    }

    // Whether FROM has a table that no condition joins to another one.
    bool has_loose_table(const Select& select) {
        const std::size_t count = syntax::tables_of(select.from).size();
        const std::set<std::size_t>& tied = tied_[&select];
        return count > 1 && tied.size() - tied.count(SIZE_MAX) < count;
    }

    // Finds a subquery whose result reads only columns of outer queries.
    void check_results(const Expr& expr) {
        const bool is_set = expr.kind == Kind::in_query || expr.kind == Kind::quantified;
        const TokenSpan within = expr.query->span;
        const auto is_outer = [&](const NameUse* use) {
            return use->owner->span.first < within.first || use->owner->span.last > within.last;
        };
        for (const Select* select : expr.query->selects) {
            for (const syntax::Item& item : select->items) {
                if (select->from.empty() || item.value == nullptr) continue;
                if (!is_set && item.value->bare().kind != Kind::column) continue;
                const Inputs inputs = inputs_of(*item.value, true);
                const auto bare = std::ranges::find_if(inputs.names, [&](const NameUse* use) {
                    const std::size_t token = use->written->token;
                    return !use->is_qualified && token >= within.first && token < within.last;
                });
                if (inputs.has_others || bare == inputs.names.end() || !std::ranges::all_of(inputs.names, is_outer))
                    continue;
                const NameUse& use = **bare;
                faulty_.insert(&use);
                add(is_set || change_ != nullptr ? WarningCode::outer_result : WarningCode::outer_name, use, nullptr,
                    concat("a subquery selects ", use.name, ", which its own tables do not have, so it means ",
                           meaning_of(use), is_set ? ", and the condition could match every row" : ""));
            }
        }
    }

    void check_operands(const Expr& expr) {
        const syntax::Binding binding = syntax::binding_of(expr);
        const bool compares = binding == syntax::Binding::equality || binding == syntax::Binding::order;
        if (expr.args.size() < 2 || uses_in(expr.span).empty()) return;
        if (compares || expr.has_subject) {
            const Inputs first = inputs_of(*expr.args[0], false);
            for (std::size_t a = 1; a + (expr.has_subject ? 1 : 0) < expr.args.size(); a += expr.has_subject ? 2 : 1)
                check_sides(expr, *expr.args[0], first, *expr.args[a]);
        } else if (expr.kind == Kind::call || expr.is(syntax::Op::subtract)) {  // starts_with(a, b), abs(a - b) < 1
            const std::size_t count = std::min(expr.args.size(), compared_arguments_max);
            for (std::size_t a = 0; a + 1 < count; ++a)
                for (std::size_t b = a + 1; b < count; ++b)
                    if (bound_text(*expr.args[a]) == bound_text(*expr.args[b]))
                        check_sides(expr, *expr.args[a], inputs_of(*expr.args[a], false), *expr.args[b]);
        }
    }

    // Finds a comparison whose sides read the same value, although they are written differently.
    void check_sides(const Expr& whole, const Expr& left, const Inputs& a, const Expr& right) {
        if (const Expr& x = left.bare(), &y = right.bare(); x.kind == Kind::row && y.kind == Kind::row) {
            for (std::size_t c = 0; c < std::min(x.args.size(), y.args.size()); ++c)
                check_sides(whole, *x.args[c], inputs_of(*x.args[c], false), *y.args[c]);
            return;
        }
        const Inputs b = inputs_of(right, false);
        if (a.identities.empty() || b.identities.empty()) return;
        const bool is_call = whole.kind == Kind::call || whole.is(syntax::Op::subtract);
        const bool has_one_input = a.identities.size() == 1 && a.identities == b.identities;
        // With one table, `id = id` only asks for a value. Otherwise one side was meant for another table.
        if (whole.is(syntax::Op::equal) && is_in_condition_[whole.token] && has_one_input && left.path.size() == 1 &&
            right.path.size() == 1 && same_word(left.path[0].text, right.path[0].text) && !a.written.empty() &&
            sees_several_tables(*a.written[0]->select)) {
            faulty_.insert(a.written[0]);
            return found_.push_back(
                {Warning(WarningCode::self_comparison, concat("both sides of ", tree_.text(whole.span),
                                                              " are the same column, so a value is compared with "
                                                              "itself; write each with its table, or IS NOT NULL"))});
        }
        if (a.identities == b.identities && (!is_call || is_in_condition_[whole.token])) {
            const bool is_same = bound_text(left) == bound_text(right);
            const NameUse* use = other_spelling(a, b);
            if (use != nullptr && (is_same || (has_one_input && !a.has_others && !b.has_others)) &&
                ((is_same && !is_call) || may_mean_other(*use, a, b))) {
                faulty_.insert(use);
                return add(WarningCode::self_comparison, *use, nullptr,
                           concat(use->name, " means ", meaning_of(*use), ", so a value is compared with itself"));
            }
        }
        if (syntax::binding_of(whole) == syntax::Binding::equality)
            for (const auto& [own, other] : {std::pair(&a, &b), std::pair(&b, &a)})
                for (const NameUse* use : own->names)
                    if (other->identities.contains(identity_of(*use))) on_both_sides_.insert(use);
        // In a change, even a qualified column is suspect on both sides, if a stream has a member of its name.
        if (change_ == nullptr || a.names.empty() || b.names.empty() ||
            identity_of(*a.names[0]) != identity_of(*b.names[0]) ||
            (!has_one_input && syntax::binding_of(whole) != syntax::Binding::equality))
            return;
        const NameUse& use = *a.names[0];
        for (const NameUse::Rival& rival : use.rivals)
            if (use.member.empty())
                add(WarningCode::unbound_condition, use, &rival,
                    concat("the condition compares ", meaning_of(use), " with itself, so every row could match"));
    }

    bool sees_several_tables(const Select& select) const {
        const auto is_around = [&select](const Expr& expr) {
            return expr.query != nullptr && std::ranges::count(expr.query->selects, &select) > 0;
        };
        return syntax::tables_of(select.from).size() > 1 || std::ranges::any_of(tree_.exprs, is_around);
    }

    // Whether the author may have meant something else by the name. That is not so in `lower(email) <> users.email`
    // with one table, or if both sides are aliases that are computed from the same parameter.
    bool may_mean_other(const NameUse& use, const Inputs& left, const Inputs& right) {
        if (left.names.empty()) return left.written.empty() || right.written.empty();
        return use.has_other_table || has_loose_table(*use.owner);
    }

    // Returns an unqualified name that one side has, and the other does not. Null: they are written alike.
    static const NameUse* other_spelling(const Inputs& left, const Inputs& right) {
        const auto key_of = [](const NameUse* use) {
            return std::pair(use->select, lower_ascii(syntax::dotted_name(use->written->path)));
        };
        const auto rank_of = [](const NameUse* use) { return std::pair(!use->source, use->has_other_table); };
        const NameUse* found = nullptr;
        for (const auto& [own, other] : {std::pair(&left, &right), std::pair(&right, &left)}) {
            std::set<std::pair<const Select*, std::string>> others;
            std::ranges::transform(other->written, std::inserter(others, others.end()), key_of);
            for (const NameUse* use : own->written)
                if (!use->is_qualified && !others.contains(key_of(use)) &&
                    (found == nullptr || rank_of(use) > rank_of(found)))
                    found = use;
        }
        return found;
    }

    // Finds a name that leaves the target of an UPDATE or DELETE without a condition that joins it to the other tables.
    void check_target(bool is_deletion) {
        const std::size_t target = syntax::tables_of(change_->from).size() - 1;
        if (target == 0 || tied_[change_].contains(target)) return;
        const bool is_read = change_->where != nullptr && tables_read(*change_->where, *change_).contains(target);
        for (const NameUse& use : uses_)
            for (const NameUse::Rival& rival : use.rivals)
                if (rival.select == change_ && rival.source == target &&
                    (hides(use, rival) || (is_deletion && !is_read && use.member.empty())))
                    add(WarningCode::unbound_condition, use, &rival,
                        concat(use.name, " means ", meaning_of(use), ", and the condition ",
                               is_read ? "does not tie " : "reads no column of ", rival.relation,
                               is_read ? " to the joined relations" : "", ", so every row could match"));
    }

    // The messages.

    static std::string spelling_of(const NameUse& use) {
        if (!use.source || use.qualifier.empty()) return {};
        return qualified_by(use.qualifier, use.name);
    }

    // What can go wrong in a comparison such as `coalesce(van, page) = f.van`, which no rule refuses.
    std::string risk_of(const NameUse& use) const {
        if (!on_both_sides_.contains(&use)) return {};
        const bool may_serve_tokens = change_ == nullptr && std::ranges::any_of(tree_.exprs, is_parameter);
        return concat(". So both sides of a comparison read ", meaning_of(use), ", and it could match unrelated rows",
                      may_serve_tokens ? ". A token for this query could then read other customers' rows" : "");
    }

    std::string_view item_text(const NameUse& use) const { return tree_.text(use.value->bare().span); }

    std::string meaning_of(const NameUse& use) const {
        if (!use.source) return concat("the item ", item_text(use));
        return use.qualifier.empty() ? concat("the column ", use.name, " of a subquery") : spelling_of(use);
    }

    // The doubt depends on the events of `needed`, unless that is null.
    void add(WarningCode code, const NameUse& use, const NameUse::Rival* needed, std::string text) {
        if (needed != nullptr && needed->relation.empty()) return;
        const NameUse::Rival* rival = needed != nullptr || use.rivals.empty() ? needed : use.rivals.data();
        if (rival != nullptr)
            append_all(text, ". For the member, write ", qualified_by(rival->qualifier, "payload"), " ->> ",
                       quote_string(use.name));
        append_all(text, rival != nullptr ? ". Otherwise " : ". If that is intended, ",
                   !spelling_of(use).empty() ? "write " + spelling_of(use)
                   : use.source              ? "give the subquery an alias, and qualify the name"
                                             : concat("write ", item_text(use)));
        if (!texts_.insert(text).second) return;
        found_.push_back({Warning(code, std::move(text))});
        if (needed == nullptr) return;
        found_.back().relation = needed->relation;
        found_.back().member = use.name;
    }

    const syntax::Tree& tree_;
    std::vector<NameUse> uses_;
    const Select* const change_;
    std::vector<bool> is_in_condition_;                    // by token
    std::map<const Select*, std::set<std::size_t>> tied_;  // the tables that a term reads together with another
    std::set<const NameUse*> faulty_;                      // these have a doubt that needs no events
    std::set<const NameUse*> on_both_sides_;               // the other side of their equality reads the same column
    std::size_t followed_items_ = 0;
    std::set<std::string> texts_;
    DoubtfulNames found_;
};

// Most statements read one table or qualify all names, and need no second binding. `change` may be null.
bool may_have_doubts(const syntax::Tree& tree, const syntax::Change* change) {
    std::vector<const syntax::Table*> tables;
    if (change != nullptr) (tables = syntax::tables_of(change->from)).push_back(&change->target);
    std::set<std::string> aliases, qualifiers;
    for (const syntax::Select& select : tree.selects) {
        std::ranges::copy(syntax::tables_of(select.from), std::back_inserter(tables));
        for (const syntax::Item& item : select.items)
            if (item.alias) aliases.insert(lower_ascii(*item.alias));
    }
    if ((change != nullptr && tables.size() > 1) || std::ranges::any_of(tables, needs_condition)) return true;
    for (const syntax::Table* table : tables)
        qualifiers.insert(lower_ascii(table->qualifier()));
    bool has_unqualified = false, has_path = false;
    for (const syntax::Expr& expr : tree.exprs) {
        if (expr.kind != syntax::Kind::column) continue;
        const std::string first = lower_ascii(expr.path[0].text);
        if (expr.path.size() == 1 && aliases.contains(first)) return true;
        has_unqualified = has_unqualified || expr.path.size() == 1 || !qualifiers.contains(first);
        has_path = has_path || expr.path.size() > 1;
    }
    return has_unqualified && (has_path || tables.size() > 1);
}

}  // namespace

DoubtfulNames bare_members(const syntax::Tree& tree, const syntax::Query& query, const FindShape& find, RunBy run_by) {
    DoubtfulNames members;
    for (const ColumnRead& read : binder::query_reads(tree, query, find, run_by != RunBy::query).columns)
        if (read.by == ColumnRead::By::member && !read.table.empty() && !read.member.empty())
            members.push_back({Warning(WarningCode::misspelt_member, ""), read.table, read.member});
    return members;
}

DoubtfulNames doubtful_names(std::string_view query, const FindShape& find, RunBy run_by) {
    const auto parsed = syntax::read_query(query, syntax::Grammar::weir);
    return parsed ? doubtful_names(parsed.value().tree, *parsed.value().root, find, run_by) : DoubtfulNames();
}

DoubtfulNames doubtful_names(const syntax::Tree& tree, const syntax::Query& query, const FindShape& find,
                             RunBy run_by) {
    if (!may_have_doubts(tree, nullptr)) return {};
    NameJudge judge(tree, binder::name_uses(tree, query, find, run_by != RunBy::query), nullptr);
    if (run_by == RunBy::event_flow) judge.prefer_members_to_aliases();
    return judge.run(find);
}

DoubtfulNames doubtful_names(const syntax::Tree& tree, const syntax::Change& change, const FindShape& find) {
    using Verb = syntax::Change::Verb;
    if (!may_have_doubts(tree, &change)) return {};
    DoubtfulNames found = change.query != nullptr ? doubtful_names(tree, *change.query, find) : DoubtfulNames();
    if (change.verb == Verb::select) return found;
    const TokenSpan all{0, tree.tokens.size() - 1};
    const auto judge = [&](const syntax::Select& select, const syntax::Select* of_target) {
        const syntax::Query query{.span = all, .selects = {&select}};
        DoubtfulNames more = NameJudge(tree, binder::name_uses(tree, query, find, false), of_target)
                                 .run(find, of_target != nullptr ? &change : nullptr);
        std::ranges::move(more, std::back_inserter(found));
    };
    syntax::Select values{.span = all, .group_end = all.last};
    for (const syntax::InsertedRow& row : change.rows)
        for (const syntax::Expr* value : row.values)
            if (value != nullptr && contains(*value, &syntax::Expr::query))
                values.items.push_back({.value = value, .span = value->span});
    if (!values.items.empty()) judge(values, nullptr);
    syntax::Select matches{.span = all, .from = change.from, .where = change.where, .group_end = all.last};
    matches.from.push_back(change.target);
    for (const syntax::Assignment& assignment : change.assignments)
        if (assignment.value != nullptr)
            matches.items.push_back({.value = assignment.value, .span = assignment.value->span});
    if (matches.where != nullptr || !matches.items.empty() || !change.from.empty()) judge(matches, &matches);
    return found;
}

}  // namespace weir::sql
