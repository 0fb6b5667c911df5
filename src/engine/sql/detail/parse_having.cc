#include "sql/detail/parse_having.h"

#include "base/limits.h"
#include "sql/detail/parse_flow.h"
#include "sql/detail/translate.h"
#include "sql/detail/view_aggregates.h"

#include <algorithm>
#include <array>
#include <set>
#include <utility>

namespace weir::sql {
namespace {

// Words of an expression that name nothing. They are names where they stand in quotes.
constexpr std::array<std::string_view, 32> expression_words = {
    "and",  "or",    "not",      "is",   "null",   "in",     "between", "like", "glob", "match",   "regexp",
    "case", "when",  "then",     "else", "end",    "isnull", "notnull", "cast", "as",   "collate", "escape",
    "true", "false", "distinct", "from", "exists", "select", "where",   "all",  "over", "filter"};

constexpr std::size_t term_tokens_max = 64;  // of a GROUP BY term that is recognised inside a computed column

// How tightly an operator binds, as in SQLite. 0: it ends an expression. Words other than COLLATE count as one level.
int binding_of(const Token& token) {
    constexpr std::array<std::string_view, 6> ends = {"case", "when", "then", "else", "end", "as"};
    if (token.is("(") || token.is(")") || token.is(",") || token.is_one_of(ends)) return 0;
    if (token.is_word("collate") || token.is("~") || token.is("::")) return 7;
    if (token.is("||") || token.is("->") || token.is("->>")) return 6;
    if (token.is("*") || token.is("/") || token.is("%")) return 5;
    if (token.is("+") || token.is("-")) return 4;
    return token.is("&") || token.is("|") || token.is("<<") || token.is(">>") ? 3 : 1;
}

class HavingResolver {
  public:
    HavingResolver(const Cursor& cursor, RowClause clause, HavingNames& names, CreateView& view)
        : cursor_(cursor),
          is_having_(clause == RowClause::having),
          names_(names),
          view_(view),
          sorted_keys_(names.keys.begin(), names.keys.end()) {}

    Result<std::vector<RowPiece>> resolve(TokenSpan span) {
        for (std::size_t i = span.first; i < span.last;) {
            if (const TokenSpan term = long_term_at(i, span); !term.empty()) {
                add(key_of(term), -1, i);
                i = term.last;
                continue;
            }
            const Token& token = cursor_.token(i);
            if (const std::size_t behind = behind_syntax(cursor_, i); behind > i) {
                text(i, behind);
                i = behind;
                continue;
            }
            if (!token.is_name() || is_word_of_expression(token)) {
                i = copy(i, span);
                continue;
            }
            if ((!view_.alias.empty() || !view_.joins.empty()) && is_qualified_name(cursor_, {i, i + 3})) {
                const int key = key_of({i, i + 3});
                if (key < 0) return cursor_.error(token, "'" + cursor_.text({i, i + 3}) + "' is not in GROUP BY");
                add(key, -1, i);
                i += 3;
                continue;
            }
            if (cursor_.token(i + 1).is(".") || (i > span.first && cursor_.token(i - 1).is("."))) {
                return cursor_.error(token, place_of(token) + (is_having_ ? ": HAVING in" : ": a column of") +
                                                " a view takes only unqualified names: GROUP BY terms, "
                                                "names given with AS, aggregates");
            }
            i = cursor_.token(i + 1).is("(") ? TRY(call(i)) : TRY(name(i));
        }
        flush();
        return std::move(pieces_);
    }

  private:
    // The longest GROUP BY term of several tokens that is an operand at token i: `a + b` is one in `(a + b) * 2` and in
    // `a + b > 2`, and not in `a + b * 2`. Never in HAVING, where stored views may mean items by the same names.
    TokenSpan long_term_at(std::size_t i, TokenSpan span) const {
        TokenSpan found;
        if (is_having_) return found;
        int before = i == span.first ? 0 : binding_of(cursor_.token(i - 1));
        if (before == 4 && (i - 1 == span.first || !ends_operand(cursor_.token(i - 2)))) before = 7;         // a sign
        if (i > span.first && cursor_.token(i).is("(") && ends_operand(cursor_.token(i - 1))) return found;  // a call
        int weakest = 8, depth = 0;
        std::string term;
        for (std::size_t at = i; at < std::min(span.last, i + term_tokens_max); ++at) {
            const Token& token = cursor_.token(at);
            term += cursor_.key({at, at + 1});
            const auto next = sorted_keys_.lower_bound(term);
            if (next == sorted_keys_.end() || !next->starts_with(term)) break;
            if (token.is("(") || token.is_word("case")) {
                ++depth;
            } else if (token.is(")") || token.is_word("end")) {
                --depth;
            } else if (depth == 0 && !ends_operand(token) && !token.is_word("cast")) {
                weakest = std::min(weakest, binding_of(token));
            }
            const int after = at + 1 == span.last ? 0 : binding_of(cursor_.token(at + 1));
            const bool is_operand = before < weakest && (after < weakest || (after == weakest && weakest > 1));
            if (at > i && is_operand && !cursor_.token(at + 1).is("(") && *next == term) found = {i, at + 1};
        }
        return found;
    }

    static bool ends_operand(const Token& token) {
        if (token.kind == TokenKind::op) return token.is(")");
        return !is_word_of_expression(token) || token.is_word("end") || token.is_word("null");
    }

    static bool is_word_of_expression(const Token& token) {
        return token.kind == TokenKind::word &&
               std::ranges::any_of(expression_words, [&](std::string_view word) { return token.is_word(word); });
    }

    // Copies what names nothing; answers where the next token is.
    std::size_t copy(std::size_t i, TokenSpan span) {
        const Token& token = cursor_.token(i);
        text(i, i + 1);
        if (token.is_word("collate") && i + 1 < span.last) {
            text(i + 1, i + 2);
            return i + 2;
        }
        if (!token.is_word("as")) return i + 1;
        // CAST(x AS type): up to the parenthesis that closes the CAST.
        std::size_t depth = 0;
        std::size_t at = i + 1;
        for (; at < span.last; ++at) {
            if (cursor_.token(at).is("(")) ++depth;
            if (cursor_.token(at).is(")") && depth-- == 0) break;
            text(at, at + 1);
        }
        return at;
    }

    Result<std::size_t> call(std::size_t i) {
        const auto aggregate = TRY(aggregate_at(cursor_, i));
        if (aggregate) {
            TRY(add_aggregate(*aggregate, i));
            return aggregate->last;
        }
        const TokenSpan whole{i, closing_of(cursor_, i + 1) + 1};
        if (const int key = key_of(whole); key >= 0) {
            add(key, -1, i);
            return whole.last;
        }
        TRY(refuse_aggregates(cursor_, {i, i + 2}));
        text(i, i + 1);
        return i + 1;
    }

    Result<std::size_t> name(std::size_t i) {
        const Token& token = cursor_.token(i);
        const std::string value = token_value(token);
        int key = key_of({i, i + 1});
        int aggregate = -1;
        if (key < 0 && is_having_) {
            int aggregates = 0;
            for (const ViewItem& item : view_.items) {
                if (same_word(item.name, value)) {
                    if (!item.computed.empty()) return add_computed(item, i);
                    key = item.is_aggregate ? -1 : item.key;
                    aggregate = item.is_aggregate ? aggregates : -1;
                    break;
                }
                aggregates += item.is_aggregate ? 1 : 0;
            }
        }
        if (key < 0 && aggregate < 0 && names_.add_bound &&
            (same_word(value, "window_start") || same_word(value, "window_end"))) {
            key = names_.add_bound({i, i + 1});
            names_.keys.push_back(cursor_.key({i, i + 1}));
        }
        if (key < 0 && aggregate < 0 && !is_having_) {
            return cursor_.error(token, "'" + value.substr(0, 60) + "' is neither an aggregate (" +
                                            std::string(aggregate_names()) + ") nor in GROUP BY");
        }
        if (key < 0 && aggregate < 0) {
            return cursor_.error(token, place_of(token) +
                                            ": HAVING can only use GROUP BY terms, names given with AS and " +
                                            "aggregates (" + std::string(aggregate_names()) + ")");
        }
        add(key, aggregate, i);
        return i + 1;
    }

    // In the place of its name, which is this token.
    Result<std::size_t> add_computed(const ViewItem& item, std::size_t token) {
        copied_bytes_ += item.computed_sql.size();
        if (copied_bytes_ > limits::sql_bytes_max)
            return cursor_.error(cursor_.token(token), "with its columns written out, HAVING is too long");
        flush();
        const Places place = {{0, cursor_.token(token).position}};
        pieces_.push_back({"(", -1, -1, place});
        pieces_.insert(pieces_.end(), item.computed.begin(), item.computed.end());
        pieces_.push_back({")", -1, -1, place});
        return token + 1;
    }

    int key_of(TokenSpan span) const {
        const auto found = std::ranges::find(names_.keys, cursor_.key(span));
        return found == names_.keys.end() ? -1 : static_cast<int>(found - names_.keys.begin());
    }

    Status add_aggregate(const AggregateCall& call, std::size_t token) {
        const std::string key = call.key(cursor_);
        auto found = std::ranges::find(names_.aggregates, key);
        if (found == names_.aggregates.end()) {
            if (view_.inner_aggregates.size() == limits::columns_max) {
                return cursor_.error(cursor_.token(is_having_ ? call.argument.first : token),
                                     is_having_ ? "HAVING has at most 200 aggregates of its own"
                                                : "the computed columns have at most 200 aggregates of their own");
            }
            view_.inner_aggregates.push_back(aggregate_item(cursor_, call));
            names_.aggregates.push_back(key);
            found = names_.aggregates.end() - 1;
        }
        add(-1, static_cast<int>(found - names_.aggregates.begin()), token);
        return {};
    }

    void text(std::size_t first, std::size_t last) {
        if (!text_.empty()) text_ += ' ';
        for (const auto& [at, origin] : cursor_.places({first, last}))
            places_.emplace_back(text_.size() + at, origin);
        text_ += cursor_.text({first, last});
    }
    void flush() {
        if (!text_.empty()) pieces_.push_back({std::exchange(text_, {}), -1, -1, std::exchange(places_, {})});
    }
    // In the place of what begins at this token.
    void add(int key, int aggregate, std::size_t token) {
        flush();
        pieces_.push_back({{}, key, aggregate, {{0, cursor_.token(token).position}}});
    }

    const Cursor& cursor_;
    bool is_having_;
    HavingNames& names_;
    CreateView& view_;
    std::set<std::string> sorted_keys_;
    std::vector<RowPiece> pieces_;
    std::size_t copied_bytes_ = 0;  // of computed columns that HAVING names
    std::string text_;
    Places places_;  // of text_
};

}  // namespace

Result<std::vector<RowPiece>> resolve_row(const Cursor& cursor, TokenSpan span, RowClause clause, HavingNames& names,
                                          CreateView& view) {
    return HavingResolver(cursor, clause, names, view).resolve(span);
}

}  // namespace weir::sql
