// Text cut into tokens by PostgreSQL's rules, and written as our parser expects them: bare words in lower case, all
// strings in plain quotes, ~~ as LIKE, and no `pg_catalog.` in front of a name. The named argument `days => 3` becomes
// the two arguments `@days, 3`.
#include "base/ascii.h"
#include "base/limits.h"
#include "base/reason.h"
#include "pgsql/detail/translator.h"
#include "pgsql/lexemes.h"

#include <algorithm>
#include <utility>

namespace weir::pgsql::detail {
namespace {

using syntax::TokenKind;

// Keywords to our parser, and names to PostgreSQL.
constexpr std::string_view only_our_keywords =
    "add alter autoincrement commit delete drop index indexed insert match nothing regexp set transaction update";
constexpr std::string_view operator_marks = "+-*/<>=~!@#%^&|`?";
constexpr std::string_view known_marks =
    "( ) , . ; : :: [ ] + - * / % ^ = <> != < <= > >= || ~ !~ ~* !~* & | << >> -> ->> #> #>> #- ? @> <@ =>";
constexpr std::size_t lexed_tokens_max = 8 * limits::query_tokens_max;  // a long INSERT is divided afterwards

class Lexer {
  public:
    Lexer(std::string_view text, std::deque<std::string>& texts, bool has_named_parameters)
        : text_(text), texts_(texts), has_named_parameters_(has_named_parameters) {}

    Result<std::vector<syntax::Token>> run() {
        while (true) {
            const Lexeme lexeme = next_lexeme(text_, at_);
            if (lexeme.kind == Lexeme::Kind::end) break;
            from_ = at_ = lexeme.begin;
            TRY(token(lexeme));
            if (const syntax::Token& last = tokens_.back();
                last.kind == TokenKind::op && !has_word(known_marks, last.text))
                return with_reason(Reason::unsupported_syntax,
                                   fault(concat("the operator ", last.text, " is not supported")));
            shorten();
            if (tokens_.size() > lexed_tokens_max) return syntax::check_statement_size(0, tokens_.size()).error();
        }
        tokens_.push_back({TokenKind::end, text_.size(), {}});
        return std::move(tokens_);
    }

  private:
    char ahead(std::size_t count) const { return at_ + count < text_.size() ? text_[at_ + count] : '\0'; }
    Error fault(std::string why) const { return syntax::error_at(from_, std::move(why)); }
    void add(TokenKind kind, std::string text) {
        tokens_.push_back({kind, from_, texts_.emplace_back(std::move(text))});
    }
    void add_slice(TokenKind kind, std::size_t size) {
        tokens_.push_back({kind, from_, text_.substr(from_, size)});
        at_ = from_ + size;
    }

    Status token(const Lexeme& lexeme) {
        const char c = text_[at_];
        if (lexeme.kind == Lexeme::Kind::bad && c != '\'' && c != '"') return fault(lexeme.value);
        if ((lower_letter(c) == 'u' && ahead(1) == '&') ||
            ((lower_letter(c) == 'b' || lower_letter(c) == 'x') && ahead(1) == '\''))
            return with_reason(Reason::unsupported_syntax, fault("bit strings and U& are not supported"));
        if (lexeme.kind == Lexeme::Kind::string) {
            add(TokenKind::string, syntax::quote_string(lexeme.value));
            at_ = lexeme.end;
        } else if (lexeme.kind == Lexeme::Kind::word) {
            if (has_word(only_our_keywords, lexeme.value) || (!tokens_.empty() && tokens_.back().is(".")))
                add(TokenKind::quoted, syntax::quoted_name(lexeme.value));
            else
                add(TokenKind::word, lexeme.value);
            at_ = lexeme.end;
        } else if (c == '$' && !is_digit(ahead(1))) {
            return fault("unterminated dollar-quoted string");
        } else if (operator_marks.find(c) != std::string_view::npos) {
            operation();
        } else if (c == '[' || c == ']' || (c == ':' && (ahead(1) == ':' || !has_named_parameters_))) {
            add_slice(TokenKind::op, c == ':' && ahead(1) == ':' ? 2 : 1);
        } else {
            return shared_token();
        }
        return {};
    }

    // What SQLite cuts in the same way.
    Status shared_token() {
        const syntax::Token next = syntax::next_token(text_, at_);
        if (next.kind == TokenKind::bad) return fault(syntax::bad_token_reason(next));
        add_slice(next.kind, next.text.size());
        return {};
    }

    // The longest run of marks is one operator, but a = -1 may be written a=-1.
    void operation() {
        std::string_view marks = text_.substr(at_, 16);
        marks =
            marks.substr(0, std::min({marks.find_first_not_of(operator_marks), marks.find("--"), marks.find("/*")}));
        if (marks.find_first_of("~!@#%^&|`?") == std::string_view::npos)
            while (marks.size() > 1 && (marks.back() == '+' || marks.back() == '-'))
                marks.remove_suffix(1);
        if (!has_word("~~ ~~* !~~ !~~*", marks)) return add_slice(TokenKind::op, marks.size());
        at_ += marks.size();
        if (marks.front() == '!') add(TokenKind::word, "not");
        add(TokenKind::word, marks.back() == '*' ? "ilike" : "like");
    }

    // pg_catalog.x and information_schema.x() become x, OPERATOR(x) becomes x, (t.*) becomes (t), and UNION DISTINCT
    // becomes UNION.
    void shorten() {
        const std::size_t count = tokens_.size();
        if (count >= 3 && tokens_[count - 2].is(".") && tokens_[count - 3].is_name() &&
            syntax::token_value(tokens_[count - 3]) == "pg_catalog") {
            tokens_[count - 3] = {tokens_.back().kind, tokens_[count - 3].position, tokens_.back().text};
            tokens_.resize(count - 2);
        } else if (count >= 4 && tokens_.back().is("(") && tokens_[count - 3].is(".") &&
                   tokens_[count - 4].is_word("information_schema")) {
            tokens_.erase(tokens_.end() - 4, tokens_.end() - 2);
        } else if (count >= 4 && tokens_.back().is(")") && tokens_[count - 3].is("(") &&
                   tokens_[count - 4].is_word("operator")) {
            tokens_[count - 4] = tokens_[count - 2];
            tokens_.resize(count - 3);
        } else if (count >= 2 && tokens_.back().is_word("distinct") &&
                   tokens_[count - 2].is_one_of({"union", "except", "intersect"})) {
            tokens_.pop_back();
        } else if (count >= 5 && tokens_.back().is(")") && tokens_[count - 2].is("*") && tokens_[count - 3].is(".") &&
                   tokens_[count - 5].is("(")) {
            tokens_.erase(tokens_.end() - 3, tokens_.end() - 1);
        } else if (count >= 2 && tokens_.back().is("=>") && tokens_[count - 2].is_name()) {
            syntax::Token& name = tokens_[count - 2];
            name = {TokenKind::parameter, name.position, texts_.emplace_back("@" + syntax::token_value(name))};
            tokens_.back().text = ",";
        }
    }

    std::string_view text_;
    std::deque<std::string>& texts_;
    const bool has_named_parameters_;
    std::vector<syntax::Token> tokens_;
    std::size_t from_ = 0, at_ = 0;
};

}  // namespace

Result<std::vector<syntax::Token>> read_tokens(std::string_view text, std::deque<std::string>& texts,
                                               bool has_named_parameters) {
    return Lexer(text, texts, has_named_parameters).run();
}

}  // namespace weir::pgsql::detail
