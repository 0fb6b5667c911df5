// Text cut into tokens by PostgreSQL's rules, and written as our parser expects them: bare words in lower case, all
// strings in plain quotes, ~~ as LIKE, and no `pg_catalog.` in front of a name. The named argument `days => 3` becomes
// the two arguments `:days, 3`.
#include "base/ascii.h"
#include "base/reason.h"
#include "base/utf8.h"
#include "pgsql/detail/translator.h"

#include <algorithm>
#include <cstdint>
#include <utility>

namespace weir::pgsql::detail {
namespace {

using syntax::TokenKind;

// Keywords to our parser, and names to PostgreSQL.
constexpr std::string_view only_our_keywords =
    "add alter autoincrement commit delete drop glob index indexed insert match nothing regexp set transaction update";
constexpr std::string_view operator_marks = "+-*/<>=~!@#%^&|`?";
constexpr std::string_view known_marks =
    "( ) , . ; : :: [ ] + - * / % ^ = <> != < <= > >= || ~ !~ ~* !~* & | << >> -> ->> #> #>> ? @> <@ =>";

class Lexer {
  public:
    Lexer(std::string_view text, std::deque<std::string>& texts) : text_(text), texts_(texts) {}

    Result<std::vector<syntax::Token>> run() {
        while (true) {
            TRY(skip_blanks());
            from_ = at_;
            if (at_ == text_.size()) break;
            TRY(token());
            if (const syntax::Token& last = tokens_.back();
                last.kind == TokenKind::op && !has_word(known_marks, last.text))
                return with_reason(Reason::unsupported_syntax,
                                   fault(concat("the operator ", last.text, " is not supported")));
            shorten();
        }
        tokens_.push_back({TokenKind::end, text_.size(), {}});
        return std::move(tokens_);
    }

  private:
    bool sees(std::string_view start) const { return text_.substr(at_).starts_with(start); }
    char ahead(std::size_t count) const { return at_ + count < text_.size() ? text_[at_ + count] : '\0'; }
    Error fault(std::string why) const { return syntax::error_at(from_, std::move(why)); }
    void add(TokenKind kind, std::string text) {
        tokens_.push_back({kind, from_, texts_.emplace_back(std::move(text))});
    }
    void add_slice(TokenKind kind, std::size_t size) {
        tokens_.push_back({kind, from_, text_.substr(from_, size)});
        at_ = from_ + size;
    }

    Status skip_blanks() {
        for (std::size_t comments = 0; at_ < text_.size() || comments > 0;) {
            if (at_ >= text_.size()) return fault("unterminated /* comment");
            if (sees("/*")) {
                if (comments++ == 0) from_ = at_;
                at_ += 2;
            } else if (comments > 0 && sees("*/")) {
                --comments;
                at_ += 2;
            } else if (comments == 0 && sees("--")) {
                at_ = std::min(text_.find_first_of("\r\n", at_), text_.size());
            } else if (comments > 0 || std::string_view(" \t\n\r\f").find(text_[at_]) != std::string_view::npos) {
                ++at_;
            } else {
                break;
            }
        }
        return {};
    }

    Status token() {
        const char c = text_[at_];
        if (lower_letter(c) == 'e' && ahead(1) == '\'') return escaped_string();
        if ((lower_letter(c) == 'u' && ahead(1) == '&') ||
            ((lower_letter(c) == 'b' || lower_letter(c) == 'x') && ahead(1) == '\''))
            return with_reason(Reason::unsupported_syntax, fault("bit strings and U& are not supported"));
        if (c == '$' && !is_digit(ahead(1))) return dollar_string();
        if (operator_marks.find(c) != std::string_view::npos)
            operation();
        else if (c == '[' || c == ']' || c == ':')
            add_slice(TokenKind::op, sees("::") ? 2 : 1);
        else
            return shared_token();
        return {};
    }

    // What SQLite cuts in the same way.
    Status shared_token() {
        const syntax::Token next = syntax::next_token(text_, at_);
        if (next.kind == TokenKind::bad) return fault(syntax::bad_token_reason(next));
        add_slice(next.kind, next.text.size());
        if (next.kind != TokenKind::word) return {};
        tokens_.pop_back();
        std::string word = lower_ascii(next.text);
        const bool is_name = has_word(only_our_keywords, word) || (!tokens_.empty() && tokens_.back().is("."));
        add(is_name ? TokenKind::quoted : TokenKind::word, is_name ? syntax::quoted_name(word) : std::move(word));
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

    Status dollar_string() {
        const std::size_t tag_end = text_.find('$', at_ + 1);
        const std::string_view tag = text_.substr(at_, tag_end - at_ + 1);
        const std::size_t close = tag_end == std::string_view::npos ? tag_end : text_.find(tag, tag_end + 1);
        if (close == std::string_view::npos) return fault("unterminated dollar-quoted string");
        add(TokenKind::string, syntax::quote_string(text_.substr(tag_end + 1, close - tag_end - 1)));
        at_ = close + tag.size();
        return {};
    }

    std::uint32_t digits(int base, int count_max) {
        std::uint32_t value = 0;
        for (; count_max > 0 && hex_value(ahead(0)) >= 0 && hex_value(ahead(0)) < base; --count_max)
            value = value * static_cast<std::uint32_t>(base) + static_cast<std::uint32_t>(hex_value(text_[at_++]));
        return value;
    }

    Status escaped_string() {
        std::string value;
        for (at_ += 2; !sees("'") || sees("''");) {
            if (at_ + 1 >= text_.size()) return fault("unterminated quoted string");
            const char c = text_[at_++];
            if (c != '\\') {
                value += c;
                at_ += c == '\'' ? 1 : 0;
            } else if (ahead(0) >= '0' && ahead(0) <= '7') {
                value += static_cast<char>(digits(8, 3));
            } else if (const char letter = text_[at_++]; letter == 'x' && hex_value(ahead(0)) >= 0) {
                value += static_cast<char>(digits(16, 2));
            } else if (letter == 'u' || letter == 'U') {
                std::uint32_t code = digits(16, letter == 'u' ? 4 : 8);
                if (code >> 10 == 0x36 && sees("\\u")) {  // the first half of a surrogate pair
                    at_ += 2;
                    code = 0x10000 + ((code & 0x3ff) << 10) + (digits(16, 4) & 0x3ff);
                }
                if (code > 0x10ffff || code >> 11 == 0x1b) return fault("invalid Unicode escape");
                append_code_point(value, code);
            } else {
                const std::size_t known = std::string_view("bfnrt").find(letter);
                value += known == std::string_view::npos ? letter : "\b\f\n\r\t"[known];
            }
        }
        ++at_;
        if (value.find('\0') != std::string::npos) return fault("a string cannot contain a zero byte");
        add(TokenKind::string, syntax::quote_string(value));
        return {};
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
            name = {TokenKind::parameter, name.position, texts_.emplace_back(":" + syntax::token_value(name))};
            tokens_.back().text = ",";
        }
    }

    std::string_view text_;
    std::deque<std::string>& texts_;
    std::vector<syntax::Token> tokens_;
    std::size_t from_ = 0, at_ = 0;
};

}  // namespace

Result<std::vector<syntax::Token>> read_tokens(std::string_view text, std::deque<std::string>& texts) {
    return Lexer(text, texts).run();
}

}  // namespace weir::pgsql::detail
