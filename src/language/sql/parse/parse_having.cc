// What the names in HAVING and in computed columns mean: GROUP BY terms, items of the SELECT list, aggregates.
#include "base/limits.h"
#include "base/semantics_rules.h"
#include "sql/parse/parsers.h"
#include "sql/parse/view_aggregates.h"
#include "syntax/parser.h"

#include <algorithm>
#include <array>
#include <utility>

namespace weir::sql {
namespace {

constexpr std::size_t term_tokens_max = 64;  // of a GROUP BY term that is recognised inside a computed column

// Before since::query_syntax, a term of several tokens is found only between operators that clearly bind looser.
bool is_found_by_early_parser(const Cursor& cursor, const syntax::Expr& term, const syntax::Expr& whole) {
    const Token &before = cursor.token(term.span.first - 1), &after = cursor.token(term.span.last);
    if (binding_of(term) == syntax::Binding::concat) return !before.is("||") && !after.is("::");
    if (binding_of(term) > syntax::Binding::order && !term.is(syntax::Op::power) &&
        term.kind != syntax::Kind::at_time_zone)
        return true;
    const auto is_end = [](const Token& token) {
        return token.is("(") || token.is(")") || token.is(",") ||
               token.is_one_of({"case", "when", "then", "else", "end", "as"});
    };
    return (term.span.first == whole.span.first || is_end(before)) &&
           (term.span.last == whole.span.last || is_end(after));
}

class HavingResolver {
  public:
    HavingResolver(Cursor& cursor, const syntax::Expr& whole, RowClause clause, HavingNames& names, CreateView& view)
        : cursor_(cursor),
          whole_(whole),
          is_having_(clause == RowClause::having),
          names_(names),
          view_(view),
          copied_(whole.span.first) {}

    Result<std::vector<RowPiece>> resolve() {
        TRY(visit(whole_));
        flush(whole_.span.last);
        return std::move(pieces_);
    }

  private:
    Status visit(const syntax::Expr& expr) {
        if (expr.kind == syntax::Kind::column || expr.kind == syntax::Kind::clock) return column(expr);
        if (const Token* over = expr.over == nullptr ? nullptr : find_over(cursor_, expr))
            return cursor_.unsupported(*over, "OVER (window functions) in a view is not built yet");
        if (const auto aggregate = TRY(aggregate_of(cursor_, expr))) return add_aggregate(*aggregate, expr.span);
        // HAVING looks only for calls, because stored views may mean items by the names in other terms.
        const bool is_call = expr.kind == syntax::Kind::call || expr.cast_form == syntax::CastForm::try_cast;
        const std::size_t tokens = expr.span.last - expr.span.first;
        const bool may_be_key = is_call || (!is_having_ && tokens > 1 && tokens <= term_tokens_max);
        const int key = may_be_key ? key_of(expr.span) : -1;
        const bool is_new = key >= 0 && !is_found_by_early_parser(cursor_, expr, whole_);
        if (key >= 0 && (!is_new || view_.semantics == 0 || view_.semantics >= since::query_syntax)) {
            if (is_new) cursor_.require(since::query_syntax);
            add(key, -1, expr.span);
            return {};
        }
        TRY(refuse_aggregate(cursor_, expr));
        // Before since::query_syntax, BOTH, LEADING, TRAILING and FOR are names here.
        if (expr.call_form >= syntax::CallForm::both || has_computed_operand(cursor_.tokens(), expr) ||
            (expr.args.size() > 1 && expr.kind == syntax::Kind::call &&
             cursor_.token(expr.args.back()->span.first - 1).is_word("FOR")))
            cursor_.require(since::query_syntax);
        for (const syntax::Expr* part : parts_of(expr)) {
            Status visited = visit(*part);
            if (visited) continue;
            TRY(check_function_exists(cursor_, expr));
            return visited;
        }
        return {};
    }

    Status column(const syntax::Expr& expr) {
        const Token& token = cursor_.token(expr.token);
        if (expr.path.size() <= 1) return token.is_word("true") || token.is_word("false") ? Status() : name(expr.token);
        if ((view_.alias.empty() && view_.joins.empty()) || expr.path.size() > 2)
            return cursor_.error(token, place_of(token) + (is_having_ ? ": HAVING in" : ": a column of") +
                                            " a view takes only unqualified names: GROUP BY terms, "
                                            "names given with AS, aggregates");
        const int key = key_of(expr.span);
        if (key < 0) {
            const bool is_there_bare = key_of({expr.span.last - 1, expr.span.last}) >= 0;
            return cursor_.error(token, concat("'", cursor_.text(expr.span), "' is not in GROUP BY",
                                               is_there_bare ? ", which has unqualified names: write both alike" : ""));
        }
        add(key, -1, expr.span);
        return {};
    }

    Status name(std::size_t i) {
        const Token& token = cursor_.token(i);
        const std::string value = token_value(token);
        int key = key_of({i, i + 1});
        int aggregate = -1;
        if (key < 0) {
            int aggregates = 0;
            for (const ViewItem& item : view_.items) {
                if (!is_having_ &&
                    item.position >= static_cast<std::int64_t>(cursor_.token(whole_.span.first).position))
                    break;
                const bool is_bound = same_word(value, "window_start") || same_word(value, "window_end");
                if (same_word(item.name, value) && (is_having_ || !is_bound)) {
                    if (!is_having_) names_.aliases.emplace_back(i, &item - view_.items.data());
                    if (!item.computed.empty()) return add_computed(item, i);
                    key = item.is_aggregate ? -1 : item.key;
                    aggregate = item.is_aggregate ? aggregates : -1;
                    break;
                }
                aggregates += item.is_aggregate ? 1 : 0;
            }
        }
        if (key < 0 && aggregate < 0) {
            if (names_.add_bound && (same_word(value, "window_start") || same_word(value, "window_end"))) {
                key = names_.add_bound({i, i + 1});
                names_.keys.push_back(cursor_.key({i, i + 1}));
            } else if (is_having_) {
                return cursor_.error(
                    i, concat(place_of(token),
                              ": HAVING can only use GROUP BY terms, names given with AS and aggregates (",
                              aggregate_names, ")"));
            } else {
                return cursor_.error(i, concat("'", value.substr(0, 60), "' is neither an aggregate (", aggregate_names,
                                               ") nor in GROUP BY"));
            }
        }
        add(key, aggregate, {i, i + 1});
        return {};
    }

    // In the place of its name, which is this token.
    Status add_computed(const ViewItem& item, std::size_t token) {
        copied_bytes_ += item.computed_sql.size();
        if (copied_bytes_ > limits::sql_bytes_max)
            return cursor_.error(token, "with its columns written out, HAVING is too long");
        flush(token);
        const Places place = {{0, cursor_.token(token).position}};
        pieces_.push_back({"(", -1, -1, place});
        pieces_.insert(pieces_.end(), item.computed.begin(), item.computed.end());
        pieces_.push_back({")", -1, -1, place});
        copied_ = token + 1;
        return {};
    }

    int key_of(TokenSpan span) const {
        const auto found = std::ranges::find(names_.keys, cursor_.key(span));
        return found == names_.keys.end() ? -1 : static_cast<int>(found - names_.keys.begin());
    }

    Status add_aggregate(const AggregateCall& call, TokenSpan span) {
        const std::string key = call.key(cursor_, names_.revision);
        auto found = std::ranges::find(names_.aggregates, key);
        if (found == names_.aggregates.end()) {
            if (view_.inner_aggregates.size() == limits::columns_max)
                return cursor_.error(is_having_ ? call.argument.first : span.first,
                                     is_having_ ? "HAVING has at most 200 aggregates of its own"
                                                : "the computed columns have at most 200 aggregates of their own");
            view_.inner_aggregates.push_back(aggregate_item(cursor_, call));
            view_.inner_aggregates.back().revision = names_.revision;
            names_.aggregates.push_back(key);
            found = names_.aggregates.end() - 1;
        }
        add(-1, static_cast<int>(found - names_.aggregates.begin()), span);
        return {};
    }

    // Copies the tokens before `until`, which name nothing.
    void flush(std::size_t until) {
        RowPiece piece{{}, -1, -1, {}};
        for (; copied_ < until; ++copied_) {
            if (!piece.text.empty()) piece.text += ' ';
            piece.places.emplace_back(piece.text.size(), cursor_.token(copied_).position);
            piece.text += cursor_.token(copied_).text;
        }
        if (!piece.text.empty()) pieces_.push_back(std::move(piece));
    }
    // In the place of these tokens.
    void add(int key, int aggregate, TokenSpan span) {
        flush(span.first);
        pieces_.push_back({{}, key, aggregate, {{0, cursor_.token(span.first).position}}});
        copied_ = span.last;
    }

    Cursor& cursor_;
    const syntax::Expr& whole_;
    bool is_having_;
    HavingNames& names_;
    CreateView& view_;
    std::vector<RowPiece> pieces_;
    std::size_t copied_;            // the first token that is in no piece yet
    std::size_t copied_bytes_ = 0;  // of computed columns that HAVING names
};

}  // namespace

Result<std::vector<RowPiece>> resolve_row(Cursor& cursor, const syntax::Expr& expr, RowClause clause,
                                          HavingNames& names, CreateView& view) {
    return HavingResolver(cursor, expr, clause, names, view).resolve();
}

}  // namespace weir::sql
