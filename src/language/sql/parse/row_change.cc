#include "sql/parse/row_change.h"

#include "base/reason.h"
#include "syntax/change.h"
#include "types/functions.h"

#include <algorithm>
#include <utility>

namespace weir::sql {
namespace {

bool reads_several_rows(const syntax::Expr* whole) {
    return whole != nullptr && contains(*whole, [](const syntax::Expr& expr) {
               if (expr.kind != syntax::Kind::call) return false;
               const types::Function* function = types::find_function(expr.text, expr.args.size());
               return expr.over != nullptr || (function != nullptr && function->kind == types::Kind::aggregate);
           });
}

class RowChangeReader {
  public:
    RowChangeReader(const syntax::Tree& tree, const syntax::Change& change) : tree_(tree), change_(change) {}

    Result<Statement> read() const {
        TRY(check_no_aggregates());
        if (change_.verb == Verb::insert) return Statement(insertion());
        if (change_.verb == Verb::deletion) return Statement(TRY(deletion()));
        Update update = begun<Update>();
        update.assignments = assignments();
        if (update.assignments.empty()) update.selection = selection();
        return Statement(std::move(update));
    }

  private:
    using Verb = syntax::Change::Verb;

    WrittenExpression written(TokenSpan span) const {
        if (span.empty()) return {};
        return {std::string(tree_.text(span)), static_cast<std::int64_t>(tree_.begin(span))};
    }
    WrittenExpression written(const syntax::Expr* expr) const {
        return written(expr != nullptr ? expr->span : TokenSpan());
    }

    // The expressions become items of a SELECT, where an aggregate would merge the rows.
    Status check_no_aggregates() const {
        std::vector<const syntax::Expr*> values = {change_.where};
        for (const syntax::Assignment& assignment : change_.assignments)
            values.push_back(assignment.value);
        if (const auto found = std::ranges::find_if(values, reads_several_rows); found != values.end())
            return with_reason(Reason::misplaced_aggregate,
                               tree_.error((*found)->span.first,
                                           "SET and WHERE cannot use an aggregate or a window function directly: "
                                           "put it into a subquery"));
        const auto item = std::ranges::find_if(change_.returning, reads_several_rows, &syntax::Item::value);
        if (item == change_.returning.end() || change_.verb == Verb::select) return {};
        return with_reason(
            Reason::misplaced_aggregate,
            tree_.error(
                item->span.first,
                "RETURNING gives one row for each changed row, so it cannot use an aggregate or a window function"));
    }

    template <class Kind>
    Kind begun() const {
        Kind out;
        out.name = change_.target.name;
        out.alias = change_.target.alias.value_or("");
        out.from = written(change_.from_span);
        out.allows_stale = change_.allows_stale;
        if (change_.verb != Verb::insert) out.where = written(change_.where);
        for (const syntax::Item& item : change_.returning)
            if (!change_.is_explained) out.returning.push_back(returned(item));
        for (const syntax::Expr& expr : tree_.exprs)
            if (expr.kind == syntax::Kind::parameter) out.parameters.push_back({written(&expr), expr.number});
        return out;
    }

    ReturnedItem returned(const syntax::Item& item) const {
        if (item.value == nullptr) return {.value = written(item.span), .star = syntax::dotted_name(item.table)};
        ReturnedItem out{written(item.span), item.alias};
        walk(*item.value, [&](const syntax::Expr& part) {
            if (part.path.empty() || tree_.tokens[part.token].is_one_of({"true", "false"})) return true;
            out.names.push_back({written(&part), {}});
            for (const syntax::Name& name : part.path)
                out.names.back().path.push_back(name.text);
            return true;
        });
        return out;
    }

    std::vector<Assignment> assignments() const {
        std::vector<Assignment> out;
        out.reserve(change_.assignments.size());
        for (const syntax::Assignment& one : change_.assignments)
            out.push_back({one.column, written(one.value), one.is_excluded()});
        return out;
    }

    Selection selection() const {
        if (change_.query == nullptr) return {};
        const syntax::Query& query = *change_.query;
        const syntax::Select& select = *query.selects[0];
        return {.head = written(TokenSpan{select.span.first, select.items_end}),
                .order_by = written(TokenSpan{select.span.last, query.order_end}),
                .limit = written(query.limit),
                .offset = written(query.offset),
                .merges_rows = select.is_distinct || !select.distinct_on.empty() ||
                               std::ranges::any_of(select.items, reads_several_rows, &syntax::Item::value) ||
                               std::ranges::any_of(query.order_by, reads_several_rows, &syntax::Sort::value)};
    }

    void replace_defaults(Insert& insert) const {
        for (std::size_t row = 0; row < change_.rows.size(); ++row) {
            const std::vector<const syntax::Expr*>& values = change_.rows[row].values;
            std::size_t token = change_.rows[row].span.first + 1;
            for (std::size_t c = 0; c < values.size(); ++c) {
                const std::size_t position = tree_.tokens[token].position - tree_.begin(change_.source_span);
                token = (values[c] != nullptr ? values[c]->span.last : token + 1) + 1;  // behind the comma
                if (values[c] != nullptr) continue;
                insert.defaults.push_back({row, c});
                insert.query.replace(position, Insert::default_text.size(), Insert::default_text);
            }
        }
    }

    Insert insertion() const {
        using Action = syntax::Change::OnConflict;
        Insert insert = begun<Insert>();
        insert.columns = change_.columns;
        insert.query = tree_.text(change_.source_span);
        insert.query_position = static_cast<std::int64_t>(tree_.begin(change_.source_span));
        replace_defaults(insert);
        const syntax::Select* copied = change_.query != nullptr ? whole_rows_of(*change_.query) : nullptr;
        if (copied != nullptr && insert.columns.empty() &&
            copied->from[0].span.last == copied->from[0].span.first + 1) {
            insert.source = copied->from[0].name;
            insert.condition = written(copied->where).text;
        }
        insert.replaces = change_.on_conflict == Action::replace;
        if (change_.on_conflict != Action::unsaid && !insert.replaces)
            insert.on_conflict = {change_.conflict_key, assignments(), written(change_.where)};
        return insert;
    }

    Result<DeleteRows> deletion() const {
        if (change_.where == nullptr) return tree_.error(change_.returning_token, "DELETE needs WHERE and a condition");
        DeleteRows out = begun<DeleteRows>();
        const std::string exists =
            change_.from.empty() ? "" : concat("EXISTS (SELECT 1 FROM ", out.from.text, " WHERE ");
        out.condition = concat(exists, out.where.text, exists.empty() ? "" : ")");
        out.condition_position = out.where.position - std::ssize(exists);
        out.cascade = change_.cascades;
        out.is_explained = change_.is_explained;
        out.forgets_ids = change_.forgets_ids;
        out.rebuilds = change_.rebuilds;
        out.keeps_results = change_.keeps_results;
        out.kept_flows = change_.kept_flows;
        out.keeps_history = change_.keeps_history || (change_.is_explained && !change_.returning.empty());
        return out;
    }

    const syntax::Tree& tree_;
    const syntax::Change& change_;
};

bool has_adjacent_words(std::span<const Token> tokens, std::string_view first, std::string_view second) {
    const auto are_those = [&](const Token& a, const Token& b) { return a.is_word(first) && b.is_word(second); };
    return std::ranges::adjacent_find(tokens, are_those) != tokens.end();
}

}  // namespace

bool is_row_change(std::span<const Token> tokens) {
    if (tokens[0].is_word("SELECT")) return has_adjacent_words(tokens, "FOR", "UPDATE");
    return tokens[0].is_word("EXPLAIN") ? tokens[1].is_one_of({"DELETE", "UPDATE"})
                                        : tokens[0].is_one_of({"INSERT", "UPDATE", "DELETE"});
}

Result<Statement> row_change_of(std::span<const Token> tokens) {
    syntax::Tree tree(tokens);
    const syntax::Change change = TRY(syntax::parse_change(tree, syntax::Grammar::weir));
    return RowChangeReader(tree, change).read();
}

std::optional<DeleteRows> recorded_deletion(std::string_view text) {
    const std::vector<Token> words = names_in(text);
    if (words.size() < 4 || !words[0].is_word("DELETE")) return std::nullopt;
    std::size_t at = words[2].is_word("ONLY") && !syntax::is_never_name(words[3].text) ? 3 : 2;
    if (at + 1 < words.size() && text.find('.', words[at].end()) < words[at + 1].position) ++at;  // public.
    DeleteRows deletion;
    deletion.name = token_value(words[at]);
    deletion.keeps_history = has_adjacent_words(words, "KEEP", "HISTORY");
    deletion.forgets_ids = has_adjacent_words(words, "FORGET", "IDS") ||
                           std::ranges::any_of(words, [](const Token& word) { return word.is_word("REBUILD"); });
    return deletion;
}

}  // namespace weir::sql
