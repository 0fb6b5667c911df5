#include "sql/parse/cursor.h"

#include "base/ascii.h"
#include "base/check.h"
#include "base/number_text.h"
#include "base/reason.h"
#include "base/semantics_rules.h"
#include "base/text.h"
#include "record/time.h"
#include "sql/view_statements.h"
#include "syntax/parser.h"

#include <algorithm>
#include <array>
#include <iterator>

namespace weir::sql {
namespace {

bool looks_like_word(std::string_view text) {
    return !text.empty() && std::ranges::all_of(text, [](char c) { return c >= 'A' && c <= 'Z'; });
}

// The parser of format 3 ends an expression at these, unless they stand in parentheses. In ON it goes on after a
// duration that AND follows.
bool is_new_syntax(const std::vector<Token>& tokens, const syntax::Expr& root) {
    constexpr auto ends = std::to_array<std::string_view>(
        {"where", "group", "having", "order", "limit", "lateness", "emit", "select", "by", "on", "join", "union"});
    const bool is_on = root.span.first > 0 && tokens[root.span.first - 1].is_word("on");
    std::set<std::size_t> new_forms;
    walk(root, [&](const syntax::Expr& part) {
        if (has_computed_operand(tokens, part)) new_forms.insert(part.token);
        return true;
    });
    std::size_t depth = 0;
    for (std::size_t i = root.span.first; i < root.span.last; ++i) {
        const Token& token = tokens[i];
        const bool ends_bound = is_on && (i + 1 == root.span.last || tokens[i + 1].is_word("and"));
        const bool is_end = (token.kind == TokenKind::duration && !ends_bound) || new_forms.contains(i) ||
                            (token.is_one_of(ends) && !tokens[i - 1].is_word("within"));
        if (depth == 0 && is_end) return true;
        depth = token.is("(") ? depth + 1 : token.is(")") ? depth - 1 : depth;
    }
    return false;
}

}  // namespace

bool has_computed_operand(std::span<const Token> tokens, const syntax::Expr& expr) {
    const bool is_interval = expr.kind == syntax::Kind::interval;
    if (!is_interval && !expr.is(syntax::Op::ilike) && expr.kind != syntax::Kind::at_time_zone) return false;
    const TokenKind first = tokens[expr.args[is_interval ? 0 : 1]->span.first].kind;
    return first != TokenKind::string && !(is_interval && first == TokenKind::number);
}

std::string_view nearest_word(std::string_view written, const std::vector<std::string_view>& candidates) {
    constexpr std::size_t word_bytes_max = 31;
    const std::string folded = lower_ascii(written);
    std::string_view best;
    std::size_t least = written.size() <= 3 ? 2 : 3;  // a short word two edits away is another word
    for (const std::string_view candidate : candidates) {
        if (std::max(folded.size(), candidate.size()) > word_bytes_max) continue;
        const std::size_t distance = edit_distance(folded, lower_ascii(candidate));
        if (distance > 0 && distance < least && distance < candidate.size()) {
            best = candidate;
            least = distance;
        }
    }
    return best;
}

std::string suggestion(std::string_view written, const std::vector<std::string_view>& candidates) {
    const std::string_view near = nearest_word(written, candidates);
    return near.empty() ? "" : concat("; did you mean ", near, "?");
}

Cursor::Cursor(std::vector<Token> tokens) : tokens_(std::move(tokens)) {
    CHECK(!tokens_.empty() && tokens_.back().kind == TokenKind::end);
}

std::vector<Token> Cursor::tokens_before(std::size_t index) const {
    std::vector<Token> before(tokens_.data(), &tokens_[index]);
    before.push_back({TokenKind::end, tokens_[index].position, tokens_[index].text.substr(0, 0)});
    return before;
}

bool Cursor::sees(std::initializer_list<std::string_view> words) const {
    std::size_t ahead = 0;
    return std::ranges::all_of(words, [&](std::string_view word) { return peek(ahead++).is_word(word); });
}

bool Cursor::accept(std::initializer_list<std::string_view> words) {
    if (!sees(words)) return false;
    at_ += words.size();
    return true;
}

bool Cursor::accept_op(std::string_view op) {
    if (!peek().is(op)) return false;
    next();
    return true;
}

Status Cursor::expect(std::initializer_list<std::string_view> words) {
    for (const std::string_view word : words) {
        if (!accept({word})) return unexpected({word});
    }
    return {};
}

Status Cursor::expect_op(std::string_view op, std::string_view after) {
    if (accept_op(op)) return {};
    return error_near(concat("expected '", op, "' after ", after));
}

Result<bool> Cursor::if_exists() {
    if (!accept({"IF"})) return false;
    TRY(expect({"EXISTS"}));
    return true;
}

Result<bool> Cursor::if_not_exists() {
    if (accept({"IF", "NOT", "EXISTS"})) return true;
    return accept({"IF"}) ? unexpected({"NOT EXISTS"}) : Result<bool>(false);
}

Result<bool> Cursor::accept_once(std::initializer_list<std::string_view> words) {
    if (sees(words)) TRY(once(peek(), join_with({words.begin(), words.end()}, " ")));
    return accept(words);
}

Status Cursor::once(const Token& where, const std::string& clause) {
    return clauses_.insert(clause).second ? Status() : error(where, clause + " is given twice");
}

Result<std::string> Cursor::name(std::string_view what) {
    if (!peek().is_name()) return unexpected({what});
    if (token_value(peek()).empty()) return error(concat("expected ", what, ", found an empty name"));
    return token_value(next());
}

Result<std::vector<NameAt>> Cursor::names(std::string_view before, std::string_view one, std::string_view all) {
    TRY(expect_op("(", before));
    std::vector<NameAt> found;
    do
        found.push_back({TRY(name(one)), previous().position});
    while (accept_op(","));
    TRY(expect_op(")", all));
    return found;
}

Status Cursor::check_name_end() const {
    if (!peek().is("-") && !peek().is(".")) return {};
    return error_near("a name that contains '-' or '.' needs double quotes");
}

Result<std::string> Cursor::string(std::string_view what) {
    if (peek().kind != TokenKind::string) return error_near(concat("expected ", what));
    return token_value(next());
}

Result<std::string> Cursor::filled_string(std::string_view what) {
    return peek().text == "''" ? error_near(concat("expected ", what)) : string(what);
}

Result<std::int64_t> Cursor::duration(std::string_view what) {
    const Token& token = peek();
    std::optional<std::int64_t> ms;
    if (token.kind == TokenKind::duration) ms = record::parse_duration_ms(token.text);
    if (token.kind == TokenKind::string) ms = record::parse_duration_ms(token_value(token));
    if (token.kind == TokenKind::number && token.text == "0") ms = 0;
    if (!ms)
        return error_near(concat("expected a duration after ", what,
                                 ": a number and its unit (ms, s, m, h, d or w), such as 30s, 15m or 7d"));
    if (*ms > duration_ms_max) return error(concat("the duration after ", what, " may not exceed 36500d"));
    next();
    return *ms;
}

Result<std::int64_t> Cursor::integer(std::string_view what, std::int64_t least, std::int64_t greatest) {
    const std::optional<std::int64_t> value = number_from<std::int64_t>(peek().text);
    if (peek().kind != TokenKind::number || !value || *value < least || *value > greatest)
        return error_near(concat("expected a number from ", least, " to ", greatest, " after ", what));
    next();
    return *value;
}

Result<TokenSpan> Cursor::parenthesised(std::string_view what) {
    TRY(expect_op("(", what));
    const std::size_t first = at_;
    for (std::size_t depth = 1; depth > 0;) {
        const Token& token = next();
        if (token.kind == TokenKind::end) return error(first - 1, concat("the '(' after ", what, " has no ')'"));
        if (token.is("(")) ++depth;
        if (token.is(")")) --depth;
    }
    return TokenSpan{first, at_ - 1};
}

Result<const syntax::Expr*> Cursor::tree(std::string_view what) {
    if (!tree_) tree_ = std::make_shared<syntax::Tree>(tokens_);
    auto parsed = parse_expression_at(*tree_, syntax::Grammar::weir, at_);
    if (!parsed) {
        // Our additions refuse what views of SEMANTICS 1 and 2 may have, such as 2026-03-01 for a difference.
        const std::int64_t fault = parsed.error().position;
        auto plain = parse_expression_at(*tree_, syntax::Grammar::sqlite, at_);
        if (plain && static_cast<std::int64_t>(tree_->end(plain.value()->span)) > fault) {
            parsed = std::move(plain);
        } else if (parsed.error().reason == Reason::missing_expression) {
            const Token where =
                *std::ranges::lower_bound(tokens_, static_cast<std::size_t>(fault), {}, &Token::position);
            return error(where, concat(place_of(where), ": syntax error, expected ",
                                       where.position == peek().position ? "" : "the rest of ", what));
        }
    }
    const syntax::Expr* root = TRY(std::move(parsed));
    if (is_new_syntax(tokens_, *root)) require(since::query_syntax);
    at_ = root->span.last;
    return root;
}

Result<int> Cursor::semantics(int oldest) {
    const std::int64_t said = TRY(integer("SEMANTICS", oldest, semantics_newest));
    if (said == semantics_only_of_row_views)
        return error(previous(), concat("SEMANTICS ", said, " is only for views over tables and views; leave it out"));
    return static_cast<int>(said);
}

Status Cursor::settle_semantics(int& semantics, bool& is_implied) const {
    if (semantics >= needed_semantics_) return {};
    if (semantics != 0) return error(concat("this statement has syntax that needs SEMANTICS ", needed_semantics_));
    semantics = needed_semantics_;
    is_implied = true;
    return {};
}

Placed Cursor::placed(TokenSpan span) const {
    Placed out;
    for (std::size_t i = span.first; i < span.last; ++i) {
        if (i > span.first && tokens_[i - 1].end() != tokens_[i].position) out.sql.push_back(' ');
        out.places.emplace_back(out.sql.size(), tokens_[i].position);
        out.sql += tokens_[i].text;
    }
    return out;
}

std::string Cursor::key(TokenSpan span) const {
    std::string out;
    for (std::size_t i = span.first; i < span.last; ++i) {
        const Token& token = tokens_[i];
        // A quoted name and a bare one are the same column; the mark keeps a name and a string of one spelling apart.
        if (token.is_name())
            out += key_of_name(token_value(token));
        else
            out += '\x1f' + (token.kind == TokenKind::number ? lower_ascii(token.text) : std::string(token.text));
    }
    return out;
}

std::string Cursor::key_of_name(std::string_view name) {
    return '\x1e' + lower_ascii(name);
}

Error Cursor::unexpected(std::initializer_list<std::string_view> expected) const {
    std::vector<std::string_view> words;
    std::ranges::copy_if(expected, std::back_inserter(words), looks_like_word);
    return error_near("expected " +
                      join_with({expected.begin(), expected.end()}, expected.size() == 2 ? " or " : ", ") +
                      (peek().kind == TokenKind::word ? suggestion(peek().text, words) : ""));
}

}  // namespace weir::sql
