// The grammar of queries lacks the clauses of flows. So they are cut out of the tokens, and printed again as written.
#include "pgsql/definition.h"

#include "base/ascii.h"
#include "base/check.h"
#include "base/limits.h"
#include "pgsql/detail/translator.h"
#include "pgsql/lexemes.h"
#include "syntax/parser.h"
#include "syntax/stale_clause.h"

#include <algorithm>
#include <deque>

namespace weir::pgsql {
namespace {

using Defined = Definition::Kind;
using syntax::Token;
using syntax::TokenKind;

constexpr std::pair<std::string_view, Defined> defined_nouns[] = {
    {"view", Defined::plain_view}, {"materialized", Defined::view}, {"stream", Defined::stream},
    {"table", Defined::table},     {"alert", Defined::alert},       {"query", Defined::saved_query}};

constexpr std::pair<std::string_view, Type> parameter_types[] = {
    {"text", Type::text},       {"integer", Type::int8},      {"real", Type::float8},
    {"decimal", Type::numeric}, {"boolean", Type::boolean},   {"timestamp", Type::timestamptz},
    {"date", Type::date},       {"interval", Type::interval}, {"uuid", Type::uuid}};

bool is_lexeme(const Lexeme& lexeme, std::string_view text) {
    return (lexeme.kind == Lexeme::Kind::word || lexeme.kind == Lexeme::Kind::mark) && lexeme.value == text;
}

// Returns the lexemes from the name on, up to the AS that stands in no parentheses. None: there is no such AS.
std::vector<Lexeme> head_from(std::string_view statement, Lexeme first) {
    std::vector<Lexeme> head{std::move(first)};
    for (int depth = 0; depth > 0 || !is_lexeme(head.back(), "as");) {
        const Lexeme& last = head.back();
        if (last.kind == Lexeme::Kind::end || last.kind == Lexeme::Kind::bad) return {};
        depth += is_lexeme(last, "(") ? 1 : is_lexeme(last, ")") ? -1 : 0;
        head.push_back(next_lexeme(statement, last.end));
    }
    return head;
}

void read_list_behind_name(std::span<const Lexeme> head, Definition& out) {
    if (out.kind == Defined::plain_view || out.kind == Defined::view)
        for (std::size_t at = 1; at + 1 < head.size() && is_lexeme(head[at], at == 1 ? "(" : ","); at += 2)
            out.columns.push_back(head[at + 1].value);
    for (std::size_t at = 0; out.kind == Defined::saved_query && at + 3 < head.size(); ++at) {
        const auto* type =
            std::ranges::find(parameter_types, head[at + 2].value, &std::pair<std::string_view, Type>::first);
        // A list stands for its elements after IN, and for JSON elsewhere, so it takes the type of what it meets.
        if (is_lexeme(head[at], ":") && type != std::end(parameter_types) && !is_lexeme(head[at + 3], "["))
            out.parameters.emplace_back(":" + head[at + 1].value, type->second);
    }
}

// The tokens from the query on.
class QueryTokens {
  public:
    QueryTokens(std::string_view statement, const Definition& definition)
        : statement_(statement),
          kind_(definition.kind),
          blanked_(std::string(definition.query_begin, ' ').append(statement.substr(definition.query_begin))) {}
    QueryTokens(const QueryTokens&) = delete;

    Status read() {
        all_ = TRY(detail::read_tokens(blanked_, texts_, kind_ == Defined::saved_query));
        bool has_from = false;
        for (; !is_last(end_) && !((has_from || kind_ == Defined::alert) && begins_clause(end_)); end_ = behind(end_))
            has_from = has_from || at(end_).is_word("from");
        return {};
    }

    std::size_t query_end() const { return at(end_).position; }

    // SEMANTICS names the rules of our own SQL.
    bool says_semantics() const {
        for (std::size_t i = 0; !is_last(i); i = behind(i))
            if (at(i).is_word("semantics") && at(i + 1).kind == TokenKind::number) return true;
        return false;
    }

    bool is_refreshed() const {
        for (std::size_t i = end_; !is_last(i); i = behind(i))
            if (begins_refresh(i)) return true;
        return false;
    }

    // Returns the tokens of the query alone, and leaves the rest in `clauses`.
    std::vector<Token> without_clauses(detail::OwnClauses& clauses) const {
        std::vector<Token> kept;
        const bool is_flow = kind_ == Defined::view || kind_ == Defined::stream || kind_ == Defined::table;
        std::size_t last_join = 0;  // of `kept`
        for (std::size_t i = 0; i < end_;) {
            const bool follows_join = i > 0 && (at(i - 1).is_one_of({"from", "join"}) || at(i - 1).is(","));
            if (const std::size_t name = is_flow && follows_join ? windowed_name(i) : 0; name != 0) {
                const std::size_t next = behind_window(behind(i + 1));
                clauses.windows[kept.size()] = written(i, next);
                kept.push_back(at(name));
                i = next;
            } else if (const std::size_t next = is_flow ? behind_clause_of_table(i) : i; next > i) {
                if (at(i).is_word("window")) clauses.windows[kept.size() - 1] = written(i - 1, i);
                clauses.of_tables[kept.size()] += " " + written(i, next);
                i = next;
            } else if (const std::size_t end = is_flow && last_join > 0 ? behind_clause_of_join(i) : i; end > i) {
                clauses.of_joins[last_join] += " " + written(i, end);
                i = end;
            } else {
                if (at(i).is_word("join")) last_join = kept.size();
                kept.push_back(at(i++));
            }
        }
        // HAVING may follow EMIT. It and DELETE WHEN have conditions, so both are translated as the query's HAVING.
        std::size_t from = end_, i = end_;
        while (!is_last(i)) {
            const bool deletes = has_words(i, {"delete", "when"});
            if (!deletes && !at(i).is_word("having")) {
                i = behind(i);
                continue;
            }
            clauses.last += " " + written(from, i);
            if (deletes) clauses.having_words = " DELETE WHEN ";
            kept.push_back({TokenKind::word, at(i).position, "having"});
            const std::size_t first = i += deletes ? 2 : 1;
            while (!is_last(i) && !begins_clause(i))
                i = behind(i);
            for (std::size_t part = first; part < i; ++part)
                kept.push_back(at(part));
            from = i;
        }
        if (from < i) clauses.last += " " + written(from, i);
        kept.push_back({TokenKind::end, query_end(), {}});
        return kept;
    }

  private:
    const Token& at(std::size_t i) const { return all_[std::min(i, all_.size() - 1)]; }
    bool is_last(std::size_t i) const { return at(i).kind == TokenKind::end || at(i).is(";"); }

    // The lexer has put some of our keywords in quotes.
    bool has_words(std::size_t i, std::initializer_list<std::string_view> words) const {
        return std::ranges::all_of(words, [&](std::string_view word) {
            const Token& token = at(i++);
            return token.is_name() && statement_[token.position] != '"' && syntax::token_value(token) == word;
        });
    }

    bool is_amount(std::size_t i) const {
        const TokenKind kind = at(i).kind;
        return kind == TokenKind::duration || kind == TokenKind::number || kind == TokenKind::string ||
               at(i).is_word("interval");
    }

    // Returns the next token, or the one behind the parentheses that open here.
    std::size_t behind(std::size_t i) const {
        int depth = 0;
        do {
            depth += at(i).is("(") ? 1 : at(i).is(")") ? -1 : 0;
            ++i;
        } while (depth > 0 && at(i).kind != TokenKind::end);
        return std::min(i, all_.size() - 1);
    }

    // The text may end with a comment, so it keeps a line break at its end.
    std::string written(std::size_t first, std::size_t last) const {
        const std::string_view text = statement_.substr(at(first).position, at(last).position - at(first).position);
        return concat(trimmed(text), text.find("--") == std::string_view::npos ? "" : "\n");
    }

    bool begins_refresh(std::size_t i) const { return has_words(i, {"refresh", "every"}) && is_amount(i + 2); }

    // Whether one of the clauses behind a query begins here. Their first words can also be names.
    bool begins_clause(std::size_t i) const {
        const Token &word = at(i), &next = at(i + 1), &before = at(i - 1);
        if (kind_ == Defined::plain_view || kind_ == Defined::saved_query || before.is_word("as")) return false;
        if (kind_ == Defined::alert)
            return word.is_word("to") || (word.is_word("each") && next.is("(")) ||
                   (word.is_one_of({"every", "for", "form"}) && is_amount(i + 1));
        if (before.is_one_of({"from", "join", "distinct"})) return false;
        if (word.is_word("from")) return (next.is_word("now") && !at(i + 2).is("(")) || next.is_word("retained");
        if (word.is_word("with")) return next.is_one_of({"data", "no", "current"});
        // Where an operand must follow, this word is a column.
        if (word.is_word("rebuild") &&
            (is_last(i + 1) || next.is_one_of({"with", "consumers"}) || has_words(i + 1, {"from", "retained"})))
            return before.is(")") || before.is("]") || before.kind == TokenKind::number ||
                   before.kind == TokenKind::string ||
                   (before.is_name() && !before.is_one_of({"where", "on", "and", "or", "not", "by", "having", "like",
                                                           "ilike", "zone", "when"}));
        if (word.is_word("offset"))  // of a window, behind GROUP BY
            return next.kind != TokenKind::number && !next.is("(") && has_words_before(i, {"group", "by"});
        if (word.is_one_of({"keep", "retain"}) && next.is_one_of({"forever", "history", "results"})) return true;
        return (word.is_one_of({"lateness", "keep", "retain", "max"}) && is_amount(i + 1)) ||
               (word.is_word("emit") && next.is_one_of({"changes", "final"})) || begins_refresh(i) ||
               has_words(i, {"allow", "partial"}) || has_words(i, {"follow", "tables"}) ||
               has_words(i, {"primary", "key"}) || has_words(i, {"delete", "when"}) || has_words(i, {"event", "time"});
    }

    bool has_words_before(std::size_t end, std::initializer_list<std::string_view> words) const {
        for (std::size_t i = 0; i < end; i = behind(i))
            if (has_words(i, words)) return true;
        return false;
    }

    // Returns the token of the relation that a window reads, or 0 if no window begins here.
    std::size_t windowed_name(std::size_t i) const {
        if (at(i).is_word("table") && at(i + 1).is("(")) i += 2;
        if (!at(i).is_one_of({"tumble", "hop", "session"}) || !at(i + 1).is("(")) return 0;
        const std::size_t name = at(i + 2).is_word("table") ? i + 3 : i + 2;
        return at(name).is_name() ? name : 0;
    }

    // Passes ZONE and OFFSET.
    std::size_t behind_window(std::size_t i) const {
        while (at(i).is_one_of({"zone", "version"}) && at(i + 1).kind == TokenKind::string)
            i += 2;
        if (!at(i).is_word("offset")) return i;
        for (i += at(i + 1).is("-") || at(i + 1).kind == TokenKind::word ? 2 : 1; is_amount(i);)
            ++i;
        return i;
    }

    // Returns `i` if no clause of a table begins here.
    std::size_t behind_clause_of_table(std::size_t i) const {
        if (has_words(i, {"for", "system_time", "as", "of"})) return behind(i + 5);
        if (i > 0 && at(i).is_word("window") && at(i + 1).is_one_of({"tumbling", "hopping", "session"}) &&
            at(i + 2).is("("))
            return behind_window(behind(i + 2));
        if (!at(i).is_word("within") || !(is_amount(i + 1) || at(i + 1).is("("))) return i;
        while (i < end_ && !at(i).is_word("on"))
            ++i;
        return i;
    }

    // Returns `i` if neither WAIT nor DISCARD UNMATCHED begins here.
    std::size_t behind_clause_of_join(std::size_t i) const {
        if (has_words(i, {"discard", "unmatched"})) return i + 2;
        if (!has_words(i, {"wait"}) || !is_amount(i + 1)) return i;
        for (++i; is_amount(i);)
            ++i;
        const bool has_unit =
            at(i).is_one_of({"second", "seconds", "minute", "minutes", "hour", "hours", "day", "days"});
        return has_unit ? i + 1 : i;
    }

    const std::string_view statement_;
    const Defined kind_;
    const std::string blanked_;
    std::deque<std::string> texts_;
    std::vector<Token> all_;
    std::size_t end_ = 0;  // the token behind the query
};

// Parses the query, and gives its tree, its root and the clauses around it to `use`.
Translation with_query_of(std::string_view statement, const Definition& definition, const auto& use) {
    if (statement.size() > limits::sql_bytes_max) return {detail::too_long(statement)};
    QueryTokens read(statement, definition);
    if (const Status has_read = read.read(); !has_read) return {detail::syntax_problem(has_read.error())};
    detail::OwnClauses clauses;
    const std::vector<Token> tokens = read.without_clauses(clauses);
    syntax::Tree tree(tokens);
    const Result<const syntax::Query*> root = syntax::parse_query(tree, syntax::Grammar::postgres);
    if (!root) return {detail::syntax_problem(root.error())};
    if (syntax::ends_with_allow_stale(tokens)) {
        if (definition.kind != Defined::alert && definition.kind != Defined::saved_query)
            return {Problem{"0A000", std::string(syntax::misplaced_allow_stale)}};
        clauses.last.insert(0, " ALLOW STALE");
    }
    return use(tree, *root.value(), clauses);
}

}  // namespace

std::optional<Definition> definition_in(std::string_view statement) {
    Lexeme word = next_lexeme(statement, 0);
    const auto take = [&](std::string_view text) {
        const bool is_it = is_lexeme(word, text);
        if (is_it) word = next_lexeme(statement, word.end);
        return is_it;
    };
    if (!take("create") || (take("or") && !take("replace"))) return std::nullopt;
    const auto* noun = std::ranges::find_if(defined_nouns, [&take](const auto& one) { return take(one.first); });
    if (noun == std::end(defined_nouns) || (noun->second == Defined::view && !take("view"))) return std::nullopt;
    if (take("if") && !(take("not") && take("exists"))) return std::nullopt;
    const std::vector<Lexeme> head = head_from(statement, word);
    if (head.size() < 2) return std::nullopt;
    const Lexeme first = next_lexeme(statement, head.back().end);
    const bool is_query = is_lexeme(first, "(") || (first.kind == Lexeme::Kind::word &&
                                                    types::has_word("select with values table", first.value));
    const bool has_origin = statement.substr(first.end).starts_with(" /* from PostgreSQL ") ||
                            (head.size() > 3 && is_lexeme(head[head.size() - 3], "translated"));
    if (!is_query || has_origin) return std::nullopt;
    Definition out{.kind = noun->second,
                   .name = head[0].value,
                   .as_position = head.back().begin,
                   .query_begin = first.begin,
                   .query_end = statement.size()};
    read_list_behind_name(head, out);
    if (QueryTokens tokens(statement, out); statement.size() <= limits::sql_bytes_max && tokens.read()) {
        if (tokens.says_semantics()) return std::nullopt;
        out.query_end = tokens.query_end();
        if (out.kind == Defined::view && tokens.is_refreshed()) out.kind = Defined::refreshed_view;
    }
    return out;
}

Translation translate_query_of(std::string_view statement, const Definition& definition, Session session) {
    CHECK(definition.kind != Defined::refreshed_view);
    if (definition.follows_readers_zone()) session.time_zone = "UTC";
    return with_query_of(statement, definition, [&](const auto& tree, const auto& root, const auto& clauses) {
        const auto run = [&](bool has_local_times) {
            return detail::Translator(tree, session, {})
                .run_stored(root, {.text = statement, .definition = definition, .clauses = clauses}, has_local_times);
        };
        Translation out = run(false);
        if (definition.follows_readers_zone() && out.has_local_times) out = run(true);
        if (out.error) return out;
        out.respellings.push_back({out.sql += clauses.last, std::string(statement.substr(definition.query_begin))});
        return out;
    });
}

std::optional<Problem> syntax_error(std::string_view statement, const Definition& definition) {
    return with_query_of(statement, definition, [](const auto&...) { return Translation(); }).error;
}

}  // namespace weir::pgsql
