// Recursive descent, with precedence climbing for operators. It follows parse.y of SQLite 3.40, and accepts a little
// more: SQLite still reads the text, and reports what is left.
#include "syntax/parser.h"

#include "base/ascii.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "base/reason.h"
#include "base/semantics_rules.h"
#include "record/time_math.h"
#include "syntax/advice.h"
#include "syntax/change.h"

#include <algorithm>
#include <array>
#include <initializer_list>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::syntax {
namespace {

// The keywords that expressions are made of, and those that begin a clause.
constexpr auto operator_words =
    std::to_array<std::string_view>({"and", "as", "between", "case", "collate", "distinct", "else", "escape", "exists",
                                     "from", "in", "is", "isnull", "not", "notnull", "null", "or", "then", "when"});
constexpr auto clause_words =
    std::to_array<std::string_view>({"group", "having", "join", "limit", "on", "order", "select", "union", "where"});
constexpr auto join_words =
    std::to_array<std::string_view>({"cross", "full", "inner", "left", "natural", "outer", "right"});
constexpr auto frame_units = std::to_array<std::string_view>({"rows", "range", "groups"});

// What can follow an operand.
struct Infix {
    std::string_view text;
    Binding binding;
    Op op = Op::none;
    Kind kind = Kind::binary;
    bool is_ours = false;
};
constexpr Infix infixes[] = {
    {"or", Binding::any_of, Op::none, Kind::any_of},
    {"and", Binding::all_of, Op::none, Kind::all_of},
    {"=", Binding::equality, Op::equal},
    {"==", Binding::equality, Op::equal},
    {"<>", Binding::equality, Op::not_equal},
    {"!=", Binding::equality, Op::not_equal},
    {"is", Binding::equality, Op::is},
    {"in", Binding::equality, Op::none, Kind::in_list},
    {"between", Binding::equality, Op::none, Kind::between},
    {"isnull", Binding::equality, Op::none, Kind::is_null},
    {"notnull", Binding::equality, Op::none, Kind::is_null},
    {"like", Binding::equality, Op::like},
    {"glob", Binding::equality, Op::glob},
    {"regexp", Binding::equality, Op::regexp},
    {"match", Binding::equality, Op::match},
    {"ilike", Binding::equality, Op::ilike, Kind::binary, true},
    {"~", Binding::equality, Op::regexp, Kind::binary, true},
    {"!~", Binding::equality, Op::regexp, Kind::binary, true},
    {"~*", Binding::equality, Op::iregexp, Kind::binary, true},
    {"!~*", Binding::equality, Op::iregexp, Kind::binary, true},
    {"<", Binding::order, Op::less},
    {"<=", Binding::order, Op::less_equal},
    {">", Binding::order, Op::greater},
    {">=", Binding::order, Op::greater_equal},
    {"&", Binding::bits, Op::bit_and},
    {"|", Binding::bits, Op::bit_or},
    {"<<", Binding::bits, Op::shift_left},
    {">>", Binding::bits, Op::shift_right},
    {"?", Binding::bits, Op::has_member, Kind::binary, true},
    {"@>", Binding::bits, Op::contains, Kind::binary, true},
    {"<@", Binding::bits, Op::contained_in, Kind::binary, true},
    {"+", Binding::sum, Op::add},
    {"-", Binding::sum, Op::subtract},
    {"*", Binding::product, Op::multiply},
    {"/", Binding::product, Op::divide},
    {"%", Binding::product, Op::remainder},
    {"^", Binding::power, Op::power, Kind::binary, true},
    {"||", Binding::concat, Op::concat},
    {"->", Binding::concat, Op::member},
    {"->>", Binding::concat, Op::member_value},
    {"collate", Binding::collate, Op::none, Kind::collate},
};
constexpr Infix not_null = {"null", Binding::equality, Op::none, Kind::is_null};

// PostgreSQL has these levels between NOT and COLLATE. Only their order counts.
constexpr Binding pg_test = Binding::equality, pg_comparison = Binding::order, pg_pattern = Binding::bits,
                  pg_other = Binding::sum, pg_sum = Binding::product, pg_product = Binding::power,
                  pg_power = Binding::concat;
constexpr Infix postgres_infixes[] = {
    {"#>", pg_other, Op::path}, {"#>>", pg_other, Op::path_value}, {"#-", pg_other, Op::path}};

Binding binding_in_postgres(const Infix& infix) {
    if (infix.op == Op::is || infix.kind == Kind::is_null) return pg_test;
    if (infix.op == Op::equal || infix.op == Op::not_equal || infix.binding == Binding::order) return pg_comparison;
    if (infix.binding == Binding::equality)
        return infix.text.find('~') == std::string_view::npos ? pg_pattern : pg_other;
    if (infix.binding == Binding::bits || infix.binding == Binding::concat) return pg_other;
    if (infix.op == Op::add || infix.op == Op::subtract) return pg_sum;
    if (infix.binding == Binding::product) return pg_product;
    return infix.op == Op::power ? pg_power : infix.binding;
}

constexpr std::size_t query_parentheses_max = 8;  // before SELECT. Each of them makes the parser look ahead again

// What may follow a query in parentheses, within a larger query.
constexpr auto query_tail_words =
    std::to_array<std::string_view>({"except", "fetch", "for", "intersect", "limit", "offset", "order", "union"});

// Quoted tokens have their quotes in their text, so they equal no keyword or operator.
bool reads(const Token& token, std::string_view text) {
    return token.text.size() == text.size() && same_word(token.text, text);
}

bool is_identifier(const Token& token) {
    return token.kind == TokenKind::quoted || (token.kind == TokenKind::word && !is_never_name(token.text));
}

// Where only a name can stand, SQLite takes a string for one.
bool can_be_name(const Token& token) {
    return token.kind == TokenKind::string || is_identifier(token);
}

bool is_arrow(const Token& token) {
    return token.is("->") || token.is("->>");
}

bool is_unit(const Token& token) {
    return token.kind == TokenKind::word && token.text.size() >= 3 && record::interval_of_unit(token.text);
}

bool takes_pattern(Op op) {
    return op == Op::like || op == Op::ilike || op == Op::glob || op == Op::regexp || op == Op::match;
}

bool compares(Op op) {
    return op == Op::equal || op == Op::not_equal || binding_of(op) == Binding::order;
}

constexpr std::string_view only_locking_clause =
    "the only locking clause is FOR UPDATE, in a SELECT from one table without subqueries in its list, and without "
    "NOWAIT or SKIP LOCKED";

// Whether it is one SELECT from one named table, which ends after FROM or WHERE. The query may sort and limit it.
bool filters_one_table(const Query& query) {
    const Select& select = *query.selects[0];
    return query.with.empty() && query.selects.size() == 1 && select.from.size() == 1 &&
           select.from[0].form == Table::Form::name && select.from[0].columns.empty() && select.from[0].on == nullptr &&
           std::max(select.where_end, select.from[0].span.last) == select.span.last;
}

bool has_subquery(const Item& item) {
    return item.value != nullptr && contains(*item.value, [](const Expr& part) { return part.query != nullptr; });
}

class Parser {
  public:
    Parser(Tree& tree, Grammar grammar, std::size_t first)
        : tree_(tree),
          has_additions_(grammar != Grammar::sqlite),
          is_postgres_(grammar == Grammar::postgres),
          at_(first) {}

    Result<const Query*> whole_query() {
        const Query* whole = query();
        if (has_additions_) take_both("ALLOW", "STALE");
        const bool has_semicolon = sees(";");
        while (take(";")) {
        }
        if (has_semicolon && peek().kind != TokenKind::end)
            refuse(at_ - 1, "one statement at a time: text follows the ';'");
        if (peek().kind != TokenKind::end) expected("the end of the query");
        if (fault_) return std::move(*fault_);
        return whole;
    }

    Result<const Expr*> one_expression(bool is_all) {
        const Expr* whole = expression();
        if (is_all && peek().kind != TokenKind::end) expected("the end of the expression");
        if (fault_) return std::move(*fault_);
        return whole;
    }

    Result<Change> whole_change(InsertedRows rows) {
        Change out;
        out.is_explained = take("EXPLAIN");
        if ((out.is_explained && !sees_keyword("UPDATE")) || sees_keyword("DELETE"))
            deletion(out);
        else if (take_keyword("INSERT"))
            insertion(out, rows);
        else if (take_keyword("UPDATE"))
            update(out);
        else if (take("TRUNCATE"))
            truncation(out);
        else
            select_for_update(out);
        take_allow_stale(out);
        while (take(";")) {
        }
        if (peek().kind != TokenKind::end) expected("the end of the statement");
        if (fault_) return std::move(*fault_);
        return out;
    }

  private:
    // The first fault is reported. After it there are no more tokens, which ends every loop, so no caller has to look.
    const Token& peek(std::size_t ahead = 0) const {
        return tree_.tokens[fault_ ? tree_.tokens.size() - 1 : std::min(at_ + ahead, tree_.tokens.size() - 1)];
    }
    void refuse(std::size_t token, std::string why) {
        if (!fault_) fault_ = tree_.error(token, std::move(why));
    }
    void fail(std::size_t token, std::string_view why, Reason reason = Reason::none) {
        if (!fault_) fault_ = with_reason(reason, tree_.error(token, concat(place_of(tree_.tokens[token]), ": ", why)));
    }
    void refuse_missing_syntax() {
        if (fault_) return;
        if (auto missing = missing_syntax(tree_.tokens, at_, is_postgres_ ? Dialect::postgres : Dialect::weir))
            fault_ = with_reason(Reason::unsupported_syntax, tree_.error(missing->token, std::move(missing->message)));
    }
    void expected(std::string_view what, Reason reason = Reason::syntax_error) {
        refuse_missing_syntax();
        if (!is_postgres_ && (sees("#>") || sees("#>>")))
            fail(at_, "here, write a path as in doc ->> '$.a.b'", Reason::unsupported_syntax);
        if (at_ > 0 && sees(".") && tree_.tokens[at_ - 1].is(")"))
            fail(at_, "for a member of a JSON column, write doc ->> 'name', without parentheses",
                 Reason::unsupported_syntax);
        std::vector<std::size_t> open;
        for (std::size_t i = 0; !fault_ && i < tree_.tokens.size(); ++i) {
            if (tree_.tokens[i].is("(")) open.push_back(i);
            if (!tree_.tokens[i].is(")")) continue;
            if (open.empty() && i == at_) refuse(i, "this ')' has no '('");
            if (!open.empty()) open.pop_back();
        }
        if (what == "')'" && !open.empty()) refuse(open.back(), "this '(' has no ')'");
        fail(at_, concat("syntax error, expected ", what), reason);
    }
    bool sees(std::string_view text, std::size_t ahead = 0) const { return reads(peek(ahead), text); }
    const Token& next() {
        const Token& token = peek();
        if (token.kind != TokenKind::end) ++at_;
        return token;
    }
    bool take(std::string_view text) {
        if (!sees(text)) return false;
        ++at_;
        return true;
    }
    void expect(std::string_view text) {
        if (!take(text)) expected(text.size() == 1 ? concat("'", text, "'") : std::string(text));
    }
    bool take_with_by(std::string_view word) {
        if (!take(word)) return false;
        expect("BY");
        return true;
    }
    std::string one_of(std::initializer_list<std::string_view> words, std::string_view what) {
        for (const std::string_view word : words)
            if (take(word)) return std::string(word);
        expected(what);
        return {};
    }
    std::string name() {
        if (!can_be_name(peek()) && !(is_postgres_ && peek().kind == TokenKind::word)) expected("a name");
        return token_value(next());
    }
    // One or more, with commas between them.
    template <class Part>
    std::vector<Part> several(Part (Parser::*one)()) {
        std::vector<Part> out;
        do
            out.push_back((this->*one)());
        while (take(","));
        return out;
    }
    std::vector<std::string> names() {
        expect("(");
        std::vector<std::string> out = several(&Parser::name);
        expect(")");
        return out;
    }
    bool touches() const { return peek().position == tree_.tokens[at_ - 1].end(); }
    bool sees_query() const {
        std::size_t open = 0;
        while (sees("(", open) && (open == 0 || is_postgres_ || (has_additions_ && open < query_parentheses_max)))
            ++open;
        if (open == 0 || !(peek(open).is_one_of({"SELECT", "WITH", "VALUES"}) || (is_postgres_ && sees("TABLE", open))))
            return false;
        // ((SELECT 1) UNION SELECT 2) is a query, and ((SELECT 1) + 2) is not.
        bool is_query = open == 1 || is_postgres_;  // to SQLite, ((SELECT 1)) is a value or a table in parentheses
        for (std::size_t ahead = open, depth = open; open > 1 && peek(ahead).kind != TokenKind::end; ++ahead) {
            if (peek(ahead).is("(")) ++depth;
            if (!peek(ahead).is(")") || --depth >= open) continue;
            if (!sees(")", ahead + 1) && !peek(ahead + 1).is_one_of(query_tail_words)) return false;
            is_query = is_query || !sees(")", ahead + 1);
            open = depth;
        }
        return is_query;
    }
    bool begins_operand(std::size_t ahead) const {
        const Token& token = peek(ahead);
        if (token.kind == TokenKind::op) return token.is("(") || token.is("-") || token.is("+") || token.is("~");
        if (token.kind != TokenKind::word) return token.kind != TokenKind::end;
        if (token.is_one_of({"NOT", "NULL", "CASE", "EXISTS"})) return true;
        return is_identifier(token) || !(token.is_one_of(operator_words) || token.is_one_of(clause_words) ||
                                         token.is_one_of({"EXCEPT", "INTERSECT", "USING"}));
    }

    // Stored flows name columns such as `to`, `index` and `order` without quotes, and quote them before SQLite sees
    // them.
    bool sees_keyword_as_column() const {
        if (is_postgres_ || peek().kind != TokenKind::word || peek().is_one_of(operator_words) || sees("(", 1))
            return false;
        return !peek().is_one_of(clause_words) || peek(1).kind == TokenKind::op || peek(1).kind == TokenKind::end ||
               peek(1).is_one_of(operator_words) || sees("LIKE", 1) || sees("END", 1);
    }

    // Every cycle of calls passes one of these.
    class Nested {
      public:
        explicit Nested(Parser& parser) : parser_(parser) {
            if (++parser.depth_ > nesting_max)
                parser.fail(parser.at_,
                            concat("the expression is nested too deeply: the limit is ", nesting_max, " levels"),
                            Reason::too_complex);
        }
        Nested(const Nested&) = delete;
        ~Nested() { --parser_.depth_; }

      private:
        Parser& parser_;
    };

    // Changes of rows.

    void unsupported(std::size_t token, std::string_view why) {
        if (fault_) return;
        fault_ = with_reason(Reason::unsupported_syntax,
                             error_at(tree_.tokens[token].position, std::string(why), Errc::unsupported));
    }

    // PostgreSQL's tokens have words such as SET in quotes, because they are names elsewhere.
    bool sees_keyword(std::string_view word) const {
        return sees(word) || (is_postgres_ && peek().kind == TokenKind::quoted && same_word(token_value(peek()), word));
    }
    bool take_keyword(std::string_view word) { return sees_keyword(word) && take(peek().text); }
    bool take_both(std::string_view first, std::string_view second) {
        return sees(second, 1) && take(first) && take(second);
    }
    bool sees_end() const { return peek().kind == TokenKind::end || sees(";"); }

    // The ON of a join may stand before a column called `conflict`.
    bool sees_on_conflict() const {
        return sees("ON") && sees("CONFLICT", 1) && (sees("(", 2) || sees("DO", 2) || sees("ON", 2));
    }

    std::string column_name() {
        if (!peek().is_name()) expected("a column");
        return token_value(next());
    }
    std::vector<std::string> column_names() {
        expect("(");
        std::vector<std::string> out = several(&Parser::column_name);
        expect(")");
        return out;
    }

    void target(Table& out) {
        if (is_identifier(peek(1)) && !sees("\"set\"", 1)) take("ONLY");  // no table inherits from another
        if (!is_postgres_) take_both("public", ".");
        out.span.first = at_;
        do {
            if (!peek().is_name()) expected("the name of a stream or table");
            append_all(out.name, out.name.empty() ? "" : ".", token_value(next()));
        } while (is_postgres_ && take("."));
        out.span.last = at_;
        if (take("AS")) out.alias = column_name();
    }

    const Expr* value_or_default() { return take("DEFAULT") ? nullptr : expression(); }

    std::vector<const Expr*> values_in_parentheses() {
        expect("(");
        std::vector<const Expr*> out = several(&Parser::value_or_default);
        expect(")");
        return out;
    }

    // a = x, (b, c) = [ROW] (y, z)
    void assignments(Change& out) {
        do {
            const bool is_list = sees("(");
            const std::vector<std::string> columns = is_list ? column_names() : std::vector{column_name()};
            expect("=");
            if (is_list) take("ROW");
            if (is_list && sees_query())
                unsupported(at_, "SET (a, b) = (SELECT ...) is not supported: use UPDATE ... FROM");
            const std::size_t first = at_;
            const std::vector<const Expr*> values = is_list ? values_in_parentheses() : std::vector{value_or_default()};
            if (values.size() != columns.size()) return fail(first, "SET needs one value for each column");
            for (std::size_t i = 0; i < columns.size(); ++i)
                out.assignments.push_back({columns[i], values[i]});
            if (out.assignments.size() > limits::columns_max) refuse(first, "SET lists too many columns");
        } while (take(","));
    }

    void matches(Change& out, std::string_view word) {
        if (take(word)) {
            out.from_span.first = at_;
            out.from = tables();
            out.from_span.last = at_;
        }
        if (!take("WHERE")) return;
        if (sees("CASCADE") && (peek(1).kind == TokenKind::end || sees(";", 1))) expected("a condition after WHERE");
        out.where = expression();
    }

    void take_allow_stale(Change& out) { out.allows_stale = take_both("ALLOW", "STALE") || out.allows_stale; }

    void returning(Change& out) {
        out.returning_token = at_;
        if (take("RETURNING")) out.returning = several(&Parser::item);
        if (const auto found = std::ranges::find_if(out.returning, has_subquery); found != out.returning.end())
            unsupported(found->span.first, "RETURNING cannot have a subquery: send it as a statement of its own");
    }

    void insertion(Change& out, InsertedRows rows) {
        if (take_keyword("OR")) {
            if (!take_keyword("REPLACE"))
                unsupported(at_, "INSERT OR takes only REPLACE. To keep existing rows, use ON CONFLICT DO NOTHING");
            out.on_conflict = Change::OnConflict::replace;
        }
        expect("INTO");
        target(out.target);
        if (sees("(") && (!(sees_query() || sees("(", 1)) || sees(",", 2) || sees(")", 2)))
            out.columns = column_names();
        out.source_span.first = at_;
        if (take("VALUES")) {
            out.rows = several(rows == InsertedRows::parsed ? &Parser::inserted_row : &Parser::skipped_row);
            if (peek().is_one_of(query_tail_words)) out.rows.clear();
        } else if (!sees("(") && !peek().is_one_of({"SELECT", "WITH", "TABLE"})) {
            expected("SELECT, WITH or VALUES");
        }
        if (out.rows.empty()) {
            // It may have begun with VALUES, whose nodes and parameters are made again.
            at_ = out.source_span.first;
            tree_ = Tree(tree_.tokens);
            parameter_last_ = 0;
            parameter_names_.clear();
            out.query = query();
        }
        out.source_span.last = at_;
        if (take_both("ON", "CONFLICT")) on_conflict(out);
        returning(out);
    }

    InsertedRow inserted_row() {
        InsertedRow out{.span = {at_, at_}, .values = values_in_parentheses()};
        out.span.last = at_;
        return out;
    }
    InsertedRow skipped_row() {
        const std::size_t first = at_;
        expect("(");
        skip_to_close();
        expect(")");
        return {.span = {first, at_}};
    }

    void on_conflict(Change& out) {
        if (out.on_conflict == Change::OnConflict::replace)
            unsupported(at_, "INSERT OR REPLACE cannot have ON CONFLICT: leave one of them out");
        if (sees("ON"))
            unsupported(at_,
                        "ON CONFLICT ON CONSTRAINT is not supported, because keys have no names: list the key's "
                        "columns, as in ON CONFLICT (id)");
        if (take("(")) {
            if (peek().is_name()) out.conflict_key = several(&Parser::column_name);
            if (out.conflict_key.empty() || !take(")"))
                unsupported(at_, "ON CONFLICT (...) takes only the names of the key's columns");
        }
        if (sees("WHERE"))
            unsupported(at_, "ON CONFLICT does not support WHERE before DO, because a key covers all rows");
        expect("DO");
        if (take_keyword("NOTHING")) {
            out.on_conflict = Change::OnConflict::nothing;
        } else {
            out.on_conflict = Change::OnConflict::update;
            if (!take_keyword("UPDATE") || !take_keyword("SET")) expected("DO NOTHING or DO UPDATE SET");
            assignments(out);
            if (take("WHERE")) out.where = expression();
        }
    }

    void update(Change& out) {
        out.verb = Change::Verb::update;
        target(out.target);
        if (!out.target.alias && !sees_keyword("SET") && peek(1).is_name()) out.target.alias = column_name();
        if (!take_keyword("SET")) expected("SET");
        // Before format 7, SELECT ... FOR UPDATE goes to another shard as SET ().
        if (is_postgres_ || !take_both("(", ")")) assignments(out);
        matches(out, "FROM");
        returning(out);
    }

    void deletion(Change& out) {
        out.verb = Change::Verb::deletion;
        if (!take_keyword("DELETE")) expected("DELETE");
        expect("FROM");
        target(out.target);
        // A last word is no alias, because DELETE FROM t WHRE must not delete everything.
        if (!out.target.alias && is_identifier(peek()) && !sees("CASCADE") &&
            peek(1).is_one_of({"USING", "WHERE", "RETURNING"}))
            out.target.alias = name();
        matches(out, "USING");
        for (std::size_t before = 0; std::exchange(before, at_) != at_;) {
            out.cascades = out.cascades || take("CASCADE");
            out.forgets_ids = out.forgets_ids || take_both("FORGET", "IDS");
            take_allow_stale(out);
            out.keeps_history = out.keeps_history || take_both("KEEP", "HISTORY");
            out.rebuilds = out.rebuilds || take("REBUILD");
            if (!take_both("KEEP", "RESULTS")) continue;
            if (take("OF"))
                std::ranges::move(several(&Parser::name), std::back_inserter(out.kept_flows));
            else
                out.keeps_results = true;
        }
        if (out.keeps_history && (out.cascades || out.forgets_ids))
            fail(at_, "KEEP HISTORY only removes rows, so it cannot be combined with CASCADE or FORGET IDS");
        if (out.rebuilds ? out.cascades || out.keeps_results || out.keeps_history : out.cascades && out.keeps_results)
            fail(at_,
                 "choose one of REBUILD, CASCADE and KEEP RESULTS. To spare some flows, use REBUILD KEEP RESULTS OF a, "
                 "b");
        if (!out.kept_flows.empty() && !out.rebuilds)
            fail(at_,
                 "KEEP RESULTS OF names the flows that REBUILD spares: add REBUILD, or leave out OF and the names");
        returning(out);
    }

    // There are no sequences, so RESTART IDENTITY changes nothing.
    void truncation(Change& out) {
        out.verb = Change::Verb::truncate;
        take("TABLE");
        target(out.target);
        if (sees(",")) unsupported(at_, "TRUNCATE takes one table: send a statement for each");
        if (take("RESTART") || take("CONTINUE")) expect("IDENTITY");
        out.cascades = !take("RESTRICT") && take("CASCADE");
        out.rebuilds = !out.cascades && take("REBUILD");
        out.keeps_results = !out.cascades && !out.rebuilds && take_both("KEEP", "RESULTS");
        out.returning_token = at_;
    }

    void select_for_update(Change& out) {
        out.verb = Change::Verb::select;
        may_lock_ = true;
        out.query = query();
        Query& whole = tree_.queries.back();
        const Select& only = *whole.selects[0];
        const std::size_t clause = at_;
        expect("FOR");
        take_both("NO", "KEY");
        if (!take_keyword("UPDATE") || !filters_one_table(whole) || std::ranges::any_of(only.items, has_subquery))
            return unsupported(clause, only_locking_clause);
        out.target = only.from[0];
        out.where = only.where;
        out.returning = only.items;
        const bool is_of_target = !take("OF") || concat(".", out.target.qualifier()).ends_with("." + name());
        if (is_postgres_) limits(whole);
        take_allow_stale(out);
        if (!is_of_target || !sees_end()) unsupported(clause, only_locking_clause);
        out.returning_token = at_;
    }

    // Queries.

    const Query* query() {
        const Nested nested(*this);
        const std::uint32_t outside = std::exchange(highest_, 0);
        Query out;
        out.span.first = at_;
        if (take("WITH")) {
            out.is_recursive = take("RECURSIVE");
            out.with = several(&Parser::common_table);
            if (sees_keyword("INSERT") || sees_keyword("UPDATE") || sees_keyword("DELETE"))
                fail(at_,
                     "WITH cannot stand before INSERT, UPDATE or DELETE: move it into the SELECT or subquery that "
                     "reads it");
        }
        Compound compound = Compound::none;
        do {
            out.selects.push_back(select(compound));
            compound = take("UNION")       ? (take("ALL") ? Compound::union_all : Compound::union_distinct)
                       : take("INTERSECT") ? Compound::intersect
                       : take("EXCEPT")    ? Compound::except
                                           : Compound::none;
        } while (compound != Compound::none);
        if (take_with_by("ORDER")) out.order_by = several(&Parser::sort);
        out.order_end = at_;
        if (is_postgres_) {
            limits(out);
        } else if (take("LIMIT")) {
            out.limit = expression();
            if (take("OFFSET"))
                out.offset = expression();
            else if (take(","))
                out.offset = std::exchange(out.limit, expression());
        } else if (has_additions_ && take("OFFSET")) {
            out.offset = expression();
            if (!take("ROW")) take("ROWS");
            if (take("LIMIT")) out.limit = expression();
        }
        if (sees_semantics()) semantics();
        out.span.last = at_;
        out.height = highest_ + 1;
        highest_ = std::max(outside, out.height);
        return &tree_.queries.emplace_back(std::move(out));
    }

    // See semantics_clause.h.
    bool sees_semantics() const {
        return has_additions_ && !is_postgres_ && sees("SEMANTICS") && peek(1).kind == TokenKind::number;
    }
    void semantics() {
        ++at_;
        const int number = number_from<int>(peek().text).value_or(0);
        if (number < semantics_of_old_query || number > semantics_newest)
            fail(at_,
                 concat("the SEMANTICS of a query must be from ", semantics_of_old_query, " to ", semantics_newest));
        next();
    }

    // PostgreSQL's LIMIT, OFFSET and FETCH, in any order.
    void limits(Query& out) {
        while (true) {
            if (out.limit == nullptr && take("LIMIT")) {
                out.limit = sees("ALL") ? leaf(Kind::null) : expression();
            } else if (out.offset == nullptr && take("OFFSET")) {
                out.offset = expression();
                if (!take("ROW")) take("ROWS");
            } else if (out.limit == nullptr && take("FETCH")) {
                one_of({"FIRST", "NEXT"}, "FIRST or NEXT");
                Expr one = begun(Kind::number);
                one.text = "1";
                out.limit = sees("ROW") || sees("ROWS") ? add(one) : expression();
                one_of({"ROW", "ROWS"}, "ROWS");
                if (sees("WITH")) fail(at_, "WITH TIES is not supported: filter by rank()", Reason::unsupported_syntax);
                expect("ONLY");
            } else {
                if (sees("FOR") && !(may_lock_ && depth_ == 1))
                    fail(at_, only_locking_clause, Reason::unsupported_syntax);
                if (sees("INTO")) refuse_missing_syntax();
                if (sees("INTO")) fail(at_, "INTO is not supported: a query only reads", Reason::unsupported_syntax);
                return;
            }
        }
    }

    const Query* query_in_parentheses() {
        expect("(");
        if (fault_) return nullptr;
        const Query* inner = query();
        expect(")");
        return inner;
    }

    CommonTable common_table() {
        CommonTable out;
        out.token = at_;
        out.name = name();
        if (sees("(")) out.columns = names();
        expect("AS");
        if (sees("NOT") || sees("MATERIALIZED")) {
            out.is_materialized = !take("NOT");
            expect("MATERIALIZED");
        }
        out.query = query_in_parentheses();
        return out;
    }

    const Select* select(Compound compound) {
        Select out;
        out.compound = compound;
        out.span.first = at_;
        if (take("VALUES")) {
            out.rows = several(&Parser::list_in_parentheses);
        } else if ((has_additions_ && sees_query()) || (is_postgres_ && take("TABLE"))) {  // both are SELECT * FROM it
            out.items.push_back({.span = {at_, at_}});
            source(out.from.emplace_back());
        } else {
            expect("SELECT");
            clauses(out);
        }
        out.span.last = at_;
        return &tree_.selects.emplace_back(std::move(out));
    }

    void clauses(Select& out) {
        if (!take("ALL") && take("DISTINCT")) {
            out.is_distinct = !(has_additions_ && take("ON"));
            if (!out.is_distinct) out.distinct_on = list_in_parentheses();
        }
        if (!is_postgres_ || !sees("FROM")) out.items = several(&Parser::item);
        out.items_end = at_;
        if (take("FROM")) out.from = tables();
        out.from_end = at_;
        if (take("WHERE")) out.where = expression();
        out.where_end = at_;
        if (take_with_by("GROUP")) {
            out.groups_by_all = has_additions_ && take("ALL");
            if (!out.groups_by_all) list(out.group_by);
            out.has_rollup = has_additions_ && take("WITH");
            if (out.has_rollup) expect("ROLLUP");
        }
        out.group_end = at_;
        if (take("HAVING")) out.having = expression();
        if (take("WINDOW")) out.windows = several(&Parser::named_window);
        if (has_additions_ && take("QUALIFY")) out.qualify = expression();
    }

    Item item() {
        Item out;
        out.span.first = at_;
        std::size_t ahead = 0;
        while (can_be_name(peek(ahead)) && sees(".", ahead + 1))
            ahead += 2;
        if (!sees("*", ahead)) out.value = expression();
        while (out.value == nullptr && !take("*")) {
            out.table.push_back(part());
            ++at_;
        }
        out.span.last = at_;
        if (out.value != nullptr) out.alias = alias();
        return out;
    }

    bool sees_window_clause(std::size_t ahead) const {
        return sees("WINDOW", ahead) && can_be_name(peek(ahead + 1)) && sees("AS", ahead + 2);
    }
    bool sees_semi_or_anti(std::size_t ahead) const {
        return has_additions_ && (sees("SEMI", ahead) || sees("ANTI", ahead));
    }
    bool sees_join(std::size_t ahead) const {
        while (ahead < 5 && (peek(ahead).is_one_of(join_words) || sees("ASOF", ahead) || sees_semi_or_anti(ahead)))
            ++ahead;
        return sees("JOIN", ahead);
    }

    // Our own clauses begin with words that are names to SQLite. They stay names wherever no such clause can be meant.
    bool sees_our_clause() {
        if (is_postgres_ && (peek().is_one_of(query_tail_words) || peek().kind == TokenKind::string)) return true;
        if ((may_lock_ && sees("FOR")) || sees_semantics()) return true;
        if (sees("ALLOW")) return sees("STALE", 1);
        if (sees("ASOF")) return sees_join(1);
        if (sees("OFFSET")) return peek(1).kind == TokenKind::number || peek(1).kind == TokenKind::parameter;
        if (sees_semi_or_anti(0) && sees_join(1)) {
            std::optional<bool>& is_alias = sees("SEMI") ? is_semi_an_alias_ : is_anti_an_alias_;
            if (!is_alias) is_alias = qualifies_a_name(tree_.tokens, peek().text);
            return !*is_alias;
        }
        return sees("QUALIFY") && begins_operand(1) && !sees_join(1) && !sees_window_clause(1) &&
               !(sees("NOT", 1) && sees("INDEXED", 2)) && !(sees("INDEXED", 1) && sees("BY", 2));
    }

    std::optional<std::string> alias() {
        if (take("AS")) return name();
        if (!can_be_name(peek()) || peek().is_one_of(join_words) || sees("INDEXED") || sees_window_clause(0) ||
            (has_additions_ && sees_our_clause()))
            return std::nullopt;
        return name();
    }

    std::vector<Table> tables() {
        const Nested nested(*this);
        std::vector<Table> out;
        Table entry;
        do {
            source(entry);
            entry.alias = alias();
            if (has_additions_ && entry.alias && sees("(")) entry.columns = names();
            if (take_with_by("INDEXED")) name();
            entry.is_not_indexed = take("NOT");
            if (entry.is_not_indexed) expect("INDEXED");
            entry.end = at_;
            if (!sees_on_conflict() && take("ON"))
                entry.on = expression();
            else if (take("USING"))
                entry.using_columns = names();
            out.push_back(std::exchange(entry, {}));
        } while (join(entry));
        return out;
    }

    bool join(Table& out) {
        out.join_span.first = at_;
        if (!take(",")) {
            bool keeps_left = false, keeps_right = false, is_cross = false;
            for (; peek().is_one_of(join_words) || (has_additions_ && sees("ASOF")) || sees_semi_or_anti(0); ++at_) {
                if (sees_semi_or_anti(0)) out.keeps = sees("SEMI") ? Keeps::matched : Keeps::unmatched;
                keeps_left = keeps_left || sees("LEFT") || sees("FULL");
                keeps_right = keeps_right || sees("RIGHT") || sees("FULL");
                is_cross = is_cross || sees("CROSS");
                out.is_natural = out.is_natural || sees("NATURAL");
                out.is_asof = out.is_asof || sees("ASOF");
            }
            if (at_ == out.join_span.first && !sees("JOIN")) return false;
            expect("JOIN");
            if (out.keeps != Keeps::pairs && (keeps_right || is_cross || out.is_natural || out.is_asof))
                fail(out.join_span.first,
                     "only LEFT can stand beside SEMI or ANTI: put the table whose rows stay first");
            out.join = keeps_left    ? (keeps_right ? Join::full : Join::left)
                       : keeps_right ? Join::right
                       : is_cross    ? Join::cross
                                     : Join::inner;
        }
        out.join_span.last = at_;
        return true;
    }

    bool sees_window_function(std::size_t ahead) const {
        return peek(ahead).is_one_of({"TUMBLE", "HOP", "SESSION"}) && sees("(", ahead + 1);
    }

    void source(Table& out) {
        if (is_postgres_ && !take("LATERAL")) take("ONLY");
        if (sees("LATERAL") && (sees("(", 1) ? sees("SELECT", 2) : sees("(", 2) && !sees("ON", 1)))
            fail(at_,
                 "LATERAL is not supported. A function such as json_each needs none. For all matching rows, write "
                 "JOIN t ON k = ...; for one value, a subquery "
                 "among the columns; for the first rows of each key, JOIN (SELECT * FROM t QUALIFY row_number() OVER "
                 "(PARTITION BY k ORDER BY x) <= 3) ON k = ...",
                 Reason::unsupported_syntax);
        out.span.first = at_;
        if (sees_query()) {
            out.form = Table::Form::query;
            out.query = query_in_parentheses();
        } else if (take("(")) {
            out.form = Table::Form::group;
            out.tables = tables();
            expect(")");
        } else if (has_additions_ && sees("TABLE") && sees("(", 1) && sees_window_function(2)) {  // as in Flink
            at_ += 2;
            const std::size_t first = out.span.first;
            source(out);
            expect(")");
            out.span.first = first;
        } else {
            const bool is_window = has_additions_ && sees_window_function(0);
            out.name = table_name();
            if (take("(")) {
                out.form = Table::Form::function;
                if (is_window) take("TABLE");
                if (!sees(")")) list(out.args);
                expect(")");
                if (has_additions_ && sees("WITH") && sees("ORDINALITY", 1)) at_ += 2;
            }
        }
        out.span.last = at_;
    }

    // my-stream-1h and logs.2026 are names.
    std::string table_name() {
        if (peek().kind == TokenKind::word && !can_be_name(peek()))
            expected(concat("the name of a table; ", peek().text,
                            " is a reserved word, so as a name it needs quotes: \"", peek().text, '"'));
        if (!can_be_name(peek())) expected("the name of a table");
        std::string joined = token_value(next());
        for (bool is_after_mark = false; peek().kind != TokenKind::end;) {
            const bool is_close = has_additions_ && touches();
            const bool is_mark = sees(".") || (is_close && sees("-"));
            const bool is_part = peek().kind != TokenKind::op && peek().kind != TokenKind::parameter &&
                                 (is_after_mark || (is_close && peek().text[0] == '.'));
            if (!is_mark && !is_part) break;
            joined += token_value(next());
            is_after_mark = is_mark;
        }
        return joined;
    }

    Sort sort() {
        Sort out{expression()};
        out.is_descending = !take("ASC") && take("DESC");
        if (take("NULLS")) out.has_nulls_first = one_of({"FIRST", "LAST"}, "FIRST or LAST") == "FIRST";
        return out;
    }

    const Window* named_window() {
        std::string given = name();
        expect("AS");
        return window(std::move(given));
    }

    const Window* window(std::string given) {
        Window out{.name = std::move(given)};
        out.is_bare = !take("(");
        if (out.is_bare || (can_be_name(peek()) && !sees("PARTITION") && !peek().is_one_of(frame_units)))
            out.base = name();
        if (!out.is_bare) {
            if (take_with_by("PARTITION")) list(out.partition_by);
            if (take_with_by("ORDER")) out.order_by = several(&Parser::sort);
            if (peek().is_one_of(frame_units)) frame(out);
            expect(")");
        }
        return &tree_.windows.emplace_back(std::move(out));
    }

    void frame(Window& out) {
        out.unit = one_of({"ROWS", "RANGE", "GROUPS"}, "ROWS");
        const bool has_two = take("BETWEEN");
        out.bounds.push_back(bound());
        if (has_two) {
            expect("AND");
            out.bounds.push_back(bound());
        }
        if (!take("EXCLUDE")) return;
        out.exclude = one_of({"NO", "CURRENT", "GROUP", "TIES"}, "NO OTHERS, CURRENT ROW, GROUP or TIES");
        if (out.exclude == "NO") out.exclude += " " + one_of({"OTHERS"}, "OTHERS");
        if (out.exclude == "CURRENT") out.exclude += " " + one_of({"ROW"}, "ROW");
    }

    Window::Bound bound() {
        if (take("CURRENT")) return {nullptr, "CURRENT " + one_of({"ROW"}, "ROW")};
        const Expr* distance = take("UNBOUNDED") ? nullptr : expression();
        const std::string side = one_of({"PRECEDING", "FOLLOWING"}, "PRECEDING or FOLLOWING");
        return {distance, distance == nullptr ? "UNBOUNDED " + side : side};
    }

    // Expressions.

    void list(std::vector<const Expr*>& out) {
        do
            out.push_back(expression());
        while (take(","));
    }
    std::vector<const Expr*> list_in_parentheses() {
        std::vector<const Expr*> out;
        expect("(");
        list(out);
        expect(")");
        return out;
    }

    Expr begun(Kind kind) const { return {.kind = kind, .span = {at_, at_}, .token = at_}; }
    Expr begun(Kind kind, const Expr* left) const {
        return {.kind = kind, .span = {left->span.first, at_}, .token = at_, .args = {left}};
    }
    const Expr* add(Expr& node) {
        node.span.last = at_;
        for (const Expr* part : parts_of(node))
            node.height = std::max(node.height, part->height + 1);
        if (node.query != nullptr) node.height = std::max(node.height, node.query->height + 1);
        if (node.height > height_max)
            fail(
                node.token,
                concat("the expression is nested too deeply: the limit is ", height_max, " operators above each other"),
                Reason::too_complex);
        if (tree_.exprs.size() > limits::query_tokens_max)
            fail(node.token, check_statement_size(0, tree_.exprs.size()).error().detail, Reason::too_many_terms);
        highest_ = std::max(highest_, node.height);
        return &tree_.exprs.emplace_back(std::move(node));
    }

    // The operator that comes next, if there is one.
    const Infix* infix() const {
        const bool has_not = sees("NOT");
        const Token& token = peek(has_not ? 1 : 0);
        if (token.kind == TokenKind::end || token.is(",") || token.is(")")) return nullptr;
        if (has_not && reads(token, "NULL")) return &not_null;
        for (const Infix& known : postgres_infixes)
            if (is_postgres_ && !has_not && token.is(known.text)) return &known;
        for (const Infix& known : infixes) {
            if (!reads(token, known.text)) continue;
            if (known.is_ours && !(has_additions_ && begins_operand(has_not ? 2 : 1))) return nullptr;
            const bool allows_not =
                takes_pattern(known.op) || known.kind == Kind::in_list || known.kind == Kind::between;
            return !has_not || allows_not ? &known : nullptr;
        }
        return nullptr;
    }

    // An expression of operators that bind tighter than `above`.
    const Expr* expression(Binding above = Binding::loosest) {
        const Nested nested(*this);
        return continued(prefixed(), above);
    }

    Binding level(const Infix& known) const { return is_postgres_ ? binding_in_postgres(known) : known.binding; }

    const Expr* continued(const Expr* left, Binding above) {
        for (const Infix* found = infix(); found != nullptr && level(*found) > above; found = infix())
            left = operation(left, *found);
        return left;
    }

    const Expr* operation(const Expr* left, const Infix& found) {
        Expr node = begun(found.kind, left);
        node.op = found.op;
        node.is_negated = take("NOT") || found.text == "notnull" || found.text.starts_with("!~");
        ++at_;
        if (found.kind == Kind::all_of || found.kind == Kind::any_of) {
            do
                node.args.push_back(expression(found.binding));
            while (take(found.text));
        } else if (found.kind == Kind::collate) {
            node.text = name();
        } else if (found.kind == Kind::between) {
            node.args.push_back(expression(Binding::all_of));
            expect("AND");
            node.args.push_back(expression(level(found)));
        } else if (found.kind == Kind::in_list) {
            candidates(node);
        } else if (has_additions_ && !is_postgres_ && is_arrow(tree_.tokens[node.token]) && sees_cast_member(0)) {
            node.args.push_back(primary());
            return suffixed(add(node));
        } else if (has_additions_ && (compares(node.op) || (is_postgres_ && takes_pattern(node.op))) &&
                   (sees("ANY") || sees("SOME") || sees("ALL")) && sees("(", 1)) {
            quantified(node);
        } else if (found.kind == Kind::binary) {
            right_operand(node, level(found));
        }
        return add(node);
    }

    void right_operand(Expr& node, Binding binding) {
        if (node.op == Op::is) {
            node.is_negated = take("NOT");
            if (take("DISTINCT")) {
                expect("FROM");
                node.is_negated = !node.is_negated;
            } else if (is_postgres_) {
                return node.args.push_back(sees("UNKNOWN") ? leaf(Kind::null) : primary());
            }
        }
        const bool begins_with_name = peek().is_name();
        const Expr* right = expression(binding);
        if (has_additions_ && !is_postgres_ && node.op == Op::concat && right->kind != Kind::collate) {
            const bool takes_members = begins_with_name || sees_cast_members();
            while (takes_members && is_arrow(peek()))
                right = operation(right, *infix());
        }
        node.args.push_back(right);
        if (takes_pattern(node.op) && take("ESCAPE")) node.args.push_back(expression(binding));
    }

    void candidates(Expr& node) {
        if (sees_query()) {
            node.query = query_in_parentheses();
        } else if (take("(")) {
            if (!sees(")")) list(node.args);
            expect(")");
            return;
        } else {
            Select all{.items = {Item{.span = {at_, at_}}}, .from = {Table{}}};
            Table& table = all.from[0];
            source(table);
            all.span = table.span;
            all.items_end = table.span.first;
            all.from_end = all.where_end = all.group_end = table.end = at_;
            Query whole{.span = table.span, .height = highest_ + 1, .order_end = at_};
            whole.selects = {&tree_.selects.emplace_back(std::move(all))};
            node.query = &tree_.queries.emplace_back(std::move(whole));
        }
        node.kind = Kind::in_query;
    }

    void quantified(Expr& node) {
        node.kind = Kind::quantified;
        node.text = reads(next(), "ALL") ? "all" : "any";
        if (sees_query()) {
            node.query = query_in_parentheses();
            return;
        }
        expect("(");
        node.args.push_back(!is_postgres_ && sees("ARRAY") && sees("[", 1) ? array() : expression());
        expect(")");
    }

    const Expr* array() {
        Expr node = begun(Kind::array);
        ++at_;
        if (take("[")) {
            if (is_postgres_ && sees("["))
                fail(at_, "an array of several dimensions is not supported", Reason::unsupported_syntax);
            if (!sees("]")) list(node.args);
            expect("]");
        } else {
            node.query = query_in_parentheses();
        }
        return add(node);
    }

    // PostgreSQL's a[1] and (a).b
    const Expr* selected(const Expr* operand) {
        while (sees("[") || sees(".")) {
            Expr node = begun(sees("[") ? Kind::subscript : Kind::attribute, operand);
            ++at_;
            if (node.kind == Kind::attribute) {
                node.text = name();
            } else {
                if (!sees(":")) node.args.push_back(expression());
                if (sees(":")) fail(at_, "a slice of an array is not supported", Reason::unsupported_syntax);
                expect("]");
            }
            operand = add(node);
        }
        return operand;
    }

    const Expr* prefixed() {
        const Op op = sees("NOT") ? Op::logical_not
                      : sees("-") ? Op::negate
                      : sees("+") ? Op::unary_plus
                      : sees("~") ? Op::bit_not
                                  : Op::none;
        if (op == Op::none) return suffixed(primary());
        Expr node = begun(Kind::unary);
        node.op = op;
        ++at_;
        node.args.push_back(expression(binding_of(op)));
        return add(node);
    }

    bool sees_time_zone(std::size_t ahead) const {
        return sees("AT", ahead) && sees("TIME", ahead + 1) && sees("ZONE", ahead + 2);
    }
    // The 'a'::int of x->>'a'::int.
    bool sees_cast_member(std::size_t ahead) const {
        return peek(ahead).kind == TokenKind::string && (sees("::", ahead + 1) || sees_time_zone(ahead + 1));
    }

    bool sees_cast_members() const {
        std::size_t ahead = 0;
        while (is_arrow(peek(ahead)) && !sees_cast_member(ahead + 1))
            ahead += 2;
        return is_arrow(peek(ahead));
    }

    const Expr* suffixed(const Expr* operand) {
        if (!has_additions_) return operand;
        if (is_postgres_) operand = selected(operand);
        while (sees("::") || sees_time_zone(0)) {
            Expr node = begun(sees("::") ? Kind::cast : Kind::at_time_zone, operand);
            at_ += node.kind == Kind::cast ? 1 : 3;
            if (node.kind == Kind::cast) {
                node.cast_form = CastForm::colons;
                node.type = type_after_colons();
            } else {
                const Nested nested(*this);
                node.args.push_back(primary());
            }
            operand = add(node);
        }
        if (peek().text.starts_with('[') && touches() && peek().text.find_first_of("0123456789'") == 1) {
            refuse_missing_syntax();
            fail(at_, "there are no arrays or subscripts: write x IN (1, 2), or x->>0 for JSON");
        }
        return operand;
    }

    // Up to the ')' that has no '(' from here on.
    void skip_to_close() {
        for (std::size_t open = 0; peek().kind != TokenKind::end && (open > 0 || !sees(")")); ++at_) {
            if (sees("(")) ++open;
            if (sees(")")) --open;
        }
    }

    const TypeName* type_since(std::size_t first) {
        TypeName type{.span = {first, at_}};
        for (std::size_t i = first; i < at_; ++i) {
            const Token& token = tree_.tokens[i];
            if (i == first) type.word = lower_ascii(token.text);
            if (token.kind == TokenKind::number) type.numbers.emplace_back(token.text);
            type.has_zone = type.has_zone || reads(token, "WITH");
        }
        return &tree_.types.emplace_back(std::move(type));
    }

    // An alias may follow, so only known words belong to the type.
    const TypeName* type_after_colons() {
        const std::size_t first = at_;
        if (!is_identifier(peek())) expected("a type");
        next();
        while (peek().is_one_of({"precision", "varying", "character", "big", "int", "integer"}))
            ++at_;
        if (take("(")) {
            skip_to_close();
            expect(")");
        }
        if ((sees("WITH") || sees("WITHOUT")) && sees("TIME", 1) && sees("ZONE", 2)) at_ += 3;
        if (is_postgres_ && sees("[") && sees("]", 1)) at_ += 2;
        return type_since(first);
    }

    // 2026-03-01 or 1/3/2026
    bool sees_unquoted_date() const {
        const std::size_t year = peek().text.size() == 4 ? 0 : 4;
        for (std::size_t i = 0; i < 5; ++i) {
            const bool fits = i % 2 == 0 ? peek(i).kind == TokenKind::number &&
                                               (i == year ? peek(i).text.size() == 4 : peek(i).text.size() <= 2)
                                         : (peek(i).is("-") || peek(i).is("/")) && peek(i).text == peek(1).text;
            if (!fits || (i > 0 && peek(i - 1).end() != peek(i).position)) return false;
        }
        return peek(year).text.starts_with("19") || peek(year).text.starts_with("20");
    }

    const Expr* leaf(Kind kind) {
        Expr node = begun(kind);
        node.text = token_value(next());
        if (kind == Kind::clock) node.text = lower_ascii(node.text);
        if (kind == Kind::parameter) node.number = parameter_number(node.text);
        return add(node);
    }

    std::uint32_t parameter_number(const std::string& text) {
        if (text == "?") return ++parameter_last_;
        if (text[0] != '?') {
            const auto [named, is_new] = parameter_names_.emplace(text, parameter_last_ + 1);
            parameter_last_ += is_new ? 1 : 0;
            return named->second;
        }
        const std::uint32_t number = number_from<std::uint16_t>(std::string_view(text).substr(1)).value_or(0);
        parameter_last_ = std::max(parameter_last_, number);
        return number;
    }

    const Expr* primary() {
        const Token& token = peek();
        if (token.kind == TokenKind::number) {
            if (has_additions_ && !is_postgres_ && sees_unquoted_date())
                fail(at_, "a date needs quotes, such as '2027-01-01'; without them it is arithmetic");
            return leaf(Kind::number);
        }
        if (token.kind == TokenKind::string) return sees(".", 1) ? column() : leaf(Kind::string);
        if (token.kind == TokenKind::blob) return leaf(Kind::blob);
        if (token.kind == TokenKind::parameter) return leaf(Kind::parameter);
        if (token.kind == TokenKind::duration && has_additions_) return leaf(Kind::duration);
        if (token.is("(") || sees("EXISTS")) return in_parentheses();
        if (sees("NULL")) return leaf(Kind::null);
        if (sees("CASE")) return choice();
        if (!is_identifier(token)) {
            if (sees_keyword_as_column()) return column();
            expected("an expression", Reason::missing_expression);
            return leaf(Kind::null);
        }
        if (token.is_one_of({"current_date", "current_time", "current_timestamp"})) return leaf(Kind::clock);
        if (has_additions_ && sees("INTERVAL") && sees_interval()) return interval();
        if (has_additions_ && peek(1).kind == TokenKind::string &&
            (token.is_one_of({"date", "timestamp", "timestamptz"}) || sees_time_literal()))
            return typed_literal();
        if (is_postgres_ && sees("ARRAY")) return array();
        if (is_postgres_ &&
            (peek(1).kind == TokenKind::string || (sees("TIME", 2) && sees("ZONE", 3) && !sees("AT", 1))))
            return typed_literal();
        if (!sees("(", 1)) return column();
        return sees("CAST") || (has_additions_ && sees("TRY_CAST")) ? cast() : call();
    }

    Name part() {
        const Token& token = next();
        return {token_value(token), token.kind == TokenKind::word || token.text.empty() ? '\0' : token.text[0]};
    }

    const Expr* column() {
        Expr node = begun(Kind::column);
        do {
            if (!peek().is_name() && peek().kind != TokenKind::string) expected("a name");
            node.path.push_back(part());
        } while (take("."));
        return add(node);
    }

    const Expr* in_parentheses() {
        Expr node = begun(Kind::subquery);
        if (take("EXISTS")) node.kind = Kind::exists;
        if (node.kind == Kind::exists || sees_query()) {
            node.query = query_in_parentheses();
        } else {
            node.args = list_in_parentheses();
            node.kind = node.args.size() == 1 ? Kind::parentheses : Kind::row;
        }
        return add(node);
    }

    const Expr* choice() {
        Expr node = begun(Kind::choice);
        ++at_;
        node.has_subject = !sees("WHEN");
        if (node.has_subject) node.args.push_back(expression());
        do {
            expect("WHEN");
            node.args.push_back(expression());
            expect("THEN");
            node.args.push_back(expression());
        } while (sees("WHEN"));
        node.has_else = take("ELSE");
        if (node.has_else) node.args.push_back(expression());
        expect("END");
        return add(node);
    }

    const Expr* cast() {
        Expr node = begun(Kind::cast);
        node.cast_form = sees("CAST") ? CastForm::cast : CastForm::try_cast;
        at_ += 2;
        node.args.push_back(expression());
        expect("AS");
        const std::size_t first = at_;
        skip_to_close();
        node.type = type_since(first);
        expect(")");
        return add(node);
    }

    // In `time 'start'`, the string is the alias of a column.
    bool sees_time_literal() const {
        return peek().is_word("time") && peek(1).text.find(':') != std::string_view::npos;
    }

    const Expr* typed_literal() {
        Expr node = begun(Kind::cast);
        node.cast_form = CastForm::literal;
        node.type = type_after_colons();
        if (peek().kind != TokenKind::string) expected("a string");
        node.args.push_back(leaf(Kind::string));
        return add(node);
    }

    // The word may be a column: SELECT interval, day
    bool sees_interval() const {
        const Token& count = peek(1);
        if (count.kind == TokenKind::string || count.is("(")) return true;
        const bool joins = std::ranges::any_of(infixes, [&](const Infix& known) { return reads(count, known.text); });
        const bool is_count = count.kind == TokenKind::number || count.kind == TokenKind::parameter ||
                              (is_identifier(count) && !joins && !reads(count, "END"));
        return is_count && is_unit(peek(2));
    }

    // INTERVAL '1 day', INTERVAL '1' DAY, INTERVAL 1 DAY, INTERVAL (n) DAY
    const Expr* interval() {
        const Nested nested(*this);
        Expr node = begun(Kind::interval);
        ++at_;
        const Expr* count = primary();
        node.args.push_back(count);
        const bool is_text = count->kind == Kind::string;
        if (is_unit(peek()) && !(is_text && record::parse_interval(count->text)))
            node.text = lower_ascii(next().text);
        else if (!is_text)
            fail(at_, "expected the interval's unit, such as DAY");
        return add(node);
    }

    const Expr* call() {
        Expr node = begun(Kind::call);
        node.text = lower_ascii(token_value(peek()));
        at_ += 2;
        node.is_distinct = !(begins_operand(1) && take("ALL")) && take("DISTINCT");
        node.has_star = take("*");
        if (!node.has_star && !sees(")")) arguments(node);
        treatment_of_nulls(node);
        expect(")");
        // In lag(avg(x) IGNORE NULLS), the words belong to the outer call.
        if (!sees(")", 2)) treatment_of_nulls(node);
        if (has_additions_ && node.text.starts_with("quantile") && node.args.size() == 1 && take("(")) {
            node.call_form = CallForm::two_lists;
            node.args.push_back(expression());
            expect(")");
        }
        if (has_additions_ && node.order_by.empty() && sees("WITHIN") && sees("GROUP", 1) && sees("(", 2)) {
            at_ += 3;
            node.is_within_group = true;
            if (!take_with_by("ORDER")) expected("ORDER BY");
            node.order_by = several(&Parser::sort);
            expect(")");
        }
        if (node.nulls_token == 0 && sees("FILTER") && sees("(", 1)) {
            at_ += 2;
            expect("WHERE");
            node.filter = expression();
            expect(")");
        }
        if (sees("OVER") && (sees("(", 1) || can_be_name(peek(1)))) {
            ++at_;
            node.over = window({});
        }
        if (node.nulls_token != 0 && node.over == nullptr)
            fail(node.nulls_token, "this needs OVER; first(), last() and the other aggregates always leave NULLs out");
        return add(node);
    }

    void treatment_of_nulls(Expr& call) {
        if (!has_additions_ || call.nulls_token != 0) return;
        if (!(sees("IGNORE") || sees("RESPECT")) || !sees("NULLS", 1)) return;
        call.ignores_nulls = sees("IGNORE");
        call.nulls_token = std::exchange(at_, at_ + 2);
    }

    // With the keywords that some functions have in place of commas.
    void arguments(Expr& node) {
        if (!has_additions_) return list(node.args);
        if (node.text == "trim" &&
            (sees("FROM", 1) || (begins_operand(1) && !sees("-", 1) && !sees("+", 1) && !sees("NOT", 1))))
            node.call_form = take("BOTH")       ? CallForm::both
                             : take("LEADING")  ? CallForm::leading
                             : take("TRAILING") ? CallForm::trailing
                                                : CallForm::plain;
        if (node.text == "extract" && sees("FROM", 1)) {
            node.args.push_back(leaf(Kind::field));
        } else if (node.text == "position") {
            const Expr* sought = expression(is_postgres_ ? pg_pattern : Binding::equality);
            const bool has_in = take("IN");
            node.args.push_back(has_in ? sought : continued(sought, Binding::loosest));
            if (has_in) {
                node.call_form = CallForm::in;
                node.args.push_back(expression());
            }
        } else if (node.call_form == CallForm::plain || !sees("FROM")) {
            node.args.push_back(expression());
        }
        if (node.call_form != CallForm::plain && node.call_form != CallForm::in && !sees("FROM")) expected("FROM");
        while (sees(",") || sees("FROM") || sees("FOR")) {
            if (!next().is(",") && node.call_form == CallForm::plain) node.call_form = CallForm::from;
            node.args.push_back(expression());
        }
        if (take_with_by("ORDER")) node.order_by = several(&Parser::sort);
    }

    Tree& tree_;
    const bool has_additions_, is_postgres_;
    std::size_t at_;
    std::size_t depth_ = 0;
    bool may_lock_ = false;      // FOR UPDATE may follow the outermost query
    std::uint32_t highest_ = 0;  // of the nodes of the present query
    std::uint32_t parameter_last_ = 0;
    std::map<std::string, std::uint32_t> parameter_names_;
    std::optional<bool> is_semi_an_alias_, is_anti_an_alias_;  // nothing: nobody has asked yet
    std::optional<Error> fault_;
};

}  // namespace

Result<const Query*> parse_query(Tree& tree, Grammar grammar, std::size_t first) {
    return Parser(tree, grammar, first).whole_query();
}

Result<const Expr*> parse_expression(Tree& tree, Grammar grammar) {
    return Parser(tree, grammar, 0).one_expression(true);
}

Result<const Expr*> parse_expression_at(Tree& tree, Grammar grammar, std::size_t first) {
    return Parser(tree, grammar, first).one_expression(false);
}

Result<Change> parse_change(Tree& tree, Grammar grammar, InsertedRows rows) {
    return Parser(tree, grammar, 0).whole_change(rows);
}

const Select* whole_rows_of(const Query& query) {
    const Select& select = *query.selects[0];
    const bool is_star = select.items.size() == 1 && select.items[0].value == nullptr && select.items[0].table.empty();
    const bool has_all = !select.is_distinct && select.distinct_on.empty() && select.span.last == query.span.last;
    return is_star && has_all && filters_one_table(query) && !select.from[0].alias ? &select : nullptr;
}

Result<Parsed<Query>> read_query(std::string_view text, Grammar grammar) {
    std::vector<Token> tokens = TRY(tokenize(text));
    Tree tree(tokens);
    const bool explains =
        tokens.size() > 3 && reads(tokens[0], "EXPLAIN") && reads(tokens[1], "QUERY") && reads(tokens[2], "PLAN");
    const Query* root = TRY(parse_query(tree, grammar, explains ? 3 : 0));
    return Parsed<Query>{std::move(tokens), std::move(tree), root};
}

Result<Parsed<Expr>> read_expression(std::string_view text, Grammar grammar) {
    std::vector<Token> tokens = TRY(tokenize(text));
    Tree tree(tokens);
    const Expr* root = TRY(parse_expression(tree, grammar));
    return Parsed<Expr>{std::move(tokens), std::move(tree), root};
}

bool qualifies_a_name(std::span<const Token> tokens, std::string_view word) {
    const auto qualifies = [word](const Token& name, const Token& dot) {
        return dot.is(".") && name.is_name() && same_word(token_value(name), word);
    };
    return std::ranges::adjacent_find(tokens, qualifies) != tokens.end();
}

Binding binding_of(Op op) {
    if (op == Op::none) return Binding::operand;
    if (op == Op::logical_not) return Binding::negation;
    const Infix* found = std::ranges::find(infixes, op, &Infix::op);
    return found == std::end(infixes) ? Binding::sign : found->binding;
}

Binding binding_of(const Expr& expr) {
    if (expr.op != Op::none) return binding_of(expr.op);
    const Infix* found =
        std::ranges::find(infixes, expr.kind == Kind::in_query ? Kind::in_list : expr.kind, &Infix::kind);
    return found == std::end(infixes) ? Binding::operand : found->binding;
}

}  // namespace weir::syntax
