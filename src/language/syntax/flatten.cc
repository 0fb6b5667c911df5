#include "syntax/flatten.h"

#include "base/check.h"
#include "syntax/parser.h"

#include <algorithm>
#include <cstddef>
#include <set>
#include <vector>

namespace weir::syntax {
namespace {

constexpr std::size_t chain_group_terms = 32;

bool is_logical_chain(const Expr& expr) {
    return expr.kind == Kind::all_of || expr.kind == Kind::any_of;
}

class Flattener {
  public:
    explicit Flattener(const Tree& tree) : tree_(tree), changes_(tree.tokens.size()) {}

    std::string run(std::string_view text) {
        // Outer nodes come first, so that a chain is grouped with all the chains that it takes in.
        for (auto expr = tree_.exprs.rbegin(); expr != tree_.exprs.rend(); ++expr) {
            if (is_logical_chain(*expr) && !merged_.contains(&*expr)) group_terms(*expr);
            if (expr->kind == Kind::binary) open_first_operand(*expr);
            if (expr->kind == Kind::choice && expr->has_else) merge_else(*expr);
            if (expr->kind == Kind::parentheses && expr->args[0]->kind == Kind::parentheses)
                remove_parentheses(*expr->args[0]);
        }
        std::string out;
        std::size_t copied = 0;
        for (std::size_t at = 0; tree_.tokens[at].kind != TokenKind::end; ++at) {
            const Token& token = tree_.tokens[at];
            out.append(text.substr(copied, token.position - copied)).append(changes_[at].opened, '(');
            out.append(changes_[at].is_removed ? " " : token.text).append(changes_[at].closed, ')');
            copied = token.end();
        }
        return out;
    }

  private:
    struct TokenChange {
        bool is_removed = false;
        std::size_t opened = 0, closed = 0;  // new parentheses before it, and behind it
    };

    void remove(std::size_t first, std::size_t last) {
        for (std::size_t at = first; at < last; ++at)
            changes_[at].is_removed = true;
    }

    void remove_parentheses(const Expr& expr) {
        for (const Expr* at = &expr; at->kind == Kind::parentheses; at = at->args[0])
            changes_[at->span.first].is_removed = changes_[at->span.last - 1].is_removed = true;
    }

    // (a + b) + c. Comparisons stay as they are, because (a LIKE b) LIKE c ESCAPE d is no such chain.
    void open_first_operand(const Expr& expr) {
        const Expr& first = expr.args[0]->bare();
        if (first.kind == Kind::binary && binding_of(expr) > Binding::order && binding_of(first) == binding_of(expr))
            remove_parentheses(*expr.args[0]);
    }

    void group_terms(const Expr& chain) {
        std::vector<TokenSpan> terms;
        for (std::vector<const Expr*> waiting{&chain}; !waiting.empty();) {
            const Expr& term = *waiting.back();
            waiting.pop_back();
            if (term.bare().kind != chain.kind) {
                terms.push_back(term.span);
                continue;
            }
            remove_parentheses(term);
            merged_.insert(&term.bare());
            waiting.insert(waiting.end(), term.bare().args.rbegin(), term.bare().args.rend());
        }
        CHECK(terms.size() >= 2);
        for (std::size_t size = chain_group_terms; size < terms.size(); size *= chain_group_terms) {
            for (std::size_t first = 0; first < terms.size(); first += size) {
                ++changes_[terms[first].first].opened;
                ++changes_[terms[std::min(first + size, terms.size()) - 1].last - 1].closed;
            }
        }
    }

    // A subject must be a column, because any other expression may have another value each time.
    void merge_else(const Expr& outer) {
        const Expr& last = *outer.args.back();
        const Expr& inner = last.bare();
        if (inner.kind != Kind::choice || inner.has_subject != outer.has_subject) return;
        if (outer.has_subject && (inner.args[0]->bare().kind != Kind::column ||
                                  tree_.text(inner.args[0]->span) != tree_.text(outer.args[0]->span)))
            return;
        remove(last.span.first - 1, inner.has_subject ? inner.args[0]->span.last : inner.span.first + 1);
        remove(inner.span.last - 1, last.span.last);
    }

    const Tree& tree_;
    std::vector<TokenChange> changes_;  // by token
    std::set<const Expr*> merged_;      // the chains whose terms are grouped
};

}  // namespace

std::string flattened(std::string_view text, const Tree& tree) {
    return Flattener(tree).run(text);
}

}  // namespace weir::syntax
