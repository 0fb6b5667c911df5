#include "sql/detail/parse_row_view.h"

#include "base/number_text.h"
#include "sql/detail/parse_flow.h"
#include "sql/row_plan.h"
#include "syntax/parser.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace weir::sql {
namespace {

// Whether a clause begins here that views have and queries do not.
bool begins_view_clause(const Cursor& cursor, std::size_t at) {
    const Token &word = cursor.token(at), &next = cursor.token(at + 1);
    const bool is_value =
        next.kind == TokenKind::duration || next.kind == TokenKind::number || next.kind == TokenKind::string;
    if (word.is_word("EMIT")) return next.is_word("CHANGES") || next.is_word("FINAL");
    if (word.is_word("FROM")) return (next.is_word("NOW") && !cursor.token(at + 2).is("(")) || next.is_word("RETAINED");
    return is_value && (word.is_word("LATENESS") || word.is_word("KEEP") || word.is_word("SEMANTICS"));
}

struct QueryOutline {
    std::size_t end = 0;           // the token behind the query
    std::size_t inner_clause = 0;  // of a view, in a subquery; 0: none
    bool is_nested = false;        // it has a subquery
    bool has_top = false;          // LIMIT, QUALIFY or OVER
    bool has_window = false;       // or another function, in FROM
};

QueryOutline outline_of(const Cursor& cursor, std::size_t first) {
    QueryOutline outline{first};
    bool has_from = false;  // a stream may be called `now`
    for (int depth = 0; cursor.token(outline.end).kind != TokenKind::end; ++outline.end) {
        const Token &token = cursor.token(outline.end), &next = cursor.token(outline.end + 1);
        const bool is_clause = has_from && begins_view_clause(cursor, outline.end);
        if (depth == 0 && (is_clause || token.is(";"))) break;
        if (is_clause) outline.inner_clause = outline.end;
        depth += token.is("(") ? 1 : token.is(")") ? -1 : 0;
        has_from = has_from || token.is_word("FROM");
        outline.is_nested = outline.is_nested || (token.is("(") && (next.is_word("SELECT") || next.is_word("WITH")));
        outline.has_top =
            outline.has_top || token.is_word("LIMIT") || token.is_word("QUALIFY") || token.is_word("row_number");
        outline.has_window = outline.has_window || (depth == 0 && token.is_word("FROM") && next.is_name() &&
                                                    cursor.token(outline.end + 2).is("("));
    }
    return outline;
}

// The first is CreateView::stream, and the others are its joins.
void list_sources(const syntax::Tree& tree, const syntax::Query& query, std::vector<std::string> with,
                  CreateView& view) {
    for (const syntax::CommonTable& named : query.with) {
        list_sources(tree, *named.query, with, view);
        with.push_back(named.name);
    }
    for (const syntax::Table* table : tables_of(query.selects[0]->from)) {
        if (table->query != nullptr) list_sources(tree, *table->query, with, view);
        const bool is_window =
            !table->args.empty() && table->args[0]->path.size() == 1 && !same_word(table->name, "json_each");
        if (table->form != syntax::Table::Form::name && !is_window) continue;
        const std::string& name = is_window ? table->args[0]->path[0].text : table->name;
        if (!is_window && std::ranges::any_of(with, [&name](const std::string& one) { return same_word(one, name); }))
            continue;
        const auto position = static_cast<std::int64_t>(tree.begin(table->span));
        if (view.stream.empty()) {
            view.stream = name;
            view.stream_position = position;
        } else {
            view.joins.push_back({Join::Kind::inner, false, name, name, {}, position});
        }
    }
}

// Its columns and its key, from what the definition stores of them.
void read_printed_columns(CreateView& view) {
    for (const Printed& one : view.printed) {
        if (one.written.starts_with(printed_column))
            view.items.emplace_back().name = one.written.substr(printed_column.size());
        if (!one.written.starts_with(printed_key)) continue;
        const std::size_t shown = number_from<std::size_t>(one.type).value_or(SIZE_MAX);
        if (shown < view.items.size()) view.items[shown].key = static_cast<int>(view.keys.size());
        view.keys.emplace_back().name = one.written.substr(printed_key.size());
    }
}

Error refuse_view_clause(const Cursor& cursor, const Token& word) {
    return cursor.unsupported(word, place_of(word) +
                                        ": LATENESS, KEEP, EMIT and FROM NOW belong to a view that only groups one "
                                        "stream: create that view first, and read it in this one");
}

}  // namespace

Result<CreateView> parse_either_view(Cursor& cursor, std::size_t first, CreateView named, Result<CreateView> grouping) {
    const QueryOutline outline = outline_of(cursor, first);
    TokenSpan span{first, outline.end};
    if (grouping) {
        CreateView& view = grouping.value();
        view.query = {cursor.text(span), cursor.places(span)};
        for (const Token& later : cursor.tokens().subspan(span.last))  // HAVING may follow EMIT
            if (later.is_word("HAVING")) view.query.sql += " HAVING " + view.having_sql;
        return grouping;
    }
    const bool is_plain = !outline.is_nested && !outline.has_top;
    if (span.empty() || (is_plain && outline.has_window)) return grouping;
    if (outline.inner_clause != 0) return refuse_view_clause(cursor, cursor.token(outline.inner_clause));
    if (cursor.token(first).is("(") && cursor.token(span.last - 1).is(")")) span = {first + 1, span.last - 1};

    std::vector<Token> tokens(&cursor.token(0), &cursor.token(span.last));
    tokens.push_back({TokenKind::end, cursor.token(span.last).position, cursor.token(span.last).text.substr(0, 0)});
    syntax::Tree tree(tokens);
    const auto query = parse_query(tree, syntax::Grammar::weir, span.first);
    const bool is_ungrouped = grouping.error().detail.ends_with("an aggregate or GROUP BY");  // fine over a table
    if (!query) return is_plain && !is_ungrouped ? grouping.error() : query.error();
    list_sources(tree, *query.value(), {}, named);
    if (named.stream.empty()) return grouping;
    named.is_row_view = true;
    named.query = {cursor.text(span), cursor.places(span)};
    named.semantics = view_semantics;
    cursor.back_to(outline.end);
    cursor.accept({"EMIT", "CHANGES"});
    named.from_retained = cursor.accept({"FROM", "RETAINED"});
    if (cursor.accept({"SEMANTICS"})) {
        if (!cursor.integer("SEMANTICS", 4, view_semantics)) return grouping;
        named.printed = TRY(parse_printed(cursor));
        read_printed_columns(named);
    }
    if (cursor.peek().kind == TokenKind::end || cursor.peek().is(";")) return named;
    if (is_plain && grouping.error().position >= static_cast<std::int64_t>(cursor.token(outline.end).position))
        return grouping;
    return refuse_view_clause(cursor, cursor.peek());
}

}  // namespace weir::sql
