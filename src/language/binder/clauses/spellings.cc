#include "binder/clauses/spellings.h"

#include "base/reason.h"
#include "binder/from_columns.h"
#include "binder/tokens.h"
#include "types/functions.h"
#include "types/words.h"

#include <algorithm>
#include <string>
#include <utility>

namespace weir::sql {
namespace {

bool is_same_in_all_rows(const syntax::Expr& expr) {
    return !contains(expr, [](const syntax::Expr& part) { return !part.path.empty() || part.query != nullptr; });
}

class Respeller {
  public:
    Respeller(const syntax::Tree& tree, const FindShape& find) : tree_(tree), find_(find) {}

    Result<std::vector<Edit>> run() {
        const auto moves_default = [](const syntax::Expr& expr) { return expr.ignores_nulls && expr.args.size() == 3; };
        if (std::ranges::any_of(tree_.exprs, moves_default)) edits_ = number_parameters(tree_);
        if (!edits_.empty()) return std::move(edits_);
        for (const syntax::Expr& expr : tree_.exprs)
            if (expr.nulls_token != 0) TRY(treat_nulls(expr));
        for (const syntax::Select& select : tree_.selects) {
            if (!select.from.empty() && select.from[0].query != nullptr &&
                select.from[0].span.first == select.span.first)
                before(select.span.first, "SELECT * FROM ");
            for (const syntax::Table* table : tables_of(select.from))
                if (!table->columns.empty() && table->form != syntax::Table::Form::function) TRY(name_columns(*table));
            TRY(move_series(select));
            for (const syntax::Expr* term : select.group_by) {  // GROUP BY (a, b)
                if (term->kind != syntax::Kind::row || select.has_rollup) continue;
                replace({term->span.first, term->span.first + 1}, " ");
                replace({term->span.last - 1, term->span.last}, " ");
            }
        }
        for (const syntax::Query& query : tree_.queries)
            if (query.offset != nullptr && tree_.tokens[query.order_end].is_word("OFFSET")) put_limit_first(query);
        return std::move(edits_);
    }

  private:
    void before(std::size_t token, std::string text) {
        const std::size_t at = tree_.tokens[token].position;
        edits_.push_back({Edit::Order::closes_query, at, at, std::move(text)});
    }
    void behind(std::size_t token, std::string text) {
        const std::size_t at = tree_.tokens[token].end();
        edits_.push_back({Edit::Order::closes, at, at, std::move(text)});
    }
    void replace(TokenSpan span, std::string text) { edits_.push_back(replacing(tree_, span, std::move(text))); }

    // The columns behind the named ones keep their names.
    Status name_columns(const syntax::Table& table) {
        syntax::Select unnamed{.from = {table}};
        unnamed.from[0].columns.clear();
        unnamed.from[0].using_columns.clear();
        unnamed.from[0].keeps = syntax::Keeps::pairs;
        const FromColumns from = TRY(FromColumns::of(tree_, unnamed, find_));
        const std::vector<FromColumns::Column> own = from.starred({});
        const std::size_t open = table.end - 2 * table.columns.size() - 1;
        if (!tree_.tokens[open].is("("))
            return tree_.error(table.end - 1, "an alias that names columns cannot have INDEXED behind it");
        if (from.is_complete && own.size() < table.columns.size())
            return tree_.error(open, concat(table.qualifier(), " has ", own.size(), " columns, and this list names ",
                                            table.columns.size()));
        std::string names;
        for (std::size_t c = 0; c < std::max(own.size(), table.columns.size()); ++c)
            append_all(names, c > 0 ? ", " : "",
                       quoted_name(c < table.columns.size() ? table.columns[c] : own[c].name));
        const bool is_query = table.query != nullptr;
        before(table.span.first, concat("(WITH \"named rows\"(", names, ") AS ", is_query ? "" : "(SELECT * FROM "));
        behind(table.span.last - 1, concat(is_query ? "" : ")", " SELECT * FROM \"named rows\")"));
        replace({open, table.end}, " ");
        return {};
    }

    // generate_series() among the items moves to the end of FROM.
    Status move_series(const syntax::Select& select) {
        std::vector<const syntax::Expr*> calls;
        for (const syntax::Item& item : select.items) {
            if (item.value == nullptr) continue;
            walk(*item.value, [&calls](const syntax::Expr& part) {
                if (part.is_call("generate_series")) calls.push_back(&part);
                return true;
            });
        }
        if (calls.empty() || !edits_.empty()) return {};  // the next step moves it
        const syntax::Expr& call = *calls.back();
        const bool has_star = std::ranges::count(select.items, nullptr, &syntax::Item::value) > 0;
        const auto reads_all_rows = [](const syntax::Expr* clause) {
            return contains(*clause, is_aggregate_call) || contains(*clause, &syntax::Expr::over);
        };
        if (calls.size() > 1 || has_star || !select.group_by.empty() || select.groups_by_all ||
            std::ranges::any_of(parts_of(select), reads_all_rows))
            return tree_.error(
                call.token,
                "beside *, an aggregate, OVER or another series, write generate_series() in FROM, like a table");
        edits_ = number_parameters(tree_);
        if (!edits_.empty()) return {};
        const std::string name = concat("\"series ", call.token, "\"");
        const auto item = std::ranges::find(select.items, &call, &syntax::Item::value);
        replace(call.span, name);
        if (item != select.items.end() && !item->alias)
            edits_.push_back({Edit::Order::names, tree_.end(call.span), tree_.end(call.span), " AS generate_series"});
        const std::size_t end = tree_.tokens[(select.from.empty() ? select.items_end : select.from_end) - 1].end();
        edits_.push_back({Edit::Order::closes_query, end, end,
                          concat(select.from.empty() ? " FROM " : ", ", tree_.text(call.span), " AS ", name)});
        return {};
    }

    // OFFSET m LIMIT n is SQLite's LIMIT m, n.
    void put_limit_first(const syntax::Query& query) {
        replace({query.order_end, query.order_end + 1}, "LIMIT");
        const TokenSpan words{query.offset->span.last,
                              query.limit != nullptr ? query.limit->span.first : query.span.last};
        if (words.empty())
            behind(words.first - 1, ", -1");
        else
            replace(words, query.limit != nullptr ? "," : ", -1");
    }

    // The functions that take the place of these count only the values that are not NULL.
    Status treat_nulls(const syntax::Expr& call) {
        const bool is_shift = call.text == "lag" || call.text == "lead";
        const bool always_ignores = call.text == "first" || call.text == "last";
        if (!is_shift && !types::has_word("first_value last_value nth_value", call.text) &&
            !(always_ignores && call.ignores_nulls))
            return tree_.error(
                call.nulls_token,
                "IGNORE NULLS and RESPECT NULLS belong to lag, lead, first_value, last_value and nth_value");
        replace({call.nulls_token, call.nulls_token + 2}, " ");
        if (!call.ignores_nulls || always_ignores) return {};
        const std::size_t least = call.text == "nth_value" ? 2 : 1;
        if (call.args.size() < least || call.args.size() > (is_shift ? 3 : least))
            return with_reason(Reason::wrong_argument_count,
                               tree_.error(call.token, concat("wrong number of arguments to ", call.text, "()")));
        const bool looks_back = call.text == "lag" || call.text == "last_value";
        const std::string function = looks_back ? "weir_last_present" : "weir_first_present";
        replace({call.token, call.token + 1}, call.args.size() == 3 ? "coalesce(" + function : function);
        if (call.args.size() > 1 && !is_same_in_all_rows(*call.args[1]))
            return tree_.error(call.args[1]->token, "with IGNORE NULLS, the number of the row must be a constant");
        if (!is_shift) return {};
        if (!call.over->unit.empty())
            return tree_.error(call.token,
                               concat(call.text, "() with IGNORE NULLS takes no frame: remove ", call.over->unit));
        const std::string frame = looks_back ? " ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING"
                                             : " ROWS BETWEEN 1 FOLLOWING AND UNBOUNDED FOLLOWING";
        const std::size_t last = call.span.last - 1;
        std::string end = concat(call.over->is_bare ? concat("(", tree_.tokens[last].text) : "", frame, ")");
        if (call.args.size() == 3) {  // the default moves behind the window
            replace({call.args[1]->span.last, call.args[2]->span.last}, " ");
            append_all(end, ", ", tree_.text(call.args[2]->span), ")");
        }
        replace({last, last + 1}, std::move(end));
        return {};
    }

    const syntax::Tree& tree_;
    const FindShape& find_;
    std::vector<Edit> edits_;
};

}  // namespace

bool is_aggregate_call(const syntax::Expr& call) {
    if (call.kind != syntax::Kind::call || call.over != nullptr) return false;
    if (call.filter != nullptr || !call.order_by.empty()) return true;
    if (const types::Alias* alias = types::find_alias(call.text, call.args.size())) {
        const types::Function* meant = types::find_function(first_word(alias->form), 1);
        return meant != nullptr && meant->kind == types::Kind::aggregate;
    }
    const types::Function* function = types::find_function(call.text, call.args.size());
    return function != nullptr && function->kind == types::Kind::aggregate;
}

Result<std::vector<Edit>> respell_forms(const syntax::Tree& tree, const FindShape& find) {
    return Respeller(tree, find).run();
}

}  // namespace weir::sql
